"""The sides of the group `deploy`: this program on one server, Docker Compose and Nomad, all on one Docker.

Each is driven through its own command line. The peers get translations of our job files.
"""

import contextlib
import json
import os
import subprocess
import tempfile
import time
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from cluster import free_port, wait_until
from command_line import client_env
from deploy_apps import PASSWORD, PORT, App, Job, name_of
from local_server import Server
from nomad import Workstation
from offsite import Repository

# The defaults of a job file, which the peers get too. See docs/reference/releases.md.
EVERY, TIMEOUT, GRACE = "5s", "5s", "15s"
CHECKED_WATCH, UNCHECKED_WATCH, STARTUP_WATCH = "10s", "45s", "5s"

Event = tuple[float, str]  # seconds since the epoch, and what has happened


class Side(ABC):
    name: str

    def __init__(self, program: str, env: dict[str, str]) -> None:
        self.program, self.env = program, env
        self.output: list[Event] = []

    def type(self, *words: str, data: bytes = b"") -> str:
        """Runs its command line, which must succeed. Returns both outputs, and keeps the time of each line."""
        self.output.append((time.time(), "$ " + " ".join([os.path.basename(self.program), *words])))
        lines = []
        with tempfile.TemporaryFile(buffering=0) as stdin:
            stdin.write(data)
            stdin.seek(0)
            with subprocess.Popen([self.program, *words], env=os.environ | self.env, stdin=stdin, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as p:
                assert p.stdout
                for line in p.stdout:
                    lines.append(line)
                    self.output.append((time.time(), f"> {line.rstrip()}"))
        assert p.returncode == 0, f"{p.args!r} exited with {p.returncode}:\n{''.join(lines)}"
        return "".join(lines)

    def events(self) -> list[Event]:
        return self.output

    def is_settled(self) -> bool:
        """Whether no container of an earlier command is still stopping."""
        return True

    @abstractmethod
    def ports(self, role: str) -> list[int]:
        """Where visitors find the site of that role's application."""

    @abstractmethod
    def release(self, app: App) -> None: ...

    @abstractmethod
    def restart(self, app: App) -> None:
        """Replaces the site's container."""

    def prepare_revert(self, app: App) -> None:
        """Makes the release to which a revert returns, without waiting for its watches."""
        self.release(app.unwatched())

    @abstractmethod
    def begin_revert(self, app: App) -> None:
        """Returns to its services, without the migration. It need not wait for them."""


class Aurora(Side):
    name = "ours"

    def __init__(self, server: Server) -> None:
        super().__init__(f"{server.build}/aurora", client_env(server.http_port))
        self.server = server
        self.edge_port = int(server.log.rpartition("http://HOST:")[2].split()[0])
        for secret in "db", "django":  # those of the production guide
            self.type("secret", "set", f"shop/prod/{secret}", data=PASSWORD.encode())

    def events(self) -> list[Event]:
        """With those of the tasks. A task with a check is RUNNING from its first pass."""
        found = list(self.output)
        for task in self.server.tasks():
            assigned = task["assignedTask"]
            name = f"{assigned['task']['job']['name']}/{assigned['instanceId']} ({assigned['taskId'][-4:]})"
            found += [(e["timestamp"] / 1000, f"{name} {e['status']} {e.get('message', '')}")
                      for e in task["taskEvents"]]
        return found

    def is_settled(self) -> bool:
        return not self.server.tasks(statuses=["KILLING"])

    def ports(self, role: str) -> list[int]:
        return [self.edge_port]

    def release(self, app: App) -> None:
        self.type("job", "run", "-", data=json.dumps({"application": app.key, "jobs": app.jobs}).encode())

    def restart(self, app: App) -> None:
        self.type("app", "restart", app.key)

    def prepare_revert(self, app: App) -> None:
        """The second release has the watches, and starts no service. Without its migration it would be no release."""
        super().prepare_revert(replace(app, jobs=app.services))
        self.release(app)

    def begin_revert(self, app: App) -> None:
        self.type("app", "revert", "--detach", app.key)


class Compose(Side):
    name = "Compose"

    def __init__(self, program: str) -> None:
        super().__init__(program, {})
        self.published: dict[str, int] = defaultdict(free_port)

    def ports(self, role: str) -> list[int]:
        return [self.published[role]]

    def services(self, app: App) -> dict[str, Any]:
        services: dict[str, Any] = {}
        for job in app.jobs:
            service = {"image": job["docker"]["image"], "environment": job.get("env", {}), "network_mode": "bridge",
                       "scale": job.get("instances", 1)}
            if "command" in job:
                service["command"] = ["sh", "-c", job["command"]]
            if job in app.services:
                service["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
            if health := job.get("health"):
                service["ports"] = [f"127.0.0.1:{self.published[app.role]}:{PORT}"]
                service["healthcheck"] = {
                    "test": ["CMD", "wget", "-qO/dev/null", f"http://127.0.0.1:{PORT}{health['path']}"],
                    "interval": health.get("every", EVERY), "timeout": health.get("timeout", TIMEOUT),
                    "start_period": health.get("grace", GRACE)}
            services[name_of(job)] = service
        return services

    def up(self, app: App, *words: str) -> None:
        file = json.dumps({"name": app.role, "services": self.services(app)})
        self.type("--file=-", "up", "--pull=never", "--remove-orphans", *words, data=file.encode())

    def release(self, app: App) -> None:
        self.up(app, "--wait")

    def restart(self, app: App) -> None:
        self.up(app, "--wait", "--no-deps", "--force-recreate", name_of(app.site))

    def begin_revert(self, app: App) -> None:
        self.up(app, "--detach", "--no-deps", *(name_of(job) for job in app.services))


def nanoseconds(duration: str) -> int:
    return int(duration[:-1]) * {"s": 1, "m": 60}[duration[-1]] * 10**9


class Nomad(Side):
    name = "Nomad"

    def __init__(self, program: str, workstation: Workstation) -> None:
        self.server = workstation.server
        super().__init__(program, {"NOMAD_ADDR": f"http://127.0.0.1:{self.server.ports['http']}",
                                   "NOMAD_CLI_SHOW_HINTS": "0", **self.server.env})

    def ports(self, role: str) -> list[int]:
        return sorted(service["Port"] for service in self.server.get(f"/v1/service/{role}"))

    @staticmethod
    def group(app: App, job: Job, watch: str | None = None) -> dict[str, Any]:
        config: dict[str, Any] = {"image": job["docker"]["image"]}
        if "command" in job:
            config |= {"command": "sh", "args": ["-c", job["command"]]}
        task = {"Name": "main", "Driver": "docker", "Config": config, "Env": job.get("env", {}),
                "Resources": {"MemoryMB": 384}}
        group = {"Name": name_of(job), "Count": job.get("instances", 1), "Tasks": [task]}
        if job not in app.services:
            return group

        health = job.get("health")
        watch = watch or job.get("update", {}).get("watch", CHECKED_WATCH if health else UNCHECKED_WATCH)
        group["Update"] = {"MaxParallel": 1, "MinHealthyTime": nanoseconds(watch)}
        if health:
            # A canary is the counterpart of an extra instance: the old one serves until the watch ends.
            group["Update"] |= {"Canary": 1, "AutoPromote": True}
            config["ports"] = ["http"]
            group["Networks"] = [{"DynamicPorts": [{"Label": "http", "To": PORT}]}]
            check = {"Type": "http", "Path": health["path"], "Interval": nanoseconds(health.get("every", EVERY)),
                     "Timeout": nanoseconds(health.get("timeout", TIMEOUT))}
            group["Services"] = [{"Name": app.role, "Provider": "nomad", "PortLabel": "http", "Checks": [check]}]
        return group

    def submit(self, job: dict[str, Any], *options: str) -> None:
        """For a service, the command follows the deployment to its end."""
        self.type("job", "run", *options, "-json", "-", data=json.dumps({"Job": job}).encode())

    def deploy(self, app: App, *options: str, unchecked_watch: str | None = None, **fields: Any) -> None:
        groups = [self.group(app, job, None if "health" in job else unchecked_watch) for job in app.services]
        self.submit({"ID": app.role, "Type": "service", "TaskGroups": groups, **fields}, *options)

    def migrate(self, app: App, job: Job) -> None:
        name = f"{name_of(job)}-{app.edition}"
        self.submit({"ID": name, "Type": "batch", "TaskGroups": [self.group(app, job)]}, "-detach")

        def ends() -> set[str]:
            return {a["ClientStatus"] for a in self.server.get(f"/v1/job/{name}/allocations")} & {"complete", "failed"}

        assert wait_until(ends, 120, pause=0.1, what=f"{name} ends") == {"complete"}, f"{name} has failed"

    def release(self, app: App) -> None:
        for job in app.jobs:
            if job not in app.services:
                self.migrate(app, job)
        self.deploy(app)

    def restart(self, app: App) -> None:
        """`nomad job restart` would neither watch the site nor keep it up, so this deploys a change of no effect."""
        self.deploy(app, Meta={"restarted": str(time.time())})

    def begin_revert(self, app: App) -> None:
        """Each worker gets the time that ours get on the way back. `nomad job revert` would give it the whole watch."""
        self.deploy(app, "-detach", unchecked_watch=STARTUP_WATCH)


@contextlib.contextmanager
def started_sides(directory: Path) -> Iterator[list[Side]]:
    """Ours, and then the peers whose programs $COMPOSE and $NOMAD name."""
    with contextlib.ExitStack() as stack:
        repository = Repository(directory)
        repository.fill()
        repository.start()
        stack.callback(repository.kill9)

        server = Server()
        stack.callback(server.close)
        for name in "aurora-addresses", "aurora-edge":  # the trial starts them if they are beside its scheduler
            (server.programs / name).symlink_to(f"{server.build}/{name}")
        server.argv += ["--job-addresses", f"-offsite_file={repository.file}", f"-backup_dir={directory}/state"]
        server.start()
        sides: list[Side] = [Aurora(server)]

        if program := os.environ.get("COMPOSE"):
            sides.append(Compose(program))
        if program := os.environ.get("NOMAD"):
            workstation = stack.enter_context(Workstation(program, "docker"))
            wait_until(workstation.is_idle, 120, pause=0.2, what="Nomad has found Docker")
            sides.append(Nomad(program, workstation))
        yield sides
