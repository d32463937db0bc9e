"""Measures what requests cost a real scheduler (tool_metered.c), for test_costs.py and `make bench ONLY=limits`.

Work is counted in basic blocks, and only in the sanitizer build. CPU time is meaningful only in the release build.
"""
import collections
import contextlib
import http.client
import itertools
import json
import math
import mmap
import socket
import struct
from pathlib import Path

from cluster import Cluster, wait_until
from cost_cases import METHODS, READS, RESOURCES, USUAL_SIZE, Requests, job, pages, update_request

Cost = collections.namedtuple("Cost", "work worst_work worst_cpu_ns cpu_ns")
READINGS = struct.Struct("4Q")
MEMORY_MB = 1024
URL_BYTES = 16384
PIPELINED = 50
PIPELINED_BYTES = 16 << 20  # more would exceed the memory limit of one client
TASKS_PER_JOB = 4000  # the default of -max_tasks_per_job
LARGE_CONFIG = {"executorConfig": {"name": "AuroraExecutor", "data": "#" * (2 << 20)}}
FLAGS = ["-allowed_container_types=MESOS,DOCKER", "-allow_docker_parameters=true", "-allow_container_volumes=true",
         "-enable_mesos_fetcher=true", "-sla_aware_kill_non_prod=true", "-dlog_snapshot_min_size=1000GB",
         "-max_reschedule_task_delay_on_startup=1ms", "-thermos_executor_path=/dev/null", "-mesos_role=aurora"]
UNPLACEABLE = [{"numCpus": 100000}, *RESOURCES[1:]]

# What must exist before a method can succeed.
NEEDS_JOB = {"restartShards", "killTasks", "addInstances", "forceTaskState", "exportJob", "getConfigSummary",
             "getJobEndpoints", "getJobStatus", "getJobHistory", "stopJob", "startJob", "exportJobVersion",
             "getTaskHistory", "getJobReports",
             "restartJob", "abortJobRestart", "planRebalance", "rebalanceJob", "getTaskReleases"}
NEEDS_RELEASE = {"getApplication", "getRelease", "abortRelease", "revertApplication", "destroyApplication"}
NEEDS_CRON_JOB = {"descheduleCronJob", "startCronJob", "replaceCronTemplate", "revertJob", "scaleJob",
                  "forgetJob"}
NEEDS_UPDATE = {f"{verb}JobUpdate" for verb in ("pause", "resume", "abort", "rollback", "pulse", "promote")}
NEEDS_UPDATE.add("getJobSettings")
# These are measured as dry runs, since only a few may be in progress.
TRANSFERS = {"exportVolume", "importVolume", "moveVolume", "useVolume"}
STARTS_TASKS = {"createJob", "applyJob", "startJobUpdate", "startCronJob", *NEEDS_JOB, *NEEDS_UPDATE}


def key(name, role="www"):
    return {"role": role, "environment": "prod", "name": name}


def sizes(dimension):
    return USUAL_SIZE[dimension.unit], 10 * USUAL_SIZE[dimension.unit], dimension.limit, dimension.limit + 1


class MeteredCluster(Cluster):
    """The scheduler dies if it takes more than `memory_mb`. `costs` has each measurement by its name."""

    def __init__(self, build=None, agents=50, flags=(), memory_mb=MEMORY_MB):
        super().__init__(build, agents, simulate=True, flags=[*FLAGS, *flags],
                         agent_resources="cpus:1000;mem:1000000;disk:1000000;ports:[20000-32000]",
                         master_flags=["--attributes=rack:%d", "--agent-hostname=host-%d",
                                       "--allocation-interval=50ms"])
        self.costs, self.serial, self.backup = {}, itertools.count(), None
        meter = Path(self.dir, "meter")
        meter.write_bytes(bytes(READINGS.size))
        with meter.open("r+b") as f:
            self.readings = mmap.mmap(f.fileno(), 0)

        s = self.scheduler
        Path(self.dir, "key").write_text("A" * 43 + "=")
        s.argv.append(f"-secrets_key_file={self.dir}/key")
        s.env.update(METER_FILE=str(meter), ASAN_OPTIONS=f"hard_rss_limit_mb={memory_mb}:quarantine_size_mb=16")
        cap = [] if self.build.endswith("asan") else ["prlimit", f"--data={memory_mb << 20}"]
        s.argv[:1] = [*cap, f"{self.build}/test/tool_metered"]
        self.connection = http.client.HTTPConnection("127.0.0.1", s.http_port, timeout=120)

    def close(self, failed=False):
        self.connection.close()
        super().close(failed)

    def send(self, method, args):
        self.connection.request("POST", f"/api/v1/{method}", json.dumps(args).encode())
        return self.connection.getresponse().read()

    def rpc(self, method, /, **args):
        return json.loads(self.send(method, args))

    def call_all(self, calls):
        """Sends pairs of method and arguments, pipelined. Each must succeed."""
        n = min(PIPELINED, 1 + PIPELINED_BYTES // len(json.dumps(calls[:1])))
        for start in range(0, len(calls), n):
            batch = [(method, json.dumps(args)) for method, args in calls[start:start + n]]
            with socket.create_connection(("127.0.0.1", self.scheduler.http_port), 120) as sock:
                sock.sendall("".join(f"POST /api/v1/{method} HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n"
                                     + body for method, body in batch).encode())
                sock.shutdown(socket.SHUT_WR)
                with sock.makefile("rb") as f:
                    responses = f.read()
            assert responses.count(b'"responseCode":"OK"') == len(batch), responses[-500:]

    @contextlib.contextmanager
    def measure(self, name):
        self.readings[:] = bytes(READINGS.size)
        yield
        for _ in range(2):  # the iteration that sent the response must end before it is recorded
            self.send("getTierConfigs", {})
        self.costs[name] = Cost(*READINGS.unpack(self.readings))

    def wait_evaluated(self, job_key):
        """Until each task is placed, or has a reason why it is not."""
        def is_evaluated():
            result = self.rpc("getPendingReason", query={"jobKeys": [job_key]})["result"]
            return all(task["reason"] for task in result["getPendingReasonResult"]["reasons"])
        wait_until(is_evaluated, 60, 0.002, "placement")

    def prepare_update(self, method, job_key):
        """Returns the id of an update in the state that the method needs."""
        request = update_request(job_key)
        if method == "promoteJobUpdate":
            request.update(metadata=[{"key": "aurora.canary", "value": "1"}], settings={"updateGroupSize": 1})
        update_key = self.rpc("startJobUpdate", request=request)["result"]["startJobUpdateResult"]["key"]
        if method == "resumeJobUpdate":
            self.rpc("pauseJobUpdate", key=update_key)
        if method == "promoteJobUpdate":
            wait_until(lambda: b'"awaitsPromotion":true' in self.send("getJobStatus", {"job": job_key}), 30, 0.005)
        return update_key["id"]

    def prepare_volume(self, job_key):
        """Returns the id of a volume that no task uses."""
        def volumes():
            return self.rpc("listVolumes", job=job_key)["result"]["volumesResult"]["volumes"]
        self.rpc("createJob", description=job(job_key, 1, metadata=[{"key": "aurora.data.size_mb", "value": "1"}]))
        wait_until(lambda: [v for v in volumes() if v["state"] == "READY"], 60, 0.01, "a volume")
        self.rpc("killTasks", job=job_key)
        wait_until(lambda: "taskId" not in volumes()[0], 60, 0.01, "the volume is unused")
        return volumes()[0]["id"]

    def prepare(self, method):
        job_key, known = key(f"case{next(self.serial)}"), {}
        if method in NEEDS_JOB:
            self.rpc("createJob", description=job(job_key))
            known["task_id"] = self.tasks(jobKeys=[job_key])[0]["assignedTask"]["taskId"]
        if method in NEEDS_CRON_JOB:
            self.rpc("scheduleCronJob", **Requests(job_key).arguments("scheduleCronJob"))
        if method in NEEDS_RELEASE:
            cron_job = Requests(job_key).arguments("scheduleCronJob")
            self.rpc("startRelease", request={"application": job_key, "jobs": [cron_job]})
            wait_until(lambda: b"SUCCEEDED" in self.send("getRelease", {"application": job_key}), 30, 0.005)
        if method == "renewCertificate":
            self.rpc("applyJob", job="/".join(job_key.values()), command="true", ports=["http"],
                     routes=[f"{job_key['name']}.test"])
            wait_until(lambda: b".test" in self.send("listRoutes", {"job": job_key}), 60, 0.01, "the route")
        if method == "forgetJob":
            self.rpc("stopJob", job=job_key)
        if method in ("deleteVolume", "markDataLost", "exportVolume", "moveVolume", "useVolume"):
            known["volume_id"] = self.prepare_volume(job_key)
        if method in ("deleteSecret", "listSecrets"):
            self.rpc("setSecret", **Requests(job_key).arguments("setSecret"))
        if method == "copySecrets":
            self.rpc("setSecret", role=job_key["role"], environment="test", name="db", value="value")
        if method in NEEDS_UPDATE:
            known["update_id"] = self.prepare_update(method, job_key)
        if method == "downloadBackup":
            self.rpc("performBackup")
        if method == "relocateRecovery":
            self.send("unloadRecovery", {})
        if "Recovery" in method:
            if not self.backup:
                self.rpc("performBackup")
                self.backup = self.rpc("listBackups")["result"]["listBackupsResult"]["backups"][0]
            known["backup"] = self.backup
            self.send(*(("unloadRecovery", {}) if method == "stageRecovery" else
                        ("stageRecovery", {"backupId": self.backup})))
        return Requests(job_key, **known)

    def measure_call(self, method, dimension=None, n=0):
        """Returns the response and its cost, which includes the placement of the tasks that it creates."""
        requests = self.prepare(method)
        args = requests.arguments(method, dimension, n)
        name = f"{method} with {n} {dimension.unit} in {'.'.join(dimension.path)}" if dimension else method
        with self.measure(name):
            response = self.rpc(method + "?dryRun" * (method in TRANSFERS), **args)
            if method in STARTS_TASKS and response["responseCode"] == "OK":
                self.wait_evaluated(requests.key)
        return response, self.costs[name]

    def measure_page(self, name, target):
        """Returns the status."""
        connection = http.client.HTTPConnection("127.0.0.1", self.scheduler.http_port, timeout=120)
        with self.measure(name), contextlib.closing(connection):
            connection.request("GET", target)
            with connection.getresponse() as response:
                if response.headers.get_content_type() != "text/event-stream":
                    response.read()
        return response.status

    def measure_parameters(self):
        """Yields the length of the URL and the status, for each parameter of each page at each size."""
        task = self.prepare("killTasks").strings["taskId"]
        for path, parameters in pages():
            prefixes = [f"{path}?task={task}&{p}=" if "task" in parameters and p != "task" else f"{path}?{p}="
                        for p in parameters]
            for prefix in [*prefixes, path if path.endswith("/") else f"{path}?"]:
                for n in (len(prefix) + 4, len(prefix) + 40, URL_BYTES, URL_BYTES + 1):
                    yield n, self.measure_page(f"{prefix} with {n} bytes", prefix.ljust(n, "1"))

    def measure_reads(self, job_key, skipped=()):
        """Every page, every method that reads, and the methods that write the whole state."""
        role = job_key["role"]
        paths = [path + "total_consumed" if path == "/utilization/" else path for path, _ in pages()]
        for path in (*paths, f"/utilization/total_consumed/{role}"):
            if path not in skipped:
                self.measure_page(path, path)

        usual = Requests(job_key)
        calls = {method: (method, usual.arguments(method)) for method in (*READS, "snapshot", "performBackup")}
        for method, args in (("getJobs", {}), ("getJobSummary", {}), ("getClusterStatus", {}),
                             ("getTasksWithoutConfigs", {"query": {}}),
                             ("getTasksStatus", {"query": {"role": role, "instanceIds": [0], "limit": 10}}),
                             ("getPendingReason", {"query": {"jobKeys": [job_key]}}),
                             ("getJobUpdateSummaries", {"jobUpdateQuery": {"user": "none"}}),
                             ("getJobUpdateDetails", {"query": {"role": role}}), ("explain", {"job": job_key})):
            calls[f"{method} with {json.dumps(args)}"] = method, args
        for name, (method, args) in calls.items():
            if name not in skipped:
                with self.measure(name):
                    self.send(method, args)

    def restart_from(self, backup):
        """Restores the backup, and waits until the scheduler has stopped. The caller starts it again."""
        Path(self.dir, "backups", "old").write_bytes(backup)
        self.scheduler.rpc("stageRecovery", backupId="old")
        response = self.scheduler.rpc("commitRecovery")
        assert response["responseCode"] == "OK", response
        self.scheduler.popen.wait(60)


def with_arguments():
    return [name for name, node in METHODS.items() if node.find("{*}arg") is not None]


def collection_calls(kind, n):
    """The calls that store n things of a kind, and those that remove them."""
    n_jobs = 1 if kind in ("agents", "instances") else math.ceil(n / TASKS_PER_JOB) if kind.endswith("tasks") else n
    keys = [key("job0", f"role{i}") if kind in ("roles", "quotas") else key(f"job{i}") for i in range(n_jobs)]
    kills = [("killTasks", {"job": k}) for k in keys]
    if kind == "large configs":
        return [("createJob", {"description": job(k, 1, resources=UNPLACEABLE, **LARGE_CONFIG)}) for k in keys], kills
    if kind in ("roles", "jobs"):
        return [("createJob", {"description": job(k, 1, resources=UNPLACEABLE)}) for k in keys], kills
    if kind == "quotas":
        return [("setQuota", Requests(k).arguments("setQuota")) for k in keys], []
    if kind == "cron jobs":
        return ([("scheduleCronJob", Requests(k).arguments("scheduleCronJob")) for k in keys],
                [("descheduleCronJob", {"job": k}) for k in keys])
    if kind == "updates":
        return [("startJobUpdate", {"request": update_request(k)}) for k in keys], []
    if kind == "agents":
        return [("createJob", {"description": job(keys[0])})], []
    resources = UNPLACEABLE if kind == "pending tasks" else [*RESOURCES, {"namedPort": "http"}]
    return [("createJob", {"description": job(k, n // len(keys), resources=resources)}) for k in keys], kills


def measure_collection(build, kind, n, memory_mb=MEMORY_MB):
    """The costs of storing n things, of every read with them, and of removing them."""
    store, remove = collection_calls(kind, n)
    agents = n if kind == "agents" else 50
    flags = [f"-max_tasks_per_job={n}"] if kind == "instances" else []
    with MeteredCluster(build, agents, flags, memory_mb) as c:
        wait_until(lambda: c.scheduler.var("outstanding_offers") == agents, 120)
        with c.measure("storing"):
            c.call_all(store)
            if kind in ("running tasks", "instances", "updates"):
                wait_until(lambda: c.scheduler.var("task_store_RUNNING") == n, 120, 0.2)
        c.measure_reads(key("job0"))
        with c.measure("removing"):
            c.call_all(remove)
            if kind in ("running tasks", "instances"):  # a small kill responds before its status updates come
                wait_until(lambda: c.scheduler.var("task_store_KILLING") == 0, 120, 0.2)
        return c.costs
