"""Only the right replicas take part: copies, lost files, hung disks, former members and outdated flags."""
import json
import pathlib
import subprocess
import unittest

from kazoo.client import KazooClient
from lab import DEADLINE_S, Lab
from test_membership import BUILD, SHORT_SESSIONS, InLab, has_logged, replica, stop, until
from tiers import extended, quick
from turnover import outlive_new_group

TIER = "full"


class AdmissionTest(InLab):
    def wait_states(self, *states):
        """Waits until the membership is closed and has replicas in these states. Returns it."""
        def matching():
            g = self.lab.group()
            return g and not g["open"] and sorted(r["state"] for r in g["replicas"]) == sorted(states) and g
        return until(matching, f"the replicas are {states}")

    def add_spare(self):
        spare = self.lab.join(self.lab.new_scheduler(2))
        self.wait_states("VOTER", "VOTER", "VOTER", "WAITING")
        until(lambda: has_logged(spare, "this replica has no vote"), "it has seen all voters")
        return spare

    def command(self, *words):
        done = self.lab.leader().replica_command(*words)
        self.assertEqual(done.returncode, 0, done)
        return done.stdout + done.stderr


class CopyTest(AdmissionTest):
    def check_original_stops(self, original, hidden):
        """hidden: the two cannot reach each other."""
        lab = self.lab
        original.freeze()
        process, copy = original.popen, lab.join(lab.copy(original))
        if hidden:
            lab.cut(original, copy)
        until(copy.votes, "the copy votes")
        self.assertEqual(replica(copy, "replica"), self.ids[original])
        self.write(f"{copy.name}-votes")

        original.thaw()
        until(lambda: process.poll() == 1, "the original exits")
        self.assertIn("is the same replica as this", original.log)
        lab.retire(original)
        self.assert_whole()

    @quick
    def test_a_paused_original_stops(self):
        leader, first, second = self.start()
        self.ids = {s: replica(s, "replica") for s in self.lab.schedulers}
        self.check_original_stops(first, hidden=False)
        self.check_original_stops(second, hidden=True)


class FilesTest(AdmissionTest):
    def test_a_voter_with_a_missing_or_old_membership_takes_a_new_id(self):
        leader, s, _ = self.start()
        path = pathlib.Path(s.data, "log", "membership")
        old = path.read_bytes()
        for number, harm in enumerate((path.unlink, lambda: path.write_bytes(old))):
            before = replica(s, "replica")
            stop(s)
            harm()
            verify = subprocess.run([s.command[0], "log", "verify", f"--path={path.parent}"], capture_output=True,
                                    text=True, check=False)
            self.assertEqual((verify.returncode, json.loads(verify.stdout.splitlines()[0]).get("finding")),
                             (1, "membership"))
            s.start()
            until(s.votes, "it votes again")
            self.assertNotEqual(replica(s, "replica"), before)
            self.assertEqual(s.var("log_replica_faults_corrupt"), 1)
            self.write(f"recovered{number}")
        self.assertNotIn("open=true", "".join(each.log for each in self.lab.schedulers))
        self.assert_whole()


class ChangeTest(AdmissionTest):
    def test_a_change_does_not_rely_on_a_hung_disk(self):
        leader, hung, old = self.start(flags=["-native_log_read_timeout=90secs"])
        new = self.add_spare()
        hung.delay_syncs(1000 * DEADLINE_S)

        rejected = leader.replica_command("remove", old.label)
        self.assertEqual(rejected.returncode, 1)
        self.assertIn(f"{hung.label} has not confirmed that its disk works", rejected.stderr)

        self.command("replace", old.label, new.label)
        self.lab.retire(old)
        hung.lose_disk()
        self.lab.repair()
        self.assert_whole()
        self.assertEqual(self.lab.group()["places"], 3)

    @extended
    def test_a_restarted_spare_takes_no_place(self):
        leader, rebooting, _ = self.start()
        spare = self.add_spare()
        stop(spare)
        stop(rebooting)
        self.wait_states("VOTER", "VOTER", "DOWN")
        spare.start()
        until(lambda: spare.votes() or has_logged(spare, f"these voters are down: {rebooting.label}"), "it is judged")
        self.write("meanwhile")
        rebooting.start()
        self.wait_states("VOTER", "VOTER", "VOTER", "WAITING")
        self.assertEqual([s for s in self.lab.schedulers if not s.votes()], [spare])


class BacklogTest(AdmissionTest):
    def test_requests_that_a_full_queue_has_dropped_are_sent_again(self):
        """No timeout ends before the write, and no session, which would start the round again."""
        timeouts = [f"-native_log_{kind}_timeout=10mins" for kind in ("read", "write", "election")]
        leader, stalled, other = self.start(flags=[*timeouts, "-zk_session_timeout=40secs"])
        self.assertTrue(self.lab.fill_queue(leader, stalled))
        leader.end()
        until(lambda: has_logged(other, "state=LEADER_AWAITING_REGISTRATION"), "the successor takes over")
        self.assertFalse(self.lab.write(other, "without-quorum", seconds=1))
        stalled.delay_syncs(0)
        self.write("after")
        self.assertEqual(replica(other, "members"), 3)
        self.lab.check()


class OtherLogTest(AdmissionTest):
    def test_members_that_outlive_new_group_stop(self):
        self.start(flags=SHORT_SESSIONS)
        outlive_new_group(self.lab)
        self.assert_whole()

    def grow_from_one(self):
        """Returns the three voters. The first two keep the quorum size 1 in their flags."""
        lab = self.lab = self.enterContext(Lab(BUILD, 1, flags=SHORT_SESSIONS))
        self.start_group()
        for quorum in (1, 2):
            newcomer = lab.join(lab.new_scheduler(quorum))
            until(lambda s=newcomer: has_logged(s, "log-replica-votes"), "the newcomer has fetched the log")
            self.command("add", newcomer.label)
        return lab.schedulers

    def lose_disk_and_record(self, s):
        """Returns once ZooKeeper knows neither the log nor its members, which must be cut off from it."""
        s.lose_disk()
        zk = KazooClient(self.lab.zk_endpoints)
        zk.start(DEADLINE_S)
        until(lambda: not zk.get_children("/aurora/log"), "all sessions expire")
        zk.delete("/aurora", recursive=True)
        zk.stop()
        zk.close()

    @extended
    def test_an_outdated_flag_begins_no_second_log(self):
        first, emptied, last = self.grow_from_one()
        lab = self.lab
        warned = [line.split(" runs with")[0].split()[-1] for line in self.command("list").splitlines()
                  if "-native_log_quorum_size=1." in line]
        self.assertEqual(warned, [first.label, emptied.label])
        self.assertEqual([s.var("log_quorum_flag_outdated") for s in lab.schedulers], [1, 1, 0])

        # Without its membership, a replica cannot tell that the flag was right once.
        stop(first)
        pathlib.Path(first.data, "log", "membership").unlink()
        first.start()
        self.assert_whole()

        # The others cannot register, but their reports arrive.
        lab.cut(lab.zookeepers[0], first, last)
        self.lose_disk_and_record(emptied)
        emptied.start()
        until(lambda: emptied.votes() or has_logged(emptied, "log-uninitialized"), "it is judged")
        self.assertFalse(emptied.votes())
        self.assertNotIn(emptied, lab.line())
        lab.heal(*lab.hosts)
        self.assert_whole()

        # Nothing tells it of the log. It stops when the others return.
        for s in (first, last):
            lab.cut(s, emptied, lab.zookeepers[0])
        self.lose_disk_and_record(emptied)
        emptied.start()
        until(emptied.leads, "it begins a log")
        process = emptied.popen
        lab.heal(*lab.hosts)
        until(lambda: process.poll() is not None, "it exits")
        until(lambda: has_logged(emptied, "its data is outdated"), "it says why")
        self.write("last")
        lab.check()


if __name__ == "__main__":
    unittest.main()
