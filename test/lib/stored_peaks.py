"""The history of usage that a server of a release has stored, with a peak that the kernel has measured.

To record a release, as root:

    BUILD=build/releases/COMMIT/build python3 test/cgroups_v2.py python3 -B test/lib/stored_peaks.py \\
        > test/data/releases/COMMIT-peaks.tar.xz

The archive has "log", "log-usage" and "expected.json", as that of stored_expiring.py.
"""
import json
import subprocess
import time
from pathlib import Path

from cluster import wait_until
from command_line import client_env, run_aurora
from local_server import Server
from tree import ROOT

BRIEF, PEAK_MB = "www-data/test/brief", 50


def archive_of(commit: str) -> Path:
    return Path(ROOT, f"test/data/releases/{commit}-peaks.tar.xz")


def record(server: Server) -> None:
    def aurora(*words: str, job: dict[str, object] | None = None) -> str:
        return str(run_aurora(*words, env=client_env(server.http_port), build=server.build, job=job).stdout)

    def rows() -> list[object]:
        measured = json.loads(aurora("job", "usage", "--json", BRIEF))["rows"]
        return [row for row in measured if row.get("peakRamMb", 0) >= PEAK_MB]

    # No sample sees the memory of so short a run.
    server.start()
    aurora("job", "run", "-", job={"job": BRIEF, "service": False, "ram": 4 * PEAK_MB,
                                   "command": f"exec dd if=/dev/zero of=/dev/null bs={PEAK_MB}M count=1"})
    wait_until(rows, 300, pause=2, what="the peak")
    server.stop(120)

    server.start()
    (server.state / "expected.json").write_text(json.dumps({"time": time.time(), "rows": rows()}))
    server.stop(120)
    subprocess.run(["tar", "--sparse", "-cJ", "-C", server.state, "log", "log-usage", "expected.json"], check=True)


if __name__ == "__main__":
    trial = Server()
    try:
        record(trial)
    finally:
        trial.close()
