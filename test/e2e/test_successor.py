"""Which standby takes over, and what a failed candidate leaves behind. On real processes (test/lib/lab.py)."""
import os
import signal
import unittest

from cluster import wait_until
from lab import DEADLINE_S, Lab
from tiers import in_ci

TIER = "full"

BUILD = os.path.abspath(os.environ["BUILD"])


class SuccessorTest(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(Lab(BUILD))
        self.leader = self.lab.start()

    @in_ci
    def test_a_lagging_standby_gives_way(self):
        behind, current = self.lab.leave_behind(self.leader, writes=200)
        self.assertEqual(self.lab.line(), [self.leader, behind, current])
        self.assertGreater(behind.page("/replica")["lag"], 100)
        self.leader.end()
        wait_until(lambda: any(s.page("/replica")["state"] != "STORAGE_PREPARED" for s in (behind, current)),
                   DEADLINE_S, what="a standby takes over")
        behind.delay_syncs(0)
        self.assertIs(self.lab.leader(), current)
        self.assertTrue(current.write("after"))
        wait_until(lambda: self.lab.line() == [current, behind], DEADLINE_S, what="it stands again")

    def test_a_replica_that_promised_a_failed_candidate_is_used_again(self):
        _, failing, other = wait_until(lambda: len(line := self.lab.line()) == 3 and line, DEADLINE_S)
        usual = failing.command
        failing.command = [*usual, "-native_log_election_timeout=300ms", "-native_log_election_retries=8"]
        for s in failing, other:
            s.end(signal.SIGTERM)
            s.restart()
            wait_until(lambda s=s: self.lab.line()[-1:] == [s], DEADLINE_S, what=f"{s.name} stands")
        self.lab.settle()

        # Each attempt raises the candidate's own promise. The other replica stores only the first.
        other.delay_syncs(1000 * DEADLINE_S)
        self.leader.end()
        self.assertEqual(failing.popen.wait(DEADLINE_S), 1)
        other.end()
        other.popen.wait(DEADLINE_S)
        other.delay_syncs(0)
        other.start()
        self.leader.restart()
        leader = self.lab.leader()
        self.assertTrue(leader.write("before"))

        failing.command = usual
        failing.start()
        wait_until(lambda: "log-ballot-raised" in leader.log, DEADLINE_S, what="the leader has noticed")
        self.lab.others(leader, failing)[0].end()
        self.assertTrue(all(leader.write(f"after{i}") for i in range(3)))
        self.assertEqual(len(leader.page("/quotas")), 4)
        self.assertEqual(leader.log.count("log-ballot-raised"), 1)


if __name__ == "__main__":
    unittest.main()
