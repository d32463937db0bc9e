"""What release 0.10.0 has stored about a route that is public below a password. It kept passwords in versions, and let
no route inherit one. stored_site.py has the passwords of later releases, so this is recorded only once:

    python3 test/lib/stored_passwords.py 3b76c107

The archive has "log" and "secrets.key". Its key protects nothing else.
"""
import base64
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from cluster import Cluster, wait_until
from releases import build_release
from stored_expiring import new_cluster
from tree import ROOT


def archive_of(commit: str) -> Path:
    return Path(ROOT, f"test/data/releases/{commit}-passwords.tar.xz")


def deploy(c: Cluster, name: str, route: dict[str, object], **more: object) -> Any:
    return c.rpc("applyJob", job=f"www/prod/{name}", command="exec sleep 999", ports=["http"], cpus=0.1,
                 routes=[{"host": "shop.test", "certificate": "none", **route}], **more)


def guarded_paths(c: Any) -> dict[str, bool]:
    """Whether an edge demands a login, for each path that it serves."""
    def table() -> Any:
        edge = {"name": "e", "httpPort": 80, "httpsPort": 443}
        return c.rpc("getEdgeState", request={"edge": edge, "leaves": True}).get("result")

    jobs = wait_until(table)["edgeState"]["jobs"]
    return {r["path"]: "protectedPort" in r for job in jobs for r in job["routes"]}


def record(commit: str) -> None:
    with new_cluster(build_release(commit)) as c:
        Path(c.dir, "secrets.key").write_bytes(base64.b64encode(os.urandom(32)) + b"\n")
        c.start()
        c.rpc("setSecret", role="www", name="site", value="ann:barley")
        deploy(c, "web", {"password": {"secret": "site"}})
        deploy(c, "hooks", {"path": "/hooks"})
        wait_until(lambda: guarded_paths(c) == {"/": True, "/hooks": False})
        c.scheduler.stop()
        subprocess.run(["tar", "--sparse", "-cJf", archive_of(commit), "-C", c.dir, "log", "secrets.key"], check=True)


if __name__ == "__main__":
    record(sys.argv[1])
