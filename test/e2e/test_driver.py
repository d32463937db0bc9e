"""The driver as a process of its own (test/lib/tool_driver.c) with a master that runs commands: launch, kill, reconcile, CRAM-MD5, a
master that fails over. And the counters of what comes from Mesos, in the whole scheduler."""
import json
import os
import pwd
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from cluster import Cluster, Master, Process, free_port, wait_until  # noqa: E402

BUILD = os.path.abspath(os.environ["BUILD"])
SECONDS = 90


class DriverTest(unittest.TestCase):
    def setUp(self):
        self.dir = tempfile.TemporaryDirectory(prefix="aurora-test-")
        self.addCleanup(self.dir.cleanup)

    def start_master(self, *flags):
        self.master = Master(BUILD, self.dir.name, free_port(), 1, False, None, list(flags))
        self.addCleanup(self.master.stop)
        self.master.start()

    def start_tool(self, *args):
        tool = Process("tool_driver", [f"{BUILD}/test/tool_driver", f"127.0.0.1:{self.master.port}", *args], self.dir.name)
        tool.spawn()
        self.addCleanup(tool.stop)
        return tool

    def end_of(self, tool):
        """Returns the exit status and the output."""
        wait_until(lambda: tool.popen.poll() is not None, SECONDS, what=f"the end of\n{tool.log}")
        return tool.popen.returncode, tool.log

    def assert_passes(self, tool):
        status, log = self.end_of(tool)
        self.assertEqual(status, 0, log)
        for line in ("launched", "found by reconciliation", "killed", "done"):
            self.assertIn(line, log.split("\n"), log)
        return log

    def test_life_of_a_task(self):
        self.start_master()
        self.assert_passes(self.start_tool())

    def restart(self, tool):
        wait_until(lambda: "restart the master now" in tool.log, SECONDS, what="RUNNING")
        self.master.post("/control/master/failover")

    def test_failover_of_the_master(self):
        self.start_master()
        tool = self.start_tool("restart")
        self.restart(tool)
        log = self.assert_passes(tool)
        self.assertIn("disconnected", log)
        self.assertEqual(log.count(" first=1"), 2 * 2, log)  # once in the log and once from the tool

    def test_failover_with_authentication(self):
        credentials = os.path.join(self.dir.name, "credentials")
        with open(credentials, "w", encoding="utf-8") as f:
            f.write("aurora s3cret\n")
        self.start_master("--authenticate", f"--credentials={credentials}")
        tool = self.start_tool("aurora", "s3cret", "restart")
        self.restart(tool)
        log = self.assert_passes(tool)
        self.assertGreaterEqual(log.count("mesos-authenticated"), 2, log)
        status, log = self.end_of(self.start_tool("aurora", "wrong"))
        self.assertEqual(status, 1, log)
        self.assertIn("fatal: Master refused authentication", log)
        status, log = self.end_of(self.start_tool())
        self.assertEqual(status, 1, log)
        self.assertIn("is not authenticated", log)


class CountersTest(unittest.TestCase):
    def test_what_the_master_sends_is_counted_once(self):
        """Only the core counts them, not the driver."""
        with Cluster(agents=3, simulate=True) as c:
            def sent():
                return json.loads(c.master.get("/state"))["totals"]["offers_sent"]
            wait_until(lambda: c.scheduler.var("scheduler_resource_offers") == sent() >= 3, SECONDS, what="all offers are counted")
            c.master.post("/control/offers/rescind")
            wait_until(lambda: c.scheduler.var("offers_rescinded") == 3, SECONDS, what="the rescinded offers are counted")
            c.master.post("/control/agents/lose", {"agent": "S0"})
            wait_until(lambda: c.scheduler.var("slaves_lost") == 1, SECONDS, what="the lost agent is counted")
            c.master.post("/control/master/failover")
            wait_until(lambda: c.scheduler.var("scheduler_framework_disconnects") == 1, SECONDS, what="the lost master is counted")


class CommandTest(unittest.TestCase):
    """A job of the CommandExecutor, from createJob to the environment of its command."""
    ROOT = os.geteuid() == 0

    def create(self, c, role, command, name="command"):
        key = {"role": role, "environment": "prod", "name": name}
        resources = [{"numCpus": 0.1}, {"ramMb": 16}, {"diskMb": 16}, {"namedPort": "http"}, {"namedPort": "admin-api"}]
        task = {"job": key, "resources": resources, "executorConfig": {"name": "CommandExecutor", "data": command}}
        return c.rpc("createJob", description={"key": key, "owner": {"user": "me"}, "instanceCount": 1, "taskConfig": task})

    def ended(self, c):
        """The task once it has ended, and its output."""
        task = wait_until(lambda: next((t for t in c.tasks() if t["status"] in ("FINISHED", "FAILED", "LOST")), None), SECONDS,
                          what="the task ends")
        return task, lambda: c.master.get(f"/sandbox/{task['assignedTask']['taskId']}/stdout").decode()

    def test_role_and_ports(self):
        with Cluster(master_flags=["--switch-user"]) as c:
            os.chmod(c.dir, 0o755)
            self.assertEqual(self.create(c, "www-data", "id -un; env")["responseCode"], "OK")
            task, output = self.ended(c)
            self.assertEqual(task["status"], "FINISHED")
            user, *lines = output().splitlines()
            self.assertEqual(user, "www-data" if self.ROOT else pwd.getpwuid(os.geteuid()).pw_name)
            ports = {name: str(port) for name, port in task["assignedTask"]["assignedPorts"].items()}
            env = dict(line.split("=", 1) for line in lines)
            self.assertEqual({name: value for name, value in env.items() if name.startswith("PORT")}, {
                "PORT0": ports["admin-api"], "PORT1": ports["http"], "PORT_admin_api": ports["admin-api"], "PORT_http": ports["http"],
                "PORTS": f"{ports['admin-api']},{ports['http']}"})

    def events(self, c):
        return [e["status"] for e in c.tasks()[0]["taskEvents"]]

    def test_health_checks(self):
        """A task runs once its first check succeeds, and fails when its checks fail too often. Each kind of check is a real one."""
        quick = {"delaySecs": 0.1, "intervalSecs": 0.2, "gracePeriodSecs": 30}
        server = "exec python3 -m http.server --bind 127.0.0.1 $PORT_http"
        checks = {"http": {"http": {"port": "http"}}, "tcp": {"tcp": {"port": "http"}}, "command": {"command": "test -e ready"}}
        with Cluster(master_flags=["--switch-user"]) as c:
            os.chmod(c.dir, 0o755)
            for kind, check in checks.items():
                with self.subTest(kind):
                    command = "sleep 1; touch ready; sleep 1000" if kind == "command" else "sleep 1; " + server
                    data = {"command": command, "healthCheck": dict(quick, **check)}
                    self.assertEqual(self.create(c, "www-data", json.dumps(data), kind)["responseCode"], "OK")
                    c.wait_statuses(["STARTING"], jobName=kind)
                    c.wait_statuses(["RUNNING"], jobName=kind)

    def test_failed_health_checks(self):
        check = {"command": "test -e ready", "delaySecs": 0.1, "intervalSecs": 0.1, "gracePeriodSecs": 30, "maxConsecutiveFailures": 1}
        with Cluster(master_flags=["--switch-user"]) as c:
            os.chmod(c.dir, 0o755)
            data = {"command": "touch ready; sleep 1; rm ready; sleep 1000", "healthCheck": check}
            self.create(c, "www-data", json.dumps(data))
            task, _ = self.ended(c)
            self.assertEqual(self.events(c), ["PENDING", "ASSIGNED", "STARTING", "RUNNING", "RUNNING", "FAILED"])
            self.assertEqual(task["taskEvents"][-2]["message"], "Health check failed.")
            self.assertEqual(task["taskEvents"][-1]["message"], "Killed because its health checks failed.")

    def test_root_needs_a_flag(self):
        with Cluster(master_flags=["--switch-user"]) as c:
            answer = self.create(c, "root", "id -un")
            self.assertEqual(answer["responseCode"], "INVALID_REQUEST")
            self.assertIn("disabled for role root", answer["details"][0]["message"])
        with Cluster(master_flags=["--switch-user"], flags=["-allow_root_jobs"]) as c:
            self.assertEqual(self.create(c, "root", "id -un")["responseCode"], "OK")
            self.assertEqual(self.ended(c)[1](), pwd.getpwuid(os.geteuid()).pw_name + "\n")

    def test_commands_can_run_as_the_executor_user(self):
        flag = "-command_user=EXECUTOR_USER"
        with Cluster(flags=[flag], start=False) as c:
            self.assertRaisesRegex(RuntimeError, "set -allow_root_jobs", c.start)
        with Cluster(master_flags=["--switch-user"], flags=[flag, "-allow_root_jobs"]) as c:
            self.create(c, "no-such-user", "id -un")
            self.assertEqual(self.ended(c)[1](), pwd.getpwuid(os.geteuid()).pw_name + "\n")

    def test_a_role_without_a_user(self):
        with Cluster(master_flags=["--switch-user"]) as c:
            self.create(c, "no-such-user", "id -un")
            self.assertEqual(self.ended(c)[0]["status"], "LOST" if self.ROOT else "FINISHED")


if __name__ == "__main__":
    unittest.main()
