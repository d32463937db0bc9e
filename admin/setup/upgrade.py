"""Restart all parts in a safe order, after newer packages were installed on every machine."""
import argparse
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain

from . import hidden_data, init, server, states
from .base import checks, client, services, settings
from .base.machine import Failure, Machine, text_of
from .base.paths import EDGE_SETTINGS, FIREWALL, HTTP_PORT, MESOS_SETTINGS, PREFIX, SCHEDULER_SETTINGS
from .base.steps import Step, holds_soon, perform, say, wait_until
from .base.versions import numbers
from .cluster import fitness, zookeeper
from .cluster.inventory import AGENT, MASTERS, RESOLVER, SCHEDULER, SCHEDULERS, SCRIPTS, Cluster, has_log
from .features import addresses, closed, edge, live_restore

PREVIOUS_RELEASE = "0.11.0"  # the oldest whose programs work with ours

# A file of each package. A service is outdated if that file was installed after its start.
SCHEDULER_PROGRAM, EDGE_PROGRAM = f"{PREFIX}/sbin/aurora-scheduler", f"{PREFIX}/bin/aurora-edge"
MESOS_VERSION, ZOOKEEPER_PROGRAM = f"{SCRIPTS}/VERSION", "/usr/share/java/zookeeper.jar"

SERVER_HELPERS = "aurora-firewall", addresses.SERVER_UNIT, addresses.SERVER_RESOLVER
AGENT_HELPERS = "aurora-mesos-output", "aurora-mesos-upkeep", RESOLVER, addresses.AGENT_UNIT


def add_options(parser: argparse.ArgumentParser) -> None:
    fitness.add_without_option(parser)
    closed.add_choice(parser)


# ---------------- checks ----------------

def scheduler_version(machine: Machine) -> str:
    """Without the commit of a build between two versions, which the other packages do not name."""
    return re.sub(r"-\d+-g.*", "", machine.run("aurora-scheduler", "-version").split()[1])


def running_version(machine: Machine) -> str:
    """As its scheduler reports it. Empty if the scheduler does not respond."""
    metrics = client.attempt(machine, "curl", "-sfn", "--max-time", "30", f"http://127.0.0.1:{HTTP_PORT}/vars")
    found = re.search(r"(?m)^build\.version (\d+\.\d+\.\d+\S*)$", text_of(metrics.stdout))
    return found[1] if found else ""


def precedes_previous_release(version: str) -> bool:
    """Ignores the suffix, since the programs of release 0.11.0 call themselves 0.11.0-dev."""
    return numbers(version.partition("-")[0]) < numbers(PREVIOUS_RELEASE)


def age_problems(machine: Machine) -> Iterator[str]:
    """A stopped scheduler has only its stored data, which opens whatever release has written it."""
    if not services.is_active(machine, SCHEDULER):
        return

    if not holds_soon(lambda: running_version(machine)):
        yield f"its scheduler does not report its version. See `journalctl -u {SCHEDULER}` there."
    elif precedes_previous_release(version := running_version(machine)):
        yield (f"it runs {version}, and only {PREVIOUS_RELEASE} or later can be upgraded to this version. Install the "
               f"packages of {PREVIOUS_RELEASE} on all machines, and run its `aurora-setup upgrade` first.")


def version_problems(machine: Machine, wanted: str, is_server: bool) -> Iterator[str]:
    versions = {"aurora-mesos": text_of(machine.read(MESOS_VERSION) or b"an earlier version")}
    if is_server:
        versions["aurora-scheduler"] = scheduler_version(machine)
    for package, version in versions.items():
        if version != wanted:
            yield f"it has {version} of {package}. Install {wanted} there."


def mesos_problems(machine: Machine, part: str) -> Iterator[str]:
    yield from fitness.mesos(machine, fitness.command_of(machine, part)[0])


def own_problems(here: Machine) -> Iterator[str]:
    if not has_log(here):
        yield "it is no server. Run this on one, or begin with `aurora-setup init`."
        return
    yield from version_problems(here, scheduler_version(here), is_server=True)
    if not server.is_server(here):
        yield from Cluster().strictness_problems()


def check_cluster(cluster: Cluster, servers: list[Machine], edges: list[Machine], agents: list[Machine]) -> None:
    version = scheduler_version(servers[0])
    found: dict[Machine, list[Iterable[str]]] = defaultdict(list)
    for machine in servers:
        found[machine] += [version_problems(machine, version, is_server=True), mesos_problems(machine, "master")]
    for machine in agents:
        found[machine] += [fitness.member(machine), version_problems(machine, version, is_server=False),
                           mesos_problems(machine, "agent")]
    for machine in [*servers, *agents]:
        found[machine].append(zookeeper.port_problems(cluster, machine))
    for machine in edges:
        found[machine] += [fitness.member(machine), edge.package_problems(machine)]
    checks.require(found)


# ---------------- steps ----------------

def save_state(servers: Sequence[Machine]) -> None:
    client.admin(servers[0], "scheduler_backup_now")
    name = max(re.findall(r"scheduler-backup-[\d-]+", client.admin(servers[0], "scheduler_list_backups")))
    for machine in filter(server.is_registered, servers):
        say(f"  it is {name}, in {settings.read(machine, SCHEDULER_SETTINGS).get('BACKUP_DIR')} on {machine.name}")
    if "offsite_file" in settings.flags(servers[0]):
        say("  volumes are not copied, since that may stop a database; `aurora_admin offsite_backup_now` does it")


def verify_version(machine: Machine) -> None:
    """A unit that the operator has changed may start another program than the installed one."""
    installed = machine.run("aurora-scheduler", "-version").split()[1]
    if running_version(machine) != installed:
        raise Failure(f"the scheduler of {machine.name} does not run {installed}. See `systemctl cat {SCHEDULER}`.")


def first_steps(servers: Sequence[Machine], others: Sequence[Machine] = ()) -> Iterator[Step]:
    """The state file is written by the old version, which could read it after a rollback."""
    here = servers[0]
    yield Step(here, "save a state file", lambda: save_state(servers),
               lambda: all(services.is_current(machine, SCHEDULER, [SCHEDULER_PROGRAM]) for machine in servers))
    for machine in dict.fromkeys([*servers, *others]):
        yield Step(machine, "load the new units", partial(machine.run, "systemctl", "daemon-reload"))


def scheduler_steps(servers: Sequence[Machine]) -> Iterator[Step]:
    yield from replace(SCHEDULERS, reads=[*SCHEDULERS.reads, SCHEDULER_PROGRAM]).restart_steps(servers)
    yield from (Step(machine, "check the running version", partial(verify_version, machine)) for machine in servers)


def helper_steps(machine: Machine, units: Sequence[str], program: str) -> Iterator[Step]:
    """A helper that does not run is not in use on this machine, and stays stopped."""
    return (services.start_step(machine, unit, [program]) for unit in units if services.is_active(machine, unit))


def edge_steps(machine: Machine) -> Iterator[Step]:
    if services.is_enabled(machine, edge.UNIT):
        yield from edge.restart_steps(machine, [EDGE_SETTINGS, EDGE_PROGRAM])


def one_server_steps(here: Machine) -> Iterator[Step]:
    yield from first_steps([here])
    yield from live_restore.steps(here)
    yield from scheduler_steps([here])
    yield from helper_steps(here, SERVER_HELPERS, FIREWALL)
    yield from edge_steps(here)

    # Restart aurora-local last: it replaces the tasks without a container, whose requests the new edge holds.
    yield services.start_step(here, "aurora-local", [SCHEDULER_PROGRAM])
    yield Step(here, "wait for aurora-local", lambda: wait_until(
        "the scheduler has reached aurora-local", lambda: addresses.is_connected(here),
        advice="See `journalctl -u 'aurora-*'`."))


def mesos_files(machine: Machine, part: str) -> list[str]:
    return [MESOS_SETTINGS, MESOS_VERSION, fitness.command_of(machine, part)[0]]


def agent_steps(cluster: Cluster, name: str, machine: Machine) -> Iterator[Step]:
    yield from helper_steps(machine, AGENT_HELPERS, MESOS_VERSION)
    yield services.start_step(machine, AGENT, mesos_files(machine, "agent"))
    yield cluster.connected_step(name)


def cluster_steps(cluster: Cluster, edges: list[Machine], agents: dict[str, Machine]) -> Iterator[Step]:
    """Each part comes before those that depend on it. Mesos also wants its masters upgraded before its agents."""
    servers, connected = cluster.servers(), cluster.agents()
    yield from first_steps(servers, [*edges, *agents.values()])
    yield from zookeeper.repair_steps(cluster, servers, [ZOOKEEPER_PROGRAM])
    yield from scheduler_steps(servers)

    files = [file for machine in servers for file in mesos_files(machine, "master")]
    yield from replace(MASTERS, reads=files).restart_steps(servers)
    yield from map(cluster.connected_step, filter(connected.get, agents))
    for machine in edges:
        yield from edge_steps(machine)

    # Begin with the agents that are out, so that a repeated run stops at a broken one and breaks no other.
    for name in sorted(agents, key=lambda name: connected.get(name, False)):
        yield from agent_steps(cluster, name, agents[name])
    yield from states.end_steps(servers, "upgrade")


def choice_steps(servers: Sequence[Machine], options: argparse.Namespace) -> Iterator[Step]:
    """Stores that open environments stay so. It precedes the restart of the schedulers."""
    if options.closed_environments == closed.OFF and not closed.is_closed(servers[0]):
        yield from (settings.flags_step(machine, {closed.FLAG: "false"}) for machine in servers)


def apply_choice(here: Machine, options: argparse.Namespace) -> None:
    """Closes or opens the environments as `init` does, which needs the upgraded programs."""
    wants_wall = options.closed_environments == closed.ON
    if not options.closed_environments or wants_wall == closed.is_closed(here):
        return

    parser = argparse.ArgumentParser()
    init.add_options(parser)
    words = [f"--closed-environments={options.closed_environments}"]
    if wants_wall and not addresses.present_range(here):
        words.append("--job-addresses")
    if not server.is_server(here):
        words.append("--mesos")
    say(f"\naurora-setup init {' '.join(words)}")
    init.run(parser.parse_args(words, argparse.Namespace(dry_run=options.dry_run)))


def run(options: argparse.Namespace) -> None:
    here = Machine()
    checks.require({here: [own_problems(here)]})
    is_one_server = server.is_server(here)
    servers = [here] if is_one_server else Cluster().servers()
    checks.require({machine: [fitness.needed_server(machine), age_problems(machine)] for machine in servers})

    if is_one_server:
        checks.require({here: [server.kernel(here), client.leader_problems(here)]})
        checks.require({here: [closed.choice_problems(here, options)]})
        perform(chain(choice_steps(servers, options), one_server_steps(here)), options.dry_run)
        hidden_data.warn([here])
    else:
        cluster = Cluster()
        checks.require({here: [client.leader_problems(here)]})
        agents = cluster.agent_machines(options.without) | cluster.missed_agents(options.without)
        edges = cluster.edge_machines(cluster.servers(), options.without)
        check_cluster(cluster, cluster.servers(), edges, list(agents.values()))
        checks.require({here: [closed.choice_problems(here, options)]})
        steps = states.begun_at_first_restart(here, "upgrade", cluster_steps(cluster, edges, agents))
        perform(chain(choice_steps(servers, options), steps), options.dry_run)
        hidden_data.warn(agents.values())
        if cluster.has_lost_agents(cluster.servers()):
            say("\nWarning: agents that Mesos has lost are left out. If one returns, run this again.")

    apply_choice(here, options)
    if not options.dry_run:
        say(f"\nUpgraded to {scheduler_version(here)}. `aurora_admin check` says what else is advisable.")
        for name in options.without:
            say(f"Run this again when {name} is back.")
