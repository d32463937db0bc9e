"""Certificates that expire (docs/reference/access.md#https): the warnings, and the instances that are not stopped."""

import json
import os
import pathlib
import re
import signal
import ssl
import time
import unittest
from unittest import mock

from certs import Authority, openssl
from clock import LIBRARY
from cluster import Cluster, free_port, wait_until
from command_line import client_env, run_aurora
from secured import recording_server, succeed, write
from tiers import extended

DAY_S = 86400
WITH_FILE = {"command": "sleep 999", "files": {"a": {"text": "b"}}, "update": {"watch": "1s"}}


def joined(*paths):
    return "".join(pathlib.Path(path).read_text() for path in paths)


class CertificatesTest(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(simulate=True, start=False))
        self.s, self.ca = self.c.scheduler, Authority(self.c.dir)

    def serve_https(self, days=365, shift_s=0):
        with mock.patch.dict(os.environ, LD_PRELOAD=LIBRARY, FAKETIME=f"{shift_s:+}"):
            cert, key = self.ca.issue("https", days=days)
        self.s.argv += [f"-https_port={free_port()}", f"-tls_cert={cert}", f"-tls_key={key}"]
        self.c.start()

    def reload(self):
        self.s.popen.send_signal(signal.SIGHUP)

    def wait_for_days(self, use, days):
        def days_left():
            text = self.s.request("GET", "/metrics")[2].decode()
            found = re.search(rf'aurora_certificate_expiry_timestamp_seconds{{use="{use}"}} (\S+)', text)
            return found and round((float(found[1]) - time.time()) / DAY_S)

        wait_until(lambda: days_left() == days, pause=0.2, what=f"{use} has {days} days left")

    def aurora(self, *words, **options):
        return run_aurora(*words, env=client_env(self.s.http_port), **options).stdout

    def running(self, name):
        return [t["assignedTask"]["taskId"] for t in self.c.tasks(jobName=name, statuses=["RUNNING"])]

    def create(self, name, job):
        self.aurora("job", "create", f"www/prod/{name}", "-", job=job)
        return wait_until(lambda: self.running(name))

    def update(self, name, job):
        self.aurora("job", "run", "--detach", "-", job=job | {"job": f"www/prod/{name}", "command": "sleep 998"})

    def wait_blocked(self, name, why):
        def status():
            return json.dumps(self.c.rpc("getJobStatus", job={"role": "www", "environment": "prod", "name": name}))

        wait_until(lambda: re.search(f"{why}.*agents need it", status()), 150, 0.5, what=f"{name} waits")

    def wait_replaced(self, name, before):
        wait_until(lambda: self.running(name) not in ([], before), what=f"{name} is replaced")

    def test_the_warning_begins_30_days_before(self):
        self.serve_https(days=31)
        self.wait_for_days("https", 31)
        self.assertNotIn("certificate-expiring", self.s.log)
        cert, _ = self.ca.issue("https", days=30)
        self.reload()
        self.wait_for_days("https", 30)
        self.assertEqual(self.s.log.count(f"WARN certificate-expiring file={cert}"), 1)

    def test_issuers_and_peers(self):
        short, unrelated = self.ca.path("short", "pem"), Authority(self.c.dir, "other").issue("unrelated", days=-1)[0]
        openssl("x509", "-in", self.ca.cert, "-signkey", self.ca.key, "-days", "20", "-out", short)
        cas = write(self.c.dir, "cas.pem", joined(unrelated, short))
        for process, days in ((self.c.master, 10), (self.s, 365)):
            cert, key = self.ca.issue(process.name, days=days)
            settings = {"ENABLED": "1", "CERT_FILE": cert, "KEY_FILE": key, "CA_FILE": cas}
            settings |= {"VERIFY_SERVER_CERT": "1", "VERIFY_IPADD": "1"}
            process.env |= {f"LIBPROCESS_SSL_{name}": value for name, value in settings.items()}
        self.c.master.tls = ssl.create_default_context(cafile=self.ca.cert)
        self.serve_https()
        self.wait_for_days("libprocess", 20)
        self.wait_for_days("peer", 10)
        self.assertIn("The issuer /CN=ca of the certificate", self.s.log)
        self.assertIn(f"certificate-expiring address=127.0.0.1:{self.c.master.port}", self.s.log)

        # A renewed CA hides its predecessor. An issuer in the chain file counts.
        write(self.c.dir, "cas.pem", joined(unrelated, short, self.ca.cert))
        write(self.c.dir, "https.pem", joined(self.ca.path("https", "pem"), short))
        self.c.master.stop()
        self.ca.issue(self.c.master.name, days=15)
        self.c.master.start()
        self.reload()
        for use, days in (("libprocess", 365), ("https", 20), ("peer", 15)):
            self.wait_for_days(use, days)

    @extended
    def test_every_stop_waits_for_the_renewal(self):
        self.serve_https(days=-1)
        before = {"drained": self.create("drained", WITH_FILE)}
        host = self.c.tasks(jobName="drained")[0]["assignedTask"]["slaveHost"]
        self.c.master.post("/control/agents/add", {"hostname": "second"})
        self.aurora("agent", "drain", "--detach", host)
        before |= {name: self.create(name, WITH_FILE) for name in ("updated", "restarted")}
        self.update("updated", WITH_FILE)
        succeed(self.c, "restartJob", job={"role": "www", "environment": "prod", "name": "restarted"})
        cron = {"command": "sleep 999", "files": WITH_FILE["files"], "cron": "* * * * *", "overlap": "kill"}
        self.aurora("job", "run", "-", job=cron | {"job": "www/prod/cron"})
        self.aurora("cron", "start", "www/prod/cron")

        # A job that downloads nothing goes on.
        plain = self.create("plain", {"command": "sleep 999"})
        self.update("plain", {})
        self.wait_replaced("plain", plain)

        self.wait_blocked("cron", "expired on")
        before["cron"] = wait_until(lambda: self.running("cron"))
        for name, tasks in before.items():
            self.wait_blocked(name, "expired on")
            self.assertEqual(self.running(name), tasks)
        self.ca.issue("https")
        self.reload()
        for name, tasks in before.items():
            self.wait_replaced(name, tasks)

    def assert_an_update_waits(self, why):
        before = self.create("web", WITH_FILE)
        self.update("web", WITH_FILE)
        self.wait_blocked("web", why)
        self.assertEqual(self.running("web"), before)

    def test_a_certificate_from_the_future(self):
        self.serve_https(shift_s=DAY_S)
        self.assert_an_update_waits("is not valid before")

    def test_the_last_minutes(self):
        self.serve_https(days=1, shift_s=290 - DAY_S)
        self.assert_an_update_waits("expires on")

    def test_the_certificate_of_a_proxy(self):
        url, _ = recording_server(self, 200, certificate=self.ca.issue("proxy", days=-1))
        self.s.argv.append(f"-task_files_url={url.replace('127.0.0.1', 'localhost')}")
        self.serve_https()
        self.wait_for_days("task_files", -1)
        self.assert_an_update_waits("task_files_url. expired on")

    def test_downloads_over_http_need_no_certificate(self):
        self.s.argv.append(f"-task_files_url=http://127.0.0.1:{self.s.http_port}")
        self.serve_https(days=-1)
        before = self.create("web", WITH_FILE)
        self.update("web", WITH_FILE)
        self.wait_replaced("web", before)


if __name__ == "__main__":
    unittest.main()
