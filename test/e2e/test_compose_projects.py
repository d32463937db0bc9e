"""`aurora job import`: the fields of a file, projects with several, and their data. No scheduler takes part."""

import collections
import json
import os
import random
import re
import tempfile
import textwrap
import unittest
from pathlib import Path

from command_line import run_aurora

Mount = collections.namedtuple("Mount", "source target is_writable")
PASSWORD = "open-sesame"


class Case(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()), "My.Shop")
        self.dir.mkdir()
        self.shell, self.options = {}, ()

    def write(self, files):
        for name, content in files.items():
            (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
            text = content if isinstance(content, str | bytes) else json.dumps(content, indent=1)
            (self.dir / name).write_bytes(text if isinstance(text, bytes) else text.encode())

    def aurora(self, *words, **options):
        return run_aurora(*words, env={"HOME": str(self.dir)} | self.shell, cwd=self.dir,
                          build=os.path.abspath(os.environ["BUILD"]), **options)

    def run_import(self, *words, **options):
        return self.aurora("job", "import", *words, **options)

    def jobs(self, *words, **options):
        done = self.run_import("--json", *words, **options)
        self.notes = done.stderr
        return {job["job"].split("/")[-1]: job for job in json.loads(done.stdout)["jobs"]}


class Fields(Case):
    """What each part of one file becomes. The client must accept every job file that it prints."""

    def run_file(self, *options, status=0):
        return self.run_import("--key=shop/prod", *self.options, *options, "compose.yaml", status=status)

    def services(self, compose, **files):
        """The jobs by name. Sets self.text and self.notes."""
        self.write({"compose.yaml": textwrap.dedent(compose), **files})
        self.text = self.run_file().stdout
        self.aurora("job", "inspect", "-", input=self.text)
        return self.jobs("--key=shop/prod", *self.options, "compose.yaml")

    def job(self, fields, top="", **files):
        """Of the service `a`, whose fields start in line 4."""
        fields = textwrap.indent(textwrap.dedent(fields).strip("\n"), "    ")
        return self.services(f"services:\n  a:\n    image: a\n{fields}\n{textwrap.dedent(top)}", **files)["a"]

    def assert_noted(self, *patterns):
        for pattern in patterns:
            self.assertRegex(self.notes, f"(?m)^compose.yaml:{pattern}")

    def secret(self, name):
        return self.run_file("--print-secret", name).stdout.removesuffix("\n")

    def test_a_name_that_depends_on_another_mount(self):
        job = self.job("volumes: [./a:/srv/db, ./b:/opt/db]")
        self.assertEqual(job["data"]["mounts"], {"db": "/opt/db", "db-2": "/srv/db"})
        self.assert_noted('4: /srv/db is stored as "db-2"')

    def test_a_service_without_restart_among_others(self):
        self.services("services:\n  seed: {image: a}\n  web: {image: a, ports: [80]}\n"
                      "  work: {image: a, restart: always}")
        self.assertEqual(re.findall(r"(\d+): the job is restarted .*false\"\n", self.notes), ["2"])

    def test_other_ways_to_turn_passwords_off(self):
        self.shell = {"POSTGRES_HOST_AUTH_METHOD": "trust"}
        for fields, is_open in (("env_file: vars", True), ("environment: [POSTGRES_HOST_AUTH_METHOD]", True),
                                ("environment: [MYSQL_ALLOW_EMPTY_PASSWORD=1]", True),
                                ("environment: [ALLOW_EMPTY_PASSWORD=no]", False)):
            self.job(fields, vars="POSTGRES_HOST_AUTH_METHOD=trust")
            self.assertEqual("asks for no password" in self.notes, is_open, fields)

    def test_other_subcommands_point_to_it(self):
        self.write({"compose.yaml": "name: shop\nservices:\n  web: {image: a}"})
        for verb in ("plan", "run", "inspect"):
            error = self.aurora("job", verb, "compose.yaml", status=3).stderr
            self.assertRegex(error, "is a Docker Compose file.*\n  aurora job import --application .*compose.yaml")

    def test_commands(self):
        for fields, entrypoint, args in (
            (r"""command: sh -c "printf 'a\tb' \"$$X\" >y" ''""", None, ["sh", "-c", "printf 'a\\tb' \"$X\" >y", ""]),
            (
                "command: --rule=Label(`a`,b) a\\ b ^/(sys|dev)($|/)",
                None,
                ["--rule=Label(`a`,b)", "a b", "^/(sys|dev)($|/)"],
            ),
            ("command: |\n  run \\\n    --fast\n  100%", None, ["run", "--fast", "100%"]),
            ("command: [a b, 1.10, no, '0755']", None, ["a b", "1.10", "no", "0755"]),
            ("entrypoint: /init -v\ncommand: x", ["/init", "-v"], ["x"]),
            ("entrypoint: []\ncommand: x y", ["x", "y"], None),
            ("entrypoint: ['']\ncommand: [x]", ["x"], None),
            ("entrypoint: null\ncommand: null", None, None),
        ):
            job = self.job(fields)
            self.assertEqual((job.get("entrypoint"), job.get("args")), (entrypoint, args), fields)
            self.assertNotRegex(self.notes, "compose.yaml:[45]:")

        self.job("command: a && b %host%")
        self.assert_noted("4: no shell reads", "4: %host% is a placeholder")

    def test_values_arrive_as_they_are(self):
        values = ["", " ", "true", "no", "null", "~", "1e3", "0x1f", "010", "1_000", "12:30", "10s", "-", "- a", "--"]
        values += ["a: b", "a #b", "[a]", "a, b", "*a", "'", '"\\', "50%", "%secret:x%", "a  b", "x" * 300, "é€😀"]
        values += ["\t", "a\nb", "a\nb\n", "a\n\n", " a\nb", "a\n b\n\nc\n", "\x1b[2J\x7f\x85\u2028\ufeff"]
        values += ["\ta\nb", "a\n\tb\n\t\ncd", "a\nb\t"]
        env = {f"V{i}": value for i, value in enumerate(values)} | {"a.b": "c", "no": "y"}
        words = json.dumps(env, ensure_ascii=False)
        words = re.sub("[\x7f\x85\u2028\ufeff]", lambda m: f"\\u{ord(m[0]):04x}", words)
        self.assertEqual(self.job(f"environment: {words}")["env"], env)
        self.assertNotRegex(self.text, "[\x1b\x7f\x85]")

    def test_interpolation(self):
        self.shell = {"BOTH": "shell", "EMPTY": ""}
        job = self.job(
            """
            environment:
              - A=$BOTH ${FILE} $$FILE ${EMPTY:-a}${EMPTY-b} ${UNSET:-${FILE}} ${COMPOSE_PROJECT_NAME}
              - B=${UNSET}
              - FILE
              - UNSET
            ports: ["${PORT}:80"]
            """,
            top="name: named",
            **{".env": b"\xef\xbb\xbfBOTH=file\r\nexport FILE='f'\r\nPORT=5434   # a comment\r\n"},
        )
        self.assertEqual(job["env"], {"A": "shell f $FILE a f named", "B": "", "FILE": "f"})
        self.assertEqual(list(job["ports"].values()), [{"container": 80}])
        self.assert_noted("6: variable UNSET is not set", "9: port 5434 of a is no longer published")

    def test_passwords_from_outside_become_secrets(self):
        self.shell = {"API_TOKEN": f"{PASSWORD} 'a' $b"}
        job = self.job(
            """
            environment:
              POSTGRES_PASSWORD: ${PG}
              URL: postgres://u:${PG}@db/%20
              ODD: "%host% ${PG}"
              API_TOKEN:
              DERIVED: ${DERIVED}
              ALLOW_EMPTY_PASSWORD: ${ALLOW}
              OWN_PASSWORD: public
            healthcheck: {test: [CMD, ping, "-p${PG}"]}
            """,
            **{".env": f"PG={PASSWORD}-1\nALLOW=yes\nX_KEY={PASSWORD}-2\nDERIVED=?k=$X_KEY"},
        )
        self.assertNotIn("sesame", self.text + self.notes)
        url = {"template": "postgres://u:%secret:myshop-pg%@db/%20"}
        self.assertEqual(job["env"], {"URL": url, "ALLOW_EMPTY_PASSWORD": "yes", "OWN_PASSWORD": "public"})
        self.assertEqual(job["health"]["command"], 'ping -p"$CHECK_PG"')
        self.assertEqual(
            {variable: self.secret(name) for variable, name in job["secrets"].items()},
            {
                "POSTGRES_PASSWORD": f"{PASSWORD}-1",
                "CHECK_PG": f"{PASSWORD}-1",
                "ODD": f"%host% {PASSWORD}-1",
                "API_TOKEN": self.shell["API_TOKEN"],
                "DERIVED": f"?k={PASSWORD}-2",
            },
        )
        self.assertEqual(set(re.findall(r"\| aurora secret set shop/prod/(\S+)", self.notes)),
                         set(job["secrets"].values()))
        self.assert_noted("2: readers of the job see the passwords")

    def test_a_password_that_no_secret_can_hold_is_kept_with_a_note(self):
        self.shell = {"REDIS_PASSWORD": PASSWORD}
        job = self.job("command: --requirepass $REDIS_PASSWORD\nhealthcheck: {test: \"a '$REDIS_PASSWORD'\"}")
        self.assertEqual(job["args"], ["--requirepass", PASSWORD])
        self.assertEqual(job["health"]["command"], "a ''\"$CHECK_REDIS_PASSWORD\"''")
        self.assert_noted("4: the job file now has a password")
        self.assertNotIn("sesame", self.notes)

    def test_a_password_is_followed_through_files(self):
        self.shell = {"DB_PASSWORD": "pw1", "API_TOKEN": PASSWORD, "BUILT": f"a/{PASSWORD}", "APP": "pw1-shop"}
        dotenv = "X_SECRET=pw2\nHALF=u:$X_SECRET\nFULL=$HALF@db\nPG=pw3\nLATE=u:$PG\nRAW=pw4\nDSN='host=a password=x'"
        lines = ("A=u:${DB_PASSWORD}@db", "B=$FULL", "C=$LATE", "D=x$RAW", "D_PASSWORD=$RAW", "E_PASS=pw5", "E=$E_PASS",
                 "E=$E$E", "BUILT", "NAME=$APP", "CACHE_KEY=$APP-1", "HAS=${DB_PASSWORD:+set}")
        job = self.job("env_file: a.env\nenvironment: {PG_PASSWORD: $PG, F: $FULL, G: $DSN, LATE: null}",
                       **{".env": dotenv, "a.env": "\n".join(lines)})
        self.assertEqual(job["env"], {"NAME": "pw1-shop", "HAS": "set"})
        self.assertEqual([self.secret(job["secrets"][name]) for name in "AF"], ["u:pw1@db", "u:pw2@db"])

    def test_hide_passwords(self):
        self.options, self.shell = ("--hide-passwords",), {"A_PASSWORD": "other"}
        job = self.job(f"environment: {{DB_PASSWORD: {PASSWORD}, A: b}}\nvolumes: [./app.yml:/app.yml]",
                       **{"app.yml": f"password: {PASSWORD}"})
        self.assertEqual((job["env"], self.secret(job["secrets"]["DB_PASSWORD"])), ({"A": "b"}, PASSWORD))
        self.assertEqual([file.get("text") for file in job["files"].values()], ["%secret:myshop-a.app-yml%"])
        self.assertIn("--print-secret myshop-a.db-password --hide-passwords", self.notes)
        self.write({"compose.yaml": "services: {a: {image: a, command: $A_PASSWORD}}"})
        self.assertIn("no secret can stand", self.run_file(status=3).stderr)

    def test_env_file(self):
        files = {"a.env": "A=1", "b.env": f"DB_PASSWORD={PASSWORD}", "c.env": "A=${TAG}\nTAG", "raw": "A='$x' #"}
        job = self.job("env_file: [a.env, {path: b.env}, {path: none, required: false}]", **files)
        self.assertEqual((job["env"], job["secrets"]), ({"A": "1"}, {"DB_PASSWORD": "myshop-a.db-password"}))

        self.shell = {"TAG": "2"}
        job = self.job("env_file: [a.env, b.env, c.env]\nenvironment: {TAG: 3}")
        self.assertEqual((job.get("env_file"), job["env"]), (None, {"A": "2", "TAG": "3"}))
        self.assertEqual(self.secret(job["secrets"]["DB_PASSWORD"]), PASSWORD)
        self.assertEqual(self.job("env_file: [{path: raw, format: raw}]")["env"], {"A": "'$x' #"})

    def test_env_file_refers_to_the_environment_and_to_earlier_files(self):
        job = self.job("env_file: [a.env, b.env]\nenvironment: {GONE: Null, B: over}",
                       **{"a.env": "GONE=1\nB=file\nC=first\nD=first", "b.env": "D=second\nE=$B $C $D"})
        self.assertEqual(job["env"], {"B": "over", "C": "first", "D": "second", "E": "over first second"})

    def test_values_without_quotes(self):
        """The right sides are those of `docker compose config` 5.5.1."""
        pairs = """True true  FALSE false  tRue tRue  yes yes  'True' True  ${UNSET:-True} True  nULL nULL
            1.10 1.1  1.0 1  1e3 1000  12e03 12000  .5 0.5  ._5 ._5  5. 5  0.0001 0.0001  0.00001 1e-05  1e400 1e400
            010 8  08 8  0o17 15  0x_1F 31  -0b11 -3  1_000 1000  _1 _1  +1 1  -0 -0  -00 0  0x 0x  0x1p2 0x1p2
            123456.0 123456  1234567.0 1.234567e+06  0123456789 1.23456789e+08
            9223372036854775808 9223372036854775808  18446744073709551616 1.8446744073709552e+19
            1.2.3 1.2.3  12:30 12:30  2001-12-14x 2001-12-14x""".split()
        lines = "".join(f"\n  V{i}: {written}" for i, written in enumerate(pairs[::2]))
        job = self.job(f"environment:{lines}\n  A: Null\n  B: NULL\nlabels: {{a: 1.10}}")
        self.assertEqual(job["env"], {f"V{i}": value for i, value in enumerate(pairs[1::2])})
        self.assertEqual(job["metadata"], {"a": "1.1"})

    def test_several_documents_are_merged(self):
        jobs = self.services("""
            x-a: 1
            services: {a: {image: a, environment: {A: 1, B: 1}, ports: [80]}}
            ---
            x-b: ${UNSET:?}
            services: {a: {environment: {B: 2}, ports: !reset []}, b: {image: b}}
            """)
        self.assertEqual(list(jobs), ["a", "b"])
        self.assertEqual((jobs["a"]["env"], jobs["a"].get("ports")), ({"A": "1", "B": "2"}, None))

    def test_health_checks(self):
        for check, command in (("test: [CMD, a, b c, it's]", ["a", "b c", "it's"]),
                               ("test: [CMD-SHELL, a $$(b) || exit 1]", "a $(b) || exit 1"),
                               ("test: [NONE], interval: 1s", None), ("test: a, disable: true", None)):
            self.assertEqual(self.job(f"healthcheck: {{{check}}}").get("health", {}).get("command"), command)
        job = self.job("healthcheck: {test: a, interval: 1m30s, timeout: 500ms, retries: 1, start_period: 9m}")
        self.assertEqual((job["health"]["timeout"], job["health"]["grace"]), ("0.5s", "630s"))
        self.job("healthcheck: {interval: 1s}")
        self.assert_noted("4: not translated: healthcheck")

    def test_init_and_stop_signal(self):
        job = self.job("init: true\nstop_signal: SIGINT")
        self.assertEqual((job["docker"], job["stop_signal"]), ({"image": "a", "init": True}, "SIGINT"))
        self.assertEqual(self.job("stop_signal: 2")["docker"]["parameters"], ["stop-signal=2"])

    def test_what_two_services_mount_is_shared(self):
        jobs = self.services("""
            services:
              app: {image: a, volumes: [data:/app/up, own:/app, ./var/static:/static, /cache]}
              web: {image: a, volumes: ["data:/srv/up:ro", "./var/static/:/srv/static:ro"]}
              tool: {image: a, volumes: [/out]}
              copy: {image: a, volumes_from: ["tool:ro"]}
            """)
        self.assertEqual({name: job["storage"] for name, job in jobs.items()}, {
            "app": {"myshop-data": "/app/up", "myshop-var-static": "/static"},
            "web": {"myshop-data": "/srv/up:ro", "myshop-var-static": "/srv/static:ro"},
            "tool": {"myshop-tool-out": "/out"},
            "copy": {"myshop-tool-out": "/out:ro"}})
        self.assertEqual(jobs["app"]["data"]["mounts"], {"own": "/app"})
        self.assertNotIn("no longer shared", self.notes)

    def test_ports(self):
        job = self.job("""
            ports:
              - 3000
              - 22:22
              - 127.0.0.1:5000-5001:6000-6001
              - "[::1]:53:53/udp"
              - {target: 443, published: "8443", mode: host}
              - 9:9/sctp
            expose: [7000, 22]
            """)
        self.assertEqual(
            [tuple(port.values()) for port in job["ports"].values()],
            [(3000,), (22,), (6000,), (6001,), (53, "udp"), (443,), (7000,)],
        )
        self.assert_noted("10: not translated")
        self.assertEqual(len(self.job("ports: [1000-1099]")["ports"]), 100)
        self.assertNotIn("not translated", self.notes)
        self.job("ports: [1000-1100]")
        self.assert_noted("4: not translated: ports beyond")

    def test_volumes(self):
        self.options = ["--no-storage"]
        jobs = self.services(
            """
            services:
              a:
                image: a
                volumes:
                  - one:/one/inner
                  - one:/one/
                  - {type: volume, source: two, target: /two, volume: {subpath: x}}
                  - ./missing:/state
                  - /anonymous
                  - /etc/localtime:/etc/localtime:ro
                  - ./conf:/etc/conf:ro
                  - {type: bind, source: ./run.sh, target: /data}
                  - ./run.sh:/one/run.sh
                  - ./binary:/binary
                  - ./key.pem:/key.pem
              b: {build: conf, volumes: [one:/one, ./conf:/src]}
            volumes: {one: ~, two: {external: true}}
            """,
            **{
                "conf/a": "",
                "conf/d/a": "",
                "run.sh": "",
                "binary": b"\0",
                "key.pem": f"PRIVATE KEY-----\n{PASSWORD}\n",
            },
        )
        self.assertEqual(jobs["a"]["data"]["mounts"], {"one": "/one", "state": "/state", "two": "/two"})
        self.assertEqual(jobs["b"]["data"]["mounts"], {"one": "/one"})
        self.assertEqual(jobs["a"]["volumes"], ["/etc/localtime:/etc/localtime:ro"])
        self.assertEqual(
            {file["mount"]: file.get("from", file.get("text")) for file in jobs["a"]["files"].values()},
            {
                "/data": "run.sh",
                "/etc/conf/a": "conf/a",
                "/etc/conf/d/a": "conf/d/a",
                "/key.pem": "%secret:myshop-a.key-pem%\n",
            },
        )
        self.assert_noted(
            "8: not translated: volumes.volume.subpath",
            "10: .* anonymous",
            "14: .* outside the job's volume",
            "15: .* no readable text",
            "17: .* sharing the volume one with a",
            "17: .* directory ./conf",
            "8: the data in /two is not copied",
        )

    def test_paths_are_those_from_the_job_file(self):
        self.job("volumes: [./a.conf:/a.conf]", **{"a.conf": "a"})
        for directory, path in ((self.dir, "a.conf"), (self.dir.parent, "My.Shop/a.conf")):
            with open(directory / "jobs.yaml", "wb") as output:
                self.run_import(str(self.dir / "compose.yaml"), stdout=output)
            self.assertIn(f"from: {path}}}", (directory / "jobs.yaml").read_text())
            self.aurora("job", "inspect", str(directory / "jobs.yaml"))

    def test_secrets_and_configs(self):
        self.shell = {"VALUE": PASSWORD}
        job = self.job(
            "secrets: [file, {source: shell, target: other, mode: 0400}, stored]\nconfigs: [{source: c, target: /c}]",
            top="""
            secrets: {file: {file: it's.txt}, shell: {environment: VALUE}, stored: {external: true, name: tls}}
            configs: {c: {content: "a\\nb ${VALUE}"}, unused: {file: unused}}
            """,
            **{"it's.txt": PASSWORD},
        )
        self.assertEqual(
            {file["mount"]: file["text"] for file in job["files"].values() if "secrets" in file["mount"]},
            {
                "/run/secrets/file": "%secret:myshop-file.file%",
                "/run/secrets/other": "%secret:myshop-value%",
                "/run/secrets/stored": "%secret:tls%",
            },
        )
        self.assertEqual(job["files"]["c"]["text"], "a\nb %secret:myshop-value%")
        self.assertRegex(self.notes, r"secret set shop/prod/myshop-file.file --file 'it'\\''s.txt'\n")
        self.assertIn("  aurora secret set shop/prod/tls\n", self.notes)
        self.assertEqual(re.findall(r"(\d+): not translated: (\S+):", self.notes), [("4", "secrets.mode")])

    def test_mounted_files_with_passwords(self):
        files = {"pw.txt": PASSWORD, "aws/credentials": f"[default]\naws_secret_access_key = {PASSWORD}\n"}
        files |= {"app.yml": f"db:\n  password: {PASSWORD}\n", "plain.conf": "key = a\n# password: b\nlisten 80;\n"}
        mounts = "./pw.txt:/run/secrets/pw:ro, ./aws:/app/.aws:ro, ./app.yml:/app.yml, ./plain.conf:/plain.conf"
        job = self.job(f"volumes: [{mounts}]", **files)
        self.assertEqual(job["files"]["pw"].get("text"), "%secret:myshop-a.run-secrets-pw%")
        self.assertEqual(re.findall(r"see the password in (\S+);", self.notes), ["app.yml:2", "aws/credentials:2"])
        self.assertNotIn(PASSWORD, self.text + self.notes)

    def test_a_mounted_file_in_var_run_secrets(self):
        job = self.job("volumes: [./pw.txt:/var/run/secrets/pw:ro]", **{"pw.txt": PASSWORD})
        self.assertEqual(job["files"]["pw"].get("text"), "%secret:myshop-a.var-run-secrets-pw%")

    def test_anchors_and_extends(self):
        jobs = self.services(
            """
            x-common: &common {image: a, environment: {A: 1}}
            services:
              a: {<<: *common, x-note: a}
              b:
                extends: {file: base/base.yaml, service: middle}
                environment: [B=own]
                command: [own]
                ports: [81:81]
                volumes: [own:/data]
            """,
            **{
                "base/base.yaml": textwrap.dedent("""
                services:
                  base: {image: b, environment: {A: 1, B: 2}, command: [base], ports: [80:80], env_file: b.env}
                  middle: {extends: base, volumes: [./b.env:/data], cgroup: host}
                """),
                "base/b.env": "C=1",
            },
        )
        self.assertEqual(jobs["a"]["env"], {"A": "1"})
        b = jobs["b"]
        self.assertEqual((b["env"], b["args"]), ({"A": "1", "B": "own", "C": "1"}, ["own"]))
        self.assertEqual((len(b["ports"]), b["data"]["mounts"], b.get("files")), (2, {"own": "/data"}, None))
        self.assertRegex(self.notes, r"(?m)^base/base.yaml:4: not translated: cgroup: ")

    def test_order_profiles_and_names(self):
        compose = """
            services:
              Web.Front: {image: a, depends_on: {my_db: {condition: service_healthy}, gone: {required: false}}}
              my_db: {image: a, expose: [1], depends_on: {migrate: {condition: service_completed_successfully}}}
              migrate: {image: a, profiles: [tools], restart: "on-failure:3"}
              debug: {image: a, profiles: [debug]}
            """
        jobs = self.services(compose)
        self.assertEqual(list(jobs), ["migrate", "my_db", "web-front"])
        self.assertIs(jobs["migrate"]["service"], False)
        self.assert_noted('3: service "Web.Front" is the job and the host "web-front"', "6: .*COMPOSE_PROFILES=debug")
        self.assertIn("debug", self.services(compose, **{".env": "COMPOSE_PROFILES=a,debug"}))

    def test_settings_and_what_has_no_equivalent(self):
        job = self.job(
            """
            deploy:
              replicas: 2
              resources: {limits: {cpus: "1.5", memory: 1.5G, pids: 1}, reservations: {memory: 268435456}}
              placement: {constraints: [a]}
            pull_policy: always
            stop_grace_period: 1m
            user: "1:2"
            init: true
            privileged: false
            ulimits: {nofile: {soft: 1, hard: 2}}
            extra_hosts: ["a:10.0.0.1", b=10.0.0.2]
            imgae: a
            "bad\\e[2J\\nfield": a
            network_mode: service:b
            networks: {n: {aliases: [b]}}
            labels: [a=b]
            """,
            top="include: [b.yaml]\nnetworks: {n: null}",
            **{"compose.override.yml": ""},
        )
        self.assertEqual(
            [job[name] for name in ("instances", "ram", "limits", "pull", "stop", "metadata")],
            [2, "256 MB", {"cpus": 1.5, "ram": "1536 MB"}, "always", "60s", {"a": "b"}],
        )
        self.assertEqual(
            job["docker"]["parameters"],
            ["user=1:2", "ulimit=nofile=1:2", "add-host=a:10.0.0.1", "add-host=b:10.0.0.2"],
        )
        self.assertEqual(
            sorted(
                re.findall(r"(?m)^compose.yaml:(\d+): not translated: (\S+): \w", self.notes), key=lambda n: int(n[0])
            ),
            [
                ("1", "compose.override.yml"),
                ("6", "deploy.resources.limits.pids"),
                ("7", "deploy.placement"),
                ("15", "imgae"),
                ("16", "bad?[2J?field"),
                ("17", "network_mode"),
                ("20", "include"),
            ],
        )

    def test_only_what_does_not_listen_runs_once(self):
        jobs = self.services("""
            services:
              migrate: {image: postgres, command: psql -h api, restart: "no"}
              web: {image: a, restart: "no", ports: [80]}
              api: {image: a, restart: "no"}
              db: {image: postgres, restart: "no"}
            """)
        self.assertEqual([name for name, job in jobs.items() if job.get("service") is False], ["migrate"])
        self.assert_noted("3: each release waits for the end of migrate")

    def test_notes_are_true_and_come_once_with_losses_first(self):
        self.services("""
            services:
              shop: {image: a, privileged: true, environment: {SSH_KEY: /a/path, API_KEY: /Ab3/x}}
              db: {image: postgres, environment: [POSTGRES_DB=shop, POSTGRES_USER=shop], volumes: [v:/v]}
              last: {image: a, privileged: true, volumes: [/scratch]}
            volumes: {v: {driver: local, name: myshop_v}}
            """)
        self.assertRegex(self.notes, "differences:\ncompose.yaml:5: writes to /scratch are lost")
        self.assertNotRegex(self.notes, "not translated|uses this service")
        self.assertEqual(re.findall("-allowed_docker_parameters(.*)", self.notes), [" (also for last)"])
        self.assert_noted("3: readers of the job see the passwords")
        self.assertEqual(self.jobs("--data-size=9GB", "compose.yaml")["db"]["data"]["size"], "9GB")

    def test_errors_have_a_line_and_no_output(self):
        self.shell = {"DB_PASSWORD": PASSWORD, "db_password": "another"}
        for compose, error in (
            ("- job: a/b/c", '1: a Compose file must have "services"'),
            ("services:\n  a:", '2: service "a" is empty'),
            ("services:\n  a: {user: a}", '2: .* must have "image" or "build"'),
            ("services:\n  a: {image: a}\n  a: {image: b}", '3: "a" appears twice'),
            ("services:\n  a.b: {image: a}\n  a-b: {image: a}", "3: .* rename one"),
            ("services:\n  a: {image: a, depends_on: [a]}", "2: .* cycle"),
            ("services:\n  a: {image: a, depends_on: [b]}", '2: there is no service "b"'),
            ("services:\n  a: {image: a, environment: {DAY: 2001-12-14}}", '2: .* "DAY" .* put it in quotes'),
            ("services:\n  a: {image: a}\n---\ntext", '4: a Compose file must have "services"'),
            ("services:\n  a: {image: a, environment: [A_KEY=$DB_PASSWORD, B_KEY=$db_password]}", " .* rename one"),
            ("services:\n  a: {extends: a}", "2: .* cycle"),
            ("services:\n  a: {image: '${TAG:?set it}'}", "2: variable TAG is required: set it"),
            ("services:\n  a: {image: '${TAG'}", "2: .* write [$][$]"),
            ('services:\n  a: {image: a, command: "a \'b"}', "2: .* closing quote"),
            ("services:\n  a: {image: a, ports: [65536]}", "2: a port must be"),
            ("services:\n  a: {image: a, ports: [$DB_PASSWORD]}", "2: a port must be"),
            ("services:\n  a: {image: a, ports: 80}", '2: "ports" must be a list'),
            ("services:\n  a: {image: a, volumes: ['a:b']}", "2: .* absolute path"),
            ("services:\n  a: {image: a, secrets: [b]}", '2: .* one of the "secrets"'),
            ("services:\n  a: {image: a, env_file: none}", "2: .*No such file"),
            ("services:\n  a: {image: a, healthcheck: {test: [curl]}}", "2: .* must start with CMD"),
            ("services:\n" + "".join(f"  s{i}: {{image: a}}\n" for i in range(201)), "1: .* at most 200 services"),
        ):
            self.write({"compose.yaml": compose})
            done = self.run_file(status=3)
            self.assertRegex(done.stderr, f"^compose.yaml:{error}[^\n]*\n$")
            self.assertEqual((done.stdout, "sesame" in done.stderr), ("", False))


class Merging(Case):
    def merged(self, first, second):
        top = "\nsecrets: {s: {file: s}, t: {file: t}}"
        self.write({"a.yaml": f"services: {{test: {{image: a, {first}}}}}{top}", "x": "X=1", "y": "Y=1",
                    "other/b.yaml": f"services: {{test: {{{second}}}}}"})
        job = self.jobs("-f", "a.yaml", "-f", "other/b.yaml")["test"]
        return job | job["docker"]

    def test_the_rules_of_the_specification(self):
        secret = {"s": {"mount": "/run/secrets/s", "text": "%secret:myshop-t.file%", "template": True}}
        for first, second, field, expected in (
            ("command: [a]", "command: [b]", "args", ["b"]),
            ("command: [a]", "command: null", "args", None),
            ("user: a", "user: null", "parameters", ["user=a"]),
            ("environment: [A=1, B=1, C=1]", "environment: {B: 2, C: !reset null}", "env", {"A": "1", "B": "2"}),
            ("environment: [A=1]", "environment: !override [B=2]", "env", {"B": "2"}),
            ("ports: [80]", "ports: !reset []", "ports", None),
            ("ports: [80]", "ports: [{target: 80}]", "ports", {"tcp80": {"container": 80}}),
            ("env_file: x", "env_file: [./x, y]", "env", {"X": "1", "Y": "1"}),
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
            "p/one": "B=2\nPASSWORD=second", "p/two": "B=3", "p/db/e": "E=db", "p/db/in/e": "E=in",
        })
        jobs = self.jobs("-f", "p/a.yaml", "-f", "p/b.yaml").values()
        self.assertEqual([(j["job"], j["docker"]["image"], j["env"], j.get("args")) for j in jobs],
                         [("p/devel/db", "outer1", {"E": "in"}, ["over"]),
                          ("p/devel/app", "outer3", {"E": "db"}, None)])
        self.assertEqual([self.run_import("--print-secret", j["secrets"]["PASSWORD"], "p/a.yaml").stdout for j in jobs],
                         ["first\n", "second\n"])

    def test_a_file_may_be_included_twice(self):
        self.write({"a": {"include": ["b", "c"]}, "b": {"include": ["./c"]},
                    "c": {"services": {"c": {"image": "c", "ports": [80], "volumes": ["v:/v"]}}}})
        self.assertEqual((self.jobs("a"), self.notes.replace("./", "")), (self.jobs("c"), self.notes))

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
        self.assertEqual(job["data"]["mounts"], {"data-files": "/app/data", "blobs": "/blobs"})
        self.assertEqual(re.findall(r"(\S+) is not mounted", self.notes), ["/app", "/conf", "/src"])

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
        if f" {mount.target} is not mounted: " in self.notes:
            losses += " is not mounted, and so lost"
        if name := self.shared_name(jobs, mount):
            self.assertLessEqual({o.source for o in others if self.shared_name(jobs, o) == name}, {mount.source})
            others = [o for o in others if self.shared_name(jobs, o) != name]
        is_shared = any(contains(mount.source, o.source) or contains(o.source, mount.source) for o in others)

        if mount.target in data.get("scratch", []):
            self.assertRegex(losses, "lost", mount)
        elif paths.get(innermost) != "data" and not name:
            is_in_other_mount = innermost and " is not mounted" not in losses
            expected = f"go to the mount at {innermost}( |$)|fail" if is_in_other_mount else "lost"
            self.assertRegex(losses, expected, mount)
        elif name and is_shared:
            self.assertIn('is in "storage", but', losses, mount)
            self.assertNotIn("no longer shared", losses, mount)
        elif is_shared or (mount.source and "instances" in job and not name):
            self.assertRegex(losses, "lost|no longer shared", mount)
        elif mount.source in ("./new", "./new/in"):  # they do not exist, so there is nothing to copy
            self.assertNotIn("no longer shared", losses, mount)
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
        self.write({"media/a": "\0"})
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
        self.assertEqual(list(jobs["front"]["ports"].values()), [{"container": 80}])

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
