"""Mesos's TLS (LIBPROCESS_SSL_*): three schedulers and the master check each other's certificates, and Python's ssl is the independent peer."""
import json
import os
import random
import re
import signal
import socket
import ssl
import threading
import unittest

from certs import Authority
from checker import SEED, Client, World, check
from cluster import Cluster, wait_until
from tiers import in_ci
from tree import ROOT

TIER = "full"

DEADLINE_S = 60
# What Mesos accepts unless LIBPROCESS_SSL_CIPHERS says otherwise. All of them need an RSA key.
MESOS_CIPHERS = "AES128-SHA:AES256-SHA:DHE-RSA-AES128-SHA:DHE-RSA-AES256-SHA"
REQUEST_BYTES = 1000  # enough for the first line of a request


def variables(cert, key, **more):
    return {f"LIBPROCESS_SSL_{name}": value for name, value in dict(ENABLED="true", CERT_FILE=cert, KEY_FILE=key, **more).items()}


def strict(ca, cert, key):
    return variables(cert, key, CA_FILE=ca.cert, REQUIRE_CLIENT_CERT="true", VERIFY_IPADD="true")


def as_mesos(context):
    context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers(MESOS_CIPHERS)
    return context


def client(ca, cert=None):
    context = ssl.create_default_context(cafile=ca.cert)
    if cert:
        context.load_cert_chain(*cert)
    return context


class GroupTest(unittest.TestCase):
    """Everybody needs a certificate. The tests share a cluster."""

    @classmethod
    def setUpClass(cls):
        print(f"SEED={SEED} BUILD=$BUILD python3 {__file__}", flush=True)
        cls.c = Cluster(agents=20, simulate=True, schedulers=3, start=False, flags=["-history_max_per_job_threshold=100000"])
        cls.addClassCleanup(cls.c.close)
        cls.ca, cls.other_ca = Authority(cls.c.dir, key="rsa"), Authority(cls.c.dir, "other")
        cls.own = cls.ca.issue("own")
        cls.c.master.env = strict(cls.ca, *cls.own)
        cls.c.master.tls = client(cls.ca, cls.own)
        for i, s in enumerate(cls.c.schedulers):
            s.env.update(strict(cls.ca, *cls.ca.issue(f"scheduler{i}")))
        cls.c.start()

    def test_failover_under_load(self):
        world, rng = World(), random.Random(SEED)
        for _ in range(2):
            world.round += 1
            clients, dead = [Client(i, self.c.scheduler.http_port, world, may_be_deposed=True) for i in range(3)], self.c.scheduler
            for k in clients:
                k.start()
            threading.Event().wait(rng.uniform(0.3, 0.8))
            dead.kill9()
            for k in clients:
                k.join(DEADLINE_S)
                self.assertIsNone(k.error)
            self.assertIsNot(self.c.leader(), dead)
            check(self, self.c, world)
            dead.start(active=False)
            self.c.wait_votes()
        self.assertTrue(any(j.created == "told" for _, j in world.jobs.values()))

    def ask(self, scheduler, context):
        """GET /metrics/snapshot on its libprocess port."""
        with socket.create_connection(("127.0.0.1", scheduler.libprocess_port), timeout=DEADLINE_S) as plain:
            with context.wrap_socket(plain, server_hostname="127.0.0.1") as s:
                s.sendall(b"GET /metrics/snapshot HTTP/1.1\r\nConnection: close\r\n\r\n")
                return s.getpeercert()["serialNumber"], b"".join(iter(lambda: s.recv(65536), b""))

    def test_independent_client(self):
        s = self.c.scheduler
        for context in (client(self.ca, self.own), as_mesos(client(self.ca, self.own))):
            self.assertIn(b'"log/recovered":1.0', self.ask(s, context)[1])
        with self.assertRaises(ssl.SSLError):
            self.ask(s, client(self.ca))
        with self.assertRaises(ssl.SSLError):
            self.ask(s, client(self.ca, self.other_ca.issue("stranger")))
        wait_until(lambda: "tls-refused peer=127.0.0.1:" in s.log, DEADLINE_S, what="the log says why")
        with socket.create_connection(("127.0.0.1", s.libprocess_port), timeout=DEADLINE_S) as plain:
            plain.sendall(b"GET /metrics/snapshot HTTP/1.1\r\n\r\n")
            self.assertNotIn(b"log/recovered", plain.recv(REQUEST_BYTES))

    def hang_up(self, scheduler, expected):
        before = scheduler.log.count(expected)
        os.kill(scheduler.pid, signal.SIGHUP)
        wait_until(lambda: scheduler.log.count(expected) > before, DEADLINE_S, what=expected)

    def test_renewal(self):
        s = self.c.followers()[0]
        name = f"scheduler{self.c.schedulers.index(s)}"
        old = self.ask(s, client(self.ca, self.own))[0]
        cert, _ = self.ca.issue(name)
        self.hang_up(s, f"reloaded file={cert}")
        new = self.ask(s, client(self.ca, self.own))[0]
        self.assertNotEqual(new, old)
        with open(cert, "w", encoding="utf-8") as f:
            f.write("nonsense")
        self.hang_up(s, f"ERROR reload-failed file={cert}")
        self.assertEqual(self.ask(s, client(self.ca, self.own))[0], new)
        self.ca.issue(name)  # for its next start


class MasterTest(unittest.TestCase):
    """A single scheduler, and masters of other kinds."""

    def cluster(self, **more):
        c = Cluster(start=False, **more)
        self.addCleanup(c.close)
        self.ca = Authority(c.dir, key="rsa")
        self.own = self.ca.issue("own")
        return c

    def output(self, c):
        """Runs a job and returns what it writes, which the scheduler reads from the agent."""
        key = {"role": "www", "environment": "prod", "name": "web"}
        config = {"job": key, "owner": {"user": "www"}, "resources": [{"numCpus": 0.1}, {"ramMb": 16}, {"diskMb": 16}],
                  "executorConfig": {"name": "CommandExecutor", "data": "echo hello; exec sleep 1000"}}
        c.rpc("createJob", description={"key": key, "owner": {"user": "www"}, "instanceCount": 1, "taskConfig": config})
        c.wait_statuses(["RUNNING"])
        path = f"/api/v1/output?file=stdout&task={c.tasks()[0]['assignedTask']['taskId']}"
        return wait_until(lambda: json.loads(c.scheduler.request("GET", path)[2]).get("data"), DEADLINE_S, what="output")

    def test_output(self):
        c = self.cluster()
        c.master.env = variables(*self.own)
        c.master.tls = client(self.ca)
        c.scheduler.env.update(variables(*self.own, CA_FILE=self.ca.cert, VERIFY_SERVER_CERT="true"))
        c.start()
        self.assertEqual(self.output(c), "hello\n")

    def test_transition(self):
        """The scheduler has TLS already, and its master has not."""
        c = self.cluster()
        c.scheduler.env.update(variables(*self.own, SUPPORT_DOWNGRADE="true"))
        c.start()
        self.assertEqual(self.output(c), "hello\n")

    def test_wrong_authority(self):
        """Whichever side refuses the other's certificate, the scheduler's log says why."""
        c = self.cluster()
        own = strict(self.ca, *self.own)
        stranger = variables(*Authority(c.dir, "other", key="rsa").issue("stranger"))
        c.master.tls = client(self.ca, self.own)
        c.master.tls.check_hostname, c.master.tls.verify_mode = False, ssl.CERT_NONE
        rows = ((stranger, own, 'WARN tls-refused peer={} reason="unable to get local issuer certificate"'),
                # With TLS 1.3, a client learns of the refusal when its side is already open.
                (own, dict(own, **stranger), 'libprocess-disconnected peer={} error="tlsv1 alert unknown ca"'))
        for c.master.env, env, line in rows:
            c.scheduler.env.update(env)
            c.master.start()
            c.scheduler.start(active=False)
            line = line.format(f"127.0.0.1:{c.master.port}")
            wait_until(lambda line=line: line in c.scheduler.log, DEADLINE_S, what=line)
            self.assertEqual(c.scheduler.var("framework_registered"), 0)
            c.scheduler.kill9()
            c.master.stop()

    def test_a_master_that_cannot_connect_back(self):
        """The master accepts any client, and rejects the name in the scheduler's certificate when it connects."""
        c = self.cluster()
        c.master.env = variables(*self.own, CA_FILE=self.ca.cert, VERIFY_SERVER_CERT="true", VERIFY_IPADD="true")
        c.master.tls = client(self.ca)
        c.scheduler.env.update(variables(*self.ca.issue("misnamed", "DNS:other.test")))
        c.master.start()
        c.scheduler.start(active=False)
        wait_until(lambda: "WARN mesos-silent " in c.scheduler.log, DEADLINE_S, what="the warning")
        with open(f"{ROOT}/docs/reference/access.md") as page:
            self.assertIn(re.search(r"\| `(.*)` \| The master cannot connect", page.read())[1], c.scheduler.log)
        self.assertIn("mismatch", c.master.log)

    @in_ci
    def test_as_mesos_is_configured(self):
        """A server with the versions and ciphers of Mesos hears from the scheduler."""
        c = self.cluster()
        context = as_mesos(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
        context.load_cert_chain(*self.own)
        context.load_verify_locations(self.ca.cert)
        context.verify_mode = ssl.CERT_REQUIRED
        with socket.create_server(("127.0.0.1", c.master.port)) as server:
            server.settimeout(DEADLINE_S)
            c.scheduler.env.update(strict(self.ca, *self.own))
            c.scheduler.spawn()
            with context.wrap_socket(server.accept()[0], server_side=True) as s:
                self.assertRegex(s.recv(REQUEST_BYTES), rb"^POST /master/mesos\.\S+ HTTP/1\.1\r\nUser-Agent: libprocess/")

    def test_wrong_settings(self):
        c = self.cluster()
        c.scheduler.env.update(variables(self.own[0], "/nonexistent"))
        c.scheduler.spawn()
        self.assertEqual(c.scheduler.popen.wait(DEADLINE_S), 1)
        self.assertIn("cannot use the key /nonexistent: No such file or directory", c.scheduler.log)


if __name__ == "__main__":
    unittest.main()
