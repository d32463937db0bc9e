"""Runs a command on a host with cgroups v2, as root: test/cgroups_v2.py COMMAND ARGUMENT...

If this machine has them, that is this machine. Otherwise it is a guest of Debian's user-mode-linux, which sees this
machine's files read-only, has empty directories for temporary ones, and no network beyond its own loopback.
"""
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).with_name("lib")))
from guest_cpu import on_one_cpu
from session_copies import discarded_session_copies

KERNEL, MODULES = "linux.uml", "/usr/lib/uml/modules"
MEMORY = "6G"
PASSED_ON = ("PATH", "BUILD", "PYTHONPATH", "TEST_MESOS_BIN", "TEST_TIER", "MESOS_BIN", "SEED")

# What systemd would do. The guest's kernel cannot find its modules by itself, so they are loaded here. It has no
# nftables for IPv4.
INIT = """#!/bin/sh
export PATH=/usr/sbin:/usr/bin:/sbin:/bin XDG_CONFIG_HOME=/run/config XDG_CACHE_HOME=/run/cache
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
echo +cpu +memory +pids >/sys/fs/cgroup/cgroup.subtree_control
mkdir -p /dev/pts /dev/shm
mount -t devpts -o ptmxmode=666 devpts /dev/pts
ln -s /proc/self/fd /dev/fd
for directory in /dev/shm /run /tmp /var/tmp /var/lib/cni /var/lib/containers /etc/docker; do
    mount -t tmpfs tmpfs $directory
done
mkdir -p /run/shared /run/kernel/lib
mount -t hostfs -o {shared} hostfs /run/shared
ln -s {modules} /run/kernel/lib/modules
modprobe --dirname=/run/kernel --all overlay bridge br_netfilter veth iptable_filter iptable_nat xt_nat xt_tcpudp \\
    xt_MASQUERADE xt_addrtype xt_conntrack xt_comment fuse
mount --bind /usr/sbin/xtables-legacy-multi /usr/sbin/xtables-nft-multi
hostname localhost
ip link set lo up
cd {directory} && env {variables} {command} </dev/null >>/run/shared/output 2>&1
echo $? >/run/shared/status
echo o >/proc/sysrq-trigger
sleep 60
"""


def run_in_guest(command: list[str]) -> int:
    if not (shutil.which(KERNEL) and shutil.which("modprobe")):
        sys.exit("This machine has cgroups v1. Install the packages user-mode-linux and kmod to test with v2.")
    for directory in ("/var/lib/cni", "/var/lib/containers", "/etc/docker"):
        os.makedirs(directory, exist_ok=True)

    # The guest mounts its own /tmp and /run, so its first program is not kept there.
    with tempfile.TemporaryDirectory(dir="/var/cache") as shared, discarded_session_copies(), on_one_cpu() as taskset:
        init, output, status = Path(shared, "init"), Path(shared, "output"), Path(shared, "status")
        variables = [f"{name}={os.environ[name]}" for name in PASSED_ON if name in os.environ]
        init.write_text(INIT.format(shared=shared, modules=MODULES, directory=shlex.quote(os.getcwd()),
                                    variables=shlex.join(variables), command=shlex.join(command)))
        init.chmod(0o755)
        output.touch()

        argv = ["unshare", "--net", "--mount", KERNEL, f"mem={MEMORY}", "root=/dev/root", "rootfstype=hostfs", "ro",
                f"init={init}", f"uml_dir={shared}", "con=null", "con0=null,fd:1"]
        with open(Path(shared, "console"), "w") as console:
            guest = subprocess.Popen(taskset + argv, stdin=subprocess.DEVNULL, stdout=console, stderr=console,
                                     env=dict(os.environ, TMPDIR="/dev/shm"))
        follower = subprocess.Popen(["tail", "--follow", "--lines=+1", f"--pid={guest.pid}", output])
        try:
            guest.wait()
        finally:
            guest.terminate()
            follower.wait()
        if not status.exists():
            sys.exit("The guest has failed:\n" + Path(shared, "console").read_text(errors="replace")[-3000:])
        return int(status.read_text())


if __name__ == "__main__":
    if os.path.exists("/sys/fs/cgroup/cgroup.controllers"):
        os.execvp(sys.argv[1], sys.argv[1:])
    sys.exit(run_in_guest(sys.argv[1:]))
