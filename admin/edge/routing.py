"""Which backends, servers and map entries HAProxy has, and the commands that bring it to a new state."""
import hashlib
import re
import time
from collections.abc import Callable, Container
from dataclasses import dataclass, field
from typing import NamedTuple

from .config import (
    CHECK_MAPS,
    CHECKED_MAP,
    HTTP_MAP,
    HTTPS_MAP,
    MAPS,
    REDIRECTS_MAP,
    SERVER_OPTIONS,
    TIMEOUTS_MAP,
)
from .containers import nearest_place
from .guards import Guard, guard_maps, route_key, spelling_maps
from .hold import HOLDS_MAP
from .state import Route, State

SPARE_SLOTS = 128
LEAVING_S = 15  # a server's counters stay readable for this long
SLOWEST_STOP_S = 3600  # the longest shutdown_delay
SLOWEST_START_S = 120  # a job that takes longer than this and its hold is down, and its visitors no longer wait


class Target(NamedTuple):
    """Routes with the same target share a backend."""
    job: str
    port: str
    timeout_ms: int
    hold_ms: int
    guard: Guard


def target_of(job: str, route: Route) -> Target:
    return Target(job, route.port, route.timeout_ms, route.hold_ms, route.guard)


def digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:12]


class Server(NamedTuple):
    task_id: str
    instance: int
    address: str
    port: int

    @property
    def name(self) -> str:
        return f"i{self.instance}-{digest(self.task_id)}-{digest(repr(self))}"

    @property
    def number(self) -> int:
        return int(digest(repr(self)), 16) % (2**31 - 1) + 1

    @property
    def definition(self) -> str:
        """The id places it on the ring of random balancing. HAProxy 2.6 would give all added servers one place."""
        return f"{self.name} {self.address}:{self.port} id {self.number}"


@dataclass
class Backend:
    name: str
    job: str
    servers: dict[str, Server] = field(default_factory=dict)
    leaving: dict[str, Server] = field(default_factory=dict)  # they get no new requests, and keep their connections
    left_at: dict[str, float] = field(default_factory=dict)
    starting_since: float | None = None  # None: its job has an instance, or is not getting one
    is_stopping: bool = False  # an instance of its job may still be completing requests

    def admit(self, wanted: set[Server]) -> list[str]:
        commands = []
        for server in wanted.difference(self.servers.values()):
            path = f"{self.name}/{server.name}"
            if self.leaving.pop(server.name, None):
                del self.left_at[server.name]
            else:
                commands += [f"add server {self.name}/{server.definition} {SERVER_OPTIONS}", f"enable health {path}"]
            commands.append(f"enable server {path}")
            self.servers[server.name] = server
        return commands

    def dismiss(self, wanted: set[Server]) -> list[str]:
        names = [name for name, server in self.servers.items() if server not in wanted]
        for name in names:
            self.leaving[name], self.left_at[name] = self.servers.pop(name), time.monotonic()
        return [f"disable server {self.name}/{name}" for name in names]


def wanted_servers(state: State) -> dict[Target, set[Server]]:
    wanted = {}
    for key, job in state.jobs.items():
        for target in {target_of(key, route) for route in job.routes if not route.redirect}:
            wanted[target] = {Server(e.task_id, e.instance,
                                     *nearest_place(state.containers, state.addresses[e.agent], e.ports[target.port]))
                              for e in job.endpoints if e.agent in state.addresses and target.port in e.ports}
    return wanted


def servers_in_use(streams: str) -> set[str]:
    """From the response to `show sess`."""
    return set(re.findall(r" srv=(\S+)", streams))


def idle_tasks(task_ids: list[str], streams: str) -> list[str]:
    busy = {name.split("-")[1] for name in servers_in_use(streams) if "-" in name}
    return [task_id for task_id in task_ids if digest(task_id) not in busy]


class Routing:
    def __init__(self) -> None:
        self.n_slots = 0
        self.swept_at = 0.0
        self.backends: dict[Target, Backend] = {}
        self.maps: dict[str, dict[str, str]] = {name: {} for name in MAPS}

    def slots_for(self, wanted: dict[Target, set[Server]]) -> int:
        """The present number if it is enough."""
        needed = len(wanted.keys() | self.backends.keys())
        return self.n_slots if needed < self.n_slots else needed + needed // 4 + SPARE_SLOTS

    def slots(self, n: int) -> dict[str, list[str]]:
        """For config.render()."""
        used = {b.name: [server.definition for server in b.servers.values()] for b in self.backends.values()}
        return {f"b{i}": used.get(f"b{i}", []) for i in range(n)}

    def note_new_worker(self, n_slots: int) -> None:
        self.n_slots = n_slots
        for backend in self.backends.values():
            backend.leaving, backend.left_at = {}, {}

    def assign_slots(self, wanted: dict[Target, set[Server]]) -> None:
        """A target gets none if HAProxy could not be reloaded with more."""
        used = {backend.name for backend in self.backends.values()}
        free = (f"b{i}" for i in range(self.n_slots) if f"b{i}" not in used)
        for target, name in zip(sorted(wanted.keys() - self.backends.keys()), free, strict=False):
            self.backends[target] = Backend(name, target.job)

    def note_starts(self, state: State) -> None:
        for target, backend in self.backends.items():
            job = state.jobs.get(target.job)
            was_stopping, backend.is_stopping = backend.is_stopping, bool(job and job.stopping_tasks)
            if not job or not job.is_starting:
                backend.starting_since = None
            elif backend.starting_since is None or was_stopping:
                backend.starting_since = time.monotonic()

    def wanted_holds(self) -> dict[str, str]:
        now = time.monotonic()
        return {b.name: "0" if b.is_stopping else str(t.hold_ms) for t, b in self.backends.items()
                if t.hold_ms and b.starting_since is not None
                and now - b.starting_since < (SLOWEST_STOP_S if b.is_stopping else SLOWEST_START_S + t.hold_ms / 1000)}

    def wanted_maps(self, state: State, certified: Container[str]) -> dict[str, dict[str, str]]:
        maps: dict[str, dict[str, str]] = {name: {} for name in MAPS}
        maps[TIMEOUTS_MAP] = {b.name: str(t.timeout_ms) for t, b in self.backends.items() if t.timeout_ms}
        maps[HOLDS_MAP] = self.wanted_holds()
        maps |= guard_maps({b.name: (t.job, t.guard) for t, b in self.backends.items()}, state.logins)
        hosts: dict[str, dict[str, tuple[str, Guard]]] = {}
        for job_key, job in state.jobs.items():
            for route in job.routes:
                key = route_key(route.host, route.path)
                if route.redirect:
                    name, maps[REDIRECTS_MAP][key] = "redirect", route.redirect
                elif backend := self.backends.get(target_of(job_key, route)):
                    name = backend.name
                    hosts.setdefault(route.host, {})[route.path] = name, route.guard
                else:
                    continue

                # Redirect only to a handshake that can succeed. Until then, the host is served over HTTP.
                maps[HTTP_MAP][key] = "to_https" if route.has_tls and route.host in certified else name
                maps[HTTPS_MAP][key] = name if route.has_tls else "unknown"

                # The other paths of a host must not fall to a wildcard, which may be another role's.
                for table in (HTTP_MAP, HTTPS_MAP):
                    maps[table].setdefault(route_key(route.host, "/"), "unknown")
        return maps | spelling_maps(hosts)

    def change_maps(self, wanted: dict[str, dict[str, str]]) -> list[str]:
        """Details come before the entries that lead to them, and long paths before the short ones that cover them."""
        wanted = wanted | {CHECKED_MAP: {backend: "1" for name in CHECK_MAPS for backend in wanted[name]}}
        commands = []
        for name in reversed(MAPS):
            for key, value in sorted(wanted[name].items() - self.maps[name].items(), reverse=True):
                commands.append(f"{'set' if key in self.maps[name] else 'add'} map {name} {key} {value}")
        for name in MAPS:
            commands += [f"del map {name} {key}" for key in sorted(self.maps[name].keys() - wanted[name].keys())]
        self.maps = wanted
        return commands

    def change(self, state: State, wanted: dict[Target, set[Server]], certified: Container[str]) -> list[str]:
        """Returns commands in an order that fails no request: new servers, then routes and holds, then servers that
        leave. `certified` has the hosts with a certificate."""
        self.assign_slots(wanted)
        self.note_starts(state)
        commands = []
        for target, backend in self.backends.items():
            commands += backend.admit(wanted.get(target, set()))
        commands += self.change_maps(self.wanted_maps(state, certified))
        for target, backend in self.backends.items():
            commands += backend.dismiss(wanted.get(target, set()))

        self.backends = {target: b for target, b in self.backends.items() if target in wanted or b.leaving}
        return commands

    def delete_idle_servers(self, ask: Callable[[str], str]) -> None:
        """Keeps a server while any stream names it. HAProxy 2.6 would delete one whose client is still connected after
        the instance has closed, and could then crash."""
        now = time.monotonic()
        due = [(b, name) for b in self.backends.values() for name, at in b.left_at.items() if now - at > LEAVING_S]
        if not due or now - self.swept_at < LEAVING_S:
            return

        self.swept_at = now
        in_use = servers_in_use(ask("show sess"))
        for backend, name in due:
            if name in in_use:
                continue
            if ask(f"del server {backend.name}/{name}").startswith(("Server deleted", "No such")):
                del backend.leaving[name], backend.left_at[name]
