"""The shell code that unpacks archives, with the tools of a minimal Debian and with those of BusyBox."""
import bz2
import gzip
import io
import lzma
import shutil
import subprocess
import tarfile
import tempfile
import unittest
import zipfile
from pathlib import Path

from tree import ROOT

TIER = "ci"

SCRIPT = "".join(Path(ROOT, f"core/launch/scripts/{name}.sh").read_text() for name in ("read_zip", "extract"))
TOOLS = ("sh", "od", "tail", "head", "gzip", "tar", "tr", "mkdir", "cat", "rm", "ln", "chmod", "wc")
FILE, PROGRAM, LINK, DIRECTORY = 0o100644, 0o100755, 0o120777, 0o40755


def zipped(*entries, method=zipfile.ZIP_DEFLATED):
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as z:
        z.comment = b"note"
        for name, mode, content in entries:
            entry = zipfile.ZipInfo(name)
            entry.external_attr = mode << 16
            z.writestr(entry, content, method)
    return data.getvalue()


class Extract(unittest.TestCase):
    def extract(self, name, content, busybox=False):
        """The directory with the result, or None after a failure."""
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for directory in ("bin", "out"):
            (top / directory).mkdir()
        for tool in TOOLS:
            (top / "bin" / tool).symlink_to(shutil.which("busybox" if busybox else tool))
        (top / name).write_bytes(content)
        done = subprocess.run(["sh", "-c", f"{SCRIPT}\naurora_extract ../{name}"], cwd=top / "out", timeout=120,
                              env={"PATH": str(top / "bin")}, capture_output=True, check=False)
        self.assertEqual({path.name for path in top.iterdir()}, {"bin", "out", name})
        self.assertEqual(bool(done.returncode), bool(done.stderr), done)
        return None if done.returncode else top / "out"

    def test_a_zip_without_unzip(self):
        large = bytes(range(256)) * 300
        for method in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
            out = self.extract("a.zip", zipped(("lib/-é *", PROGRAM, large), ("link", LINK, "lib/-é *"),
                                               ("empty/", DIRECTORY, ""), ("a\\b", FILE, ""), method=method))
            self.assertEqual((out / "link").read_bytes(), large)
            self.assertEqual([(out / name).lstat().st_mode for name in ("lib/-é *", "link", "a/b")],
                             [PROGRAM, LINK, FILE])
            self.assertTrue((out / "empty").is_dir())

    def test_a_bad_zip_fails_and_writes_nothing_outside(self):
        stored, deflated = zipped(("a", FILE, "intact"), method=zipfile.ZIP_STORED), zipped(("a", FILE, "intact"))
        for content in (b"", stored[:30], stored.replace(b"intact", b"broken"), deflated[:33] + b"?" + deflated[34:],
                        zipped(("a", FILE, "x"), method=zipfile.ZIP_LZMA), zipped(("a/../../b", FILE, "")),
                        zipped(("up", LINK, ".."), ("up/b", FILE, "")), zipped(("a", LINK, "../b"), ("./a", FILE, ""))):
            self.assertIsNone(self.extract("a.zip", content), content)

    def test_the_content_tells_the_format(self):
        data = io.BytesIO()
        with tarfile.open(fileobj=data, mode="w") as tar:
            tar.addfile(tarfile.TarInfo("lib/file"))
        packed = [compress(data.getvalue()) for compress in (bytes, gzip.compress, bz2.compress, lzma.compress)]
        for content in (*packed, zipped(("lib/file", FILE, ""))):
            self.assertTrue((self.extract("a.tgz", content, busybox=True) / "lib/file").exists())


if __name__ == "__main__":
    unittest.main()
