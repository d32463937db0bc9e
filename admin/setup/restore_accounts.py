"""Gives the roles of a restored cluster their Unix accounts, and finds out which owners of files must change."""
import re
from collections.abc import Iterable, Iterator
from functools import partial
from typing import NamedTuple

from . import restore_settings
from .machine import Machine
from .restore_copies import State
from .steps import Step

# Arguments: name, user id, group id. An id that another account has is replaced by a free one.
CREATE = """
is_free() { ! getent "$1" "$2" >/dev/null; }
user=() group=()
if is_free passwd "$2"; then user=(-u "$2"); fi
if is_free group "$3"; then group=(-g "$3"); fi
if is_free group "$1"; then groupadd -r "${group[@]}" -- "$1"; fi
useradd -r -s /usr/sbin/nologin -g "$1" "${user[@]}" -- "$1"
"""


class Ids(NamedTuple):
    user: int
    group: int


def parse(passwd: str) -> dict[str, Ids]:
    rows = re.findall(r"(?m)^([^:\n]+):[^:\n]*:([0-9]+):([0-9]+)", passwd)
    return {name: Ids(int(user), int(group)) for name, user, group in rows}


def of_state(state: State) -> dict[str, Ids]:
    """Those of the machine that has made the copy."""
    return parse(restore_settings.old_text(state, "/etc/passwd"))


def find(machine: Machine, role: str) -> Ids | None:
    return parse(machine.attempt("getent", "passwd", "--", role).stdout.decode(errors="replace")).get(role)


def steps(machine: Machine, roles: Iterable[str], old: dict[str, Ids]) -> Iterator[Step]:
    for role in sorted(old.keys() & set(roles)):
        if not find(machine, role):
            yield Step(machine, f"create the account {role}", partial(machine.sh, CREATE, role, *map(str, old[role])))


def advice(machine: Machine, roles: Iterable[str], old: dict[str, Ids]) -> Iterator[str]:
    """For Mesos, whose agents are out of reach. This machine's accounts stand for theirs."""
    for role in sorted(old.keys() & set(roles)):
        ids = find(machine, role)
        if not ids or ids.user != old[role].user:
            yield f"WARNING: each agent that runs commands of {role} needs that account, with user id {old[role].user}."
