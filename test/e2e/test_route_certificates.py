"""Certificates of routes, with real edges, lego and Pebble. platform_certificates has the schedule on virtual time."""
import base64
import contextlib
import http.client
import http.server
import json
import os
import signal
import socket
import ssl
import subprocess
import threading
import time
import unittest
from pathlib import Path

from certs import Authority, openssl
from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from edges import Edge, SteadyRequests, web_job
from pebble import Pebble
from private_network import enter_private_network
from secured import USERS, login, require_logins
from tiers import extended

TIER = "ci"

JOB = "www-data/prod/shop"
SHOP, NEW, ELSEWHERE, UNKNOWN = (f"{name}.example.com" for name in ("shop", "new", "elsewhere", "unknown"))
LONG = ".".join(["x" * 59] * 4) + ".example.com"
OTHER_MACHINE = "10.9.0.1"


def setUpModule():
    enter_private_network([f"127.0.0.1 {SHOP} {NEW} {LONG}", f"127.0.0.9 {ELSEWHERE}"], [OTHER_MACHINE])


def new_key():
    return base64.b64encode(os.urandom(32)).decode()


def serial(edge, host, tls):
    with contextlib.closing(edge.connect(host, tls)) as connection:
        return connection.sock.getpeercert()["serialNumber"]


class Case(unittest.TestCase):
    def prepare(self, edges=1, has_key=True, **options):
        self.c = self.enterContext(Cluster(start=False, **options))
        self.key, self.key_file, self.temporary = new_key(), Path(self.c.dir, "secrets.key"), Path(self.c.dir, "tmp")
        self.key_file.write_text(self.key)
        self.temporary.mkdir()
        self.configure([f"-secrets_key_file={self.key_file}"] if has_key else [], TMPDIR=str(self.temporary))
        self.edges = [self.new_edge(f"edge{i}") for i in range(edges)]

    def configure(self, flags, **env):
        names = {flag.partition("=")[0] for flag in flags}
        for s in self.c.schedulers:
            s.argv = [word for word in s.argv if word.partition("=")[0] not in names] + flags
            s.env = s.env | env

    def new_edge(self, name):
        return Edge(self.c.dir, [f"http://127.0.0.1:{s.http_port}" for s in self.c.schedulers], name)

    def use_pebble(self, name="pebble", **options):
        self.pebble = Pebble(self.c.dir, name)
        self.tls = self.pebble.start(self.edges[-1].http_port, **options)
        self.addCleanup(self.pebble.stop)
        self.configure(self.pebble.flags, **self.pebble.client_env)

    def start(self):
        self.c.start()
        for edge in self.edges:
            self.enterContext(edge)
        if len(self.c.schedulers) > 1:
            wait_until(lambda: self.c.scheduler.replica()["features"], what="the group has agreed on its features")

    def restart(self):
        self.c.scheduler.stop()
        self.c.scheduler.start()

    def aurora(self, *words, **options):
        return run_aurora(*words, env=client_env(self.c.leader().http_port), **options)

    def run_job(self, *routes):
        return self.aurora("job", "run", "-", job=web_job(JOB, routes))

    def wait_served(self, host, other_than=None, edges=None):
        """Within a minute, all edges have the same valid certificate. Returns its serial number."""
        def common():
            serials = {serial(edge, host, self.tls) for edge in edges or self.edges}
            return len(serials) == 1 and other_than not in serials and serials.pop()
        return wait_until(common, 60, 0.2, f"a certificate for {host}")

    def status(self, host):
        routes = json.loads(self.aurora("route", "list", "--json").stdout)["routes"]
        return next(r["certificate"] for r in routes if r["route"]["host"] == host)

    def wait_error(self, host, text):
        with contextlib.suppress(AssertionError):
            wait_until(lambda: text in self.status(host).get("error", ""), pause=0.2)
        self.assertIn(text, self.status(host).get("error", ""))

    def problems(self):
        found = self.c.leader().rpc("getClusterStatus")["result"]["clusterStatusResult"]["problems"]
        return {p["kind"]: p["reason"] for p in found}

    def trust_own_ca(self):
        self.tls = ssl.create_default_context(cadata=wait_until(lambda: self.aurora("route", "ca", status=None).stdout))
        self.tls.verify_flags |= ssl.VERIFY_X509_STRICT


class Ordered(Case):
    def test_one_order_serves_two_edges(self):
        self.prepare(edges=2)
        self.use_pebble()
        self.start()
        self.assertNotIn("own CA", self.run_job(UNKNOWN, SHOP).stderr)
        self.wait_served(SHOP)
        for edge in self.edges:
            edge.wait_for(SHOP, 200, tls=self.tls)

        reason = wait_until(lambda: self.problems().get("certificate_failing"))
        self.assertIn(f"{UNKNOWN}: The CA cannot connect to the host. Its DNS records must point to the edges", reason)
        listed = self.aurora("route", "list")
        self.assertRegex(listed.stdout, rf"{SHOP} .* until 2\d\d\d-\d\d-\d\d")
        self.assertIn(reason, listed.stderr)
        self.assertEqual(self.pebble.log.count("Issued certificate"), 1)

    @extended
    def test_no_request_fails_in_renewals_and_a_failover(self):
        self.prepare(edges=2, schedulers=3)
        self.use_pebble(life_s=60)
        self.start()
        self.run_job(SHOP)
        first = self.wait_served(SHOP)
        with SteadyRequests(self.edges[0], SHOP, self.tls), SteadyRequests(self.edges[1], SHOP, self.tls):
            second = self.wait_served(SHOP, other_than=first)
            self.c.leader().kill9()
            self.wait_served(SHOP, other_than=second)
            self.assertEqual(self.pebble.orders, 3)
            self.run_job(SHOP, NEW)
            self.wait_served(NEW)

        for s in self.c.schedulers:
            s.stop()
        self.edges[0].stop()
        self.edges[0].start()
        self.assertEqual(self.edges[0].get(NEW, tls=self.tls).status, 200)
        self.assertEqual(self.pebble.log.count("accounts in memory"), 1)
        self.assertEqual(list(self.temporary.iterdir()), [])

    @extended
    def test_it_outlives_its_job_a_new_key_and_a_restore(self):
        self.prepare()
        self.use_pebble()
        self.start()
        self.run_job(LONG)
        first = self.wait_served(LONG)
        [stored] = self.edges[0].state.glob("certificates/*.pem")
        part_of_key = stored.read_bytes().splitlines()[-3]
        self.aurora("job", "killall", "--no-batching", JOB)
        self.aurora("job", "forget", JOB)
        wait_until(lambda: not stored.exists())

        key = new_key()
        self.key_file.write_text(f"{key}\n{self.key}")
        self.restart()
        self.assertIn("Encrypted 2 secrets", self.aurora("secret", "reencrypt", program="aurora_admin").stdout)
        self.key_file.write_text(key)
        self.c.rpc("performBackup")
        backup = max(self.c.rpc("listBackups")["result"]["listBackupsResult"]["backups"])
        self.assertIn("ciphertext of 2 stored secrets", str(self.c.rpc("stageRecovery", backupId=backup)))
        self.c.rpc("commitRecovery")
        self.c.scheduler.popen.wait(60)
        self.c.scheduler.start()

        self.run_job(LONG)
        self.assertEqual((self.wait_served(LONG), self.pebble.orders), (first, 1))
        wait_until(stored.exists)
        files = [path for path in Path(self.c.dir).rglob("*") if path.is_file()]
        self.assertEqual([path for path in files if part_of_key in path.read_bytes()], [stored])

    @extended
    def test_a_lost_key_takes_no_site_down(self):
        self.prepare()
        self.use_pebble()
        self.start()
        self.run_job(SHOP)
        first = self.wait_served(SHOP)
        with SteadyRequests(self.edges[0], SHOP, self.tls):
            self.key_file.write_text(new_key())
            self.restart()
            self.wait_error(SHOP, "cannot be decrypted")
            wait_until(lambda: self.problems().keys() >= {"certificate_failing", "secrets_unreadable"})
            self.aurora("route", "renew", JOB, SHOP)
            self.wait_served(SHOP, other_than=first)
        wait_until(lambda: not self.problems())

    @extended
    def test_from_the_own_ca_over_staging_to_production(self):
        self.prepare()
        self.start()
        self.run_job(SHOP)
        self.trust_own_ca()
        self.wait_served(SHOP)
        for name in ("staging", "production"):
            self.use_pebble(name)
            self.restart()
            self.wait_served(SHOP)

    @extended
    def test_a_host_is_served_before_its_dns_record_changes_and_certified_soon_after(self):
        hosts = Path("/etc/hosts")
        self.addCleanup(hosts.write_text, hosts.read_text())
        self.prepare()
        self.use_pebble()
        self.start()
        self.run_job(ELSEWHERE)
        self.wait_error(ELSEWHERE, "CA")
        self.edges[0].wait_for(ELSEWHERE, b"1")

        # After the second failure, the pause is five minutes.
        self.aurora("route", "renew", JOB, ELSEWHERE)
        wait_until(lambda: self.c.scheduler.log.count("certificate-failed") >= 2)
        self.assertGreater(self.status(ELSEWHERE)["nextOrderMs"] / 1000, time.time() + 200)
        orders = self.pebble.orders
        hosts.write_text(hosts.read_text().replace("127.0.0.9", "127.0.0.1"))
        self.wait_served(ELSEWHERE)
        self.edges[0].wait_for(ELSEWHERE, 301)
        self.assertEqual(orders + 1, self.pebble.orders)

    @extended
    def test_causes_in_plain_words(self):
        self.prepare()
        self.use_pebble()
        other = http.server.HTTPServer(("127.0.0.9", self.edges[0].http_port), http.server.BaseHTTPRequestHandler)
        threading.Thread(target=self.enterContext(other).serve_forever, daemon=True).start()
        self.addCleanup(other.shutdown)
        self.configure([], PATH="/nowhere")
        self.start()
        self.run_job(ELSEWHERE)
        self.wait_error(ELSEWHERE, "cannot run lego, which must be installed")

        self.configure([], PATH=os.environ["PATH"])
        self.restart()
        self.aurora("route", "renew", JOB, ELSEWHERE)
        self.wait_error(ELSEWHERE, "has reached another server than an edge")

        self.pebble.stop()
        self.aurora("route", "renew", JOB, ELSEWHERE)
        self.wait_error(ELSEWHERE, "cannot reach the CA")

        # A CA that never responds does not delay a shutdown.
        silent = self.enterContext(socket.create_server(("127.0.0.1", self.pebble.port)))
        silent.settimeout(60)
        self.aurora("route", "renew", JOB, ELSEWHERE)
        self.enterContext(silent.accept()[0])
        self.c.scheduler.popen.send_signal(signal.SIGTERM)
        self.assertEqual((self.c.scheduler.popen.wait(60), list(self.temporary.iterdir())), (0, []))

    @extended
    def test_wrong_flags(self):
        self.prepare(has_key=False)
        local = "-acme_directory=https://127.0.0.1:1/dir"
        for flags, text in (([local, "-acme_email=ops@example.com"], "needs -secrets_key_file"),
                            ([local, "-acme_email=../ops@example.com"], "must be one address"),
                            (["-acme_directory=http://127.0.0.1:1/"], "must be an https:// URL"),
                            (["-trusted_edges=edge1"], "not an address")):
            argv = self.c.scheduler.argv + flags
            done = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(text, done.stderr)


@extended
class NotOrdered(Case):
    def test_the_own_ca_without_any_flag(self):
        self.prepare(has_key=False)
        self.start()
        self.assertRegex(self.run_job(SHOP, LONG).stderr, "own CA.*each leader makes a new one")
        self.trust_own_ca()
        self.wait_served(LONG)
        first = self.wait_served(SHOP)

        self.restart()
        self.trust_own_ca()
        self.wait_served(SHOP, other_than=first)
        self.assertEqual(self.problems(), {})

    def test_a_new_edge_gets_hundreds_of_certificates(self):
        self.prepare(edges=0, simulate=True)
        self.start()
        hosts = [f"h{i}.example.com" for i in range(450)]
        for at in range(0, len(hosts), 15):
            response = self.c.rpc("applyJob", **web_job(f"{JOB}{at}", hosts[at:at + 15]))
            self.assertEqual(response["responseCode"], "OK", response)
        self.trust_own_ca()
        self.restart()
        edge = self.enterContext(self.new_edge("late"))
        self.assertEqual(len({self.wait_served(host, edges=[edge]) for host in hosts}), len(hosts))

    def test_no_task_gets_the_key_of_a_route(self):
        self.prepare()
        self.start()
        ca = Authority(self.c.dir)
        self.tls = ssl.create_default_context(cafile=ca.cert)
        pem = "".join(Path(path).read_text() for path in ca.issue("own", "DNS:*.example.com"))
        self.aurora("secret", "set", "www-data/tls", input=pem)
        self.run_job({"host": SHOP, "certificate": {"secret": "tls"}})
        self.wait_served(SHOP)

        reader = {"job": "www-data/test/reader", "service": False, "command": "cat key",
                  "files": {"key": {"template": True, "text": "%secret:tls%"}}}
        self.aurora("job", "run", "--detach", "--even-if-blocked", "-", job=reader)
        reason = f"is the certificate of {SHOP}"
        wait_until(lambda: reason in self.aurora("job", "status", reader["job"]).stdout, pause=0.2)
        self.assertEqual([t["status"] for t in self.c.tasks(jobName="reader")], ["PENDING"])

        # A secret of its environment has only the same name.
        self.aurora("secret", "set", "www-data/test/tls", input="barley")
        wait_until(lambda: self.c.tasks(jobName="reader", statuses=["FINISHED"]))

    def test_a_secret_replaces_the_certificate_only_if_it_is_usable(self):
        self.prepare()
        self.start()
        ca = Authority(self.c.dir)
        self.tls = ssl.create_default_context(cafile=ca.cert)

        def issue(names="DNS:*.example.com", **options):
            return [Path(path).read_text() for path in ca.issue("own", names, **options)]

        def set_secret(text, *options):
            self.aurora("secret", "set", *options, "www-data/tls", input=text)

        routes = [{"host": host, "certificate": {"secret": "tls"}} for host in (SHOP, "*.example.com")]
        self.aurora("job", "run", "--even-if-blocked", "-", job=web_job(JOB, routes))
        self.wait_error(SHOP, "Its secret is missing")
        served = None
        for arrange in (lambda cert, key: cert + key, lambda cert, key: cert.strip() + key,
                        lambda cert, key: f"Bag Attributes\n{key}\n\n{Path(ca.cert).read_text()}{cert}",
                        lambda cert, key: "\ufeff" + (cert + key).replace("\n", " \r\n  ")):
            set_secret(arrange(*issue()))
            served = self.wait_served(SHOP, other_than=served)
        self.wait_served(NEW)
        wait_until(lambda: not self.problems())

        cert, key = issue()
        locked = Path(self.c.dir, "locked.key")
        openssl("pkey", "-in", ca.path("own", "key"), "-aes256", "-passout", "pass:example", "-out", locked)
        bad = {"no certificate": "a password", "no private key": cert, "does not belong": cert + issue()[1],
               "cut off": cert + key[:-40], "more than one": cert + key * 2, "a password": cert + locked.read_text(),
               "other host names": "".join(issue("DNS:example.org")), "expired": "".join(issue(days=-1)),
               "more than 15000 bytes": cert * (15000 // len(cert) + 1) + key}
        ca.new_key = ["-newkey", "rsa:1024"]
        bad["too weak"] = "".join(issue())
        for error, text in bad.items():
            set_secret(text)
            self.wait_error(SHOP, error)
        self.edges.append(self.enterContext(self.new_edge("late")))
        self.assertEqual(self.wait_served(SHOP), served)

        ca.new_key = ["-newkey", "rsa:2048"]
        set_secret("".join(issue()), "--environment=prod")
        self.assertIn(JOB, self.aurora("secret", "delete", "--environment=prod", "www-data/tls", status=None).stderr)
        self.wait_served(SHOP, other_than=served)

    @extended
    def test_a_certificate_without_its_chain_replaces_no_whole_one(self):
        self.prepare()
        self.start()
        root, middle, other = (Authority(self.c.dir, name) for name in ("root", "middle", "other"))
        openssl("req", "-x509", "-key", middle.key, "-subj", "/CN=middle", "-CA", root.cert, "-CAkey", root.key,
                "-out", middle.cert)
        self.tls = ssl.create_default_context(cafile=root.cert)

        def renew(*chain):
            paths = *middle.issue("own", f"DNS:{SHOP}"), *chain
            self.aurora("secret", "set", "www-data/tls", input="".join(Path(path).read_text() for path in paths))

        renew(middle.cert)
        self.run_job({"host": SHOP, "certificate": {"secret": "tls"}})
        served = self.wait_served(SHOP)
        for chain in ([], [other.cert]):
            renew(*chain)
            self.wait_error(SHOP, "lacks the certificate of its issuer")
            self.assertEqual(served, self.wait_served(SHOP))
            renew(root.cert, middle.cert)
            served = self.wait_served(SHOP, other_than=served)

    def test_who_gets_private_keys(self):
        self.prepare(edges=0, simulate=True)
        self.start()
        self.c.rpc("applyJob", **web_job(JOB, [SHOP]))

        def gets_key(source, user=None):
            client = http.client.HTTPConnection("127.0.0.1", self.c.scheduler.http_port, 60, (source, 0))
            with contextlib.closing(client):
                client.request("POST", "/api/v1/getEdgeCertificates", json.dumps({"hosts": [SHOP]}), login(user))
                return b"PRIVATE KEY" in client.getresponse().read()

        wait_until(lambda: gets_key("127.0.0.1"))
        self.assertFalse(gets_key(OTHER_MACHINE))

        self.configure([f"-trusted_edges={OTHER_MACHINE}/24"])
        self.restart()
        wait_until(lambda: gets_key(OTHER_MACHINE))
        self.assertFalse(gets_key("127.0.0.1"))

        self.configure(["-trusted_edges="])
        require_logins(self.c, users=USERS.replace("[roles]", "edge = pw-edge, edge\n[roles]\n"
                                                              "edge = thrift.AuroraAdmin:getEdgeState"))
        self.restart()
        wait_until(lambda: gets_key(OTHER_MACHINE, "edge"))
        for user in (None, "owner", "reader", "deployer"):
            self.assertFalse(gets_key("127.0.0.1", user), user)


if __name__ == "__main__":
    unittest.main()
