"""`aurora job import --application`. A scheduler with the packaged limits plans every file that it prints."""

import base64
import json
import os
import re
import shlex
import tempfile
import unittest
from pathlib import Path

from task_client import TaskClientTest, new_cluster
from tiers import in_ci

TIER = "full"

FLAGS = ("-allowed_container_types=DOCKER", "-allowed_docker_parameters=harmless", "-allowed_host_paths=harmless",
         "-mesos_role=aurora", "-shared_storage=/srv/shared")
HOST = "shop.example.com"
DB = {"image": "postgres:17", "volumes": ["db:/var/lib/postgresql/data"]}
TRAEFIK = {"image": "traefik:v3", "ports": ["80:80", "443:443"], "command": ["--email=${UNSET}"],
           "volumes": ["/var/run/docker.sock:/var/run/docker.sock:ro", "acme:/acme"]}
CADDY = {"image": "caddy:2", "ports": ["80:80", "443:443", "443:443/udp"], "volumes": ["./conf:/etc/caddy/Caddyfile"]}
NGINX = {"image": "nginx", "ports": ["80:80"], "volumes": ["./conf:/etc/nginx/conf.d/default.conf:ro"]}
NGINX_PROXY = {"image": "nginxproxy/nginx-proxy", "ports": ["80:80"]}


def labelled(*more, rule=f"Host(`{HOST}`)"):
    labels = [f"routers.web.rule={rule}", "services.web.loadBalancer.server.port=8000", *more]
    return {"labels": [f"traefik.http.{label}" for label in labels]}


class Application(TaskClientTest):
    @classmethod
    def setUpClass(cls):
        key = cls.enterClassContext(tempfile.NamedTemporaryFile(buffering=0))
        key.write(base64.b64encode(os.urandom(32)))
        cls.c = cls.enterClassContext(new_cluster(*FLAGS, f"-secrets_key_file={key.name}"))
        cls.c.start()

    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_import(self, *options, status=0):
        path = str(self.dir / "compose.yaml")
        done = self.aurora("job", "import", "--application=shop/prod/site", *options, path, status=status)
        self.notes = done.stderr.decode()
        return done.stdout.decode()

    def write(self, **services):
        compose = {"services": {name: {"image": "a"} | fields for name, fields in services.items()}}
        (self.dir / "compose.yaml").write_text(json.dumps(compose, indent=1))

    def load(self, *options, conf="", binds=(), **services):
        """Sets self.jobs, self.text and self.notes. Returns the job and the container's port for each route."""
        self.write(**services)
        (self.dir / "conf").write_text(conf)
        self.text = self.run_import(*options)
        self.assertIn(b"Would make release 1", self.aurora("job", "plan", *binds, "-", stdin=self.text.encode()).stdout)
        self.jobs = {job["job"].split("/")[-1]: job for job in json.loads(self.run_import("--json", *options))["jobs"]}

        routes = {}
        for name, job in self.jobs.items():
            for entry in job.get("routes", []):
                route = {"path": "", "port": "http"} | ({"host": entry} if isinstance(entry, str) else entry)
                routes[route["host"] + route["path"]] = f"{name}:{job['ports'][route['port']]['container']}"
        return routes

    def fixed_ports(self):
        return [port["host"] for job in self.jobs.values() for port in job.get("ports", {}).values() if "host" in port]

    def refusal(self, *options: str, **services: object) -> list[str]:
        """The options that the import prints instead of choosing."""
        self.write(**services)
        self.assertEqual(self.run_import(*options, status=3), "")
        return re.findall(r"--host (\S+)", self.notes)

    @in_ci
    def test_a_project_behind_traefik(self):
        services = {"proxy": TRAEFIK, "web": labelled() | {"depends_on": ["db", "proxy"]}, "db": DB}
        self.assertEqual((self.load(**services), list(self.jobs)), ({}, ["db", "web"]))
        self.assertRegex(self.notes, f"\\ABefore you run the file:\n.*routed by labels.* --host web:8000={HOST}")
        self.assertEqual(self.refusal(f"--host={HOST}", **services), [f"web:8000={HOST}"])

        self.assertEqual(self.load(f"--host=web={HOST}", **services), {HOST: "web:8000"})
        self.assertEqual(self.jobs["db"]["ports"], {"tcp5432": {"container": 5432}})
        self.assertEqual(self.jobs["db"]["data"]["backup"]["dump"], "postgres")
        self.assertEqual([job["health"]["port"] for job in self.jobs.values()], ["tcp5432", "http"])
        self.assertRegex(self.notes, r"\ACheck these differences:\n.*proxy is left out")

    @in_ci
    def test_a_host_goes_to_the_only_published_service(self):
        for services, target in (
            ({"git": {"ports": ["2222:22", "3000:3000"]}, "db": DB | {"ports": ["5432:5432"]}}, "git:3000"),
            ({"planner": {"ports": ["4007:5000"]}, "queue-ui": {"ports": ["127.0.0.1:8080:8080"]}}, "planner:5000"),
            ({"a": {"ports": ["443:443", "80:80", "8080:80", "[::1]:81:81"], "expose": [82]}}, "a:80"),
        ):
            self.assertEqual((self.load("--host", HOST, **services), self.fixed_ports()), ({HOST: target}, []))
            self.assertIn(f"{HOST} leads to port", self.notes)

    @in_ci
    def test_a_doubtful_host_is_refused_with_the_choices(self):
        for services, choices in (
            ({"web": {"ports": ["80:80"]}, "sql": {"image": "adminer", "ports": [8080]}}, "web:80 sql:8080"),
            ({"a": {"ports": ["8000:8000", "8001:8001"]}}, "a:8000 a:8001"),
            ({"a": {"ports": ["127.0.0.1:2368:2368"]}}, "a:2368"),
            ({"a": {"ports": ["100.64.0.1:80:80"]}}, "a:80"),
            ({"a": {"ports": ["443:443"]}, "mail": {"ports": [8025]}}, "a:PORT mail:8025"),
            ({"a": {"network_mode": "host"}, "mail": {"ports": [8025]}}, "a:PORT mail:8025"),
            ({"proxy": TRAEFIK, "web": {}, "mail": {"ports": [8025]}}, "mail:8025"),
            ({"web": labelled(), "mail": {"ports": [8025]}}, "web:8000 mail:8025"),
            ({"a": {"healthcheck": {"test": "curl localhost:5800/up"}}}, "SERVICE:PORT"),
        ):
            self.assertEqual(self.refusal("--host=x.org", **services), [f"{c}=x.org" for c in choices.split()])

        self.assertEqual(self.refusal("--host=a=x.org", a={"ports": ["127.0.0.1:81:81"], "expose": [80]}),
                         ["a:81=x.org", "a:80=x.org"])

    def test_several_hosts(self):
        twins = {"a": {"ports": ["127.0.0.1:3000:3000"]}, "b": {"ports": [4000]}}
        routes = self.load("--host=a=X.org", "--host=x.org/api/", "--host=b:81=y.org", "--host=a=x.org", **twins)
        self.assertEqual(routes, {"x.org": "a:3000", "x.org/api": "b:4000", "y.org": "b:81"})

        self.load("--host=x.org", web={"ports": [80], "environment": {"BASE_URL": "http://localhost"}})
        self.assertRegex(self.notes, r"\ABefore you run.*\n.*change BASE_URL")

    def test_without_a_host_nothing_is_published(self):
        self.assertEqual((self.load(web={"ports": ["8080:80", "2222:22"]}), self.fixed_ports()), ({}, []))
        self.assertRegex(self.notes, r"\ABefore you run the file:\n.*add --host web:80=NAME\n")
        self.assertRegex(self.notes, r'port 2222 of web is no longer published; for a fixed port.*ports\.tcp22\n')

    def test_wrong_options(self):
        self.write(a={"ports": [3000]}, b={"ports": [3000]}, proxy=TRAEFIK)
        for options, status, message in (
            ("--host=proxy=x.org", 3, "not left out"), ("--host=c=x.org", 3, 'got "c"'),
            ("--host=a=x.org --host=b=x.org", 3, "to both"), ("--host=https://x.org", 2, "no scheme"),
            ("--host=a:0=x.org", 2, "from 1 to"), ("--host=a=", 2, "empty"), ("--key=a/b", 2, "remove --key"),
            ("--application=a/b", 2, "ROLE/ENV/NAME"), ("--application=a/{{;}}/c", 2, "ROLE/ENV/NAME"),
            ("--application=a/{{env}}/c --set-secrets", 2, "add --bind env=VALUE"),
            ("--application=a/{{env}}/c --bind=env=;", 2, "no ROLE/ENV"),
        ):
            self.assertEqual(self.run_import(*options.split(), status=status), "")
            self.assertIn(message, self.notes)

    def test_routing_by_labels_is_named(self):
        hook = f"Host(`{HOST}`) && PathPrefix(`/hook`)"
        for web, option in (
            (labelled(f"routers.plain.rule=Host(`{HOST}`)"), f"web:8000={HOST}"),
            (labelled(f"routers.plain.rule=Host(`{HOST}`)", rule=hook), "web:8000=NAME[/PATH]"),
            (labelled(rule="Host(`a.org`) || Host(`b.org`)"), "web:8000=NAME[/PATH]"),
            ({"deploy": labelled()}, f"web:8000={HOST}"),
            ({"labels": ["traefik.enable=true"]}, "web:PORT=NAME[/PATH]"),
            ({"labels": {"caddy": "a.org", "caddy.reverse_proxy": "{{upstreams 8000}}"}}, "web:8000=a.org"),
            ({"environment": {"VIRTUAL_HOST": "a.org", "VIRTUAL_PORT": 8000}}, "web:8000=a.org"),
        ):
            self.assertEqual(self.load(web=web), {})
            self.assertIn(f" --host {option}. ", self.notes)

        self.load(web={"labels": [*labelled()["labels"], "traefik.enable=false"]})
        self.assertNotIn("--host", self.notes)

        web = labelled("routers.web.middlewares=m", "middlewares.m.basicauth.users=a:sesame")
        for options in (), (f"--host=web={HOST}",):
            self.load(*options, web=web)
            self.assertRegex(self.notes, r"\ABefore you run the file:\n.*none of the proxy's logins.*web\.middlewares")
            self.assertNotIn("sesame", self.text + self.notes)

    def test_a_proxy_with_rules_of_its_own_stays(self):
        conf = "server { auth_basic x; location / { proxy_pass http://app:8000; } }"
        for proxy in NGINX, CADDY, TRAEFIK | {"volumes": ["./conf:/etc/traefik/traefik.yml"]}:
            self.assertEqual(self.load(f"--host={HOST}", conf=conf, proxy=proxy, app={}), {HOST: "proxy:80"})
            self.assertEqual([Path(file["from"]).name for file in self.jobs["proxy"]["files"].values()], ["conf"])
            self.assertEqual(self.jobs["app"]["ports"], {"tcp8000": {"container": 8000}})
            self.assertIn("X-Forwarded-For", self.notes.partition("Check these")[0])

        self.assertEqual(self.load(f"--host=app:8000={HOST}", conf=conf, proxy=NGINX, app={}), {HOST: "app:8000"})
        self.assertRegex(self.notes, r"\ABefore you run the file:\n.*bypasses proxy")

        self.load(web={}, proxy=NGINX_PROXY, acme={"image": "nginxproxy/acme-companion"})
        self.assertEqual((list(self.jobs), self.notes.count("is left out")), (["web"], 2))

    def test_checks_behave_as_under_compose(self) -> None:
        words = ["/app", "health check", "$$HOME", "", "http://localhost:8000/{{x}}"]
        self.load(web={"healthcheck": {"test": ["CMD", *words], "retries": 25}},
                  shell={"healthcheck": {"test": ["CMD-SHELL", "a || b"]}},
                  once={"healthcheck": {"test": "a", "retries": 1}})
        checks = {name: (job["health"]["command"], job["health"].get("unavailable_after"))
                  for name, job in self.jobs.items()}
        self.assertEqual(checks, {"web": (["/app", "health check", "$HOME", "", "http://localhost:8000/{{{{x}}"], 25),
                                  "shell": ("a || b", 3), "once": ("a", None)})
        self.assertEqual(self.notes.count("before its check passes"), 1)

        (self.dir / ".env").write_text("API_TOKEN=open-sesame")
        self.load(web={"healthcheck": {"test": ["CMD", "/app", "${API_TOKEN}"]}})
        self.assertEqual(self.jobs["web"]["health"]["command"], '/app "$CHECK_API_TOKEN"')
        self.assertIn("needs sh", self.notes)

    def test_a_database_is_not_checked_through_its_socket(self) -> None:
        for image, test, port, ram in (("mysql:8.4", ["CMD", "mysqladmin", "ping", "-h", "localhost"], "tcp3306", 512),
                                       ("mariadb:11", "mariadb-admin ping", "tcp3306", 128),
                                       ("postgres:17", ["CMD-SHELL", "pg_isready -U a"], "tcp5432", 64),
                                       ("postgres:17", "pg_isready -h 127.0.0.1", None, 64),
                                       ("mariadb:11", ["CMD", "healthcheck.sh", "--connect"], None, 128)):
            self.load(db={"image": image, "healthcheck": {"test": test, "retries": 5}}, web={"depends_on": ["db"]})
            health = self.jobs["db"]["health"]
            self.assertEqual((health.get("port"), "command" in health), (port, not port))
            self.assertEqual(health["unavailable_after"], 5)
            self.assertEqual(self.jobs["db"]["ram"], f"{ram} MB")

        self.load(backups={"image": "mariadb", "command": "sh -c 'mariadb-dump'"})
        self.assertEqual(self.jobs["backups"]["ram"], "64 MB")

        self.load(db=DB | {"command": "postgres -c listen_addresses=", "healthcheck": {"test": "pg_isready"}})
        self.assertEqual(self.jobs["db"]["health"]["command"], "pg_isready")
        self.assertIn("connect to 127.0.0.1", self.notes)

    @in_ci
    def test_two_versions_run_side_by_side_only_if_the_file_says_so(self) -> None:
        for deploy, expected in (({}, {"surge": 0}), ({"replicas": 3}, {"surge": 0, "batch": 3}),
                                 ({"replicas": 3, "update_config": {"order": "start-first"}}, {"surge": 1})):
            self.load(f"--host={HOST}", web={"ports": [80], "deploy": deploy})
            self.assertEqual(self.jobs["web"]["update"], expected)

    def test_backups(self):
        def stores(image, path, **more):
            return {"image": image, "volumes": [f"/srv/{image.partition(':')[0]}:{path}"], **more}

        self.load(db=stores("pgvector/pgvector:pg17", "/var/lib/postgresql/data"),
                  maria=stores("mariadb:11", "/var/lib/mysql", command="--skip-name-resolve"),
                  locked=stores("mysql", "/var/lib/mysql", environment=["MYSQL_RANDOM_ROOT_PASSWORD=1"]),
                  other=stores("linuxserver/mariadb", "/config"), mongo=stores("mongo", "/data/db"),
                  client=stores("postgres", "/dumps", command="sh /loop", depends_on=["db"]),
                  cache=stores("redis", "/data"), sqlite=stores("a", "/data"))
        backups = {name: job["data"]["backup"] for name, job in self.jobs.items()}
        self.assertEqual({name: b.get("dump") or b["while"] for name, b in backups.items()},
                         {"db": "postgres", "maria": "mysql", "locked": "stopped", "other": "stopped",
                          "mongo": "stopped", "client": "running", "cache": "running", "sqlite": "stopped"})
        self.assertEqual(self.notes.count("gets no dump"), 2)

    def test_a_database_in_an_anonymous_volume(self):
        for image, volumes, path in (("postgres:16", [], "postgresql/data"), ("postgres", [], "postgresql"),
                                     ("postgres:17-alpine", ["a:/var/lib/postgresql"], "postgresql/data"),
                                     ("pgvector/pgvector:pg17", [], "postgresql"),
                                     ("timescale/timescaledb:latest-pg16", ["a:/var/lib/postgresql"], "postgresql"),
                                     ("localhost/mirror/postgres:16", ["/var/lib/postgresql/data"], "postgresql/data"),
                                     ("mariadb", ["/var/lib/mysql"], "mysql")):
            self.load(db={"image": image, "volumes": volumes})
            self.assertEqual(self.jobs["db"]["data"]["mount"], f"/var/lib/{path}")
        for volumes, path in ([], "/data/db"), (["a:/data"], "/data"):
            self.load(db={"image": "mongo:8", "command": "mongod --auth", "volumes": volumes})
            self.assertEqual((self.jobs["db"]["data"]["mount"], self.jobs["db"]["data"]["backup"]["while"]),
                             (path, "stopped"))

        self.load(conf="PGDATA=/elsewhere", db=DB | {"env_file": "conf"})
        self.assertRegex(self.notes, r"\ABefore you run the file:\n.*at PGDATA")

    def test_mounts(self):
        mounts = ["./up:/up", "/etc/localtime:/etc/localtime", "/run/docker.sock:/docker.sock", "./a.yml:/a.yml"]
        self.load(f"--host=web={HOST}", web=labelled() | {"volumes": mounts}, worker={"volumes": ["./up:/up"]})
        web = self.jobs["web"]
        self.assertEqual((web["storage"], web["update"]["surge"], web.get("data")), ({"site-up": "/up"}, 0, None))
        self.assertEqual(re.findall(r"(\S+) is not mounted", self.notes), ["/a.yml", "/docker.sock"])

    def test_small_reservations(self):
        self.load(a={}, b={"mem_limit": "2g"}, c={"mem_reservation": "1g", "mem_limit": "2g"})
        self.assertEqual([(job["ram"], job["limits"]["ram"]) for job in self.jobs.values()],
                         [("32 MB", "4 GB"), ("32 MB", "2 GB"), ("1 GB", "2 GB")])

    def test_migrations_are_steps(self):
        self.load(web={"command": "sh -c 'manage migrate && serve'"},
                  schema={"command": "manage migrate --noinput", "restart": "on-failure:3"}, db=DB)
        self.assertEqual([(name, job.get("service", True)) for name, job in self.jobs.items()],
                         [("db", True), ("schema", False), ("web", True)])

    def test_a_seeder_is_a_step(self):
        self.load(web={"depends_on": ["seeder"]}, seeder={"restart": "on-failure"})
        self.assertIs(self.jobs["seeder"]["service"], False)
        self.assertNotIn("Before you run", self.notes)

    def test_a_subcommand_is_no_host(self):
        self.load(mail={"command": "celery worker"}, worker={"command": "celery worker"})
        self.assertNotIn("Before you run", self.notes)

    def test_other_services_reach_a_tcp_port_of_traefik(self):
        labels = [f"traefik.{protocol}.services.a.loadbalancer.server.port=10051" for protocol in ("tcp", "udp")]
        self.load(proxy=TRAEFIK, server={"labels": labels}, web=labelled() | {"depends_on": ["server"]})
        self.assertEqual((list(self.jobs["server"]["ports"]), self.fixed_ports()), (["tcp10051", "udp10051"], []))
        self.assertIn("no proxy forwards port 10051", self.notes)

    def test_a_variant_of_a_database(self):
        self.load(migrate={}, db=DB | {"image": "pgautoupgrade/pgautoupgrade:17", "ports": ["5432:5432"]})
        self.assertEqual((list(self.jobs), self.fixed_ports()), (["db", "migrate"], []))
        self.assertEqual(self.jobs["db"]["health"]["port"], "tcp5432")

    def test_a_directory_of_data_that_has_only_settings(self):
        (self.dir / "files").mkdir()
        (self.dir / "files/server.yaml").write_text("name: a")
        for fields in {}, {"build": "."}:
            self.load(web=fields | {"volumes": ["./files:/data"]})
            self.assertEqual(list(self.jobs["web"]["data"]["mounts"].values()), ["/data"])
            self.assertIn("is not copied", self.notes)

        self.load(web={"volumes": ["./files:/data:ro"]})
        self.assertNotIn("data", self.jobs["web"])

    def test_settings_that_are_not_copied_come_first(self) -> None:
        (self.dir / "settings").mkdir()
        (self.dir / "settings/large.toml").write_text("a = 1\n" * 100_000)
        self.load(web={"volumes": ["./settings:/etc/web"]})
        self.assertRegex(self.notes, r"\ABefore you run the file:\n.*settings in ./settings are not copied")

    def test_a_server_that_changes_its_user_gets_mounts(self):
        self.load(web={"image": "mediawiki", "volumes": ["images:/var/www/html/images"]})
        self.assertEqual(self.jobs["web"]["data"]["mounts"], {"images": "/var/www/html/images"})

        self.load(dumper={"image": "postgres:17", "command": "sh /loop", "volumes": ["dumps:/dumps"]})
        self.assertEqual(self.jobs["dumper"]["data"]["mounts"], {"dumps": "/dumps"})

    def test_other_names_of_a_service(self):
        db = DB | {"container_name": "postgres"}
        for web, name in (({"environment": ["DB_HOST=postgres"]}, "postgres"), ({"links": ["db:sql"]}, "sql"),
                          ({"environment": ["TYPE=postgres", "URL=postgres://postgres:123@db/postgres"]}, "db")):
            self.load(db=db, web=web)
            self.assertEqual((list(self.jobs), "Before you run" in self.notes), ([name, "web"], False))

    @in_ci
    def test_a_note_names_the_variable_with_a_lost_name(self) -> None:
        db = {"image": "a", "container_name": "Box", "networks": {"back": {"aliases": ["sql"]}}}
        for name in "box", "sql", "db.back", "db.shop_default", "box.shop_back", "shop-db-1", "shop_db_1":
            compose = {"networks": {"back": {}}, "services": {
                "web": {"image": "a", "environment": {"STORE": f"{name}:7000"}, "command": ["--to", name]},
                "cron": {"image": "a", "environment": {"PEER": "db"}}, "db": db}}
            (self.dir / "compose.yaml").write_text(json.dumps(compose))
            jobs = {job["job"]: job for job in json.loads(self.run_import("--json"))["jobs"]}
            for place in "STORE", '"args"':
                self.assertIn(f'in {place} of web, replace the host name "{name}" with "db"', self.notes)
            self.assertEqual(jobs["shop/prod/db"]["ports"], {"tcp7000": {"container": 7000}})

        self.load(web={"external_links": ["old:db"]})
        self.assertRegex(self.notes, r"\ABefore you run the file:\n.*old:db")

        self.load(db=DB, web={"environment": {"DB_HOST": "db.example.com", "URL": "http://mydb-1"}})
        self.assertNotIn("Before you run", self.notes)

    def test_a_job_keeps_a_name_that_an_image_may_call(self) -> None:
        db = DB | {"container_name": "box"}
        self.load(db=db, web={"environment": ["DB_HOST=box"]}, worker={"depends_on": ["db"]})
        self.assertIn("db", self.jobs)
        self.assertIn("in DB_HOST of web", self.notes)

        for test in "redis-cli -h box ping", ["CMD", "redis-cli", "-h", "box", "ping"]:
            self.load(db=db | {"image": "redis", "healthcheck": {"test": test}}, web={"environment": ["DB_HOST=db"]})
            self.assertIn("in the health check of db", self.notes)

    def test_host_names_of_containers(self) -> None:
        self.load(a={"hostname": "a"}, b={"image": "rabbitmq:4"}, c={"image": "rabbitmq:4", "hostname": "node"})
        self.assertEqual([job["docker"]["parameters"] for job in self.jobs.values()],
                         [["hostname=a"], ["hostname=b"], ["hostname=node"]])

    def test_rabbitmq_keeps_its_queues(self) -> None:
        for fields in {}, {"image": "localhost/rabbitmq"}, {"command": ["sh", "-c", "prepare; exec rabbitmq-server"]}:
            self.load(queue={"image": "rabbitmq:4"} | fields)
            data = self.jobs["queue"]["data"]
            self.assertEqual((data["mount"], data["backup"]["while"]), ("/var/lib/rabbitmq", "stopped"))

        self.load(queue={"image": "bitnami/rabbitmq"})
        self.assertIn("it has no volume", self.notes)

    def test_restart_policy(self) -> None:
        def policy(condition: str, **fields: object) -> dict[str, object]:
            return {"deploy": {"restart_policy": {"condition": condition}}, **fields}

        self.load(web=policy("none", ports=[80]), site=policy("none", restart="always"), worker=policy("on-failure"),
                  init=policy("any"), db=DB)
        self.assertEqual([(name, job.get("service", True)) for name, job in self.jobs.items()],
                         [("db", True), ("site", False), ("web", True), ("worker", True), ("init", True)])
        self.assertNotIn("restart_policy", self.notes)

    @in_ci
    def test_a_dropped_alias_is_named(self) -> None:
        self.load(xmpp={"networks": {"meet": {"aliases": ["xmpp.meet.test", "XMPP"]}}}, web={"depends_on": ["xmpp"]})
        self.assertEqual(re.findall(r"the alias (\S+) is dropped", self.notes.partition("Check these")[0]),
                         ["xmpp.meet.test"])

    def stored_secrets(self, environment: str) -> dict[str, int]:
        listed = json.loads(self.aurora("secret", "list", "--json").stdout)["secrets"]
        return {secret["name"]: secret["changedMs"] for secret in listed if secret["environment"] == environment}

    @in_ci
    def test_one_file_for_all_environments(self):
        (self.dir / ".env").write_text("DB_PASSWORD=open-sesame")
        variables = {"GREETING": "{{{env}} {{ user }} {{user}}", "SITE": "https://{{Host}}", "A_KEY": "$DB_PASSWORD"}
        routes = self.load("--application=shop/{{env}}/site", "--host={{Host}}", "--set-secrets", "--bind=env=devel",
                           binds=("--bind=env=devel", f"--bind=Host={HOST}", "--bind=image=a:1"),
                           web={"image": "{{image}}", "ports": ["80:80"], "environment": variables})
        self.assertEqual((routes, list(self.stored_secrets("devel"))), ({"{{Host}}": "web:80"}, ["site-db-password"]))
        web = self.jobs["web"]
        self.assertEqual((web["job"], web["docker"]["image"]), ("shop/{{env}}/web", "{{image}}"))
        self.assertEqual(web["env"], {"GREETING": "{{{env}} {{{{ user }} {{{{user}}", "SITE": "https://{{Host}}"})

    @in_ci
    def test_a_stored_secret_with_another_value_fails_the_import(self):
        options = "--application=shop/test/site", "--set-secrets"
        for name in "api", "blog":
            (self.dir / name).mkdir()
            (self.dir / name / ".env").write_text(f"API_TOKEN=sesame-of-{name}\nSIGNUP=yes")
        self.write(api={"env_file": "api/.env"})
        self.assertNotRegex(self.run_import(*options) + self.notes, "sesame|secret set")
        before = self.stored_secrets("test")
        self.assertEqual(list(before), ["site-api.api-token"])

        self.write(blog={"env_file": "blog/.env"}, api={"env_file": "api/.env"})
        (self.dir / "api/.env").write_text("API_TOKEN=another-sesame")
        self.assertEqual(self.run_import(*options, status=4), "")
        self.assertEqual((self.stored_secrets("test"), "sesame" in self.notes), (before, False))

        (printing, setting), = re.findall(r"aurora (job import .*) \| aurora (secret set .*)", self.notes)
        self.aurora(*shlex.split(setting), stdin=self.aurora(*shlex.split(printing)).stdout)
        replaced = self.stored_secrets("test")
        self.run_import(*options)
        self.assertEqual(self.stored_secrets("test")["site-api.api-token"], replaced["site-api.api-token"])
        self.assertIn("New secrets in shop/test: site-blog.api-token.", self.notes)

    def test_a_mount_beside_the_files_of_postgresql_is_not_its_volume(self):
        self.load(db={"image": "pgvector/pgvector:pg16", "volumes": ["/srv/dumps:/var/lib/postgresql/backups"]})
        self.assertEqual(self.jobs["db"]["data"]["mount"], "/var/lib/postgresql")

    def test_a_program_with_sqlite_is_not_stopped_for_its_backup(self):
        self.load(web={"volumes": ["/srv/web:/data"], "environment": {"QUEUE": "sqlite:///data/queue"}})
        self.assertEqual(self.jobs["web"]["data"]["backup"]["while"], "running")

    def test_a_program_beside_an_object_store_may_have_a_database_of_its_own(self):
        for used, variables in ({"image": "minio/minio"}, {}), (DB, {"QUEUE": "file:/data/app.db"}):
            self.load(db=used, web={"depends_on": ["db"], "volumes": ["/srv/web:/data"], "environment": variables})
            self.assertEqual(self.jobs["web"]["data"]["backup"]["while"], "stopped")

    def test_dockers_resolver_and_a_durable_redis_without_a_volume_get_notes(self):
        self.load(conf="server { resolver 127.0.0.11; location / { root /srv; } }",
                  web={"image": "nginx", "volumes": ["./conf:/etc/nginx/conf.d/default.conf"]},
                  worker={"depends_on": ["redis"]},
                  redis={"image": "redis:7", "command": "redis-server --appendonly yes"})
        self.assertRegex(self.notes, r"resolver 127\.0\.0\.11 does not exist")
        self.assertIn("lost at each restart", self.notes)

    def test_passwords_that_nobody_has_escaped_are_hidden(self):
        values = "smtp://a@b.test:Hunter2@c.test:587", "smtps://KEY:x/Hunter2@c.test", "Host=db; Pwd=Hunter2"
        (self.dir / ".env").write_text("".join(f"V{i}='{value}'\n" for i, value in enumerate(values)))
        variables = {f"V{i}": f"${{V{i}}}" for i in range(3)} | {"PAGE": "http://c.test:8080/@me"}
        for conf in ("<?php define('DB_PASSWORD', 'x');", "requirepass x", '{"db": {"host": "a", "password": "x"}}',
                     "PrivateKey = x=", "CREATE USER a WITH PASSWORD 'x';", "<Password>x</Password>",
                     "password: x # as defined above"):
            self.load("--hide-passwords", conf=conf, web={"environment": variables, "volumes": ["./conf:/a.conf:ro"]})
            self.assertNotIn("Hunter2", self.text)
            self.assertIn("8080/@me", self.text)
            self.assertIn("%secret:", json.dumps(self.jobs["web"]["files"]), conf)

    def test_a_script_stays_executable(self):
        (self.dir / "conf").touch(0o755)
        for value, is_secret in ('"$DB_PASSWORD"', False), ("Hunter2", True):
            self.load("--hide-passwords", conf=f"#!/bin/sh\nexport PGPASSWORD={value}\n",
                      web={"volumes": ["./conf:/start.sh:ro"]})
            (file,) = self.jobs["web"]["files"].values()
            self.assertEqual((file["mode"], "template" in file), ("755", is_secret))

    def test_only_a_volume_that_docker_would_not_fill_gets_a_note(self):
        shared = {"volumes": ["code:/var/www/html"]}
        self.load(php=shared, nginx={"image": "nginx"} | shared)
        self.assertNotRegex(self.notes + self.text, "empty|image's files")

        long = {"type": "volume", "source": "b", "target": "/b", "volume": {"nocopy": True}}
        self.load(web={"volumes": ["a:/a:nocopy", long]})
        self.assertEqual(self.notes.count("always gets the files that the image has"), 2)

    def data_paths(self, name):
        data = self.jobs[name].get("data", {})
        return [data["mount"]] if "mount" in data else list(data.get("mounts", {}).values()), data.get("scratch", [])

    @in_ci
    def test_a_job_with_data_names_each_volume_of_its_image(self):
        home, html = "/var/lib/postgresql", "/var/www/html"
        for image, fields, mounts, scratch in (
            ("mongo:8", {}, ["/data/db"], ["/data/configdb"]),
            ("mongo:8", {"volumes": ["a:/data"]}, ["/data"], []),
            ("mongo:8", {"command": "mongod --configsvr"}, ["/data/db", "/data/configdb"], []),
            ("mongo:8", {"tmpfs": ["/data/configdb"]}, ["/data/db"], []),
            ("percona:8", {"volumes": ["a:/var/lib/mysql"]}, ["/var/lib/mysql"], ["/var/log/mysql"]),
            ("pgvector/pgvector:pg17", {"volumes": [f"a:{home}/data"]}, [f"{home}/data"], []),
            ("postgres:18", {"volumes": [f"a:{home}/18/docker"]}, [f"{home}/18/docker"], [home]),
            ("postgres:17", {"volumes": ["a:/pg"], "environment": ["PGDATA=/pg"]}, ["/pg"], [f"{home}/data"]),
            ("postgres:17", {"volumes": ["a:/dumps"], "environment": [f"PGDATA={home}/data/a"]},
             ["/dumps", f"{home}/data"], []),
            ("postgres:17", {"volumes": ["a:/dumps"], "command": "sh /loop"}, ["/dumps"], [f"{home}/data"]),
            ("redis:7", {"volumes": ["a:/logs"]}, ["/logs", "/data"], []),
            ("redis:7", {}, [], []),
            ("bitnami/redis", {"volumes": ["a:/bitnami"]}, ["/bitnami"], []),
            ("influxdb:2", {"volumes": ["a:/var/lib/influxdb2"]}, ["/var/lib/influxdb2", "/etc/influxdb2"], []),
            ("influxdb:1.8", {"volumes": ["a:/var/lib/influxdb"]}, ["/var/lib/influxdb"], []),
            ("wordpress", {"volumes": [f"a:{html}"]}, [html], []),
            ("wordpress", {"volumes": [f"a:{html}/wp-content"]}, [f"{html}/wp-content"], [html]),
            ("a", {"volumes": ["a:/app/uploads", "/app", "/app/uploads/tmp"]}, ["/app/uploads"], ["/app"]),
        ):
            with self.subTest(image=image, **fields):
                self.load(it={"image": image} | fields)
                self.assertEqual(self.data_paths("it"), (mounts, scratch))
                self.assertEqual(re.findall(r"writes to (\S+) are lost", self.notes),
                                 [path for path in scratch if path in (html, "/app")])

    def test_a_built_image_has_the_volumes_of_its_base(self):
        (self.dir / "Dockerfile").write_text("FROM wordpress:6\n")
        self.load(web={"build": ".", "volumes": ["a:/logs"]})
        self.assertEqual(self.data_paths("web"), (["/logs", "/var/www/html"], []))

    def test_a_volume_of_an_image_without_data_gets_a_note(self):
        self.load(blog={"image": "ghost:5"})
        self.assertIn("writes to /var/lib/ghost/content are lost at each restart", self.notes)

    def test_only_a_redis_that_may_have_a_log_is_stopped_for_its_backup(self):
        with_file = {"command": "redis-server /r.conf", "volumes": ["a:/data", "./conf:/r.conf:ro"]}
        for fields, conf, expected in (
            ({}, "", "running"),
            ({"image": "valkey/valkey:8", "command": ["--save", "60", "1", "--appendonly", "no"]}, "", "running"),
            (with_file, 'appendonly no\nappendfilename "appendonly.aof"\n', "running"),
            (with_file, "appendonly yes\n", "stopped"),
            ({"command": ["redis-server", "--appendonly", "yes"]}, "", "stopped"),
            ({"image": "valkey/valkey", "environment": ["VALKEY_EXTRA_FLAGS=--appendonly yes"]}, "", "stopped"),
            ({"command": "redis-server /data/redis.conf"}, "", "stopped"),
            ({"image": "bitnami/redis"}, "", "stopped"),
        ):
            self.load(conf=conf, cache={"image": "redis:7", "volumes": ["a:/data"]} | fields)
            self.assertEqual(self.jobs["cache"]["data"]["backup"]["while"], expected, fields)

    def test_a_port_that_only_the_images_know_gets_a_note(self):
        note = "other jobs can call only its listed ports"
        self.load(app={"ports": ["1935:1935"]}, db=DB)
        self.assertRegex(self.notes, f'{note}.*"ports"\n')
        self.load(app={"ports": ["1935:1935"]})
        self.assertNotIn(note, self.notes)

        # The port of a route is a part of the result.
        self.load(f"--host=app:9000={HOST}", app={}, worker={"depends_on": ["app"]})
        self.assertNotIn("does not name", self.notes)
        self.assertIn(note, self.notes)

    def test_the_notes_on_a_shared_directory_agree_with_the_jobs(self):
        self.load(web={"volumes": ["./files:/files", "/files/tmp"]}, worker={"volumes": ["./files:/files"]},
                  cache={"image": "redis:7", "volumes": ["./files/redis:/data"]})
        self.assertEqual(self.jobs["web"]["storage"], {"site-files": "/files"})
        self.assertEqual(re.findall(r"the data in (\S+) is no longer shared", self.notes), ["/data"])
        self.assertIn('/files is in "storage", but cache has its own volume at /data, in place of ./files/redis',
                      self.notes)
        self.assertIn("writes to /files/tmp go to the mount at /files", self.notes)

    def test_a_key_gives_the_same_jobs(self):
        self.dir /= "site"
        self.dir.mkdir()
        self.write(db=DB, web={"ports": [3000]})
        done = self.aurora("job", "import", "--key=shop/prod", f"--host={HOST}", str(self.dir / "compose.yaml"))
        self.assertEqual((done.stdout.decode(), done.stderr.decode()), (self.run_import(f"--host={HOST}"), self.notes))


if __name__ == "__main__":
    unittest.main()
