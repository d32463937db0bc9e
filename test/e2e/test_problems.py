"""The list of problems, as `aurora status`, `aurora_admin check` and /metrics show it."""

import base64
import json
import os
import shutil
import signal
import subprocess
import time
import unittest
from pathlib import Path

from agent_flags import CheckTest
from certs import Authority
from cluster import Cluster, free_port, wait_until
from secured import DEADLINE_S, login, require_logins, succeed, write
from tiers import extended


def write_private(path, text):
    path.touch(0o600)
    path.write_text(text)


def new_key():
    return base64.b64encode(os.urandom(32)).decode() + "\n"


class Problems(CheckTest):
    def cluster(self, **options):
        self.c = self.enterContext(Cluster(**{"simulate": True} | options))
        return self.c

    def problems(self):
        return self.c.rpc("getClusterStatus")["result"]["clusterStatusResult"]["problems"]

    def expect(self, *kinds, status):
        """Waits for exactly these kinds, which all readers must then show."""
        wait_until(lambda: tuple(p["kind"] for p in self.problems()) == kinds, DEADLINE_S, pause=0.2, what=str(kinds))
        problems, report = self.problems(), self.check(status=status)
        shown, metrics = self.aurora("status").stdout.decode(), self.c.scheduler.get("/metrics").decode()
        for p in problems:
            beginning = p["reason"][:20]  # the rest may have a count that grows
            self.assertRegex(shown, f"{p['kind']}, .*: {beginning}")
            self.assert_finding(report, p["level"], beginning)
            self.assertIn(f'aurora_problems{{kind="{p["kind"]}"}} {kinds.count(p["kind"])}\n', metrics)
        return problems

    def test_a_job_is_named_without_its_private_data_and_changes_no_exit_status(self):
        c = self.cluster(start=False)
        require_logins(c, "-private_reads")
        write_private(Path(c.dir, ".netrc"), "default login stranger password pw-stranger")
        c.start()
        task = self.deploy("report", service=False)
        c.master.post("/control/tasks/update", {"task": task, "state": "TASK_FAILED", "message": "sword-fish"})

        self.assertNotIn("sword-fish", json.dumps(self.expect("run_failed", status=0)))
        self.assertIn("sword-fish", json.dumps(c.tasks()))
        series = b'aurora_job_problem{kind="run_failed",role="www",environment="prod",job_name="report"} 1'
        self.assertIn(series, c.scheduler.request("GET", "/metrics", headers=login("stranger"))[2])
        for path in ("/metrics", "/vars", "/api/v1/getClusterStatus"):
            self.assertEqual(c.scheduler.request("GET", path)[0], 401, path)

    @extended
    def test_a_healthy_deployment_restart_and_drain_make_none(self):
        c = self.cluster(agents=3, master_flags=["--agent-hostname=h%d"])
        for command in ("one", "two"):
            job = {"job": "www/prod/web", "command": command, "instances": 2, "update": {"watch": "1s"}}
            self.aurora("job", "run", write(c.dir, "job.json", json.dumps(job)))
        self.aurora("job", "restart", "www/prod/web")
        self.aurora("agent", "drain", "--yes", c.tasks(statuses=["RUNNING"])[0]["assignedTask"]["slaveHost"])
        self.expect(status=0)
        self.assertNotIn("problem-began", c.scheduler.log)

    def test_drained_and_lost_agents_failing_backups_and_no_master(self):
        c = self.cluster(master_flags=["--agent-hostname=h%d"])
        self.aurora("agent", "drain", "--yes", "h1")
        self.expect("no_usable_agent", status=2)
        self.check("--hosts=h1")
        self.aurora("agent", "activate", "h1")
        self.check()

        backups = Path(c.dir, "backups")
        shutil.rmtree(backups)
        backups.write_text("not a directory")
        c.rpc("performBackup")
        self.expect("backup_failing", status=1)
        backups.unlink()
        backups.mkdir()
        succeed(c, "performBackup")
        self.check()

        c.master.post("/control/agents/lose", {"agent": "S0", "how": "unreachable"})
        wait_until(lambda: c.scheduler.var("host_problem_agent_lost/h1"), DEADLINE_S)
        self.aurora("agent", "drain", "--yes", "h1")
        self.expect("no_usable_agent", status=2)
        c.master.stop()
        self.expect("no_master", "no_usable_agent", status=2)

    @extended
    def test_a_new_log_beside_the_tasks_of_a_lost_one(self):
        c = self.cluster(simulate=False)
        self.deploy("web")
        self.expect(status=0)

        log, lost = Path(c.dir, "log"), Path(c.dir, "log.lost")
        c.scheduler.stop()
        log.rename(lost)
        c.scheduler.start()
        problem, = self.expect("earlier_framework", status=2)
        self.assertIn("Mesos runs 1 task of an earlier framework", problem["reason"])

        c.scheduler.stop()
        shutil.rmtree(log)
        lost.rename(log)
        c.scheduler.start()
        self.assertEqual(len(c.tasks(statuses=["RUNNING"])), 1)
        self.expect(status=0)

    @extended
    def test_the_only_agent_launches_nothing(self):
        c = self.cluster(simulate=False)
        sandboxes = Path(c.dir, "mesos/slaves")
        shutil.rmtree(sandboxes, ignore_errors=True)
        sandboxes.write_text("not a directory")
        self.deploy("report", until="LOST", service=False)
        self.expect("no_usable_agent", "launches_failing", "job_unavailable", status=2)
        sandboxes.unlink()
        self.aurora("job", "killall", "www/prod/report")
        self.check("--probe")
        self.expect(status=0)

    @extended
    def test_a_disk_that_fills_up(self):
        c = self.cluster(start=False)
        disk = Path(c.dir, "log")
        disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=100m,mode=750", "tmpfs", disk], check=False).returncode:
            self.skipTest("A FULL DISK IS NOT TESTED: nothing can be mounted here")
        self.addCleanup(subprocess.run, ["umount", "-l", disk])
        c.start()
        self.expect(status=0)
        (disk / "other").write_bytes(bytes(shutil.disk_usage(disk).free - (8 << 20)))
        self.expect("disk_nearly_full", status=1)

    @extended
    def test_an_idle_leader_without_heartbeats_misses_only_a_silent_scheduler(self):
        c = self.cluster(schedulers=3, session_ms=60000, flags=["-fast_failover=false"])
        self.expect(status=0)
        for _ in range(20):  # far longer than the response to a write counts
            time.sleep(0.5)
            self.assertEqual(self.problems(), [])
            self.assertEqual(c.scheduler.var("log_members_reachable"), 3)

        standby = c.followers()[0]
        os.kill(standby.pid, signal.SIGSTOP)
        try:
            (problem,) = self.expect("scheduler_missing", status=1)
        finally:
            os.kill(standby.pid, signal.SIGCONT)
        self.assertIn("Only 2 of 3 voters", problem["reason"])
        self.expect(status=0)

    @extended
    def test_the_key_and_the_certificate_of_a_standby(self):
        c = self.cluster(start=False, schedulers=3)
        authority, key = Authority(c.dir), new_key()
        for s in c.schedulers:
            cert, tls_key = authority.issue(s.name, days=31)
            write_private(Path(c.dir, f"{s.name}.secrets"), key)
            s.argv += [f"-secrets_key_file={c.dir}/{s.name}.secrets", f"-https_port={free_port()}"]
            s.argv += [f"-tls_cert={cert}", f"-tls_key={tls_key}"]
        c.start()
        wait_until(lambda: self.aurora("secret", "set", "www/db", stdin=b"x", status=None).returncode == 0, DEADLINE_S)
        self.expect(status=0)

        standby = c.followers()[0]
        standby.stop()
        self.expect("scheduler_missing", status=1)
        write_private(Path(c.dir, f"{standby.name}.secrets"), new_key())
        authority.issue(standby.name, days=-1)
        standby.start(active=False)
        before = self.expect("secrets_unreadable", "certificate_expired", status=1)
        self.assertEqual({p["scheduler"] for p in before}, {f"127.0.0.1:{standby.http_port}"})

        former = c.scheduler
        former.stop()
        c.leader()
        former.start(active=False)
        after = self.expect("secrets_unreadable", "certificate_expired", status=1)
        self.assertEqual([p["id"] for p in after], [p["id"] for p in before])

        write_private(Path(c.dir, f"{standby.name}.secrets"), key)
        authority.issue(standby.name, days=29)
        standby.popen.send_signal(signal.SIGHUP)
        self.expect("certificate_expiring", status=0)


if __name__ == "__main__":
    unittest.main()
