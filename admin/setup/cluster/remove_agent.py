"""Move an agent's tasks and data to the other agents, and take it out of the cluster."""
import argparse
import json
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from .. import states
from ..base import checks, client
from ..base.client import call_leader
from ..base.machine import Failure, Machine, bash, text_of
from ..base.paths import BUNDLES, MASTER_PORT, MESOS_SETTINGS
from ..base.steps import Step, holds_soon, perform, say, wait_until
from ..features import addresses
from ..restore import unix_accounts
from . import fitness, shared_directories
from .add_agent import BUNDLE, cluster_problems
from .inventory import AGENT, MASTER, RESOLVER, Cluster, instance_text, job_text, parse, resolve, work_dir_of
from .shared_directories import COPY_S, ENDED, Move

SUBCOMMAND = "remove-agent"
UNITS = AGENT, RESOLVER, addresses.AGENT_UNIT, "aurora-mesos-output", "aurora-mesos-upkeep"
STOP = 'for unit; do if systemctl cat "$unit" &>/dev/null; then systemctl disable --now "$unit"; fi; done'
OFFER_S = 10  # until Mesos has offered an agent again
RETURN_S = 300  # beyond its watch
MOVE_ATTEMPTS = 2  # the first may fail on an agent that has just rebooted


@dataclass(frozen=True)
class Removal:
    cluster: Cluster
    machine: Machine
    name: str  # in Mesos
    options: argparse.Namespace

    def call(self, method: str, **args: object) -> Any:
        return call_leader(self.cluster.here, method, **args)

    def is_known(self, name: str) -> bool:
        return bool(self.call("maintenanceStatus", hosts={"hostNames": [name]})["maintenanceStatusResult"]["statuses"])

    def data(self) -> Any:
        return self.call("listVolumes")["volumesResult"]

    def volumes(self) -> list[Any]:
        """Those that may have files on the agent."""
        return [v for v in self.data()["volumes"]
                if v["host"] == self.name and v["state"] != "DELETING" and not v.get("lost")]

    def agents(self) -> list[Any]:
        return list(parse(client.aurora(self.cluster.here, "agent", "list", "--json"), "the scheduler"))

    def other_agents(self) -> dict[str, Any]:
        """Those in service, by name."""
        return {a["host"]: a for a in self.agents() if a["host"] != self.name and a["active"] and a["mode"] == "NONE"}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("host", metavar="HOST", help="the agent")
    parser.add_argument("--to", metavar="HOST", help="the agent that gets its data (default: those with room)")
    parser.add_argument("--even-if-blocked", action="store_true",
                        help="stop instances that fit on no other agent, and do not wait until moved ones work")
    parser.add_argument("--yes", action="store_true", help="agree to the harms that the drain lists")
    parser.add_argument("--dead", action="store_true", help="the machine is gone for good; do not contact it")


def name_of_dead(r: Removal) -> str:
    """Also tries the host's addresses, because the agent of a server is named by its address."""
    return next(filter(r.is_known, [r.name, *resolve(r.cluster.here, r.name)]), r.name)


# ---------------- volumes ----------------

def is_current(volume: Any) -> bool:
    return not (volume.get("spare") or volume.get("incomplete") or volume.get("undecided"))


def has_moved(data: Any, volume: Any) -> bool:
    """Whether a move has made a verified copy of it on another host, which its instance now has."""
    copies = {v["id"] for v in data["volumes"]
              if v["host"] != volume["host"] and v["state"] == "READY" and is_current(v) and not v.get("lost")}
    return any(t["kind"] == "MOVE" and t["phase"] == "SUCCEEDED" and t.get("sourceId") == volume["id"]
               and t.get("targetId") in copies for t in data.get("transfers", []))


def is_in_transfer(data: Any, volume: Any) -> bool:
    return any(instance_text(t) == instance_text(volume) and t["phase"] not in ENDED
               for t in data.get("transfers", []))


def follows_storage(r: Removal, volume: Any) -> bool:
    """The list also has a directory that merely shares the job's name, which costs only the move's dry run."""
    return bool(r.call("listVolumes", job=volume["job"])["volumesResult"].get("directories"))


def move_command(r: Removal, volume: Any) -> list[str]:
    """await_service() judges the instance afterwards."""
    target = ["--to", r.options.to] if r.options.to else []
    return ["volume", "move", "--yes", "--detach", *target, instance_text(volume)]


def move_obstacle(r: Removal, volume: Any) -> str:
    """A dry run sees only the present offers, and an agent that has just got a task has none for a moment."""
    dry_run = partial(client.attempt, r.cluster.here, "aurora", *move_command(r, volume), "--dry-run")
    if holds_soon(lambda: dry_run().returncode == 0, OFFER_S):
        return ""
    last = dry_run()
    return text_of(last.stderr) if last.returncode else ""


def volume_problems(r: Removal, move: Move | None) -> Iterator[str]:
    data = r.data()
    for volume in r.volumes():
        instance = instance_text(volume)
        if has_moved(data, volume):
            continue
        if not is_current(volume):
            yield (f"it has the only copy of a spare volume of {instance}. Export that if you need it, and run "
                   f"`aurora volume delete --id {volume['id']} {job_text(volume['job'])}`.")
            continue

        # A job with shared directories fits on no other agent until those have moved; see storage_problems().
        if (move and follows_storage(r, volume)) or is_in_transfer(data, volume):
            continue
        if obstacle := move_obstacle(r, volume):
            yield f"the volume of {instance} cannot move: {obstacle}"


def move_volume(r: Removal, volume: Any) -> None:
    for attempt in range(1, MOVE_ATTEMPTS + 1):
        wait_until("its transfer has ended", lambda: not is_in_transfer(r.data(), volume), COPY_S)
        if not any(v["id"] == volume["id"] and is_current(v) for v in r.volumes()):
            break
        try:
            client.aurora(r.cluster.here, *move_command(r, volume), timeout=COPY_S)
        except Failure as e:
            if attempt == MOVE_ATTEMPTS:
                raise
            say(str(e) if has_moved(r.data(), volume) else f"{e}\nTrying once more.")


def status_of(r: Removal, job: Any, instance: int | None = None, **args: object) -> Any:
    if instance is not None:
        args["instances"] = [instance]
    return r.call("getJobStatus", job=job, **args)["jobStatusResult"]


def await_service(r: Removal, job: Any, instance: int | None, way_back: str) -> None:
    def works() -> bool:
        status = status_of(r, job, instance, wait={"waitedMs": 0, "asksOutcome": True})
        if status["outcome"] != "WORKS":
            raise Failure(status["outcomeReason"])
        return True

    wait_until(f"{job_text(job)} works", works, RETURN_S + status_of(r, job)["watchMs"] / 1000,
               f"See `aurora job status {job_text(job)}`. {way_back} Run this again when the job works. With "
               f"--even-if-blocked it does not wait, and deletes the volumes on {r.name}.")


def delete_moved_volume(r: Removal, volume: Any) -> None:
    if has_moved(r.data(), volume):
        r.call("deleteVolume", job=volume["job"], volumeId=volume["id"])


def moving_storage_jobs(r: Removal) -> list[Any]:
    """The shared directories may have moved in an earlier run."""
    here = r.cluster.here
    if not shared_directories.site_of(here)[1]:
        return []
    return shared_directories.storage_jobs(here) if r.machine.exists(shared_directories.root_of(here)) else []


def find_failing(r: Removal, move: Move | None) -> set[str]:
    """The instances and jobs that fail before their files have moved, so that waiting for them would show nothing."""
    instances = {instance_text(volume) for volume in r.volumes()
                 if is_current(volume) and status_of(r, volume["job"], volume["instance"])["failing"]}
    return instances | {job_text(job) for job in moving_storage_jobs(r) if move and status_of(r, job)["failing"]}


def volume_steps(r: Removal, failing: set[str]) -> Iterator[Step]:
    """One volume at a time: the next agent may break every job, and each spare takes quota."""
    def is_awaited(name: str) -> bool:
        return name not in failing and not r.options.even_if_blocked

    for volume in r.volumes():
        instance = instance_text(volume)
        yield Step(r.machine, f"move the volume of {instance}, and verify the copy", partial(move_volume, r, volume))
        if is_awaited(instance):
            way_back = f"`aurora volume use --stop --id {volume['id']} {instance}` returns it to {r.name}."
            yield Step(r.cluster.here, f"wait until {instance} works again",
                       partial(await_service, r, volume["job"], volume["instance"], way_back))
        yield Step(r.machine, "delete that volume here", partial(delete_moved_volume, r, volume))

    for job in moving_storage_jobs(r):
        if is_awaited(job_text(job)):
            yield Step(r.cluster.here, f"wait until {job_text(job)} works again",
                       partial(await_service, r, job, None, f"{r.name} still has the old shared directories."))


def account_problems(r: Removal) -> Iterator[str]:
    """Files keep their numeric owners, and a job without `docker` runs as the account that its role names."""
    jobs = [volume["job"] for volume in r.volumes()] + moving_storage_jobs(r)
    targets = [r.options.to] if r.options.to else list(r.other_agents())
    for role in sorted({job["role"] for job in jobs}):
        configs = r.call("getJobs", ownerRole=role)["getJobsResult"]["configs"]
        own = unix_accounts.find(r.machine, role)
        if not own or all(c["key"] not in jobs or "docker" in c["taskConfig"].get("container", {}) for c in configs):
            continue
        for target in filter(Machine.is_reachable, map(r.cluster.machine, targets)):
            ids = unix_accounts.find(target, role)
            if not ids or ids.user != own.user:
                found = f"has the id {ids.user}" if ids else "is missing"
                yield (f"the files of {role} belong to the user id {own.user}, but that account {found} on "
                       f"{target.name}. Give it the same id there, or choose another agent with --to.")


def confirm_empty(r: Removal) -> None:
    """A deployment may have created a volume since the checks."""
    if left := r.volumes():
        raise Failure(f"{r.name} still has a volume of {instance_text(left[0])}. Run this command again.")
    if r.cluster.agents().get(r.name):
        ids = {agent["id"] for agent in r.agents() if agent["host"] == r.name and agent["active"]}
        wait_until("the agent has destroyed its deleted volumes", lambda: not any(
            v["agentId"] in ids and v["state"] == "DELETING" and not v.get("otherRole") for v in r.data()["volumes"]))


# ---------------- shared directories ----------------

def free(agent: Any, resource: str) -> float:
    return float(agent["total"][resource] - agent["used"][resource])


def choose_target(r: Removal) -> str:
    others = r.other_agents()
    if not others:
        raise Failure(f"no other agent can take the shared directories of {r.name}. Add one first.")
    return str(r.options.to or max(others, key=lambda name: free(others[name], "ramMb")))


def plan_move(r: Removal) -> Move | None:
    directory, holder = shared_directories.site_of(r.cluster.here)
    if not holder:
        return None
    if holder == r.name:
        target = choose_target(r)
        return Move(r.cluster, directory, r.machine, r.name, r.cluster.machine(target), target)

    # Continue a move that was interrupted after it had changed the setting.
    move = Move(r.cluster, directory, r.machine, r.name, r.cluster.machine(holder), holder)
    if r.machine.exists(move.root) and move.target.exists(move.staging) and not move.target.exists(move.root):
        return move
    return None


def has_begun_move(r: Removal) -> bool:
    """Whether an earlier run has begun to point the schedulers at another agent."""
    return states.recorded_arguments(SUBCOMMAND, r.cluster.here) == (r.machine.ssh or r.machine.name)


def excludes_host(config: Any, host: str) -> bool:
    rules = [c["constraint"].get("value") for c in config.get("constraints", []) if c["name"] == "host"]
    return any((host in rule["values"]) == bool(rule.get("negated")) for rule in rules if rule)


def storage_problems(r: Removal, move: Move) -> Iterator[str]:
    has_files = any(not d.get("lost") and not d.get("absent") for d in r.data().get("directories", []))
    if has_files and not r.machine.exists(move.root):
        yield f"{move.root} is missing. Mount its disk, or finish the removal of the agent that had it."

    target = r.other_agents().get(move.target_name)
    if not target:
        yield f"{move.target_name}, to which its shared directories are moving, is not in service."
    if not target or r.options.even_if_blocked:
        return

    configs = [task["assignedTask"]["task"] for task in shared_directories.storage_tasks(r.cluster.here, r.name)]

    # The target's disk must also take the volumes of those jobs, beside its own idle ones.
    volumes = [v for v in r.volumes() if is_current(v) and follows_storage(r, v)]
    volumes += [v for v in r.data()["volumes"] if v["host"] == move.target_name and "taskId" not in v]
    amounts = [amount for config in configs for amount in config["resources"]]
    amounts += [{"diskMb": volume["sizeMb"]} for volume in volumes]
    for field, resource in ("numCpus", "cpus"), ("ramMb", "ramMb"), ("diskMb", "diskMb"):
        needed = sum(amount.get(field, 0) for amount in amounts)
        if needed > free(target, resource):
            yield (f"its jobs with `storage` need {needed:g} {resource}, and {move.target_name} has "
                   f"{free(target, resource):g} free. Make room there, or choose another agent with --to.")
    for config in configs:
        if excludes_host(config, move.target_name):
            yield f"{job_text(config['job'])} has `storage`, and its `where` excludes {move.target_name}."


# ---------------- a dead agent's data ----------------

def holds_storage(r: Removal) -> bool:
    """A dead agent may be a server too, whose settings cannot be read."""
    servers = [server for server in r.cluster.servers() if server is r.cluster.here or server is not r.machine]
    return any(shared_directories.site_of(server)[1] == r.name for server in servers)


def has_storage_files(r: Removal, agent: str) -> bool:
    root = shared_directories.root_of(r.cluster.here)
    return bool(r.cluster.machine(agent).sh('[[ ! -d $1 ]] || find "$1" ! -type d -print -quit', root))


def stale_storage(r: Removal) -> Iterator[str]:
    """Jobs would start on what the next agent has kept from an earlier time, and backups would copy that."""
    if has_storage_files(r, r.options.to):
        yield (f"{shared_directories.root_of(r.cluster.here)} has files already. Move them away, or give "
               "--even-if-blocked if they are the present ones.")


def mark_lost(r: Removal, abort: list[str], is_blocked: Callable[[], bool], **names: object) -> None:
    """A transfer with the dead agent can only fail. The scheduler refuses until it has heard of the tasks' end."""
    def attempt() -> bool:
        if is_blocked():
            client.attempt(r.cluster.here, "aurora", "volume", "abort", *abort)
        r.call("markDataLost", **names)
        return True

    wait_until("the scheduler awaits that data", attempt)


def lose_directories(r: Removal) -> None:
    for directory in r.data().get("directories", []):
        if not directory.get("lost") and not directory.get("absent"):
            mark_lost(r, ["--shared", job_text(directory["key"])], lambda: True, job=directory["key"], shared=True)


def lose_volumes(r: Removal) -> None:
    def is_at_an_end(volume: Any) -> bool:
        return any(volume["id"] in (t.get("sourceId"), t.get("targetId")) and t["phase"] not in ENDED
                   for t in r.data().get("transfers", []))

    for volume in r.volumes():
        mark_lost(r, [instance_text(volume)], partial(is_at_an_end, volume), job=volume["job"], volumeId=volume["id"])


def print_awaited(r: Removal) -> None:
    data = r.data()
    names = [instance_text(volume) for volume in data["volumes"] if volume.get("lost")]
    names += [f"--shared {job_text(d['key'])}" for d in data.get("directories", []) if d.get("lost")]
    if names:
        say("The tasks of this data wait for it. `aurora volume delete` gives it up, and these commands restore it:")
    for name in names:
        say(f"  aurora volume restore {name}")


# ---------------- the agent ----------------

def identity_problems(r: Removal) -> Iterator[str]:
    """A machine keeps this directory after its removal, so the command can be repeated."""
    if not r.machine.exists(MESOS_SETTINGS) or not r.machine.exists(f"{work_dir_of(r.machine)}/agent/meta/slaves"):
        yield f"it has never run an agent, and only has the name {r.name}. If that agent is gone for good, add --dead."


def agent_problems(r: Removal) -> Iterator[str]:
    if not r.is_known(r.name):
        yield f"the cluster has no agent {r.name}. `aurora agent list` has their names."
    if r.options.to and r.options.to not in r.other_agents():
        yield f"--to must name another agent that is in service (got {r.options.to})."
    if not r.options.dead:
        yield from fitness.same_cluster(r.cluster, r.machine)
        yield from identity_problems(r)
    elif r.cluster.agents().get(r.name):
        yield "it is connected to Mesos. Leave out --dead."
    elif holds_storage(r) and not r.options.to:
        yield "it has the shared directories. Name their next agent with --to, and restore them afterwards."


def task_problems(r: Removal, move: Move | None) -> Iterator[str]:
    # The tasks of an agent that is not connected may go on writing, whatever the scheduler believes.
    if (move or r.volumes()) and not r.cluster.agents().get(r.name):
        yield f"its data can move only while it is connected to Mesos. Start {AGENT}."
    if r.options.even_if_blocked:
        return

    with_storage = shared_directories.storage_tasks(r.cluster.here, r.name) if move else []
    following = {job_text(task["assignedTask"]["task"]["job"]) for task in with_storage}
    for pinned in r.call("getPinnedInstances", hosts=[r.name])["pinnedInstancesResult"]["instances"]:
        if pinned.get("blocksDrain") and job_text(pinned["job"]) not in following:
            yield f"{instance_text(pinned)} cannot move: {pinned['reason']}. To stop it anyway, add --even-if-blocked."


def drain(r: Removal) -> None:
    """The client gets the terminal: it lists the harms, asks for consent, and says what the drain waits for."""
    words = ["--even-if-blocked"] if r.options.even_if_blocked or r.options.dead else []
    if r.options.yes or r.options.dead:  # --dead states that the tasks there are gone
        words.append("--yes")
    if r.options.dead:
        words.append("--detach")
    command = r.cluster.here.command_line(*bash(client.AS_OPERATOR, "aurora", "agent", "drain", *words, r.name))
    if subprocess.run(command, check=False).returncode:
        raise Failure("the drain has not completed. Run this command again.")


def ban(r: Removal) -> None:
    """The master forgets the agent now, and rejects its id from then on."""
    for agent in r.agents():
        if agent["host"] == r.name:
            request = {"type": "MARK_AGENT_GONE", "mark_agent_gone": {"agent_id": {"value": agent["id"]}}}
            r.cluster.here.run("curl", "-sSfL", "--max-time", "60", "-K", f"/run/{MASTER}/curlrc",
                               "-H", "Content-Type: application/json", "--data-binary", json.dumps(request),
                               f"https://{r.cluster.ip}:{MASTER_PORT}/api/v1")


def token_steps(r: Removal) -> Iterator[Step]:
    if r.options.dead:
        hosts = [host for name in (r.name, r.machine.name) for host in (name, name.partition(".")[0])]
    else:
        hosts = [r.name, r.machine.run("uname", "-n")]  # a stored token may be named after either
    tokens = {t["name"]: t["state"] for t in r.call("listTokens")["tokensResult"]["tokens"]}
    name = next((name for host in hosts if (name := addresses.token_name(host)) in tokens), "")
    if name:
        yield Step(r.cluster.here, f"revoke the token {name}",
                   lambda: client.aurora(r.cluster.here, "token", "revoke", name), lambda: tokens[name] != "VALID")
    elif addresses.present_range(r.cluster.here):
        say(f"No token is named after {r.name}. If `aurora token list` has one for it, revoke that.")


def erase_credentials(r: Removal) -> None:
    """Without its old id, the machine can be added again. A server keeps the bundle, which it gives to new agents."""
    work_dir = work_dir_of(r.machine)
    paths = [f"{work_dir}/agent/meta/slaves/latest", addresses.TOKEN, f"/run/{AGENT}"]
    if not r.machine.exists(f"{BUNDLES}/scheduler") and not r.machine.exists(f"{BUNDLES}/master"):
        paths += [BUNDLE, f"{work_dir}/locked"]
    r.machine.run("rm", "-rf", "--one-file-system", "--", *paths)


def steps(r: Removal, move: Move | None) -> Iterator[Step]:
    here = r.cluster.here
    failing = find_failing(r, move)
    if move:
        yield from move.steps()
    if move or has_begun_move(r):
        yield from states.end_steps(r.cluster.servers(), SUBCOMMAND)
    yield from volume_steps(r, failing)

    # The host stays drained, so that its absence is no problem. add-agent activates it.
    yield Step(r.machine, "drain it", lambda: drain(r))
    yield Step(r.machine, "confirm that it has no volume left", lambda: confirm_empty(r))
    yield Step(r.machine, "stop and disable the agent's services", lambda: r.machine.sh(STOP, *UNITS))
    yield Step(here, f"tell Mesos that {r.name} is gone", lambda: ban(r))
    yield from token_steps(r)
    yield Step(r.machine, "erase the agent's credentials", lambda: erase_credentials(r))


def dead_steps(r: Removal) -> Iterator[Step]:
    """The data is awaited before its tasks could start anywhere else."""
    here = r.cluster.here
    directory, holder = shared_directories.site_of(here)
    is_holder, was_moving = holds_storage(r), has_begun_move(r)
    yield Step(r.machine, "drain it", lambda: drain(r))
    yield Step(here, f"tell Mesos that {r.name} is gone", lambda: ban(r))
    yield Step(r.machine, "mark its volumes as lost", partial(lose_volumes, r), lambda: not r.volumes())

    # The next agent has files only if their move was complete, or if --even-if-blocked calls them the present ones.
    heir = r.options.to if is_holder else holder
    if (is_holder or was_moving) and not has_storage_files(r, heir):
        yield Step(r.machine, "mark the shared directories as lost", partial(lose_directories, r))
        yield from Move(r.cluster, directory, r.machine, r.name, r.cluster.machine(heir), heir).give_up_steps()
    if is_holder or r.options.to == holder:
        yield from shared_directories.setting_steps(r.cluster, directory, r.options.to)
    if is_holder or was_moving:
        yield from states.end_steps(r.cluster.servers(), SUBCOMMAND)
    yield from token_steps(r)


def server_checks(cluster: Cluster) -> dict[Machine, list[Iterator[str]]]:
    """All servers get another -shared_storage."""
    return {s: [fitness.needed_server(s), shared_directories.server_problems(s)] for s in cluster.servers()}


def remove_dead(r: Removal) -> None:
    checks.require({r.machine: [agent_problems(r)]})
    if holds_storage(r):
        checks.require(server_checks(r.cluster))
    if holds_storage(r) and not r.options.even_if_blocked:
        checks.require({r.cluster.machine(r.options.to): [stale_storage(r)]})

    perform(dead_steps(r), r.options.dry_run)
    if not r.options.dry_run:
        print_awaited(r)


def remove_living(r: Removal) -> None:
    checks.require({r.machine: [agent_problems(r)]})
    move = plan_move(r)
    found = {r.machine: [task_problems(r, move), volume_problems(r, move), account_problems(r)]}
    if move:
        found[r.machine].append(storage_problems(r, move))
        found[move.target] = [move.target_problems()]
        for server, its_checks in server_checks(r.cluster).items():
            found.setdefault(server, []).extend(its_checks)
    checks.require(found)
    perform(steps(r, move), r.options.dry_run)


def run(options: argparse.Namespace) -> None:
    cluster = Cluster()
    checks.require({cluster.here: [cluster_problems(cluster)]})
    checks.require({s: [fitness.no_other_run(s)] for s in cluster.servers() if s.is_reachable()})
    machine = cluster.machine(options.host)
    try:
        name = options.host.rpartition("@")[2] if options.dead else addresses.name_in_mesos(machine)
    except Failure as e:
        raise Failure(f"{e}\nIf the machine is gone for good, add --dead.") from None
    options.to = options.to and addresses.name_in_mesos(cluster.machine(options.to))

    r = Removal(cluster, machine, name, options)
    if options.dead:
        remove_dead(replace(r, name=name_of_dead(r)))
    else:
        remove_living(r)
    if options.dry_run:
        return

    if machine in cluster.servers():
        say(f"\n{machine.name} is no longer an agent, but is still one of the cluster's servers.")
    else:
        say(f"\n{name} is no longer an agent. Its disk still has sandboxes and any old shared directories, and had "
            "the credentials that all agents share. Erase it, or run `aurora-setup rotate-credentials`.")
