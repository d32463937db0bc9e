"""The logs and backups that a release has written, so that tests can open them without building it.

To record a release in test/data/releases/COMMIT.tar.xz:

    python3 test/lib/stored_files.py COMMIT

The archive has a directory for each of ENDS, with the files that write_files() leaves.
"""
import glob
import json
import random
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from cluster import Cluster, wait_until
from interface import job, key
from releases import build_release
from tree import ROOT

ENDS = ("stop", "kill9")  # how the scheduler has left its log


def archive_of(commit: str) -> Path:
    return Path(ROOT, f"test/data/releases/{commit}.tar.xz")


def call(c: Cluster, method: str, **args: Any) -> Any:
    response = c.rpc(method, **args)
    assert response["responseCode"] == "OK", response
    return response


def all_tasks(c: Cluster) -> list[Any]:
    return sorted(c.tasks(), key=lambda t: t["assignedTask"]["taskId"])


def store_jobs(c: Cluster, prefix: str) -> str | None:
    """Small and large jobs, and one that has been killed. Returns the revision of the largest; 0.0.1 has none."""
    for size in (1, 100, 40000):
        description = job(f"{prefix}{size}")
        description["taskConfig"]["executorConfig"]["data"] = "echo é " + random.Random(size).randbytes(size).hex()
        revision = call(c, "createJob", description=description).get("revision")
    wait_until(lambda: {t["status"] for t in c.tasks()} <= {"RUNNING", "KILLED"}, 60, what="the tasks run")
    call(c, "killTasks", job=key(f"{prefix}1"))
    c.wait_statuses(["KILLED"] * 2, jobName=f"{prefix}1")
    return revision


def write_files(c: Cluster, commit: str, end: str) -> None:
    """Runs a release on a cluster that has not started. Leaves "log", "backup" and "expected.json" in c.dir."""
    s = c.scheduler
    own, s.argv[0] = s.argv[0], f"{build_release(commit)}/aurora-scheduler"
    c.start()
    store_jobs(c, "early")
    in_backup = all_tasks(c)
    call(c, "snapshot")
    call(c, "performBackup")
    backups = wait_until(lambda: glob.glob(f"{c.dir}/backups/scheduler-backup-*[0-9]"), 60, what="the backup")
    shutil.copy(max(backups), f"{c.dir}/backup")

    revision = store_jobs(c, "late")
    expected = {"backup": in_backup, "log": all_tasks(c), "job": key("late40000"), "revision": revision}
    Path(c.dir, "expected.json").write_text(json.dumps(expected))
    getattr(s, end)()
    s.argv[0] = own


def record(commit: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        for end in ENDS:
            with Cluster(build_release(commit), agents=3, simulate=True, start=False) as c:
                write_files(c, commit, end)
                Path(directory, end).mkdir()
                for name in ("log", "backup", "expected.json"):
                    shutil.move(Path(c.dir, name), Path(directory, end))
        subprocess.run(["tar", "--sparse", "-cJf", archive_of(commit), "-C", directory, *ENDS], check=True)


if __name__ == "__main__":
    record(sys.argv[1])
