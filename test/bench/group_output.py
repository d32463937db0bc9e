"""What aurora-output costs an agent with 200 quiet tasks."""
import os
import re
import tempfile
import time
from pathlib import Path

from agent_directory import Executor, append, trimmer
from cluster import wait_until
from table import row

TASKS, FILES_EACH, DISK_MB = 200, 20, 128
SECONDS_PER_ROUND = 12


def cpu_seconds(pid):
    """With that of threads that have exited."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def measure(pid, executors, seconds):
    began, used = time.monotonic(), cpu_seconds(pid)
    for _ in range(seconds):
        for executor in executors:
            append(executor.stdout, 1 / 8192)
        time.sleep(1)
    share = (cpu_seconds(pid) - used) / (time.monotonic() - began)
    peak_kb = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1])
    row(f"bounding the output of {TASKS} quiet tasks, CPU", f"{share:.2%} of a core", aim="< 1%")
    row("the same, peak memory", f"{peak_kb / 1024:.1f} MB", aim="< 20 MB")


def run(build, rounds):
    with tempfile.TemporaryDirectory() as directory:
        executors = [Executor(f"{directory}/agent", f"www/prod/job{i}").launch(DISK_MB) for i in range(TASKS)]
        for executor in executors:
            append(executor.stdout, 0.5)
            for i in range(FILES_EACH):
                append(executor.sandbox / f"app/{i}", 0.001)

        process = trimmer(build, directory, f"{directory}/agent")
        try:
            wait_until(lambda: len(list(Path(directory).glob("links/*/*/*/*/*"))) == 2 * TASKS, 60, pause=1)
            measure(process.popen.pid, executors, SECONDS_PER_ROUND * rounds)
        finally:
            process.stop()
