"""With 10,000 roles, the pages that list all metrics are complete and current, and take many short iterations.

It counts work instead of time, and therefore needs the sanitizer build (test/lib/work.h).
"""
import gzip
import json
import socket
import struct
import unittest
from urllib.request import Request, urlopen

import costs
from cluster import wait_until
from tiers import in_ci

TIER = "full"

ROLES = 10_000
METRICS_PER_ROLE = 15
SHOWN_SERIES = 20_000


def role_metrics(names):
    return [name for name in names if "_per_role_" in name]


def names_of(text):
    return [line.split(" ")[0] for line in text.decode().split("\n")]


class MetricPagesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(costs.MeteredCluster(None, 1, [f"-metrics_max_job_series={SHOWN_SERIES}"]))
        cls.cluster.call_all(costs.collection_calls("quotas", ROLES)[0])
        cls.port = cls.cluster.scheduler.http_port

    def get(self, path, **headers):
        with urlopen(Request(f"http://127.0.0.1:{self.port}{path}", headers=headers), timeout=120) as response:
            return response.read()

    def send(self, data):
        sock = self.enterContext(socket.create_connection(("127.0.0.1", self.port), 120))
        sock.sendall(data)
        return sock

    def assert_spread(self, name):
        cost = self.cluster.costs[name]
        self.assertGreater(cost.work, ROLES * METRICS_PER_ROLE, "this build does not count work")
        self.assertLess(cost.worst_work, cost.work / 2)

    def test_no_iteration_writes_a_whole_page(self):
        for path in ("/vars", "/vars.json", "/vars.json?pretty", "/metrics", "/graphdata"):
            with self.subTest(path):
                self.assertEqual(self.cluster.measure_page(path, path), 200)
                self.assert_spread(path)

    def test_every_page_has_every_metric(self):
        names = role_metrics(names_of(self.get("/vars")))
        self.assertEqual(len(names), ROLES * METRICS_PER_ROLE)
        self.assertTrue(names == sorted(set(names)))
        for path in ("/vars.json?pretty", "/graphdata"):
            body = gzip.decompress(self.get(path, **{"Accept-Encoding": "gzip"}))
            self.assertTrue(role_metrics(json.loads(body)) == names, path)

        lines = self.get("/metrics").decode().splitlines()
        self.assertEqual(sum('{role="' in line for line in lines), SHOWN_SERIES)
        self.assertIn(f'aurora_job_series{{shown="no"}} {len(names) - SHOWN_SERIES}', lines)
        families = [line.split(" ")[2] for line in lines if line.startswith("# TYPE")]
        self.assertEqual(len(families), len(set(families)))

    @in_ci
    def test_http_1_0_gets_the_length(self):
        with self.send(b"GET /vars HTTP/1.0\r\n\r\n").makefile("rb") as f:
            head, _, body = f.read().partition(b"\r\n\r\n")
        self.assertIn(f"Content-Length: {len(body)}".encode(), head.split(b"\r\n"))
        self.assertEqual(len(role_metrics(names_of(body))), ROLES * METRICS_PER_ROLE)

    def test_values_are_current_and_sampled(self):
        name = "quota_per_role_role9999_ram_mb"
        for ram_mb in (123456, 654321):
            quota = {"resources": [{"numCpus": 1}, {"ramMb": ram_mb}, {"diskMb": 1}]}
            self.cluster.call_all([("setQuota", {"ownerRole": "role9999", "quota": quota})])
            self.assertTrue(f"\n{name} {ram_mb}\n".encode() in self.get("/vars"))
        wait_until(lambda: self.get(f"/graphdata?metrics={name}").endswith(b",654321]]}"), 60, 0.1)

    def test_unread_pages_are_charged_until_the_client_leaves(self):
        def status():
            return self.cluster.measure_page("probe", "/graphdata?metrics=jvm_uptime_secs")
        sock = self.send(b"GET /vars HTTP/1.1\r\nHost: x\r\n\r\n" * 40)
        wait_until(lambda: status() == 429, 60, 0.01)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        sock.close()
        wait_until(lambda: status() == 200, 60, 0.01)


if __name__ == "__main__":
    unittest.main()
