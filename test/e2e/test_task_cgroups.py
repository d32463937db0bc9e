"""docs/reference/one-server.md: what a server on cgroups v2, with systemd and Docker, tells of its tasks.

The last release sets it up. The tests run in the order of their names.
"""
import json
import re
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

from cluster import wait_until
from debian_image import BUILD, debian, install_build
from engines import root_file_system
from guest_machine import add_guest
from machines import Machines
from one_server import SERVER, ServerTest
from releases import RELEASES, build_release

TIER = "mesos"

DOCKER = {"docker": {"image": "localhost/busybox"}}
KINDS = {"container": DOCKER, "command": {}}
SLICE = "/sys/fs/cgroup/aurora.slice"
AT_LIMIT = "Memory limit exceeded: the task ran out of memory (ram: 32 MB)."
OF_MACHINE = "The machine ran out of memory"
IDLE = "trap exit TERM; sleep 9999 & wait"


def holding(mb: int, seconds: int) -> str:
    """It waits until dd has the memory."""
    return f"dd if=/dev/zero bs={mb}M count=1 | (head -c 1 >/dev/null; sleep {seconds})"


def growing(mb: int) -> str:
    return f"exec dd if=/dev/zero of=/dev/null bs={mb}M count=1"


class TaskCgroups(ServerTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.enterClassContext(mock.patch("guest_machine.MEMORY", "1500M"))
        cls.server = add_guest(cls.enterClassContext(Machines()), "server", SERVER, debian())
        cls.release = Path(build_release(RELEASES[-1]))
        install_build(cls.server, cls.release)

        # The guest's kernel has no nftables.
        image = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir=BUILD)), "image.tar")
        image.write_bytes(root_file_system(subprocess.check_output(["/bin/busybox", "--list"], text=True).split(), {}))
        cls.server.run(f"""set -e; echo FIREWALL=false >>/etc/default/aurora-local
            mkdir -p /etc/docker; echo '{{"iptables": false}}' >/etc/docker/daemon.json
            docker import --change='ENV PATH=/bin' /host{image} localhost/busybox
            runuser -u ops -- sudo aurora-setup init --job-addresses off --closed-environments=off""", timeout=900)

    def start(self, name: str, command: str, **fields: Any) -> None:
        job = {"command": command, "cpus": 0.1, "ram": 32, "disk": 16, "service": False, **fields}
        self.type(f"aurora job run --detach www-data/prod/{name} - <<<{shlex.quote(json.dumps(job))}")

    def ends(self, name: str, n: int = 1) -> list[str]:
        """The last messages of the job's tasks."""
        def ended() -> list[Any]:
            (job,) = json.loads(self.type(f"aurora job status --json www-data/prod/{name}"))
            return list(job["inactive"]) if len(job["inactive"]) >= n else []

        # Each call of the client slows the guest down.
        tasks = wait_until(ended, 900, pause=5, what=f"{name} has ended")
        return [task["taskEvents"][-1].get("message", "") for task in tasks]

    def total(self, name: str) -> Any:
        (job,) = json.loads(self.type(f"aurora job usage --json www-data/prod/{name}"))["jobs"]
        return job["total"] | {"advice": job.get("advice")}

    def top(self, jobs: str) -> dict[str, Any]:
        rows = json.loads(self.type(f"aurora task top --json 'www-data/prod/{jobs}'"))
        return {row["job"].rpartition("/")[2]: row for row in rows}

    def cgroups(self) -> list[str]:
        return re.findall(r"\S*task[-_]\S+", self.server.run(f"ls {SLICE} /run/systemd/system").stdout)

    def containers(self) -> str:
        return self.server.run("docker ps -q --no-trunc | sort").stdout

    def inside(self, command: str) -> str:
        """In the only container of a task."""
        container = "$(docker ps -qf ancestor=localhost/busybox)"
        return self.server.run(f"docker exec {container} sh -c {shlex.quote(command)}", check=False).stdout

    def stop_all(self, *names: str) -> None:
        for name in names:
            self.type(f"aurora job killall www-data/prod/{name}")

    def test_1_containers_of_the_last_release_are_adopted_and_measured(self) -> None:
        self.start("old", f"head -c 20000000 /dev/zero >/dev/shm/x; {IDLE}", service=True, **DOCKER)
        self.until("it runs", lambda: self.running("www-data"))
        before = self.running("www-data"), self.containers()
        install_build(self.server)
        self.server.run("aurora-setup upgrade", timeout=900)
        self.until("its memory shows", lambda: self.top("old*")["old"].get("ramMb", 0) > 19)
        self.assertEqual((self.running("www-data"), self.containers()), before)

        self.inside(growing(100))
        self.until("the kill is counted", lambda: self.total("old").get("memoryKills") == 1)
        self.stop_all("old")

    def test_2_each_kill_names_its_cause(self) -> None:
        for name in "container-a", "container-b", "container-c", "command-a":
            self.start(name, growing(100), instances=4, **KINDS[name[:-2]])
            self.assertEqual([message[:len(AT_LIMIT)] for message in self.ends(name, 4)], [AT_LIMIT] * 4)
            self.assertEqual((self.total(name)["memoryKills"], self.total(name)["advice"][:9]), (4, "raise ram"))

        for name in "container-1", "container-2", "command-1", "command-2":
            self.start(name, growing(1400), limits={"ram": 4096}, **KINDS[name[:-2]])
            self.assertIn(OF_MACHINE, *self.ends(name))
            self.assertEqual([self.total(name)[field] for field in ("memoryKills", "advice")], [1, None])
        self.assertIn("was killed because the machine ran out of memory", self.type("aurora status", None))

        self.start("worker", f"({growing(1400)}); {IDLE}", limits={"ram": 4096}, service=True, **DOCKER)
        self.until("the worker is missed", lambda: "A process of instance 0 was killed because the machine"
                   in self.type("aurora status", None))
        self.stop_all("worker")

    def test_3_peaks_are_those_of_the_kernel(self) -> None:
        cases = {
            "plain": holding(100, 5),
            "brief": growing(100),
            "shared": "dd if=/dev/zero of=/dev/shm/x bs=1M count=60; " + holding(40, 5) + "; rm /dev/shm/x",
            "nested": f"""setsid sh -c "setsid sh -c '{holding(100, 5)}' & wait" & wait""",
            "cached": "dd if=/dev/zero of=/tmp/x bs=1M count=300 conv=fsync; " + holding(100, 5) + "; rm /tmp/x",
        }
        for kind, fields in KINDS.items():
            for case, command in cases.items():
                with self.subTest(kind=kind, case=case):
                    self.start(f"{case}-{kind}", command, ram=256, disk=400, **fields)
                    self.assertIn("status 0", *self.ends(f"{case}-{kind}"))
                    peak_mb = self.total(f"{case}-{kind}")["peakRamMb"]
                    print(f"{case} {kind}: {peak_mb} MB", flush=True)
                    self.assertAlmostEqual(peak_mb, 100, delta=10)

    def test_4_the_cpu_time_of_a_short_run_is_recorded(self) -> None:
        for kind, fields in KINDS.items():
            self.start(f"busy-{kind}", "timeout 5 sh -c 'while :; do :; done'; true", limits={"cpus": 0.1}, **fields)
            self.ends(f"busy-{kind}")
            self.assertTrue(0 < self.total(f"busy-{kind}")["cpus"] < 0.4)

    def test_5_weights_and_counts_outlast_restarts(self) -> None:
        for kind, cpus in ("container", 0.9), ("command", 0.2):
            self.start(f"weighed-{kind}", IDLE, cpus=cpus, service=True, **KINDS[kind])
        self.until("both run", lambda: len(self.running("www-data")) == 2)
        self.assertIn(int(self.inside("ulimit -n")), (65536, 1048576))
        before = self.containers()
        self.server.run("systemctl daemon-reload; systemctl restart docker aurora-local aurora-scheduler")
        self.until("they are siblings with their weights",
                   lambda: sorted(self.server.run(f"cat {SLICE}/*task*/cpu.weight", check=False).stdout.split())
                   == ["100", "30"])
        self.assertEqual(self.containers(), before)

        self.inside(growing(40))
        self.until("the peak shows", lambda: self.total("weighed-container").get("peakRamMb", 0) > 40)
        self.stop_all("weighed-container", "weighed-command")
        self.until("no cgroup is left", lambda: not self.cgroups())

    def test_6_a_docker_that_creates_cgroups_itself(self) -> None:
        self.server.run("""cp /etc/docker/daemon.json /srv
            sed -i '1s/{/{"exec-opts": ["native.cgroupdriver=cgroupfs"],/' /etc/docker/daemon.json
            systemctl restart docker""")
        self.addCleanup(self.server.run, "cp /srv/daemon.json /etc/docker; systemctl restart docker")
        self.start("own", f"until [ -e /tmp/go ]; do sleep 0.2; done; {growing(100)}", **DOCKER)
        self.until("it runs", lambda: self.running("www-data"))
        self.server.run(f"grep . {SLICE}/task-*/*/cgroup.procs")
        self.inside("touch /tmp/go")
        self.assertIn(AT_LIMIT, *self.ends("own"))
        self.assertGreater(self.total("own")["peakRamMb"], 55)
        self.until("no cgroup is left", lambda: not self.cgroups())

    def test_7_the_last_release_adopts_a_container(self) -> None:
        self.start("new", IDLE, service=True, **DOCKER)
        self.until("it runs", lambda: self.running("www-data"))
        (unit,) = set(self.cgroups())
        self.assertEqual(self.server.run(f"systemctl show --value -p Conflicts {unit}").stdout.strip(), "")

        before = self.running("www-data"), self.containers()
        install_build(self.server, self.release)
        self.server.run("systemctl daemon-reload; systemctl restart aurora-local aurora-scheduler")
        self.until("the scheduler responds", lambda: self.running("www-data"))
        self.assertAlmostEqual(self.total("plain-container")["peakRamMb"], 100, delta=10)
        self.assertEqual((self.running("www-data"), self.containers()), before)
        self.stop_all("new")
        self.until("the container is gone", lambda: "localhost/busybox" not in self.server.run("docker ps").stdout)

        install_build(self.server)
        self.server.run("systemctl restart aurora-local")
        self.until("no cgroup is left", lambda: not self.cgroups())


if __name__ == "__main__":
    unittest.main()
