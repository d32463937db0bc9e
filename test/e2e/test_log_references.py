"""-dlog_config_references: the log has a config once, and nothing is lost."""
import os
import random
import signal
import subprocess
import unittest
from typing import Any

from cluster import Cluster, Scheduler, wait_until
from command_line import run_aurora
from tiers import extended

TIER = "ci"

FLAG = "-dlog_config_references=true"
CONFIG_BYTES, INSTANCES = 40000, 10


def key(name: str) -> dict[str, str]:
    return {"role": "www", "environment": "prod", "name": name}


class ReferencesTest(unittest.TestCase):
    def start(self, **options: Any) -> None:
        self.c = self.enterContext(Cluster(agents=40, simulate=True, flags=[FLAG], **options))
        self.new = self.c.scheduler.argv[0]

    def call(self, method: str, **args: Any) -> Any:
        response = self.c.rpc(method, **args)
        self.assertEqual(response["responseCode"], "OK", response)
        return response.get("result")

    def deploy(self, name: str, version: int = 1) -> None:
        text = random.Random(f"{name}{version}").randbytes(CONFIG_BYTES // 2).hex()
        self.call("applyJob", job=f"www/prod/{name}", command=f": {text}", instances=INSTANCES, cpus=0.1,
                  update={"batch": 5, "watch": "10ms"})
        wait_until(lambda: sum(text in str(t) for t in self.c.tasks(statuses=["RUNNING"])) == INSTANCES)
        active = {"updateStatuses": ["ROLLING_FORWARD"]}
        wait_until(lambda: "ROLLING" not in str(self.call("getJobUpdateSummaries", jobUpdateQuery=active)))

    def state(self) -> tuple[dict[str, Any], Any]:
        """The tasks with their configs, and the first version of the job `web`."""
        tasks = {t["assignedTask"]["taskId"]: (t["status"], t["assignedTask"]) for t in self.c.tasks()}
        return tasks, self.call("exportJobVersion", job=key("web"), version=1)

    def admin(self, *words: str, status: int = 0) -> str:
        env = {"AURORA_URL": f"http://127.0.0.1:{self.c.scheduler.http_port}"}
        return str(run_aurora(*words, program="aurora_admin", env=env, status=status).stdout)

    def check(self) -> str:
        """It always warns, since Java Aurora cannot run the job."""
        return self.admin("check", "--rollback-to=java", status=1)

    def tool(self, program: str, *words: str, status: int = 0) -> str:
        p = subprocess.run([program, "log", *words], capture_output=True, text=True, check=False)
        self.assertEqual(p.returncode, status, p.stdout + p.stderr)
        return p.stdout

    def switch(self, s: Scheduler, program: str, *flags: str) -> None:
        s.stop()
        s.argv = [program, *(word for word in s.argv[1:] if word != FLAG), *flags]

    def restart(self, s: Scheduler, program: str, *flags: str) -> None:
        self.switch(s, program, *flags)
        s.start(active=False)
        if self.c.zk:
            self.c.wait_votes()
        self.c.wait_in_step()

    def test_references_stay_until_a_snapshot(self) -> None:
        self.start()
        s = self.c.scheduler
        self.deploy("web")
        self.assertLess(s.var("scheduler_log_bytes_written"), 2 * CONFIG_BYTES)
        state = self.state()
        self.assertIn("without -dlog_config_references", self.check())

        s.kill9()
        self.assertIn(f'"tasks":{INSTANCES},', self.tool(self.new, "verify", f"--path={self.c.dir}/log"))
        self.assertIn('"configOf":""', self.tool(self.new, "dump", f"--path={self.c.dir}/log"))

        self.restart(s, self.new)
        self.assertIn("still refers to configs", self.check())
        self.admin("scheduler_snapshot")
        self.assertNotIn("unreadable", self.check())
        self.assertEqual(self.state(), state)

    @extended
    def test_launches_wait_for_a_master_that_does_not_read(self) -> None:
        """Together they are larger than the buffer of the connection."""
        tasks = 300
        self.c = self.enterContext(Cluster(agents=tasks, simulate=True, flags=[FLAG, "-thermos_executor_path=/x"]))
        s = self.c.scheduler
        wait_until(lambda: s.var("outstanding_offers") == tasks)
        config = {"job": key("web"), "isService": True, "resources": [{"numCpus": 1}, {"ramMb": 1}, {"diskMb": 1}],
                  "executorConfig": {"name": "AuroraExecutor", "data": "x" * 1000000}}
        os.kill(self.c.master.pid, signal.SIGSTOP)
        try:
            self.call("createJob", description={"key": key("web"), "instanceCount": tasks, "taskConfig": config})
            wait_until(lambda: s.var("task_store_ASSIGNED") >= 32)
            for _ in range(tasks):  # each request is a pass of the loop
                self.assertLess(s.var("task_store_ASSIGNED"), tasks / 3)
        finally:
            os.kill(self.c.master.pid, signal.SIGCONT)
        wait_until(lambda: s.var("task_store_RUNNING") == tasks, 120)
        self.assertEqual(s.var("task_store_LOST"), 0)


if __name__ == "__main__":
    unittest.main()
