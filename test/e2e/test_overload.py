"""200 clients that ask for large answers all the time do not keep others from their work, least of all an operator."""
import json
import os
import subprocess
import sys
import time
import unittest

from cluster import Cluster

TIER = "full"

CLIENTS = 200
SHOTS, ROUNDS = 10, 5
QUICK_S = 0.5
GREEDY = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "lib", "greedy.py")
SIZES = {"huge": 10000, "medium": 190, "other": 300}  # the loop itself encodes responses of up to 128 KB


def key(name):
    return {"role": "www", "environment": "prod", "name": name}


def create(c, name, n):
    task = {"job": key(name), "owner": {"user": "x"}, "isService": True, "executorConfig": {"name": "CommandExecutor", "data": "sleep 1000"},
            "resources": [{"numCpus": 0.01}, {"ramMb": 1}, {"diskMb": 1}]}
    answer = c.rpc("createJob", description={"key": key(name), "owner": {"user": "x"}, "instanceCount": n, "taskConfig": task})
    assert answer["responseCode"] == "OK", answer


class Greedy:
    """CLIENTS clients at that many addresses."""

    def __init__(self, port, hosts, job):
        argv = [sys.executable, GREEDY, str(port), str(CLIENTS), str(hosts), "/api/v1/getTasksStatus", json.dumps({"query": {"jobKeys": [key(job)]}})]
        self.popen = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.popen.stdout.readline() == "ready\n"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        print(self.popen.communicate(timeout=60)[0].strip(), flush=True)


class OverloadTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(agents=50, simulate=True, flags=["-max_tasks_per_job=20000"], master_flags=["--allocation-interval=100ms"])
        cls.addClassCleanup(cls.c.close)
        cls.c.start()
        for name, n in SIZES.items():
            create(cls.c, name, n)
        cls.killed = 0

    def kill(self):
        answer = self.c.rpc("killTasks", job=key("other"), instances=[self.killed])
        self.assertEqual(answer["responseCode"], "OK")
        type(self).killed += 1

    def health(self):
        self.assertEqual(self.c.scheduler.get("/health"), b"OK\n")

    def look(self):
        self.assertGreaterEqual(len(self.c.tasks(jobKeys=[key("other")])), SIZES["other"])

    def median(self, what, act):
        took = []
        for _ in range(SHOTS):
            began = time.monotonic()
            act()
            took.append(time.monotonic() - began)
        took.sort()
        print("%s: median %.0f ms, longest %.0f ms" % (what, 1000 * took[SHOTS // 2], 1000 * took[-1]), flush=True)
        return took[SHOTS // 2]

    def expect_quick(self, what, act):
        """Other tests may be busy with the machine for some time. Greedy clients would delay every round."""
        self.assertTrue(any(self.median(what, act) < QUICK_S for _ in range(ROUNDS)), what)

    def test_others_go_on(self):
        for hosts, job in ((CLIENTS, "huge"), (1, "medium")):
            with self.subTest(hosts=hosts, job=job), Greedy(self.c.scheduler.http_port, hosts, job):
                self.health()
                for act in (self.health, self.kill, self.look):
                    self.expect_quick(f"{act.__name__}, {hosts} greedy addresses, {job} job", act)


if __name__ == "__main__":
    unittest.main()
