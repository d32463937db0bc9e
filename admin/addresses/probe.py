"""Asks the resolver of tasks from their bridges, as a container would, so that any firewall in between shows. With
closed environments, it also tries a forbidden call.

The question is a frame on a link of our own. A network namespace would need CAP_SYS_ADMIN, which the units lack.
"""
import contextlib
import itertools
import socket
import struct
import threading
import time
from ipaddress import IPv4Address

from . import network
from .rules import BRIDGES, DOCKER_BRIDGE
from .wall import mac_of

EVERY_S, RESPONSE_S, ATTEMPTS = 10, 1.0, 3
FAILURES_TO_REPORT = 2  # in a row, so that the restart of a resolver or a firewall is no problem
ETH_P_IP, ETH_P_ARP = 0x0800, 0x0806
# Each question is a new flow, since a firewall admits one that was established before its rules changed.
SOURCE_PORTS = itertools.cycle(range(50000, 51000))
BRIDGE_PORT_MAC = "fe:ff:ff:ff:ff:ff"  # a bridge may take the lowest address of its ports
# version.bind in the class CHAOS, which dnsmasq answers without asking another server.
QUERY = struct.pack("!6H", 0xae01, 0, 1, 0, 0, 0) + b"\7version\4bind\0" + struct.pack("!2H", 16, 3)


def links_of(bridge: str) -> tuple[str, str]:
    """The port of the bridge, and its other end."""
    return f"aurora-probe{BRIDGES.index(bridge)}", f"aurora-asker{BRIDGES.index(bridge)}"


def attach(bridge: str) -> None:
    port, end = links_of(bridge)
    create = f"link add {port} address {BRIDGE_PORT_MAC} type veth peer name {end}\n"
    network.run("ip", "-batch", "-", text=f"{'' if network.mac_of(end) else create}link set {end} arp off up\n"
                                          f"link set {port} master {bridge} up\n")
    # The machine itself must not use the link.
    for link in port, end:
        network.disable_ipv6(link)


def detach_all() -> None:
    for bridge in BRIDGES:
        network.remove_link(links_of(bridge)[0])


def ip_packet(source: bytes, target: bytes, port: int) -> bytes:
    datagram = struct.pack("!4H", next(SOURCE_PORTS), port, 8 + len(QUERY), 0) + QUERY
    header = struct.pack("!BBHHHBBH4s4s", 0x45, 0, 20 + len(datagram), 0, 0, 64, socket.IPPROTO_UDP, 0, source, target)
    checksum = 0xffff - sum(struct.unpack("!10H", header)) % 0xffff
    return header[:10] + checksum.to_bytes(2, "big") + header[12:] + datagram


def is_answered_on(bridge: str, resolver: str) -> bool:
    """The question comes from the first address of the bridge's network, which no container gets."""
    end = links_of(bridge)[1]
    gateway, own_mac, bridge_mac = network.address_of(bridge), network.mac_of(end), network.mac_of(bridge)
    if not gateway or not own_mac or not bridge_mac:
        return False
    source, target = gateway.network[0].packed, IPv4Address(resolver).packed
    introduction = struct.pack("!HHBBH6s4s6s4s", 1, ETH_P_IP, 6, 4, 1, own_mac, source, b"", gateway.ip.packed)

    with contextlib.suppress(OSError), socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as link:
        link.bind((end, ETH_P_IP))
        link.settimeout(RESPONSE_S)
        link.sendto(introduction, (end, ETH_P_ARP, 0, 0, bridge_mac))
        link.sendto(ip_packet(source, target, 53), (end, ETH_P_IP, 0, 0, bridge_mac))
        deadline = time.monotonic() + RESPONSE_S
        while time.monotonic() < deadline:
            packet = link.recv(100)
            if packet[9] == socket.IPPROTO_UDP and packet[12:20] == target + source:
                return True
    return False


def is_answered_here(resolver: str) -> bool:
    with contextlib.suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as link:
        link.settimeout(RESPONSE_S)
        link.bind((resolver, 0))  # fails unless the address is this machine's, so no question leaves it
        link.sendto(QUERY, (resolver, 53))
        return bool(link.recv(100))
    return False


def forbidden_call_arrives() -> bool:
    """Calls a port of this machine as the container of no job."""
    gateway = network.address_of(DOCKER_BRIDGE)
    if not gateway:
        return False
    caller = bytes.fromhex(mac_of("0.0.0.0").replace(":", ""))
    header = network.mac_of(DOCKER_BRIDGE) + caller + ETH_P_IP.to_bytes(2, "big")

    with (contextlib.suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as program,
          socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as link):
        program.bind((str(gateway.ip), 0))
        program.settimeout(RESPONSE_S)
        packet = ip_packet(gateway.network[0].packed, gateway.ip.packed, program.getsockname()[1])
        link.sendto(header + packet, (links_of(DOCKER_BRIDGE)[1], ETH_P_IP))
        return program.recv(100) == QUERY
    return False


class Probe:
    def __init__(self) -> None:
        self.resolver = ""  # empty: nothing is asked
        self.problem = ""
        self.has_answered = self.is_closed = False
        self.lock = threading.Lock()
        threading.Thread(target=self.run, daemon=True).start()

    def stop(self) -> None:
        with self.lock:
            self.resolver, self.problem, self.has_answered = "", "", False
            detach_all()

    def is_cut_off(self, bridge: str, resolver: str) -> bool:
        if not network.address_of(bridge) or is_answered_on(bridge, resolver):
            return False
        attach(bridge)
        return not any(is_answered_on(bridge, resolver) for _ in range(ATTEMPTS))

    def find_problem(self, resolver: str) -> str:
        # A machine whose resolver has never responded may be meant to have another one.
        if not is_answered_here(resolver):
            return f"the resolver of tasks at {resolver} does not respond" if self.has_answered else ""
        self.has_answered = True

        try:
            bridges = ", ".join(f'"{bridge}"' for bridge in BRIDGES if self.is_cut_off(bridge, resolver))
        except OSError as e:
            return f"it is unknown whether containers can resolve names: {e}"
        if not bridges and self.is_closed and forbidden_call_arrives():
            return "the environments are not closed: a forbidden call from Docker's bridge has arrived"
        if not bridges:
            return ""
        return (f"containers cannot resolve names, probably because a firewall drops their lookups. Add these rules to "
                f"its input chain: `iifname {{ {bridges} }} ip daddr {resolver} meta l4proto {{ tcp, udp }} "
                f"th dport 53 accept` and `iifname {{ {bridges} }} ct status dnat accept`")

    def run(self) -> None:
        failures = 0
        while True:
            time.sleep(EVERY_S)
            with self.lock:
                problem = self.find_problem(self.resolver) if self.resolver else ""
                failures = failures + 1 if problem else 0
                self.problem = problem if failures >= FAILURES_TO_REPORT else ""
