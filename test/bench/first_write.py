"""Finds the moment at which a group of servers accepts writes again."""
import contextlib
import json
import selectors
import socket
import time

PAUSE_S = 0.01  # between two attempts at the same server
ATTEMPT_S = 1  # attempts overlap, because etcd may forward one to its dead leader
DEADLINE_S = 90


def post(path, body):
    data = json.dumps(body).encode()
    return (f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nConnection: close\r\n"
            f"Content-Length: {len(data)}\r\n\r\n").encode() + data


SET_QUOTA = post("/api/v1/setQuota", {"ownerRole": "first", "quota": {
    "resources": [{"numCpus": 1}, {"ramMb": 1}, {"diskMb": 1}]}})
ETCD_PUT = post("/v3/kv/put", {"key": "Zmlyc3Q=", "value": "d3JpdGU="})


def acknowledges(connection):
    try:
        return connection.recv(65536).startswith(b"HTTP/1.1 200 ")
    except OSError:
        return False


def first_write(addresses, request):
    """Sends the request to all addresses again and again. Returns time.monotonic() of the first status 200."""
    attempts, deadline = {}, time.monotonic() + DEADLINE_S
    with selectors.DefaultSelector() as waiting:
        try:
            while (now := time.monotonic()) < deadline:
                for address in addresses:
                    with contextlib.suppress(OSError):
                        s = socket.create_connection(address, ATTEMPT_S)
                        attempts[s] = now
                        waiting.register(s, selectors.EVENT_READ)
                        s.sendall(request)

                while (left := now + PAUSE_S - time.monotonic()) > 0 or waiting.select(0):
                    ready = {key.fileobj for key, _ in waiting.select(left)}
                    if any(map(acknowledges, ready)):
                        return time.monotonic()
                    for s in ready | {s for s, began in attempts.items() if began < now - ATTEMPT_S}:
                        waiting.unregister(s)
                        del attempts[s]
                        s.close()
        finally:
            for s in attempts:
                s.close()
    raise TimeoutError("no write is acknowledged")
