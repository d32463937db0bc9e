"""One server: a locked scheduler on mesos-local."""
import re
from collections.abc import Iterator
from dataclasses import replace

from .base import checks, client, credentials, paths, services, settings
from .base.machine import Machine, bash, text_of
from .base.steps import Step, say, wait_until
from .features import common, edge, live_restore

SETTINGS = {
    "MESOS_LOCAL": "true",
    "MESOS_MASTER": f"127.0.0.1:{paths.MASTER_PORT}",
    "LIBPROCESS_IP": "127.0.0.1",
    "SHARED_STORAGE": f"{paths.LOCAL_STATE}/storage",
}
# Only for a new cluster: an adopted one may go back to a release that cannot read such a log.
NEW_LOG_FLAGS = {"dlog_config_references": "true"}
PROGRAMS = {"aurora-scheduler": "aurora-scheduler", "mesos-local": "aurora-scheduler", "aurora": "aurora-tools",
            paths.MAKE_BUNDLES: "aurora-mesos", "openssl": "openssl", "nft": "nftables", "ss": "iproute2"}
SCHEDULER_PORTS = paths.HTTP_PORT, paths.LIBPROCESS_PORT, paths.HTTPS_PORT, paths.DNS_PORT

# The probes' image has only this machine's shell, so that they need no registry.
PROBE_IMAGE = "localhost/aurora-probe"
IMPORT_SHELL = f"ldd /bin/sh | grep -o '/[^ ]*' | tar -ch /bin/sh -T - 2>/dev/null | docker import - {PROBE_IMAGE}"


def is_server(machine: Machine) -> bool:
    return settings.read(machine, paths.SCHEDULER_SETTINGS).get("MESOS_LOCAL") == "true"


def is_registered(machine: Machine) -> bool:
    return machine.succeeds("curl", "-sf", "-m", "10", f"http://127.0.0.1:{paths.HTTP_PORT}/leaderhealth")


def address(machine: Machine) -> str:
    """The first IPv4 address in the scheduler's certificate that other machines can use, if any."""
    names = machine.attempt("openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", paths.HTTPS_CERTIFICATE)
    found = re.search(r"IP Address:(?!127\.)(\d+\.[\d.]+)", text_of(names.stdout))
    return found[1] if found else ""


def other_cluster(machine: Machine) -> Iterator[str]:
    """With another master, a scheduler would lose the tasks and volumes that it has."""
    values = settings.read(machine, paths.SCHEDULER_SETTINGS)
    if values.get("HTTP_PORT") != str(paths.HTTP_PORT) or values.get("LIBPROCESS_PORT") != str(paths.LIBPROCESS_PORT):
        yield (f"the scheduler must have its usual ports. Set HTTP_PORT={paths.HTTP_PORT} and "
               f"LIBPROCESS_PORT={paths.LIBPROCESS_PORT} in {paths.SCHEDULER_SETTINGS}.")
    if is_server(machine) or credentials.has_lost_settings(machine):
        return

    names_cluster = values.get("MESOS_MASTER") != "localhost:5050" or values.get("ZK_ENDPOINTS")
    units = "aurora-mesos-master", "aurora-mesos-agent", "mesos-master"
    if names_cluster or any(services.is_enabled(machine, unit) for unit in units):
        yield "it is set up for a cluster on Mesos. Use `init --mesos`, or a new machine."
        return

    # A scheduler that was started before the set-up has no logins, so its jobs may be anyone's.
    log = values.get("LOGDB_FILE_PATH", "")
    roles = machine.attempt("curl", "-s", "-m", "10", f"http://127.0.0.1:{paths.HTTP_PORT}/api/v1/getRoleSummary")
    if machine.exists(log) and b'"summaries":[]' not in roles.stdout:
        yield f"its scheduler may have jobs from before, which would start. Stop aurora-scheduler, and move {log} away."


def kernel(machine: Machine) -> Iterator[str]:
    if not machine.exists("/sys/fs/cgroup/cgroup.controllers"):
        yield "the limits of tasks need cgroups v2. Boot with systemd.unified_cgroup_hierarchy=1."
        return

    values = settings.read(machine, paths.LOCAL_SETTINGS)
    variables = [f"{name}={values.get(name, '')}" for name in ("OPEN_PORTS", "FIREWALL")]
    p = machine.attempt("env", *variables, paths.FIREWALL, "check")
    if p.returncode:
        error = text_of(p.stderr).partition("\n")[0]
        yield (f"the firewall's rules cannot be loaded: {error}. Check {paths.LOCAL_SETTINGS}. After an upgrade of "
               "the kernel, reboot. If it has no nftables, set FIREWALL=false, and close the ports yourself.")


def problems(machine: Machine) -> Iterator[str]:
    yield from checks.systemd(machine)
    yield from checks.programs(machine, PROGRAMS)
    yield from other_cluster(machine)
    yield from kernel(machine)
    yield from checks.free_ports(machine, dict.fromkeys(SCHEDULER_PORTS, "aurora-scheduler")
                                 | {paths.MASTER_PORT: "aurora-local"})
    yield from credentials.problems(machine)
    yield from edge.problems(machine)


def configure_steps(machine: Machine) -> Iterator[Step]:
    yield from credentials.key_steps(machine)

    # Only a new server gets it. On one that has lost it, jobs would start without their files.
    storage = SETTINGS["SHARED_STORAGE"]
    yield Step(machine, f"create {storage}",
               lambda: machine.run("install", "-d", "-m", "700", storage, f"{storage}/aurora-storage"),
               lambda: is_server(machine))

    # Later changes of these settings are the operator's, and stay.
    name = common.name_step(machine)
    yield replace(name, is_done=lambda: is_server(machine) or name.is_done())
    log_flags = settings.flags_step(machine, NEW_LOG_FLAGS)
    is_chosen = any(flag.removeprefix("no_") in NEW_LOG_FLAGS for flag in settings.flags(machine))
    if log_flags.is_done() or not is_chosen:
        yield replace(log_flags, is_done=lambda: is_server(machine) or log_flags.is_done())
    yield replace(settings.step(machine, paths.SCHEDULER_SETTINGS, SETTINGS), is_done=lambda: is_server(machine))


def start_steps(machine: Machine) -> Iterator[Step]:
    yield services.start_step(machine, "aurora-firewall")
    yield from live_restore.steps(machine)
    # A running mesos-local is never restarted here, because that restarts the commands of tasks.
    yield services.start_step(machine, "aurora-local")
    yield services.start_step(machine, "aurora-scheduler", common.SCHEDULER_READS)
    yield Step(machine, "wait for the scheduler", lambda: wait_until(
        "the scheduler has reached aurora-local", lambda: is_registered(machine),
        advice="See `journalctl -u 'aurora-*'`."))
    yield credentials.login_step([machine.name])
    yield from edge.steps(machine, [f"https://127.0.0.1:{paths.HTTPS_PORT}"])


def probe_step(machine: Machine) -> Step:
    with_image = client.probe_step(machine, f"--image={PROBE_IMAGE}")

    def probe() -> None:
        p = machine.attempt(*bash(IMPORT_SHELL))
        if p.returncode:
            say(f"Docker does not work, so containers are not tried: {text_of(p.stderr)}")
            client.probe_step(machine).do()
            return
        try:
            with_image.do()
        finally:
            machine.attempt("docker", "rmi", "--force", PROBE_IMAGE)

    return replace(with_image, do=probe)
