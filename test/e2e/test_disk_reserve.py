"""When tasks reach the reserve of their disk, the one that grows fastest beyond its sizes is stopped."""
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
from tree import ROOT

TIER = "full"

IDLE = "exec sleep 9999"


def filling(directory: str, megabytes: int = 4) -> str:
    return f"n=0; while :; do head -c {megabytes << 20} /dev/zero >{directory}/$((n += 1)); sleep 0.1; done"


def mount_small_disk(case: unittest.TestCase, path: Path, size: str) -> None:
    path.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=755", "tmpfs", path], check=True)
    case.addCleanup(subprocess.run, ["umount", "--lazy", path], check=False)


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class ReserveTest(TaskClientTest):
    def start(self) -> None:
        self.c = self.enterContext(Cluster(flags=["-mesos_role=aurora", "-allowed_container_types=MESOS,DOCKER"],
                                           master_flags=["--no-enforce-disk"], start=False))
        self.work = Path(self.c.dir, "mesos")
        mount_small_disk(self, self.work, "400m")
        Path(self.c.dir).chmod(0o755)
        (self.work / "shared/aurora-storage").mkdir(parents=True)
        self.c.scheduler.argv.append(f"-shared_storage={self.work}/shared")
        self.c.start()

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
    def test_a_database_comes_last_and_a_task_within_its_sizes_stays(self) -> None:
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
