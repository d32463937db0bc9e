"""A cheap machine for aurora-setup: namespaces with the installed programs, and a stand-in for systemd.

Its only network is its loopback. Its files vanish with it, except for one directory of this machine, which is its /mnt.
"""
import os
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import die_with_parent
from debian_image import staged
from machines import ENVIRONMENT

# $1: an empty directory, $2: the host name, $3: the directory for /mnt, $4: the packages' files. Ends with its input.
BOOT = r"""
mount -t tmpfs tmpfs "$1"
mkdir "$1"/{changes,work,all}
mount -t overlay overlay -o "lowerdir=/,upperdir=$1/changes,workdir=$1/work" "$1/all"
cd "$1/all"
for d in run root sys tmp; do mount -t tmpfs tmpfs $d; done
chmod 755 run root
mount -t proc proc proc
mount --rbind /dev dev
mount --bind "$3" mnt
rm -rf etc/aurora* var/lib/aurora*
tar -C "$4" -c . | tar -x --keep-directory-symlink --no-overwrite-dir
pivot_root . . && umount -l . && cd /

hostname "$2"
ip link set lo up
echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
echo "127.0.0.1 localhost $2" >/etc/hosts
mkdir -p /run/systemd/system /run/units /sys/fs/cgroup
touch /sys/fs/cgroup/cgroup.controllers
systemd-sysusers /usr/lib/sysusers.d/aurora-*.conf 2>/dev/null
systemd-tmpfiles --create aurora-scheduler.conf
printf '%s\n' FIREWALL=false 'LOCAL_FLAGS="--agent-resources=cpus:8;mem:8000;disk:20000;ports:[31000-32000]"' \
    >>/etc/default/aurora-local
echo up
read -r
"""

# Runs a command as the scheduler's user, but without its sandbox.
SYSTEMD_RUN = r"""#!/bin/bash
while [[ $1 == --* ]]; do shift; done
exec runuser -u aurora -- "${@//\$\$/\$}"
"""
# Runs a unit's ExecStart as its user, and again whenever it exits.
SYSTEMCTL = r"""#!/bin/bash
unit=${!#} state=/run/units/${!#}
setting() { sed -z 's/\\\n//g' "/lib/systemd/system/$unit.service" | sed -n "s/^$1=//p"; }

supervise() {
  user=$(setting User) variables=$(setting EnvironmentFile | sed "s/^-//; s/.*/test ! -e & || . &;/")
  install -d -o "${user:=root}" "/run/$unit" "/var/lib/$unit"
  while true; do
    [[ $unit != aurora-scheduler ]] || install -m 444 /etc/aurora-bundles/scheduler "/run/$unit/"
    date '+%F %T.%N' >"$state.started"
    setpriv --reuid="$user" --regid="$user" --init-groups env HOME="$(eval echo "~$user")" \
      bash -ac "$variables exec $(setting ExecStart)" 9<&- &
    echo $! >"$state.pid"
    wait $!
    echo "exit status $?"
    sleep 0.2
  done
}

case $1 in
enable) touch "$state.enabled" ;;
is-enabled) [[ -e $state.enabled ]] ;;
is-active) [[ -s $state.pid ]] ;;
show) cat "$state.started" ;;
supervise) exec 9>"$state.lock" && flock -n 9 && supervise ;;
restart)
  old=$(cat "$state.pid")
  if [[ $old ]]; then kill "$old"; else setsid -f "$0" supervise "$unit" </dev/null &>>"$state.log"; fi
  until [[ -s $state.pid && $(<"$state.pid") != "$old" ]]; do sleep 0.05; done
  ;;
esac
"""


class PlainServer:
    def __init__(self, name: str, lasting: Path) -> None:
        if os.geteuid() != 0:
            raise unittest.SkipTest("only root can start machines")
        self.name = name
        self.directory = tempfile.TemporaryDirectory(prefix="aurora-machine-")
        self.popen = subprocess.Popen(
            [*ENVIRONMENT, "unshare", "--mount", "--net", "--uts", "--ipc", "--pid", "--fork", "--kill-child",
             "bash", "-ec", BOOT, "boot", self.directory.name, name, lasting, staged()],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        assert self.popen.stdout
        assert self.popen.stdout.readline() == b"up\n", f"{name} does not start"
        self.pid = Path(f"/proc/{self.popen.pid}/task/{self.popen.pid}/children").read_text(encoding="ascii").strip()
        self.run(f"install /dev/stdin /usr/local/sbin/systemctl <<<{shlex.quote(SYSTEMCTL)}")
        self.run(f"install /dev/stdin /usr/local/sbin/systemd-run <<<{shlex.quote(SYSTEMD_RUN)}")

    def run(self, command: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """As Machine.run()."""
        p = subprocess.run(["nsenter", "--target", self.pid, "--all", "--root", "--wd", *ENVIRONMENT, "HOME=/root",
                            "bash", "-c", command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
        if check and p.returncode:
            logs = self.run("tail -n 15 /run/units/*.log", check=False).stdout
            raise AssertionError(f"{logs}\n{self.name}: {command}: exit status {p.returncode}\n{p.stdout}")
        return p

    def close(self) -> None:
        """Kills all processes, and deletes all files."""
        if self.popen.returncode is not None:
            return
        crashes = self.run("grep -E -B20 '^exit status 13[2-69]' /run/units/*.log", check=False)
        self.popen.communicate()
        self.directory.cleanup()
        assert crashes.returncode, crashes.stdout
