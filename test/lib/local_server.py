"""The trial with the options of a server for its mesos-local. It needs root, but no systemd and no packages."""

import contextlib
import os
import shlex
import signal
import ssl
import unittest
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

from cluster import wait_until
from tree import ROOT
from trial import Trial

CGROUPS = Path("/sys/fs/cgroup")
HAS_CGROUPS_V2 = os.access(CGROUPS / "cgroup.subtree_control", os.W_OK)

# As systemd does, it starts mesos-local again and again, but not while a file asks it to wait.
SUPERVISOR = """#!/bin/sh
trap 'kill $! && wait $!; exit 0' TERM
while :; do
  while [ -e "$0.wait" ]; do sleep 0.05; done
  setpriv --pdeathsig=TERM "$0.once" "$@" &
  wait $!
  echo $? >>"$0.exits"
done
"""


class Server(Trial):
    """Not started yet. The options follow those of server.flags."""

    def __init__(self, *options: str, env: dict[str, str] | None = None) -> None:
        if os.geteuid() != 0:
            raise unittest.SkipTest("mesos-local --server needs root")
        super().__init__(env=env)
        self.state, self.programs = Path(self.dir, "state"), Path(self.dir, "bin")
        self.work_dir = self.state / "mesos"
        self.cgroup_prefix = f"aurora-test-{os.urandom(4).hex()}"
        self.argv += ["--build", str(self.programs)]

        lines = Path(ROOT, "admin/trial/server.flags").read_text(encoding="utf-8").splitlines()
        words = ["--agents=1", *(line for line in lines if line.startswith("-")), *options]
        cgroup = f"{CGROUPS}/{self.cgroup_prefix}-$$"
        delegate = f"mkdir {cgroup} && echo $$ >{cgroup}/cgroup.procs" if HAS_CGROUPS_V2 else ""
        self.programs.mkdir()
        self.wrap("mesos-local", delegate, words)
        self.wrap("aurora-scheduler", "", [])

    def wrap(self, name: str, before: str, words: list[str]) -> None:
        path, program = self.programs / name, shlex.quote(f"{self.build}/{name}")
        path.write_text(f'#!/bin/sh\necho $$ >"$0.pid"\n{before}\nexec {program} "$@" {shlex.join(words)}\n')
        path.chmod(0o755)

    def pid_of(self, name: str) -> int:
        return int((self.programs / f"{name}.pid").read_text())

    @property
    def mesos_log(self) -> str:
        return (self.state / "mesos-local.log").read_text()

    def get_from_mesos(self, path: str) -> bytes:
        tls = ssl.create_default_context(cafile=self.state / "mesos-key.pem")
        tls.load_cert_chain(self.state / "mesos-key.pem")
        port = self.mesos_log.rpartition("listening ip=127.0.0.1 port=")[2].split()[0]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
        with direct.open(f"https://127.0.0.1:{port}{path}", timeout=60) as response:
            return bytes(response.read())

    def close(self) -> None:
        super().close()
        for cgroup in sorted(CGROUPS.glob(f"{self.cgroup_prefix}-*/**"), reverse=True):
            if "populated 0" in (cgroup / "cgroup.events").read_text():
                cgroup.rmdir()


class SupervisedServer(Server):
    """Its mesos-local may exit any number of times."""

    def __init__(self, *options: str, env: dict[str, str] | None = None) -> None:
        super().__init__(*options, env=env)
        self.program, self.exits = self.programs / "mesos-local", self.programs / "mesos-local.exits"
        self.program.rename(f"{self.program}.once")
        self.program.write_text(SUPERVISOR)
        self.program.chmod(0o755)
        self.exits.touch()

    @contextlib.contextmanager
    def mesos_down(self, how: signal.Signals | None, after: Callable[[], object] = lambda: None) -> Iterator[None]:
        """Sends the signal, and lets mesos-local start again after the block. None: `after` leads to a SIGKILL."""
        wait = Path(f"{self.program}.wait")
        wait.touch()
        before, n_exits = self.mesos_log.count("listening ip="), len(self.exits.read_text().split())
        try:
            after()
            if how:
                os.kill(self.pid_of("mesos-local.once"), how)
            (status,) = wait_until(lambda: self.exits.read_text().split()[n_exits:], 120, what="mesos-local exits")
            assert status == ("0" if how in (signal.SIGHUP, signal.SIGTERM) else "137"), self.mesos_log[-3000:]
            yield
        finally:
            wait.unlink()
        wait_until(lambda: self.mesos_log.count("listening ip=") > before, 120, what="mesos-local starts")
