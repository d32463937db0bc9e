"""--job-addresses: an address for each job. The schedulers get the range, and each machine with tasks follows them."""
import argparse
import json
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from ipaddress import IPv4Network

from .. import server
from ..base import checks, client, services, settings, tokens
from ..base.machine import Failure, Machine, text_of
from ..base.paths import HTTP_PORT, MESOS_SETTINGS
from ..base.steps import Step, say, wait_until
from ..cluster.inventory import MASTER, RESOLVER, Cluster, has_log

FLAG, AUTOMATIC, OFF = "job_addresses", "auto", "off"
# The first two are reserved for benchmarks (RFC 2544), so neither providers nor Docker are likely to use them.
CANDIDATES = "198.19.0.0/16", "198.18.0.0/16", "10.78.0.0/16", "192.168.252.0/22"
TOKEN = "/etc/aurora-addresses.token"
NAMES = "/var/lib/aurora-addresses/names"
PERMISSION = "thrift.AuroraAdmin:getAddressState"
AGENT_UNIT, SERVER_UNIT, SERVER_RESOLVER = "aurora-mesos-addresses", "aurora-local-addresses", "aurora-local-dns"
NAT_CHECK = b"table ip aurora-check { chain c { type nat hook output priority 0; dnat to 127.0.0.1; }; }\n"


def option_value(text: str) -> str:
    if text in (AUTOMATIC, OFF):
        return text
    try:
        network = IPv4Network(text)
    except ValueError:
        network = None
    if not network or not 16 <= network.prefixlen <= 27 or not 0 < network[0].packed[0] < 224:
        raise argparse.ArgumentTypeError(f"must be off, or a network such as {CANDIDATES[0]} with a length from 16 to "
                                         f"27 (got {text!r})")
    return str(network)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--job-addresses", type=option_value, nargs="?", const=AUTOMATIC, metavar="RANGE",
                        help="give each job an address of its own, as new machines do by default; or: off")


def present_range(machine: Machine) -> str:
    return settings.flags(machine).get(FLAG, "")


def rival_route(machine: Machine, addresses: str) -> IPv4Network | None:
    """A VPN may write its default route as two halves."""
    for route in json.loads(machine.run("ip", "-4", "-json", "route", "show", "table", "all")):
        network = IPv4Network(route["dst"].replace("default", "0.0.0.0/0"), strict=False)
        if network.prefixlen > 1 and route.get("dev") != "aurora0" and network.overlaps(IPv4Network(addresses)):
            return network
    return None


def choose_range(here: Machine, machines: Sequence[Machine], wish: str) -> str:
    """Empty for none."""
    if wish != AUTOMATIC:
        return "" if wish == OFF else wish
    if present := present_range(here):
        return present
    for candidate in CANDIDATES:
        if not any(rival_route(machine, candidate) for machine in machines):
            return candidate
    raise Failure("the usual ranges for the addresses of jobs are all routed. Name one with --job-addresses=RANGE.")


def machine_problems(machine: Machine, addresses: str) -> Iterator[str]:
    """Of one that runs tasks."""
    if not addresses:
        return
    yield from checks.programs(machine, {"aurora-addresses": "aurora-mesos", "nft": "nftables", "python3": "python3"})
    if route := rival_route(machine, addresses):
        yield f"its route to {route} overlaps the addresses of jobs. Choose others with `init --job-addresses=RANGE`."
    if machine.attempt("nft", "--check", "-f", "-", input=NAT_CHECK).returncode:
        yield ("the addresses of jobs need nftables with NAT. After an upgrade of the kernel, reboot. To do without "
               "them, run `init` with --job-addresses=off.")


def flag_step(machine: Machine, addresses: str) -> Step:
    """Without a range, a flag that is missing stays so."""
    return replace(settings.flags_step(machine, {FLAG: addresses}), is_done=lambda: present_range(machine) == addresses)


def flag_steps(machine: Machine, options: argparse.Namespace) -> Iterator[Step]:
    if options.job_addresses or options.job_range:
        yield flag_step(machine, options.job_range)


def name_in_mesos(machine: Machine) -> str:
    own = settings.read(machine, MESOS_SETTINGS)
    return own.get("NAME") or own.get("IP") or machine.name


def token_name(host: str) -> str:
    return f"addresses-{host}"[:64]


def valid_tokens(here: Machine) -> dict[str, list[str]]:
    """The permissions of those that follow the addresses, by name."""
    found = tokens.valid(here)
    return {name: values for name, values in found.items() if values and all(v.startswith(PERMISSION) for v in values)}


def token_step(here: Machine, machine: Machine, agent: Callable[[], str] | None = None) -> Step:
    """agent: its name in Mesos, for which alone the token then speaks. One server has no other agent to speak for."""
    def wanted() -> tuple[str, str]:
        if agent:
            return token_name(agent()), f"{PERMISSION}:{agent()}"
        return token_name(machine.run("uname", "-n")), PERMISSION

    def is_done() -> bool:
        token = machine.read(TOKEN) or b""
        if not tokens.is_lasting(here, token):
            return False
        return not agent or valid_tokens(here).get(tokens.name_of(token)) == [wanted()[1]]

    def create() -> None:
        name, permission = wanted()
        present = machine.read(TOKEN) or b""
        is_valid = tokens.is_lasting(here, present)
        tokens.renew(here, present, name, ["--permission", permission], lambda token: machine.write(TOKEN, token))
        if is_valid and tokens.name_of(present) in valid_tokens(here).keys() - {name}:
            tokens.revoke(here, tokens.name_of(present))

    return Step(machine, f"create the token in {TOKEN}", create, is_done, writes=[TOKEN])


def revocation_step(here: Machine, kept: set[str]) -> Step:
    """A backup has the tokens of the old cluster's machines, which could announce addresses for the new agents."""
    def strangers() -> list[str]:
        return sorted(valid_tokens(here).keys() - kept)

    return Step(here, "revoke the tokens of machines that are gone",
                lambda: [client.aurora(here, "token", "revoke", name) for name in strangers()], lambda: not strangers())


def wait_step(machine: Machine, unit: str, addresses: str) -> Step:
    def is_applied() -> bool:
        first_line = (machine.read(NAMES) or b"").partition(b"\n")[0]
        return first_line.decode(errors="replace") == addresses.partition("/")[0]

    return Step(machine, "wait for the addresses of jobs", lambda: wait_until(
        "the machine has the addresses of jobs", is_applied, advice=f"See `journalctl -u {unit}` there."))


# ---------------- one server ----------------

def server_problems(machine: Machine, addresses: str) -> Iterator[str]:
    yield from machine_problems(machine, addresses)
    listeners = machine.run("ss", "-Hltn", "sport", "=", ":53").split()
    if addresses and any(address in listeners for address in ("0.0.0.0:53", "*:53")):
        yield ("the resolver of containers needs port 53 at an address of its own, but another program listens there "
               "on all addresses. Restrict that one, or give --job-addresses=off.")


def wish_for_new_server(machine: Machine) -> str | None:
    """A machine that cannot have addresses becomes a server without them, if its environments may stay open."""
    try:
        obstacle = next(server_problems(machine, choose_range(machine, [machine], AUTOMATIC)), None)
    except Failure as e:
        obstacle = str(e)
    if obstacle:
        say(f"{machine.name}: jobs get no addresses of their own, because {obstacle}")
    return None if obstacle else AUTOMATIC


def settle_for_server(machine: Machine, options: argparse.Namespace) -> None:
    """Sets options.job_range to the range that the server will have, and checks it."""
    if not options.job_addresses and not server.is_server(machine):
        options.job_addresses = wish_for_new_server(machine)
    wish = options.job_addresses
    options.job_range = choose_range(machine, [machine], wish) if wish else present_range(machine)
    checks.require({machine: [server_problems(machine, options.job_range)]})


def server_steps(machine: Machine, addresses: str) -> Iterator[Step]:
    """The scheduler must be running with that range."""
    if not addresses and not services.is_enabled(machine, SERVER_UNIT):
        return
    yield token_step(machine, machine)
    yield services.start_step(machine, SERVER_UNIT)
    yield services.start_step(machine, SERVER_RESOLVER)
    yield wait_step(machine, SERVER_UNIT, addresses)

    # The resolver is restarted last, because its old address shows that this is still to be done.
    move = f"systemctl stop aurora-local; systemctl start aurora-local; systemctl restart {SERVER_RESOLVER}"
    yield Step(machine, "restart the tasks, if their resolver has moved", lambda: restart_local(machine, move),
               lambda: not resolver_has_moved(machine, addresses))


def restart_local(machine: Machine, commands: str) -> None:
    machine.sh(commands)
    wait_until("the scheduler has reached aurora-local", lambda: is_connected(machine),
               advice="See `journalctl -u 'aurora-*'`.")


def is_connected(machine: Machine) -> bool:
    """/leaderhealth stays healthy while a leader looks for its master."""
    metrics = client.run(machine, "curl", "-sfn", "-m", "10", f"http://127.0.0.1:{HTTP_PORT}/vars")
    return "framework_registered 1" in metrics.splitlines()


def command_lines(machine: Machine, program: str) -> list[str]:
    return text_of(machine.attempt("ps", "-ww", "-o", "args=", "-C", program).stdout).splitlines()


def resolver_has_moved(machine: Machine, addresses: str) -> bool:
    """A container keeps the resolver that it has started with."""
    ours = [line for line in command_lines(machine, "dnsmasq") if "--server=/aurora/127.0.0.1#860" in line]
    return any(not addresses or f"--listen-address={IPv4Network(addresses)[1]} " not in line for line in ours)


# ---------------- a cluster on Mesos ----------------

def agent_steps(here: Machine, machine: Machine, addresses: str) -> Iterator[Step]:
    """The agent's settings must be complete."""
    if not addresses:
        return
    yield token_step(here, machine, lambda: name_in_mesos(machine))
    yield services.start_step(machine, AGENT_UNIT, [MESOS_SETTINGS])
    yield wait_step(machine, AGENT_UNIT, addresses)
    yield services.start_step(machine, RESOLVER, [MESOS_SETTINGS])


def agents_of(cluster: Cluster) -> list[Machine]:
    return [cluster.machine(name) for name in sorted(cluster.agents())]


def settle_for_cluster(cluster: Cluster, options: argparse.Namespace) -> None:
    """Sets options.job_range and options.agents, and checks them. Only an option makes it contact other machines."""
    if not options.job_addresses and not has_log(cluster.here):
        options.job_addresses = AUTOMATIC
    has_agents = has_log(cluster.here) and services.is_active(cluster.here, MASTER)
    options.agents = agents_of(cluster) if has_agents and (options.job_addresses or options.closed_environments) else []
    if not options.job_addresses:
        options.job_range = present_range(cluster.here)
        return
    options.job_range = choose_range(cluster.here, [*cluster.servers(), *options.agents], options.job_addresses)
    checks.require({machine: [machine_problems(machine, options.job_range)] for machine in options.agents})


def cluster_steps(cluster: Cluster, options: argparse.Namespace) -> Iterator[Step]:
    """All schedulers must have the flag, because a leader without the flag makes the agents remove their rules."""
    if not options.job_addresses:
        return
    for machine in options.agents:
        yield from agent_steps(cluster.here, machine, options.job_range)


def restored_steps(here: Machine) -> Iterator[Step]:
    """A restore brings the old cluster's flag, and replaces all tokens."""
    if not (addresses := present_range(here)):
        return
    yield client.ready_step(here)
    if server.is_server(here):
        yield revocation_step(here, {token_name(here.run("uname", "-n"))})
        yield from server_steps(here, addresses)
        return

    cluster = Cluster()
    yield revocation_step(here, set(map(token_name, cluster.agents())))
    for machine in agents_of(cluster):
        yield from agent_steps(here, machine, addresses)
