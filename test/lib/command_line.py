"""Runs `aurora` and `aurora_admin` for tests."""

import json
import os
import subprocess
from collections.abc import Mapping
from typing import Any

DEADLINE_S = 120


def client_env(port: int, **more: str) -> dict[str, str]:
    """The environment of a user who knows only the scheduler on this port, and has no configuration."""
    return {"AURORA_URL": f"http://127.0.0.1:{port}", "AURORA_CONFIG_ROOT": "/nowhere", **more}


def run_aurora(
    *words: Any,
    env: Mapping[str, str],
    job: Any = None,
    status: int | None = 0,
    build: Any = None,
    program: Any = "aurora",
    **options: Any,
) -> "subprocess.CompletedProcess[Any]":
    """Runs the client to its end, and fails the test unless it exits with `status`; None accepts any.

    `job` is sent to the standard input as JSON; the words must include the "-". `program` is looked for in `build`,
    by default $BUILD, unless it is an absolute path. The other options are those of subprocess.run(). Unless they say
    otherwise, the input is empty, and both outputs are captured as text.
    """
    path = os.path.join(build or os.environ["BUILD"], program)
    pipe = subprocess.PIPE
    defaults: dict[str, Any] = {"stdout": pipe, "stderr": pipe, "text": True, "timeout": DEADLINE_S}
    if job is not None:
        defaults["input"] = json.dumps(job)
    elif "input" not in options:
        defaults["stdin"] = subprocess.DEVNULL

    done = subprocess.run([path, *words], env=env, check=False, **{**defaults, **options})
    if status is not None and done.returncode != status:
        output = f"{done.stdout or ''}\n{done.stderr or ''}"
        raise AssertionError(f"{done.args} exited with {done.returncode}, not {status}:\n{output}")
    return done
