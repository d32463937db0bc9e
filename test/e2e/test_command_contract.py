"""docs/reference/launches.md, as a probe sees it from inside a task. Also runs on a real Mesos."""
import itertools
import re
import shlex
import unittest
from pathlib import Path

import test_containers
import test_launch_table
import tomllib
from command_line import client_env, run_aurora
from container_agents import HAS_CGROUPS_V2
from real_mesos import has_container_exec
from releases import RELEASES, build_release
from shell_commands import SERVER
from test_containers import ENGINE, IS_REAL, SHELL
from test_launch_table import HELPER, IDLE
from tiers import in_ci
from tree import ROOT

TIER = "full"

setUpModule = test_containers.setUpModule

DATA = Path(ROOT, "test/data/contract")
PROBE = (DATA / "probe.sh").read_text()
EXEC_PROBE = "exec sh -c " + shlex.quote(PROBE)
SHOW_SECRET = 'echo "{} after cleaning: $([ -n "$DB" ] || echo "no ")secret"'
HAS_SESSIONS = not (IS_REAL and HAS_CGROUPS_V2)  # see test_launch_table.BROKEN_ON_V2

IMAGE, DOCKER, SECRET = {"image": SHELL}, {"docker": {"image": SHELL}}, {"secrets": {"DB": "db"}}
FILES = {"files": {"a": {"text": ""}}}
CHECK = {"env": {"HAS_CHECK": "1"}, "health": {"every": "1s", "timeout": "1m", "command": (
    'cd "$MESOS_SANDBOX"; [ ! -e checks ] || ' + SHOW_SECRET.format("check") + " >>checks")}}
# Each way to launch: its row in the page's table, and its fields.
WAYS = {
    "host": ("command executor", {"command": PROBE}),
    "host+exec": ("command executor", {"command": EXEC_PROBE}),
    "host+secret": ("command executor", {"command": PROBE} | SECRET | CHECK),
    "image": ("command executor", {"command": PROBE} | IMAGE),
    "image+secret": ("command executor", {"command": PROBE} | IMAGE | SECRET),
    "group": ("task group", {"command": PROBE} | SECRET | FILES),
    "group+image": ("task group", {"command": PROBE} | IMAGE | FILES),
    "sidecar": ("task group", {"command": IDLE,
                               "sidecars": {"helper": HELPER["helper"] | {"command": PROBE, "env": {"PAUSE": "0.1"}}}}),
    "image+entrypoint": (None, {"entrypoint": ["sh", "-c", PROBE]} | IMAGE),
    "docker": ("Docker, with an init", {"command": PROBE} | DOCKER | SECRET | CHECK),
    "docker+exec": ("Docker, without an init", {"command": "cd . && " + EXEC_PROBE} | DOCKER),
    "docker+entrypoint": ("Docker, without an init", {"entrypoint": ["sh", "-c", PROBE]} | DOCKER),
}


def promised(row):
    """The facts of a row in the page's table, whose columns have the probe's names."""
    page = Path(ROOT, "docs/reference/launches.md").read_text()
    facts, values = (re.search(rf"(?m)^\| {name} \| (.*) \|$", page)[1].split(" | ") for name in ("launch", row))
    return dict(zip(facts, values, strict=True)) | {"stop reaches shell": "yes", "descriptors": "0 1 2",
                                                   "input": "0 bytes", "has terminal": "no"}


def with_init(init):
    return {"docker": {"image": SHELL, "init": init}}


class Probing(test_launch_table.OnAgents):
    numbers = itertools.count()

    def start(self, **fields):
        name = f"job{next(self.numbers):03}"  # its length counts against that of the command
        self.apply(name, **{"service": False, "disk": "16 MB", "stop": "2m"} | fields)
        return name

    def stop_when_ready(self, name):
        task = self.wait_task(name, "RUNNING")
        self.wait_output(task, "ready")
        self.c.rpc("killTasks", job=task["assignedTask"]["task"]["job"])
        return self.output(self.wait_task(name, "KILLED"))

    def switch_to(self, build):
        self.c.scheduler.kill9()
        self.c.scheduler.argv[0] = f"{build}/aurora-scheduler"
        self.c.scheduler.start()

    def session(self, name, script):
        return run_aurora("task", "exec", f"www-data/prod/{name}/0", "--", "sh", "-c", script,
                          env=client_env(self.c.scheduler.http_port)).stdout

    def probe(self, ways):
        """The facts of each way."""
        names = {way: self.start(**fields) for way, (_, fields) in ways.items()}
        sidecars = {way: "helper" for way, (_, fields) in ways.items() if "sidecars" in fields}
        sessions, reports = {}, {}
        for way, name in names.items():
            task = self.wait_task(name, "RUNNING")
            self.wait_output(task, "ready: yes", sidecars.get(way))
            lacks_exec = IS_REAL and "docker" in ways[way][1] and not has_container_exec()
            if HAS_SESSIONS and not lacks_exec and "secrets" in ways[way][1]:
                sessions[way] = self.session(name, SHOW_SECRET.format("session"))

        # A sidecar has only 3 seconds to stop, so it must not compete with the others.
        for way in sidecars | names:
            self.c.rpc("killTasks", job={"role": "www-data", "environment": "prod", "name": names[way]})
            if way in sidecars:
                self.wait_task(names[way], "KILLED")

        for way, name in names.items():
            text = self.output(self.wait_task(name, "KILLED"), sidecar=sidecars.get(way)) + sessions.get(way, "")
            reports[way] = {"children can finish": "no"} | dict(re.findall(r"(?m)^([a-z1 ]+): (.*)$", text))
        return reports

    def assert_as_promised(self, ways, reports):
        for way, (row, _) in ways.items():
            facts = promised(row) if row else {"stop reaches shell": "yes"}
            with self.subTest(way):
                self.assertEqual({fact: reports[way].get(fact) for fact in facts}, facts)


@in_ci
class LastRelease(Probing):
    @classmethod
    def configure(cls):
        super().configure()
        cls.c.scheduler.argv[0] = f"{build_release(RELEASES[-1])}/aurora-scheduler"

    def test_each_difference_is_explained(self):
        before = self.probe(WAYS)
        self.switch_to(self.c.build)
        now = self.probe(WAYS)
        self.assert_as_promised(WAYS, now)

        listed = tomllib.loads((DATA / "differences.toml").read_text()).get(RELEASES[-1], [])
        explained = {(way, entry["fact"], entry["was"], entry["is"]) for entry in listed for way in entry["ways"]
                     if entry["reason"] and (HAS_SESSIONS or not entry["fact"].startswith("session"))}
        facts = {(way, fact, before[way].get(fact, ""), now[way].get(fact, ""))
                 for way in WAYS for fact in before[way] | now[way]}
        self.assertEqual({(way, fact, old, new) for way, fact, old, new in facts if old != new}, explained)


class Choices(Probing):
    def warnings(self, **fields):
        response = self.c.rpc("planJob", job="www-data/prod/plan", **fields)
        self.assertEqual(response["responseCode"], "OK", response)
        return " ".join(detail["message"] for detail in response["details"])

    @in_ci
    def test_a_task_ends_with_the_program_of_setsid(self):
        program = "setsid sh -c 'sleep 0.3; echo done; exit 3'"
        wrapper = self.dir / "wrapper"
        wrapper.write_text(f"exec {program}")
        jobs = [{"command": f"exec {program}"} | fields for fields in ({}, SECRET | FILES, DOCKER)]
        jobs += [{"command": f"cd / && {program}"} | IMAGE,
                 {"command": "exec sh run", "files": {"run": {"text": wrapper.read_text()}}},
                 {"command": f"exec sh {wrapper}", "process_group": False}]
        for name in [self.start(**job) for job in jobs]:
            task = self.wait_task(name, "FAILED")
            self.assertIn("status 3", task["taskEvents"][-1]["message"])
            self.assertEqual(self.output(task), "done\n")

    def test_a_stop_reaches_the_group_that_a_program_has_started(self):
        script = shlex.quote(f"{SERVER}; echo never")
        # On a real agent, the second is a race with SIGHUP.
        starters = ["setsid"] + ["perl -e 'setpgrp or die; exec @ARGV'"] * (4 if IS_REAL else 1)
        for name in [self.start(command=f"exec {starter} sh -c {script}", **fields)
                     for starter in starters for fields in ({}, SECRET | FILES)]:
            self.assertEqual(self.stop_when_ready(name), "ready\ndrained\n")

    def test_docker_init(self):
        ways = {"true": ("Docker, with an init", {"command": EXEC_PROBE} | with_init(True)),
                "false": ("Docker, without an init", {"command": PROBE} | with_init(False))}
        self.assert_as_promised(ways, self.probe(ways))

    def test_docker_init_without_a_command(self):
        image = ENGINE.add_image("localhost/pid:test", cmd=["/bin/sh", "-c", "echo $$"])
        for init in (True, False):
            task = self.wait_task(self.start(docker={"image": image, "init": init}), "FINISHED")
            self.assertEqual(int(self.output(task)) > 1, init)

    def test_an_init_reaps_orphans(self):
        script = "orphan=$(sleep 0.1 >&- & echo $!); (while [ -e /proc/$orphan ]; do sleep 0.1; done; echo ready) & "
        self.assertEqual(self.stop_when_ready(self.start(command=script + IDLE, **with_init(True))), "ready\n")

    def test_the_plan_warns_until_the_job_chooses(self):
        branches, both = "if a; then b; else exec c; fi", "kill -0 -$$; setsid a"
        self.assertIn("docker.init", self.warnings(command=branches, **DOCKER))
        self.assertIn("process_group", self.warnings(command=both))
        for choice in (True, False):
            self.assertNotIn("docker.init", self.warnings(command=branches, **with_init(choice)))
            self.assertNotIn("process_group", self.warnings(command=both, process_group=choice))

    def test_contradictions_are_rejected(self):
        executor = {"executor": {"name": "AuroraExecutor", "data": "{}"}}
        for fields, words in (({"command": "a", "process_group": False} | with_init(False), "cannot both be false"),
                              (executor | with_init(True), "cannot be combined"),
                              (executor | {"process_group": False}, "cannot be combined"),
                              (with_init("maybe"), "true or false")):
            self.assertIn(words, self.rejection("plan", **fields) or "accepted")


if __name__ == "__main__":
    unittest.main()
