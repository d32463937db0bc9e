"""Task groups and limits in mesos-local, as a scripted scheduler sees them. No container engine is involved."""

import json
import os
import unittest
import unittest.mock

from peer import command_task, ports, scalar
from test_mesos_local import Local, until

ENDS = {"TASK_FINISHED", "TASK_FAILED", "TASK_KILLED", "TASK_LOST", "TASK_ERROR"}
OWN_CGROUP = {"type": "MESOS", "linux_info": {"share_cgroups": False}}
SHARED = {
    "container_path": "shared",
    "mode": "RW",
    "source": {"type": "SANDBOX_PATH", "sandbox_path": {"type": "PARENT", "path": "shared"}},
}


def limits(**values):
    return [{"key": name, "value": {"value": float(value)}} for name, value in values.items()]


def task(task_id, command, **more):
    return command_task(task_id, {"slave_id": None}, command, **more)


class Launches(Local):
    """Keeps every status, since those of a group's tasks come in any order."""

    def begin(self, *flags):
        self.start(*flags)
        self.s, self.statuses = self.peer(), []
        self.s.register()

    def send(self, tasks, operation):
        """Waits for an offer of the whole agent, so that earlier tasks have returned their resources."""
        self.s.requeue("ResourceOffersMessage")
        while True:
            offer = self.s.offer()
            if any(r["name"] == "cpus" and r["scalar"]["value"] == 4 for r in offer["resources"]):
                break
            self.s.call("DECLINE", decline={"offer_ids": [offer["id"]], "filters": {"refuse_seconds": 0.0}})
        for t in tasks:
            t["slave_id"] = offer["slave_id"]
        self.statuses.clear()
        self.s.call(
            "ACCEPT", accept={"offer_ids": [offer["id"]], "filters": {"refuse_seconds": 0.0}, "operations": [operation]}
        )

    def launch(self, *tasks):
        self.send(tasks, {"type": "LAUNCH", "launch": {"task_infos": list(tasks)}})

    def launch_group(self, *tasks, **changes):
        executor = {
            "type": "DEFAULT",
            "executor_id": {"value": "e"},
            "framework_id": {"value": self.s.framework_id},
            "resources": [scalar("cpus", 0.01), scalar("mem", 32), scalar("disk", 1)],
        } | changes
        self.send(
            tasks,
            {"type": "LAUNCH_GROUP", "launch_group": {"executor": executor, "task_group": {"tasks": list(tasks)}}},
        )

    def wait(self, task_id, condition):
        while True:
            own = [s for s in self.statuses if s["task_id"]["value"] == task_id]
            if found := [s for s in own if condition(s)]:
                return found[0]
            self.assertFalse([s for s in own if s["state"] in ENDS], self.output(task_id, "stderr"))
            message = self.s.expect("StatusUpdateMessage", seconds=120)  # an engine is slow on a busy machine
            self.statuses.append(message["update"]["status"])
            if "uuid" in self.statuses[-1]:
                self.s.ack(message)

    def running(self, task_id):
        return self.wait(task_id, lambda s: s["state"] == "TASK_RUNNING")

    def last(self, task_id):
        return self.wait(task_id, lambda s: s["state"] in ENDS)

    def end(self, task_id):
        status = self.last(task_id)
        return status["state"], status.get("message")


class Groups(Launches):
    def test_a_failure_kills_the_rest(self):
        for flags, failing, lasting in (
            ([], "exit 1", "exec sleep 1000"),
            (["--simulate"], "sim:lifetime=50 outcome=failed", "sim:"),
        ):
            self.begin(*flags)
            self.launch_group(task("a", failing), task("b", lasting))
            self.assertEqual(self.end("a"), ("TASK_FAILED", "Command exited with status 1"))
            self.assertEqual(self.end("b"), ("TASK_KILLED", "Command terminated with signal Terminated"))
            self.assertNotIn("reason", self.last("b"))
            a, b = (self.last(t)["container_status"]["container_id"] for t in "ab")
            self.assertEqual(a["parent"], b["parent"])
            self.assertNotEqual(a["value"], b["value"])
            exited = self.s.executor_exit()
            self.assertEqual((exited["executor_id"]["value"], exited["status"]), ("e", 0))
            self.stop()

    def test_a_finished_task_leaves_the_others_running(self):
        self.begin()
        shared = {"type": "MESOS", "volumes": [SHARED]}
        self.launch_group(
            task("a", "echo hello >shared/file", container=shared),
            task("b", "until grep . shared/file; do sleep 0.05; done; exec sleep 1000", container=shared),
        )
        self.assertEqual(self.end("a")[0], "TASK_FINISHED")
        path = f"/frameworks/{self.s.framework_id}/executors/e/runs/latest/tasks/b/stdout"
        until(lambda: json.loads(self.get("/files/read", path=path, offset=0))["data"] == "hello\n")
        self.assertEqual([e["executor_id"] for e in json.loads(self.get("/monitor/statistics"))], ["e"])

        container = self.running("b")["container_status"]
        self.s.call("RECONCILE", reconcile={"tasks": [{"task_id": {"value": "b"}}]})
        answer = self.wait("b", lambda s: s.get("reason") == "REASON_RECONCILIATION")
        self.assertEqual(
            (answer["state"], answer["executor_id"]["value"], answer["container_status"]),
            ("TASK_RUNNING", "e", container),
        )

    def test_a_result_survives_a_restart_of_the_agent(self):
        self.begin()
        self.launch_group(
            task("a", f"until [ -e {self.dir}/go ]; do sleep 0.05; done; exit 3"), task("b", "exec sleep 1000")
        )
        self.running("a"), self.running("b")
        self.control("/agents/lose", agent="S0", how="restart")
        open(f"{self.dir}/go", "w", encoding="utf-8").close()
        until(lambda: {t["state"] for t in self.state()["tasks"]} == {"TASK_FAILED", "TASK_KILLED"})
        self.control("/agents/return", agent="S0")
        self.assertEqual(self.end("a"), ("TASK_FAILED", "Command exited with status 3"))
        self.assertEqual(self.end("b")[0], "TASK_KILLED")
        self.launch(task("next", "true", cpus=4))
        self.assertEqual(self.end("next")[0], "TASK_FINISHED")

    def test_invalid_groups(self):
        self.begin("--simulate")
        cpus, mem, disk = scalar("cpus", 0.01), scalar("mem", 32), scalar("disk", 1)
        with_port = [cpus, ports(31000, 31000)]
        for first, second, executor, message in (
            ({}, {}, {"resources": [cpus, mem]}, "Executor 'e' uses no disk"),
            ({}, {}, {"resources": [cpus, scalar("mem", 31), disk]}, "uses less memory (31MB)"),
            ({}, {}, {"resources": [scalar("cpus", 0.009), mem, disk]}, "uses less CPUs (0.009)"),
            ({}, {}, {"command": {"user": "www-data"}}, "'ExecutorInfo.command' must not be set"),
            ({"cpus": 2}, {"cpus": 2}, {}, "are more than available"),
            ({"resources": with_port}, {"resources": with_port}, {}, "overlapping resources"),
            ({}, {"container": {"type": "DOCKER", "docker": {"image": "x"}}}, {}, "Task 'b' is invalid: Docker"),
            ({"limits": limits(mem=64)}, {}, {}, "'share_cgroups' field is set to 'false'"),
            ({"container": OWN_CGROUP}, {}, {}, "must be the same for all tasks"),
        ):
            self.launch_group(task("a", "true", **first), task("b", "true", **second), **executor)
            for status in self.last("a"), self.last("b"):
                self.assertEqual((status["state"], status["reason"]), ("TASK_ERROR", "REASON_TASK_GROUP_INVALID"))
                self.assertIn(message, status["message"])

    def test_invalid_limits(self):
        self.begin("--simulate")
        for more, message in (
            ({"limits": limits(disk=1)}, "Only cpus and mem"),
            ({"limits": limits(cpus=0.09)}, "The cpu limit must be greater"),
            ({"limits": limits(mem=31)}, "The memory limit must be greater"),
            ({"container": OWN_CGROUP}, "Only tasks in a task group"),
        ):
            self.launch(task("t", "true", **more))
            self.assertEqual(self.last("t")["reason"], "REASON_TASK_INVALID")
            self.assertIn(message, self.last("t")["message"])

    def test_memory_may_grow_up_to_the_limit(self):
        self.begin("--enforce-memory")
        grow = "exec /usr/bin/python3 -c 'import time; x = b\"x\" * (100 << 20); time.sleep(%d)'"
        self.launch(task("within", grow % 1, limits=limits(mem=200)), task("above", grow % 1000))
        self.assertEqual(self.end("within")[0], "TASK_FINISHED")
        self.assertEqual(self.last("above")["reason"], "REASON_CONTAINER_LIMITATION_MEMORY")

    def test_an_image_without_an_engine(self):
        with unittest.mock.patch.dict(os.environ, PATH=self.dir):
            self.begin()
        self.launch(
            task("docker", "true", container={"type": "DOCKER", "docker": {"image": "x"}}),
            task(
                "image",
                "true",
                container={"type": "MESOS", "mesos": {"image": {"type": "DOCKER", "docker": {"name": "x"}}}},
            ),
        )
        for name in ("docker", "image"):
            self.assertEqual(self.last(name)["reason"], "REASON_CONTAINER_LAUNCH_FAILED")
            self.assertIn("needs Docker or Podman", self.last(name)["message"])
            self.assertIn("apt install podman", self.last(name)["message"])

    def test_unknown_network(self):
        self.begin()
        self.launch_group(
            task("a", "true"), task("b", "true"), container={"type": "MESOS", "network_infos": [{"name": "other"}]}
        )
        for name in "ab":
            self.assertEqual(self.end(name), ("TASK_FAILED", "Failed to launch container: Unknown CNI network 'other'"))


if __name__ == "__main__":
    unittest.main()
