/* The problems of agents, and whether any agent can take a task.
 *
 * A round examines all hosts, in batches. One follows each event that may begin a problem, and they repeat for as long
 * as time alone may begin or end one. A host that is back is examined immediately. */
#include "core/status/status.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/maintenance/maintenance.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/agents/black_holes.h"
#include "core/status/problems.h"
#include "core/tasks/launch_failures.h"
#include "core/tasks/status.h"
#include "core/tasks/stop_cause.h"

#include <assert.h>

enum {
    SETTLE_MS = 1000,
    REPEAT_MS = 30 * 1000,
    FIRST_OFFERS_MS = 10 * 1000, /* after a registration, every agent has made an offer within this time */
    HOUR_MS = 3600 * 1000,
    LOST_LISTED_MS = 24 * HOUR_MS, /* after that, an agent counts as removed on purpose */
    FAILED_LAUNCHES = 2,           /* in a row make a problem */
    HOST_COST = 250,               /* of examining a host, in tasks passed over */
};

/* The launches that have failed on a host through its own fault, since a task last started there. */
struct failed_launches {
    struct map_link by_host; /* first member */
    uint32_t n;
    int64_t first_ms; /* wall clock */
    struct buf last_job;
    struct sched_timer expiry;
};

enum host_use { HOST_USABLE, HOST_DRAINED, HOST_FAILS_LAUNCHES, HOST_ABSENT, HOST_USES };

struct agent_problems {
    struct map failed_launches;
    struct sched_timer timer;

    /* The round in progress. */
    struct buf last_host; /* empty: there is none */
    uint32_t n_hosts[HOST_USES];
    int64_t next_round_ms; /* the pause after it; 0: no other is needed */
    uint32_t cost;         /* of its present batch */
};

static void continue_round(struct sched *s, struct sched_timer *t);

static void request_round(struct sched *s, int64_t within_ms)
{
    struct agent_problems *all = s->agent_problems;
    assert(within_ms > 0);
    if (all->last_host.len) {
        if (!all->next_round_ms || within_ms < all->next_round_ms) all->next_round_ms = within_ms;
        return;
    }
    if (sched_timer_is_set(&all->timer) && all->timer.timer.due_ms <= s->mono_ms + within_ms) return;
    sched_timer_set(s, &all->timer, TIMER_NEEDS_FRAMEWORK, within_ms, continue_round);
}

static bool awaits_first_offers(const struct sched *s)
{
    return s->mono_ms - sched_connected_since(s) < FIRST_OFFERS_MS;
}

/* ---------------- one host ---------------- */

/* Tasks that wait for an unreachable agent make it seem present. */
static bool is_present(struct sched *s, const struct api_host_attributes *h)
{
    if (roster_presence(s, h) != AGENT_PRESENT) return false;
    if (!store_status_count(s->store, API_SCHEDULE_STATUS_PARTITIONED) || roster_has_heard(s, h->host)) return true;

    struct task_list oldest = store_host_current_tasks(s->store, h->host, 1, &s->step.scratch);
    return !oldest.n || oldest.v[0]->status != API_SCHEDULE_STATUS_PARTITIONED;
}

/* When an absent agent was lost, on the wall clock. 0: nothing shows that it was. */
static int64_t time_of_loss(struct sched *s, const struct api_host_attributes *h)
{
    if (roster_presence(s, h) == AGENT_GONE) return roster_lost_ms(s, h->host);

    /* Mesos does not repeat a loss for a new leader, but the agent's tasks tell. */
    struct task_list tasks = store_host_tasks(s->store, h->host, &s->step.scratch);
    s->agent_problems->cost += tasks.n;
    const struct task *last = NULL;
    for (uint32_t i = 0; i < tasks.n; i++)
        if (!last || task_last_event_ms(tasks.v[i]) > task_last_event_ms(last)) last = tasks.v[i];
    if (!last || !status_in(last->status, ST(LOST) | ST(PARTITIONED))) return 0;
    return task_last_event_ms(last);
}

static void examine_loss(struct sched *s, const struct api_host_attributes *h, enum host_use use)
{
    /* It may yet make its first offer. */
    if (use == HOST_ABSENT && roster_presence(s, h) == AGENT_UNHEARD && awaits_first_offers(s)) return;

    /* An agent in maintenance is expected to go down. */
    bool is_missed = use == HOST_ABSENT && (!h->has_mode || h->mode == API_MAINTENANCE_MODE_NONE);
    int64_t lost_ms = is_missed ? time_of_loss(s, h) : 0;
    if (!lost_ms || s->wall_ms - lost_ms >= LOST_LISTED_MS) {
        problem_end(s, PROBLEM_AGENT_LOST, h->host);
        return;
    }
    problem_set(s, PROBLEM_AGENT_LOST, h->host, lost_ms,
                STR("Mesos has lost the agent. If it is gone for good, 'aurora agent drain' ends this problem."));
    request_round(s, LOST_LISTED_MS - (s->wall_ms - lost_ms));
}

static void examine_drain(struct sched *s, const struct api_host_attributes *h)
{
    const struct api_host_maintenance_request *drain = NULL;
    if (h->mode == API_MAINTENANCE_MODE_DRAINING) drain = store_maintenance(s->store, h->host);
    if (drain) request_round(s, REPEAT_MS);
    if (!drain || s->wall_ms - drain->created_timestamp_ms < HOUR_MS) {
        problem_end(s, PROBLEM_DRAIN_STUCK, h->host);
        return;
    }

    struct str why = maintenance_waiting_for(s, h->host, &s->step.scratch);
    struct str reason = arena_strf(&s->step.scratch, "The drain has not completed in an hour. %.*s", STR_ARG(why));
    problem_set(s, PROBLEM_DRAIN_STUCK, h->host, drain->created_timestamp_ms, str_trim(reason));
}

static struct failed_launches *failed_launches_on(const struct sched *s, struct str host)
{
    return (struct failed_launches *)map_find(&s->agent_problems->failed_launches, host);
}

static void examine_launches(struct sched *s, const struct api_host_attributes *h, enum host_use use)
{
    if (use != HOST_FAILS_LAUNCHES) {
        problem_end(s, PROBLEM_LAUNCHES_FAILING, h->host);
        return;
    }
    struct failed_launches *f = failed_launches_on(s, h->host);
    assert(f);
    problem_set(s, PROBLEM_LAUNCHES_FAILING, h->host, f->first_ms,
                arena_strf(&s->step.scratch,
                           "The agent could not launch its last %u tasks; see its log, and 'aurora job status %s'. "
                           "After the repair, run 'aurora_admin check --probe'.",
                           f->n, buf_cstr(&f->last_job)));
}

static void examine_trust(struct sched *s, const struct api_host_attributes *h, enum host_use use)
{
    if (use != HOST_USABLE || agent_trust(s, h->slave_id) == AGENT_TRUSTED) {
        problem_end(s, PROBLEM_AGENT_SUSPECT, h->host);
        return;
    }
    problem_set(s, PROBLEM_AGENT_SUSPECT, h->host, s->wall_ms,
                STR("Several tasks have failed at their start on this machine, so new tasks avoid it for a while."));
    request_round(s, REPEAT_MS);
}

static enum host_use use_of(struct sched *s, const struct api_host_attributes *h)
{
    if (!host_is_in_service(h)) return HOST_DRAINED;
    if (!is_present(s, h)) return HOST_ABSENT;

    const struct failed_launches *f = failed_launches_on(s, h->host);
    if (f && f->n >= FAILED_LAUNCHES) return HOST_FAILS_LAUNCHES;
    return HOST_USABLE;
}

static enum host_use examine_host(struct sched *s, const struct api_host_attributes *h)
{
    enum host_use use = use_of(s, h);
    examine_loss(s, h, use);
    examine_drain(s, h);
    examine_launches(s, h, use);
    examine_trust(s, h, use);
    return use;
}

/* A script may run the check right after it has brought an agent back. */
static void examine_now(struct sched *s, struct str host)
{
    const struct api_host_attributes *h = store_host(s->store, host);
    if (h && examine_host(s, h) == HOST_USABLE) problem_end(s, PROBLEM_NO_USABLE_AGENT, STR(""));
}

/* ---------------- rounds ---------------- */

static void judge_cluster(struct sched *s)
{
    const uint32_t *n = s->agent_problems->n_hosts;
    if (n[HOST_USABLE]) {
        problem_end(s, PROBLEM_NO_USABLE_AGENT, STR(""));
        return;
    }

    /* A usable one may yet make its first offer. */
    bool all_are_accounted_for = !n[HOST_ABSENT] && (n[HOST_DRAINED] || n[HOST_FAILS_LAUNCHES]);
    if (!all_are_accounted_for && awaits_first_offers(s)) return;

    struct buf reason = { 0 };
    buf_adds(&reason, "No agent can take a task.");
    if (n[HOST_DRAINED]) buf_addf(&reason, " Drained: %u; see 'aurora agent activate'.", n[HOST_DRAINED]);
    if (n[HOST_FAILS_LAUNCHES]) buf_addf(&reason, " With failing launches: %u.", n[HOST_FAILS_LAUNCHES]);
    if (n[HOST_ABSENT]) buf_addf(&reason, " Gone, or without an offer: %u.", n[HOST_ABSENT]);
    problem_set(s, PROBLEM_NO_USABLE_AGENT, STR(""), s->wall_ms, str_c(buf_cstr(&reason)));
    buf_release(&reason);

    /* An agent may have returned after the round had passed it. */
    request_round(s, REPEAT_MS);
}

static void finish_round(struct sched *s)
{
    struct agent_problems *all = s->agent_problems;
    buf_reset(&all->last_host);
    judge_cluster(s);

    if (!awaits_first_offers(s))
        problems_note_examined(s, SUBJECT_AGENT);
    else if (s->connected)
        request_round(s, s->connected_ms + FIRST_OFFERS_MS - s->mono_ms);
    if (all->next_round_ms) request_round(s, all->next_round_ms);
    all->next_round_ms = 0;
}

static void continue_round(struct sched *s, struct sched_timer *t)
{
    struct agent_problems *all = s->agent_problems;

    /* The round begins here, or begins again because its place is lost with that host. */
    struct str place = buf_str(&all->last_host);
    if (!place.n || !store_host(s->store, place)) {
        place = (struct str){ 0 };
        memset(all->n_hosts, 0, sizeof(all->n_hosts));
    }

    for (all->cost = 0; all->cost < LIMIT_RECORD_LOOKS; all->cost += HOST_COST) {
        const struct api_host_attributes *h = store_next_host(s->store, place);
        if (!h) {
            finish_round(s);
            return;
        }
        place = h->host;
        if (!place.n) continue; /* it could not mark the place */
        buf_set(&all->last_host, place);
        all->n_hosts[examine_host(s, h)]++;
    }
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, continue_round);
}

/* ---------------- launches ---------------- */

static void free_failed_launches(struct sched *s, struct failed_launches *f)
{
    sched_timer_cancel(s, &f->expiry);
    buf_release(&f->last_job);
    map_delete(&s->agent_problems->failed_launches, f);
}

static void forget_failed_launches(struct sched *s, struct sched_timer *t)
{
    struct failed_launches *f = container_of(t, struct failed_launches, expiry);
    f->n = 0;
    examine_now(s, f->by_host.key);
    free_failed_launches(s, f);
}

static void note_failure(struct sched *s, const struct status_update *u)
{
    /* Mesos repeats an update until it is acknowledged. Only the one that has just terminated the task counts. */
    const struct task *t = store_task(s->store, u->task_id);
    if (!t || !t->slave_host.n || task_last_event_ms(t) != s->wall_ms) return;
    if (task_stop_cause(t) != STOP_OWN_FAILURE || !launch_failed_by_agent(u, t)) return;

    struct failed_launches *f = failed_launches_on(s, t->slave_host);
    if (!f) {
        f = map_add_new(&s->agent_problems->failed_launches, t->slave_host, sizeof(*f));
        f->first_ms = s->wall_ms;
    }
    f->n++;
    buf_set(&f->last_job, store_job_of(t)->text);

    /* The agent may be repaired, and get no task that would prove it. */
    sched_timer_set(s, &f->expiry, TIMER_NEEDS_NOTHING, HOUR_MS, forget_failed_launches);
    if (f->n >= FAILED_LAUNCHES) request_round(s, SETTLE_MS);
}

/* ---------------- the feature ---------------- */

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    if (c->from < 0 || c->deleted) return;

    /* The agent has gone or returned. */
    if (status_in(t->status, ST(LOST) | ST(PARTITIONED)) || c->from == API_SCHEDULE_STATUS_PARTITIONED)
        request_round(s, SETTLE_MS);

    /* The failure may have made it suspect. */
    if (t->status == API_SCHEDULE_STATUS_FAILED && agent_trust(s, t->slave_id) != AGENT_TRUSTED)
        examine_now(s, t->slave_host);

    /* A task that starts proves it to work. */
    if (!s->agent_problems->failed_launches.first || t->status != API_SCHEDULE_STATUS_RUNNING) return;
    if (!status_in((enum api_schedule_status)c->from, ST(ASSIGNED) | ST(STARTING))) return;
    struct failed_launches *f = failed_launches_on(s, t->slave_host);
    if (f) forget_failed_launches(s, &f->expiry);
}

static void on_host_changed(struct sched *s, const struct host_changed *c)
{
    if (c->is_new || !c->mode_changed) return;
    examine_now(s, c->host);
    request_round(s, SETTLE_MS);
}

static void on_offer(struct sched *s, struct str host)
{
    if (problems_count(s, PROBLEM_NO_USABLE_AGENT) || problem_of(s, PROBLEM_AGENT_LOST, host)) examine_now(s, host);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    switch (ev->type) {
    case EV_REGISTERED:
        request_round(s, FIRST_OFFERS_MS);
        break;
    case EV_AGENT_LOST:
        request_round(s, SETTLE_MS);
        break;
    case EV_OFFERS:
        if (!problems_count(s, PROBLEM_NO_USABLE_AGENT) && !problems_count(s, PROBLEM_AGENT_LOST)) break;
        for (uint32_t i = 0; i < ev->offers.n; i++) on_offer(s, ev->offers.v[i].hostname);
        break;
    case EV_STATUS:
        for (uint32_t i = 0; i < s->step.update->statuses_taken; i++)
            if (ev->status.v[i].reason_name.p && status_update_is_final(&ev->status.v[i]))
                note_failure(s, &ev->status.v[i]);
        break;
    default:
        break;
    }
}

static void release(struct sched *s)
{
    struct agent_problems *all = s->agent_problems;
    while (all->failed_launches.first) free_failed_launches(s, (struct failed_launches *)all->failed_launches.first);
    buf_release(&all->last_host);
}

const struct sched_feature agent_problems_feature = {
    .state = FEATURE_STATE(agent_problems),
    .release = release,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
    .on_host_changed = on_host_changed,
};
