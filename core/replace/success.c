#include "core/replace/success.h"

#include "core/base/order.h"
#include "core/replace/replace_impl.h"
#include "core/replace/surge.h"
#include "core/placement/fit/holds.h"
#include "core/record/record.h"
#include "core/sched/read.h"
#include "core/tasks/availability.h"
#include "core/tasks/failed_checks.h"
#include "core/tasks/health.h"
#include "core/tasks/passed_checks.h"
#include "core/tasks/pulling.h"
#include "core/tasks/unconfirmed.h"
#include "core/volumes/copies.h"

#include <assert.h>

enum {
    STEADY_MS = 30 * 1000, /* the least watch after a crash */
    QUIET_MS = 5000,       /* stands for a check in a service without one */
    EXAMINED_TASKS = 16,   /* of one job; those that changed last */
    INSTANCE_LOOKS = 5,    /* the cost of an instance, for step.sla_looks */
};

/* From the best to the worst. */
enum finding {
    FOUND_PASSED,
    FOUND_ABSENT,  /* it has no agent, or is leaving it */
    FOUND_OVERDUE, /* the same, beyond the deadline */
    FOUND_UNDECIDED,
    FOUND_FAILED,
    FINDINGS
};

struct instance_finding {
    enum finding finding;
    const char *why;        /* completes "Instance N ..." */
    struct wait_state wait; /* what it waits for, or has waited for in vain */
};

static struct instance_finding failure(const char *why)
{
    return (struct instance_finding){ .finding = FOUND_FAILED, .why = why };
}

static struct instance_finding undecided(enum wait_kind kind, const char *why)
{
    return (struct instance_finding){ .finding = FOUND_UNDECIDED, .why = why, .wait = { .kind = kind } };
}

static struct instance_finding without_agent(enum finding finding, enum wait_kind kind, const char *why)
{
    assert(finding == FOUND_ABSENT || finding == FOUND_OVERDUE);
    return (struct instance_finding){ .finding = finding, .why = why, .wait = { .kind = kind } };
}

/* ---------------- down ---------------- */

/* Tasks that are only reported lost in a mass failure may still serve, so they do not make a service down. */
bool job_is_down(const struct job *j, const struct api_job_record *r)
{
    if (r->kind != API_JOB_KIND_SERVICE || r->goal != API_JOB_GOAL_RUNNING) return false;
    return !j || job_running_healthy(j) == 0;
}

/* The task that this one has replaced after a crash; NULL: there is none. */
static const struct task *crash_before(const struct sched *s, const struct task *t)
{
    const struct task *ancestor = t->ancestor_id.p ? store_task(s->store, t->ancestor_id) : NULL;
    return ancestor && ancestor->config == t->config && task_has_failed(ancestor) ? ancestor : NULL;
}

static const struct api_stored_job_version *present_version(const struct sched *s, const struct job *j)
{
    return j && j->record ? store_job_version(s->store, &j->key, j->record->release) : NULL;
}

static int64_t watch_after_crash_ms(int64_t watch_ms)
{
    return max_i64(watch_ms, STEADY_MS);
}

bool job_is_broken(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (!j || !j->record || j->record->kind != API_JOB_KIND_SERVICE || j->n_tasks == j->n_terminal) return false;
    if (job_is_down(j, j->record)) return true;

    /* A crash after a whole watch begins a new series. */
    int64_t watch_ms = watch_after_crash_ms(version_watch_ms(present_version(s, j)));
    uint32_t n_looping = 0;
    const struct task *t = NULL;
    for (int i = 0; i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++) {
        const struct task *crash = task_runs_healthy(t) && task_age_ms(s, t) < watch_ms ? crash_before(s, t) : NULL;
        n_looping += crash && task_uptime_ms(s, crash) < watch_ms && crash_before(s, crash);
    }
    return n_looping && n_looping == job_running_healthy(j);
}

bool job_has_recovered(struct sched *s, const struct api_job_key *key, int64_t created_before_ms)
{
    const struct job *j = store_job(s->store, key);
    int64_t watch_ms = watch_after_crash_ms(version_watch_ms(present_version(s, j)));
    const struct task *t = NULL;
    for (int i = 0; j && i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++) {
        if (!task_runs_healthy(t) || t->events[0].timestamp_ms >= created_before_ms) continue;
        if (!crash_before(s, t) || task_uptime_ms(s, t) >= watch_ms) return true;
    }
    return false;
}

int64_t job_deadline_ms(const struct sched *s, const struct api_job_key *key)
{
    const struct api_stored_job_version *v = present_version(s, store_job(s->store, key));
    int64_t ms = v ? option_positive(metadata_value(v->metadata, v->n_metadata, STR(OPTION_PROGRESS_DEADLINE))) : 0;
    return ms ? ms : DEFAULT_DEADLINE_MS;
}

/* ---------------- one instance ---------------- */

int64_t start_well_ms(const struct config *config, const struct api_stored_job_version *version, int64_t watch_ms)
{
    return config_has_check(config) ? 0 : min_i64(watch_ms, version_start_watch_ms(version));
}

static int64_t launched_ms(const struct task *t)
{
    const struct task_event *assigned = task_first_event(t, ST(ASSIGNED));
    return assigned ? assigned->timestamp_ms : task_last_event_ms(t);
}

/* The part of a time up to now that counts: after the question's beginning, and with Mesos connected. */
static int64_t counted_ms(const struct sched *s, const struct service_question *q, int64_t ms)
{
    /* If the clock of an earlier leader was ahead, only the time of this one is known. */
    if (q->since_ms <= s->wall_ms) ms = min_i64(ms, s->wall_ms - q->since_ms);
    return min_i64(ms, s->mono_ms - sched_connected_since(s));
}

/* For a task that does not run healthy. A pull and a transfer have time limits of their own. */
static bool is_overdue(struct sched *s, const struct service_question *q, const struct task *t)
{
    if (status_in(t->status, TASKS_STOPPING)) return false;

    int64_t waited_ms = counted_ms(s, q, s->wall_ms - sla_outage_began_ms(s, t));
    int64_t held_ms = transfer_held_until_ms(s, task_job(t), t->instance_id);
    if (held_ms) waited_ms = min_i64(waited_ms, s->mono_ms - held_ms);
    waited_ms = min_i64(waited_ms, job_since_pull_ms(s, store_job_of(t)));
    return waited_ms > q->deadline_ms + (t->slave_id.p ? config_grace_ms(t->config) : 0);
}

/* Whether a restart has stopped it, or it is pending, and the room of its next task is held. */
static bool is_about_to_start(struct sched *s, const struct task *t)
{
    if (!status_in(t->status, ST(RESTARTING) | ST(PENDING))) return false;
    const struct hold *h = hold_of(s, task_job(t), t->instance_id);
    return h && hold_is_promise(h);
}

static struct instance_finding judge_unavailable(struct sched *s, const struct service_question *q,
                                                 const struct task *t)
{
    const char *why = task_why_unavailable(s, t);
    int64_t unhealthy_ms = task_unhealthy_ms(s, t);
    int64_t failing_ms = q->is_start ? unhealthy_ms : counted_ms(s, q, unhealthy_ms);
    if (failing_ms > config_sustained_failure_ms(t->config)) return failure("keeps failing its health check");
    if (unhealthy_ms >= 0) return undecided(WAIT_FOR_START, why);

    /* An instance that starts, or has crashed, may yet show that the service is broken. */
    if (status_in(t->status, ST(ASSIGNED) | ST(STARTING) | ST(THROTTLED)) || crash_before(s, t))
        return is_overdue(s, q, t) ? failure(why) : undecided(WAIT_FOR_START, why);

    /* The caller of a start has the deadline for its instances. */
    enum wait_kind kind = status_in(t->status, TASKS_STOPPING) ? WAIT_FOR_EXIT : WAIT_FOR_START;
    if (q->is_start) return undecided(kind, why);

    /* No wait brings lost data back. */
    if (t->status == API_SCHEDULE_STATUS_PENDING && instance_awaits_import(s, t->config, t->instance_id))
        return without_agent(FOUND_OVERDUE, WAIT_FOR_HELP, "waits for data that is lost (see 'aurora volume list')");
    if (is_overdue(s, q, t)) return without_agent(FOUND_OVERDUE, WAIT_FOR_HELP, why);
    return is_about_to_start(s, t) ? undecided(kind, why) : without_agent(FOUND_ABSENT, kind, why);
}

/* For a task that has lasted its watch, and `spare_ms` more. */
static struct instance_finding judge_reach(struct sched *s, const struct service_question *q, const struct task *t,
                                           int64_t spare_ms)
{
    struct task_reach r = features_reach(s, t);
    if (r.reach == REACH_EVERY_EDGE) return (struct instance_finding){ .finding = FOUND_PASSED };

    const char *why = "gets no requests, because no edge is in contact";
    if (r.edge.p || r.has_failed)
        why = arena_textf(&s->step.scratch, "%s edge %.*s", r.has_failed ? "cannot be reached by" : "is not known to",
                          STR_ARG(r.edge));
    bool is_late = min_i64(q->waited_ms, spare_ms) > (r.has_failed ? REACH_PATIENCE_MS : q->deadline_ms);
    struct instance_finding found = undecided(WAIT_FOR_EDGE, why);
    if (is_late) found.finding = FOUND_FAILED;
    return found;
}

/* Whether the available task has shown that it works since the last change that could affect it. */
static bool has_outlasted_change(struct sched *s, const struct service_question *q, const struct task *t)
{
    /* If the clock of an earlier leader was ahead, the time of the change is unknown. */
    int64_t unchanged_ms = s->wall_ms - q->changed_ms;
    if (!q->changed_ms || unchanged_ms < 0) return true;

    if (!config_check_round_ms(t->config)) return unchanged_ms >= QUIET_MS;
    return task_passed_check_within(s, t, unchanged_ms);
}

/* `watch_ms` is that of this task, unless it follows a crash. */
static struct instance_finding judge_instance(struct sched *s, const struct service_question *q, const struct task *t,
                                              int64_t watch_ms)
{
    /* A start ends with its first failure, since the next crash could be minutes away. Otherwise a single crash may be
     * bad luck, or be due to something that has since been repaired. */
    const struct task *crash = crash_before(s, t);
    bool is_recent = crash && launched_ms(crash) >= q->since_ms;
    if (is_recent && crash_before(s, crash)) return failure("keeps crashing");
    if (crash && q->is_start && (is_recent || !task_is_available(s, t))) return failure("has crashed");
    if (!task_is_available(s, t)) return judge_unavailable(s, q, t);

    if (task_is_unconfirmed(s, t)) return undecided(WAIT_FOR_TURN, "has not been confirmed by Mesos");
    if (failed_check_is_tolerated(s, t)) {
        const char *why = "has failed its last health check";
        return q->waited_ms > *q->watch_ms + q->deadline_ms ? failure(why) : undecided(WAIT_FOR_START, why);
    }

    if (crash) watch_ms = watch_after_crash_ms(*q->watch_ms);
    int64_t spare_ms = task_age_ms(s, t) - watch_ms;
    if (q->skips_check ? spare_ms < 0 : !task_has_lasted(s, t, watch_ms)) {
        bool has_check = !q->skips_check && config_check_round_ms(t->config);
        struct instance_finding found = undecided(
            WAIT_FOR_WATCH, arena_textf(&s->step.scratch, "must stay available for %g s%s", (double)watch_ms / 1000,
                                        has_check ? ", and pass a health check" : ""));
        found.wait.watch_left_ms = max_i64(-spare_ms, 0);
        return found;
    }

    if (!has_outlasted_change(s, q, t))
        return undecided(WAIT_FOR_WATCH, "must stay available after the changes of other jobs");
    return judge_reach(s, q, t, spare_ms);
}

/* ---------------- the service ---------------- */

/* `n` counts the instances with each finding. */
static enum api_service_outcome outcome_of(const int64_t n[FINDINGS], int64_t tolerated)
{
    if (n[FOUND_FAILED] > tolerated) return API_SERVICE_OUTCOME_FAILS;
    if (!n[FOUND_PASSED])
        return n[FOUND_UNDECIDED] || n[FOUND_ABSENT] ? API_SERVICE_OUTCOME_UNDECIDED : API_SERVICE_OUTCOME_FAILS;

    /* An instance without an agent says nothing about the version that the others run. */
    return n[FOUND_FAILED] + n[FOUND_UNDECIDED] > tolerated ? API_SERVICE_OUTCOME_UNDECIDED : API_SERVICE_OUTCOME_WORKS;
}

/* An update that was aborted leaves its extra instances for a moment, and they get requests. */
static bool has_stray_extra(struct sched *s, const struct job *j, const struct api_stored_job_version *version)
{
    struct task_list extras = version && j->n_extra ? surge_extras(s, j) : (struct task_list){ 0 };
    for (uint32_t i = 0; i < extras.n; i++)
        if (!status_in(extras.v[i]->status, TASKS_STOPPING) && !version_has_config(version, extras.v[i]->config->api))
            return true;
    return false;
}

static bool is_in_question(const struct service_question *q, const struct task *t)
{
    if (t->is_extra || task_is_leaving(t)) return false;
    return !q->n_instances || instance_ids_find(q->instances, q->n_instances, t->instance_id);
}

/* The task that has been available for the longest time; NULL: none is. */
static const struct task *find_first_task(struct sched *s, const struct service_question *q, const struct job *j)
{
    const struct task *first = NULL;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++)
        if (is_in_question(q, t) && task_is_available(s, t) && (!first || task_age_ms(s, t) >= task_age_ms(s, first)))
            first = t;
    return first;
}

/* `first` is the task that must last the watch with WATCH_FIRST_TASK. */
static int64_t watch_of_task(const struct service_question *q, const struct task *t, const struct task *first,
                             const struct api_stored_job_version *version)
{
    if (q->scope == WATCH_EACH_TASK || t == first) return *q->watch_ms;
    return start_well_ms(t->config, version, *q->watch_ms);
}

static struct service_verdict no_verdict(enum wait_kind kind, struct str why)
{
    return (struct service_verdict){ .outcome = API_SERVICE_OUTCOME_UNDECIDED, .why = why, .wait = { .kind = kind } };
}

struct service_verdict service_judge(struct sched *s, struct service_question q)
{
    struct service_verdict v = { .outcome = API_SERVICE_OUTCOME_WORKS };
    const struct job *j = store_job(s->store, q.job);
    if (!j || !j->record || j->record->kind != API_JOB_KIND_SERVICE || j->record->goal != API_JOB_GOAL_RUNNING)
        return v;

    /* A task that has crashed would seem to be available. */
    if (!s->connected) return no_verdict(WAIT_FOR_TURN, STR("The scheduler is not connected to Mesos."));

    const struct api_stored_job_version *version = present_version(s, j);
    int64_t own_watch_ms = version_watch_ms(version), n[FINDINGS] = { 0 };
    if (!q.watch_ms) q.watch_ms = &own_watch_ms;
    if (!q.deadline_ms) q.deadline_ms = job_deadline_ms(s, q.job);

    const struct task *first = q.scope == WATCH_FIRST_TASK ? find_first_task(s, &q, j) : NULL;
    struct instance_finding worst = { .finding = FOUND_PASSED };
    int32_t worst_id = 0;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks += INSTANCE_LOOKS) {
        if (!is_in_question(&q, t)) continue;
        struct instance_finding own = judge_instance(s, &q, t, watch_of_task(&q, t, first, version));
        n[own.finding]++;
        v.wait = wait_longer(v.wait, own.wait);
        if (own.finding == FOUND_UNDECIDED && t->status == API_SCHEDULE_STATUS_THROTTLED) v.throttled = t;
        if (own.finding <= worst.finding) continue;
        worst = own;
        worst_id = t->instance_id;
    }

    /* No agent is eligible for a job with one instance per agent, or an update is between two tasks. */
    if (!n[worst.finding] && !j->active_update) return v;
    if (!n[worst.finding]) return no_verdict(WAIT_FOR_EXIT, STR("It is being updated."));

    int64_t tolerated = version && version->settings && !q.is_start ? version->settings->max_failed_instances : 0;
    v.outcome = outcome_of(n, tolerated + q.tolerated);
    if (v.outcome == API_SERVICE_OUTCOME_WORKS && has_stray_extra(s, j, version)) {
        v = no_verdict(WAIT_FOR_EXIT, STR("An extra instance has another version."));
        if (q.waited_ms > q.deadline_ms) v.outcome = API_SERVICE_OUTCOME_FAILS;
        return v;
    }
    if (v.outcome == API_SERVICE_OUTCOME_WORKS) return v;

    assert(worst.why);
    v.why = arena_strf(&s->step.scratch, "Instance %d %s.", worst_id, worst.why);
    return v;
}
