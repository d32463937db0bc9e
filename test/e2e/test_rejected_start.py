"""A start that is rejected changes no byte of the log directory, however often the supervisor retries it."""
import random
import re
import shutil
import struct
import unittest
import zlib

from cluster import Cluster
from replicas import directory, fingerprint, flip, log_tool, rejected_start, set_flags, write, written
from tiers import extended, quick

TIER = "full"


class RejectedStart(unittest.TestCase):
    def crash(self, **cluster):
        """Leaves a killed scheduler with some writes in data.mdb and some only in the journal."""
        c = self.enterContext(Cluster(simulate=True, **cluster))
        self.s = c.scheduler
        self.data, self.journal = directory(self.s) / "data.mdb", directory(self.s) / "journal"
        self.roles = write(self.s, "stored", 5)
        self.s.stop()
        self.s.start()
        c.leader()
        self.roles |= write(self.s, "recent", 5)
        self.s.kill9()

    def assert_rejected(self, message, starts=3):
        before = fingerprint(self.s)
        for _ in range(starts):
            self.assertIn(message, rejected_start(self.s))
            self.assertEqual(fingerprint(self.s), before)

    @quick
    def test_corrupt_journal(self):
        self.crash()
        intact = self.journal.read_bytes()
        flip(self.journal, b"recent2")
        self.assert_rejected("its journal is corrupt")
        self.journal.write_bytes(intact)
        self.s.start()
        self.assertEqual(written(self.s), self.roles)

    def test_overwritten_or_replaced_journal(self):
        self.crash()
        foreign = self.journal.read_bytes()
        self.crash()
        intact = self.journal.read_bytes()
        size, cut = len(intact), intact.index(b"recent3") // 4096 * 4096
        journals = {"zeros": bytes(size), "random": random.Random(1).randbytes(size), "foreign": foreign,
                    "half": bytes(size // 2) + intact[size // 2:], "tail": intact[:cut] + bytes(size - cut)}
        for name, journal in journals.items():
            with self.subTest(name):
                self.journal.write_bytes(journal)
                with self.assertRaisesRegex(AssertionError, "its journal is corrupt"):
                    log_tool(self.s, "verify")
                self.assert_rejected("its journal is corrupt", starts=2)
        self.journal.write_bytes(intact)
        self.s.start()
        self.assertEqual(written(self.s), self.roles)

    def test_corrupt_record(self):
        self.crash()
        flip(self.data, b"stored2")
        self.assert_rejected("the record of position")

    def test_missing_data_file(self):
        self.crash()
        self.data.unlink()
        self.assert_rejected("data.mdb is missing")

    def test_corrupt_metadata(self):
        self.crash()
        intact = self.data.read_bytes()
        for key in (b"meta", b"records", b"format", b"journal", b"replica", b"seal"):
            for offset in (0,) if key in (b"meta", b"records") else (0, len(key), len(key) + 1, len(key) + 7):
                with self.subTest(key=key, offset=offset):
                    self.data.write_bytes(intact)
                    flip(self.data, key, offset)
                    self.assert_rejected("metadata in data.mdb is corrupt", starts=1)

    def change_seals(self, offset, value):
        data = bytearray(self.data.read_bytes())
        for at in [m.end() for m in re.finditer(b"seal", data)]:
            struct.pack_into("=I", data, at + offset, value)
            struct.pack_into("=I", data, at, zlib.crc32(data[at + 4:at + 24]))
        self.data.write_bytes(data)

    def test_corrupt_generation_after_a_rollback(self):
        self.crash()
        self.change_seals(8, 0)  # as if a release without seals had written since
        self.change_seals(16, 0)
        self.assertEqual(log_tool(self.s, "verify")["format"], 2)
        flip(self.data, b"journal", 8)
        self.assert_rejected("lacks writes that it counts as stored")

    def test_newer_format(self):
        self.crash()
        self.assertEqual(log_tool(self.s, "verify")["format"], 3)
        self.change_seals(4, 4)
        self.assert_rejected("newer release (format 4;")
        self.data.write_bytes(self.data.read_bytes().replace(b"scheduler log 1", b"scheduler log 7"))
        self.assert_rejected("newer release (format 7;")

    def test_a_dropped_tail_is_reported_and_not_rejected(self):
        self.crash()
        data, journal = self.data.read_bytes(), self.journal.read_bytes()
        last = max(range(0, len(journal), 4096), key=lambda at: struct.unpack_from("=8xQI", journal, at))
        for n, offset in enumerate((0, 4, 8, 16, 20, 60), 1):  # each field of the header, and the batch
            self.data.write_bytes(data)
            self.journal.write_bytes(journal)
            flip(self.journal, journal[last:last + 24], offset)
            self.s.start()
            self.assertEqual(self.s.var("log_replica_faults_torn"), 1)
            self.assertLessEqual(self.roles - written(self.s), {"recent4"})
            self.s.stop()
            self.assertEqual(self.s.log.count("log-journal-tail-dropped"), n)

    def test_entry_that_cannot_be_replayed(self):
        self.crash()
        data = bytearray(self.data.read_bytes())
        entry = data.rindex(b"\x0c\x00\x02\x0f\x00\x01", 0, data.index(b"stored2"))
        record = entry - 32
        size, position = struct.unpack_from("=I4x8s", data, record - 16)
        data[entry + 2] = 99  # a field that LogEntry does not have, under a valid checksum
        struct.pack_into("=I", data, record, zlib.crc32(position + data[record + 4:record + size]))
        self.data.write_bytes(data)
        self.assert_rejected("an entry has an unknown type")

    @extended
    def test_rejected_by_quorum_size_or_by_the_group(self):
        self.crash(zk=True, session_ms=4000)
        set_flags(self.s, native_log_quorum_size=2)
        self.assert_rejected("belongs to a log with quorum size 1")

        with Cluster(simulate=True) as other:
            other.scheduler.stop()
            shutil.copytree(directory(other.scheduler), directory(self.s), dirs_exist_ok=True)
        set_flags(self.s, native_log_quorum_size=1)
        self.assert_rejected("initialised separately")


if __name__ == "__main__":
    unittest.main()
