"""Replace the CA, the passwords and the keys that a retired machine still has, on all machines.

It takes the three rounds of make-bundles through the cluster. A machine works with those that are one round ahead or
behind, so each round ends on all machines before the next begins. This server's bundles say which one is in progress.
"""
import argparse
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial

from .. import server, states, upgrade
from ..base import checks, client, credentials, services, settings, tokens
from ..base.machine import Machine, text_of
from ..base.paths import BUNDLES, CA, HTTPS_PORT, MAKE_BUNDLES
from ..base.steps import Step, perform, say, wait_until
from ..features import addresses, edge
from . import add_servers, fitness, server_lists, zookeeper
from .add_agent import BUNDLE
from .inventory import AGENT, BUNDLE_KINDS, MASTERS, SCHEDULERS, Cluster, has_log, in_bundle

SUBCOMMAND = "rotate-credentials"
TRUST, SWITCH, DROP = ROUNDS = "trust", "switch", "drop"
BY_HAND = "Follow docs/reference/access.md#the-clusters-credentials instead."
NEXT_KEY = b"# The next key of aurora-setup rotate-credentials:\n"


@dataclass(frozen=True)
class Rotation:
    cluster: Cluster
    servers: list[Machine]
    agents: dict[str, Machine]
    edges: list[Machine]

    @property
    def here(self) -> Machine:
        return self.cluster.here

    def present_round(self) -> str:
        """Empty before the first."""
        return "" if states.rotation_arguments(self.here) is None else in_bundle(self.here, "scheduler", "round")


def add_options(parser: argparse.ArgumentParser) -> None:
    fitness.add_without_option(parser, "an agent, an edge or a server")


# ---------------- checks ----------------

def own_problems(cluster: Cluster) -> Iterator[str]:
    here = cluster.here
    if server.is_server(here) or not has_log(here):
        yield "it is no server of a cluster on Mesos. A single server shares its credentials with no other machine."
        return
    yield from cluster.strictness_problems()
    if "Simple" not in settings.flags(here).get("shiro_credentials_matcher", "Simple"):
        yield f"its list of users has hashed passwords. {BY_HAND}"
    yield from (f"{BUNDLES}/{kind} is missing. Copy it from the server that made the bundles."
                for kind in BUNDLE_KINDS if not here.exists(f"{BUNDLES}/{kind}"))
    yield from client.leader_problems(here)


def zookeeper_problems(cluster: Cluster) -> Iterator[str]:
    if not cluster.here.exists(zookeeper.CONFIG):
        yield f"its ZooKeeper does not run as {zookeeper.UNIT}. Run `aurora-setup upgrade` first."
    elif not zookeeper.has_credentials(cluster.here) or "zk_digest_credentials" in settings.flags(cluster.here):
        yield f"its ZooKeeper has credentials of your own. {BY_HAND}"
    elif znodes := zookeeper.foreign_znodes(cluster.here):
        yield f"another program has {', '.join(znodes)} in its ZooKeeper, and could no longer write. {BY_HAND}"


def left_out_problems(cluster: Cluster, left_out: list[Machine]) -> Iterator[str]:
    """The other servers must be a majority. One that runs on with the old credentials would disturb their groups."""
    if 2 * len(left_out) >= len(cluster.servers()) or cluster.here in left_out:
        yield "--without can name only a minority of the servers, and not this one."
        return
    for machine in left_out:
        if fitness.accepts(cluster.here, machine.name, HTTPS_PORT):
            yield f"the scheduler of {machine.name} runs. Let it take part, or turn that machine off."


def server_problems(machine: Machine) -> Iterator[str]:
    yield from fitness.needed_server(machine)
    if not has_log(machine):
        yield f"it has been installed anew. Add `--without {machine.name}`, and run `replace-server` afterwards."


def check(r: Rotation) -> None:
    upgrade.check_cluster(r.cluster, r.servers, r.edges, list(r.agents.values()))
    found: dict[Machine, list[Iterable[str]]] = defaultdict(list)
    if r.cluster.setting("ZK_ENDPOINTS"):
        found[r.here].append(zookeeper_problems(r.cluster))

    # A run that continues starts whatever the interrupted one has left out of its group.
    if len(r.servers) > 1 and not r.present_round():
        for machine in r.servers:
            found[machine].append(server_lists.member_problems(machine))
    checks.require(found)


# ---------------- files ----------------

def with_next_key(keys: bytes, round_name: str) -> bytes:
    """The first key encrypts. The old ones stay, since state files and backups need them."""
    if round_name == TRUST and NEXT_KEY not in keys:
        return keys.rstrip(b"\n") + b"\n" + NEXT_KEY + credentials.new_secrets_key()
    if round_name != TRUST and (found := re.search(re.escape(NEXT_KEY) + rb"(.*\n)", keys)):
        return found[1] + keys.replace(found[0], b"")
    return keys


def key_steps(r: Rotation, path: str, round_name: str) -> Iterator[Step]:
    def keys(machine: Machine) -> bytes:
        return machine.read(path) or b""

    def write(machine: Machine) -> None:
        machine.write(path, with_next_key(keys(r.here), round_name), owner="aurora")

    def is_done(machine: Machine) -> bool:
        return keys(machine) == with_next_key(keys(r.here), round_name)

    return (Step(machine, f"write {path}", partial(write, machine), partial(is_done, machine)) for machine in r.servers)


def users_step(machine: Machine, path: str) -> Step:
    """The operator's own list of users is a copy of the bundle's, with additions."""
    def wanted() -> bytes:
        users = settings.load(machine, path)
        bundled = in_bundle(machine, "scheduler", "shiro.ini")
        for name, password in re.findall(r"(?m)^(operator|monitor) = (\w+)", bundled):
            users = re.sub(rf"(?m)^(\s*{name}\s*=\s*)[^,\s]+", rf"\g<1>{password}", users)
        return users.encode()

    return Step(machine, f"write the new passwords into {path}", lambda: machine.rewrite(path, wanted()),
                lambda: machine.read(path) == wanted())


def file_steps(r: Rotation, round_name: str) -> Iterator[Step]:
    yield Step(r.here, f"make the bundles of the round {round_name}",
               lambda: r.here.run(MAKE_BUNDLES, "--rotate", round_name, BUNDLES),
               lambda: r.present_round() == round_name)
    yield states.begin_step(r.here, SUBCOMMAND)
    for machine in r.servers:
        yield from add_servers.credential_steps(r.cluster, machine)
        if round_name == SWITCH and (path := settings.flags(machine).get("shiro_ini_path")):
            yield users_step(machine, path.removeprefix("file:"))
    if path := credentials.configured_key(r.here):
        yield from key_steps(r, path, round_name)


# ---------------- services ----------------

def confirm_step(r: Rotation, machine: Machine, unit: str) -> Step:
    """A service that rejects its bundle leaves the one that it has unpacked before."""
    def has_round() -> bool:
        return all(text_of(machine.read(f"/run/{unit}/{name}") or b"") == in_bundle(r.here, "scheduler", name)
                   for name in ("ca.pem", "trusted.pem"))

    return Step(machine, f"confirm that {unit} has these credentials", lambda: wait_until(
        "it has them", has_round, advice=f"See `journalctl -u {unit}` there."))


def master_steps(r: Rotation) -> Iterator[Step]:
    """ZooKeeper comes first, because it must accept a login before anyone uses that."""
    if r.cluster.setting("ZK_ENDPOINTS"):
        yield from map(zookeeper.credentials_step, r.servers)
        yield from zookeeper.restart_steps(r.servers)
        yield zookeeper.protect_step(r.here)

    masters = [machine for machine in r.servers if services.is_enabled(machine, MASTERS.unit)]
    yield from replace(MASTERS, reads=[f"{BUNDLES}/master"]).restart_steps(masters)
    yield from (confirm_step(r, machine, MASTERS.unit) for machine in masters)


def scheduler_steps(r: Rotation) -> Iterator[Step]:
    yield from SCHEDULERS.restart_steps(r.servers)
    yield from (confirm_step(r, machine, SCHEDULERS.unit) for machine in r.servers)


def tokens_of_machines(here: Machine) -> set[str]:
    return tokens.of_edges(here).keys() | addresses.valid_tokens(here).keys()


def absent_tokens_step(r: Rotation, edges: list[Machine]) -> Step:
    """A machine that is left out could go on reading with its token: an edge gets the keys of all routes."""
    def absent() -> list[str]:
        held = [*(machine.read(edge.token_file(machine)) for machine in edges),
                *(machine.read(addresses.TOKEN) for machine in r.agents.values())]
        return sorted(tokens_of_machines(r.here) - {tokens.name_of(token or b"") for token in held})

    def revoke() -> None:
        for name in absent():
            say(f"    {name}")
            client.aurora(r.here, "token", "revoke", name)

    return Step(r.here, "revoke the tokens of edges and agents that take no part", revoke, lambda: not absent())


def client_steps(r: Rotation) -> Iterator[Step]:
    """The old logins, and the tokens of edges and agents, which name the old CA, work until the round `drop`."""
    edges = [machine for machine in r.edges if services.is_enabled(machine, edge.UNIT)]
    yield from (edge.token_step(r.here, machine) for machine in edges)
    for machine in r.agents.values():
        if machine.exists(addresses.TOKEN):
            yield addresses.token_step(r.here, machine, partial(addresses.name_in_mesos, machine))
    yield absent_tokens_step(r, edges)
    yield credentials.login_step(r.cluster.server_names())
    yield from (add_servers.login_step(machine, r.cluster.server_names()) for machine in r.servers[1:])
    if credentials.configured_key(r.here):
        yield Step(r.here, "encrypt the secrets with the new key", lambda: client.admin(r.here, "secret", "reencrypt"))


def agent_steps(r: Rotation) -> Iterator[Step]:
    for name, machine in r.agents.items():
        yield r.cluster.bundle_step(machine, "agent")
        yield services.start_step(machine, AGENT, [BUNDLE])
        yield confirm_step(r, machine, AGENT)
        yield r.cluster.connected_step(name)


# The schedulers report an unfinished rotation, so they begin the first round and end the last.
PARTS = {TRUST: (scheduler_steps, master_steps, agent_steps),
         SWITCH: (master_steps, scheduler_steps, client_steps, agent_steps),
         DROP: (agent_steps, master_steps, scheduler_steps)}


def round_steps(r: Rotation, round_name: str) -> Iterator[Step]:
    yield from file_steps(r, round_name)
    for part in PARTS[round_name]:
        yield from part(r)


def steps(r: Rotation, dry_run: bool) -> Iterator[Step]:
    present = r.present_round()
    if present:
        say("This finishes an earlier run. If a machine has left since that began, run the command again afterwards.")
    for round_name in ROUNDS[ROUNDS.index(present or TRUST):]:
        say(f"Round {ROUNDS.index(round_name) + 1} of {len(ROUNDS)}: {round_name}")
        for step in round_steps(r, round_name):
            # A dry run makes no bundles, so the machines seem to have those of each later round already.
            yield replace(step, is_done=lambda: False) if dry_run and round_name != present else step
    yield from states.end_steps(r.servers, SUBCOMMAND)


def print_summary(r: Rotation, without: list[str]) -> None:
    say(f"\nNo machine accepts the old credentials. Give the new {CA} and passwords to Prometheus, and to clients on "
        "other machines.")
    if names := sorted(tokens.valid(r.here).keys() - tokens_of_machines(r.here)):
        say(f"These tokens name the old CA. Create them again, or set SSL_CERT_FILE beside them: {', '.join(names)}.")
    if (key := credentials.configured_key(r.here)) and not settings.flags(r.here).get("offsite_file"):
        say(f"Copy {key} and {BUNDLES} out of the cluster again. An earlier copy of the key cannot open the secrets "
            "of later state files.")
    say("A retired server has also known your secrets, the keys of your sites, and the file of --offsite. If its disk "
        "was not erased, change those.")
    for name in without:
        command = "replace-server" if name in r.cluster.server_names() else "add-agent"
        say(f"{name} has the old credentials. `aurora-setup {command} {name}` brings it back; for an edge, see "
            "docs/reference/access.md#the-clusters-credentials.")


def run(options: argparse.Namespace) -> None:
    cluster = Cluster()
    checks.require({cluster.here: [own_problems(cluster)]})
    left_out = [machine for machine in cluster.servers() if machine.name in options.without]
    servers = [machine for machine in cluster.servers() if machine not in left_out]
    checks.require({cluster.here: [left_out_problems(cluster, left_out)]})
    checks.require({machine: [server_problems(machine)] for machine in servers})
    agents = cluster.agent_machines(options.without) | cluster.missed_agents(options.without)
    r = Rotation(cluster, servers, agents, cluster.edge_machines(servers, options.without))

    check(r)
    perform(steps(r, options.dry_run), options.dry_run)
    if not options.dry_run:
        print_summary(r, options.without)
