"""`aurora secret`: tasks get the values, nothing else shows them, and they outlive what the scheduler's state does."""

import base64
import hashlib
import json
import os
import pathlib
import pty
import shutil
import signal
import subprocess
import termios
import unittest

from certs import Authority
from cluster import Cluster, wait_until
from schedules import NOT_DUE
from secured import USERS, aurora, login, recording_server, require_logins
from task_client import DEADLINE_S, TaskClientTest
from tiers import in_ci

TIER = "full"

MARK = "correct-horse"
VALUE = f"{MARK} 'battery' $staple\né".encode()
DIGEST = 'printf %s "$TOKEN" | sha256sum; exec sleep 999'


def new_key():
    return base64.b64encode(os.urandom(32)).decode()


def key_file(scheduler):
    return pathlib.Path(scheduler.dir, f"{scheduler.name}.key")


def keyed_cluster(*flags, **options):
    """Not started yet. Each scheduler has a file of its own with the key c.key."""
    quick = [] if os.environ.get("TEST_MESOS_BIN") else ["--allocation-interval=100ms"]
    c = Cluster(start=False, flags=["-vlog=FINEST", *flags], master_flags=quick, **options)
    c.key = new_key()
    for s in c.schedulers:
        key_file(s).write_text(f"{c.key}\n")
        s.argv.append(f"-secrets_key_file={key_file(s)}")
    return c


class SecretsTest(TaskClientTest):
    ROLE = "www-data"

    def set(self, name, value=VALUE, **options):
        return self.aurora("secret", "set", f"{self.ROLE}/{name}", stdin=value, **options)

    def listed(self):
        return {s["name"]: s for s in json.loads(self.aurora("secret", "list", self.ROLE, "--json").stdout)["secrets"]}

    def admin(self, *words, status=0):
        done = subprocess.run(
            [f"{self.c.build}/aurora_admin", *words],
            env=self.client_env(),
            capture_output=True,
            text=True,
            timeout=DEADLINE_S,
            check=False,
        )
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout + done.stderr

    def use(self, name, secret=None, until="RUNNING", **fields):
        self.deploy(name, DIGEST, until, secrets={"TOKEN": secret or name}, **fields)

    def wait_value(self, job, value):
        def outputs():
            ids = [t["assignedTask"]["taskId"] for t in self.c.tasks(jobName=job, statuses=["RUNNING"])]
            return b"".join(self.c.scheduler.get(f"/api/v1/output?task={i}&file=stdout") for i in ids).decode()

        wait_until(lambda: hashlib.sha256(value).hexdigest() in outputs(), DEADLINE_S, what=f"{job} has {value[:40]}")

    def wait_reason(self, job, text):
        wait_until(
            lambda: text in self.aurora("job", "status", f"{self.ROLE}/prod/{job}").stdout.decode(),
            DEADLINE_S,
            pause=0.2,
            what=text,
        )

    def check_value(self, job, secret, value=VALUE):
        self.use(job, secret)
        self.wait_value(job, value)

    def start_group(self):
        self.c = self.enterContext(keyed_cluster(schedulers=3))
        self.c.start()
        wait_until(
            lambda: self.c.scheduler.replica()["features"], DEADLINE_S, what="the group has agreed on its features"
        )
        return self.c

    def give_keys(self, scheduler, *keys):
        before = scheduler.log.count("reloaded")
        key_file(scheduler).write_text("\n".join(keys))
        scheduler.popen.send_signal(signal.SIGHUP)
        wait_until(lambda: scheduler.log.count("reloaded") > before, DEADLINE_S, what="the reload")

    def assert_no_file_has_a_value(self):
        """The replicated logs, backups, process logs and audit log. Agents keep what their tasks get."""
        paths = [
            p
            for p in pathlib.Path(self.c.dir).rglob("*")
            if p.is_file() and not p.relative_to(self.c.dir).parts[0].startswith(("mesos", "input", "secrets"))
        ]
        self.assertIn("data.mdb", [p.name for p in paths])
        for path in paths:
            content = path.read_bytes()
            for form in (MARK.encode(), base64.b64encode(VALUE)[:16]):
                self.assertFalse(form in content, path)


class OneSchedulerTest(SecretsTest):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(keyed_cluster())
        cls.files = pathlib.Path(cls.c.dir, "secrets", cls.ROLE)
        cls.files.mkdir(parents=True)
        cls.c.scheduler.argv += [f"-secrets_dir={cls.files.parent}", f"-audit_log={cls.c.dir}/audit"]
        cls.c.start()

    @in_ci
    def test_from_missing_to_deleted(self):
        job = f"{self.ROLE}/prod/db"
        self.use("db", until="PENDING", instances=3)
        self.wait_reason("db", "is missing (set it with 'aurora secret set www-data/prod/db')")
        self.set("db")
        self.wait_value("db", VALUE)
        self.c.wait_statuses(["RUNNING"] * 3, jobName="db")
        self.assertNotIn(b"older value", self.aurora("job", "status", job).stdout)
        self.assertRegex(
            self.aurora("secret", "list").stdout.decode(),
            r"www-data/db +\d{4}-\S+ \S+ +- +[0-9a-f]{8} +prod/db\n",
        )

        self.set("db", b"second")
        self.assertIn(b"Instances 0-2 have an older value of db.", self.aurora("job", "status", job).stdout)
        self.c.rpc("restartShards", job={"role": self.ROLE, "environment": "prod", "name": "db"}, shardIds=[1])
        self.wait_value("db", b"second")
        self.assertIn(b"Instances 0, 2 have an older value of db.", self.aurora("job", "status", job).stdout)

        self.assertIn(b"is used by www-data/prod/db", self.aurora("secret", "delete", "www-data/db", status=10).stderr)
        self.assertIn(b"stay pending", self.aurora("secret", "delete", "--force", "www-data/db").stderr)
        self.assertNotIn("db", self.listed())
        self.assertIn(b"is not stored", self.aurora("secret", "delete", "www-data/db", status=10).stderr)
        self.assertEqual(len(self.c.tasks(jobName="db", statuses=["RUNNING"])), 3)

    def test_a_restart_stops_nothing_that_could_not_start_again(self):
        job = f"{self.ROLE}/prod/kept"
        self.set("kept")
        self.use("kept", instances=2)
        self.c.wait_statuses(["RUNNING"] * 2, jobName="kept")
        self.aurora("secret", "delete", "--force", "www-data/kept")
        self.assertRegex(
            self.aurora("job", "restart", "--watch-secs=0", job, status=10).stderr.decode(),
            "aborted before instance 0, which could not start again: .* is missing",
        )
        self.assertEqual([t["status"] for t in self.c.tasks(jobName="kept")], ["RUNNING"] * 2)

        (self.files / "kept").write_bytes(b"file")
        self.aurora("job", "restart", "--watch-secs=0", "--batch-size=2", job)
        self.wait_value("kept", b"file")

    def test_a_missing_secret_is_named_before_anything_stops(self):
        job, problem = f"{self.ROLE}/prod/named", rb"www-data/prod/named is missing"
        self.set("named")
        self.use("named")
        host = self.c.tasks(jobName="named")[0]["assignedTask"]["slaveHost"]
        self.aurora("secret", "delete", "--force", "www-data/named")
        wait_until(lambda: problem in self.aurora("status").stdout, DEADLINE_S, what="the job needs attention")
        self.assertIn(problem, self.aurora("job", "status", job).stdout)
        self.assertIn(problem, self.aurora("job", "restart", "--dry-run", job).stderr)
        self.assertIn(problem, self.aurora("agent", "drain", "--dry-run", host).stderr)
        self.aurora("job", "scale", job, "1")
        self.assertEqual([t["status"] for t in self.c.tasks(jobName="named")], ["RUNNING"])

        self.aurora("job", "restart", "--even-if-blocked", "--timeout=2s", job, status=9)
        self.c.wait_statuses(["KILLED", "PENDING"], jobName="named")
        self.set("named")
        self.c.wait_statuses(["KILLED", "RUNNING"], jobName="named")
        self.assertNotIn(problem, self.aurora("status").stdout)

    def test_a_restart_notices_a_secret_that_goes_between_two_batches(self):
        key, gate = {"role": self.ROLE, "environment": "prod", "name": "halfway"}, pathlib.Path(self.c.dir, "gate")
        (self.files / "halfway").write_bytes(b"file")
        gate.touch()
        check = f"test -e passed || (test -e {gate} && touch passed)"
        self.use("halfway", instances=2, health={"command": check, "every": "100ms", "delay": "0s", "grace": "10m"})
        self.c.wait_statuses(["RUNNING"] * 2, jobName="halfway")
        gate.unlink()

        self.c.rpc("restartJob", job=key, settings={"watchMs": 0})
        self.c.wait_statuses(["KILLED", "RUNNING", "STARTING"], jobName="halfway")
        (self.files / "halfway").unlink()
        gate.touch()
        self.wait_reason("halfway", "Aborted before instance 1, which could not start again")
        self.assertEqual(sorted(t["status"] for t in self.c.tasks(jobName="halfway")), ["KILLED", "RUNNING", "RUNNING"])

    def test_only_the_own_role_gets_it(self):
        self.aurora("secret", "set", "other/theirs", stdin=VALUE)
        self.use("theirs", until="PENDING")
        self.wait_reason("theirs", "Secret www-data/prod/theirs is missing")
        self.assertNotIn("theirs", self.listed())

    def test_a_template_gets_it(self):
        self.set("page")
        self.deploy(
            "page", "sha256sum page; exec sleep 999", files={"page": {"text": "%secret:page%", "template": True}}
        )
        self.wait_value("page", VALUE)
        self.assertEqual([j["name"] for j in self.listed()["page"]["jobs"]], ["page"])

    def test_values_are_read_like_files(self):
        cases = {
            "echo": (b"a b \n", b"a b "),
            "two-lines": (b"a\n\n", b"a\n"),
            "latin1": (b"\xe4\xff\x01", b"\xe4\xff\x01"),
            "notepad": ("\ufeffé\r\n".encode(), "é".encode()),
            "powershell": ("é\r\n".encode("utf-16"), "é".encode()),
            "full": (b"x" * 16384 + b"\n", b"x" * 16384),
        }
        for name, (given, _) in cases.items():
            pathlib.Path(self.c.dir, "input").write_bytes(given)
            self.aurora("secret", "set", f"{self.ROLE}/{name}", "--file", "input")
            self.use(name)
        for name, (_, expected) in cases.items():
            self.wait_value(name, expected)

        self.deploy("both", until="PENDING", secrets={"A": "full", "B": "echo"})
        self.wait_reason("both", "is too large")

    def test_unusable_values_change_nothing(self):
        self.set("kept")
        before = self.listed()["kept"]
        for value, status, reason in (
            (b"", 10, b"is empty"),
            (b"\r\n", 10, b"is empty"),
            (b"a\0b", 10, b"NUL byte"),
            (b"x" * 16385, 10, b"too large"),
            (b"x" * 70000, 6, b"too large"),
        ):
            self.assertIn(reason, self.set("kept", value, status=status).stderr)
        self.aurora("secret", "set", "www-data/kept", "--file", "absent", status=6)
        self.assertEqual(
            self.c.scheduler.request(
                "POST", "/api/v1/setSecret?dryRun", json.dumps({"role": self.ROLE, "name": "kept", "value": "other"})
            )[0],
            200,
        )
        self.assertEqual(self.listed()["kept"], before)

    def test_a_file_wins(self):
        (self.files / "filed").write_text("from the file")
        self.assertIn(b"-secrets_dir has a file for www-data/filed", self.set("filed").stderr)
        self.check_value("filed", "filed", b"from the file")
        (self.files / "filed").unlink()
        self.assertEqual(self.set("filed").stderr, b"")
        self.check_value("unfiled", "filed")

    def test_a_cron_job_warns_of_a_missing_secret(self):
        job = json.dumps({"cron": NOT_DUE, "command": "true", "secrets": {"A": "nightly"}}).encode()
        run = ("job", "run", "www-data/prod/nightly", "-")
        self.assertIn(b"'aurora secret set www-data/prod/nightly'", self.aurora(*run, stdin=job).stderr)
        self.set("nightly")
        self.assertNotIn(b"missing", self.aurora(*run, stdin=job).stderr)

    def at_terminal(self, typed):
        """Returns the exit status and what the terminal has shown."""
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        client = self.spawn("secret", "set", "www-data/typed", stdin=theirs, stdout=theirs, stderr=theirs)
        shown = b""
        while b"Value of www-data/typed: " not in shown:
            shown += os.read(ours, 4096)
        if typed:
            os.write(ours, typed)
        else:
            client.send_signal(signal.SIGINT)
        status = client.wait(DEADLINE_S)
        self.assertTrue(termios.tcgetattr(theirs)[3] & termios.ECHO)

        # What the client has left unread would reach the shell.
        os.write(ours, b"END\n")
        self.assertEqual(os.read(theirs, 4096), b"END\n")
        while b"END" not in shown:
            shown += os.read(ours, 4096)
        self.assertNotIn(MARK.encode(), shown)
        return status, shown

    def test_at_a_terminal(self):
        self.assertNotEqual(self.at_terminal(None)[0], 0)
        for pasted in (f"{MARK}\n{MARK}\n{MARK}", f"{MARK}\n{MARK}", "x" * 5000 + "\n"):
            status, shown = self.at_terminal(pasted.encode())
            self.assertEqual(status, 6)
            self.assertIn(b"--file", shown)
        self.assertNotIn("typed", self.listed())
        self.assertEqual(self.at_terminal(f"{MARK}\n".encode())[0], 0)
        self.check_value("typed", "typed", MARK.encode())

    def test_on_the_way(self):
        """To the client, 0.0.0.0 is another machine. Linux connects it to this one."""
        port = self.c.scheduler.http_port
        self.assertIn(
            b"plain HTTP", self.aurora("secret", "set", f"http://0.0.0.0:{port}/www-data/way", stdin=VALUE).stderr
        )

        ca = Authority(self.c.dir)
        plain, requests = recording_server(self, 401)
        secure, _ = recording_server(self, 307, plain, ca.issue("proxy"))
        pathlib.Path(self.c.dir, "input").write_bytes(VALUE)
        done = aurora(self.c, f"secret set www-data/way --file {self.c.dir}/input", secure, SSL_CERT_FILE=ca.cert)
        self.assertEqual((done.returncode, requests), (30, []))
        self.assertIn("No secret is sent there", done.stdout)

    def test_a_retry_with_an_idempotency_key(self):
        def post(value):
            body = json.dumps({"role": self.ROLE, "name": "retried", "value": value})
            return self.c.scheduler.request("POST", "/api/v1/setSecret", body, {"Idempotency-Key": "retried"})[0]

        self.assertEqual(post(MARK), 200)
        first = self.listed()["retried"]
        self.assertEqual((post(MARK), post("another")), (200, 400))
        self.assertEqual(self.listed()["retried"], first)

    def test_nothing_shows_a_value(self):
        s = self.c.scheduler
        seen = [
            self.aurora("secret", "set", "-v", "www-data/hidden", stdin=VALUE).stderr,
            self.aurora("secret", "set", f"www-data/hidden={MARK}", status=2).stderr,
            self.aurora("secret", "set", "www-data/hidden", MARK, status=2).stderr,
            self.aurora("secret", "set", "www-data/hidden", f"--value={MARK}", status=2).stderr,
        ]
        self.check_value("hidden", "hidden")

        whole = {"role": self.ROLE, "name": "hidden", "value": MARK}
        wrong = [
            json.dumps(whole)[:-2],
            f"value={MARK}",
            *map(
                json.dumps,
                (
                    whole | {"value": [MARK]},
                    whole | {"value": MARK * 6000},
                    whole | {"value": MARK + "\0"},
                    whole | {"bytes": "eA=="},
                    whole | {"bytes": MARK},
                    whole | {"name": "../x"},
                    {"role": self.ROLE, "name": "hidden"},
                    {"value": MARK},
                ),
            ),
        ]
        for api in ("api/v1", "apibeta"):
            for body in wrong:
                seen.append(s.request("POST", f"/{api}/setSecret", body)[2])
                self.assertNotIn(b'"OK"', seen[-1], body[:100])
        seen += [
            s.request(method, f"/api/v1/setSecret?role=www-data&name=hidden&value={MARK}")[2]
            for method in ("GET", "POST")
        ]

        self.c.rpc("performBackup")
        seen += [
            self.aurora("secret", "list", "--json").stdout,
            self.aurora("job", "status", "www-data", "--json").stdout,
            *(s.get(path) for path in ("/vars", "/metrics", "/state", "/api/v1/cluster")),
        ]
        for text in seen:
            self.assertNotIn(MARK.encode(), text)
        audit = pathlib.Path(self.c.dir, "audit")
        wait_until(lambda: "method=performBackup" in audit.read_text(), DEADLINE_S, what="the audit log")
        self.assertRegex(audit.read_text(), "method=setSecret .*outcome=OK role=www-data secret=hidden")
        self.assert_no_file_has_a_value()


class PermissionsTest(SecretsTest):
    def test_each_role_has_its_own(self):
        self.c = self.enterContext(keyed_cluster(simulate=True))
        more = USERS.replace("[roles]", "setter = pw-setter, setter\nprod = pw-prod, prod\n[roles]")
        more += (
            "setter = thrift.AuroraSchedulerManager:setSecret:www\nprod = thrift.AuroraSchedulerManager:*:www:prod\n"
        )
        require_logins(self.c, "-private_reads=true", users=more)
        self.c.start()

        def allowed(method, **args):
            statuses = {
                user: self.c.scheduler.request("POST", f"/api/v1/{method}?dryRun", json.dumps(args), login(user))[0]
                for user in (None, "root", "owner", "setter", "prod", "reader", "deployer", "stranger")
            }
            self.assertEqual(statuses.pop(None), 401)
            self.assertLessEqual(set(statuses.values()), {200, 403})
            return [user for user, status in statuses.items() if status == 200]

        pathlib.Path(self.c.dir, "input").write_bytes(VALUE)
        self.assertEqual(aurora(self.c, f"secret set www/db -f {self.c.dir}/input", user="setter").returncode, 0)
        self.assertRegex(aurora(self.c, "secret list www", user="owner").stdout, "www/db .* setter ")
        self.assertEqual(allowed("setSecret", role="www", name="db", value="x"), ["root", "owner", "setter"])
        self.assertEqual(allowed("deleteSecret", role="www", name="db"), ["root", "owner"])
        self.assertEqual(allowed("listSecrets", role="www"), ["root", "owner", "setter", "deployer"])
        self.assertEqual(allowed("listSecrets"), ["root"])
        self.assertEqual(allowed("reencryptSecrets"), ["root"])


class SurvivalTest(SecretsTest):
    def test_failover_and_rotation(self):
        c = self.start_group()
        leader, standbys = c.scheduler, c.followers()
        self.set("before")
        self.set("gone")
        c.rpc("snapshot")
        self.aurora("secret", "set", f"http://127.0.0.1:{standbys[0].http_port}/www-data/after", stdin=VALUE)
        self.aurora("secret", "delete", "www-data/gone")
        for i in range(60):
            self.assertEqual(c.rpc("setSecret", role="many", name=f"n{i}", value=MARK)["responseCode"], "OK")
        before = self.listed()

        # Only the leader has the new key, which is the mistake that the manual warns of.
        key = new_key()
        self.give_keys(leader, key, c.key)
        self.assertIn("Encrypted 63 secrets", self.admin("secret", "reencrypt"))  # with the deleted one
        self.assertIn("Encrypted 0 secrets", self.admin("secret", "reencrypt"))
        for s in standbys:
            wait_until(lambda s=s: s.var("secrets_unreadable") == 63, DEADLINE_S, what="the standby's metric")
        leader.kill9()
        c.leader()
        self.use("before", until="PENDING")
        self.wait_reason("before", f"-secrets_key_file lacks the key {self.listed()['before']['keyId']}")
        self.assertIn("secrets-unreadable secrets=63", c.scheduler.log)
        self.assertIn(b"cannot decrypt 2 secrets", self.aurora("secret", "list", self.ROLE).stderr)
        self.assertIn("cannot decrypt 63 secrets", self.admin("secret", "reencrypt", status=1))
        self.aurora("secret", "delete", "many/n0")

        self.give_keys(c.scheduler, key)
        self.wait_value("before", VALUE)
        self.check_value("after", "after")
        self.assertEqual(
            {name: s["changedMs"] for name, s in self.listed().items()},
            {name: s["changedMs"] for name, s in before.items()},
        )
        self.assert_no_file_has_a_value()

    def test_a_leader_without_the_flag_loses_nothing(self):
        c = self.c = self.enterContext(keyed_cluster())
        c.start()
        s = c.scheduler
        self.set("db")

        key_file(s).write_text(f"{c.key[:-5]}\n")
        s.popen.send_signal(signal.SIGHUP)
        wait_until(lambda: "a key must be 32 bytes" in s.log, DEADLINE_S, what="the failed reload")
        self.assertTrue(self.listed()["db"]["readable"])
        self.assertNotIn(c.key[:20], s.log)
        key_file(s).write_text(c.key)

        s.stop()
        flag = s.argv.pop()
        s.start()
        self.assertIn(b"has no -secrets_key_file", self.set("db", status=10).stderr)
        self.use("db", until="PENDING")
        self.wait_reason("db", "the leading scheduler has no -secrets_key_file")
        self.admin("scheduler_snapshot")
        s.kill9()
        s.argv.append(flag)
        s.start()
        self.wait_value("db", VALUE)

    def test_backups(self):
        c = self.c = self.enterContext(keyed_cluster())
        c.start()
        s = c.scheduler
        self.set("db")
        task = self.deploy("unwanted")
        key_id = self.listed()["db"]["keyId"]
        said = f"only the ciphertext of 1 stored secret, and no key. Decrypting needs the key {key_id}"
        self.assertIn(said, self.admin("scheduler_backup_now"))
        backup = max(pathlib.Path(c.dir, "backups").glob("scheduler-backup-*[0-9]"))
        self.set("db", b"later")
        self.set("later")

        staged = self.admin("scheduler_stage_recovery", backup.name)
        self.assertIn(said, staged)
        self.assertIn("loses the present value of 2 stored secrets", staged)
        self.admin("scheduler_delete_recovery_tasks", task)
        s.popen.allow_exit()
        self.admin("scheduler_commit_recovery")
        s.popen.wait(DEADLINE_S)
        s.start()
        self.assertEqual(list(self.listed()), ["db"])
        self.check_value("restored", "db")

        s.stop()
        shutil.rmtree(f"{c.dir}/log")
        imported = subprocess.run(
            [s.argv[0], "log", "import", f"--path={c.dir}/log", "--quorum=1", f"--backup={backup}"],
            capture_output=True,
            text=True,
            check=True,
        )
        self.assertIn(said, imported.stderr)
        s.start()
        self.check_value("imported", "db")
        self.assert_no_file_has_a_value()


if __name__ == "__main__":
    unittest.main()
