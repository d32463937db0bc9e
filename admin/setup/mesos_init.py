"""`init --mesos`: the first server of a cluster. On one that runs already, it keeps the settings that it finds."""
import argparse
from collections.abc import Iterator

from . import (
    addresses,
    checks,
    credentials,
    edge,
    features,
    mesos_checks,
    mesos_growth,
    receivers,
    server,
    services,
    settings,
)
from .machine import Failure
from .mesos_cluster import MASTER, Cluster, has_log, urls_of
from .paths import DNS_PORT, MASTER_PORT, MESOS_SETTINGS, SCHEDULER_BUNDLE, SCHEDULER_SETTINGS
from .steps import Step, perform, say

FLAGS = {"mesos_role": "aurora", "dns_port": str(DNS_PORT), "enable_task_exec": "true", "enable_mesos_fetcher": "true",
         "private_data": "true", "await_shared_directories": "true", **server.NEW_LOG_FLAGS}
ENVIRONMENTS = "^[a-z0-9]([a-z0-9-]*[a-z0-9])?$"  # as on one server: admin/trial/scheduler.flags


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mesos", action="store_true", help="make it the first server of a cluster on Mesos")
    parser.add_argument("--ip", type=features.matching(r"\d+(\.\d+){3}", "10.0.0.1"), metavar="ADDRESS",
                        help="with --mesos: the address at which the other machines reach this one")


def problems(cluster: Cluster, ip: str) -> Iterator[str]:
    here = cluster.here
    if server.is_server(here):
        yield from cluster.problems()
        return

    if has_log(here) and not cluster.ip:
        yield (f"its scheduler has run with another master than {MASTER}. Use a new machine; or, if it has no jobs, "
               f"stop it and remove {cluster.setting('LOGDB_FILE_PATH')}.")
    elif has_log(here) or here.exists(SCHEDULER_BUNDLE):
        yield from cluster.bundle_problems()
    if has_log(here) and cluster.ip not in ("", ip):
        yield f"its cluster knows it as {cluster.ip}, which cannot be changed. Leave out --ip."

    yield from mesos_growth.unfinished(here)
    yield from mesos_checks.own_address(here, ip)
    yield from credentials.problems(here)
    yield from edge.problems(here)
    yield from mesos_checks.scheduler_and_master(here)


def new_settings_steps(cluster: Cluster, ip: str) -> Iterator[Step]:
    here, master = cluster.here, f"{ip}:{MASTER_PORT}"
    own = settings.flags(here)
    if missing := {name: value for name, value in FLAGS.items() if name not in own and f"no_{name}" not in own}:
        yield settings.flags_step(here, missing)
    if not cluster.setting("ALLOWED_JOB_ENVIRONMENTS"):
        yield settings.step(here, SCHEDULER_SETTINGS, {"ALLOWED_JOB_ENVIRONMENTS": ENVIRONMENTS})
    yield features.name_step(here)
    yield settings.step(here, MESOS_SETTINGS, {"MASTER": master, "IP": ip})

    # This comes last, because a reboot can start the scheduler from here on.
    yield settings.step(here, SCHEDULER_SETTINGS, {"MESOS_MASTER": master, "LIBPROCESS_IP": ip})
    yield services.start_step(here, MASTER, [MESOS_SETTINGS])


def steps(cluster: Cluster, ip: str, options: argparse.Namespace) -> Iterator[Step]:
    here = cluster.here
    yield from addresses.flag_steps(here, options)
    yield from credentials.key_steps(here)
    if has_log(here):
        yield services.start_step(here, MASTER)
    else:
        yield from new_settings_steps(cluster, ip)
    yield from features.steps(here, options)
    yield from cluster.restart_steps(here)
    yield credentials.login_step(cluster.server_names())
    yield from edge.steps(here, urls_of(cluster.server_names()))
    yield from addresses.cluster_steps(cluster, options)
    yield from features.backup_steps(here, options)
    yield from receivers.test_steps(here, options)


def run(options: argparse.Namespace) -> None:
    if not options.mesos:
        raise Failure("--ip has no effect without --mesos. Give both, or neither.")
    cluster = Cluster()
    ip = options.ip or cluster.ip
    if not ip:
        raise Failure("--mesos needs --ip, the address at which the other machines reach this one.")

    checks.require({cluster.here: [features.problems(cluster.here, options), problems(cluster, ip)]})
    addresses.settle_for_cluster(cluster, options)
    perform(steps(cluster, ip, options), options.dry_run)
    if options.dry_run:
        return

    if others := cluster.servers()[1:]:
        say(f"\nEach server has its own settings. Give the same options on {', '.join(m.name for m in others)}.")
    else:
        say("\nTo add machines that run tasks: sudo aurora-setup add-agent HOST...")
    features.print_summary(cluster.here)
