"""A Django shop with PostgreSQL, Redis and a worker runs from one file in two environments, under steady requests.

Whenever the leader is killed in a release, all services end on the same one, and no request fails. test_app.py and the
walk of test/life have the failures and collisions of releases.
"""
import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import Cluster, free_port, task_ports, wait_until
from command_line import client_env, run_aurora
from edges import Edge, SteadyRequests
from schedules import NOT_DUE

TIER = "full"

SOURCE = Path(__file__).resolve().parents[1] / "data/django"  # adds a queue to the example
EXAMPLE = Path(__file__).resolve().parents[2] / "docs/examples/django"
APP, KEY = "www-data/prod/store", {"role": "www-data", "environment": "prod", "name": "store"}
DEADLINE_S = 600
AS_CURRENT_USER = ("--no-switch_user", "--executor_environment_variables=")


class PacedRequests(SteadyRequests):
    def use_one_connection(self):
        super().use_one_connection()
        self.ending.wait(0.4)


class ShopTest(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.dir.chmod(0o755)
        (self.dir / "key").write_text("A" * 43 + "=")
        ports = sorted(free_port() for _ in range(4))
        fixed = ",".join(f"{port}-{port}" for port in ports)
        self.c = Cluster(
            agent_resources=f"cpus:16;mem:16000;disk:50000;{task_ports()[:-1]},{fixed}]",
            flags=["-mesos_role=aurora", "-enable_mesos_fetcher=true", f"-secrets_key_file={self.dir}/key"])

        # PostgreSQL does not run as root.
        self.c.master.argv = [word for word in self.c.master.argv if word != "--no-switch-user"]
        for agent in self.c.master.agents if os.environ.get("TEST_MESOS_BIN") else ():
            agent.argv = [word for word in agent.argv if not word.startswith(AS_CURRENT_USER)]
            agent.env["LD_PRELOAD"] = ""
        Path(self.c.dir).chmod(0o755)
        self.enterContext(self.c)
        self.env = client_env(self.c.scheduler.http_port)
        self.edge = self.enterContext(Edge(self.c.dir, [self.env["AURORA_URL"]]))
        self.c.rpc("setSecret", role="www-data", name="password", value="sesame")

        for part in EXAMPLE, SOURCE:
            shutil.copytree(part, self.dir / "shop", dirs_exist_ok=True)
        common = {"archive": shutil.make_archive(self.dir / "shop", "gztar", self.dir / "shop"), "schedule": NOT_DUE}
        for env, web in (("staging", 1), ("prod", 2)):
            values = common | {"env": env, "web": web, "host": f"{env}.shop.test", "db_port": ports.pop(),
                               "redis_port": ports.pop()}
            (self.dir / f"{env}.env").write_text("".join(f"{name}={value}\n" for name, value in values.items()))
            self.assertIn(f"Release 1 of www-data/{env}/store is running: http://{env}.shop.test",
                          self.aurora(*self.words(1, env=env)))
            self.edge.wait_for(values["host"], 200)
            requests = PacedRequests(self.edge, values["host"], methods=["GET"], path="/")
            self.addCleanup(lambda r=requests: print(f"{r.host}: {r.bodies.total()} good, {len(r.failures)} failed"))
            self.enterContext(requests)

    def words(self, number, broken="nothing", env="prod"):
        return ["job", "run", f"--bind-file={self.dir}/{env}.env", f"--bind=release={number}",
                f"--bind=broken={broken}", SOURCE / "store.yaml"]

    def aurora(self, *words, status=0):
        output = run_aurora(*words, env=self.env, status=status, stderr=subprocess.STDOUT, timeout=DEADLINE_S).stdout
        print(output, flush=True)
        return output

    def begin(self, number, broken="nothing"):
        client = self.enterContext(subprocess.Popen([f"{self.c.build}/aurora", *self.words(number, broken)],
                                                    env=self.env))
        self.addCleanup(client.kill)
        wait_until(lambda: self.newest()["number"] == number)
        return client

    def newest(self):
        return self.c.rpc("getRelease", application=KEY)["result"]["releaseResult"]["release"]

    def job(self, name):
        return next(j for j in self.newest()["jobs"] if j["key"]["name"] == name)

    def releases_of(self, name, env="prod", **query):
        configs = [t["assignedTask"]["task"] for t in self.c.tasks(jobName=name, environment=env, **query)]
        return sorted(int(json.loads(c["executorConfig"]["data"])["environment"]["RELEASE"]) for c in configs)

    def assert_runs(self, number, migrations):
        self.assertEqual(self.releases_of("web", statuses=["RUNNING"]), [number] * 2)
        self.assertEqual(self.releases_of("worker", statuses=["RUNNING"]), [number])
        nightly = run_aurora("job", "export", "www-data/prod/nightly", env=self.env).stdout
        self.assertEqual(json.loads(nightly)["env"]["RELEASE"], str(number))
        self.assertEqual(self.releases_of("migrate"), migrations)
        self.assertEqual(self.releases_of("web", "staging"), [1])
        self.assertEqual(len(self.c.tasks(jobName="db")), 2)

        order = int(self.edge.get("prod.shop.test", "/order").body.split()[1])
        self.edge.wait_for("prod.shop.test", f"release {number}: {order} orders, {order} shipped\n".encode())

    def kill_leader_at(self, name, *states):
        wait_until(lambda: self.job(name)["state"] in states, DEADLINE_S)

        # A launch that is lost with its leader would rightly fail the release with an unknown outcome.
        wait_until(lambda: not self.c.tasks(jobName=name, statuses=["PENDING", "ASSIGNED"]), DEADLINE_S)
        self.c.scheduler.kill9()
        self.c.scheduler.start()

    def test_the_leader_is_killed_at_each_step(self):
        client = self.begin(2)
        for name in ("migrate", "web", "worker", "smoke"):
            self.kill_leader_at(name, "IN_PROGRESS", "DONE")
        self.assertEqual(client.wait(DEADLINE_S), 0)
        self.assert_runs(2, [1, 2])

        client = self.begin(3, "worker")
        self.kill_leader_at("web", "ROLLING_BACK", "ROLLED_BACK")
        self.assertEqual(client.wait(DEADLINE_S), 4)
        self.assert_runs(2, [1, 2, 3])

        self.aurora("app", "revert", "--yes", "--to", "1", "--detach", APP)
        self.kill_leader_at("web", "IN_PROGRESS", "DONE")
        wait_until(lambda: self.newest()["state"] == "SUCCEEDED", DEADLINE_S)
        self.assert_runs(1, [1, 2, 3])


if __name__ == "__main__":
    unittest.main()
