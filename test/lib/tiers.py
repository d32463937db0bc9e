"""Which test runs in which tier. Each test is in exactly one, and its own file says which.

    tier    mark            runs in
    quick   @quick          `make test`: needs only the Makefile's PKGS_QUICK, and no git history
    ci      @in_ci          .ci/run: with the quick tier, at least one case of each end-to-end module
    full    @extended       `make test-all`
    older   @older_release  `make release-check`: runs the programs of a release before the last one
    mesos                   `make release-check`: cannot run without a real Mesos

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

QUICK, CI, FULL, OLDER, MESOS = TIERS = ("quick", "ci", "full", "older", "mesos")
NO_CASE = "no case of this module is in the tiers"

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
WITH_GUEST = ["test_agent_year", "test_edge_cluster", "test_first_cluster", "test_locked_cluster", "test_rotation",
              "test_setup_mesos", "test_transfer_agents"]


def mark(tier: str) -> Callable[[Any], Any]:
    def put_in_tier(test: Any) -> Any:
        test.marked_tier = tier
        return test

    return put_in_tier


quick, in_ci, extended, older_release = map(mark, (QUICK, CI, FULL, OLDER))


def file_tier(path: str | Path) -> str:
    """It is read from the text, because `make test` lacks the packages that some modules import."""
    line = re.search(r'^(?:/\* )?TIER = (\S+)', Path(path).read_text(encoding="utf-8"), re.M)
    tier = line[1].strip('"') if line else QUICK
    assert tier in TIERS, f"{path}: TIER must be one of {TIERS} (got {tier})"
    return tier


def possible_tiers(path: str | Path) -> set[str]:
    """The tiers in which a module may have cases. It may inherit the later ones from another module's class."""
    marks = re.findall(r"^ *@(quick|in_ci)$", Path(path).read_text(encoding="utf-8"), re.M)
    own = file_tier(path)
    later = set() if own == MESOS else {FULL, OLDER}
    return {own, *later, *(QUICK if name == "quick" else CI for name in marks)}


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
