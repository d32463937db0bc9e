"""Starts systemd's services."""
from collections.abc import Sequence

from . import settings
from .machine import Failure, Machine
from .steps import Step

# Prints those of the files $2... that have changed since the unit $1 began to start. It compares the time of the
# last change of status, since a package installs its files with the time of their build.
CHANGED_FILES = """
started=$(systemctl show --timestamp=us+utc --value -p InactiveExitTimestamp "$1")
for file in "${@:2}"; do [[ ! -e $file ]] || find -H "$file" -maxdepth 0 -newerct "$started"; done
"""


def is_active(machine: Machine, unit: str) -> bool:
    return machine.succeeds("systemctl", "is-active", "--quiet", unit)


def is_enabled(machine: Machine, unit: str) -> bool:
    return machine.succeeds("systemctl", "is-enabled", "--quiet", unit)


def is_current(machine: Machine, unit: str, reads: Sequence[str]) -> bool:
    files = [file for path in reads for file in settings.with_own_files(path)]
    return is_active(machine, unit) and not machine.sh(CHANGED_FILES, unit, *files)


def is_outdated(machine: Machine, unit: str, reads: Sequence[str]) -> bool:
    return is_active(machine, unit) and not is_current(machine, unit, reads)


def restart(machine: Machine, unit: str) -> None:
    machine.attempt("systemctl", "reset-failed", unit)
    if not machine.succeeds("systemctl", "restart", unit):
        raise Failure(f"{unit} does not start on {machine.name}. `journalctl -u {unit}` there says why.")


def start_step(machine: Machine, unit: str, reads: Sequence[str] = ()) -> Step:
    """Starts it now and at each boot. One that runs is restarted only if a file in `reads` has changed since."""
    def start() -> None:
        if not is_enabled(machine, unit):
            machine.run("systemctl", "enable", unit)
        if not is_current(machine, unit, reads):
            restart(machine, unit)

    return Step(machine, f"start {unit}", start,
                lambda: is_enabled(machine, unit) and is_current(machine, unit, reads), reads=reads)
