"""How many connections the edge takes: in all, so that they fit into memory, and from one address, so that it cannot
take them all. An address gets as many requests in progress over HTTP/2, since each costs as much as a connection."""
import os
import re
import resource
from dataclasses import dataclass
from pathlib import Path

from .guards import AGAIN, FOR_RATE

CONNECTION_BYTES = 64 << 10  # a buffer and TLS, while a visitor is slow to send a request
MEMORY_SHARE = 4  # connections get this part of the memory, since tasks run beside the edge
ADDRESS_SHARE, MOST_PER_ADDRESS = 4, 10000  # one address gets this part of the connections
MOST_DESCRIPTORS = 200000
FULL_PERCENT = 90

CONNECTION_TABLES = """
backend connections from own
  stick-table type ipv6 size 200k expire 1s store conn_cur

backend streams from own
  stick-table type ipv6 size 200k expire 1s store conn_cur
"""


@dataclass(frozen=True)
class Capacity:
    descriptors: int  # HAProxy derives its connections from these, and needs two for each
    per_address: int


def memory_bytes() -> int:
    """That of the machine, or less if a cgroup of this process has a limit."""
    limits = [os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")]
    own = re.search(r"(?m)^0::/(.*)$", Path("/proc/self/cgroup").read_text(encoding="utf-8", errors="replace"))
    group = Path(own[1] if own else "")
    for level in (group, *group.parents):
        file = Path("/sys/fs/cgroup", level, "memory.max")
        if file.exists() and (limit := file.read_text(encoding="ascii").strip()).isdecimal():
            limits.append(int(limit))
    return min(limits)


def capacity_for(memory: int, file_limit: int) -> Capacity:
    descriptors = min(2 * (memory // MEMORY_SHARE // CONNECTION_BYTES), file_limit, MOST_DESCRIPTORS)
    return Capacity(descriptors, min(descriptors // 2 // ADDRESS_SHARE, MOST_PER_ADDRESS))


def own_capacity() -> Capacity:
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    return capacity_for(memory_bytes(), MOST_DESCRIPTORS if hard == resource.RLIM_INFINITY else hard)


def connection_rules(capacity: Capacity, balancers: list[str], trusted: list[str]) -> str:
    """A connection counts from its first packet, so that a stalled handshake does too. One from a balancer counts for
    the client, once the PROXY protocol has named that. A second pass through the frontend does not count."""
    text = f"  acl is_unlimited so_name -m str {AGAIN} {FOR_RATE}\n"
    text += "".join(f"  acl is_unlimited src {network}\n" for network in trusted)
    text += "".join(f"  acl is_balancer src {network}\n" for network in balancers)
    for level, unless in (("connection", " || is_balancer"), ("session", "")) if balancers else (("connection", ""),):
        text += f"  tcp-request {level} track-sc1 src,ipmask(32,64) table connections unless is_unlimited{unless}\n"
        text += f"  tcp-request {level} reject if {{ sc1_conn_cur gt {capacity.per_address} }}\n"
    return text


def stream_rules(capacity: Capacity) -> str:
    """They precede the wait for a body, and apply to the connections that have a limit."""
    return f"""\
  http-request track-sc2 src,ipmask(32,64) table streams if {{ fc_http_major eq 2 }} {{ sc1_tracked }}
  http-request return status 429 content-type text/plain string "Too many requests at once.\\n" \
hdr Retry-After 1 hdr Cache-Control no-store if {{ sc2_conn_cur gt {capacity.per_address} }}
"""


def full_at(info: str) -> int:
    """From the response to `show info`: the most connections if nearly all are in use, and otherwise 0."""
    found = {name: int(number) for name, number in re.findall(r"(?m)^(Maxconn|CurrConns): (\d+)$", info)}
    most = found.get("Maxconn", 0)
    return most if found.get("CurrConns", 0) * 100 >= most * FULL_PERCENT else 0
