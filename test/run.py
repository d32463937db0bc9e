"""Runs the tests and ends with one line: N passed, M failed, K skipped.

    test/run.py --build build --tier quick                  what `make test` runs
    test/run.py --build build --build build/asan            what `make test-all` runs
    test/run.py --build build/asan --only unit --match log  the unit tests whose names contain "log"
    test/run.py --build build --only e2e --repeat 10 --busy each end-to-end module ten times, on a busy machine

Unit tests are cmocka programs (build/.../test/<module>_<what>). Simulations are programs sim_* that read SEEDS. End-to-end tests are the
unittest modules test/e2e/test_*.py, which find the build in $BUILD. Unit tests and simulations run on each build. End-to-end tests run
on the first one; those of SANITIZED_E2E run on the others, too.

The tier "quick" has the first build only, a few seeds of each simulation, and the end-to-end tests that are not marked
@extended (test/lib/tiers.py) or listed in EXTENDED_E2E. The tier "extended" has everything else.

Programs run side by side, the longest and the unit tests first. Results are printed in a fixed order, so that two runs can be compared.
"""
import argparse
import ast
import collections
import concurrent.futures
import glob
import os
import re
import signal
import subprocess
import sys
import threading
import time

KINDS = ["unit", "e2e", "sim"]
TIMEOUT_S = 1200
SLOWEST = 10
OUTPUT_LINES = 200  # of a program that failed
LAST_LINES = 30  # of these, shown again at the end, where nobody has to search for them
# Runs of each simulation on the first build, and on each of the others, unless --seeds says otherwise. The others have sanitizers and are
# several times slower. Each program takes at most about a minute of CPU time.
SEEDS = {"sim_log_cluster": (250, 35), "sim_sched_cluster": (100, 12), "sim_rollouts": (32, 8), "sim_jobs": (30, 5),
         "sim_volumes": (60, 8), "sim_jobs_surge": (60, 10), "sim_jobs_per_agent": (40, 6),
         "sim_update_cases": (20, 4), "sim_claims": (40, 6), "sim_placement": (100, 30), "sim_availability": (100, 30)}
QUICK_SEEDS = 10  # the quick tier has one in this many of the first build's
SEEDS_APART = 1000000  # so that each build has seeds of its own
# End-to-end modules that also run under sanitizers: together they reach every module of the program.
SANITIZED_E2E = {"test_aurora_recordings", "test_backup", "test_dns", "test_faults", "test_mesos_local", "test_net_probes", "test_scheduler",
                 "test_streaming"}
# These count work (test/lib/work.h), which only the build with AddressSanitizer does.
COUNTING_E2E = {"test_costs", "test_metric_pages"}

# End-to-end modules that the quick tier leaves out completely.
EXTENDED_E2E = {"test_" + name for name in (
    # Most pages in a browser.
    "ui", "ui_commands", "ui_daily", "ui_failover",
    # Container engines, and each kind of launch.
    "check_probes", "compose", "containers", "launch_commands", "launch_table", "local_containers", "names", "stock_images",
    "task_containers", "trial_containers", "volume_containers",
    # Faults of replicas, disks and ZooKeeper.
    "admission", "disks", "dns_failover", "failover", "faults", "membership", "model", "quorum", "rejected_start", "replica_faults",
    "replicas", "scrub", "successor", "zookeeper", "zookeeper_addresses",
    # Installing, upgrading, and the operator's manual.
    "docs", "mesos_settings", "nginx", "package", "releases", "supervisors", "tls_rollout",
    # Long scenarios of jobs.
    "client_aurora", "surge", "volume_updates")}
# These start first, so that the run does not end with one of them alone.
LONGEST = {"test_costs", "test_faults", "test_launch_commands", "test_releases", "test_ui"}

Job = collections.namedtuple("Job", "name command env count")
Result = collections.namedtuple("Result", "name passed failed skipped seconds output")


class Children:
    """The programs that run now, each in a process group of its own, so that none outlives the run."""

    def __init__(self):
        self.running, self.lock, self.closed = set(), threading.Lock(), False

    def start(self, command, env):
        with self.lock:
            if self.closed:
                raise RuntimeError("the run has been stopped")
            p = subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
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


def run(job):
    start = time.monotonic()
    p = children.start(job.command, dict(os.environ, **job.env))
    try:
        out, rc = p.communicate(timeout=TIMEOUT_S)[0], p.returncode
        note = f"exit status {rc}" if rc else ""
    except subprocess.TimeoutExpired as e:
        out, rc, note = e.stdout or b"", 1, f"not finished within {TIMEOUT_S} s"
    finally:
        children.end(p)
    out = out.decode("utf-8", "replace")
    passed, failed, skipped = job.count(out)
    if not passed and not failed and not skipped:
        note = note or "no test ran"
    if note and not failed:
        failed = 1
    return Result(job.name, passed, failed, skipped, time.monotonic() - start, f"{out}\n{note}" if note else out)


def show_end(r, lines):
    print("\n".join("    " + line for line in r.output.splitlines()[-lines:]))


def report(r):
    skipped = f", {r.skipped} skipped" if r.skipped else ""
    print(f"{'FAIL' if r.failed else 'ok  '} {r.name}: {r.passed} passed, {r.failed} failed{skipped} ({r.seconds:.1f} s)")
    for line in re.findall(r"^.* \.\.\. skipped .*$|^total .*$", r.output, re.M):
        print(f"     {line}")
    if r.failed:
        show_end(r, OUTPUT_LINES)
    sys.stdout.flush()


def tests_of_tier(path, tier):
    """The arguments that select a tier's tests of an end-to-end module, or None if it has none."""
    if os.path.basename(path)[:-3] in EXTENDED_E2E:
        return None if tier == "quick" else []

    with open(path, encoding="utf-8") as f:
        module = ast.parse(f.read())

    def is_marked(node):
        return any(getattr(d, "id", None) == "extended" for d in getattr(node, "decorator_list", ()))

    marked, has_others = [], False
    for c in (node for node in module.body if isinstance(node, ast.ClassDef)):
        tests = [t for t in c.body if getattr(t, "name", "").startswith("test")]
        marked += [f"*.{c.name}.*"] if is_marked(c) else [f"*.{t.name}" for t in tests if is_marked(t)]
        has_others |= not is_marked(c) and not all(map(is_marked, tests))
    if tier == "extended":
        return [word for pattern in marked for word in ("-k", pattern)] or None
    return [] if tier == "all" or has_others or not marked else None


def find_jobs(builds, only, match, seeds, tier):
    """All jobs. Unit tests come first: they are quick, and their failures are the easiest to understand."""
    def label(name, build):
        return name if len(builds) == 1 else f"{name} [{build}]"

    def seeds_of(name, build):
        i = builds.index(build)
        n = SEEDS.get(name, (100, 100))[min(i, 1)]
        n_quick = 0 if i or tier == "all" else max(n // QUICK_SEEDS, 1)
        first = int(os.environ.get("FIRST", 1)) + i * SEEDS_APART + (n_quick if tier == "extended" else 0)
        return {"SEEDS": seeds or str(n_quick if tier == "quick" else max(n - n_quick, 1)), "FIRST": str(first)}

    e2e, sims, units = [], [], []
    for build in builds[:1] if tier == "quick" else builds:
        env = {"BUILD": os.path.abspath(build)}
        own_tier = tier if build == builds[0] else "all"
        for path in sorted(glob.glob("test/e2e/test_*.py")):
            name = os.path.basename(path)[:-3]
            counts_work = os.path.basename(env["BUILD"]) == "asan"
            selection = tests_of_tier(path, own_tier)
            is_for_build = counts_work if name in COUNTING_E2E else build == builds[0] or name in SANITIZED_E2E
            if is_for_build and selection is not None:
                e2e.append(Job(label(name, build), ["/usr/bin/python3", path, "-v", *selection],
                               dict(env, PYTHONPATH=os.path.abspath("test/lib"), PYTHONDONTWRITEBYTECODE="1",
                                    TEST_TIER=own_tier), count_unittest))
        for path in sorted(glob.glob("test/sim/*.c")):
            name = "sim_" + os.path.basename(path)[:-2]
            sims.append(Job(label(name, build), [os.path.join(build, "test", name)],
                            dict(env, **seeds_of(name, build)), count_cmocka))
        for path in sorted(glob.glob("test/unit/*/*.c")) if own_tier != "extended" else ():
            name = path[len("test/unit/"):-2].replace("/", "_")
            units.append(Job(label(name, build), [os.path.join(build, "test", name)], env, count_cmocka))
    groups = {"unit": units, "e2e": e2e, "sim": sims}
    wanted = match.split(",")
    return [j for kind, group in groups.items() if kind in only for j in group if any(w in j.name.split()[0] for w in wanted)]


def simulations_apart(jobs):
    """Long simulations keep all cores busy, which would starve the sanitized schedulers of the last end-to-end tests."""
    simulations = [j for j in jobs if j.name.startswith("sim_")]
    return [j for j in jobs if j not in simulations], simulations


def run_all(pool, jobs):
    """Yields the results in the order of the jobs."""
    order = sorted(range(len(jobs)), key=lambda i: jobs[i].name.split()[0] not in LONGEST)
    futures = {i: pool.submit(run, jobs[i]) for i in order}
    for i in range(len(jobs)):
        yield futures[i].result()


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
    ap.add_argument("--match", default="", help="only tests whose names contain this, or one of these, with commas between")
    ap.add_argument("--tier", choices=["quick", "extended", "all"], default="all")
    ap.add_argument("--seeds", help="runs of each simulation")
    ap.add_argument("--jobs", type=int, default=os.cpu_count() + 2, help="programs that run side by side; many mostly wait")
    ap.add_argument("--repeat", type=int, default=1, help="runs of each program")
    ap.add_argument("--busy", action="store_true", help="keep all cores busy with other processes meanwhile")
    ap.add_argument("--tally", metavar="FILE", help="sums up several runs: the closing line includes those that used this file before")
    a = ap.parse_args()
    os.environ.setdefault("ASAN_OPTIONS", "detect_leaks=1:abort_on_error=0")
    os.environ.setdefault("UBSAN_OPTIONS", "print_stacktrace=1")
    os.environ.setdefault("TSAN_OPTIONS", f"suppressions={os.path.abspath('test/tsan.supp')}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    jobs = [j for j in find_jobs(a.build, a.only or KINDS, a.match, a.seeds, a.tier) for _ in range(a.repeat)]
    results = []
    pool = concurrent.futures.ThreadPoolExecutor(a.jobs)
    try:
        if a.busy:
            for _ in range(os.cpu_count()):
                children.start([sys.executable, "-c", "while True: pass"], None)
        for batch in [jobs] if a.tier == "quick" else simulations_apart(jobs):
            for r in run_all(pool, batch):
                report(r)
                results.append(r)
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
        children.close()
    passed, failed = sum(r.passed for r in results), sum(r.failed for r in results)
    print(f"slowest of {len(results)} programs:")
    for r in sorted(results, key=lambda r: -r.seconds)[:SLOWEST]:
        print(f"  {r.seconds:7.1f} s  {r.name}")
    for r in results:
        if r.failed:
            print(f"FAIL {r.name}")
            show_end(r, LAST_LINES)
    counts = passed, failed, sum(r.skipped for r in results)
    total = add_to_tally(a.tally, counts) if a.tally else counts
    print("{} passed, {} failed, {} skipped".format(*total))
    sys.exit(1 if total[1] or not passed else 0)


if __name__ == "__main__":
    main()
