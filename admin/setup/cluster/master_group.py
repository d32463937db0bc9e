"""Replaces a single Mesos master by a group, while the tasks keep running.

A group cannot take over the registry of a single master, so it begins without agents, and would report the tasks of
each absent one as lost. Therefore no scheduler runs until all are back. Meanwhile no service knows the cluster's
machines, so aurora-setup keeps a record of them. It does so too while three servers become five.
"""
import json
from collections.abc import Iterator
from dataclasses import asdict, dataclass

from .. import states
from ..base import services, settings
from ..base.machine import Machine
from ..base.paths import MESOS_SETTINGS, SCHEDULER_SETTINGS
from ..base.steps import Step, file_step
from . import zookeeper
from .inventory import AGENT, MASTER, SCHEDULER, Cluster, has_log
from .server_lists import Roster

REGISTRY = "/var/lib/aurora-mesos-master/replicated_log"


@dataclass(frozen=True)
class Growth:
    """The names of all machines of the grown cluster."""
    servers: list[str]
    agents: list[str]
    edges: list[str]

    def roster(self, cluster: Cluster) -> Roster:
        return Roster(cluster, self.servers)


def recorded(machine: Machine) -> Growth | None:
    names = states.recorded_growth(machine)
    return Growth(**names) if names else None


def record_step(machine: Machine, growth: Growth) -> Step:
    return file_step(machine, states.GROWTH, json.dumps(asdict(growth)).encode())


def has_group(cluster: Cluster) -> bool:
    """This setting changes last."""
    return cluster.setting("MESOS_MASTER").startswith("zk://")


def stop_step(machine: Machine) -> Step:
    """The unit is disabled too, so that a reboot does not start it early."""
    return Step(machine, f"stop {SCHEDULER} until all agents are back",
                lambda: machine.run("systemctl", "disable", "--now", SCHEDULER))


def master_steps(cluster: Cluster, machine: Machine, roster: Roster) -> Iterator[Step]:
    def is_member() -> bool:
        return settings.read(machine, MESOS_SETTINGS).get("MASTER", "").startswith("zk://")

    # The registry is removed only before the settings change, so never that of a member.
    if machine is cluster.here:
        yield Step(machine, "stop the single master, and remove its list of agents",
                   lambda: machine.sh(f'systemctl stop {MASTER}; rm -rf "$1"; sync -f /var/lib', REGISTRY), is_member)
    yield roster.mesos_step(machine)
    yield services.start_step(machine, MASTER, [MESOS_SETTINGS])


def steps(cluster: Cluster, growth: Growth) -> Iterator[Step]:
    here, roster = cluster.here, growth.roster(cluster)
    servers = roster.servers
    # A cluster that was set up by hand may have several schedulers on its one master.
    schedulers = [*(machine for machine in servers if machine is not here and has_log(machine)), here]

    if not here.exists(states.GROWTH):
        yield zookeeper.protect_step(here)
        yield record_step(here, growth)
    yield from map(stop_step, schedulers)
    for machine in servers:
        yield from master_steps(cluster, machine, roster)

    for machine in map(cluster.machine, growth.agents):
        yield roster.mesos_step(machine)
        yield services.start_step(machine, AGENT, [MESOS_SETTINGS])
    for name in growth.agents:
        yield cluster.connected_step(name, f"To give up its tasks, add `--without {name}`.")

    for machine in schedulers:
        yield settings.step(machine, SCHEDULER_SETTINGS, roster.scheduler_values())
