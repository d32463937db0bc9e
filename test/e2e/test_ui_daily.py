"""Everyday tasks in the web UI, on agents that run real commands."""
import glob
import json
import os
import pathlib
import re
import unittest

from browser import Browser, axe_source, violations
from cluster import Cluster, free_port, wait_until
from scene import key
from tiers import extended, in_ci

TIER = "full"

SLEEP = "exec sleep 999"
QUICK = {"watch": "0s", "batch": 9}
CONFIG = "".join(f"setting_{i} = {i}\n" for i in range(30))
INTERNALS = r"UNSECURE|undefined|NaN|\[object|healthCheck|_ms\b| ms \d|size.mb|2147483647"


class DailyTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(
            agents=2, flags=["-mesos_role=aurora", f"-dns_port={free_port()}"],
            master_flags=["--agent-hostname=node%d", "--allocation-interval=100ms"]))
        cls.b = Browser(f"http://127.0.0.1:{cls.c.scheduler.http_port}")
        cls.addClassCleanup(cls.b.close)
        cls.axe = axe_source()

    def deploy(self, name, **fields):
        job = {"job": f"www/prod/{name}", "command": SLEEP, "cpus": 0.01, "ram": 64, "disk": 8, "update": QUICK}
        response = self.c.rpc("applyJob", **job | fields)
        self.assertEqual(response["responseCode"], "OK", response)
        return f"/scheduler/www/prod/{name}"

    def status(self, name):
        return self.c.rpc("getJobStatus", job=key(f"www/prod/{name}"))["result"]["jobStatusResult"]

    def wait_status(self, name, **wanted):
        def matches():
            status = self.status(name)
            return all(status.get(field) == value for field, value in wanted.items()) and status
        return wait_until(matches, 60, pause=0.2, what=f"{name} has {wanted}")

    def serve(self, name, **fields):
        path = self.deploy(name, **fields)
        self.wait_status(name, reasonCode="AVAILABLE", updateId=None)
        return path

    def task_ids(self, name):
        return [i["taskId"] for i in self.status(name)["instances"]]

    def disabled(self):
        return self.b.js("return [...document.querySelectorAll('main button:disabled')].map(e => e.innerText)")

    def editor(self):
        return self.b.find("textarea").get_attribute("value")

    def paste(self, text):
        self.b.js("const e = document.querySelector('textarea'); e.focus(); e.select();"
                  "document.execCommand('insertText', false, arguments[0])", text)

    def look(self, picture):
        self.assertNotRegex(self.b.text(), INTERNALS)
        self.assertEqual([], violations(self.b, self.axe))
        for width in (400, 1440):
            self.b.size(width)
            self.assertFalse(self.b.too_wide(), picture)
            if os.environ.get("SCREENSHOTS"):
                self.b.screenshot(f"{self.c.build}/screenshots/daily-{picture}-{width}.png")
        if os.environ.get("SCREENSHOTS"):
            self.b.dark(True)
            self.b.screenshot(f"{self.c.build}/screenshots/daily-{picture}-dark.png")
            self.b.dark(False)

    def test_the_root_leads_to_the_ui_and_keeps_its_links(self):
        status, headers, body = self.c.scheduler.request("GET", "/")
        self.assertEqual((status, headers["Content-Type"]), (200, "text/html"))
        self.assertIn(b'<a href="/vars">', body)
        self.b.open("/")
        self.b.press("All pages and endpoints")
        self.b.wait("metrics as JSON")
        self.assertEqual(self.b.driver.current_url, f"{self.b.base}/index.html")

    def test_a_rolling_restart_ends_at_the_first_failure(self):
        broken = f"{self.c.dir}/broken"
        self.b.open(self.serve("fragile", instances=3, command=f"test -e {broken} && exit 3; {SLEEP}"))
        before = self.task_ids("fragile")
        os.mkdir(broken)
        self.b.press("Restart")
        self.b.type("dialog input[name=watch]", "600")
        self.b.wait("continues if you close this page")
        self.look("restart")
        self.b.press("Restart 3 instances")
        self.b.wait("Instance 0 did not stay up", 60)
        self.b.wait("Not restarted: 1-2")
        self.look("restart-failed")
        self.assertEqual(self.task_ids("fragile")[1:], before[1:])
        self.c.rpc("stopJob", job=key("www/prod/fragile"))

    def test_a_drain_names_its_obstacle_and_can_go_ahead(self):
        self.serve("tied", where={"host": "node1"}, max_unavailable=1)
        self.addCleanup(self.c.rpc, "stopJob", job=key("www/prod/tied"))
        self.serve("stored", where={"host": "node1"}, data={"size": 8})
        self.addCleanup(self.c.rpc, "stopJob", job=key("www/prod/stored"))
        self.b.open("/scheduler?view=agents&host=node1")
        self.b.press("Drain")
        self.b.wait("stays pending until the maintenance ends")
        self.b.wait("www/prod/tied/0 cannot move from node1")
        self.b.find("dialog input[type=checkbox]").click()
        self.b.wait("agent drain --yes --even-if-blocked")
        self.look("drain-blocked")

    def test_a_rolling_restart_continues_when_the_page_is_closed(self):
        gate = f"{self.c.dir}/gate"
        os.mkdir(gate)
        check = f"test -e passed || (test -e {gate} && touch passed)"
        health = {"command": check, "every": "100ms", "delay": "0s", "grace": "10m"}
        self.b.open(self.serve("unattended", instances=2, health=health))
        before = self.task_ids("unattended")
        os.rmdir(gate)
        self.b.press("Restart")
        self.b.press("Restart 2 instances")
        self.b.wait("0 of 2 instances restarted")
        self.b.driver.get("about:blank")
        os.mkdir(gate)
        wait_until(lambda: self.status("unattended")["restarts"][0]["state"] == "COMPLETED", 60)
        self.assertFalse(set(before) & set(self.task_ids("unattended")))

    @extended
    def test_a_rolling_restart_can_be_cancelled(self):
        self.b.open(self.serve("steady", instances=2, update={"watch": "10m"}))
        before = self.task_ids("steady")
        self.b.press("Restart")
        self.b.press("Restart 2 instances")
        wait_until(lambda: before[0] not in self.task_ids("steady"), 60)
        self.b.open("/scheduler/www/prod/steady", "Instance 0 must stay healthy for 600 s")
        self.look("restarting")
        self.b.press("Restart no more")
        self.b.wait("The rolling restart has ended early")
        self.wait_status("steady", available=2)
        self.assertEqual(self.task_ids("steady")[1], before[1])

    def test_change_keeps_the_canary_which_then_disables_actions(self):
        self.b.open(self.serve("canary", instances=3, update={"canary": 1, "watch": "0s"}))
        self.b.press("Change")
        self.assertEqual(json.loads(self.editor())["update"], {"canary": 1, "watch": "0s"})
        self.paste(self.editor().replace("64 MB", "96 MB"))
        self.b.wait("Pauses after 1 instance")
        self.b.press("Update 3 instances")
        self.b.wait("Check the canaries", 60)
        update = self.b.driver.current_url.removeprefix(self.b.base)

        self.b.open("/scheduler/www/prod/canary", "Revert: promote or roll back the update first")
        self.b.wait("Scale, Restart, Kill, Stop and Change: promote or roll back the update first")
        self.assertEqual(self.disabled(), ["Scale…", "Restart…", "Kill…", "Stop…", "Change…", "Revert to 1…"])
        wait_until(lambda: re.findall(r"MB of (\d+) MB", self.b.text()) == ["96", "64", "64"], 60, what="requests")
        self.look("updating")
        self.b.open("/scheduler/www/prod/canary/2", "Restart and Kill: promote")
        self.assertIn("← 1", self.b.text())
        self.assertNotIn("→", self.b.text())

        self.b.open(update)
        self.b.press("Abort")
        self.b.press("Abort the update")
        self.b.wait("not reached 2")
        self.assertNotIn("From the web page", self.b.find(".answer").text)
        self.look("aborted")
        self.b.open("/scheduler/www/prod/canary", "Scale: the instances have several versions")
        self.assertEqual(self.disabled(), ["Scale…"])

    def test_revert_shows_the_changed_lines_and_notices_a_newer_deploy(self):
        self.serve("conf", files={"app.conf": {"text": CONFIG}})
        changed = CONFIG.replace("= 3\n", "= three\n").replace("setting_20 = 20\n", "")
        self.b.open(self.serve("conf", files={"app.conf": {"text": changed}}))
        self.b.press("Revert to 1")
        self.b.wait("This restarts 1 instance")
        marked = "return [...document.querySelectorAll('dialog ' + arguments[0])].map(e => e.innerText)"
        self.assertEqual(self.b.js(marked, "del"), ["setting_3 = three"])
        self.assertEqual(self.b.js(marked, "ins"), ["setting_3 = 3", "setting_20 = 20"])
        self.look("revert")

        self.serve("conf", env={"NEWER": "1"})
        self.b.press("Revert to version 1")
        self.b.find("dialog [role=alert]")
        wait_until(lambda: "env.NEWER" in self.b.find("dialog").text, what="the new diff")
        self.assertEqual(self.status("conf")["version"], 3)

        self.b.open(self.serve("conf", env={f"POSTGRES_PASSWORD{i}": "x" for i in range(6)}), "Version 4")
        self.b.js("document.querySelector('.versions details').open = true")
        self.look("versions")
        self.assertEqual(self.b.js("const line = document.createRange();"
                                   "line.selectNodeContents(document.querySelector('.versions td'));"
                                   "return new Set([...line.getClientRects()].map(r => r.top)).size"), 1)
        self.assertEqual(self.b.js("const summary = document.querySelector('.versions summary');"
                                   "const text = document.createRange(); text.selectNodeContents(summary);"
                                   "return text.getBoundingClientRect().left > summary.getBoundingClientRect().left"),
                         True)

    def test_the_output_of_all_tasks(self):
        old = "echo $(date -ud '-3 hours' +%FT%TZ) old-$((1))"
        self.serve("chatty", command=f"{old}; echo $(date -u +%FT%TZ) '<b>Error' $((2)); seq 40000; {SLEEP}")
        self.b.open("/scheduler/www/prod/chatty", "0 v1: 40000")
        self.b.wait("Only the end of 1 file was read")
        path = self.serve("chatty", instances=2, command=f"echo new-$((3)); {SLEEP}")
        self.b.wait("1 v2: new-3")

        self.b.type(".job-output input", "error 2")
        self.b.wait("Z <b>Error 2")
        self.assertRegex(self.b.find(".job-output .log").text, r"^0 v1: \S+ <b>Error 2$")
        self.b.type(".job-output input", "old-")
        self.b.press("1 h")
        self.b.wait("old-1")  # the date in a line is only text
        self.b.press("Between")
        self.b.wait("old-1")
        self.look("output")
        self.b.find("input[aria-label=Until]").send_keys("01012020\t0100A")
        self.b.wait("No line matches in this time")

        self.b.open(f"{path}/0", "1\t Stopped by an update")
        self.look("runs")
        self.c.rpc("pruneTasks", query={"jobName": "chatty"})
        self.b.open(path, "may be missing")

    def test_graphs_of_usage_go_on_after_an_error(self):
        def points():
            return self.b.js("return [...document.querySelectorAll('.chart polyline')].map(e => e.points.length)")

        def block(*urls):
            self.b.driver.execute_cdp_cmd("Network.enable", {})
            self.b.driver.execute_cdp_cmd("Network.setBlockedURLs", {"urls": urls})

        command = "exec /usr/bin/python3 -c 'import time; held = b\"x\" * (100 << 20); time.sleep(999)'"
        self.b.open(self.serve("hungry", ram=256, command=command) + "/0", "of the task and its executor")
        wait_until(lambda: re.match(r"Up to 1\d\d", self.b.find(".chart").get_attribute("aria-label")), 60, pause=0.5)
        self.addCleanup(block)
        block("*/api/v1/usage*")
        self.b.wait("Not current: The scheduler does not respond")
        before = sum(points())
        block()
        self.b.wait_gone("Not current")
        wait_until(lambda: sum(points()) > before, 60, pause=0.5)
        self.look("usage")

    def test_a_lost_run_is_no_failure_and_a_bad_version_is_marked(self):
        self.deploy("past", cpus=500)
        path = self.serve("past", command=f"seq 99; {SLEEP}")
        self.b.open(path, "never available")
        self.b.wait("Stop…")
        self.assertEqual(self.b.js("return [...document.querySelectorAll('.warn')].map(e => e.innerText)"), ["Kill…"])
        self.look("never-available")

        self.c.rpc("forceTaskState", taskId=self.task_ids("past")[0], status="LOST")
        self.wait_status("past", reasonCode="AVAILABLE")
        self.b.open(f"{path}/0", "98\n99")
        self.assertIn("0 failures", self.b.find(".strip").get_attribute("aria-label"))
        self.assertGreater(self.b.find(".instance-log .log").size["height"], 500)
        self.look("lost")

    def test_a_service_that_is_down_comes_first(self):
        self.deploy("batch", service=False, command="exit 1")
        self.deploy("cache", job="www/devel/cache", cpus=500)
        self.deploy("store", cpus=500)
        self.serve("fine")
        self.b.open("/scheduler", "2 services are down")
        self.b.wait("The last run failed")
        rows = self.b.js("return [...document.querySelectorAll('.todo li')]"
                         ".map(li => [li.querySelector('.who').innerText, li.className])")
        self.assertEqual(rows[:2], [["www/prod/store", "down"], ["www/devel/cache", "down"]])
        self.assertIn(["www/prod/batch", ""], rows)
        self.assertFalse(self.b.js("return [...document.querySelectorAll('.todo p')]"
                                   ".some(p => p.scrollWidth > p.clientWidth)"))
        self.b.wait("fine")
        self.look("down")
        self.b.open("/scheduler/www/devel", "1 of 1 job needs attention")

    @in_ci
    def test_a_job_with_sidecars_files_and_data(self):
        path = self.serve(
            "app", instances=2,
            command=f"printf 'a&b' > 'shared/r é#1.txt'; printf 'from main'; echo warned $((6 * 7)) >&2; {SLEEP}",
            ports={"http": {}, "dns": {"protocol": "udp"}},
            files={"app.conf": {"text": "port = %port:http%\n", "template": True}},
            limits={"cpus": 2, "ram": "512 MB"}, data={"size": "16 MB"}, shutdown_delay="2s", metadata={"team": "a"},
            health={"command": "true", "every": "1s", "failures": "unlimited"},
            sidecars={"shipper": {"command": f"echo from the $((1 + 1))nd; touch own; {SLEEP}",
                                  "cpus": 0.02, "ram": "32 MB"}})
        self.b.open(path, "2 data volumes")
        for row in ("sidecars.shipper.ram\t\n32 MB", "limits.ram\t\n512 MB", "data.size\t\n16 MB", "\nram\t\n64 MB",
                    "ports.dns.protocol\t\nudp", "files.app.conf", "shutdown_delay\t\n2s", "failures\t\nunlimited",
                    "0 v1: from main", "1 v1: warned 42", "need -offsite_file", "no backup"):
            self.b.wait(row)
        usage = "return document.querySelector('table[aria-label=\"Resource use\"]')?.innerText ?? ''"
        measured = r"\d of 0\.04\s+limit per process\s+[\d.]+ MB of 128 MB\s+limit 576 MB"
        wait_until(lambda: len(re.findall(measured, self.b.js(usage))) == 2, 60, pause=0.2, what="the use of both")
        self.assertRegex(self.b.find("table[aria-label=Processes]").text,
                         r"Main process 0.01 limit 2 64 MB limit 512 MB\sSidecar shipper 0.02 32 MB limit 32 MB")
        first = self.status("app")["instances"][0]
        self.b.wait("app.prod.www.aurora")
        self.b.wait(f"{first['host']}:{first['ports']['http']}")
        self.b.press("Table")
        self.b.wait("shipper running")
        self.look("job")
        self.b.press("Change")
        self.b.wait("The job already matches this file")

        self.b.open(f"{path}/0", "from main\nwarned 42")
        self.b.press("stdout")
        self.b.wait_gone("warned 42")
        self.b.find("select[aria-label=Process]").send_keys("Sidecar")
        self.b.wait("from the 2nd")
        self.b.press("Files")
        self.b.wait("app.conf")
        self.look("instance")
        self.b.press("shared")
        self.b.driver.execute_cdp_cmd("Browser.setDownloadBehavior",
                                      {"behavior": "allow", "downloadPath": f"{self.c.dir}/got"})
        self.b.press("r é#1.txt")
        got = wait_until(lambda: glob.glob(f"{self.c.dir}/got/*.txt"), what="the download")
        self.assertEqual(pathlib.Path(got[0]).read_text(), "a&b")
        self.b.find("select[aria-label=Sandbox]").send_keys("Sidecar")
        wait_until(lambda: re.search(r"^own\s.*0 B", self.b.text(), re.M), what="the sidecar's file")

        host = self.status("app")["instances"][0]["host"]
        self.b.open(f"/scheduler?view=agents&host={host}")
        self.b.press("Drain")
        self.b.wait("cannot move")
        self.b.wait("www/prod/app/0")
        self.assertEqual(self.b.find(".crumb").text, "test")
        self.look("drain")
        self.b.open("/scheduler/www", "No quota is set")
        self.assertRegex(self.b.text(), r"CPUs\s+0\.\d+ requested")
        self.look("role")

    def test_the_output_of_a_failed_task_opens_where_the_reason_is(self):
        self.deploy("noisy", service=False, command="echo cause $((6 * 7)) >&2; exit 1")
        self.deploy("helper", service=False,
                    sidecars={"side": {"command": "echo side $((6 * 7)); exit 2", "cpus": 0.01}})
        self.wait_status("noisy", state="FAILED")
        self.b.open("/scheduler/www/prod/noisy/0", "cause 42")
        self.b.press("Executor")
        self.b.press("Open wide")
        self.assertEqual(self.b.find(".drawer [aria-pressed=true]").text, "Executor")
        self.wait_status("helper", state="FAILED")
        self.b.open("/scheduler/www/prod/helper/0", "side 42")
        self.b.open("/scheduler/www/prod/helper", "side 42")

    def test_a_run_that_will_fail_needs_attention(self):
        path = self.deploy("half", service=False, instances=2, retries=1,
                           command=f'[ $AURORA_INSTANCE = 0 ] && {SLEEP}; exit 1')
        self.addCleanup(self.c.rpc, "stopJob", job=key("www/prod/half"))
        self.wait_status("half", state="FAILING", reasonCode="CRASHED")
        for page in ("/scheduler", "/scheduler/www", path):
            self.b.open(page, "The run will fail, because instance 1 has no retry left")

        self.b.open(f"{path}/1", "Earlier runs")
        self.look("runs")
        self.b.size(400)
        self.addCleanup(self.b.size, 1440)
        edges = self.b.js("return [...document.querySelectorAll('.runs button')]"
                          ".map(e => e.closest('tr').getBoundingClientRect().right - e.getBoundingClientRect().right)")
        self.assertEqual(edges, [12])  # the padding of a row

    def test_an_image_with_arguments_survives_a_change(self):
        fields = {"image": "nginx:1.27", "args": ["-g", "daemon off;"], "entrypoint": ["nginx"], "cpus": 500,
                  "ports": {"http": {"host": 8080, "container": 80}},
                  "service": False, "retries": 2, "retry_delay": "90s"}
        self.b.open(self.deploy("image", command=None, update=None, **fields), "ports.http.container\t\n80")
        for row in ('args\t\n["-g", "daemon off;"]', 'entrypoint\t\n["nginx"]', "retry_delay\t\n90s",
                    "Restart: no instance has started"):
            self.b.wait(row)
        self.b.press("Change")
        self.b.wait("The job already matches this file")
        file = json.loads(self.editor())
        self.assertEqual(file, file | fields)
        self.c.rpc("stopJob", job=key("www/prod/image"))

    def test_extra_instances_are_apart_and_surge_survives_a_change(self):
        update = {"surge": 1, "watch": "600s"}
        self.b.open(self.serve("surge", instances=2, update=update))
        self.b.press("Change")
        self.assertEqual(json.loads(self.editor())["update"], update)
        self.paste(self.editor().replace("999", "998"))
        self.b.wait("Starts 1 extra instance first")
        self.assertNotIn("to keep it", self.b.text())
        self.b.press("Update 2 instances")
        self.b.wait("up to 1 extra instance")
        self.b.wait("Extra, while instances are replaced")
        self.b.wait("0%, 1 changing now")
        self.assertEqual(self.b.js("return document.querySelectorAll('.prog rect').length"), 0)
        self.b.wait("Checking availability before continuing")
        self.assertNotIn("SLA", self.b.find(".feed").text)
        self.look("surge-update")
        self.b.open("/scheduler/www/prod/surge", "Extra, while instances are replaced")
        self.b.wait("All 2 instances run")
        self.b.wait("Update in progress")

        def elapsed():
            return re.search(r"Update in progress\s+(.+)", self.b.text())[1]
        before = elapsed()
        wait_until(lambda: elapsed() != before, what="the time of the update advances")
        self.look("surge")

    def test_one_instance_per_agent(self):
        self.b.open(self.serve("each", instances="per agent"), "Scale: the job has one instance per agent")
        self.b.wait("one per agent")
        self.b.press("Change")
        self.b.wait("The job already matches this file")
        self.assertEqual(json.loads(self.editor())["instances"], "per agent")
        self.b.open("/scheduler/www/prod/each/0", "Kill: the job has one instance per agent")

    def test_events_overtake_a_response(self):
        path = self.serve("overtaken", instances=2)
        self.b.open("/scheduler?view=jobs", "overtaken")
        self.b.js("""const real = fetch, released = new Promise((resolve) => (window.release = resolve));
                     window.fetch = async (url, options) => {
                         const response = await real(url, options);
                         if (url.includes("getTasks")) await (window.held = released);
                         return response;
                     };""")
        self.b.js(f"document.querySelector('a[href=\"{path}\"]').click()")
        wait_until(lambda: self.b.js("return !!window.held"), what="the page has asked for the tasks")
        self.serve("overtaken", instances=3)
        self.b.js("release()")
        self.b.wait("All 3 instances run")

    def test_submit_reads_yaml(self):
        self.b.open("/scheduler?view=submit", "JSON or YAML")
        self.paste("job: www/prod/yaml\ncpus: 0.01\ncommand: |\n  echo one\n  exec sleep 999\ninstances: many\n")
        self.b.wait("line 6")
        self.paste(self.editor().replace("many", "2"))
        self.b.wait("This starts 2 instances")
        self.look("yaml")
        self.b.press("Run 2 instances")
        self.b.wait("All 2 instances run", 60)


if __name__ == "__main__":
    unittest.main()
