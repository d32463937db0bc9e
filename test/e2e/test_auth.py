"""HTTP Basic with a shiro.ini: every encoding, port and page asks the same questions, SIGHUP replaces the users, and browsers can log in."""
import base64
import json
import os
import signal
import subprocess
import unittest

import thrift_api
from browser import Browser
from cluster import Cluster, free_port, wait_until
from schedules import NOT_DUE
from thrift.protocol.TBinaryProtocol import TBinaryProtocol
from thrift.transport.TSocket import TSocket
from thrift.transport.TTransport import TFramedTransport
from tiers import in_ci

TIER = "full"

INI = """[users]
root = secret, admin
bob = builder, web
[roles]
admin = *
web = thrift.AuroraSchedulerManager:*:www
"""
JSON, TJSON, TBINARY = "application/json", "application/vnd.apache.thrift.json", "application/vnd.apache.thrift.binary"


def message(name):
    """A call without arguments in Thrift's binary protocol."""
    return b"\x80\x01\x00\x01" + len(name).to_bytes(4, "big") + name.encode() + b"\0\0\0\1" + b"\0"


# How the method `snapshot` is called: path, content type, body, and what a good answer contains.
CALLS = [("/api", TJSON, b'[1,"snapshot",1,1,{}]', b'"1":{"i32":1}'),
         ("/api", TBINARY, message("snapshot"), b"\x08\x00\x01\x00\x00\x00\x01"),
         ("/apibeta/snapshot", JSON, b"{}", b'"OK"'),
         ("/api/v1/snapshot", JSON, b"{}", b'"OK"')]
PAGES = ["/quitquitquit", "/abortabortabort", "/logconfig", "/massfailure"]


def login(user):
    return {"Authorization": "Basic " + base64.b64encode(user.encode()).decode()}


class AuthTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(agents=1, simulate=True, start=False)
        cls.addClassCleanup(cls.c.close)
        cls.ini = os.path.join(cls.c.dir, "shiro.ini")
        cls.thrift_port = free_port()
        cls.write(INI)
        cls.audit = os.path.join(cls.c.dir, "audit.log")
        cls.c.scheduler.argv += ["-http_authentication_mechanism=BASIC", f"-shiro_ini_path={cls.ini}", f"-thrift_port={cls.thrift_port}",
                                 f"-audit_log={cls.audit}", "-trusted_proxies=127.0.0.1,10.0.0.0/8"]
        cls.c.start()

    @classmethod
    def write(cls, text):
        with open(cls.ini, "w", encoding="utf-8") as f:
            f.write(text)

    def ask(self, method, path, body=None, user=None, **headers):
        return self.c.scheduler.request(method, path, body, headers | (login(user) if user else {}))

    def call(self, name, user, **args):
        return json.loads(self.ask("POST", f"/api/v1/{name}", json.dumps(args), user)[2])

    def create(self, name, user="root:secret"):
        key = {"role": "www", "environment": "devel", "name": name}
        task = {"job": key, "owner": {"user": "x"}, "isService": True, "executorConfig": {"name": "CommandExecutor", "data": "sleep 1000"},
                "resources": [{"numCpus": 0.1}, {"ramMb": 16}, {"diskMb": 16}]}
        return self.call("createJob", user, description={"key": key, "owner": {"user": "x"}, "instanceCount": 1, "taskConfig": task})

    def test_job_files_are_authorized_for_their_job(self):
        for user, role, code in [(None, "www", "AUTH_FAILED"), ("bob:builder", "ads", "AUTH_FAILED"), ("bob:builder", "www", "OK")]:
            self.assertEqual(code, self.call("applyJob?dryRun", user, job=f"{role}/devel/file", command="true")["responseCode"])

    def test_versions_name_their_user_and_need_permission(self):
        key = {"role": "www", "environment": "devel", "name": "versions"}
        self.call("applyJob", "bob:builder", job="www/devel/versions", command="true", cron=NOT_DUE)
        self.addCleanup(self.call, "descheduleCronJob", "bob:builder", job=key)
        for method, args in (("scaleJob", {"instances": 2}), ("revertJob", {"version": 1}), ("stopJob", {}), ("startJob", {})):
            self.assertEqual("AUTH_FAILED", self.call(method, "bob:builder", job=key | {"role": "ads"}, **args)["responseCode"])
            self.assertEqual("OK", self.call(method, "bob:builder", job=key, **args)["responseCode"])
        versions = self.call("getJobHistory", None, job=key)["result"]["jobHistoryResult"]["versions"]
        self.assertEqual(["bob"] * 2, [v["user"] for v in versions])

    @in_ci
    def test_every_encoding_and_port(self):
        own = self.c.scheduler.http_port
        self.addCleanup(setattr, self.c.scheduler, "http_port", own)
        for port in (own, self.thrift_port):
            self.c.scheduler.http_port = port
            for path, kind, body, good in CALLS:
                with self.subTest(port=port, path=path, kind=kind):
                    headers = {"Content-Type": kind, "Accept": kind}
                    status, answer, _ = self.ask("POST", path, body, **headers)
                    self.assertEqual((status, answer["WWW-Authenticate"]), (401, 'BASIC realm="Apache Aurora Scheduler"'))
                    self.assertEqual(self.ask("POST", path, body, "root:wrong", **headers)[0], 401)
                    status, _, text = self.ask("POST", path, body, "bob:builder", **headers)
                    self.assertEqual(status, 403 if path.startswith("/api/v1/") else 200)
                    self.assertIn(b"Subject bob lacks permission", text)
                    status, _, text = self.ask("POST", path, body, "root:secret", **headers)
                    self.assertEqual(status, 200)
                    self.assertIn(good, text)

    def test_thrift_without_http(self):
        """Nobody can log in there, so nothing can be changed."""
        ttypes, service = thrift_api.generate()
        wire = TFramedTransport(TSocket("127.0.0.1", self.thrift_port))
        wire.open()
        self.addCleanup(wire.close)
        client = service.Client(TBinaryProtocol(wire))
        for refused in (client.snapshot(), client.killTasks(ttypes.JobKey("www", "prod", "x"), None, None)):
            self.assertEqual(refused.responseCode, ttypes.ResponseCode.AUTH_FAILED)
        self.assertEqual(client.getJobs("www", None, None).responseCode, ttypes.ResponseCode.OK)

    def test_pages_that_change_something(self):
        for path in PAGES:
            with self.subTest(path=path):
                self.assertEqual(self.ask("POST", path, "level=INFO")[0], 401)
                status, _, text = self.ask("POST", path, "level=INFO", "bob:builder")
                self.assertEqual(status, 403)
                self.assertIn(f"Subject bob lacks permission http:{path[1:]}", text.decode())
        self.assertEqual(self.ask("POST", "/logconfig", "level=INFO", "root:secret")[0], 200)
        self.assertEqual(self.ask("GET", "/logconfig")[0], 200)
        self.assertEqual(self.ask("GET", "/health", user="root:wrong")[0], 200)

    def test_changes_bear_the_name_of_the_user(self):
        self.assertEqual(self.create("named", "bob:builder")["responseCode"], "OK")
        key = {"role": "www", "environment": "devel", "name": "named"}
        self.c.wait_statuses(["RUNNING"], jobKeys=[key])  # a task that is still PENDING would leave no record
        self.assertEqual(self.call("killTasks", "bob:builder", job=key, instances=[0], message="m")["responseCode"], "OK")
        tasks = self.call("getTasksStatus", None, query={"jobKeys": [key]})["result"]["scheduleStatusResult"]["tasks"]
        self.assertIn("Killed by bob", json.dumps(tasks))

    def expect_audit(self, *lines):
        def read():
            with open(self.audit, encoding="utf-8") as f:
                return f.read()
        for line in lines:
            wait_until(lambda line=line: line in read(), what=line)

    def test_audit(self):
        """Each request that changes something, or was to, is in the file and in the log, with the client that a proxy names."""
        behind = {"X-Forwarded-For": "6.6.6.6, 192.0.2.1, 10.2.2.2"}
        create = self.create("audited", "bob:builder")
        self.assertEqual(create["responseCode"], "OK")
        for user in (None, "bob:builder", "root:secret", "root:wrong"):
            self.ask("POST", "/api/v1/snapshot", "{}", user, **behind)
            self.ask("POST", "/logconfig", "level=INFO", user)
        self.ask("POST", "/api/v1/snapshot", "{", "root:secret")
        self.ask("GET", "/api/v1/getJobs", user="root:secret")
        lines = ["user=bob address=127.0.0.1 method=createJob job=www/devel/audited outcome=OK",
                 "user=- address=192.0.2.1 method=snapshot outcome=AUTH_FAILED detail=",
                 "user=bob address=192.0.2.1 method=snapshot outcome=AUTH_FAILED detail=",
                 "user=root address=192.0.2.1 method=snapshot outcome=OK",
                 "user=root address=192.0.2.1 method=/api/v1/snapshot outcome=401 detail=",
                 "user=root address=127.0.0.1 method=snapshot outcome=400 detail=",
                 *(f"user={who} address=127.0.0.1 method=/logconfig outcome={status}"
                   for who, status in (("-", 401), ("bob", 403), ("root", '200 detail="level=INFO"'), ("root", 401)))]
        self.expect_audit(*lines)
        for line in lines:
            self.assertIn("INFO audit " + line, self.c.scheduler.log)
        with open(self.audit, encoding="utf-8") as f:
            self.assertNotIn("getJobs", f.read())
        os.rename(self.audit, self.audit + ".1")
        os.kill(self.c.scheduler.pid, signal.SIGHUP)
        wait_until(lambda: os.path.exists(self.audit), what="a new audit log")
        self.assertEqual(self.call("snapshot", "root:secret")["responseCode"], "OK")
        self.expect_audit("method=snapshot outcome=OK")

    def test_sighup(self):
        scheduler = self.c.scheduler

        def reload(text, said):
            seen = scheduler.log.count(said)
            self.write(text)
            os.kill(scheduler.pid, signal.SIGHUP)
            wait_until(lambda: scheduler.log.count(said) > seen, what=said)
        self.addCleanup(reload, INI, "users-read")
        self.assertEqual(self.call("snapshot", "root:secret")["responseCode"], "OK")
        reload("[users]\nroot\n", "ERROR users-kept")
        self.assertEqual(self.call("snapshot", "root:secret")["responseCode"], "OK")
        reload("[users]\nann = new, r\n[roles]\nr = thrift.AuroraAdmin:snapshot\n", "users-read")
        self.assertEqual(self.ask("POST", "/api/v1/snapshot", "{}", "root:secret")[0], 401)
        self.assertEqual(self.call("snapshot", "ann:new")["responseCode"], "OK")

    def test_browser(self):
        """Whoever has not logged in can look; after the login, actions work and pages follow them."""
        self.assertEqual(self.create("toy")["responseCode"], "OK")
        browser = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(browser.close)
        browser.open("/scheduler/www/devel/toy", "Its instance runs")
        browser.driver.get(f"http://root:secret@127.0.0.1:{self.c.scheduler.http_port}/login")
        wait_until(lambda: browser.driver.current_url.endswith("/scheduler"), what="the login leads to the pages")
        browser.open("/scheduler/www/devel/toy", "Its instance runs")
        browser.press("Scale…")
        browser.type("dialog[open] input", "3")
        browser.press("Scale to 3 instances")
        wait_until(lambda: not browser.js("return document.querySelector('dialog[open]')"), what="the dialog is closed")
        browser.wait("All 3 instances run")  # by the stream of events


class HashedTest(unittest.TestCase):
    def test_hashed_password(self):
        """What hash-password prints lets the user in, and nobody else."""
        build = os.environ["BUILD"]
        run = subprocess.run([f"{build}/aurora-scheduler", "hash-password"], input="s3cret\n", capture_output=True, text=True, timeout=60, check=True)
        with Cluster(agents=1, simulate=True, start=False) as c:
            with open(f"{c.dir}/shiro.ini", "w", encoding="utf-8") as f:
                f.write(f"[users]\nsally = {run.stdout.strip()}, admin\n[roles]\nadmin = *\n")
            c.scheduler.argv += ["-http_authentication_mechanism=BASIC", f"-shiro_ini_path={c.dir}/shiro.ini",
                                 "-shiro_credentials_matcher=org.apache.shiro.authc.credential.PasswordMatcher"]
            c.start()
            for user, status in (("sally:s3cret", 200), ("sally:secret", 401), ("sam:s3cret", 401)):
                self.assertEqual(c.scheduler.request("POST", "/api/v1/snapshot", "{}", login(user))[0], status)


class EndTest(unittest.TestCase):
    def test_who_ended_it(self):
        """The audit log says who has ended the scheduler, even if that happened at once."""
        for path in ("/quitquitquit", "/abortabortabort"):
            with self.subTest(path=path), Cluster(agents=1, simulate=True, start=False) as c:
                c.scheduler.argv += [f"-audit_log={c.dir}/audit.log"]
                c.start()
                try:
                    c.scheduler.request("POST", path)
                except OSError:
                    self.assertEqual(path, "/abortabortabort")
                self.assertEqual(c.scheduler.popen.wait(20), 0)
                with open(f"{c.dir}/audit.log", encoding="utf-8") as f:
                    self.assertIn(f"user=- address=127.0.0.1 method={path} outcome=200", f.read())


class StartTest(unittest.TestCase):
    """What a scheduler says that is started without the flags that it needs."""

    def test_open_to_everybody(self):
        """A warning at each start, unless users must log in or nobody else can reach the port."""
        with Cluster(agents=1, simulate=True, start=False) as c:
            with open(f"{c.dir}/shiro.ini", "w", encoding="utf-8") as f:
                f.write(INI)
            argv, warnings = c.scheduler.argv, 0
            public = [a.replace("-ip=127.0.0.1", "-ip=0.0.0.0") for a in argv]
            c.master.start()
            for flags, warned in ((argv, False), (public, True), (public, True),
                                  ([*public, "-http_authentication_mechanism=BASIC", f"-shiro_ini_path={c.dir}/shiro.ini"], False)):
                c.scheduler.argv = flags
                c.scheduler.start()
                c.scheduler.stop()
                warnings += warned
                self.assertEqual(c.scheduler.log.count(f"WARN unprotected address=0.0.0.0:{c.scheduler.http_port} "), warnings)
                self.assertEqual(c.scheduler.log.count("can run commands on the agents, kill jobs and stop the scheduler"), warnings)

    def test_refusals(self):
        build = os.environ["BUILD"]
        base = [f"{build}/aurora-scheduler", "-cluster_name=x", "-native_log_file_path=/nonexistent/log", "-mesos_master_address=127.0.0.1:1"]
        for flags, reason in (([], "flag -shiro_ini_path: is required"), (["-shiro_ini_path=/nonexistent/ini"], "cannot read /nonexistent/ini")):
            run = subprocess.run([*base, "-http_authentication_mechanism=BASIC", *flags], capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(run.returncode, 1)
            self.assertIn(reason, run.stderr)


if __name__ == "__main__":
    unittest.main()
