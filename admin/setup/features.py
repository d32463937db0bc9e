"""The options that both kinds of `init` have. One that is left out keeps its present setting."""
import argparse
import re
from collections.abc import Callable, Iterator

from . import checks, client, settings
from .machine import Machine
from .paths import HTTPS_PORT, OFFSITE_FILE, SCHEDULER_BUNDLE, SCHEDULER_SETTINGS
from .steps import Step, file_step, say

MAX_OFFSITE_BYTES = 64 << 10
SCHEDULER_READS = [SCHEDULER_SETTINGS, SCHEDULER_BUNDLE, OFFSITE_FILE]


def matching(pattern: str, example: str) -> Callable[[str], str]:
    def read(text: str) -> str:
        if not re.fullmatch(pattern, text, re.ASCII):
            raise argparse.ArgumentTypeError(f"must look like {example} (got {text!r})")
        return text
    return read


def offsite_content(path: str) -> bytes:
    """Reads the file once, so it may be a pipe."""
    try:
        with open(path, "rb") as f:
            content = f.read(MAX_OFFSITE_BYTES + 1)
    except OSError as e:
        raise argparse.ArgumentTypeError(f"cannot read {path!r}: {e.strerror}") from None
    if len(content) > MAX_OFFSITE_BYTES:
        raise argparse.ArgumentTypeError(f"{path!r} has more than {MAX_OFFSITE_BYTES} bytes")
    return content


def add_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--email", type=matching(r"[\w%+=.-]+@[\w.-]+", "ops@example.com"), metavar="ADDRESS",
        help="order certificates for routes from Let's Encrypt, and accept its terms")
    add("--acme-directory", type=matching(r"https://[\w%+=:./~-]+", "https://ca.example.com/directory"), metavar="URL",
        help="order them from this CA instead")
    add("--offsite", type=offsite_content, metavar="FILE",
        help="keep backups in the restic repository that the variables in this file describe")
    add("--host", type=matching(r"[A-Za-z0-9][A-Za-z0-9.-]{0,252}", "aurora.example.com"), metavar="NAME",
        help="the name or IPv4 address by which users reach this machine, for the scheduler's certificate")


def problems(machine: Machine, options: argparse.Namespace) -> Iterator[str]:
    if options.email:
        yield from checks.programs(machine, {"lego": "lego"})
    elif options.acme_directory and "acme_email" not in settings.flags(machine):
        yield "--acme-directory has no effect without --email. Give both."
    if options.offsite is not None:
        yield from checks.programs(machine, {"restic": "restic"})


def steps(machine: Machine, options: argparse.Namespace) -> Iterator[Step]:
    if options.host:
        yield settings.step(machine, SCHEDULER_SETTINGS, {"PUBLIC_NAME": options.host})

    flags = {"acme_email": options.email, "acme_directory": options.acme_directory}
    if options.offsite is not None:
        yield file_step(machine, OFFSITE_FILE, options.offsite, owner="aurora")
        flags["offsite_file"] = OFFSITE_FILE
    if given := {name: value for name, value in flags.items() if value}:
        yield settings.flags_step(machine, given)


def backup_steps(machine: Machine, options: argparse.Namespace) -> Iterator[Step]:
    """Proves that --offsite works."""
    if options.offsite is not None:
        yield Step(machine, "make an off-site backup", lambda: client.admin(machine, "offsite_backup_now", "local"))


def print_summary(machine: Machine) -> None:
    flags = settings.flags(machine)
    host = settings.read(machine, SCHEDULER_SETTINGS).get("PUBLIC_NAME") or flags.get("hostname", machine.name)
    say()
    if "acme_email" not in flags:
        say("Browsers will not trust the certificates of routes. To change that, run this again with --email.")
    if "offsite_file" in flags:
        say("Keep a copy of the file of --offsite elsewhere. No backup can be read without it.")
    else:
        say("No backup leaves this machine. To change that, run this again with --offsite.")
    say("Log in to the web interface as operator, with the password in ~/.netrc:")
    say(f"https://{host}:{HTTPS_PORT}/scheduler")
