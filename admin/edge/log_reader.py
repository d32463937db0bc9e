"""Receives the lines of one of HAProxy's logs, from all its workers."""
import select
import socket
import time
from collections.abc import Callable
from pathlib import Path

BATCH_BYTES = 1 << 18
PAUSE_S = 0.02  # lets lines collect, so that a busy edge handles many at a time


class LogReader:
    def __init__(self, path: str, take: Callable[[bytes], None]) -> None:
        """`take` gets whole lines."""
        self.take = take
        Path(path).unlink(missing_ok=True)
        self.listener = socket.create_server(path, family=socket.AF_UNIX)

    def run(self, _: object) -> None:
        partial_lines: dict[socket.socket, bytes] = {}  # of each worker
        while True:
            for s in select.select([self.listener, *partial_lines], [], [])[0]:
                if s is self.listener:
                    partial_lines[s.accept()[0]] = b""
                elif data := s.recv(BATCH_BYTES):
                    lines, end, partial_lines[s] = (partial_lines[s] + data).rpartition(b"\n")
                    self.take(lines + end)
                else:
                    del partial_lines[s]
                    s.close()
            time.sleep(PAUSE_S)
