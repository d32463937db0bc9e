"""A visitor who asks a site for its home page ten times a second, and keeps each result."""

import contextlib
import http.client
import threading
import time
from collections.abc import Callable
from typing import NamedTuple

PAUSE_S, TIMEOUT_S = 0.1, 60


class Visit(NamedTuple):
    ended: float  # seconds since the epoch
    status: int  # 0 without a response
    text: str


class Visitor(threading.Thread):
    """Visits for the length of a `with`. ports() lists where the site is now, on loopback."""

    def __init__(self, host: str, ports: Callable[[], list[int]]) -> None:
        super().__init__(daemon=True)
        self.host, self.ports = host, ports
        self.visits: list[Visit] = []
        self.ending = threading.Event()

    def visit(self) -> Visit:
        """Like a proxy, it takes the ports in turn, and tries the next if one gives no response."""
        ports, error = self.ports(), "no instance"
        for i in range(len(ports)):
            port = ports[(len(self.visits) + i) % len(ports)]
            try:
                with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
                    connection.request("GET", "/", headers={"Host": self.host})
                    response = connection.getresponse()
                    text = response.read().decode(errors="replace")
                    return Visit(time.time(), response.status, text)
            except (OSError, http.client.HTTPException) as e:
                error = repr(e)
        return Visit(time.time(), 0, error)

    def run(self) -> None:
        while not self.ending.wait(PAUSE_S):
            self.visits.append(self.visit())

    def __enter__(self) -> "Visitor":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ending.set()
        self.join()

    def gets(self, text: str) -> bool:
        """Whether each of the last few pages had the text, so that no other instance is left."""
        return [v.status == 200 and text in v.text for v in self.visits[-5:]] == [True] * 5

    def gets_only_since(self, text: str) -> float:
        """The time of the first page after the last one without the text."""
        last = max((i for i, v in enumerate(self.visits) if v.status != 200 or text not in v.text), default=-1)
        return self.visits[last + 1].ended
