"""Which test runs in which tier. Each test is in exactly one.

    quick   `make test`: needs only the Makefile's PKGS_QUICK, and no git history
    ci      .ci/run adds it: with the quick tier, at least one case of each end-to-end module
    full    `make test-all` adds it
    older   `make release-check`: runs the programs of a release before the last one
    mesos   `make release-check`: cannot run without a real Mesos

A program that TABLE does not list is quick, except for the cases that are marked @extended or @older_release.

As a program, this runs the cases of a module that are in the tiers of $TEST_TIER: tiers.py MODULE.py [OPTIONS]
"""
import os
import runpy
import sys
import unittest
from pathlib import Path
from typing import Any

QUICK, CI, FULL, OLDER, MESOS = TIERS = ("quick", "ci", "full", "older", "mesos")
NO_CASE = "no case of this module is in the tiers"

# A tier alone replaces "quick" for the program. If cases or classes follow, only they are in that tier, even if they
# are marked @extended, and the module's other cases are in the full tier.
TABLE = {
    # Unit tests.
    "admin_peers": [CI],
    "admin_peers_quorum": [CI],
    "admin_streams": [CI],
    "core_launch_signals": [FULL],
    "core_sched_random": [CI],
    "core_update_requests": [CI],
    # Deploying and updating.
    "test_app": [CI],
    "test_app_django": [FULL],
    "test_daily_work": [CI, "DailyWorkTest.test_canary_and_revert", "DailyWorkTest.test_cron"],
    "test_endpoints": [CI],
    "test_lifecycle": [CI],
    "test_replacements": [CI, "Replacements.test_two_drains_share_one_budget"],
    "test_several_jobs": [CI, "SeveralJobs.test_each_job_begins_after_the_one_before"],
    "test_surge": [CI],
    # Job files.
    "test_compose": [CI, "Example.test_the_printed_command_sets_the_password"],
    "test_extended_jobs": [CI, "Plans.test_sidecars_and_their_executor_count"],
    # Tasks on agents.
    "test_agent_upkeep": [CI, "UpkeepTest.test_images_go_only_from_a_full_disk"],
    "test_agent_year": [MESOS],
    "test_command_contract": [CI, "Choices.test_a_task_ends_with_the_program_of_setsid", "LastRelease"],
    "test_containers": [CI, "Containers.test_files"],
    "test_extract": [CI],
    "test_file_systems": [CI],
    "test_health_headers": [CI],
    "test_launch_commands": [CI, "Commands.test_docker_sends_the_stop_signal_of_the_image"],
    "test_launch_table": [CI, "Table.test_command"],
    "test_offsite": [CI],
    "test_secrets": [CI, "SecretsTest.test_missing_then_provided_then_replaced"],
    "test_shared_storage": [CI],
    "test_shared_transfers": [CI],
    "test_stock_images": [CI, "StockImages.test_a_failing_check_ends_a_docker_task"],
    "test_stored_secrets": [CI, "OneSchedulerTest.test_from_missing_to_deleted"],
    "test_transfer_agents": [CI, "GuideTest"],
    "test_volume_archives": [CI],
    "test_volume_containers": [CI],
    "test_volume_database": [CI, "PageTest"],
    "test_volume_growth": [CI],
    "test_volume_owners": [CI],
    "test_volume_transfers": [CI],
    "test_volume_updates": [QUICK, "VolumeUpdatesTest.test_a_retired_volume_stays_unused"],
    "test_volumes": [CI, "VolumesTest.test_data_outlives_everything_but_its_deletion"],
    # Output, files and commands of tasks.
    "test_logs_since": [CI],
    "test_run_like": [CI],
    "test_shipping": [CI, "DefaultsTest", "ShippingTest.test_labels"],
    "test_task_containers": [CI, "ContainersTest.test_an_image"],
    "test_task_exec": [CI, "CommandTest.test_a_terminal", "CommandTest.test_arguments_are_literal"],
    "test_task_tools": [CI, "ToolsTest.test_files_and_download", "ManyInstancesTest"],
    "test_trimmed_reads": [CI],
    # Names and load balancing.
    "test_dns": [CI, "Names"],
    "test_dns_failover": [QUICK, "Group.test_with_heartbeats"],
    "test_edge": [CI],
    "test_edge_cluster": [MESOS],
    "test_routes": [CI],
    "test_kept_names": [CI],
    "test_names": [CI, "Docker.test_running_tasks_see_a_job_come_and_go"],
    "test_route_certificates": [CI],
    "test_stack": [CI, "LargeJob.test_haproxy_follows_300_instances"],
    "test_traffic": [CI],
    # The replicated log.
    "test_backup": [CI, "RestoredTest.test_a_backup_of_aurora", "WrittenTest.test_a_backup_is_what_there_is"],
    "test_log_references": [CI],
    "test_setup_restore": [CI],
    "test_backup_trust": [CI, "RestoreTest"],
    "test_catchup": [CI, "CatchUpTest.test_away_during_a_truncation"],
    "test_disks": [CI, "DisksTest.test_leader"],
    "test_log_tool": [CI, "LogTool.test_import_makes_a_log_of_a_backup", "LogTool.test_read_shows_every_position"],
    "test_model": [CI, "ModelTest.test_each_switch_is_checked_and_documented"],
    "test_rejected_start": [QUICK, "RejectedStart.test_corrupt_journal"],
    "test_scrub": [QUICK, "Single.test_a_snapshot_replaces_a_corrupt_record"],
    # Groups of schedulers.
    "test_admission": [QUICK, "CopyTest.test_a_paused_original_stops"],
    "test_failover": [QUICK, "LeaderTest.test_killed"],
    "test_faults": [CI, "LeaderTest.test_leader_cut_off_from_all"],
    "test_hand_over": [CI, "HandOverTest.test_no_timeout_is_awaited"],
    "test_membership": [CI, "ZooKeeperDataTest.test_emptied"],
    "test_quorum": [QUICK, "QuorumTest.test_with_the_own_folder"],
    "test_replica_faults": [CI, "OldImage.test_an_old_image_does_not_vote"],
    "test_replicas": [QUICK, "ResizeTest.test_a_single_scheduler_needs_a_group_to_grow"],
    "test_restore": [CI, "RestoreTest.test_an_import_beside_an_initialized_directory"],
    "test_successor": [CI, "SuccessorTest.test_a_lagging_standby_gives_way"],
    "test_zookeeper": [QUICK, "RivalTest.test_a_rival_in_curators_form"],
    "test_zookeeper_addresses": [QUICK, "AddressTest.test_every_address_is_tried"],
    # The RPC and HTTP.
    "test_codec_interop": [CI, "CodecInterop.test_calls_and_replies"],
    "test_events": [CI, "OneSchedulerTest.test_life_of_a_task"],
    "test_openapi": [CI, "OpenApiTest.test_every_page"],
    "test_streaming": [CI, "StreamingTest.test_every_encoding_equals_its_small_pages"],
    # Limits and load.
    "test_costs": [FULL],
    "test_full_limits": [CI, "DescriptorShareTest"],
    "test_metric_pages": [CI, "MetricPagesTest.test_http_1_0_gets_the_length"],
    "test_overload": [FULL],
    "test_sizes": [CI, "SizesTest.test_a_kill_with_a_long_message"],
    "test_threads": [FULL],
    # Security.
    "test_auth": [CI, "AuthTest.test_every_encoding_and_port"],
    "test_kerberos": [CI],
    "test_nginx": [CI, "NginxTest.test_client_through_a_follower"],
    "test_permissions": [CI, "PermissionsTest.test_the_listed_permission_allows_only_its_method"],
    "test_private_reads": [CI, "PrivateReadsTest.test_every_method", "PrivateReadsTest.test_every_route"],
    "test_security_settings": [CI, "SecuritySettingsTest.test_causes_of_refusals"],
    "test_tls": [CI, "MasterTest.test_as_mesos_is_configured"],
    "test_tls_rollout": [CI, "RolloutTest.test_leader_first"],
    # Settings and monitoring.
    "test_alerts": [CI],
    "test_check": [CI, "Check.test_each_required_flag_is_named"],
    "test_check_probes": [CI, "Probes.test_a_rejected_job_is_not_the_fault_of_the_agent"],
    "test_metrics": [CI],
    "test_prometheus_discovery": [CI],
    # The command line.
    "test_client_abbreviations": [CI],
    "test_client_admin": [CI, "NewTest"],
    "test_client_aurora": [QUICK, "FirstRecordingTest.test_01_help"],
    "test_client_people": [CI],
    "test_client_security": [CI, "ClientSecurityTest.test_no_password_after_a_downgrade"],
    "test_client_shells": [CI],
    # The web interface.
    "test_ui": [CI, "Pages.test_job", "Strings.test_html", "UserActions.test_submit"],
    "test_ui_applications": [CI, "ApplicationTest.test_release_and_revert"],
    "test_ui_commands": [CI, "CommandsTest.test_kill"],
    "test_ui_daily": [CI, "DailyTest.test_a_job_with_sidecars_files_and_data"],
    "test_ui_failover": [CI, "FailOver.test_scheduler_returns"],
    "test_ui_large": [FULL],
    "test_ui_library": [CI],
    "test_ui_secrets": [CI],
    "test_ui_shop": [FULL],
    "test_ui_states": [FULL],
    # Compatibility with Aurora and earlier releases.
    "test_parity": [CI, "FlagsTest.test_all_are_accepted", "RunningTest.test_the_endpoints"],
    "test_releases": [CI],
    "test_stored_servers": [CI],
    "test_upgrade_replacements": [CI, "UpgradeWhileStopping.test_rollback",
                                  "ReturnWhileStopping.test_drain_with_surge"],
    # mesos-local and the trial.
    "test_demo": [FULL],
    "test_local_containers": [CI, "Docker.test_commands_users_and_variables"],
    "test_local_server": [CI, "Commands.test_a_command_is_isolated", "Commands.test_no_control_over_the_server",
                          "Commands.test_tasks_return_with_their_data"],
    "test_local_server_containers": [CI, "Isolation.test_processes_are_limited"],
    "test_mesos_local": [CI, "CommandLine", "Commands.test_kill"],
    "test_run": [CI, "RunTest.test_twice"],
    "test_trial_containers": [CI, "Trial.test_root_stays_in_its_container"],
    "test_trial_life": [CI, "Stops.test_a_stop_and_the_next_start"],
    # The manual.
    "test_docs": [QUICK, "TextTest"],
    "test_first_cluster": [MESOS],
    "test_guides": [CI, "GuidesTest.test_cron_and_quotas"],
    "test_locked_cluster": [MESOS],
    "test_manual_jobs": [FULL],
    "test_production": [CI],
    "test_rotation": [MESOS],
    "test_setup_mesos": [MESOS],
    "test_tutorial": [CI],
    # Building, installing, and the test tools.
    "test_bundles": [CI, "BundlesTest.test_a_further_scheduler_gets_the_login_and_the_ca"],
    "test_cluster_setup_checks": [CI],
    "test_mesos_settings": [CI, "FlagsTest.test_an_agent_needs_only_the_master_and_its_address"],
    "test_package": [CI, "PackageTest.test_installed_files"],
    "test_rig": [CI],
    "test_runner": [CI],
    "test_setup": [CI],
    "test_supervisors": [CI, "SystemdTest"],
}

# `make test-mesos` runs these again, on a real Mesos. What an agent does for the first ones depends on its cgroups: it
# starts nested containers and engines, signals process trees, and enforces and measures limits.
ON_CGROUPS_V2 = ["test_check_probes", "test_command_contract", "test_commands", "test_containers",
                 "test_launch_commands", "test_launch_table", "test_lifecycle", "test_task_exec", "test_task_tools"]
ON_MESOS = [*ON_CGROUPS_V2, "test_availability", "test_client_follow", "test_compose", "test_daily_work",
            "test_full_cluster", "test_names", "test_secrets", "test_shared_storage", "test_shop", "test_stack",
            "test_app_django", "test_logs_since",
            "test_shared_transfers", "test_offsite",
            "test_volume_owners", "test_replacements",
            "test_task_logs", "test_transfer_faults", "test_trimmed_reads", "test_updates", "test_volume_database",
            "test_volume_growth", "test_volume_transfers", "test_volumes", "test_routes", "test_traffic",
            "test_health_headers", "test_token_tasks"]
# These start a guest of their own, which cannot run inside that of CGROUPS=v2.
WITH_GUEST = [*(name for name, (tier, *_) in TABLE.items() if tier == MESOS), "test_transfer_agents"]


def extended(test: Any) -> Any:
    """Marks a test method or class that takes long, or needs the git history or the last release."""
    test.marked_tier = FULL
    return test


def older_release(test: Any) -> Any:
    """Marks a test method or class that runs a release before the last one."""
    test.marked_tier = OLDER
    return test


def first_tier(program: str) -> str:
    return TABLE.get(program, [QUICK])[0]


def tier_of(module: str, case: type[unittest.TestCase], method: str) -> str:
    tier, *named = TABLE.get(module, [QUICK])
    marks = [getattr(test, "marked_tier", QUICK) for test in (case, getattr(case, method))]
    if case.__name__ in named or f"{case.__name__}.{method}" in named:
        return OLDER if OLDER in marks else tier
    return max(FULL if named else tier, *marks, key=TIERS.index)


def run_module(path: Path, tiers: list[str]) -> None:
    """Runs the module as the main program, with a loader that finds only the cases of these tiers."""
    all_names = unittest.defaultTestLoader.getTestCaseNames
    found = set()

    def names_in_tiers(case: type[unittest.TestCase]) -> list[str]:
        by_name = {name: tier_of(path.stem, case, name) for name in all_names(case)}
        found.update(by_name.values())
        return [name for name, tier in by_name.items() if tier in tiers]

    unittest.defaultTestLoader.getTestCaseNames = names_in_tiers
    sys.path.insert(0, str(path.parent))
    try:
        runpy.run_path(str(path), run_name="__main__")
    except SystemExit as end:
        # Since Python 3.12, unittest exits with 5 if no test has run.
        if end.code not in (0, 5) or not found or found & set(tiers):
            raise
        print(NO_CASE, *tiers)


if __name__ == "__main__":
    del sys.argv[0]
    run_module(Path(sys.argv[0]).resolve(), os.environ["TEST_TIER"].split(","))
