"""What tokens reach of running tasks: secrets of one environment, files, and commands."""

import subprocess
import unittest

from cluster import wait_until
from command_line import client_env
from secured import DEADLINE_S, write
from test_tokens import TokenCase


class TasksTest(TokenCase):
    def test_secrets_of_one_environment(self):
        c = self.prepare(simulate=False)
        c.scheduler.argv.append(f"-secrets_dir={self.home}")
        write(self.home, "www-data@db", "of-the-role")
        c.start()
        staging, prod = (self.create(f"--deploy www-data/{name} {name}") for name in ("staging", "prod"))
        self.aurora("secret set --environment prod www-data/db", prod, input="of-prod")
        self.aurora("secret set --environment staging www-data/own", staging, input="a")
        for line in ("set www-data/db", "set --environment prod www-data/db", "delete --environment prod www-data/db",
                     "list www-data", "list --environment prod www-data"):
            self.assertIn("lacks the grant", self.aurora(f"secret {line}", staging, input="a", status=10).stderr)
        for wrong in ("''", "production"):
            self.aurora(f"secret set --environment {wrong} www-data/db", input="a", status=10)
        listed = self.aurora("secret list --environment staging www-data", staging).stdout.splitlines()
        self.assertEqual([row.split()[0] for row in listed], ["SECRET", "www-data/staging/own"])

        shows = {"service": False, "command": "echo $DB $(cat file)", "secrets": {"DB": "db"},
                 "files": {"file": {"template": True, "text": "%secret:db%"}}}
        for name, token, value in (("prod", prod, "of-prod"), ("staging", staging, "of-the-role")):
            self.assertIn(f"{value} {value}", self.aurora(f"job run www-data/{name}/a -", token, job=shows).stdout)
            self.aurora(f"job forget www-data/{name}/a")  # the other token may have no command beside it

    def test_data_and_commands(self):
        self.prepare("-mesos_role=aurora", "-enable_task_exec", simulate=False).start()
        reader, deployer, shell = (self.create(f"--{grant} www-data {grant}") for grant in ("read", "deploy", "exec"))
        command = "mkdir -p data; echo rows >data/table; ln -s data/table link; echo ready; exec sleep 999"
        self.aurora("secret set www-data/db", deployer, input="a")
        for name, more in (("plain", {}), ("keyed", {"secrets": {"A": "db"}}), ("db", {"data": {"size": "8 MB"}})):
            key = f"www-data/prod/{name}"
            self.aurora(f"job create --wait-until RUNNING {key} -", deployer, job={"command": command, **more})
            wait_until(lambda key=key: "ready" in self.aurora(f"task logs {key}/0", reader, status=None).stdout)
            task = self.c.tasks(jobName=name)[0]["assignedTask"]["taskId"]
            for page in ("output?file=data/table", "download?file=./data/table", "output?file=link", "files?path=data"):
                self.assertEqual(self.ask(reader, f"/api/v1/{page}&task={task}")[0], 403 if more else 200, page)
                self.assertNotEqual(self.ask(deployer, f"/api/v1/{page}&task={task}")[0], 403, page)

        self.assertIn("lacks the grant --exec", self.aurora(f"task exec {key}/0 true", deployer, status=30).stderr)
        argv = [f"{self.c.build}/aurora", "task", "exec", f"{key}/0", "sh", "-c", "echo in; sleep 999"]
        env = client_env(self.c.scheduler.http_port, AURORA_TOKEN=shell)
        session = self.enterContext(subprocess.Popen(argv, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE))
        self.addCleanup(session.kill)
        self.assertEqual(session.stdout.readline(), b"in\n")
        self.aurora("token revoke exec")
        self.assertNotEqual(session.wait(DEADLINE_S), 0)


if __name__ == "__main__":
    unittest.main()
