"""A job is created in a single log entry, however large it is, so that a crash cannot leave a part of it."""
import unittest

from checker import Job, World
from cluster import Cluster, wait_until

RECORD_BYTES = 64 << 10  # -dlog_max_entry_size
STEP = 250  # instances that the scheduler creates in one step; larger jobs are prepared in slices


def offered_and_stored(stats):
    return stats["outstanding_offers"] and not stats["log_stream_queued_bytes"]


def has_announced(stats, jobs):
    return stats["jobs_in_state_WAITING"] == jobs and not stats["log_stream_queued_bytes"]


class AtomicTest(unittest.TestCase):
    def test_a_large_job_is_one_entry(self):
        with Cluster(simulate=True, flags=[f"-dlog_max_entry_size={RECORD_BYTES >> 10}KB"]) as c:
            # The first offer makes the scheduler store the agent's attributes. That entry must not be counted below.
            wait_until(lambda: offered_and_stored(c.scheduler.vars()), 30, what="the agent's attributes are stored")
            for n, instances in enumerate((STEP, STEP + 1, 3 * STEP - 1), 1):
                wanted = World().description(Job(f"large{instances}", instances))
                wanted["taskConfig"]["resources"][0] = {"numCpus": 1000000}  # never placed, so that only the job is written
                wanted["taskConfig"]["executorConfig"]["data"] = "x" * 1000
                before = c.scheduler.vars()
                self.assertEqual(c.rpc("createJob", description=wanted)["responseCode"], "OK")
                wait_until(lambda n=n: has_announced(c.scheduler.vars(), n), 30, what="the job's verdict is stored")
                after = c.scheduler.vars()
                others = 1 + (instances > STEP)  # the verdict, and a large job's record
                self.assertEqual(after["scheduler_log_entries_written"] - before["scheduler_log_entries_written"],
                                 1 + others)
                written = after["scheduler_log_bytes_written"] - before["scheduler_log_bytes_written"]
                if instances <= STEP:  # larger ones are compressed
                    self.assertGreater(written, RECORD_BYTES)
            c.scheduler.kill9()
            c.scheduler.start()
            self.assertEqual(len(c.tasks(role="www")), 5 * STEP)
            history = c.rpc("getJobHistory", job=wanted["key"])["result"]["jobHistoryResult"]
            self.assertEqual([version["number"] for version in history["versions"]], [1])


if __name__ == "__main__":
    unittest.main()
