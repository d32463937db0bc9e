"""Every alert of docs/monitoring/alerts.yml, evaluated by promtool on scrapes of real schedulers.

A case is a scrape from before a fault and one from after it. Prometheus sees the first for ten minutes, then the second
for forty.
"""

import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from secured import DEADLINE_S, ROOT, job, succeed

TIER = "ci"

RULES = ROOT / "docs/monitoring/alerts.yml"
ALERTS = re.findall(r"- alert: (\w+)", RULES.read_text())
USED = tuple(set(re.findall(r"\b(?:aurora|process)_\w+", RULES.read_text())))
AGENTS = ["--allocation-interval=100ms", "--agent-hostname=host%d"]
BEFORE_MIN, AFTER_MIN = 10, 40
# The alert for each kind of problem, as the manual has it.
KINDS = dict(re.findall(r"^\| `(\w+)` .* `(Aurora\w+)` \|$", (ROOT / "docs/reference/monitoring.md").read_text(), re.M))


def scrape(scheduler):
    """The series that the rules use, as Prometheus stores them."""
    lines = scheduler.get("/metrics").decode().splitlines() if scheduler.alive else []
    found = {"up": str(int(scheduler.alive))} | dict(line.rsplit(" ", 1) for line in lines if line.startswith(USED))
    target = f'job="aurora",instance="{scheduler.name}"'
    return {f"{name[:-1]},{target}}}" if "{" in name else f"{name}{{{target}}}": v for name, v in found.items()}


def changed(series, pattern, value):
    """For faults that a test cannot cause: gives another value to series that the scheduler really has."""
    matching = [name for name in series if re.search(pattern, name)]
    assert matching, pattern
    return series | dict.fromkeys(matching, value)


def promtool_case(alert, before, after):
    def values(name):
        first = f"{before[name]}x{BEFORE_MIN - 1}" if name in before else f"_x{BEFORE_MIN}"
        return f"{first} {after[name]}x{AFTER_MIN}" if name in after else f"{first} stale"

    def fires(minute, expected):
        expr = f'count(count_over_time(ALERTS{{alertname="{alert}",alertstate="firing"}}[1h])) > bool 0 or vector(0)'
        return {"expr": expr, "eval_time": f"{minute}m", "exp_samples": [{"labels": "{}", "value": expected}]}

    series = [{"series": name, "values": values(name)} for name in before | after]
    tests = [fires(BEFORE_MIN - 1, 0), fires(BEFORE_MIN + AFTER_MIN, 1)]
    return {"name": alert, "interval": "1m", "input_series": series, "promql_expr_test": tests}


class AlertsTest(unittest.TestCase):
    def record(self, alert, scheduler, pattern, fault):
        """Causes a fault, and waits until it changes a series that matches the pattern."""

        def matching(series):
            return {name: value for name, value in series.items() if re.search(pattern, name)}

        before = scrape(scheduler)
        fault()
        wait_until(lambda: matching(scrape(scheduler)) != matching(before), DEADLINE_S, what=alert)
        self.cases.append(promtool_case(alert, before, scrape(scheduler)))

    def record_faults_of_tasks(self):
        flags = ["-mass_failure_max_tasks=15", "-mass_failure_tasks_per_min=0"]
        with Cluster(simulate=True, agents=3, flags=flags, master_flags=AGENTS) as c:
            s = c.scheduler

            def lose_agent(agent, lost):
                c.master.post("/control/agents/lose", {"agent": agent, "how": "unreachable"})
                wait_until(lambda: len(c.tasks(statuses=["LOST"])) >= lost, DEADLINE_S)

            succeed(c, "createJob", description=job("web", instances=36))
            c.wait_statuses(["RUNNING"] * 36)
            self.record("AuroraTasksLost", s, "tasks_lost", lambda: lose_agent("S0", 11))
            self.record("AuroraMassFailure", s, "mass_failure", lambda: lose_agent("S1", 0))

        flags = ["-black_hole_max_agents=50", "-black_hole_task_age=1hrs", "-flapping_task_threshold=1ms"]
        with Cluster(simulate=True, agents=2, flags=flags, master_flags=AGENTS) as c:
            s = c.scheduler
            big = job("big", cpus=999)
            self.record("AuroraTasksPending", s, "PENDING", lambda: succeed(c, "createJob", description=big))
            self.record("AuroraAgentsResting", s, "resting", lambda: self.fail_on_one_agent(c))

    def fail_on_one_agent(self, c):
        """The limit sends the replacements to the same agent."""
        limit = [{"name": "host", "constraint": {"limit": {"limit": 2}}}]
        for name in "abc":
            succeed(c, "createJob", description=job(name, instances=4, isService=True, constraints=limit))
        wait_until(lambda: len(c.tasks(statuses=["RUNNING"])) == 12, DEADLINE_S)

        def fail_tasks():
            for t in c.tasks(statuses=["RUNNING"], slaveHosts=["host1"]):
                c.master.post("/control/tasks/update", {"task": t["assignedTask"]["taskId"], "state": "TASK_FAILED"})
            return c.scheduler.var("black_hole_agents_resting")

        wait_until(fail_tasks, DEADLINE_S, what="the quarantine")
        wait_until(lambda: c.scheduler.var("host_problem_agent_suspect/host1"), DEADLINE_S)

    def record_faults_of_a_scheduler(self):
        with Cluster(simulate=True) as c:
            s = c.scheduler
            wait_until(lambda: s.var("process_max_fd_count"), DEADLINE_S)
            healthy = scrape(s)
            for alert, pattern, value in (
                ("AuroraLogErrors", 'errors_total{operation="append",kind="timeout"', "1"),
                ("AuroraFilesOpen", "open_fds", str(s.var("process_max_fd_count"))),
                ("AuroraLogLags", "lag_positions", "5000"),
                ("AuroraReplicaFault", 'faults_total{kind="corrupt"', "1"),
            ):
                self.cases.append(promtool_case(alert, healthy, changed(healthy, pattern, value)))
            for alert, name in (("AuroraLogSlow", "log_commit"), ("AuroraLoopSlow", "loop_pass")):
                case = promtool_case(alert, healthy, changed(healthy, name + r'.*le="\+Inf"', "1000000+1000"))
                self.cases.append(case)

            def fail_backup():
                backups = Path(c.dir, "backups")
                if backups.exists():
                    backups.rmdir()
                backups.write_text("not a directory")
                c.rpc("performBackup")

            self.record("AuroraBackupFailed", s, "backups_total", fail_backup)
            self.record("AuroraMesosUnreachable", s, "framework_registered", c.master.stop)
            self.record("AuroraSchedulerDown", s, "^up", s.kill9)
            self.cases.append(promtool_case("AuroraNoLeader", healthy, scrape(s)))

    def record_faults_of_a_group(self):
        with Cluster(simulate=True, schedulers=3, session_ms=10000) as c:
            leader, standby, other = c.scheduler, *c.followers()
            wait_until(lambda: standby.var("log_quorum_reachable"), DEADLINE_S)

            # A standby has the counters before it leads, or the first losses after a failover would not count.
            counters = [
                {re.sub(",?job=.*", "", name) for name in scrape(s) if "_total" in name} for s in (leader, standby)
            ]
            self.assertEqual(counters[0], counters[1])
            self.assertLessEqual({n for n in USED if n.endswith("_total")}, {n.split("{")[0] for n in counters[1]})

            healthy = scrape(standby)
            outdated = changed(healthy, "flag_outdated", "1")
            self.cases.append(promtool_case("AuroraQuorumFlagOutdated", healthy, outdated))
            self.record("AuroraZooKeeperUnreachable", standby, 'state="CONNECTED"', c.zk.kill9)
            self.record("AuroraSchedulerCutOff", standby, "quorum_reachable", lambda: (leader.kill9(), other.kill9()))

    def record_problems(self):
        """One real problem of a job, a host and the cluster stands for the other kinds with that subject."""
        table = (ROOT / "core/status/problem_kinds.def").read_text()
        subjects = dict(re.findall(r'^PROBLEM\(\w+, "(\w+)", (\w+)', table, re.M))
        self.assertEqual(KINDS.keys(), subjects.keys())
        real = {"JOB": "run_failed", "AGENT": "agent_lost", "SCHEDULER": "agent_lost", "CLUSTER": "no_usable_agent"}

        with Cluster(simulate=True) as c:
            healthy = scrape(c.scheduler)
            succeed(c, "createJob", description=job("report", command="sim:lifetime=1 outcome=failed"))
            c.wait_statuses(["FAILED"])
            c.master.post("/control/agents/lose", {"agent": "S0", "how": "unreachable"})
            wait_until(lambda: all(c.scheduler.var(f"problems_{kind}") for kind in real.values()), DEADLINE_S)
            broken = scrape(c.scheduler)

        for kind in KINDS.keys() - {"no_master", "mass_failure"}:  # their alerts have cases above
            model = real[subjects[kind]]
            series = {name.replace(model, kind): value for name, value in broken.items() if model in name}
            self.cases.append(promtool_case(KINDS[kind], healthy, healthy | series))
        self.cases.append(promtool_case("AuroraManyProblems", healthy, changed(healthy, "run_failed", "101")))

    def test_every_alert_fires(self):
        self.cases = []
        self.record_faults_of_tasks()
        self.record_faults_of_a_scheduler()
        self.record_faults_of_a_group()
        self.record_problems()
        self.assertEqual({case["name"] for case in self.cases}, set(ALERTS), "each alert needs a case")

        with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
            json.dump({"rule_files": [str(RULES)], "tests": self.cases}, file)
            file.flush()
            done = subprocess.run(["promtool", "test", "rules", file.name], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
