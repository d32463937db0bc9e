"""Turns on Docker's live-restore, with which containers run on while Docker restarts."""
import json
from collections.abc import Iterator

from ..base import services
from ..base.machine import Machine
from ..base.steps import Step

SETTINGS = "/etc/docker/daemon.json"
KEY = "live-restore"
# Docker would not start with the setting both in the file and as a flag, nor as a member of a swarm.
IS_RULED_OUT = """
{ systemctl show -p ExecStart -p Environment docker; grep -hsv '^ *#' /etc/default/docker; } |
  grep -e --live-restore -e --config-file >/dev/null || [[ -e /var/lib/docker/swarm/docker-state.json ]]
"""


def read_settings(machine: Machine) -> dict[str, object] | None:
    """None if the file is no JSON object, which is for the operator to mend."""
    try:
        settings = json.loads((machine.read(SETTINGS) or b"").strip() or b"{}")
    except ValueError:
        return None
    return settings if isinstance(settings, dict) else None


def awaits_reload(machine: Machine) -> bool:
    if not services.is_active(machine, "docker"):
        return False
    return machine.attempt("docker", "info", "--format={{.LiveRestoreEnabled}}").stdout.strip() == b"false"


def steps(machine: Machine) -> Iterator[Step]:
    """None where the operator has chosen otherwise."""
    settings = read_settings(machine)
    if settings is None or settings.get(KEY, True) is not True or machine.succeeds("bash", "-c", IS_RULED_OUT):
        return

    def turn_on() -> None:
        text = (json.dumps(settings | {KEY: True}, indent=2) + "\n").encode()
        if not machine.exists(SETTINGS):
            machine.run("mkdir", "-p", "/etc/docker")
            machine.write(SETTINGS, text, 0o644)
        elif KEY not in settings:
            machine.rewrite(SETTINGS, text)
        if awaits_reload(machine):
            machine.run("systemctl", "reload", "docker")  # unlike a restart, this stops no container

    yield Step(machine, f"turn on {KEY} in {SETTINGS}", turn_on,
               lambda: KEY in settings and not awaits_reload(machine), writes=[SETTINGS])
