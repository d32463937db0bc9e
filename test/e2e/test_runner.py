"""test/run.py itself: what it counts as a failure."""
import contextlib
import importlib.util
import io
import itertools
import os
import re
import socket
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

from cluster import free_port

PATH = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "run.py")
spec = importlib.util.spec_from_file_location("run", PATH)
runner = importlib.util.module_from_spec(spec)
spec.loader.exec_module(runner)

CMOCKA = "[==========] Running 2 test(s).\n[       OK ] one\n{}[==========] 2 test(s) run.\n"
UNITTEST = "Ran {} tests in 0.1s\n\n{}\n"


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

    def test_the_quick_tier_has_every_module(self):
        """Except the costly ones, and test_costs, whose cases all need the build that counts work."""
        with contextlib.chdir(os.path.join(os.path.dirname(PATH), "..")):
            modules = {name[:-3] for name in os.listdir("test/e2e") if name.startswith("test_")}
            quick = {j.name for j in runner.find_jobs(["build"], ["e2e"], "", None, "quick")}
        self.assertEqual(modules - quick - runner.COSTLY, {"test_costs"}, "name a case of each in test/lib/quick_cases.py")

    def test_the_last_line_has_the_sum(self):
        p = subprocess.run([sys.executable, PATH, "--build", "build", "--match", "no such test"], capture_output=True, text=True)
        self.assertEqual((p.returncode, p.stdout.splitlines()[-1]), (1, "0 passed, 0 failed, 0 skipped"))

    def test_unit_tests_come_first(self):
        with contextlib.chdir(os.path.join(os.path.dirname(PATH), "..")):
            names = [j.name for j in runner.find_jobs(["build"], runner.KINDS, "core_store,test_api,sim_log_cluster", None, "all")]
        self.assertEqual([kind for kind, _ in itertools.groupby(n.split("_")[0] for n in names)], ["core", "test", "sim"])

    def test_the_tiers_divide_the_tests(self):
        """Each test, program and seed of the whole is in exactly one tier."""
        def contents(tier):
            found = []
            for job in runner.find_jobs(["build", "build/asan"], runner.KINDS, "core_s,test_a,sim_a", None, tier):
                if "SEEDS" in job.env:
                    first = int(job.env["FIRST"])
                    found += [(job.name, seed) for seed in range(first, first + int(job.env["SEEDS"]))]
                elif job.name.startswith("test_a"):
                    out = subprocess.run(job.command, env=job.env | {"PYTHONPATH": os.path.dirname(PATH) + "/lib"},
                                         capture_output=True, text=True).stderr
                    found += [(job.name, test) for test in re.findall(r"^(test_\w+) .* ok$", out, re.M)]
                else:
                    found.append((job.name, ""))
            return found

        module = ("import unittest\nfrom tiers import extended\n"
                  "class A(unittest.TestCase):\n def test_a(self): pass\n @extended\n def test_a_long(self): pass\n"
                  "@extended\nclass B(unittest.TestCase):\n def test_b(self): pass\n"
                  "if __name__ == '__main__': unittest.main()\n")
        case, quick_case = runner.QUICK_CASES["test_admission"].split(".")
        slow = module.replace("class A", f"class {case}").replace("test_a_long", quick_case)
        with tempfile.TemporaryDirectory() as d, contextlib.chdir(d):
            for path, text in [("e2e/test_a.py", module), ("e2e/test_admission.py", slow), ("sim/a.c", ""), ("unit/core/store.c", ""),
                               ("e2e/test_alerts.py", module), ("unit/core/sched_random.c", "")]:
                os.makedirs(os.path.dirname(f"test/{path}"), exist_ok=True)
                with open(f"test/{path}", "w", encoding="utf-8") as f:
                    f.write(text)
            quick, rest, whole = map(contents, ("quick", "extended", "all"))
        self.assertEqual(sorted(quick + rest), sorted(whole))
        self.assertEqual([test for name, test in quick if name.startswith("test_a")], ["test_a", quick_case])
        self.assertEqual(len(whole), 3 * 3 + 2 * 2 + 200)

    def test_the_listed_modules_exist(self):
        listed = set(runner.QUICK_CASES) | runner.ALONE | runner.LONGEST | runner.SANITIZED_E2E | runner.COUNTING_E2E
        self.assertEqual([name for name in listed if not os.path.exists(f"{os.path.dirname(PATH)}/e2e/{name}.py")], [])
        with contextlib.chdir(os.path.join(os.path.dirname(PATH), "..")):
            programs = {j.name for j in runner.find_jobs(["build"], ["unit", "e2e"], "", None, "extended")}
        self.assertEqual(runner.COSTLY - (programs - set(runner.QUICK_CASES)), set())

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
