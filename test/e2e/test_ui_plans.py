"""What a dialog says is what then happens, also after another user's change."""
import unittest

from browser import Browser
from cluster import Cluster, wait_until
from scene import key
from test_ui_applications import PAGE, Case
from tiers import in_ci

TIER = "full"


def wait_for(browser: Browser, *texts: str) -> None:
    for text in texts:
        browser.wait(text)


def submit(browser: Browser) -> None:
    if typed := browser.js("return document.querySelector('dialog label code')?.innerText"):
        browser.type("dialog input[name=confirm]", typed)
    browser.find("dialog .foot button:last-child:enabled").click()


class JobPlansTest(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(Cluster(master_flags=["--agent-hostname=node", "--allocation-interval=100ms"]))
        self.b = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(self.b.close)
        self.job = key("www/prod/web")

    def apply(self, **fields: object) -> None:
        self.c.rpc("applyJob", **{"job": "www/prod/web", "command": "exec sleep 999", "cpus": 0.01, "ram": 16, "disk": 8,
                                  "update": {"watch": "0s", "batch": 5}, **fields})

    def wait_instances(self, numbers: list[int]) -> None:
        def active() -> list[tuple[int, str]]:
            tasks = self.c.tasks(statuses=["PENDING", "ASSIGNED", "STARTING", "RUNNING", "KILLING"])
            return sorted((t["assignedTask"]["instanceId"], t["status"]) for t in tasks)
        wait_until(lambda: active() == [(n, "RUNNING") for n in numbers], 60, what=f"instances {numbers} run")

    @in_ci
    def test_scale_and_kill_follow_the_job(self) -> None:
        self.apply(instances=5)
        self.wait_instances([0, 1, 2, 3, 4])
        self.b.open("/scheduler/www/prod/web")
        self.b.press("Scale")
        self.b.type("dialog input", "3")
        self.b.wait("This stops 2 instances (3-4).")
        self.c.rpc("killTasks", job=self.job, instances=[0])
        wait_for(self.b, "This starts instance 0.", "This stops 2 instances (3-4).", "An update gives the instances")
        submit(self.b)
        self.wait_instances([0, 1, 2])

        wait_until(lambda: "updateId" not in str(self.c.rpc("getJobStatus", job=self.job)), 60, what="the update ends")
        self.b.open("/scheduler/www/prod/web")
        self.b.press("Kill")
        self.b.wait("This kills 3 instances (0-2).")
        self.c.rpc("scaleJob", job=self.job, instances=4)
        wait_for(self.b, "This kills 4 instances (0-3).", "Kill 4 instances")
        submit(self.b)
        self.wait_instances([])

    def test_a_drain_names_the_batch_job_that_it_kills(self) -> None:
        self.b.open("/scheduler?view=agents")
        self.b.press("Drain")
        self.b.wait("No task has to move.")
        self.apply(service=False, one_off=True, update={})
        wait_for(self.b, "The running batch job www/prod/web/0 is killed, and does not start again.", "drain --yes")
        self.wait_instances([0])
        submit(self.b)
        self.wait_instances([])
        self.b.open("/scheduler?view=jobs")
        self.b.wait("1 was killed")

    def test_a_failed_update_shows_its_last_lines(self) -> None:
        self.apply()
        self.wait_instances([0])
        self.apply(command="echo FATAL; printf 'x%05000d\\n' 0; exit 3", update={"watch": "2s"})
        self.b.open("/scheduler/www/prod/web")
        wait_for(self.b, "The last update was rolled back", "status 3", "FATAL\nx000")


class ReleasePlansTest(Case):
    def test_the_form_compares_with_what_runs(self) -> None:
        self.log_in("root")
        self.release(1)
        self.b.open(PAGE + "?new")
        self.b.wait("Release 1 already matches this file.")
        self.c.rpc("scaleJob", job=key("www/prod/web"), instances=4)
        self.b.wait("web: instances")
        self.b.press("Start the release")
        self.b.wait("Release 2 is running")
        self.assertEqual(len(self.c.tasks(jobName="web", statuses=["RUNNING"])), 2)

    def test_a_revert_names_the_migration_that_it_kills(self) -> None:
        self.log_in("root")
        self.release(1)
        self.release(2)
        self.b.open(PAGE)
        self.b.press("Revert to 1")
        self.b.wait("www/prod/web would change.")
        self.start(3, migration="sleep 999")
        wait_for(self.b, "This ends release 3", "The running batch job www/prod/migrate is killed", "app revert --yes")
        submit(self.b)
        self.b.wait("Release 4 is running")
        self.assertEqual(self.c.tasks(jobName="migrate", statuses=["RUNNING"]), [])

    def test_log_out_ends_the_login_of_the_browser(self) -> None:
        self.log_in("root")
        self.b.open("/scheduler")
        self.b.wait("User root")
        self.b.press("Log out", "header")
        self.b.wait("Password or token")


if __name__ == "__main__":
    unittest.main()
