"""A page stays useful while its scheduler is away, and follows the leadership to another one."""
import http.client
import os
import signal
import ssl
import unittest

from browser import Browser
from certs import Authority
from cluster import Cluster, free_port, wait_until
from tiers import extended, in_ci
from scene import config, key

TIER = "full"

JOB = "ads/prod/hello"
PAGE = f"/scheduler/{JOB}?config=1"


class FailOver(unittest.TestCase):
    """A page is open when its scheduler is killed."""

    def setUp(self):
        self.c = Cluster(schedulers=3, start=False)
        self.addCleanup(self.c.close)
        cert, cert_key = Authority(self.c.dir).issue("scheduler")
        for s in self.c.schedulers:
            s.https_port = free_port()
            s.argv += [f"-https_port={s.https_port}", f"-tls_cert={cert}", f"-tls_key={cert_key}"]
        self.c.start()
        self.old = self.c.leader()
        description = {"key": key(JOB), "owner": {"user": "ads"}, "instanceCount": 1, "taskConfig": config(key(JOB), "sleep 1000")}
        self.assertEqual("OK", self.c.rpc("createJob", description=description)["responseCode"])

    def open_page(self, address):
        self.address = address
        self.browser = Browser(address(self.old), ["--ignore-certificate-errors"])
        self.addCleanup(self.browser.close)
        self.browser.open(PAGE, "Its instance runs")

    def lose_scheduler(self, address):
        self.open_page(address)
        self.old.kill9()
        self.browser.wait("Reconnecting, as of")
        self.assertIn("Its instance runs", self.browser.text())

    def goes_on_at(self, scheduler):
        self.assertIsNot(self.old, scheduler)
        wait_until(lambda: self.browser.js("return location.href") == self.address(scheduler) + PAGE, 60,
                   what="the page has moved to the new leader")
        self.browser.wait("Its instance runs")

    @in_ci
    def test_scheduler_returns(self):
        self.lose_scheduler(lambda s: f"http://127.0.0.1:{s.http_port}")
        new = self.c.leader()
        self.old.start(active=False)
        self.goes_on_at(new)

    @extended
    def test_scheduler_is_gone_for_good(self):
        self.lose_scheduler(lambda s: f"http://127.0.0.1:{s.http_port}")
        self.goes_on_at(self.c.leader())

    @extended
    def test_scheduler_falls_silent(self):
        """As after a power loss, no connection is closed."""
        self.open_page(lambda s: f"http://127.0.0.1:{s.http_port}")
        self.browser.wait("Live")
        os.kill(self.old.pid, signal.SIGSTOP)
        try:
            self.browser.wait("Reconnecting, as of")
        finally:
            self.old.kill9()

    @extended
    def test_over_tls(self):
        moved = self.c.followers()[0].request("GET", PAGE, headers={"X-Forwarded-Proto": "https"})[1]["Location"]
        self.assertEqual(moved, f"https://127.0.0.1:{self.old.https_port}{PAGE}")
        direct = http.client.HTTPSConnection("127.0.0.1", self.c.followers()[0].https_port, timeout=60,
                                             context=ssl.create_default_context(cafile=f"{self.c.dir}/ca.pem"))
        self.addCleanup(direct.close)
        direct.request("GET", PAGE)
        self.assertEqual(direct.getresponse().headers["Location"], moved)
        self.lose_scheduler(lambda s: f"https://127.0.0.1:{s.https_port}")
        self.goes_on_at(self.c.leader())


if __name__ == "__main__":
    unittest.main()
