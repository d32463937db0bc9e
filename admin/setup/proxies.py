"""`init --trusted-proxies`, which becomes one of the edge's flags."""
import argparse
import re
from collections.abc import Iterator
from ipaddress import ip_network

from . import edge, services, settings
from .machine import Machine
from .paths import EDGE_SETTINGS
from .steps import Step

FLAG = re.compile(r"""\s*--trusted-proxies[=\s]+("[^"]*"|'[^']*'|\S+)""")


def networks(text: str) -> list[str]:
    if text == "none":
        return []
    try:
        if "%" not in text:  # the zone of an IPv6 address may be any text
            return [str(ip_network(word)) for word in text.replace(",", " ").split() or [""]]
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f"must be none, or look like 192.0.2.0/24,2001:db8::/32 (got {text!r})")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--trusted-proxies", type=networks, metavar="CIDR,...",
                        help="believe the forwarding headers of a CDN or balancer in these networks, or of none")


def edge_flags(machine: Machine) -> str:
    return settings.read(machine, EDGE_SETTINGS).get("EDGE_FLAGS", "")


def trusted_by(machine: Machine) -> list[str] | None:
    found = FLAG.findall(edge_flags(machine))
    return found[-1].strip("\"'").replace(",", " ").split() if found else None


def steps(machine: Machine, trusted: list[str] | None) -> Iterator[Step]:
    """None keeps the present setting. The operator's other flags stay in any case."""
    if trusted is None:
        return
    flag = f" --trusted-proxies={','.join(trusted)}" if trusted else ""
    yield settings.step(machine, EDGE_SETTINGS, {"EDGE_FLAGS": (FLAG.sub("", edge_flags(machine)) + flag).strip()})
    if services.is_active(machine, edge.UNIT):
        yield services.start_step(machine, edge.UNIT, [EDGE_SETTINGS])
