"""Aurora's own benchmark suite beside this program's counterparts, which have the same names and parameters.

AURORA_JMH is the command that runs JMH with Aurora's suite, such as `java -cp ... org.openjdk.jmh.Main`. With it the two take turns;
without it, there is no ratio.
"""
import json
import os
import shlex
import subprocess
import tempfile
from typing import NamedTuple

from table import median, row

ROUNDS = 3
# These do less work than Aurora's benchmarks of the same name, so they get no ratio.
UNLIKE = {**dict.fromkeys(["InsufficientResources", "ValueConstraintMismatch", "LimitConstraintMismatch", "ClusterFullUtilization"],
                          "cached, preemption off"),
          "PreemptorSlotSearch": "cached search", "InsertPendingTasks": "prebuilt tasks", "restore": "not the path of a start"}


class Benchmark(NamedTuple):
    name: str
    java: str  # the end of its Java name, and its parameters
    ours: str  # program and arguments
    figure: str = "per_second"
    aim: int = 0


SUITE = [
    Benchmark("FillCluster, 200,000 hosts", "FillClusterBenchmark", "bench_placement FillCluster 0 1", aim=20000),
    Benchmark("InsufficientResources", "InsufficientResourcesSchedulingBenchmark", "bench_placement InsufficientResources 0 1"),
    Benchmark("ValueConstraintMismatch", "ValueConstraintMismatchSchedulingBenchmark", "bench_placement ValueConstraintMismatch 0 1"),
    Benchmark("LimitConstraintMismatch", "LimitConstraintMismatchSchedulingBenchmark", "bench_placement LimitConstraintMismatch 0 1",
              aim=500000),
    Benchmark("ClusterFullUtilization, 10,000 hosts", "ClusterFullUtilizationBenchmark", "bench_placement ClusterFullUtilization 0 1",
              aim=3000000),
    *(Benchmark(f"PreemptorSlotSearch, {n} pending", f"PreemptorSlotSearchBenchmark -p numPendingTasks={n}",
                f"bench_placement PreemptorSlotSearch 0 1 {n}", aim=5000) for n in (1, 1000)),
    Benchmark("InsertPendingTasks, 10,000 tasks", "InsertPendingTasksBenchmark -p numPendingTasks=10000", "bench_store shapes insert",
              "insert_10000", 100),
    Benchmark("DeleteTasks, 10,000 tasks", "DeleteTasksBenchmark -p numTasksToDelete=10000", "bench_store shapes insert",
              "delete_10000", 500),
    Benchmark("FetchAll, 100,000 tasks", "TaskStoreBenchmarks.FetchAll -p numTasks=100000", "bench_store shapes fetch",
              "fetch_all_100000", 600),
    *(Benchmark(f"StatusUpdate, 1,000 tasks, {ms} ms per write", f"StatusUpdateBenchmark -p latencyMilliseconds={ms}",
                f"bench_status {ms}") for ms in (5, 25, 100)),
    Benchmark("restore of a snapshot of 100,000 tasks", "", "bench_store shapes restore", "restore_100000", 20),
]


def ours(build, b):
    program, *args = b.ours.split()
    out = subprocess.run([f"{build}/test/{program}", *args], check=True, capture_output=True, text=True, timeout=100)
    return json.loads(out.stdout)[b.figure]


def aurora(jmh, b):
    """One turn: a JVM of its own, warmed up."""
    name, *params = b.java.split()
    with tempfile.NamedTemporaryFile(suffix=".json") as f:
        subprocess.run([*shlex.split(jmh), f"{name}.run", *params, *"-f 1 -wi 2 -w 3 -i 2 -r 3 -rf json -rff".split(), f.name],
                       check=True, stdout=subprocess.DEVNULL, timeout=300)
        return json.load(f)[0]["primaryMetric"]["score"]


def text(number):
    return f"{number:,.0f}" if number >= 100 else f"{number:.3g}"


def run(build, rounds):
    for b in SUITE:
        unlike = UNLIKE.get(b.name.split()[0].rstrip(","))
        jmh = None if unlike else os.environ.get("AURORA_JMH")
        turns = [(ours(build, b), jmh and aurora(jmh, b)) for _ in range(min(rounds, ROUNDS))]
        peer = f"Aurora {text(median([a for _, a in turns]))}" if jmh else f"not comparable: {unlike}" if unlike else ""
        row(f"{b.name}: operations per second", text(median([o for o, _ in turns])), peer,
            text(median([o / a for o, a in turns])) if jmh else "", f">= {b.aim:,}" if b.aim else "")
