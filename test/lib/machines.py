"""Machines for tests, each with its own systemd, address, host name and files.

    with Machines() as machines:
        a = machines.add("scheduler1", "10.0.0.1")
        b = machines.add("scheduler2", "10.0.0.2")
        a.run("systemctl start cron")

They are namespaces on this machine, so all programs of this one are there. Files begin as they are here, but changes stay in the memory
of the machine. One with an `image` of debian_image.py has that system instead, finds this one in /host, and can reboot.
When the test ends, however it ends, so do all processes.
"""
import os
import re
import shutil
import subprocess
import tempfile
import unittest

from cluster import die_with_parent, wait_until
from tree import make

# $1: an empty folder, $2: the name, $3: the layers of its files. A shell that becomes systemd, in new namespaces.
BOOT = r"""
set -e
mount --make-rprivate /
mount -t tmpfs tmpfs "$1"
mkdir "$1/changes" "$1/work" "$1/all"
mount -t overlay overlay -o "lowerdir=${3:-/},upperdir=$1/changes,workdir=$1/work" "$1/all"
cd "$1/all"
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs dev
for d in null zero full random urandom tty; do touch dev/$d; mount --bind /dev/$d dev/$d; done
mkdir dev/shm dev/pts
ln -s /proc/self/fd dev/fd
ln -s pts/ptmx dev/ptmx
hostname "$2"
echo "$2" >etc/hostname
rm -rf etc/systemd/system/*
ln -s /dev/null etc/tmpfiles.d/tmp.conf  # would remove all files in the machine's /tmp
for unit in systemd-udevd systemd-udev-trigger systemd-firstboot systemd-machine-id-commit systemd-binfmt systemd-sysctl; do
  ln -s /dev/null etc/systemd/system/$unit.service
done
pivot_root . . && umount -l .  # chroot alone would forbid the services user namespaces
exec chroot . env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin container=test /lib/systemd/systemd --unit=basic.target --log-target=journal
"""
# Changes of BOOT for a machine that keeps its files, and starts the enabled units. Overlays cannot be stacked on its root,
# which is one.
LASTING = {
    'mkdir "$1/changes"': 'mkdir -p "$1/changes"',
    "rm -rf etc/systemd/system/*": """if [ "$3" ]; then mkdir -p host; mount --bind -o ro / host
        elif mkdir ../lib; then rm -rf etc/systemd/system/*; fi
        for d in lib/docker lib/containerd lib/aurora-mesos lib/aurora-local; do mkdir -p ../$d var/$d; mount --bind ../$d var/$d; done
        mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
        ln -sf /dev/null etc/systemd/system/getty.target""",
    "ln -s /dev/null": "ln -sf /dev/null",
    "exec chroot": "mount --make-rshared /\nexec chroot",
    "--unit=basic.target": "--unit=multi-user.target",
}
# A control group of its own: two systemds must not share one.
GROUP = 'mount -t cgroup2 cgroup2 "$1" && mkdir "$1/$2" && echo $$ >"$1/$2/cgroup.procs" && umount "$1" && shift 2 && exec "$@"'
UNGROUP = 'mount -t cgroup2 cgroup2 "$1" && find "$1/$2" -depth -type d -exec rmdir {} +'
ENVIRONMENT = ["env", "-i", "HOME=/tmp", "LANG=C.UTF-8", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]
CRASH = re.compile(r"Main process exited, code=\w+, status=\d+/(?:ABRT|BUS|FPE|ILL|SEGV|SYS|TRAP)")


def lasting_boot(mount):
    """mount: the command that puts a disk on $1."""
    script = BOOT
    for old, new in (LASTING | {'mount -t tmpfs tmpfs "$1"': mount}).items():
        assert old in script, old
        script = script.replace(old, new)
    return script


class Machine:
    boot_s = 60

    def __init__(self, name, address, switch, image=""):
        """switch: a process in the network namespace of the bridge br0."""
        self.name, self.address, self.allowed_crashes, self.switch, self.image = name, address, 0, switch, image
        self.dir = tempfile.mkdtemp(prefix="aurora-machine-")
        self.group = os.path.basename(self.dir)
        self.power_on()

    def power_on(self):
        boot = lasting_boot(":") if self.image else BOOT
        with open(f"{self.dir}.log", "wb") as log:
            self.popen = subprocess.Popen(
                ["unshare", "--mount", "sh", "-c", GROUP, "sh", self.dir, self.group,
                 "unshare", "--mount", "--net", "--uts", "--ipc", "--pid", "--cgroup", "--fork", "--kill-child",
                 "sh", "-c", boot, "sh", self.dir, self.name, self.image], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=die_with_parent)
        self.pid = wait_until(self.child, 30, pause=0.01, what="the first process of the machine")

        # The same address gets the same MAC, so that the others reach a machine at once after its reboot.
        port, mac = f"port{self.pid}", "02:00:" + bytes(map(int, self.address.split("."))).hex(":")
        plug = f"ip link add {port} type veth peer name eth0 address {mac} netns {self.pid} && ip link set {port} master br0 up"
        subprocess.run(["nsenter", "--target", str(self.switch), "--net", "sh", "-c", plug], check=True)
        subprocess.run(["nsenter", "--target", str(self.pid), "--net", "sh", "-c",
                        f"ip link set lo up && ip addr add {self.address}/24 dev eth0 && ip link set eth0 up"], check=True)

    def child(self):
        """The first process of the machine: the only child that has left this machine's network."""
        with open(f"/proc/{self.popen.pid}/task/{self.popen.pid}/children", encoding="ascii") as f:
            pids = f.read().split()
        ours = os.readlink("/proc/self/ns/net")
        return next((int(p) for p in pids if os.readlink(f"/proc/{p}/ns/net") != ours), None)

    @property
    def log(self):
        with open(f"{self.dir}.log", encoding="utf-8", errors="replace") as f:
            return f.read()

    def run(self, command, check=True, **options):
        """Runs a shell command there, as root. Returns what subprocess.run() does, with both outputs in stdout."""
        p = subprocess.run(["nsenter", "--target", str(self.pid), "--all", "--root", "--wd", *ENVIRONMENT, "bash", "-c", command],
                           stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options)
        if check and p.returncode:
            raise AssertionError(f"{self.name}: {command}: exit status {p.returncode}\n{p.stdout}")
        return p

    def wait_booted(self):
        def booted():
            if self.popen.poll() is not None:
                raise AssertionError(f"{self.name} does not start:\n{self.log}")
            return self.run("systemctl is-system-running", check=False).stdout.strip() in ("running", "degraded")
        wait_until(booted, self.boot_s, what=f"{self.name} has started")

    def crashes(self):
        """systemd restarts a scheduler that crashes, so only the journal shows it. Returns what was logged before."""
        journal = self.run("journalctl --no-pager -u aurora-scheduler", check=False).stdout
        found = list(CRASH.finditer(journal))[self.allowed_crashes:]
        return "".join(f"{self.name}:\n{journal[:m.end()][-3000:]}\n" for m in found[:1])

    def power_off(self):
        self.popen.kill()  # and with it the machine's first process, and so all others
        self.popen.wait()
        wait_until(lambda: not os.path.exists(f"/proc/{self.pid}"), 30, what=f"the processes of {self.name} end")
        subprocess.run(["unshare", "--mount", "sh", "-c", UNGROUP, "sh", self.dir, self.group], check=False)

    def reboot(self):
        """As after a power failure: no process is asked to stop."""
        assert self.image, "other machines lose their files"
        self.run("ip link delete eth0")
        self.power_off()
        self.power_on()
        self.wait_booted()

    def close(self):
        self.power_off()
        shutil.rmtree(self.dir)
        os.unlink(f"{self.dir}.log")


def installed(folder):
    """Installs the package's files below a new folder. Returns the command that puts them in their place on a machine."""
    make("install", f"DESTDIR={folder}", "PREFIX=/usr")
    return (f"tar -C {folder} -c . | tar -C / -x --keep-directory-symlink --no-overwrite-dir && "
            "systemd-sysusers 2>&1 && systemd-tmpfiles --create && systemctl daemon-reload")


class Machines:
    """Machines on a common switch. All know each other's names."""

    def __init__(self):
        if os.geteuid() != 0:
            raise unittest.SkipTest("only root can start machines")
        self.all = []
        self.switch = subprocess.Popen(["unshare", "--net", "sh", "-c", "ip link add br0 type bridge && ip link set br0 up && echo && exec cat"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        self.switch.stdout.readline()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        crashes = "".join(m.crashes() for m in self.all)
        for m in self.all:
            m.close()
        self.switch.kill()
        self.switch.communicate()
        assert not crashes, crashes

    def add(self, name, address, image=""):
        m = Machine(name, address, self.switch.pid, image)
        self.all.append(m)
        self.introduce(m)
        return m

    def introduce(self, m):
        """Waits until a new machine has started, and tells it and the others each other's names."""
        m.wait_booted()
        for known in self.all:
            known.run(f"echo '{m.address} {m.name}' >>/etc/hosts")
            if known is not m:
                m.run(f"echo '{known.address} {known.name}' >>/etc/hosts")
