"""Three servers from the .deb files, under a visitor: an upgrade, the way back, and the loss of every machine.

It needs a real Mesos and the packages (`make test-mesos`). The tests run in the order of their names.
"""
import re
import shlex
import unittest
from pathlib import Path

import offsite
from debian_image import BUILD, install_packages
from machines import Machine
from restored_shop import serve_repository
from setup_cluster import AGENTS, SERVERS
from visited_cluster import VisitedCluster

TIER = "mesos"


class PackagesTest(VisitedCluster):
    @classmethod
    def install(cls, machine: Machine, build: Path) -> None:
        install_packages(machine, build)

    def change_to(self, build: Path) -> None:
        tasks = self.running()
        for machine in self.machines.values():
            self.install(machine, build)
        version = (build.parent / "VERSION").read_text().strip()
        self.assertIn(f"Upgraded to {version}", self.type("sudo aurora-setup upgrade"))
        self.assert_runs_installed_programs()
        self.assert_undisturbed(tasks)

    def test_1_the_last_release_runs_a_shop(self) -> None:
        self.open_shop()
        self.visitor.run(f"tar -C /mnt -xf {offsite.FORMAT_1} config keys")
        serve_repository(self.visitor, "/mnt", self.visitor.address)
        self.give_repository()
        self.type("sudo aurora-setup init --mesos --offsite restic.env")

    def give_repository(self) -> None:
        self.type(f"printf %s {shlex.quote(self.visitor.run('grep RESTIC /srv/restic.env').stdout)} >restic.env")

    def test_2_the_upgrade_restarts_no_task(self) -> None:
        self.change_to(BUILD)

    def test_3_the_way_back_restarts_no_task(self) -> None:
        self.assertIn("OK: A rollback", self.type("aurora_admin check --rollback-to=0.11.0"))
        self.change_to(self.first_build)

    def test_4_the_copies_of_the_last_release_outlast_every_machine(self) -> None:
        saved = set(re.findall(r"POST (\d+) ok", "\n".join(self.visits())))
        self.type("aurora volume backup --stop www-data/prod/db/0 && aurora_admin offsite_backup_now")
        for name in *SERVERS, *AGENTS:
            self.lose(name)

        for i, name in enumerate(SERVERS + AGENTS, 1):
            self.add_machine(name, f"10.0.0.{i}")
        self.lend_postgresql()
        self.give_repository()
        self.type("sudo aurora-setup init --mesos --ip 10.0.0.1")
        self.type("sudo aurora-setup add-agent --no-probe node1 node2")
        self.type("sudo aurora-setup add-servers aurora2 aurora3")
        self.assertIn("Everything is restored", self.type("sudo aurora-setup restore --yes restic.env"))

        # Status 0 means that each edge serves the site now.
        for name in SERVERS:
            self.assertLessEqual(saved, set(self.visitor.run(f"curl -sSf -H 'Host: shop.test' {name}").stdout.split()))
        earlier = len(self.visits())
        self.assertIn("barley", self.run_job("upload", command="cat up/file", storage={"uploads": "up"}, service=False))
        self.await_redundancy()
        self.assertEqual({line.rpartition(" ")[2] for line in self.visits()[earlier:]}, {"ok"})
        print(f"{len(saved)} saved rows are back", flush=True)


if __name__ == "__main__":
    unittest.main()
