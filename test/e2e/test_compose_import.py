"""`aurora job import`: what each part of a Compose file becomes. A scheduler plans every job file that it prints."""

import json
import re
import shutil
import tempfile
import textwrap
import unittest
from pathlib import Path

from task_client import TaskClientTest, new_cluster

FLAGS = ("-allowed_container_types=DOCKER", "-allow_docker_parameters=true", "-allow_container_volumes=true")
PASSWORD = "open-sesame"


class Import(TaskClientTest):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(new_cluster(*FLAGS, "-mesos_role=aurora", "-shared_storage=/srv/shared"))
        cls.c.start()

    def setUp(self):
        self.shell, self.options = {}, ()
        self.dir = Path(tempfile.mkdtemp(dir=self.c.dir), "My.Shop")
        self.addCleanup(shutil.rmtree, self.dir.parent)

    def client_env(self):
        return super().client_env() | self.shell

    def write(self, files):
        for name, content in files.items():
            (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
            (self.dir / name).write_bytes(content if isinstance(content, bytes) else textwrap.dedent(content).encode())

    def run_import(self, *options, status=0):
        options = (*self.options, *options)
        return self.aurora("job", "import", "--key=shop/prod", *options, str(self.dir / "compose.yaml"), status=status)

    def jobs(self, compose, **files):
        """The jobs by name. Sets self.text and self.notes, which is without the directory."""
        self.write({"compose.yaml": compose, **files})
        done = self.run_import()
        self.text, self.notes = done.stdout.decode(), done.stderr.decode().replace(f"{self.dir}/", "")
        self.aurora("job", "plan", "-", stdin=done.stdout)
        jobs = json.loads(self.run_import("--json").stdout.decode().replace(f"{self.dir}/", ""))
        return {job["job"].removeprefix("shop/prod/"): job for job in jobs}

    def job(self, fields, top="", **files):
        """Of the service `a`, whose fields start in line 4."""
        fields = textwrap.indent(textwrap.dedent(fields).strip("\n"), "    ")
        return self.jobs(f"services:\n  a:\n    image: a\n{fields}\n{textwrap.dedent(top)}", **files)["a"]

    def assert_noted(self, *patterns):
        for pattern in patterns:
            self.assertRegex(self.notes, f"(?m)^compose.yaml:{pattern}")

    def secret(self, name):
        return self.run_import("--print-secret", name).stdout.decode().removesuffix("\n")

    def test_a_name_that_depends_on_another_mount(self):
        job = self.job("volumes: [./a:/srv/db, ./b:/opt/db]")
        self.assertEqual(job["data"]["mounts"], {"db": "/opt/db", "db-2": "/srv/db"})
        self.assert_noted('4: /srv/db is stored as "db-2"')

    def test_a_service_without_restart_among_others(self):
        self.jobs("services:\n  seed: {image: a}\n  web: {image: a, ports: [80]}\n  work: {image: a, restart: always}")
        self.assertEqual(re.findall(r"(\d+): the job is restarted .*false\"\n", self.notes), ["2"])

    def test_a_directory_gets_the_default_size(self):
        self.job("volumes: [./photos:/library]")
        self.assert_noted("4: ./photos must fit .* 1 GB")

    def test_other_ways_to_turn_passwords_off(self):
        self.shell = {"POSTGRES_HOST_AUTH_METHOD": "trust"}
        for fields, is_open in (("env_file: vars", True), ("environment: [POSTGRES_HOST_AUTH_METHOD]", True),
                                ("environment: [MYSQL_ALLOW_EMPTY_PASSWORD=1]", True),
                                ("environment: [ALLOW_EMPTY_PASSWORD=no]", False)):
            self.job(fields, vars="POSTGRES_HOST_AUTH_METHOD=trust")
            self.assertEqual("asks for no password" in self.notes, is_open, fields)

    def test_a_small_file_and_no_scheduler(self):
        self.write({"compose.yaml": "version: '3'\nservices:\n  web: {build: ., ports: [8080:80], container_name: w}"})
        self.shell = {"AURORA_URL": "not a URL"}
        self.assertEqual(
            self.aurora("job", "import", str(self.dir / "compose.yaml")).stdout.decode(),
            textwrap.dedent("""\
                # Imported from compose.yaml. Jobs are deployed from top to bottom.
                # Not needed for jobs: container_name, version.

                # compose.yaml:3: build the image myshop-web, push it to a registry, and name it in "docker"
                - job: myshop/devel/web
                  docker: {image: myshop-web}
                  ports: {http: {host: 8080, container: 80}}
                  cpus: 0.25
                  ram: 512 MB
                  limits:
                    ram: 4 GB  # a guess; a task that needs more is killed
                  stop: 10s
                  update: {watch: 30s}
                """),
        )

    def test_other_subcommands_point_to_it(self):
        self.write({"compose.yaml": "name: shop\nservices:\n  web: {image: a}"})
        for verb in ("plan", "run", "inspect"):
            error = self.aurora("job", verb, str(self.dir / "compose.yaml"), status=3).stderr.decode()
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
            self.assertEqual((job.get("entrypoint"), job.get("args"), self.notes), (entrypoint, args, ""), fields)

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
        self.assertEqual(job["ports"], {"http": {"host": 5434, "container": 80}})
        self.assert_noted("6: variable UNSET is not set", "8: variable UNSET is not set")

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
        url = {"template": "postgres://u:%secret:prod-pg%@db/%20"}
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
        self.assert_noted("11: readers of the job see the password in OWN_PASSWORD")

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

    def test_a_database_without_a_password(self):
        self.job("environment: [POSTGRES_HOST_AUTH_METHOD=trust]")
        self.assert_noted("4: the database asks for no password")

    def test_hide_passwords(self):
        self.options, self.shell = ("--hide-passwords",), {"A_PASSWORD": "other"}
        job = self.job(f"environment: {{DB_PASSWORD: {PASSWORD}, A: b}}\nvolumes: [./app.yml:/app.yml]",
                       **{"app.yml": f"password: {PASSWORD}"})
        self.assertEqual((job["env"], self.secret(job["secrets"]["DB_PASSWORD"])), ({"A": "b"}, PASSWORD))
        self.assertEqual([file.get("text") for file in job["files"].values()], ["%secret:prod-app-yml%"])
        self.assertIn("--print-secret prod-a-db-password --hide-passwords", self.notes)
        self.write({"compose.yaml": "services: {a: {image: a, command: $A_PASSWORD}}"})
        self.assertIn(b"no secret can stand", self.run_import(status=3).stderr)

    def test_env_file(self):
        files = {"a.env": "A=1", "b.env": f"DB_PASSWORD={PASSWORD}", "c.env": "A=${TAG}\nTAG", "raw": "A='$x' #"}
        job = self.job("env_file: [a.env, {path: b.env}, {path: none, required: false}]", **files)
        self.assertEqual(job["env_file"], ["a.env", {"secret": "prod-b-env"}])
        self.assertIn("aurora secret set shop/prod/prod-b-env --file b.env", self.notes)
        self.assert_noted("4: the optional file none")

        self.shell = {"TAG": "2"}
        job = self.job("env_file: [a.env, b.env, c.env]\nenvironment: {TAG: 3}")
        self.assertEqual((job.get("env_file"), job["env"]), (None, {"A": "2", "TAG": "3"}))
        self.assertEqual(self.secret(job["secrets"]["DB_PASSWORD"]), PASSWORD)
        self.assertEqual(self.job("env_file: [{path: raw, format: raw}]")["env"], {"A": "'$x' #"})

    def test_health_checks(self):
        usual = {"every": "30s", "timeout": "30s", "grace": "90s", "failures": "unlimited"}
        for check, health in (
            ("test: [CMD, a, b c, '', it's]", usual | {"command": "a 'b c' '' 'it'\\''s'"}),
            ("test: [CMD-SHELL, a $$(b) || exit 1]", usual | {"command": "a $(b) || exit 1"}),
            (
                "test: a, interval: 1m30s, timeout: 500ms, retries: 1, start_period: 2m",
                {"command": "a", "every": "90s", "timeout": "0.5s", "grace": "210s", "failures": "unlimited"},
            ),
            ("test: [NONE], interval: 1s", None),
            ("test: a, disable: true", None),
        ):
            self.assertEqual(self.job(f"healthcheck: {{{check}}}").get("health"), health)
            self.assertEqual(re.findall("needs sh|before its check passes|not translated", self.notes),
                             ["needs sh"] * ("[CMD," in check) + ["before its check passes"] * bool(health))
        self.job("healthcheck: {interval: 1s}")
        self.assert_noted("4: not translated: healthcheck")
        self.assertEqual(self.job("healthcheck: {test: a, interval: 1s}")["health"]["grace"], "60s")

    def test_init_and_stop_signal(self):
        job = self.job("init: true\nstop_signal: SIGINT")
        self.assertEqual((job["docker"], job["stop_signal"]), ({"image": "a", "init": True}, "SIGINT"))
        self.assertEqual(self.job("stop_signal: 2")["docker"]["parameters"], ["stop-signal=2"])

    def test_what_two_services_mount_is_shared(self):
        jobs = self.jobs("""
            services:
              app: {image: a, volumes: [data:/app/up, own:/app, ./var/static:/static, /cache]}
              web: {image: a, volumes: ["data:/srv/up:ro", "./var/static/:/srv/static:ro"]}
              tool: {image: a, volumes: [/out]}
              copy: {image: a, volumes_from: ["tool:ro"]}
            """)
        self.assertEqual({name: job["storage"] for name, job in jobs.items()}, {
            "app": {"data": "/app/up", "var-static": "/static"},
            "web": {"data": "/srv/up:ro", "var-static": "/srv/static:ro"},
            "tool": {"tool-out": "/out"},
            "copy": {"tool-out": "/out:ro"}})
        self.assertEqual(jobs["app"]["data"]["mounts"], {"own": "/app"})
        self.assertNotIn("no longer shared", self.notes)
        self.assert_noted("3: the data in /static is not copied", "3: .*-shared_storage")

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
            [(3000,), (22, 22), (5000, 6000), (5001, 6001), (53, 53, "udp"), (8443, 443), (7000, 7000)],
        )
        self.assert_noted("7: Compose opened this port only on 127.0.0.1", "10: not translated", "11: port 7000, which")
        self.assertEqual(len(self.job("ports: [1000-1099]")["ports"]), 100)
        self.assertEqual(self.notes, "")
        self.job("ports: [1000-1100]")
        self.assert_noted("4: not translated: ports beyond")

    def test_ports_that_other_services_use(self):
        jobs = self.jobs(
            """
            services:
              web: {image: a, volumes: [./site.conf:/site.conf], depends_on: [built, unknown]}
              app: {image: a, environment: [DB=db, URL=http://api:81/cache, OLD=es:9200], ports: [8080:8000]}
              api: {image: a}
              db: {image: "docker.io/library/postgres:17@sha256:0"}
              cache: {image: redis}
              built: {build: built}
              unknown: {image: a, container_name: es}
            """,
            **{"site.conf": "proxy_pass http://app:8000;", "built/Dockerfile": "FROM a\nEXPOSE 3000/tcp"},
        )
        self.assertEqual(
            {name: [port["host"] for port in job.get("ports", {}).values()] for name, job in jobs.items()},
            {"web": [], "app": [8080, 8000], "api": [81], "db": [5432], "cache": [], "built": [3000], "unknown": []},
        )
        self.assert_noted(
            "6: port 5432, which Compose kept private",
            "7: without ports",
            "9: web uses this service",
            '9: not translated: the host name "es"',
        )

    def test_volumes(self):
        self.options = ["--no-storage"]
        jobs = self.jobs(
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
        self.assertEqual(jobs["b"]["data"], {"size": "1 GB", "mount": "/one"})
        self.assertEqual(jobs["a"]["volumes"], ["/etc/localtime:/etc/localtime:ro"])
        self.assertEqual(
            {file["mount"]: file.get("from", file.get("text")) for file in jobs["a"]["files"].values()},
            {
                "/data": "run.sh",
                "/etc/conf/a": "conf/a",
                "/etc/conf/d/a": "conf/d/a",
                "/key.pem": "%secret:prod-key-pem%\n",
            },
        )
        self.assert_noted(
            "6: /one/inner is now a part",
            "8: not translated: volumes.volume.subpath",
            "9: .* starts empty",
            "10: .* anonymous",
            "11: .* whichever agent",
            "14: .* outside the job's volume",
            "15: .* no readable text",
            "17: .* sharing the volume one with a",
            "17: .* directory ./conf",
            "18: not translated: volumes.external",
        )

    def test_paths_are_those_from_the_job_file(self):
        self.job("volumes: [./a.conf:/a.conf]", **{"a.conf": "a"})
        for directory, path in ((self.dir, "a.conf"), (self.dir.parent, "My.Shop/a.conf")):
            with open(directory / "jobs.yaml", "wb") as output:
                client = self.spawn("job", "import", str(self.dir / "compose.yaml"), stdout=output)
                self.assertEqual(client.wait(), 0)
            self.assertIn(f"from: {path}}}", (directory / "jobs.yaml").read_text())
            self.aurora("job", "plan", str(directory / "jobs.yaml"))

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
                "/run/secrets/file": "%secret:prod-file%",
                "/run/secrets/other": "%secret:prod-value%",
                "/run/secrets/stored": "%secret:tls%",
            },
        )
        self.assertEqual(job["files"]["c"]["text"], "a\nb %secret:prod-value%")
        self.assertRegex(self.notes, r"secret set shop/prod/prod-file --file 'it'\\''s.txt'\n")
        self.assertIn("  aurora secret set shop/prod/tls\n", self.notes)
        self.assertEqual(re.findall(r"(\d+): not translated: (\S+):", self.notes), [("4", "secrets.mode")])

    def test_mounted_files_with_passwords(self):
        files = {"pw.txt": PASSWORD, "aws/credentials": f"[default]\naws_secret_access_key = {PASSWORD}\n"}
        files |= {"app.yml": f"db:\n  password: {PASSWORD}\n", "plain.conf": "key = a\n# password: b\nlisten 80;\n"}
        mounts = "./pw.txt:/run/secrets/pw:ro, ./aws:/app/.aws:ro, ./app.yml:/app.yml, ./plain.conf:/plain.conf"
        job = self.job(f"volumes: [{mounts}]", **files)
        self.assertEqual(job["files"]["pw"].get("text"), "%secret:prod-pw-txt%")
        self.assertEqual(re.findall(r"see the password in (\S+);", self.notes), ["app.yml:2", "aws/credentials:2"])
        self.assertNotIn(PASSWORD, self.text + self.notes)

    def test_a_mounted_file_in_var_run_secrets(self):
        job = self.job("volumes: [./pw.txt:/var/run/secrets/pw:ro]", **{"pw.txt": PASSWORD})
        self.assertEqual(job["files"]["pw"].get("text"), "%secret:prod-pw-txt%")

    def test_anchors_and_extends(self):
        jobs = self.jobs(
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
                "base/base.yaml": """
                services:
                  base: {image: b, environment: {A: 1, B: 2}, command: [base], ports: [80:80], env_file: b.env}
                  middle: {extends: base, volumes: [./b.env:/data], cgroup: host}
                """,
                "base/b.env": "C=1",
            },
        )
        self.assertEqual(jobs["a"]["env"], {"A": "1"})
        b = jobs["b"]
        self.assertEqual((b["env"], b["args"], b["env_file"]), ({"A": "1", "B": "own"}, ["own"], ["base/b.env"]))
        self.assertEqual((len(b["ports"]), b["data"]["mount"], b.get("files")), (2, "/data", None))
        self.assertRegex(self.notes, r"^base/base.yaml:4: not translated: cgroup: .*\nAnother project .*\n$")

    def test_order_profiles_and_names(self):
        compose = """
            services:
              Web.Front: {image: a, depends_on: {my_db: {condition: service_healthy}, gone: {required: false}}}
              my_db: {image: a, expose: [1], depends_on: {migrate: {condition: service_completed_successfully}}}
              migrate: {image: a, profiles: [tools], restart: "on-failure:3"}
              debug: {image: a, profiles: [debug]}
            """
        jobs = self.jobs(compose)
        self.assertEqual(list(jobs), ["migrate", "my_db", "web-front"])
        self.assertEqual((jobs["migrate"]["service"], jobs["migrate"]["retries"]), (False, 3))
        self.assert_noted('3: service "Web.Front" is the job and the host "web-front"', "6: .*COMPOSE_PROFILES=debug")
        self.assertIn("debug", self.jobs(compose, **{".env": "COMPOSE_PROFILES=a,debug"}))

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
                ("18", "networks.aliases"),
                ("20", "include"),
            ],
        )
        self.assertEqual(self.notes.count("Not needed for jobs: networks.\n"), 1)

    def test_only_what_does_not_listen_runs_once(self):
        jobs = self.jobs("""
            services:
              migrate: {image: postgres, command: psql -h api, restart: "no"}
              web: {image: a, restart: "no", ports: [80]}
              api: {image: a, restart: "no"}
              db: {image: postgres, restart: "no"}
            """)
        self.assertEqual([name for name, job in jobs.items() if job.get("service") is False], ["migrate"])
        self.assert_noted("3: the job runs once", "6: writes to the database are lost")

    def test_notes_are_true_and_come_once_with_losses_first(self):
        self.jobs("""
            services:
              shop: {image: a, privileged: true, environment: {SSH_KEY: /a/path, API_KEY: /Ab3/x}}
              db: {image: postgres, environment: [POSTGRES_DB=shop, POSTGRES_USER=shop], volumes: [v:/v]}
              last: {image: a, privileged: true, volumes: [/scratch], environment: [U, V, W]}
            volumes: {v: {driver: local, name: myshop_v}}
            """)
        self.assertRegex(self.notes, "^compose.yaml:5: writes to /scratch are lost")
        self.assertNotRegex(self.notes, "not translated|SSH_KEY|uses this service")
        self.assertEqual(re.findall("-allow_docker_parameters(.*)", self.notes), [" (also for last)"])
        self.assert_noted("5: variable U and 2 more")
        self.assert_noted("3: .* API_KEY", "4: .* gets 1 GB", "4: .*tier: preferred", "4: .* no memory limit")
        self.assertEqual(json.loads(self.run_import("--json", "--data-size=9GB").stdout)[1]["data"]["size"], "9GB")

    def test_errors_have_a_line_and_no_output(self):
        self.shell = {"DB_PASSWORD": PASSWORD}
        for compose, error in (
            ("- job: a/b/c", '1: a Compose file must have "services"'),
            ("services:\n  a:", '2: service "a" is empty'),
            ("services:\n  a: {user: a}", '2: .* must have "image" or "build"'),
            ("services:\n  a: {image: a}\n  a: {image: b}", '3: "a" appears twice'),
            ("services:\n  a.b: {image: a}\n  a-b: {image: a}", "3: .* rename one"),
            ("services:\n  a: {image: a, depends_on: [a]}", "2: .* cycle"),
            ("services:\n  a: {image: a, depends_on: [b]}", '2: there is no service "b"'),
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
            done = self.run_import(status=3)
            self.assertRegex(done.stderr.decode(), f"^\\S+compose.yaml:{error}[^\n]*\n$")
            self.assertEqual((done.stdout, b"sesame" in done.stderr), (b"", False))


if __name__ == "__main__":
    unittest.main()
