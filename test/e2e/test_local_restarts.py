"""What becomes of the tasks of one server when mesos-local stops, restarts or crashes, with a real Docker."""

import contextlib
import os
import signal
import subprocess
import unittest
from pathlib import Path

from cluster import wait_until
from engines import BUSYBOX, Engine
from local_server import SupervisedServer
from task_client import DEADLINE_S, processes_with
from test_local_containers import page
from test_local_server import Case
from tiers import extended

TIER = "ci"

ENGINE = Engine("docker")
DOCKER = {"image": BUSYBOX}
IDLE = "echo ready; while :; do sleep 0.1; done"
AWAIT_GO = 'echo ready; until [ -e "$MESOS_SANDBOX/go" ]; do sleep 0.1; done'
COUNT = "echo ready; n=0; while :; do echo $((n += 1)); sleep 0.05; done"
WEB = {"ports": {"http": {"host": 7000, "container": 80}}, "health": {"path": "/", "every": "0.2s", "timeout": "1m"}}


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start("--live-restore").stop)


@contextlib.contextmanager
def docker_down():
    ENGINE.daemon.terminate()
    ENGINE.daemon.wait(DEADLINE_S)
    try:
        yield
    finally:
        ENGINE.start_docker("--live-restore")


@contextlib.contextmanager
def full(directory):
    """The directory is a tmpfs."""
    disk = os.statvfs(directory)
    subprocess.run(["mount", "-o", f"remount,nr_blocks={disk.f_blocks - disk.f_bfree + 64}", directory], check=True)
    subprocess.run(f"cat /dev/zero >'{directory}/filler'", shell=True, check=False, capture_output=True)
    try:
        yield
    finally:
        subprocess.run(["mount", "-o", f"remount,nr_blocks={disk.f_blocks}", directory], check=True)
        os.unlink(f"{directory}/filler")


class Supervised(Case):
    @classmethod
    def setUpClass(cls):
        cls.c = SupervisedServer(*cls.OPTIONS)
        cls.addClassCleanup(cls.c.close)
        cls.c.state.mkdir(0o755)
        cls.c.work_dir.mkdir(0o755)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755,size=12G", "tmpfs", cls.c.work_dir], check=True)
        cls.addClassCleanup(subprocess.run, ["umount", "--lazy", cls.c.work_dir], check=True)
        cls.addClassCleanup(cls.c.stop, 120)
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
        return path.read_text(errors="replace") if path.exists() else ""

    def end(self, task):
        """Its last status, with the message."""
        (ended,) = wait_until(lambda: self.c.tasks(taskIds=[task], statuses=["FINISHED", "FAILED", "KILLED", "LOST"]),
                              DEADLINE_S, pause=0.1)
        return ended["status"], ended["taskEvents"][-1].get("message", "")

    def container_name(self):
        return ENGINE.run("ps", "--latest", "--format={{.Names}}").strip()

    def go(self, task):
        (self.sandbox(task) / "go").touch()

    def available(self, name):
        (job,) = self.c.rpc("getJobStatus", job=self.key(name))["result"].values()
        return job["available"]

    def key(self, name):
        return {"role": self.ROLE, "environment": "prod", "name": name}

    def assert_counts_on(self, task):
        """The output of COUNT grows, and has each number once."""
        before = len(self.output(task).split())
        wait_until(lambda: len(self.output(task).split()) > before + 20, DEADLINE_S)
        numbers = self.output(task).split()[1:-1]
        self.assertEqual(numbers, [str(n + 1) for n in range(len(numbers))])


class Detached(Supervised):
    def test_output_arrives_unchanged_without_a_process(self):
        script = f"{AWAIT_GO}; seq 50000; head -c 100000 /bin/busybox; echo; printf 'no end' >&2; exit 3"
        task = self.start("much", script, docker=DOCKER, service=False)
        self.assertFalse(set(processes_with("--attach")) & set(processes_with(self.container_name())))
        self.go(task)
        self.assertIn("status 3", self.end(task)[1])
        numbers = "".join(f"{n + 1}\n" for n in range(50000))
        expected = f"ready\n{numbers}".encode() + Path("/bin/busybox").read_bytes()[:100000] + b"\n"
        self.assertTrue((self.sandbox(task) / "stdout").read_bytes() == expected)
        self.assertIn("no end", (self.sandbox(task) / "stderr").read_text())

    @extended
    def test_containers_run_through_a_restart_of_docker(self):
        counter = self.start("count", COUNT, docker=DOCKER)
        batch = self.start("batch", f"{AWAIT_GO}; exit 7", docker=DOCKER, service=False)
        with docker_down():
            self.go(batch)
            wait_until(lambda: not self.available("batch"), DEADLINE_S, pause=0.2)
            self.assertEqual(self.available("count"), 1)
        self.assertRegex(" ".join(self.end(batch)), "^FAILED .*status 7")
        self.assert_counts_on(counter)
        self.assertEqual(self.running("count"), {counter})

    @extended
    def test_on_a_full_disk_output_is_dropped(self):
        chatter = "while :; do head -c 700 /dev/zero | tr '\\0' x; echo $((n += 1)); [ ! -e go ] || echo again; sleep 0.02; done"
        task = self.start("web", f'cd "$MESOS_SANDBOX"; httpd -h /www; echo ready; {chatter}', docker=DOCKER, **WEB)
        with full(self.c.work_dir), full("/run"):
            for _ in range(30):
                self.assertEqual(page("127.0.0.1", 7000), b"hello\n")
                subprocess.run(["sleep", "0.1"], check=True)
        self.go(task)
        wait_until(lambda: "again" in self.output(task), DEADLINE_S)
        self.assertEqual(self.running("web"), {task})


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
