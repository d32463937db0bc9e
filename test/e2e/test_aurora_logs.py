"""Our scheduler takes over the logs that a real Aurora has written, and answers as Aurora did at the end of each recording."""
import base64
import os
import subprocess
import unittest

import recordings
from cluster import Cluster
from replayer import Replay, new_cluster, wait_until_no_job_is_due
from stored import pack

TOOL = os.path.join(os.environ["BUILD"], "test", "tool_logrecords")
# Each log with its recording, and the exchanges of that which show the last state. The last entry of "running" removes all tasks.
LOGS = {"running": ("03-tasks", [102]), "cron": ("04-cron", [103]), "quota": ("05-quota", [23, 24, 25]),
        "updates": ("06-updates", [114, 116, 117, 118, 119, 120]), "maintenance": ("07-maintenance", [30, 34]),
        "recovery": ("08-recovery", [1001, 1002, 1003])}


def records(name):
    """The entries of a log that were not truncated."""
    entries = {}
    with open(os.path.join(recordings.DATA, f"log-{name}.txt"), encoding="ascii") as f:
        for what, position, *data in map(str.split, f):
            if what == "append":
                entries[int(position)] = base64.b64decode(data[0])
            else:
                entries = {p: e for p, e in entries.items() if p >= int(position)}
    return [entries[p] for p in sorted(entries)][:-1 if name == "running" else None]


class AuroraLogs(unittest.TestCase):
    def check(self, name):
        scenario, numbers = LOGS[name]
        with new_cluster(os.environ["BUILD"], scenario) as c:
            subprocess.run([TOOL, os.path.join(c.dir, "log"), "append"], input=pack(records(name)), check=True, timeout=60)
            c.master.start()  # without agents, whose offers would show that the recorded tasks are gone
            wait_until_no_job_is_due(scenario)
            c.scheduler.start()
            replay = Replay(c, c.scheduler, scenario, ())
            for exchange in recordings.read(scenario):
                if exchange["n"] in numbers:
                    with self.subTest(exchange["n"]):
                        self.assertEqual([str(d) for d in replay.ask(exchange, ()).all], [])


    def test_frames(self):
        """A snapshot and transactions that Aurora has cut into frames."""
        with Cluster(simulate=True, agents=0, start=False) as c:
            subprocess.run([TOOL, os.path.join(c.dir, "log"), "append"], input=pack(records("frames")), check=True, timeout=60)
            c.master.start()
            c.scheduler.start()
            tasks = sorted((t["assignedTask"]["task"]["job"]["name"], t["assignedTask"]["instanceId"])
                           for t in c.tasks(statuses=["RUNNING"]))
            self.assertEqual(tasks, [("after", i) for i in range(4)] + [("before", i) for i in range(3)])
            updates = c.rpc("getJobUpdateSummaries", jobUpdateQuery={})["result"]["getJobUpdateSummariesResult"]["updateSummaries"]
            self.assertEqual([(u["key"]["job"]["name"], u["state"]["status"]) for u in updates], [("before", "ROLLING_FORWARD")])
            (job,) = [j for j in c.rpc("getJobs", ownerRole="www")["result"]["getJobsResult"]["configs"] if j.get("cronSchedule")]
            self.assertEqual((job["key"]["name"], job["cronSchedule"]), ("nightly", "0 4 * * *"))
            for role, cpus in (("www", 10), ("last", 1)):
                self.assertIn({"numCpus": cpus}, c.rpc("getQuota", ownerRole=role)["result"]["getQuotaResult"]["quota"]["resources"])


def log_test(name):
    return lambda self: self.check(name)


for log in LOGS:
    setattr(AuroraLogs, f"test_{log}", log_test(log))


if __name__ == "__main__":
    unittest.main()
