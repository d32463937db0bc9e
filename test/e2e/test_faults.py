"""Faults of the network, ZooKeeper, disks and processes, with three or five schedulers under load. Nothing acknowledged is lost, tasks
continue to run, no two schedulers write at the same time, and one leads again once the fault is over.

The schedulers reach each other and ZooKeeper through test/lib/network.py. The clients of test/lib/checker.py continue through all faults
and remember what they were told. Processes that end are restarted, as by a supervisor. SEED replays the random choices of the load. For
simple kills see test_ha.py.
"""
import json
import os
import random
import re
import shutil
import signal
import threading
import unittest

from checker import SEED, Roamer, World, check, check_one_writer
from cluster import Cluster, wait_until
from network import Network, both
from tiers import extended, in_ci

TIER = "full"

CLIENTS = 4
SESSION_MS = 6000  # a busy machine must not end sessions
DEADLINE_S = 60
STEADY = 5  # tasks that must run during all tests
FLAGS = ["-history_max_per_job_threshold=100000", "-dlog_snapshot_interval=2secs", "-initial_task_kill_retry_interval=1secs",
         "-reconciliation_initial_delay=1secs", "-native_log_write_timeout=4secs"]


class Faulty(unittest.TestCase):
    """The tests of a class share a cluster. At the end of each, all schedulers run and one leads."""
    SCHEDULERS = 3
    FLAGS = FLAGS

    @classmethod
    def setUpClass(cls):
        print(f"SEED={SEED} BUILD=$BUILD python3 {__file__}", flush=True)
        cls.rng, cls.world, cls.net = random.Random(SEED), World(), Network()
        cls.addClassCleanup(cls.net.close)
        cls.c = Cluster(agents=20, simulate=True, schedulers=cls.SCHEDULERS, flags=cls.FLAGS, session_ms=SESSION_MS, net=cls.net)
        cls.addClassCleanup(cls.c.close)
        cls.c.start()
        cls.steady = cls.make_steady()

    @classmethod
    def tearDownClass(cls):
        writes = [n for _, _, n in cls.world.acknowledged.values()]
        print(f"{sum(writes)} acknowledged writes by {len(writes)} leaders", flush=True)

    @classmethod
    def make_steady(cls):
        key = {"role": "ops", "environment": "prod", "name": "steady"}
        answer = cls.c.rpc("createJob", description={
            "key": key, "owner": {"user": "ops"}, "instanceCount": STEADY,
            "taskConfig": {"job": key, "owner": {"user": "ops"}, "isService": True, "executorConfig":
                           {"name": "CommandExecutor", "data": "true"},
                           "resources": [{"numCpus": 0.01}, {"ramMb": 1}, {"diskMb": 1}]}})
        assert answer["responseCode"] == "OK", answer
        cls.c.wait_statuses(["RUNNING"] * STEADY, role="ops")
        return {t["assignedTask"]["taskId"] for t in cls.c.tasks(role="ops")}

    def setUp(self):
        self.world.round += 1
        for s in self.c.schedulers:
            if not s.alive:  # the test before has failed
                s.start(active=False)
        self.leader = self.c.leader()
        self.followers = self.c.followers()
        self.rng.shuffle(self.followers)
        self.marks = {s: len(s.log) for s in self.c.schedulers}
        self.pids = {s: s.pid for s in self.c.schedulers}
        self.clients = [Roamer(i, self.c.schedulers, self.world) for i in range(CLIENTS)]
        for k in self.clients:
            k.start()
        self.addCleanup(self.end)
        self.progress(self.leader)

    def end(self):
        """Heals the network for the next test, whatever the result of this one."""
        self.net.heal()
        for k in self.clients:
            k.stop = True

    # ---- what the clients see

    def acknowledged(self, s):
        with self.world.lock:
            return self.world.acknowledged.get((s.name, s.pid), (0, 0, 0))[2]

    def progress(self, s, n=40):
        """Waits until s has answered n more writes."""
        until = self.acknowledged(s) + n
        wait_until(lambda: self.acknowledged(s) >= until, DEADLINE_S, what=f"{s.name} answers {n} writes")

    def said(self, s, pattern):
        return re.findall(pattern, s.log[self.marks[s]:])

    def says_once(self, s, pattern):
        self.assertEqual(len(self.said(s, pattern)), 1, f"{s.name}: {pattern}\n{s.log[self.marks[s]:][-3000:]}")

    # ---- what must follow

    def ends(self, s, status, reason):
        """Waits until s ends by itself, and checks the line that gives the reason."""
        self.assertEqual(s.popen.wait(DEADLINE_S), status, s.log[-3000:])
        self.says_once(s, f"stopping status={status} reason=\"[^\n]*(?:{reason})")

    def another_leads(self):
        others = [s for s in self.c.schedulers if s is not self.leader]
        self.c.scheduler = wait_until(lambda: next((s for s in others if s.leads()), None), DEADLINE_S, what="another one leads")
        self.progress(self.c.scheduler)

    def heals(self, restarted=()):
        """Waits until all schedulers vote and follow and clients are served, then compares the state with what clients know."""
        self.net.heal(reset=self.rng.random() < 0.5)
        for s in restarted:
            s.start(active=False)
            self.pids[s] = s.pid
        self.c.leader(DEADLINE_S)
        self.c.wait_votes()
        self.progress(self.c.scheduler)
        for k in self.clients:
            k.stop = True
        for k in self.clients:
            k.join(60)
            self.assertFalse(k.is_alive())
            self.assertIsNone(k.error)
        for s in self.c.schedulers:
            self.assertIsNone(s.popen.poll(), f"{s.name} has ended:\n{s.log[-3000:]}")
            self.assertEqual(s.pid, self.pids[s])
        self.c.wait_caught_up(self.c.schedulers, DEADLINE_S)
        check(self, self.c, self.world)
        check_one_writer(self, self.world)
        self.check_steady()

    def check_steady(self):
        tasks = self.c.tasks(role="ops")
        self.assertEqual({(t["assignedTask"]["taskId"], t["status"]) for t in tasks}, {(t, "RUNNING") for t in self.steady})
        state = json.loads(self.c.master.get("/state?n=100000"))
        running = {t["id"] for t in state["tasks"] if t["state"] == "TASK_RUNNING"}
        self.assertLessEqual(self.steady, running)

    def names(self, schedulers):
        return [s.net_name for s in schedulers]

    # ---- processes that are paused

    def freeze(self, process):
        os.kill(process.pid, signal.SIGSTOP)
        self.addCleanup(self.thaw, process, process.pid)

    def thaw(self, process, pid=None):
        if process.popen.poll() is None and process.pid == (pid or process.pid):
            os.kill(process.pid, signal.SIGCONT)


class LeaderTest(Faulty):
    @in_ci
    def test_leader_cut_off_from_all(self):
        me = self.leader.net_name
        self.net.cut(*(w for other in self.names(self.followers) + ["zk"] for w in both(me, other)))
        self.assertIn(self.leader.popen.wait(DEADLINE_S), (0, 1))  # the write or the session, whichever fails first
        self.says_once(self.leader, "stopping status=")
        self.another_leads()
        self.heals([self.leader])

    def test_leader_cut_off_from_peers(self):
        """The leader is evicted and exits. Restarted, it waits for as long as it is alone."""
        me = self.leader.net_name
        self.net.cut(*(w for other in self.names(self.followers) for w in both(me, other)))
        self.ends(self.leader, 0, "our candidate node was deleted|another scheduler has taken over")
        self.another_leads()
        self.leader.start(active=False)
        self.pids[self.leader] = self.leader.pid
        self.progress(self.c.scheduler)
        self.assertFalse(self.leader.leads())
        self.heals()

    @extended
    def test_leader_cut_off_from_zookeeper(self):
        self.net.cut(*both(self.leader.net_name, "zk"))
        self.ends(self.leader, 0, "the ZooKeeper session was lost")
        self.another_leads()
        self.heals([self.leader])

    @extended
    def test_leader_does_not_hear_zookeeper(self):
        """Its pings still arrive at ZooKeeper, so it must give up by itself, and be silent afterwards."""
        self.net.cut(("zk", self.leader.net_name))
        self.ends(self.leader, 0, "the ZooKeeper session was lost")
        self.another_leads()
        self.heals([self.leader])

    @extended
    def test_leader_is_not_heard(self):
        me = self.leader.net_name
        self.net.cut(*((me, other) for other in self.names(self.followers)))
        self.ends(self.leader, 0, "our candidate node was deleted|another scheduler has taken over")
        self.another_leads()
        self.heals([self.leader])

    @extended
    def test_leader_does_not_hear(self):
        """The followers store what it writes, but their answers do not arrive."""
        me = self.leader.net_name
        self.net.cut(*((other, me) for other in self.names(self.followers)))
        self.ends(self.leader, 0, "our candidate node was deleted|another scheduler has taken over")
        self.another_leads()
        self.heals([self.leader])

    @extended
    def test_leader_frozen_for_a_moment(self):
        """Clients wait, and the leader continues."""
        self.freeze(self.leader)
        threading.Event().wait(self.rng.uniform(0.2, 0.5))
        self.thaw(self.leader)
        self.progress(self.leader)
        self.heals()
        self.assertTrue(self.leader.leads())


class FollowerTest(Faulty):
    @extended
    def test_follower_cut_off(self):
        me, other = self.names(self.followers)
        self.net.cut(*both(me, self.leader.net_name), *both(me, other), *both(me, "zk"))
        wait_until(lambda: self.followers[0].var("zk_connection_state_LOST") == 1, DEADLINE_S, what="its session is over")
        self.progress(self.leader)
        self.assertEqual(self.followers[0].request("GET", "/leaderhealth")[0], 502)
        self.assertEqual(self.followers[0].request("GET", "/state")[0], 503)
        self.heals()
        self.assertTrue(self.leader.leads())
        self.says_once(self.followers[0], "zookeeper-session state=lost")

    @extended
    def test_follower_one_way(self):
        """One follower receives nothing, later the other one can send nothing. The remaining one completes the quorum each time."""
        a, b = self.names(self.followers)
        for way in ((self.leader.net_name, a), (b, self.leader.net_name)):
            self.net.cut(way)
            self.progress(self.leader)
            self.net.heal()
            self.c.wait_caught_up(self.followers, DEADLINE_S)
        self.heals()
        self.assertTrue(self.leader.leads())

    def test_slow_follower(self):
        self.net.delay(0.5, *both(self.leader.net_name, self.followers[0].net_name))
        self.progress(self.leader, 100)
        self.heals()
        self.assertTrue(self.leader.leads())

    def test_frozen_follower(self):
        f = self.followers[0]
        self.freeze(f)
        threading.Event().wait(SESSION_MS / 1000 * self.rng.uniform(0.5, 1.5))
        self.progress(self.leader)
        self.thaw(f)
        self.heals()
        self.assertTrue(self.leader.leads())


class ZooKeeperTest(Faulty):
    def test_stopped_without_zookeeper(self):
        """SIGTERM ends the leader in order, also while ZooKeeper does not answer."""
        self.freeze(self.c.zk)
        self.assertEqual(self.leader.stop(), 0)
        self.thaw(self.c.zk)
        self.another_leads()
        self.heals([self.leader])

    @extended
    def test_zookeeper_loses_all(self):
        """ZooKeeper loses its sessions, the election and the quorum record. The leader stays."""
        self.c.zk.kill9()
        shutil.rmtree(os.path.join(self.c.zk.data, "version-2"))
        self.c.zk.start()
        self.advertises_again()

    @extended
    def test_zookeeper_frozen_for_a_moment(self):
        """The others do not need it."""
        self.freeze(self.c.zk)
        self.progress(self.leader)
        self.thaw(self.c.zk)
        self.heals()
        self.assertTrue(self.leader.leads())
        for s in self.c.schedulers:
            self.assertFalse(self.said(s, "zookeeper-session state=lost"))

    def zookeeper_away(self):
        """For longer than the session timeout. The leader continues, and the followers still send clients to it."""
        for s in self.c.schedulers:
            wait_until(lambda s=s: self.said(s, "zookeeper-session state=lost"), DEADLINE_S, what="the session is lost")
        self.progress(self.leader)
        for s in self.followers:
            self.assertEqual(s.request("POST", "/api/v1/getTasksStatus", '{"query":{}}')[0], 307)

    def advertises_again(self):
        pattern = f"(?s)state=lost.*leader address=127.0.0.1:{self.leader.http_port}"
        for s in self.c.schedulers:
            wait_until(lambda s=s: self.said(s, pattern), DEADLINE_S, what="ZooKeeper names the leader")
        self.heals()
        self.assertTrue(self.leader.leads())

    @extended
    def test_zookeeper_frozen(self):
        self.freeze(self.c.zk)
        self.zookeeper_away()
        self.thaw(self.c.zk)
        self.advertises_again()

    @extended
    def test_zookeeper_killed(self):
        self.c.zk.kill9()
        self.zookeeper_away()
        self.c.zk.start()
        self.advertises_again()


class WithoutHeartbeatsTest(Faulty):
    FLAGS = [*FLAGS, "-fast_failover=false"]

    def test_leader_cut_off_from_peers(self):
        self.net.cut(*(w for other in self.names(self.followers) for w in both(self.leader.net_name, other)))
        self.ends(self.leader, 1, "writing to the log failed: timed out")
        self.another_leads()
        self.heals([self.leader])

    @extended
    def test_zookeeper_killed(self):
        """For longer than the session timeout. Nobody leads, and all schedulers say so."""
        self.c.zk.kill9()
        self.ends(self.leader, 0, "the ZooKeeper session was lost")
        for s in self.followers:
            wait_until(lambda s=s: s.request("GET", "/leaderhealth")[0] == 502, DEADLINE_S, what="nobody leads")
            self.assertEqual(s.request("POST", "/api/v1/getTasksStatus", '{"query":{}}')[0], 503)
            self.says_once(s, "zookeeper-session state=lost")
        self.c.zk.start()
        self.heals([self.leader])


class FiveTest(Faulty):
    SCHEDULERS = 5

    def test_two_die(self):
        dead = [self.leader, self.followers[0]]
        for s in dead:
            s.kill9()
        self.another_leads()
        self.heals(dead)

    def test_leader_in_the_minority(self):
        """The leader and one follower are on one side of the partition, three followers and ZooKeeper on the other."""
        here, there = self.names([self.leader, self.followers[0]]), self.names(self.followers[1:]) + ["zk"]
        self.net.cut(*(way for a in here for b in there for way in both(a, b)))
        self.assertIn(self.leader.popen.wait(DEADLINE_S), (0, 1))
        self.says_once(self.leader, "stopping status=")
        self.another_leads()
        wait_until(lambda: self.followers[0].request("POST", "/api/v1/getTasksStatus", '{"query":{}}')[0] == 503, DEADLINE_S,
                   what="the follower knows of no leader")
        self.heals([self.leader])


if __name__ == "__main__":
    unittest.main()
