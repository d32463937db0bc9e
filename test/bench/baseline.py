"""The last release, or the commit $BASELINE, which groups measure in turns with this build."""
import functools
import os
import subprocess
from collections.abc import Callable, Sequence
from typing import Any

from cluster import Cluster
from releases import RELEASES, build_release
from table import median, row
from tree import ROOT, make

COMMIT = os.environ.get("BASELINE") or RELEASES[-1]
LEFT_OUT = "not compared: the last release is not in the git history"


@functools.cache
def name() -> str | None:
    """Its number. None without the git history."""
    if not os.path.exists(os.path.join(ROOT, ".git")):
        return None
    shown = subprocess.run(["git", "show", f"{COMMIT}:VERSION"], cwd=ROOT, capture_output=True, text=True, check=False)
    return shown.stdout.strip() or None


@functools.cache
def build() -> str:
    """The directory of its programs, optimized like those of `make`."""
    directory: str = build_release(COMMIT, optimized=True)
    tree = os.path.dirname(directory)
    make("build/test/bench_append", cwd=tree, GIT_CEILING_DIRECTORIES=os.path.dirname(tree))
    return directory


def sides(ours: str) -> list[str]:
    """The builds to measure: ours, and then the release if there is one."""
    return [ours, build()] if name() else [ours]


def in_turns(contenders: Sequence[Any], rounds: int, measure: Callable[[Any], Any]) -> list[list[Any]]:
    """The results of each contender. The order is reversed in every second round, so that none always comes first."""
    results: list[list[Any]] = [[] for _ in contenders]
    turns = list(zip(contenders, results, strict=True))
    for _ in range(rounds):
        for contender, own in turns:
            own.append(measure(contender))
        turns.reverse()
    return results


def cluster(ours: str, side: str, **options: Any) -> Cluster:
    """A cluster with the schedulers of `side`. Both sides get our mesos-local."""
    c = Cluster(build=ours, **options)
    for scheduler in c.schedulers:
        scheduler.argv[0] = f"{side}/aurora-scheduler"
    return c


def compare(what: str, results: list[list[Any]], figure: Callable[[Any], float], form: str, aim: str = "") -> None:
    """A row with the median figure of each side, and the median of the rounds' ratios. `results` is from in_turns()."""
    figures = [[figure(result) for result in own] for own in results]
    texts = [form.format(median(own)) for own in figures]
    if len(figures) == 1:
        row(what, texts[0], LEFT_OUT)
        return
    ratio = median([ours / theirs for ours, theirs in zip(*figures, strict=True)])
    row(what, texts[0], f"{name()}: {texts[1]}", f"{ratio:.2f}" if ratio >= 0.1 else f"{ratio:.4f}", aim)
