"""Follows the scheduler's addresses. Whatever fails here, the machine goes on with the last state."""
import logging
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from edge.addresses import Addresses
from edge.scheduler import Scheduler, SchedulerError
from edge.state import MALFORMED

from .state import State, ipv4, read_job, read_ports, read_range

# Together they bound how long a frozen leader is waited for.
WAIT_S, RESPONSE_S = 4, 3
RETRY_S, PAUSE_S, WITHOUT_RANGE_S = 0.5, 0.05, 2
TEXT_BYTES, REFUSALS_PER_CALL = 600, 100


class Report(NamedTuple):
    error: str  # why the machine may have older rules
    warnings: list[str]
    refusals: list[dict[str, str]]


class Follower:
    def __init__(self, scheduler: Scheduler, identity: dict[str, str], state: State | None,
                 report: Callable[[State | None], Report], on_change: Callable[[], None]) -> None:
        self.scheduler, self.identity, self.report, self.on_change = scheduler, identity, report, on_change
        self.state = state  # is replaced, and never changed, so another thread may read it
        self.cursor = self.error = self.warning = ""
        self.takes_reports = False  # a leader of 0.8.0 would reject their fields
        self.last_failure: str | None = ""  # of a call
        self.announced = dict(state.agents) if state else {}  # the addresses that machines have given themselves
        self.followers: set[str] = set()  # the machines that this leader has named
        self.resolver = Addresses({})

    def request_for(self, cursor: str) -> dict[str, Any]:
        report = self.report(self.state)
        errors, warnings = [report.error, self.error], [*report.warnings, self.warning]
        request: dict[str, Any] = {"machine": self.identity, "cursor": cursor}
        if self.takes_reports:
            request |= {"warning": "; ".join(filter(None, warnings))[:TEXT_BYTES],
                        "isClosed": bool(self.state and self.state.is_closed),
                        "refusals": report.refusals[:REFUSALS_PER_CALL]}
        else:
            errors += warnings
        error = "; ".join(filter(None, errors))[:TEXT_BYTES]
        return request | {"error": error, "waitMs": 1000 * (1 if error else WAIT_S)}

    def fetch_page(self, cursor: str) -> Any:
        request = self.request_for(cursor)
        self.takes_reports = False
        timeout_s = request["waitMs"] / 1000 + RESPONSE_S
        page = self.scheduler.call("getAddressState", {"request": request}, timeout_s)["addressState"]
        self.takes_reports = page.get("takesReports") is True
        return page

    def locate(self, names: set[str]) -> dict[str, str]:
        """An agent's own word comes first, since agents need not resolve each other's names."""
        found = self.resolver.resolve(names - self.announced.keys()) | self.announced
        agents = {name: found[name] for name in names if ":" not in found.get(name, ":")}
        unknown = names - agents.keys()
        self.warning = f"the agent {min(unknown)!r} has no IPv4 address here" if unknown else ""
        return agents

    def fetch(self) -> None:
        """Takes all pages or none, since a part could lack jobs. Raises SchedulerError or one of MALFORMED."""
        old = self.state or State()
        jobs = dict(old.jobs)
        page: Any = {"cursor": self.cursor, "more": True}
        while page["more"]:
            page = self.fetch_page(page["cursor"])
            addresses = read_range(page.get("range"))
            if page["isReset"]:
                jobs, self.followers = {}, set()
            for sent in page["jobs"]:
                jobs.pop(sent["job"], None)
                if "address" in sent:
                    jobs[sent["job"]] = read_job(sent, addresses)
            self.announced |= {m["name"]: ipv4(m["address"]) for m in page["machines"] if "address" in m}
            self.followers |= {m["name"] for m in page["machines"] if "address" in m}

        # A scheduler that has lost its log knows no jobs, but their tasks call each other until it is restored.
        if addresses and old.jobs and not jobs and old.framework_id not in ("", page["frameworkId"]):
            self.cursor, self.error = "", "the scheduler has a new log without jobs, so the old addresses are kept"
            return

        agents = self.locate({forward.agent for job in jobs.values() for forward in job.forwards})
        machines = frozenset(self.announced[name] for name in self.followers)
        state = State(addresses, jobs, agents, page["frameworkId"], machines, page.get("isClosed") is True,
                      read_ports(page.get("allowedHostPorts", "")))
        self.cursor, self.error = page["cursor"], ""
        if state != self.state:
            self.state = state
            self.on_change()

    def note_contact(self, failure: str | None) -> None:
        """Logs changes only, since an outage may last for days."""
        if failure and failure != self.last_failure:
            logging.warning("no changes from a scheduler; keeping the last state. %s", failure)
        elif failure != self.last_failure:
            logging.info("following %s", self.scheduler.leader)
        self.last_failure = failure

    def pause_after(self, cursor: str) -> float:
        """A call that has brought nothing may not have waited: the scheduler lets only some do that."""
        if not self.last_failure and self.state and not self.state.range:
            return WITHOUT_RANGE_S
        return PAUSE_S if self.cursor != cursor else RETRY_S

    def run(self) -> None:
        while True:
            cursor, began = self.cursor, time.monotonic()
            try:
                self.fetch()
                self.note_contact(None)
            except SchedulerError as e:
                self.note_contact(str(e))
            except MALFORMED as e:
                self.error = f"the scheduler's response cannot be read: {e!r}"
                self.note_contact(self.error)
            time.sleep(max(0.0, began + self.pause_after(cursor) - time.monotonic()))
