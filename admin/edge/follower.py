"""The caller's side of a scheduler's feed (core/sched/feed.h), for aurora-edge and aurora-addresses."""
import logging
from abc import ABC, abstractmethod
from typing import Any, Generic, TypeVar

from .scheduler import Scheduler, SchedulerError
from .state import MALFORMED

# Together they stay below the default shutdown_delay, so an edge leaves a frozen leader before its successor kills.
WAIT_S, RESPONSE_S = 4, 3
RETRY_S, PAUSE_S = 0.5, 0.05

Job = TypeVar("Job")


class Follower(ABC, Generic[Job]):
    """Whatever fails here, the program goes on with the jobs that it has."""
    method: str
    result: str  # the field of the method's result
    new_log_error: str

    def __init__(self, scheduler: Scheduler, jobs: dict[str, Job] | None, framework_id: str) -> None:
        self.scheduler = scheduler
        self.jobs, self.framework_id = jobs, framework_id  # without a stored state, None until a scheduler responds
        self.cursor = ""
        self.error = ""  # why the last response was not taken
        self.last_failure: str | None = ""  # of a call

    @abstractmethod
    def next_request(self) -> dict[str, Any]:
        """With waitMs, and without the cursor."""

    @abstractmethod
    def merge(self, jobs: dict[str, Job], page: Any) -> None:
        """Puts the page's changes into `jobs`."""

    @abstractmethod
    def accept(self, jobs: dict[str, Job], last_page: Any) -> None:
        """Gets the jobs when all pages have arrived."""

    def has_lost_log(self, last_page: Any) -> bool:
        """For a response that leaves no job."""
        return self.framework_id not in ("", last_page["frameworkId"])

    def fetch(self) -> None:
        """Takes all pages or none, since a part could lack jobs. Raises SchedulerError or one of MALFORMED."""
        jobs = dict(self.jobs or {})
        page: Any = {"cursor": self.cursor, "more": True}
        while page["more"]:
            request = self.next_request() | {"cursor": page["cursor"]}
            timeout_s = request["waitMs"] / 1000 + RESPONSE_S
            page = self.scheduler.call(self.method, {"request": request}, timeout_s)[self.result]
            if page["isReset"]:
                jobs = {}
            self.merge(jobs, page)

        # A scheduler that has lost its log knows no jobs, but their tasks go on running until it is restored.
        if self.jobs and not jobs and self.has_lost_log(page):
            self.cursor, self.error = "", self.new_log_error
            return

        self.accept(jobs, page)
        self.jobs, self.framework_id, self.cursor, self.error = jobs, page["frameworkId"], page["cursor"], ""

    def attempt(self) -> str | None:
        """Returns why the call has failed."""
        try:
            self.fetch()
        except SchedulerError as e:
            return str(e)
        except MALFORMED as e:
            self.error = f"the scheduler's response cannot be read: {e!r}"
            return self.error
        return None

    def follow(self) -> None:
        """Waits for one change. Logs only a new kind of contact, since an outage may last for days."""
        failure = self.attempt()
        if failure and failure != self.last_failure:
            logging.warning("no changes from a scheduler; keeping the last state. %s", failure)
        elif failure != self.last_failure:
            logging.info("following %s", self.scheduler.leader)
        self.last_failure = failure
