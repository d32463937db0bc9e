"""Steps, which make all changes. Each looks at the machine to see whether it is done, so no record can be wrong."""
import re
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from .machine import Failure, Machine

ELECTION_S = 60


@dataclass(frozen=True)
class Step:
    machine: Machine
    text: str  # an imperative, such as "start aurora-edge"
    do: Callable[[], object]  # must be safe to repeat after an interruption at any point
    is_done: Callable[[], bool] = lambda: False  # must change nothing
    # Files, from which a dry run learns that one step makes a later one necessary.
    writes: Sequence[str] = ()
    reads: Sequence[str] = ()
    changes: Callable[[], list[str]] = list  # the result of difference(), for a dry run


def difference(old: Sequence[str], new: Sequence[str]) -> list[str]:
    """The lines that go and those that come, without the logins of URLs."""
    lines = [f"- {line}" for line in old if line not in new] + [f"+ {line}" for line in new if line not in old]
    return [re.sub(r"://.*@", "://...@", line) for line in lines]


def printable(text: str) -> str:
    """Escapes control characters, since the text may come from another machine."""
    return re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff]", lambda m: ascii(m[0])[1:-1], text)


def say(text: str = "") -> None:
    print(printable(text), flush=True)


def perform(steps: Iterable[Step], dry_run: bool) -> None:
    if dry_run:
        preview(steps)
        return

    for step in steps:
        if step.is_done():
            say(f"{step.machine.name}: {step.text} (already done)")
            continue
        say(f"{step.machine.name}: {step.text}")
        step.do()


def preview(steps: Iterable[Step]) -> None:
    changed: set[tuple[str, str]] = set()
    for step in steps:
        name = step.machine.name
        try:
            is_done = not any((name, path) in changed for path in step.reads) and step.is_done()
        except Failure:  # it needs the result of an earlier step
            is_done = False

        if is_done:
            say(f"{name}: {step.text} (already done)")
        else:
            say(f"{name}: would {step.text}")
            for line in step.changes():
                say(f"    {line}")
            changed.update((name, path) for path in step.writes)


def file_step(machine: Machine, path: str, content: bytes | Callable[[], bytes], mode: int = 0o600,
              owner: str = "root") -> Step:
    """content: a function, if an earlier step makes it."""
    def data() -> bytes:
        return content() if callable(content) else content

    def is_done() -> bool:
        form = "%a %U:%G" if ":" in owner else "%a %U"
        return machine.read(path) == data() and machine.run("stat", "-Lc", form, path) == f"{mode:o} {owner}"

    return Step(machine, f"write {path}", lambda: machine.write(path, data(), mode, owner), is_done, writes=[path])


def holds_soon(condition: Callable[[], object], seconds: float = ELECTION_S) -> bool:
    """For a check, which must outlast an election, or a restart that an interrupted run has begun."""
    try:
        wait_until("it holds", condition, seconds)
    except Failure:
        return False
    return True


def wait_until(what: str, condition: Callable[[], object], seconds: float = 180, advice: str = "") -> None:
    """A Failure of the condition means "not yet". The last one is reported."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            if condition():
                return
            error = ""
        except Failure as e:
            error = f"\n{e}"
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {seconds:.0f} seconds of waiting until {what}. {advice}{error}")
        time.sleep(0.5)
