"""The ZooKeeper ensemble on the servers: Debian's program, with a unit, settings and a port of our own.

Debian's own service starts on every new machine, and serves an empty tree. No master may take that for the ensemble.
An operator may have made that service a member by hand; the steps here move such a one to our unit.
"""
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from ..base import checks, services, settings
from ..base.groups import Group, Role
from ..base.machine import Machine, bash, text_of
from ..base.paths import BUNDLES, MESOS_SETTINGS, SCHEDULER_SETTINGS
from ..base.steps import Step, difference, file_step
from .inventory import SCRIPTS, Cluster

UNIT, DEBIAN_UNIT = "aurora-zookeeper", "zookeeper"
UNIT_FILE = f"/etc/systemd/system/{UNIT}.service"
CONFIG, DEBIAN_CONFIG = "/etc/aurora-zookeeper/zoo.cfg", "/etc/zookeeper/conf/zoo.cfg"
CLIENT_PORT, QUORUM_PORT, ELECTION_PORT = PORTS = 12181, 2888, 3888
DEBIAN_PORT = 2181
ENCODING = "latin-1"  # of zoo.cfg, as of all properties of Java
DEBIAN_TIMING = {"tickTime": "2000", "initLimit": "10", "syncLimit": "5"}
CLIENT = "/usr/share/zookeeper/bin/zkCli.sh"
UNUSED_ZNODES = 5  # what a server that was never used counts
OWN_ZNODES = {"zookeeper", "aurora", "mesos"}
ASK = 'exec 3<>"/dev/tcp/127.0.0.1/$1"; echo srvr >&3; cat <&3'

MEMBER = re.compile(r"(?m)^[ \t]*server\.(\d+)[ \t]*=[ \t]*([^:\s]+):([^;\s]*).*\n")
TLS_BLOCK = re.compile(r"(?s)# BEGIN aurora-mesos.*?# END aurora-mesos\n")  # of `zookeeper configure`
DEBIAN_CREDENTIALS = "/etc/zookeeper/conf/aurora-key.pem", "/etc/zookeeper/conf/aurora-ca.pem"  # likewise


def status(machine: Machine, port: int) -> dict[str, str]:
    """Empty unless it serves. If the machine is an agent too, its firewall lets this user connect, but not root."""
    p = machine.attempt("runuser", "-u", "zookeeper", "--", "timeout", "10", *bash(ASK, str(port)))
    return dict(re.findall(r"(?m)^([\w ]+): (.*)", text_of(p.stdout)))


def role(machine: Machine) -> Role:
    mode = status(machine, CLIENT_PORT).get("Mode", "")
    return {"leader": Role.LEADER, "follower": Role.FOLLOWER}.get(mode, Role.ABSENT)


ENSEMBLE = Group("the ZooKeeper server", UNIT, [CONFIG, UNIT_FILE], role)


# ---------------- its settings ----------------

def present_config(machine: Machine) -> str:
    return CONFIG if machine.exists(CONFIG) else DEBIAN_CONFIG


def properties(config: str) -> dict[str, str]:
    """Of two lines for a name, the last one counts."""
    return dict(re.findall(r"(?m)^[ \t]*([\w.]+)[ \t]*=[ \t]*(.*?)[ \t]*$", config))


def load_config(machine: Machine, path: str) -> str:
    """Each line ends in LF. Empty if there is no such file."""
    return "".join(f"{line.decode(ENCODING)}\n" for line in (machine.read(path) or b"").splitlines())


def members_in(config: str) -> dict[str, str]:
    """Their hosts, by number."""
    return {number: host for number, host, _ in MEMBER.findall(config)}


def listed(machine: Machine) -> dict[str, str]:
    return members_in(load_config(machine, present_config(machine)))


def first_config(machine: Machine) -> str:
    """A member that moves keeps its data, its credentials and the operator's settings."""
    ours, old = settings.load(Machine(), f"{SCRIPTS}/zoo.cfg"), load_config(machine, DEBIAN_CONFIG)
    if not members_in(old):
        return ours

    kept = properties(TLS_BLOCK.sub("", old))
    if DEBIAN_TIMING.items() <= kept.items():
        kept = dict(kept.items() - DEBIAN_TIMING.items())
    kept.pop("clientPort", None)
    lines = [line for line in ours.splitlines() if line.partition("=")[0] not in kept]
    lines += sorted(f"{name}={value}" for name, value in kept.items())
    return "".join(f"{line}\n" for line in lines) + "".join(TLS_BLOCK.findall(old))


def own_config(machine: Machine) -> str:
    """As it is, or will be."""
    return load_config(machine, CONFIG) if machine.exists(CONFIG) else first_config(machine)


def with_members(config: str, members: Mapping[str, str]) -> str:
    """members: addresses, by number. With names, a server whose own stands for the loopback would announce that to
    the others, and not rejoin after its restart."""
    ports = {number: its_ports for number, _, its_ports in MEMBER.findall(config)}
    lines = [f"server.{n}={members[n]}:{ports.get(n, f'{QUORUM_PORT}:{ELECTION_PORT}')}\n" for n in sorted(members)]
    return MEMBER.sub("", config) + "".join(lines)


def id_file(machine: Machine) -> str:
    return properties(own_config(machine))["dataDir"] + "/myid"


def number_of(machine: Machine) -> str:
    return settings.load_if_present(machine, id_file(machine)).strip()


def script(machine: Machine, config: str, *words: str) -> str:
    return machine.run("env", f"ZOOCFGDIR={os.path.dirname(config)}", f"{SCRIPTS}/zookeeper", *words)


# ---------------- checks ----------------

def foreign_znodes(machine: Machine) -> list[str]:
    listing = re.search(r"\[([^][]*zookeeper[^][]*)\]", script(machine, present_config(machine), "run", "ls", "/"))
    return sorted(f"/{name}" for name in listing[1].split(", ") if name not in OWN_ZNODES) if listing else []


def ports_in(hosts: str) -> set[int]:
    """hosts: a list of HOST:PORT, which may be part of a zk:// URL."""
    return set(map(int, re.findall(r":(\d+)", hosts.rpartition("@")[2])))


def port_problems(cluster: Cluster, machine: Machine) -> Iterator[str]:
    """Our unit does not serve Debian's port, so a server or an agent that names that port would lose the ensemble."""
    if not listed(cluster.here):
        return

    names = [(MESOS_SETTINGS, "MASTER")]
    if machine in cluster.servers():
        names += [(SCHEDULER_SETTINGS, "ZK_ENDPOINTS"), (SCHEDULER_SETTINGS, "MESOS_MASTER")]
    for path, name in names:
        if DEBIAN_PORT in ports_in(settings.read(machine, path).get(name, "")):
            yield (f"its {name} names port {DEBIAN_PORT} of ZooKeeper, which this version does not serve. Open port "
                   f"{CLIENT_PORT} of the servers to all machines, and name that port in {path}.")


def problems(cluster: Cluster, machine: Machine, names: list[str]) -> Iterator[str]:
    if missing := list(checks.programs(machine, {CLIENT: "zookeeper"})):
        yield from missing
        return

    units = dict.fromkeys(PORTS, UNIT)
    if services.is_active(machine, DEBIAN_UNIT):
        units |= dict.fromkeys([QUORUM_PORT, ELECTION_PORT], DEBIAN_UNIT)
    yield from checks.free_ports(machine, units)
    if machine.exists(CONFIG):
        return

    theirs = members_in(load_config(machine, DEBIAN_CONFIG))
    ours = {str(n): (name, cluster.address_of(cluster.machine(name))) for n, name in enumerate(names, 1) if theirs}
    if any(host not in ours.get(number, ()) for number, host in theirs.items()):
        yield f"{DEBIAN_CONFIG} describes another ensemble. Remove its `server.` lines if nothing uses that."

    is_used = int(status(machine, DEBIAN_PORT).get("Node count", 0)) > UNUSED_ZNODES
    if is_used and (znodes := foreign_znodes(machine)):
        yield (f"ours would replace its ZooKeeper, in which another program has {', '.join(znodes)}. If nothing uses "
               f"that, run `systemctl stop {DEBIAN_UNIT}`.")


# ---------------- steps ----------------

def list_step(machine: Machine, members: Mapping[str, str]) -> Step:
    def write() -> None:
        machine.keep(CONFIG)
        machine.write(CONFIG, with_members(own_config(machine), members).encode(ENCODING), 0o644)

    def changes() -> list[str]:
        return difference(own_config(machine).splitlines(), with_members(own_config(machine), members).splitlines())

    return Step(machine, f"list the servers' addresses in {CONFIG}", write,
                lambda: machine.exists(CONFIG) and listed(machine) == members, writes=[CONFIG], changes=changes)


def credentials_step(machine: Machine) -> Step:
    key = f"{os.path.dirname(CONFIG)}/aurora-key.pem"

    def is_done() -> bool:
        is_current = machine.succeeds("test", CONFIG, "-nt", f"{BUNDLES}/master")
        return is_current and key in load_config(machine, CONFIG)

    return Step(machine, "let only servers with a bundle join ZooKeeper", lambda: script(machine, CONFIG, "configure"),
                is_done, writes=[CONFIG])


def has_credentials(machine: Machine) -> bool:
    """An ensemble that was set up by hand may have none of ours."""
    return bool(TLS_BLOCK.search(own_config(machine)))


def unit_step(machine: Machine) -> Step:
    file = file_step(machine, UNIT_FILE, Machine().read(f"{SCRIPTS}/{UNIT}.service") or b"", 0o644)

    def install() -> None:
        if not file.is_done():
            file.do()
        machine.run("systemctl", "daemon-reload")

    def is_done() -> bool:
        loaded = machine.run("systemctl", "show", "-p", "LoadState,NeedDaemonReload", UNIT)
        return file.is_done() and not re.search("=(not-found|yes)", loaded)

    return Step(machine, f"install the unit {UNIT}", install, is_done, writes=[UNIT_FILE])


def member_steps(machine: Machine, members: Mapping[str, str], number: str = "") -> Iterator[Step]:
    """number: given for a machine that may be new."""
    yield list_step(machine, members)
    if number:
        write = file_step(machine, id_file(machine), f"{number}\n".encode(), 0o644, "zookeeper")
        yield replace(write, is_done=lambda: number_of(machine) == number)
    if number or has_credentials(machine):
        yield credentials_step(machine)
    yield unit_step(machine)


def retire_step(machine: Machine) -> Step:
    def retire() -> None:
        old = load_config(machine, DEBIAN_CONFIG)
        if (restored := TLS_BLOCK.sub("", old)) != old:
            machine.rewrite(DEBIAN_CONFIG, restored.encode(ENCODING))
        machine.run("rm", "-f", *DEBIAN_CREDENTIALS)

        # Otherwise `apt autoremove` would remove the program after zookeeperd.
        machine.attempt("apt-mark", "manual", "zookeeper")
        machine.run("systemctl", "mask", "--now", DEBIAN_UNIT)

    return Step(machine, f"mask Debian's unit {DEBIAN_UNIT}", retire,
                lambda: machine.run("systemctl", "show", "--value", "-p", "LoadState", DEBIAN_UNIT) == "masked")


def restart_steps(servers: Sequence[Machine], programs: Sequence[str] = ()) -> Iterator[Step]:
    yield from replace(ENSEMBLE, reads=[*ENSEMBLE.reads, *programs]).restart_steps(servers)
    yield from map(retire_step, servers)


def steps(cluster: Cluster, servers: list[Machine]) -> Iterator[Step]:
    """A running ensemble grows by one member at a time, so that each old majority overlaps with each new one."""
    reached = max(len(listed(machine)) for machine in servers) or len(servers)
    for size in range(min(max(reached, 4), len(servers)), len(servers) + 1):
        members = {str(number): cluster.address_of(machine) for number, machine in enumerate(servers[:size], 1)}
        for number, machine in zip(members, servers, strict=False):
            yield from member_steps(machine, members, number)
        yield from restart_steps(servers[:size])


def is_on_servers(cluster: Cluster) -> bool:
    """Whether the schedulers use an ensemble on their own machines, at our port."""
    return ports_in(cluster.setting("ZK_ENDPOINTS")) == {CLIENT_PORT} and bool(listed(cluster.here))


def repair_steps(cluster: Cluster, servers: Sequence[Machine], programs: Sequence[str] = ()) -> Iterator[Step]:
    """Gives the members this version's unit, and starts them. servers: those that can be reached."""
    if not is_on_servers(cluster):
        return
    members = listed(cluster.here)
    servers = [machine for machine in servers if number_of(machine) in members]
    members |= {number_of(machine): cluster.address_of(machine) for machine in servers}

    # While a member may be down, restart only those that are out: any other could be needed for the majority.
    if len(servers) < len(members):
        servers = [machine for machine in servers if ENSEMBLE.role(machine) == Role.ABSENT]
    for machine in servers:
        yield from member_steps(machine, members)
    yield from restart_steps(servers, programs)


def protect_step(machine: Machine) -> Step:
    return Step(machine, "let only schedulers and masters write to ZooKeeper",
                lambda: script(machine, CONFIG, "protect"))
