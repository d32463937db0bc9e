"""What the client says and asks around a release.

test/unit/platform/release.c and test/sim/releases.c have the rules."""
import base64
import json
import os
import pty
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from tiers import extended, in_ci

APP = "www/prod/store"
JAVA = "echo 'Exception: no such table' >&2; for i in $(seq 40); do printf '\\tat Frame%s\\n' $i >&2; done; exit 1"
RAKE = "echo 'NameError: no such constant'; for i in $(seq 40); do echo \"/app/$i.rb:1:in 'load'\"; done; exit 1"


def job(name, build, **fields):
    return {"job": f"www/prod/{name}", "command": "exec sleep 999", "env": {"BUILD": str(build)}, "cpus": 0.01,
            "ram": 32, "disk": 8, "update": {"watch": "0s"}, **fields}


class AppReportsTest(unittest.TestCase):
    def setUp(self):
        key = self.enterContext(tempfile.NamedTemporaryFile())  # noqa: SIM115
        key.write(base64.b64encode(os.urandom(32)) + b"\n")
        key.flush()
        self.c = self.enterContext(Cluster(flags=["-mesos_role=aurora", f"-secrets_key_file={key.name}"]))
        self.env = client_env(self.c.scheduler.http_port, AURORA_CLIENT_SPEED="10")

    def aurora(self, line, status=0, **options):
        return run_aurora(*line.split(), env=self.env, status=status, stderr=subprocess.STDOUT, **options).stdout

    def release(self, jobs, options="", status=0):
        return self.aurora(f"job run {options} -", status, input=json.dumps({"application": APP, "jobs": jobs}))

    def running(self, name):
        return [t["assignedTask"]["taskId"] for t in self.c.tasks(jobName=name, statuses=["RUNNING"])]

    def revert_at_terminal(self, answer):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        os.write(ours, answer)
        with open(theirs, "r+b", buffering=0) as terminal:
            return subprocess.run([f"{self.c.build}/aurora", "app", "revert", APP], env=self.env, stdin=terminal,
                                  stdout=terminal, stderr=terminal, timeout=120, check=False).returncode

    def test_a_failure_shows_the_head_of_its_traceback(self):
        for command, message, last in (JAVA, "no such table", "Frame40"), (RAKE, "no such constant", "40.rb"):
            text = self.release([job("migrate", 1, service=False, command=command)], status=4)
            self.assertRegex(text, rf"(?s)\| [A-Za-z]+: {message}.*\| \.\.\.\n.*{last}")
            self.assertNotIn("20.rb" if command is RAKE else "Frame20", text)

    @extended
    def test_a_migration_that_would_wait_for_its_own_release_is_rejected(self):
        url = f"http://127.0.0.1:{self.c.scheduler.http_port}"
        restart = f"AURORA_URL={url} HOME=$PWD {self.c.build}/aurora job restart www/prod/db"
        jobs = [job("db", 1, data={"size": 8}), job("migrate", 1, service=False, command=restart, ram=128)]
        self.assertIn("which is waiting for the job migrate", self.release(jobs, status=4))

    @extended
    def test_a_new_job_may_fail_its_check_early_but_not_for_long(self):
        def database(name, then):
            return job(name, 1, command=f"touch up; sleep 2; rm up; sleep 3; {then}; exec sleep 999",
                       update={"watch": "4s"},
                       health={"command": "test -e up", "every": "1s", "timeout": "4s", "failures": "unlimited"})

        self.release([database("first", "touch up")])
        self.aurora("job run -", input=json.dumps(database("alone", "touch up")))
        self.assertIn("Instance 0 is failing its health check", self.release([database("second", "true")], status=4))
        self.aurora("job run -", 4, input=json.dumps(database("broken", "true")))

    @extended
    def test_an_unchanged_file_waits_for_a_service_that_is_starting(self):
        jobs = [job("web", 1, command="sleep 4; touch up; exec sleep 999",
                    health={"command": "test -e up", "every": "1s"})]
        self.release(jobs)
        (task,) = self.running("web")
        self.c.rpc("restartShards", job={"role": "www", "environment": "prod", "name": "web"}, shardIds=[0])
        self.env["AURORA_CLIENT_SPEED"] = "1"
        self.assertIn("No changes.", self.release(jobs))
        self.assertNotIn(self.running("web"), ([], [task]))

    @extended
    def test_a_revert_asks_before_a_job_with_data_goes_back(self):
        for build in 1, 2:
            self.release([job("db", build, data={"size": 8}), job("web", build)])
        db, web = self.running("db"), self.running("web")
        self.assertEqual(self.revert_at_terminal(b"n\n"), 4)
        self.assertEqual(self.running("web"), web)

        self.assertIn("because of --keep-data-jobs", self.aurora(f"app revert --keep-data-jobs {APP}"))
        self.assertEqual(self.running("db"), db)
        self.assertNotEqual(self.running("web"), web)
        self.assertIn("has left it as it was", self.aurora(f"app status {APP}"))

        # A revert to that release restores the database that ran in it, and not the one that it has declined.
        kept = self.aurora("job export www/prod/db")
        self.release([job("db", 3, data={"size": 8}), job("web", 3)])
        self.aurora(f"app revert --yes {APP}")
        self.assertEqual(self.aurora("job export www/prod/db"), kept)

    @in_ci
    def test_a_restart_keeps_the_order_and_spares_the_database(self):
        log, flag = Path(self.c.dir, "starts"), Path(self.c.dir, "broken")
        log.touch()
        log.chmod(0o666)

        def service(name, **fields):
            return job(name, 1, command=f"test -e {flag} && exit 1; echo {name} >>{log}; exec sleep 999",
                       update={"watch": "1s"}, **fields)

        def restarted(options, status=0):
            log.write_text("")
            self.aurora(f"app restart {options} {APP}", status)
            return log.read_text().split()

        self.aurora("secret set www/key", input="old")
        self.release([service("db", data={"size": 8}), job("migrate", 1, service=False, command=f"echo up >>{log}"),
                      service("worker"), service("api", secrets={"KEY": "key"})])
        self.assertEqual(restarted(""), ["worker", "api"])
        self.assertEqual(restarted("--all"), ["db", "worker", "api"])
        self.aurora("secret set www/key", input="new")
        self.assertEqual(restarted("--if-outdated"), ["api"])

        api = self.running("api")
        flag.touch()
        self.assertEqual(restarted("", status=4), [])
        self.assertEqual(self.running("api"), api)

    @extended
    def test_an_unchanged_file(self):
        flag = f"{self.c.dir}/broken"
        jobs = [job("web", 1, command=f"while ! test -e {flag}; do sleep 0.1; done; exit 1", secrets={"KEY": "key"})]
        self.aurora("secret set www/key", input="old")
        self.release(jobs)
        self.assertNotIn("--force", self.release(jobs))

        self.aurora("secret set www/key", input="new")
        self.assertRegex(self.release(jobs), "older value of a secret.*--force")
        before = self.running("web")
        self.assertIn("web  updated", self.release(jobs, "--force"))
        self.assertNotEqual(self.running("web"), before)

        Path(flag).touch()
        wait_until(lambda: self.c.tasks(jobName="web", statuses=["THROTTLED"]))
        self.assertIn("www/prod/web is down", self.release(jobs, status=4))

    @extended
    def test_a_scaling_does_not_fail_for_an_earlier_crash(self):
        flag = Path(self.c.dir, "crash")
        command = f"trap 'sleep 2; exit' TERM; while ! test -e {flag}; do sleep 0.1; done; exit 1"
        self.aurora("job run -", input=json.dumps(job("worker", 1, instances=2, command=command)))
        flag.touch()
        wait_until(lambda: len(self.c.tasks(jobName="worker", statuses=["FAILED"])) >= 2)
        flag.unlink()
        wait_until(lambda: len(self.running("worker")) == 2)
        self.aurora("job scale www/prod/worker 1")

    @extended
    def test_one_job_stays_at_zero(self):
        self.aurora("job run -", input=json.dumps(job("worker", 1)))
        self.aurora("job scale www/prod/worker 0")
        self.aurora("job run --keep-instances -", input=json.dumps(job("worker", 2)))
        self.assertEqual(self.running("worker"), [])
        self.aurora("job scale www/prod/worker 1")
        worker, = self.c.tasks(jobName="worker", statuses=["RUNNING"])
        self.assertIn('"BUILD":"2"', worker["assignedTask"]["task"]["executorConfig"]["data"].replace(" ", ""))


if __name__ == "__main__":
    unittest.main()
