"""What a server of a release has stored beside its jobs: the layout of a volume, the password of a host, the fixed port
of a stopped job, the times of output, and a compressed state file.

To record a release in test/data/releases/COMMIT-site.tar.xz, as root:

    BUILD=build/releases/COMMIT/build python3 test/lib/stored_site.py COMMIT

The archive has the trial's directory "state", "backups", "expected.json", and "image.tar" as in stored_containers.py.
Its keys and passwords protect nothing else.
"""
import datetime
import json
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from cluster import wait_until
from engines import Engine
from local_server import Server
from stored_containers import IMAGE, JOB, add_image, add_programs, aurora, inside
from tree import ROOT

HOST, PORT, TALKER = "shop.test", 31999, "www-data/prod/talker"
SERVICE = {"command": "exec sleep 99999", "cpus": 0.1, "ram": 16, "update": {"watch": "0s"}}
FIXED_PORT = SERVICE | {"ports": {"sql": {"host": PORT}}}
# The second route inherits the password, which no config says.
ROUTES = {"web": {"path": "/", "password": {"secret": "site"}}, "api": {"path": "/api"},
          "hooks": {"path": "/hooks", "password": "none"}}


def archive_of(commit: str) -> Path:
    return Path(ROOT, f"test/data/releases/{commit}-site.tar.xz")


def new_server() -> Server:
    """It keeps terminated tasks and their sandboxes, however old the recording is."""
    server = Server("--gc-delay=36500days")
    server.wrap("aurora-scheduler", "", [f"-backup_dir={server.dir}/backups", "-history_prune_threshold=36500days"])
    return server


def store_layout(server: Server) -> None:
    """Afterwards, the config gives each path the directory of the other."""
    aurora(server, "job", "run", "-", job=JOB | {"data": {"size": 10, "mounts": {"a": "/a", "b": "/b"}}})
    inside(server, "echo first >/a/file; echo second >/b/file")
    aurora(server, "job", "run", "-", job=JOB | {"data": {"size": 10, "mounts": {"b": "/a", "a": "/b"}}})


def store_routes_and_port(server: Server) -> None:
    aurora(server, "secret", "set", "www-data/prod/site", input="ann:barley")
    for name, route in ROUTES.items():
        routes = [{"host": HOST, "certificate": "none", **route}]
        aurora(server, "job", "run", f"www-data/prod/{name}", "-", job=SERVICE | {"ports": ["http"], "routes": routes})

    aurora(server, "job", "run", "www-data/prod/stopped", "-", job=FIXED_PORT)
    aurora(server, "job", "stop", "www-data/prod/stopped")


def store_output(server: Server) -> str:
    """Returns a time between the two lines."""
    command = "echo early; until [ -e go ]; do sleep 0.1; done; echo late; sleep 5"
    aurora(server, "job", "run", "--detach", TALKER, "-", job={"service": False, "cpus": 0.1, "command": command})
    (notes,) = wait_until(lambda: list(server.work_dir.glob("slaves/**/*talker*/runs/*-*/.aurora-stdout.times")), 60)
    wait_until(lambda: "early" in aurora(server, "task", "logs", TALKER), 60, what="the first line")

    # Notes are a second apart.
    time.sleep(3)
    between = datetime.datetime.now(datetime.UTC).isoformat()
    time.sleep(3)
    notes.with_name("go").touch()
    wait_until(lambda: server.tasks(jobName="talker", statuses=["FINISHED"]), 60, what="the end of the job")
    return between


def task_ids(tasks: Any) -> list[str]:
    return sorted(task["assignedTask"]["taskId"] for task in tasks)


def store_state_files(server: Server) -> dict[str, object]:
    """Returns the name and the tasks of one that exists only in compressed form."""
    tasks, backups = task_ids(server.tasks()), Path(server.dir, "backups")

    # A state file replaces one of the same minute, and loses its uncompressed form to a later one.
    def compressed_only() -> list[Path]:
        server.rpc("performBackup")
        return [path for path in backups.glob("*.zst") if not path.with_suffix("").exists()]

    name = max(wait_until(compressed_only, 180, pause=5, what="a second state file")).name
    assert task_ids(server.tasks()) == tasks
    return {"name": name, "tasks": tasks}


def record(commit: str) -> None:
    engine, server = Engine("docker").start(), new_server()
    try:
        add_image(engine, "released")
        server.start()
        busybox = add_programs(server)
        store_layout(server)
        store_routes_and_port(server)
        expected = {"between": store_output(server), "state_file": store_state_files(server)}

        server.stop(120)
        busybox.unlink()
        engine.run("save", f"--output={server.dir}/image.tar", IMAGE)
        Path(server.dir, "expected.json").write_text(json.dumps(expected))
        subprocess.run(["tar", "--sparse", "--xattrs", "--acls", "--exclude=*.log", "-cJf", archive_of(commit),
                        "-C", server.dir, "state", "backups", "expected.json", "image.tar"], check=True)
    finally:
        server.close()
        engine.stop()


if __name__ == "__main__":
    record(sys.argv[1])
