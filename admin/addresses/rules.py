"""The nftables table, as text for `nft -f`."""
from collections import defaultdict
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from .state import State, job_of

TABLE = "ip aurora-addresses"
DOCKER_BRIDGE, CNI_BRIDGE = "docker0", "mesos-cni0"
BRIDGES = DOCKER_BRIDGE, CNI_BRIDGE  # those of tasks
LOOPBACK_AGENTS = 16  # 127.0.0.N is the range's address N to containers; as in mesos/agent/names/job_addresses.h
LEASE_S, LEASE_MARK, LEASE_PORT = 3, 0xae01, 9


class Port(NamedTuple):
    address: str
    protocol: str
    number: int


Table = dict[Port, list[Port]]  # where each port of a job leads
Shortcuts = dict[Port, Port]  # the container behind a host port
Mirrors = dict[tuple[str, Port], Port]  # for a container's address and a port of its own job, its own port

# Chains of the type nat run in the order of their priority until one translates, and Docker's and CNI's have -100.
# Without `fully-random`, two callers can get the same port at once, and one loses its SYN. An invalid packet, such as a
# late one, is not translated, and a reset for it would end a healthy connection.
# The maps with addresses of containers count only while `lease` has its one element, which a marked datagram renews.
FIXED_PART = """
table {table} {{
  map ports {{ type ipv4_addr . inet_proto . inet_service : verdict; }}
  map shortcuts {{ type ipv4_addr . inet_proto . inet_service : ipv4_addr . inet_service; }}
  map mirrors {{ type ipv4_addr . ipv4_addr . inet_proto . inet_service : ipv4_addr . inet_service; }}
  set lease {{ type ipv4_addr; flags dynamic; size 8; timeout {timeout}s; }}

  chain guard {{
    type filter hook prerouting priority raw
    ip daddr {range} iifname != {{ "lo", {bridges} }} drop
    iifname "{docker}" ip daddr 127.0.0.0/8 drop
    iifname "{docker}" ip saddr 127.0.0.0/8 drop
  }}

  chain choose_forwarded {{
    type nat hook prerouting priority -110
    {choose}
    {is_leased} dnat ip to ip saddr . ip daddr . meta l4proto . th dport map @mirrors
  }}
  chain choose_own {{ type nat hook output priority -110; {choose}; }}
  chain shorten {{
    {is_leased} dnat ip to ip daddr . meta l4proto . th dport map @shortcuts
  }}
  chain translate_forwarded {{ type nat hook prerouting priority -90; {translate}; }}
  chain translate_own {{ type nat hook output priority -90; {translate}; }}
  chain hide_caller {{
    type nat hook postrouting priority 90
    ct original ip daddr {range} ct status dnat oifname != "lo" masquerade fully-random
  }}

  chain deny {{
    ct state invalid drop
    meta l4proto tcp reject with tcp reset
    reject
  }}
  chain refuse_forwarded {{ type filter hook forward priority -10; ip daddr {range} ip daddr != {own} goto deny; }}
  chain refuse_own {{
    type filter hook output priority -10
    meta mark {mark} ip daddr 127.0.0.1 udp dport {port} update @lease {{ ip daddr & 0.0.0.0 }} drop
    ip daddr {range} ip daddr != {own} goto deny
  }}
}}
"""
REMOVAL = f"table {TABLE}\ndelete table {TABLE}\n"


def own_address(addresses: IPv4Network) -> IPv4Address:
    return addresses[1]


def table_of(state: State) -> Table:
    """Leaves out the instances on agents whose address is unknown."""
    assert state.range
    table: defaultdict[Port, set[Port]] = defaultdict(set)
    aliases = {f"127.0.0.{n}": str(state.range[n]) for n in range(1, LOOPBACK_AGENTS)}
    for job in state.jobs.values():
        for f in job.forwards:
            if f.agent in state.agents:
                table[Port(job.address, f.protocol, f.port)].add(Port(state.agents[f.agent], f.protocol, f.host_port))
        for f in job.loopback_forwards:
            if f.agent in aliases:
                table[Port(aliases[f.agent], f.protocol, f.port)].add(Port(f.agent, f.protocol, f.host_port))
    return {port: sorted(targets) for port, targets in table.items()}


def mirrors_of(state: State, table: Table, containers: Shortcuts) -> Mirrors:
    """Leads a container's calls of its own job to itself, at the ports for which the job has no available instance."""
    mirrors = {}
    for key, instance in state.jobs.items():
        job = state.jobs.get(job_of(key))
        if not job or job is instance:
            continue
        for f in instance.forwards:
            container = containers.get(Port(state.agents.get(f.agent, ""), f.protocol, f.host_port))
            called = Port(job.address, f.protocol, f.port)
            if container and called not in table:
                mirrors[container.address, called] = container
    return mirrors


def key_of(port: Port) -> str:
    return f"{port.address} . {port.protocol} . {port.number}"


def chain_of(port: Port) -> str:
    return f"to-{port.address}-{port.protocol}-{port.number}"


def chain_with_rules(port: Port, targets: list[Port]) -> str:
    """Each target gets an equal share: the first one in N, the second one in N - 1 of the rest, and so on."""
    rules = []
    for remaining, target in zip(range(len(targets), 0, -1), targets, strict=True):
        chance = f"numgen random mod {remaining} == 0 " if remaining > 1 else ""
        rules.append(f"{chance}ip daddr set {target.address} {port.protocol} dport set {target.number} goto shorten\n")
    return f"chain {chain_of(port)} {{\n{''.join(rules)}}}\n"


def elements(verb: str, name: str, values: list[str]) -> str:
    return f"{verb} element {TABLE} {name} {{ {', '.join(values)} }}\n" if values else ""


def changes(old: Table, new: Table) -> str:
    gone = [port for port in old if port not in new]
    changed = [port for port, targets in new.items() if old.get(port) != targets]
    return "".join([
        elements("delete", "ports", [key_of(port) for port in gone]),
        *(f"flush chain {TABLE} {chain_of(port)}\n" for port in [*gone, *changed] if port in old),
        *(f"delete chain {TABLE} {chain_of(port)}\n" for port in gone),
        f"table {TABLE} {{\n", *(chain_with_rules(port, new[port]) for port in changed), "}\n",
        elements("add", "ports", [f"{key_of(port)} : goto {chain_of(port)}" for port in changed if port not in old])])


def whole(addresses: IPv4Network, table: Table) -> str:
    translate = (f"ct original ip daddr {addresses} ip daddr != {addresses} meta l4proto {{ tcp, udp }} "
                 "dnat to ip daddr : th dport")
    fixed = FIXED_PART.format(table=TABLE, range=addresses, own=own_address(addresses), timeout=LEASE_S,
                              mark=LEASE_MARK, port=LEASE_PORT,
                              is_leased="meta l4proto { tcp, udp } ip daddr & 0.0.0.0 == @lease",
                              docker=DOCKER_BRIDGE, bridges=", ".join(f'"{name}"' for name in BRIDGES),
                              choose="ip daddr . meta l4proto . th dport vmap @ports", translate=translate)
    return REMOVAL + fixed + changes({}, table)


def container_maps(shortcuts: Shortcuts, mirrors: Mirrors) -> str:
    maps = {"shortcuts": {key_of(host): to for host, to in shortcuts.items()},
            "mirrors": {f"{caller} . {key_of(called)}": to for (caller, called), to in mirrors.items()}}
    return "".join(f"flush map {TABLE} {name}\n" +
                   elements("add", name, [f"{key} : {to.address} . {to.number}" for key, to in entries.items()])
                   for name, entries in maps.items())
