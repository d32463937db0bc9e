"""docs/routes.md: from requests through real edges to figures, problems and rollbacks."""
import contextlib
import os
import re
import signal
import threading
import unittest

import test_routes
from cluster import wait_until
from edges import WEB_SERVER, SteadyRequests, web_job
from test_routes import HOST, PLAIN, WEB
from tiers import extended

TIER = "ci"

KEY = {"role": "www", "environment": "prod", "name": "web"}
LABELS = '{via="edge",role="www",environment="prod",job_name="web"}'
ROLLED_BACK = 4
VERDICT = r"the new version failed \d+ of \d+ requests \([\d.]+%; update.max_error_rate is 5%\), and the old one 0 of"


def job(version="1", status=200, watch="200ms", route=PLAIN, **fields):
    return web_job(WEB, [route], env={"VERSION": version, "STATUS": str(status)}, shutdown_delay="1s",
                   update={"watch": watch, "max_error_rate": "5%"}, **fields)


@contextlib.contextmanager
def users(edge):
    """Sends requests, whatever their responses."""
    ending = threading.Event()

    def send():
        while not ending.wait(0.03):
            edge.get(HOST)

    thread = threading.Thread(target=send)
    thread.start()
    try:
        yield
    finally:
        ending.set()
        thread.join()


class TrafficTest(test_routes.Case):
    def publish(self, first, **options):
        """Returns an edge that has the job's instance, and has had no request for it."""
        self.start(**options)
        edge = self.edge()
        self.aurora("job", "run", job=first)
        self.await_instance(edge)
        return edge

    def await_instance(self, edge):
        wait_until(lambda: re.search(r",i0-.*,UP", edge.ask("show stat")) and HOST in edge.ask("show map http.map"),
                   what="the edge has the instance")

    def recent(self):
        return self.c.rpc("getJobTraffic", job=KEY)["result"]["jobTrafficResult"].get("recent", {})

    def expect_figures(self, requests, errors):
        wait_until(lambda: self.recent().get("requests", 0) >= requests, pause=0.2, what=f"{requests} requests")
        self.assertEqual((self.recent()["requests"], self.recent()["errors"]), (requests, errors))

    def test_a_site_with_data_fails_no_request_in_a_release(self):
        def site(version):
            return web_job(WEB, [PLAIN], version, data={"size": "16 MB"})

        edge = self.publish(site("1"), flags=["-mesos_role=aurora"])
        with SteadyRequests(edge, HOST) as quick, SteadyRequests(edge, HOST, path="/sleep/0.5"):
            self.aurora("job", "run", job=site("2"))
            self.aurora("job", "restart", WEB)
        self.assertEqual({b"1", b"2"}, set(quick.bodies))

        # Neither task has waited for its shutdown delay.
        for task in self.c.tasks(statuses=["KILLED"]):
            stop, end = task["taskEvents"][-2:]
            self.assertLess(end["timestamp"] - stop["timestamp"], 10000)

    def test_a_release_that_fails_requests_is_rolled_back(self):
        edge = self.publish(job())
        with users(edge):
            self.assertRegex(self.aurora("job", "run", job=job("2", 500, "2m"), status=ROLLED_BACK), VERDICT)
        edge.wait_for(HOST, b"1")
        self.assertRegex(self.aurora("route", "list"), rf"REQUESTS +ERRORS +TIME.*\n{HOST} .* \d\d+ +\d\d+ +\d+ ms")

    @extended
    def test_so_is_its_whole_application(self):
        def application(version, *more):
            worker = {"job": "www/prod/worker", "command": f"exec sleep 999{version}", "update": {"watch": "0s"}}
            return {"application": "www/prod/store", "jobs": [worker, job(version, *more)]}

        edge = self.publish(application("1"))
        with users(edge):
            failure = self.aurora("job", "run", job=application("2", 500, "2m"), status=ROLLED_BACK)
        self.assertIn("failed at job web. Its update has failed.", failure)
        self.assertRegex(failure, VERDICT)
        self.assertIn("sleep 9991", self.aurora("job", "export", "www/prod/worker"))
        edge.wait_for(HOST, b"1")

    @extended
    def test_so_is_one_that_hangs_or_listens_only_on_the_loopback(self):
        route = PLAIN | {"timeout": "300ms"}
        second_agent = {"where": {"host": "127.0.0.2"}}
        edge = self.publish(job(route=route, **second_agent))
        for old, new, cause in (('== "sleep" else 0', '== "sleep" else 9', VERDICT),
                                ('(("", ', '(("127.0.0.1", ', "cannot be reached by any edge")):
            self.assertIn(old, WEB_SERVER)
            files = {"server.py": {"text": WEB_SERVER.replace(old, new)}}
            with users(edge):
                broken = job("2", watch="15s", route=route, files=files, **second_agent)
                self.assertRegex(self.aurora("job", "run", job=broken, status=ROLLED_BACK), cause)
            edge.wait_for(HOST, b"1")

    @extended
    def test_good_releases_pass_and_so_do_those_without_figures(self):
        edge = self.publish(job())
        with users(edge):
            self.aurora("job", "run", job=job("2", 404, "5s"))
        self.aurora("job", "run", job=job("3", 500, "1s"))

    @extended
    def test_each_request_counts_once(self):
        first = self.publish(job(status=500), schedulers=3)
        second = self.edge("edge2")
        self.await_instance(second)
        for edge in (first, second) * 10:
            edge.get(HOST, "/sleep/0.1")
            edge.get(HOST, "/up")
            edge.get("unknown.test")
        self.expect_figures(40, 20)
        self.assertGreater(self.recent()["responseMs"], 40)
        metrics = self.c.leader().get("/metrics").decode()
        self.assertIn(f"aurora_job_requests_total{LABELS} 40\n", metrics)
        self.assertIn(f"aurora_job_request_errors_total{LABELS} 20\n", metrics)
        wait_until(lambda: "requests (50%) got a status of 5xx" in self.aurora("status"), pause=0.5, what="the problem")
        self.assertNotIn("No problems.", self.aurora("status"))

        # A new HAProxy counts from zero, and here beyond the old one's count.
        def worker():
            return int(re.search(r"Pid: (\d+)", first.ask("show info") + "Pid: 0")[1])
        old = worker()
        os.kill(old, signal.SIGKILL)
        wait_until(lambda: worker() not in (0, old), what="a new HAProxy")
        for _ in range(30):
            first.get(HOST, "/up")
        self.expect_figures(70, 20)

        # A new leader gets only new requests.
        self.c.leader().stop()
        self.c.leader()
        wait_until(lambda: second.get(HOST, "/up") and self.recent(), pause=1, what="figures at the next leader")
        self.assertEqual(self.recent()["errors"], 0)

    def test_a_response_time_is_the_mean_of_its_interval(self):
        edge = self.publish(job())
        for _ in range(200):
            edge.get(HOST)
        self.expect_figures(200, 0)
        before = self.recent()["responseMs"] * 200
        edge.get(HOST, "/sleep/1.5")
        self.expect_figures(201, 0)
        self.assertTrue(1500 <= self.recent()["responseMs"] * 201 - before + 1 < 5000, self.recent())

        (usage,) = self.c.rpc("getJobUsageHistory", job=KEY)["result"]["jobUsageHistoryResult"]["jobs"]
        self.assertEqual(usage["total"]["requests"], 201)
        self.assertAlmostEqual(usage["total"]["responseMs"], self.recent()["responseMs"], delta=0.1)

    @extended
    def test_the_field_is_checked_and_exported(self):
        self.start()
        plain = {"job": WEB, "command": "exec sleep 999", "update": {"watch": "1s", "max_error_rate": "0.5%"}}
        self.assertIn('has no effect without "routes"', self.aurora("job", "run", job=plain))
        self.assertIn('"0.5%"', self.aurora("job", "export", "--settings", WEB))
        self.assertIn("update.watch below 5 s", self.aurora("job", "plan", job=job()))
        for value, rule in (("101%", "at most 100%"), ("-1%", "at least 0%"), ("few", "a percentage")):
            bad = plain | {"update": {"max_error_rate": value}}
            self.assertIn(f'"update.max_error_rate" must be {rule}', self.aurora("job", "plan", job=bad, status=None))


if __name__ == "__main__":
    unittest.main()
