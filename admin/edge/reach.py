"""Finds the instances to which this edge cannot connect, also before a visitor does.

It connects once to each new instance, and again only while that fails or HAProxy has marked the instance as down.
"""
import socket
import threading
import time
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from .routing import Backend, Server

EVERY_S, CONNECT_S, AT_A_TIME = 5, 2, 64
FAILURES_REPORTED = 3  # in a row; a service without a health check may not listen yet
JOBS_PER_CALL = 100  # the limit of EdgeRequest.unreachablePorts


@dataclass
class Attempts:
    job: str
    last_at: float = 0  # 0: there has been none
    failures: int = 0
    is_refused: bool = False


def try_server(server: Server, attempts: Attempts) -> None:
    attempts.last_at = time.monotonic()
    try:
        socket.create_connection((server.address.strip("[]"), server.port), CONNECT_S).close()
        attempts.failures = 0
    except OSError as e:
        attempts.failures += 1
        attempts.is_refused = isinstance(e, ConnectionRefusedError)


class Reach:
    """Other threads use `down` and `report`, which are replaced and never changed."""

    def __init__(self) -> None:
        self.attempts: dict[Server, Attempts] = {}
        self.down: set[str] = set()  # the names of the servers that HAProxy has marked
        self.report: list[dict[str, Any]] = []

    def is_due(self, server: Server) -> bool:
        attempts = self.attempts[server]
        return not attempts.last_at or attempts.failures > 0 or (bool(self.down) and server.name in self.down)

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
                  for server, attempts in self.attempts.items() if attempts.failures >= FAILURES_REPORTED}
        self.report = list(by_job.values())[:JOBS_PER_CALL]
