"""Judges the file of --offsite: it must work for the scheduler, and suffice for a restore on another machine."""
import argparse
import os
import re
from collections.abc import Iterator
from dataclasses import dataclass

from ..base.machine import Machine, bash, text_of
from ..base.paths import OFFSITE_FILE
from ..base.steps import Step, file_step, say

UNIT = "aurora-scheduler"
# The settings of the unit that concern its own process, and not its sandbox.
NOT_OF_SANDBOX = re.compile(r"Exec|Type|Notify|Watchdog|Restart|Timeout|RuntimeDirectory|Standard|PIDFile")
# The service has its own, which systemd empties at each restart.
TEMPORARY = ("/tmp/", "/var/tmp/")
OTHER_NEEDS = {"sftp": "the ssh key, the known_hosts and the ssh config of the user aurora",
               "rclone": "the rclone.conf of the user aurora, unless the file has RCLONE_CONFIG_ variables"}

# Makes a small backup with the file on the input, and removes that if the repository allows it. Only a location at
# which no backup succeeds gets a new repository, and restic creates none in the place of another.
TRY_BACKUP = """
file=$(mktemp)
cat >"$file"
restic() { timeout 60 aurora-scheduler restic "$file" --no-cache --quiet "$@"; }
back_up() { echo trial | restic backup --json --stdin --host=aurora-setup --tag=aurora-setup; }
if ! summary=$(back_up 2>"$file.error"); then
  restic init >/dev/null 2>"$file.init" || { cat "$file.error" "$file.init" >&2; exit 1; }
  summary=$(back_up)
fi
[[ $summary =~ '"snapshot_id":"'([0-9a-f]+) ]]
restic forget "${BASH_REMATCH[1]}" &>/dev/null || true
"""


@dataclass(frozen=True)
class Description:
    kind: str  # of the repository, such as s3
    directory: str  # if the kind is local
    fault: str  # why the file is unfit, or empty


def describe(machine: Machine, content: bytes) -> Description:
    """Asks the scheduler's own parser."""
    script = """file=$(mktemp /run/aurora-setup.XXXXXX); trap 'rm -f "$file"' EXIT; cat >"$file"
                aurora-scheduler restic "$file" --describe"""
    p = machine.attempt(*bash(script), input=content)
    if p.returncode:
        return Description("", "", text_of(p.stderr) or "it cannot be read")
    repository, _, fault = text_of(p.stdout).partition("\n")
    kind, _, directory = repository.partition(":")
    return Description(kind, directory, fault)


def sandbox(machine: Machine) -> list[str]:
    """The options that give a command of systemd-run the scheduler's sandbox, with the operator's changes."""
    options, section = [], ""
    for line in map(str.strip, machine.run("systemctl", "cat", UNIT).replace("\\\n", " ").splitlines()):
        if line.startswith("["):
            section = line
        elif section == "[Service]" and re.match(r"\w+=", line) and not NOT_OF_SANDBOX.match(line):
            options.append(f"--property={line}")
    return options


def backup_error(machine: Machine, content: bytes) -> str:
    """Empty if a backup succeeds. Only its exit status decides that."""
    # systemd would take a single dollar sign for one of its own variables.
    command = bash(TRY_BACKUP.replace("$", "$$"))
    p = machine.attempt("systemd-run", "--quiet", "--wait", "--pipe", "--collect", *sandbox(machine), *command,
                        input=content)
    if p.returncode == 0:
        return ""
    lines = [line for line in text_of(p.stderr).splitlines() if line.strip()]
    telling = dict.fromkeys([line for line in lines if "Fatal" in line] or lines[:1])
    return re.sub(r"//\S*@", "//", "; ".join(telling)) or "its repository does not respond"


def directory_problems(new: Description, is_confirmed: bool) -> Iterator[str]:
    if (os.path.normpath(new.directory) + "/").startswith(TEMPORARY):
        yield f"the repository {new.directory} would be deleted at the scheduler's next restart. Name another."
    elif not is_confirmed:
        yield (f"the repository {new.directory} would be lost with this machine. If it is mounted from another one, "
               f"add --allow-local-offsite, and give {UNIT}.service ReadWritePaths for it.")


def problems(machine: Machine, options: argparse.Namespace) -> Iterator[str]:
    """The file that is in use passes, so that `init` can be run again on any server."""
    present = machine.read(OFFSITE_FILE)
    if options.offsite == present:
        return

    new = describe(machine, options.offsite)
    found = [f"correct the file of --offsite: {new.fault}"] if new.fault else []
    is_in_use = present is not None and describe(machine, present).directory == new.directory
    if new.kind == "local" and not is_in_use:
        found += directory_problems(new, options.allow_local_offsite)
    yield from found

    if not found and not options.dry_run and (error := backup_error(machine, options.offsite)):
        yield f"correct the file of --offsite, with which no backup succeeds: {error}"


def write_steps(machine: Machine, content: bytes) -> Iterator[Step]:
    """Keeps the file that is replaced, since only its password may open the earlier copies."""
    present = machine.read(OFFSITE_FILE)
    if present not in (None, content):
        yield file_step(machine, f"{OFFSITE_FILE}.old", present)
    yield file_step(machine, OFFSITE_FILE, content, owner="aurora")


def print_other_needs(machine: Machine, path: str) -> None:
    if needs := OTHER_NEEDS.get(describe(machine, machine.read(path) or b"").kind):
        say(f"Also keep {needs}. A restore needs that for both root and aurora.")
