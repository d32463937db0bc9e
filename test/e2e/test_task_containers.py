"""`aurora task exec`, logs, files and `aurora run` with images, sidecars and Docker."""
import json
import os
import pathlib
import shutil
import unittest

from cluster import free_port, wait_until
from engines import BUSYBOX, Engine
from task_client import DEADLINE_S, TaskClientTest, new_cluster, processes_with, unique_sleep
from tiers import extended, in_ci

TIER = "full"

FLAGS = ("-enable_task_exec", "-enable_mesos_fetcher", "-allowed_container_types=MESOS,DOCKER")
IDENTITY = 'echo "$(id -u) $COLOUR $PASSWORD $(test -e /etc/debian_version && echo host || echo image)"'
FIELDS = {"env": {"COLOUR": "a 'b'"}, "secrets": {"PASSWORD": "db"}}
# Docker may start two commands in either order. The one that kills the user's is late by the seconds in a file.
SLOW_DOCKER = """#!/bin/sh
case "$*" in *aurora_reap*) [ ! -e "$0.slow" ] || sleep "$(cat "$0.slow")" ;; esac
exec {docker} "$@"
"""


class ContainersTest(TaskClientTest):
    ROLE = "www-data"

    @classmethod
    def setUpClass(cls):
        cls.addClassCleanup(Engine("docker").start().stop)
        cls.c = cls.enterClassContext(new_cluster(*FLAGS))
        cls.c.master.argv.remove("--no-switch-user")
        os.chmod(cls.c.dir, 0o755)
        docker = pathlib.Path(cls.c.dir, "docker")
        docker.write_text(SLOW_DOCKER.format(docker=shutil.which("docker")))
        docker.chmod(0o755)
        cls.c.master.env["PATH"] = f"{cls.c.dir}:{os.environ['PATH']}"
        cls.c.start()

    def check_exec(self, name, expected, *options):
        key = f"www-data/prod/{name}/0"
        done = self.aurora("task", "exec", *options, key, "sh", "-c", f"{IDENTITY}; cat; exit 7",
                           stdin=b"\xff\0", status=7)
        self.assertEqual(done.stdout, expected.encode() + b"\n\xff\0")

        for terminal in ("--no-tty", "--tty"):
            mark = unique_sleep()
            client = self.spawn("task", "exec", terminal, *options, key, "sh", "-c", f"sleep {mark} & echo up; wait")
            self.assertEqual(client.stdout.readline().strip(), b"up")
            wait_until(lambda mark=mark: processes_with(mark), DEADLINE_S, what="the command runs")
            client.kill()
            wait_until(lambda mark=mark: not processes_with(mark), DEADLINE_S, what="the command is killed")

    def slow_down_docker(self, seconds):
        slow = pathlib.Path(self.c.dir, "docker.slow")
        slow.write_text(str(seconds))
        self.addCleanup(slow.unlink)

    def check_run_like(self, name, expected):
        done = self.aurora("run", "www-data/test", "--like", f"www-data/prod/{name}", "sh", "-c", f"{IDENTITY}; exit 3",
                           status=3)
        self.assertEqual(done.stdout.decode(), expected + "\n")

    @in_ci
    def test_an_image(self):
        self.deploy("image", image=BUSYBOX, **FIELDS)
        self.check_exec("image", "33 a 'b' sword fish image")
        self.check_run_like("image", "33 a 'b' sword fish image")

    def test_docker(self):
        self.deploy("docker", docker={"image": BUSYBOX}, **FIELDS)
        self.check_exec("docker", "0 a 'b' sword fish image")
        self.check_run_like("docker", "0 a 'b' sword fish image")

    @extended
    def test_a_command_ends_with_its_client_on_a_slow_docker(self):
        self.deploy("slow", docker={"image": BUSYBOX}, **FIELDS)
        self.slow_down_docker(3)
        self.check_exec("slow", "0 a 'b' sword fish image")

    @extended
    def test_no_command_starts_on_a_docker_that_hangs(self):
        self.deploy("hung", docker={"image": BUSYBOX})
        self.slow_down_docker(999)
        done = self.aurora("task", "exec", "www-data/prod/hung/0", "echo", "started", status=4)
        self.assertEqual(done.stdout, b"")
        self.assertIn(b"the command was not started", done.stderr)

    def test_a_sidecar_whose_image_is_missing_has_empty_output(self):
        sidecar = {"image": f"127.0.0.1:{free_port()}/none", "command": "true"}
        self.deploy("unpulled", until="FAILED", service=False, sidecars={"side": sidecar})
        done = self.aurora("task", "logs", "--sidecar", "side", "www-data/prod/unpulled")
        self.assertEqual(done.stdout + done.stderr, b"")

    def test_sidecars_and_files_with_secrets(self):
        sidecar = {"command": "echo of the sidecar; exec sleep 999", "image": BUSYBOX, "env": {"COLOUR": "red"}}
        files = {"conf/app": {"text": "%secret:db% %instance%", "template": True}, "plain": {"text": "%secret:db%"}}
        self.deploy("group", "echo of the main; exec sleep 999", sidecars={"side": sidecar}, files=files, **FIELDS)
        key = "www-data/prod/group/0"
        self.check_exec("group", "33 a 'b' sword fish host")
        self.check_exec("group", "33 red  image", "--sidecar", "side")

        self.assertEqual(self.aurora("task", "logs", key).stdout, b"of the main\n")
        self.assertEqual(self.aurora("task", "logs", "--sidecar", "side", "-n", "1", key).stdout, b"of the sidecar\n")
        done = self.aurora("task", "download", "--sidecar", "side", key, "stdout", "-")
        self.assertEqual(done.stdout, b"of the sidecar\n")
        self.aurora("task", "exec", "--sidecar", "side", key, "sh", "-c", 'echo both >"$MESOS_SANDBOX/shared/note"')
        for options in ((), ("--sidecar", "side")):
            self.assertEqual(self.aurora("task", "download", *options, key, "shared/note", "-").stdout, b"both\n")
        for subcommand in ("logs", "files", "exec"):
            done = self.aurora("task", subcommand, "--sidecar", "no", key, status=4)
            self.assertIn(b"The task has: side", done.stderr)
        self.assertIn("ramMb", json.loads(self.aurora("task", "top", "--json", key).stdout)[0])

        self.assertEqual(self.aurora("task", "download", key, "plain", "-").stdout, b"%secret:db%")
        for path in ("conf/app", "./conf//app/"):
            self.assertIn(b"task:exec", self.aurora("task", "download", key, path, "-", status=30).stderr)
        self.aurora("task", "logs", "--file", "conf/app", key, status=30)
        self.assertEqual(self.aurora("task", "exec", key, "cat", "conf/app").stdout, b"sword fish 0")
        done = self.aurora("run", "www-data/test", "--like", "www-data/prod/group", "cat", "conf/app")
        self.assertEqual(done.stdout, b"sword fish 0")


if __name__ == "__main__":
    unittest.main()
