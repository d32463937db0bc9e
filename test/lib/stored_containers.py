"""What a server of a release has stored about containers: a resolved image, rescued files, and a check that is a list.

To record a release in test/data/releases/COMMIT-containers.tar.xz, as root:

    BUILD=build/releases/COMMIT/build python3 test/lib/stored_containers.py COMMIT

The archive has the trial's directory "state", and "image.tar". The image has no program, only links to the busybox that
add_programs() puts into the job's shared directory.
"""
import io
import json
import shutil
import signal
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import Any

from cluster import wait_until
from command_line import client_env, run_aurora
from engines import PROGRAM, Engine
from local_server import Server, SupervisedServer
from releases import HIDES_VOLUMES, build_release
from tree import ROOT

IMAGE, APPLICATION, KEY = "localhost/notes:1", "www-data/prod/notes", "www-data/prod/db"
ROW = "of a rescued file\n"
# The mount misses the image's VOLUME.
JOB = {"job": KEY, "docker": {"image": IMAGE}, "command": "trap exit TERM; sleep 99999 & wait", "cpus": 0.1, "ram": 64,
       "data": {"size": 10, "mount": "/data"}, "storage": {"programs": "/programs"}, "update": {"watch": "1s"}}
# A shell would run the second word as a command of its own, and fail.
CHECK = {"command": ["/bin/test", "a;b", "=", "a;b"], "every": "1s"}


def archive_of(commit: str) -> Path:
    return Path(ROOT, f"test/data/releases/{commit}-containers.tar.xz")


def add_image(engine: Engine, edition: str) -> None:
    """Gives the tag a new image."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for command in ("sh", "cat", "sleep", "test"):
            link = tarfile.TarInfo(f"bin/{command}")
            link.type, link.linkname = tarfile.SYMTYPE, "/programs/busybox"
            tar.addfile(link)
    settings = ("ENV PATH=/bin", f"ENV EDITION={edition}", "VOLUME /srv/db")
    engine.run("import", *(f"--change={line}" for line in settings), "-", IMAGE, data=data.getvalue())


def add_programs(server: Server) -> Path:
    directory = server.work_dir / "storage/aurora-storage/www-data/prod/programs"
    directory.mkdir(parents=True, exist_ok=True)
    return Path(shutil.copy(PROGRAM, directory))


def aurora(server: Server, *words: str, **options: Any) -> str:
    return str(run_aurora(*words, env=client_env(server.http_port), build=server.build, **options).stdout)


def inside(server: Server, command: str) -> str:
    return aurora(server, "task", "exec", f"{KEY}/0", "--", "sh", "-c", command)


def record(commit: str) -> None:
    engine, server = Engine("docker").start(), SupervisedServer()
    try:
        add_image(engine, "released")
        program = server.programs / "mesos-local.once"
        own = program.read_text()
        program.write_text(own.replace(server.build, build_release(HIDES_VOLUMES)))
        server.start()
        busybox = add_programs(server)
        aurora(server, "job", "run", "-", job=JOB)
        inside(server, f"echo -n '{ROW}' >/srv/db/rows")

        with server.mesos_down(signal.SIGHUP):
            program.write_text(own)

        # Release 0.11.0 stores no image for a database that it takes into an application while it runs.
        aurora(server, "job", "stop", KEY)
        aurora(server, "job", "run", "-", job={"application": APPLICATION, "jobs": [JOB | {"health": CHECK}]})
        wait_until(lambda: list(server.work_dir.glob("volumes/**/.aurora-rescued/srv/db/rows")), 60, what="the rescue")
        assert json.loads(aurora(server, "job", "export", KEY))["health"]["command"] == CHECK["command"]

        server.stop(120)
        busybox.unlink()
        engine.run("save", f"--output={server.dir}/image.tar", IMAGE)
        subprocess.run(["tar", "--sparse", "--xattrs", "--acls", "--exclude=*.log", "-cJf", archive_of(commit),
                        "-C", server.dir, "state", "image.tar"], check=True)
    finally:
        server.close()
        engine.stop()


if __name__ == "__main__":
    record(sys.argv[1])
