"""A scheduler that does not lead answers reads with ?stale=true from its own state, and says how old that is."""
import json
import time
import unittest

from cluster import Cluster, wait_until

READ = "/api/v1/getRoleSummary"


class StaleTest(unittest.TestCase):
    def read(self, scheduler):
        """Returns the roles that it knows, and the lag, which is None from a leader."""
        status, _, body = scheduler.request("GET", f"{READ}?stale=true")
        self.assertEqual(status, 200, body)
        answer = json.loads(body)
        return {s["role"] for s in answer["result"]["roleSummaryResult"]["summaries"]}, answer.get("lag")

    def create(self, c, role):
        task = {"job": {"role": role, "environment": "prod", "name": "j"}, "executorConfig": {"name": "CommandExecutor", "data": "true"},
                "resources": [{"numCpus": 1}, {"ramMb": 1}, {"diskMb": 1}]}
        answer = c.rpc("createJob", description={"key": task["job"], "instanceCount": 1, "taskConfig": task})
        self.assertEqual(answer["responseCode"], "OK", answer)

    def test_reads_of_a_standby(self):
        with Cluster(simulate=True, schedulers=3, session_ms=4000) as c:
            standby, other = c.followers()
            self.create(c, "a")
            self.create(c, "b")  # a follower may hear of a position only with the next one
            wait_until(lambda: "a" in self.read(standby)[0], 30, what="the standby knows the job")
            wait_until(lambda: self.read(standby)[1]["positions"] <= 1, 30, what="the standby has caught up")
            self.assertLess(abs(self.read(standby)[1]["changedMs"] / 1000 - time.time()), 60)
            self.assertEqual(self.read(c.scheduler), ({"a", "b"}, None))

            wait_until(lambda: standby.request("GET", "/leaderhealth")[0] == 503, 30, what="the standby knows the leader")
            for path in (READ, f"{READ}?stale=false", "/api/v1/explain?job=a/prod/j&stale=true"):
                self.assertEqual(standby.request("GET", path)[0], 307, path)
            self.assertEqual(standby.request("POST", "/api/v1/killTasks?stale=true", "{}")[0], 307)
            self.assertEqual(standby.request("POST", f"{READ}?stale", "{}")[0], 200)

            other.kill9()
            c.scheduler.kill9()  # without a quorum nobody can lead
            wait_until(lambda: standby.request("GET", READ)[0] == 503, 30, what="nobody leads")
            self.assertIn("a", self.read(standby)[0])


if __name__ == "__main__":
    unittest.main()
