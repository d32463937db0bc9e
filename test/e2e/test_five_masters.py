"""Five Mesos masters run with a quorum of three, although 0.8.0 left them with two (`make test-mesos`)."""
import re
import unittest
from pathlib import Path

from debian_image import install_build
from releases import build_release
from setup_cluster import SetupCluster
from visited_cluster import VisitedCluster

TIER = "mesos"

RELEASE_0_8_0 = "394f7f58"
SERVERS = [f"aurora{n}" for n in range(1, 6)]
MASTER = "/usr/local/sbin/mesos-master"
IGNORE_QUORUM = f"""
printf '#!/bin/bash\\nexec %s "${{@/#--quorum=*/--quorum=2}}"\\n' "$(readlink {MASTER})" >/srv/master
mv {MASTER} /srv/real; install /srv/master {MASTER}; systemctl restart aurora-mesos-master"""


class FiveMastersTest(SetupCluster):
    more_ports = VisitedCluster.more_ports

    @classmethod
    def setUpClass(cls) -> None:
        cls.first_build = Path(build_release(RELEASE_0_8_0))
        super().setUpClass()
        cls.add_machine("aurora4", "10.0.0.6", cls.first_build)
        cls.add_machine("aurora5", "10.0.0.7", cls.first_build)

    def quorums(self) -> list[str]:
        commands = "".join(self.machines[name].run("pgrep -ax mesos-master").stdout for name in SERVERS)
        return re.findall(r"--quorum=(\d+)", commands)

    def test_1_an_upgrade_corrects_the_quorum(self) -> None:
        self.type("sudo aurora-setup init --mesos --ip 10.0.0.1")
        self.type("sudo aurora-setup add-agent --no-probe node1")
        self.type(f"sudo aurora-setup add-servers {' '.join(SERVERS[1:])}")
        self.run_job("web", command="exec sleep 9999")
        tasks = self.running()
        self.assertEqual(self.quorums(), ["2"] * 5)

        for machine in self.machines.values():
            install_build(machine)
        self.type("sudo aurora-setup upgrade")
        self.assertEqual(self.quorums(), ["3"] * 5)
        self.run_job("once", command="true", service=False)
        self.assertEqual(self.running(), tasks)

    def test_2_add_servers_asks_the_running_masters(self) -> None:
        command, machine = f"sudo aurora-setup add-servers {' '.join(SERVERS[1:])}", self.machines["aurora5"]
        machine.run(IGNORE_QUORUM)
        self.assertIn("the master of aurora5 runs with a quorum of 2", self.type(command, status=1))

        machine.run(f"mv /srv/real {MASTER}; systemctl restart aurora-mesos-master")
        self.type(command)
        self.assertEqual(self.quorums(), ["3"] * 5)


if __name__ == "__main__":
    unittest.main()
