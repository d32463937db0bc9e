"""Finds the containers that an older version has started with their files in Docker's anonymous volumes.

mesos/agent/scripts/rescue.sh moves those files when the container ends. This only tells the operator, also
in a dry run, when no program of this version runs yet."""
import json
import re
from collections.abc import Iterable, Iterator
from typing import Any

from .base.machine import Machine, bash
from .base.steps import say

KEPT_LABEL = "aurora.image-volumes-kept"
SANDBOX = "/mnt/mesos/sandbox"
INSPECT_ALL = "docker ps --quiet | xargs --no-run-if-empty docker inspect --format '{{json .}}'"


def has_files(machine: Machine, directory: str, *tests: str) -> bool:
    return bool(machine.attempt("find", directory, "-type", "f", *tests, "-print", "-quit").stdout)


def hidden_paths(machine: Machine, container: dict[str, Any]) -> Iterator[str]:
    sources = {mount["Destination"]: mount["Source"] for mount in container["Mounts"]}
    volume = sources.get(f"{SANDBOX}/data") or f"{sources[SANDBOX]}/data"
    shared = [target for target, source in sources.items() if "/aurora-storage/" in source]
    has_volume = machine.exists(volume) and KEPT_LABEL not in (container["Config"]["Labels"] or {})

    for target, source in sources.items():
        if not re.search(r"/[0-9a-f]{64}/_data$", source):
            continue

        is_kept = has_volume or any(target.startswith(f"{mount}/") for mount in shared)

        # An older file is the image's.
        if is_kept and has_files(machine, source, "-newermt", container["Created"]):
            yield target


def warn(machines: Iterable[Machine]) -> None:
    for machine in machines:
        for line in machine.attempt(*bash(INSPECT_ALL)).stdout.splitlines():
            container = json.loads(line)
            sandbox = next((mount["Source"] for mount in container["Mounts"] if mount["Destination"] == SANDBOX), "")
            task = re.search(r"/executors/([\w.-]+)/", sandbox)
            if not task:
                continue
            for path in hidden_paths(machine, container):
                say(f"\nWarning: the task {task[1]} on {machine.name} has its files in {path} outside its volume, "
                    "because the image has a VOLUME there. After this upgrade, `aurora job restart` moves them onto "
                    "the volume. Until then, its backups cannot be trusted.")
