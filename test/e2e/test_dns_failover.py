"""DNS in a group: every scheduler answers, through a failover, unless its state may be out of date."""
import contextlib
import json
import os
import signal
import socket
import unittest

from cluster import Cluster, free_port, wait_until
from dns_client import ask_quickly, query_bytes, summary
from network import Network
from tiers import extended, quick

TIER = "full"

DEADLINE_S = 90
FOUND, UNKNOWN = ("NOERROR", 2), ("SERVFAIL", 0)


class Group(unittest.TestCase):
    def start(self, *flags):
        self.net = Network()
        self.addCleanup(self.net.close)
        self.c = self.enterContext(Cluster(agents=2, simulate=True, schedulers=3, net=self.net, start=False,
                                           flags=flags, session_ms=30000, master_flags=["--agent-hostname=10.0.0.%d"]))
        self.ports = {s: free_port() for s in self.c.schedulers}
        for s, port in self.ports.items():
            s.argv.append(f"-dns_port={port}")
        self.c.start()
        self.deploy("web", self.c.schedulers)

    def ask(self, scheduler, name):
        return ask_quickly(self.ports[scheduler], f"{name}.prod.www.aurora")

    def deploy(self, name, schedulers):
        job = {"job": f"www/prod/{name}", "command": "sleep 600", "instances": 2, "where": {"per host": 1}}
        self.assertEqual(200, self.c.scheduler.request("POST", "/api/v1/applyJob", json.dumps(job))[0])
        wait_until(lambda: all(self.ask(s, name) == FOUND for s in schedulers), DEADLINE_S, what=f"{name} resolves")

    def assert_silent_until_current(self, scheduler, name):
        seen = set()
        wait_until(lambda: seen.add(self.ask(scheduler, name)) or FOUND in seen, DEADLINE_S, pause=0.002)
        self.assertLessEqual(seen, {UNKNOWN, FOUND})

    def cut_off(self, scheduler):
        others = [s.net_name for s in self.c.schedulers if s is not scheduler]
        self.net.cut(*((scheduler.net_name, o) for o in others), *((o, scheduler.net_name) for o in others))

    def check_a_standby_that_falls_behind(self):
        standby, other = self.c.followers()
        self.cut_off(standby)
        wait_until(lambda: self.ask(standby, "web") == UNKNOWN, DEADLINE_S, what="the standby stops answering")
        self.deploy("second", [self.c.scheduler, other])
        self.assertEqual(UNKNOWN, self.ask(standby, "second"))
        self.assertEqual(0, standby.var("dns_answering"))
        self.net.heal(reset=True)
        self.assert_silent_until_current(standby, "second")

        standby.kill9()
        self.deploy("third", [self.c.scheduler, other])
        standby.spawn()
        self.assert_silent_until_current(standby, "third")

    @quick
    def test_with_heartbeats(self):
        self.start()
        self.check_a_standby_that_falls_behind()

        # Without ZooKeeper no successor is elected, so this failover outlasts the limit on staleness on any machine.
        survivors = self.c.followers()
        self.net.cut(*((s.net_name, "zk") for s in survivors))
        frozen = self.c.scheduler
        os.kill(frozen.pid, signal.SIGSTOP)
        seen = set()
        with self.assertRaises(AssertionError):
            wait_until(lambda: seen.update(self.ask(s, "web") for s in survivors), 4)
        self.net.heal()
        wait_until(lambda: seen.update(self.ask(s, "web") for s in survivors) or any(s.leads() for s in survivors),
                   DEADLINE_S)
        self.assertEqual({FOUND}, seen)

        # The old leader wakes up with a query waiting for a job that it has never heard of.
        self.c.scheduler = next(s for s in survivors if s.leads())
        self.deploy("fourth", survivors)
        frozen.popen.allow_exit()
        with socket.socket(type=socket.SOCK_DGRAM) as s:
            s.sendto(query_bytes("fourth.prod.www.aurora"), ("127.0.0.1", self.ports[frozen]))
            os.kill(frozen.pid, signal.SIGCONT)
            frozen.popen.wait(DEADLINE_S)
            with contextlib.suppress(BlockingIOError):  # it may exit first
                self.assertEqual(UNKNOWN, summary(s.recv(512, socket.MSG_DONTWAIT))[1:])

    @extended
    def test_without_heartbeats(self):
        self.start("-fast_failover=false")
        self.check_a_standby_that_falls_behind()


if __name__ == "__main__":
    unittest.main()
