"""Restores, and two logs. test/sim/log_cluster.c has the orders in which former members can return."""
import glob
import os
import shutil
import unittest

from cluster import Scheduler
from kazoo.client import KazooClient
from kazoo.security import make_acl
from replicas import directory, fingerprint, log_tool, write, written
from resizing import DEADLINE_S, Group
from test_replicas import BUILD, GroupTest, servers
from tiers import extended, in_ci

TIER = "full"

OUTDATED = "its data is outdated"
UNORDERED = "run `aurora-scheduler log new-group --force`"


class RestoreTest(GroupTest):
    def setUp(self):
        self.g = Group(BUILD, servers.dir, servers.zk, servers.master)
        self.addCleanup(self.g.close)
        self.zk = KazooClient(servers.zk.address)
        self.zk.start(DEADLINE_S)
        self.addCleanup(self.zk.close)
        self.addCleanup(self.zk.stop)

    def back_up(self, s):
        self.roles = write(s, "backed-up", 1)
        self.assertEqual(s.rpc("performBackup")["responseCode"], "OK")
        (self.backup,) = glob.glob(f"{self.g.dir}/*/scheduler-backup-*[0-9]")
        write(s, "lost", 1)

    def commit(self, s):
        self.assertEqual(s.rpc("stageRecovery", backupId=os.path.basename(self.backup))["responseCode"], "OK")
        s.popen.allow_exit()
        self.assertEqual(s.rpc("commitRecovery")["responseCode"], "OK")
        s.popen.wait(DEADLINE_S)

    def lose_group(self, build=None):
        """Returns the stopped voters of a group that has grown from one to two, and has made a backup."""
        g = self.g
        g.wait_voters([first := g.new(1, build)])
        g.admin("add", second := g.new(1, build))
        self.back_up(first)
        self.stop_all()
        return first, second

    def erase_zookeeper(self):
        self.zk.delete(self.g.path, recursive=True)

    def machine(self, *command):
        """A scheduler that has not started, with the directory that this subcommand of `log` makes."""
        g = self.g
        s = Scheduler(BUILD, g.dir, f"127.0.0.1:{g.master.port}", g.flags, None, str(len(g.schedulers)))
        g.schedulers.append(s)
        log_tool(s, *command)
        return s

    def imported(self, quorum):
        return self.machine("import", f"--quorum={quorum}", f"--backup={self.backup}")

    def run_group(self, voters, build=None):
        """Starts them, checks their state, and adds to it."""
        self.g.wait_voters([self.g.start(s, len(voters) // 2 + 1, build) for s in voters])
        self.assertEqual(written(self.g.leader()), self.roles)
        self.roles = self.roles | write(self.g.leader(), f"after{len(self.roles)}-", 1)

    def assert_rejected(self, voters, text):
        for s in [self.g.start(s, len(voters) // 2 + 1) for s in voters]:
            self.assert_exits(s, text)

    @extended
    def test_two_imports_of_one_backup(self):
        old = self.lose_group()
        backed_up = self.roles
        first = [self.imported(2), self.imported(2)]
        before = fingerprint(first[0])
        self.assert_rejected(first, f"`zkCli.sh delete {self.g.path}/log`")
        self.assertNotIn(" away", first[0].said())
        after = fingerprint(first[0])
        del after[directory(first[0]) / "REJECTED"]
        self.assertEqual(after, before)

        self.zk.delete(f"{self.g.path}/log")
        self.run_group(first)
        self.g.wait_voters([*first, self.g.new(2)])
        self.assert_rejected([self.imported(1)], "has the record of another log")
        self.stop_all()
        self.assert_rejected(old, OUTDATED)
        self.erase_zookeeper()
        self.assert_rejected(old, OUTDATED)

        self.roles, second = backed_up, [self.imported(1)]
        self.run_group(second)
        self.assert_rejected(first, UNORDERED)
        self.assertEqual(written(second[0]), self.roles)
        self.stop_all()

        # The operator prefers the oldest log after all.
        self.erase_zookeeper()
        self.assertIn("a restore has replaced this log", self.tool("new-group", old[0], 1, status=3))
        self.tool("new-group", old[0], 1, "--force")
        self.roles = backed_up | {"lost0"}
        self.run_group(old[:1])
        self.assert_rejected(second, UNORDERED)

    @in_ci
    def test_an_import_beside_an_initialized_directory(self):
        self.lose_group()
        self.erase_zookeeper()
        initialized = self.g.start(self.machine("initialize", "--quorum=2"), 2)
        self.wait_said(initialized, "candidate-waits")
        self.g.wait_voters([initialized, self.g.start(self.imported(2), 2)])
        self.assert_kept(self.roles)

    @extended
    def test_a_backup_that_is_committed_into_an_empty_log(self):
        old = self.lose_group()
        self.erase_zookeeper()
        (s,) = self.g.found(1)
        backups = next(flag for flag in s.argv if flag.startswith("-backup_dir=")).split("=")[1]
        shutil.copy(self.backup, backups)
        self.commit(s)
        self.run_group([s])
        self.stop_all()

        # Nothing tells the former members of the restore, so they go on until the operator decides.
        self.erase_zookeeper()
        self.g.wait_voters([self.g.start(former, 2) for former in old])
        self.assert_rejected([s], UNORDERED)
        write(self.g.leader(), "meanwhile", 1)
        self.stop_all()
        self.assertIn("another log has kept this directory out", self.tool("new-group", s, 1, status=3))
        self.tool("new-group", s, 1, "--force")
        self.run_group([s])
        self.assert_rejected(old, OUTDATED)

    def test_an_import_where_zookeeper_denies_the_succession(self):
        self.zk.ensure_path(self.g.path)
        self.zk.create(f"{self.g.path}/log-succession", acl=[make_acl("world", "anyone", read=True)])
        self.assertIn("log-succession-disabled", self.lose_group()[0].said())
        spare = [self.imported(1)]
        self.assert_rejected(spare, "has the record of another log")
        self.zk.delete(f"{self.g.path}/log")
        self.assert_rejected(spare, "remove the file REJECTED")
        self.run_group([self.imported(1)])

    def test_a_rejected_import_and_an_empty_zookeeper(self):
        self.lose_group()
        spare = [self.imported(1)]
        self.assert_rejected(spare, "has the record of another log")
        self.erase_zookeeper()
        self.assert_rejected(spare, "remove the file REJECTED")
        (directory(spare[0]) / "REJECTED").unlink()
        self.run_group(spare)

    @extended
    def test_a_new_group_replaces_its_parent_without_zookeeper(self):
        g = self.g
        g.found(3)
        survivor, others = g.leader(), g.followers()
        self.roles = write(survivor, "before", 1)
        self.stop_all()
        self.tool("new-group", survivor, 1)
        self.erase_zookeeper()
        for s in others:
            g.start(s, 2).popen.allow_exit()
        g.leader()
        g.start(survivor, 1)
        for s in others:
            self.assert_exits(s, OUTDATED)
        self.assert_kept(self.roles)


def setUpModule():
    servers.start()


if __name__ == "__main__":
    unittest.main()
