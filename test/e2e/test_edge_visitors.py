"""What visitors get from an edge: behind a proxy, on slow lines, and while their job restarts, hangs or is down."""
import collections
import contextlib
import csv
import http.client
import os
import re
import socket
import struct
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import test_edge
from cluster import wait_until
from edges import Edge
from slow_line import SlowLine
from test_edge import job, route
from tiers import extended

TIER = "ci"

PROXY, GREEDY, VISITOR = "127.0.0.9", "127.0.0.8", "192.0.2.7"
HTTP2, PREFACE = "--http2-prior-knowledge", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def held(edge):
    return sum(map(int, re.findall(r"conn_cur=(\d+)", edge.ask("show table held"))))


def counter(edge, column):
    """The sum over all instances."""
    rows = csv.DictReader(edge.ask("show stat").splitlines())
    return sum(int(row[column] or 0) for row in rows if row["svname"].startswith("i0-"))


def send(edge, text):
    s = socket.create_connection(("127.0.0.1", edge.http_port), 60)
    s.sendall(text.encode())
    return s


def response_on(s):
    with contextlib.closing(s), http.client.HTTPResponse(s) as response:
        response.begin()
        return response.status, response.read()


def frame(kind, flags, stream, payload=b""):
    """Of HTTP/2."""
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def stalled_uploads(host, n):
    """A connection of HTTP/2 whose n requests never get their bodies."""
    post = b"\x83\x86\x84\x01" + bytes([len(host)]) + host.encode()
    return PREFACE + frame(4, 0, 0) + b"".join(frame(1, 4, 2 * i + 1, post) for i in range(n))


class LimitsTest(test_edge.Case):
    PER_ADDRESS = 100

    def start_small(self):
        edge = Edge(self.dir, [f"http://127.0.0.1:{self.scheduler.server_port}"],
                    options=[f"--trusted-proxies={PROXY}"])
        edge.argv[:0] = ["/usr/bin/prlimit", f"--nofile={8 * self.PER_ADDRESS}"]
        self.enterContext(edge)
        self.publish(web=job([route("a.test"), route("rated.test", rateRequests=3, ratePeriodSecs=3600)], self.a))
        return edge

    def connect(self, edge, source):
        return self.enterContext(socket.create_connection(("127.0.0.1", edge.http_port), 60, (source, 0)))

    def status(self, edge, source, host="a.test", version="--http1.1"):
        """0: the connection was closed."""
        return int(subprocess.run(["curl", "-s", version, "--noproxy", "*", "--interface", source, "-o", os.devnull,
                                   "-w", "%{http_code}", "-H", f"Host: {host}", f"http://127.0.0.1:{edge.http_port}/"],
                                  capture_output=True, timeout=120, check=False).stdout)

    def test_one_address_gets_a_share_of_the_connections(self):
        edge = self.start_small()
        own = [self.connect(edge, GREEDY) for _ in range(self.PER_ADDRESS)]
        wait_until(lambda: f"conn_cur={self.PER_ADDRESS}" in edge.ask("show table connections"))
        self.assertEqual([0, 200], [self.status(edge, source) for source in (GREEDY, "127.0.0.1")])
        own.pop().close()
        wait_until(lambda: self.status(edge, GREEDY) == 200)

        # A trusted proxy can fill the edge, which then tells the scheduler.
        most = int(re.search(r"(?m)^Maxconn: (\d+)", edge.ask("show info"))[1])
        self.assertNotIn("fullAt", self.scheduler.last)
        own += [self.connect(edge, PROXY) for _ in range(most - len(own) - 10)]
        self.assertGreater(len(own), 3 * self.PER_ADDRESS)
        self.assertEqual(200, self.status(edge, PROXY))
        wait_until(lambda: self.scheduler.last.get("fullAt") == most)
        for s in own:
            s.close()
        wait_until(lambda: "fullAt" not in self.scheduler.last)

    def test_one_address_gets_as_many_streams(self):
        edge = self.start_small()
        greedy = [self.connect(edge, source) for source in (GREEDY, GREEDY, PROXY, PROXY)]
        for s in greedy:
            s.sendall(stalled_uploads("a.test", self.PER_ADDRESS * 3 // 4))
        wait_until(lambda: f"conn_cur={self.PER_ADDRESS}" in edge.ask("show table streams"))
        self.assertEqual([429, 200, 200], [self.status(edge, source, version=HTTP2)
                                           for source in (GREEDY, PROXY, "127.0.0.1")])
        greedy[0].close()
        wait_until(lambda: self.status(edge, GREEDY, version=HTTP2) == 200)

        # Both versions of HTTP count toward one rate, once, and for their own visitor.
        self.assertEqual([200, 200, 200, 429, 429], [self.status(edge, GREEDY, "rated.test", version)
                                                     for version in (HTTP2, "--http1.1", HTTP2, HTTP2, "--http1.1")])
        self.assertEqual(200, self.status(edge, "127.0.0.1", "rated.test", HTTP2))
        wait_until(lambda: (edge.state / "access.log").read_text().count('"rated.test"') == 6)


class VisitorsTest(test_edge.Case):
    def test_only_trusted_proxies_name_the_visitor(self):
        edge = self.start(f"--trusted-proxies={PROXY},10.0.0.0/8,fd00::/8")
        routes = [route("a.test"), route("tls.test", certificate="AUTO"), route("www.test", redirect="a.test")]
        self.publish(web=job(routes, self.a))
        tls = self.certify(edge, "tls.test")
        connections = {source: http.client.HTTPConnection("127.0.0.1", edge.http_port, 60, (source, 0))
                       for source in (PROXY, "127.0.0.1")}

        def seen(source, host, chain, scheme):
            headers = {"Host": host, "X-Forwarded-For": chain, "X-Forwarded-Proto": scheme, "X-Real-IP": "forged"}
            connections[source].request("GET", "/headers", headers={k: v for k, v in headers.items() if v})
            response = connections[source].getresponse()
            found = re.findall(r"(?im)^x-\S+ (.*)", response.read().decode())
            return response.headers["Location"] or " ".join(sorted(found))

        for source, host, chain, scheme, expected in [
                (PROXY, "tls.test", VISITOR, "https", f"{VISITOR} https"),
                (PROXY, "a.test", "2001:db8::7", "HTTPS", "2001:db8::7 https"),
                (PROXY, "a.test", f"198.51.100.1, {VISITOR}, fd00::1, 10.1.1.1", "http", f"{VISITOR} http"),
                (PROXY, "a.test", "198.51.100.1, unknown", "gopher", f"{PROXY} http"),
                (PROXY, "a.test", f"{VISITOR}:4711, ::ffff:10.1.1.1", "http", f"{VISITOR} http"),
                (PROXY, "a.test", "10.2.2.2, 10.1.1.1", "https, http", "10.2.2.2 https"),
                (PROXY, "a.test", None, None, f"{PROXY} http"),
                (PROXY, "tls.test", VISITOR, "http", "https://tls.test/headers"),
                (PROXY, "www.test", VISITOR, "https", "https://a.test/headers"),
                ("127.0.0.1", "a.test", f"{VISITOR}, {PROXY}", "https", "127.0.0.1 http"),
                ("127.0.0.1", "tls.test", VISITOR, "https", "https://tls.test/headers")]:
            self.assertEqual(expected, seen(source, host, chain, scheme), (source, host, chain, scheme))
        self.assertEqual(b"a", edge.get("tls.test", tls=tls, headers={"X-Forwarded-Proto": "http"}).body)
        self.assertEqual(404, edge.get("tls.test", tls=tls, headers={"Host": "a.test"}).status)
        self.assertEqual(b"x.thumb", edge.get("tls.test", "/.well-known/acme-challenge/x", tls).body)
        wait_until(lambda: (edge.state / "access.log").read_text().count(f"{VISITOR} [") == 5)

        # A held request passes the edge twice.
        self.publish(web=job(routes) | {"isStarting": True})
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(seen, PROXY, "tls.test", VISITOR, "https")
            wait_until(lambda: held(edge))
            self.publish(web=job(routes, self.b))
            self.assertEqual(f"{VISITOR} https", waiting.result())
        for connection in connections.values():
            connection.close()

    def test_stalled_requests_reach_no_instance(self):
        edge = self.start()
        self.publish(web=job([route("a.test")], self.a))
        stalled = send(edge, "POST / HTTP/1.1\r\nHost: a.test\r\nContent-Length: 30000\r\n\r\n" + "x" * 29999)
        self.assertEqual(b"a", edge.get("a.test").body)
        self.assertEqual(1, counter(edge, "lbtot"))
        stalled.sendall(b"x")
        self.assertEqual((200, b"a"), response_on(stalled))

        with send(edge, "PUT / HTTP/1.1\r\nHost: a.test\r\nContent-Length: 99999\r\nExpect: 100-continue\r\n\r\n"):
            wait_until(lambda: counter(edge, "lbtot") == 3, what="the job is asked")

    def test_http2_has_room_for_uploads_and_cookies(self):
        edge = self.start()
        self.publish(web=job([route("a.test", certificate="AUTO")], self.a))
        self.certify(edge, "a.test")
        line = self.enterContext(contextlib.closing(SlowLine(edge.https_port, 0.05)))
        Path(self.dir, "upload").write_bytes(bytes(4 << 20))
        via_line = f"::127.0.0.1:{line.port}"
        cookies = "; ".join(f"c{i:03}={'x' * 121}" for i in range(256))
        for version in ("--http1.1", "--http2"):
            done = subprocess.run(["curl", "-sSk", version, "--noproxy", "*", "--connect-to", via_line,
                                   "-H", f"Cookie: {cookies}", "--data-binary", f"@{self.dir}/upload",
                                   "https://a.test/headers"], capture_output=True, text=True, timeout=120, check=True)
            self.assertIn(cookies, done.stdout)

        # The window of a stream is what bounds an upload. The first frame has the settings.
        with send(edge, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0") as s:
            length = int.from_bytes(s.recv(9, socket.MSG_WAITALL)[:3], "big")
            settings = dict(struct.iter_unpack(">HI", s.recv(length, socket.MSG_WAITALL)))
        self.assertGreaterEqual(settings[4] / 0.05, 20e6)

    def test_instances_are_chosen_at_random_and_a_request_is_repeated_once(self):
        edge = self.start()
        self.publish(web=job([route("a.test")], self.a, self.b, self.server("c")))
        names = [edge.get("a.test").body for _ in range(300)]
        self.assertGreater(min(map(names.count, (b"a", b"b", b"c"))), 50, collections.Counter(names))
        self.assertGreater(len(set(names[::3])), 1)
        for method, instances in (("GET", 2), ("POST", 1)):
            Path(self.dir, "drops").write_text("")
            self.assertEqual(502, edge.get("a.test", "/drop", method=method).status)
            self.assertEqual(instances, len(Path(self.dir, "drops").read_text()), method)

    def test_requests_wait_for_an_instance_that_is_on_its_way(self):
        edge = self.start("--keep-haproxy")
        routes = [route("a.test"), route("brief.test", holdMs=300), route("never.test", holdMs=0)]
        self.publish(web=job(routes, self.a))
        check_socket = self.open_socket(edge, "a.test")
        slow = send(edge, "GET /sleep/1 HTTP/1.0\r\nHost: a.test\r\n\r\n")
        wait_until(lambda: counter(edge, "scur") == 2)
        self.publish(web=job(routes) | {"isStarting": True, "stoppingTasks": ["a", "unused"]})
        waiting = [send(edge, f"{head} HTTP/1.1\r\nHost: a.test\r\nContent-Length: {size}\r\n\r\n{'x' * size}")
                   for head, size in (("GET /", 0), ("POST /", 10), ("POST /", 60000))]
        brief = send(edge, "GET / HTTP/1.1\r\nHost: brief.test\r\n\r\n")
        self.assertEqual(503, edge.get("never.test").status)
        self.assertEqual((200, b"a"), response_on(slow))

        # The old worker still has the WebSocket after a restart, and passes its held requests on.
        edge.kill9()
        edge.start()
        wait_until(lambda: edge.log.count("INFO following") == 2 and held(edge) == 4)
        self.publish()
        self.assertEqual({"unused"}, set(self.scheduler.idle_tasks))
        check_socket().close()
        wait_until(lambda: "a" in self.scheduler.idle_tasks)

        # `hold` counts from the stop.
        self.publish(web=job(routes) | {"isStarting": True})
        self.assertEqual(503, response_on(brief)[0])
        self.publish(web=job(routes, self.b))
        self.assertEqual([(200, b"b")] * 3, [response_on(s) for s in waiting])

    @extended
    def test_the_number_of_held_requests_is_bounded(self):
        edge = self.start()
        routes = [route("a.test", holdMs=600000)]
        self.publish(web=job(routes) | {"isStarting": True})
        with contextlib.ExitStack() as stack:
            for _ in range(1000):
                stack.enter_context(send(edge, "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"))
            wait_until(lambda: held(edge) == 1000)
            self.assertEqual(503, edge.get("a.test").status)
        self.publish(web=job(routes))
        wait_until(lambda: not held(edge))

    @extended
    def test_the_held_requests_of_all_jobs_are_bounded(self):
        edge = self.start("--trusted-proxies=127.0.0.1")
        hosts = [f"h{i}.test" for i in range(5)]
        self.publish(**{host: job([route(host, holdMs=600000)]) | {"isStarting": True} for host in hosts})
        with contextlib.ExitStack() as stack:
            for host in hosts * 800:
                stack.enter_context(send(edge, f"GET / HTTP/1.1\r\nHost: {host}\r\n\r\n"))
            wait_until(lambda: held(edge) == 4000)
            self.assertEqual(503, edge.get(hosts[0]).status)

    def test_a_job_that_is_down_has_a_page(self):
        page = Path(self.dir, "page.html")
        edge = self.start(f"--unavailable-page={page}")
        self.assertIn("page.html cannot be used", self.publish(web=job([route("a.test")])))
        reply = edge.get("a.test")
        self.assertEqual((503, "10"), (reply.status, reply.headers["Retry-After"]))
        self.assertIn(b"temporarily unavailable", reply.body)

        page.write_bytes("<p>100% %[src] zurück".encode().ljust(30000))
        edge.stop()
        edge.start()
        self.assertEqual(page.read_bytes(), edge.get("a.test").body)

    def test_which_requests_count_as_failed(self):
        edge = self.start("--access-log-mb=0")
        names = ("cut", "hang", "slow", "scan", "upload")
        self.publish(**{name: job([route(f"{name}.test")], self.server(f"{name}-task")) for name in names})
        figures = self.scheduler.figures
        wait_until(lambda: edge.get("hang.test", "/up") and figures["hang"], pause=0.2, what="the first report")

        def leave(host, seconds, path, method="GET", rest="\r\n"):
            with send(edge, f"{method} {path} HTTP/1.1\r\nHost: {host}\r\n{rest}") as s:
                s.settimeout(seconds)
                self.assertRaises(TimeoutError, s.recv, 1)

        with ThreadPoolExecutor(8) as pool:
            calls = [pool.submit(leave, "slow.test", 2, "/sleep/3"), pool.submit(edge.get, "slow.test", "/sleep/3"),
                     pool.submit(leave, "upload.test", 2, "/", "POST", "Content-Length: 999999\r\n\r\n" + "x" * 99999),
                     pool.submit(leave, "hang.test", 0.1, "/sleep/99"), pool.submit(leave, "hang.test", 3, "/sleep/99")]
            self.assertRaises(http.client.IncompleteRead, edge.get, "cut.test", "/cut")
            for path in ["/status/501"] * 3 + [f"/status/500/{i}" for i in (1, 2, 3, 4, 5, 5)]:
                edge.get("scan.test", path)
        for call in calls:
            call.result()

        wait_until(lambda: figures["hang"]["errors"], what="the verdict on the last request")
        for suffix in ("", "-task"):
            self.assertEqual([1, 1, 0, 9, 0], [figures[name + suffix]["errors"] for name in names], suffix)
            self.assertEqual(6, figures["scan" + suffix]["strayErrors"])


if __name__ == "__main__":
    unittest.main()
