"""`make demo`: watch a cluster work. Three schedulers, a ZooKeeper and a local Mesos with four agents run on loopback, and the jobs are
commands that really run. Each scene says what will happen, shows it, and checks that it did.
"""
import argparse
import json
import os
import signal
import sys
import time

from run import get, say
from run_ha import RunHa, call

ROLE = "www-data"
DONE = {"ROLLED_FORWARD", "ROLLED_BACK", "ABORTED", "ERROR", "FAILED"}


def server(version, healthy=True):
    """A service that writes its version, and is healthy or not."""
    say_hello = f"while true; do echo version {version}; sleep 0.3; done"
    return {"command": f"{'touch healthy; ' if healthy else ''}{say_hello}",
            "healthCheck": {"command": "test -e healthy", "delaySecs": 0.2, "intervalSecs": 0.2, "gracePeriodSecs": 1,
                            "maxConsecutiveFailures": 1}}


def task(name, data, cpus=0.5, **more):
    key = {"role": ROLE, "environment": "prod", "name": name}
    return dict({"job": key, "owner": {"user": ROLE}, "isService": True,
                 "resources": [{"numCpus": cpus}, {"ramMb": 32}, {"diskMb": 16}],
                 "executorConfig": {"name": "CommandExecutor", "data": data if isinstance(data, str) else json.dumps(data)}}, **more)


class Demo(RunHa):
    AGENTS = ["--agents=4", "--agent-resources=cpus:2;mem:1024;disk:1024;ports:[31000-31100]", "--agent-hostname=host-%d",
              "--allocation-interval=200ms"]
    FLAGS = ["-preemption_delay=2secs", "-preemption_slot_search_initial_delay=1secs", "-preemption_slot_search_interval=1secs",
             "-host_maintenance_polling_interval=1secs", "-flapping_task_threshold=1secs", "-initial_flapping_task_delay=1secs"]

    def __init__(self, build):
        super().__init__(build, "demo")
        self.scenes, self.told = 0, []  # number of scenes; events that have been printed

    # ---- talking to the leader ----

    def rpc(self, method, **args):
        """The answer of the leader, whichever it is now."""
        def answer():
            for port in self.ports:
                a = call(port, method, **args)
                if a and a["responseCode"] != "ERROR_TRANSIENT":
                    self.http = port
                    return a
            return None
        a = self.wait_for(f"{method} returns", answer)
        if a["responseCode"] != "OK":
            raise SystemExit(f"{method}: {a['responseCode']} {' '.join(d.get('message', '') for d in a['details'])}")
        return a.get("result", {})

    def tasks_of(self, name, *statuses):
        tasks = self.rpc("getTasksStatus", query={"role": ROLE, "jobName": name})["scheduleStatusResult"]["tasks"]
        return [t for t in tasks if not statuses or t["status"] in statuses]

    def create(self, name, instances, data, **more):
        config = task(name, data, **more)
        self.rpc("createJob", description={"key": config["job"], "owner": {"user": ROLE}, "instanceCount": instances,
                                           "taskConfig": config})

    def kill(self, name):
        self.rpc("killTasks", job={"role": ROLE, "environment": "prod", "name": name})
        self.wait_for(f"{name} has terminated", lambda: not self.tasks_of(name, "RUNNING", "KILLING", "STARTING", "PENDING", "ASSIGNED"))

    def wait_running(self, name, n):
        return self.wait_for(f"{n} instances of {name} run", lambda: len(self.tasks_of(name, "RUNNING")) == n and self.tasks_of(name, "RUNNING"))

    def versions(self, name):
        """What the running instances write at this moment."""
        return sorted(self.output(t["assignedTask"]["taskId"]).split()[-1] for t in self.wait_running(name, 4))

    # ---- the narrator ----

    def scene(self, text):
        self.scenes += 1
        say(f"\n{self.scenes}. {text}")

    def check_that(self, what, ok):
        say(f"   {'✓' if ok else '✗'} {what}")
        if not ok:
            raise SystemExit(f"the demo failed; see {os.path.relpath(self.folder)}/*.log")

    def start_update(self, data, **settings):
        config = task("web", data)
        settings = dict({"updateStrategy": {"queueStrategy": {"groupSize": 1}}, "maxPerInstanceFailures": 0, "maxFailedInstances": 0,
                         "minWaitInInstanceRunningMs": 500, "rollbackOnFailure": True}, **settings)
        return self.rpc("startJobUpdate", request={"taskConfig": config, "instanceCount": 4, "settings": settings},
                        message="demo")["startJobUpdateResult"]["key"]

    def follow_update(self, key, until=lambda details: details["update"]["summary"]["state"]["status"] in DONE):
        """Prints each new event of the update; returns its state."""
        def step():
            details = self.rpc("getJobUpdateDetails", query={"key": key})["getJobUpdateDetailsResult"]["detailsList"][0]
            events = [(e["timestampMs"], f"instance {e['instanceId']}: {e['action']}", e.get("message")) for e in details["instanceEvents"]]
            events += [(e["timestampMs"], f"the update is {e['status']}", e.get("message")) for e in details["updateEvents"]]
            for event in sorted(events, key=lambda e: e[0]):
                if event not in self.told:
                    stamp, text, message = time.strftime("%H:%M:%S", time.localtime(event[0] / 1000)), *event[1:]
                    say(f"     {stamp}  {text}" + (f"  ({message})" if message else ""))
                    self.told.append(event)
            return until(details) and details["update"]["summary"]["state"]["status"]
        return self.wait_for("the update continues", step)

    # ---- scenes ----

    def rolling_update(self):
        self.scene("A service of four instances gets a new version, one instance at a time.")
        self.create("web", 4, server(1))
        self.check_that("four instances of version 1 run", self.versions("web") == ["1"] * 4)
        state = self.follow_update(self.start_update(server(2)))
        self.check_that("the update is complete, and all instances run version 2", state == "ROLLED_FORWARD" and self.versions("web") == ["2"] * 4)

    def rollback(self):
        self.scene("Version 3 never becomes healthy. The first instance fails its health checks, and the update is rolled back.")
        state = self.follow_update(self.start_update(server(3, healthy=False)))
        self.check_that("the update was rolled back, and all instances run version 2", state == "ROLLED_BACK" and self.versions("web") == ["2"] * 4)

    def fail_over_in_an_update(self):
        leader = self.ports.index(self.http)
        self.scene("Another update begins, and the leading scheduler is killed in the middle. The next one finishes the update.")
        key = self.start_update(server(4))
        self.follow_update(key, until=lambda d: sum(e["action"] == "INSTANCE_UPDATED" for e in d["instanceEvents"]) == 2)
        say(f"     kill -9 of scheduler {leader}")
        dead = self.schedulers[leader]
        self.processes.remove(dead)
        dead.popen.kill()
        dead.popen.wait()
        state = self.follow_update(key)
        self.check_that(f"scheduler {self.ports.index(self.http)} has finished it: all instances run version 4",
                        state == "ROLLED_FORWARD" and self.versions("web") == ["4"] * 4)
        self.schedulers[leader] = self.start_scheduler(leader)

    def cron_job(self):
        self.scene("A cron job runs at every full minute, and whenever an operator starts it.")
        config = task("report", "echo the report; sleep 1", cpus=0.1, isService=False)
        self.rpc("scheduleCronJob", description={"key": config["job"], "owner": {"user": ROLE}, "instanceCount": 1, "taskConfig": config,
                                                 "cronSchedule": "* * * * *", "cronCollisionPolicy": "CANCEL_NEW"})
        self.rpc("startCronJob", job=config["job"])
        first = self.wait_for("the report is written", lambda: self.tasks_of("report", "FINISHED"))
        self.check_that("it ran immediately when it was started", bool(first))
        say("     waiting for the next minute")
        self.wait_for("it runs by itself", lambda: len(self.tasks_of("report")) > len(first))
        last = max(t["taskEvents"][0]["timestamp"] for t in self.tasks_of("report"))
        self.check_that(f"it ran by itself, {last % 60000} ms after the full minute", last % 60000 < 5000)
        self.rpc("descheduleCronJob", job=config["job"])

    def preemption(self):
        self.scene("The cluster is full of preemptible tasks. A production task that needs capacity preempts one.")
        self.create("batch", 12, "sleep 1000")
        self.wait_running("batch", 12)
        self.rpc("setQuota", ownerRole=ROLE, quota={"resources": [{"numCpus": 1}, {"ramMb": 1024}, {"diskMb": 1024}]})
        self.create("important", 1, "sleep 1000", tier="preferred")
        self.check_that("the production task waits", len(self.tasks_of("important", "PENDING")) == 1)
        self.wait_running("important", 1)
        victims = [t["assignedTask"]["task"]["job"]["name"] for name in ("batch", "web") for t in self.tasks_of(name)
                   if any(e["status"] == "PREEMPTING" for e in t["taskEvents"])]
        self.check_that(f"it runs, and a task of {' and '.join(victims)} was preempted for it", len(victims) == 1)
        self.kill("batch")
        self.kill("important")

    def drain(self):
        host = self.wait_running("web", 4)[0]["assignedTask"]["slaveHost"]
        self.scene(f"{host} must be repaired. Its tasks move to other hosts.")

        def on_host():
            return [t for t in self.tasks_of("web", "RUNNING", "DRAINING") if t["assignedTask"]["slaveHost"] == host]
        say(f"     instances of the service on {host}: {len(on_host())}")
        self.rpc("drainHosts", hosts={"hostNames": [host]})
        self.wait_for("the host is empty", lambda: self.rpc("maintenanceStatus", hosts={"hostNames": [host]})
                      ["maintenanceStatusResult"]["statuses"][0]["mode"] == "DRAINED")
        self.wait_running("web", 4)
        self.check_that(f"{host} is DRAINED, and all four instances run elsewhere", not on_host())
        self.rpc("endMaintenance", hosts={"hostNames": [host]})


def main():
    ap = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    ap.add_argument("--build", default="build")
    a = ap.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    signal.signal(signal.SIGINT, signal.default_int_handler)
    demo = Demo(a.build)
    try:
        say("Three schedulers, a ZooKeeper and a Mesos cluster with four agents start on this machine.")
        demo.start_all()
        demo.print_cluster(demo.ports.index(demo.http))
        demo.rolling_update()
        demo.rollback()
        demo.fail_over_in_an_update()
        demo.drain()
        demo.preemption()
        demo.cron_job()
        say(f"\nAll {demo.scenes} scenes went as announced. The logs are in {os.path.relpath(demo.folder)}/.")
    except KeyboardInterrupt:
        pass
    finally:
        say("\nstopping")
        demo.stop_all()


if __name__ == "__main__":
    main()
