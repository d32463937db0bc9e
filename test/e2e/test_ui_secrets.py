"""The page of stored secrets: its buttons do what their commands do, and it shows no value."""

import hashlib
import os
import pathlib
import signal
import subprocess
import unittest

from browser import Browser, axe_source, violations
from cluster import Cluster, wait_until

TIER = "ci"

VALUE = "correct-horse é\nsecond line"
PAGE = "/scheduler?view=secrets"


class SecretsPageTest(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(start=False, master_flags=["--allocation-interval=100ms"]))
        self.key = pathlib.Path(self.c.dir, "key")
        self.key.write_text("A" * 43 + "=")
        self.c.scheduler.argv.append(f"-secrets_key_file={self.key}")
        self.c.start()
        self.browser = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(self.browser.close)
        self.axe = axe_source()

    def look(self, picture):
        self.assertNotRegex(
            self.browser.js("return document.documentElement.outerHTML"), "correct-horse|UNSECURE|undefined"
        )
        self.assertEqual(violations(self.browser, self.axe), [])
        for width in (320, 800, 1440):
            self.browser.size(width)
            self.assertFalse(self.browser.too_wide())
            if os.environ.get("SCREENSHOTS"):
                self.browser.screenshot(f"{self.c.build}/screenshots/secrets-{picture}-{width}.png")

    def run_command_of_dialog(self):
        pathlib.Path(self.c.dir, "clusters.json").write_text(
            f'[{{"name": "test", "scheduler_uri": "{self.browser.base}"}}]'
        )
        env = {"PATH": f"{self.c.build}:/usr/bin:/bin", "AURORA_CONFIG_ROOT": self.c.dir}
        subprocess.run(
            ["sh", "-c", self.browser.find("dialog code.cli").text], env=env, input=b"x", timeout=60, check=True
        )

    def stored(self):
        return {s["name"]: s["changedMs"] for s in self.c.rpc("listSecrets")["result"]["secretsResult"]["secrets"]}

    def wait_value(self):
        task = wait_until(lambda: self.c.tasks(statuses=["RUNNING"]), 60)[0]["assignedTask"]["taskId"]
        digest = hashlib.sha256(VALUE.encode()).hexdigest().encode()
        wait_until(
            lambda: digest in self.c.scheduler.get(f"/api/v1/output?task={task}&file=stdout"), 60, what="the value"
        )

    def test_set_replace_and_delete(self):
        b = self.browser
        b.open("/scheduler/www", "www has no jobs")
        b.find("main .acts a").click()
        b.wait("No secret is stored")
        self.look("empty")
        b.press("Set a secret")
        b.type("dialog input[name=name]", ".db")
        b.type("dialog textarea", VALUE)
        b.wait("not start with a dot")
        b.type("dialog input[name=name]", "db")
        self.look("set")
        b.press("Set the secret")
        b.wait("1 stored secret, 0 in use")
        self.assertTrue(all("400" in line for line in b.errors()))

        self.c.rpc(
            "applyJob", job="www/prod/web", secrets={"A": "db"}, command='printf %s "$A" | sha256sum; exec sleep 999'
        )
        self.wait_value()
        self.c.rpc("setSecret", role="www", name="unused-" + "long" * 30, value="x")
        b.open(PAGE, "2 stored secrets, 1 in use")
        self.look("list")
        before = self.stored()["db"]
        b.press("Replace")
        b.type("dialog textarea", "new")
        b.wait("It is used by www/prod/web.")
        b.wait("Running tasks keep the old value")
        self.run_command_of_dialog()
        between = self.stored()["db"]
        b.press("Replace the value")
        wait_until(lambda: before < between < self.stored()["db"], 60, what="the new value")

        self.key.write_text("B" * 43 + "=")
        self.c.scheduler.popen.send_signal(signal.SIGHUP)
        wait_until(lambda: "reloaded" in self.c.scheduler.log, 60, what="the reload")
        b.open(PAGE, "The leader can't decrypt 2 of 2 secrets")
        self.look("unreadable")
        b.press("Delete")
        b.wait("new tasks of www/prod/web stay pending")
        self.run_command_of_dialog()
        b.open(PAGE, "1 of 1 secret")
        b.press("Delete")

        # The response is slower than the dialog's next dry run, which would find no secret.
        b.js("""const real = window.fetch;
                const late = response => new Promise(go => setTimeout(go, 3000, response));
                const deletes = url => /deleteSecret(?!.dryRun)/.test(url);
                window.fetch = (url, ...more) => deletes(url) ? real(url, ...more).then(late) : real(url, ...more)""")
        b.press("Delete the secret")
        b.wait("No secret is stored")
        self.assertEqual((self.stored(), b.errors()), ({}, []))


if __name__ == "__main__":
    unittest.main()
