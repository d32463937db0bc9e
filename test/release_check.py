"""What a release must pass beyond `make test-all`. Run it with `make release-check`.

A part also runs after another has failed. Each case that fails is repeated once, and is listed at the end if it then
passes. A round takes hours, so the next round on the same code omits the parts that have passed.
"""
import argparse
import hashlib
import re
import shlex
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).with_name("lib")))
from session_copies import discarded_session_copies
from tiers import MESOS, ON_CGROUPS_V2, ON_MESOS, WITH_GUEST, file_tier

# The words for make.
MESOS_PARTS = [*(f"test-mesos ONLY={module}" for module in ON_MESOS + WITH_GUEST),
               *(f"test-mesos CGROUPS=v2 ONLY={module}" for module in ON_CGROUPS_V2)]
# These run alone, because they write to the build or install packages. The first on Mesos does that for the others.
ALONE = ["tidy lint SINCE_RELEASE=1", "test-package", "test-older", "test-previous", MESOS_PARTS[0]]
INDEPENDENT = ["test-aurora", *MESOS_PARTS[1:]]
# The caller's values of these would narrow the parts.
CLEARED = ["ONLY=", "TEST_OPTIONS=", "PREVIOUS=", "CGROUPS=", "FILES=", "CHANGED="]
# How a target names a failed case: by unittest's summary, by test/previous.py, or otherwise by test/run.py.
FAILURES = {"test-aurora": r"^(?:FAIL|ERROR): \w+ \(__main__\.([\w.]+)\)",
            "test-previous": r"^(?:BREAK|LISTED, BUT DID NOT FAIL) (\S+)"}
FAILURE = r"^FAILED CASE (\S+)"


class Run(NamedTuple):
    has_passed: bool
    output: str
    seconds: float


def checked_code(*directories: str) -> str:
    """A name for the commit, any changes to it, and the directories of Mesos and Java Aurora."""
    commands = (["rev-parse", "HEAD"], ["status", "--short"], ["diff", "HEAD"])
    state = b"".join(subprocess.check_output(["git", *words]) for words in commands)
    return hashlib.sha256(state + repr(directories).encode()).hexdigest()[:16]


def run(command: list[str], is_shown: bool = True) -> Run:
    start, lines = time.monotonic(), []
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace") as p:
        assert p.stdout
        for line in p.stdout:
            if is_shown:
                print(line, end="", flush=True)
            lines.append(line)
    return Run(p.returncode == 0, "".join(lines), time.monotonic() - start)


def failed_cases(part: str, result: Run) -> list[str]:
    return sorted(set(re.findall(FAILURES.get(part.split()[0], FAILURE), result.output, re.M)))


def selection(target: str, case: str) -> str:
    """The value of ONLY that repeats a case."""
    module = case.split(".")[0]
    # test-previous selects only modules. The cases of the tier "mesos" build on each other.
    if target == "test-previous" or file_tier(Path(__file__).with_name("e2e") / f"{module}.py") == MESOS:
        return module
    return case


class Round:
    """Runs parts, and keeps their results in the directory `records`."""

    def __init__(self, make: list[str], records: Path) -> None:
        self.make, self.records = make, records

    def command(self, part: str) -> list[str]:
        return [*self.make, *part.split()]

    def has_passed(self, part: str) -> bool:
        return (self.records / f"{part}.passed").exists()

    def failures(self, part: str) -> list[str]:
        """Includes those of earlier rounds."""
        path = self.records / f"{part}.failures"
        return sorted(set(path.read_text().splitlines())) if path.exists() else []

    def record_pass(self, part: str, runs: list[Run]) -> None:
        (self.records / f"{part}.passed").touch()
        print(f"== {part} has passed in {sum(r.seconds for r in runs):.0f} s", flush=True)

    def record(self, part: str, first: Run) -> None:
        if first.has_passed:
            self.record_pass(part, [first])
            return

        with (self.records / f"{part}.failures").open("a") as f:
            print(*failed_cases(part, first) or ["the whole part"], sep="\n", file=f)

    def repeat_failures(self, part: str, first: Run) -> None:
        if first.has_passed:
            return

        # Without a case, the failure may be that of a build or a guest, and any test may not have run.
        selections = sorted({selection(part.split()[0], case) for case in failed_cases(part, first)})
        repeats = []
        for words in [f"{part} ONLY={only}" for only in selections] or [part]:
            print(f"== repeating: {shlex.join(self.command(words))}", flush=True)
            repeats.append(run(self.command(words)))
        if all(r.has_passed for r in repeats):
            self.record_pass(part, [first, *repeats])

    def run_side_by_side(self, parts: list[str], at_once: int) -> dict[str, Run]:
        """Shows the output of each part when it has ended."""
        runs = {}
        # The links must outlast all parts. Otherwise the part that made them would remove them under the others.
        with discarded_session_copies():
            pool = ThreadPoolExecutor(at_once)
            try:
                futures = {pool.submit(run, self.command(part), is_shown=False): part for part in parts}
                for future in as_completed(futures):
                    part = futures[future]
                    runs[part] = future.result()
                    print(f"== {part}\n{runs[part].output}", end="", flush=True)
                    self.record(part, runs[part])
            finally:
                pool.shutdown(cancel_futures=True)
        return runs

    def check(self, parts: list[str], at_once: int) -> None:
        """A failure is always repeated alone, because the load of other parts may have caused it."""
        for part in filter(self.has_passed, parts):
            print(f"== {part} has already passed on this code", flush=True)
        pending = [part for part in parts if not self.has_passed(part)]

        if at_once > 1:
            for part, first in self.run_side_by_side(pending, at_once).items():
                self.repeat_failures(part, first)
            return

        for part in pending:
            first = run(self.command(part))
            self.record(part, first)
            self.repeat_failures(part, first)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", required=True, type=Path, help="the directory that keeps the results")
    parser.add_argument("--at-once", type=int, default=1, help="independent parts that run side by side")
    for name in ("--make", "--version", "--mesos-bin", "--aurora-bin"):
        parser.add_argument(name, required=True)
    args = parser.parse_args()

    make = [*shlex.split(args.make), "--no-print-directory", *CLEARED]
    records = args.records / checked_code(args.mesos_bin, args.aurora_bin)
    records.mkdir(parents=True, exist_ok=True)
    this_round = Round(make, records)
    this_round.check(ALONE, 1)
    this_round.check(INDEPENDENT, args.at_once)

    parts = ALONE + INDEPENDENT
    failed = [f"[{part}]" for part in parts if not this_round.has_passed(part)]
    unreliable = [f"  {case} [{part}]" for part in filter(this_round.has_passed, parts)
                  for case in this_round.failures(part)]
    if unreliable:
        print("These passed only when repeated. Each is a bug of the product or of the test:", *unreliable, sep="\n")
    if failed:
        sys.exit(f"release-check of {args.version} has failed: {' '.join(failed)}")
    print(f"release-check of {args.version} has passed")


if __name__ == "__main__":
    main()
