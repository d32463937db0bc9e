"""The ZooKeeper ensemble on the servers, from Debian's package."""
import re
from collections.abc import Iterator

from . import checks, services, settings
from .machine import Machine, bash, text_of
from .mesos_cluster import SCRIPTS
from .steps import Step, file_step, wait_until

UNIT = "zookeeper"
CONFIG, MY_ID = "/etc/zookeeper/conf/zoo.cfg", "/etc/zookeeper/conf/myid"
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


def operators_config(machine: Machine) -> str:
    return re.sub(f"(?s){BEGIN}.*?{END}", "", settings.load(machine, CONFIG))


def members(config: str) -> dict[str, str]:
    """Their numbers, by host."""
    return {host: number for number, host in re.findall(r"(?m)^\s*server\.(\d+)\s*=\s*([^:\s]+)", config)}


def problems(machine: Machine, names: list[str]) -> Iterator[str]:
    if missing := list(checks.programs(machine, {"/etc/init.d/zookeeper": "zookeeperd"})):
        yield from missing
        return

    yield from checks.free_ports(machine, dict.fromkeys(PORTS, UNIT))
    listed = members(operators_config(machine))
    if listed and listed != members(own_lines(names)):
        yield f"{CONFIG} describes another ensemble. Remove its `server.` lines if nothing uses that."
    state = status(machine)
    if state.get("Mode") == "standalone" and int(state.get("Node count", 0)) > OWN_ZNODES:
        yield ("its ZooKeeper has data, which an ensemble could lose. If nothing uses it, stop it and remove "
               "version-2 from its dataDir.")


def own_lines(names: list[str]) -> str:
    """A server listens on all addresses, because its own name often stands for the loopback."""
    servers = "".join(f"server.{n}={name}:{QUORUM_PORT}:{ELECTION_PORT}\n" for n, name in enumerate(names, 1))
    return f"{BEGIN}dataDir=/var/lib/zookeeper\nautopurge.purgeInterval=1\nquorumListenOnAllIPs=true\n{servers}{END}"


def server_steps(machine: Machine, number: int, names: list[str]) -> Iterator[Step]:
    yield file_step(machine, MY_ID, f"{number}\n".encode(), 0o644)
    yield Step(machine, "let only servers with a bundle join ZooKeeper",
               lambda: machine.run(f"{SCRIPTS}/zookeeper", "configure"),
               lambda: "\nportUnification=false\n" in settings.load(machine, CONFIG), writes=[CONFIG])
    yield Step(machine, f"list the servers in {CONFIG}",
               lambda: machine.rewrite(CONFIG, settings.encode(operators_config(machine) + own_lines(names))),
               lambda: members(settings.load(machine, CONFIG)) == members(own_lines(names)), writes=[CONFIG])
    yield services.start_step(machine, UNIT, [CONFIG, MY_ID])


def joined_step(machine: Machine) -> Step:
    return Step(machine, "wait for ZooKeeper", lambda: wait_until(
        f"{machine.name} has joined the ensemble", lambda: status(machine).get("Mode") in ("leader", "follower"),
        advice=f"See /var/log/zookeeper there, and try `systemctl restart {UNIT}`."))


def steps(servers: dict[str, Machine]) -> Iterator[Step]:
    for number, machine in enumerate(servers.values(), 1):
        yield from server_steps(machine, number, list(servers))
    yield from map(joined_step, servers.values())


def protect_step(machine: Machine) -> Step:
    return Step(machine, "let only schedulers and masters write to ZooKeeper",
                lambda: machine.run(f"{SCRIPTS}/zookeeper", "protect"))
