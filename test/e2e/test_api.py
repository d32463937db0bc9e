"""/api/v1 as other programs use it: GET with a query, the HTTP status, and the description for code generators."""
import json
import os
import unittest

import jsonschema

from cluster import Cluster
from schedules import NOT_DUE

OPENAPI_SCHEMA = "/usr/share/openapi-specification/schemas/v3.0/schema.json"
HELLO = os.path.join(os.path.dirname(__file__), "../../docs/examples/hello.json")


class ApiTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(simulate=True)
        cls.cluster.__enter__()
        with open(HELLO, encoding="utf-8") as f:
            cls.hello = json.load(f)
        answer = cls.cluster.rpc("createJob", **cls.hello)
        assert answer["responseCode"] == "OK", answer
        cls.cluster.wait_statuses(["RUNNING"])

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)

    def ask(self, method, path, body=None, **headers):
        """The status, the headers and the Response."""
        status, got, text = self.cluster.scheduler.request(method, f"/api/v1/{path}", body, headers)
        return status, got, json.loads(text)

    def test_get(self):
        status, _, answer = self.ask("GET", "getTasksStatus?role=www-data&jobName=hello&statuses=RUNNING&statuses=PENDING")
        self.assertEqual((status, len(answer["result"]["scheduleStatusResult"]["tasks"])), (200, 1))
        status, _, answer = self.ask("GET", "getConfigSummary?job=www-data/prod/hello")
        self.assertEqual((status, len(answer["result"]["configSummaryResult"]["summary"]["groups"])), (200, 1))
        for query, text in (("rol=x", "Parameter rol is unknown"), ("statuses=RUNING", "query.statuses[0]: unknown name"),
                            ("limit=many", "query.limit: not an integer")):
            status, _, answer = self.ask("GET", f"getTasksStatus?{query}")
            self.assertEqual((status, answer["responseCode"]), (400, "INVALID_REQUEST"))
            self.assertIn(text, answer["details"][0]["message"])
        status, headers, _ = self.cluster.scheduler.request("GET", "/api/v1/killTasks?job=www-data/prod/hello")
        self.assertEqual((status, headers["Allow"]), (405, "POST, OPTIONS"))

    def test_a_job_key_may_be_a_string(self):
        def ask(method, **args):
            status, _, answer = self.ask("POST", method, json.dumps(args))
            return status, json.dumps(answer)

        key = "www-data/prod/hello"
        self.assertEqual(ask("getConfigSummary", job=key), ask("getConfigSummary", job=self.hello["description"]["key"]))
        self.assertIn("nor ROLE/ENVIRONMENT/NAME", ask("killTasks", job="hello")[1])
        for bad in ("", "www-data/prod", "//", f"local/{key}", f"{key}/0", f"{key}\0", "www-data/*/*"):
            self.assertEqual(ask("killTasks", job=bad)[0], 400, bad)
        self.assertIn("taskId", ask("getTasksStatus", query={"jobKeys": [key], "statuses": ["RUNNING"]})[1])

    def test_status_follows_from_the_response_code(self):
        for method, args, want in (("createJob", self.hello, (400, "INVALID_REQUEST")), ("getTierConfigs", {}, (200, "OK")),
                                   ("descheduleCronJob", {"job": {"role": "a", "environment": "prod", "name": "b"}}, (200, "OK")),
                                   ("createJob", {}, (400, "INVALID_REQUEST")),
                                   ("startJobUpdate", {}, (400, "INVALID_REQUEST")),
                                   ("getQuota", {"ownerRole": " "}, (400, "INVALID_REQUEST"))):
            status, _, answer = self.ask("POST", method, json.dumps(args))
            self.assertEqual((status, answer["responseCode"]), want, answer)
        status = self.cluster.scheduler.request("POST", "/apibeta/createJob", json.dumps(self.hello))[0]
        self.assertEqual(status, 200)

    def test_missing_arguments(self):
        need_none = {"getLogin", "getJobSummary", "getJobs", "getClusterStatus", "listVolumes", "listSecrets",
                     "listRoutes", "listApplications", "getEdgeCertificates", "getJobUsageHistory"}
        take_job_files = {"planJob", "applyJob"}
        methods = json.loads(self.cluster.scheduler.request("GET", "/api/v1")[2])
        cases = [(m["name"], {}, m["arguments"][0]) for m in methods if m["arguments"] and m["name"] not in need_none | take_job_files]
        self.assertGreater(len(cases), 40)
        job = self.hello["description"]["key"]
        cases += [("restartShards", {"job": job}, "shardIds"), ("setQuota", {"ownerRole": "a"}, "quota"),
                  ("forceTaskState", {"taskId": "a"}, "status"), ("killTasks", {"job": {"role": "a"}}, "job.environment"),
                  ("pauseJobUpdate", {"key": {"job": job}}, "key.id"), ("addInstances", {"key": {}, "count": 1}, "key.jobKey")]
        for method, args, name in cases:
            with self.subTest(method=method, args=args):
                status, _, answer = self.ask("POST", method, json.dumps(args))
                self.assertEqual((status, answer["responseCode"]), (400, "INVALID_REQUEST"))
                self.assertIn(name, answer["details"][0]["message"])
        for method in need_none:
            self.assertEqual(self.ask("POST", method, "{}")[0], 200)
        self.assertEqual(json.loads(self.cluster.scheduler.request("POST", "/apibeta/killTasks", "{}")[2])["responseCode"], "ERROR")

    def test_only_the_calls_of_machines_ignore_unknown_fields(self):
        later = {"later": {"list": [1, "two", None]}}
        edge = {"name": "e", "httpPort": 80, "httpsPort": 443, **later}
        of_machines = {
            "getEdgeState": {"request": {"edge": edge, "leaves": True, **later}},
            "getEdgeCertificates": {},
            "reportTraffic": {"report": {"jobs": [{"job": "www/prod/web", "figures": {"requests": 1, **later}}], "tasks": []}},
            "getAddressState": {"request": {"machine": {"name": "m", **later}, **later}}}
        for method, args in of_machines.items():
            with self.subTest(method):
                status, _, answer = self.ask("POST", method, json.dumps(args | later))
                self.assertEqual(status, 200, answer)
        status, _, answer = self.ask("POST", "getEdgeState", json.dumps({"request": {"edge": edge, "waitMs": "soon"}}))
        self.assertEqual(status, 400)
        self.assertIn("waitMs", answer["details"][0]["message"])

        # Those that take a file have their own reader.
        methods = {m["name"] for m in json.loads(self.cluster.scheduler.request("GET", "/api/v1")[2])}
        for method in methods - of_machines.keys() - {"planJob", "applyJob", "planRelease", "startRelease"}:
            with self.subTest(method):
                status, _, answer = self.ask("POST", method, json.dumps(later))
                self.assertEqual(status, 400, answer)
                self.assertRegex(answer["details"][0]["message"], "later.*unknown field")

    def test_safe_changes(self):
        kill = json.dumps({"job": self.hello["description"]["key"]})
        status, _, answer = self.ask("POST", "killTasks?dryRun", kill)
        self.assertEqual((status, answer["details"]), (200, [{"message": "Dry run: this would kill 1 task."}]))
        status, _, answer = self.ask("POST", "killTasks?dryrun", kill)
        self.assertEqual((status, answer["details"]), (400, [{"message": "Parameter dryrun is unknown."}]))
        _, _, answer = self.ask("GET", "getConfigSummary?job=www-data/prod/hello")
        status, _, answer = self.ask("POST", f"killTasks?dryRun&revision={answer['revision']}", kill)
        self.assertEqual(status, 200)
        status, _, answer = self.ask("POST", "killTasks?revision=0123456789abcdef", kill)
        self.assertEqual((status, answer["responseCode"]), (409, "JOB_UPDATING_ERROR"))
        self.assertEqual(self.ask("POST", "performBackup?dryRun")[2]["details"], [{"message": "Dry run: nothing has been done."}])

    def test_the_message_of_a_revert(self):
        for command in ("true", "false"):
            self.cluster.rpc("applyJob", job="other/prod/nightly", command=command, cron=NOT_DUE)
        key = {"role": "other", "environment": "prod", "name": "nightly"}
        self.addCleanup(self.cluster.rpc, "descheduleCronJob", job=key)
        self.assertIn("(got 1025)", str(self.cluster.rpc("revertJob", job=key, message="é" * 1025)))
        self.assertEqual(self.cluster.rpc("revertJob", job=key, message="é" * 1024)["responseCode"], "OK")

    def test_a_lost_answer(self):
        job = {"role": "www-data", "environment": "prod", "name": "lost"}
        config = dict(self.hello["description"]["taskConfig"], job=job)
        args = json.dumps({"description": dict(self.hello["description"], key=job, taskConfig=config)})
        key = {"Idempotency-Key": "7d0f"}
        self.assertEqual(self.ask("POST", "createJob", args, **key)[0], 200)
        self.assertEqual(self.ask("POST", "snapshot")[0], 200)  # the log before it is gone
        self.cluster.scheduler.kill9()
        self.cluster.scheduler.start()
        self.assertEqual(self.ask("POST", "createJob", args, **key)[0], 200)
        self.assertEqual(self.ask("POST", "createJob", args)[0], 400)  # it exists
        status, _, answer = self.ask("POST", "killTasks", json.dumps({"job": job}), **key)
        self.assertEqual((status, answer["details"][0]["message"]), (400, "The Idempotency-Key belongs to another request."))

    def test_openapi(self):
        document = json.loads(self.cluster.scheduler.get("/api/v1/openapi.json"))
        with open(OPENAPI_SCHEMA, encoding="utf-8") as f:
            jsonschema.Draft4Validator(json.load(f)).validate(document)
        methods = json.loads(self.cluster.scheduler.get("/api/v1"))
        self.assertEqual({path for path, verbs in document["paths"].items() if "post" in verbs},
                         {"/api/v1/exec", "/api/v1/exec/input", "/api/v1/transfer",
                          *(f"/api/v1/{m['name']}" for m in methods)})
        for m in methods:
            self.assertEqual("get" in document["paths"][f"/api/v1/{m['name']}"], not m["writes"])
        # What is sent and answered is as described.
        body = document["paths"]["/api/v1/createJob"]["post"]["requestBody"]["content"]["application/json"]["schema"]
        validator = jsonschema.Draft4Validator(dict(body, components=document["components"]))
        validator.validate(self.hello)
        self.assertFalse(validator.is_valid({"description": {"instanceCount": "many"}}))
        validator = jsonschema.Draft4Validator(dict(document["components"]["schemas"]["Response"], components=document["components"]))
        for path in ("getTasksStatus", "getQuota?ownerRole=www-data", "getTierConfigs", "getJobs"):
            validator.validate(self.ask("GET", path)[2])


if __name__ == "__main__":
    unittest.main()
