"""When a command may fail, and for how long a request may. README.md lists the reasons; there are no others.

These functions see only the recorded history, so test/e2e/test_walk_excuses.py can plant one.
"""
import re
from collections.abc import Iterator

from history import REFUSED, Action, Kind, Outage, Run, Visit, runs_of

# The time that the server gets after a command has failed, and after the power has returned.
SETTLE_S, BOOT_S = 90, 180
RECOVERY_S = 30  # of a program that has crashed
STOPPED_S = 180  # of a database, in a restore or a restart
GIVES_WAY = "gives way to|has given way to"
# A release fails without evidence that its pull or its batch job has succeeded.
LOST_STEP = r"(?i)failed.*(\bpull|the outcome is unknown)"
TRANSFERS = Kind.DUMP, Kind.RESTORE, Kind.REHEARSAL


def meets(run: Run, fault: Run, recovery_s: float) -> bool:
    return fault.began < run.ended and run.began < fault.ended + recovery_s


def is_cut_off(a: Action, run: Run, actions: list[Action]) -> bool:
    """A power cut ends any command. A crash ends only a transfer, a pull or a launch; releases and restarts go on."""
    if any(meets(run, cut, 0) for _, cut in runs_of(actions, Kind.POWER_CUT)):
        return True

    is_fragile = a.kind in TRANSFERS or (a.kind == Kind.RELEASE and re.search(LOST_STEP, run.output))
    return bool(is_fragile) and any(meets(run, crash, RECOVERY_S) for _, crash in runs_of(actions, Kind.CRASH))


def is_outranked(a: Action, run: Run, actions: list[Action]) -> bool:
    """A rehearsal gives way to everything. A revert, a restore or a destruction ends work of another kind."""
    if a.kind == Kind.REHEARSAL and re.search(GIVES_WAY, run.output):
        return True
    return any(other.kind != a.kind and later.status != REFUSED and run.began < later.began < run.ended
               for other, later in runs_of(actions, Kind.REVERT, Kind.RESTORE, Kind.DESTRUCTION))


def shares_a_planted_fault(a: Action, run: Run, actions: list[Action]) -> bool:
    """A registry that refuses one release, or a migration that fails in it, does so for all until the retries."""
    return a.kind == Kind.RELEASE and run is a.runs[0] and any(
        other is not a and other.first_fails and re.search(other.first_fails, run.output) for other in actions)


def has_nothing_to_undo(a: Action, run: Run, history: list[Action]) -> bool:
    """Without --to, a revert undoes only a newest release that has succeeded with another file than the one before."""
    if a.kind != Kind.REVERT or a.target or run.status != REFUSED:
        return False

    releases: set[int] = set()  # the codes of those that the application has had
    is_undoable, present = False, 0
    for other, earlier in runs_of(history, Kind.RELEASE, Kind.REVERT, Kind.DESTRUCTION):
        if earlier.began >= run.began or earlier.status == REFUSED:
            continue
        if earlier.ended > run.began:
            return True

        is_released = other.kind == Kind.RELEASE and earlier.status == 0
        is_undoable = is_released and other.code != present
        if earlier.status == 0:
            present = other.code
        if is_released:
            releases.add(other.code)
        if other.kind == Kind.DESTRUCTION:
            releases.clear()
    return not is_undoable or len(releases) < 2


def meets_a_moved_tag(a: Action, run: Run) -> bool:
    """Without --force, a release that changes the wiki is refused if the tag of its image has moved."""
    is_of_old_tag = a.kind == Kind.RELEASE and not a.is_forced and a.tag != a.code
    return is_of_old_tag and "has moved. Give wiki" in run.output


def may_fail(a: Action, actions: list[Action], history: list[Action]) -> bool:
    """Whether the last run has a reason to fail that is not its own. Any other command must wait for its turn.

    actions: of the round, with the server's faults. history: of the environment's whole life.
    """
    run = a.last
    return (is_cut_off(a, run, actions) or is_outranked(a, run, actions) or shares_a_planted_fault(a, run, actions)
            or has_nothing_to_undo(a, run, history) or meets_a_moved_tag(a, run))


def until_repaired(cause: Run, actions: list[Action], *repairs: Kind) -> tuple[float, float]:
    """From the cause until the first repair after it has succeeded. Without one, the span is empty."""
    ends = [run.ended for _, run in runs_of(actions, *repairs) if run.status == 0 and run.began > cause.began]
    return cause.began, min(ends, default=cause.began)


def spans_of_downtime(visitor: str, outage: Outage, actions: list[Action]) -> Iterator[tuple[float, float]]:
    for _, cut in runs_of(actions, Kind.POWER_CUT):
        yield cut.began, cut.ended + BOOT_S

    for _, destruction in runs_of(actions, Kind.DESTRUCTION):
        yield until_repaired(destruction, actions, Kind.RELEASE)

    # The wiki is its own database, and is stopped for a version that cannot start.
    for a, release in runs_of(actions, Kind.RELEASE):
        if visitor == "wiki" and a.broken_job == "wiki":
            yield until_repaired(release, actions, Kind.RELEASE, Kind.REVERT)

    # The operation stops the database, and PostgreSQL confirms that it has been started again.
    if visitor == "order" and outage.after and outage.after.text != outage.before.text:
        for _, run in runs_of(actions, Kind.RESTORE, Kind.RESTART):
            works_again = run.ended + (SETTLE_S if run.status else 0)
            yield run.began, min(works_again, max(run.began, outage.failed[0].began) + STOPPED_S)


def unexcused(visitor: str, outage: Outage, actions: list[Action]) -> list[Visit]:
    """The failed requests that lie outside each span in which this visitor's site may be down."""
    spans = [(begin, end) for begin, end in spans_of_downtime(visitor, outage, actions) if begin < end]
    return [v for v in outage.failed if not any(begin < v.ended and v.began < end for begin, end in spans)]
