"""What the history of usage costs with 1,000 running jobs and two weeks of rows."""
import json
import statistics
import time
from pathlib import Path

import usage_files
from cluster import Cluster, wait_until
from table import get, row
from usage_files import INTERVAL_S, SLOTS, Row

JOBS, QUERIES_PER_ROUND, AGENT_SAMPLES = 1000, 10, 5
SETTLE_S = 20
QUERY = "/api/v1/getJobUsageHistory"


def cpu_s(pid: int) -> float:
    """Of all its threads. The number is that which clock_getcpuclockid(3) returns."""
    return time.clock_gettime(~pid << 3 | 2)


def write_history(directory: Path) -> None:
    now = usage_files.present_interval()
    ring = usage_files.encode({i: Row(0.123, 0.456 + i % 9, 200.5, 100.5 + i % 50, 256, 1000 + i % 999, i % 7, 40.5, 2)
                               for i in range(now - SLOTS + 1, now)})
    for key in ("cluster", *(f"job/www/prod/j{number}" for number in range(JOBS))):
        usage_files.write(directory, key, ring)


def start_jobs(c: Cluster) -> None:
    for number in range(JOBS):
        response = c.rpc("applyJob", job=f"www/prod/j{number}", command="exec sleep 9999", cpus=0.01, ram=16, disk=8)
        assert response["responseCode"] == "OK", response
    wait_until(lambda: c.scheduler.var("task_store_RUNNING") == JOBS, 240, pause=2, what="all jobs run")


def ask(c: Cluster, job: dict[str, str]) -> tuple[float, float, bytes]:
    """Two weeks. Returns the time that it took, the scheduler's CPU time, and the response."""
    began, used = time.monotonic(), cpu_s(c.scheduler.pid)
    status, _, body = c.scheduler.request("POST", QUERY, json.dumps({"job": job, "sinceMs": 0}))
    assert status == 200, body
    return 1000 * (time.monotonic() - began), 1000 * (cpu_s(c.scheduler.pid) - used), body


def measure_queries(c: Cluster, rounds: int) -> None:
    times = [ask(c, {"role": "www", "environment": "prod", "name": f"j{n}"}) for n in range(rounds * QUERIES_PER_ROUND)]
    assert len(json.loads(times[0][2])["result"]["jobUsageHistoryResult"]["rows"]) > SLOTS - 5
    row("the same, all rows of one job", f"{statistics.median(t[0] for t in times):.1f} ms",
        f"CPU time: {statistics.median(t[1] for t in times):.1f} ms", aim="< 20 ms")
    wall_ms, cpu_ms, _ = ask(c, {})
    row("the same, the totals of all jobs", f"{wall_ms:.0f} ms", f"CPU time: {cpu_ms:.0f} ms")


def sample_cpu_s(c: Cluster) -> float:
    """What mesos-local spends on one sample."""
    used = cpu_s(c.master.pid)
    for _ in range(AGENT_SAMPLES):
        assert len(json.loads(c.master.get("/monitor/statistics?machine=1"))) == JOBS
    return (cpu_s(c.master.pid) - used) / AGENT_SAMPLES


def measure_idle(c: Cluster) -> None:
    """The history works in a few seconds of each interval. So all of the scheduler's CPU time above that of a usual
    second is charged to it, also that of other periodic work. With so many tasks, an interval has one sample."""
    seconds = []
    for _ in range(INTERVAL_S):
        used = cpu_s(c.scheduler.pid)
        time.sleep(1)
        seconds.append(cpu_s(c.scheduler.pid) - used)
    scheduler, agent = statistics.mean(seconds) - statistics.median(seconds), sample_cpu_s(c) / INTERVAL_S
    row("the same, more CPU while idle", f"{scheduler + agent:.2%} of a core",
        f"scheduler: {scheduler:.2%}; mesos-local: {agent:.2%}", aim="< 0.5%")


def run(build: str, rounds: int) -> None:
    with Cluster(build, agent_resources="cpus:64;mem:65536;disk:65536", start=False) as c:
        directory = Path(c.dir, "log-usage")
        write_history(directory)
        c.master.argv = [word for word in c.master.argv if word != "--enforce-disk"]
        c.start()
        start_jobs(c)
        time.sleep(SETTLE_S)

        since_ms = int(time.time() * 1000)
        size = sum(path.stat().st_blocks for path in directory.iterdir()) * 512
        row(f"two weeks of usage of {JOBS:,} jobs, on disk", f"{size / 1e6:.0f} MB", aim="< 200 MB")
        measure_queries(c, rounds)
        measure_idle(c)
        samples = json.loads(get(c.scheduler.http_port, f"/graphdata/?metrics=loop_cpu_micros&since={since_ms}"))
        row("the same, CPU time of the longest event-loop iteration",
            f"{max(micros for _, micros in samples['data']) / 1000:.1f} ms", aim="< 10 ms")
        c.master.kill9()  # it would stop its tasks one by one
