"""/api/v1/cluster and /api/v1/history with a real cluster: what fails, what waits, and who has room."""
import json
import unittest

from cluster import Cluster, wait_until
from crashing import CrashingTask

DEADLINE_S = 60
FLAGS = ["-initial_flapping_task_delay=100ms", "-max_flapping_task_delay=200ms", "-first_schedule_delay=1ms",
         "-stat_sampling_interval=100ms"]


def create(c, name, instances, cpus, command):
    key = {"role": "www", "environment": "prod", "name": name}
    config = {"job": key, "owner": {"user": "www"}, "isService": True, "tier": "preferred",
              "resources": [{"numCpus": cpus}, {"ramMb": 100}, {"diskMb": 10}],
              "executorConfig": {"name": "CommandExecutor", "data": command}}
    answer = c.rpc("createJob", description={"key": key, "owner": {"user": "www"}, "instanceCount": instances, "taskConfig": config})
    assert answer["responseCode"] == "OK", answer


class OverviewTest(unittest.TestCase):
    def look(self):
        status, _, body = self.c.scheduler.request("GET", "/api/v1/cluster")
        self.assertEqual(status, 200)
        return json.loads(body)

    def wait(self, condition, what):
        wait_until(lambda: condition(self.look()), DEADLINE_S, pause=0.2, what=what)
        return self.look()

    def test_overview(self):
        self.c = self.enterContext(Cluster(agents=3, agent_resources="cpus:4;mem:1000;disk:500", flags=FLAGS,
                                           master_flags=["--allocation-interval=100ms", "--attributes=rack:<%d>"]))
        self.assertEqual((self.look()["waiting"], self.look()["failing"]), ([], []))
        self.c.rpc("setQuota", ownerRole="www", quota={"resources": [{"numCpus": 50}, {"ramMb": 9000}, {"diskMb": 9000}]})
        create(self.c, "good", 2, 1, "sleep 1000")
        bad = CrashingTask(self.c.dir, status=3)
        create(self.c, "bad", 1, 0.5, bad.command)
        for _ in range(3):
            bad.crash()
        create(self.c, "huge", 2, 16, "true")
        page = self.wait(lambda p: p["failing"] and p["tasks"].get("RUNNING", 0) >= 2 and p["waiting"] and
                         any(w["reason"] for w in p["waiting"]), "something fails and something waits")
        self.assertEqual((page["failing"][0]["name"], page["failing"][0]["instances"]), ("bad", [0]))
        self.assertIn("3", page["failing"][0]["last"]["message"])
        huge = next(w for w in page["waiting"] if w["name"] == "huge")
        self.assertEqual((huge["tasks"], huge["needs"]["cpus"], huge["reason"]), (2, 16, "Insufficient: CPU"))
        self.assertLessEqual(huge["most"]["cpus"], 4)
        self.assertEqual(page["roles"][0]["quota"]["cpus"], 50)
        self.assertGreaterEqual(page["roles"][0]["used"]["cpus"], 34)
        self.assertEqual([(a["total"]["cpus"], a["active"], a["attributes"]["rack"]) for a in page["agents"]],
                         [(4, True, f"<{i}>") for i in (1, 2, 3)])
        self.assertGreaterEqual(sum(a["used"]["cpus"] for a in page["agents"]), 2)
        self.wait(lambda p: ("huge", 2) in [(x.get("name"), x["count"]) for x in p["changes"]], "the change is listed")
        self.assertEqual([r["self"] for r in page["replicas"]], [True])

        self.c.rpc("killTasks", job={"role": "www", "environment": "prod", "name": "bad"})
        self.wait(lambda p: not p["failing"], "what was killed needs no attention")

        def history_without_it():
            """The newest sample may be from before the kill."""
            history = json.loads(self.c.scheduler.get("/api/v1/history?points=10"))
            return history["running"][-1] == 2 and history

        history = wait_until(history_without_it, DEADLINE_S, what="two tasks run")
        self.assertEqual(len(history["running"]), 10)
        self.assertGreaterEqual(history["failed"][-1], 2)

        self.c.rpc("drainHosts", hosts={"hostNames": ["localhost"]})  # all agents
        page = self.wait(lambda p: "most" not in p["waiting"][0], "nobody has room")
        self.assertIn(page["agents"][0]["mode"], ("DRAINING", "DRAINED"))


if __name__ == "__main__":
    unittest.main()
