"""The job files of Aurora's users: .aurora files and Aurora's JSON, from the command line to the scheduler."""

import copy
import http.server
import json
import os
import shutil
import sys
import threading
import unittest
from pathlib import Path

from cluster import Cluster
from command_line import run_aurora

BUILD = Path(os.environ["BUILD"]).resolve()
KEY = "test/www/prod/web"
BASE = """
small = Resources(cpu=0.1, ram=16*MB, disk=16*MB)
def task(name, cmdline='true'): return Task(processes=[Process(name=name, cmdline=cmdline)], resources=small)
base = Service(cluster='test', role='www', environment='prod', name='web', task=task('main'))
"""
JOB = {
    "cluster": "test",
    "role": "www",
    "environment": "prod",
    "name": "web",
    "task": {
        "processes": [{"name": "a", "cmdline": "true"}, {"name": "b", "cmdline": "true"}],
        "constraints": [{"order": ["a", "b"]}],
        "resources": {"cpu": 1, "ram": 1 << 24, "disk": 1 << 24},
    },
}
DIGEST = "sha256:" + "ab" * 32


def changed(path, value):
    """JOB as text, with a value at a path such as task.processes.0.name."""
    node = job = copy.deepcopy(JOB)
    *parents, last = [int(step) if step.isdigit() else step for step in path.split(".")]
    for step in parents:
        node = node[step] if isinstance(step, int) else node.setdefault(step, {})
    node[last] = value
    return json.dumps(job, indent=1)


class Registry(http.server.BaseHTTPRequestHandler):
    """Has the image team/app:v1, for clients with an anonymous token."""

    def do_HEAD(self):
        status = 200 if self.path == "/v2/team/app/manifests/v1" else 404
        self.send_response(status if self.headers["Authorization"] == "Bearer t" else 401)
        self.send_header("WWW-Authenticate", f'Bearer realm="http://{self.headers["Host"]}/token",scope="pull"')
        self.send_header("Docker-Content-Digest", DIGEST)
        self.end_headers()

    def do_GET(self):
        self.send_response(200 if self.path == "/token?scope=pull" else 400)
        self.end_headers()
        self.wfile.write(b'{"token": "t"}')

    def log_message(self, *args):
        pass


class AuroraFilesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        flags = ["-thermos_executor_path=/dev/null", "-allowed_container_types=MESOS,DOCKER"]
        cls.c = cls.enterClassContext(Cluster(simulate=True, agents=3, flags=flags))
        registry = cls.enterClassContext(http.server.HTTPServer(("127.0.0.1", 0), Registry))
        threading.Thread(target=registry.serve_forever, daemon=True).start()
        cls.addClassCleanup(registry.shutdown)
        cls.dir, cls.registry = Path(cls.c.dir), f"127.0.0.1:{registry.server_port}"
        uri = f"http://127.0.0.1:{cls.c.scheduler.http_port}"
        cluster = {"name": "test", "scheduler_uri": uri, "docker_registry": f"http://{cls.registry}"}
        cls.write("clusters.json", json.dumps([cluster]))
        cls.write("lib/base.aurora", BASE)

    @classmethod
    def write(cls, name, text, encoding="utf-8"):
        (cls.dir / name).parent.mkdir(exist_ok=True)
        (cls.dir / name).write_text(text, encoding=encoding)
        return name

    def program(self, text):
        return self.write("job.aurora", f"include('lib/base.aurora')\n{text}\n")

    def aurora(self, *args, status=0, python=None, program=BUILD / "aurora"):
        env = {"PATH": os.environ["PATH"], "AURORA_CONFIG_ROOT": self.c.dir, "AURORA_CLIENT_SPEED": "10"}
        env["AURORA_PYTHON"] = python or os.environ.get("AURORA_PYTHON", sys.executable)
        env["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "")
        return run_aurora(*args, env=env, status=status, program=program, cwd=self.dir)

    def inspect(self, *args, key=KEY, **options):
        """The JobConfiguration, and the data of Thermos in it."""
        job = json.loads(self.aurora("job", "inspect", "--write-json", key, *args, **options).stdout)
        data = job["taskConfig"]["executorConfig"]["data"]
        return job, json.loads(data) if isinstance(data, str) else data

    def test_includes_templates_and_binds(self):
        self.write("lib/profile.aurora", "include('base.aurora')\r\nclass P(Struct):\r\n  word = String\r\n", "utf-16")
        text = """include('lib/profile.aurora')
from apache.aurora.config.schema.base import Announcer
print 'not part of', 'the result'
run = task('run', '{{p.word}} {{name}} {{mesos.role}} {{mesos.instance}} {{thermos.ports[admin]}}')
jobs = [base(task=run, instances='{{n}}', announce=Announcer()).bind(p=P(word='é')), base(name='x', tier='{{t}}')]
"""
        file = self.write("any-name", text, "utf-8-sig")
        job, data = self.inspect(file, "--bind", "n=2", "--bind", "n=3")
        self.assertEqual(
            data["task"]["processes"][0]["cmdline"], "é run www {{mesos.instance}} {{thermos.ports[admin]}}"
        )
        self.assertEqual(job["instanceCount"], 3)
        self.assertEqual({r.get("namedPort") for r in job["taskConfig"]["resources"]}, {None, "admin", "http"})

        listed = self.aurora("config", "list", file)
        self.assertEqual(listed.stdout.strip(), f"jobs=[{KEY}, test/www/prod/x]")
        self.assertIn("warning: any-name: job x: {{t}} has no value", listed.stderr)

    def test_a_file_may_declare_its_encoding(self):
        text = "include('lib/base.aurora')\njobs = [base(contact='é')]"
        _, data = self.inspect(self.write("job.aurora", f"# coding: latin-1\n{text}", "latin-1"))
        self.assertEqual(data["contact"], "é")
        undeclared = self.write("job.aurora", text, "latin-1")
        self.assertIn("job.aurora:2: ", self.aurora("job", "inspect", KEY, undeclared, status=3).stderr)

    def test_python_2_expressions(self):
        text = "n = 7; n /= 2; d = {'k': 1}\nv = [n, 5 / 2, 5 / 2., round(2.5), d.keys()[0], d.has_key('k')] + range(1)"
        _, data = self.inspect(self.program(text + "\njobs = [base(contact=' '.join(map(str, v)))]"))
        self.assertEqual(data["contact"], "3 2 2.5 3.0 k True 0")
        text = f"from __future__ import division\n{BASE}jobs = [base(contact=5 / 2)]"
        self.assertEqual(self.inspect(self.write("new.aurora", text))[1]["contact"], "2.5")

    def test_combined_tasks(self):
        last = "task('c', python_options('v', port=1))"
        _, data = self.inspect(
            self.program(f"jobs = [base(task=Tasks.concat(combine_tasks(*map(task, 'ab')), {last}))]")
        )
        self.assertEqual(data["task"]["constraints"], [{"order": ["a", "c"]}, {"order": ["b", "c"]}])
        self.assertEqual((data["task"]["resources"]["cpu"], data["task"]["finalization_wait"]), (0.2, 60))
        self.assertEqual(data["task"]["processes"][2]["cmdline"], "-v --port 1")

    def test_errors_in_programs(self):
        for text, message in (
            ("jobs = [", "job.aurora:2: "),
            ("\nbase(instance=2)", "job.aurora:3: AttributeError: Unknown schema attribute instance"),
            ("include('job.aurora')", "job.aurora:2: ValueError: job.aurora includes itself"),
            ("jobs = base", "'jobs' must be a list"),
            ("raise SystemExit(0)", "job.aurora:2: SystemExit"),
            ("jobs = [base(priority='high')]", "[priority]"),
            ("jobs = [base(contact='{{who}}')]", "job web: {{who}} has no value"),
        ):
            with self.subTest(text):
                self.assertIn(message, self.aurora("job", "inspect", KEY, self.program(text), status=3).stderr)

    def test_python_is_needed_only_for_programs(self):
        file = self.program("jobs = [base]")
        self.assertIn("apt install python3", self.aurora("job", "inspect", file, status=3, python="/absent").stderr)
        self.assertIn("not JSON", self.aurora("job", "inspect", "--read-json", file, status=3).stderr)
        self.inspect(self.write("json.aurora", json.dumps(JOB)), python="/absent")

    def test_installed_layout(self):
        shutil.copytree(BUILD / "python", self.dir / "usr/share/aurora/python")
        (self.dir / "usr/bin").mkdir()
        program = shutil.copy(BUILD / "aurora", self.dir / "usr/bin")
        self.assertEqual(self.inspect(self.program("jobs = [base]"), program=program)[1]["name"], "web")

    def test_templates_in_json_equal_those_of_pystachio(self):
        command = "{{name}} {{super.name}} {{task.resources.cpu}} {{daemon}} {{processes[{{i}}].name}} {{thermos.user}}"
        text, binds = changed("task.processes.1.cmdline", command), ["--bind", "i=0", "--bind", "daemon=hidden"]
        for args in (
            ["--read-json", self.write("a.json", f'{{"jobs": [{text}]}}')],
            [self.program(f"jobs = [Job({text})]")],
        ):
            self.assertEqual(self.inspect(*args, *binds)[1]["task"]["processes"][1]["cmdline"], "b web 1.0 False a www")

    def test_json_is_sent_as_written(self):
        self.assertEqual(json.dumps(self.inspect(self.write("a.json", json.dumps(JOB)))[1]), json.dumps(JOB))

    def test_errors_in_json(self):
        for path, value, message in (
            ("task.processes.1.logger.rotate.size", 1, 'unknown field "task.processes[1].logger.rotate.size"'),
            ("task.processes.0.logger.mode", "x", "one of standard,rotate"),
            ("container", {"image": "a", "parameter": []}, "Docker has image, parameters"),
            ("container", "nginx", '"container" must be'),
            ("sla_policy.count", 1, '"sla_policy.duration_secs" is missing'),
            ("instances", "1.5", 'Integer (got "1.5")'),
            ("contact", None, "String (got null)"),
            ("update_config.watch_secs", 2147484, "at most 2147483"),
            ("task.constraints.0.order", ["a", "c"], 'unknown process "c"'),
            ("task.constraints.0.order", ["a", "b", "a"], "cycle"),
            ("task.processes.0.daemon", "true", "a daemon never finishes"),
            ("task.processes.0.ephemeral", 1, "ephemeral"),
            ("task.processes.1.final", True, "only one of them is final"),
            ("task.processes.0.name", "a/b", "slash"),
            ("task.processes.0.cmdline", "{{thermos.port[http]}}", "has no value"),
            ("constraints", {"a": "{{constraints[b]}}" * 2, "b": "{{constraints[a]}}" * 2}, "circular"),
            ("announce.portmap", {"a": "b", "b": "a"}, "cycle"),
        ):
            with self.subTest(path=path, value=value):
                done = self.aurora(
                    "job", "inspect", "--read-json", self.write("a.json", changed(path, value)), status=3
                )
                self.assertRegex(done.stderr, r"^a\.json:\d+:\d+: ")
                self.assertIn(message, done.stderr)

    def test_job_deployed_by_auroras_client_is_unchanged(self):
        """That client has its own order of fields and processes, fills in the tier, and makes the user the owner."""
        text = "jobs = [base(name='old', task=combine_tasks(task('a'), task('b', '{{command}}')))]"
        file, key = self.program(text), "test/www/prod/old"
        job, data = self.inspect(file, "--bind", "command=x", key=key)
        data["task"].update(name="b", processes=data["task"]["processes"][::-1])
        job["taskConfig"]["executorConfig"]["data"] = json.dumps(dict(data, tier="preemptible"), sort_keys=True)
        job["taskConfig"].update(owner={"user": "deploy"}, tier="preemptible", container={"mesos": {}})
        self.assertEqual(self.c.rpc("createJob", description=job)["responseCode"], "OK")

        for command, updates in ("x", 0), ("y", 1):
            self.aurora("update", "start", key, file, "--bind", f"command={command}")
            result = self.c.rpc("getJobUpdateSummaries", jobUpdateQuery={"jobKey": job["key"]})["result"]
            self.assertEqual(len(result["getJobUpdateSummariesResult"]["updateSummaries"]), updates)

    def test_image_is_resolved_to_its_digest(self):
        file = self.program(
            "jobs = [base(name='image', container=Docker(image='{{docker.image[team/app][{{tag}}]}}'))]"
        )
        self.assertIn("HTTP status 404", self.aurora("job", "create", file, "--bind", "tag=v2", status=3).stderr)
        self.aurora("job", "create", file, "--bind", "tag=v1")
        task = self.c.tasks(jobName="image")[0]["assignedTask"]["task"]
        self.assertEqual(task["container"]["docker"]["image"], f"{self.registry}/team/app@{DIGEST}")
        self.assertIn(DIGEST, task["executorConfig"]["data"])

    def test_commands_of_heron(self):
        file = self.program("jobs = [base(name='{{NAME}}', instances='{{N}}', production='{{PRODUCTION}}')]")
        key, wait = "test/www/prod/topology", ["--wait-until", "RUNNING"]
        binds = ["--bind", "NAME=topology", "--bind", "N=2", "--bind", "PRODUCTION=false", "--bind", 'OPTS="a=="']
        self.aurora("job", "create", *wait, *binds, key, file, "--verbose")
        added = self.aurora("job", "add", *wait, f"{key}/0", "2", "--verbose")
        self.assertIn("Querying instance statuses: [2, 3]", added.stderr)
        for command, instances in ("kill", "/3,2"), ("restart", "/1"), ("killall", ""):
            self.aurora("job", command, key + instances, "--verbose", "--batch-size", str(2**31 - 1))
        self.c.wait_statuses(["KILLED"] * 5, jobName="topology")


if __name__ == "__main__":
    unittest.main()
