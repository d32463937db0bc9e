"""A new Debian for the machines of machines.py and guest_machine.py.

    server = machines.add("server", "10.0.0.1", image=debian())
    install_build(server)

It has what a rented server begins with, and what our packages depend on, but nothing that they only recommend. The user
`ops` has sudo, and can log in to every such machine with ssh. Its release is $TEST_SUITE, or else this machine's.
Images are cached in $TEST_IMAGES, or else in /var/cache.
"""
import atexit
import fcntl
import functools
import hashlib
import os
import platform
import re
import shlex
import shutil
import subprocess
import sysconfig
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from machines import Machine
from tree import ROOT, make

CACHE = Path(os.environ.get("TEST_IMAGES", "/var/cache/aurora-test-images"))
BUILD = Path(os.environ.get("BUILD", f"{ROOT}/build")).resolve()
SUITE = os.environ.get("TEST_SUITE") or platform.freedesktop_os_release().get("VERSION_CODENAME", "")
BASE = ["systemd-sysv", "dbus", "kmod", "netbase", "procps", "sudo", "openssh-server", "libfaketime"]
PROGRAMS = ["aurora", "aurora-scheduler", "aurora-names", "aurora-volume", "mesos-local"]
SATISFY = "DEBIAN_FRONTEND=noninteractive apt-get satisfy -qy --no-install-recommends"

# Docker starts on its first use, so that machines without containers stay cheap.
CUSTOMIZE = r"""
useradd -m -s /bin/bash ops
echo 'ops ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ops
runuser -u ops -- sh -ec 'cd ~ops; mkdir -m 700 .ssh; ssh-keygen -qt ed25519 -N "" -f .ssh/id_ed25519
    cp .ssh/id_ed25519.pub .ssh/authorized_keys'
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
printf '127.0.0.1 localhost\n::1 localhost\n' >/etc/hosts
systemctl disable docker.service containerd.service haproxy.service
systemctl mask timers.target getty.target apparmor.service systemd-modules-load.service systemd-pstore.service
"""
# $1: the base, $2: the new layer, $3: a command.
IN_LAYER = """
mkdir -p "$2" "$2.work" "$2.all"
mount -t overlay overlay -o "lowerdir=$1,upperdir=$2,workdir=$2.work" "$2.all"
mount -t proc proc "$2.all/proc"
chroot "$2.all" sh -ec "echo 'exit 101' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
    apt-get update -q; $3; apt-get clean; rm /usr/sbin/policy-rc.d"
umount -R "$2.all"
rm -r "$2.work" "$2.all"
"""


def run(*argv: str | Path) -> str:
    p = subprocess.run(argv, capture_output=True, text=True, check=False)
    assert p.returncode == 0, f"{argv}: {p.stdout[-2000:]}{p.stderr[-2000:]}"
    return p.stdout


def library_packages(*programs: str | Path) -> list[str]:
    """This machine's packages with the libraries that the programs name."""
    names = set(re.findall(r"NEEDED +(\S+)", run("objdump", "-p", *programs)))
    multiarch = sysconfig.get_config_var("MULTIARCH")
    paths = [f"{directory}/{multiarch}/{name}" for directory in ("/lib", "/usr/lib") for name in names]
    found = subprocess.run(["dpkg-query", "-S", *paths], capture_output=True, text=True, check=False).stdout
    return sorted(set(re.findall(r"^([^\s:]+):", found, re.M)))


@functools.cache
def dependencies() -> list[str]:
    control = Path(ROOT, "admin/packaging/debian/control").read_text(encoding="utf-8")
    named = ", ".join(re.findall(r"^Depends: (.*)", control, re.M)).split(", ")
    libraries = library_packages(*(BUILD / program for program in PROGRAMS))
    return sorted({name for name in named if not name.startswith(("$", "aurora-"))} | set(libraries))


def cached(recipe: str, build: Callable[[Path], object]) -> Path:
    path = CACHE / f"{SUITE}-{hashlib.sha256(recipe.encode()).hexdigest()[:12]}"
    CACHE.mkdir(0o700, parents=True, exist_ok=True)
    with open(path.with_suffix(".lock"), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            shutil.rmtree(path.with_suffix(".new"), ignore_errors=True)
            build(path.with_suffix(".new"))
            path.with_suffix(".new").rename(path)
    return path


def debian(extra_packages: Sequence[str] = ()) -> str:
    """Returns the layers of an overlay. Building them needs the network, which test/run.py takes away."""
    script = f"{SATISFY} {shlex.join(BASE + dependencies())}{CUSTOMIZE}"
    base = cached(script, lambda path: run(
        "unshare", "--mount", "mmdebstrap", "--variant=minbase", "--dpkgopt=force-unsafe-io",
        '--aptopt=Acquire::Languages "none"',
        f'--customize-hook=chroot "$1" sh -ec {shlex.quote(script)}', SUITE, path))
    if not extra_packages:
        return str(base)

    more = f"{SATISFY} {shlex.join(sorted(extra_packages))}"
    layer = cached(script + more, lambda path: run("unshare", "--mount", "sh", "-ec", IN_LAYER, "sh", base, path, more))
    return f"{layer}:{base}"


@functools.cache
def staged(build: Path = BUILD) -> str:
    """A directory with the files of all packages, from the programs as they are. build: ours, or a release's."""
    directory = tempfile.mkdtemp(prefix="aurora-staged-", dir=BUILD)
    atexit.register(shutil.rmtree, directory)
    make("-o", "all", "install", f"B={build}", f"DESTDIR={directory}", "PREFIX=/usr",
         cwd=ROOT if build == BUILD else build.parent)
    return directory


def install_build(machine: Machine, build: Path = BUILD) -> None:
    """Has the effect of installing or upgrading the packages, without the time to build them."""
    machine.run(f"""set -e -o pipefail
        cd {shlex.quote("/host" + staged(build))}
        # tar would close each directory to other users for a moment, so it gets only the files.
        find usr lib -type d -printf '/%p\\0' | xargs -0 mkdir -p
        find usr lib ! -type d | tar -c -T - | tar -C / -x
        tar -c etc | tar -C / -x --skip-old-files
        systemd-sysusers && systemd-tmpfiles --create aurora-scheduler.conf && systemctl enable aurora-scheduler""")


def install_packages(machine: Machine, build: Path) -> None:
    """The .deb files of a build, also in place of later ones."""
    packages = [f"/host{path}" for path in build.glob("aurora-*.deb") if "-dbgsym_" not in path.name]
    assert packages, f"{build} has no packages"
    machine.run("DEBIAN_FRONTEND=noninteractive apt-get install -qy --allow-downgrades --no-install-recommends "
                + shlex.join(packages))


if __name__ == "__main__":
    debian()
