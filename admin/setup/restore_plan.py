"""Chooses what a restore brings back, and shows it."""
import argparse
import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from . import restore_settings
from .machine import Failure, Machine
from .restore_copies import Copy, Repository, State, choose_state, is_directory, newest_data
from .steps import say


@dataclass(frozen=True)
class Plan:
    copy: Copy  # of the state
    state: State
    summary: dict[str, Any]  # from `log verify-backup`
    data: dict[str, Copy | None]  # all that is or will be awaited
    is_resumed: bool  # the state is back already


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


def make(repository: Repository, options: argparse.Namespace, begun: dict[str, Any], directory: str) -> Plan:
    """begun: the struct Restore that the scheduler has, if any."""
    if begun and not begun["cluster"].startswith(options.cluster):
        raise Failure(f"this cluster has been restored from {begun['cluster']}, which is not that of --cluster")

    everything = repository.copies()
    until_ms = options.at or begun.get("untilMs")
    copies = [copy for copy in everything if not until_ms or copy.time.timestamp() * 1000 <= until_ms]
    if begun and not any(copy.cluster == begun["cluster"] for copy in everything):
        raise Failure("this cluster has been restored from another repository, and is never overwritten")

    # During a rehearsal, the original cluster may remove the copy that it began with.
    chosen = next((copy for copy in everything if copy.id == begun.get("copyId")), None)
    chosen = chosen or choose_state(copies, begun.get("cluster", options.cluster))
    check_release(repository.machine, chosen)
    state = repository.state(chosen)
    summary = verify(repository.machine, state, directory)

    # Data that the state does not know is awaited too if it is newer than the state. Older data was deleted.
    newest = newest_data(copies, chosen.cluster)
    names = {*summary["data"], *(name for name, copy in newest.items() if copy.time > chosen.time)}
    if begun:
        names = set(begun["awaited"])
    return Plan(chosen, state, summary, {name: newest.get(name) for name in sorted(names)}, bool(begun))


def age(time: datetime) -> str:
    minutes = int((datetime.now().astimezone() - time).total_seconds() / 60)
    if minutes < 0:
        return "in the future"
    if minutes < 120:
        return f"{minutes} min"
    return f"{minutes // 60} hours" if minutes < 48 * 60 else f"{minutes // (24 * 60)} days"


def title(name: str) -> str:
    return f"shared directory {name}" if is_directory(name) else f"volume {name}"


def account_advice(data: Iterable[str], old_passwd: str, new_passwd: str) -> Iterator[str]:
    """Files keep their numeric owners, so a role with data needs the id that it had."""
    old, new = (dict(re.findall(r"(?m)^([^:\n]+):[^:\n]*:(\d+):", text)) for text in (old_passwd, new_passwd))
    for role in sorted({name.partition("/")[0] for name in data} & old.keys()):
        if new.get(role) == old[role]:
            continue
        command = "usermod" if role in new else "useradd -r -s /usr/sbin/nologin"
        yield (f"WARNING: the files of {role} belong to user id {old[role]}. Where its commands run, type: "
               f"sudo {command} -u {old[role]} {role}")


def show_accounts(machine: Machine, plan: Plan) -> None:
    old_passwd = restore_settings.old_text(plan.state, "/etc/passwd")
    for line in account_advice(plan.data, old_passwd, machine.run("getent", "passwd")):
        say(line)


def show(machine: Machine, plan: Plan, is_rehearsal: bool) -> None:
    parts: dict[str, Copy | None] = {"state (already restored)" if plan.is_resumed else "state and settings": plan.copy}
    parts |= {title(name): copy for name, copy in plan.data.items()}
    width = max(map(len, parts))
    say(f"Cluster {plan.copy.tags.get('name')} ({plan.copy.cluster}). Jobs: {plan.copy.tags.get('jobs')}.")
    say(f"{'PART':{width}}  {'COPIED':25}  AGE")
    for part, copy in parts.items():
        say(f"{part:{width}}  " + (f"{copy.time:%F %T %z}  {age(copy.time)}" if copy else "NO COPY"))
    say()

    show_accounts(machine, plan)
    if None in plan.data.values():
        say("Tasks whose data has no copy will wait until you import it or give it up.")
    if plan.is_resumed:
        return
    if names := restore_settings.left_out(machine, plan.state, is_rehearsal):
        say(f"These settings are not restored: {', '.join(names)}.")
    if plan.summary["active_updates"]:
        say("Updates that were in progress come back paused: see `aurora status`.")
    if is_rehearsal:
        say("The services will start with their real secrets, and can reach whatever this machine can.")
    else:
        say("If the old cluster still runs, each job will run twice. To practice, give --rehearse.")
