"""`volume import` of what pg_dump and mariadb-dump have written on another server, with other names and roles."""
import gzip
import re
import shlex
import subprocess
import unittest
from pathlib import Path

import numbered_rows
from numbered_rows import PASSWORD
from official_images import add_postgres
from schedules import NOT_DUE
from test_dump_presets import MYSQL_BIN, ImagesCase, MysqlCase
from test_dumps import DumpCase, backup, store
from tiers import in_ci

TIER = "full"

POSTGRES = f"PATH=$(echo /usr/lib/postgresql/*/bin):$PATH PGPASSWORD={PASSWORD} PGHOST=127.0.0.1 PGUSER=the-owner"
MARIADB_DUMP = f"MYSQL_PWD={PASSWORD} mariadb-dump --no-defaults -h 127.0.0.1 -u root --routines --events"

# Rows and a function that look like the statements which an import must adapt.
HOSTED_POSTGRES = r"""create role "Cloud Admin"; create role analyst; create database hosted owner "Cloud Admin";
\c hosted
create table notes (t text); alter table notes owner to "Cloud Admin"; grant select on notes to analyst;
insert into notes values ('ALTER TABLE a OWNER TO b;'), ('\restrict abc'), ('DROP TABLE a;'), ('🫖'),
    ('SET idle_in_transaction_session_timeout = 0;'), ('SET transaction_timeout = 0;');
create table orders as select generate_series(1, 5000) n; alter table orders owner to app;
create function body() returns text language sql as $$select '
GRANT ALL ON a TO c;'::text$$;
"""
CONTENTS = "table notes; select body(); select sum(n) from orders;"
HOSTED_MARIADB = r"""create database hosted; use hosted; create user cloud;
create table notes (t text charset utf8mb4, b blob);
insert into notes values ('🫖 DEFINER=`a`@`b`\nUSE `mysql`;', x'00ff0a80');
create definer = cloud view shown as select t, hex(b) from notes;
create definer = cloud function seven() returns int return 7;
create definer = cloud trigger kept before update on notes for each row set new.t = old.t;
grant all on hosted.* to cloud;"""


class ForeignCase(DumpCase):
    def output(self, command: str) -> bytes:
        return subprocess.run(["bash", "-ec", command], capture_output=True, check=True).stdout

    def assert_refused(self, dump: bytes, message: str, status: int = 4) -> None:
        volume = self.current("db")["id"]
        self.assertIn(message, self.load("@db/0", dump, status=status))
        self.assertEqual(self.current("db")["id"], volume)


class RefusalsTest(ForeignCase):
    @in_ci
    def test_only_the_right_preset_takes_a_dump(self) -> None:
        self.c.start()
        sql = b"--\n-- PostgreSQL database dump\n--\n"
        self.assertIn("Run www-data/prod/db first", self.load("@db/0", sql, status=10))
        self.assertIn("needs a tar archive", self.load("--shared @up", sql, status=10))

        self.aurora("job run @db", store())
        self.assert_refused(gzip.compress(sql), '"data.backup.dump" is postgres.', status=10)
        self.assert_refused(b"create table a (n int);", "is postgres or mysql.", status=10)
        self.assert_refused(sql.replace(b"\n", b"\r\n"), "without a terminal")

        self.aurora("job run @db", store(data=backup("mysql")))
        self.assert_refused(b"PGDMP\1\16\0", "is postgres.", status=10)


class PostgresTest(ForeignCase, ImagesCase):
    def setUp(self) -> None:
        super().setUp()
        add_postgres(self.engine, "localhost/database:1")
        self.c.start()
        variables = {"POSTGRES_USER": "the-owner", "POSTGRES_DB": "shop", "POSTGRES_PASSWORD_FILE": "/run/password"}
        first_start = "create table orders (first int); create user app password 'own';"
        self.aurora("job run @db", self.database(
            5432, "pg_isready -t 0 -h 127.0.0.1", first_start, env=variables, stop_signal="SIGINT",
            docker={"image": "localhost/database:1"}, data=backup("postgres", mount="/var/lib/postgresql/data")))
        self.psql(HOSTED_POSTGRES)
        self.expected = self.psql(f"\\c hosted\n{CONTENTS}")

    def dump(self, command: str) -> bytes:
        return self.output(f"export {POSTGRES}; {command}")

    def assert_loaded(self, dump: bytes) -> str:
        said = self.load("@db/0", dump)
        self.assertEqual(self.psql(CONTENTS), self.expected)
        return str(said)

    def test_owners_and_roles_of_a_hosted_database(self) -> None:
        plain, archive = self.dump("pg_dump --clean hosted"), self.dump("pg_dump -Fc hosted")
        newer = plain.replace(b"\nSET client_encoding", b"\nSET transaction_timeout = 0;\nSET client_encoding", 1)
        for dump in gzip.compress(newer), archive:
            self.assertIn("cannot log in: analyst.", self.assert_loaded(dump))
            owners = self.psql("""select tableowner from pg_tables where schemaname = 'public' order by tablename;
                select rolname, rolsuper from pg_roles where oid >= 16384 order by 1""")
            self.assertEqual(owners, "the-owner\napp\nanalyst|f\napp|f\n")
            self.assertEqual(self.psql("select count(*) from orders", "app", "own"), "5000\n")

        self.assert_refused(plain[:plain.index(b"\n4000\n") + 1], "the dump is truncated")
        self.assert_refused(archive[:-2000], "truncated or damaged")
        self.assertEqual(self.psql(CONTENTS), self.expected)

    def test_dumps_that_name_their_databases(self) -> None:
        self.assert_loaded(self.dump("pg_dump --create --clean hosted"))
        self.assert_loaded(self.dump("pg_dump -Ft -n public shop"))
        self.assert_loaded(self.dump("pg_dumpall"))
        self.assert_refused(b"-- only a comment\n", "the dump has no table")


class PropertiesTest(ForeignCase):
    """What belongs to a database itself, and to its roles."""

    PROPERTIES = """select datdba::regrole, datcollate, datacl from pg_database where datname = current_database();
        select setrole::regrole, setconfig from pg_db_role_setting where setdatabase <> 0 order by 1"""

    def deploy(self, name: str, first_start: str = "", **variables: str) -> None:
        job = numbered_rows.jobs(NOT_DUE)[name]
        command = str(job["command"]).replace("initdb", "initdb -E UTF8 --locale=C.UTF-8")
        single = f"echo {shlex.quote(first_start)} | postgres --single -D data/pg postgres"
        command = command.replace("echo 'host", f"{single}; echo 'host")
        self.c.start()
        self.aurora("job run @db", job | {"command": command, "env": variables})

    def sql(self, statements: str, database: str = "store") -> str:
        client = f"{POSTGRES} psql -U shop -qAt -v ON_ERROR_STOP=1 {database}"
        return str(self.shell(f"{client} <<<{shlex.quote(statements)}").stdout)

    def test_an_archive_of_postgres(self) -> None:
        self.deploy("pg", "create user app\ncreate database store owner app", POSTGRES_USER="shop", POSTGRES_DB="store")
        self.sql("""create database hosted template template0 locale 'C'; create user reports;
            alter database hosted set timezone = 'Europe/Berlin'; alter database hosted set search_path = sales, public;
            alter database hosted set session_preload_libraries = absent; revoke all on database hosted from public;
            alter role app in database hosted set work_mem = '7MB'; alter role reports in database hosted set jit = on;
            alter role shop in database hosted set session_preload_libraries = plpgsql;
            \\c hosted
            create table orders as select 7 as n""")
        said = self.load("@db/0", self.output(f"export {POSTGRES}; pg_dump -U shop -Fc hosted"))
        self.assertIn("left out: ALTER DATABASE hosted SET session_preload_libraries, "
                      "ALTER ROLE reports IN DATABASE hosted SET jit.", said)
        self.assertEqual(self.sql(f"table orders; {self.PROPERTIES}").splitlines(), [
            "7", "app|C|{app=CTc/app}", '-|{TimeZone=Europe/Berlin,"search_path=sales, public"}',
            "shop|{session_preload_libraries=plpgsql}", "app|{work_mem=7MB}"])

    def test_dumps_of_postgres_with_and_without_their_database(self) -> None:
        self.deploy("pg", "create database store\nalter database store set work_mem = '7MB'",
                    POSTGRES_USER="shop", POSTGRES_DB="store")
        self.sql("create table orders as select 7 as n; alter database postgres set work_mem = '9MB'", "postgres")
        plain, named = (self.output(f"export {POSTGRES}; pg_dump -U shop {option} postgres") for option in ("", "-C"))

        self.assertIn("lacks the settings, rights and collation", self.load("@db/0", plain))
        self.assertEqual(self.sql("table orders; show work_mem"), "7\n7MB\n")
        self.assertNotIn("lacks", self.load("@db/0", named))
        self.assertEqual(self.sql("table orders; show work_mem;\n\\c postgres\nshow work_mem"), "7\n9MB\n4MB\n")

    def test_a_cluster_of_another_version(self) -> None:
        self.deploy("pg", POSTGRES_USER="shop")
        self.sql("""create user app; grant pg_read_all_data to app; create database store template template0 locale 'C';
            alter role app set application_name = E'two;\\nlines'; alter role app set work_mem = '7MB';
            \\c store
            create function body() returns text language sql as $$select '\nGRANT a TO b GRANTED BY c;\n'$$""",
                 "postgres")
        question = """select md5(body()), pg_has_role('app', 'pg_read_all_data', 'member'),
            has_schema_privilege('app', 'public', 'create')"""
        body = self.sql(question).split("|")[0]

        dump = self.output(f"export {POSTGRES}; pg_dumpall -U shop --clean").decode()
        dump = re.sub("(Dumped by pg_dump version) .*", r"\1 14.1", dump).replace("GRANTED BY shop", "GRANTED BY gone")
        dump = dump.replace("SET work_mem", "SET removed").replace("LOCALE = 'C';", "LOCALE = 'Klingon';")
        self.assertRegex(self.load("@db/0", dump.encode()),
                         "left out: ALTER ROLE app SET removed, DATABASE store .*'Klingon', GRANTED BY gone")
        self.assertEqual(self.sql(question), f"{body}|t|t\n")
        self.assertEqual(self.sql("select rolconfig from pg_roles where rolname = 'app'"),
                         '{"application_name=two;\nlines"}\n')

        # The errors of what was only tried are not shown.
        said = self.load("@db/0", dump.replace("CREATE FUNCTION", "CREATE NOTHING").encode(), status=4)
        self.assertIn('status 3: ERROR:  syntax error at or near "NOTHING"', said)

    def test_the_collation_of_mariadb(self) -> None:
        def load(dump: bytes) -> tuple[str, str]:
            said = self.load("@db/0", dump)
            return said, self.shell(numbered_rows.query("maria", "select @@collation_database")).stdout

        self.deploy("maria", MYSQL_DATABASE="shop")
        self.shell(numbered_rows.query("maria", """alter database shop collate utf8mb4_bin; create table t (k char);
            create database other; create table other.t (k char)"""))
        plain, named, both = (self.output(f"{MARIADB_DUMP} {names}") for names in ("shop", "-B shop", "-B shop other"))

        self.assertEqual(load(named)[1], "utf8mb4_bin\n")
        self.assertEqual(load(both)[1], "utf8mb4_bin\n")
        self.assertIn("unlike tables with utf8mb4_bin", load(plain)[0])
        self.assertIn("lacks the collation utf8mb4_new", load(named.replace(b"utf8mb4_bin */", b"utf8mb4_new */"))[0])


class MariadbTest(ForeignCase, ImagesCase):
    def test_a_hosted_database_becomes_the_jobs(self) -> None:
        self.deploy_mariadb({"MYSQL_ROOT_PASSWORD": "db"})
        self.mariadb(HOSTED_MARIADB)
        contents = "select * from shown; select seven(); update notes set t = ''; select count(*), max(t) from notes"
        expected = self.mariadb(f"use hosted; {contents}")
        plain, named = self.output(f"{MARIADB_DUMP} hosted"), self.output(f"{MARIADB_DUMP} --databases hosted mysql")
        replicated = plain.replace(b"\n--\n", b"\nSET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ 'a:1,\nb:2';\n--\n", 1)

        for dump in gzip.compress(replicated), named:
            self.load("@db/0", dump)
            self.assertEqual(self.mariadb(contents, "shop", "own"), expected)
            self.assertEqual(self.mariadb("show tables; select user from mysql.user where user = 'cloud'"),
                             "notes\nshown\n")
        self.assert_refused(plain[:plain.index(b"UNLOCK TABLES")], "the dump is truncated")


class MysqlTest(ForeignCase, MysqlCase):
    @unittest.skipUnless(MYSQL_BIN, "TEST_MYSQL_BIN is not set")
    def test_all_databases_of_another_server(self) -> None:
        self.deploy_mysql(MYSQL_DATABASE="shop")
        self.mysql("set global log_bin_trust_function_creators = 1;" + HOSTED_MARIADB)
        self.mysql("create table orders as select 7 as n")
        contents = "table hosted.shown; select hosted.seven(); table orders"
        expected = self.mysql(contents)

        dump = f"MYSQL_PWD={PASSWORD} {MYSQL_BIN}/mysqldump --no-defaults -h 127.0.0.1 -u root --routines --events"
        self.assertIn("kept their names", self.load("@db/0", self.output(f"{dump} --all-databases")))
        self.assertEqual(self.mysql(f"{contents}; select user from mysql.user where user = 'cloud'"), expected)


class PlainTest(ForeignCase):
    def test_a_job_that_names_no_database(self) -> None:
        self.c.start()
        for name, job in numbered_rows.jobs(NOT_DUE).items():
            self.aurora(f"job run @{name}", job)
        Path(self.c.dir, "rows.sql").write_text("create table orders as select 7 as n;\n", encoding="utf-8")

        said = self.aurora("volume import --stop --yes @pg/0 rows.sql")
        self.assertRegex(said, "(?s)check that it is whole.*the dump is in the database postgres")
        self.assertEqual(self.shell(numbered_rows.query("pg", "table orders")).stdout, "7\n")

        self.shell(numbered_rows.query("pg", "create database other"))
        archive = self.output(f"export {POSTGRES}; pg_dump -Fc -U shop other")
        self.assertIn("Set the job's POSTGRES_DB", self.load("@pg/0", archive, status=4))
        said = self.aurora("volume import --stop --yes @maria/0 rows.sql", status=4)
        self.assertIn("Set the job's MYSQL_DATABASE", said)


if __name__ == "__main__":
    unittest.main()
