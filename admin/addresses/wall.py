"""The rules of closed environments, as text for `nft -f`. policy.py says who may call whom.

A call is judged on the caller's machine, before it is translated: only there is the caller known, and only the address
names the job. A container has its job in its MAC address (core/launch/wall.h), and a command its role in its user id.
"""
import contextlib
import hashlib
import json
import pwd
from collections import defaultdict
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from ipaddress import IPv4Address
from typing import NamedTuple

from edge.containers import ALL_ADDRESSES

from .policy import MAC_PREFIX, PUBLIC_PORTS, environment_of, matching, patterns_of
from .rules import BRIDGES, DOCKER_BRIDGE, TABLE, Port, key_of, own_address
from .state import Forward, Job, State, job_of

BRIDGE_TABLE, IPV6_TABLE = "bridge aurora-addresses", "ip6 aurora-addresses"
IS_TASK = f"ether saddr & ff:ff:00:00:00:00 == {MAC_PREFIX}:00:00:00:00"
IS_LOCAL, TRANSPORT = "fib daddr type { local, broadcast }", "meta l4proto { tcp, udp }"
TASK_BRIDGES = "{ " + ", ".join(f'"{name}"' for name in BRIDGES) + " }"
REFUSAL_S = 30

Chains = dict[str, list[str]]  # the rules, by table and name

# Every packet of a caller is judged, so a connection ends when it is no longer allowed. Jobs have no IPv6 addresses.
REMOVAL = "".join(f"table {table}\ndelete table {table}\n" for table in (BRIDGE_TABLE, IPV6_TABLE))
FIXED_PART = REMOVAL + f"""
table {TABLE} {{
  set refused {{ type mark . ipv4_addr; flags dynamic; size 1024; timeout {REFUSAL_S}s; }}
  chain containers {{ }}
  chain commands {{ }}
  chain wall_forwarded {{
    type filter hook prerouting priority -150
    ct direction reply accept
    ct state related accept
    iifname "{DOCKER_BRIDGE}" {IS_TASK} goto containers
  }}
  chain wall_own {{
    type filter hook output priority -150
    ct direction reply accept
    goto commands
  }}
}}
table {BRIDGE_TABLE} {{
  chain neighbors {{ }}
  chain wall {{
    type filter hook prerouting priority -200
    {IS_TASK} ether type != arp meta pkttype != host goto neighbors
  }}
}}
table {IPV6_TABLE} {{
  chain wall {{
    type filter hook prerouting priority -150
    iifname "{DOCKER_BRIDGE}" {IS_TASK} reject
  }}
  chain commands {{ }}
  chain wall_own {{
    type filter hook output priority -150
    ct direction reply accept
    oifname "lo" goto commands
  }}
}}
"""


class Site(NamedTuple):
    """What the rules need to know of this machine."""
    address: str
    resolver: str
    bridge_mac: str  # of Docker's bridge; empty while that is missing
    published: Collection[Port]  # the host ports of its containers, at the addresses where Docker has published them


@dataclass
class Targets:
    """The ways to some jobs."""
    addresses: set[str] = field(default_factory=set)
    host_ports: set[Port] = field(default_factory=set)
    # Of containers that have not started. They could lead to a program of the agent, so they are open to nobody.
    unbound_addresses: set[str] = field(default_factory=set)
    unbound_ports: set[Port] = field(default_factory=set)

    def add(self, other: "Targets") -> None:
        self.addresses |= other.addresses
        self.host_ports |= other.host_ports
        self.unbound_addresses |= other.unbound_addresses


def digest(caller: str) -> str:
    """Names of roles and environments never reach nftables."""
    return hashlib.sha256(caller.encode(errors="replace")).hexdigest()[:20]


def mark_of(caller: str) -> int:
    return int(digest(caller)[:7], 16)


def rule(selector: str, values: Iterable[object], verdict: str = "") -> list[str]:
    """None for an empty set, which nftables rejects."""
    listed = ", ".join(sorted(set(map(str, values))))
    return [f"{selector} {{ {listed} }} {verdict}"] if listed else []


def host_port_rules(ports: set[Port], verdict: str) -> list[str]:
    local = {port for port in ports if port.address == ALL_ADDRESSES}
    return [*rule("ip daddr . meta l4proto . th dport", map(key_of, ports - local), verdict),
            *rule(f"{IS_LOCAL} meta l4proto . th dport", (f"{p.protocol} . {p.number}" for p in local), verdict)]


def places_of(forward: Forward, job: Job, state: State, site: Site) -> set[Port]:
    """Where a host port can be called. ALL_ADDRESSES stands for those of this machine."""
    assert state.range
    address = state.agents.get(forward.agent, forward.agent if forward.agent.startswith("127.") else "")
    everywhere = Port(ALL_ADDRESSES, forward.protocol, forward.host_port)

    # A container on one server has only the loopback, unless its port is public. A command may listen anywhere.
    if address.startswith("127.") and not job.runs_as_role and everywhere not in site.published:
        return {everywhere._replace(address=one) for one in (address, str(own_address(state.range)))}
    if address.startswith("127.") or address == site.address:
        return {everywhere}
    return {everywhere._replace(address=address)} if address else set()


def targets_by_job(state: State, site: Site) -> dict[str, Targets]:
    targets: defaultdict[str, Targets] = defaultdict(Targets)
    for key, entry in state.jobs.items():
        ways, job = targets[job_of(key)], state.jobs.get(job_of(key), entry)
        ways.addresses.add(entry.address)
        for forward in *entry.forwards, *entry.loopback_forwards:
            ports = ways.unbound_ports if forward.is_unbound else ways.host_ports
            ports |= places_of(forward, job, state, site)
        if any(forward.is_unbound for forward in entry.forwards):
            ways.unbound_addresses.add(entry.address)
    return targets


def targets_by_pattern(state: State, targets: dict[str, Targets]) -> dict[str, Targets]:
    """The jobs that are open to the environments of each pattern. A job's own environment counts as one."""
    found: defaultdict[str, Targets] = defaultdict(Targets)
    for key, ways in targets.items():
        for pattern in patterns_of(environment_of(key), state.jobs[key].allow if key in state.jobs else []):
            found[pattern].add(ways)
    return found


def patterns_by_environment(state: State, patterns: Iterable[str]) -> dict[str, set[str]]:
    # A pattern without `*` matches only itself, so no environment is compared with all others.
    wildcards = [pattern for pattern in patterns if "*" in pattern]
    return {name: {name, *matching(name, wildcards)} for name in set(map(environment_of, state.jobs))}


def patterns_by_role(state: State, by_environment: dict[str, set[str]]) -> dict[str, set[str]]:
    """A role's commands reach what any environment with a command may."""
    found: defaultdict[str, set[str]] = defaultdict(set)
    for environment in {environment_of(key) for key, job in state.jobs.items() if job.runs_as_role}:
        found[environment.partition("/")[0]] |= by_environment[environment]
    return found


def user_ids(roles: Iterable[str]) -> dict[int, str]:
    """Root stays free, since it carries the calls of the agent, the edge and Docker."""
    found = {}
    for role in sorted(roles):
        with contextlib.suppress(KeyError):
            found[pwd.getpwnam(role).pw_uid] = role
    return {uid: role for uid, role in found.items() if uid}


def mac_of(address: str) -> str:
    return f"{MAC_PREFIX}:{IPv4Address(address).packed[2:].hex(':')}:00:00"


def guarded_ports(state: State, targets: Iterable[Targets]) -> set[Port]:
    """A port is guarded before its container starts, unless that would cut callers off an allowed program."""
    return {port for ways in targets for port in ways.host_ports | ways.unbound_ports
            if port in ways.host_ports or port.number not in state.allowed_host_ports}


def ipv6_chains(uids: dict[int, str], roles: dict[str, set[str]], patterns: dict[str, Targets],
                guarded: set[Port]) -> Chains:
    """A command can also call a port of its own machine at ::1, which is what `localhost` means first."""
    rules: list[str] = []
    for uid, role in uids.items():
        allowed = {port for pattern in roles[role] for port in patterns[pattern].host_ports}
        refused = (f"{port.protocol} . {port.number}" for port in guarded - allowed if port.address == ALL_ADDRESSES)
        rules += rule(f"meta skuid {uid} meta l4proto . th dport", refused, "reject")
    return {f"{IPV6_TABLE} commands": rules}


def chains_of(state: State, site: Site) -> Chains:
    assert state.range
    is_job = f"ip daddr {state.range} ip daddr != {own_address(state.range)}"
    targets = targets_by_job(state, site)
    patterns = targets_by_pattern(state, targets)
    environments = patterns_by_environment(state, patterns)
    roles = patterns_by_role(state, environments)

    # The callers share these chains, so a task that moves changes only those of its job's patterns.
    chains = {f"{TABLE} open-{digest(pattern)}": [*rule("ip daddr", ways.unbound_addresses, "goto deny"),
                                                 *rule("ip daddr", ways.addresses, "accept"),
                                                 *host_port_rules(ways.host_ports, "accept")]
              for pattern, ways in patterns.items()}

    # Each caller has a chain, which accepts what it may call, and notes which job it may not.
    for callers, rest in (environments, "other_of_container"), (roles, "other_of_command"):
        for caller, admitting in sorted(callers.items()):
            chains[f"{TABLE} from-{digest(caller)}"] = [
                *(f"jump open-{digest(pattern)}" for pattern in sorted(admitting)),
                f"{is_job} meta mark set {mark_of(caller)} update @refused {{ meta mark . ip daddr }} meta mark set 0",
                f"{is_job} goto deny", f"goto {rest}"]

    # A container may start before this machine has heard of its job. Its first call is then repeated, not refused.
    by_mac = (f"{mac_of(job.address)} : goto from-{digest(environment_of(key))}"
              for key, job in state.jobs.items() if key == job_of(key))
    chains[f"{TABLE} containers"] = [*rule("ether saddr & ff:ff:ff:ff:00:00 vmap", by_mac), f"{is_job} drop",
                                     "goto other_of_container"]
    uids, guarded = user_ids(roles), guarded_ports(state, targets.values())
    chains[f"{TABLE} commands"] = rule("meta skuid vmap", (f"{uid} : goto from-{digest(uids[uid])}" for uid in uids))
    chains |= ipv6_chains(uids, roles, patterns, guarded)

    # Containers reach only the listed ports of agents, so an agent with old rules opens no port of a new task.
    chains[f"{TABLE} ports_of_tasks"] = host_port_rules(guarded, "goto deny")
    chains[f"{TABLE} other_of_command"] = ["jump ports_of_tasks", f"oifname {TASK_BRIDGES} goto deny", "accept"]
    chains[f"{TABLE} other_of_container"] = [
        f"ip daddr {site.resolver} {TRANSPORT} th dport 53 accept", f"{IS_LOCAL} goto agent",
        *rule("ip daddr", state.machines | set(state.agents.values()), "goto agent"),
        f"fib daddr oifname {TASK_BRIDGES} goto deny", "accept"]
    chains[f"{TABLE} agent"] = [
        "jump ports_of_tasks", *rule("tcp dport", PUBLIC_PORTS, "accept"),
        *rule(f"{TRANSPORT} th dport", state.allowed_host_ports, "accept"), "goto deny"]

    # A frame for another container is handed to this machine, which refuses it. Not all kernels can reject in a bridge.
    divert = f"ether type ip meta pkttype other meta pkttype set host ether daddr set {site.bridge_mac} accept"
    chains[f"{BRIDGE_TABLE} neighbors"] = [divert, "drop"] if site.bridge_mac else ["drop"]
    return chains


def changes(old: Chains, new: Chains) -> str:
    gone = [name for name in old if name not in new]
    changed = [name for name, rules in new.items() if old.get(name) != rules]
    return "".join([*(f"add chain {name}\n" for name in changed if name not in old),
                    *(f"flush chain {name}\n" for name in [*gone, *changed] if name in old),
                    *(f"add rule {name} {text}\n" for name in changed for text in new[name]),
                    *(f"delete chain {name}\n" for name in gone)])


def read_refusals(state: State, listing: str) -> list[dict[str, str]]:
    """From `nft --json list set`, as the RPC has them."""
    jobs = {job.address: job_of(key) for key, job in state.jobs.items()}
    callers = {mark_of(name): name for key in state.jobs for name in (environment_of(key), key.partition("/")[0])}
    pairs = (element["elem"]["val"]["concat"] for item in json.loads(listing)["nftables"]
             for element in item.get("set", {}).get("elem", []))
    return [{"job": jobs[address], "caller": callers[mark]} for mark, address in pairs
            if address in jobs and mark in callers]
