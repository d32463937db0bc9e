"""What a user waits for on a small cluster: the start of a task, of many tasks, and a rolling update.

Commands really run, on one agent. Beside this scheduler are the last release's, against the same master, and Nomad if
$NOMAD names its program. With $MESOS_BIN, each row is measured on that Mesos first. $EVERYDAY_SCALE multiplies the
numbers of tasks.
"""

import contextlib
import os
import tempfile
import time
import unittest.mock
from collections.abc import Callable, Iterator
from functools import partial
from typing import Protocol

import baseline
import start_share
from cluster import Cluster, wait_until
from nomad import Workstation
from start_share import Launch
from table import median, row

SCALE = float(os.environ.get("EVERYDAY_SCALE", "1"))
MANY = max(1, round(200 * SCALE))
BATCH, WATCH_S = 10, 1
UPDATED = BATCH * max(1, round(10 * SCALE))
RESOURCES = "cpus:64;mem:65536;disk:100000;ports:[31000-32000]"
SERVICE = "exec sleep 1000"


class Side(Protocol):
    def deploy(self, name: str, command: str, instances: int, batch: int, watch_s: int) -> None: ...
    def is_idle(self) -> bool: ...
    def is_deployed(self, name: str) -> bool: ...


Start = Callable[[], contextlib.AbstractContextManager[Side]]


class Aurora:
    def __init__(self, cluster: Cluster) -> None:
        self.c = cluster

    def deploy(self, name: str, command: str, instances: int, batch: int, watch_s: int) -> None:
        response = self.c.rpc(
            "applyJob",
            job=f"www-data/prod/{name}",
            command=command,
            instances=instances,
            cpus=0.01,
            ram=16,
            disk=10,
            update={"batch": batch, "watch": f"{watch_s}s"},
        )
        assert response["responseCode"] == "OK", response

    def is_idle(self) -> bool:
        return bool(self.c.scheduler.var("outstanding_offers") == 1)

    def is_deployed(self, name: str) -> bool:
        key = {"role": "www-data", "environment": "prod", "name": name}
        result = self.c.rpc("getJobUpdateSummaries", jobUpdateQuery={"jobKey": key})["result"]
        updates = result["getJobUpdateSummariesResult"]["updateSummaries"]
        return all(u["state"]["status"] == "ROLLED_FORWARD" for u in updates)


@contextlib.contextmanager
def aurora(build: str, scheduler_build: str, mesos_bin: str) -> Iterator[Aurora]:
    """On mesos-local if `mesos_bin` is empty."""
    with (unittest.mock.patch.dict(os.environ, TEST_MESOS_BIN=mesos_bin),
          baseline.cluster(build, scheduler_build, agent_resources=RESOURCES) as c):
        yield Aurora(c)


@contextlib.contextmanager
def marks() -> Iterator[str]:
    """A directory in which each task creates a file as its first instruction."""
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o1777)
        yield directory


def launch(side: Side, name: str, instances: int) -> Launch:
    with marks() as directory:
        command = f": >{directory}/$$; {SERVICE}"
        submitted, began = time.time(), time.perf_counter()
        side.deploy(name, command, instances, instances, WATCH_S)
        pause = 0.001 if instances == 1 else 0.02
        wait_until(lambda: len(os.listdir(directory)) >= instances, 200, pause=pause)
        seconds = time.perf_counter() - began
        return Launch(name, command, int(os.listdir(directory)[0]), submitted, seconds)


def median_s(launches: list[Launch]) -> float:
    return float(median(one.seconds for one in launches))


def one_after_another(side: Side, turns: int) -> tuple[list[Launch], list[Launch]]:
    """Tasks on an idle cluster, and tasks that are submitted when one of those has started."""
    idle, after = [], []
    for turn in range(turns):
        wait_until(side.is_idle, 60)
        time.sleep(0.5 + turn / turns)  # at different points of the allocation interval
        idle.append(launch(side, f"idle{turn}", 1))
        after.append(launch(side, f"after{turn}", 1))
    return idle, after


def many_s(side: Side) -> float:
    wait_until(side.is_idle, 60)
    return launch(side, "many", MANY).seconds


def update_s(side: Side) -> float:
    """Without the watch times."""
    wait_until(side.is_idle, 60)
    launch(side, "web", UPDATED)
    wait_until(lambda: side.is_deployed("web"), 200)
    with marks() as directory:
        began = time.perf_counter()
        side.deploy("web", f": >{directory}/$$; {SERVICE}", UPDATED, BATCH, WATCH_S)
        wait_until(lambda: len(os.listdir(directory)) >= UPDATED, 200, pause=0.02)
        wait_until(lambda: side.is_deployed("web"), 200, pause=0.02)
        return time.perf_counter() - began - UPDATED // BATCH * WATCH_S


def compare(build: str, what: str, measure: Callable[[Side], float], rounds: int, nomad_aim: str,
            local_aim: str = "") -> None:
    """Each measurement has a new cluster. On mesos-local, local_aim replaces nomad_aim."""
    masters = {"a real Mesos": os.environ["MESOS_BIN"]} if os.environ.get("MESOS_BIN") else {}
    masters["mesos-local"] = ""
    builds = baseline.sides(build)
    starts: dict[tuple[str, str], Start] = {
        (master, side): partial(aurora, build, side, programs)
        for master, programs in masters.items() for side in builds
    }
    if program := os.environ.get("NOMAD"):
        starts["Nomad", program] = partial(Workstation, program)

    def measure_new(start: Start) -> float:
        with start() as side:
            return measure(side)

    seconds = dict(zip(starts, baseline.in_turns(list(starts.values()), rounds, measure_new), strict=True))
    for master in masters:
        title = f"{what}, on {master}"
        baseline.compare(title, [seconds[master, side] for side in builds], float, "{:.3f} s", "at most 1")
        if program:
            ours, theirs = median(seconds[master, build]), median(seconds["Nomad", program])
            aim = local_aim if local_aim and master == "mesos-local" else nomad_aim
            row(title, f"{ours:.3f} s", f"Nomad: {theirs:.3f} s", f"{ours / theirs:.2f}", aim)


def run_next(build: str, rounds: int) -> None:
    what = "a task right after another, to its first instruction"
    compare(build, what, lambda side: median_s(one_after_another(side, 2 * rounds)[1]), 1, "<= 0.8", local_aim="<= 0.2")
    if programs := os.environ.get("MESOS_BIN"):
        with aurora(build, build, programs) as side:
            idle, after = one_after_another(side, 2 * rounds)
            row("the same on a real Mesos", f"{median_s(after):.3f} s", f"idle cluster: {median_s(idle):.3f} s",
                f"{median_s(after) / median_s(idle):.2f}", "<= 1.2")
            start_share.report(side.c, after)


def run_many(build: str, rounds: int) -> None:
    compare(build, f"{MANY} tasks on one agent", many_s, min(rounds, 3), "")


def run_update(build: str, rounds: int) -> None:
    what = f"a rolling update of {UPDATED} instances, beyond its watch times"
    compare(build, what, update_s, min(rounds, 3), "< 1")
