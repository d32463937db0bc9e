"""The source tree, and make in it."""
import fcntl
import os
import subprocess

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
# The scripts and settings of a Mesos machine, which `make` puts together as they are installed.
MESOS_SHARE = f"{ROOT}/build/share/mesos"


def make(*args, cwd=ROOT, **env):
    """One at a time in each tree: tests run side by side, and targets share the folder of the build."""
    # Independent of the make that runs the tests: without its flags and job server.
    kept = {k: v for k, v in os.environ.items() if k not in ("MAKEFLAGS", "MAKELEVEL", "MFLAGS", "MODE", "BUILD")}
    folder = os.open(cwd, os.O_RDONLY)
    try:
        fcntl.flock(folder, fcntl.LOCK_EX)
        return subprocess.run(["make", "-s", *args], cwd=cwd, env=dict(kept, **env), check=True, capture_output=True, text=True).stdout
    finally:
        os.close(folder)
