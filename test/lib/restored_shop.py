"""A shop with PostgreSQL and uploads, which is backed up on one server and compared after a restore elsewhere.

    shop = Shop(test)           # runs it on a server of its own
    shop.back_up_and_lose()     # only shop.directory is left, with the repository
    serve_repository(machine, copy_of_that_directory)
    machine.run("aurora-setup restore --yes /srv/restic.env")
    shop.compare(machine)
"""
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Protocol

import offsite
from cluster import wait_until
from plain_server import PlainServer

PATIENCE_S = 180
DB, WEB, UPLOADS = "www-data/production/db", "www-data/production/web", "www-data/production/uploads"
DB_PASSWORD, RESTIC_PASSWORD = "password-of-the-database", offsite.PASSWORD
ROWS, FILES = 2000, 20
JOBS = f"""
- job: {DB}
  command: |
    set -e
    PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
    if [ ! -d data/pg ]; then
      initdb -D data/pg -U shop --auth=md5 --pwfile=password --no-sync --wal-segsize=1
      echo 'host all all all md5' >>data/pg/pg_hba.conf
    fi
    exec postgres -D data/pg -h '*' -k '' -c dynamic_shared_memory_type=mmap -c shared_buffers=8MB
  ports: {{sql: {{host: 5432}}}}
  cpus: 0.25
  ram: 256 MB
  data: {{size: 200 MB, backup: {{cron: "0 3 29 2 *", while: stopped}}}}
  files: {{password: {{template: true, text: "%secret:db%"}}}}
  stop_signal: SIGINT
  stop: 60s
  update: {{watch: 1s}}

- job: {WEB}
  command: ls up >at-start; exec /usr/bin/python3 web.py
  cpus: 0.25
  ports: {{http: {{host: 8000}}}}
  routes: [shop.example.com]
  storage: {{uploads: up}}
  update: {{watch: 1s}}
  files:
    secret: {{template: true, text: "%secret:db%"}}
    web.py:
      text: |
        import http.server, pathlib, socketserver
        class Handler(http.server.SimpleHTTPRequestHandler):
            def do_PUT(self):
                pathlib.Path("." + self.path).write_bytes(self.rfile.read(int(self.headers["Content-Length"])))
                self.send_response(201)
                self.end_headers()
        socketserver.ThreadingTCPServer.allow_reuse_address = True
        socketserver.ThreadingTCPServer(("", 8000), Handler).serve_forever()
"""


class Host(Protocol):
    name: str

    def run(self, command: str, check: bool = True) -> subprocess.CompletedProcess[str]: ...


def put(machine: Host, path: str, text: str) -> None:
    machine.run(f"printf %s {shlex.quote(text)} | install -Dm600 /dev/stdin {path}")


def eventually(machine: Host, command: str) -> str:
    """The output of its first success."""
    last = []

    def succeeds() -> bool:
        last[:] = [machine.run(f"set -e -o pipefail; {command}", check=False)]
        return last[0].returncode == 0

    try:
        wait_until(succeeds, PATIENCE_S, pause=0.5)
    except AssertionError:
        return machine.run(f"set -e -o pipefail; {command}").stdout  # for its message
    return last[0].stdout


def serve_repository(machine: Host, directory: str = "/mnt", address: str = "127.0.0.1") -> None:
    """Also writes /srv/restic.env."""
    machine.run(f"setsid -f rclone serve restic --cache-objects=false --addr {address}:18000 {directory} &>/dev/null")
    put(machine, "/srv/restic.env",
        f"export RESTIC_REPOSITORY=rest:http://{address}:18000/\r\nRESTIC_PASSWORD='{RESTIC_PASSWORD}' # quoted\r\n")
    eventually(machine, f"curl -s http://{address}:18000/config -o /dev/null")


class Shop:
    def __init__(self, test: unittest.TestCase) -> None:
        self.test = test
        self.directory = Path(test.enterContext(tempfile.TemporaryDirectory()))
        # An empty repository with a weak key, with which restic starts quickly.
        subprocess.run(["tar", "-C", self.directory, "-xf", offsite.FORMAT_1, "config", "keys"], check=True)
        self.old = self.new_server("old")
        self.old.run("""set -e
            install -Do aurora -m600 /dev/stdin /srv/secrets/www-data/$(printf 'long%.0s' {1..30}) <<<from-a-file
            echo 'CLUSTER_NAME=shop EXTRA_SCHEDULER_ARGS="-max_tasks_per_job=77 -secrets_dir=/srv/secrets"' \\
                >>/etc/default/aurora-scheduler
            aurora-setup init --offsite /srv/restic.env --trusted-proxies 192.0.2.0/24""")
        put(self.old, "/srv/shop.yaml", JOBS)
        self.old.run(f"aurora secret set www-data/db <<<{DB_PASSWORD} && aurora job run /srv/shop.yaml")

        self.token = self.old.run("aurora token create --read '*' support 2>/dev/null").stdout.strip()
        self.password = self.old.run("head -1 ~/.aurora/passwords").stdout.split()[-1]
        self.ca = self.old.run("cat /etc/aurora-bundles/ca.pem").stdout
        self.sql(self.old, f"create table orders as select n, md5(random()::text) from generate_series(1, {ROWS}) n")
        eventually(self.old, f"""for i in $(seq {FILES}); do
            head -c ${{i}}000 /dev/urandom | curl -sSf -X PUT --data-binary @- 127.0.0.1:8000/up/$i; done""")
        self.expected = self.contents(self.old)
        test.assertEqual([len(self.expected[part].splitlines()) for part in ("rows", "files")], [ROWS, FILES])

    def new_server(self, name: str) -> PlainServer:
        server = PlainServer(name, self.directory)
        self.test.addCleanup(server.close)
        serve_repository(server)
        return server

    def address(self, machine: Host, job: str) -> str:
        """Asks with the old token, which knows only the old CA."""
        client = f"HOME=/nonexistent AURORA_TOKEN={self.token} AURORA_URL=https://{machine.name}:8443 aurora"
        return eventually(machine, f"{client} job endpoints {job} | grep :").strip()

    def sql(self, machine: Host, statement: str) -> str:
        url = f"postgres://shop:{DB_PASSWORD}@{self.address(machine, DB)}/postgres"
        return eventually(machine, f"/usr/lib/postgresql/*/bin/psql {url} -Atc {shlex.quote(statement)}")

    def contents(self, machine: Host) -> dict[str, str]:
        web = f"curl -sSf {self.address(machine, WEB)}"
        return {"rows": self.sql(machine, "select * from orders order by n"),
                "files": eventually(machine, f"for i in $(seq {FILES}); do {web}/up/$i | sha256sum; done"),
                "secret": eventually(machine, f"{web}/secret"),
                "certificate": eventually(machine, "openssl s_client -connect 127.0.0.1:443 -servername "
                                          "shop.example.com 2>/dev/null | sed -n /BEGIN/,/END/p")}

    def back_up_and_lose(self) -> None:
        self.old.run("aurora_admin offsite_backup_now")
        self.old.close()

    def compare(self, machine: Host) -> None:
        """machine: a scheduler's, with psql."""
        self.test.assertEqual(self.contents(machine), self.expected)
        at_start = machine.run(f"curl -sSf {self.address(machine, WEB)}/at-start").stdout
        self.test.assertEqual(len(at_start.split()), FILES, "the service has started before its uploads were back")

        put(machine, "/srv/old-ca.pem", self.ca)
        shown = machine.run(f"curl -sSf --cacert /srv/old-ca.pem -u operator:{self.password} "
                            f"https://{machine.name}:8443/vars | grep -e -cluster_name").stdout
        secrets = "/var/lib/aurora/restored/flags/secrets_dir"
        self.test.assertLessEqual({"-cluster_name=shop", "-max_tasks_per_job=77", f"-secrets_dir={secrets}"},
                                  set(shown.split()))
        self.test.assertEqual(machine.run(f"cat {secrets}/www-data/{'long' * 30}").stdout, "from-a-file\n")
