"""The walk's judge accepts a failure or an outage only for the reasons of test/life/README.md, on planted histories."""
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "life"))
from excuses import may_fail, unexcused  # noqa: E402
from history import REFUSED, Action, Kind, Outage, Run, Visit  # noqa: E402

FAILED = 4
COMMANDS = [kind for kind in Kind if kind not in (Kind.POWER_CUT, Kind.CRASH)]


def did(kind: Kind, began: float, ended: float, status: int = 0, output: str = "") -> Action:
    return Action(kind.name, "", kind, code=int(began), runs=[Run(began, ended, status, output)])


def is_excused(a: Action, *others: Action) -> bool:
    return may_fail(a, [a, *others], [a, *others])


def excused_kinds(other: Action) -> set[Kind]:
    """Of the commands that begin at 100 and fail at 200."""
    return {kind for kind in COMMANDS if is_excused(did(kind, 100, 200, FAILED), other)}


class Failures(unittest.TestCase):
    def test_a_command_waits_for_whatever_came_first(self) -> None:
        for kind in COMMANDS:
            self.assertEqual(excused_kinds(did(kind, 50, 150)), set(), kind)

    def test_only_a_revert_a_restore_or_a_destruction_ends_other_work(self) -> None:
        for kind in COMMANDS:
            ended = set(COMMANDS) - {kind} if kind in (Kind.REVERT, Kind.RESTORE, Kind.DESTRUCTION) else set()
            self.assertEqual(excused_kinds(did(kind, 150, 250)), ended, kind)
        self.assertEqual(excused_kinds(did(Kind.REVERT, 150, 151, REFUSED)), set())
        self.assertEqual(excused_kinds(did(Kind.RESTORE, 201, 250)), set())

    def test_a_rehearsal_must_say_that_it_gives_way(self) -> None:
        words = "it has given way to a release"
        self.assertTrue(is_excused(did(Kind.REHEARSAL, 100, 200, FAILED, words)))
        self.assertFalse(is_excused(did(Kind.DUMP, 100, 200, FAILED, words)))

    def test_a_fault_excuses_only_what_it_can_break(self) -> None:
        self.assertEqual(excused_kinds(did(Kind.POWER_CUT, 150, 160)), set(COMMANDS))
        self.assertEqual(excused_kinds(did(Kind.CRASH, 150, 151)), {Kind.DUMP, Kind.RESTORE, Kind.REHEARSAL})
        pull = did(Kind.RELEASE, 100, 200, FAILED, "Release 3 failed at job web. The pull of its image was cut off.")
        self.assertTrue(is_excused(pull, did(Kind.CRASH, 150, 151)))
        lost = did(Kind.RELEASE, 100, 200, FAILED, "Release 3 failed at job migrate, so the outcome is unknown.")
        self.assertEqual((is_excused(lost, did(Kind.CRASH, 150, 151)), is_excused(lost)), (True, False))

        for kind in Kind.POWER_CUT, Kind.CRASH:
            self.assertEqual(excused_kinds(did(kind, 10, 20)) | excused_kinds(did(kind, 201, 210)), set(), kind)

    def test_a_planted_fault_hits_another_release_only_before_the_retries(self) -> None:
        planted = did(Kind.RELEASE, 50, 150, FAILED)
        planted.first_fails = "status 1"
        self.assertFalse(is_excused(did(Kind.RELEASE, 100, 200, FAILED, "The application is busy."), planted))

        release = did(Kind.RELEASE, 100, 200, FAILED, "It exited with status 1.")
        self.assertTrue(is_excused(release, planted))
        release.runs.append(Run(300, 400, FAILED, release.last.output))
        self.assertFalse(is_excused(release, planted))

    def test_a_revert_is_refused_only_if_it_has_no_release_to_undo(self) -> None:
        revert, releases = did(Kind.REVERT, 100, 101, REFUSED), [did(Kind.RELEASE, 1, 9), did(Kind.RELEASE, 10, 19)]
        self.assertFalse(is_excused(revert, *releases))
        self.assertFalse(is_excused(revert, *releases, did(Kind.RELEASE, 20, 21, REFUSED)))
        self.assertTrue(is_excused(revert, releases[0]))

        for later in ([did(Kind.RELEASE, 90, 150)], [did(Kind.RELEASE, 20, 30, FAILED)], [did(Kind.REVERT, 20, 30)],
                      [did(Kind.DESTRUCTION, 20, 30), did(Kind.RELEASE, 40, 50)]):
            self.assertTrue(is_excused(revert, *releases, *later), later)
            self.assertFalse(is_excused(did(Kind.REVERT, 100, 101, FAILED), *releases, *later), later)

        repeated = did(Kind.RELEASE, 20, 30)
        repeated.code = releases[1].code
        self.assertTrue(is_excused(revert, *releases, repeated))
        self.assertFalse(is_excused(revert, *releases, did(Kind.REVERT, 19, 20), repeated))

        revert.target = 1
        self.assertFalse(is_excused(revert, *releases, did(Kind.RELEASE, 90, 150)))


def excused_seconds(visitor: str, *actions: Action, has_restarted: bool = True) -> list[int]:
    """Of an outage from 100 to 1000, with a request in each second."""
    failed = [Visit(n, n, n + 0.5, 503, "") for n in range(100, 1000)]
    after = Visit(1000, 1000, 1001, 200, "new" if has_restarted else "old")
    outage = Outage(failed, Visit(99, 99, 99.5, 200, "old"), after)
    return sorted({v.number for v in failed} - {v.number for v in unexcused(visitor, outage, list(actions))})


class Outages(unittest.TestCase):
    def test_most_operations_excuse_none(self) -> None:
        for kind in set(Kind) - {Kind.POWER_CUT, Kind.RESTORE, Kind.RESTART}:
            self.assertEqual(excused_seconds("order", did(kind, 100, 200)), [], kind)

    def test_a_boot_has_three_minutes(self) -> None:
        self.assertEqual(excused_seconds("static", did(Kind.POWER_CUT, 110, 120)), [*range(110, 300)])

    def test_a_database_works_when_its_command_has_succeeded(self) -> None:
        self.assertEqual(excused_seconds("order", did(Kind.RESTART, 100, 130)), [*range(100, 130)])
        self.assertEqual(excused_seconds("order", did(Kind.RESTORE, 100, 130, FAILED)), [*range(100, 220)])

    def test_a_slow_command_does_not_prolong_its_excuse(self) -> None:
        self.assertEqual(excused_seconds("order", did(Kind.RESTORE, 50, 900)), [*range(100, 280)])

    def test_a_restart_excuses_only_orders_and_only_if_it_has_happened(self) -> None:
        self.assertEqual(excused_seconds("wiki", did(Kind.RESTART, 100, 130)), [])
        self.assertEqual(excused_seconds("order", did(Kind.RESTART, 100, 130), has_restarted=False), [])

    def test_the_first_repair_ends_the_excuse(self) -> None:
        broken = did(Kind.RELEASE, 100, 130, FAILED)
        broken.broken_job = "wiki"
        releases = did(Kind.RELEASE, 140, 150, FAILED), did(Kind.RELEASE, 160, 200), did(Kind.RELEASE, 300, 400)
        self.assertEqual(excused_seconds("wiki", broken, *releases), [*range(100, 200)])
        self.assertEqual(excused_seconds("static", broken, *releases), [])
        self.assertEqual(excused_seconds("static", did(Kind.DESTRUCTION, 100, 110), *releases), [*range(100, 200)])


if __name__ == "__main__":
    unittest.main()
