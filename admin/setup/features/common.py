"""The options that both kinds of `init` have. One that is left out keeps its present setting."""
import argparse
import re
from collections.abc import Callable, Iterator
from dataclasses import replace

from ..base import checks, client, credentials, settings
from ..base.machine import Failure, Home, Machine
from ..base.paths import HTTPS_PORT, NOTIFY_FILE, OFFSITE_FILE, SCHEDULER_BUNDLE, SCHEDULER_SETTINGS
from ..base.steps import Step, say
from ..restore import calls
from . import offsite, proxies, receivers

MAX_OFFSITE_BYTES = 64 << 10
BACKUP_TIMEOUT_S = 7 * 86400
SCHEDULER_READS = [SCHEDULER_SETTINGS, SCHEDULER_BUNDLE, OFFSITE_FILE, NOTIFY_FILE]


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
    add("--allow-local-offsite", action="store_true",
        help="accept a directory as that repository, because it is mounted from another machine")
    receivers.add_options(parser)
    add("--host", type=matching(r"[A-Za-z0-9][A-Za-z0-9.-]{0,252}", "aurora.example.com"), metavar="NAME",
        help="the name or IPv4 address by which users reach this machine, for the scheduler's certificate")
    proxies.add_options(parser)


def is_rehearsal(machine: Machine) -> bool:
    try:
        return bool(calls.status(machine).restore.get("rehearsal"))
    except Failure:
        return False  # a new machine has no scheduler to ask


def flags_of(options: argparse.Namespace) -> dict[str, str]:
    flags = {"acme_email": options.email, "acme_directory": options.acme_directory}
    if options.offsite is not None:
        flags["offsite_file"] = OFFSITE_FILE
    if receivers.are_given(options):
        flags["notify_config"] = NOTIFY_FILE
    return {name: value for name, value in flags.items() if value}


def are_given(options: argparse.Namespace) -> bool:
    return bool(flags_of(options) or options.host or options.trusted_proxies is not None)


def problems(machine: Machine, options: argparse.Namespace) -> Iterator[str]:
    # Stop here for a rehearsal, because the check of --offsite would write to the real cluster's repository.
    if (options.email or options.offsite is not None) and is_rehearsal(machine):
        yield "this is a rehearsal, which takes neither --email nor --offsite. Restore onto a new machine."
        return

    if receivers.are_given(options) and is_rehearsal(machine):
        yield "this is a rehearsal, which takes neither --notify nor --heartbeat. Restore onto a new machine."
    yield from receivers.problems(machine, options)
    yield from proxies.problems(machine, options.trusted_proxies)
    settings.updated_flag_lines(machine, flags_of(options))  # fails if one cannot be set
    if options.email:
        yield from checks.programs(machine, {"lego": "lego"})
    elif options.acme_directory and "acme_email" not in settings.flags(machine):
        yield "--acme-directory has no effect without --email. Give both."
    if options.offsite is not None:
        yield from checks.programs(machine, {"restic": "restic"})
        yield from offsite.problems(machine, options)


def name_step(machine: Machine) -> Step:
    """A new cluster gets the name by which the client calls it, unless the operator has chosen one."""
    def is_named() -> bool:
        return settings.read(machine, SCHEDULER_SETTINGS).get("CLUSTER_NAME") != "example"

    return replace(settings.step(machine, SCHEDULER_SETTINGS, {"CLUSTER_NAME": "local"}), is_done=is_named)


def steps(machine: Machine, options: argparse.Namespace) -> Iterator[Step]:
    # The other servers add the name to their certificates, and keep the one that they were given themselves.
    if options.host:
        variable = "SHARED_NAME" if machine.ssh else "PUBLIC_NAME"
        yield settings.step(machine, SCHEDULER_SETTINGS, {variable: options.host})
    yield from proxies.steps(machine, options.trusted_proxies)

    if options.offsite is not None:
        yield from offsite.write_steps(machine, options.offsite)
    if receivers.are_given(options):
        yield receivers.write_step(machine, options)
    if flags := flags_of(options):
        yield settings.flags_step(machine, flags)


def has_backup(machine: Machine) -> bool:
    """Whether the state has been copied with the present file of --offsite."""
    written_ms = float(machine.run("stat", "-c", "%.3Y", OFFSITE_FILE)) * 1000
    items = client.call(machine, "listVolumes")["volumesResult"].get("offsite", {}).get("items", [])
    return any(item["kind"] == "STATE" and item.get("copiedMs", 0) > written_ms for item in items)


def backup_steps(machine: Machine, options: argparse.Namespace) -> Iterator[Step]:
    """Proves that --offsite works. That happens once, because a backup may stop a database."""
    if options.offsite is not None:
        yield Step(machine, "check that a backup has reached the off-site repository",
                   lambda: client.admin(machine, "offsite_backup_now", "local", timeout=BACKUP_TIMEOUT_S),
                   lambda: has_backup(machine), reads=[OFFSITE_FILE])


def print_summary(machine: Machine, address: str = "") -> None:
    """address: one that is in the scheduler's certificate, and more likely to work than the machine's name."""
    flags = settings.flags(machine)
    host = settings.read(machine, SCHEDULER_SETTINGS).get("PUBLIC_NAME") or flags.get("hostname") or address
    say()
    if "acme_email" not in flags:
        say("Browsers will not trust the certificates of routes. To change that, run this again with --email.")
    if "offsite_file" in flags:
        say("Keep a copy of the file of --offsite elsewhere. No backup can be read without it.")
        offsite.print_other_needs(machine, flags["offsite_file"])
    else:
        say("No backup leaves this machine. To change that, run this again with --offsite.")
    receivers.print_warnings(machine)
    say(f"Log in to the web interface as operator, with the password in {credentials.login_file(Home())}:")
    say(f"https://{host or machine.name}:{HTTPS_PORT}/scheduler")
