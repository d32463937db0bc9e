"""`init` after `apt purge`, which removes the files in /etc/default, and leaves the keys and the data.

Version 0.7.0 kept its settings in those files. For its servers, they are inferred from what is left.
"""
from collections.abc import Iterator

from . import settings
from .machine import Machine
from .paths import LOCAL_STATE, NOTIFY_FILE, OFFSITE_FILE, SCHEDULER_SETTINGS, SECRETS_KEY
from .steps import Step

LOCKED = "/var/lib/aurora/locked"
MASTER_LOCKED = "/var/lib/aurora-mesos-master/locked"


def has_lost_settings(machine: Machine) -> bool:
    """A scheduler that has run with a bundle must have had this setting."""
    return machine.exists(LOCKED) and not settings.read(machine, SCHEDULER_SETTINGS).raw.get("LIBPROCESS_IP")


def was_one_server(machine: Machine) -> bool:
    return has_lost_settings(machine) and machine.exists(LOCAL_STATE) and not machine.exists(MASTER_LOCKED)


def was_on_mesos(machine: Machine) -> bool:
    return has_lost_settings(machine) and machine.exists(MASTER_LOCKED)


def problems(machine: Machine) -> Iterator[str]:
    if not has_lost_settings(machine) or machine.exists(SECRETS_KEY):
        return
    if not settings.read(machine, SCHEDULER_SETTINGS).get("SECRETS_KEY_FILE"):
        yield f"its data is there, but the key of its secrets is not. Put your copy into {SECRETS_KEY}."


def flag_steps(machine: Machine) -> Iterator[Step]:
    """Backups and notifications go on."""
    if not has_lost_settings(machine):
        return
    files = {"offsite_file": OFFSITE_FILE, "notify_config": NOTIFY_FILE}
    present = settings.flags(machine)
    if flags := {name: path for name, path in files.items() if name not in present and machine.exists(path)}:
        yield settings.flags_step(machine, flags)
