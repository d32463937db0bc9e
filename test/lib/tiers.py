"""Which test runs in which tier. Each test is in exactly one, and its own file says which.

    tier    mark            runs in
    quick   @quick          `make test`: needs only the Makefile's PKGS_QUICK, and no git history
    ci      @in_ci          .ci/run: with the quick tier, at least one case of each end-to-end module
    full    @extended       `make test-all`
    mesos                   `make test-mesos`: cannot run without a real Mesos

The nearest mark counts: that of the method, of its class, or the file's line `TIER = "ci"`, which is a comment in C.
A test without any is quick.

As a program, this runs the cases of a module that are in the tiers of $TEST_TIER: tiers.py MODULE.py [OPTIONS]
"""
import os
import re
import runpy
import sys
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

QUICK, CI, FULL, MESOS = TIERS = ("quick", "ci", "full", "mesos")
NO_CASE = "no case of this module is in the tiers"

# `make test-mesos` runs these again, on a real Mesos, and with CGROUPS=v2 the first ones instead. For them an agent
# starts containers, signals process trees, and enforces and measures limits. Modules that need sessions or the checks
# of task groups are not among them, because clusterd has neither on cgroups v2.
ON_CGROUPS_V2 = ["test_check_probes", "test_commands", "test_launch_table", "test_lifecycle", "test_task_tools",
                 "test_usage_history.Measuring",
                 "test_dumps.CommandsTest.test_a_dump_stops_nothing_and_is_loaded_in_private"]
# These modules test the scheduler's decisions, which no agent changes. One case shows that they hold on a real one.
DECISIONS = ["test_availability.AvailabilityTest.test_host_drain_moves_one_instance_at_a_time",
             "test_full_cluster.FullCluster.test_an_update_and_a_drain_complete_while_batch_jobs_keep_arriving",
             "test_replacements.Replacements.test_a_forced_drain_without_room_awaits_a_slow_stop",
             "test_traffic.TrafficTest.test_a_release_that_fails_requests_is_rolled_back"]
ON_MESOS = [*DECISIONS, "test_command_contract", "test_containers", "test_launch_commands", "test_task_exec",
            "test_client_follow", "test_daily_work",
            "test_names", "test_secrets", "test_shared_storage", "test_shop", "test_stack",
            "test_app_django", "test_logs_since", "test_output_times",
            "test_shared_transfers", "test_offsite", "test_dump_presets", "test_dump_rehearsals",
            "test_offsite_copies.OldContainersTest", "test_image_volumes.AgentTest", "test_named_volumes",
            "test_dumps.DockerTest", "test_volume_owners", "test_app_destroy", "test_app_images.InCluster",
            "test_task_logs", "test_transfer_faults", "test_trimmed_reads", "test_updates", "test_volume_database",
            "test_volume_growth", "test_volume_transfers", "test_volumes", "test_routes",
            "test_health_headers", "test_health_commands",
            "test_token_tasks", "test_job_addresses", "test_closed_environments",
            "test_disk_reserve.ReserveTest.test_the_database_that_fills_the_disk_is_stopped_and_not_the_site"]
# These start a guest of their own, which cannot run inside that of CGROUPS=v2. The longest come first.
WITH_GUEST = ["test_setup_machines", "test_one_master", "test_setup_mesos", "test_setup_interrupted",
              "test_agent_year", "test_edge_cluster", "test_first_cluster", "test_locked_cluster", "test_rotation",
              "test_remove_agent", "test_five_masters", "test_setup_losses", "test_setup_packages",
              "test_transfer_agents", "test_restore_mesos",
              "test_task_cgroups"]


def mark(tier: str) -> Callable[[Any], Any]:
    def put_in_tier(test: Any) -> Any:
        test.marked_tier = tier
        return test

    return put_in_tier


MARKS = {"quick": QUICK, "in_ci": CI, "extended": FULL}
quick, in_ci, extended = map(mark, MARKS.values())


def file_tier(path: str | Path) -> str:
    """It is read from the text, because `make test` lacks the packages that some modules import."""
    line = re.search(r'^(?:/\* )?TIER = (\S+)', Path(path).read_text(encoding="utf-8"), re.M)
    tier = line[1].strip('"') if line else QUICK
    assert tier in TIERS, f"{path}: TIER must be one of {TIERS} (got {tier})"
    return tier


def possible_tiers(path: str | Path) -> set[str]:
    """The tiers in which a module may have cases. It may inherit @extended with another module's class."""
    text, own = Path(path).read_text(encoding="utf-8"), file_tier(path)
    marked = {tier for name, tier in MARKS.items() if re.search(rf"^ *@{name}$", text, re.M)}
    return {own} | marked | (set() if own == MESOS else {FULL})


def tier_of(of_file: str, case: type[unittest.TestCase], method: str) -> str:
    return getattr(getattr(case, method), "marked_tier", getattr(case, "marked_tier", of_file))


def run_module(path: Path, tiers: list[str]) -> None:
    """Runs the module as the main program, with a loader that finds only the cases of these tiers."""
    all_names = unittest.defaultTestLoader.getTestCaseNames
    of_file, found = file_tier(path), set()

    def names_in_tiers(case: type[unittest.TestCase]) -> list[str]:
        by_name = {name: tier_of(of_file, case, name) for name in all_names(case)}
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
