"""Placement: how it scales, the policies side by side, and many jobs on many agents."""
import collections
import concurrent.futures
import contextlib
import json
import math
import os
import re
import statistics
import subprocess
import time

import baseline
from chart import line_chart
from cluster import wait_until
from group_job import HealthProbe, job, running, settled_rss_kib
from quality import placement_quality
from table import percentile, row

POLICIES = ["FIRST_FIT", "PACK", "SPREAD_HOSTS", "SPREAD_RACKS"]
RACK = 40  # agents
SIZES = [1000, 2000, 5000, 10000, 20000, 50000]


def program(build, name, *args):
    out = subprocess.run([os.path.join(build, "test", name), *map(str, args)], check=True, capture_output=True, text=True, timeout=400)
    return json.loads(out.stdout)


def cpu_us(build, name, mode, hosts):
    return 1e6 / program(build, "bench_placement", name, mode, hosts, 0.3)["per_cpu_second"]


def run(build, rounds):
    """How the time per operation grows with the cluster, also as a picture."""
    lines = {}
    for label, name, mode in (("FillCluster", "FillCluster", "repeated"), ("LimitConstraint, cold", "LimitConstraintMismatch", "cold"),
                              ("LimitConstraint, cached", "LimitConstraintMismatch", "repeated")):
        lines[label] = [statistics.median(cpu_us(build, name, mode, n) for _ in range(min(rounds, 3))) for n in SIZES]
        row(f"{label} with {SIZES[0]:,} to {SIZES[-1]:,} agents, µs per operation", " / ".join(f"{us:.3g}" for us in lines[label]))
    path = os.path.join(build, "bench.svg")
    with open(path, "w", encoding="utf-8") as f:
        f.write(line_chart("CPU time per operation", SIZES, lines, "agents", "µs"))
    print(f"  {path}: these three as a picture", flush=True)


def run_policies(build, _rounds):
    for number, name in enumerate(POLICIES):
        r = program(build, "bench_policies", number, 3)
        row(f"{name}: used; stranded; wait p50, p90, p99; preempted",
            f"{r['used']:.1%}; {r['stranded']:.1%}; {r['wait_p50_s']} / {r['wait_p90_s']} / {r['wait_p99_s']} s; {r['preempted']}")


def create(c, i, tasks, per_rack):
    """Every second job may have few tasks per rack."""
    j = job(f"j{i}", tasks)
    if i % 2:
        j["taskConfig"]["constraints"] = [{"name": "rack", "constraint": {"limit": {"limit": per_rack}}}]
    answer = c.rpc("createJob", description=j)
    if answer["responseCode"] != "OK":
        raise RuntimeError(f"createJob: {answer}")


def cpu_s(pid):
    fields = open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def status_kib(pid, field):
    return int(re.search(rf"{field}:\s+(\d+)", open(f"/proc/{pid}/status").read()).group(1))


Launch = collections.namedtuple("Launch", "jobs tasks agents")  # tasks of each job
JobsRun = collections.namedtuple("JobsRun", "seconds quality details latencies cpu_s rss_kib peak_kib heap_kib")
LAUNCH_JOBS = int(os.environ.get("LAUNCH_JOBS", "1000"))  # fewer make a quick trial
MILLION = Launch(LAUNCH_JOBS, 1000, RACK * math.ceil(LAUNCH_JOBS / 8))


def racked_cluster(build, side, flags=()):
    return baseline.cluster(build, side, agents=RACK, simulate=True, flags=flags,
                            agent_resources="cpus:64;mem:65536;disk:1000000;ports:[31000-32000]",
                            master_flags=["--attributes=rack:r0", "--agent-hostname=h%d"])


def add_racks(c, launch):
    os.setpriority(os.PRIO_PROCESS, c.master.pid, 5)  # it stands for other machines
    for i in range(1, launch.agents // RACK):
        c.master.post("/control/agents/add", {"n": RACK, "attributes": f"rack:r{i}"})
    wait_until(lambda: c.scheduler.var("outstanding_offers") >= launch.agents, 120)


@contextlib.contextmanager
def create_jobs(c, launch):
    """16 clients create the jobs meanwhile. Its end waits for them."""
    per_rack = 2 * math.ceil(launch.tasks / (launch.agents // RACK))
    with concurrent.futures.ThreadPoolExecutor(16) as clients:
        answers = clients.map(lambda i: create(c, i, launch.tasks, per_rack), range(launch.jobs))
        yield
        list(answers)


def start_jobs(build, side, launch, pause):
    """From the first createJob until all tasks run, with the log and simulated agents."""
    with racked_cluster(build, side) as c:
        add_racks(c, launch)
        port, pid = c.scheduler.http_port, c.scheduler.pid
        probe, start = HealthProbe(port), time.perf_counter()
        with create_jobs(c, launch):
            pass
        created = time.perf_counter() - start
        wait_until(lambda: running(port) >= launch.jobs * launch.tasks, 200, pause=pause)
        took, latencies = time.perf_counter() - start, probe.stop()

        # A snapshot that the launch has made due belongs to its cost, and is written while the memory settles.
        rss = settled_rss_kib(c)
        cpu, peak, heap = cpu_s(pid), status_kib(pid, "VmHWM"), status_kib(pid, "RssAnon")
        details = (f"{created:.1f} s to create them; {c.scheduler.var('scheduler_log_snapshots')} snapshots; "
                   f"CPU: scheduler {cpu:.1f} s, mesos-local {cpu_s(c.master.pid):.1f} s")
        quality = placement_quality(c, (f"j{i}" for i in range(launch.jobs)), launch.agents)
        return JobsRun(took, quality, details, latencies, cpu, rss, peak, heap)


def compare_launches(build, rounds, launch, pause, aim):
    """Prints the rows that all launches have, and returns the runs of each side."""
    runs = baseline.in_turns(baseline.sides(build), rounds, lambda side: start_jobs(build, side, launch, pause))
    baseline.compare(f"{launch.jobs * launch.tasks:,} tasks of {launch.jobs:,} jobs on {launch.agents:,} agents until all RUNNING",
                     runs, lambda r: r.seconds, "{:.1f} s", aim)
    middle = [statistics.median_low(own) for own in runs]
    row("the median run", *(f"{r.quality}; {r.details}" for r in middle))
    baseline.compare("p99 of /health meanwhile", runs, lambda r: percentile(r.latencies, 0.99), "{:.1f} ms", "at most 0.5")
    baseline.compare("longest wait for /health meanwhile", runs, lambda r: max(r.latencies), "{:.0f} ms")
    return runs


def run_spread(build, rounds):
    compare_launches(build, min(rounds, 3), Launch(1000, 100, 10000), 0.08, "< 8 s; ratio at most 1.05")


def run_launch(build, rounds):
    runs = compare_launches(build, min(rounds, 2), MILLION, 0.5, "< 50 s")
    baseline.compare("CPU time of all threads of the scheduler", runs, lambda r: r.cpu_s, "{:.1f} s", "at most 0.85")
    baseline.compare("its peak resident memory", runs, lambda r: r.peak_kib / 1024, "{:,.0f} MiB", "at most 1")
    baseline.compare("its resident memory afterwards", runs, lambda r: r.rss_kib / 1024, "{:,.0f} MiB", "at most 1")
    baseline.compare("the same without mapped files", runs, lambda r: r.heap_kib / 1024, "{:,.0f} MiB", "at most 1")


def run_jobs(build, _rounds):
    r = start_jobs(build, build, Launch(10000, 100, 100000), 1)
    row("1,000,000 tasks of 10,000 jobs on 100,000 agents until all RUNNING", f"{r.seconds:.1f} s; {r.quality}", r.details, "", "< 100 s")
    row("/health meanwhile, p99 (worst)", f"{percentile(r.latencies, 0.99):.2f} ms ({max(r.latencies):.2f} ms)", "", "", "< 10 ms")
