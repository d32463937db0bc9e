/* Preemption: pending tasks take the place of running ones (victims.c has the rules).
 *
 * A group that no offer fits joins a search when its first task has been pending for preemption_delay. Every
 * preemption_slot_search_interval the groups that wait search one after the other, some agents per step. Each looks
 * only at agents that have changed since its last search (victim_index.h).
 *
 * It keeps the agents with the cheapest victims. The group uses the cheapest one when its next evaluation places
 * nothing: the victims are chosen from what runs there then, and their room is held until a task goes
 * there. It uses the next one after that.
 *
 * Nothing is found or used until preemption_slot_search_initial_delay after a registration: before all offers are in, a
 * task may only seem to fit nowhere. */
#include "core/base/limits.h"
#include "core/operation/migrations.h"
#include "core/base/stats.h"
#include "core/placement/placement_impl.h"
#include "core/placement/preemption/victims.h"
#include "core/tasks/brake.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <utlist.h>

/* Of the found agents, how many an evaluation of the group may find useless. */
enum { MAX_TRIES = 10 };

/* An agent on which a task of the group would fit after preemptions. No other group gets it meanwhile. */
struct found_agent {
    struct map_link by_agent; /* first member */
    struct sched_timer timer; /* its end */
    struct group *group;
    struct found_agent *prev, *next; /* of the group */
    struct str host;
    struct preemption_cost cost;
    char bytes[];
};

struct preemption {
    struct sched_timer search, slice;
    struct group *waiting;   /* for the next search */
    struct group *searching; /* in the present one; the first one has its turn */
    bool had_doubts;         /* at the last search, some tasks may have been gone already */
    int64_t registered_ms;   /* monotonic clock */
    struct map found;
    struct cache_stats found_stats;
    struct stat *runs, *unmatched;
};

/* ---------------- statistics ---------------- */

static const char *const job_stats[] = {
    "preemption_slot_search_attempts_for",
    "preemptor_slot_search_successful_for",
    "preemptor_slot_search_failed_for",
    "preemptor_slot_validation_successful_for",
    "preemptor_slot_validation_failed_for",
    "preemptor_tasks_preempted",
    "preemptor_task_preemptor",
};
enum job_stat { ATTEMPTS, FOUND, NOT_FOUND, VALID, NOT_VALID, PREEMPTED, PREEMPTOR, JOB_STATS };
static_assert(sizeof(job_stats) / sizeof(*job_stats) == JOB_STATS, "one name each");

static const char *job_stat_name(struct sched *s, enum job_stat which, struct str job)
{
    return arena_textf(&s->step.scratch, "%s_%.*s", job_stats[which], STR_ARG(job));
}

static void count_job(struct sched *s, enum job_stat which, struct str job, uint64_t n)
{
    if (n) stat_add(stats_int_untracked(s->stats, job_stat_name(s, which, job)), (int64_t)n);
}

static const char *const search_stats[] = { [ATTEMPTS] = "preemptor_slot_search_attempts_for",
                                            [FOUND] = "preemptor_slot_search_successful_for",
                                            [NOT_FOUND] = "preemptor_slot_search_failed_for" };

static struct stat *tier_stat(struct sched *s, const char *name, bool production)
{
    return stats_intf(s->stats, "%s_%s", name, production ? "prod" : "non_prod");
}

static void count_search(struct sched *s, const struct group *g, enum job_stat which, uint64_t n)
{
    stat_add(tier_stat(s, search_stats[which], g->config->api->production), (int64_t)n);
    count_job(s, which, g->name, n);
}

static void count_validation(struct sched *s, const struct group *g, bool valid)
{
    stat_add(stats_intf(s->stats, "preemptor_slot_validation_%s", valid ? "successful" : "failed"), 1);
    count_job(s, valid ? VALID : NOT_VALID, g->name, 1);
}

/* All totals are there from the start. */
static void init(struct sched *s)
{
    assert(s->config.preemption_slot_search_interval > 0);
    struct preemption *p = s->preemption;
    for (int production = 0; production < 2; production++) {
        for (int which = ATTEMPTS; which <= NOT_FOUND; which++) tier_stat(s, search_stats[which], production);
        tier_stat(s, "preemptor_tasks_preempted", production);
    }
    stats_int(s->stats, "preemptor_slot_validation_successful");
    stats_int(s->stats, "preemptor_slot_validation_failed");
    p->runs = stats_int(s->stats, "preemptor_task_processor_runs");
    p->unmatched = stats_int(s->stats, "preemptor_unmatched_tasks");
    stats_int(s->stats, "preemptor_missing_attributes"); /* agents without attributes are not searched */
    cache_stats_init(&p->found_stats, s->stats, "preemption_slot");
}

/* ---------------- found agents ---------------- */

/* Other groups may look at the agent again. */
static void drop_found(struct sched *s, struct found_agent *f, bool expired)
{
    sched_timer_cancel(s, &f->timer);
    victim_index_touch(s, f->by_agent.key, (struct str){ 0 });
    DL_DELETE(f->group->search.found, f);
    f->group->search.n_found--;
    cache_stats_removed(&s->preemption->found_stats, expired);
    map_delete(&s->preemption->found, f);
}

static void on_hold_end(struct sched *s, struct sched_timer *t)
{
    drop_found(s, container_of(t, struct found_agent, timer), true);
}

static void add_found(struct sched *s, struct group *g, const struct agent_victims *a)
{
    struct found_agent *f = map_add_new(&s->preemption->found, a->agent_id, sizeof(*f) + a->host.n + 1);
    f->host = str_put(&(char *){ f->bytes }, a->host);
    f->group = g;
    f->cost = a->cost;
    struct found_agent *dearer = g->search.found;
    if (dearer && cost_cmp(&dearer->prev->cost, &f->cost) <= 0) dearer = NULL;
    while (dearer && cost_cmp(&dearer->cost, &f->cost) <= 0) dearer = dearer->next;
    DL_PREPEND_ELEM(g->search.found, dearer, f);
    g->search.n_found++;
    stat_add(s->preemption->found_stats.size, 1);
    sched_timer_set(s, &f->timer, TIMER_NEEDS_FRAMEWORK, s->config.preemption_slot_hold_time, on_hold_end);
}

bool preemption_may_use(const struct sched *s, struct fit_agent agent)
{
    for (const struct hold *h = holds_on(s, agent.host->host); h; h = h->next)
        if (h->state == HOLD_PREEMPTING && str_eq(h->agent_id, agent.id)) return false;
    return !map_find(&s->preemption->found, agent.id);
}

/* ---------------- who searches ---------------- */

static void leave_search(struct group *g)
{
    if (!g->search.list) return;
    DL_DELETE2(*g->search.list, g, search.prev, search.next);
    g->search.list = NULL;
}

static void join(struct group **list, struct group *g)
{
    g->search.list = list;
    DL_APPEND2(*list, g, search.prev, search.next);
}

static bool has_waited(const struct sched *s, const struct pending_task *p)
{
    const struct task *t = store_task(s->store, p->id);
    return t && task_age_ms(s, t) >= s->config.preemption_delay;
}

enum fit_force preemption_force(const struct sched *s, const struct group *g)
{
    return g->unbooked && has_waited(s, g->unbooked) ? TAKES_HOLDS : TAKES_CLAIMS;
}

/* The oldest tasks come first. */
static uint32_t count_waited(const struct sched *s, const struct group *g)
{
    uint32_t n = 0;
    for (const struct pending_task *p = g->unbooked; p && n < LIMIT_GROUP_FOUND_AGENTS && has_waited(s, p); p = p->next)
        n++;
    return n;
}

static void join_search(struct sched *s, struct group *g)
{
    if (g->search.list || g->search.found) return;
    g->search.wanted = count_waited(s, g);
    g->search.turn = 0;
    g->search.failed = 0;
    if (!g->search.wanted) return;
    if (g->counts_hosts) g->search.seen = 0; /* tasks of the job may have gone from anywhere */
    if (g->search.rescans) g->search.seen = 0;
    g->search.rescans = false;
    join(&s->preemption->waiting, g);
}

void preemption_forget_group(struct sched *s, struct group *g)
{
    leave_search(g);
    while (g->search.found) drop_found(s, g->search.found, false);
}

/* ---------------- the search ---------------- */

/* The agent is the group's, unless cheaper ones displace it. After some agents it is the next group's turn. */
static void on_found(struct sched *s, struct group *g, const struct agent_victims *a)
{
    add_found(s, g, a);
    if (g->search.n_found >= g->search.wanted) g->search.rescans = true;
    if (g->search.n_found > g->search.wanted) drop_found(s, g->search.found->prev, false);
    if (++g->search.turn < s->config.preemption_reservation_max_batch_size) return;
    struct group **list = g->search.list;
    DL_DELETE2(*list, g, search.prev, search.next);
    join(list, g);
    g->search.turn = 0;
}

static void end_search(struct sched *s, struct group *g)
{
    bool unmatched = g->search.n_found < g->search.wanted;
    count_search(s, g, ATTEMPTS, g->search.n_found + unmatched);
    if (g->search.found) count_search(s, g, FOUND, g->search.n_found);
    count_search(s, g, NOT_FOUND, g->search.failed);
    stat_add(s->preemption->unmatched, unmatched);
    leave_search(g);
    if (g->search.found) pending_wake_group(s, g);
}

static void begin_pass(struct sched *s)
{
    struct preemption *p = s->preemption;
    assert(!p->searching);
    for (int i = 0; p->waiting && i < LIMIT_SEARCHING_GROUPS; i++) {
        struct group *g = p->waiting;
        DL_DELETE2(p->waiting, g, search.prev, search.next);
        join(&p->searching, g);
    }
}

/* Looks at some more agents. */
static void search_on(struct sched *s)
{
    struct preemption *p = s->preemption;
    uint32_t looks = 0;
    if (!victim_index_fill(s, &looks, LIMIT_STEP_VICTIM_LOOKS)) return;
    while (p->searching && looks < LIMIT_STEP_VICTIM_LOOKS) {
        struct group *g = p->searching;
        const struct preemption_cost *below =
            g->search.n_found < g->search.wanted ? NULL : &g->search.found->prev->cost;
        const struct agent_victims *a = victim_index_next(s, g, below, &looks, LIMIT_STEP_VICTIM_LOOKS);
        if (a)
            on_found(s, g, a);
        else if (victim_index_is_over(s, g))
            end_search(s, g);
    }
}

static void on_slice(struct sched *s, struct sched_timer *t)
{
    search_on(s);
    if (!s->preemption->searching) begin_pass(s);
    if (s->preemption->searching) sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, on_slice);
}

/* A task that may be gone cannot be preempted. Nothing touches its agent when it turns out to be there, so no result
 * lasts while there are such tasks. The same holds for the tasks that a migration needs. */
static void forget_if_in_doubt(struct sched *s)
{
    bool has_doubts = brake_waiting(s) || migrations_exist(s);
    if (has_doubts || s->preemption->had_doubts) victim_index_forget(s);
    s->preemption->had_doubts = has_doubts;
}

/* A search that takes longer than the interval goes on. */
static void on_search(struct sched *s, struct sched_timer *t)
{
    struct preemption *p = s->preemption;
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, s->config.preemption_slot_search_interval, on_search);
    if (sched_timer_is_set(&p->slice)) return;
    stat_add(p->runs, 1);
    forget_if_in_doubt(s);
    begin_pass(s);
    if (p->searching) sched_timer_set(s, &p->slice, TIMER_NEEDS_FRAMEWORK, 0, on_slice);
}

/* ---------------- preempting ---------------- */

/* `for_id` is the pending task, or the predecessor of a wait. */
static void preempt(struct sched *s, struct str for_job, struct str for_id, const struct victim *v)
{
    struct str job = job_key_text(task_job(v->task), &s->step.scratch);
    stat_add(tier_stat(s, "preemptor_tasks_preempted", v->task->config->api->production), 1);
    count_job(s, PREEMPTED, job, 1);
    count_job(s, PREEMPTOR, for_job, 1);
    struct api_planned_stop stop = { .has_cause = true,
                                     .cause = API_STOP_CAUSE_PREEMPTION,
                                     .beneficiary_task_id = for_id };
    task_change(
        s, v->task->id,
        &(struct task_order){ .to = API_SCHEDULE_STATUS_PREEMPTING,
                              .only_from = (int)v->task->status,
                              .message = arena_strf(&s->step.scratch, MESSAGE_PREEMPTING "%.*s", STR_ARG(for_id)),
                              .cause = "preemption",
                              .stop = &stop });
}

/* Preempts the cheapest victims on the agent, and holds their room for the task. Returns false if that would not make
 * room, or would do a kind of harm that `accepted` does not have. */
static bool take_room(struct sched *s, const struct pending_task *p, struct fit_agent agent,
                      const struct preemption_cost *accepted)
{
    struct victims all;
    if (!victims_choose(s, p->group, agent, &all)) return false;
    for (int i = COST_PRODUCTION; i <= COST_BUDGET; i++)
        if (all.cost.v[i] && !accepted->v[i]) return false;

    hold_for_preemptor(s, store_task(s->store, p->id), agent);
    for (uint32_t i = 0; i < all.n_chosen; i++)
        if (all.chosen[i]->task->status != API_SCHEDULE_STATUS_PREEMPTING)
            preempt(s, p->group->name, p->id, all.chosen[i]);
    return true;
}

/* Returns false if the agent is of no use any more. It is not remembered in any case. */
static bool use_found(struct sched *s, struct group *g)
{
    struct found_agent *f = g->search.found;
    struct fit_agent agent =
        fit_agent_of(s, store_host(s->store, f->host), arena_str(&s->step.scratch, f->by_agent.key));
    struct preemption_cost cost = f->cost;
    drop_found(s, f, false);
    bool valid = take_room(s, g->unbooked, agent, &cost);
    count_validation(s, g, valid);

    /* The agent may have more cheap victims. Those of a higher rank elsewhere are left to the next search. */
    while (valid && g->search.found && g->search.found->prev->cost.v[COST_RANK] > cost.v[COST_RANK])
        drop_found(s, g->search.found->prev, false);
    return valid;
}

static void use_first_valid(struct sched *s, struct group *g)
{
    for (int i = 0; i < MAX_TRIES && g->search.found; i++)
        if (use_found(s, g)) break;
}

/* The group tries again soon if a task there is in doubt. Should it be running, its hold would cost another victim. */
static bool defer_if_in_doubt(const struct sched *s, struct group *g, struct str host)
{
    if (!holds_have_doubts(s, host)) return false;
    g->penalty_ms = 0;
    return true;
}

/* Needs no search. A pinned task has no other agent, and a production task that is being replaced takes its place back
 * from preemptible tasks as soon as the offers of other agents have had their chance. */
static void preempt_at_held_agent(struct sched *s, const struct hold *h, bool is_pinned)
{
    const struct task *t = store_task(s->store, h->task->id);
    bool waited = is_pinned && has_waited(s, h->task) &&
                  s->mono_ms - s->preemption->registered_ms >= s->config.preemption_slot_search_initial_delay;
    bool reclaims = h->predecessor && !h->request.preemptible && task_age_ms(s, t) >= s->config.max_offer_wait;
    if (h->task->booking || (!waited && !reclaims)) return;
    if (h->task->group->data.is_pinned && !data_may_preempt(s, h->task->group)) return;
    struct fit_agent agent = hold_agent(s, h);
    if (!agent.host || defer_if_in_doubt(s, h->task->group, agent.host->host)) return;
    struct preemption_cost accepted = { { [COST_PRODUCTION] = waited, [COST_BUDGET] = 1 } };
    (void)take_room(s, h->task, agent, &accepted);
}

void preemption_try(struct sched *s, struct group *g)
{
    if (!s->config.enable_preemptor || g->preemption || !g->unbooked) return;

    /* A secret may have gone while the group was waiting for something else. The next evaluation reads them again. */
    if (g->secrets.list.n && s->mono_ms >= g->secrets.fresh_until_ms) return;

    const struct preemption *p = s->preemption;
    bool has_offers = sched_timer_is_set(&p->search) && s->mono_ms - p->registered_ms >= s->config.max_offer_wait;
    bool is_pinned = g->data.is_pinned || g->pinned_host.p;
    const struct hold *h = g->holds;
    for (int i = 0; has_offers && h && !g->preemption && i < HOLDS_PER_EVALUATION; i++, h = h->next_of_group)
        preempt_at_held_agent(s, h, is_pinned);

    if (is_pinned || g->preemption || g->search.list) return;

    if (g->search.found && defer_if_in_doubt(s, g, g->search.found->host)) return;
    if (g->search.found && has_waited(s, g->unbooked)) use_first_valid(s, g);
    if (!g->preemption) join_search(s, g);
}

int64_t preemption_for_wait(struct sched *s, const struct fit_question *q, struct fit_agent agent, bool is_dry)
{
    struct victims all;
    if (!s->connected || !q->present || !victims_choose_for(s, *q, agent, &all)) return -1;

    /* The delays are those of a pending replacement: preempt_at_held_agent(). */
    bool reclaims = !q->request->preemptible && !all.cost.v[COST_PRODUCTION];
    const struct sched_config *c = &s->config;
    int64_t due_ms = q->wait->began_ms + (reclaims ? c->max_offer_wait : c->preemption_delay);
    int64_t first_ms =
        s->preemption->registered_ms + (reclaims ? c->max_offer_wait : c->preemption_slot_search_initial_delay);
    if (due_ms < first_ms) due_ms = first_ms;
    if (due_ms > s->mono_ms) return due_ms - s->mono_ms;
    if (holds_have_doubts(s, agent.host->host)) return -1; /* as in defer_if_in_doubt() */

    /* Only an offer shows the ports and the disk that its last victims have freed. */
    int64_t freed_ms = holds_unoffered_since(s, agent.host->host);
    if (q->wait->has_preempted && freed_ms && s->mono_ms - freed_ms < c->max_offer_wait) return -1;
    if (is_dry) return 0;

    struct str job = job_key_text(q->config->api->job, &s->step.scratch);
    for (uint32_t i = 0; i < all.n_chosen; i++) preempt(s, job, q->present->id, all.chosen[i]);
    return 0;
}

void preemption_set_budget(struct sched *s, preemption_budget_fn budget)
{
    s->placement->budget = budget;
}

/* A new leader reads in the victim's events whom it makes room for. */
static void resume_preemption(struct sched *s, const struct task *victim)
{
    if (!task_was_stopped_for(victim, API_STOP_CAUSE_PREEMPTION)) return;
    struct fit_agent agent = fit_agent_of_task(s, victim);
    struct str for_id = task_planned_stop(victim)->beneficiary_task_id;
    const struct task *t = agent.host && for_id.p ? store_task(s->store, for_id) : NULL;
    if (t && t->status == API_SCHEDULE_STATUS_PENDING && preemption_may_use(s, agent)) hold_for_preemptor(s, t, agent);
}

/* ---------------- the feature ---------------- */

static void stop(struct sched *s)
{
    struct preemption *p = s->preemption;
    sched_timer_cancel(s, &p->search);
    sched_timer_cancel(s, &p->slice);
    while (p->searching) leave_search(p->searching);
    while (p->found.first) drop_found(s, (struct found_agent *)p->found.first, false);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_DISCONNECTED || ev->type == EV_REGISTERED) stop(s);
    if (ev->type == EV_REGISTERED) s->preemption->registered_ms = s->mono_ms;
    if (ev->type == EV_REGISTERED && s->config.enable_preemptor)
        sched_timer_set(s, &s->preemption->search, TIMER_NEEDS_FRAMEWORK,
                        s->config.preemption_slot_search_initial_delay, on_search);
}

/* Whether a task can be preempted now, and could not before, or the other way round. */
static bool changes_victims(const struct task_changed *c)
{
    bool was = task_was_in(c, PREEMPTIBLE_STATES);
    return c->task->status == API_SCHEDULE_STATUS_PREEMPTING ||
           was != (!c->deleted && status_in(c->task->status, PREEMPTIBLE_STATES));
}

static void on_host_changed(struct sched *s, const struct host_changed *c)
{
    victim_index_touch_host(s, c->host);
}

/* The statistics of a job go with its last task. */
static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->from < 0) resume_preemption(s, c->task);
    if (changes_victims(c)) victim_index_touch(s, c->task->slave_id, c->task->slave_host);
    if (!c->deleted || store_job_has_tasks(s->store, task_job(c->task))) return;
    struct str job = job_key_text(task_job(c->task), &s->step.scratch);
    for (int i = 0; i < JOB_STATS; i++) stats_remove(s->stats, job_stat_name(s, (enum job_stat)i, job));
}

const struct sched_feature preemption_feature = {
    .replayed_states = ST(PREEMPTING),
    .state = FEATURE_STATE(preemption),
    .init = init,
    .release = stop,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
    .on_host_changed = on_host_changed,
};
