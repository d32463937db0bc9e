"""`storage` in each kind of launch, on mesos-local and on a real Mesos, with a file system that comes and goes."""
import collections
import json
import os
import subprocess
import unittest
from pathlib import Path

import test_launch_table
from cluster import Cluster, wait_until
from command_line import run_aurora
from replicas import set_flags
from task_client import TaskClientTest
from test_containers import DEADLINE_S, IS_REAL, SHELL, archive
from test_launch_table import IDLE, ROWS
from tiers import extended

TIER = "ci"

setUpModule = test_launch_table.setUpModule

DOCKER = {"docker": {"image": SHELL}}


class SharedStorageTest(test_launch_table.OnAgents):
    @classmethod
    def configure(cls):
        super().configure()
        cls.export, cls.mount_point = cls.dir / "export", cls.dir / "the network's mount"
        cls.files = cls.export / "aurora-storage/www-data/prod"
        cls.mount_point.mkdir()
        (cls.export / "aurora-storage").mkdir(parents=True)
        cls.c.scheduler.argv += [f"-shared_storage={cls.mount_point}", "-allowed_docker_parameters=harmless"]

    def setUp(self):
        self.mount()
        self.addCleanup(self.unmount)
        super().setUp()

    def mount(self):
        subprocess.run(["mount", "--bind", self.export, self.mount_point], check=True)

    def unmount(self):
        subprocess.run(["umount", "--lazy", self.mount_point], check=True)

    def restart(self, build=None, **flags):
        """With a build, the scheduler has none of the new flags. The test's end restores it."""
        s = self.c.scheduler
        self.addCleanup(self.restart_as, list(s.argv))
        set_flags(s, **flags)
        old = [word for word in s.argv[1:] if not word.startswith(("-shared_storage", "-allowed_docker"))]
        self.restart_as([f"{build}/aurora-scheduler", *old] if build else s.argv)

    def restart_as(self, argv):
        self.c.scheduler.stop()
        self.c.scheduler.argv = argv
        self.c.scheduler.start()

    def wait_reason(self, name, text):
        wait_until(lambda: text in json.dumps(self.c.rpc("getPendingReason", query={"jobName": name})),
                   DEADLINE_S, pause=0.2, what=text)

    def test_mistakes_are_rejected(self):
        most = {f"d{i}": f"d{i}" for i in range(16)}
        self.assertIsNone(self.rejection("bad", command="true", storage=most))
        for storage, fields, message in (
                (most | {"x": "x"}, {}, "at most 16"),
                ({"../a": "a"}, {}, "a name must"),
                ({"a" * 65: "a"}, {}, "a name must"),
                ({"a": "/srv/a"}, {}, "a name in the sandbox"),
                ({"a": ""}, {}, "a name in the sandbox"),
                ({"a": "stdout"}, {}, "collides with the output"),
                ({"a": "data"}, {"data": {"size": 1}}, "collides with the volume"),
                ({"a": "a"}, {"files": {"a/b": {"text": ""}}}, 'one of "files"'),
                ({"a": "a"}, DOCKER, "absolute"),
                ({"a": "/a:z"}, DOCKER, '"ro" or "rw"'),
                ({"a": "/a,readonly"}, DOCKER, "','"),
                ({"a": "/a", "b": "/a:ro"}, DOCKER, "another entry"),
                ({"a": "/a", "b": "/a/b"}, {"image": SHELL}, "another entry"),
                (["a"], {}, "an object")):
            with self.subTest(storage):
                self.assertIn(message, self.rejection("bad", command="true", storage=storage, **fields) or "")
        self.assertIn("no dot", str(self.c.rpc("planJob", job="../prod/a", command="true", storage={"a": "a"})))
        self.assertIn("executor", self.rejection("bad", executor={"name": "AuroraExecutor"}, storage={"a": "a"}))

    @extended
    def test_each_kind_of_launch_shares_it(self):
        for i, row in enumerate(ROWS):
            at = "" if row.startswith("command") else "/srv/"
            script = f"echo {row} >{at}up/{i} && test -d {at}assets && ! touch {at}assets/x"
            self.apply(f"row{i}", service=False,
                       **self.job(row, script, storage={"uploads": f"{at}up", "assets": f"{at}assets:ro"}))
        for i in range(len(ROWS)):
            self.wait_task(f"row{i}", "FINISHED")

        output = self.run_batch("reader", command="cat /db/up/* && touch /db/up/new", storage={"uploads": "/db/up"},
                                data={"size": 10, "mount": "/db"}, docker={"image": SHELL, "parameters": ["user=1000"]})
        self.assertIn("\n".join(ROWS), output)
        self.assertEqual((self.files / "uploads/new").stat().st_uid, 1000)

    @extended
    def test_others_do_not_see_it_and_no_archive_overwrites_it(self):
        self.run_batch("writer", command="echo kept >up/file", storage={"up": "up"})
        url = self.serve(archive({"up/file": b"lost"}))[0] + "/app.tar"
        self.assertIn("kept", self.run_batch("fetcher", command="cat up/file", storage={"up": "up"}, fetch=[url]))
        for key in ("www-data/test/environment", "nobody/prod/role"):
            self.c.rpc("applyJob", job=key, service=False, storage={"up": "up"},
                       command=f"test ! -e up/file && test ! -e '{self.files}/up/file'")
            self.wait_task(key.split("/")[2], "FINISHED")

    @extended
    def test_tasks_wait_for_a_missing_mount(self):
        jobs = {"plain": self.job("command", f"echo >>up/plain; {IDLE}", storage={"up": "up"}),
                "boxed": self.job("docker+command", f"echo >>/up/boxed; {IDLE}", storage={"up": "/up"})}
        for name, job in jobs.items():
            self.apply(name, **job)
            wait_until((self.files / "up" / name).read_text, DEADLINE_S)
        self.unmount()
        for name in jobs:
            self.c.rpc("restartShards", job={"role": "www-data", "environment": "prod", "name": name}, shardIds=[0])
            self.wait_reason(name, "shared storage is not mounted")

        self.restart_as(self.c.scheduler.argv)
        self.wait_reason("boxed", "shared storage is not mounted")
        self.run_batch("unrelated", command="true")
        self.assertEqual(os.listdir(self.mount_point), [])
        self.mount()
        for name in jobs:
            wait_until(lambda n=name: (self.files / "up" / n).read_text() == "\n\n", DEADLINE_S)
            self.assertEqual(len(self.c.tasks(jobName=name)), 2)

    @extended
    def test_a_mount_that_hangs_blocks_no_other_job(self):
        with open("/dev/fuse", "r+b", buffering=0) as server:  # it never responds
            options = f"fd={server.fileno()},rootmode=40000,user_id=0,group_id=0"
            subprocess.run(["mount", "-ic", "-t", "fuse", "-o", options, "hangs", self.mount_point],
                           pass_fds=[server.fileno()], check=True)
            self.apply("patient", command="touch up/file", storage={"up": "up"}, service=False)
            self.wait_reason("patient", "does not respond")
            self.run_batch("other", command="true")
        self.unmount()
        self.unmount()  # the export below it
        self.wait_reason("patient", "not mounted")
        self.mount()
        self.wait_task("patient", "FINISHED")

    @extended
    def test_a_local_directory_is_created_only_once(self):
        local = self.dir / "local"
        self.restart(shared_storage=f"{local}@elsewhere")
        self.apply("first", command="touch up/file", storage={"local": "up"}, service=False)
        self.wait_reason("first", "the agent of -shared_storage")
        self.run_batch("anywhere", command="true")
        self.restart(shared_storage=f"{local}@{self.c.tasks(jobName='anywhere')[0]['assignedTask']['slaveHost']}")
        self.wait_task("first", "FINISHED")

        local.rename(self.dir / "away")
        self.apply("second", command="cat up/file", storage={"local": "up"}, service=False)
        self.wait_reason("second", "not mounted")
        self.assertFalse(local.exists())
        (self.dir / "away").rename(local)
        self.wait_task("second", "FINISHED")

    @extended
    def test_a_path_keeps_its_directory(self):
        job = self.job("command", IDLE, storage={"old": "up"})
        self.apply("renamed", **job)
        self.wait_task("renamed", "RUNNING")
        self.assertNotIn("shared directory", str(self.c.rpc("planJob", job="www-data/prod/renamed", **job)))
        for storage in {"new": "up"}, {"old": "elsewhere"}:
            response = self.c.rpc("applyJob", job="www-data/prod/renamed", **job | {"storage": storage})
            self.assertIn('at up, where it has had the shared directory "old"', response["details"][0]["message"])


@extended
@unittest.skipIf(IS_REAL, "its agents would need isolators")
class StopsTest(TaskClientTest):
    def test_no_instance_is_stopped_for_a_successor_without_its_storage(self):
        c = self.c = self.enterContext(Cluster(start=False, agents=2, master_flags=["--agent-hostname=node%d"]))
        root, unmounted = Path(c.dir, "aurora-storage"), Path(c.dir, "unmounted")
        unmounted.mkdir()
        c.scheduler.argv.append(f"-shared_storage={c.dir}")
        c.start()
        job = {"command": IDLE, "stop": "0s", "update": {"watch": "0s"}}
        self.deploy("web", **job)

        def running():
            return [task["assignedTask"] for task in c.tasks(statuses=["RUNNING"])]

        def assert_waits_for_the_mount(*words, stdin=b""):
            before, client = running(), self.spawn(*words)
            client.stdin.write(stdin)
            client.stdin.close()
            wait_until(lambda: b"not mounted" in self.aurora("job", "status", "www/prod/web").stdout,
                       DEADLINE_S, pause=0.3, what=str(words))
            self.assertEqual(running(), before)

            unmounted.rename(root)
            self.assertEqual(client.wait(DEADLINE_S), 0, client.stderr.read())
            wait_until(lambda: running() not in ([], before), DEADLINE_S, pause=0.2)
            wait_until((root / "www/prod/up/started").exists, DEADLINE_S)
            (root / "www/prod/up/started").unlink()
            root.rename(unmounted)

        sharing = json.dumps(job | {"command": f"touch up/started; {IDLE}", "storage": {"up": "up"}}).encode()
        assert_waits_for_the_mount("job", "run", "www/prod/web", "-", stdin=sharing)
        assert_waits_for_the_mount("job", "restart", "--watch-secs=1", "www/prod/web")
        assert_waits_for_the_mount("agent", "drain", "--yes", running()[0]["slaveHost"])


@extended
@unittest.skipIf(IS_REAL, "its agents are simulated")
class ManyAgentsTest(unittest.TestCase):
    def test_a_job_is_spread_updated_and_exported_on_a_full_cluster(self):
        c = self.enterContext(Cluster(agents=5, simulate=True, agent_resources="cpus:4;mem:4096;disk:400",
                                      flags=["-shared_storage=/mnt/shared", "-allowed_container_types=DOCKER"]))

        def aurora(*words, **options):
            env = {"AURORA_URL": f"http://127.0.0.1:{c.scheduler.http_port}"}
            return run_aurora("job", *words, env=env, build=c.build, timeout=DEADLINE_S, **options).stdout

        def tasks_per_agent():
            running = c.tasks(statuses=["RUNNING"])
            return list(collections.Counter(task["assignedTask"]["slaveId"] for task in running).values())

        job = DOCKER | {"job": "a/prod/b", "cpus": 1, "disk": 100, "storage": {"up": "/up"}, "max_unavailable": 10,
                        "update": {"watch": "0s", "batch": 10}}
        aurora("run", "-", job=job | {"instances": 10})
        self.assertEqual(tasks_per_agent(), [2] * 5)
        aurora("run", "-", job=job | {"instances": 20})
        aurora("run", "-", job=job | {"instances": 20, "storage": {"up": "/up:ro"}})
        self.assertEqual(tasks_per_agent(), [4] * 5)

        exported = json.loads(aurora("export", "a/prod/b"))
        self.assertEqual(exported["storage"], {"up": "/up:ro"})
        aurora("run", "-", job=exported)
        self.assertEqual(len(c.tasks()), 40)


if __name__ == "__main__":
    unittest.main()
