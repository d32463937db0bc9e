/* The rules of lib/stops.h that are judged at the moment of a decision. */
#include "test/sim/lib/seeds.h"
#include "test/sim/lib/stops.h"

enum {
    CONSENT_MS = 5000, /* reference/updates.md, "The coordinator protocol" */
    NEWS_MS = 5000,    /* for the scheduler to notice that an agent is gone */
};

#define VIOLATE(x, ...) seeds_violate((x)->m->why, __VA_ARGS__)

static bool was_serving(const struct model_process *p)
{
    return p->is_healthy && !p->is_written_off && (p->is_alive || !p->is_acknowledged);
}

int stops_count_serving(struct stops *x, const struct judged_job *j, int from_instance, int64_t for_ms)
{
    int n = 0;
    EACH_PRESENT(x->m, p)
    {
        const struct seen_process *seen = stops_seen(x, p);
        if (seen->job != j || seen->is_doomed || p->instance < from_instance) continue;
        n += was_serving(p) && x->m->rig.now_ms - p->healthy_ms >= for_ms;
    }
    return n;
}

/* ---------------- stops ---------------- */

static void check_budget(struct stops *x, const struct judged_job *j, const struct model_process *p,
                         enum stop_kind kind)
{
    int left = stops_count_serving(x, j, 0, 0);
    if (j->has_limit && left < j->instances - 1)
        VIOLATE(x, "budget", "the stop of %s leaves %d of %d", p->name.p, left, j->instances);

    /* The batch of an update includes what a restart has stopped. An instance that stays pending with its new version
     * lets the others pass (reference/updates.md, "Special cases"); such a debt has an excuse. */
    if (kind != BY_UPDATE) return;
    for (const struct stop_debt *d = j->debts; d < j->debts + j->instances; d++) {
        if (!d->stopped || d->excuse || (d->kind != BY_UPDATE && d->kind != BY_RESTART)) continue;

        /* The instance of a lost agent is removed (placement.md, "One instance per agent"). */
        if (j->is_per_agent && (d->stopped->is_written_off || x->m->agents[d->stopped->agent].is_lost)) continue;
        VIOLATE(x, "budget", "an update stops %s while %s is down", p->name.p, d->stopped->name.p);
    }
}

static void check_policy(struct stops *x, const struct judged_job *j, const struct model_process *p)
{
    if (j->policy == COORDINATOR_POLICY && x->m->rig.now_ms - j->agreed_ms[p->instance] > CONSENT_MS)
        VIOLATE(x, "policy", "%s is stopped without its coordinator's consent", p->name.p);

    /* The policy counts all but the stopped instance, and that only if it is old enough itself. */
    if (j->policy == COUNT_POLICY && stops_count_serving(x, j, 0, POLICY_DURATION_MS) < j->instances - 1)
        VIOLATE(x, "policy", "%s is stopped before the others have served for long enough", p->name.p);
}

/* An extra gives the only place to a pending instance that an update or a restart is waiting for, while another
 * instance serves (reference/updates.md, "Surge"). A plan cannot foresee that if the instance has lost its room
 * since. */
static bool must_give_way(struct stops *x, const struct judged_job *j)
{
    bool has_lost_room = false;
    for (int i = 0; i < j->instances; i++) {
        const struct model_process *p = j->replaced[i];
        bool is_pending = p && j->latest[i] == p && (!p->is_alive || p->is_written_off);
        has_lost_room |= is_pending && (j->lost_room[i] || stops_had_several_faults(x));
    }
    if (!has_lost_room || !(j->is_updating || j->is_restarting)) return false;
    return j->consents[BY_RESTART] || stops_count_serving(x, j, 0, 0) > 0;
}

static void check_surge(struct stops *x, struct judged_job *j, const struct model_process *p, enum stop_kind kind)
{
    /* A restart goes on without an extra that does not fit (reference/updates.md, "Restarts"). */
    if (kind == BY_RESTART || j->consents[kind] || j->lacks_surge[kind]) return;
    if (p->instance >= j->instances && must_give_way(x, j)) {
        memset((void *)j->replaced, 0, sizeof(j->replaced));
        return;
    }
    if (p->instance < j->instances) {
        j->replaced[p->instance] = p;
        j->lost_room[p->instance] = kind == BY_DRAIN;
    }

    int missing = 0;
    for (int i = 0; i < j->instances; i++)
        missing += j->replaced[i] && (j->latest[i] == j->replaced[i] || j->latest[i]->state == RIG_STARTING);
    if (stops_count_serving(x, j, j->instances, 0) < missing)
        VIOLATE(x, "surge", "%s is stopped at %lld, and no extra stands in for an instance", p->name.p,
                (long long)x->m->rig.now_ms);
}

static void check_data_is_last(struct stops *x, const struct model_process *stopped)
{
    EACH_PRESENT(x->m, p)
    {
        const struct seen_process *seen = stops_seen(x, p);
        if (!seen->job || stops_is_bound(seen->job) || seen->is_doomed || p->is_written_off) continue;
        if (p->is_alive && x->is_closed[p->agent])
            VIOLATE(x, "data-last", "%s leaves host%d while %s is on host%d", stopped->name.p, stopped->agent,
                    p->name.p, p->agent);
    }
}

/* `t` is the transfer that stops the process. */
static void check_size(struct stops *x, const struct model_transfer *t, const struct model_process *p)
{
    if (t->target && t->source->reported_mb > t->target->size_mb)
        VIOLATE(x, "move-size", "%s is stopped to move %d MB into %d MB", p->name.p, t->source->reported_mb,
                t->target->size_mb);
}

void stops_judge_decision(struct stops *x, const struct model_process *p, enum stop_kind kind)
{
    struct judged_job *j = stops_seen(x, p)->job;
    const struct model_transfer *t = kind == BY_TRANSFER ? stops_transfer(x, p) : NULL;
    bool is_move = t && t->kind == API_TRANSFER_KIND_MOVE;
    if (kind == BY_DRAIN && j->has_data) check_data_is_last(x, p);
    if (is_move) check_size(x, t, p);

    /* Stopping an instance that is down uses no budget (reference/updates.md, "Counting available instances"). */
    if (!j->instances || !was_serving(p)) return;
    if (j->has_surge) check_surge(x, j, p, kind);
    if (p->instance >= j->instances) return;

    if (kind == BY_RESTART && ++j->n_restarts[p->instance] > j->n_restarts_asked)
        VIOLATE(x, "room", "%s is stopped twice for one restart", p->name.p);
    check_budget(x, j, p, kind);
    if (kind == BY_DRAIN || is_move) check_policy(x, j, p);
}

/* ---------------- updates ---------------- */

void stops_judge_rollback(struct stops *x, const struct judged_job *j)
{
    EACH_PRESENT(x->m, p)
    {
        const struct seen_process *seen = stops_seen(x, p);
        if (seen->job != j || seen->version != j->version || seen->is_doomed || p->instance >= j->instances) continue;

        /* availability.md, "Blocked successors": its next task cannot take its place on a drained agent. */
        if (x->is_closed[p->agent]) continue;

        if (p->state == RIG_RUNNING && !p->is_healthy && !p->is_written_off)
            VIOLATE(x, "rollback", "at %lld the rollback leaves %s down on the new version",
                    (long long)x->m->rig.now_ms, p->name.p);
    }
}

/* ---------------- hosts ---------------- */

static void check_switch(struct stops *x, const struct model_transfer *t)
{
    const struct model_agent *a = &x->m->agents[t->target->agent];
    if (a->is_down && t->ended_ms - a->down_ms > NEWS_MS)
        VIOLATE(x, "switch", "%s is switched to %s, which is down", t->instance.p, a->host.p);

    /* The model hears of the switch only in the next tick. */
    bool was_closed = x->is_closed[t->target->agent] && x->closed_ms[t->target->agent] < t->ended_ms - x->m->tick_ms;
    if (was_closed && t->kind == API_TRANSFER_KIND_MOVE)
        VIOLATE(x, "switch", "%s is switched to %s, which is drained", t->instance.p, a->host.p);
}

static bool keeps_host_busy(const struct stops *x, const struct model_process *p)
{
    if (!p->is_alive || p->is_written_off) return false;
    if (!p->transfer) return true;

    /* A transfer may begin on a host that is DRAINED (data.md, "Moving to another agent"). */
    return p->transfer->ended_ms == NOT_YET && p->transfer->began_ms < x->drained_ms[p->agent];
}

void stops_judge_hosts(struct stops *x)
{
    struct model *m = x->m;
    for (const struct model_transfer *t = m->transfers; t < m->transfers + m->n_transfers; t++)
        if (t->has_succeeded && t->target && t->ended_ms == m->rig.now_ms - m->tick_ms) check_switch(x, t);

    EACH_PRESENT(m, p)
    {
        if (x->drained_ms[p->agent] && keeps_host_busy(x, p))
            VIOLATE(x, "drained", "host%d is DRAINED while %s runs there", p->agent, p->name.p);
    }
}
