"""Kills the scheduler under load with SIGKILL, again and again: nothing that a client was told is lost, and nothing is invented.

test/lib/checker.py has the clients and the comparison that follows each restart. Most comparisons look only at the jobs that were changed
since the last one: reading thousands of tasks would take longer than all the rest.
"""
import os
import random
import threading
import unittest

from checker import CLIENTS, SEED, Client, World, check
from cluster import Cluster
from tiers import extended

KILLS = int(os.environ.get("KILLS", "100"))
LOAD_S = (0.02, 0.25)  # how long the clients work before the kill
FULL_CHECK_EVERY = 50  # kills


class CrashTest(unittest.TestCase):
    def test_a_few_kills(self):
        self.check_kills(5)

    @extended
    def test_kill_9_loses_and_invents_nothing(self):
        self.check_kills(KILLS)

    def check_kills(self, kills):
        print(f"SEED={SEED} KILLS={kills} BUILD=$BUILD python3 {__file__}", flush=True)
        rng = random.Random(SEED)
        world = World()
        with Cluster(agents=20, simulate=True,
                     flags=["-history_max_per_job_threshold=100000", "-dlog_snapshot_interval=100ms",
                            "-initial_task_kill_retry_interval=1secs"]) as c:
            for world.round in range(kills):
                clients = [Client(i, c.scheduler.http_port, world) for i in range(CLIENTS)]
                for k in clients:
                    k.start()
                threading.Event().wait(rng.uniform(*LOAD_S))
                c.scheduler.kill9()
                for k in clients:
                    k.join(60)
                    self.assertFalse(k.is_alive())
                    self.assertIsNone(k.error)
                c.scheduler.start()
                check(self, c, world, touched_only=(world.round + 1) % FULL_CHECK_EVERY != 0)
            check(self, c, world)
        told = sum(j.created == "told" for _, j in world.jobs.values())
        print(f"{kills} kills; {told} acknowledged jobs, {sum(map(len, world.seen.values()))} tasks seen in answers", flush=True)
        self.assertGreater(told, kills // 4)


if __name__ == "__main__":
    unittest.main()
