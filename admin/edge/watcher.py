"""Follows the scheduler's routes. Whatever fails here, HAProxy goes on with what it has."""
import contextlib
import logging
import time
from typing import Any

from .addresses import Addresses
from .containers import read_containers
from .edge import Edge
from .follower import PAUSE_S, RESPONSE_S, RETRY_S, WAIT_S, Follower
from .guards import Logins
from .routing import idle_tasks
from .scheduler import SchedulerError
from .state import MALFORMED, Job, State, read_job, read_logins, save_state

BUSY_WAIT_S, WAIT_PER_LOOK = 0.1, 10  # while a stopping task has requests; longer if listing them takes long
IDLE_TASKS_PER_CALL = 200
UNREACHED_TASKS_PER_CALL = 1000  # the limit of EdgeRequest.unreachedTasks
LOGINS_PER_CALL, LOGINS_EVERY_S = 20, 2


def identity(edge: Edge) -> dict[str, Any]:
    return {"name": edge.name, "httpPort": edge.settings.http_port, "httpsPort": edge.settings.https_port}


class Watcher(Follower[Job]):
    method, result = "getEdgeState", "edgeState"
    new_log_error = "the scheduler has a new log without routes, so the edge keeps the old ones"

    def __init__(self, edge: Edge) -> None:
        super().__init__(edge.scheduler, edge.state.jobs if edge.state else None,
                         edge.state.framework_id if edge.state else "")
        self.edge = edge
        self.addresses = Addresses(edge.state.addresses if edge.state else {})
        self.logins = edge.state.logins if edge.state else {}
        self.asked_logins: set[tuple[str, str]] = set()
        self.logins_due = 0.0
        self.certificates_mark = ""
        self.unreadable: dict[str, str] = {}  # why, by job
        self.reported_idle: set[str] = set()  # stopping tasks that need no further report
        self.newly_idle: list[str] = []
        self.wait_s: float = WAIT_S
        self.is_current = False  # its last call has brought a last page, which it has accepted
        self.applied_at = 0.0  # the last change

    def unreached_tasks(self) -> set[str] | None:
        """None unless HAProxy has all changes up to the cursor."""
        state = self.edge.state
        if not state or state.jobs != self.jobs or self.edge.errors.keys() & {"routes", "jobs", "feed"}:
            return None
        nameless = {endpoint.task_id for job in state.jobs.values() for endpoint in job.endpoints
                    if endpoint.agent not in state.addresses}
        unreached = nameless | self.edge.reach.unreached_tasks(self.edge.backends().values())
        return unreached if self.is_current and len(unreached) <= UNREACHED_TASKS_PER_CALL else None

    def next_request(self) -> dict[str, Any]:
        errors = self.edge.errors.copy()
        unreached = self.unreached_tasks()
        wait_s = min(self.wait_s, 1 if errors or unreached else WAIT_S)

        # An update is waiting for the first connection to a new instance.
        if unreached and time.monotonic() - self.applied_at < 1:
            wait_s = min(wait_s, BUSY_WAIT_S)
        request = {"edge": identity(self.edge), "waitMs": round(wait_s * 1000),
                   "error": "; ".join(errors.values())[:300]}

        # Send each report only once. A lost one costs only time.
        if self.newly_idle:
            request["idleTasks"], self.newly_idle = self.newly_idle, []
        if self.edge.reach.report and not self.last_failure:
            request["unreachablePorts"] = self.edge.reach.report
        if unreached is not None:
            request["unreachedTasks"] = sorted(unreached)
        if self.edge.full_at:
            request["fullAt"] = self.edge.full_at

        # The next call may be for a further page, whose cursor is ahead of what HAProxy has.
        self.is_current = False
        return request

    def merge(self, jobs: dict[str, Job], page: Any) -> None:
        if page["isReset"]:
            self.unreadable = {}
        for sent in page["jobs"]:
            self.merge_job(jobs, sent)

    def merge_job(self, jobs: dict[str, Job], sent: Any) -> None:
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

    def accept(self, jobs: dict[str, Job], last_page: Any) -> None:
        self.edge.report("jobs", next(iter(self.unreadable.values()), None))
        self.certificates_mark = last_page["certificatesMark"]
        self.is_current = True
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
                self.applied_at = time.monotonic()
                self.edge.reach.has_news.set()
                save_state(state)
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

    def fetch_first_state(self) -> bool:
        """Returns whether the edge has one now. HAProxy does not run yet."""
        if failure := self.attempt():
            if failure != self.last_failure:
                logging.warning("no changes from a scheduler; the ports stay closed until one responds. %s", failure)
            self.last_failure = failure
            return False

        assert self.jobs is not None
        self.edge.state = self.state_of(self.jobs)
        try:
            save_state(self.edge.state)
        except OSError as e:
            self.edge.report("routes", str(e))  # makes apply() save it again
        return True


def run(edge: Edge) -> None:
    watcher = Watcher(edge)
    while not edge.stopping.wait(RETRY_S if watcher.last_failure or watcher.error else PAUSE_S):
        watcher.follow()
        edge.report("feed", watcher.error)
        if watcher.jobs is not None and not edge.stopping.is_set():
            watcher.apply(watcher.jobs)
            watcher.find_idle_tasks(watcher.jobs)
            edge.note_certificates_mark(watcher.certificates_mark)


def take_leave(edge: Edge) -> None:
    """Tells the scheduler that the silence which follows is no problem."""
    with contextlib.suppress(SchedulerError):
        edge.scheduler.call("getEdgeState", {"request": {"edge": identity(edge), "leaves": True}}, timeout=1)
