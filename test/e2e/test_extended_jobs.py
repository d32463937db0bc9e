"""Jobs with the fields that need 0.3, up to their launch: the client's files and diffs, plans, and older leaders."""
import json
import os
import random
import subprocess
import tempfile
import unittest
from pathlib import Path

import jsonschema
import random_jobs
from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from tiers import in_ci
from tree import ROOT

TIER = "full"

SEED = int(os.environ.get("SEED", "1"))
AGENT = "cpus:4;mem:4096;disk:4096;ports:[31000-31099]"
JOB = {"job": "www/prod/web", "command": "serve", "update": {"watch": "10ms"}}
KEY = {"role": "www", "environment": "prod", "name": "web"}


class Case(unittest.TestCase):
    def start(self, *flags, simulate=True):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.c = self.enterContext(Cluster(simulate=simulate, agent_resources=AGENT,
                                           flags=[f"-secrets_dir={self.directory}", *flags]))
        wait_until(lambda: self.c.scheduler.var("outstanding_offers") == 1, 60)
        self.c.rpc("setQuota", ownerRole="www",
                   quota={"resources": [{"numCpus": 1000}, {"ramMb": 10**7}, {"diskMb": 10**7}]})

    def call(self, method, job):
        response = json.loads(self.c.scheduler.request("POST", f"/api/v1/{method}", json.dumps(job).encode())[2])
        self.assertEqual("OK", response["responseCode"], (job, response))
        return next(iter(response["result"].values()))

    def export(self, key=KEY):
        return json.loads(self.c.rpc("exportJob", job=key)["result"]["exportJobResult"]["file"])

    def aurora(self, *words, job=None, status=0):
        """The job file is in the test's directory, and the client runs elsewhere."""
        path = self.directory / "job.json"
        path.write_text(json.dumps(job), encoding="utf-8")
        env = os.environ | client_env(self.c.scheduler.http_port, HOME="/nowhere")
        return run_aurora(*words, *([path] if job else []), env=env, status=status, build=self.c.build, cwd="/",
                          stderr=subprocess.STDOUT).stdout

    def running(self, name="web"):
        return self.c.tasks(jobName=name, statuses=["RUNNING"])


class Files(Case):
    WITH_FILE = JOB | {"files": {"app.conf": {"from": "conf/app.conf"}}}

    def write(self, content):
        (self.directory / "conf").mkdir(exist_ok=True)
        (self.directory / "conf/app.conf").write_bytes(content)

    def test_a_plan_shows_the_changed_lines_of_the_largest_file(self):
        self.start()
        lines = [f'"é" {i:>26}\n' for i in range(8192)]
        self.write("".join(lines).encode())
        self.assertEqual(256 << 10, (self.directory / "conf/app.conf").stat().st_size)
        self.aurora("job", "run", job=self.WITH_FILE)
        self.assertEqual("".join(lines), self.export()["files"]["app.conf"]["text"])
        self.assertIn("No changes", self.aurora("job", "plan", job=self.WITH_FILE))

        self.write("".join(["gzip on;\n", *lines[:5000], *lines[5001:]]).encode())
        diff = ["@@ line 1\n", "+ gzip on;\n", *("  " + line for line in lines[:2]), "@@ line 5000\n",
                *("  " + line for line in lines[4998:5000]), "- " + lines[5000],
                *("  " + line for line in lines[5001:5003])]
        expected = "  ~ files.app.conf.text:\n" + "".join("      " + line for line in diff) + "Placement"
        self.assertIn(expected, self.aurora("job", "plan", job=self.WITH_FILE))

    def test_any_value_with_several_lines_gets_a_line_diff(self):
        self.start()
        self.aurora("job", "run", job=JOB | {"env": {"A": "a\nb", "B": "1", "C": "c\n"}})
        shown = self.aurora("job", "plan", job=JOB | {"env": {"A": "a\nb\nc", "B": "2", "C": "c"}})
        self.assertIn("  ~ env.A:\n      @@ line 1\n        a\n        b\n      + c\n", shown)
        self.assertIn("  - env.B: 1\n  + env.B: 2\n", shown)
        self.assertIn("      - c\n      + c\n      \\ No newline at the end\n", shown)

    def test_files_that_cannot_be_sent(self):
        self.start()
        self.assertIn(f"{self.directory}/conf/app.conf: No such file",
                      self.aurora("job", "plan", job=self.WITH_FILE, status=3))
        for content, reason in [(b"\x7fELF\0", "not UTF-8 text"), ("é".encode("latin-1"), "not UTF-8 text"),
                                ("a".encode("utf-16"), "not UTF-8 text"), (b"x" * ((256 << 10) + 1), "at most 262144")]:
            self.write(content)
            self.assertIn(reason, self.aurora("job", "plan", job=self.WITH_FILE, status=3))
        os.mkfifo(self.directory / "fifo")
        for name, reason in [("conf", "is a directory"), ("fifo", "not a regular file")]:
            self.assertIn(reason, self.aurora("job", "plan", job=JOB | {"files": {"a": {"from": name}}}, status=3))

        self.write(b"a\r\n")
        self.assertIn("CRLF line endings, which are kept", self.aurora("job", "run", job=self.WITH_FILE))
        self.assertEqual("a\r\n", self.export()["files"]["app.conf"]["text"])


class Advice(Case):
    def test_only_the_exit_of_the_main_process_suggests_a_batch_job(self):
        self.start(simulate=False)
        slow_to_stop = "trap '' TERM; exec sleep 600"
        job = {"job": "www-data/prod/main", "command": "sleep 1", "sidecars": {"s": {"command": slow_to_stop}}}
        self.assertIn('"service": false', self.aurora("job", "run", job=job, status=4))
        job = {"job": "www-data/prod/side", "command": "exec sleep 600", "sidecars": {"s": {"command": "true"}}}
        shown = self.aurora("job", "run", job=job, status=4)
        self.assertRegex(shown, "Sidecar s: .*exited with status 0")
        self.assertNotIn('"service": false', shown)


class Plans(Case):
    def test_a_missing_secret_is_named_wherever_it_is_used(self):
        self.start()
        (self.directory / "www").mkdir()
        for name, fields in {"variable": {"secrets": {"A": "variable"}},
                             "file": {"files": {"a": {"text": "%secret:file%", "template": True}}},
                             "sidecar": {"sidecars": {"s": {"command": "y", "secrets": {"A": "sidecar"}}}}}.items():
            shown = self.aurora("job", "plan", job=JOB | fields)
            self.assertIn(f"Secret www/{name} is missing", shown)
            self.assertIn("capacity for 1 of 1 instance, but none can start without its secrets", shown)
            (self.directory / "www" / name).write_text("hunter2")
            shown = self.aurora("job", "plan", job=JOB | fields)
            self.assertIn("capacity for 1 of 1 instance.", shown)
            self.assertNotIn("hunter2", shown)

    def test_a_secret_that_docker_cannot_take_counts_as_missing(self):
        self.start("-allowed_container_types=MESOS,DOCKER")
        secret = self.directory / "www/key"
        secret.parent.mkdir()
        job = JOB | {"docker": {"image": "app"}}
        with_secret = job | {"secrets": {"KEY": "key"}}
        reason = "Secret www/key must be one line of UTF-8"
        for value in (b"caf\xe9", b"one\rtwo", b"one\nLD_PRELOAD=two"):
            secret.write_bytes(value)
            self.assertIn(reason, self.aurora("job", "plan", job=with_secret))
        for usable in (job | {"files": {"a": {"text": "%secret:key%", "template": True}}},
                       JOB | {"secrets": {"KEY": "key"}}):
            self.assertIn("capacity for 1 of 1", self.aurora("job", "plan", job=usable))

        self.call("applyJob", job)
        wait_until(self.running, 60)
        self.call("applyJob", with_secret)
        self.call("applyJob", with_secret | {"job": "www/prod/batch", "service": False})
        wait_until(lambda: reason in str(self.c.rpc("getJobUpdateDetails", query={"role": "www"})), 60)
        wait_until(lambda: reason in str(self.c.rpc("getPendingReason", query={"jobName": "batch"})), 60)
        self.assertEqual(["PENDING", "RUNNING"], sorted(t["status"] for t in self.c.tasks()))
        secret.write_text("one line\n")
        wait_until(lambda: self.running("batch") and "aurora.secret.KEY" in str(self.running()), 60)

    @in_ci
    def test_sidecars_and_their_executor_count(self):
        self.start()
        job = JOB | {"tier": "preferred", "cpus": 1, "ram": 100, "instances": 2,
                     "sidecars": {"s": {"command": "y", "cpus": 1, "ram": 50}}}
        shown = self.aurora("job", "plan", job=job)
        self.assertIn("used afterwards: 4.02 CPU, 364 MB RAM", shown)
        self.assertIn("capacity for 1 of 2", shown)

    def test_a_job_with_a_fixed_port_is_updated_in_place(self):
        self.start()
        for version in "12":
            self.aurora("job", "run", job=JOB | {"ports": {"http": {"host": 31007}}, "env": {"V": version}})
            self.assertEqual([{"http": 31007}], [t["assignedTask"]["assignedPorts"] for t in self.running()])
        other = JOB | {"job": "www/prod/other", "ports": {"p": {"host": 31007}}}
        self.assertIn("Port 31007 is in use by www/prod/web (1 agent)", self.aurora("job", "plan", job=other))

    def test_no_flag_changes_what_a_file_means(self):
        """Two kinds of job have two stored forms. A new job gets the extended one, and a job keeps the one it has."""
        def files(suffix):
            return [{"job": f"www/prod/bare{suffix}", "docker": {"image": "a"}},
                    {"job": f"www/prod/checked{suffix}", "image": "a:1", "command": "x", "health": {"command": "y"}}]

        def check(job, name):
            key = KEY | {"name": job["job"].split("/")[2]}
            task = self.c.tasks(jobName=key["name"])[0]["assignedTask"]["task"]
            self.assertEqual(name, task.get("executorConfig", {}).get("name"))
            exported = self.export(key)
            self.assertEqual(0.1, exported["cpus"])
            self.assertEqual(["NONE"] * 2, [self.call("planJob", same)["action"] for same in (job, exported)])

        self.start("-allowed_container_types=MESOS,DOCKER")
        for job in files("-before"):
            self.call("applyJob", job)
            check(job, "CommandExecutorV2")

        self.c.scheduler.stop()
        self.c.scheduler.argv += ["-require_docker_use_executor=false", "-allow_root_jobs=true"]
        self.c.scheduler.start()
        for job in files("-after"):
            self.call("applyJob", job)
        for job in files("-before") + files("-after"):
            check(job, "CommandExecutorV2")
        for job, name in zip(files("-plain"), [None, "CommandExecutor"], strict=True):
            self.aurora("job", "create", job["job"], job=job)
            check(job, name)

    def test_a_docker_job_keeps_its_owner(self):
        def owners(name):
            tasks = [t["assignedTask"]["task"] for t in self.c.tasks(jobName=name)]
            return [m["value"] for t in tasks for m in t.get("metadata", []) if m["key"] == "aurora.docker.owner"]

        self.start("-allowed_container_types=MESOS,DOCKER", "-enable_mesos_fetcher")
        new, old, fetching = ({"job": f"www/prod/{name}", "docker": {"image": "a"}, "command": "x"}
                              for name in ("new", "old", "fetching"))
        self.call("applyJob", new)
        self.aurora("job", "create", old["job"], job=old)  # as 0.3.0 has stored every job
        self.call("applyJob", fetching | {"fetch": "http://h/a"})
        self.assertEqual([["EXECUTOR_USER"], [], []], [owners(name) for name in ("new", "old", "fetching")])

        self.assertEqual({"image": "a"}, self.export(KEY | {"name": "new"})["docker"])
        self.assertEqual(["NONE"] * 2, [self.call("planJob", job)["action"] for job in (new, old)])
        self.assertIn("unchanged", self.aurora("update", "start", new["job"], job=new))
        moved = old | {"docker": {"image": "a", "owner": "executor_user"}}
        self.assertEqual("UPDATE", self.call("planJob", moved)["action"])

    def test_export_and_key_order_change_nothing(self):
        print(f"SEED={SEED}")
        rng = random.Random(SEED)
        schema = jsonschema.Draft7Validator(json.loads(Path(ROOT, "docs/reference/job-file.schema.json").read_text()))
        self.start(*random_jobs.FLAGS, "-trust_fetched_archives=true")
        for i in range(80):
            job = random_jobs.extended_job(rng, f"www/prod/j{i}")
            self.call("applyJob", job)
            exported = self.export(KEY | {"name": f"j{i}"})
            self.assertEqual(job["files"].keys(), exported["files"].keys())
            for same in (exported, random_jobs.shuffled(rng, job)):
                schema.validate(same)
                self.assertEqual("NONE", self.call("applyJob", same)["action"], (job, same))


if __name__ == "__main__":
    unittest.main()
