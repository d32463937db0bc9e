"""Applications and logins in the web interface, on agents that run real commands."""
import os
import unittest
from pathlib import Path

import test_kerberos
from browser import Browser, axe_source, violations
from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from kdc import Realm
from scene import key
from secured import DEADLINE_S, require_logins, succeed, write
from tiers import extended, in_ci

TIER = "full"

FILE = """application: www/{{env}}/store
jobs:
  - job: www/{{env}}/migrate
    service: false
    command: "{{migration}}"
    cpus: 0.01
    ram: 32 MB
  - job: www/{{env}}/web
    command: exec sleep 999
    env: {BUILD: "shop-{{build}}"}
    instances: 2
    ports: [http]
    routes: ["{{env}}.example.com"]
    shutdown_delay: 0s
    cpus: 0.01
    ram: 32 MB
    update: {watch: 0s, batch: 2, surge: 0}
"""
JOB = "{job: www/prod/new, command: exec sleep 999}"
PAGE = "/applications/www/prod/store"


class Case(unittest.TestCase):
    flags = ("-private_reads=true",)

    def prepare(self):
        self.c = self.enterContext(Cluster(start=False, agents=2, master_flags=["--allocation-interval=100ms"]))
        require_logins(self.c, *self.flags, "-allowed_container_types=MESOS,DOCKER",
                       f"-secrets_key_file={write(self.c.dir, 'key', 'A' * 43 + '=')}")

    def setUp(self):
        self.prepare()
        self.c.start()
        self.b = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(self.b.close)

    def log_in(self, user, password=None):
        self.b.driver.get(self.b.base.replace("//", f"//{user}:{password or 'pw-' + user}@") + "/login")

    def application(self, env="prod"):
        return succeed(self.c, "getApplication", application=key(f"www/{env}/store"))["result"]["application"]

    def start(self, build, migration="true", env="prod"):
        values = {"env": env, "build": str(build), "migration": migration}
        succeed(self.c, "startRelease", request={"file": FILE, "values": values})

    def release(self, build, env="prod"):
        self.start(build, env=env)
        wait_until(lambda: "activeRelease" not in self.application(env), DEADLINE_S, pause=0.2)

    def builds(self):
        tasks = self.c.tasks(jobName="web", environment="prod", statuses=["RUNNING"])
        return [t["assignedTask"]["task"]["executorConfig"]["data"].split("shop-")[1][0] for t in tasks]

    def paste(self, text):
        self.b.js("const [e, text] = arguments; e.focus(); e.select(); document.execCommand('insertText', false, text)",
                  self.b.find("textarea"), text)

    def editor(self):
        return self.b.find("textarea").get_attribute("value")

    def troubles(self):
        return self.b.js("return [...document.querySelectorAll('.todo li')].map(e => e.innerText)")

    def aurora(self, *words):
        write(self.c.dir, ".netrc", "machine 127.0.0.1 login root password pw-root\n")
        env = client_env(self.c.scheduler.http_port, HOME=self.c.dir)
        return run_aurora(*words, env=env).stdout.strip()

    def token(self, *words):
        return self.aurora("token", *words)

    def buttons(self):
        return self.b.js("return [...document.querySelectorAll('main .btn')].map(e => e.innerText)")

    def is_enabled(self, css="main .btn.go"):
        return self.b.find(css).is_enabled()

    def look(self, picture):
        self.assertNotRegex(self.b.text(), r"UNSECURE|undefined|NaN|\[object|[A-Z]_[A-Z]")
        for name, width, is_dark in (("phone", 400, False), ("dark", 1440, True), ("light", 1440, False)):
            self.b.size(width)
            self.b.dark(is_dark)
            if os.environ.get("SCREENSHOTS"):
                self.b.screenshot(f"{self.c.build}/screenshots/application-{picture}-{name}.png")
            self.assertFalse(self.b.too_wide(), picture)
            if name != "phone":
                self.assertEqual([], violations(self.b, axe_source(), ["color-contrast"] if is_dark else None))


class ApplicationTest(Case):
    @in_ci
    def test_release_and_revert(self):
        self.release(1)
        figures = {"requests": 100, "errors": 5, "responseMs": 20}
        succeed(self.c, "reportTraffic", report={"jobs": [{"job": key("www/prod/web"), "figures": figures}]})
        self.b.open(f"{PAGE}?new")
        self.b.log_in("owner", "pw-owner")
        self.b.wait("Release 1 already matches this file")
        self.assertEqual(self.editor(), FILE)
        self.b.type("input[name=value-build]", "2")
        self.b.press("Start the release")
        self.b.wait("Release 2 is running")
        self.b.wait("web: env.BUILD")
        self.b.wait("100 requests, 5 errors")
        self.assertEqual(self.builds(), ["2", "2"])

        self.b.press("Revert to 1")
        self.b.wait("aurora app revert --to 1 test/www/prod/store")
        self.b.press("Revert to release 1")
        self.b.wait("Release 3 is running")
        self.assertEqual(self.builds(), ["1", "1"])
        self.b.press("web")
        self.b.wait("All output")
        self.b.wait("100 requests, 5 errors")

    def test_a_first_release_a_failure_and_an_abort(self):
        self.log_in("owner")
        self.b.open("/scheduler")
        self.paste(FILE)
        self.b.wait("line 1, column")
        for name, value in {"env": "prod", "build": "1", "migration": "true"}.items():
            self.b.type(f"input[name=value-{name}]", value)
        self.b.type("input[name=message]", "<i>First</i>")
        self.b.wait("This changes or runs 2 jobs")
        self.look("form")
        self.b.press("Start the release")
        self.b.wait("Release 1 is running")
        self.b.wait("by owner · <i>First</i>")

        self.release(1, env="test")
        self.start(2, "echo column $((6 * 7)) does not exist; exit 1")
        self.b.open("/scheduler", "Release failed")
        self.b.wait("https://test.example.com")
        self.look("list")
        self.assertEqual(len(self.troubles()), 1, self.troubles())
        self.b.press("Open release")
        self.b.wait("column 42 does not exist")
        self.b.wait("Not reached")
        self.look("failed")

        self.b.open("/scheduler/www/prod/web", "https://prod.example.com")
        self.b.press("store")
        self.start(3, "exec sleep 999")
        self.b.wait("Release 3: in progress")
        self.start(4)
        self.b.wait("Abort 4…")
        self.look("progress")
        for button, number in (("Abort 4…", 4), ("Abort…", 3)):
            self.b.press(button)
            self.b.press(f"Abort release {number}")
            self.b.wait_gone(button)
        self.assertEqual([r["state"] for r in self.application()["releases"]],
                         ["ABORTED", "ABORTED", "FAILED", "SUCCEEDED"])
        self.assertEqual(self.builds(), ["1", "1"])
        self.b.open(f"{PAGE}?release=99", "Release 99 is not in the history")
        self.b.open("/applications/www/prod/none", "Can't show the application")

    def test_one_trouble_is_one_row_and_a_rollback_needs_no_revert(self):
        self.release(1)
        self.release(2)
        broken = FILE.replace("exec sleep 999", "exit 1").replace("watch: 0s", "watch: 5s")
        values = {"env": "prod", "build": "3", "migration": "true"}
        succeed(self.c, "startRelease", request={"file": broken, "values": values})
        wait_until(lambda: self.application()["state"] == "RELEASE_FAILED", 180, pause=0.5)
        self.log_in("owner")
        self.b.open(PAGE, "Release 2 is running. Release 3 of www/prod/store failed")
        wait_until(lambda: self.buttons() == ["New release…"], DEADLINE_S, pause=0.2)
        self.look("rolled-back")
        self.b.press("Release 1")
        self.b.wait("Revert to 1…")
        self.b.press("New release…")
        self.b.wait("Release 2 already matches this file")

        crashing = "{job: www/prod/api, command: exit 1, ports: [http], routes: [api.test], cpus: 0.01, ram: 32}"
        succeed(self.c, "applyJob", request={"file": crashing})
        self.b.open("/scheduler", "Release failed. Release 2 is running.")

        def shows_both_symptoms():
            figures = {"requests": 100, "errors": 100, "responseMs": 1}
            succeed(self.c, "reportTraffic", report={"jobs": [{"job": key("www/prod/api"), "figures": figures}]})
            return all(text in "".join(self.troubles()) for text in ("keeps failing", "Requests fail"))

        wait_until(shows_both_symptoms, 180, pause=2)
        self.assertEqual([row.split()[0] for row in self.troubles()], ["www/prod/api", "www/prod/store"])
        self.look("troubles")

    def test_a_new_release_starts_from_what_runs(self):
        def run(text):
            self.aurora("job", "run", "--bind=env=prod", "--bind=build=1", "--bind=migration=true",
                        write(self.c.dir, "store.yaml", text))

        def form(number):
            self.b.open(f"{PAGE}?new", f"Release {number} already matches this file")
            return self.editor()

        first = f"# Grüße\n{FILE}"
        run(first)
        self.log_in("owner")
        self.assertEqual(form(1), first)

        # The page cannot read a local file, so it gets an export.
        write(self.c.dir, "page", "{{ title }} {{{raw}}}")
        run(FILE + "    files: {page: {from: page}}\n")
        self.b.wait("Release 2 has succeeded since then")
        self.assertEqual(self.editor(), first)
        self.assertIn("{{{{ title }}", form(2))
        self.look("exported")

        self.aurora("app", "revert", "www/prod/store")
        self.aurora("job", "scale", "www/prod/web", "3")
        self.assertEqual(form(3), first)
        self.assertTrue(self.b.find("[name=keepInstances]").is_selected())


@extended
class LoginTest(Case):
    def test_the_form(self):
        self.start(1, "echo migrated")
        self.b.open("/", "Log in to Aurora")
        self.assertEqual(self.b.js("return document.activeElement.name"), "username")
        for user, password, reason in (("owner", "wröng", "Wrong user name"), ("", "pw-owner", "not a token")):
            self.b.log_in(user, password)
            self.b.wait(reason)
        self.look("login")
        token = self.token("create", "--read=www", "ann")
        self.b.log_in("", f" {token} ")
        self.b.wait("Token ann")

        # Tasks on other ports of this host get the cookie, and the storage outlasts the browser.
        self.assertNotIn(token, self.b.js("return atob(document.cookie.split('=')[1]) + "
                                          "Object.values(localStorage).map(atob)"))

        first = self.b.driver.current_window_handle
        self.b.driver.switch_to.new_window("tab")
        self.b.open("/scheduler/www/prod/migrate/0", "leads")  # from the event stream
        self.b.driver.execute_cdp_cmd("Page.setDownloadBehavior", {"behavior": "allow", "downloadPath": self.c.dir})
        self.b.press("Files")
        self.b.find("table a[download=stdout]").click()
        wait_until(lambda: "migrated" in Path(self.c.dir, "stdout").read_text(), DEADLINE_S, pause=0.2)
        self.b.press("As JSON")
        self.b.wait("assignedTask")

        self.b.open(PAGE, "Token ann")
        self.b.press("Log out")
        self.b.wait("Log in to Aurora")
        self.b.driver.switch_to.window(first)
        self.b.log_in("ann", token)
        self.b.wait("Token ann")
        self.token("revoke", "ann")
        self.b.open(PAGE, "was revoked")
        self.b.log_in("owner", "pw-owner")
        self.b.wait("User owner")
        self.look("logged-in")

        self.b.driver.delete_all_cookies()  # as a browser does when it closes
        self.b.open(PAGE, "Log in to Aurora")

    def test_a_token_is_offered_what_it_may_do_until_it_is_revoked(self):
        for build, env in ((1, "prod"), (2, "prod"), (1, "test")):
            self.release(build, env)
        self.log_in("ci", self.token("create", "--read=www", "--deploy=www/test", "ci"))
        self.b.open("/applications/www/test/store", "New release…")
        self.b.open("/scheduler/www/test/web", "Kill…")
        for path, text in ((PAGE, "web: env.BUILD"), ("/scheduler?view=agents", "CPUs reserved"),
                           ("/scheduler/www/prod/web", "There are no lines")):
            self.b.open(path, text)
            self.b.wait("Token ci")
            self.assertEqual(self.buttons(), [], path)

        self.b.open(f"{PAGE}?new")
        self.paste(FILE.replace("    cpus:", "    docker: {image: localhost/shop}\n    cpus:"))  # prod has commands
        self.b.wait("lacks the grant --deploy www/prod.")
        self.assertFalse(self.is_enabled())
        self.b.type("input[name=value-env]", "test")
        wait_until(self.is_enabled, DEADLINE_S, pause=0.2)

        self.b.open("/scheduler?view=submit&job=www/prod/web")
        self.paste(JOB)
        self.b.wait("lacks the grant --deploy www/prod/new.")
        self.assertFalse(self.is_enabled())
        self.look("denied")

        self.b.open("/applications/www/test/store", "New release…")
        self.token("revoke", "ci")
        self.b.wait("revoked")
        self.b.wait_gone("New release…")
        self.look("revoked")
        self.b.press("Log in again")
        self.b.log_in("ci2", self.token("create", "--deploy=www", "ci2"))
        for text in ("Token ci2", "New release…", "Live"):
            self.b.wait(text)

        self.token("revoke", "ci2")
        self.b.open("/scheduler", "was revoked")
        self.log_in("owner")
        self.b.open("/scheduler", "was revoked")
        self.b.press("Log out")  # it ends the login of the form and that of the browser
        self.b.wait("Log in to Aurora")

    def test_single_permissions(self):
        self.release(1)
        permissions = ("AuroraAdmin:drainHosts", "AuroraSchedulerManager:setSecret,restartJob:www:prod")
        self.log_in("few", self.token("create", "--read=*", *(f"--permission=thrift.{p}" for p in permissions), "few"))
        self.b.open("/scheduler?view=secrets")
        self.b.press("Set a secret")
        for field, text in (("[name=role]", "www"), ("[name=name]", "db"), ("textarea", "x")):
            self.b.type(f"dialog {field}", text)
        self.b.wait("lacks the grant --deploy www.")
        self.assertFalse(self.is_enabled("dialog .go"))
        self.look("secret-denied")
        self.b.type("dialog [name=environment]", "prod")
        self.b.press("Set the secret")
        self.b.wait("1 stored secret")

        self.b.open("/scheduler/www/prod/web")
        self.b.press("Restart…")
        self.b.wait("They restart 1 at a time")
        self.b.type("dialog [name=batch]", "2")
        self.b.wait("lacks the grant")

        self.b.open("/scheduler?view=agents")
        self.b.press("Drain…")
        self.b.press("Drain")
        self.b.wait_gone("Keep it in service")

    def test_secrets_of_an_environment(self):
        succeed(self.c, "setSecret", role="www", name="db", value="of all")
        self.log_in("owner")
        self.b.open("/scheduler?view=secrets&role=www")
        self.b.press("Set a secret")
        for field, text in (("[name=name]", "db"), ("[name=environment]", "prod"), ("textarea", "of one")):
            self.b.type(f"dialog {field}", text)
        self.b.wait("aurora secret set test/www/prod/db")
        self.b.press("Set the secret")
        self.b.find("[aria-label='Delete www/prod/db']").click()
        self.b.press("Delete the secret")
        self.b.wait("1 stored secret")
        secrets = succeed(self.c, "listSecrets")["result"]["secretsResult"]["secrets"]
        self.assertEqual([secret.get("environment") for secret in secrets], [None])


@extended
class VisitorTest(Case):
    flags = ("-mass_failure_max_tasks=1", "-mass_failure_max_agents=0", "-mass_failure_tasks_per_min=0")

    def test_a_visitor_only_looks_and_keeps_the_form_after_a_login(self):
        self.b.open("/scheduler", "Log in to make this change")
        self.assertFalse(self.is_enabled())
        self.release(1)
        self.release(2)
        for path, text in ((PAGE, "web: env.BUILD"), ("/scheduler?view=agents", "CPUs reserved"),
                           ("/scheduler?view=secrets", "Secrets"), ("/scheduler/nobody", "has no jobs"),
                           ("/scheduler/a/b/c", "Nothing is known"), ("/scheduler/www/prod/web", "Version 1")):
            self.b.open(path, text)
            self.b.wait("Log in")
            self.assertLessEqual(set(self.buttons()), {"Secrets"}, path)
            self.assertNotIn("submit", self.b.text().lower(), path)

        self.b.open("/scheduler?view=submit")
        self.paste(JOB)
        self.b.wait("Run 1 instance")
        self.b.press("Log in")
        self.look("login-dialog")
        self.b.press("Not now")
        self.look("visitor")
        self.assertFalse(self.is_enabled())
        self.b.press("Log in")
        self.b.log_in("owner", "pw-owner")
        self.b.wait("User owner")
        self.b.press("Run 1 instance")
        self.b.wait("Kill…")
        self.assertEqual(len(self.c.tasks(jobName="new")), 1)

    def test_only_an_operator_is_offered_to_confirm_a_mass_failure(self):
        self.release(1)
        self.log_in("owner")
        for agent in ("S0", "S1"):
            self.c.master.post("/control/agents/lose", {"agent": agent, "how": "unreachable"})
        self.b.open("/scheduler", "circuit breaker")
        self.b.wait("User owner")
        self.assertNotIn("Start them…", self.buttons())

        self.b = Browser(self.b.base)
        self.addCleanup(self.b.close)
        self.log_in("root")
        self.b.open("/scheduler", "Start them…")


@extended
class KerberosTest(Case):
    def prepare(self):
        self.c = self.enterContext(Cluster(start=False, simulate=True))
        realm = Realm(self.c.dir)
        self.addCleanup(realm.stop)
        write(self.c.dir, "shiro.ini", test_kerberos.INI)
        self.c.scheduler.argv += test_kerberos.flags(self.c.dir, realm.keytab(test_kerberos.SERVICE))
        self.c.scheduler.env |= realm.env

    def test_actions_are_offered_before_the_browser_has_sent_a_ticket(self):
        self.b.open("/scheduler/www")
        self.b.press("Submit a job")
        self.b.wait("The job file is valid")
        self.assertTrue(self.is_enabled())
        self.assertNotIn("Log in", self.b.text())


if __name__ == "__main__":
    unittest.main()
