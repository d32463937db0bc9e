"""Upgrades from the last release, and returns to it, in the middle of each kind of replacement.

One release's client begins the work under that release's scheduler, and waits for it while the other's takes over. The
tasks keep a journal of their lives, by which the test judges. They also hold the replacement at the chosen point.
"""
import fnmatch
import json
import os
import subprocess
import threading
import unittest
from itertools import accumulate
from pathlib import Path
from typing import NamedTuple

from cluster import wait_until
from releases import RELEASES, build_release
from schedules import NOT_DUE
from tiers import in_ci
from transfers import DEADLINE_S, TaskProxy, TransferCase

TIER = "full"

JOB = {"role": "www-data", "environment": "prod", "name": "app"}
LIFE = ["starting", "up", "stopping", "gone"]
# A task stays in a step for as long as its line of the journal matches the pattern in the file "hold".
COMMAND = """step() {
    line="$1 $AURORA_INSTANCE $VERSION"; echo "$line" >>$DIR/journal
    while read -r pattern <$DIR/hold; case $line in $pattern) true;; *) false;; esac; do sleep 0.1; done
}
test "$AURORA_INSTANCE" = "$CRASHES" && exit 3
trap 'step stopping; rm -f $DIR/ready$AURORA_INSTANCE; echo stop >>data/log; step gone; exit' TERM
mkdir -p data; echo start >>data/log
step starting; step up; touch $DIR/ready$AURORA_INSTANCE
sleep 9999 & wait"""
HEALTH = {"command": "test -e $DIR/ready$AURORA_INSTANCE", "every": "200ms", "delay": "0s", "grace": "10m"}
SURGE = {"update": {"surge": 1, "watch": "0s"}}
DATA = {"instances": 1, "data": {"size": 50}}


class Kind(NamedTuple):
    line: str  # the command that begins it
    versions: list[str]  # for each instance, the version of each task that it has in all; the third may be an extra
    fields: dict = {}  # of the job
    edit: dict | None = None  # the variables of the job file that the command gets
    starting: str = "* *"  # the instance and the version of the task that is held in this step
    stopping: str = "* *"
    fewest: int = 1  # instances that must be up throughout
    hosts: list[str] = ["host1", "host1"]  # at the end
    status: int = 0  # of the command


KINDS = {
    "update": Kind("job run @app job.json", ["12", "12"], edit={"VERSION": "2"}),
    "update_with_surge": Kind("job run @app job.json", ["12", "12", "2"], SURGE, {"VERSION": "2"}, fewest=2),
    "rollback": Kind("job run @app job.json", ["121", "11"], edit={"VERSION": "2", "CRASHES": "1"}, starting="1 1",
                     stopping="0 2", status=4),
    "restart": Kind("job restart --fail-on-give-up @app", ["11", "11"]),
    "drain": Kind("agent drain host1", ["11", "11"], hosts=["host2", "host2"]),
    "drain_with_surge": Kind("agent drain host1", ["11", "11", "1"], SURGE, fewest=2, hosts=["host2", "host2"]),
    "cron": Kind("cron start @app", ["11", "11"], {"cron": NOT_DUE, "overlap": "kill", "max_unavailable": None,
                                                   "update": None}, fewest=0),
}


class Case(TransferCase):
    upgrades = False  # or else the last release takes over
    step = "stopping"  # in which a task is held meanwhile
    lines_before = 1  # of the journal, when the replacement begins

    def setUp(self):
        self.prepare(master_flags=["--agent-hostname=host%d", "--allocation-interval=100ms"])
        builds = [build_release(RELEASES[-1]), self.c.build]
        self.first, self.second = builds if self.upgrades else reversed(builds)
        self.dir = Path(self.c.dir)
        (self.dir / "journal").touch()
        self.let_go()
        self.proxy = TaskProxy(self, self.c.scheduler)
        self.c.scheduler.argv[0] = f"{self.first}/aurora-scheduler"
        self.c.start()
        self.wait(lambda: self.c.scheduler.var("outstanding_offers") == 2, "both agents")

    def env(self):
        return super().env() | {"AURORA_CLIENT_SPEED": "5"}

    def aurora(self, line, job=None, **options):
        return super().aurora(line, job, **{"build": self.first, **options})

    def wait(self, condition, what):
        return wait_until(condition, DEADLINE_S, 0.1, what)

    def job(self, fields, **variables):
        job = {"command": COMMAND, "env": {"DIR": str(self.dir), "VERSION": "1", **variables}, "instances": 2,
               "max_unavailable": 1, "health": HEALTH, "stop": "10m", "update": {"watch": "0s"}, **fields}
        return {name: value for name, value in job.items() if value is not None}

    def deploy(self, fields, moves=False):
        """Runs the job on host1. host2 stays drained, unless instances are to move there."""
        self.aurora("agent drain host2")
        self.aurora("job run @app", self.job(fields))
        if "cron" in fields:
            self.aurora("cron start @app")
        self.wait_hosts(["host1"] * self.job(fields)["instances"])
        if moves:
            self.aurora("agent activate host2")

    def journal(self):
        return (self.dir / "journal").read_text().splitlines()

    def hold(self, pattern):
        """Call it just before the replacement begins."""
        (self.dir / "hold").write_text(f"{pattern}\n")
        self.pattern, self.lines_before = pattern, len(self.journal())

    def let_go(self):
        (self.dir / "hold").write_text("")

    def begin(self, line, job=None):
        """Starts the first release's client."""
        (self.dir / "job.json").write_text(json.dumps(job))
        argv = [f"{self.first}/aurora", *line.replace("@", "www-data/prod/").split()]
        client = self.enterContext(subprocess.Popen(argv, env=self.env(), cwd=self.dir, text=True,
                                                    stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                                    stderr=subprocess.STDOUT))
        self.addCleanup(client.kill)
        return client

    def expect_exit(self, client, status):
        output = client.communicate(timeout=DEADLINE_S)[0]
        self.assertEqual(client.returncode, status, output)
        return output

    def lead_with(self, build):
        """Returns once the new leader has all that it needs to stop further instances."""
        self.assertEqual(self.c.scheduler.stop(), 0)
        self.c.scheduler.argv[0] = f"{build}/aurora-scheduler"
        self.c.scheduler.start()
        self.c.wait_ready()
        for client in (self.first, self.second):
            self.aurora("job status @app", build=client)

    def change_release_when_held(self):
        self.wait(lambda: fnmatch.filter(self.journal()[self.lines_before:], self.pattern), self.pattern)
        self.lead_with(self.second)
        self.let_go()

    def job_status(self):
        return self.c.rpc("getJobStatus", job=JOB)["result"]["jobStatusResult"]

    def wait_hosts(self, hosts):
        """Waits until the job is at rest, with one healthy task on each of the hosts."""
        def is_at_rest():
            job = self.job_status()
            return (sorted((i.get("host", ""), i.get("healthy", False)) for i in job["instances"])
                    == [(host, True) for host in hosts] and job["available"] == job["active"] == len(hosts)
                    and "updateId" not in job and all(r["state"] != "RUNNING" for r in job.get("restarts", [])))
        self.wait(is_at_rest, f"the job is at rest on {hosts}")

    def check(self, versions, fewest, hosts):
        """Also returns to the first release, which must not take up the work again."""
        self.wait(lambda: sum(line.startswith("up") for line in self.journal()) >= len("".join(versions)), "all start")
        self.wait_hosts(hosts)
        self.lead_with(self.first)
        self.wait_hosts(hosts)

        # Each task of an instance is gone before the next one starts. Only extras end for good.
        journal = self.journal()
        lives = [[f"{step} {n} {version}" for version in tasks for step in LIFE] for n, tasks in enumerate(versions)]
        expected = [line for n, life in enumerate(lives) for line in (life[:-2] if n < len(hosts) else life)]
        self.assertEqual(sorted(journal, key=lambda line: line.split()[1]), expected)

        up = list(accumulate(line.startswith("up") - line.startswith("stopping") for line in journal))
        self.assertGreaterEqual(min(up[self.lines_before - 1:]), fewest, journal)

    def replace(self, kind):
        self.deploy(kind.fields, moves="host2" in kind.hosts)
        self.hold(f"{self.step} {getattr(kind, self.step)}")
        client = self.begin(kind.line, kind.edit and self.job(kind.fields, **kind.edit))
        self.change_release_when_held()
        self.expect_exit(client, kind.status)
        self.check(kind.versions, kind.fewest, kind.hosts)

    def rebalance(self, status, hosts):
        """Returns the client's output."""
        self.deploy({"instances": 4}, moves=True)
        self.hold(f"{self.step} * *")
        client = self.begin("job rebalance @app")
        self.change_release_when_held()
        output = self.expect_exit(client, status)
        moved = [line.split()[1] for line in self.journal() if line.startswith("stopping")]
        self.assertEqual(len(moved), hosts.count("host2"))
        self.check(["11" if n in moved else "1" for n in "0123"], 3, hosts)
        return output

    def deploy_with_data(self):
        self.deploy(DATA, moves=True)
        self.content = os.urandom(3 << 20)
        (self.files("app") / "large").write_bytes(self.content)

    def check_with_data(self, tasks, host):
        self.check(["1" * tasks], 0, [host])
        self.assertEqual(self.current("app")["host"], host)
        self.assertTrue((self.files("app") / "large").read_bytes() == self.content, "the data has changed")
        self.assertEqual((self.files("app") / "log").read_text(), "start\nstop\n" * (tasks - 1) + "start\n")

    def check_failed_move(self, client):
        """The instance returns to its volume, and a second attempt succeeds."""
        self.expect_exit(client, 4)
        self.wait_hosts(["host1"])
        self.aurora("volume move --yes @app/0")
        self.check_with_data(3, "host2")


class EveryKind:
    """KINDS adds a case for each of its rows."""

    def test_unhealthy(self):
        self.deploy({"health": HEALTH | {"failures": "unlimited", "restart_after": "1s"}})
        self.hold(f"{self.step} * *")
        for instance in (0, 1):
            (self.dir / f"ready{instance}").unlink()
        self.change_release_when_held()
        self.check(["11", "11"], 1, ["host1", "host1"])

    def test_catch_up(self):
        """An agent that joins while the canary waits gets the old version first."""
        fields = {"instances": "per agent", "update": {"canary": 1, "watch": "0s"}}
        self.aurora("job run @app", self.job(fields))
        self.aurora("job run --detach @app", self.job(fields, VERSION="2"))
        self.wait(lambda: self.job_status()["awaitsPromotion"], "the canary")
        self.c.master.post("/control/agents/add", {"hostname": "host3"})
        self.wait(lambda: self.job_status()["available"] == 3, "the third instance")
        self.hold(f"{self.step} 2 *")
        client = self.begin("update promote @app")
        self.change_release_when_held()
        self.expect_exit(client, 0)
        self.check(["12", "12", "12"], 2, ["host1", "host2", "host3"])

    def test_rebalance(self):
        self.rebalance(0, ["host1", "host1", "host2", "host2"])

    def test_move(self):
        """A change of leader ends a move, unless the instance has its new volume."""
        self.deploy_with_data()
        self.hold(f"{self.step} * *")
        client = self.begin("volume move --yes @app/0")
        self.change_release_when_held()
        if self.step == "stopping":
            self.check_failed_move(client)
        else:
            self.expect_exit(client, 0)
            self.check_with_data(2, "host2")


for name, row in KINDS.items():
    setattr(EveryKind, f"test_{name}", lambda self, kind=row: self.replace(kind))


class UpgradeWhileStopping(EveryKind, Case):
    upgrades = True

    @in_ci
    def test_rollback(self):
        super().test_rollback()


class UpgradeWhileStarting(EveryKind, Case):
    upgrades, step = True, "starting"


class ReturnWhileStopping(EveryKind, Case):
    @in_ci
    def test_drain_with_surge(self):
        super().test_drain_with_surge()


class ReturnWhileStarting(EveryKind, Case):
    step = "starting"


class ReturnWhileCopying(Case):
    def test_move(self):
        def hold_after_the_first_piece(request):
            if request["action"] == "get" and int(request["offset"]):
                request["action"] = "ping"
                is_held.set()

        self.deploy_with_data()
        is_held, self.proxy.edit = threading.Event(), hold_after_the_first_piece
        client = self.begin("volume move --yes @app/0")
        self.wait(is_held.is_set, "a part is copied")
        self.lead_with(self.second)
        del self.proxy.edit
        self.check_failed_move(client)


class UpgradeWhileCopying(ReturnWhileCopying):
    upgrades = True


class ReturnWhilePartitioned(Case):
    def lose_agent(self, kill_tasks):
        """It returns under the last release."""
        self.deploy_with_data()
        self.c.master.post("/control/agents/lose", {"agent": "host1", "how": "unreachable"})
        self.c.wait_statuses(["PARTITIONED"], jobName="app")
        self.lead_with(self.second)
        self.c.master.post("/control/agents/return", {"agent": "host1", "kill_tasks": kill_tasks})
        self.wait_hosts(["host1"])

    def test_the_task_survives(self):
        """The last release may keep the task or replace it."""
        self.lose_agent(kill_tasks=False)
        self.check_with_data(len(self.c.tasks(jobName="app")), "host1")

    def test_the_agent_has_rebooted(self):
        self.lose_agent(kill_tasks=True)
        self.wait(lambda: len(self.journal()) >= 4, "the next task")
        self.assertEqual(self.journal(), ["starting 0 1", "up 0 1"] * 2)
        self.assertTrue((self.files("app") / "large").read_bytes() == self.content, "the data has changed")


if __name__ == "__main__":
    unittest.main()
