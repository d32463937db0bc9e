"""Starts HAProxy from the last state, keeps it running, and stops it."""
import argparse
import contextlib
import logging
import os
import select
import signal
import socket
import threading
import time
from collections.abc import Callable

from . import certificates, figures, reach, watcher
from .access_log import AccessLog, make_room_for_start
from .config import FAILURES_SOCKET, LOG_SOCKET, Settings
from .connections import own_capacity
from .edge import Edge
from .files import enter_directory
from .follower import RETRY_S
from .haproxy import STOP_S, HAProxy, find_master
from .log_reader import LogReader
from .login import Login
from .options import parse_options
from .page import read_page
from .scheduler import Scheduler
from .state import MALFORMED, read_state, read_state_file


def try_instances(edge: Edge) -> None:
    while not edge.stopping.is_set():
        edge.reach.has_news.clear()
        edge.reach.look(edge.backends().values())
        edge.reach.has_news.wait(reach.EVERY_S)


# Each runs until edge.stopping is set.
THREADS: dict[str, Callable[[Edge], None]] = {
    "certificates": certificates.run,
    "watcher": watcher.run,
    "figures": figures.run,
    "reach": try_instances,
    "probes": lambda edge: edge.probes.run(edge.stopping),
}
RESTART_S, CHECK_S = 5, 0.5


def keep_running(edge: Edge, name: str, run: Callable[[Edge], None]) -> None:
    """A fault in one thread must not take the sites down."""
    while not edge.stopping.is_set():
        try:
            run(edge)
        except Exception as e:
            logging.exception("the thread %s has failed", name)
            edge.report(f"thread {name}", f"its thread {name} has failed with {type(e).__name__}")
            edge.stopping.wait(RESTART_S)
            edge.report(f"thread {name}", None)


def catch_signals() -> int:
    """Returns a pipe that gets their numbers."""
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    signal.set_wakeup_fd(writer)
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGCHLD):
        signal.signal(number, lambda *_: None)
    return reader


def announce_readiness(address: str) -> None:
    """Lets `systemctl restart` return only when HAProxy has the new settings, and a stop would reach it."""
    if address:
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
            s.sendto(b"READY=1", "\0" + address[1:] if address.startswith("@") else address)


def await_ending(edge: Edge, signals: int, seconds: float) -> int | None:
    """Returns a signal that ends the edge. Another signal only ends the wait."""
    endings = {signal.SIGTERM, signal.SIGINT} | ({signal.SIGHUP} if edge.haproxy.outlives_edge else set())
    if select.select([signals], [], [], seconds)[0] and (received := os.read(signals, 1)[0]) in endings:
        return received
    return None


def await_first_state(edge: Edge, signals: int, notify_address: str) -> int | None:
    """DNS may already lead to a new edge. A visitor tries the next address if the port is closed, but not after a 404.
    So HAProxy must wait. Returns a signal that ends the edge meanwhile."""
    first = watcher.Watcher(edge)
    while not first.fetch_first_state():
        # Neither a boot nor `systemctl start` may wait for a scheduler.
        announce_readiness(notify_address)
        notify_address = ""
        if received := await_ending(edge, signals, RETRY_S):
            return received

    with contextlib.suppress(OSError, *MALFORMED):  # the thread repeats it, and reports why
        certificates.fetch_before_start(edge)
    return None


def supervise(edge: Edge, signals: int) -> int:
    """Starts HAProxy again whenever it has ended. Returns the signal that ends the edge."""
    while True:
        # Look at intervals too, because an adopted HAProxy sends no SIGCHLD.
        if received := await_ending(edge, signals, CHECK_S):
            return received
        if not edge.haproxy.is_running:
            logging.error("HAProxy has ended; starting it again")
            edge.start()


def hand_over(edge: Edge) -> None:
    """Leaves HAProxy to the next edge. The lock is never released, so no thread is in the middle of a change."""
    edge.stopping.set()
    edge.lock.acquire()
    logging.info("leaving HAProxy running for the next start")


def stop(edge: Edge, leave_seconds: int, finish_seconds: int) -> None:
    edge.is_leaving = True
    with contextlib.suppress(OSError):
        edge.update_health()
    time.sleep(leave_seconds)

    edge.stopping.set()
    watcher.take_leave(edge)
    edge.haproxy.stop(finish_seconds)


def serve(options: argparse.Namespace) -> None:
    signals = catch_signals()
    enter_directory(options.directory, "aurora-edge", is_private=True)  # it holds private keys
    settings = Settings(options.listen, options.http_port, options.https_port, options.access_log_mb > 0,
                        options.proxy_protocol_from, options.trusted_proxies, own_capacity())
    scheduler = Scheduler(options.scheduler, Login(options.token_file, options.ca_file), options.settings_file)
    edge = Edge(options.name, settings, scheduler, HAProxy(options.haproxy, options.keep_haproxy))
    edge.unavailable_page, error = read_page(options.unavailable_page)
    edge.report("page", error)
    threads = THREADS | {"failures": LogReader(FAILURES_SOCKET, edge.failures.take).run}
    if settings.has_access_log:
        threads["access log"] = LogReader(LOG_SOCKET, AccessLog(options.access_log_mb << 20).append).run

    edge.state = read_state_file(read_state)
    make_room_for_start()
    notify_address = os.environ.pop("NOTIFY_SOCKET", "")
    if not edge.state and (received := await_first_state(edge, signals, notify_address)):
        # An earlier edge may have left HAProxy running.
        if received != signal.SIGHUP:
            edge.haproxy.process = find_master()
            edge.haproxy.stop(STOP_S)
        return
    edge.start()
    announce_readiness(notify_address)
    logging.info("listening on ports %d and %d", settings.http_port, settings.https_port)
    for name, run in threads.items():
        threading.Thread(target=keep_running, args=(edge, name, run), daemon=True).start()

    received = supervise(edge, signals)
    if received == signal.SIGHUP:
        hand_over(edge)
    elif received == signal.SIGINT:
        stop(edge, 0, 0)  # Ctrl-C waits for neither a balancer nor requests
    else:
        stop(edge, options.leave_seconds, STOP_S)


def main() -> None:
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    try:
        serve(parse_options())
    except OSError as e:
        raise SystemExit(f"aurora-edge: {e}") from None
