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
#include "core/tasks/pulling.h"
#include "core/tasks/unconfirmed.h"
#include "core/volumes/copies.h"

#include <assert.h>

enum {
    STEADY_MS = 30 * 1000, /* the least watch after a crash */
    QUIET_MS = 5000,       /* stands for a check in a service without one, and for reports that are on their way */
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
    const char *why; /* completes "Instance N ..." */
};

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

bool job_was_down_lately(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (!j || !j->record || j->record->kind != API_JOB_KIND_SERVICE || j->n_tasks == j->n_terminal) return false;
    if (job_is_down(j, j->record)) return true;

    uint32_t n_returned = 0;
    const struct task *t = NULL;
    for (int i = 0; i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++)
        n_returned += task_runs_healthy(t) && task_age_ms(s, t) < STEADY_MS && crash_before(s, t);
    return n_returned && n_returned == job_running_healthy(j);
}

int64_t job_deadline_ms(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    const struct api_stored_job_version *v =
        j && j->record ? store_job_version(s->store, key, j->record->release) : NULL;
    int64_t ms = v ? option_positive(metadata_value(v->metadata, v->n_metadata, STR(OPTION_PROGRESS_DEADLINE))) : 0;
    return ms ? ms : DEFAULT_DEADLINE_MS;
}

/* ---------------- one instance ---------------- */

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
    if (unhealthy_ms >= 0 && counted_ms(s, q, unhealthy_ms) > config_sustained_failure_ms(t->config))
        return (struct instance_finding){ FOUND_FAILED, "keeps failing its health check" };
    if (unhealthy_ms >= 0) return (struct instance_finding){ FOUND_UNDECIDED, why };

    /* An instance that starts, or has crashed, may yet show that the service is broken. */
    if (status_in(t->status, ST(ASSIGNED) | ST(STARTING) | ST(THROTTLED)) || crash_before(s, t))
        return (struct instance_finding){ is_overdue(s, q, t) ? FOUND_FAILED : FOUND_UNDECIDED, why };

    /* No wait brings lost data back. */
    if (t->status == API_SCHEDULE_STATUS_PENDING && instance_awaits_import(s, t->config, t->instance_id))
        return (struct instance_finding){ FOUND_OVERDUE, "waits for data that is lost (see 'aurora volume list')" };
    if (is_overdue(s, q, t)) return (struct instance_finding){ FOUND_OVERDUE, why };
    return (struct instance_finding){ is_about_to_start(s, t) ? FOUND_UNDECIDED : FOUND_ABSENT, why };
}

/* For a task that has lasted its watch, and `spare_ms` more. */
static struct instance_finding judge_reach(struct sched *s, const struct service_question *q, const struct task *t,
                                           int64_t spare_ms)
{
    struct arena *a = &s->step.scratch;
    struct task_reach r = features_reach(s, t);
    if (r.reach == REACH_EVERY_EDGE) return (struct instance_finding){ FOUND_PASSED, NULL };

    bool is_late = min_i64(q->waited_ms, spare_ms) > (r.has_failed ? REACH_PATIENCE_MS : q->deadline_ms);
    enum finding finding = is_late ? FOUND_FAILED : FOUND_UNDECIDED;
    if (r.has_failed)
        return (struct instance_finding){ finding, arena_textf(a, "cannot be reached by edge %.*s", STR_ARG(r.edge)) };
    if (r.edge.p)
        return (struct instance_finding){ finding, arena_textf(a, "is not known to edge %.*s", STR_ARG(r.edge)) };
    return (struct instance_finding){ finding, "gets no requests, because no edge is in contact" };
}

static struct instance_finding judge_instance(struct sched *s, const struct service_question *q, const struct task *t)
{
    /* A single crash may be bad luck, or be due to something that has since been repaired. */
    const struct task *crash = crash_before(s, t);
    if (crash && crash_before(s, crash) && launched_ms(crash) >= q->since_ms)
        return (struct instance_finding){ FOUND_FAILED, "keeps crashing" };
    if (!task_is_available(s, t)) return judge_unavailable(s, q, t);

    if (task_is_unconfirmed(s, t))
        return (struct instance_finding){ FOUND_UNDECIDED, "has not been confirmed by Mesos" };
    if (failed_check_is_tolerated(s, t)) {
        bool is_late = q->waited_ms > *q->watch_ms + q->deadline_ms;
        return (struct instance_finding){ is_late ? FOUND_FAILED : FOUND_UNDECIDED,
                                          "has failed its last health check" };
    }

    int64_t watch_ms = crash && *q->watch_ms < STEADY_MS ? STEADY_MS : *q->watch_ms;
    int64_t check_ms = q->ends_with_watch ? 0 : config_check_round_ms(t->config);
    int64_t spare_ms = task_age_ms(s, t) - watch_ms;
    if (spare_ms < check_ms) {
        struct str why = arena_strf(&s->step.scratch, "must stay available for %g s%s", (double)watch_ms / 1000,
                                    check_ms ? ", and then pass a health check" : "");
        return (struct instance_finding){ FOUND_UNDECIDED, why.p };
    }

    int64_t unchanged_ms = s->wall_ms - q->changed_ms;
    if (unchanged_ms >= 0 && unchanged_ms < (check_ms > QUIET_MS ? check_ms : QUIET_MS))
        return (struct instance_finding){ FOUND_UNDECIDED, "must stay available after the changes of other jobs" };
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

struct service_verdict service_judge(struct sched *s, struct service_question q)
{
    struct service_verdict v = { .outcome = API_SERVICE_OUTCOME_WORKS };
    const struct job *j = store_job(s->store, q.job);
    if (!j || !j->record || j->record->kind != API_JOB_KIND_SERVICE || j->record->goal != API_JOB_GOAL_RUNNING)
        return v;

    /* A task that has crashed would seem to be available. */
    if (!s->connected)
        return (struct service_verdict){ .outcome = API_SERVICE_OUTCOME_UNDECIDED,
                                         .why = STR("The scheduler is not connected to Mesos.") };

    const struct api_stored_job_version *version = store_job_version(s->store, q.job, j->record->release);
    int64_t own_watch_ms = version_watch_ms(version), n[FINDINGS] = { 0 };
    if (!q.watch_ms) q.watch_ms = &own_watch_ms;
    if (!q.deadline_ms) q.deadline_ms = job_deadline_ms(s, q.job);

    struct instance_finding worst = { FOUND_PASSED, NULL };
    int32_t worst_id = 0;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks += INSTANCE_LOOKS) {
        if (t->is_extra || task_is_leaving(t)) continue;
        if (q.n_instances && !instance_ids_find(q.instances, q.n_instances, t->instance_id)) continue;
        struct instance_finding own = judge_instance(s, &q, t);
        n[own.finding]++;
        if (own.finding == FOUND_UNDECIDED && t->status == API_SCHEDULE_STATUS_THROTTLED) v.throttled = t;
        if (own.finding <= worst.finding) continue;
        worst = own;
        worst_id = t->instance_id;
    }

    /* No agent is eligible for a job with one instance per agent, or an update is between two tasks. */
    if (!n[worst.finding] && !j->active_update) return v;
    if (!n[worst.finding])
        return (struct service_verdict){ .outcome = API_SERVICE_OUTCOME_UNDECIDED, .why = STR("It is being updated.") };

    int64_t tolerated = version && version->settings ? version->settings->max_failed_instances : 0;
    v.outcome = outcome_of(n, tolerated + q.tolerated);
    if (v.outcome == API_SERVICE_OUTCOME_WORKS && has_stray_extra(s, j, version)) {
        v.outcome = q.waited_ms > q.deadline_ms ? API_SERVICE_OUTCOME_FAILS : API_SERVICE_OUTCOME_UNDECIDED;
        v.why = STR("An extra instance has another version.");
        return v;
    }
    if (v.outcome == API_SERVICE_OUTCOME_WORKS) return v;

    assert(worst.why);
    v.why = arena_strf(&s->step.scratch, "Instance %d %s.", worst_id, worst.why);
    return v;
}
