"""Finds the instances to which this edge cannot connect, also before a visitor does.

It connects once to each new instance, and again only while that fails or HAProxy has marked the instance as down.
The scheduler stops no instance for a successor that no edge has reached.
"""
import contextlib
import socket
import threading
import time
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from .routing import Backend, Server

EVERY_S, CONNECT_S, CLOSE_S, AT_A_TIME = 1, 2, 0.2, 64
FAILING_S = 10  # after which that is a problem; a service without a health check may not listen yet
JOBS_PER_CALL = 100  # the limit of EdgeRequest.unreachablePorts


@dataclass
class Attempts:
    job: str
    last_at: float = 0  # 0: there has been none
    failing_since: float = 0  # 0: the last one has not failed
    is_refused: bool = False


def connect(server: Server) -> None:
    """Docker's proxy accepts a connection even if its container does not, and then closes it."""
    with socket.create_connection((server.address.strip("[]"), server.port), CONNECT_S) as connection:
        connection.settimeout(CLOSE_S)
        with contextlib.suppress(TimeoutError):
            if not connection.recv(1):
                raise ConnectionRefusedError


def try_server(server: Server, attempts: Attempts) -> None:
    began = time.monotonic()
    try:
        connect(server)
        attempts.failing_since = 0
    except OSError as e:
        attempts.failing_since = attempts.failing_since or began
        attempts.is_refused = isinstance(e, ConnectionRefusedError | ConnectionResetError)
    attempts.last_at = began


class Reach:
    """Other threads use `attempts`, `down` and `report`, which are replaced and never changed."""

    def __init__(self) -> None:
        self.attempts: dict[Server, Attempts] = {}
        self.down: set[str] = set()  # the names of the servers that HAProxy has marked
        self.report: list[dict[str, Any]] = []
        self.has_news = threading.Event()  # there may be a new instance

    def is_due(self, server: Server) -> bool:
        attempts = self.attempts[server]
        return not attempts.last_at or attempts.failing_since > 0 or (bool(self.down) and server.name in self.down)

    def unreached_tasks(self, backends: Iterable[Backend]) -> set[str]:
        """Those that have not been tried, or whose last attempt has failed."""
        known = self.attempts
        return {server.task_id for backend in backends for server in backend.servers.values()
                if not (attempts := known.get(server)) or not attempts.last_at or attempts.failing_since}

    def look(self, backends: Iterable[Backend]) -> None:
        self.attempts = {server: self.attempts.get(server) or Attempts(backend.job)
                         for backend in backends for server in backend.servers.values()}
        due = sorted(filter(self.is_due, self.attempts), key=lambda server: self.attempts[server].last_at)
        threads = [threading.Thread(target=try_server, args=(server, self.attempts[server]), daemon=True)
                   for server in due[:AT_A_TIME]]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

        by_job = {attempts.job: {"taskId": server.task_id, "port": server.port, "isRefused": attempts.is_refused}
                  for server, attempts in self.attempts.items()
                  if attempts.failing_since and attempts.last_at - attempts.failing_since >= FAILING_S}
        self.report = list(by_job.values())[:JOBS_PER_CALL]
