"""What surrounds the server: a registry, a queue of work, visitors, and the repository of backups.

All of it runs in this process, which has joined the network of the machine outside.
"""
import ctypes
import gzip
import http.client
import itertools
import json
import os
import re
import subprocess
import threading
import time
from base64 import b64encode
from collections import defaultdict
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import offsite
from history import Dump, Visit
from machines import Machine
from one_server import OUTSIDE, SERVER
from registry import FORMATS, Registry, digest

REGISTRY_PORT, QUEUE_PORT = 5000, 5001
LOGIN = "guest:barley-and-oats"
# The edge holds a request for 30 seconds, so a slow pull is longer than that.
USUAL_PULL_S, SLOW_PULL_S = 2, 40
STEP_S = 2
CLONE_NEWNET = 0x40000000


def join_network(machine: Machine) -> None:
    """Applies to this thread, and to the threads and processes that it starts from now on."""
    with open(f"/proc/{machine.pid}/ns/net", "rb") as network:
        assert ctypes.CDLL(None).setns(network.fileno(), CLONE_NEWNET) == 0


class Service:
    """An HTTP server, whose subclass has the responses."""

    def __init__(self, port: int) -> None:
        respond = self.respond

        class Handler(BaseHTTPRequestHandler):
            # Docker's containerd store tries TLS first, and gives that up only if it gets a status line.
            default_request_version = "HTTP/1.0"

            def do_GET(self) -> None:
                status, headers, body = respond(self.command, self.path, dict(self.headers))
                try:
                    self.send_response(status)
                    for name, value in ({"Content-Length": str(len(body))} | headers).items():
                        self.send_header(name, value)
                    self.end_headers()
                    self.wfile.write(body)
                except ConnectionError:
                    pass  # the caller has been killed

            do_HEAD = do_GET

            def log_message(self, *_: object) -> None:
                pass

        threading.Thread(target=ThreadingHTTPServer((OUTSIDE, port), Handler).serve_forever, daemon=True).start()

    def respond(self, method: str, path: str, headers: dict[str, str]) -> tuple[int, dict[str, str], bytes]:
        raise NotImplementedError


class SlowRegistry(Service):
    """Stands before the stock registry. It delays each layer, and refuses some images with the status 429."""

    def __init__(self, registry: Registry) -> None:
        self.registry = registry
        self.slow: set[str] = set()  # digests of layers
        self.refused: set[str] = set()  # repositories
        self.layers: dict[tuple[str, str], dict[str, object]] = {}
        super().__init__(REGISTRY_PORT)

    def push(self, name: str, layers: list[bytes], settings: dict[str, object], is_slow: bool = False) -> None:
        """name: REPOSITORY:TAG. is_slow applies to the last layer."""
        repository, tag = name.split(":")
        manifest_type, config_type, layer_type, _ = FORMATS["docker"]
        ids = [digest(layer) for layer in layers]
        for layer, key in zip(layers, ids, strict=True):
            if (repository, key) not in self.layers:
                self.layers[repository, key] = self.registry.add_blob(repository, gzip.compress(layer, 1), layer_type)
        if is_slow:
            self.slow.add(str(self.layers[repository, ids[-1]]["digest"]))

        config = {"os": "linux", "architecture": subprocess.getoutput("dpkg --print-architecture"), "config": settings,
                  "rootfs": {"type": "layers", "diff_ids": ids}}
        manifest = {"schemaVersion": 2, "mediaType": manifest_type, "layers": [self.layers[repository, i] for i in ids],
                    "config": self.registry.add_blob(repository, json.dumps(config).encode(), config_type)}
        self.registry.request("PUT", f"/v2/{repository}/manifests/{tag}", json.dumps(manifest).encode(), manifest_type)

    def respond(self, method: str, path: str, headers: dict[str, str]) -> tuple[int, dict[str, str], bytes]:
        if path.split("/")[2] in self.refused:
            error = {"code": "TOOMANYREQUESTS", "message": "You have reached your pull rate limit."}
            return 429, {"Content-Type": "application/json"}, json.dumps({"errors": [error]}).encode()
        if "/blobs/" in path:
            time.sleep(SLOW_PULL_S if path.rpartition("/")[2] in self.slow else USUAL_PULL_S)

        accepted = ", ".join(kind for kinds in FORMATS.values() for kind in kinds)
        connection = http.client.HTTPConnection(self.registry.address, timeout=120)
        connection.request(method, path, headers={"Accept": accepted})
        with connection.getresponse() as response:
            return response.status, dict(response.getheaders()), response.read()


@dataclass
class Attempt:
    item: int
    began: float
    is_done: bool = False


class Queue(Service):
    """Each environment has one worker, as a mailer has. So an item is handed out until it has been reported done."""

    def __init__(self) -> None:
        self.attempts: dict[str, list[Attempt]] = defaultdict(list)
        self.failing_migrations: set[str] = set()  # environments
        self.lock = threading.Lock()
        super().__init__(QUEUE_PORT)

    def respond(self, method: str, path: str, headers: dict[str, str]) -> tuple[int, dict[str, str], bytes]:
        _, environment, verb, *arguments = path.split("/")
        if verb == "migrate":
            return 503 if environment in self.failing_migrations else 200, {}, b""
        if verb == "step":
            time.sleep(STEP_S)
            return 200, {}, b""

        with self.lock:
            attempts = self.attempts[environment]
            if verb == "done":
                attempts[int(arguments[0])].is_done = True
                return 200, {}, b""
            item = 1 + max((a.item for a in attempts if a.is_done), default=0)
            attempts.append(Attempt(item, time.time()))
            return 200, {}, str(len(attempts) - 1).encode()


def visit(host: str, path: str, login: str = LOGIN, number: int = 0) -> Visit:
    began = time.time()
    headers = {"Host": host} | ({"Authorization": f"Basic {b64encode(login.encode()).decode()}"} if login else {})
    connection = http.client.HTTPConnection(SERVER, timeout=120)
    try:
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        text = response.read().decode().strip()
        return Visit(number, began, time.time(), response.status, text)
    except (OSError, http.client.HTTPException) as e:
        return Visit(number, began, time.time(), 0, repr(e))
    finally:
        connection.close()


@dataclass
class Visitor:
    """Sends one request after the other. In the path, {} is the number of the request."""

    host: str
    path: str
    pause_s: float
    login: str = LOGIN
    visits: list[Visit] = field(default_factory=list)

    def start(self) -> "Visitor":
        threading.Thread(target=self.run, daemon=True).start()
        return self

    def run(self) -> None:
        for number in itertools.count(1):
            self.visits.append(visit(self.host, self.path.format(number), self.login, number))
            time.sleep(self.pause_s)


class Repository:
    """Reads the off-site copies with restic, as docs/reference/offsite.md describes them."""

    def __init__(self) -> None:
        self.read: dict[str, Dump] = {}

    def restic(self, *arguments: str) -> str:
        variables = {"RESTIC_REPOSITORY": f"rest:http://{OUTSIDE}:8000/", "RESTIC_PASSWORD": offsite.PASSWORD}
        return subprocess.check_output(["restic", "--no-lock", "--no-cache", *arguments], text=True,
                                       env=os.environ | variables)

    def dumps(self, job: str) -> list[Dump]:
        """The oldest first."""
        ids = [s["id"] for s in json.loads(self.restic("snapshots", "--json", f"--tag=dump=1,job={job}"))]
        for new in set(ids) - set(self.read):
            text = self.restic("dump", new, f"/volume+{job.replace('/', '+')}+0.tar")
            rows = re.search(r"(?ms)^COPY public.orders .*?\n(.*?)^\\\.$", text)
            self.read[new] = Dump(new, re.findall(r"(?m)^CREATE DATABASE (\w+)", text),
                                  set(map(int, rows[1].split())) if rows else set(), "public.trap" not in text)
        return [self.read[each] for each in ids]
