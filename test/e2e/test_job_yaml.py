"""Job files in YAML mean what the same JSON means, in the client and in the scheduler."""
import json
import tempfile
import unittest

from cluster import Cluster
from command_line import client_env, run_aurora

HEAD = "job: www-data/prod/web\ncommand: sleep 1\n"


class YamlTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(agents=1, simulate=True))
        cls.dir = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aurora-yaml-"))

    def aurora(self, line, text, name="job.yaml", status=0):
        data = text if isinstance(text, bytes) else text.encode()
        with open(f"{self.dir}/{name}", "wb") as f:
            f.write(data)
        env = client_env(self.cluster.scheduler.http_port)
        done = run_aurora(*line, name, env=env, status=status, input=data, text=False, cwd=self.dir, timeout=60)
        return (done.stderr if status else done.stdout).decode()

    def fields(self, text, *words, name="job.yaml"):
        plan = json.loads(self.aurora(["job", "plan", "--json", *words], text, name))
        return {f["field"]: f["after"] for f in plan["diffs"][0]["fields"]}

    def post(self, text):
        return json.loads(self.cluster.scheduler.request("POST", "/api/v1/planJob", text)[2])

    def test_values_keep_their_spelling(self):
        values = "no yes on off No 0755 -007 1.10 1e3 0x1F 1_000 12:30 2001-02-03 .5 +1".split()
        values += [".inf", "True", "true", "1e999", "~", "null", ""]
        found = self.fields(HEAD + "env:\n" + "".join(f"  V{i}: {v}\n" for i, v in enumerate(values)))
        self.assertEqual([found[f"env.V{i}"] for i in range(len(values))], values)

    def test_same_as_json(self):
        job = {"job": "www-data/prod/web", "command": "echo 'ü: #1'\nexit 0\n", "instances": 2, "ports": ["http"],
               "health": {"path": "/", "every": "2s"}, "where": {"per host": 1}}
        text = ("# A comment\n---\njob: www-data/prod/web\ncommand: |\n  echo 'ü: #1'\n  exit 0\ninstances: 2  # two\n"
                "ports: [http]\nhealth:\n  path: /\n  every: 2s\nwhere: {per host: 1}\n")
        flow = "{" + ", ".join(f"{name}: {json.dumps(value, ensure_ascii=False)}" for name, value in job.items()) + "}"
        expected = self.fields(json.dumps(job), name="job.json")
        for name, data in [("job.yml", text), ("-", text), ("job", text), ("job.yaml", text.replace("\n", "\r\n")),
                           ("job.yaml", text.encode("utf-16")), ("job.yaml", text.encode("utf-8-sig")),
                           ("job.yaml", json.dumps(job)), ("-", flow), ("-", f"# all\n[ # one\n {flow}]"),
                           ("-", f".base: &b {flow}\njobs: [*b]"), ("-", f"<<: {flow}\n"), ("-", f"&a {flow}")]:
            with self.subTest(name=name, data=data[:8]):
                self.assertEqual(self.fields(data, name=name), expected)
        for data in text, flow:
            self.assertEqual(self.post(data.encode())["result"], self.post(json.dumps(job))["result"])

    def test_null_gives_the_default(self):
        names = "image tier contact cron ports env health instances args metadata files owner".split()
        sidecar = "sidecars:\n  env:\n    command: x\n"
        for null in "~", "":
            text = HEAD + "".join(f"{name}: {null}\n" for name in names) + sidecar + f"    image: {null}\n"
            self.assertEqual(self.fields(text), self.fields(HEAD + sidecar))
            self.assertEqual(self.post(text)["result"], self.post(HEAD + sidecar)["result"])

    def test_null_stays_text_in_strings_of_the_user(self):
        def job(nothing, tilde):
            return (f"job: www-data/prod/web\nimage: a\nargs:\n- {nothing}\n- {tilde}\nmetadata:\n  a: {nothing}\n"
                    f"files:\n  empty:\n    text: {nothing}\nwhere:\n  not rack: {nothing}\n"
                    f"sidecars:\n  s:\n    command: x\n    env:\n      A: {nothing}\n      B: {tilde}\n---\n"
                    f"job: www-data/prod/other\nexecutor:\n  name: AuroraExecutor\n  data:\n    a: [{tilde}]\n")
        for key in "www-data/prod/web", "www-data/prod/other":
            line = ["job", "inspect", "--raw", key]
            self.assertEqual(self.aurora(line, job("", "~")), self.aurora(line, job("''", "'~'")))

    def test_fields_beside_jobs(self):
        jobs = "jobs:\n- job: www-data/prod/web\n  command: sleep 1\n"
        for text, words in [(jobs + "instances: 5\n", '"instances" is beside "jobs"'),
                            ("env: &unused {A: b}\n" + jobs, '"env" is beside "jobs"'),
                            (jobs + "jobs: []\n", "repeated"), ("jobs:\n  web: {command: x}\n", "must be a list"),
                            ('{"cpus": 2, "jobs": [{"command": "x"}]}', '"cpus" is beside "jobs"')]:
            with self.subTest(text):
                self.assertIn(words, self.aurora(["job", "plan"], text, "-", status=3))
                self.assertIn(words, self.post(text)["details"][0]["message"])
        shared = "env: &env {A: b}\nlinks: {c: &c d}\nx-note: 1\n" + jobs + "  env: {<<: *env, C: *c}\n"
        self.assertEqual((self.fields(shared)["env.A"], self.fields(shared)["env.C"]), ("b", "d"))
        self.assertNotIn("beside", json.dumps(self.post(shared)))
        self.assertIn("is ignored beside", json.dumps(self.post(jobs + "note: 1\n")))

    def test_costly_files_meet_a_limit(self):
        def directives(n, end="\n"):
            return "".join(f"%TAG !t{i}! x{end}" for i in range(n)) + "---\n" + HEAD
        self.assertEqual(self.fields(directives(100), name="-"), self.fields(HEAD))
        names = "".join(f"  ? {'x' * 50000}{i:02}\n  : 1\n" for i in range(20))
        merges = f"a: &a\n{names}b:\n  <<: [{'*a,' * 2000}]\n"
        for text, words in [(directives(101), "too many %TAG"), (directives(101, "\r"), "too many %TAG"),
                            (directives(101, "\u2028"), "too many %TAG"), (merges, "too large")]:
            self.assertIn(words, self.aurora(["job", "plan"], text, status=3))
            self.assertIn(words, self.post(text.encode())["details"][0]["message"])

    def test_aliases_merges_and_documents(self):
        text = ("- &base\n  job: www-data/prod/a\n  command: one\n  env: &env {A: x, B: y}\n"
                "- command: two\n  <<: *base\n  job: www-data/prod/b\n  env:\n    <<: [{B: z}, *env]\n"
                "---\n\n--- # the third\njob: www-data/prod/c\ncommand: three\n---\n")
        b = self.fields(text, "www-data/prod/b")
        self.assertEqual((b["command"], b["env.A"], b["env.B"]), ("two", "x", "z"))
        self.assertEqual(self.fields(text, "www-data/prod/c")["command"], "three")

    def test_bound_values_stay_text(self):
        found = self.fields(HEAD + "instances: '{{n}}'\nenv:\n  A: v{{a}}\n", "--bind=n=3", "--bind=a=\"\ncpus: 9 #")
        self.assertEqual((found["instances"], found["env.A"], found["cpus"]), ("3", "v\"\ncpus: 9 #", "0.1"))

    def test_errors_name_their_line(self):
        bomb = "".join(f"a{i + 1}: &a{i + 1} [{f'*a{i},' * 9}]\n" for i in range(12))
        for rest, place, words in [("instnces: 2\n", "3:", "instances"),
                                   ("health:\n  every: soon\n", "4:10", "duration"),
                                   ("service: no\n", "3:10", "true or false"), ("where:\n  rack:\n", "4:", "null"),
                                   ("cpus: 1\ncpus: 2\n", "4:", "cpus"), ("env:\n\tA: b\n", "4:1", "spaces"),
                                   ("contact: a: b\n", "3:11", "quotes"), ("instances: {{n}}\n", "3:13", "quotes"),
                                   ("contact: *x\n", "3:10", "anchor"), ("env: &e {A: *e}\n", "3:13", "anchor"),
                                   ("cron: */5 * * * *\n", "3:8", "* or & in quotes"),
                                   ("cron: * * * * *\n", "3:8", "* or & in quotes"),
                                   ("contact: & b\n", "3:11", "* or & in quotes"), ("contact: >b\n", "3:11", "quotes"),
                                   ("contact: !!binary aGk=\n", "3:10", "tags"), ("env:\n  <<: 1\n", "4:7", "<<"),
                                   ("env: " + "[" * 5000, "3:", "too deeply"), ("a0: &a0 x\n" + bomb, "", "too large")]:
            with self.subTest(rest[:30]):
                error = self.aurora(["job", "plan"], HEAD + rest, status=3)
                self.assertIn(f"job.yaml:{place}", error)
                self.assertIn(words, error)
                message = self.post(HEAD + rest)["details"][0]["message"]
                self.assertIn(f"line {place.partition(':')[0]}", message)
                self.assertIn(words, message)
        self.assertIn("empty", self.aurora(["job", "plan"], "# nothing\n", status=3))


if __name__ == "__main__":
    unittest.main()
