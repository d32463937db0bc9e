"""What docs/log.md promises: a backup that was reported is whole, damage is noticed, a restore can be undone."""
import base64
import contextlib
import http.client
import http.server
import json
import os
import re
import resource
import signal
import threading
import unittest
import zlib
from pathlib import Path

import thrift_api
from clock import Clock
from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from replicas import write, written
from schedules import NOT_DUE
from secured import job, login, require_logins
from stored import api, encode, java_snapshot, service
from tiers import extended, in_ci

TIER = "full"

DEADLINE_S = 60
PART_BYTES = 1 << 20  # LIMIT_BACKUP_PART_BYTES
TAIL_BYTES = 22  # BACKUP_TAIL_BYTES
USERS = """[users]
root = pw-root, admin
cron = pw-cron, download
operator = pw-operator, restore
[roles]
admin = *
download = thrift.AuroraAdmin:downloadBackup
restore = "thrift.AuroraAdmin:performBackup,listBackups,stageRecovery,queryRecovery"
"""


class TrustTest(unittest.TestCase):
    def cluster(self, *flags, start=True):
        c = self.c = self.enterContext(Cluster(simulate=True, start=False, flags=list(flags)))
        self.backups, self.copies = Path(c.dir, "backups"), Path(c.dir, "copies")
        self.copies.mkdir()
        key = Path(c.dir, "key")
        key.write_bytes(base64.b64encode(os.urandom(32)))
        c.scheduler.argv.append(f"-secrets_key_file={key}")
        if start:
            c.start()
        return c

    def call(self, method, **args):
        response = self.c.rpc(method, **args)
        self.assertEqual(response["responseCode"], "OK", response)
        return response.get("result")

    def admin(self, *words, port=None, **options):
        env = client_env(port or self.c.scheduler.http_port)
        return run_aurora(*words, env=env, program="aurora_admin", **options)

    def tool(self, *words, **options):
        return run_aurora(*words, env={}, program="aurora-scheduler", **options)

    def verify(self, path):
        return json.loads(self.tool("log", "verify-backup", f"--backup={path}").stdout)

    def back_up(self, **options):
        return self.backups / json.loads(self.admin("scheduler_backup_now", "--json", **options).stdout)["newest"]

    def restore(self, name):
        s = self.c.scheduler
        self.admin("scheduler_stage_recovery", name)
        s.popen.allow_exit()
        output = self.admin("scheduler_commit_recovery").stdout
        self.assertEqual(s.popen.wait(DEADLINE_S), 0)
        s.start()
        return output

    def proxy(self, forwards):
        """The port of a proxy that responds with 404 unless forwards(path)."""
        scheduler = self.c.scheduler

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                status, data = 404, b""
                if forwards(self.path):
                    headers = {"Content-Type": self.headers["Content-Type"]}
                    status, _, data = scheduler.request("POST", self.path, body, headers)
                self.send_response_only(status)
                self.end_headers()
                self.wfile.write(data)

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        return server.server_port


class WritingTest(TrustTest):
    def test_a_new_directory_is_private_with_trailing_slashes(self):
        c = self.cluster(start=False)
        c.scheduler.argv[:] = [f"{word}//" if word.startswith("-backup_dir=") else word for word in c.scheduler.argv]
        c.start()
        self.assertEqual(self.back_up().parent.stat().st_mode & 0o007, 0)

    def test_a_new_directory_is_private_and_an_old_one_keeps_its_mode(self):
        self.cluster()
        self.assertEqual(self.back_up().parent.stat().st_mode & 0o007, 0)
        self.backups.chmod(0o755)
        self.assertEqual(self.back_up().parent.stat().st_mode & 0o777, 0o755)

    def test_a_failure_is_reported_and_prevents_a_restore(self):
        s = self.cluster().scheduler
        self.admin("scheduler_stage_recovery", self.back_up().name)
        roles = write(s, "later", 1)
        away = self.backups.rename(Path(self.c.dir, "away"))
        self.assertIn("No such file or directory", self.admin("scheduler_backup_now", status=1).stderr)
        self.assertIn("could not be saved", self.admin("scheduler_commit_recovery", status=1).stderr)
        roles |= write(s, "still", 1)
        self.assertEqual(written(s), roles)

        client, _ = thrift_api.client(service, s.http_port, thrift_api.BINARY_TYPE)
        response = client.performBackup()
        self.assertEqual(response.responseCode, api.ResponseCode.OK)
        self.assertIn("No backup was written", response.details[0].message)

        away.rename(self.backups)
        self.assertIn("a backup failed", self.admin("scheduler_download_backup", self.copies).stderr)
        self.assertEqual(self.verify(self.back_up())["quotas"], 2)

    def test_backups_go_on_after_the_clock_is_set_back(self):
        c = self.cluster("-dlog_snapshot_interval=500ms", "-backup_interval=500ms", "-max_saved_backups=1", start=False)
        clock = Clock(c.scheduler)
        c.scheduler.env["FAKETIME_DONT_FAKE_MONOTONIC"] = "1"
        c.start()
        for year in (2030, 2029):
            clock.show(f"@{year}-01-01 00:00:00")
            wait_until(lambda y=year: [p.name[17:21] for p in self.backups.glob("scheduler-*")] == [str(y)] * 2,
                       DEADLINE_S)

    def test_the_check_says_that_there_are_none(self):
        s = self.cluster().scheduler
        self.assertNotIn("-backup_dir", self.admin("check").stdout)
        s.stop()
        s.argv[:] = [word for word in s.argv if not word.startswith("-backup_dir=")]
        s.start()
        wait_until(lambda: "backups: off" in self.admin("check", status=None).stdout, pause=0.5)

    def test_a_scheduler_without_api_v1(self):
        self.cluster()
        (self.backups / "zebra").touch()
        self.assertEqual(self.verify(self.back_up(port=self.proxy(lambda path: path == "/api")))["checksum"], "correct")


class ReadingTest(TrustTest):
    def test_every_reader_rejects_damage(self):
        write(self.cluster().scheduler, "role", 1)
        backup = self.back_up()
        good = backup.read_bytes()
        self.assertEqual(good[-9:-1], b"%08x" % zlib.crc32(good[:-TAIL_BYTES]))
        copy, log = self.copies / "copy", Path(self.c.dir, "imported")
        self.admin("scheduler_download_backup", copy)
        self.assertEqual(self.admin("scheduler_download_backup", "-", text=False).stdout, good)

        for bad in (good.replace(b"role", b"sole"), good[:-TAIL_BYTES] + b"\0", good[:-1], b""):
            backup.write_bytes(bad)
            self.tool("log", "verify-backup", f"--backup={backup}", status=1)
            self.tool("log", "import", f"--path={log}", "--quorum=1", f"--backup={backup}", status=3)
            self.tool("recovery-tool", "-from=BACKUP", "-to=LOG", f"-backup={backup}", f"-native_log_file_path={log}",
                      status=3)
            self.assertFalse(log.exists())
            self.assertIn("Failed to decode", self.admin("scheduler_stage_recovery", backup.name, status=1).stderr)
            self.assertIn("was not saved", self.admin("scheduler_download_backup", copy, status=1).stderr)
            self.assertEqual(self.admin("scheduler_download_backup", "-", status=1).stdout, "")
            self.assertEqual({p: p.read_bytes() for p in self.copies.iterdir()}, {copy: good})

    def test_a_backup_that_rots_is_a_problem(self):
        write(self.cluster("-backup_interval=100ms").scheduler, "role", 1)
        backup = self.back_up()
        backup.write_bytes(backup.read_bytes().replace(b"role", b"sole"))
        wait_until(lambda: f"{backup.name} on the leader is corrupt" in str(self.call("getClusterStatus")), pause=0.2)
        backup.unlink()
        wait_until(lambda: "backup_corrupt" not in str(self.call("getClusterStatus")), pause=0.2)

    def test_a_backup_of_aurora_has_no_checksum(self):
        self.cluster(start=False)
        path = self.copies / "java"
        self.tool("log", "verify-backup", f"--backup={path}", status=3)
        path.write_bytes(encode(java_snapshot()))
        report = self.verify(path)
        self.assertEqual((report["checksum"], report["tasks"], report["cron_jobs"]), ("none", 5, 1))


class DownloadTest(TrustTest):
    def test_a_newer_backup_overtakes_it(self):
        self.cluster()
        self.call("createJob", description=job("large", instances=25, command="x" * 100000))
        made, visible = [self.back_up()], []

        def back_up_after_the_first_part(_):
            visible.append([p for p in self.copies.iterdir() if not p.name.startswith(".partial")])
            if len(visible) == 2:
                made.append(self.back_up())
            return True

        self.admin("scheduler_download_backup", self.copies, port=self.proxy(back_up_after_the_first_part))
        (copy,) = self.copies.iterdir()
        self.assertFalse(any(visible))
        self.assertEqual((copy.name, copy.read_bytes()), (made[1].name, made[1].read_bytes()))
        self.assertGreater(copy.stat().st_size, 2 * PART_BYTES)
        self.assertEqual(copy.stat().st_mode & 0o777, 0o600)

    def test_an_older_backup_destroys_no_newer_one(self):
        self.cluster()
        made = [self.back_up().rename(Path(self.c.dir, f"backup{i}")).read_bytes() for i in range(3)]
        copy = self.copies / "copy"
        for i, warns in ((1, False), (2, False), (2, False), (1, True), (0, True)):
            (self.backups / "scheduler-backup-2020-01-01-00-00").write_bytes(made[i])
            self.assertEqual("copy.newer" in self.admin("scheduler_download_backup", copy).stderr, warns)
        self.assertEqual({p.name: p.read_bytes() for p in self.copies.iterdir()},
                         {"copy": made[0], "copy.newer": made[2]})

    @extended
    def test_a_new_leader_serves_no_older_state(self):
        c = self.c = self.enterContext(Cluster(simulate=True, schedulers=3))
        copy = Path(c.dir, "copy")
        for n in range(1, 5):  # so one of the three leads twice
            leader = c.leader()
            write(leader, f"role{n}", 1)
            for _ in range(2):
                self.admin("scheduler_download_backup", copy, port=leader.http_port)
            self.assertEqual((self.verify(copy)["quotas"], leader.var("scheduler_backup_success")), (n, 1))
            leader.stop()
            successor = c.leader()
            leader.start(active=False)
            leader.wait_follows(successor)

    def test_a_failure_leaves_nothing(self):
        def limit_files():
            signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
            resource.setrlimit(resource.RLIMIT_FSIZE, (100, 100))

        def failure(path, **options):
            return self.admin("scheduler_download_backup", path, status=1, **options).stderr

        self.cluster()
        self.assertIn("there is none yet", failure(self.copies))
        self.back_up()
        self.assertIn("File too large", failure(self.copies, preexec_fn=limit_files))
        self.assertIn("Cannot write", failure(f"{self.copies}/missing/"))
        os.mkfifo(self.copies / "pipe")
        self.assertIn("neither a regular file", failure(self.copies / "pipe"))
        self.assertEqual(os.listdir(self.copies), ["pipe"])
        self.assertEqual(self.c.rpc("downloadBackup", offset=-1)["responseCode"], "INVALID_REQUEST")
        self.assertEqual(self.call("downloadBackup", offset=2**63 - 1)["backupPart"]["data"], "")

    def test_permissions(self):
        c = self.cluster(start=False)
        require_logins(c, users=USERS)
        c.start()
        self.call("stageRecovery", backupId=self.call("performBackup")["writtenBackup"]["backupId"])
        for method, body, expected in (("downloadBackup", '{"offset":0}', [401, 200, 403]),
                                       ("compareRecovery", "{}", [401, 403, 200])):
            statuses = [c.scheduler.request("POST", f"/api/v1/{method}", body, login(user))[0]
                        for user in (None, "cron", "operator")]
            self.assertEqual(statuses, expected, method)

        Path(c.dir, ".netrc").write_text("machine 127.0.0.1 login cron password pw-cron\n")
        as_cron = {"env": client_env(c.scheduler.http_port, HOME=c.dir), "program": "aurora_admin"}
        run_aurora("scheduler_download_backup", self.copies, **as_cron)
        self.assertIn("lacks the permission", run_aurora("scheduler_backup_now", status=1, **as_cron).stderr)


@in_ci
class RestoreTest(TrustTest):
    def differences(self):
        plan = json.loads(self.admin("scheduler_commit_recovery", "--dry-run", "--json").stdout)
        return {(d["kind"], d["name"].split()[0]): d["effect"] for d in plan["changed"]["records"]["differences"]}

    def schedule(self, name, **more):
        self.call("scheduleCronJob", description=job(name, **more) | {"cronSchedule": NOT_DUE})

    def test_the_dry_run_names_every_kind(self):
        c = self.cluster("-mesos_role=aurora")
        for name in ("same", "edited", "deleted"):
            self.schedule(name)
            self.call("setSecret", role="www", name=name, value="old")
        self.admin("scheduler_stage_recovery", self.back_up().name)

        self.schedule("edited", instances=2)
        self.call("descheduleCronJob", job=job("deleted")["key"])
        self.call("setSecret", role="www", name="edited", value="new")
        self.call("deleteSecret", role="www", name="deleted")
        (role,) = write(c.scheduler, "role", 1)
        db = job("db", isService=True, metadata=[{"key": "aurora.data.size_mb", "value": "1"}])
        self.call("createJob", description=db)
        c.wait_statuses(["RUNNING"])
        host = c.tasks()[0]["assignedTask"]["slaveHost"]
        self.call("stopJob", job=db["key"])
        c.wait_statuses(["KILLED"])
        self.call("startMaintenance", hosts={"hostNames": [host]})
        self.assertEqual(self.differences(), {
            ("cron job", "www/prod/edited"): "CHANGED", ("cron job", "www/prod/deleted"): "ADDED",
            ("secret", "www/edited"): "CHANGED", ("secret", "www/deleted"): "ADDED",
            ("quota", role): "REMOVED", ("stopped job", "www/prod/db"): "REMOVED",
            ("volume", "www/prod/db/0"): "REMOVED", ("host in maintenance", host): "REMOVED"})
        output = self.admin("scheduler_commit_recovery", "--dry-run").stdout
        self.assertIn("cron job www/prod/deleted: only in the backup\n", output)

        backup = self.back_up()
        self.call("unloadRecovery")
        self.call("stageRecovery", backupId=backup.name)
        self.assertEqual(self.differences(), {})
        key = self.call("listSecrets")["secretsResult"]["secrets"][0]["keyId"]
        expected = {"active_tasks": 0, "cron_jobs": 2, "stopped_jobs": 1, "secrets": 2, "volumes": 1, "keys": [key]}
        self.assertEqual({name: value for name, value in self.verify(backup).items() if name in expected}, expected)

    def test_the_way_back_has_every_acknowledged_write(self):
        s = self.cluster("-max_saved_backups=1").scheduler
        early = write(s, "early", 1)
        backup, late, process = self.back_up(), set(), s.popen

        def write_until_rejected():
            quota = {"resources": job("a")["taskConfig"]["resources"]}
            with contextlib.suppress(OSError, http.client.HTTPException):
                while s.rpc("setQuota", ownerRole=f"late{len(late)}", quota=quota)["responseCode"] == "OK":
                    late.add(f"late{len(late)}")

        writer = threading.Thread(target=write_until_rejected)
        writer.start()
        wait_until(lambda: late, DEADLINE_S)
        self.admin("scheduler_stage_recovery", backup.name)
        process.allow_exit()
        output = self.admin("scheduler_commit_recovery").stdout
        writer.join()
        process.wait(DEADLINE_S)
        s.start()
        self.assertEqual(written(s), early)

        self.back_up()
        self.restore(re.search(r"scheduler_stage_recovery (\S+)", output)[1])
        self.assertLessEqual(early | late, written(s))
        self.assertEqual(len(list(self.backups.glob("before-restore-*"))), 2)


if __name__ == "__main__":
    unittest.main()
