"""Updates, drains and restarts where no CPU is free. Commands really run, so a real Mesos can be used too."""

import itertools
import os
import time
import unittest
from typing import Any

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from full_cluster import ROLE, Stream, deploy, drain, is_drained, running, span, update_states
from tiers import extended

SERVICE: dict[str, Any] = {"command": "exec sleep 999", "update": {"watch": "1s"}}
DEADLINE_S = 150


class FullCluster(unittest.TestCase):
    def setUp(self) -> None:
        # The half CPU is for executors.
        self.c = self.enterContext(Cluster(agents=2, agent_resources="cpus:4.5;mem:2048;disk:4096",
                                           flags=["-mesos_role=aurora"], master_flags=["--agent-hostname=host%d"]))

    def start(self, name: str, instances: int = 1, **fields: Any) -> str:
        """Returns the host of an instance."""
        deploy(self.c, name, instances=instances, **{**SERVICE, **fields})
        wait_until(lambda: len(running(self.c, name)) == instances, DEADLINE_S)
        return str(running(self.c, name)[0]["assignedTask"]["slaveHost"])

    def fewest_running(self, name: str) -> int:
        """Right after any of the job's tasks was stopped."""
        spans = [span(t, {"RUNNING"}) for t in self.c.tasks(role=ROLE, jobName=name)]
        return min(sum(began <= at < ended for began, ended in spans) for _, at in spans if at <= time.time())

    @extended
    def test_an_update_and_a_drain_complete_while_batch_jobs_keep_arriving(self) -> None:
        self.start("web", 2, cpus=1)
        stream = Stream(self.c, itertools.cycle(["sleep 4", "sleep 9", "sleep 6"]), backlog=4)
        self.assertTrue(stream.run_until(lambda: stream.submitted >= 10, DEADLINE_S))

        deploy(self.c, "web", instances=2, cpus=2, **SERVICE)
        self.assertTrue(stream.run_until(lambda: update_states(self.c) == {"ROLLED_FORWARD"}, DEADLINE_S))

        host = running(self.c, "web")[0]["assignedTask"]["slaveHost"]
        drain(self.c, [host])
        self.assertTrue(stream.run_until(lambda: is_drained(self.c, host), DEADLINE_S))
        self.assertTrue(stream.run_until(lambda: len(running(self.c, "web")) == 2, DEADLINE_S))
        self.assertEqual(self.fewest_running("web"), 1)

    def block_drain(self) -> str:
        host = self.start("db", cpus=1, data={"size": "64 MB"})
        self.start("filler", cpus=4)
        self.start("web", cpus=2)
        drain(self.c, [host])
        wait_until(lambda: self.c.scheduler.var("blocked_successors") == 1, DEADLINE_S)
        self.assertTrue(running(self.c, "db"))
        return host

    @extended
    def test_a_drain_stops_data_when_all_else_has_left(self) -> None:
        host = self.block_drain()
        self.c.rpc("killTasks", job={"role": ROLE, "environment": "prod", "name": "filler"})
        wait_until(lambda: is_drained(self.c, host), DEADLINE_S)
        web, db = (self.c.tasks(role=ROLE, jobName=name, slaveHosts=[host])[0] for name in ("web", "db"))
        self.assertLessEqual(span(web, {"DRAINING"})[1], span(db, {"DRAINING"})[0])

    @extended
    def test_a_drain_stops_data_at_its_timeout(self) -> None:
        host = self.block_drain()
        drain(self.c, [host], timeout_s=1)
        wait_until(lambda: is_drained(self.c, host), DEADLINE_S)

    def restart(self, *options: str) -> str:
        env = client_env(self.c.scheduler.http_port, PATH=os.environ["PATH"])
        return str(run_aurora("job", "restart", f"{ROLE}/prod/web", *options, env=env).stderr)

    def test_a_restart_uses_surge(self) -> None:
        self.start("web", cpus=4, update={"watch": "1s", "surge": 1})
        self.assertNotIn("surge", self.restart())
        self.assertEqual(self.fewest_running("web"), 1)
        self.assertEqual(len(running(self.c, "web")), 1)

    @extended
    def test_a_restart_says_why_it_does_without_surge(self) -> None:
        self.start("web", cpus=4, stop="100s", update={"watch": "1s", "surge": 1})
        self.assertIn("outlast its timeout", self.restart("--timeout", "100s"))
        self.start("filler", cpus=4)
        self.assertIn("update.surge is not used, because no extra instance fits", self.restart())


if __name__ == "__main__":
    unittest.main()
