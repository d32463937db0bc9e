"""`job plan` and `job run` with a file of several jobs."""
import json
import os
import subprocess
import unittest

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from schedules import NOT_DUE
from tiers import extended, in_ci

TIER = "full"


def service(name, cpus=0.1, **fields):
    return {"job": f"www/prod/{name}", "command": "exec sleep 600", "cpus": cpus, "ram": "16 MB", "disk": "16 MB",
            "update": {"watch": "100ms"}, **fields}


def production(name, cpus, **fields):
    return service(name, cpus, tier="preferred", **fields)


class Case(unittest.TestCase):
    AGENTS, SIMULATE = 1, False

    def setUp(self):
        self.c = self.enterContext(Cluster(agents=self.AGENTS, simulate=self.SIMULATE, flags=["-dns_port=0"],
                                           master_flags=["--agent-hostname=node%d", "--shared-ports=[8080-8089]"],
                                           agent_resources="cpus:8;mem:4096;disk:4096;ports:[31000-31099]"))

    def aurora(self, status, jobs, *args, **options):
        env = os.environ | client_env(self.c.scheduler.http_port, HOME="/nowhere", AURORA_CLIENT_SPEED="10")
        return run_aurora("job", *args, "-", env=env, job=jobs, status=status, build=self.c.build, **options)


class FailingBatchJob(Case):
    @in_ci
    def test_its_other_instances_are_awaited(self):
        marker = os.path.join(self.c.dir, "ended")
        command = f"[ $AURORA_INSTANCE = 1 ] && sleep 2 && touch {marker}"
        done = self.aurora(4, {"job": "www/prod/half", "service": False, "instances": 2, "command": command}, "run")
        self.assertTrue(os.path.exists(marker), done.stderr)


class SeveralJobs(Case):
    def names(self):
        return sorted({t["assignedTask"]["task"]["job"]["name"] for t in self.c.tasks(role="www")})

    def set_quota(self, cpus):
        self.c.rpc("setQuota", ownerRole="www",
                   quota={"resources": [{"numCpus": cpus}, {"ramMb": 1000}, {"diskMb": 1000}]})

    @in_ci
    def test_each_job_begins_after_the_one_before(self):
        marker = f"{self.c.dir}/migrated"
        jobs = [{"job": "www/prod/migrate", "command": f"sleep 1; touch {marker}", "service": False},
                {"job": "www/prod/check", "command": f"test -e {marker}", "service": False},
                {"job": "www/prod/nightly", "command": "true", "cron": NOT_DUE}]
        plans = json.loads(self.aurora(0, jobs, "plan", "--json").stdout)
        self.assertEqual(["CREATE", "CREATE", "SCHEDULE"], [p["action"] for p in plans])
        self.assertEqual([], self.names())
        self.assertIn("Deployed: local/www/prod/migrate, local/www/prod/check, local/www/prod/nightly.\n",
                      self.aurora(0, jobs, "run").stdout)
        self.assertEqual(["FINISHED", "FINISHED"], [t["status"] for t in self.c.tasks(role="www")])

    def test_a_key_selects_one_job(self):
        done = self.aurora(0, [service("a"), service("b")], "run", "--json", "--detach", "www/prod/b")
        self.assertEqual("local/www/prod/b", json.loads(done.stdout)["job"])
        self.assertEqual(["b"], self.names())

    def test_a_failure_stops_the_rest(self):
        jobs = [service("a"), {"job": "www/prod/b", "command": "exit 3", "service": False}, service("c"), service("d")]
        done = self.aurora(4, jobs, "run", "--json")
        self.assertIn("Deployed: local/www/prod/a.\nFailed: local/www/prod/b.\n"
                      "Not deployed: local/www/prod/c, local/www/prod/d.\n", done.stderr)
        self.assertEqual([("CREATE", False), ("CREATE", True), (None, False), (None, False)],
                         [(o["action"], o["failed"]) for o in json.loads(done.stdout)])
        self.assertEqual(["a", "b"], self.names())

    def test_a_service_that_crashes_after_its_turn_is_not_deployed(self):
        marker = f"{self.c.dir}/later"
        jobs = [service("a", command=f"until [ -e {marker} ]; do sleep 0.1; done; echo cause $((6 * 7)); exit 1"),
                service("b", command=f"touch {marker}; exec sleep 600", update={"watch": "2s"})]
        done = self.aurora(4, jobs, "run", "--json")
        self.assertIn("Deployed: local/www/prod/b.\nFailed: local/www/prod/a.\n", done.stderr)
        self.assertEqual([True, False], [o["failed"] for o in json.loads(done.stdout)])
        self.assertIn("cause 42", done.stdout)

    @extended
    def test_a_new_service_gets_its_whole_watch(self):
        self.aurora(4, service("a", command="sleep 7; exit 1", update={"watch": "30s"}), "run")

    @in_ci
    def test_a_timeout_during_the_watch_is_no_success(self):
        done = self.aurora(9, service("a", update={"watch": "30s"}), "run", "--timeout=10s")
        self.assertIn("to stay available", done.stderr)
        self.assertIn("Timed out after 10 s.", done.stderr)

    def test_canaries_stop_the_rest(self):
        update = {"watch": "100ms", "canary": 1}
        self.aurora(0, service("a", instances=2, update=update), "run")
        done = self.aurora(4, [service("a", 0.2, instances=2, update=update), service("b")], "run")
        self.assertIn("Awaiting promotion: local/www/prod/a.\nNot deployed: local/www/prod/b.\n", done.stderr)
        self.assertEqual(["a"], self.names())

    def test_all_mistakes_are_found_before_anything_changes(self):
        jobs = [service("a"), service("b", tier="gold"), production("c", 1)]
        for verb in ("plan", "run"):
            errors = self.aurora(10, jobs, verb).stderr
            self.assertRegex(errors, "reject local/www/prod/b: .*gold")
            self.assertIn("reject local/www/prod/c: Insufficient resource quota", errors)
            twice = self.aurora(3, [service("a"), service("b"), service("a", 0.2)], verb)
            self.assertIn("jobs 1 and 3 are both local/www/prod/a", twice.stderr)
            self.assertIn("job 2 has no key", self.aurora(3, [service("a"), {"command": "true"}], verb).stderr)
        self.assertEqual([], self.names())

    def test_the_quota_is_for_the_sum(self):
        self.set_quota(3)
        done = self.aurora(10, [production("a", 2), production("b", 1.001)], "run")
        self.assertIn("the role would use 3.001 of 3 CPU", done.stderr)
        self.assertEqual([], self.names())

        migration = {"job": "www/prod/once", "command": "true", "service": False, "tier": "preferred", "cpus": 3}
        jobs = [production("a", 2), production("b", 1)]
        self.aurora(0, [migration, *jobs], "plan")
        self.aurora(10, [migration, *jobs], "run", "--detach")
        self.aurora(0, jobs, "run")

        self.aurora(10, [production("b", 2), production("a", 1)], "plan")
        self.aurora(10, [production("a", 1), production("b", 2)], "run", "--detach")
        self.aurora(0, [production("a", 1), production("b", 2)], "run")

    def test_the_scheduler_adds_up_the_quota(self):
        self.set_quota(3)
        plans = json.loads(self.aurora(10, [production("a", 2), service("b"), production("c", 2)], "plan",
                                       "--json").stdout)
        self.assertIn({"numCpus": 4}, plans[2]["quota"]["after"]["resources"])

        def plan(**taken):
            return self.c.rpc("planJob", request={"file": json.dumps(production("c", 2))}, quotaTaken=taken)
        for taken, fits in (1000, True), (1001, False):
            result = plan(milliCpus=taken)["result"]["planJobResult"]
            self.assertEqual(("rejection" not in result, result["quotaTaken"]["milliCpus"]), (fits, taken + 2000))
        self.assertEqual(plan(ramMb=2**63 - 1)["responseCode"], "INVALID_REQUEST")


class Plans(Case):
    AGENTS = 2

    def setUp(self):
        super().setUp()
        wait_until(lambda: self.c.scheduler.var("outstanding_offers") == self.AGENTS, 60)

    def placeable(self, *jobs):
        return [p["placement"]["placeable"] for p in json.loads(self.aurora(0, jobs, "plan", "--json").stdout)]

    def deploy(self, *jobs):
        self.aurora(0, jobs, "run")
        wait_until(lambda: self.c.scheduler.var("outstanding_offers") == self.AGENTS, 60)

    def test_a_fixed_port_is_free_once_on_each_agent(self):
        port = {"ports": {"http": {"host": 8080}}}
        self.assertEqual([1, 1, 0], self.placeable(*(service(name, **port) for name in "abc")))
        jobs = [service("a", instances="per agent", **port), service("b", **port)]
        self.assertIn("capacity for 0 of 1 instance.\n  Port 8080 would be in use by www/prod/a (2 agents)\n",
                      self.aurora(4, jobs, "plan", "--exit-code").stdout)
        self.assertIn("warning: local/www/prod/b: there is capacity for 0 of 1 instance",
                      self.aurora(0, [service("first"), service("b", 9)], "run", "--detach").stderr)

        self.deploy(service("a", instances=2, **port))
        self.assertEqual([0, 0], self.placeable(service("a", instances=2, **port), service("c", **port)))
        self.assertEqual([0, 1], self.placeable(service("a", **port), service("c", instances=2, **port)))

    def test_the_capacity_is_for_the_sum(self):
        self.assertEqual([1, 1, 0, 2], self.placeable(*(service(n, 5) for n in "abc"), service("d", 2, instances=3)))
        batch, cron = ({"job": f"www/prod/{name}", "command": "true", "cpus": 5, "instances": 2} for name in "xy")
        self.assertEqual([2, 2, 2], self.placeable(batch | {"service": False}, cron | {"cron": NOT_DUE},
                                                   service("a", 5, instances=2)))
        self.assertNotIn("claims", self.aurora(0, [service("a"), service("b")], "plan", "--json").stdout)

        spread = {"instances": 2, "where": {"per host": 1}}
        self.deploy(service("a", 3, **spread))
        later = service("b", 6, instances=2)
        self.assertEqual([2, 2], self.placeable(service("a", 1, **spread), later))
        wait_until(lambda: self.placeable(service("a", 3, **spread), service("b", 4, instances=2)) == [0, 2], 60)
        surge = {"instances": 2, "update": {"surge": 2}}
        self.assertEqual([2, 2], self.placeable(service("a", 1, **surge), later))
        self.assertEqual([2, 0], self.placeable(service("a", 4, **surge), service("b", 4.5)))

    def test_claims_that_no_plan_has_made(self):
        def plan(*agents):
            body = {"taken": {"agents": agents}, "request": {"file": json.dumps(service("a"))}}
            status, _, data = self.c.scheduler.request("POST", "/api/v1/planJob", json.dumps(body))
            return status, json.loads(data)

        (claim,) = plan()[1]["result"]["planJobResult"]["placement"]["claims"]["agents"]
        self.assertEqual(200, plan(claim)[0])
        ports = [{"port": port} for port in range(1001)]
        self.assertEqual(200, plan(claim | {"ports": ports[1:]})[0])
        for wrong in ([claim, claim], [claim | {"amounts": [1]}], [claim | {"ports": ports}],
                      [claim | {"amounts": [-2**63] * len(claim["amounts"])}]):
            self.assertEqual(400, plan(*wrong)[0])

    def test_each_job_gets_its_warnings(self):
        jobs = [service(name, instances="per agent", where={"host": "none"}) for name in "ab"]
        for verb in (["plan"], ["run", "--detach"]):
            errors = self.aurora(0, jobs, *verb).stderr
            self.assertEqual([1, 1], [errors.count(f"warning: local/www/prod/{n}: no agent in service") for n in "ab"])

    def test_a_new_file_is_one_line_and_warnings_come_last_and_once(self):
        job = service("a", files={"f": {"text": "%hots%\n%hots%\n", "template": True}})
        shown = self.aurora(0, [job, service("b")], "plan", stderr=subprocess.STDOUT).stdout
        self.assertIn("  + files.f.text: (14 bytes;", shown)
        self.assertEqual(shown.splitlines()[-1:], [line for line in shown.splitlines() if "hots" in line])
        self.assertIn("%hots%", self.aurora(0, job, "plan", "--verbose").stdout)

    def test_jobs_with_the_same_dns_name(self):
        self.assertIn("local/www/prod/a-b: it has the same DNS name as local/www/prod/A.b",
                      self.aurora(0, [service("A.b"), service("a_b"), service("a-b")], "plan").stderr)
        self.deploy(service("A.b"))
        for quiet in ("A.b", "a_b"):
            self.assertNotIn("DNS", self.aurora(0, service(quiet), "plan").stderr)
        self.assertIn("same DNS name as www/prod/A.b, so it takes the name over",
                      self.aurora(0, service("a-b"), "plan").stderr)
        self.assertIn("so the name will not resolve", self.aurora(0, service("a.b"), "plan").stderr)
        self.deploy(service("a-b"))
        self.assertIn("same DNS name as www/prod/a-b, which keeps it", self.aurora(0, service("a.b"), "plan").stderr)


class ManyAgents(Case):
    AGENTS, SIMULATE = 1100, True

    def test_claims_beyond_the_limit_of_a_request_are_dropped_with_a_warning(self):
        wait_until(lambda: self.c.scheduler.var("outstanding_offers") == self.AGENTS, 120)
        jobs = [service("a", 5, instances="per agent"), service("b", 5)]
        self.assertIn("capacity for 0 of 1 instance", self.aurora(0, jobs, "plan").stdout)
        jobs[0]["ports"] = {f"p{port}": {"host": port} for port in range(8080, 8087)}
        self.assertIn("placement from local/www/prod/b on ignores", self.aurora(0, jobs, "plan").stderr)


if __name__ == "__main__":
    unittest.main()
