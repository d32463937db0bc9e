"""Types docs/production.md on a server that aurora-setup has made. test/server.py does so in a new Debian."""
import tempfile
import unittest

from debian_image import install_build
from machines import Machines
from one_server import OUTSIDE, SERVER
from production import ACME, ProductionTest, enable_docker
from schedules import NOT_DUE

TIER = "ci"


class GuideTest(ProductionTest):
    # The waits are shorter than on the page, and the nightly backup cannot fall into the test.
    edits = {"update: {watch: 30s": "shutdown_delay: 5s\n    update: {watch: 1s", "0 * * * *": NOT_DUE}

    def test_from_a_repository_to_production(self) -> None:
        self.dir = self.enterContext(tempfile.TemporaryDirectory())
        machines = self.enterContext(Machines())
        self.server, self.outside = machines.add("server", SERVER), machines.add("outside", OUTSIDE)
        self.server.run("ln -s / /host && useradd -m ops")
        install_build(self.server)
        enable_docker(self.server)
        self.prepare()

        # The server's disk is in this machine's memory, which may be small.
        self.server.run("""echo 'LOCAL_FLAGS="--agent-resources=disk:20000;ports:[31000-32000]"' \\
            >>/etc/default/aurora-local""")
        output = self.server.run("SUDO_USER=ops aurora-setup init --email ops@example.com --offsite ~ops/restic.env "
                                 f"--acme-directory {ACME}").stdout
        print(output, flush=True)
        self.assertRegex(output, "docker +passed")
        self.assertNotIn("unknown", output)
        self.follow_the_guide()


if __name__ == "__main__":
    unittest.main()
