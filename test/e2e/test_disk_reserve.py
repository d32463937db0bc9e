"""When tasks reach the reserve of their disk, the one beyond its sizes that has grown most since then is stopped."""
import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any

from cluster import Cluster, wait_until
from engines import BUSYBOX, Engine
from task_client import DEADLINE_S, TaskClientTest
from tiers import in_ci
from transfers import start_meters
from tree import ROOT

TIER = "full"

IS_REAL = bool(os.environ.get("TEST_MESOS_BIN"))
IDLE = "exec sleep 9999"


def filling(directory: str, megabytes: int = 4) -> str:
    return f"n=0; while :; do head -c {megabytes << 20} /dev/zero >{directory}/$((n += 1)); sleep 0.1; done"


def mount_small_disk(case: unittest.TestCase, path: Path, size: str) -> None:
    path.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=755", "tmpfs", path], check=True)
    case.addCleanup(subprocess.run, ["umount", "--lazy", path], check=False)


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class ReserveTest(TaskClientTest):
    def start(self, size: str = "400m") -> None:
        self.c = self.enterContext(Cluster(flags=["-mesos_role=aurora", "-allowed_container_types=MESOS,DOCKER"],
                                           master_flags=[] if IS_REAL else ["--no-enforce-disk"], start=False))
        self.work = Path(self.c.dir, "agent1/work" if IS_REAL else "mesos")
        mount_small_disk(self, self.work, size)
        Path(self.c.dir).chmod(0o755)
        (self.work / "shared/aurora-storage").mkdir(parents=True)
        self.c.scheduler.argv.append(f"-shared_storage={self.work}/shared")
        self.c.start()
        start_meters(self, self.c)

    def batch(self, name: str, command: str, **fields: Any) -> str:
        task: str = self.deploy(name, command, service=False, retries=0, **fields)
        return task

    def failed(self) -> list[str]:
        return [t["assignedTask"]["task"]["job"]["name"] for t in self.c.tasks(statuses=["FAILED"])]

    def assert_only_stopped(self, name: str) -> None:
        self.assertEqual(wait_until(self.failed, DEADLINE_S), [name])
        wait_until(lambda: f"a task of www/prod/{name} was killed" in (self.work / "aurora-output.status").read_text(),
                   DEADLINE_S)
        self.assertEqual(self.failed(), [name])

    @in_ci
    def test_earlier_growth_does_not_count_and_a_task_within_its_sizes_stays(self) -> None:
        self.start()
        self.batch("within", f"head -c 100M /dev/zero >file; {IDLE}", disk=128)
        self.batch("db", f"head -c 150M /dev/zero >data/rows; {IDLE}", data={"size": 8})
        self.batch("slow", f"head -c 30M /dev/zero >file; {IDLE}", disk=4)
        task = self.batch("export", filling(".", 1).replace("0.1", "0.03"), disk=4)
        self.assert_only_stopped("export")
        self.assertIn("the disk is nearly full", next(self.work.glob(f"output/www/prod/*/0/{task}.stderr")).read_text())

    def test_a_database_that_alone_grows_is_stopped(self) -> None:
        self.start()
        self.batch("within", f"head -c 300M /dev/zero >file; {IDLE}", disk=400)
        self.batch("db", filling("data", 1), data={"size": 8})
        self.assert_only_stopped("db")

    def grow_when_told(self, name: str, directory: str, **fields: Any) -> None:
        """The task adds a file of each size that `grow` names."""
        self.batch(name, f"while sleep 0.1; do for f in {self.work}/{name}.*M; do [ -e $f ] || continue; "
                         f"fallocate -l ${{f##*.}} {directory}/$((n += 1)); mv $f done; done; done", **fields)

    def grow(self, name: str, megabytes: int) -> None:
        order = self.work / f"{name}.{megabytes}M"
        self.work.chmod(0o777)
        order.touch()
        wait_until(lambda: not order.exists() or name in self.failed(), DEADLINE_S)

    def leave_free(self, megabytes: int) -> None:
        """Other files take the rest, and the disk stays like that for longer than the guard looks ahead."""
        size = shutil.disk_usage(self.work).free - (megabytes << 20)
        subprocess.run(["fallocate", "-l", str(size), tempfile.mkstemp(dir=self.work)[1]], check=True)
        time.sleep(3)

    def test_the_database_that_fills_the_disk_is_stopped_and_not_the_site(self) -> None:
        # The reserve is 40 MB.
        self.start("2000m")
        self.grow_when_told("site", ".", disk=4)
        self.grow_when_told("db", "data", data={"size": 8})
        self.grow("site", 10)
        self.grow("db", 10)
        time.sleep(3)
        self.leave_free(40)

        # Less than a tenth of the reserve stops no task.
        self.grow("site", 2)
        time.sleep(2)
        self.assertEqual(self.failed(), [])
        self.grow("db", 8)
        self.assert_only_stopped("db")

        # The database's files keep the disk short. The site may take half of the 30 MB that are left.
        self.grow("site", 12)
        time.sleep(3)
        self.assertEqual(self.failed(), ["db"])
        self.grow("site", 5)
        wait_until(lambda: "site" in self.failed(), DEADLINE_S)

    def test_one_write_that_passes_the_reserve_counts(self) -> None:
        self.start("2000m")
        self.grow_when_told("earlier", ".", disk=4)
        self.grow_when_told("export", ".", disk=4)
        self.grow("earlier", 300)
        self.leave_free(100)
        self.grow("export", 95)
        self.assert_only_stopped("export")

    def test_no_task_is_stopped_for_the_files_of_others(self) -> None:
        self.start()
        self.batch("within", "while :; do head -c 5M /dev/zero >file; sleep 0.2; done", disk=128)
        subprocess.run(f"cat /dev/zero >{self.work}/other", shell=True, check=False, capture_output=True)
        self.assertLess(shutil.disk_usage(self.work).free, 8 << 20)
        time.sleep(3)
        self.assertEqual(self.failed(), [])

    def test_storage_counts_for_its_writer(self) -> None:
        engine = Engine("docker").start()
        self.addCleanup(engine.stop)
        self.start()
        self.batch("reader", IDLE, docker={"image": BUSYBOX}, storage={"up": "/up:ro"})

        # Files in a tmpfs count as memory.
        self.batch("writer", filling("/up"), docker={"image": BUSYBOX}, storage={"up": "/up"}, ram=512)
        self.assert_only_stopped("writer")


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class PullTest(unittest.TestCase):
    def pull(self, disk: Path, command: str) -> subprocess.CompletedProcess[str]:
        script = f'. {ROOT}/mesos/agent/scripts/guarded_pull.sh; guarded_pull {disk} sh -c "$1"'
        return subprocess.run(["sh", "-c", script, "sh", command], capture_output=True, text=True, check=False,
                              timeout=DEADLINE_S)

    def test_a_pull_that_takes_the_reserve_fails(self) -> None:
        disk = Path(self.enterContext(tempfile.TemporaryDirectory()))
        mount_small_disk(self, disk, "200m")
        self.assertEqual(self.pull(disk, f"head -c 190M /dev/zero >{disk}/layer; sleep 0.5").returncode, 0)

        failed = self.pull(disk, f"head -c 8M /dev/zero >{disk}/more; exec sleep 9999")
        self.assertNotEqual(failed.returncode, 0)
        self.assertIn("too little free space", failed.stderr)

        # The image is there already.
        self.assertEqual(self.pull(disk, "sleep 0.5").returncode, 0)


if __name__ == "__main__":
    unittest.main()
