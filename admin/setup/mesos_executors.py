"""Replaces the tasks that would not outlast a rotation.

An executor now has credentials of its own agent (locked-agent.sh). Those that version 0.8.0 or an earlier one has
started have the cluster's: a certificate under Docker, and otherwise a token that the bundle's key has signed.
"""
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from . import client, services, settings
from .machine import Failure, Machine
from .mesos_cluster import AGENT, ROTATION, Cluster, instance_text
from .mesos_storage import COPY_S, ON_AGENT, restart_tasks
from .restore_calls import call
from .steps import Step, wait_until

OWN_TOKEN_KEY = f"/run/{AGENT}/own/tokens.key"
WITH_TOKEN = "MESOS_EXECUTOR_AUTHENTICATION_TOKEN=.*"
WITH_CERTIFICATE = f"LIBPROCESS_SSL_CA_FILE=/run/{AGENT}/trusted.pem"
# Prints the ids of the executors that have the variable $1.
EXECUTORS = r"""{ compgen -G '/proc/[0-9]*/environ' | xargs grep -lszx "$1" | xargs -r grep -hsz ^MESOS_EXECUTOR_ID= ||
    true; } | tr '\0' '\n' | cut -d= -f2- | sort -u"""
RESTART_S = 3600


def needs_drain(machine: Machine) -> bool:
    """An agent has one key for all tokens, so their holders must all be gone when that changes."""
    return not machine.exists(OWN_TOKEN_KEY) and bool(machine.sh(EXECUTORS, WITH_TOKEN))


def problems(cluster: Cluster, name: str, machine: Machine) -> Iterator[str]:
    if not needs_drain(machine):
        return
    for pinned in call(cluster.here, "getPinnedInstances", hosts=[name])["pinnedInstancesResult"]["instances"]:
        if pinned.get("blocksDrain"):
            yield (f"it needs a drain, since an earlier version has started its tasks, and {instance_text(pinned)} "
                   f"cannot move: {pinned['reason']}. To accept an outage, run `aurora agent drain --yes {name}`, "
                   f"restart {AGENT} there, and activate it.")


def drained_by_us(cluster: Cluster) -> list[str]:
    return settings.load_if_present(cluster.here, ROTATION).split()


def drain(cluster: Cluster, name: str, machine: Machine) -> None:
    """An agent that the operator has drained stays so."""
    here = cluster.here
    if "DRAIN" not in client.admin(here, "host_status", f"--hosts={name}"):
        here.write(ROTATION, f"{name}\n".encode())
    if not machine.exists(OWN_TOKEN_KEY):
        client.aurora(here, "agent", "drain", name, timeout=COPY_S)
        wait_until("its executors have ended", lambda: not needs_drain(machine))
        services.restart(machine, AGENT)
        wait_until("it has a key of its own", lambda: machine.exists(OWN_TOKEN_KEY))

    cluster.connected_step(name).do()
    if name in drained_by_us(cluster):
        client.aurora(here, "agent", "activate", name)
        here.write(ROTATION, b"")


def services_among(cluster: Cluster, task_ids: list[str]) -> list[Any]:
    if not task_ids:
        return []
    found = call(cluster.here, "getTasksStatus", query={"taskIds": task_ids, "statuses": ON_AGENT})
    tasks = [task["assignedTask"] for task in found["scheduleStatusResult"]["tasks"]]
    return [task for task in tasks if task["task"].get("isService")]


def restart_containers(cluster: Cluster, machine: Machine) -> None:
    """Only services are restarted. Other tasks, such as a migration, run to their end."""
    failed: list[str] = []

    def have_ended() -> bool:
        task_ids = machine.sh(EXECUTORS, WITH_CERTIFICATE).split()
        states = restart_tasks(cluster.here, machine.name, services_among(cluster, task_ids))
        failed.extend(job for job, state in states.items() if state not in ("RUNNING", "COMPLETED"))
        return bool(failed) or not task_ids

    wait_until("those containers have ended", have_ended, RESTART_S, "`aurora status` says what they wait for.")
    if failed:
        raise Failure(f"the restart has failed; see `aurora job status {failed[0]}`. Then run this command again.")


def steps(cluster: Cluster, agents: Mapping[str, Machine]) -> Iterator[Step]:
    for name, machine in agents.items():
        if needs_drain(machine) or name in drained_by_us(cluster):
            yield Step(machine, "drain it once, since an earlier version has started its tasks",
                       partial(drain, cluster, name, machine))
        if machine.sh(EXECUTORS, WITH_CERTIFICATE):
            yield Step(machine, "restart the containers that an earlier version has started",
                       partial(restart_containers, cluster, machine))
