"""Inspects and corrupts the log directories of stopped schedulers, and makes writes that are easy to look for."""
import hashlib
import json
import subprocess
from pathlib import Path

DEADLINE_S = 60


def directory(scheduler):
    return Path(next(a for a in scheduler.argv if a.startswith("-native_log_file_path=")).split("=", 1)[1])


def fingerprint(scheduler):
    return {p: hashlib.sha1(p.read_bytes()).hexdigest() for p in directory(scheduler).rglob("*") if p.is_file()}


def set_flags(scheduler, **flags):
    """Replaces flags; None removes one."""
    scheduler.argv = [a for a in scheduler.argv if a[1:].split("=")[0] not in flags]
    scheduler.argv += [f"-{name}={value}" for name, value in flags.items() if value is not None]


def write(scheduler, prefix, n):
    """Sets the quotas of n roles and returns their names."""
    roles = [f"{prefix}{i}" for i in range(n)]
    quota = {"resources": [{"numCpus": 1}, {"ramMb": 1}, {"diskMb": 1}]}
    for role in roles:
        response = scheduler.rpc("setQuota", ownerRole=role, quota=quota)
        assert response["responseCode"] == "OK", response
    return set(roles)


def written(scheduler):
    return set(json.loads(scheduler.get("/quotas")))


def flip(path, marker, offset=0):
    """Flips one bit at this offset from each occurrence of the marker."""
    data = bytearray(path.read_bytes())
    at = data.index(marker)
    while at >= 0:
        data[at + offset] ^= 1
        at = data.find(marker, at + 1)
    path.write_bytes(data)


def rejected_start(scheduler):
    """Starts a scheduler that must exit with status 1, and returns its output."""
    before = len(scheduler.log) if scheduler.popen else 0
    scheduler.spawn()
    status = scheduler.popen.wait(DEADLINE_S)
    assert status == 1, f"status {status}: {scheduler.log[before:]}"
    return scheduler.log[before:]


def log_tool(scheduler, command, *options):
    """The last line that `aurora-scheduler log COMMAND` prints. It must succeed."""
    argv = [scheduler.argv[0], "log", command, f"--path={directory(scheduler)}", *options]
    result = subprocess.run(argv, capture_output=True, text=True, timeout=DEADLINE_S, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return json.loads(result.stdout.splitlines()[-1])
