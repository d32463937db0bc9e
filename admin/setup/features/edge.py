"""Sets up the edge on a scheduler's machine."""
import json
from collections.abc import Iterator, Sequence

from ..base import checks, client, credentials, services, settings, tokens
from ..base.machine import Machine
from ..base.paths import CA, EDGE_SETTINGS, EDGE_TOKEN, HTTP_PORT, SCHEDULER_SETTINGS
from ..base.steps import Step, say, wait_until

UNIT = "aurora-edge"


def has_default_ports(machine: Machine) -> bool:
    """The operator may have moved the edge behind another proxy."""
    flags = settings.read(machine, EDGE_SETTINGS).get("EDGE_FLAGS", "")
    return not any(option in flags for option in ("--listen", "--http-port", "--https-port", "--proxy-protocol-from"))


def problems(machine: Machine) -> Iterator[str]:
    yield from checks.programs(machine, {"aurora-edge": "aurora-edge", "haproxy": "haproxy", "curl": "curl"})
    if has_default_ports(machine):
        yield from checks.free_ports(machine, {80: UNIT, 443: UNIT})


def package_problems(machine: Machine) -> Iterator[str]:
    if settings.own_path(EDGE_SETTINGS).encode() not in machine.attempt("systemctl", "cat", UNIT).stdout:
        yield f"its {UNIT} is missing, or of an earlier version. Install the same packages on all machines."


def token_name(host: str) -> str:
    return f"edge-{host}"[:64]


def forget_step(here: Machine, host: str) -> Step:
    """Also says goodbye for the edge, which a dead one could not do. Otherwise it would stay a problem for a day."""
    def forget() -> None:
        if token_name(host) in tokens.valid(here):
            client.aurora(here, "token", "revoke", token_name(host))
        request = {"edge": {"name": host, "httpPort": 80, "httpsPort": 443}, "leaves": True}
        client.run(here, "curl", "-sSfLn", "--json", json.dumps({"request": request}),
                   f"http://127.0.0.1:{HTTP_PORT}/api/v1/getEdgeState")

    return Step(here, f"revoke the token {token_name(host)}, and forget its edge", forget)


def token_file(machine: Machine) -> str:
    return settings.read(machine, EDGE_SETTINGS).get("TOKEN_FILE") or EDGE_TOKEN


def revoke_rotated_tokens(here: Machine, held: str) -> None:
    """One server has no `rotate-credentials`. Its rotation ends with a new token for its edge, and all those from
    before the CA end with it, whatever the machine was called then. held: the one that the edge still uses."""
    rotated_ms = float(here.run("stat", "-c", "%.3Y", CA)) * 1000
    for name, created_ms in sorted(tokens.of_edges(here).items()):
        if created_ms < rotated_ms and name != held:
            say(f"    revoking {name}, which is older than the CA")
            client.aurora(here, "token", "revoke", name)


def token_step(here: Machine, machine: Machine) -> Step:
    """here: a server, which may be the edge's own machine."""
    path = token_file(machine)

    def create() -> None:
        present, name = machine.read(path) or b"", token_name(machine.run("uname", "-n"))
        is_one_server = settings.read(here, SCHEDULER_SETTINGS).get("MESOS_LOCAL") == "true"
        if is_one_server:
            revoke_rotated_tokens(here, tokens.name_of(present))
        tokens.renew(here, present, name, ["--edge"],
                     lambda token: machine.write(path, token, 0o640, "root:aurora-edge"))
        if is_one_server and credentials.names_replaced_ca(here, present) and tokens.name_of(present) != name:
            tokens.revoke(here, tokens.name_of(present))

    return Step(machine, f"create the edge's token in {path}", create,
                lambda: client.is_ready(here) and tokens.is_lasting(here, machine.read(path) or b""))


def steps(machine: Machine, scheduler_urls: Sequence[str]) -> Iterator[Step]:
    path = token_file(machine)
    yield token_step(machine, machine)
    if not settings.read(machine, EDGE_SETTINGS).get("TOKEN_FILE"):
        yield settings.step(machine, EDGE_SETTINGS, {"TOKEN_FILE": path})
    yield from follow_steps(machine, scheduler_urls)


def follow_steps(machine: Machine, scheduler_urls: Sequence[str]) -> Iterator[Step]:
    yield settings.step(machine, EDGE_SETTINGS, {"SCHEDULERS": ",".join(scheduler_urls)})
    yield from restart_steps(machine, [settings.own_path(EDGE_SETTINGS)])


def restart_steps(machine: Machine, reads: Sequence[str]) -> Iterator[Step]:
    """HAProxy keeps serving meanwhile."""
    yield services.start_step(machine, UNIT, reads)

    def is_healthy() -> bool:
        return machine.succeeds("curl", "-sf", "--max-time", "10", "http://127.0.0.1/.aurora/health")

    if has_default_ports(machine):
        yield Step(machine, "wait for the edge", lambda: wait_until(
            "the edge has reached a scheduler", is_healthy, advice=f"See `journalctl -u {UNIT}`."))
