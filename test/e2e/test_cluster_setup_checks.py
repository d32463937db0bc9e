"""What aurora-setup does for a cluster without ssh and a real Mesos. test_setup_mesos has the rest."""
import fcntl
import itertools
import json
import shlex
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from debian_image import install_build
from machines import Machines
from test_docs import NO_MASTER
from tree import ROOT

sys.path.append(f"{ROOT}/admin")
from setup import main, states
from setup.base.groups import Role
from setup.base.machine import Machine
from setup.base.steps import Step
from setup.cluster import first_server, fitness, rotation, zookeeper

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
        self.assert_refused(m, "aurora-setup rotate-credentials", "no leading Mesos master responds")

        m.run("install -D /dev/stdin /etc/aurora-zookeeper/zoo.cfg <<<server.1=10.0.0.1:2888:3888\n"
              "echo ZK_ENDPOINTS=aurora1:2181 >>/etc/default/aurora-scheduler")
        for command in INIT, "aurora-setup add-servers aurora2 aurora3", "aurora-setup replace-server aurora2":
            self.assert_refused(m, command, "ZK_ENDPOINTS names port 2181", "Open port 12181")


class OtherServersTest(unittest.TestCase):
    def test_a_run_on_another_server_is_noticed(self):
        other = mock.Mock(ssh="aurora2", attempt=Machine().attempt)
        with tempfile.NamedTemporaryFile() as lock, mock.patch.object(fitness, "LOCK", lock.name):
            self.assertEqual(list(fitness.no_other_run(other)), [])
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.assertIn("another aurora-setup", next(fitness.no_other_run(other)))
            self.assertEqual(list(fitness.no_other_run(Machine())), [])

    def test_init_restarts_no_scheduler_that_the_majority_needs(self):
        self.enterContext(mock.patch("setup.cluster.fitness.accepts", return_value=False))
        self.enterContext(mock.patch("setup.base.services.is_outdated", return_value=True))
        self.enterContext(mock.patch("setup.base.groups.Group.role", return_value=Role.FOLLOWER))
        for size, up, restarted in (1, 1, 1), (3, 3, 3), (3, 2, 0), (5, 4, 4), (5, 3, 0):
            servers = [Machine(f"aurora{i}") for i in range(size)]
            steps = first_server.scheduler_steps(mock.Mock(servers=servers.copy), servers[:up])
            self.assertEqual(sum(step.text.startswith("start") for step in steps), restarted, (size, up))


class StatesTest(unittest.TestCase):
    """test_setup_losses takes each way out on a real Mesos."""

    def setUp(self):
        self.files = {}
        self.here = mock.Mock(read=self.files.get, exists=self.files.__contains__)
        self.enterContext(mock.patch.object(states, "in_bundle", return_value=""))

    def record_of(self, state):
        return states.GROWTH if state.way_out == "add-servers" else states.record_path(state.way_out)

    def allowed(self):
        return {name for name in main.SUBCOMMANDS if not list(states.problems(self.here, name))}

    def test_any_combination_of_states_is_left_by_the_commands_that_the_refusals_name(self):
        growth = json.dumps({"servers": ["a", "b", "c"], "agents": [], "edges": []}).encode()
        for n in range(len(states.TABLE) + 1):
            for unfinished in itertools.combinations(states.TABLE, n):
                for state in unfinished:
                    self.files[self.record_of(state)] = growth if state.way_out == "add-servers" else b""
                for state in unfinished:
                    refused = (main.SUBCOMMANDS.keys() - self.allowed()).pop()
                    self.assertIn(f"`aurora-setup {state.way_out}", next(states.problems(self.here, refused)))
                    self.assertIn(state.way_out, self.allowed())
                    del self.files[self.record_of(state)]
                self.assertEqual(self.allowed(), main.SUBCOMMANDS.keys())

    def test_a_state_that_advises_replacing_a_server_allows_that(self):
        for state in states.TABLE:
            if state.lost_server == states.REPLACE_IT:
                self.assertLessEqual({"replace-server", "init"}, set(state.helpers), state.way_out)

    def test_an_upgrade_is_recorded_just_before_its_first_restart(self):
        def texts(*are_current):
            steps = [Step(self.here, "check", list)]
            steps += [Step(self.here, f"start {i}", list, mock.Mock(return_value=is_current), reads=["program"])
                      for i, is_current in enumerate(are_current)]
            return [step.text for step in states.begun_at_first_restart(self.here, "upgrade", iter(steps))]

        self.assertEqual(texts(True, True), ["check", "start 0", "start 1"])
        self.assertEqual(texts(True, False, False),
                         ["check", "start 0", f"write {states.record_path('upgrade')}", "start 1", "start 2"])

    def test_the_bundles_show_a_rotation_that_another_server_has_begun(self):
        self.enterContext(mock.patch("setup.server.is_server", return_value=False))
        for name, allowed in ("trust", 1), ("switch", 1), ("drop", len(main.SUBCOMMANDS)):
            with mock.patch.object(states, "in_bundle", return_value=name):
                self.assertEqual(len(self.allowed()), allowed)


class FilesTest(unittest.TestCase):
    def moved(self, debian_config):
        """The settings of a ZooKeeper server after it has moved to our unit."""
        files = {zookeeper.DEBIAN_CONFIG: debian_config.encode()}
        machine = mock.Mock(read=files.get, exists=files.__contains__)
        with mock.patch.object(zookeeper, "SCRIPTS", Path(ROOT, "admin/packaging/zookeeper")):
            config = zookeeper.own_config(machine)
        return zookeeper.properties(zookeeper.with_members(config, {"1": "10.0.0.1", "2": "10.0.0.2"}))

    def test_only_a_member_takes_its_data_and_settings_along(self):
        debian = "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=/tmp/zookeeper\nclientPort=2181\n"
        member = debian + "dataDir = /srv/zk\n#server.3=c:1:2\nserver.1=a:2000:3000;2181\nserver.2=b:2888:3888\n"
        for config, expected in ((debian, ("/var/lib/aurora-zookeeper", "1000", "10.0.0.1:2888:3888")),
                                 (member, ("/srv/zk", "1000", "10.0.0.1:2000:3000")),
                                 (member + "syncLimit=9\n", ("/srv/zk", "2000", "10.0.0.1:2000:3000"))):
            found = self.moved(config)
            self.assertEqual((found["dataDir"], found["tickTime"], found["server.1"]), expected)
            self.assertEqual((found["clientPort"], "server.3" in found), ("12181", False))

    def test_each_scheduler_can_decrypt_before_any_encrypts_with_the_next_key(self):
        keys, seen = b"# ours\nfirst\nolder", []
        for name in rotation.ROUNDS:
            keys = rotation.with_next_key(keys, name)
            self.assertEqual(rotation.with_next_key(keys, name), keys)
            seen.append([line for line in keys.decode().splitlines() if not line.startswith("#")])
        new = seen[0][-1]
        self.assertEqual(seen, [["first", "older", new], [new, "first", "older"], [new, "first", "older"]])

    def test_the_operators_list_of_users_keeps_all_but_the_two_passwords(self):
        users = "[users]\noperator = {0}, admin\n  monitor={0}\ncooperator = own, ci\n[roles]\nci = thrift.*\n"
        files = {"/etc/users.ini": users.format("old").encode()}
        machine = mock.Mock(read=files.get, exists=files.__contains__, rewrite=files.__setitem__)
        with mock.patch.object(rotation, "in_bundle", return_value="operator = new, admin\nmonitor = new"):
            rotation.users_step(machine, "/etc/users.ini").do()
        self.assertEqual(files, {"/etc/users.ini": users.format("new").encode()})


if __name__ == "__main__":
    unittest.main()
