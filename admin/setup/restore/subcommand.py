"""Bring a cluster back from its off-site copy, onto this machine or onto a cluster without jobs."""
import argparse
import os
import sys
import tempfile
from collections.abc import Iterator, Sequence
from functools import partial

from .. import server
from ..base import checks, client, credentials, paths, services, settings
from ..base.machine import Failure, Machine
from ..base.steps import Step, file_step, perform, say
from ..base.times import time_ms
from ..cluster import add_servers
from ..cluster.inventory import Cluster
from ..features import addresses, common
from . import calls, drill, export_owners, old_agents, old_settings, planning, unix_accounts
from .offsite_copies import Copy, Repository, states_like
from .planning import Plan, title
from .unix_accounts import Ids


def add_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("offsite", type=common.offsite_content, metavar="FILE", help="the old cluster's file of variables for restic")
    add("--rehearse", action="store_true",
        help="the old cluster still runs: write no copy, start no cron run, order no certificate, notify nobody")
    add("--with-network", action="store_true", help="let the tasks of a rehearsal call other machines")
    add("--at", type=time_ms, metavar="TIME", help="use no copy that is newer than this day or time")
    add("--state-at", type=time_ms, metavar="TIME", help="the same for the state alone, so that it matches the data")
    add("--generation", type=int, metavar="NUMBER", help="which one, if not the newest: each restore begins one")
    add("--wait", type=int, default=300, metavar="SECONDS", help="for the services to become available (default: 300)")
    add("--cluster", default="", metavar="ID", help="which one, if the repository has several")
    add("--yes", action="store_true", help="do not ask for confirmation")


# ---------------- checks ----------------

def is_on_mesos(machine: Machine) -> bool:
    return bool(settings.read(machine, paths.MESOS_SETTINGS).get("IP")) and not server.is_server(machine)


def problems(status: calls.Status, is_rehearsal: bool) -> Iterator[str]:
    if not status.restore:
        if status.obstacle:
            yield f"{status.obstacle} A restore never overwrites them. Use new machines."
    elif status.restore.get("rehearsal") and not is_rehearsal:
        yield "this is a rehearsal. Continue it with --rehearse, or restore onto new machines."
    elif is_rehearsal and not status.restore.get("rehearsal"):
        yield "this cluster has been restored without --rehearse. Rehearse on new machines."


def rehearsal_problems(machine: Machine) -> Iterator[str]:
    for name in sorted(settings.flags(machine).keys() & old_settings.OUTWARD):
        yield f"a rehearsal must not have -{name}. Remove it from {paths.OWN_FLAGS} or {paths.SCHEDULER_SETTINGS}."


def confirm() -> None:
    if not sys.stdin.isatty():
        raise Failure("nothing was changed. Without a terminal, confirm with --yes.")
    print("Restore this? [y/N] ", end="", flush=True)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise Failure("nothing was changed")


# ---------------- steps ----------------

def backup_path(machine: Machine) -> str:
    """The file exists from the first change to a scheduler until its state is restored."""
    directory = settings.read(machine, paths.SCHEDULER_SETTINGS).get("BACKUP_DIR")
    directory = directory or settings.flags(machine).get("backup_dir")
    if not directory:
        raise Failure(f"a restore needs BACKUP_DIR in {paths.SCHEDULER_SETTINGS} on {machine.name}")
    return f"{directory}/{calls.BACKUP_NAME}"


def restart_step(machine: Machine) -> Step:
    reads = [*common.SCHEDULER_READS, old_settings.key_path(machine)]
    return services.start_step(machine, "aurora-scheduler", reads)


def server_steps(machine: Machine, plan: Plan, is_rehearsal: bool) -> Iterator[Step]:
    local_settings = old_settings.local_settings(plan.state, settings.read(machine, paths.LOCAL_SETTINGS),
                                                     is_rehearsal)
    if local_settings and not server.is_server(machine):
        yield file_step(machine, paths.LOCAL_SETTINGS, local_settings, 0o644)
    yield from server.configure_steps(machine)
    yield from server.start_steps(machine)


def bundle_steps(schedulers: Sequence[Machine]) -> Iterator[Step]:
    """All schedulers begin to use this machine's bundle, and so accept the same password."""
    local = schedulers[0]
    for machine in schedulers[1:]:
        yield file_step(machine, paths.SCHEDULER_BUNDLE, lambda: local.read(paths.SCHEDULER_BUNDLE) or b"")
    yield from map(restart_step, schedulers)


def state_steps(schedulers: Sequence[Machine], plan: Plan, options: argparse.Namespace) -> Iterator[Step]:
    local = schedulers[0]
    for machine in schedulers:
        yield file_step(machine, backup_path(machine), plan.state.backup, owner="aurora")
        yield from old_settings.steps(machine, plan.state, options.rehearse)
    yield from old_agents.storage_steps(plan.survivors, schedulers)
    yield from old_settings.login_steps(local, plan.state)
    yield from bundle_steps(schedulers)

    hosts = Cluster().server_names() if is_on_mesos(local) else [local.name]
    yield credentials.login_step(hosts)
    for machine in schedulers[1:]:
        yield add_servers.login_step(machine, hosts)

    yield from addresses.restored_steps(local)
    if plan.survivors.agents:
        yield from old_agents.join_steps(plan.survivors)
    yield Step(local, "restore the state", partial(commit_state, local, plan, options))


def commit_state(local: Machine, plan: Plan, options: argparse.Namespace) -> None:
    restore = {"copyId": plan.copy.id, "cluster": plan.copy.cluster, "rehearsal": options.rehearse,
               "awaited": list(plan.data)}
    if options.at:
        restore["untilMs"] = options.at
    if is_on_mesos(local) and old_agents.was_on_mesos(plan.state) and not options.rehearse:
        restore |= old_agents.as_fields(plan.survivors, plan.summary["framework_id"])
    calls.commit_state(local, restore)


def old_owner(local: Machine, plan: Plan, repository: Repository, copy: Copy, new: Ids) -> Ids | None:
    # A copy of an earlier generation has the ids of an earlier machine.
    earlier = states_like(plan.copies, copy) if copy.generation != plan.copy.generation else []
    state = repository.state(earlier[-1]) if earlier else plan.state
    if unix_accounts.has_accounts_of_tasks(state):
        return unix_accounts.of_state(state).get(copy.name.partition("/")[0])
    return export_owners.download_owner(local.command_line(*repository.dump_command(copy)), new)


def changed_owners(local: Machine, agents: Sequence[Machine], plan: Plan, repository: Repository,
                   copy: Copy) -> tuple[Ids, Ids] | None:
    """The ids that the role has in the copy and on the agents, if the files must follow."""
    # The job itself writes the files of a dump.
    if "dump" in copy.tags:
        return None

    # The owners of an image's files are the image's. Of data that the state does not know, the kind is unknown.
    is_for_docker = any(data.get("forDocker") for data in calls.find_data(local, copy.name))
    if is_for_docker or copy.name not in plan.summary["data"]:
        return None

    role = copy.name.partition("/")[0]
    accounts = unix_accounts.find_all(agents, role)
    if len(accounts) > 1:
        say(f"  WARNING: the account {role} has different ids on the agents, so the files keep their numeric owners")
    if len(accounts) != 1:
        return None

    new = accounts.pop()
    old = old_owner(local, plan, repository, copy, new)
    return (old, new) if old and old != new else None


def is_left_over(local: Machine, plan: Plan, name: str) -> bool:
    """Whether the state has kept this volume after its job was gone."""
    return name in plan.summary["data"] and calls.lacks_job(local, name)


def restore_data(local: Machine, agents: Sequence[Machine], plan: Plan, repository: Repository, copy: Copy) -> None:
    if is_left_over(local, plan, copy.name) or not calls.prepare_import(local, copy.name):
        return
    try:
        owners = changed_owners(local, agents, plan, repository, copy)
    except Failure as e:
        # Like a failed import, this leaves the data awaited, and lets the other data come back.
        say(f"  {e}")
        return
    if owners:
        old, new = owners
        say(f"  the files of {old.user}:{old.group} go to the role's account here, {new.user}:{new.group}")
    calls.import_data(local, copy.name, copy.size_mb, repository.dump_command(copy), owners)


def data_steps(schedulers: Sequence[Machine], agents: Sequence[Machine], plan: Plan,
               repository: Repository) -> Iterator[Step]:
    for machine in schedulers:
        path = backup_path(machine)
        yield Step(machine, f"remove {path}", partial(machine.run, "rm", "-f", path))
    for name, copy in plan.data.items():
        if copy:
            yield Step(schedulers[0], f"restore the {title(name)}",
                       partial(restore_data, schedulers[0], agents, plan, repository, copy))


def offsite_steps(schedulers: Sequence[Machine], content: bytes) -> Iterator[Step]:
    """A scheduler that has a repository keeps it."""
    for machine in schedulers:
        if "offsite_file" not in settings.flags(machine):
            yield file_step(machine, paths.OFFSITE_FILE, content, owner="aurora")
            yield settings.flags_step(machine, {"offsite_file": paths.OFFSITE_FILE})
        yield restart_step(machine)
        yield client.ready_step(machine)


def user_steps(schedulers: Sequence[Machine], plan: Plan) -> Iterator[Step]:
    if flags := old_settings.user_flags(plan.state):
        for machine in schedulers:
            yield old_settings.flags_step(machine, "the users", flags)
        yield from map(restart_step, schedulers)


# ---------------- the whole ----------------

def report(plan: Plan, missing: list[str], left_over: list[str], unavailable: dict[str, str]) -> None:
    say()
    say("Tokens and logins are as they were in the copy. Revoke again what you have revoked since.")
    say("The tokens of the old edges are revoked. An edge that has survived needs a new one.")
    if unavailable:
        lines = [f"  {job}: {why}" for job, why in sorted(unavailable.items())]
        raise Failure("\n".join(["the state and the data are back, but these services are not available:", *lines,
                                 "`aurora job status` tells more."]))
    if not missing:
        say(f"Everything {'else ' * bool(left_over)}is restored, and the services are available.")
        return

    lines = ["this data is not back, and its tasks wait:"]
    loaded = planning.loaded_copies(plan)
    for name in missing:
        why = "its import has failed; correct that, and run this again" if plan.data.get(name) else "it has no copy"
        lines.append(f"  {title(name)}: {why}")
        if name in loaded:
            lines.append(f"    {planning.advice_on_dump(name, loaded[name])}")
    lines.append("`aurora volume import` takes a copy of your own. After `aurora volume delete`, tasks start empty.")
    raise Failure("\n".join(lines))


def find_status(machine: Machine, is_mesos: bool) -> calls.Status:
    """Blank if there is no scheduler to ask yet, or if an interrupted run has left it with another password."""
    if is_mesos and not machine.exists(backup_path(machine)):
        return calls.await_status(machine)
    try:
        return calls.status(machine)
    except Failure:
        return calls.Status({}, "")


def drill_steps(agents: Sequence[Machine], plan: Plan, options: argparse.Namespace) -> Iterator[Step]:
    if options.with_network:
        return drill.opening_steps(agents)
    if not is_on_mesos(Machine()):
        return drill.closing_steps(agents, plan.roles, [])

    # An agent that ssh does not reach would run its tasks with a network.
    cluster = Cluster()
    agents = addresses.agents_of(cluster)
    members = sorted({cluster.address_of(machine) for machine in (*cluster.servers(), *agents)})
    return drill.closing_steps(agents, plan.roles, members)


def restore(local: Machine, repository: Repository, options: argparse.Namespace, directory: str) -> None:
    is_mesos = is_on_mesos(local)
    schedulers = [local, *Cluster().servers()[1:]] if is_mesos else [local]
    status = find_status(local, is_mesos)

    found = {machine: [checks.programs(machine, {"restic": "restic"})] for machine in schedulers}

    # An interrupted run may have admitted survivors. Their volumes are no obstacle, and only the plan knows them.
    if status.restore or not is_mesos or not local.exists(backup_path(local)):
        found[local].append(problems(status, options.rehearse))
    if not is_mesos and not server.is_server(local):
        found[local].append(server.problems(local))
    if options.rehearse:
        for machine in schedulers:
            found[machine].append(rehearsal_problems(machine))
    checks.require(found)

    plan = planning.make(repository, options, status.restore, directory, is_mesos)
    old_agents.check(plan.survivors, plan.state, is_mesos)
    planning.show(local, plan, options.rehearse, options.with_network)
    if not options.dry_run and not options.yes:
        confirm()

    if not plan.is_resumed and not is_mesos:
        perform(server_steps(local, plan, options.rehearse), options.dry_run)
    elif not plan.is_resumed and local.exists(backup_path(local)):
        perform(bundle_steps(schedulers), options.dry_run)

    # Ask again before keys and logins change: a scheduler that was not running may have jobs, or the restored state.
    if not plan.is_resumed and not options.dry_run:
        status = calls.await_status(local, plan.survivors.agents)
        checks.require({local: [problems(status, options.rehearse)]})
        if status.restore:
            plan = planning.make(repository, options, status.restore, directory, is_mesos)

    agents = list(unix_accounts.reachable(addresses.agents_of(Cluster()))) if is_mesos else [local]
    agents += [machine for machine in plan.survivors.agents.values() if machine.name not in {a.name for a in agents}]
    perform(unix_accounts.steps(agents, plan.roles, unix_accounts.of_state(plan.state)), options.dry_run)
    if options.rehearse:
        perform(drill_steps(agents, plan, options), options.dry_run)
    if not plan.is_resumed:
        perform(state_steps(schedulers, plan, options), options.dry_run)
    if is_mesos:
        perform([Step(local, "compare the tasks with those of Mesos", partial(old_agents.reconcile, local))],
                options.dry_run)
    perform(addresses.restored_steps(local), options.dry_run)
    perform(data_steps(schedulers, agents, plan, repository), options.dry_run)
    if not options.rehearse:
        perform(offsite_steps(schedulers, options.offsite), options.dry_run)

    missing = [] if options.dry_run else calls.awaited(local)
    left_over = [name for name in missing if is_left_over(local, plan, name)]
    for name in left_over:
        missing.remove(name)
        say(f"The {title(name)} has no job, and is not restored. Run its job and `aurora volume restore`, or give it "
            "up with `aurora volume delete`.")
    unavailable = {}
    if not options.dry_run and not missing:
        say(f"Waiting for the services, for up to {options.wait} seconds.")
        unavailable = calls.await_services(local, plan.summary["services"], options.wait)

    # Keep the login of `operator` for as long as another run may bring more back.
    if not any(plan.data.get(name) for name in missing):
        perform(user_steps(schedulers, plan), options.dry_run)
    if not options.dry_run:
        report(plan, missing, left_over, unavailable)


def run(options: argparse.Namespace) -> None:
    if options.with_network and not options.rehearse:
        raise Failure("--with-network needs --rehearse")

    # The repository's keys stay in memory, so that not even a killed run leaves them on the disk.
    offsite_file = os.memfd_create("offsite")
    os.fchmod(offsite_file, 0o600)
    os.write(offsite_file, options.offsite)

    local = Machine()
    with tempfile.TemporaryDirectory(prefix="aurora-restore.") as directory:
        restore(local, Repository(local, f"/proc/{os.getpid()}/fd/{offsite_file}"), options, directory)
