"""The service for systemd, and the examples for monit and supervisord, each with the real program: whatever ends the scheduler, or hangs
it, it serves again."""
import os
import re
import signal
import subprocess
import tempfile
import unittest
import urllib.request

from cluster import Process, free_port, wait_until
from machines import Machines, installed
from tiers import extended, in_ci

TIER = "full"

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")


class SupervisorTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="aurora-test-")
        self.addCleanup(folder.cleanup)
        self.dir, self.port, self.pid = folder.name, free_port(), None
        self.script = self.write("scheduler.sh", f"""#!/bin/sh
export LIBPROCESS_IP=127.0.0.1
exec {os.path.abspath(os.environ["BUILD"])}/aurora-scheduler -cluster_name=c -ip=127.0.0.1 -http_port={self.port} \\
  -mesos_master_address=127.0.0.1:1 -native_log_file_path={self.dir}/db -backup_dir={self.dir}/backups
""", 0o755)

    def write(self, name, text, mode=0o600):
        path = f"{self.dir}/{name}"
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
        os.chmod(path, mode)
        return path

    def example(self, name, *changes):
        with open(f"{ROOT}/docs/examples/{name}", encoding="utf-8") as f:
            text = f.read()
        for old, new in (("/etc/aurora/scheduler.sh", self.script), *changes):
            self.assertIn(old, text)
            text = text.replace(old, str(new))
        return text

    def run_supervisor(self, *command):
        p = Process("supervisor", list(command), self.dir)
        p.spawn()
        self.addCleanup(p.stop)
        return p

    def serving(self):
        """The pid of the scheduler, once it answers."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/health", timeout=1) as r:
            self.assertEqual(r.read(), b"OK\n")
        return int(subprocess.run(["pgrep", "-f", f"^[^ ]*aurora-scheduler .*-http_port={self.port} "], check=True, capture_output=True).stdout)

    def next(self):
        """Waits until a scheduler serves that has not served before."""
        def other():
            pid = self.serving()
            return pid if pid != self.pid else None
        self.pid = wait_until(other, 60, what="a new scheduler serves")

    def check_restarts(self):
        self.next()
        os.kill(self.pid, signal.SIGKILL)
        self.next()
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}/quitquitquit", method="POST")
        with urllib.request.urlopen(request, timeout=10):  # status 0: as when the leadership is over
            pass
        self.next()

    def gone(self):
        try:
            os.kill(self.pid, 0)
            return False
        except ProcessLookupError:
            return True

    @extended
    def test_supervisord(self):
        example = self.example("supervisord.conf", ("/var/log", self.dir))
        conf = self.write("supervisord.conf", f"""[supervisord]
nodaemon=true
logfile={self.dir}/supervisord.log
pidfile={self.dir}/supervisord.pid
[unix_http_server]
file={self.dir}/socket
[supervisorctl]
serverurl=unix://{self.dir}/socket
[rpcinterface:supervisor]
supervisor.rpcinterface_factory = supervisor.rpcinterface:make_main_rpcinterface
{example}""")
        self.run_supervisor("supervisord", "-c", conf)
        self.check_restarts()
        subprocess.run(["supervisorctl", "-c", conf, "stop", "aurora-scheduler"], check=True, stdout=subprocess.DEVNULL)
        self.assertTrue(self.gone())
        with open(f"{self.dir}/aurora-scheduler.log", encoding="utf-8") as f:
            self.assertIn('stopping status=0 reason="SIGTERM"', f.read())

    @extended
    def test_monit(self):
        example = self.example("aurora-scheduler.monit", ("/var/run", self.dir), ("8081", self.port), ("10 cycles", "2 cycles"),
                               ("--retry 15", "--retry 1"),
                               ('.sh"', '.sh" with timeout 3 seconds'))  # from then on monit sends its probe
        conf = self.write("monitrc", f"""set daemon 1
set pidfile {self.dir}/monit.pid
set idfile {self.dir}/monit.id
set statefile {self.dir}/monit.state
set httpd unixsocket {self.dir}/socket
  allow admin:monit
{example}""")
        self.run_supervisor("monit", "-I", "-c", conf)
        status = lambda: subprocess.run(["monit", "-c", conf, "status"], check=True, capture_output=True, text=True).stdout  # noqa: E731
        self.check_restarts()
        wait_until(lambda: re.search(r"response time +[0-9.]+ m?s to", status()), 30, pause=1, what="the probe succeeds")
        os.kill(self.pid, signal.SIGSTOP)
        self.next()
        subprocess.run(["monit", "-c", conf, "stop", "aurora-scheduler"], check=True)
        wait_until(self.gone, 30, what="the scheduler has been stopped")


@in_ci
class SystemdTest(unittest.TestCase):
    """With its settings and restrictions as installed, on a machine of its own."""

    def next(self):
        """Waits until systemd runs another process than before, which has said that it is ready."""
        def other():
            shown = self.machine.run("systemctl show -P MainPID -P ActiveState aurora-scheduler").stdout.split()
            return shown[0] if shown[1] == "active" and shown[0] != self.pid else None
        self.pid = wait_until(other, 60, what="a new scheduler is active")
        self.assertEqual(self.machine.run("curl -s http://127.0.0.1:8081/health").stdout, "OK\n")

    def journal(self):
        return self.machine.run("journalctl --no-pager -u aurora-scheduler").stdout

    def test_service(self):
        with tempfile.TemporaryDirectory(prefix="aurora-test-") as folder, Machines() as machines:
            self.machine, self.pid = machines.add("scheduler1", "10.0.0.1"), None
            run = self.machine.run
            run(installed(folder))
            run("mkdir /etc/systemd/system/aurora-scheduler.service.d && "
                "printf '[Service]\nWatchdogSec=2\n' >/etc/systemd/system/aurora-scheduler.service.d/test.conf && systemctl daemon-reload")
            run("systemctl start aurora-scheduler")
            self.next()
            run(f"kill -9 {self.pid}")
            self.next()
            self.machine.allowed_crashes = 1  # the watchdog sends SIGABRT
            run(f"kill -STOP {self.pid}")
            self.next()
            self.assertIn("Watchdog timeout", self.journal())
            run("systemctl reload aurora-scheduler")
            wait_until(lambda: "reload" in self.journal().lower(), 30, what="the scheduler has read its files again")
            run("systemctl stop aurora-scheduler")
            self.assertIn('stopping status=0 reason="SIGTERM"', self.journal())
            self.assertEqual(run("stat -c '%U %a' /var/lib/aurora/scheduler/db").stdout, "aurora 750\n")


if __name__ == "__main__":
    unittest.main()
