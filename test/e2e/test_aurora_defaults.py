"""Calls whose defaults must serve the scripts of Aurora's users."""
import json
import subprocess
import unittest

from cluster import Cluster, wait_until
from command_line import client_env

JOB = {"command": "sim:kill=0", "cpus": 0.1, "ram": 16, "disk": 16}
WAITS, GOES_AHEAD = "waits", "goes ahead"


def drain_request(route, host, even_if_blocked):
    """The path, the content type and the body. even_if_blocked may be None."""
    if route != "/api":
        args = {"hosts": {"hostNames": [host]}, "timeoutSecs": 3600, "evenIfBlocked": even_if_blocked,
                "defaultSlaPolicy": {"percentageSlaPolicy": {"percentage": 0, "durationSecs": 0}}}
        return f"{route}/slaDrainHosts", "application/json", {k: v for k, v in args.items() if v is not None}

    args = {"1": {"rec": {"1": {"set": ["str", 1, host]}}},
            "2": {"rec": {"1": {"rec": {"1": {"dbl": 0}, "2": {"i64": 0}}}}}, "3": {"i64": 3600}}
    if even_if_blocked is not None:
        args["100"] = {"tf": int(even_if_blocked)}
    return route, "application/x-thrift", [1, "slaDrainHosts", 1, 0, args]


class DrainTest(unittest.TestCase):
    def outcome(self, c, name, route, even_if_blocked):
        """Drains the only agent."""
        key = {"role": "www", "environment": "prod", "name": name}
        c.rpc("applyJob", job=f"www/prod/{name}", **JOB)
        c.wait_statuses(["RUNNING"], jobName=name)
        host = c.tasks(jobName=name)[0]["assignedTask"]["slaveHost"]
        path, kind, body = drain_request(route, host, even_if_blocked)
        c.scheduler.request("POST", path, json.dumps(body, separators=(",", ":")), {"Content-Type": kind})

        def decided():
            if c.tasks(jobName=name, statuses=["KILLED"]):
                return GOES_AHEAD
            return "--even-if-blocked" in str(c.rpc("getJobStatus", job=key)) and WAITS
        outcome = wait_until(decided, 60, what=f"the drain through {route}")
        c.rpc("killTasks", job=key)
        c.rpc("endMaintenance", hosts={"hostNames": [host]})
        return outcome

    def test_the_route_and_the_argument_decide(self):
        expected = {("/api", None): GOES_AHEAD, ("/api", False): WAITS, ("/apibeta", None): GOES_AHEAD,
                    ("/api/v1", None): WAITS, ("/api/v1", True): GOES_AHEAD}
        with Cluster(simulate=True) as c:
            self.assertEqual({call: self.outcome(c, f"job{i}", *call) for i, call in enumerate(expected)}, expected)


class RestartTest(unittest.TestCase):
    def test_only_the_default_watch_yields_to_a_short_timeout(self):
        c = self.enterContext(Cluster(simulate=True))
        cases = [({}, ["--timeout=80s"], 30), ({}, ["--timeout=10m"], 45), ({}, [], 45),
                 ({"watch": "50s"}, ["--timeout=80s"], 50), ({}, ["--timeout=80s", "--watch-secs=45"], 45)]
        for i, (update, options, seconds) in enumerate(cases):
            key = {"role": "www", "environment": "prod", "name": f"job{i}"}
            c.rpc("applyJob", job=f"www/prod/job{i}", instances=2, update=update, **JOB)
            c.wait_statuses(["RUNNING"] * 2, jobName=f"job{i}")
            words = [f"{c.build}/aurora", "job", "restart", *options, f"www/prod/job{i}"]
            client = self.enterContext(subprocess.Popen(words, env=client_env(c.scheduler.http_port),
                                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            self.addCleanup(client.kill)
            (restart,) = wait_until(
                lambda k=key: c.rpc("getJobStatus", job=k)["result"]["jobStatusResult"].get("restarts"), 60)
            self.assertEqual(restart["settings"]["watchMs"], seconds * 1000, options)


if __name__ == "__main__":
    unittest.main()
