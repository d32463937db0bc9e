"""A request that is above a limit, or that does not say what its sender meant, is rejected and changes nothing."""
import json
import struct
import unittest

import thrift_api
from cluster import Cluster

ttypes, service = thrift_api.generate()
KEY = {"role": "www", "environment": "prod", "name": "job"}
TJSON_KEY = {"rec": {str(i): {"str": part} for i, part in enumerate(KEY.values(), 1)}}
INSTANCES = 100
I32, STRING, STRUCT, SET, LIST = 8, 11, 12, 14, 15


def job(data="sleep 1", **task):
    return {"key": KEY, "instanceCount": INSTANCES,
            "taskConfig": {"resources": [{"numCpus": 1000}, {"ramMb": 32}, {"diskMb": 32}],
                           "executorConfig": {"name": "CommandExecutor", "data": data}, **task}}


def tjson(method, arguments):
    return json.dumps([1, method, 1, 0, arguments], separators=(",", ":"))


def binary_kill(container, count):
    key = b"".join(struct.pack(">bhi", STRING, i, len(p)) + p.encode() for i, p in enumerate(KEY.values(), 1))
    return (struct.pack(">Ii9sibh", 0x80010001, 9, b"killTasks", 0, STRUCT, 4) + key + b"\0"
            + struct.pack(">bhbi", container, 5, I32, count) + bytes(4 * count) + b"\0")


class RequestGuardsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(simulate=True)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.start()
        assert cls.cluster.rpc("createJob", description=job())["responseCode"] == "OK"

    def tearDown(self):
        self.assertEqual(len(self.cluster.tasks(statuses=["PENDING"])), INSTANCES)

    def post(self, path, body):
        headers = {"Content-Type": thrift_api.BINARY_TYPE} if isinstance(body, bytes) else {}
        return self.cluster.scheduler.request("POST", path, body, headers)[2].decode()

    def assert_rejected(self, message, method, /, **args):
        response = self.cluster.rpc(method, **args)
        self.assertEqual(response["responseCode"], "INVALID_REQUEST")
        self.assertIn(message, response["details"][0]["message"])

    def test_a_misspelt_dry_run_never_runs(self):
        calls = [("/api/v1/killTasks", json.dumps({"job": KEY})), ("/apibeta/killTasks", json.dumps({"job": KEY})),
                 ("/api", tjson("killTasks", {"4": TJSON_KEY})), ("/api", binary_kill(SET, 1))]
        for path, body in calls:
            for query in ("dryrun", "DRY_RUN=1", "dry-run", "dyrRun=1", "dry", "isDryRun", "a=1?dryRun", "dryRun%20",
                          "runDry"):
                self.assertIn("is unknown", self.post(f"{path}?{query}", body), (path, query))
            for query in ("dryRun", "dry%52un=1", "dryRun=false&dryRun"):
                self.assertIn("Dry run", self.post(f"{path}?{query}", body), (path, query))
            self.assertRegex(self.post(f"{path}?dryRun=%zz", body), "Dry run|invalid percent escape")
        self.assertIn("Dry run", self.post("/apibeta/killTasks?trace=1&dryRun", calls[1][1]))
        for path in ("/quitquitquit?dryRun", "/abortabortabort?dryrun", "/massfailure?dry_run"):
            self.assertIn("does not support dryRun", self.post(path, ""))

    def test_dry_run_among_the_arguments_never_runs(self):
        arguments = {"key": {"jobKey": KEY, "instanceId": 0}, "count": 1}
        for prefix in ("/api/v1", "/apibeta"):
            for member in ({"dryRun": True}, {"other": False, "dry_run": "yes"}):
                for body in (arguments | member, member | arguments):
                    self.assertRegex(self.post(f"{prefix}/addInstances", json.dumps(body)), "INVALID_REQUEST|ERROR")
        self.assertIn('"OK"', self.post("/apibeta/snapshot", '{"dryRun": false, "other": {"dryRun": true}}'))

    def test_a_misspelt_revision_never_runs(self):
        arguments = json.dumps({"job": KEY})
        for path, body in (("/api/v1/killTasks", arguments), ("/apibeta/killTasks", arguments),
                           ("/api", tjson("killTasks", {"4": TJSON_KEY})), ("/api", binary_kill(SET, 1))):
            for query in ("Revision=1", "revison=3", "rev=1", "ifRevision=1", "a=1?revision=1", "revision%20=1"):
                self.assertIn("is unknown", self.post(f"{path}?{query}", body), (path, query))
            self.assertRegex(self.post(f"{path}?revision=%zz", body), "malformed|invalid percent escape")
        self.assertIn("JOB_UPDATING_ERROR", self.post("/apibeta/killTasks?revision=1", arguments))
        self.assertIn("Dry run", self.post("/apibeta/killTasks?version=1&region=a&dryRun", arguments))
        body = json.dumps({"key": {"jobKey": KEY, "instanceId": 0}, "count": 1, "revision": "1"})
        self.assertIn("?revision in the URL", self.post("/apibeta/addInstances", body))

    def test_long_names_and_messages(self):
        name, rule = "x" * 256, ": must have at most 255 bytes (got 256)"
        self.assert_rejected("owner.user" + rule, "createJob", description=job() | {"owner": {"user": name}})
        quota = {"resources": [{"numCpus": 1}, {"ramMb": 1}, {"diskMb": 1}]}
        self.assert_rejected("ownerRole" + rule, "setQuota", ownerRole=name, quota=quota)
        self.assertEqual(self.cluster.rpc("setQuota", ownerRole=name[1:], quota=quota)["responseCode"], "OK")
        self.assert_rejected("message: must have at most 1024 characters (got 1025)", "pauseJobUpdate",
                             key={"job": KEY, "id": "a"}, message="x" * 1025)

    def test_a_field_of_the_wrong_type_is_not_skipped(self):
        a_list = {"lst": ["i32", 1, 0]}
        for body, message in (
                (binary_kill(LIST, 1), "instances: must have the type set (got list)"),
                (tjson("killTasks", {"4": TJSON_KEY, "5": a_list}), "instances: must have the type set (got list)"),
                (tjson("pruneTasks", {"1": {"rec": {"14": {"i32": 1}}}}), "query.role: must have the type string"),
                (tjson("deleteRecoveryTasks", {"1": {"rec": {"4": {"str": "a"}}}}), "query.taskIds: must have"),
                (tjson("startJobUpdate", {"1": {"rec": {"3": {"rec": {"7": a_list}}}}}), "updateOnlyTheseInstances: ")):
            self.assertIn(message, self.post("/api", body))
        for prefix in ("/api/v1", "/apibeta"):
            self.assertIn("not an array", self.post(f"{prefix}/killTasks", json.dumps({"job": KEY, "instances": 0})))
        self.assertIn("Dry run", self.post("/api?dryRun", tjson("killTasks", {"4": TJSON_KEY, "99": a_list})))

    def test_every_encoding_names_field_and_limit(self):
        for n in (100001, 1100000):
            for path, body in (("/api", binary_kill(SET, n)),
                               ("/api", tjson("killTasks", {"4": TJSON_KEY, "5": {"set": ["i32", n, *[0] * n]}})),
                               ("/apibeta/killTasks", json.dumps({"job": KEY, "instances": [0] * n}))):
                self.assertIn(f"instances: must have at most 100000 elements (got {n})", self.post(path, body))
        for content_type in thrift_api.PROTOCOLS:
            client = thrift_api.client(service, self.cluster.scheduler.http_port, content_type)[0]
            response = client.getJobs("x" * 4097, None, None)
            self.assertEqual(response.responseCode, ttypes.ResponseCode.INVALID_REQUEST)
            self.assertEqual(response.details[0].message, "ownerRole: must have at most 4096 bytes (got 4097)")

    def test_limits_of_fields_do_not_multiply(self):
        metadata = [{"key": str(i), "value": "x" * 65536} for i in range(48)]
        self.assert_rejected("taskConfig: must have at most 3145728 bytes in total", "explain",
                             description=job(metadata=metadata))
        constraints = [{"name": name, "constraint": {"value": {"values": ["x"] * 10000}}} for name in "ab"]
        self.assert_rejected("taskConfig: must have at most 20000 elements in total", "explain",
                             description=job(constraints=constraints))
        self.assert_rejected("request: must have at most 8388608 bytes in total", "getTasksStatus",
                             query={"taskIds": ["x" * 4096] * 2049})
        self.assert_rejected("for all tasks together", "killTasks", job=KEY, message="x" * (1 << 20))

    def test_preferences_are_limited(self):
        def preferring(keys, values):
            return job(metadata=[{"key": f"aurora.prefer.{i}", "value": ",".join("v" * values)} for i in range(keys)])
        self.assertEqual(self.cluster.rpc("explain", description=preferring(100, 100))["responseCode"], "OK")
        self.assert_rejected("got 101", "explain", description=preferring(101, 1))
        self.assert_rejected("(got 10002 values)", "explain", description=preferring(2, 5001))
        for description in (preferring(101, 1), preferring(1, 10001)):
            self.assert_rejected("metadata: must have at most 100 aurora.prefer", "explain", description=description)

    def test_limits_apply_inside_executor_data_and_job_files(self):
        data = json.dumps({"command": "true", "environment": {f"V{i}": "" for i in range(5001)}})
        self.assert_rejected("data.environment: must have at most 5000 elements", "explain", description=job(data))
        file = json.dumps({"description": job(contactEmail="x" * 4097)})
        self.assert_rejected("contactEmail: must have at most 4096 bytes", "applyJob", request={"file": file})


if __name__ == "__main__":
    unittest.main()
