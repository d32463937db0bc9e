"""One server: a locked scheduler on mesos-local."""
from collections.abc import Iterator

from . import checks, client, credentials, edge, features, paths, services, settings
from .machine import Machine
from .steps import Step

SETTINGS = {
    "MESOS_LOCAL": "true",
    "MESOS_MASTER": f"127.0.0.1:{paths.MASTER_PORT}",
    "LIBPROCESS_IP": "127.0.0.1",
    "SHARED_STORAGE": f"{paths.LOCAL_STATE}/storage",
}
PROGRAMS = {"aurora-scheduler": "aurora-scheduler", "mesos-local": "aurora-scheduler", "aurora": "aurora-tools",
            paths.MAKE_BUNDLES: "aurora-mesos", "openssl": "openssl", "nft": "nftables", "ss": "iproute2"}
SCHEDULER_PORTS = paths.HTTP_PORT, paths.LIBPROCESS_PORT, paths.HTTPS_PORT, paths.DNS_PORT


def is_server(machine: Machine) -> bool:
    return settings.read(machine, paths.SCHEDULER_SETTINGS).get("MESOS_LOCAL") == "true"


def problems(machine: Machine) -> Iterator[str]:
    yield from checks.systemd(machine)
    yield from checks.programs(machine, PROGRAMS)
    yield from checks.own_name(machine)
    yield from checks.free_ports(machine, dict.fromkeys(SCHEDULER_PORTS, "aurora-scheduler")
                                 | {paths.MASTER_PORT: "aurora-local"})
    yield from credentials.problems(machine)
    yield from edge.problems(machine)


def configure_steps(machine: Machine) -> Iterator[Step]:
    yield from credentials.key_steps(machine)
    yield settings.step(machine, paths.SCHEDULER_SETTINGS, SETTINGS)


def start_steps(machine: Machine) -> Iterator[Step]:
    # A running mesos-local is never restarted here, because that restarts every task.
    yield services.start_step(machine, "aurora-local")
    yield services.start_step(machine, "aurora-scheduler", features.SCHEDULER_READS)
    yield client.ready_step(machine)
    yield credentials.login_step([machine.name])
    yield from edge.steps(machine, [f"https://127.0.0.1:{paths.HTTPS_PORT}"])
