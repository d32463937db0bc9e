"""Add machines that run tasks to this server's cluster, through ssh."""
import argparse
import re
from collections.abc import Iterator
from dataclasses import dataclass

from ..base import checks, client, services, settings, versions
from ..base.client import call_leader
from ..base.machine import Machine, bash
from ..base.paths import BUNDLES, HTTPS_PORT, LIBPROCESS_PORT, MASTER_PORT, MESOS_SETTINGS, SCHEDULER_SETTINGS
from ..base.steps import Step, perform, say
from ..features import addresses, closed
from . import fitness, server_lists, zookeeper
from .inventory import AGENT, AGENT_PORT, RESOLVER, Cluster, resolve, work_dir_of

BUNDLE = f"{BUNDLES}/agent"
STORAGE = "/var/lib/aurora-storage"
TASK_PORTS = "31000-32000"  # the last range of the default PORTS

# Accepts connections at the address $1 and the ports $2..., for half a minute at most. Prints the process id.
LISTEN = """
ports=("${@:2}")
timeout 30 systemd-socket-activate --accept "${ports[@]/#/--listen=$1:}" true &>/dev/null &
echo $!
for _ in {1..50}; do [[ ! $(ss -Hltn sport "${ports[-1]}") ]] || break; sleep 0.1; done
"""
# Prints those of the ports $2... of the host $1 that accept no connection.
CLOSED = """
for port in "${@:2}"; do timeout 10 bash -c ': <"/dev/tcp/$0/$1"' "$1" "$port" || echo "$port" & done
wait
"""
# These print the frameworks of the running executors, and the volumes in the work directory $1.
FRAMEWORKS = "grep -shz ^MESOS_FRAMEWORK_ID= /proc/[0-9]*/environ | tr '\\0' '\\n' | cut -d= -f2 || true"
VOLUMES = '[[ ! -d $1/agent/volumes/roles ]] || find "$1/agent/volumes/roles" -mindepth 2 -maxdepth 2 -printf "%f\\n"'


@dataclass(frozen=True)
class Agent:
    machine: Machine
    ip: str
    name: str  # in Mesos
    has_run: bool


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("hosts", nargs="+", metavar="HOST", help="a machine with Mesos and the package aurora-mesos")
    parser.add_argument("--no-probe", action="store_true", help="do not try the features of jobs on them")


def describe(cluster: Cluster, machine: Machine) -> Agent:
    own, ip = settings.read(machine, MESOS_SETTINGS), cluster.address_of(machine)
    has_run = machine.exists(f"{work_dir_of(machine)}/agent/meta/slaves/latest")

    # Two kinds keep the default name, their address. An agent that has run would not start under another, and on a
    # server the host name often stands for the loopback.
    default = ip if has_run or machine in cluster.servers() else machine.name
    return Agent(machine, ip, own.get("NAME") or default, has_run)


def cluster_problems(cluster: Cluster) -> Iterator[str]:
    found = list(cluster.problems())
    yield from found
    if not found and not client.is_ready(cluster.here):
        yield "its scheduler does not respond. See `journalctl -u 'aurora-*'`."


def task_port_warnings(cluster: Cluster, agent: Agent) -> Iterator[str]:
    """Tries both ends of the range. Something must listen there, since a firewall may reject as a closed port does."""
    # The tasks of a running agent may need those ports, and edges report the ones that they cannot reach.
    if services.is_active(agent.machine, AGENT):
        return
    ranges = re.findall(r"\d+-\d+", settings.read(agent.machine, MESOS_SETTINGS).get("PORTS", "")) or [TASK_PORTS]
    chosen = TASK_PORTS if TASK_PORTS in ranges else ranges[-1]
    ports = [port for port in dict.fromkeys(chosen.split("-")) if not agent.machine.run("ss", "-Hltn", "sport", port)]
    if not ports:
        return

    listener = agent.machine.sh(LISTEN, agent.ip, *ports)
    closed = cluster.here.sh(CLOSED, agent.ip, *ports)
    has_listened = agent.machine.succeeds(*bash('kill "$1"', listener))
    if closed and has_listened:
        yield (f"{cluster.here.name} cannot reach {agent.ip} on the ports of tasks, {chosen}, so no edge can pass "
               "requests to them. Open them in the firewall, for all servers and agents.")


def network_problems(cluster: Cluster, agent: Agent) -> Iterator[str]:
    yield from fitness.own_address(agent.machine, agent.ip)
    yield from fitness.knows(cluster.here, agent.name, agent.ip)
    yield from fitness.reaches(cluster.here, agent.ip, [AGENT_PORT])

    ports = [MASTER_PORT, LIBPROCESS_PORT, HTTPS_PORT, cluster.dns_port()]
    ports += sorted(zookeeper.ports_in(cluster.setting("ZK_ENDPOINTS")))
    yield from fitness.reaches(agent.machine, cluster.ip, ports)

    # The other servers are not contacted, so that an agent can be added while one is down.
    for name in cluster.server_names():
        ips = [cluster.ip] if name == cluster.name else resolve(cluster.here, name)
        if ips and agent.ip not in ips:
            yield from fitness.knows(agent.machine, name, ips[0])


def has_run_our_tasks(cluster: Cluster, machine: Machine) -> bool:
    """As has an agent that was away during a restore or a rotation."""
    frameworks = cluster.ask("GET_FRAMEWORKS").get("frameworks", [])
    ids = [framework["framework_info"]["id"]["value"] for framework in frameworks if framework.get("connected")]
    return any(machine.exists(f"{work_dir_of(machine)}/agent/meta/slaves/latest/frameworks/{id}") for id in ids)


def foreign_contents(cluster: Cluster, machine: Machine) -> list[str]:
    """Of a machine that has not run our tasks."""
    volumes = set(machine.sh(VOLUMES, work_dir_of(machine)).split())
    if volumes:
        volumes -= {volume["id"] for volume in call_leader(cluster.here, "listVolumes")["volumesResult"]["volumes"]}
    return [kind for kind, found in (("tasks", machine.sh(FRAMEWORKS)), ("volumes", volumes)) if found]


def origin_problems(cluster: Cluster, agent: Agent) -> Iterator[str]:
    """The tasks of another cluster would run beside ours, and its volumes would be in no list."""
    machine = agent.machine
    if fitness.has_our_bundle(cluster, machine) or (agent.has_run and has_run_our_tasks(cluster, machine)):
        return

    if contents := foreign_contents(cluster, machine):
        yield (f"it has {' and '.join(contents)} of another cluster. If that has lost its servers, `aurora-setup "
               "restore` adopts them. Otherwise run `aurora-setup remove-agent` in that cluster, or install the "
               "machine anew.")
        return
    yield from fitness.same_cluster(cluster, machine)
    if agent.has_run and not machine.exists(BUNDLE) and services.is_active(machine, AGENT):
        yield f"it is an agent of another cluster. Stop {AGENT}."


def fitness_problems(cluster: Cluster, machine: Machine) -> Iterator[str]:
    yield from fitness.agent(machine)
    yield from addresses.machine_problems(machine, addresses.present_range(cluster.here))
    if closed.is_closed(cluster.here):
        yield from closed.kernel_problems(machine)
    yield from network_problems(cluster, describe(cluster, machine))


def problems(cluster: Cluster, machine: Machine, checked: list[Agent]) -> Iterator[str]:
    """Appends the machine to `checked`."""
    yield from fitness_problems(cluster, machine)
    agent = describe(cluster, machine)
    yield from origin_problems(cluster, agent)
    for other in checked:
        if other.ip == agent.ip:
            yield f"it has the address of {other.machine.name}. Name each machine once."
    checked.append(agent)


def gets_storage(cluster: Cluster, agents: list[Agent]) -> bool:
    """Only the first agent of a cluster does. It stays so for a repeated run, which must finish the restarts."""
    if "shared_storage" in settings.flags(cluster.here):
        return False
    if cluster.setting("SHARED_STORAGE") not in ("", f"{STORAGE}@{agents[0].name}"):
        return False
    return cluster.agents().keys() <= {agent.name for agent in agents}


def activation_steps(cluster: Cluster, agent: Agent) -> Iterator[Step]:
    """remove-agent leaves the name drained. An agent that is only down for maintenance stays so."""
    if agent.has_run or agent.name in cluster.agents():
        return
    if "DRAIN" in client.admin(cluster.here, "host_status", f"--hosts={agent.name}"):
        yield Step(agent.machine, "end the drain of the agent that had its name",
                   lambda: client.aurora(cluster.here, "agent", "activate", "--detach", agent.name))


def resolver_values(server: Machine, agent: Machine) -> dict[str, str]:
    """A default is set only to replace an earlier entry, so that it does not replace the operator's own value."""
    entries = settings.own_entries(agent, MESOS_SETTINGS)
    return {name: value for name, value in settings.dns_values(server).items()
            if name in entries or value != settings.MESOS_DEFAULTS[name]}


def agent_steps(cluster: Cluster, agent: Agent, job_range: str) -> Iterator[Step]:
    values = {"MASTER": server_lists.without_login(cluster.mesos_setting("MASTER")), "IP": agent.ip}
    if agent.machine in cluster.servers():
        del values["MASTER"]
    if agent.name != agent.ip:
        values["NAME"] = agent.name
    values |= resolver_values(cluster.here, agent.machine)
    values |= server_lists.own_list(agent.machine, cluster.server_names())

    yield from cluster.remember_steps(agent.name, agent.machine)
    yield cluster.bundle_step(agent.machine, "agent")
    yield from activation_steps(cluster, agent)
    yield settings.step(agent.machine, MESOS_SETTINGS, values)
    yield from addresses.agent_steps(cluster.here, agent.machine, job_range)
    yield services.start_step(agent.machine, AGENT, [MESOS_SETTINGS, BUNDLE])
    yield services.start_step(agent.machine, RESOLVER, [MESOS_SETTINGS])


def steps(cluster: Cluster, agents: list[Agent], storage_servers: list[Machine]) -> Iterator[Step]:
    for machine in storage_servers:
        yield settings.step(machine, SCHEDULER_SETTINGS, {"SHARED_STORAGE": f"{STORAGE}@{agents[0].name}"})
        yield from cluster.restart_steps(machine)
    for agent in agents:
        yield from agent_steps(cluster, agent, addresses.present_range(cluster.here))
    for agent in agents:
        yield cluster.connected_step(agent.name)


def run(options: argparse.Namespace) -> None:
    cluster = Cluster()
    checks.require({cluster.here: [cluster_problems(cluster)]})

    agents: list[Agent] = []
    checks.require({machine: [problems(cluster, machine, agents)] for machine in map(cluster.machine, options.hosts)})
    storage_servers = cluster.servers() if gets_storage(cluster, agents) else []
    checks.require({machine: [checks.systemd(machine)] for machine in storage_servers})

    # Closed ports are no failure, because jobs that nobody calls run without them.
    warnings = [warning for agent in agents for warning in task_port_warnings(cluster, agent)]
    perform(steps(cluster, agents, storage_servers), options.dry_run)
    if not options.no_probe:
        names = ",".join(agent.name for agent in agents)
        perform([client.probe_step(cluster.here, f"--hosts={names}")], options.dry_run)
    for agent in agents:
        versions.print_notes(agent.machine)
    for warning in warnings:
        say(f"WARNING: {warning}")
