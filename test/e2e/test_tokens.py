"""docs/reference/access.md#rules-of-tokens, except what needs tasks. test_docs types the guide on a locked cluster."""

import contextlib
import http.client
import json
import shlex
import signal
import tempfile
import time
import unittest
from pathlib import Path

from certs import Authority
from cluster import Cluster, free_port, wait_until
from command_line import client_env, run_aurora
from secured import DEADLINE_S, USERS, job, login, recording_server, require_logins, succeed, usual_arguments, write
from tiers import extended

JOBS = "thrift.AuroraSchedulerManager"
LEAD = "lead = pw-lead, lead\n"
TEAM = USERS.replace("[roles]\n", f"{LEAD}[roles]\nlead = {JOBS}:*:www:test, thrift.AuroraAdmin:createToken\n")
OF_EDGES = {"getEdgeState", "getEdgeCertificates", "reportTraffic"}


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


class TokenCase(unittest.TestCase):
    def prepare(self, *more, simulate=True, **options):
        c = self.c = self.enterContext(Cluster(start=False, simulate=simulate, **options))
        self.home = self.enterContext(tempfile.TemporaryDirectory())
        key = write(c.dir, "key", "A" * 43 + "=")
        require_logins(c, "-private_reads=true", f"-secrets_key_file={key}", *more, users=TEAM)
        return c

    def aurora(self, line, token="", user="root", url=None, **options):
        write(self.home, ".netrc", f"machine 127.0.0.1 login {user} password pw-{user}\n")
        env = client_env(self.c.scheduler.http_port, HOME=self.home, AURORA_TOKEN=token)
        return run_aurora(*shlex.split(line), env=env | ({"AURORA_URL": url} if url else {}), **options)

    def create(self, line, **options):
        return self.aurora(f"token create {line}", **options).stdout.strip()

    def ask(self, token, path="/api/v1/getJobs", args=None, at=None):
        body = None if args is None else json.dumps(args)
        return (at or self.c.scheduler).request("POST" if body else "GET", path, body, bearer(token))

    def problems(self):
        status = succeed(self.c, "getClusterStatus")["result"]["clusterStatusResult"]
        return {p["kind"]: p["reason"] for p in status.get("problems", []) if p["kind"].startswith("token")}

    def follow_events(self, token, at=None):
        connection = http.client.HTTPConnection("127.0.0.1", (at or self.c.scheduler).http_port, timeout=DEADLINE_S)
        self.addCleanup(connection.close)
        connection.request("GET", "/api/v1/events", headers=bearer(token))
        stream = connection.getresponse()
        self.assertEqual(stream.status, 200)
        return stream

    def read_to_end(self, stream):
        text, deadline = b"", time.monotonic() + DEADLINE_S
        with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
            while piece := stream.read1():
                self.assertLess(time.monotonic(), deadline, "the stream stays open")
                text += piece
        return text

    def serve_https(self):
        """Returns the URL of each scheduler."""
        self.ca = Authority(self.c.dir)
        cert, key = self.with_ca(self.ca.issue("scheduler"))
        ports = {s: free_port() for s in self.c.schedulers}
        for s, port in ports.items():
            s.argv += [f"-https_port={port}", f"-tls_cert={cert}", f"-tls_key={key}"]
        return {s: f"https://127.0.0.1:{port}" for s, port in ports.items()}

    def with_ca(self, pair):
        Path(pair[0]).write_text(Path(pair[0]).read_text() + Path(self.ca.cert).read_text())
        return pair


class OneSchedulerTest(TokenCase):
    def test_from_creation_to_revocation(self):
        self.prepare().start()
        s = self.c.scheduler
        token, other = self.create("--deploy www/prod --expires 13d shop_ci"), self.create("other")
        self.aurora("job create www/prod/a -", token + "\r\n", job={"command": "true"})
        denied = self.aurora("job stop www/test/a", token, status=10).stderr
        self.assertRegex(denied, "^The token shop_ci lacks the grant --deploy www/test/a. It has")
        for user, password, status in (("shop_ci", token, 200), ("root", token, 401), (token, "x", 401)):
            self.assertEqual(s.request("GET", "/metrics", headers=login(user, password))[0], status)
        self.assertIn("does not know", self.ask(other.replace("other", "shop_ci"))[1]["Aurora-Denial"])
        self.assertIn("shop_ci is in use", wait_until(self.problems)["token_expiring"])
        self.assertRegex(self.aurora("token list").stdout, r"shop_ci +valid +root +[\d-]+ +[\d-]+ +--deploy www/prod\n")

        ended, kept = self.follow_events(token), self.follow_events(other)
        self.aurora(f"token revoke {token}")
        succeed(self.c, "createJob", description=job("later"))
        self.assertNotIn(b"later", self.read_to_end(ended))
        self.assertTrue(any(b"later" in line for line in kept))
        for line in ("job list", "events"):
            self.assertIn("shop_ci was revoked by root", self.aurora(line, token, status=30).stderr)
        self.assertIn(b"Wrong user name or password.", self.ask(token)[2])
        browser = login("shop_ci", token) | {"User-Agent": "Mozilla/5.0"}
        self.assertEqual([s.request("GET", path, headers=browser)[0] for path in ("/scheduler", "/login")], [403, 401])
        wait_until(lambda: not self.problems())

        self.assertEqual(self.ask(self.create("shop_ci"))[0], 200)
        self.assertIn("was revoked", self.ask(token)[1]["Aurora-Denial"])
        self.assertRegex(s.log, "user=root .*method=createToken .*token=shop_ci grants=DEPLOY")
        self.assertRegex(s.log, "user=shop_ci .*method=createJob")
        secret = token.split("_")[1].encode()
        self.assertEqual([f for f in Path(self.c.dir).rglob("*") if f.is_file() and secret in f.read_bytes()], [])

    def test_a_revocation_names_the_secrets_that_the_token_could_read(self):
        self.prepare().start()
        for secret in "www/prod/a", "www/prod/b", "www/test/a", "www/relay", "shop/prod/a":
            self.aurora(f"secret set {secret}", input="sesame")
        for i, (grants, expected) in enumerate((
            ("--read '*'", set()),
            ("--deploy www/test/web", {"www/test", "www (the whole role)"}),
            ("--exec '*/prod' --read www", {"www/prod", "shop/prod", "www (the whole role)"}),
            (f"--permission {JOBS}:createJob:shop", {"shop/prod"}),
        )):
            self.create(f"{grants} t{i}")
            said = self.aurora(f"token revoke t{i}").stderr
            named = said.partition("could read the secrets of ")[2].partition(". If")[0]
            self.assertEqual(set(named.split(", ")) - {""}, expected, grants)

    def test_what_each_grant_allows(self):
        self.prepare().start()
        methods = json.loads(self.c.scheduler.get("/api/v1"))
        changes = {m["name"] for m in methods if m["service"] != "ReadOnlyScheduler"}
        deploys = {m["name"] for m in methods if m["service"] == "AuroraSchedulerManager" and "Volume" not in m["name"]}
        deploys |= {"backupVolume", "listVolumeBackups"}
        cases = {
            "": (set(), ""),
            "--read '*'": (set(), "Read"),
            "--exec www": (set(), "Exec"),
            "--deploy local/www": (deploys, "Read DeploySome"),
            "--deploy www/test": (set(), "DeploySome"),
            f"--permission {JOBS}:killTasks,stopJob:www": ({"killTasks", "stopJob"}, ""),
            "--permission '*'": (changes - OF_EDGES - {"createToken"}, "Read Exec DeploySome"),
            "--admin": (changes - {"createToken"}, "Read Exec DeploySome"),
            "--edge": (changes & OF_EDGES, ""),
        }
        for i, (grant, (expected, rights)) in enumerate(cases.items()):
            token = self.create(f"{grant} t{i}")
            allowed = {m["name"] for m in methods
                       if self.ask(token, f"/api/v1/{m['name']}?dryRun", usual_arguments(m, job("a")))[0] != 403}
            self.assertEqual(allowed & changes, expected, grant)
            told = json.loads(self.ask(token, "/api/v1/getLogin?job=www/prod/a")[2])["result"]["login"]
            self.assertEqual((told["user"], set(told["methods"])), (f"t{i}", allowed))
            self.assertEqual([r for r in ("Read", "Exec", "DeploySome") if told[f"may{r}"]], rights.split())
            self.assertEqual(allowed - changes == {"getLogin"}, grant == "--edge")
            self.assertEqual(self.ask(token, "/vars")[0], 403 if grant == "--edge" else 200)

    def test_a_release_and_its_revert(self):
        self.prepare().start()
        whole = self.create("--deploy www/prod ci")
        namesake = self.create("--deploy www/prod/store --deploy www/prod/web one")
        web = {"job": "www/prod/web", "command": "serve {{v}}", "update": {"watch": "0s"}}
        file = write(self.home, "store.json", json.dumps({"application": "www/prod/store", "jobs": [web]}))
        for line in (f"job run --bind v=1 {file}", f"job run --bind v=2 {file}", "app revert www/prod/store"):
            self.assertRegex(self.aurora(line, namesake, status=None).stderr, r"lacks the grant --\w+ www/prod\. ")
            self.aurora(line, whole)
        other = self.create("--deploy www/test other")
        self.assertIn("grant --deploy www/prod.", self.aurora(f"job run --bind v=3 {file}", other, status=None).stderr)
        self.assertEqual(self.aurora("app history www/prod/store", whole).stdout.count("by ci,"), 3)

    def test_what_cannot_be_granted(self):
        self.prepare().start()
        self.create("--deploy 'www/test/web*' --read www/test own", user="lead")
        for grant in ("--deploy www", "--read 'www/test*'", "--exec www/test", "--admin", "--edge",
                      f"--read www/test --permission {JOBS}:stopJob:www:test,prod"):
            self.assertIn("cannot grant", self.aurora(f"token create {grant} a", user="lead", status=10).stderr)
        for line, why in (("root", "has a user"), ("own", "exists"), ("a:b", "letters"), ("--read www/ a", "ROLE"),
                          ("--read '' a", "ROLE"), ("--read west/www/prod a", "can match no job"),
                          (f"--permission {JOBS}:kilTasks a", "unknown method"), ("--read a " * 17 + "a", "16")):
            done = self.aurora(f"token create {line}", status=10)
            self.assertEqual((done.stdout, why in done.stderr), ("", True), done)
        for lifetime in ("0", "90", "-1d", "2020-01-01"):
            self.aurora(f"token create --expires={lifetime} a", status=2)
        self.assertIn("expires on 2098-12-31 23:59", self.aurora("token create --expires 2098-12-31 dated").stderr)
        self.assertIn("in minutes", self.aurora("token create --expires 3M brief").stderr)

    def test_changes_of_the_users(self):
        self.prepare().start()
        orphan, hidden = self.create("orphan", user="lead"), self.create("ann")
        write(self.c.dir, "shiro.ini", TEAM.replace(LEAD, "ann = pw-ann, admin\n"))
        self.c.scheduler.popen.send_signal(signal.SIGHUP)
        self.assertIn("its creator lead", wait_until(self.problems)["token_orphaned"])
        self.assertEqual([self.ask(orphan)[0], self.ask(hidden)[0]], [200, 401])
        self.assertEqual(self.aurora("token revoke --created-by lead").stdout, "Revoked the token orphan.\n")
        self.aurora("token revoke --created-by root", self.create("--admin admin"))
        self.assertNotIn("valid", self.aurora("token list").stdout)

    def test_login_needs_only_the_token(self):
        self.prepare()
        url = self.serve_https()[self.c.scheduler]
        self.c.start()
        token, stored = self.create("--read www ann"), Path(self.home, ".aurora/logins")
        env = {"HOME": self.home, "AURORA_CONFIG_ROOT": "/nowhere"}
        run_aurora("login", url, input=token + "x", env=env, status=30)
        self.assertNotIn(token, run_aurora("login", url, token, env=env, status=2).stderr)
        self.assertFalse(stored.exists())
        run_aurora("login", url + "/", input=f"{token}\r\n".encode("utf-16"), text=False, env=env)
        self.assertEqual(stored.stat().st_mode & 0o777, 0o600)
        self.assertIn("The token ann lacks", run_aurora("token", "list", env=env, status=10).stderr)

        elsewhere, seen = recording_server(self, 401)
        run_aurora("job", "list", elsewhere, env=env, status=30)
        self.assertEqual(seen, [login("root")["Authorization"]])
        run_aurora("logout", env=env)
        self.assertEqual(stored.read_text(), "")

    @extended
    def test_where_a_token_is_not_sent(self):
        self.prepare()
        self.serve_https()
        self.c.start()
        token = self.create("ann")
        other_ca = Authority(self.c.dir, "other")
        for pair in (self.with_ca(other_ca.issue("a")), other_ca.issue("b"), self.with_ca(self.ca.issue("c", "DNS:c"))):
            url, seen = recording_server(self, 401, certificate=pair)
            self.assertIn("certificate", self.aurora("job list", token, url=url, status=30).stderr)
            self.assertEqual(seen, [])

        plain, seen = recording_server(self, 401)
        downgrade = recording_server(self, 307, plain, self.with_ca(self.ca.issue("d")))[0]
        for url in (downgrade, recording_server(self, 302, plain + "/sign-in?next=")[0]):
            self.assertIn("sent there", self.aurora("job list", token, url=url, status=30).stderr)
        self.assertIn("not a whole token", self.aurora("job list", "a\nb: c", url=plain, status=30).stderr)
        self.assertEqual(seen, [None])

    def test_open_clusters(self):
        c = self.prepare()
        c.scheduler.argv.remove("-private_reads=true")
        c.start()
        created = self.aurora("token create --json --expires never a")
        self.assertIn("anyone can read", created.stderr)
        self.assertNotIn("expiresMs", json.loads(created.stdout)["token"])
        call = json.dumps({"tokenName": "beta", "hash": "0" * 64})
        beta = json.loads(c.scheduler.request("POST", "/apibeta/createToken", call, login("root"))[2])
        stored = beta["result"]["tokensResult"]["tokens"][0]
        self.assertEqual(stored["expiresMs"] - stored["createdMs"], 90 * 86400_000)
        anonymous = json.loads(self.ask("of-a-proxy", "/api/v1/getLogin")[2])["result"]["login"]
        self.assertEqual([anonymous.get(f) for f in ("user", "loginsRequired", "mayDeploySome")], [None, True, False])
        denial = f"The user reader lacks the permission {JOBS}:startRelease:www:prod."
        for user, method, status, wanted in (("reader", "startRelease", 200, denial), ("owner", "applyJob", 200, None),
                                             (None, "applyJob", 200, None), ("owner", "nothing", 400, None)):
            got = c.scheduler.request("GET", f"/api/v1/getLogin?job=www/prod/a&method={method}", headers=login(user))
            told = json.loads(got[2]).get("result", {}).get("login", {})
            self.assertEqual((got[0], told.get("denial")), (status, wanted))

        c.scheduler.stop()
        c.scheduler.argv.remove("-http_authentication_mechanism=BASIC")
        c.scheduler.start()
        self.assertIn("would protect nothing", self.aurora("token create b", status=10).stderr)
        self.aurora("login", input=json.loads(created.stdout)["value"], status=4)

    @extended
    def test_expiry_ends_a_stream(self):
        self.prepare().start()
        token = self.create("--expires 5s brief")
        self.read_to_end(self.follow_events(token))
        self.assertIn("The token brief expired on", self.aurora("job list", token, status=30).stderr)

    def test_restoring_a_backup(self):
        self.prepare().start()
        s, leaked = self.c.scheduler, self.create("leaked")
        backup = succeed(self.c, "performBackup")["result"]["writtenBackup"]
        self.aurora("token revoke leaked")
        newer = self.create("newer")
        succeed(self.c, "stageRecovery", backupId=backup["backupId"])
        s.popen.allow_exit()
        succeed(self.c, "commitRecovery")
        s.popen.wait(DEADLINE_S)
        s.start()
        self.assertEqual([self.ask(leaked)[0], self.ask(newer)[0]], [401, 200])

        for words in (["log", "import", f"--path={self.home}/a", "--quorum=1", f"--backup={backup['path']}"],
                      ["recovery-tool", "-from=BACKUP", "-to=LOG", f"-backup={backup['path']}",
                       f"-native_log_file_path={self.home}/b", "-native_log_quorum_size=1"]):
            self.assertIn("until they expire: leaked.", run_aurora(*words, program=s.argv[0], env={}).stderr)

        self.prepare(flags=[f"-backup_dir={Path(backup['path']).parent}"]).start()
        staged = self.aurora(f"scheduler_stage_recovery local {backup['backupId']}", program="aurora_admin")
        self.assertIn("until they expire: leaked.", staged.stderr)


class GroupTest(TokenCase):
    @extended
    def test_standbys_and_a_failover(self):
        c = self.prepare(schedulers=3)
        urls = self.serve_https()
        c.start()
        standby = c.followers()[0]
        token, revoked = self.create("--admin kept"), self.create("revoked")
        self.aurora("token list", token, url=urls[standby].replace("127.0.0.1", "localhost"))
        self.aurora("secret set --environment prod www/db", token, url=urls[standby], input="a")
        wait_until(lambda: self.ask(revoked, "/vars", at=standby)[0] == 200)
        stream = self.follow_events(revoked, standby)
        self.aurora("token revoke revoked")
        self.read_to_end(stream)

        c.scheduler.kill9()
        self.assertIn("www/prod/db", self.aurora("secret list", token, url=urls[standby]).stdout)
        self.assertEqual(self.ask(revoked, at=c.leader())[0], 401)

        last = next(s for s in c.followers() if s.alive)
        wait_until(lambda: self.ask(token, "/api/v1/getJobs?stale", at=last)[0] == 200)
        stream = self.follow_events(token, last)
        last.popen.allow_exit()
        c.scheduler.kill9()
        self.read_to_end(stream)
        self.assertEqual([self.ask(token, path, at=last)[0] for path in ("/release", "/metrics")], [503, 200])


if __name__ == "__main__":
    unittest.main()
