"""What a release offered still works, what it stored still opens, and a group can be upgraded and rolled back under load."""
import json
import os
import random
import re
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import stored_expiring
import stored_passwords
import stored_peaks
from checker import SEED, World, check, start_load
from clock import shift_clock
from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from interface import observe
from releases import RELEASES, build_release, newest_changes, number_of
from schedules import NOT_DUE
from stored_files import ENDS, all_tasks, archive_of, call
from stored_passwords import deploy, guarded_paths
from test_ha import FLAGS
from test_stored_secrets import keyed_cluster
from tiers import extended
from tree import ROOT

TIER = "ci"

OTHERS = {"role": "ops", "environment": "prod"}  # jobs of which the clients know nothing


def config(name, command):
    return {"job": dict(OTHERS, name=name), "owner": {"user": "ops"}, "isService": name == "web",
            "resources": [{"numCpus": 0.1}, {"ramMb": 16}, {"diskMb": 16}],
            "executorConfig": {"name": "CommandExecutor", "data": command}}


class ReleasesTest(unittest.TestCase):
    def setUp(self):
        print(f"SEED={SEED} BUILD=$BUILD python3 {__file__}", flush=True)
        self.old, self.new = (f"{build}/aurora-scheduler" for build in (build_release(RELEASES[-1]), os.environ["BUILD"]))
        self.rng, self.world, self.led = random.Random(SEED), World(), []
        self.c = Cluster(agents=20, simulate=True, schedulers=3, flags=FLAGS, start=False)
        self.addCleanup(self.c.close)

    def hand_over(self, program=None):
        """Ends the leader under load, and starts it again, with another program if one is given."""
        clients, leader = start_load(self.c, self.world, self.rng), self.c.scheduler
        self.rng.choice((leader.stop, leader.kill9))()
        for k in clients:
            k.join(60)
            self.assertIsNone(k.error)
        self.led.append(leader.argv[0])
        self.c.leader()
        check(self, self.c, self.world)
        self.restart(leader, program)

    def restart(self, scheduler, program):
        scheduler.stop()
        scheduler.argv[0] = program or scheduler.argv[0]
        scheduler.start(active=False)
        self.c.wait_votes()
        wait_until(lambda: scheduler.replica()["lag"] <= 1, 60, what="the standby has caught up")

    def replace_all(self, program):
        """While the group is mixed, each of the programs leads."""
        for n in (1, 2):
            self.restart(next(s for s in self.c.followers() if s.argv[0] != program), program)
            leaders = set()
            while len(leaders) < 2:
                leaders.add(self.c.scheduler.argv[0])
                self.hand_over()
            self.assertEqual(sum(s.argv[0] == program for s in self.c.schedulers), n)
        while any(s.argv[0] != program for s in self.c.schedulers):
            self.hand_over(program)

    def ok(self, method, **args):
        answer = self.c.rpc(method, **args)
        self.assertEqual(answer["responseCode"], "OK", answer)
        return answer.get("result")

    def begin_others(self):
        """What must survive besides tasks: a quota, a cron job, and an update in progress."""
        self.ok("setQuota", ownerRole="ops", quota={"resources": [{"numCpus": 7}, {"ramMb": 700}, {"diskMb": 7000}]})
        cron = config("nightly", "true")
        self.ok("scheduleCronJob", description={"key": cron["job"], "owner": {"user": "ops"}, "instanceCount": 1, "taskConfig": cron,
                                                "cronSchedule": NOT_DUE})
        self.ok("startJobUpdate", request={"taskConfig": config("web", "true"), "instanceCount": 12, "settings": {
            "updateGroupSize": 1, "maxPerInstanceFailures": 9, "maxFailedInstances": 9, "minWaitInInstanceRunningMs": 500}})

    def update_status(self):
        details = self.ok("getJobUpdateSummaries", jobUpdateQuery={"role": "ops"})["getJobUpdateSummariesResult"]
        return details["updateSummaries"][0]["state"]["status"]

    def check_others(self):
        wait_until(lambda: self.update_status() == "ROLLED_FORWARD", 60, what="the update")
        self.assertEqual(len(self.c.tasks(role="ops", jobName="web", statuses=["RUNNING"])), 12)
        self.assertIn({"numCpus": 7}, self.ok("getQuota", ownerRole="ops")["getQuotaResult"]["quota"]["resources"])
        jobs = self.ok("getJobs", ownerRole="ops")["getJobsResult"]["configs"]
        self.assertEqual([j["cronSchedule"] for j in jobs if j["key"]["name"] == "nightly"], [NOT_DUE])

    def test_upgrade_and_back(self):
        for s in self.c.schedulers:
            s.argv[0] = self.old
        self.c.start()
        self.begin_others()
        self.replace_all(self.new)
        self.check_others()
        self.replace_all(self.old)
        self.check_others()
        check(self, self.c, self.world)
        self.assertGreater(sum(j.created == "told" for _, j in self.world.jobs.values()), len(self.led))
        print(f"{len(self.led)} leaders: " + " ".join("new" if p == self.new else "old" for p in self.led), flush=True)


class PasswordsTest(unittest.TestCase):
    """Each of the two releases reads the records of the other."""

    def switch_to(self, build):
        self.c.scheduler.stop()
        self.c.scheduler.argv[0] = f"{build}/aurora-scheduler"
        self.c.scheduler.start()

    def aurora(self, *words, **options):
        done = run_aurora(*words, env=client_env(self.c.scheduler.http_port), **options)
        return done.stdout + done.stderr

    def test_passwords_outlast_an_upgrade_and_the_way_back(self):
        old = build_release(RELEASES[-1])
        self.c = self.enterContext(keyed_cluster(simulate=True))
        self.c.scheduler.argv[0] = f"{old}/aurora-scheduler"
        self.c.start()
        self.c.rpc("setSecret", role="www", name="site", value="ann:barley")
        deploy(self.c, "web", {"password": {"secret": "site"}})
        deploy(self.c, "hooks", {"path": "/hooks", "password": "none"})
        deploy(self.c, "api", {"path": "/api"})
        guarded = {"/": True, "/hooks": False, "/api": True}
        wait_until(lambda: guarded_paths(self.c) == guarded)

        # A new path inherits the password, and keeps it on the way back.
        self.switch_to(self.c.build)
        self.assertEqual(guarded_paths(self.c), guarded)
        deploy(self.c, "admin", {"path": "/admin"})
        guarded["/admin"] = True
        wait_until(lambda: guarded_paths(self.c) == guarded)
        self.assertIn("OK: A rollback", self.aurora("check", f"--rollback-to={number_of(old)}", program="aurora_admin"))

        # The last release also reads the records of a stopped job's port, and of a secret's earlier values.
        self.c.rpc("applyJob", job="www/prod/db", command="true", ports={"sql": {"host": 31000}}, cpus=0.1)
        wait_until(lambda: self.c.tasks(jobName="db", statuses=["RUNNING"]))
        self.aurora("job", "stop", "www/prod/db")
        for value in "bob:oats", "eve:rye":
            self.aurora("secret", "set", "www/site", input=value)
        self.switch_to(old)
        self.assertEqual(guarded_paths(self.c), guarded)
        self.aurora("secret", "restore", "www/site")

        self.assertEqual(self.c.rpc("snapshot")["responseCode"], "OK")
        self.switch_to(self.c.build)
        self.assertEqual(guarded_paths(self.c), guarded)
        self.assertFalse(self.c.scheduler.var("problems_route_undecided"))


# What the last release had and this version lacks, with the name under which the changelog gives the upgrade step.
REMOVED = {f"schema {field}": field.partition(".")[2]
           for field in ("EdgeState.takesStrayErrors", "EdgeState.takesUnreachablePorts", "AddressState.takesReports",
                         "AddressState.takesUnconfinedTasks")}
REMOVED["exit 0 aurora app revert www/prod/store"] = "`app revert` without `--to` after a release that changed no config"


def recorded_interface():
    return set(Path(ROOT, f"test/data/releases/{RELEASES[-1]}.txt").read_text(encoding="utf-8").splitlines())


class InterfaceTest(unittest.TestCase):
    def test_only_what_the_changelog_names_is_gone(self):
        recorded = recorded_interface()
        self.assertLessEqual({"flag", "route", "field", "metric", "subcommand", "exit"}, {x.split()[0] for x in recorded})
        self.assertEqual(recorded - observe(os.environ["BUILD"]), set(REMOVED))
        self.assertEqual([name for name in REMOVED.values() if name not in newest_changes()], [])

    def check_pairing(self, *programs):
        """These programs are the last release's, and the others today's. Its commands have their recorded results."""
        build = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "aurora", "aurora_admin", "aurora-scheduler", "mesos-local":
            (build / name).symlink_to(Path(build_release(RELEASES[-1]) if name in programs else os.environ["BUILD"], name).resolve())

        of_clients = {fact for fact in recorded_interface() if re.match(r"(exit \d+|field) aurora(_admin)? ", fact)}
        self.assertGreater(len(of_clients), 100)
        removed = set() if "aurora-scheduler" in programs else of_clients & REMOVED.keys()
        self.assertEqual(of_clients - observe(build), removed)

    @extended
    def test_the_last_client_works_with_this_scheduler(self):
        self.check_pairing("aurora", "aurora_admin")

    @extended
    def test_this_client_works_with_the_last_scheduler(self):
        self.check_pairing("aurora-scheduler")


class StoredDataTest(unittest.TestCase):
    # The tasks of stored files are old, and unknown to the master.
    KEEP_TASKS = ["-history_prune_threshold=36500days", "-reconciliation_initial_delay=1days"]

    def check_files(self, c):
        """Today's scheduler opens what write_files() has left in c.dir."""
        s, log = c.scheduler, f"{c.dir}/log"
        expected = json.loads(Path(c.dir, "expected.json").read_text())
        subprocess.run([s.argv[0], "log", "verify", f"--path={log}"], check=True, stdout=subprocess.DEVNULL)
        s.start()
        self.assertEqual(all_tasks(c), expected["log"])
        s.kill9()

        s.start()  # reads what the first start has migrated
        self.assertEqual(all_tasks(c), expected["log"])
        if expected["revision"]:  # a client has read the job from the old leader, and sends its change to the new one
            call(c, f"killTasks?revision={expected['revision']}", job=expected["job"])
        s.kill9()

        shutil.rmtree(log)
        subprocess.run([s.argv[0], "log", "import", f"--path={log}", "--quorum=1", f"--backup={c.dir}/backup"], check=True,
                       stdout=subprocess.DEVNULL)
        s.start()
        self.assertEqual(all_tasks(c), expected["backup"])

    def test_the_stored_files_of_every_release_open_whole(self):
        for commit in RELEASES:
            for end in ENDS:
                with self.subTest(commit=commit, end=end), Cluster(agents=0, simulate=True, flags=self.KEEP_TASKS, start=False) as c:
                    subprocess.run(["tar", "-xf", archive_of(commit), "-C", c.dir, "--no-same-owner", "--strip-components=1", end],
                                   check=True)
                    c.master.start()
                    self.check_files(c)

    def test_a_path_that_0_10_has_left_open_below_a_password_serves_until_its_file_decides(self):
        c = self.enterContext(stored_expiring.new_cluster())
        subprocess.run(["tar", "-xf", stored_passwords.archive_of("3b76c107"), "-C", c.dir, "--no-same-owner"], check=True)
        c.start()
        wait_until(lambda: c.scheduler.var("problems_route_undecided"))
        self.assertEqual(guarded_paths(c), {"/": True, "/hooks": False})
        self.assertIn("is public, although its host", str(deploy(c, "hooks", {"path": "/hooks"}, ram=33)))
        self.assertEqual(deploy(c, "hooks", {"path": "/hooks", "password": "none"})["responseCode"], "OK")
        wait_until(lambda: not c.scheduler.var("problems_route_undecided"))

        deploy(c, "api", {"path": "/api"})
        wait_until(lambda: guarded_paths(c) == {"/": True, "/hooks": False, "/api": True})

    def check_usage(self, c, archive, key):
        """Starts c on the archive's files, ten minutes after they were written."""
        subprocess.run(["tar", "-xf", archive, "-C", c.dir, "--no-same-owner"], check=True)
        expected = json.loads(Path(c.dir, "expected.json").read_text())
        shift_clock(c.scheduler, expected["time"] + 600 - time.time())
        c.start()
        self.assertTrue(expected["rows"])
        for row, stored in zip(stored_expiring.measured_rows(c, key), expected["rows"], strict=True):
            self.assertEqual(row, row | stored)

    def test_the_peaks_of_usage_open_until_they_expire(self):
        for commit in RELEASES[RELEASES.index("3b76c107"):]:
            with self.subTest(commit), Cluster(start=False) as c:
                self.check_usage(c, stored_peaks.archive_of(commit), stored_peaks.BRIEF)

    def test_the_history_of_usage_and_a_deleted_secret_open_until_they_expire(self):
        for commit in RELEASES[RELEASES.index("2a6c8ca1"):]:
            with self.subTest(commit), stored_expiring.new_cluster() as c:
                self.check_usage(c, stored_expiring.archive_of(commit), stored_expiring.MEASURED)
                stored_expiring.aurora(c, f"secret restore {stored_expiring.SECRET}")
                stored_expiring.aurora(c, "job run -", job={"job": "www/prod/reader", "service": False, "secrets": {"WORD": "word"},
                                                            "command": f'test "$WORD" = "{stored_expiring.VALUE}"'})


if __name__ == "__main__":
    unittest.main()
