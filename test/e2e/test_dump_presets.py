"""The presets of data.backup.dump, with a real PostgreSQL and MariaDB."""
import contextlib
import os
import shlex
import threading
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numbered_rows
import test_docs
from numbered_rows import PASSWORD
from official_images import add_mariadb, add_postgres
from real_mesos import has_container_exec
from schedules import NOT_DUE
from test_dumps import RESTORE, DumpCase, Job, backup
from transfers import DEADLINE_S

TIER = "full"

MYSQL_BIN = os.environ.get("TEST_MYSQL_BIN", "")
MYSQL = """set -e
options="--defaults-file=/dev/null --datadir=$PWD/data/db --innodb-redo-log-capacity=8M --skip-name-resolve"
[ -d data/db ] || mysqld $options --initialize-insecure
echo "create user if not exists root@'%' identified by '$MYSQL_ROOT_PASSWORD';
  grant all on *.* to root@'%' with grant option; create database if not exists shop;" >init.sql
exec mysqld $options --socket= --mysqlx=off --pid-file=pid --init-file=$PWD/init.sql
"""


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
            "create subscription s connection 'host=127.0.0.1 port=1' publication p with (connect = false)",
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


class MysqlCase(DumpCase):
    """Debian has no MySQL. TEST_MYSQL_BIN names the directory of mysqld, mysql, mysqladmin and mysqldump."""

    def mysql(self, statements: str, password: str = PASSWORD) -> str:
        client = f"MYSQL_PWD={password} {MYSQL_BIN}/mysql --no-defaults -h 127.0.0.1 -u root shop"
        return str(self.shell(f"{client} -NBe {shlex.quote(statements)}").stdout)

    def deploy_mysql(self, **variables: str) -> None:
        # The preset prefers the programs of MariaDB, so its PATH must not have those.
        tools = Path(self.c.dir, "tools")
        tools.mkdir()
        for program in *Path("/usr/bin").iterdir(), *Path(MYSQL_BIN).glob("mysql*"):
            if not program.match("/usr/bin/m[ay][rs][iq]*"):
                (tools / program.name).symlink_to(program)
        self.c.start()
        job: Job = numbered_rows.jobs(NOT_DUE)["maria"] | {"command": MYSQL, "ram": 1000}
        self.aurora("job run @db", job | {"env": {"PATH": str(tools), **variables}, "data": backup("mysql", size=500)})


class MysqlTest(MysqlCase):
    @unittest.skipUnless(MYSQL_BIN, "TEST_MYSQL_BIN is not set")
    def test_settings_stale_grants_and_passwords(self) -> None:
        self.deploy_mysql()
        self.mysql("""set persist max_connections = 77, long_query_time = 1.5, time_zone = '+02:00',
                init_connect = "set @a = 'b';\nset @b = 1", sql_mode = 'NO_BACKSLASH_ESCAPES,ANSI_QUOTES',
                slow_query_log_file = 'slow.log', event_scheduler = off;
            set persist_only back_log = 55;
            create table t (a int, b int); create table gone (n int); create user reader identified by 'own';
            grant select (a, b), insert on t to reader; grant select on gone to reader; insert into t values (7, 8);
            drop table gone; alter table t drop b""")
        question = "table t; select @@max_connections, @@long_query_time, @@time_zone, @@init_connect, @@sql_mode"
        expected = self.mysql(question)
        self.assertIn("omits grants", self.aurora("volume backup @db/0"))

        self.assertRegex(self.aurora(RESTORE), "copy: reader; these settings are left out: slow_query_log_file\\.")
        self.assertEqual(self.mysql(question), expected)
        self.assertEqual(self.mysql("select @@back_log, @@event_scheduler"), "55\tOFF\n")
        self.assertRegex(self.mysql("show grants for reader"), r"SELECT \(.a.\), INSERT ON .shop.\..t.")


class ImagesCase(DumpCase):
    needs_docker = True

    def database(self, port: int, check: str, first_start: str, **fields: Any) -> Job:
        files = {"init.sql": {"text": first_start, "mount": "/docker-entrypoint-initdb.d/init.sql"},
                 "password": {"text": "%secret:db%", "template": True, "mount": "/run/password"}}
        return {"docker": {"image": "database:1"}, "cpus": 1, "ram": 512, "update": {"watch": "0s"}, "files": files,
                "ports": {"sql": {"host": port, "container": port}},
                "health": {"command": check, "every": "2s", "timeout": "20s", "grace": "5m"}, **fields}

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


class ImagesTest(ImagesCase):
    def test_postgres(self) -> None:
        add_postgres(self.engine, "database:1")
        self.c.start()
        variables = {"POSTGRES_USER": "the-owner", "POSTGRES_DB": "shop", "POSTGRES_PASSWORD_FILE": "/run/password",
                     "PGDATA": "/srv/db/pgdata", "POSTGRES_INITDB_ARGS": "--auth-local=scram-sha-256 -E UTF8"}
        first_start = "select pg_sleep(3); create table orders (n int); create role gone; create database gone;"
        job = self.database(5432, "pg_isready -t 0 -h 127.0.0.1", first_start, env=variables, stop_signal="SIGINT",
                            data=backup("postgres", mounts={"db": "/srv/db"}, scratch=["/var/lib/postgresql/data"]))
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
        copy_id = self.item("VOLUME")["copyId"]
        self.engine.run("tag", "database:1", "database:2")
        count = "PGPASSWORD=own psql -h 127.0.0.1 -U reader shop -Atc 'select 1' -c 'select count(*) from orders'"
        with self.polling(count) as outputs:
            self.aurora(f"{RESTORE} --id {copy_id} --job-file", job | {"docker": {"image": "database:2"}})
        self.assertLessEqual(outputs, {"", "1\n", "1\n300000\n"})
        self.assertEqual(self.psql(contents, password="changed"), expected)
        self.assertEqual(self.psql("select count(*) from orders", "reader", "own"), "300000\n")
        self.assertEqual(self.running("db")["task"]["container"]["docker"]["image"], "database:2")

        # psql's errors fail a load. This row no longer passes its check.
        self.psql("""create table stale (n int check (current_setting('my.flag') = 'on'));
            set my.flag = 'on'; insert into stale values (1)""", password="changed")
        self.aurora("volume backup @db/0")
        self.assertIn("my.flag", self.aurora(RESTORE, status=4))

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


@unittest.skipIf("TEST_MESOS_BIN" in os.environ and not has_container_exec(),
                 "this Mesos runs no command in a Docker container")
class PointInTimeTest(ImagesCase):
    def test_the_page(self) -> None:
        add_postgres(self.engine, "localhost/database:1")
        Path(self.c.dir, "shared/aurora-storage").mkdir(parents=True)
        self.c.scheduler.argv += [f"-shared_storage={self.c.dir}/shared", "-enable_task_exec=true"]
        self.c.start()

        def adapt(text: str) -> str:
            return text.replace("shop/", "www-data/").replace("postgres:17", "localhost/database:1")

        exports = ""
        for where, block in test_docs.steps("docs/reference/offsite.md#point-in-time-recovery"):
            if not where:
                Path(self.c.dir, "ledger.yaml").write_text(adapt(block))
            for command in block if where else ():
                line = f"set -eo pipefail; {exports}{adapt(command.text)}"
                if command.text.startswith("export "):
                    exports = self.shell(f"{line}; export -p").stdout
                else:
                    self.assertRegex(self.shell(line).stdout, "(?s)" + command.shape())


if __name__ == "__main__":
    unittest.main()
