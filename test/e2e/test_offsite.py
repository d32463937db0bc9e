"""Off-site backups with the restic in PATH, against `rclone serve restic`."""
import contextlib
import io
import json
import os
import re
import shutil
import signal
import subprocess
import tarfile
import time
import unittest
from pathlib import Path

import test_docs
from clock import restart_later
from container_agents import container_agents
from engines import Engine
from offsite import LOGIN, PASSWORD, Repository
from schedules import MIDDAY_FLAG
from secured import USERS, login, require_logins
from tiers import extended
from transfers import DEADLINE_S, FLAGS, TaskProxy, TransferCase, install_on_agents, service, tree

TIER = "ci"

ITEM = "volume/www-data/prod/db/0"


class OffsiteCase(TransferCase):
    def setUp(self):
        c = self.prepare(agents=1, flags=[*FLAGS, MIDDAY_FLAG])
        self.repository, self.storage = Repository(c.dir), Path(c.dir, "shared/aurora-storage")
        self.storage.mkdir(parents=True)
        self.repository.fill()
        self.repository.start()
        self.addCleanup(self.repository.kill9)
        c.scheduler.argv += [f"-offsite_file={self.repository.file}",
                             f"-shared_storage={self.storage.parent}"]

    def deploy(self, name="db", **backup):
        self.aurora(f"job run @{name}", service(data={"size": 100, "backup": {"while": "stopped", **backup}}))
        (self.files(name) / "rows").write_bytes(os.urandom(5 << 20))

    def item(self, kind):
        return next(item for item in self.c.rpc("listVolumes")["result"]["volumesResult"]["offsite"]["items"]
                    if item["kind"] == kind)

    def shell(self, line, status=0):
        done = subprocess.run(["bash", "-c", line], env=self.env(), cwd=self.c.dir, text=True, capture_output=True,
                              timeout=DEADLINE_S, check=False)
        self.assertEqual(done.returncode, status, line + done.stderr)
        return done

    def children(self):
        found = []
        for thread in Path(f"/proc/{self.c.scheduler.pid}/task").iterdir():
            with contextlib.suppress(OSError):
                found += map(int, (thread / "children").read_text().split())
        return found

    def start(self):
        self.c.start()
        self.wait(lambda: "verifiedMs" in self.item("STATE"), "the state is copied and read back")


class CopiesTest(OffsiteCase):
    def test_a_backup_and_its_restore(self):
        self.start()
        self.aurora("job run @plain", service(data={"size": 100}))
        self.assertRegex(self.aurora("status"), r'Without "data.backup", there is no backup of \S+/prod/plain/0\.\n')
        self.deploy()
        before, task = tree(self.files("db")), self.running("db")
        self.assertIn("Copied 5.0 MB", self.aurora("volume backup @db/0"))
        self.assertNotEqual(self.running("db")["taskId"], task["taskId"])

        # restic and tar alone can read it.
        copy, = self.repository.copies(ITEM)
        tags = dict(tag.split("=") for tag in copy["tags"])
        self.assertEqual((tags["series"], int(tags["bytes"]) >> 20), (self.current("db")["id"], 5))
        data = self.repository.restic("dump", "--no-lock", copy["id"], "/volume+www-data+prod+db+0.tar")
        with tarfile.open(fileobj=io.BytesIO(data)) as tar:
            self.assertIn("rows", map(os.path.basename, tar.getnames()))

        spare = self.files("db")
        (spare / "rows").write_text("damaged")
        self.assertRegex(self.aurora("volume backups @db"), rf"{copy['short_id']} +0 .* 5.0 MB +this")
        self.aurora("volume restore --stop --yes @db/0")
        self.assertEqual((tree(self.files("db")), (spare / "rows").read_text()), (before, "damaged"))

        self.aurora("volume restore --yes --from @db/0 @new/0 --job-file", service())
        self.assertEqual(tree(self.files("new")), before)

    @extended
    def test_a_copy_is_restored_whatever_the_size_of_its_job(self):
        self.start()
        self.deploy()
        self.aurora("volume backup @db/0")
        self.aurora("volume export --offsite @db/0 db.tar")
        for name, line in (("restored", "aurora volume restore --stop --yes --from @db/0 @restored/0"),
                           ("piped", "cat db.tar | aurora volume import --stop --yes --size=5 @piped/0 -")):
            self.aurora(f"job run @{name}", service(size=2))
            self.shell(line.replace("@", "www-data/prod/"))
            self.assertEqual((tree(self.files(name)), self.current(name)["sizeMb"]), (tree(self.files("db")), 7))

    @extended
    def test_format_1_is_read_without_a_write(self):
        before = tree(self.repository.files)
        self.c.scheduler.argv.append("-offsite_read_only=true")
        self.c.start()
        self.deploy()
        self.assertIn("only reads", self.aurora("volume backup @db/0", status=10))
        self.assertIn("no such copy", self.aurora("volume restore --yes --at 2020-01-01 --from @old/0 @db/0", status=4))
        self.assertIn("Another cluster", self.aurora("volume restore --stop --yes --from @old/0 @db/0"))
        self.aurora("volume restore --shared --yes --from @old @new")
        self.assertEqual((self.files("db") / "note").read_text(), "of a volume\n")
        self.assertEqual((self.storage / "www-data/prod/new/note").read_text(), "of a directory\n")
        self.assertEqual(tree(self.repository.files), before)

        # The id of the state, which has all secrets, is of no use to a job.
        self.c.rpc("restoreVolume", job=self.current("db")["job"], instance=0, stop=True,
                   copyId=self.repository.copies("state")[0]["id"])
        self.wait(lambda: any("not found" in t.get("message", "") for t in self.listed("transfers")), "the failure")

    @extended
    def test_old_copies_go_after_a_success(self):
        self.start()
        self.deploy(keep={"days": 2})
        self.shell("aurora_admin offsite_backup_now")
        own = ",".join(self.repository.copies(ITEM)[0]["tags"])
        others = [own.replace(tag, tag + "x") for tag in ("cluster=", "series=")]
        for day, tags in enumerate([*others, own, own], 1):
            self.repository.restic("backup", "--stdin", "--tag", tags, f"--time=2020-01-0{day} 12:00:00", input=b"x")
        self.aurora("volume backup --live @db/0")
        self.wait(lambda: [c["time"][:10] for c in self.repository.copies(ITEM)][:-2] ==
                  ["2020-01-01", "2020-01-02", "2020-01-04"], "one copy goes")

    @extended
    def test_a_restore_needs_the_permission_for_its_source(self):
        users = USERS.replace(":*:www\n", ":*:www:prod:db, thrift.AuroraSchedulerManager:*:www:test\n")
        require_logins(self.c, users=users)
        self.c.start()
        for name, shared, is_denied in (("db", False, False), ("other", False, True), ("db", True, True)):
            args = {"job": {"role": "www", "environment": "test", "name": "db"}, "copyId": "0" * 8, "shared": shared,
                    "source": {"role": "www", "environment": "prod", "name": name}}
            body = self.c.scheduler.request("POST", "/api/v1/restoreVolume", json.dumps(args), login("owner"))[2]
            self.assertIn(b"exportVolume" if is_denied else b"is no job with", body)


class MountingCase(OffsiteCase):
    def setUp(self):
        if not os.environ.get("TEST_MESOS_BIN"):
            super().setUp()
            return

        # A plain agent cannot mount a shared directory. The engine comes first, because it enters a new network.
        engine = Engine("docker").start()
        self.addCleanup(engine.stop)
        super().setUp()
        os.chmod(self.c.dir, 0o755)
        self.enterContext(container_agents(self.c, engine, []))
        install_on_agents(self.c)


class DirectoriesTest(MountingCase):
    def test_the_empty_copy_of_a_new_directory_does_not_hide_the_full_one(self):
        self.start()
        web = {"job": "www-data/prod/web", **service(storage={"up": "up"}, stop="0s")}
        application = {"application": "www-data/prod/site", "jobs": [web]}
        photo = self.storage / "www-data/prod/up/photo"
        self.aurora("job run", application)
        photo.write_bytes(os.urandom(1 << 20))
        self.aurora("app destroy --yes --with-data @site")
        full, = self.repository.copies("directory/www-data/prod/up")

        self.aurora("job run", application)
        for _ in range(2):
            self.aurora("volume backup --shared @up")
            self.assertIn(full["short_id"], self.aurora("volume restore --shared --stop --yes @up", status=4))
        self.aurora(f"volume restore --shared --stop --yes --id {full['short_id']} @up")
        self.assertEqual(photo.stat().st_size, 1 << 20)

    def test_a_file_that_cannot_be_copied_costs_only_itself(self):
        self.start()
        self.aurora("job run @web", service(storage={"up": "up"}, stop="0s"))
        top, restore = self.storage / "www-data/prod/up", "volume restore --shared --stop --yes @up"

        def back_up_beside_a_corrupt_database(photo):
            (top / "photo").write_text(photo)
            (top / 'a, "b"').write_bytes(b"SQLite format 3\0" + bytes(5000))
            (top / 'a, "b"-wal').touch()
            return re.search(r'the copy (\w{8}) has all files but "./a, \\"b\\"" \(file is not a database\)\.',
                             self.aurora("volume backup --shared @up", status=4))[1]

        copy = back_up_beside_a_corrupt_database("first")
        self.assertRegex(self.aurora(restore, status=4), f"no whole copy.*a, .*--id {copy} chooses it")
        self.assertIn("the copy lacks", self.aurora(f"{restore} --id {copy}"))
        self.assertEqual({path.name: path.read_text() for path in top.iterdir()}, {"photo": "first"})

        self.aurora("volume backup --shared @up")
        copy = back_up_beside_a_corrupt_database("second")
        self.assertIn(f"{copy} is incomplete", self.aurora("volume backups --shared @up"))
        download = self.shell("aurora volume export --offsite --shared www-data/prod/up - | tar -xO")
        self.assertEqual(download.stdout, "second")
        self.assertRegex(self.aurora(restore), f"passed over.*--id {copy} chooses it")
        self.assertEqual((top / "photo").read_text(), "first")

    @extended
    def test_changed_uploads_follow_the_rows_without_what_is_excluded(self):
        self.start()
        backup = {"while": "running", "cron": "* * * * *", "exclude": "tmp"}
        self.aurora("job run @db", service(data={"size": 10, "backup": backup},
                                           storage={"up": {"mount": "up", "backup": {"exclude": "a/cache"}}}))
        top, item = self.storage / "www-data/prod/up", "directory/www-data/prod/up"
        (top / "a/cache").mkdir(parents=True)
        for path in top / "a/cache/1", top / "a/cached", self.files("db") / "tmp", self.files("db") / "rows":
            path.write_text("cat")

        def await_round():
            began_ms = time.time() * 1000
            self.wait(lambda: self.item("DIRECTORY").get("copiedMs", 0) > began_ms, "the directory follows")
            return self.item("DIRECTORY")["copyId"]

        def saved(target):
            return self.shell(f"aurora volume export --offsite {target} - | tar -t | sort").stdout.split()

        first = await_round()
        self.assertEqual(saved("--shared www-data/prod/up"), ["./", "./a/", "./a/cached"])
        n_copies = len(self.repository.copies(item))
        (top / "a/cache/2").write_text("dog")
        self.assertEqual((await_round(), len(self.repository.copies(item))), (first, n_copies))
        self.assertEqual(saved("www-data/prod/db/0"), ["./", "./rows"])

        (top / "a/cached").write_text("dog")
        self.assertNotEqual(await_round(), first)


@extended
class GuideTest(MountingCase):
    def test_the_guide(self):
        self.start()
        files = ["restic.env.example", "diary.yaml", "excerpt.yaml"]
        for where, block in test_docs.steps("docs/offsite.md"):
            if not where:
                Path(self.c.dir, files.pop(0)).write_text(block)
            for command in block if where else ():
                self.assertRegex(self.shell(command.text).stdout, "(?s)" + command.shape())

        self.aurora("job run @report", {"cron": "0 2 * * *", "command": "date >data/report",
                                        "data": {"size": 100, "backup": True}})
        self.aurora("cron start @report")
        self.wait(lambda: self.repository.copies("volume/www-data/prod/report/0"), "the copy after the run")


@extended
class FaultsTest(OffsiteCase):
    def hold_backup(self, **backup):
        """Returns the client once restic has a part of the archive."""
        def hold(request):
            if self.holds and request["action"] == "put" and int(request["offset"]) > 3 << 20:
                request["action"] = "ping"

        self.holds = True
        TaskProxy(self, self.c.scheduler).edit = hold
        self.start()
        self.deploy(**backup)
        client = self.spawn("volume backup @db/0")
        self.wait(lambda: any(t["bytes"] > 3 << 20 for t in self.listed("transfers")), "a part is copied")
        return client

    def check_recovery(self, client, reason):
        self.assertIn(reason, client.communicate(timeout=DEADLINE_S)[1].decode())
        self.assertEqual((client.returncode, self.repository.copies(ITEM)), (4, []))
        self.running("db")
        self.wait(lambda: "volume_backup_failing" in str(self.c.rpc("getClusterStatus")), "the problem")
        self.assertRegex(self.shell("aurora_admin check", status=1).stdout, r"WARNING +\S+/db: ")
        self.holds = False
        self.aurora("volume backup @db/0")
        self.wait(lambda: "volume_backup_failing" not in str(self.c.rpc("getClusterStatus")), "its end")

    def test_a_killed_leader_leaves_no_partial_copy(self):
        client = self.hold_backup()
        restic, = self.children()
        path = f"/api/v1/transfer?id={self.listed('transfers')[0]['id']}&action=get&offset=0"
        self.assertEqual(self.c.scheduler.request("POST", path, b"")[0], 404)
        self.c.scheduler.kill9()
        self.wait(lambda: not Path(f"/proc/{restic}/exe").exists(), "restic ends")
        self.c.scheduler.start()
        self.check_recovery(client, "the scheduler has restarted")

    def test_a_stopped_leader(self):
        client = self.hold_backup()
        self.assertEqual(self.c.scheduler.stop(), 0)
        self.c.scheduler.start()
        self.check_recovery(client, "the scheduler has restarted")

    def test_a_killed_restic(self):
        client = self.hold_backup()
        os.kill(self.children()[0], signal.SIGKILL)
        self.check_recovery(client, "restic was killed by signal 9")

    def test_the_time_limit_ends_a_restic_that_hangs(self):
        client = self.hold_backup(time_limit="30s")
        os.kill(self.children()[0], signal.SIGSTOP)
        self.check_recovery(client, "time limit of 30 seconds")

    def test_a_full_repository(self):
        place = self.repository.files
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", place], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", place], check=True)
        self.repository.fill()
        self.start()
        self.deploy(time_limit="30s")
        client = self.spawn("volume backup @db/0")
        client.wait(DEADLINE_S)
        subprocess.run(["mount", "-o", "remount,size=20m", place], check=True)
        self.check_recovery(client, "500")

    def test_the_lock_of_another_process_is_kept(self):
        self.start()
        self.deploy()
        task, locks = self.running("db"), self.repository.files / "locks"

        # It has the exclusive lock while it waits for the new password.
        with subprocess.Popen(["restic", "--no-cache", "key", "passwd"], stdin=subprocess.PIPE,
                              env=os.environ | self.repository.variables) as holder:
            self.wait(lambda: list(locks.iterdir()), "the lock")
            self.assertIn("already locked exclusively", self.aurora("volume backup @db/0", status=4))
            holder.kill()

        # To restic, the running process of another account looks just like this.
        self.assertIn("already locked exclusively", self.aurora("volume backup @db/0", status=4))
        self.assertEqual(self.running("db"), task)
        self.repository.restic("unlock")
        self.aurora("volume backup @db/0")

    @extended
    def test_the_lock_of_a_child_that_died_with_its_scheduler_is_removed(self):
        # Once, a `key passwd` takes the place of restic. Nobody writes its input.
        hang, fifo, programs = Path(self.c.dir, "hang"), Path(self.c.dir, "fifo"), Path(self.c.dir, "bin")
        os.mkfifo(fifo)
        programs.mkdir()
        (programs / "restic").write_text(f"""#!/bin/sh
            if rm {hang} 2>/dev/null; then set -- --no-cache key passwd; exec <>{fifo}; fi
            exec {shutil.which("restic")} "$@"\n""")
        (programs / "restic").chmod(0o755)
        self.c.scheduler.argv[:0] = ["env", f"PATH={programs}:{os.environ['PATH']}"]
        hang.touch()
        self.c.start()
        self.wait(lambda: list((self.repository.files / "locks").iterdir()), "the lock")
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.wait(lambda: "verifiedMs" in self.item("STATE"), "the state is copied and read back")

    def test_a_short_lock_after_the_stop_costs_no_copy(self):
        self.start()
        stopping, go = Path(self.c.dir, "stopping"), Path(self.c.dir, "go")
        os.chmod(self.c.dir, 0o777)
        command = f"trap 'touch {stopping}; until [ -e {go} ]; do sleep 0.1; done; exit' TERM; sleep 9999 & wait"
        self.aurora("job run @db", service(command=command, stop="60s",
                                           data={"size": 100, "backup": {"while": "stopped"}}))
        client = self.spawn("volume backup @db/0")
        self.wait(stopping.exists, "the instance is stopping")
        with subprocess.Popen(["restic", "--no-cache", "key", "passwd"], stdin=subprocess.PIPE,
                              env=os.environ | self.repository.variables) as holder:
            self.wait(lambda: list((self.repository.files / "locks").iterdir()), "the lock")
            go.touch()
            self.wait(self.children, "restic starts")
            self.wait(lambda: not self.children(), "restic ends")
            holder.send_signal(signal.SIGINT)
            holder.wait()
        self.assertEqual((client.wait(DEADLINE_S), len(self.repository.copies(ITEM))), (0, 1))

    def test_an_upload_continues_after_its_time_limit(self):
        def size():
            return sum(path.stat().st_size for path in self.repository.files.glob("data/*/*"))

        def hold(request):
            if self.holds and request["action"] == "put" and int(request["offset"]) > 70 << 20:
                request["action"] = "ping"

        self.holds = True
        TaskProxy(self, self.c.scheduler).edit = hold
        self.start()
        self.deploy(time_limit="30s")
        (self.files("db") / "rows").write_bytes(os.urandom(80 << 20))
        self.assertIn("time limit", self.aurora("volume backup @db/0", status=4))
        self.assertGreater(size(), 30 << 20)
        self.holds = False
        self.aurora("volume backup @db/0")
        self.assertLess(size(), 85 << 20)

    def test_a_doubtful_password_opens_a_repository_but_creates_none(self):
        def problems():
            return str(self.c.rpc("getClusterStatus"))

        self.repository.file.write_text(self.repository.file.read_text().replace(f"'{PASSWORD}'", "pa$$$$ word#1"))
        self.start()
        self.wait(lambda: "offsite_password" in problems(), "the problem")
        self.repository.write_file()
        self.shell("aurora_admin offsite_backup_now")
        self.wait(lambda: "offsite_password" not in problems(), "its end")

        new = Path(self.c.dir, "new")
        self.repository.file.write_text(f'RESTIC_REPOSITORY={new}\nRESTIC_PASSWORD="$(cat /etc/password)"\n')
        self.assertIn("single quotes", self.shell("aurora_admin offsite_backup_now", status=1).stderr)
        self.assertFalse(new.exists())

    def test_an_append_only_repository_is_not_cleaned(self):
        self.repository.kill9()
        self.repository.argv.append("--append-only")
        self.repository.start()
        self.repository.write_file(AURORA_APPEND_ONLY="true")
        self.start()
        restart_later(self.c.scheduler, days=8)
        self.wait(lambda: self.item("STATE")["verifiedMs"] > (time.time() + 86400) * 1000, "the next verification")
        self.shell("aurora_admin offsite_backup_now")
        self.assertNotRegex(self.c.scheduler.log, "offsite-(pruned|cleanup-failed)")

    def test_a_repository_is_created_only_once(self):
        shutil.rmtree(self.repository.files)
        self.start()
        self.deploy()
        task = self.running("db")
        shutil.rmtree(self.repository.files)
        self.c.scheduler.stop()
        self.c.scheduler.start()
        self.assertIn("is not created again", self.aurora("volume backup @db/0", status=4))
        self.assertEqual((self.repository.files.exists(), self.running("db")), (False, task))

    def test_errors_show_no_password(self):
        self.start()
        url = self.repository.variables["RESTIC_REPOSITORY"]
        for changes, reason in (({"RESTIC_PASSWORD": "other"}, "wrong password"),
                                ({"RESTIC_REPOSITORY": url.replace("aurora:", "nobody:")}, "401"),
                                ({"RESTIC_REPOSITORY": url.replace("@", "/x@")}, "not a valid URL"),
                                ({"RESTIC_REPOSITORY": "bucket/aurora"}, "must start with its kind"),
                                ({"RESTIC_PASSWORD": ""}, "must set RESTIC_PASSWORD")):
            self.repository.write_file(**changes)
            said = self.shell("aurora_admin offsite_backup_now", status=1).stderr
            self.assertIn(reason, said)
            for secret in (LOGIN, PASSWORD):
                self.assertNotIn(secret, said + self.c.scheduler.log)

    def test_damage_is_found_and_not_restored(self):
        self.start()
        self.deploy()
        self.aurora("volume backup @db/0")
        volume = self.current("db")["id"]
        pack = max(self.repository.files.glob("data/*/*"), key=lambda path: path.stat().st_size)
        pack.write_bytes(bytes(pack.stat().st_size))
        self.assertIn("restic:", self.aurora("volume restore --stop --yes @db/0", status=4))
        self.assertEqual(self.current("db")["id"], volume)

        # Eight days later, the next leader reads the copy back, and prunes.
        restart_later(self.c.scheduler, days=8)
        self.wait(lambda: "verifyError" in self.item("VOLUME"), "the verification")
        self.wait(lambda: "offsite-pruned" in self.c.scheduler.log, "the cleanup")


if __name__ == "__main__":
    unittest.main()
