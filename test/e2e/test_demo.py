"""docs/examples/demo.py, which is `make demo`. It checks each of its scenes itself."""
import os
import subprocess
import unittest

from cluster import die_with_parent
from examples import one_at_a_time

TIER = "full"

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")


class DemoTest(unittest.TestCase):
    def setUp(self):
        one_at_a_time(self)

    def test_every_scene_goes_as_announced(self):
        p = subprocess.run(["/usr/bin/python3", f"{ROOT}/docs/examples/demo.py", "--build", os.environ["BUILD"]], capture_output=True,
                           text=True, timeout=400, check=False, preexec_fn=die_with_parent)
        self.assertEqual(p.returncode, 0, p.stdout + p.stderr)
        self.assertNotIn("✗", p.stdout)
        self.assertIn("All 6 scenes went as announced.", p.stdout)


if __name__ == "__main__":
    unittest.main()
