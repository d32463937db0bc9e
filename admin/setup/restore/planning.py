"""Chooses what a restore brings back, and shows it."""
import argparse
import json
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from ..base import paths
from ..base.machine import Failure, Machine
from ..base.steps import say
from ..features import closed
from . import offsite_copies, old_agents, old_settings, unix_accounts
from .offsite_copies import STATE, Copy, Repository, State, choose_state, is_directory, newest_data, states_like
from .old_agents import Survivors


@dataclass(frozen=True)
class Plan:
    copy: Copy  # of the state
    state: State
    summary: dict[str, Any]  # from `log verify-backup`
    data: dict[str, Copy | None]  # all that is or will be awaited
    is_resumed: bool  # the state is back already
    copies: list[Copy]  # all that the options allow
    survivors: Survivors

    @property
    def roles(self) -> set[str]:
        """Those that had Unix accounts."""
        all_roles = {*self.summary["roles"], *(name.partition("/")[0] for name in self.data)}
        known = all_roles & unix_accounts.of_state(self.state).keys()
        if unix_accounts.has_accounts_of_tasks(self.state):
            return known
        return known | set(self.summary["unix_roles"])


def release_of(text: str) -> list[int]:
    return [int(part) for part in text.split("-")[0].split(".")[:2] if part.isdigit()]


def check_release(machine: Machine, copy: Copy) -> None:
    """An older scheduler would drop what it does not know."""
    ours, theirs = machine.run("aurora-scheduler", "--version").split()[-1], copy.tags.get("release", "")
    if release_of(ours) < release_of(theirs):
        raise Failure(f"the copy is of release {theirs}, and this machine has {ours}. Install the newer packages.")


def verify(machine: Machine, state: State, directory: str) -> Any:
    path = Path(directory, "backup")
    path.write_bytes(state.backup)
    report = machine.attempt("aurora-scheduler", "log", "verify-backup", f"--backup={path}")
    path.unlink()
    return json.loads(machine.checked("verifying the copy of the state (--at chooses an older one)", report))


def choose(copies: list[Copy], options: argparse.Namespace, cluster: str) -> Copy:
    newest = choose_state([copy for copy in copies if options.generation in (None, copy.generation)], cluster)
    if not options.state_at:
        return newest
    return choose_state([copy for copy in states_like(copies, newest) if copy.time_ms <= options.state_at], cluster)


def make(repository: Repository, options: argparse.Namespace, begun: dict[str, Any], directory: str,
         is_on_mesos: bool) -> Plan:
    """begun: the struct Restore that the scheduler has, if any."""
    if begun and not begun["cluster"].startswith(options.cluster):
        raise Failure(f"this cluster has been restored from {begun['cluster']}, which is not that of --cluster")

    everything = repository.copies()
    until_ms = options.at or begun.get("untilMs")
    copies = [copy for copy in everything if not until_ms or copy.time_ms <= until_ms]
    if begun and not any(copy.cluster == begun["cluster"] for copy in everything):
        raise Failure("this cluster has been restored from another repository, and is never overwritten")

    # During a rehearsal, the original cluster may remove the copy that it began with.
    chosen = next((copy for copy in everything if copy.id == begun.get("copyId")), None)
    chosen = chosen or choose(copies, options, begun.get("cluster", options.cluster))
    check_release(repository.machine, chosen)
    state = repository.state(chosen)
    summary = verify(repository.machine, state, directory)

    # Data that the state does not know is awaited too if it is newer than the state. Older data was deleted.
    names = {*summary["data"], *(name for name, copy in newest_data(copies, chosen).items() if copy.time > chosen.time)}
    newest = newest_data([copy for copy in copies if not copy.lacks], chosen)
    survivors = old_agents.NONE
    if begun:
        names = set(begun["awaited"])
    elif not options.rehearse:
        survivors = old_agents.find(state, summary, is_on_mesos)
    data = {name: newest.get(name) for name in sorted(names) if not survivors.have(name)}
    return Plan(chosen, state, summary, data, bool(begun), copies, survivors)


def age(time: datetime) -> str:
    minutes = int((datetime.now().astimezone() - time).total_seconds() / 60)
    if minutes < 0:
        return "in the future"
    if minutes < 120:
        return f"{minutes} min"
    return f"{minutes // 60} hours" if minutes < 48 * 60 else f"{minutes // (24 * 60)} days"


def title(name: str) -> str:
    if name == STATE:
        return name
    return f"shared directory {name}" if is_directory(name) else f"volume {name}"


def show_survivors(plan: Plan) -> None:
    if not plan.survivors.agents:
        return
    say(f"These agents have survived, and join with their tasks: {', '.join(plan.survivors.agents)}.")
    for name in filter(plan.survivors.have, plan.summary["data"]):
        say(f"  The {title(name)} stays as it is there.")


def show_passed_over(plan: Plan) -> None:
    copies = offsite_copies.passed_over(plan.copies, plan.copy, plan.data)

    # Once the state is back, the newest copies of it are this cluster's own.
    copies = [copy for copy in copies if copy.name in plan.data or not plan.is_resumed]
    if not copies:
        return
    say(f"This is generation {plan.copy.generation}: each restore begins one. These newer copies are passed over:")
    for copy in copies:
        say(f"  {title(copy.name)}: {copy.id[:8]} of generation {copy.generation}, {copy.time:%F %T %z}")
    say("A replaced server has made them, or a restore has avoided them. --generation chooses another one.")


def show_incomplete(plan: Plan) -> None:
    """An incomplete copy is restored only by its id."""
    for name, copy in newest_data(plan.copies, plan.copy).items():
        if copy.lacks and name in plan.data:
            say(f"WARNING: the copy of the {title(name)} from {copy.time:%F %T %z} is passed over: it lacks "
                f"{copy.lacks}.")
            shared = "--shared " if is_directory(name) else ""
            say(f"  To take it afterwards: `aurora volume restore --stop --id {copy.id[:8]} {shared}{name}`.")


def newer_than_data(plan: Plan) -> dict[str, list[dict[str, Any]]]:
    """For each volume, the changes in its role or environment that the state has and its copy lacks."""
    found = {name: [change for change in plan.summary["changes"]
                    if name.startswith(f"{change['scope']}/") and change["ended_ms"] > copy.time_ms]
             for name, copy in plan.data.items() if copy and not is_directory(name)}
    return {name: sorted(changes, key=lambda change: change["ended_ms"]) for name, changes in found.items() if changes}


def show_newer_than_data(plan: Plan) -> None:
    found = newer_than_data(plan)
    if not found:
        return
    for name, changes in found.items():
        say(f"WARNING: the state is ahead of the {title(name)}. Since that was copied:")
        for change in changes:
            say(f"  {datetime.fromtimestamp(change['ended_ms'] / 1000).astimezone():%F %T %z}  {change['what']}")
    say("`aurora job run` with an application's file repeats its batch jobs. The data may expect the earlier secrets.")

    # --state-at takes whole seconds.
    first_secs = min(change["began_ms"] for changes in found.values() for change in changes) // 1000
    earlier = [copy for copy in states_like(plan.copies, plan.copy) if copy.time_ms // 1000 < first_secs]
    if earlier and not plan.is_resumed:
        say(f"For the state from before these changes, give --state-at {earlier[-1].time:%FT%T%z}")


def loaded_copies(plan: Plan) -> dict[str, Copy | None]:
    """For each volume whose dumps have failed their last rehearsal, the last one that has passed."""
    found = {}
    for volume in plan.summary["unloadable"]:
        chosen = plan.data.get(volume["name"])
        loaded = next((copy for copy in plan.copies if copy.id.startswith(volume.get("loaded", "none"))), None)
        if chosen and chosen != loaded:
            found[volume["name"]] = loaded
    return found


def advice_on_dump(name: str, loaded: Copy | None) -> str:
    if not loaded:
        return f"None of its dumps is known to load. `aurora volume export --offsite {name} FILE` gets one to edit."
    return (f"The last dump that has loaded is from {loaded.time:%F %T %z}: "
            f"`aurora volume restore --id {loaded.id[:8]} {name}`.")


def show(machine: Machine, plan: Plan, is_rehearsal: bool, has_network: bool) -> None:
    parts: dict[str, Copy | None] = {"state (already restored)" if plan.is_resumed else "state and settings": plan.copy}
    parts |= {title(name): copy for name, copy in plan.data.items()}
    width = max(map(len, parts))
    say(f"Cluster {plan.copy.tags.get('name')} ({plan.copy.cluster}). Jobs: {plan.copy.tags.get('jobs')}.")
    say(f"{'PART':{width}}  {'COPIED':25}  AGE")
    for part, copy in parts.items():
        say(f"{part:{width}}  " + (f"{copy.time:%F %T %z}  {age(copy.time)}" if copy else "NO COPY"))
    say()

    show_survivors(plan)
    show_passed_over(plan)
    show_incomplete(plan)
    show_newer_than_data(plan)
    for name, loaded in loaded_copies(plan).items():
        say(f"WARNING: a dump of the {title(name)} has failed its last rehearsal, so the newest may not load either.")
        say(f"  {advice_on_dump(name, loaded)}")
    if runs := plan.summary["active_runs"]:
        say(f"These jobs had a run in progress, which is not repeated: {', '.join(sorted(runs))}.")
    if None in plan.data.values():
        say("Tasks whose data has no copy will wait until you import it or give it up.")
    if plan.is_resumed:
        return
    if names := old_settings.left_out(machine, plan.state, is_rehearsal):
        say(f"These settings are not restored: {', '.join(names)}.")
    if closed.is_closed(machine) and plan.state.flags.get(closed.FLAG, "false") == "false":
        say("The old environments were open, and these stay closed. Calls between them need `allow`, or `aurora-setup "
            "init --closed-environments=off`.")
    if not is_rehearsal and (ports := old_settings.old_variable(plan.state, paths.LOCAL_SETTINGS, "OPEN_PORTS")):
        say(f"The old server had opened the ports {ports} to all machines. Unless this one is a server already, it "
            "does too.")
    if plan.summary["active_updates"]:
        say("Updates that were in progress come back paused: see `aurora status`.")
    if has_network:
        say("The services will start with their real secrets, and can reach whatever this machine can.")
    elif is_rehearsal:
        say("The services will start with their real secrets, but cannot call other machines.")
    elif not plan.survivors.agents:
        say("If the old cluster still runs, each job will run twice. To practice, give --rehearse.")
