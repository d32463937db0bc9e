"""The job record from outside: stop, start and forget, one verdict everywhere, and a term of release 0.2.0."""
import json
import os
import subprocess
import unittest

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from schedules import NOT_DUE


def service(release, instances=1, **update):
    return {"command": f"exec sleep 99{release}", "instances": instances, "update": {"watch": "0s", **update}}


class JobCase(unittest.TestCase):
    def setUp(self):
        self.name = self.id().rpartition(".test_")[2]

    @property
    def key(self):
        return {"role": "www-data", "environment": "prod", "name": self.name}

    def env(self):
        return client_env(self.cluster.scheduler.http_port, AURORA_CLIENT_SPEED="5", PATH=os.environ["PATH"])

    def words(self, line):
        return line.replace("KEY", f"www-data/prod/{self.name}").split()

    def aurora(self, line, job=None, status=0):
        """Returns the result of --json, or else all output."""
        done = run_aurora(*self.words(line + " -" * bool(job)), env=self.env(), job=job, status=status)
        return json.loads(done.stdout) if "--json" in line else done.stdout + done.stderr

    def status(self):
        return self.cluster.rpc("getJobStatus", job=self.key)["result"]["jobStatusResult"]

    def versions(self):
        return [v["number"] for v in self.aurora("job history --json KEY")["versions"]]

    def is_listed(self):
        return f"/{self.name}\n" in self.aurora("job list")

    def prune(self):
        self.assertEqual(self.cluster.rpc("pruneTasks", query={"jobKeys": [self.key]})["responseCode"], "OK")


class JobRecordTest(JobCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(agents=2, flags=["-metrics_max_job_series=100"]))

    def setUp(self):
        super().setUp()
        self.addCleanup(self.cluster.rpc, "killTasks", job=self.key)

    def test_stop_start_forget(self):
        self.aurora("job run KEY", service(1))
        self.aurora("job scale KEY 2")
        self.assertIn("Stop it first", self.aurora("job forget KEY", status=10))
        self.assertIn("The job is stopped.", self.aurora("job stop KEY"))
        self.prune()
        self.assertTrue(self.is_listed())
        self.assertIn("Status: The job is stopped.", self.aurora("job status KEY"))
        self.assertIn('"instances": 2', self.aurora("job export KEY"))

        self.assertIn("2 of 2 instances available", self.aurora("job start KEY"))
        self.assertEqual(self.aurora("job start --json KEY")["action"], "NONE")
        self.aurora("job stop --detach KEY")
        self.aurora("job start KEY")
        self.assertEqual(self.versions(), [1])

        self.aurora("job stop KEY")
        self.aurora("job killall KEY")
        self.assertFalse(self.is_listed())
        self.aurora("job forget KEY")
        for command in ("status", "history", "export", "start", "stop", "forget"):
            self.aurora(f"job {command} KEY", status=6)

    def test_revert_to_an_equal_version_says_so(self):
        for release in (1, 2, 1):
            self.aurora("job run KEY", service(release))
        self.assertIn("No changes to", self.aurora("job revert KEY 1"))
        self.assertEqual(self.versions(), [3, 2, 1])

    def test_nothing_that_failed_is_called_a_success(self):
        self.aurora("job run KEY", service(1))
        broken = service(2, watch="3s", failures=1) | {"command": "exit 1"}
        self.assertIn("Instance 0 keeps crashing.", self.aurora("job run KEY", broken, 4))
        self.aurora("job stop KEY")
        self.aurora("job start KEY", status=4)
        self.aurora("job killall KEY")
        self.assertNotIn("succeeded", self.aurora("job create --wait-until=FINISHED KEY",
                                                  {"service": False, "command": "exit 1"}))
        self.prune()
        self.assertIn("The last run failed", self.aurora("job status KEY", status=6))

    def test_a_cron_job_without_tasks_is_not_called_missing(self):
        self.aurora("job run KEY", {"command": "true", "cron": NOT_DUE})
        self.assertIn("Waiting for the next run", self.aurora("job status KEY", status=6))
        self.aurora("job stop KEY")
        self.assertIn("The job is stopped", self.aurora("cron show KEY", status=6))
        self.assertIn("The job is stopped", self.aurora("cron start KEY", status=10))

    def test_skipped_run(self):
        self.aurora("job run KEY", {"command": "exec sleep 999", "cron": NOT_DUE, "overlap": "skip"})
        self.addCleanup(self.aurora, "job stop KEY")
        self.assertIn("has been started", self.aurora("cron start KEY"))
        self.assertIn("was skipped", self.aurora("cron start KEY"))
        self.assertRegex(self.aurora("cron show KEY"), r"SKIPPED .*\n.* RUNNING ")
        self.assertRegex(self.aurora("status"), r"skipped_run\n  .*: A run had not finished")

    def test_export_and_diff_of_a_batch_job(self):
        job = {"service": False, "instances": 3, "command": "test $AURORA_INSTANCE != 0 || exec sleep 999"}
        self.aurora("job run --detach KEY", job)
        wait_until(lambda: self.status()["active"] == 1, 30, what="two instances have finished")
        self.prune()
        self.assertEqual(self.aurora("job export --json KEY")["instanceCount"], 3)
        self.assertNotIn("add instances", self.aurora("job diff KEY", job))
        self.assertIn("add instances", self.aurora("job diff KEY", job | {"instances": 4}))

    def test_one_verdict(self):
        self.aurora("job run KEY", {"command": "exit 3"}, 4)
        wait_until(lambda: self.status()["reasonCode"] == "THROTTLED", 30, what="the backoff")
        verdict = {field: self.status()[field] for field in ("state", "reasonCode", "reason")}
        self.assertEqual([i["state"] for i in self.status()["instances"]], ["FAILING"])

        overview = json.loads(self.cluster.scheduler.get("/api/v1/cluster"))
        for attention in (overview["attention"], self.aurora("status --json")["attention"]):
            (entry,) = (a for a in attention if a["job"] == self.key)
            self.assertEqual(entry | verdict, entry)
        self.assertEqual([f["instances"] for f in overview["failing"] if f["name"] == self.name], [[0]])

        argv = [f"{os.environ['BUILD']}/aurora", *self.words("events --json --kind=job --recent=100 KEY")]
        with subprocess.Popen(argv, env=self.env(), text=True, stdout=subprocess.PIPE) as stream:
            try:
                event = next(e for e in map(json.loads, stream.stdout) if e["reasonCode"] == "THROTTLED")
            finally:
                stream.kill()
        self.assertEqual(event | verdict, event)
        series = b'job_name="one_verdict",reason="THROTTLED"} 1'
        self.assertIn(series, self.cluster.scheduler.get("/metrics"))

        self.aurora("job stop KEY")
        wait_until(lambda: series not in self.cluster.scheduler.get("/metrics"), 30, what="the series goes")
        self.assertNotIn(self.name, self.aurora("status"))


if __name__ == "__main__":
    unittest.main()
