"""docs/examples/shop.yaml with a real PostgreSQL, behind the proxy of stack.yaml. Also runs on a real Mesos."""
import base64
import os
import pathlib
import subprocess
import unittest

import test_stack
from cluster import Cluster, free_port, wait_until
from command_line import client_env, run_aurora
from test_stack import DEADLINE_S, STACK, Visitor, forward_domain
from tiers import extended

setUpModule = test_stack.setUpModule
SHOP = STACK.with_name("shop.yaml")
APP, DB = "www-data/prod/app", "www-data/prod/db"


class Shop(unittest.TestCase):
    def setUp(self):
        c = self.c = self.enterContext(Cluster(
            start=False, flags=["-mesos_role=aurora"],
            master_flags=["--agent-hostname=agent%d", "--shared-ports=[5432-5432,8080-8080]"]))
        pathlib.Path(c.dir).chmod(0o755)
        pathlib.Path(c.dir, "secrets.key").write_bytes(base64.b64encode(os.urandom(32)))
        self.ports = [free_port() for _ in range(3)]
        c.scheduler.argv += [f"-dns_port={self.ports[0]}", f"-secrets_key_file={c.dir}/secrets.key"]
        for process in c.master, *getattr(c.master, "agents", ()):  # PostgreSQL does not run as root
            process.argv = [word for word in process.argv if not word.startswith(("--no-switch", "--executor_env"))]
            process.env = {}
        c.start()
        self.aurora("secret", "set", "www-data/db", input="change-me")

    def aurora(self, *words, **options):
        done = run_aurora(*words, env=client_env(self.c.scheduler.http_port), timeout=DEADLINE_S, **options)
        self.assertNotIn("SIGKILL", done.stderr)
        return done.stdout + done.stderr

    def ids(self, job):
        return {t["assignedTask"]["taskId"] for t in self.c.tasks(jobName=job)}

    def wait_served(self, visitor):
        n = len(visitor.responses)
        wait_until(lambda: len(visitor.responses) >= n + 10, DEADLINE_S, what="responses")

    def assert_recovers(self, visitor):
        """The proxy learns of failed checks seconds later, so an outage can reach it after the first responses."""
        def serves_all():
            visitor.failures.clear()
            self.wait_served(visitor)
            self.wait_served(visitor)
            return not visitor.failures
        wait_until(serves_all, DEADLINE_S, what="20 responses without a failure")

    def test_the_file_plans_without_a_warning(self):
        text = self.aurora("job", "plan", SHOP)
        self.assertEqual(2, text.count("Would create"), text)
        self.assertNotRegex(text, "(?i)warning.*(health|stop)")

    @extended
    def test_the_database_survives_heavy_writes(self):
        def sql(statement):
            return subprocess.check_output(["psql", "postgres://shop:change-me@127.0.0.1/postgres", "-Atc", statement])
        self.aurora("job", "run", DB, SHOP)
        first, log_mb = self.ids("db"), []
        sql("create table t as select g, repeat(md5(g::text), 30) from generate_series(1, 100000) g")
        for _ in range(12):
            sql("update t set g = g + 1")
            log_mb.append(int(sql("select sum(size) from pg_ls_waldir()")) >> 20)
            sql("vacuum t")
        self.assertLessEqual(max(log_mb), 3 * 256)
        self.assertEqual(self.ids("db"), first)

    @extended
    def test_release_restart_and_an_outage_of_the_database(self):
        forward_domain(self, self.ports)
        self.aurora("job", "run", SHOP)
        self.aurora("job", "run", "www-data/prod/proxy", STACK)
        visitor = Visitor()
        visitor.start()
        self.addCleanup(visitor.stop.set)
        self.wait_served(visitor)

        self.aurora("job", "run", "-", input=SHOP.read_text().replace("Visit {", "Hello {"))
        self.aurora("job", "restart", "--watch-secs=4", APP)
        self.wait_served(visitor)
        self.assertEqual(([], "Hello"), (visitor.failures, visitor.responses[-1][0]))
        web_tasks = self.ids("app")
        self.assertEqual(9, len(web_tasks))

        # Requests wait for a restart, unless a slow machine makes it an outage.
        self.aurora("job", "restart", "--watch-secs=4", DB)
        self.wait_served(visitor)
        print(f"{len(visitor.responses)} requests, {len(visitor.failures)} failed while the database restarted")
        self.assert_recovers(visitor)

        # The default of `failures` would kill at the third check.
        self.aurora("job", "stop", DB)
        wait_until(lambda: self.aurora("job", "status", APP).count("status 503") == 3, DEADLINE_S, pause=1)
        wait_until(lambda: self.aurora("task", "logs", APP + "/0").count('/ready HTTP/1.1" 503') > 3, DEADLINE_S,
                   pause=1)
        self.aurora("job", "start", DB)
        self.assert_recovers(visitor)
        self.assertEqual(web_tasks, self.ids("app"))

        logs = [self.c.scheduler.get(f"/api/v1/output?task={task}&file=stderr&own=1").decode()
                for task in self.ids("db")]
        self.assertEqual([True] * 3, ["database system was shut down at" in log for log in logs], logs)
        self.assertNotIn("recovery", "".join(logs))


if __name__ == "__main__":
    unittest.main()
