/* Why a replacement is waiting, and whether that needs attention. */
#include "core/replace/replace_impl.h"

#include "core/replace/surge.h"
#include "core/tasks/availability.h"

#include <assert.h>
#include <utlist.h>

/* Each completes "Instance N cannot be stopped ...". */
static const char *const verdict_texts[] = {
    [GATE_WAITS_FOR_MESOS] = "until Mesos has confirmed which tasks are running",
    [GATE_WAITS_FOR_BUDGET] = "without exceeding max_unavailable",
    [GATE_WAITS_FOR_REPLACEMENT] = "while another instance is unavailable",
    [GATE_WAITS_FOR_POLICY] = "without violating the SLA policy",
    [GATE_WAITS_FOR_COORDINATOR] = "until the SLA coordinator agrees",
    [GATE_WAITS_FOR_EXTRA] = "until an extra instance stands in for it",
    [GATE_WAITS_FOR_SURGE_QUOTA] = "until the role has the quota for the extra instances of update.surge",
    [GATE_WAITS_FOR_WATCH] = "until the last replacement has passed its watch",
    [GATE_WAITS_FOR_BATCH] = "until another instance has returned from a restart or a drain",
    [GATE_WAITS_FOR_RIVAL] = "during",
    [GATE_WAITS_FOR_LOCK] = "before the end of",
    [GATE_WAITS_FOR_ANSWER] = "until it is known whether its next task can start",
    [GATE_WAITS_FOR_OFFERS] = "until Mesos has offered the free resources",
    [GATE_WAITS_FOR_CLEARING] = "until other tasks have made room for its next task, by shutdown or preemption",
    [GATE_WAITS_FOR_IMAGE] = "while the image of its next task is being pulled",
    [GATE_WAITS_FOR_QUOTA] = "until the role has the quota for its next task",
    [GATE_WAITS_FOR_EDGE] = "while no edge is current, since none would learn of its next task",
    [GATE_WAITS_FOR_LAUNCH] = "while its next task cannot start.",
    [GATE_WAITS_FOR_CERTIFICATE] = "while its next task cannot start.",
    [GATE_WAITS_FOR_ROOM] = "while no agent can take its next task.",
};

void wait_set_stuck(struct sched *s, struct replacement *r, bool is_stuck)
{
    if (r->is_stuck == is_stuck) return;
    r->is_stuck = is_stuck;
    if (is_stuck)
        DL_APPEND2(r->job->stuck, r, prev_stuck, next_stuck);
    else
        DL_DELETE2(r->job->stuck, r, prev_stuck, next_stuck);
    if (!s->gate->is_closing) job_changed(s, r->job->key);
}

/* Whether nothing is under way that would end the wait. An unavailable instance is reported by itself, not here. */
static bool is_stuck(struct sched *s, const struct replacement *r, enum gate_verdict v)
{
    if (v == GATE_WAITS_FOR_EXTRA || v == GATE_WAITS_FOR_REPLACEMENT)
        return surge_is_blocked(s, store_job(s->store, r->job->key));

    /* A catch-up without room is not stuck: the update has skipped this agent on purpose. */
    if (r->request.cause == GATE_CATCH_UP && v == GATE_WAITS_FOR_ROOM) return false;

    /* Keep the present value: a replacement becomes stuck at its coordinator's first refusal, and then stays so. */
    if (v == GATE_WAITS_FOR_COORDINATOR) return r->verdict == v && r->is_stuck;

    return v == GATE_WAITS_FOR_SURGE_QUOTA || v >= GATE_WAITS_FOR_QUOTA;
}

static void set_text(struct replacement *r, struct str why)
{
    buf_set(&r->obstacle, why);
    buf_reset(&r->why);
    buf_addf(&r->why, "cannot be stopped %s%s%s", verdict_texts[r->verdict], why.n ? " " : "", buf_cstr(&r->obstacle));
}

void wait_note(struct sched *s, struct replacement *r, enum gate_verdict v, struct str why)
{
    assert(v != GATE_ALLOWS);

    /* Keep the verdict of a stuck replacement while its obstacle is being checked again, and that of a pull. */
    bool is_brief = v == GATE_WAITS_FOR_ANSWER || v == GATE_WAITS_FOR_OFFERS;
    if (is_brief && (r->is_stuck || r->verdict == GATE_WAITS_FOR_IMAGE)) return;
    if (v == GATE_WAITS_FOR_IMAGE && r->pull_has_failed) return;
    if (v != GATE_WAITS_FOR_LAUNCH) r->pull_has_failed = false;
    wait_set_stuck(s, r, is_stuck(s, r, v));

    if (v == GATE_WAITS_FOR_ROOM) why = successor_describe(s, r->room.request.config, buf_cstr(&r->room.misfit));
    bool has_same_details = why.n == r->obstacle.len && (!why.n || memcmp(why.p, r->obstacle.data, why.n) == 0);
    if (v == r->verdict && has_same_details) return;

    r->verdict = v;
    set_text(r, why);
    if (r->is_stuck) job_changed(s, r->job->key);
}

const char *gate_why(const struct replacement *r)
{
    return r && r->verdict != GATE_ALLOWS ? (const char *)r->why.data : NULL;
}

struct str gate_explain(const struct sched *s, const struct replacement *r, struct arena *a)
{
    enum { RECENT_TASKS = 20 };
    const char *why = gate_why(r);
    if (!why) return (struct str){ 0 };

    const struct job *j = store_job(s->store, r->job->key);
    bool is_drain = party_of(&r->request) == PARTY_DRAIN;
    struct str text = arena_strf(a, "Instance %d %s.", r->instance, why);
    if (is_drain) text = arena_strf(a, "Instance %d of %.*s %s.", r->instance, STR_ARG(j->text), why);
    if (is_drain && r->verdict >= GATE_WAITS_FOR_EDGE)
        return arena_strf(a, "%s 'aurora agent drain --even-if-blocked' stops it anyway.", text.p);

    struct buf extra = { 0 };
    if (surge_describe(s, j, &extra)) {
        text = arena_strf(a, "%s %s", text.p, buf_cstr(&extra));
        buf_release(&extra);
        return text;
    }

    /* Name an unavailable instance, which is the usual cause. Its task is among those that changed last. */
    const struct task *other = store_job_previous(j, NULL);
    for (int n = 0; other && n < RECENT_TASKS; n++, other = store_job_previous(j, other))
        if (!task_is_available(s, other) && !task_is_leaving(other))
            return arena_strf(a, "%s Instance %d %s.", text.p, other->instance_id, task_why_unavailable(s, other));
    return text;
}

const struct replacement *gate_holdup(const struct sched *s, struct str job)
{
    const struct gated_job *g = gated_job_find(s, job);
    return g ? g->stuck : NULL;
}

struct str gate_holdup_text(const struct sched *s, const struct replacement *r, struct arena *a)
{
    const char *why = gate_explain(s, r, a).p;
    if (party_of(&r->request) == PARTY_DRAIN)
        return arena_strf(a, "The drain of %.*s is stuck. %s", STR_ARG(r->task->slave_host), why);
    return arena_strf(a, "The %s is stuck. %s", gate_causes[r->request.cause].noun, why);
}

struct config *gate_holdup_successor(const struct replacement *r)
{
    return r->verdict == GATE_WAITS_FOR_ROOM ? r->room.request.config : NULL;
}
