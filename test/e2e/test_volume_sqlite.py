"""A live copy of SQLite databases, in each state that a job can leave them in. It changes none of the job's files."""
import contextlib
import io
import os
import sqlite3
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tiers import extended
from transfers import TransferCase, service, tree
from volume_program import VolumeProgram

TIER = "ci"

# Stands for the job: it runs each line of its input, with the database "db" of its directory.
PROGRAM = """
import os, sqlite3, sys, time

def connect(*pragmas):
    global db
    db = sqlite3.connect("db", timeout=60, isolation_level=None)
    for pragma in ("cache_size = 5", *pragmas):
        db.execute(f"pragma {pragma}")
    db.execute("create table if not exists orders (state, note)")

def order(n):
    for _ in range(n):
        db.execute("insert into orders values ('confirmed', randomblob(9000))")

def leave_unfinished():
    "The small cache makes SQLite write these pages before the commit."
    db.execute("begin")
    db.execute("update orders set state = 'unfinished', note = randomblob(9000)")

def lose_locks(*names):
    for name in names:
        open(name).close()

def churn(reconnects=False, pause=0.02):
    "Each transaction changes all rows alike."
    while True:
        db.execute("update orders set state = ?, note = randomblob(9000)", [time.time()])
        if reconnects:
            db.close()
            time.sleep(pause)
            connect()
        time.sleep(pause)

for line in sys.stdin:
    exec(line)
    print("done", flush=True)
"""
WAL = "connect('journal_mode = wal'); order(20)"
ROLLBACK = "connect(); order(20)"
CRASH = "; os._exit(0)"

# What the job has done, and the files that it has then. Each has confirmed 20 orders.
CRASHED = {
    "hot-journal": (f"{ROLLBACK}; leave_unfinished()", "db db-journal"),
    "hot-journal-without-sync": ("connect('synchronous = off'); order(20); leave_unfinished()", "db db-journal"),
    "log": (f"{WAL}; leave_unfinished()", "db db-shm db-wal"),
    "log-without-index": (f"{WAL}; os.unlink('db-shm')", "db db-wal"),
}
RUNNING = {
    "log-in-use": (f"{WAL}; leave_unfinished()", "db db-shm db-wal"),
    "empty-log": (f"{WAL}; db.execute('pragma wal_checkpoint(truncate)')", "db db-shm db-wal"),
    # A new connection opens no log before its first statement.
    "no-log": (f"{WAL}; db.close(); db = sqlite3.connect('db', isolation_level=None)", "db"),
    "log-without-database-lock": (f"{WAL}; lose_locks('db')", "db db-shm db-wal"),
    "log-without-any-lock": (f"{WAL}; lose_locks('db', 'db-shm')", "db db-shm db-wal"),
    "exclusive-log-without-lock": ("connect('locking_mode = exclusive', 'journal_mode = wal'); order(20); "
                                   "lose_locks('db')", "db db-wal"),
    "journal-without-lock": (f"{ROLLBACK}; leave_unfinished(); lose_locks('db')", "db db-journal"),
    "persistent-journal": ("connect('journal_mode = persist'); order(20)", "db db-journal"),
}


def query(path: Path, sql: str) -> list[tuple[object, ...]]:
    with contextlib.closing(sqlite3.connect(path)) as db:
        return db.execute(sql).fetchall()


class SqliteCase(unittest.TestCase):
    volume: Path
    copy: Path

    def start_job(self, name: str, line: str) -> subprocess.Popen[str]:
        (self.volume / name).mkdir()
        job = self.enterContext(subprocess.Popen([sys.executable, "-c", PROGRAM], cwd=self.volume / name, text=True,
                                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=1))
        self.addCleanup(job.kill)
        self.tell(job, line)
        return job

    def tell(self, job: subprocess.Popen[str], line: str) -> str:
        """Returns the job's next line of output, or nothing if it has exited."""
        assert job.stdin and job.stdout
        job.stdin.write(line + "\n")
        return job.stdout.readline()

    def assert_rows(self, name: str, n: int) -> None:
        self.assertEqual(query(self.copy / name / "db", "pragma integrity_check"), [("ok",)])
        self.assertEqual(query(self.copy / name / "db", "select state, count(*) from orders group by 1"),
                         [("confirmed", n)])


class SqliteTest(SqliteCase, TransferCase):
    def setUp(self) -> None:
        self.prepare(agents=1).start()
        self.aurora("job run @db", service(size=200))
        self.volume, self.copy = self.files("db"), Path(self.c.dir, "copy")

    def export(self) -> None:
        self.aurora("volume export --live @db/0 db.tar")
        self.unpack()

    def unpack(self) -> None:
        subprocess.run("rm -rf copy; mkdir copy; tar -xf db.tar -C copy", shell=True, cwd=self.c.dir, check=True)

    def assert_orders(self, name: str, n: int) -> None:
        self.assertEqual(os.listdir(self.copy / name), ["db"])
        self.assert_rows(name, n)

    def assert_one_moment(self, name: str) -> None:
        self.assertEqual(query(self.copy / name / "db", "pragma integrity_check"), [("ok",)])
        self.assertEqual(query(self.copy / name / "db", "select count(distinct state) from orders"), [(1,)])

    def test_a_copy_has_each_commit_and_changes_nothing(self) -> None:
        for name, (line, _) in CRASHED.items():
            self.start_job(name, line + CRASH).wait()
        jobs = {name: self.start_job(name, line) for name, (line, _) in RUNNING.items()}

        # A file counts as idle if its time is two seconds from the clock's. The export begins in between.
        os.utime(self.volume / "no-log/db", (0, time.time() + 1.5))
        before = {name: tree(self.volume / name) for name in CRASHED | RUNNING}
        self.assertEqual({name: " ".join(sorted(files)) for name, files in before.items()},
                         {name: files for name, (_, files) in (CRASHED | RUNNING).items()})

        self.export()
        for name, files in before.items():
            with self.subTest(name):
                self.assertEqual(tree(self.volume / name), files)
                self.assert_orders(name, 20)

        for job in jobs.values():
            self.assertEqual(self.tell(job, "db.rollback(); order(10)"), "done\n")
        self.export()
        for name in jobs:
            with self.subTest(name, copy=2):
                self.assert_orders(name, 30)

    @extended
    def test_a_crash_in_a_transaction_over_two_databases_is_rolled_back(self) -> None:
        self.start_job("site", f"{ROLLBACK}; leave_unfinished(){CRASH}").wait()

        # The last record of such a journal names the super-journal, by its path in the container.
        journal, name = self.volume / "site/db-journal", b"/data/site/db-mj0123459AB"
        magic, lock_page = journal.read_bytes()[:8], 0x40000000 // 4096 + 1
        with journal.open("ab") as f:
            f.write(lock_page.to_bytes(4) + name + len(name).to_bytes(4) + sum(name).to_bytes(4) + magic)
        before = tree(self.volume / "site")

        self.export()
        self.assertEqual(tree(self.volume / "site"), before)
        self.assert_orders("site", 20)

    @extended
    def test_a_copy_is_of_one_moment_while_the_job_writes(self) -> None:
        writers = {
            "connection-for-each-request": f"{WAL}; order(200); print(flush=True); churn(reconnects=True)",
            "log-without-any-lock": f"{WAL}; order(200); lose_locks('db', 'db-shm'); print(flush=True); churn()",
            "journal-without-sync": "connect('synchronous = off', 'journal_mode = truncate'); order(200); "
                                    "print(flush=True); churn()",
        }
        jobs = [self.start_job(name, line) for name, line in writers.items()]
        for _ in range(int(os.environ.get("EXPORTS", "5"))):
            self.export()
            for name in writers:
                with self.subTest(name):
                    self.assert_one_moment(name)
        self.assertEqual([job.poll() for job in jobs], [None] * len(jobs))

    @extended
    def test_a_writer_that_never_takes_a_lock_causes_no_torn_copy(self) -> None:
        self.start_job("site", "connect('locking_mode = exclusive', 'synchronous = off'); order(2000); "
                               "lose_locks('db'); print(flush=True); churn(pause=0)")
        output = self.aurora("volume export --live @db/0 db.tar", status=None)

        # The copy succeeds only if the writer happens to get no CPU meanwhile.
        if "./site/db: it keeps changing" not in output:
            self.unpack()
            self.assert_one_moment("site")


class Archive(io.BytesIO):
    """Calls a function when its first piece arrives."""

    def __init__(self, on_first_piece: Callable[[], object]) -> None:
        super().__init__()
        self.on_first_piece = on_first_piece

    def write(self, piece: Any) -> int:
        if not self.tell():
            self.on_first_piece()
        return super().write(piece)


@unittest.skipIf(os.geteuid(), "it needs root")
class BackupTest(SqliteCase):
    """The sender of a backup, on a small disk."""

    def setUp(self) -> None:
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.volume, self.copy = top / "volume", top / "copy"
        self.volume.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=40M", "tmpfs", self.volume], check=True)
        self.addCleanup(subprocess.run, ["umount", self.volume], check=True)
        (self.volume / "upload").write_text("cat")

    def fill_disk(self) -> None:
        disk = os.statvfs(self.volume)
        filler = self.enterContext(tempfile.TemporaryFile(dir=self.volume))
        os.posix_fallocate(filler.fileno(), 0, disk.f_bavail * disk.f_frsize - (100 << 10))

    def back_up(self, meanwhile: Callable[[], object] = lambda: None) -> str:
        """Restores the copy, and returns what it lacks."""
        archive = Archive(meanwhile)
        outcome = VolumeProgram(switches=("LIVE", "BACKUP")).run(self.volume, archive)
        self.assertEqual(outcome.error, "")
        lacks = outcome.warning.partition("\naurora-lacks: ")[2]

        restore = VolumeProgram(switches=()).fill(self.copy, archive.getvalue())
        self.assertEqual((restore.error, restore.warning), ("", lacks and f"the copy lacks {lacks}"))
        self.assertEqual((self.copy / "upload").read_text(), "cat")
        return lacks

    def test_a_database_that_does_not_change_needs_no_room(self) -> None:
        for name, (line, _) in CRASHED.items():
            self.start_job(name, line + CRASH).wait()
        for name, (line, _) in RUNNING.items():
            self.start_job(name, line)
        self.start_job("idle", f"{ROLLBACK}; os.utime('db', (0, 0))")
        self.fill_disk()
        before = tree(self.volume)

        self.assertEqual(self.back_up(), "")
        self.assertEqual(tree(self.volume), before)
        for name in *CRASHED, *RUNNING, "idle":
            with self.subTest(name):
                self.assert_rows(name, 20)

    def test_a_large_database_that_changes_costs_only_itself_and_delays_no_writer(self) -> None:
        job = self.start_job("site", "connect('synchronous = off'); order(2000)")
        self.fill_disk()
        lacks = self.back_up(lambda: self.tell(job, "db.execute('delete from orders where rowid = 2000')"))
        self.assertRegex(lacks, r"^./site/db \(it is being written, and .* too little free space for a second copy\)$")
        self.assertEqual((self.copy / "site/db").stat().st_size, 0)
        self.assertEqual(query(self.volume / "site/db", "select count(*) from orders"), [(1999,)])

    @extended
    def test_locked_databases_cost_only_themselves_and_one_minute(self) -> None:
        for name in "abc":
            self.start_job(name, "connect('locking_mode = exclusive'); order(1)")
        self.start_job("site", WAL)
        began = time.monotonic()
        self.assertEqual(sorted(self.back_up().split("; ")), [f"./{name}/db (database is locked)" for name in "abc"])
        self.assertLess(time.monotonic() - began, 150)
        self.assertEqual(os.listdir(self.copy / "a"), [])
        self.assert_rows("site", 20)


if __name__ == "__main__":
    unittest.main()
