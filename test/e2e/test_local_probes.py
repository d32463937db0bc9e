"""HTTP and TCP health checks of mesos-local, against a server in this process."""

import contextlib
import os
import socket
import socketserver
import threading
import unittest

from test_local_groups import Launches, task

OFTEN = {"delay_seconds": 0.0, "interval_seconds": 0.05, "grace_period_seconds": 0.0, "consecutive_failures": 100000}
RESPONSES = {
    "/ok": b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok",
    "/old": b"HTTP/1.0 200 OK\r\n\r\nuntil the end",
    "/empty": b"HTTP/1.1 204 No Content\r\n\r\n",
    "/large": b"HTTP/1.0 200 OK\r\nContent-Length: 3000000\r\n\r\n" + b"x" * 3000000,
    "/lax": b"HTTP/1.0 200 OK\nA b: c\n\n",
    "/to-ok": b"HTTP/1.0 302 Found\r\nLocation: /ok\r\n\r\n",
    "/to-busy": b"HTTP/1.0 302 Found\r\nLocation: /busy\r\n\r\n",
    "/busy": b"HTTP/1.0 503 Busy\r\n\r\n",
    "/cut": b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nok",
    "/closed": b"",
}


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError, IndexError):
            request = self.request.recv(9999).decode()
            self.server.requests.append(request)
            if (path := request.split()[1]) in RESPONSES:
                self.request.sendall(RESPONSES[path])
            else:
                self.request.recv(1)


class Probes(Launches):
    def setUp(self):
        super().setUp()
        self.server = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler))
        self.server.requests, self.server.daemon_threads = [], True
        threading.Thread(target=self.server.serve_forever, args=(0.05,)).start()
        self.addCleanup(self.server.shutdown)
        self.begin()

    def verdict(self, name, path=None, port=None, timeout_s=60.0):
        """Whether the first check passes, and the log of the executor."""
        target = {"port": port or self.server.server_address[1]}
        kind = {"type": "HTTP", "http": target | {"path": path}} if path else {"type": "TCP", "tcp": target}
        self.launch(task(name, "exec sleep 1000", health_check=OFTEN | kind | {"timeout_seconds": timeout_s}))
        is_healthy = self.wait(name, lambda s: "healthy" in s)["healthy"]
        self.s.kill(name)
        self.last(name)
        return is_healthy, self.output(name, "stderr")

    def test_the_usual_cases_start_no_process(self):
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        for n, (options, cause) in enumerate((
            ({"path": "/ok"}, None), ({"path": "/old"}, None), ({"path": "/empty"}, None), ({}, None),
            ({"path": "/busy"}, "Unexpected HTTP response code: 503"),
            ({"path": "/cut"}, "without a complete response"),
            ({"path": "/closed"}, "without a complete response"),
            ({"path": "/silent", "timeout_s": 0.1}, "timed out after 0.1secs"),
            ({"path": "/ok", "port": closed.getsockname()[1]}, "curl: (7) Failed to connect to 127.0.0.1"),
            ({"port": closed.getsockname()[1]}, "TCP connection failed"),
        )):
            is_healthy, log = self.verdict(f"t{n}", **options)
            self.assertEqual(is_healthy, not cause, (options, log))
            self.assertIn(cause or "", log)
            self.assertNotIn(" returned: ", log)

    def test_other_responses_count_as_for_curl(self):
        for path, passes in ("/large", True), ("/lax", True), ("/to-ok", True), ("/to-busy", False):
            self.assertEqual(self.verdict(path[1:], path)[0], passes, path)

    def test_headers_are_sent_and_then_no_redirect_is_followed(self):
        headers = r"Host\0072\0040shop.test\nX-A\0072\0040\0134n\0303\0251"
        is_healthy, log = self.verdict("t", f"/to-busy#aurora-headers={headers}")
        self.assertTrue(is_healthy, log)
        self.assertNotIn(" returned: ", log)
        lines = self.server.requests[0].splitlines()
        self.assertEqual(lines[:3], ["GET /to-busy HTTP/1.1", "Host: shop.test", "X-A: \\né"])

    def test_no_descriptor_is_left(self):
        self.verdict("first", "/ok")
        before = len(os.listdir(f"/proc/{self.process.pid}/fd"))
        for n in range(8):
            self.verdict(f"t{n}", ("/ok", "/silent", None)[n % 3], timeout_s=0.1)
        self.assertLess(len(os.listdir(f"/proc/{self.process.pid}/fd")), before + 5)


if __name__ == "__main__":
    unittest.main()
