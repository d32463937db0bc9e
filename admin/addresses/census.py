"""Asks Docker which tasks have a container that the wall does not recognize. The scheduler knows which should."""
import contextlib
import re
import shutil
import threading
import time

from . import network
from .policy import MAC_PREFIX

EVERY_S = 10
# A container's MAC addresses, and its directories, of which the sandbox is named after its task.
FORMAT = "{{range .NetworkSettings.Networks}}{{.MacAddress}}{{end}} {{range .Mounts}}{{.Source}} {{end}}"


def find_unconfined_tasks() -> list[str]:
    """Raises OSError, also if a container goes away meanwhile."""
    running = network.run("docker", "ps", "--quiet").split() if shutil.which("docker") else []
    lines = network.run("docker", "inspect", "--format", FORMAT, *running).splitlines() if running else []
    return sorted({task for line in lines if not line.startswith(MAC_PREFIX)
                   for task in re.findall(r"/executors/([^/ ]+)/runs/", line)})


class Census:
    """Docker is asked only after a change, so an idle machine runs no program."""

    def __init__(self) -> None:
        self.is_closed = False
        self.unconfined_tasks: list[str] = []
        self.is_stale = threading.Event()
        threading.Thread(target=self.run, daemon=True).start()

    def note(self, is_closed: bool, links_have_changed: bool) -> None:
        if is_closed != self.is_closed or (is_closed and links_have_changed):
            self.is_closed = is_closed
            self.is_stale.set()

    def count(self) -> bool:
        with contextlib.suppress(OSError):
            self.unconfined_tasks = find_unconfined_tasks() if self.is_closed else []
            return True
        return False

    def run(self) -> None:
        while self.is_stale.wait():
            # A container's link appears before Docker lists it.
            time.sleep(EVERY_S)
            self.is_stale.clear()
            if not self.count():
                self.is_stale.set()
