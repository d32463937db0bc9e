"""Follows the scheduler's addresses. Whatever fails here, the machine goes on with the last state."""
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from edge.addresses import Addresses
from edge.follower import PAUSE_S, RETRY_S, WAIT_S, Follower
from edge.scheduler import Scheduler

from .state import Job, State, ipv4, read_job, read_ports, read_range

WITHOUT_RANGE_S = 2
TEXT_BYTES, REFUSALS_PER_CALL, TASKS_PER_CALL = 600, 100, 100


class Report(NamedTuple):
    error: str  # why the machine may have older rules
    warnings: list[str]
    refusals: list[dict[str, str]]
    unconfined_tasks: list[str]


class AddressFollower(Follower[Job]):
    method, result = "getAddressState", "addressState"
    new_log_error = "the scheduler has a new log without jobs, so the old addresses are kept"

    def __init__(self, scheduler: Scheduler, identity: dict[str, str], state: State | None,
                 report: Callable[[State | None], Report], on_change: Callable[[], None]) -> None:
        super().__init__(scheduler, state.jobs if state else None, state.framework_id if state else "")
        self.identity, self.report, self.on_change = identity, report, on_change
        self.state = state  # is replaced, and never changed, so another thread may read it
        self.warning = ""
        self.announced = dict(state.agents) if state else {}  # the addresses that machines have given themselves
        self.followers: set[str] = set()  # the machines that this leader has named
        self.resolver = Addresses({})

    def next_request(self) -> dict[str, Any]:
        report = self.report(self.state)
        error = "; ".join(filter(None, [report.error, self.error]))[:TEXT_BYTES]
        warning = "; ".join(filter(None, [*report.warnings, self.warning]))[:TEXT_BYTES]
        return {"machine": self.identity, "error": error, "warning": warning,
                "isClosed": bool(self.state and self.state.is_closed),
                "refusals": report.refusals[:REFUSALS_PER_CALL],
                "unconfinedTasks": report.unconfined_tasks[:TASKS_PER_CALL],
                "waitMs": 1000 * (1 if error else WAIT_S)}

    def merge(self, jobs: dict[str, Job], page: Any) -> None:
        addresses = read_range(page.get("range"))
        for sent in page["jobs"]:
            jobs.pop(sent["job"], None)
            if "address" in sent:
                jobs[sent["job"]] = read_job(sent, addresses)

        if page["isReset"]:
            self.followers = set()
        self.announced |= {m["name"]: ipv4(m["address"]) for m in page["machines"] if "address" in m}
        self.followers |= {m["name"] for m in page["machines"] if "address" in m}

    def has_lost_log(self, last_page: Any) -> bool:
        """A scheduler without a range has no addresses on purpose."""
        return bool(last_page.get("range")) and super().has_lost_log(last_page)

    def locate(self, names: set[str]) -> dict[str, str]:
        """An agent's own word comes first, since agents need not resolve each other's names."""
        found = self.resolver.resolve(names - self.announced.keys()) | self.announced
        agents = {name: found[name] for name in names if ":" not in found.get(name, ":")}
        unknown = names - agents.keys()
        self.warning = f"the agent {min(unknown)!r} has no IPv4 address here" if unknown else ""
        return agents

    def accept(self, jobs: dict[str, Job], last_page: Any) -> None:
        agents = self.locate({forward.agent for job in jobs.values() for forward in job.forwards})
        machines = frozenset(self.announced[name] for name in self.followers)
        state = State(read_range(last_page.get("range")), jobs, agents, last_page["frameworkId"], machines,
                      last_page.get("isClosed") is True, read_ports(last_page.get("allowedHostPorts", "")))
        if state != self.state:
            self.state = state
            self.on_change()

    def pause_after(self, cursor: str) -> float:
        """A call that has brought nothing may not have waited: the scheduler lets only some do that."""
        if not self.last_failure and self.state and not self.state.range:
            return WITHOUT_RANGE_S
        return PAUSE_S if self.cursor != cursor else RETRY_S

    def run(self) -> None:
        while True:
            cursor, began = self.cursor, time.monotonic()
            self.follow()
            time.sleep(max(0.0, began + self.pause_after(cursor) - time.monotonic()))
