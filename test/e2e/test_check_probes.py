"""`aurora_admin check --probe`, and what it leaves behind.

On mesos-local the containers run in Podman. With $TEST_MESOS_BIN the agent has the ready settings.
"""
import json
import os
import re
import signal
import unittest
import urllib.request
from pathlib import Path

from agent_flags import REQUIRED, CheckTest, without
from cluster import free_port, wait_until
from container_agents import HAS_CGROUPS_V2, container_agents
from engines import BUSYBOX, Engine
from real_mesos import has_container_exec
from task_client import new_cluster
from tiers import extended, in_ci

TIER = "full"

IS_REAL = bool(os.environ.get("TEST_MESOS_BIN"))
CGROUPS = "v2" if HAS_CGROUPS_V2 else "v1"
ENGINE = Engine("docker" if IS_REAL else "podman")
IMAGE = "busybox:test"
DEADLINE_S = 600
POLICIES = {"users", "isolation", "disk_quota", "recovery"}


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start().stop)
    ENGINE.run("tag", BUSYBOX, IMAGE)


class OnCluster(CheckTest):
    flags = ("-allowed_container_types=MESOS,DOCKER", "-allow_container_volumes=true", "-mesos_role=aurora",
             "-enable_task_exec")
    master_flags = ()

    @classmethod
    def setUpClass(cls):
        cls.c = new_cluster(*cls.flags, master_flags=cls.master_flags)
        cls.addClassCleanup(cls.c.close)
        Path(cls.c.dir).chmod(0o755)
        Path(cls.c.dir, "secrets/nobody@db").write_text("sword fish")
        if IS_REAL:
            cls.enterClassContext(container_agents(cls.c, ENGINE, [IMAGE]))
        cls.c.start()

    def probe(self, *words, status=0):
        return self.check("--probe", "--timeout=4m", *words, status=status, seconds=DEADLINE_S)


class Probes(OnCluster):
    def test_every_feature_passes_and_nothing_remains(self):
        features = self.probe(f"--image={IMAGE}", "--secret=db")["agents"][0]["features"]
        expected = {name: "ok" if name in POLICIES else "passed" for name in features} | {"short_names": "off"}
        if not IS_REAL:
            expected |= dict.fromkeys(POLICIES | {"volumes"}, "limited")
        elif HAS_CGROUPS_V2:
            expected |= dict.fromkeys(("exec", "group_checks"), "limited")
        self.assertEqual(features, expected)
        self.assertEqual(self.leftovers(), [])

    def interrupt(self, number):
        """While a task has a volume. The missing secret keeps one probe pending."""
        client = self.spawn("check", "--probe", "--secret=missing", "--timeout=10m", program="aurora_admin")
        wait_until(lambda: self.c.rpc("listVolumes")["result"]["volumesResult"]["volumes"], DEADLINE_S)
        os.killpg(client.pid, number)
        return client.wait(DEADLINE_S)

    def test_ctrl_c_waits_for_the_removal(self):
        self.assertEqual(self.interrupt(signal.SIGINT), 130)
        self.assertEqual(self.leftovers(), [])

    def test_nothing_remains_after_sigkill(self):
        self.interrupt(signal.SIGKILL)
        wait_until(lambda: not self.leftovers(), DEADLINE_S, what="the probes are removed")

    @extended
    def test_a_failure_has_the_message_of_mesos_and_nothing_remains(self):
        report = self.probe("--image=localhost:1/missing", status=1)
        self.assert_finding(report, "WARNING", "docker: the probe failed: FAILED: ")
        self.assert_finding(report, "NOTE", "secrets: not probed without --secret")
        self.assertEqual(report["agents"][0]["features"]["image"], "failed")
        self.assertEqual(self.leftovers(), [])

    @in_ci
    def test_a_rejected_job_is_not_the_fault_of_the_agent(self):
        report = self.probe("--environment=nowhere", status=1)
        self.assert_finding(report, "WARNING", "tasks: not probed, because the scheduler rejected its job")
        self.assertEqual(report["agents"][0]["features"]["tasks"], "ok")


@unittest.skipUnless(IS_REAL, "mesos-local has no flags")
class RequiredFlags(OnCluster):
    master_flags = ("--attributes=aurora_dns:10.77.0.1",)

    @classmethod
    def setUpClass(cls):
        cls.flags += (f"-dns_port={free_port()}",)
        super().setUpClass()

    def listed(self):
        return json.loads(self.c.master.get("/master/slaves"))["slaves"]

    def restart_agent(self, argv):
        def registration():
            return [(a["active"], a["id"], a.get("reregistered_time")) for a in self.listed() if a["active"]]

        agent, before = self.c.master.agents[0], registration()
        agent.kill9()
        agent.argv = argv
        agent.spawn()
        agent.wait_ready(lambda: registration() not in (before, []), pause=0.7)

    def agent_responses(self):
        address = self.listed()[0]["pid"].partition("@")[2]
        return {path: json.load(urllib.request.urlopen(f"http://{address}{path}", timeout=60))
                for path in ("/flags", "/__processes__")}

    def save(self, recording):
        """Without the paths, addresses and ids of this machine."""
        text = json.dumps(recording, sort_keys=True)
        for pattern, neutral in ((re.escape(self.c.dir) + "(/agent1)?", "/var/lib/aurora-mesos"),
                                 (re.escape(str(Path(os.environ["TEST_MESOS_BIN"]).resolve())), "/usr/libexec/mesos"),
                                 (Path(self.c.dir).name + "-mesos-agent1", "mesos"),
                                 (r'(?<="build_user": ")[^"]*', "builder")):
            text = re.sub(pattern, neutral, text)
        path = Path(os.environ["RECORD_TO"], f"cgroups-{CGROUPS}.json")
        try:
            path.write_text(json.dumps(json.loads(text), indent=1) + "\n")
        except OSError:
            print(f"\n{path}: {text}\n", flush=True)

    def test_the_check_names_each_flag_that_is_removed(self):
        ready, host = self.c.master.agents[0].argv, self.listed()[0]["hostname"]
        self.check()
        paths = ("/version", "/master/flags", "/master/slaves")
        recording = {"master": {path: json.loads(self.c.master.get(path)) for path in paths},
                     "agent": self.agent_responses(), "without": {}}

        for removal, feature, fix in REQUIRED[CGROUPS]:
            with self.subTest(removal):
                if removal.endswith("container_exec") and not has_container_exec():
                    self.skipTest("this Mesos has no such subsystem")
                self.restart_agent(without(ready, removal))
                self.assert_names(self.check(status=None), host, feature, fix)
                old, new = recording["agent"]["/flags"]["flags"], self.agent_responses()["/flags"]["flags"]
                recording["without"][removal] = {name: new.get(name) for name in old | new
                                                 if new.get(name) != old.get(name)}

        self.restart_agent(ready)
        self.check()
        if "RECORD_TO" in os.environ:
            self.save(recording)


if __name__ == "__main__":
    unittest.main()
