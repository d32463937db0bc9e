"""/api/v1 responds as /api/v1/openapi.json says. Methods, pages and arguments all come from the scheduler's tables."""

import json
import re
import subprocess
import unittest

import jsonschema
from cluster import Cluster, Scheduler, free_port, wait_until
from secured import (
    DEADLINE_S,
    ROOT,
    job,
    login,
    require_logins,
    run_job,
    succeed,
    update_request,
    usual_arguments,
    write,
)
from tiers import in_ci

TIER = "full"

TOOLS_PYTHON = f"{ROOT}/build/test-tools/bin/python"  # from `make deps-test`
WEB = job("web", isService=True)
SAMPLES = {"string": "a", "integer": 1, "number": 1.0, "boolean": False}
WRONG = {"string": ["", " ", "my site/.."], "integer": [-1, 2**31 - 1], "number": [-1.0], "boolean": [True]}
MAX_DEPTH = 4


class OpenApiTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        c = cls.c = Cluster(simulate=True, start=False)
        cls.addClassCleanup(c.close)
        require_logins(c, "-allowed_hosts=localhost")
        c.start()
        cls.task = run_job(c, WEB)
        succeed(c, "stageRecovery", backupId=cls.make_backup())
        cls.document = json.loads(c.scheduler.get("/api/v1/openapi.json"))
        cls.methods = json.loads(c.scheduler.get("/api/v1"))

        # A member of a group that reaches no ZooKeeper knows no leader.
        group = [f"-zk_endpoints=127.0.0.1:{free_port()}", "-serverset_path=/s", "-native_log_zk_group_path=/l"]
        cls.leaderless = Scheduler(c.build, c.dir, f"127.0.0.1:{c.master.port}", group, None, "1")
        cls.addClassCleanup(cls.leaderless.stop)
        cls.leaderless.start(active=False)

    @classmethod
    def make_backup(cls):
        succeed(cls.c, "performBackup")
        return wait_until(lambda: cls.c.rpc("listBackups")["result"]["listBackupsResult"]["backups"], DEADLINE_S)[0]

    def resolve(self, node):
        if "$ref" not in node:
            return node
        *_, section, name = node["$ref"].split("/")
        return self.document["components"][section][name]

    def ask(self, verb, target, body=None, headers=None, scheduler=None):
        """Sends a request, checks that its response is declared, and returns the status and the body."""
        scheduler = scheduler or self.c.scheduler
        status, got, data = scheduler.request(verb.upper(), target, body, login("root") if headers is None else headers)
        responses = self.document["paths"][target.split("?")[0]][verb]["responses"]
        declared = self.resolve(responses.get(str(status)) or responses["default"])
        schema = declared["content"][got.get_content_type()]["schema"]
        if got.get_content_type() == "application/json":
            jsonschema.Draft4Validator(schema | {"components": self.document["components"]}).validate(json.loads(data))
        for name in declared.get("headers", []):
            self.assertIn(name, got)
        return status, data.decode()

    def sample(self, schema):
        schema = self.resolve(schema)
        return schema.get("enum", [None])[0] or (SAMPLES | {"array": [], "object": {}})[schema["type"]]

    def wrong_values(self, schema, value, depth=0):
        """The value with one mistake each: a part is missing, empty, blank, negative or unknown."""
        schema = self.resolve(schema)
        if "enum" in schema:
            yield 99
        elif schema["type"] == "array":
            yield []
            if depth < MAX_DEPTH:
                first = value[0] if value else self.sample(schema["items"])
                yield from ([wrong, *value[1:]] for wrong in self.wrong_values(schema["items"], first, depth + 1))
        elif schema["type"] == "object":
            yield {}
            for name, field in schema.get("properties", {}).items() if depth < MAX_DEPTH else []:
                yield {key: kept for key, kept in value.items() if key != name}
                for wrong in self.wrong_values(field, value.get(name, self.sample(field)), depth + 1):
                    yield value | {name: wrong}
        else:
            yield from WRONG[schema["type"]]

    def test_no_argument_causes_status_500(self):
        failures = {}
        for method in self.methods:
            path = f"/api/v1/{method['name']}"
            schema = self.document["paths"][path]["post"]["requestBody"]["content"]["application/json"]["schema"]
            usual = {name: self.sample(field) for name, field in schema["properties"].items()}
            usual |= usual_arguments(method, WEB)
            for body in {json.dumps(wrong) for wrong in self.wrong_values(schema, usual)}:
                status, _, data = self.c.scheduler.request("POST", path + "?dryRun", body, login("root"))
                if status >= 500 or (status == 400 and not json.loads(data)["details"][0].get("message")):
                    failures[method["name"], status, data] = body
        self.assertEqual(failures, {})

    def test_an_invalid_argument_is_named(self):
        ranges = update_request(WEB)
        ranges["settings"]["updateOnlyTheseInstances"] = [{"first": 2, "last": 1}]
        for method, args, message in (
            ("getJobEndpoints", {"job": WEB["key"] | {"name": "my site"}}, "www/prod/my site"),
            ("getJobUpdateSummaries", {"jobUpdateQuery": {"offset": -1}}, "offset: must not be negative"),
            ("startJobUpdate", {"request": ranges}, "Invalid range"),
            ("stageRecovery", {"backupId": "../x"}, "is not the name of a backup"),
        ):
            status, text = self.ask("post", f"/api/v1/{method}", json.dumps(args))
            self.assertEqual(status, 400)
            self.assertIn(message, text)
            as_in_aurora = self.c.scheduler.request("POST", f"/apibeta/{method}", json.dumps(args), login("root"))[2]
            self.assertEqual(json.loads(as_in_aurora)["responseCode"], "ERROR")

    def test_rejections_of_every_method(self):
        for method in self.methods:
            path, body = f"/api/v1/{method['name']}", json.dumps(usual_arguments(method, WEB))
            self.assertEqual(self.ask("post", path, body, login("root", "wrong"))[0], 401)
            self.assertEqual(self.ask("post", path, body, {"Host": "page.example"})[0], 403)
            self.assertEqual(self.ask("post", path, body, scheduler=self.leaderless)[0], 503)
            self.assertEqual(self.ask("post", path, "{")[0], 400)
            self.assertEqual(self.ask("post", path, None, {"Content-Length": str(2**30)})[0], 413)
            self.assertIn("Location", self.resolve(self.document["paths"][path]["post"]["responses"]["307"])["headers"])
        self.assertEqual(self.ask("post", "/api/v1/snapshot", "{}", {})[0], 401)
        self.assertEqual(self.ask("post", "/api/v1/snapshot", "{}", login("reader"))[0], 403)
        schemes = self.document["components"]["securitySchemes"]
        self.assertEqual({s["scheme"] for s in schemes.values()}, {"basic", "negotiate"})

    @in_ci
    def test_every_page(self):
        pages = re.findall(r'^    \{ "(/api/v1[^"]*)"', (ROOT / "admin/api/http/endpoints.c").read_text(), re.M)
        self.assertEqual(set(self.document["paths"]), {*pages, *(f"/api/v1/{m['name']}" for m in self.methods)})
        for page in set(pages) - {"/api/v1/events"}:
            ((verb, operation),) = self.document["paths"][page].items()
            self.assertEqual(self.ask(verb, page, scheduler=self.leaderless)[0], 503)
            status = self.ask(verb, page)[0]
            self.assertTrue(status < 500 and status != 405, (verb, page, status))
            self.assertEqual("requestBody" in operation, verb == "post")
            for parameter in operation["parameters"]:
                for value in ("", "-1", "..", "%zz", "9" * 30):
                    self.assertNotEqual(self.ask(verb, f"{page}?{parameter['name']}={value}&task={self.task}")[0], 500)

    def test_pages_declare_the_parameters_that_their_handlers_read(self):
        def declared(page):
            (operation,) = self.document["paths"][f"/api/v1/{page}"].values()
            return {parameter["name"] for parameter in operation["parameters"]}

        for source, pages in {
            "endpoints_sandbox.c": ["output", "files", "download", "usage", "jobusage"],
            "endpoints_check.c": ["check"],
            "endpoints_exec.c": ["exec", "exec/input"],
            "endpoints_overview.c": ["cluster", "history"],
        }.items():
            text = (ROOT / "admin/api/http" / source).read_text()
            read = set(re.findall(r'(?:param|number|serve)\(p, [^";]*"(\w+)"', text))
            self.assertEqual(read, set().union(*map(declared, pages)))
        for page in ("output", "files", "download", "usage"):
            self.assertLessEqual({"task", "sidecar"}, declared(page))
        self.assertIn("offset", declared("download"))

    def test_a_generated_python_client(self):
        def run(*args):
            env = {"PYTHONPATH": self.c.dir}
            done = subprocess.run([TOOLS_PYTHON, "-B", *args], cwd=self.c.dir, env=env, capture_output=True, text=True)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            return done.stdout

        files = ["--path", write(self.c.dir, "api.json", json.dumps(self.document))]
        files += ["--config", write(self.c.dir, "config.yml", "post_hooks: []")]
        run(
            "-m",
            "openapi_python_client",
            "generate",
            "--meta=none",
            "--output-path=generated",
            "--fail-on-warning",
            *files,
        )
        urls = [f"http://127.0.0.1:{s.http_port}" for s in (self.c.scheduler, self.leaderless)]
        results = json.loads(run(f"{ROOT}/test/lib/generated_client.py", *urls, json.dumps(job("generated"))))
        expected = {
            "operations": sum(map(len, self.document["paths"].values())),
            "no login": [401, "AUTH_FAILED"],
            "wrong password": [401, "AUTH_FAILED"],
            "no leader": [503, "ERROR_TRANSIENT"],
            "dry run": [200, "OK"],
            "create": [200, "OK"],
            "again": [400, "INVALID_REQUEST"],
            "tasks": ["generated"],
            "stale revision": [409, "JOB_UPDATING_ERROR"],
            "kill": [200, "OK"],
            "pages": ["dict", '{"error":"There is no such task"}'],
        }
        self.assertEqual(results, expected)


if __name__ == "__main__":
    unittest.main()
