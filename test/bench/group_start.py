"""A cold start just after a large launch, and what the snapshots that keep it short cost the launch.

$START_TASKS sets the number of tasks. Each figure is from one run, since a run with a million tasks is long.
"""
import os
import time

from cluster import Cluster, wait_until
from group_job import job
from table import row

TASKS = int(os.environ.get("START_TASKS", "1000000"))
JOBS = 1000
AGENTS = max(TASKS // 200, 1)


def cluster(build, *flags):
    return Cluster(build=build, agents=AGENTS, simulate=True, flags=[f"-max_tasks_per_job={TASKS}", *flags],
                   master_flags=["--agent-hostname=h%d"],
                   agent_resources="cpus:64;mem:65536;disk:1000000;ports:[31000-32000]")


def launch(c):
    """Seconds until all tasks are RUNNING and that is durable."""
    wait_until(lambda: c.scheduler.var("outstanding_offers") >= AGENTS, 60)
    began = time.perf_counter()
    for i in range(JOBS):
        assert c.rpc("createJob", description=job(f"job{i}", TASKS // JOBS))["responseCode"] == "OK"
    wait_until(lambda: c.scheduler.var("task_store_RUNNING") == TASKS // JOBS * JOBS, 600, pause=0.2)
    assert c.rpc("getQuota", ownerRole="nobody")["responseCode"] == "OK"  # waits for the writes before it
    return time.perf_counter() - began


def cold_start(c):
    """Kills the scheduler. Seconds from the start of a new process until it has registered with Mesos."""
    c.scheduler.kill9()
    began = time.perf_counter()
    c.scheduler.start()
    seconds = time.perf_counter() - began
    assert c.scheduler.var("task_store_RUNNING") == TASKS // JOBS * JOBS
    return seconds


def run(build, _rounds):
    with cluster(build, "-dlog_snapshot_min_size=1000GB") as c:
        plain = launch(c)
        assert c.scheduler.var("scheduler_log_snapshots") == 0, "the volume is too small for a log without snapshots"
    with cluster(build) as c:
        launched = launch(c)
        snapshots = c.scheduler.var("scheduler_log_snapshots")
        after_launch = cold_start(c)
        assert c.rpc("snapshot")["responseCode"] == "OK"
        from_snapshot = cold_start(c)
    row(f"cold start just after launching {TASKS:,} tasks", f"{after_launch:.2f} s",
        f"from a snapshot: {from_snapshot:.2f} s", f"{after_launch / from_snapshot:.2f}", "<= 3")
    row(f"that launch, with {snapshots} snapshots", f"{launched:.2f} s", f"without snapshots: {plain:.2f} s",
        f"{launched / plain:.2f}", "<= 1.15")
