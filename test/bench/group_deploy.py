"""What a person waits for on one server: releases, a revert, a restart and the import of a dump. Needs root.

Beside it are Docker Compose and Nomad, if $COMPOSE and $NOMAD name their programs. $DEPLOY_CASES selects cases, with
commas between, and $TIMELINE prints the steps of each. The cases run in a child with namespaces of its own, which
prints each row as a line of JSON.
"""

import itertools
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple

import deploy_project
from cluster import die_with_parent, wait_until
from deploy_apps import DUMPED_ROWS, App, Apps
from deploy_project import ComposeProject, ImportedProject, Project
from deploy_sides import Aurora, Compose, Side, started_sides
from engines import Engine
from isolation import isolated
from table import row
from visitor import Visit, Visitor


class Result(NamedTuple):
    seconds: float
    only_new_s: float  # until visitors get nothing but the expected page
    visits: list[Visit]


def print_timeline(side: Side, began: float, result: Result) -> None:
    events = [(began + result.seconds, "the measurement ends"), *side.events()]
    for status, visits in itertools.groupby(result.visits, lambda visit: visit.status):
        first, *others = visits
        events.append((first.ended, f"visitor: {1 + len(others)} times status {status}, first {first.text[-80:]!r}"))
    events.append((began + result.only_new_s, "visitor: only the expected page from here on"))

    print(f"  timeline of {side.name}, at a load of {os.getloadavg()[0]:.1f}:", file=sys.stderr)
    for at, text in sorted(events, key=lambda event: event[0]):
        if at >= began:
            print(f"  {at - began:6.1f} s  {text}", file=sys.stderr, flush=True)


class Cases:
    """Those of one side. Each prepares what it needs, unless an earlier one has left that running."""

    def __init__(self, side: Side, apps: Apps, directory: Path) -> None:
        self.side, self.apps, self.directory = side, apps, directory
        self.small: App | None = None  # what runs

    def measure(self, action: Callable[[], object], role: str, host: str, expected: str, is_up: bool = True) -> Result:
        """Times the action. The visitor stays until the site shows the expected text."""
        wait_until(self.side.is_settled, pause=0.2, what="earlier containers have stopped")
        with Visitor(host, partial(self.side.ports, role)) as visitor:
            if is_up:
                wait_until(partial(visitor.gets, ""), what=f"the site of {self.side.name} works")
                visitor.visits.clear()
            began = time.time()
            action()
            seconds = time.time() - began
            wait_until(partial(visitor.gets, expected), what=f"the site of {self.side.name} shows {expected}")

        # A new site has no visitors before its first page.
        visits = visitor.visits if is_up else list(itertools.dropwhile(lambda v: v.status != 200, visitor.visits))
        result = Result(seconds, visitor.gets_only_since(expected) - began, visits)
        if os.environ.get("TIMELINE"):
            print_timeline(self.side, began, result)
        return result

    def measure_release(self, app: App, is_up: bool = True) -> Result:
        return self.measure(partial(self.side.release, app), app.role, app.host, app.edition, is_up)

    def running(self, workers: int, is_watched: bool = False) -> App:
        if not self.small or sum(job.get("instances", 0) for job in self.small.jobs) != workers:
            self.small = self.apps.small(workers)
            self.side.release(self.small if is_watched else self.small.unwatched())
        return self.small

    def first(self) -> Result:
        self.small = self.apps.small()
        return self.measure_release(self.small, is_up=False)

    def next(self, workers: int = 0, is_watched: bool = True) -> Result:
        self.running(workers)
        self.small = self.apps.small(workers)
        return self.measure_release(self.small if is_watched else self.small.unwatched())

    def restart(self) -> Result:
        app = self.running(0, is_watched=True)  # a restart has the watch of the last update
        return self.measure(partial(self.side.restart, app), app.role, app.host, app.edition)

    def revert(self) -> Result:
        good, bad = self.apps.small(4), self.apps.small(4)
        self.side.prepare_revert(good)
        self.side.release(bad.unwatched())
        self.small = good

        def containers() -> list[str]:
            return self.apps.engine.run("ps", "--quiet", f"--filter=ancestor={bad.site['docker']['image']}").split()

        wait_until(lambda: len(containers()) == 5, pause=0.3, what="only the site and four workers run")
        # It waits for one after the other, and complains of those that have been removed by their turn.
        with subprocess.Popen(["docker", "wait", *containers()], stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as waiting:

            def revert() -> None:
                self.side.begin_revert(good)
                waiting.wait()

            try:
                result = self.measure(revert, good.role, good.host, good.edition)
            finally:
                waiting.kill()
        assert not containers(), "containers of the bad edition still run"
        return result

    def guide(self) -> Result:
        old, new = self.apps.guide(), self.apps.guide()
        if not isinstance(self.side, Aurora):
            old, new = map(self.apps.with_outside_database, (old, new))
        self.side.release(old.unwatched())
        return self.measure_release(new)

    @cached_property
    def project(self) -> Project | None:
        directory = self.directory / self.side.name
        if isinstance(self.side, Aurora):
            return ImportedProject(self.side, self.apps, directory)
        if isinstance(self.side, Compose):
            return ComposeProject(self.side, self.apps, directory)
        return None

    def migration(self) -> Result | None:
        if not self.project:
            return None
        return self.measure(self.project.release_migration, deploy_project.ROLE, deploy_project.HOST, "PostgreSQL")

    def dump(self) -> Result | None:
        if not self.project:
            return None
        dump = self.directory / "visits.dump"
        if not dump.exists():
            self.apps.write_dump(dump)
        return self.measure(partial(self.project.load, dump), deploy_project.ROLE, deploy_project.HOST,
                            f"PostgreSQL: {DUMPED_ROWS},")


class Row(NamedTuple):
    what: str
    aim_s: int
    figure: Callable[[Result], float] = lambda result: result.seconds


# In this order, each case needs the least preparation. `first` must precede the others of its application.
CASES: dict[str, tuple[Callable[[Cases], Result | None], list[Row]]] = {
    "first": (Cases.first, [Row("a first release: a migration, and a site with a check", 20)]),
    "next": (Cases.next, [Row("their next release", 20),
                          Row("visitors get only the new edition after", 16, lambda result: result.only_new_s)]),
    "restart": (Cases.restart, [Row("a restart of the site", 18)]),
    "worker": (partial(Cases.next, workers=1), [Row("the next release, with a worker without a check", 68)]),
    "unwatched": (partial(Cases.next, workers=1, is_watched=False), [Row("all three with `watch: 0s`", 12)]),
    "revert": (Cases.revert, [Row("a revert with four workers: the last bad one stops", 25)]),
    "guide": (Cases.guide, [Row("the production guide's release, with its watch of 30 s", 40)]),
    "migration": (Cases.migration, [Row("an imported project's release that restarts no service", 8)]),
    "dump": (Cases.dump, [Row("the import of a small dump into that project", 35)]),
}


def cells(r: Row, results: dict[str, Result]) -> list[str]:
    """The arguments of row(). The first result is ours."""
    def text(result: Result) -> str:
        failed = sum(visit.status != 200 for visit in result.visits)
        return f"{r.figure(result):.1f} s, {failed} of {len(result.visits)} requests failed"

    (_, ours), *peers = results.items()
    return [r.what, text(ours), "; ".join(f"{name}: {text(result)}" for name, result in peers),
            "; ".join(f"{r.figure(ours) / r.figure(result):.2f}" for _, result in peers), f"<= {r.aim_s} s"]


def measure_cases(names: list[str]) -> None:
    # The engine's own choice, vfs, would copy the image for each container.
    engine = Engine("docker").start("--storage-driver=overlay2")
    try:
        with tempfile.TemporaryDirectory() as directory, started_sides(Path(directory)) as sides:
            apps = Apps(engine)
            all_cases = [Cases(side, apps, Path(directory)) for side in sides]
            for name in names:
                case, rows = CASES[name]
                results = {cases.side.name: result for cases in all_cases if (result := case(cases))}
                for r in rows:
                    print(json.dumps(cells(r, results)), flush=True)
    finally:
        engine.stop()


def run(build: str, _rounds: int) -> None:
    wanted = set(filter(None, os.environ.get("DEPLOY_CASES", "").split(","))) or set(CASES)
    if unknown := wanted - set(CASES):
        raise ValueError(f"DEPLOY_CASES may name {', '.join(CASES)} (got {', '.join(sorted(unknown))})")
    if os.geteuid() != 0:
        raise PermissionError("the group `deploy` needs root")

    command = isolated([sys.executable, "-B", __file__, *(name for name in CASES if name in wanted)])
    env = os.environ | {"BUILD": build, "PYTHONPATH": os.pathsep.join(sys.path)}
    with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, preexec_fn=die_with_parent) as child:
        assert child.stdout
        try:
            for line in child.stdout:
                row(*json.loads(line))
        except BaseException:
            child.kill()
            raise
    assert child.returncode == 0, f"the cases have ended with status {child.returncode}"


if __name__ == "__main__":
    measure_cases(sys.argv[1:])
