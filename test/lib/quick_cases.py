"""What `make test` leaves to the extended tier: the costliest programs, and all but one case of the slow modules.

As a program, this runs a module without its quick case: quick_cases.py test/e2e/test_ui.py [OPTIONS OF UNITTEST]
"""
import sys
import unittest
from pathlib import Path

COSTLY = {
    "admin_peers", "admin_peers_quorum", "admin_streams", "core_sched_random", "core_update_requests",
    "test_agent_upkeep", "test_alerts", "test_auth", "test_backup", "test_backup_trust", "test_bundles", "test_catchup",
    "test_check", "test_client_admin", "test_client_security", "test_codec_interop", "test_compose", "test_daily_work",
    "test_demo", "test_disks", "test_dns", "test_events", "test_extended_jobs", "test_faults", "test_full_limits",
    "test_guides", "test_hand_over", "test_launch_commands", "test_local_containers", "test_log_tool",
    "test_manual_jobs", "test_membership", "test_mesos_local", "test_model", "test_names", "test_openapi",
    "test_overload", "test_package", "test_parity", "test_permissions", "test_private_reads", "test_releases",
    "test_replica_faults", "test_restore", "test_rig", "test_run", "test_runner", "test_secrets",
    "test_security_settings", "test_several_jobs", "test_sizes", "test_stored_secrets", "test_streaming",
    "test_successor", "test_supervisors", "test_task_containers", "test_task_exec", "test_task_tools", "test_threads",
    "test_tls", "test_tls_rollout", "test_transfer_agents", "test_trial_life", "test_tutorial", "test_ui_commands",
    "test_ui_daily", "test_ui_failover", "test_ui_large", "test_ui_library", "test_ui_secrets", "test_ui_states",
    "test_volume_database", "test_volumes",
}

# A quick case must not need the git history.
QUICK_CASES = {
    # Pages in a browser.
    "test_ui": "Strings.test_html",
    # Container engines, and each kind of launch.
    "test_check_probes": "Probes.test_a_rejected_job_is_not_the_fault_of_the_agent",
    "test_command_contract": "Choices.test_a_task_ends_with_the_program_of_setsid",
    "test_containers": "Containers.test_files",
    "test_launch_table": "Table.test_command",
    "test_stock_images": "StockImages.test_a_failing_check_ends_a_docker_task",
    "test_trial_containers": "Trial.test_root_stays_in_its_container",
    # Faults of replicas, disks and ZooKeeper.
    "test_admission": "CopyTest.test_a_paused_original_stops",
    "test_dns_failover": "Group.test_with_heartbeats",
    "test_failover": "LeaderTest.test_killed",
    "test_quorum": "QuorumTest.test_with_the_own_folder",
    "test_rejected_start": "RejectedStart.test_corrupt_journal",
    "test_replicas": "ResizeTest.test_a_single_scheduler_needs_a_group_to_grow",
    "test_scrub": "Single.test_a_snapshot_replaces_a_corrupt_record",
    "test_zookeeper": "RivalTest.test_a_rival_in_curators_form",
    "test_zookeeper_addresses": "AddressTest.test_every_address_is_tried",
    # Installing, upgrading, and the operator's manual.
    "test_docs": "TextTest.test_links",
    "test_mesos_settings": "FlagsTest.test_an_agent_needs_only_the_master_and_its_address",
    "test_nginx": "NginxTest.test_client_through_a_follower",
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
