"""A week on a fast clock, with one slow night. A reader who was not told the cause finds it."""
import json
import os
import re
import time
import unittest
from pathlib import Path

from browser import Browser, axe_source, violations
from clock import LIBRARY
from cluster import wait_until
from schedules import NOT_DUE
from selenium.webdriver import ActionChains
from selenium.webdriver.common.keys import Keys
from task_client import DEADLINE_S
from test_usage_history import INTERVAL_MS, Case, key
from tree import ROOT
from usage_files import INTERVAL_S, PER_DAY, present_interval

TIER = "full"

WEEK = 7 * PER_DAY + 12

WORKER = """echo 'waiting for work'; until [ -e {0} ]; do sleep 0.2; done; rm {0}; echo 'loading all 9000 orders'
exec /usr/bin/python3 -c 'import os, time; kept = os.urandom(200 << 20); time.sleep(99)'"""
REPORT = "echo 'computing the yearly report'; while [ ! -e {0} ]; do :; done"


def application(directory, version):
    quick = {"cpus": 0.1, "update": {"watch": "0s"}}
    web = f"exec /usr/bin/python3 -c 'import os, time; kept = os.urandom(40 << 20); time.sleep(999{version})'"
    return {"application": "www/prod/shop", "jobs": [
        {"job": "www/prod/web", "command": web, "ram": 512, **quick},
        {"job": "www/prod/worker", "command": WORKER.format(f"{directory}/orders"), "ram": 64, **quick},
        {"job": "www/prod/report", "command": REPORT.format(f"{directory}/done"), "ram": 64, "cron": NOT_DUE}]}


class SlowNight(Case):
    def set_clock(self, intervals_ago):
        """The wall clock is a minute into that interval, and runs on. The monotonic one is real."""
        wanted_s = (self.end - intervals_ago) * INTERVAL_S + 60
        draft = self.clock.with_suffix(".new")
        draft.write_text(f"{round(wanted_s - time.time()):+}\n")
        draft.replace(self.clock)

    def release(self, version):
        self.aurora("job", "run", "-", stdin=json.dumps(application(self.c.dir, version)).encode())

    def live_interval(self, ago):
        self.set_clock(ago)
        start_ms = (self.end - ago) * INTERVAL_MS
        wait_until(lambda: any("ramMb" in row for row in self.history(sinceMs=start_ms)["rows"]), DEADLINE_S, 0.005)

        # In place of an edge, which reports only once a second.
        hour = start_ms // 3600000 % 24
        figures = {"requests": 150 + 60 * min(hour, 24 - hour), "errors": 0, "responseMs": 35 + ago % 7}
        if ago in self.night:
            figures |= {"errors": 3, "responseMs": 900 + ago % 7 * 30}
        self.c.rpc("reportTraffic", report={"jobs": [{"job": key("web"), "figures": figures}], "tasks": []})

    def cpu_seconds(self, name):
        (instance,) = json.loads(self.c.scheduler.get(f"/api/v1/jobusage?job=www/prod/{name}"))["instances"]
        return instance.get("cpuSecs", 0)

    def live_week(self):
        self.prepare(master_flags=["--enforce-memory"])
        self.end, self.clock = present_interval(), Path(self.c.dir, "clock")
        first = 36 + (self.end - 72) % PER_DAY
        self.night = range(first, first - 12, -1)  # the last hour from 03:00 UTC, in intervals before the end
        self.set_clock(WEEK)
        self.c.scheduler.env |= {"LD_PRELOAD": LIBRARY, "FAKETIME_TIMESTAMP_FILE": str(self.clock),
                                 "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                                 "ASAN_OPTIONS": "verify_asan_link_order=0"}
        self.c.start()
        self.release(1)
        for ago in range(WEEK, 0, -1):
            self.live_interval(ago)
            if ago == 4 * PER_DAY:
                self.release(2)
            if ago == self.night[0] + 1:
                self.aurora("cron", "start", "www/prod/report")
                wait_until(lambda: self.c.tasks(jobName="report", statuses=["RUNNING"]), DEADLINE_S)
            if ago - 1 in self.night:
                goal = self.cpu_seconds("report") + 1
                wait_until(lambda goal=goal: self.cpu_seconds("report") >= goal, DEADLINE_S, 0.2)
            if ago == self.night[6]:
                Path(self.c.dir, "orders").touch()
                wait_until(lambda: self.c.tasks(jobName="worker", statuses=["FAILED"]), DEADLINE_S, 0.2)
            if ago == self.night[-1]:
                Path(self.c.dir, "done").touch()
                wait_until(lambda: self.c.tasks(jobName="report", statuses=["FINISHED"]), DEADLINE_S, 0.2)

        # Real time has passed too.
        ago = 0
        while self.end - ago <= present_interval():
            self.live_interval(ago)
            ago -= 1
        del self.c.scheduler.env["LD_PRELOAD"]
        self.restart()

    def find_with_commands(self):
        """Each of the five follows from the output of those before it."""
        done = self.aurora("job", "usage", "--since", "7d", "www/prod")
        table, advice = done.stdout.decode(), done.stderr.decode()
        heading, *lines = (re.split(r"  +", line) for line in table.splitlines())
        jobs = [dict(zip(heading, line, strict=True)) for line in lines]
        (site,) = (job for job in jobs if job["TIME"] != "-")
        (killed,) = (job for job in jobs if job["KILLS"] != "0")
        busiest = max(jobs, key=lambda job: float(job["CPUS"]))
        self.assertEqual([job["JOB"].split("/")[-1] for job in (site, killed, busiest)], ["web", "worker", "report"])
        self.assertIn(f"{killed['JOB']}: raise ram to ", advice)
        self.assertIn(f"{site['JOB']}: lower ram to 96MB (sampled for a week without a kill)", advice)

        for job, sentence in (site, "Slowest responses"), (busiest, "Most CPU"), (killed, "Last kill for memory"):
            said = self.says("job", "usage", "--since", "7d", "--until", "1h", job["JOB"])
            when = time.mktime(time.strptime(re.search(rf"{sentence}.* (\S+ \S+)\.", said)[1], "%Y-%m-%d %H:%M"))
            self.assertIn(self.end - when // INTERVAL_S, self.night, sentence)
            self.assertNotIn("No history", said)
        self.assertIn("loading all 9000 orders", self.says("task", "logs", "--since", "7d", killed["JOB"]))

    def look(self, b, name):
        for width in 390, 1280:
            b.size(width)
            self.assertFalse(b.too_wide(), name)
            if directory := os.environ.get("TEST_PICTURES"):
                b.screenshot(f"{directory}/{name}-{width}.png")
        self.assertEqual(violations(b, axe_source()), [])

    def click_on(self, b, css):
        """On the graphs, above that element."""
        element = b.find(css)
        b.js("arguments[0].scrollIntoView({block: 'center'})", element)
        ActionChains(b.driver).move_to_element(element).move_by_offset(0, -60).click().perform()

    def show_two_weeks(self, b):
        """The day's graphs stay until these have loaded, and do not reach the first row."""
        b.press("2 weeks")
        b.wait("The history begins at")

    def find_with_clicks(self):
        """Four, from the first page."""
        b = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(b.close)
        b.open("/scheduler", "Mean response time, in ms")
        b.press("www/prod/shop")
        b.wait("Advice for worker: raise ram")
        self.show_two_weeks(b)
        self.click_on(b, "[data-mark='Kill for memory'] use")
        b.wait("1 kill for memory")
        rows = b.js("return [...document.querySelectorAll('.moment li')].map(e => e.innerText)")
        self.assertRegex("|".join(rows), r"(?s)^www/prod/worker.*kill.*\|www/prod/report\s+(?!0\.00).*\|www/prod/web")
        for text in "Release", "Restart", "CPU, in cores", "Peak memory, in MB", "The history begins at":
            self.assertIn(text, b.find("section:has(.history)").text)
        ticks = b.js("return [...document.querySelectorAll('.history .x text')].map(e => e.textContent)")
        self.assertRegex(",".join(ticks), r"^(\d+ \w+( \d+)?,?){3,8}$")
        self.assertGreaterEqual(b.find(".history .plot").size["height"], 120)
        self.look(b, "application")
        if os.environ.get("SCREENSHOTS"):
            b.size(1280, 1600)
            b.find("section:has(.history)").screenshot(f"{ROOT}/docs/images/ui-history.png")
            b.size(1280)

        b.find(".moment a").click()
        b.wait("loading all 9000 orders")
        self.assertEqual(b.find(".job-output [aria-pressed=true]").text, "Between…")
        self.look(b, "job")

        # On a job's page, another moment replaces the output. The keyboard can choose it too.
        self.show_two_weeks(b)
        b.find("[data-mark=Release]")
        b.find(".moments").send_keys(Keys.ARROW_LEFT)
        b.wait_gone("loading all 9000 orders\n")

        # Only the scheduler's clock is faked, so the task's first line may or may not be dated at its start.
        wait_until(lambda: re.search("0 v1: waiting for work|There are no lines in this time", b.text()), DEADLINE_S)
        host = self.c.tasks(jobName="web")[0]["assignedTask"]["slaveHost"]
        for name, path in ("server", "/scheduler"), ("machine", f"/scheduler?view=agents&host={host}"):
            b.open(path, "CPU, in cores")
            self.show_two_weeks(b)
            if name == "server":
                b.find("[data-mark=Release]")
            self.click_on(b, "[data-mark='Kill for memory'] use")
            b.wait("1 kill for memory")
            self.look(b, name)
        b.press("1 h")
        b.wait_gone("The history begins at")
        self.assertEqual(b.errors(), [])

    def test_its_cause_is_found_within_five_commands_and_five_clicks(self):
        self.live_week()
        self.find_with_commands()
        self.find_with_clicks()


if __name__ == "__main__":
    unittest.main()
