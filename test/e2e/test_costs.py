"""No request stalls the leader, and costs grow linearly. The cases are generated: see test/lib/cost_cases.py.

It counts work instead of time, and therefore needs the sanitizer build (test/lib/work.h).
"""
import json
import time
import unittest

import cost_cases
import costs
from cluster import wait_until
from schedules import NOT_DUE
from stored import api, encode, storage

TIER = "full"

ITERATION_WORK = 20_000_000  # basic blocks; `make bench` has the CPU time of the same cases
NOISE_WORK = 3_000_000  # timers and status updates that fall into a measurement
# Validation has a lower limit for these fields than the one that is checked at entry (docs/reference/limits.md).
NARROWER = {"user": "255 bytes", "ownerRole": "255 bytes", "tier": "255 bytes", "message": "1024 characters",
            "data": "131072 bytes at launch|2097152 bytes together"}
TENFOLD = 20  # the most that ten times the size may cost: n log n passes, n squared does not
COLLECTIONS = {"roles": 50, "quotas": 50, "jobs": 100, "cron jobs": 100, "updates": 50, "agents": 100,
               "pending tasks": 400, "running tasks": 200}
# Each collection of the large state is several times what a read may visit on the loop (LIMIT_READ_ROWS).
LARGE, LARGE_TASKS = 6000, 24000
READ_WORK = 400_000  # of one iteration: two batches, but not a walk through a collection of the large state
# They have a test of their own (test_metric_pages.py).
METRIC_PAGES = ("/vars", "/vars.json", "/metrics", "/graphdata", "/graphdata/")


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


def large_backup():
    """LARGE of each: pending jobs, cron jobs, updates, quotas, hosts. Other jobs have LARGE_TASKS finished tasks."""
    def config(name):
        return api.TaskConfig(job=api.JobKey(**costs.key(name)), tier="preemptible", isService=False,
                              resources=[api.Resource(**r) for r in costs.UNPLACEABLE],
                              executorConfig=api.ExecutorConfig("CommandExecutor", "true"))

    def task(name, instance, status):
        return api.ScheduledTask(api.AssignedTask(taskId=f"{name}-{instance}", task=config(name), instanceId=instance),
                                 status, taskEvents=[api.TaskEvent(now, status)])

    def update(i):
        summary = api.JobUpdateSummary(api.JobUpdateKey(config(f"job{i}").job, str(i)), "user")
        instructions = api.JobUpdateInstructions([], api.InstanceTaskConfig(config(f"job{i}"), [api.Range(0, 0)]),
                                                 api.JobUpdateSettings(updateGroupSize=1))
        event = api.JobUpdateEvent(api.JobUpdateStatus.ROLL_FORWARD_PAUSED, now + i)
        return storage.StoredJobUpdateDetails(api.JobUpdateDetails(api.JobUpdate(summary, instructions), [event], []))

    def cron_job(template):
        return storage.StoredCronJob(api.JobConfiguration(key=template.job, cronSchedule=NOT_DUE,
                                                          taskConfig=template, instanceCount=1))

    now, each = int(time.time() * 1000), range(LARGE)
    quota = api.ResourceAggregate(resources=[api.Resource(**r) for r in cost_cases.RESOURCES])
    return encode(storage.Snapshot(
        timestamp=1,
        tasks=[*(task(f"job{i}", 0, api.ScheduleStatus.PENDING) for i in each),
               *(task(f"done{i // 100}", i % 100, api.ScheduleStatus.FINISHED) for i in range(LARGE_TASKS))],
        cronJobs=[cron_job(config(f"cron{i}")) for i in each],
        jobUpdateDetails=[update(i) for i in each],
        quotaConfigurations=[storage.QuotaConfiguration(f"role{i}", quota) for i in each],
        hostAttributes=[api.HostAttributes(f"old-{i}", [], api.MaintenanceMode.DRAINED, f"S{i}") for i in each]))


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

        self.assertNotRegex(str(at_limit["details"]), f"must have at most (?!{NARROWER.get(dimension.path[-1], '$')})")
        self.assertEqual(past_limit["responseCode"], "INVALID_REQUEST")
        self.assertRegex(past_limit["details"][0]["message"],
                         rf"{dimension.path[-1]}:? must have at most {dimension.limit} {dimension.unit}")

    def test_every_string_and_list_of_every_method(self):
        measured = {}
        for method in costs.with_arguments():
            with self.subTest(method), costs.MeteredCluster() as cluster:
                response, _ = cluster.measure_call(method)
                if method.endswith("Replica"):  # a single scheduler rejects these, but checks their limits first
                    self.assertIn("has no group of replicas", str(response))
                # See test/unit/platform/offsite.c.
                elif method in ("backupVolume", "listVolumeBackups", "deleteVolumeBackups", "restoreVolume"):
                    self.assertIn("has no -offsite_file", str(response))
                elif method == "restoreSecret":
                    self.assertIn("has not been replaced or deleted", str(response))
                elif method.endswith("Token"):  # the same without logins; test/unit/core/tokens.c bounds their steps
                    self.assertRegex(str(response), "has no logins|is no token")
                else:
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

    def test_no_read_walks_a_large_state_on_the_loop(self):
        backup = large_backup()
        quiet = ["-stat_sampling_interval=1hrs", "-initial_schedule_penalty=1hrs", "-max_schedule_penalty=1hrs"]
        with costs.MeteredCluster(agents=3000, flags=quiet) as cluster:
            cluster.restart_from(backup)
            cluster.scheduler.start()
            cluster.wait_evaluated(costs.key(f"job{LARGE - 1}"))

            # A timer may fall into a measurement, so a read counts with its best attempt.
            worst = {}
            for _ in range(5):
                passed = {name for name, work in worst.items() if work <= READ_WORK}
                cluster.measure_reads(costs.key("job0"), skipped={*METRIC_PAGES, *passed})
                worst = {name: min(c.worst_work, worst.get(name, c.worst_work)) for name, c in cluster.costs.items()}
            print("the worst iteration of a read has {1} blocks: {0}".format(*max(worst.items(), key=lambda w: w[1])))
            self.assertEqual({name: work for name, work in worst.items() if not 0 < work <= READ_WORK}, {})

            def page(path):
                return json.loads(cluster.scheduler.get(path))

            def result(method, **args):
                return next(iter(cluster.rpc(method, **args)["result"].values()))

            for listed in (page("/quotas"), page("/cron")["scheduled"], page("/maintenance")["DRAINED"],
                           page("/pendingtasks"), result("getPendingReason", query={})["reasons"],
                           result("getJobUpdateDetails", query={})["detailsList"]):
                self.assertEqual(len(listed), LARGE)
            self.assertEqual(len(result("getJobs")["configs"]), 2 * LARGE)
            self.assertEqual(len(page("/offers")), cluster.scheduler.var("outstanding_offers"))
            finished = cluster.tasks(environment="prod", offset=LARGE, limit=2)
            self.assertEqual([t["assignedTask"]["taskId"] for t in finished], ["done0-0", "done0-1"])

    def test_a_job_at_its_limit_and_past_it(self):
        def create(name, n):
            return cluster.rpc("createJob", description=cost_cases.job(costs.key(name), n, resources=costs.UNPLACEABLE))

        with costs.MeteredCluster() as cluster:
            with cluster.measure("storing"):
                self.assertEqual(create("full", costs.TASKS_PER_JOB)["responseCode"], "OK")
            with cluster.measure("rejecting"):
                rejected = [create("over", costs.TASKS_PER_JOB + 1),
                            cluster.rpc("addInstances", key={"jobKey": costs.key("full"), "instanceId": 0}, count=1)]
            for response in rejected:
                self.assertEqual(response["responseCode"], "INVALID_REQUEST")
                self.assertIn(f"between 1 and {costs.TASKS_PER_JOB}", response["details"][0]["message"])
            self.assertEqual(cluster.scheduler.var("task_store_PENDING"), costs.TASKS_PER_JOB)
            cluster.measure_reads(costs.key("full"))
            self.assert_no_stall(cluster.costs)

    def test_stored_jobs_above_the_limits_still_run(self):
        names, backup = oversized_backup()
        with costs.MeteredCluster() as cluster:
            cluster.restart_from(backup)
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
