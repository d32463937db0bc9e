"""A start that is rejected changes no byte of the log directory, however often the supervisor retries it."""
import shutil
import struct
import unittest
import zlib

from cluster import Cluster
from replicas import directory, fingerprint, flip, rejected_start, set_flags, write, written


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

    def assert_rejected(self, message):
        before = fingerprint(self.s)
        for _ in range(3):
            self.assertIn(message, rejected_start(self.s))
            self.assertEqual(fingerprint(self.s), before)

    def test_corrupt_journal(self):
        self.crash()
        intact = self.journal.read_bytes()
        flip(self.journal, b"recent2")
        self.assert_rejected("its journal is damaged")
        self.journal.write_bytes(intact)
        self.s.start()
        self.assertEqual(written(self.s), self.roles)

    def test_corrupt_record(self):
        self.crash()
        flip(self.data, b"stored2")
        self.assert_rejected("the record of position")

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

    def test_rejected_by_quorum_size_or_by_the_group(self):
        self.crash(zk=True)
        set_flags(self.s, native_log_quorum_size=2)
        self.assert_rejected("belongs to a log with quorum size 1")

        with Cluster(simulate=True) as other:
            other.scheduler.stop()
            shutil.copytree(directory(other.scheduler), directory(self.s), dirs_exist_ok=True)
        set_flags(self.s, native_log_quorum_size=1)
        self.assert_rejected("initialised separately")


if __name__ == "__main__":
    unittest.main()
