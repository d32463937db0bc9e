"""aurora_admin, compared with the recorded sessions of Aurora's client, and what is new in it."""
import json
import os
import subprocess
import unittest

from checker import Job, World
from client_replay import recorded_tests
from cluster import Cluster, wait_until
from tiers import in_ci

TIER = "full"


class AdminTest(unittest.TestCase):
    pass


recorded_tests(AdminTest, ["20-admin-help", "21-admin-query-config", "22-admin-sla", "23-admin-maintenance",
                           "24-admin-backup-recovery-prune", "25-admin-drain-slow", "26-admin-drain-in-vain"])


@in_ci
class NewTest(unittest.TestCase):
    """Without clusters.json, so that commands need no cluster."""

    @classmethod
    def setUpClass(cls):
        flags = ["-reconciliation_initial_delay=1secs", "-reconciliation_schedule_spread=1secs"]
        cls.cluster = cls.enterClassContext(Cluster(agents=1, simulate=True, flags=flags))
        cls.env = {"AURORA_URL": f"http://127.0.0.1:{cls.cluster.scheduler.http_port}", "AURORA_CONFIG_ROOT": "/nowhere",
                   "PATH": "/usr/bin:/bin", "AURORA_CLIENT_SPEED": "10"}

    def run_admin(self, *words):
        program = f"{os.environ['BUILD']}/aurora_admin"
        p = subprocess.run([program, *words], env=self.env, capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(p.returncode, 0, p.stderr)
        return p.stdout, p.stderr

    def test_hosts_in_maintenance(self):
        self.assertEqual(self.run_admin("host_status"), ("", "No host is in maintenance.\n"))
        self.run_admin("host_deactivate", "--hosts=localhost")
        self.assertEqual(self.run_admin("host_status")[0].split(), ["HOST", "STATE", "TASKS", "LEFT", "localhost", "SCHEDULED"])
        self.assertEqual(json.loads(self.run_admin("host_status", "--json")[0]), {"localhost": "SCHEDULED"})
        out, err = self.run_admin("host_drain", "--hosts=localhost")
        self.assertEqual(out, "")
        self.assertIn("localhost is drained.\n", err)
        self.run_admin("host_activate", "--hosts=localhost")
        self.assertEqual(json.loads(self.run_admin("host_status", "--json")[0]), {})

    def test_a_backup_has_a_name(self):
        newest = json.loads(self.run_admin("scheduler_backup_now", "--json")[0])["newest"]
        self.assertIn(newest, self.run_admin("scheduler_list_backups")[0].splitlines())

    def create(self, name, instances):
        job = World().description(Job(name, instances))
        self.assertEqual(self.cluster.rpc("createJob", description=job)["responseCode"], "OK")
        self.cluster.wait_statuses(["RUNNING"] * instances, jobName=name)
        return {t["assignedTask"]["taskId"] for t in self.cluster.tasks(jobName=name)}

    def test_what_a_recovery_would_do(self):
        """The list is compared with what then happens."""
        old = self.create("old", 2)
        backup = json.loads(self.run_admin("scheduler_backup_now", "--json")[0])["newest"]
        self.cluster.rpc("killTasks", job={"role": "www", "environment": "prod", "name": "old"}, instances=[0])
        new = self.create("new", 3)
        self.run_admin("scheduler_stage_recovery", backup)
        out = self.run_admin("scheduler_commit_recovery", "--dry-run")[0]
        self.assertRegex(out, r"(?s)^3 tasks would be killed.*:\n.*\n1 task would be started again.*:\n")
        plan = json.loads(self.run_admin("scheduler_commit_recovery", "--dry-run", "--json")[0])
        plan = {what: {t["assignedTask"]["taskId"] for t in part["tasks"]} for what, part in plan.items()}
        self.assertEqual(plan["killed"], new)
        self.assertLess(plan["started"], old)

        self.run_admin("scheduler_commit_recovery")
        self.assertEqual(self.cluster.scheduler.popen.wait(60), 0)
        self.cluster.scheduler.start()

        def running():
            tasks = json.loads(self.cluster.master.get("/state?n=100"))["tasks"]
            return {t["id"] for t in tasks if t["state"] == "TASK_RUNNING"}
        wait_until(lambda: not running() & new and len(running()) == 2, 60, what="the newer tasks are killed, the older ones run")
        self.assertEqual(running() & old, old - plan["started"])


if __name__ == "__main__":
    unittest.main()
