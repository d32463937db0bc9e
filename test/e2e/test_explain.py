"""What users and operators are told about tasks that do not run."""
import json
import os
import re
import unittest

from cluster import Cluster, wait_until

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")


def job(name, cpus=0.1, command="sleep 1000"):
    key = {"role": "www-data", "environment": "prod", "name": name}
    config = {"job": key, "owner": {"user": "www-data"}, "isService": True,
              "resources": [{"numCpus": cpus}, {"ramMb": 16}, {"diskMb": 16}],
              "executorConfig": {"name": "CommandExecutor", "data": command}}
    return {"key": key, "owner": {"user": "www-data"}, "instanceCount": 1, "taskConfig": config}


class ExplainTest(unittest.TestCase):
    def test_the_example_of_the_manual(self):
        with open(f"{ROOT}/docs/rpc.md") as f:
            request, answer = re.search(r"curl \S+ -d '([^']*)' \S+/explain\n.*?```json\n(.*?)```", f.read(), re.S).groups()
        with Cluster(simulate=True, agents=2, master_flags=["--agent-hostname=agent-%d"]) as c:
            wait_until(lambda: c.scheduler.var("outstanding_offers") == 2, 30, what="offers")
            new = c.rpc("explain", description=job("web", cpus=8))["result"]["explainResult"]
            self.assertEqual(new, json.loads(answer))
            self.assertEqual(c.rpc("createJob", description=job("web", cpus=8))["responseCode"], "OK")
            pending = c.rpc("explain", **json.loads(request))["result"]["explainResult"]
            self.assertTrue(pending.pop("summary").startswith(new.pop("summary")))
            self.assertEqual(pending, new)

    def test_an_agent_that_fails_every_task(self):
        with Cluster(simulate=True, master_flags=["--agent-hostname=agent-%d"]) as c:
            self.assertNotIn(b"fail at startup", c.scheduler.request("GET", "/agents")[2])
            for name in "abc":
                c.rpc("createJob", description=job(name, command="sim: lifetime=10 outcome=failed:1"))
            wait_until(lambda: c.scheduler.var("black_hole_agents_doubted") == 1, 60, what="doubts")
            page = c.scheduler.request("GET", "/agents")[2].decode()
            self.assertRegex(page, r"Agents on which tasks fail at startup: 1</p>\s*<ul>\s*<li>agent-1 \(3 jobs\): deprioritized for")


if __name__ == "__main__":
    unittest.main()
