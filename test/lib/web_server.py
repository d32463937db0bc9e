"""The service behind edges in tests. It answers with $VERSION and the status $STATUS, and ends at once on SIGTERM.

    /up         200        /sleep/SECONDS   after that time       /events/SECONDS   two events, that far apart
    /headers    the request's head          /pid   its process    /socket           an upgrade, and then an echo
    /cut        half a response        /drop   none; $VERSION is added to the file $DROPS      /status/N   that status
"""
import contextlib
import os
import re
import socket
import threading
import time


def serve(client: socket.socket) -> None:
    with contextlib.suppress(OSError), client, client.makefile("rb") as lines:
        while head := b"\n".join(iter(lambda: lines.readline().strip(), b"")):
            _, page, *arguments = head.split()[1].decode().split("/")
            if length := re.search(rb"(?im)^content-length: (\d+)", head):
                lines.read(int(length[1]))
            if page == "cut":
                client.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\nhalf")
                time.sleep(0.1)
                return
            if page == "drop":
                with open(os.environ["DROPS"], "ab") as drops:
                    drops.write(os.environb[b"VERSION"])
                return
            if page == "socket":
                client.sendall(b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
                               b"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n")  # for RFC 6455's key
                for line in lines:
                    client.sendall(line)
                return
            if page == "events":
                client.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\ndata: 1\n\n")
                time.sleep(float(arguments[0]))
                client.sendall(b"data: 2\n\n")
                return

            time.sleep(float(arguments[0]) if page == "sleep" else 0)
            body = {"headers": head, "pid": b"%d" % os.getpid()}.get(page, os.environb[b"VERSION"])
            status = 200 if page == "up" else int(os.environ.get("STATUS", 200))
            status = int(arguments[0]) if page == "status" else status
            client.sendall(b"HTTP/1.1 %d Status\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))


if __name__ == "__main__":
    listener = socket.create_server(("", int(os.environ["PORT_http"])))
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
