"""The figures and states on the pages are the scheduler's, and stay so while a page is open."""
import re
import signal
import time
import unittest

from cluster import wait_until
from scene import key
from schedules import NOT_DUE
from secured import DEADLINE_S, USERS, succeed, write
from test_ui_applications import FILE, PAGE, Case
from test_ui_plans import SECRETS, WEB, JobCase
from tiers import in_ci

TIER = "full"

# A short line, and then one that is longer than any piece that a page reads.
LONG_CRASH = "echo FATAL: no database >&2; printf 'x%0300000d\\n' 0; exit 3"


class JobFiguresTest(JobCase):
    flags = ("-initial_flapping_task_delay=1secs", "-max_flapping_task_delay=1secs")

    @in_ci
    def test_a_failed_update_is_one_click_away(self) -> None:
        self.apply()
        self.wait_instances([0])
        self.apply(command=LONG_CRASH, update={"watch": "5s"})
        self.wait_settled()
        self.b.open("/scheduler", "Update failed")
        self.b.press("See why")
        self.b.wait_all("The last update was rolled back", "status 3", "FATAL: no database", "00000")

        self.b.press("See the update")
        self.b.wait_all("Instance 0 has failed", "status 3", "FATAL: no database")
        self.b.find("main a[href*='/task/']:not(.note a)")
        self.assertEqual(self.b.js("return document.querySelectorAll('main a[href$=\"/web/0\"]').length"), 0)
        self.b.open("/scheduler/www", "1 of 1 job needs attention")

    def test_uptime_counts_available_time(self) -> None:
        self.apply(ports=["http"], health={"path": "/", "every": "1s", "grace": "1s", "failures": "unlimited"})
        self.apply("good")
        for name, figure in ("web", r"\s0% up"), ("good", r"\s[5-9]\d(\.\d)?% up"):
            self.b.open(f"/scheduler/www/prod/{name}")
            wait_until(lambda figure=figure: re.search(figure, self.b.text()), DEADLINE_S, pause=0.2, what=figure)

    def test_removed_instances_and_labels(self) -> None:
        self.apply(instances=5, ports=["http"], cpus=0.2)
        self.wait_instances([0, 1, 2, 3, 4])
        self.b.open(WEB, "The first 3 of 5 instances are listed")
        self.b.open(f"{WEB}/0", "of 0.2 requested")
        update = self.apply(instances=3, ports=["http"], cpus=0.2)["result"]["applyJobResult"]["update"]
        self.b.open(f"{WEB}/update/{update['id']}", "It is done: 2 instances were removed.")
        self.assertNotIn("healthy", self.b.js("return document.querySelector('.cols > :last-child').innerText"))

        self.apply("huge", ram="128 GB")
        self.apply("nightly", cron=NOT_DUE)
        succeed(self.c, "stopJob", job=key("www/prod/nightly"))
        self.b.open("/scheduler?view=jobs", f"Stopped; its schedule is {NOT_DUE}")
        self.b.wait("Cron 1")
        self.assertNotIn("128 GB", self.b.text())
        self.b.open("/scheduler/www/prod/nightly", NOT_DUE)

    def test_each_rollback_is_a_change_of_its_own(self) -> None:
        self.apply(instances=2)
        self.wait_instances([0, 1])
        self.apply(instances=2, command="exit 3", update={"watch": "5s"})
        self.wait_settled()
        canary = self.apply(instances=2, command="exec sleep 998", update={"watch": "0s", "canary": 1})
        update = canary["result"]["applyJobResult"]["update"]
        self.b.open("/scheduler", "update paused")
        succeed(self.c, "rollbackJobUpdate", key=update)
        wait_until(lambda: self.b.text().count("update rolled back") == 2, DEADLINE_S, pause=0.2, what="both rollbacks")
        steps = re.findall("update (rolled back|paused)", self.b.text().partition("Latest changes")[2])
        self.assertEqual(steps, ["rolled back", "paused", "rolled back"])

        canary = self.apply(instances=2, command="exec sleep 997", update={"watch": "0s", "canary": 1})
        self.b.open(WEB, "waiting for promotion")
        succeed(self.c, "abortJobUpdate", key=canary["result"]["applyJobResult"]["update"])
        self.wait_settled()
        self.b.open(WEB, "aborted")
        self.assertNotIn("never available", self.b.text())

    def test_a_crash_loop_gets_older(self) -> None:
        self.apply(command="exit 3")
        self.b.open("/scheduler", "keeps failing")

        def age_s() -> int:
            text = self.b.js("return document.querySelector('.todo .since')?.innerText ?? ''")
            return int(text.split()[0]) * (60 if "min" in text else 1) if text else 0

        wait_until(lambda: age_s() >= 30, DEADLINE_S, pause=0.5, what="the age passes that of its last crashes")
        self.assertGreater(len(self.c.tasks(statuses=["FAILED"])), 10)

    def test_forms_keep_their_text(self) -> None:
        self.apply("hello")
        self.b.open("/scheduler?view=submit", "prod/example")
        self.b.type("textarea", "job: www/prod/typed")
        self.b.press("Agents")
        self.b.wait("CPUs reserved")
        self.b.driver.back()
        self.assertEqual(self.b.find("textarea").get_attribute("value"), "job: www/prod/typed")

    def test_metrics(self) -> None:
        def labels(query: str) -> list[str]:
            self.b.open(f"/graphview?query={query}")
            self.b.find(".chart .y")
            return list(self.b.js("return [...document.querySelectorAll('.chart .y span')].map(e => e.innerText)"))

        self.assertEqual(labels("task_store_RUNNING%2B0.00004"), ["4.0e-5", "2.0e-5", "0"])
        self.assertTrue(all(len(label) <= 6 for label in labels("process_resident_memory_bytes")))
        self.b.find("details summary").click()
        self.b.type("details input", "task_store_PENDING")
        self.b.press("task_store_PENDING")
        wait_until(lambda: "PENDING" in self.b.driver.current_url, DEADLINE_S)
        self.assertTrue(self.b.js("return document.querySelector('details').open"))


class AgentFiguresTest(JobCase):
    agents = 2

    def counts(self) -> list[str]:
        script = """const at = [...document.querySelectorAll('th')].findIndex(e => e.innerText.startsWith('Tasks'));
                    const rows = [...document.querySelectorAll('tbody tr')];
                    return rows.map(e => e.children[at]?.innerText).filter(Boolean)"""
        return sorted(self.b.js(script))

    def test_counts_follow_a_drain(self) -> None:
        self.apply(instances=4)
        self.wait_instances([0, 1, 2, 3])
        host = self.c.tasks()[0]["assignedTask"]["slaveHost"]
        self.b.open("/scheduler?view=agents", "in service")
        succeed(self.c, "drainHosts", hosts={"hostNames": [host]})
        wait_until(lambda: not self.c.tasks(slaveHosts=[host], statuses=["RUNNING", "DRAINING"]), DEADLINE_S)
        self.wait_instances([0, 1, 2, 3])

        # The promise is a second. A busy machine gets more, but less than the longest pause between two reads.
        began = time.monotonic()
        wait_until(lambda: self.counts() == ["0", "4"], 6, what="the counts")
        print(f"the counts followed after {time.monotonic() - began:.2f} s", flush=True)

    def test_a_suspect_agent_is_not_simply_in_service(self) -> None:
        for number in range(3):
            self.apply(f"job{number}", command="exit 1", where={"host": "node1"})
        self.b.open("/scheduler?view=agents&host=node1", "Agent suspect")
        self.b.open("/scheduler?view=agents", "Agent suspect")
        self.assertEqual(self.b.js("return document.querySelector('tbody').innerText").count("in service"), 1)

    def test_a_drain_that_waits_says_why(self) -> None:
        self.apply(where={"host": "node1"})
        self.wait_instances([0])
        policy = {"percentageSlaPolicy": {"percentage": 95, "durationSecs": 1}}
        succeed(self.c, "slaDrainHosts", hosts={"hostNames": ["node1"]}, defaultSlaPolicy=policy, timeoutSecs=3600,
                evenIfBlocked=False)
        self.b.open("/scheduler?view=agents&host=node1", "The drain is waiting")
        self.b.wait("www/prod/web")


class ApplicationFiguresTest(Case):
    def test_a_failed_release_is_one_click_away(self) -> None:
        self.start(1, "echo short line; printf 'x%05000d' 0; echo; exit 3")
        self.log_in("root")
        self.b.open("/scheduler", "Release failed")
        self.b.press("Open release")
        self.b.wait_all("status 3", "short line", "x0000")

    def test_a_failure_is_said_once(self) -> None:
        self.release(1)
        self.release(2)
        broken = FILE.replace("exec sleep 999", "exit 1").replace("watch: 0s", "watch: 5s, rollback: false")
        values = {"env": "prod", "build": "3", "migration": "true"}
        succeed(self.c, "startRelease", request={"file": broken.replace("surge: 0", "surge: 1"), "values": values})
        self.log_in("root")
        self.b.open(PAGE, "Release 3: failed")
        self.assertEqual(self.b.text().count("Latest failure"), 1, self.b.text())
        self.assertNotIn("Some jobs have not returned", self.b.text())
        self.b.press("Release 1")
        self.assertLess(self.b.find("main .stack > .acts .btn").location["y"], 600)

    def test_a_service_that_was_down_before(self) -> None:
        command = f"until test -e {self.c.dir}/broken; do sleep 0.2; done; exit 1"
        worker = f"  - {{job: www/prod/worker, command: '{command}', cpus: 0.01, ram: 32, update: {{watch: 0s}}}}\n"
        self.log_in("root")
        for build, outcome in ("1", "Release 1 is running"), ("2", "none is rolled back"):
            values = {"env": "prod", "build": build, "migration": "true"}
            succeed(self.c, "startRelease", request={"file": FILE + worker, "values": values})
            self.b.open(PAGE, outcome)
            write(self.c.dir, "broken", "")
            self.b.wait("No instance of worker is available.")
        self.b.wait("Release 2 is the current one.")

    def test_a_destroyed_application_leaves_its_page(self) -> None:
        self.release(1)
        self.log_in("root")
        self.b.open(PAGE, "Release 1 is running")
        succeed(self.c, "destroyApplication", application=key("www/prod/store"))
        self.b.wait("Can't show the application")
        self.assertNotRegex(self.b.text(), "Release 1|New release")

    def test_another_login_clears_the_page(self) -> None:
        self.release(1)
        self.b.open(PAGE, "Log in to Aurora")
        self.b.log_in("", self.token("create", "--deploy=www/prod", "prod"))
        self.b.wait("build=1")
        self.token("revoke", "prod")
        self.b.press("Log in again")
        self.b.log_in("", self.token("create", "--deploy=www/staging", "stg"))
        self.b.wait_all("Token stg", "Can't show the application")
        self.assertNotIn("build=1", self.b.text())

        # That token gets the secrets of its environment from the tab, and from its role's link.
        succeed(self.c, "setSecret", role="www", environment="staging", name="db", value="x")
        self.b.open(f"{SECRETS}&role=www", "1 stored secret")
        self.b.open(SECRETS, "1 stored secret")
        self.b.press("Set a secret")
        self.b.type("dialog [name=name]", "mail")
        self.b.type("dialog textarea", "x")
        self.b.confirm()
        self.b.wait("2 stored secrets")

    def test_a_lost_permission_clears_the_page(self) -> None:
        self.release(1)
        self.b.open(PAGE, "Log in to Aurora")
        self.b.log_in("owner", "pw-owner")
        self.b.wait("build=1")
        write(self.c.dir, "shiro.ini", USERS.replace("owner = pw-owner, www", "owner = pw-owner, ads"))
        self.c.scheduler.popen.send_signal(signal.SIGHUP)
        self.b.wait("Can't show the application")
        self.assertNotIn("build=1", self.b.text())

    def test_log_out_ends_the_login_of_the_browser(self) -> None:
        self.b.open("/scheduler", "Log in to Aurora")
        self.b.log_in("root", "pw-root")
        self.b.wait("User root")
        self.log_in("root")  # as in the browser's own password box
        self.b.open("/scheduler", "User root")
        self.b.press("Log out")
        self.b.wait("Log in to Aurora")
        self.b.open(SECRETS, "Log in to Aurora")

    def test_the_release_form_outlasts_back_and_an_outage(self) -> None:
        self.release(1)
        self.log_in("root")
        self.b.open(PAGE, "Release 1 is running")
        self.b.driver.execute_cdp_cmd("Network.enable", {})
        self.b.driver.execute_cdp_cmd("Network.setBlockedURLs", {"urls": ["*planRelease*"]})
        self.b.press("New release")
        self.b.wait("The scheduler does not respond")
        self.b.driver.execute_cdp_cmd("Network.setBlockedURLs", {"urls": []})
        self.b.wait("Release 1 already matches this file")
        self.assertEqual(self.editor(), FILE)

        self.paste(f"# mine\n{FILE}")
        self.b.press("Jobs")
        self.b.wait("Memory reserved")
        self.b.driver.back()
        wait_until(lambda: self.editor() == f"# mine\n{FILE}", DEADLINE_S)


if __name__ == "__main__":
    unittest.main()
