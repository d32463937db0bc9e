"""A small cluster with something of everything that the web UI shows: jobs that run, fail and wait, updates, cron jobs, quotas, hosts in
maintenance, and long names.

    with Scene() as s:
        s.base            the URL of the scheduler
"""
import contextlib
import json
import tempfile
import time
from pathlib import Path

from cluster import Cluster, wait_until
from schedules import NOT_DUE

EVIL = "<script>alert(1)</script><img src=x onerror=alert(2)>"
LONG = "reconciliation-of-quarterly-settlement-statements-for-all-regions-and-currencies-v2-canary"
FLAGS = ["-cluster_name=west", "-flapping_task_threshold=1mins", "-initial_flapping_task_delay=1secs", "-max_flapping_task_delay=16secs",
         "-viz_job_url_prefix=https://dashboards.example.com/job/"]
RACKS = {"a": 8, "b": 8, "c": 8}
AGENT = "cpus:16;mem:32768;disk:200000;ports:[31000-32000]"

SERVE = """echo "$(date +%T) starting bidder 4.2"
echo "$(date +%T) cache: 412,000 creatives loaded in 3.1 s"
echo "$(date +%T) listening on port $PORT_http"
"""
# One instance in ten runs out of memory.
BIDDER = SERVE + """case "$MESOS_EXECUTOR_ID" in
*-frontend-7-*|*-frontend-17-*|*-frontend-31-*)
  sleep 1.2
  while [ -d "${0%/*}/hold-$AURORA_INSTANCE" ]; do true >"${0%/*}/hold-$AURORA_INSTANCE/held"; sleep 0.2; done
  echo "$(date +%T) cache: refresh of segment 14 holds both copies, 2,910 MB in use"
  echo "$(date +%T) allocation of 268435456 bytes failed: cannot allocate memory"
  echo "$(date +%T) fatal: cache refresh: out of memory"
  exit 137;;
esac
n=0; while true; do n=$((n+1)); echo "$(date +%T) bid 91c$n: $((n % 20)) ms, 5 candidates, campaign spring-sale"; sleep 10; done"""
HELLO = "while true; do echo hello from $(hostname); sleep 60; done"


def config(job, command, cpus=0.5, ram=256, disk=256, service=True, **more):
    return {"job": job, "owner": {"user": job["role"]}, "isService": service, "maxTaskFailures": -1 if service else 1,
            "resources": [{"numCpus": cpus}, {"ramMb": ram}, {"diskMb": disk}],
            "executorConfig": {"name": "CommandExecutor", "data": command}, **more}


def key(path):
    role, environment, name = path.split("/")
    return {"role": role, "environment": environment, "name": name}


class Scene(Cluster):
    def __init__(self, build=None, flags=()):
        super().__init__(build=build, agents=RACKS["a"], agent_resources=AGENT, flags=[*FLAGS, *flags],
                         master_flags=["--agent-hostname=a%d.example.com", "--attributes=rack:a"])

    @property
    def base(self):
        return f"http://127.0.0.1:{self.scheduler.http_port}"

    def start(self):
        super().start()
        for rack, n in list(RACKS.items())[1:]:
            self.master.post("/control/agents/add", {"n": n, "hostname": f"{rack}%d.example.com", "attributes": f"rack:{rack}"})

    def close(self, failed=False):
        if self.master.popen:
            self.master.kill9()  # a guard process ends the tasks, sooner than one after the other
        super().close(failed)

    def ok(self, method, **args):
        answer = self.rpc(method, **args)
        assert answer["responseCode"] == "OK", (method, answer)
        return answer.get("result")

    def create(self, path, instances, command=HELLO, cron=None, **more):
        job = key(path)
        description = {"key": job, "owner": {"user": job["role"]}, "instanceCount": instances, "taskConfig": config(job, command, **more)}
        if cron:
            description["cronSchedule"] = cron
        self.ok("scheduleCronJob" if cron else "createJob", description=description)

    def update(self, path, instances, command=HELLO, settings=None, message=None, **more):
        request = {"taskConfig": config(key(path), command, **more), "instanceCount": instances,
                   "settings": {"updateGroupSize": 4, "maxPerInstanceFailures": 0, "maxFailedInstances": 5, "minWaitInInstanceRunningMs": 1000,
                                "rollbackOnFailure": True, "waitForBatchCompletion": False, "updateOnlyTheseInstances": [], **(settings or {})}}
        return self.ok("startJobUpdate", request=request, message=message or "")["startJobUpdateResult"]["key"]["id"]

    def fill(self):
        """Creates the jobs and waits until they have reached the states that the pages are about."""
        for role, cpus in (("ads", 60), ("search", 120), ("batch", 20), ("payments", 40)):
            self.ok("setQuota", ownerRole=role, quota={"resources": [{"numCpus": cpus}, {"ramMb": 65536}, {"diskMb": 200000}]})
        version = [{"key": "version", "value": "4.2"}]
        program = Path(self.dir, "bidder")
        program.write_text(f"#!/bin/sh\n{BIDDER}\n")
        program.chmod(0o755)
        bidder = json.dumps({"command": "bidder --port=$PORT_http --cache=full", "environment": {"PATH": f"{self.dir}:/usr/bin:/bin"}})
        self.create("ads/prod/bidder-frontend", 40, bidder, tier="preferred", metadata=version, contactEmail="ads-oncall@example.com",
                    taskLinks={"runbook": "https://wiki.example.com/bidder"},
                    resources=[{"numCpus": 1}, {"ramMb": 1024}, {"diskMb": 256}, {"namedPort": "http"}])
        self.create("ads/prod/click-log", 12, tier="preferred")
        self.create("ads/prod/yearly-rollup", 2, "sleep 600", cron=NOT_DUE, service=False)
        self.create("ads/devel/export-backfill", 4, 'echo exported; case "$MESOS_EXECUTOR_ID" in *-2-*) sleep 600;; esac', service=False)
        self.create("search/prod/index-builder", 6, cpus=17)
        self.create("search/prod/query-router", 40, tier="preferred", metadata=[{"key": "version", "value": "8.3"}])
        self.create(f"batch/staging/{LONG}", 3, ram=40000)
        self.create("payments/prod/ledger", 10, tier="preferred")
        self.create("maps/prod/tile-cache", 4, constraints=[{"name": "rack", "constraint": {"limit": {"limit": 1}}}])
        wait_until(lambda: len(self.tasks(role="search", jobName="query-router", statuses=["RUNNING"])) == 40, 60, what="query-router runs")
        self.paused = self.update("payments/prod/ledger", 10, tier="preferred", ram=300, message="Look at the first ones, then resume",
                                  settings={"updateStrategy": {"batchStrategy": {"groupSize": 2, "autopauseAfterBatch": True}}})
        self.done = self.update("ads/prod/click-log", 12, tier="preferred", ram=300, settings={"minWaitInInstanceRunningMs": 0, "updateGroupSize": 12})
        self.ok("drainHosts", hosts={"hostNames": ["c17.example.com", "c18.example.com"]})
        failed = {"role": "ads", "jobName": "bidder-frontend", "statuses": ["FAILED"]}
        wait_until(lambda: len(self.tasks(**failed)) >= 9, 60, what="instances have failed three times")

    @contextlib.contextmanager
    def without_crash(self, instance):
        """Delays the next crash of an instance of bidder-frontend."""
        hold = Path(self.dir, f"hold-{instance}")
        hold.mkdir()
        hold.chmod(0o777)
        try:
            wait_until((hold / "held").exists, 60, what=f"instance {instance} is about to crash")
            yield
        finally:
            hold.rename(tempfile.mkdtemp(dir=self.dir))

    def crash_after(self, instance, seconds):
        """Its next task then counts as failing for twice this time, instead of 5 seconds."""
        with self.without_crash(instance):
            (task,) = self.tasks(jobName="bidder-frontend", instanceIds=[instance], statuses=["RUNNING", "STARTING", "ASSIGNED"])
            time.sleep(seconds)
        wait_until(lambda: self.tasks(taskIds=[task["assignedTask"]["taskId"]], statuses=["FAILED"]), what="the crash")

    def roll(self):
        """Starts an update that takes a while."""
        self.rolling = self.update("search/prod/query-router", 40, tier="preferred", ram=384, metadata=[{"key": "version", "value": "8.4"}],
                                   message="Faster ranking, ticket 4411", settings={"minWaitInInstanceRunningMs": 4000})
        return self.rolling


def main():
    """Keeps the scene up, for work on the pages."""
    with Scene() as s:
        s.fill()
        s.roll()
        print(f"{s.base}/scheduler  mesos {s.master.port}", flush=True)
        while True:
            time.sleep(1)


if __name__ == "__main__":
    main()
