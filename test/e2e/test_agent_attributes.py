"""Attributes of agents reach clients as the master reports them."""
import json
import unittest

from cluster import Cluster


class AttributesTest(unittest.TestCase):
    def test_numbers_and_strings(self):
        with Cluster(agents=300, simulate=True, master_flags=["--attributes=rack:7;load:1.5;zone:a"]) as c:
            for _ in range(2):  # the second response comes from the cached list
                agents = [a["attributes"] for a in json.loads(c.scheduler.get("/api/v1/cluster"))["agents"]]
                self.assertEqual({(float(a["rack"]), a["load"], a["zone"]) for a in agents}, {(7, "1.5", "a")})


if __name__ == "__main__":
    unittest.main()
