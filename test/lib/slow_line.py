"""A TCP relay on loopback that delays both directions, as a distant visitor's line does."""
import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable


def in_background(function: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


class SlowLine:
    """`bytes` counts both directions. `round_trips` counts the replies of the server to the client."""

    def __init__(self, target_port: int, round_trip_s: float) -> None:
        self.target_port, self.delay_s = target_port, round_trip_s / 2
        self.bytes = self.round_trips = 0
        self.counting = threading.Lock()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        in_background(self.accept)

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                in_background(self.relay, self.listener.accept()[0])

    def relay(self, client: socket.socket) -> None:
        with client, socket.create_connection(("127.0.0.1", self.target_port)) as server:
            speaker = server

            def count(source: socket.socket, n: int) -> None:
                nonlocal speaker
                with self.counting:
                    self.bytes += n
                    self.round_trips += speaker is client and source is server
                    speaker = source

            back = threading.Thread(target=self.carry, args=(server, client, count), daemon=True)
            back.start()
            self.carry(client, server, count)
            back.join()

    def carry(self, source: socket.socket, target: socket.socket, count: Callable[[socket.socket, int], None]) -> None:
        on_the_way: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

        def receive() -> None:
            with contextlib.suppress(OSError):
                while data := source.recv(1 << 20):
                    count(source, len(data))
                    on_the_way.put((time.monotonic() + self.delay_s, data))
            on_the_way.put((0, b""))

        in_background(receive)
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (packet := on_the_way.get())[1]:
                time.sleep(max(packet[0] - time.monotonic(), 0))
                target.sendall(packet[1])
            target.shutdown(socket.SHUT_WR)
