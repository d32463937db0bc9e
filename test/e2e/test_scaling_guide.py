"""The cron job of docs/cron-and-quotas.md#scale-with-a-queue, with a real Redis."""
import re
import subprocess
import unittest
from pathlib import Path

from cluster import free_port, wait_until
from schedules import NOT_DUE
from test_tokens import TokenCase
from tree import ROOT

TIER = "ci"

PAGE = Path(ROOT, "docs/cron-and-quotas.md").read_text(encoding="utf-8").partition("## Scale with a queue")[2]


class ScalingTest(TokenCase):
    def release(self, version, *options):
        worker = {"job": "shop/prod/worker", "command": f"exec sleep 999{version}", "cpus": 0.1, "ram": 16,
                  "update": {"watch": "0s", "batch": 5}}
        self.aurora(" ".join(["job run", *options, "-"]), job={"application": "shop/prod/store", "jobs": [worker]})

    def workers(self):
        return len(self.c.tasks(jobName="worker", statuses=["RUNNING"]))

    def test_the_size_follows_the_queue_through_a_release_and_a_revert(self):
        c = self.prepare(simulate=False)
        c.start()
        port = str(free_port())
        argv = ["redis-server", "--port", port, "--bind", "127.0.0.1", "--save", ""]
        redis = self.enterContext(subprocess.Popen(argv, stdout=subprocess.DEVNULL))
        self.addCleanup(redis.kill)
        push = ["redis-cli", "-e", "-p", port, "rpush", "tasks", *["task"] * 250]
        wait_until(lambda: subprocess.run(push, capture_output=True, check=False).returncode == 0)
        self.release(1)

        create, store = re.search(r"`aurora (token create .*) \| aurora (.*)`", PAGE).groups()
        token = self.aurora(create).stdout
        self.aurora(store, input=token)
        (text,) = re.findall(r"(?s)```yaml\n(.*?)```", PAGE)
        for old, new in (("* * * * *", NOT_DUE), ("-h redis", f"-p {port}"), ("aurora job", f"{c.build}/aurora job"),
                         ("https://127.0.0.1:8443", f"http://127.0.0.1:{c.scheduler.http_port}")):
            text = text.replace(old, new)
        self.aurora("job run -", input=text)
        self.aurora("cron start --wait shop/prod/scaler")
        self.assertEqual(self.workers(), 3)

        self.release(2, "--keep-instances")
        self.assertEqual(self.workers(), 3)
        self.aurora("app revert shop/prod/store")
        self.assertEqual(self.workers(), 3)

        # The cron job and its token still work, and the token is good for no other job.
        subprocess.run(push, capture_output=True, check=True)
        self.aurora("cron start --wait shop/prod/scaler")
        self.assertEqual(self.workers(), 5)
        for line in "job scale shop/prod/scaler 2", "job stop shop/prod/scaler", "app revert shop/prod/store":
            self.assertIn("scaler lacks the grant", self.aurora(line, token=token.strip(), status=None).stderr, line)

        redis.kill()
        self.assertNotEqual(self.aurora("cron start --wait shop/prod/scaler", status=None).returncode, 0)
        self.assertEqual(self.workers(), 5)


if __name__ == "__main__":
    unittest.main()
