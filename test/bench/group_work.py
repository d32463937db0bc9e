"""Instructions for each unit of work, counted by Cachegrind in work/main.c, beside those of a baseline."""
import os
import subprocess
import tempfile
from pathlib import Path

from releases import RELEASES, build_release
from table import row
from tree import ROOT

BOUND = 1.03  # of a count over the baseline's; a commit that raises it must say why
SOURCE = "test/bench/work/main.c"
OTHER_SCENARIO = {"a42172af"}  # releases whose own copy of the benchmark counts other work than today's
COUNTS = {
    "launch": "launch a task",
    "update": "update an instance",
    "offer": "take an offer that fits nothing",
    "append": "append to the log of three schedulers",
    "write": "write a snapshot, per task",
    "load": "start from a snapshot, per task",
}


def first_commit_with_counts(revision: str) -> str:
    """Empty if the history of the revision has none."""
    log = ["git", "log", "--reverse", "--format=%h", "--abbrev=8", revision, "--", SOURCE]
    return subprocess.check_output(log, cwd=ROOT, text=True).partition("\n")[0]


def baseline_commit() -> str:
    if first_commit_with_counts(RELEASES[-1]):
        return RELEASES[-1]
    return first_commit_with_counts("HEAD")


def build_baseline() -> str:
    """A release runs its own copy of the benchmark, if that does the same work. Any other commit runs today's."""
    commit = baseline_commit()
    sources = [path.relative_to(ROOT) for path in Path(ROOT, SOURCE).parent.glob("*.[ch]")]
    directory: str = build_release(commit, optimized=True, targets=["build/test/bench_work"],
                                   replaced=[] if commit in set(RELEASES) - OTHER_SCENARIO else sources)
    return directory


def instructions(profile: Path) -> int:
    """The sum of a file of Cachegrind, without the lines of the models and of the benchmark itself."""
    total, is_counted = 0, True
    for line in profile.read_text(errors="replace").splitlines():
        if line.startswith("fl="):
            is_counted = not any(f"test/{own}/" in line for own in ("bench/work", "sim/lib"))
        elif is_counted and line[:1].isdigit():
            total += int(line.split()[1])
    return total


def count(build: str) -> dict[str, float]:
    """Instructions per unit, by the names of COUNTS."""
    counts = {}
    env = {"PATH": os.environ["PATH"]}  # settings of the allocator, such as CI's for the compiler, change the counts
    for scenario in ("tasks", "log"):
        with tempfile.TemporaryDirectory() as d:
            command = ["valgrind", "--tool=cachegrind", "--cache-sim=no", f"--cachegrind-out-file={d}/%p.out",
                       f"{build}/test/bench_work", scenario, d]
            done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
            if done.returncode:
                raise RuntimeError(f"{done.args} exited with {done.returncode}:\n{done.stderr}")

            for name, units, *marks in map(str.split, done.stdout.splitlines()):
                before, after = (instructions(Path(d, f"{mark}.out")) for mark in marks)
                counts[name] = (after - before) / int(units)
    return counts


def run(build: str, _rounds: int) -> None:
    commit = baseline_commit()
    ours, theirs = count(build), count(build_baseline())
    for name, what in COUNTS.items():
        row(f"instructions to {what}", f"{ours[name]:,.0f}", f"{commit}: {theirs[name]:,.0f}",
            f"{ours[name] / theirs[name]:.3f}", f"at most {BOUND}")

    exceeded = [what for name, what in COUNTS.items() if ours[name] > BOUND * theirs[name]]
    if exceeded:
        raise AssertionError(f"it takes more than {BOUND} times the instructions of {commit} to " + "; ".join(exceeded))
