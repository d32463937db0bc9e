"""Runs aurora-edge on free ports of loopback, and sends requests through it."""
import collections
import contextlib
import http.client
import os
import socket
import ssl
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from cluster import Process, free_port, wait_until

HEALTH = "/.aurora/health"
WEB_SERVER = Path(__file__).with_name("web_server.py").read_text(encoding="utf-8")


def web_job(key: str, routes: Any, version: str = "1", **fields: Any) -> dict[str, Any]:
    """A service that runs web_server.py."""
    return {"job": key, "command": "exec /usr/bin/python3 -S server.py", "files": {"server.py": {"text": WEB_SERVER}},
            "env": {"VERSION": version}, "ports": ["http"], "ram": "64 MB", "routes": routes,
            "health": {"every": "1s", "delay": "200ms", "grace": "60s", "timeout": "30s"},
            "update": {"watch": "200ms"}, **fields}


class Reply(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes


class Edge(Process):
    daemon = True

    def __init__(self, directory: str, schedulers: Sequence[str], name: str = "edge1", token: str | None = None,
                 options: Sequence[str] = (), build: str | None = None) -> None:
        self.http_port, self.https_port, self.state = free_port(), free_port(), Path(directory, name)
        argv = ["/usr/bin/python3", f"{build or os.environ['BUILD']}/aurora-edge", f"--name={name}",
                f"--scheduler={','.join(schedulers)}", f"--directory={self.state}", "--listen=127.0.0.1",
                f"--http-port={self.http_port}", f"--https-port={self.https_port}", *options]
        if "HAPROXY" in os.environ:  # to try another version
            argv.insert(2, f"--haproxy={os.environ['HAPROXY']}")
        self.token_file = Path(directory, f"{name}.token")
        if token:
            self.token_file.write_text(token + "\n", encoding="utf-8")
            argv.append(f"--token-file={self.token_file}")
        super().__init__(name, argv, directory)

    def __enter__(self) -> "Edge":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        self.spawn()
        self.wait_ready(lambda: self.get("any", HEALTH).status == 200, pause=0.05)

    def connect(self, host: str, tls: ssl.SSLContext | None = None) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(host)
        connection.auto_open = 0  # the host is only a name for the edge
        plain = socket.create_connection(("127.0.0.1", self.https_port if tls else self.http_port), timeout=60)
        connection.sock = tls.wrap_socket(plain, server_hostname=connection.host) if tls else plain
        return connection

    def get(self, host: str, path: str = "/", tls: ssl.SSLContext | None = None, method: str = "GET",
            headers: dict[str, str] | None = None) -> Reply:
        with contextlib.closing(self.connect(host, tls)) as connection:
            connection.request(method, path, headers=headers or {})
            response = connection.getresponse()
            return Reply(response.status, response.headers, response.read())

    def wait_for(self, host: str, expected: int | bytes, path: str = "/", tls: ssl.SSLContext | None = None) -> None:
        """Waits for a status or a body."""
        wait_until(lambda: expected in self.get(host, path, tls), what=f"{host}{path} gives {expected!r}")

    def ask(self, command: str) -> str:
        """Sends a command to HAProxy."""
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(str(self.state / "admin.sock"))
            s.sendall(command.encode() + b"\n")
            return b"".join(iter(lambda: s.recv(65536), b"")).decode()


class SteadyRequests(threading.Thread):
    """Sends requests for the length of a `with`, five on each connection, and fails the test if one fails."""

    def __init__(self, edge: Edge, host: str, tls: ssl.SSLContext | None = None,
                 methods: Sequence[str] = ("GET", "POST"), path: str = "/sleep/0.02") -> None:
        super().__init__(daemon=True)
        self.edge, self.host, self.tls, self.methods, self.path = edge, host, tls, methods, path
        self.bodies: collections.Counter[bytes] = collections.Counter()
        self.failures: list[str] = []
        self.ending = threading.Event()

    def use_one_connection(self) -> None:
        with contextlib.closing(self.edge.connect(self.host, self.tls)) as connection:
            for i in range(5):
                connection.request(self.methods[i % len(self.methods)], self.path)
                response = connection.getresponse()
                if response.status != 200:
                    raise http.client.HTTPException(f"status {response.status}")
                self.bodies[response.read()] += 1
                if response.will_close:
                    return

    def run(self) -> None:
        while not self.ending.wait(0.005):
            try:
                self.use_one_connection()
            except (OSError, http.client.HTTPException) as e:
                self.failures.append(repr(e))

    def wait_for_more(self, n: int = 10) -> None:
        goal = self.bodies.total() + n
        wait_until(lambda: self.failures or self.bodies.total() >= goal, what="more requests")

    def __enter__(self) -> "SteadyRequests":
        self.start()
        self.wait_for_more(1)
        return self

    def __exit__(self, error: object, *_: object) -> None:
        if not error:
            self.wait_for_more()
        self.ending.set()
        self.join()
        assert error or not self.failures, \
            f"{len(self.failures)} requests failed and {self.bodies.total()} succeeded: {self.failures[:5]}"
