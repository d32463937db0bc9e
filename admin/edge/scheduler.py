"""Calls the RPC of the leading scheduler."""
import http.client
import json
import re
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from .login import Login
from .text import decode

CONNECT_S, MAX_REDIRECTS, MAX_RESPONSE_BYTES = 2, 3, 64 << 20
MAX_SETTINGS_BYTES = 1 << 20


class SchedulerError(OSError):
    pass


def origin_of(url: str) -> str:
    """Raises ValueError."""
    parts = urlsplit(url)
    if parts.scheme not in ("http", "https") or not parts.hostname or "@" in parts.netloc or parts.port == 0:
        raise ValueError("a scheduler must be a URL without a login, such as https://aurora1:8443")
    return f"{parts.scheme}://{parts.netloc}"


def origins_in(settings: Path) -> list[str]:
    """The last SCHEDULERS of the service's settings. Raises OSError or ValueError."""
    with settings.open("rb") as f:
        text = decode(f.read(MAX_SETTINGS_BYTES))
    values = re.findall(r"(?m)^[ \t]*SCHEDULERS[ \t]*=(.*)", text.replace("\\\n", ""))
    return [origin_of(url) for value in values[-1:] for url in re.findall(r"""[^\s,"']+""", value)]


def result_of(response: http.client.HTTPResponse, body: bytes) -> dict[str, Any]:
    if denial := response.headers.get("Aurora-Denial"):
        raise SchedulerError(denial)
    if response.headers.get_content_type() != "application/json":
        raise SchedulerError(f"{response.status} {response.reason}")

    answer = json.loads(body)
    if answer.get("responseCode") != "OK":
        messages = " ".join(detail.get("message", "") for detail in answer.get("details", []))
        raise SchedulerError(messages or f"{response.status} {response.reason}")
    return dict(answer.get("result", {}))


class Connections(threading.local):
    """Each thread keeps one open."""
    origin = ""
    last: http.client.HTTPConnection | None = None


class Scheduler:
    def __init__(self, origins: list[str], login: Login, settings: Path | None) -> None:
        self.origins, self.login, self.settings = origins, login, settings
        self.leader = origins[0]
        self.connections = Connections()

    def connect(self, origin: str) -> http.client.HTTPConnection:
        parts = urlsplit(origin)
        assert parts.hostname
        if parts.scheme == "http":
            connection = http.client.HTTPConnection(parts.netloc, timeout=CONNECT_S)
        else:
            context = self.login.context(parts.hostname, parts.port or 443, CONNECT_S)
            connection = http.client.HTTPSConnection(parts.netloc, timeout=CONNECT_S, context=context)
        connection.connect()
        return connection

    def post(self, origin: str, method: str, body: bytes, timeout: float) -> tuple[http.client.HTTPResponse, bytes]:
        own = self.connections
        if own.last and own.origin != origin:
            own.last.close()
        is_reused = own.last is not None and own.last.sock is not None
        if not own.last or not is_reused:
            own.last, own.origin = self.connect(origin), origin

        try:
            own.last.sock.settimeout(timeout)
            own.last.request("POST", f"/api/v1/{method}", body,
                             {"Content-Type": "application/json", "User-Agent": "aurora-edge"} | self.login.headers())
            response = own.last.getresponse()
            return response, response.read(MAX_RESPONSE_BYTES)
        except (OSError, http.client.HTTPException) as e:
            own.last.close()
            if not is_reused or isinstance(e, TimeoutError):
                raise

        # The scheduler closes idle connections.
        return self.post(origin, method, body, timeout)

    def call_at(self, origin: str, method: str, body: bytes, timeout: float) -> dict[str, Any]:
        for _ in range(MAX_REDIRECTS):
            response, content = self.post(origin, method, body, timeout)
            if response.status != http.client.TEMPORARY_REDIRECT:
                result = result_of(response, content)
                self.leader = origin
                return result

            target = origin_of(response.headers.get("Location", ""))
            if origin.startswith("https:") and not target.startswith("https:"):
                raise SchedulerError(f"it redirects to {target}, which is not encrypted")
            origin = target
        raise SchedulerError("too many redirects")

    def candidates(self, errors: list[str]) -> Iterator[str]:
        """Ends with the schedulers that were added since the start, because a restart would drop requests."""
        known = dict.fromkeys([self.leader, *self.origins])
        yield from known
        if not self.settings:
            return
        try:
            yield from (origin for origin in origins_in(self.settings) if origin not in known)
        except (OSError, ValueError) as e:
            errors.append(f"{self.settings}: {e}")

    def call(self, method: str, arguments: dict[str, Any], timeout: float = 10.0) -> dict[str, Any]:
        """Returns the response's `result`. Tries the last leader, and then each scheduler."""
        errors: list[str] = []
        for origin in self.candidates(errors):
            try:
                return self.call_at(origin, method, json.dumps(arguments).encode(), timeout)
            except (OSError, http.client.HTTPException, ValueError) as e:
                errors.append(f"{origin}: {e}")
        raise SchedulerError("; ".join(errors))
