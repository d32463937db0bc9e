"""What a token of another role reads of a job. test/data/response_fields.txt classifies each field."""
import json
import re
import unittest

from secured import ROOT, job, usual_arguments
from test_tokens import TokenCase

CLASSES = ROOT / "test/data/response_fields.txt"
PRIVATE = "not-for-strangers"
PLACEHOLDER = "the details need the permission to read the data"


def read_structs():
    """For each field of each struct, the struct that it contains, or None."""
    idl = re.sub(r"(?s)/\*.*?\*/|//[^\n]*", "", (ROOT / "build/gen/api.thrift").read_text())
    bodies = dict(re.findall(r"(?s)(?:struct|union) (\w+) \{(.*?)\}", idl))
    return {name: {field: next((word for word in re.findall(r"\w+", kind) if word in bodies), None)
                   for kind, field in re.findall(r"\d+: +(?:optional |required )?(\w+(?:<.*>)?) +(\w+)", body)}
            for name, body in bodies.items()}


def read_classes():
    entries = re.findall(r"(?m)^(shown|hidden|denied) (\w+):((?:.|\n )*)", CLASSES.read_text())
    return {(struct, field): kind for kind, struct, fields in entries for field in fields.split()}


def reachable_fields(structs, classes):
    found, pending = set(), ["Response"]
    while pending:
        struct = pending.pop()
        for field, inner in structs[struct].items():
            if inner and (struct, field) not in found and classes.get((struct, field)) == "shown":
                pending.append(inner)
            found.add((struct, field))
    return found


def fields_with_values(structs, struct, value):
    for field, content in value.items():
        if content not in ("", [], {}, PLACEHOLDER):
            yield struct, field
        if inner := structs[struct][field]:
            for element in content if isinstance(content, list) else [content]:
                yield from fields_with_values(structs, inner, element)


class ResponseFieldsTest(TokenCase):
    def test_each_field_is_classified(self):
        classes = read_classes()
        reachable = reachable_fields(read_structs(), classes)
        self.assertEqual(reachable - classes.keys(), set(), f"decide who may read these, in {CLASSES.name}")
        self.assertEqual(classes.keys() - reachable, set())

    def test_a_token_of_another_role_reads_only_what_is_shown(self):
        self.prepare(simulate=False).start()
        private = {"env": {"A": PRIVATE, "B": "{{value}}"}, "files": {"f": {"text": PRIVATE}}, "ports": ["http"],
                   "cpus": 0.1, "update": {"watch": "0s"}}
        web = private | {"job": "www/prod/web", "command": f"echo {PRIVATE}; exec sleep 999",
                         "health": {"command": f"echo {PRIVATE}"}}
        cron = private | {"job": "www/prod/cron", "command": f"echo {PRIVATE}", "cron": "0 0 29 2 *"}
        migration = private | {"job": "www/prod/migrate", "command": "echo $A; test $B = first-$A", "service": False}
        application = {"application": "www/prod/shop", "jobs": [migration, web, cron]}
        self.aurora(f"job run --bind value=first-{PRIVATE} -", job=application)
        self.aurora(f"job run --bind value=second-{PRIVATE} -", job=application, status=4)
        self.aurora(f"job run --bind value=third-{PRIVATE} -", job=web)

        stranger, structs, classes = self.create("--deploy ads --read ads of-ads"), read_structs(), read_classes()
        seen = set()
        for method in json.loads(self.ask(stranger, "/api/v1")[2]):
            for name in "web", "cron", "migrate", "shop":
                if method["name"] == "populateJobConfig":  # it returns what the caller has sent
                    continue
                arguments = usual_arguments(method, job(name)) | self.queries_of(method)
                _, headers, body = self.ask(stranger, f"/api/v1/{method['name']}", arguments)
                self.assertNotIn(PRIVATE, body.decode(), method["name"])
                if headers.get_content_type() == "application/json":
                    seen |= set(fields_with_values(structs, "Response", json.loads(body)))
        self.assertEqual({field for field in seen if classes.get(field) != "shown"}, set())
        self.assertLess({("TaskExit", "message"), ("Application", "summary"), ("JobUpdateEvent", "status")}, seen)

    @staticmethod
    def queries_of(method):
        return {"key": None, "query": {"role": "www"}} if method["name"] == "getJobUpdateDetails" else {}


if __name__ == "__main__":
    unittest.main()
