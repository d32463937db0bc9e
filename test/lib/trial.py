"""The cluster of `make run`, with as much of Cluster's interface as task_client.py needs."""
import json
import os
import re
import shutil
import sys
import tempfile
import urllib.request
from pathlib import Path
from typing import Any

from cluster import Process
from tree import ROOT


class Trial(Process):
    """Not started yet. Its log has the output of all its starts. A user runs it from a copy."""

    def __init__(self, *options: str, user: int | None = None, env: dict[str, str] | None = None) -> None:
        self.build = os.path.abspath(os.environ["BUILD"])
        self.scheduler, self.http_port = self, 0
        home = Path(tempfile.mkdtemp(prefix="aurora test "))
        home.chmod(0o755)
        argv = [sys.executable, "-B", f"{ROOT}/docs/examples/run.py", "--build", self.build]
        if user is not None:
            for path in (*(f"{self.build}/{name}" for name in ("mesos-local", "aurora-scheduler", "aurora-addresses")),
                         argv[2],
                         f"{ROOT}/docs/examples/hello.json", *Path(ROOT, "admin/trial").glob("*.flags")):
                shutil.copy(path, home)
            os.chown(home, user, user)
            argv = ["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups", "--pdeathsig=TERM",
                    *argv[:2], f"{home}/run.py", "--build", str(home)]
        super().__init__("trial", [*argv, "--directory", f"{home}/state", *options], str(home), env)

    def start(self) -> "Trial":
        before = self.log.count("Ctrl-C stops") if self.popen else 0
        self.spawn()
        self.wait_ready(lambda: self.log.count("Ctrl-C stops") > before, pause=0.1)
        self.http_port = int(re.findall(r"http://127\.0\.0\.1:(\d+)/scheduler", self.log)[-1])
        return self

    def close(self) -> None:
        try:
            self.stop(120)
        finally:
            shutil.rmtree(self.dir, ignore_errors=True)

    def rpc(self, method: str, **args: Any) -> Any:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        url = f"http://127.0.0.1:{self.http_port}/api/v1/{method}"
        with direct.open(url, json.dumps(args).encode(), timeout=60) as response:
            return json.load(response)

    def tasks(self, **query: Any) -> Any:
        return self.rpc("getTasksStatus", query=query)["result"]["scheduleStatusResult"]["tasks"]
