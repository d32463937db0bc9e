"""New Debians with a real Mesos and our packages, on which the user `ops` runs aurora-setup.

As a program, it builds their image. That needs the network, which tests do not have.
"""
import json
import os
import re
import shlex
import subprocess
import unittest
from pathlib import Path
from typing import Any

from cluster import wait_until
from debian_image import debian, install_build
from guest_machine import add_guest
from machines import Machine, Machines
from real_mesos import has_container_exec

PACKAGES = ["zookeeperd"]
SERVERS, AGENTS = ("aurora1", "aurora2", "aurora3"), ("node1", "node2")
DEADLINE_S = 600

# The cgroups of a namespace may have no controllers. An agent then does not enter the cgroup that reaches ZooKeeper,
# and `check --probe` rejects it.
WITHOUT_LIMITS = """
echo 'AGENT_FLAGS=(--isolation=filesystem/linux,volume/secret --containerizers=mesos --image_providers=
    --agent_subsystems={subsystems})' >>/etc/default/aurora-mesos
systemctl mask docker
install -Dm644 /dev/stdin /etc/systemd/system/aurora-mesos-agent.service.d/cgroup.conf <<'END'
[Service]
ExecStartPost=sh -c 'mkdir -p /sys/fs/cgroup/mesos/agent; echo $MAINPID >/sys/fs/cgroup/mesos/agent/cgroup.procs'
END
systemctl daemon-reload
"""
# Runs its arguments again and again, and kills each run with its children within the first step that no run has begun.
# The steps of aurora2 and node1 are left alone: aurora3 and node2 have the same ones, when half of the work is done.
INTERRUPTER = r"""
import collections, os, random, re, signal, subprocess, sys, time
begun = set()
while True:
    run = subprocess.Popen(sys.argv[1:], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                           start_new_session=True)
    lines, counts = [], collections.Counter()
    for line in run.stdout:
        lines.append(line)
        text = line.removesuffix(" (already done)\n").strip()
        counts[text] += 1
        is_new = "(already done)" not in line and (text, counts[text]) not in begun
        if is_new and re.match("(aurora[13]|node2): ", line):
            break
    else:
        print(*lines, sep="")
        sys.exit(run.wait())
    begun.add((text, counts[text]))
    delay = random.uniform(0, 0.15)
    time.sleep(delay)
    os.killpg(run.pid, signal.SIGKILL)
    run.wait()
    subprocess.run(["flock", "/run/aurora-setup.lock", "true"])
    print(f"killed after {delay:.2f} s of: {text}", flush=True)
"""
STATE = """find /etc /home /root /var/lib/aurora-setup -type f -printf '%p %T@\n' 2>&1 | sort
    systemctl show -p Id,InvocationID,UnitFileState aurora-{scheduler,edge,mesos-master,mesos-agent} zookeeper"""


def lend_libraries(machine: Machine, *programs: Path) -> None:
    """Links to those that these programs of this machine need, and that a new Debian lacks."""
    listing = subprocess.run(["ldd", *programs], capture_output=True, text=True, check=False).stdout
    machine.run("\n".join(f"test -e {path} || ln -sf /host{Path(path).resolve()} /usr/lib/{Path(path).name}"
                          for path in set(re.findall(r"=> (/\S+)", listing))))


def lend(machine: Machine, *paths: str) -> None:
    """Links to programs of this machine, or to directories with some."""
    lend_libraries(machine, *(p for path in map(Path, paths) for p in (path, *path.glob("*/bin/*"))))
    machine.run("\n".join(f"ln -sfn /host{path} {path}" for path in paths))


def install_mesos(machine: Machine) -> None:
    programs = Path(os.environ["TEST_MESOS_BIN"]).resolve()
    lend_libraries(machine, *programs.glob("mesos-*"))
    machine.run(f"ln -s /host{programs}/mesos-{{master,agent}} /usr/local/sbin")


def as_ops(command: str) -> str:
    become = "setpriv --reuid=ops --regid=ops --init-groups env -C ~ops HOME=~ops"
    return f"{become} bash -c {shlex.quote(command)}"


@unittest.skipUnless(os.environ.get("TEST_MESOS_BIN"), "needs a real Mesos: make test-mesos")
class SetupCluster(unittest.TestCase):
    """The five machines of docs/first-cluster.md, before its first command. It has no tests."""
    guests: tuple[str, ...] = ()  # these have a kernel of their own, Docker, and the default settings
    cluster: Machines
    machines: dict[str, Machine]

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster, cls.machines = Machines(), {}
        cls.addClassCleanup(cls.cluster.close)
        for i, name in enumerate(SERVERS + AGENTS, 1):
            if name in cls.guests:
                cls.prepare(add_guest(cls.cluster, name, f"10.0.0.{i}", debian()))
                continue
            machine = cls.cluster.add(name, f"10.0.0.{i}", image=debian(PACKAGES if name in SERVERS else ()))
            cls.prepare(machine)
            machine.run(WITHOUT_LIMITS.format(subsystems="container_exec" if has_container_exec() else ""))

    @classmethod
    def prepare(cls, machine: Machine) -> None:
        """As on many real ones, its own name stands for the loopback, and a login prints a greeting."""
        cls.machines[machine.name] = machine
        install_build(machine)
        install_mesos(machine)
        machine.run(f"sed -i 's/^{machine.address} /127.0.1.1 /' /etc/hosts; sed -i '1i echo Welcome' ~ops/.bashrc")

    def type(self, command: str, on: str = "aurora1", status: int = 0) -> str:
        p = self.machines[on].run(as_ops(command), check=False, timeout=DEADLINE_S)
        self.assertEqual(p.returncode, status, f"{on}: {command}\n{p.stdout}")
        return str(p.stdout)

    def type_with_interruptions(self, command: str) -> str:
        return str(self.machines["aurora1"].run(f"python3 -c {shlex.quote(INTERRUPTER)} {as_ops(command)}").stdout)

    def wait_for(self, command: str, expected: str, on: str = "aurora1") -> None:
        wait_until(lambda: expected in self.machines[on].run(as_ops(command), check=False).stdout, DEADLINE_S, pause=1,
                   what=f"{on}: {command} prints {expected}")

    def run_job(self, name: str, on: str = "aurora1", **fields: Any) -> str:
        job = shlex.quote(json.dumps({"update": {"watch": "0s"}, "cpus": 0.05} | fields))
        return self.type(f"aurora job run www-data/prod/{name} - <<<{job}", on)

    def running(self, on: str = "aurora1") -> set[str]:
        """The ids of the running tasks."""
        jobs = json.loads(self.type("aurora job status --json local/www-data", on))
        return {t["assignedTask"]["taskId"] for job in jobs for t in job["active"] if t["status"] == "RUNNING"}

    def state(self) -> list[str]:
        """Differs after any change of a setting, and after any restart."""
        return [f"{name} {line}" for name, m in self.machines.items() for line in m.run(STATE).stdout.splitlines()]


if __name__ == "__main__":
    debian(PACKAGES)
