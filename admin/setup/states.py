"""The states that an unfinished procedure leaves a cluster in, and the way out of each.

The first state of the table that holds decides alone, so no two guards can demand each other's step first. A procedure
without a row leaves a cluster on which every other one works.
"""
import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial

from . import server
from .base import settings
from .base.machine import Failure, Machine
from .base.steps import Step, file_step
from .cluster.inventory import in_bundle

RECORDS = "/var/lib/aurora-setup"  # each has the name of its subcommand, and contains the arguments
GROWTH = f"{RECORDS}/add-servers.json"
REPLACE_IT = "start or replace it first: this command needs that server."


def record_path(subcommand: str) -> str:
    return f"{RECORDS}/{subcommand}"


def recorded_arguments(subcommand: str, machine: Machine) -> str | None:
    path = record_path(subcommand)
    return settings.load(machine, path).strip() if machine.exists(path) else None


def recorded_growth(machine: Machine) -> dict[str, list[str]] | None:
    """The names of all machines of the grown cluster. No service knows them while the masters change."""
    content = machine.read(GROWTH)
    if content is None:
        return None
    try:
        growth = {kind: json.loads(content)[kind] for kind in ("servers", "agents", "edges")}
        if all(isinstance(names, list) and all(isinstance(n, str) for n in names) for names in growth.values()):
            return growth
    except (ValueError, TypeError, KeyError, RecursionError):
        pass
    raise Failure(f'{GROWTH} is corrupt. Write the names of all machines into it, as lists in "servers", "agents" and '
                  '"edges".')


def growth_arguments(machine: Machine) -> str | None:
    growth = recorded_growth(machine)
    return " ".join(growth["servers"][1:]) if growth else None


def rotation_arguments(machine: Machine) -> str | None:
    """The bundles show a rotation on every server. Only the record tells an unfinished `drop` from a finished one."""
    if in_bundle(machine, "scheduler", "round") not in ("", "drop") and not server.is_server(machine):
        return ""
    return recorded_arguments("rotate-credentials", machine)


@dataclass(frozen=True)
class State:
    way_out: str  # the subcommand that has not finished
    arguments: Callable[[Machine], str | None]  # with which it began. None: the state does not hold.
    helpers: tuple[str, ...]  # the subcommands that the way out may ask for
    lost_server: str  # how it goes on without a server that is down


TABLE = (
    State("add-servers", growth_arguments, (), "start it, or install it anew under the same name."),
    State("rotate-credentials", rotation_arguments, (), "add `--without {name}`, and replace it afterwards."),
    State("replace-server", partial(recorded_arguments, "replace-server"), ("init",),
          "start it. A group that has lost its majority needs `aurora-setup restore` on a new machine."),
    State("remove-agent", partial(recorded_arguments, "remove-agent"),
          ("init", "add-agent", "replace-server", "upgrade"), REPLACE_IT),
    State("upgrade", partial(recorded_arguments, "upgrade"),
          ("init", "add-agent", "remove-agent", "replace-server"), REPLACE_IT),
)


def present(here: Machine) -> State | None:
    return next((state for state in TABLE if state.arguments(here) is not None), None)


def problems(here: Machine, subcommand: str) -> Iterator[str]:
    """Why the subcommand must not run now."""
    state = present(here)
    if state and subcommand not in (state.way_out, *state.helpers):
        command = f"aurora-setup {state.way_out} {state.arguments(here)}".strip()
        yield f"`{command}` has not finished. Run it again first."


def advice_on_lost_server(machine: Machine) -> str:
    state = present(Machine())
    return "If it is down, " + (state.lost_server if state else REPLACE_IT).format(name=machine.name)


def begin_step(here: Machine, subcommand: str, *arguments: str) -> Step:
    return file_step(here, record_path(subcommand), " ".join(arguments).encode())


def begun_at_first_restart(here: Machine, subcommand: str, steps: Iterator[Step]) -> Iterator[Step]:
    """The state begins with the first step that a changed file calls for. A run that restarts nothing has none."""
    for step in steps:
        if step.reads and not step.is_done():
            yield from (begin_step(here, subcommand), step)
            break
        yield step
    yield from steps


def end_steps(servers: list[Machine], subcommand: str) -> Iterator[Step]:
    """Another server may have begun the procedure. The first one comes last, so that an interrupted run continues."""
    return (removal_step(machine, record_path(subcommand)) for machine in reversed(servers))


def removal_step(machine: Machine, path: str) -> Step:
    return Step(machine, f"remove {path}", lambda: machine.run("rm", "-f", path), lambda: not machine.exists(path),
                reads=[path])
