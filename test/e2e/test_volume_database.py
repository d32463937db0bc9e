"""A real PostgreSQL is grown, exported, restored into another job and moved, while a client counts its commits."""
import contextlib
import itertools
import subprocess
import threading
import unittest
from pathlib import Path

import test_volume_growth
from browser import Browser, axe_source, violations
from cluster import wait_until
from official_images import add_postgres
from real_mesos import AGENT_IP
from test_volume_growth import IS_REAL, filler
from test_volumes import KEY
from tiers import extended, in_ci

TIER = "full"

PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin/postgres")).parent
IMAGE, PASSWORD = "localhost/postgres:test", "password"
NAME, COPY = KEY.rpartition("/")[2], "www-data/prod/restored"
# SIGTERM waits for the client's session, so each stop ends in SIGKILL, and each start replays the write-ahead log.
COMMON = {"ram": 256, "stop": "1s", "update": {"watch": "0s"}}


class DatabaseTest(test_volume_growth.GrowthCase):
    def psql(self, name, *words):
        """The command line for the job's present task."""
        tasks = self.c.tasks(jobName=name, statuses=["RUNNING"])
        if not tasks:
            return ["false"]
        address = f"{AGENT_IP if IS_REAL else '127.0.0.1'}:{tasks[0]['assignedTask']['assignedPorts']['sql']}"
        url = f"postgres://postgres:{PASSWORD}@{address}/postgres?connect_timeout=5&tcp_user_timeout=5000"
        return [PROGRAMS / "psql", "-XqAt", "-vON_ERROR_STOP=1", *words, url]

    def query(self, name, sql):
        def attempt():
            done = subprocess.run(self.psql(name, "-c", sql), capture_output=True, text=True, check=False)
            return done.returncode == 0 and done
        return wait_until(attempt, 180, pause=0.5, what=sql).stdout.split()

    def commit_until(self, stop):
        numbers = itertools.count()
        while not stop.wait(0.5):
            with (contextlib.suppress(BrokenPipeError),
                  subprocess.Popen(self.psql(NAME), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   stderr=subprocess.DEVNULL, text=True) as session):
                while not stop.wait(0.02):
                    number = str(next(numbers))
                    print(f"insert into numbers values ({number});\n\\echo committed", file=session.stdin, flush=True)
                    if session.stdout.readline() != "committed\n":
                        break
                    self.committed.append(number)

    def assert_has(self, name, numbers):
        self.assertEqual(set(numbers) - set(self.query(name, "select n from numbers")), set())

    def check_original(self):
        """It commits again, and has lost nothing. Returns the commits so far."""
        wanted = len(self.committed) + 20
        wait_until(lambda: len(self.committed) >= wanted, 180, what="further commits")
        so_far = list(self.committed)
        self.assert_has(NAME, so_far)
        return so_far

    def place(self):
        volume, = (v for v in self.volumes() if v["job"]["name"] == NAME and not v.get("spare"))
        return volume["host"], volume["sizeMb"]

    def grow_restore_and_move(self, fields, **data):
        def job(size_mb):
            return COMMON | fields | {"data": {"size": size_mb, **data}}

        self.run_client("job run KEY", job(100))
        self.query(NAME, "create table numbers (n int primary key)")
        self.committed, stop = [], threading.Event()
        client = threading.Thread(target=self.commit_until, args=[stop], daemon=True)
        client.start()
        self.addCleanup(client.join, 60)
        self.addCleanup(stop.set)
        self.check_original()

        self.run_client("job run KEY", job(200))
        exported = self.check_original()
        source, size_mb = self.place()
        self.assertEqual((size_mb, self.reserved_mb()), (200, 200))

        self.run_client(f"volume export --stop KEY/0 {self.c.dir}/db.tar")
        self.check_original()
        self.assertIn(f"volume import --stop {COPY}/0", self.run_client(f"job run {COPY}", job(200)))
        self.run_client(f"volume import --stop --yes {COPY}/0 {self.c.dir}/db.tar")
        self.assert_has("restored", exported)

        # The copy keeps the grown size although the job no longer asks for it, and can grow in turn.
        self.run_client("job revert KEY")
        self.run_client("volume move --yes KEY/0")
        self.check_original()
        target = "host2" if source == "host1" else "host1"
        self.assertEqual(self.place(), (target, 200))
        self.run_client("job run KEY", job(300))
        print(len(self.check_original()), "commits")
        self.assertEqual(self.place(), (target, 300))

    @extended
    def test_as_a_command(self):
        self.start_with_docker(agents=2)
        command = (f"[ -e data/pg ] || {PROGRAMS}/initdb --no-sync -U postgres data/pg; rm -f data/pg/postmaster.pid; "
                   "echo host all all all trust >data/pg/pg_hba.conf; "
                   f"exec {PROGRAMS}/postgres -D data/pg -h 0.0.0.0 -p $PORT_sql -k '' "
                   "-c dynamic_shared_memory_type=mmap")
        self.grow_restore_and_move({"command": command, "ports": ["sql"]})

    @extended
    def test_in_docker(self):
        self.start_with_docker(agents=2)
        add_postgres(self.engine, IMAGE)
        self.grow_restore_and_move({"docker": {"image": IMAGE}, "env": {"POSTGRES_PASSWORD": PASSWORD},
                                    "ports": {"sql": {"container": 5432}}}, mount="/var/lib/postgresql/data")


@in_ci
class PageTest(test_volume_growth.GrowthCase):
    @unittest.skipIf(IS_REAL, "the page does not depend on the agents")
    def test_the_job_page_shows_use_spares_and_transfers(self):
        self.start()
        self.run_client("job run KEY", filler(10, 9))
        self.content()
        self.run_client("volume move --yes KEY/0")
        browser = Browser(f"http://127.0.0.1:{self.c.scheduler.http_port}")
        self.addCleanup(browser.close)
        browser.open(f"/scheduler/{KEY}", "2 data volumes")
        for text in "9 MB of 10 MB", "90%", "spare", "Move to host", "succeeded":
            browser.wait(text)
        self.assertFalse(violations(browser, axe_source()))


if __name__ == "__main__":
    unittest.main()
