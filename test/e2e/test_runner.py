"""test/run.py itself: what it counts as a failure."""
import contextlib
import importlib.util
import io
import itertools
import os
import pkgutil
import re
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import tiers
from cluster import free_port

TIER = "ci"

PATH = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "run.py")
spec = importlib.util.spec_from_file_location("run", PATH)
runner = importlib.util.module_from_spec(spec)
spec.loader.exec_module(runner)

CMOCKA = "[==========] Running 2 test(s).\n[       OK ] one\n{}[==========] 2 test(s) run.\n"
UNITTEST = "Ran {} tests in 0.1s\n\n{}\n"
MODULE = ("import unittest\nfrom tiers import extended, in_ci\n"
          "class A(unittest.TestCase):\n def test_a(self): pass\n @extended\n def test_a_long(self): pass\n"
          "@extended\nclass B(unittest.TestCase):\n def test_b(self): pass\n"
          "if __name__ == '__main__': unittest.main()\n")
# The modules that are too long for CI, each with one that tests the same feature there.
COVERED_BY = {"test_slow_night": "test_usage_history", "test_own_registry": "test_app_images",
              "test_dump_presets": "test_dumps", "test_dump_rehearsals": "test_dumps",
              "test_restore_copies": "test_setup_restore",
              "test_job_addresses": "test_address_rules", "test_closed_environments": "test_address_rules",
              "test_costs": "test_request_guards", "test_demo": "test_run", "test_manual_jobs": "test_tutorial",
              "test_overload": "test_client_limits", "test_threads": "test_streaming", "test_ui_large": "test_ui",
              "test_ui_states": "test_ui", "test_ui_shop": "test_ui_applications", "test_app_django": "test_app"}


@contextlib.contextmanager
def tree(files):
    """Enters a directory that has these files below test/."""
    with tempfile.TemporaryDirectory() as d, contextlib.chdir(d):
        for path, text in files.items():
            Path("test", path).parent.mkdir(parents=True, exist_ok=True)
            Path("test", path).write_text(text, encoding="utf-8")
        yield


class RunnerTest(unittest.TestCase):
    def outcome(self, output, status=0, count=runner.count_cmocka):
        job = runner.Job("example", [sys.executable, "-c", f"import sys; print({output!r}); sys.exit({status})"], {}, count)
        r = runner.run(job)
        return r.passed, r.failed, r.skipped

    def test_cmocka(self):
        self.assertEqual(self.outcome(CMOCKA.format("[       OK ] two\n")), (2, 0, 0))
        self.assertEqual(self.outcome(CMOCKA.format("[  FAILED  ] two\n") + "[  FAILED  ] two\n", 1), (1, 1, 0))

    def test_unittest(self):
        def outcome(*a, status=0):
            return self.outcome(UNITTEST.format(*a), status, runner.count_unittest)
        self.assertEqual(outcome(3, "OK"), (3, 0, 0))
        self.assertEqual(outcome(3, "OK (skipped=1)"), (2, 0, 1))
        self.assertEqual(outcome(5, "FAILED (failures=1, errors=2, skipped=1)", status=1), (1, 3, 1))

    def test_a_program_that_runs_no_test_fails(self):
        self.assertEqual(self.outcome(""), (0, 1, 0))
        self.assertEqual(self.outcome(UNITTEST.format(0, "OK"), count=runner.count_unittest), (0, 1, 0))

    def test_a_program_that_ends_badly_fails(self):
        """For example when a sanitizer finds a leak after all tests have passed."""
        self.assertEqual(self.outcome(CMOCKA.format("[       OK ] two\n"), 23), (2, 1, 0))

    def test_a_program_that_hangs_fails(self):
        with mock.patch.object(runner, "TIMEOUT_S", 0.1):
            r = runner.run(runner.Job("example", ["sleep", "1000"], {}, runner.count_cmocka))
        self.assertEqual((r.failed, r.output.strip()), (1, "not finished within 0.1 s"))

    def test_a_test_of_timing_runs_alone(self):
        with tempfile.NamedTemporaryFile("r") as log, contextlib.redirect_stdout(io.StringIO()):
            script = f"echo $0 >>{log.name}; sleep 0.1; echo $0 >>{log.name}"
            runner.run_jobs([runner.Job(name, ["sh", "-c", script, name], {}, runner.count_cmocka)
                             for name in ("test_overload", "sim_a", "test_a")], 3)
            self.assertEqual(log.read().split()[4:], ["test_overload"] * 2)

    def test_cpu_time_includes_that_of_children(self):
        spin = "import time\nwhile time.process_time() < 0.2: pass"
        r = runner.run(runner.Job("example", ["sh", "-c", '"$0" -c "$1"; true', sys.executable, spin], {}, runner.count_cmocka))
        self.assertGreater(r.cpu_seconds, 0.19)

    @unittest.skipUnless(runner.can_isolate(), "this machine allows no namespaces")
    def test_a_program_has_its_own_ports_mounts_and_processes(self):
        address = ("127.0.0.1", free_port())
        with socket.create_server(address), tempfile.TemporaryDirectory() as d, tempfile.NamedTemporaryFile() as lock:
            script = f"""{sys.executable} -c "import socket; socket.create_server({address})"
                         mount -t tmpfs tmpfs {d}
                         exec 9<{lock.name}; flock 9
                         setsid sh -c 'sleep 60 &'"""
            self.assertEqual(runner.execute(runner.Job("example", ["sh", "-ec", script], {}, None))[:2], ("", ""))
            self.assertFalse(os.path.ismount(d))
            self.assertEqual(subprocess.call(["flock", "--nonblock", lock.name, "true"]), 0, "the daemon is alive")

    def test_without_namespaces_it_runs_and_warns_once(self):
        with tempfile.TemporaryDirectory() as d:
            os.makedirs(f"{d}/test/e2e")
            os.symlink("/bin/false", f"{d}/unshare")
            with open(f"{d}/test/e2e/test_a.py", "w", encoding="utf-8") as f:
                f.write(f"print({UNITTEST.format(1, 'OK')!r})")
            p = subprocess.run([sys.executable, PATH, "--build", "build", "--repeat", "3"], cwd=d, text=True, capture_output=True,
                               env=dict(os.environ, PATH=f"{d}:{os.environ['PATH']}"))
        self.assertEqual(p.stdout.splitlines()[-1], "3 passed, 0 failed, 0 skipped")
        self.assertEqual(p.stderr.count("namespaces cannot be created"), 1)

    def test_the_last_line_has_the_sum(self):
        p = subprocess.run([sys.executable, PATH, "--build", "build", "--match", "no such test"], capture_output=True, text=True)
        self.assertEqual((p.returncode, p.stdout.splitlines()[-1]), (1, "0 passed, 0 failed, 0 skipped"))

    def test_unit_tests_come_first(self):
        with contextlib.chdir(os.path.join(os.path.dirname(PATH), "..")):
            names = [j.name for j in runner.find_jobs(["build"], runner.KINDS, "core_store,test_api,sim_log_cluster", None, "all")]
        self.assertEqual([kind for kind, _ in itertools.groupby(n.split("_")[0] for n in names)], ["core", "test", "sim"])

    def test_the_name_of_a_module_selects_no_other(self):
        with tree({"e2e/test_ui.py": "", "e2e/test_ui_large.py": ""}):
            for match, names in (("test_ui", ["test_ui"]), ("_ui", ["test_ui", "test_ui_large"])):
                self.assertEqual([job.name for job in runner.find_jobs(["build"], ["e2e"], match, None, "all")], names)

    def test_the_tiers_divide_the_tests(self):
        """Each test, program and seed of the whole is in exactly one tier."""
        def contents(tier):
            found = []
            for job in runner.find_jobs(["build", "build/asan"], runner.KINDS, "", None, tier):
                if "SEEDS" in job.env:
                    first = int(job.env["FIRST"])
                    found += [(job.name, seed) for seed in range(first, first + int(job.env["SEEDS"]))]
                elif job.name.startswith("test_"):
                    r = runner.run(job)
                    self.assertEqual(r.failed, 0, r.output)
                    found += [(job.name, test) for test in re.findall(r"^(test_\w+) .* ok$", r.output, re.M)]
                else:
                    found.append((job.name, ""))
            return found

        later = 'TIER = "full"\n' + MODULE.replace("@extended\n def", "@in_ci\n def")
        with tree({"e2e/test_new.py": MODULE, "e2e/test_later.py": later, "e2e/test_ci.py": 'TIER = "ci"\n' + MODULE,
                   "e2e/test_real.py": 'TIER = "mesos"\n' + re.sub(r" ?@\w+\n", "", MODULE), "sim/new.c": "",
                   "unit/core/new.c": "", "unit/core/later.c": '/* TIER = "ci" */'}):
            parts, whole = [contents(tier) for tier in tiers.TIERS], contents("all,mesos")
        self.assertEqual(sorted(sum(parts, [])), sorted(whole))
        self.assertEqual(len(whole), 4 * 3 + 2 * 2 + 200)

        def by_tier(name):
            return [[test for program, test in part if program == name] for part in parts]

        self.assertEqual(by_tier("test_new [build]"), [["test_a"], [], ["test_a_long", "test_b"], []])
        self.assertEqual(by_tier("test_later [build]"), [[], ["test_a_long"], ["test_a", "test_b"], []])
        self.assertEqual(by_tier("core_later [build]"), [[], [""], [], []])
        self.assertEqual([len(seeds) for seeds in by_tier("sim_new [build]")], [10, 40, 50, 0])
        self.assertEqual(by_tier("core_new [build/asan]"), [[], [""], [], []])

    def test_a_failed_case_is_named_and_can_be_run_alone(self):
        def failures(match):
            out = subprocess.run([sys.executable, PATH, "--build", "build", "--match", match], capture_output=True, text=True).stdout
            return re.findall(r"^FAILED CASE (.*)", out, re.M), out.splitlines()[-1]

        broken = MODULE.replace("test_a(self): pass", "test_a(self): assert 0").replace(
            " def test_b", " @classmethod\n def setUpClass(cls): assert 0\n def test_b")
        with tree({"e2e/test_a.py": broken, "e2e/test_b.py": "import os; os.abort()"}):
            self.assertEqual(failures("")[0], ["test_a.A.test_a", "test_a.B", "test_b"])
            self.assertEqual(failures("test_a.A.test_a"), (["test_a.A.test_a"], "0 passed, 1 failed, 0 skipped"))
            self.assertEqual(failures("test_a.B"), (["test_a.B"], "0 passed, 1 failed, 0 skipped"))

    def test_ci_has_a_case_of_each_module(self):
        without, on_mesos_only = set(), set()
        for path in Path(PATH).with_name("e2e").glob("test_*.py"):
            of_file, suites = tiers.file_tier(path), unittest.TestLoader().loadTestsFromName(path.stem)
            found = {tiers.tier_of(of_file, type(test), test.id().rpartition(".")[2]) for suite in suites for test in suite}
            self.assertLessEqual(found, tiers.possible_tiers(path), f"a case of {path.stem} would never run")
            if tiers.MESOS in found:
                on_mesos_only.add(path.stem)
            elif not found & {tiers.QUICK, tiers.CI}:
                without.add(path.stem)
        self.assertLessEqual(on_mesos_only, set(tiers.WITH_GUEST), "add each to WITH_GUEST in test/lib/tiers.py")
        self.assertEqual(without, set(COVERED_BY), "mark a case of each @in_ci")
        self.assertFalse(without & set(COVERED_BY.values()))

    def test_the_listed_programs_exist(self):
        selections = tiers.ON_MESOS + tiers.ON_CGROUPS_V2 + tiers.WITH_GUEST
        for one, other in itertools.permutations(selections, 2):
            self.assertFalse(f"{one}.".startswith(f"{other}."), f"{one} runs twice on a real Mesos")
        on_mesos = [name.split(".")[0] for name in selections]
        for case in tiers.DECISIONS:
            self.assertTrue(callable(pkgutil.resolve_name(case)), case)

        listed = {*on_mesos, *COVERED_BY.values()}
        listed |= runner.ALONE | runner.LONGEST | runner.SANITIZED_E2E | runner.COUNTING_E2E
        with contextlib.chdir(os.path.join(os.path.dirname(PATH), "..")):
            jobs = runner.find_jobs(["build/asan"], ["unit", "e2e"], "", None, ",".join(tiers.TIERS))
        self.assertEqual(listed - {job.name for job in jobs}, set())

    def test_a_skip_that_is_not_listed_fails_the_gate(self):
        def last_lines(*options, **variables):
            p = subprocess.run([sys.executable, PATH, "--build", "build", *options], capture_output=True, text=True,
                               env=os.environ | variables)
            return p.returncode, re.findall(r"^UNLISTED SKIP (.*)", p.stdout, re.M)

        module = MODULE.replace("test_a(self): pass", "test_a(self): self.skipTest('listed')\n def test_c(self): pass").replace(
            " def test_b", " @classmethod\n def setUpClass(cls): raise unittest.SkipTest(\"it's lazy\")\n def test_b")
        skips = 'local = []\nmesos = ["it\'s lazy"]\noptional = ["listed"]'
        with tree({"e2e/test_a.py": module, "data/skips.toml": skips}):
            self.assertEqual(last_lines(), (0, []))
            self.assertEqual(last_lines("--listed-skips-only"), (1, ["test_a: it's lazy"]))
            self.assertEqual(last_lines("--listed-skips-only", TEST_MESOS_BIN="/mesos"), (0, []))
            self.assertEqual(last_lines("--no-optional-skips", TEST_MESOS_BIN="/mesos"), (1, ["test_a: listed"]))

    def test_the_last_line_sums_up_the_runs_of_a_tally(self):
        with tempfile.TemporaryDirectory() as d:
            os.makedirs(f"{d}/test/e2e")
            with open(f"{d}/test/e2e/test_a.py", "w", encoding="utf-8") as f:
                f.write(f"print({UNITTEST.format(3, 'OK (skipped=1)')!r})")
            lines = [subprocess.check_output([sys.executable, PATH, "--build", "build", "--tally", "tally"], cwd=d, text=True).splitlines()[-1]
                     for _ in range(2)]
        self.assertEqual(lines, ["2 passed, 0 failed, 1 skipped", "4 passed, 0 failed, 2 skipped"])


if __name__ == "__main__":
    unittest.main()
