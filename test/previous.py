"""Runs end-to-end tests of the last release, unchanged, against today's programs (`make test-previous`).

The pairing "today" runs the cases that today's tests no longer contain (changed_cases.py). The mixed pairings run the
modules test_client_*, and the cases of the release's CI in the other modules that use the client.

A test that fails is a break, unless data/previous.toml lists it. A listed test that passes is an error too.
"""
import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import tomllib
from changed_cases import EVERY_CASE, changed_cases
from releases import RELEASES, build_release
from run import COUNTING_E2E, Job, count_unittest, failed_cases, run_jobs
from tree import ROOT

EXPECTED = Path(ROOT, "test/data/previous.toml")
# The programs that each pairing takes from the release. All others are today's.
PAIRINGS = {"today": (), "old-client": ("aurora", "aurora_admin", "python"), "old-scheduler": ("aurora-scheduler",)}
KINDS = ("wrong result", "internals")
USES_CLIENT = re.compile(r"command_line|task_client|client_replay|/aurora(_admin)?\"|\"aurora(_admin)?\"\)")
WHOLE_MODULE = "module"  # in place of a test: the program failed without naming one


class Selection(NamedTuple):
    """Of the cases of one module in one pairing."""
    methods: list[str]  # or EVERY_CASE
    tiers: str = ""  # empty: all


def unpack_tests(release, tree):
    """With the release's manual, whose commands and jobs its tests run."""
    paths = ["test", "docs", "README.md", "CHANGELOG.md", "CONTRIBUTING.md"]
    archive = subprocess.check_output(["git", "archive", release, *paths], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)


def select(module, pairing, tree, wants_all=False):
    """None if no case of the module runs in this pairing."""
    if not PAIRINGS[pairing]:
        methods = [EVERY_CASE] if wants_all else sorted(changed_cases(module, tree, Path(ROOT)))
        return Selection(methods) if methods else None

    # Without a client, the run would repeat "today" or the release's own.
    if not USES_CLIENT.search((tree / f"test/e2e/{module}.py").read_text()):
        return None
    return Selection([EVERY_CASE], "" if wants_all or module.startswith("test_client_") else "quick,ci")


def plan(release):
    """By module: all that decides which of its cases run, and which must fail. Omits modules that do not run."""
    listed = read_expected(release)
    with tempfile.TemporaryDirectory() as directory:
        tree = Path(directory)
        unpack_tests(release, tree)
        modules = sorted(path.stem for path in tree.glob("test/e2e/test_*.py"))
        selections = {module: [select(module, pairing, tree) for pairing in PAIRINGS] for module in modules}
    return {module: repr([release, own, [entry for entry in listed.items() if entry[0].startswith(f"{module}.")]])
            for module, own in selections.items() if any(own)}


def link_entries(source, target):
    """Gives the directory `target` a link to each entry of `source` that it lacks."""
    for entry in Path(source).iterdir():
        if not os.path.lexists(target / entry.name):
            (target / entry.name).symlink_to(entry)


def make_tree(release, pairing, tree):
    """Today's tree, with the tests of the release."""
    tree.mkdir(parents=True)
    unpack_tests(release, tree)

    # The trial and the demos come with the scheduler, whose flags they set.
    source = Path(build_release(release)).parent if "aurora-scheduler" in PAIRINGS[pairing] else ROOT
    for path in Path(source, "docs/examples").glob("*.py"):
        example = tree / "docs/examples" / path.name
        example.unlink(missing_ok=True)  # it may be a link into the sources
        if path.is_symlink():
            example.symlink_to(path.resolve())  # a relative link would always lead to today's sources
        else:
            shutil.copy(path, example)
    link_entries(Path(ROOT, "docs/examples"), tree / "docs/examples")  # `make install` needs today's

    # Tests that search the sources follow no links. The copies keep their times, so make rebuilds nothing.
    for module in ("admin", "core", "log", "mesos", "net", "zk"):
        shutil.copytree(Path(ROOT, module), tree / module, symlinks=True)
    link_entries(ROOT, tree)


def make_build(release, build, pairing, directory):
    """The directory in which the tests of a pairing find their programs."""
    if not PAIRINGS[pairing]:
        return build

    directory.mkdir()
    for name in PAIRINGS[pairing]:
        (directory / name).symlink_to(Path(build_release(release), name))
    link_entries(build, directory)
    return directory


def jobs_of(pairing, tree, build, options):
    for path in sorted(tree.glob("test/e2e/test_*.py")):
        if options.only and path.stem not in options.only:
            continue
        selection = select(path.stem, pairing, tree, options.all)
        if not selection:
            continue

        env = {"BUILD": str(build), "PYTHONPATH": str(tree / "test/lib"), "PYTHONDONTWRITEBYTECODE": "1"}
        if path.stem in COUNTING_E2E:
            env["BUILD"] += "/asan"
        command = [str(path), "-v", *(f"-k*.{method}" for method in selection.methods)]
        if tiers := "quick" if options.quick else selection.tiers:
            env["TEST_TIER"] = tiers
            command.insert(0, "test/lib/tiers.py")
        yield Job(f"{path.stem} [{pairing}]", ["env", "-C", str(tree), sys.executable, *command], env, count_unittest)


def failures(result):
    """The failed tests of a program, each as "module.Class.test [pairing]"."""
    if not result.failed:
        return set()
    pairing = result.name.split()[1]
    return {f"{test} {pairing}" if "." in test else f"{test}.{WHOLE_MODULE} {pairing}" for test in failed_cases(result)}


def started(result):
    """All tests that a program has run, in the same form."""
    module, pairing = result.name.split()
    return {f"{module}.{test} {pairing}" for test in re.findall(r"^\w+ \(\w+\.([\w.]+)\)", result.output, re.M)}


def read_expected(release):
    """The listed tests, in the form of failures(), each with the number of runs within which it fails."""
    expected = {}
    for entry in tomllib.loads(EXPECTED.read_text()).get(release, []):
        if entry.get("kind") not in KINDS or not entry.get("reason") or not set(entry["pairings"]) <= set(PAIRINGS):
            sys.exit(f"{EXPECTED}: {entry} needs a reason, a kind of {KINDS} and pairings of {list(PAIRINGS)}")
        expected |= {f"{test} [{pairing}]": entry.get("runs", 1)
                     for test in entry["tests"] for pairing in entry["pairings"]}
    return expected


def module_and_pairing(test):
    return re.fullmatch(r"(\w+)\.\S+ \[(.+)\]", test).groups()


def further_failures(test, jobs, runs):
    """Repeats the module of a listed test that has passed, until that test fails."""
    own = [job for job in jobs if job.name == "{} [{}]".format(*module_and_pairing(test))]
    failed = set()
    for _ in range(runs):
        failed.update(*map(failures, run_jobs(own, 1)))
        if test in failed:
            break
    return failed


def parse_options():
    def words(text):
        return text.split(",")

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", required=True, type=os.path.abspath)
    parser.add_argument("--release", choices=RELEASES, default=RELEASES[-1])
    parser.add_argument("--only", type=words, default=[], help="modules, with commas between")
    parser.add_argument("--pairings", type=words, default=list(PAIRINGS), help="some of " + ",".join(PAIRINGS))
    parser.add_argument("--quick", action="store_true", help="only the cases of the release's `make test`")
    parser.add_argument("--all", action="store_true", help="every case in every pairing")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() + 2, help="programs that run side by side")
    options = parser.parse_args()
    if not set(options.pairings) <= set(PAIRINGS):
        parser.error(f"the pairings are {', '.join(PAIRINGS)} (got {', '.join(options.pairings)})")
    return options


def make_jobs(options, home):
    jobs = []
    for pairing in options.pairings:
        tree = home / f"{pairing}-tree"
        make_tree(options.release, pairing, tree)
        for module in options.only:
            if not (tree / f"test/e2e/{module}.py").exists():
                sys.exit(f"{options.release} has no module {module}")
        jobs += jobs_of(pairing, tree, make_build(options.release, options.build, pairing, home / pairing), options)
    return jobs


def main():
    options = parse_options()
    runs = read_expected(options.release)

    # Each run has a directory of its own, because the release check starts several at once.
    with tempfile.TemporaryDirectory(prefix="previous-", dir=options.build) as home:
        os.chmod(home, 0o755)
        jobs = make_jobs(options, Path(home))
        results = run_jobs(jobs, options.jobs)
        failed, ran = (set().union(*map(tests, results)) for tests in (failures, started))

        # With --quick there is no time to repeat a test that fails only now and then.
        expected = {test for test in runs if test in failed or (test in ran and (runs[test] == 1 or not options.quick))}
        for test in sorted(expected - failed):
            failed |= further_failures(test, jobs, runs[test] - 1)

    for test in sorted(failed - expected):
        print(f"BREAK {test}")
    for test in sorted(expected - failed):
        print(f"LISTED, BUT DID NOT FAIL {test}")

    passed, wrong = sum(r.passed for r in results), len(failed ^ expected)
    print(f"{len(failed & expected)} failed as {EXPECTED.name} says")
    print(f"{passed} passed, {wrong} failed, {sum(r.skipped for r in results)} skipped")
    sys.exit(1 if wrong else 0)


if __name__ == "__main__":
    main()
