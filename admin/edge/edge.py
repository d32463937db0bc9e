"""What the threads of an edge share. Every change of HAProxy passes through here, under one lock."""
import logging
import threading
from collections.abc import Callable, Mapping
from pathlib import Path

from .config import HEALTH_MAP, UNAVAILABLE_PAGE, Settings, render
from .failures import Failures
from .files import replace_file
from .haproxy import CONFIG_FILE, HAProxy
from .hold import HOLD_SCRIPT, HOLDS_MAP, SCRIPT
from .page import DEFAULT_PAGE
from .probes import Probes
from .reach import Reach
from .routing import Backend, Routing, wanted_servers
from .scheduler import Scheduler
from .state import State
from .tls import Tls


class Edge:
    def __init__(self, name: str, settings: Settings, scheduler: Scheduler, haproxy: HAProxy) -> None:
        self.name, self.settings, self.scheduler, self.haproxy = name, settings, scheduler, haproxy
        self.directory = Path.cwd()
        self.stopping = threading.Event()
        self.errors: dict[str, str] = {}
        self.unavailable_page = DEFAULT_PAGE
        self.failures, self.probes = Failures(), Probes(settings.http_port)
        self.reach = Reach()
        self.full_at = 0  # see connections.full_at()

        self.lock = threading.Lock()
        self.routing, self.tls = Routing(), Tls(haproxy)
        self.state: State | None = None  # the last that was applied
        self.health = "up"
        self.is_leaving = False  # it still serves, but fails its health check
        self.needs_reload = False  # a command has failed, so HAProxy may differ from self.routing

        self.certificates_mark = ""
        self.mark_changed = threading.Condition()

    def report(self, source: str, error: str | None) -> None:
        """Begins or ends a failure that the scheduler shows as the problem edge_behind."""
        if error and error != self.errors.get(source):
            logging.error("%s", error)
            self.errors[source] = error
        elif not error and source in self.errors:
            del self.errors[source]
            logging.info("%s: working again", source)

    # ---- the process ----

    def launch_worker(self, launch: Callable[[], None], n_slots: int) -> None:
        """Starts or reloads HAProxy from self.routing."""
        for name, entries in (self.routing.maps | {HEALTH_MAP: {"health": self.health}}).items():
            replace_file(Path(name), "".join(f"{key} {value}\n" for key, value in entries.items()), durable=False)
        replace_file(Path(HOLD_SCRIPT), SCRIPT, durable=False)
        replace_file(Path(UNAVAILABLE_PAGE), self.unavailable_page, durable=False)
        replace_file(Path(CONFIG_FILE), render(self.settings, self.routing.slots(n_slots)), durable=False)
        certificates = self.tls.write_list()

        launch()
        self.tls.served, self.tls.untried = certificates, []
        self.routing.note_new_worker(n_slots)
        self.needs_reload = False

    def start(self) -> None:
        """Starts HAProxy with self.state."""
        with self.lock:
            state = self.state
            assert state
            wanted = wanted_servers(state)
            self.routing.n_slots = self.routing.slots_for(wanted)
            self.routing.change(state, wanted, self.tls.write_list())
            try:
                self.launch_worker(self.haproxy.start, self.routing.n_slots)
            except OSError:
                if not self.tls.drop_damaged():
                    raise
                self.routing.change(state, wanted, self.tls.write_list())
                self.launch_worker(self.haproxy.start, self.routing.n_slots)

    def update_health(self) -> None:
        with self.lock:
            health = "down" if self.is_leaving else "up"
            if health != self.health:
                self.haproxy.change([f"set map {HEALTH_MAP} health {health}"])
                self.health = health

    # ---- routes ----

    def apply(self, state: State) -> None:
        """Raises OSError if HAProxy has not taken all of it."""
        wanted = wanted_servers(state)
        with self.lock:
            n_slots = self.routing.slots_for(wanted)
            try:
                if self.needs_reload or n_slots != self.routing.n_slots:
                    self.launch_worker(self.haproxy.reload, n_slots)
            finally:
                # Even if the reload has failed, the jobs that have a slot must follow their instances.
                self.send(self.routing.change(state, wanted, self.tls.served))
            self.state = state

    def send(self, commands: list[str]) -> None:
        try:
            self.haproxy.change(commands)
        except OSError:
            self.needs_reload = True
            raise

    def tidy(self) -> None:
        """Makes the changes that time alone causes."""
        with self.lock:
            if (holds := self.routing.wanted_holds()) != self.routing.maps[HOLDS_MAP]:
                self.send(self.routing.change_maps(self.routing.maps | {HOLDS_MAP: holds}))
            self.routing.delete_idle_servers(self.haproxy.ask)

    def backends(self) -> dict[str, Backend]:
        """Copies, by their names in HAProxy."""
        with self.lock:
            return {b.name: Backend(b.name, b.job, dict(b.servers), dict(b.leaving))
                    for b in self.routing.backends.values()}

    # ---- certificates ----

    def note_certificates_mark(self, mark: str) -> None:
        with self.mark_changed:
            self.certificates_mark = mark
            self.mark_changed.notify_all()

    def wait_for_certificates(self, seen: str, timeout: float) -> str:
        """Returns the scheduler's mark as soon as it differs from `seen`, or after the timeout."""
        with self.mark_changed:
            self.mark_changed.wait_for(lambda: self.certificates_mark != seen, timeout)
            return self.certificates_mark

    def set_certificates(self, pems: Mapping[str, str], thumbprint: str) -> dict[str, str]:
        """Takes the chain and key of every host; with "", a host keeps what it has. Returns the errors by host."""
        with self.lock:
            self.tls.set_thumbprint(thumbprint)

            # A key stays while its route does, whatever the scheduler has lost.
            unlisted = self.tls.served.keys() - pems.keys()
            if unlisted and self.state:
                unlisted -= {route.host for job in self.state.jobs.values() for route in job.routes if route.has_tls}
            for host in unlisted:
                self.tls.remove(host)

        # The lock is taken for each host, so that a thousand new certificates do not hold up a change of instances.
        errors = {}
        for host, pem in pems.items():
            try:
                if pem:
                    with self.lock:
                        self.tls.put(host, pem)
            except (OSError, ValueError) as e:
                errors[host] = str(e)

        with self.lock:
            if self.state:
                self.send(self.routing.change_maps(self.routing.wanted_maps(self.state, self.tls.served)))
        return errors
