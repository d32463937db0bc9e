"""Small, ordinary databases in containers whose dumps are hard to load. Rehearsals are on by default."""
import os
import unittest
from pathlib import Path

from container_agents import give_helpers
from numbered_rows import PASSWORD
from official_images import add_postgres
from test_dump_presets import ImagesCase
from test_dumps import RESTORE, backup
from tree import ROOT

TIER = "full"


class RehearsedImagesTest(ImagesCase):
    def deploy_postgres(self, *args: str, mount: str = "/var/lib/postgresql/data", has_user: bool = False) -> None:
        add_postgres(self.engine, "localhost/database:1", Path(ROOT, "build/pg-cron"))
        if has_user:
            self.engine.run("run", "--name=step", "--network=none", "localhost/database:1",
                            "sh", "-c", "mkdir -p /var/run/postgresql && chown postgres /var/run/postgresql")
            self.engine.run("commit", "--change=USER postgres", "--change=ENV PGDATA=/var/lib/postgresql/data/pg",
                            "step", "localhost/database:1")
            self.engine.run("rm", "--volumes", "step")
        self.c.start()
        variables = {"POSTGRES_USER": "the-owner", "POSTGRES_DB": "shop", "POSTGRES_PASSWORD_FILE": "/run/password",
                     "POSTGRES_INITDB_ARGS": "-E UTF8"}
        self.job = self.database(
            5432, "pg_isready -t 0 -h 127.0.0.1", "", docker={"image": "localhost/database:1"}, env=variables,
            args=["-c", "shared_buffers=16MB", *args], stop_signal="SIGINT", data=backup("postgres", mount=mount))
        self.aurora("job run @db", self.job)

    def await_rehearsal(self) -> str:
        """Of a new copy. Returns the loader's error."""
        before = self.item("VOLUME").get("loadError")
        self.aurora("volume backup @db/0")

        def has_ended() -> bool:
            item = self.item("VOLUME")
            self.assertNotIn("loadSkipped", item)
            return bool(item.get("loadedCopyId") == item["copyId"] or item.get("loadError") != before)

        self.wait(has_ended, "the rehearsal")
        return str(self.item("VOLUME").get("loadError", ""))

    def test_pg_cron_and_latin1_under_traffic(self) -> None:
        self.deploy_postgres("-c", "shared_preload_libraries=pg_cron")
        self.psql("""create table orders (n serial); create database café encoding latin1 locale 'C' template template0;
            create table slow (n int check (n > 0 or pg_sleep(2)::text = '')); insert into slow values (0);
            alter role "the-owner" set statement_timeout = '1500ms';
            \\c postgres
            create extension pg_cron; select cron.schedule('tidy', '* * * * *', 'select 1');""")
        task = self.running("db")
        insert = f"PGPASSWORD={PASSWORD} psql -h 127.0.0.1 -U the-owner shop -c 'insert into orders values (1)' 2>&1"
        with self.polling(insert) as outputs:
            self.assertEqual(self.await_rehearsal(), "")
            self.wait(lambda: len(self.listed("volumes")) == 1, "the scratch volume is deleted")
        self.assertEqual((outputs, self.running("db")), ({"INSERT 0 1\n"}, task))
        print(self.psql("select count(*) from orders").strip(), "requests, and", self.item("VOLUME")["loadDurationMs"],
              "ms for the rehearsal")

        self.aurora(RESTORE)
        self.assertEqual(self.psql("select datname from pg_database where encoding = 8;\n\\c postgres\n"
                                   "select jobname from cron.job"), "café\ntidy\n")
        self.wait(lambda: "pg_cron" in self.psql("select application_name from pg_stat_activity"), "its worker")

    def test_faults_of_the_schema_are_problems_and_can_be_edited(self) -> None:
        self.deploy_postgres()
        self.psql("""create table zones (n int); insert into zones values (1);
            create function is_zone(int) returns bool language sql as 'select $1 in (table public.zones)';
            create table addresses (n int constraint known check (is_zone(n))); insert into addresses values (1)""")
        self.assertIn("violates check constraint", self.await_rehearsal())
        self.wait(lambda: "does not load" in str(self.c.rpc("getClusterStatus")), "the problem")

        self.psql("""create function tidy(text) returns text immutable language sql as 'select lower($1)';
            create function slug(text) returns text immutable language sql as 'select tidy($1)';
            create table orders (item text, path text generated always as (slug(item)) stored);
            insert into orders values ('Teapot')""")
        self.assertIn("tidy(text) does not exist", self.await_rehearsal())

        self.aurora("volume export --offsite @db/0 db.sql")
        self.shell("sed -i 's/select tidy/select public.tidy/; s/CONSTRAINT known CHECK .*/CHECK (true)/' db.sql")
        self.aurora("volume import --stop --yes @db/0 db.sql")
        self.assertEqual(self.psql("table orders; table addresses"), "Teapot|teapot\n1\n")

    def test_the_database_and_the_password_that_the_job_names(self) -> None:
        self.deploy_postgres()
        self.psql("create table orders as select 7 as n")
        self.aurora("volume backup @db/0")
        self.assertNotIn("password", self.aurora(RESTORE))

        self.psql("alter user \"the-owner\" password 'rotated'")
        self.aurora("volume backup @db/0")
        self.aurora(RESTORE)

        self.psql("\\c template1\nalter database shop rename to other")
        self.aurora("volume backup @db/0")
        task = self.running("db")
        self.assertRegex(self.aurora(RESTORE, status=4),
                         "database is shop, but the dump has only other, postgres.*RENAME")
        self.assertEqual(self.running("db"), task)
        self.aurora("volume export --offsite @db/0 db.sql")
        dump, end = Path(self.c.dir, "db.sql"), "-- end of aurora dump"
        rename = "\\connect template1\nALTER DATABASE other RENAME TO shop;\n"
        dump.write_text(dump.read_text().replace(end, rename + end))
        self.aurora("volume import --stop --yes @db/0 db.sql")
        self.assertEqual(self.psql("table orders"), "7\n")

    def test_the_same_for_mariadb(self) -> None:
        self.deploy_mariadb({"MYSQL_ROOT_PASSWORD": "db"})
        self.mariadb("alter user shop identified by 'rotated'")
        self.aurora("volume backup @db/0")
        self.assertIn("shop now has the password of the job", self.aurora(RESTORE))
        self.assertEqual(self.mariadb("select * from total", "shop", "own"), "1000\n")

        self.mariadb("drop database shop")
        self.aurora("volume backup @db/0")
        newest = f"{RESTORE} --id {self.item('VOLUME')['copyId']}"
        self.assertIn("database is shop, but the dump has only gone", self.aurora(newest, status=4))

    def test_the_newer_version_makes_the_dump_of_an_upgrade(self) -> None:
        def upgrade(major: int) -> str:
            """To an image whose pg_dumpall claims that version, and signs its dumps. Returns the signature."""
            program = f"""#!/bin/sh
                [ "$1" != --version ] || exec echo 'pg_dumpall (PostgreSQL) {major}.1'
                "$0.real" "$@" && echo "COMMENT ON DATABASE shop IS 'by {major}';" """
            replace = 'path=$(command -v pg_dumpall) && mv $path $path.real && echo "$0" >$path && chmod +x $path'
            self.engine.run("run", "--name=step", "--network=none", "localhost/database:1",
                            "sh", "-c", replace, program)
            self.engine.run("commit", "step", f"localhost/database:v{major}")
            self.engine.run("rm", "--volumes", "step")
            self.aurora(f"{RESTORE} --job-file", self.job | {"docker": {"image": f"localhost/database:v{major}"}})
            return self.psql("table orders; select shobj_description(oid, 'pg_database') from pg_database "
                             "where datname = 'shop'")

        self.deploy_postgres()
        self.psql("create table orders as select 7 as n")
        self.aurora("volume backup @db/0")
        self.assertEqual(upgrade(99), "7\nby 99\n")
        self.assertEqual(upgrade(9), "7\nby 99\n")

    def test_a_server_above_and_beside_its_volume(self) -> None:
        if "TEST_MESOS_BIN" in os.environ:
            give_helpers(self.c)
        self.deploy_postgres(mount="/var/lib/postgresql")
        self.psql("create table orders as select 7 as n")
        self.assertEqual(self.await_rehearsal(), "")
        self.aurora(RESTORE)
        self.aurora("job restart @db")
        self.assertEqual(self.psql("table orders"), "7\n")

        self.aurora("job run @db", self.job | {"env": self.job["env"] | {"PGDATA": "/tmp/pg"}})
        self.assertIn("/tmp/pg is not on the job's volume", self.aurora("volume backup @db/0", status=4))

    def test_the_files_beside_the_server_are_restored(self) -> None:
        if "TEST_MESOS_BIN" in os.environ:
            give_helpers(self.c)
        self.deploy_postgres(mount="/var/lib/postgresql")
        self.psql("create table orders as select 7 as n")
        (self.files("db") / "uploads").mkdir()
        (self.files("db") / "uploads/photo").write_text("teapot")
        os.chown(self.files("db") / "uploads/photo", 1234, 1234)
        (self.files("db") / "data/note").write_text("of the server")
        self.assertEqual(self.await_rehearsal(), "")
        self.aurora(RESTORE)
        self.assertEqual(self.psql("table orders"), "7\n")
        photo = self.files("db") / "uploads/photo"
        self.assertEqual((photo.read_text(), photo.stat().st_uid), ("teapot", 1234))
        self.assertFalse((self.files("db") / "data/note").exists())

    def test_a_server_that_does_not_start_as_root(self) -> None:
        self.deploy_postgres(has_user=True)
        self.psql("create table orders as select 7 as n")
        self.aurora("volume backup @db/0")
        self.psql("drop table orders")
        self.aurora(RESTORE)
        self.assertEqual(self.psql("table orders"), "7\n")

    def test_stale_grants_and_the_settings_of_mysql(self) -> None:
        self.deploy_mariadb({"MYSQL_ROOT_PASSWORD": "db"})
        self.mariadb("""create table t (a int, b int); create table old (n int); grant select (a, b) on t to gone;
            grant select on old to gone; drop table old; alter table t drop b; set global sql_mode = 'ANSI'""")
        self.assertEqual(self.await_rehearsal(), "")

        self.aurora("volume export --offsite @db/0 db.sql")
        self.shell("sed -i '2a -- SET PERSIST max_connections = 77;' db.sql")
        self.assertIn("left out: max_connections", self.aurora("volume import --stop --yes @db/0 db.sql"))
        self.assertEqual(self.mariadb("select * from total"), "1000\n")


if __name__ == "__main__":
    unittest.main()
