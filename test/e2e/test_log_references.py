"""-dlog_config_references: the log has a config once, nothing is lost, and the way back to 0.6.0 works."""
import json
import os
import random
import shutil
import signal
import subprocess
import unittest
from typing import Any

from cluster import Cluster, Scheduler, wait_until
from command_line import run_aurora
from releases import build_release
from tiers import extended, older_release

TIER = "ci"

FLAG = "-dlog_config_references=true"
RELEASE_0_6 = "4f9a4cfc"
CONFIG_BYTES, INSTANCES = 40000, 10
UNREADABLE = "an operation cannot be applied"


def key(name: str) -> dict[str, str]:
    return {"role": "www", "environment": "prod", "name": name}


class ReferencesTest(unittest.TestCase):
    def start(self, **options: Any) -> None:
        self.c = self.enterContext(Cluster(agents=40, simulate=True, flags=[FLAG], **options))
        self.new = self.c.scheduler.argv[0]

    @property
    def old(self) -> str:
        return f"{build_release(RELEASE_0_6)}/aurora-scheduler"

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

    def check(self, status: int) -> str:
        return self.admin("check", "--rollback-to=0.6.0", status=status)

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

    def assert_0_6_stops(self, s: Scheduler) -> None:
        self.switch(s, self.old)
        before = len(s.log)
        s.spawn()
        self.assertEqual(s.popen.wait(60), 1)
        self.assertIn(UNREADABLE, s.log[before:])
        self.assertNotIn(" leading ", s.log[before:])

    def test_references_stay_until_a_snapshot(self) -> None:
        self.start()
        s = self.c.scheduler
        self.deploy("web")
        self.assertLess(s.var("scheduler_log_bytes_written"), 2 * CONFIG_BYTES)
        state = self.state()
        self.assertIn("without -dlog_config_references", self.check(1))

        s.kill9()
        self.assertIn(f'"tasks":{INSTANCES},', self.tool(self.new, "verify", f"--path={self.c.dir}/log"))
        self.assertIn('"configOf":""', self.tool(self.new, "dump", f"--path={self.c.dir}/log"))

        self.restart(s, self.new)
        self.assertIn("still refers to configs", self.check(1))
        self.admin("scheduler_snapshot")
        self.check(0)
        self.assertEqual(self.state(), state)

    @older_release
    def test_the_way_back_needs_a_snapshot(self) -> None:
        self.start()
        s = self.c.scheduler
        self.deploy("web")
        state = self.state()

        s.kill9()
        self.assert_0_6_stops(s)
        self.tool(self.old, "verify", f"--path={self.c.dir}/log", status=1)

        self.restart(s, self.new)
        self.admin("scheduler_snapshot")
        self.restart(s, self.old)
        self.assertEqual(self.state(), state)

    @older_release
    def test_0_6_also_stops_at_a_version_alone(self) -> None:
        self.start()
        self.call("applyJob", job="www/prod/web", command="true", cpus=1000)
        self.assert_0_6_stops(self.c.scheduler)
        self.assertNotIn('"configOf"', self.tool(self.new, "dump", f"--path={self.c.dir}/log"))

    @older_release
    def test_backups_have_no_references(self) -> None:
        self.start()
        s = self.c.scheduler
        self.deploy("web")
        self.call("performBackup")
        (backup,) = self.call("listBackups")["listBackupsResult"]["backups"]
        state = self.state()

        self.deploy("later")
        self.call("stageRecovery", backupId=backup)
        self.call("commitRecovery")
        s.popen.wait(60)
        s.start()
        self.assertEqual(self.state(), state)

        s.stop()
        shutil.rmtree(f"{self.c.dir}/log")
        self.tool(self.old, "import", f"--path={self.c.dir}/log", "--quorum=1",
                  f"--backup={self.c.dir}/backups/{backup}")
        self.restart(s, self.old)
        self.assertEqual(self.state(), state)

    @older_release
    def test_a_group_goes_there_and_back(self) -> None:
        self.start(schedulers=3)
        last = self.c.followers()[0]
        self.restart(last, self.old)
        wait_until(lambda: self.c.scheduler.replica()["features"] == 3)
        self.deploy("web")
        self.c.wait_caught_up([last])

        # It reads references without the flag, also those to tasks that it knows only from a snapshot.
        self.restart(last, self.new)
        wait_until(lambda: self.c.scheduler.replica()["features"] > 3)
        last.kill9()
        self.deploy("web", 2)
        self.call("snapshot")
        self.deploy("web", 3)
        self.call("pruneTasks", query={"role": "www"})
        self.deploy("web", 1)
        self.restart(last, self.new)
        self.assertEqual(json.loads(last.get("/release"))["configReferences"], "until-snapshot")
        state = self.state()

        self.assert_0_6_stops(last)
        self.restart(last, self.new)
        while self.c.scheduler is not last:
            self.restart(self.c.scheduler, self.new, FLAG)
        self.assertEqual(self.state(), state)
        self.assertEqual(self.check(1).count("without -dlog_config_references"), 2)

        for s in self.c.followers():
            self.restart(s, self.new)
        self.admin("scheduler_snapshot")
        self.c.wait_caught_up(self.c.followers())
        self.check(0)
        for s in (*self.c.followers(), last):
            self.restart(s, self.old)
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
