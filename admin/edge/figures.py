"""Reads HAProxy's counters, and reports to the leader what each job and task has gained since the last reading.

A report that fails is dropped, because a retry could count twice, and late errors would be taken for present ones.
"""
import contextlib
import operator
import re
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from .connections import full_at
from .edge import Edge
from .failures import Finding
from .routing import Backend
from .scheduler import SchedulerError

# 6 selects backends and servers. Despite its name, the last command resets only maximums.
COMMANDS = "show table timing;show info;show stat -1 6 -1;clear counters"
WHOLE_BACKEND = "BACKEND"  # in place of a server's name
COLUMNS = ("status", "req_tot", "hrsp_5xx", "econ", "eresp", "srv_abrt", "rtime_max")
TIMING, WRAP = re.compile(r" key=(\S+) .* gpt0=(\d+) gpc0=(\d+)$", re.M), 1 << 32
JOBS_PER_REPORT, TASKS_PER_REPORT = 200, 1000  # the limits of TrafficReport
SHORTEST_PAUSE_S, LONGEST_PAUSE_S, RESPONSE_S = 1.0, 4.0, 3.0
PAUSE_PER_READING = 200  # the pause grows with the time of a reading, so that many jobs cost little CPU


class Row(NamedTuple):
    """Of a backend or a server."""
    requests: int = 0
    errors: int = 0
    unconnected: int = 0  # the errors for lack of a connection
    is_down: bool = False
    stray_errors: int = 0  # only from findings

    def since(self, earlier: "Row") -> "Row":
        # A server that was deleted and added again counts from zero.
        if self.requests < earlier.requests:
            return self
        return self._replace(requests=self.requests - earlier.requests, errors=self.errors - earlier.errors,
                             unconnected=self.unconnected - earlier.unconnected)

    def figures(self, response_ms: float) -> dict[str, float]:
        """Clamps the errors, because HAProxy's threads go on counting while it writes a row."""
        errors = min(max(self.errors, 0), self.requests)
        figures = {"requests": self.requests, "errors": errors, "responseMs": response_ms}
        return figures | ({"strayErrors": min(self.stray_errors, errors)} if self.stray_errors else {})

    def amended(self, finding: Finding) -> "Row":
        return self._replace(requests=self.requests + finding.requests, errors=self.errors + finding.errors,
                             stray_errors=self.stray_errors + finding.stray_errors)


class Reading(NamedTuple):
    worker: str  # its process id. Each worker counts from zero.
    backends: dict[str, dict[str, Row]]
    slowest_ms: dict[str, int]  # the slowest response of each backend since the last reading
    timing: dict[str, tuple[int, int]]  # of each backend: the sum of its response times in ms, and their number
    mean_ms: dict[str, float]  # see add_means()


def parse_reading(text: str) -> Reading:
    """Raises ValueError unless the table is whole: a row that was missed would later count from zero again."""
    info, _, table = text.partition("\n# ")
    worker = re.search(r"^Pid: (\d+)$", info, re.M)
    if not worker or not table.endswith("\n\n"):
        raise ValueError("HAProxy's statistics are incomplete")
    heading, *lines = table.rstrip().split("\n")
    positions = [heading.split(",").index(name) for name in COLUMNS]
    pick, n_cells = operator.itemgetter(*positions), max(positions) + 1

    reading = Reading(worker[1], {}, {}, {name: (int(ms), int(n)) for name, ms, n in TIMING.findall(info)}, {})
    for line in lines:
        cells = line.split(",", n_cells)
        status, *numbers = pick(cells)
        requests, errors, unconnected, broken, cut_short, slowest_ms = (int(cell or 0) for cell in numbers)
        if cells[1] == WHOLE_BACKEND:
            reading.slowest_ms[cells[0]] = slowest_ms

        # A backend counts the 502, 503 and 504 that HAProxy sends in a server's place, but the server does not.
        unanswered = 0 if cells[1] == WHOLE_BACKEND else unconnected + max(broken - cut_short, 0)
        row = Row(requests + unanswered, errors + unanswered, unconnected, status.startswith("DOWN"))
        reading.backends.setdefault(cells[0], {})[cells[1]] = row
    return reading


def add_means(reading: Reading, earlier: Reading) -> None:
    """Sets each backend's mean response time since the earlier reading. Without a new response the last mean stays,
    because a request is counted only when its response has ended."""
    before = earlier.timing if earlier.worker == reading.worker else {}
    reading.mean_ms.update(earlier.mean_ms)
    for name, (total_ms, n) in reading.timing.items():
        earlier_ms, earlier_n = before.get(name, (0, 0))
        if n != earlier_n:
            reading.mean_ms[name] = round((total_ms - earlier_ms) % WRAP / ((n - earlier_n) % WRAP), 3)


def blame_unreachable(whole: Row, servers: dict[str, Row]) -> None:
    """Gives the requests that found no server to those that are down. Such a task may pass its health check, as one
    that listens only on the loopback does."""
    down = [name for name, row in servers.items() if row.is_down]
    unserved = max(whole.unconnected - sum(row.unconnected for row in servers.values()), 0)
    for i, name in enumerate(down):
        row, share = servers[name], (unserved + i) // len(down)
        servers[name] = row._replace(requests=row.requests + share, errors=row.errors + share)


def entries_of(backend: Backend, rows: Mapping[str, Row], earlier: Mapping[str, Row],
               findings: list[Finding], response_ms: float) -> Iterator[tuple[str, Any]]:
    """Yields each entry with the name of its list in a report."""
    gained = {name: row.since(earlier.get(name, Row())) for name, row in rows.items()}
    whole = gained.pop(WHOLE_BACKEND)
    blame_unreachable(whole, gained)
    for finding in findings:
        gained[finding.server] = gained.get(finding.server, Row()).amended(finding)
        whole = whole.amended(finding._replace(requests=0))

    # A finding may come later than the count of its request.
    whole = whole._replace(requests=max(whole.requests, whole.errors))
    for name, row in gained.items():
        if row.requests and name in backend.servers:
            yield "tasks", {"taskId": backend.servers[name].task_id, "figures": row.figures(response_ms)}
    if whole.requests:
        key = dict(zip(("role", "environment", "name"), backend.job.split("/"), strict=True))
        yield "jobs", {"job": key, "figures": whole.figures(response_ms)}


def reports_of(reading: Reading, earlier: Reading, backends: Mapping[str, Backend],
               findings: Iterable[Finding]) -> Iterator[dict[str, list[Any]]]:
    by_backend: dict[str, list[Finding]] = {}
    for finding in findings:
        by_backend.setdefault(finding.backend, []).append(finding)

    before = earlier.backends if earlier.worker == reading.worker else {}
    report: dict[str, list[Any]] = {"jobs": [], "tasks": []}
    for name, rows in reading.backends.items():
        if name not in backends or (rows == before.get(name) and name not in by_backend):
            continue
        for kind, entry in entries_of(backends[name], rows, before.get(name, {}), by_backend.get(name, []),
                                      reading.mean_ms.get(name, 0)):
            report[kind].append(entry)
            if len(report["jobs"]) == JOBS_PER_REPORT or len(report["tasks"]) == TASKS_PER_REPORT:
                yield report
                report = {"jobs": [], "tasks": []}
    if report["jobs"] or report["tasks"]:
        yield report


def run(edge: Edge) -> None:
    earlier: Reading | None = None
    pause_s = 0.0
    while not edge.stopping.wait(pause_s):
        began, pause_s = time.thread_time(), SHORTEST_PAUSE_S
        try:
            response = edge.haproxy.ask(COMMANDS)
            reading = parse_reading(response)
        except (OSError, ValueError):
            continue  # HAProxy is starting or reloading
        pause_s = min(max(PAUSE_PER_READING * (time.thread_time() - began), SHORTEST_PAUSE_S), LONGEST_PAUSE_S)

        now, backends = time.monotonic(), edge.backends()
        edge.reach.down = {name for rows in reading.backends.values() for name, row in rows.items() if row.is_down}
        edge.full_at = full_at(response)
        edge.failures.note_slowest(now, reading.slowest_ms)
        findings = edge.failures.findings(now, backends)
        add_means(reading, earlier or reading)

        # The first reading is not reported, since its requests may be of any age.
        with contextlib.suppress(SchedulerError):
            for report in reports_of(reading, earlier or reading, backends, findings):
                edge.scheduler.call("reportTraffic", {"report": report}, RESPONSE_S)
        earlier = reading
