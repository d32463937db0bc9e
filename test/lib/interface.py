"""Lists what a program can rely on in a build: flags, routes, response fields, metrics, subcommands, exit statuses.

Each fact is one line, observed from outside. To record a release:

    python3 test/lib/interface.py COMMIT > test/data/releases/COMMIT.txt
"""
import contextlib
import json
import os
import re
import sys

from cluster import Cluster, wait_until
from command_line import run_aurora
from releases import build_release
from schedules import NOT_DUE

PAGES = """/ /index.html /scheduler /updates /graphview /agents /slaves /offers /pendingtasks /state /cron /tiers
    /maintenance /massfailure /quotas /utilization /mname /structdump /structdump/task/TASK
    /structdump/cron/www/prod/nightly /api/v1 /api/v1/cluster /api/v1/history /api/v1/targets /api/v1/getRoleSummary
    /apibeta /apihelp/index.html /health /healthz /leaderhealth /replica /services /vars /metrics /graphdata/
    /graphdata/?metrics=jvm_uptime_secs /threads /contention /logconfig /login""".split()
CLIENT_COMMANDS = """job create www/prod/cli job.json; job create www/prod/cli job.json --json;
    job create www/prod/other missing.json; job create www/prod/other bad.json; job status www/prod/web --json;
    job status www/prod/web --write-json; job status www/prod/none; job list www --json; job export www/prod/cli;
    job inspect www/prod/cli job.json --write-json; job diff www/prod/cli job.json; job add www/prod/cli/0 1;
    job kill www/prod/cli/9 --strict; job killall www/prod/cli --no-batching; update list local --json;
    update info www/prod/rolled --json; update pause www/prod/none; cron show www/prod/nightly;
    cron start www/prod/none; quota get local/www --json; job nothing; job create""".split(";")
APPLICATION_COMMANDS = """job plan store1.json --json; job run store1.json --json; job run store2.json;
    app list --json; app status www/prod/store --json; app history www/prod/store --json; job run store2.json --force;
    app revert www/prod/store; job run failing.json; app list --json; app status www/prod/store --json;
    app history www/prod/store --json; app revert --to 1 www/prod/store; app revert www/prod/none;
    job restart www/prod/front; job scale www/prod/front 2; job stop www/prod/front; job start www/prod/front;
    status --json; agent list --json; route list --json; volume list --json; volume backup www/prod/front/0;
    app destroy www/prod/store; app destroy www/prod/store --yes --json""".split(";")
ADMIN_COMMANDS = ["query local www web", "set_quota local ops 1 1GB 1GB", "scheduler_snapshot local",
                  "scheduler_list_backups local", "set_quota local", "nothing"]
# Metrics whose names depend on the machine, or on which requests have failed.
LOCAL_METRIC = re.compile(r"system_env_|http_[45]\d\d_|.*(127\.0\.0\.1|localhost)|.*_rack_")


def key(name):
    return {"role": "www", "environment": "prod", "name": name}


def job(name, cpus=0.1, **more):
    task = {"job": key(name), "owner": {"user": "www"}, "isService": "cronSchedule" not in more,
            "resources": [{"numCpus": cpus}, {"ramMb": 16}, {"diskMb": 16}, {"namedPort": "http"}],
            "executorConfig": {"name": "CommandExecutor", "data": "sleep 999"}}
    return {"key": key(name), "owner": {"user": "www"}, "instanceCount": 2, "taskConfig": task, **more}


UPDATE = {"taskConfig": job("rolled")["taskConfig"], "instanceCount": 1, "settings": {"updateGroupSize": 1}}
QUOTA = {"resources": [{"numCpus": 7}, {"ramMb": 700}, {"diskMb": 700}]}
HOSTS = {"hosts": {"hostNames": ["none"]}}
SETUP_CALLS = {
    "createJob": {"description": job("web")},
    "createJob again": {"description": job("web")},
    "createJob too-large": {"description": job("large", cpus=999)},
    "createJob bad-name": {"description": job("a b")},
    "createJob unknown-field": {"description": job("typo", instances=1)},
    "setQuota": {"ownerRole": "www", "quota": QUOTA},
    "scheduleCronJob": {"description": job("nightly", cronSchedule=NOT_DUE)},
    "startJobUpdate": {"request": UPDATE},
}
CALLS = {
    "getTasksStatus": {"query": {"jobName": "web"}},
    "getTasksStatus no-query": {},
    "getTasksWithoutConfigs": {"query": {"jobName": "web"}},
    "getPendingReason": {"query": {"jobName": "large"}},
    "explain": {"job": key("large")},
    "getConfigSummary": {"job": key("web")},
    "getJobs": {"ownerRole": "www"},
    "getJobSummary": {"role": "www"},
    "getRoleSummary": {},
    "getRoleSummary?_=1": {},
    "getTierConfigs": {},
    "getQuota": {"ownerRole": "www"},
    "populateJobConfig": {"description": job("web")},
    "getJobUpdateSummaries": {"jobUpdateQuery": {"role": "www"}},
    "getJobUpdateDetails": {"query": {"role": "www"}},
    "getJobUpdateDiff": {"request": UPDATE},
    "addInstances": {"key": {"jobKey": key("large"), "instanceId": 0}, "count": 1},
    "restartShards no-job": {"job": key("none"), "shardIds": [0]},
    "killTasks": {"job": key("large"), "instances": [1]},
    "killTasks no-job": {"job": key("none")},
    "killTasks no-key": {},
    "startMaintenance": HOSTS,
    "maintenanceStatus": HOSTS,
    "endMaintenance": HOSTS,
    "snapshot": {},
    "performBackup": {},
    "listBackups": {},
    "stageRecovery no-backup": {"backupId": "none"},
    "commitRecovery not-staged": {},
    "triggerImplicitTaskReconciliation": {},
    "nothing no-method": {},
}


def fields(value, path=""):
    """The path and type of every leaf of a JSON value. Keys that are data, such as ids, become *."""
    if isinstance(value, dict):
        return {f for k, v in value.items()
                for f in fields(v, f"{path}.{k if re.fullmatch('[A-Za-z_]+', k) else '*'}")}
    if isinstance(value, list):
        return {f for v in value for f in fields(v, f"{path}[]")}
    if value is None:
        return set()
    return {f"{path} {'number' if type(value) in (int, float) else type(value).__name__}"}


def fields_of_text(source, text):
    try:
        return {f"field {source} {f}" for f in fields(json.loads(text))}
    except ValueError:
        return set()


def run(c, program, *words):
    env = {"HOME": c.dir, "AURORA_URL": f"http://127.0.0.1:{c.scheduler.http_port}", "AURORA_CLIENT_SPEED": "5"}
    return run_aurora(*words, env=env, status=None, build=c.build, program=program, cwd=c.dir)


def help_of(c, *command):
    p = run(c, *command, "--help")
    return p.stdout + p.stderr


def observe_options(c, *command):
    lines = re.findall(r"^  (-[\w-]+(?:, -[\w-]+)*)", help_of(c, *command), re.M)
    return {f"option {' '.join(command)} {option}" for line in lines for option in line.split(", ")}


def observe_help(c):
    facts = observe_options(c, "mesos-local")
    for program in ("aurora-output", "aurora-edge"):
        if os.path.exists(f"{c.build}/{program}"):
            facts |= observe_options(c, program)
    if os.path.exists(f"{c.build}/aurora-setup"):
        for name in re.findall(r"^    ([a-z][\w-]*)", help_of(c, "aurora-setup"), re.M):
            facts |= {f"subcommand aurora-setup {name}"} | observe_options(c, "aurora-setup", name)
    for name, default in re.findall(r"^  (-\w+)=(\S*)", help_of(c, "aurora-scheduler"), re.M):
        facts |= {f"flag {name}"} | ({f"default {name}={default}"} if default else set())
    for names in re.findall(r"aurora-scheduler log ([\w-]+(?: \| [\w-]+)*)", help_of(c, "aurora-scheduler", "log")):
        facts |= {f"subcommand aurora-scheduler log {name}" for name in names.split(" | ")}
    return facts


def observe_subcommands(c, *command):
    text = help_of(c, *command)
    if re.search(r"^options:", text, re.M):
        return {f"subcommand {' '.join(command)}"} | observe_options(c, *command)
    return {f for word in re.findall(r"^  ([a-z][\w-]*)  ", text, re.M) for f in observe_subcommands(c, *command, word)}


def observe_calls(c, calls):
    missing = {m["name"] for m in json.loads(c.scheduler.get("/api/v1")) if m.get("implemented") is False}
    facts = set()
    for label, args in calls.items():
        method = label.split()[0]
        if method in missing:
            continue
        status, _, body = c.scheduler.request("POST", f"/api/v1/{method}", json.dumps(args))
        if status == 200 or method != label:  # only calls with a remark are meant to fail
            facts |= {f"call {label} {status} {json.loads(body)['responseCode']}"} | fields_of_text(label, body)
    return facts


def observe_pages(c):
    task = c.tasks(jobName="web")[0]["assignedTask"]["taskId"]
    facts = set()
    for path in PAGES:
        status, headers, body = c.scheduler.request("GET", path.replace("TASK", task))
        if status < 400:
            facts |= {f"route {path} {status} {headers.get_content_type()}"} | fields_of_text(path, body)

    for method in json.loads(c.scheduler.get("/api/v1")):
        facts |= {f"method {method['name']} {argument}".strip() for argument in ["", *method["arguments"]]}
    status, _, body = c.scheduler.request("GET", "/api/v1/openapi.json")
    if status == 200:
        document = json.loads(body)
        facts |= {f"route {verb.upper()} {path}" for path, verbs in document["paths"].items() for verb in verbs}
        for name, schema in document["components"]["schemas"].items():
            facts |= {f"schema {name}.{part}" for part in schema.get("properties") or schema.get("enum") or []}
    return facts


def observe_metrics(c):
    prometheus = re.findall(r"^# TYPE (.*)", c.scheduler.request("GET", "/metrics")[2].decode(), re.M)
    return {f"metric {name}" for name in [*c.scheduler.vars(), *prometheus] if not LOCAL_METRIC.match(name)}


def observe_command(c, command):
    p = run(c, *command.split())
    facts = {f"exit {p.returncode} {command}"}
    if command.startswith("aurora-scheduler log"):  # JSON lines, whose contents depend on timing
        return facts | {f"field {command} .{name}" for line in p.stdout.splitlines()[:1] for name in json.loads(line)}
    return facts | fields_of_text(command, p.stdout)


def observe_clients(c):
    for name, text in [("job.json", '{"command": "sleep 999"}'), ("bad.json", '{"comand": 1}')]:
        with open(os.path.join(c.dir, name), "w") as f:
            f.write(text)
    for name, job in [("store1", {"command": "sleep 991"}), ("store2", {"command": "sleep 992"}),
                      ("failing", {"command": "sleep 993", "ram": "999 GB", "update": {"progress_deadline": "1s"}})]:
        with open(os.path.join(c.dir, f"{name}.json"), "w") as f:
            front = {"job": "www/prod/front", "cpus": 0.1, "update": {"watch": "0s"}}
            json.dump({"application": "www/prod/store", "jobs": [front | job]}, f)
    facts = observe_subcommands(c, "aurora") | observe_subcommands(c, "aurora_admin")
    for program, commands in [("aurora", CLIENT_COMMANDS + APPLICATION_COMMANDS), ("aurora_admin", ADMIN_COMMANDS)]:
        for command in commands:
            facts |= observe_command(c, f"{program} {command.strip()}")
    return facts


def observe_exits(c):
    facts = {f"exit {c.scheduler.stop()} SIGTERM"}
    for path in ("/quitquitquit", "/abortabortabort"):
        c.scheduler.start()
        with contextlib.suppress(ConnectionError):  # an abort sends no response
            c.scheduler.request("POST", path, "")
        facts.add(f"exit {c.scheduler.popen.wait(60)} {path}")
    for words in ("log read --path=log", "log dump --path=log", "log verify --path=log", "log verify --path=none",
                  "log verify", "log initialize --path=new --quorum=1", "-help", "-nothing=1", "-http_port=x"):
        facts |= observe_command(c, f"aurora-scheduler {words}")
    return facts


def wait_for_samples(c):
    """Some metrics and time series appear only when the scheduler has sampled them."""
    since = c.scheduler.var("jvm_uptime_secs")
    wait_until(lambda: c.scheduler.var("jvm_uptime_secs") > since + 2, 60, pause=0.2, what="two samples")


def reconcile(c):
    """Whether a response has been timed."""
    c.rpc("triggerImplicitTaskReconciliation")
    return c.scheduler.var("task_delivery_delay_SOURCE_MASTER_events")


def observe(build):
    with Cluster(build, agents=3, simulate=True) as c:
        facts = observe_help(c) | observe_calls(c, SETUP_CALLS)
        c.wait_statuses(["RUNNING"] * 2, jobName="web")
        wait_until(lambda: all(t["status"] == "RUNNING" for t in c.tasks(jobName="rolled")), 60, what="the update")
        wait_for_samples(c)
        facts |= observe_calls(c, CALLS)
        wait_until(lambda: reconcile(c), 60, pause=0.2, what="the reconciliation")
        facts |= observe_metrics(c) | observe_pages(c)
        return facts | observe_clients(c) | observe_exits(c)


if __name__ == "__main__":
    # A fact that depends on chance is not a promise.
    print(*sorted(set.intersection(*(observe(build_release(sys.argv[1])) for _ in range(3)))), sep="\n")
