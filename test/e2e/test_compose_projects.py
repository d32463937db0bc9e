"""`aurora job import` of projects with several files, and what becomes of their data. No scheduler takes part."""

import collections
import json
import os
import random
import re
import tempfile
import unittest
from pathlib import Path

from command_line import run_aurora

Mount = collections.namedtuple("Mount", "source target is_writable")


class Case(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, files):
        for name, content in files.items():
            (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
            (self.dir / name).write_text(content if isinstance(content, str) else json.dumps(content, indent=1))

    def run_import(self, *words, **options):
        return run_aurora("job", "import", *words, env={"HOME": str(self.dir)}, cwd=self.dir,
                          build=os.path.abspath(os.environ["BUILD"]), **options)

    def jobs(self, *words, **options):
        done = self.run_import("--json", *words, **options)
        self.notes = done.stderr
        return {job["job"].split("/")[-1]: job for job in json.loads(done.stdout)}


class Merging(Case):
    def merged(self, first, second):
        top = "\nsecrets: {s: {file: s}, t: {file: t}}"
        self.write({"a.yaml": f"services: {{test: {{image: a, {first}}}}}{top}", "x": "X=1", "y": "Y=1",
                    "other/b.yaml": f"services: {{test: {{{second}}}}}"})
        job = self.jobs("-f", "a.yaml", "-f", "other/b.yaml")["test"]
        return job | job["docker"]

    def test_the_rules_of_the_specification(self):
        secret = {"s": {"mount": "/run/secrets/s", "text": "%secret:devel-t%", "template": True}}
        for first, second, field, expected in (
            ("command: [a]", "command: [b]", "args", ["b"]),
            ("command: [a]", "command: null", "args", None),
            ("user: a", "user: null", "parameters", ["user=a"]),
            ("environment: [A=1, B=1, C=1]", "environment: {B: 2, C: !reset null}", "env", {"A": "1", "B": "2"}),
            ("environment: [A=1]", "environment: !override [B=2]", "env", {"B": "2"}),
            ("ports: [80]", "ports: !reset []", "ports", None),
            ("ports: [80]", "ports: [{target: 80}]", "ports", {"http": {"container": 80}}),
            ("env_file: x", "env_file: [./x, y]", "env_file", ["x", "y"]),
            ("cap_drop: [A]", "cap_drop: [A, B]", "parameters", ["cap-drop=A", "cap-drop=B"]),
            ("sysctls: [a=1, b=1]", "sysctls: {a: 2}", "parameters", ["sysctl=a=2", "sysctl=b=1"]),
            ("devices: ['/a:/d']", "devices: ['/b:/d']", "parameters", ["device=/b:/d"]),
            ("volumes: [./x:/f]", "volumes: [./y:/f]", "files", {"f": {"mount": "/f", "from": "y"}}),
            ("secrets: [s]", "secrets: [{source: t, target: /run/secrets/s}]", "files", secret),
        ):
            self.assertEqual(self.merged(first, second).get(field), expected, second)

    def test_a_later_file_shows_that_a_variable_is_a_password(self):
        self.write({".env": "P=sesame"})
        self.assertNotIn("sesame", str(self.merged("environment: [A=-$P]", "environment: [PASSWORD=$P]")))
        words = re.search(r"aurora job import (.*) \|", self.notes)[1].split()
        self.assertEqual(self.run_import(*words).stdout, "sesame\n")

    def test_standard_input(self):
        self.write({".env": "TAG=1", "b.yaml": "services: {a: {command: x}}"})
        text = "services: {a: {image: a$TAG}}"
        self.assertEqual(self.jobs("-", input=text)["a"]["docker"], {"image": "a1"})
        self.assertEqual(self.jobs("-f", "-", "-f", "b.yaml", input=text)["a"]["args"], ["x"])
        self.run_import("-", status=3)
        self.run_import(status=2)

    def test_an_included_file_has_its_own_directory_and_variables(self):
        fields = {"image": "$A$B", "env_file": "e", "environment": ["PASSWORD"]}
        long = {"path": ["app.yaml", "more.yaml"], "project_directory": "db", "env_file": ["one", "two"]}
        self.write({
            "p/a.yaml": {"include": ["db/c.yaml", long]},
            "p/b.yaml": {"services": {"db": {"command": "over"}}},
            "p/db/c.yaml": {"name": "other", "services": {"db": {"extends": {"file": "in/d.yaml", "service": "d"}}}},
            "p/db/in/d.yaml": {"services": {"d": fields}},
            "p/app.yaml": {"services": {"app": fields}},
            "p/more.yaml": {"services": {"app": {"depends_on": ["db"]}}},
            "p/.env": "A=outer", "p/db/.env": "A=inner\nB=1\nPASSWORD=first",
            "p/one": "B=2\nPASSWORD=second", "p/two": "B=3", "p/db/e": "", "p/db/in/e": "",
        })
        jobs = self.jobs("-f", "p/a.yaml", "-f", "p/b.yaml").values()
        self.assertEqual([(j["job"], j["docker"]["image"], j["env_file"], j.get("args")) for j in jobs],
                         [("p/devel/db", "outer1", ["p/db/in/e"], ["over"]),
                          ("p/devel/app", "outer3", ["p/db/e"], None)])
        self.assertEqual([self.run_import("--print-secret", j["secrets"]["PASSWORD"], "p/a.yaml").stdout for j in jobs],
                         ["first\n", "second\n"])

    def test_a_file_may_be_included_twice(self):
        self.write({"a": {"include": ["b", "c"]}, "b": {"include": ["./c"]},
                    "c": {"services": {"c": {"image": "c", "ports": [80], "volumes": ["v:/v"]}}}})
        self.assertEqual((self.jobs("a"), self.notes), (self.jobs("c"), ""))

    def test_cycles_and_limits(self):
        large = {"image": "a", "command": "x" * 100_000}
        self.write({"d/b": {"include": ["../a"]}, "large": {"services": {"s": large}}, "empty": {}})
        self.write({f"n{i}": {"include": [f"n{i + 1}"]} for i in range(16)} | {"n16": {"services": {"s": large}}})
        self.run_import("n0")
        for compose, error in (
            ({"include": ["d/b"]}, '"include" forms a cycle: a -> d/b -> d/../a'),
            ({"services": {"x": {"extends": "y"}, "y": {"extends": {"file": "d/../a", "service": "x"}}}},
             '"extends" forms a cycle: x -> y -> x'),
            ({"include": ["n0"]}, "at most 16 levels"),
            ({"include": ["large"] * 42}, "at most 4194304 bytes"),
            ({"services": {"s": large} | {f"s{i}": {"extends": "s"} for i in range(41)}}, "at most 4194304 bytes"),
            ({"include": ["empty"] * 256}, "at most 256 files"),
            ({"include": ["none"]}, '"include" names none, which does not exist'),
        ):
            self.write({"a": compose})
            self.assertIn(error, self.run_import("a", status=3).stderr)


class Data(Case):
    FILES = {"data/app.db": "\0", "blobs/a": "\0", "src/a.py": "", "src/logo": "\0", "conf/a": "a", "one.conf": "a",
             "large/a": "a" * 200_000, "larger/a": "a" * 200_001}
    SOURCES = [None, "v", "w", "external", "/srv/host", ".", "./data", "./data/app.db", "./blobs", "./src", "./conf",
               "./one.conf", "./large", "./larger", "./new", "./new/in"]
    TARGETS = ["/a", "/a/b", "/a/b/c", "/d", "/e", "/proc/f"]

    def setUp(self):
        super().setUp()
        self.write(self.FILES)

    def test_a_built_service_keeps_its_data_and_its_code(self):
        volumes = [".:/app", "./data:/app/data", "./blobs:/blobs", "./src:/src", "./conf:/conf"]
        job = self.jobs("-", job={"services": {"a": {"build": ".", "volumes": volumes}}})["a"]
        self.assertEqual(job["data"]["mounts"], {"data-2": "/app/data", "blobs": "/blobs"})
        self.assertEqual(re.findall(r"writes to (\S+) are lost", self.notes), ["/app", "/conf", "/src"])

    def spell(self, rng, mount):
        source, target = mount.source, mount.target + rng.choice(["", "/"])
        if not source:
            return rng.choice([target, {"type": "volume", "target": target}])
        kind = "bind" if source[0] in "./" else "volume"
        if source.startswith("./"):
            source = rng.choice([".", "~", "./conf/..", str(self.dir)]) + source[1:]
        source = rng.choice([source, f"${{UNSET:-{source}}}"])
        return rng.choice([f"{source}:{target}{rng.choice(['', ':rw', ':z']) if mount.is_writable else ':ro'}",
                           {"type": kind, "source": source, "target": target, "read_only": not mount.is_writable}])

    def write_random_project(self, rng):
        """Returns the mounts that Compose would give each service. No two services have the same target."""
        files = {name: {"services": {}} for name in ("base", "included", "main", "override")}
        files["main"] |= {"include": ["included"], "volumes": {"v": None, "w": None, "external": {"external": True}}}
        mounts = {}
        for name in "xyz":
            own, mounts[name] = rng.choice(["included", "main"]), {}
            for file in "base", own, "override":
                volumes = files[file]["services"].setdefault(name, {"volumes": []})["volumes"]
                for target in rng.sample(self.TARGETS, rng.randrange(3)):
                    source = rng.choice(self.SOURCES)
                    mount = Mount(source, re.sub(r"\b(\w)\b", rf"\1{name}", target), not source or rng.random() < 0.8)
                    mounts[name][target] = mount
                    volumes.append(self.spell(rng, mount))
            files[own]["services"][name] |= {"extends": {"file": "base", "service": name}}
            files[own]["services"][name] |= rng.choice([{"image": "a"}, {"build": "."}, {"image": "a", "scale": 2}])
        self.write(files)
        return [(name, mount) for name in mounts for mount in mounts[name].values()]

    def shared_name(self, jobs, mount):
        entries = (entry for job in jobs.values() for entry in job.get("storage", {}).items())
        return next((name for name, path in entries if path == mount.target + ":ro" * (not mount.is_writable)), None)

    def check_mount(self, jobs, job, mount, others):
        def contains(outer, inner):
            return outer and inner and f"{inner}/".startswith(f"{outer}/")

        data = job.get("data", {})
        paths = dict.fromkeys([data.get("mount"), *data.get("mounts", {}).values()], "data")
        paths |= {volume.split(":")[1]: "agent" for volume in job.get("volumes", [])}
        paths |= {path.split(":")[0]: "storage" for path in job.get("storage", {}).values()}
        innermost = max((path for path in paths if contains(path, mount.target)), key=len, default="")
        losses = " ".join(re.findall(rf"(?m)^\w+:\d+: (?:writes to|the data in) {mount.target} ([^:]*)", self.notes))
        if name := self.shared_name(jobs, mount):
            self.assertLessEqual({o.source for o in others if self.shared_name(jobs, o) == name}, {mount.source})
            others = [o for o in others if self.shared_name(jobs, o) != name]
        is_shared = any(contains(mount.source, o.source) or contains(o.source, mount.source) for o in others)

        if paths.get(innermost) != "data" and not name:
            self.assertRegex(losses, "lost", mount)
        elif is_shared or (mount.source and "instances" in job and not name):
            self.assertRegex(losses, "lost|no longer shared", mount)
        elif mount.source not in (None, "v", "w"):
            self.assertRegex(losses, "lost|not copied", mount)
        else:
            self.assertEqual(losses, "", mount)

    def test_each_writable_path_is_stored_or_its_loss_is_noted(self):
        for seed in [int(os.environ["SEED"])] if "SEED" in os.environ else range(60):
            with self.subTest(f"repeat with SEED={seed}"):
                mounts = self.write_random_project(random.Random(seed))
                jobs = self.jobs("-f", "main", "-f", "override")
                for name, mount in mounts:
                    if mount.is_writable:
                        self.check_mount(jobs, jobs[name], mount, [other for _, other in mounts if other is not mount])

    def test_a_path_is_never_taken_for_a_named_volume(self):
        for source in ("/mnt/media", "./media", "~/media", "my/media", "bound"):
            volume = {"type": "volume", "source": "${MEDIA}", "target": "/m", "volume": {}}
            self.write({".env": f"MEDIA={source}", "main": {
                "services": {"a": {"image": "a", "volumes": [volume]}},
                "volumes": {"bound": {"driver_opts": {"o": "bind", "device": "/mnt/media"}}}}})
            self.jobs("main")
            self.assertRegex(self.notes, "the data in /m is .*/media", source)


class Addresses(Case):
    def services(self, **services):
        self.write({"main": {"services": {name: {"image": "a"} | fields for name, fields in services.items()}}})
        return self.jobs("main")

    def test_a_host_and_a_port_in_two_places(self):
        self.write({"vars": "DB_HOST=db\nDB_PORT=1"})
        pairs = ("DB_HOST DB_PORT", "PGHOST PGPORT", "db__host db__port", "DB_HOSTNAME DB_PORT", "DB DB_PORT",
                 "DB_HOST_READ DB_PORT_READ", "GHOST_DB_HOST GHOST_DB_PORT_NUMBER", "DB_SERVER DB_PORT")
        clients = [{"environment": dict(zip(pair.split(), ("db", 5433), strict=True)) | {"PORT": 2}} for pair in pairs]
        clients += [{"env_file": "vars", "environment": {"DB_PORT": 5433}}, {"command": "a --host db --port=5433"}]
        for client in clients:
            jobs = self.services(web=client, db={"image": "postgres"})
            self.assertEqual((list(jobs), list(jobs["db"]["ports"])), (["db", "web"], ["tcp5433"]), client)

    def test_a_url_implies_its_port(self):
        jobs = self.services(proxy={"command": "--to http://front/"}, front={})
        self.assertEqual(jobs["front"]["ports"]["http"]["host"], 80)

    def test_services_that_name_each_other(self):
        names = {"environment": {"A": "web:80", "B": "db:1", "C": "api:2"}}
        self.assertEqual(list(self.services(web=names, api=names, db=names | {"image": "redis"})), ["db", "web", "api"])
        self.assertEqual(list(self.services(api={"depends_on": ["web"]}, web=names)), ["web", "api"])

    def test_addresses_of_the_machine_are_noted(self):
        for mode, host, is_noted in (("host", "127.0.0.1", True), ("service:app", "localhost", True),
                                     ("bridge", "host.docker.internal", True), ("bridge", "localhost", False)):
            self.services(app={}, proxy={"network_mode": mode, "command": f"--to http://{host}:3000"})
            self.assertEqual(host in self.notes, is_noted, self.notes)


if __name__ == "__main__":
    unittest.main()
