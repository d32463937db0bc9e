"""test/release_check.py, with steps of the test's own in a small repository."""
import importlib.util
import os
import pkgutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from cluster import wait_until

TIER = "ci"

TESTS = Path(__file__).resolve().parents[1]
# Each step notes that it has run, and then does what the file build/NAME says.
PROGRAM = """
import sys
from release_check import Plan, Step, check
def step(name, **options):
    return Step(name, ["sh", "-c", f"echo {name} >>build/ran; touch build/{name}; . build/{name}"], **options)
plan = Plan(step("first", last_line=", 0 skipped$"), step("prepare"), [step("a"), step("b"), step("c")])
sys.exit(check(plan, sys.argv[1:], 1))
"""


class ReleaseCheckTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "build").mkdir()
        self.write(".gitignore", "build\n")
        self.write("source", "1")
        self.write("build/first", "echo 5 passed, 0 skipped")
        author = ["-c", "user.name=The tests", "-c", "user.email=tests@example.com"]
        for words in ["init"], ["add", "."], [*author, "commit", "-m", "A tree"]:
            subprocess.run(["git", *words], cwd=self.root, check=True, capture_output=True)

    def write(self, path, text):
        (self.root / path).write_text(text)

    def start(self, *only):
        self.write("build/ran", "")
        return subprocess.Popen([sys.executable, "-B", "-c", PROGRAM, *only], cwd=self.root, text=True,
                                stdout=subprocess.PIPE, env=os.environ | {"PYTHONPATH": str(TESTS)})

    def ran(self):
        return " ".join((self.root / "build/ran").read_text().split())

    def finish(self, process):
        self.output = process.communicate(timeout=120)[0]
        return process.returncode, self.ran()

    def check(self, *only):
        return self.finish(self.start(*only))

    def test_only_the_failed_step_runs_again(self):
        self.write("build/b", "echo FAILED CASE test_b.Case; false")
        self.assertEqual(self.check(), (1, "first prepare a b c"))
        self.assertRegex(self.output, r"FAIL b .*\n +FAILED CASE test_b.Case\n(.|\n)*yet to pass .*: b\n")

        self.write("build/b", "")
        self.assertEqual(self.check(), (0, "prepare b"))
        self.assertRegex(self.output, r"ok   a +\d+ s, CPU +\d+ s, attempt 1, in an earlier run")
        self.assertRegex(self.output, r"ok   b +\d+ s, CPU +\d+ s, attempt 2\n")
        self.assertEqual(self.check(), (0, ""))

    def test_an_interrupted_check_continues(self):
        # A step that ends with 0 when it is interrupted has not passed.
        self.write("build/b", "trap 'exit 0' INT; touch build/waits; while :; do sleep 0.1; done")
        process = self.start()
        wait_until((self.root / "build/waits").exists, 60)
        process.send_signal(signal.SIGTERM)
        self.assertEqual(self.finish(process), (1, "first prepare a b"))

        self.write("build/b", "")
        self.assertEqual(self.check(), (0, "prepare b c"))

    def test_records_count_only_for_their_tree(self):
        self.assertEqual(self.check(), (0, "first prepare a b c"))
        for path in "source", "untracked":
            self.write(path, "2")
            self.assertEqual(self.check(), (0, "first prepare a b c"))

    def test_a_step_during_which_a_file_changes_is_not_recorded(self):
        self.write("build/a", "echo 2 >source")
        self.assertEqual(self.check(), (1, "first prepare a"))
        self.write("build/a", "")
        self.write("source", "1")
        self.assertEqual(self.check(), (0, "prepare a b c"))

    def test_some_steps_are_no_success(self):
        self.assertEqual(self.check("b"), (1, "prepare b"))
        self.assertEqual(self.check(), (0, "first prepare a c"))

    def test_a_skip_fails_the_first_step_and_nothing_runs_unprepared(self):
        self.write("build/first", "echo 5 passed, 1 skipped")
        self.write("build/prepare", "false")
        self.assertEqual(self.check(), (1, "first prepare"))
        self.assertIn(": first, a, b, c\n", self.output)

    def test_the_listed_cases_exist(self):
        spec = importlib.util.spec_from_file_location("release_check", TESTS / "release_check.py")
        listing = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(listing)
        with mock.patch.dict(os.environ, MESOS_BIN="/mesos", MYSQL_BIN="/mysql"):
            commands = [step.command for step in listing.release_plan().others]
        for command in commands:
            self.assertTrue((TESTS.parent / command[1]).exists(), command)
            for name in command[-1].split(",") if "--match" in command else []:
                self.assertTrue(pkgutil.resolve_name(name), name)


if __name__ == "__main__":
    unittest.main()
