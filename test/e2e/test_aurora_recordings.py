"""Every recorded answer of an Aurora scheduler, compared with ours. See "Recordings of Aurora" in CONTRIBUTING.md."""
import concurrent.futures
import os
import unittest

import recordings
import replayer

AT_ONCE = 4  # scenarios; they mostly wait
LEAST_EXACT = 0.98  # share of exchanges that are equal, or have exactly the values of corrected.txt
PROTECTED = "12-auth"  # not counted: Aurora leaves /apibeta open there, and most of its exchanges that differ are about that


class RecordingsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.accepted = recordings.read_accepted()
        pool = concurrent.futures.ThreadPoolExecutor(AT_ONCE)
        cls.addClassCleanup(pool.shutdown, cancel_futures=True)
        cls.runs = {s: pool.submit(replayer.replay, os.environ["BUILD"], s, cls.accepted) for s in recordings.scenarios()}

    def check(self, scenario):
        results = self.runs[scenario].result()
        wrong = [f"{r.exchange['n']} {r.exchange['method'] or r.exchange['http']}: {r.exchange['name']}\n   {r.differences[0]}"
                 for r in results if r.differences]
        if wrong:
            self.fail(f"{len(wrong)} exchanges differ. See python3 test/replay.py {scenario}\n" + "\n".join(wrong))

    def test_total(self):
        every = {s: run.result() for s, run in self.runs.items()}
        for scenario, results in every.items():
            print(f"{scenario:16} {replayer.summary(results)}")
        results = [r for run in every.values() for r in run]
        print(f"{'total':16} {replayer.summary(results)}", flush=True)
        compared = [r for s, run in every.items() if s != PROTECTED for r in run]
        exact = sum(r.verdict in ("equal", "corrected") for r in compared)
        self.assertGreaterEqual(exact / len(compared), LEAST_EXACT)

    def test_accepted_differences_occur(self):
        used = {a for run in self.runs.values() for r in run.result() for a in r.accepted}
        gone = [a.line for a in self.accepted if a.field != recordings.LATER and a not in used]
        self.assertEqual(gone, [], "these differences no longer occur: remove them from accepted.txt")

    def test_accepted_differences_are_documented(self):
        with open(os.path.join(recordings.ROOT, "docs", "differences.md"), encoding="utf-8") as f:
            rows = [line for line in f if line.startswith("|")]
        unknown = [a.line for a in self.accepted if not any(a.reason in row for row in rows)]
        self.assertEqual(unknown, [], "no row of docs/differences.md contains their last column")


def scenario_test(scenario):
    return lambda self: self.check(scenario)


for name in recordings.scenarios():
    setattr(RecordingsTest, "test_" + name.replace("-", "_"), scenario_test(name))


if __name__ == "__main__":
    unittest.main()
