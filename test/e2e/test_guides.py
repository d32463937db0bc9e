"""Types the job authors' guides on the trial, and compares the output with the pages.

A block after words such as "Save this as `db.yaml`" becomes that file.
"""

import contextlib
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import test_docs
from cluster import wait_until
from engines import Engine
from official_images import add_postgres, add_redis
from offsite import Repository
from schedules import NOT_DUE
from tiers import in_ci
from trial import Trial

TIER = "full"

DEADLINE_S = 180
# These change nothing, so they are retried until they show what the page shows.
READS = r"aurora (job status|task (logs|exec \S+ ls)|cron show|volume list)|curl "


class Case(unittest.TestCase):
    TRIAL_OPTIONS = ()

    @classmethod
    def setUpClass(cls):
        cls.engine = Engine("docker").start()
        cls.addClassCleanup(cls.engine.stop)
        repository = Repository(cls.enterClassContext(tempfile.TemporaryDirectory()))
        repository.fill()
        repository.start()
        cls.addClassCleanup(repository.kill9)
        cls.trial = Trial(*cls.TRIAL_OPTIONS, f"-offsite_file={repository.file}", f"-backup_dir={repository.dir}/state")
        cls.addClassCleanup(cls.trial.close)
        cls.trial.start()

    def setUp(self):
        self.env = {
            "AURORA_URL": f"http://127.0.0.1:{self.trial.http_port}",
            "AURORA_CONFIG_ROOT": "/nowhere",
            "AURORA_CLIENT_SPEED": "4",
            "HOME": self.trial.dir,
            "PATH": f"{self.trial.build}:/usr/bin:/bin",
        }

    def tearDown(self):
        for task in self.trial.tasks(statuses=["PENDING", "STARTING", "RUNNING"]):
            self.trial.rpc("killTasks", job=task["assignedTask"]["task"]["job"])

    def shell(self, text):
        return subprocess.run(["bash", "-eo", "pipefail", "-c", text], cwd=self.trial.dir, env=self.env, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=DEADLINE_S, check=False)

    def type(self, command):
        if command.matches("export "):
            variables = self.shell(f"{command.text}; env -0").stdout.split("\0")[:-1]
            self.env = dict(variable.split("=", 1) for variable in variables)
            return

        shape, attempts = re.compile(command.shape(), re.S), []

        def is_final():
            attempts.append(self.shell(command.text))
            return not command.matches(READS) or (attempts[-1].returncode == 0 and shape.search(attempts[-1].stdout))

        with contextlib.suppress(AssertionError):  # the checks below say more than a timeout
            wait_until(is_final, 60, pause=0.3, what=command.text)
        done = attempts[-1]
        print(f"$ {command.text}\n{done.stdout}", end="", flush=True)
        self.assertEqual(done.returncode, 0, f"{command.text}\n{done.stdout}")
        self.assertRegex(done.stdout, shape, command.text)

    def follow(self, page, until=None):
        """Types a page, or its part before the heading `until`."""
        name, mark, anchor = page.partition("#")
        text = test_docs.read(f"docs/{name}.md{mark}{anchor}")
        if until:
            text = text[:text.index(until)]
        self.assertIn("aurora job ", "".join(re.findall(r"```(?:sh|console)\n[^`]*", text)))

        for language, before, lines in test_docs.blocks(text):
            if language in ("sh", "console"):
                for command in test_docs.commands(lines):
                    self.type(command)
            elif name := re.search(r"Save \w+ as `([^`]+)`", before):
                content = re.sub(r'(?m)^cron: .*|(?<={)cron: ".*?"', f"cron: {NOT_DUE}", "\n".join(lines))
                Path(self.trial.dir, name[1]).write_text(content + "\n", encoding="utf-8")


class DatabaseTest(Case):
    TRIAL_OPTIONS = ("--job-addresses",)

    def test_a_database_and_its_new_password(self):
        add_postgres(self.engine, "postgres:17")
        add_postgres(self.engine, "postgres:18")
        add_redis(self.engine, "redis:7")
        self.follow("database")
        login = "aurora task exec shop/test/counter/0 -- psql postgres://postgres:$(cat password)@db/postgres -c ''"
        self.assertIn("authentication failed", self.shell(login).stdout)


class GuidesTest(Case):
    def test_https(self):
        self.follow("reference/edge#run-your-own-proxy")

    def test_routes(self):
        self.follow("routes")

    def test_releases(self):
        self.follow("releases")

    @in_ci
    def test_cron_and_quotas(self):
        self.follow("cron-and-quotas")

    def test_data(self):
        self.follow("data", until="## Copying and moving data")  # test_transfer_agents types the rest

    def test_containers(self):
        add_redis(self.engine, "redis:7")
        self.follow("containers", until="## A job with a sidecar")  # test_containers types the rest

    def test_placement(self):
        self.follow("placement")

    def test_availability(self):
        self.follow("availability")


if __name__ == "__main__":
    unittest.main()
