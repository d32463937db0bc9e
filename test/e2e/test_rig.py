"""The rig itself: which exits fail a test, and what a failure leaves behind. Each example runs as a test of its own."""
import os
import re
import shutil
import subprocess
import sys
import textwrap
import unittest
from pathlib import Path

from cluster import Cluster
from crashing import CrashingTask
from schedules import NOT_DUE

TIER = "ci"

EXAMPLE = """
import os, signal, tempfile, unittest
from cluster import Cluster, Master, free_port, wait_until

def signal_from_outside(process, sig):
    os.kill(process.pid, sig)
    wait_until(lambda: process.popen.poll() is not None, 60)

class Example(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(simulate=True)) if {shared} else None

    def test(self):
        c = self.c or self.enterContext(Cluster(simulate=True))
        s = c.scheduler
{body}

unittest.main()
"""


class RigTest(unittest.TestCase):
    def run_example(self, body, shared=False):
        """Returns the exit status, the output, and the logs that were kept."""
        text = EXAMPLE.format(shared=shared, body=textwrap.indent(body, " " * 8))
        env = dict(os.environ, PYTHONPATH=str(Path(__file__).resolve().parents[1] / "lib"))
        p = subprocess.run([sys.executable, "-B", "-c", text], env=env, stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
        kept = ""
        for directory in re.findall(r"^---- the logs are in (\S+)$", p.stdout, re.M):
            kept += "".join(log.read_text() for log in Path(directory).iterdir())
            shutil.rmtree(directory)
        return p.returncode, p.stdout, kept

    def assert_fails(self, body, message, log="aurora-scheduler.log", logged="mesos-registered"):
        for shared in False, True:
            with self.subTest(body=body, shared=shared):
                status, output, kept = self.run_example(body, shared)
                self.assertEqual(status, 1, output)
                self.assertRegex(output, r"(?m)^(FAIL|ERROR): test ")
                self.assertIn(message, output)
                self.assertIn(f"---- the end of {log}\n", output)
                self.assertIn(logged, kept)

    def test_a_crash_fails_even_if_the_test_waits_for_an_exit(self):
        self.assert_fails("os.kill(s.pid, signal.SIGABRT); s.popen.wait(60)", "aurora-scheduler crashed with SIGABRT")

    def test_an_unexpected_exit_fails(self):
        self.assert_fails("signal_from_outside(c.master, signal.SIGTERM)", "mesos-local exited with status 0")

    def test_a_later_kill_and_restart_hide_nothing(self):
        self.assert_fails("signal_from_outside(s, signal.SIGTERM); s.kill9(); s.start()",
                          "aurora-scheduler exited with status 0")

    def test_a_process_outside_a_cluster(self):
        self.assert_fails("m = Master(c.build, self.enterContext(tempfile.TemporaryDirectory()), free_port(), 1, True, "
                          "None, [])\nm.start(); self.addCleanup(m.stop); signal_from_outside(m, signal.SIGKILL)",
                          "mesos-local exited with status -9", "mesos-local.log", "listening")

    def test_a_sanitizer_report_fails_even_if_its_log_is_deleted(self):
        self.assert_fails("with open(s.log_path, 'a') as f: f.write('a.c:1:2: runtime error: overflow\\n')\n"
                          "s.kill9(); os.unlink(s.log_path); s.start(); s.wait_idle()",
                          "a.c:1:2: runtime error: overflow")

    def test_any_failure_keeps_the_logs(self):
        self.assert_fails("self.assertEqual(1, 2)", "1 != 2")
        self.assert_fails("with self.subTest(): raise KeyError('x')", "KeyError")

    def test_exits_that_the_test_causes_awaits_or_allows(self):
        status, output, kept = self.run_example(
            "s.kill9(); s.start(); s.stop(); s.start()\n"
            "s.request('POST', '/quitquitquit'); s.popen.wait(60); s.start()\n"
            "s.popen.send_signal(signal.SIGABRT); s.popen.wait(60); s.start()\n"
            "s.popen.allow_exit(); signal_from_outside(s, signal.SIGTERM)")
        self.assertEqual((status, kept), (0, ""), output)


class SharedClusterTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(master_flags=["--allocation-interval=100ms"]))
        cls.apply("fixture")
        cls.c.wait_statuses(["RUNNING"])

    @classmethod
    def apply(cls, name, command="exec sleep 999", **fields):
        response = cls.c.rpc("applyJob", job=f"www/prod/{name}", command=command, cpus=0.1, **fields)
        assert response["responseCode"] == "OK", response

    def test_1_leaves_jobs_behind(self):
        task = CrashingTask(self.c.dir, status=7)
        self.apply("batch", task.command, service=False, instances=2)
        self.apply("updating", update={"watch": "10m"})
        self.apply("nightly", cron=NOT_DUE)
        self.c.wait_statuses(["RUNNING", "RUNNING"], jobName="batch")
        task.crash()
        self.c.wait_statuses(["RUNNING", "FAILED"], jobName="batch")

    def test_2_finds_only_the_job_of_its_class(self):
        active = [t["assignedTask"]["task"]["job"]["name"] for t in self.c.tasks()
                  if t["status"] not in ("KILLED", "FAILED")]
        self.assertEqual(active, ["fixture"])
        self.assertNotIn(b"nightly", self.c.scheduler.get("/cron"))


if __name__ == "__main__":
    unittest.main()
