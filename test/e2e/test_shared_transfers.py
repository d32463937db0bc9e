"""Exports and imports of shared directories, jobs whose files are gone, and who may reach data."""
import json
import os
import shutil
import signal
import subprocess
import unittest
from pathlib import Path

import test_offsite
from browser import Browser, axe_source, violations
from command_line import run_aurora
from container_agents import container_agents
from engines import Engine
from real_mesos import AGENT_IP
from secured import require_logins
from tiers import extended
from transfers import DEADLINE_S, FLAGS, TransferCase, archive, install_on_agents, service, tree

TIER = "ci"

IS_REAL = bool(os.environ.get("TEST_MESOS_BIN"))
IDLE = "exec sleep 9999"


def sharing(name="up", command=IDLE, **fields):
    job = service(command, storage={name: "up"}, stop="0s", **fields)
    del job["data"]
    return job


@unittest.skipIf(os.geteuid(), "it needs root")
class DirectoryCase(TransferCase):
    def start(self, *flags, is_local=True, agents=1):
        if IS_REAL:
            engine = Engine("docker").start()
            self.addCleanup(engine.stop)
        self.prepare(agents=agents, flags=[*FLAGS, *flags])
        self.site = Path(self.c.dir, "the site's disk")
        self.scope = self.site / "aurora-storage/www-data/prod"
        host = "host1"
        if IS_REAL:
            self.enterContext(container_agents(self.c, engine, []))
            install_on_agents(self.c)
            os.chmod(self.c.dir, 0o755)
            host = AGENT_IP
        self.c.scheduler.argv.append(f"-shared_storage={self.site}" + f"@{host}" * is_local)
        self.c.start()

    def copies(self):
        return [copy["id"] for directory in self.directories() for copy in directory.get("copies", [])]

    def directories(self):
        return self.c.rpc("listVolumes")["result"]["volumesResult"].get("directories", [])

    def wait_reason(self, name, text):
        self.wait(lambda: text in json.dumps(self.c.rpc("getPendingReason", query={"jobName": name})), text)

    def wait_text(self, path, text):
        self.wait(lambda: (self.scope / path).read_text() == text, f"{path} has {text!r}")

    def wait_tidy(self):
        self.wait(lambda: os.listdir(self.scope) == ["up"] and not self.copies(), "the copies are removed")


class RejectedLaunchesTest(DirectoryCase):
    def rejecting(self, command, skip):
        """Withdraws the offer while the launch after the first `skip` ones is on its way."""
        master = self.c.master
        master.post("/control/faults/clear", {})
        master.post("/control/faults", {"action": "delay", "direction": "in", "message": "ACCEPT", "skip": skip,
                                        "count": 1, "delay_ms": 1500})
        client = self.spawn(command)
        self.wait(lambda: json.loads(master.get("/control/faults"))[0]["hits"], "the launch")
        master.post("/control/offers/rescind", {})
        self.assertEqual(client.wait(DEADLINE_S), 0, client.stderr.read())

    @unittest.skipIf(IS_REAL, "only mesos-local can delay a launch")
    def test_each_task_of_an_export_and_an_import_is_launched_again(self):
        self.start()
        self.aurora("job run @web", sharing(command=f"printf x >up/note; {IDLE}"))
        self.wait_text("up/note", "x")
        self.aurora("job killall @web")
        for skip in range(2):
            self.rejecting(f"volume export --shared @up {skip}.tar", skip)
        for skip in range(3):
            (self.scope / "up/note").write_text("newer")
            self.rejecting("volume import --shared --yes @up 1.tar", skip)
            self.assertEqual((self.scope / "up/note").read_text(), "x")
        self.assertEqual(len(self.copies()), 3)


class CopiesTest(DirectoryCase):
    def test_an_import_keeps_what_it_replaces(self):
        self.start()
        for name in ("web", "worker"):
            self.aurora(f"job run @{name}", sharing(command=f"printf x >>up/{name}; {IDLE}"))
            self.wait_text(f"up/{name}", "x")
        self.assertIn("in use by www-data/prod/web", self.aurora("volume export --shared @up up.tar", status=4))
        self.aurora("volume export --shared --live @up up.tar")
        self.assertIn("no backup of local/www-data/prod/up (shared)", self.aurora("volume list"))

        (self.scope / "up/later").write_text("later")
        self.assertIn("give --stop", self.aurora("volume import --shared --yes @up up.tar", status=4))
        said = self.aurora("volume import --shared --stop --yes @up up.tar")
        for name in ("web", "worker"):
            self.wait_text(f"up/{name}", "xx")
        self.assertFalse((self.scope / "up/later").exists())
        spare, = self.copies()
        self.assertIn(spare, said)
        self.assertRegex(self.aurora("volume list --shared"), f"prod/up +spare .* {spare}")

        self.aurora(f"volume use --shared --stop --id {spare} @up")
        self.wait_text("up/web", "xx")
        self.assertEqual((self.scope / "up/later").read_text(), "later")
        self.assertIn("only its spares", self.aurora("volume delete --shared @up", status=10))
        self.aurora(f"volume delete --shared --id {self.copies()[0]} @up")
        self.wait_tidy()

    def test_a_command_that_replaces_data_fails_if_a_service_does_not_work_with_it(self):
        self.start()
        self.aurora("job run @other", sharing("other"))
        command = f"test ! -e up/damaged && test ! -e data/damaged && {IDLE}"
        self.aurora("job run @web", service(command, storage={"up": "up"}, stop="0s", update={"watch": "2s"}))
        volume, damaged = self.current("web")["id"], archive(("damaged", b""))
        (self.scope / "up/photo").write_text("cat")

        self.assertIn("prod/web does not work with it", self.load("--shared @up", damaged, status=4))
        self.aurora(f"volume use --shared --stop --id {self.copies()[0]} @up")
        self.assertIn("prod/web does not work with it", self.load("@web/0", damaged, status=4))
        self.aurora(f"volume use --stop --id {volume} @web/0")
        self.assertEqual(len(self.c.tasks(jobName="web", statuses=["RUNNING"])), 1)

        self.load("--detach --shared @up", damaged)
        self.assertTrue((self.scope / "up/damaged").exists())

        # A job that is stopped has no verdict to fail.
        self.aurora("job stop @web")
        self.load("@web/0", damaged)

    @extended
    @unittest.skipIf(IS_REAL, "it sets the work directory of mesos-local")
    def test_a_directory_is_deleted_without_room_for_a_sandbox(self):
        self.start()
        self.load("--shared @up", archive(("file", b"x")))
        sandboxes = Path(self.c.dir, "mesos/slaves")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "nr_inodes=1", "tmpfs", sandboxes], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", sandboxes], check=True)
        self.aurora("volume delete --shared --with-data @up")
        self.wait(lambda: not self.scope.exists() and not self.copies(), "the directory is gone")

    @extended
    def test_failed_imports_change_nothing_and_free_the_disk(self):
        self.start(is_local=False, agents=2)
        self.site.mkdir()
        self.assertIn("not mounted", self.load("--shared @up", archive(("kept", b"kept")), status=4))
        self.assertEqual(os.listdir(self.site), [])

        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", self.site], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.site], check=True)
        (self.site / "aurora-storage").mkdir()
        self.assertNotIn("spare", self.load("--shared @up", archive(("kept", b"kept"))))
        self.aurora("job run @web", sharing())
        before = tree(self.scope / "up"), self.running("web")

        large = archive(("large", b"x" * (16 << 20)))
        for data, message in ((large, "too little free space"), (large[:5000], "truncated"),
                              (archive(("../up/x", b"")), "..")):
            self.assertIn(message, self.load("--shared @up", data, status=4))
            self.wait_tidy()

        Path(self.c.dir, "large.tar").write_bytes(large)
        self.assertIn("too little free space for the copy's 17 MB",
                      self.aurora("volume import --shared --stop --yes @up large.tar", status=4))
        self.wait_tidy()

        client = self.spawn("volume import --shared --stop --yes @up -")
        client.stdin.write(large[:4 << 20])
        self.wait(lambda: list(self.scope.glob(".up@*/large")), "the copy has begun")
        self.c.scheduler.stop()
        self.c.scheduler.start()
        self.wait_tidy()
        self.assertEqual((tree(self.scope / "up"), self.running("web")), before)

    @extended
    def test_an_export_with_stop_keeps_all_writers_away(self):
        self.start()
        self.aurora("job run @web", sharing(instances=2, max_unavailable=1))
        self.aurora("job run @other", sharing("other"))
        other = self.running("other")
        (self.scope / "up/large").write_bytes(b"x" * (16 << 20))
        client = self.spawn("volume export --shared --stop @up -")
        self.assertTrue(client.stdout.read(1))
        self.aurora("job run -d @late", sharing())
        self.wait_reason("late", "the export of a shared directory")
        self.assertEqual([task["assignedTask"] for task in self.c.tasks(statuses=["RUNNING"])], [other])

        self.aurora("volume abort --shared @up")
        self.wait(lambda: len(self.c.tasks(statuses=["RUNNING"])) == 4, "all run")

    @extended
    def test_copies_need_no_free_cpu(self):
        self.start()
        cpus = self.wait(lambda: json.loads(self.aurora("agent list --json"))[0]["total"]["cpus"], "the agent's size")
        self.aurora("job run @web", service(f"printf x >>up/starts; {IDLE}", storage={"up": "up"}, cpus=cpus))
        self.wait_text("up/starts", "x")
        self.aurora("volume export --live @web/0 web.tar")
        self.aurora("volume export --shared --live @up up.tar")
        self.aurora("volume import --shared --stop --yes @up up.tar")
        self.wait_text("up/starts", "xx")

    @extended
    def test_mistakes(self):
        self.start()
        self.assertIn("no job has mounted", self.load("--shared @-up", archive(("file", b""))))
        for line, status, message in (("export --shared @none x", 4, "no such directory"),
                                      ("export --shared @-up/0 x", 2, "no instances"),
                                      ("export --shared @.. x", 10, "dot"),
                                      ("export --shared local/../prod/up x", 10, "dot"),
                                      ("export --shared --id ../x @-up x", 10, "no spare"),
                                      ("delete --shared --id x @-up", 10, "no spare")):
            self.assertIn(message, self.aurora(f"volume {line}", status=status))

        shutil.rmtree(self.scope / "-up")
        self.assertIn("has vanished", self.aurora("volume export --shared @-up x", status=4))
        self.assertEqual(len(self.directories()), 1)
        self.aurora("volume delete --shared @-up")
        self.assertEqual(self.directories(), [])


@extended
class EmptyDirectoryTest(DirectoryCase):
    def test_after_a_reinstallation_each_job_waits_for_its_own_files(self):
        self.start()
        for name in "abc":
            self.aurora(f"job run @{name}", sharing(name, f"cat up/file >up/seen; {IDLE}"))
            self.aurora(f"job stop @{name}")
        host = self.c.tasks()[0]["assignedTask"]["slaveHost"]
        self.assertEqual(self.aurora(f"agent drain --dry-run {host}").count(f"is only on {host}"), 3)
        shutil.rmtree(self.site)
        os.remove(f"{self.site}.used")
        for name in "abc":
            self.aurora(f"job start -d @{name}")
        self.wait_reason("c", "gone from its agent")
        self.aurora("volume export --shared @a a.tar", status=4)
        self.assertFalse(self.site.exists())

        self.load("--shared @a", archive(("file", b"a")))
        self.wait_text("a/seen", "a")
        self.c.scheduler.stop()
        self.c.scheduler.start()
        self.wait_reason("b", "to be restored")
        self.assertRegex(self.aurora("volume list --shared"), "prod/b +lost")
        self.assertEqual(list(self.scope.glob("*/seen")), [self.scope / "a/seen"])

        self.load("--shared @b", archive(("file", b"b")))
        self.wait_text("b/seen", "b")
        self.aurora("volume delete --shared @c")
        self.wait_text("c/seen", "")

    def test_a_job_waits_for_a_removed_directory(self):
        self.start()
        job = sharing(command=f"cat up/file >up/seen; {IDLE}") | {"storage": {"first": "first", "up": "up"}}
        self.aurora("job run @web", job)
        self.wait_text("up/seen", "")
        away = self.site / "away"

        def start_without_it():
            self.aurora("job stop @web")
            shutil.rmtree(away, ignore_errors=True)
            (self.scope / "up").rename(away)
            self.aurora("job start -d @web")
            self.wait_reason("web", "a shared directory has vanished")
            self.assertIn("volume delete --shared www-data/prod/up", self.aurora("job status @web"))
            self.assertEqual(os.listdir(self.scope), ["first"])

        start_without_it()
        (away / "file").write_text("put back")
        away.rename(self.scope / "up")
        self.wait_text("up/seen", "put back")

        start_without_it()
        self.load("--shared @up", archive(("file", b"imported")))
        self.wait_text("up/seen", "imported")

        start_without_it()
        self.aurora("volume delete --shared @first", status=10)
        self.aurora("volume delete --shared @up")
        self.wait_text("up/seen", "")

    def test_a_new_path_starts_empty_only_after_a_deletion(self):
        self.start()
        self.aurora("job run @web", sharing(command=f"touch up/seen; {IDLE}"))
        self.aurora("job stop @web")
        s = self.c.scheduler
        s.stop()
        s.argv[:] = [word.replace(self.site.name, "other") for word in s.argv]
        s.start()
        self.aurora("job start -d @web")
        self.wait_reason("web", "a shared directory has vanished")

        self.aurora("volume delete --shared @up")
        self.wait(Path(self.c.dir, "other/aurora-storage/www-data/prod/up/seen").exists, "the job starts empty")

    def test_files_that_an_agent_cannot_see_are_explained(self):
        self.start()
        self.aurora("job run @web", sharing(command=f"rm -f stdout; touch up/seen; {IDLE}"))
        self.wait_text("up/seen", "")
        task = self.c.tasks()[0]["assignedTask"]["taskId"]
        for path, is_shared in (("up", True), ("./up/", True), ("", False), ("upper", False)):
            headers = self.c.scheduler.request("GET", f"/api/v1/files?task={task}&path={path}")[1]
            self.assertEqual("volume export" in headers.get("Aurora-Note", ""), is_shared, path)
        self.assertIn("volume export --shared", self.aurora("task files @web/0 up"))
        for path, why in (("up/seen", b"shared directory"), ("stdout", b"may be restarting")):
            self.assertIn(why, self.c.scheduler.request("GET", f"/api/v1/output?task={task}&file={path}")[2])

    def test_a_switch_that_was_cut_short_is_undone(self):
        self.start()
        self.load("--shared @up", archive(("file", b"kept")))
        (self.scope / ".up@replaced").symlink_to("./.up@spare")
        (self.scope / "up").rename(self.scope / ".up@spare")
        self.aurora("job run @web", sharing(command=f"cat up/file >up/seen; {IDLE}"))
        self.wait_text("up/seen", "kept")

    def test_a_revert_leaves_a_later_directory_mounted(self):
        self.start()
        first = sharing(command=f"cat up/file >up/seen; {IDLE}")
        del first["storage"]
        self.aurora("job run @web", first)
        self.aurora("job run @web", sharing(command=f"printf kept >up/file; {IDLE}"))
        self.assertNotIn("no longer has", self.aurora("job revert @web"))
        self.wait_text("up/seen", "kept")
        self.assertIn("--start-empty", self.aurora("job run @web", first, status=10))

    def test_a_change_between_data_and_storage_needs_an_option(self):
        self.start()
        self.aurora("job run @db", service(f"printf rows >data/table; {IDLE}"))
        before, changed = self.running("db"), sharing(command=f"cat up/table >up/seen; {IDLE}")
        for verb in ("job plan", "job run", "update start"):
            self.assertIn("--start-empty", self.aurora(f"{verb} @db", changed, status=None))
        application = {"application": "www-data/prod/shop", "jobs": [changed | {"job": "www-data/prod/db"}]}
        self.assertIn("--start-empty", self.aurora("job run", application, status=10))
        self.assertEqual(self.running("db"), before)
        self.aurora("job plan @db", service(storage={"more": "more"}))

        self.aurora("job stop @db")
        self.aurora("job run @db", changed, status=10)
        self.aurora("volume export @db/0 db.tar")
        self.aurora("volume import --shared --yes @up db.tar")
        self.aurora("job run --start-empty @db", changed)
        self.wait_text("up/seen", "rows")
        self.assertNotIn("no longer has", self.aurora("job revert @db 1"))
        self.assertIn("--start-empty", self.aurora("job run @db", changed, status=10))
        self.assertIn("no longer has the files of its volume", self.aurora("job revert @db 2"))

        self.aurora("job run @web", sharing())
        self.assertIn("the shared directory", self.aurora("job run @web", service(), status=10))


@extended
class PermissionsTest(DirectoryCase):
    RIGHTS = (("reader", "readJob"), ("deployer", "applyJob:www-data"), ("namesake", "*:www-data:prod:up"),
              ("exporter", "exportVolume:www-data:prod"), ("colleague", "exportVolume:www-data:prod"))

    def log_in(self, user):
        Path(self.c.dir, ".netrc").write_text(f"machine 127.0.0.1 login {user} password pw-{user}\n")

    def restart(self, *flags):
        self.c.scheduler.stop()
        self.c.scheduler.argv += flags
        self.c.scheduler.start()

    def test_who_reaches_the_data(self):
        self.start()
        self.aurora("job run @web", sharing(command=f"echo printed; echo rows >copy; {IDLE}"))
        (self.scope / "up/large").write_bytes(b"x" * (32 << 20))
        self.load("--shared @up", archive(("../salaries", b"")), status=4)
        users = "[users]\nroot = pw-root, root\n" + "".join(f"{u} = pw-{u}, {u}\n" for u, _ in self.RIGHTS)
        users += "[roles]\nroot = *\n" + "".join(f"{u} = thrift.AuroraSchedulerManager:{r}\n" for u, r in self.RIGHTS)
        require_logins(self.c, users=users)
        self.restart("-private_reads=true")

        def reached(user, **more):
            self.log_in(user)
            lines = {"printed": "task logs www-data/prod/web", "rows": "task download www-data/prod/web/0 copy -",
                     "salaries": "volume list --json"}
            return [word for word, line in lines.items()
                    if word in run_aurora(*line.split(), env=self.env() | more, status=None).stdout]

        self.wait(lambda: reached("root") == ["printed", "rows", "salaries"], "the agent is known again")
        token = run_aurora("token", "create", "--read", "*", "support", env=self.env()).stdout.strip()
        self.assertEqual(reached("nobody", AURORA_TOKEN=token), ["printed"])
        self.assertEqual(reached("reader"), ["printed", "rows", "salaries"])
        self.assertEqual(reached("namesake"), [])
        self.assertIn("lacks permission", self.aurora("volume export --shared --live @up x", status=None))

        self.restart("-private_data=true")
        self.wait(lambda: reached("deployer") == ["printed", "rows", "salaries"], "the agent is known again")
        self.assertEqual(reached("reader"), ["printed"])

        self.log_in("exporter")
        client = self.spawn("volume export --shared --live @up -")
        self.assertTrue(client.stdout.read(1))
        self.log_in("colleague")
        self.assertIn("lacks permission", self.aurora("volume abort --shared @up", status=None))
        self.log_in("exporter")
        client.send_signal(signal.SIGINT)
        self.assertIn(b"aborted by exporter", client.communicate(timeout=DEADLINE_S)[1])


@extended
@unittest.skipIf(IS_REAL, "its agents would need isolators")
class BackupAgesTest(test_offsite.OffsiteCase):
    def test_the_client_check_and_the_web_interface_show_them(self):
        self.start()
        self.aurora("job run @web", service(storage={"up": "up"}))
        self.aurora("volume backup --shared @up")

        listed = self.shell("aurora volume list")
        self.assertRegex(listed.stdout, r"\AINSTANCE +STATE +SIZE +HOST +USED +ID\n.*\n\Z")
        for text in (listed.stderr, self.aurora("check local", program="aurora_admin", status=None)):
            self.assertRegex(text, r"state was backed up \d.* ago")
            self.assertRegex(text, r"prod/up \(shared\) was backed up \d.* ago")
            self.assertIn("prod/web/0 has no backup; its job has no", text)

        browser = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(browser.close)
        for page in ("/scheduler", "/scheduler/www-data/prod/web"):
            browser.open(page, "Its job has no data.backup")
            table = browser.find("table[aria-label='Off-site backups']").text
            self.assertRegex(table, r"(?s)web/0.*no backup.*up \(shared\)\s.* ago")
        self.assertFalse(violations(browser, axe_source()))


if __name__ == "__main__":
    unittest.main()
