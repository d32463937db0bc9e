"""Our share in the start of a task on a real Mesos: the scheduler's time, and that of the launch script."""
import datetime
import os
import re
import subprocess
import time
from pathlib import Path
from typing import NamedTuple

from cluster import Cluster
from table import median, row

SCRIPT_RUNS = 21


class Launch(NamedTuple):
    job: str
    command: str
    pid: int  # of the command
    submitted: float  # by the wall clock
    seconds: float  # until the first instruction


def until_master_s(c: Cluster, launch: Launch) -> float:
    """Until the master logs the launch. That includes both writes to the log, and any wait for an offer."""
    (task,) = c.tasks(jobName=launch.job)
    (clock,) = re.findall(rf"(?m)^I\d+ (\S+) .* Launching task {task['assignedTask']['taskId']}", c.master.log)
    submitted = datetime.datetime.fromtimestamp(launch.submitted)
    logged = datetime.datetime.combine(submitted.date(), datetime.time.fromisoformat(clock))
    return ((logged - submitted) % datetime.timedelta(days=1)).total_seconds()


def first_output_s(script: str, directory: str) -> float:
    began = time.perf_counter()
    env = {"PATH": os.environ["PATH"], "MESOS_SANDBOX": directory}
    with subprocess.Popen(["/bin/sh", "-c", script], stdout=subprocess.PIPE, cwd=directory, env=env) as p:
        assert p.stdout and p.stdout.read(1) == b"\n"
        return time.perf_counter() - began


def script_s(launch: Launch, directory: str) -> float:
    """How much later a command begins inside the task's script than in a shell of its own."""
    parent = Path(f"/proc/{launch.pid}/stat").read_text().rpartition(")")[2].split()[1]
    (script,) = (word for word in Path(f"/proc/{parent}/cmdline").read_text().split("\0") if launch.command in word)
    script = script.replace(launch.command, "echo")
    return float(median(first_output_s(script, directory) - first_output_s("echo", directory)
                        for _ in range(SCRIPT_RUNS)))


def report(c: Cluster, launches: list[Launch]) -> None:
    whole = median(launch.seconds for launch in launches)
    scheduler, script = median(until_master_s(c, launch) for launch in launches), script_s(launches[-1], c.dir)
    row("our share of that: until the master has the launch; the launch script",
        f"{1000 * scheduler:.1f} ms; {1000 * script:.1f} ms", f"the whole: {1000 * whole:.0f} ms",
        f"{(scheduler + script) / whole:.3f}")
