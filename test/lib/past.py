"""A simulated cluster whose applications have a history of releases, for `make bench ONLY=wide` and its test."""
import base64
import hashlib
import json
import os
from pathlib import Path
from typing import Any

from cluster import Cluster, wait_until
from schedules import NOT_DUE

ROLE, VARIABLES = "www", 26
SERVICES = ("web", "api", "worker", "mailer")
AT_ONCE = 30  # releases in progress


def environment(application: int) -> str:
    return f"staging{application}"


def application_key(application: int) -> dict[str, str]:
    return {"role": ROLE, "environment": environment(application), "name": "shop"}


def build_id(release: int) -> str:
    return hashlib.sha256(f"release {release}".encode()).hexdigest()[:32]


def variables(application: int) -> dict[str, Any]:
    """The jobs of an application share them, and no other has the same values. Each release binds BUILD."""
    def noise(text: str) -> str:
        return hashlib.sha256(f"{application} {text}".encode()).hexdigest()[:32]

    settings = {f"SETTING_NUMBER_{n}": noise(str(n)) for n in range(VARIABLES - 2)}
    return settings | {"BUILD": "{{build}}", "URL": {"template": "sql://shop:%secret:db%@db/shop"}}


def service(application: int, name: str) -> dict[str, Any]:
    return {"job": f"{ROLE}/{environment(application)}/{name}", "command": f"exec ./{name} --all", "ram": "64 MB",
            "env": variables(application), "update": {"watch": "0s"}}


def job_file(application: int) -> dict[str, Any]:
    """Four services, the first with a route, and a cron job. Each release changes all five."""
    jobs = [service(application, name) for name in (*SERVICES, "report")]
    jobs[0] |= {"ports": ["http"], "routes": [f"shop{application}.test"], "shutdown_delay": "0s"}
    jobs[-1] |= {"cron": NOT_DUE}
    del jobs[-1]["update"]
    return {"application": "/".join(application_key(application).values()), "jobs": jobs}


class HistoryCluster(Cluster):  # type: ignore[misc]
    def __init__(self, build: str | None = None) -> None:
        super().__init__(build, agents=10, simulate=True, agent_resources="cpus:1000;mem:1000000;disk:1000000;"
                         "ports:[20000-32000]", master_flags=["--agent-hostname=h%d", "--allocation-interval=50ms"])
        key = Path(self.dir, "key")
        key.write_bytes(base64.b64encode(os.urandom(32)))
        self.scheduler.argv.append(f"-secrets_key_file={key}")

    def call(self, method: str, **arguments: Any) -> Any:
        response = self.rpc(method, **arguments)
        assert response["responseCode"] == "OK", response
        return next(iter(response.get("result", {}).values()), None)

    def release(self, files: list[dict[str, Any]], release: int) -> None:
        """Releases the files side by side, and waits until all have succeeded."""
        for file in files:
            request = {"file": json.dumps(file), "values": {"build": build_id(release)}}
            self.call("startRelease", request=request)

        def states() -> set[str]:
            return {a["state"] for a in self.call("listApplications")["applications"]}

        wait_until(lambda: "RELEASING" not in states(), 600, 0.2, "the releases end")
        assert "RELEASE_FAILED" not in states()

    def add_applications(self, numbers: range, releases: int) -> None:
        for application in numbers:
            self.call("setSecret", role=ROLE, environment=environment(application), name="db", value="value")
        for release in range(releases):
            for first in range(0, len(numbers), AT_ONCE):
                self.release([job_file(application) for application in numbers[first:first + AT_ONCE]], release)
