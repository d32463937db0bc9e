"""What a release must pass beyond `make test-all`. Run it with `make release-check`.

Parts run side by side, also after one has failed. Each case that fails is repeated once, alone, and is listed at the
end if it then passes. A result is kept under the hash of what its part tests (part_inputs.py), so the next round omits
the parts that no change has touched.
"""
import argparse
import itertools
import json
import os
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).with_name("lib")))
import previous
from part_inputs import Inputs
from releases import RELEASES
from session_copies import discarded_session_copies
from tiers import MESOS, OLDER, ON_CGROUPS_V2, ON_MESOS, WITH_GUEST, file_tier, possible_tiers

PREPARATION = "release-programs"
# The modules of these targets are short, so several share one make. They run in turn, as the other parts do.
BATCHED, BATCH_SIZE, IN_TURN = ("test-older", "test-previous"), 12, "TEST_OPTIONS=--jobs=1"
# The caller's values of these would narrow the parts.
CLEARED = ["ONLY=", "TEST_OPTIONS=", "PREVIOUS=", "CGROUPS=", "FILES=", "CHANGED=", "QUICK_LINT="]
# How a target names a failed case: by unittest's summary, by test/previous.py, or otherwise by test/run.py.
FAILURES = {"test-aurora": r"^(?:FAIL|ERROR): \w+ \(__main__\.([\w.]+)\)",
            "test-previous": r"^(?:BREAK|LISTED, BUT DID NOT FAIL) (\S+)"}
FAILURE = r"^FAILED CASE (\S+)"
WHOLE_PART = "the whole part"


class Part(NamedTuple):
    target: str  # the words for make
    only: str  # a module or a case; empty for the whole target
    files: list[str]  # what it tests
    fact: str = ""  # what else its result depends on

    @property
    def name(self) -> str:
        return f"{self.target} ONLY={self.only}" if self.only else self.target


class Run(NamedTuple):
    has_passed: bool
    output: str
    seconds: float


@dataclass
class Result:
    part: str
    has_passed: bool = False
    seconds: float = 0  # of the last round that ran it, with its repetitions
    failures: list[str] = field(default_factory=list)  # of all rounds


# ---------------- the parts ----------------

def programs_in(directory: str) -> str:
    """Differs after another build or installation."""
    return repr([(str(path), path.stat().st_size, path.stat().st_mtime_ns)
                 for path in sorted(Path(directory).iterdir()) if path.is_file()])


def module_path(case: str) -> str:
    return f"test/e2e/{case.split('.')[0]}.py"


def find_parts(inputs: Inputs, mesos_bin: str, aurora_bin: str) -> Iterator[Part]:
    """The longest come first, so that the round does not end with one of them alone."""
    mesos = programs_in(mesos_bin)

    def on_mesos(target: str, cases: list[str], *runners: str) -> Iterator[Part]:
        for case in cases:
            yield Part(target, case, inputs.of_tests("test/run.py", *runners, module_path(case)), mesos)

    yield Part("tidy lint SINCE_RELEASE=1", "", inputs.everything)
    yield Part("test-package", "", ["VERSION", *inputs.of_tests("test/package.py", "test/server.py")])
    yield from on_mesos("test-mesos", WITH_GUEST)
    yield Part("test-aurora", "", inputs.of_tests("test/java_aurora.py"), programs_in(aurora_bin))
    yield from on_mesos("test-mesos CGROUPS=v2", ON_CGROUPS_V2, "test/cgroups_v2.py")

    runner = inputs.of_runner("test/previous.py")
    for module, selection in previous.plan(RELEASES[-1]).items():
        yield Part("test-previous", module, runner, selection)
    for path in sorted(Path("test/e2e").glob("test_*.py")):
        if OLDER in possible_tiers(path):
            yield Part("test-older", path.stem, inputs.of_tests("test/run.py", str(path)))
    yield from on_mesos("test-mesos", ON_MESOS)


def batches(parts: list[Part]) -> Iterator[list[Part]]:
    for target, group in itertools.groupby(parts, lambda part: part.target):
        while batch := list(itertools.islice(group, BATCH_SIZE if target in BATCHED else 1)):
            yield batch


# ---------------- reading the output ----------------

def failed_cases(part: Part, run: Run) -> list[str]:
    """Without a case, the failure may be that of a build or a guest, and any test may not have run."""
    if run.has_passed:
        return []
    cases = sorted(set(re.findall(FAILURES.get(part.target, FAILURE), run.output, re.M)))
    if cases and part.target in BATCHED:
        return [case for case in cases if case.split(".")[0] == part.only]
    return cases or [WHOLE_PART]


def seconds_of(part: Part, run: Run) -> float:
    if part.target not in BATCHED:
        return run.seconds
    return sum(map(float, re.findall(rf"^(?:ok  |FAIL) {part.only}\b.* \(([\d.]+) s, CPU", run.output, re.M)))


def selection(part: Part, case: str) -> str:
    """The value of ONLY that repeats a case."""
    # test-previous selects only modules. The cases of the tier "mesos" build on each other.
    if case == WHOLE_PART or part.target == "test-previous":
        return part.only
    if part.only and file_tier(module_path(part.only)) == MESOS:
        return part.only
    return case


# ---------------- a round ----------------

class Round:
    """Runs parts, and keeps their results in the directory `records`."""

    def __init__(self, make: list[str], records: Path, inputs: Inputs, parts: list[Part], compiler: str) -> None:
        self.make, self.records, self.inputs, self.parts, self.compiler = make, records, inputs, parts, compiler
        self.paths = {part.name: self.path_of(part) for part in parts}
        self.results = {name: Result(**json.loads(path.read_text())) if path.exists() else Result(name)
                        for name, path in self.paths.items()}
        self.passed_before = {name for name, result in self.results.items() if result.has_passed}

    def path_of(self, part: Part) -> Path:
        return self.records / f"{self.inputs.key(part.files, part.name, part.fact, self.compiler)}.json"

    def run(self, target: str, only: str = "") -> Run:
        """Shows the output at the end, so that those of several parts do not mix."""
        words = [*target.split(), *([f"ONLY={only}"] if only else []), *([IN_TURN] if target in BATCHED else [])]
        print(f"== starting {shlex.join(words)}", flush=True)
        start = time.monotonic()
        done = subprocess.run([*self.make, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              errors="replace", check=False)
        seconds = time.monotonic() - start
        print(f"== {shlex.join(words)} took {seconds:.0f} s\n{done.stdout}", end="", flush=True)
        return Run(done.returncode == 0, done.stdout, seconds)

    def record(self, part: Part, has_passed: bool, seconds: float, failures: list[str]) -> None:
        # A result is of no version of the files if they have changed while the part ran.
        path = self.paths[part.name]
        if self.path_of(part) != path:
            print(f"== {part.name} does not count, because its files have changed meanwhile", flush=True)
            self.results[part.name] = Result(part.name)
            return

        result = Result(part.name, has_passed, seconds, sorted({*self.results[part.name].failures, *failures}))
        self.results[part.name] = result
        self.records.mkdir(parents=True, exist_ok=True)
        path.with_suffix(".new").write_text(json.dumps(asdict(result)))
        path.with_suffix(".new").replace(path)

    def run_side_by_side(self, parts: list[Part], at_once: int) -> list[tuple[Part, list[str]]]:
        """Returns the parts that have failed, each with its cases."""
        failed = []
        pool = ThreadPoolExecutor(at_once)
        try:
            futures = {pool.submit(self.run, batch[0].target, ",".join(part.only for part in batch)): batch
                       for batch in batches(parts)}
            for future in as_completed(futures):
                for part in futures[future]:
                    cases = failed_cases(part, future.result())
                    self.record(part, not cases, seconds_of(part, future.result()), cases)
                    if cases:
                        failed.append((part, cases))
        finally:
            pool.shutdown(cancel_futures=True)
        return failed

    def repeat(self, part: Part, cases: list[str]) -> None:
        runs = [self.run(part.target, only) for only in sorted({selection(part, case) for case in cases})]
        seconds = self.results[part.name].seconds + sum(run.seconds for run in runs)
        self.record(part, all(run.has_passed for run in runs), seconds, cases)

    def check(self, at_once: int) -> None:
        pending = [part for part in self.parts if part.name not in self.passed_before]
        print(f"== {len(self.passed_before)} of {len(self.parts)} parts have already passed as they are", flush=True)
        if not pending:
            return
        if not self.run(PREPARATION).has_passed:
            sys.exit(f"release-check cannot begin: make {PREPARATION} has failed")

        # The links must outlast all parts. Otherwise the part that made them would remove them under the others.
        with discarded_session_copies():
            # Repeat a failure alone, because the load of other parts may have caused it.
            for part, cases in self.run_side_by_side(pending, at_once):
                self.repeat(part, cases)

    def times(self) -> Iterator[str]:
        for result in sorted(self.results.values(), key=lambda result: -result.seconds):
            state = "passed" if result.has_passed else "FAILED"
            yield f"{result.seconds:7.0f} s  {'kept' if result.part in self.passed_before else state:6}  {result.part}"
        yield f"{sum(result.seconds for result in self.results.values()):7.0f} s  in all parts"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", required=True, type=Path, help="the directory that keeps the results")
    # One more than there are cores, because most parts often wait.
    parser.add_argument("--at-once", type=int, default=len(os.sched_getaffinity(0)) + 1, help="parts side by side")
    for name in ("--make", "--compiler", "--version", "--mesos-bin", "--aurora-bin"):
        parser.add_argument(name, required=True)
    args = parser.parse_args()

    start, inputs = time.monotonic(), Inputs()
    parts = list(find_parts(inputs, args.mesos_bin, args.aurora_bin))
    make = [*shlex.split(args.make), "--no-print-directory", *CLEARED]
    this_round = Round(make, args.records, inputs, parts, args.compiler)
    this_round.check(args.at_once)

    times = "\n".join([*this_round.times(), f"{time.monotonic() - start:7.0f} s  this round, {args.at_once} at once\n"])
    print(times, end="")
    Path(args.records, "times.txt").write_text(times)

    results = this_round.results.values()
    if unreliable := [f"  {case} [{r.part}]" for r in results if r.has_passed for case in r.failures]:
        print("These passed only when repeated. Each is a bug of the product or of the test:", *unreliable, sep="\n")
    if failed := [f"[{r.part}]" for r in results if not r.has_passed]:
        sys.exit(f"release-check of {args.version} has failed: {' '.join(failed)}")
    print(f"release-check of {args.version} has passed")


if __name__ == "__main__":
    main()
