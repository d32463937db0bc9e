"""The brake on mass failure: a Mesos that has lost most tasks does not end the whole cluster."""
import json
import os
import signal
import unittest

from cluster import Cluster, wait_until

AGENTS, LIMIT = 3, 4
TASKS = 4 * AGENTS  # fill the agents, so that none is restarted on one that is lost next
FLAGS = [f"-mass_failure_max_tasks={LIMIT}", "-mass_failure_max_agents=0", "-mass_failure_tasks_per_min=0",
         "-reconciliation_initial_delay=0secs", "-reconciliation_explicit_batch_interval=1secs"]
DEADLINE_S = 30


def create(c, name, instances):
    key = {"role": "www", "environment": "prod", "name": name}
    config = {"job": key, "owner": {"user": "www"}, "isService": True,
              "resources": [{"numCpus": 1.0}, {"ramMb": 16}, {"diskMb": 16}],
              "executorConfig": {"name": "CommandExecutor", "data": "sleep 1000"}}
    answer = c.rpc("createJob", description={"key": key, "owner": {"user": "www"}, "instanceCount": instances,
                                             "taskConfig": config})
    assert answer["responseCode"] == "OK", answer


def ids(c, status):
    return {t["assignedTask"]["taskId"] for t in c.tasks(statuses=[status])}


def look(c):
    return json.loads(c.scheduler.get("/massfailure"))


def wait_waiting(c, n):
    wait_until(lambda: look(c)["waitingTasks"] == n, DEADLINE_S, what=f"{n} tasks wait")


class MassFailureTest(unittest.TestCase):
    def setUp(self):
        self.c = Cluster(agents=AGENTS, simulate=True, agent_resources="cpus:4;mem:4096;disk:10000", flags=FLAGS,
                         master_flags=["--allocation-interval=100ms"])
        self.enterContext(self.c)
        for name in ("a", "b"):
            create(self.c, name, TASKS // 2)
        self.c.wait_statuses(["RUNNING"] * TASKS)
        self.first = ids(self.c, "RUNNING")

    def each_agent(self, action, **more):
        for i in range(AGENTS):
            self.c.master.post(f"/control/agents/{action}", dict(more, agent=f"S{i}"))

    def given_up(self):
        """Those that were given up have been replaced; all others are still there."""
        lost = ids(self.c, "LOST")
        self.assertEqual(len(lost), LIMIT)
        wait_until(lambda: len(ids(self.c, "RUNNING")) == TASKS, DEADLINE_S, what="the lost tasks run again")
        self.assertEqual(self.first - ids(self.c, "RUNNING"), lost)

    def test_a_master_without_memory(self):
        c = self.c
        c.master.post("/control/master/failover", {"agents_after_ms": -1})
        wait_until(lambda: c.scheduler.var("scheduler_framework_disconnects") and c.scheduler.var("framework_registered"),
                   DEADLINE_S, what="registered again")
        os.kill(c.scheduler.pid, signal.SIGSTOP)  # or the disconnection could lose the launch of a replacement
        self.each_agent("return", kill_tasks=True)
        # Nobody tells the scheduler. It asks after each registration.
        framework = json.loads(c.master.get("/state"))["frameworks"][0]["id"]
        c.master.post("/control/frameworks/disconnect", {"framework": framework})
        os.kill(c.scheduler.pid, signal.SIGCONT)
        wait_waiting(c, TASKS - LIMIT)
        self.assertEqual(look(c)["failedTasks"], LIMIT)
        self.given_up()

        self.assertEqual(c.scheduler.request("POST", "/massfailure", headers={"Origin": "http://evil.example"})[0], 403)
        self.assertEqual((look(c)["waitingTasks"], look(c)["confirmedForMs"]), (TASKS - LIMIT, 0))

        self.assertEqual(c.scheduler.request("POST", "/massfailure")[0], 200)
        wait_waiting(c, 0)
        c.wait_statuses(["LOST"] * TASKS + ["RUNNING"] * TASKS, DEADLINE_S)
        self.assertFalse(self.first & ids(c, "RUNNING"))

    def test_agents_that_return(self):
        self.each_agent("lose", how="unreachable")
        wait_waiting(self.c, TASKS - LIMIT)
        self.each_agent("return")
        wait_waiting(self.c, 0)
        self.given_up()


if __name__ == "__main__":
    unittest.main()
