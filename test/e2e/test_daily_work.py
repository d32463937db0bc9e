"""Deploying, reverting, scaling and diagnosing jobs through the command line."""
import json
import unittest
from datetime import datetime
from zoneinfo import ZoneInfo

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from crashing import CrashingTask
from schedules import DISTANT_DAY, DISTANT_MONTH
from tiers import in_ci

TIER = "full"


def service(release, instances=1, **update):
    return {"command": f"exec sleep 99{release}", "instances": instances, "update": {"watch": "0s", **update}}


class DailyWorkTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        flags = ["-job_update_history_pruning_interval=1secs", "-job_update_history_per_job_threshold=1"]
        cls.cluster = cls.enterClassContext(Cluster(agents=2, flags=flags))

    def setUp(self):
        self.name = self.id().rpartition(".test_")[2]
        self.key = {"role": "www-data", "environment": "prod", "name": self.name}
        self.addCleanup(self.cluster.rpc, "killTasks", job=self.key)

    def aurora(self, line, job=None, status=0):
        """Returns the result of --json, or else all output."""
        words = line.replace("KEY", f"www-data/prod/{self.name}").split() + ["-"] * bool(job)
        env = client_env(self.cluster.scheduler.http_port, AURORA_CLIENT_SPEED="5")
        done = run_aurora(*words, env=env, job=job, status=status)
        return json.loads(done.stdout) if "--json" in words else done.stdout + done.stderr

    def status(self):
        return self.cluster.rpc("getJobStatus", job=self.key)["result"]["jobStatusResult"]

    def instances(self, field):
        return [instance.get(field) for instance in self.status()["instances"]]

    def attention(self):
        return [a["state"] for a in self.aurora("status --json")["attention"] if a["job"] == self.key]

    def restart_scheduler(self):
        self.cluster.scheduler.kill9()
        self.cluster.scheduler.start()

    def test_plan(self):
        plan = self.aurora("job plan --json KEY", service(1, 2) | {"cpus": 500})
        self.assertEqual((plan["action"], plan["added"], plan["placement"]["placeable"]), ("CREATE", 2, 0))
        self.assertRegex(self.aurora("job plan KEY", service(1) | {"tier": "preferred"}, 10),
                         r"(?s)used afterwards: 0.1 CPU, 128 MB RAM.*would reject")
        self.aurora("job history KEY", status=6)

    @in_ci
    def test_canary_and_revert(self):
        self.aurora("job run KEY", service(1, 3, batch=3))
        self.assertEqual(self.aurora("job run --json KEY", service(1, 3, batch=3))["action"], "NONE")
        self.assertIn("no earlier version", self.aurora("job revert KEY", status=10))
        self.assertIn("update promote", self.aurora("job run KEY", service(2, 3, batch=3, canary=1)))
        self.restart_scheduler()
        self.assertEqual((self.instances("version"), self.attention()), ([2, 1, 1], ["WAITING"]))
        self.aurora("job scale KEY 5", status=10)
        self.aurora("update promote --wait KEY")
        self.assertEqual(self.instances("version"), [2, 2, 2])

        broken = self.aurora("job run --json KEY", service(3, 3, watch="3s") | {"command": "echo b$?d; exit 3"}, 4)
        self.assertEqual((broken["status"]["lastFailure"]["exitStatus"], broken["output"]), (3, "b0d\n"))
        wait_until(lambda: len(self.aurora("update list --json KEY")) == 1, 30, what="the pruning of updates")
        history = self.aurora("job history --json KEY")
        self.assertEqual((history["current"], history["previous"]), (2, 1))
        self.assertNotIn("user", history["versions"][0])
        self.assertEqual(history["versions"][1]["changes"],
                         [{"field": "command", "before": "exec sleep 991", "after": "exec sleep 992"}])

        self.assertEqual(self.cluster.rpc("snapshot")["responseCode"], "OK")
        self.restart_scheduler()
        self.assertEqual(self.aurora("job history --json KEY"), history)
        self.aurora("job revert KEY")
        self.assertEqual(self.aurora("job plan --json KEY", service(1, 3))["action"], "NONE")

    def test_history_keeps_twenty_versions(self):
        for minute in range(21):
            self.cluster.rpc("applyJob", job=f"www-data/prod/{self.name}", command="true",
                             cron=f"{minute} 0 1 {DISTANT_MONTH} *")
        self.assertEqual([v["number"] for v in self.aurora("job history --json KEY")["versions"]], [*range(21, 1, -1)])
        self.assertIn("from 2 to 21 (got 1)", self.aurora("job revert KEY 1", status=10))
        self.aurora("job revert KEY 2")
        self.assertEqual(self.status()["cronSchedule"], f"1 0 1 {DISTANT_MONTH} *")
        self.aurora("cron deschedule KEY")
        wait_until(lambda: "result" not in self.cluster.rpc("getJobHistory", job=self.key), 30, what="the pruning")

    def test_missing_job_or_instance(self):
        for command, status in (("job history KEY", 6), ("job scale KEY 1", 6), ("job revert KEY", 6),
                                ("job status KEY", 6),
                                ("job restart KEY", 0), ("job kill KEY/0", 0), ("cron start KEY", 10)):
            with self.subTest(command=command):
                self.aurora(command, status=status)
        self.aurora("job run KEY", service(1))
        self.assertIn("has no instance 9.", self.aurora("job status KEY/9", status=6))
        self.assertIn("takes a whole job", self.aurora("job killall KEY/0", status=3))

    def test_watched_instances_share_a_sentence(self):
        self.aurora("job run KEY", service(1, 3, batch=3))
        self.aurora("update start KEY", service(2, 3, batch=3, watch="600s"))
        watched = "Instances 0, 1 and 2 must stay healthy for 600 s."
        wait_until(lambda: self.status().get("updateWaitingFor") == watched, 30,
                   what="all are watched")
        self.aurora("update abort KEY")

    def test_scale(self):
        self.aurora("job run KEY", service(1))
        (first,) = self.instances("taskId")
        for n in (3, 3, 2):
            self.assertEqual(self.aurora(f"job scale --json KEY {n}")["status"]["available"], n)
            self.assertEqual((self.instances("instanceId"), self.instances("taskId")[0]), ([*range(n)], first))
        for arguments in ({}, {"instances": -1}, {"instances": 2**31 - 1}):
            self.assertEqual(self.cluster.rpc("scaleJob", job=self.key, **arguments)["responseCode"], "INVALID_REQUEST")
        for n in (1, 5):
            self.assertEqual(self.cluster.rpc("scaleJob?dryRun", job=self.key, instances=n)["responseCode"], "OK")
        (one,) = self.aurora("job status --json KEY/1")
        self.assertEqual((len(one["active"]), [i["instanceId"] for i in one["status"]["instances"]]), (1, [1]))

        self.aurora("job scale KEY 0")
        self.aurora("job scale KEY 1")
        self.assertEqual([v.get("message") for v in self.aurora("job history --json KEY")["versions"]], [None])

    def assert_returns_as(self, job):
        self.aurora("job killall --no-batching KEY")
        wait_until(lambda: not self.status()["active"], 30, what="the kill")
        self.aurora("job scale KEY 2")
        self.assertEqual(self.aurora("job plan --json KEY", job)["action"], "NONE")

    def test_rejected_versions_do_not_return(self):
        self.aurora("job run KEY", service(1, 2))
        self.aurora("job run KEY", service(2, 2, canary=1))
        self.aurora("update abort KEY")
        self.assert_returns_as(service(1, 2))
        broken = service(3, 2, watch="3s", rollback=False) | {"command": "exit 3"}
        self.assertIn("(FAILED)", self.aurora("job run KEY", broken, 4))
        self.assert_returns_as(service(1, 2))

    def test_canary_crashes_after_its_watch(self):
        canary = CrashingTask(self.cluster.dir, status=9)
        self.aurora("job run KEY", service(1, 2))
        self.aurora("job run KEY", service(2, 2, canary=1) | {"command": canary.command})
        self.addCleanup(self.aurora, "update abort KEY")
        self.assertIn("Waiting: The canaries have passed", self.aurora("update info KEY"))
        canary.crash()
        failure = "Canary instance 0 has failed since its watch (Command exited with status 9)"
        wait_until(lambda: failure in self.aurora("update info KEY"), 30, what="the update's report")
        wait_until(lambda: failure in self.aurora("status"), 60, what="the overview")

    def test_output_of_an_earlier_run_is_marked(self):
        for n in (2, 1):
            self.aurora("job run KEY", {"service": False, "instances": n, "command": "echo done"})
            said = self.aurora("task logs KEY")
            self.assertEqual([f"instance {i} was not a part" in said for i in (0, 1)], [False, n == 1])

    def test_long_name(self):
        key = "www-data/prod/" + "x" * 256
        self.assertIn("1 to 255", self.aurora(f"job history {key}", status=2))
        self.assertIn("1 to 255", self.aurora("job run", service(1) | {"job": key}, 3))

    def test_batch(self):
        batch = {"service": False, "instances": 2, "command": "exit $((AURORA_INSTANCE * 7))"}
        self.assertIn("Instance 1: Command exited with status 7", self.aurora("job run KEY", batch, 4))
        self.assertIn("status 7", self.aurora("job create --wait-until=FINISHED KEY", batch))
        runs = self.aurora("job run --json KEY", batch | {"command": "true"})["status"]["runs"]
        self.assertEqual(([run["state"] for run in runs], self.attention()), (["SUCCEEDED", "FAILED", "FAILED"], []))

    def test_crashing_service(self):
        job = {"command": "echo b$?d >&2; exit 7", "health": {"command": "false"}}
        self.assertRegex(self.aurora("job run KEY", job, 4), r"status 7\n  \| b0d")
        self.assertRegex(self.aurora("job status KEY/0"), r"status 7\n  \| b0d")
        self.assertGreaterEqual(self.instances("restarts")[0], 1)
        wait_until(lambda: self.attention() == ["FAILING"], 30, what="the overview")

    def test_a_wait_names_its_cause(self):
        self.aurora("job run KEY", service(1))
        said = self.aurora("update start --wait KEY", service(2, progress_deadline="5s") | {"cpus": 500}, 4)
        self.assertRegex(said, r"Waiting for the update. Instance 0 is pending.*\nPending: .*CPU")

    @in_ci
    def test_cron(self):
        job = {"command": "exit 5", "cron": f"30 3 {DISTANT_DAY} 1,7 *"}
        self.assertIn('(got "Mars/Olympus")', self.aurora("job run KEY", job | {"time_zone": "Mars/Olympus"}, 10))
        for zone in ("Europe/Berlin", "America/Indiana/Knox", "UTC"):
            times = self.aurora("job run --json KEY", job | {"time_zone": zone})["status"]["nextRunsMs"]
            self.assertEqual([f"{datetime.fromtimestamp(ms / 1000, ZoneInfo(zone)):%R}" for ms in times], ["03:30"] * 3)
        self.aurora("job scale KEY 2")
        self.aurora("cron start KEY")
        wait_until(lambda: self.attention() == ["FAILED"], 30, what="the failed run")
        (run,) = self.aurora("cron show --json KEY")["status"]["runs"]
        self.assertEqual((run["lastExit"]["exitStatus"], len(self.cluster.tasks(jobName=self.name))), (5, 2))

    def test_agents(self):
        self.aurora("job run KEY", service(1))
        hosts = {"hostNames": self.instances("host")}
        self.cluster.rpc("startMaintenance", hosts=hosts)
        self.addCleanup(self.cluster.rpc, "endMaintenance", hosts=hosts)
        self.assertRegex(self.aurora("agent list"), r"SCHEDULED +[1-9] +0\.\d/\d")
        self.assertEqual(len(self.aurora("agent list --json")), 2)


if __name__ == "__main__":
    unittest.main()
