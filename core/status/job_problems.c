/* The problems of a job. They follow from its verdict, but leave out what passes by itself, such as a single crash or a
 * canary that awaits its promotion, and they outlast the good moments of a job that is broken. */
#include "core/status/status.h"

#include "core/base/text.h"
#include "core/replace/replace.h"
#include "core/per_agent/per_agent.h"
#include "core/placement/placement.h"
#include "core/record/record.h"
#include "core/restart/balance.h"
#include "core/status/problems.h"
#include "core/status/secret_watch.h"
#include "core/store/job_records.h"
#include "core/store/update_status.h"
#include "core/tasks/launch_failures.h"
#include "core/tasks/status.h"
#include "core/tasks/status_message.h"
#include "core/tasks/unconfirmed.h"
#include "core/thrift/task_messages.h"
#include "core/update/engine.h"
#include "core/volumes/copies.h"
#include "core/volumes/volume_use.h"
#include "core/volumes/volumes.h"

enum {
    MINUTE_MS = 60 * 1000,
    HOUR_MS = 60 * MINUTE_MS,
    DAY_MS = 24 * HOUR_MS,
    PENDING_MS = 10 * 1000,       /* Mesos offers what is free sooner than that */
    STARTING_MS = 15 * MINUTE_MS, /* enough to pull an image and to pass a first health check */
    CONCENTRATED_MS = 10 * MINUTE_MS,
    TASKS_EXAMINED = 200,
};

struct inquiry {
    struct sched *s;
    const struct job *j;
    const struct api_job_record *r;
    struct verdict *v;
    struct arena *a;
};

struct finding {
    struct str reason; /* unset: the job has no such problem */
    int64_t since_ms;
};

#define NO_PROBLEM ((struct finding){ 0 })

/* If the age is still below the limit, the job is examined again when it gets there. */
static bool has_reached(const struct inquiry *q, int64_t age_ms, int64_t limit_ms)
{
    if (age_ms < limit_ms) verdict_expire_within(q->v, limit_ms - age_ms);
    return age_ms >= limit_ms;
}

/* Takes only the limit from a message of status_message(). NULL if it is another one. */
static const char *memory_words(const char *message, struct arena *a)
{
    const char *found = message ? strstr(message, MESSAGE_OUT_OF_MEMORY) : NULL;
    if (!found) return NULL;

    struct str rest = str_c(found + strlen(MESSAGE_OUT_OF_MEMORY));
    const char *field = str_eq(str_cut(&rest, ' '), STR("limits.ram:")) ? "limits.ram" : "ram";
    int64_t mb;
    if (!text_parse_i64(str_cut(&rest, ' '), &mb)) return NULL;
    return arena_textf(a, "ran out of memory; raise \"%s\", which is %lld MB", field, (long long)mb);
}

const char *exit_words(const struct api_task_exit *e, struct arena *a)
{
    static const struct {
        const char *phrase, *words;
    } causes[] = {
        { MESSAGE_TIME_LIMIT, "exceeded its time limit" },
        { MESSAGE_MACHINE_OUT_OF_MEMORY, "was killed because the machine ran out of memory" },
        { "Memory limit exceeded", "ran out of memory" },
        { "more memory than requested", "ran out of memory" },
        { MESSAGE_VOLUME_OVERFULL, "ran out of disk in its volume; raise \"data.size\"" },
        { "Disk limit exceeded", "ran out of disk" },
        { "Disk usage", "ran out of disk" },
        { "more disk than requested", "ran out of disk" },
        { "health checks failed", "failed its health checks" },
        { "No such user", "found no account of its role on the agent" },
        { "Failed to fetch", "could not download its files" },
        { "Failed to launch", "could not be launched" },
        { "terminated with signal", "was terminated by a signal" },
    };
    const char *memory = memory_words(e->message.p, a);
    if (memory) return memory;

    for (size_t i = 0; e->message.p && i < sizeof(causes) / sizeof(*causes); i++)
        if (strstr(e->message.p, causes[i].phrase)) return causes[i].words;

    /* A stored exit has 0 in the place of an unknown status. */
    if (e->exit_status) return arena_textf(a, "exited with status %d", e->exit_status);
    if (e->status == API_SCHEDULE_STATUS_FINISHED) return "exited with status 0";
    return "failed";
}

/* ---------------- instances ---------------- */

static struct finding find_crashing(const struct inquiry *q)
{
    const struct crash_loops *loops = &q->v->loops;
    if (!loops->n_instances) return NO_PROBLEM;

    const struct api_task_exit *e = task_exit(loops->last_crash, q->a);
    const char *subject = loops->n_instances == 1 ? "instance keeps" : "instances keep";
    return (struct finding){ arena_strf(q->a, "%u %s crashing. In the last crash, instance %d %s.", loops->n_instances,
                                        subject, e->instance_id, exit_words(e, q->a)),
                             loops->since_ms };
}

/* Whether the task is pending on purpose: for a transfer of its volume, or just after one. */
static bool awaits_transfer(const struct inquiry *q, const struct task *t)
{
    if (t->status != API_SCHEDULE_STATUS_PENDING) return false;
    int64_t held_ms = transfer_held_until_ms(q->s, task_job(t), t->instance_id);
    return held_ms && !has_reached(q, q->s->mono_ms - held_ms, PENDING_MS + q->s->config.volume_reuse_delay);
}

/* The task that has been in the state for longest, unless that is on purpose; NULL: none. In a large job it may be one
 * in another state, which has changed later than all of those. */
static const struct task *oldest_task_in(const struct inquiry *q, enum api_schedule_status status)
{
    const struct task *oldest = NULL, *t = NULL;
    uint32_t n_unseen = q->j->n_in[status], looks = 0;
    for (; n_unseen && looks < TASKS_EXAMINED && (t = store_job_previous(q->j, t)); looks++) {
        if (t->status != status) continue;
        if (!awaits_transfer(q, t)) oldest = t;
        n_unseen--;
    }
    q->v->cost += looks;
    if (oldest || !n_unseen) return oldest;
    return t;
}

/* For how long the instance has been starting, with the launches that were lost before this one. */
static int64_t starting_ms(const struct sched *s, const struct task *t)
{
    enum { LAUNCHES_EXAMINED = 10 };
    int64_t ms = task_age_ms(s, t);
    for (int i = 0; i < LAUNCHES_EXAMINED && t->ancestor_id.p; i++) {
        t = store_task(s->store, t->ancestor_id);
        if (!t || t->status != API_SCHEDULE_STATUS_LOST || t->n_events < 2 || task_has_run(t)) break;
        ms += task_last_event_ms(t) - t->events[t->n_events - 2].timestamp_ms;
    }
    return ms;
}

static bool is_rejected_launch(const struct task *t)
{
    return t && t->status == API_SCHEDULE_STATUS_LOST && task_has_failed(t) && !task_has_run(t);
}

/* A launch that Mesos rejects uses up no retry, so such a run neither starts nor fails. */
static struct finding find_rejected_launches(const struct inquiry *q)
{
    const struct task *last = store_job_last_terminal(q->j);
    if (!is_rejected_launch(last) || !is_rejected_launch(store_task(q->s->store, last->ancestor_id))) return NO_PROBLEM;

    const struct task *next = store_job_instance(q->j, last->instance_id);
    if (!next || !str_eq(next->ancestor_id, last->id) || task_has_run(next)) return NO_PROBLEM;
    return (struct finding){ arena_strf(q->a, "Instance %d does not start. In the last attempt, it %s.",
                                        last->instance_id, exit_words(task_exit(last, q->a), q->a)),
                             task_last_event_ms(last) };
}

static struct finding find_unavailable(const struct inquiry *q)
{
    /* An instance that keeps crashing is often unhealthy in between. That is the same problem. */
    if (q->v->loops.n_instances) return NO_PROBLEM;

    /* The problem no_master stands for all jobs. */
    if (q->v->reason == API_JOB_REASON_UNREACHABLE && job_is_unconfirmed(q->s, q->j)) return NO_PROBLEM;

    if (q->v->reason == API_JOB_REASON_UNHEALTHY || q->v->reason == API_JOB_REASON_UNREACHABLE)
        return (struct finding){ verdict_text(q->s, q->j, q->r, q->v, q->a), q->s->wall_ms };

    struct finding rejected = find_rejected_launches(q);
    if (rejected.reason.p) return rejected;

    const struct task *t = oldest_task_in(q, API_SCHEDULE_STATUS_STARTING);
    if (!t) t = oldest_task_in(q, API_SCHEDULE_STATUS_ASSIGNED);
    if (!t || !has_reached(q, starting_ms(q->s, t), STARTING_MS)) return NO_PROBLEM;
    return (struct finding){ arena_strf(q->a, "An instance has been starting for more than %d minutes.",
                                        STARTING_MS / MINUTE_MS),
                             q->s->wall_ms - starting_ms(q->s, t) };
}

enum { FAILING_REQUESTS_REVIEW_MS = 10 * 1000 };

static struct finding find_failing_requests(const struct inquiry *q)
{
    /* A job that was stopped, or scaled to 0, responds with 503 on purpose. */
    if (!job_present(q->j)) return NO_PROBLEM;

    struct str reason = features_job_fact(q->s, &q->j->key, FACT_FAILING_REQUESTS, q->a);
    if (!reason.p) return NO_PROBLEM;

    verdict_expire_within(q->v, FAILING_REQUESTS_REVIEW_MS);
    return (struct finding){ reason, q->s->wall_ms };
}

static struct finding find_pending(const struct inquiry *q)
{
    if (per_agent_falls_short(q->s, q->j))
        return (struct finding){ per_agent_shortfall(q->s, q->j, q->a), q->s->wall_ms };

    uint32_t n = q->j->n_in[API_SCHEDULE_STATUS_PENDING];
    if (!n) return NO_PROBLEM;

    /* While tasks of a large job are being launched, the others only wait for their turn. */
    bool is_listed = problem_of(q->s, PROBLEM_JOB_PENDING, q->j->text) != NULL;
    if (q->j->n_in[API_SCHEDULE_STATUS_ASSIGNED] && !is_listed) return NO_PROBLEM;

    const struct task *t = oldest_task_in(q, API_SCHEDULE_STATUS_PENDING);
    if (!t || !has_reached(q, task_age_ms(q->s, t), PENDING_MS)) return NO_PROBLEM;
    if (t->status != API_SCHEDULE_STATUS_PENDING)
        return (struct finding){ arena_strf(q->a, "Pending instances: %u.", n), task_last_event_ms(t) };

    /* The obstacle changes without a change of the job, and a new leader does not know it yet. */
    verdict_expire_within(q->v, MINUTE_MS);

    struct buf why = { 0 };
    placement_why_unavailable(q->s, t, &why);
    if (n > 1) buf_addf(&why, ", like %u more", n - 1);
    struct str reason = arena_strf(q->a, "Instance %d %s.", t->instance_id, buf_take(&why, q->a).p);
    return (struct finding){ reason, task_last_event_ms(t) };
}

static struct finding find_blocked_successor(const struct inquiry *q)
{
    const struct replacement *wait = gate_holdup(q->s, q->j->text);
    if (wait) return (struct finding){ gate_holdup_text(q->s, wait, q->a), q->s->wall_ms };

    if (q->v->lacks_secret) return (struct finding){ secret_watch_problem(q->s, q->j->text), q->s->wall_ms };
    return NO_PROBLEM;
}

/* Agents come and go without a change of the job. All such jobs together are examined at most ten times a second. */
static void expect_other_agents(const struct inquiry *q)
{
    enum { MS_PER_JOB = 100 };
    int64_t ms = (int64_t)store_job_counts(q->s->store)->in_state[API_JOB_STATE_RUNNING] * MS_PER_JOB;
    verdict_expire_within(q->v, ms > MINUTE_MS ? ms : MINUTE_MS);
}

static struct finding find_concentration(const struct inquiry *q)
{
    uint32_t looks_before = q->s->step.sla_looks;
    struct concentration c = balance_concentration(q->s, q->j);
    if (!c.host.p && !c.rack.p) return NO_PROBLEM;

    /* Once it is listed, neither a restart of an instance nor other agents that are full for a while end it. */
    bool is_listed = problem_of(q->s, PROBLEM_JOB_CONCENTRATED, q->j->text) != NULL;
    bool is_changing = c.since_ms == INT64_MAX;
    if (!is_listed && (is_changing || !has_reached(q, q->s->wall_ms - c.since_ms, CONCENTRATED_MS))) return NO_PROBLEM;

    expect_other_agents(q);
    bool could_spread = is_changing || balance_could_spread(q->s, q->j, c, is_listed);
    q->v->cost += q->s->step.sla_looks - looks_before;
    if (!could_spread) return NO_PROBLEM;

    struct str place =
        c.host.p ? arena_strf(q->a, "on %.*s", STR_ARG(c.host)) : arena_strf(q->a, "in the rack %.*s", STR_ARG(c.rack));
    return (struct finding){ arena_strf(q->a, "All %u instances run %s. 'aurora job rebalance' spreads them.",
                                        job_present(q->j), place.p),
                             c.since_ms };
}

/* ---------------- volumes ---------------- */

static struct finding find_full_volume(const struct inquiry *q)
{
    const struct store *store = q->s->store;
    const struct api_persistent_volume *v = store_first_job_volume(store, &q->j->key), *fullest = NULL;
    if (!v) return NO_PROBLEM;

    bool is_listed = problem_of(q->s, PROBLEM_VOLUME_NEARLY_FULL, q->j->text) != NULL;
    int64_t most = is_listed ? VOLUME_RECOVERED_PERCENT : VOLUME_FULL_PERCENT;
    for (; v; v = store_next_volume(store, VOLUMES_OF_JOB, v), q->v->cost++) {
        /* An idle volume gets no fuller. */
        int64_t percent = volume_used_percent(q->s, v);
        if (percent < most || store_volume_is_idle(store, v)) continue;
        most = percent;
        fullest = v;
    }
    if (!fullest) return NO_PROBLEM;

    struct str reason = arena_strf(
        q->a, "The volume of instance %d is %lld%% full (%lld of %lld MB). Raise \"data.size\", or delete files.",
        fullest->instance, (long long)most, (long long)(volume_used_bytes(q->s, fullest) >> 20),
        (long long)fullest->size_mb);
    return (struct finding){ reason, q->s->wall_ms };
}

static struct finding find_small_volume(const struct inquiry *q)
{
    const struct store *store = q->s->store;
    for (const struct api_persistent_volume *v = store_first_job_volume(store, &q->j->key); v;
         v = store_next_volume(store, VOLUMES_OF_JOB, v), q->v->cost++) {
        const struct task *t = volume_user(store, v);
        if (!t || v->inferred || !volume_shortfall_mb(v, t->config->api)) continue;

        struct str reason = arena_strf(q->a,
                                       "The volume of instance %d has not grown from %lld to %d MB: disk or quota was "
                                       "short, or the Mesos master's log says why. A restart tries again.",
                                       v->instance, (long long)v->size_mb, task_data_mb(t->config->api));
        return (struct finding){ reason, q->s->wall_ms };
    }
    return NO_PROBLEM;
}

/* ---------------- runs ---------------- */

/* It lasts while the next run is in progress, so a job that fails every night has one problem. */
static struct finding find_failed_run(const struct inquiry *q)
{
    if (q->r->goal != API_JOB_GOAL_RUNNING) return NO_PROBLEM;

    const struct api_stored_run *run = run_final_failure(q->r) ? run_in_progress(q->r) : run_last_completed(q->r);
    if (!run || run->outcome != API_JOB_REASON_RUN_FAILED || job_is_one_off(q->s, q->r)) return NO_PROBLEM;

    const struct api_task_exit *e = run->last_exit;
    if (!e) return (struct finding){ STR("The last run failed."), run->finished_ms };
    if (!e->task_id.n)
        return (struct finding){ STR("The tasks of the last run could not be created."), e->timestamp_ms };

    const char *ending = exit_words(e, q->a);
    struct str reason = run->is_open
                            ? arena_strf(q->a, "The run will fail, because instance %d has no retry left: it %s.",
                                         e->instance_id, ending)
                            : arena_strf(q->a, "The last run failed: instance %d %s.", e->instance_id, ending);
    return (struct finding){ reason, e->timestamp_ms };
}

static struct finding find_overdue_run(const struct inquiry *q)
{
    if (q->v->reason != API_JOB_REASON_RUN_OVERDUE) return NO_PROBLEM;
    return (struct finding){ verdict_text(q->s, q->j, q->r, q->v, q->a), q->s->wall_ms };
}

static struct finding find_gone_image(const struct inquiry *q)
{
    const struct api_stored_job_version *v = store_job_version(q->s->store, &q->j->key, q->r->release);
    const struct task *last = store_job_last_terminal(q->j);
    if (!v || !last || q->r->goal != API_JOB_GOAL_RUNNING || q->r->kind == API_JOB_KIND_BATCH) return NO_PROBLEM;
    if (!v->image || !launch_lacked_image(last) || !version_has_config(v, last->config->api)) return NO_PROBLEM;

    const struct task *next = store_job_instance(q->j, last->instance_id);
    if (next && task_has_run(next)) return NO_PROBLEM;

    struct str reason =
        arena_strf(q->a,
                   "Its stored image, %.*s, is not on its agent, and cannot be pulled. If it is gone for "
                   "good, 'aurora job run --even-if-blocked' takes the image of its tag.",
                   STR_ARG(v->image->id));
    return (struct finding){ reason, q->s->wall_ms };
}

/* ---------------- updates ---------------- */

/* The event with which the scheduler gave the update up. NULL if it did not, as when a user has rolled it back. */
static const struct api_job_update_event *failure_event(const struct api_job_update_details *d)
{
    for (const struct api_job_update_event *e = d->update_events; e < d->update_events + d->n_update_events; e++)
        if (update_in(e->status, UPDATE_BIT(ROLLING_BACK) | UPDATE_BIT(FAILED) | UPDATE_BIT(ERROR)) && !e->user.n &&
            e->message.n)
            return e;
    return NULL;
}

static struct finding find_failed_update(const struct inquiry *q)
{
    if (!q->j->n_ended_updates || q->j->active_update || job_is_stopped(q->j)) return NO_PROBLEM;

    /* The problem of the failed release reports its updates too. */
    if (q->r->release_watch != API_RELEASE_WATCH_NO_RELEASE) return NO_PROBLEM;

    struct api_job_update_query query = { .job_key = q->r->key, .has_limit = true, .limit = 1 };
    struct update_list latest = store_updates(q->s->store, &query, q->a);
    q->v->cost += q->j->n_ended_updates;
    const struct api_job_update_event *failure = latest.n ? failure_event(latest.v[0]) : NULL;
    if (!failure) return NO_PROBLEM;

    /* A kill, a start or a deployment of the job since then settles it. */
    const struct api_job_update_state *end = latest.v[0]->update->summary->state;
    if (q->r->changed_ms > end->last_modified_timestamp_ms) return NO_PROBLEM;
    if (q->r->newest_release_ms > end->last_modified_timestamp_ms) return NO_PROBLEM;

    /* Its users may be content with the old version, and never deploy again. */
    if (has_reached(q, q->s->wall_ms - end->last_modified_timestamp_ms, DAY_MS)) return NO_PROBLEM;

    const char *outcome = end->status == API_JOB_UPDATE_STATUS_ROLLED_BACK ? "was rolled back" : "has failed";
    return (struct finding){ arena_strf(q->a, "The last update %s. %.*s", outcome, STR_ARG(failure->message)),
                             failure->timestamp_ms };
}

static struct finding find_stuck_update(const struct inquiry *q)
{
    /* A blocked successor says more. */
    const struct api_job_update_details *d = q->j->active_update;
    if (!d || gate_holdup(q->s, q->j->text)) return NO_PROBLEM;

    if (q->v->holdup == HOLDUP_UPDATE)
        return (struct finding){ verdict_text(q->s, q->j, q->r, q->v, q->a), q->s->wall_ms };

    /* A pause or a canary is intended, until it has been forgotten. */
    const struct api_job_update_state *state = d->update->summary->state;
    int64_t limit_ms = DAY_MS;
    if (!update_in(state->status, UPDATES_PAUSED))
        limit_ms = (int64_t)HOUR_MS + d->update->instructions->settings->min_wait_in_instance_running_ms;
    if (!has_reached(q, q->s->wall_ms - state->last_modified_timestamp_ms, limit_ms)) return NO_PROBLEM;

    struct str waiting_for = update_waiting_for(q->s, d, q->a);
    return (struct finding){ str_trim(arena_strf(q->a, "The update makes no progress. %.*s", STR_ARG(waiting_for))),
                             state->last_modified_timestamp_ms };
}

/* ---------------- all kinds ---------------- */

static struct finding (*const finders[PROBLEM_KINDS])(const struct inquiry *q) = {
    [PROBLEM_JOB_CRASHING] = find_crashing,
    [PROBLEM_JOB_UNAVAILABLE] = find_unavailable,
    [PROBLEM_JOB_FAILING_REQUESTS] = find_failing_requests,
    [PROBLEM_JOB_PENDING] = find_pending,
    [PROBLEM_RUN_FAILED] = find_failed_run,
    [PROBLEM_RUN_OVERDUE] = find_overdue_run,
    [PROBLEM_SUCCESSOR_BLOCKED] = find_blocked_successor,
    [PROBLEM_IMAGE_GONE] = find_gone_image,
    [PROBLEM_UPDATE_FAILED] = find_failed_update,
    [PROBLEM_UPDATE_STUCK] = find_stuck_update,
    [PROBLEM_VOLUME_NEARLY_FULL] = find_full_volume,
    [PROBLEM_VOLUME_NOT_GROWN] = find_small_volume,
    [PROBLEM_JOB_CONCENTRATED] = find_concentration,
};

bool job_problems_update(struct sched *s, const struct job *j, const struct api_job_record *r, struct verdict *v)
{
    const struct inquiry q = { s, j, r, v, &s->step.scratch };
    bool has_problem = false;
    for (enum problem_kind kind = 0; kind < PROBLEM_KINDS; kind++) {
        if (!finders[kind]) continue;
        struct finding found = finders[kind](&q);
        problem_set(s, kind, j->text, found.since_ms, found.reason);
        has_problem |= found.reason.p != NULL;
    }
    return has_problem;
}

void job_problems_end(struct sched *s, struct str job_text)
{
    for (enum problem_kind kind = 0; kind < PROBLEM_KINDS; kind++)
        if (finders[kind]) problem_end(s, kind, job_text);
}
