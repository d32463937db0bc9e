"""What a token of one environment cannot take from another, and what `job plan` and `check` say about it.

The rules for routes are tested in test/unit/platform/routes.c."""
import json
import shlex
import unittest

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from secured import require_logins, write

REJECTED = "needs the permission for the whole role"
EXPOSED = "a token of another environment could read"
IMAGE = {"image": "localhost/web"}


def service(key, **fields):
    return {"job": key, "command": "sleep 999", "cpus": 0.1, "ports": ["http"], "update": {"watch": 0}, **fields}


class EnvironmentsTest(unittest.TestCase):
    def setUp(self):
        c = self.c = self.enterContext(Cluster(start=False, simulate=True))
        require_logins(c, "-private_reads=true", f"-secrets_key_file={write(c.dir, 'key', 'A' * 43 + '=')}")
        c.scheduler.argv += ["-preemption_delay=200ms", "-preemption_slot_search_interval=200ms",
                             "-preemption_slot_search_initial_delay=200ms", "-allowed_container_types=MESOS,DOCKER"]
        c.start()
        write(c.dir, ".netrc", "machine 127.0.0.1 login root password pw-root\n")

    def aurora(self, line, job=None, token="", fails=False, **options):
        words = shlex.split(line)
        if job:
            words.append(write(self.c.dir, "job.json", json.dumps(job)))
        env = client_env(self.c.scheduler.http_port, HOME=self.c.dir, AURORA_TOKEN=token)
        done = run_aurora(*words, env=env, status=None, **options)
        self.assertEqual(done.returncode != 0, fails, done.stdout + done.stderr)
        return done.stdout if words[0] == "token" else done.stdout + done.stderr

    def token(self, name, grants):
        return self.aurora(f"token create {grants} {name}").strip()

    def notes(self, token=""):
        report = self.aurora("check --json", program="aurora_admin", token=token)
        return [f["message"] for f in json.loads(report)["findings"] if f["message"].startswith("environments:")]

    def test_a_path_of_another_environment(self):
        prod, test = (self.token(name, f"--deploy www/{name}") for name in ("prod", "test"))
        login = {"host": "shop.test", "path": "/login"}
        self.aurora("job run", service("www/prod/web", routes=["shop.test"], docker=IMAGE), prod)

        alone = service("www/test/web", routes=[login])
        application = {"application": "www/test/shop", "jobs": [alone]}
        for command, file in (("job run --take-routes", alone), ("job create", alone), ("job plan", application),
                              ("job run", application)):
            self.assertIn(REJECTED, self.aurora(command, file, test, fails=True))
        self.assertEqual(self.notes(), [])

        self.assertIn("takes requests from www/prod/web", self.aurora("job run", application))
        self.assertEqual(self.notes(), [
            "environments: www/test/web takes the requests for https://shop.test/login from www/prod/web."])

        self.aurora("job run --take-routes", service("www/prod/web", routes=["shop.test", login], docker=IMAGE), prod)
        self.assertIn("served by www/prod/web", self.aurora("route list www/test/web"))

    def test_commands_that_share_a_unix_user(self):
        def shared():
            found = json.loads(self.aurora("status --json"))["problems"]
            return [p["reason"] for p in found if p["kind"] == "user_shared"]

        test = self.token("test", "--deploy www/test")
        self.aurora("job run", service("www/test/web"), test)
        self.aurora("job run", service("www/prod/web"))
        self.assertIn("shares its Unix user with www/prod/web", wait_until(shared, pause=0.5)[0])

        application = {"application": "www/test/shop", "jobs": [service("www/test/worker")]}
        for file in service("www/test/web", ram=33), application:
            self.assertIn("would share its Unix user", self.aurora("job run", file, test, fails=True))
        self.aurora("job run", service("www/test/worker", docker=IMAGE), test)
        self.aurora("job plan", service("www/test/mail"), self.token("both", "--deploy www/test --deploy www/prod"))

        self.aurora("job run", service("www/prod/web", docker=IMAGE))
        wait_until(lambda: not shared(), pause=0.5)

    def test_the_tokens_of_machines_outlast_their_creator(self):
        grants = {"edge": "--edge", "agent": "--permission thrift.AuroraAdmin:getAddressState:node1",
                  "edge-ci": "--deploy www", "mixed": "--permission thrift.AuroraAdmin:getAddressState --read www"}
        for name, options in grants.items():
            self.token(name, options)
        self.aurora("token revoke --created-by root")
        self.assertEqual({t["name"]: t["state"] for t in json.loads(self.aurora("token list --json"))["tokens"]},
                         {"edge": "VALID", "agent": "VALID", "edge-ci": "REVOKED", "mixed": "REVOKED"})

    def test_the_same_value_again_is_no_earlier_one(self):
        self.aurora("secret set www/prod/db", input="barley")
        self.assertNotIn("Replaced", self.aurora("secret set www/prod/db", input="barley"))
        self.aurora("secret restore www/prod/db", fails=True)
        self.assertIn("'aurora secret restore www/prod/db'", self.aurora("secret set www/prod/db", input="oats"))
        self.assertIn("www/prod/db has had another value", self.aurora("secret list www"))
        self.aurora("secret restore www/prod/db")
        self.assertNotIn("Replaced", self.aurora("secret set www/prod/db", input="barley"))

    def test_a_secret_of_the_whole_role(self):
        job = service("www/prod/web", secrets={"DB": "db"})
        self.aurora("secret set www/db", input="barley")
        self.aurora("job run", job)
        for number, grants in enumerate(("--deploy www/prod", "--deploy www", "--deploy shop/test", "--read www/test")):
            self.token(f"harmless{number}", grants)
        self.assertNotIn(EXPOSED, self.aurora("job plan", job))
        self.assertEqual(self.notes(), [])

        self.token("previews", "--deploy 'www/te*'")
        self.assertRegex(self.aurora("job plan", job), f"{EXPOSED}.* www/db")
        self.assertNotIn(EXPOSED, self.aurora("job plan", job | {"job": "www/test/web"}))
        (note,) = self.notes()
        self.assertRegex(note, f"www/prod/web uses the secret www/db, which {EXPOSED}")
        self.assertEqual(self.notes(self.token("monitor", "--read www/test")), [])

        self.aurora(note.split("'")[1].removeprefix("aurora "), input="oats")
        self.assertNotIn(EXPOSED, self.aurora("job plan", job))
        self.assertEqual(self.notes(), [])

    def test_a_secret_that_an_environment_hides(self):
        job = service("www/prod/web", secrets={"DB": "db"})
        self.assertIn("'aurora secret set www/prod/db'", self.aurora("job plan", job))
        self.aurora("secret set www/prod/db", input="barley")
        self.aurora("job run", job)
        self.assertIn("www/prod/db", self.aurora("secret list www/prod"))
        self.assertNotIn("/db", self.aurora("secret list www/test"))
        self.assertIn("different environments", self.aurora("secret set --environment test www/prod/db", fails=True))

        self.assertIn("jobs in prod will not get this value", self.aurora("secret set www/db", input="oats"))
        self.assertIn("does not get the newer value of www/db", self.aurora("job restart --if-outdated 'www/*'"))
        self.assertNotIn("will not get", self.aurora("secret set www/prod/db", input="oats"))
        self.assertNotIn("does not get", self.aurora("job restart --if-outdated --watch-secs 1 'www/*'"))

        self.aurora("secret delete --force www/prod/db")
        self.assertRegex(self.aurora("secret list www"), r"^(?!(?s:.*)www/prod/db  )(?s:.*)www/prod/db is deleted")

    def test_a_token_of_one_environment_preempts_nothing_in_another(self):
        def status(key):
            return [t["status"] for t in json.loads(self.aurora(f"job status --json {key}"))[0]["active"]]

        def large(key, **fields):
            return service(key, ports={"http": {"host": 31000}}, where={"host": host}, **fields)

        self.aurora("job run", service("www/prod/first"))
        host = self.c.tasks(jobName="first")[0]["assignedTask"]["slaveHost"]
        self.aurora("job killall www/prod/first")
        self.aurora("job run", large("www/prod/web", docker=IMAGE))
        self.aurora("set_quota local www 9 9GB 9GB", program="aurora_admin")

        test = self.token("test", "--deploy www/test")
        application = {"application": "www/test/shop", "jobs": [large("www/test/b", priority=2)]}
        for file in large("www/test/a", priority=1), application, large("www/test/c", tier="preferred"):
            self.assertIn("preempt nothing in other environments", self.aurora("job run --detach", file, test))

        # Meanwhile, the same token does preempt in its own environment.
        own = {"ports": {"http": {"host": 31001}}, "where": {"host": host}}
        self.aurora("job run", service("www/test/low", **own), test)
        self.aurora("job run", service("www/test/high", priority=1, **own), test)
        self.assertEqual([status(f"www/test/{name}") for name in "abc"], [["PENDING"]] * 3)
        self.assertEqual(len(self.c.tasks(jobName="web")), 1)
        self.assertEqual(status("www/prod/web"), ["RUNNING"])

        self.aurora("job run --detach", large("www/test/d", priority=1), self.token("role", "--deploy www"))
        wait_until(lambda: status("www/prod/web") == ["PENDING"], what="a token of the whole role preempts")

    def test_the_token_of_an_agent_speaks_only_for_it(self):
        def call(token, agent):
            body = json.dumps({"request": {"machine": {"name": agent}}})
            return self.c.scheduler.request("POST", "/api/v1/getAddressState", body,
                                            {"Authorization": f"Bearer {token}"})[0]

        bound, unbound = (self.token(f"agent{len(end)}", f"--permission thrift.AuroraAdmin:getAddressState{end}")
                          for end in (":node1", ""))
        self.assertEqual([call(bound, "node1"), call(bound, "node2"), call(bound, "*"), call(unbound, "node2")],
                         [200, 403, 403, 200])


if __name__ == "__main__":
    unittest.main()
