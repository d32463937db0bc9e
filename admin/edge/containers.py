"""On one server, the container behind each published port (mesos/local/agent/container/port_files.h).

The published port itself belongs to docker-proxy, which exits with Docker's daemon.
"""
import contextlib
import os
from ipaddress import IPv4Address
from pathlib import Path

DIRECTORY = Path("/run/aurora-ports")
ALL_ADDRESSES = "0.0.0.0"

Place = tuple[str, int]  # an address and a port
Containers = dict[tuple[str, Place], Place]  # by the protocol and the published place


def is_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except OSError as e:
        return isinstance(e, PermissionError)
    return True


def read_place(address: str, port: str) -> Place:
    if not 0 < int(port) < 2**16:
        raise ValueError(f"invalid port {port!r:.80}")
    return str(IPv4Address(address)), int(port)


def read_containers() -> Containers:
    """Leaves out what it cannot read, and containers that have exited: Docker gives their addresses to others."""
    lines = []
    with contextlib.suppress(OSError):
        for path in sorted(DIRECTORY.iterdir()):
            with contextlib.suppress(OSError):
                lines += path.read_text(encoding="ascii", errors="replace").splitlines()

    containers: Containers = {}
    for line in lines:
        with contextlib.suppress(ValueError, OverflowError):
            pid, protocol, host_address, host_port, address, port = line.split()
            if protocol in ("tcp", "udp") and int(pid) > 0 and is_alive(int(pid)):
                containers[protocol, read_place(host_address, host_port)] = read_place(address, port)
    return containers


def nearest_place(containers: Containers, address: str, port: int) -> Place:
    """Where to connect for a TCP port of an agent."""
    found = containers.get(("tcp", (address, port)))
    if not found and address.startswith("127."):
        found = containers.get(("tcp", (ALL_ADDRESSES, port)))
    return found or (address, port)
