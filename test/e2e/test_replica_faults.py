"""Replicas with a corrupt, outdated or diverged disk recover from their peers, and an election belongs to one log."""
import shutil
import signal
import unittest

from cluster import Cluster, free_port, wait_until
from kazoo.client import KazooClient
from replicas import DEADLINE_S, directory, fingerprint, flip, rejected_start, set_flags, write, written
from tiers import extended, in_ci

TIER = "full"


def start(*schedulers):
    for s in schedulers:
        s.start(active=False)


def stop(*schedulers):
    for s in schedulers[1:]:
        s.popen.allow_exit()  # it may find itself without a quorum
    for s in schedulers:
        s.stop()


def take_image(s):
    """A disk image shows all files at one instant, so the process must not write during the copy."""
    s.popen.send_signal(signal.SIGSTOP)
    shutil.copytree(directory(s), f"{directory(s)}.image")
    s.popen.send_signal(signal.SIGCONT)


def restore_image(s):
    shutil.rmtree(directory(s))
    shutil.copytree(f"{directory(s)}.image", directory(s))


def wait_fault(s, kind):
    wait_until(lambda: s.var(f"log_replica_faults_{kind}") == 1, DEADLINE_S, what=f"{s.name} is {kind}")


def wait_stored(s, role):
    wait_until(lambda: role.encode() in (directory(s) / "journal").read_bytes(), DEADLINE_S, what=f"{role} is stored")


class GroupTest(unittest.TestCase):
    def group(self, n=3, **options):
        self.c = self.enterContext(Cluster(simulate=True, schedulers=n, session_ms=4000, **options))
        return [self.c.scheduler, *self.c.followers()]

    def zookeeper(self):
        zk = KazooClient(self.c.zk.address)
        zk.start(DEADLINE_S)
        self.addCleanup(zk.close)
        self.addCleanup(zk.stop)
        return zk

    def assert_leads_with(self, s, roles):
        """Restarts leaders until s leads."""
        self.c.wait_votes()
        while (leader := self.c.leader()) is not s:
            self.assertEqual(written(leader), roles)
            stop(leader)
            start(leader)
        self.assertEqual(written(s), roles)


class Corrupt(GroupTest):
    def group(self, n=3, **options):
        """A new group writes its membership once more, and that entry must not follow a test's last record."""
        schedulers = super().group(n, **options)
        wait_until(lambda: all(s.replica()["features"] for s in schedulers), DEADLINE_S,
                   what="the membership says where the voters are")
        return schedulers

    def test_each_kind_of_corruption_heals(self):
        _, s, _ = self.group()
        roles = set()
        for name, harm in (("last", lambda d: flip(d / "data.mdb", b"last2")),  # no neighbour vouches for its position
                           ("missing", lambda d: (d / "data.mdb").unlink()),
                           ("short", lambda d: (d / "journal").write_bytes(b"cut short"))):
            roles |= write(self.c.leader(), name, 3)
            wait_stored(s, f"{name}2")
            stop(s)
            harm(directory(s))
            journal = (directory(s) / "journal").read_bytes()
            start(s)
            wait_fault(s, "corrupt")
            self.c.wait_votes()
            self.assertTrue((directory(s) / "corrupt/journal").read_bytes() == journal)
        self.assertIn(b'aurora_log_replica_faults_total{kind="corrupt"} 1', s.get("/metrics"))
        self.assertEqual(s.replica()["voters"], 3)
        self.assert_leads_with(s, roles)

    @extended
    def test_files_stay_without_a_quorum(self):
        a, b, c = self.group()
        stop(c)
        roles = write(a, "role", 3)
        stop(a, b)
        flip(directory(b) / "data.mdb", b"role2")
        before, recoveries = fingerprint(b), b.log.count("log-recovering")
        start(b, c)
        wait_until(lambda: b.log.count("log-recovering") > recoveries, DEADLINE_S)
        self.assertFalse(b.replica()["votes"])
        stop(b)
        self.assertEqual(fingerprint(b), before)
        start(b, a)
        self.assert_leads_with(b, roles)

    @extended
    def test_one_of_five_returns_under_a_new_id_and_displaces_no_replica(self):
        a, b, down, *_ = self.group(5)
        before = b.replica()["replica"]
        roles = write(a, "role", 3)
        wait_stored(b, "role2")
        stop(b, down)
        flip(directory(b) / "data.mdb", b"role2")
        start(b)
        roles |= write(a, "meanwhile", 3)
        wait_until(lambda: b.replica()["votes"], DEADLINE_S)
        self.assertNotEqual(b.replica()["replica"], before)
        start(down)
        self.assert_leads_with(b, roles)


class NewPort(GroupTest):
    @extended
    def test_a_replica_that_waits_to_join_does_not_claim_to_vote(self):
        self.c = self.enterContext(Cluster(simulate=True, schedulers=3, session_ms=10000))
        leader, (moved, other) = self.c.leader(), self.c.followers()
        self.c.wait_votes()
        moved.kill9()
        moved.env["LIBPROCESS_PORT"] = str(free_port())
        start(moved)
        wait_until(lambda: moved.replica()["votes"], DEADLINE_S, what="it votes")
        stop(other)
        write(leader, "role", 1)


class OldImage(GroupTest):
    def forget_writes(self):
        """Only a has some acknowledged writes: c was down, and b is restored from an image of its running process."""
        a, b, c = self.group()
        stop(c)
        self.early = write(a, "early", 1)
        take_image(b)
        self.late = write(a, "late", 5)
        stop(a, b)
        restore_image(b)
        return a, b, c

    @in_ci
    def test_an_old_image_does_not_vote(self):
        a, b, c = self.forget_writes()
        before = fingerprint(b)
        start(c)
        for _ in range(2):
            start(b)
            wait_fault(b, "outdated")
            self.assertFalse(b.replica()["votes"])
            stop(b)
            self.assertEqual(fingerprint(b), before)
        start(b, a)
        self.assert_leads_with(b, self.early | self.late)

    @extended
    def test_a_split_that_no_mark_prevented_is_found_and_ended(self):
        a, b, c = self.forget_writes()
        self.zookeeper().delete("/aurora/log-marks", recursive=True)
        start(b, c)
        other = write(self.c.leader(), "other", 10)
        self.assertIn("log-replica-mismatch", rejected_start(a))
        start(a)
        wait_fault(a, "corrupt")
        self.assert_leads_with(a, self.early | other)
        self.assertTrue(b"late4" in (directory(a) / "corrupt/data.mdb").read_bytes())


class SharedElection(GroupTest):
    def test_only_one_of_several_logs_leads(self):
        a, b, c = self.group(start=False)
        self.c.master.start()
        self.c.zk.start()
        for s in (a, b, c):
            set_flags(s, native_log_zk_group_path=None, native_log_quorum_size=None)
        start(a)
        roles = write(self.c.leader(), "first", 1)
        stop(a)
        self.assertIn("used another log", rejected_start(b))

        # A directory may move. The original is out of date once the copy has led.
        shutil.copytree(directory(a), directory(c))
        start(c)
        self.assertEqual(written(self.c.leader()), roles)
        zk = self.zookeeper()
        wait_until(lambda: b"promised=2" in zk.get("/aurora/scheduler-log")[0], DEADLINE_S)
        stop(c)
        self.assertIn("used another log", rejected_start(a))

        # A group of its own is another log, too, until the operator abandons the first.
        set_flags(b, native_log_zk_group_path="/aurora/other")
        start(b)
        wait_until(lambda: 'quorum-waits reason="the last leader' in b.log, DEADLINE_S)
        self.assertFalse(b.leads())
        zk.delete("/aurora/scheduler-log")
        self.assertEqual(written(self.c.leader()), set())


if __name__ == "__main__":
    unittest.main()
