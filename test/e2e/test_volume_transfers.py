"""Exports, imports and moves of volumes, from outside."""
import contextlib
import bz2
import gzip
import json
import os
import pty
import re
import signal
import sqlite3
import stat
import struct
import subprocess
import sys
import tarfile
import unittest
from pathlib import Path

from secured import login, require_logins, write
from tiers import extended
from transfers import DEADLINE_S, TaskProxy, TransferCase, archive, service, tree

TIER = "ci"

JOB = {"role": "www-data", "environment": "prod", "name": "db"}
LOGS_STARTS = "echo start >>data/log; exec sleep 9999"

# Each transaction changes pages all over the file, and keeps the sum at 0. Any error ends it.
SQLITE_WRITER = """
import os, random, sqlite3, sys, time
os.chdir(sys.argv[1])
os.chroot(".")
os.setgid(4321)
os.setuid(4321)
db = sqlite3.connect(sys.argv[2], timeout=30)
db.execute(f"pragma journal_mode = {sys.argv[2]}")
db.execute("create table accounts (id integer primary key, balance, note unique)")
db.executemany("insert into accounts values (?, 0, randomblob(1000))", [[i] for i in range(3000)])
db.commit()
print(flush=True)
while True:
    db.executemany("update accounts set balance = balance + ?, note = randomblob(1000) where id = ?",
                   [(change, random.randrange(3000)) for change in (1, -1) * 10])
    db.commit()
    time.sleep(0.02)
"""


def fill(top):
    """With all that a copy must keep."""
    (top / "sub/empty").mkdir(parents=True)
    (top / "sub/large").write_bytes(os.urandom(5_000_001))
    for name in ("\u00e9", "e\u0301", os.fsdecode(b"latin-\xe9"), "new\nline", "-x y", "n" * 255, "._hidden"):
        (top / name).write_text(repr(name))
    for name, offsets in (("holes", (1 << 20, 9 << 20)), ("sub/all-hole", ())):
        with (top / name).open("wb") as f:
            for offset in offsets:
                os.pwrite(f.fileno(), b"island", offset)
            f.truncate(30 << 20)
    (top / "nothing").touch()
    os.link(top / "sub/large", top / "hard")
    os.link(top / "holes", top / "sub/hard")
    for name, target in (("near", "sub/large"), ("above", ".."), ("dangling", "/none/" + "\u00e9" * 99)):
        (top / name).symlink_to(target)
    os.mkfifo(top / "fifo")
    os.setxattr(top / "hard", "user.note", b"\0kept")
    subprocess.run(["setfacl", "-m", "user:77:rw", top / "nothing"], check=True)
    if os.geteuid() == 0:
        os.chown(top / "sub", 999, 3_000_000)
        os.lchown(top / "near", 7, 8)
    (top / "sub").chmod(0o3750)
    os.utime(top / "hard", ns=(0, 1_234_567_890_123_456_789))
    top.chmod(0o700)


class CopiesTest(TransferCase):
    def test_files_survive_an_export_an_import_and_a_move(self):
        self.prepare().start()
        self.aurora("job run @db", service())
        source, task = self.current("db"), self.running("db")
        fill(self.files("db"))
        expected = tree(self.files("db"))

        self.assertIn("--stop to restart it, or --live", self.aurora("volume export @db/0 db.tar", status=10))
        self.aurora("volume export --stop @db/0 db.tar")
        self.assertNotEqual(self.running("db")["taskId"], task["taskId"])
        subprocess.run("mkdir gnu; tar -xpf db.tar --xattrs --acls -C gnu", shell=True,
                       cwd=self.c.dir, check=True, capture_output=True)
        self.assertEqual(tree(f"{self.c.dir}/gnu"), expected)

        self.assertIn("--job-file", self.aurora("volume import --yes @copy/0 db.tar", status=10))
        self.assertNotIn("empty volume", self.aurora("volume import --yes @copy/0 db.tar --job-file", service()))
        self.aurora("job run @copy", service("test -p data/fifo && exec sleep 9999"))
        self.assertEqual(tree(self.files("copy")), expected)

        self.assertIn("--yes", self.aurora("volume move @db/0", status=2))
        self.wait(lambda: "Would move" in self.aurora("volume move --dry-run @db/0", status=None), "the next offer")
        self.assertIn("Would move", self.aurora("volume move --dry-run @db/0"))
        self.aurora("volume move --yes @db/0")
        self.assertNotEqual(self.running("db")["slaveHost"], source["host"])
        self.assertEqual([tree(self.directory(v)) for v in self.listed("volumes", "db")], [expected] * 2)
        self.assertEqual(stat.S_IMODE(self.files("db").stat().st_mode), 0o700)

        self.aurora(f"volume use --stop --id {source['id']} @db/0")
        self.assertEqual(self.running("db")["slaveHost"], source["host"])

    @extended
    def test_a_volume_whose_rescue_is_unfinished_does_not_move(self):
        self.prepare().start()
        self.aurora("job run @db", service(LOGS_STARTS, data={"size": 10}))
        before = self.current("db")["id"]
        (self.files("db") / ".aurora-rescuing").symlink_to("pending")
        self.assertIn("still outside", self.aurora("volume move --yes @db/0", status=4))
        self.assertEqual(self.current("db")["id"], before)

    @extended
    def test_a_bad_archive_changes_nothing(self):
        def records():
            """Without the use, which the agent reports in its own time."""
            return [v | {"usedBytes": None} for v in self.listed("volumes")]
        self.prepare().start()
        self.aurora("job run @db", service(size=2))
        before, outside = records(), Path(self.c.dir, "outside")
        outside.mkdir()
        (outside / "file").write_text("foreign")
        untouched, good = tree(outside), archive(("a", b"a" * 512), ("b", b"b" * 512))
        link = {"type": tarfile.SYMTYPE, "linkname": str(outside)}

        for data, message in (
                (b"", "empty"), (bytes(10240), "empty"), (gzip.compress(good)[:-4], "gzip data is truncated"),
                (gzip.compress(good)[:-8] + bytes(8), "gzip data is damaged"), (bz2.compress(good), "decompress"),
                *((good[:n], "truncated") for n in (700, 1024, 1100, 2048)),
                (good[:1024] + bytes(512) + good[1536:], "corrupt"), (good + good, "corrupt"),
                (archive(("big", bytes(2 << 20))), 'raise "data.size"'),
                (archive(("../file", b"x")), "cannot create"), (archive((f"{outside}/file", b"x")), "cannot create"),
                (archive(("l", link), ("l/file", b"x")), "cannot create"),
                (archive(("l", link), ("h", {"type": tarfile.LNKTYPE, "linkname": "l/file"})), "cannot create")):
            self.assertIn(message, self.load("@db/0", data, status=4))
        self.wait(lambda: records() == before, "the same task on the only volume")
        self.assertEqual(tree(outside), untouched)

        capability = {"SCHILY.xattr.security.capability": struct.pack("<5I", 0x2000001, 1, 0, 0, 0).decode()}
        output = self.load("@db/0", archive(("null", {"type": tarfile.CHRTYPE, "devmajor": 1, "devminor": 3}),
                                            ("program", {"mode": 0o6755, "pax_headers": capability}),
                                            ("again", {"mode": 0o6755, "type": tarfile.LNKTYPE, "linkname": "program"}),
                                            ("big", bytes((2 << 20) - 8192))))
        self.assertIn("devices left out: 1; set-id bits cleared: 2", output)
        found = tree(self.files("db"))
        self.assertEqual((sorted(found), found["program"][0], found["program"][-1]),
                         (["again", "big", "program"], "-rwxr-xr-x", {}))

    @extended
    @unittest.skipIf(os.geteuid(), "it needs root")
    def test_a_live_export_of_sqlite_is_consistent(self):
        self.prepare().start()
        self.aurora("job run @db", service(size=200))
        site, copy, modes = self.files("db") / "site", Path(self.c.dir, "copy"), ("delete", "wal")
        site.mkdir(0o700)
        os.chown(site, 4321, 4321)
        upload = b"SQLite format 3\0" + os.urandom(5000)
        (site / "upload").write_bytes(upload)
        os.utime(site / "upload", (0, 0))
        writers = [self.enterContext(subprocess.Popen([sys.executable, "-c", SQLITE_WRITER, site, mode],
                                                      stdout=subprocess.PIPE)) for mode in modes]
        for writer in writers:
            self.addCleanup(writer.kill)
            writer.stdout.readline()

        for _ in range(int(os.environ.get("EXPORTS", "5"))):
            self.aurora("volume export --live @db/0 db.tar")
            subprocess.run("rm -rf copy; mkdir copy; tar -xf db.tar -C copy", shell=True, cwd=self.c.dir, check=True)
            for mode in modes:
                with contextlib.closing(sqlite3.connect(copy / "site" / mode)) as db:
                    self.assertEqual(db.execute("pragma integrity_check").fetchall(), [("ok",)])
                    self.assertEqual(db.execute("select count(*), sum(balance) from accounts").fetchone(), (3000, 0))
            with tarfile.open(Path(self.c.dir, "db.tar")) as tar:
                self.assertEqual({entry.name: entry.uid for entry in tar if entry.isfile()},
                                 {"./site/delete": 4321, "./site/wal": 4321, "./site/upload": 0})
            self.assertEqual((copy / "site/upload").read_bytes(), upload)
        self.assertEqual([writer.poll() for writer in writers], [None, None])

        (site / "upload-wal").touch()
        self.assertIn("cannot copy the SQLite database ./site/upload",
                      self.aurora("volume export --live @db/0 db.tar", status=4))

    @extended
    def test_a_live_export_of_files_that_come_and_go(self):
        self.prepare().start()
        outside = Path(write(self.c.dir, "1", "foreign")).parent
        churn = f"mkdir d; seq 9999 >d/1; : >d/1; touch $(seq -f d/%g 99); rm -r d; ln -s {outside} d; rm d"
        self.aurora("job run @db", service(f"cd data; while :; do {churn}; done"))
        task, top = self.running("db"), self.files("db")
        stable = {f"./stable{i}" for i in range(300)}
        for name in stable:
            (top / name).write_text(name)
        os.mknod(top / "socket", stat.S_IFSOCK)

        for _ in range(int(os.environ.get("EXPORTS", "5"))):
            self.aurora("volume export --live @db/0 db.tar")
            with tarfile.open(outside / "db.tar") as tar:
                self.assertEqual({name for name in tar.getnames() if not name.startswith("./d")}, {".", *stable})
            self.assertNotIn(b"foreign", (outside / "db.tar").read_bytes())
        self.assertEqual(self.running("db"), task)

        # The directory that is being read gets another parent.
        for name in "abc":
            (top / "deep" / name).mkdir(parents=True)
            (top / "deep" / name / "large").write_bytes(bytes(12 << 20))
        client, found = self.spawn("volume export --live @db/0 -"), []
        with tarfile.open(fileobj=client.stdout, mode="r|") as tar:
            for entry in (e for e in tar if e.name.startswith("./deep/") and e.isfile()):
                if not found:
                    (top / entry.name).parent.rename(top / "renamed")
                found.append(entry.name)
        self.assertEqual((len(found), client.wait(DEADLINE_S)), (3, 0))

    @extended
    def test_the_instance_returns_whatever_becomes_of_an_export(self):
        self.prepare().start()
        self.aurora("job run @db", service())
        (self.files("db") / "large").write_bytes(os.urandom(20 << 20))
        for end, status in ((lambda c: c.kill(), -9), (lambda c: c.send_signal(signal.SIGINT), 130),
                            (lambda c: c.stdout.close(), 4), (lambda _: self.aurora("volume abort @db/0"), 4)):
            client = self.spawn("volume export --stop @db/0 -")
            client.stdout.read(1)
            self.wait(lambda: "Waiting for the export" in self.aurora("job status @db"), "the instance waits")
            self.assertIn("EXPORT by", self.aurora("volume list"))
            for line in ("volume delete @db/0", "volume move --yes @db/0"):
                self.assertIn("in progress", self.aurora(line, status=10))
            end(client)
            self.assertEqual(client.wait(DEADLINE_S), status)
            self.running("db")
        self.assertIn("No space left", self.aurora("volume export --live @db/0 /dev/full", status=4))

        terminal, its_end = pty.openpty()
        os.set_blocking(terminal, False)
        with open(terminal, "rb", 0) as screen, open(its_end, "wb") as errors:
            shown, bar = bytearray(), rb"\r\x1b\[K\[#* +\] +\d+%"

            def shows(pattern):
                shown.extend(screen.read(4096) or b"")
                return re.search(pattern, shown)

            # The export cannot end before its archive is read.
            client = self.spawn("volume export --live @db/0 -", stderr=errors)
            self.wait(lambda: shows(bar), "a partial bar")
            client.communicate(timeout=DEADLINE_S)
            self.assertEqual(client.returncode, 0)
            self.wait(lambda: shows(bar + rb".*\[#{30}\] 100%  20\.0 MB"), "the full bar")

    @extended
    def test_damage_on_the_way_or_on_the_disk_is_found(self):
        proxy = TaskProxy(self, self.prepare().scheduler)
        self.c.start()
        self.aurora("job run @db", service())
        source = self.current("db")
        (self.files("db") / "large").write_bytes(b"abc" * 3_000_000)

        proxy.edit = lambda r: r.update(body=r["body"].replace(b"abc", b"abd", 1))
        earlier = Path(write(self.c.dir, "db.tar", "earlier"))
        self.assertIn("corrupted on its way", self.aurora("volume export --live @db/0 db.tar", status=4))
        self.assertEqual([p.read_text() for p in earlier.parent.glob("db.tar*")], ["earlier"])

        proxy.edit = lambda r: r["headers"].update({"Aurora-Session": r["offset"]})
        self.assertIn("a second process", self.aurora("volume export --live @db/0 db.tar", status=4))
        proxy.edit = lambda r: r["headers"].update({"Aurora-Ticket": "0" * 64})
        self.assertIn("must reach the scheduler", self.aurora("volume export --live @db/0 db.tar", status=4))

        def damage_the_copy(request):
            if request["action"] == "get" and int(request["offset"]) > 4 << 20:
                with (self.directory(request) / "large").open("r+b") as f:
                    f.write(b"x")
        proxy.edit = damage_the_copy
        self.assertIn("differ from their source", self.aurora("volume move --yes @db/0", status=4))
        self.assertEqual(self.running("db")["slaveHost"], source["host"])

        copy, = (v["id"] for v in self.listed("volumes") if v.get("incomplete"))
        self.assertIn("--force", self.aurora(f"volume use --stop --id {copy} @db/0", status=10))
        for line in ("job stop @db", f"volume delete --id {source['id']} @db", "job start @db"):
            self.aurora(line)
        self.assertEqual(tree(self.files("db")), {})


@extended
class ClusterTest(TransferCase):
    def test_a_move_keeps_its_room_in_a_full_cluster(self):
        flags = ["--agent-hostname=host%d", "--shared-ports=[9100-9100]"]
        proxy = TaskProxy(self, self.prepare(master_flags=flags).scheduler)
        self.c.start()
        whole = {"cpus": 4, "ports": {"sql": {"host": 9100}}}
        self.aurora("job run @db", service(**whole))
        source, task = self.current("db"), self.running("db")
        other, = {"host1", "host2"} - {source["host"]}
        rival = {"command": "exec sleep 9999", "cpus": 1, "where": {"host": other}, "update": {"watch": "0s"}}
        self.aurora("job run @rival", rival)
        self.wait(lambda: f"{other}: Insufficient: CPU" in self.aurora("volume move --dry-run @db/0", status=10), "why")
        for host, message in ((source["host"], "already"), ("none", "No agent has the host name")):
            self.assertIn(message, self.aurora(f"volume move --yes --to {host} @db/0", status=10))
        self.aurora("job run @rival", rival | {"cpus": 0.1, "ports": whole["ports"]})
        holder = "Port 9100 is in use by www-data/prod/rival"
        self.wait(lambda: holder in self.aurora("volume move --dry-run @db/0", status=10), "who has the port")

        # A stopped job would keep its port.
        self.aurora("job run @rival", rival)
        self.aurora("job stop @rival")
        self.assertEqual(self.running("db"), task)

        # The relay has room for the whole archive, so the sender must be held too.
        proxy.edit = lambda r: r.update(action=r["action"].replace("get", "ping").replace("put", "ping"))
        client = self.spawn(f"volume move --yes --to {other} @db/0")
        self.wait(lambda: [t for t in self.listed("transfers") if t["phase"] == "COPYING"], "the copy")
        self.assertIn("is getting a volume", self.aurora(f"agent drain --dry-run {other}"))
        self.wait(lambda: sorted((a["tasks"], a["used"]["cpus"]) for a in json.loads(self.aurora("agent list --json")))
                  == [(1, 0.25), (1, 4)], "the sender and the receiver are listed")
        self.aurora("job start --detach @rival")
        del proxy.edit
        self.assertEqual(client.wait(DEADLINE_S), 0)
        self.assertEqual(self.running("db")["slaveHost"], other)
        self.assertEqual(len(self.c.tasks(jobName="rival", statuses=["PENDING"])), 1)

    def test_quota_a_drained_host_and_a_forgotten_job(self):
        def set_quota(disk_mb):
            resources = [{"numCpus": 9}, {"ramMb": 999}, {"diskMb": disk_mb}]
            self.c.rpc("setQuota", ownerRole="www-data", quota={"resources": resources})
        self.prepare().start()
        set_quota(115)
        self.aurora("job run @db", service(LOGS_STARTS, tier="preferred"))
        host = self.current("db")["host"]
        self.wait((self.files("db") / "log").read_text, "the first start")
        self.assertIn("disk quota", self.aurora("volume move --yes @db/0", status=10))
        set_quota(116)
        self.aurora(f"agent drain --yes {host}")
        self.aurora("volume move --yes @db/0")
        self.wait(lambda: (self.files("db") / "log").read_text() == "start\n" * 2, "the second start")

        set_quota(150)
        for line in ("job stop @db", "job forget @db", f"agent activate {host}", "volume move --yes @db/0"):
            self.aurora(line)
        self.assertEqual((self.current("db")["host"], (self.files("db") / "log").read_text()), (host, "start\n" * 2))

        self.wait(lambda: " current " in self.aurora("volume list"), "the state")
        for v in self.listed("volumes"):
            said = self.aurora(f"volume delete --dry-run --id {v['id']} @db")
            self.assertIn(f"the spare {v['id']}" if v.get("spare") else "this is the current volume", said)

        # It is overfull now.
        (self.files("db") / "large").write_bytes(bytes(51 << 20))
        self.assertIn("Exported 51.0 MB", self.aurora("volume export @db/0 /dev/null"))

    @unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "only mesos-local loses an agent on request")
    def test_an_import_replaces_the_volume_of_a_lost_agent(self):
        self.prepare().start()
        self.aurora("job run @db", service(LOGS_STARTS))
        lost = self.current("db")
        self.wait((self.files("db") / "log").read_text, "the first start")
        self.c.master.post("/control/agents/lose", {"agent": lost["host"], "how": "unreachable", "kill_tasks": True})
        self.wait(lambda: not self.c.tasks(statuses=["RUNNING"]), "the scheduler knows of the loss")
        self.load("@db/0", archive(("log", b"imported\n")))
        self.wait(lambda: (self.files("db") / "log").read_text() == "imported\nstart\n", "it starts elsewhere")
        task = self.running("db")
        self.assertIn("could not start", self.aurora(f"volume use --stop --id {lost['id']} @db/0", status=10))

        self.c.master.post("/control/agents/return", {"agent": lost["host"]})
        self.assertIn("\0start\n\0", self.aurora(f"volume export --id {lost['id']} @db/0 -"))
        self.assertEqual(self.running("db"), task)

    @extended
    @unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "only mesos-local loses an agent on request")
    def test_jobs_that_crash_without_their_database_do_not_prevent_its_return(self):
        self.prepare().start()
        self.aurora("job run @db", service(LOGS_STARTS))
        lost = self.current("db")["host"]
        self.c.master.post("/control/agents/lose", {"agent": lost, "how": "unreachable", "kill_tasks": True})
        self.wait(lambda: not self.c.tasks(statuses=["RUNNING"]), "the scheduler knows of the loss")
        for name in "web", "worker", "clock":
            self.aurora(f"job create @{name}", {"command": "exit 1", "cpus": 0.1, "ram": 64})
        self.wait(lambda: self.c.scheduler.var("black_hole_agents_doubted") == 1, "the other agent is doubted")

        self.load("@db/0", archive(("log", b"imported\n")))
        self.wait(lambda: (self.files("db") / "log").read_text() == "imported\nstart\n", "it starts there")

    def test_two_instances_are_not_down_together(self):
        self.prepare().start()
        self.aurora("job run @db", service("head -c 20M /dev/zero >data/large; exec sleep 9999", instances=2,
                                           max_unavailable=1))
        for large in (self.directory(v) / "large" for v in self.listed("volumes")):
            self.wait(lambda file=large: file.stat().st_size == 20 << 20, "more data than a pipe holds")
        first = self.spawn("volume export --stop @db/0 -")
        first.stdout.read(1)
        second = self.spawn("volume move --yes @db/1")
        self.wait(lambda: "the export of" in str(self.listed("transfers")), "the move waits")
        self.assertEqual(self.running("db")["instanceId"], 1)
        first.stdout.read()
        self.assertEqual([first.wait(DEADLINE_S), second.wait(DEADLINE_S)], [0, 0])

    def test_only_its_user_gets_the_archive(self):
        users = ("[users]\nroot = pw-root, admin\nann = pw-ann, copy\n[roles]\nadmin = *\n"
                 "copy = thrift.AuroraSchedulerManager:exportVolume:www-data:prod:db\n")
        require_logins(self.prepare(), "-private_reads=true", users=users)
        self.c.start()
        write(self.c.dir, ".netrc", "machine 127.0.0.1 login root password pw-root\n")
        for name in ("db", "other"):
            self.aurora(f"job run @{name}", service())
        self.aurora("volume move --yes @db/0")

        write(self.c.dir, ".netrc", "machine 127.0.0.1 login ann password pw-ann\n")
        self.aurora("volume export --stop @db/0 db.tar")
        self.assertRegex(self.c.scheduler.log, r"user=ann .*exportVolume .*www-data/prod/db.* instances=0")
        for line in ("export --live @other/0 x", f"export --live --id {self.current('other')['id']} @db/0 x",
                     "import --stop --yes @db/0 db.tar", "move --yes @db/0"):
            self.assertRegex(self.aurora(f"volume {line}", status=None), "(?i)permi|no volume with this id")

        began, = self.c.rpc("exportVolume", job=JOB, instance=0, live=True)["result"]["volumesResult"]["transfers"]
        for route, user, status in (("/api/v1/transfer", None, 401), ("/api/v1/transfer", "ann", 403),
                                    ("/tasktransfer", "root", 404), ("/api/v1/transfer", "root", 200)):
            target = f"{route}?id={began['id']}&action=ping&offset=0"
            self.assertEqual(self.c.scheduler.request("POST", target, b"", login(user))[0], status)

    def test_a_backup_from_before_an_import_leaves_the_choice_to_the_user(self):
        self.prepare().start()
        self.aurora("job run @db", service(LOGS_STARTS))
        self.aurora("job stop @db")
        self.c.rpc("performBackup")
        self.load("@db/0", archive(("log", b"imported\n")))
        copy = self.current("db")

        backup, = self.c.rpc("listBackups")["result"]["listBackupsResult"]["backups"]
        self.c.rpc("stageRecovery", backupId=backup)
        self.c.scheduler.popen.allow_exit()
        self.c.rpc("commitRecovery")
        self.c.scheduler.popen.wait(DEADLINE_S)
        self.c.scheduler.start()
        self.wait(lambda: "undecided" in self.aurora("volume list"), "the copy is found")
        self.aurora("job start --detach @db")
        self.wait(lambda: "aurora volume use" in self.aurora("job status @db"), "the instance waits")
        self.aurora(f"volume use --id {copy['id']} @db/0")
        self.wait(lambda: (self.directory(copy) / "log").read_text() == "imported\nstart\n", "it starts on the copy")


if __name__ == "__main__":
    unittest.main()
