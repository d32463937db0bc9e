"""Turn this server into one of three or five, or three into five, through ssh."""
import argparse
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator

from .. import states
from ..base import checks, client, credentials, paths, services, settings
from ..base.machine import Failure, Home, Machine, text_of
from ..base.steps import Step, perform, say
from ..features import edge, proxies
from . import fitness, master_group, schedulers, server_lists, zookeeper
from .inventory import AGENT_PORT, BUNDLE_KINDS, MASTER, RESOLVER, SCHEDULER, Cluster, in_bundle, urls_of
from .master_group import Growth
from .zookeeper import CLIENT_PORT, ELECTION_PORT, QUORUM_PORT

GROUP_SIZES = 3, 5
SERVER_PORTS = paths.MASTER_PORT, paths.LIBPROCESS_PORT, paths.HTTPS_PORT


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("hosts", nargs="+", metavar="HOST", help="a machine with Mesos, zookeeper and our packages")
    parser.add_argument("--without", action="append", default=[], metavar="HOST",
                        help="leave out an agent or edge that is down, whose tasks are then replaced; may be repeated")


def is_growing(cluster: Cluster, growth: Growth) -> bool:
    """Whether a group becomes larger."""
    return master_group.has_group(cluster) and len(growth.servers) > len(cluster.server_names())


def plan(cluster: Cluster, options: argparse.Namespace) -> Growth:
    growth = master_group.recorded(cluster.here)
    known = growth.servers if growth else cluster.server_names()
    new = {machine.name for machine in map(cluster.machine, options.hosts) if machine is not cluster.here} - set(known)
    servers = [*known, *sorted(new)]

    if growth and new:
        raise Failure(f"`aurora-setup add-servers {' '.join(known[1:])}` has not finished. Run it again first.")
    if new and cluster.setting("ZK_ENDPOINTS") and not (master_group.has_group(cluster) and len(known) == 3):
        raise Failure(f"this cluster has its servers already: {', '.join(known)}. To replace one, use "
                      "`aurora-setup replace-server`.")
    if len(servers) not in GROUP_SIZES:
        count = "two or four other" if len(known) == 1 else "two new"
        raise Failure(f"name {count} machines, since a majority must outlast a failure (got {len(new)})")

    growth = growth or Growth(servers, sorted(cluster.agents()), cluster.edges())
    if unknown := set(options.without) - {*growth.agents, *growth.edges}:
        say(f"{', '.join(sorted(unknown))}: no such agent or edge is known, so --without changes nothing")
    return Growth(growth.servers, [name for name in growth.agents if name not in options.without],
                  [name for name in growth.edges if name not in options.without])


# ---------------- checks ----------------

def new_server_problems(cluster: Cluster, machine: Machine) -> Iterator[str]:
    here = cluster.here
    yield from fitness.same_cluster(cluster, machine)
    yield from fitness.own_address(machine, cluster.address_of(machine))
    yield from schedulers.problems(here, machine)
    if services.is_enabled(here, edge.UNIT):
        yield from edge.problems(machine)

    host_name = machine.run("uname", "-n")
    if host_name != machine.name and "hostname" not in settings.flags(here):
        yield f"its scheduler would advertise the host name {host_name}. Use that name, or change it with hostnamectl."

    own = settings.read(machine, paths.MESOS_SETTINGS)
    if own.get("MASTER_FLAGS", "").split() != cluster.mesos_setting("MASTER_FLAGS").split():
        yield f"its MASTER_FLAGS in {paths.MESOS_SETTINGS} differ from those of {here.name}. Make them the same."
    is_member = own.get("MASTER", "").startswith("zk://") or zookeeper.listed(machine)
    if machine.exists(master_group.REGISTRY) and not is_member:
        yield f"it has run a master of its own. If nothing uses that, stop {MASTER} and remove {master_group.REGISTRY}."


def server_problems(cluster: Cluster, machine: Machine, growth: Growth) -> Iterator[str]:
    yield from zookeeper.problems(cluster, machine, growth.servers)
    yield from fitness.scheduler_and_master(machine)
    if machine is not cluster.here:
        yield from new_server_problems(cluster, machine)
        return

    yield from schedulers.source_problems(machine)
    if re.search("--(work_dir|zk|quorum)=", cluster.mesos_setting("MASTER_FLAGS")):
        yield "its MASTER_FLAGS set what a group must change. Follow docs/reference/cluster-by-hand.md instead."


def agent_problems(cluster: Cluster, machine: Machine) -> Iterator[str]:
    yield from fitness.member(machine)
    yield from checks.clock(machine)
    yield from fitness.same_cluster(cluster, machine)
    fitness.command_of(machine, "agent")  # fails if it could not start again


def network_problems(cluster: Cluster, machine: Machine, servers: dict[str, str],
                     agents: dict[str, str]) -> Iterator[str]:
    """servers, agents: their addresses, by name."""
    own = {str(address.ip) for _, address in fitness.interfaces(machine)}
    is_server, is_agent = (not own.isdisjoint(addresses.values()) for addresses in (servers, agents))

    ports = [paths.HTTPS_PORT]
    if is_agent:
        ports = [*SERVER_PORTS, cluster.dns_port(), CLIENT_PORT]
    if is_server:
        ports = sorted({*ports, *SERVER_PORTS, CLIENT_PORT, QUORUM_PORT, ELECTION_PORT})

    targets = [(name, ip, ports) for name, ip in servers.items()]
    if is_server and machine is not cluster.here:
        targets += [(name, ip, [AGENT_PORT]) for name, ip in agents.items()]
    for name, ip, its_ports in targets:
        if ip not in own:
            yield from fitness.knows(machine, name, ip)
            yield from fitness.reaches(machine, ip, its_ports)


def check(cluster: Cluster, growth: Growth) -> None:
    # The run that wrote the record has made all checks. Now the scheduler may be stopped, so only a machine that cannot
    # be reached may delay the rest.
    if cluster.here.exists(states.GROWTH):
        checks.require({m: [fitness.member(m)] for m in map(cluster.machine, growth.agents + growth.edges)}
                       | {m: [fitness.needed_server(m)] for m in map(cluster.machine, growth.servers)})
        return

    found: dict[Machine, list[Iterable[str]]] = defaultdict(list)
    for machine in map(cluster.machine, growth.servers):
        found[machine].append(server_problems(cluster, machine, growth))
    for machine in cluster.servers() if is_growing(cluster, growth) else []:
        found[machine] += [fitness.needed_server(machine), server_lists.member_problems(machine)]
    for machine in map(cluster.machine, growth.agents):
        found[machine].append(agent_problems(cluster, machine))
    for machine in map(cluster.machine, growth.edges):
        found[machine] += [fitness.member(machine), edge.package_problems(machine)]
    checks.require(found)
    check_network(cluster, growth, found)


def check_network(cluster: Cluster, growth: Growth, machines: Iterable[Machine]) -> None:
    servers, agents = ({name: cluster.address_of(cluster.machine(name)) for name in names}
                       for names in (growth.servers, growth.agents))
    checks.require({machine: [network_problems(cluster, machine, servers, agents)] for machine in machines})


# ---------------- steps ----------------

class Account(Machine):
    """Another machine with only the rights of the user as whom the caller logs in there."""

    def __init__(self, machine: Machine) -> None:
        assert machine.ssh
        super().__init__(machine.ssh)
        self.user = Home().sh('ssh -G "$1" | sed -n "s/^user //p"', machine.ssh)

    def command_line(self, *argv: str) -> list[str]:
        return super().command_line("runuser", "-u", self.user, "--", *argv)


def login_step(machine: Machine, hosts: list[str]) -> Step:
    account = Account(machine)
    return credentials.account_login_step(account, account.user, hosts)


def credential_steps(cluster: Cluster, machine: Machine) -> Iterator[Step]:
    """A server gets the agents' bundle too, so that it can add them when the first one is gone."""
    yield from (cluster.bundle_step(machine, kind) for kind in BUNDLE_KINDS)
    yield Step(machine, f"write {paths.CA}", lambda: machine.run(paths.MAKE_BUNDLES, paths.BUNDLES),
               lambda: text_of(machine.read(paths.CA) or b"") == in_bundle(machine, "scheduler", "trusted.pem"))


def scheduler_steps(cluster: Cluster, others: list[Machine], growth: Growth) -> Iterator[Step]:
    here = cluster.here
    for machine in [here, *(other for other in others if schedulers.has_settings(cluster, other))]:
        yield services.start_step(machine, SCHEDULER)
    yield client.ready_step(here)
    for machine in others:
        yield from schedulers.join_steps(cluster, machine)

    # A resolver forgets the names of jobs in a restart, so it gets one only while schedulers answer. It must know them
    # all before this one stops again.
    for machine in map(cluster.machine, growth.agents):
        yield services.start_step(machine, RESOLVER, [paths.MESOS_SETTINGS])
    for machine in map(cluster.machine, growth.edges):
        if services.is_enabled(machine, edge.UNIT):
            yield from edge.follow_steps(machine, urls_of(growth.servers))

    for machine in [*others, here]:
        yield growth.roster(cluster).scheduler_step(machine)
        yield from cluster.restart_steps(machine)


def group_steps(cluster: Cluster, growth: Growth) -> Iterator[Step]:
    """Adds masters to their group: new servers, or one that was installed anew. The others first get the new quorum,
    so that no two majorities can form."""
    roster = growth.roster(cluster)
    yield from roster.master_steps([machine for machine in roster.servers if services.is_enabled(machine, MASTER)])
    yield from roster.master_steps(roster.servers)
    yield from roster.agent_steps({name: cluster.machine(name) for name in growth.agents})


def steps(cluster: Cluster, growth: Growth) -> Iterator[Step]:
    servers = growth.roster(cluster).servers
    others = [machine for machine in servers if machine is not cluster.here]

    # A run that continues takes these steps too, since a new server may have been installed again meanwhile.
    yield credentials.login_step(growth.servers)
    for machine in others:
        yield from cluster.remember_steps(machine.name, machine)
        yield from credential_steps(cluster, machine)
        yield login_step(machine, growth.servers)
    if is_growing(cluster, growth):
        yield master_group.record_step(cluster.here, growth)
    yield from zookeeper.steps(cluster, servers)

    if master_group.has_group(cluster):
        yield from group_steps(cluster, growth)
    else:
        yield from master_group.steps(cluster, growth)
    yield from scheduler_steps(cluster, others, growth)

    for machine in others:
        if services.is_enabled(cluster.here, edge.UNIT) and not services.is_enabled(machine, edge.UNIT):
            yield from proxies.steps(machine, proxies.trusted_by(cluster.here))
            yield from edge.steps(machine, urls_of(growth.servers))
    yield states.removal_step(cluster.here, states.GROWTH)


def run(options: argparse.Namespace) -> None:
    cluster = Cluster()
    checks.require({cluster.here: [cluster.problems(), zookeeper.port_problems(cluster, cluster.here)]})
    try:
        growth = plan(cluster, options)
        check(cluster, growth)
        perform(steps(cluster, growth), options.dry_run)
    finally:
        if cluster.here.exists(states.GROWTH) and not services.is_enabled(cluster.here, SCHEDULER):
            say("\nTasks keep running, but the scheduler stays stopped until this command has been run again. Do not "
                "start it yourself: it would replace the tasks of each agent that is not back yet.")

    if not options.dry_run:
        say(f"\n{client.admin(cluster.here, 'replica', 'list')}")
        say("Add the new servers to the DNS records of your sites, and to clients and monitoring on other machines.")
