"""update.surge and "instances": "per agent", through the command line, with real processes."""
import json
import os
import threading
import unittest
import urllib.request

from cluster import Cluster, task_ports, wait_until
from command_line import client_env, run_aurora
from test_maintenance import Coordinator
from tiers import extended

TIER = "ci"

KEY = "www/prod/web"
JOB = {"role": "www", "environment": "prod", "name": "web"}
SERVER = "echo $VERSION > version; exec python3 -m http.server $PORT_http"


class Case(unittest.TestCase):
    def start(self, agents, *master_flags, flags=()):
        resources = f"cpus:2;mem:1024;disk:1024;{task_ports()}"
        self.c = self.enterContext(Cluster(agents=agents, agent_resources=resources, master_flags=master_flags,
                                           flags=list(flags)))

    def aurora(self, status, *args, job=None, build=None):
        env = os.environ | client_env(self.c.scheduler.http_port, HOME="/nowhere", AURORA_CLIENT_SPEED="10")
        done = run_aurora(*args, *(["-"] if job else []), env=env, job=job, status=status, build=build or self.c.build,
                          timeout=180)
        return done.stdout + done.stderr

    def status(self):
        return self.c.rpc("getJobStatus", job=JOB)["result"]["jobStatusResult"]

    def instances(self):
        return [(i["instanceId"], i.get("host"), i["status"]) for i in self.status()["instances"]]

    def drain(self, host):
        self.c.rpc("slaDrainHosts", hosts={"hostNames": [host]}, timeoutSecs=3600,
                   defaultSlaPolicy={"countSlaPolicy": {"count": 1, "durationSecs": 0}})

    def host_status(self, host):
        response = self.c.rpc("maintenanceStatus", hosts={"hostNames": [host]})
        return response["result"]["maintenanceStatusResult"]["statuses"][0]


def web(version, **fields):
    return {"job": KEY, "command": SERVER, "env": {"VERSION": version}, "ports": ["http"], "ram": "64 MB",
            "health": {"port": "http", "every": "200ms", "delay": "100ms", "grace": "60s"}, "shutdown_delay": "1s",
            "update": {"surge": 1, "watch": "300ms"}, **fields}


class Surge(Case):
    def endpoints(self):
        return self.c.rpc("getJobEndpoints", job=JOB)["result"]["jobEndpointsResult"]["endpoints"]

    def watch_endpoints(self, seen, stop):
        while not stop.wait(0.02):
            seen.append([e["instanceId"] for e in self.endpoints()])

    def served_version(self):
        (endpoint,) = self.endpoints()
        with urllib.request.urlopen(f"http://127.0.0.1:{endpoint['ports']['http']}/version", timeout=30) as response:
            return response.read().decode().strip()

    def test_one_instance_is_updated_reverted_and_drained_without_downtime(self):
        self.start(2, "--agent-hostname=node%d")
        self.aurora(0, "job", "run", job=web("1"))
        seen, stop = [], threading.Event()
        watcher = threading.Thread(target=self.watch_endpoints, args=(seen, stop))
        watcher.start()
        self.addCleanup(watcher.join)
        self.addCleanup(stop.set)

        self.assertIn("Surge: 1 extra instance would start first.\n", self.aurora(0, "job", "plan", job=web("2")))
        self.aurora(0, "job", "run", job=web("2"))
        self.assertEqual("2", self.served_version())
        self.assertEqual([0], [i[0] for i in self.instances()])
        self.aurora(0, "job", "revert", KEY)
        self.assertEqual("1", self.served_version())

        task = self.status()["instances"][0]["taskId"]
        failure = self.aurora(4, "job", "run", job=web("3", command="echo no such flag; exit 2"))
        self.assertIn("extra instance 1 exited", failure)
        self.assertIn("no such flag", failure)
        self.assertEqual([task], [i["taskId"] for i in self.status()["instances"]])

        host = self.instances()[0][1]
        self.drain(host)
        wait_until(lambda: self.host_status(host)["mode"] == "DRAINED", 60)
        wait_until(lambda: self.instances() == [(0, "node1" if host == "node2" else "node2", "RUNNING")], 60)
        self.assertNotIn([], seen)
        self.assertIn([1], seen)
        self.assertEqual((1, "AVAILABLE"), (self.status()["wanted"], self.status()["reasonCode"]))

    def test_a_coordinator_is_asked_once_an_extra_stands_in(self):
        coordinator = Coordinator()
        self.addCleanup(coordinator.close)
        self.start(2, "--agent-hostname=node%d",
                   flags=["-sla_aware_kill_non_prod=true", "-host_maintenance_polling_interval=1secs",
                          "-sla_aware_kill_retry_min_delay=1secs", "-sla_aware_kill_retry_max_delay=1secs"])
        job = {"job": KEY, "command": "exec sleep 600", "sla": {"coordinator": coordinator.url},
               "update": {"surge": 1, "watch": "100ms", "sla_aware": True}}
        self.aurora(0, "job", "run", job=job)

        for change in (lambda: self.aurora(0, "job", "run", "--detach", job={**job, "cpus": 0.2}),
                       lambda: self.drain(self.instances()[0][1])):
            coordinator.allowed.clear()
            coordinator.asked.clear()
            old = self.status()["instances"][0]["taskId"]
            change()
            wait_until(lambda: coordinator.asked, 60)
            serving = self.c.tasks(statuses=["RUNNING"])
            self.assertEqual([0, 1], sorted(t["assignedTask"]["instanceId"] for t in serving))
            wait_until(lambda: len(coordinator.asked) >= 4, 60)
            self.assertEqual(serving, self.c.tasks(statuses=["RUNNING"]))

            coordinator.allowed.add(f"test/{KEY}/0")
            wait_until(lambda old=old: [(i["taskId"] != old, i["status"]) for i in self.status()["instances"]]
                       == [(True, "RUNNING")] and "updateId" not in self.status(), 60)
            self.assertEqual({f"test/{KEY}/0"}, {body["task"] for _, body in coordinator.asked})

    def test_a_file_that_drops_surge_gets_a_warning(self):
        self.start(1)
        job = {"job": KEY, "command": "exec sleep 600"}
        self.aurora(0, "job", "run", "--detach", job={**job, "update": {"surge": 2}})
        edited = {**job, "command": "exec sleep 601"}
        for quiet in (job, {**edited, "update": {"surge": 1}}, {**edited, "update": {"surge": 0}}):
            self.assertNotIn("warning", self.aurora(0, "job", "plan", job=quiet))
        for verb in (["plan"], ["run", "--detach"]):
            self.assertIn("warning: the job has update.surge 2, but", self.aurora(0, "job", *verb, job=edited))

    @extended
    def test_extras_that_do_not_fit_stop_nothing(self):
        self.start(1)
        job = {"job": KEY, "command": "exec sleep 600", "where": {"per host": 1}, "update": {"watch": "100ms"}}
        self.aurora(0, "job", "run", job=job)
        before = self.instances()
        job["update"]["surge"] = 1
        self.assertIn("update.surge becomes 1", self.aurora(0, "job", "run", job=job))

        host = before[0][1]
        self.drain(host)
        wait_until(lambda: "Extra instance 1 is pending" in self.host_status(host).get("waitingFor", ""), 60)
        self.c.rpc("endMaintenance", hosts={"hostNames": [host]})
        wait_until(lambda: self.instances() == before, 60)

        job["cpus"] = 0.2
        plan = self.aurora(0, "job", "plan", job=job)
        self.assertIn("do not fit next to the present ones. The update would wait", plan)
        self.aurora(0, "job", "run", "--detach", job=job)
        wait_until(lambda: "(Limit not satisfied: host)" in self.status().get("updateWaitingFor", ""), 60)
        self.assertIn("\n1 (extra) ", self.aurora(0, "job", "status", KEY))
        self.assertIn('"instances": 1,', self.aurora(0, "job", "export", KEY))
        self.assertIn("'aurora update rollback'", self.aurora(10, "job", "scale", KEY, "2"))
        self.aurora(0, "update", "abort", KEY)
        wait_until(lambda: self.instances() == before, 60)

        for fields, reason in (({"service": False}, "only to services"),
                               ({"instances": "per agent", "where": None}, "per agent")):
            self.assertIn(reason, self.aurora(10, "job", "plan", job={**job, **fields, "job": "www/prod/other"}))


class PerAgent(Case):
    def wait_for(self, hosts):
        """`hosts` has the host of each instance."""
        wanted = [(number, host, "RUNNING") for number, host in hosts.items()]
        wait_until(lambda: self.instances() == wanted, 90, what=f"instances on {hosts}")

    def test_a_where_that_matches_no_agent_stops_nothing(self):
        self.start(2, "--agent-hostname=node%d")
        wait_until(lambda: self.c.scheduler.var("outstanding_offers") == 2, 60)
        job = {"job": KEY, "command": "exec sleep 600", "instances": "per agent", "update": {"watch": "100ms"}}
        typo = {**job, "where": {"host": "nod1"}}
        warning = 'warning: no agent in service satisfies "where"'
        self.assertIn(warning, self.aurora(0, "job", "plan", job=typo))
        self.assertNotIn("warning", self.aurora(0, "job", "run", job=job))
        before = self.status()["instances"]

        plan = self.aurora(10, "job", "plan", job=typo)
        self.assertIn("+ where.host: nod1\n", plan)
        self.assertNotRegex(plan, "taskConfig|instanceCount")
        for output in (plan, self.aurora(10, "job", "run", job=typo)):
            self.assertIn("would stop every instance", output)
        self.assertEqual([i["taskId"] for i in before], [i["taskId"] for i in self.status()["instances"]])

        for host in ("node1", "node2"):  # the second change also removes every present instance
            self.assertNotIn("warning", self.aurora(0, "job", "run", job={**job, "where": {"host": host}}))
            wait_until(lambda host=host: [i[1:] for i in self.instances()] == [(host, "RUNNING")], 60)
        self.aurora(0, "job", "stop", KEY)
        self.assertIn(warning, self.aurora(0, "job", "run", "--detach", job=typo))

    def test_instances_follow_the_agents(self):
        self.start(2, "--agent-hostname=node%d")
        wait_until(lambda: self.c.scheduler.var("outstanding_offers") == 2, 60)
        job = {"job": KEY, "command": "exec sleep 600", "instances": "per agent", "where": {"not zone": "lab"},
               "update": {"watch": "100ms"}}
        self.assertIn("capacity for 2 of 2 instances", self.aurora(0, "job", "plan", job=job))
        self.aurora(0, "job", "run", job=job)
        hosts = {number: host for number, host, _ in self.instances()}
        self.assertEqual(([0, 1], {"node1", "node2"}), (list(hosts), set(hosts.values())))
        exported = self.aurora(0, "job", "export", KEY)
        self.assertIn('"instances": "per agent"', exported)
        self.assertIn("No changes", self.aurora(0, "job", "run", job=json.loads(exported)))

        self.c.master.post("/control/agents/add", {"hostname": "lab", "attributes": "zone:lab"})
        self.c.master.post("/control/agents/add", {"hostname": "late"})
        hosts[2] = "late"
        self.wait_for(hosts)
        self.drain(hosts[0])
        self.wait_for({1: hosts[1], 2: "late"})
        plan = self.aurora(0, "job", "plan", job={**job, "cpus": 0.2})
        self.assertIn("  - cpus: 0.1\n  + cpus: 0.2\nPlacement", plan)
        self.aurora(0, "job", "run", job={**job, "cpus": 0.2})

        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.c.rpc("endMaintenance", hosts={"hostNames": [hosts[0]]})
        self.wait_for(hosts)
        self.assertEqual({2}, {i["version"] for i in self.status()["instances"]})
        self.c.master.post("/control/agents/lose", {"agent": "S3", "how": "gone"})
        del hosts[2]
        self.wait_for(hosts)

        for args in (("scale", KEY, "3"), ("kill", f"{KEY}/0"), ("add", f"{KEY}/0", "1")):
            self.assertIn("has one instance per agent", self.aurora(10, "job", *args))
        self.assertIn("Stop it first", self.aurora(10, "job", "run", job={**job, "instances": 2}))
        self.aurora(0, "job", "stop", KEY)
        self.wait_for({})
        self.aurora(0, "job", "start", KEY)
        self.wait_for(hosts)
        self.aurora(0, "job", "killall", KEY)
        self.assertEqual(("ENDED", []), (self.status()["reasonCode"], self.instances()))


if __name__ == "__main__":
    unittest.main()
