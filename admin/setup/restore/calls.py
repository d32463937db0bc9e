"""What a restore asks of the leading scheduler. That stores how far the restore has got."""
import shlex
import tempfile
import time
from collections.abc import Iterable
from dataclasses import dataclass
from subprocess import DEVNULL, PIPE, Popen
from typing import Any

from ..base import client
from ..base.client import ADVICE, Rejection, call
from ..base.machine import Failure, Machine, bash, text_of
from ..base.steps import say, wait_until
from . import export_owners
from .offsite_copies import is_directory
from .unix_accounts import Ids

BACKUP_NAME = "offsite-restore"
IMPORT_TIMEOUT_S = 14 * 24 * 3600  # the scheduler ends a transfer that stalls
DELETE_TIMEOUT_S = 120


@dataclass(frozen=True)
class Status:
    restore: dict[str, Any]  # the struct Restore; empty until the state is restored
    obstacle: str


def status(machine: Machine, survivors: Iterable[str] = ()) -> Status:
    result = call(machine, "getRestore", survivors=list(survivors))["restoreResult"]
    return Status(result.get("restore", {}), result.get("obstacle", ""))


def await_status(machine: Machine, survivors: Iterable[str] = ()) -> Status:
    """A rejection may be due to a password that the scheduler is about to get."""
    found: list[Status] = []

    def ask() -> bool:
        found.append(status(machine, survivors))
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


def find_data(machine: Machine, name: str) -> list[dict[str, Any]]:
    """The records of the instance's volumes, or that of the shared directory."""
    role, environment, job, *instance = name.split("/")
    key = {"role": role, "environment": environment, "name": job}
    result = call(machine, "listVolumes", job=key)["volumesResult"]
    if is_directory(name):
        return [directory for directory in result.get("directories", []) if directory["key"] == key]
    return [volume for volume in result["volumes"] if volume["instance"] == int(instance[0])]


def lacks_job(machine: Machine, name: str) -> bool:
    """Whether this is the volume of a job that is gone, so that no task waits for it, and nothing can load it."""
    if is_directory(name):
        return False
    role, environment, job, instance = name.split("/")
    try:
        call(machine, "importVolume?dryRun", job={"role": role, "environment": environment, "name": job},
             instance=int(instance), stop=True)
    except Failure as e:
        return 'is no job with "data"' in str(e)
    return False


def delete_partial_copies(machine: Machine, name: str) -> bool:
    """An import that a restart has ended leaves one, which takes the room of the next. Returns whether none is left."""
    parts = find_data(machine, name)
    if is_directory(name):
        parts = [copy for directory in parts for copy in directory.get("copies", []) if copy["state"] != "READY"]
    else:
        parts = [volume for volume in parts if volume.get("incomplete")]

    for part in parts:
        if part["state"] != "DELETING":
            client.aurora(machine, "volume", "delete", "--yes", "--id", part["id"], *volume_arguments(name))
    return not parts


def prepare_import(machine: Machine, name: str) -> bool:
    """Ends the import of an interrupted run. Returns False if that has succeeded just before."""
    client.attempt(machine, "aurora", "volume", "abort", *volume_arguments(name))
    if name not in awaited(machine):
        return False
    try:
        wait_until("the incomplete copy is deleted", lambda: delete_partial_copies(machine, name), DELETE_TIMEOUT_S)
    except Failure as e:  # its agent may be down, and another may have room
        say(f"  {e}")
    return True


def import_data(machine: Machine, name: str, size_mb: int, dump_command: list[str],
                owners: tuple[Ids, Ids] | None) -> None:
    """A failure is only printed, so that the other data comes back. The name then stays awaited.

    owners: the ids to change, and their replacements."""
    # Do not wait for the services: one may need data that is imported after its own.
    arguments = ["aurora", "volume", "import", "--stop", "--yes", "--detach", f"--size={size_mb}",
                 *volume_arguments(name), "-"]
    if owners:
        errors = import_with_owners(machine, arguments, dump_command, owners)
    else:
        script = bash(f'{shlex.join(dump_command)} | "$@"', *arguments)
        errors = client.attempt(machine, *script, timeout=IMPORT_TIMEOUT_S).stderr
    for line in text_of(errors).splitlines()[-10:]:
        say(f"  {line}")


def import_with_owners(machine: Machine, arguments: list[str], dump_command: list[str],
                       owners: tuple[Ids, Ids]) -> bytes:
    """Returns the messages of all stages."""
    command = machine.command_line
    failure = ""
    with tempfile.TemporaryFile() as errors:
        try:
            with (Popen(command(*dump_command), stdin=DEVNULL, stdout=PIPE, stderr=errors) as dump,
                  Popen(command(*bash(client.AS_OPERATOR, *arguments)), stdin=PIPE, stdout=DEVNULL,
                        stderr=errors) as load):
                assert dump.stdout
                assert load.stdin
                export_owners.copy(dump.stdout, load.stdin, *owners, command("aurora", "volume", "verify", "-"))
        except BrokenPipeError:
            failure = "the import has ended early"
        except Failure as e:
            failure = str(e)
        errors.seek(0)
        return errors.read() + failure.encode()


def judge_service(machine: Machine, job: str) -> tuple[str, str]:
    """The scheduler's verdict on the service, and its reason."""
    key = dict(zip(("role", "environment", "name"), job.split("/"), strict=True))
    wait = {"waitedMs": 0, "asksOutcome": True}  # earlier crashes do not count: another service may have been missing
    try:
        result = call(machine, "getJobStatus", job=key, wait=wait)["jobStatusResult"]
    except Rejection:  # it has been removed since
        return "WORKS", ""
    except Failure as e:
        return "UNDECIDED", str(e)
    is_short = result["available"] < result["active"]
    return result["outcome"], result["summary"] if is_short else result.get("outcomeReason", "")


def await_services(machine: Machine, jobs: list[str], seconds: float) -> dict[str, str]:
    """Returns those that do not work in the end, with the reasons."""
    deadline = time.monotonic() + seconds
    while True:
        verdicts = {job: judge_service(machine, job) for job in jobs}
        reasons = {job: why for job, (outcome, why) in verdicts.items() if outcome != "WORKS"}

        if not reasons or time.monotonic() > deadline:
            return reasons
        time.sleep(1)
