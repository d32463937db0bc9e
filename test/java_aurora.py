"""Follows docs/migrating.md from Java Aurora to this scheduler, back, and there again: `make test-aurora`.

$AURORA_BIN is a directory with Java Aurora's `aurora-scheduler` and `recovery-tool`, and Mesos's `mesos-log`. The
agents are simulated, so no Thermos is needed.
"""
import base64
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import threading
import unittest
import urllib.request

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from kazoo.client import KazooClient
from replicas import directory, log_tool, set_flags, written

JAVA, OURS = os.path.abspath(os.environ["AURORA_BIN"]), os.path.abspath(os.environ["BUILD"])
DEADLINE_S = 300
SYSTEMD_STOP_TIMEOUT_S = 90
GROUP_PATH = "/aurora/log"
THERMOS = {"name": "AuroraExecutor", "data": "{}"}
QUOTA = {"4": {"set": ["rec", 3, {"1": {"dbl": 1}}, {"2": {"i64": 1}}, {"3": {"i64": 1}}]}}


def kind_of(s):
    return os.path.dirname(s.argv[0])


def wait(condition, what):
    return wait_until(condition, DEADLINE_S, pause=0.5, what=what)


def stop(s):
    """Ours must exit on SIGTERM. Java Aurora can hang in its shutdown, and `systemctl stop` then kills it."""
    if kind_of(s) == OURS:
        s.stop(DEADLINE_S)
        return

    s.popen.terminate()
    try:
        s.popen.wait(SYSTEMD_STOP_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        print(f"{s.name}: Java Aurora did not exit on SIGTERM, and is killed", flush=True)
        s.kill9()


def set_quota(s, role):
    """Whether the write is acknowledged. Both kinds of scheduler understand this form."""
    body = json.dumps([1, "setQuota", 1, 1, {"1": {"str": role}, "2": {"rec": QUOTA}}], separators=(",", ":"))
    try:
        status, _, text = s.request("POST", "/api", body, {"Content-Type": "application/vnd.apache.thrift.json"})
    except (OSError, http.client.HTTPException):
        return False
    return status == 200 and json.loads(text)[4].get("0", {}).get("rec", {}).get("1") == {"i32": 1}


class MoveTest(unittest.TestCase):
    # ---- the cluster ----

    def begin(self, size, kind=JAVA):
        flags = ["-mesos_role=first", "-thermos_executor_path=/bin/true", "-transient_task_state_timeout=30secs",
                 "-native_log_write_timeout=20secs", "-max_registration_delay=5mins"]
        c = self.c = self.enterContext(Cluster(schedulers=size, zk=True, simulate=True, session_ms=10000, start=False,
                                               flags=flags, agent_resources="cpus:16;mem:16384;disk:100000"))
        c.master.start()
        c.zk.start()
        self.zk = KazooClient(c.zk.address)
        self.zk.start(DEADLINE_S)
        self.addCleanup(self.zk.close)
        self.addCleanup(self.zk.stop)
        self.key = pathlib.Path(c.dir, "key")
        self.key.write_bytes(base64.b64encode(os.urandom(32)))
        self.steady, self.updates, self.killed = {}, 0, []
        for s in c.schedulers:
            if kind == JAVA:
                self.initialize(s)
            self.start(s, kind)
        self.leader()

        self.acknowledged, self.writing, stopping = [], threading.Lock(), threading.Event()
        writer = threading.Thread(target=self.write_until, args=[stopping])
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stopping.set)

    def write_until(self, stopping):
        for number in itertools.count():
            if stopping.wait(0.1):
                return
            with self.writing:
                if set_quota(self.c.scheduler, f"written{number}"):
                    self.acknowledged.append(f"written{number}")

    def java_tool(self, name, *words):
        done = subprocess.run([f"{JAVA}/{name}", *words], env={**os.environ, "LIBPROCESS_IP": "127.0.0.1"},
                              capture_output=True, text=True, timeout=DEADLINE_S, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def initialize(self, s):
        directory(s).mkdir()
        self.java_tool("mesos-log", "initialize", f"--path={directory(s)}")

    def start(self, s, kind):
        s.argv[0] = f"{kind}/aurora-scheduler"
        set_flags(s, secrets_key_file=self.key if kind == OURS else None)
        s.spawn()

    def wait_recovered(self, s):
        def has_recovered():
            with urllib.request.urlopen(f"http://127.0.0.1:{s.libprocess_port}/metrics/snapshot", timeout=30) as page:
                return json.load(page).get("log/recovered") == 1
        wait(lambda: has_recovered() and s.get("/health"), f"{s.name} has the log")

    def leader(self):
        def find():
            self.assertEqual([s.name for s in self.c.schedulers if not s.alive], [], "these have exited")
            return next((s for s in self.c.schedulers if s.leads() and s.var("scheduler_lifecycle_ACTIVE") == 1), None)
        self.c.scheduler = wait(find, "a scheduler leads")
        return self.c.scheduler

    def wait_unregistered(self):
        wait(lambda: len(self.zk.get_children(GROUP_PATH)) < len(self.c.schedulers), "its session expires")

    def kill_leader(self):
        s = self.leader()
        s.kill9()
        self.killed.append(kind_of(s))
        self.wait_unregistered()
        self.start(s, kind_of(s))
        self.wait_recovered(s)
        self.check()

    # ---- users ----

    def aurora(self, *words, **options):
        done = run_aurora(*words, env=client_env(self.leader().http_port), timeout=DEADLINE_S, **options)
        return done.stdout + done.stderr

    def admin(self, *words, **options):
        return self.aurora(*words, program="aurora_admin", **options)

    def deploy(self, subcommand, key, **fields):
        job = {"cpus": 0.1, "ram": "32 MB", "disk": "16 MB", **fields}
        self.aurora(*subcommand.split(), f"local/{key}", "-", job=job)

    def read(self, method, **args):
        headers = {"Content-Type": "application/json"}
        body = self.leader().request("POST", f"/apibeta/{method}", json.dumps(args), headers)[2]
        (result,) = json.loads(body)["result"].values()
        return result

    def tasks(self, name, status):
        found = self.read("getTasksStatus", query={"jobName": name, "statuses": [status]})["tasks"]
        return {t["assignedTask"]["taskId"] for t in found}

    def keep_running(self, name):
        self.steady[name] = wait(lambda: self.tasks(name, "RUNNING"), f"{name} runs")

    def update_states(self):
        found = self.read("getJobUpdateSummaries", jobUpdateQuery={"role": "rolling"})["updateSummaries"]
        return [u["state"]["status"] for u in found]

    @contextlib.contextmanager
    def update_in_progress(self):
        """The move begins while the first new instance is watched. A launch after a backup would be lost with it."""
        self.updates += 1
        wait(lambda: len(self.tasks("web", "RUNNING")) == 2, "both instances run")
        old = self.tasks("web", "RUNNING")
        self.deploy("update start", "rolling/prod/web", executor={**THERMOS, "data": str(self.updates)}, instances=2,
                    update={"batch": 1, "watch": "10s"})
        wait(lambda: self.tasks("web", "RUNNING") - old, "a new instance runs")
        yield
        wait(lambda: self.update_states() == ["ROLLED_FORWARD"] * self.updates, "the update completes")

    def check(self):
        """Writes continue, none is lost, and no task has restarted."""
        before = len(self.acknowledged)
        wait(lambda: self.leader() and len(self.acknowledged) > before, "a write is acknowledged")
        self.assertEqual(set(self.acknowledged) - written(self.leader()), set())
        self.assertEqual({name: self.tasks(name, "RUNNING") for name in self.steady}, self.steady)

    # ---- the steps of the page ----

    def replace(self, s, kind):
        self.admin("scheduler_snapshot")
        if s is self.leader():
            self.assertIn("ROLLING_FORWARD", self.update_states())
        stop(s)
        shutil.rmtree(directory(s))
        self.wait_unregistered()
        earlier = os.path.getsize(s.log_path)
        self.start(s, kind)
        self.wait_recovered(s)
        self.check()

        # Otherwise two of Aurora's can elect a leader whose ballot is too low for ours, and which then exits.
        if kind == JAVA and kind_of(self.leader()) == OURS:
            log = pathlib.Path(s.log_path)
            wait(lambda: b"Persisted promised to" in log.read_bytes()[earlier:], "it has promised the ballot")

    def move_group(self, kind):
        """While the group is mixed, leaders are killed until the one of the old kind leads again."""
        last = self.leader()
        for s in self.c.followers():
            self.replace(s, kind)
            if kind == JAVA:
                self.assertIn("drops all stored secrets", self.aurora("status"))
        self.kill_leader()
        while self.leader() is not last:
            self.kill_leader()
        with self.update_in_progress():
            self.replace(last, kind)

    def assert_has_checksum(self, backup):
        report = subprocess.check_output([f"{OURS}/aurora-scheduler", "log", "verify-backup", f"--backup={backup}"])
        self.assertEqual(json.loads(report)["checksum"], "correct")

    def restore_single(self, kind):
        (s,) = self.c.schedulers
        with self.writing:  # changes after the backup are lost
            self.admin("scheduler_backup_now")
            self.assertEqual("ROLLING_FORWARD" in self.update_states(), self.updates > 0)
            stop(s)
        shutil.rmtree(directory(s))
        self.wait_unregistered()
        backup = max(pathlib.Path(self.c.dir).glob("backups*/scheduler-backup-*[0-9]"))
        if kind == OURS:
            self.zk.delete(GROUP_PATH)
            s.argv[0] = f"{OURS}/aurora-scheduler"
            log_tool(s, "import", "--quorum=1", f"--backup={backup}")
        else:
            self.assert_has_checksum(backup)
            self.initialize(s)
            flags = [flag for flag in s.argv if flag.startswith(("-native_log_", "-zk_endpoints"))]
            self.java_tool("recovery-tool", "-from=BACKUP", "-to=LOG", f"-backup={backup}", *flags)
        self.start(s, kind)
        self.check()

    def move_single(self, kind):
        with self.update_in_progress():
            self.restore_single(kind)
        self.kill_leader()

    def change_role(self, role):
        leader = self.leader()
        for s in [*self.c.followers(), leader]:
            s.stop()
            set_flags(s, mesos_role=role)
            self.start(s, OURS)
            self.wait_recovered(s)
        self.check()

    # ---- what Java Aurora lacks ----

    def volumes(self):
        return self.leader().rpc("listVolumes")["result"]["volumesResult"]["volumes"]

    def set_quota_once(self, cpus):
        """The HTTP status. The key is rejected while the response to another request is kept for it."""
        quota = {"resources": [{"numCpus": cpus}, {"ramMb": 1}, {"diskMb": 1}]}
        body = json.dumps({"ownerRole": "once", "quota": quota})
        return self.leader().request("POST", "/api/v1/setQuota", body, {"Idempotency-Key": "once"})[0]

    def versions(self):
        job = {"role": "www", "environment": "prod", "name": "command"}
        (result,) = self.leader().rpc("getJobHistory", job=job)["result"].values()
        return result["versions"]

    def use_own_features(self):
        wait(lambda: self.leader().replica()["features"], "the membership is closed")
        self.aurora("secret", "set", "www/token", input="value")
        self.deploy("job run", "www/prod/secretive", command="sleep 999", secrets={"TOKEN": "token"})
        self.keep_running("secretive")
        for command in ("sleep 998", "sleep 999"):
            self.deploy("job run", "www/prod/command", command=command, update={"watch": "1s"})
        self.assertEqual(len(self.versions()), 2)
        self.deploy("job run", "www/prod/db", command="sleep 999", data={"size": "100 MB"})
        self.aurora("job", "stop", "local/www/prod/db")
        (self.volume,) = self.volumes()
        self.assertEqual(self.set_quota_once(1), 200)
        self.assertNotEqual(self.set_quota_once(2), 200)

    def prepare_return(self):
        report = self.admin("check", "--rollback-to=java", status=1)
        for text in ("would give the volume", "secret www/token would be lost", "www/prod/db would be lost",
                     "www/prod/command would no longer start"):
            self.assertIn(text, report)
        self.change_role("second")
        self.assertNotIn("would give the volume", self.admin("check", "--rollback-to=java", status=1))

    def check_under_java(self):
        # If the volume were offered, the small task would be LOST, and the large one would get it.
        for name, disk in (("small", "16 MB"), ("large", "200 MB")):
            self.deploy("job create", f"other/prod/{name}", executor=THERMOS, disk=disk)
            self.keep_running(name)
            self.assertEqual(self.tasks(name, "LOST"), set())
        tasks = json.loads(self.c.master.get("/state"))["tasks"]
        self.assertEqual(["DYNAMIC" in t["resources"] for t in tasks if "large" in t["name"]], [False])

        self.aurora("job", "add", "local/www/prod/command/0", "1")
        wait(lambda: self.tasks("command", "LOST"), "a task that Java Aurora cannot launch is lost")

    def check_dropped_records(self):
        wait(lambda: len(self.tasks("command", "RUNNING")) == 2, "the waiting task starts")
        wait(lambda: self.leader().replica()["features"], "the membership is closed again")
        self.assertNotIn("www/token", self.aurora("secret", "list", "www"))
        wait(lambda: "a backup from before that has them" in self.aurora("status"), "the secrets are missed")
        self.assertLess(len(self.versions()), 2)
        self.assertEqual([s for s in self.read("getJobSummary", role="www")["summaries"] if "reasonCode" in s], [])
        self.assertEqual(self.set_quota_once(2), 200)

        self.assertNotIn(self.volume["id"], [v["id"] for v in self.volumes()])
        self.change_role("first")
        wait(lambda: [v["id"] for v in self.volumes()] == [self.volume["id"]], "the volume is recognized")

    # ---- the tests ----

    def there_back_and_there_again(self, size, move):
        self.begin(size)
        self.deploy("job create", "rolling/prod/web", executor=THERMOS, instances=2)
        self.deploy("job create", "www/prod/steady", executor=THERMOS)
        self.keep_running("steady")

        move(OURS)
        self.use_own_features()
        self.prepare_return()
        move(JAVA)
        self.check_under_java()
        move(OURS)
        self.check_dropped_records()

        self.check()
        self.assertEqual(set(self.killed), {JAVA, OURS})
        print(f"group of {size}: {len(self.acknowledged)} writes, {self.updates} updates, {len(self.steady)} steady "
              f"tasks; killed {self.killed.count(JAVA)} Java leaders and {self.killed.count(OURS)} others")

    def test_a_volume_that_java_aurora_has_given_away(self):
        """The operator has skipped the change of the role."""
        self.begin(1, OURS)
        self.deploy("job run", "www/prod/db", command="sleep 999", data={"size": "100 MB"})
        self.aurora("job", "stop", "local/www/prod/db")
        self.restore_single(JAVA)
        self.deploy("job create", "other/prod/large", executor=THERMOS, disk="200 MB")
        self.keep_running("large")
        self.restore_single(OURS)
        wait(lambda: "not offered" in self.aurora("volume", "list"), "the volume is inferred")
        self.aurora("job", "killall", "local/other/prod/large")
        wait(lambda: "unused" in self.aurora("volume", "list"), "the volume is offered")

    def test_java_aurora_restores_a_backup_with_a_checksum(self):
        self.begin(1, OURS)
        self.deploy("job create", "www/prod/steady", executor=THERMOS)
        self.keep_running("steady")
        self.check()
        self.restore_single(JAVA)
        self.assertEqual(kind_of(self.leader()), JAVA)

        # A running scheduler has a reader of its own.
        backup = min(pathlib.Path(self.c.dir).glob("backups*/scheduler-backup-*[0-9]"))
        self.assert_has_checksum(backup)
        self.admin("scheduler_stage_recovery", backup.name)
        (task,) = self.steady["steady"]
        self.assertIn(task, self.admin("scheduler_print_recovery_tasks"))

    def test_java_aurora_replays_deflated_transactions(self):
        self.begin(3)
        self.replace(self.c.followers()[0], OURS)
        while kind_of(self.leader()) != OURS:
            self.kill_leader()
        instances, data = 100, os.urandom(2000).hex()
        before = self.leader().var("scheduler_log_bytes_written")
        self.deploy("job create", "www/prod/large", executor={**THERMOS, "data": data}, instances=instances, cpus=99)
        self.assertLess(self.leader().var("scheduler_log_bytes_written") - before, instances * len(data) / 2)
        self.assertEqual(self.leader().var("scheduler_log_snapshots"), 0)

        self.kill_leader()
        self.assertEqual(kind_of(self.leader()), JAVA)
        tasks = self.read("getTasksStatus", query={"jobName": "large"})["tasks"]
        self.assertEqual([t["assignedTask"]["task"]["executorConfig"]["data"] for t in tasks], [data] * instances)

    def test_one_scheduler(self):
        self.there_back_and_there_again(1, self.move_single)

    def test_three_schedulers(self):
        self.there_back_and_there_again(3, self.move_group)


if __name__ == "__main__":
    unittest.main()
