"""What aurora-setup does for a cluster without ssh and a real Mesos. test_setup_mesos has the rest."""
import shlex
import unittest

from debian_image import install_build
from machines import Machines
from test_docs import NO_MASTER

TIER = "ci"

INIT = "aurora-setup init --mesos --ip 10.0.0.1"
FILES = "find /etc/aurora* /etc/default /etc/systemd/system -printf '%p %T@\\n'"
# mesos-local stands in for the master, inside its unit.
MASTER = """#!/bin/sh
test "$1" = --version || exec mesos-local --ip=10.0.0.1 --port=5050 --simulate
"""


class ChecksTest(unittest.TestCase):
    def assert_refused(self, machine, command, *messages):
        before = machine.run(FILES, check=False).stdout
        p = machine.run(command, check=False)
        self.assertEqual(p.returncode, 1, p.stdout)
        for message in messages:
            self.assertIn(message, p.stdout)
        self.assertEqual(machine.run(FILES, check=False).stdout, before)

    def test_a_first_server_is_checked_and_set_up(self):
        m = self.enterContext(Machines()).add("aurora1", "10.0.0.1")
        m.run("ln -s / /host")
        install_build(m)
        m.run("rm -f /usr/local/sbin/mesos-*; echo MESOS_BIN=/usr/local/sbin >>/etc/default/aurora-mesos")
        self.assert_refused(m, "aurora-setup add-agent aurora1", "begin with `aurora-setup init --mesos`")
        self.assert_refused(m, f"{INIT}1", "install Mesos", "its addresses are 10.0.0.1.")

        m.run(f"{NO_MASTER}; printf %s {shlex.quote(MASTER)} >mesos-master; cp mesos-agent mesos-executor")
        self.assertIn("https://aurora1:8443/scheduler", m.run(INIT).stdout)
        self.assertIn("edge-aurora1", m.run("HOME=/root aurora token list").stdout)
        m.run("""HOME=/root aurora job create www-data/pr-12/web - <<<'{"command": "true"}'""")

        m.run("echo 'echo --work_dir' >/usr/local/sbin/mesos-agent")
        self.assert_refused(m, "unshare -m sh -c 'mount -t tmpfs tmpfs /sys/fs/cgroup; aurora-setup add-agent aurora1'",
                            "has no SSL support", "lack the controller memory")
        self.assert_refused(m, "aurora-setup add-servers aurora2", "name two or four other machines")
        self.assert_refused(m, "aurora-setup replace-server aurora2", "it is the only server")


if __name__ == "__main__":
    unittest.main()
