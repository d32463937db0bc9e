"""Containers on one server, with a real Docker."""

import unittest

from cluster import wait_until
from engines import BUSYBOX, Engine
from task_client import DEADLINE_S
from test_local_containers import page
from test_local_server import Case
from tiers import extended

ENGINE = Engine("docker")
DOCKER = {"image": BUSYBOX}


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start().stop)


class Isolation(Case):
    OPTIONS = ("--max-processes=50", "--public-ports=7001-7002")

    def test_processes_are_limited(self):
        command = "for n in $(seq 60); do sleep 99 & done"
        self.assertIn("can't fork", self.batch("many", command, docker=DOCKER))
        self.assertIn("from 1 to 50", self.batch("more", command, docker=DOCKER | {"parameters": ["pids-limit=99"]}))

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


if __name__ == "__main__":
    unittest.main()
