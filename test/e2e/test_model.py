"""Checks the models in log/paxos/model with spin: they are safe with all rules, and unsafe without any one of them."""
import pathlib
import re
import subprocess
import tempfile
import unittest

from tiers import extended, in_ci
from tree import ROOT

TIER = "full"

MODELS = pathlib.Path(ROOT, "log/paxos/model")
PROPERTY = {"log": "agreement", "lease": "one_holder", "restore": "latest_stays"}

# Each entry is a model and its -D options. A group without a name is the replacement.
SAFE = [
    "log ONE_TO_THREE",
    "log WHOLE_ROUNDS",
    "log WHOLE_ROUNDS THREE_TO_ONE",
    "lease RESTARTS",
    "lease THREE_TO_FIVE",
    "lease FIVE_TO_THREE",
    "restore",
]
# Apart from its switch, each of these searches a part of one above.
UNSAFE = [
    "log NO_IDENTITY ONE_TO_THREE HOME=0",
    "log NO_COUNTING ONE_TO_THREE HOME=2 WHOLE_ROUNDS",
    "log NO_EPOCH_CHECK ONE_TO_THREE HOME=2",
    "log NO_DURABLE_EPOCH ONE_TO_THREE HOME=2",
    "log NO_SINGLE_STEP ONE_TO_THREE HOME=0",
    "log NO_RESTART ONE_TO_THREE HOME=2",
    "log NO_STOP ONE_TO_THREE HOME=2",
    "log NO_RENEWAL ONE_TO_THREE HOME=2",
    "log NO_SETTLING ONE_TO_THREE HOME=0",
    "log NO_NEW_ID ONE_TO_THREE HOME=2",
    "lease NO_EXCLUSIVE_GRANT",
    "lease NO_PROMISE_CHECK RESTARTS",
    "lease NO_GRANT_ORDER THREE_TO_FIVE",
    "lease NO_CURRENT_VOTERS",
    "lease NO_LEASE_FOR_CHANGE",
    "restore NO_GENERATION",
    "restore NO_MARK",
    "restore NO_SUCCESSION",
    "restore NO_REGISTRATION_TIME",
]
REACHABLE = [
    "log REACH_WRITE_AFTER_CHANGES WHOLE_ROUNDS HOME=2",
    "log REACH_FILL_AFTER_CHANGE WHOLE_ROUNDS HOME=0",
    "log REACH_SECOND_WRITER ONE_TO_THREE HOME=2",
    "lease REACH_SECOND_HOLDER",
    "restore REACH_DISPLACED",
]


def search(case, optimization):
    """The verifier's report. It stores whole states, so a search that it completes is exhaustive."""
    model, *options = case.split()
    commands = [["spin", *(f"-D{option}" for option in options), "-a", f"{model}.pml"],
                ["cc", optimization, "-DSAFETY", "-DNOREDUCE", "-DNOFAIR", "-DMEMLIM=1024", "-o", "pan", "pan.c"],
                ["./pan", "-n", "-w20"]]
    with tempfile.TemporaryDirectory() as directory:
        for source in MODELS.iterdir():  # the verifier writes a counterexample next to its model
            pathlib.Path(directory, source.name).symlink_to(source)
        for command in commands:
            done = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
            if done.returncode:
                raise AssertionError(f"{' '.join(command)}: exit status {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


class ModelTest(unittest.TestCase):
    def test_all_rules_together_are_safe(self):
        for case in SAFE:
            with self.subTest(case):
                report = search(case, "-O1")
                self.assertIn("errors: 0\n", report)
                self.assertNotRegex(report, "not completed|too small|out of memory")

    @extended
    def test_each_rule_is_needed(self):
        for case in UNSAFE:
            with self.subTest(case):
                self.assertIn(f"assertion violated {PROPERTY[case.split()[0]]} ", search(case, "-O0"))

    def test_the_models_make_progress(self):
        for case in REACHABLE:
            with self.subTest(case):
                self.assertIn("assertion violated unreached ", search(case, "-O0"))

    @in_ci
    def test_each_switch_is_checked_and_documented(self):
        def switches(text, prefix):
            return set(re.findall(rf"\b{prefix}_[A-Z_]+", text))

        source = "".join(path.read_text() for path in MODELS.glob("*.pml"))
        self.assertEqual(switches(source, "NO"), switches(" ".join(UNSAFE), "NO"))
        self.assertEqual(switches(source, "NO"), switches((MODELS.parent / "README.md").read_text(), "NO"))
        self.assertEqual(switches(source, "REACH"), switches(" ".join(REACHABLE), "REACH"))


if __name__ == "__main__":
    unittest.main()
