"""New Debians with a real Mesos and our packages, on which the user `ops` runs aurora-setup.

As a program, it builds their image. That needs the network, which tests do not have.
"""
import contextlib
import json
import os
import re
import shlex
import subprocess
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import wait_until
from debian_image import BUILD, debian, install_build
from guest_machine import add_guest
from machines import Machine, Machines
from real_mesos import has_container_exec
from tree import ROOT

PACKAGES = ["zookeeperd"]
SERVERS, AGENTS = ("aurora1", "aurora2", "aurora3"), ("node1", "node2")
DEADLINE_S = 900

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
FIREWALL_UNIT = """[Service]
Type=oneshot
ExecStart=nft -f /srv/firewall
[Unit]
Before=network.target
Wants=network.target
[Install]
WantedBy=multi-user.target
"""
NEW_HOST_KEY = """rm /etc/ssh/ssh_host_* /etc/ssh/ssh_known_hosts
ssh-keygen -qt ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key && systemctl restart ssh"""
# Runs a command again and again, and kills each run with its children within the first step that no run has begun.
# The arguments before the command are a pattern for the steps that count, and a script that must pass after each kill.
INTERRUPTER = r"""
import collections, os, random, re, signal, subprocess, sys, time
begun = set()
while True:
    run = subprocess.Popen(sys.argv[3:], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                           start_new_session=True)
    lines, counts, part = [], collections.Counter(), ""
    for line in run.stdout:
        lines.append(line)
        part = line.strip() + ", " if line.startswith("Round ") else part
        text = part + line.removesuffix(" (already done)\n").strip()
        counts[text] += 1
        is_new = "(already done)" not in line and (text, counts[text]) not in begun
        if is_new and re.match(sys.argv[1], line):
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
    subprocess.run(["bash", "-c", sys.argv[2]], check=True)
"""
KILLER = r"""
import os, re, signal, subprocess, sys
run = subprocess.Popen(sys.argv[2:], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                       start_new_session=True)
for line in run.stdout:
    print(line, end="")
    if re.match(sys.argv[1], line):
        os.killpg(run.pid, signal.SIGKILL)
        sys.exit(subprocess.run(["flock", "/run/aurora-setup.lock", "true"]).returncode)
sys.exit("it has not come to that step")
"""
TOKENS = "/etc/aurora-edge.token", "/etc/aurora-addresses.token"
# With AURORA_URL, the client knows the CA only from the token, like an edge. A scheduler may be starting.
CLIENTS_WORK = """set -e
soon() {{ for _ in $(seq 240); do "$@" >~/answer 2>&1 && return; sleep 0.5; done; cat ~/answer; return 1; }}
log_in() {{ HOME=$(mktemp -d) AURORA_URL=https://{home}:8443 timeout 20 aurora login <<<"$1"; }}
soon timeout 20 aurora job list
for holder in {holders}; do
    token=$(ssh "${{holder%:*}}" sudo cat "${{holder#*:}}" | grep aurora_)
    soon log_in "$token"
done
aurora status | grep -o 'rotation of the credentials has not ended' || true
"""
STATE = """find /etc /home /root /var/lib/aurora-setup -type f -printf '%p %T@\n' 2>&1 | sort
    systemctl show -p Id,InvocationID,UnitFileState zookeeper \
        aurora-{scheduler,edge,mesos-master,mesos-agent,zookeeper}"""


def with_docker(script: str) -> str:
    """Changes WITHOUT_LIMITS."""
    script = script.replace("--containerizers=mesos", "--containerizers=docker,mesos")
    return script.replace("mask docker", "enable docker")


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


def firewall(own: str, addresses: dict[str, list[str]]) -> str:
    """Admits only what the manual's table lists for the machine at `own`. addresses: of servers and of agents."""
    page = Path(ROOT, "docs/first-cluster.md").read_text(encoding="utf-8")
    sources = addresses | {"users": ["0.0.0.0/0"], "visitors": ["0.0.0.0/0"],
                           "own tasks": ["10.77.0.0/24", "172.17.0.0/16"]}
    rules = ["type filter hook input priority 0; policy drop", "iif lo accept", "ct state established,related accept"]
    for ports, on, clients in re.findall(r"(?m)^\| (\d.*?) \| (.*?) \| (.*?) \|", page):
        if not any(kind in on and own in addresses[kind] for kind in addresses):
            continue
        numbers = ",".join(re.findall(r"\d[\d-]*", ports))
        rules += [f"ip saddr {address} {protocol} dport {{ {numbers} }} accept"
                  for client in sources if client in clients for address in sources[client]
                  for protocol in (("tcp", "udp") if "UDP" in ports else ("tcp",))]
    return "\n".join(["table ip manual", "flush table ip manual", "table ip manual { chain input {", *rules, "}", "}"])


def as_ops(command: str) -> str:
    become = "setpriv --reuid=ops --regid=ops --init-groups env -C ~ops HOME=~ops"
    return f"{become} bash -c {shlex.quote(command)}"


@unittest.skipUnless(os.environ.get("TEST_MESOS_BIN"), "needs a real Mesos: make test-mesos")
class SetupCluster(unittest.TestCase):
    """The five machines of docs/first-cluster.md, before its first command. It has no tests."""
    guests: tuple[str, ...] = ()  # these have Docker, the default settings, and a kernel of their own without nftables
    first_build = BUILD  # whose packages they begin with
    has_docker = False  # on the agents that are no guests
    home = "aurora1"  # where commands are typed
    cluster: Machines
    machines: dict[str, Machine]

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster, cls.machines = Machines(), {}
        cls.addClassCleanup(cls.cluster.close)
        for i, name in enumerate(SERVERS + AGENTS, 1):
            cls.add_machine(name, f"10.0.0.{i}", cls.first_build)

    @classmethod
    def install(cls, machine: Machine, build: Path) -> None:
        install_build(machine, build)

    @classmethod
    def add_machine(cls, name: str, address: str, build: Path = BUILD) -> None:
        """As on many real ones, its own name stands for the loopback, and a login prints a greeting."""
        image = debian(() if name in AGENTS else PACKAGES)
        is_guest = name in cls.guests
        machine = add_guest(cls.cluster, name, address, image) if is_guest else cls.cluster.add(name, address, image)
        cls.machines[name] = machine
        cls.install(machine, build)
        install_mesos(machine)
        machine.run(f"sed -i 's/^{address} /127.0.1.1 /' /etc/hosts; sed -i '1i echo Welcome' ~ops/.bashrc")
        machine.run(NEW_HOST_KEY)
        if not is_guest:
            machine.run(f"echo '{FIREWALL_UNIT}' >/etc/systemd/system/firewall.service; systemctl enable firewall")
            limits = WITHOUT_LIMITS.format(subsystems="container_exec" if has_container_exec() else "")
            machine.run(with_docker(limits) if cls.has_docker and name in AGENTS else limits)
        cls.admit_machines()

    @classmethod
    def admit_machines(cls, *servers_with_agents: str) -> None:
        """ssh knows each machine's key only under its name, and each firewall is the manual's."""
        keys = "".join(f"{name} {m.run('cat /etc/ssh/ssh_host_*.pub').stdout}" for name, m in cls.machines.items())
        addresses = {"servers": [m.address for name, m in cls.machines.items() if name not in AGENTS],
                     "agents": [m.address for name, m in cls.machines.items() if name in AGENTS + servers_with_agents]}
        for name, machine in cls.machines.items():
            machine.run(f"echo '{keys}' >/etc/ssh/ssh_known_hosts")
            if name not in cls.guests:
                rules = firewall(machine.address, addresses)
                machine.run(f"echo '{rules}' >/srv/firewall; nft -f /srv/firewall")

    @classmethod
    def lose(cls, name: str) -> None:
        """Its name goes too."""
        machine = cls.machines.pop(name)
        cls.cluster.all.remove(machine)
        machine.run("ip link delete eth0")
        crashes = machine.crashes()
        machine.close()
        assert not crashes, crashes
        for other in cls.cluster.all:
            other.run(f"sed -i '/ {name}$/d' /etc/hosts")

    def type(self, command: str, on: str = "", status: int = 0) -> str:
        on = on or self.home
        p = self.machines[on].run(as_ops(command), check=False, timeout=DEADLINE_S)
        self.assertEqual(p.returncode, status, f"{on}: {command}\n{p.stdout}")
        return str(p.stdout)

    def type_with_interruptions(self, command: str, steps: str = "(aurora[13]|node2): ", check: str = "true") -> str:
        """By default aurora2 and node1 are left alone: aurora3 and node2 have the same steps, when half is done."""
        interrupter = shlex.join(["python3", "-c", INTERRUPTER, steps, check])
        return str(self.machines[self.home].run(f"{interrupter} {as_ops(command)}").stdout)

    def interrupt_at(self, command: str, step: str) -> None:
        """Kills the command when it begins the first step that matches."""
        self.machines[self.home].run(f"{shlex.join(['python3', '-c', KILLER, step])} {as_ops(command)}")

    def rotate_with_interruptions(self, steps: str) -> str:
        """After each kill, the operator and the holder of each token can log in."""
        holders = [f"{name}:{path}" for name, machine in self.machines.items() for path in TOKENS
                   if not machine.run(f"test -e {path}", check=False).returncode]
        self.assertGreater(len(holders), 1)
        check = as_ops(CLIENTS_WORK.format(home=self.home, holders=" ".join(holders)))
        self.type("aurora token create --edge --expires never edge-retired")
        output = self.type_with_interruptions("sudo aurora-setup rotate-credentials", steps, check)
        self.assertRegex(self.type("aurora token list"), r"edge-retired .*\brevoked")
        return output

    def wait_for(self, command: str, expected: str, on: str = "") -> None:
        on = on or self.home
        wait_until(lambda: expected in self.machines[on].run(as_ops(command), check=False).stdout, DEADLINE_S, pause=1,
                   what=f"{on}: {command} prints {expected}")

    def run_job(self, name: str, on: str = "", **fields: Any) -> str:
        job = shlex.quote(json.dumps({"update": {"watch": "0s"}, "cpus": 0.05} | fields))
        return self.type(f"aurora job run www-data/prod/{name} - <<<{job}", on)

    def running(self, on: str = "") -> set[str]:
        """The ids of the running tasks."""
        jobs = json.loads(self.type("aurora job status --json local/www-data", on))
        return {t["assignedTask"]["taskId"] for job in jobs for t in job["active"] if t["status"] == "RUNNING"}

    def state(self) -> list[str]:
        """Differs after any change of a setting, and after any restart."""
        return [f"{name} {line}" for name, m in self.machines.items() for line in m.run(STATE).stdout.splitlines()]

    @contextlib.contextmanager
    def nothing_changes(self) -> Iterator[None]:
        before = set(self.state())
        yield
        self.assertEqual(set(self.state()) ^ before, set())


if __name__ == "__main__":
    debian(PACKAGES)
