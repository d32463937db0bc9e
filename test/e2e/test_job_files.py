"""planJob, applyJob and exportJob, and the validation that all ways of submitting a job share."""
import glob
import json
import os
import random
import unittest

import jsonschema
import random_jobs
from cluster import Cluster, wait_until
from command_line import run_aurora
from schedules import NOT_DUE
from tree import ROOT

SEED = int(os.environ.get("SEED", "1"))
AGENT = "cpus:4;mem:4096;disk:4096;ports:[31000-31099]"


def key_of(path):
    return dict(zip(("role", "environment", "name"), path.split("/"), strict=True))


def messages(response):
    return "\n".join(detail["message"] for detail in response["details"])


def result(response):
    assert response["responseCode"] == "OK", response
    return next(iter(response["result"].values()))


def changes(plan):
    return {f["field"]: (f.get("before"), f.get("after"))
            for diff in plan["diffs"] for f in diff["fields"] if f.get("before") != f.get("after")}


def run_client(build, url, job, *args):
    env = dict(os.environ, AURORA_CONFIG_ROOT="/nowhere", HOME="/nowhere", AURORA_URL=url)
    return run_aurora(*args, "-", env=env, job=job, build=build)


class Case(unittest.TestCase):
    def start(self, *flags, agents=2):
        self.c = self.enterContext(Cluster(agents=agents, simulate=True, agent_resources=AGENT, flags=flags,
                                           master_flags=["--agent-hostname=h%d"]))
        self.url = f"http://127.0.0.1:{self.c.scheduler.http_port}"
        wait_until(lambda: self.c.scheduler.var("outstanding_offers") == agents, 60)

    def post(self, method, job, headers=None):
        body = job if isinstance(job, bytes) else json.dumps(job).encode()
        return json.loads(self.c.scheduler.request("POST", f"/api/v1/{method}", body, headers)[2])

    def plan(self, job):
        return result(self.post("planJob", job))

    def apply(self, job):
        return result(self.post("applyJob", job))

    def export(self, path):
        return json.loads(result(self.c.rpc("exportJob", job=key_of(path)))["file"])

    def set_quota(self, cpus):
        resources = [{"numCpus": cpus}, {"ramMb": 10**7}, {"diskMb": 10**7}]
        self.c.rpc("setQuota", ownerRole="www", quota={"resources": resources})

    def assert_rejected(self, job, reason):
        """Plan and apply agree on why."""
        self.assertIn(reason, rejection := self.plan(job)["rejection"])
        self.assertEqual(rejection, messages(self.post("applyJob", job)))

    def restart_with(self, *flags):
        self.c.scheduler.stop()
        self.c.scheduler.argv += flags
        self.c.scheduler.start()


WEB = {"job": "www/prod/web", "command": "v1", "instances": 2, "update": {"watch": 0, "batch": 9}}


class Deployments(Case):
    def test_life_of_a_service(self):
        self.start()
        self.assertEqual("CREATE", self.plan(WEB)["action"])
        self.assertEqual("CREATE", result(self.post("applyJob?dryRun", WEB))["action"])
        self.assertEqual([], self.c.tasks())
        self.assertEqual({"action": "CREATE", "key": key_of(WEB["job"])}, self.apply(WEB))
        self.c.wait_statuses(["RUNNING"] * 2)
        self.assertEqual("NONE", self.apply(WEB)["action"])

        second = WEB | {"command": "v2", "instances": 3}
        planned = self.post("planJob", second)
        self.assertEqual({"command": ("v1", "v2"), "instances": ("2", "3")}, changes(result(planned)))
        self.assertEqual([1, 2, 0, 0], [result(planned)[n] for n in ("added", "updated", "removed", "unchanged")])
        conditional = f"applyJob?revision={planned['revision']}"
        self.assertIn("id", result(self.post(conditional, second))["update"])
        wait_until(lambda: "rejection" not in self.plan(second), 60)
        self.assertEqual("JOB_UPDATING_ERROR", self.post(conditional, WEB)["responseCode"])

        running = self.export(WEB["job"])
        self.assertEqual(("v2", 3), (running["command"], running["instances"]))
        self.c.rpc("killTasks", job=key_of(WEB["job"]))
        self.c.wait_statuses(["KILLED"] * 5)
        self.assertEqual(running, self.export(WEB["job"]))

    def test_rejections(self):
        self.start()
        cron = {"job": "www/prod/cron", "command": "a", "cron": NOT_DUE}
        batch = {"job": "www/prod/batch", "command": "a", "service": False}
        self.assertEqual(["CREATE", "SCHEDULE", "CREATE"], [self.apply(job)["action"] for job in (WEB, cron, batch)])
        self.assert_rejected(cron | {"cron": None}, "Deschedule the job first")
        self.assert_rejected(cron | {"cron": "0 25 * * *"}, "cron schedule")
        self.assert_rejected(WEB | {"cron": "0 3 * * *"}, "is not a cron job")
        self.assert_rejected(batch | {"command": "b"}, "only services can be updated")

        self.apply(WEB | {"command": "v2", "update": {"pulse": "1m"}})
        self.assert_rejected(WEB, "currently updating")

        self.restart_with("-enable_job_creation=false", "-enable_job_updates=false")
        self.assert_rejected(WEB | {"job": "www/prod/new"}, "-enable_job_creation")
        self.assert_rejected(WEB | {"command": "v3"}, "-enable_job_updates")

    def test_a_cron_schedule_is_compared_as_it_is_stored(self):
        self.start()
        job = WEB | {"cron": "@yearly"}
        self.apply(job)
        self.assertEqual("", run_client(os.environ["BUILD"], self.url, job, "job", "diff").stdout)
        self.assertEqual({"cron": ("0 0 1 1 *", "0 0 * * *")}, changes(self.plan(job | {"cron": "@daily"})))

    def test_quota(self):
        self.start()
        self.set_quota(3)
        job = WEB | {"tier": "preferred", "cpus": 1}
        self.apply(job)
        plan = self.plan(job | {"cpus": 1.5})
        self.assertEqual({"quota": 3, "before": 2, "after": 3},
                         {name: amount["resources"][0]["numCpus"] for name, amount in plan["quota"].items()})
        self.assertNotIn("rejection", plan)
        self.assert_rejected(job | {"instances": 4}, "CPU quota exceeded by 1.00")

    def test_placement_is_what_then_happens(self):
        self.start()
        limited = WEB | {"instances": 10, "cpus": 3, "where": {"per host": 1}}
        expected = {"needed": 10, "placeable": 2, "obstacles": [{"reason": "Limit not satisfied: host", "agents": 2}]}
        self.assertEqual(expected, self.plan(limited)["placement"])
        self.apply(limited)
        self.c.wait_statuses(["PENDING"] * 8 + ["RUNNING"] * 2)
        self.assertEqual(expected | {"needed": 8, "placeable": 0}, self.plan(limited)["placement"])

        # An update can use what the old instances free. Another job cannot.
        wait_until(lambda: self.plan(limited | {"cpus": 4})["placement"] == expected, 60)
        other = WEB | {"job": "www/prod/other", "instances": 5, "cpus": 0.5}
        self.assertEqual({"needed": 5, "placeable": 4, "obstacles": [{"reason": "Insufficient: CPU", "agents": 2}]},
                         self.plan(other)["placement"])
        self.apply(other)
        self.c.wait_statuses(["PENDING"] + ["RUNNING"] * 4, jobName="other")

    def test_responses_that_take_several_steps(self):
        self.start(agents=40)
        job = WEB | {"command": "{{unbound}}", "instances": 4000}
        planned = self.post("planJob", job)
        self.assertEqual(40 * 32, result(planned)["placement"]["placeable"])
        for _ in range(2):
            applied = self.post(f"applyJob?revision={planned['revision']}", job | {"cpus": 5}, {"Idempotency-Key": "k"})
            self.assertEqual("CREATE", result(applied)["action"])
            self.assertIn("is not bound", messages(applied))

    def test_bodies(self):
        self.start()
        text, limit = "// é\r\n" + json.dumps(WEB), 4 << 20
        expected = self.plan(WEB)["description"]
        for body in (text.encode("utf-16"), text.encode("utf-8-sig"), text.encode().ljust(limit), [WEB], expected,
                     {"jobs": [WEB]}, {"request": {"file": text}}, {"request": {"description": expected}}):
            self.assertEqual(expected, self.plan(body)["description"])

        other_task = expected | {"taskConfig": expected["taskConfig"] | {"job": key_of("other/prod/web")}}
        for body, reason in [(b"", "no job file"), (b'{\n"job": }', "line 2"), ({"command": "a"}, '"job" is required'),
                             (text.encode().ljust(limit + 1), f"at most {limit} bytes"), ([0] * 10**6, "too many"),
                             ([WEB, WEB], "exactly one job"), (WEB | {"job": "west/a/prod/b"}, "cluster west"),
                             ({"request": {"file": text, "description": expected}}, "cannot be combined"),
                             ({"request": {"description": other_task}}, "must equal the job's key"),
                             (WEB | {"docker": {"image": "a"}}, "not configured to allow the container type")]:
            response = self.post("applyJob", body)
            self.assertEqual("INVALID_REQUEST", response["responseCode"])
            self.assertIn(reason, messages(response))

    def test_update_options_reach_the_update(self):
        self.start()
        change = {"command": "v2", "update": {"progress_deadline": "10m"}}
        for name in ("www/prod/a", "www/prod/b"):
            self.apply(WEB | {"job": name})
        self.apply(WEB | change | {"job": "www/prod/a"})
        run_client(os.environ["BUILD"], self.url, WEB | change | {"job": "www/prod/b"}, "update", "start")
        updates = result(self.c.rpc("getJobUpdateSummaries", jobUpdateQuery={}))["updateSummaries"]
        option = {"key": "aurora.progress_deadline_ms", "value": "600000"}
        self.assertEqual([True, True], [option in update["metadata"] for update in updates])


class Validation(Case):
    def test_every_way_in(self):
        self.start()
        valid = self.plan(WEB)["description"]
        ports = valid["taskConfig"]["resources"] + [{"namedPort": "a-b"}, {"namedPort": "a_b"}]
        for fields, code, text in [
            ({"metadata": [{"key": "aurora.placement", "value": "SPREAD_RACK"}]}, "OK", "must be one of FIRST_FIT"),
            ({"metadata": [{"key": "aurora.placment", "value": "PACK"}]}, "OK", "is not an option"),
            ({"constraints": [{"name": "rack"}]}, "OK", "neither values nor a limit"),
            ({"executorConfig": {"name": "CommandExecutor", "data": '{"comand": "a"}'}}, "INVALID_REQUEST", "comand"),
            ({"resources": ports}, "INVALID_REQUEST", "PORT_a_b"),
            ({"job": key_of("www/nowhere/web")}, "INVALID_REQUEST", "environment nowhere"),
        ]:
            task = valid["taskConfig"] | fields
            job = valid | {"key": task["job"], "taskConfig": task}
            cron = job | {"cronSchedule": "0 3 * * *", "taskConfig": task | {"isService": False}}
            update = {"request": {"taskConfig": task, "instanceCount": 1, "settings": {"updateGroupSize": 1}}}
            calls = dict.fromkeys(["createJob", "populateJobConfig", "planJob", "applyJob"], {"description": job})
            calls |= {"scheduleCronJob": {"description": cron}, "startJobUpdate": update, "getJobUpdateDiff": update}
            for method, args in calls.items():
                response = self.post(f"{method}?dryRun", args)
                self.assertEqual((code, 1), (response["responseCode"], messages(response).count(text)), response)

        for verb in ("inspect", "create"):
            printed = run_client(os.environ["BUILD"], self.url, WEB | {"metadata": {"aurora.x": 1}}, "job", verb).stderr
            self.assertRegex(printed, 'warning: .*metadata "aurora.x" is not an option')

    def test_a_job_that_is_no_longer_valid_loads_but_does_not_grow(self):
        self.start()
        self.apply(WEB)
        self.c.wait_statuses(["RUNNING"] * 2)
        self.restart_with("-allowed_container_types=DOCKER")
        self.assertEqual(2, self.export(WEB["job"])["instances"])
        added = self.c.rpc("addInstances", key={"jobKey": key_of(WEB["job"]), "instanceId": 0}, count=1)
        self.assertIn("container type MESOS", messages(added))


class Properties(Case):
    def setUp(self):
        print(f"SEED={SEED}")
        self.rng = random.Random(SEED)
        with open(f"{ROOT}/docs/reference/job-file.schema.json", encoding="utf-8") as f:
            self.schema = jsonschema.Draft7Validator(json.load(f))

    def test_export_and_key_order_change_nothing(self):
        self.start(*random_jobs.FLAGS)
        self.set_quota(1000)
        for i in range(150):
            job = random_jobs.any_job(self.rng, f"www/prod/j{i}")
            self.apply(job)
            exported = self.export(job["job"])
            for same in (exported, random_jobs.shuffled(self.rng, job)):
                self.schema.validate(same)
                self.assertEqual("NONE", self.apply(same)["action"], (job, same))
            self.assertEqual({"contact"}, set(changes(self.plan(exported | {"contact": "other"}))))

    def test_scaling_with_reordered_executor_data_restarts_nothing(self):
        self.start()
        job = self.plan(WEB | {"env": {"A": "1", "B": "2"}})["description"]
        del job["owner"], job["taskConfig"]["owner"]
        self.c.rpc("createJob", description=job)
        self.c.wait_statuses(["RUNNING"] * 2)
        larger = WEB | {"env": {"B": "2", "A": "1"}, "instances": 3}
        run_client(os.environ["BUILD"], self.url, larger, "update", "start", "--wait")
        self.c.wait_statuses(["RUNNING"] * 3)
        self.assertEqual(1, len(result(self.c.rpc("getConfigSummary", job=job["key"]))["summary"]["groups"]))

    def test_schema(self):
        self.schema.check_schema(self.schema.schema)
        for path in glob.glob(f"{ROOT}/test/fuzz/corpus/job_file/*.json"):
            with open(path, encoding="utf-8") as f:
                self.schema.validate(json.load(f))
        for wrong in ({"rma": 1}, {"health": {"pth": "/"}}, {"instances": "many"}, {"stop": 86401}, {"overlap": "run"}):
            self.assertFalse(self.schema.is_valid(WEB | wrong), wrong)


if __name__ == "__main__":
    unittest.main()
