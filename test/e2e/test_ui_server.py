"""What the first page says of one server: the real use of the machine, and production data without a backup."""
import json
import os
import re
import shutil
import subprocess
import unittest
import urllib.request

from browser import Browser, axe_source, violations
from cluster import wait_until
from engines import Engine
from local_server import Server
from task_client import DEADLINE_S, TaskClientTest
from tiers import extended

TIER = "ci"

IMAGE = "localhost/large:test"
# Four processes share 60 MB, as those of a database do.
SHARING = """head -c 7M /dev/urandom >uploads/a; head -c 5M /dev/urandom >own
exec /usr/bin/python3 -c 'import os, time; kept = os.urandom(60 << 20); os.fork(); os.fork(); time.sleep(999)'"""


class MachineTest(TaskClientTest):
    ROLE = "www-data"

    def setUp(self):
        engine = Engine("docker").start()
        self.addCleanup(engine.stop)
        engine.add_image(IMAGE, files={"www/large": "x" * (20 << 20)})
        engine.run("tag", IMAGE, f"{IMAGE}2")
        self.c = Server()
        self.addCleanup(self.c.close)
        self.c.start()
        self.deploy("web", SHARING, ram=512, storage={"uploads": "uploads"})
        wait_until(lambda: [f for f in self.c.work_dir.rglob("own") if f.stat().st_size == 5 << 20], DEADLINE_S, 0.2)

    def machine(self):
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://127.0.0.1:{self.c.http_port}/api/v1/machine", timeout=DEADLINE_S) as response:
            return json.load(response)

    def test_the_figures(self):
        def measured():
            machine = self.machine()
            (web,) = (task for task in machine["tasks"] if task["name"] == "www-data/prod/web")
            return "stored" in machine and web["diskMb"] >= 5 and 60 < web["ramMb"] < 100 and machine

        wait_until(measured, DEADLINE_S, 0.5)
        machine = wait_until(measured, DEADLINE_S, 0.5)
        stored = machine["stored"]
        self.assertEqual(stored["directories"], [{"name": "www-data/prod/uploads", "mb": 7}])
        self.assertLess(stored["oldSandboxesMb"], 1)
        self.assertTrue(stored["complete"])

        # The two tags share their layer.
        self.assertEqual({i["name"] for i in stored["images"] if i["mb"] > 20}, {IMAGE, f"{IMAGE}2"})
        self.assertTrue(20 < stored["imagesMb"] < 35, stored)

        # This Docker has its images on another file system.
        self.assertEqual([disk["path"] for disk in machine["disks"][:2]], [str(self.c.work_dir), "/run/docker-data"])
        self.assertAlmostEqual(machine["disks"][1]["usedMb"], shutil.disk_usage("/run").used / 2**20, delta=2)

        def agrees_with_free():
            total, *_, available = subprocess.check_output(["free", "-m"]).splitlines()[1].split()[1:]
            return abs(self.machine()["ramMb"] - (int(total) - int(available))) < 100

        wait_until(agrees_with_free, DEADLINE_S, 0.5)

    @extended
    def test_the_first_page(self):
        database = {"docker": {"image": IMAGE}, "data": {"size": 50, "mount": "/srv"}}
        self.deploy("copy", job="www-data/devel/copy", **database)
        self.deploy("db", "head -c 9437184 /dev/urandom >/srv/a; while usleep 20000; do :; done", **database)
        b = Browser(f"http://127.0.0.1:{self.c.http_port}")
        self.addCleanup(b.close)
        b.open("/scheduler", "1 thing needs attention")
        self.assertRegex(b.find(".todo").text, r"Never backed up\s+www-data/prod/db/0, \S+/prod/uploads \(shared\)\. ")
        self.assertRegex(b.find("#backups").text, r"(?s)prod/db.*prod/uploads.*devel/copy")

        b.press("List everything")
        for column, pattern in (("Memory", r"Jobs have reserved \d+ MB"), ("Memory", r"prod/web\s+[6-9]\d MB"),
                                ("Disk", r"prod/uploads\s+shared\s+7 MB"), ("Disk", r"prod/db\s+volume\s+9 MB"),
                                ("Disk", r"Images\s+\d\d MB"), ("Disk", IMAGE), ("CPU", r"prod/db\s+\d+\.\d%")):
            group = b.find(f"[aria-label={column}]")
            wait_until(lambda g=group, p=pattern: re.search(p, g.text), DEADLINE_S, 0.5, what=pattern)
        self.assertEqual(violations(b, axe_source()), [])
        b.press("Only the largest")
        for width in (1280, 390):
            b.size(width)
            self.assertFalse(b.too_wide())
            if os.environ.get("SCREENSHOTS"):
                b.screenshot(f"{self.c.build}/screenshots/server-{width}.png")
        self.assertNotRegex(b.text(), "undefined|NaN")
        self.assertEqual(b.errors(), [])


if __name__ == "__main__":
    unittest.main()
