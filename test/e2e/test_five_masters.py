"""Five Mesos masters run with a quorum of three (`make test-mesos`)."""
import re
import unittest

from setup_cluster import SetupCluster

TIER = "mesos"

SERVERS = [f"aurora{n}" for n in range(1, 6)]
MASTER = "/usr/local/sbin/mesos-master"
IGNORE_QUORUM = f"""
printf '#!/bin/bash\\nexec %s "${{@/#--quorum=*/--quorum=2}}"\\n' "$(readlink {MASTER})" >/srv/master
mv {MASTER} /srv/real; install /srv/master {MASTER}; systemctl restart aurora-mesos-master"""


class FiveMastersTest(SetupCluster):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.add_machine("aurora4", "10.0.0.6")
        cls.add_machine("aurora5", "10.0.0.7")

    def quorums(self) -> list[str]:
        commands = "".join(self.machines[name].run("pgrep -ax mesos-master").stdout for name in SERVERS)
        return re.findall(r"--quorum=(\d+)", commands)

    def test_1_they_begin_with_a_quorum_of_three(self) -> None:
        self.type("sudo aurora-setup init --mesos --ip 10.0.0.1")
        self.type("sudo aurora-setup add-agent --no-probe node1")
        self.type(f"sudo aurora-setup add-servers {' '.join(SERVERS[1:])}")
        self.assertEqual(self.quorums(), ["3"] * 5)
        self.run_job("once", command="true", service=False)

    def test_2_add_servers_asks_the_running_masters(self) -> None:
        command, machine = f"sudo aurora-setup add-servers {' '.join(SERVERS[1:])}", self.machines["aurora5"]
        machine.run(IGNORE_QUORUM)
        self.assertIn("the master of aurora5 runs with a quorum of 2", self.type(command, status=1))

        machine.run(f"mv /srv/real {MASTER}; systemctl restart aurora-mesos-master")
        self.type(command)
        self.assertEqual(self.quorums(), ["3"] * 5)


if __name__ == "__main__":
    unittest.main()
