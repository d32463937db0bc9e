"""What a release must pass. `make release-check` runs it as root, with MESOS_BIN, AURORA_BIN and MYSQL_BIN.

A step that passes is recorded for the tree that it ran on, and is not repeated for that tree. So the check can be
interrupted, and continues with the other steps when it is started again. docs/releasing.md lists the steps.
"""
import argparse
import concurrent.futures
import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path

PYTHON = "/usr/bin/python3"
RECORDS = Path("build/release-check")
WALK_SEED, WALK_ROUNDS = 1018, 5  # these rounds have each kind of fault, and the changes of mounts, routes and tags
# The longest come first, so that a run with steps side by side does not end with one of them alone.
LOCAL_MODULES = ["test_closed_environments", "test_image_volumes", "test_dump_rehearsals", "test_setup_restore",
                 "test_app_images", "test_dump_presets", "test_offsite", "test_failover", "test_stored_secrets"]
CLUSTER_CASES = ",".join(f"test_setup_machines.LifeTest.test_{name}" for name in (
    "1_the_last_release_runs_a_shop", "2_an_interrupted_upgrade_completes", "2_the_way_back_restarts_no_task",
    "6_a_lost_server_is_replaced_under_a_new_name", "9_the_agent_with_the_data_is_removed"))
MODULE_LIMIT_S = 5400  # it only ends a module that hangs: some need half an hour on a slow machine
GUEST_MODULE = "test_task_cgroups"


@dataclass
class Step:
    name: str
    command: list[str]
    env: dict[str, str] = field(default_factory=dict)
    last_line: str = ""  # a pattern that the end of its output must match


@dataclass
class Plan:
    first: Step  # runs alone, because it installs packages and builds
    prepare: Step  # builds what the others need. It is never recorded, since another tree may have been built since.
    others: list[Step]


def release_plan() -> Plan:
    in_tests = {"BUILD": os.path.abspath("build"), "PYTHONPATH": os.path.abspath("test/lib")}

    def script(name: str, *words: str, **variables: str) -> Step:
        return Step(name, [PYTHON, *words], in_tests | variables)

    def cases(name: str, match: str, tiers: str, **variables: str) -> Step:
        return script(name, "test/run.py", "--build", "build", "--only", "e2e", "--no-optional-skips", "--jobs", "1",
                      "--tier", tiers, "--match", match, TEST_TIMEOUT_S=str(MODULE_LIMIT_S), **variables)

    # No later step repeats the cases of `ci`, so it must skip none.
    return Plan(Step("ci", [".ci/run"], last_line=r", 0 skipped$"),
                Step("prepare", ["make", "mesos-programs", "machine-image", "deb"]),
                [cases("cluster", CLUSTER_CASES, "all,mesos", TEST_MESOS_BIN=os.environ["MESOS_BIN"]),
                 script("walk", "test/life/walk.py", SEED=str(WALK_SEED), ROUNDS=str(WALK_ROUNDS)),
                 script("upgrade", "test/server.py", "-v", "BadDaysTest", "WayBackTest"),
                 script("java", "test/java_aurora.py", "-v"),
                 cases("cgroups", GUEST_MODULE, "all,mesos"),
                 *(cases(module.removeprefix("test_"), module, "full,mesos", TEST_MYSQL_BIN=os.environ["MYSQL_BIN"])
                   for module in LOCAL_MODULES)])


def tree_id() -> str:
    """Git's id of the files as they are now, committed or not. Those that git ignores do not count."""
    with tempfile.TemporaryDirectory() as directory:
        env = os.environ | {"GIT_INDEX_FILE": f"{directory}/index"}
        subprocess.run(["git", "read-tree", "HEAD"], env=env, check=True)
        subprocess.run(["git", "add", "--all"], env=env, check=True)
        return subprocess.check_output(["git", "write-tree"], env=env, text=True).strip()


def machine_cpu_seconds() -> float:
    """The time for which any core has worked. A process's own figure would omit the test machines that it kills."""
    user, nice, system, _, _, irq, softirq = map(int, Path("/proc/stat").read_text(encoding="ascii").split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def text_of(log: Path) -> str:
    return log.read_text(encoding="utf-8", errors="replace")


class Check:
    def __init__(self) -> None:
        self.tree = tree_id()
        self.directory = RECORDS / self.tree
        self.directory.mkdir(parents=True, exist_ok=True)
        self.running: set[subprocess.Popen[bytes]] = set()
        self.is_interrupted = False
        self.lock = threading.RLock()  # a signal's handler may run while the main thread holds it

    def record_of(self, step: Step) -> Path:
        return self.directory / f"{step.name}.passed"

    def interrupt(self, *_: object) -> None:
        """SIGINT lets the tests stop their machines."""
        with self.lock:
            self.is_interrupted = True
            for process in self.running:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGINT)

    def execute(self, step: Step, log: Path) -> bool:
        with self.lock, log.open("wb") as output:
            if self.is_interrupted:
                return False
            process = subprocess.Popen(step.command, env=os.environ | step.env, stdin=subprocess.DEVNULL, stdout=output,
                                       stderr=subprocess.STDOUT, start_new_session=True)
            self.running.add(process)
        status = process.wait()
        with self.lock:
            self.running.remove(process)
        return status == 0 and re.search(step.last_line, text_of(log)) is not None

    def run(self, step: Step) -> str | None:
        """Prints the step's line, and returns it if the step has passed."""
        if self.is_interrupted:
            return None

        # The log of each earlier attempt stays, so that a step which fails now and then is noticed.
        attempt = 1 + len(list(self.directory.glob(f"{step.name}.*.log")))
        log = self.directory / f"{step.name}.{attempt}.log"
        began, cpu_before = time.monotonic(), machine_cpu_seconds()
        has_passed = self.execute(step, log)
        seconds, cpu_seconds = time.monotonic() - began, machine_cpu_seconds() - cpu_before
        figures = f"{step.name:<20} {seconds:5.0f} s, CPU {cpu_seconds:5.0f} s, attempt {attempt}"

        if self.is_interrupted:
            print(f"stop {figures}", flush=True)
            return None
        if not has_passed:
            cases = re.findall(r"^(?:FAILED CASE|UNLISTED SKIP) .*", text_of(log), re.M)
            print(f"FAIL {figures}: see {log}", *cases, sep="\n     ", flush=True)
            return None
        if tree_id() != self.tree:
            print(f"FAIL {figures}: files have changed since the check began, so it stops", flush=True)
            self.interrupt()
            return None
        print(f"ok   {figures}", flush=True)
        return figures

    def run_and_record(self, step: Step) -> None:
        if figures := self.run(step):
            self.record_of(step).write_text(figures, encoding="utf-8")


def check(plan: Plan, only: list[str], side_by_side: int) -> int:
    """Returns the exit status, which is 0 only if every step of the plan has passed on this tree."""
    steps = [plan.first, *plan.others]
    names = [step.name for step in steps]
    if not set(only) <= set(names):
        sys.exit(f"the steps are {', '.join(names)} (got {', '.join(only)})")

    c = Check()
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, c.interrupt)
    due = []
    for step in steps:
        if c.record_of(step).exists():
            print(f"ok   {c.record_of(step).read_text(encoding='utf-8')}, in an earlier run", flush=True)
        elif not only or step.name in only:
            due.append(step)

    if plan.first in due:
        due.remove(plan.first)
        c.run_and_record(plan.first)
    if due and c.run(plan.prepare):
        with concurrent.futures.ThreadPoolExecutor(side_by_side) as pool:
            list(pool.map(c.run_and_record, due))

    left = [step.name for step in steps if not c.record_of(step).exists()]
    if left:
        print(f"== these steps have yet to pass on the tree {c.tree[:8]}: {', '.join(left)}")
        return 1
    print(f"== all {len(steps)} steps have passed on the tree {c.tree[:8]}")
    return 0


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--only", default="", help="the steps to run now, with commas between")
    parser.add_argument("--side-by-side", type=int, default=1, help="steps at a time; their CPU times then overlap")
    options = parser.parse_args()
    os.chdir(Path(__file__).resolve().parents[1])
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    sys.exit(check(release_plan(), options.only.replace(",", " ").split(), options.side_by_side))


if __name__ == "__main__":
    main()
