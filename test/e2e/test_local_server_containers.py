"""Containers on one server, with a real Docker."""

import json
import os
import signal
import unittest
from pathlib import Path

from cluster import wait_until
from engines import BUSYBOX, Engine
from registry import Registry
from task_client import DEADLINE_S
from test_local_containers import page
from test_local_server import Case
from tiers import extended, in_ci

TIER = "full"

ENGINE = Engine("docker")
DOCKER = {"image": BUSYBOX}


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start().stop)


class Isolation(Case):
    OPTIONS = ("--max-processes=50", "--public-ports=7001-7002")

    @in_ci
    def test_processes_are_limited(self):
        command = "for n in $(seq 60); do sleep 99 & done"
        self.assertIn("can't fork", self.batch("many", command, docker=DOCKER))
        self.assertIn("from 1 to 50", self.batch("more", command, docker=DOCKER | {"parameters": ["pids-limit=99"]}))

    @in_ci
    def test_all_memory_of_a_container_shows(self):
        nested = "setsid sh -c 'setsid sh -c \"dd if=/dev/zero bs=20M count=1 | sleep 999\" & wait'"
        self.deploy("hidden", f"head -c 20971520 /dev/zero >/dev/shm/x; {nested} & wait", docker=DOCKER)

        def shown_mb():
            return json.loads(self.aurora("task", "top", "--json", "www-data/prod/hidden").stdout)[0].get("ramMb", 0)

        wait_until(lambda: 40 <= shown_mb() < 46, DEADLINE_S)

    @extended
    def test_each_kind_of_container(self):
        self.assert_isolated("docker", docker=DOCKER)
        self.assert_isolated("image", image=BUSYBOX)
        self.assert_isolated("mapped", ports={"http": {"container": 8000}})

    @extended
    def test_stop_signals(self):
        self.assert_stops_gracefully("term", image=BUSYBOX)
        self.assert_stops_gracefully("int", image=BUSYBOX, stop_signal="SIGINT")

    @extended
    def test_only_public_ports_leave_the_agents_address(self):
        for port in 7000, 7001:
            self.deploy(f"p{port}", "httpd -f -h /www", docker=DOCKER, ports={"http": {"host": port, "container": 80}})
            wait_until(lambda p=port: page("127.0.0.1", p), DEADLINE_S)
        published = ENGINE.run("ps", "--format={{.Ports}}").split()
        self.assertCountEqual(published, ["127.0.0.1:7000->80/tcp", "0.0.0.0:7001->80/tcp"])


@extended
class Restarts(Case):
    # It keeps writing to its volume, so that a second writer notices the first.
    DATABASE = """cd "$MESOS_SANDBOX/data"; rm -f alive; sleep 1; [ ! -e alive ] || echo second >>log
        trap 'sleep 1; echo stop >>log; exit' TERM; umask 0; echo start >>log; /bin/busybox httpd -p 5432
        while :; do touch alive; sleep 0.3; done"""

    def setUp(self):
        self.addCleanup(self.aurora, "job", "killall", f"{self.ROLE}/prod/web", status=None)

    def start_both(self, name):
        self.name = name
        self.addCleanup(self.aurora, "job", "killall", f"{self.ROLE}/prod/{name}")
        self.deploy(name, self.DATABASE, docker=DOCKER, data={"size": 10}, stop="30s",
                    ports={"sql": {"host": 5432, "container": 5432}})
        self.deploy("web", docker=DOCKER)
        self.assertEqual(self.log_after(1), ["start"])

    def log_after(self, starts):
        """The database's log, as the other container reads it by name."""
        def read():
            words = ["task", "exec", f"{self.ROLE}/prod/web/0", "--", "timeout", "3", "wget", "-qO-"]
            lines = self.aurora(*words, f"http://{self.name}:5432/log", status=None).stdout.decode().split()
            return lines.count("start") >= starts and lines
        return wait_until(read, DEADLINE_S, pause=1)

    def restart_docker(self, how, *options):
        ENGINE.daemon.send_signal(how)
        ENGINE.daemon.wait(DEADLINE_S)
        ENGINE.start_docker(*options)

    def test_docker_restarts_and_crashes(self):
        self.start_both("a")
        self.restart_docker(signal.SIGTERM, "--live-restore")
        self.assertEqual(self.log_after(2), ["start", "stop", "start"])
        self.restart_docker(signal.SIGKILL, "--live-restore")
        self.assertEqual(self.log_after(2), ["start", "stop", "start"])
        self.assertEqual(len(ENGINE.containers()), 3)

        # While Docker is down, its container runs on. Commands start, but not on the same volume.
        ENGINE.daemon.kill()
        ENGINE.daemon.wait()
        try:
            self.aurora("job", "killall", f"{self.ROLE}/prod/a")
            self.deploy("a", self.DATABASE, until="ASSIGNED", data={"size": 10}, ports={"sql": {"host": 5432}})
            self.assertIn("ran 0", self.batch("other", "echo ran $?", data={"size": 10}))
            self.assertEqual(self.running("a"), set())
        finally:
            ENGINE.start_docker("--live-restore")
        self.assertNotIn("second", self.log_after(3))

    def test_calls_by_name_work_after_a_crash_of_mesos_local(self):
        self.start_both("b")
        before = set(ENGINE.containers())
        os.kill(self.c.pid_of("mesos-local"), signal.SIGKILL)
        self.assertEqual(self.log_after(1), ["start"])
        self.assertEqual(set(ENGINE.containers()), before)

    def test_the_gateway_returns_at_the_same_address_or_another(self):
        self.start_both("c")
        gateway = ("ps", "--quiet", "--filter=name=gateway")
        (directory,) = self.c.work_dir.glob("gateway-*[0-9].private")
        mounted = os.open(directory, os.O_PATH)
        self.addCleanup(os.close, mounted)
        ENGINE.run("kill", ENGINE.run(*gateway).strip())
        self.log_after(1)
        self.assertEqual(os.listdir(f"/proc/self/fd/{mounted}"), [], "an old container could pose as the new gateway")

        (web,), pid = self.running("web"), self.c.pid_of("mesos-local")
        os.kill(pid, signal.SIGSTOP)
        try:
            ENGINE.run("kill", ENGINE.run(*gateway).strip())
            self.addCleanup(ENGINE.run, "rm", "--force", ENGINE.run("run", "-d", BUSYBOX, "sleep", "999").strip())
        finally:
            os.kill(pid, signal.SIGCONT)
        self.await_successor("web", web)
        self.assertNotIn("second", self.log_after(2))


@extended
class TwoAgents(Case):
    OPTIONS = ("--agents=2",)

    def test_two_environments_have_a_database_on_the_same_port(self):
        for env in "production", "pr-12":
            self.deploy("db", f"echo I am {env} >/db/index.html; httpd -f -p 5432 -h /db", job=f"shop/{env}/db",
                        docker=DOCKER, ports={"sql": {"host": 5432, "container": 5432}},
                        data={"size": 10, "mount": "/db"})
        for env in "production", "pr-12":
            command = "until wget -qO- http://db:5432; do sleep 1; done"
            self.assertIn(f"I am {env}", self.batch(f"shop/{env}/web", command, docker=DOCKER))


@extended
class Images(Case):
    OPTIONS = ("--image-gc-delay=6secs",)

    def test_only_unused_images_of_its_own_go(self):
        registry = self.enterContext(Registry(Path(self.c.dir), private=False))
        theirs, tagged, used, old, moved = (registry.push(n, n) for n in ("theirs", "tagged", "used", "old", "moved"))
        ENGINE.run("pull", theirs)
        self.deploy("used", docker={"image": used})
        self.deploy("tagged", docker={"image": tagged})
        ENGINE.run("tag", tagged, "kept:1")
        self.aurora("job", "killall", f"{self.ROLE}/prod/tagged")
        for i, image in enumerate((theirs, old, registry.push("alias", "old"), moved)):
            self.assertIn("ran 0", self.batch(f"job{i}", "echo ran $?", docker={"image": image}, pull="always"))
        ENGINE.run("pull", registry.push("moved", "newer"))

        wait_until(lambda: len(os.listdir(self.c.work_dir / "images")) == 1, DEADLINE_S, pause=0.5)
        names = ENGINE.run("images", "--format={{.Repository}}:{{.Tag}}").split()
        self.assertCountEqual([n for n in names if not n.startswith("localhost/")], [theirs, used, moved, "kept:1"])


if __name__ == "__main__":
    unittest.main()
