"""Jobs with `data`, from outside: each start of an instance appends a line to a file in its volume."""
import json
import os
import pathlib
import unittest

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from tiers import extended, in_ci

TIER = "full"

KEY = "www-data/prod/db.v1"
FLAGS = ["-mesos_role=aurora", "-initial_flapping_task_delay=1secs", "-max_flapping_task_delay=1secs",
         "-max_reschedule_task_delay_on_startup=1secs"]


def database(version, **fields):
    return {"command": f"echo v{version} >> data/starts; exec sleep 999", "data": {"size": "100 MB"},
            "update": {"watch": "0s"}, **fields}


class VolumeCase(unittest.TestCase):
    def start(self, flags=FLAGS):
        self.c = self.enterContext(Cluster(agents=2, flags=flags, master_flags=["--agent-hostname=host%d"]))

    def run_client(self, line, job=None, status=0):
        env = client_env(self.c.scheduler.http_port, PATH=os.environ["PATH"])
        words = [*line.replace("KEY", KEY).split(), *["-"] * bool(job)]
        done = run_aurora(*words, env=env, job=job, status=status, build=self.c.build, timeout=180)
        return json.loads(done.stdout) if "--json" in line else done.stdout + done.stderr

    def volumes(self):
        return self.run_client("volume list --json")["volumes"]

    def on_disk(self):
        """The content of every volume that exists, by its id."""
        directories = [*pathlib.Path(self.c.dir).glob("mesos/volumes/*/roles/aurora/*"),
                       *pathlib.Path(self.c.dir).glob("agent*/work/volumes/roles/aurora/*")]
        return {d.name: (d / "starts").read_text().split() if (d / "starts").exists() else [] for d in directories}

    def wait_on_disk(self, expected):
        try:
            wait_until(lambda: self.on_disk() == expected, 90)
        except AssertionError:
            self.assertEqual(self.on_disk(), expected, self.run_client("job status KEY"))

    def reserved_mb(self):
        """Disk that the master has reserved on its agents."""
        agents = json.loads(self.c.master.get("/slaves"))["slaves"]
        return sum(a["reserved_resources"].get("aurora", {}).get("disk", 0) for a in agents)

    def restart_scheduler(self, build):
        self.c.scheduler.stop()
        self.c.scheduler.argv[0] = f"{build}/aurora-scheduler"
        self.c.scheduler.start()

    def restart_agents_with_new_ids(self):
        master = self.c.master
        if not hasattr(master, "agents"):
            master.stop()
            master.start()
        for i, agent in enumerate(getattr(master, "agents", []), 1):
            agent.kill9()
            os.unlink(f"{self.c.dir}/agent{i}/work/meta/slaves/latest")
            agent.spawn()


class VolumesTest(VolumeCase):
    def test_a_task_group_without_an_image_writes_to_its_volume(self):
        self.start()
        sidecar = {"command": "echo of the sidecar >shared/note; exec sleep 600"}
        self.run_client("job run KEY", database(1, sidecars={"idle": sidecar}))
        self.wait_on_disk({self.volumes()[0]["id"]: ["v1"]})
        wait_until(lambda: "note" in self.run_client("task files --sidecar idle KEY shared"), 90)
        wait_until(lambda: self.run_client("task download KEY ./shared/note -") == "of the sidecar\n", 90)

        if os.environ.get("TEST_MESOS_BIN"):
            self.skipTest("whether an agent lets a volume be browsed depends on its isolators")
        self.assertRegex(self.run_client("task files KEY data"), r"(?m)^starts ")
        self.assertEqual(self.run_client("task download KEY data/starts -"), "v1\n")

    def test_a_database_gets_time_to_stop(self):
        self.start()
        slow = "trap 'sleep 8; echo clean >>data/starts; exit' TERM; echo v1 >>data/starts; sleep 999 & wait"
        self.run_client("job run KEY", database(1, command=slow))
        volume = self.volumes()[0]["id"]
        self.wait_on_disk({volume: ["v1"]})
        self.run_client("job stop KEY")
        self.assertEqual(self.on_disk(), {volume: ["v1", "clean"]})

    def test_a_scaling_says_which_instance_leaves_its_volume(self):
        self.start()
        self.run_client("job run KEY", database(1, instances=3))
        self.run_client("job kill --no-batching KEY/1")
        job = dict(zip(("role", "environment", "name"), KEY.split("/"), strict=True))
        for size in 1, 3:
            self.assertNotIn("renumbers", str(self.c.rpc("scaleJob?dryRun", job=job, instances=size)))
        self.assertIn("instance 1 starts without the data of instance 2", self.run_client("job scale -d KEY 2"))

    def test_a_running_sidecar_is_no_unknown_task(self):
        self.start()
        self.run_client("job run www-data/prod/web", {"command": "exec sleep 600", "update": {"watch": "0s"},
                                                      "sidecars": {"idle": {"command": "exec sleep 600"}}})
        self.run_client("job run --timeout=60s KEY", database(1))

    @unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "on an agent, it depends on the isolators")
    def test_volumes_can_be_browsed_but_no_other_link_leaves_the_sandbox(self):
        self.start()
        outside = pathlib.Path(self.c.dir, "outside")
        outside.mkdir()
        (outside / "file").write_text("foreign")
        script = ("for d in $DIRECTORIES; do mkdir -p $d/sub; echo in $d >$d/sub/file; ln -sfn sub $d/near; "
                  f"ln -sfn {outside} $d/far; ln -sfn .. $d/up; done; ln -s ../.. above; touch ready; "
                  f"until [ -e {outside}/go ]; do sleep 0.1; done; "
                  f"for d in $DIRECTORIES; do ln -sfn {outside} $d; done; touch replaced; exec sleep 999")

        for directories, fields in (("data", {}), ("data shared", {"sidecars": {"a": {"command": "exec sleep 999"}}})):
            (outside / "go").unlink(missing_ok=True)
            self.run_client("job run KEY", database(1, command=script, env={"DIRECTORIES": directories}, **fields))
            wait_until(lambda: "ready" in self.run_client("task files KEY"), 90)
            self.assertIn("leads out", self.run_client("task files KEY above", status=4))
            for d in directories.split():
                self.assertRegex(self.run_client("task files KEY"), rf"(?m)^{d}/ ")
                self.assertRegex(self.run_client(f"task files KEY {d}"), r"(?m)^sub/ ")
                for path in (f"{d}/sub/file", f"./{d}//near/file"):
                    self.assertEqual(self.run_client(f"task download KEY {path} -"), f"in {d}\n")
                self.assertIn("leads out", self.run_client(f"task download KEY {d}/far/file -", status=4))
                self.assertIn("leads out", self.run_client(f"task files KEY {d}/up", status=4))

            (outside / "go").touch()
            wait_until(lambda: "replaced" in self.run_client("task files KEY"), 90)
            for d in directories.split():
                self.assertIn("no such file", self.run_client(f"task download KEY {d}/file -", status=4))
                self.assertEqual(self.run_client(f"task download KEY {d}/sub/file -"), f"in {d}\n")
        self.assertRegex(self.run_client("task files --sidecar a KEY shared"), r"(?m)^sub/ ")

    @in_ci
    def test_data_outlives_everything_but_its_deletion(self):
        self.start()
        self.run_client("job run KEY", database(1, instances=2))
        first, second = self.volumes()
        ids = first["id"], second["id"]
        self.wait_on_disk({ids[0]: ["v1"], ids[1]: ["v1"]})
        self.assertEqual(self.reserved_mb(), 200)
        self.assertRegex(self.run_client("volume list"), r"www-data/prod/db.v1/1 +in use +100 MB +host\d")
        self.assertEqual(json.loads(self.run_client("job export KEY"))["data"], {"size": "100 MB"})
        self.assertIn("The volume is in use", self.run_client("volume delete KEY/0", status=10))

        self.assertIn("1 volume will be unused", self.run_client("job run KEY", database(2)))
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.run_client("job revert KEY")
        self.run_client("job scale KEY 2")
        self.wait_on_disk({ids[0]: ["v1", "v2", "v1"], ids[1]: ["v1", "v1"]})

        self.run_client("job stop KEY")
        self.run_client("job forget KEY")
        self.restart_agents_with_new_ids()
        self.run_client("job run KEY", database(3))
        self.wait_on_disk({ids[0]: ["v1", "v2", "v1", "v3"], ids[1]: ["v1", "v1"]})
        self.assertNotEqual(self.volumes()[0]["agentId"], first["agentId"])

        self.run_client("volume delete KEY", status=2)
        self.run_client("volume delete KEY --all", status=10)
        self.assertIn("Would delete", self.run_client("volume delete KEY/1 --dry-run"))
        self.assertEqual([v["state"] for v in self.volumes()], ["READY", "READY"])
        self.run_client("volume delete KEY/1")
        self.wait_on_disk({ids[0]: ["v1", "v2", "v1", "v3"]})
        wait_until(lambda: len(self.volumes()) == 1, 60, pause=0.2, what="the deletion is confirmed")
        self.run_client("volume delete KEY/1", status=6)
        self.assertIn(f"volume={ids[1]}", self.c.scheduler.log)

    @extended
    def test_a_drain_and_a_backup_that_lacks_the_volume(self):
        self.start()
        self.assertEqual(self.c.rpc("performBackup")["responseCode"], "OK")
        self.run_client("job run KEY", database(1))
        volume, = self.volumes()
        host = volume["host"]
        plan = self.run_client("job plan KEY", database(2, where={"not host": host}))
        self.assertIn(f"instance 0 cannot start now on {host}, where its volume is: Constraint not satisfied", plan)

        self.run_client("job run www-data/prod/tied", {"command": "exec sleep 999", "where": {"host": host}})
        pinned = self.c.rpc("getPinnedInstances", hosts=[host])["result"]["pinnedInstancesResult"]["instances"]
        self.assertEqual(sorted(p["job"]["name"] for p in pinned), ["db.v1", "tied"])
        self.assertEqual(self.run_client(f"agent drain --yes --detach {host}").count("its volume"), 1)
        self.assertIn("cannot move", str(self.c.rpc("drainHosts", hosts={"hostNames": [host]})["details"]))
        reason = f"Waiting for its volume on {host}: Host drain"
        wait_until(lambda: reason in self.run_client("job status KEY"), 60, pause=0.3, what=reason)
        self.c.rpc("endMaintenance", hosts={"hostNames": [host]})
        self.wait_on_disk({volume["id"]: ["v1", "v1"]})

        # The restored scheduler knows neither the volume nor the task that holds it.
        backup, = self.c.rpc("listBackups")["result"]["listBackupsResult"]["backups"]
        self.assertEqual(self.c.rpc("stageRecovery", backupId=backup)["responseCode"], "OK")
        self.c.scheduler.popen.allow_exit()
        self.assertEqual(self.c.rpc("commitRecovery")["responseCode"], "OK")
        self.c.scheduler.popen.wait(60)
        self.c.scheduler.start()
        self.assertEqual(self.volumes(), [])
        self.run_client("job run KEY", database(2))
        self.wait_on_disk({volume["id"]: ["v1", "v1", "v2"]})

        self.run_client("job stop KEY")
        self.run_client("volume delete KEY --all")
        self.wait_on_disk({})
        wait_until(lambda: self.reserved_mb() == 0, 60, what="the disk is unreserved")

    def test_a_volume_of_another_role_is_neither_used_nor_reported_as_deleted(self):
        self.start()
        self.run_client("job run KEY", database(1))
        volume, = self.volumes()
        self.assertEqual(volume["mesosRole"], "aurora")
        self.wait_on_disk({volume["id"]: ["v1"]})
        self.run_client("job stop KEY")

        self.change_role("aurora", "other")
        self.run_client("job start --detach KEY")
        reason = "reserved for the Mesos role aurora"
        wait_until(lambda: reason in self.run_client("job status KEY"), 60, pause=0.2, what=reason)
        self.assertIn("other role", self.run_client("volume list"))
        self.run_client("job stop KEY")
        said = self.run_client("volume delete KEY/0")
        self.assertIn("the data stays", said)
        self.assertNotIn("Deleted", said)
        other = {"command": "true", "service": False, "where": {"host": volume["host"]}}
        self.run_client("job run www-data/prod/other", other)
        self.assertEqual([v["state"] for v in self.volumes()], ["DELETING"])

        self.change_role("other", "aurora")
        self.wait_on_disk({})

    @unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "the agents' resources are those of mesos-local")
    def test_plans_count_no_statically_reserved_disk_for_volumes(self):
        self.c = self.enterContext(Cluster(agents=1, flags=FLAGS, simulate=True,
                                           agent_resources="cpus:4;mem:4096;disk:250;disk(aurora):5000"))
        wait_until(lambda: self.c.scheduler.var("outstanding_offers") == 1, 60)
        self.assertIn("capacity for 2 of 3", self.run_client("job plan KEY", database(1, instances=3)))
        self.run_client("job run --detach KEY", database(1, instances=3))
        wait_until(lambda: len(self.c.tasks(statuses=["RUNNING"])) == 2, 60, what="two instances run")
        reason = "too little unreserved disk"
        wait_until(lambda: reason in self.run_client("job status KEY"), 60, pause=0.2, what=reason)

    def change_role(self, old, new):
        argv = self.c.scheduler.argv
        argv[argv.index(f"-mesos_role={old}")] = f"-mesos_role={new}"
        self.restart_scheduler(self.c.build)

    def rejection(self, job):
        status, _, body = self.c.scheduler.request("POST", "/api/v1/applyJob", json.dumps({"job": KEY, **job}))
        self.assertEqual(status, 400, body)
        return json.loads(body)["details"][0]["message"]

    @extended
    @unittest.skipIf(os.environ.get("TEST_MESOS_BIN"), "replaces an agent of mesos-local")
    def test_the_volume_of_a_reinstalled_agent_is_not_listed_as_unused(self):
        self.start()
        self.run_client("job run KEY", database(1))
        self.run_client("job stop KEY")
        host = self.volumes()[0]["host"]
        self.c.master.post("/control/agents/lose", {"agent": host, "how": "gone"})
        self.c.master.post("/control/agents/add", {"hostname": host})
        wait_until(lambda: "not offered" in self.run_client("volume list"), pause=0.5)
        self.assertNotIn("usedBytes", self.volumes()[0])

    def test_rejections(self):
        self.start(flags=[])
        self.assertIn("requires the scheduler's flag -mesos_role", self.rejection(database(1)))
        self.c.scheduler.kill9()
        self.c.scheduler.argv += ["-mesos_role=aurora", "-enable_mesos_fetcher"]
        self.c.scheduler.start()
        for fields, text in [({"data": {}}, '"data.size" is required'),
                             ({"update": {"surge": 1}}, 'with "data"'),
                             ({"instances": "per agent"}, '"data". Use'),
                             ({"fetch": ["file:///data"]}, "outside the volume"),
                             ({"data": {"size": 0}}, "at least 1"),
                             ({"data": {"size": 1, "mount": "/data"}}, 'requires "image" or "docker"'),
                             ({"data": {"size": 1, "mount": "data"}, "image": "redis"}, "absolute path"),
                             ({"data": {"size": 1, "mount": "/a/../b"}, "image": "redis"}, 'not contain ".."'),
                             ({"data": {"size": 1, "mount": "/a:/b"}, "image": "redis"}, "not contain ':'")]:
            self.assertIn(text, self.rejection(database(1, **fields)))
        self.assertIn("disk quota exceeded", self.rejection(database(1, tier="preferred")))


class LimitTest(VolumeCase):
    def test_plan_warns_at_the_limit_of_volumes(self):
        self.start([*FLAGS, "-max_tasks_per_job=6000"])
        self.assertNotIn("new volumes", self.run_client("job plan KEY", database(1, instances=5000)))
        self.assertIn("needs 5001 new volumes, but the cluster has 0 of at most 5000",
                      self.run_client("job plan KEY", database(1, instances=5001)))


if __name__ == "__main__":
    unittest.main()
