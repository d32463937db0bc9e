"""Tries the address of the CA's challenge for hosts whose order has failed, which costs no order.

The scheduler hears of each host whose challenge has begun to reach an edge
(core/platform/network/certificates/arrivals.c).
"""
import contextlib
import errno
import http.client
import secrets
import socket
import ssl
import threading
import time
from urllib.parse import urlsplit

from .config import CHALLENGE_PATH

EVERY_S, RESPONSE_S, TICK_S = 10, 4, 0.5
AT_A_TIME, MAX_ADDRESSES, MAX_BODY_BYTES = 16, 8, 200
# This machine cannot judge an address to which it has no route, such as one of IPv6.
NO_ROUTE = (errno.ENETUNREACH, errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT)


def fetch(host: str, address: str, port: int, path: str, uses_tls: bool = False) -> bytes:
    """Follows only a redirect to HTTPS on the same host, as a CDN makes it. Like a CA, it accepts any certificate."""
    with contextlib.closing(http.client.HTTPConnection(host)) as connection:
        connection.sock = socket.create_connection((address, port), RESPONSE_S)
        if uses_tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection.sock = context.wrap_socket(connection.sock, server_hostname=host)
        connection.request("GET", path, headers={"User-Agent": "aurora-edge"})
        with connection.getresponse() as response:
            target = urlsplit(response.headers.get("Location", ""))
            if uses_tls or (target.scheme, target.hostname) != ("https", host):
                return response.read(MAX_BODY_BYTES)
    return fetch(host, address, 443, path, uses_tls=True)


def leads_here(host: str, port: int, thumbprint: str) -> bool:
    """Whether every address of the host answers as an edge does, since the CA may choose any."""
    token, has_answer = secrets.token_urlsafe(16), False
    try:
        addresses = {str(found[4][0]) for found in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)}
    except (OSError, ValueError):
        return False

    for address in sorted(addresses)[:MAX_ADDRESSES]:
        try:
            if fetch(host, address, port, CHALLENGE_PATH + token) != f"{token}.{thumbprint}".encode():
                return False
            has_answer = True
        except OSError as e:
            if e.errno not in NO_ROUTE:
                return False
        except (http.client.HTTPException, ValueError):
            return False
    return has_answer


class Probes:
    def __init__(self, http_port: int) -> None:
        self.ports = sorted({80, http_port})  # a CA uses 80, but a private one may have been given the edge's own
        self.lock = threading.Lock()
        self.thumbprint = ""
        self.due_at: dict[str, float] = {}  # the hosts to probe, with the time of each one's next probe
        self.reached: set[str] = set()  # those whose last probe has succeeded
        self.arrived: set[str] = set()  # of those, the ones that the scheduler has yet to hear of

    def follow(self, hosts: set[str], thumbprint: str) -> None:
        with self.lock:
            self.thumbprint = thumbprint
            self.due_at = {host: self.due_at.get(host, 0) for host in hosts}
            self.reached &= hosts
            self.arrived &= hosts

    def news(self) -> list[str]:
        with self.lock:
            return sorted(self.arrived)

    def note_reported(self, hosts: list[str]) -> None:
        with self.lock:
            self.arrived.difference_update(hosts)

    def probe(self, host: str) -> None:
        is_reached = any(leads_here(host, port, self.thumbprint) for port in self.ports)
        with self.lock:
            if host not in self.due_at:
                return
            self.due_at[host] = time.monotonic() + EVERY_S
            if not is_reached:
                self.reached.discard(host)
            elif host not in self.reached:
                self.reached.add(host)
                self.arrived.add(host)

    def run(self, stopping: threading.Event) -> None:
        """The threads are daemons, so that a server that stalls cannot delay the edge's exit."""
        running: dict[str, threading.Thread] = {}
        while not stopping.wait(TICK_S):
            running = {host: thread for host, thread in running.items() if thread.is_alive()}
            with self.lock:
                due = sorted((at, host) for host, at in self.due_at.items() if at <= time.monotonic())
            for host in [host for _, host in due if host not in running][:AT_A_TIME - len(running)]:
                running[host] = threading.Thread(target=self.probe, args=(host,), daemon=True)
                running[host].start()
