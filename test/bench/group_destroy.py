"""How long `app destroy` holds the loop in an environment with many other jobs."""
import base64
import json
import os
import tempfile
import time
from pathlib import Path
from typing import Any

from cluster import Cluster, wait_until
from table import median, row

NEIGHBORS, VERSIONS, VARIABLES = 300, 20, 30
APPLICATION = {"role": "www", "environment": "prod", "name": "store"}


def job(name: str, version: int) -> dict[str, Any]:
    """Each has a secret of its own. As a cron job, it gets a version without an update."""
    env = {f"SETTING_{n}": f"the value of setting {n} in version {version}" for n in range(VARIABLES)}
    return {"job": f"www/prod/{name}", "cron": "0 0 29 2 *", "command": "exec ./report --all", "ram": "64 MB",
            "env": env | {"URL": {"template": f"sql://user:%secret:{name}-key%@db/reports"}}}


def call(c: Cluster, method: str, **arguments: Any) -> Any:
    response = c.rpc(method, **arguments)
    assert response["responseCode"] == "OK", response
    return response.get("result")


def dry_run_ms(c: Cluster) -> float:
    body = json.dumps({"application": APPLICATION, "withData": True}).encode()
    began = time.monotonic()
    response = c.scheduler.request("POST", "/api/v1/destroyApplication?dryRun", body)
    took_ms = (time.monotonic() - began) * 1000
    assert b'"secrets":["own-key"]' in response[-1], response
    return took_ms


def run(build: str, rounds: int) -> None:
    with tempfile.TemporaryDirectory() as d:
        Path(d, "key").write_bytes(base64.b64encode(os.urandom(32)))
        with Cluster(build=build, simulate=True, flags=[f"-secrets_key_file={d}/key"]) as c:
            neighbors = [f"job{n}" for n in range(NEIGHBORS)]
            for name in ("own", *neighbors):
                call(c, "setSecret", role="www", environment="prod", name=f"{name}-key", value="value")
            file = {"application": "www/prod/store", "jobs": [job("own", 0)]}
            call(c, "startRelease", request={"file": json.dumps(file)})
            for version in range(VERSIONS):
                for name in neighbors:
                    call(c, "applyJob", request={"file": json.dumps(job(name, version))})
            wait_until(lambda: "active" not in call(c, "getApplication", application=APPLICATION)["application"])
            times = [dry_run_ms(c) for _ in range(2 * rounds)]
    row(f"the plan of `app destroy`, beside {NEIGHBORS} jobs with {VERSIONS} versions: median / first",
        f"{median(times):.1f} / {times[0]:.1f} ms", aim="<= 10 ms")
