"""Today's programs open what a server of each release has stored beside its jobs (test/lib/stored_site.py)."""
import json
import subprocess
import unittest
from pathlib import Path
from typing import Any

from cluster import Cluster, wait_until
from command_line import client_env, run_aurora
from engines import Engine
from local_server import Server
from releases import RELEASES
from stored_containers import add_programs, aurora, inside
from stored_passwords import guarded_paths
from stored_site import FIXED_PORT, TALKER, archive_of, new_server, task_ids

TIER = "ci"

ENGINE = Engine("docker")
WITH_SITES = RELEASES[RELEASES.index("1fefb5a8"):]


def unpack(commit: str, directory: str) -> Any:
    subprocess.run(["tar", "--xattrs", "--acls", "-xf", archive_of(commit), "-C", directory], check=True)
    return json.loads(Path(directory, "expected.json").read_text())


class StoredSitesTest(unittest.TestCase):
    def check_output(self, server: Server, between: str) -> None:
        for option, line in ("--until", "early\n"), ("--since", "late\n"):
            done = run_aurora("task", "logs", option, between, TALKER, env=client_env(server.http_port))
            self.assertEqual(done.stdout, line, done.stderr)

    def check_passwords(self, server: Server) -> None:
        self.assertEqual(guarded_paths(server), {"/": True, "/api": True, "/hooks": False})
        self.assertNotIn("route_undecided", aurora(server, "status", "--json", status=None))

    def check_port(self, server: Server) -> None:
        aurora(server, "job", "run", "--detach", "www-data/test/rival", "-", job=FIXED_PORT, status=None)
        wait_until(lambda: "www-data/prod/stopped" in aurora(server, "job", "status", "www-data/test/rival"), 60,
                   what="the port is kept")

    def check_layout(self, server: Server) -> None:
        def files() -> str:
            return aurora(server, "task", "exec", "www-data/prod/db/0", "--", "cat", "/a/file", status=None)

        wait_until(files, 120, pause=0.5, what="the job runs")
        self.assertEqual(inside(server, "cat /a/file /b/file"), "first\nsecond\n")

    def test_a_server_keeps_its_layout_passwords_port_and_times_of_output(self) -> None:
        self.addCleanup(ENGINE.start().stop)
        for commit in WITH_SITES:
            with self.subTest(commit):
                server = new_server()
                try:
                    expected = unpack(commit, server.dir)
                    ENGINE.run("load", f"--input={server.dir}/image.tar")
                    add_programs(server)
                    server.start()
                    self.check_layout(server)
                    self.check_passwords(server)
                    self.check_port(server)
                    self.check_output(server, expected["between"])
                finally:
                    server.close()

    def test_a_compressed_state_file_opens_whole(self) -> None:
        for commit in WITH_SITES:
            with self.subTest(commit), Cluster(agents=0, simulate=True, start=False) as c:
                expected = unpack(commit, c.dir)["state_file"]
                c.start()
                name = expected["name"].removesuffix(".zst")
                self.assertFalse(Path(c.dir, "backups", name).exists())
                self.assertEqual(c.rpc("stageRecovery", backupId=expected["name"])["responseCode"], "OK")
                staged = c.rpc("queryRecovery", query={})["result"]["queryRecoveryResult"]["tasks"]
                self.assertEqual(task_ids(staged), expected["tasks"])


if __name__ == "__main__":
    unittest.main()
