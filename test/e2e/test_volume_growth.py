"""Volumes that fill up and grow, and the warnings about data that would be left behind."""
import json
import os
import pty
import re
import signal
import subprocess
import unittest
from pathlib import Path

import test_volumes
from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from container_agents import container_agents
from engines import BUSYBOX, Engine
from schedules import NOT_DUE
from test_volumes import KEY, database
from tiers import extended
from transfers import install_on_agents, start_meters

TIER = "ci"

IS_REAL = bool(os.environ.get("TEST_MESOS_BIN"))
FLAGS = [*test_volumes.FLAGS, "-allowed_container_types=MESOS,DOCKER"]


def filler(size_mb, file_mb, **fields):
    command = (f"cd $MESOS_SANDBOX; [ -e data/file ] || {{ head -c {file_mb << 20} /dev/urandom >data/new; "
               "mv data/new data/file; }; exec sleep 999")
    return database(1, command=command, data={"size": size_mb}, stop="1s", **fields)


class GrowthCase(test_volumes.VolumeCase):
    def start_with_docker(self, agents=1):
        """The agents switch users, enforce sizes, and have aurora-output."""
        self.engine = Engine("docker").start()
        self.addCleanup(self.engine.stop)
        self.c = self.enterContext(Cluster(start=False, agents=agents, flags=FLAGS,
                                           master_flags=["--agent-hostname=host%d"]))
        os.chmod(self.c.dir, 0o755)
        if IS_REAL:
            self.prepare_real_agents()
        else:
            self.c.master.argv.remove("--no-switch-user")
        self.c.start()

    def prepare_real_agents(self):
        self.enterContext(container_agents(self.c, self.engine, []))
        install_on_agents(self.c)
        for i, agent in enumerate(self.c.master.agents, 1):
            agent.argv = [word for word in agent.argv if not word.startswith("--hostname=")]
            agent.argv += [f"--hostname=host{i}", "--container_disk_watch_interval=1secs"]
        start_meters(self, self.c)

    def directory(self):
        directory, = Path(self.c.dir).glob(f"**/roles/aurora/{self.volumes()[0]['id']}")
        return directory

    def content(self):
        file = self.directory() / "file"
        wait_until(file.exists)
        return file.read_bytes()

    def wait_says(self, line, text):
        def says():
            return run_aurora(*line.split(), env=client_env(self.c.scheduler.http_port), status=None).stdout
        try:
            wait_until(lambda: text in " ".join(says().split()), 120, pause=0.5)
        except AssertionError:
            self.assertIn(text, says())

    def metrics(self):
        return self.c.scheduler.request("GET", "/metrics")[2].decode()


class UseTest(GrowthCase):
    def fill_and_grow(self, **fields):
        self.start_with_docker()
        self.run_client("job run KEY", filler(10, 9, **fields))
        content = self.content()
        self.wait_says("volume list", "10 MB host1 90%")
        self.wait_says(f"task top {KEY}", "9 MB of 10 MB")
        self.wait_says("status", 'is 90% full (9 of 10 MB). Raise "data.size"')
        self.wait_says(f"job status {KEY}", "is 90% full")
        self.assertRegex(self.metrics(), r'aurora_volume_used_bytes\{.*job_name="db.v1",instance_id="0"\} 94\d{5}\n')
        self.assertIn('aurora_job_problem{kind="volume_nearly_full"', self.metrics())

        self.assertIn("Insufficient: disk", self.run_client("job plan KEY", filler(10**8, 9, **fields)))
        self.assertIn("grow from 10 MB to 20 MB", self.run_client("job run KEY", filler(20, 9, **fields)))
        self.wait_says("volume list", "20 MB host1 45%")
        self.assertEqual(float(re.search(r"aurora_volume_size_bytes\{.*\} (.*)", self.metrics())[1]), 20 << 20)
        wait_until(lambda: 'aurora_job_problem{kind="volume' not in self.metrics())

        self.run_client("job revert KEY")
        self.assertEqual((self.reserved_mb(), self.volumes()[0]["sizeMb"]), (20, 20))
        self.assertTrue(self.content() == content)
        self.run_client("job stop KEY")
        self.run_client("volume delete --yes KEY/0")
        self.assertNotIn("aurora_volume_used_bytes{", self.metrics())
        wait_until(lambda: self.reserved_mb() == 0, pause=0.3)

    @extended
    def test_a_command_fills_its_volume_which_then_grows(self):
        self.fill_and_grow()

    @extended
    def test_docker_fills_its_volume_which_then_grows(self):
        self.fill_and_grow(docker={"image": BUSYBOX})

    @extended
    def test_an_overfull_volume_names_its_cure(self):
        """The sandbox has the same size, so the amounts in the agent's message do not tell which is full."""
        self.start_with_docker()
        self.run_client("job run --detach KEY", filler(10, 12, disk=10))
        self.wait_says(f"job status {KEY}", 'The volume is overfull: raise "data.size"')
        self.run_client("job run KEY", filler(30, 12, disk=10, update={"watch": "5s"}))
        self.assertEqual((self.reserved_mb(), len(self.content())), (30, 12 << 20))

    @extended
    def test_an_overfull_volume_moves_if_its_agent_is_full(self):
        self.start_with_docker(agents=2)
        self.run_client("job run --detach KEY", filler(10, 12))
        self.wait_says(f"job status {KEY}", "The volume is overfull")
        self.run_client("job run www-data/prod/large", {"command": "exec sleep 999", "update": {"watch": "0s"},
                                                        "disk": 9000, "where": {"host": self.volumes()[0]["host"]}})
        self.run_client("job stop KEY")
        self.assertIn("Insufficient: disk", self.run_client("job run --detach KEY", filler(2000, 12)))
        self.run_client("volume move --yes KEY/0")
        self.wait_says("volume list", "in use 2000 MB")


class FaultTest(GrowthCase):
    def kill_leader(self, _client):
        self.c.scheduler.kill9()
        self.c.scheduler.start()

    def kill_agent(self, _client):
        if not IS_REAL:
            self.c.master.kill9()
            self.c.master.start()
            return

        agent, = self.c.master.agents
        agent.kill9()
        recoveries = agent.log.count("Finished recovery")

        def has_recovered():
            """An agent that was killed between its two checkpoints exits once more. Its unit would restart it."""
            if agent.popen.poll() is not None:
                agent.spawn()
            return agent.log.count("Finished recovery") > recoveries
        wait_until(has_recovered, 120, pause=0.3)

    def is_settled(self):
        job = dict(zip(("role", "environment", "name"), KEY.split("/"), strict=True))
        status = self.c.rpc("getJobStatus", job=job)["result"]["jobStatusResult"]
        return status["available"] == 1 and "updateId" not in status

    def grow_with_fault(self, kill):
        self.start_with_docker()
        # A second writer would not get the lock. The first one takes a second to stop.
        command = ("exec 9>>data/lock; flock -n 9 || touch data/second-writer; "
                   "trap 'sleep 1; exit' TERM; while :; do sleep 1; done")
        job = database(1, command=command, update={"watch": "2s", "retries": 5})
        self.run_client("job run KEY", job)
        directory = self.directory()
        files = {"lock": b""}

        # A phase may pass between two polls, so each condition also holds after it.
        phases = {"stopping": lambda mb: not self.c.tasks(statuses=["RUNNING"]) or self.reserved_mb() == mb,
                  "stopped": lambda mb: self.c.tasks(statuses=["PENDING"]) or self.reserved_mb() == mb,
                  "grown in the master": lambda mb: self.reserved_mb() == mb,
                  "started": lambda mb: self.reserved_mb() == mb and self.c.tasks(statuses=["RUNNING"])}
        for size_mb, (phase, has_begun) in zip((200, 300, 400, 500), phases.items(), strict=True):
            files[phase] = os.urandom(1 << 20)
            (directory / phase).write_bytes(files[phase])
            file = Path(self.c.dir, "job.json")
            file.write_text(json.dumps(job | {"data": {"size": size_mb}}))
            client = subprocess.Popen([f"{self.c.build}/aurora", "job", "run", KEY, file], stdout=subprocess.DEVNULL,
                                      stderr=subprocess.DEVNULL, env=client_env(self.c.scheduler.http_port))
            wait_until(lambda begun=has_begun, mb=size_mb: begun(mb), pause=0.03, what=phase)
            kill(client)
            client.wait(300)

            wait_until(self.is_settled, 300, pause=0.3, what=phase)
            wait_until(lambda mb=size_mb: self.reserved_mb() == mb, pause=0.3, what=phase)
            self.assertEqual([(v["id"], v["sizeMb"]) for v in self.volumes()], [(directory.name, size_mb)], phase)
            self.assertTrue({path.name: path.read_bytes() for path in directory.iterdir()} == files, phase)

    @extended
    def test_the_leader_is_killed_in_each_phase(self):
        self.grow_with_fault(self.kill_leader)

    @extended
    def test_the_agent_is_killed_in_each_phase(self):
        self.grow_with_fault(self.kill_agent)

    @extended
    def test_the_client_is_killed_in_each_phase(self):
        self.grow_with_fault(lambda client: client.kill())

    @extended
    @unittest.skipUnless(IS_REAL, "the agents of mesos-local are part of their master")
    def test_the_agent_dies_before_it_has_read_the_growth(self):
        self.start_with_docker()
        self.run_client("job run KEY", filler(10, 1))
        content = self.content()
        self.run_client("job stop KEY")
        os.kill(self.c.master.agents[0].pid, signal.SIGSTOP)
        self.run_client("job run --detach KEY", filler(20, 1))
        wait_until(lambda: self.c.tasks(statuses=["ASSIGNED"]), pause=0.2)
        self.kill_agent(None)
        wait_until(self.is_settled, 120, pause=0.3)
        self.assertEqual((self.reserved_mb(), self.volumes()[0]["sizeMb"]), (20, 20))
        self.assertTrue(self.content() == content)


def service(image="app:1", **data):
    return {"docker": {"image": image}, "data": {"size": 10, **data}, "update": {"watch": "0s"}}


class WarningTest(GrowthCase):
    @unittest.skipIf(IS_REAL, "its agents are simulated")
    def test_a_plan_warns_of_data_that_is_hidden_or_left_behind(self):
        self.c = self.enterContext(Cluster(flags=[*FLAGS, "-allow_container_volumes"], simulate=True))
        jobs = {"parts": service(mounts={"a": "/srv/a", "b": "/srv/b"}), "whole": service("db:1", mount="/srv/a"),
                "host": {"docker": {"image": "web"}, "volumes": ["/opt/a:/srv/a:rw"], "update": {"watch": "0s"}}}
        for name, job in jobs.items():
            self.run_client(f"job run www-data/prod/{name}", job)
        self.assertNotIn("volume", self.run_client("job plan www-data/prod/new", service("other")))
        self.assertNotIn("volume", self.run_client("job plan www-data/test/whole", jobs["whole"]))

        cases = [("whole", service(size=5, mount="/srv/a"), "never shrink"),
                 ("renamed", service("db:2", mount="/srv/a"), "volume export --stop www-data/prod/whole/0")]
        losses = [("parts", service(mounts={"b": "/srv/b"})),
                  ("parts", service()),
                  ("host", service(mount="/srv/a")),
                  ("whole", service(mount="/srv/b")),
                  ("whole", service(mount="/srv")),
                  ("whole", service(mounts={"up": "/srv/a/up"})),
                  ("whole", {"docker": {"image": "db:1"}})]
        for _ in "running", "stopped":
            for name, job, warning in cases:
                self.assertIn(warning, self.run_client(f"job plan www-data/prod/{name}", job))
            for name, job in losses:
                self.assertIn("would start without its files at /srv/a",
                              self.run_client(f"job run www-data/prod/{name}", job, status=10))
            for name, job in jobs.items():
                said = self.run_client(f"job plan www-data/prod/{name}", job | {"env": {"A": "b"}})
                self.assertNotRegex(said, "(?i)warning.*(volume|files)")
                self.run_client(f"job stop www-data/prod/{name}")

    @unittest.skipIf(IS_REAL, "its agents are simulated")
    def test_no_command_drops_a_path(self):
        self.c = self.enterContext(Cluster(flags=FLAGS, simulate=True))
        whole, moved = service(mount="/srv/a"), service(mounts={"b": "/srv/b"})

        def release(job, options="", status=0, name="web"):
            application = {"application": "www-data/prod/site", "jobs": [job | {"job": f"www-data/prod/{name}"}]}
            return self.run_client(f"job run {options}", application, status=status)

        release(whole)
        self.assertIn("--start-empty", self.run_client("update start www-data/prod/web", moved, status=10))
        self.assertIn("has left the file", release(whole, "--prune", status=10, name="renamed"))
        self.assertIn("no longer has the files of its volume at /srv/a", release(moved, "--start-empty"))

        # Another spelling shows the same directory, but the first version would show others at /srv/a.
        release(service(mount="/srv"))
        self.assertIn("--start-empty", self.run_client("app revert --to 1 www-data/prod/site", status=10))

        self.run_client("app destroy --yes www-data/prod/site")
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.assertIn("--start-empty", release(whole, status=10))
        release(service(mount="/srv"))

    @unittest.skipIf(IS_REAL, "its agents are simulated")
    def test_start_empty_gives_up_only_the_paths_that_the_refusal_names(self):
        self.c = self.enterContext(Cluster(flags=FLAGS, simulate=True))
        self.run_client("job run KEY", service(mounts={name: f"/srv/{name}" for name in "abc"}))
        for options, status in ("", 10), ("--start-empty", 0):
            said = self.run_client(f"job run {options} KEY", service(mount="/srv/a"), status=status)
            self.assertEqual([f"at /srv/{name}" in said for name in "abc"], [False, True, True], said)

    @unittest.skipIf(IS_REAL, "its agents are simulated")
    def test_scaling_asks_before_visitors_reach_an_empty_volume(self):
        self.c = self.enterContext(Cluster(flags=FLAGS, simulate=True))
        site = {"ports": ["http"], "routes": [{"host": "shop.test", "certificate": "none"}]}
        self.run_client("job run KEY", database(1, **site))
        self.assertIn("an empty volume on instance 1", self.run_client("job scale KEY 2", status=4))
        self.assertEqual(len(self.volumes()), 1)
        self.run_client("job scale --yes KEY 2")

        # An instance that returns has its files.
        self.run_client("job scale KEY 1")
        wait_until(lambda: not self.c.tasks(statuses=["KILLING"]), 60)
        self.run_client("job scale KEY 2")

    @unittest.skipIf(IS_REAL, "its agents are simulated")
    def test_a_file_asks_before_visitors_reach_an_empty_volume(self):
        self.c = self.enterContext(Cluster(flags=FLAGS, simulate=True))

        def site(name, instances):
            routes = [{"host": f"{name}.test", "certificate": "none"}]
            return database(1, job=f"www-data/prod/{name}", instances=instances, ports=["http"], routes=routes)

        def several(instances):
            return {"jobs": [site("first", instances), site("second", instances), site("small", 1)]}

        def application(instances):
            return {"application": "www-data/prod/app", "jobs": [site("released", instances)]}

        for make, name in (lambda n: site("alone", n), "alone"), (several, "first"), (application, "released"):
            self.run_client("job run", make(1))
            before = len(self.volumes())
            harm = f"Visitors of www-data/prod/{name} would reach an empty volume on instance 1"
            self.assertIn(f"Needs consent: {harm}", self.run_client("job plan", make(2)))
            self.assertIn(harm, self.run_client("job run", make(2), status=4))
            self.run_client("job run --keep-instances", make(2))
            self.assertEqual(len(self.volumes()), before)
            self.run_client("job run --yes", make(2))
            self.assertNotIn("Visitors", self.run_client("job run", make(2)))

        # No volume of a new job has files.
        self.run_client("job run", site("new", 2))

    @extended
    def test_a_drain_and_a_deletion_name_what_they_affect(self):
        self.c = self.enterContext(Cluster(flags=FLAGS))
        self.run_client("job run KEY", database(1, instances=2))
        self.run_client("job scale KEY 1")
        self.run_client("job run www-data/prod/web", {"command": "exec sleep 999", "update": {"watch": "0s"}})
        self.run_client("job run www-data/prod/dump", {"command": "true", "cron": NOT_DUE, "data": {"size": 1}})
        self.run_client("cron start --wait www-data/prod/dump")

        for option in "--dry-run", "--yes --detach":
            lines = self.run_client(f"agent drain {option} {self.volumes()[0]['host']}").splitlines()
            for instance in "db.v1/0", "db.v1/1", "dump/0", "web/0":
                self.assertEqual(["aurora volume move" in line for line in lines if instance in line],
                                 [instance != "web/0"], lines)

        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, b"n\n")
        run_aurora("volume", "delete", "--ask", "www-data/prod/dump/0", env=client_env(self.c.scheduler.http_port),
                   stdin=terminal, stderr=terminal, status=4)
        self.run_client("volume delete --ask www-data/prod/dump/0", status=2)
        self.assertIn("the job still uses this volume", self.run_client("volume delete www-data/prod/dump/0"))


if __name__ == "__main__":
    unittest.main()
