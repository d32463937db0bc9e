"""/api/v1/events: the same events at every scheduler, without a gap after a fail-over, whatever single clients do."""
import contextlib
import json
import socket
import threading
import time
import unittest

from cluster import Cluster, wait_until
from events import Stream
from network import Network, both
from tiers import extended, in_ci

TIER = "full"

DEADLINE_S = 60
STREAMS, TASKS = 1000, 50
LARGE = 600  # such a job is created over several steps
RUNNING = b'"status":"RUNNING"'
HOSTILE = "<script>alert(1)</script>\n\ndata: \u2028 \"'&"


def create(c, name, instances, command="sleep 1000"):
    key = {"role": "www", "environment": "prod", "name": name}
    config = {"job": key, "owner": {"user": "www"}, "isService": True,
              "resources": [{"numCpus": 0.01}, {"ramMb": 1}, {"diskMb": 1}],
              "executorConfig": {"name": "CommandExecutor", "data": command}}
    answer = c.rpc("createJob", description={"key": key, "owner": {"user": "www"}, "instanceCount": instances, "taskConfig": config})
    assert answer["responseCode"] == "OK", answer
    return key


def changes(events):
    return [e for e in events if e[0] in ("task", "update", "host")]


def is_task(job, status):
    return lambda name, data: name == "task" and data.get("name") == job and data.get("status") == status


def runs_or_reset(job):
    return lambda name, data: name == "reset" or is_task(job, "RUNNING")(name, data)


class OneSchedulerTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(agents=4, simulate=True, master_flags=["--allocation-interval=100ms"])
        cls.c.start()
        cls.port = cls.c.scheduler.http_port

    @classmethod
    def tearDownClass(cls):
        cls.c.close()

    @in_ci
    def test_life_of_a_task(self):
        with Stream(self.port, "?kind=task&job=www/prod/life&job=www/prod/other") as s:
            self.assertEqual(next(s)[:1], ("hello",))
            key = create(self.c, "life", 1)
            create(self.c, "unseen", 1)
            seen = s.until(is_task("life", "RUNNING"))
            self.assertEqual([e[1]["status"] for e in seen], ["PENDING", "ASSIGNED", "STARTING", "RUNNING"])
            self.assertEqual(self.c.rpc("killTasks", job=key, message=HOSTILE)["responseCode"], "OK")
            kill = s.until(is_task("life", "KILLING"))[-1][1]
            self.assertIn(HOSTILE, kill["message"])
            self.assertEqual(kill["from"], "RUNNING")

    def test_a_pending_task_vanishes(self):
        key = {"role": "www", "environment": "prod", "name": "big"}
        with Stream(self.port, "?role=www") as s:
            config = {"job": key, "owner": {"user": "www"}, "resources": [{"numCpus": 1e6}, {"ramMb": 1}, {"diskMb": 1}],
                      "executorConfig": {"name": "CommandExecutor", "data": "true"}}
            self.c.rpc("createJob", description={"key": key, "owner": {"user": "www"}, "instanceCount": 1, "taskConfig": config})
            task = s.until(is_task("big", "PENDING"))[-1][1]["taskId"]
            self.c.rpc("killTasks", job=key)
            self.assertEqual(s.until(lambda _, data: data.get("removed"))[-1][1]["taskId"], task)

    def test_resume_and_reset(self):
        create(self.c, "resume", 3)
        with Stream(self.port, "?recent=1000&job=www/prod/resume") as s:
            running = []
            while len(running) < 3:
                running.append(s.until(is_task("resume", "RUNNING")))
            everything = changes(sum(running, []))
        for i in (0, len(everything) // 2):
            for how in ({"last_id": everything[i][2]}, {"query": f"?lastEventId={everything[i][2]}"}):
                query = how.pop("query", "?")
                with Stream(self.port, f"{query}&job=www/prod/resume", **how) as s:
                    rest = [e for _, e in zip(range(len(everything) - i), s)]
                    self.assertEqual([e[2] for e in rest[1:]], [e[2] for e in everything[i + 1:]])
        for unknown in ("0.1", "9000000000.1", "x"):
            with Stream(self.port, last_id=unknown) as s:
                self.assertEqual([next(s)[0], next(s)[0]], ["hello", "reset"] if unknown != "0.1" else ["hello", "host"])

    def test_resume_after_hello(self):
        with Stream(self.port, "?job=www/prod/between") as s:
            self.assertEqual(next(s)[0], "hello")
        create(self.c, "between", 1)
        with Stream(self.port, "?job=www/prod/between&recent=10") as other:
            other.until(is_task("between", "RUNNING"))
        with Stream(self.port, "?job=www/prod/between", last_id=s.last_id, seconds=10) as again:
            self.assertEqual(again.until(lambda name, _: name == "task")[-1][1]["status"], "PENDING")
        with Stream(self.port, last_id="x") as s:  # a break after this hello must not hide the reset
            self.assertEqual(next(s)[::2], ("hello", None))

    def test_mistakes(self):
        for path, status in (("?kind=cron", 400), ("?" + "job=a/b/c&" * 17, 400)):
            got, _, body = self.c.scheduler.request("GET", f"/api/v1/events{path}")
            self.assertEqual(got, status)
            self.assertIn("error", json.loads(body))
        self.assertEqual(self.c.scheduler.request("POST", "/api/v1/events")[0], 405)
        self.assertEqual(self.c.scheduler.request("HEAD", "/api/v1/events")[0], 405)


class ManyStreamsTest(unittest.TestCase):
    def test_streams_do_not_hold_up_the_loop(self):
        """1,000 clients follow, one of them does not read, and all others see every task."""
        with Cluster(agents=20, simulate=True, master_flags=["--allocation-interval=100ms"]) as c:
            sockets = []
            for _ in range(STREAMS):
                s = socket.create_connection(("127.0.0.1", c.scheduler.http_port), timeout=DEADLINE_S)
                s.sendall(b"GET /api/v1/events?kind=task HTTP/1.1\r\nHost: x\r\n\r\n")
                sockets.append(s)
            wait_until(lambda: c.scheduler.var("event_streams") == STREAMS, DEADLINE_S, what="all streams")
            got, readers = [0] * STREAMS, []

            def read(first, step):
                left = set(range(first, STREAMS, step))
                tails = {}
                while left:
                    for i in list(left):
                        text = tails.get(i, b"") + sockets[i].recv(65536)
                        got[i] += text.count(RUNNING)
                        tails[i] = text[1 - len(RUNNING):]
                        if got[i] >= TASKS:
                            left.discard(i)
            for n in range(1, 5):
                readers.append(threading.Thread(target=read, args=(n, 4), daemon=True))
                readers[-1].start()
            before = c.scheduler.vars()
            create(c, "many", TASKS)
            for r in readers:
                r.join(DEADLINE_S)
                self.assertFalse(r.is_alive())
            time.sleep(1.1)  # the statistics are computed once a second
            after = c.scheduler.vars()
            print({k: (before[k], after[k]) for k in ("loop_cpu_micros_max", "loop_lag_ms_max", "event_streams_events_sent")}, flush=True)
            self.assertGreaterEqual(after["event_streams_events_sent"], TASKS * (STREAMS - 1))
            for s in sockets:
                s.close()
            wait_until(lambda: c.scheduler.var("event_streams") == 0, DEADLINE_S, what="no streams")


class FailOverTest(unittest.TestCase):
    def test_resume_elsewhere(self):
        """A client follows the leader. After the leader's death it goes on at another scheduler, and misses and repeats nothing. Entries of
        several records, large transactions and snapshots make no difference."""
        with Cluster(agents=4, simulate=True, schedulers=3, flags=["-dlog_snapshot_interval=2secs", "-dlog_max_entry_size=4KB"],
                     master_flags=["--allocation-interval=100ms"]) as c:
            dead, witness = c.scheduler, c.followers()[0]
            other = c.followers()[1]
            c.wait_in_step()  # a standby that joins after the first snapshot begins with a reset
            with Stream(dead.http_port, "?kind=task") as s, Stream(witness.http_port, "?kind=task") as w:
                self.assertTrue(next(s)[1]["leads"])
                hello = next(w)[1]
                self.assertEqual((hello["leads"], hello["leader"]), (False, f"http://127.0.0.1:{dead.http_port}"))
                create(c, "before", LARGE)
                mine = changes(s.until(is_task("before", "RUNNING")))
                dead.kill9()
                c.leader()
                create(c, "after", 5)
                seen = w.until(lambda name, data: name == "leader" and data["leader"] == f"http://127.0.0.1:{c.scheduler.http_port}")
                while sum(is_task("after", "RUNNING")(*e[:2]) for e in seen) < 5:
                    seen += w.until(is_task("after", "RUNNING"))
                self.assertNotIn("reset", [e[0] for e in seen])
                everything = changes(seen)
            with Stream(other.http_port, "?kind=task", last_id=mine[-1][2]) as s:
                while mine[-1][2] != everything[-1][2]:
                    name, data, ident = next(s)
                    self.assertNotEqual(name, "reset")
                    if name == "task":
                        mine.append((name, data, ident))
            self.assertEqual(mine, everything)


class StandbyTest(unittest.TestCase):
    ROUNDS = 10

    @extended
    def test_snapshots_cost_no_events(self):
        """The log is truncated right after each change, sooner than a standby reads it."""
        with Cluster(agents=1, simulate=True, schedulers=3, master_flags=["--allocation-interval=100ms"]) as c:
            c.wait_in_step()
            with contextlib.ExitStack() as stack:
                streams = [stack.enter_context(Stream(s.http_port, "?kind=task")) for s in c.schedulers]
                for n in range(self.ROUNDS):
                    create(c, f"job{n}", 1)
                    self.assertEqual(c.rpc("snapshot")["responseCode"], "OK")
                    seen = [s.until(runs_or_reset(f"job{n}")) for s in streams]
                    for events in seen:
                        self.assertEqual([e[1].get("status") for e in events if e[0] in ("task", "reset")],
                                         ["PENDING", "ASSIGNED", "STARTING", "RUNNING"])
                        self.assertEqual(changes(events), changes(seen[0]))
            for standby in c.followers():
                wait_until(lambda s=standby: s.replica()["begin"] == c.scheduler.replica()["begin"] > 0, DEADLINE_S,
                           what="the standby truncates its log too")

    def test_a_gap_is_never_silent(self):
        """A standby misses a change that leaves the state as large as it was, and gets only the next snapshot."""
        net = Network()
        self.addCleanup(net.close)
        with Cluster(agents=1, simulate=True, schedulers=3, net=net, master_flags=["--allocation-interval=100ms"]) as c:
            create(c, "first", 1)
            c.wait_statuses(["RUNNING"])
            c.wait_in_step()
            away = c.followers()[0]
            names = {s: f"s{i}" for i, s in enumerate(c.schedulers)}
            host = c.tasks()[0]["assignedTask"]["slaveHost"]
            with Stream(away.http_port) as s:
                next(s)
                net.cut(*(way for other in names if other is not away for way in both(names[away], names[other])))
                self.assertEqual(c.rpc("startMaintenance", hosts={"hostNames": [host]})["responseCode"], "OK")
                self.assertEqual(c.rpc("snapshot")["responseCode"], "OK")
                wait_until(lambda: c.followers()[1].replica()["begin"] > 0, DEADLINE_S, what="the log is truncated")
                net.heal(reset=True)
                wait_until(lambda: away.replica()["begin"] > 0 and away.replica()["lag"] == 0, DEADLINE_S,
                           what="the standby has caught up")
                create(c, "later", 1)
                seen = s.until(lambda name, _: name in ("reset", "task", "host"))
                self.assertIn(seen[-1][0], ("reset", "host"), "the change is missing, without a reset")


if __name__ == "__main__":
    unittest.main()
