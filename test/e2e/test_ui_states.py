"""Every page of the web UI, in every state of a job and of an update. Any JavaScript error fails the test.

One cluster has a job in each state, and each stays there. The pages that list jobs therefore show all states at once.
"""
import json
import unittest

from browser import Browser
from cluster import Cluster, wait_until
from schedules import NOT_DUE

TIER = "full"

ROLE = "www"
SERVES, STARTS, STOPS = "sim:kill=0", "sim:running=3600000 kill=0", "sim:kill=3600000"
CRASHES, FINISHES = "sim:lifetime=50 outcome=failed kill=0", "sim:lifetime=50 outcome=finished"
SHARED_PAGES = ["/scheduler", "/scheduler?view=jobs", "/scheduler?view=agents", "/scheduler?view=find&q=www",
                "/scheduler?view=submit", f"/scheduler/{ROLE}", f"/scheduler/{ROLE}/prod", "/updates", "/graphview"]

# Counts the requests in flight, and records what a page throws, also inside a promise.
OBSERVE = """
window.seen = {requests: 0, errors: []};
const original = window.fetch;
window.fetch = async (...args) => {
    seen.requests++;
    try {
        const response = await original(...args);
        await response.clone().arrayBuffer();
        return response;
    } finally {
        seen.requests--;
    }
};
addEventListener("error", (e) => seen.errors.push(String(e.error?.stack ?? e.message)));
addEventListener("unhandledrejection", (e) => seen.errors.push(String(e.reason?.stack ?? e.reason)));
"""
# Goes to an address as a link does, and returns when nothing has been requested for some frames in a row.
VISIT = """
const [path, done] = arguments;
history.pushState(null, "", path);
dispatchEvent(new PopStateEvent("popstate"));
let quiet = 0;
const frame = () => {
    quiet = seen.requests ? 0 : quiet + 1;
    if (quiet < 6) return requestAnimationFrame(frame);
    done({text: document.querySelector("main").innerText, errors: seen.errors.splice(0)});
};
requestAnimationFrame(frame);
"""


def key(name):
    return {"role": ROLE, "environment": "prod", "name": name}


class States(Cluster):
    """A method job_NAME() takes the job NAME into its state. It yields the conditions to wait for, so that all jobs
    advance together."""

    def ok(self, method, **args):
        response = self.rpc(method, **args)
        assert response["responseCode"] == "OK", (method, args, response)
        return next(iter(response.get("result", {}).values()), None)

    def run(self, name, command=SERVES, **fields):
        body = json.dumps({"job": f"{ROLE}/prod/{name}", "command": command, "instances": 2, "cpus": 0.1, **fields})
        status, _, response = self.scheduler.request("POST", "/api/v1/applyJob", body)
        assert status == 200, response

    def status(self, name):
        return self.ok("getJobStatus", job=key(name))

    def updates(self, name):
        return self.ok("getJobUpdateSummaries", jobUpdateQuery={"jobKey": key(name)})["updateSummaries"]

    def has(self, name, reason):
        return lambda: self.status(name)["reasonCode"] == reason

    def update_is(self, name, status):
        return lambda: self.updates(name)[0]["state"]["status"] == status

    def steer(self, name, method):
        self.ok(method, key=self.updates(name)[0]["key"])

    def serving(self, name, command=SERVES, **fields):
        self.run(name, command, **fields)
        yield self.has(name, "AVAILABLE")

    def watched(self, name, **update):
        """An update whose first instance runs, and is watched for longer than the test takes."""
        yield from self.serving(name)
        self.run(name, env={"V": "2"}, update={"watch": "1h", **update})
        yield lambda: self.tasks(jobName=name, statuses=["KILLED"]) and self.has(name, "AVAILABLE")()

    def cron(self, name, command, **fields):
        self.run(name, command, cron=NOT_DUE, **fields)
        self.ok("startCronJob", job=key(name))

    # ---- services ----

    def job_available(self, name):
        yield from self.serving(name)

    def job_pending(self, name):
        self.run(name, cpus=500)
        yield self.has(name, "PENDING")

    def job_starting(self, name):
        self.run(name, STARTS)
        yield self.has(name, "STARTING")

    def job_throttled(self, name):
        self.run(name, CRASHES)
        yield self.has(name, "THROTTLED")

    def job_stopping(self, name):
        yield from self.serving(name, STOPS)
        self.ok("killTasks", job=key(name))
        yield self.has(name, "STOPPING")

    def job_unreachable(self, name):
        yield from self.serving(name, where={"dedicated": f"{ROLE}/far"}, partition={"reschedule": False})
        self.master.post("/control/agents/lose", {"agent": "far", "how": "unreachable"})
        yield self.has(name, "UNREACHABLE")

    def job_stopped(self, name):
        yield from self.serving(name)
        self.ok("stopJob", job=key(name))
        yield self.has(name, "STOPPED")

    def job_stopped_without_tasks(self, name):
        yield from self.job_pending(name)
        self.ok("scaleJob", job=key(name), instances=0)
        yield self.has(name, "STOPPED")

    def job_killed(self, name):
        yield from self.serving(name)
        self.ok("killTasks", job=key(name))
        yield self.has(name, "ENDED")

    def job_forgotten(self, name):
        yield from self.job_stopped(name)
        self.ok("forgetJob", job=key(name))

    # ---- batch and cron jobs ----

    def job_batch_running(self, name):
        self.run(name, service=False)
        yield self.has(name, "RUN_IN_PROGRESS")

    def job_batch_succeeded(self, name):
        self.run(name, FINISHES, service=False)
        yield self.has(name, "RUN_SUCCEEDED")

    def job_batch_failed(self, name):
        self.run(name, CRASHES, service=False)
        yield self.has(name, "RUN_FAILED")

    def job_batch_killed(self, name):
        yield from self.job_batch_running(name)
        self.ok("killTasks", job=key(name))
        yield lambda: self.status(name)["state"] == "STOPPED"

    def job_cron_scheduled(self, name):
        self.run(name, cron=NOT_DUE)
        yield self.has(name, "SCHEDULED")

    def job_cron_running(self, name, **fields):
        self.cron(name, SERVES, **fields)
        yield self.has(name, "RUN_IN_PROGRESS")

    def job_cron_succeeded(self, name):
        self.cron(name, FINISHES)
        yield self.has(name, "RUN_SUCCEEDED")

    def job_cron_failed(self, name):
        self.cron(name, CRASHES)
        yield self.has(name, "RUN_FAILED")

    def job_cron_skipped(self, name):
        yield from self.job_cron_running(name, overlap="skip")
        self.rpc("startCronJob", job=key(name))
        yield self.has(name, "RUN_OVERDUE")

    def job_cron_replaced(self, name):
        yield from self.job_cron_running(name, overlap="kill")
        self.ok("startCronJob", job=key(name))
        yield lambda: len(self.status(name)["runs"]) == 2

    def job_cron_stopped(self, name):
        yield from self.job_cron_running(name)
        self.ok("stopJob", job=key(name))
        yield self.has(name, "STOPPED")

    def job_cron_descheduled(self, name):
        yield from self.job_cron_succeeded(name)
        self.ok("descheduleCronJob", job=key(name))
        yield self.has(name, "ENDED")

    # ---- updates ----

    def job_rolling_forward(self, name):
        yield from self.watched(name)

    def job_missing_secret(self, name):
        yield from self.serving(name)
        self.run(name, secrets={"TOKEN": "missing"})
        yield lambda: "missing" in self.status(name).get("updateWaitingFor", "")

    def job_paused(self, name):
        yield from self.watched(name)
        self.steer(name, "pauseJobUpdate")

    def job_canary(self, name):
        yield from self.serving(name)
        self.run(name, env={"V": "2"}, update={"watch": "0s", "canary": 1})
        yield self.has(name, "AWAITING_PROMOTION")

    def job_rolling_back(self, name):
        yield from self.watched(name)
        self.steer(name, "rollbackJobUpdate")
        yield lambda: len(self.tasks(jobName=name, statuses=["KILLED"])) == 2 and self.has(name, "AVAILABLE")()

    def job_rollback_paused(self, name):
        yield from self.job_rolling_back(name)
        self.steer(name, "pauseJobUpdate")

    def job_awaiting_pulse(self, name):
        yield from self.serving(name)
        config = self.tasks(jobName=name)[0]["assignedTask"]["task"] | {"priority": 1}
        settings = {"updateGroupSize": 1, "blockIfNoPulsesAfterMs": 1000}
        self.ok("startJobUpdate", request={"taskConfig": config, "instanceCount": 2, "settings": settings})

    def job_rollback_awaiting_pulse(self, name):
        yield from self.job_awaiting_pulse(name)
        self.steer(name, "rollbackJobUpdate")
        yield self.update_is(name, "ROLL_BACK_AWAITING_PULSE")

    def job_rolled_forward(self, name):
        yield from self.serving(name)
        self.run(name, env={"V": "2"}, instances=1, update={"watch": "0s"})
        yield self.update_is(name, "ROLLED_FORWARD")

    def job_rolled_back(self, name):
        yield from self.serving(name)
        self.run(name, CRASHES, update={"watch": "1s"})
        yield self.update_is(name, "ROLLED_BACK")

    def job_update_failed(self, name):
        yield from self.serving(name)
        self.run(name, CRASHES, update={"watch": "1s", "rollback": False})
        yield self.update_is(name, "FAILED")

    def job_aborted(self, name):
        yield from self.watched(name)
        self.steer(name, "abortJobUpdate")

    def reach_all(self):
        """Returns the names of the jobs."""
        self.master.post("/control/agents/add", {"n": 1, "hostname": "far", "attributes": f"dedicated:{ROLE}/far"})
        names = [method[4:] for method in dir(self) if method.startswith("job_")]
        waiting = {name: (getattr(self, f"job_{name}")(name), lambda: True) for name in names}

        def advance():
            for name, (steps, is_reached) in list(waiting.items()):
                if is_reached():
                    waiting[name] = (steps, next(steps, None))
                    if not waiting[name][1]:
                        del waiting[name]
            return not waiting
        try:
            wait_until(advance, 120, pause=0.3)
        except AssertionError as error:
            raise AssertionError({name: self.status(name)["summary"] for name in waiting}) from error
        return names


class StatesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        flags = ["-partition_aware=true", "-initial_flapping_task_delay=1hrs", "-max_flapping_task_delay=1hrs"]
        cls.cluster = cls.enterClassContext(States(agents=2, simulate=True, flags=flags))
        cls.names = cls.cluster.reach_all()
        cls.browser = Browser(f"http://127.0.0.1:{cls.cluster.scheduler.http_port}")
        cls.addClassCleanup(cls.browser.close)
        cls.browser.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": OBSERVE})
        cls.browser.open("/updates", "rolling back")

    def visit(self, path, shows=""):
        with self.subTest(path=path):
            page = self.browser.driver.execute_async_script(VISIT, path)
            # A rejected request is no error of the page: a forgotten job has no status.
            console = [line for line in self.browser.errors() if "Failed to load resource" not in line]
            self.assertEqual([], page["errors"] + console)
            for sign in ("failed to render", "The response is not valid", "undefined", "NaN", "[object"):
                self.assertNotIn(sign, page["text"])
            self.assertIn(shows, page["text"])

    def test_the_cluster_has_every_state(self):
        known = [name for name in self.names if name != "forgotten"]
        self.assertEqual({self.cluster.status(name)["state"] for name in known},
                         {"RUNNING", "WAITING", "FAILING", "SUCCEEDED", "FAILED", "STOPPED", "SCHEDULED"})
        # Only a corrupt log leads to the state ERROR.
        self.assertEqual({update["state"]["status"] for name in known for update in self.cluster.updates(name)},
                         {"ROLLING_FORWARD", "ROLLING_BACK", "ROLL_FORWARD_PAUSED", "ROLL_BACK_PAUSED", "ABORTED",
                          "ROLL_FORWARD_AWAITING_PULSE", "ROLL_BACK_AWAITING_PULSE", "ROLLED_FORWARD", "ROLLED_BACK",
                          "FAILED"})

    def test_pages_that_list_jobs(self):
        for path in SHARED_PAGES:
            self.visit(path)
        self.visit("/scheduler?view=jobs", "rolling_back")
        host = self.cluster.status("available")["instances"][0]["host"]
        self.visit(f"/scheduler?view=agents&host={host}", "available")

    def test_pages_of_each_job(self):
        for name in self.names:
            job = f"/scheduler/{ROLE}/prod/{name}"
            self.visit(job, name)
            self.visit(f"{job}/0")
            self.visit(f"/scheduler?view=submit&job={ROLE}/prod/{name}")
            for task in self.cluster.tasks(jobName=name, statuses=["FINISHED", "FAILED", "KILLED"])[:1]:
                self.visit(f"{job}/task/{task['assignedTask']['taskId']}")
            for update in self.cluster.updates(name):
                self.visit(f"{job}/update/{update['key']['id']}", name)


if __name__ == "__main__":
    unittest.main()
