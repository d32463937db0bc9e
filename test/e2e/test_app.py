"""Releases through the command line and the RPC. test/unit/platform/release.c has the rules."""
import json
import os
import subprocess
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from tiers import extended

TIER = "ci"

FILE = """\
application: www/{{env}}/store  # {{nothing}} is bound in a comment
common: &app
  env: {BUILD: "{{build}}", TEXT: "{{{{build}} {{.State}}"}
  cpus: 0.01
  ram: 32
  disk: 8
jobs:
  - {<<: *app, job: "www/{{env}}/migrate", service: false, command: "{{migrate}}"}
  - {<<: *app, job: "www/{{env}}/web", command: exec sleep 999, update: {watch: 0s}}
  - {<<: *app, job: "www/{{env}}/smoke", service: false, command: "{{smoke}}"}
"""
APP, KEY = "www/prod/store", {"role": "www", "environment": "prod", "name": "store"}


class AppTest(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster())
        self.env = client_env(self.c.scheduler.http_port, AURORA_CLIENT_SPEED="10")
        self.write("app.yaml", FILE)
        self.write("prod.env", "env=prod\nbuild=0\nmigrate='exit 0'\nexport smoke='exit 0' # fine\nunused=hush\n")

    def write(self, name, text):
        Path(self.c.dir, name).write_text(text, encoding="utf-8")

    def aurora(self, line, *more, status=0):
        return run_aurora(*line.split(), *more, env=self.env, status=status, cwd=self.c.dir,
                          stderr=subprocess.STDOUT).stdout

    def release(self, build, *more, status=0, how="run"):
        return self.aurora(f"job {how} --bind build={build} --bind-file prod.env app.yaml", *more, status=status)

    def state(self, number):
        result = self.c.rpc("getRelease", application=KEY, number=number).get("result")
        return result and result["releaseResult"]["release"]["state"]

    def variables(self):
        web, = self.c.tasks(jobName="web", statuses=["RUNNING"])
        return json.loads(web["assignedTask"]["task"]["executorConfig"]["data"])["environment"]

    def test_a_revert_opens_nothing(self):
        def run(route, allow, *options, status=0):
            common = {"command": "exec sleep 999", "cpus": 0.01, "ram": 32, "disk": 8, "update": {"watch": "0s"}}
            jobs = [common | {"job": "www/prod/web", "ports": ["http"], "routes": [route], "allow": allow,
                              "shutdown_delay": "0s"}, common | {"job": "www/prod/worker"}]
            self.write("open.json", json.dumps({"application": APP, "jobs": jobs}))
            return self.aurora("job run open.json", *options, status=status)

        route = {"host": "shop.example.com"}
        run(route, ["a/b", "c/*"])
        self.assertIn("needs the secret site", run(route | {"password": {"secret": "site"}}, ["a/b"], status=4))
        run(route | {"password": {"secret": "site"}}, ["a/b"], "--even-if-blocked")
        named = r'(?s)keeps the password of shop.example.com.*does not restore "allow: c/\*"'
        plan = self.aurora(f"app revert --dry-run {APP}")
        self.assertRegex(plan, named)
        self.assertIn("release 1.\nwww/prod/web would change. It has 1 instance.\nwww/prod/worker would stay as it is.",
                      plan)
        self.assertNotIn("a/b", plan)
        self.assertIsNone(self.state(4))

        self.assertRegex(self.aurora(f"app revert {APP}"), named)
        self.assertRegex(self.aurora("route list"), r"shop.example.com .* password ")
        self.assertNotIn("c/*", self.aurora("job export www/prod/web"))
        self.assertNotIn("password of", self.aurora(f"app revert --even-if-blocked --to 3 {APP}"))
        self.assertRegex(self.aurora("job revert www/prod/web 1"), named)

    def test_a_password_outlasts_a_rollback_and_its_job(self):
        common = {"cpus": 0.01, "ram": 32, "disk": 8}

        def run(name, route, *more_jobs, status=0):
            web = {"job": f"www/prod/{name}", "command": "exec sleep 999", "ports": ["http"], "routes": [route],
                   "shutdown_delay": "0s", "update": {"watch": "0s"}}
            jobs = [common | job for job in (web, *more_jobs)]
            self.write("open.json", json.dumps({"application": APP, "jobs": jobs}))
            return self.aurora("job run --take-routes --prune --even-if-blocked open.json", status=status)

        public, private = {"host": "shop.example.com"}, {"host": "shop.example.com", "password": {"secret": "site"}}
        run("old", public)
        smoke_test = {"job": "www/prod/smoke", "service": False, "command": "false"}
        run("old", private, smoke_test, status=4)
        self.assertIn("has a password, and the file names none", run("old", public, status=10))
        run("new", private)
        self.aurora(f"app revert {APP}")
        self.assertNotRegex(self.aurora("route list"), " public ")

    def test_a_release_waits_for_the_check_of_an_unchanged_caller(self):
        def run(edition, status):
            common = {"cpus": 0.01, "ram": 32, "disk": 8, "update": {"watch": "0s"}}
            api = {"job": "www/prod/api", "command": f"echo {edition} >{self.c.dir}/edition; exec sleep 999"}
            front = {"job": "www/prod/front", "command": "exec sleep 999",
                     "health": {"command": f"grep good {self.c.dir}/edition", "every": "8s", "failures": 0}}
            self.write("calls.json", json.dumps({"application": APP, "jobs": [common | api, common | front]}))
            return self.aurora("job run calls.json", status=status)

        os.chmod(self.c.dir, 0o777)
        run("good", 0)
        self.assertIn("Rolled back: api", run("bad", 4))

    def test_release_failure_and_revert(self):
        self.assertIn("app.yaml:1:18: {{env}} is not bound", self.aurora("job run app.yaml", status=3))
        self.assertIn("Would run local/www/prod/migrate", self.release(1, "--exit-code", how="plan", status=1))
        self.assertRegex(self.release(1), r"(?ms)^www/prod/migrate  succeeded.*^www/prod/web      created.*"
                                          r"^www/prod/smoke    succeeded.*^Release 1 of www/prod/store is running.\n\Z")
        self.assertIn("No changes.\nRelease 1", self.release(1))
        self.release(1, "--exit-code", how="plan")
        self.release(2, "-m", "the second")

        failure = self.release(3, "--bind", "smoke=echo no $((6 * 7)); exit 5", status=4)
        self.assertIn("failed at job smoke. It exited with status 5. Rolled back: web.", failure)
        self.assertIn("no 42", failure)
        self.assertRegex(self.aurora("status"), r"(?s)www/prod/store\n  release_failed, .*no 42")
        self.assertRegex(self.aurora(f"app status {APP}"), r"(?s)no 42.*www/prod/web +2 +running")

        self.assertIn("with one of: 2 (the present one), 1.", self.aurora(f"app revert {APP}", status=10))
        self.assertIn("Release 4 of", self.aurora(f"app revert --to 1 {APP}"))
        self.assertEqual(self.variables(), {"BUILD": "1", "TEXT": "{{build}} {{.State}}"})
        self.assertEqual(len(self.c.tasks(jobName="migrate")), 3)
        self.assertRegex(self.aurora("app list"), r"www/prod/store +4 ")
        history = self.aurora(f"app history {APP}")
        self.assertRegex(history, r"(?s)a revert to release 1.*succeeded: the second\n  Values: build=2.*\+ env.BUILD")
        self.assertNotIn("hush", history)
        for options in "", " --json":
            self.assertEqual(self.aurora(f"job status {APP}{options}"), self.aurora(f"app status {APP}{options}"))
        for verb in ("status", "history", "revert", "abort", "restart"):
            self.aurora(f"app {verb} www/prod/none", status=6)

    @extended
    def test_colliding_releases_and_an_abort(self):
        slow = ("--bind", "migrate=sleep 999")
        self.assertIn("The release continues", self.release(1, *slow, "--timeout", "3s", status=9))
        self.assertIn("Release 1 is already doing this", self.release(1, *slow, "--detach"))
        words = "job run --bind build=2 --bind-file prod.env app.yaml".split()
        with subprocess.Popen([f"{self.c.build}/aurora", *words], env=self.env, cwd=self.c.dir) as second:
            wait_until(lambda: self.state(2) == "QUEUED")
            self.assertIn("would replace release 2", self.release(3, how="plan"))
            self.assertIn("replaces release 2", self.release(3, "--detach"))
            self.assertEqual(second.wait(60), 11)
        self.assertIn("was aborted at job migrate", self.aurora(f"app abort --yes {APP}"))
        self.assertEqual(self.state(3), "ABORTED")
        self.assertEqual([t["status"] for t in self.c.tasks()], ["KILLED"])

    @extended
    def test_the_rpc_takes_a_file_with_values(self):
        values = {"env": "prod", "build": '"7"', "migrate": "exit 0"}
        rejected = self.c.rpc("startRelease", request={"file": FILE, "values": values})
        self.assertIn("line 10, column 68: {{smoke}} is not bound", rejected["details"][0]["message"])
        self.c.rpc("startRelease", request={"file": FILE, "values": values | {"smoke": "exit 0"}})
        wait_until(lambda: self.state(1) == "SUCCEEDED")
        self.assertIn("No changes.", self.release('"7"'))

        body = json.dumps({"application": APP, "jobs": [{"job": "www/test/web", "command": "true"}]})
        self.assertIn(b"the role and the environment", self.c.scheduler.request("POST", "/api/v1/planRelease", body)[2])

    @extended
    def test_a_route_follows_a_renamed_job_and_returns(self):
        def release(names, options="", smoke="true", status=0):
            web = {"command": "exec sleep 999", "ports": ["http"], "routes": ["shop.test"], "ram": 32,
                   "health": {"command": "true", "every": "1s"}, "shutdown_delay": "0s", "update": {"watch": "0s"}}
            jobs = [*({**web, "job": f"www/prod/{name}"} for name in names),
                    {"job": "www/prod/smoke", "service": False, "command": smoke}]
            self.write("app.json", json.dumps({"application": APP, "jobs": jobs}))
            return self.aurora(f"job run {options} app.json", status=status)

        def servers():
            routes = self.c.rpc("listRoutes")["result"]["routesResult"]["routes"]
            return {route.get("servedBy", route["job"])["name"] for route in routes}

        self.assertIn("conflicts with job old", release(["old", "new"], status=10))
        self.assertIn("is running: https://shop.test\n", release(["old"]))
        self.assertIn("--take-routes", release(["new"], "--prune", status=10))
        release(["new"], "--prune --take-routes", "false", status=4)
        wait_until(lambda: servers() == {"old"})
        release(["new"], "--prune --take-routes")
        wait_until(lambda: servers() == {"new"})
        self.assertIn("is running: https://shop.test\n", self.aurora(f"app revert {APP}"))
        wait_until(lambda: servers() == {"old"})

    @extended
    def test_files_without_an_application_keep_their_meaning(self):
        for value in ("{A: b}", "example.com/shop/web:1", "example.com/shop/web", "/srv/shop/web"):
            field = "env" if "{" in value else "contact"
            self.write("old.yaml", f"application: &a {value}\n"
                                   f"jobs: [{{job: www/prod/old, command: 'echo {{{{{{{{x}}}}', {field}: *a}}]")
            self.assertRegex(self.aurora("job plan old.yaml"), r"(?s)kept as it is.*Would create.*echo \{\{\{\{x")
        self.aurora("job run --prune old.yaml", status=2)
        self.release(1, "--bind-file", "missing.env", status=3)

    @extended
    def test_a_restored_release_does_not_continue(self):
        self.release(1)
        self.release(2, "--bind", "smoke=sleep 999", "--detach")
        wait_until(lambda: self.c.tasks(jobName="smoke", statuses=["RUNNING"]))
        self.c.rpc("performBackup")
        self.c.rpc("stageRecovery", backupId=max(self.c.rpc("listBackups")["result"]["listBackupsResult"]["backups"]))
        self.c.rpc("commitRecovery")
        self.c.scheduler.popen.wait(60)
        self.c.scheduler.start()

        self.assertRegex(self.aurora(f"app status {APP}"),
                         r"(?s)restored from a backup.*web: It has stayed on release 2")
        self.assertIn("--to", self.aurora("job revert --bind env=prod app.yaml", status=10))
        self.aurora(f"app revert --to 1 {APP}")
        self.assertEqual(self.variables()["BUILD"], "1")


if __name__ == "__main__":
    unittest.main()
