"""On SIGTERM a leader gives up the leadership first. This judges a time, so the runner runs it alone."""
import datetime
import re
import time
import unittest

from checker import check
from cluster import wait_until
from test_ha import GroupTest
from tiers import extended, in_ci

TIER = "full"

HAND_OVER_MS = 100
LOST_MS = 10000  # less than -native_log_election_timeout


class HandOverTest(GroupTest):
    def hand_over(self):
        """Stops the leader under load. Returns how many milliseconds later the next one was at work."""
        # For its first second a scheduler grants no lease, because it may have forgotten an earlier grant.
        wait_until(lambda: all(s.var("jvm_uptime_secs") >= 1 for s in self.c.schedulers), what="all may grant leases")
        clients, old = self.load(), self.c.scheduler
        began = time.time()
        old.popen.terminate()
        self.assertEqual(old.popen.wait(30), 0)
        self.join(clients)
        new = self.c.leader()
        leads = re.findall(r"^(\S+)Z INFO lifecycle state=ACTIVE$", new.log, re.M)[-1]
        check(self, self.c, self.world)
        self.restart(old)
        return round((datetime.datetime.fromisoformat(leads + "+00:00").timestamp() - began) * 1000)

    @in_ci
    def test_no_timeout_is_awaited(self):
        self.assertLess(self.hand_over(), LOST_MS)

    @extended
    def test_stopped_leader(self):
        """The machine may be busy, so only one hand-over must be quick."""
        took = []
        while len(took) < 5 or (min(took) >= HAND_OVER_MS and len(took) < 40):
            took.append(self.hand_over())
        print(f"hand-overs took {sorted(took)} ms", flush=True)
        self.assertLess(min(took), HAND_OVER_MS)
        self.assertLess(max(took), LOST_MS)


if __name__ == "__main__":
    unittest.main()
