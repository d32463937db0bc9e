"""Failover by heartbeats, on real processes in network namespaces (test/lib/lab.py).

These tests check what happens, not how fast; `make bench ONLY=failover` measures that.
"""
import json
import os
import signal
import subprocess
import time
import unittest

from cluster import Cluster, wait_until
from command_line import run_aurora
from lab import DEADLINE_S, ELECTION, Lab, service
from tiers import extended, quick

TIER = "full"

BUILD = os.path.abspath(os.environ["BUILD"])


def until(condition, what):
    return wait_until(condition, DEADLINE_S, pause=0.1, what=what)


class InLab(unittest.TestCase):
    """The tests of a class share a supervised group under load. After each, nothing is lost and no read was stale."""
    FLAGS = ()
    ZOOKEEPERS = 1

    @classmethod
    def setUpClass(cls):
        cls.lab = cls.enterClassContext(Lab(BUILD, zookeepers=cls.ZOOKEEPERS, flags=cls.FLAGS))
        cls.lab.start()
        cls.lab.supervise(delay_s=0.2)
        cls.lab.load(seconds=20)

    def setUp(self):
        self.lab.repair()
        self.leader = self.lab.settle()
        self.lab.progress()
        self.standbys, self.exits = self.lab.others(self.leader), len(self.lab.exits)

    def tearDown(self):
        self.lab.repair()
        self.lab.progress()
        self.lab.check()

    def assert_undisturbed(self, writes=3):
        self.lab.progress(writes)
        self.assertEqual(self.lab.exits[self.exits:], [])
        self.assertIs(self.lab.leader(), self.leader)

    def znodes(self, prefix):
        """Host and session of those that begin with the prefix."""
        return [(json.loads(data)["serviceEndpoint"]["host"], session) for data, session in self.lab.znodes(prefix)]

    def advertised(self, scheduler):
        """Waits until ZooKeeper names only this scheduler. Returns its session."""
        until(lambda: [host for host, _ in self.znodes("member_")] == [scheduler.ip], "the leader is advertised")
        return self.znodes("member_")[0][1]


class LeaderTest(InLab):
    FLAGS = ("-zk_session_timeout=40secs",)

    def assert_replaced_within_its_session(self, fault):
        session = self.advertised(self.leader)
        fault()
        self.advertised(self.lab.leader(self.standbys))
        self.assertIn((self.leader.ip, session), self.znodes("http_"))
        self.lab.progress()

    @quick
    def test_killed(self):
        self.assert_replaced_within_its_session(self.leader.end)

    def test_power_loss(self):
        self.assert_replaced_within_its_session(self.leader.power_off)

    @extended
    def test_a_firewall_makes_a_live_leader_look_dead(self):
        self.assert_replaced_within_its_session(
            lambda: self.lab.cut(self.leader, *self.standbys, *self.lab.zookeepers, action="reject with tcp reset"))

    def test_a_deposed_leader_that_hears_no_news_serves_no_read(self):
        self.assert_replaced_within_its_session(self.leader.freeze)
        self.lab.cut(self.leader, *self.standbys, *self.lab.zookeepers)
        self.leader.thaw()
        self.assertFalse(self.leader.leads())
        self.assertIsNone(self.leader.has(self.lab.acknowledged[-1][1], seconds=1))

    def test_one_standby_cannot_depose_it(self):
        self.lab.cut(self.leader, self.standbys[0])
        until(lambda: self.standbys[0].page("/replica")["reachable"] == 2, "the standby misses the leader")
        self.assert_undisturbed(10)

    def test_a_standby_that_is_cut_off_says_so_and_is_passed_over(self):
        cut = until(lambda: self.lab.line()[1:], "a standby stands")[0]
        self.lab.cut(cut, *self.lab.others(cut))
        until(lambda: not cut.var("log_quorum_reachable"), "the standby notices")
        replica = cut.page("/replica")
        self.assertEqual((replica["reachesQuorum"], replica["reachable"]), (False, 1))
        self.assertGreater(min(replica["lag"], cut.var("log_follower_lag_positions")), 0)
        until(lambda: [r["address"] for r in self.leader.page("/api/v1/cluster")["replicas"] if not r["reachable"]]
              == [f"{cut.ip}:8083"], "the cluster page shows it")

        self.leader.end(signal.SIGTERM)
        self.leader.restart()
        self.assertIsNot(self.lab.leader(), cut)
        self.assertNotIn(cut, self.lab.line())

    def test_a_standby_does_not_answer_a_pulse(self):
        key = {"job": service("web", 1)["key"], "id": "1"}
        self.assertEqual(self.standbys[0].rpc("pulseJobUpdate", key=key)["responseCode"], "ERROR_TRANSIENT")


class EnsembleTest(InLab):
    FLAGS = ("-zk_session_timeout=40secs",)
    ZOOKEEPERS = 3

    @extended
    def test_the_successor_loses_its_zookeeper_server_together_with_the_leader(self):
        """ZooKeeper's client would take more than 13 seconds to notice."""
        for s in self.standbys:
            connections = subprocess.check_output([*s.net.prefix, "ss", "-tn", "state", "established"], text=True)
            self.lab.cut(s, next(z for z in self.lab.zookeepers if f"{z.ip}:{z.port}" in connections))
        self.leader.power_off()
        wait_until(lambda: any(s.leads() for s in self.standbys), 12, what="a standby leads")


class SlowDiskTest(InLab):
    FLAGS = ("-native_log_write_timeout=1secs", "-native_log_read_timeout=2secs")

    @extended
    def test_syncs_that_outlast_the_write_timeout(self):
        for s in self.lab.schedulers:
            s.delay_syncs(1100)
        self.assert_undisturbed(5)

    @extended
    def test_a_pause_of_all_in_the_middle_of_a_write(self):
        for s in self.lab.schedulers:
            s.delay_syncs(200)
        for _ in range(2):
            until(lambda: self.leader.var("pipeline_held_commands"), "a write is under way")
            self.leader.freeze()
            time.sleep(0.5)  # the responses arrive
            for s in self.standbys:
                s.freeze()
            time.sleep(1.5)
            for s in self.leader, *self.standbys:
                s.thaw()
            self.assert_undisturbed()


class ZooKeeperTest(InLab):
    FLAGS = ("-zk_session_timeout=4secs",)

    def aurora(self, *words):
        with open(f"{self.lab.dir}/clusters.json", "w") as f:
            json.dump([{"name": "test", "zk": self.lab.zookeepers[0].ip, "scheduler_zk_path": ELECTION}], f)
        env = {"HOME": self.lab.dir, "AURORA_CONFIG_ROOT": self.lab.dir}
        run_aurora(*words, env=env, build=BUILD, timeout=DEADLINE_S)

    @extended
    def test_both_standbys_lose_their_sessions(self):
        self.lab.cut(self.lab.zookeepers[0], *self.standbys)
        until(lambda: self.lab.line() == [self.leader], "their sessions expire")
        self.assert_undisturbed(10)

    def test_the_client_finds_a_newer_leader_without_zookeeper(self):
        self.advertised(self.leader)
        until(lambda: len(dict(self.znodes("http_"))) == 3, "all schedulers are registered")
        self.aurora("quota", "get", "test/www-data")
        self.leader.end()
        self.lab.leader(self.standbys)
        self.lab.zookeepers[0].freeze()
        self.aurora("quota", "get", "test/www-data")

    def test_the_flag_of_one_scheduler_turns_it_off_for_all(self):
        def restart(command, fast):
            odd.end(signal.SIGTERM)
            odd.command = command
            odd.restart()
            until(lambda: all(s.page("/replica").get("fastFailover") is fast for s in self.lab.schedulers), "all agree")
        odd = self.standbys[0]
        command = odd.command
        for fast in False, True, False:
            restart([*command, f"-fast_failover={str(fast).lower()}"], fast)
            self.assert_undisturbed()

        session = self.advertised(self.leader)
        self.leader.end()
        self.lab.leader(self.standbys)
        self.assertNotIn((self.leader.ip, session), self.znodes("http_"))
        self.leader.restart()
        restart(command, True)


class MesosTest(InLab):
    @extended
    def test_leadership_moves_only_to_a_scheduler_that_reaches_the_master(self):
        self.lab.cut(self.lab.master, *self.lab.schedulers)
        until(lambda: self.leader.var("framework_registered") == 0, "the leader notices")
        noticed = time.monotonic()
        while time.monotonic() < noticed + 5:
            self.assert_undisturbed()

        last = self.lab.line()[-1]
        self.lab.heal(self.lab.master, last)
        self.lab.leader([last])
        until(lambda: self.lab.exits[self.exits:], "the old leader exits")
        self.assertEqual(self.lab.exits[self.exits:], [(self.leader.name, 0)])
        self.assertEqual(last.rpc("createJob", description=service("web", 1))["responseCode"], "OK")
        until(lambda: last.var("task_store_RUNNING") == 1, "the job runs")

    @extended
    def test_a_slow_master_is_not_flooded(self):
        self.lab.master.freeze()
        self.leader.end()
        successor = until(lambda: next((s for s in self.standbys if s.var("mesos_scheduler_subscription_attempts")), 0),
                          "a successor subscribes")
        mark = len(successor.log)
        until(lambda: successor.var("mesos_scheduler_subscription_attempts") >= 3, "it retries")
        self.assertNotIn("to=DETACHED", successor.log[mark:])

    def test_a_rebooted_master(self):
        before = self.leader.log.count("mesos-registered")
        self.lab.master.power_off()
        self.lab.master.restart()
        wait_until(lambda: self.leader.log.count("mesos-registered") > before, 30, what="the leader registers again")
        self.assert_undisturbed()

    @extended
    def test_a_framework_that_is_torn_down(self):
        self.lab.tear_down_framework()
        wait_until(lambda: "mesos-framework-removed" in self.leader.log, 30, what="the leader notices")
        until(lambda: self.leader.var("framework_registered") == 1, "it registers a new framework")
        self.assert_undisturbed()


class AddressTest(unittest.TestCase):
    def test_a_redirect_to_an_ipv6_address(self):
        with Cluster(schedulers=3, simulate=True, session_ms=15000, flags=["-hostname=::1"]) as c:
            location = c.followers()[0].request("GET", "/quotas")[1]["Location"]
            self.assertEqual(location, f"http://[::1]:{c.scheduler.http_port}/quotas")


if __name__ == "__main__":
    unittest.main()
