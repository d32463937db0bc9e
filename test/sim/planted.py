"""Proves that the simulations can fail: plants one bug at a time and runs the seeds of `make test` against it.

Each bug is compiled from a changed copy of one source file, and linked ahead of the real one. Run it with
`make sim-planted`, or `make sim-planted ONLY=name,name`.
"""

import argparse
import os
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

from run import SEEDS

COORDINATOR, REPLICA, TALLY = "log/paxos/coordinator.c", "log/paxos/replica.c", "log/paxos/tally.c"
JOURNAL, LOCAL, OPEN = "log/disk/journal.c", "log/disk/local.c", "log/disk/storage_open.c"
GROUP, PEERS = "log/log_group.c", "admin/server/cluster/peers.c"
REPORTS, CHANGES = "admin/server/cluster/peers_reports.c", "admin/server/cluster/replica_changes.c"
MEMBERS = "admin/server/cluster/members.c"

# name: (file, {text: replacement})
STANDING = "log/paxos/standing.c"
LOG_BUGS = {
    "votes-counted-by-slot": (TALLY, {"replica != 0 &&": "false &&", "t->members_changed = true;": "return;"}),
    "rejected-start-stores-its-replay": (
        OPEN,
        {"MDB_RDONLY | MDB_NOLOCK": "0", "if (s->writing &&": "if (s->journal &&"},
    ),
    "tally-without-ids-not-restarted": (TALLY, {"t->has_anonymous && t->members_changed": "false"}),
    "journal-not-synced": (JOURNAL, {"fdatasync(j->fd) < 0": "false"}),
    "lmdb-not-synced": (OPEN, {"MDB_NOTLS | flags": "MDB_NOTLS | MDB_NOSYNC | flags"}),
    "directories-not-synced": (OPEN, {"int rc = fsync(fd);": "int rc = 0;"}),
    "journal-checksum-ignored": (JOURNAL, {"ret->crc == sum(ret, j->out.data)": "true"}),
    "journal-gap-ignored": (JOURNAL, {"n == count_later(j, done)": "true"}),
    "second-journal-half-not-replayed": (JOURNAL, {"if (!err && n && !j->torn &&": "if (false &&"}),
    "failed-commit-acknowledged": (LOCAL, {"    if (l->err) {": "if (false) {"}),
    "uncommitted-record-read": (LOCAL, {"in_batch(&l->batch, position) || ": ""}),
    "promise-not-stored": (REPLICA, {"    out->store_metadata = true;": ""}),
    "equal-proposal-promised": (REPLICA, {"(proposal == r->promised && !renews)": "false"}),
    "write-ignores-promise": (REPLICA, {"if (!record) return r->promised;": "if (!record) return 0;"}),
    "corrupt-record-counts-as-none": (REPLICA, {"r->damaged, position) == UINT64_MAX": "r->damaged, position) >= 0"}),
    "truncation-one-too-far": (REPLICA, {"raise_begin(r, a->to)": "raise_begin(r, a->to + 1)"}),
    "quorum-off-by-one": ("log/log_writer.c", {".quorum = log_quorum(l),": ".quorum = log_quorum(l) / 2 + 1,"}),
    "fill-takes-oldest-value": (COORDINATOR, {"performed >= m->action.performed": "performed <= m->action.performed"}),
    "election-takes-last-reported-end": (COORDINATOR, {" && m->position > c->round.end": ""}),
    "recovery-forgets-promises": ("log/paxos/recover.c", {"VOTING, promised,": "VOTING, r->local->promised,"}),
    "catch-up-fills-write-in-flight": ("log/paxos/catchup.c", {"being_written ? ": "false ? "}),
    # The first three are what release 0.2.0 does.
    "every-replica-counts": ("log/log_peers.c", {"!membership_counts(log_membership(l), m->replica)": "false"}),
    "messages-without-identity": (
        GROUP,
        {"const struct log_group *g = &l->group;": "const struct log_group *g = 0; return 1;"},
    ),
    "lost-voter-keeps-its-id": (GROUP, {"l->replica.status == REPLICA_RECOVERING && !m->open": "false"}),
    "epoch-not-stored": (
        GROUP,
        {"if (l->replica.status == REPLICA_VOTING && !l->failure && !l->closing)": "if (true) ; else if (0)"},
    ),
    "epoch-ignored": (GROUP, {"!asks_for_vote ||": "true ||"}),
    "rounds-survive-an-epoch": (GROUP, {"if (new_epoch) log_writer_reconfigure(l, entry);": ""}),
    # These are what release 0.3.0 does.
    "copy-keeps-voting": (REPORTS, {"    leave_if_outranked(p, from, r);": ""}),
    "lost-membership-unnoticed": ("log/disk/membership_file.c", {"if (witnessed &&": "if (false &&"}),
    "interrupted-recovery-opens": (
        GROUP,
        {"    if (!still_applies(": "file.membership.open |= file.fit && !corrupt; if (!still_applies("},
    ),
    "hung-disk-counts": (CHANGES, {" + a->report.disk_age_ms": ""}),
    "request-not-sent-again": ("log/log_writer.c", {".resends = true": ".resends = false"}),
    "members-outlive-new-group": (PEERS, {"if (p->role != OBSERVER) leave_if_superseded(p);": ""}),
    # These are what release 0.4.0 does.
    "import-without-generation": ("log/paxos/quorum.c", {"return unrecorded;": "return 0;"}),
    "former-member-forgets": (PEERS, {"peers_mark_directory(p);": ";"}),
    "copies-ordered-by-sequence": (MEMBERS, {"(a->registered_ms != b->registered_ms)": "(false)"}),
    "restart-taken-for-a-copy": (
        MEMBERS,
        {"(a->registered_ms != b->registered_ms)": "(false)", "heard_ms > of->first_heard_ms + MEMBERS_REPORT_MS": "1"},
    ),
    # These are what release 0.5.0 does.
    "missing-record-admits-import": (STANDING, {"v->was_rejected && !v->succession.had_record": "false"}),
    "clock-orders-logs": (STANDING, {"!succession_has_passed(&v->succession, v->membership->log)":
                                     "z->changes <= own_changes(v)"}),
    "live-group-gives-up": (STANDING, {"!v->group_runs ||": "true ||"}),
}
PIPELINE, LEASE = "admin/server/pipeline.c", "admin/server/cluster/lease.c"
SCHEDULER_BUGS = {
    "effects-before-durable": (PIPELINE, {"p->first->after <= p->durable && ": ""}),
    "effects-without-lease": (PIPELINE, {"!p->c.may_release ||": "true ||"}),
    "lease-outlasts-grants": (LEASE, {"l->until_ms = h->": "l->until_ms = 2000 + h->"}),
}

BUDGET, SURGE, CONSENT = "core/replace/budget.c", "core/replace/surge.c", "core/replace/coordinator.c"
HOLDS, HOLD_STATES = "core/placement/fit/holds.c", "core/placement/fit/hold_states.c"
TRANSFER, ORDER = "core/platform/backup/transfer/volume_steps.c", "core/platform/apps/release/order.c"
# name: (simulation, the rule that must catch it, bug). The rules of the model itself are always checked.
CORE_BUGS = {
    "budget-one-too-large": ("causes", "budget", (BUDGET, {" + 1 - recovering;": " - recovering;"})),
    "policy-ignores-uptime": (
        "availability", "gate", (BUDGET, {"counts - recovering, duration_ms)": "counts - recovering, -1)"}),
    ),
    "refusal-taken-for-consent": ("causes", "policy", (CONSENT, {"= read_answer(s, q, ev);": "= true;"})),
    "even-if-blocked-awaits-extra": (
        "causes", "consent", (BUDGET, {"!w->even_if_blocked && !surge_is_optional(s, w)": "!surge_is_optional(s, w)"}),
    ),
    "stop-without-extra": ("causes", "surge", (SURGE, {"c->covering > c->down": "c->covering >= c->down"})),
    "extra-leaves-early": ("causes", "surge", (SURGE, {" && needed-- <= 0 && !needs_last_stand_in(s, j)": ""})),
    "secret-not-read": ("causes", "successor", ("core/replace/successor.c", {"if (!secrets.n)": "if (true)"})),
    "successor-keeps-nothing": (
        "causes", "room", (HOLDS, {"== KEEPS_NOTHING ||": "== KEEPS_NOTHING || h->state == HOLD_COMMITTED ||"}),
    ),
    "place-keeps-nothing": (
        "causes", "room", (HOLD_STATES, {"PLACE]      = { 6, KEEPS_AWAITED": "PLACE] = { 6, KEEPS_NOTHING"}),
    ),
    "wait-collects-nothing": ("liveness", "complete", (HOLD_STATES, {"7, KEEPS_AWAITED": "7, KEEPS_NOTHING"})),
    "rollback-keeps-nothing": ("liveness", "rollback", (HOLD_STATES, {"5, KEEPS_AWAITED": "5, KEEPS_NOTHING"})),
    "launch-during-move": ("causes", "once", ("core/volumes/copies.c", {"t && t->blocks_launch": "false"})),
    "lock-spans-the-role": (
        "releases", "rows", ("core/operation/lock.c", {"STR_ARG(key->environment)": "STR_ARG(key->role)"}),
    ),
    "dump-holds-no-lock": (
        "releases", "waits", ("core/platform/backup/transfer/turns.c", {"dump) return true;": "dump) return false;"}),
    ),
    "force-restarts-nothing": (
        "releases", "success", ("core/platform/apps/release/forward.c", {"terms.forced_by = x->release->number;": ";"}),
    ),
    "lock-is-never-dropped": (
        "releases", "ends", ("core/replace/outages.c", {"return c->claim.state == LOCK_QUEUED &&": "return true ||"}),
    ),
    "checksum-ignored": ("causes", "data", (TRANSFER, {"sender->stream_sum != receiver->stream_sum": "false"})),
    "volume-not-switched": ("causes", "data", (TRANSFER, {"volume_put_first(s, target);": ""})),
    "revert-ignores-order": (
        "releases", "database", (ORDER, {"if (job_is_data_service(p->s, j->key)) return true;": ""}),
    ),
    "leavers-always-stop-last": ("releases", "room", (ORDER, {"make_room(p, j, wave);": ""})),
    "database-left-on-old-version": (
        "releases", "data", ("core/platform/apps/release/backward.c", {"if (!may_resume(s, x, j))": "if (true)"}),
    ),
}
BUGS = {
    **{name: ("log_cluster", None, bug) for name, bug in LOG_BUGS.items()},
    **{name: ("sched_cluster", None, bug) for name, bug in SCHEDULER_BUGS.items()},
    **CORE_BUGS,
}


def build_with_bug(args, simulation, bug, directory):
    path, edits = bug
    source = Path(path).read_text(encoding="utf-8")
    for text, replacement in edits.items():
        if source.count(text) != 1:
            sys.exit(f"{path} must contain {text!r} exactly once; update {__file__}")
        source = source.replace(text, replacement)

    copy, program = Path(directory, "planted.c"), Path(directory, simulation)
    copy.write_text(source, encoding="utf-8")
    main_object = f"{args.objects}/{simulation}.o"
    command = [*shlex.split(args.compiler), "-w", "-Wl,--allow-multiple-definition", copy, main_object]
    subprocess.run([*command, *shlex.split(args.link), "-o", program], check=True)
    return program


def first_failure(program, rule, first, count):
    """The seed that failed and the line that says why, or None."""
    env = dict(os.environ, FIRST=str(first), SEEDS=str(count), FAILURES="1")
    if rule:
        env["RULE"] = rule
    output = subprocess.run([program], env=env, capture_output=True, text=True, check=False).stderr
    replay = re.search(r"^replay: SEED=(\d+)", output, re.MULTILINE)
    if not replay:
        return None
    why = re.search(r"\bseed \d+: .*|Assertion .*", output)
    return int(replay[1]), why[0] if why else f"seed {replay[1]}: a crash"


def failure_of_bug(planted, original, rule):
    """The first failure on a seed that passes without the bug, or None."""
    first, last = 1, SEEDS[original.name][0]
    while first <= last and (failure := first_failure(planted, rule, first, last - first + 1)):
        seed, text = failure
        if not first_failure(original, rule, seed, 1):
            return text
        first = seed + 1
    return None


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for option in ("compiler", "link", "objects", "programs", "only"):
        parser.add_argument(f"--{option}", required=True)
    args = parser.parse_args()
    names = args.only.split(",") if args.only else list(BUGS)

    missed = 0
    for name in names:
        if name not in BUGS:
            parser.error(f"no bug is named {name}")
        simulation, rule, bug = BUGS[name]
        with tempfile.TemporaryDirectory() as directory:
            planted = build_with_bug(args, simulation, bug, directory)
            failure = failure_of_bug(planted, Path(args.programs, f"sim_{simulation}"), rule)
        print(f"{name}: {failure or 'NOT CAUGHT'}", flush=True)
        missed += not failure
    print(f"{len(names) - missed} caught, {missed} not caught")
    return missed > 0


if __name__ == "__main__":
    sys.exit(main())
