"""Removes the jobs that a test leaves in a cluster that it shares with later tests.

Their tasks would take the room and the ports of those tests, and end or restart in the middle of them.
"""
from typing import Any, NamedTuple

UNFINISHED_UPDATES = ["ROLLING_FORWARD", "ROLLING_BACK", "ROLL_FORWARD_PAUSED", "ROLL_BACK_PAUSED",
                      "ROLL_FORWARD_AWAITING_PULSE", "ROLL_BACK_AWAITING_PULSE"]


class JobKey(NamedTuple):
    role: str
    environment: str
    name: str


def jobs_of(scheduler: Any) -> set[JobKey]:
    """Those with an active task or a schedule."""
    return {JobKey(**job["key"]) for job in scheduler.rpc("getJobs")["result"]["getJobsResult"]["configs"]}


def remove_jobs(scheduler: Any, kept: set[JobKey]) -> bool:
    """Asks for the end of all other jobs. Returns whether there were none."""
    found = scheduler.rpc("getJobUpdateSummaries", jobUpdateQuery={"updateStatuses": UNFINISHED_UPDATES})
    for update in found["result"]["getJobUpdateSummariesResult"]["updateSummaries"]:
        if JobKey(**update["key"]["job"]) not in kept:
            scheduler.rpc("abortJobUpdate", key=update["key"])

    left = jobs_of(scheduler) - kept
    for job in left:
        scheduler.rpc("descheduleCronJob", job=job._asdict())
        scheduler.rpc("killTasks", job=job._asdict())
    return not left
