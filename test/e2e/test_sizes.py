"""What Aurora's defaults allow is admitted, holds up nobody, and is there after a restart, however large it is."""
import threading
import time
import unittest

from checker import Job, World
from cluster import Cluster
from tiers import extended, in_ci

TIER = "full"

KB = 1 << 10
THERMOS = ["-thermos_executor_path=/dev/null"]  # its data may be larger than a command


def description(name, instances, data_bytes):
    wanted = World().description(Job(name, instances))
    wanted["taskConfig"]["resources"][0] = {"numCpus": 1000000}  # never placed
    wanted["taskConfig"]["executorConfig"] = {"name": "AuroraExecutor", "data": "x" * data_bytes}
    return wanted


class Bystander(threading.Thread):
    """Asks for something small all the time, and notes how long the slowest answer took."""

    def __init__(self, scheduler):
        super().__init__(daemon=True)
        self.scheduler, self.stopping, self.slowest, self.answers = scheduler, False, 0, 0

    def run(self):
        while not self.stopping:
            began = time.monotonic()
            assert self.scheduler.rpc("getJobs", ownerRole="nobody")["responseCode"] == "OK"
            self.slowest = max(self.slowest, time.monotonic() - began)
            self.answers += 1


class SizesTest(unittest.TestCase):
    def create(self, cluster, jobs):
        """All at once. Returns the answers."""
        answers = {}

        def call(job):
            answers[job["key"]["name"]] = cluster.scheduler.rpc("createJob", description=job)

        threads = [threading.Thread(target=call, args=(job,)) for job in jobs]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        return answers

    def restart(self, cluster):
        cluster.scheduler.kill9()
        cluster.scheduler.start()

    def test_large_jobs(self):
        jobs = [description(f"job{i}", 4000, 5 * KB) for i in range(5)] + [description("wide", 4000, 70 * KB)]
        with Cluster(simulate=True, flags=THERMOS) as c:
            bystander = Bystander(c.scheduler)
            bystander.start()
            for name, answer in self.create(c, jobs).items():
                self.assertEqual(answer["responseCode"], "OK", f"{name}: {answer}")
            bystander.stopping = True
            bystander.join()
            print(f"{bystander.answers} other answers, the slowest after {bystander.slowest * 1000:.0f} ms")
            self.restart(c)
            summary = c.rpc("getRoleSummary")["result"]["roleSummaryResult"]["summaries"]
            self.assertEqual(sum(role["jobCount"] for role in summary), len(jobs))
            self.assertEqual(c.scheduler.var("task_store_PENDING"), 4000 * len(jobs))

    @in_ci
    def test_a_kill_with_a_long_message(self):
        with Cluster(simulate=True, flags=THERMOS, agents=10) as c:
            job = World().description(Job("job", 100))
            self.assertEqual(c.rpc("createJob", description=job)["responseCode"], "OK")
            c.wait_statuses(["RUNNING"] * 100, role="www")
            self.assertEqual(c.rpc("killTasks", job=job["key"], message="m" * 500 * KB)["responseCode"], "OK")
            self.restart(c)
            self.assertEqual({t["status"] for t in c.tasks(role="www")} - {"KILLING", "KILLED"}, set())

    @extended
    def test_a_job_that_does_not_fit_is_refused(self):
        """Two gigabytes before compression are the limit of Java Aurora's log entries."""
        with Cluster(simulate=True, flags=THERMOS) as c:
            answer = c.rpc("createJob", description=description("job", 4000, 600 * KB))
            self.assertEqual(answer["responseCode"], "INVALID_REQUEST")
            self.assertEqual(c.tasks(role="www"), [])
            self.assertEqual(c.rpc("createJob", description=description("job", 2, KB))["responseCode"], "OK")


if __name__ == "__main__":
    unittest.main()
