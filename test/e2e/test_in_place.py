"""Changes of fields that no task can see make a version, and restart nothing."""
import unittest

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from tiers import extended

KEY = "www-data/prod/web"
JOB = {"job": KEY, "command": "sim:kill=0", "instances": 3, "update": {"watch": "0s"}}
SLOW = {"watch": "1h", "canary": 1, "surge": 1, "pause_after_batch": True}


class InPlace(unittest.TestCase):
    def setUp(self):
        flags = ["-sla_aware_kill_non_prod=true", "-min_required_instances_for_sla_check=2"]
        self.c = self.enterContext(Cluster(simulate=True, agent_resources="cpus:4;mem:8192;disk:65536", flags=flags))

    def aurora(self, line, job=None, status=0):
        env = client_env(self.c.scheduler.http_port, AURORA_CLIENT_SPEED="10")
        done = run_aurora(*line.split(), "-" if job else KEY, env=env, job=job, status=status)
        return done.stdout + done.stderr

    def events(self):
        return {t["assignedTask"]["taskId"]: t["taskEvents"] for t in self.c.tasks()}

    def contacts(self):
        return [t["assignedTask"]["task"].get("contactEmail") for t in self.c.tasks(statuses=["RUNNING", "PENDING"])]

    def status(self):
        key = {"role": "www-data", "environment": "prod", "name": "web"}
        return self.c.rpc("getJobStatus", job=key)["result"]["jobStatusResult"]

    def test_each_field(self):
        self.aurora("job run", JOB)
        before, job = self.events(), JOB
        changes = {"contact": "a@example.com", "update": SLOW, "owner": "ann", "links": {"a": "http://a"},
                   "max_unavailable": 2, "sla": {"count": 1}, "partition": {"delay": 9}, "shutdown_delay": 1}
        for version, (field, value) in enumerate(changes.items(), 2):
            job = job | {field: value}
            self.assertRegex(self.aurora("job plan", job), rf"(?s)restarts nothing.*\+ {field}")
            self.aurora("job run --detach", job)
            wait_until(lambda: "updateId" not in self.status(), what=field)
            self.assertIn("No changes", self.aurora("job run --detach", job))
            self.assertEqual([version] * 3, [i["version"] for i in self.status()["instances"]], field)
        self.assertIn("canary", self.aurora("job history"))

        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.assertEqual(["a@example.com"] * 3, self.contacts())
        self.assertIn("restarts nothing", self.aurora("job revert"))
        self.assertEqual(before, self.events())

    @extended
    def test_a_large_job_on_a_full_cluster(self):
        job = JOB | {"instances": 500, "cpus": 0.01, "ram": 1, "disk": 1}
        self.aurora("job run", JOB | {"job": "www-data/prod/other", "instances": 1, "cpus": 3.5})
        self.aurora("job run --detach", job)
        wait_until(lambda: self.status()["available"] >= 40)
        before = self.events().keys()
        self.aurora("job run --detach", job | {"contact": "b"})
        wait_until(lambda: self.contacts().count("b") == 500 and "updateId" not in self.status(), pause=0.2)
        self.c.rpc("killTasks", job={"role": "www-data", "environment": "prod", "name": "other"})
        wait_until(lambda: self.status()["available"] > 100, pause=0.2)
        self.assertEqual(before, self.events().keys())

    @extended
    def test_with_scaling_and_its_rollback(self):
        job = JOB | {"cpus": 0.9}
        self.aurora("job run", job)
        self.aurora("job run", job | {"contact": "a", "instances": 4})
        before = self.events()
        too_many = {"contact": "b", "instances": 5, "update": {"progress_deadline": 1}}
        self.aurora("job run --detach", job | too_many)
        wait_until(lambda: "ROLLED_BACK" in self.aurora("update list"), pause=0.2)
        self.assertEqual((["a"] * 4, before), (self.contacts(), self.events()))
        self.aurora("job run", job | {"contact": "c", "instances": 2})
        self.assertEqual((["c"] * 2, 4), (self.contacts(), len(self.events())))

    @extended
    def test_what_still_restarts(self):
        self.aurora("job run", JOB)
        self.aurora(f"update start --wait {KEY}", JOB | {"contact": "a"})
        self.assertEqual(6, len(self.events()))
        self.assertNotIn("in place", self.aurora("job run", JOB | {"contact": "b", "metadata": {"a": "b"}}))
        self.assertEqual(9, len(self.events()))


if __name__ == "__main__":
    unittest.main()
