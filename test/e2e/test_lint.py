"""Which files `make lint` treats as new, and which it skips."""
import contextlib
import io
import os
import pathlib
import runpy
import subprocess
import tempfile
import unittest
from unittest import mock

from tree import ROOT

lint = runpy.run_path(f"{ROOT}/test/lint/lint.py")
new_files = lint["new_files"]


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

    def test_only_unchanged_files_get_the_small_budget(self):
        with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
            commit("git init -q && touch kept.c changed.c edited.c")
            commit("echo 1 > changed.c && echo 2 > added.c")
            pathlib.Path("edited.c").write_text("3")
            analyzed = lint["unchanged_files"]("HEAD~")
        commands = lint["commands"](["kept.c", "changed.c", "edited.c", "added.c"], [], analyzed)
        self.assertEqual([lint["SMALL_BUDGET"][-1] in c for c in commands], [True, False, False, False])

    def test_without_the_history_it_fails(self):
        with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
            commit("git init -q && touch a.c")
            self.assertRaisesRegex(SystemExit, "needs the git history", new_files, "0123abc")


class SkippedFilesTest(unittest.TestCase):
    """With a clang-tidy that logs its file, and finds fault with the word "bad"."""

    def setUp(self):
        tools = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = tools / "log"
        (tools / "clang-tidy").write_text(f'#!/bin/sh\necho "$4" >>{self.log}\n! grep bad "$4"\n')
        (tools / "clang-tidy").chmod(0o755)
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{tools}:{os.environ['PATH']}"))
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        commit("git init -q && mkdir -p test/lint && touch .clang-tidy test/lint/cmocka.h && echo build >.gitignore")
        commit("git tag baseline && for f in kept.c kept.h edited.c moved.c; do echo $f >$f; done")
        self.assertEqual(self.run_lint("--record"), ["edited.c", "kept.c", "kept.h", "moved.c"])
        commit("rm -r build")

    def run_lint(self, *words, status=None, **settings):
        """Returns the files that clang-tidy got."""
        self.log.write_text("")
        main = runpy.run_path(f"{ROOT}/test/lint/lint.py")["main"]
        main.__globals__.update(BASELINE="baseline", **settings)
        with (mock.patch("sys.argv", ["lint", "--cflags=", *words]), contextlib.redirect_stdout(io.StringIO()),
              contextlib.redirect_stderr(io.StringIO())):
            if status:
                self.assertRaisesRegex(SystemExit, f"^{status}$", main)
            else:
                main()
        return sorted(self.log.read_text().split())

    def test_only_what_is_as_recorded_is_skipped(self):
        commit("mv moved.c there.c && echo 1 >added.c")
        commit("echo '#include \"kept.h\"' >>edited.c")
        pathlib.Path("untracked.c").touch()
        self.assertEqual(self.run_lint("--changed"), ["added.c", "edited.c", "there.c", "untracked.c"])

    def test_nothing_is_skipped_with_other_checks_or_without_the_commit(self):
        self.assertEqual(self.run_lint("--changed"), [])
        self.assertIn("kept.c", self.run_lint("--changed", ANALYZER="more"))
        commit("echo other >.clang-tidy")
        self.assertIn("kept.c", self.run_lint("--changed"))
        commit("git checkout -q HEAD~ .clang-tidy && sed -i 's/^[^ ]*/0123abc/' test/lint/passed.txt")
        self.assertIn("kept.c", self.run_lint("--changed"))

    def test_only_a_whole_pass_of_a_commit_is_recorded(self):
        record = pathlib.Path("test/lint/passed.txt").read_text()
        self.run_lint("--record", "--changed", status=2)
        self.run_lint("--record", "kept.c", status=2)
        pathlib.Path("edited.c").write_text("bad")
        self.run_lint("--record", status=2)
        commit("true")
        self.run_lint("--record", status=1)
        self.assertEqual(pathlib.Path("test/lint/passed.txt").read_text(), record)

    def test_a_pass_is_remembered_until_the_file_or_a_header_changes(self):
        self.run_lint()
        self.assertEqual(self.run_lint(), [])
        commit("echo bad >edited.c")
        for _ in range(2):
            self.assertEqual(self.run_lint(status=1), ["edited.c"])
        commit("echo 1 >kept.h")
        self.assertIn("kept.c", self.run_lint(status=1))


if __name__ == "__main__":
    unittest.main()
