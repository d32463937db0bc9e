"""What `make bench ONLY=wide` runs of each subcommand, on a cluster of past.py. test_wide.py checks that every
subcommand of the clients is in one of these tables, and that each plan is measured."""
import json
import re
import resource
import time
from dataclasses import dataclass
from pathlib import Path

import past
from command_line import client_env, run_aurora
from slow_line import SlowLine

ENVIRONMENT = f"{past.ROLE}/{past.environment(0)}"
WORDS = {"ROLE": past.ROLE, "ENV": ENVIRONMENT, "APP": f"{ENVIRONMENT}/shop", "WEB": f"{ENVIRONMENT}/web",
         "WEB/0": f"{ENVIRONMENT}/web/0", "CRON": f"{ENVIRONMENT}/report", "SECRET": f"{ENVIRONMENT}/db"}

# The arguments of each run. A run that must exit with another status than 0 ends with "=STATUS".
READS = {
    "aurora status": [""],
    "aurora job status": ["WEB", "ENV", "ROLE", "ROLE --json"],
    "aurora job list": ["", "--long"],
    "aurora job history": ["WEB"],
    "aurora job usage": ["", "WEB"],
    "aurora job endpoints": ["WEB"],
    "aurora job export": ["WEB"],
    "aurora job diff": ["web.json"],
    "aurora app list": [""],
    "aurora app status": ["APP"],
    "aurora app history": ["APP"],
    "aurora update info": ["--last WEB"],
    "aurora update list": ["", "WEB"],
    "aurora cron list": [""],
    "aurora cron show": ["CRON"],
    "aurora secret list": ["", "ENV"],
    "aurora route list": [""],
    "aurora route ca": [""],
    "aurora volume list": [""],
    "aurora agent list": [""],
    "aurora quota get": ["ROLE"],
    "aurora token list": [""],
    "aurora sla get-task-up-count": ["WEB"],
    "aurora sla get-job-uptime": ["WEB"],
    "aurora_admin check": ["", "--rollback-to 0.11.0", "--rollback-to java =1"],
    "aurora_admin query": ["--force"],
    "aurora_admin get_scheduler": [""],
    "aurora_admin scheduler_list_backups": [""],
    "aurora_admin host_status": ["--hosts h1"],
    "aurora_admin sla_list_safe_domain": ["95 1s"],
    "aurora_admin sla_probe_hosts": ["--hosts h1 95 1s"],
}
PLANS = {
    "aurora job plan": ["shop.json"],
    "aurora job scale": ["--dry-run WEB 2"],
    "aurora job restart": ["--dry-run WEB"],
    "aurora job rebalance": ["--dry-run WEB"],
    "aurora job create": ["--dry-run new.json"],
    "aurora job add": ["--dry-run WEB/0 1"],
    "aurora job kill": ["--dry-run WEB/0"],
    "aurora job killall": ["--dry-run WEB"],
    "aurora app revert": ["--dry-run --to 5 APP"],
    "aurora app abort": ["--dry-run APP"],
    "aurora app destroy": ["--dry-run APP"],
    "aurora update start": ["--dry-run web.json"],
    "aurora cron schedule": ["--dry-run report.json"],
    "aurora secret set": ["--dry-run SECRET --file web.json"],
    "aurora secret delete": ["--dry-run --force SECRET"],
    "aurora agent drain": ["--dry-run h1"],
}
CHANGES = {"aurora job run": ["shop.json"], "aurora app revert": ["APP"]}


def named(program: str, names: str) -> set[str]:
    return {f"{program} {name.strip()}" for name in names.split(",")}


# They change something, and have no plan.
ONLY_WRITE = named("aurora", """job revert, job stop, job start, job forget, app restart, update promote,
    update rollback, update pause, update resume, update abort, cron start, cron deschedule, run, secret copy,
    secret restore, route renew, volume use, volume abort, volume backup, volume restore, volume export, volume import,
    agent activate, token create, token revoke""")
ONLY_WRITE |= named("aurora_admin", """offsite_backup_now, scheduler_backup_now, scheduler_stage_recovery,
    scheduler_delete_recovery_tasks, scheduler_unload_recovery, set_quota, increase_quota, scheduler_snapshot,
    reconcile_tasks, prune_tasks, notify test, replica add, replica remove, replica replace, secret reencrypt,
    host_deactivate, host_drain, sla_host_drain, host_activate""")
# Their work is on the user's machine.
LOCAL = named("aurora", """job open, job inspect, job import, volume verify, login, logout, completion,
    config list""") | {"aurora_admin get_cluster_config"}
# They wait for events, or need what this cluster lacks: real tasks, volumes, copies, a staged backup or replicas.
NEED_MORE = named("aurora", """events, update wait, app logs, task logs, task exec, task top, task files, task download,
    task ssh, task run, task scp, volume move, volume delete, volume backups""") | named(
    "aurora_admin", """scheduler_download_backup, scheduler_print_recovery_tasks, scheduler_commit_recovery,
    replica list""")


def subcommands(build: str, program: str, *words: str) -> dict[str, str]:
    """The help of each subcommand that the program's own tables list."""
    text = run_aurora(*words, "--help", env={}, build=build, program=program).stdout
    if re.search(r"^options:", text, re.M):
        return {" ".join((program, *words)): text}
    names = re.findall(r"^  ([a-z][\w-]*)  ", text, re.M)
    return {name: page for word in names for name, page in subcommands(build, program, *words, word).items()}


def unlisted(build: str) -> list[str]:
    """The subcommands that no table has, and those whose plan is not measured."""
    pages = subcommands(build, "aurora") | subcommands(build, "aurora_admin")
    exempt = PLANS.keys() | LOCAL | NEED_MORE
    return [name for name, page in pages.items() if name not in exempt and
            (re.search(r"^  --dry-run ", page, re.M) or name not in READS.keys() | CHANGES.keys() | ONLY_WRITE)]


def lines(table: dict[str, list[str]]) -> list[str]:
    return [f"{name} {arguments}".strip() for name, runs in table.items() for arguments in runs]


def write_file(directory: str, name: str, content: object, release: int) -> None:
    text = json.dumps(content).replace("{{build}}", past.build_id(release))
    Path(directory, f"{name}.json").write_text(text, encoding="utf-8")


def write_files(directory: str, release: int) -> None:
    """The job files that the runs name: that release of the first application, two of its jobs, and a new job."""
    shop = past.job_file(0)
    files = {"shop": shop, "web": shop["jobs"][0], "report": shop["jobs"][-1], "new": past.service(0, "new")}
    for name, content in files.items():
        write_file(directory, name, content, release)


def cpu_ms(pid: int) -> float:
    """Of all threads of a process. The number of the clock is what clock_getcpuclockid() returns on Linux."""
    return time.clock_gettime(~pid << 3 | 2) * 1000


def children_cpu_ms() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (usage.ru_utime + usage.ru_stime) * 1000


@dataclass
class Cost:
    round_trips: int
    bytes: int
    leader_ms: float
    client_ms: float
    output: str


def run_line(c: past.HistoryCluster, line: SlowLine, text: str) -> Cost:
    """Runs one of lines() through the line."""
    command, _, status = text.partition(" =")
    program, *words = (WORDS.get(word, word) for word in command.split())
    line.round_trips = line.bytes = 0
    leader, client = cpu_ms(c.scheduler.pid), children_cpu_ms()
    done = run_aurora(*words, env=client_env(line.port), status=int(status or 0), build=c.build, program=program,
                      cwd=c.dir)
    return Cost(line.round_trips, line.bytes, cpu_ms(c.scheduler.pid) - leader, children_cpu_ms() - client, done.stdout)
