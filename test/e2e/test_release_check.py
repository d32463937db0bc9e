"""`make release-check`, with a script in place of the make that runs its parts."""
import contextlib
import io
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from tiers import ON_CGROUPS_V2, ON_MESOS, WITH_GUEST
from tree import ROOT, make

sys.path.insert(0, f"{ROOT}/test")
import release_check

# It logs its words, without those that clear variables. If a file has these as its name, it prints that and fails.
PART = """shift 7; cd "$(dirname "$0")"; echo "$*" >>calls
test -e "$*" || exit 0
cat "$*"; test -e always || rm "$*"; exit 2"""
PARTS = ["tidy lint SINCE_RELEASE=1", "test-package", "test-older", "test-previous",
         f"test-mesos ONLY={ON_MESOS[0]}", "test-aurora",
         *(f"test-mesos ONLY={module}" for module in ON_MESOS[1:] + WITH_GUEST),
         *(f"test-mesos CGROUPS=v2 ONLY={module}" for module in ON_CGROUPS_V2)]
# "slow" ends only after "last" has begun, so two parts must run at once. A repetition has a second word.
OVERLAPPING = """cd "$0"; echo "$1 begins"; touch "$1"
case "$*" in
slow) timeout 60 sh -c 'until test -e last; do sleep 0.05; done' && echo "slow ends";;
flaky|broken*) echo "FAILED CASE test_a.A"; exit 1;;
flaky*) test -e slow.passed;;
esac"""


class ReleaseCheckTest(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        scripts = {"mesos-master": "", "mesos-log": "", "id": "echo ${USER_ID:-0}", "git": "echo $CODE", "part": PART}
        for name, script in scripts.items():
            (self.dir / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.dir / name).chmod(0o755)

    def check(self, *words: str) -> str:
        (self.dir / "calls").write_text("")
        return make("release-check", "MAKE=part", "GIT=false", f"MESOS_BIN={self.dir}", f"AURORA_BIN={self.dir}",
                    f"B={self.dir}/build", *words, PATH=f"{self.dir}:{os.environ['PATH']}")

    def error(self, *words: str) -> str:
        with self.assertRaises(subprocess.CalledProcessError) as failure:
            self.check(*words)
        return failure.exception.stderr

    def calls(self) -> list[str]:
        return (self.dir / "calls").read_text().splitlines()

    def test_it_needs_mesos_aurora_and_root(self) -> None:
        self.assertIn("MESOS_BIN must", self.error("MESOS_BIN="))
        self.assertIn("AURORA_BIN must", self.error("AURORA_BIN="))
        self.assertIn("needs root", self.error("USER_ID=1"))

    def test_each_part_runs_once_on_the_same_code(self) -> None:
        for words, parts in ((["-n"], []), ([], PARTS), ([], []), (["CODE=other"], PARTS)):
            self.assertNotIn("repeated", self.check(*words))
            self.assertEqual(self.calls(), parts)

    def test_a_failed_case_is_repeated_and_listed(self) -> None:
        failures = [  # the part, its output, the case, and what is added to repeat it
            ("test-package", "no space left", "the whole part", ""),
            ("test-aurora", "FAIL: test_a (__main__.Move.test_a)", "Move.test_a", " ONLY=Move.test_a"),
            ("test-older", "FAILED CASE test_surge.Old", "test_surge.Old", " ONLY=test_surge.Old"),
            ("test-previous", "BREAK test_api.A.test_a [today]", "test_api.A.test_a", " ONLY=test_api"),
            ("test-mesos ONLY=test_rotation", "FAILED CASE test_rotation.A.test_2", "test_rotation.A.test_2",
             " ONLY=test_rotation")]
        for part, output, _, _ in failures:
            (self.dir / part).write_text(output + "\n")

        output = self.check()
        for part, _, case, selection in failures:
            self.assertEqual(self.calls()[self.calls().index(part) + 1], part + selection)
            self.assertIn(f"\n  {case} [{part}]\n", output)
        self.assertEqual(len(self.calls()), len(PARTS) + len(failures))

    def test_a_second_failure_fails_the_check_and_is_remembered(self) -> None:
        (self.dir / "always").touch()
        (self.dir / "test-older").write_text("FAILED CASE test_a.A.test_a\nFAILED CASE test_a.A.test_b\n")
        (self.dir / "test-older ONLY=test_a.A.test_a").touch()
        self.assertIn("has failed: [test-older]", self.error())
        self.assertEqual(len(self.calls()), len(PARTS) + 2)

        (self.dir / "test-older").unlink()
        self.assertIn("  test_a.A.test_a [test-older]", self.check())
        self.assertEqual(self.calls(), ["test-older"])

    def test_parts_run_side_by_side_and_are_repeated_alone(self) -> None:
        self.assertIn("--at-once 2", self.check("-n", "AT_ONCE=2"))
        parts = ["slow", "flaky", "broken", "last"]
        this_round = release_check.Round(["sh", "-c", OVERLAPPING, str(self.dir)], self.dir)
        with mock.patch("release_check.discarded_session_copies"), contextlib.redirect_stdout(io.StringIO()) as output:
            this_round.check(parts, 2)

        self.assertEqual(list(filter(this_round.has_passed, parts)), ["slow", "flaky", "last"])
        self.assertEqual(list(filter(this_round.failures, parts)), ["flaky", "broken"])
        self.assertIn("== slow\nslow begins\nslow ends\n", output.getvalue())


if __name__ == "__main__":
    unittest.main()
