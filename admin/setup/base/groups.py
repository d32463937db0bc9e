"""Restarts the members of a group one at a time, so that it keeps its majority."""
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from . import services
from .machine import Failure, Machine
from .steps import Step, holds_soon, wait_until


class Role(Enum):
    ABSENT = auto()  # stopped, or not counting toward a majority
    FOLLOWER = auto()
    LEADER = auto()


@dataclass(frozen=True)
class Group:
    title: str  # of a member
    unit: str
    reads: Sequence[str]  # the files whose change makes a restart necessary
    ask: Callable[[Machine], Role]

    def role(self, machine: Machine) -> Role:
        try:
            return self.ask(machine)
        except Failure:
            return Role.ABSENT

    def joins_soon(self, machine: Machine) -> bool:
        return holds_soon(lambda: self.ask(machine) != Role.ABSENT)

    def wait_for(self, machine: Machine) -> None:
        wait_until(f"{self.title} of {machine.name} has joined its group", lambda: self.ask(machine) != Role.ABSENT,
                   advice=f"See `journalctl -u {self.unit}` there.")

    def wait_step(self, machine: Machine) -> Step:
        return Step(machine, f"wait for {self.title}", lambda: self.wait_for(machine))

    def guarded_step(self, machine: Machine, members: Sequence[Machine]) -> Step:
        """Asks the other members just before the restart, since one may have failed during this run."""
        start = services.start_step(machine, self.unit, self.reads)

        def restart() -> None:
            for other in members:
                if other is not machine:
                    self.wait_for(other)
            start.do()

        return replace(start, do=restart)

    def restart_steps(self, members: Sequence[Machine]) -> Iterator[Step]:
        """Starts the members that are stopped, and restarts those whose files have changed."""
        roles = {machine: self.role(machine) for machine in members}

        # During an election all members seem absent. Let it end, or they would all be restarted together.
        outdated = [machine for machine in members if services.is_outdated(machine, self.unit, self.reads)]
        if sum(roles[machine] == Role.ABSENT for machine in outdated) > 1:
            holds_soon(lambda: all(self.ask(machine) != Role.ABSENT for machine in outdated))
            roles = {machine: self.role(machine) for machine in members}

        # Start all absent members before waiting for any: without a majority, none can join alone.
        absent = [machine for machine in members if roles[machine] == Role.ABSENT]
        yield from (services.start_step(machine, self.unit, self.reads) for machine in absent)
        yield from map(self.wait_step, absent)

        # Restart the leader last, so that there is only one election.
        for role in Role.FOLLOWER, Role.LEADER:
            for machine in members:
                if roles[machine] == role:
                    yield self.guarded_step(machine, members)
                    yield self.wait_step(machine)
