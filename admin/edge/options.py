"""The command line of aurora-edge."""
import argparse
import os
import re
import shutil
import socket
from collections.abc import Callable
from ipaddress import ip_network
from pathlib import Path

from .config import HEALTH_PATH
from .scheduler import origin_of
from .state import plain_address


def list_of(read: Callable[[str], object]) -> Callable[[str], list[str]]:
    def read_all(text: str) -> list[str]:
        try:
            return [str(read(word)) for word in text.replace(",", " ").split() or [""]]
        except ValueError as e:
            raise argparse.ArgumentTypeError(str(e)) from None
    return read_all


def integer(low: int, high: int) -> Callable[[str], int]:
    def read(text: str) -> int:
        if not text.isdecimal() or not low <= int(text) <= high:
            raise argparse.ArgumentTypeError(f"must be a number from {low} to {high} (got {text!r})")
        return int(text)
    return read


def edge_name(text: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9_.-]{1,255}", text):
        raise argparse.ArgumentTypeError(f'must consist of letters, digits and "_-." (got {text!r})')
    return text


def absolute(text: str) -> Path | None:
    """An empty value, as from an unset variable of the service, is no file."""
    return Path(text).absolute() if text else None


def program(text: str) -> str:
    found = shutil.which(text) or shutil.which(text, path="/usr/local/sbin:/usr/sbin")
    if not found:
        raise argparse.ArgumentTypeError(f"{text} was not found. Install it, for example with: apt install haproxy")
    return os.path.abspath(found)


def parse_options() -> argparse.Namespace:
    ap = argparse.ArgumentParser(prog="aurora-edge", allow_abbrev=False,
                                 description="Runs HAProxy with the routes and certificates of an Aurora cluster.")
    add = ap.add_argument
    add("--scheduler", required=True, type=list_of(origin_of), metavar="URL,...", help="all schedulers")
    add("--settings-file", type=absolute, metavar="FILE",
        help="while no scheduler responds, also try those in this file's line SCHEDULERS=")
    add("--token-file", type=absolute, metavar="FILE", help="has the value from 'aurora token create --edge'")
    add("--ca-file", type=absolute, metavar="FILE", help="the CA of the schedulers, if the token does not name it")
    add("--directory", type=Path, default="/var/lib/aurora-edge", metavar="DIR",
        help="for the last state, the keys and the access log (default: %(default)s)")
    add("--name", type=edge_name, default=socket.gethostname(), help="unique among the edges (default: the host name)")
    add("--listen", type=list_of(plain_address), metavar="ADDRESS,...",
        default="0.0.0.0,::" if socket.has_dualstack_ipv6() else "0.0.0.0", help="default: all addresses")
    add("--http-port", type=integer(1, 65535), default=80, metavar="N", help="default: 80")
    add("--https-port", type=integer(1, 65535), default=443, metavar="N", help="default: 443")
    add("--proxy-protocol-from", type=list_of(ip_network), default=[], metavar="NETWORK,...",
        help="balancers that pass the client's address with the PROXY protocol")
    add("--trusted-proxies", type=list_of(ip_network), default=[], metavar="NETWORK,...",
        help="a CDN or HTTP balancers, whose X-Forwarded-For and X-Forwarded-Proto are believed")
    add("--unavailable-page", type=absolute, metavar="FILE", help="HTML for the visitors of a job that is down")
    add("--access-log-mb", type=integer(0, 1 << 20), default=100, metavar="N",
        help="the most that the access log keeps; 0 turns it off (default: 100)")
    add("--leave-seconds", type=integer(0, 60), default=0, metavar="N",
        help=f"before a stop, go on serving for this long while {HEALTH_PATH} fails (default: 0)")
    add("--keep-haproxy", action="store_true",
        help="on SIGHUP or a crash, exit and leave HAProxy serving; the next start takes it over")
    add("--haproxy", type=program, default="haproxy", metavar="PROGRAM", help="version 2.6 or later")
    return ap.parse_args()
