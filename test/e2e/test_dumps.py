"""data.backup.dump: databases are copied while they serve, and loaded where no client can reach them."""
import contextlib
import json
import os
import shlex
import socket
import threading
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numbered_rows
from container_agents import container_agents
from engines import Engine
from official_images import add_mariadb, add_postgres
from offsite import Repository
from schedules import NOT_DUE
from secured import USERS, login, require_logins
from test_offsite import ITEM, OffsiteCase
from tiers import in_ci
from transfers import DEADLINE_S, FLAGS, install_on_agents, service

TIER = "full"

RESTORE = "volume restore --stop --yes @db/0"
# It listens on a port that the scheduler does not know of, too.
SERVER = "busybox httpd -f -p 7001 -h data & exec busybox httpd -f -p $PORT_http -h data"
PASSWORD = numbered_rows.PASSWORD
Job = dict[str, Any]


def backup(dump: object, **data: object) -> Job:
    return {"size": 200, "backup": {"cron": NOT_DUE, "dump": dump}, **data}


def store(save: str = "cat data/rows", load: str = "cat >data/rows", **fields: Any) -> Job:
    job: Job = service(SERVER, ports=["http"], data=backup({"save": save, "load": load}))
    return job | fields


class DumpCase(OffsiteCase):
    needs_docker = False

    def setUp(self) -> None:
        # The engine comes first, because it enters a new network.
        on_mesos = "TEST_MESOS_BIN" in os.environ
        if self.needs_docker or on_mesos:
            self.engine = Engine("docker").start()
            self.addCleanup(self.engine.stop)
        c = self.prepare(agents=1, flags=FLAGS, master_flags=["--shared-ports=[1024-9999]"])
        self.repository = Repository(c.dir)
        self.repository.fill()
        self.repository.start()
        self.addCleanup(self.repository.kill9)

        self.secret = Path(c.dir, "secrets/www-data/db")
        self.secret.parent.mkdir(parents=True)
        self.secret.write_text(PASSWORD)
        c.scheduler.argv += [f"-offsite_file={self.repository.file}", f"-secrets_dir={c.dir}/secrets",
                             "-allowed_container_types=MESOS,DOCKER"]
        Path(c.dir).chmod(0o777)
        if on_mesos:
            self.enterContext(container_agents(c, self.engine, []))
            install_on_agents(c)
        else:
            c.master.argv.remove("--no-switch-user")


class CommandsTest(DumpCase):
    def deploy_store(self, **fields: Any) -> None:
        self.c.start()
        self.aurora("job run @db", store(**fields))
        self.rows = os.urandom(3 << 20)
        (self.files("db") / "rows").write_bytes(self.rows)

    def assert_serves_from(self, volume: Job) -> None:
        self.running("db")
        self.assertEqual(self.current("db")["id"], volume["id"])

    @in_ci
    def test_a_dump_stops_nothing_and_is_loaded_in_private(self) -> None:
        loading, go = Path(self.c.dir, "loading"), Path(self.c.dir, "go")
        load = f"""cat >data/rows; busybox wget -qO- 127.0.0.1:7001/rows | wc -c >data/served
            echo "$SECRET $(cat note)" >data/seen; touch {loading}; until [ -e {go} ]; do sleep 0.1; done"""
        self.deploy_store(load=load, secrets={"SECRET": "db"}, files={"note": {"text": "hello"}})
        task, old = self.running("db"), self.current("db")
        self.assertIn("Copied 3.0 MB", self.aurora("volume backup @db/0"))
        self.assertEqual(self.running("db"), task)

        (self.files("db") / "rows").write_bytes(b"later")
        client = self.spawn(RESTORE)
        self.wait(lambda: loading.exists() or client.poll() is not None, "the load")
        with socket.socket() as s:
            refusal = s.connect_ex(("127.0.0.1", 7001))
        go.touch()
        self.assertEqual(client.wait(DEADLINE_S), 0, client.stderr.read())
        self.assertNotEqual(refusal, 0)

        self.assertEqual({path.name: path.read_bytes() for path in self.files("db").iterdir()},
                         {"rows": self.rows, "served": b"%d\n" % len(self.rows),
                          "seen": f"{PASSWORD} hello\n".encode()})
        self.assertEqual((self.directory(old) / "rows").read_bytes(), b"later")

    def test_a_failed_dump_does_not_count(self) -> None:
        self.deploy_store(save=". data/save")
        task, pid = self.running("db"), self.files("db") / "pid"
        for save, reason in (("cat data/rows; echo no space >&2; exit 3", "status 3: no space"),
                             ("cat data/rows; kill -9 $$", "status 137"), ("true", "has written nothing")):
            (self.files("db") / "save").write_text(save)
            self.assertIn(reason, self.aurora("volume backup @db/0", status=4))

        (self.files("db") / "save").write_text("cat data/rows; sleep 9999 & echo $! >data/pid; wait")
        client = self.spawn("volume backup @db/0")
        sleeper = self.wait(lambda: pid.exists() and pid.read_text().strip(), "the dump hangs")
        self.aurora("volume abort @db/0")
        self.assertEqual(client.wait(DEADLINE_S), 4)
        self.wait(lambda: not Path(f"/proc/{sleeper}/exe").exists(), "the command is killed")
        self.assertEqual((self.repository.copies(ITEM), self.running("db")), ([], task))

    def test_a_failed_or_interrupted_load_never_serves(self) -> None:
        script, loading = Path(self.c.dir, "load"), Path(self.c.dir, "loading")
        self.deploy_store(load=f". {script}")
        self.aurora("volume backup @db/0")
        old = self.current("db")
        for load, reason in (("cat >data/rows; echo bad row >&2; exit 3", "status 3: bad row"),
                             ("head -c 5 >data/rows", "has not read the whole dump")):
            script.write_text(load)
            self.assertIn(reason, self.aurora(RESTORE, status=4))
            self.assert_serves_from(old)

        script.write_text("cat >data/rows")
        whole = self.repository.restic("dump", self.repository.copies(ITEM)[0]["id"], f"/{ITEM.replace('/', '+')}.tar")
        for damaged, reason in (whole[:-50], "truncated"), (whole[:99] + whole[100:], "checksum differs"):
            self.assertIn(reason, self.load("@db/0", damaged, status=4))
            self.assert_serves_from(old)
        self.aurora("job run @other", service())
        self.assertIn("the copy is a dump", self.load("@other/0", whole, status=4))
        self.wait(lambda: len(self.listed("volumes", "db")) == 1, "the new volumes are deleted")

        script.write_text(f"cat >data/rows; touch {loading}; sleep 9999")
        client = self.spawn(RESTORE)
        self.wait(loading.exists, "the load")
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.assertEqual(client.wait(DEADLINE_S), 4)
        self.assert_serves_from(old)

        script.write_text("cat >data/rows")
        self.load("@db/0", whole)
        self.assertNotEqual(self.current("db")["id"], old["id"])
        self.assertEqual((self.files("db") / "rows").read_bytes(), self.rows)

    def test_each_version_runs_only_on_its_own_files_on_a_full_agent(self) -> None:
        def version(number: int, then: str = SERVER) -> Job:
            return {"command": f"echo {number} >>data/versions; {then}", "cpus": 4, "ram": 4096 - 32}

        self.deploy_store(**version(1))
        self.aurora("volume backup @db/0")
        old = self.current("db")
        broken = store(**version(2, "echo no such option; exit 1"))
        self.assertIn("no such option", self.aurora(f"{RESTORE} --job-file", broken, status=4))
        self.assert_serves_from(old)
        self.assertIn("one instance", self.aurora(f"{RESTORE} --job-file", store(instances=2), status=10))

        self.aurora(f"{RESTORE} --job-file", store(**version(2)))
        self.wait(lambda: (self.files("db") / "versions").read_text() == "2\n2\n", "the new version starts")
        self.assertEqual((self.directory(old) / "versions").read_text(), "1\n1\n")
        self.assertEqual((self.files("db") / "rows").read_bytes(), self.rows)

        # A copy of the files still restores, but only for its own version.
        self.aurora("volume backup --live @db/0")
        self.assertIn("the copy has files", self.aurora(f"{RESTORE} --job-file", store(**version(3)), status=4))
        self.aurora(RESTORE)
        self.wait(lambda: (self.files("db") / "versions").read_text() == "2\n2\n2\n", "it starts on the files")

    def test_a_job_file_needs_the_permission_to_deploy(self) -> None:
        require_logins(self.c, users=USERS.replace("startJobUpdate", "restoreVolume"))
        self.c.start()
        text = json.dumps({"job": "www/prod/db", **store()})
        job = self.c.rpc("planJob", request={"file": text})["result"]["planJobResult"]["description"]
        args = json.dumps({"job": job["key"], "copyId": "0" * 8, "description": job})
        for user, expected in ("deployer", b"rpc=applyJob"), ("owner", b'"OK"'):
            self.assertIn(expected, self.c.scheduler.request("POST", "/api/v1/restoreVolume", args, login(user))[2])

    def test_the_presets_without_docker(self) -> None:
        self.c.start()
        for name, job in numbered_rows.jobs(NOT_DUE).items():
            self.aurora(f"job run @{name}", job)
            self.shell(numbered_rows.query(name, "create table orders as select 7 as n"))
            self.aurora(f"volume backup @{name}/0")
            self.shell(numbered_rows.query(name, "drop table orders"))
            self.aurora(f"volume restore --stop --yes @{name}/0")
            self.assertEqual(self.shell(numbered_rows.query(name, "select n from orders")).stdout, "7\n")


class ImagesTest(DumpCase):
    needs_docker = True

    def database(self, port: int, check: str, first_start: str, **fields: Any) -> Job:
        files = {"init.sql": {"text": first_start, "mount": "/docker-entrypoint-initdb.d/init.sql"},
                 "password": {"text": "%secret:db%", "template": True, "mount": "/run/password"}}
        return {"docker": {"image": "database:1"}, "cpus": 1, "ram": 512, "update": {"watch": "0s"}, "files": files,
                "ports": {"sql": {"host": port, "container": port}},
                "health": {"command": check, "every": "2s", "timeout": "1m", "grace": "5m"}, **fields}

    def psql(self, statements: str, user: str = "the-owner", password: str = PASSWORD) -> str:
        client = f"PGPASSWORD={password} psql -h 127.0.0.1 -U {user} -qAt -v ON_ERROR_STOP=1 shop"
        return str(self.shell(f"{client} <<<{shlex.quote(statements)}").stdout)

    def mariadb(self, statements: str, user: str = "root", password: str = PASSWORD) -> str:
        client = f"MYSQL_PWD={password} mariadb --no-defaults --default-character-set=utf8mb4 -h 127.0.0.1 -u {user}"
        return str(self.shell(f"{client} shop -NBe {shlex.quote(statements)}").stdout)

    @contextlib.contextmanager
    def polling(self, command: str) -> Iterator[set[str]]:
        """Collects the outputs of a command, which is repeated meanwhile."""
        outputs: set[str] = set()
        done = threading.Event()

        def poll() -> None:
            while not done.wait(0.3):
                outputs.add(self.shell(f"{command} || true").stdout)

        thread = threading.Thread(target=poll)
        thread.start()
        try:
            yield outputs
        finally:
            done.set()
            thread.join()

    def test_postgres(self) -> None:
        add_postgres(self.engine, "database:1")
        self.c.start()
        variables = {"POSTGRES_USER": "the-owner", "POSTGRES_DB": "shop", "POSTGRES_PASSWORD_FILE": "/run/password",
                     "PGDATA": "/srv/db/pgdata", "POSTGRES_INITDB_ARGS": "--auth-local=scram-sha-256 -E UTF8"}
        first_start = "select pg_sleep(3); create table orders (n int); create role gone; create database gone;"
        job = self.database(5432, "pg_isready -t 0 -h 127.0.0.1", first_start, env=variables, stop_signal="SIGINT",
                            data=backup("postgres", mounts={"db": "/srv/db"}))
        self.aurora("job run @db", job)
        self.psql("""insert into orders select generate_series(1, 300000); drop role gone; drop database gone;
            create user reader password 'own'; grant select on orders to reader; create database "second one";
            alter database postgres set work_mem = '7MB'; select lo_from_bytea(7, 'large');
            create table notes as values ('CREATE ROLE "the-owner";'), ('\\.'), ('🫖');""")
        contents = """table notes; select lo_get(7); select datname from pg_database order by 1;
            select rolname from pg_roles order by 1; select setconfig from pg_db_role_setting"""
        expected = self.psql(contents)
        self.aurora("volume backup @db/0")

        # A dump that waits for a lock ends with its transfer, and the server takes that for no crash.
        self.shell(f"PGPASSWORD={PASSWORD} setsid -f psql -h 127.0.0.1 -U the-owner shop "
                   "-c 'begin; lock notes; select pg_sleep(999)' &>/dev/null")
        waits = "select wait_event from pg_stat_activity"
        self.wait(lambda: "PgSleep" in self.psql(waits), "the lock")
        client = self.spawn("volume backup @db/0")
        self.wait(lambda: "relation" in self.psql(waits), "the dump waits")
        self.aurora("volume abort @db/0")
        self.assertEqual(client.wait(DEADLINE_S), 4)
        self.wait(lambda: "pg_dump" not in self.engine.run("top", self.engine.run("ps", "-q").strip()), "its end")
        self.assertIn("PgSleep", self.psql(waits))

        # The secret is newer than the dump, and the job has another image.
        self.secret.write_text("changed")
        self.engine.run("tag", "database:1", "database:2")
        count = "PGPASSWORD=own psql -h 127.0.0.1 -U reader shop -Atc 'select 1' -c 'select count(*) from orders'"
        with self.polling(count) as outputs:
            self.aurora(f"{RESTORE} --job-file", job | {"docker": {"image": "database:2"}})
        self.assertLessEqual(outputs, {"", "1\n", "1\n300000\n"})
        self.assertEqual(self.psql(contents), expected)
        self.assertEqual(self.psql("select count(*) from orders", "reader", "own"), "300000\n")
        self.assertEqual(self.running("db")["task"]["container"]["docker"]["image"], "database:2")
        self.assertIn("password authentication failed", self.aurora("volume backup @db/0", status=4))

        # psql's errors fail a load. This row no longer passes its check.
        self.psql("""alter user current_user password 'changed';
            create table stale (n int check (current_setting('my.flag') = 'on'));
            set my.flag = 'on'; insert into stale values (1)""")
        self.aurora("job restart @db")
        self.aurora("volume backup @db/0")
        self.assertIn("my.flag", self.aurora(RESTORE, status=4))

    def deploy_mariadb(self, secrets: dict[str, str], **variables: str) -> None:
        add_mariadb(self.engine, "database:1")
        self.c.start()
        first_start = """do sleep(3); create table orders (n int); create user gone; create database gone;
            create view total as select count(*) from orders;"""
        self.aurora("job run @db", self.database(
            3306, "mariadb --defaults-file=/var/lib/mysql/.my-healthcheck.cnf -e 'do 0'", first_start, secrets=secrets,
            env={"MARIADB_DATABASE": "shop", "MARIADB_USER": "shop", "MARIADB_PASSWORD": "own", **variables},
            data=backup("mysql", mount="/var/lib/mysql")))
        self.mariadb("insert into orders select * from seq_1_to_1000", "shop", "own")

    def test_mariadb(self) -> None:
        self.deploy_mariadb({"MYSQL_ROOT_PASSWORD": "db"})
        self.mariadb("""drop user gone; drop database gone; create database `second one`;
            create role readers; grant select on orders to readers; create user reader identified by 'own';
            grant readers to reader; set default role readers for reader; grant show view on shop.* to public;
            create table notes (t text charset utf8mb4, b longblob);
            insert into notes values ('🫖', repeat(x'00ff', 6000000));
            create function seven() returns int return 7; create event nightly on schedule every 1 day do do 0;
            create trigger doubled before insert on orders for each row set new.n = 2 * new.n""")
        contents = """show databases; select user, host from mysql.user order by 1, 2; select t, md5(b) from notes;
            select sum(n), seven() from orders; select name from mysql.event; show grants;
            select trigger_name from information_schema.triggers where trigger_schema = 'shop'"""
        expected = self.mariadb(contents)
        self.aurora("volume backup @db/0")
        self.mariadb("drop table notes; drop user reader")
        self.aurora(RESTORE)
        self.assertEqual(self.mariadb(contents), expected)
        self.assertEqual(self.mariadb("select count(*) from orders", "reader", "own"), "1000\n")

        self.mariadb("set password for root@localhost = password('other')")
        self.assertIn("Access denied", self.aurora("volume backup @db/0", status=4))

    def test_mariadb_with_a_random_root_password(self) -> None:
        self.deploy_mariadb({}, MARIADB_RANDOM_ROOT_PASSWORD="yes")
        self.assertIn("only the databases of shop", self.aurora("volume backup @db/0"))
        self.mariadb("delete from orders", "shop", "own")
        self.aurora(RESTORE)
        self.assertEqual(self.mariadb("select * from total", "shop", "own"), "1000\n")


if __name__ == "__main__":
    unittest.main()
