"""Rolling restarts that the scheduler paces, through the command line. test/unit/core/restart.c has the limits."""
import os
import signal
import subprocess
import unittest

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from scene import key
from tiers import extended

SLEEP = "exec sleep 999"


class Case(unittest.TestCase):
    def setUp(self):
        self.name = self.id().rpartition(".test_")[2]
        self.key = f"www/prod/{self.name}"

    def env(self):
        return client_env(self.c.scheduler.http_port, AURORA_CLIENT_SPEED="20")

    def aurora(self, line, job=None, status=0):
        return run_aurora(*line.replace("KEY", self.key).split(), env=self.env(), job=job, status=status)

    def serve(self, **fields):
        job = {"command": SLEEP, "instances": 3, "cpus": 0.01, "ram": 16, "disk": 8, "update": {"watch": "0s"}}
        self.aurora("job run KEY -", job | fields)

    def serve_behind_closed_gate(self):
        """The instances run, but no new task becomes healthy before the returned directory exists."""
        gate = f"{self.c.dir}/gate"
        os.mkdir(gate)
        check = f"test -e passed || (test -e {gate} && touch passed)"
        self.serve(health={"command": check, "every": "100ms", "delay": "0s", "grace": "10m"})
        os.rmdir(gate)
        return gate

    def status(self):
        return self.c.rpc("getJobStatus", job=key(self.key))["result"]["jobStatusResult"]

    def restarted(self):
        """The instances, in the order of their restarts."""
        return [instance for _, instance in sorted(
            (e["timestamp"], t["assignedTask"]["instanceId"]) for t in self.c.tasks(jobName=self.name)
            for e in t["taskEvents"] if e["status"] == "RESTARTING")]

    def begin(self, *options):
        client = self.enterContext(subprocess.Popen([f"{self.c.build}/aurora", "job", "restart", *options, self.key],
                                                    env=self.env(), text=True, stdout=subprocess.PIPE,
                                                    stderr=subprocess.STDOUT))
        self.addCleanup(client.kill)
        return client

    def begin_long_watch(self):
        before = self.restarted()
        client = self.begin("--watch-secs=10h")
        wait_until(lambda: self.restarted() == [*before, 0], 60, what="the first instance restarts")
        return client

    def wait_state(self, state):
        wait_until(lambda: self.status()["restarts"][0]["state"] == state, 60, what=f"the restart is {state}")


class RestartTest(Case):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(agents=2, flags=["-mesos_role=aurora", "-volume_reuse_delay=1ms"],
                                              master_flags=["--agent-hostname=node%d"]))

    def test_output_and_versions_stay(self):
        self.serve()
        self.assertEqual(self.aurora("job restart --watch-secs=0 --batch-size=2 KEY").stdout.splitlines(),
                         ["Restarting 2 instances, 1 to go", "Restarting 1 instance, 0 to go",
                          f"Job local/{self.key} restarted successfully"])
        self.assertEqual(self.restarted(), [0, 1, 2])
        self.assertEqual((self.status()["version"], self.status()["restarts"][0]["restarted"]), (1, 3))
        self.assertEqual(self.aurora("update list --json KEY").stdout.strip(), "[]")

    def test_the_defaults_are_those_of_the_job(self):
        self.serve(instances=1, update={"watch": "1s"})
        self.aurora("job restart --strict KEY")
        restart = self.status()["restarts"][0]
        self.assertEqual((restart["settings"]["watchMs"], restart["keepsBudget"]), (1000 / 20, True))

    def test_per_agent_jobs_and_volumes(self):
        self.serve(instances="per agent")
        self.aurora("job restart --watch-secs=0 KEY")
        self.assertEqual(self.restarted(), [i["instanceId"] for i in self.status()["instances"]])

        self.key, self.name = f"{self.key}-2", f"{self.name}-2"
        self.serve(instances=1, data={"size": "8 MB"}, command=f"echo start >> data/log; cat data/log; {SLEEP}")
        wait_until(lambda: self.aurora("task logs KEY").stdout == "start\n", 60, what="the first start")
        self.aurora("job restart --watch-secs=0 KEY")
        wait_until(lambda: self.aurora("task logs KEY").stdout == "start\nstart\n", 60, what="the volume is kept")

    def test_a_crash_ends_it_with_the_reason(self):
        broken = f"{self.c.dir}/broken"
        self.serve(command=f"test -e {broken} && exit 3; echo up; {SLEEP}")
        wait_until(lambda: all(self.aurora(f"task logs KEY/{i}").stdout == "up\n" for i in range(3)), 60,
                   what="the first tasks are past their test")
        os.mkdir(broken)
        done = self.aurora("job restart --watch-secs=10h --json KEY", status=4)
        self.assertEqual(done.stdout, f'{{"job":"local/{self.key}","failures":1}}\n')
        self.assertRegex(done.stderr, "Instance 0 did not stay up: .*status 3")
        self.assertRegex(self.aurora("job status KEY").stdout, "Restart: Gave up. .* Not restarted: 1-2. .*status 3")
        self.assertEqual(self.restarted(), [0])

        self.aurora("job restart --watch-secs=10h --fail-on-give-up KEY/0", status=4)
        os.rmdir(broken)
        self.assertIn("restarted successfully", self.aurora("job restart --watch-secs=0 KEY").stdout)

    def test_abort_and_interrupt(self):
        self.serve()
        client = self.begin_long_watch()
        self.assertIn("Would abort", self.aurora("job restart --abort --dry-run KEY").stdout)
        self.assertIn("Restart: 0 of 3 instances restarted. Instance 0 ", self.aurora("job status KEY").stdout)
        self.assertIn("Aborted", self.aurora("job restart --abort KEY").stdout)
        self.assertIn("The restart was aborted", client.communicate(timeout=60)[0])
        self.assertEqual(client.returncode, 10)
        self.assertIn("No restart", self.aurora("job restart --abort KEY").stdout)

        wait_until(lambda: self.status()["available"] == 3, 60)
        client = self.begin_long_watch()
        client.send_signal(signal.SIGINT)
        self.assertEqual(client.wait(60), 130)
        self.wait_state("ABORTED")
        self.assertEqual(self.restarted(), [0, 0])

    def test_the_timeout_ends_it(self):
        self.serve()
        done = self.aurora("job restart --watch-secs=10h --timeout=2s KEY", status=9)
        self.assertIn("Timed out after 2 s. No further instance is restarted.", done.stderr)
        self.wait_state("ABORTED")

    def test_a_stop_of_the_job_is_no_failure(self):
        self.serve()
        restart = self.begin_long_watch()
        self.aurora("job stop KEY")
        text = "".join(filter(None, restart.communicate(timeout=60)))
        self.assertEqual(restart.returncode, 0, text)
        self.assertIn("The job was stopped or killed.", text)
        self.assertNotIn("threshold", text)

    def test_a_second_restart_waits_for_the_first(self):
        self.serve()
        self.begin_long_watch().kill()
        second = self.begin("--watch-secs=0")
        self.assertIn("Waiting for the restart", second.stdout.readline())
        self.aurora("job restart --abort KEY")
        self.assertIn("restarted successfully", second.communicate(timeout=60)[0])
        self.assertEqual(self.restarted()[-2:], [1, 2])

    def test_a_failover_without_a_client(self):
        gate = self.serve_behind_closed_gate()
        client = self.begin("--watch-secs=0")
        wait_until(self.restarted, 60)
        client.kill()
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.assertEqual(self.restarted(), [0])
        os.mkdir(gate)
        self.wait_state("COMPLETED")
        self.assertEqual(self.restarted(), [0, 1, 2])


@extended
class OtherLeadersTest(Case):
    def test_the_client_follows_it_through_a_failover(self):
        self.c = self.enterContext(Cluster(schedulers=3, master_flags=["--allocation-interval=100ms"]))
        leader = self.c.leader()
        self.c.scheduler = self.c.followers()[0]  # the client's address, which stays up
        gate = self.serve_behind_closed_gate()
        client = self.begin("--watch-secs=0")
        self.c.scheduler = leader
        wait_until(self.restarted, 60)
        leader.kill9()
        self.c.leader()
        os.mkdir(gate)
        self.assertIn("restarted successfully", client.communicate(timeout=120)[0])
        self.assertEqual(self.restarted(), [0, 1, 2])


if __name__ == "__main__":
    unittest.main()
