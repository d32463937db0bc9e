"""What HAProxy's counters cannot tell about failed requests, from the log lines of those that did not end well.

The counters have each status of 5xx. The lines add the responses that broke off and the requests that were never
answered, and show which errors a scanner has caused.
"""
import collections
import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from .routing import Backend

LINE = re.compile(r'(\S+) \[\S+\] \S+ (\S+ \S+) (-?\d+) \d+ (\d+) (\S+):(\d+) (\S\S)')
MAX_LINES = 5000  # that wait to be read, and requests that wait for a verdict

SHORTEST_PATIENCE_MS = 1500  # a visitor who leaves sooner says nothing about the job
VERDICT_S = 5  # for a slow response to another visitor, which would show that the job still responds
SLOW_MEMORY_S = 60

UNSUPPORTED = (501, 505)  # a method or a version of HTTP that no page of the job uses
PATHS_OF_A_VISITOR = 2  # a client that fails on ever new paths beyond these is a scanner
MAX_CLIENTS, MAX_PATHS, CLIENT_MEMORY_S = 200, 1000, 15 * 60


class Line(NamedTuple):
    client: str
    request: str  # the method and the path
    status: int
    ms: int
    address: str
    port: int
    ending: str  # HAProxy's termination state: who has ended the request, and in which phase


class Finding(NamedTuple):
    """An amendment to the counters of a server."""
    backend: str
    server: str
    requests: int = 0  # a server counts a request only with its response
    errors: int = 0
    stray_errors: int = 0


class Abandoned(NamedTuple):
    at: float
    waited_ms: int
    finding: Finding


def parse_line(text: bytes) -> Line | None:
    """None if the request has reached no instance, or the line was cut."""
    m = LINE.fullmatch(text.decode(errors="replace"))
    return Line(m[1], m[2], int(m[3]), int(m[4]), m[5], int(m[6]), m[7]) if m else None


class Failures:
    """take() has a thread of its own. All else belongs to the thread of figures.py."""

    def __init__(self) -> None:
        self.lines: collections.deque[bytes] = collections.deque(maxlen=MAX_LINES)
        self.abandoned: collections.deque[Abandoned] = collections.deque(maxlen=MAX_LINES)
        self.slow: collections.deque[tuple[float, str, int]] = collections.deque()  # when, the backend, and ms
        self.failed_paths: dict[tuple[str, str], set[int]] = {}  # their hashes, by backend and client
        self.forgotten_at = 0.0

    def take(self, lines: bytes) -> None:
        self.lines.extend(lines.splitlines())

    def note_slowest(self, now: float, slowest_ms: Mapping[str, int]) -> None:
        """Takes the slowest response of each backend since the last call."""
        self.slow.extend((now, backend, ms) for backend, ms in slowest_ms.items() if ms >= SHORTEST_PATIENCE_MS)
        while self.slow and now - self.slow[0][0] > SLOW_MEMORY_S:
            self.slow.popleft()

    def is_from_scanner(self, backend: str, line: Line) -> bool:
        if line.status in UNSUPPORTED:
            return True

        # An instance that refuses connections or takes too long fails whatever it is asked.
        if line.ending not in ("--", "SH", "PH"):
            return False

        if (backend, line.client) not in self.failed_paths and len(self.failed_paths) == MAX_CLIENTS:
            del self.failed_paths[next(iter(self.failed_paths))]
        paths = self.failed_paths.setdefault((backend, line.client), set())
        if hash(line.request) in paths:
            return False
        if len(paths) < MAX_PATHS:
            paths.add(hash(line.request))
        return len(paths) > PATHS_OF_A_VISITOR

    def examine(self, now: float, line: Line, place: Finding) -> Finding | None:
        if line.status >= 500:
            return place._replace(stray_errors=1) if self.is_from_scanner(place.backend, line) else None

        # The instance has broken its response off, or has fallen silent in it. A WebSocket may end in any way.
        if line.ending in ("SD", "sD") and line.status != 101:
            return place._replace(errors=1)

        # The visitor has sent the whole request, and has left before the response began.
        if line.ending == "CH" and line.ms >= SHORTEST_PATIENCE_MS:
            self.abandoned.append(Abandoned(now, line.ms, place._replace(requests=1, errors=1)))
        return None

    def judge_abandoned(self, now: float) -> Iterator[Finding]:
        """A request has failed unless the job has lately answered one that took longer. Then it is merely slow."""
        slowest_ms: dict[str, int] = {}
        for _, backend, ms in self.slow:
            slowest_ms[backend] = max(ms, slowest_ms.get(backend, 0))
        while self.abandoned and now - self.abandoned[0].at >= VERDICT_S:
            request = self.abandoned.popleft()
            if request.waited_ms > slowest_ms.get(request.finding.backend, 0):
                yield request.finding

    def findings(self, now: float, backends: Mapping[str, Backend]) -> Iterator[Finding]:
        """Since the last call. Instances that have left are ignored, because their stop cuts long responses."""
        if now - self.forgotten_at > CLIENT_MEMORY_S:
            self.failed_paths, self.forgotten_at = {}, now

        lines = [parse_line(self.lines.popleft()) for _ in range(len(self.lines))]
        places = {(server.address, server.port): Finding(backend.name, name)
                  for backend in backends.values() for name, server in backend.servers.items()} if lines else {}
        for line in filter(None, lines):
            if (place := places.get((line.address, line.port))) and (finding := self.examine(now, line, place)):
                yield finding
        yield from self.judge_abandoned(now)
