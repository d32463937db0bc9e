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

from tiers import ON_CGROUPS_V2, ON_MESOS, WITH_GUEST, in_ci
from tree import ROOT, make

sys.path.insert(0, f"{ROOT}/test")
from changed_cases import EVERY_CASE, changed_cases
from part_inputs import Inputs
from release_check import PREPARATION, Part, Round

# It logs its words, without options and those that clear variables. If the directory has a script with these as its
# name, it runs that, by default only once.
MAKE = """cd "$(dirname "$0")"
for word; do shift; case $word in -* | *= | TEST_OPTIONS=*) ;; *) set -- "$@" "$word" ;; esac; done
echo "$*" >>calls
test -e "$*" || exit 0
script=$(cat "$*"); test -e always || rm "$*"; eval "$script"
"""


def write_files(root: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tools, self.tree = self.dir / "tools", self.dir / "tree"
        scripts = {"bin/mesos-master": "", "bin/mesos-log": "", "tools/id": "echo ${USER_ID:-0}", "tools/part": MAKE}
        write_files(self.dir, {name: f"#!/bin/sh\n{script}\n" for name, script in scripts.items()})
        for name in scripts:
            (self.dir / name).chmod(0o755)

    def calls(self) -> list[str]:
        """Since the last look, without the preparation."""
        log = self.tools / "calls"
        lines = log.read_text().splitlines() if log.exists() else []
        log.write_text("")
        self.assertEqual(lines[:1], [PREPARATION] if lines else [])
        return lines[1:]


class TargetTest(Case):
    def check(self, *words: str) -> str:
        return make("release-check", "MAKE=part", "GIT=false", f"MESOS_BIN={self.dir}/bin", f"B={self.dir}/build",
                    f"AURORA_BIN={self.dir}/bin", *words, PATH=f"{self.tools}:{os.environ['PATH']}")

    def error(self, *words: str) -> subprocess.CalledProcessError:
        with self.assertRaises(subprocess.CalledProcessError) as failure:
            self.check(*words)
        return failure.exception

    def test_it_needs_mesos_aurora_and_root(self) -> None:
        self.assertIn("MESOS_BIN must", self.error("MESOS_BIN=").stderr)
        self.assertIn("AURORA_BIN must", self.error("AURORA_BIN=").stderr)
        self.assertIn("needs root", self.error("USER_ID=1").stderr)
        self.assertIn("--at-once 2", self.check("-n", "AT_ONCE=2"))
        self.assertEqual(self.calls(), [])

    @in_ci
    def test_every_part_runs_and_a_failure_is_reported(self) -> None:
        write_files(self.tools, {"always": "", "test-package": "exit 2", "test-aurora ONLY=Move.test_a": "true",
                                 "test-aurora": "echo 'FAIL: test_a (__main__.Move.test_a)'; exit 2"})
        failure = self.error()
        self.assertIn("has failed: [test-package]\n", failure.stderr)
        self.assertIn("\n  Move.test_a [test-aurora]\n", failure.stdout)
        self.assertIn((self.dir / "build/release-check/times.txt").read_text(), failure.stdout)

        calls = self.calls()
        self.assertEqual(sorted(call for call in calls if not call.startswith(("test-older", "test-previous"))),
                         sorted(["tidy lint SINCE_RELEASE=1", "test-package", "test-package", "test-aurora",
                                 "test-aurora ONLY=Move.test_a",
                                 *(f"test-mesos ONLY={name}" for name in ON_MESOS + WITH_GUEST),
                                 *(f"test-mesos CGROUPS=v2 ONLY={name}" for name in ON_CGROUPS_V2)]))
        self.assertRegex("\n".join(calls), r"test-older ONLY=\S*test_surge\b")
        self.assertRegex("\n".join(calls), r"test-previous ONLY=\S*test_client_admin\b")


class RoundTest(Case):
    MODULES = ["test_a", "test_b", "test_c"]

    def setUp(self) -> None:
        super().setUp()
        write_files(self.tree, {
            "core/a.c": "", "VERSION": "", "CHANGELOG.md": "", "docs/typed_page.md": "", "docs/other_page.md": "",
            "test/e2e/test_a.py": "from shared import x\nread('docs/typed_page.md')",
            "test/e2e/test_b.py": "import test_a",
            "test/e2e/test_c.py": 'TIER = "mesos"\nrun("script.py")', "test/lib/shared.py": "",
            "test/lib/script.py": "", "test/data/file": "", "test/unit/core/a.c": ""})
        self.enterContext(contextlib.chdir(self.tree))
        self.enterContext(mock.patch("release_check.discarded_session_copies"))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        subprocess.run(["git", "init", "-q"], check=True)

    def check(self, target: str = "test-mesos", at_once: int = 1, fact: str = "", compiler: str = "cc") -> Round:
        inputs = Inputs()
        parts = [Part(target, name, inputs.of_tests(f"test/e2e/{name}.py"), fact) for name in self.MODULES]
        this_round = Round([str(self.tools / "part")], self.dir / "records", inputs, parts, compiler)
        this_round.check(at_once)
        return this_round

    def selections(self) -> list[str]:
        return [call.partition("ONLY=")[2] for call in self.calls()]

    def passed(self, this_round: Round) -> list[str]:
        return [part.only for part in this_round.parts if this_round.results[part.name].has_passed]

    def test_a_change_repeats_only_the_parts_that_test_it(self) -> None:
        self.check()
        self.assertEqual(self.selections(), self.MODULES)
        for path, modules in [("core/a.c", "abc"), ("core/new.c", "abc"), ("test/data/file", "abc"), ("VERSION", ""),
                              ("CHANGELOG.md", ""), ("docs/other_page.md", ""), ("test/unit/core/a.c", ""),
                              ("docs/typed_page.md", "ab"), ("test/lib/shared.py", "ab"), ("test/lib/script.py", "c"),
                              ("test/e2e/test_b.py", "b"), ("test/e2e/test_a.py", "ab")]:
            with self.subTest(path), open(path, "a") as f:
                print("\n# changed", file=f, flush=True)
                self.check()
                self.assertEqual(self.selections(), [f"test_{letter}" for letter in modules])

    def test_results_survive_a_commit_but_not_another_mesos_or_compiler(self) -> None:
        self.check()
        self.calls()
        subprocess.run("git add -A && git -c user.name=t -c user.email=t@t commit -qm all", shell=True, check=True)
        for options, modules in (({}, []), ({"fact": "other"}, self.MODULES), ({"compiler": "clang"}, self.MODULES)):
            self.check(**options)
            self.assertEqual(self.selections(), modules)

    def test_a_part_does_not_count_if_its_files_change_meanwhile(self) -> None:
        write_files(self.tools, {"test-mesos ONLY=test_c": f"echo >>{self.tree}/test/e2e/test_c.py"})
        self.assertEqual(self.passed(self.check()), ["test_a", "test_b"])

    def test_nothing_runs_after_a_failed_preparation(self) -> None:
        write_files(self.tools, {PREPARATION: "exit 2"})
        self.assertRaisesRegex(SystemExit, "cannot begin", self.check)
        self.assertEqual(self.calls(), [])

    def test_failures_are_repeated_alone_and_remembered(self) -> None:
        # test_a ends only after test_c has begun, so two parts must run at once.
        write_files(self.tools, {
            "test-mesos ONLY=test_a": "timeout 60 sh -c 'until test -e begun; do sleep 0.05; done' && touch ended",
            "test-mesos ONLY=test_b": "echo FAILED CASE test_b.B.test_1; echo FAILED CASE test_b.C; exit 2",
            "test-mesos ONLY=test_b.B.test_1": "test -e ended", "test-mesos ONLY=test_b.C": "exit 2",
            "test-mesos ONLY=test_c": "touch begun; echo FAILED CASE test_c.C.test_2; exit 2"})
        self.assertEqual(self.passed(self.check(at_once=2)), ["test_a", "test_c"])
        self.assertEqual(self.selections()[3:], ["test_b.B.test_1", "test_b.C", "test_c"])

        results = self.check().results.values()
        self.assertEqual(self.selections(), ["test_b"])
        self.assertEqual([(result.has_passed, result.failures) for result in results],
                         [(True, []), (True, ["test_b.B.test_1", "test_b.C"]), (True, ["test_c.C.test_2"])])

    def test_each_module_of_a_batch_has_its_own_result_and_time(self) -> None:
        output = ["ok   test_a [today]: 1 passed, 0 failed (2.0 s, CPU 1.0 s)",
                  "ok   test_a [old-client]: 1 passed, 0 failed (3.0 s, CPU 1.0 s)", "BREAK test_b.B.test_1 [today]"]
        script = "echo '{}'; exit 1".format("\n".join(output))
        write_files(self.tools, {"test-previous ONLY=test_a,test_b,test_c": script,
                                 "test-previous ONLY=test_b": "exit 1"})
        this_round = self.check("test-previous")
        self.assertEqual(self.selections(), ["test_a,test_b,test_c", "test_b"])
        self.assertEqual(self.passed(this_round), ["test_a", "test_c"])
        self.assertIn("      5 s  passed  test-previous ONLY=test_a", this_round.times())
        self.assertIn("      5 s  kept    test-previous ONLY=test_a", self.check("test-previous").times())

    def test_a_batch_that_fails_without_a_case_passes_no_module(self) -> None:
        write_files(self.tools, {"test-older ONLY=test_a,test_b,test_c": "exit 2"})
        self.check("test-older")
        self.assertEqual(self.selections()[1:], self.MODULES)


class ChangedCasesTest(Case):
    FILES = {"README.md": "", "docs/read_page.md": "a", "docs/other_page.md": "a",
             "test/e2e/test_base.py": "BASE = 1\nclass B:\n def test_base(self): one()\n",
             "test/e2e/test_a.py": '''"""See docs/other_page.md."""
from test_base import BASE
LIMIT = 5
class A(Case):
    def setUp(self): start()
    def test_one(self): check(1)
    def test_page(self): type_in("docs/read_page.md")
'''}

    def test_only_what_today_lacks_is_selected(self) -> None:
        write_files(self.dir / "release", self.FILES)
        for old, new, cases in [
                ("check(1)", "check( 1 )  # the same", []),
                ("    def test_one", "    @extended\n    def test_one", []),
                ("LIMIT = 5", 'import os\nTIER = "ci"\nLIMIT = 5\nADDED = 1', []),
                ("    def test_one", "    def test_new(self): pass\n    def test_one", []),
                ("one()", "other()", []),
                ("check(1)", "check(2)", ["test_one"]),
                ("test_one", "test_renamed", ["test_one"]),
                ("    def test_one", "    @skip\n    def test_one", ["test_one"]),
                ("LIMIT = 5", "LIMIT = 6", [EVERY_CASE]),
                ("start()", "start(flag)", [EVERY_CASE]),
                ("A(Case)", "A(Other)", [EVERY_CASE]),
                ("BASE = 1", "BASE = 2", [EVERY_CASE])]:
            with self.subTest(new):
                write_files(self.tree, {name: text.replace(old, new) for name, text in self.FILES.items()})
                self.assertEqual(changed_cases("test_a", self.dir / "release", self.tree), set(cases))

    def test_pages_and_removed_modules(self) -> None:
        write_files(self.dir / "release", self.FILES)
        for page, cases in (("docs/other_page.md", set()), ("docs/read_page.md", {"test_page"})):
            write_files(self.dir / Path(page).stem, self.FILES | {page: "b"})
            self.assertEqual(changed_cases("test_a", self.dir / "release", self.dir / Path(page).stem), cases)
        self.assertEqual(changed_cases("test_a", self.dir / "release", self.tree), {EVERY_CASE})


if __name__ == "__main__":
    unittest.main()
