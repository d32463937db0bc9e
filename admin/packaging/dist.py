"""Packs aurora-scheduler.zip, laid out as Aurora's distribution: dist.py PREFIX ZIP.

PREFIX is an installation whose programs find their libraries in ../lib. All but those of the C library are packed, so that they
start on any Linux of their architecture with a C library that is not older.
"""
import glob
import os
import re
import subprocess
import sys
import tempfile
import time
import zipfile
from pathlib import Path

from relocate import write_mesos_units

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
HOME = "aurora-scheduler"
C_LIBRARY = re.compile(r"(ld-linux.*|lib(c|m|pthread|dl|rt|resolv|util|nss_.*))\.so")
PROGRAMS = ("aurora-scheduler", "mesos-local", "aurora", "aurora-names", "aurora-output", "aurora-volume")
# Directories of the installation, and their places in the archive.
PLACES = {"bin": "bin", "share/aurora": "share/aurora", "share/aurora-scheduler/trial": "share/aurora-scheduler/trial",
          "share/aurora-mesos": "share/aurora-mesos", "share/doc/aurora-scheduler/core": "core",
          "share/man": "share/man", "share/doc/aurora-scheduler/docs": "docs", "share/doc/aurora-scheduler/examples": "examples/scheduler"}
RECOVERY_TOOL = '#!/bin/sh\nexec "$(dirname "$0")/aurora-scheduler" recovery-tool "$@"\n'


def libraries(program):
    out = subprocess.run(["ldd", program], check=True, capture_output=True, text=True).stdout
    return [path for name, path in re.findall(r"^\s*(\S+) => (/\S+)", out, re.M) if not C_LIBRARY.match(name)]


def licence(library):
    """The package that the library comes from, and the path of its licence."""
    real = os.path.realpath(library)
    for path in (real, re.sub("^/usr", "", real)):  # packages name their files with or without /usr
        p = subprocess.run(["dpkg-query", "-S", path], capture_output=True, text=True, check=False)
        if p.returncode == 0:
            package = p.stdout.split(":")[0]
            return package, f"/usr/share/doc/{package}/copyright"
    raise SystemExit(f"dist: no package has {library}")


def main(prefix, out):
    files = {f"{place}/{name}": f"{prefix}/{directory}/{name}" for directory, place in PLACES.items()
             for name in glob.glob("**", root_dir=f"{prefix}/{directory}", recursive=True)}
    for library in {path for program in PROGRAMS for path in libraries(f"{prefix}/bin/{program}")}:
        package, text = licence(library)
        files[f"lib/{os.path.basename(library)}"] = os.path.realpath(library)
        files[f"lib/licences/{package}"] = text
    for path in ("LICENSE", "NOTICE", "README.md", "CHANGELOG.md", "CONTRIBUTING.md"):
        files[path] = os.path.join(ROOT, path)
    files["examples/mesos/aurora-mesos"] = os.path.join(ROOT, "admin/packaging/mesos/aurora-mesos.default")
    with zipfile.ZipFile(out + ".new", "w", zipfile.ZIP_DEFLATED) as z, tempfile.TemporaryDirectory() as units:
        write_mesos_units(f"/usr/local/{HOME}", "/etc/default/aurora-mesos", Path(units))
        files |= {f"examples/mesos/{unit.name}": str(unit) for unit in Path(units).iterdir()}
        for name, path in sorted(files.items()):
            z.write(path, f"{HOME}/{name}")
        tool = zipfile.ZipInfo(f"{HOME}/bin/recovery-tool", time.localtime()[:6])
        tool.external_attr = 0o100755 << 16
        z.writestr(tool, RECOVERY_TOOL)
    os.replace(out + ".new", out)


if __name__ == "__main__":
    main(*sys.argv[1:])
