"""A start after kill -9 at the worst moment of the launch of a million tasks, against a start from a snapshot.

What a start must replay grows until a snapshot is complete. The worst moment is therefore the end of the launch, or one
at which a snapshot is being written. The log is copied at each of those, and a scheduler is started on every copy.
"""
import os
import shutil
import signal
import time
from typing import NamedTuple

import baseline
from cluster import Cluster, wait_until
from group_placement import MILLION, add_racks, create_jobs, racked_cluster

POLL_S = 0.01
RECORD_BYTES = 512 << 10  # the default of -dlog_max_entry_size
COPY_TIMEOUT = "-native_log_write_timeout=1mins"  # the scheduler stands still while its log is copied


class Starts(NamedTuple):
    worst_s: float
    from_snapshot_s: float


class Moments:
    """Copies the log once during each snapshot."""

    def __init__(self, c: Cluster) -> None:
        self.c = c
        self.copies: dict[int, str] = {}  # by the number of snapshots before
        self.last = c.scheduler.vars()

    def poll(self) -> bool:
        """Whether the launch is over and durable."""
        now = self.c.scheduler.vars()
        last, self.last = self.last, now

        # Only a snapshot is an entry of several records here.
        grown = now["scheduler_log_bytes_written"] - last["scheduler_log_bytes_written"]
        is_same_entry = now["scheduler_log_entries_written"] == last["scheduler_log_entries_written"]
        if is_same_entry and grown > RECORD_BYTES and now["scheduler_log_snapshots"] not in self.copies:
            self.copy(now["scheduler_log_snapshots"])
        return bool(now["task_store_RUNNING"] == MILLION.jobs * MILLION.tasks and now["pipeline_held_steps"] == 0)

    def copy(self, number: int) -> None:
        """What kill -9 would leave now."""
        self.copies[number] = f"{self.c.dir}/log-at-{number}"
        os.kill(self.c.scheduler.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, self.c.scheduler.pid, os.WSTOPPED)
        shutil.copytree(f"{self.c.dir}/log", self.copies[number])
        os.kill(self.c.scheduler.pid, signal.SIGCONT)


def timed_start(c: Cluster) -> float:
    """Seconds from the start of a process until it has registered with Mesos. It is then killed."""
    os.sync()
    began = time.perf_counter()
    c.scheduler.start()
    seconds = time.perf_counter() - began
    c.scheduler.kill9()
    return seconds


def measure(build: str, side: str) -> Starts:
    with racked_cluster(build, side, flags=[COPY_TIMEOUT]) as c:
        add_racks(c, MILLION)
        moments = Moments(c)
        with create_jobs(c, MILLION):
            wait_until(moments.poll, 300, pause=POLL_S, what="all tasks run")
        c.scheduler.kill9()
        c.scheduler.argv.remove(COPY_TIMEOUT)

        # A snapshot that passes between two polls is small, and so is the log before it.
        snapshots = moments.last["scheduler_log_snapshots"]
        assert not snapshots or snapshots - 1 in moments.copies, "the last snapshot has passed unnoticed"
        at_end = timed_start(c)

        c.scheduler.start()
        assert c.scheduler.var("task_store_RUNNING") == MILLION.jobs * MILLION.tasks
        assert c.rpc("snapshot")["responseCode"] == "OK"
        c.scheduler.kill9()
        from_snapshot = sorted(timed_start(c) for _ in range(3))[1]

        in_snapshots = []
        for copy in moments.copies.values():
            shutil.rmtree(f"{c.dir}/log")
            os.rename(copy, f"{c.dir}/log")
            in_snapshots.append(timed_start(c))
    listed = ", ".join(f"{seconds:.1f} s" for seconds in in_snapshots)
    print(f"  {side}: killed during {len(in_snapshots)} of {snapshots} snapshots: {listed}; "
          f"at the end: {at_end:.1f} s", flush=True)
    return Starts(max([at_end, *in_snapshots]), from_snapshot)


def run(build: str, _rounds: int) -> None:
    results = baseline.in_turns(baseline.sides(build), 1, lambda side: measure(build, side))
    baseline.compare(f"start after kill -9 at the worst moment of launching {MILLION.jobs * MILLION.tasks:,} tasks",
                     results, lambda r: r.worst_s, "{:.1f} s")
    baseline.compare("start from a snapshot of them", results, lambda r: r.from_snapshot_s, "{:.1f} s")
    baseline.compare("the former over the latter", results, lambda r: r.worst_s / r.from_snapshot_s, "{:.2f}",
                     "ours at most 2")
