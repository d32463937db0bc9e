"""The digest with which the sender of a backup proves that a directory has not changed."""
import io
import mmap
import os
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path

from volume_program import VolumeProgram


class ListingTest(unittest.TestCase):
    def setUp(self) -> None:
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))  # tmpfs writes no page back
        (self.top / "a/cache").mkdir(parents=True)
        self.file = self.top / "a/photo"
        self.file.write_text("cat")
        self.digest = "0"
        self.assertTrue(self.is_copied())

    def is_copied(self) -> bool:
        archive = io.BytesIO()
        outcome = VolumeProgram(switches=("LIVE", "BACKUP")).run(self.top, archive, LISTING=self.digest,
                                                                 EXCLUDE="a/cache\n")
        self.assertEqual(outcome.error, "")
        self.digest = outcome.warning.split("\naurora-listing: ")[1]
        return bool(archive.getvalue())

    def overwrite_with_the_same_size_and_time(self) -> None:
        before = self.file.stat()
        self.file.write_text("dog")
        os.utime(self.file, ns=(before.st_atime_ns, before.st_mtime_ns))

    def test_each_change_causes_one_copy(self) -> None:
        changes: dict[str, Callable[[], object]] = {
            "content": self.overwrite_with_the_same_size_and_time,
            "mode": lambda: self.file.chmod(0o600),
            "mode of the top": lambda: self.top.chmod(0o750),
            "empty directory": (self.top / "new").mkdir,
            "name": lambda: (self.top / "new").rename(self.top / "old"),
            "link": lambda: (self.top / "link").symlink_to("nowhere"),
            "removal": (self.top / "link").unlink,
        }
        for name, change in changes.items():
            with self.subTest(name):
                change()
                self.assertEqual([self.is_copied(), self.is_copied()], [True, False])

    def test_neither_a_reader_nor_an_excluded_path_causes_one(self) -> None:
        self.file.read_text()
        (self.top / "a/cache/thumbnail").write_text("small cat")
        self.assertFalse(self.is_copied())

    def test_a_second_write_to_a_mapped_page_causes_one(self) -> None:
        with self.file.open("r+b") as f, mmap.mmap(f.fileno(), 0) as memory:
            for content in b"dog", b"fox":
                memory[:] = content
                self.assertTrue(self.is_copied())


if __name__ == "__main__":
    unittest.main()
