"""Give the place of a dead or living server to a new machine, through ssh.

The old server leaves before the new one joins, so no group ever has more members than its quorum was chosen for. This
machine's ZK_ENDPOINTS changes last, and so shows whether a replacement under a new name is complete.
"""
import argparse
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from .. import states
from ..base import checks, client, credentials, services, settings
from ..base.machine import Failure, Machine
from ..base.paths import LIBPROCESS_PORT, MASTER_PORT, SCHEDULER_SETTINGS
from ..base.steps import Step, perform, say, wait_until
from ..features import edge, proxies
from . import add_servers, fitness, master_group, schedulers, server_lists, zookeeper
from .inventory import AGENT, MASTER, SCHEDULER, SCHEDULERS, Cluster, resolve, urls_of
from .master_group import Growth
from .zookeeper import DEBIAN_UNIT, ENSEMBLE


@dataclass(frozen=True)
class Replacement:
    old: Machine  # is `new` if the name stays
    new: Machine
    can_stop_old: bool  # it is another machine, and ssh reaches it
    staying: list[Machine]  # the other servers, this one first
    names: list[str]  # of all servers afterwards
    agents: dict[str, Machine]
    edges: list[Machine]  # without the old and the new one

    @property
    def servers(self) -> list[Machine]:
        return [*self.staying, self.new]

    @property
    def growth(self) -> Growth:
        return Growth(self.names, list(self.agents), [machine.name for machine in self.edges])


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("old", metavar="OLD", help="the server that goes")
    parser.add_argument("new", nargs="?", metavar="NEW",
                        help="a machine with Mesos, zookeeper and our packages; by default one with the old name")
    fitness.add_without_option(parser)


# ---------------- checks ----------------

def name_problems(cluster: Cluster, old: Machine, new: Machine) -> Iterator[str]:
    names = cluster.server_names()
    if not master_group.has_group(cluster):
        yield "it is the only server. Use `aurora-setup add-servers`, or `aurora-setup restore` on a new machine."
    elif cluster.here in (old, new):
        yield "it cannot replace or be replaced by a command that runs on it. Run this on a server that stays."
    elif old.name not in names and new.name not in names:
        yield f"{old.name} is none of its cluster's servers, which are {', '.join(names)}."
    elif old is not new and old.name in names and new.name in names:
        yield f"{new.name} is a server already. Name a new machine."


def plan(cluster: Cluster, old: Machine, new: Machine, without: list[str]) -> Replacement:
    staying = [machine for machine in cluster.servers() if machine not in (old, new)]
    checks.require({machine: [fitness.needed_server(machine)] for machine in staying}
                   | {new: [checks.systemd(new)]})

    # The old name may lead to the new machine, if that has taken over its address.
    can_stop_old = old is not new and old.is_reachable() and cluster.address_of(old) != cluster.address_of(new)

    # The agent of a dead server has died with it.
    agents = {name: machine for name, machine in cluster.agent_machines(without).items()
              if machine is not old or ((can_stop_old or old is new) and services.is_enabled(old, AGENT))}
    names = [new.name if name == old.name else name for name in cluster.server_names()]
    edges = cluster.edge_machines(staying, [*without, old.name, new.name])
    return Replacement(old, new, can_stop_old, staying, names, agents, edges)


def free_number(cluster: Cluster, r: Replacement) -> str:
    """The old server's number in ZooKeeper."""
    free = zookeeper.listed(cluster.here).keys() - set(map(zookeeper.number_of, r.staying))
    if len(free) != 1:
        raise Failure(f"{zookeeper.CONFIG} does not list exactly the cluster's servers. Correct it first.")
    return free.pop()


def old_server_problems(cluster: Cluster, r: Replacement) -> Iterator[str]:
    """One that runs on would be a member too many, with which two majorities could form."""
    host = zookeeper.listed(cluster.here)[free_number(cluster, r)]
    if r.can_stop_old or cluster.address_of(r.new) in resolve(cluster.here, host):
        return
    if any(fitness.accepts(cluster.here, host, port) for port in (MASTER_PORT, LIBPROCESS_PORT)):
        yield f"the old server still runs at {host}, and ssh does not reach it there. Turn it off first."


def check(cluster: Cluster, r: Replacement) -> None:
    found: dict[Machine, list[Iterable[str]]] = defaultdict(list)
    found[cluster.here] += [schedulers.source_problems(cluster.here), old_server_problems(cluster, r)]
    found[r.new].append(add_servers.server_problems(cluster, r.new, r.growth))
    if r.can_stop_old:
        found[r.old].append(fitness.no_other_run(r.old))
    for machine in r.staying:
        found[machine].append(server_lists.member_problems(machine))
    for machine in r.agents.values():
        found[machine].append(add_servers.agent_problems(cluster, machine))
    for machine in r.edges:
        found[machine] += [fitness.member(machine), edge.package_problems(machine)]
    checks.require(found)
    add_servers.check_network(cluster, r.growth, found)


# ---------------- steps ----------------

def stop_step(machine: Machine, unit: str) -> Step:
    return Step(machine, f"stop and disable {unit}", lambda: machine.run("systemctl", "disable", "--now", unit),
                lambda: not services.is_enabled(machine, unit) and not services.is_active(machine, unit))


def zookeeper_steps(cluster: Cluster, r: Replacement) -> Iterator[Step]:
    """The others admit the new member by the old one's number, even before their restart."""
    number = free_number(cluster, r)
    members = {zookeeper.number_of(machine): cluster.address_of(machine) for machine in r.staying}
    members[number] = cluster.address_of(r.new)

    yield from zookeeper.member_steps(r.new, members, number)
    for machine in r.staying:
        yield from zookeeper.member_steps(machine, members)
    yield from zookeeper.restart_steps(r.servers)


def take_vote(cluster: Cluster, r: Replacement) -> bool:
    """Returns whether the new scheduler has the old one's vote, which the group may also pass on by itself."""
    replicas = cluster.replicas()
    new = [x for x in replicas if x["name"].rpartition(":")[0] == r.new.name and x["state"] != "DOWN"]
    lost = [x for x in replicas if x["name"].rpartition(":")[0] in ("", r.old.name) and x["state"] == "DOWN"]
    if not new or new[0]["voter"]:
        return bool(new)
    if lost:
        client.admin(cluster.here, "replica", "replace", lost[0]["id"], new[0]["id"])
    elif sum(x["voter"] for x in replicas) < len(r.names):
        client.admin(cluster.here, "replica", "add", new[0]["id"])
    return False


def new_scheduler_steps(cluster: Cluster, r: Replacement) -> Iterator[Step]:
    yield from schedulers.copy_steps(cluster, r.new)
    yield settings.step(r.new, SCHEDULER_SETTINGS, {"LIBPROCESS_IP": cluster.address_of(r.new)})
    yield r.growth.roster(cluster).scheduler_step(r.new)
    yield services.start_step(r.new, SCHEDULER, SCHEDULERS.reads)
    yield Step(r.new, "give its scheduler the old one's vote", lambda: wait_until(
        f"the scheduler of {r.new.name} votes", lambda: take_vote(cluster, r),
        advice=f"See `aurora_admin replica list`, and `journalctl -u {SCHEDULER}` there."))
    yield SCHEDULERS.wait_step(r.new)


def edge_steps(cluster: Cluster, r: Replacement) -> Iterator[Step]:
    """The old edge serves until the new one does."""
    if services.is_enabled(cluster.here, edge.UNIT):
        yield from proxies.steps(r.new, proxies.trusted_by(cluster.here))
        yield from edge.steps(r.new, urls_of(r.names))
    for machine in r.edges:
        yield from edge.follow_steps(machine, urls_of(r.names))
    if r.can_stop_old:
        yield stop_step(r.old, edge.UNIT)
    if r.old is not r.new:
        yield edge.forget_step(cluster.here, r.old.name)


def steps(cluster: Cluster, r: Replacement) -> Iterator[Step]:
    roster = r.growth.roster(cluster)
    yield states.begin_step(cluster.here, "replace-server", *dict.fromkeys([r.old.name, r.new.ssh or r.new.name]))
    yield from cluster.remember_steps(r.new.name, r.new)
    yield from add_servers.credential_steps(cluster, r.new)
    yield credentials.login_step(r.names)
    yield from (add_servers.login_step(machine, r.names) for machine in r.servers[1:])

    if r.can_stop_old:
        yield from (stop_step(r.old, unit) for unit in (SCHEDULER, MASTER, ENSEMBLE.unit, DEBIAN_UNIT))
        yield from map(ENSEMBLE.wait_step, r.staying)
    yield from zookeeper_steps(cluster, r)
    yield from roster.master_steps(r.servers)
    yield from new_scheduler_steps(cluster, r)
    yield from edge_steps(cluster, r)
    yield from roster.agent_steps(r.agents)

    yield from map(roster.scheduler_step, reversed(r.staying))
    yield from SCHEDULERS.restart_steps(r.servers)


def advise_on_agent(cluster: Cluster, old: Machine) -> None:
    """Mesos soon stops listing the agent of a dead server, but its volumes and its token remain."""
    if not old.is_reachable():
        say(f"If {old.name} was also an agent, run `aurora-setup remove-agent --dead {old.name}`.")
    elif old in cluster.agent_machines([]).values():
        say(f"{old.name} is still an agent, and may have data. First run `aurora-setup remove-agent {old.name}`.")


def run(options: argparse.Namespace) -> None:
    cluster = Cluster()
    checks.require({cluster.here: [cluster.problems(), zookeeper.port_problems(cluster, cluster.here)]})
    new, old = cluster.machine(options.new or options.old), cluster.machine(options.old)
    checks.require({cluster.here: [name_problems(cluster, old, new)]})

    if old.name in cluster.server_names():
        checks.require({cluster.here: [client.leader_problems(cluster.here)]})
        replacement = plan(cluster, old, new, options.without)
        check(cluster, replacement)
        perform(steps(cluster, replacement), options.dry_run)
        if cluster.has_lost_agents(replacement.servers):
            say("\nWarning: agents that Mesos has lost are left out. If one returns, run `aurora-setup add-agent` "
                "for it.")
    else:
        say(f"{new.name} is a server already, and {old.name} is none.")
        perform(SCHEDULERS.restart_steps(cluster.servers()), options.dry_run)
    if options.dry_run:
        return

    perform(states.end_steps(cluster.servers(), "replace-server"), dry_run=False)

    say(f"\n{client.admin(cluster.here, 'replica', 'list')}")
    say(f"Name {new.name} in the DNS records of your sites, and in clients and monitoring on other machines.")
    if old is not new:
        advise_on_agent(cluster, old)
    say("The old machine has the cluster's keys, and must never rejoin. Erase its disk, or run "
        "`aurora-setup rotate-credentials`.")
    for name in options.without:
        say(f"When {name} is back, run `aurora-setup replace-server {new.name}`, which tells it of the new server.")
