"""Runs every fuzzer of a build, two at a time, and prints a line for each. Exits with 1 if one of them fails, and keeps its
input in BUILD/crash-*.

usage: run.py --build build/fuzz --seconds N [--seed N] [--match TEXT]
Repeat a failure with: build/fuzz/test/fuzz_NAME build/fuzz/crash-NAME-..."""
import argparse
import concurrent.futures
import ctypes
import glob
import os
import random
import re
import subprocess
import sys

MAX_INPUT_BYTES = 65536
MAX_SECONDS_PER_INPUT = 10
MAX_MEGABYTES = 2048
ADDR_NO_RANDOMIZE = 0x0040000


def run(program, build, seconds, seed):
    name = os.path.basename(program).removeprefix("fuzz_")
    found = os.path.join(build, "corpus", name)  # what this machine's runs added
    os.makedirs(found, exist_ok=True)
    given = os.path.join("test/fuzz/corpus", name)
    crash = os.path.join(build, f"crash-{name}-")
    p = subprocess.run([program, f"-seed={seed}", f"-max_total_time={seconds}", f"-max_len={MAX_INPUT_BYTES}",
                        f"-timeout={MAX_SECONDS_PER_INPUT}", f"-rss_limit_mb={MAX_MEGABYTES}",
                        f"-artifact_prefix={crash}", "-reload=0", "-print_final_stats=1", found,
                        *([given] if os.path.isdir(given) else [])], capture_output=True, text=True, errors="replace")
    runs = re.search(r"stat::number_of_executed_units:\s*(\d+)", p.stderr)
    if p.returncode == 0 and runs and int(runs.group(1)):
        return True, f"fuzz_{name}: {runs.group(1)} runs, ok"
    kept = re.search(r"Test unit written to (\S+)", p.stderr)
    tail = "\n".join("    " + line for line in (p.stdout + p.stderr).splitlines()[-60:])
    cause = re.search(r".*(Assertion|runtime error|ERROR:).*", p.stderr)
    return False, (f"{tail}\n    {cause.group(0) if cause else f'exit status {p.returncode}'}\n"
                   f"fuzz_{name}: FAILED with seed {seed}, input {kept.group(1) if kept else 'not kept'}")


def main():
    ap = argparse.ArgumentParser()
    ap.add_argument("--build", required=True)
    ap.add_argument("--seconds", type=int, required=True)
    ap.add_argument("--seed", type=int, default=random.randrange(1, 2**31), help="by default a new one")
    ap.add_argument("--match", default="", help="only fuzzers whose name contains this")
    a = ap.parse_args()

    # The mutations also depend on addresses. Where a container forbids this call, a seed repeats only in part.
    ctypes.CDLL(None).personality(ADDR_NO_RANDOMIZE)

    names = sorted(os.path.basename(s)[:-2] for s in glob.glob("test/fuzz/*.c"))
    programs = [os.path.join(a.build, "test", "fuzz_" + n) for n in names if a.match in n]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        failures = []
        for ok, text in pool.map(lambda p: run(p, a.build, a.seconds, a.seed), programs):
            if ok:
                print(text, flush=True)
            else:
                failures.append(text)

    # Failures come last, where a shortened log still shows them.
    for text in failures:
        print(text)
    sys.exit(0 if programs and not failures else 1)


main()
