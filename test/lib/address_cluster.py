"""New Debians with Docker, as one server or as a real Mesos with two agents, for the tests of the jobs' addresses."""
import shlex
import tempfile

from debian_image import debian, install_build
from machines import Machine, Machines
from real_mesos import has_container_exec
from setup_cluster import WITHOUT_LIMITS, as_ops, install_mesos


class Images:
    """The engine of official_images.py."""

    def __init__(self, machine: Machine) -> None:
        self.machine = machine

    def run(self, *words: str, data: bytes) -> None:
        with tempfile.TemporaryFile() as f:
            f.write(data)
            f.seek(0)
            self.machine.run(f"docker {shlex.join(words)} <&{f.fileno()}", pass_fds=[f.fileno()])


class AddressCluster:
    """A mixin for cases that share their machines. `server` has the scheduler, and `agents` have the tasks."""

    server: Machine
    agents: list[Machine]

    @classmethod
    def add_machines(cls, *names: str) -> list[Machine]:
        machines = cls.enterClassContext(Machines())
        added = [machines.add(name, f"10.0.0.{i}", debian()) for i, name in enumerate(names, 1)]
        for machine in added:
            install_build(machine)
        return added

    @classmethod
    def add_one_server(cls) -> None:
        (cls.server,) = cls.agents = cls.add_machines("server")

    @classmethod
    def add_mesos_machines(cls) -> None:
        cls.server, *cls.agents = cls.add_machines("aurora1", "node1", "node2")
        with_docker = WITHOUT_LIMITS.replace("=mesos ", "=docker,mesos ").replace("systemctl mask docker", "")
        for machine in cls.server, *cls.agents:
            install_mesos(machine)
            machine.run(with_docker.format(subsystems="container_exec" if has_container_exec() else ""))

    @classmethod
    def type(cls, command: str, check: bool = True) -> str:
        p = cls.server.run(as_ops(command), check=False, timeout=1200)
        if check and p.returncode:
            logs = "".join(m.run("journalctl -u 'aurora-*-addresses' -n 20", check=False).stdout for m in cls.agents)
            raise AssertionError(f"{logs}{command}: exit status {p.returncode}\n{p.stdout}")
        return p.stdout
