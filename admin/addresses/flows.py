"""Removes entries from the kernel's table of connections, through netlink (linux/netfilter/nfnetlink_conntrack.h).

The rules see only the first packet of a flow. A client that keeps sending over UDP, or repeats its SYN, would keep the
choice that was made then, also when that instance has gone or the rules were missing.
"""
import errno
import os
import socket
import struct
from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network

from .rules import Port, Shortcuts, Table, own_address

NETLINK_NETFILTER = 12
CT_GET, CT_DELETE = 0x101, 0x102
NLM_F_REQUEST, NLM_F_DUMP, NLMSG_ERROR, NLMSG_DONE, NLA_F_NESTED = 0x1, 0x300, 2, 3, 0x8000
CTA_TUPLE_ORIG, CTA_TUPLE_REPLY, CTA_STATUS = 1, 2, 3
CTA_TUPLE_IP, CTA_TUPLE_PROTO, CTA_IP_V4_SRC, CTA_IP_V4_DST = 1, 2, 1, 2
CTA_PROTO_NUM, CTA_PROTO_SRC_PORT, CTA_PROTO_DST_PORT = 1, 2, 3
IPS_SEEN_REPLY = 0x2
PROTOCOLS = {bytes([socket.IPPROTO_TCP]): "tcp", bytes([socket.IPPROTO_UDP]): "udp"}
HEADER, ATTRIBUTE, IPV4 = struct.Struct("=IHHII"), struct.Struct("=HH"), bytes([socket.AF_INET, 0, 0, 0])
TIMEOUT_S = 5


def message(kind: int, flags: int, body: bytes) -> bytes:
    return HEADER.pack(HEADER.size + len(IPV4) + len(body), kind, NLM_F_REQUEST | flags, 0, 0) + IPV4 + body


def aligned(size: int) -> int:
    return (size + 3) & ~3


def attributes(data: bytes) -> dict[int, bytes]:
    found, at = {}, 0
    while at < len(data):
        size, kind = ATTRIBUTE.unpack_from(data, at)
        found[kind & ~NLA_F_NESTED] = data[at + ATTRIBUTE.size:at + size]
        at += aligned(size)
    return found


def all_flows(link: socket.socket) -> Iterator[bytes]:
    link.send(message(CT_GET, NLM_F_DUMP, b""))
    while True:
        data, at = link.recv(1 << 16), 0
        while at < len(data):
            size, kind, *_ = HEADER.unpack_from(data, at)
            if kind == NLMSG_DONE:
                return
            if kind == NLMSG_ERROR:
                code = -struct.unpack_from("=i", data, at + HEADER.size)[0] or errno.EIO
                raise OSError(code, f"cannot list the connections: {os.strerror(code)}")
            yield data[at + HEADER.size + len(IPV4):at + size]
            at += aligned(size)


def end_of(encoded: bytes, address_kind: int, port_kind: int) -> Port | None:
    """None unless the tuple is one of TCP or UDP."""
    parts = attributes(encoded)
    transport = attributes(parts[CTA_TUPLE_PROTO])
    if transport[CTA_PROTO_NUM] not in PROTOCOLS:
        return None
    return Port(socket.inet_ntoa(attributes(parts[CTA_TUPLE_IP])[address_kind]), PROTOCOLS[transport[CTA_PROTO_NUM]],
                int.from_bytes(transport[port_kind], "big"))


def is_stale(flow: dict[int, bytes], addresses: IPv4Network, table: Table, containers: Shortcuts) -> bool:
    called = end_of(flow[CTA_TUPLE_ORIG], CTA_IP_V4_DST, CTA_PROTO_DST_PORT)
    if not called or IPv4Address(called.address) not in addresses:
        return False

    # The machine's own address has the resolver.
    if called.address == str(own_address(addresses)) and called not in table:
        return False

    # A connection ends by itself, and may finish its work with an instance that is being stopped.
    if called.protocol == "tcp" and int.from_bytes(flow[CTA_STATUS], "big") & IPS_SEEN_REPLY:
        return False

    reached = end_of(flow[CTA_TUPLE_REPLY], CTA_IP_V4_SRC, CTA_PROTO_SRC_PORT)
    return not any(reached in (target, containers.get(target)) for target in table.get(called, []))


def remove_stale(addresses: IPv4Network, table: Table, containers: Shortcuts) -> None:
    """containers: the one behind each host port of this machine. Raises OSError."""
    # Other flows are skipped without being parsed, since an edge's machine may have hundreds of thousands.
    mark = ATTRIBUTE.pack(ATTRIBUTE.size + 4, CTA_IP_V4_DST) + addresses.network_address.packed[:2]
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as link:
        link.settimeout(TIMEOUT_S)
        flows = (attributes(flow) for flow in all_flows(link) if mark in flow)
        for original in [flow[CTA_TUPLE_ORIG] for flow in flows if is_stale(flow, addresses, table, containers)]:
            header = ATTRIBUTE.pack(ATTRIBUTE.size + len(original), CTA_TUPLE_ORIG | NLA_F_NESTED)
            link.send(message(CT_DELETE, 0, header + original))
