"""What a release has stored for a limited time: the history of usage, and a secret that `app destroy` has deleted.

To record a release in test/data/releases/COMMIT-expiring.tar.xz:

    python3 test/lib/stored_expiring.py COMMIT

The archive has STORED. Tests open it with the clock set back to the recording. Its key protects nothing else.
"""
import base64
import json
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from releases import build_release
from tree import ROOT

STORED = ["log", "log-usage", "secrets.key", "expected.json"]
SECRET, VALUE, MEASURED = "www/prod/word", "of a deleted secret", "www/test/measured"


def archive_of(commit: str) -> Path:
    return Path(ROOT, f"test/data/releases/{commit}-expiring.tar.xz")


def new_cluster(build: str | None = None) -> Cluster:
    """It has not started, and lacks its key."""
    c = Cluster(build, start=False)
    c.scheduler.argv.append(f"-secrets_key_file={c.dir}/secrets.key")
    return c


def aurora(c: Cluster, line: str, **options: Any) -> str:
    return str(run_aurora(*line.split(), env=client_env(c.scheduler.http_port), build=c.build, **options).stdout)


def measured_rows(c: Cluster, key: str = MEASURED) -> list[Any]:
    return [row for row in json.loads(aurora(c, f"job usage --json {key}"))["rows"] if row.get("peakRamMb")]


def record(commit: str) -> None:
    with new_cluster(build_release(commit)) as c:
        Path(c.dir, "secrets.key").write_bytes(base64.b64encode(os.urandom(32)) + b"\n")
        c.start()
        service = {"command": "exec sleep 999", "update": {"watch": "0s"}}
        aurora(c, f"secret set {SECRET}", input=VALUE)
        aurora(c, "job run -", job={"application": "www/prod/store",
                                    "jobs": [service | {"job": "www/prod/web", "secrets": {"WORD": "word"}}]})
        aurora(c, "app destroy --yes --with-data www/prod/store")

        aurora(c, "job run -", job=service | {"job": MEASURED})
        wait_until(lambda: measured_rows(c), 120, pause=1, what="a sample")
        aurora(c, f"job killall {MEASURED}")
        c.scheduler.stop()
        c.scheduler.start()
        Path(c.dir, "expected.json").write_text(json.dumps({"time": time.time(), "rows": measured_rows(c)}))
        c.scheduler.stop()
        subprocess.run(["tar", "--sparse", "-cJf", archive_of(commit), "-C", c.dir, *STORED], check=True)


if __name__ == "__main__":
    record(sys.argv[1])
