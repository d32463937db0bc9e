"""How the machines of a cluster know its servers: the settings that list them, and the restarts that apply those."""
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from ..base import services, settings
from ..base.machine import Failure, Machine
from ..base.paths import MESOS_SETTINGS, SCHEDULER_SETTINGS
from ..base.steps import Step
from . import fitness
from .inventory import AGENT, MASTERS, RESOLVER, SCHEDULERS, Cluster, master_quorum
from .zookeeper import CLIENT_PORT, ENSEMBLE


def without_login(masters: str) -> str:
    """Agents only read ZooKeeper, and their tasks can read their settings."""
    return re.sub(r"^zk://.*@", "zk://", masters)


def own_list(agent: Machine, server_names: Sequence[str]) -> dict[str, str]:
    """An agent's resolver asks the hosts in MASTER, unless it has this setting."""
    return {"SCHEDULERS": ",".join(server_names)} if settings.read(agent, MESOS_SETTINGS).get("SCHEDULERS") else {}


def member_problems(machine: Machine) -> Iterator[str]:
    """Of a server that must be in its groups while the others restart."""
    fitness.command_of(machine, "master")  # fails if it could not start again
    for group in ENSEMBLE, MASTERS, SCHEDULERS:
        if not group.joins_soon(machine):
            yield (f"{group.title} is not in its group, which cannot spare a second member. Run "
                   f"`aurora-setup init --mesos`, and see `journalctl -u {group.unit}` there.")


@dataclass(frozen=True)
class Roster:
    cluster: Cluster
    names: Sequence[str]  # of all servers

    @property
    def servers(self) -> list[Machine]:
        return [self.cluster.machine(name) for name in self.names]

    @property
    def quorum(self) -> str:
        return str(len(self.names) // 2 + 1)

    def endpoints(self, hosts: Sequence[str]) -> str:
        return ",".join(f"{host}:{CLIENT_PORT}" for host in hosts)

    def url(self, present: str, hosts: Sequence[str]) -> str:
        """Keeps the login and the path of the present one."""
        parts = re.fullmatch(r"(zk://(?:.*@)?)[^/@]+(/.*)", present)
        start, path = parts.groups() if parts else ("zk://", "/mesos")
        return start + self.endpoints(hosts) + path

    def mesos_step(self, machine: Machine) -> Step:
        """Mesos gets addresses, since it reaches no ZooKeeper server while the name of one is missing in DNS."""
        masters = self.url(self.cluster.mesos_setting("MASTER"), list(map(self.cluster.address_of, self.servers)))
        values = {"MASTER": without_login(masters)}
        if machine in self.servers:
            values = {"MASTER": masters, "IP": self.cluster.address_of(machine), "QUORUM": self.quorum}
        return settings.step(machine, MESOS_SETTINGS, values | own_list(machine, self.names))

    def scheduler_values(self) -> dict[str, str]:
        """Without the quorum, which must wait for the new schedulers' votes."""
        return {"ZK_ENDPOINTS": self.endpoints(self.names),
                "MESOS_MASTER": self.url(self.cluster.setting("MESOS_MASTER"), self.names)}

    def scheduler_step(self, machine: Machine) -> Step:
        return settings.step(machine, SCHEDULER_SETTINGS, self.scheduler_values() | {"QUORUM_SIZE": self.quorum})

    def quorum_step(self, machine: Machine) -> Step:
        def check() -> None:
            running = master_quorum(machine)
            if running < int(self.quorum):
                raise Failure(f"the master of {machine.name} runs with a quorum of {running}, but {len(self.names)} "
                              f"servers need {self.quorum}. Remove what overrides QUORUM there, and run this "
                              "command again.")

        return Step(machine, "check the quorum of its master", check)

    def master_steps(self, servers: Sequence[Machine]) -> Iterator[Step]:
        """A new master fetches the registry from the others, which restart only when it has that."""
        yield from map(self.mesos_step, servers)
        yield from replace(MASTERS, reads=[MESOS_SETTINGS]).restart_steps(servers)
        yield from map(self.quorum_step, servers)

    def agent_steps(self, agents: Mapping[str, Machine]) -> Iterator[Step]:
        yield from (self.cluster.connected_step(name) for name in agents if services.is_active(agents[name], AGENT))
        for name, machine in agents.items():
            yield from self.cluster.remember_steps(name, machine)
            yield self.mesos_step(machine)
            yield services.start_step(machine, RESOLVER, [MESOS_SETTINGS])
            yield services.start_step(machine, AGENT, [MESOS_SETTINGS])
            yield self.cluster.connected_step(name)
