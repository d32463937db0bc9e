"""The HAProxy process: its start, reload and stop, and commands to its workers. Paths are relative to the edge's
directory, because that of a socket may have only 107 bytes."""
import contextlib
import ctypes
import logging
import os
import re
import select
import signal
import socket
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from .config import ADMIN_SOCKET

CONFIG_FILE, MASTER_SOCKET = "haproxy.cfg", "master.sock"
START_S, COMMAND_S, STOP_S = 120, 10, 10
COMMANDS_PER_LINE = 16  # a line must fit into HAProxy's buffer of 16 KB
PR_SET_PDEATHSIG = 1
SHARED_POOLS = "-dMglobal"  # a thread's own cache holds only a few of our large buffers, and would free the rest


class HAProxyError(OSError):
    pass


def exchange(path: str, command: str) -> str:
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(COMMAND_S)
        s.connect(path)
        s.sendall(command.encode() + b"\n")
        if path == MASTER_SOCKET:  # unlike a worker, it would wait for more
            s.shutdown(socket.SHUT_WR)
        return b"".join(iter(lambda: s.recv(1 << 16), b"")).decode(errors="replace")


class Adopted:
    """The master that an earlier aurora-edge has left running. It has the methods of Popen that HAProxy uses."""

    def __init__(self, pid: int) -> None:
        self.pid, self.descriptor = pid, os.pidfd_open(pid)

    def poll(self) -> int | None:
        return 0 if select.select([self.descriptor], [], [], 0)[0] else None

    def wait(self, timeout: float | None = None) -> None:
        select.select([self.descriptor], [], [], timeout)

    def send_signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(self.descriptor, number)

    def runs(self, program: str) -> bool:
        return Path(f"/proc/{self.pid}/cmdline").read_bytes().split(b"\0")[0] == os.fsencode(program)


def runs_here(process: Path) -> bool:
    """Whether this entry of /proc is a HAProxy of the edge's directory."""
    try:
        words = (process / "cmdline").read_bytes().split(b"\0")
        return f"unix@{MASTER_SOCKET}".encode() in words and (process / "cwd").samefile(".")
    except OSError:
        return False


def find_master() -> Adopted | None:
    """Waits for a master that is in the middle of a reload, and so closes the connection. Also waits for one that does
    not listen yet: a second one would share its ports, and nothing would ever stop the first."""
    deadline = time.monotonic() + COMMAND_S
    while time.monotonic() < deadline:
        try:
            if master := re.search(r"^(\d+) +master ", exchange(MASTER_SOCKET, "show proc"), re.M):
                return Adopted(int(master[1]))
        except (FileNotFoundError, ConnectionRefusedError, ProcessLookupError):
            if not any(map(runs_here, Path("/proc").glob("[0-9]*"))):
                return None
        except OSError:
            pass
        time.sleep(0.02)
    return None


class HAProxy:
    def __init__(self, program: str, outlives_edge: bool) -> None:
        self.program, self.outlives_edge = program, outlives_edge
        self.process: subprocess.Popen[bytes] | Adopted | None = None

    @property
    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def ask(self, command: str) -> str:
        """The present worker's response."""
        return exchange(ADMIN_SOCKET, command)

    def list_streams(self) -> str:
        """Of all workers, since the old ones complete their requests after a reload."""
        workers = re.findall(r"^(\d+) +worker ", exchange(MASTER_SOCKET, "show proc"), re.M)
        lists = [exchange(MASTER_SOCKET, f"@!{pid} show sess") for pid in workers]

        # Each list has at least the stream of its own command.
        if not lists or not all(" srv=" in streams for streams in lists):
            raise HAProxyError("a worker of HAProxy has not listed its streams")
        return "".join(lists)

    def change(self, commands: Sequence[str]) -> None:
        """For commands that say nothing if they succeed, and `add server`."""
        for at in range(0, len(commands), COMMANDS_PER_LINE):
            batch = commands[at:at + COMMANDS_PER_LINE]
            if complaint := self.ask(";".join(batch)).replace("New server registered.", "").strip():
                raise HAProxyError(f"HAProxy says: {complaint.splitlines()[0]}")

    def check(self) -> None:
        done = subprocess.run([self.program, "-c", "-f", CONFIG_FILE], capture_output=True, text=True, check=False)
        if done.returncode:
            alerts = re.findall(r"^\[ALERT\][^:]*: *(.*)", done.stderr, re.M)
            raise HAProxyError(f"HAProxy rejects its configuration: {alerts[0] if alerts else done.stderr.strip()}")

    def await_worker(self, reloads: int) -> None:
        """Waits until the master has completed so many reloads, and a worker responds."""
        deadline = time.monotonic() + START_S
        while self.is_running and time.monotonic() < deadline:
            try:
                count, has_failed = self.count_reloads()
                if count >= reloads and has_failed:
                    break
                if count >= reloads and self.ask("show info"):
                    return
            except OSError:
                pass
            time.sleep(0.02)
        raise HAProxyError("HAProxy could not start a worker; its message is in the edge's log")

    def count_reloads(self) -> tuple[int, bool]:
        """Also returns whether the last one has failed."""
        master = re.search(r"master +(\d+) \[failed: (\d+)\]", exchange(MASTER_SOCKET, "show proc"))
        if not master:
            raise HAProxyError("HAProxy's master does not respond")
        return int(master[1]), master[2] != "0"

    def start(self) -> None:
        """Only for the main thread: unless it outlives the edge, HAProxy ends with the thread that has started it."""
        if not self.is_running:
            self.process = find_master()
        if self.is_running and self.take_over():
            return

        self.stop(STOP_S)
        prctl, at_our_end = ctypes.CDLL(None).prctl, 0 if self.outlives_edge else signal.SIGTERM
        self.process = subprocess.Popen([self.program, "-W", "-S", f"unix@{MASTER_SOCKET}", SHARED_POOLS, "-f",
                                         CONFIG_FILE], stdin=subprocess.DEVNULL, start_new_session=True,
                                        preexec_fn=lambda: prctl(PR_SET_PDEATHSIG, at_our_end))
        self.await_worker(0)

    def take_over(self) -> bool:
        """Gives a running master the new configuration, and its upgraded program. Returns False if only a new master
        can help. A configuration that no master would accept raises an error, and leaves the sites up."""
        self.check()
        try:
            if not isinstance(self.process, Adopted) or not self.process.runs(self.program):
                return False
            self.replace_worker()
        except OSError as e:
            logging.warning("cannot take the running HAProxy over, so it is stopped first: %s", e)
            return False
        return True

    def reload(self) -> None:
        """Keeps all connections. After an error, the old worker goes on."""
        self.check()
        self.replace_worker()

    def replace_worker(self) -> None:
        assert self.process
        count, _ = self.count_reloads()
        logging.info("reloading HAProxy")
        self.process.send_signal(signal.SIGUSR2)
        self.await_worker(count + 1)

    def stop(self, seconds: float) -> None:
        """Closes the ports, and gives requests that long to complete."""
        if self.process:
            self.process.send_signal(signal.SIGUSR1)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(seconds)
        self.kill()

    def kill(self) -> None:
        if self.process and self.is_running:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
