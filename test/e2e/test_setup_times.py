"""`aurora-setup restore --at` reads the times that test/unit/client/options.c gives to the client."""
import argparse
import os
import sys
import time
import unittest
from pathlib import Path
from unittest import mock

from tree import ROOT

sys.path.append(f"{ROOT}/admin")
from setup.base.times import time_ms


class TimesTest(unittest.TestCase):
    def test_the_examples(self):
        os.environ["TZ"] = "CST6CDT,M3.2.0,M11.1.0"
        time.tzset()
        lines = Path(ROOT, "test/data/times.txt").read_text().splitlines()
        for text, *span in (line.split("|") for line in lines if not line.startswith("#")):
            with self.subTest(text), mock.patch("time.time", return_value=1800000000):
                if span:
                    self.assertEqual(time_ms(text), int(span[1]))
                else:
                    self.assertRaises(argparse.ArgumentTypeError, time_ms, text)


if __name__ == "__main__":
    unittest.main()
