"""A backup counts when it has been loaded: rehearsals, restores that leave a working database, and last copies."""
import base64
import json
import os
import shlex
import subprocess
import unittest
from pathlib import Path

import numbered_rows
from browser import Browser
from clock import restart_later
from cluster import wait_until
from command_line import run_aurora
from numbered_rows import PASSWORD, query
from schedules import NOT_DUE
from secured import require_logins
from task_client import DEADLINE_S
from test_dumps import RESTORE, DumpCase, Job, store
from test_offsite import ITEM
from tiers import in_ci
from transfers import service

TIER = "full"

NEW_PASSWORD = 'a&b!#c $d">e'


def rehearsed(job: Job) -> Job:
    job["data"]["backup"]["rehearse"] = True
    return job


class RehearsalTest(DumpCase):
    def problems(self) -> str:
        return json.dumps(self.c.rpc("getClusterStatus")["result"]["clusterStatusResult"].get("problems", []))

    @in_ci
    def test_a_dump_that_does_not_load_is_a_problem_and_stops_nothing(self) -> None:
        script = Path(self.c.dir, "load")
        script.write_text("cat >/dev/null; echo bad row >&2; exit 3")
        self.c.start()
        self.aurora("job run @db", rehearsed(store(save="echo rows", load=f". {script}")))
        task = self.running("db")
        self.aurora("volume backup @db/0")
        self.wait(lambda: "does not load" in self.problems(), "the problem")
        self.assertNotIn("bad row", self.problems())
        self.assertRegex(self.aurora("volume list"), "no restore.*rehearsed; its dump does not load.*bad row")
        self.assertIn("bad row", self.aurora(RESTORE, status=4))

        script.write_text("cat >data/rows")
        self.assertIn("Loaded the copy", self.aurora("volume restore --rehearse @db/0"))
        self.wait(lambda: "does not load" not in self.problems(), "the problem ends")
        self.assertRegex(self.aurora("volume list"), r"loaded \S+ ago in \d+s")
        self.wait(lambda: len(self.listed("volumes")) == 1, "the scratch volumes are deleted")
        self.assertEqual(self.running("db"), task)

    def loaded_copy(self) -> str:
        return str(self.item("VOLUME").get("loadedCopyId", ""))

    def back_up(self) -> str:
        self.aurora("volume backup @db/0")
        return str(self.item("VOLUME")["copyId"])

    def test_the_first_dump_is_loaded_and_kept_until_the_next_rehearsal_a_week_later(self) -> None:
        job = rehearsed(store(save="date +%N"))
        job["data"]["backup"]["keep"] = {"months": 1}
        self.c.start()
        self.aurora("job run @db", job)
        first = self.back_up()
        self.wait(lambda: self.loaded_copy() == first, "the first rehearsal")

        second = self.back_up()

        # The newest 24 copies of a day stay in any case.
        tags = ",".join(self.repository.copies(ITEM)[0]["tags"])
        for _ in range(24):
            self.repository.restic("backup", "--stdin", "--tag", tags, input=b"x")
        third = self.back_up()
        self.wait(lambda: second not in self.aurora("volume backups @db"), "an old copy is removed")
        self.assertRegex(self.aurora("volume backups @db"), f"(?s){third}.*{first}|{first}.*{third}")
        self.assertEqual(self.loaded_copy(), first)

        restart_later(self.c.scheduler, days=8)
        self.wait(lambda: self.loaded_copy() != first, "the weekly rehearsal")

    def test_a_dump_of_nothing_passes_only_for_a_new_database(self) -> None:
        self.c.start()
        self.aurora("job run @db", rehearsed(store(save="echo BEGIN; echo COMMIT")))
        first = self.back_up()
        self.wait(lambda: self.loaded_copy() == first, "the first rehearsal")

        (self.files("db") / "unsaved").write_bytes(os.urandom(5 << 20))
        self.wait(lambda: self.current("db").get("usedBytes", 0) > 4 << 20, "the volume is measured")
        self.back_up()
        self.assertIn("no more than that of an empty volume", self.aurora("volume restore --rehearse @db/0", status=4))

    def test_the_first_dump_after_a_migration_is_loaded(self) -> None:
        def release(version: int) -> None:
            migrate = {"job": "www-data/prod/migrate", "service": False, "command": f"echo {version}", "cpus": 0.1,
                       "ram": 32, "disk": 16}
            db = rehearsed(store(save="date +%N", job="www-data/prod/db"))
            self.aurora("job run", {"application": "www-data/prod/store", "jobs": [db, migrate]})

        self.c.start()
        for version in 1, 2:
            release(version)
            self.back_up()
            self.wait(lambda: self.loaded_copy() == self.item("VOLUME")["copyId"], "the rehearsal")

    def test_a_job_file_is_rehearsed_and_not_deployed(self) -> None:
        self.c.start()
        self.aurora("job run @db", rehearsed(store(save="echo rows")))
        task, first = self.running("db"), self.back_up()
        self.wait(lambda: self.loaded_copy() == first, "the first rehearsal")

        rehearse = "volume restore --rehearse @db/0 --job-file"
        newer = store(load="cat >/dev/null; echo too old >&2; exit 3", job="www-data/prod/db")
        self.assertIn("too old", self.aurora(rehearse, rehearsed(newer), status=4))

        # The restic of the failed one may not have exited yet.
        def next_rehearsal() -> str:
            said: str = self.aurora(rehearse, rehearsed(store(job="www-data/prod/db")), status=None)
            return "" if "Another rehearsal is in progress" in said else said

        self.assertIn("Loaded the copy", wait_until(next_rehearsal, DEADLINE_S))
        self.assertEqual(self.running("db"), task)
        self.assertNotIn("does not load", self.problems())

    def test_the_last_dump_that_has_loaded_is_marked_and_named(self) -> None:
        self.c.start()
        self.aurora("job run @db", rehearsed(store(load="cat >data/rows && ! grep -q broken data/rows")))
        (self.files("db") / "rows").write_text("good")
        good = self.back_up()
        self.wait(lambda: self.loaded_copy() == good, "the first rehearsal")
        (self.files("db") / "rows").write_text("broken")
        broken = self.back_up()
        self.aurora("volume restore --rehearse @db/0", status=4)
        self.wait(lambda: "does not load" in self.problems(), "the problem")

        self.assertRegex(self.aurora("volume backups @db"), f"{broken[:8]} .* failing\n{good[:8]} .* loaded\n")
        self.assertIn(f"--id {good[:8]}", self.aurora(RESTORE, status=4))

    def test_dumps_that_are_not_loaded_become_a_problem(self) -> None:
        def after(days: int) -> str:
            restart_later(self.c.scheduler, days=days)
            self.back_up()
            return self.problems()

        self.c.start()
        job = store(save="echo rows")
        self.aurora("job run @db", job)
        self.back_up()
        self.assertNotIn("No rehearsal", self.problems())
        after(2)
        self.wait(lambda: "No rehearsal has loaded a dump of instance 0 so far" in self.problems(), "the problem")
        self.aurora("job run @db", rehearsed(job))
        self.wait(lambda: self.loaded_copy() and "No rehearsal" not in self.problems(), "the problem ends")

        self.aurora("job run @other", service(ram=4096 - 64 - 40))
        self.assertNotIn("No rehearsal", after(12))
        after(17)
        self.wait(lambda: "for two weeks" in self.problems(), "the problem returns")
        job["data"]["backup"]["rehearse"] = False
        self.aurora("job run @db", job)
        self.wait(lambda: "No rehearsal" not in self.problems(), "the confirmation")

    def test_it_gives_its_room_to_any_task_and_transfer(self) -> None:
        def await_load() -> None:
            loading.unlink(missing_ok=True)
            self.wait(loading.exists, "the rehearsal")

        loading = Path(self.c.dir, "loading")
        load = f"cat >data/rows; while touch {loading}; do sleep 0.2; done"
        self.c.start()
        self.aurora("job run www-data/test/web", service(ram=500) | {"data": {"size": 10}})
        self.aurora("job run @db", rehearsed(store(save="echo rows", load=load, ram=2000)))
        self.back_up()

        # Neither a task that cannot start in any case, nor a small one, nor a backup ends it.
        await_load()
        (rehearsal,) = (t["id"] for t in self.listed("transfers") if t.get("rehearsal"))
        self.c.rpc("applyJob", job="www-data/test/huge", command="true", ram=3000)
        self.aurora("volume export --live www-data/test/web/0 web.tar")
        self.assertEqual([t["phase"] for t in self.listed("transfers") if t["id"] == rehearsal], ["COPYING"])

        self.aurora("job run www-data/test/migrate", {"command": "true", "service": False, "ram": 1000})
        await_load()
        self.aurora("job run www-data/test/web", service(ram=1000) | {"data": {"size": 10}})
        await_load()
        self.aurora("volume import --stop --yes www-data/test/web/0 web.tar")
        self.assertNotIn("does not load", self.problems())

    def test_its_error_is_hidden_from_other_tokens(self) -> None:
        require_logins(self.c, "-private_reads=true")
        Path(self.c.dir, ".netrc").write_text("machine 127.0.0.1 login root password pw-root\n")
        self.c.start()
        self.aurora("job run @db", rehearsed(store(save="echo alice", load="cat >&2; false")))
        self.aurora("volume backup @db/0")
        self.wait(lambda: "alice" in self.aurora("volume list") and "not load" in self.problems(), "the error")

        token = self.aurora("token create --deploy blog/staging ci").split()[0]
        for command in ["status"], ["volume", "list", "--json"]:
            shown = run_aurora(*command, env=self.env() | {"AURORA_TOKEN": token}, status=None).stdout
            self.assertIn("db", shown)
            self.assertNotIn("alice", shown)

    def test_without_room_it_is_skipped_and_blames_no_dump(self) -> None:
        self.c.start()
        self.aurora("job run @db", rehearsed(store(save="echo rows", ram=4096 - 64)))
        task = self.running("db")
        self.back_up()
        self.wait(lambda: "skipped: the agent has no room" in self.aurora("volume list"), "the reason")
        self.wait(lambda: len(self.listed("volumes")) == 1, "the scratch volume is deleted")
        self.assertNotIn("does not load", self.problems())
        self.assertEqual(self.running("db"), task)

    def test_the_web_interface_and_the_rollback_check_know_of_dumps(self) -> None:
        self.c.start()
        self.aurora("job run @db", store(save="echo rows"))
        self.back_up()
        self.assertIn("prod/db/0 is a dump", self.aurora("check --rollback-to=java", program="aurora_admin", status=1))

        browser = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(browser.close)
        browser.open("/scheduler", "Never loaded.")
        self.aurora("job run @db", rehearsed(store(save="echo rows")))
        self.wait(self.loaded_copy, "the rehearsal")
        browser.open("/scheduler", "Loaded ")
        self.assertRegex(browser.find("#backups").text, r"prod/db/0\s+Loaded \d+ ?\w+ ago in \d+ ?\w+\.")

    def test_a_disk_without_space_stops_nothing(self) -> None:
        disk = Path(self.c.dir, "mesos/volumes")
        disk.mkdir(parents=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=20m", "tmpfs", disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
        self.c.start()
        self.aurora("job run @db", store())
        task, rows = self.running("db"), os.urandom(6 << 20)
        (self.files("db") / "rows").write_bytes(rows)
        self.back_up()
        self.aurora("volume export --offsite @db/0 db.sql")
        self.aurora("volume export --live @db/0 db.tar")

        (disk / "filler").write_bytes(bytes(10 << 20))
        for command in RESTORE, "volume import --stop --yes @db/0 db.sql", "volume import --stop --yes @db/0 db.tar":
            self.assertIn("too little free space", self.aurora(command, status=4))
            self.assertEqual(self.running("db"), task)
            self.wait(lambda: len(self.listed("volumes")) == 1, "the new volume is deleted")

        (disk / "filler").unlink()
        self.aurora(RESTORE)
        self.assertEqual((self.files("db") / "rows").read_bytes(), rows)

    def test_an_edited_dump_loads_and_is_backed_up_at_once(self) -> None:
        self.c.start()
        self.aurora("job run @db", store(save="seq 900000 | tail -n 600000; echo teapot"))
        (self.files("db") / "large").write_bytes(os.urandom(30 << 20))
        self.aurora("volume backup @db/0")
        self.assertIn(" 4.0 MB ", self.aurora("volume backups @db"))

        self.aurora("volume export --offsite @db/0 db.sql")
        self.assertIn("may be edited", self.aurora("volume verify db.sql", status=6))
        self.shell("sed -i s/teapot/kettle/ db.sql; head -n -1 db.sql >cut.sql")
        self.assertIn("truncated", self.aurora("volume import --stop --yes @db/0 cut.sql", status=4))
        edited = Path(self.c.dir, "db.sql").read_bytes()
        self.assertIn("CRLF", self.load("@db/0", edited.replace(b"\n", b"\r\n"), status=4))
        self.load("@db/0", b"\xef\xbb\xbf" + edited + b"\n")
        self.assertRegex((self.files("db") / "rows").read_text(), r"(?s)\A300001\n.*\nkettle\n\Z")
        self.assertIn("db/0 has no backup", self.aurora("volume list"))
        self.wait(lambda: len(self.repository.copies(ITEM)) == 2, "the next copy")

    def test_a_production_comes_back_whole(self) -> None:
        key, storage = Path(self.c.dir, "secrets.key"), Path(self.c.dir, "shared/aurora-storage")
        key.write_bytes(base64.b64encode(os.urandom(32)))
        storage.mkdir(parents=True)
        self.c.scheduler.argv += [f"-secrets_key_file={key}", f"-shared_storage={storage.parent}"]
        self.c.start()
        self.aurora("secret set --environment prod www-data/key", input="sesame")
        db = store(secrets={"KEY": "key"}, storage={"up": "up"}, job="www-data/prod/db")
        application = {"application": "www-data/prod/store", "jobs": [db]}
        self.aurora("job run", application)
        (self.files("db") / "rows").write_text("teapot")
        (storage / "www-data/prod/up/photo").write_text("cat")

        self.repository.write_file(RESTIC_PASSWORD="wrong")
        self.assertIn("nothing was deleted", self.aurora("app destroy --yes --with-data @store", status=4))
        self.assertIn("destruction_failed", self.problems())
        self.repository.write_file()
        self.aurora("app destroy --yes --with-data @store")
        self.assertNotIn("destruction_failed", self.problems())
        self.assertEqual(self.listed("volumes"), [])

        self.assertIn("www-data/prod/key is deleted", self.aurora("secret list"))
        self.assertIn("could no longer be restored",
                      self.aurora("check --rollback-to=java", program="aurora_admin", status=1))
        self.aurora("secret restore www-data/prod/key")
        self.aurora("volume restore --yes --shared @up")
        self.aurora("volume restore --yes @db/0 --job-file", db)
        self.aurora("job run", application)
        self.assertEqual((self.files("db") / "rows").read_text(), "teapot")
        self.assertEqual((storage / "www-data/prod/up/photo").read_text(), "cat")
        self.assertIn("sesame", self.aurora("run --secret A=key www-data/prod -- printenv A"))

    def restore_with_new_password(self, name: str, job: Job, statements: list[str]) -> str:
        self.c.start()
        self.aurora("job run @db", job)
        for statement in statements:
            self.shell(query(name, statement))
        said = self.aurora("volume backup @db/0")
        self.secret.write_text(NEW_PASSWORD)
        return str(said + self.aurora(RESTORE))

    def ask(self, name: str, statement: str) -> str:
        return str(self.shell(query(name, statement).replace(PASSWORD, shlex.quote(NEW_PASSWORD))).stdout)

    def test_postgres_with_sessions_encodings_and_settings(self) -> None:
        job: Job = numbered_rows.jobs(NOT_DUE)["pg"]
        session = "PGPASSWORD=$POSTGRES_PASSWORD psql -h 127.0.0.1 -U shop postgres -c 'select pg_sleep(999)'"
        like_pg_cron = f"while sleep 1 && kill -0 $$; do {session} || :; done &"
        job["command"] = job["command"].replace("exec postgres", f"{like_pg_cron}\nexec postgres")
        job["command"] = job["command"].replace("initdb", "initdb -E UTF8")
        said = self.restore_with_new_password("pg", job, [
            "create database café encoding latin1 locale 'C' template template0", "create user reader password 'own'",
            "alter system set max_connections = 30", "alter system set search_path = a, public",
            "alter system set archive_command = 'true'"])
        self.assertRegex(said, "passwords of the copy: reader; these settings are left out: archive_command")
        self.assertEqual(self.ask("pg", "show max_connections; show search_path; "
                                        "select datname from pg_database where encoding = 8"), "30\na, public\ncafé\n")

    def test_mariadb_with_stale_grants(self) -> None:
        job: Job = numbered_rows.jobs(NOT_DUE)["maria"]
        job["env"] = {"MYSQL_USER": "shop", "MYSQL_PASSWORD": "it's", "MYSQL_DATABASE": "shop"}
        said = self.restore_with_new_password("maria", job, [
            """create table t (a int, b int); create table gone (n int); create user reader identified by 'own';
            grant select (a, b), insert on t to reader; grant select on gone to reader;
            drop table gone; alter table t drop b"""])
        self.assertRegex(said, "(?s)omits grants.*gone.*passwords of the copy: reader")
        self.assertRegex(self.ask("maria", "show grants for reader"), r"SELECT \(`a`\), INSERT ON `shop`.`t`")
        self.shell("""MYSQL_PWD="it's" mariadb --no-defaults -h 127.0.0.1 -u shop shop -e 'select * from t'""")


if __name__ == "__main__":
    unittest.main()
