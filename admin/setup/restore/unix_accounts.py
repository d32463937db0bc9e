"""Gives the roles of a restored cluster their Unix accounts on the machines that run tasks."""
import re
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ..base.machine import Failure, Machine, text_of
from ..base.steps import Step, say
from . import old_settings
from .offsite_copies import State

SYSTEM_IDS = range(999, 100, -1)  # in the order of `useradd -r`
# Arguments: name, user id, group id.
CREATE = """
getent group "$1" >/dev/null || groupadd -r -g "$3" -- "$1"
useradd -r -s /usr/sbin/nologin -g "$1" -u "$2" -- "$1"
"""


class Ids(NamedTuple):
    user: int
    group: int


def parse(passwd: str) -> dict[str, Ids]:
    rows = re.findall(r"(?m)^([^:\n]+):[^:\n]*:([0-9]+):([0-9]+)", passwd)
    return {name: Ids(int(user), int(group)) for name, user, group in rows}


def of_state(state: State) -> dict[str, Ids]:
    """Those of the machine that has made the copy."""
    return parse(old_settings.old_text(state, "/etc/passwd"))


def has_accounts_of_tasks(state: State) -> bool:
    """Whether the copy is of one server. On Mesos, the agents have accounts of their own."""
    return state.flags.get("mesos_master_address", "").startswith("127.0.0.1:")


def find(machine: Machine, role: str) -> Ids | None:
    return parse(text_of(machine.attempt("getent", "passwd", "--", role).stdout)).get(role)


def find_all(agents: Sequence[Machine], role: str) -> set[Ids]:
    return {ids for agent in agents if (ids := find(agent, role))}


def reachable(agents: Iterable[Machine]) -> Iterator[Machine]:
    """An agent that ssh does not reach must not hold a restore up."""
    for agent in agents:
        try:
            agent.run("true")
        except Failure as e:
            say(f"WARNING: create the roles' accounts on {agent.name} yourself, with the ids of the other agents: {e}")
        else:
            yield agent


def free_id(agents: Sequence[Machine], database: str, role: str, preferred: list[int]) -> int:
    """The first number that no agent has given to another name."""
    def is_free(agent: Machine, number: int) -> bool:
        return text_of(agent.attempt("getent", database, str(number)).stdout).partition(":")[0] in ("", role)

    for number in (*preferred, *SYSTEM_IDS):
        if all(is_free(agent, number) for agent in agents):
            return number
    raise Failure(f"no id is free for the account {role}. Create it yourself.")


def create(agent: Machine, agents: Sequence[Machine], role: str, old: Ids | None) -> None:
    """All agents get the same ids, because a volume keeps its numeric owners when it moves."""
    preferred = [*find_all(agents, role), *filter(None, [old])]
    user = free_id(agents, "passwd", role, [ids.user for ids in preferred])
    group = free_id(agents, "group", role, [ids.group for ids in preferred])
    agent.sh(CREATE, role, str(user), str(group))


def steps(agents: Sequence[Machine], roles: Iterable[str], old: dict[str, Ids]) -> Iterator[Step]:
    # Roles whose old ids are known come first, so that no other role takes those.
    for role in sorted(roles, key=lambda name: (name not in old, name)):
        for agent in agents:
            if not find(agent, role):
                yield Step(agent, f"create the account {role}", partial(create, agent, agents, role, old.get(role)))
