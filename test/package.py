"""Tries the Debian package for real, in a new Debian made with mmdebstrap: installs it, runs the service's command as its user, upgrades,
restarts, removes and purges. Also starts the trial cluster from the package, and from aurora-scheduler.zip before the package's
libraries are installed. For a release other than this machine's, HEAD is built in that release first. Needs root.

    test/package.py --build build --suites trixie        what `make test-package` runs
"""
import argparse
import contextlib
import glob
import json
import os
import platform
import shutil
import subprocess
import sys
import tempfile
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "lib"))
from cluster import Process, free_port, wait_until  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))
STATE = "/var/lib/aurora"


def say(text):
    print(text, flush=True)


def run(*command, **options):
    p = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options)
    if p.returncode:
        raise SystemExit(f"{' '.join(command)}: exit status {p.returncode}\n{p.stdout[-3000:]}")
    return p.stdout


class Debian:
    """A folder with a Debian, and the programs that run in it."""

    def __init__(self, path, suite):
        self.path = path
        self.root = os.path.join(path, "root")
        run("mmdebstrap", "--variant=minbase", "--dpkgopt=force-unsafe-io", '--aptopt=Acquire::Languages "none"', suite, self.root)
        run("mount", "-t", "proc", "proc", f"{self.root}/proc")
        shutil.copy("/etc/resolv.conf", f"{self.root}/etc/resolv.conf")
        self.run("apt-get", "update", "-q")

    def close(self):
        run("umount", f"{self.root}/proc")

    def run(self, *command):
        return run("chroot", self.root, "env", "DEBIAN_FRONTEND=noninteractive", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", *command)

    def install(self, *packages):
        self.run("apt-get", "install", "-y", "-q", "--no-install-recommends", *packages)

    def has(self, path):
        return os.path.lexists(self.root + path)

    def start(self, name, ready, *command):
        p = Process(name, ["chroot", self.root, *command], self.path)
        p.spawn()
        p.wait_ready(ready)
        return p


@contextlib.contextmanager
def new_debian(suite):
    path = tempfile.mkdtemp(prefix="aurora-package-")
    debian = Debian(path, suite)
    try:
        yield debian
    finally:
        debian.close()
        shutil.rmtree(path)


def as_aurora(*command):
    return ["setpriv", "--reuid=aurora", "--regid=aurora", "--init-groups", *command]


def with_version(deb, version, out):
    """The same package with another version."""
    with tempfile.TemporaryDirectory() as d:
        run("dpkg-deb", "-R", deb, d)
        with open(f"{d}/DEBIAN/control", encoding="utf-8") as f:
            lines = [f"Version: {version}\n" if line.startswith("Version: ") else line for line in f]
        with open(f"{d}/DEBIAN/control", "w", encoding="utf-8") as f:
            f.writelines(lines)
        run("dpkg-deb", "--root-owner-group", "-Znone", "-b", d, out)


class Service:
    """The scheduler as the service starts it, with a Mesos cluster beside it."""

    def __init__(self, debian):
        self.debian, self.http, self.mesos = debian, free_port(), free_port()
        path = f"{debian.root}/etc/default/aurora-scheduler"
        with open(path, encoding="utf-8") as f:
            text = f.read()
        for old, new in (("8081", self.http), ("LIBPROCESS_PORT=8083", "LIBPROCESS_PORT=0"), ("localhost:5050", f"127.0.0.1:{self.mesos}")):
            text = text.replace(old, str(new))
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
        self.master = debian.start("mesos", self.mesos_answers, "mesos-local", f"--port={self.mesos}", "--simulate")
        self.start()

    def mesos_answers(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.mesos}/health", timeout=10) as r:
            return r.status == 200

    def start(self):
        self.process = self.debian.start("scheduler", lambda: self.vars()["framework_registered"] == 1,
                                         *as_aurora("/usr/share/aurora-scheduler/start"))

    def vars(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http}/vars.json", timeout=10) as r:
            return json.loads(r.read())

    def create_job(self):
        with open(os.path.join(HERE, "..", "docs", "examples", "hello.json"), "rb") as f:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http}/api/v1/createJob", data=f.read(), timeout=10) as r:
                assert json.loads(r.read())["responseCode"] == "OK"

    def running(self):
        return self.vars().get("task_store_RUNNING")


def try_trial(debian, directory):
    assert "Its own output" in debian.run(f"{directory}/aurora-trial", "--once")
    say(f"{directory}/aurora-trial runs the example job")


def try_zip(debian, build):
    run("unzip", "-q", f"{build}/aurora-scheduler.zip", "-d", f"{debian.root}/usr/local")
    say(f"zip: {debian.run('/usr/local/aurora-scheduler/bin/aurora-scheduler', '--version').strip()} without libraries of the system")
    debian.run("/usr/local/aurora-scheduler/bin/aurora", "--version")
    debian.install("python3", "curl")
    try_trial(debian, "/usr/local/aurora-scheduler/bin")


def try_deb(debian, deb):
    shutil.copy(deb, f"{debian.root}/tmp/first.deb")
    with_version(deb, "9999", f"{debian.root}/tmp/second.deb")
    debian.install("/tmp/first.deb")
    try_trial(debian, "/usr/bin")
    owner = debian.run("stat", "-c", "%U:%G %a", STATE).strip()
    assert owner == "aurora:aurora 750", owner
    assert debian.has("/usr/share/doc/aurora-scheduler/docs/log.md"), "error messages name this page"
    debian.run("test", "-f", "/etc/systemd/system/multi-user.target.wants/aurora-scheduler.service")
    say(f"installed: {STATE} belongs to {owner}")

    s = Service(debian)
    s.create_job()
    n = wait_until(s.running, 30, what="tasks run")
    say(f"started: {n} tasks run")

    before = s.process.pid
    debian.run("apt-get", "install", "-y", "-q", "/tmp/second.deb")
    assert s.running() == n and s.process.popen.poll() is None, "the upgrade has disturbed the scheduler"
    assert f":{s.http}" in debian.run("sed", "s/HTTP_PORT=/:/", "/etc/default/aurora-scheduler"), "the settings are lost"
    assert s.process.stop() == 0
    s.start()
    assert s.process.pid != before and s.running() == n
    say(f"upgraded and restarted: {n} tasks run")
    assert s.process.stop() == 0 and s.master.stop() == 0

    debian.run("apt-get", "remove", "-y", "-q", "aurora-scheduler")
    assert not debian.has("/usr/sbin/aurora-scheduler") and debian.has("/etc/default/aurora-scheduler")
    debian.run("apt-get", "purge", "-y", "-q", "aurora-scheduler")
    assert not debian.has("/etc/default/aurora-scheduler") and debian.has(f"{STATE}/scheduler/db")
    say("removed and purged: the log is still there")


def try_mesos_deb(debian, deb):
    shutil.copy(deb, f"{debian.root}/tmp/mesos.deb")
    debian.install("/tmp/mesos.deb")
    assert debian.has("/lib/systemd/system/aurora-mesos-agent.service")
    assert "aurora-mesos" not in debian.run("find", "/etc/systemd"), "a unit is enabled"
    debian.run("sh", "-c", "echo MASTER=10.0.0.1:5050 IP=10.0.0.4 >>/etc/default/aurora-mesos")
    assert "--server=/aurora/127.0.0.1#860\n" in debian.run("/usr/share/aurora-mesos/start", "--print", "dns")
    debian.run("apt-get", "purge", "-y", "-q", "aurora-mesos")
    assert not debian.has("/etc/default/aurora-mesos")
    say("aurora-mesos: installed with no unit enabled, and purged")


def try_edge_deb(debian, deb):
    shutil.copy(deb, f"{debian.root}/tmp/edge.deb")
    debian.install("/tmp/edge.deb")
    assert "aurora-edge" not in debian.run("find", "/etc/systemd"), "the unit is enabled"
    assert "--scheduler" in debian.run("runuser", "-u", "aurora-edge", "--", "aurora-edge", "--help")
    debian.run("apt-get", "purge", "-y", "-q", "aurora-edge")
    say("aurora-edge: installed with its user, and purged")


def try_all_debs(debian, built):
    """They bring all that one server needs, also without the packages that they recommend."""
    debs = [shutil.copy(deb, f"{debian.root}/tmp").removeprefix(debian.root) for deb in glob.glob(f"{built}/aurora-*.deb")]
    debian.install(*debs)
    debian.run("which", "docker", "dockerd", "haproxy", "lego", "nft", "restic")
    assert "--offsite" in debian.run("aurora-setup", "init", "--help")
    assert "aurora-local" not in debian.run("find", "/etc/systemd"), "the unit is enabled"
    say("aurora-setup: installed with all that it needs")


def build_in(suite, build):
    """Returns a directory with the packages and the zip, built from HEAD in a new Debian."""
    out = f"{build}/{suite}"
    shutil.rmtree(out, ignore_errors=True)
    os.makedirs(out)
    with new_debian(suite) as debian:
        run("git", "clone", "-q", os.path.dirname(HERE), f"{debian.root}/src")
        # pystachio is pure Python, and pip's settings are not in the new system.
        run("mkdir", f"{debian.root}/src/build")
        run("cp", "-r", f"{build}/python", f"{debian.root}/src/build")
        debian.install("make", "git")
        for target in ("deb", "dist"):
            debian.run("make", "-C", "/src", target)
        debian.run("sh", "-c", "lintian --fail-on error,warning /src/build/aurora-scheduler_*.deb /src/build/aurora-mesos_*.deb")
        for pattern in ("*.deb", "*.zip"):
            for path in glob.glob(f"{debian.root}/src/build/{pattern}"):
                shutil.copy(path, out)
    return out


def main():
    ap = argparse.ArgumentParser()
    ap.add_argument("--build", required=True)
    ap.add_argument("--suites", required=True)
    a = ap.parse_args()
    build = os.path.abspath(a.build)
    run("lintian", "--fail-on", "error,warning", *glob.glob(f"{build}/aurora-scheduler_*.deb"), *glob.glob(f"{build}/aurora-mesos_*.deb"))
    for suite in a.suites.split(","):
        built = build if suite == platform.freedesktop_os_release().get("VERSION_CODENAME") else build_in(suite, build)
        say(f"{suite}: built, and lintian is clean")
        with new_debian(suite) as debian:
            try_zip(debian, built)
            try_deb(debian, *glob.glob(f"{built}/aurora-scheduler_*.deb"))
            try_mesos_deb(debian, *glob.glob(f"{built}/aurora-mesos_*.deb"))
            try_edge_deb(debian, *glob.glob(f"{built}/aurora-edge_*.deb"))
            try_all_debs(debian, built)


if __name__ == "__main__":
    main()
