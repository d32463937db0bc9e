"""aurora-addresses with a stand-in for the scheduler, in the network namespace of the caller, which must be its own."""
import ctypes
import http.server
import json
import os
import subprocess
import tempfile
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, TypeVar

from cluster import Process, wait_until
from engines import CLONE_NEWNET

RANGE = "198.19.0.0/16"
LATER = {"fieldOfALaterRelease": [{"which": "the program ignores"}]}
T = TypeVar("T")


def job(name: str, address: str, *endpoints: tuple[str, str, int, int]) -> dict[str, Any]:
    """An endpoint is an agent, a protocol, a port and a host port."""
    return {"job": f"shop/prod/{name}", "address": address, "name": f"{name}.prod.shop.aurora", **LATER,
            "endpoints": [{"host": host, "ports": [{"protocol": protocol, "port": port, "hostPort": host_port}]}
                          for host, protocol, port, host_port in endpoints]}


def in_network_of(pid: int, work: Callable[[], T]) -> T:
    """Runs it in a thread that has entered the network of that process. Sockets that it opens stay there."""
    def entered() -> T:
        with open(f"/proc/{pid}/ns/net", "rb") as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0
        return work()

    with ThreadPoolExecutor(1) as pool:
        return pool.submit(entered).result()


class Handler(http.server.BaseHTTPRequestHandler):
    server: "Feed"

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["request"]
        body = json.dumps({"responseCode": "OK", "result": {"addressState": self.server.answer(request)}}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


class Feed(http.server.ThreadingHTTPServer):
    """Sends everything after each change."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.changed, self.version, self.error = threading.Condition(), 0, ""
        self.state: dict[str, Any] = {}
        self.warning = ""
        self.refusals: list[dict[str, str]] = []
        self.set([])
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def set(self, jobs: list[dict[str, Any]], **fields: Any) -> None:
        with self.changed:
            self.version += 1
            self.state = {"cursor": str(self.version), "isReset": True, "more": False, "jobs": jobs, "machines": [],
                          "range": RANGE, "frameworkId": "first"} | LATER | fields
            self.changed.notify_all()

    def answer(self, request: dict[str, Any]) -> dict[str, Any]:
        with self.changed:
            self.error, self.warning = request["error"], request.get("warning", "")
            self.refusals += request.get("refusals", [])
            self.changed.wait_for(lambda: request["cursor"] != str(self.version), request["waitMs"] / 1000)
            return self.state

    def handle_error(self, *_: Any) -> None:
        """The program may be stopped during a call."""


class AddressMachine:
    def __init__(self, build: str, *options: str) -> None:
        self.directory = tempfile.TemporaryDirectory(prefix="aurora-addresses-")
        self.state = Path(self.directory.name, "state")
        self.feed = Feed()
        self.program = [os.path.join(build, "aurora-addresses"), f"--directory={self.state}"]
        argv = [*self.program, f"--scheduler=http://127.0.0.1:{self.feed.server_port}", *options]
        self.process = Process("aurora-addresses", argv, self.directory.name)
        self.process.spawn()

    def stored(self) -> Any:
        path = self.state / "state.json"
        return json.loads(path.read_bytes())["jobs"] if path.exists() else None

    def apply(self, *jobs: dict[str, Any], **fields: Any) -> None:
        """The state is stored after the rules are in place."""
        self.feed.set(list(jobs), **fields)
        wait_until(lambda: self.stored() == list(jobs), 30, pause=0.01, what="the rules are applied")

    def close(self) -> None:
        self.process.stop()
        subprocess.run([*self.program, "--remove"], check=True)
        self.feed.shutdown()
        self.feed.server_close()
        self.directory.cleanup()
