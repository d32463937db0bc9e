"""What users see when an agent or a master fails a task. mesos-local injects the faults."""
import json
import os
import re
import sys
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from recordings import ROOT


class AgentFaultTest(unittest.TestCase):
    def cluster(self, *master_flags, **options):
        self.c = Cluster(master_flags=["--agent-hostname=node%d", *master_flags], start=False, **options)
        return self.enterContext(self.c)

    def start(self, name, command, role="www", **fields):
        job = {"job": f"{role}/prod/{name}", "command": command, "cpus": 0.1, "ram": 16, "service": False, **fields}
        response = self.c.rpc("applyJob", **job)
        self.assertEqual(response["responseCode"], "OK", response)

    def wait(self, name, *statuses, seconds=60):
        return wait_until(lambda: self.c.tasks(jobName=name, statuses=statuses), seconds, what=f"{name}: {statuses}")[0]

    def message(self, name, *statuses):
        return self.wait(name, *statuses)["taskEvents"][-1]["message"]

    def status(self, name):
        env = client_env(self.c.scheduler.http_port)
        return run_aurora("job", "status", f"www/prod/{name}", env=env, status=None, build=self.c.build).stdout

    def test_messages_name_the_cause(self):
        self.cluster("--enforce-memory").start()
        self.start("hog", f"{sys.executable} -c 'import time; x = b\"x\" * (100 << 20); time.sleep(1000)'", ram=20)
        self.start("image", "true", image="none:1")
        self.start("plain", "sleep 1000", service=True)

        self.assertEqual(self.message("hog", "FAILED"),
                         "Memory limit exceeded: the task ran out of memory (ram: 20 MB).")
        self.assertIn("(ram: 20 MB)", self.status("hog"))
        self.wait("image", "FAILED")
        self.assertIn("The task never started", self.status("image"))

        self.wait("plain", "RUNNING")
        self.c.master.post("/control/agents/lose", {"agent": "S0"})
        self.assertEqual(self.message("plain", "LOST"), "Agent node1 stopped responding to the Mesos master.")

    @unittest.skipUnless(os.geteuid() == 0, "only root can switch users")
    def test_roles_with_and_without_an_account(self):
        self.cluster().master.argv.remove("--no-switch-user")
        os.chmod(self.c.dir, 0o755)
        self.c.start()
        self.start("unknown", "true", role="no-account")
        self.start("homeless", 'test "$USER $HOME" = "nobody $MESOS_SANDBOX" && touch ~/file', role="nobody")
        self.assertEqual(self.message("unknown", "LOST"), "Task failure: No such user 'no-account' on agent node1: "
                                                          "the job's role needs an account there.")
        self.assertEqual(self.wait("homeless", "FINISHED", "FAILED")["status"], "FINISHED")

    def test_a_launch_that_dies_with_the_master_is_repeated(self):
        """The agent returns only after the first question has gone without a response."""
        self.cluster(simulate=True).start()
        for message in ("ACCEPT", "RECONCILE"):
            self.c.master.post("/control/faults", {"action": "drop", "direction": "in", "message": message})
        self.start("batch", "sim:lifetime=1")
        wait_until(lambda: json.loads(self.c.master.get("/control/faults"))[0]["hits"], 60, what="the launch")

        self.c.master.post("/control/master/failover", {"agents_after_ms": -1})
        wait_until(lambda: json.loads(self.c.master.get("/control/faults"))[1]["hits"], 40, what="a reconciliation")
        self.c.master.post("/control/agents/return", {"agent": "S0"})
        self.wait("batch", "FINISHED", seconds=35)  # the regular reconciliation comes a minute after the failover

    def exit_during_restart(self, *master_flags):
        self.cluster(*master_flags).start()
        go = Path(self.c.dir, "go")
        self.start("batch", f"until [ -e {go} ]; do sleep 0.05; done")
        task = self.wait("batch", "RUNNING")["assignedTask"]["taskId"]
        self.c.master.post("/control/agents/lose", {"agent": "S0", "how": "restart"})
        go.touch()
        wait_until(lambda: b"Command exited" in self.c.master.get(f"/sandbox/{task}/stderr"), 60)
        self.c.master.post("/control/agents/return", {"agent": "S0"})
        return self.wait("batch", "FINISHED", "FAILED")["status"]

    def test_the_ready_agent_keeps_a_result_over_its_restart(self):
        ready = Path(ROOT, "admin/packaging/mesos/agent.flags").read_text()
        advised = re.findall(r"(?m)^--http_command_executor$", ready)
        self.assertEqual(self.exit_during_restart(*(flag.replace("_", "-") for flag in advised)), "FINISHED")

    def test_a_default_agent_loses_it(self):
        self.assertEqual(self.exit_during_restart(), "FAILED")


if __name__ == "__main__":
    unittest.main()
