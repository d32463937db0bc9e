"""An application's file in a pipeline and in daily work: retries, typos, reverts, and what the client warns of."""
import base64
import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from command_line import DEADLINE_S, client_env, run_aurora
from schedules import NOT_DUE
from tiers import extended

MIGRATE = {"job": "www/prod/migrate", "command": "true", "service": False}
NIGHTLY = {"job": "www/prod/nightly", "command": "true", "cron": NOT_DUE}
FILE = "shop.json"


def service(name, v=1, **fields):
    return {"job": f"www/prod/{name}", "command": "exec sleep 600", "env": {"V": str(v)}, "ram": 16, "disk": 16,
            "update": {"watch": "100ms"}, **fields}


def key(name):
    return {"role": "www", "environment": "prod", "name": name}


class Binds(unittest.TestCase):
    def test_only_a_near_match_is_an_error(self):
        long = "a_name_that_has_more_than_thirty_two_bytes"
        typos = [("{{release}}", "relaese"), ("{{release}}", "RELEASE"), ("{{tag}}", "tga"), ("{{tags}}", "tag"),
                 ("{{image_tag}}", "imageTag"), ("{{ tag }}", "tag"), ("{{" + long + "}}", long[1:])]
        others = [("{{.Name}}", "Name"), ("{{ .Name }}", "name"), ("{{end}}", "env"), ("{{$tag}}", "tag"),
                  ("{{a}}", "b"), ("{{host}}", "port"), ("{{tag}} {{tags}}", "tag"), ("x", "tag"), ("{{}}", "a")]
        for text, name in typos + others:
            for file in json.dumps(service("web", text)), f"job: a/prod/b\ncommand: echo {text}\n# {{{{{name}s}}}}\n":
                with self.subTest(file=file, name=name):
                    run_aurora("job", "inspect", "--bind", f"{name}=2", "-", env=client_env(1), input=file,
                               status=3 if (text, name) in typos else 0)


@extended
class Application(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        keys = self.dir / "keys"
        keys.touch(0o600)
        keys.write_bytes(base64.b64encode(os.urandom(32)))
        self.c = self.enterContext(Cluster(simulate=False, flags=[f"-secrets_key_file={keys}", "-mesos_role=aurora"]))
        self.env = os.environ | client_env(self.c.scheduler.http_port, HOME="/nowhere", AURORA_CLIENT_SPEED="10")

    def aurora(self, line, status=0, **options):
        options = {"stderr": subprocess.STDOUT, **options}
        return run_aurora(*line.split(), env=self.env, cwd=self.dir, status=status, **options).stdout

    def result(self, line, status=0):
        return json.loads(self.aurora(line + " --json", status, stderr=subprocess.PIPE))

    def names(self, line, status=0):
        return [x["job"].split("/")[-1] for x in self.result(line, status)]

    def deploy(self, *jobs, how="run", status=0, file=FILE):
        (self.dir / file).write_text(json.dumps(jobs))
        return self.aurora(f"job {how} {file}", status)

    def running(self, name):
        return {t["assignedTask"]["taskId"] for t in self.c.tasks(jobName=name, statuses=["RUNNING"])}

    def retry(self):
        """Returns once it follows the update."""
        argv = [f"{self.c.build}/aurora", "job", "run", f"--timeout={DEADLINE_S}", FILE]
        p = self.enterContext(subprocess.Popen(argv, env=self.env, cwd=self.dir, text=True, stdout=subprocess.PIPE,
                                               stderr=subprocess.STDOUT))
        self.assertTrue(any("Waiting for the update" in line for line in p.stdout))
        return p

    def test_a_retry_has_the_result_of_the_update(self):
        self.deploy(service("web"))
        slow = service("web", 2, instances=2, update={"watch": "1h", "surge": 1})
        self.deploy(slow, how="run -d")
        for other in {"env": {}}, {"instances": 3}, {"update": {"watch": "1h"}}, {"update": {"surge": 1}}:
            self.assertIn("currently updating", self.deploy(slow | other, status=10))
        self.assertEqual(409, self.c.scheduler.request("POST", "/api/v1/applyJob", json.dumps(slow))[0])
        self.assertIn("already under way", self.deploy(slow, service("later"), how="plan"))
        retry = self.retry()
        self.aurora("update abort www/prod/web")
        self.assertIn("Not deployed: local/www/prod/later", retry.communicate()[0])
        self.assertEqual(4, retry.returncode)

    def test_a_retry_outlasts_the_scheduler_and_continues_with_the_file(self):
        self.deploy(service("web"))
        health = {"command": f"test -e {self.dir}/ready", "every": "1s", "grace": "10m"}
        self.dir.chmod(0o755)
        self.deploy(service("web", 2, health=health), service("later"), how="run -d www/prod/web")
        retry = self.retry()
        self.c.scheduler.stop()
        self.c.scheduler.start()
        (self.dir / "ready").touch()
        self.assertIn("Deployed: local/www/prod/web, local/www/prod/later.", retry.communicate()[0])
        self.assertEqual(0, retry.returncode)
        self.assertEqual(2, len(self.result("job history www/prod/web")["versions"]))

    def test_a_retry_finds_its_canaries_and_jobs_per_agent(self):
        self.deploy(service("web", instances=2), service("each", instances="per agent"))
        for _ in range(2):
            self.assertIn("canaries are running",
                          self.deploy(service("web", 2, instances=2, update={"watch": "100ms", "canary": 1})))
            self.deploy(service("each", 2, instances="per agent", update={"watch": "1h"}), how="run -d")

    def test_commands_take_the_file(self):
        self.deploy(service("db"), MIGRATE, service("web", ports=["http"]), NIGHTLY)
        names = ["db", "migrate", "web", "nightly"]
        self.assertEqual(names, self.names(f"job status {FILE}"))
        for verb in "list", "history", "inspect", "export":
            self.assertEqual(4, len(self.result(f"job {verb} {FILE}")), verb)
        exported = self.aurora(f"job export {FILE}", stderr=subprocess.PIPE)
        self.assertEqual(3, self.aurora("job plan -", input=exported).count("No changes"))
        self.assertEqual(4, self.aurora(f"job diff {FILE}").count("Comparing"))
        self.assertRegex(self.aurora(f"job endpoints {FILE}"), r"^Endpoints of local/www/prod/web.\n\S+:\d+\n$")
        self.assertIn("Give a key", self.aurora(f"job scale {FILE} 3", 2))

        before = self.running("db") | self.running("web")
        self.assertEqual(["db", "web"], self.names(f"job restart {FILE}"))
        self.assertEqual(2, len((self.running("db") | self.running("web")) - before))
        self.assertEqual(names[::-1], self.names(f"job stop {FILE}"))
        self.assertEqual(names, self.names(f"job start {FILE}"))
        self.assertTrue(self.running("web"))
        self.assertIn("nightly stays scheduled. 'aurora cron deschedule'", self.aurora(f"job killall {FILE}"))
        self.aurora("cron deschedule www/prod/nightly")
        self.aurora("job forget www/prod/db")
        self.assertEqual(names[1:], self.names(f"job forget {FILE}", 6))
        self.assertIn("Found 0 of the file's 4 jobs", self.aurora(f"job status {FILE}", 6))

    def test_revert_undoes_only_the_last_release(self):
        for db, web in (1, 1), (2, 2), (2, 3), (2, 2):
            self.deploy(service("db", db), MIGRATE, service("web", web), service("worker", web))
        self.assertEqual(["worker", "web"], self.names(f"job revert {FILE}"))
        exported = json.loads(self.aurora(f"job export {FILE}", stderr=subprocess.PIPE))
        self.assertEqual(["2", "3", "3"], [job["env"]["V"] for job in exported if "env" in job])
        self.assertEqual(4, len(self.c.tasks(jobName="migrate")))
        self.assertIn("nothing to revert", self.aurora(f"job revert {FILE}", 10))
        for line, status in ("rollback", 2), ("job rollback", 2), ("update rollback", 6):
            self.assertIn("aurora job revert", self.aurora(f"{line} www/prod/web", status))

    def test_a_second_revert_does_the_rest(self):
        for v, db in (1, service("db")), (1, service("db", 2)), (2, service("db", 2, update={"watch": "200ms"})):
            self.deploy(db, service("web", v), service("worker", v))
        self.aurora("job revert www/prod/worker")
        self.assertEqual(["web"], self.names(f"job revert {FILE}"))

    def test_a_job_that_has_left_the_file(self):
        web, worker, mailer = service("web"), service("worker"), service("mailer")
        self.deploy(web)
        self.deploy(web, worker, NIGHTLY)
        self.assertNotIn("no longer", self.deploy(service("of-another-team")))
        self.assertNotIn("no longer", self.deploy(web, worker, NIGHTLY, how="run www/prod/web"))
        for how in "plan", "run", "run":
            shown = self.deploy(mailer, web, how=how)
            self.assertIn("worker is no longer in this file", shown)
            self.assertEqual(2, shown.count("no longer"))
        self.deploy(NIGHTLY, file="other.json")
        self.aurora("job stop www/prod/worker")
        self.assertNotIn("no longer", self.deploy(mailer, web))

    def test_the_limits_of_a_source(self):
        for name, jobs, status in ((255, [key("a")] * 64, 200), (256, [], 400), (1, [key("a")] * 65, 400),
                                   (1, [{}], 400)):
            body = json.dumps({"request": {"file": json.dumps(NIGHTLY), "source": {"file": "f" * name, "jobs": jobs}}})
            self.assertEqual(status, self.c.scheduler.request("POST", "/api/v1/applyJob", body)[0])

    def test_the_size_of_a_scaled_job(self):
        self.deploy(service("web", instances=2), how="run --keep-instances")
        self.aurora(f"job scale {FILE} 4")
        self.deploy(service("web", instances=2), how="plan --keep-instances --exit-code")
        self.aurora(f"job stop {FILE}")
        for v in 2, 3:
            self.deploy(service("web", v, instances=2), how="run --keep-instances")
            self.assertEqual(4, len(self.running("web")))
        self.assertIn("4 -> 2 instances", self.deploy(service("web", 3, instances=2)))

    def test_the_full_watch_sees_a_late_exit(self):
        late = service("late", command="sleep 8", update={})
        shown = self.deploy(service("good"), late, service("next"), how="run --full-watch", status=4)
        self.assertIn("Failed: local/www/prod/late.\nNot deployed: local/www/prod/next.", shown)

    def test_a_new_value_of_a_secret(self):
        jobs = service("db", secrets={"P": "db"}), service("web"), NIGHTLY
        self.assertIn("1 of 1 instance, but none can start", self.deploy(*jobs, how="plan --exit-code", status=4))
        self.aurora("secret set www/db", input="one")
        self.deploy(*jobs)
        db, web = self.running("db"), self.running("web")
        self.aurora("secret set www/db", input="two")
        self.assertIn("prod/db\n  notice: It runs with an older value", self.aurora("status"))
        self.aurora("job restart www/prod", 2)
        self.aurora("job restart --if-outdated www/*")
        self.assertEqual((1, web), (len(self.running("db") - db), self.running("web")))
        self.assertNotIn("older value", self.aurora("status"))

    def test_hints(self):
        self.assertIn("drops the order", self.deploy(service("web", data={"size": 16}), NIGHTLY, how="run -d"))
        for verb, status in ("restart", 0), ("list", 0), ("killall", 0), ("status", 6):
            self.assertIn("no such job: local/www/prod/wbe; did you mean local/www/prod/web?",
                          self.aurora(f"job {verb} www/prod/wbe", status))
        self.assertEqual("local/www/prod/web\n", self.aurora("job list www/prod/web"))
        self.assertIn("--allow-no-tasks", self.aurora("job status www/prod/nightly", 6))
        self.aurora("job status --allow-no-tasks www/prod/nightly")
        self.assertIn("-allowed_job_environments", self.deploy(MIGRATE | {"job": "www/qa/x"}, how="plan", status=10))
        self.assertIn("does not get the volume", self.aurora("run www/prod --like www/prod/web true"))
        self.assertIn("input is not passed", self.aurora("run www/prod cat", input="select 42"))
        self.assertEqual("", self.aurora("run www/prod cat", input=""))

    def test_a_repair_runs_only_on_an_idle_volume(self):
        db = service("db", command="echo started >>data/log; exec sleep 600", data={"size": 16}, update={"watch": "1s"})
        repair = db | {"service": False, "command": "cat data/log"}
        self.deploy(db)
        self.deploy(repair, file="repair.json", status=10)
        for starts in 1, 2:
            wait_until(lambda n=starts: self.aurora("task download www/prod/db data/log -", None) == "started\n" * n,
                       DEADLINE_S, pause=0.2, what="the task has written its line")
            self.aurora("job stop www/prod/db")
            self.deploy(repair, file="repair.json")
            self.assertEqual("started\n" * starts, self.aurora("task logs www/prod/db"))
            self.deploy(db)


if __name__ == "__main__":
    unittest.main()
