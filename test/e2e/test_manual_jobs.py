"""Every example job in the manual and in the web UI runs, unchanged, on the cluster of `make run`."""
import contextlib
import glob
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
import urllib.error
import urllib.request

from cluster import wait_until
from examples import one_at_a_time
from tree import ROOT

TIER = "full"

SOURCES = ["README.md", "docs/**/*.md", "docs/examples/*.json", "admin/ui/pages/*.jsx"]
# It shows jobs that fail or wait on purpose. test_tutorial runs them on the same cluster, and checks each outcome.
TUTORIAL = f"{ROOT}/docs/tutorial.md"
# An example without a job key gets this one.
KEY = "www-data/test/example"


def pages():
    for path in sorted(path for pattern in SOURCES for path in glob.glob(f"{ROOT}/{pattern}", recursive=True)):
        if path == TUTORIAL:
            continue
        with open(path, encoding="utf-8") as f:
            yield os.path.relpath(path, ROOT), f.read()


def json_objects(text):
    """The outermost JSON objects anywhere in the text."""
    end = 0
    for start in re.finditer(r'\{\s*"', text):
        if start.start() >= end:
            with contextlib.suppress(json.JSONDecodeError):
                value, end = json.JSONDecoder().raw_decode(text, start.start())
                yield value


def yaml_jobs(text):
    """The YAML blocks with one job of www-data that needs no image, edge or off-site repository."""
    return [block for block in re.findall(r"```yaml\n(job: www-data/.*?)```", text, re.S)
            if "\ncommand:" in block and not re.search("image:|routes:|backup:", block)]


def as_job_file(value):
    """None unless the value is a job file, the request for an update, or the data of CommandExecutor."""
    if "healthCheck" in value:
        return {"job": KEY, "ports": ["http"], "executor": {"name": "CommandExecutor", "data": value}}
    if "command" in value:
        return {"job": KEY} | value
    if task := value.get("request", {}).get("taskConfig"):
        return {"key": task["job"], "instanceCount": value["request"]["instanceCount"], "taskConfig": task}
    return value if "taskConfig" in value.get("description", value) else None


class ManualJobs(unittest.TestCase):
    def setUp(self):
        one_at_a_time(self)
        self.directory = self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-test-"))
        os.chmod(self.directory, 0o755)
        for program in ("mesos-local", "aurora-scheduler", "aurora"):
            os.symlink(os.path.abspath(f"{os.environ['BUILD']}/{program}"), f"{self.directory}/{program}")

        run = self.enterContext(subprocess.Popen([sys.executable, "docs/examples/run.py", "--build", self.directory],
                                                 cwd=ROOT, stdout=subprocess.PIPE, text=True))
        self.addCleanup(lambda: self.assertEqual(run.returncode, 0))  # 1: one of its processes has exited
        self.addCleanup(run.communicate, timeout=60)  # it prints while it stops the cluster
        self.addCleanup(run.terminate)
        self.url = next(found[1] for line in run.stdout if (found := re.search(r"(http://\S+)/scheduler$", line)))
        self.remove({"role": "www-data", "environment": "prod", "name": "hello"})

    def call(self, method, body):
        text = body if isinstance(body, str) else json.dumps(body)
        try:
            with urllib.request.urlopen(f"{self.url}/api/v1/{method}", text.encode(), timeout=60) as r:
                return json.load(r)
        except urllib.error.HTTPError as e:
            self.fail(e.read())

    def statuses(self, key):
        result = self.call("getTasksStatus", {"query": {"jobKeys": [key]}})["result"]
        return [task["status"] for task in result["scheduleStatusResult"]["tasks"]]

    def remove(self, key):
        self.call("descheduleCronJob", {"job": key})
        self.call("killTasks", {"job": key})
        wait_until(lambda: self.call("pruneTasks", {"query": {"jobKeys": [key]}}) and not self.statuses(key), 60)
        self.call("forgetJob", {"job": key})

    def run_job(self, file):
        job = self.call("planJob", file)["result"]["planJobResult"]["description"]
        self.assertEqual([], self.call("applyJob", file)["details"])
        is_cron = "cronSchedule" in job
        try:
            if is_cron:
                self.call("startCronJob", {"job": job["key"]})
            good = {"FINISHED"} if is_cron else {"RUNNING", "FINISHED"}
            wait_until(lambda: sum(s in good for s in self.statuses(job["key"])) >= job["instanceCount"], 60)
            self.assertNotIn("FAILED", self.statuses(job["key"]))
        finally:
            self.remove(job["key"])

    def test_examples_run(self):
        tried = []
        for page, original in pages():
            text = original.replace("/tmp/", f"{self.directory}/")
            for file in [*filter(None, map(as_job_file, json_objects(text))), *yaml_jobs(text)]:
                if file not in tried:
                    tried.append(file)
                    with self.subTest(page=page, job=file):
                        self.run_job(file)
        self.assertGreaterEqual(len(tried), 15, "the search for examples misses some")


if __name__ == "__main__":
    unittest.main()
