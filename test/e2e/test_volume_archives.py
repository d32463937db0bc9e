"""What aurora-volume keeps, reports and rejects, without a cluster."""
import io
import json
import os
import shutil
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

import releases
import test_volume_transfers
from command_line import run_aurora
from tiers import extended
from transfers import archive, tree
from volume_program import BUILD, VolumeProgram

TIER = "ci"

PROGRAM = VolumeProgram()
EXPORTER = VolumeProgram(switches=())


def shell(script, directory):
    return subprocess.check_output(["sh", "-ec", script], cwd=directory)


def everything(top):
    """With the top directory, and the attributes and ACLs of all entries."""
    found, st = tree(top), top.stat()
    found["."] = [st.st_mode, st.st_uid, st.st_gid, st.st_mtime_ns]
    for name, facts in found.items():
        facts.append({key: os.getxattr(top / name, key) for key in os.listxattr(top / name, follow_symlinks=False)})
    return found


def fill(top):
    test_volume_transfers.fill(top)
    surrogates = top / os.fsdecode(b"\xed\xa0\xbd\xed\xb8\x80")
    surrogates.write_text("CESU-8")
    os.link(surrogates, top / "sub/same")
    for path in (top, top / "sub", top / "nothing"):
        for name, value in (("a b", b"1\n2"), ("a%20b", b"%"), ("x=y", b""), ("gr\u00f6\u00dfe", b"\0")):
            os.setxattr(path, f"user.{name}", value)
    # What is older than a default ACL has not inherited it.
    shell("setfacl -m u:www-data:rwx,g:78:r,d:u:79:rx . sub; setfacl -m u:80:rw,m::r fifo hard; mkdir sub/later; "
          "touch sub/later/file; chmod 555 sub/later; chmod 440 nothing; chown 1234:4321 .", top)


@unittest.skipIf(os.geteuid(), "it needs root")
class ArchiveCase(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.source, self.copy = self.dir / "source", self.dir / "copy"
        self.source.mkdir()

    def load(self, data, program=PROGRAM):
        shutil.rmtree(self.copy, ignore_errors=True)
        return program.fill(self.copy, data)

    def assert_moves(self, source, copy):
        data, sent = PROGRAM.pack(source)
        self.assertEqual((PROGRAM.fill(copy, data), sent.warning), (sent, ""))
        self.assertEqual(everything(copy), everything(source))


class ArchivesTest(ArchiveCase):
    def verify(self, data, status=0):
        return run_aurora("volume", "verify", "--json", "-", env={}, input=data, text=False, status=status).stdout

    def test_all_metadata_survives(self):
        fill(self.source)
        self.assert_moves(self.source, self.copy)

    def test_an_export_restores_the_same_as_a_move(self):
        fill(self.source)
        shell("find . -type d -execdir touch -d @5 {} +", self.source)
        self.assertEqual(self.load(EXPORTER.pack(self.source)[0]), PROGRAM.pack(self.source)[1])
        self.assertEqual(everything(self.copy), everything(self.source))

    def test_files_come_first_in_the_order_of_their_age(self):
        shell("mkdir a b; touch a/edited b/old; sleep 0.02; touch -d @1 a/upload; sleep 0.02; echo >a/edited",
              self.source)
        with tarfile.open(fileobj=io.BytesIO(EXPORTER.pack(self.source)[0])) as tar:
            self.assertEqual(tar.getnames()[:3], ["./b/old", "./a/upload", "./a/edited"])

    def test_gnu_tar_restores_the_times_and_modes_of_directories(self):
        shell("mkdir -p a/c b; touch a/1 b/2 a/c/3; ln -s /etc a/link; touch -d @5 a a/c b; chmod 750 a a/c b",
              self.source)
        self.copy.mkdir()
        subprocess.run(["tar", "-xpC", self.copy], input=EXPORTER.pack(self.source)[0], check=True)
        found = [(self.copy / name).stat() for name in ("a", "a/c", "b")]
        self.assertEqual([(st.st_mtime, st.st_mode & 0o777) for st in found], [(5, 0o750)] * 3)

    def test_a_live_export_has_what_is_renamed_before_or_after_its_turn(self):
        shell("""mkdir -m 710 a b early; echo 0 >early/w; head -c 30M /dev/urandom >large; echo 1 >a/x; echo 2 >b/y
                 touch -d tomorrow a/x b/y""", self.source)
        source = self.source

        class Renamer(io.BytesIO):
            def write(self, data):
                if not self.tell():
                    shell("mv a c; mv b/y b/z; mv early late; touch early", source)
                return super().write(data)

        data = Renamer()
        self.assertEqual(VolumeProgram(switches=("LIVE",)).run(source, data).error, "")
        self.assertEqual(self.load(data.getvalue()).error, "")
        self.assertEqual([(self.copy / name).read_text() for name in ("late/w", "c/x", "b/z")], ["0\n", "1\n", "2\n"])
        self.assertEqual((self.copy / "early").stat().st_mode, 0o40710)

    def test_a_damaged_export_is_rejected(self):
        for directory in (self.source, self.source / ("d" * 200)):
            directory.mkdir(exist_ok=True)
            self.assertFalse(json.loads(self.verify(PROGRAM.pack(self.source)[0]))["hasFiles"])
        (self.source / "table").write_bytes(b"rows" * 9999)
        good, _ = PROGRAM.pack(self.source)
        self.assertEqual(json.loads(self.verify(good)), {"bytes": len(good), "hasFiles": True})
        self.assertEqual(self.load(good + bytes(3_000_001)).error, "")

        zeroed = (good[:n].ljust(len(good), b"\0") for n in (20000, -1536))
        for bad in (good.replace(b"rows", b"rowS", 1), good[:-512], *zeroed):
            self.assertRegex(self.load(bad).error, "checksum differs|truncated|corrupt")
            self.verify(bad, status=4)

        nested = archive(("db.tar", good))
        self.verify(nested, status=6)
        self.assertEqual(self.load(nested).error, "")

    @extended
    def test_other_programs_ignore_the_checksum(self):
        (self.source / "file").write_text("text")
        data, _ = PROGRAM.pack(self.source)
        for program in (["tar"], ["busybox", "tar"]):
            done = subprocess.run([*program, "-tf", "-"], input=data, capture_output=True, check=True)
            self.assertEqual((done.stdout, done.stderr), (b"./file\n./\n", b""))
        with tarfile.open(fileobj=io.BytesIO(data)) as tar:
            self.assertEqual([(e.name, e.linkname) for e in tar], [("./file", ""), (".", "")])

    @extended
    def test_archives_without_a_checksum(self):
        for i in range(20):
            (self.source / str(i)).write_bytes(b"x" * 70_000)
        for program in ("busybox tar", *(f"tar -b {n}" for n in (1, 7, 20, 126, 1000, 2048, 8192))):
            outcome = self.load(shell(f"{program} -cf - .", self.source))
            self.assertEqual((outcome.error, outcome.warning, len(tree(self.copy))), ("", "", 20), program)

        good = shell("tar -cf - .", self.source)
        for kept in (512, 4096, 512 + 70_656 * 19, len(good) // 2, len(good) - 90_000):
            self.assertIn("only zeros", self.load(good[:kept].ljust(len(good), b"\0")).error)
        self.assertIn("may be damaged", self.load(good[:-30_000].ljust(len(good), b"\0")).warning)

    @extended
    def test_acls_of_gnu_tar(self):
        fill(self.source)
        # An incremental archive has all directories first.
        for options, warning in (("--xattrs", "^$"), ("--xattrs -g ../list", "^$"),
                                 ("--xattrs --xattrs-include=user.*", "ids of the agent's accounts: 2")):
            outcome = self.load(shell(f"tar -S --acls {options} -cf - .", self.source))
            self.assertRegex(outcome.error + outcome.warning, warning)
            self.assertEqual(everything(self.copy), everything(self.source))

        acl = "user::rw-,user:stranger:rw-,user:77:r--,group::r--,mask::rw-,other::---"
        headers = {"SCHILY.acl.access": acl, "SCHILY.xattr.trusted.a": "1", "SCHILY.xattr.user.100%41": "1"}
        self.assertRegex(self.load(archive(("file", {"pax_headers": headers}))).warning,
                         'outside "user." dropped: 1; entries of ACLs dropped.*: 1; first at file')
        self.assertIn(b"user::rw-\nuser:77:r--\ngroup", shell("getfacl -n file", self.copy))
        self.assertIn("user.100%41", os.listxattr(self.copy / "file"))

    @extended
    def test_a_docker_user_can_write_whoever_owns_the_archive(self):
        self.dir.chmod(0o755)
        data = archive((".", {"type": tarfile.DIRTYPE, "mode": 0o700, "uid": 5, "gid": 6}))
        for opener in ("setfacl -m g:64997:rwx copy", "chgrp 64997 copy; chmod 770 copy"):
            shell(f"rm -rf copy; mkdir copy; {opener}", self.dir)
            self.assertEqual(VolumeProgram(switches=("DOCKER",)).fill(self.copy, data).error, "")
            self.assertEqual((self.copy.stat().st_uid, self.copy.stat().st_gid), (5, 6))
            subprocess.run(["touch", self.copy / "file"], user=999, group=999, extra_groups=[64997], check=True)

    @extended
    def test_read_only_files_without_root(self):
        shutil.copy(f"{BUILD}/aurora-volume", self.dir)
        shell("mkdir copy source/d; seq 99999 >source/d/f; setfattr -n user.a -v b source/d source/d/f; "
              "chmod -R a-w source/d; chown -R 999:999 .", self.dir)
        program = VolumeProgram(str(self.dir), user=999)
        data, sent = program.pack(self.source)
        self.assertEqual((program.fill(self.copy, data), everything(self.copy)), (sent, everything(self.source)))

    @extended
    def test_a_sparse_file_of_more_than_8_gb(self):
        shell("truncate -s 9G file; echo end >>file; truncate -s 10G file", self.source)
        data, sent = PROGRAM.pack(self.source)
        subprocess.run(["tar", "-xf", "-"], input=data, cwd=self.dir, check=True)
        self.assertEqual(self.load(data), sent)
        self.assertEqual(self.load(shell("tar -Scf - file", self.dir)), sent)

    @extended
    def test_a_path_that_is_too_long_is_named(self):
        self.addCleanup(shell, "rm -r source", self.dir)
        shell("mkdir -p " + ("d" * 200 + "/") * 21, self.source)
        self.assertIn("less than 4096 bytes", PROGRAM.run(self.source, io.BytesIO()).error)

    @extended
    def test_a_move_from_and_to_the_last_release(self):
        older = VolumeProgram(releases.build_release(releases.RELEASES[-1]))
        test_volume_transfers.fill(self.source)
        shell("setfacl -m g:64997:rwx . sub; touch -d @5 sub", self.source)
        for sender, receiver in ((PROGRAM, older), (older, PROGRAM)):
            data, sent = sender.pack(self.source)
            self.assertEqual((self.load(data, receiver), tree(self.copy)), (sent, tree(self.source)))
            self.assertEqual(self.copy.stat().st_mode, self.source.stat().st_mode)

    @extended
    def test_many_hard_links_and_directories_fit_in_24_mb(self):
        shell("mount -t tmpfs -o nr_inodes=0 tmpfs .", self.dir)
        self.addCleanup(shell, f"umount --lazy {self.dir}", "/")
        count, program = int(os.environ.get("ENTRIES", "100000")), VolumeProgram(heap_mb=24)
        for side in ("live", "snapshot"):
            (self.source / side).mkdir(parents=True)
        for i in range(count):
            os.mkdir(f"{self.source}/{i}")
            os.mknod(f"{self.source}/live/{i}")
            os.link(f"{self.source}/live/{i}", f"{self.source}/snapshot/{i}")

        self.copy.mkdir()
        with tempfile.TemporaryFile() as data:
            sent = program.run(self.source, data)
            data.seek(0)
            self.assertEqual((program.run(self.copy, data, FILL_MB="100"), sent.error), (sent, ""))
        live, snapshot = ({e.inode(): e.name for e in os.scandir(self.copy / side)} for side in ("live", "snapshot"))
        self.assertTrue(live == snapshot and len(live) == count)


if __name__ == "__main__":
    unittest.main()
