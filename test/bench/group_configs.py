"""Jobs with configs of a realistic size on three schedulers, in turns with the last release."""
import os
import random
import time
from functools import partial
from pathlib import Path
from typing import NamedTuple

import baseline
from cluster import Cluster, wait_until
from group_job import running
from group_placement import cpu_s
from table import median, row
from tree import ROOT

JOBS, INSTANCES, AGENTS = int(os.environ.get("CONFIGS_JOBS", "200")), 100, 200
SETTLE_S = 2  # a snapshot that the launch has made due belongs to its cost
NO_MORE = "at most 1"
# The KB of a script, a file, variables and a label. The largest is near the limits of a launch and of files.
PARTS = {4: (2, 1, 1, 0), 40: (20, 10, 10, 0), 400: (90, 260, 10, 40)}


class Run(NamedTuple):
    cpu_s: float
    log_mb: float
    start_s: float


def job(number: int, kb: int, text: str) -> dict[str, object]:
    script, file, variables, label = (1000 * part for part in PARTS[kb])
    rng = random.Random(number)

    def passage(n: int) -> str:
        start = rng.randrange(len(text) - n)
        return text[start:start + n]

    return {"job": f"www-data/prod/j{number}", "instances": INSTANCES, "cpus": 0.1, "ram": 16, "disk": 10,
            "command": f"exec serve <<'END'\n{passage(script)}\nEND",
            "files": {"app.conf": {"text": passage(file)}},
            "metadata": {"notes": passage(label)} if label else {},
            "env": {f"SETTING_{i}": rng.randbytes(45).hex() for i in range(variables // 100)}}


def start_after_crash_s(c: Cluster) -> float:
    """Until a standby that was killed has the whole state again."""
    standby = c.followers()[0]
    standby.kill9()
    began = time.perf_counter()
    standby.start(active=False)
    c.wait_caught_up([standby])
    return time.perf_counter() - began


def measure(build: str, jobs: list[dict[str, object]], side: str) -> Run:
    flags = ["-dlog_config_references=true"]
    with baseline.cluster(build, side, schedulers=3, agents=AGENTS, simulate=True, flags=flags,
                          agent_resources="cpus:64;mem:65536;disk:1000000") as c:
        leader = c.leader()
        before = sum(cpu_s(s.pid) for s in c.schedulers)
        for fields in jobs:
            response = c.rpc("applyJob", **fields)
            assert response["responseCode"] == "OK", response
        wait_until(lambda: running(leader.http_port) >= JOBS * INSTANCES, 300, pause=0.2)
        time.sleep(SETTLE_S)
        c.wait_caught_up(c.followers())
        used = sum(cpu_s(s.pid) for s in c.schedulers) - before
        return Run(used, leader.var("scheduler_log_bytes_written") / 1e6, start_after_crash_s(c))


def run(build: str, rounds: int) -> None:
    sources = "".join(path.read_text() for path in sorted(Path(ROOT, "log").rglob("*.c")))
    text = sources.replace("%", "").replace("{{", "")  # these would begin placeholders
    for kb in (4, 40):
        jobs = [job(number, kb, text) for number in range(JOBS)]
        runs = baseline.in_turns(baseline.sides(build), min(rounds, 2), partial(measure, build, jobs))
        baseline.compare(f"{JOBS * INSTANCES:,} tasks with a config of {kb} KB: CPU time of three schedulers", runs,
                         lambda r: r.cpu_s, "{:.1f} s", NO_MORE)
        baseline.compare("bytes written to the log", runs, lambda r: r.log_mb, "{:,.0f} MB", NO_MORE)
        baseline.compare("start of a standby after kill -9", runs, lambda r: r.start_s, "{:.2f} s", NO_MORE)

    sizes = [[job(number, kb, text) for number in range(JOBS)] for kb in (400, 40)]
    large, medium = baseline.in_turns(sizes, min(rounds, 2), lambda jobs: measure(build, jobs, build))
    large_s, medium_s = (median(r.cpu_s for r in own) for own in (large, medium))
    row("the same with 400 KB: CPU time", f"{large_s:.1f} s", f"40 KB: {medium_s:.1f} s", f"{large_s / medium_s:.2f}",
        "at most 2")
    row("bytes written to the log", f"{median(r.log_mb for r in large):,.0f} MB")
