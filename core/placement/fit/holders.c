/* Which instances have a hold, where, and in which state. */
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/assign/job_hosts.h"
#include "core/placement/fit/retained.h"
#include "core/placement/placement_impl.h"
#include "core/tasks/reconcile.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"
#include "core/volumes/volumes.h"

#include <assert.h>

enum {
    PREDECESSOR_LOOKS = 64, /* how many terminal tasks of a job are searched for a predecessor */
    EXTENSION_MS = 1000,    /* of a hold that waits for other tasks to stop */
    REMOVAL_MS = 10 * 1000, /* for a task of the job to begin giving way */
    PROMISE_MS = 30 * 1000, /* after the end of a stopped task, within which a new hold is still a promise */
};
#define PLANNED_STOPS (TASKS_STOPPING & ~ST(PREEMPTING))

static void on_timer(struct sched *s, struct sched_timer *t);

/* Ranks the hold behind all others in this state. If it was a preemption or had update affinity, that ends here and
 * is counted in the statistics. */
static void set_state(struct sched *s, struct hold *h, enum hold_state state)
{
    struct holds *all = &s->placement->holds;
    bool has_expired = s->mono_ms >= h->deadline_ms;
    if (h->has_affinity) cache_stats_removed(&all->affinities, has_expired);
    if (h->state == HOLD_PREEMPTING) {
        cache_stats_removed(&all->preemptions, has_expired);
        victim_index_touch(s, h->agent_id, (struct str){ 0 });
    }
    h->has_affinity = h->is_target = h->was_cleared = h->needs_removal = false;
    hold_enter(h, state);
    h->seq = ++s->placement->seq;
    if (h->task && h->task->group->preemption == h) h->task->group->preemption = NULL;
    if (h->host) hold_changed(s, h);
}

void hold_follow_secrets(struct sched *s, struct hold *h)
{
    const struct group_secrets *read = &h->task->group->secrets;
    if (!read->fresh_until_ms) return;
    if (read->error.p && (!h->lacks_secret || h->state != HOLD_LAPSED)) set_state(s, h, HOLD_LAPSED);
    h->lacks_secret = read->error.p != NULL;
}

static void hold_end(struct sched *s, struct hold *h)
{
    set_state(s, h, HOLD_PLACE);
    hold_free(s, h);
}

void hold_on_placed(struct sched *s, struct hold *h, struct fit_agent agent)
{
    /* A task that takes the fixed port of a sibling leaves its own claim to that sibling. */
    struct fit_agent left = h->is_claim && config_fixed_ports(h->config) ? hold_agent(s, h) : agent;
    bool has_moved = left.host && left.host != agent.host;
    for (struct hold *other = has_moved ? holds_on(s, agent.host->host) : NULL; other; other = other->next) {
        if (!other->is_claim || !job_key_eq(other->config->api->job, h->config->api->job)) continue;
        if (other == h || hold_is_promise(other) || !fixed_port_shared(h->config, other->config)) continue;
        hold_move(s, other, left.host->host, left.id);
        other->follows_host = true;
        break;
    }

    if (s->placement->n_retained && !str_eq(h->agent_id, agent.id)) {
        set_state(s, h, HOLD_PLACE);
        retained_on_place_unused(s, h->config, hold_agent(s, h));
    }
    hold_end(s, h);
}

/* Sizes the hold for a task with this config. `present` is the instance's task if that is on an agent, or NULL. */
static void set_size(struct sched *s, struct hold *h, const struct config *config, const struct task *present)
{
    hold_set_config(h, config);
    (void)data_request_init(s, &h->request, config, h->instance);
    h->occupied = (struct request){ 0 };
    if (present && str_eq(present->slave_id, h->agent_id)) request_init(&h->occupied, present->config->api, &s->config);
    hold_changed(s, h);
}

/* Whether the instance will fit the agent without a further preemption. */
static enum fit_verdict hold_fits(struct sched *s, const struct hold *h, struct fit_agent agent, struct fit_answer *ret)
{
    struct fit_question q = fit_question_for(s, h->config, h->instance);
    struct aggregate siblings = { 0 };
    q.may_preempt = false;

    /* Only tasks can take a mere place, so skip the other holds, which are costly to judge. */
    if (h->state == HOLD_PLACE) q.force = TAKES_ALL;
    if (h->task)
        q.siblings = group_aggregate(s, h->task->group);
    else
        (void)fit_count_siblings(s, &q, &siblings);
    (void)fit_on_agent(s, &q, agent, ret);
    aggregate_release(&siblings);
    s->step.sla_looks += ROOM_LOOKS * ret->looks + filter_cost(h->config->api);
    return ret->verdict;
}

/* ---------------- holds that follow from the tasks ---------------- */

bool pending_serves_drain(const struct sched *s, const struct pending_task *p)
{
    if (!p) return false;
    if (p->hold && p->hold->predecessor) return task_has_been_in(p->hold->predecessor, ST(DRAINING));
    const struct task *t = store_task(s->store, p->id);
    return t && t->is_extra && !store_job_of(t)->active_update && store_table_size(s->store, STORE_MAINTENANCE);
}

/* For how long a cron job may be between the end of a killed run and the tasks of the next. */
static int64_t cron_gap_ms(const struct sched *s)
{
    return 2 * (int64_t)EXTENSION_MS + s->config.cron_start_max_backoff;
}

/* Returns the instance's latest task that had an agent, or NULL if the instance is new. `h` may be NULL. */
static const struct task *find_predecessor(const struct sched *s, const struct task *t, const struct hold *h)
{
    if (t->slave_id.p) return t;
    const struct task *ancestor = store_task(s->store, t->ancestor_id);
    if (ancestor && ancestor->slave_id.p) return ancestor;
    const struct job *j = store_job_of(t);
    if (h && h->predecessor) {
        /* Prefer the stored task: the hold's copy may date from before the task terminated. */
        const struct task *stored = store_task(s->store, h->predecessor->id);
        return stored ? stored : h->predecessor;
    }
    if (h && !j->cron) return NULL;

    /* Search the job's terminal tasks, since those of an update, a cron run or core/per_agent have no ancestor. */
    const struct task *last = store_job_last_terminal(j);
    for (int i = 0; last && last->instance_id != t->instance_id; i++)
        last = i < PREDECESSOR_LOOKS ? store_job_previous(j, last) : NULL;
    if (!last || !last->slave_id.p) return NULL;

    if (j->cron && task_has_been_in(last, PLANNED_STOPS | ST(LOST)) && t->n_events)
        return t->events[0].timestamp_ms - task_last_event_ms(last) < cron_gap_ms(s) ? last : NULL;
    if (!last->config->api->is_service) return NULL;
    bool was_given_up = task_has_been_in(last, ST(KILLING)) && !task_killing_update(last).p;
    return t->config->is_per_agent || !was_given_up ? last : NULL;
}

/* The config with which the instance will start next, as a counted reference; NULL: it will not. */
static struct config *next_config(struct sched *s, const struct task *t, const struct hold *h)
{
    if (!t || task_is_leaving(t)) return NULL;
    if (t->status != API_SCHEDULE_STATUS_KILLING) return config_ref(t->config);
    const struct api_task_config *replacement = replacement_config(s, t);
    if (!replacement) return NULL;

    /* A hold without a predecessor comes from hold_take(), whose caller has just named the config. */
    if (h && !h->predecessor) return config_ref(h->config);
    return hold_intern_config(s, h, replacement);
}

/* The facts from which an instance's hold is derived. */
struct standing {
    const struct task *task, *predecessor;
    struct config *config; /* of its next task */
    struct fit_agent home; /* .host is NULL if it can move */
    const struct api_persistent_volume *volume;
    bool volume_is_offered, is_claim, is_doubted;
};

/* Whether the task still occupies its room. Mesos may offer that before the scheduler learns of the task's end. */
static bool is_on_its_agent(const struct standing *x)
{
    if (!x->task->slave_id.p || x->is_doubted) return false;
    if (x->volume) return !x->volume_is_offered;
    if (x->task->status == API_SCHEDULE_STATUS_PARTITIONED) return false;

    /* Compare the agents, since a host that has been rebooted has a new one. */
    return !x->home.host || str_eq(x->home.id, x->task->slave_id);
}

static bool deserves_hold(const struct sched *s, const struct standing *x, const struct hold *h)
{
    if (x->volume && volume_has_other_role(s, x->volume)) return false;
    if (is_on_its_agent(x)) return status_in(x->task->status, PLANNED_STOPS);
    if (x->is_claim || (h && hold_is_promise(h))) return true;
    if (!x->predecessor || task_has_been_in(x->predecessor, ST(PREEMPTING))) return false;

    /* Give no hold to the retry of a preemptible batch task, or jobs that keep failing would fill the cluster. */
    if (x->config->api->is_service || x->predecessor->status != API_SCHEDULE_STATUS_FAILED) return true;
    struct request request = request_of(x->config->api, &s->config);
    return !request.preemptible;
}

/* Whether the task belongs to a service that has no task on any agent. */
static bool service_has_no_place(const struct task *t)
{
    const struct job *j = store_job_of(t);
    uint32_t n_waiting = j->n_in[API_SCHEDULE_STATUS_PENDING] + j->n_in[API_SCHEDULE_STATUS_THROTTLED];
    return t->config->api->is_service && j->n_tasks - j->n_terminal == n_waiting;
}

/* A penalty may last for minutes, so a throttled instance lends its place to others. It keeps the place if it belongs
 * there, or if its service would otherwise have none left. */
static void follow_penalty(struct hold *h, const struct task *t)
{
    if (hold_is_promise(h)) return;
    if (t->status == API_SCHEDULE_STATUS_THROTTLED)
        hold_enter(h, h->is_claim || service_has_no_place(t) ? HOLD_THROTTLED : HOLD_LENT);
    else if (h->state == HOLD_THROTTLED)
        hold_enter(h, HOLD_PLACE);
    else if (h->state == HOLD_LENT)
        hold_enter(h, HOLD_LAPSED);
}

/* The last agent that a stop of the task has named for its successor; .host is NULL if none has. */
static struct fit_agent promised_agent(const struct sched *s, const struct task *t)
{
    for (uint32_t i = t->n_events; i > 0; i--) {
        const struct api_planned_stop *stop = task_event_facts(&t->events[i - 1])->stop;
        if (stop && stop->successor_host.p)
            return fit_agent_of(s, store_host(s->store, stop->successor_host), stop->successor_agent_id);
    }
    return (struct fit_agent){ 0 };
}

/* Puts a new hold on the agent that the predecessor's stop names, or else where the predecessor ran. */
static void follow_predecessor(struct sched *s, struct hold *h, const struct task *before)
{
    struct fit_agent promised = promised_agent(s, before);
    if (promised.host) {
        hold_move(s, h, promised.host->host, promised.id);
        h->has_seen_ports = true;
    } else {
        hold_move(s, h, before->slave_host, before->slave_id);
    }
}

/* Whether the task terminated so long ago that other tasks may have moved into its place. */
static bool is_long_gone(const struct sched *s, const struct task *t)
{
    return status_in(t->status, TASKS_TERMINAL) && task_age_ms(s, t) > PROMISE_MS;
}

/* Whether the predecessor's planned stop makes the hold a promise, although no search has found its room. */
static bool is_promised_by_stop(struct sched *s, const struct hold *h)
{
    const struct task *before = h->predecessor;
    if (!before || !task_has_been_in(before, PLANNED_STOPS) || task_has_been_in(before, ST(PREEMPTING))) return false;
    if (is_long_gone(s, before)) return false;

    if (hold_is_covered(s, h, h->agent_id)) return true;

    /* Before the agent's first offer, a new leader promises only the room that the stop has stored. */
    if (!fit_offers_are_in(s) && !hold_agent(s, h).offer) return promised_agent(s, before).host != NULL;

    struct fit_answer a;
    return hold_fits(s, h, hold_agent(s, h), &a) <= FIT_UNKNOWN;
}

static void update_hold(struct sched *s, struct hold *h, const struct standing *x)
{
    const struct task *t = x->task, *before = x->predecessor;
    bool is_new = !h->host;
    bool knew_of_stop = h->predecessor && task_has_been_in(h->predecessor, PLANNED_STOPS);
    if (x->home.host)
        hold_move(s, h, x->home.host->host, x->home.id);
    else if (is_new && before)
        follow_predecessor(s, h, before);
    assert(h->host);

    if (before) (void)task_ref(before);
    if (h->predecessor) task_unref(h->predecessor);
    h->predecessor = before;
    h->unwanted_ms = 0;
    h->is_claim = x->is_claim;
    h->follows_host |=
        x->is_claim || x->is_doubted || (before && status_in(before->status, ST(LOST) | ST(PARTITIONED)));
    if (x->volume) h->follows_host = false;

    /* A promise does not extend to a larger version that has come since. That needs a new one, behind all others. */
    bool has_outgrown_promise = h->state == HOLD_COMMITTED && config_is_larger(x->config, h->config);
    set_size(s, h, x->config, is_on_its_agent(x) ? t : NULL);
    if (x->volume && x->volume->state == API_VOLUME_STATE_CREATING && !x->volume_is_offered)
        h->request.total[RES_DISK_MB] += x->volume->size_mb * MILLI;

    if (has_outgrown_promise) set_state(s, h, HOLD_PLACE);

    /* Consider a promise only for a new hold, size or stop, so that a refused or withdrawn one is not renewed. */
    bool is_news = is_new || has_outgrown_promise || (before == t && !knew_of_stop);
    if (is_news && !hold_is_promise(h) && is_promised_by_stop(s, h)) set_state(s, h, HOLD_COMMITTED);

    /* Promise the room of a launch that may never have been sent: the task had won it against all other holds. */
    if (x->is_doubted && t->status == API_SCHEDULE_STATUS_ASSIGNED && !hold_is_promise(h))
        set_state(s, h, HOLD_COMMITTED);

    /* The place of a victim has gone to another task. */
    if (h->state == HOLD_PLACE && before && task_has_been_in(before, ST(PREEMPTING))) hold_enter(h, HOLD_LAPSED);

    follow_penalty(h, t);
    hold_set_task(h, t->slave_id.p ? NULL : pending_find(s, t->id));
    if (h->task) hold_follow_secrets(s, h);

    if (!t->slave_id.p) h->doubt_until_ms = 0;
    if (h->doubt_until_ms > s->mono_ms)
        sched_timer_set(s, &h->timer, TIMER_NEEDS_NOTHING, h->doubt_until_ms - s->mono_ms, on_timer);
    else if (h->has_affinity || h->state == HOLD_PREEMPTING)
        sched_timer_set(s, &h->timer, TIMER_NEEDS_FRAMEWORK, h->deadline_ms - s->mono_ms, on_timer);
    else
        sched_timer_cancel(s, &h->timer);
}

/* Whether to keep a hold that has no task: cron and core/per_agent create successors only after the old tasks end. */
static bool outlasts_task(const struct sched *s, const struct hold *h, const struct job *j)
{
    if (j && j->cron) return s->mono_ms - h->unwanted_ms < cron_gap_ms(s);
    return j && h->config->is_per_agent && h->state == HOLD_COMMITTED &&
           s->mono_ms - h->unwanted_ms < 2 * (int64_t)EXTENSION_MS;
}

/* Creates, updates or ends the instance's hold. Returns false if the instance will get no further task. If doubt_ms is
 * not 0, its task counts as terminated for that long. */
static bool review(struct sched *s, const struct api_job_key *job, int32_t instance, int64_t doubt_ms)
{
    struct hold *h = hold_of(s, job, instance);
    const struct job *j = store_job(s->store, job);
    struct standing x = { .task = j ? store_job_instance(j, instance) : NULL };
    x.config = next_config(s, x.task, h);
    if (!x.config) {
        if (!h) return false;
        if (!x.task) h->occupied = (struct request){ 0 };
        if (!h->unwanted_ms || (j && j->n_in[API_SCHEDULE_STATUS_KILLING])) h->unwanted_ms = s->mono_ms;

        /* The timer ends the hold, because an update may still insert a successor in this step. */
        sched_timer_set(s, &h->timer, TIMER_NEEDS_NOTHING, outlasts_task(s, h, j) ? EXTENSION_MS : 0, on_timer);
        return false;
    }

    x.predecessor = find_predecessor(s, x.task, h);
    if (fit_home(s, x.config, instance, &x.home) && !x.config->is_per_agent)
        x.volume = store_instance_volume(s->store, job, instance);
    x.volume_is_offered = x.volume && x.home.offer && volume_in_offer(x.volume, &x.home.offer->offer);
    x.is_claim = x.home.host || task_has_fixed_port(x.predecessor, x.config);
    x.is_doubted = doubt_ms || (h && h->doubt_until_ms > s->mono_ms);

    if (deserves_hold(s, &x, h)) {
        if (!h) h = hold_new(s, x.config, instance, HOLD_PLACE);
        if (doubt_ms) h->doubt_until_ms = s->mono_ms + doubt_ms;
        update_hold(s, h, &x);
    } else if (h) {
        hold_end(s, h);
    }
    config_unref(x.config);
    return true;
}

void hold_review(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    (void)review(s, job, instance, 0);
}

void hold_in_doubt(struct sched *s, const struct task *t, int64_t for_ms)
{
    (void)review(s, task_job(t), t->instance_id, for_ms);
}

static void on_timer(struct sched *s, struct sched_timer *t)
{
    struct hold *h = container_of(t, struct hold, timer);
    struct fit_answer a;
    if (h->has_affinity && s->mono_ms >= h->deadline_ms) set_state(s, h, h->state);

    /* Extend a preemption while the task is booked or will fit, so that it does not preempt a second time. */
    if (h->state == HOLD_PREEMPTING && s->mono_ms >= h->deadline_ms) {
        if (!(h->task && h->task->booking) && hold_fits(s, h, hold_agent(s, h), &a) != FIT_YES)
            set_state(s, h, HOLD_PLACE);
        h->deadline_ms = s->mono_ms + EXTENSION_MS;
    }

    /* Doubt a task that never started until it is reconciled: a failed leader may not have sent its launch. */
    bool is_unreported = h->doubt_until_ms && status_in(h->predecessor->status, ST(ASSIGNED) | PLANNED_STOPS) &&
                         !task_has_been_in(h->predecessor, ST(STARTING) | ST(RUNNING));
    const struct job *j = store_job(s->store, h->config->api->job);
    if (j && review(s, &j->key, h->instance, is_unreported ? OFFER_LEAD_MS : 0)) return;
    if (!outlasts_task(s, h, j)) hold_end(s, h);
}

/* ---------------- holds that are taken ---------------- */

static struct hold *take(struct sched *s, const struct config *config, int32_t instance, struct fit_agent agent,
                         enum hold_state state)
{
    struct hold *h = hold_of(s, config->api->job, instance);
    if (!h) h = hold_new(s, config, instance, HOLD_PLACE);
    set_state(s, h, state);
    hold_move(s, h, agent.host->host, agent.id);
    h->follows_host = h->lacks_secret = false;
    const struct job *j = store_job(s->store, config->api->job);
    set_size(s, h, config, j ? store_job_instance(j, instance) : NULL);
    return h;
}

void hold_take(struct sched *s, const struct config *config, int32_t instance, const struct fit_answer *found)
{
    assert(found->verdict == FIT_YES);

    /* Room that still needs a preemption cannot be promised. */
    struct hold *h = take(s, config, instance, found->agent, found->needs_preemption ? HOLD_PLACE : HOLD_COMMITTED);
    h->has_seen_ports = !found->port.is_unseen;
    h->was_found = true;

    /* Schedule a review, unless the instance's task is on this agent: its stop causes one anyway. */
    if (!h->occupied.total[RES_RAM_MB]) sched_timer_set(s, &h->timer, TIMER_NEEDS_NOTHING, 0, on_timer);
}

void hold_inherit(struct sched *s, const struct task *stopped, const struct config *successor)
{
    struct fit_answer place = { .verdict = FIT_YES, .agent = promised_agent(s, stopped) };
    if (!place.agent.host) place.agent = fit_agent_of_task(s, stopped);
    if (!place.agent.host || hold_of(s, task_job(stopped), stopped->instance_id)) return;
    hold_take(s, successor, stopped->instance_id, &place);
}

struct api_planned_stop hold_plan_stop(struct sched *s, const struct task *t, enum api_stop_cause cause)
{
    assert(cause);
    struct api_planned_stop stop = { .has_cause = true, .cause = cause };
    const struct hold *h = hold_of(s, task_job(t), t->instance_id);
    if (!h || h->state != HOLD_COMMITTED) return stop;

    struct fit_agent agent = hold_agent(s, h);
    if (!agent.host) return stop;

    /* Store no agent if the successor only takes the task's own place. */
    if (str_eq(agent.id, t->slave_id) && !(h->was_found && config_is_larger(h->config, t->config))) return stop;
    stop.successor_agent_id = agent.id;
    stop.successor_host = agent.host->host;
    return stop;
}

const struct task *hold_make_room(struct sched *s, const struct task *pending, fit_leaves_fn leaves, void *arg)
{
    if (!fit_is_crowded_out(s, pending)) return NULL;

    /* Remove nothing unless a complete search finds no room: the task may be waiting for a preemption. */
    struct fit_question q = fit_question_for(s, pending->config, pending->instance_id);
    struct fit_search *search = &pending_find(s, pending->id)->group->room_search;
    struct fit_answer room;
    if (!fit_search(s, &q, search, &room) || room.verdict != FIT_NOT_NOW) return NULL;

    q.leaves = leaves;
    q.arg = arg;
    const struct task *blocker = fit_find_blocker(s, &q, &room);
    if (blocker) hold_take(s, pending->config, pending->instance_id, &room);
    return blocker;
}

void hold_for_preemptor(struct sched *s, const struct task *pending, struct fit_agent agent)
{
    assert(pending->status == API_SCHEDULE_STATUS_PENDING);
    struct hold *h = take(s, pending->config, pending->instance_id, agent, HOLD_PREEMPTING);
    if (h->task) pending_wait_end(s, h->task->group);
    h->deadline_ms = s->mono_ms + s->config.offer_reservation_duration;
    stat_add(s->placement->holds.preemptions.size, 1);
    hold_review(s, task_job(pending), pending->instance_id);
}

void placement_keep_agent(struct sched *s, const struct api_job_key *job, int32_t instance, struct str agent_id)
{
    if (!s->config.enable_update_affinity || s->config.update_affinity_reservation_hold_time <= 0) return;
    hold_review(s, job, instance);
    struct hold *h = hold_of(s, job, instance);
    if (!h || h->has_affinity || !str_eq(h->agent_id, agent_id)) return;
    h->has_affinity = true;
    h->deadline_ms = s->mono_ms + s->config.update_affinity_reservation_hold_time;
    hold_review(s, job, instance);
    stat_add(s->placement->holds.affinities.size, 1);
    logline(LOG_INFO, "agent-kept", "agent=%s instance=%s/%d", log_value(agent_id).text,
            job_key_text(job, &s->step.scratch).p, instance);
}

/* Moves the hold back to the agent that the instance has just left, after it has lost the room promised elsewhere. */
static void return_to_old_place(struct sched *s, struct hold *h)
{
    const struct task *before = h->predecessor;
    if (!before || !task_has_been_in(before, PLANNED_STOPS) || task_age_ms(s, before) > PROMISE_MS) return;
    struct fit_agent old = fit_agent_of_task(s, before);
    if (!old.host || !host_is_in_service(old.host) || config_is_pinned(h->config)) return;
    if (hold_is_covered(s, h, old.id) && filter_host(old.host, h->config->api)) hold_move(s, h, old.host->host, old.id);
}

void hold_check(struct sched *s, struct hold *h)
{
    assert(h->task);
    if (h->task->booking) return;

    struct fit_agent agent = hold_agent(s, h);
    struct fit_answer a;
    uint32_t looks = 0;
    if (h->prospect != PROSPECT_NONE && !hold_could_start(s, h, agent, &looks)) {
        hold_changed(s, h);
        h->prospect = PROSPECT_NONE;
    }
    s->step.sla_looks += ROOM_LOOKS * looks;
    if (!hold_is_promise(h) && h->state != HOLD_PLACE) return;
    if (hold_fits(s, h, agent, &a) <= FIT_UNKNOWN) return;

    /* A place that running tasks have taken no longer goes before the promises on its agent. */
    if (h->state == HOLD_PLACE) {
        if (fit_is_shortage(&a) && !fit_is_silence(s, &a) && !hold_host_has_returned(s, h))
            set_state(s, h, HOLD_LAPSED);
        return;
    }

    /* Keep the promise if the room may only seem missing: tasks in doubt count twice, and a transfer ends soon. */
    if (fit_is_withheld(&a) && holds_have_doubts(s, agent.host->host)) return;
    if (hold_lent_to_transfer(s, h, RES_CPUS)) return;

    /* Keep the promise for a while if the new agent offers nothing: it may be restarting, and still have the room. */
    bool has_moved = h->predecessor && !str_eq(h->predecessor->slave_id, h->agent_id);
    if (h->state == HOLD_COMMITTED && has_moved && fit_is_silence(s, &a) && task_age_ms(s, h->predecessor) < PROMISE_MS)
        return;

    /* Allow time for the task that must give way: its removal begins only once this task is pending. */
    if (h->needs_removal && task_age_ms(s, store_task(s->store, h->task->id)) < REMOVAL_MS) return;

    /* Keep a preemption's hold while the offer may be late, so that the task does not preempt a second time. */
    bool may_be_late = fit_is_shortage(&a) || a.obstacle == OBSTACLE_ABSENT;
    if (h->state == HOLD_PREEMPTING && may_be_late && roster_presence(s, agent.host) != AGENT_GONE) return;

    set_state(s, h, HOLD_PLACE);
    return_to_old_place(s, h);
    hold_review(s, h->task->group->config->api->job, h->instance);
}

/* ---------------- events ---------------- */

/* Lets the promises on a lost task's agent follow the host, which may reboot before their next tasks exist. */
static void follow_host_through_reboot(struct sched *s, const struct task *lost)
{
    for (struct hold *h = holds_on(s, lost->slave_host); h; h = h->next)
        if (h->state == HOLD_COMMITTED && str_eq(h->agent_id, lost->slave_id) && !task_data_mb(h->config->api))
            h->follows_host = true;
}

void holds_on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    if (t->status == API_SCHEDULE_STATUS_LOST && t->slave_host.p) follow_host_through_reboot(s, t);

    /* Skip the review for most changes: those of tasks that start for the first time, or that end for good. */
    bool may_begin = status_in(t->status, PLANNED_STOPS | ST(PARTITIONED)) || c->from < 0 ||
                     (!t->slave_id.p && t->ancestor_id.p) || config_is_pinned(t->config) ||
                     config_fixed_ports(t->config);
    bool is_starting = status_in(t->status, TASKS_STARTING | ST(RUNNING)) && c->from != API_SCHEDULE_STATUS_PARTITIONED;
    if (!may_begin && (is_starting || !s->placement->holds.by_instance.first)) return;
    if (may_begin || hold_of(s, task_job(t), t->instance_id)) hold_review(s, task_job(t), t->instance_id);

    /* A new leader inherits the promises of the stored stops, and assumes that old places have been taken. */
    struct hold *h = c->from < 0 ? hold_of(s, task_job(t), t->instance_id) : NULL;
    if (!h || !h->predecessor) return;
    if (h->state == HOLD_PLACE && is_long_gone(s, h->predecessor)) hold_enter(h, HOLD_LAPSED);
    if (h->state != HOLD_COMMITTED) return;
    h->was_found = true;
    h->is_target = task_was_stopped_for(h->predecessor, API_STOP_CAUSE_REBALANCE);
}

void holds_look_for_departures(struct sched *s, const struct offer *offer)
{
    /* Doubt launches just after a registration: the first offer has the room of those lost with a leader or master. */
    bool doubts_launches = !fit_offers_are_in(s) && store_agent_starting(s->store, offer->agent_id);
    bool has_claims = store_next_agent_number(s->store) || store_has_fixed_ports(s->store);
    if (!doubts_launches && !has_claims && !holds_on(s, offer->hostname)) return;

    struct held_offer arrived = { 0 };
    const struct held_offer *known = offers_find_agent(s, offer->agent_id);
    bag_init(&arrived.bag, offer, &s->step.scratch);
    milli unexpected = bag_available(&arrived.bag, RES_RAM_MB, false, &s->config);
    if (known) unexpected -= known->incoming[0][RES_RAM_MB];
    if (unexpected < MILLI) return;

    struct task_list tasks = store_host_current_tasks(s->store, offer->hostname, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct task *t = tasks.v[i];
        bool frees_port = config_fixed_ports(t->config) && str_eq(t->slave_id, offer->agent_id) &&
                          offer_has_port(&arrived, t->config->ports->fixed[0].number);
        bool is_suspect = t->config->is_per_agent || status_in(t->status, PLANNED_STOPS);
        if (doubts_launches && t->status == API_SCHEDULE_STATUS_ASSIGNED)
            is_suspect |= task_age_ms(s, t) >= s->mono_ms - sched_connected_since(s);
        if (frees_port || (is_suspect && t->config->usage.ram_mb <= unexpected / MILLI))
            hold_in_doubt(s, t, OFFER_LEAD_MS);
        if (frees_port && t->status == API_SCHEDULE_STATUS_RUNNING) reconcile_tasks(s, (struct task_list){ &t, 1 });
    }
}

void holds_on_offer(struct sched *s, struct held_offer *o)
{
    for (uint32_t i = 0; i < o->offer.n_volumes; i++) {
        const struct api_persistent_volume *v = store_volume(s->store, o->offer.volumes[i].id);
        if (v) hold_review(s, v->job, v->instance);
    }
    holds_wake(s, o->offer.hostname, HOST_OFFERED);
}

void holds_on_new_tiers(struct sched *s)
{
    for (struct map_link *l = s->placement->holds.by_instance.first, *next; l; l = next) {
        next = l->next;
        const struct hold *h = (struct hold *)l;
        hold_review(s, h->config->api->job, h->instance);
    }
}
