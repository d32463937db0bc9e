/* The engine's side of the lock (core/operation/lock.h). An *outage* lasts while an instance of a service is down
 * because something has stopped it on purpose. The job has a claim until that instance is back, or the work that has
 * stopped it is given up. Outside applications, only a service with data has one. */
#include "core/replace/replace_impl.h"

#include "core/replace/surge.h"
#include "core/operation/operation.h"
#include "core/placement/agents/agent_roster.h"
#include "core/record/facts.h"
#include "core/tasks/availability.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"
#include "core/volumes/copies.h"

#define PLANNED_OUTAGES (ST(RESTARTING) | ST(DRAINING))

enum {
    REVIEW_MS = 500,
    RENEWAL_MS = 3000,        /* within which a replacement that waits for the lock asks again */
    PLACEMENT_MS = 30 * 1000, /* after which a pending successor is taken to wait for room or for a person */
    EXAMINED_TASKS = 16,      /* of one job; those that changed last */
};

/* ---------------- outages ---------------- */

/* When a restart, a drain or a transfer stopped the task; 0: none has. */
static int64_t planned_outage_ms(const struct task *t)
{
    for (uint32_t i = 0; i < t->n_events; i++)
        if (status_in(t->events[i].status, PLANNED_OUTAGES)) return t->events[i].timestamp_ms;
    return 0;
}

/* Whether the work that has stopped this task has been aborted, or has failed. */
static bool was_given_up(const struct sched *s, const struct task *stopped)
{
    if (task_was_stopped_for(stopped, API_STOP_CAUSE_DRAIN)) {
        const struct api_host_attributes *host = store_host(s->store, stopped->slave_host);
        return host && host_is_in_service(host);
    }

    if (task_was_stopped_for(stopped, API_STOP_CAUSE_TRANSFER)) {
        for (const struct operation *op = s->operations->ended; op; op = op->next) {
            const struct api_volume_transfer *t = op->record.transfer;
            if (!t || !t->has_stopped || t->instance != stopped->instance_id || !op->ended_ms) continue;
            if (op->record.state != API_OPERATION_STATE_FAILED || !job_key_eq(t->job, task_job(stopped))) continue;
            if (s->wall_ms - (s->mono_ms - op->ended_ms) >= planned_outage_ms(stopped)) return true;
        }
        return false;
    }

    const struct api_job_record *record = store_job(s->store, task_job(stopped))->record;
    if (!task_was_stopped_for(stopped, API_STOP_CAUSE_RESTART) || !record || !record->n_restarts) return false;
    return record->restarts[0].state != API_RESTART_STATE_RUNNING;
}

static bool is_about_to_be_placed(struct sched *s, const struct task *t)
{
    const struct api_persistent_volume *v = store_instance_volume(s->store, task_job(t), t->instance_id);
    const struct api_host_attributes *host = v ? store_host(s->store, v->host) : NULL;
    if (host && !host_is_in_service(host)) return false;

    int64_t held_ms = transfer_held_until_ms(s, task_job(t), t->instance_id);
    return task_age_ms(s, t) < PLACEMENT_MS || (held_ms && s->mono_ms - held_ms < PLACEMENT_MS);
}

/* Whether the task's instance is in an outage that will end by itself. */
static bool is_returning(struct sched *s, const struct task *t)
{
    if (status_in(t->status, PLANNED_OUTAGES)) return !was_given_up(s, t);
    if (!status_in(t->status, ST(PENDING) | ST(ASSIGNED) | ST(STARTING) | ST(RUNNING))) return false;
    if (task_runs_healthy(t) && task_age_ms(s, t) >= surge_startup_ms(t->config)) return false;

    const struct task *ancestor = t->ancestor_id.p ? store_task(s->store, t->ancestor_id) : NULL;
    if (!ancestor || !planned_outage_ms(ancestor) || was_given_up(s, ancestor)) return false;

    if (t->status == API_SCHEDULE_STATUS_PENDING) return is_about_to_be_placed(s, t);
    return task_runs_healthy(t) || !surge_gave_up_on(s, t);
}

static bool is_in_outage(struct sched *s, const struct job *j)
{
    const struct task *t = NULL;
    for (int i = 0; i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++)
        if (is_returning(s, t)) return true;
    return false;
}

/* ---------------- the claim ---------------- */

static bool has_claims(struct sched *s, const struct task *t)
{
    if (task_is_data_service(t->config->api)) return true;
    return t->config->api->is_service && job_membership(s, job_key_text(task_job(t), &s->step.scratch));
}

/* Whether the job's restart waits for an instance that needs room, or a person. */
static bool restart_is_held_up(struct sched *s, const struct job *j)
{
    const struct api_job_restart *restart = restart_running(j);
    const struct task *t = NULL;
    for (int i = 0; restart && i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++) {
        if (t->status != API_SCHEDULE_STATUS_PENDING || is_about_to_be_placed(s, t)) continue;
        if (ranges_have(restart->current, restart->n_current, t->instance_id)) return true;
    }
    return false;
}

static bool review_claim(struct sched *s, struct job_claim *c)
{
    const struct job *j = store_job(s->store, c->claim.key);
    if (!j) return false;

    /* The instance returns by itself, and a drain asks again. */
    if (c->claim.must_end) {
        if (restart_running(j)) s->gate->end_restart(s, &j->key);
        return false;
    }

    /* A stop that has not asked, or that a transfer has made, gets the lock as soon as that is free. */
    if (is_in_outage(s, j)) {
        if (!lock_holder_against(s, &c->claim)) (void)lock_take(s, &c->claim);
        return true;
    }

    /* A replacement that only waits for room, a secret or a coordinator holds nobody up. */
    if (gate_holdup(s, j->text) || restart_is_held_up(s, j)) return false;

    /* A restart keeps its claim from one instance to the next, and through its last watch. */
    if (restart_running(j)) {
        (void)lock_take(s, &c->claim);
        return true;
    }
    return c->claim.state == LOCK_QUEUED && s->mono_ms - c->wanted_ms < RENEWAL_MS;
}

static const struct job_claim_kind outage_kind = { CLAIM_OF_OUTAGE, REVIEW_MS, review_claim };

/* For lock_claim.application. */
static uint64_t application_of(struct sched *s, const struct task *t)
{
    const struct api_application_member *member = job_membership(s, job_key_text(task_job(t), &s->step.scratch));
    return member ? lock_application(member->application) : 0;
}

/* `drained` is the host of a drain; unset for any other stop. */
static struct lock_claim *claim_of(struct sched *s, const struct task *t, struct str drained)
{
    struct job_claim *c = job_claim_of(s, &outage_kind, task_job(t));
    if (c->claim.state == LOCK_HELD) return &c->claim;

    c->claim.scope = task_is_data_service(t->config->api) ? LOCK_DATA : LOCK_JOBS;
    c->claim.application = restart_running(store_job(s->store, task_job(t))) ? application_of(s, t) : 0;
    c->claim.noun = drained.p ? "the drain" : "the restart";
    if (drained.p)
        job_claim_set_remedy(c, "agent activate", drained);
    else
        job_claim_set_remedy(c, "job restart --abort", job_key_text(task_job(t), &s->step.scratch));
    return &c->claim;
}

bool gate_end_outage(struct sched *s, const struct api_job_key *job)
{
    const struct job *j = store_job(s->store, job);
    if (!j || !is_in_outage(s, j)) return false;
    job_claim_end(s, CLAIM_OF_OUTAGE, job);
    return true;
}

void gate_set_restart_ender(struct sched *s, void (*end_restart)(struct sched *s, const struct api_job_key *job))
{
    s->gate->end_restart = end_restart;
}

/* ---------------- the check ---------------- */

/* The work for which the update of a release pauses; NULL: none. It has begun while the release had let the lock go. */
static const struct lock_claim *find_obstacle_to_update(struct sched *s, const struct job *j)
{
    if (!j->record || j->record->release_watch == API_RELEASE_WATCH_NO_RELEASE) return NULL;
    const struct api_application_member *member = job_membership(s, j->text);
    if (!member) return NULL;

    for (struct operation *op = s->operations->active; op; op = op->next)
        if (op->record.application && job_key_eq(op->record.application, member->application) && op->claim.key)
            return lock_holder_against(s, &op->claim);
    return NULL;
}

static struct lock_claim *claim_of_request(struct sched *s, const struct replacement_request *w)
{
    if (party_of(w) == PARTY_UPDATE || !has_claims(s, w->task)) return NULL;
    return claim_of(s, w->task, party_of(w) == PARTY_DRAIN ? w->task->slave_host : (struct str){ 0 });
}

static const struct lock_claim *find_obstacle(struct sched *s, const struct replacement_request *w)
{
    const struct task *t = w->task;
    struct lock_claim *own = claim_of_request(s, w);
    if (own) return lock_take(s, own);
    if (party_of(w) == PARTY_UPDATE) return find_obstacle_to_update(s, store_job_of(t));

    /* Any other service might not start while a database is down. */
    const struct lock_claim *c = t->config->api->is_service ? lock_claims(s, task_job(t)) : NULL;
    while (c && (c->state != LOCK_HELD || c->scope != LOCK_DATA)) c = c->next;
    return c;
}

enum gate_verdict outage_check(struct sched *s, const struct replacement_request *w, struct str *ret_why)
{
    const struct lock_claim *obstacle = gate_checks(w, CHECK_LOCK) ? find_obstacle(s, w) : NULL;
    if (!obstacle) return GATE_ALLOWS;
    *ret_why = lock_explain(s, obstacle);
    return GATE_WAITS_FOR_LOCK;
}

enum gate_verdict outage_check_holders(struct sched *s, const struct replacement_request *w, struct str *ret_why)
{
    const struct lock_claim *own = gate_checks(w, CHECK_LOCK) ? claim_of_request(s, w) : NULL;
    return own && !lock_holder_against(s, own) ? GATE_ALLOWS : outage_check(s, w, ret_why);
}

struct str gate_lock_forecast(struct sched *s, const struct task *t, enum gate_cause cause)
{
    if (!has_claims(s, t)) return (struct str){ 0 };
    return lock_forecast(s, (struct lock_claim){ .rank = LOCK_PLANNED,
                                                 .scope = task_is_data_service(t->config->api) ? LOCK_DATA : LOCK_JOBS,
                                                 .key = task_job(t),
                                                 .application = cause == GATE_RESTART ? application_of(s, t) : 0 });
}

bool gate_restart_awaits_lock(struct sched *s, const struct job *j)
{
    const struct task *t = store_job_previous(j, NULL);
    return t && has_claims(s, t) && lock_holder_against(s, claim_of(s, t, (struct str){ 0 }));
}

/* ---------------- the feature ---------------- */

/* An outage that has begun goes before all that wait. A new leader finds the outages here too. */
static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    bool is_inherited = c->from < 0 && t->ancestor_id.p;
    if (c->deleted || (!status_in(t->status, PLANNED_OUTAGES) && !is_inherited)) return;
    if (!has_claims(s, t) || !is_returning(s, t)) return;

    struct lock_claim *claim =
        claim_of(s, t, t->status == API_SCHEDULE_STATUS_DRAINING ? t->slave_host : (struct str){ 0 });
    claim->since_ms = INT64_MIN;
    (void)lock_queue(s, claim);
}

/* A restart has its place from its beginning. One that a new leader finds half done goes before all that wait. */
static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    const struct api_job_restart *restart = restart_running(j);
    const struct task *t = restart ? store_job_previous(j, NULL) : NULL;
    if (!t || !has_claims(s, t) || gate_holdup(s, j->text) || restart_is_held_up(s, j)) return;

    struct lock_claim *claim = claim_of(s, t, (struct str){ 0 });
    if (claim->state != LOCK_ABSENT) return;
    claim->since_ms = restart->turns ? INT64_MIN : restart->changed_ms;
    (void)lock_queue(s, claim);
}

const struct sched_feature outage_feature = { .on_task_changed = on_task_changed, .on_job_changed = on_job_changed };
