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
ENTRY_POINTS = [f"--entryPoints.{name}.address=:{port}" for name, port in (("web", 80), ("tls", 443), ("lan", 8088))]


def traefik(*options: str, **fields: object) -> dict[str, object]:
    return TRAEFIK | {"command": [*ENTRY_POINTS, *options]} | fields


def nginx_site(extra: str = "", listen: str = "80", host: str = HOST) -> str:
    return f"server {{ listen {listen}; server_name {host}; {extra} location / {{ proxy_pass http://web:8000; }} }}\n"


def caddy_site(extra: str = "", address: str = HOST) -> str:
    return f"{address} {{\n{extra}\nreverse_proxy web:8000\n}}\n"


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
        routes = self.load(worker=shared, site=shared | {"expose": [3000]}, proxy=NGINX_PROXY,
                           acme={"image": "nginxproxy/acme-companion"})
        self.assertEqual((routes, list(self.jobs)), ({HOST: "site:3000"}, ["worker", "site"]))

    def test_a_router_that_only_redirects_gives_no_route(self):
        hook = f"Host(`{HOST}`) && PathPrefix(`/hook`)"
        up = "middlewares.up.redirectscheme.scheme=https", "middlewares.both.chain.middlewares=up"
        plain = f"routers.plain.rule=Host(`{HOST}`)", *up
        for more in (("routers.plain.middlewares=up", "routers.plain.entrypoints=web"),
                     ("routers.plain.middlewares=both", "routers.web.tls.certresolver=le"),
                     ("routers.plain.middlewares=https-redirect@file", "routers.plain.entrypoints=http")):
            self.assertEqual(self.load(web=labelled(*plain, *more, rule=hook)), {f"{HOST}/hook": "web:8000"})

        # These also get the requests over HTTPS, which they forward.
        for more in "routers.web.tls=true", "routers.web.entrypoints=web,websecure":
            self.assertEqual(self.load(web=labelled(*up, "routers.web.middlewares=up", more)), {HOST: "web:8000"})

        self.assertEqual(self.load(web=labelled(*up, "routers.web.middlewares=up", "routers.web.entrypoints=web")), {})
        self.assertIn("web gets no route", self.notes)
        self.load(web=labelled(), rival=labelled())
        self.assertRegex(self.notes, f"(web|rival) has no route for {HOST}, which leads to")

    def test_nginx_forwards_nothing_after_a_return(self) -> None:
        up, forward = "return 301 https://$host$request_uri;", "proxy_pass http://web:8000;"
        hook = f"server {{ listen 443 ssl; location /hook {{ {forward} }} server_name {HOST}; }}"
        proxy = NGINX | {"ports": ["80:80", "443:443"]}
        for plain in (f"{up} location / {{ {forward} }}", f"location / {{ {forward} }} {up}",
                      f"location / {{ {up} {forward} }}", f"location / {{ {forward} {up} }}"):
            conf = f"server {{ listen 80; server_name {HOST}; {plain} }}\n{hook}"
            self.assertEqual(self.load(conf=conf, proxy=proxy, web={}), {f"{HOST}/hook": "web:8000"}, plain)

        # Only nginx can keep these paths from the service.
        for closed in "location /admin { }", "location /admin { access_log off; }", f"location /admin {{ {up} }}":
            self.assertEqual(self.load(conf=nginx_site(closed), proxy=NGINX, web={}), {HOST: "proxy:80"}, closed)

    def test_a_site_of_caddy_that_only_redirects_gives_no_route(self) -> None:
        hook = f"{HOST} {{\nreverse_proxy /hook/* web:8000\n}}\n"
        for address, target in ((f"http://{HOST}", "{host}{uri}"), (f"{HOST}:80", f"{HOST}{{uri}} permanent"),
                                (":80", "{http.request.host}{uri}")):
            plain = f"{address} {{\n  redir https://{target} # up\n}}\n"
            self.assertEqual(self.load(conf=plain + hook, proxy=CADDY, web={}), {f"{HOST}/hook": "web:8000"})
            self.assertEqual(self.load(conf=caddy_site("file_server") + plain, proxy=CADDY, web={}), {HOST: "proxy:80"})
            self.assertNotIn("redir", self.text)

        self.load(conf=f"http://old.org {{\nredir https://{HOST}{{uri}}\n}}\n{hook}", proxy=CADDY, web={})
        self.assertIn("redir", self.text)

    def test_a_label_of_caddy_leads_to_its_target(self) -> None:
        def label(value: str) -> dict[str, object]:
            return {"labels": {"caddy": HOST, "caddy.reverse_proxy": value}}

        self.assertEqual(self.load(web=label("api:9000"), api={}), {HOST: "api:9000"})
        self.assertEqual(self.load(web=label("/a/* http://api:9000"), api={}), {f"{HOST}/a": "api:9000"})
        self.assertEqual(self.load(web=label("https://elsewhere.org")), {})
        self.assertIn(f"{HOST} has no route to https://elsewhere.org", self.notes)
        self.assertEqual(self.load(web=label("/ {{upstreams 8000}}")), {})
        self.assertIn("exact path", self.notes)

    def test_a_long_guard_is_summarized(self) -> None:
        conf = "include /a; limit_req_zone x;" + nginx_site("include /b; geo a; mirror b; auth_request /c;")
        self.assertEqual(self.load(conf=conf, proxy=NGINX, web={}), {})
        self.assertIn('kept out by nginx\'s "auth_request" and 4 other settings;', self.notes)
        self.load(f"--host=proxy={HOST}", conf=conf, proxy=NGINX, web={})
        self.assertEqual(self.notes.count('"include"'), 1)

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

    def test_a_site_with_shared_files_gets_no_extra_instance(self) -> None:
        files = {"volumes": ["files:/data"]}
        self.load(web=labelled() | files, worker=files)
        self.assertEqual(self.jobs["web"]["update"]["surge"], 0)
        self.assertRegex(self.notes, "web may lock its files.*surge")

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

    def assert_withheld(self, setting: str, conf: str = "", **services: object) -> None:
        """The first notes name the setting, and an option with which the host does get a route."""
        with self.subTest(setting):
            services = {"web": {}} | services
            self.assertEqual(self.load(f"--host={HOST}", conf=conf, **services), {})
            self.assertEqual(self.load(conf=conf, **services), {})
            actions = self.notes.partition("Check these")[0]
            option, = re.findall(rf"no route for {HOST}.*{re.escape(setting)}.* add --host (\S+)\n", actions)
            self.assertEqual(list(self.load(f"--host={option}", conf=conf, **services)), [HOST])
            self.assertRegex(self.notes, f"lacks .*{re.escape(setting)}")

    @in_ci
    def test_unknown_settings_of_traefik_withhold_the_route(self) -> None:
        for setting, label in (("tls.options", "routers.web.tls.options=a"), ("new", "routers.web.new=1"),
                               ("entry point lan", "routers.web.entrypoints=web,lan")):
            self.assert_withheld(setting, web=labelled(label), proxy=traefik())
            self.assert_withheld(setting, web=labelled(label))

        for setting, proxy in (
            ("traefik.enable", traefik("--providers.docker.exposedByDefault", "false")),
            ("tls.options", traefik("--entrypoints.tls.http.tls.options=a")),
            ("providers.file", traefik("--providers.file.directory=/rules")),
            ("redirect", traefik("--entrypoints.web.http.redirections.entrypoint.to=lan")),
            ("TRAEFIK_NEW", TRAEFIK | {"environment": {"TRAEFIK_NEW": "1"}}),
            ("traefik.yml", traefik(volumes=["./conf:/traefik.yml"])),
            ("single address", traefik(ports=["80:80", "100.64.0.1:443:443"])),
            ("public port", traefik(ports=[], network_mode="service:web")),
            ("private entry points", TRAEFIK | {"command": "--entrypoints.web.address=10.8.0.1:80"}),
        ):
            self.assert_withheld(setting, web=labelled(), proxy=proxy)

        block = [f"routers.no.rule=Host(`{HOST}`) && PathPrefix(`/admin`)", "routers.no.service=noop@internal"]
        self.assert_withheld("routers.no.rule", web=labelled(*block))
        self.assert_withheld("routers.no.rule", web=labelled(),
                             proxy=traefik(labels=[f"traefik.http.{label}" for label in block]))
        self.assert_withheld("exact path", web=labelled(rule=f"Host(`{HOST}`) && Path(`/`)"))
        self.assert_withheld("middleware m", web=labelled("routers.web.middlewares=m",
                                                          "middlewares.m.headers.allowedhosts=a"))

    def test_unknown_settings_of_other_proxies_withhold_the_route(self) -> None:
        for setting, conf in (("client_auth", caddy_site("tls {\nclient_auth {\nmode require\n}\n}")),
                              ("tls internal", caddy_site("tls internal")), ("bind", caddy_site("bind 10.8.0.1")),
                              ("client_ip", caddy_site("@far not client_ip private_ranges\nabort @far")),
                              ("remote_ip", "(lan) {\n@a {\nremote_ip ::1\n}\n}\n" + caddy_site("import lan")),
                              ("import", caddy_site("import /etc/rules")),
                              ("default_bind", "{\ndefault_bind ::1\n}\n" + caddy_site()),
                              ("port 8443", caddy_site(address=f"{HOST}:8443"))):
            self.assert_withheld(setting, conf, proxy=CADDY | {"ports": ["80:80", "443:443", "127.0.0.1:8443:8443"]})

        for setting, conf in (("ssl_verify_client", nginx_site("ssl_verify_client on;")),
                              ("ssl_verify_client", "ssl_verify_client on;" + nginx_site()),
                              ("allow", nginx_site("allow 10.0.0.0/8; deny all;")),
                              ("if", nginx_site("if ($remote_addr !~ ^10) { return 403; }")),
                              ("geo", "geo $far { default 1; }" + nginx_site()),
                              ("include", nginx_site("include /rules;")), ("port 81", nginx_site(listen="81")),
                              ("listen", nginx_site(listen="10.8.0.1:80"))):
            self.assert_withheld(setting, conf, proxy=NGINX)

        self.assert_withheld("x.json", caddy_site(), proxy=CADDY | {"command": "caddy run --config x.json"})
        self.assert_withheld("nginx.conf", nginx_site(),
                             proxy=NGINX | {"volumes": [*NGINX["volumes"], "./missing.conf:/etc/nginx/nginx.conf"]})

        labels = {"caddy": HOST, "caddy.reverse_proxy": "{{upstreams 8000}}"}
        self.assert_withheld("client_auth", web={"labels": labels | {"caddy.tls.client_auth.mode": "require"}})
        self.assert_withheld("basic_auth", web={"labels": labels},
                             other={"labels": {"caddy": HOST, "caddy.basic_auth.a": "b"}})

        web = {"environment": {"VIRTUAL_HOST": HOST, "VIRTUAL_PORT": 8000}}
        self.assert_withheld("ssl_verify", web=web | {"labels": ["com.github.nginx-proxy.nginx-proxy.ssl_verify=on"]})
        for setting, path in (("htpasswd", "htpasswd/a"), ("vhost.d", "vhost.d/a"), ("ca.crt", "certs/ca.crt")):
            self.assert_withheld(setting, "satisfy any;", web=web,
                                 proxy=NGINX_PROXY | {"volumes": [f"./conf:/etc/nginx/{path}"]})

    def test_public_sites_keep_their_routes(self) -> None:
        web = labelled("routers.web.entrypoints=web,tls", "routers.web.tls=true", "routers.web.tls.certresolver=a")
        web["labels"].append("traefik.enable=true")
        own = ["enable=true", "http.routers.all.rule=HostRegexp(`.+`)", "http.routers.all.middlewares=up",
               "http.routers.all.service=noop@internal", "http.middlewares.up.redirectscheme.scheme=https",
               "http.routers.api.rule=Host(`t.org`)", "http.routers.api.service=api@internal"]
        proxy = traefik("--providers.docker.exposedbydefault=false", "--certificatesresolvers.a.acme.storage=/a",
                        "--entrypoints.web.http.redirections.entrypoint.to=tls", labels=[f"traefik.{x}" for x in own])
        sql = labelled("routers.web.tls.options=a", rule="Host(`b.org`)")
        self.assertEqual(self.load(web=web, proxy=proxy, sql=sql), {HOST: "web:8000"})
        self.assertIn("t.org", self.notes)

        for proxy, conf in ((CADDY, caddy_site("tls internal", "b.org") + caddy_site()),
                            (NGINX, nginx_site(listen="81", host="b.org") + nginx_site(listen="[::]:80"))):
            self.assertEqual(self.load(conf=conf, proxy=proxy, web={}), {HOST: "web:8000"})
        self.assertEqual(self.load(f"--host={HOST}", conf=nginx_site(host="_"), web={},
                                   proxy=NGINX | {"ports": ["127.0.0.1:8080:80"]}), {HOST: "web:8000"})

    def test_accepting_one_setting_keeps_the_login(self) -> None:
        web = labelled("routers.web.middlewares=m", "middlewares.m.basicauth.users=a:b", "routers.web.tls.options=a")
        self.assertEqual(self.load(proxy=TRAEFIK, web=web), {})
        self.assertEqual(self.load(f"--host=web={HOST}", proxy=TRAEFIK, web=web), {HOST: "proxy:8001"})

    def test_no_way_around_a_proxy_or_a_private_address(self) -> None:
        services = {"proxy": {"image": "nginx", "ports": ["443:443"], "depends_on": ["web"]}, "web": {"expose": [80]}}
        self.assertEqual(self.load(f"--host={HOST}", **services), {})
        self.assertIn("kept out by the proxy proxy", self.notes)

        admin = labelled("routers.web.tls.options=a", rule=f"Host(`{HOST}`) && PathPrefix(`/admin`)")
        self.assertEqual(self.load(web=labelled(), admin=admin), {HOST: "web:8000"})
        self.assertIn(f"its requests for {HOST} reach web", self.notes)

        self.load(git={"ports": ["100.64.0.1:2222:22"]})
        self.assertEqual(self.fixed_ports(), [])
        self.assertIn("port 2222 is no longer published", self.notes)

    def test_no_host_is_dropped_silently(self) -> None:
        for host in "bücher.example", "intranet", "a_b.org":
            for conf, services in (("", {"web": labelled(rule=f"Host(`{HOST}`) || Host(`{host}`)")}),
                                   ("", {"web": {"environment": {"VIRTUAL_HOST": f"{HOST},{host}"}}}),
                                   (caddy_site(address=f"{HOST}, {host}"), {"proxy": CADDY, "web": {}}),
                                   (nginx_site(host=f"{HOST} {host}"), {"proxy": NGINX, "web": {}})):
                self.assertEqual(list(self.load(conf=conf, **services)), [HOST])
                self.assertRegex(self.notes, f"(?s)\\ABefore you run.*no route for {host}")

        self.load("--host=web=b.org", web=labelled(rule="Host(`a.org`) || Host(`b.org`)"))
        self.assertIn("no route for a.org", self.notes)
        self.load(conf=nginx_site() + "server { server_name b.org; return 301 https://$host$request_uri; }",
                  proxy=NGINX, web={})
        self.assertIn("route for b.org", self.notes)
        for service in ({"migrate": labelled()}, {"web": {"labels": {"virtual.host": HOST}}},
                        {"s3": {"image": "minio/minio", "environment": {"VIRTUAL_HOST": HOST}}}):
            self.load(**service)
            self.assertIn(f"no route for {HOST}", self.notes)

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
                          "mongo": "stopped", "client": "running", "cache": "stopped", "sqlite": "stopped"})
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

    def test_settings_that_are_not_copied_come_first(self) -> None:
        (self.dir / "settings").mkdir()
        (self.dir / "settings/large.toml").write_text("a = 1\n" * 100_000)
        self.load(web={"volumes": ["./settings:/etc/web"]})
        self.assertRegex(self.notes, r"\ABefore you run the file:\n.*settings in ./settings are not copied")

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
        self.aurora(*shlex.split(re.search("'aurora (secret set .*)'", self.notes)[1]))
        self.assertNotEqual(stored(), before)

    def test_a_stored_secret_with_a_numbered_name_is_questioned(self):
        for name in "api", "blog":
            (self.dir / name).mkdir()
            (self.dir / name / ".env").write_text(f"API_TOKEN=of-{name}")
        self.write(api={"env_file": "api/.env"})
        self.run_import("--set-secrets")
        self.write(blog={"env_file": "blog/.env"}, api={"env_file": "api/.env"})
        self.run_import("--set-secrets")
        for name in "site-env", "site-env-2":
            self.addCleanup(self.aurora, "secret", "delete", f"shop/prod/{name}")
        self.assertRegex(self.notes, r"site-env now stands for \S*/\.env")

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

    def test_code_that_a_volume_brought_to_a_web_server_gets_a_note(self):
        shared = {"volumes": ["code:/var/www/html"]}
        compose = {"services": {"php": {"image": "a"} | shared, "nginx": {"image": "nginx"} | shared}}
        (self.dir / "compose.yaml").write_text(json.dumps(compose | {"volumes": {"code": None}}))
        self.run_import()
        self.assertIn("code starts empty, and hides the image's files", self.notes)

    def test_a_key_gives_the_same_jobs(self):
        self.dir /= "site"
        self.dir.mkdir()
        self.write(db=DB, web={"ports": [3000]})
        done = self.aurora("job", "import", "--key=shop/prod", f"--host={HOST}", str(self.dir / "compose.yaml"))
        self.assertEqual((done.stdout.decode(), done.stderr.decode()), (self.run_import(f"--host={HOST}"), self.notes))


if __name__ == "__main__":
    unittest.main()
