"""Timeouts, lists, runs of cron jobs and drains, through the command line."""
import contextlib
import json
import os
import pathlib
import pty
import signal
import subprocess
import tempfile
import unittest

from clock import Clock
from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from schedules import DISTANT_DAY

SERVICE = {"command": "exec sleep 999", "update": {"watch": "0s"}}


class ClientWaitsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        flags = ["-initial_flapping_task_delay=1hrs", "-max_flapping_task_delay=2hrs"]
        cls.cluster = cls.enterClassContext(Cluster(agents=2, flags=flags,
                                                    master_flags=["--agent-hostname=127.0.1.%d"]))
        cls.env = {"AURORA_URL": f"http://127.0.0.1:{cls.cluster.scheduler.http_port}",
                   "AURORA_CONFIG_ROOT": "/nowhere", "AURORA_CLIENT_SPEED": "5", "TZ": "Europe/Berlin"}

    def setUp(self):
        self.name = self.id().rpartition(".test_")[2]
        self.key = {"role": "www-data", "environment": "prod", "name": self.name}

    def command(self, line):
        return [f"{os.environ['BUILD']}/aurora", *line.replace("KEY", f"www-data/prod/{self.name}").split()]

    def aurora(self, line, job=None, status=0):
        _, *words = self.command(line + " -" * bool(job))
        done = run_aurora(*words, env=self.env, job=job, status=status)
        return json.loads(done.stdout) if "--json" in line else done.stdout + done.stderr

    def hosts(self):
        return [t["assignedTask"]["slaveHost"] for t in self.cluster.tasks(jobName=self.name, statuses=["RUNNING"])]

    def test_a_job_that_fits_nowhere(self):
        text = self.aurora("job run --timeout=4s KEY", SERVICE | {"ram": "500 GB"}, status=9)
        self.assertEqual(text.count("too little RAM"), 1, text)
        self.assertIn("Timed out after 4 s.", text)
        self.assertNotIn("tries to place it", text)
        self.assertIn("1 instance is pending", self.aurora("status"))
        for line in ("job scale KEY 2", "job restart KEY", "job add --wait-until=RUNNING KEY/0 1"):
            self.assertIn("Timed out", self.aurora(f"{line} --timeout 0.5", status=9))
        self.assertIn("not a duration", self.aurora("job scale KEY 2 --timeout soon", status=2))

    def test_restart_of_a_service_that_crashes_before_its_first_check(self):
        self.aurora("job run KEY", {"command": "exit 7", "ports": ["http"], "health": {"path": "/"}}, status=4)
        text = self.aurora("job restart --timeout=5m KEY", status=4)
        self.assertRegex(text, "Instance 0 did not stay up: .*status 7")
        self.assertIn("threshold reached", text)

    def on_terminal(self, line, typed=b""):
        terminal, end = pty.openpty()
        self.addCleanup(os.close, terminal)
        os.write(terminal, typed)
        env = self.env | {"TERM": "xterm"}
        client = subprocess.Popen(self.command(line), stdin=end, stdout=end, stderr=end, env=env)
        os.close(end)
        shown = b""
        with contextlib.suppress(OSError):  # at the end of the output
            while part := os.read(terminal, 4096):
                shown += part
        return client.wait(60), shown.decode()

    def test_stop_of_a_file_and_during_an_update(self):
        jobs = [SERVICE | {"job": f"www-data/prod/{name}"} for name in (self.name, "stop-second")]
        self.aurora("job run", jobs)
        stuck = SERVICE | {"ram": "500 GB"}
        self.aurora("job run --detach KEY", stuck)
        self.assertIn("update", self.aurora("job stop KEY", status=10))
        self.assertEqual(self.on_terminal("job stop KEY", b"n\n")[0], 10)
        status, shown = self.on_terminal("job stop KEY", b"y\n")
        self.assertEqual(status, 0, shown)
        self.assertRegex(shown, r"(?s)Abort the update\?.*The job is stopped")

        self.aurora("job run", jobs)
        self.aurora("job run --detach KEY", stuck)
        missing = SERVICE | {"job": "www-data/prod/never"}
        stopped = self.aurora("job stop --json --abort-update", [*jobs, missing], status=6)
        self.assertEqual([(j["job"], j["message"]) for j in stopped],
                         [(f"local/{j['job']}", "The job is stopped.") for j in reversed(jobs)])
        with tempfile.TemporaryDirectory() as home:
            os.makedirs(f"{home}/a/b")
            pathlib.Path(f"{home}/a/b/stack.yaml").write_text(json.dumps(jobs), encoding="utf-8")
            with contextlib.chdir(home):
                self.assertEqual(self.aurora("job stop a/b/stack.yaml").count("already stopped"), 2)

    def test_a_pipe_gets_the_layout_of_a_terminal(self):
        self.aurora("job run KEY", SERVICE)
        crashing = {"command": "echo old trouble; exit 1", "update": {"watch": "1m", "rollback": False}}
        self.aurora("job run KEY", crashing, status=4)
        for shown in self.on_terminal("job status KEY")[1], self.aurora("job status KEY"):
            self.assertRegex(shown, r"(?s)Status: .*Active tasks")
        self.assertIn("| old trouble", self.aurora("job status KEY"))
        self.assertIn(f"Did you mean local/www-data/prod/{self.name}?",
                      self.aurora(f"job status {self.name}", status=6))
        self.assertIn("CPUS REQUESTED", self.aurora("agent list"))
        self.aurora("job stop KEY")
        self.assertNotIn("| old trouble", self.aurora("job status KEY"))

    def test_help_and_misplaced_subcommands(self):
        for words in "", "job", "job run", "status", "run":
            self.assertEqual(self.aurora(f"help {words}"), self.aurora(f"{words} --help"))
        for line in "logs", "job logs", "help logs":
            self.assertIn("did you mean 'aurora app logs' or 'aurora task logs'?", self.aurora(line, status=2))

    def test_files_are_counted_before_they_are_read(self):
        files = {f"f{i}": {"from": "/nowhere"} for i in range(101)}
        self.assertIn("at most 100 entries (got 101)",
                      self.aurora("job plan KEY", SERVICE | {"files": files}, status=3))

    def test_timeout_with_a_scheduler_that_hangs(self):
        self.cluster.scheduler.popen.send_signal(signal.SIGSTOP)
        self.addCleanup(self.cluster.scheduler.popen.send_signal, signal.SIGCONT)
        self.assertIn("Timed out", self.aurora("update wait --timeout=0.1 KEY", status=9))

    def test_status_of_a_plan(self):
        self.aurora("job plan --exit-code KEY", SERVICE, status=1)
        self.aurora("job plan --exit-code KEY", SERVICE | {"ram": "500 GB"}, status=4)
        self.aurora("job run KEY", SERVICE)
        self.aurora("job plan --exit-code KEY", SERVICE)

    def test_drain_of_a_full_cluster(self):
        agent = self.aurora("agent list --json")[0]
        self.aurora("job run KEY", SERVICE | {"instances": 2, "cpus": agent["total"]["cpus"] * 0.6})
        self.addCleanup(self.aurora, f"agent activate {agent['host']}")
        self.assertRegex(self.aurora(f"agent drain --detach {agent['host']}", status=4),
                         rf"(?s){self.name}/\d cannot move.*Nothing was drained. Without a terminal, --yes")
        self.assertEqual({a["mode"] for a in self.aurora("agent list --json")}, {"NONE"})
        self.assertRegex(self.aurora(f"agent drain --even-if-blocked {agent['host']}"),
                         f"{self.name} has a pending instance. .*CPU")

    def test_updates(self):
        self.aurora("job run --timeout 100s KEY", SERVICE)
        self.aurora("update info --last KEY", status=6)
        self.aurora("job run KEY", SERVICE | {"env": {"A": "1"}})
        self.aurora("job run --detach KEY", SERVICE | {"update": {"watch": "1h"}})
        self.aurora("update wait --timeout=1s KEY", status=9)
        self.aurora("update abort KEY")
        self.assertIn("--last", self.aurora("update info KEY", status=6))
        text = self.aurora("update info --last KEY")
        self.assertRegex(text, r"\nABORTED, started [\d :-]+, last change")

    def test_lists(self):
        self.aurora("job run KEY", SERVICE | {"instances": 2})
        self.assertRegex(self.aurora("job list -l KEY"), rf"/{self.name} +service +RUNNING +2/2 +All instances")
        self.assertEqual(self.aurora("cron list --json KEY"), [])
        self.assertEqual(self.aurora("job list -l --json KEY-typo"), [])
        self.aurora("job stop KEY")
        row, = self.aurora("job list --long --json www-data/prod/list*")
        self.assertEqual((row["kind"], row["state"], row["available"]), ("service", "STOPPED", 0))
        self.assertIn("Started", self.aurora("job start KEY"))

    def test_cron(self):
        job = {"cron": f"0 3 {DISTANT_DAY} 2 *", "time_zone": "Asia/Tokyo", "overlap": "skip"}
        self.assertRegex(self.aurora("job run KEY", job | {"command": "echo fine"}), r"Next run: .* 19:00:00 CET")
        self.assertRegex(self.aurora("cron list"),
                         rf"/{self.name} +0 3 {DISTANT_DAY} 2 \* +Asia/Tokyo +.* CET +SCHEDULED")
        self.assertRegex(self.aurora("cron start --wait KEY"), r"(?s)\| fine.*The run succeeded")
        self.aurora("job run KEY", job | {"command": "echo broken; exit 3"})
        self.assertEqual(self.aurora("cron start --wait --json KEY", status=4)["output"], "broken\n")
        self.aurora("job run KEY", job | {"command": "exec sleep 999"})
        self.aurora("cron start --wait --timeout=1s KEY", status=9)
        for _ in range(2):
            self.assertIn("skipped", self.aurora("cron start --wait KEY", status=4))
        self.aurora("job stop KEY")
        self.assertRegex(self.aurora("cron list"), rf"/{self.name} .* STOPPED")

    def test_retry_delay_replaces_the_flapping_penalty(self):
        self.aurora("job run KEY", {"command": "exit 7", "service": False, "retries": 3, "retry_delay": "1s"}, status=4)
        waits = [t["taskEvents"] for t in self.cluster.tasks(jobName=self.name) if "ancestorId" in t]
        self.assertEqual([e[0]["message"] for e in waits], ["Rescheduled, with a retry delay of 1000 ms"] * 3)
        self.assertIn("job forget", self.aurora("status"))

    def test_a_service_that_exits(self):
        self.assertIn('"service": false', self.aurora("job run KEY", {"command": "echo migrated"}, status=4))

    def test_drain(self):
        self.aurora("job run KEY", SERVICE)
        host, = self.hosts()
        self.assertIn("Unknown host nosuch", self.aurora(f"agent drain {host} nosuch", status=6))
        self.aurora("agent activate nosuch", status=6)
        self.assertIn("would be drained", self.aurora(f"agent drain --dry-run {host}"))
        self.assertEqual({a["mode"] for a in self.aurora("agent list --json")}, {"NONE"})

        self.addCleanup(self.aurora, f"agent activate {host}")
        self.assertIn(f"{host} is drained.", self.aurora(f"agent drain {host}"))
        self.assertNotIn(host, self.hosts())
        self.assertEqual(self.aurora(f"agent activate --json {host}")["state"], "ACTIVE")

    def test_a_drain_that_another_mode_cancels(self):
        self.aurora("job run KEY", SERVICE | {"instances": 2, "where": {"per host": 1},
                                              "update": {"surge": 1, "watch": "100ms"}})
        host = self.aurora("agent list --json")[0]["host"]
        self.addCleanup(self.aurora, f"agent activate {host}")
        client = self.enterContext(subprocess.Popen(self.command(f"agent drain --yes --timeout=60s {host}"), text=True,
                                                    env=self.env, stderr=subprocess.PIPE))
        wait_until(lambda: "DRAINING" in {a["mode"] for a in self.aurora("agent list --json")}, 60)
        self.cluster.rpc("startMaintenance", hosts={"hostNames": [host]})
        self.assertIn(f"The drain of {host} was cancelled.", client.communicate()[1])
        self.assertEqual(4, client.returncode)

    def test_drain_of_an_instance_that_cannot_move(self):
        host = self.aurora("agent list --json")[0]["host"]
        self.aurora("job run KEY", SERVICE | {"where": {"host": host}})
        terminal, end = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, end)
        os.write(terminal, b"n\n")
        declined = subprocess.run(self.command(f"agent drain {host}"), stdin=end, stderr=end, env=self.env, timeout=60,
                                  check=False)
        self.assertEqual((declined.returncode, self.hosts()), (4, [host]))

        self.assertRegex(self.aurora(f"agent drain --yes {host}"), rf"(?s)1 instance cannot run until.*{self.name}/0")
        self.aurora(f"agent activate {host}")
        wait_until(self.hosts, 60, what="the instance runs again")


class RecentCrashTest(unittest.TestCase):
    def test_an_update_is_no_success_while_an_instance_has_just_crashed(self):
        """Only the scheduler's date stands still, so the crash stays recent while its timers run."""
        cluster = self.enterContext(Cluster(flags=["-initial_flapping_task_delay=1ms"], start=False))
        clock = Clock(cluster.scheduler)
        cluster.scheduler.env["FAKETIME_DONT_FAKE_MONOTONIC"] = "1"
        cluster.start()
        clock.freeze()

        def run(job, status, *options):
            env = client_env(cluster.scheduler.http_port) | {"AURORA_CLIENT_SPEED": "5"}
            return run_aurora("job", "run", *options, "www-data/prod/web", "-", env=env, job=job, status=status)

        run(SERVICE, 0, "--detach")
        crashes_once = {"command": f"mkdir {cluster.dir}/once && exit 1; touch up; exec sleep 999",
                        "health": {"command": "test -e up", "every": "100ms", "grace": "1h"},
                        "update": {"watch": "0s", "retries": 1}}
        run(crashes_once, 9, "--timeout", "10s")
        self.assertIn("ROLLED_FORWARD", str(cluster.rpc("getJobUpdateSummaries", jobUpdateQuery={})))


if __name__ == "__main__":
    unittest.main()
