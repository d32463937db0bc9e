"""TLS is turned on in a running cluster as docs/security.md says: two rolling restarts, while clients write."""
import contextlib
import http.client
import re
import ssl
import unittest

from certs import Authority
from checker import SEED, Roamer, World, check, check_one_writer
from cluster import Cluster, wait_until
from secured import DEADLINE_S, job, manual_block, run_job
from tiers import extended, in_ci

TIER = "full"

# The check needs every task that a client has seen, and a slow disk must not cause a failover.
FLAGS = ["-history_max_per_job_threshold=100000", "-native_log_write_timeout=60secs"]


class RolloutTest(unittest.TestCase):
    def setUp(self):
        print(f"SEED={SEED} BUILD=$BUILD python3 {__file__}", flush=True)
        self.c = self.enterContext(Cluster(agents=20, simulate=True, schedulers=3, session_ms=40000, flags=FLAGS,
                                           master_flags=["--allocation-interval=100ms"]))
        self.ca = Authority(self.c.dir, key="rsa")
        self.context = self.client(self.ca.issue("scheduler1", "IP:127.0.0.1"))
        self.world, self.probes = World(), []

    def client(self, pair):
        context = ssl.create_default_context(cafile=self.ca.cert)
        context.load_cert_chain(*pair)
        return context

    def variables(self):
        lines = manual_block("sh", 1).replace("/etc/aurora/tls", self.c.dir)
        return dict(re.findall(r"export (\w+)=(\S+)", lines))

    def run_probe(self):
        """The leader acknowledges a write, and the master launches its task."""
        self.probes.append(f"probe{len(self.probes)}")
        run_job(self.c, job(self.probes[-1], role="ops"))

    def restart_master(self, variables):
        leader = self.c.scheduler
        self.c.master.stop()
        wait_until(lambda: leader.var("framework_registered") == 0, DEADLINE_S, what="the leader notices")
        self.c.master.env, self.c.master.tls = variables, self.context
        self.c.master.start()
        self.run_probe()
        self.assertIs(self.c.leader(), leader)

    def restart_scheduler(self, s, variables):
        """While it is down, the quorum needs both of the others, whatever their settings."""
        leader = self.c.scheduler
        self.assertTrue(s.alive)
        self.assertEqual(s.stop(), 0)
        if s is leader:
            leader = self.c.leader()
        self.run_probe()

        s.env = {name: value for name, value in s.env.items() if "_SSL_" not in name} | variables
        s.start(active=False)
        self.c.wait_votes()
        self.run_probe()
        wait_until(lambda: self.probe_names(s) == set(self.probes), DEADLINE_S, what=f"{s.name} follows the log")
        self.assertIs(self.c.leader(), leader)

    def probe_names(self, s):
        response = s.rpc("getTasksWithoutConfigs?stale", query={"role": "ops"})
        tasks = response.get("result", {}).get("scheduleStatusResult", {}).get("tasks", [])
        return {t["assignedTask"]["task"]["job"]["name"] for t in tasks}

    def roll(self, variables, leader_first):
        """The two orders differ in which side of each connection changes first."""
        order = [self.c.master, *self.c.followers(), self.c.scheduler]
        for process in reversed(order) if leader_first else order:
            if process is self.c.master:
                self.restart_master(variables)
            else:
                self.restart_scheduler(process, variables)

    def served(self, context):
        """For the master and each scheduler, whether its libprocess port serves such a client."""
        def is_served(port, path):
            c = (http.client.HTTPSConnection("127.0.0.1", port, timeout=DEADLINE_S, context=context) if context
                 else http.client.HTTPConnection("127.0.0.1", port, timeout=DEADLINE_S))
            with contextlib.closing(c), contextlib.suppress(ssl.SSLError, ConnectionError):
                c.request("GET", path)
                return c.getresponse().status == 200
            return False
        return [is_served(self.c.master.port, "/health"),
                *(is_served(s.libprocess_port, "/metrics/snapshot") for s in self.c.schedulers)]

    def roll_out(self, leader_first):
        clients = [Roamer(i, self.c.schedulers, self.world, patience_s=DEADLINE_S) for i in range(2)]
        for client in clients:
            self.addCleanup(setattr, client, "stop", True)
            client.start()

        self.roll(self.variables() | {"LIBPROCESS_SSL_SUPPORT_DOWNGRADE": "true"}, leader_first)
        self.assertEqual([self.served(None), self.served(self.context)], [[True] * 4] * 2)
        self.roll(self.variables(), leader_first)
        stranger = self.client(Authority(self.c.dir, "other").issue("stranger"))
        self.assertEqual([self.served(c) for c in (self.context, None, stranger)], [[True] * 4, *[[False] * 4] * 2])

        leader = self.c.scheduler.name, self.c.scheduler.pid
        wait_until(lambda: leader in self.world.acknowledged or any(c.error for c in clients), DEADLINE_S,
                   what="the clients write to the last leader")
        for client in clients:
            client.stop = True
            client.join()
            self.assertIsNone(client.error)
        check(self, self.c, self.world)
        check_one_writer(self, self.world)
        self.assertEqual(self.probe_names(self.c.scheduler), set(self.probes))

    @extended
    def test_master_first(self):
        self.roll_out(leader_first=False)

    @in_ci
    def test_leader_first(self):
        self.roll_out(leader_first=True)


if __name__ == "__main__":
    unittest.main()
