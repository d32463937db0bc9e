"""The table of client limits in docs/reference/api.md#limits-of-clients, with default flags."""
import http.client
import pathlib
import re
import resource
import select
import socket
import unittest

from cluster import Cluster, wait_until
from secured import DEADLINE_S, ROOT, job, run_job

MANUAL = (ROOT / "docs/reference/api.md").read_text().partition("## Limits of clients")[2]
MB = 1 << 20
BATCH = 128
CONSTANTS = {"connections": ("HOST_CONNECTIONS", "HTTP_CONNECTIONS"),
             "requests that are": ("HOST_REQUEST_BYTES", "HTTP_REQUEST_BYTES"),
             "memory held": ("HOST_ANSWER_BYTES", "HTTP_ANSWER_BYTES"),
             "queued calls": ("CLIENT_CALLS", "WAITING_CALLS"), "queued pages": ("HOST_CONNECTIONS", "WAITING_CALLS"),
             "concurrent requests": ("CLIENT_SANDBOX_READERS", "SANDBOX_READERS"),
             "downloads": ("CLIENT_DOWNLOADS", "DOWNLOADS")}


def constant(name):
    value, shift = re.search(rf"#define LIMIT_{name} \D*(\d+)u?(?: << (\d+))?",
                             (ROOT / "core/base/limits.h").read_text()).groups()
    return int(value) << int(shift or 0)


def amount(text):
    number, _, unit = text.replace(",", "").partition(" ")
    return int(number) * {"": 1, "KB": 1 << 10, "MB": MB, "GB": MB << 10, "seconds": 1000, "minutes": 60000}[unit]


class ManualTest(unittest.TestCase):
    """The unit tests go to each constant and one past it."""

    def test_the_figures_are_those_of_the_code(self):
        table = re.search(r"\| resource \|.*?\n\| ---.*?\n(.*?)\n\n", MANUAL, re.S)[1]
        for row, (start, names) in zip(table.splitlines(), CONSTANTS.items(), strict=True):
            cells = row.strip("| ").split(" | ")
            self.assertTrue(cells[0].startswith(start), row)
            self.assertEqual([amount(cell) for cell in cells[1:3]], [constant(name) for name in names], row)
        for pattern, name in ((r"requests up to (\d+ KB)", "HTTP_SMALL_BYTES"), (r"(\d+) outstanding", "HTTP_PIPELINE"),
                              (r"complete within\s(\d+ seconds)", "HTTP_REQUEST_MS"),
                              (r"finished after (\d+ minutes)", "RESPONSE_MS")):
            self.assertEqual(amount(re.search(pattern, MANUAL)[1]), constant(name))
        self.assertEqual(constant("HTTP_IDLE_MS"), 60000)


class ClientLimitsTest(unittest.TestCase):
    def setUp(self):
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.c = self.enterContext(Cluster(flags=["-trusted_proxies=127.0.0.9"]))
        self.s = self.c.scheduler

    def send(self, source, text):
        sock = self.enterContext(socket.create_connection(("127.0.0.1", self.s.http_port), DEADLINE_S, (source, 0)))
        sock.sendall(text)
        return sock

    def status(self, sock):
        with http.client.HTTPResponse(sock) as response:
            response.begin()
            response.read()
            return response.status

    def occupy(self, source, n):
        """Each connection has had a response, and is busy with another request."""
        requests = b"GET /tiers HTTP/1.1\r\nHost: x\r\n\r\nGET /tiers HTTP/1.1\r\n"
        for _ in range(n // BATCH):
            batch = [self.send(source, requests) for _ in range(BATCH)]
            self.assertEqual({sock.recv(12) for sock in batch}, {b"HTTP/1.1 200"})

    def statuses(self, source):
        return [self.status(self.send(source, b"GET %s HTTP/1.0\r\n\r\n" % path))
                for path in (b"/tiers", b"/health", b"/healthz", b"/leaderhealth")]

    def test_connections(self):
        self.occupy("127.0.0.2", 2048)
        self.assertEqual(self.statuses("127.0.0.2"), [429, 200, 200, 200])

    def test_a_proxy_may_take_all_connections(self):
        self.occupy("127.0.0.9", 4096)
        self.assertEqual(self.statuses("127.0.0.2"), [503, 200, 200, 200])

    def test_each_client_of_a_proxy_has_its_own_downloads(self):
        task = run_job(self.c, job("a", command="truncate -s 60M part; mv part big; exec sleep 1000"))
        wait_until(lambda: next(pathlib.Path(self.c.dir).rglob("big"), None), DEADLINE_S)

        def download(client):
            request = f"GET /api/v1/download?task={task}&file=big HTTP/1.0\r\nX-Forwarded-For: {client}\r\n\r\n"
            return int(self.send("127.0.0.9", request.encode()).recv(12)[-3:])
        self.assertEqual([download(f"2001:db8::{i}") for i in range(17)], [200] * 16 + [429])
        self.assertEqual(download("2001:db8:0:1::1"), 200)

    def upload(self, source, length):
        """Sends a request without its last byte."""
        return self.send(source, b"POST /api/v1/getJobs HTTP/1.0\r\nContent-Length: %d\r\n\r\n" % length
                         + b" " * (length - 1))

    def finish(self, sock):
        sock.sendall(b" ")
        return self.status(sock)

    def test_requests_in_progress(self):
        held = [self.upload("127.0.0.2", 15 * MB) for _ in range(8)]
        self.assertEqual(self.finish(self.upload("127.0.0.2", 7 * MB)), 200)
        held.append(self.upload("127.0.0.2", 9 * MB))
        refused, = wait_until(lambda: select.select(held, [], [], 0)[0], DEADLINE_S)
        self.assertEqual(self.status(refused), 429)
        self.assertEqual(self.finish(self.upload("127.0.0.3", 9 * MB)), 200)


if __name__ == "__main__":
    unittest.main()
