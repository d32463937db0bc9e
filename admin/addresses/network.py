"""What the table needs around it on this machine: a route, settings of Docker's bridge, and a way through ufw."""
import contextlib
import json
import re
import shutil
import subprocess
from ipaddress import IPv4Network
from pathlib import Path

from edge.containers import ALL_ADDRESSES, read_containers

from .rules import BRIDGES, DOCKER_BRIDGE, Port, Shortcuts, own_address

LINK = "aurora0"
TIMEOUT_S = 20
LOOPBACK_SETTING = Path(f"/proc/sys/net/ipv4/conf/{DOCKER_BRIDGE}/route_localnet")
MAPPING = re.compile(r"^-A (?:DOCKER|MESOS-PORTS) (?:-d ([\d.]+)/32 )?(! -i docker0 )?-p (tcp|udp) -m \w+ "
                     r"--dport (\d+) .*-j DNAT --to-destination ([\d.]+):(\d+)$", re.M)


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


def check_range(addresses: IPv4Network) -> None:
    """The rules would cut the machine off from a network in the range. A wider route says nothing of that."""
    for route in json.loads(run("ip", "-4", "-json", "route", "show", "table", "all")):
        if route["dst"] == "default" or route.get("dev") == LINK:
            continue
        network = IPv4Network(route["dst"], strict=False)
        if network.subnet_of(addresses) or (network.overlaps(addresses) and "gateway" not in route):
            raise OSError(f"the range {addresses} overlaps the machine's network {network}")


def ensure_link(addresses: IPv4Network) -> None:
    """A bridge without ports gives the range its route. While the table is missing, calls end there."""
    wanted = f"{own_address(addresses)}/{addresses.prefixlen}"
    if not succeeds("ip", "link", "show", LINK):
        run("ip", "link", "add", LINK, "type", "bridge")
    present = run("ip", "-4", "-brief", "address", "show", "dev", LINK).split()[2:]
    if present != [wanted]:
        run("ip", "-4", "address", "flush", "dev", LINK)
        run("ip", "address", "add", wanted, "dev", LINK, "scope", "link")
    run("ip", "link", "set", LINK, "up")


def remove_link() -> None:
    if succeeds("ip", "link", "show", LINK):
        run("ip", "link", "delete", LINK)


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


def set_input_rules(addresses: IPv4Network, are_wanted: bool) -> None:
    """A firewall such as ufw drops calls from containers to this machine, and no other table can overrule it."""
    if not shutil.which("iptables"):
        return
    for bridge in BRIDGES:
        rule = "INPUT", "-i", bridge, "-m", "conntrack", "--ctorigdst", str(addresses), "-j", "ACCEPT"
        if succeeds("iptables", "--wait", "--check", *rule) != are_wanted:
            run("iptables", "--wait", "--insert" if are_wanted else "--delete", *rule)


def find_containers(own: str) -> tuple[Shortcuts, Shortcuts]:
    """The container behind each mapped port, by the rules of Docker and CNI: all, and those on Docker's bridge.

    own: the address under which the table has a port that is mapped on all addresses.
    """
    every, on_bridge = {}, {}
    with contextlib.suppress(OSError):
        for address, bridge, protocol, port, to_address, to_port in MAPPING.findall(run("iptables-save", "-t", "nat")):
            host = Port(address or own, protocol, int(port))
            every[host] = Port(to_address, protocol, int(to_port))
            if bridge:
                on_bridge[host] = every[host]

    # Docker removes its rules for a moment whenever it starts.
    for (protocol, (published, number)), container in read_containers().items():
        host = Port(own if published == ALL_ADDRESSES else published, protocol, number)
        every[host] = on_bridge[host] = Port(container[0], protocol, container[1])
    return every, on_bridge
