"""The command line where it follows something: updates, events, and what instances write."""
import json
import os
import subprocess
import unittest

from cluster import Cluster, wait_until
from command_line import run_aurora

DEADLINE_S = 60
PROGRAM = os.path.join(os.environ["BUILD"], "aurora")
SCRIPT = "echo out $TEXT; echo err >&2; exec sleep 1000"


class Following(subprocess.Popen):
    """A command that is read while it runs."""

    def __init__(self, directory, env, *args):
        self.path = os.path.join(directory, f"output-{id(self)}")
        with open(self.path, "wb") as f:
            super().__init__([PROGRAM, *args], env=env, stdin=subprocess.DEVNULL, stdout=f, stderr=subprocess.DEVNULL)

    def lines(self):
        with open(self.path, encoding="utf-8") as f:
            return f.read().splitlines()

    def wait_for(self, text, what):
        wait_until(lambda: any(text in line for line in self.lines()), DEADLINE_S, what=what)

    def __exit__(self, *error):
        self.kill()
        super().__exit__(*error)


class FollowTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(agents=2, flags=["-enable_mesos_fetcher=true"])
        cls.c.start()
        cls.env = dict(os.environ, AURORA_CONFIG_ROOT="/nowhere", HOME=cls.c.dir, AURORA_CLIENT_SPEED="10",
                       AURORA_URL=f"http://127.0.0.1:{cls.c.scheduler.http_port}")

    @classmethod
    def tearDownClass(cls):
        cls.c.close()

    def aurora(self, *args, status=0, file=None):
        return run_aurora(*args, env=self.env, job=file, status=status, timeout=DEADLINE_S)

    def follow(self, *args):
        return self.enterContext(Following(self.c.dir, self.env, *args))

    def start(self, name, text="", instances=3, command=SCRIPT, watch="100ms", **options):
        job = {"job": f"www/prod/{name}", "command": command, "env": {"TEXT": text}, "instances": instances, "cpus": 0.01, "ram": 16, "disk": 16,
               "update": {"watch": watch, "batch": 2}}
        return self.aurora("update", "start", "--wait", "-", file=job, **options)

    def wait_written(self, name, file, text=b""):
        """A real executor reports RUNNING before the command has started."""
        for task in self.c.tasks(jobName=name):
            path = f"/api/v1/download?task={task['assignedTask']['taskId']}&file={file}"
            wait_until(lambda: text in self.c.scheduler.get(path), DEADLINE_S, what=path)

    def test_progress(self):
        lines = self.start("progress").stdout.splitlines()
        self.assertEqual([line for line in lines if "state" in line][-1], "Current state ROLLED_FORWARD")
        self.assertEqual(lines[-1], "3 of 3 instances done, 0 failed, 0 remaining")
        done = self.start("progress", command="exit 7", watch="2s", status=4)  # a real executor polls for the exit
        self.assertEqual(done.stdout.splitlines()[-2:], ["Current state ROLLED_BACK", "2 of 2 instances rolled back, 0 failed, 0 remaining"])
        self.assertIn("Latest failure: instance", done.stderr)
        ended = json.loads(self.aurora("update", "list", "--json", "--status=failed", "www/prod/progress").stdout)
        self.assertEqual([u["status"] for u in ended], ["ROLLED_BACK"])
        self.assertIn("2 of 2 instances rolled back", self.aurora("update", "info", "www/prod/progress", ended[0]["id"]).stdout)

    def test_an_update_whose_download_fails(self):
        job = {"job": "www/prod/fetching", "command": "sleep 999", "cpus": 0.01,
               "fetch": [f"{self.env['AURORA_URL']}/missing.tar"]}
        done = self.aurora("update", "start", "--wait", "-", file=job, status=4)
        self.assertIn("instance 0 could not download its files", done.stderr)

    def test_output_of_instances(self):
        self.start("logs", "first")
        self.wait_written("logs", "stderr", b"err\n")
        done = self.aurora("task", "logs", "www/prod/logs")
        self.assertEqual((done.stdout, done.stderr), ("0: out first\n1: out first\n2: out first\n", "0: err\n1: err\n2: err\n"))
        done = self.aurora("task", "logs", "--json", "www/prod/logs/1")
        self.assertEqual([json.loads(line) for line in done.stdout.splitlines()],
                         [{"instance": 1, "file": "stdout", "line": "out first"}, {"instance": 1, "file": "stderr", "line": "err"}])
        self.aurora("task", "logs", "www/prod/logs/7", status=6)
        # It goes on with the instances that take the places of the old ones.
        logs = self.follow("task", "logs", "-f", "www/prod/logs/0-1")
        logs.wait_for("1: out first", "the old instances")
        self.start("logs", "second")
        logs.wait_for("0: out second", "the new instances")

    def test_output_of_thermos(self):
        self.start("thermos", command="mkdir -p .logs/web/0 .logs/web/10; echo old >.logs/web/0/stdout; echo new >.logs/web/10/stdout;"
                                      "touch .logs/web/10/stderr; exec sleep 1000", instances=1)
        self.wait_written("thermos", ".logs/web/10/stderr")
        self.assertEqual(self.aurora("task", "logs", "www/prod/thermos").stdout, "new\n")
        self.assertEqual(self.aurora("task", "logs", "--file=.logs/web/0/stdout", "www/prod/thermos").stdout, "old\n")

    def test_events(self):
        events = self.follow("events", "--json", "--kind=task", "www/prod/ev*")
        others = self.follow("events", "www/prod/events-2")
        self.start("other")
        self.start("events", instances=1)
        events.wait_for('"RUNNING"', "the task that runs")
        # A new leader continues where the old one was.
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.start("events-2", instances=1)
        events.wait_for("events-2", "events after the restart")
        others.wait_for("RUNNING on localhost", "events as text")
        seen = [json.loads(line) for line in events.lines()]
        self.assertEqual({(e["kind"], e["name"]) for e in seen}, {("task", "events"), ("task", "events-2")})
        self.assertEqual([e["status"] for e in seen if e["name"] == "events"], ["PENDING", "ASSIGNED", "STARTING", "RUNNING"])
        self.aurora("events", "--kind=task,x", status=2)


if __name__ == "__main__":
    unittest.main()
