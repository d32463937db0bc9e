"""A user who works with running tasks through the command line."""
import contextlib
import os
import pathlib
import subprocess
import unittest

from cluster import Cluster, wait_until
from command_line import run_aurora

DEADLINE_S = 90


def processes_with(word):
    """The ids of the processes that have this argument."""
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if word.encode() in path.read_bytes().split(b"\0"):
                found.append(int(path.parent.name))
    return found


def unique_sleep():
    """An argument of sleep that no other process has."""
    return f"900.{int.from_bytes(os.urandom(4), 'big')}"


def new_cluster(*flags, **options):
    """Not started yet. The roles www and www-data have the secret `db`."""
    c = Cluster(start=False, flags=flags, **options)
    secrets = pathlib.Path(c.dir, "secrets")
    secrets.mkdir()
    for role in ("www", "www-data"):
        (secrets / f"{role}@db").write_text("sword fish")
    for scheduler in c.schedulers:
        scheduler.argv.append(f"-secrets_dir={secrets}")
    return c


class TaskClientTest(unittest.TestCase):
    """For a class whose `c` is a running cluster."""
    c: Cluster
    ROLE = "www"

    def deploy(self, name, command="exec sleep 999", until="RUNNING", **fields):
        """Returns the id of a task, once all instances have the status."""
        fields = {"job": f"{self.ROLE}/prod/{name}", "command": command, "cpus": 0.05, "ram": 64, **fields}
        response = self.c.rpc("applyJob", **fields)
        self.assertEqual(response["responseCode"], "OK", response)
        wait_until(lambda: len(self.c.tasks(jobName=name, statuses=[until])) >= fields.get("instances", 1), DEADLINE_S)
        return self.c.tasks(jobName=name, statuses=[until])[0]["assignedTask"]["taskId"]

    def client_env(self):
        return {"AURORA_URL": f"http://127.0.0.1:{self.c.scheduler.http_port}", "AURORA_CONFIG_ROOT": "/nowhere",
                "HOME": self.c.dir, "PATH": os.environ["PATH"], "TERM": "vt220"}

    def aurora(self, *words, status=0, stdin=b"", program="aurora", seconds=DEADLINE_S):
        return run_aurora(*words, env=self.client_env(), status=status, build=self.c.build, program=program,
                          cwd=self.c.dir, input=stdin, text=False, timeout=seconds)

    def spawn(self, *words, program="aurora", **options):
        """A client in the background, which ends with the test."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        client = self.enterContext(subprocess.Popen([f"{self.c.build}/{program}", *words], env=self.client_env(),
                                                    **{**pipes, "start_new_session": True, **options}))
        self.addCleanup(client.kill)
        return client
