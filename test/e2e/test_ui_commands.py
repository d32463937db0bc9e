"""Each button of the web UI has the same effect as the command beside it, and pages do not hide failures."""
import json
import os
import subprocess
import unittest

from browser import Browser
from cluster import Cluster, wait_until
from scene import key
from schedules import NOT_DUE
from tiers import extended, in_ci

TIER = "full"

OLD, NEW = "exec sleep 998", "exec sleep 999"
INTERNALS = r"UNSECURE|\d{4} ms|undefined|NaN|TypeError|\.cpp:|(?i:all 1 )|\b1 (instances|tasks)"
STOPPING = ("KILLING", "RESTARTING")


class CommandsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(master_flags=["--agent-hostname=node", "--allocation-interval=100ms"]))
        cls.browser = Browser(f"http://127.0.0.1:{cls.c.scheduler.http_port}")
        cls.addClassCleanup(cls.browser.close)

    def apply(self, name, command=OLD, **fields):
        response = self.c.rpc("applyJob", job=f"www/prod/{name}", command=command, cpus=0.01, ram=8, disk=8, **fields)
        self.assertEqual(response["responseCode"], "OK", response)
        update = response["result"]["applyJobResult"].get("update")
        return f"/scheduler/www/prod/{name}" + (f"/update/{update['id']}" if update else "")

    def service(self, name):
        self.apply(name, instances=3, update={"watch": "0s", "batch": 3})
        self.wait_running(name, [OLD] * 3)
        return f"/scheduler/www/prod/{name}"

    def wait_running(self, name, commands):
        def running():
            tasks = [t["assignedTask"] for t in self.c.tasks(jobName=name, statuses=["RUNNING"])]
            return sorted(NEW if NEW in t["task"]["executorConfig"]["data"] else OLD for t in tasks)
        wait_until(lambda: running() == commands, 60, what=f"{name} runs {commands}")

    def wait_update(self, name, status):
        query = {"jobKey": key(f"www/prod/{name}"), "updateStatuses": [status]}
        wait_until(lambda: status in str(self.c.rpc("getJobUpdateSummaries", jobUpdateQuery=query)), 60, what=status)

    def look(self, picture):
        self.assertNotRegex(self.browser.text(), INTERNALS)
        if os.environ.get("SCREENSHOTS"):
            self.browser.screenshot(f"{self.c.build}/screenshots/{picture}.png")

    def act(self, way, path, button, text=None, field="input"):
        """Opens a dialog, and then either confirms it or runs its command in a shell."""
        self.browser.open(path)
        self.browser.press(button)
        if text:
            self.browser.type(f"dialog {field}", text)
        command = self.browser.find("dialog code.cli").text
        if way == "button":
            self.look(f"dialog-{button.split()[0]}")
            self.browser.confirm()
            self.browser.wait_gone(command)
            return
        with open(f"{self.c.dir}/clusters.json", "w", encoding="utf-8") as f:
            json.dump([{"name": "test", "scheduler_uri": self.browser.base}], f)
        env = {"PATH": f"{self.c.build}:/usr/bin:/bin", "AURORA_CONFIG_ROOT": self.c.dir, "AURORA_CLIENT_SPEED": "50"}
        done = subprocess.run(["sh", "-c", command], env=env, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stderr}")

    def both_ways(self):
        return [(way, f"{self.id().split('.test_')[-1]}-{way}") for way in ("button", "command")]

    def assert_stopped_together(self, name, instances):
        self.c.wait_statuses(["KILLED"] * len(instances), jobName=name, statuses=["KILLED", *STOPPING])
        tasks = self.c.tasks(jobName=name, statuses=["KILLED"])
        self.assertEqual(sorted(t["assignedTask"]["instanceId"] for t in tasks), instances)
        events = [e for t in tasks for e in t["taskEvents"]]
        self.assertLessEqual(max(e["timestamp"] for e in events if e["status"] in STOPPING),
                             min(e["timestamp"] for e in events if e["status"] == "KILLED"))

    def test_restart(self):
        for way, name in self.both_ways():
            self.act(way, self.service(name), "Restart", "3", "input[name=batch]")
            self.assert_stopped_together(name, [0, 1, 2])
            self.wait_running(name, [OLD] * 3)

    def test_rolling_restart(self):
        for way, name in self.both_ways():
            self.act(way, self.service(name), "Restart")
            self.c.wait_statuses(["KILLED"] * 3 + ["RUNNING"] * 3, jobName=name)
            events = sorted((e["timestamp"], e["status"] == "RESTARTING", t["assignedTask"]["instanceId"])
                            for t in self.c.tasks(jobName=name) for e in t["taskEvents"]
                            if e["status"] in ("RESTARTING", "RUNNING"))
            self.assertEqual([e[1:] for e in events[3:]], [(stops, i) for i in range(3) for stops in (True, False)])

    def test_stop_and_start(self):
        for way, name in self.both_ways():
            path = self.service(name)
            for stop, start, size in ((["Stop"], ["Start"], 3), (["Scale", "0"], ["Scale", "2"], 2)):
                self.act(way, path, *stop)
                self.c.wait_statuses([], jobName=name, statuses=["RUNNING", *STOPPING])
                self.assertIn("'reasonCode': 'STOPPED'", str(self.c.rpc("getJobStatus", job=key(f"www/prod/{name}"))))
                self.act(way, path, *start)
                self.wait_running(name, [OLD] * size)

    @extended
    def test_stop_and_start_a_cron_job(self):
        for way, name in self.both_ways():
            path = self.apply(name, cron=NOT_DUE)
            self.act(way, path, "Stop")
            self.assertNotIn(name, self.c.scheduler.get("/cron").decode())
            self.browser.wait("The job is stopped")
            self.act(way, path, "Start…")
            self.assertIn(name, self.c.scheduler.get("/cron").decode())

    @in_ci
    def test_kill(self):
        for way, name in self.both_ways():
            self.act(way, self.service(name), "Kill")
            self.assert_stopped_together(name, [0, 1, 2])

    def test_the_instance_page_kills_one_instance(self):
        for way, name in self.both_ways():
            self.act(way, self.service(name) + "/1", "Kill")
            self.assert_stopped_together(name, [1])

    def test_scale(self):
        for way, name in self.both_ways():
            self.act(way, self.service(name), "Scale", "2")
            self.assert_stopped_together(name, [2])

    def canary(self, name):
        self.service(name)
        path = self.apply(name, NEW, instances=3, update={"watch": "0s", "batch": 3, "canary": 1})
        self.wait_update(name, "ROLL_FORWARD_PAUSED")
        return path

    def test_promote_and_revert(self):
        for way, name in self.both_ways():
            self.act(way, self.canary(name), "Promote")
            self.wait_running(name, [NEW] * 3)
            self.wait_update(name, "ROLLED_FORWARD")
            self.act(way, f"/scheduler/www/prod/{name}", "Revert to 1")
            self.wait_running(name, [OLD] * 3)

    @extended
    def test_roll_back(self):
        for way, name in self.both_ways():
            self.act(way, self.canary(name), "Roll back")
            self.wait_update(name, "ROLLED_BACK")

    @extended
    def test_abort(self):
        for way, name in self.both_ways():
            self.act(way, self.canary(name), "Abort")
            self.wait_update(name, "ABORTED")

    @extended
    def test_versions_of_instances(self):
        self.canary("versions")
        self.browser.open("/scheduler/www/prod/versions", "waiting for promotion")
        self.browser.press("Table")
        cells = "return [...document.querySelectorAll('td:nth-child(6)')].map(e => e.innerText)"
        wait_until(lambda: self.browser.js(cells) == ["2", "1", "1"], 60, what="the versions of the instances")
        self.browser.press("Changed: command")
        self.look("versions")

    def test_cron(self):
        for way, name in self.both_ways():
            path = self.apply(name, cron=NOT_DUE)
            self.act(way, path, "Start now")
            self.wait_running(name, [OLD])
            self.act(way, path, "Deschedule")
            self.assertNotIn(name, self.c.scheduler.get("/cron").decode())
            self.browser.wait_gone("Next runs")
        self.browser.confirm()  # the command has already done it
        self.browser.wait("Nothing changed")

    @extended
    def test_a_skipped_run_is_no_success(self):
        path = self.apply("skips", cron=NOT_DUE, overlap="skip")
        self.browser.open(path)
        self.browser.press("Start now")
        self.c.rpc("startCronJob", job=key("www/prod/skips"))
        self.browser.wait("This run is skipped, because another one is in progress.")
        self.assertFalse(self.browser.find("dialog .foot button:last-child").is_enabled())
        self.browser.wait("Start now: a run is in progress")

    def use_other_cluster(self, **options):
        self.c = self.enterContext(Cluster(simulate=True, master_flags=["--agent-hostname=node%d"], **options))
        self.addCleanup(setattr, self.browser, "base", self.browser.base)
        self.browser.base = f"http://127.0.0.1:{self.c.scheduler.http_port}"
        self.service("web")

    def test_drain(self):
        self.use_other_cluster()
        self.browser.open("/scheduler?view=agents", "0.03 of 4")
        for way, _ in self.both_ways():
            for button, mode in (("Drain", "DRAINING"), ("Put back", "NONE")):
                self.act(way, "/scheduler?view=agents", button)
                self.assertIn(mode, str(self.c.rpc("maintenanceStatus", hosts={"hostNames": ["node1"]})))

    def test_mass_failure(self):
        def waiting():
            return json.loads(self.c.scheduler.get("/massfailure"))["waitingTasks"]
        for way, _ in self.both_ways():
            self.use_other_cluster(agents=3, flags=["-mass_failure_max_tasks=1", "-mass_failure_max_agents=0",
                                                    "-mass_failure_tasks_per_min=0"])
            for i in range(3):
                self.c.master.post("/control/agents/lose", {"agent": f"S{i}", "how": "unreachable"})
            wait_until(waiting, 60, what="delayed replacements")
            self.act(way, "/scheduler", "Start them")
            wait_until(lambda: not waiting(), 60, what="no delayed replacement")

    @extended
    def test_failed_cron_run(self):
        path = self.apply("report", "echo no $((6 * 7)); exit 9", cron=NOT_DUE, time_zone="Asia/Tokyo")
        self.browser.open(path, "Asia/Tokyo")
        self.c.rpc("startCronJob", job=key("www/prod/report"))
        self.browser.wait("no 42")
        self.look("cron")
        for picture, page in (("role", "/scheduler/www"), ("jobs", "/scheduler?view=jobs"), ("cluster", "/scheduler")):
            self.browser.open(page, "attention")
            rows = "return [...document.querySelectorAll('.todo, .jobs')].map(e => e.innerText).join()"
            wait_until(lambda rows=rows: "status 9" in self.browser.js(rows), what=page)
            self.look(picture)

    def test_crashing_service(self):
        self.apply("crash", "echo out $((1 + 1)); echo err $((1 + 2)) >&2; exit 3")
        self.browser.open("/scheduler/www/prod/crash", "out 2\nerr 3")
        self.act("button", "/scheduler/www/prod/crash", "Restart the failing")
        wait_until(lambda: "Restarted by" in str(self.c.tasks(jobName="crash", statuses=["FAILED"])), 60)
        self.browser.open("/scheduler/www/prod/crash/0", "Restart delayed by")
        self.look("throttled")

    @extended
    def test_unhealthy_instance(self):
        sick = f"{self.c.dir}/sick"
        self.apply("sick", health={"command": f"test ! -e {sick}", "every": "1s", "failures": 100})
        self.browser.open("/scheduler/www/prod/sick", "Its instance runs")
        os.mkdir(sick)
        self.browser.wait("1 of 1 instance is failing")


if __name__ == "__main__":
    unittest.main()
