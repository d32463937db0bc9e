"""The memory limits, timeouts and descriptor shares of reference/api.md, at full size and with default flags.

The figures are read from the page. Each test goes to a limit and one past it.
"""
import contextlib
import http.client
import json
import os
import pathlib
import re
import select
import socket
import sys
import unittest

from clock import Clock
from cluster import Cluster, free_port, wait_until
from secured import DEADLINE_S, job, succeed
from test_client_limits import MANUAL, MB, amount
from tiers import extended, in_ci

TIER = "full"

PROSE = " ".join(MANUAL.split())
PROXY = "127.0.0.9"
TASKS = "/api/v1/getTasksStatus?role=www"
THRIFT_TASKS = b"\x80\x01\x00\x01\0\0\0\x0egetTasksStatus\0\0\0\1\x0c\0\1\0\0"  # with an empty query
MINUTE_MS = 60000
BODY_BYTES = 32 * MB  # the largest request
BEHIND_A_STREAM = 63  # further requests that a connection may have outstanding
# The HTTP server handles a timeout this long after it is due, so that it first reads what has arrived.
GRACE_MS = 1


def figures(pattern):
    return [amount(text) for text in re.search(pattern, PROSE).groups()]


def request(path):
    return f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode()


def is_readable(sock):
    poll = select.poll()
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))


def kernel_queues():
    """Bytes to send and bytes to read of each established IPv4 socket, by its own and its peer's address."""
    def address(text):
        ip, port = text.split(":")
        return socket.inet_ntoa(int(ip, 16).to_bytes(4, sys.byteorder)), int(port, 16)
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return {(address(r[1]), address(r[2])): [int(n, 16) for n in r[4].split(":")] for r in rows if r[3] == "01"}


class LimitsTest(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(simulate=True, start=False, flags=[f"-trusted_proxies={PROXY}"]))
        self.s = self.c.scheduler

    def connect(self, source="127.0.0.1", port=None):
        address = "127.0.0.1", port or self.s.http_port
        return self.enterContext(socket.create_connection(address, DEADLINE_S, (source, 0)))

    def response(self, sock):
        response = self.enterContext(http.client.HTTPResponse(sock))
        response.begin()
        return response

    def status(self, path, source):
        with self.connect(source) as sock:
            sock.sendall(request(path))
            with self.response(sock) as response:
                return response.status


class FrozenTest(LimitsTest):
    def start(self, large_job=False):
        self.clock = Clock(self.s)
        self.c.start()
        if large_job:  # 80 MB as a response
            succeed(self.c, "createJob", description=job("large", command="x" * 100000, instances=800, cpus=999))
        self.clock.freeze()

    def wait_received(self, *socks):
        """Waits until the scheduler has read all that was sent."""
        def is_received(sock, queues):
            ends = sock.getsockname(), sock.getpeername()
            return queues.get(ends, [1, 1])[0] == 0 and queues.get(ends[::-1], [1, 1])[1] == 0

        def are_received():
            queues = kernel_queues()
            return all(is_received(sock, queues) for sock in socks)
        wait_until(are_received, DEADLINE_S, pause=0.01, what="the scheduler reads the requests")
        self.clock.settle()


class RequestMemoryTest(FrozenTest):
    SHARE, TOTAL, SMALL = figures(r"received or handled \| (.+?) \| (.+?) \|.*?requests up to (\d+ KB)")

    def upload(self, source, n):
        """Sends n bytes of a body that is longer."""
        sock = self.connect(source)
        sock.sendall(b"POST /api/v1/getJobs HTTP/1.0\r\nContent-Length: %d\r\n\r\n" % BODY_BYTES + b" " * n)
        return sock

    def hold(self, source, n):
        piece = BODY_BYTES - 1
        return [self.upload(source, min(piece, n - at)) for at in range(0, n, piece)]

    def assert_limit(self, source, held, status):
        """The requests in `held` leave 2 * SMALL bytes of the limit."""
        self.wait_received(*held)
        last = self.upload(source, 2 * self.SMALL)
        self.wait_received(last)
        self.assertEqual([sock for sock in (*held, last) if is_readable(sock)], [])
        last.sendall(b" ")
        self.assertEqual(self.response(last).status, status)

        held.append(self.upload(source, 2 * self.SMALL))  # at the limit again
        self.wait_received(held[-1])
        small = self.upload(source, self.SMALL)
        self.wait_received(small)
        self.assertEqual([sock for sock in (*held, small) if is_readable(sock)], [])
        small.sendall(b" ")
        self.assertEqual(self.response(small).status, status)

    def test_one_address(self):
        self.start()
        self.assert_limit("127.0.0.2", self.hold("127.0.0.2", self.SHARE - 2 * self.SMALL), 429)

    @extended
    def test_all_together(self):
        """A proxy holds more than the share of an address."""
        self.start()
        held = self.hold("127.0.0.2", self.SHARE // 2) + self.hold(PROXY, self.TOTAL - self.SHARE // 2 - 2 * self.SMALL)
        self.assert_limit("127.0.0.3", held, 503)


class ResponseMemoryTest(FrozenTest):
    """Responses that are pipelined behind an event stream stay in the scheduler, whatever the kernel could buffer."""
    SHARE, TOTAL = figures(r"decoded arguments \| (.+?) \| (.+?) \|")

    def setUp(self):
        super().setUp()
        self.start()
        files = re.findall(r'"(/assets/[^"]+)"', self.s.get("/scheduler").decode())
        self.sizes = {path: self.size_of(path) for path in (*files, "/health")}

    def size_of(self, path):
        with self.connect() as sock:
            sock.sendall(request(path))
            sock.shutdown(socket.SHUT_WR)
            return sum(map(len, iter(lambda: sock.recv(MB), b"")))

    def pipeline(self, source, paths):
        sock = self.connect(source)
        sock.sendall(request("/api/v1/events") + b"".join(map(request, paths)))
        return sock

    def hold(self, source, n):
        """Leaves responses of up to n bytes unread, and less than one response of /health fewer. Returns the bytes."""
        paths, left = [], n
        for path in sorted(self.sizes, key=self.sizes.get, reverse=True):
            count, left = divmod(left, self.sizes[path])
            paths += [path] * count
        socks = [self.pipeline(source, paths[i:i + BEHIND_A_STREAM]) for i in range(0, len(paths), BEHIND_A_STREAM)]
        self.wait_received(*socks)
        return n - left

    def outcomes(self, source):
        """Of a page, of a call, and of a health check."""
        with self.connect(source) as sock:
            sock.sendall(request("/api/v1/getJobs?ownerRole=none"))
            with self.response(sock) as response:
                code = json.load(response)["responseCode"]
        return self.status("/tiers", source), code, self.status("/health", source)

    def assert_limit(self, source, status):
        self.assertEqual(self.outcomes(source), (200, "OK", 200))
        last = self.pipeline(source, ["/health"])
        self.wait_received(last)
        self.assertEqual(self.outcomes(source), (status, "ERROR_TRANSIENT", 200))
        self.assertEqual(self.outcomes("127.0.0.1"), (200, "OK", 200), "a client without unread responses")

    def test_one_address(self):
        self.hold("127.0.0.2", self.SHARE)
        self.assert_limit("127.0.0.2", 429)

    @extended
    def test_all_together(self):
        """A proxy holds more than the share of an address."""
        held = self.hold("127.0.0.2", self.SHARE // 2)
        self.hold(PROXY, self.TOTAL - held)
        self.assert_limit("127.0.0.2", 503)


class TimeoutTest(FrozenTest):
    REQUEST_MS, = figures(r"complete within (\d+ seconds)")
    RESPONSE_MS, = figures(r"finished after (\d+ minutes)")
    PER_MINUTE, = figures(r"reads less than (\d+ MB) in a minute")

    def test_request(self):
        """Bytes that arrive meanwhile do not extend the time."""
        self.start()
        timely, late = self.connect(), self.connect()
        for text in (b"GET /tiers HTTP/1.1\r\n", b"Host: x\r\n"):
            for sock in (timely, late):
                sock.sendall(text)
            self.wait_received(timely, late)
            self.clock.advance(self.REQUEST_MS // 2 - 1)
        self.clock.advance(GRACE_MS)  # for earlier timeouts
        self.clock.advance(1)  # to the limit
        timely.sendall(b"\r\n")
        self.assertEqual(self.response(timely).status, 200)
        self.assertFalse(is_readable(late))
        self.clock.advance(GRACE_MS)
        self.assertEqual(self.response(late).status, 408)

    def reader(self):
        """With small segments and a small window, the kernels buffer as little as on a slow link."""
        sock = self.enterContext(socket.socket())
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 10)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        sock.settimeout(DEADLINE_S)
        sock.connect(("127.0.0.1", self.s.http_port))
        sock.sendall(request(TASKS))
        return sock

    def pass_time(self, ms):
        """Time passes only while the scheduler waits for its clients, and not while it encodes."""
        def is_asleep():
            threads = pathlib.Path(f"/proc/{self.s.pid}/task").glob("*/stat")
            return all(stat.read_text().rpartition(") ")[2].startswith("S") for stat in threads)
        wait_until(is_asleep, DEADLINE_S, pause=0.001, what="the scheduler has nothing to do")
        self.clock.advance(ms)

    def test_slow_readers(self):
        """Two clients read once a second, an eighth above and below the minimum. A third one does not read."""
        self.start(large_job=True)
        socks = {name: self.reader() for name in ("fast", "slow", "stalled")}
        responses = {name: self.response(sock) for name, sock in socks.items()}
        per_minute = {"fast": self.PER_MINUTE * 9 // 8, "slow": self.PER_MINUTE * 7 // 8, "stalled": 0}

        def closed_after(seconds):
            for _ in range(seconds):
                for name, response in responses.items():
                    with contextlib.suppress(http.client.IncompleteRead):
                        response.read(per_minute[name] // 60)
                self.pass_time(1000)
            self.s.request("POST", "/logconfig", marker := f"marker-{self.clock.now:%M%S}")
            wait_until(lambda: marker in self.s.log, DEADLINE_S, what="the process log is written")
            return {name for name, sock in socks.items()
                    if f"slow-client-closed peer=127.0.0.1:{sock.getsockname()[1]} " in self.s.log}
        self.assertEqual(closed_after(59), set())
        self.assertIn("stalled", closed_after(11))
        self.assertEqual(closed_after(170), {"stalled", "slow"})
        self.assertRaises(http.client.IncompleteRead, responses["stalled"].read)

    def test_response(self):
        """All clients read faster than the minimum. One finishes in the last millisecond."""
        thrift_port = free_port()
        self.s.argv.append(f"-thrift_port={thrift_port}")
        self.start(large_job=True)
        socks = [self.connect(), self.connect(), self.connect(), self.connect(port=thrift_port)]
        for sock, text in zip(socks, (request(TASKS), request(TASKS), request(TASKS).replace(b"1.1", b"1.0"),
                                      len(THRIFT_TASKS).to_bytes(4, "big") + THRIFT_TASKS), strict=True):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)  # else the kernel may take the whole body
            sock.sendall(text)
        timely, chunked, sized = map(self.response, socks[:3])
        framed = self.enterContext(socks[3].makefile("rb"))
        left_of_frame = int.from_bytes(framed.read(4), "big")

        step_ms, step_bytes = MINUTE_MS // 2, self.PER_MINUTE * 3 // 2  # any minute contains one whole step
        for at in range(0, self.RESPONSE_MS - 1, step_ms):
            for body in (timely, chunked, sized, framed):
                self.assertEqual(len(body.read(step_bytes)), step_bytes)
            left_of_frame -= step_bytes
            self.clock.advance(min(step_ms, self.RESPONSE_MS - 1 - at))
        self.assertTrue(timely.read().endswith(b"}"))

        self.clock.advance(1)
        self.assertRaises(http.client.IncompleteRead, chunked.read)
        self.assertRaises(http.client.IncompleteRead, sized.read)
        self.assertLess(len(framed.read(left_of_frame)), left_of_frame)


@in_ci
class DescriptorShareTest(LimitsTest):
    def setUp(self):
        super().setUp()
        self.argv = self.s.argv
        self.c.master.start()

    def start(self, limit):
        self.s.argv = ["prlimit", f"--nofile={limit}", *self.argv]
        self.s.start()

    def descriptors(self):
        return {int(name) for name in os.listdir(f"/proc/{self.s.pid}/fd")}

    def occupy(self, source):
        """Returns the status of a request. A connection that is accepted stays busy with a second request."""
        sock = self.connect(source)
        sock.sendall(request("/tiers") + b"GET /tiers HTTP/1.1\r\n")
        status = int(sock.recv(12)[-3:])
        if status != 200:
            sock.close()
        return status

    def test_shares(self):
        self.assertIn("about three quarters of the descriptors, and one address at most half of those", PROSE)
        limit = 256
        of_clients = limit * 3 // 4
        self.start(limit)
        self.assertEqual([self.occupy("127.0.0.2") for _ in range(of_clients // 2 + 1)],
                         [200] * (of_clients // 2) + [429])

        # The scheduler's own files count, too. It may have one open for a moment, so a rejection alone proves nothing.
        def is_full():
            return self.occupy(PROXY) == 503 and self.descriptors() >= set(range(of_clients))
        wait_until(is_full, DEADLINE_S, pause=0, what="clients take three quarters")
        wait_until(lambda: max(self.descriptors()) == of_clients - 1, DEADLINE_S, what="clients take no more")

    def test_warning(self):
        """It appears if clients get fewer connections than the table shows. The reserve is four whole sixteenths."""
        connections, = figures(r"\| connections \| \S+ \| (\S+) \|")
        enough = min(n for n in range(connections, 2 * connections) if n - n // 16 * 4 >= connections)
        for limit, warns in ((enough, False), (enough - 1, True)):
            self.start(limit)
            self.s.stop()
            self.assertEqual("WARN low-file-limit " in self.s.log, warns, limit)


if __name__ == "__main__":
    unittest.main()
