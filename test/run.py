"""Runs the tests and ends with one line: N passed, M failed, K skipped.

    test/run.py --build build --tier quick                  what `make test` runs
    test/run.py --build build --build build/asan            the tests of `make test-all`
    test/run.py --build build --match test_ui.Pages.test_job   one case
    test/run.py --build build/asan --only unit --match log  the unit tests whose names contain "log"
    test/run.py --build build --only e2e --repeat 10 --busy each end-to-end module ten times, on a busy machine

Unit tests are cmocka programs (build/.../test/<module>_<what>). Simulations are programs sim_* that read SEEDS. End-to-end tests are the
unittest modules test/e2e/test_*.py, which find the build in $BUILD. Unit tests and simulations run on each build. End-to-end tests run
on the first one; those of SANITIZED_E2E run on the others, too.

test/lib/tiers.py describes the tiers. On the other builds, a unit test is one tier later, and everything else is in
the tier "full". Each tier has its own seeds of a simulation.

Programs run side by side, each in its own namespaces (test/lib/isolation.py), the longest and the unit tests first.
Results are printed in a fixed order, so that two runs can be compared.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import glob
import itertools
import math
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import tomllib

LIB = os.path.join(os.path.dirname(os.path.abspath(__file__)), "lib")
sys.path.insert(0, LIB)
from isolation import can_isolate, isolated
from tiers import CI, FULL, NO_CASE, QUICK, TIERS, file_tier, possible_tiers

KINDS = ["unit", "e2e", "sim"]
TIER_GROUPS = {"all": [QUICK, CI, FULL], "extended": [CI, FULL]}
# After which a program counts as hanging. A real agent may run in a slow guest.
TIMEOUT_S = int(os.environ.get("TEST_TIMEOUT_S") or (3600 if "TEST_MESOS_BIN" in os.environ else 1800))
SKIPS = "test/data/skips.toml"
SLOWEST = 10
OUTPUT_LINES = 200  # of a program that failed
LAST_LINES = 30  # of these, shown again at the end, where nobody has to search for them
# Runs of each simulation on the first build, and on each of the others, unless --seeds says otherwise. The others have sanitizers and are
# several times slower. Each program takes at most about a minute of CPU time.
SEEDS = {"sim_log_cluster": (250, 35), "sim_sched_cluster": (100, 12), "sim_rollouts": (32, 8), "sim_jobs": (30, 5),
         "sim_waits": (24, 6), "sim_editions": (40, 4), "sim_passwords": (200, 20), "sim_releases": (60, 6),
         "sim_volumes": (60, 8), "sim_jobs_surge": (60, 10), "sim_jobs_per_agent": (40, 6), "sim_causes": (200, 6),
         "sim_update_cases": (20, 4), "sim_claims": (40, 6), "sim_placement": (100, 30), "sim_availability": (100, 30),
         "sim_liveness": (100, 6)}
SEED_PERCENTS = {QUICK: (0, 10), CI: (10, 50), FULL: (50, 100)}  # where each tier's share of the first build's begins and ends
SEEDS_APART = 1000000  # so that each build has seeds of its own
# End-to-end modules that also run under sanitizers: together they reach every module of the program.
SANITIZED_E2E = {"test_aurora_recordings", "test_backup", "test_dns", "test_faults", "test_mesos_local", "test_net_probes", "test_scheduler",
                 "test_streaming"}
# These count work (test/lib/work.h), which only the build with AddressSanitizer does.
COUNTING_E2E = {"test_costs", "test_metric_pages"}
# These compute on virtual time. They have a queue of their own, and a lower priority: they take the CPU time that the
# other programs leave, which mostly wait and have real timeouts.
COMPUTING, COMPUTING_NICE = ("core_", "platform_", "sim_"), 7
# Of the others, this many more than there are cores run side by side. Sanitized groups of schedulers need a larger share.
EXTRA_JOBS_QUICK, EXTRA_JOBS = 4, 2
# These judge response times, so each runs alone, after all others.
ALONE = {"test_hand_over", "test_overload"}
# These start first, so that the run does not end with one of them alone.
LONGEST = {"test_costs", "test_demo", "test_faults", "test_launch_commands", "test_production", "test_releases",
           "test_ui"}

Job = collections.namedtuple("Job", "name command env count")
Result = collections.namedtuple("Result", "name passed failed skipped seconds cpu_seconds output")


class Children:
    """The programs that run now, each in a process group of its own, so that none outlives the run."""

    def __init__(self):
        self.running, self.lock, self.closed = set(), threading.Lock(), False

    def start(self, command, env, output=None):
        with self.lock:
            if self.closed:
                raise RuntimeError("the run has been stopped")
            p = subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=output,
                                 stderr=subprocess.STDOUT, start_new_session=True)
            self.running.add(p)
            return p

    def end(self, p):
        with self.lock:
            self.running.discard(p)
            try:
                os.killpg(p.pid, signal.SIGKILL)  # what the program left behind
            except ProcessLookupError:
                pass
        p.wait()

    def close(self):
        self.closed = True
        for p in list(self.running):
            self.end(p)


children = Children()


def count_cmocka(out):
    """Passed, failed, skipped."""
    return (len(re.findall(r"^\[\s+OK \]", out, re.M)), len(set(re.findall(r"^\[\s+FAILED\s+\] (\w+)$", out, re.M))),
            len(set(re.findall(r"^\[\s+SKIPPED\s+\] (\w+)$", out, re.M))))


def count_unittest(out):
    ran = re.search(r"^Ran (\d+) tests?", out, re.M)
    summary = re.search(r"^(?:OK|FAILED) \((.*)\)$", out, re.M)
    counts = dict(re.findall(r"(\w+)=(\d+)", summary[1])) if summary else {}
    failed, skipped = int(counts.get("failures", 0)) + int(counts.get("errors", 0)), int(counts.get("skipped", 0))
    return max(int(ran[1]) - failed - skipped, 0) if ran else 0, failed, skipped


def lower_priority(p):
    """Linux may share CPUs by session, not by process."""
    with contextlib.suppress(OSError):
        os.setpriority(os.PRIO_PGRP, p.pid, COMPUTING_NICE)
        with open(f"/proc/{p.pid}/autogroup", "w", encoding="ascii") as f:
            f.write(str(COMPUTING_NICE))


def execute(job):
    """Returns the output, what was wrong with the program's end, and the CPU time of all processes that were waited for."""
    with tempfile.TemporaryFile("a+", encoding="utf-8", errors="replace") as output:
        p = children.start(isolated(job.command), dict(os.environ, **job.env), output)
        if job.name.startswith(COMPUTING):
            lower_priority(p)
        deadline = time.monotonic() + TIMEOUT_S
        timeout = threading.Timer(TIMEOUT_S, os.killpg, (p.pid, signal.SIGKILL))
        timeout.start()
        try:
            _, status, usage = os.wait4(p.pid, 0)
        finally:
            timeout.cancel()
            children.end(p)

        note = ""
        if time.monotonic() >= deadline:
            note = f"not finished within {TIMEOUT_S} s"
        elif status:
            note = f"exit status {os.waitstatus_to_exitcode(status)}"
        output.seek(0)
        return output.read(), note, usage.ru_utime + usage.ru_stime


def run(job):
    start = time.monotonic()
    out, note, cpu_seconds = execute(job)
    passed, failed, skipped = job.count(out)
    if not passed and not failed and not skipped and NO_CASE not in out:
        note = note or "no test ran"
    if note and not failed:
        failed = 1
    return Result(job.name, passed, failed, skipped, time.monotonic() - start, cpu_seconds, f"{out}\n{note}" if note else out)


def show_end(r, lines):
    print("\n".join("    " + line for line in r.output.splitlines()[-lines:]))


def failed_cases(r):
    """Each as "module.Class.test", or as "module.Class" if its fixture has failed. Only the program, if it names none."""
    program = r.name.split()[0]
    cases = re.findall(r"^(?:FAIL|ERROR): \w+ \(\w+\.([\w.]+)\)", r.output, re.M)
    return sorted({f"{program}.{case}" for case in cases}) or [program]


def unlisted_skips(r, allows_optional):
    """The reasons for which the program has skipped cases, except those that SKIPS lists for this kind of run."""
    with open(SKIPS, "rb") as f:
        lists = tomllib.load(f)
    listed = lists["mesos" if "TEST_MESOS_BIN" in os.environ else "local"]
    if allows_optional:
        listed += lists["optional"]
    reasons = [reason for _, reason in re.findall(r"""skipped (['"])(.*)\1$""", r.output, re.M)]
    reasons += ["no reason was printed"] * (r.skipped - len(reasons))
    return [reason for reason in reasons if reason not in listed]


def report(r):
    if not (r.passed or r.failed or r.skipped):  # its cases are in other tiers
        return
    skipped = f", {r.skipped} skipped" if r.skipped else ""
    print(f"{'FAIL' if r.failed else 'ok  '} {r.name}: {r.passed} passed, {r.failed} failed{skipped} "
          f"({r.seconds:.1f} s, CPU {r.cpu_seconds:.1f} s)")
    for line in re.findall(r"^.* \.\.\. skipped .*$|^total .*$", r.output, re.M):
        print(f"     {line}")
    if r.failed:
        show_end(r, OUTPUT_LINES)
    sys.stdout.flush()


def e2e_tiers(path, build, is_first, tiers):
    """Those of the tiers in which the module may have cases on this build."""
    module = os.path.basename(path)[:-3]
    if module in COUNTING_E2E:
        if os.path.basename(os.path.abspath(build)) != "asan":
            return []
    elif not is_first:
        return TIER_GROUPS["all"] if module in SANITIZED_E2E and FULL in tiers else []

    possible = possible_tiers(path)
    return [tier for tier in tiers if tier in possible]


def unit_tier(path, is_first):
    tier = file_tier(path)
    if is_first:
        return tier
    return CI if tier == QUICK else FULL


def seeds_of(name, build_number, tiers):
    """The range of seeds that a simulation runs in these tiers."""
    n = SEEDS.get(name, (100, 100))[min(build_number, 1)]
    shares = {FULL: (0, 100)} if build_number else SEED_PERCENTS
    bounds = [math.ceil(n * percent / 100) for tier in tiers for percent in shares.get(tier, ())]
    first = int(os.environ.get("FIRST", 1)) + build_number * SEEDS_APART
    return range(first + min(bounds, default=0), first + max(bounds, default=0))


def find_jobs(builds, only, match, seeds, tier):
    """All jobs. Unit tests come first: they are quick, and their failures are the easiest to understand."""
    def label(name, build):
        return name if len(builds) == 1 else f"{name} [{build}]"

    tiers = [each for word in tier.split(",") for each in TIER_GROUPS.get(word, [word])]
    wanted = [word for word in match.split(",") if "." not in word]
    cases = [word.split(".", 1) for word in match.split(",") if "." in word]

    def is_wanted(name):
        """The whole name of an end-to-end module selects no other."""
        return any(word == name if os.path.exists(f"test/e2e/{word}.py") else word in name for word in wanted)

    e2e, sims, units = [], [], []
    for i, build in enumerate(builds):
        env = {"BUILD": os.path.abspath(build)}
        for path in sorted(glob.glob("test/e2e/test_*.py")):
            name = os.path.basename(path)[:-3]
            own_cases = [] if is_wanted(name) else [case for module, case in cases if module == name]
            if (is_wanted(name) or own_cases) and (own_tiers := e2e_tiers(path, build, i == 0, tiers)):
                e2e.append(Job(label(name, build), ["/usr/bin/python3", f"{LIB}/tiers.py", path, *own_cases, "-v"],
                               dict(env, PYTHONPATH=LIB, PYTHONDONTWRITEBYTECODE="1", TEST_TIER=",".join(own_tiers)),
                               count_unittest))
        for path in sorted(glob.glob("test/sim/*.c")):
            name = "sim_" + os.path.basename(path)[:-2]
            if is_wanted(name) and (own := seeds_of(name, i, tiers)):
                sims.append(Job(label(name, build), [os.path.join(build, "test", name)],
                                dict(env, SEEDS=seeds or str(len(own)), FIRST=str(own.start)), count_cmocka))
        for path in sorted(glob.glob("test/unit/*/*.c")):
            name = path[len("test/unit/"):-2].replace("/", "_")
            if is_wanted(name) and unit_tier(path, i == 0) in tiers:
                units.append(Job(label(name, build), [os.path.join(build, "test", name)], env, count_cmocka))
    groups = {"unit": units, "e2e": e2e, "sim": sims}
    return [j for kind, group in groups.items() if kind in only for j in group]


def run_jobs(jobs, side_by_side):
    """Prints and returns the results, in the order of the jobs. Those of ALONE come last."""
    can_isolate()  # before any thread asks, so that it warns once
    together = [j for j in jobs if j.name.split()[0] not in ALONE]
    alone = [j for j in jobs if j not in together]
    waiting = concurrent.futures.ThreadPoolExecutor(side_by_side)
    computing = concurrent.futures.ThreadPoolExecutor(min(side_by_side, os.cpu_count()))
    futures, results = {}, []
    try:
        for i, job in sorted(enumerate(together), key=lambda entry: entry[1].name.split()[0] not in LONGEST):
            pool = computing if job.name.startswith(COMPUTING) else waiting
            futures[i] = pool.submit(run, job)
        for r in itertools.chain((futures[i].result() for i in sorted(futures)), map(run, alone)):
            report(r)
            results.append(r)
    except BaseException:
        children.close()
        raise
    finally:
        for pool in (waiting, computing):
            pool.shutdown(wait=False, cancel_futures=True)
    return results


def add_to_tally(path, counts):
    """Returns the sums of all runs that the file has seen."""
    with open(path, "a+", encoding="ascii") as f:
        print(*counts, file=f)
        f.seek(0)
        return [sum(map(int, column)) for column in zip(*map(str.split, f))]


def main():
    ap = argparse.ArgumentParser()
    ap.add_argument("--build", action="append", required=True, help="a folder with a build; may be given several times")
    ap.add_argument("--only", choices=KINDS, action="append", help="may be given several times")
    ap.add_argument("--match", default="", help="only tests whose names contain this, or one of these, with commas between; "
                    "MODULE, MODULE.CLASS or MODULE.CLASS.TEST selects end-to-end cases")
    ap.add_argument("--tier", default="all", help=f"some of {', '.join([*TIERS, *TIER_GROUPS])}, with commas between")
    ap.add_argument("--seeds", help="runs of each simulation")
    ap.add_argument("--jobs", type=int, help="programs that run side by side, apart from COMPUTING")
    ap.add_argument("--repeat", type=int, default=1, help="runs of each program")
    ap.add_argument("--busy", action="store_true", help="keep all cores busy with other processes meanwhile")
    ap.add_argument("--tally", metavar="FILE", help="sums up several runs: the closing line includes those that used this file before")
    ap.add_argument("--listed-skips-only", action="store_true", help=f"a skip counts as a failure, unless {SKIPS} has its reason")
    ap.add_argument("--no-optional-skips", action="store_true", help="the same, without that file's list `optional`")
    a = ap.parse_args()
    if not set(a.tier.split(",")) <= {*TIERS, *TIER_GROUPS}:
        ap.error(f"the tiers are {', '.join([*TIERS, *TIER_GROUPS])} (got {a.tier})")
    os.environ.setdefault("ASAN_OPTIONS", "detect_leaks=1:abort_on_error=0")
    os.environ.setdefault("UBSAN_OPTIONS", "print_stacktrace=1")
    os.environ.setdefault("TSAN_OPTIONS", f"suppressions={os.path.abspath('test/tsan.supp')}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    jobs = [j for j in find_jobs(a.build, a.only or KINDS, a.match, a.seeds, a.tier) for _ in range(a.repeat)]
    try:
        if a.busy:
            for _ in range(os.cpu_count()):
                children.start([sys.executable, "-c", "while True: pass"], None)
        results = run_jobs(jobs, a.jobs or os.cpu_count() + (EXTRA_JOBS_QUICK if a.tier == QUICK else EXTRA_JOBS))
    finally:
        children.close()
    passed, failed = sum(r.passed for r in results), sum(r.failed for r in results)
    print(f"slowest of {len(results)} programs, which took {sum(r.cpu_seconds for r in results):.0f} s of CPU time in all:")
    for r in sorted(results, key=lambda r: -r.seconds)[:SLOWEST]:
        print(f"  {r.seconds:7.1f} s, CPU {r.cpu_seconds:5.1f} s  {r.name}")
    for r in results:
        if r.failed:
            print(f"FAIL {r.name}")
            show_end(r, LAST_LINES)
            print(*(f"FAILED CASE {case}" for case in failed_cases(r)), sep="\n")
    unlisted = [f"{r.name}: {reason}" for r in results if a.listed_skips_only or a.no_optional_skips
                for reason in unlisted_skips(r, allows_optional=not a.no_optional_skips)]
    for skip in unlisted:
        print(f"UNLISTED SKIP {skip}")
    counts = passed, failed + len(unlisted), sum(r.skipped for r in results) - len(unlisted)
    total = add_to_tally(a.tally, counts) if a.tally else counts
    print("{} passed, {} failed, {} skipped".format(*total))
    sys.exit(1 if total[1] or not passed else 0)


if __name__ == "__main__":
    main()
