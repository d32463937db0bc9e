"""Hears from the kernel when any program changes the rules of nftables, or the links and their addresses."""
import contextlib
import socket
import threading
from collections.abc import Callable

from .flows import NETLINK_NETFILTER

NFTABLES_GROUP = 1 << 6  # NFNLGRP_NFTABLES
LINK_GROUPS = 0x1 | 0x10  # RTMGRP_LINK and RTMGRP_IPV4_IFADDR


class Listener:
    def __init__(self, protocol: int, groups: int, wake: Callable[[], None]) -> None:
        """Raises OSError."""
        self.socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol)
        self.socket.bind((0, groups))
        self.has_news = threading.Event()
        self.has_news.set()
        threading.Thread(target=self.listen, args=(wake,), daemon=True).start()

    def listen(self, wake: Callable[[], None]) -> None:
        while True:
            # An error means that messages were lost, which is news too.
            with contextlib.suppress(OSError):
                self.socket.recv(1)
            self.has_news.set()
            wake()

    def take_news(self) -> bool:
        """The caller must look afterwards, so that it misses no change."""
        has_news = self.has_news.is_set()
        if has_news:
            self.has_news.clear()
        return has_news


class Events:
    def __init__(self, wake: Callable[[], None]) -> None:
        self.rules = Listener(NETLINK_NETFILTER, NFTABLES_GROUP, wake)
        self.links = Listener(socket.NETLINK_ROUTE, LINK_GROUPS, wake)
