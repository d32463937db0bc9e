"""Today's programs open what a server of each release has stored about containers (test/lib/stored_containers.py)."""
import json
import subprocess
import unittest

from cluster import wait_until
from engines import Engine
from local_server import Server
from releases import RELEASES
from stored_containers import CHECK, KEY, ROW, add_image, add_programs, archive_of, aurora, inside

TIER = "ci"

ENGINE = Engine("docker")


def setUpModule() -> None:
    unittest.addModuleCleanup(ENGINE.start().stop)


class StoredContainersTest(unittest.TestCase):
    def check(self, server: Server, commit: str) -> None:
        subprocess.run(["tar", "--xattrs", "--acls", "-xf", archive_of(commit), "-C", server.dir], check=True)
        ENGINE.run("load", f"--input={server.dir}/image.tar")
        add_image(ENGINE, "later")
        add_programs(server)
        server.start()

        def has_passed_its_check() -> bool:
            status = server.rpc("getJobStatus", job={"role": "www-data", "environment": "prod", "name": "db"})
            return bool(status["result"]["jobStatusResult"]["available"])

        wait_until(lambda: ENGINE.containers() and has_passed_its_check(), 120, pause=0.5, what="the job is available")
        self.assertEqual(inside(server, "echo $EDITION; cat /srv/db/rows"), f"released\n{ROW}")
        self.assertEqual(json.loads(aurora(server, "job", "export", KEY))["health"]["command"], CHECK["command"])

    def test_a_job_returns_with_its_image_its_rescued_files_and_its_check(self) -> None:
        for commit in RELEASES[RELEASES.index("3b76c107"):]:
            with self.subTest(commit):
                server = Server()
                try:
                    self.check(server, commit)
                finally:
                    server.close()


if __name__ == "__main__":
    unittest.main()
