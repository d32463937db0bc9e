"""The rules of docs/availability.md through the command line, with real processes and default flags."""
import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from command_line import run_aurora


def fewest_running(tasks):
    """The minimum of concurrently running tasks after any stop, by the tasks' events."""
    changes = []
    for task in tasks:
        events = task["taskEvents"]
        for before, event in zip(events, events[1:], strict=False):
            changes.append((event["timestamp"], (event["status"] == "RUNNING") - (before["status"] == "RUNNING")))
    return min(sum(change for at, change in changes if at <= stop) for stop, step in changes if step < 0)


class AvailabilityTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(agents=3, master_flags=["--agent-hostname=host-%d"]))
        cls.directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.directory.chmod(0o755)
        cls.env = {"AURORA_URL": f"http://127.0.0.1:{cls.cluster.scheduler.http_port}", "PATH": "/usr/bin:/bin",
                   "AURORA_CONFIG_ROOT": "/nowhere", "AURORA_CLIENT_SPEED": "10"}

    def client(self, line, job=None):
        program, *words = line.split()
        if job:
            path = self.directory / "job.json"
            path.write_text(json.dumps({"cpus": 0.1, **job}))
            words.append(str(path))
        return run_aurora(*words, env=self.env, program=program).stdout

    def create(self, name, job, until="RUNNING"):
        self.client(f"aurora job create --wait-until={until} www/prod/{name}", job)
        self.addCleanup(self.client, f"aurora job killall --no-batching www/prod/{name}")

    def statuses(self, name):
        return [task["status"] for task in self.cluster.tasks(jobName=name)]

    def test_host_drain_moves_one_instance_at_a_time(self):
        self.create("moved", {"command": "sleep 999", "instances": 3})
        hosts = ",".join(sorted({t["assignedTask"]["slaveHost"] for t in self.cluster.tasks(jobName="moved")})[:2])
        self.addCleanup(self.client, f"aurora_admin host_activate --hosts={hosts}")
        self.assertEqual(self.client(f"aurora_admin host_drain --grouping=none --hosts={hosts}"), "")
        self.assertGreaterEqual(self.statuses("moved").count("KILLED"), 2)
        self.assertEqual(fewest_running(self.cluster.tasks(jobName="moved")), 2)

    def test_a_blocked_drain_says_why(self):
        job = {"command": "sleep 999", "instances": 4, "max_unavailable": 1, "where": {"per host": 1}}
        self.create("blocked", job, until="PENDING")
        wait_until(lambda: self.statuses("blocked").count("RUNNING") == 3, 30)
        self.addCleanup(self.client, "aurora_admin host_activate --hosts=host-1")
        self.client("aurora_admin sla_host_drain --hosts=host-1")
        reason = "of www/prod/blocked cannot be stopped without exceeding max_unavailable. Instance 3 is pending."
        for hosts in ([], ["--hosts=host-1"]):
            argv = [f"{os.environ['BUILD']}/aurora_admin", "host_status", *hosts]
            wait_until(lambda argv=argv: reason in subprocess.run(argv, env=self.env, capture_output=True, text=True,
                                                                  check=True).stderr, 30, what="the reason")

    def test_max_unavailable_limits_a_large_batch(self):
        job = {"command": "sleep 999", "instances": 4, "max_unavailable": "50%", "update": {"batch": 4, "watch": "0s"}}
        self.create("limited", job)
        self.client("aurora update start --wait www/prod/limited", {**job, "command": "sleep 998"})
        self.assertEqual(fewest_running(self.cluster.tasks(jobName="limited")), 2)

    def test_more_and_smaller_instances_within_a_full_quota(self):
        quota = {"resources": [{"numCpus": 1}, {"ramMb": 9999}, {"diskMb": 9999}]}
        self.cluster.rpc("setQuota", ownerRole="www", quota=quota)
        job = {"command": "sleep 999", "tier": "preferred", "max_unavailable": 1,
               "update": {"watch": "0s", "progress_deadline": "20s"}}
        self.create("split", {**job, "instances": 2, "cpus": 0.5})
        self.client("aurora update start --wait www/prod/split", {**job, "instances": 4, "cpus": 0.25})
        self.assertEqual(self.statuses("split").count("RUNNING"), 4)
        self.assertEqual(fewest_running(self.cluster.tasks(jobName="split")), 1)

    def test_a_stuck_update_says_why_and_meets_its_deadline(self):
        job = {"command": "sleep 999", "update": {"watch": "0s", "progress_deadline": "6s"}}
        self.create("stuck", job)
        self.client("aurora update start www/prod/stuck", {**job, "cpus": 500})
        update = json.loads(self.client("aurora update list --json www/prod/stuck"))[0]["id"]
        info = f"aurora update info www/prod/stuck {update}"
        reason = "Instance 0 is pending (Insufficient: CPU)."
        wait_until(lambda: f"Waiting: {reason}" in self.client(info), 30, what="the reason")
        wait_until(lambda: "ROLLED_BACK," in self.client(info), 60, what="the rollback")

        result = json.loads(self.client(f"{info} --json"))
        self.assertEqual(result["update_events"][1]["message"], f"No progress within the deadline of 6 s. {reason}")
        self.assertNotIn("waiting_for", result)
        self.assertEqual(self.statuses("stuck").count("RUNNING"), 1)

    def test_the_deadline_applies_to_a_new_job(self):
        job = {"command": "sleep 999", "cpus": 500, "update": {"progress_deadline": "1s"}}
        self.addCleanup(self.client, "aurora job killall --no-batching www/prod/new")

        def expect_deadline(*words):
            done = run_aurora("job", *words, env=self.env, job=job, status=4, timeout=60)
            self.assertIn("No progress within the deadline of 1 s. 0 of 1 instance available.", done.stderr)
            self.assertEqual(self.statuses("new"), ["PENDING"])
        expect_deadline("run", "www/prod/new", "-")
        expect_deadline("run", "www/prod/new", "-")
        self.client("aurora job stop www/prod/new")
        expect_deadline("start", "www/prod/new")

    def test_restart_starts_a_throttled_instance(self):
        repaired = self.directory / "repaired"
        self.create("crashing", {"command": f"test -e {repaired} && sleep 999"}, until="PENDING")
        wait_until(lambda: "THROTTLED" in self.statuses("crashing"), 30, what="the penalty")
        repaired.touch()
        self.client("aurora job restart --watch-secs=1 www/prod/crashing")
        (task,) = self.cluster.tasks(jobName="crashing", statuses=["RUNNING"])
        self.assertRegex(task["taskEvents"][1]["message"], "^Restarted by")


if __name__ == "__main__":
    unittest.main()
