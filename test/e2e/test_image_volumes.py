"""An image's VOLUME lies on `data` or `storage`, and a volume has one writer whatever Docker says."""
import json
import os
import signal
import subprocess
import tempfile
import unittest
import uuid
from functools import partial
from pathlib import Path

import one_server
from cluster import wait_until
from container_agents import container_agents, give_helpers
from debian_image import debian, install_build
from engines import BUSYBOX, Engine
from local_server import SupervisedServer
from machines import Machines
from official_images import add_postgres
from production import Docker
from real_mesos import START
from releases import HIDES_VOLUMES, RELEASES, RESETS_VOLUMES, build_release
from task_client import DEADLINE_S
from test_local_server import Case
from tiers import in_ci
from transfers import FLAGS, TransferCase, install_on_agents, service, start_meters

TIER = "full"

ON_MESOS = "TEST_MESOS_BIN" in os.environ
ENGINE = Engine("docker")
IMAGE = "localhost/volumes:1"
VOLUMES = "/srv/db", "/srv/deep/er/", "/srv/modules", "/srv-beside"
IDLE = "trap exit TERM; sleep 9999 & wait"
# Each start adds a line to a file in each VOLUME.
COUNTS = f"for d in {' '.join(VOLUMES)}; do echo start >>$d/log; done; : >/counted; {IDLE}"
NAMED = {"size": 50, "mount": "/srv", "scratch": ["/srv-beside"]}


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start("--live-restore").stop)

    # The image has files in /srv/modules, and only directories in /srv/db.
    setup = """mkdir -p /srv/db/wal /srv/deep/er /srv/modules /srv-beside; echo code >/srv/modules/index.js
        touch -t 202001010000 /srv/modules/index.js; chown -R 1234:1234 /srv/*; chmod 750 /srv/db"""
    ENGINE.run("run", "--name=setup", "--network=none", BUSYBOX, "sh", "-c", setup)
    ENGINE.run("commit", f"--change=VOLUME {json.dumps(VOLUMES)}", "setup", IMAGE)
    ENGINE.run("rm", "setup")


def newest_container():
    return ENGINE.run("ps", "--quiet", f"--filter=ancestor={IMAGE}").split()[0]


def inside(command):
    return ENGINE.run("exec", newest_container(), "sh", "-c", command)


def anonymous_volume(container: str, path: str) -> Path:
    mounts = json.loads(ENGINE.run("inspect", "--format={{json .Mounts}}", container))
    return Path(next(mount["Source"] for mount in mounts if mount["Destination"] == path))


def starts():
    """As each VOLUME has counted them."""
    wait_until(lambda: inside("ls /counted || true"), DEADLINE_S)
    return [inside(f"cat {path}/log").count("start") for path in VOLUMES]


class AgentCase(TransferCase):
    """On mesos-local, and on a real agent."""

    def setUp(self):
        self.prepare(agents=1, flags=[*FLAGS, "-allowed_container_types=MESOS,DOCKER"])
        os.chmod(self.c.dir, 0o755)
        self.storage = Path(self.c.dir, "shared/aurora-storage")
        self.storage.mkdir(parents=True)
        self.c.scheduler.argv.append(f"-shared_storage={self.storage.parent}")
        if ON_MESOS:
            self.addCleanup(lambda: [ENGINE.run("rm", "--force", "--volumes", left) for left in ENGINE.containers()])
            self.enterContext(container_agents(self.c, ENGINE, []))
            install_on_agents(self.c)
            start_meters(self, self.c)
        else:
            self.c.master.argv.remove("--no-switch-user")

    def start(self):
        if ON_MESOS:
            give_helpers(self.c)
        self.c.start()

    def run_unnamed(self, name, image, command, **data):
        """Outside an application, a job follows its tag. So it gets VOLUMEs that its file does not name."""
        tag = f"localhost/{name}:moving"
        ENGINE.run("tag", BUSYBOX, tag)
        job = service(f"[ ! -d /srv-beside ] || {{ {command}; }}; {IDLE}", docker={"image": tag},
                      data={"size": 50, **data})
        self.aurora(f"job run @{name}", job)
        ENGINE.run("tag", image, tag)
        self.aurora(f"job restart @{name}")
        return job


class AgentTest(AgentCase):
    def run_job(self, name="db", **fields):
        job = service(COUNTS, **{"docker": {"image": IMAGE}, "data": NAMED} | fields)
        self.aurora(f"job run @{name}", {field: value for field, value in job.items() if value is not None})
        starts()

    @in_ci
    def test_each_volume_below_a_mount_lies_on_data(self):
        self.start()
        self.run_job()
        self.aurora("job restart @db")
        self.assertEqual(starts(), [2, 2, 2, 1])
        self.assertEqual(inside("cat /srv/modules/index.js; stat -c '%u:%g %a' /srv/db /srv/db/wal"),
                         "code\n1234:1234 750\n1234:1234 755\n")
        self.assertEqual((self.files("db") / "deep/er/log").read_text(), "start\n" * 2)

    def test_a_corrected_mount_shows_the_same_files(self):
        self.start()
        for name, mount in ("at", "/srv/db"), ("above", "/srv"), ("within", "/srv/db/wal"):
            with self.subTest(name):
                job = self.run_unnamed(name, IMAGE, COUNTS, mount="/svr")
                inside("echo row >/srv/db/wal/rows")
                corrected = job | {"data": {"size": 50, "mount": mount}}
                plan = partial(self.aurora, f"job plan @{name}", corrected, status=None)
                self.wait(lambda plan=plan: "--start-empty" not in plan(), "the report that the mount is empty")
                self.aurora(f"job run @{name}", corrected)
                self.assertEqual(inside("cat /srv/db/wal/rows; stat -c %u /srv/db/wal"), "row\n1234\n")
                self.assertTrue((self.files(name) / Path("/srv/db/wal/rows").relative_to(mount)).exists())
                self.aurora(f"job killall @{name}")

    def test_a_new_volume_is_empty_although_it_gets_another_volume_of_the_image(self):
        image = ENGINE.add_image("localhost/initdb:1", cmd=["/bin/sh"], settings=("VOLUME /srv-beside",))
        like_initdb = ('[ -e /srv/rows ] || [ ! "$(ls -A /srv)" ] || exit 3; '
                       'echo start | tee -a /srv/rows /srv-beside/log')
        self.start()
        self.run_unnamed("db", image, like_initdb, mount="/srv")
        log = self.files("db") / ".aurora-rescued/srv-beside/log"
        self.wait(log.exists, "the VOLUME is on the volume")
        container = ENGINE.run("ps", "--quiet", "--latest").strip()
        self.wait(lambda: "log" not in ENGINE.run("exec", container, "find", "/srv"), "the mount does not show it")
        self.aurora("job restart @db")
        self.wait(lambda: log.read_text() == "start\n" * 2, "the second start")
        self.assertEqual(self.c.tasks(jobName="db", statuses=["FAILED"]), [])

    @in_ci
    def test_a_path_keeps_its_files_however_it_is_spelled(self):
        def run(**data):
            self.aurora("job run @db", service(IDLE, docker={"image": BUSYBOX}, data={"size": 50, **data}))

        def shell(command):
            newest = ENGINE.run("ps", "--quiet", "--latest").strip()
            return ENGINE.run("exec", newest, "sh", "-c", command).split()

        self.start()
        run(mounts={"a": "/a", "b": "/b"})
        shell("echo first >/a/file; echo second >/b/file")
        archive = Path(self.c.dir, "archive.tar")
        self.aurora(f"volume export --live @db/0 {archive}")

        run(mounts={"b": "/a", "new": "/b", "a": "/c"})
        self.assertEqual(shell("cat /a/file /b/file; ls /c; echo third >/c/file"), ["first", "second"])
        self.assertTrue(self.current("db")["remapped"])

        # The earlier version has no mount at /c.
        self.aurora("job revert @db")
        self.assertEqual(shell("cat /a/file /b/file /c/file"), ["first", "second", "third"])

        # Only a path without files may be left out.
        run(mounts={"a": "/a", "b": "/b", "c": "/c", "unused": "/d"})
        without_d, without_c = (service(IDLE, docker={"image": BUSYBOX}, data={"size": 50, "mounts": mounts})
                                for mounts in ({"a": "/a", "b": "/b", "c": "/c"}, {"a": "/a", "b": "/b"}))

        def refusals():
            return ["--start-empty" in self.aurora("job plan @db", job, status=None) for job in (without_c, without_d)]

        # The agent's first report may be from before any file was written.
        self.wait(lambda: refusals() == [True, False], "a report of the files")
        self.assertIn("without its files at /c", self.aurora("job run @db", without_c, status=10))

        self.aurora("job run @other", service(IDLE, docker={"image": BUSYBOX}, data={"size": 50, "mount": "/b"}))
        self.load("@other/0", archive.read_bytes())
        self.assertEqual(shell("cat /b/file"), ["second"])

    def test_below_one_of_several_mounts_and_below_storage(self):
        self.start()
        self.run_job(data=NAMED | {"mount": None, "mounts": {"all": "/srv"}})
        self.aurora("job restart @db")
        self.assertEqual((self.files("db") / "all/db/log").read_text(), "start\n" * 2)

        self.aurora("job killall @db")
        self.run_job("web", data=None, storage={"up": "/srv"})
        self.aurora("job restart @web")
        self.assertEqual(starts(), [2, 2, 2, 1])
        self.assertEqual((self.storage / "www-data/prod/up/db/log").read_text(), "start\n" * 2)
        self.aurora("job killall @web")
        self.wait(lambda: "/prod/up/db " not in Path("/proc/self/mountinfo").read_text(), "no mount is left")

    def test_an_archive_without_the_directories_of_its_mounts_is_refused(self):
        self.start()
        self.run_job(data=NAMED | {"mount": None, "mounts": {"uploads": "/srv"}})
        source = Path(self.c.dir, "source")
        source.mkdir()
        (source / "photo").write_text("teapot")
        pack = ["tar", "-C", source, "-c", "."]
        self.assertIn("would see none of the files", self.load("@db/0", subprocess.check_output(pack), status=4))
        self.load("@db/0", subprocess.check_output([*pack, "--transform", r"s,^\.,./uploads,S"]))
        self.assertEqual(inside("cat /srv/photo"), "teapot")

    def test_a_link_in_the_volume_is_not_followed(self):
        self.start()
        self.run_job()
        self.aurora("job stop @db")
        elsewhere = Path(self.c.dir, "elsewhere")
        elsewhere.mkdir()
        (self.files("db") / "deep").rename(self.files("db") / "old")
        (self.files("db") / "deep").symlink_to(elsewhere)

        self.aurora("job start --detach @db")
        self.wait(lambda: self.c.tasks(jobName="db", statuses=["FAILED"]), "the launch fails")
        self.assertEqual(list(elsewhere.iterdir()), [])

    def test_an_old_postgresql_does_not_start_beside_the_files_of_a_new_one(self):
        data = {"size": 50, "mount": "/var/lib/postgresql"}
        ENGINE.add_image("localhost/old:17", cmd=["/bin/sh"], settings=("VOLUME /var/lib/postgresql/data",))
        self.start()
        self.aurora("job run @db", service(IDLE, docker={"image": BUSYBOX}, data=data))
        (self.files("db") / "18/docker").mkdir(parents=True)
        (self.files("db") / "18/docker/PG_VERSION").write_text("18\n")

        old = service(IDLE, docker={"image": "localhost/old:17"}, data=data)
        self.assertIn("newer PostgreSQL", self.aurora("job run @db", old, status=4))
        self.assertFalse((self.files("db") / "data").exists())

        (self.files("db") / "18").rename(self.files("db") / "17")
        self.aurora("job run @db", old)

    def test_a_container_that_has_the_volume_is_stopped_first(self):
        self.start()
        self.run_job()
        self.aurora("job stop @db")
        ENGINE.run("run", "--detach", "--name=lost", "--network=none",
                   f"--volume={self.files('db')}:/mnt/mesos/sandbox/data", BUSYBOX, "sh", "-c",
                   "trap 'sleep 2; echo stop >>/mnt/mesos/sandbox/data/db/log; exit' TERM; sleep 9999 & wait")
        self.addCleanup(ENGINE.run, "rm", "--force", "lost")
        self.aurora("job start @db")
        starts()
        self.assertEqual(inside("cat /srv/db/log").split(), ["start", "stop", "start"])

    @unittest.skipUnless(ON_MESOS, "ServerTest has the upgrade of mesos-local")
    def test_an_agent_gets_the_wrapper_while_the_task_runs(self):
        self.c.start()
        self.run_unnamed("db", IMAGE, COUNTS, mount="/srv")
        self.aurora("job restart @db")
        self.assertEqual(starts(), [1, 1, 1, 1])
        inside("echo row >/srv/db/wal/rows; touch /srv/own")

        (agent,) = self.c.master.agents
        agent.kill9()
        give_helpers(self.c)
        agent.spawn()
        self.aurora("job restart @db")
        self.assertEqual(starts(), [2, 2, 2, 2])

        # The agent removes the containers much later. The first one has files too, which are out of date.
        wrapper = Path(agent.settings).with_name("helpers") / "docker"
        for container in ENGINE.run("ps", "--quiet", "--filter=status=exited").split():
            subprocess.run([wrapper, "-H", "unix:///run/docker.sock", "rm", "-v", container], check=True)
        self.assertEqual((starts(), inside("cat /srv/db/wal/rows")), ([2, 2, 2, 2], "row\n"))


@in_ci
class WrapperTest(unittest.TestCase):
    """The unit's script starts a stub of the agent. The test makes that agent's records, and its calls of Docker."""

    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "mesos-agent", "mesos-executor":
            (self.dir / name).write_text("#!/bin/sh\n")
            (self.dir / name).chmod(0o755)
        (self.dir / "settings").write_text(f"MASTER=10.0.0.1:5050 IP=10.0.0.4 MESOS_BIN={self.dir}\n"
                                           f"WORK_DIR={self.dir} AGENT_FLAGS=--agent_subsystems=\n")
        self.volume = self.dir / "agent/volumes/roles/aurora/db-volume"
        self.volume.mkdir(parents=True)
        self.addCleanup(lambda: [ENGINE.run("rm", "--force", "--volumes", left) for left in ENGINE.containers()])

    def start_agent(self) -> None:
        subprocess.run([START, "agent", self.dir / "settings"], check=True)

    def call(self, *words: str, program: str = "", sandbox: Path | None = None) -> None:
        subprocess.run([program or self.dir / "helpers/docker", "-H", "unix:///run/docker.sock", *words], cwd=sandbox,
                       check=True, stdout=subprocess.DEVNULL)

    def launch(self, *options: str, program: str = "") -> tuple[str, Path]:
        """Returns the container's name, and the directory of its records."""
        run = str(uuid.uuid4())
        records, sandbox = self.dir / "agent/meta/slaves/latest/frameworks/f/executors/db/runs" / run, self.dir / run
        (records / "tasks/db").mkdir(parents=True)
        (records / "tasks/db/task.info").write_text(self.volume.name)
        (sandbox / "data").mkdir(parents=True)
        subprocess.run(["mount", "--bind", self.volume, sandbox / "data"], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", sandbox / "data"], check=True)

        self.call("run", "-v", f"{sandbox}:/mnt/mesos/sandbox:rw", "-v", f"{sandbox}/data:/srv:rw", "--net", "none",
                  "--name", f"mesos-{run}", "--detach", *options, IMAGE, "sh", "-c", IDLE, program=program,
                  sandbox=sandbox)
        return f"mesos-{run}", records

    def test_the_successor_of_an_older_task_has_its_files(self) -> None:
        for end in "stop", "crash":
            with self.subTest(end):
                old, _ = self.launch(program="docker")
                inside(f"echo {end} >/srv/db/rows")
                self.start_agent()
                if end == "stop":
                    self.call("stop", "-t", "5", old)
                    self.assertEqual((self.volume / "db/rows").read_text(), "stop\n")
                else:
                    ENGINE.run("kill", old)

                new, _ = self.launch()
                self.call("rm", "-v", old)
                self.assertEqual(inside("cat /srv/db/rows"), f"{end}\n")
                self.call("stop", "-t", "5", new)
                self.call("rm", "-v", new)

    def test_the_files_beside_the_mount_of_a_task_of_0_10_are_rescued(self) -> None:
        old, _ = self.launch("--label=aurora.image-volumes=yes", program="docker")
        inside("echo row >/srv-beside/rows; echo upload >/srv/modules/upload")
        self.start_agent()
        self.call("stop", "-t", "5", old)
        self.launch()
        self.assertEqual(inside("cat /srv-beside/rows /srv/modules/*"), "row\ncode\nupload\n")

    def test_files_that_were_not_rescued_outlast_their_container(self) -> None:
        old, records = self.launch("--label=aurora.image-volumes=yes", program="docker")
        inside("echo old >/srv/db/rows")
        rows = anonymous_volume(old, "/srv/db") / "rows"
        ENGINE.run("kill", old)
        (records / "executor.sentinel").touch()

        # Its task had ended before the upgrade, so the volume may have newer files.
        self.start_agent()
        new, _ = self.launch()
        inside("echo new >/srv/db/rows")
        self.call("rm", "-f", "-v", old)
        self.assertEqual((rows.read_text(), inside("cat /srv/db/rows")), ("old\n", "new\n"))

    def test_the_anonymous_volumes_of_a_task_without_data_are_removed(self) -> None:
        self.start_agent()
        self.call("run", "--net", "none", "--name", "mesos-web", "--detach", IMAGE, "sh", "-c", IDLE, sandbox=self.dir)
        scratch = anonymous_volume("mesos-web", "/srv-beside")
        self.call("stop", "-t", "5", "mesos-web")
        self.call("rm", "-v", "mesos-web")
        self.assertEqual((scratch.exists(), ENGINE.containers()), (False, []))


@unittest.skipIf(ON_MESOS, "it is about mesos-local")
class ServerTest(Case):
    def setUp(self):
        self.c = SupervisedServer()
        self.addCleanup(self.c.close)
        self.program = self.c.programs / "mesos-local.once"
        self.present = self.program.read_text()

    def start_under(self, release, command=COUNTS, **fields):
        self.program.write_text(self.present.replace(str(self.c.build), build_release(release)))
        self.c.start()
        self.deploy("db", command, docker={"image": IMAGE}, **fields)
        wait_until(lambda: inside("find /srv/db /srv-beside -name log"), DEADLINE_S)

    def upgrade(self):
        with self.c.mesos_down(signal.SIGHUP):
            self.program.write_text(self.present)

    def restart(self):
        self.aurora("job", "restart", f"{self.ROLE}/prod/db")

    def volume(self):
        (path,) = self.c.work_dir.glob("volumes/*/roles/*/*")
        return path.resolve()

    def test_the_files_of_an_older_task_are_rescued(self):
        self.start_under(HIDES_VOLUMES, data={"size": 50, "mount": "/srv"})
        inside("echo row >/srv/db/wal/rows; chown 77:78 /srv/db/wal/rows")
        (self.volume() / "db/stale").touch()
        self.upgrade()
        self.restart()
        self.assertEqual(starts(), [2, 2, 2, 2])
        self.assertEqual(inside("ls /srv/db; stat -c '%u:%g %a' /srv/db /srv/db/wal/rows"),
                         "log\nwal\n1234:1234 750\n77:78 644\n")
        self.assertEqual(len(list(self.volume().glob("db.hidden.*/stale"))), 1)

    def test_the_files_below_storage_of_a_task_of_the_last_release_are_rescued(self):
        self.start_under(RELEASES[-1], storage={"up": "/srv"})
        inside("echo upload >/srv/modules/upload")
        self.upgrade()
        self.restart()
        wait_until(lambda: inside("cat /srv/modules/*") == "code\nstart\nstart\nupload\n", DEADLINE_S)

    def test_storage_is_merged(self):
        self.start_under(HIDES_VOLUMES, storage={"up": "/srv"})
        inside("echo row >/srv/db/wal/rows")
        (shared,) = self.c.work_dir.glob("storage/aurora-storage/*/prod/up")
        (shared / "db/wal").mkdir()
        (shared / "db/wal/other").write_text("other\n")
        self.upgrade()
        self.restart()
        wait_until(lambda: inside("cat /srv/db/wal/* || true") == "other\nrow\n", DEADLINE_S)

    def test_files_that_docker_cannot_list_are_not_taken_for_none(self):
        self.start_under(HIDES_VOLUMES, data={"size": 50, "mount": "/srv"},
                         files={"a": {"text": "a", "mount": "/etc/a.conf"}})
        inside("echo row >/srv/db/rows")
        with self.c.mesos_down(signal.SIGKILL):
            (container,) = ENGINE.run("ps", "--quiet", f"--filter=ancestor={IMAGE}").split()
            ENGINE.run("kill", container)
            mounts = json.loads(ENGINE.run("inspect", "--format={{json .Mounts}}", container))
            Path(next(mount["Source"] for mount in mounts if mount["Destination"] == "/etc/a.conf")).unlink()
            self.program.write_text(self.present)

        wait_until(lambda: container not in ENGINE.containers() or "containers-not-removed" in self.c.mesos_log,
                   DEADLINE_S)
        self.assertTrue(container in ENGINE.containers() or (self.volume() / "db/rows").exists())

    def reboot_with_a_full_disk(self):
        """Returns the checksum of the rows, and the volume."""
        self.start_under(HIDES_VOLUMES, data={"size": 50, "mount": "/srv"})
        inside("head -c 3000000 /dev/urandom >/srv/db/rows")
        rows, volume = inside("md5sum /srv/db/rows"), self.volume()
        with self.c.mesos_down(signal.SIGKILL):
            ENGINE.run("kill", newest_container())
            for stored in (self.c.work_dir / "tasks").iterdir():
                stored.unlink()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", volume], check=True)
            self.addCleanup(subprocess.run, ["umount", "--lazy", volume], check=True)
            self.program.write_text(self.present)

        wait_until(lambda: "containers-not-removed" in self.c.mesos_log, DEADLINE_S)
        self.assertEqual(ENGINE.run("ps", "--quiet", f"--filter=ancestor={IMAGE}"), "")
        self.assertIn("KB of free disk", self.c.mesos_log)
        return rows, volume

    def test_no_job_starts_empty_after_a_prune_has_taken_its_container(self):
        self.reboot_with_a_full_disk()
        ENGINE.run("container", "prune", "--force")
        self.addCleanup(ENGINE.run, "volume", "prune", "--force")
        wait_until(lambda: "dangling=true" in json.dumps(self.c.tasks(jobName="db")), 3 * DEADLINE_S)
        self.assertEqual(ENGINE.run("ps", "--quiet", f"--filter=ancestor={IMAGE}"), "")

    def test_a_rescue_after_a_reboot_waits_for_disk(self):
        rows, volume = self.reboot_with_a_full_disk()

        # Only its own volume waits.
        self.deploy("other", IDLE, docker={"image": BUSYBOX}, data={"size": 50})
        wait_until(lambda: self.c.tasks(jobName="other", statuses=["RUNNING"]), DEADLINE_S)
        subprocess.run(["mount", "-o", "remount,size=9m", volume], check=True)
        wait_until(lambda: ENGINE.run("ps", "--quiet", f"--filter=ancestor={IMAGE}"), 3 * DEADLINE_S)
        self.assertEqual(inside("md5sum /srv/db/rows"), rows)

    def test_a_mount_that_misses_the_volume(self):
        writes = f"echo start >>/srv-beside/log; {IDLE}"
        self.start_under(HIDES_VOLUMES, writes, data={"size": 50, "mount": "/data"})
        self.upgrade()
        for n in 2, 3:
            self.restart()
            wait_until(lambda n=n: inside("cat /srv-beside/log") == "start\n" * n, DEADLINE_S)

        # The files follow when the mount is corrected.
        wait_until(lambda: "usedBytes" in json.dumps(self.c.rpc("listVolumes")), DEADLINE_S)
        self.aurora("job", "killall", f"{self.ROLE}/prod/db")
        self.deploy("db", writes, docker={"image": IMAGE}, data={"size": 50, "mount": "/srv-beside"})
        wait_until(lambda: inside("cat /srv-beside/log") == "start\n" * 4, DEADLINE_S)

    def test_the_user_of_an_image_can_list_its_volume(self):
        self.c.start()
        self.deploy("db", COUNTS, docker={"image": IMAGE}, data=NAMED)
        self.volume().chmod(0o771)  # as 0.9.0 has left it
        self.restart()
        self.assertIn("db", ENGINE.run("exec", "--user=999:999", newest_container(), "ls", "/srv"))

    def test_a_container_that_docker_has_lost_stops_before_its_task_ends(self):
        self.c.start()
        log = "/mnt/mesos/sandbox/data/log"
        command = f"trap 'sleep 3; echo stop >>{log}; exit' INT; echo start >>{log}; while :; do sleep 0.1; done"
        image = ENGINE.run("commit", ENGINE.run("create", "--name=it", "--stop-signal=INT", BUSYBOX).strip()).strip()
        ENGINE.run("rm", "it")
        task = self.deploy("db", command, docker={"image": image}, data={"size": 10}, stop="1m")
        wait_until((self.volume() / "log").exists, DEADLINE_S)

        (container,) = ENGINE.run("ps", "--quiet", "--no-trunc", f"--filter=ancestor={image}").split()
        ENGINE.daemon.terminate()
        ENGINE.daemon.wait(DEADLINE_S)
        try:
            Path("/run/docker-data/containers", container, "config.v2.json").unlink()
        finally:
            ENGINE.start_docker("--live-restore")

        wait_until(lambda: self.c.tasks(taskIds=[task], statuses=["LOST"]), DEADLINE_S, pause=0.1)
        self.assertEqual((self.volume() / "log").read_text().split()[:2], ["start", "stop"])


@unittest.skipIf(ON_MESOS, "it is about one server")
class PackagesTest(one_server.ServerTest):
    def test_an_upgrade_from_0_9_through_each_release_names_the_database_and_loses_no_row(self):
        self.server = self.enterContext(Machines()).add("server", one_server.SERVER, debian())
        install_build(self.server, Path(build_release(HIDES_VOLUMES)))
        self.type("sudo aurora-setup init && aurora secret set shop/prod/db <<<barley")
        add_postgres(Docker(self.server), "localhost/postgres:17")
        self.save("db.json", json.dumps({
            "job": "shop/prod/db", "docker": {"image": "localhost/postgres:17"}, "ram": 256,
            "secrets": {"POSTGRES_PASSWORD": "db"}, "data": {"size": 200, "mount": "/var/lib/postgresql"},
            "health": {"command": "pg_isready -h 127.0.0.1", "every": "2s", "timeout": "20s", "grace": "5m"},
            "stop_signal": "SIGINT", "stop": "1m", "update": {"watch": "0s"}}))
        psql = "aurora task exec shop/prod/db/0 -- psql -U postgres -Atc"
        self.type(f"aurora job run db.json && {psql} 'create table orders as select generate_series(1, 500)'")

        for release in RELEASES[RELEASES.index(RESETS_VOLUMES):]:
            install_build(self.server)
            self.assertIn("Install the packages of 0.11.0", self.type("sudo aurora-setup upgrade", 1))
            install_build(self.server, Path(build_release(release)))
            self.type("sudo aurora-setup upgrade")

        install_build(self.server)
        for option in "--dry-run", "":
            self.assertRegex(self.type(f"sudo aurora-setup upgrade {option}"),
                             "shop-prod-db-0.* /var/lib/postgresql/data")
        for _ in range(2):
            self.type("aurora job restart shop/prod/db")
            self.assertEqual(self.type(f"{psql} 'select count(*) from orders'").strip(), "500")
        self.assertNotIn("/var/lib/postgresql", self.type("sudo aurora-setup upgrade; aurora status", None))


if __name__ == "__main__":
    unittest.main()
