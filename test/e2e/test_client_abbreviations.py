"""An abbreviated option means what it has meant in every release, whatever options have been added since."""
import functools
import re
import subprocess
import unittest
from collections.abc import Iterator
from pathlib import Path

from command_line import client_env, run_aurora
from releases import RELEASES
from tree import ROOT

TIER = "ci"

# Aurora's options that commands accept without listing them, so that no release has recorded them.
HIDDEN = ("--config", "--force", "--healthcheck-interval-seconds", "--quiet", "--skip-hooks", "--strict",
          "--write-json")


def run(command: str, *more: str) -> "subprocess.CompletedProcess[str]":
    program, *words = command.split()
    return run_aurora(*words, *more, program=program, env=client_env(1), status=None)


@functools.cache
def meaning(command: str, word: str) -> str | None:
    """The option that the program names when the word lacks its value, or has one although it takes none."""
    # Unlike the client, getopt would take --help as the value.
    for words in ([word] if command == "aurora-output" else [word, "--help"], [f"{word}=x", "--help"]):
        error = run(command, *words).stderr
        if named := re.search(r"(--[\w-]+)(: expected one|: takes no|' requires an|' doesn't allow)", error):
            return named[1]
    return None


@functools.cache
def listed_today(command: str) -> set[str]:
    return set(re.findall(r"^  (?:-\w, )?(--[\w-]+)", run(command, "--help").stdout, re.M))


def recorded_options(commit: str) -> dict[str, set[str]]:
    """By command. The other programs accept no abbreviations, and --help has none."""
    options: dict[str, set[str]] = {}
    text = Path(ROOT, f"test/data/releases/{commit}.txt").read_text()
    pattern = r"^option ((?:aurora|aurora_admin|aurora-output)(?: .*)?) (--(?!help$).*)"
    for command, option in re.findall(pattern, text, re.M):
        options.setdefault(command, set()).add(option)
    return options


def abbreviations(command: str, options: set[str]) -> Iterator[tuple[str, str]]:
    """Of the unique prefixes of each option: the shortest, and those that a later option has too."""
    for option in options:
        unique = []
        for prefix in (option[:n] for n in range(3, len(option))):
            others = [o for o in options if o.startswith(prefix)]
            others += [o for o in HIDDEN if o.startswith(prefix) and meaning(command, o) == o]
            if set(others) == {option}:
                unique.append(prefix)

        later = listed_today(command) - options
        for prefix in unique[:1] + [p for p in unique if any(o.startswith(p) for o in later)]:
            yield prefix, option


class AbbreviationTest(unittest.TestCase):
    def test_the_abbreviations_of_every_release(self) -> None:
        promised = {}
        for commit in RELEASES:
            for command, options in recorded_options(commit).items():
                for prefix, option in abbreviations(command, options):
                    promised[command, prefix] = option

        self.assertEqual(promised["aurora task logs", "--si"], "--sidecar")
        broken = [f"{command} {prefix}: {meaning(command, prefix)}, not {option}"
                  for (command, prefix), option in promised.items() if meaning(command, prefix) != option]
        self.assertFalse(broken, "\n" + "\n".join(sorted(broken)))

    def test_options_of_the_same_age_stay_ambiguous(self) -> None:
        done = run("aurora job kill", "--b=1")
        self.assertEqual(done.returncode, 2)
        self.assertIn("ambiguous option: --b=1 could match --batch-size, --bind", done.stderr)

    def test_a_hidden_option_keeps_its_abbreviation(self) -> None:
        self.assertEqual(meaning("aurora task logs", "--s"), "--skip-hooks")


if __name__ == "__main__":
    unittest.main()
