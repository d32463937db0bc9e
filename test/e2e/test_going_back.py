"""What an older leader would drop is named beforehand, and missed afterwards. test/java_aurora.py has Java Aurora."""
import json
import pathlib
import unittest

from cluster import Cluster, free_port, wait_until
from kazoo.client import KazooClient
from replicas import set_flags
from schedules import NOT_DUE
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
        self.assertRegex(self.admin("check", "--rollback-to=0.4.0", status=2), "No scheduler responds")

    def test_the_check_names_the_fields_of_0_6(self):
        self.start()
        self.restart(allowed_container_types="MESOS,DOCKER")
        self.assert_warnings("0.5.0")
        self.deploy("web", "sleep 999", "RUNNING", process_group=False)
        self.c.rpc("applyJob", job="www-data/prod/db", docker={"image": "a", "init": True})
        for release in ("0.4.0", "0.5.0"):
            self.assert_warnings(release, "process_group", "docker.init")
        self.assert_warnings("0.6.0")

    def test_the_check_names_the_features_of_0_7(self):
        self.start()
        self.deploy("web", "sleep 999", "PENDING", cpus=999, ports=["http"], routes=["shop.test"],
                    health={"path": "/", "headers": {"A": "b"}})
        self.c.rpc("startRelease", application="www-data/prod/store",
                   jobs=[{"job": "www-data/prod/migrate", "service": False, "command": "true", "cpus": 999}])
        self.assert_warnings("0.6.0", "health.headers", "Edges would no longer follow", "would stop halfway")
        self.assert_warnings("0.7.0")

    @extended
    def test_the_check_names_the_features_of_0_8(self):
        self.start()
        receivers = pathlib.Path(self.c.dir, "notify.json")
        receivers.write_text(json.dumps([{"url": f"http://127.0.0.1:{free_port()}", "format": "heartbeat"}]))
        self.restart(notify_config=receivers, reject_unplaceable_jobs="false", dlog_config_references="true",
                     job_addresses="127.9.0.0/24", dns_port=free_port())
        backup = {"cron": NOT_DUE, "dump": {"save": "true", "load": "true"}}
        self.deploy("db", "sleep 999", "PENDING", cpus=999, data={"size": "10 MB", "backup": backup})
        self.assert_warnings("0.7.0", "heartbeat", "-job_addresses", '"dump"')
        self.assertIn("-reject_unplaceable_jobs", self.admin("check", "--rollback-to=0.7.0", status=1))

    @extended
    def test_the_check_names_jobs_that_need_their_addresses_after_the_flag_is_gone(self):
        self.start()
        self.restart(allowed_container_types="MESOS,DOCKER")
        for name, fields in (("db", {"ports": {"sql": {"container": 5432}}}),
                             ("cache", {"ports": {"tcp": {"container": 6379, "host": 6379}}}),
                             ("web", {"env": {"A": "postgres://db:5432/shop", "B": "cache:6379"}})):
            self.c.rpc("applyJob", job=f"www-data/prod/{name}", docker={"image": "a"}, **fields)
        self.assert_warnings("0.7.0", "prod/db by name")
        self.assert_warnings("0.8.0")

    @extended
    def test_the_check_names_the_features_of_0_9(self):
        self.start()
        self.restart(job_addresses="198.19.0.0/16", dns_port=free_port())
        self.assert_warnings("0.8.0")
        self.restart(closed_environments="true")
        self.deploy("web", "sleep 999", "PENDING", cpus=999, ports=["http"], routes=[{"host": "a.test", "rate": "1/s"}])
        self.assert_warnings("0.8.0", "-closed_environments", "would lose all its routes")

    def test_the_check_names_the_features_of_0_10(self):
        self.start()
        self.deploy("web", "sleep 999", "PENDING", cpus=999, ports=["http"], routes=[{"host": "a.test", "rate": "1/s"}],
                    health={"command": "true"})
        self.assert_warnings("0.9.0")
        self.deploy("list", "sleep 999", "PENDING", cpus=999, health={"command": ["true"]})
        self.deploy("slow", "sleep 999", "PENDING", cpus=999, health={"command": "true", "unavailable_after": 2})
        self.assert_warnings("0.9.0", '"health.command" with a list', '"health.unavailable_after"')
        self.assert_warnings("0.8.0", '"health.command" with a list', '"health.unavailable_after"', "all its routes")

    def test_the_check_names_what_each_release_lacks(self):
        self.start()
        self.assertRegex(self.admin("check", "--rollback-to=java"), "^OK: ")
        self.assertIn("0.3.0", self.admin("check", "--rollback-to=0.5.1", status=2))
        self.set("token")
        self.use("web", "token")
        self.deploy("db", "sleep 999", "RUNNING", data={"size": "10 MB"})
        self.deploy("template", "sleep 999", "RUNNING", env={"A": {"template": "%instance%"}})

        lost = ["www-data/token would be lost", "template would no longer start"]
        self.assert_warnings("0.4.0")
        self.assert_warnings("0.3.0", *lost, "web would no longer start, unless -secrets_dir")
        self.assert_warnings("0.2.0", *lost, "web would no longer start", "db would no longer start")
        self.aurora("job", "stop", f"{self.ROLE}/prod/db")
        self.assert_warnings("0.1.0", *lost, "web would start without its secrets", "db would be lost")

        lost += ["web would no longer start", "db would be lost"]
        self.assert_warnings("java", *lost, "would give the volume")
        self.restart(mesos_role="second")
        self.assert_warnings("java", *lost)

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
