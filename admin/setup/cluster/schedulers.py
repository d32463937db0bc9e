"""Gives a new server all that its scheduler needs to lead, and adds it to the group."""
import re
import shlex
from collections.abc import Iterator

from ..base import checks, client, credentials, services, settings
from ..base.machine import Machine
from ..base.paths import OWN_FLAGS, SCHEDULER_BUNDLE, SCHEDULER_SETTINGS
from ..base.steps import Step
from . import zookeeper
from .inventory import LOGINS, SCHEDULER, Cluster, has_log

# The flags that name a file or directory which the scheduler reads. A new one may also belong in file_flags of
# admin/server/backup/state_copy.c.
FILE_FLAGS = ("custom_executor_config", "framework_authentication_file", "kerberos_server_keytab",
              "mesos_master_http_authentication_file", "notify_config", "offsite_file", "secrets_dir", "shiro_ini_path",
              "tier_config", "tls_cert", "tls_key", "webhook_config")
# The variables that do so, in its settings, its unit or the off-site file.
FILE_VARIABLES = ("AWS_SHARED_CREDENTIALS_FILE", "GOOGLE_APPLICATION_CREDENTIALS", "LEGO_CA_CERTIFICATES",
                  "RCLONE_CONFIG", "RESTIC_CACERT", "RESTIC_TLS_CLIENT_CERT", "SSL_CERT_FILE")
# Additions to the unit, and what restic's sftp: and rclone: read.
DIRECTORIES = (f"/etc/systemd/system/{SCHEDULER}.service.d", "/var/lib/aurora/.ssh", "/var/lib/aurora/.config/rclone")
SYSTEM_CAS = "/etc/ssl/certs/ca-certificates.crt"

# Prints the kind, mode, owner and path of all that is at or below the arguments, each directory before its content.
LIST = r"""for path; do [[ ! -e $path ]] || find -L "$path" -type f,d -printf '%y %m %u:%g %p\0'; done"""


def offsite_variables(machine: Machine) -> dict[str, str]:
    path = settings.flags(machine).get("offsite_file")
    text = settings.load_if_present(machine, path) if path else ""
    lines = re.findall(r"(?m)^\s*(?:export\s+)?(\w+)\s*=(.*?)(?:\s#.*)?$", text)
    return {name: value.strip().strip("\"'") for name, value in lines}


def flag_files(machine: Machine) -> list[str]:
    return [word[1:] for word in settings.arguments(machine) if word.startswith("@")]


def included_files(machine: Machine) -> list[str]:
    """Those of -offsite_include, which may be repeated. A leader that lacks one makes no copy of its state."""
    lines = [*settings.arguments(machine), *(settings.load_if_present(machine, path) for path in flag_files(machine))]
    lists = [value for name, value in settings.FLAG.findall("\n".join(lines)) if name == "offsite_include"]
    return [path.strip("\"' ") for value in lists for path in value.split(",")]


def named_paths(machine: Machine) -> list[str]:
    flags = settings.flags(machine)
    paths = [credentials.configured_key(machine) or "", *flag_files(machine), *DIRECTORIES]
    paths += [flags.get(name, "").removeprefix("file:") for name in FILE_FLAGS]
    paths += included_files(machine)

    in_unit = shlex.split(machine.run("systemctl", "show", "--value", "-p", "Environment", SCHEDULER))
    for variables in (settings.read(machine, SCHEDULER_SETTINGS), offsite_variables(machine),
                      dict(word.split("=", 1) for word in in_unit)):
        paths += [variables.get(name, "") for name in FILE_VARIABLES]

    # Each machine makes its own files in /run, and its own list of CAs.
    return [p for p in dict.fromkeys(paths) if p.startswith("/") and not p.startswith("/run/") and p != SYSTEM_CAS]


def source_problems(here: Machine) -> Iterator[str]:
    """Settings that are true only for this machine, and that a copy cannot correct."""
    for path in flag_files(here):
        if found := re.search(rb"(?m)^\s*--?(hostname|ip)\b", here.read(path) or b""):
            yield f"each server needs its own -{found[1].decode()}. Move it from {path} to {SCHEDULER_SETTINGS}."
    if settings.read(here, SCHEDULER_SETTINGS).get("LIBPROCESS_ADVERTISE_IP"):
        yield "each server needs its own LIBPROCESS_ADVERTISE_IP. Follow docs/reference/cluster-by-hand.md instead."


def problems(here: Machine, machine: Machine) -> Iterator[str]:
    ours, theirs = (m.run("aurora-scheduler", "-version") for m in (here, machine))
    if theirs != ours:
        yield f"it has {theirs}, and {here.name} has {ours}. Install the same packages on both."

    # After `apt purge`, only ZooKeeper's settings may show that the log is that of a group.
    is_member = settings.read(machine, SCHEDULER_SETTINGS).get("ZK_ENDPOINTS") or zookeeper.listed(machine)
    if has_log(machine) and not is_member:
        yield "its scheduler has a log of its own. If that has no jobs, stop it and remove /var/lib/aurora/scheduler."
    elif has_log(machine) and not machine.exists(SCHEDULER_BUNDLE):
        yield "its scheduler belongs to another group. Remove it from there, and then remove /var/lib/aurora/scheduler."
    key = credentials.configured_key(here)
    if key and machine.read(key) not in (None, here.read(key)):
        yield f"{key} is not this cluster's key. Move it away."

    if "acme_email" in settings.flags(here):
        yield from checks.programs(machine, {"lego": "lego"})
    repository = offsite_variables(here).get("RESTIC_REPOSITORY", "").removeprefix("local:")
    if repository:
        yield from checks.programs(machine, {"restic": "restic"})
    if repository.startswith("rclone:"):
        yield from checks.programs(machine, {"rclone": "rclone"})
    if repository.startswith("/") and not machine.exists(repository):
        yield f"it could make no backups without the off-site repository {repository}. Mount that there too."


def copy(here: Machine, machine: Machine, path: str) -> None:
    for entry in filter(None, here.sh(LIST, path).split("\0")):
        kind, mode, owner, name = entry.split(" ", 3)
        if kind == "d":
            machine.sh('umask 022; install -d -m "$1" -o "${2%:*}" -g "${2#*:}" "$3"', mode, owner, name)
            continue

        # Others get no access: here, a directory above the file may be what keeps them out.
        content = here.read(name) or b""
        if int(mode, 8) & 0o004 and not here.succeeds("runuser", "-u", "nobody", "--", "test", "-r", name):
            mode, owner = "640", f"{owner.partition(':')[0]}:aurora"
        machine.write(name, content, int(mode, 8), owner)


def copy_settings(cluster: Cluster, machine: Machine) -> None:
    here, ip = cluster.here, cluster.address_of(machine)
    for path in OWN_FLAGS, SCHEDULER_SETTINGS, settings.own_path(SCHEDULER_SETTINGS):
        if machine.read(path) != here.read(path):
            machine.keep(path)
            copy(here, machine, path)

    flags = settings.flags(here)
    if "hostname" in flags:
        settings.update_flags(machine, {"hostname": machine.name})
    if flags.get("ip") == cluster.ip:
        settings.update_flags(machine, {"ip": ip})
    if flags.get("audit_log"):
        machine.sh('[[ -d ${1%/*} ]] || install -d -m 750 -o aurora -g aurora "${1%/*}"', flags["audit_log"])
    machine.run("systemctl", "daemon-reload")

    # This comes last, and so shows that the copy is complete.
    settings.update(machine, SCHEDULER_SETTINGS, {"LIBPROCESS_IP": ip})


def has_settings(cluster: Cluster, machine: Machine) -> bool:
    """Whether its scheduler has run with settings of its own, which are then the operator's to change."""
    ip = settings.read(machine, SCHEDULER_SETTINGS).get("LIBPROCESS_IP", "")
    return has_log(machine) and ip not in ("", cluster.ip)


def copy_step(here: Machine, machine: Machine, path: str) -> Step:
    return Step(machine, f"copy {path}", lambda: copy(here, machine, path))


def copy_steps(cluster: Cluster, machine: Machine) -> Iterator[Step]:
    here = cluster.here
    if not has_settings(cluster, machine):
        yield from (copy_step(here, machine, path) for path in [*named_paths(here), LOGINS] if here.exists(path))
        yield Step(machine, f"copy {SCHEDULER_SETTINGS}", lambda: copy_settings(cluster, machine))


def join_steps(cluster: Cluster, machine: Machine) -> Iterator[Step]:
    """The group must be serving: with the quorum 1, a scheduler that finds none begins a log of its own."""
    here = cluster.here
    yield from copy_steps(cluster, machine)
    yield services.start_step(machine, SCHEDULER)

    def is_voter() -> bool:
        return any(r["voter"] and r["name"].rpartition(":")[0] == machine.name for r in cluster.replicas())

    yield client.ready_step(machine)
    yield Step(machine, "add its scheduler to the group",
               lambda: client.admin(here, "replica", "add", machine.name), is_voter)
