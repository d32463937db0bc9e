"""No request stalls the leader, and costs grow linearly. The cases are generated: see test/lib/cost_cases.py.

It counts work instead of time, and therefore needs the sanitizer build (test/lib/work.h).
"""
import unittest
from pathlib import Path

import cost_cases
import costs
from cluster import wait_until
from stored import api, encode, storage

ITERATION_WORK = 20_000_000  # basic blocks; `make bench` has the CPU time of the same cases
NOISE_WORK = 3_000_000  # timers and status updates that fall into a measurement
TENFOLD = 20  # the most that ten times the size may cost: n log n passes, n squared does not
COLLECTIONS = {"roles": 50, "quotas": 50, "jobs": 100, "cron jobs": 100, "updates": 50, "agents": 100,
               "pending tasks": 400, "running tasks": 200}


def oversized_backup():
    """Pending tasks that an earlier release, or Java Aurora, has accepted."""
    def constraint(name="rack", **kind):
        return api.Constraint(name, api.TaskConstraint(**kind))
    all_but_one = [str(rack) for rack in range(20000) if rack != 40]
    configs = {
        "preference": {"metadata": [api.Metadata("aurora.prefer.rack", "7" + "," * 4000000)]},
        "preferences": {"metadata": [api.Metadata(f"aurora.prefer.a{i}", "b") for i in range(5000)]},
        "constraints": {"constraints": [constraint(limit=api.LimitConstraint(5 + i)) for i in range(5000)]},
        "values": {"constraints": [constraint(value=api.ValueConstraint(True, all_but_one))]},
        "name": {"constraints": [constraint("x" * 100000, value=api.ValueConstraint(True, ["a"]))]},
    }
    tasks = []
    for name, fields in configs.items():
        config = api.TaskConfig(job=api.JobKey(**costs.key(name)), tier="preemptible", isService=True,
                                resources=[api.Resource(**r) for r in cost_cases.RESOURCES],
                                executorConfig=api.ExecutorConfig("CommandExecutor", "sleep 1000"), **fields)
        tasks.append(api.ScheduledTask(api.AssignedTask(taskId=name, task=config, instanceId=0),
                                       api.ScheduleStatus.PENDING,
                                       taskEvents=[api.TaskEvent(1, api.ScheduleStatus.PENDING)]))
    return list(configs), encode(storage.Snapshot(timestamp=1, tasks=tasks))


class CostsTest(unittest.TestCase):
    def assert_no_stall(self, measured):
        self.assertTrue(all(cost.work for cost in measured.values()), "this build does not count work")
        name = max(measured, key=lambda name: measured[name].worst_work)
        print(f"{len(measured)} cases; the worst iteration has {measured[name].worst_work} blocks: {name}")
        self.assertEqual({name: c.worst_work for name, c in measured.items() if c.worst_work > ITERATION_WORK}, {})

    def assert_linear(self, small, large):
        self.assertLess(large.work, TENFOLD * small.work + NOISE_WORK)

    def check_dimension(self, cluster, method, dimension):
        (_, usual), (_, tenfold), (at_limit, most), (past_limit, _) = (
            cluster.measure_call(method, dimension, n) for n in costs.sizes(dimension))
        self.assert_linear(usual, tenfold)
        if most.work > NOISE_WORK:
            self.assert_linear(cluster.measure_call(method, dimension, dimension.limit // 10)[1], most)

        self.assertNotIn("must have at most", str(at_limit["details"]))
        self.assertEqual(past_limit["responseCode"], "INVALID_REQUEST")
        self.assertRegex(past_limit["details"][0]["message"],
                         rf"{dimension.path[-1]}:? must have at most {dimension.limit} {dimension.unit}")

    def test_every_string_and_list_of_every_method(self):
        measured = {}
        for method in costs.with_arguments():
            with self.subTest(method), costs.MeteredCluster() as cluster:
                response, _ = cluster.measure_call(method)
                self.assertEqual(response["responseCode"], "OK", f"cost_cases.py builds no valid call: {response}")
                for dimension in cost_cases.dimensions(cost_cases.METHODS[method]):
                    with self.subTest(method, path=".".join(dimension.path), unit=dimension.unit):
                        self.check_dimension(cluster, method, dimension)
                measured.update(cluster.costs)
        self.assert_no_stall(measured)

    def test_every_parameter_of_every_page(self):
        self.assertIn("file", dict(cost_cases.pages())["/api/v1/download"])
        with costs.MeteredCluster() as cluster:
            for length, status in cluster.measure_parameters():
                self.assertEqual(status == 414, length > costs.URL_BYTES)
            self.assert_no_stall(cluster.costs)

    def test_every_read_of_every_stored_collection(self):
        for kind, n in COLLECTIONS.items():
            small, large = (costs.measure_collection(None, kind, size) for size in (n, 10 * n))
            for name in small:
                with self.subTest(name, kind=kind):
                    self.assert_linear(small[name], large[name])
            with self.subTest(kind):
                self.assert_no_stall(large)

    def test_stored_jobs_above_the_limits_still_run(self):
        names, backup = oversized_backup()
        with costs.MeteredCluster() as cluster:
            Path(cluster.dir, "backups", "old").write_bytes(backup)
            cluster.scheduler.rpc("stageRecovery", backupId="old")
            self.assertEqual(cluster.scheduler.rpc("commitRecovery")["responseCode"], "OK")
            cluster.scheduler.popen.wait(60)

            with cluster.measure("start"):
                cluster.scheduler.start()
                wait_until(lambda: cluster.scheduler.var("task_store_RUNNING") == len(names), 120, 0.1)
            for name in names:
                with cluster.measure(f"addInstances of {name}"):
                    cluster.call_all([("addInstances", cost_cases.Requests(costs.key(name)).arguments("addInstances"))])
            with cluster.measure("placement"):
                wait_until(lambda: cluster.scheduler.var("task_store_RUNNING") == 2 * len(names), 120, 0.1)
            cluster.measure_reads(costs.key("values"))
            self.assertEqual({t["assignedTask"]["slaveHost"] for t in cluster.tasks(jobName="values")}, {"host-40"})
            self.assert_no_stall(cluster.costs)


if __name__ == "__main__":
    unittest.main()
