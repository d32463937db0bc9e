"""Corrupt records are found and repaired one by one, and an unreadable sector is reported as corruption."""
import mmap
import os
import shutil
import subprocess
import unittest

from cluster import Cluster, wait_until
from replicas import DEADLINE_S, directory, flip, log_tool, rejected_start, set_flags, write, written
from tiers import extended, quick

TIER = "full"

# Makes the page at $BAD_OFFSET of the inode $BAD_INODE unreadable: reads fail, and a mapping raises SIGBUS.
BAD_SECTOR = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
static long bad_offset(int fd, long at, size_t n)
{
    struct stat s;
    if (fd < 0 || fstat(fd, &s) || s.st_ino != strtoul(getenv("BAD_INODE"), 0, 10)) return -1;
    long bad = atol(getenv("BAD_OFFSET"));
    return at <= bad && bad < at + (long)n ? bad - at : -1;
}
void *mmap(void *address, size_t n, int protection, int flags, int fd, off_t at)
{
    __typeof__(mmap) *real = dlsym(RTLD_NEXT, "mmap");
    char *p = real(address, n, protection, flags, fd, at);
    long bad = bad_offset(fd, at, n);
    if (bad >= 0) real(p + bad, 1, PROT_READ, MAP_SHARED | MAP_FIXED, memfd_create("empty", 0), 0);
    return p;
}
ssize_t pread(int fd, void *out, size_t n, off_t at)
{
    if (bad_offset(fd, at, n) < 0) return ((__typeof__(pread) *)dlsym(RTLD_NEXT, "pread"))(fd, out, n, at);
    errno = EIO;
    return -1;
}
"""


def make_unreadable(s, name, offset):
    library = f"{directory(s)}.bad-sector.so"
    if not os.path.exists(library):
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library], input=BAD_SECTOR, text=True, check=True)
    s.env.update(LD_PRELOAD=library, ASAN_OPTIONS="verify_asan_link_order=0",
                 BAD_INODE=str((directory(s) / name).stat().st_ino), BAD_OFFSET=str(offset - offset % mmap.PAGESIZE))


def flip_while_running(s, marker):
    with open(directory(s) / "data.mdb", "r+b") as f, mmap.mmap(f.fileno(), 0) as data:
        assert data.find(marker, 0) >= 0
        while (at := data.find(marker, 0)) >= 0:
            data[at] ^= 1


def restart(*schedulers):
    """A clean stop moves all records from the journal to data.mdb."""
    for s in schedulers:
        s.stop()
    for s in schedulers:
        s.start(active=False)


def wait_repaired(s, n):
    wait_until(lambda: s.var("log_records_repaired") == n, DEADLINE_S, pause=0.2, what=f"{s.name} is repaired")


class Group(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(simulate=True, schedulers=3, session_ms=4000))
        self.all = self.c.schedulers
        self.roles = write(self.c.leader(), "role", 9)
        self.c.wait_votes()
        self.c.wait_in_step()

    def assert_sound(self, *schedulers):
        for s in schedulers:
            self.assertEqual(log_tool(s, "verify")["summary"], "sound")
            self.assertFalse((directory(s) / "corrupt").exists())

    @extended
    def test_every_running_replica_finds_and_repairs_a_record_before_a_disk_is_replaced(self):
        restart(*self.all)
        leader = self.c.leader()
        kept, replaced = self.c.followers()
        self.c.wait_in_step()
        for i, s in enumerate(self.all):
            flip_while_running(s, b"role%d" % i)
        for s in self.all:
            wait_repaired(s, 1)
            self.assertRegex(s.log, r"(?s)log-record-corrupt .*log-record-repaired .* by=peer")
            metrics = s.get("/metrics")
            self.assertIn(b'aurora_log_replica_faults_total{kind="record"} 1\n', metrics)
            self.assertIn(b"aurora_log_records_corrupt 0\n", metrics)

        replaced.stop()
        shutil.rmtree(directory(replaced))
        replaced.start(active=False)
        self.c.wait_votes()
        self.assertIs(self.c.leader(), leader)
        self.assertEqual(written(leader), self.roles)
        self.c.wait_in_step()
        kept.stop()
        leader.stop()
        self.assert_sound(kept, leader)

    def test_two_replicas_repair_each_other_at_their_start_while_the_third_is_down(self):
        for s in self.all:
            s.stop()
        a, b, _ = self.all
        flip(directory(a) / "data.mdb", b"role1")
        flip(directory(a) / "data.mdb", b"role2")
        flip(directory(b) / "data.mdb", b"role5")
        a.start(active=False)
        wait_until(lambda: a.var("log_records_corrupt") == 2, DEADLINE_S)
        a.kill9()
        a.start(active=False)
        b.start(active=False)
        self.assertEqual(written(self.c.leader()), self.roles)
        wait_repaired(a, 2)
        wait_repaired(b, 1)
        self.c.stop_in_step()
        self.assert_sound(a, b)

    @extended
    def test_a_replica_whose_file_becomes_unreadable_exits_and_recovers(self):
        s = self.c.followers()[0]
        for writes in 1, 0:  # met by the first write, then by scrubbing
            restart(s)
            self.c.wait_votes()
            self.c.wait_in_step()
            before = len(s.log)
            os.truncate(directory(s) / "data.mdb", 2 * mmap.PAGESIZE)  # an access beyond the end raises SIGBUS
            write(self.c.leader(), "later", writes)
            self.assertEqual(s.popen.wait(DEADLINE_S), 1)
            self.assertIn("unreadable sector", s.log[before:])
            s.start(active=False)
            self.c.wait_votes()

    @extended
    def test_a_replica_with_an_unreadable_sector_recovers(self):
        s = self.c.followers()[0]
        s.stop()
        make_unreadable(s, "data.mdb", (directory(s) / "data.mdb").read_bytes().rindex(b"role8"))
        s.start(active=False)
        self.assertRegex(s.log, "log-replica-corrupt .*unreadable sector")
        self.c.wait_votes()
        self.c.wait_in_step()


class Single(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(simulate=True))
        self.s = self.c.scheduler
        self.roles = write(self.s, "role", 5)

    @quick
    def test_a_snapshot_replaces_a_corrupt_record(self):
        restart(self.s)
        self.c.leader()
        flip_while_running(self.s, b"role2")
        wait_repaired(self.s, 1)
        self.assertIn("by=snapshot", self.s.log)
        self.roles |= write(self.s, "later", 1)
        self.s.kill9()  # the corrupt record is truncated, but still in the file
        self.s.start()
        self.assertEqual(written(self.c.leader()), self.roles)

    def test_an_unreadable_sector_is_named_at_every_start(self):
        write(self.s, "a" * 200, 100)
        self.assertEqual(self.s.rpc("snapshot")["responseCode"], "OK")
        write(self.s, "last", 1)
        self.s.stop()
        data = (directory(self.s) / "data.mdb").read_bytes()
        for name, offset in ("data.mdb", 0), ("data.mdb", data.rindex(b"last0")), ("journal", 0), ("journal", 5 << 20):
            make_unreadable(self.s, name, offset)
            self.assertRegex(rejected_start(self.s), "is corrupt .*unreadable sector")

    def test_the_parents_of_the_directory_are_created(self):
        self.s.stop()
        home = directory(self.s).parent
        (home / "file").touch()
        set_flags(self.s, native_log_file_path=home / "file/scheduler/db")
        self.assertIn("cannot create its parent: Not a directory", rejected_start(self.s))
        set_flags(self.s, native_log_file_path=f"{home}/var//lib/scheduler/db/")
        self.s.start()
        self.assertEqual(write(self.c.leader(), "new", 1), written(self.s))
        self.assertEqual(directory(self.s).stat().st_mode & 0o007, 0)


if __name__ == "__main__":
    unittest.main()
