"""The presets of data.backup.dump, with a real PostgreSQL and MariaDB."""
import contextlib
import shlex
import threading
import unittest
from collections.abc import Iterator
from typing import Any

import numbered_rows
from numbered_rows import PASSWORD
from official_images import add_mariadb, add_postgres
from schedules import NOT_DUE
from test_dumps import RESTORE, DumpCase, Job, backup
from transfers import DEADLINE_S

TIER = "full"


class PlainTest(DumpCase):
    def test_the_presets_without_docker(self) -> None:
        self.c.start()
        for name, job in numbered_rows.jobs(NOT_DUE).items():
            self.aurora(f"job run @{name}", job)
            self.shell(numbered_rows.query(name, "create table orders as select 7 as n"))
            self.aurora(f"volume backup @{name}/0")
            self.shell(numbered_rows.query(name, "drop table orders"))
            self.aurora(f"volume restore --stop --yes @{name}/0")
            self.assertEqual(self.shell(numbered_rows.query(name, "select n from orders")).stdout, "7\n")

    def assert_survives(self, name: str, statements: list[str], question: str) -> None:
        self.c.start()
        self.aurora(f"job run @{name}", numbered_rows.jobs(NOT_DUE)[name])
        for statement in statements:
            self.shell(numbered_rows.query(name, statement))
        expected, volume = self.shell(numbered_rows.query(name, question)).stdout, self.current(name)
        self.aurora(f"volume backup @{name}/0")
        self.aurora(f"volume restore --stop --yes @{name}/0")
        self.assertNotEqual(self.current(name)["id"], volume["id"])
        self.assertEqual(self.shell(numbered_rows.query(name, question)).stdout, expected)

    def test_rare_objects_of_postgres(self) -> None:
        self.assert_survives("pg", [
            """create database "it's=odd" encoding latin1 locale 'C' template template0""",
            """alter database "it's=odd" set default_transaction_read_only = on""",
            "create database pattern is_template true",
            """create extension citext; create unlogged table t (id serial, name citext);
            insert into t values (default, 'A');
            alter table t enable row level security; create materialized view m as table t;
            create role member in role shop; alter default privileges grant select on tables to member;
            comment on role member is 'two\nlines'"""],
            """select * from m where name = 'a'; select last_value from t_id_seq;
            select datname, encoding, datistemplate from pg_database order by 1;
            select defaclacl from pg_default_acl""")

    def test_rare_objects_of_mariadb(self) -> None:
        self.assert_survives("maria", [
            """create database `a;b`; create database z; create sequence z.s nocache;
            create function z.seven() returns int return 7;
            create table z.t (n int primary key, twice int as (2 * n), hidden int invisible default 3);
            insert into z.t (n) values (nextval(z.s));
            create table `a;b`.child (n int references z.t (n)); insert into `a;b`.child values (1);
            create definer = gone@localhost sql security invoker view `a;b`.v as select z.seven(), twice from z.t;
            create table prices (n int) with system versioning;
            insert into prices values (1); update prices set n = 2"""],
            """select * from `a;b`.v, `a;b`.child; select hidden, next_not_cached_value from z.t, z.s;
            select n from prices for system_time all order by n""")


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
        self.assertEqual(self.psql(contents, password="changed"), expected)
        self.assertEqual(self.psql("select count(*) from orders", "reader", "own"), "300000\n")
        self.assertEqual(self.running("db")["task"]["container"]["docker"]["image"], "database:2")

        # psql's errors fail a load. This row no longer passes its check.
        self.psql("""create table stale (n int check (current_setting('my.flag') = 'on'));
            set my.flag = 'on'; insert into stale values (1)""", password="changed")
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
