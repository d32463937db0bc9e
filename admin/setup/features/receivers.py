"""--notify and --heartbeat: the receivers in the scheduler's -notify_config. Their URLs are secrets."""
import argparse
import json
import re
from collections.abc import Iterator
from dataclasses import replace
from urllib.parse import urlsplit

from ..base import client, settings
from ..base.machine import Failure, Machine, text_of
from ..base.paths import NOTIFY_FILE
from ..base.steps import Step, file_step, say

Receiver = dict[str, object]

MAX_RECEIVERS = 16  # LIMIT_NOTIFY_RECEIVERS
URL = re.compile(r"https?://([\w%.~:-]+@)?([A-Za-z0-9][\w.-]{0,252}|\[[0-9A-Fa-f:.]+])(:(?P<port>\d{1,5}))?"
                 r"([/?][!-~]*)?", re.ASCII)
# Chats that reject the default format, by their domains.
FORMATS = {"discord.com": "discord", "discordapp.com": "discord", "chat.googleapis.com": "google-chat",
           "logic.azure.com": "teams", "powerplatform.com": "teams"}


def url(text: str) -> str:
    """Rejects what would keep the scheduler from starting. The error does not quote the text."""
    match = URL.fullmatch(text)
    if not match or not 0 < int(match["port"] or 1) < 1 << 16:
        raise argparse.ArgumentTypeError("must look like https://example.com/path, in ASCII and without spaces")
    try:
        urlsplit(text)
    except ValueError:
        raise argparse.ArgumentTypeError("has an invalid address") from None
    return text


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--notify", type=url, metavar="URL", help="post problems to this webhook of a chat")
    parser.add_argument("--heartbeat", type=url, metavar="URL",
                        help="call this URL each minute, so that an outside service notices when the server is down")


def are_given(options: argparse.Namespace) -> bool:
    return bool(options.notify or options.heartbeat)


def present(machine: Machine) -> list[Receiver]:
    path = settings.flags(machine).get("notify_config")
    content = machine.read(path) if path else None
    if content is None:
        return []

    try:
        found = json.loads(settings.decode(content, f"{path} on {machine.name}"))
    except ValueError:
        found = None
    listed = found if isinstance(found, list) else [found]
    if not all(isinstance(receiver, dict) for receiver in listed):
        raise Failure(f"{path} is not plain JSON with receivers, so no option can change it. Edit it yourself.")
    return listed


def is_heartbeat(receiver: Receiver) -> bool:
    return str(receiver.get("format")).strip().lower() == "heartbeat"


def hears_everything(receiver: Receiver) -> bool:
    return not is_heartbeat(receiver) and not receiver.get("jobs")


def format_of(address: str) -> str:
    host = f".{urlsplit(address).hostname}"
    return next((name for domain, name in FORMATS.items() if host.endswith(f".{domain}")), "json")


def with_receiver(receivers: list[Receiver], address: str, form: str) -> list[Receiver]:
    """The new receiver replaces the first one of its kind. Those of single teams stay."""
    is_alike = is_heartbeat if form == "heartbeat" else hears_everything
    alike = [receiver for receiver in receivers if is_alike(receiver)]
    if any(receiver.get("url") == address for receiver in alike):
        return receivers

    new: Receiver = {"url": address, "format": form}
    if not alike:
        return [*receivers, new]
    return [receiver | new if receiver is alike[0] else receiver for receiver in receivers]


def wanted(machine: Machine, options: argparse.Namespace) -> list[Receiver]:
    receivers = present(machine)
    if options.notify:
        receivers = with_receiver(receivers, options.notify, format_of(options.notify))
    if options.heartbeat:
        receivers = with_receiver(receivers, options.heartbeat, "heartbeat")
    return receivers


def problems(machine: Machine, options: argparse.Namespace) -> Iterator[str]:
    if are_given(options) and len(wanted(machine, options)) > MAX_RECEIVERS:
        yield f"the scheduler takes at most {MAX_RECEIVERS} receivers. Remove one from the file of -notify_config."


def write_step(machine: Machine, options: argparse.Namespace) -> Step:
    """Each server gets the receivers of the one on which the command runs."""
    content = json.dumps(wanted(Machine(), options), indent=2) + "\n"
    step = file_step(machine, NOTIFY_FILE, content.encode(), owner="aurora")

    def write() -> None:
        machine.keep(NOTIFY_FILE)
        step.do()

    return replace(step, do=write)


def test_steps(machine: Machine, options: argparse.Namespace) -> Iterator[Step]:
    """A failure is only a warning, since the server works, and the receiver may be down for a moment."""
    def send() -> None:
        p = client.attempt(machine, "aurora_admin", "notify", "test")
        say(text_of(p.stdout + p.stderr))
        if p.returncode:
            say(f"Warning: not every receiver in {NOTIFY_FILE} was reached. Check the URLs, and run this again.")

    if are_given(options):
        yield Step(machine, "send a test message to each receiver", send)


def print_warnings(machine: Machine) -> None:
    try:
        receivers = present(machine)
    except Failure:
        return  # the operator keeps the file, in a form that only the scheduler reads

    if all(map(is_heartbeat, receivers)):
        say("Warning: nobody is told about problems. To change that, run this again with --notify.")
    if not any(map(is_heartbeat, receivers)):
        say("Warning: nobody is told if this machine is down. To change that, run this again with --heartbeat.")
