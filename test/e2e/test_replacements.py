"""Replacements that have gone wrong in other schedulers, through the command line. A real Mesos can be used too."""
import time
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from full_cluster import span
from tiers import in_ci

TIER = "full"

KEY = "www/prod/web"
DEADLINE_S = 180


class Replacements(unittest.TestCase):
    def start(self, agents):
        self.c = self.enterContext(Cluster(agents=agents, agent_resources="cpus:2.5;mem:2048;disk:4096",
                                           flags=["-mesos_role=aurora"], master_flags=["--agent-hostname=node%d"]))
        wait_until(lambda: self.c.scheduler.var("outstanding_offers") == agents, DEADLINE_S)

    def aurora(self, line, job=None, status=0):
        env = client_env(self.c.scheduler.http_port, AURORA_CLIENT_SPEED="10")
        return run_aurora(*line.split(), env=env, job=job, status=status, timeout=DEADLINE_S).stdout

    def deploy(self, version, options="", status=0, update=None, **fields):
        job = {"job": KEY, "command": "exec sleep 999", "env": {"VERSION": str(version)}, "instances": 2,
               "update": {"watch": "1s"} | (update or {})}
        self.aurora(f"job run {options} -", job | fields, status)

    def rebalance(self):
        wait_until(lambda: "new leader" not in self.aurora(f"job rebalance --dry-run {KEY}", status=None), DEADLINE_S)
        self.aurora(f"job rebalance {KEY}")

    def status(self):
        job = {"role": "www", "environment": "prod", "name": "web"}
        return self.c.rpc("getJobStatus", job=job)["result"]["jobStatusResult"]

    def running(self, field):
        return [i[field] for i in self.status()["instances"] if i["status"] == "RUNNING"]

    def wait_for_versions(self, *versions):
        wait_until(lambda: self.running("version") == list(versions), DEADLINE_S, what=f"the versions {versions}")

    def fewest_running(self, for_s=0.0):
        """Right after any task has ended, counting those that had been running for that long."""
        spans = [span(t, {"RUNNING"}) for t in self.c.tasks(jobName="web")]
        return min(sum(began + for_s <= at < ended for began, ended in spans) for _, at in spans if at <= time.time())

    @in_ci
    def test_two_drains_share_one_budget(self):
        """hashicorp/nomad#25979"""
        self.start(3)
        self.deploy(1)
        first, second = self.running("host")
        self.assertNotEqual(first, second)
        self.aurora(f"agent drain --detach {first}")
        self.aurora(f"agent drain {second}")
        self.wait_for_versions(1, 1)
        self.assertFalse({first, second} & set(self.running("host")))
        self.assertEqual(self.fewest_running(), 1)

    def test_a_drain_watches_each_replacement(self):
        """hashicorp/nomad#4589"""
        self.start(2)
        self.aurora("agent drain node2")
        self.deploy(1, update={"watch": "4s"}, max_unavailable=1)
        self.aurora("agent activate node2")
        last_start = max(span(t, {"RUNNING"})[0] for t in self.c.tasks())
        wait_until(lambda: time.time() - last_start >= 4, DEADLINE_S, what="both have run for a whole watch")
        self.aurora("agent drain node1")
        self.assertEqual(self.fewest_running(for_s=3.9), 1)

    def test_a_canary_that_was_drained_is_promoted(self):
        """hashicorp/nomad#17842"""
        self.start(2)
        self.deploy(1)
        self.deploy(2, update={"canary": 1})
        self.aurora(f"agent drain {self.running('host')[0]}")
        self.wait_for_versions(2, 1)
        self.aurora(f"update promote --wait {KEY}")
        self.assertEqual((self.running("version"), self.fewest_running()), ([2, 2], 1))

    def test_a_drain_does_not_bring_a_failed_canary_back(self):
        """hashicorp/nomad#5619"""
        self.start(2)
        self.deploy(1)
        self.deploy(2, status=4, command="exit 1", update={"canary": 1, "watch": "5s"})
        self.aurora(f"agent drain {self.running('host')[0]}")
        self.wait_for_versions(1, 1)

    def test_a_revert_does_not_pause_for_canaries(self):
        """hashicorp/nomad#10882"""
        self.start(1)
        for version in 1, 2:
            self.deploy(version, update={"canary": 1})
        self.aurora(f"update promote --wait {KEY}")
        self.aurora(f"job revert {KEY}")
        self.assertNotIn("updateId", self.status())
        self.assertNotIn(2, self.running("version"))

    def test_a_forced_drain_without_room_awaits_a_slow_stop(self):
        """hashicorp/nomad#16117"""
        self.start(1)
        self.deploy(1, instances=1, command="trap '' TERM; sleep 999", stop="5s")
        self.aurora("agent drain --yes node1")
        self.assertEqual([t["status"] for t in self.c.tasks(slaveHosts=["node1"])], ["KILLED"])
        self.aurora("agent activate node1")
        self.wait_for_versions(1)

    def test_instances_that_never_became_ready_do_not_block_a_drain(self):
        """kubernetes/kubernetes#72320"""
        self.start(2)
        self.deploy(1, "--detach", max_unavailable=1, health={"command": "false", "grace": "1h"})
        wait_until(lambda: len(self.c.tasks(statuses=["STARTING"])) == 2, DEADLINE_S)
        host = self.status()["instances"][0]["host"]
        self.aurora(f"agent drain {host}")
        self.assertEqual({t["status"] for t in self.c.tasks(slaveHosts=[host])}, {"KILLED"})

    def test_a_single_instance_with_surge_stays_up_in_a_drain(self):
        """kubernetes/kubernetes#114877"""
        self.start(2)
        self.deploy(1, instances=1, update={"surge": 1})
        (host,) = self.running("host")
        self.aurora(f"agent drain {host}")
        wait_until(lambda: self.running("instanceId") == [0], DEADLINE_S)
        self.assertNotEqual(self.running("host"), [host])
        self.assertEqual(self.fewest_running(), 1)

    def test_one_instance_on_every_host_can_be_restarted(self):
        """kubernetes/kubernetes#90151"""
        self.start(2)
        self.deploy(1, max_unavailable=1, where={"per host": 1})
        before = self.running("taskId")
        self.aurora(f"job restart {KEY}")
        self.assertEqual((len({*before, *self.running("taskId")}), self.fewest_running()), (4, 1))

    def test_a_new_leader_waits_for_the_instance_that_is_starting(self):
        """d2iq-archive/marathon#2688"""
        self.start(1)
        self.deploy(1)
        ready, checks = Path(self.c.scheduler.dir, "ready"), Path(self.c.scheduler.dir, "checks")
        checks.touch()
        checks.chmod(0o666)
        check = f"echo >>{checks}; test -e {ready}"
        self.deploy(2, "--detach", health={"command": check, "every": "1s", "grace": "1h"})
        wait_until(lambda: self.c.tasks(statuses=["STARTING"]), DEADLINE_S)
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        before = checks.stat().st_size
        wait_until(lambda: checks.stat().st_size >= before + 4, DEADLINE_S, what="four checks under the new leader")
        self.assertEqual(self.running("version"), [1])

        ready.touch()
        self.wait_for_versions(2, 2)
        self.assertEqual(self.fewest_running(), 1)

    def test_a_rollback_that_cannot_start_spares_the_other_instances(self):
        """d2iq-archive/marathon#4046"""
        self.start(1)
        gone = Path(self.c.scheduler.dir, "gone")
        job = {"command": f"test ! -e {gone} && exec sleep 999", "instances": 3, "update": {"watch": "5s"}}
        self.deploy(1, **job)
        untouched = self.running("taskId")[1:]
        gone.touch()
        self.deploy(2, status=4, **job)
        self.assertEqual(self.running("taskId")[-2:], untouched)

    def test_rebalancing_ends_with_more_instances_than_agents(self):
        """kubernetes-sigs/descheduler#263"""
        self.start(2)
        self.aurora("agent drain node2")
        self.deploy(1, instances=5)
        self.aurora("agent activate node2")
        for _ in range(2):
            self.rebalance()
            self.assertEqual((self.running("host").count("node2"), len(self.c.tasks())), (2, 7))

    def test_rebalancing_stops_nothing_for_a_full_agent(self):
        """kubernetes-sigs/descheduler#1237"""
        self.start(2)
        self.deploy(1, job="www/prod/filler", instances=1, cpus=2, where={"host": "node2"})
        self.deploy(1, cpus=1)
        self.rebalance()
        self.assertEqual([t["status"] for t in self.c.tasks()], ["RUNNING"] * 3)


if __name__ == "__main__":
    unittest.main()
