"""aurora-edge and the real HAProxy, with a stand-in for the scheduler that can send what a real one would not."""
import collections
import csv
import http.server
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

import web_server
from certs import Authority
from children import finish
from cluster import Process, free_port, wait_until
from edges import HEALTH, Edge, SteadyRequests
from machines import Machines
from tiers import extended
from tree import ROOT

TIER = "ci"

LATER = {"fieldOfALaterRelease": [{"which": "an edge ignores"}]}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        arguments = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path.endswith("/reportTraffic"):
            result = self.server.count(arguments["report"])
        elif self.path.endswith("/getEdgeCertificates"):
            result = {"edgeCertificates": {"certificates": self.server.certificates, "thumbprint": "thumb"}}
        else:
            result = {"edgeState": self.server.state(arguments["request"])}
        body = json.dumps({"responseCode": "OK", "result": result} | LATER)
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n" + body.encode())

    def log_message(self, *_):
        pass


class FakeScheduler(http.server.ThreadingHTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", free_port()), Handler)
        self.jobs, self.version, self.last, self.changed = {}, 0, {}, threading.Condition()
        self.certificates, self.idle_tasks, self.figures = [], [], collections.defaultdict(collections.Counter)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, *_):
        """An edge that stops leaves its call behind."""

    def close(self):
        self.shutdown()
        self.server_close()

    def count(self, report):
        for entry in report["jobs"] + report["tasks"]:
            self.figures[entry.get("taskId") or entry["job"]["name"]].update(entry["figures"])
        return {}

    def state(self, request):
        with self.changed:
            self.last = request
            self.idle_tasks += request.get("idleTasks", [])
            patience = min(request.get("waitMs", 0) / 1000, 1)
            self.changed.wait_for(lambda: request.get("cursor") != str(self.version), patience)
            return {"cursor": str(self.version), "isReset": True, "more": False, "frameworkId": "one",
                    "certificatesMark": str(len(self.certificates)), **LATER,
                    "jobs": [{"job": f"www/prod/{name}", **job, **LATER} for name, job in self.jobs.items()]}

    def publish(self, **jobs):
        """Returns the edge's error, once it has tried to apply them."""
        with self.changed:
            self.jobs |= jobs
            self.version += 1
            self.changed.notify_all()
        wait_until(lambda: self.last.get("cursor") == str(self.version), pause=0.01, what="the edge's next call")
        return self.last["error"]


def route(host, path="/", **more):
    return {"host": host, "path": path, "port": "http", "certificate": "NONE", **LATER, **more}


def job(routes, *servers, agent="127.0.0.1"):
    endpoints = [{"taskId": s.name, "instanceId": 0, "host": agent, "ports": {"http": s.port}, **LATER}
                 for s in servers]
    return {"routes": routes, "endpoints": endpoints}


class Case(unittest.TestCase):
    def setUp(self):
        self.dir = self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-test-"))
        self.addCleanup(finish, self.dir, False)
        self.scheduler = FakeScheduler()
        self.addCleanup(self.scheduler.close)
        self.publish = self.scheduler.publish
        self.a, self.b = self.server("a"), self.server("b")

    def server(self, name):
        port = free_port()
        server = Process(name, ["/usr/bin/python3", "-S", web_server.__file__], self.dir,
                         {"PORT_http": str(port), "VERSION": name, "DROPS": f"{self.dir}/drops"})
        server.port = port
        server.spawn()
        self.addCleanup(server.stop)
        server.wait_ready(lambda: socket.create_connection(("127.0.0.1", port)).close() is None)
        return server

    def start(self, *options):
        edge = self.enterContext(Edge(self.dir, [f"http://127.0.0.1:{self.scheduler.server_port}"], options=options))
        wait_until(lambda: "INFO following" in edge.log, pause=0.02)
        return edge

    def open_socket(self, edge, host):
        """Returns a function that checks that the WebSocket still works, and returns its socket."""
        s = self.enterContext(edge.connect(host).sock)
        s.sendall(f"GET /socket HTTP/1.1\r\nHost: {host}\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
                  "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode())
        self.assertIn(b" 101 ", s.recv(1000))
        return lambda: self.assertEqual(b"ping\n", s.sendall(b"ping\n") or s.recv(100)) or s

    def issue(self, host):
        """Returns a context that trusts the host's new certificate."""
        ca = Authority(self.dir)
        pem = "".join(Path(path).read_text() for path in ca.issue("site", f"DNS:{host}"))
        self.scheduler.certificates.append({"host": host, "fingerprint": "1", "pem": pem})
        return ssl.create_default_context(cafile=ca.cert)

    def certify(self, edge, host):
        context = self.issue(host)
        edge.wait_for(host, 301)
        return context


class FirstStartTest(Case):
    def setUp(self):
        super().setUp()
        self.scheduler.jobs["web"] = job([route("a.test"), route("safe.test", certificate="AUTO")], self.a)
        self.tls = self.issue("safe.test")
        self.edge = Edge(self.dir, [f"http://127.0.0.1:{self.scheduler.server_port}"])
        self.addCleanup(self.edge.stop)

    def is_listening(self):
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.edge.https_port)) == 0

    def spawn_without_scheduler(self):
        """Returns when several of its calls have failed."""
        calls = []
        self.scheduler.verify_request = lambda *_: calls.append(1)
        self.edge.spawn()
        wait_until(lambda: len(calls) >= 3, what="the edge repeats its call")

    def check_first_requests(self):
        # Once a port is open the scheduler takes no call, so the edge has only what it knew before.
        self.scheduler.verify_request = lambda *_: not self.is_listening()
        self.edge.wait_ready(self.is_listening)
        self.assertEqual(b"a", self.edge.get("a.test").body)
        self.assertEqual(b"a", self.edge.get("safe.test", tls=self.tls).body)

    def test_the_ports_open_with_routes_and_certificates(self):
        """systemd hears of the start before that."""
        systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.bind(f"{self.dir}/notify")
        self.edge.argv[:0] = ["/usr/bin/env", f"NOTIFY_SOCKET={self.dir}/notify"]
        self.spawn_without_scheduler()
        self.assertFalse(self.is_listening())
        self.assertEqual(b"READY=1", systemd.recv(100, socket.MSG_DONTWAIT))
        self.assertIn("the ports stay closed", self.edge.log)
        self.check_first_requests()

    def test_a_state_that_cannot_be_saved_is_served(self):
        obstacle = self.edge.state / "state.json.new"
        obstacle.mkdir(parents=True)
        self.spawn_without_scheduler()
        self.check_first_requests()

        self.scheduler.verify_request = lambda *_: True
        wait_until(lambda: "state.json.new" in self.scheduler.last["error"], what="the edge's report")
        obstacle.rmdir()
        wait_until((self.edge.state / "state.json").exists, what="the saved state")

    def test_a_lost_state_leaves_a_running_haproxy_as_it_is(self):
        self.edge.argv.append("--keep-haproxy")
        self.edge.start()
        self.edge.kill9()
        (self.edge.state / "state.json").unlink()
        self.spawn_without_scheduler()
        self.assertEqual(b"a", self.edge.get("a.test").body)
        self.assertEqual(0, self.edge.stop())
        self.assertFalse(self.is_listening())

    def test_a_bad_certificate_prevents_no_start(self):
        kinds = "CERTIFICATE", "PRIVATE KEY"
        pem = "".join(f"-----BEGIN {kind}-----\nAAAA\n-----END {kind}-----\n" for kind in kinds)
        self.scheduler.certificates.append({"host": "bad.test", "fingerprint": "1", "pem": pem})
        edge = self.start()
        edge.wait_for("safe.test", 301)
        self.assertEqual(b"a", edge.get("safe.test", tls=self.tls).body)
        wait_until(lambda: "the certificate of bad.test cannot be used" in self.scheduler.last["error"])


class EdgeTest(Case):
    def kill_worker(self, edge):
        os.kill(int(re.search(r"^Pid: (\d+)", edge.ask("show info"), re.M)[1]), signal.SIGKILL)

    def many_jobs(self):
        """More than the spare slots."""
        return {f"many{i}": job([route(f"many{i}.test")], self.b) for i in range(150)}

    def test_an_added_scheduler_needs_no_restart(self):
        settings, added = Path(self.dir, "settings"), FakeScheduler()
        self.addCleanup(added.close)
        edge = self.start(f"--settings-file={settings}")
        self.scheduler.close()
        settings.write_text(f'SCHEDULERS=""\nSCHEDULERS="http://127.0.0.1:{added.server_port}"\n')
        self.assertEqual("", added.publish(a=job([route("a.test")], self.a)))
        self.assertEqual(b"a", edge.get("a.test").body)

    def test_requests(self):
        edge = self.start()
        self.assertEqual("", self.publish(
            a=job([route("a.test"), route("*.wild.test"), route("tls.test", certificate="AUTO"),
                   route("www.a.test", redirect="a.test"), route("quick.test", timeoutMs=300)], self.a),
            down=job([route("down.test")])))
        self.publish(b=job([route("a.test", "/shop"), route("own.wild.test", "/shop")], self.b, agent="localhost"))
        for host, path, expected in [
                ("a.test", "/", b"a"), ("A.Test.:8080", "/", b"a"), ("a.test", "/shop", b"b"),
                ("a.test", "/shop?x=1", b"b"), ("a.test", "/shop/cart", b"b"), ("a.test", "/shopping", b"a"),
                ("a.test.evil", "/", 404), ("x.wild.test", "/", b"a"), ("x.y.wild.test", "/", 404),
                ("wild.test", "/", 404), ("own.wild.test", "/", 404), ("down.test", "/", 503),
                ("down.test", HEALTH, 200), ("quick.test", "/sleep/30", 504), ("a.test", "/sleep/0.6", b"a")]:
            self.assertIn(expected, edge.get(host, path), (host, path))
        self.assertNotEqual(b"b", edge.get("a.test", headers={"Host": "a.test/shop"}).body)

        self.assertEqual(b"a", edge.get("tls.test").body)
        self.certify(edge, "tls.test")
        for host, method, status, origin in [
                ("tls.test", "GET", 301, "https://tls.test"), ("www.a.test", "POST", 308, "http://a.test"),
                ("tls.test:8080", "POST", 308, f"https://tls.test:{edge.https_port}"),
                ("www.a.test:8080", "GET", 301, "http://a.test:8080")]:
            reply = edge.get(host, "/x?key=private", method=method)
            self.assertEqual((status, origin + "/x?key=private"), (reply.status, reply.headers["Location"]))

        forged = dict.fromkeys(["X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "Forwarded", "X-Real-IP",
                                "X_Forwarded_For", "Proxy"], "forged")
        seen = edge.get("a.test", "/headers", headers=forged).body.decode().lower()
        self.assertNotIn("forged", seen)
        self.assertLessEqual({"host: a.test", "x-forwarded-for: 127.0.0.1", "x-forwarded-proto: http"},
                             set(seen.splitlines()))

        check_socket = self.open_socket(edge, "a.test")
        events = edge.get("quick.test", "/events/0.6", headers={"Accept": "text/event-stream"})
        self.assertEqual(b"data: 1\n\ndata: 2\n\n", events.body)
        self.publish(a=job([route("a.test")], self.b))
        check_socket()
        self.assertEqual((b"b", 404), (edge.get("a.test").body, edge.get("x.wild.test").status))

        log = edge.state / "access.log"
        wait_until(lambda: '"a.test" GET /headers 200' in log.read_text())
        self.assertNotIn("private", log.read_text())
        self.assertNotIn("reloading", edge.log)

    @extended
    def test_a_crashed_instance_costs_no_get(self):
        edge = self.start()
        self.publish(web=job([route("a.test")], self.a, self.b))
        first, second = (SteadyRequests(edge, "a.test", methods=["GET"]) for _ in range(2))
        with first, second:
            for server in (self.a, self.b, self.a, self.b):
                server.kill9()
                first.wait_for_more(20)
                server.spawn()
                edge.wait_for("a.test", server.name.encode())

                # A request has one retry, which HAProxy may delay by a second. It must not meet the next crash.
                first.wait_for_more(2)
                second.wait_for_more(2)

    @extended
    def test_a_reload_keeps_connections_and_the_old_worker_follows_instances(self):
        edge = self.start()
        self.publish(web=job([route("a.test")], self.a))
        check_socket, idle = self.open_socket(edge, "a.test"), edge.connect("a.test")
        self.addCleanup(idle.close)
        idle.request("GET", "/")
        self.assertEqual(b"a", idle.getresponse().read())
        with SteadyRequests(edge, "a.test"):
            self.assertEqual("", self.publish(**self.many_jobs()))
            self.publish(web=job([route("a.test")], self.b))
        self.assertEqual(1, edge.log.count("reloading"))
        self.assertEqual({b"b"}, {edge.get(f"many{i}.test").body for i in range(150)})
        check_socket()
        idle.request("POST", "/")
        self.assertEqual(b"b", idle.getresponse().read())

    def test_a_restart_closes_no_port_and_ends_no_request(self):
        edge = self.start("--keep-haproxy")
        self.publish(web=job([route("a.test")], self.a))
        check_socket = self.open_socket(edge, "a.test")
        with SteadyRequests(edge, "a.test") as requests, SteadyRequests(edge, "a.test", path="/sleep/0.3"):
            for starts, server in ((2, self.b), (3, self.a)):
                if server is self.a:
                    edge.kill9()
                else:
                    edge.popen.send_signal(signal.SIGHUP)
                    self.assertEqual(0, edge.popen.wait(60))
                requests.wait_for_more()
                edge.start()
                wait_until(lambda starts=starts: edge.log.count("INFO following") == starts)
                self.publish(web=job([route("a.test")], server))
                edge.wait_for("a.test", server.name.encode())
        check_socket()

        # It also watches a HAProxy that is not its child, and a stop ends that.
        self.kill_worker(edge)
        edge.wait_for("a.test", b"a")
        edge.kill9()
        edge.start()
        wait_until(lambda: edge.log.count("INFO following") == 4)
        self.assertEqual(0, edge.stop())
        self.assertRaises(ConnectionRefusedError, edge.connect, "a.test")

    @extended
    def test_a_crash_while_haproxy_starts_leaves_no_second_one(self):
        slow = Path(self.dir, "slow-haproxy")
        slow.write_text(f'#!/bin/sh\ntest "$1" != -W || {{ touch {self.dir}/begun; sleep 2; }}\nexec haproxy "$@"\n')
        slow.chmod(0o755)
        edge = self.start("--keep-haproxy", f"--haproxy={slow}")
        Path(self.dir, "begun").unlink()
        self.kill_worker(edge)
        wait_until(Path(self.dir, "begun").exists)
        edge.kill9()
        edge.start()
        wait_until(lambda: edge.log.count("INFO following") == 2)
        self.assertEqual(0, edge.stop())
        self.assertRaises(ConnectionRefusedError, edge.connect, "a.test")

    @extended
    def test_a_restart_applies_new_addresses(self):
        edge = self.start("--keep-haproxy")
        self.publish(web=job([route("a.test")], self.a))
        for starts, address in enumerate(("0.0.0.0", "127.0.0.1"), 2):
            edge.kill9()
            edge.argv.append(f"--listen={address}")
            edge.start()
            wait_until(lambda starts=starts: edge.log.count("INFO following") == starts)
            self.assertEqual(b"a", edge.get("a.test").body)
            with socket.socket() as s:
                self.assertEqual(address == "0.0.0.0", s.connect_ex(("127.0.0.2", edge.http_port)) == 0)

    @extended
    def test_what_cannot_be_applied_is_reported_and_holds_up_nothing_else(self):
        program = Path(self.dir, "haproxy")
        program.symlink_to("/usr/sbin/haproxy")
        edge = self.start(f"--haproxy={program}")
        good = job([route("a.test")], self.a)
        self.publish(web=good)
        for i, bad in enumerate([route("a.test\nb.test"), route("a.test", "/a;b"), route("a.test", redirect="a b"),
                                 route("a.test", timeoutMs="1 2"), {}]):
            error = self.publish(web=job([bad], self.b), other=job([route(f"{i}.test")], self.b))
            self.assertIn("the routes of www/prod/web cannot be read", error)
            self.assertEqual((b"a", b"b"), (edge.get("a.test").body, edge.get(f"{i}.test").body))
        self.assertEqual("the name of the agent 'a..b' does not resolve",
                         self.publish(web=good, other=job([route("b.test")], self.b, agent="a..b")))

        program.unlink()
        program.symlink_to(shutil.which("false"))
        self.assertIn("HAProxy rejects", self.publish(other=job([]), **self.many_jobs()))
        self.assertEqual(b"a", edge.get("a.test").body)
        self.publish(web=job([route("a.test")], self.b))
        self.assertEqual(b"b", edge.get("a.test").body)
        program.unlink()
        program.symlink_to("/usr/sbin/haproxy")
        wait_until(lambda: not self.scheduler.last["error"])
        self.assertEqual({b"b"}, {edge.get(f"many{i}.test").body for i in range(150)})

    @extended
    def test_starts_and_stops_without_a_scheduler(self):
        edge = self.start("--leave-seconds=3")
        self.publish(web=job([route("a.test")], self.a))
        for options, message in [([], "another aurora-edge is using"),
                                 ([f"--directory={self.dir}/second"], "Address already in use")]:
            second = subprocess.run(edge.argv + options, capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(1, second.returncode)
            self.assertIn(message, second.stderr)

        self.scheduler.close()
        self.kill_worker(edge)
        edge.wait_for("a.test", b"a")
        edge.popen.terminate()
        edge.wait_for("a.test", 503, HEALTH)
        self.assertEqual(b"a", edge.get("a.test", "/sleep/4").body)
        self.assertEqual(0, edge.stop())
        edge.argv.pop()
        edge.start()
        self.assertEqual(b"a", edge.get("a.test").body)

        edge.stop()
        (edge.state / "state.json").write_text('{"jobs": [')
        edge.spawn()
        wait_until(lambda: "the ports stay closed" in edge.log)
        self.assertIn("cannot read state.json", edge.log)
        self.assertRaises(ConnectionRefusedError, edge.connect, "a.test")

    @extended
    def test_servers_and_the_access_log_are_bounded(self):
        edge = self.start("--access-log-mb=1")
        self.publish(web=job([route("a.test")], self.a))
        check_socket = self.open_socket(edge, "a.test")
        with SteadyRequests(edge, "a.test"):
            for i in range(100):
                self.a.name = f"task{i}"
                self.assertEqual("", self.publish(web=job([route("a.test")], self.a)))
            for i in range(3000):
                edge.get("unknown.test", f"/{i}/" + "x" * 800)
            wait_until(lambda: len(re.findall(r"^b\d+,i", edge.ask("show stat"), re.M)) == 2, 120, pause=1)
        check_socket()
        backend = next(row for row in csv.DictReader(edge.ask("show stat").splitlines()) if row["# pxname"] == "b0"
                       and row["svname"] == "BACKEND")
        self.assertGreater(int(backend["reuse"]), int(backend["connect"]))
        logs = "".join(path.read_text() for path in edge.state.glob("access.log*"))
        self.assertIn("/2999/", logs)
        self.assertLessEqual(len(logs), 1 << 20)

    @extended
    @unittest.skipUnless(os.geteuid() == 0, "only root can mount a small disk")
    def test_a_full_disk(self):
        disk = Path(self.dir, "edge1")
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m,mode=700", "none", disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
        edge = self.start()
        self.publish(web=job([route("a.test")], self.a))
        with self.assertRaises(OSError):
            (disk / "access.log.1").write_bytes(bytes(1 << 20))
        self.assertIn("No space left", self.publish(web=job([route("a.test")], self.b)))
        self.assertEqual(b"b", edge.get("a.test").body)
        edge.stop()
        edge.start()
        edge.wait_for("a.test", b"b")

    @extended
    def test_a_balancer_passes_the_address_of_its_client(self):
        edge = self.start("--proxy-protocol-from=127.0.0.9")
        self.publish(web=job([route("a.test")], self.a))
        for source, is_trusted in (("127.0.0.9", True), ("127.0.0.1", False)):
            with socket.create_connection(("127.0.0.1", edge.http_port), 60, (source, 0)) as s:
                s.sendall(b"PROXY TCP4 192.0.2.7 192.0.2.1 1 80\r\nGET /headers HTTP/1.0\r\nHost: a.test\r\n\r\n")
                self.assertEqual(is_trusted, b"x-forwarded-for: 192.0.2.7" in s.recv(9999, socket.MSG_WAITALL))


@extended
class ServiceTest(unittest.TestCase):
    """The packaged unit under systemd, with a stored state and no scheduler."""

    def setUp(self):
        self.machine = self.enterContext(Machines()).add("server", "10.0.0.1")
        endpoint = {"taskId": "a", "instanceId": 0, "host": "here", "ports": {"http": 8000}}
        state = {"version": 1, "frameworkId": "one", "addresses": {"here": "127.0.0.1"},
                 "jobs": [{"job": "www/prod/web", "routes": [route("localhost")], "endpoints": [endpoint]}]}
        self.machine.run(f"""set -e; cd {ROOT}/admin/packaging
            install {os.environ["BUILD"]}/aurora-edge /usr/local/bin
            cp aurora-edge.service /etc/systemd/system
            echo SCHEDULERS=http://127.0.0.1:1 >/etc/default/aurora-edge
            systemd-sysusers $PWD/aurora-edge.sysusers
            mkdir /var/lib/aurora-edge
            echo '{json.dumps(state)}' >/var/lib/aurora-edge/state.json
            systemd-run -E PORT_http=8000 -E VERSION=a python3 -S {web_server.__file__}
            systemctl daemon-reload""")

    def is_serving(self):
        return self.machine.run("curl -fs localhost", check=False).stdout == "a"

    def test_only_a_stop_closes_the_ports(self):
        self.machine.run("systemctl start aurora-edge")
        wait_until(self.is_serving)
        codes = self.machine.run("""
            for path in up sleep/1; do
              while [ ! -e /run/done ]; do curl -so /dev/null -w '%{http_code} ' -d x localhost/$path; done &
            done
            systemctl restart aurora-edge && systemctl restart aurora-edge || echo no restart
            kill -9 $(systemctl show --value -p MainPID aurora-edge)
            until [ $(systemctl show --value -p NRestarts aurora-edge) = 1 ]; do sleep 0.1; done
            systemctl start aurora-edge; touch /run/done; wait""", timeout=300).stdout
        journal = self.machine.run("journalctl -u aurora-edge").stdout
        self.assertEqual(({"200"}, 3), (set(codes.split()), journal.count("reloading HAProxy")), journal)

        # A mistake in the settings leaves the sites up.
        self.machine.run("echo EDGE_FLAGS=--wrong >>/etc/default/aurora-edge; ! systemctl restart aurora-edge")
        self.assertTrue(self.is_serving())
        self.machine.run("sed -i /wrong/d /etc/default/aurora-edge")
        self.machine.run("systemctl start aurora-edge; systemctl stop aurora-edge")
        self.assertEqual("", self.machine.run("ss -Hltn sport 80").stdout)


if __name__ == "__main__":
    unittest.main()
