"""Three servers that begin without --strict follow docs/reference/access.md twice (`make test-mesos`).

The agent is no guest. test_locked_cluster replaces the credentials of one that has Docker.
"""
import re
import unittest

import strict_cluster
import test_docs
import test_first_cluster
from test_first_cluster import AGENT, without_limits

TIER = "mesos"

# Only this cgroup reaches ZooKeeper. An agent with controllers enters it by itself.
ENTER_CGROUP = """mkdir -p /sys/fs/cgroup/mesos/agent
install -Dm644 /dev/stdin /etc/systemd/system/aurora-mesos-agent.service.d/cgroup.conf <<'END'
[Service]
ExecStartPost=sh -c 'echo $MAINPID >/sys/fs/cgroup/mesos/agent/cgroup.procs'
END"""


class RotationTest(test_first_cluster.OnRealMesos):
    not_run = (*test_docs.NOT_RUN, "aurora_admin check")

    @classmethod
    def add_agent(cls):
        node = cls.cluster.add("node1", AGENT)
        node.run(f"systemctl mask docker; {ENTER_CGROUP}")
        return node

    @classmethod
    def carry_out(cls, page, machine, command, data):
        if command.matches(".*enable --now aurora-mesos-agent"):
            machine.run(f"echo '{without_limits()}' >>/etc/default/aurora-mesos")
        if command.matches("aurora agent drain"):
            command.text += " --even-if-blocked"
        if page == test_docs.FIRST:
            command.text = re.sub(r" --strict|.*aurora-mesos/zookeeper .*", "", command.text) or "true"
        super().carry_out(page, machine, command, data)

    def assert_works(self):
        """Secrets pass through the fetcher, and a wrong login of the scheduler would deny it the agent's API."""
        self.wait_for_output(self.first, "aurora task logs --tail 1 www-data/prod/hello", " UTC ")
        self.assertIn("| 9\n", self.run_job("once", command="echo ${#A}", secrets={"A": "db"}, service=False))
        self.wait_for_output(self.first, "aurora task exec www-data/prod/hello/0 expr 1200 + 34", "1234")

    def rotate(self):
        for name in test_docs.ROUNDS:
            before, steps = self.running(), test_docs.round_steps(name)
            servers = 1 + next(i for i, (_, block) in enumerate(steps) if block[0].matches(".*zookeeper protect"))
            for part in steps[:servers], steps[servers:]:
                self.follow(test_docs.CREDENTIALS, part)
                self.assert_works()
            self.assertEqual(self.running() == before, name != "switch")

    def test_1_it_becomes_strict(self):
        self.follow(test_docs.FIRST, test_first_cluster.blocks_of_the_page()[1])
        self.aurora("secret set www-data/db <<<swordfish")
        self.assertIn("/mesos", strict_cluster.writable_znodes(self.first))
        self.assertTrue(strict_cluster.joins_without_tls(self.first))
        self.rotate()
        strict_cluster.check_https(self)
        strict_cluster.check_zookeeper(self)

    def test_2_the_credentials_are_replaced(self):
        with strict_cluster.replacing_credentials(self):
            self.rotate()
        strict_cluster.check_no_password_is_shown(self)


if __name__ == "__main__":
    unittest.main()
