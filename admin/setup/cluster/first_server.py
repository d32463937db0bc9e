"""`init --mesos`: the first server of a cluster. In a cluster that exists, it acts on all servers."""
import argparse
from collections.abc import Iterator

from .. import server
from ..base import checks, credentials, services, settings
from ..base.groups import Role
from ..base.machine import Failure, Machine
from ..base.paths import DNS_PORT, HTTPS_PORT, MASTER_PORT, MESOS_SETTINGS, SCHEDULER_BUNDLE, SCHEDULER_SETTINGS
from ..base.steps import Step, perform, say
from ..features import addresses, closed, common, edge, receivers
from . import fitness, master_group, zookeeper
from .inventory import MASTER, MASTERS, SCHEDULERS, Cluster, has_log, urls_of

FLAGS = {"mesos_role": "aurora", "dns_port": str(DNS_PORT), "enable_task_exec": "true", "enable_mesos_fetcher": "true",
         "private_data": "true", "max_leading_duration": "36500days", **server.NEW_LOG_FLAGS}
ENVIRONMENTS = "^[a-z0-9]([a-z0-9-]*[a-z0-9])?$"  # as on one server: admin/trial/scheduler.flags


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mesos", action="store_true", help="make it the first server of a cluster on Mesos")
    parser.add_argument("--ip", type=common.matching(r"\d+(\.\d+){3}", "10.0.0.1"), metavar="ADDRESS",
                        help="with --mesos: the address at which the other machines reach this one")


def problems(cluster: Cluster, ip: str) -> Iterator[str]:
    here = cluster.here
    if server.is_server(here):
        yield from cluster.problems()
        return

    yield from credentials.problems(here)
    # Never advise removing the log of a server that has only lost its settings.
    if has_log(here) and not cluster.ip and not credentials.has_lost_settings(here):
        yield (f"its scheduler has run with another master than {MASTER}. Use a new machine; or, if it has no jobs, "
               f"stop it and remove {cluster.setting('LOGDB_FILE_PATH')}.")
    elif has_log(here) or here.exists(SCHEDULER_BUNDLE):
        yield from cluster.strictness_problems()
    if has_log(here) and cluster.ip not in ("", ip):
        yield f"its cluster knows it as {cluster.ip}, which cannot be changed. Leave out --ip."

    yield from zookeeper.port_problems(cluster, here)
    yield from fitness.own_address(here, ip)
    yield from edge.problems(here)
    yield from fitness.scheduler_and_master(here)


def can_be_changed(machine: Machine) -> bool:
    """False also for a server that was installed again, and awaits replace-server."""
    if not machine.is_reachable() or not machine.exists(SCHEDULER_SETTINGS):
        return False
    return bool(settings.read(machine, SCHEDULER_SETTINGS).get("ZK_ENDPOINTS"))


def other_server_problems(machine: Machine, options: argparse.Namespace) -> Iterator[str]:
    fitness.command_of(machine, "master")  # fails if its packages would not read the new settings
    yield from fitness.no_other_run(machine)
    yield from common.problems(machine, options)


def unreachable_problems(cluster: Cluster, machine: Machine, options: argparse.Namespace) -> Iterator[str]:
    """A server that only ssh cannot reach is left to the operator, who may allow no logins between machines."""
    has_settings = common.are_given(options) or closed.flags_of(options)
    if has_settings and not fitness.accepts(cluster.here, machine.name, HTTPS_PORT):
        yield "it is down, and would return with other settings. Start it, or use `aurora-setup replace-server`."


def new_settings_steps(cluster: Cluster, ip: str) -> Iterator[Step]:
    here, master = cluster.here, f"{ip}:{MASTER_PORT}"
    own = settings.flags(here)
    if missing := {name: value for name, value in FLAGS.items() if name not in own and f"no_{name}" not in own}:
        yield settings.flags_step(here, missing)
    if not cluster.setting("ALLOWED_JOB_ENVIRONMENTS"):
        yield settings.step(here, SCHEDULER_SETTINGS, {"ALLOWED_JOB_ENVIRONMENTS": ENVIRONMENTS})
    yield common.name_step(here)
    yield settings.step(here, MESOS_SETTINGS, {"MASTER": master, "IP": ip})

    # This comes last, because a reboot can start the scheduler from here on.
    yield settings.step(here, SCHEDULER_SETTINGS, {"MESOS_MASTER": master, "LIBPROCESS_IP": ip})
    yield services.start_step(here, MASTER, [MESOS_SETTINGS])


def scheduler_steps(cluster: Cluster, servers: list[Machine]) -> Iterator[Step]:
    """Restarts no working scheduler that the majority needs: with a mistake in its settings, it would not return."""
    everyone = cluster.servers()
    down = [m.name for m in everyone if m not in servers and not fitness.accepts(cluster.here, m.name, HTTPS_PORT)]
    needed = []
    if down and len(everyone) - len(down) - 1 <= len(everyone) // 2:
        needed = [m for m in servers
                  if services.is_outdated(m, SCHEDULERS.unit, SCHEDULERS.reads) and SCHEDULERS.role(m) != Role.ABSENT]

    yield from SCHEDULERS.restart_steps([machine for machine in servers if machine not in needed])
    for machine in needed:
        say(f"Warning: the scheduler of {machine.name} keeps its old settings, because the group cannot spare it. "
            f"Start or replace {' and '.join(down)}, and run this again.")


def steps(cluster: Cluster, servers: list[Machine], ip: str, options: argparse.Namespace) -> Iterator[Step]:
    here = cluster.here
    yield from addresses.flag_steps(here, options)
    yield from closed.flag_steps(here, options)
    yield from credentials.key_steps(here)
    yield from zookeeper.repair_steps(cluster, servers)
    if not has_log(here):
        yield from new_settings_steps(cluster, ip)
    elif master_group.has_group(cluster):
        yield from MASTERS.restart_steps(servers)
    else:
        yield services.start_step(here, MASTER)

    for machine in servers:
        yield from common.steps(machine, options)
        if machine is not here:
            yield from closed.flag_steps(machine, options)
        if machine is not here and options.job_addresses:
            yield addresses.flag_step(machine, options.job_range)
    yield from scheduler_steps(cluster, servers)
    yield credentials.login_step(cluster.server_names())
    yield from edge.steps(here, urls_of(cluster.server_names()))
    for machine in servers[1:]:
        if services.is_enabled(machine, edge.UNIT):
            yield from edge.restart_steps(machine, [])
    yield from addresses.cluster_steps(cluster, options)
    yield from closed.steps(here, options.agents, options)
    yield from common.backup_steps(here, options)
    yield from receivers.test_steps(here, options)


def run(options: argparse.Namespace) -> None:
    if not options.mesos:
        raise Failure("--ip has no effect without --mesos. Give both, or neither.")
    cluster = Cluster()
    ip = options.ip or cluster.ip
    if not ip:
        raise Failure("--mesos needs --ip, the address at which the other machines reach this one.")

    servers = [cluster.here, *filter(can_be_changed, cluster.servers()[1:])]
    unreachable = [machine for machine in cluster.servers() if machine not in servers]
    checks.require({cluster.here: [common.problems(cluster.here, options), problems(cluster, ip)]}
                   | {machine: [other_server_problems(machine, options)] for machine in servers[1:]}
                   | {machine: [unreachable_problems(cluster, machine, options)] for machine in unreachable})
    if not has_log(cluster.here):
        closed.close_new(cluster.here, options)
    addresses.settle_for_cluster(cluster, options)

    # Any run completes a closing that was interrupted, but an agent that is down must not hold up other changes.
    if not options.agents and closed.is_closed(cluster.here) and services.is_active(cluster.here, MASTER):
        options.agents = [machine for machine in addresses.agents_of(cluster) if machine.is_reachable()]
    closed.check(cluster.here, options.agents, options)
    perform(steps(cluster, servers, ip, options), options.dry_run)
    closed.warn(cluster.here, options.agents, options)
    for machine in unreachable:
        say(f"\nWarning: ssh finds no server at {machine.name}. If one runs there, give it the same command.")
    if options.dry_run:
        return

    if len(cluster.servers()) == 1:
        say("\nTo add machines that run tasks: sudo aurora-setup add-agent HOST...")
    common.print_summary(cluster.here)
