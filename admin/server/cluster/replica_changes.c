#include "admin/server/cluster/replica_changes.h"

#include "core/base/err.h"

#include <assert.h>

enum {
    ASK_INTERVAL_MS = 100,
    FRESH_MS = 1000,    /* a step relies on no older write of a disk, nor on one from before the step began */
    PATIENCE_MS = 4000, /* how long it waits for such writes before it is rejected */
};

static void end_command(struct replica_changes *c, int err, const char *why)
{
    replica_command_cb *cb = c->cb;
    c->cb = NULL;
    if (cb) cb(err, why, c->arg);
}

/* A voter that has just died still counts as present, and so does one whose disk hangs. A command could make the quorum
 * depend on either. Returns whether any replica that is present is unconfirmed. */
static bool mark_unconfirmed(struct roll_call *roll, uint64_t running_ms)
{
    bool any = false;
    for (struct attendee *a = roll->attendees; a < roll->attendees + roll->n; a++) {
        uint64_t age_ms = a->age_ms + a->report.disk_age_ms;
        a->unconfirmed = a->present && (age_ms >= running_ms || age_ms >= FRESH_MS);
        any |= a->unconfirmed;
    }
    return any;
}

/* Ends the command unless it has a step to make or time left to wait. */
static enum reconfigure_verdict advance_command(struct replica_changes *c, struct roll_call roll, uint64_t now_ms,
                                                struct membership *ret)
{
    struct buf why = { 0 };
    uint64_t running_ms = now_ms > c->begun_ms ? now_ms - c->begun_ms : 0;
    bool incomplete = mark_unconfirmed(&roll, running_ms);
    enum reconfigure_verdict verdict = reconfigure_toward(&roll, &c->goal, ret, &why);
    if (verdict == RECONFIGURE_REJECTED && incomplete && running_ms < PATIENCE_MS) verdict = RECONFIGURE_WAITS;

    if (verdict == RECONFIGURE_DONE)
        end_command(c, 0, "");
    else if (verdict == RECONFIGURE_REJECTED)
        end_command(c, ERR_INVALID, buf_cstr(&why));
    else if (verdict == RECONFIGURE_WAITS && running_ms >= REPLICA_COMMAND_WAIT_MS)
        end_command(c, ERR_TIMEOUT, buf_cstr(&why));
    buf_release(&why);
    return verdict;
}

bool replica_changes_next(struct replica_changes *c, uint64_t now_ms, struct membership *ret)
{
    struct roll_call roll;
    struct buf unread = { 0 };
    if (c->proposing) return false;
    peers_confirm_lead(c->peers);
    peers_call_roll(c->peers, &roll);

    /* A command goes first, so that no other newcomer takes the place that it has vacated. */
    enum reconfigure_verdict verdict = c->cb ? advance_command(c, roll, now_ms, ret) : RECONFIGURE_DONE;
    c->for_command = verdict == RECONFIGURE_PROPOSE;
    if (c->for_command) c->begun_ms = now_ms;
    bool is_voter = membership_counts(roll.membership, roll.attendees[0].report.self.id);
    if (is_voter && (!c->cb || roll.membership->open)) verdict = reconfigure_by_itself(&roll, ret, &unread);
    buf_release(&unread);

    if (verdict == RECONFIGURE_WAITS && now_ms >= c->asked_ms + ASK_INTERVAL_MS) {
        c->asked_ms = now_ms;
        peers_ask_for_reports(c->peers, c->cb != NULL);
    }
    c->proposing = verdict == RECONFIGURE_PROPOSE;
    return c->proposing;
}

void replica_changes_committed(struct replica_changes *c)
{
    assert(c->proposing);
    c->proposing = false;
    if (!c->for_command) return;

    bool replaces = c->goal.add && c->goal.remove;
    if (replaces && !c->goal.begun)
        c->goal.begun = true;
    else
        end_command(c, 0, "");
}

int replica_changes_command(struct replica_changes *c, struct reconfigure_goal goal, uint64_t now_ms,
                            replica_command_cb *cb, void *arg)
{
    if (c->cb) return ERR_BUSY;
    c->goal = goal;
    c->begun_ms = now_ms;
    c->for_command = false; /* an entry on its way is of no concern to this command */
    c->cb = cb;
    c->arg = arg;
    return 0;
}

void replica_changes_stop(struct replica_changes *c)
{
    c->proposing = false;
    end_command(c, ERR_CLOSED, "the scheduler has stopped leading; check the result with `aurora_admin replica list`");
}
