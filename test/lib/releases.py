"""The released commits, and builds of them for tests and benchmarks."""
import fcntl
import os
import shutil
import subprocess

from tree import ROOT, make

RELEASES = ["e575142", "d9c16ad", "679e382", "fef203dd"]  # oldest first: 0.0.1, 0.1.0, 0.2.0 and 0.3.0 in the manual


def build_release(commit, optimized=False):
    """Returns a directory with the programs of a commit. It is built once, and kept in build/releases.

    Tests use builds without optimization, which take a third of the time. Benchmarks need optimized=True.
    """
    tree = os.path.join(ROOT, "build", "releases", commit + ("-optimized" if optimized else ""))
    os.makedirs(tree, exist_ok=True)
    with open(f"{tree}/lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(f"{tree}/built"):
            archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
            subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
            make(f"-j{os.cpu_count()}", "CC=ccache cc" if shutil.which("ccache") else "CC=cc", "all", cwd=tree,
                 CFLAGS="-O2 -g" if optimized else "-O0", GIT_CEILING_DIRECTORIES=os.path.dirname(tree))
            open(f"{tree}/built", "w").close()
    return f"{tree}/build"
