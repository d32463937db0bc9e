"""The world of `make pairs`: one server with a shop and a neighbor, and a visitor on another machine.

Each image has a number, its *code*. A service takes a moment to load, needs the database for that, and then notes what
it runs in /tmp/works. A dump takes half a minute, as over a slow link.
"""
import json
import shlex
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

import offsite
from debian_image import debian, install_build
from machines import Machines
from official_images import add_postgres
from one_server import OUTSIDE, RESTIC_ENV, RESTIC_PASSWORD, SERVER, ServerTest
from production import Docker, feed, put

APPLICATION, DB, WORKER = "shop/prod/store", "shop/prod/db", "shop/prod/worker"
WORKERS = 2

SLOW_DUMP = """#!/bin/sh
set -o pipefail
"$0.real" "$@" | perl -e '$| = 1; while (read STDIN, $part, 65536) { print $part; sleep 1 }'
"""
ORDER = """#!/bin/sh
printf 'Content-Type: text/plain\\n\\n'
psql -qc "insert into orders (n) values ($QUERY_STRING)" && echo stored
"""
DOCKERFILE = """FROM localhost/postgres
COPY dump order /
RUN cd ${PATH%%:*} && mv pg_dumpall pg_dumpall.real && cp /dump pg_dumpall && chmod +x pg_dumpall \\
    && mkdir -p /www/cgi-bin && cp /order /www/cgi-bin && chmod +x /www/cgi-bin/order && echo up >/www/index.html
"""
LOAD = 'sleep 3; psql -qc "" && [ "$BROKEN" != {0} ] && echo {0} $CODE $SECRET >/tmp/works && exec {1}'
MIGRATE = """psql -v ON_ERROR_STOP=1 -1 -c "create table if not exists orders (n int)" \
-c "create table if not exists ballast as select md5(n::text) from generate_series(1, 50000) n" \
-c "create table if not exists migrations (code int)" -c "alter table orders add column if not exists c$CODE int" \
-c "insert into migrations values ($CODE)" -c "select pg_sleep(2)"
"""
# Logs a line of JSON for each request to one site, until it is stopped.
VISITOR = f"""import itertools, json, sys, time, urllib.request
name, host, path, expected = sys.argv[1:]
for n in itertools.count():
    began = time.time()
    request = urllib.request.Request("http://{SERVER}" + path.format(n), headers={{"Host": host}})
    try:
        works = urllib.request.urlopen(request, timeout=120).read().decode().strip() == expected
    except OSError:
        works = False
    print(json.dumps([name, n, began, time.time(), works]), flush=True)
    time.sleep(1)
"""
VISITS = {"query": ("shop.example.com", "/cgi-bin/order?{}", "stored"), "request": ("shop.example.com", "/", "up"),
          "neighbor": ("staging.example.com", "/", "up")}


@dataclass
class Visit:
    kind: str  # a key of VISITS
    number: int
    began: float
    ended: float
    works: bool


@dataclass
class Instance:
    job: str
    code: int
    secret: int


def site(host: str) -> dict[str, object]:
    return {"ports": {"http": {"container": 8000}}, "routes": [{"host": host, "certificate": "none"}],
            "health": {"path": "/", "every": "2s", "timeout": "30s", "grace": "2m"}}


def shop_file(tag: int) -> dict[str, object]:
    small = {"docker": {"image": f"localhost/shop:{tag}"}, "cpus": 0.1, "ram": "64 MB", "disk": "32 MB",
             "env": {"PGHOST": "db", "PGUSER": "postgres", "PGCONNECT_TIMEOUT": "30"},
             "secrets": {"PGPASSWORD": "db", "SECRET": "word"}}
    db = {"job": DB, "docker": {"image": "localhost/shop:base"}, "cpus": 0.2, "ram": "256 MB", "disk": "64 MB",
          "ports": {"sql": {"host": 5432, "container": 5432}}, "secrets": {"POSTGRES_PASSWORD": "db"},
          "data": {"size": "200 MB", "mount": "/var/lib/postgresql/data",
                   "backup": {"cron": "0 3 29 2 *", "dump": "postgres"}},
          "health": {"command": "pg_isready -q -t 0 -U postgres -h 127.0.0.1", "every": "2s", "timeout": "1m",
                     "grace": "5m", "failures": "unlimited"},
          "stop_signal": "SIGINT", "update": {"watch": "5s"}}
    return {"application": APPLICATION, "jobs": [
        db,
        small | {"job": "shop/prod/migrate", "service": False, "command": MIGRATE, "time_limit": "10m"},
        small | site("shop.example.com") | {"job": "shop/prod/web", "update": {"watch": "8s"},
                                            "command": LOAD.format("web", "httpd -f -p 8000 -h /www")},
        small | {"job": WORKER, "instances": WORKERS, "command": LOAD.format("worker", "sleep 9999999"),
                 "update": {"watch": "8s", "batch": WORKERS}}]}


class ShopServer(ServerTest):
    def set_up_server(self, build: Path) -> None:
        machines = self.enterContext(Machines())
        self.outside = machines.add("outside", OUTSIDE)
        self.server = machines.add("server", SERVER, debian())

        # The empty repository has a weak key, with which restic starts quickly.
        feed(self.outside, "mkdir /srv/restic && tar -C /srv/restic -xz config keys", offsite.FORMAT_1.read_bytes())
        self.serve_restic()
        self.save("restic.env", RESTIC_ENV.replace(RESTIC_PASSWORD, shlex.quote(offsite.PASSWORD)))
        install_build(self.server, build)
        self.server.run("""echo 'LOCAL_FLAGS="--agent-resources=cpus:8;mem:8000;disk:20000;ports:[1024-32000]"' \
            >>/etc/default/aurora-local""")
        self.type("sudo aurora-setup init --offsite ~ops/restic.env")

        add_postgres(Docker(self.server), "localhost/postgres")
        self.server.run("mkdir /srv/base")
        for name, text in ("Dockerfile", DOCKERFILE), ("dump", SLOW_DUMP), ("order", ORDER):
            put(self.server, f"/srv/base/{name}", text)
        self.server.run("docker build -q -t localhost/shop:base /srv/base")

        self.type("aurora secret set --environment prod shop/db <<<barley")
        self.set_secret(0)
        self.save("staging.json", json.dumps(site("staging.example.com") | {
            "docker": {"image": "localhost/shop:base"}, "command": "exec httpd -f -p 8000 -h /www", "cpus": 0.1,
            "ram": "32 MB", "disk": "16 MB", "data": {"size": "16 MB"}, "update": {"watch": "1s"}}))
        self.type("aurora job run shop/staging/web staging.json")

    def set_secret(self, value: int) -> None:
        self.type(f"aurora secret set --environment prod shop/word <<<{value}")

    def build_image(self, tag: int, code: int, broken: str = "none") -> None:
        """Also saves the file that names it, as shop-TAG.json."""
        self.server.run(f"""set -e; container=$(docker create localhost/shop:base); trap 'docker rm $container' EXIT
            docker commit -c 'ENV CODE={code} BROKEN={broken}' $container localhost/shop:{tag}""")
        self.save(f"shop-{tag}.json", json.dumps(shop_file(tag)))

    def command(self, line: str, timeout_s: int) -> subprocess.CompletedProcess[str]:
        """As ops. Its status is 124 if it has not ended in time."""
        script = shlex.quote(f"cd; {line}")
        return self.server.run(f"runuser -u ops -- timeout {timeout_s} bash -c {script}", check=False)

    def numbers(self, query: str) -> set[int]:
        psql = f"docker exec $(docker ps -qf publish=5432) psql -U postgres -Atc {shlex.quote(query)}"
        return set(map(int, self.server.run(psql).stdout.split()))

    def instances(self) -> list[Instance]:
        """Those of web and worker that have loaded, according to their containers."""
        script = "for c in $(docker ps -q); do docker exec $c cat /tmp/works 2>/dev/null; done; :"
        lines = self.server.run(script).stdout
        return [Instance(job, int(code), int(secret)) for job, code, secret in map(str.split, lines.splitlines())]

    def start_visitors(self) -> None:
        put(self.outside, "/srv/visitor.py", VISITOR)
        for kind, arguments in VISITS.items():
            self.outside.run(f"systemd-run -q -p StandardOutput=append:/srv/visits python3 /srv/visitor.py {kind} "
                             + shlex.join(arguments))

    def visits(self, since: float) -> list[Visit]:
        """Includes a request that is in progress now."""
        now = time.time()

        def read() -> list[Visit]:
            return [Visit(*json.loads(line)) for line in self.outside.run("cat /srv/visits").stdout.splitlines()]

        self.until("the visitors go on", lambda: {v.kind for v in read() if v.ended > now} == set(VISITS))
        return [v for v in read() if v.began >= since]
