"""Follows the scheduler's routes. Whatever fails here, HAProxy goes on with what it has."""
import contextlib
import logging
import time
from pathlib import Path
from typing import Any

from .addresses import Addresses
from .containers import read_containers
from .edge import Edge
from .guards import Logins
from .routing import idle_tasks
from .scheduler import SchedulerError
from .state import MALFORMED, Job, State, read_job, read_logins, save_state

STATE_FILE = Path("state.json")

# Together they stay below the default shutdown_delay, so the edge leaves a frozen leader before its successor kills.
WAIT_S, RESPONSE_S = 4, 3
RETRY_S, PAUSE_S = 0.5, 0.05
BUSY_WAIT_S, WAIT_PER_LOOK = 0.1, 10  # while a stopping task has requests; longer if listing them takes long
IDLE_TASKS_PER_CALL = 200
LOGINS_PER_CALL, LOGINS_EVERY_S = 20, 2


def identity(edge: Edge) -> dict[str, Any]:
    return {"name": edge.name, "httpPort": edge.settings.http_port, "httpsPort": edge.settings.https_port}


class Watcher:
    def __init__(self, edge: Edge) -> None:
        self.edge = edge
        self.jobs = edge.state.jobs if edge.state else None
        self.addresses = Addresses(edge.state.addresses if edge.state else {})
        self.framework_id = edge.state.framework_id if edge.state else ""
        self.logins = edge.state.logins if edge.state else {}
        self.asked_logins: set[tuple[str, str]] = set()
        self.logins_due = 0.0
        self.cursor = self.certificates_mark = ""
        self.unreadable: dict[str, str] = {}  # why, by job
        self.last_failure: str | None = ""  # of a call
        self.reported_idle: set[str] = set()  # stopping tasks that need no further report
        self.newly_idle: list[str] = []
        self.wait_s: float = WAIT_S

    def fetch_page(self, cursor: str) -> Any:
        errors = self.edge.errors.copy()
        wait_s = min(self.wait_s, 1 if errors else WAIT_S)
        request = {"edge": identity(self.edge), "cursor": cursor, "waitMs": round(wait_s * 1000),
                   "error": "; ".join(errors.values())[:300]}

        # Send each report only once, since the next leader may be of 0.7.0, and reject it. A lost one costs only time.
        if self.newly_idle:
            request["idleTasks"], self.newly_idle = self.newly_idle, []
        if self.edge.reach.report and self.edge.reach.is_wanted and not self.last_failure:
            request["unreachablePorts"] = self.edge.reach.report
        return self.edge.scheduler.call("getEdgeState", {"request": request}, wait_s + RESPONSE_S)["edgeState"]

    def merge(self, jobs: dict[str, Job], sent: Any) -> None:
        """A job that cannot be read keeps its last state, and holds up no other."""
        key = sent["job"]
        self.unreadable.pop(key, None)
        try:
            jobs[key] = read_job(sent)
            if not jobs[key].routes:
                del jobs[key]
        except MALFORMED as e:
            self.unreadable[key] = f"the routes of {key} cannot be read: {e}"
            if self.jobs and key in self.jobs:
                jobs[key] = self.jobs[key]

    def fetch(self) -> None:
        """Takes all pages or none, since a part could lack routes."""
        jobs = dict(self.jobs or {})
        page: Any = {"cursor": self.cursor, "more": True}
        while page["more"]:
            page = self.fetch_page(page["cursor"])
            if page["isReset"]:
                jobs, self.unreadable = {}, {}
            for sent in page["jobs"]:
                self.merge(jobs, sent)

        # A scheduler that has lost its log knows no jobs, but their tasks go on serving until it is restored.
        if self.jobs and not jobs and self.framework_id not in ("", page["frameworkId"]):
            self.edge.report("jobs", "the scheduler has a new log without routes, so the edge keeps the old ones")
            self.cursor = ""
            self.edge.stopping.wait(RETRY_S)
            return

        self.jobs, self.cursor, self.framework_id = jobs, page["cursor"], page["frameworkId"]
        self.edge.report("jobs", next(iter(self.unreadable.values()), None))
        self.certificates_mark = page["certificatesMark"]
        self.edge.sends_stray_errors = page.get("takesStrayErrors", False)
        self.edge.reach.is_wanted = page.get("takesUnreachablePorts", False)
        self.fetch_logins(jobs)

    def fetch_logins(self, jobs: dict[str, Job]) -> None:
        """The scheduler announces no change of a secret, so they are asked for again after each wait for the routes."""
        wanted = {(key, route.guard.secret) for key, job in jobs.items() for route in job.routes if route.guard.secret}
        if wanted == self.asked_logins and time.monotonic() < self.logins_due:
            return

        names = [{"job": job, "secret": secret} for job, secret in sorted(wanted)]
        logins: dict[tuple[str, str], Logins] = {}
        try:
            for at in range(0, len(names), LOGINS_PER_CALL):
                response = self.edge.scheduler.call("getEdgeCertificates", {"logins": names[at:at + LOGINS_PER_CALL]},
                                                    RESPONSE_S)
                logins |= read_logins(response["edgeCertificates"]["logins"])
        except (SchedulerError, *MALFORMED) as e:
            self.edge.report("passwords", f"it cannot get the passwords of its routes: {e}")
            return
        self.logins, self.asked_logins, self.logins_due = logins, wanted, time.monotonic() + LOGINS_EVERY_S
        self.edge.report("passwords", None)

    def state_of(self, jobs: dict[str, Job]) -> State:
        agents = {endpoint.agent for job in jobs.values() for endpoint in job.endpoints}
        state = State(jobs, self.addresses.resolve(agents), self.framework_id, self.logins, read_containers())
        unknown = agents - state.addresses.keys()
        self.edge.report("agents", f"the name of the agent {min(unknown)!r} does not resolve" if unknown else None)
        return state

    def apply(self, jobs: dict[str, Job]) -> None:
        state = self.state_of(jobs)
        try:
            if state != self.edge.state or "routes" in self.edge.errors:
                self.edge.apply(state)
                save_state(STATE_FILE, state)
            self.edge.tidy()
            self.edge.report("routes", None)
        except OSError as e:
            self.edge.report("routes", str(e))

    def find_idle_tasks(self, jobs: dict[str, Job]) -> None:
        """Follows apply(), after which HAProxy gives the stopping tasks no new request."""
        stopping = {task_id for job in jobs.values() for task_id in job.stopping_tasks}
        self.reported_idle &= stopping
        self.wait_s = WAIT_S
        if stopping == self.reported_idle or self.last_failure or "routes" in self.edge.errors:
            return

        began = time.monotonic()
        with contextlib.suppress(OSError):
            idle = idle_tasks(sorted(stopping - self.reported_idle), self.edge.haproxy.list_streams())
            self.newly_idle = idle[:IDLE_TASKS_PER_CALL]
            self.reported_idle.update(self.newly_idle)
        if stopping != self.reported_idle:
            self.wait_s = max(BUSY_WAIT_S, min(WAIT_PER_LOOK * (time.monotonic() - began), 1))

    def note_contact(self, failure: str | None) -> None:
        """Logs changes only, since an outage may last for days."""
        if failure == self.last_failure:
            return
        self.last_failure = failure
        if failure:
            logging.warning("no changes from a scheduler; serving the last state. %s", failure)
        else:
            logging.info("following %s", self.edge.scheduler.leader)


def fetch_before_start(edge: Edge) -> None:
    watcher = Watcher(edge)
    watcher.fetch()
    assert watcher.jobs is not None
    state = watcher.state_of(watcher.jobs)
    save_state(STATE_FILE, state)
    edge.state = state


def run(edge: Edge) -> None:
    watcher = Watcher(edge)
    while not edge.stopping.wait(RETRY_S if watcher.last_failure else PAUSE_S):
        try:
            watcher.fetch()
            watcher.note_contact(None)
        except SchedulerError as e:
            watcher.note_contact(str(e))
        if watcher.jobs is not None and not edge.stopping.is_set():
            watcher.apply(watcher.jobs)
            watcher.find_idle_tasks(watcher.jobs)
            edge.note_certificates_mark(watcher.certificates_mark)


def take_leave(edge: Edge) -> None:
    """Tells the scheduler that the silence which follows is no problem."""
    with contextlib.suppress(SchedulerError):
        edge.scheduler.call("getEdgeState", {"request": {"edge": identity(edge), "leaves": True}}, timeout=1)
