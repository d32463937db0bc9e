"""What a token of one environment cannot take from another, and what `job plan` and `check` say about it.

The rules for routes are tested in test/unit/core/routes.c."""
import json
import shlex
import unittest

from cluster import Cluster
from command_line import client_env, run_aurora
from secured import require_logins, write

REJECTED = "needs the permission for the whole role"
EXPOSED = "a token of another environment could read"


def service(key, **fields):
    return {"job": key, "command": "sleep 999", "cpus": 0.1, "ports": ["http"], "update": {"watch": 0}, **fields}


class EnvironmentsTest(unittest.TestCase):
    def setUp(self):
        c = self.c = self.enterContext(Cluster(start=False, simulate=True))
        require_logins(c, "-private_reads=true", f"-secrets_key_file={write(c.dir, 'key', 'A' * 43 + '=')}")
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
        self.aurora("job run", service("www/prod/web", routes=["shop.test"]), prod)

        alone = service("www/test/web", routes=[login])
        application = {"application": "www/test/shop", "jobs": [alone]}
        for command, file in (("job run --take-routes", alone), ("job create", alone), ("job plan", application),
                              ("job run", application)):
            self.assertIn(REJECTED, self.aurora(command, file, test, fails=True))
        self.assertEqual(self.notes(), [])

        self.assertIn("takes requests from www/prod/web", self.aurora("job run", application))
        self.assertEqual(self.notes(), [
            "environments: www/test/web takes the requests for https://shop.test/login from www/prod/web."])

        self.aurora("job run --take-routes", service("www/prod/web", routes=["shop.test", login]), prod)
        self.assertIn("served by www/prod/web", self.aurora("route list www/test/web"))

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


if __name__ == "__main__":
    unittest.main()
