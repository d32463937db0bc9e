"""PostgreSQL and MariaDB as plain commands, which take numbered rows while their dumps are made."""
import json
import shlex
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import offsite
from plain_server import PlainServer
from restored_shop import Host, eventually, put, serve_repository

PASSWORD = "password-of-the-databases"
POSTGRES = """set -e
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
if [ ! -d data/pg ]; then
  printenv POSTGRES_PASSWORD >password
  initdb -D data/pg -U shop --auth=md5 --pwfile=password --no-sync --wal-segsize=1
  echo 'host all all all md5' >>data/pg/pg_hba.conf
fi
exec postgres -D data/pg -h '*' -k '' -c dynamic_shared_memory_type=mmap -c shared_buffers=8MB
"""
MARIADB = """set -e
options="--no-defaults --basedir=/usr --datadir=$PWD/data/db --innodb-log-file-size=8M --skip-name-resolve"
[ -d data/db ] || mariadb-install-db $options --skip-test-db
echo "grant all on *.* to root@'%' identified by '$MYSQL_ROOT_PASSWORD' with grant option;
  create database if not exists shop;" >init.sql
exec /usr/sbin/mariadbd $options --socket= --pid-file=pid --init-file=$PWD/init.sql
"""
CLIENTS = {"pg": f"PGPASSWORD={PASSWORD} /usr/lib/postgresql/*/bin/psql -h 127.0.0.1 -U shop postgres -qAtc",
           "maria": f"MYSQL_PWD={PASSWORD} mariadb --no-defaults -h 127.0.0.1 -u root shop -NBe"}


def jobs(cron: str) -> dict[str, dict[str, object]]:
    """By their names. Both need the secret `db`."""
    def job(preset: str, port: int, **fields: object) -> dict[str, object]:
        return {"cpus": 0.5, "ram": 400, "ports": {"sql": {"host": port}}, "stop": "60s", "update": {"watch": "0s"},
                "health": {"port": "sql", "every": "1s", "timeout": "20s", "grace": "5m"},
                "data": {"size": 200, "backup": {"cron": cron, "dump": preset}}, **fields}

    return {"pg": job("postgres", 5432, command=POSTGRES, env={"POSTGRES_USER": "shop"},
                      secrets={"POSTGRES_PASSWORD": "db"}, stop_signal="SIGINT"),
            "maria": job("mysql", 3306, command=MARIADB, secrets={"MYSQL_ROOT_PASSWORD": "db"})}


def query(name: str, statement: str) -> str:
    return f"{CLIENTS[name]} {shlex.quote(statement)}"


class LostTwice:
    """A server is lost, restored, written to, joined by the old one, and lost again. Only `directory` is left."""

    PROGRAMS = ("/usr/lib/postgresql", "/usr/share/postgresql", "/usr/share/mysql", "/usr/sbin/mariadbd",
                *(f"/usr/bin/{name}" for name in ("rclone", "mariadb", "mariadb-admin", "mariadb-dump",
                                                  "mariadb-install-db", "my_print_defaults", "resolveip")))

    def __init__(self, test: unittest.TestCase) -> None:
        self.test = test
        self.promised: set[int] = set()
        self.directory = Path(test.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(["tar", "-C", self.directory, "-xf", offsite.FORMAT_1, "config", "keys"], check=True)

        # A minute stands for an hour.
        old = self.new_server("old")
        put(old, "/srv/jobs.json",
            json.dumps([{"job": f"www-data/prod/{name}", **job} for name, job in jobs("* * * * *").items()]))
        old.run(f"""set -e
            aurora-setup init --offsite /srv/restic.env
            aurora secret set www-data/db <<<{PASSWORD}
            aurora job run /srv/jobs.json""")
        for name in CLIENTS:
            eventually(old, query(name, "create table orders (n int primary key)"))
        self.promised |= self.write_during_dumps(old, 100000)
        old.run("kill -STOP $(cat /run/units/aurora-scheduler.pid)")

        new = self.new_server("new")
        test.assertIn("Everything is restored", new.run("aurora-setup restore --yes /srv/restic.env").stdout)
        self.compare(new)
        self.promised |= self.write_during_dumps(new, 200000)

        # The old server's copies become the newest ones.
        old.run("kill -CONT $(cat /run/units/aurora-scheduler.pid)")
        for name in CLIENTS:
            eventually(old, query(name, "insert into orders values (-1)"))
        new.close()
        eventually(old, "aurora_admin offsite_backup_now")
        old.close()

    def new_server(self, name: str) -> PlainServer:
        server = PlainServer(name, self.directory)
        self.test.addCleanup(server.close)
        serve_repository(server)
        server.run("install /bin/false /usr/local/sbin/docker")  # the probe's container only takes time
        return server

    def write_during_dumps(self, server: PlainServer, first: int) -> set[int]:
        """Returns the rows that both databases had acknowledged before their last scheduled dump began."""
        inserts = " && ".join(f'{client} "insert into orders values ($n)"'
                              for client in CLIENTS.values())
        put(server, "/srv/write", f"""n={first}; until [ -e /srv/stop ]; do
            ((n++)); if {inserts}; then echo $n $(date +%s%3N); else echo failed >&2; fi; sleep 0.3; done""")
        server.run("setsid -f flock /srv/write bash /srv/write >/srv/rows 2>/srv/errors")
        eventually(server, f"grep ^{first + 20} /srv/rows")

        oldest = ("curl -sSf --netrc-file ~/.aurora/passwords 127.0.0.1:8081/api/v1/listVolumes -d {} | jq -e "
                  "'.result.volumesResult.offsite | select(.pending | not) | [.items[1:][] | .copiedMs] | min")
        began_ms = int(eventually(server, f"{oldest} | select(. > {time.time() * 1000})'"))
        self.test.assertEqual(server.run("touch /srv/stop; flock /srv/write cat /srv/errors").stdout, "")

        rows = [line.split() for line in server.run("cat /srv/rows").stdout.splitlines()]
        before = {int(n) for n, ms in rows if int(ms) < began_ms}
        self.test.assertLess(len(before), len(rows), "no row was written during the dumps")
        print(f"{server.name}: {len(rows)} rows in each database, {len(before)} before the last dump", flush=True)
        return before

    def compare(self, machine: Host) -> None:
        for name in CLIENTS:
            rows = set(map(int, eventually(machine, query(name, "select n from orders")).split()))
            self.test.assertEqual(self.promised - rows, set(), name)
            self.test.assertNotIn(-1, rows, f"{name} has a dump of the replaced server")
