"""What a restore asks of the leading scheduler. That stores how far the restore has got."""
import json
import shlex
from dataclasses import dataclass
from typing import Any

from . import client
from .machine import Failure, Machine, bash, text_of
from .paths import HTTP_PORT
from .restore_copies import is_directory
from .steps import say, wait_until

BACKUP_NAME = "offsite-restore"
IMPORT_TIMEOUT_S = 14 * 24 * 3600  # the scheduler ends a transfer that stalls
ADVICE = "See `journalctl -u aurora-scheduler`."


class Rejection(Failure):
    """The scheduler has responded, and trying again would not help."""


@dataclass(frozen=True)
class Status:
    restore: dict[str, Any]  # the struct Restore; empty until the state is restored
    obstacle: str


def call(machine: Machine, method: str, **args: object) -> Any:
    p = client.attempt(machine, "curl", "-sSL", "--netrc", "--data-binary", "@-",
                       f"http://127.0.0.1:{HTTP_PORT}/api/v1/{method}", input=json.dumps(args).encode())
    try:
        response = json.loads(machine.checked(method, p))
    except ValueError:
        raise Failure(f"{method} has failed: {text_of(p.stdout)[:200]}") from None
    if response.get("responseCode") == "OK":
        return response.get("result")

    message = f"{method} has failed: " + " ".join(detail.get("message", "") for detail in response.get("details", []))
    if response.get("responseCode") == "ERROR_TRANSIENT":
        raise Failure(message)
    raise Rejection(message)


def status(machine: Machine) -> Status:
    result = call(machine, "getRestore")["restoreResult"]
    return Status(result.get("restore", {}), result.get("obstacle", ""))


def await_status(machine: Machine) -> Status:
    found: list[Status] = []

    def ask() -> bool:
        found.append(status(machine))
        return True

    wait_until("a scheduler leads", ask, advice=ADVICE)
    return found[0]


def awaited(machine: Machine) -> list[str]:
    return sorted(await_status(machine).restore.get("awaited", []))


def commit_state(machine: Machine, restore: dict[str, object]) -> None:
    """The loaded backup is only in the leader's memory, so after a failover this begins again."""
    rejections = []

    def attempt() -> bool:
        if status(machine).restore:
            return True
        try:
            call(machine, "unloadRecovery")
            call(machine, "stageRecovery", backupId=BACKUP_NAME)
            call(machine, "relocateRecovery", restore=restore)
            call(machine, "commitRecovery")
        except Rejection as e:
            rejections.append(e)
        return bool(rejections)

    wait_until("a scheduler leads with the restored state", attempt, 900, ADVICE)
    if rejections:
        raise rejections[0]


def volume_arguments(name: str) -> list[str]:
    return ["--shared", name] if is_directory(name) else [name]


def import_data(machine: Machine, name: str, dump_command: list[str]) -> None:
    """A failure is only printed, so that the other data comes back. The name then stays awaited."""
    # End the import of an interrupted run first. It may have succeeded just before.
    client.attempt(machine, "aurora", "volume", "abort", *volume_arguments(name))
    if name not in awaited(machine):
        return

    script = f'{shlex.join(dump_command)} | aurora volume import --stop --yes "$@" -'
    p = client.attempt(machine, *bash(script, *volume_arguments(name)), timeout=IMPORT_TIMEOUT_S)
    for line in text_of(p.stderr).splitlines()[-10:]:
        say(f"  {line}")
