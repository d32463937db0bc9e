#include "core/placement/fit/room_wait.h"

#include "core/base/stats.h"
#include "core/placement/placement_impl.h"
#include "core/record/record.h"

#include <assert.h>

enum {
    COLLECTING_MS = 10 * 60 * 1000, /* for which a hold collects while no task terminates on its host */
    READY_MS = 2 * 60 * 1000,       /* for which a complete hold waits for the gate's other checks */
    MAX_DOUBLINGS = 8,              /* of these two times */
    QUIET_MS = 15 * 1000,           /* after which a complete hold expires early if nothing happens in its job */
    UNKNOWN_MS = 6000,              /* after which a wait goes by what it has seen so far */
    RETRY_MS = 1000,                /* while offers are on their way, or the victims cannot be stopped yet */
    MAX_CHANGES = 50,               /* of a hold's state within RETRY_MS, after which its wait pauses */
    SILENT_OBSTACLE_MS = 10 * 1000, /* between looks at an obstacle that ends without an event */
};

#define AFTER_ALL_ARRIVALS (UINT64_C(1) << 62)

/* ---------------- finding room ---------------- */

static struct fit_question question_of(struct sched *s, const struct room_request *r, const struct room_wait *w)
{
    struct fit_question q = fit_question_for(s, r->config, r->instance);
    q.is_drain = r->is_drain;
    q.wait = w;

    if (r->pending_since) q.may_preempt = false;
    if (r->target.p) fit_aim_at(&q, r->target);
    return q;
}

/* Whether the successor fits in the place of tasks that its job would remove. Sets *ret only then. */
static bool fits_after_removals(struct sched *s, const struct room_request *r, struct fit_question q,
                                struct fit_answer *ret)
{
    struct fit_answer found;
    q.leaves = r->leaves;
    q.arg = r->arg;
    if (!r->leaves || !fit_find_blocker(s, &q, &found) || found.needs_offer) return false;
    *ret = found;
    return true;
}

/* Turns the search result `best` into a status. Tries the room of removals last, since that costs the job a task. */
static enum room_status judge(struct sched *s, const struct room_request *r, const struct fit_question *q,
                              struct fit_answer *best, bool is_final)
{
    if (fit_is_immediate(best)) return ROOM_READY;
    if (best->verdict == FIT_YES) return ROOM_COMING;
    if (!is_final) return ROOM_UNKNOWN;
    return fits_after_removals(s, r, *q, best) ? ROOM_READY : ROOM_MISSING;
}

enum room_status room_preview(struct sched *s, const struct room_request *request, struct fit_search *search,
                              struct fit_answer *ret)
{
    struct fit_question q = question_of(s, request, NULL);
    if (!fit_search(s, &q, search, ret)) return ROOM_UNTRIED;
    return judge(s, request, &q, ret, ret->verdict != FIT_UNKNOWN);
}

void room_take_if_any(struct sched *s, const struct room_request *request)
{
    struct fit_search search = { 0 };
    struct fit_answer found;
    if (room_preview(s, request, &search, &found) >= ROOM_COMING)
        hold_take(s, request->config, request->instance, &found);
    fit_search_release(&search);
}

/* ---------------- the hold ---------------- */

/* Whether an instance of the job is stopping, starting or being watched, which may soon allow the next stop. */
static bool job_is_under_way(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    const struct task *latest = j ? store_job_previous(j, NULL) : NULL;
    if (!latest) return false;
    if (status_in(latest->status, TASKS_STARTING | TASKS_STOPPING)) return true;

    const struct api_stored_job_version *v = j->record ? store_job_version(s->store, key, j->record->release) : NULL;
    return task_age_ms(s, latest) < version_watch_ms(v) + QUIET_MS;
}

/* Whether the room has cost victims, and will be needed as soon as an instance of the job is healthy again. */
static bool would_preempt_again(const struct sched *s, const struct hold *h)
{
    const struct job *j = store_job(s->store, h->config->api->job);
    return h->wait->has_preempted && j && j->n_unhealthy;
}

static void on_expiry(struct sched *s, struct sched_timer *t)
{
    struct hold *h = container_of(t, struct hold, timer);
    if (s->mono_ms < h->deadline_ms && (job_is_under_way(s, h->config->api->job) || would_preempt_again(s, h))) {
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, QUIET_MS, on_expiry);
        return;
    }

    if (h->wait->n_expiries < MAX_DOUBLINGS) h->wait->n_expiries++;
    hold_enter(h, HOLD_EXPIRED);
    hold_changed(s, h);
    if (h->wait->status != ROOM_READY) wakeups_search_again(s, h->wait);
}

static void restart_expiry(struct sched *s, struct hold *h)
{
    if (h->state == HOLD_QUEUED) {
        sched_timer_cancel(s, &h->timer);
        return;
    }

    int64_t ms = (int64_t)(h->state == HOLD_READY ? READY_MS : COLLECTING_MS) << h->wait->n_expiries;
    h->deadline_ms = s->mono_ms + ms;
    sched_timer_set(s, &h->timer, TIMER_NEEDS_NOTHING, h->state == HOLD_READY ? QUIET_MS : ms, on_expiry);
}

static void set_hold(struct sched *s, struct hold *h, enum hold_state state, struct fit_agent agent)
{
    bool stays = h->host && str_eq(h->agent_id, agent.id);
    if (stays && (h->state == state || h->state == HOLD_EXPIRED)) return;

    bool has_kept_room = hold_states[h->state].keeps != KEEPS_NOTHING;
    hold_enter(h, state);
    hold_move(s, h, agent.host ? agent.host->host : STR(""), agent.id);
    if (has_kept_room) hold_changed(s, h);
    restart_expiry(s, h);
}

static void hold_room(struct sched *s, struct room_wait *w, const struct fit_question *q, enum hold_state state,
                      const struct fit_answer *found)
{
    /* The hold keeps only what the predecessor does not have there. */
    w->hold->request = *q->request;
    if (found->fits_in_place) {
        memset(w->hold->request.total, 0, sizeof(w->hold->request.total));
    } else if (q->present && str_eq(q->present->slave_id, found->agent.id)) {
        struct request used = request_of(q->present->config->api, &s->config);
        hold_deduct(s, w->hold, &used);
    }
    set_hold(s, w->hold, state, found->agent);
    w->hold->has_seen_ports = found->verdict == FIT_YES && !found->port.is_unseen;
}

/* The empty hold stays on the instance's own host, whose offers then wake the wait. */
static void hold_nothing(struct sched *s, struct room_wait *w, const struct fit_question *q)
{
    if (w->hold->state == HOLD_EXPIRED) return;

    struct fit_agent own = { 0 };
    w->has_home = fit_home(s, q->config, q->instance, &own);
    if (!w->has_home && q->present && q->present->slave_id.p) own = fit_agent_of_task(s, q->present);
    set_hold(s, w->hold, HOLD_QUEUED, own);
    w->hold->has_seen_ports = false;
}

void room_wait_on_freed(struct sched *s, struct room_wait *w)
{
    if (w->status == ROOM_READY) return;
    if (w->hold->state == HOLD_EXPIRED) hold_enter(w->hold, HOLD_COLLECTING);
    restart_expiry(s, w->hold);
}

/* ---------------- a turn ---------------- */

/* An autoscaler sees no pending task for a successor without room, so metrics show its size. */
static void count_blocked(struct sched *s, const struct room_wait *w, int sign)
{
    struct blocked_successors *b = &s->placement->blocked;
    if (w->status != ROOM_MISSING || w->request.pending_since) return;
    usage_add(&b->sum, w->request.config->usage, sign);
    stat_add(b->tasks, sign);
    stat_set_double(b->cpus, (double)b->sum.cpus / 1000);
    stat_set(b->ram, b->sum.ram_mb);
    stat_set(b->disk, b->sum.disk_mb);
}

static void set_status(struct sched *s, struct room_wait *w, enum room_status status)
{
    count_blocked(s, w, -1);
    w->status = status;
    count_blocked(s, w, 1);
}

static void on_timer(struct sched *s, struct sched_timer *t)
{
    wakeups_search_again(s, container_of(t, struct room_wait, timer));
}

/* Whether what the hold has collected seems to be gone for a moment: the agent's offer has been declined, or is ahead
 * of a status update and so is attributed to another task. */
static bool is_out_of_sight(const struct sched *s, const struct hold *h)
{
    const struct api_host_attributes *host = hold_agent(s, h).host;
    if (!host || h->state == HOLD_QUEUED) return false;
    return holds_have_doubts(s, host->host) || wakeups_awaits_offer(s, h->agent_id);
}

/* Holds what the best agent has free. Returns the delay until the next turn if nothing changes; 0: no such turn. */
static int64_t collect(struct sched *s, struct room_wait *w, const struct fit_question *q,
                       const struct fit_answer *best, bool is_final)
{
    bool is_confirmed = w->preemption == PREEMPTION_CONFIRMED;
    w->preemption = PREEMPTION_NOT_DUE;

    /* Set no timer: the offer wakes the wait, and so does the timeout if none comes. */
    if (best->verdict == FIT_YES && best->needs_offer) {
        hold_room(s, w, q, w->hold->state == HOLD_CLEARING ? HOLD_CLEARING : HOLD_COLLECTING, best);
        return 0;
    }
    if (best->verdict == FIT_YES && !best->needs_preemption) {
        hold_room(s, w, q, HOLD_CLEARING, best);
        return 0;
    }
    if (best->verdict == FIT_YES) {
        hold_room(s, w, q, HOLD_COLLECTING, best);
        int64_t delay_ms = is_final ? preemption_for_wait(s, q, best->agent, !is_confirmed) : -1;
        if (delay_ms) return delay_ms < 0 ? RETRY_MS : delay_ms;

        /* Preempt only after the owner has asked again, since a secret or the budget may have gone in the meantime. */
        if (!is_confirmed) {
            w->preemption = PREEMPTION_DUE;
            return 0;
        }

        w->has_preempted = true;
        hold_enter(w->hold, HOLD_CLEARING);
        restart_expiry(s, w->hold);
        return 0;
    }

    if (best->can_collect)
        hold_room(s, w, q, HOLD_COLLECTING, best);
    else if (!is_out_of_sight(s, w->hold))
        hold_nothing(s, w, q);

    if (!is_final) return RETRY_MS;
    return best->has_silent_obstacle ? SILENT_OBSTACLE_MS : 0;
}

/* Whether no better agent than this one is about to turn up. */
static bool is_final_answer(const struct sched *s, const struct room_wait *w, const struct fit_answer *best,
                            bool has_seen_all)
{
    if (!fit_offers_are_in(s) && !w->has_home) return false;
    if (fit_offers_are_in(s) && s->mono_ms - w->began_ms >= UNKNOWN_MS) return true;
    return has_seen_all && best->verdict != FIT_UNKNOWN && !revive_has_declined(s, &w->need);
}

static void count_change(const struct sched *s, struct room_wait *w)
{
    if (s->mono_ms >= w->changes_until_ms) {
        w->changes_until_ms = s->mono_ms + RETRY_MS;
        w->n_changes = 0;
    }
    w->n_changes++;
}

bool room_wait_pauses(struct sched *s, struct room_wait *w)
{
    if (w->n_changes < MAX_CHANGES || s->mono_ms >= w->changes_until_ms) return false;
    sched_timer_set(s, &w->timer, TIMER_NEEDS_FRAMEWORK, w->changes_until_ms - s->mono_ms, on_timer);
    return true;
}

void room_wait_take_turn(struct sched *s, struct room_wait *w)
{
    assert(w->status != ROOM_READY);
    uint32_t looks_before = s->step.sla_looks;
    enum hold_state state_before = w->hold->state;
    struct fit_question q = question_of(s, &w->request, w);
    struct fit_answer best;
    offer_need_init(&w->need, q.request, q.config->api);
    bool has_seen_all = fit_search(s, &q, wakeups_begin_turn(s, w), &best);
    bool is_final = is_final_answer(s, w, &best, has_seen_all);

    w->needs_removals = best.verdict != FIT_YES;
    enum room_status before = w->status, status = judge(s, &w->request, &q, &best, is_final);
    if (status == ROOM_MISSING && (has_seen_all || before != ROOM_MISSING))
        buf_set(&w->misfit, fit_describe_misfit(s, &best));

    if (status == ROOM_READY) {
        hold_room(s, w, &q, HOLD_READY, &best);
        w->preemption = PREEMPTION_NOT_DUE;
        sched_timer_cancel(s, &w->timer);
        wakeups_remove(s, w);
    } else {
        int64_t delay_ms = collect(s, w, &q, &best, is_final);
        if (delay_ms) sched_timer_set(s, &w->timer, TIMER_NEEDS_FRAMEWORK, delay_ms, on_timer);
        wakeups_end_turn(s, w, has_seen_all, s->step.sla_looks - looks_before);
    }

    if (w->hold->state != state_before) count_change(s, w);

    /* Keep ROOM_MISSING until a turn has a definite result. */
    bool is_known = status != ROOM_UNKNOWN && !(status == ROOM_COMING && best.needs_offer);
    if (is_known || before != ROOM_MISSING) set_status(s, w, status);
    w->request.on_turn(s, w, w->status != before || w->preemption == PREEMPTION_DUE);
}

/* ---------------- the gate's side ---------------- */

/* Whether a wait that is new, or was ready, has its room now. Most stops end here, without a turn. */
static bool is_ready(struct sched *s, struct room_wait *w, const struct fit_question *q)
{
    struct fit_answer best;
    (void)fit_search(s, q, NULL, &best);
    if (!fit_is_immediate(&best) && !(w->needs_removals && fits_after_removals(s, &w->request, *q, &best)))
        return false;

    /* A new wait leaves free room to the waits whose turn is about to come. */
    if (w->status != ROOM_READY && s->placement->turns.n_ready_waits && !best.fits_in_place) return false;

    hold_room(s, w, q, HOLD_READY, &best);
    return true;
}

static void enqueue(struct sched *s, struct room_wait *w, const struct fit_question *q)
{
    if (!w->turn.role) {
        w->turn.is_wait = true;
        w->turn.goes_by_age = !w->request.goes_by_share;
        turns_join(s, &w->turn, q->config->api->job->role);
        turns_go_last(s, &w->turn, q->config->api->priority, q->request->preemptible);
        if (w->request.pending_since)
            w->turn.arrival = w->request.pending_since;
        else
            w->hold->seq = w->turn.arrival;
    }

    /* A ready wait that has lost a part of its room keeps the rest until its turn. */
    if (w->status == ROOM_READY) {
        hold_enter(w->hold, HOLD_COLLECTING);
        restart_expiry(s, w->hold);
    } else {
        hold_nothing(s, w, q);
    }
    set_status(s, w, ROOM_UNTRIED);
    wakeups_add(s, w);
}

enum room_status room_wait_ask(struct sched *s, struct room_wait *w, const struct room_request *request)
{
    bool is_new = !w->hold;
    bool has_changed = request->config != w->request.config || request->leaves != w->request.leaves;
    if (is_new) {
        w->hold = hold_new(s, request->config, request->instance, HOLD_QUEUED);
        w->hold->wait = w;
        w->began_ms = s->mono_ms;
        if (request->pending_since) w->hold->seq = request->pending_since;
        if (request->goes_by_share) w->hold->seq += AFTER_ALL_ARRIVALS;
    }
    count_blocked(s, w, -1);
    w->request = *request;
    hold_set_config(w->hold, request->config);
    count_blocked(s, w, 1);

    if (!is_new && w->status != ROOM_READY) {
        if (w->preemption == PREEMPTION_DUE && !request->only_collects) w->preemption = PREEMPTION_CONFIRMED;
        if (has_changed || w->preemption == PREEMPTION_CONFIRMED) wakeups_search_again(s, w);
        return w->status;
    }

    struct fit_question q = question_of(s, request, w);
    if (is_ready(s, w, &q))
        set_status(s, w, ROOM_READY);
    else
        enqueue(s, w, &q);
    return w->status;
}

void room_wait_commit(struct sched *s, struct room_wait *w)
{
    struct hold *h = w->hold;
    assert(w->status == ROOM_READY);

    /* Revive an expired hold: others could have used its room, but room_wait_ask() has just found it complete. */
    if (h->state == HOLD_EXPIRED) hold_enter(h, HOLD_READY);

    hold_enter(h, HOLD_COMMITTED);
    struct fit_answer room = { .verdict = FIT_YES, .agent = hold_agent(s, h), .port.is_unseen = !h->has_seen_ports };
    hold_take(s, h->config, h->instance, &room);
    struct hold *promise = hold_of(s, h->config->api->job, h->instance);
    promise->is_target = w->request.target.p != NULL;
    promise->was_cleared = w->has_preempted;
    promise->needs_removal = w->needs_removals;
    room_wait_end(s, w);
}

void room_wait_end(struct sched *s, struct room_wait *w)
{
    if (!w->hold) return;
    count_blocked(s, w, -1);
    if (w->status != ROOM_READY) wakeups_remove(s, w);
    if (w->turn.role) turns_leave(s, &w->turn);
    sched_timer_cancel(s, &w->timer);
    hold_free(s, w->hold);
    fit_search_release(&w->search);
    buf_release(&w->misfit);
    *w = (struct room_wait){ 0 };
}
