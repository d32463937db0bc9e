"""Finds the old agents that have outlasted their servers, and lets them join the new ones with their tasks and data.

They join before the state is restored. Otherwise Mesos would report their tasks as lost.
"""
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from typing import Any

from ..base import checks, client, paths, settings
from ..base.machine import Failure, Machine
from ..base.steps import Step
from ..cluster import add_agent, fitness, shared_directories
from ..cluster.inventory import AGENT_PORT, LOGINS, SCRIPTS, Cluster, logins_in, work_dir_of
from . import old_settings
from .offsite_copies import State, is_directory

PARALLEL_CONTACTS = 16
# Prints "ours" if a master at $2 has a certificate of the CA in the file $1.
ASK_MASTERS = f'. {SCRIPTS}/bundle.sh; masters=unknown; ask_masters "$1" "$2"; echo "$masters"'


@dataclass(frozen=True)
class Survivors:
    agents: dict[str, Machine]  # by their names in Mesos
    volumes: frozenset[str]  # the instances that have theirs on those agents
    storage: str  # the old -shared_storage, if its files have survived

    def have(self, name: str) -> bool:
        return bool(self.storage) if is_directory(name) else name in self.volumes


NONE = Survivors({}, frozenset(), "")


def was_on_mesos(state: State) -> bool:
    """Whether the copy is of a cluster whose agents have bundles."""
    is_one_server = old_settings.old_variable(state, paths.SCHEDULER_SETTINGS, "MESOS_LOCAL") == "true"
    return old_settings.OLD_BUNDLE in state.files and not is_one_server


def is_old_agent(machine: Machine, agent_id: str, framework_id: str) -> bool:
    """A new machine may have the old name. An old one may have got another id since the copy."""
    latest = f"{work_dir_of(machine)}/agent/meta/slaves/latest"
    if not machine.exists(latest):
        return False
    has_id = machine.run("readlink", latest).endswith(f"/{agent_id}")
    return has_id or machine.exists(f"{latest}/frameworks/{framework_id}")


def contact(cluster: Cluster, members: Iterable[str], framework_id: str, agent: Any, login: str) -> Machine | None:
    """None if the agent is gone. members: the agents of the new cluster."""
    name = agent["host"]
    machine = cluster.machine(login)
    if machine.is_reachable():
        return machine if is_old_agent(machine, agent["id"], framework_id) else None

    if name not in members and fitness.accepts(cluster.here, name, AGENT_PORT):
        raise Failure(f"nothing was changed, because the old agent {name} still runs, and `ssh {login}` does not reach "
                      "it. Let ssh log in there, so that its tasks and data are adopted; or turn it off.")
    return None


def find(state: State, summary: Any, is_on_mesos: bool) -> Survivors:
    if not was_on_mesos(state) or not summary["agents"]:
        return NONE

    cluster = Cluster()
    members = cluster.agents() if is_on_mesos else {}
    logins = logins_in(old_settings.old_text(state, LOGINS)) | cluster.logins()
    old = [agent for agent in summary["agents"] if re.fullmatch(r"\w[\w.-]*", agent["host"], re.ASCII)]
    with ThreadPoolExecutor(PARALLEL_CONTACTS) as pool:
        machines = pool.map(partial(contact, cluster, members, summary["framework_id"]), old,
                            [logins.get(agent["host"], agent["host"]) for agent in old])
        agents = {agent["host"]: machine for agent, machine in zip(old, machines, strict=True) if machine}
    if not agents:
        return NONE

    # Without a host, the storage is a network file system, which the survivors still have.
    storage = state.flags.get("shared_storage", "")
    holder = shared_directories.split_site(storage)[1]
    volumes = frozenset(name for agent in old if agent["host"] in agents for name in agent["data"])
    return Survivors(agents, volumes, storage if not holder or holder in agents else "")


# ---------------- checks ----------------

def old_master_problems(cluster: Cluster, machine: Machine) -> Iterator[str]:
    """An agent that has joined in an earlier run has our bundle."""
    if fitness.has_our_bundle(cluster, machine):
        return
    masters = settings.read(machine, paths.MESOS_SETTINGS).get("MASTER", "")
    if machine.sh(ASK_MASTERS, f"{work_dir_of(machine)}/locked", masters) == "ours":
        yield ("a master of its old cluster still runs. Turn all old servers off. If most of them work, you need no "
               "restore: use `aurora-setup replace-server` there.")


def check(survivors: Survivors, state: State, is_on_mesos: bool) -> None:
    if not survivors.agents:
        return

    cluster = Cluster()
    if not is_on_mesos:
        raise Failure(f"nothing was changed, because these old agents have survived: {', '.join(survivors.agents)}. To "
                      "adopt their tasks and data, run `aurora-setup init --mesos --ip ADDRESS` on a new machine, and "
                      "restore there. Otherwise turn them off, or each job would run twice.")

    found: dict[Machine, list[Iterable[str]]] = defaultdict(list)
    if (role := state.flags.get("mesos_role")) != settings.flags(cluster.here).get("mesos_role"):
        found[cluster.here].append([f"the old agents keep their volumes for -mesos_role={role}. Set that flag."])
    for machine in cluster.servers():
        found[machine].append(shared_directories.server_problems(machine))
    for machine in survivors.agents.values():
        found[machine] += [old_master_problems(cluster, machine), add_agent.fitness_problems(cluster, machine)]
    checks.require(found)


# ---------------- steps ----------------

def storage_steps(survivors: Survivors, schedulers: Sequence[Machine]) -> Iterator[Step]:
    """If the old storage is gone, the first survivor gets it, as the first agent of a cluster does."""
    has_storage = settings.read(schedulers[0], paths.SCHEDULER_SETTINGS).get("SHARED_STORAGE")
    if not survivors.agents or (has_storage and not survivors.storage):
        return
    storage = survivors.storage or f"{add_agent.STORAGE}@{next(iter(survivors.agents))}"
    for machine in schedulers:
        yield settings.step(machine, paths.SCHEDULER_SETTINGS, {"SHARED_STORAGE": storage})


def join_steps(survivors: Survivors) -> Iterator[Step]:
    """They keep their rules for the addresses of jobs until the state is back."""
    cluster = Cluster()
    for machine in survivors.agents.values():
        yield from add_agent.agent_steps(cluster, add_agent.describe(cluster, machine), job_range="")
    yield from map(cluster.connected_step, survivors.agents)


def as_fields(survivors: Survivors, framework_id: str) -> dict[str, object]:
    """Those of the struct Restore. The survivors must have joined."""
    tasks = Cluster().ask("GET_TASKS").get("tasks", []) if survivors.agents else []
    return {"survivors": list(survivors.agents), "keepsDirectories": bool(survivors.storage),
            "survivingTasks": [t["task_id"]["value"] for t in tasks if t["framework_id"]["value"] == framework_id]}


def reconcile(here: Machine) -> None:
    """The scheduler then kills each task that has started since the copy, and that it has replaced."""
    client.call_leader(here, "triggerImplicitTaskReconciliation")
    client.call_leader(here, "triggerExplicitTaskReconciliation", settings={})
