"""Lets two operations of test/sim/lib/pairs.def meet on a real server. `make pairs` runs it, as root.

    PAIRS='dump,release *,reboot'   patterns of first,second (default: all). A pair takes about three minutes.
    SAMPLE=20                       only so many of those, chosen by the seed
    SEED=7                          also decides when the second operation begins
    AT_ONCE=4                       servers side by side (default: two for each core)
    RELEASE=394f7f58                the programs of that commit, instead of those in $BUILD

The rules are those of test/sim/lib/pairs.h. After a pair that breaks one, the next gets a new server.
"""
import json
import multiprocessing
import os
import random
import re
import subprocess
import sys
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path

sys.path[1:1] = [str(Path(__file__).resolve().with_name(name)) for name in ("lib", "e2e")]
from cluster import wait_until  # noqa: E402
from debian_image import BUILD, staged  # noqa: E402
from pairs_server import APPLICATION, DB, WORKER, WORKERS, ShopServer, Visit  # noqa: E402
from releases import build_release  # noqa: E402
from tree import ROOT  # noqa: E402

SEED = int(os.environ.get("SEED") or random.randrange(10**6))
PATIENCE_S, RETURN_S, SETTLE_S, SLOW_S = 900, 120, 60, 10
TIMED_OUT, KILLED = 124, -9

TABLE = {name: set(re.findall("[A-Z_]+", effects)) for name, effects in re.findall(
    r"(?m)^OPERATION\((\w+), \w+, \d+, (.*)\)", Path(ROOT, "test/sim/lib/pairs.def").read_text(encoding="utf-8"))}

# One server has one agent, which the neighbor shares.
OF_WHOLE_SERVER = {"drain", "agent_loss", "docker_restart", "reboot"}
TABLE["drain"].add("STOPS_ALL")

Result = subprocess.CompletedProcess[str]
Pair = tuple[str, str]


@dataclass
class Action:
    name: str
    began: float = 0
    ended: float = 0
    status: int = 0
    output: str = ""
    code: int = 0  # that its release deploys
    must_fail: bool = False

    @property
    def effects(self) -> set[str]:
        return TABLE[self.name]

    @property
    def release(self) -> int:
        """0: it has made none."""
        numbers = re.findall(r"[Rr]elease (\d+) of ", self.output) if "DEPLOYS" in self.effects else []
        return max(map(int, numbers), default=0)


class Operations(ShopServer):
    """A method for each row of the table. It prepares the operation, and returns the function that performs it."""

    tag = code = secret = 0
    good_tag = 0

    def aurora(self, line: str) -> Callable[[], Result]:
        return lambda: self.command(f"aurora {line}", PATIENCE_S)

    def as_root(self, line: str) -> Callable[[], Result]:
        return lambda: self.server.run(line, check=False)

    def new_image(self, a: Action, broken: str = "none") -> int:
        self.tag += 1
        self.code = a.code = self.code + 1
        self.build_image(self.tag, a.code, broken)
        return self.tag

    def release(self, a: Action) -> Callable[[], Result]:
        self.good_tag = self.new_image(a)
        return self.aurora(f"job run shop-{self.good_tag}.json")

    def forced_release(self, a: Action) -> Callable[[], Result]:
        """A pipeline has built the tag of the last good file again."""
        self.code = a.code = self.code + 1
        tag = self.good_tag

        def perform() -> Result:
            self.build_image(tag, a.code)
            return self.aurora(f"job run --force shop-{tag}.json")()
        return perform

    def revert(self, _: Action) -> Callable[[], Result]:
        return self.aurora(f"app revert {APPLICATION}")

    def rollback(self, a: Action) -> Callable[[], Result]:
        a.must_fail = True
        return self.aurora(f"job run shop-{self.new_image(a, ('web', 'worker')[self.code % 2])}.json")

    def dump(self, _: Action) -> Callable[[], Result]:
        return self.aurora(f"volume backup {DB}/0")

    def restore(self, _: Action) -> Callable[[], Result]:
        return self.aurora(f"volume restore --stop --yes {DB}/0")

    def rehearsal(self, _: Action) -> Callable[[], Result]:
        return self.aurora(f"volume restore --rehearse {DB}/0")

    def move(self, a: Action) -> Callable[[], Result]:
        a.must_fail = True  # there is no other agent
        return self.aurora(f"volume move --yes {DB}/0")

    def drain(self, _: Action) -> Callable[[], Result]:
        return self.aurora("agent drain --yes --even-if-blocked 127.0.0.1; s=$?; "
                           "aurora agent activate 127.0.0.1; exit $s")

    def restart(self, _: Action) -> Callable[[], Result]:
        return self.aurora(f"job restart --fail-on-give-up {DB}")

    def scaling(self, _: Action) -> Callable[[], Result]:
        return self.aurora(f"job scale {WORKER} {WORKERS + 1}")

    def changed_secret(self, a: Action) -> Callable[[], Result]:
        def perform() -> Result:
            self.secret = a.code = self.secret + 1
            return self.aurora(f"secret set --environment prod shop/word <<<{a.code} && "
                               f"aurora job restart --fail-on-give-up {WORKER}")()
        return perform

    def destruction(self, _: Action) -> Callable[[], Result]:
        return self.aurora(f"app destroy --yes {APPLICATION}")

    def failover(self, _: Action) -> Callable[[], Result]:
        return self.as_root("systemctl kill -s KILL aurora-scheduler; sleep 5")

    def agent_loss(self, _: Action) -> Callable[[], Result]:
        return self.as_root("systemctl kill -s KILL aurora-local; docker kill $(docker ps -q); sleep 5")

    def docker_restart(self, _: Action) -> Callable[[], Result]:
        return self.as_root("systemctl restart docker")

    def reboot(self, _: Action) -> Callable[[], Result]:
        def perform() -> Result:
            self.server.reboot()
            return self.server.run("true")
        return perform


def may_fail(a: Action, other: Action) -> bool:
    """Whether the manual names a reason for which the other action makes this one fail."""
    if a.must_fail or "STOPS_ALL" in other.effects:
        return True
    if "DEPLOYS" in a.effects:
        return other.name == "revert" or ("DEPLOYS" in other.effects and "replaced" in a.output)

    # Workers do not start while the database is down, and a job takes one update or restart at a time.
    if a.name in ("scaling", "changed_secret"):
        return bool(other.effects & {"DEPLOYS", "STOPS_DB"}) or other.name in ("scaling", "changed_secret")
    if a.name == "rehearsal" and ("way to" in a.output or other.name == "rehearsal"):
        return True
    if a.name == "destruction":
        return "DEPLOYS" in other.effects or other.name in ("dump", "restore")
    return "ENDS_COPY" in other.effects or (other.name == "dump" and a.name in ("dump", "restore", "restart"))


def is_excused(visit: Visit, actions: list[Action]) -> bool:
    for a in actions:
        is_gone = a.name == "destruction" and a.status == 0
        if visit.ended < a.began or (visit.began > a.ended + RETURN_S and not is_gone):
            continue
        if a.name in OF_WHOLE_SERVER or (visit.kind != "neighbor" and "STOPS_ALL" in a.effects):
            return True
        if visit.kind == "query" and "STOPS_DB" in a.effects and not a.must_fail:
            return True
    return False


class Judge(Operations):
    def __init__(self) -> None:
        super().__init__()
        self.codes: dict[int, int] = {}  # by the number of the release
        self.seconds: dict[str, float] = {}  # that an operation has last taken alone
        self.rewound: list[tuple[float, float]] = []  # the times whose rows a restore has taken back
        self.dumped_at = 0.0
        self.label = "a new server"
        # A machine ends with the thread that has started it, so this one outlasts each reboot.
        self.background = ThreadPoolExecutor(1)

    def perform(self, a: Action, function: Callable[[], Result]) -> None:
        a.began = time.time()
        result = function()
        a.ended, a.status, a.output = time.time(), result.returncode, result.stdout
        print(f"  {self.label}: {a.name}: status {a.status} after {a.ended - a.began:.0f} s", flush=True)
        if a.release and a.code:
            self.codes[a.release] = a.code

    def perform_alone(self, name: str) -> Action:
        a = Action(name)
        self.perform(a, getattr(self, name)(a))
        self.assertEqual(a.status, 0, f"ends: {name} fails alone:\n{a.output}")
        self.seconds[name] = a.ended - a.began
        return a

    def open_shop(self) -> None:
        """Leaves two good releases, and a dump."""
        self.perform_alone("release")
        self.perform_alone("release")
        self.dumped_at = self.perform_alone("dump").began

    def take_over(self, a: Action) -> None:
        """Does what is left to the user after a reboot has ended the client. The operation itself goes on."""
        def releases_have_ended() -> bool:
            p = self.command(f"aurora app history --json {APPLICATION}", PATIENCE_S)
            return p.returncode == 0 and all(r.get("finishedMs") for r in json.loads(p.stdout)["releases"])

        if a.name == "drain":
            self.until("the agent is active", lambda: self.aurora("agent activate 127.0.0.1")().returncode == 0)
        if "DEPLOYS" in a.effects:
            wait_until(releases_have_ended, PATIENCE_S, pause=2, what="ends: the release")

    def judge_rows(self, actions: list[Action]) -> None:
        for a in actions:
            if "REWINDS" in a.effects and (a.status == 0 or any(b.name in OF_WHOLE_SERVER for b in actions)):
                self.rewound.append((self.dumped_at, a.ended))
        acknowledged = {v.number for v in self.visits(0) if v.kind == "query" and v.works
                        and not any(first <= v.ended and v.began <= last for first, last in self.rewound)}
        self.assertEqual(acknowledged - self.numbers("select n from orders"), set(), "rows: these are lost")

    def judge_waits(self, actions: list[Action]) -> None:
        for a, other in actions, actions[::-1]:
            self.assertNotEqual(a.status, TIMED_OUT, f"ends: {a.name} has not ended:\n{a.output}")
            self.assertTrue(a.status == 0 or may_fail(a, other), f"waits: {a.name} has failed:\n{a.output}")
            self.assertFalse(a.status == 0 and a.must_fail, f"success: {a.name} cannot have succeeded:\n{a.output}")

        bad = [v for v in self.visits(actions[0].began) if not v.works or v.ended - v.began > SLOW_S]
        for v in bad:
            self.assertTrue(is_excused(v, actions), f"waits: {v.began - actions[0].began:.0f} s after the beginning, a "
                            f"{v.kind} has {'succeeded' if v.works else 'failed'} after {v.ended - v.began:.0f} s")

    def code_of(self, a: Action) -> int:
        if a.name == "revert":
            release = json.loads(self.type(f"aurora app history --json {APPLICATION}"))
            (target,) = (r["revertsTo"] for r in release["releases"] if r["number"] == a.release)
            self.codes[a.release] = self.codes[target]
        return self.codes[a.release]

    def has_destroyed(self, a: Action) -> bool:
        # A client that a reboot has ended cannot tell whether the scheduler had accepted its call.
        if a.name == "destruction" and a.status == KILLED:
            return APPLICATION not in self.type("aurora app list")
        return a.name == "destruction" and a.status == 0

    def judge_success(self, actions: list[Action], code_before: int) -> None:
        instances = self.instances()
        last = max(actions, key=lambda a: a.release)

        # A release has the number 1 if it has come after the destruction, whenever its client began.
        if last.release != 1 and any(map(self.has_destroyed, actions)):
            self.assertEqual(instances, [], "success: they have outlasted the destruction")
            self.assertEqual(self.server.run("docker ps -qf publish=5432").stdout, "", "success: so has the database")
            return
        if last.release == 1 and last.must_fail:
            self.assertEqual(instances, [], "success: they have outlasted the rollback of a first release")
            return

        workers = [i for i in instances if i.job == "worker"]
        self.assertEqual(len(instances) - len(workers), 1, f"success: web does not work: {instances}")
        self.assertGreaterEqual(len(workers), WORKERS, f"success: workers are missing: {instances}")
        if last.release and last.status == 0:
            self.assertEqual({i.code for i in instances}, {self.code_of(last)}, f"success: after {last.name}")
        elif sum(a.release > 0 for a in actions) == 1 and last.name == "rollback" and "Rolled back" in last.output:
            self.assertEqual({i.code for i in instances}, {code_before}, "success: after the rollback")

        for a, other in actions, actions[::-1]:
            if a.status == 0 and a is last and a.code and "REWINDS" not in other.effects and a.release:
                self.assertIn(a.code, self.numbers("select code from migrations"), "success: it has not migrated")
            if a.status == 0 and a.name == "changed_secret":
                self.assertGreaterEqual(min(w.secret for w in workers), a.code, "success: a worker has the old secret")
            if a.status == 0 and a.name == "scaling" and "DEPLOYS" not in other.effects:
                self.assertEqual(len(workers), WORKERS + 1, "success: after the scaling")

    def play(self, names: Pair, rng: random.Random) -> None:
        self.label = ",".join(names)
        actions = [Action(name) for name in names]
        neighbor, (code_before,) = self.running("shop/staging"), {i.code for i in self.instances()}
        functions = [getattr(self, a.name)(a) for a in actions]
        first = self.background.submit(self.perform, actions[0], functions[0])
        deadline = time.time() + rng.uniform(0.5, 0.9 * self.seconds.get(names[0], 15))

        # Nobody can type on a machine that is off, so an operation meets a reboot while the services start.
        while (time.time() < deadline or names[0] == "reboot") and not first.done():
            time.sleep(0.1)
        self.perform(actions[1], functions[1])
        first.result()
        if actions[0].status == KILLED:
            self.take_over(actions[0])

        time.sleep(SETTLE_S)
        self.judge_waits(actions)
        self.judge_success(actions, code_before)
        if not OF_WHOLE_SERVER & set(names):
            self.assertEqual(self.running("shop/staging"), neighbor, "rows: the neighbor has been restarted")

        # Nothing is left in the way of the next release, and that finds all rows.
        number = self.perform_alone("release").release
        self.judge_rows(actions)

        # Only a destruction leads back to the numbers of open_shop().
        if number <= 2:
            self.open_shop()


def choose_pairs() -> list[Pair]:
    patterns = (os.environ.get("PAIRS") or "*").split()
    pairs = [(first, second) for first in TABLE for second in TABLE
             if any(fnmatch(f"{first},{second}", pattern) for pattern in patterns)]
    if not pairs:
        sys.exit(f"PAIRS matches no pair of {', '.join(TABLE)}")
    random.Random(SEED).shuffle(pairs)
    return pairs[:int(os.environ.get("SAMPLE") or len(pairs))]


def play_in_turn(build: Path, pairs: list[Pair]) -> list[Pair]:
    """Returns those that have failed."""
    judge, failed = None, []
    for pair in pairs:
        name = f"SEED={SEED} PAIRS={','.join(pair)}"
        try:
            if not judge:
                judge = Judge()
                judge.set_up_server(build)
                judge.open_shop()
                judge.start_visitors()
            judge.play(pair, random.Random(f"{SEED} {pair}"))
            judge.assertEqual(judge.server.crashes(), "")
            print(f"PASSED {name}", flush=True)
        except (AssertionError, OSError, subprocess.SubprocessError):
            journal = judge.journal() if hasattr(judge, "server") else ""
            print(f"{journal}{traceback.format_exc()}FAILED {name}", flush=True)
            failed.append(pair)
            judge.doCleanups()
            judge = None
    if judge:
        judge.doCleanups()
    return failed


def main() -> None:
    if os.geteuid() != 0:
        sys.exit("only root can start the machines of `make pairs`")
    pairs = choose_pairs()
    build = Path(build_release(os.environ["RELEASE"])) if os.environ.get("RELEASE") else BUILD
    staged(build)  # once for all servers

    n = min(int(os.environ.get("AT_ONCE") or 2 * len(os.sched_getaffinity(0))), len(pairs))
    with multiprocessing.get_context("fork").Pool(n) as pool:
        shares = pool.starmap(play_in_turn, [(build, pairs[i::n]) for i in range(n)], chunksize=1)
    failed = [",".join(pair) for share in shares for pair in share]
    print(f"{len(pairs) - len(failed)} of {len(pairs)} pairs have passed; the table has {len(TABLE) ** 2}")
    if failed:
        sys.exit(f"repeat with: SEED={SEED} PAIRS='{' '.join(failed)}'")


if __name__ == "__main__":
    main()
