"""One server's life: a seeded walk in which operations overlap. `make pairs` runs it, as root. See README.md."""
import dataclasses
import itertools
import os
import random
import re
import sys
import time
import traceback
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

sys.path[1:1] = [str(Path(__file__).resolve().parents[1] / name) for name in ("lib", "e2e")]
import shop  # noqa: E402
from debian_image import BUILD  # noqa: E402
from excuses import GIVES_WAY  # noqa: E402
from history import Action, Kind  # noqa: E402
from judge import Finding, Judge, comes_true  # noqa: E402
from operations import Team, perform, say, server_faults  # noqa: E402
from readme_server import Server  # noqa: E402

SEED = int(os.environ.get("SEED") or random.randrange(10**6))
MINUTES = float(os.environ.get("MINUTES") or 20)
ROUNDS = int(os.environ.get("ROUNDS") or 0)
OPERATIONS = os.environ.get("OPERATIONS", "").replace(",", " ").split() or Team.OPERATIONS
PACKAGES = Path(os.environ.get("PACKAGES") or BUILD).resolve()
# The second operation of a round begins this long after the first, so that their order is known.
GAP_S = 5, 25
REHEARSAL_TURN_S = 180

T = TypeVar("T")


def deck(cards: Iterable[T], rng: random.Random) -> Iterator[T]:
    """Each card comes once before any comes again."""
    cards = list(cards)
    while True:
        yield from rng.sample(cards, len(cards))


class Environment:
    def __init__(self, team: Team) -> None:
        self.team, self.name = team, team.shop.environment
        self.actions: list[Action] = []  # of this round
        self.history: list[Action] = []
        self.last_release: Action | None = None  # if it has succeeded, and no deployment has followed

    def do(self, a: Action) -> Action:
        if not a.runs:
            self.history.append(a)
        perform(self.team.server, self.name, a)
        if a.kind in (Kind.RELEASE, Kind.REVERT, Kind.DESTRUCTION):
            self.last_release = a if a.kind == Kind.RELEASE and a.last.status == 0 else None
        if a.kind == Kind.RELEASE and a.last.status == 0:
            self.team.good_tag = a.tag
        return a

    def do_alone(self, a: Action) -> Action:
        if not any(a is known for known in self.judge.actions):
            self.judge.actions.append(a)

        # A rehearsal is never alone: it gives way to any work, also to that of the other environment.
        def has_had_its_turn() -> bool:
            output = self.do(a).last.output
            return a.kind != Kind.REHEARSAL or not re.search(GIVES_WAY, output)

        self.judge.require(comes_true(has_had_its_turn, REHEARSAL_TURN_S), "succeeds", f"{a.name} never gets its turn")
        self.judge.judge_run(a)
        return a

    def open_shop(self) -> None:
        for prepare in self.team.secrets, self.team.release, self.team.release:
            a = self.do(prepare())
            assert a.last.status == 0, f"{self.name} cannot be set up:\n{a.last.output}"

    def begin(self, findings: list[Finding]) -> None:
        self.team.provide_static_image()
        self.open_shop()
        self.judge = Judge(self.team, self.history, findings)
        self.do_alone(self.team.dump())

    def retry(self) -> None:
        """Judges the first runs, and runs each command that has failed once more, alone."""
        for a in self.actions:
            self.judge.judge_run(a)
            a.before_retry()

        # Of two deployments, the one that began last counts.
        deployments = [a for a in self.actions if a.kind in (Kind.RELEASE, Kind.REVERT)]
        if deployments and deployments[-1] is not self.last_release:
            last = deployments[-1]
            self.last_release = last if last.kind == Kind.RELEASE and last.last.status == 0 else None

        destruction = [a for a in self.actions if a.kind == Kind.DESTRUCTION]
        for a in destruction or self.actions:
            if a.last.status:
                self.do_alone(a)

    def repair(self) -> None:
        """What the manual tells the team to do next."""
        for a in self.actions:
            if a.kind == Kind.DUMP:
                self.judge.judge_dump(a)
            if a.kind == Kind.DESTRUCTION:
                self.judge.judge_destruction()
                if a.with_data:
                    self.do_alone(self.team.way_back())
                self.do_alone(self.team.release())

        if any(a.broken_job == "wiki" for a in self.actions):
            self.do_alone(self.team.release())

        # After a restore, the pipeline runs the present file again, which must bring its migration back.
        a = self.last_release
        if a and any(restore.last.status == 0 for restore in self.judge.of_kind(Kind.RESTORE)):
            command = str(a.command).replace("--force", "")
            self.do_alone(dataclasses.replace(a, name=f"second run of the {a.name}", command=command, always_fails="",
                                              first_fails="", runs=[]))

    def rebuild(self) -> None:
        """Lets the walk go on after a fault that has left the application broken."""
        if self.do(self.team.release()).last.status:
            self.do(self.team.destruction_with_data())
            self.open_shop()
            self.do_alone(self.team.dump())
        since = time.time()
        assert comes_true(lambda: not self.judge.failing_visitors(since)), f"{self.name} cannot be repaired"
        self.judge.start_afresh()

    def judge_round(self, restarted_job: str) -> None:
        judge = self.judge
        if judge.judge_service():
            self.team.sql(shop.REMOVE_TRAP)
            judge.judge_containers("after the round", self.last_release)
            judge.judge_settings()
            judge.judge_wall()
            if self.last_release:
                judge.judge_migration(self.last_release)
                judge.judge_routes(self.last_release)
            judge.remember_images(self.last_release)

            wiki = judge.containers().get("wiki")
            with ThreadPoolExecutor() as pool:
                list(pool.map(self.do_alone, [self.team.restart("web"), self.team.restart(restarted_job)]))
            judge.judge_containers(f"after restarts of web and {restarted_job}")
            judge.require(judge.containers().get("wiki") == wiki, "runs", "a restart has changed the wiki's build")
            is_working = judge.judge_service()
        else:
            is_working = False

        judge.judge_rows()
        judge.judge_requests()
        judge.judge_items()
        if not is_working:
            self.rebuild()

    def conclude(self, number: int, faults: list[Action], restarted_job: str) -> None:
        self.judge.round, self.judge.actions = number, self.actions + faults
        try:
            self.retry()
            self.repair()
            self.judge_round(restarted_job)
        except (AssertionError, LookupError, ValueError) as e:
            # The server has given an answer with which the round cannot be judged to its end.
            traceback.print_exc()
            self.judge.require(False, "works", f"the round has broken off: {repr(e)[-400:]}")
            self.rebuild()


class Walk:
    def __init__(self, server: Server, findings: list[Finding]) -> None:
        self.server, self.rng, self.findings = server, random.Random(SEED), findings
        shops = [shop.Shop(name, image, mount, server.mark)
                 for name, (image, mount) in zip(shop.DATABASE_MB, self.rng.sample(shop.DATABASES, 2), strict=True)]
        self.environments = [Environment(Team(server, own, neighbor, random.Random(f"{SEED} {own.environment}")))
                             for own, neighbor in (shops, shops[::-1])]
        self.operations = deck(OPERATIONS, self.rng)
        self.faults = deck(range(2 * len(server_faults(server))), self.rng)
        self.pool = ThreadPoolExecutor(8)
        say(f"SEED={SEED}: " + ", ".join(f"{s.key('db')} is {s.database_image} at {s.data_mount}" for s in shops))

    def await_scheduler(self) -> None:
        self.server.until("the scheduler responds", lambda: self.server.command("aurora app list").returncode == 0)

    def choose(self, team: Team) -> list[Action]:
        """Two operations, or one. Two pipelines do not build one tag together, and a destruction is the last."""
        names = list(itertools.islice(self.operations, 2 if self.rng.random() < 0.8 else 1))
        if len(names) == 2 and any(set(names) <= exclusive for exclusive in Team.EXCLUSIVE):
            self.operations = itertools.chain([names.pop()], self.operations)
        return [getattr(team, name)() for name in sorted(names, key=lambda name: "destruction" in name)]

    def play_round(self, number: int) -> None:
        timeline = []
        for e in self.environments:
            e.actions = self.choose(e.team)
            delays = itertools.accumulate([self.rng.uniform(0, GAP_S[0]), self.rng.uniform(*GAP_S)])
            timeline += [(delay, e.do, a) for delay, a in zip(delays, e.actions, strict=False)]

        # Every other round has a fault. Nobody can type on a machine that is off, so a power cut comes last.
        faults = server_faults(self.server)[(drawn := next(self.faults)):drawn + 1]
        for fault in faults:
            delay = self.rng.uniform(2, GAP_S[1])
            if fault.kind == Kind.POWER_CUT:
                delay = max(begin for begin, _, _ in timeline) + delay / 2
            timeline.append((delay, lambda a: perform(self.server, "server", a), fault))

        say(f"round {number}: " + "; ".join(f"{e.name}: {' + '.join(a.name for a in e.actions)}"
                                            for e in self.environments) + "".join(f"; {a.name}" for a in faults))
        began, running = time.time(), []
        for delay, do, a in sorted(timeline, key=lambda entry: entry[0]):
            time.sleep(max(0, began + delay - time.time()))
            running.append(self.pool.submit(do, a))
        for future in running:
            future.result()

        self.await_scheduler()
        jobs = [self.rng.choice(["db", "worker", "wiki"]) for _ in self.environments]
        list(self.pool.map(lambda e, job: e.conclude(number, faults, job), self.environments, jobs))

    def run(self, deadline: float) -> None:
        list(self.pool.map(lambda e: e.begin(self.findings), self.environments))
        longest_s = 0.0
        for number in itertools.count(1):
            began = time.time()
            self.play_round(number)
            longest_s = max(longest_s, time.time() - began)
            is_last = number == ROUNDS if ROUNDS else time.time() + longest_s / 2 > deadline
            if is_last:
                break

        visits = sum(len(v.visits) for e in self.environments for v in e.judge.visitors.values())
        items = sum(map(len, self.server.queue.attempts.values()))
        say(f"{number} rounds, {visits} requests, {items} items")


def main() -> None:
    if os.geteuid() != 0:
        sys.exit("only root can start the machines of `make pairs`")
    deadline, server, findings = time.time() + 60 * MINUTES, Server(), list[Finding]()
    try:
        server.set_up(PACKAGES)
        Walk(server, findings).run(deadline)
        assert not server.server.crashes(), server.server.crashes()
    finally:
        # Also if the walk cannot go on.
        for finding in findings:
            print(f"{finding.rule}: {finding.text}", flush=True)
        server.doCleanups()

    if findings:
        counts = Counter(finding.rule for finding in findings)
        sys.exit(f"violations: {dict(counts)}; repeat with: make pairs SEED={SEED}")
    print("no rule was violated")


if __name__ == "__main__":
    main()
