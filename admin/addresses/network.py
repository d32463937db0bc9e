"""What the table needs around it on this machine: a route, settings of Docker's bridge, and a way through ufw."""
import contextlib
import fcntl
import json
import re
import shlex
import shutil
import socket
import subprocess
from ipaddress import IPv4Interface, IPv4Network
from pathlib import Path

from edge.containers import ALL_ADDRESSES, read_containers

from .rules import BRIDGES, DOCKER_BRIDGE, LEASE_MARK, LEASE_PORT, Port, Shortcuts, own_address

LINK = "aurora0"
TIMEOUT_S = 20
WIDEST_NETWORK = 8  # a shorter prefix is a part of a default route, as VPNs write it
SIOCGIFADDR, SIOCGIFNETMASK, SIOCGIFHWADDR = 0x8915, 0x891b, 0x8927
LOOPBACK_SETTING = Path(f"/proc/sys/net/ipv4/conf/{DOCKER_BRIDGE}/route_localnet")
MAPPING = re.compile(r"^-A (?:DOCKER|MESOS-PORTS) (?:-d ([\d.]+)/32 )?(! -i docker0 )?-p (tcp|udp) -m \w+ "
                     r"--dport (\d+) .*-j DNAT --to-destination ([\d.]+):(\d+)$", re.M)
# Our rules in the chain INPUT.
INPUT_RULE = re.compile(r'^-A (INPUT .* --comment "?(aurora-addresses [^"]*)"? -j ACCEPT)$', re.M)


def run(*argv: str, text: str = "") -> str:
    """Raises OSError with the first line of the program's message."""
    try:
        p = subprocess.run(argv, input=text, capture_output=True, text=True, errors="replace", timeout=TIMEOUT_S,
                           check=False)
    except subprocess.TimeoutExpired:
        raise OSError(f"{argv[0]} has not finished in {TIMEOUT_S} seconds") from None
    if p.returncode:
        raise OSError(f"{argv[0]}: " + (p.stderr.strip().partition("\n")[0] or f"exit status {p.returncode}"))
    return p.stdout


def succeeds(*argv: str) -> bool:
    try:
        run(*argv)
    except OSError:
        return False
    return True


def ask_link(name: str, request: int) -> bytes:
    """The data of a struct sockaddr. Empty if the link, or its address, is missing."""
    with contextlib.suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as s:
        return fcntl.ioctl(s, request, name.encode().ljust(40, b"\0"))[18:24]
    return b""


def mac_of(link: str) -> bytes:
    return ask_link(link, SIOCGIFHWADDR)


def address_of(link: str) -> IPv4Interface | None:
    address, mask = (ask_link(link, request)[2:] for request in (SIOCGIFADDR, SIOCGIFNETMASK))
    return IPv4Interface((address, socket.inet_ntoa(mask))) if address and mask else None


def disable_ipv6(link: str) -> None:
    with contextlib.suppress(OSError):
        Path(f"/proc/sys/net/ipv6/conf/{link}/disable_ipv6").write_text("1", encoding="ascii")


def check_new_range(addresses: IPv4Network) -> None:
    """With an address in the range, the machine could be cut off from the scheduler, and never hear of another."""
    for _, link in socket.if_nameindex():
        if link != LINK and (own := address_of(link)) and own.ip in addresses:
            raise OSError(f"the range {addresses} overlaps the machine's network {own.network}")


def find_overlap(addresses: IPv4Network) -> str:
    """Empty if the range hides no network from this machine. A wider route through a gateway says nothing of that."""
    for route in json.loads(run("ip", "-4", "-json", "route", "show", "table", "all")):
        network = IPv4Network(route["dst"].replace("default", "0.0.0.0/0"), strict=False)
        if route.get("dev") == LINK or network.prefixlen < WIDEST_NETWORK:
            continue
        if network.subnet_of(addresses) or (network.overlaps(addresses) and "gateway" not in route):
            return f"the range {addresses} of the jobs overlaps the route to {network}, and hides that part of it"
    return ""


def ensure_link(addresses: IPv4Network) -> None:
    """A bridge without ports gives the range its route. While the table is missing, calls end there."""
    wanted = IPv4Interface((own_address(addresses), addresses.prefixlen))
    if not mac_of(LINK):
        run("ip", "link", "add", LINK, "type", "bridge")
    if address_of(LINK) != wanted:
        run("ip", "-4", "address", "flush", "dev", LINK)
        run("ip", "address", "add", str(wanted), "dev", LINK, "scope", "link")
    run("ip", "link", "set", LINK, "up")


def remove_link(name: str) -> None:
    if mac_of(name):
        run("ip", "link", "delete", name)


def renew_lease() -> bool:
    """Returns false if the table has not taken the datagram, which it drops."""
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, LEASE_MARK)
        try:
            s.sendto(b"", ("127.0.0.1", LEASE_PORT))
        except PermissionError:
            return True
    return False


def allow_loopback(is_allowed: bool) -> None:
    """On one server, tasks listen on the loopback. The chain `guard` keeps containers from all else that does."""
    with contextlib.suppress(FileNotFoundError):
        if LOOPBACK_SETTING.read_text(encoding="ascii").strip() != str(int(is_allowed)):
            LOOPBACK_SETTING.write_text(str(int(is_allowed)), encoding="ascii")


def allow_hairpins() -> None:
    """Lets a container call its own job: by default, a bridge returns no packet to its sender. Links may vanish."""
    with contextlib.suppress(OSError):
        links = json.loads(run("ip", "-json", "-details", "link", "show", "master", DOCKER_BRIDGE))
        names = [link["ifname"] for link in links if link and not link["linkinfo"]["info_slave_data"]["hairpin"]]
        if names:
            commands = "".join(f"link set dev {name} type bridge_slave hairpin on\n" for name in names)
            run("ip", "-force", "-batch", "-", text=commands)


def forget_neighbors() -> None:
    """Docker gives a container's IP address to the next one, and before version 28 announces no new MAC address."""
    # To flush an entry that is being resolved would fail the calls that wait for it.
    resolved = (word for state in ("reachable", "stale", "delay", "probe") for word in ("nud", state))
    succeeds("ip", "neighbor", "flush", "dev", DOCKER_BRIDGE, *resolved)


def read_iptables() -> str:
    """Empty without that program."""
    with contextlib.suppress(OSError):
        return run("iptables-save")
    return ""


def input_rules(addresses: IPv4Network, resolver: str) -> dict[str, str]:
    """A firewall such as ufw drops calls from containers to this machine, and no other table can overrule it. These
    rules admit lookups, and the calls that have been translated to a port of a task. The keys are their comments."""
    kinds = {f"calls {addresses}": f"-m conntrack --ctstate DNAT --ctorigdst {addresses}"}
    kinds |= {f"{protocol} {resolver}": f"-d {resolver} -p {protocol} --dport 53" for protocol in ("udp", "tcp")}
    return {f"aurora-addresses {bridge} {kind}": f"-i {bridge} {match}"
            for bridge in BRIDGES for kind, match in kinds.items()}


def set_input_rules(wanted: dict[str, str], saved: str) -> None:
    """saved: what read_iptables() has returned."""
    if not shutil.which("iptables"):
        return
    present = INPUT_RULE.findall(saved)
    for comment in wanted.keys() - {comment for _, comment in present}:
        rule = "INPUT", *wanted[comment].split(), "-m", "comment", "--comment", comment, "-j", "ACCEPT"
        if not succeeds("iptables", "--wait", "--check", *rule):
            run("iptables", "--wait", "--insert", *rule)
    for text, comment in present:
        if comment not in wanted:
            run("iptables", "--wait", "--delete", *shlex.split(text))


def find_containers(saved: str) -> tuple[Shortcuts, Shortcuts]:
    """The container behind each mapped port, by the rules of Docker and CNI: all, and those on Docker's bridge."""
    every, on_bridge = {}, {}
    for address, bridge, protocol, port, to_address, to_port in MAPPING.findall(saved):
        host = Port(address or ALL_ADDRESSES, protocol, int(port))
        every[host] = Port(to_address, protocol, int(to_port))
        if bridge:
            on_bridge[host] = every[host]

    # Docker removes its rules for a moment whenever it starts.
    for (protocol, (published, number)), container in read_containers().items():
        host = Port(published, protocol, number)
        every[host] = on_bridge[host] = Port(container[0], protocol, container[1])
    return every, on_bridge


def at_address(mapped: Shortcuts, own: str) -> Shortcuts:
    """own: the address under which the table has a port that is mapped on all addresses."""
    return {host._replace(address=own) if host.address == ALL_ADDRESSES else host: to for host, to in mapped.items()}
