"""The command line's job files, dry runs, and what it shows on a terminal."""
import fcntl
import json
import os
import pty
import re
import struct
import subprocess
import termios
import unittest

from command_line import run_aurora
from replayer import leader

DEADLINE_S = 60
PROGRAM = os.path.join(os.environ["BUILD"], "aurora")
COLOURS = re.compile(r"\x1b\[[\d;]*[mK]")
# As `aurora job inspect --write-json` of Aurora's client prints a job that was written in Python.
THERMOS = {"cluster": "local", "role": "www", "environment": "prod", "name": "old", "service": True, "instances": 2,
           "task": {"name": "old", "processes": [{"name": "prepare", "cmdline": "touch x"}, {"name": "serve", "cmdline": "exec ./serve {{mesos.instance}}"}],
                    "constraints": [{"order": ["prepare", "serve"]}], "resources": {"cpu": 0.1, "ram": 16777216, "disk": 16777216}}}
SHORT = {"job": "www/prod/new", "command": "exec sleep 1000", "env": {"A": "1"}, "instances": 2, "cpus": 0.1, "ram": "16 MB", "disk": "16 MB",
         "ports": ["http"], "where": {"per host": 1}, "tier": "preemptible"}


class FilesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c, cls.scheduler = cls.enterClassContext(leader(os.environ["BUILD"], "client-files"))
        cls.env = dict(os.environ, AURORA_CONFIG_ROOT="/nowhere", HOME=cls.c.dir, AURORA_CLIENT_SPEED="10", TERM="xterm",
                       AURORA_URL=f"http://127.0.0.1:{cls.scheduler.http_port}")

    def aurora(self, *args, status=0, file=None):
        return run_aurora(*args, env=self.env, job=file, status=status, timeout=DEADLINE_S).stdout

    def on_terminal(self, columns, *args):
        """The lines that somebody sees."""
        ours, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        with subprocess.Popen([PROGRAM, *args], env=self.env, stdout=theirs, stderr=theirs), os.fdopen(ours, "rb", buffering=0) as screen:
            os.close(theirs)
            text = b""
            try:
                while piece := screen.read(65536):
                    text += piece
            except OSError:  # the end of a terminal
                pass
        return [line for line in re.split("[\r\n]+", COLOURS.sub("", text.decode())) if line]

    def data_of(self, job):
        tasks = self.scheduler.rpc("getTasksStatus", query={"jobKeys": [job], "statuses": ["RUNNING"]})["result"]["scheduleStatusResult"]["tasks"]
        return {t["assignedTask"]["task"]["executorConfig"]["data"] for t in tasks}

    def test_export_of_thermos(self):
        """A job that was written in Python can be changed without Python."""
        key = {"role": "www", "environment": "prod", "name": "old"}
        self.aurora("job", "create", "--wait-until=RUNNING", "-", file=THERMOS)
        exported = json.loads(self.aurora("job", "export", "www/prod/old"))
        self.assertEqual(self.aurora("job", "diff", "-", file=exported), "This job update will:\nnot change instances: [0-1]\n")
        before, = self.data_of(key)
        exported["taskConfig"]["executorConfig"]["data"]["task"]["processes"][1]["cmdline"] = "exec ./better"
        self.assertIn("better", self.aurora("job", "diff", "-", file=exported))
        update = {"description": exported, "settings": {"updateGroupSize": 2, "minWaitInInstanceRunningMs": 100}}
        self.aurora("update", "start", "--wait", "-", file=update)
        self.assertEqual(self.data_of(key), {before.replace("./serve {{mesos.instance}}", "./better")})

    def test_export_of_a_command(self):
        job = dict(SHORT, health={"path": "/ok", "port": "http", "every": "5s", "timeout": "5s"})
        self.aurora("job", "create", "-", file=job)
        added = {"links": {"http": "http://%host%:%port:http%"}}  # by the scheduler
        self.assertEqual(json.loads(self.aurora("job", "export", "www/prod/new")), job | added)
        self.assertEqual(list(json.loads(self.aurora("job", "inspect", "-", file=SHORT))), list(SHORT))

    def test_dry_runs(self):
        job = dict(SHORT, job="www/prod/dry")
        nightly = dict(SHORT, job="www/prod/dry-nightly", cron="0 3 * * *")
        self.assertEqual(self.aurora("job", "create", "--dry-run", "-", file=job), "Would create local/www/prod/dry with 2 instances.\n")
        self.aurora("job", "create", "--dry-run", "-", file=dict(job, instances=100000), status=4)
        self.aurora("update", "start", "--dry-run", "-", file=job)
        self.aurora("update", "start", "--dry-run", "-", file=dict(job, instances=100000), status=10)
        self.aurora("cron", "schedule", "--dry-run", "-", file=nightly)
        self.aurora("cron", "schedule", "--dry-run", "-", file=dict(nightly, cron="at noon"), status=10)
        self.assertNotIn("dry", self.aurora("job", "list"))
        self.aurora("job", "create", "--wait-until=RUNNING", "-", file=job)
        self.aurora("job", "create", "--dry-run", "-", file=job, status=4)
        for verb, arguments, instances in (("kill", ["www/prod/dry/1"], [1]), ("killall", ["www/prod/dry"], [0, 1]), ("restart", ["www/prod/dry/0"], [0]),
                                           ("add", ["www/prod/dry/0", "2"], [2, 3])):
            planned = json.loads(self.aurora("job", verb, "--dry-run", "--json", *arguments))
            self.assertEqual(planned, {"job": "local/www/prod/dry", "instances": instances})
        tasks = json.loads(self.aurora("job", "status", "--json", "www/prod/dry"))[0]
        self.assertEqual(([t["status"] for t in tasks["active"]], tasks["inactive"]), (["RUNNING"] * 2, []))

    def test_terminal(self):
        self.aurora("job", "create", "-", file=dict(SHORT, job="www/prod/large", cpus=1000))
        status = self.on_terminal(60, "job", "status", "www/prod/large")
        self.assertRegex(status[1], "^Status: 0 of")
        self.assertRegex(status[status.index("Active tasks (2):") + 2], r"^0 +PENDING .* Insufficient: CPU")
        job = dict(SHORT, job="www/prod/shown", update={"watch": "100ms"})
        with open(f"{self.c.dir}/shown.json", "w", encoding="utf-8") as f:
            json.dump(job, f)
        progress = self.on_terminal(60, "update", "start", "--wait", f"{self.c.dir}/shown.json")
        self.assertRegex(progress[-1], r"^\[#+\] 2 of 2 done, 0 failed, ROLLED_FORWARD$")
        self.assertLess(max(map(len, progress[-2:] + status)), 91)

        # No column is dropped, and no id is cut.
        narrow, wide = (self.on_terminal(width, "update", "list", "www/prod/shown") for width in (40, 300))
        self.assertEqual((narrow[0], narrow[1].split()[:2]), (wide[0], wide[1].split()[:2]))


if __name__ == "__main__":
    unittest.main()
