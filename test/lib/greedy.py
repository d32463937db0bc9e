"""Clients that ask for a large answer again and again: python3 greedy.py PORT CLIENTS HOSTS PATH BODY. They share HOSTS addresses, from
127.0.1.1 on. When standard input ends, a line per kind of answer says how many there were."""
import collections
import selectors
import socket
import sys

PIECE = 1 << 20
LAST_CHUNK = b"\r\n0\r\n\r\n"


class Client:
    def __init__(self, port, host, request):
        self.sock = socket.create_connection(("127.0.0.1", port), source_address=(host, 0))
        self.request, self.left, self.head = request, 0, b""
        self.sock.sendall(request)

    def read(self, counts):
        data = self.sock.recv(PIECE)
        if not data:
            raise ConnectionError
        if self.left < 0:  # a chunked body
            self.head = (self.head + data[-len(LAST_CHUNK):])[-len(LAST_CHUNK):]
        elif self.left:
            self.left -= len(data)
        else:
            self.head += data
            head, end, body = self.head.partition(b"\r\n\r\n")
            if not end:
                return
            fields = head.lower().split(b"\r\n")
            counts[fields[0].decode()] += 1
            self.left = next((int(f[16:]) - len(body) for f in fields if f.startswith(b"content-length: ")), -1)
            self.head = body[-len(LAST_CHUNK):] if self.left < 0 else b""
        if self.left < 0 and self.head == LAST_CHUNK:
            self.left, self.head = 0, b""
        if self.left == 0:
            self.sock.sendall(self.request)


def main(port, clients, hosts, path, body):
    request = f"POST {path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
    counts, ready = collections.Counter(), selectors.DefaultSelector()
    ready.register(sys.stdin, selectors.EVENT_READ)
    for i in range(int(clients)):
        c = Client(int(port), f"127.0.1.{1 + i % int(hosts)}", request)
        ready.register(c.sock, selectors.EVENT_READ, c)
    print("ready", flush=True)
    while True:
        for key, _ in ready.select():
            if key.data is None:
                print(dict(counts), flush=True)
                return
            try:
                key.data.read(counts)
            except ConnectionError:
                counts["closed"] += 1
                ready.unregister(key.fileobj)


if __name__ == "__main__":
    main(*sys.argv[1:])
