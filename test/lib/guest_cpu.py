"""Gives each guest of user-mode-linux one CPU. Its processes take turns at each system call, which is faster there."""
import contextlib
import fcntl
import itertools
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path


@contextlib.contextmanager
def on_one_cpu() -> Iterator[list[str]]:
    """The words that precede the kernel's command. Guests share a CPU only if none is free, also across tests."""
    for slot, cpu in enumerate(itertools.cycle(sorted(os.sched_getaffinity(0)))):
        with Path(tempfile.gettempdir(), f"aurora-guest-{slot}.lock").open("a") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
            yield ["taskset", "--cpu-list", str(cpu)]
            return
