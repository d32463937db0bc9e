"""The slow end-to-end modules, and the one case of each that `make test` runs. It must not need the git history.

As a program, this runs a module without that case: quick_cases.py test/e2e/test_ui.py [OPTIONS OF UNITTEST]
"""
import sys
import unittest
from pathlib import Path

QUICK_CASES = {
    # Pages in a browser.
    "test_ui": "Strings.test_html",
    "test_ui_commands": "CommandsTest.test_scale",
    "test_ui_daily": "DailyTest.test_submit_reads_yaml",
    "test_ui_failover": "FailOver.test_scheduler_returns",
    # Container engines, and each kind of launch.
    "test_check_probes": "Probes.test_a_rejected_job_is_not_the_fault_of_the_agent",
    "test_command_contract": "Choices.test_a_task_ends_with_the_program_of_setsid",
    "test_compose": "Example.test_the_printed_command_sets_the_password",
    "test_containers": "Containers.test_files",
    "test_launch_commands": "Commands.test_on_the_host",
    "test_launch_table": "Table.test_command",
    "test_local_containers": "Docker.test_commands_users_and_variables",
    "test_names": "Docker.test_a_job_keeps_its_own_hosts_file",
    "test_stock_images": "StockImages.test_a_failing_check_ends_a_docker_task",
    "test_task_containers": "ContainersTest.test_docker",
    "test_trial_containers": "Trial.test_root_stays_in_its_container",
    # Faults of replicas, disks and ZooKeeper.
    "test_admission": "CopyTest.test_a_paused_original_stops",
    "test_disks": "DisksTest.test_follower",
    "test_dns_failover": "Group.test_with_heartbeats",
    "test_failover": "LeaderTest.test_killed",
    "test_faults": "FiveTest.test_two_die",
    "test_membership": "ZooKeeperDataTest.test_emptied",
    "test_model": "ModelTest.test_the_models_make_progress",
    "test_quorum": "QuorumTest.test_with_the_own_folder",
    "test_rejected_start": "RejectedStart.test_corrupt_journal",
    "test_replica_faults": "OldImage.test_an_old_image_does_not_vote",
    "test_replicas": "ResizeTest.test_a_single_scheduler_needs_a_group_to_grow",
    "test_scrub": "Single.test_a_snapshot_replaces_a_corrupt_record",
    "test_successor": "SuccessorTest.test_a_lagging_standby_gives_way",
    "test_zookeeper": "RivalTest.test_a_rival_in_curators_form",
    "test_zookeeper_addresses": "AddressTest.test_every_address_is_tried",
    # Installing, upgrading, and the operator's manual.
    "test_agent_upkeep": "UpkeepTest.test_other_choices_for_dockers_log_win",
    "test_bundles": "BundlesTest.test_a_further_scheduler_gets_the_login_and_the_ca",
    "test_docs": "TextTest.test_links",
    "test_mesos_settings": "FlagsTest.test_an_agent_needs_only_the_master_and_its_address",
    "test_nginx": "NginxTest.test_client_through_a_follower",
    "test_package": "PackageTest.test_installed_files",
    "test_releases": "InterfaceTest.test_the_interface_only_grows",
    "test_supervisors": "SystemdTest.test_service",
    "test_tls_rollout": "RolloutTest.test_leader_first",
    # Long scenarios of jobs, and load.
    "test_client_aurora": "FirstRecordingTest.test_01_help",
    "test_metric_pages": "MetricPagesTest.test_http_1_0_gets_the_length",
    "test_stack": "LargeJob.test_haproxy_follows_300_instances",
    "test_surge": "PerAgent.test_a_where_that_matches_no_agent_stops_nothing",
    "test_volume_updates": "VolumeUpdatesTest.test_a_retired_volume_stays_unused",
}


class WithoutQuickCase(unittest.TestLoader):
    def getTestCaseNames(self, case: type[unittest.TestCase]) -> list[str]:
        quick = QUICK_CASES.get(case.__module__)
        return [name for name in super().getTestCaseNames(case) if f"{case.__name__}.{name}" != quick]


if __name__ == "__main__":
    module = Path(sys.argv[1]).resolve()
    sys.path.insert(0, str(module.parent))
    unittest.main(module.stem, argv=sys.argv[1:], testLoader=WithoutQuickCase())
