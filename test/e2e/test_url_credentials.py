"""The password of a URL appears on no page, in no log and in no error message."""
import subprocess
import unittest

from cluster import Cluster, free_port
from command_line import run_aurora

PASSWORD = "not-for-all"


class UrlCredentialsTest(unittest.TestCase):
    def assert_masked(self, text):
        self.assertIn("://<masked>@", text)
        self.assertNotIn(PASSWORD, text)

    def test_flags_and_environment(self):
        host = f"me:{PASSWORD}@127.0.0.1:{free_port()}"
        flags = [f"-mesos_master_address=zk://{host}/mesos", f"-thermos_executor_path=http://{host}/thermos"]
        env = {"MESOS_MASTER": f"zk://{host}/mesos", "EXTRA_ARGS": f"-zk_digest_credentials=me:{PASSWORD}"}
        with Cluster(flags=flags, env=env, start=False) as c:
            c.scheduler.start(active=False)
            self.assert_masked(c.scheduler.get("/vars").decode())
            for path in ("/", "/vars.json", "/metrics", "/replica", "/api/v1/cluster"):
                self.assertNotIn(PASSWORD.encode(), c.scheduler.request("GET", path)[2], path)
            c.scheduler.stop()
            self.assert_masked(c.scheduler.log)

    def test_rejected_flag(self):
        with Cluster(flags=[f"-http_port=zk://me:{PASSWORD}@127.0.0.1/"], start=False) as c:
            self.assert_masked(subprocess.run(c.scheduler.argv, capture_output=True, text=True, timeout=60).stderr)

    def test_client(self):
        with Cluster(simulate=True) as c:
            host = f"127.0.0.1:{c.scheduler.http_port}"
            env = {"AURORA_URL": f"http://me:{PASSWORD}@{host}", "BROWSER": "/bin/echo", "HOME": c.dir}
            output = run_aurora("job", "open", "www/prod/a", env=env, build=c.build).stdout
            self.assertEqual(output, f"http://{host}/scheduler/www/prod/a\n")

    def test_the_last_lines_of_a_task(self):
        with Cluster() as c:
            env = {"AURORA_URL": f"http://127.0.0.1:{c.scheduler.http_port}", "HOME": c.dir}
            job = {"job": "www/prod/a", "command": f"echo no postgres://me:{PASSWORD}@db; exit 1", "service": False}
            application = {"application": "www/prod/shop", "jobs": [job]}
            run_aurora("job", "run", "-", job=application, env=env, build=c.build, status=4)
            for words in ("job", "status", "www/prod/a"), ("status",):
                self.assert_masked(run_aurora(*words, env=env, build=c.build, status=None).stdout)


if __name__ == "__main__":
    unittest.main()
