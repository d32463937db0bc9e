"""What Java Aurora would drop is named beforehand, and missed afterwards. test/java_aurora.py runs a real one."""
import json
import unittest

from cluster import Cluster, free_port, wait_until
from kazoo.client import KazooClient
from replicas import set_flags
from test_stored_secrets import DEADLINE_S, SecretsTest, keyed_cluster
from tiers import extended


class GoingBackTest(SecretsTest):
    def start(self, **options):
        c = self.c = self.enterContext(keyed_cluster("-mesos_role=first", simulate=True, **options))
        c.start()
        wait_until(lambda: c.scheduler.replica()["features"], DEADLINE_S)
        return c.scheduler

    def restart(self, build=None, **flags):
        s = self.c.scheduler
        s.stop()
        s.argv[0] = f"{build or self.c.build}/aurora-scheduler"
        set_flags(s, **flags)
        s.start()

    def assert_warnings(self, release, *texts):
        report = json.loads(self.admin("check", f"--rollback-to={release}", "--json", status=int(bool(texts))))
        warnings = [f["message"] for f in report["findings"] if f["level"] == "WARNING"]
        self.assertEqual(sorted(text for text in texts for w in warnings if text in w), sorted(texts), warnings)
        self.assertEqual(len(warnings), len(texts), warnings)

    def wait_notices(self, *texts):
        def shown():
            status = self.aurora("status").stdout.decode()
            return all(text in status for text in texts) and self.c.scheduler.var("cluster_notices") == len(texts)
        wait_until(shown, DEADLINE_S, pause=0.2, what=f"the notices {texts}")

    def register_java_member(self):
        """Its znode has no label, and it sends no reports."""
        zk = KazooClient(self.c.zk.address)
        zk.start(DEADLINE_S)
        self.addCleanup(zk.close)
        self.addCleanup(zk.stop)
        pid = f"log-replica(1)@127.0.0.1:{free_port()}"
        zk.create("/aurora/log/", pid.encode(), ephemeral=True, sequence=True, makepath=True)
        return zk

    def test_the_check_needs_a_leader(self):
        self.start().stop()
        self.assertRegex(self.admin("check", "--rollback-to=java", status=2), "No scheduler responds")

    def test_the_check_names_what_java_lacks(self):
        self.start()
        self.assertRegex(self.admin("check", "--rollback-to=java"), "^OK: ")
        self.assertIn("0.11.0", self.admin("check", "--rollback-to=0.10.0", status=2))
        self.set("token")
        self.use("web", "token")
        self.deploy("db", "sleep 999", "RUNNING", data={"size": "10 MB"})
        self.aurora("job", "stop", f"{self.ROLE}/prod/db")
        self.assert_warnings("0.11.0")

        lost = ["www-data/token would be lost", "web would no longer start", "db would be lost"]
        self.assert_warnings("java", *lost, "would give the volume")
        self.restart(mesos_role="second")
        self.assert_warnings("java", *lost)

    def test_the_check_names_the_fields_that_the_last_release_lacks(self):
        self.start()
        self.restart(allowed_container_types="MESOS,DOCKER")
        wait_until(lambda: self.c.scheduler.replica()["features"], DEADLINE_S)
        for name in "running", "stopped":
            self.c.rpc("applyJob", job=f"www-data/prod/{name}", docker={"image": "a"},
                       data={"size": 10, "scratch": "/tmp"})
        self.aurora("job", "stop", f"{self.ROLE}/prod/stopped")
        self.assert_warnings("0.11.0", 'running has the field "data.scratch"', 'stopped has the field "data.scratch"')

    def test_the_check_names_routes_and_a_release_in_progress(self):
        self.start()
        self.deploy("web", "sleep 999", "PENDING", cpus=999, ports=["http"], routes=["shop.test"])
        self.c.rpc("startRelease", application="www-data/prod/store",
                   jobs=[{"job": "www-data/prod/migrate", "service": False, "command": "true", "cpus": 999}])
        self.assert_warnings("java", "web would no longer start", "migrate would no longer start",
                             "Edges would no longer follow", "would stop halfway")

    @extended
    def test_the_check_names_jobs_that_need_their_addresses(self):
        self.start()
        self.restart(allowed_container_types="MESOS,DOCKER")
        for name, fields in (("db", {"ports": {"sql": {"container": 5432}}}),
                             ("cache", {"ports": {"tcp": {"container": 6379, "host": 6379}}}),
                             ("web", {"env": {"A": "postgres://db:5432/shop", "B": "cache:6379"}})):
            self.c.rpc("applyJob", job=f"www-data/prod/{name}", docker={"image": "a"}, **fields)
        self.assert_warnings("java", "prod/db by name",
                             *(f"{name} would no longer start" for name in ("db", "cache", "web")))

    @extended
    def test_a_java_member_needs_attention(self):
        self.start(zk=True, session_ms=15000)
        self.set("token")
        self.deploy("db", "sleep 999", "RUNNING", data={"size": "10 MB"})
        self.wait_notices()
        zk = self.register_java_member()
        self.wait_notices("drops all stored secrets", "gives idle volumes to any job")
        zk.stop()
        self.wait_notices()

    @extended
    def test_an_empty_member_says_why_it_waits(self):
        c = self.c = self.enterContext(Cluster(schedulers=3, start=False, session_ms=15000))
        c.zk.start()
        self.register_java_member()
        c.scheduler.start(active=False)
        wait_until(lambda: "takes 2 others that hold it" in c.scheduler.log, DEADLINE_S)


if __name__ == "__main__":
    unittest.main()
