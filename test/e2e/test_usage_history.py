"""docs/monitoring.md: the history of usage, from what agents measure to its files, `aurora job usage` and advice."""
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import time
import unittest
from pathlib import Path

import usage_files
from clock import restart_later
from cluster import Cluster, wait_until
from local_server import Server
from schedules import NOT_DUE
from task_client import DEADLINE_S, TaskClientTest
from tiers import extended
from tree import ROOT
from usage_files import INTERVAL_S, PER_DAY, SLOTS, Row, present_interval

TIER = "ci"

KILLED = "killed for memory; it may need more"
INTERVAL_MS = INTERVAL_S * 1000
HOLDING = "exec /usr/bin/python3 -c 'import os, time; kept = os.urandom(60 << 20); time.sleep(999)'"
# Four processes share 60 MB, as those of a database do.
SHARING = HOLDING.replace("time.sleep", "os.fork(); os.fork(); time.sleep")
BUSY = "while :; do :; done"


def key(name):
    return {"role": "www", "environment": "prod", "name": name}


class Case(TaskClientTest):
    def prepare(self, **options):
        self.c = self.enterContext(Cluster(start=False, **options))
        self.files = Path(self.c.dir, "log-usage")

    def history(self, **arguments):
        response = self.c.rpc("getJobUsageHistory", **arguments)
        self.assertEqual(response["responseCode"], "OK", response)
        return response["result"]["jobUsageHistoryResult"]

    def total(self, name):
        return next((usage["total"] for usage in self.history(job=key(name))["jobs"]), {})

    def says(self, *words, **options):
        done = self.aurora(*words, **options)
        return (done.stdout + done.stderr).decode()

    def restart(self):
        self.c.scheduler.stop()
        self.c.scheduler.start()


class Measuring(Case):
    """Also on a real Mesos."""

    def test_what_tasks_use_is_kept_through_a_restart(self):
        self.prepare(agents=2, master_flags=["--agent-hostname=127.0.0.%d"])
        self.c.start()
        self.deploy("busy", BUSY, where={"host": "127.0.0.1"})
        self.deploy("large", HOLDING, ram=256, instances=2, where={"host": "127.0.0.2"})
        self.aurora("job", "restart", "www/prod/large/0")

        def top():
            return max(row.get("ramMb", 0) for row in json.loads(self.aurora("task", "top", "--json", "www").stdout))

        wait_until(lambda: top() > 60, DEADLINE_S)

        # A new leader measures twice within seconds.
        self.restart()
        wait_until(lambda: self.total("busy").get("cpus") and "cpus" in self.total("large"), DEADLINE_S, 0.5)
        top_mb, tops = top(), json.loads(self.aurora("task", "top", "--json", "www").stdout)
        self.c.scheduler.stop()
        self.c.master.stop()
        self.c.scheduler.start(active=False)
        wait_until(lambda: self.c.rpc("getJobUsageHistory")["responseCode"] == "OK", DEADLINE_S)

        large = self.total("large")
        self.assertLess(self.total("busy")["peakCpus"], 1.2)
        self.assertEqual([large[name] for name in ("instances", "restarts", "releases", "ramLimitMb")], [2, 1, 1, 256])
        self.assertTrue(abs(large["peakRamMb"] - top_mb) < 10 and large["ramMb"] > top_mb + 50, (large, top_mb))
        self.assertNotIn("requests", large)

        (limit,) = {row["ramLimitMb"] for row in tops if row["job"].endswith("/large")}
        self.assertRegex(self.says("job", "usage", "www/prod/l*"), rf"LIMIT.*\n.* \d+ MB +{limit} MB")
        self.assertEqual({row["enforcedRamMb"] for row in self.history(job=key("large"))["rows"] if "ramMb" in row},
                         {limit})

        def most(figure, **subject):
            return max(row.get(figure, 0) for row in self.history(**subject)["rows"])

        self.assertEqual((most("instances", host="127.0.0.1"), most("instances", host="127.0.0.2")), (1, 2))
        self.assertTrue(most("ramMb", host="127.0.0.1") + 100 < most("ramMb", host="127.0.0.2") < most("ramMb"))
        self.assertEqual(most("peakCpus", host="127.0.0.1"), self.total("busy")["peakCpus"])
        self.assertRegex(self.says("job", "usage", "www/*/l*"),
                         rf"\n\S+/prod/large +\S+ +\S+ +\d+ MB +{limit} MB +- +- +- +1 +0")


class MeasuringLocally(Case):
    def test_shared_memory_counts_once_in_every_view(self):
        self.prepare()
        self.c.start()
        self.deploy("db", SHARING, ram=512)

        def views():
            (top,) = json.loads(self.aurora("task", "top", "--json", "www/prod/db").stdout)
            (machine,) = json.loads(self.c.scheduler.get("/api/v1/machine"))["tasks"]
            return top.get("ramMb", 0) > 60 and (top["ramMb"], machine["ramMb"])

        wait_until(views, DEADLINE_S)
        self.restart()
        kept = wait_until(lambda: self.total("db").get("peakRamMb", 0) > 60 and self.total("db"), DEADLINE_S, 0.2)
        for mb in *wait_until(views, DEADLINE_S), kept["peakRamMb"]:
            self.assertTrue(60 < mb < 75, mb)


class OneServer(Case):
    ROLE = "www-data"

    @extended
    def test_the_whole_machine_is_measured_and_dumps_and_problems_are_marked(self):
        self.c = Server("--container-engine=none")
        self.addCleanup(self.c.close)
        self.c.start()
        self.deploy("db", data={"size": 16})
        self.aurora("volume", "export", "--live", "www-data/prod/db/0", f"{self.c.dir}/db.tar")
        self.deploy("once", "exit 1", until="FAILED", service=False)

        def marks():
            totals = {usage["job"]["name"]: usage["total"] for usage in self.history(job={})["jobs"]}
            return totals["db"].get("dumps"), totals["once"].get("problem")

        wait_until(lambda: marks() == (1, "Run failed"), DEADLINE_S, 0.5)
        row = wait_until(lambda: next((r for r in self.history()["rows"] if "cpus" in r), None), DEADLINE_S, 0.5)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.c.http_port)) as connection:
            connection.request("GET", "/api/v1/machine")
            machine = json.load(connection.getresponse())
        self.assertTrue(0 < row["cpus"] <= 1.1 * machine["cpuTotal"], row)
        self.assertTrue(machine["ramMb"] / 2 < row["ramMb"] < machine["ramTotalMb"], (row, machine))


def steady(peak_mb, limit_mb, days=8):
    now = present_interval()
    return dict.fromkeys(range(now - days * PER_DAY, now), Row(0.5, 1, peak_mb, peak_mb, limit_mb, instances=1))


def killed(limit_mb, days_ago):
    return {present_interval() - days_ago * PER_DAY: Row(ram_limit_mb=limit_mb, memory_kills=1)}


class Files(Case):
    """Its tasks are simulated, so the files are all that is known."""

    def start(self, histories, **options):
        self.prepare(simulate=True, agent_resources="cpus:8;mem:65536;disk:65536", **options)
        for name, rows in histories.items():
            usage_files.write(self.files, f"job/www/prod/{name}", usage_files.encode(rows))
        now = present_interval()
        has_led = dict.fromkeys(range(now - SLOTS + 2, now + 2), Row())
        usage_files.write(self.files, "cluster", usage_files.encode(has_led))
        self.c.start()

    def test_each_figure_of_format_1(self):
        then = present_interval() - 100
        row = Row(0.5, 2, 300, 100, 256, 40, 4, 12.5, 3, usage_files.problem_code("job_crashing"), 5, 6, 7, 8)
        self.start({"web": {then: row, then + 1: Row(), then - 2 * SLOTS - 1: row}})
        figures = {"cpus": 0.5, "peakCpus": 2, "ramMb": 300, "peakRamMb": 100, "ramLimitMb": 256, "requests": 40,
                   "errors": 4, "responseMs": 12.5, "instances": 3, "problem": "Service keeps crashing", "restarts": 5,
                   "memoryKills": 6, "releases": 7, "dumps": 8}
        self.assertEqual(self.history(job=key("web"), sinceMs=0)["rows"],
                         [{"startMs": then * INTERVAL_MS, **figures}, {"startMs": (then + 1) * INTERVAL_MS}])

        lines = self.aurora("job", "usage", "www/prod/web").stdout.decode().splitlines()
        self.assertEqual([re.split(r"  +", line)[1:] for line in lines], [
            ["CPUS", "PEAK", "MEMORY", "LIMIT", "REQUESTS", "ERRORS", "TIME", "RESTARTS", "KILLS", "NOTES"],
            ["0.50", "2.00", "100 MB", "256 MB", "40", "4", "12 ms", "5", "6", "release, dump, Service keeps crashing"],
            [*"-------", "0", "0", "-"]])
        self.assertIn("Nothing is recorded", self.says("job", "usage", "--since", "1h", "www/prod/web"))

    def test_no_two_problems_have_the_same_code(self):
        table = Path(ROOT, "core/status/problem_kinds.def").read_text("utf-8")
        kinds = re.findall(r'(?m)^PROBLEM\(\w+, "(\w+)"', table)
        self.assertGreater(len(kinds), 60)
        self.assertEqual(len({usage_files.problem_code(kind) for kind in kinds} - {0}), len(kinds))

    def test_steps_and_bad_arguments(self):
        hour = present_interval() // 12 * 12 - 24
        self.start({"web": {hour: Row(1, 1, requests=1, response_ms=1000),
                            hour + 11: Row(2, 3, requests=9, response_ms=0)}})
        (row,) = self.history(job=key("web"), stepMs=12 * INTERVAL_MS)["rows"]
        self.assertEqual(row, {"startMs": hour * INTERVAL_MS, "cpus": 1.5, "peakCpus": 3, "requests": 10, "errors": 0,
                               "responseMs": 100})
        for period in {"untilMs": 1}, {"sinceMs": 2**63 - 2, "untilMs": 2**63 - 1}:
            self.assertEqual(self.history(job=key("web"), **period)["rows"], [])
        for bad in ({"stepMs": 1000}, {"stepMs": 0}, {"sinceMs": -1}, {"sinceMs": 5, "untilMs": 5}, {"host": ""},
                    {"job": {}, "host": "a"}, {"job": {"name": "web"}}, {"job": {"role": "../x"}}):
            self.assertEqual(self.c.rpc("getJobUsageHistory", **bad)["responseCode"], "INVALID_REQUEST", bad)
        self.assertIn("future", self.says("job", "usage", "--since", "2999-01-01", "www", status=2))

    def test_advice(self):
        less = "lower ram to 160MB (sampled for a week without a kill)"
        limited = {"ram": 128, "limits": {"ram": 256}}
        cases = {
            "idle": ({"ram": 512}, steady(100, 512), less),
            "third": ({"ram": 240}, steady(100, 240), less),
            "fitting": ({"ram": 239}, steady(100, 239), None),
            "young": ({"ram": 512}, steady(100, 512, days=6), None),
            "unwatched": ({"ram": 512}, dict(list(steady(100, 512).items())[::4 * PER_DAY]), None),
            "database": ({"ram": 512, "data": {"size": 16}}, steady(100, 512), None),
            "full": ({"ram": 128}, steady(120, 128, days=1), "raise ram to 192MB (peak above 90%)"),
            "killed": ({"ram": 128}, steady(20, 128) | killed(128, 2), f"raise ram to 192MB ({KILLED})"),
            "raised": ({"ram": 512}, steady(20, 512) | killed(128, 2), None),
            "nightly": ({"ram": 512, "cron": "0 3 * * *"}, steady(4, 512), None),
            "recovered": ({"ram": 512}, steady(20, 512) | killed(128, 8),
                          "lower ram to 192MB (sampled for a week without a kill)"),
            "bursting": (limited, steady(200, 256), None),
            "limited": (limited, killed(256, 1), f"raise limits.ram to 384MB ({KILLED})"),
        }
        self.start({name: rows for name, (_, rows, _) in cases.items()} | {"gone": steady(100, 512)},
                   flags=["-mesos_role=aurora"])
        for name, (fields, _, _) in cases.items():
            response = self.c.rpc("applyJob", job=f"www/prod/{name}", command="sleep 9", **fields)
            self.assertEqual(response["responseCode"], "OK", response)

        usages = json.loads(self.aurora("job", "usage", "--json", "www/prod").stdout)["jobs"]
        self.assertEqual({usage["job"]["name"]: usage.get("advice") for usage in usages},
                         {name: advice for name, (_, _, advice) in cases.items()} | {"gone": None})
        self.assertRegex(self.says("job", "usage", "www"),
                         rf"(?s)/idle [^\n]* 100 MB +544 MB .*/idle: {re.escape(less)}")

        def plan(name, **fields):
            job = {"job": f"www/prod/{name}", "command": "sleep 99", **fields}
            alone, together = (self.says("job", "plan", "-", stdin=json.dumps(file).encode())
                               for file in (job, {"application": "www/prod/shop", "jobs": [job]}))
            self.assertEqual("has used" in alone, "has used" in together)
            return alone

        self.assertIn("ram is 64 MB, but an instance has used 100 MB in the last 14 days", plan("idle", ram=64))
        self.assertIn("limits.ram is 150 MB, but", plan("bursting", ram=128, limits={"ram": 150}))
        for quiet in plan("idle", ram=100), plan("bursting", **limited), plan("new", ram=16):
            self.assertNotIn("has used", quiet)

        # Another leader may have seen a kill.
        self.c.scheduler.stop()
        days = dict(list(steady(0, 0).items())[:-PER_DAY])
        usage_files.write(self.files, "cluster", usage_files.encode(days))
        self.c.scheduler.start()
        self.assertRegex(self.says("job", "usage", "www"), r"(?s)\A(?!.*lower ram).*raise ram")

    def test_a_cron_job_is_advised_to_lower_ram_only_from_true_peaks(self):
        now = present_interval()
        nights = {now - night * PER_DAY: Row(0, 0, 200, 200, 512, instances=1) for night in range(1, 10)}
        self.start({})
        self.c.scheduler.stop()
        for name, since in ("true", min(nights)), ("upgraded", now - 3 * PER_DAY), ("sampled", 0):
            usage_files.write(self.files, f"job/www/prod/{name}", usage_files.encode(nights), since)
        self.c.scheduler.start()
        for name in "true", "upgraded", "sampled":
            self.c.rpc("applyJob", job=f"www/prod/{name}", command="true", ram=512, cron=NOT_DUE)

        # A row without memory leaves the header as it is.
        self.restart()
        self.assertEqual({usage["job"]["name"]: usage.get("advice") for usage in self.history(job={})["jobs"]},
                         {"true": "lower ram to 320MB (a week without a kill)", "upgraded": None, "sampled": None})

    def test_what_the_command_selects(self):
        then = present_interval() - 100
        passing = "run-0123456789ab", "check-0123abcd-7"
        rows = {then + i: Row(requests=i + 1, response_ms=1) for i in range(3)}
        self.start(dict.fromkeys(("web", "db", "run-nightly", *passing), rows))

        def names(*words):
            return re.findall(r"(?m)^www/prod/(\S+)", self.says("job", "usage", *words))

        self.assertEqual(names("www/prod"), ["db", "run-nightly", "web"])
        self.assertIn("Not shown: 2 jobs", self.says("job", "usage", "www/prod"))
        self.assertEqual(names("www/prod/run-*"), [passing[0], "run-nightly"])

        job = {"job": "www/prod/web", "command": "sleep 9", "update": {"watch": "0s"}}
        self.aurora("job", "run", "-", stdin=json.dumps({"application": "www/prod/shop", "jobs": [job]}).encode())
        self.assertEqual(names("www/prod/shop"), ["web"])

        since, until = (str((then + i) * INTERVAL_MS) for i in (1, 2))
        for period, requests in (["--until", until], [1, 2]), (["--since", since, "--until", until], [2]):
            found = json.loads(self.aurora("job", "usage", "--json", *period, "www/prod/db").stdout)
            self.assertEqual([row["requests"] for row in found["rows"]], requests)
        self.assertIn("later than", self.says("job", "usage", "--since", "1h", "--until", "2h", "www", status=2))

    def is_in_gap(self, ms):
        return any(gap["startMs"] <= ms < gap["endMs"] for gap in self.history()["gaps"])

    def await_counted_time(self):
        def counted():
            ms = time.time() * 1000
            return not self.is_in_gap(ms) and ms
        return wait_until(counted, DEADLINE_S, 0.2)

    def test_a_time_without_a_leader_is_a_gap(self):
        self.prepare(simulate=True)
        self.c.start()
        self.assertRegex(self.says("job", "usage", "www"), r"\nThe history begins at \S+ \S+\.\n\Z")

        # A part of ten seconds counts only if it is whole.
        counted_ms = self.await_counted_time()
        wait_until(lambda: time.time() // 10 > counted_ms // 10000, DEADLINE_S, 0.2)
        self.c.scheduler.stop()
        down_ms = time.time() * 1000
        self.c.scheduler.start()
        for _ in range(2):
            self.assertEqual((self.is_in_gap(counted_ms), self.is_in_gap(down_ms)), (False, True))
            self.assertRegex(self.says("job", "usage", "www"), r"begins at .*\nNo history from .*\nNo scheduler was")
            self.restart()

    @extended
    def test_a_pause_of_the_process_is_a_gap(self):
        self.prepare(simulate=True)
        self.c.start()
        paused_ms = self.await_counted_time()
        os.kill(self.c.scheduler.pid, signal.SIGSTOP)
        wait_until(lambda: time.time() * 1000 > paused_ms + 12000, DEADLINE_S, 0.2)
        os.kill(self.c.scheduler.pid, signal.SIGCONT)
        self.assertTrue(self.is_in_gap(paused_ms + 6000))

    def test_damage_costs_only_a_gap(self):
        names = ("flipped", "cut", "headless", "pipe", "whole")
        self.start({name: steady(100, 512, days=1) for name in names})
        self.c.scheduler.stop()
        flipped, cut, headless, pipe, _ = (usage_files.path_of(self.files, f"job/www/prod/{name}") for name in names)
        then = present_interval() - 10
        with open(flipped, "r+b") as f:
            f.seek(usage_files.offset_of(then) + 5)
            f.write(b"\xff")
        os.truncate(cut, 1030)
        headless.write_bytes(os.urandom(5000))
        pipe.unlink()
        os.mkfifo(pipe)
        later = self.files / f"{32 * 'a'}.v2"
        later.write_text("of a later release")
        self.c.scheduler.start()

        history = self.history(job=key("flipped"), sinceMs=(then - 5) * INTERVAL_MS, untilMs=(then + 5) * INTERVAL_MS)
        self.assertEqual(history["gaps"], [{"startMs": then * INTERVAL_MS, "endMs": (then + 1) * INTERVAL_MS}])
        self.assertEqual(len(history["rows"]), 9)
        self.assertEqual([usage["job"]["name"] for usage in self.history(job={})["jobs"]], ["flipped", "whole"])

        # Each of them records again.
        for name in names:
            self.deploy(name)
        self.restart()
        self.assertEqual([self.total(name).get("releases") for name in names], [1] * len(names))
        self.assertTrue(later.exists())

    def test_a_full_disk_costs_only_a_gap(self):
        self.prepare(simulate=True)
        self.files.mkdir()
        if os.geteuid() == 0:
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4k", "none", self.files], check=True)
            self.addCleanup(subprocess.run, ["umount", self.files], check=True)
        else:
            self.files.chmod(0o500)
        self.c.start()
        self.deploy("web")
        self.assertEqual(self.total("web")["releases"], 1)
        restart_later(self.c.scheduler, 1)
        self.assertIn("usage-history-unwritten", self.c.scheduler.log)
        history = self.history(job=key("web"), sinceMs=0)
        self.assertEqual((history["rows"], len(history["gaps"])), ([], 1))
        self.deploy("other")

    @extended
    def test_files_expire_and_are_bounded(self):
        now = present_interval()
        self.start({f"j{i}": {now - 1: Row()} for i in range(1998)} | {"old": {now - 13 * PER_DAY: Row()},
                                                                      "silent": {now - 2 * PER_DAY: Row()}})
        self.assertEqual(len(self.history(job={}, sinceMs=0)["jobs"]), 1998)
        for name in "abc":
            self.deploy(name)
        self.restart()
        kept = {usage["job"]["name"] for usage in self.history(job={}, sinceMs=0)["jobs"]}
        self.assertEqual({name for name in kept if name[0] != "j"}, {"a", "b"})
        self.assertEqual(len(list(self.files.iterdir())), 2000 + 2)

        restart_later(self.c.scheduler, 15)
        self.assertEqual(self.history(job={}, sinceMs=0)["jobs"], [])
        self.assertLessEqual(set(self.files.iterdir()),
                             {usage_files.path_of(self.files, name) for name in ("cluster", "terms")})

    def test_a_new_leader_has_the_rows_of_each_scheduler_that_is_up(self):
        self.prepare(simulate=True, schedulers=3)
        self.c.start()
        self.deploy("web")
        first = self.c.leader()
        self.assertEqual(self.total("web")["releases"], 1)
        for follower in self.c.followers():
            status, headers, _ = follower.request("GET", "/api/v1/getJobUsageHistory")
            self.assertEqual((status, str(first.http_port) in headers["Location"]), (307, True))

        def files_of(scheduler):
            (log,) = (word.partition("=")[2] for word in scheduler.argv if word.startswith("-native_log_file_path"))
            return Path(f"{log}-usage")

        first.stop()
        second = self.c.leader()
        self.assertRegex(self.says("job", "usage", "www"), r"(?s)Nothing is recorded.*The history begins at ")
        self.deploy("web", "exec sleep 998", update={"watch": "0s"})
        self.c.rpc("reportTraffic", report={"jobs": [{"job": key("web"), "figures": {"requests": 5}}], "tasks": []})
        self.assertEqual(self.total("web")["releases"], 1)

        # Its older rows count for advice too. The manual says that files can be copied, and such rows count once.
        usage_files.write(files_of(first), "job/www/prod/old", usage_files.encode(killed(64, 3)))
        (third,) = set(self.c.schedulers) - {first, second}
        shutil.copytree(files_of(first), files_of(third))
        self.deploy("old")
        first.start(active=False)
        for _ in range(3):
            wait_until(lambda: self.total("web").get("releases") == 2, DEADLINE_S, 0.2)
            wait_until(lambda: "raise ram to 96MB" in self.says("job", "usage", "www"), DEADLINE_S, 0.2)
            self.assertEqual(self.history(job=key("old"), sinceMs=0)["jobs"][0]["total"]["memoryKills"], 1)
            self.c.wait_votes()
            leader = self.c.leader()
            leader.stop()
            self.c.leader()
            leader.start(active=False)


if __name__ == "__main__":
    unittest.main()
