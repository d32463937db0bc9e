"""The web UI in Chromium: each page and each action, with a scheduler and agents that run real commands.

Screenshots go to the folder of the build; SCREENSHOTS=1 writes those of the documentation to docs/images, too.
"""
import json
import os
import shutil
import unittest
import urllib.parse

from browser import Browser, axe_source, violations
from cluster import wait_until
from scene import EVIL, LONG, Scene
from schedules import NOT_DUE
from tiers import in_ci

TIER = "full"

PICTURES = os.path.join(os.environ["BUILD"], "screenshots")
DOCS = "docs/images"
JOB = "/scheduler/ads/prod/bidder-frontend"
scene = browser = axe = None


def setUpModule():
    global scene, browser, axe
    scene = Scene()
    scene.__enter__()
    try:
        scene.fill()
        browser = Browser(scene.base)
        axe = axe_source()
    except BaseException:
        scene.close(failed=True)
        raise


def tearDownModule():
    browser.close()
    scene.close()


class Case(unittest.TestCase):
    def setUp(self):
        browser.driver.get("about:blank")  # the last page may ask for a task that has ended with its test
        browser.errors()

    def tearDown(self):
        self.assertEqual([], browser.errors())

    def shoot(self, name):
        path = os.path.join(PICTURES, f"{name}.png")
        browser.screenshot(path)
        if os.environ.get("SCREENSHOTS") and os.path.exists(f"{DOCS}/{name}.png"):
            shutil.copy(path, DOCS)
        self.assertLess(os.path.getsize(path), 400000)

    def confirm(self, button, typed=None):
        """Presses the button of the open dialog that acts, after typing what it asks for."""
        if typed:
            browser.type("dialog[open] input[data-first]", typed)
        browser.press(button)
        wait_until(lambda: not browser.js("return document.querySelector('dialog[open]')"), what=f"{button} has worked")


class Pages(Case):
    """Each page answers its reader's question, at all widths, in light and dark."""

    def check(self, path, text, name=None):
        """Every page fits at every width; those with a screenshot are examined in the dark, too."""
        browser.open(path, text)
        if name:
            self.shoot(name)
        elif os.environ.get("SCREENSHOTS"):
            browser.screenshot(os.path.join(PICTURES, urllib.parse.quote_plus(path) + ".png"))
        with self.subTest(path=path):
            self.assertFalse(browser.too_wide())
            self.assertEqual([], violations(browser, axe))
            if name:
                browser.dark(True)
                self.assertEqual([], violations(browser, axe, ["color-contrast"]))
                if os.environ.get("SCREENSHOTS"):
                    self.shoot(f"{name}-dark")
            browser.dark(False)
            browser.size(400)
            self.assertFalse(browser.too_wide())
            self.assertEqual([], violations(browser, axe))
        browser.size(1440)

    def test_cluster(self):
        self.check("/scheduler", "3 instances keep failing", "ui-cluster")

    def test_role(self):
        self.check("/scheduler/ads", "37 of 40", "ui-role")
        browser.wait("of the CPU quota is requested")
        self.check("/scheduler/ads/prod", "click-log")

    @in_ci
    def test_job(self):
        self.check(JOB, "allocation of 268435456 bytes failed", "ui-job")

    def test_waiting_job(self):
        self.check("/scheduler/search/prod/index-builder", "not enough CPUs on one agent")

    def test_instance(self):
        scene.crash_after(7, 15)
        with scene.without_crash(7):  # the usage of a task that has just ended is a 404
            self.check(JOB + "/7", "has failed", "ui-instance")
            browser.driver.get("about:blank")

    def test_update(self):
        update = scene.roll()
        path = f"/scheduler/search/prod/query-router/update/{update}"
        browser.open(path, "8 of 40 instances are updated")
        self.check(path, "Update to version 8.4", "ui-update")

    def test_lists(self):
        self.check("/updates", "payments/prod/ledger")
        self.check("/scheduler?view=jobs", "yearly-rollup")
        self.check("/scheduler?view=agents", "a1.example.com")
        self.check("/scheduler?view=agents&host=a1.example.com", "are reserved")

    def test_statistics(self):
        query = urllib.parse.quote("1 + 1 * 50 + task_store_LOST\ntask_store_RUNNING")
        self.check(f"/graphview?query={query}", "Draw", "ui-statistics")
        self.assertIn("Memory of the scheduler", browser.text())
        self.assertNotIn("black_hole_rests", browser.text())
        browser.wait("100")  # from left to right, as in the original
        browser.type("textarea.expressions", "no_such_thing")
        browser.press("Draw")
        browser.wait("There is no metric no_such_thing")

    def test_submit(self):
        browser.open("/scheduler?view=submit&job=ads/prod/click-log", "Nothing differs")
        job = browser.js("return document.querySelector('textarea').value")
        browser.type("textarea", job.replace('"instances": 12', '"instances": 14').replace("300 MB", "400 MB").replace("sleep 60", "sleep 30"))
        browser.wait("has capacity for 14 instances")
        self.shoot("ui-submit")
        self.check("/scheduler?view=submit", "has capacity for")

    def test_unknown_things(self):
        self.check("/scheduler/nobody", "This role has no jobs")
        self.check("/scheduler/a/b/c", "There is no such job")
        self.check("/scheduler/a/b/c/1", "It has never run")
        self.check("/scheduler/a/b/c/update/d", "There is no such update")
        self.check("/scheduler/a/b/c/d/e/f", "There is no such page")

    def test_find(self):
        browser.open("/scheduler", "need attention")
        browser.js("document.activeElement.blur()")
        browser.find("body").send_keys("/")
        self.assertEqual("Find a job, host or task", browser.js("return document.activeElement.getAttribute('aria-label')"))
        browser.driver.switch_to.active_element.send_keys("bidder\n")
        browser.wait("Find “bidder”")
        browser.press("bidder-frontend")
        browser.wait("instances need attention")


class Strings(Case):
    """Names that users choose are text, however they look."""

    @in_ci
    def test_html(self):
        scene.create("ads/devel/markup", 1, f"printf '%s %s' campaign '{EVIL}'; sleep 1000", metadata=[{"key": "note", "value": EVIL}],
                     taskLinks={"evil": "javascript:alert(3)"})
        browser.open("/scheduler/ads/devel/markup", "Its instance runs")
        browser.wait(EVIL)
        self.assertEqual(0, browser.js("return document.querySelectorAll('#root script, #root img, a[href^=javascript]').length"))
        browser.press("0")
        browser.wait("campaign <script>alert(1)</script>")

    def test_long(self):
        browser.open(f"/scheduler/batch/staging/{LONG}", LONG)
        for width in (1440, 1100, 800, 400, 320):
            browser.size(width)
            self.assertFalse(browser.too_wide(), width)
        browser.size(1440)


class Output(Case):
    def test_processes(self):
        """Thermos keeps the output of each process in a folder of its own, and that of each run below it."""
        scene.create("ads/devel/thermos", 1, """mkdir sandbox; cd sandbox
            mkdir -p .logs/logger/0 .logs/server/0 .logs/server/1; touch .logs/logger/0/stdout
            echo the first run > .logs/server/0/stdout; echo the second run > .logs/server/1/stdout; sleep 1000""")
        browser.open("/scheduler/ads/devel/thermos", "Its instance runs")
        task = scene.tasks(role="ads", jobName="thermos")[0]["assignedTask"]["taskId"]
        url = f"/api/v1/output?task={task}&file=sandbox/.logs/server/1/stdout"
        wait_until(lambda: scene.scheduler.request("GET", url)[0] == 200, what="the output is there")
        browser.press("0")
        browser.wait("It has printed nothing yet")
        browser.find("select[aria-label=Process]").send_keys("server")
        browser.wait("the second run")


class UserActions(Case):
    def running(self, job):
        return len(scene.tasks(role="ads", jobName=job, statuses=["RUNNING"]))

    def test_job(self):
        """Adding, restarting and killing instances; the page follows by itself."""
        scene.create("ads/devel/toy", 3)
        browser.open("/scheduler/ads/devel/toy", "All 3 instances run")
        browser.press("Scale…")
        browser.type("dialog[open] input", "5")
        self.confirm("Scale to 5 instances")
        browser.wait("All 5 instances run")
        before = {t["assignedTask"]["taskId"] for t in scene.tasks(role="ads", jobName="toy", statuses=["RUNNING"])}
        browser.press("Restart…")
        browser.type("dialog[open] input", "1-2")
        browser.type("dialog[open] input[name=batch]", "2")
        self.confirm("Restart 2 instances")
        wait_until(lambda: self.running("toy") == 5 and len(before & {t["assignedTask"]["taskId"] for t in scene.tasks(
            role="ads", jobName="toy", statuses=["RUNNING"])}) == 3, 30, what="two have restarted")
        browser.press("Kill…")
        browser.type("dialog[open] input", "4")
        self.confirm("Kill 1 instance")
        browser.wait("All 4 instances run")
        browser.press("Kill…")
        self.shoot("ui-confirm")
        self.confirm("Kill 4 instances", typed="toy")
        browser.wait("No instance runs")
        self.assertEqual(0, self.running("toy"))

    def test_refusal(self):
        """What the scheduler would refuse is said in the dialog, whose button then does not work."""
        scene.create("ads/devel/huge", 1)
        browser.open("/scheduler/ads/devel/huge", "Its instance runs")
        browser.press("Scale…")
        browser.type("dialog[open] input", "999999")
        wait_until(lambda: "Instance count must be between" in browser.find("dialog[open]").text, what="the refusal")
        button = browser.find("dialog[open] .foot button:last-child")
        self.assertEqual(("Scale to 999,999 instances", False), (button.text, button.is_enabled()))
        browser.press("Cancel")
        browser.open("/scheduler/ads/devel/huge", "Its instance runs")  # ends a dry run that is under way
        self.assertRegex(" ".join(browser.errors()), r"scaleJob\?dryRun .* 400")  # the browser itself notes it

    def test_update(self):
        path = f"/scheduler/payments/prod/ledger/update/{scene.paused}"
        browser.open(path, "It is paused")
        browser.press("Resume")
        browser.wait("4 of 10 instances are updated")
        browser.press("Roll back…")
        self.confirm("Roll back 4 instances")
        browser.wait("It was rolled back", 60)

    def test_abort(self):
        update = scene.update("ads/prod/click-log", 12, ram=310, tier="preferred", settings={"minWaitInInstanceRunningMs": 60000})
        browser.open(f"/scheduler/ads/prod/click-log/update/{update}", "of 12 instances are updated")
        browser.press("Pause")
        browser.wait("It is paused")
        browser.press("Abort…")
        self.confirm("Abort the update")
        browser.wait("been aborted")

    def test_cron(self):
        browser.open("/scheduler/ads/prod/yearly-rollup", "It runs next at")
        browser.press("Start now…")
        self.confirm("Start it now")
        browser.wait("All 2 instances run")
        browser.press("Deschedule…")
        self.confirm("Take it off the schedule", typed="yearly-rollup")
        wait_until(lambda: "yearly-rollup" not in scene.scheduler.get("/cron").decode(), what="it is off the schedule")

    def test_maintenance(self):
        browser.open("/scheduler?view=agents&host=b9.example.com", "are reserved")
        browser.press("Drain…")
        self.confirm("Drain")
        browser.wait("It is drain")
        scene.ok("drainHosts", hosts={"hostNames": ["b9.example.com"]})  # the button waits for SLAs
        browser.wait("It is drained", 60)
        browser.press("Put back…")
        self.confirm("Put it back")
        browser.wait("are reserved")

    @in_ci
    def test_submit(self):
        """A new job, and then a change of it."""
        browser.open("/scheduler?view=submit", "Nothing has been changed yet")
        browser.type("textarea", '{"job": "ads/devel/fresh", "command": "sleep 1000", "instance')
        browser.wait("line 1, column")
        browser.type("textarea", '{"job": "ads/devel/fresh", "command": "sleep 1000", "instances": 2}')
        browser.press("Run 2 instances")
        browser.wait("All 2 instances run")
        browser.press("Change…")
        browser.wait("Nothing differs")
        browser.type("textarea", '{"job": "ads/devel/fresh", "command": "sleep 2000", "instances": 3, "update": {"batch": 3, "watch": "0s"}}')
        browser.wait("sleep 2000")
        browser.press("Update 3 instances")
        browser.wait("It is done", 60)
        self.assertEqual([], [e for e in browser.errors() if "planJob" not in e or "status of 400" not in e])

    @in_ci
    def test_a_long_draft_comes_back(self):
        """A browser stops navigating if each key changes its history."""
        text = json.dumps({"job": "ads/devel/draft", "command": "echo " + "x" * 220})
        browser.open("/scheduler?view=submit", "Nothing has been changed yet")
        browser.type("textarea", text)
        browser.driver.execute_script("document.querySelector('a[href=\"/updates\"]').click()")
        wait_until(lambda: browser.driver.current_url.endswith("/updates"), what="the link is followed")
        browser.driver.back()
        browser.wait("Run 1 instance")
        self.assertEqual(browser.driver.execute_script("return document.querySelector('textarea').value"), text)

    def test_submit_keeps_another_deploy(self):
        job = {"job": "ads/devel/shared", "command": "echo v1", "cron": NOT_DUE}
        scene.scheduler.rpc("applyJob", **job)
        browser.open("/scheduler?view=submit&job=ads/devel/shared", "Nothing differs")
        browser.type("textarea", json.dumps(job | {"instances": 2}))
        browser.wait("will run on the schedule")
        scene.scheduler.rpc("applyJob", **job | {"command": "echo v2"})
        browser.press("Change the cron job")
        browser.wait("The job has changed since you opened this form")
        browser.screenshot(os.path.join(PICTURES, "ui-submit-conflict.png"))
        browser.press("Load the current job")
        browser.wait("Nothing differs")
        self.assertIn("echo v2", browser.js("return document.querySelector('textarea').value"))
        self.assertEqual([], [e for e in browser.errors() if "status of 4" not in e])


class WithoutScheduler(Case):
    def test_restart(self):
        """Without its scheduler a page keeps what it shows, and says how old that is."""
        browser.open("/scheduler/maps/prod/tile-cache", "3 are running")
        scene.scheduler.kill9()
        browser.wait("Reconnecting, as of")
        self.assertIn("3 are running", browser.text())
        scene.scheduler.start()
        browser.wait_gone("Reconnecting")
        browser.errors()  # the browser itself notes each failed connection

    def test_tabs(self):
        """Ten tabs are open at once: each shows its page, and hears of a change."""
        first = browser.driver.current_window_handle
        scene.create("ads/devel/tabs", 1)
        for _ in range(9):
            browser.driver.switch_to.new_window("tab")
            browser.open("/scheduler/ads/devel/tabs", "Its instance runs")
        scene.ok("killTasks", job={"role": "ads", "environment": "devel", "name": "tabs"})
        for handle in browser.driver.window_handles:
            browser.driver.switch_to.window(handle)
            if handle != first:
                browser.wait("No instance runs")
                browser.driver.close()
        browser.driver.switch_to.window(first)


if __name__ == "__main__":
    unittest.main()
