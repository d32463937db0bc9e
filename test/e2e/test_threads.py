"""All work outside the loop at the same time, while tasks change: large answers and their compression, snapshots, backups, replay on followers and on
a new leader. `make tsan` runs this under ThreadSanitizer, whose reports fail the test (test/lib/cluster.py)."""
import gzip
import http.client
import json
import threading
import time
import unittest

from checker import CLIENTS, Client, Job, World, check
from cluster import Cluster

TIER = "full"

TASKS = 1500
ROUNDS = 2  # each ends with a change of the leader
ANSWERS = 3  # that each reader gets in a round, at least
ROUND_S = (5, 120)  # at least, at most
SESSION_MS = 60000  # ThreadSanitizer makes everything slow
READS = [("/api/v1/getTasksStatus", b'{"query": {"role": "www"}}', "application/json"),
         ("/apibeta/getTasksWithoutConfigs", b'{"query": {"role": "www"}}', "application/json"),
         ("/api", b'[1,"getJobSummary",1,1,{"1":{"str":"www"}}]', "application/json")]


class Reader(threading.Thread):
    """Requests large answers, one after the other."""

    def __init__(self, port, read):
        super().__init__(daemon=True)
        self.port, self.read, self.answers, self.error = port, read, 0, None

    def run(self):
        path, body, accept = self.read
        conn = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        try:
            while True:
                conn.request("POST", path, body, {"Accept-Encoding": "gzip", "Accept": accept})
                r = conn.getresponse()
                data = r.read()
                json.loads(gzip.decompress(data) if r.headers["Content-Encoding"] == "gzip" else data)
                self.answers += 1
        except (OSError, http.client.HTTPException):
            pass  # the leader was stopped
        except ValueError as e:
            self.error = e
        finally:
            conn.close()


class ThreadsTest(unittest.TestCase):
    def load(self, c, world):
        """Loads the leader for a while, then stops it in order, so that the next one need not wait for the end of the session."""
        port = c.scheduler.http_port
        clients = [Client(i, port, world, may_be_deposed=True) for i in range(CLIENTS)]
        readers = [Reader(port, r) for r in READS]
        for t in clients + readers:
            t.start()
        start, backups = time.monotonic(), 0
        while time.monotonic() < start + ROUND_S[0] or min(r.answers for r in readers) < ANSWERS:
            self.assertLess(time.monotonic(), start + ROUND_S[1], [r.answers for r in readers])
            self.assertEqual(c.rpc("performBackup")["responseCode"], "OK")
            backups += 1
        self.assertEqual(c.scheduler.stop(60), 0)
        for t in clients + readers:
            t.join(60)
            self.assertFalse(t.is_alive())
            self.assertIsNone(t.error)
        print(f"{backups} backups, {[r.answers for r in readers]} answers", flush=True)

    def test_answers_snapshots_and_replay_while_tasks_change(self):
        world = World()
        with Cluster(schedulers=3, agents=20, simulate=True, session_ms=SESSION_MS,
                     flags=["-dlog_snapshot_interval=500ms", "-backup_interval=1secs", "-native_log_write_timeout=60secs"]) as c:
            large = Job("large", TASKS)
            world.add(CLIENTS, large)
            self.assertEqual(c.rpc("createJob", description=world.description(large))["responseCode"], "OK")
            large.created = "told"
            for world.round in range(ROUNDS):
                self.load(c, world)
                old = c.scheduler
                c.leader()
                old.start(active=False)
                c.wait_votes()
                check(self, c, world)


if __name__ == "__main__":
    unittest.main()
