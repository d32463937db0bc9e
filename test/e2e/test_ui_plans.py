"""What a dialog says is what then happens, also after another user's change."""
import unittest
from pathlib import Path
from typing import Any

from browser import Browser
from cluster import Cluster, wait_until
from edges import Edge, web_job
from scene import key
from schedules import NOT_DUE
from secured import DEADLINE_S, login, succeed, write
from test_ui_applications import FILE, PAGE, Case
from tiers import in_ci

TIER = "full"

WEB = "/scheduler/www/prod/web"
SECRETS = "/scheduler?view=secrets"
SMALL = {"command": "exec sleep 999", "cpus": 0.01, "ram": 16, "disk": 8}
MAILER = "  - {job: www/prod/mailer, command: exec sleep 999, cpus: 0.01, ram: 32, update: {watch: 0s}}\n"


class JobCase(unittest.TestCase):
    agents, names = 1, "node%d"
    flags: tuple[str, ...] = ()

    def setUp(self) -> None:
        master_flags = [f"--agent-hostname={self.names}", "--allocation-interval=100ms"]
        self.c = self.enterContext(Cluster(start=False, agents=self.agents, flags=self.flags,
                                           master_flags=master_flags))
        self.c.scheduler.argv.append(f"-secrets_key_file={write(self.c.dir, 'key', 'A' * 43 + '=')}")
        self.c.start()
        self.b = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(self.b.close)
        self.job = key("www/prod/web")

    def apply(self, name: str = "web", **fields: object) -> Any:
        is_service = fields.get("service", True) and "cron" not in fields
        update = {"update": {"watch": "0s", "batch": 5}} if is_service else {}
        return succeed(self.c, "applyJob", **{"job": f"www/prod/{name}", **SMALL, **update, **fields})

    def tasks(self, name: str = "web") -> dict[int, str]:
        """The ids of the running tasks, by instance."""
        return {t["assignedTask"]["instanceId"]: t["assignedTask"]["taskId"]
                for t in self.c.tasks(jobName=name, statuses=["RUNNING"])}

    def wait_instances(self, numbers: list[int], name: str = "web") -> None:
        def active() -> list[tuple[int, str]]:
            tasks = self.c.tasks(jobName=name, statuses=["PENDING", "ASSIGNED", "STARTING", "RUNNING", "KILLING"])
            return sorted((t["assignedTask"]["instanceId"], t["status"]) for t in tasks)
        wait_until(lambda: active() == [(n, "RUNNING") for n in numbers], DEADLINE_S, what=f"instances {numbers} run")

    def wait_settled(self) -> None:
        wait_until(lambda: "updateId" not in succeed(self.c, "getJobStatus", job=self.job)["result"]["jobStatusResult"],
                   DEADLINE_S, what="the update ends")


class JobPlansTest(JobCase):
    @in_ci
    def test_scale_and_kill_follow_the_job(self) -> None:
        self.apply(instances=5)
        self.wait_instances([0, 1, 2, 3, 4])
        self.b.open(WEB)
        self.b.press("Scale")
        self.b.type("dialog input", "3")
        self.b.wait("This stops 2 instances (3-4).")
        self.c.rpc("killTasks", job=self.job, instances=[0])
        self.b.wait_all("This starts instance 0.", "This stops 2 instances (3-4).", "An update gives the instances")
        self.b.confirm()
        self.wait_instances([0, 1, 2])

        self.wait_settled()
        self.b.open(WEB)
        self.b.press("Kill")
        self.b.wait("This kills 3 instances (0-2).")
        succeed(self.c, "scaleJob", job=self.job, instances=4)
        self.b.wait_all("This kills 4 instances (0-3).", "Kill 4 instances")
        self.b.type("dialog input:not([name])", "1 3")
        self.b.wait("Enter numbers or ranges with commas")
        self.b.type("dialog input:not([name])", "1, 3")
        self.b.wait("This kills 2 instances (1, 3).")
        self.b.confirm()
        self.wait_instances([0, 2])

    def test_a_dialog_that_has_missed_a_change_is_refused(self) -> None:
        self.apply(instances=2)
        self.wait_instances([0, 1])
        self.b.open(WEB)
        self.b.press("Stop")
        self.b.wait("This kills 2 instances (0-1).")

        # Hold the page's dry runs back, as a slow network would.
        self.b.js("""const real = window.fetch; const held = new Promise(go => window.release = go);
                     window.fetch = (url, ...more) => url.includes('dryRun') ? held.then(() => real(url, ...more))
                                                                             : real(url, ...more)""")
        succeed(self.c, "scaleJob", job=self.job, instances=3)
        self.wait_instances([0, 1, 2])
        self.b.confirm()
        self.b.wait("Nothing was changed, because the plan is no longer the one that was shown")
        self.assertEqual(len(self.tasks()), 3)

        self.b.js("window.release()")
        self.b.wait("This kills 3 instances (0-2).")
        self.b.confirm()
        self.wait_instances([])

    def test_restart(self) -> None:
        self.apply(instances=2)
        self.wait_instances([0, 1])
        self.b.open(WEB)
        self.b.press("Restart")
        self.b.wait_all("This restarts 2 instances (0-1).", "They restart 1 at a time.")
        succeed(self.c, "scaleJob", job=self.job, instances=3)
        self.wait_instances([0, 1, 2])
        before = set(self.tasks().values())
        self.b.wait_all("This restarts 3 instances (0-2).", "Restart 3 instances")
        self.b.confirm()
        wait_until(lambda: len(set(self.tasks().values()) - before) == 3, DEADLINE_S, what="three new tasks")

    def test_start_now(self) -> None:
        self.apply(cron=NOT_DUE, overlap="kill")
        self.b.open(WEB)
        self.b.press("Start now")
        self.b.wait("This starts 1 instance, outside the schedule.")
        self.assertNotIn("The run in progress", self.b.text())
        succeed(self.c, "startCronJob", job=self.job)
        self.wait_instances([0])
        before = self.tasks()
        self.b.wait("The run in progress is killed")
        self.b.confirm()
        self.b.wait("when the schedule or a user asked for the next one")
        wait_until(lambda: self.tasks() not in ({}, before), DEADLINE_S, what="the next run")

    def test_a_drain_names_the_batch_job_that_it_kills(self) -> None:
        self.b.open("/scheduler?view=agents")
        self.b.press("Drain")
        self.b.wait("No task has to move.")
        self.apply(service=False, one_off=True)
        self.wait_instances([0])
        self.b.wait_all("The running batch job www/prod/web/0 is killed, and does not start again.", "drain --yes")
        self.assertNotIn("This moves", self.b.text())
        self.b.confirm()
        self.wait_instances([])
        self.b.open("/scheduler?view=jobs", "1 was killed")
        self.assertNotIn("finished", self.b.text())


class SecretPlansTest(JobCase):
    names = "127.0.0.%d"  # an edge must reach the agent

    def set(self, name: str, value: str = "x", **where: str) -> None:
        succeed(self.c, "setSecret", role="www", name=name, value=value, **where)

    def wait_output(self, value: str, unless: str = "") -> None:
        def shows() -> bool:
            task = self.tasks().get(0, unless)
            return task != unless and value.encode() in self.c.scheduler.get(f"/api/v1/output?task={task}&file=stdout")
        wait_until(shows, DEADLINE_S, what=f"a task with {value}")

    def restart(self) -> str:
        """Returns the task that it stops."""
        task = self.tasks()[0]
        succeed(self.c, "restartShards", job=self.job, shardIds=[0])
        return task

    def test_set_and_delete(self) -> None:
        self.b.open(f"{SECRETS}&role=www&environment=test")
        self.b.press("Set a secret")
        self.b.type("dialog [name=name]", "prod/db")
        self.b.wait("1 to 255 letters")
        self.b.type("dialog [name=environment]", "prod")
        self.b.type("dialog [name=name]", "db")
        self.b.type("dialog textarea", "mine")
        self.b.wait("This creates the secret www/prod/db.")

        self.set("db", "theirs", environment="prod")
        self.apply(secrets={"A": "db"}, command='echo "$A"; exec sleep 999')
        self.wait_output("theirs")
        self.b.wait_all("This replaces the present value of www/prod/db.", "It is used by www/prod/web.",
                        "Running tasks keep the old value until they restart.")
        self.b.confirm()
        self.b.open(WEB, "An older value of db is still in use")
        self.wait_output("mine", unless=self.restart())

        self.b.open(SECRETS)
        self.b.press("Delete")
        self.b.wait("new tasks of www/prod/web stay pending")
        self.set("db", "shared")
        self.b.wait("new tasks of www/prod/web get the role's secret www/db")
        self.b.confirm()
        self.wait_output("shared", unless=self.restart())

    def test_a_warning_ends_with_its_cause(self) -> None:
        self.set("db", environment="prod")
        self.b.open(f"{SECRETS}&role=www")
        self.b.press("Set a secret")
        self.b.type("dialog [name=name]", "db")
        self.b.type("dialog textarea", "x")
        self.b.confirm()
        self.b.wait_all("2 stored secrets", "will not get this value")
        self.b.press("Delete")
        self.b.confirm()
        self.b.wait("1 stored secret")
        self.assertNotIn("will not get this value", self.b.text())

    def test_the_password_of_a_route(self) -> None:
        def status(password: str) -> int:
            return edge.get("site.test", headers=login("ann", password)).status

        self.set("site", "ann:first")
        routes = [{"host": "site.test", "certificate": "none", "password": {"secret": "site"}}]
        succeed(self.c, "applyJob", **web_job("www/prod/web", routes))
        edge = self.enterContext(Edge(self.c.dir, [self.b.base]))
        wait_until(lambda: status("first") == 200, DEADLINE_S, what="the first password works")

        self.b.open(SECRETS)
        self.b.press("Replace")
        self.b.type("dialog textarea", "ann:second")
        self.b.wait("Routes stop accepting the old passwords within seconds.")
        self.assertNotIn("Running tasks keep", self.b.text())
        self.b.confirm()
        wait_until(lambda: (status("first"), status("second")) == (401, 200), DEADLINE_S)

        self.b.press("Delete")
        self.b.wait("let nobody in")
        self.assertNotIn("Running tasks keep", self.b.text())
        self.b.confirm()
        wait_until(lambda: status("second") != 200, DEADLINE_S)


class ReleasePlansTest(Case):
    flags = (*Case.flags, "-mesos_role=aurora")

    def setUp(self) -> None:
        super().setUp()
        self.log_in("root")

    def begin(self, file: str, build: int, migration: str = "true") -> None:
        values = {"env": "prod", "build": str(build), "migration": migration}
        succeed(self.c, "startRelease", request={"file": file, "values": values})

    def wait_end(self) -> None:
        wait_until(lambda: "activeRelease" not in self.application(), DEADLINE_S, pause=0.2)

    def running(self, name: str) -> int:
        return len(self.c.tasks(jobName=name, statuses=["RUNNING"]))

    def wait_row(self, *cells: str) -> None:
        script = "return [...document.querySelectorAll('.plan tr')].map(e => e.innerText.split(/\\s+/).join(' '))"
        wait_until(lambda: " ".join(cells) in self.b.js(script), DEADLINE_S, pause=0.2, what=str(cells))

    def test_the_form_compares_with_what_runs(self) -> None:
        self.release(1)
        self.b.open(PAGE + "?new", "Release 1 already matches this file.")
        web = key("www/prod/web")
        exported = succeed(self.c, "exportJobVersion", job=web)["result"]["exportJobResult"]["file"]
        succeed(self.c, "applyJob", request={"file": exported.replace("shop-1", "shop-7")})
        wait_until(lambda: self.builds() == ["7", "7"], DEADLINE_S)
        self.wait_row("web: env.BUILD", "shop-7", "shop-1")
        wait_until(lambda: self.c.rpc("scaleJob", job=web, instances=4)["responseCode"] == "OK", DEADLINE_S, pause=0.5)
        self.wait_row("web: instances", "4", "2")
        self.b.find("[name=keepInstances]").click()
        self.b.wait_gone("web: instances")
        self.b.find("[name=keepInstances]").click()
        self.wait_row("web: instances", "4", "2")
        self.b.press("Start the release")
        self.b.wait("Release 2 is running")
        wait_until(lambda: self.builds() == ["1", "1"], DEADLINE_S)

    def test_the_form_follows_other_releases(self) -> None:
        self.release(1)
        self.b.open(PAGE + "?new", "Release 1 already matches this file.")
        self.release(2)
        self.wait_row("web: env.BUILD", "shop-2", "shop-1")

        gate = f"{self.c.dir}/gate"
        self.start(3, f"until test -e {gate}; do sleep 0.2; done")
        self.b.wait("Release 3 is in progress. This one follows it")
        self.wait_row("web: env.BUILD", "shop-3", "shop-1")
        self.b.press("Start the release")
        self.b.wait("Abort 4…")
        write(self.c.dir, "gate", "")
        self.b.wait("Release 4 is running")
        self.assertEqual(self.builds(), ["1", "1"])

    def test_the_form_says_what_cannot_start(self) -> None:
        self.release(1)
        self.b.open(PAGE + "?new", "Release 1 already matches this file.")
        self.paste(FILE + "    secrets: {API_KEY: stripe}\n")
        self.b.wait("web needs the secret www/prod/stripe, which is not stored.")
        self.paste(FILE.replace("    ram: 32 MB\n    update", "    ram: 48000 GB\n    update"))
        self.b.wait("web: there is capacity for 0 of 2 instances.")
        self.paste(FILE.replace("sleep 999", "sleep {{extra}}"))
        self.b.wait("Give extra a value")
        self.b.find("[name=keepInstances]").click()
        self.paste(FILE.replace("instances: 2", "instances: 5"))
        self.b.wait("Its numbers of instances are ignored.")

    def test_a_database_that_a_failed_release_has_left(self) -> None:
        db = ("  - {job: www/prod/db, command: exec sleep 999, env: {V: '{{build}}'}, data: {size: 8}, cpus: 0.01,"
              " ram: 32, update: {watch: 0s}}\n")
        file = FILE.replace("jobs:\n", f"jobs:\n{db}")
        for build, migration in (1, "true"), (2, "exit 1"):
            self.begin(file, build, migration)
            self.wait_end()
        self.b.open(PAGE + "?new")
        self.wait_row("db: env.V", "2", "1")

        self.begin(file, 3)
        self.wait_end()
        self.b.open(PAGE)
        self.b.press("Revert to 1")
        self.b.wait_all("www/prod/db has data, which its version in release 1 may be unable to read.", "revert --yes")

    def test_the_secret_of_a_migration_is_in_use(self) -> None:
        succeed(self.c, "setSecret", role="www", name="db-admin", value="x")
        self.begin(FILE.replace("    service: false\n", "    service: false\n    secrets: {PW: db-admin}\n"), 1)
        self.wait_end()
        self.b.open(SECRETS, "1 stored secret, 1 in use")
        self.b.press("Delete")
        self.b.wait_all("new tasks of www/prod/migrate stay pending", "Type db-admin to confirm")

    def test_a_revert_names_what_it_ends(self) -> None:
        self.release(1)
        self.begin(FILE + MAILER, 2)
        self.wait_end()
        self.b.open(PAGE)
        self.b.press("Revert to 1")
        self.b.wait_all("www/prod/web would change.", "www/prod/mailer would stop.")
        self.begin(FILE + MAILER, 3, "exec sleep 999")
        self.begin(FILE + MAILER, 4)
        self.b.wait_all("This ends release 3", "The running batch job www/prod/migrate is killed",
                        "This replaces release 4", "app revert --yes")
        self.b.confirm()
        self.b.wait("Release 5 is running")
        self.assertEqual([r["state"] for r in self.application()["releases"][:3]], ["SUCCEEDED", "REPLACED", "ABORTED"])
        self.assertEqual((self.running("migrate"), self.running("mailer"), self.builds()), (0, 0, ["1", "1"]))
        self.b.wait("Revert to 2…")
        self.assertNotIn("no earlier release", self.b.text())

    def test_a_revert_names_a_deleted_secret_and_has_no_abort(self) -> None:
        gate = Path(write(self.c.dir, "gate", ""))
        health = f"    health: {{command: test -e {gate}, every: 1s, grace: 10m}}\n"
        succeed(self.c, "setSecret", role="www", name="old", value="x")
        self.begin(FILE + health + "    secrets: {A: old}\n", 1)
        self.wait_end()
        self.release(2)
        self.b.open(PAGE)
        self.b.press("Revert to 1")
        self.b.wait("www/prod/web would change.")
        succeed(self.c, "deleteSecret", role="www", name="old", force=True)
        self.b.wait("web needs the secret www/prod/old, which is not stored.")
        succeed(self.c, "setSecret", role="www", name="old", value="x")
        self.b.wait_gone("needs the secret")

        gate.unlink()
        self.b.confirm()
        self.b.wait("a revert cannot be aborted")
        gate.touch()
        self.b.wait("Release 3 is running")

    def test_an_abort_names_what_returns(self) -> None:
        gate = f"{self.c.dir}/gate"
        smoke = "  - {job: www/prod/smoke, service: false, command: exec sleep 999, cpus: 0.01, ram: 32}\n"
        self.release(1)
        self.begin(FILE + MAILER + smoke, 2, f"until test -e {gate}; do sleep 0.2; done")
        self.b.open(PAGE)
        self.b.press("Abort…")
        self.b.wait_all("This ends release 2, and rolls it back.", "The running batch job www/prod/migrate is killed")
        self.assertNotIn("returns to", self.b.text())

        write(self.c.dir, "gate", "")
        self.b.wait_all("The running batch job www/prod/smoke is killed",
                        "www/prod/web returns to its earlier version.",
                        "www/prod/mailer is stopped, since the release has added it.")
        self.start(3)
        self.b.wait("Release 3 is queued, and begins afterwards.")
        self.b.confirm()
        self.b.wait("Release 3 is running")
        aborted = succeed(self.c, "getRelease", application=key("www/prod/store"), number=2)["result"]["releaseResult"]
        states = {j["key"]["name"]: j["state"] for j in aborted["release"]["jobs"]}
        self.assertEqual((states["web"], states["mailer"]), ("ROLLED_BACK", "ROLLED_BACK"))
        self.assertEqual((self.running("smoke"), self.running("mailer"), self.builds()), (0, 0, ["3", "3"]))


if __name__ == "__main__":
    unittest.main()
