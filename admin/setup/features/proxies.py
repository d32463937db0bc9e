"""`init --trusted-proxies`, which becomes one of the edge's flags."""
import argparse
from collections.abc import Iterator
from ipaddress import ip_network

from ..base import services, settings
from ..base.machine import Machine
from ..base.paths import EDGE_SETTINGS
from ..base.steps import Step
from . import edge

FLAG = "--trusted-proxies"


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


def trusted_by(machine: Machine) -> list[str] | None:
    flag = settings.read(machine, EDGE_SETTINGS).get("SETUP_FLAGS")
    return flag.removeprefix(f"{FLAG}=").split(",") if flag else None


def problems(machine: Machine, trusted: list[str] | None) -> Iterator[str]:
    if trusted is not None and FLAG in settings.read(machine, EDGE_SETTINGS).get("EDGE_FLAGS", ""):
        yield f"the {FLAG} in its {EDGE_SETTINGS} would win. Remove that one."


def steps(machine: Machine, trusted: list[str] | None) -> Iterator[Step]:
    """None keeps the present setting."""
    if trusted is None:
        return
    yield settings.step(machine, EDGE_SETTINGS, {"SETUP_FLAGS": f"{FLAG}={','.join(trusted)}" if trusted else ""})
    if services.is_active(machine, edge.UNIT):
        yield services.start_step(machine, edge.UNIT, [EDGE_SETTINGS])
