"""Moves the shared directories from one agent to another.

    copy while the jobs run ─► point the schedulers at the target ─► stop the tasks ─► copy what has changed ─► rename

No task starts on the source after the second step, or on the target before the last, so only one copy is ever written.
The staging directory on the target is the record that a move is unfinished. The source's files are never deleted.
"""
import json
import os
import subprocess
import tempfile
import uuid
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from subprocess import DEVNULL, PIPE
from typing import IO, Any

from .. import states
from ..base import checks, settings
from ..base.client import call
from ..base.machine import OUTPUT_BEGINS, Failure, Machine, bash, text_of
from ..base.paths import SCHEDULER_SETTINGS
from ..base.steps import Step, wait_until
from .inventory import SCHEDULERS, Cluster, job_text

ROOT = "aurora-storage"  # as in core/launch/shared_storage.h
COPY_S = 7 * 24 * 3600
ENDED = "SUCCEEDED", "FAILED"  # the phases of a transfer
THIS_RUN = uuid.uuid4()
ROLLING = ["ROLLING_FORWARD", "ROLLING_BACK"]
ON_AGENT = ["ASSIGNED", "STARTING", "RUNNING", "PARTITIONED", "KILLING", "RESTARTING", "DRAINING", "PREEMPTING"]

# tar notes in this file what it has sent. It exits with 1 if a file changes meanwhile.
SNAPSHOT = "/run/aurora-setup.snapshot"
TAR = "tar --numeric-owner --acls --xattrs --xattrs-include='user.*'"
PACK = f"""umask 077; mkdir -p "$1"; chmod 700 "$1"; sync -f "$1"
{TAR} -C "$1" --format=posix --sparse --listed-incremental={SNAPSHOT} -cf - . || [[ $? == 1 ]]"""
UNPACK = f'{TAR} -C "$1" --incremental -xpf -; sync -f "$1"'
EMPTY = 'umask 077; mkdir -p "$1"; find "$1" -mindepth 1 -delete'
# Prints a digest of the names, owners, modes, sizes and times. tar leaves sockets out.
DIGEST = r"""cd "$1"; find . ! -type s -printf '%p %y %m %U %G %l' \( -type f -printf ' %s %Ts' , -printf '\0' \) |
    sort -z | sha256sum"""
FREE_KB = 'd=$1; while [[ ! -e $d ]]; do d=$(dirname "$d"); done; df -k --output=avail "$d" | tail -1'
USED_KB = '{ du -sk "$1" 2>/dev/null || echo 0; } | sed -n "1s/\\s.*//;1p"'


def split_site(value: str) -> tuple[str, str]:
    """The directory and the host in a value of -shared_storage. Both are empty for a network file system."""
    directory, at, host = value.rpartition("@")
    return (directory.rstrip("/"), host) if at and "/" not in host else ("", "")


def site_of(server: Machine) -> tuple[str, str]:
    value = settings.read(server, SCHEDULER_SETTINGS).get("SHARED_STORAGE", "")
    return split_site(settings.flags(server).get("shared_storage", value))


def root_of(server: Machine) -> str:
    return f"{site_of(server)[0]}/{ROOT}"


def mounts_storage(task: Any) -> bool:
    try:
        data = json.loads(task["assignedTask"]["task"].get("executorConfig", {}).get("data", ""))
    except ValueError:  # it has another executor
        return False
    return isinstance(data, dict) and bool(data.get("storage"))


def storage_tasks(here: Machine, host: str) -> list[Any]:
    found = call(here, "getTasksStatus", query={"slaveHosts": [host], "statuses": ON_AGENT})
    return list(filter(mounts_storage, found["scheduleStatusResult"]["tasks"]))


def storage_jobs(here: Machine) -> list[Any]:
    """The keys of those that have an active task."""
    found = call(here, "getTasksStatus", query={"statuses": [*ON_AGENT, "PENDING", "THROTTLED"]})
    tasks = filter(mounts_storage, found["scheduleStatusResult"]["tasks"])
    keys = (task["assignedTask"]["task"]["job"] for task in tasks)
    return list({job_text(key): key for key in keys}.values())


def restart_tasks(here: Machine, host: str, tasks: list[Any]) -> None:
    """Begins one restart for each job of these assigned tasks, and can be repeated.

    It ignores the job's limits, and whether the successors can start."""
    by_job = defaultdict(list)
    for task in tasks:
        by_job[job_text(task["task"]["job"])].append(task)

    for its in by_job.values():
        call(here, "restartJob", job=its[0]["task"]["job"], instances=[task["instanceId"] for task in its],
             settings={"batchSize": len(its), "evenIfBlocked": True, "watchMs": 0},
             restartId=str(uuid.uuid5(THIS_RUN, host)))


def server_problems(server: Machine) -> Iterator[str]:
    if "shared_storage" in settings.flags(server):
        yield f"it has the flag -shared_storage. Write its value as SHARED_STORAGE in {SCHEDULER_SETTINGS} instead."


def setting_steps(cluster: Cluster, directory: str, host: str) -> Iterator[Step]:
    for server in cluster.servers():
        yield settings.step(server, SCHEDULER_SETTINGS, {"SHARED_STORAGE": f"{directory}@{host}"})
    yield from SCHEDULERS.restart_steps(cluster.servers())


def skip_greeting(output: IO[bytes]) -> None:
    """Reads what a login prints before the command's output."""
    seen = b""
    while seen != OUTPUT_BEGINS.encode() and (byte := output.read(1)):
        seen = (seen + byte)[-len(OUTPUT_BEGINS):]


@dataclass(frozen=True)
class Move:
    cluster: Cluster
    directory: str
    source: Machine
    source_name: str  # in Mesos
    target: Machine
    target_name: str

    @property
    def root(self) -> str:
        return f"{self.directory}/{ROOT}"

    @property
    def staging(self) -> str:
        return f"{self.root}.from-{self.source_name}"

    def target_problems(self) -> Iterator[str]:
        yield from checks.programs(self.target, {"tar": "tar"})
        if self.target.exists(self.root):
            yield f"{self.root} exists already. Move it away, or choose another agent with --to."

        needed_kb = int(self.source.sh(USED_KB, self.root, timeout=COPY_S))
        free_kb = int(self.target.sh(FREE_KB, self.staging)) + int(self.target.sh(USED_KB, self.staging))
        if needed_kb > free_kb:
            yield f"the shared directories need {needed_kb >> 10} MB in {self.directory}, which has {free_kb >> 10} MB."

    def copy_changes(self) -> None:
        """The archive passes through this machine, since agents cannot log in to each other."""
        pack = self.source.command_line(*bash(PACK, self.root))
        unpack = self.target.command_line(*bash(UNPACK, self.staging))
        with tempfile.TemporaryFile() as errors:
            with subprocess.Popen(pack, bufsize=0, stdin=DEVNULL, stdout=PIPE, stderr=errors) as sender:
                assert sender.stdout
                if self.source.ssh:
                    skip_greeting(sender.stdout)
                receiver = subprocess.run(unpack, stdin=sender.stdout, stdout=DEVNULL, stderr=errors, check=False)
            if sender.returncode or receiver.returncode:
                errors.seek(max(errors.seek(0, os.SEEK_END) - 2000, 0))
                raise Failure(f"copying {self.root} to {self.target.name} has failed: {text_of(errors.read())}")

    def copy_all(self) -> None:
        self.source.run("rm", "-f", SNAPSHOT)
        self.target.sh(EMPTY, self.staging, timeout=COPY_S)
        self.copy_changes()

    def rollouts(self) -> list[str]:
        """The releases in progress, which may have a migration, and the updates of the jobs that must stop."""
        here = self.cluster.here
        applications = call(here, "listApplications")["applicationsResult"].get("applications", [])
        updates = call(here, "getJobUpdateSummaries", jobUpdateQuery={"updateStatuses": ROLLING})
        updating = {job_text(u["key"]["job"]) for u in updates["getJobUpdateSummariesResult"]["updateSummaries"]}
        stopping = {job_text(task["assignedTask"]["task"]["job"]) for task in storage_tasks(here, self.source_name)}
        return [job_text(a["key"]) for a in applications if a.get("activeRelease")] + sorted(updating & stopping)

    def await_quiet(self) -> None:
        """The schedulers' restart would fail transfers. Later ones find the target unmounted, and change nothing."""
        def have_ended() -> bool:
            transfers = call(self.cluster.here, "listVolumes")["volumesResult"].get("transfers", [])
            return all(transfer["phase"] in ENDED for transfer in transfers) and not self.rollouts()

        wait_until("all transfers and releases have ended", have_ended, COPY_S)

    def stop_tasks(self) -> None:
        """Their successors stay pending, so edges hold the requests."""
        def have_stopped() -> bool:
            tasks = storage_tasks(self.cluster.here, self.source_name)
            running = [task["assignedTask"] for task in tasks if task["status"] in ("ASSIGNED", "STARTING", "RUNNING")]

            # One that has begun meanwhile may wait for the target. Nothing stops before it has ended or is aborted.
            if running and (rollouts := self.rollouts()):
                raise Failure(f"{rollouts[0]} is being deployed. Abort that, or let it end, and run this again.")
            restart_tasks(self.cluster.here, self.source_name, running)
            return not tasks

        wait_until("the tasks with `storage` have stopped", have_stopped, 3600)

    def is_equal(self) -> bool:
        return self.source.sh(DIGEST, self.root, timeout=COPY_S) == self.target.sh(DIGEST, self.staging, timeout=COPY_S)

    def finish(self) -> None:
        # Begin again if the changes do not apply, since tar cannot replay every renaming of directories.
        try:
            self.copy_changes()
            is_whole = self.is_equal()
        except Failure:
            is_whole = False
        if not is_whole:
            self.copy_all()
            if not self.is_equal():
                raise Failure(f"the copy differs from {self.root} on {self.source.name}. Stop what writes there, and "
                              "run this command again. Until then, jobs with `storage` are down.")
        self.target.sh('mv -T "$1" "$2"; sync -f "$2"', self.staging, self.root)

    def steps(self) -> Iterator[Step]:
        yield Step(self.source, f"copy the shared directories to {self.target_name}", self.copy_all)
        yield Step(self.cluster.here, "wait for transfers, backups and releases in progress", self.await_quiet)
        yield states.begin_step(self.cluster.here, "remove-agent", self.source.ssh or self.source.name)
        yield from setting_steps(self.cluster, self.directory, self.target_name)
        yield Step(self.source, "stop the tasks that mount shared directories", self.stop_tasks)
        yield Step(self.target, "copy what has changed, compare, and let those tasks start here", self.finish)

    def give_up_steps(self) -> Iterator[Step]:
        """After the source has died. A target with only the staging directory would count as not mounted."""
        if self.target.exists(self.staging):
            yield Step(self.target, f"begin an empty storage; {self.staging} keeps the files that have arrived",
                       lambda: self.target.run("install", "-d", "-m", "700", self.root))
