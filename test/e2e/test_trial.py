"""The cluster of `make run` on a machine with other users, a browser and a web proxy."""

import http.client
import json
import os
import re
import ssl
import stat
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from certs import Authority
from cluster import Process, free_port, wait_until
from command_line import run_aurora
from examples import one_at_a_time
from secured import DEADLINE_S, ROOT
from tiers import extended


def request(port, path, body=None, headers=None, tls=None):
    """The status and body; 0 if the connection is rejected."""
    if tls:
        connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=DEADLINE_S, context=tls)
    else:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=DEADLINE_S)
    try:
        connection.request("POST" if body else "GET", path, body, headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()
    except (OSError, http.client.HTTPException) as e:
        return 0, repr(e)
    finally:
        connection.close()


def presenting(*certificate):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    if certificate:
        tls.load_cert_chain(*certificate)
    return tls


class TrialTest(unittest.TestCase):
    def setUp(self):
        one_at_a_time(self)
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="aurora test ")))
        self.home.chmod(0o755)
        self.state = self.home / "state"
        self.state.mkdir(0o755)
        self.build = os.path.abspath(os.environ["BUILD"])
        self.argv = [sys.executable, "-B", f"{ROOT}/docs/examples/run.py", "--build", self.build]
        self.argv += ["--directory", str(self.state)]
        self.proxy = {"http_proxy": f"http://127.0.0.1:{free_port()}", "no_proxy": "", "NO_PROXY": ""}
        self.proxy["https_proxy"] = self.proxy["http_proxy"]

    def aurora(self, *args, job=None):
        env = self.proxy | {"AURORA_URL": f"http://127.0.0.1:{self.port}", "HOME": str(self.home)}
        return run_aurora(*args, env=env, job=job, status=None, build=self.build, timeout=DEADLINE_S)

    def check_web_pages(self):
        job = json.dumps({"job": "www-data/test/page", "command": "true"})
        for name, status in (("localhost", 200), ("127.0.0.1", 200), ("page.example", 403)):
            headers = {"Host": f"{name}:{self.port}", "Origin": f"http://{name}:{self.port}"}
            self.assertEqual(request(self.port, "/api/v1/applyJob?dryRun", job, headers)[0], status)
            self.assertEqual(request(self.port, "/api/v1/getJobs", None, headers)[0], status)

    def check_libprocess_ports(self):
        mesos = re.search(r"listening ip=\S+ port=(\d+)", (self.state / "mesos-local.log").read_text())[1]
        own, other = presenting(self.state / "mesos-key.pem"), presenting(*Authority(str(self.home)).issue("other"))
        state = request(int(mesos), "/state", tls=own)[1]
        scheduler = next(p for p in re.findall(r"@127\.0\.0\.1:(\d+)", state) if p != mesos)
        for port, path in ((int(mesos), "/state"), (int(scheduler), "/metrics/snapshot")):
            self.assertEqual(request(port, path, tls=own)[0], 200)
            for stranger in (None, presenting(), other):
                self.assertIn(request(port, path, tls=stranger)[0], (0, 400))

    def check_files(self):
        for name in ("secrets", "secrets.key", "log", "mesos-key.pem", "aurora-scheduler.log"):
            self.assertEqual(stat.S_IMODE((self.state / name).stat().st_mode) & 0o077, 0, name)
        job = {"service": False, "secrets": {"P": "db"}, "command": "echo has ${#P} characters"}
        self.assertIn("has 9 characters", self.aurora("job", "run", "www-data/test/a", "-", job=job).stdout)

    def check_accounts(self):
        """Every Debian has the account `sync`, with a shell. Only root switches users."""
        done = self.aurora("job", "run", "sync/test/a", "-", job={"service": False, "command": "true"})
        self.assertEqual("without a login shell" in done.stdout + done.stderr, os.geteuid() == 0, done)

    def check_other_users(self):
        """Only root can become another user."""
        for user, expected in [(None, b"200"), ("nobody", b"403")] if os.geteuid() == 0 else [(None, b"200")]:
            status = subprocess.check_output(["curl", "-qs", "--noproxy", "*", "-o", os.devnull, "-w", "%{http_code}",
                                              f"http://127.0.0.1:{self.port}/api/v1/getJobs"], user=user)
            self.assertEqual(status, expected, user)

    def test_only_its_owner_controls_it(self):
        (self.state / "secrets/www-data").mkdir(parents=True)
        (self.state / "secrets/www-data/db").write_text("swordfish\n")
        trial = Process("trial", self.argv, str(self.home), self.proxy)
        trial.spawn()
        self.addCleanup(trial.stop)
        wait_until(lambda: "Ctrl-C" in trial.log or trial.popen.poll() is not None, 120, what="the trial")
        self.assertIsNone(trial.popen.poll(), trial.log)
        self.port = int(re.search(r"http://127\.0\.0\.1:(\d+)/scheduler", trial.log)[1])

        self.check_web_pages()
        self.check_other_users()
        self.check_libprocess_ports()
        self.check_files()
        self.check_accounts()
        self.assertNotIn("any-host", (self.state / "aurora-scheduler.log").read_text())

    def test_logins_and_flags(self):
        self.port = free_port()
        (self.home / "flags").write_text("# replaces a flag of the trial\n-cluster_name=rehearsal\n")
        flags = ["--logins", "--", "-http_port", str(self.port), "-no_enable_task_exec", f"@{self.home}/flags"]
        trial = Process("trial", self.argv + flags, str(self.home), self.proxy)
        trial.spawn()
        self.addCleanup(trial.stop)
        wait_until(lambda: "Ctrl-C" in trial.log or trial.popen.poll() is not None, 120, what="the trial")
        self.assertIn("runs the example job", trial.log)
        self.assertNotIn((self.state / "password").read_text().strip(), trial.log)
        self.assertEqual(request(self.port, "/api/v1/getJobs")[0], 401)

        shown = re.search(r".* token create .*", trial.log)[0]
        token = subprocess.check_output(["/bin/sh", "-c", shown], env={"PATH": os.defpath}, text=True).strip()
        body = request(self.port, "/api/v1/getJobs", headers={"Authorization": f"Bearer {token}"})[1]
        self.assertEqual(json.loads(body)["serverInfo"]["clusterName"], "rehearsal")

    @extended
    def test_flags_that_reject_the_example_or_are_wrong(self):
        for flag, status, text in (("-allowed_job_environments=qa", 0, "without it"), ("-typo=1", 1, "typo")):
            done = subprocess.run([*self.argv, "--once", flag], capture_output=True, text=True, timeout=DEADLINE_S)
            self.assertEqual((done.returncode, text in done.stdout + done.stderr), (status, True), done)

    def test_a_directory_that_all_can_write(self):
        self.state.chmod(0o777)
        done = subprocess.run(self.argv, capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 1)
        self.assertIn("is writable by all users", done.stderr)


if __name__ == "__main__":
    unittest.main()
