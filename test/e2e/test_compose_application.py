"""`aurora job import --application`. A scheduler with the packaged limits plans every file that it prints."""

import base64
import json
import os
import re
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

    @in_ci
    def test_a_project_behind_traefik(self):
        routes = self.load(proxy=TRAEFIK, web=labelled() | {"depends_on": ["db", "proxy"]}, db=DB)
        self.assertEqual((routes, list(self.jobs), self.fixed_ports()), ({HOST: "web:8000"}, ["db", "web"], []))
        self.assertEqual(self.jobs["db"]["ports"], {"tcp5432": {"container": 5432}})
        self.assertEqual(self.jobs["db"]["data"]["backup"]["dump"], "postgres")
        self.assertEqual([job["health"]["port"] for job in self.jobs.values()], ["tcp5432", "http"])
        self.assertRegex(self.notes, r"\ACheck these differences:\n.*proxy is left out.*\n\Z")

    def test_the_web_service_and_its_port(self):
        for services, target, fixed in (
            ({"git": {"ports": ["2222:22", "3000:3000"]}, "db": DB | {"ports": ["5432:5432"]}}, "git:3000", [2222]),
            ({"mail": {"ports": ["1025:1025", "8025:8025", "25:25"]}}, "mail:8025", [1025]),
            ({"sql": {"image": "adminer", "ports": ["80:8080"]}, "a": {"ports": ["127.0.0.1:2368:2368"]}},
             "a:2368", []),
            ({"a": {"ports": ["8000:8000"]}, "b": {"ports": ["3000:3000"], "depends_on": ["a"]}}, "b:3000", []),
            ({"a": {"ports": ["443:443", "80:80", "8080:80"]}}, "a:80", []),
            ({"a": {"healthcheck": {"test": "curl localhost:5800/up"}}}, "a:5800", []),
        ):
            self.assertEqual((self.load("--host", HOST, **services), self.fixed_ports()), ({HOST: target}, fixed))

    def test_several_hosts(self):
        twins = {"a": {"ports": [3000]}, "b": {"ports": [4000]}}
        routes = self.load("--host=X.org", "--host=b=x.org/api/", "--host=b:81=y.org", **twins)
        self.assertEqual(routes, {"x.org": "a:3000", "x.org/api": "b:4000", "y.org": "b:81"})

        routes = self.load("--host=x.org", web=labelled() | {"environment": {"BASE_URL": f"https://{HOST}"}},
                           api=labelled(rule=f"Host(`{HOST}`) && PathPrefix(`/api`)"), b=labelled(rule="Host(`b.org`)"))
        self.assertEqual(routes, {"x.org": "web:8000", "x.org/api": "api:8000"})
        self.assertRegex(self.notes, r"(?s)\ABefore you run.*change BASE_URL.*Check these.*--host b=NAME")

    def test_without_a_host(self):
        self.assertEqual((self.load(web={"ports": ["80:80", "8080:8080"]}), self.fixed_ports()), ({}, [8080]))
        self.assertRegex(self.text, r"\A.*\n# Before you run the file:\n.*add --host NAME")

    def test_wrong_options(self):
        self.write(a={"ports": [3000]}, b={"ports": [3000]})
        for options, status, message in (
            ("--host=x.org", 3, "both a and b"), ("--host=c=x.org", 3, 'got "c"'),
            ("--host=a=x.org --host=b=x.org", 3, "to both"), ("--host=https://x.org", 2, "no scheme"),
            ("--host=a:0=x.org", 2, "from 1 to"), ("--host=a=", 2, "empty"), ("--key=a/b", 2, "remove --key"),
            ("--application=a/b", 2, "ROLE/ENV/NAME"), ("--application=a/{{;}}/c", 2, "ROLE/ENV/NAME"),
            ("--application=a/{{env}}/c --set-secrets", 2, "without {{name}}"),
        ):
            self.assertEqual(self.run_import(*options.split(), status=status), "")
            self.assertIn(message, self.notes)

    def test_hosts_of_labels_and_variables(self):
        for web, hosts in (
            (labelled(rule="Host(`a.org`,`B.org`)"), "a.org b.org"),
            (labelled(rule='(Host("a.org") || Host("b.org")) && PathPrefix(`/x/`)'), "a.org/x b.org/x"),
            (labelled(rule="Host(`a.org`) || (Host(`b.org`) && Path(`/x`))"), "a.org b.org/x"),
            (labelled(f"routers.b.rule=Host(`{HOST}`)", "routers.b.middlewares=https-redirect@file"), HOST),
            ({"deploy": labelled()}, HOST),
            ({"labels": [*labelled()["labels"], "traefik.enable=false"]}, ""),
            ({"labels": {"traefik.frontend.rule": "Host:a.org,b.org", "traefik.port": 8000}}, "a.org b.org"),
            ({"labels": {"caddy_0": "https://a.org", "caddy_0.reverse_proxy": "{{upstreams 8000}}"}}, "a.org"),
            ({"environment": {"VIRTUAL_HOST": "a.org, *.b.org", "VIRTUAL_PORT": 8000}}, "a.org *.b.org"),
        ):
            self.assertEqual(self.load(web=web), dict.fromkeys(hosts.split(), "web:8000"))

        shared = {"environment": {"VIRTUAL_HOST": HOST}}
        routes = self.load(worker=shared, site=shared | {"expose": [3000]}, proxy={"image": "nginxproxy/nginx-proxy"},
                           acme={"image": "nginxproxy/acme-companion"})
        self.assertEqual((routes, list(self.jobs)), ({HOST: "site:3000"}, ["worker", "site"]))

    def test_no_route_bypasses_a_login(self):
        uses = "routers.web.middlewares=m"
        for services in (
            {"web": labelled(uses, "middlewares.m.basicauth.users=a:b")},
            {"web": labelled(f"{uses}@file"), "proxy": TRAEFIK},
            {"web": labelled("routers.web.middlewares=auth-headers@file")},
            {"web": labelled(uses, "middlewares.m.chain.middlewares=n", "middlewares.n.ipallowlist.sourcerange=::1")},
            {"web": labelled(rule=f"Host(`{HOST}`) && !PathPrefix(`/admin`)")},
            {"web": labelled(), "proxy": TRAEFIK | {"command": "--entrypoints.web.http.middlewares=sso@file"}},
            {"web": {"labels": {"caddy": HOST, "caddy.basicauth.a": "b", "caddy.reverse_proxy": "{{upstreams 8000}}"}}},
        ):
            self.assertEqual((self.load(**services), self.load("--host", HOST, **services)), ({}, {}), services)
            self.assertRegex(self.notes, r"\ABefore you run the file:\n.*web has no route")
            self.assertEqual(self.load(f"--host=web={HOST}", **services), {HOST: "web:8000"})

    def test_traefik_stays_for_its_middlewares(self):
        web = labelled("routers.web.middlewares=m@docker", "middlewares.m.basicauth.users=a:$$sesame,b:c")
        for options in (), (f"--host=web={HOST}",):
            self.assertEqual(self.load(*options, proxy=TRAEFIK, web=web), {HOST: "proxy:8001"})
        self.assertRegex(self.jobs["proxy"]["files"]["routers.yaml"]["text"], r"(?s)\[m\].*usersFile.*http://web:8000")
        self.assertNotIn("sesame", self.text + self.notes)
        self.assertEqual(self.run_import("--print-secret=site-m").split()[:2], ["a:$sesame", "b:c"])

    def test_a_proxy_that_only_forwards(self):
        for proxy, conf in (
            (CADDY, f"\ufeff{HOST}\r\nreverse_proxy app:8000 # all\r\n"),
            (CADDY, f"{{\n email a@b\n}}\n{{$SITE:{HOST}}} {{\n encode gzip\n reverse_proxy http://box:8000 {{\n"
                    "  flush_interval -1\n }\n}"),
            (CADDY | {"command": f"caddy reverse-proxy --from {HOST} --to app:8000"}, ""),
            (NGINX, "upstream u { server app:8000; } server { return 301 https://$host$request_uri; }\n"
                    f"server {{ server_name {HOST}; ssl_certificate /c; location / {{ proxy_pass http://u/; }} }}"),
        ):
            routes = self.load(conf=conf, proxy=proxy, app={"container_name": "box"})
            self.assertEqual((routes, list(self.jobs)), ({HOST: "app:8000"}, ["app"]), conf)

    def test_a_proxy_that_does_more(self):
        for proxy, conf in (
            (NGINX, f"server {{ server_name {HOST}; auth_basic x; location / {{ proxy_pass http://app:8000; }} }}"),
            (NGINX, f"server {{ server_name {HOST}; location /a/ {{ proxy_pass http://app:8000/; }} }}"),
            (CADDY, f"{HOST} {{\n\ttls {{\n\t\tdns x\n\t}}\n\tfile_server /static/*\n\treverse_proxy app:8000\n}}\n"),
        ):
            self.assertEqual((self.load(conf=conf, proxy=proxy, app={}), self.fixed_ports()), ({HOST: "proxy:80"}, []))
            self.assertEqual(self.jobs["app"]["ports"], {"tcp8000": {"container": 8000}})
        text = self.jobs["proxy"]["files"]["Caddyfile"]["text"]
        self.assertIn("}\n:80 {\n\tfile_server /static/*\n\treverse_proxy app:8000\n}\n", text)

    def test_the_route_leads_to_a_proxy_with_a_login(self):
        conf = "server { auth_basic x; location / { proxy_pass http://app; proxy_set_header X-Scheme $scheme; } }"
        routes = self.load("--host", HOST, conf=conf, a=NGINX | {"ports": ["88:80"]},
                           app={"ports": ["127.0.0.1:80:80"]})
        self.assertEqual(routes, {HOST: "a:80"})
        self.assertIn("in place of $scheme", self.notes)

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
                                     ("mariadb", ["/var/lib/mysql"], "mysql")):
            self.load(db={"image": image, "volumes": volumes})
            self.assertEqual(self.jobs["db"]["data"]["mount"], f"/var/lib/{path}")

        self.load(conf="PGDATA=/elsewhere", db=DB | {"env_file": "conf"})
        self.assertRegex(self.notes, r"\ABefore you run the file:\n.*at PGDATA")

    def test_mounts(self):
        mounts = ["./up:/up", "/etc/localtime:/etc/localtime", "/run/docker.sock:/docker.sock", "./a.yml:/a.yml"]
        self.load(web=labelled() | {"volumes": mounts}, worker={"volumes": ["./up:/up"]})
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
        self.assertNotIn("Before you run", self.notes)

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

    def test_previews_have_no_fixed_port(self):
        self.load("--application=shop/{{env}}/site", f"--host={HOST}", binds=("--bind=env=test",),
                  git={"ports": ["2222:22", "3000:3000"]})
        self.assertEqual(self.fixed_ports(), [])
        self.assertIn("port 2222 is no longer published", self.notes)

    def test_a_server_that_changes_its_user_gets_mounts(self):
        self.load(web={"image": "mediawiki", "volumes": ["images:/var/www/html/images"]})
        self.assertEqual(self.jobs["web"]["data"]["mounts"], {"images": "/var/www/html/images"})

    def test_other_names_of_a_service(self):
        db = DB | {"container_name": "postgres"}
        for web, name in (({"environment": ["DB_HOST=postgres"]}, "postgres"), ({"links": ["db:sql"]}, "sql"),
                          ({"environment": ["TYPE=postgres", "URL=postgres://postgres:123@db/postgres"]}, "db")):
            self.load(db=db, web=web)
            self.assertEqual((list(self.jobs), "Before you run" in self.notes), ([name, "web"], False))

    def test_a_file_for_previews(self):
        routes = self.load("--application=shop/{{env}}/site", "--host={{Host}}",
                           binds=("--bind=env=test", f"--bind=Host={HOST}"),
                           web={"ports": ["80:80"], "environment": {"GREETING": "{{env}} {{ user }}"}})
        self.assertEqual(routes, {"{{Host}}": "web:80"})
        self.assertEqual(self.jobs["web"]["env"], {"GREETING": "{{{{env}} {{{{ user }}"})

    def test_secrets_are_set_once(self):
        def stored():
            return json.loads(self.aurora("secret", "list", "--json").stdout)["secrets"]

        (self.dir / ".env").write_text("DB_PASSWORD=open-sesame")
        self.write(db=DB | {"environment": ["POSTGRES_PASSWORD=$DB_PASSWORD"], "env_file": ".env"})
        self.assertNotRegex(self.run_import("--set-secrets") + self.notes, "sesame|secret set")
        before = stored()
        self.assertEqual([(s["name"], s["environment"]) for s in before],
                         [("site-db-password", "prod"), ("site-env", "prod")])

        (self.dir / ".env").write_text("DB_PASSWORD=another")
        self.run_import("--set-secrets")
        self.assertEqual(stored(), before)
        self.assertIn("keep their stored values", self.notes)

    def test_a_key_alone_points_to_it(self):
        self.write(db=DB)
        done = self.aurora("job", "import", "--key=shop/prod", str(self.dir / "compose.yaml"))
        for text in done.stdout, done.stderr:
            self.assertRegex(text.decode(), r'(?s)would replace these jobs.*--application.*"routes".*"backup"')


if __name__ == "__main__":
    unittest.main()
