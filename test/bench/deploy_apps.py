"""The applications of the group `deploy`, as job files, and their images. Each image is another edition of its site."""

import copy
import itertools
import json
import re
import shutil
import tempfile
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any

import official_images
import yaml  # type: ignore[import-untyped]
from engines import Engine
from schedules import NOT_DUE
from test_docs import blocks, read
from tree import ROOT

Job = dict[str, Any]

PORT = 8000
POSTGRES, PYTHON = "localhost/postgres:17", "localhost/python:3.13-slim"
PASSWORD, DUMPED_ROWS = "barley", 28_000
EDITIONS = (f"edition-{n:03}" for n in itertools.count(1))
PROGRAMS = {"bin/migrate": "#!/bin/sh\nsleep 1\n",
            "bin/site": f"#!/bin/sh\ntrap exit TERM\nsleep 1\nhttpd -f -p {PORT} -h /www &\nwait\n",
            "bin/worker": "#!/bin/sh\ntrap exit TERM\nsleep 86400 &\nwait\n"}


def name_of(job: Job) -> str:
    return str(job["job"].rpartition("/")[2])


@dataclass(frozen=True)
class App:
    key: str
    jobs: list[Job]
    edition: str  # a text on its home page

    @property
    def role(self) -> str:
        return self.key.partition("/")[0]

    @property
    def services(self) -> list[Job]:
        return [job for job in self.jobs if job.get("service", True)]

    @property
    def site(self) -> Job:
        return next(job for job in self.jobs if "routes" in job)

    @property
    def host(self) -> str:
        return str(self.site["routes"][0]["host"])

    def unwatched(self, jobs: list[Job] | None = None) -> "App":
        """With `watch: 0s` for those services, or else for all."""
        chosen = self.services if jobs is None else jobs
        jobs = [job | {"update": job.get("update", {}) | {"watch": "0s"}} if job in chosen else job
                for job in self.jobs]
        return replace(self, jobs=jobs)


def self_contained(jobs: list[Job]) -> list[Job]:
    """The jobs need no registry and no CA, and no backup begins by itself."""
    jobs = copy.deepcopy(jobs)
    for job in jobs:
        job.pop("registry", None)
        if "routes" in job:
            job["routes"] = [{"host": host, "certificate": "none"} for host in job["routes"]]
        if "backup" in job.get("data", {}):
            job["data"]["backup"]["cron"] = NOT_DUE
    return jobs


def guide_file(name: str) -> str:
    """A file of the production guide, with images of this machine."""
    (lines,) = (lines for _, before, lines in blocks(read("docs/production.md")) if f"this as `{name}`" in before)
    return re.sub(r"postgres:17|python:3\.13-slim", r"localhost/\g<0>", "\n".join(lines) + "\n")


class Apps:
    """Each image is made when it is first needed."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.images: set[str] = set()

    def add_official(self, name: str) -> None:
        if name not in self.images:
            getattr(official_images, "add_" + re.split("[/:]", name)[1])(self.engine, name)
            self.images.add(name)

    def small(self, workers: int = 0) -> App:
        """A new edition of a migration, a site with a check, and workers without one."""
        edition = next(EDITIONS)
        image = self.engine.add_image(f"localhost/small:{edition}", files=PROGRAMS | {"www/index.html": edition})
        jobs: dict[str, Job] = {
            "migrate": {"service": False},
            "site": {"ports": {"http": {"container": PORT}}, "routes": ["small.test"], "health": {"path": "/"}}}
        if workers:
            jobs["worker"] = {"instances": workers}
        complete = [{"job": f"small/prod/{name}", "docker": {"image": image}, "command": f"exec {name}", **fields}
                    for name, fields in jobs.items()]
        return App("small/prod/app", self_contained(complete), edition)

    def guide(self) -> App:
        """A new edition of the shop of docs/production.md."""
        self.add_official(PYTHON)
        self.add_official(POSTGRES)
        edition = next(EDITIONS)
        image = f"localhost/shop:{edition}"
        with tempfile.TemporaryDirectory() as directory:
            shutil.copytree(f"{ROOT}/docs/examples/django", directory, dirs_exist_ok=True)
            Path(directory, "Dockerfile").write_text(guide_file("Dockerfile"))
            page = Path(directory, "shop/templates/home.html")
            page.write_text(page.read_text() + edition)
            self.engine.run("build", "--tag", image, directory)

        file = yaml.safe_load(guide_file("shop.yaml").replace("{{image}}", image))
        return App(file["application"], self_contained(file["jobs"]), edition)

    def with_outside_database(self, app: App) -> App:
        """The guide's shop for a peer, without secrets. Its database is a plain container: no release changes it."""
        address = self.engine.run("inspect", "--format={{.NetworkSettings.IPAddress}}", self.database).strip()
        env = {"SECRET_KEY": PASSWORD, "ALLOWED_HOSTS": "*",
               "DATABASE_URL": f"postgres://postgres:{PASSWORD}@{address}/postgres"}
        return replace(app, jobs=[job | {"env": env} for job in app.jobs if "data" not in job])

    @cached_property
    def database(self) -> str:
        """The container of a PostgreSQL that belongs to no side."""
        self.add_official(POSTGRES)
        container = self.engine.run("run", "--detach", f"--env=POSTGRES_PASSWORD={PASSWORD}", POSTGRES).strip()
        wait = "until pg_isready -q -h 127.0.0.1; do sleep 0.2; done"
        self.engine.run("exec", container, "sh", "-c", wait)
        return container

    def write_dump(self, path: Path) -> None:
        """Rows for the project, as `pg_dump -Fc` writes them: about 200 KB."""
        rows = f"select localtimestamp - random() * interval '1 day' as at from generate_series(1, {DUMPED_ROWS})"
        script = f'psql -c "create table visits as {rows}" && pg_dump -Fc -t visits -f /tmp/dump'
        self.engine.run("exec", "--env=PGUSER=postgres", self.database, "sh", "-c", script)
        self.engine.run("cp", f"{self.database}:/tmp/dump", str(path))

    def write_project(self, directory: Path, port: int) -> None:
        """The example of docs/compose.md, with a migration that has the variable EDITION."""
        shutil.copytree(f"{ROOT}/docs/examples/compose", directory)
        project = yaml.safe_load((directory / "compose.yaml").read_text())
        services = project["services"]
        for service in services.values():
            service["image"] = f"localhost/{service['image']}"
            self.add_official(service["image"])
        services["web"]["ports"] = [f"{port}:80"]
        services["migrate"] = {"image": POSTGRES, "command": "sleep 1", "environment": {"EDITION": "${EDITION:-0}"},
                               "depends_on": {"db": {"condition": "service_healthy"}}}
        services["app"]["depends_on"]["migrate"] = {"condition": "service_completed_successfully"}
        (directory / "compose.yaml").write_text(json.dumps(project))
