"""Today's programs open what a server of each release has stored (test/lib/stored_server.py)."""
import json
import shlex
import subprocess
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path

from plain_server import PlainServer
from releases import RELEASES
from restored_shop import serve_repository
from stored_server import SERVER, archive_of, contents, job_addresses, served_certificate, visit

TIER = "ci"

WITH_SERVERS = RELEASES[RELEASES.index("0a334dae"):]
WITH_ADDRESSES = RELEASES[RELEASES.index("394f7f58"):]


class StoredServersTest(unittest.TestCase):
    def for_each_release(self, check: Callable[[PlainServer, dict], None], commits: list[str] = WITH_SERVERS) -> None:
        """Gives `check` a new machine, whose /mnt has the release's archive unpacked."""
        for commit in commits:
            with self.subTest(commit), tempfile.TemporaryDirectory() as directory:
                subprocess.run(["tar", "-xf", archive_of(commit), "-C", directory], check=True)
                server = PlainServer("stored", Path(directory))
                try:
                    serve_repository(server, "/mnt/repository")
                    check(server, json.loads(Path(directory, "expected.json").read_text()))
                finally:
                    server.close()

    def test_the_server_starts_from_its_settings_log_and_checkpoint(self) -> None:
        def check(server: PlainServer, expected: dict) -> None:
            server.run("tar -C / -xf /mnt/machine.tar")
            server.run("for unit in local scheduler edge; do systemctl restart aurora-$unit; done")
            self.assertEqual(contents(server, expected["token"]), expected["contents"])

        self.for_each_release(check)

    def test_the_edge_serves_its_routes_without_a_scheduler(self) -> None:
        def check(server: PlainServer, expected: dict) -> None:
            server.run("tar -C / -xf /mnt/machine.tar && systemctl restart aurora-edge")
            server.run(f"cd /srv && echo served >page && setsid -f python3 -c {shlex.quote(SERVER)} &>/dev/null")
            self.assertEqual(visit(server, "page"), "served\n")
            self.assertEqual(served_certificate(server), expected["certificate"])

        self.for_each_release(check)

    def test_jobs_keep_their_addresses_without_a_scheduler(self) -> None:
        def check(server: PlainServer, expected: dict) -> None:
            server.run("tar -C / -xf /mnt/machine.tar && systemctl restart aurora-local-addresses")
            self.assertEqual(job_addresses(server), expected["addresses"])

        self.for_each_release(check, WITH_ADDRESSES)

    def test_the_offsite_copy_restores_a_new_machine(self) -> None:
        def check(server: PlainServer, expected: dict) -> None:
            server.run("aurora-setup restore --yes /srv/restic.env")
            self.assertEqual(contents(server, expected["token"]), expected["contents"])

        self.for_each_release(check)


if __name__ == "__main__":
    unittest.main()
