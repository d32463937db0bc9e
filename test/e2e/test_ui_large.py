"""The page of a job with 10,000 instances stays usable: few elements, whatever the number of instances."""
import unittest

from browser import Browser
from cluster import Cluster
from scene import config, key

TIER = "full"

N = 10000
MOST_ELEMENTS = 1500
JOB = "ads/prod/huge"


class Large(unittest.TestCase):
    def test_job(self):
        with Cluster(agents=200, simulate=True, agent_resources="cpus:64;mem:65536;disk:1000000;ports:[31000-32000]",
                     flags=[f"-max_tasks_per_job={N}"]) as c:
            description = {"key": key(JOB), "owner": {"user": "ads"}, "instanceCount": N, "taskConfig": config(key(JOB), "sleep 1000", ram=64)}
            self.assertEqual("OK", c.rpc("createJob", description=description)["responseCode"])
            browser = Browser(f"http://127.0.0.1:{c.scheduler.http_port}")
            try:
                self.follow(browser)
            finally:
                browser.close()

    def follow(self, browser):
        browser.open(f"/scheduler/{JOB}", "All 10,000 instances run")
        browser.find("canvas.big")
        browser.open(f"/scheduler/{JOB}", "All 10,000 instances run")
        paint = browser.js("return performance.getEntriesByName('first-contentful-paint')[0].startTime")
        print(f"total first paint after {paint:.0f} ms", flush=True)
        browser.press("Table")
        browser.find("table.long tr:nth-child(20)")
        browser.js("scrollTo(0, 200000)")
        browser.wait("6050")
        self.assertLess(browser.js("return document.querySelectorAll('*').length"), MOST_ELEMENTS)
        self.assertGreater(browser.js("return document.documentElement.scrollHeight"), 300000)
        self.assertEqual([], browser.errors())


if __name__ == "__main__":
    unittest.main()
