"""Exports, imports and moves of a volume, beside tar over TCP. $TRANSFER_SCALE multiplies the sizes."""
import os
import re
import socket
import subprocess
import time
from pathlib import Path

from cluster import Cluster
from command_line import client_env, run_aurora
from table import median, row
from transfers import service

SCALE = float(os.environ.get("TRANSFER_SCALE", "1"))
MEGABYTES, FILES = int(2048 * SCALE), int(200_000 * SCALE)
KEY = "www/prod/db"


def write_large_file(top):
    block = os.urandom(1 << 20)
    with (top / "large").open("wb") as f:
        f.writelines(block for _ in range(MEGABYTES))


def write_small_files(top):
    for i in range(FILES):
        (top / str(i // 1000)).mkdir(exist_ok=True)
        (top / f"{i // 1000}/{i}").write_bytes(os.urandom(1000))


def tar_seconds(source, target):
    """Until tar has exited, and until its files are on the disk."""
    target.mkdir()
    os.sync()
    began = time.monotonic()
    with socket.create_server(("127.0.0.1", 0)) as server:
        with socket.create_connection(server.getsockname()) as out:
            sender = subprocess.Popen(["tar", "-C", source, "-cf", "-", "."], stdout=out)
        with sender, server.accept()[0] as incoming:
            subprocess.run(["tar", "-C", target, "-xf", "-"], stdin=incoming, check=True)
    copied = time.monotonic()
    subprocess.run(["sync", "-f", target], check=True)
    return copied - began, time.monotonic() - began


def memory_mb(c, field):
    return int(re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{c.scheduler.pid}/status").read_text())[1]) / 1024


def measure(build, write):
    """One round on a new cluster. The times are those of whole commands on a stopped job."""
    with Cluster(build, agents=2, flags=["-mesos_role=aurora"], master_flags=["--agent-hostname=host%d"]) as c:
        env, found = client_env(c.scheduler.http_port), {}
        run_aurora("job", "run", KEY, "-", job=service(size=MEGABYTES + 100), env=env, build=c.build)
        run_aurora("job", "stop", KEY, env=env, build=c.build)
        source, = Path(c.dir).glob("mesos/volumes/*/roles/*/*")
        write(source)
        before_mb = memory_mb(c, "VmRSS")

        slow = f"'{c.build}/aurora' volume export {KEY}/0 - | {{ head -c 1; sleep 25; cat; }} >/dev/null"
        subprocess.run(["bash", "-o", "pipefail", "-c", slow], env=env, check=True, capture_output=True)
        found["unsynced"], found["tar"] = tar_seconds(source, Path(c.dir, "copy"))
        for verb, *words in (("export", "db.tar"), ("move", "--yes"), ("import", "--yes", "db.tar")):
            time.sleep(5)  # for the next offers, and -volume_reuse_delay
            os.sync()
            began = time.monotonic()
            run_aurora("volume", verb, f"{KEY}/0", *words, env=env, build=c.build, cwd=c.dir, timeout=3600)
            found[verb] = time.monotonic() - began
        return found | {"memory": memory_mb(c, "VmHWM") - before_mb,
                        "loop": c.scheduler.var("loop_cpu_micros_max") / 1000}


def run(build, rounds):
    everything = []
    for what, write in ((f"{MEGABYTES} MB", write_large_file), (f"{FILES} files of 1 KB", write_small_files)):
        results = [measure(build, write) for _ in range(min(rounds, 2) if write is write_large_file else 1)]
        seconds = {name: median([r[name] for r in results]) for name in results[0]}
        for verb in ("export", "import", "move"):
            row(f"volume {verb}, {what}", f"{seconds[verb]:.1f} s",
                f"tar over TCP: {seconds['tar']:.1f} s, {seconds['unsynced']:.1f} s without its sync",
                f"{seconds['tar'] / seconds[verb]:.2f}", ">= 0.5" if write is write_large_file else "")
        everything += results
    row("the leader's growth, also with a slow reader", f"{max(r['memory'] for r in everything):.0f} MB", aim="< 64 MB")
    row("its longest iteration, CPU time", f"{max(r['loop'] for r in everything):.1f} ms", aim="< 10 ms")
