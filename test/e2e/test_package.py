"""What operators install: aurora-scheduler.zip, and the files of `make install`. test/package.py tries the Debian package."""
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
import urllib.request
import zipfile
from pathlib import Path

from cluster import Process, free_port
from releases import RELEASES, build_release, newest_changes
from tiers import extended, in_ci
from tree import ROOT, make

TIER = "full"

# The form of start script that Aurora's documentation has always given.
AURORA_SCRIPT = """#!/usr/bin/env bash
AURORA_SCHEDULER_HOME={home}
JAVA_OPTS=(
  -Xmx2g
)
AURORA_FLAGS=(
  -cluster_name=us-east
  -http_port={port}
  -native_log_quorum_size=1
  -mesos_master_address=127.0.0.1:1
  -native_log_file_path="$AURORA_SCHEDULER_HOME/db"
  -backup_dir="$AURORA_SCHEDULER_HOME/backups"
  -thermos_executor_path=/dev/null
  -gc_executor_path=/dev/null
  -vlog=INFO
  -logtostderr
)
export GLOG_v=0
export LIBPROCESS_PORT=0
JAVA_OPTS="${{JAVA_OPTS[*]}}" exec "$AURORA_SCHEDULER_HOME/bin/aurora-scheduler" "${{AURORA_FLAGS[@]}}"
"""


def edited(path, *changes):
    with open(path, encoding="utf-8") as f:
        text = f.read()
    for old, new in changes:
        assert old in text, f"{path} has no {old}"
        text = text.replace(old, str(new))
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


class PackageTest(unittest.TestCase):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="aurora-test-")
        self.addCleanup(shutil.rmtree, self.dir)

    def serves(self, script, port, env=None):
        """Runs a start script until the scheduler answers. Returns its variables, and the libraries that it has loaded."""
        p = Process("scheduler", [script], self.dir, env)
        p.spawn()
        try:
            def get(path):
                with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=10) as r:
                    return r.read()
            p.wait_ready(lambda: get("/health") == b"OK\n")
            with open(f"/proc/{p.pid}/maps", encoding="utf-8") as f:
                return json.loads(get("/vars.json")), set(re.findall(r"(/\S+\.so\S*)", f.read()))
        finally:
            self.assertEqual(p.stop(), 0)

    @extended
    def test_the_zip_starts_where_it_is_unpacked(self):
        make("dist")
        with zipfile.ZipFile(os.path.join(ROOT, "build", "aurora-scheduler.zip")) as z:
            names = z.namelist()
        self.assertEqual({n.split("/")[0] for n in names}, {"aurora-scheduler"})
        subprocess.run(["unzip", "-q", os.path.join(ROOT, "build", "aurora-scheduler.zip"), "-d", self.dir], check=True)
        home, port = os.path.join(self.dir, "aurora-scheduler"), free_port()
        script = f"{home}/examples/scheduler/scheduler.sh"
        edited(script, ("-http_port=8081", f"-http_port={port}"), ("LIBPROCESS_PORT=8083", "LIBPROCESS_PORT=0"))
        variables, libraries = self.serves(script, port, {"AURORA_SCHEDULER_HOME": home, "AURORA_HOME": self.dir})
        self.assertTrue(os.path.isdir(f"{self.dir}/scheduler/db"))
        self.assertIn(f"{home}/lib/libuv.so.1", libraries)
        outside = {os.path.basename(path) for path in libraries if not path.startswith(home)}
        self.assertFalse([n for n in outside if not re.match(r"(ld-linux|lib(c|m|pthread|nss_\w+|resolv)\b)", n)])
        version = subprocess.run([f"{home}/bin/aurora-scheduler", "--version"], check=True, capture_output=True, text=True).stdout
        self.assertEqual(version, f"aurora-scheduler {variables['build.version']}\n")
        usage = subprocess.run([f"{home}/bin/recovery-tool", "--help"], check=True, capture_output=True, text=True).stdout
        self.assertIn("-from=BACKUP -to=LOG", usage)
        self.assertIn("aurora-scheduler/docs/log.md", names)
        unit = Path(home, "examples/mesos/aurora-mesos-agent.service").read_text()
        self.assertIn("ExecStart=/usr/local/aurora-scheduler/share/aurora-mesos/start agent /etc/default/aurora-mesos", unit)
        edited(f"{home}/examples/mesos/aurora-mesos", ('MASTER=""', "MASTER=10.0.0.1:5050"), ('IP=""', "IP=10.0.0.4"))
        resolver = [f"{home}/share/aurora-mesos/start", "--print", "dns", f"{home}/examples/mesos/aurora-mesos"]
        self.assertIn("--listen-address=10.77.0.1\n", subprocess.check_output(resolver, text=True))
        self.assertIn("set_quota", subprocess.check_output([f"{home}/bin/aurora_admin", "--help"], text=True))
        os.chmod(self.dir, 0o755)  # the example job runs as its role
        trial = subprocess.check_output([f"{home}/bin/aurora-trial", "--once", f"--directory={self.dir}/trial"], cwd="/", text=True)
        self.assertIn("Its own output", trial)
        self.assertIn(f" {self.dir}/trial/*.log", trial)
        self.assertIn(f" {home}/bin/aurora job status", trial)
        self.assertRegex(subprocess.check_output([f"{home}/bin/aurora-trial", "--help"], text=True), "^usage: aurora-trial ")
        links = [(page, link) for page in Path(home).rglob("*.md") for link in re.findall(r"\]\(([^)\s#:]+)[)#]", page.read_text())]
        self.assertGreater(len(links), 100)
        self.assertEqual([(page.name, link) for page, link in links if not (page.parent / link).exists()], [])

        port, script = free_port(), os.path.join(self.dir, "aurora.sh")
        with open(script, "w", encoding="utf-8") as f:
            f.write(AURORA_SCRIPT.format(home=home, port=port))
        os.chmod(script, 0o755)
        self.assertEqual(self.serves(script, port)[0]["flag_cluster_name"], "us-east")

    @in_ci
    def test_installed_files(self):
        make("install", f"DESTDIR={self.dir}", "PREFIX=/opt")
        edited(f"{self.dir}/etc/default/aurora-scheduler", ("GLOG_v=0", "GLOG_v=1"), ("HTTP_PORT=8081", "HTTP_PORT=8082"),
               ('EXTRA_SCHEDULER_ARGS=""', 'EXTRA_SCHEDULER_ARGS="-vlog=FINE -no_enable_preemptor"'), ('LOG_LEVEL="INFO"', "LOG_LEVEL="))
        make("install", f"DESTDIR={self.dir}", "PREFIX=/opt")  # keeps the settings
        start, port = f"{self.dir}/opt/share/aurora-scheduler/start", free_port()
        edited(start, ("/etc/default", f"{self.dir}/etc/default"), ("/opt/sbin", f"{self.dir}/opt/sbin"))
        edited(f"{self.dir}/etc/default/aurora-scheduler", ("HTTP_PORT=8082", f"HTTP_PORT={port}"),
               ("LIBPROCESS_PORT=8083", "LIBPROCESS_PORT=0"), ("/var/lib/aurora", f"{self.dir}/state dir"),
               ('SSL_ENABLED="false"', 'SSL_ENABLED="0"'))
        v = self.serves(start, port)[0]
        self.assertEqual((v["flag_vlog"], v["flag_enable_preemptor"], v["flag_backup_dir"], v["system_env_GLOG_v"],
                          v["system_env_LIBPROCESS_SSL_ENABLED"]),
                         ("FINE", "false", f"{self.dir}/state dir/scheduler/backups", "1", "0"))
        self.assertIn("ExecStart=/opt/bin/aurora-edge ", Path(self.dir, "lib/systemd/system/aurora-edge.service").read_text())
        self.assertIn("--scheduler", subprocess.check_output([f"{self.dir}/opt/bin/aurora-edge", "--help"], text=True))
        for command in ("aurora", "aurora_admin"):
            self.assertTrue(os.path.exists(f"{self.dir}/opt/share/bash-completion/completions/{command}"))
        for page, says in (("man8/aurora-scheduler.8", "-native_log_file_path="), ("man8/recovery-tool.8", "-backup="),
                           ("man1/mesos-local.1", "--agents"), ("man1/aurora.1", "--wait-until {PENDING,RUNNING,FINISHED}"),
                           ("man1/aurora_admin.1", "--unsafe_hosts_file")):
            path = f"{self.dir}/opt/share/man/{page}"
            with open(path, encoding="utf-8") as f:
                self.assertIn(says, f.read().replace("\\-", "-"))
            p = subprocess.run(["mandoc", "-Tlint", "-Wwarning", path], capture_output=True, text=True, check=False)
            self.assertEqual((p.returncode, p.stdout + p.stderr), (0, ""))

    @in_ci
    def test_each_file_of_the_last_release_is_still_installed(self):
        """Operators' scripts name them, so the changelog must name one that goes. Pages of the manual may move."""
        def installed(name, tree):
            make("-o", "all", "install", f"DESTDIR={self.dir}/{name}", "PREFIX=/usr", cwd=tree)
            return {str(path.relative_to(f"{self.dir}/{name}")) for path in Path(self.dir, name).rglob("*")}

        gone = installed("old", Path(build_release(RELEASES[-1])).parent) - installed("new", ROOT)
        announced = newest_changes()
        self.assertEqual([path for path in gone if not path.startswith("usr/share/doc/") and Path(path).name not in announced], [])

    @unittest.skipIf(os.geteuid(), "it needs root")
    def test_root_writes_nothing_outside_another_prefix(self):
        script = """for d in /etc /lib/systemd; do mkdir -p "$0/upper$d" "$0/work$d"
                mount -t overlay -o "lowerdir=$d,upperdir=$0/upper$d,workdir=$0/work$d" overlay $d; done
            make -s -o all -C "$1" install PREFIX="$0/prefix" && cd "$0" && find upper prefix/etc/default -type f"""
        output = subprocess.check_output(["unshare", "-m", "sh", "-ec", f'mount -t tmpfs tmpfs "$0"; {script}', self.dir, ROOT],
                                         text=True)
        self.assertIn("prefix/etc/default/aurora-scheduler", output)
        self.assertNotIn("upper", output)

    def test_a_prefix_of_ones_own(self):
        """Without root, from a path with a space into another. The mount makes the tree reachable for any user."""
        home, prefix = f"{self.dir}/a home", f"{self.dir}/a home/R&D tools"
        os.makedirs(f"{home}/tree")
        os.chmod(self.dir, 0o755)
        os.chmod(home, 0o777)
        argv = ["make", "-s", "-o", "all", "-C", ROOT, "install", f"PREFIX={prefix}"]
        if os.geteuid() == 0:
            argv[5] = f"{home}/tree"
            argv = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"', ROOT, argv[5],
                    "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", *argv]
        p = subprocess.run(argv, env={"PATH": os.environ["PATH"], "HOME": home}, capture_output=True, text=True, check=False)
        self.assertEqual(p.returncode, 0, p.stderr)

        port = free_port()
        edited(f"{prefix}/etc/default/aurora-scheduler", ("HTTP_PORT=8081", f"HTTP_PORT={port}"),
               ("LIBPROCESS_PORT=8083", "LIBPROCESS_PORT=0"), ("/var/lib/aurora", f"{home}/state"))
        self.assertEqual(self.serves(f"{prefix}/share/aurora-scheduler/start", port)[0]["flag_backup_dir"], f"{home}/state/scheduler/backups")
        unit = f"{prefix}/lib/systemd/system/aurora-scheduler.service"
        p = subprocess.run(["systemd-analyze", "verify", "--man=no", "--recursive-errors=no", unit], capture_output=True, text=True, check=False)
        self.assertEqual((p.returncode, p.stderr), (0, ""))

    def test_the_service_is_sound_and_confined(self):
        make("install", f"DESTDIR={self.dir}", "PREFIX=/opt")
        unit = f"{self.dir}/lib/systemd/system/aurora-scheduler.service"
        edited(unit, ("=/opt/", f"={self.dir}/opt/"), ("Documentation=man:aurora-scheduler(8)\n", ""))
        p = subprocess.run(["systemd-analyze", "verify", "--recursive-errors=no", unit], capture_output=True, text=True, check=False)
        self.assertEqual((p.returncode, p.stderr), (0, ""))
        p = subprocess.run(["systemd-analyze", "security", "--offline=true", "--threshold=30", unit], capture_output=True, text=True,
                           check=False)
        self.assertEqual(p.returncode, 0, p.stdout[-300:])


if __name__ == "__main__":
    unittest.main()
