"""Commands on one server: what mesos-local --server offers, what it keeps from them, and how they return."""

import json
import os
import signal
import unittest
import urllib.error

from cluster import wait_until
from local_server import Server
from task_client import DEADLINE_S, TaskClientTest


class Case(TaskClientTest):
    ROLE = "www-data"
    OPTIONS = ()

    @classmethod
    def setUpClass(cls):
        cls.c = Server(*cls.OPTIONS)
        cls.addClassCleanup(cls.c.close)
        cls.c.start()

    def batch(self, key, command, **fields):
        job = json.dumps({"service": False, "command": command, "cpus": 0.05, "ram": 64, **fields})
        key = key if "/" in key else f"{self.ROLE}/prod/{key}"
        done = self.aurora("job", "run", key, "-", stdin=job.encode(), status=None)
        return (done.stdout + done.stderr).decode()

    def inside(self, name, command, status=0):
        done = self.aurora("task", "exec", f"{self.ROLE}/prod/{name}/0", "--", "sh", "-c", command, status=status)
        return done.stdout.decode()

    def running(self, name):
        return {task["assignedTask"]["taskId"] for task in self.c.tasks(jobName=name, statuses=["RUNNING"])}

    def await_successor(self, name, task):
        return wait_until(lambda: self.running(name) - {task}, DEADLINE_S, pause=0.2).pop()


class Commands(Case):
    OPTIONS = ("--reserved-accounts=aurora,daemon", "--max-processes=50")

    def test_it_offers_the_machine_less_a_reserve(self):
        (agent,) = json.loads(self.c.get_from_mesos("/slaves"))["slaves"]
        offered, disk = agent["resources"], os.statvfs(self.c.dir)
        self.assertAlmostEqual(offered["cpus"], len(os.sched_getaffinity(0)) * 0.9)
        self.assertLessEqual(offered["mem"] * 2**20, os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") * 0.9)
        self.assertTrue(0.49 < offered["disk"] * 2**20 / (disk.f_blocks * disk.f_frsize) <= 0.9, offered)

    def test_no_control_over_the_server(self):
        with self.assertRaisesRegex(urllib.error.HTTPError, "404"):
            self.c.get_from_mesos("/control/faults")
        output = self.batch("daemon/production/reserved", "echo ran as $(id -u)")
        self.assertIn("'daemon' is reserved", output)
        self.assertNotIn("ran as 1", output)

    def test_tasks_return_with_their_data(self):
        task = self.deploy("db", "echo start >>data/log; exec sleep 999", job="www-data/pr-12/db", data={"size": 10})
        (log,) = wait_until(lambda: [p for p in self.c.work_dir.glob("volumes/1/roles/*/*/log") if p.read_text()])
        scheduler = self.c.pid_of("aurora-scheduler")
        os.kill(self.c.pid_of("mesos-local"), signal.SIGKILL)
        task = self.await_successor("db", task)
        wait_until(lambda: log.read_text() == "start\n" * 2, DEADLINE_S)

        os.kill(scheduler, signal.SIGKILL)
        wait_until(lambda: "aurora-scheduler exited" in self.c.log, DEADLINE_S)
        self.assertIn("again 33", self.batch("after", "echo again $(id -u)"))
        self.assertEqual(self.running("db"), {task})


if __name__ == "__main__":
    unittest.main()
