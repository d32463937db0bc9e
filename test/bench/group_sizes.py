"""What a cluster of running tasks needs: memory, disk space, and the time of a snapshot and of a start."""
import time
from pathlib import Path

from cluster import Cluster, wait_until
from group_job import job, settled_rss_kib
from table import row

INSTANCES, TASKS_PER_AGENT = 100, 20
COMMAND = "echo " + "x" * 1250  # makes a config of about 1.5 KB
MB = 1 << 20


def disk_mb(directory):
    return sum(path.stat().st_blocks * 512 for path in Path(directory).iterdir()) / MB


def seconds(action):
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def measure(c, tasks):
    def call(method, **args):
        response = c.rpc(method, **args)
        assert response["responseCode"] == "OK", response

    for i in range(tasks // INSTANCES):
        description = job(f"job{i}", INSTANCES)
        description["taskConfig"]["executorConfig"]["data"] = COMMAND
        call("createJob", description=description)
    wait_until(lambda: c.scheduler.var("task_store_RUNNING") == tasks, 120, 0.2)
    memory = settled_rss_kib(c) / 1024

    c.scheduler.kill9()
    start = seconds(c.scheduler.start)
    snapshot = seconds(lambda: call("snapshot"))
    call("performBackup")
    backup = max(path.stat().st_size for path in Path(c.dir, "backups").iterdir()) / MB
    row(f"{tasks:,} tasks: memory; log directory; backup; snapshot; start",
        f"{memory:.0f} MB; {disk_mb(Path(c.dir, 'log')):.0f} MB; {backup:.0f} MB; {snapshot:.2f} s; {start:.2f} s")


def run(build, _rounds):
    for tasks in (1000, 10000, 100000):
        with Cluster(build, agents=tasks // TASKS_PER_AGENT, simulate=True, master_flags=["--agent-hostname=h%d"],
                     agent_resources="cpus:64;mem:65536;disk:1000000") as c:
            measure(c, tasks)
