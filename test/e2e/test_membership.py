"""Who votes is in the log: reused addresses, lost disks and lost ZooKeeper data (test/lib/lab.py)."""
import concurrent.futures
import contextlib
import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

from kazoo.client import KazooClient

from cluster import wait_until
from lab import DEADLINE_S, Lab
from tiers import extended, in_ci

TIER = "full"

BUILD = os.path.abspath(os.environ["BUILD"])
SHORT_SESSIONS = ["-zk_session_timeout=3secs"]


def until(condition, what):
    return wait_until(condition, DEADLINE_S, pause=0.1, what=what)


def replica(s, field):
    return s.page("/replica", seconds=2).get(field)


def stop(s):
    s.end(signal.SIGTERM)
    s.popen.wait(DEADLINE_S)


def has_logged(s, words):
    """Since it got its current disk."""
    return words in s.log[s.emptied_at:]


def has_fetched(s):
    return has_logged(s, "log-replica-votes")


def log_tool(s, subcommand, path):
    return subprocess.run([s.command[0], "log", subcommand, f"--path={path}"], capture_output=True, text=True).stdout


def read_copy(s):
    """What `aurora-scheduler log read` prints for a copy of the directory, since its scheduler locks the original."""
    with tempfile.TemporaryDirectory() as copy:
        return log_tool(s, "read", shutil.copytree(f"{s.data}/log", f"{copy}/log"))


class InLab(unittest.TestCase):
    def start(self, schedulers=3, flags=()):
        self.lab = self.enterContext(Lab(BUILD, schedulers, flags=flags))
        return self.start_group()

    def start_group(self):
        """Starts a supervised group with one acknowledged write. Returns its schedulers, the leader first."""
        leader = self.lab.start()
        self.lab.supervise(delay_s=0.2)
        until(lambda: replica(leader, "features") != 0, "the membership describes all voters")
        self.assertTrue(self.lab.write(leader, "before"))
        return leader, *self.lab.others(leader)

    def write(self, key):
        until(lambda: self.lab.write(self.lab.leader(), key), "a write is acknowledged")

    def assert_whole(self):
        """All schedulers vote, none was told to discard its directory, and nothing is lost."""
        def all_vote():
            self.assertEqual([s.name for s in self.lab.schedulers if s.is_removed()], [])
            return all(s.votes() for s in self.lab.schedulers)
        until(all_vote, "all schedulers vote")
        self.write("after")
        self.lab.check()


class ReusedAddressTest(InLab):
    """A follower dies. Within its session, a scheduler of another cluster starts at its address."""

    def check_clusters_stay_apart(self, build, other_build):
        lab = self.lab = self.enterContext(Lab(build, flags=["-zk_session_timeout=40secs"]))
        lab.zookeepers[0].start()
        until(lab.zookeepers[0].mode, "ZooKeeper serves")
        others = [lab.new_scheduler(2, other_build, cluster="other") for _ in range(3)]
        for s in others:
            s.start()
        leader, dead, follower = self.start_group()
        until(lambda: all(s.votes() for s in others), "the other cluster votes")
        other_leader = lab.leader(others)
        self.assertTrue(other_leader.write("theirs"))
        self.assertTrue(all(lab.write(leader, f"ours-{i}") for i in range(10)))  # our log is the longer one

        moved = next(s for s in others if s is not other_leader)
        stop(moved)
        dead.end()
        dead.popen.wait(DEADLINE_S)
        lab.schedulers = [leader, follower]
        dead.retired.set()
        dead.command = [word.replace(f"={moved.ip}", f"={dead.ip}") for word in moved.command]
        dead.start()
        until(dead.votes, "the moved scheduler votes")

        for i in range(10):
            self.write(f"ours-late-{i}")
        self.assertEqual(leader.rpc("snapshot")["responseCode"], "OK")
        self.write("ours-last")
        lab.check()

        # The stranger's vote does not make a quorum.
        follower.freeze()
        self.assertFalse(lab.write(leader, "ours-without-quorum", seconds=1))

        stop(dead)
        self.assertEqual(re.findall(r'"(ours-[^"]*|theirs)"', log_tool(moved, "dump", f"{moved.data}/log")), ["theirs"])
        self.assertTrue(other_leader.write("theirs-late"))
        self.assertEqual(set(other_leader.page("/quotas")), {"theirs", "theirs-late"})

    def test_another_cluster(self):
        self.check_clusters_stay_apart(BUILD, BUILD)


class ReplacementTest(InLab):
    @extended
    def test_the_old_and_the_new_voters_never_both_have_a_quorum(self):
        a, b, c = self.start(flags=SHORT_SESSIONS)
        lab, d = self.lab, self.lab.new_scheduler(2)
        zookeeper = lab.zookeepers[0]
        lab.cut(c, a, b, d, zookeeper, lab.master)
        until(lambda: replica(a, "members") == replica(b, "members") == 2, "c looks dead")
        lab.cut(a, zookeeper)
        lab.join(d)
        until(lambda: d.votes() or (has_fetched(d) and has_logged(a, "state=lost")), "d votes, or has to wait")

        lab.heal(a, c)
        for s in (a, c):
            lab.cut(s, b, d, zookeeper, lab.master)
        lab.load(seconds=2)
        until(lambda: a not in lab.line(), "the session of a has expired")
        goal = len(lab.acknowledged) + 30
        until(lambda: len(lab.acknowledged) >= goal or not any(replica(s, "reachesQuorum") for s in (a, b)),
              "a side acknowledges writes, or none can")
        self.assertEqual(lab.rival_leaders(), [])

        lab.retire(c)
        lab.repair()
        self.assert_whole()

    @extended
    def test_a_vote_that_was_lost_with_its_disk_loses_no_write(self):
        leader, emptied, late, *rest = self.start(5, ["-fast_failover=false", "-native_log_write_timeout=60secs",
                                                      "-zk_session_timeout=6secs"])
        lab = self.lab
        until(lambda: len({replica(s, "known") for s in lab.schedulers}) == 1, "all have learned the first write")
        known = replica(leader, "known")

        # Only one replica gets the write, votes for it, and then fetches the log from three that do not have it.
        lab.cut(leader, late, *rest)
        leader.delay_syncs(DEADLINE_S * 1000)
        write = self.enterContext(concurrent.futures.ThreadPoolExecutor()).submit(lab.write, leader, "slow", DEADLINE_S)
        until(lambda: f'{{"position":{known},' in read_copy(emptied), "the replica has voted")
        emptied.lose_disk()
        emptied.delay_syncs(100)
        emptied.start()
        wait_until(lambda: has_logged(emptied, "to=RECOVERING"), DEADLINE_S, 0.01, "it fetches the log")
        lab.cut(leader, emptied)
        until(lambda: has_fetched(emptied), "it has fetched the log")

        # The lost vote and two more make a quorum, and those two fail.
        lab.heal(leader, late)
        for s in (leader, late):
            lab.cut(s, emptied, *rest)
        leader.delay_syncs(0)
        self.assertTrue(write.result())
        leader.end()
        late.end()
        if not emptied.votes():
            lab.heal(*lab.hosts)
            late.restart()
        lab.check()
        lab.repair()
        self.assert_whole()

    @extended
    def test_an_empty_replica_does_not_displace_one_that_reboots(self):
        self.start()
        rebooted = self.listed_last()
        emptied, survivor = self.lab.others(rebooted)
        rebooted.end()
        emptied.lose_disk()
        emptied.start()
        until(lambda: has_logged(emptied, "fetching it takes 2 replicas") or replica(survivor, "members") == 2,
              "the empty replica waits")
        rebooted.restart()
        self.assert_whole()

    def listed_last(self):
        """The scheduler that the group's record in ZooKeeper lists last, and which 0.2.0 replaced first."""
        with contextlib.closing(KazooClient(self.lab.zk_endpoints)) as zk:
            zk.start(DEADLINE_S)
            last = until(lambda: zk.get("/aurora/log")[0].decode().split(",")[2:], "the record lists all")[0]
            zk.stop()
        # A copy that was made during a write may be unreadable.
        return until(lambda: [s for s in self.lab.schedulers if f'"replica":"{last}"' in read_copy(s)],
                     "a directory has that replica")[0]

    @extended
    def test_a_new_disk_at_another_port_does_not_displace_a_voter_that_is_down(self):
        _, rebooted, emptied, *_ = self.start(5)
        stop(rebooted)
        until(lambda: replica(emptied, "members") == 4, "the voter is missing")
        stop(emptied)
        emptied.lose_disk()
        emptied.env["LIBPROCESS_PORT"] = "8084"
        emptied.start()
        until(emptied.votes, "the new disk votes")
        rebooted.start()
        self.assert_whole()

    @extended
    def test_two_disks_of_five(self):
        leader, follower, *rest = self.start(5, SHORT_SESSIONS)
        self.lab.load()
        self.lab.progress()
        for s in (leader, follower):
            s.lose_disk()
        for s in (leader, follower):
            s.start()
        self.assert_whole()

        # Each quorum now needs both new disks.
        for s in rest[:2]:
            s.end()
        self.lab.progress()
        self.lab.check()


class ZooKeeperDataTest(InLab):
    def check_voters_stay(self, restores):
        """A machine is replaced. Then ZooKeeper forgets that, and the old machine returns with its directory."""
        leader, _, old = self.start(flags=SHORT_SESSIONS)
        lab, zookeeper = self.lab, self.lab.zookeepers[0]
        data, backup = f"{zookeeper.data}/version-2", f"{zookeeper.data}/backup"
        stop(old)
        shutil.copytree(data, backup)
        new = lab.join(lab.new_scheduler(2))
        until(new.votes, "the new machine has replaced the old one")
        self.write("replaced")

        leader.freeze()  # so that it does not correct the record before the old machine reads it
        zookeeper.end()
        zookeeper.popen.wait(DEADLINE_S)
        shutil.rmtree(data)
        if restores:
            os.rename(backup, data)
        stop(new)
        zookeeper.start()
        old.start()
        until(lambda: old.is_removed() or (old.votes() and replica(old, "leader")), "the old machine is judged")
        self.assertTrue(old.is_removed())

        lab.retire(old)
        lab.repair()
        self.assert_whole()
        lab.leader().end()
        self.write("last")
        lab.check()

    @in_ci
    def test_emptied(self):
        self.check_voters_stay(restores=False)

    @extended
    def test_restored_to_an_older_record(self):
        self.check_voters_stay(restores=True)


if __name__ == "__main__":
    unittest.main()
