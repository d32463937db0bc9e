"""What a server knows of its cluster on Mesos. The settings and the running services are the only inventory."""
import contextlib
import json
import os
import re
from collections.abc import Iterator, Sequence
from typing import Any

from .. import server
from ..base import client, services, settings
from ..base.groups import Group, Role
from ..base.machine import Failure, Machine, text_of
from ..base.paths import (BUNDLES, HTTPS_PORT, HTTP_PORT, MAKE_BUNDLES, MASTER_PORT, MESOS_SETTINGS, OWN_SETTINGS,
                          SCHEDULER_SETTINGS)
from ..base.steps import Step, file_step, holds_soon, wait_until
from ..features import common, edge

SCHEDULER, MASTER, AGENT, RESOLVER = "aurora-scheduler", "aurora-mesos-master", "aurora-mesos-agent", "aurora-mesos-dns"
SCRIPTS = os.path.dirname(MAKE_BUNDLES)
BUNDLE_KINDS = "scheduler", "master", "agent"
STRICT_ENFORCED = "3"  # as in bundle.sh
AGENT_PORT = 5051
AGENT_WAIT_S = 300
LOGINS = f"{OWN_SETTINGS}/ssh"  # lines of NAME=[USER@]HOST, for machines that ssh does not reach by their names


def in_bundle(machine: Machine, kind: str, name: str) -> str:
    """Empty if the bundle or the file in it is missing."""
    return text_of(machine.attempt("tar", "-xzOf", f"{BUNDLES}/{kind}", name).stdout)


def resolve(machine: Machine, name: str) -> list[str]:
    """The IPv4 addresses of the name, as that machine sees them."""
    lines = text_of(machine.attempt("getent", "ahostsv4", name).stdout).splitlines()
    return list(dict.fromkeys(line.split()[0] for line in lines))


def logins_in(text: str) -> dict[str, str]:
    return dict(re.findall(r"(?m)^([\w.-]+)=(\S+)$", text))


def work_dir_of(machine: Machine) -> str:
    return settings.read(machine, MESOS_SETTINGS).get("WORK_DIR", "/var/lib/aurora-mesos")


def has_log(machine: Machine) -> bool:
    return machine.exists(settings.read(machine, SCHEDULER_SETTINGS).get("LOGDB_FILE_PATH", ""))


def parse(text: str, source: str) -> Any:
    try:
        return json.loads(text)
    except ValueError:
        raise Failure(f"the response of {source} is not JSON") from None


def job_text(key: Any) -> str:
    return f"{key['role']}/{key['environment']}/{key['name']}"


def instance_text(of: Any) -> str:
    return f"{job_text(of['job'])}/{of['instance']}"


def scheduler_role(machine: Machine) -> Role:
    own = client.run(machine, "curl", "-sfn", "--max-time", "10", f"http://127.0.0.1:{HTTP_PORT}/replica")
    if not parse(own, "the scheduler").get("votes") or not client.is_ready(machine):
        return Role.ABSENT
    return Role.LEADER if server.is_registered(machine) else Role.FOLLOWER


def ask_master(machine: Machine, ip: str, path: str, *options: str) -> Any:
    p = machine.attempt("curl", "-sfL", "--max-time", "20", "-K", f"/run/{MASTER}/curlrc", *options,
                        f"https://{ip}:{MASTER_PORT}{path}")
    if p.returncode:
        raise Failure(f"no leading Mesos master responds. See `journalctl -u {MASTER}`; a group also needs "
                      "the service aurora-zookeeper.")
    return parse(text_of(p.stdout), "the master")


def master_quorum(machine: Machine) -> int:
    """That of the running process, whatever its settings say."""
    pid = machine.run("systemctl", "show", "--value", "-p", "MainPID", MASTER)
    flag = re.search(rb"\0--quorum=([0-9]+)\0", machine.read(f"/proc/{pid}/cmdline") or b"")
    if not flag:
        raise Failure(f"no master with --quorum runs on {machine.name}. See `journalctl -u {MASTER}` there.")
    return int(flag[1])


def master_role(machine: Machine) -> Role:
    ip = settings.read(machine, MESOS_SETTINGS).get("IP", "")
    metrics = ask_master(machine, ip, "/metrics/snapshot")
    if not metrics.get("registrar/log/recovered"):
        return Role.ABSENT
    ask_master(machine, ip, "/slaves")  # fails until this master knows a leader
    return Role.LEADER if metrics.get("master/elected") else Role.FOLLOWER


SCHEDULERS = Group("the scheduler", SCHEDULER, common.SCHEDULER_READS, scheduler_role)
MASTERS = Group("the master", MASTER, [], master_role)


class Cluster:
    def __init__(self) -> None:
        self.here = Machine()
        self.name = settings.flags(self.here).get("hostname", self.here.name)  # which this scheduler advertises
        self.ip = self.mesos_setting("IP")
        self.machines = dict.fromkeys(filter(None, [self.name, self.here.name, self.ip]), self.here)
        self.addresses: dict[Machine, list[str]] = {}

    def setting(self, name: str) -> str:
        return settings.read(self.here, SCHEDULER_SETTINGS).get(name, "")

    def mesos_setting(self, name: str) -> str:
        return settings.read(self.here, MESOS_SETTINGS).get(name, "")

    def dns_port(self) -> int:
        return int(settings.dns_values(self.here)["DNS_PORT"])

    def machine(self, host: str) -> Machine:
        """host: [USER@]HOST. Each host has one object, so a user that was given once applies to all its parts."""
        if host in self.machines:
            return self.machines[host]

        # The agent of a server is named by its address, for which ssh may know no host key.
        if host.replace(".", "").isdigit():
            host = next((name for name in self.server_names() if host in resolve(self.here, name)), host)
        machine = Machine(self.logins().get(host, host))
        return self.machines.setdefault(machine.name, machine)

    def logins(self) -> dict[str, str]:
        return logins_in(settings.load_if_present(self.here, LOGINS))

    def remember_steps(self, name: str, machine: Machine) -> Iterator[Step]:
        """Lets later commands reach the machine as this one does. name: the one that it has in the cluster."""
        if machine.ssh and machine.ssh != self.logins().get(name, name):
            lines = [f"{known}={ssh}\n" for known, ssh in (self.logins() | {name: machine.ssh}).items()]
            yield file_step(self.here, LOGINS, "".join(lines).encode(), 0o644)

    def server_names(self) -> list[str]:
        endpoints = self.setting("ZK_ENDPOINTS").replace(",", " ").split()
        return [endpoint.partition(":")[0] for endpoint in endpoints] or [self.name]

    def servers(self) -> list[Machine]:
        """This one comes first."""
        return list(dict.fromkeys([self.here, *map(self.machine, self.server_names())]))

    def address_of(self, machine: Machine) -> str:
        """Its own setting, or else the address of its name. It may have others that the cluster cannot reach."""
        if machine not in self.addresses:
            configured = settings.read(machine, MESOS_SETTINGS).get("IP")
            self.addresses[machine] = [configured] if configured else resolve(self.here, machine.name)
        if self.addresses[machine]:
            return self.addresses[machine][0]
        raise Failure(f"its name has no IPv4 address on {self.name}. Add it to DNS, or to each machine's /etc/hosts.")

    def ask(self, call: str) -> Any:
        """A read of the masters' API. It gets 503 until a new leader has read its registry, and is then repeated."""
        return ask_master(self.here, self.ip, "/api/v1", "--retry", "4", "-H", "Content-Type: application/json",
                          "--data-binary", json.dumps({"type": call})).get(call.lower(), {})

    def agents(self) -> dict[str, bool]:
        """By name, whether each is connected. After its restart, a master lists those that it awaits separately."""
        state = self.ask("GET_AGENTS")
        registered = state.get("agents", [])
        known = [agent["agent_info"] for agent in registered] + state.get("recovered_agents", [])
        connected = {agent["agent_info"]["hostname"] for agent in registered if agent.get("active")}
        return {info["hostname"]: info["hostname"] in connected for info in known}

    def has_lost_agents(self, servers: Sequence[Machine]) -> bool:
        """An agent that stays down leaves agents(). The leading master then only counts it, for two weeks."""
        for machine in servers:
            with contextlib.suppress(Failure):
                if ask_master(machine, self.address_of(machine), "/metrics/snapshot").get("master/slaves_unreachable"):
                    return True
        return False

    def edges(self) -> list[str]:
        """A new leader lists only those that have called it, so this machine's own is added."""
        own = [self.here.name] if services.is_enabled(self.here, edge.UNIT) else []
        routes = parse(client.aurora(self.here, "route", "list", "--json"), "the scheduler")
        return sorted({*own, *(status["edge"]["name"] for status in routes["edges"])})

    def agent_machines(self, without: Sequence[str]) -> dict[str, Machine]:
        holds_soon(lambda: self.agents() is not None)
        return self.named_machines(sorted(self.agents()), without)

    def named_machines(self, names: Sequence[str], without: Sequence[str]) -> dict[str, Machine]:
        """The name of a server also leaves out its agent, which is named by its address."""
        return {name: self.machine(name) for name in names if not {name, self.machine(name).name} & set(without)}

    def missed_agents(self, without: Sequence[str]) -> dict[str, Machine]:
        """Those that Mesos no longer lists, and that the scheduler misses. It misses no drained one."""
        problems = parse(client.aurora(self.here, "status", "--json"), "the scheduler").get("problems", [])
        return self.named_machines([p["host"] for p in problems if p["kind"] == "agent_lost"], without)

    def edge_machines(self, servers: Sequence[Machine], without: Sequence[str]) -> list[Machine]:
        own = [machine for machine in servers if services.is_enabled(machine, edge.UNIT)]
        listed = [self.machine(name) for name in self.edges() if name not in without]
        return own + [machine for machine in listed if machine not in servers]

    def replicas(self) -> list[dict[str, Any]]:
        return list(parse(client.admin(self.here, "replica", "list", "--json"), "the scheduler")["replicas"])

    def problems(self) -> Iterator[str]:
        """Why no machine can be added from this one."""
        if server.is_server(self.here):
            yield ("it runs mesos-local, which cannot span machines. Set up other machines with `init --mesos`, and "
                   "move there with `aurora-setup restore`.")
            return
        if not self.ip or not has_log(self.here):
            yield "it is no server of a cluster. Run this on one, or begin with `aurora-setup init --mesos`."
            return

        yield from self.strictness_problems()
        trusted = in_bundle(self.here, "scheduler", "trusted.pem")
        for kind in BUNDLE_KINDS:
            if in_bundle(self.here, kind, "trusted.pem") != trusted:
                yield f"{BUNDLES}/{kind} is missing or outdated. Copy it from the server that made the bundles."

    def strictness_problems(self) -> Iterator[str]:
        if in_bundle(self.here, "scheduler", "strictness") != STRICT_ENFORCED:
            yield ("its cluster has no strict bundles. Lock it (docs/reference/access.md), and make it strict "
                   "(docs/reference/access.md#the-clusters-credentials).")

    def bundle_step(self, machine: Machine, kind: str) -> Step:
        path = f"{BUNDLES}/{kind}"
        content = self.here.read(path)
        assert content, "problems() requires all bundles"
        return file_step(machine, path, content)

    def connected_step(self, name: str, advice: str = "") -> Step:
        return Step(self.here, f"wait for the agent {name}", lambda: wait_until(
            f"the master lists {name}", lambda: self.agents().get(name), AGENT_WAIT_S,
            f"See `journalctl -u {AGENT}` there. {advice}"))

    def restart_steps(self, machine: Machine) -> Iterator[Step]:
        """Gives a scheduler its changed settings. The next one may stop only when this one votes again."""
        return SCHEDULERS.restart_steps([machine])


def urls_of(server_names: list[str]) -> list[str]:
    return [f"https://{name}:{HTTPS_PORT}" for name in server_names]
