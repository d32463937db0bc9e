"""Whether a machine is fit to be a Mesos agent or a server. As in base/checks.py, each check yields what is wrong."""
import argparse
import re
from collections.abc import Iterable, Iterator
from ipaddress import IPv4Interface, IPv4Network

from .. import server, states
from ..base import checks, services, settings
from ..base.machine import Failure, Machine, bash, text_of
from ..base.paths import BUNDLES, LOCK, MASTER_PORT, MESOS_SETTINGS, OWN_SETTINGS
from .inventory import (AGENT, AGENT_PORT, BUNDLE_KINDS, MASTER, RESOLVER, SCHEDULER, SCRIPTS, Cluster, in_bundle,
                        resolve)

PROGRAMS = {f"{SCRIPTS}/start": "aurora-mesos", "openssl": "openssl", "ss": "iproute2", "curl": "curl"}
NAMES_PORT, DEFAULT_SUBNET = 860, "10.77.0.0/24"  # as in that script
LOCK_HELD = 75  # an exit status
CGROUPS = "/sys/fs/cgroup"
CONTROLLERS = {"cgroups/cpu": "cpu", "cgroups/mem": "memory"}  # by the isolator that needs it

# $1: a program of Mesos. It asks the function with which the units would refuse to start.
HAS_TLS = f'fail() {{ exit 1; }}; . {SCRIPTS}/locked-master.sh; command=("$1"); require_tls'
# An agent's own firewall lets only its cgroup reach ZooKeeper.
AS_AGENT = f"for g in {CGROUPS}/mesos/agent{{/leaf,}}; do ! echo $$ 2>/dev/null >$g/cgroup.procs || break; done"
# Prints the command of the part $1 with the settings in the input. The script reads those twice, which no pipe allows.
PRINT_COMMAND = f'file=$(mktemp); exec 3>"$file" 4<"$file"; rm "$file"; cat >&3; {SCRIPTS}/start --print "$1" /dev/fd/4'
# Prints those of the ports $2... of the host $1 that neither accept nor refuse a connection.
BLOCKED_PORTS = AS_AGENT + """
for port in "${@:2}"; do
  error=$(timeout 10 bash -c ': <"/dev/tcp/$0/$1"' "$1" "$port" 2>&1) || [[ $error == *refused* ]] || echo "$port" &
done
wait
"""


def interfaces(machine: Machine) -> list[tuple[str, IPv4Interface]]:
    rows = map(str.split, machine.run("ip", "-4", "-oneline", "address").splitlines())
    return [(row[1], IPv4Interface(row[3])) for row in rows]


def own_address(machine: Machine, ip: str) -> Iterator[str]:
    own = [str(address.ip) for _, address in interfaces(machine) if not address.is_loopback]
    if ip not in own:
        yield (f"other machines cannot reach it at {ip}, since its addresses are {', '.join(own) or 'missing'}. Use "
               f"one of those for its name, and for IP in {MESOS_SETTINGS}.")


def knows(machine: Machine, name: str, ip: str) -> Iterator[str]:
    if ip not in resolve(machine, name):
        yield f"{machine.name} does not resolve {name} to {ip}. Correct that in DNS, or in its /etc/hosts."


def reaches(machine: Machine, ip: str, ports: Iterable[int]) -> Iterator[str]:
    """A port that refuses connections counts as open, because its service may not run yet."""
    if blocked := sorted(machine.sh(BLOCKED_PORTS, ip, *map(str, ports)).split()):
        yield f"{machine.name} cannot reach {ip} on port {', '.join(blocked)}. Open that in the firewall."


def accepts(machine: Machine, host: str, port: int) -> bool:
    return machine.succeeds("timeout", "5", *bash(AS_AGENT + '; : <"/dev/tcp/$1/$2"', host, str(port)))


def add_without_option(parser: argparse.ArgumentParser, kinds: str = "an agent or edge") -> None:
    parser.add_argument("--without", action="append", default=[], metavar="HOST",
                        help=f"leave out {kinds} that is down; may be repeated")


def member(machine: Machine) -> Iterator[str]:
    """Of an agent or an edge that is in the cluster already."""
    try:
        yield from checks.systemd(machine)
    except Failure as e:
        raise Failure(f"{e}\n    Only if it is down, add `--without {machine.name}`.") from None


def no_other_run(machine: Machine) -> Iterator[str]:
    """Two runs could each restart a member of one group. Each locks its own machine first, so one sees the other."""
    probe = bash(f'[[ ! -e $1 ]] || flock --shared --nonblock --conflict-exit-code {LOCK_HELD} "$1" true', LOCK)
    if machine.ssh and machine.attempt(*probe).returncode == LOCK_HELD:
        yield "another aurora-setup is running there. Wait until it has ended."


def needed_server(machine: Machine) -> Iterator[str]:
    """Of a server that must be up while the others restart."""
    try:
        yield from checks.systemd(machine)
    except Failure as e:
        raise Failure(f"{e}\n    {states.advice_on_lost_server(machine)}") from None
    yield from no_other_run(machine)


def has_our_bundle(cluster: Cluster, machine: Machine) -> bool:
    return in_bundle(machine, "agent", "ca.pem") == in_bundle(cluster.here, "master", "ca.pem")


def same_cluster(cluster: Cluster, machine: Machine) -> Iterator[str]:
    ours = in_bundle(cluster.here, "master", "ca.pem")
    for kind in BUNDLE_KINDS:
        if in_bundle(machine, kind, "ca.pem") not in ("", ours):
            yield (f"{BUNDLES}/{kind} is another cluster's, or from before a rotation. If the machine belongs here, "
                   "remove that file.")


def command_of(machine: Machine, part: str) -> list[str]:
    """The words with which its unit would start the master or the agent. The addresses are placeholders."""
    settings.read(machine, MESOS_SETTINGS)  # fails without quoting the file, unlike the script
    text = settings.load(machine, MESOS_SETTINGS) + f"MASTER=master:{MASTER_PORT} IP=192.0.2.1\n"
    if not machine.succeeds("grep", "-qF", OWN_SETTINGS, f"{SCRIPTS}/start"):
        raise Failure("its aurora-mesos is missing, or of an earlier version. Install the same one on all machines.")

    p = machine.attempt(*bash(PRINT_COMMAND, part), input=text.encode())
    if p.returncode:
        error = text_of(p.stderr).rpartition("aurora-mesos: ")[2]
        raise Failure(error.replace("/dev/fd/4", MESOS_SETTINGS) + ".")
    return text_of(p.stdout).splitlines()


def mesos(machine: Machine, program: str) -> Iterator[str]:
    machine.run(program, "--version")
    if not machine.succeeds(*bash(HAS_TLS, program)):
        yield (f"{program} has no SSL support, or is older than 1.10. Install a Mesos that was built with "
               "-DENABLE_LIBEVENT=ON -DENABLE_SSL=ON.")
    for unit in "mesos-master", "mesos-agent", "mesos-slave":
        if services.is_enabled(machine, unit):
            yield f"Mesos's own service would take the port of ours. Run `systemctl disable --now {unit}`."


def cgroups(machine: Machine, command: list[str]) -> Iterator[str]:
    if machine.exists(f"{CGROUPS}/unified/cgroup.controllers"):
        yield ("it mixes cgroups v1 and v2, with which the agent does not start. Boot it with the kernel parameter "
               "systemd.unified_cgroup_hierarchy=1.")
        return

    # v2 lists its controllers in a file, and v1 has a directory for each.
    present = machine.sh(f"cat {CGROUPS}/cgroup.controllers 2>/dev/null || ls {CGROUPS}").split()
    isolators = [name for word in command if word.startswith("--isolation=") for name in re.split("[=,]", word)]
    for isolator, controller in CONTROLLERS.items():
        if isolator in isolators and controller not in present:
            yield (f"its cgroups lack the controller {controller}, which limits tasks. Turn it on in the kernel's "
                   "parameters, or use a machine that is no container.")


def docker(machine: Machine) -> Iterator[str]:
    """An agent may lack Docker. With only the daemon, it would silently run no `docker` jobs."""
    if machine.succeeds(*bash("command -v dockerd && ! command -v docker")):
        yield "Docker's daemon is installed without its client. Install the package docker-cli."


def task_network(machine: Machine) -> Iterator[str]:
    subnet = IPv4Network(settings.read(machine, MESOS_SETTINGS).get("SUBNET", DEFAULT_SUBNET), strict=False)
    for name, address in interfaces(machine):
        if name != "mesos-cni0" and address.network.overlaps(subnet):
            yield f"the network of {name} overlaps {subnet}, that of tasks. Set another SUBNET in {MESOS_SETTINGS}."

    if re.search(r"\s(0\.0\.0\.0|\*):53\s", machine.run("ss", "-Hlnut")):
        yield f"{RESOLVER} needs port 53 of {subnet[1]}. Make the DNS server there listen only on its own addresses."


def agent(machine: Machine) -> Iterator[str]:
    yield from checks.systemd(machine)
    yield from checks.clock(machine)
    yield from checks.programs(machine, PROGRAMS | {"dnsmasq": "dnsmasq-base", "iptables": "iptables"})
    yield from docker(machine)

    # A running agent has its ports. It has left the cgroup of its unit, and would count as another program.
    if not services.is_active(machine, AGENT):
        yield from checks.free_ports(machine, {AGENT_PORT: AGENT, NAMES_PORT: RESOLVER})

    command = command_of(machine, "agent")
    yield from mesos(machine, command[0])
    yield from cgroups(machine, command)
    yield from task_network(machine)


def scheduler_and_master(machine: Machine) -> Iterator[str]:
    yield from checks.systemd(machine)
    yield from checks.clock(machine)
    yield from checks.programs(machine, PROGRAMS | {"aurora-scheduler": "aurora-scheduler", "aurora": "aurora-tools"})
    yield from checks.own_name(machine)
    yield from checks.free_ports(machine, dict.fromkeys(server.SCHEDULER_PORTS, SCHEDULER) | {MASTER_PORT: MASTER})
    yield from mesos(machine, command_of(machine, "master")[0])
