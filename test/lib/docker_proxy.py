"""A socket in front of Docker's, which kills a process at a chosen request."""

import contextlib
import os
import re
import signal
import socket
import socketserver
import threading

DOCKER = "/run/docker.sock"


class DockerProxy(socketserver.ThreadingUnixStreamServer):
    daemon_threads, block_on_close, request_queue_size = True, False, 128
    path = "/run/docker-proxy.sock"

    def __init__(self) -> None:
        super().__init__(self.path, Connection)
        self.trap: tuple[str, bool, int] | None = None
        self.known: set[str] = set()  # the containers that have been named so far
        self.spared: set[str] = set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def kill_at(self, request: str, is_done: bool, pid: int) -> None:
        """At the next request about a task's container that matches the pattern: before Docker gets it, or when Docker
        begins to respond. Only a stop concerns a container that exists already."""
        self.spared = set() if re.search("kill|follow=0|DELETE", request) else set(self.known)
        self.trap = request, is_done, pid

    def take_trap(self, data: bytes) -> tuple[str, bool, int] | None:
        line = data.partition(b"\r\n")[0].decode(errors="replace")
        names = re.findall(r"local-[\w.-]+", line)
        self.known.update(names)
        trap = self.trap
        if not trap or not names or "gateway" in line or names[0] in self.spared or not re.match(trap[0], line):
            return None
        self.trap = None
        return trap

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()
        os.unlink(self.path)


class Connection(socketserver.BaseRequestHandler):
    server: DockerProxy
    victim = 0

    def handle(self) -> None:
        with socket.socket(socket.AF_UNIX) as docker, contextlib.suppress(OSError):
            docker.connect(DOCKER)
            threading.Thread(target=self.respond, args=(docker,), daemon=True).start()
            while data := self.request.recv(65536):
                if trap := self.server.take_trap(data):
                    _, is_done, self.victim = trap
                    if not is_done:
                        os.kill(self.victim, signal.SIGKILL)
                        break
                docker.sendall(data)
            docker.shutdown(socket.SHUT_RDWR)

    def respond(self, docker: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := docker.recv(65536):
                if self.victim:
                    os.kill(self.victim, signal.SIGKILL)
                    break
                self.request.sendall(data)
            self.request.shutdown(socket.SHUT_RDWR)
