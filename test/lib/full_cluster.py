"""A cluster that a stream of batch jobs keeps full, and what its tasks' events say about a service in it."""

import time
from collections.abc import Callable, Iterator
from typing import Any

from cluster import Cluster

ROLE = "www-data"
Task = dict[str, Any]


def deploy(c: Cluster, name: str, **fields: Any) -> None:
    response = c.rpc("applyJob", **{"job": f"{ROLE}/prod/{name}", "ram": 32, "disk": 16, **fields})
    assert response["responseCode"] == "OK", response


def drain(c: Cluster, hosts: list[str], timeout_s: int = 86400) -> None:
    policy = {"percentageSlaPolicy": {"percentage": 95, "durationSecs": 1}}
    response = c.rpc("slaDrainHosts", hosts={"hostNames": hosts}, defaultSlaPolicy=policy, timeoutSecs=timeout_s)
    assert response["responseCode"] == "OK", response


def is_drained(c: Cluster, host: str) -> bool:
    result = c.rpc("maintenanceStatus", hosts={"hostNames": [host]})["result"]["maintenanceStatusResult"]
    return bool(result["statuses"][0]["mode"] == "DRAINED")


def update_states(c: Cluster) -> set[str]:
    result = c.rpc("getJobUpdateSummaries", jobUpdateQuery={"role": ROLE})["result"]["getJobUpdateSummariesResult"]
    return {u["state"]["status"] for u in result["updateSummaries"]}


def running(c: Cluster, name: str) -> list[Task]:
    return list(c.tasks(role=ROLE, jobName=name, statuses=["RUNNING"]))


def span(task: Task, states: set[str]) -> tuple[float, float]:
    """When the task first had one of the states, and when it next had none, in seconds. Infinite: not yet."""
    events = iter(task["taskEvents"])
    began = next((e["timestamp"] / 1000 for e in events if e["status"] in states), float("inf"))
    return began, next((e["timestamp"] / 1000 for e in events if e["status"] not in states), float("inf"))


class Stream:
    """Jobs of one CPU, of which `backlog` are always pending."""

    def __init__(self, c: Cluster, commands: Iterator[str], backlog: int) -> None:
        self.c, self.commands, self.backlog, self.submitted = c, commands, backlog, 0

    def run_until(self, condition: Callable[[], object], seconds: float) -> bool:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if condition():
                return True
            for _ in range(self.backlog - len(self.c.tasks(statuses=["PENDING"]))):
                self.submitted += 1
                deploy(self.c, f"batch{self.submitted}", command=next(self.commands), cpus=1, service=False)
            time.sleep(0.2)
        return False
