"""`aurora task logs` and `app logs` across tasks: --since, output that is gone, and jobs that appear."""
import json
import unittest
from pathlib import Path

from cluster import Cluster, wait_until
from followed import Followed
from task_client import DEADLINE_S, TaskClientTest
from tiers import extended
from transfers import start_meters
from trial import Trial

TIER = "ci"


class Case(TaskClientTest):
    def key(self, name):
        return {"role": self.ROLE, "environment": "prod", "name": name}

    def logs(self, name, *options):
        done = self.aurora("task", "logs", *options, f"{self.ROLE}/prod/{name}")
        return done.stdout.decode(), done.stderr.decode()

    def release(self, name, word, **update):
        """Returns the id of a task that has printed the word."""
        self.deploy(name, f"echo {word}; exec sleep 999", update={"watch": "0s", **update})

        def settled():
            status = self.c.rpc("getJobStatus", job=self.key(name))["result"]["jobStatusResult"]
            return "updateId" not in status and len(status["instances"]) == 1 and status["instances"][0]["taskId"]
        task = wait_until(settled, DEADLINE_S, pause=0.1)
        wait_until(lambda: word in self.logs(f"{name}/0")[0], DEADLINE_S, pause=0.1)
        return task

    def run_application(self, word, services=("front",)):
        def job(name, then, **fields):
            return {"job": f"{self.ROLE}/prod/{name}", "command": f"echo {word} >&2; {then}", "cpus": 0.05,
                    "ram": 64, **fields}
        jobs = [job("migrate", "true", service=False),
                *(job(name, "exec sleep 999", update={"watch": "1s"}) for name in services)]
        file = {"application": f"{self.ROLE}/prod/store", "jobs": jobs}
        self.aurora("job", "run", "-", stdin=json.dumps(file).encode())

    def application_lines(self, *options):
        done = self.aurora("app", "logs", *options, f"{self.ROLE}/prod/store")
        return done.stdout.decode().splitlines()

    def since(self, name, span="1h"):
        """The last word of each line, and the warnings."""
        out, err = self.logs(name, "--since", span)
        return [line.split()[-1] for line in out.splitlines()], err


class SinceTest(Case):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(agents=2))

    def setUp(self):
        start_meters(self, self.c)

    def test_every_task_and_what_is_gone(self):
        tasks = [self.release("web", word) for word in ("one", "two", "three")]
        wait_until(lambda: self.since("web") == (["one", "two", "three"], ""), DEADLINE_S, pause=0.2)
        for span in ("3600", "2020-01-05 14:30:00 CET"):
            self.assertEqual(self.since("web", span)[0], ["one", "two", "three"])
        for wrong in "--follow", "--tail=1", "--since=1s":
            self.aurora("task", "logs", "--until=1h", wrong, "www/prod/web", status=2)
        lines = self.logs("web", "--since=1h", "--json")[0].splitlines()
        self.assertEqual([json.loads(line)["task"] for line in lines], tasks)
        history = self.c.rpc("getTaskHistory", job=self.key("web"))["result"]["taskHistoryResult"]["tasks"]
        self.assertEqual([(t["version"], t.get("stoppedBy")) for t in history],
                         [(3, None), (2, "UPDATE"), (1, "UPDATE")])

        next(Path(self.c.dir).glob(f"**/executors/*{tasks[1]}/runs/latest/stdout")).unlink()
        words, warnings = self.since("web")
        self.assertEqual(words, ["one", "three"])
        self.assertRegex(warnings, "instance 0, stdout: the output of the task of .* is gone")

        self.c.rpc("pruneTasks", query={"taskIds": tasks[:2]})
        words, warnings = self.since("web")
        self.assertEqual(words, ["three"])
        self.assertIn("some output may be gone", warnings)

    def test_an_application(self):
        self.aurora("app", "logs", "www/prod/store", status=6)
        self.run_application("one")
        followed = Followed(self.spawn("app", "logs", "--follow", "www/prod/store"))
        followed.wait("front/0 release 1: ")
        self.run_application("two", ("front", "added"))
        for name in ("migrate", "front", "added"):
            followed.wait(f"{name}/0 release 2: ")

        lines = ["migrate/0 release 1: one", "front/0 release 1: one",
                 "migrate/0 release 2: two", "front/0 release 2: two", "added/0 release 2: two"]
        self.assertEqual(self.application_lines("--since", "1d"), lines)
        self.assertEqual(self.application_lines(), lines[2:])
        first = json.loads(self.aurora("app", "logs", "--json", "www/prod/store").stdout.splitlines()[0])
        self.assertEqual((first["job"].split("/")[-1], first["instance"], first["release"]), ("migrate", 0, 2))

    @extended
    def test_an_extra_instance_is_only_history(self):
        for word in ("one", "two"):
            self.release("surge", word, surge=1, watch="1s")
        self.assertEqual(self.logs("surge")[0].count("two"), 1)
        self.assertEqual(self.since("surge")[0], ["one", "two", "two"])

    @extended
    def test_a_pattern_has_finished_and_new_jobs(self):
        self.deploy("p-done", "echo migrated", "FINISHED", service=False)
        self.release("p-web", "serving")
        wait_until(lambda: self.since("p-*") == (["migrated", "serving"], ""), DEADLINE_S, pause=0.2)

        followed = Followed(self.spawn("task", "logs", "-f", "www/prod/p-*"))
        followed.wait("serving")
        self.deploy("p-new", "echo brief", "FINISHED", service=False)
        followed.wait("www/prod/p-new/0: brief")
        self.assertNotIn("migrated", followed.text)

    @extended
    def test_following_repeats_no_line_across_restarts_and_scaling(self):
        for word in ("one", "two"):
            self.release("again", word)
        followed = Followed(self.spawn("task", "logs", "-f", "--since=1h", "www/prod/again"))
        for starts in (1, 2):
            followed.wait("two", starts)
            self.c.rpc("restartShards", job=self.key("again"), shardIds=[0])
        followed.wait("two", 3)
        self.c.rpc("scaleJob", job=self.key("again"), instances=2)
        followed.wait("\n1: ")
        self.assertEqual([line.split()[-1] for line in followed.text.splitlines()], ["one", *["two"] * 4])


@extended
class PruningTest(Case):
    def test_each_limit_of_the_history_is_reported(self):
        for limit in ("-history_max_per_job_threshold=0", "-history_prune_threshold=1secs"):
            with self.subTest(limit), Cluster(flags=[limit, "-history_min_retention_threshold=1secs"]) as self.c:
                # Nothing that is stored refers to the task of a removed instance.
                self.deploy("web", instances=2)
                self.c.rpc("scaleJob", job=self.key("web"), instances=1)
                wait_until(lambda: len(self.c.tasks(jobName="web")) == 1, DEADLINE_S)
                self.assertIn("some output may be gone", self.since("web")[1])


@extended
class TrialTest(Case):
    ROLE = "www-data"

    def test_output_outlasts_a_restart(self):
        self.c = Trial(env={"CONTAINERS_CONF": "/nowhere", "DOCKER_HOST": "unix:///nowhere"})
        self.addCleanup(self.c.close)
        self.c.start()
        self.deploy("group", "echo main; exec sleep 999", sidecars={"s": {"command": "exec sleep 999"}})
        for word in ("one", "two"):
            self.release("web", word)
        self.run_application("one")
        self.c.stop(DEADLINE_S)
        self.c.start()
        lines = [f"{name}/0 release 1: one" for name in ("migrate", "front", "front")]
        wait_until(lambda: self.application_lines("--since=1h") == lines, DEADLINE_S, pause=0.5)
        wait_until(lambda: self.since("web") == (["one", "two", "two"], ""), DEADLINE_S, pause=0.5)
        wait_until(lambda: self.since("group") == (["main", "main"], ""), DEADLINE_S, pause=0.5)


if __name__ == "__main__":
    unittest.main()
