"""Gives new schedulers the settings, keys and logins of the old ones, except what belongs to the old machines."""
import argparse
import re
from collections.abc import Iterator, Mapping

from edge.text import decode

from ..base import credentials, paths, settings
from ..base.machine import Failure, Machine
from ..base.steps import Step, file_step
from ..features import proxies
from .offsite_copies import State

RESTORED = "/var/lib/aurora/restored"
UNPACKED_BUNDLE = "/run/aurora-scheduler"
OLD_BUNDLE = f"files{UNPACKED_BUNDLE}/scheduler"

# Setting a cluster up decides these.
OF_THE_SETUP = re.compile(
    r"(zk|native_log|serverset|framework|mesos|offsite)_.*|(http|https|dns)_port|backup_dir|shared_storage|"
    r"secrets_key_file|require_https|private_reads|public_dns|allow_fetched_docker_config|"
    r"allow_secrets_on_command_lines")
# These may name an address or a path that the new machines lack, so the operator is told of them.
OF_THE_MACHINES = re.compile(
    r"hostname|ip|allowed_hosts|trusted_(proxies|edges)|task_files_url|web_url|tls_.*|audit_log|cni_network")
# One server has these by default, and they would harm a larger cluster.
OF_ONE_SERVER = ("max_leading_duration", "reconciliation_initial_delay", "mass_failure_max_tasks",
                 "initial_flapping_task_delay", "hostname", "ip", "task_files_url", "reject_unplaceable_jobs",
                 "data_disk_marker", "web_url")
# The operator's own users. They come last, since `operator` may not be among them.
OF_USERS = re.compile(r"(shiro|kerberos)_.*|http_authentication_mechanism")
# A rehearsal has none of these, since they reach beyond the cluster.
OUTWARD = ("offsite_file", "acme_email", "acme_directory", "notify_config", "webhook_config")
# The start script makes these flags from variables.
VARIABLES = {flag: flag.upper() for flag in (
    "cluster_name", "thermos_executor_path", "thermos_executor_resources", "thermos_executor_flags",
    "allowed_container_types", "allowed_docker_parameters", "allowed_host_paths")} | {"vlog": "LOG_LEVEL"}


def old_text(state: State, path: str) -> str:
    """Nobody can correct a file in a copy, so bytes that are no text are replaced."""
    return decode(state.files.get(f"files{path}", b""), errors="replace")


def old_variable(state: State, path: str, name: str) -> str:
    """The file is not run, since it may read others that are gone."""
    values: list[str] = re.findall(rf"""(?m)^[ \t]*(?:export +)?{name}=(".*?"|'.*?'|\S*)""", old_text(state, path))
    operators = {name: values[-1].strip("\"'")} if values else {}
    entries = settings.entries_in(path, old_text(state, settings.own_path(path)))
    return settings.overlay(operators, entries).get(name, "")


def own_flags_text(state: State) -> str:
    """Where the operator has written flags. The start script adds others."""
    return old_text(state, paths.SCHEDULER_SETTINGS) + old_text(state, paths.OWN_FLAGS)


def chosen_flags(state: State) -> dict[str, str]:
    """Without those that only the old set-up has given."""
    flags = {name: value for name, value in state.flags.items()
             if not OF_THE_SETUP.fullmatch(name) and not value.startswith(f"{UNPACKED_BUNDLE}/")}
    if old_variable(state, paths.SCHEDULER_SETTINGS, "MESOS_LOCAL") == "true":
        for name in OF_ONE_SERVER:
            if f"-{name}" not in own_flags_text(state):
                flags.pop(name, None)
    if "shiro_ini_path" not in flags:
        flags = {name: value for name, value in flags.items() if not OF_USERS.fullmatch(name)}
    return flags


def restored_flags(state: State, is_rehearsal: bool) -> dict[str, str]:
    flags = {}
    for name, value in chosen_flags(state).items():
        if OF_THE_MACHINES.fullmatch(name) or (is_rehearsal and name in OUTWARD):
            continue
        has_files = f"flags/{name}" in state.files or name == "secrets_dir"
        flags[name] = f"{RESTORED}/flags/{name}" if has_files else value
    return flags


def openings(state: State, is_rehearsal: bool) -> list[str]:
    """One server's settings that would expose the new machine. It may lack the old one's other firewall."""
    names = ["FIREWALL"] if old_variable(state, paths.LOCAL_SETTINGS, "FIREWALL") not in ("", "true") else []
    if is_rehearsal and old_variable(state, paths.LOCAL_SETTINGS, "OPEN_PORTS"):
        names.append("OPEN_PORTS")
    return names


def local_settings(state: State, present: Mapping[str, str], is_rehearsal: bool) -> bytes:
    """The old file without the openings, and then what the operator has set on the new machine."""
    text = old_text(state, paths.LOCAL_SETTINGS)
    for name in openings(state, is_rehearsal):
        text = re.sub(rf"(?m)^[ \t]*(?:export +)?{name}=", r"# Not restored: \g<0>", text)

    # Jobs may need the old flags, such as attributes. Of two values for one flag, the later counts.
    values = dict(present)
    old_flags, own_flags = old_variable(state, paths.LOCAL_SETTINGS, "LOCAL_FLAGS"), present.get("LOCAL_FLAGS", "")
    if own_flags and not own_flags.startswith(old_flags):
        values["LOCAL_FLAGS"] = f"{old_flags} {own_flags}"
    chosen = [f'{name}="{values[name]}"' for name in ("OPEN_PORTS", "FIREWALL", "LOCAL_FLAGS")
              if values.get(name, "") not in ("", "true")]
    return "\n".join([text.rstrip("\n"), *chosen, ""]).encode() if text else b""


def trusted_proxies(state: State) -> list[str] | None:
    """Those of the old edge, to which the operator's flags came last. None: it had none that can be read."""
    flags = " ".join(old_variable(state, paths.EDGE_SETTINGS, name) for name in ("SETUP_FLAGS", "EDGE_FLAGS"))
    given = re.findall(rf"{proxies.FLAG}[= ](\S+)", flags)
    try:
        return proxies.networks(given[-1]) if given else None
    except argparse.ArgumentTypeError:
        return None


def left_out(machine: Machine, state: State, is_rehearsal: bool) -> list[str]:
    restored, present = restored_flags(state, is_rehearsal), settings.flags(machine)
    names = [f"-{name}" for name in chosen_flags(state)
             if name not in restored or present.get(name, restored[name]) != restored[name]]
    if old_variable(state, paths.EDGE_SETTINGS, "EDGE_FLAGS"):
        names.append("EDGE_FLAGS")

    # Its files are in the copy, but not on the new machine.
    if "-offsite_include" in own_flags_text(state) and "offsite_include" not in present:
        names.append("-offsite_include")
    return names + openings(state, is_rehearsal)


def flags_step(machine: Machine, text: str, flags: Mapping[str, str]) -> Step:
    """A flag that the machine has already stays, so the operator can override one that does not suit it."""
    def missing() -> dict[str, str]:
        present = {name.removeprefix("no_") for name in settings.flags(machine)}
        variables = settings.read(machine, paths.SCHEDULER_SETTINGS)
        present |= {name for name, variable in VARIABLES.items() if variables.get(variable, "") == flags.get(name)}
        return {name: value for name, value in flags.items() if name not in present}

    def add() -> None:
        added = missing()
        variables = {variable: added.pop(name) for name, variable in VARIABLES.items() if name in added}
        settings.update(machine, paths.SCHEDULER_SETTINGS, variables)
        settings.update_flags(machine, added)

    return Step(machine, f"restore {text} in {paths.OWN_SETTINGS}", add, lambda: not missing(),
                writes=[paths.SCHEDULER_SETTINGS])


def files_step(machine: Machine, state: State) -> Step:
    """What the flags name, and the old settings files for the operator to read."""
    unused = {OLD_BUNDLE} | {f"flags/{name}" for name in state.flags.keys() - chosen_flags(state).keys()}
    files = {f"{RESTORED}/{name}": content for name, content in state.files.items() if name not in unused}

    def write() -> None:
        if "secrets_dir" in state.flags:
            machine.run("install", "-d", f"{RESTORED}/flags/secrets_dir")
        for path, content in files.items():
            machine.write(path, content, owner="aurora")

    return Step(machine, f"put the old settings files into {RESTORED}", write)


def key_path(machine: Machine) -> str:
    return credentials.configured_key(machine) or paths.SECRETS_KEY


def keys_step(machine: Machine, old_keys: bytes) -> Step:
    """The present keys stay after the old ones, so that nothing becomes unreadable if the restore goes no further."""
    path = key_path(machine)

    def merged() -> bytes:
        present = machine.read(path)
        if present is None:
            raise Failure(f"{path} is missing on {machine.name}. Run `aurora-setup init` again.")
        lines = decode(old_keys, errors="replace").splitlines() + settings.decode(present, path).splitlines()
        return "".join(f"{line}\n" for line in dict.fromkeys(lines) if line).encode()

    return file_step(machine, path, merged, owner="aurora")


def steps(machine: Machine, state: State, is_rehearsal: bool) -> Iterator[Step]:
    yield files_step(machine, state)
    if keys := state.files.get("flags/secrets_key_file"):
        yield keys_step(machine, keys)

    flags = restored_flags(state, is_rehearsal)
    yield flags_step(machine, "the flags", {name: flags[name] for name in flags if not OF_USERS.fullmatch(name)})

    # Without them, a CDN that uses HTTP gets endless redirects.
    if not proxies.trusted_by(machine):
        yield from proxies.steps(machine, trusted_proxies(state))

    # The copy may be from another server than the one on which `init --host` ran.
    public_name = (old_variable(state, paths.SCHEDULER_SETTINGS, "PUBLIC_NAME")
                   or old_variable(state, paths.SCHEDULER_SETTINGS, "SHARED_NAME"))
    if public_name and not is_rehearsal and not settings.read(machine, paths.SCHEDULER_SETTINGS).get("PUBLIC_NAME"):
        yield settings.step(machine, paths.SCHEDULER_SETTINGS, {"PUBLIC_NAME": public_name})


def login_steps(machine: Machine, state: State) -> Iterator[Step]:
    if bundle := state.files.get(OLD_BUNDLE):
        yield Step(machine, f"take over the old passwords and the old CA's trust in {paths.SCHEDULER_BUNDLE}",
                   lambda: machine.run(paths.MAKE_BUNDLES, "--inherit", paths.BUNDLES, input=bundle),
                   writes=[paths.SCHEDULER_BUNDLE])


def user_flags(state: State) -> dict[str, str]:
    return {name: value for name, value in restored_flags(state, False).items() if OF_USERS.fullmatch(name)}
