"""-http_authentication_mechanism=NEGOTIATE against Debian's KDC: tickets that are good, foreign, used before, or none at all."""
import base64
import http.client
import json
import os
import re
import shutil
import subprocess
import threading
import unittest

from cluster import Cluster, wait_until
from command_line import run_aurora
from kdc import Realm
from tiers import extended

TIER = "ci"

BAD = "Negotiate " + base64.b64encode(b"no ticket").decode()
INI = """[users]
sally = any, admin
bob = any, web
[roles]
admin = *
web = thrift.AuroraSchedulerManager:*:www
"""
SERVICE = "HTTP/localhost"
WAITING = 200  # LIMIT_CLIENT_TICKETS_WAITING


def flags(folder, keytab, principal=f"{SERVICE}@EXAMPLE.COM"):
    return ["-http_authentication_mechanism=NEGOTIATE", "-shiro_realm_modules=KERBEROS5_AUTHN,INI_AUTHNZ", f"-shiro_ini_path={folder}/shiro.ini",
            f"-kerberos_server_keytab={keytab}", f"-kerberos_server_principal={principal}", "-kerberos_debug"]


class KerberosTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(agents=1, simulate=True, start=False)
        cls.addClassCleanup(cls.c.close)
        cls.realm = Realm(cls.c.dir)
        cls.addClassCleanup(cls.realm.stop)
        cls.keytab = cls.realm.keytab(SERVICE)
        with open(f"{cls.c.dir}/shiro.ini", "w", encoding="utf-8") as f:
            f.write(INI)
        cls.users = {}
        for user in ("sally", "bob", "eve"):
            cls.realm.add(user, "secret")
            cls.users[user] = cls.realm.login(user, "secret")
        cls.c.scheduler.argv += flags(cls.c.dir, cls.keytab)
        cls.c.scheduler.env |= cls.realm.env
        cls.c.start()

    def snapshot(self, env, *more):
        """Returns the status, the body, and what curl said."""
        argv = ["curl", "-sSv", "--noproxy", "*", "--negotiate", "-u", ":", "-d", "{}", "-w", "%{http_code}", *more]
        p = subprocess.run([*argv, f"http://localhost:{self.c.scheduler.http_port}/api/v1/snapshot"], env=os.environ | env, capture_output=True,
                           text=True, timeout=60, check=True)
        return int(p.stdout[-3:]), p.stdout[:-3], p.stderr

    def test_users(self):
        status, body, _ = self.snapshot(self.users["sally"])
        self.assertEqual((status, json.loads(body)["responseCode"]), (200, "OK"))
        wait_until(lambda: "user=sally address=127.0.0.1 method=snapshot outcome=OK" in self.c.scheduler.log, what="the audit line")
        self.assertRegex(self.c.scheduler.log, r"\n\[\d+\] \d+\.\d+: ")  # the library's own words, for -kerberos_debug
        for user in ("bob", "eve"):
            status, body, _ = self.snapshot(self.users[user])
            self.assertEqual(status, 403)
            self.assertIn(f"Subject {user} lacks permission", body)

    def test_several_calls_on_one_connection(self):
        url = f"http://localhost:{self.c.scheduler.http_port}/api/v1/snapshot"
        self.assertEqual(self.snapshot(self.users["sally"], "-o", "/dev/null", url, "-o", "/dev/null", url, "-o", "/dev/null")[1], "200200")

    def test_aurora_admin(self):
        with open(f"{self.c.dir}/clusters.json", "w", encoding="utf-8") as f:
            json.dump([{"name": "main", "scheduler_uri": f"http://localhost:{self.c.scheduler.http_port}", "auth_mechanism": "KERBEROS"}], f)
        env = os.environ | {"AURORA_CONFIG_ROOT": self.c.dir}
        argv = [f"{self.c.build}/aurora_admin", "set_quota", "main", "www", "1", "1GB", "1GB"]
        for user, status in (("sally", 0), ("bob", 1)):
            run = subprocess.run(argv, env=env | self.users[user], capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(run.returncode != 0, status != 0, run)
            self.assertEqual("bob lacks the permission" in run.stdout + run.stderr, status != 0)

    @extended
    def test_aurora_admin_through_a_standby(self):
        for more in ([], ["-private_reads=true"]):
            with Cluster(simulate=True, schedulers=3, session_ms=20000, start=False, env=self.realm.env,
                         flags=[*flags(self.c.dir, self.keytab), "-hostname=localhost", *more]) as c:
                c.master.start()
                c.zk.start()
                for s in c.schedulers:
                    s.start(active=False)
                c.leader()
                standby = c.followers()[0]
                wait_until(lambda s=standby: s.request("GET", "/leaderhealth")[0] == 503, 60, what="the standby knows the leader")
                with open(f"{c.dir}/clusters.json", "w", encoding="utf-8") as f:
                    json.dump([{"name": "main", "scheduler_uri": f"http://localhost:{standby.http_port}", "auth_mechanism": "KERBEROS"}], f)
                run_aurora("set_quota", "main", "www", "1", "1GB", "1GB", build=c.build, program="aurora_admin",
                           env=os.environ | {"AURORA_CONFIG_ROOT": c.dir} | self.users["sally"])
                wait_until(lambda c=c: "user=sally address=127.0.0.1 method=setQuota outcome=OK" in c.scheduler.log, what="the audit line")

    def test_user_of_another_realm(self):
        """There is a sally in each realm, and only ours is an administrator."""
        other = Realm(self.c.dir, "OTHER.COM", trusted_by=self.realm)
        self.addCleanup(other.stop)
        other.add("sally", "other")
        status, body, _ = self.snapshot(other.login("sally", "other"))
        self.assertEqual(status, 403)
        self.assertIn("Subject sally@OTHER.COM lacks permission", body)

    def test_used_ticket(self):
        """Somebody who has seen a request can't use its header again."""
        _, _, said = self.snapshot(self.users["sally"])
        seen = re.findall(r"^> Authorization: (Negotiate \S+)", said, re.M)[-1]
        self.assertEqual(self.c.scheduler.request("POST", "/api/v1/snapshot", "{}", {"Authorization": seen})[0], 401)
        wait_until(lambda: "Request is a replay" in self.c.scheduler.log, what="the reason in the log")

    def test_no_ticket(self):
        for value, status in ((None, 401), (BAD, 401), ("Negotiate", 400), ("Negotiate *", 400), ("Basic c2FsbHk6YW55", 400)):
            with self.subTest(value=value):
                headers = {"Authorization": value} if value else {}
                answer = self.c.scheduler.request("POST", "/api/v1/snapshot", "{}", headers)
                self.assertEqual((answer[0], answer[1]["WWW-Authenticate"]), (status, "Negotiate" if status == 401 else None))
        self.assertEqual(self.c.scheduler.request("GET", "/api/v1/getJobs")[0], 200)

    def ask(self):
        """A request whose ticket is bad."""
        c = http.client.HTTPConnection("127.0.0.1", self.c.scheduler.http_port, timeout=60)
        self.addCleanup(c.close)
        c.request("POST", "/api/v1/snapshot", "{}", {"Authorization": BAD})
        return c

    def test_slow_keytab(self):
        """A file system that hangs holds up only those who log in, and no more than a number of them. A new keytab is used at once."""
        kept = self.keytab + ".kept"
        shutil.move(self.keytab, kept)
        os.mkfifo(self.keytab)
        answers = []
        client = threading.Thread(target=lambda: answers.append(self.snapshot(self.users["sally"])))
        client.start()
        with open(self.keytab, "wb"):  # waits until the scheduler reads it
            self.assertEqual(self.c.scheduler.get("/health"), b"OK\n")
            others = [self.ask() for _ in range(WAITING)]
            self.assertEqual(others[-1].getresponse().status, 429)
            self.assertEqual(answers, [])
            shutil.move(kept, self.keytab)
        client.join()
        self.assertEqual(answers[0][0], 401)
        self.assertEqual({c.getresponse().status for c in others[:-1]}, {401})
        self.assertEqual(self.snapshot(self.users["sally"])[0], 200)

    def test_refusals(self):
        """What a scheduler says that is started without a key."""
        base = [f"{self.c.build}/aurora-scheduler", "-cluster_name=x", "-native_log_file_path=/nonexistent/log", "-mesos_master_address=127.0.0.1:1"]
        given = flags(self.c.dir, self.keytab)
        for argv, reason in ((given[:3], "flag -kerberos_server_keytab: is required with NEGOTIATE"),
                             (given[:4], "flag -kerberos_server_principal: is required with NEGOTIATE"),
                             (flags(self.c.dir, "/nonexistent"), "/nonexistent"),
                             (flags(self.c.dir, self.keytab, "HTTP/other@EXAMPLE.COM"), "HTTP/other@EXAMPLE.COM"),
                             (["-http_authentication_mechanism=BASIC", *given[1:]], "flag -shiro_realm_modules: ")):
            with self.subTest(reason=reason):
                run = subprocess.run([*base, *argv], env=os.environ | self.realm.env, capture_output=True, text=True, timeout=60, check=False)
                self.assertEqual(run.returncode, 1)
                self.assertIn(reason, run.stderr)


if __name__ == "__main__":
    unittest.main()
