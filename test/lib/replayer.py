"""Replays the recordings of an Aurora scheduler against ours.

    results = replay("build", "05-quota", recordings.read_accepted())

mesos-local plays the recorded cluster. Each request is sent at its turn, and its answer compared with the recorded one. Ids in requests are
translated, since each run has its own."""
import base64
import contextlib
import gzip
import http.client
import json
import os
import re
import socket
import time

import launches
from answers import answer_tree, leave_out, recorded_tree
from cluster import Cluster, wait_until
from compare import Comparison, Difference, IDS, UUID
from recordings import LATER, Corrected, body, read, read_launches
from schedules import MIDDAY_FLAG

# Aurora sends no REVIVE. With it, an update can be over before the calls that were recorded while it ran.
FLAGS = ["-cluster_name=local", "-thermos_executor_path=/usr/bin/thermos_executor", "-revive_interval=0secs", MIDDAY_FLAG]
CONTAINERS = ["-allowed_container_types=MESOS,DOCKER", "-allow_docker_parameters=true", "-default_docker_parameters=read-only=true,net=host",
              "-require_docker_use_executor=false", "-enable_mesos_fetcher=true", "-allow_container_volumes=true", "-allow_gpu_resource=true"]
SCENARIO_FLAGS = {
    "25-admin-drain-slow": ["-transient_task_state_timeout=3secs"],
    "07-maintenance": ["-host_maintenance_polling_interval=2secs"],
    "14-allowed": [*CONTAINERS, "-allowed_job_environments=^(devel|moon)$", "-max_tasks_per_job=10", "-min_required_instances_for_sla_check=2",
                   "-sla_aware_kill_non_prod=true", "-viz_job_url_prefix=http://stats.example/", "-enable_cors_for=*"],
    "15-launches": [*CONTAINERS, "-populate_discovery_info=true", "-global_container_mounts=/etc/x:/etc/x:ro",
                    "-thermos_executor_resources=file:///opt/extra.tar,/opt/more", "-thermos_executor_flags=--announcer-ensemble localhost:2181",
                    "-thermos_home_in_sandbox=true"],
}
OTHER_EXECUTOR = [{
    "executor": {
        "name": "Other",
        "command": {"value": "./run.sh", "shell": "true", "arguments": ["-v"], "environment": {"variables": [{"name": "A", "value": "b"}]},
                    "uris": [{"value": "/opt/run.sh", "executable": "true", "extract": "false", "cache": "true"}]},
        "resources": [{"name": "cpus", "type": "SCALAR", "scalar": {"value": 0.5}}, {"name": "mem", "type": "SCALAR", "scalar": {"value": 64}}]},
    "task_prefix": "other-"}]

# In 12-auth, the hundreds of an exchange's number say who asks. The recording does not contain the passwords.
SHIRO_INI = """[users]
root = secret, admin
bob = builder, web
eve = 12345
[roles]
admin = *
web = thrift.AuroraSchedulerManager:*:www
"""
USERS = {1: "root:secret", 2: "bob:builder", 3: "eve:12345", 4: "root:wrong", 5: "nobody:x"}

# The recorded agents, and what their tasks do. Tasks take longer to start than the recorded 100 ms, since some must be killed before.
AGENT = "cpus:16;mem:16384;disk:102400;ports:[31000-32000]"
RACKS = ["rack:rack-a", "rack:rack-a", "rack:rack-b", "rack:rack-b", "rack:rack-c;dedicated:database/store", "rack:rack-c;dedicated:database/store"]
SCRIPT = ('starting=200:"Initializing sandbox." running=100:"No health-check defined, task is assumed healthy." '
          'kill=100:"Instructed to kill task."')
BEHAVIOURS = {"fail": "lifetime=200 outcome=failed message=Task failed.", "finish": "lifetime=200 outcome=finished message=Task finished.",
              "lost": "lifetime=200 outcome=lost message=Agent agent removed", "never": "running=-"}
BEHAVIOUR_LABEL = "org.apache.aurora.metadata.behaviour"

# Members that are not compared in some exchanges. Which instances of a job wait, or are on a certain host, depends on the order in which
# they are placed; and a job of 04-cron has run if the minute is a multiple of five.
LEFT_OUT = {("07-maintenance", n): "instanceId" for n in range(1, 36)} | {("03-tasks", 59): "instanceId", ("04-cron", 103): "activeTaskCount"}
PAUSE_S = 0.9     # shorter pauses between requests come from the recorded program, not from the scenario
MINUTE_S = 65.0   # a cron job runs once a minute
SAFE_SECOND = 25  # of a minute: the first exchanges of 04-cron do not expect any job to run
PATIENCE_S = 30   # how long an answer may stay wrong before we stop asking, beyond the recorded time
START_S = 30
INSTANCE = re.compile(rf"-\d+-(?={UUID.pattern})")


def wait_until_no_job_is_due(scenario):
    while scenario == "04-cron" and time.time() % 60 > SAFE_SECOND:
        time.sleep(0.1)


class Result:
    """What came of one exchange. `differences` are those that are not accepted."""

    def __init__(self, exchange, expected, actual, accepted):
        comparison = Comparison()
        comparison.compare(expected, actual)
        self.exchange, self.answer = exchange, actual
        self.ids, self.all = comparison.ids, comparison.differences
        self.differences, self.accepted = [], set()
        for d in comparison.differences:
            match = next((a for a in accepted if a.covers(d)), None)
            if match:
                self.accepted.add(match)
            else:
                self.differences.append(d)
        differing = {d.path for d in self.all}
        self.differences += [Difference(a.field, "a value that corrected.txt replaces", "the same")
                             for a in accepted if isinstance(a, Corrected) and a.field not in differing]

    @property
    def verdict(self):
        if self.differences:
            return "different"
        if not self.all:
            return "equal"
        return "corrected" if all(isinstance(a, Corrected) for a in self.accepted) else "accepted"


def summary(results):
    verdicts = [r.verdict for r in results]
    counts = ", ".join(f"{verdicts.count(v)} {v}" for v in ("equal", "corrected", "accepted", "different"))
    return f"{len(results):5} exchanges: {counts}"


def rename(tree, names):
    """Replaces texts, also in the names of members."""
    if isinstance(tree, dict):
        return {rename(k, names): rename(v, names) for k, v in tree.items()}
    if isinstance(tree, list):
        return type(tree)(rename(v, names) for v in tree)
    if isinstance(tree, str):
        if tree == socket.gethostname():
            return "scheduler.example"
        for own, recorded in names.items():
            tree = tree.replace(own, recorded)
    return tree


def without(tree, member):
    """The tree without this member, and without the numbers of instances in the ids of tasks."""
    if isinstance(tree, dict):
        return {k: without(v, member) for k, v in tree.items() if k != member}
    if isinstance(tree, list):
        return type(tree)(without(v, member) for v in tree)
    return INSTANCE.sub("-N-", tree) if isinstance(tree, str) else tree


def drop_field(tree, field):
    """Removes an added field whose presence depends on timing, so that accepted.txt cannot list it."""
    if isinstance(tree, dict):
        tree.pop(field, None)
    for child in tree.values() if isinstance(tree, dict) else tree if isinstance(tree, list) else ():
        drop_field(child, field)


class Replay:
    """Sends the requests of a scenario to a scheduler of the cluster."""

    def __init__(self, cluster, scheduler, scenario, accepted):
        self.c, self.scheduler, self.scenario, self.accepted = cluster, scheduler, scenario, accepted
        self.ids, self.before_ms = {}, 0
        agents = json.loads(cluster.master.get("/state"))["agents"]
        backups = next(a.split("=")[1] for a in scheduler.argv if a.startswith("-backup_dir="))
        self.names = {a["id"]: f"agent-{i}" for i, a in enumerate(agents, 1)}
        self.names |= {f"127.0.0.1:{s.http_port}": "127.0.0.1:8081" for s in cluster.schedulers}
        self.names |= {f"127.0.0.1:{scheduler.http_port}": "127.0.0.1:8082" if scenario == "13-follower" else "127.0.0.1:8081",
                       backups: "/var/lib/aurora/backups"}

    def translate(self, text):
        return IDS.sub(lambda m: self.ids.get(m[0], m[0]), text)

    def credentials(self, exchange):
        user = USERS.get(exchange["n"] // 100) if self.scenario == "12-auth" else None
        return {"Authorization": "Basic " + base64.b64encode(user.encode()).decode()} if user else {}

    def send(self, exchange):
        method, path = self.translate(exchange["http"]).split(" ", 1)
        data = self.translate(body(exchange, "request").decode("latin1")).encode("latin1")
        conn = http.client.HTTPConnection("127.0.0.1", self.scheduler.http_port, timeout=START_S)
        try:
            conn.putrequest(method, path, skip_accept_encoding=True)
            for k, v in (exchange.get("request_headers", {}) | self.credentials(exchange)).items():
                conn.putheader(k, v)
            if data or method in ("POST", "PUT"):
                conn.putheader("Content-Length", str(len(data)))
            conn.endheaders(data)
            r = conn.getresponse()
            return r.status, {k.lower(): v for k, v in r.getheaders()}, r.read()
        except (http.client.RemoteDisconnected, ConnectionResetError):
            return 0, {}, b""
        finally:
            conn.close()

    def ask(self, exchange, accepted):
        status, headers, data = self.send(exchange)
        if headers.get("content-encoding") == "gzip" and data:
            data = gzip.decompress(data)
        actual = rename(answer_tree(exchange["http"].split()[1], status, headers, data), self.names)
        expected = recorded_tree(exchange)
        leave_out(exchange, expected, actual)
        drop_field(actual, "waitingFor")
        if (self.scenario, exchange["n"]) == ("07-maintenance", 22):  # placement decides which instance and host it names
            for detail in actual["body"]["details"]:
                detail["message"] = re.sub(r"(?<=web/)\d|(?<=host-)\d", "N", detail["message"])
        left_out = LEFT_OUT.get((self.scenario, exchange["n"]))
        if left_out:
            expected, actual = without(expected, left_out), without(actual, left_out)
        return Result(exchange, expected, actual, accepted)

    def poll(self, exchange, accepted, end):
        while True:
            result = self.ask(exchange, accepted)
            refused = any(d.path == "body.responseCode" for d in result.differences)
            if not result.differences or refused or time.monotonic() > end:
                return result
            time.sleep(0.05)

    def exchange(self, exchange, accepted):
        pause = (exchange.get("ms", self.before_ms) - self.before_ms) / 1000
        self.before_ms = exchange.get("ms", self.before_ms)
        if exchange.get("poll"):
            patience = MINUTE_S if pause > 15 else pause + PATIENCE_S
            result = self.poll(exchange, accepted, time.monotonic() + patience)
        else:
            time.sleep(pause if pause >= PAUSE_S else 0)
            result = self.ask(exchange, accepted)
        self.ids.update(result.ids)
        if ends_the_process(exchange):
            self.scheduler.popen.wait(START_S)
            self.scheduler.start()
        return result

    def run(self):
        if self.scenario == "07-maintenance":  # in its first 5 s a leader awaits offers, and warns of no lack of capacity
            time.sleep(5)
        results = []
        wait_until_no_job_is_due(self.scenario)
        for e in read(self.scenario):
            accepted = [a for a in self.accepted if a.applies(self.scenario, e)]
            if any(a.field == LATER for a in accepted):
                continue
            if (self.scenario, e["n"]) == ("08-recovery", 14):
                add_bad_backups(os.path.join(self.c.dir, "backups"))
            results.append(self.exchange(e, accepted))
        return results


def ends_the_process(exchange):
    committed = exchange["method"] == "commitRecovery" and '"1":{"i32":1}' in exchange["response"]
    return committed or exchange["http"] in ("POST /quitquitquit", "POST /abortabortabort")


def add_bad_backups(folder):
    os.mkdir(os.path.join(folder, "folder"))
    for name, data in (("damaged", b"\x0a"), ("empty", b"")):
        with open(os.path.join(folder, name), "wb") as f:
            f.write(data)


# ---- clusters ----

def add_agents(master, resources=AGENT):
    for i, attributes in enumerate(RACKS, 1):
        master.post("/control/agents/add", {"hostname": f"host-{i}.example", "resources": resources, "attributes": f"host:host-{i}.example;{attributes}"})
    for value, script in BEHAVIOURS.items():
        master.post("/control/tasks/script", {"label": BEHAVIOUR_LABEL, "value": value, "script": script})


def new_cluster(build, scenario, **more):
    # On a busy machine, a host must still be seen while it is draining.
    script = SCRIPT.replace("kill=100", "kill=700") if scenario == "07-maintenance" else SCRIPT
    c = Cluster(build=build, agents=0, simulate=True, flags=FLAGS + SCENARIO_FLAGS.get(scenario, []), start=False,
                master_flags=[f"--script={script}", "--allocation-interval=200ms"], **more)
    if scenario == "15-launches":
        c.master.argv.append(f"--calls={c.dir}/calls")
        with open(f"{c.dir}/executors.json", "w", encoding="utf-8") as f:
            json.dump(OTHER_EXECUTOR, f)
        c.scheduler.argv.append(f"-custom_executor_config={c.dir}/executors.json")
    if scenario == "12-auth":
        c.scheduler.argv += ["-http_authentication_mechanism=BASIC", f"-shiro_ini_path={c.dir}/shiro.ini"]
        with open(f"{c.dir}/shiro.ini", "w", encoding="utf-8") as f:
            f.write(SHIRO_INI)
    return c


@contextlib.contextmanager
def leader(build, scenario):
    with new_cluster(build, scenario) as c:
        c.master.start()
        add_agents(c.master, AGENT + (";gpus:4" if scenario == "15-launches" else ""))
        if scenario == "03-tasks":  # the successor of a lost task must be seen and killed before it starts
            script = 'starting=3000:"Initializing sandbox." ' + BEHAVIOURS["lost"]
            c.master.post("/control/tasks/script", {"label": BEHAVIOUR_LABEL, "value": "lost", "script": script})
        if scenario == "06-updates":  # on a busy machine, the failure must still come before the watch of 300 ms ends
            script = BEHAVIOURS["fail"].replace("lifetime=200", "lifetime=50")
            c.master.post("/control/tasks/script", {"label": BEHAVIOUR_LABEL, "value": "fail", "script": script})
        c.scheduler.start()
        c.wait_ready()
        wait_until(lambda: c.scheduler.var("outstanding_offers") == len(RACKS), START_S, what="the offers of all agents")
        yield c, c.scheduler


@contextlib.contextmanager
def follower(build, scenario):
    with new_cluster(build, scenario, schedulers=3) as c:
        c.start()
        other = c.followers()[0]
        wait_until(lambda: other.request("GET", "/leaderhealth")[0] == 503, START_S, what="the follower knows the leader")
        yield c, other


@contextlib.contextmanager
def unregistered(build, scenario):
    """It is elected, but Mesos does not register it."""
    with new_cluster(build, scenario, zk=True) as c:
        c.master.start()
        c.master.post("/control/faults", {"action": "drop", "direction": "in", "message": "SUBSCRIBE", "count": -1})
        c.zk.start()
        c.scheduler.start(active=False)
        wait_until(lambda: c.scheduler.request("GET", "/agents", headers={"Bypass-Leader-Redirect": "true"})[0] == 200, START_S,
                   what="it is elected and has read the log")
        yield c, c.scheduler


def compare_launches(replayed, accepted):
    """A Result for the FrameworkInfo and for each launch of 15-launches."""
    protos, results = launches.schema(), []
    sent = rename(launches.sent_trees(protos, f"{replayed.c.dir}/calls"), replayed.names)
    for i, (kind, data) in enumerate(read_launches()):
        exchange = {"n": 101 + i, "name": "what Mesos gets", "method": "", "http": kind, "request": ""}
        own = [a for a in accepted if a.applies(replayed.scenario, exchange)]
        expected = rename(launches.recorded_tree(protos, kind, data), {"127.0.0.1:21010": "127.0.0.1:8081"})
        results.append(Result(exchange, expected, sent[i] if i < len(sent) else None, own))
    return results


def replay(build, scenario, accepted=()):
    """Returns a Result for each exchange that counts."""
    setup = {"13-follower": follower, "13-no-leader": unregistered}.get(scenario, leader)
    with setup(build, scenario) as (c, scheduler):
        replayed = Replay(c, scheduler, scenario, accepted)
        results = replayed.run()
        return results + compare_launches(replayed, accepted) if scenario == "15-launches" else results
