"""A consent covers the plan that was shown, and no other."""
import argparse
import json
import os
import pty
import select
import subprocess
import sys
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from schedules import NOT_DUE
from secured import write
from tree import ROOT

sys.path.insert(0, f"{ROOT}/admin")
from setup.base import client, machine  # noqa: E402
from setup.cluster import remove_agent  # noqa: E402

TIER = "ci"

DEADLINE_S = 60
SMALL = {"command": "exec sleep 999", "cpus": 0.01, "ram": 16, "disk": 8}
QUICK = {"update": {"watch": "0s"}}
CHANGED = "the plan is no longer the one that was shown"
DRAIN = {"hosts": {"hostNames": ["node"]}, "timeoutSecs": 60,
         "defaultSlaPolicy": {"percentageSlaPolicy": {"percentage": 95, "durationSecs": 1}}}


def key(name: str) -> dict[str, str]:
    return {"role": "www", "environment": "prod", "name": name}


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(Cluster(start=False,
                                           master_flags=["--agent-hostname=node", "--allocation-interval=100ms"]))
        self.c.scheduler.argv.append(f"-secrets_key_file={write(self.c.dir, 'key', 'A' * 43 + '=')}")
        self.c.start()
        self.env = client_env(self.c.scheduler.http_port, AURORA_CLIENT_SPEED="10")
        wait_until(lambda: "node" in self.aurora("agent list"), DEADLINE_S)

    def aurora(self, line: str, status: int = 0) -> str:
        return str(run_aurora(*line.split(), env=self.env, status=status, stderr=subprocess.STDOUT).stdout)

    def succeed(self, method: str, **args: object) -> Any:
        response = self.c.rpc(method, **args)
        self.assertEqual(response["responseCode"], "OK", response)
        return response

    def running(self, name: str) -> set[str]:
        return {t["assignedTask"]["taskId"] for t in self.c.tasks(jobName=name, statuses=["RUNNING"])}

    def wait_running(self, name: str, n: int = 1) -> None:
        wait_until(lambda: len(self.running(name)) == n, DEADLINE_S, what=f"{n} of {name} run")

    def run_batch(self, name: str) -> None:
        self.succeed("applyJob", job=f"www/prod/{name}", service=False, one_off=True, **SMALL)
        self.wait_running(name)

    def mode(self) -> str:
        return str(json.loads(self.aurora("agent list --json"))[0]["mode"])

    def request(self, build: int, migration: str = "true") -> dict[str, str]:
        jobs = [{**SMALL, "job": "www/prod/migrate", "service": False, "command": migration},
                {**SMALL, **QUICK, "job": "www/prod/site", "env": {"BUILD": str(build)}}]
        return {"file": json.dumps({"application": "www/prod/store", "jobs": jobs})}

    def application(self) -> Any:
        return self.succeed("getApplication", application=key("store"))["result"]["application"]

    def release(self, build: int) -> None:
        self.succeed("startRelease", request=self.request(build))
        wait_until(lambda: "activeRelease" not in self.application(), DEADLINE_S, pause=0.2)

    def begin_migration(self, build: int) -> None:
        self.succeed("startRelease", request=self.request(build, "exec sleep 999"))
        self.wait_running("migrate")


class StalePlanTest(Case):
    def consent(self, method: str, args: dict[str, Any]) -> str:
        return str(self.succeed(f"{method}?dryRun", **args)["plan"]["consent"])

    def assert_refused_after(self, change: Callable[[], object], calls: dict[str, dict[str, Any]]) -> None:
        """Each call is refused with its earlier consent, and changes no task. Its dry run accepts the present one."""
        earlier = {method: self.consent(method, args) for method, args in calls.items()}
        change()
        for method, args in calls.items():
            with self.subTest(method):
                tasks = self.c.tasks()
                response = self.c.rpc(f"{method}?consent={earlier[method]}", **args)
                self.assertEqual(response["responseCode"], "INVALID_REQUEST", response)
                self.assertIn(CHANGED, str(response["details"]))
                self.assertEqual(self.c.tasks(), tasks)
                self.succeed(f"{method}?dryRun&consent={self.consent(method, args)}", **args)

    def test_jobs(self) -> None:
        self.succeed("applyJob", job="www/prod/web", instances=2, **SMALL, **QUICK)
        self.succeed("applyJob", job="www/prod/report", cron=NOT_DUE, **SMALL)
        self.wait_running("web", 2)

        def change() -> None:
            self.succeed("scaleJob", job=key("web"), instances=3)
            self.succeed("startCronJob", job=key("report"))
            self.wait_running("web", 3)
            self.wait_running("report")

        web = {"job": key("web")}
        self.assert_refused_after(change, {"killTasks": web, "stopJob": web, "restartJob": web,
                                           "scaleJob": {**web, "instances": 1}, "slaDrainHosts": DRAIN,
                                           "startCronJob": {"job": key("report")}})
        self.assertEqual(self.mode(), "NONE")
        self.assertIn("This kills 3 instances (0-2).", self.aurora("job killall --dry-run www/prod/web"))
        self.assertIn("This restarts instance 1.", self.aurora("job restart --dry-run www/prod/web/1"))
        self.assertIn("This stops 2 instances (1-2).", self.aurora("job scale --dry-run www/prod/web 1"))
        self.assertEqual(len(self.running("web")), 3)
        self.assertIn("has no plan", str(self.c.rpc("forgetJob?consent=0", **web)))

    def test_secrets(self) -> None:
        self.succeed("setSecret", role="www", name="old", value="x")

        def change() -> None:
            self.succeed("setSecret", role="www", name="new", value="theirs")
            self.succeed("applyJob", job="www/prod/web", secrets={"A": "old"}, **SMALL)
            self.wait_running("web")

        self.assert_refused_after(change, {"setSecret": {"role": "www", "name": "new", "value": "mine"},
                                           "deleteSecret": {"role": "www", "name": "old", "force": True}})
        self.assertIn("new tasks of www/prod/web stay pending", self.aurora("secret delete --dry-run --force www/old"))
        self.assertRegex(self.aurora("secret list www"), r"(?s)new.*old")

    def test_releases(self) -> None:
        self.release(1)
        self.release(2)
        store = {"application": key("store")}
        self.assert_refused_after(lambda: self.begin_migration(3), {"revertApplication": {**store, "number": 1},
                                                                    "startRelease": {"request": self.request(4)}})
        self.assert_refused_after(lambda: self.succeed("startRelease", request=self.request(4)),
                                  {"abortRelease": store})

        for line in "app abort www/prod/store", "app revert --to 1 www/prod/store":
            self.assertRegex(self.aurora(line, status=4), r"(?s)batch job www/prod/migrate is killed.*--yes agrees")
        self.assertEqual(self.application()["activeRelease"], 3)
        self.aurora("app abort --yes www/prod/store")
        self.wait_running("migrate", 0)

    def test_a_harm_that_appears_during_the_question(self) -> None:
        self.run_batch("first")
        terminal, end = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, end)
        drain = self.enterContext(subprocess.Popen([f"{self.c.build}/aurora", "agent", "drain", "node"], env=self.env,
                                                   stdin=end, stderr=end))
        self.addCleanup(drain.kill)
        shown = bytearray()

        def shows(text: str) -> bool:
            if select.select([terminal], [], [], 0)[0]:
                shown.extend(os.read(terminal, 4096))
            return text.encode() in shown

        wait_until(lambda: shows("Go ahead?"), DEADLINE_S)
        self.assertIn(b"www/prod/first/0 is killed", shown)
        self.run_batch("second")
        os.write(terminal, b"y\n")
        wait_until(lambda: shows(CHANGED), DEADLINE_S)
        self.assertNotEqual(drain.wait(DEADLINE_S), 0)
        self.assertEqual((self.mode(), len(self.running("first")), len(self.running("second"))), ("NONE", 1, 1))


class RemovalTest(Case):
    def drain(self, yes: bool) -> None:
        """The drain of `aurora-setup remove-agent`, with the client of this build, and without a terminal."""
        here = mock.Mock(command_line=lambda *argv: list(argv))
        options = argparse.Namespace(yes=yes, dead=False, even_if_blocked=False)
        env = {**self.env, "PATH": f"{self.c.build}:{os.environ['PATH']}"}
        with mock.patch.object(client, "AS_OPERATOR", '"$@" </dev/null'), mock.patch.dict(os.environ, env):
            remove_agent.drain(remove_agent.Removal(mock.Mock(here=here), here, "node", options))

    def test_a_removal_kills_a_batch_job_only_with_consent(self) -> None:
        self.run_batch("import")
        with self.assertRaises(machine.Failure):
            self.drain(yes=False)
        self.assertEqual((self.mode(), len(self.running("import"))), ("NONE", 1))
        self.drain(yes=True)
        self.assertEqual((self.mode(), len(self.running("import"))), ("DRAINED", 0))

    def test_a_removal_awaits_the_verdict_on_the_moved_instance(self) -> None:
        self.succeed("applyJob", job="www/prod/db", instances=2, where={"per host": 1}, **SMALL, **QUICK)
        self.wait_running("db")
        placed = self.c.tasks(jobName="db", statuses=["RUNNING"])[0]["assignedTask"]["instanceId"]
        removal = mock.Mock(call=lambda method, **args: self.succeed(method, **args)["result"])
        with mock.patch.object(remove_agent, "RETURN_S", 3):
            remove_agent.await_service(removal, key("db"), placed, "")
            with self.assertRaisesRegex(machine.Failure, f"Instance {1 - placed} "):
                remove_agent.await_service(removal, key("db"), 1 - placed, "")


if __name__ == "__main__":
    unittest.main()
