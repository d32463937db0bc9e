"""The ZooKeeper ensemble on the servers, from Debian's package."""
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from . import checks, settings
from .groups import Group, Role
from .machine import Machine, bash, text_of
from .mesos_cluster import SCRIPTS, Cluster
from .steps import Step, difference, file_step

UNIT = "zookeeper"
CONFIG, MY_ID = "/etc/zookeeper/conf/zoo.cfg", "/etc/zookeeper/conf/myid"
DROP_IN = f"/etc/systemd/system/{UNIT}.service.d/aurora.conf"
CLIENT_PORT, QUORUM_PORT, ELECTION_PORT = PORTS = 2181, 2888, 3888
BEGIN, END = "# BEGIN aurora-setup\n", "# END aurora-setup\n"
OWN_ZNODES = 5  # what a server that was never used counts
ASK = f"exec 3<>/dev/tcp/127.0.0.1/{CLIENT_PORT}; echo srvr >&3; cat <&3"


def endpoints(names: list[str]) -> str:
    return ",".join(f"{name}:{CLIENT_PORT}" for name in names)


def status(machine: Machine) -> dict[str, str]:
    """Empty unless it serves. If the machine is an agent too, its firewall lets this user connect, but not root."""
    p = machine.attempt("runuser", "-u", "zookeeper", "--", "timeout", "10", *bash(ASK))
    return dict(re.findall(r"(?m)^([\w ]+): (.*)", text_of(p.stdout)))


def role(machine: Machine) -> Role:
    return {"leader": Role.LEADER, "follower": Role.FOLLOWER}.get(status(machine).get("Mode", ""), Role.ABSENT)


ENSEMBLE = Group("the ZooKeeper server", UNIT, [CONFIG, MY_ID, DROP_IN], role)


def operators_config(machine: Machine) -> str:
    return re.sub(f"(?s){BEGIN}.*?{END}", "", settings.load(machine, CONFIG))


def members_in(config: str) -> dict[str, str]:
    """Their hosts, by number. Of two lines for a number, the last one counts."""
    return dict(re.findall(r"(?m)^\s*server\.(\d+)\s*=\s*([^:\s]+)", config))


def listed(machine: Machine) -> dict[str, str]:
    return members_in(settings.load_if_present(machine, CONFIG))


def number_of(machine: Machine) -> str:
    return settings.load_if_present(machine, MY_ID).strip()


def problems(cluster: Cluster, machine: Machine, names: list[str]) -> Iterator[str]:
    if missing := list(checks.programs(machine, {"/etc/init.d/zookeeper": "zookeeperd"})):
        yield from missing
        return

    yield from checks.free_ports(machine, dict.fromkeys(PORTS, UNIT))
    theirs = members_in(operators_config(machine))
    ours = {str(n): (name, cluster.address_of(cluster.machine(name))) for n, name in enumerate(names, 1) if theirs}
    if any(host not in ours.get(number, ()) for number, host in theirs.items()):
        yield f"{CONFIG} describes another ensemble. Remove its `server.` lines if nothing uses that."
    state = status(machine)
    if state.get("Mode") == "standalone" and int(state.get("Node count", 0)) > OWN_ZNODES:
        yield ("its ZooKeeper has data, which an ensemble could lose. If nothing uses it, stop it and remove "
               "version-2 from its dataDir.")


def with_members(config: str, members: Mapping[str, str]) -> str:
    """members: addresses, by number. With names, a server whose own stands for the loopback would announce that to
    the others, and not rejoin after its restart."""
    lines = ["autopurge.purgeInterval=1", "quorumListenOnAllIPs=true"]

    # An ensemble that was set up by hand keeps its directory and its ports.
    ports = dict(re.findall(r"(?m)^\s*server\.(\d+)\s*=\s*[^:\s]+:(\S+)", config))
    if not ports:
        lines.insert(0, "dataDir=/var/lib/zookeeper")
    lines += [f"server.{n}={members[n]}:{ports.get(n, f'{QUORUM_PORT}:{ELECTION_PORT}')}" for n in sorted(members)]
    return config + BEGIN + "".join(f"{line}\n" for line in lines) + END


def list_step(machine: Machine, members: Mapping[str, str]) -> Step:
    def wanted() -> str:
        return with_members(operators_config(machine), members)

    return Step(machine, f"list the servers' addresses in {CONFIG}",
                lambda: machine.rewrite(CONFIG, settings.encode(wanted())), lambda: listed(machine) == members,
                writes=[CONFIG],
                changes=lambda: difference(settings.load(machine, CONFIG).splitlines(), wanted().splitlines()))


def supervise_step(machine: Machine) -> Step:
    write = file_step(machine, DROP_IN, settings.encode(settings.load(Machine(), f"{SCRIPTS}/zookeeper.conf")), 0o644)

    def install() -> None:
        if not write.is_done():
            write.do()
        machine.run("systemctl", "daemon-reload")

    def is_done() -> bool:
        loaded = machine.run("systemctl", "show", "-p", "DropInPaths,NeedDaemonReload", UNIT)
        return write.is_done() and DROP_IN in loaded and "NeedDaemonReload=no" in loaded

    return replace(write, text="let systemd restart a ZooKeeper that dies", do=install, is_done=is_done)


def new_member_steps(machine: Machine, number: str) -> Iterator[Step]:
    yield file_step(machine, MY_ID, f"{number}\n".encode(), 0o644)
    yield Step(machine, "let only servers with a bundle join ZooKeeper",
               lambda: machine.run(f"{SCRIPTS}/zookeeper", "configure"),
               lambda: "\nportUnification=false\n" in settings.load(machine, CONFIG), writes=[CONFIG])

    # The package starts a server of its own, at which clients would find an empty tree.
    yield Step(machine, "stop the ZooKeeper that serves alone", lambda: machine.run("systemctl", "stop", UNIT),
               lambda: bool(listed(machine)))


def member_steps(machine: Machine, members: Mapping[str, str]) -> Iterator[Step]:
    yield list_step(machine, members)
    yield supervise_step(machine)


def steps(cluster: Cluster, servers: list[Machine]) -> Iterator[Step]:
    members = {str(number): cluster.address_of(machine) for number, machine in enumerate(servers, 1)}
    for number, machine in zip(members, servers, strict=True):
        yield from new_member_steps(machine, number)
        yield from member_steps(machine, members)
    yield from ENSEMBLE.restart_steps(servers)


def repair_steps(cluster: Cluster, servers: Sequence[Machine], programs: Sequence[str] = ()) -> Iterator[Step]:
    """Brings an ensemble of an earlier version up to date. servers: those that can be reached."""
    members = listed(cluster.here)
    if not members or not cluster.setting("ZK_ENDPOINTS"):
        return
    servers = [machine for machine in servers if number_of(machine) in members]
    members |= {number_of(machine): cluster.address_of(machine) for machine in servers}

    # While a member may be down, restart only those that are out: any other could be needed for the majority.
    if len(servers) < len(members):
        servers = [machine for machine in servers if ENSEMBLE.role(machine) == Role.ABSENT]
    for machine in servers:
        yield from member_steps(machine, members)
    yield from replace(ENSEMBLE, reads=[*ENSEMBLE.reads, *programs]).restart_steps(servers)


def protect_step(machine: Machine) -> Step:
    return Step(machine, "let only schedulers and masters write to ZooKeeper",
                lambda: machine.run(f"{SCRIPTS}/zookeeper", "protect"))
