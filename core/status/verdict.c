/* What state a job or an instance is in. A job has the state of its worst instance; without instances, that which its
 * record gives it. The store's counters and the latest terminal tasks decide, so the size of a job hardly matters. */
#include "core/status/status.h"

#include "core/replace/replace.h"
#include "core/per_agent/per_agent.h"
#include "core/record/record.h"
#include "core/status/secret_watch.h"
#include "core/store/update_status.h"
#include "core/tasks/availability.h"
#include "core/tasks/brake.h"
#include "core/tasks/group_status.h"
#include "core/tasks/unconfirmed.h"
#include "core/thrift/job_options.h"
#include "core/update/canary.h"
#include "core/update/engine.h"

#include <assert.h>

enum {
    RECOVERY_MS = 5000,          /* an instance that has crashed must run for at least this long */
    CRASH_LOOP_MS = 3600 * 1000, /* crashes that are further apart are unrelated */
    CRASHES_EXAMINED = 5,        /* of one instance */
    CRASH_COST = 10,             /* of examining a crashed instance, in tasks passed over */
};

enum {
    LOOP_ENDS_MS = 30 * 1000,       /* a crash loop has not ended before the instance has run for this long */
    SLOW_LOOP_MS = 8 * 3600 * 1000, /* three crashes that are no further apart are a loop too */
};

/* ---------------- instances ---------------- */

static const struct task *crashed_ancestor(const struct sched *s, const struct task *t)
{
    const struct task *ancestor = t->ancestor_id.p ? store_task(s->store, t->ancestor_id) : NULL;
    return ancestor && task_has_failed(ancestor) ? ancestor : NULL;
}

/* An instance of a service has recovered when it has run twice as long as it ever did between its last crashes. One
 * that crashes every six minutes is thus failing all the time, and one that crashed at startup only briefly. A deploy
 * or a restart begins a new series. */
static void examine_crashes(const struct sched *s, const struct task *t, struct task_verdict *v)
{
    int64_t uptime_ms = task_uptime_ms(s, t), needed_ms = RECOVERY_MS;
    if (uptime_ms >= 2 * (int64_t)CRASH_LOOP_MS) return; /* no series of crashes asks for more */

    const struct task *last = crashed_ancestor(s, t), *first = last;
    if (!last) return;

    int32_t n = 1;
    for (const struct task *earlier; n < CRASHES_EXAMINED && (earlier = crashed_ancestor(s, first)); n++) {
        int64_t between_ms = task_uptime_ms(s, first);
        if (between_ms > CRASH_LOOP_MS) break;
        if (2 * between_ms > needed_ms) needed_ms = 2 * between_ms;
        first = earlier;
    }
    if (uptime_ms >= needed_ms) return;

    v->last_crash = last;
    v->n_crashes = n;
    v->since_ms = task_last_event_ms(first);
    v->recovery_ms = t->status == API_SCHEDULE_STATUS_RUNNING ? needed_ms - uptime_ms : 0;
}

static enum api_job_state state_of_instances(enum api_job_reason reason, bool is_service)
{
    if (reason <= API_JOB_REASON_RUN_IN_PROGRESS) return API_JOB_STATE_RUNNING;

    /* A batch job is retried, so its troubles are a wait: only its run can fail. */
    if (reason >= API_JOB_REASON_UNHEALTHY && is_service) return API_JOB_STATE_FAILING;
    return API_JOB_STATE_WAITING;
}

static enum api_job_reason reason_without_trouble(bool is_service)
{
    return is_service ? API_JOB_REASON_AVAILABLE : API_JOB_REASON_RUN_IN_PROGRESS;
}

/* Also fills in the crashes in `v`, if they matter. */
static enum api_job_reason reason_of_instance(const struct sched *s, const struct task *t, struct task_verdict *v)
{
    /* Earlier crashes say nothing about an instance that is stopping, or that nobody can reach. */
    if (status_in(t->status, TASKS_STOPPING)) return API_JOB_REASON_STOPPING;
    if (t->status == API_SCHEDULE_STATUS_PARTITIONED || brake_doubts(s, t->id)) return API_JOB_REASON_UNREACHABLE;
    if (task_is_unconfirmed(s, t)) return API_JOB_REASON_UNREACHABLE;

    bool is_service = t->config->api->is_service;
    if (is_service) examine_crashes(s, t, v);
    if (t->status == API_SCHEDULE_STATUS_THROTTLED) return API_JOB_REASON_THROTTLED;

    /* An instance that has crashed is failing until it has recovered, even while it is available. */
    if (v->n_crashes > 1) return API_JOB_REASON_CRASH_LOOP;
    if (v->last_crash) return API_JOB_REASON_CRASHED;

    if (task_is_available(s, t)) return reason_without_trouble(is_service);
    if (members_are_stopping(s, t)) return API_JOB_REASON_STOPPING;
    if (t->status == API_SCHEDULE_STATUS_RUNNING) return API_JOB_REASON_UNHEALTHY;
    if (t->status == API_SCHEDULE_STATUS_PENDING) return API_JOB_REASON_PENDING;
    return API_JOB_REASON_STARTING;
}

struct task_verdict task_verdict(const struct sched *s, const struct task *t)
{
    assert(!status_in(t->status, TASKS_TERMINAL));
    struct task_verdict v = { 0 };
    v.reason = reason_of_instance(s, t, &v);
    v.state = state_of_instances(v.reason, t->config->api->is_service);
    return v;
}

/* ---------------- jobs with instances ---------------- */

/* The reasons up to THROTTLED are numbered from the mildest to the worst. */
static void note_instances(struct verdict *v, enum api_job_reason reason, uint32_t n)
{
    assert(reason <= API_JOB_REASON_THROTTLED);
    if (!n || reason < v->reason) return;
    v->n_instances = reason == v->reason ? v->n_instances + n : n;
    v->reason = reason;
}

static void note_failing(struct verdict *v, const struct task *t, int64_t since_ms)
{
    if (v->n_failing < LIMIT_FAILING_INSTANCES) v->failing[v->n_failing++] = t->instance_id;
    if (!v->since_ms || since_ms < v->since_ms) v->since_ms = since_ms;
}

/* The verdict may change after this time although no task does. */
void verdict_expire_within(struct verdict *v, int64_t ms)
{
    if (!v->expires_ms || ms < v->expires_ms) v->expires_ms = ms;
}

/* For how long the successor of this crash must run before its loop has ended; 0: there is no loop. It is stricter than
 * examine_crashes(), for whose verdict clients wait. */
static int64_t loop_ends_after_ms(const struct sched *s, const struct task *last)
{
    const struct task *previous = crashed_ancestor(s, last);
    if (!previous) return 0;

    int64_t last_ms = task_uptime_ms(s, last), previous_ms = task_uptime_ms(s, previous);
    int64_t needed_ms = last_ms <= CRASH_LOOP_MS ? LOOP_ENDS_MS : 0;
    if (!crashed_ancestor(s, previous) || last_ms > SLOW_LOOP_MS || previous_ms > SLOW_LOOP_MS) return needed_ms;

    /* The shorter interval counts, so that an unrelated crash hours earlier does not prolong a brief loop. */
    int64_t slow_ms = 3 * (last_ms < previous_ms ? last_ms : previous_ms);
    return slow_ms > needed_ms ? slow_ms : needed_ms;
}

static void note_crash_loop(const struct sched *s, const struct task *t, const struct task_verdict *instance,
                            struct verdict *v)
{
    const struct task *last = crashed_ancestor(s, t);
    if (!last || instance->reason == API_JOB_REASON_STOPPING) return;

    int64_t left_ms = loop_ends_after_ms(s, last) - task_uptime_ms(s, t);
    if (left_ms <= 0 && instance->n_crashes < 2) return;
    if (left_ms > 0 && t->status == API_SCHEDULE_STATUS_RUNNING) verdict_expire_within(v, left_ms);

    int64_t since_ms = instance->last_crash ? instance->since_ms : task_last_event_ms(last);
    if (!v->loops.n_instances) v->loops = (struct crash_loops){ .since_ms = since_ms, .last_crash = last };
    if (since_ms < v->loops.since_ms) v->loops.since_ms = since_ms;
    v->loops.n_instances++;
}

/* An instance that has not recovered is the successor of one of the job's latest terminal tasks. */
static void find_crashes(const struct sched *s, const struct job *j, struct verdict *v)
{
    const struct task *ended = store_job_last_terminal(j);
    for (; ended && v->cost < LIMIT_RECORD_LOOKS; ended = store_job_previous(j, ended), v->cost++) {
        const struct task *t = store_job_instance(j, ended->instance_id);
        if (!t || t->is_extra || !t->ancestor_id.p || !str_eq(t->ancestor_id, ended->id)) continue;
        v->cost += CRASH_COST;
        struct task_verdict instance = task_verdict(s, t);
        note_crash_loop(s, t, &instance, v);
        if (!instance.last_crash) continue;

        if (instance.reason != API_JOB_REASON_THROTTLED) note_instances(v, instance.reason, 1); /* those are counted */
        note_failing(v, t, instance.since_ms);
        v->n_crashes += instance.n_crashes;
        if (!v->culprit) v->culprit = instance.last_crash;
        if (instance.recovery_ms) verdict_expire_within(v, instance.recovery_ms);
    }
}

/* Only active tasks tell which instances are unhealthy, and which are reported lost in a mass failure. */
static void find_unavailable(const struct sched *s, const struct job *j, bool is_service, struct verdict *v)
{
    uint32_t n_unhealthy = is_service ? j->n_unhealthy : 0, looks = LIMIT_RECORD_LOOKS;
    const struct task *t = store_job_previous(j, NULL);
    for (; t && looks && (n_unhealthy || brake_waiting(s)); t = store_job_previous(j, t), looks--, v->cost++) {
        if (t->status != API_SCHEDULE_STATUS_RUNNING || t->is_extra) continue;
        if (brake_waiting(s) && brake_doubts(s, t->id)) note_instances(v, API_JOB_REASON_UNREACHABLE, 1);
        if (!t->unhealthy || !n_unhealthy) continue;

        n_unhealthy--;
        if (members_are_stopping(s, t)) continue;
        if (v->n_failing == LIMIT_FAILING_INSTANCES || task_verdict(s, t).last_crash) continue;
        note_failing(v, t, task_last_event_ms(t));
        if (!v->culprit) v->culprit = t;
    }
    if (brake_waiting(s)) verdict_expire_within(v, RECOVERY_MS);
}

static enum api_job_reason reason_of_update(const struct api_job_update_details *update)
{
    enum api_job_update_status status = update->update->summary->state->status;
    if (canary_awaits_promotion(update)) return API_JOB_REASON_AWAITING_PROMOTION;
    if (update_in(status, UPDATES_PAUSED)) return API_JOB_REASON_UPDATE_PAUSED;
    return update_in(status, UPDATES_ROLLING) ? API_JOB_REASON_AVAILABLE : API_JOB_REASON_AWAITING_PULSE;
}

/* The last crash of an extra instance that has not recovered, or NULL. */
static const struct task *find_crashed_extra(const struct sched *s, const struct job *j)
{
    uint32_t left = j->n_extra;
    for (const struct task *t = NULL; left && (t = store_job_previous(j, t)); left -= t->is_extra) {
        const struct task *crash = t->is_extra ? task_verdict(s, t).last_crash : NULL;
        if (crash) return crash;
    }
    return NULL;
}

/* These have no reason of their own, because earlier releases and their clients would not know it. */
static void find_holdup(const struct sched *s, const struct job *j, struct verdict *v)
{
    bool is_rolling = j->active_update && reason_of_update(j->active_update) == API_JOB_REASON_AVAILABLE;
    if (!is_rolling && !j->n_extra && !gate_holdup(s, j->text)) return;

    /* A holdup begins and ends without a change of a task. Only of a wait for room does the gate announce all news. */
    const struct replacement *w = gate_holdup(s, j->text);
    if (j->n_extra || !w || !gate_holdup_successor(w)) verdict_expire_within(v, RECOVERY_MS);

    /* The trouble of a regular instance is the likely cause, and says more. */
    if (v->reason >= API_JOB_REASON_PENDING) return;

    v->crashed_extra = find_crashed_extra(s, j);
    if (v->crashed_extra)
        v->holdup = HOLDUP_EXTRA_CRASHES;
    else if (update_is_stuck(s, j))
        v->holdup = HOLDUP_UPDATE;
    else if (gate_holdup(s, j->text))
        v->holdup = HOLDUP_GATE;
    if (v->holdup != HOLDUP_NONE) note_instances(v, API_JOB_REASON_PENDING, 1);
}

/* A group is marked as unhealthy while its members are being killed, so that it gets no requests. */
static uint32_t count_stopping_groups(const struct sched *s, const struct job *j)
{
    uint32_t n = 0, n_unseen = j->n_unhealthy, looks = LIMIT_RECORD_LOOKS;
    const struct task *t = store_job_previous(j, NULL);
    for (; t && looks && n_unseen; t = store_job_previous(j, t), looks--) {
        if (t->status != API_SCHEDULE_STATUS_RUNNING || !t->unhealthy) continue;
        n_unseen--;
        if (!t->is_extra && members_are_stopping(s, t)) n++;
    }
    return n;
}

static void judge_instances(const struct sched *s, const struct job *j, struct verdict *v)
{
    const struct task *latest = store_job_previous(j, NULL);
    bool is_service = !latest || latest->config->api->is_service;

    /* Extra instances do not count. */
    uint32_t n_in[TASK_STATES], n_unhealthy = j->n_unhealthy, n_extra = j->n_extra;
    memcpy(n_in, j->n_in, sizeof(n_in));
    for (const struct task *t = latest; t && n_extra; t = store_job_previous(j, t)) {
        if (!t->is_extra) continue;
        n_extra--;
        n_in[t->status]--;
        n_unhealthy -= t->unhealthy && t->status == API_SCHEDULE_STATUS_RUNNING;
    }

    /* The worst reason wins. Without an active task, the job waits for an update or for an agent. */
    v->reason = latest ? reason_without_trouble(is_service) : API_JOB_REASON_STARTING;
    uint32_t n_stopping_groups = count_stopping_groups(s, j);
    note_instances(v, API_JOB_REASON_STOPPING,
                   n_stopping_groups + n_in[API_SCHEDULE_STATUS_KILLING] + n_in[API_SCHEDULE_STATUS_RESTARTING] +
                       n_in[API_SCHEDULE_STATUS_DRAINING] + n_in[API_SCHEDULE_STATUS_PREEMPTING]);
    note_instances(v, API_JOB_REASON_STARTING, n_in[API_SCHEDULE_STATUS_ASSIGNED] + n_in[API_SCHEDULE_STATUS_STARTING]);
    if (j->active_update) note_instances(v, reason_of_update(j->active_update), 1);
    note_instances(v, API_JOB_REASON_PENDING, n_in[API_SCHEDULE_STATUS_PENDING]);
    if (per_agent_falls_short(s, j) && !n_in[API_SCHEDULE_STATUS_PENDING]) note_instances(v, API_JOB_REASON_PENDING, 1);
    uint32_t n_unconfirmed = job_is_unconfirmed(s, j) ? n_in[API_SCHEDULE_STATUS_RUNNING] : 0;
    note_instances(v, API_JOB_REASON_UNREACHABLE, n_in[API_SCHEDULE_STATUS_PARTITIONED] + n_unconfirmed);
    if (n_unconfirmed) verdict_expire_within(v, RECOVERY_MS);
    note_instances(v, API_JOB_REASON_UNHEALTHY, n_unhealthy - n_stopping_groups);
    note_instances(v, API_JOB_REASON_THROTTLED, n_in[API_SCHEDULE_STATUS_THROTTLED]);
    bool has_only_extras = latest && j->n_tasks - j->n_terminal == j->n_extra;
    if (has_only_extras) note_instances(v, API_JOB_REASON_STOPPING, j->n_extra);

    if (is_service) find_crashes(s, j, v);
    find_unavailable(s, j, is_service, v);
    find_holdup(s, j, v);

    /* The wait for agents may end without a change of a task. */
    bool awaits_agents = job_follows_agents(j) && (!latest || per_agent_falls_short(s, j));
    if (awaits_agents && !v->expires_ms) v->expires_ms = RECOVERY_MS;
    v->state = state_of_instances(v->reason, is_service);

    /* Such a service is down after its next crash. Its state stays RUNNING, because clients wait for that. */
    v->lacks_secret = v->reason == API_JOB_REASON_AVAILABLE && secret_watch_problem(s, j->text).p;
    if (v->lacks_secret) note_instances(v, API_JOB_REASON_PENDING, 1);
}

/* ---------------- the record ---------------- */

/* Whether a cron job's runs do not finish in time. */
static bool runs_are_overdue(const struct api_job_record *r)
{
    if (r->kind != API_JOB_KIND_CRON || r->goal != API_JOB_GOAL_RUNNING) return false;

    /* The run in progress is being replaced, or has caused a skip. */
    const struct api_stored_run *open = run_in_progress(r);
    if (open && (open->outcome == API_JOB_REASON_RUN_REPLACED || r->runs[0].skipped)) return true;

    /* The last one was replaced, since the job was scheduled. */
    const struct api_stored_run *last = run_last_completed(r);
    return last && last->outcome == API_JOB_REASON_RUN_REPLACED && last->finished_ms >= r->changed_ms;
}

static enum api_job_reason reason_of_idle_job(const struct api_job_record *r)
{
    if (r->goal == API_JOB_GOAL_STOPPED) return API_JOB_REASON_STOPPED;
    if (!r->has_goal || r->goal == API_JOB_GOAL_ENDED) return API_JOB_REASON_ENDED;

    /* A service has no runs to speak for it. */
    if (r->kind == API_JOB_KIND_SERVICE) return API_JOB_REASON_ENDED;

    bool is_cron = r->kind == API_JOB_KIND_CRON;
    const struct api_stored_run *last = run_last_completed(r);
    if (!last) return is_cron ? API_JOB_REASON_SCHEDULED : API_JOB_REASON_ENDED;

    /* A run that was killed by a stop says nothing about the job that was started afterwards. */
    bool has_result = state_after_run(last->outcome) != API_JOB_STATE_STOPPED;
    if (is_cron && !has_result && last->started_ms < r->changed_ms) return API_JOB_REASON_SCHEDULED;
    return last->outcome;
}

static void judge_idle_job(const struct api_job_record *r, struct verdict *v)
{
    v->reason = reason_of_idle_job(r);
    v->state = v->reason == API_JOB_REASON_SCHEDULED ? API_JOB_STATE_SCHEDULED : state_after_run(v->reason);
}

/* The user of `aurora run` has seen the failure, or has stopped waiting for it. */
bool job_is_one_off(const struct sched *s, const struct api_job_record *r)
{
    if (r->kind == API_JOB_KIND_CRON) return false;
    const struct api_stored_job_version *version = store_job_version(s->store, r->key, r->release);
    return version && task_is_one_off(version->job->task_config);
}

const struct api_task_exit *run_final_failure(const struct api_job_record *r)
{
    const struct api_stored_run *run = run_in_progress(r);
    if (!run || run->outcome != API_JOB_REASON_RUN_FAILED) return NULL;
    return run->last_exit;
}

/* A run that will fail needs attention before it ends. Programs take FAILED and RUN_FAILED for the end of a run, so
 * until then the job is FAILING. */
static void judge_open_run(const struct sched *s, const struct api_job_record *r, struct verdict *v)
{
    /* Other trouble keeps its reason, since it can still be remedied. */
    if (verdict_needs_attention(v)) return;

    /* A job that is being stopped needs none. */
    if (r->goal != API_JOB_GOAL_RUNNING) return;

    const struct api_task_exit *failure = run_final_failure(r);
    if (!failure || job_is_one_off(s, r)) return;
    v->final_failure = failure;
    v->state = API_JOB_STATE_FAILING;
    v->reason = API_JOB_REASON_CRASHED;
}

void job_verdict(const struct sched *s, const struct job *j, const struct api_job_record *r, struct verdict *ret)
{
    *ret = (struct verdict){ 0 };
    if (j && (j->n_tasks > j->n_terminal || j->active_update || job_follows_agents(j))) {
        judge_instances(s, j, ret);
        judge_open_run(s, r, ret);
    } else {
        judge_idle_job(r, ret);
    }

    ret->is_failed_one_off = ret->reason == API_JOB_REASON_RUN_FAILED && job_is_one_off(s, r);
    if (runs_are_overdue(r)) {
        ret->state = API_JOB_STATE_FAILING;
        ret->reason = API_JOB_REASON_RUN_OVERDUE;
    }
}

bool verdict_needs_attention(const struct verdict *v)
{
    if (v->reason == API_JOB_REASON_RUN_FAILED) return !v->is_failed_one_off;
    return v->reason >= API_JOB_REASON_UPDATE_PAUSED && v->reason <= API_JOB_REASON_RUN_OVERDUE;
}

/* ---------------- words ---------------- */

static struct str holdup_text(const struct sched *s, const struct job *j, const struct verdict *v, struct arena *a)
{
    if (v->holdup == HOLDUP_GATE) return gate_holdup_text(s, gate_holdup(s, j->text), a);
    if (v->holdup == HOLDUP_EXTRA_CRASHES)
        return arena_strf(a, "Extra instance %d has crashed. Last exit: %s", v->crashed_extra->instance_id,
                          task_exit(v->crashed_extra, a)->message.p);

    assert(v->holdup == HOLDUP_UPDATE);
    struct str waiting_for = update_waiting_for(s, j->active_update, a);
    return arena_strf(a, "The update is stuck.%s%.*s", waiting_for.n ? " " : "", STR_ARG(waiting_for));
}

struct str final_failure_text(const struct api_task_exit *e, struct arena *a)
{
    return arena_strf(a, "The run will fail, because instance %d has no retry left: %.*s", e->instance_id,
                      STR_ARG(e->message));
}

static struct str condition_text(const struct api_job_record *r, const struct verdict *v, const char *condition,
                                 struct arena *a)
{
    if (v->reason == API_JOB_REASON_THROTTLED && r->kind != API_JOB_KIND_SERVICE) condition = "waiting for a retry";
    const char *subject = v->n_instances == 1 ? "instance is" : "instances are";
    struct str text = arena_strf(a, "%u %s %s.", v->n_instances, subject, condition);

    if (v->reason != API_JOB_REASON_CRASHED && v->reason != API_JOB_REASON_CRASH_LOOP) return text;
    return arena_strf(a, "%s Last exit: %s", text.p, task_exit(v->culprit, a)->message.p);
}

struct str verdict_text(const struct sched *s, const struct job *j, const struct api_job_record *r,
                        const struct verdict *v, struct arena *a)
{
    /* A condition completes "3 instances are ...". */
    static const struct {
        const char *condition, *sentence;
    } words[] = {
        [API_JOB_REASON_AVAILABLE] = { NULL, "All instances are available." },
        [API_JOB_REASON_RUN_IN_PROGRESS] = { NULL, "A run is in progress." },
        [API_JOB_REASON_STOPPING] = { "shutting down", NULL },
        [API_JOB_REASON_STARTING] = { "starting", "The job is starting." },
        [API_JOB_REASON_PENDING] = { "pending", NULL },
        [API_JOB_REASON_UNREACHABLE] = { "unreachable", NULL },
        [API_JOB_REASON_UNHEALTHY] = { "unhealthy", NULL },
        [API_JOB_REASON_CRASHED] = { "recovering from a crash", NULL },
        [API_JOB_REASON_CRASH_LOOP] = { "crashing repeatedly", NULL },
        [API_JOB_REASON_THROTTLED] = { "throttled after repeated failures", NULL },
        [API_JOB_REASON_RUN_OVERDUE] = { NULL,
                                         "A run had not finished when the schedule or a user asked for the next one." },
        [API_JOB_REASON_RUN_SUCCEEDED] = { NULL, "The last run succeeded." },
        [API_JOB_REASON_RUN_FAILED] = { NULL, "The last run failed." },
        [API_JOB_REASON_RUN_KILLED] = { NULL, "The last run was stopped." },
        [API_JOB_REASON_RUN_REPLACED] = { NULL, "The last run was stopped for the next one." },
        [API_JOB_REASON_RUN_UNKNOWN] = { NULL, "The outcome of the last run is unknown." },
        [API_JOB_REASON_SCHEDULED] = { NULL, "Waiting for the next run." },
        [API_JOB_REASON_STOPPED] = { NULL, "The job is stopped." },
        [API_JOB_REASON_ENDED] = { NULL, "No instance is active." },
    };
    if (v->holdup != HOLDUP_NONE && v->reason == API_JOB_REASON_PENDING) return holdup_text(s, j, v, a);
    if (v->holdup == HOLDUP_GATE && v->reason == API_JOB_REASON_RUN_OVERDUE)
        return arena_strf(a, "%s %s", words[v->reason].sentence, holdup_text(s, j, v, a).p);
    if (v->final_failure && v->reason == API_JOB_REASON_CRASHED) return final_failure_text(v->final_failure, a);
    if (v->reason >= API_JOB_REASON_UPDATE_PAUSED && v->reason <= API_JOB_REASON_AWAITING_PULSE) {
        struct str waiting_for = update_waiting_for(s, j->active_update, a);
        return waiting_for.p ? waiting_for : STR("The update is not rolling.");
    }
    if (v->lacks_secret) return arena_str(a, secret_watch_problem(s, j->text));
    if (v->reason == API_JOB_REASON_PENDING && per_agent_falls_short(s, j)) return per_agent_shortfall(s, j, a);
    const struct api_stored_run *last = run_last_completed(r);
    if (v->reason == API_JOB_REASON_RUN_FAILED && last->last_exit)
        return arena_strf(a, "The last run failed: %.*s", STR_ARG(last->last_exit->message));

    /* An outcome may have been stored by a later release. */
    bool is_known = (size_t)v->reason < sizeof(words) / sizeof(*words);
    const char *condition = is_known ? words[v->reason].condition : NULL;
    if (condition && v->n_instances) return condition_text(r, v, condition, a);

    const char *sentence = is_known ? words[v->reason].sentence : NULL;
    return str_c(sentence ? sentence : words[API_JOB_REASON_ENDED].sentence);
}
