"""The second year of a cluster on a real Mesos, under steady reads and writes (`make test-mesos`).

The last release sets it up. The tests run in the order of their names on that cluster. The check of a release runs only
some of them (CLUSTER_CASES in test/release_check.py), so those must need nothing from the others.
"""
import json
import re
import shlex
import unittest

from debian_image import BUILD, install_build
from releases import number_of
from restored_shop import serve_repository
from setup_cluster import SERVERS
from visited_cluster import VisitedCluster

TIER = "mesos"

OPERATORS_FILES = "md5sum /etc/default/aurora-*"


class LifeTest(VisitedCluster):
    def test_1_the_last_release_runs_a_shop(self) -> None:
        self.open_shop()

    def test_2_an_interrupted_upgrade_completes(self) -> None:
        tasks = self.running()
        self.reboot("aurora1")
        for name in "aurora1", "aurora2", "node1":
            install_build(self.machines[name])
        self.await_redundancy()
        with self.nothing_changes():
            self.assertRegex(self.type("sudo aurora-setup upgrade", status=1), "(?s)aurora3: it has .*node2: it has ")

        for name in "aurora3", "node2":
            install_build(self.machines[name])
        with self.nothing_changes():
            self.assertIn("would start aurora-mesos-agent", self.type("sudo aurora-setup upgrade --dry-run"))
        self.assertIn("killed after", self.type_with_interruptions("sudo aurora-setup upgrade", "aurora3: "))
        self.assert_runs_installed_programs()
        with self.nothing_changes():
            self.type("sudo aurora-setup upgrade", "aurora2")
        self.assert_undisturbed(tasks)

    def test_2_the_way_back_restarts_no_task(self) -> None:
        """The list of docs/upgrading.md, and then the upgrade once more."""
        tasks = self.running()
        self.assertIn("OK: A rollback", self.type(f"aurora_admin check --rollback-to={number_of(self.first_build)}"))
        for build in self.first_build, BUILD:
            for machine in self.machines.values():
                install_build(machine, build)
            self.assertIn("start aurora-scheduler", self.type("sudo aurora-setup upgrade"))
            self.assert_runs_installed_programs()
            self.assert_undisturbed(tasks)
            self.type("aurora status && aurora_admin scheduler_snapshot")

    def test_3_each_server_reboots_in_both_orders(self) -> None:
        tasks = self.running()
        for name in *SERVERS, *reversed(SERVERS):
            self.reboot(name)
            self.await_redundancy()
        self.assert_undisturbed(tasks)

    def test_4_each_part_is_killed_on_all_servers(self) -> None:
        tasks = self.running()
        for unit in "aurora-zookeeper", "aurora-mesos-master", "aurora-scheduler", "aurora-edge":
            for name in SERVERS:
                self.machines[name].run(f"systemctl kill --kill-whom=main -s KILL {unit}")
            self.await_redundancy()
        self.assert_undisturbed(tasks)

    def test_5_an_option_reaches_all_servers(self) -> None:
        tasks, files = self.running(), [self.type(OPERATORS_FILES, name) for name in SERVERS]
        serve_repository(self.visitor, "/mnt", self.visitor.address)
        self.type(f"printf %s {shlex.quote(self.visitor.run('grep RESTIC /srv/restic.env').stdout)} >restic.env")
        self.type("sudo aurora-setup init --mesos --offsite restic.env --host admin.test --job-addresses")

        for name in SERVERS:
            flags = self.type("curl -sS -n --cacert /etc/aurora-bundles/ca.pem https://admin.test:8443/health "
                              "--resolve admin.test:8443:127.0.0.1 && ps -ww -C aurora-scheduler -o args", name)
            self.assertRegex(flags, "(?=.*-offsite_file=).*-job_addresses=")
        self.assertEqual([self.type(OPERATORS_FILES, name) for name in SERVERS], files)
        self.assert_undisturbed(tasks)

    def assert_replaced(self, tasks: set[str]) -> None:
        replicas = json.loads(self.type("aurora_admin replica list --json"))["replicas"]
        self.assertCountEqual([(r["name"], r["state"]) for r in replicas],
                              [(f"{name}:8081", "VOTER") for name in self.servers()])
        for name in self.servers():
            self.type(f"curl -sSf -H 'Host: shop.test' http://{name}/ && aurora job list", name)
        self.assertCountEqual(re.findall(r"edge-(\w+) .*\bvalid", self.type("aurora token list")), self.servers())
        self.assert_undisturbed(tasks)

    def test_6_a_lost_server_is_replaced_under_a_new_name(self) -> None:
        tasks, command = self.running(), "sudo aurora-setup replace-server aurora2 aurora4"
        self.lose_with_name("aurora2")
        self.add_machine("aurora4", "10.0.0.6")

        # Mesos must start although the name of a ZooKeeper server is gone.
        self.machines["aurora3"].run("systemctl restart aurora-mesos-master")
        with self.nothing_changes():
            self.assertIn("aurora2: it is down", self.type("sudo aurora-setup init --mesos --host b.test", status=1))
            self.assertIn("+ server.2=10.0.0.6:", self.type(f"{command} --dry-run"))
        self.assertIn("killed after", self.type_with_interruptions(command, "aurora3: start aurora-zookeeper"))
        with self.nothing_changes():
            self.type(command)
        self.assert_replaced(tasks)

    def test_7_a_server_keeps_its_name_at_another_address(self) -> None:
        tasks = self.running()
        self.lose_with_name("aurora3")
        self.add_machine("aurora3", "10.0.0.7")
        self.type("sudo aurora-setup replace-server aurora3", "aurora4")
        self.assert_replaced(tasks)

    def test_8_a_living_server_is_replaced(self) -> None:
        tasks = self.running()
        self.add_machine("aurora2", "10.0.0.2")
        self.type("sudo aurora-setup replace-server aurora4 aurora2")
        self.reboot("aurora4")
        self.assertNotRegex(self.type("ss -Hltn", "aurora4"), ":(80|2181|12181|5050|8083) ")
        self.lose("aurora4")
        self.assert_replaced(tasks)

        # The two replacements suffice.
        self.unplug("aurora1")
        self.wait_for("aurora_admin offsite_backup_now && echo copied.", "copied.", "aurora2")
        self.run_job("once", "aurora3", command="true", service=False)
        self.reboot("aurora1")
        self.assert_undisturbed(tasks)

    def test_9_a_group_of_three_grows_to_five(self) -> None:
        tasks = self.running()
        self.add_machine("aurora4", "10.0.0.6")
        self.add_machine("aurora5", "10.0.0.8")
        self.type("sudo aurora-setup add-servers aurora4 aurora5")
        self.assert_replaced(tasks)

    def test_9_an_interrupted_rotation_restarts_no_task(self) -> None:
        tasks, command = self.running(), "sudo aurora-setup rotate-credentials"
        with self.nothing_changes():
            self.type(f"{command} --dry-run")
        output = self.rotate_with_interruptions("aurora1: (make|start aurora-sch|create the edge)")
        self.assertIn("killed after", output)
        self.assert_undisturbed(tasks)

    def test_9_the_agent_with_the_data_is_removed(self) -> None:
        self.type("sudo aurora-setup remove-agent node1")
        self.lose("node1")
        self.assertEqual([line for line in self.failed_requests() if " 500 b'psql: " not in line], [])
        self.assertIn("barley", self.run_job("upload", command="cat up/file", storage={"uploads": "up"}, service=False))


if __name__ == "__main__":
    unittest.main()
