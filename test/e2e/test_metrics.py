"""What Prometheus gets: /metrics, /api/v1/targets, and the rules and the dashboard of docs/monitoring/, which must only name what exists."""
import json
import os
import re
import subprocess
import unittest

from cluster import Cluster, wait_until

TIER = "ci"

MONITORING = os.path.join(os.path.dirname(__file__), "../../docs/monitoring")
JOB = {"role": "www-data", "environment": "prod", "name": "web"}
# They appear with their first value.
LATER = {"aurora_task_status_reasons_total", "aurora_job_problem", "aurora_host_problem"}


def config(**more):
    return dict({"job": JOB, "owner": {"user": "www-data"}, "isService": True,
                 "resources": [{"numCpus": 0.1}, {"ramMb": 16}, {"diskMb": 16}, {"namedPort": "http"}],
                 "executorConfig": {"name": "CommandExecutor", "data": "sleep 1000"}}, **more)


def promtool(*args, text=None):
    r = subprocess.run(["promtool", *args], input=text, capture_output=True, check=False)
    return r.returncode, (r.stdout + r.stderr).decode()


class MetricsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(zk=True, session_ms=20000,
                              flags=["-metrics_max_job_series=10", "-sla_stat_refresh_interval=1secs",
                                     "-sla_non_prod_metrics=JOB_UPTIMES,PLATFORM_UPTIME,MEDIANS"])
        cls.cluster.__enter__()
        metadata = [{"key": "team.name", "value": "search \"1\""}, {"key": "team-name", "value": "search \"1\""}]
        answer = cls.cluster.rpc("createJob", description={
            "key": JOB, "owner": {"user": "www-data"}, "instanceCount": 2, "taskConfig": config(metadata=metadata)})
        assert answer["responseCode"] == "OK", answer
        cls.cluster.wait_statuses(["RUNNING"] * 2)

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)

    def metrics(self):
        return self.cluster.scheduler.get("/metrics").decode()

    def test_format_and_completeness(self):
        wait_until(lambda: 'aurora_start_median_seconds{tasks="cluster"' in self.metrics(), 30, what="SLA statistics")
        text = self.metrics()
        self.assertEqual(promtool("check", "metrics", text=text.encode()), (0, ""))
        self.assertEqual(re.findall("# unlisted: .*", text), [], "statistics without a row in admin/server/process/metrics.def")
        self.assertIn("aurora_task_start_duration_seconds_count 2\n", text)
        self.assertIn('aurora_rpc_duration_seconds_count{method="createJob"} 1\n', text)
        self.assertRegex(text, r'aurora_log_commit_duration_seconds_bucket\{le="\+Inf"\} [1-9]')
        self.assertRegex(text, r'aurora_loop_pass_duration_seconds_bucket\{le="\+Inf"\} [1-9]')

    def test_series_of_jobs_are_limited(self):
        wait_until(lambda: 'aurora_job_series{shown="no"} 0\n' not in self.metrics(), 30, what="more than ten series")
        self.assertEqual(len(re.findall(r'^\w+\{role="', self.metrics(), re.M)), 10)

    def test_targets(self):
        status, headers, body = self.cluster.scheduler.request("GET", "/api/v1/targets")
        self.assertEqual((status, headers["Content-Type"]), (200, "application/json"))
        ports = {t["assignedTask"]["assignedPorts"]["http"]: t["assignedTask"] for t in self.cluster.tasks(role="www-data")}
        found = json.loads(body)
        self.assertEqual(len(found), 2)
        for group in found:
            host, port = group["targets"][0].rsplit(":", 1)
            task = ports.pop(int(port))
            self.assertEqual(group["labels"], {
                "__meta_aurora_role": "www-data", "__meta_aurora_environment": "prod", "__meta_aurora_job": "web",
                "__meta_aurora_instance": str(task["instanceId"]), "__meta_aurora_task": task["taskId"],
                "__meta_aurora_healthy": "true",
                "__meta_aurora_host": host, "__meta_aurora_port": "http", "__meta_aurora_metadata_team_name": 'search "1"'})

    def test_rules_and_dashboard(self):
        rules = os.path.join(MONITORING, "alerts.yml")
        self.assertEqual(promtool("check", "rules", rules)[0], 0)
        status, text = promtool("test", "rules", os.path.join(MONITORING, "alerts_test.yml"))
        self.assertEqual(status, 0, text)
        known = set(re.findall(r"^# TYPE (\w+)", self.metrics(), re.M)) | LATER
        known.add("aurora_zookeeper_state")  # this scheduler runs without ZooKeeper
        with open(rules, encoding="utf-8") as a, open(os.path.join(MONITORING, "dashboard.json"), encoding="utf-8") as b:
            exprs = re.findall("expr: (.*)", a.read()) + [t["expr"] for p in json.load(b)["panels"] for t in p["targets"]]
        self.assertGreater(len(exprs), 30)
        named = {re.sub("_(bucket|count|sum)$", "", n) for e in exprs for n in re.findall(r"\b(?:aurora|process)_\w+", e)}
        self.assertEqual(named - known, set())


if __name__ == "__main__":
    unittest.main()
