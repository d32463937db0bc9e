"""Nothing that Aurora had may be missing unnoticed. The lists flags.txt, endpoints.txt and statistics.txt in test/data/aurora/ name all that
its releases had. Here each entry is tried on a real scheduler."""
import http.client
import json
import os
import re
import subprocess
import unittest

from cluster import Cluster, wait_until
from recordings import DATA, ROOT
from schedules import NOT_DUE
from test_statistics import expand
from tiers import in_ci

TIER = "full"

REQUIRED = ["cluster_name", "native_log_file_path", "mesos_master_address"]
SAMPLES = {"zk_endpoints": "h:1", "default_docker_parameters": "a=b", "global_container_mounts": "/a:/b:rw", "sla_non_prod_metrics": "MEDIANS"}
DEDICATED = {"name": "dedicated", "constraint": {"value": {"negated": False, "values": ["www/db"]}}}
FLAGS = ["-sla_stat_refresh_interval=1secs", "-sla_non_prod_metrics=JOB_UPTIMES,PLATFORM_UPTIME,MEDIANS"]


def read(name):
    """The rows of a list, split into columns."""
    with open(os.path.join(DATA, name), encoding="utf-8") as f:
        return [[c.strip() for c in line.rstrip().split(" |")] for line in f if line.strip() and not line.startswith("#")]


def is_shown_by(reference):
    """Whether a test like unit/core/cron.c:the_name exists."""
    path, name = reference.split(":")
    with open(os.path.join(ROOT, "test", path), encoding="utf-8") as f:
        return re.search(rf"\b{name}\(", f.read()) or os.path.exists(os.path.join(DATA, f"{name}.jsonl"))


def create(c, name, command, more=(), service=True, cron=None):
    key = {"role": "www", "environment": "prod", "name": name}
    config = dict({"job": key, "owner": {"user": "www"}, "isService": service, "maxTaskFailures": 1, "constraints": [DEDICATED],
                   "executorConfig": {"name": "CommandExecutor", "data": command},
                   "resources": [{"numCpus": 0.1}, {"ramMb": 16}, {"diskMb": 16}, {"namedPort": "http"}]}, **dict(more))
    job = {"key": key, "owner": {"user": "www"}, "instanceCount": 1, "taskConfig": config}
    answer = c.rpc("scheduleCronJob", description=dict(job, cronSchedule=cron)) if cron else c.rpc("createJob", description=job)
    assert answer["responseCode"] == "OK", answer


class FlagsTest(unittest.TestCase):
    """flags.txt"""

    def setUp(self):
        self.rows = {name: (default, effect) for name, _, default, effect in read("flags.txt")}
        self.program = os.path.join(os.environ["BUILD"], "aurora-scheduler")

    def run_with(self, *flags):
        p = subprocess.run([self.program, *flags], capture_output=True, text=True, timeout=60, check=False)
        return p.returncode, p.stdout + p.stderr

    def test_the_list_is_complete(self):
        ours = re.findall(r"^  -(\w+)=(.*?)(?:  \(required\))?\n +(.*)", self.run_with("-help")[1], re.M)
        self.assertEqual({name: default for name, default, about in ours if "(not in Aurora)" not in about},
                         {name: default for name, (default, _) in self.rows.items()})

    @in_ci
    def test_all_are_accepted(self):
        words = [f"-{name}={default or SAMPLES.get(name, 1)}" for name, (default, effect) in self.rows.items()
                 if name not in REQUIRED and (default or effect != "refused")]
        self.assertGreater(len(words), 180)
        status, text = self.run_with(*words)
        self.assertEqual((status, text.count("\n")), (1, 1), text)
        self.assertIn("flag -cluster_name is required", text)

    def test_effects_are_shown(self):
        self.assertEqual([n for n, (_, effect) in self.rows.items() if effect not in ("none", "refused") and not is_shown_by(effect)], [])

    def test_what_has_no_effect_causes_one_warning(self):
        names = [n for n, (_, effect) in self.rows.items() if effect == "none"]
        with Cluster(simulate=True, flags=[f"-{n}={self.rows[n][0] or 1}" for n in names]) as c:
            self.assertEqual(sorted(re.findall(r"flag -(\w+) has no effect: \w", c.scheduler.log)), sorted(names))

    def test_what_is_refused_has_a_reason(self):
        required = [f"-{n}=127.0.0.1:1" for n in REQUIRED]
        for name, (default, effect) in self.rows.items():
            if effect == "refused":
                status, text = self.run_with(*required, f"-{name}={'true' if default == 'false' else 'x'}")
                self.assertEqual(status, 1)
                self.assertRegex(text, rf"flag -{name}=\w+ is not supported, and ignoring it would not be safe \(.+\)")


class RunningTest(unittest.TestCase):
    """endpoints.txt and statistics.txt, with a job of each kind."""
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(simulate=True, zk=True, flags=FLAGS, master_flags=["--attributes=rack:r1;dedicated:www/db"])
        cls.addClassCleanup(cls.c.close)
        cls.c.start()
        create(cls.c, "hello", "sim:", {"tier": "preferred"})
        create(cls.c, "other", "sim:")
        create(cls.c, "lost", "sim:lifetime=50 outcome=lost")
        create(cls.c, "failed", "sim:lifetime=50 outcome=failed", service=False)
        create(cls.c, "cron", "sim:", service=False, cron=NOT_DUE)
        cls.c.rpc("setQuota", ownerRole="www", quota={"resources": [{"numCpus": 1}, {"ramMb": 1}, {"diskMb": 1}]})
        cls.c.wait_statuses(["RUNNING"], role="www", jobName="other")
        task = cls.c.tasks(role="www", jobName="other")[0]["assignedTask"]["taskId"]
        for state, reason in (("RUNNING", "TASK_HEALTH_CHECK_STATUS_UPDATED"), ("FAILED", "CONTAINER_LIMITATION_MEMORY")):
            cls.c.master.post("/control/tasks/update", {"task": task, "state": f"TASK_{state}", "reason": f"REASON_{reason}"})
        cls.c.wait_statuses(["RUNNING"], role="www", jobName="hello")

    def ask(self, request, task):
        method, path = request.replace("TASK", task).split(" ")
        body = {"POST /api": '[1,"getJobs",1,1,{}]', "POST /logconfig": "logger=ROOT&level=INFO"}.get(request, "{}" if method == "POST" else None)
        headers = {"Content-Type": "application/x-www-form-urlencoded"} if "logconfig" in path else {}
        try:
            status, headers, _ = self.c.scheduler.request(method, path, body, headers)
            return status, headers.get("Content-Type", "").split(";")[0]
        except (http.client.RemoteDisconnected, ConnectionResetError):
            return 0, ""

    @in_ci
    def test_the_endpoints(self):
        """After the statistics, since it ends the scheduler."""
        task = self.c.tasks(role="www", jobName="hello")[0]["assignedTask"]["taskId"]
        expected, found = {}, {}
        for request, status, content_type, *_ in read("endpoints.txt"):
            if not self.c.scheduler.alive:
                self.c.scheduler.start()
            expected[request], found[request] = (int(status), content_type), self.ask(request, task)
            if "quit" in request or "abort" in request:
                self.assertEqual(self.c.scheduler.popen.wait(60), 0)
        self.c.scheduler.start()
        self.assertEqual(found, expected)

    def names(self, pattern):
        """All names that a pattern of the list stands for."""
        for name in expand(pattern):
            base, timer, unit = name.partition("+")
            yield from (base + s for s in ("_events", f"_{unit}_total", f"_{unit}_per_event", "_events_per_sec", f"_{unit}_total_per_sec")) \
                if timer else (name,)

    def missing(self, patterns):
        shown = "\n".join(self.c.scheduler.vars()) + "\n"
        return [n for p in patterns for n in self.names(p) if not re.search("^" + re.escape(n).replace("VALUE", r"\w+?") + "\n", shown, re.M)]

    def test_statistics(self):
        self.c.scheduler.request("GET", "/nothing")
        wanted = []
        with open(os.path.join(ROOT, "docs", "differences.md"), encoding="utf-8") as f:
            differences = f.read()
        for patterns, where in read("statistics.txt"):
            if where == "vars":
                wanted += patterns.split()
            elif ":" in where:
                self.assertTrue(is_shown_by(where), where)
            else:
                self.assertIn(f"| {where}", differences)
        self.assertGreater(len(wanted), 80)
        try:
            wait_until(lambda: not self.missing(wanted), what="all statistics")
        except AssertionError:
            self.assertEqual(self.missing(wanted), [])

    def test_all_recorded_statistics_are_listed(self):
        """The /vars of a real Aurora has no other names than the list."""
        known = [re.escape(n).replace("VALUE", ".+") for patterns, _ in read("statistics.txt") for p in patterns.split() for n in self.names(p)]
        known += ["http_.*", "scheduler_thrift_.*", "tasks_lost_rack_.*"]
        with open(os.path.join(DATA, "09-http.jsonl"), encoding="utf-8") as f:
            recorded = next(e["response"] for e in map(json.loads, f) if e["http"] == "GET /vars" and e["status"] == 200)
        every = re.compile("|".join(known))
        self.assertEqual([n for n in (line.split(" ")[0] for line in recorded.split("\n")) if not every.fullmatch(n)], [])


if __name__ == "__main__":
    unittest.main()
