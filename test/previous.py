"""Runs the end-to-end tests of the last release, unchanged, against today's programs (`make test-previous`).

A test that fails is a break, unless data/previous.toml lists it. A listed test that does not fail is an error too.

--quick, for `make test-all`, runs the release's quick tier, in the modules that have changed since.
`make test` runs the others.
"""
import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import tomllib
from releases import RELEASES, build_release
from run import COUNTING_E2E, Job, count_unittest, failed_cases, run_jobs
from tree import ROOT

EXPECTED = Path(ROOT, "test/data/previous.toml")
# The programs that each pairing takes from the release. All others are today's.
PAIRINGS = {"today": (), "old-client": ("aurora", "aurora_admin", "python"), "old-scheduler": ("aurora-scheduler",)}
KINDS = ("wrong result", "internals")
USES_CLIENT = re.compile(r"command_line|task_client|client_replay|/aurora(_admin)?\"|\"aurora(_admin)?\"\)")
WHOLE_MODULE = "module"  # in place of a test: the program failed without naming one


def link_entries(source, target):
    """Gives the directory `target` a link to each entry of `source` that it lacks."""
    for entry in Path(source).iterdir():
        if not os.path.lexists(target / entry.name):
            (target / entry.name).symlink_to(entry)


def make_tree(release, pairing, tree):
    """Today's tree, with the tests of the release, and with its manual, whose commands and jobs they run."""
    tree.mkdir(parents=True)
    paths = ["test", "docs", "README.md", "CHANGELOG.md", "CONTRIBUTING.md"]
    archive = subprocess.check_output(["git", "archive", release, *paths], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)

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


def is_unchanged(module):
    today = Path(ROOT, "test/e2e", module.name)
    return today.exists() and today.read_bytes() == module.read_bytes()


def quick_jobs(jobs, tree):
    """The jobs of the changed modules, each with only the tests of the release's `make test`."""
    ask = "import json, run; print(json.dumps([j[:3] for j in run.find_jobs(['build'], ['e2e'], '', None, 'quick')]))"
    listed = subprocess.check_output([sys.executable, "-Bc", ask], cwd=tree, env=dict(os.environ, PYTHONPATH="test"))
    quick = {name: (command, env) for name, command, env in json.loads(listed)}
    for job in jobs:
        module = job.name.split()[0]
        if module in quick and not is_unchanged(tree / f"test/e2e/{module}.py"):
            command, env = quick[module]
            yield job._replace(command=["env", "-C", str(tree), *command], env=env | job.env)


def jobs_of(pairing, tree, build, wanted):
    for path in sorted(tree.glob("test/e2e/test_*.py")):
        if wanted and path.stem not in wanted:
            continue
        # Without a client, the run would repeat "today" or the release's own.
        if PAIRINGS[pairing] and not USES_CLIENT.search(path.read_text()):
            continue
        env = {"BUILD": str(build), "PYTHONPATH": str(tree / "test/lib"), "PYTHONDONTWRITEBYTECODE": "1"}
        if path.stem in COUNTING_E2E:
            env["BUILD"] += "/asan"
        command = ["env", "-C", str(tree), sys.executable, str(path), "-v"]
        yield Job(f"{path.stem} [{pairing}]", command, env, count_unittest)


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


def is_selected(test, options):
    module, pairing = module_and_pairing(test)
    return pairing in options.pairings and (not options.only or module in options.only)


def parse_options():
    def words(text):
        return text.split(",")

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", required=True, type=os.path.abspath)
    parser.add_argument("--release", choices=RELEASES, default=RELEASES[-1])
    parser.add_argument("--only", type=words, default=[], help="modules, with commas between")
    parser.add_argument("--pairings", type=words, default=list(PAIRINGS), help="some of " + ",".join(PAIRINGS))
    parser.add_argument("--quick", action="store_true", help="only the quick tier of the modules that have changed")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() + 2, help="programs that run side by side")
    options = parser.parse_args()
    if not set(options.pairings) <= set(PAIRINGS):
        parser.error(f"the pairings are {', '.join(PAIRINGS)} (got {', '.join(options.pairings)})")
    return options


def main():
    options = parse_options()
    runs = read_expected(options.release)
    expected = {test for test in runs if is_selected(test, options)}

    home = Path(options.build, "previous", options.release)
    shutil.rmtree(home, ignore_errors=True)
    jobs = []
    for pairing in options.pairings:
        tree = home / f"{pairing}-tree"
        make_tree(options.release, pairing, tree)
        for module in options.only:
            if not (tree / f"test/e2e/{module}.py").exists():
                sys.exit(f"{options.release} has no module {module}")

        build = make_build(options.release, options.build, pairing, home / pairing)
        own = jobs_of(pairing, tree, build, options.only)
        jobs += quick_jobs(own, tree) if options.quick else own

    results = run_jobs(jobs, options.jobs)
    failed = set().union(*map(failures, results))
    if options.quick:
        # There is no time to repeat a test that fails only now and then.
        ran = set().union(*map(started, results))
        expected = {test for test in expected if test in failed or (test in ran and runs[test] == 1)}
    for test in sorted(expected - failed):
        failed |= further_failures(test, jobs, runs[test] - 1)
    for test in sorted(failed - expected):
        print(f"BREAK {test}")
    for test in sorted(expected - failed):
        print(f"LISTED, BUT DID NOT FAIL {test}")

    passed, wrong = sum(r.passed for r in results), len(failed ^ expected)
    print(f"{len(failed & expected)} failed as {EXPECTED.name} says")
    print(f"{passed} passed, {wrong} failed, {sum(r.skipped for r in results)} skipped")
    sys.exit(1 if wrong or (not passed and not options.quick) else 0)


if __name__ == "__main__":
    main()
