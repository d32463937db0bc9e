"""Disk use follows the size of the state: snapshots by size and by age, the reserve, and `log compact`."""
import base64
import os
import random
import subprocess
import time
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from replicas import DEADLINE_S, directory, fingerprint, flip, log_tool, write, written
from schedules import NOT_DUE
from tiers import extended

MB = 1 << 20


class DiskUse(unittest.TestCase):
    def single(self, volume=None, flags=()):
        self.c = self.enterContext(Cluster(simulate=True, start=False, flags=flags))
        self.c.master.start()
        if volume:
            path = directory(self.c.scheduler)
            path.mkdir()
            options = f"size={volume},mode=750"  # the default is sticky, where fs.protected_regular applies
            if subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", path], check=False).returncode:
                self.skipTest("SMALL VOLUMES ARE NOT TESTED: nothing can be mounted here")
            self.addCleanup(subprocess.run, ["umount", "-l", path])
        return self.c.scheduler

    def churn(self, n):
        """Replaces a cron job of 100 KB n times."""
        key = {"role": "www", "environment": "test", "name": "cron"}
        for i in range(n):
            command = base64.b64encode(random.Random(i).randbytes(75000)).decode()
            task = {"job": key, "owner": {"user": "www"}, "resources": [{"numCpus": 1}, {"ramMb": 1}, {"diskMb": 1}],
                    "executorConfig": {"name": "CommandExecutor", "data": command}}
            job = {"key": key, "instanceCount": 1, "cronSchedule": NOT_DUE, "taskConfig": task}
            self.assertEqual(self.c.rpc("scheduleCronJob", description=job)["responseCode"], "OK")

    @extended
    def test_growth_counts_across_leaders(self):
        s = self.single()
        for _ in range(7):
            s.start()
            self.churn(100)  # less than -dlog_snapshot_min_size
            s.kill9()
        self.assertLess((directory(s) / "data.mdb").stat().st_size, 32 * MB)

    def test_a_small_volume_that_another_program_fills(self):
        s = self.single("32m")
        s.start()
        roles = write(s, "role", 3)
        with self.assertRaises(OSError):
            (directory(s) / "ballast").write_bytes(bytes(32 * MB))
        self.churn(400)
        s.kill9()
        s.start()
        self.assertEqual(written(s), roles)

    def test_age_counts_across_leaders(self):
        s = self.single()
        s.start()
        s.stop()
        long_ago = (time.time() - 7200,) * 2
        os.utime(directory(s) / "LOCK", long_ago)
        for snapshots in (1, 0):  # the second time, only the backup is old
            s.start()
            wait_until(lambda: s.var("scheduler_backup_success") == 1, DEADLINE_S)
            write(s, "after", 1)
            self.assertEqual(s.var("scheduler_log_snapshots"), snapshots)
            s.stop()
            for backup in Path(self.c.dir, "backups").iterdir():
                os.utime(backup, long_ago)

    @extended
    def test_leaders_that_last_less_than_the_interval(self):
        s = self.single(flags=["-dlog_snapshot_interval=3secs"])
        counts = []

        def lead_for_a_second():
            s.start()
            wait_until(lambda: s.var("variable_scrape_events"), DEADLINE_S)
            counts.append(s.var("scheduler_log_snapshots"))
            s.stop()
            return sum(counts) >= 2
        wait_until(lead_for_a_second, DEADLINE_S)

    def test_compact_leaves_a_running_or_corrupt_log_alone(self):
        s = self.single()
        s.start()
        write(s, "role", 3)
        self.assertRaisesRegex(AssertionError, "another process has it open", log_tool, s, "compact")
        s.stop()
        flip(directory(s) / "data.mdb", b"role1")
        before = fingerprint(s)
        self.assertRaisesRegex(AssertionError, "was not changed", log_tool, s, "compact")
        self.assertEqual(fingerprint(s), before)

    @extended
    def test_compact_adds_nothing_to_a_member_of_a_group(self):
        self.c = self.enterContext(Cluster(simulate=True, schedulers=3, session_ms=4000))
        s = self.c.scheduler
        self.churn(100)
        self.assertEqual(s.rpc("snapshot")["responseCode"], "OK")
        s.stop()
        before, result, after = (log_tool(s, command) for command in ("verify", "compact", "verify"))
        self.assertLess(result["bytes_after"], result["bytes_before"] / 4)
        self.assertEqual(before, after)
        s.start(active=False)
        self.c.wait_votes()


if __name__ == "__main__":
    unittest.main()
