"""The page of a whole application, with a real edge and off-site backups.

SCREENSHOTS=1 sends requests for four minutes, and then writes the README's picture.
"""
import os
import random
import ssl
import time
import unittest

import test_ui_applications
from cluster import wait_until
from edges import WEB_SERVER, Edge
from offsite import Repository
from private_network import enter_private_network
from scene import key
from secured import DEADLINE_S, succeed, write
from transfers import FLAGS
from tree import ROOT

TIER = "full"

HOST = "shop.example.com"
FILE = """application: www/prod/store
jobs:
  - job: www/prod/db
    command: exec sleep 999
    data: {size: 100 MB, backup: {while: running}}
    update: {watch: 1s}
  - job: www/prod/migrate
    service: false
    command: test {{build}} != 42
  - job: www/prod/web
    command: exec /usr/bin/python3 -S SERVER
    env: {VERSION: "{{build}}"}
    instances: 2
    ports: [http]
    routes: [shop.example.com]
    shutdown_delay: 1s
    update: {watch: 1s}
  - job: www/prod/worker
    command: exec sleep 999
    env: {VERSION: "{{build}}"}
    update: {watch: 1s}
"""


def setUpModule():
    enter_private_network([])


class ShopTest(test_ui_applications.Case):
    flags = FLAGS

    def prepare(self):
        super().prepare()
        self.c.scheduler.argv[self.c.scheduler.argv.index("-cluster_name=test")] = "-cluster_name=west"
        repository = Repository(self.c.dir)
        repository.fill()
        repository.start()
        self.addCleanup(repository.kill9)
        self.c.scheduler.argv.append(f"-offsite_file={repository.file}")

    def start_edge(self):
        edge = Edge(self.c.dir, [self.b.base], token=self.token("create", "--edge", "edge1"),
                    options=["--https-port=443"])
        edge.https_port = 443
        return self.enterContext(edge)

    def take_picture(self, edge, tls):
        self.b.press("Differences from release")
        end = time.monotonic() + 240
        while time.monotonic() < end:
            edge.get(HOST, f"/sleep/{random.expovariate(25):.3f}", tls)
            time.sleep(random.expovariate(4))
        self.b.screenshot(f"{ROOT}/docs/images/ui-application.png")

    def test_the_page_has_its_address_requests_and_backups(self):
        edge = self.start_edge()
        file = FILE.replace("SERVER", write(self.c.dir, "server.py", WEB_SERVER))
        for build, message in (("41", "Open the shop"), ("42", "Add gift cards"), ("43", "Fix the migration")):
            succeed(self.c, "startRelease", request={"file": file, "values": {"build": build}, "message": message})
            wait_until(lambda: "activeRelease" not in self.application(), DEADLINE_S, pause=0.2)
        succeed(self.c, "backupVolume", job=key("www/prod/db"), instance=0, live=True)
        succeed(self.c, "applyJob", job="www/prod/other", command="exec sleep 999", data={"size": 16})
        wait_until(lambda: self.c.tasks(jobName="other", statuses=["RUNNING"]), DEADLINE_S, pause=0.2)

        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        edge.wait_for(HOST, b"43", tls=tls)

        self.log_in("owner")
        self.b.open(test_ui_applications.PAGE, "Release 3 is running")
        for text in (f"https://{HOST}", "Last 5 minutes", " ago"):
            self.b.wait(text)
        backups = self.b.find("[aria-label='Off-site backups'] tbody")
        self.assertRegex(backups.text, r"^www/prod/db/0\s+.* ago$")
        if os.environ.get("SCREENSHOTS"):
            self.take_picture(edge, tls)
        self.look("shop")


if __name__ == "__main__":
    unittest.main()
