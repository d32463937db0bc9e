"""An option may be shortened as in argparse, and ours break no abbreviation of Aurora's."""
import re
import unittest

from command_line import client_env, run_aurora


def error_of(line: str) -> str:
    program, *words = line.split()
    return str(run_aurora(*words, program=program, env=client_env(1), status=2).stderr)


def meaning(line: str) -> str:
    """The option that the program names when the last word lacks its value, or has one although it takes none."""
    named = re.search(r"(--[\w-]+): (expected one|takes no)", error := error_of(line))
    assert named, error
    return named[1]


class AbbreviationTest(unittest.TestCase):
    def test_a_prefix_of_one_option_means_it(self) -> None:
        self.assertEqual(meaning("aurora task logs --sid"), "--sidecar")
        self.assertEqual(meaning("aurora task logs --sin"), "--since")

    def test_a_prefix_of_several_is_an_error_that_names_them(self) -> None:
        self.assertRegex(error_of("aurora task logs --si=1"), "ambiguous option: --si=1 could match .*--sidecar")
        self.assertIn("ambiguous option: --b=1 could match --batch-size, --bind", error_of("aurora job kill --b=1"))

    def test_the_option_that_aurora_has_wins(self) -> None:
        self.assertEqual(meaning("aurora job status --w=1"), "--write-json")
        self.assertEqual(meaning("aurora job restart --w"), "--watch-secs")


if __name__ == "__main__":
    unittest.main()
