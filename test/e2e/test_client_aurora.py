"""aurora, compared with the recorded sessions of Aurora's client."""
import unittest

import client_replay
from client_replay import recorded_tests
from tiers import quick

TIER = "full"

OTHER_TESTS = "20"  # recordings of aurora_admin begin here


class AuroraTest(unittest.TestCase):
    def test_accepted_differences_are_documented(self):
        with open(f"{client_replay.recordings.ROOT}/docs/differences.md", encoding="utf-8") as f:
            rows = [line for line in f if line.startswith("|")]
        unknown = [a.line for a in client_replay.read_accepted()
                   if a.field != client_replay.recordings.LATER and not any(a.reason in row for row in rows)]
        self.assertEqual(unknown, [], "no row of docs/differences.md contains their last column")


@quick
class FirstRecordingTest(unittest.TestCase):
    """For `make test`: a class replays all its recordings at once."""


FIRST, *OTHERS = (s for s in client_replay.scenarios() if s < OTHER_TESTS)
recorded_tests(FirstRecordingTest, [FIRST])
recorded_tests(AuroraTest, OTHERS)

if __name__ == "__main__":
    unittest.main()
