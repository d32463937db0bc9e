"""A machine of machines.py with a kernel of its own, and so with cgroups v2 whatever this machine has.

It is a guest of Debian's user-mode-linux, which takes its commands from files in a shared directory. It is slow.
"""
import contextlib
import itertools
import os
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from cluster import die_with_parent, wait_until
from guest_cpu import on_one_cpu
from machines import ENVIRONMENT, Machine, Machines, lasting_boot

KERNEL, MODULES = "linux.uml", "/usr/lib/uml/modules"
MEMORY = "4G"
DISK = "32G"  # sparse
COMMAND_S = 300

# Runs the files 0.sh, 1.sh, ... of its working directory, which it keeps when the guest changes its root.
SERVER = """
import itertools, os, subprocess, sys, time
for n in itertools.count():
    while not os.path.exists(f"{n}.sh"):
        time.sleep(0.05)
    with open(f"{n}.sh") as script, open(f"{n}.out", "w") as output, open(f"{n}.new", "w") as status:
        print(subprocess.call([*sys.argv[1:], script.read()], cwd="/", stdin=subprocess.DEVNULL, stdout=output,
                              stderr=output), file=status)
    os.rename(f"{n}.new", f"{n}.status")
"""
INIT = """#!/bin/sh -e
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
mount -t proc proc /proc
mountpoint -q /dev || mount -t devtmpfs devtmpfs /dev
modprobe --dirname={directory} overlay
ip address add {address}/24 dev vec0
ip link set vec0 up
mount -t hostfs -o {directory}/commands hostfs {directory}/commands
cd {directory}/commands
python3 -c {server} {shell} &
exec sh -c {boot} sh {directory}/root {name} {image}
"""
# What a real machine has by itself. The guest's kernel has no nftables for IPv4 and IPv6.
COMPLETE = f"""set -e
rm -rf /lib/modules
ln -s "$(ls -d /host 2>/dev/null){MODULES}" /lib/modules
for name in iptables ip6tables; do update-alternatives --quiet --set $name /usr/sbin/$name-legacy; done
"""


class Guest(Machine):
    boot_s = COMMAND_S

    def __init__(self, name: str, address: str, switch: int, image: str = "") -> None:
        """switch: a process in the network namespace of the bridge br0."""
        assert shutil.which(KERNEL) and shutil.which("modprobe"), "install the packages user-mode-linux and kmod"
        self.name, self.address, self.allowed_crashes = name, address, 0
        self.dir, self.numbers = tempfile.mkdtemp(prefix="aurora-machine-"), itertools.count()
        for directory in ("commands", "root", "lib"):
            Path(self.dir, directory).mkdir()
        Path(self.dir, "lib/modules").symlink_to(MODULES)
        init = Path(self.dir, "init")
        init.write_text(INIT.format(directory=self.dir, name=name, address=address, server=shlex.quote(SERVER),
                                    shell=shlex.join([*ENVIRONMENT, "bash", "-c"]),
                                    image=shlex.quote(image),
                                    boot=shlex.quote(lasting_boot('mount -o nobarrier /dev/ubda "$1"'))))
        init.chmod(0o755)
        subprocess.run(["mkfs.ext4", "-q", f"{self.dir}/disk", DISK], check=True, capture_output=True)

        plug = f'ip tuntap add {name} mode tap vnet_hdr; ip link set {name} master br0 up && "$@"'
        self.claims = contextlib.ExitStack()
        self.argv = [*self.claims.enter_context(on_one_cpu()), "nsenter", f"--target={switch}",
                     "--net", "unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", plug, "sh",
                     KERNEL, f"mem={MEMORY}", "root=/dev/root", "rootfstype=hostfs", "ro", f"ubda={self.dir}/disk",
                     f"init={init}", f"uml_dir={self.dir}", f"vec0:transport=tap,ifname={name}", "con=null",
                     "con0=null,fd:1"]
        self.power_on()

    def power_on(self) -> None:
        with open(f"{self.dir}.log", "wb") as log:
            self.popen = subprocess.Popen(self.argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                          env=dict(os.environ, TMPDIR="/dev/shm"), preexec_fn=die_with_parent)

    def reboot(self) -> None:
        """As after a power failure: no process is asked to stop."""
        self.run("sync")
        first = Path(f"/proc/{self.popen.pid}/task/{self.popen.pid}/children").read_text().strip()
        self.popen.kill()
        self.popen.wait()
        wait_until(lambda: not Path("/proc", first).exists(), COMMAND_S, what=f"{self.name} is off")
        for path in Path(self.dir, "commands").iterdir():
            path.unlink()
        self.numbers = itertools.count()
        self.power_on()
        self.wait_booted()

    def run(self, command: str, check: bool = True, **options: Any) -> subprocess.CompletedProcess[str]:
        path = Path(self.dir, "commands", str(next(self.numbers)))
        path.write_text(command)
        path.rename(path.with_suffix(".sh"))

        def has_ended() -> bool:
            assert self.popen.poll() is None, f"{self.name} has stopped:\n{self.log[-3000:]}"
            return path.with_suffix(".status").exists()

        wait_until(has_ended, options.get("timeout", COMMAND_S), what=f"{self.name}: {command}")
        status, output = int(path.with_suffix(".status").read_text()), path.with_suffix(".out").read_text()
        assert not (check and status), f"{self.name}: {command}: exit status {status}\n{output}"
        return subprocess.CompletedProcess(command, status, output)

    def close(self) -> None:
        self.popen.kill()  # and with it the first process of its namespace, and so all others
        self.popen.wait()
        self.claims.close()
        shutil.rmtree(self.dir)
        os.unlink(f"{self.dir}.log")


def add_guest(machines: Machines, name: str, address: str, image: str = "") -> Guest:
    guest = Guest(name, address, machines.switch.pid, image)
    machines.all.append(guest)
    machines.introduce(guest)
    guest.run(COMPLETE)
    return guest
