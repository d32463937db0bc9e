"""Gives a test program network, mount, PID and IPC namespaces of its own.

    subprocess.run(isolated(["build/test/core_store"]))

There every port is free, no other program's processes are visible, and whatever the program has started or mounted
ends with it. The only interface is loopback, so downloads must happen before. Files are shared, except /dev/shm: a
name in /tmp must not be made of a process id, which other programs have too.
"""
import functools
import subprocess
import sys

# The host's name must resolve to an address that exists here. The shell stays as process 1, and reaps orphans.
INIT = """
PATH=$PATH:/usr/sbin:/sbin ip link set lo up
mount -t tmpfs tmpfs /dev/shm
printf '127.0.0.1 %s\\n' localhost "$(uname -n)" >/dev/shm/hosts
chmod 644 /dev/shm/hosts
mount --bind /dev/shm/hosts /etc/hosts
# A real agent aborts beside this mount.
if [ "${TEST_MESOS_BIN-}" ] && mountpoint -q /sys/fs/cgroup/unified; then umount /sys/fs/cgroup/unified; fi
"$@"
exit
"""
PREFIX = ["unshare", "--net", "--mount", "--pid", "--ipc", "--fork", "--kill-child", "--mount-proc",
          "sh", "-ec", INIT, "init"]


@functools.cache
def can_isolate() -> bool:
    """If the machine does not allow it, the first call says why."""
    probe = subprocess.run(["env", *PREFIX, "true"], capture_output=True, text=True, check=False)
    if probe.returncode:
        print("warning: the tests share the ports, mounts and processes of this machine, because namespaces cannot be "
              f"created (they need root): {probe.stderr.strip()}", file=sys.stderr, flush=True)
    return probe.returncode == 0


def isolated(command: list[str]) -> list[str]:
    """The command itself, if the machine allows no namespaces. In them, death by signal N is exit status 128 + N."""
    if not can_isolate():
        return command
    return [*PREFIX, *command]
