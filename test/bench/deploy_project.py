"""A Compose project of the group `deploy`: under Compose itself, and imported."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Protocol

from command_line import run_aurora
from deploy_apps import EDITIONS, App, Apps, name_of, self_contained
from deploy_sides import Aurora, Compose

ROLE, HOST = "project", "project.test"


class Project(Protocol):
    """It runs once it has been made."""

    def release_migration(self) -> None: ...
    def load(self, dump: Path) -> None: ...


class ImportedProject:
    def __init__(self, side: Aurora, apps: Apps, directory: Path) -> None:
        self.side = side
        apps.write_project(directory, 8080)
        key = f"{ROLE}/prod/site"
        imported = run_aurora("job", "import", "--json", f"--application={key}", f"--host={HOST}", "--set-secrets",
                              directory / "compose.yaml", env=side.env)
        self.app = App(key, self_contained(json.loads(imported.stdout)["jobs"]), "")
        # No case restarts a service without a check, so its long watch would only delay the run.
        side.release(self.app.unwatched([job for job in self.app.services if "health" not in job]))

    def release_migration(self) -> None:
        jobs = [job | {"env": {"EDITION": next(EDITIONS)}} if name_of(job) == "migrate" else job
                for job in self.app.jobs]
        self.side.release(replace(self.app, jobs=jobs))

    def load(self, dump: Path) -> None:
        self.side.type("volume", "import", "--stop", "--yes", f"{ROLE}/prod/db/0", str(dump))


class ComposeProject:
    def __init__(self, side: Compose, apps: Apps, directory: Path) -> None:
        self.side, self.options = side, (f"--project-name={ROLE}", f"--file={directory}/compose.yaml")
        apps.write_project(directory, side.published[ROLE])
        self.release_migration()

    def release_migration(self) -> None:
        self.side.env["EDITION"] = next(EDITIONS)
        self.side.type(*self.options, "up", "--pull=never", "--wait")

    def load(self, dump: Path) -> None:
        self.side.type(*self.options, "exec", "-T", "db", "pg_restore", "--username=postgres", "--dbname=postgres",
                       "--clean", "--if-exists", "--single-transaction", data=dump.read_bytes())
