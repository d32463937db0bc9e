"""The released commits, and builds of them for tests and benchmarks.

As a program, it builds the last release, or the one that its argument names, such as HIDES_VOLUMES. Further
arguments are the targets.
"""
import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from tree import ROOT, make

# 0.0.1, and 0.1.0 to 0.11.0. The file VERSION of 0.11.0 still has its suffix, so its programs say 0.11.0-dev.
RELEASES = ["e575142", "d9c16ad", "679e382", "fef203dd", "2f11a93a", "a42172af", "4f9a4cfc", "0a334dae", "394f7f58",
            "2a6c8ca1", "3b76c107", "1fefb5a8"]
# 0.9.0, the last whose containers keep files in anonymous volumes. The rescue of those files is tested on real ones.
HIDES_VOLUMES = "2a6c8ca1"
# 0.10.0, the last that gives a job with `data` anonymous volumes.
RESETS_VOLUMES = "3b76c107"


def number_of(build):
    """The number of the release that build_release() has built there."""
    return Path(build).with_name("VERSION").read_text(encoding="ascii").strip().removesuffix("-dev")


def newest_changes():
    """The first section of the changelog."""
    return Path(ROOT, "CHANGELOG.md").read_text(encoding="utf-8").split("\n## ")[1]


def build_release(commit, optimized=False, targets=("all",), replaced=()):
    """Returns a directory with the programs of a commit. It is built once, and kept in build/releases.

    Tests use builds without optimization, which take a third of the time. Benchmarks need optimized=True.
    targets: what make builds there. replaced: the paths of files that are taken from today's tree.
    """
    tree = os.path.join(ROOT, "build", "releases", commit + ("-optimized" if optimized else ""))
    contents = {path: Path(ROOT, path).read_bytes() for path in sorted(replaced)}
    if contents:
        tree += "-" + hashlib.sha256(b"".join(contents.values())).hexdigest()[:8]
    mark = "-".join([f"{tree}/built", *(os.path.basename(target) for target in targets if target != "all")])
    # The guest of test/cgroups_v2.py cannot write the lock.
    if os.path.exists(mark):
        return f"{tree}/build"

    os.makedirs(tree, exist_ok=True)
    with open(f"{tree}/lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(mark):
            # A build would starve the other tests, and has no network for pip.
            assert "TEST_TIER" not in os.environ, f"the Makefile has not built the release {commit}"
            archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
            subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
            for path, content in contents.items():
                Path(tree, path).write_bytes(content)
            make(f"-j{os.cpu_count()}", "CC=ccache cc" if shutil.which("ccache") else "CC=cc", *targets,
                 "MAINTAINER=The tests <tests@example.com>", cwd=tree,
                 CFLAGS="-O2 -g1" if optimized else "-O0", CCACHE_DEPEND="1", WERROR="",
                 GIT_CEILING_DIRECTORIES=os.path.dirname(tree))
            open(mark, "w").close()
    return f"{tree}/build"


if __name__ == "__main__":
    NAMED = {"LAST": RELEASES[-1], "HIDES_VOLUMES": HIDES_VOLUMES, "RESETS_VOLUMES": RESETS_VOLUMES}
    build_release(NAMED[sys.argv[1] if sys.argv[1:] else "LAST"], targets=sys.argv[2:] or ["all"])
