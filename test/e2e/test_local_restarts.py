"""What becomes of the tasks of one server when mesos-local stops, restarts or crashes, with a real Docker."""

import signal
import unittest

from cluster import wait_until
from engines import BUSYBOX, Engine
from local_server import SupervisedServer
from task_client import DEADLINE_S
from test_local_server import Case

TIER = "ci"

ENGINE = Engine("docker")
DOCKER = {"image": BUSYBOX}
IDLE = "echo ready; while :; do sleep 0.1; done"


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start().stop)


class Supervised(Case):
    @classmethod
    def setUpClass(cls):
        cls.c = SupervisedServer(*cls.OPTIONS)
        cls.addClassCleanup(cls.c.close)
        cls.c.start()

    def start(self, name, command=IDLE, **fields):
        """Returns the task once it has printed "ready"."""
        self.addCleanup(self.aurora, "job", "killall", f"{self.ROLE}/prod/{name}", status=None)
        task = self.deploy(name, command, **{"stop": "0s", "shutdown_delay": "0s"} | fields)
        wait_until(lambda: "ready" in self.output(task), DEADLINE_S)
        return task

    def sandbox(self, task):
        (path,) = self.c.work_dir.glob(f"slaves/*/frameworks/*/executors/*{task}/runs/latest")
        return path / "tasks" / task if (path / "tasks").exists() else path

    def output(self, task):
        path = self.sandbox(task) / "stdout"
        return path.read_text() if path.exists() else ""

    def end(self, task):
        """Its last status, with the message."""
        (ended,) = wait_until(lambda: self.c.tasks(taskIds=[task], statuses=["FINISHED", "FAILED", "KILLED", "LOST"]),
                              DEADLINE_S, pause=0.1)
        return ended["status"], ended["taskEvents"][-1].get("message", "")


class Stops(Supervised):
    def test_each_task_gets_its_signal_and_data_goes_last(self):
        now = "$(cut -d' ' -f1 /proc/uptime)"
        worker = self.start("worker", f'trap "sleep 1; echo \\{now}; exit" QUIT; {IDLE}', docker=DOCKER,
                            stop_signal="SIGQUIT", stop="1m")
        database = self.start("db", f'trap "echo \\{now}; exit" INT; {IDLE}', docker=DOCKER, stop_signal="SIGINT",
                              stop="1m", data={"size": 10})
        with self.c.mesos_down(signal.SIGTERM):
            self.assertEqual(ENGINE.containers(), [])
            worker_exit, database_signal = (float(self.output(task).split()[-1]) for task in (worker, database))
            self.assertLess(worker_exit, database_signal)


if __name__ == "__main__":
    unittest.main()
