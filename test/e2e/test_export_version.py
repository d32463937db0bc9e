"""exportJobVersion: a job file with the update settings that the job was deployed with."""
import json
import unittest

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora

SETTINGS = [
    {"batch": 2, "canary": 1, "watch": "2s", "retries": 1, "failures": 2, "rollback": False,
     "progress_deadline": "600s"},
    {"batch": [1, 2], "pause_after_batch": True},
    {"batch": 3, "pause_after_batch": True},
    {"batch": 2, "wait_for_batch": True, "pulse": "30s"},
]


def key(name):
    return {"role": "www", "environment": "prod", "name": name}


class ExportVersionTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(simulate=True, flags=["-thermos_executor_path=/bin/true"]))

    def result(self, method, **args):
        response = self.c.rpc(method, **args)
        self.assertEqual(response["responseCode"], "OK", response)
        return next(iter(response["result"].values()))

    def deploy(self, name, **fields):
        self.result("applyJob", job=f"www/prod/{name}", **{"command": "sim:kill=0", "cpus": 0.01, "ram": 8} | fields)

    def export(self, name, **args):
        return json.loads(self.result("exportJobVersion", job=key(name), **args)["file"])

    def client_export(self, name, *options):
        done = run_aurora("job", "export", *options, f"www/prod/{name}", env=client_env(self.c.scheduler.http_port))
        return json.loads(done.stdout), done.stderr

    def settle(self, name):
        def is_settled():
            status = self.result("getJobStatus", job=key(name))
            return "updateId" not in status and status["reasonCode"] == "AVAILABLE"
        wait_until(is_settled, 60, what=f"{name} is available")

    def test_settings_are_exported_as_they_were_written(self):
        for i, update in enumerate([*SETTINGS, None]):
            self.deploy(f"job{i}", update=update)
            self.assertEqual(self.export(f"job{i}").get("update"), update)
            for name in f"job{i}", f"job{i}/0":
                file, warnings = self.client_export(name)
                self.assertEqual(file, self.export(f"job{i}"))
                self.assertRegex(warnings, r"^.*an update from this file pauses .*\n$" if update else "^$")
            file.pop("update", None)
            self.assertEqual(self.client_export(f"job{i}", "--no-settings"), (file, ""))
            self.assertEqual("--settings" in self.client_export(f"job{i}", "--json")[1], bool(update))
            self.assertNotIn("update", json.loads(self.result("exportJob", job=key(f"job{i}"))["file"]))

    def test_settings_outlast_a_stop_scaling_and_a_revert(self):
        first, second = {"canary": 1, "watch": "0s"}, {"batch": 4, "watch": "0s"}
        self.deploy("web", instances=2, update=first)
        self.deploy("web", instances=2, env={"V": "2"}, update=second)
        self.settle("web")
        self.assertEqual(self.c.rpc("stopJob", job=key("web"))["responseCode"], "OK")
        self.c.wait_statuses([], jobName="web", statuses=["RUNNING", "KILLING"])
        self.assertEqual(self.c.rpc("scaleJob", job=key("web"), instances=3)["responseCode"], "OK")
        now, old = self.export("web"), self.export("web", version=1)
        self.assertEqual((now["instances"], now["env"], now["update"]), (3, {"V": "2"}, second))
        self.assertEqual((old["instances"], old.get("env"), old["update"]), (2, None, first))

        self.result("revertJob", job=key("web"), version=1)
        self.settle("web")
        self.assertEqual(self.export("web"), old)
        for version in (-1, 4):
            self.assertIn(f"(got {version})", str(self.c.rpc("exportJobVersion", job=key("web"), version=version)))

    def test_the_plan_counts_canaries_only_if_the_update_would_pause(self):
        self.deploy("plan", instances=3, update={"canary": 2})
        self.settle("plan")
        file = self.export("plan")
        changed = file | {"env": {"V": "2"}}
        cases = [(changed, 2), (changed | {"update": {"canary": 3}}, None), (file | {"instances": 9}, None)]
        for job, canaries in cases:
            self.assertEqual(self.result("planJob", **job).get("canaries"), canaries, job)

    def test_the_long_format_has_settings_and_warns_of_the_rest(self):
        self.deploy("thermos", command=None, executor={"name": "AuroraExecutor", "data": {}},
                    update={"batch": 2, "watch": "3s", "canary": 1})
        response = self.c.rpc("exportJobVersion", job=key("thermos"))
        self.assertIn("canary", str(response["details"]))
        file = json.loads(response["result"]["exportJobResult"]["file"])
        self.assertEqual(self.result("planJob", **file)["action"], "NONE")
        self.assertEqual(self.client_export("thermos")[0], file["description"])
        self.assertEqual(self.client_export("thermos", "--settings")[0], file)
        file["description"]["taskConfig"]["priority"] = 1
        settings = self.result("planJob", **file)["settings"]
        self.assertEqual((settings["updateGroupSize"], settings["minWaitInInstanceRunningMs"]), (2, 3000))


if __name__ == "__main__":
    unittest.main()
