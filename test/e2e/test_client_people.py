"""What a person reads: the help, the layout, hints and warnings."""
import contextlib
import os
import pty
import re
import socket
import subprocess
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from schedules import NOT_DUE
from secured import require_logins
from tiers import extended
from trial import Trial

TIER = "ci"

SMALL = {"cpus": 0.01, "ram": 32, "disk": 8}
SERVICE = SMALL | {"command": "exec sleep 999", "update": {"watch": "0s"}}
CRON = SMALL | {"command": "true", "cron": NOT_DUE}


class WithoutScheduler(unittest.TestCase):
    def setUp(self):
        self.socket = self.enterContext(socket.socket())
        self.socket.bind(("127.0.0.1", 0))
        self.env = client_env(self.socket.getsockname()[1], TERM="xterm")

    def said(self, line, status=0, **options):
        program, *words = line.split()
        return run_aurora(*words, program=program, env=self.env, status=status, stderr=subprocess.STDOUT,
                          **options).stdout

    def test_help_begins_with_everyday_commands_and_ends_with_those_of_aurora(self):
        cases = [("aurora", "job", "sla"), ("aurora job", "run", "create"), ("aurora update", "info", "start"),
                 ("aurora cron", "list", "schedule"), ("aurora task", "logs", "ssh"),
                 ("aurora_admin", "check", "host_deactivate")]
        for command, *first in cases:
            text = self.said(f"{command} --help")
            parts = text.split("from Apache Aurora:")
            self.assertEqual([re.search(r"^  (\w+)  ", part, re.M)[1] for part in parts], first)
            self.assertLessEqual(max(map(len, text.splitlines())), 80)

    def test_suggestions(self):
        for line, meant in ("job delete", "job stop"), ("deploy", "job run"), ("job stauts", "job status"):
            self.assertIn(f"did you mean 'aurora {meant}'", self.said(f"aurora {line}", 2))
        self.assertNotIn("volume delete", self.said("aurora token delete", 2))
        run_aurora("job", "", env=self.env, status=2)

    def test_a_warning_in_an_anchor_is_shown_once(self):
        jobs = "".join(f"  - {{job: www/prod/j{i}, command: sleep 9, env: *env}}\n" for i in range(3))
        said = self.said("aurora job inspect -", input='env: &env {A: "{{host}}", B: "{{port}}"}\njobs:\n' + jobs)
        self.assertEqual(re.findall(r"^warning: .*?\{\{(\w+)", said, re.M), ["host", "port"], said)

    def test_the_timeout_of_status(self):
        self.assertRegex(self.said("aurora status --timeout 0.3", 9), r"No scheduler responds at \S*127\.0\.0\.1:\d+")
        self.assertIn("not a duration", self.said("aurora status --timeout soon", 2))
        self.env["AURORA_CLIENT_SPEED"] = "5000"
        self.assertIn("Retrying for 10 minutes", self.said("aurora status", 9))

    def test_a_terminal_is_told_of_a_silent_scheduler(self):
        self.socket.listen()
        terminal, end = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, end)
        self.assertIn("after 5 s. No scheduler", run_aurora("status", env=self.env, status=9, stdout=end).stderr)


class OnACluster(unittest.TestCase):
    def start(self, *flags):
        self.c = self.enterContext(Cluster(flags=list(flags)))

    def aurora(self, line, job=None, status=0):
        env = client_env(self.c.scheduler.http_port, AURORA_CLIENT_SPEED="5", HOME=self.c.dir)
        words = line.replace("@", "www/prod/").split() + ["-"] * bool(job)
        return run_aurora(*words, env=env, job=job, status=status, stderr=subprocess.STDOUT).stdout

    def test_status_names_each_trouble_once(self):
        self.start()
        wait_until(lambda: "No problems." in self.aurora("status"), pause=0.2)
        self.aurora("job run @report", SMALL | {"command": "echo b$?d; exit 3", "service": False}, 4)
        self.aurora("job run --detach @huge", SERVICE | {"ram": "500 GB"})
        wait_until(lambda: "run_failed" in self.aurora("status"), pause=0.2)
        said = self.aurora("status")
        self.assertEqual([said.count(text) for text in ("prod/report", "last run failed", "prod/huge")], [1] * 3, said)
        self.assertRegex(self.aurora("job status @report"), r"(?s)\A\S+\nStatus: .*\| b0d.*Active.*Last runs.*Inactive")

    @extended
    def test_a_failed_release_is_one_trouble(self):
        self.start()
        web = SERVICE | {"job": "www/prod/web", "update": {"watch": "5s"}}
        self.aurora("job run", {"application": "www/prod/shop", "jobs": [web]})
        self.aurora("job run", {"application": "www/prod/shop", "jobs": [web | {"command": "echo b$?d; exit 2"}]}, 4)
        said = self.aurora("status")
        counts = [said.count(text) for text in ("failed at job web", "| b0d", "update_failed")]
        self.assertEqual(counts, [1, 1, 0], said)

    def test_a_good_deployment_is_quiet(self):
        self.start()
        web = SERVICE | {"job": "www/prod/web", "instances": 2, "update": {"watch": "0s", "surge": 1}}
        self.aurora("job run", web)
        jobs = [SMALL | {"job": "www/prod/migrate", "command": "echo done", "service": False},
                web | {"env": {"A": "b"}}]
        self.assertIn("1 of 1 instance. That is in addition to those that run now.", self.aurora("job plan", jobs))
        said = self.aurora("job run", jobs)
        self.assertIn("| done", said)
        self.assertNotRegex(said, "ROLL|cannot be stopped|terminated|0 of 2")
        self.aurora("job stop @web")
        said = self.aurora("job status @web") + self.aurora("update list @web")
        self.assertEqual((said.count(" KILLED "), said.count("UNSECURE")), (3, 0), said)

    @extended
    def test_a_deployment_that_is_stuck_or_fails_says_why(self):
        self.start()
        self.aurora("job run @web", SERVICE)
        # A new leader awaits offers for 5 s, and the client reports trouble 3 s later. It reports any wait after 20 s.
        huge = SERVICE | {"ram": "500 GB", "update": {"watch": "0s", "progress_deadline": "15s"}}
        self.assertRegex(self.aurora("job run @web", huge, 4), r"(?s)Waiting for the update.*RAM.*did not succeed")

    def test_an_idle_cron_job(self):
        self.start()
        self.aurora("job run @nightly", CRON)
        self.assertRegex(self.aurora("job list -l"), "SCHEDULED +- ")
        self.assertRegex(self.aurora("job status @nightly", status=6), r"\AStatus: ")
        for verb in "files", "logs":
            self.assertIn("has not run yet", self.aurora(f"task {verb} @nightly", status=6))
            self.assertIn("was not found", self.aurora(f"task {verb} @none", status=6))
        self.aurora("job rebalance @none", status=6)

    def test_an_application_with_a_stopped_job_and_lines_without_times(self):
        self.start()
        jobs = [SERVICE | {"job": f"www/prod/{name}", "command": "echo up; exec sleep 999"} for name in ("a", "b")]
        self.aurora("job run", {"application": "www/prod/shop", "jobs": [*jobs, CRON | {"job": "www/prod/nightly"}]})
        wait_until(lambda: self.aurora("app logs @shop").count(": up") == 2, pause=0.2)
        wait_until(lambda: "warning" not in self.aurora("app logs @shop"), pause=0.2)
        for name in "nightly", "a":
            self.assertIn("running", self.aurora("app list"))
            self.aurora(f"job stop @{name}")
            self.assertIn("degraded", self.aurora("app list"))
            self.assertIn(f"Job {name} is stopped.", self.aurora("app status @shop"))
            self.aurora(f"job start @{name}")

    def test_an_application_whose_only_instance_is_gone_is_down(self):
        self.start()
        gone = f"{self.c.dir}/gone"
        web = SERVICE | {"job": "www/prod/web", "command": f"until [ -e {gone} ]; do sleep 0.1; done"}
        self.aurora("job run", {"application": "www/prod/shop", "jobs": [web]})
        Path(gone).touch()
        wait_until(lambda: "Job web is down: no instance is available." in self.aurora("app status @shop"), pause=0.2)
        wait_until(lambda: " down " in self.aurora("app list"), pause=0.2)

    def test_only_a_job_of_the_same_kind_from_another_file_may_be_renamed(self):
        self.start("-mesos_role=aurora")
        db = SERVICE | {"data": {"size": 1}}
        self.aurora("job run @db", db)
        self.assertIn("If it replaces www/prod/db", self.aurora("job plan @new", db))
        self.assertNotIn("replaces", self.aurora("job plan @dump", CRON | {k: db[k] for k in ("command", "data")}))
        self.assertNotIn("replaces", self.aurora("job plan", [db | {"job": f"www/prod/{n}"} for n in ("new", "db")]))

    def test_a_plan_names_the_missing_secret_of_a_certificate(self):
        self.start()
        web = SERVICE | {"ports": ["http"], "routes": [{"host": "a.test", "certificate": {"secret": "tls"}}]}
        self.assertIn("secret set --file PEM www/prod/tls", self.aurora("job plan @web", web, status=10))
        self.assertNotIn("secret set", self.aurora("job plan @web", web | {"routes": "a.test"}))

    @extended
    def test_an_old_failure_does_not_explain_a_wait(self):
        self.start()
        self.aurora("job run @web", SERVICE | {"command": "exit 3", "update": {"watch": "1m"}}, 4)
        self.assertIn("terminated at", self.aurora("job status @web"))
        self.aurora("job run @web", SERVICE)
        hosts = re.findall(r"^(\S+) +ACTIVE", self.aurora("agent list"), re.M)
        self.aurora(f"agent drain --yes --even-if-blocked {' '.join(hosts)}")
        self.assertNotIn("terminated at", self.aurora("job status @web"))

    @extended
    def test_a_user_who_may_only_deploy(self):
        self.c = Cluster()
        require_logins(self.c, users="[users]\nroot = pw-root, admin\nci = pw, ci\n[roles]\nadmin = *\n"
                                     "ci = thrift.AuroraSchedulerManager:applyJob:www\n")
        self.enterContext(self.c)
        Path(self.c.dir, ".netrc").write_text("default login ci password pw", encoding="utf-8")
        self.assertIn("you lack the permission forgetJob", self.aurora("run www/prod true"))
        self.aurora("job run @web", SERVICE)
        said = self.aurora("job stop @web", status=10)
        self.assertIn("stopJob", said)
        self.assertNotIn("JobScopedRpcPermission", said)


class FirstScreen(unittest.TestCase):
    def test_the_trial_leads_to_a_job_of_ones_own(self):
        trial = self.enterContext(contextlib.closing(Trial())).start()
        self.assertNotRegex(trial.log, "curl|responseCode|hello-0-")
        self.assertTrue(Path(re.search(r"tutorial +(/.*)", trial.log)[1]).is_file())
        commands = re.search(r"of your own:\n(.*\n.*)", trial.log)[1]
        done = run_aurora("-ec", commands, program="/bin/sh", env=client_env(trial.http_port), cwd=trial.dir)
        self.assertIn("1 of 1 instance available", done.stdout)


if __name__ == "__main__":
    unittest.main()
