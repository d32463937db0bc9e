"""Trimming, transfers and measuring on ext4, XFS and btrfs."""
import os
import subprocess
import tempfile
import unittest
import uuid
from pathlib import Path

import test_volume_archives
from agent_directory import MB, Executor, allocated, append, trimmer
from cluster import wait_until
from test_volume_archives import PROGRAM, fill, shell
from tiers import extended
from transfers import DEADLINE_S, TransferCase, archive, service
from volume_program import BUILD

TIER = "ci"


@unittest.skipUnless(os.path.exists("/dev/loop-control"), "it needs loop devices")
class FileSystemCase(test_volume_archives.ArchiveCase):
    def mount(self, kind, options="loop"):
        directory = Path(tempfile.mkdtemp(dir=self.dir))
        with tempfile.NamedTemporaryFile() as image:
            image.truncate(4 << 30)
            subprocess.run([f"mkfs.{kind}", "-q", image.name], check=True, capture_output=True)
            subprocess.run(["mount", "-o", options, image.name, directory], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", directory], check=True)
        return directory

    def start_trimmer(self, work, *flags):
        """Returns its status file."""
        self.addCleanup(trimmer(BUILD, self.dir, work, f"--links_dir={work}/links", *flags).stop)
        status = work / "aurora-output.status"
        wait_until(lambda: status.exists() and status.read_text(), DEADLINE_S)
        return status


class Cases:
    def test_an_open_stream_stays_within_its_disk(self):
        work = self.mount(self.kind)
        Executor(work)  # the agent's directories are older than the trimmer
        status = self.start_trimmer(work)
        self.assertRegex(status.read_text(), r"^trimming[ \d]+\n")
        e = Executor(work).launch(disk_mb=24)
        with e.stdout.open("ab", 0) as stream:
            for _ in range(40):
                stream.write(b"x" * MB)
                self.assertLess(allocated(e.stdout), 24 * MB)
                wait_until(lambda: allocated(e.stdout) <= 18 * MB, DEADLINE_S)

    @extended
    def test_old_output_frees_its_space(self):
        def free_bytes():
            shell("sync -f .", work)
            return os.statvfs(work).f_bavail * os.statvfs(work).f_frsize
        work = self.mount(self.kind)
        e = Executor(work).launch(disk_mb=100)
        written = append(e.stdout, 60).read_bytes()
        e.terminate()
        before = free_bytes()
        self.start_trimmer(work, "--terminated_output=1MB")
        wait_until(lambda: free_bytes() > before + 55 * MB, DEADLINE_S, 0.25)
        wait_until(lambda: allocated(e.stdout) < MB / 4, DEADLINE_S)
        kept = e.stdout.read_bytes()
        self.assertTrue(kept[:65536] == written[:65536] and kept[-65536:] == written[-65536:])

    @extended
    def test_a_copy_is_equal_and_takes_the_same_space(self):
        work = self.mount(self.kind)
        source, copy = (work / f"volumes/roles/a/{uuid.uuid4()}" for _ in range(2))
        source.mkdir(parents=True)
        with (source / "image").open("wb") as f:
            f.truncate(100 * MB)
            for i in range(4):
                os.pwrite(f.fileno(), b"x" * 5 * MB, i * 25 * MB)
        fill(source)
        self.assert_moves(source, copy)

        status = self.start_trimmer(work)
        wait_until(lambda: status.read_text().count("bytes") == 2, DEADLINE_S)
        for line in status.read_text().splitlines()[1:]:
            self.assertAlmostEqual(int(line.split()[1]), 20 * MB + 5_000_000, delta=MB)


class XfsTest(Cases, FileSystemCase):
    kind = "xfs"


@extended
class Ext4Test(Cases, FileSystemCase):
    kind = "ext4"

    def test_an_attribute_that_is_too_large_is_reported(self):
        data = archive(("file", {"pax_headers": {"SCHILY.xattr.user.a": "x" * 9000}}))
        self.assertIn("attributes dropped", PROGRAM.fill(self.mount(self.kind), data).warning)


@extended
class BtrfsTest(Cases, FileSystemCase):
    kind = "btrfs"

    def test_a_move_says_that_acls_are_dropped(self):
        fill(self.source)
        data, sent = PROGRAM.pack(self.source)
        received = PROGRAM.fill(self.mount(self.kind, "loop,noacl"), data)
        self.assertIn("ACLs dropped", received.warning)
        self.assertEqual(received.files_sum, sent.files_sum)


@extended
@unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "it sets the work directory of mesos-local")
class ClusterTest(FileSystemCase, TransferCase):
    def test_the_first_task_on_xfs_has_no_reserve(self):
        self.prepare(master_flags=[f"--work-dir={self.mount('xfs')}/new"]).start()
        self.aurora("job run @db", service("yes | head -c 9M; used=$(du -m stdout); echo $used; exec sleep 9999"))
        self.wait(lambda: "stdout" in self.aurora("task logs --tail=1 @db"), "its use")
        self.assertRegex(self.aurora("task logs --tail=1 @db"), r"\b(9|10) stdout")

    def test_check_names_a_file_system_without_acls(self):
        self.prepare(master_flags=[f"--work-dir={self.mount('btrfs', 'loop,noacl')}"]).start()
        self.aurora("job run @db", service())
        self.wait(lambda: "has no ACLs" in self.aurora("check", program="aurora_admin", status=None), "the notice")


if __name__ == "__main__":
    unittest.main()
