"""Which files `make lint` treats as new."""
import contextlib
import pathlib
import runpy
import subprocess
import tempfile
import unittest

from tree import ROOT

new_files = runpy.run_path(f"{ROOT}/test/lint/lint.py")["new_files"]


def commit(script):
    subprocess.run(f"{script} && git add -A && git -c user.name=t -c user.email=t@t commit -qm change",
                   shell=True, check=True)


class NewFilesTest(unittest.TestCase):
    def test_moved_files_stay_old_and_added_ones_stay_new(self):
        with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
            commit("git init -q && seq 100 > old.c && echo kept > kept.c")
            commit("mv old.c moved.c && seq 200 300 > added.c")
            commit("echo rewritten > moved.c && mv added.c renamed.c && echo another > old.c")
            pathlib.Path("untracked.py").touch()
            self.assertEqual(new_files("HEAD~2"), ["old.c", "renamed.c", "untracked.py"])


if __name__ == "__main__":
    unittest.main()
