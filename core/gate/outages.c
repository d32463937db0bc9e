/* The engine's side of the lock (core/operation/lock.h). An *outage* lasts while an instance of a service with
 * data is down because something has stopped it on purpose. The job holds the lock until that instance is back, or the
 * work that has stopped it is given up. */
#include "core/gate/gate_impl.h"

#include "core/gate/surge.h"
#include "core/operation/lock.h"
#include "core/placement/agents/agent_roster.h"
#include "core/record/record.h"
#include "core/tasks/availability.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"
#include "core/volumes/copies.h"

#define PLANNED_OUTAGES (ST(RESTARTING) | ST(DRAINING))

enum {
    REVIEW_MS = 500,
    RENEWAL_MS = 3000,        /* within which a wish that waits for the lock asks again */
    PLACEMENT_MS = 30 * 1000, /* after which a pending successor is taken to wait for room or for a person */
    EXAMINED_TASKS = 16,      /* of one job; those that changed last */
};

static bool is_data_service(const struct api_task_config *task)
{
    return task->is_service && task_data_mb(task) > 0;
}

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

bool gate_is_in_outage(struct sched *s, const struct job *j)
{
    const struct task *t = NULL;
    for (int i = 0; i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++)
        if (is_returning(s, t)) return true;
    return false;
}

/* ---------------- the claim ---------------- */

static enum lock_state review_claim(struct sched *s, const struct job_claim *c)
{
    const struct job *j = store_job(s->store, c->claim.key);
    if (!j) return LOCK_ABSENT;
    if (gate_is_in_outage(s, j)) return LOCK_HELD;

    /* A wish that only waits for room, a secret or a coordinator lets the releases go first. */
    if (gate_holdup(s, j->text)) return LOCK_ABSENT;

    /* A restart keeps its place from one instance to the next, and through its last watch. */
    if (restart_running(j)) return LOCK_QUEUED;

    bool is_asking = c->claim.state == LOCK_QUEUED && s->mono_ms - c->wanted_ms < RENEWAL_MS;
    return is_asking ? LOCK_QUEUED : LOCK_ABSENT;
}

static const struct job_claim_kind outage_kind = { LOCK_DATA, REVIEW_MS, review_claim };

/* `drained` is the host of a drain; unset for any other stop. */
static struct lock_claim *claim_of(struct sched *s, const struct api_job_key *job, struct str drained)
{
    struct job_claim *c = job_claim_of(s, &outage_kind, job);
    if (c->claim.state == LOCK_HELD) return &c->claim;

    c->claim.is_outage = c->claim.is_on_service = true;
    c->claim.noun = drained.p ? "the drain" : "the restart";
    if (drained.p)
        job_claim_set_remedy(c, "agent activate", drained);
    else
        job_claim_set_remedy(c, "job restart --abort", job_key_text(job, &s->step.scratch));
    return &c->claim;
}

bool gate_end_outage(struct sched *s, const struct api_job_key *job)
{
    const struct job *j = store_job(s->store, job);
    if (!j || !gate_is_in_outage(s, j)) return false;
    job_claim_end(s, &outage_kind, job);
    return true;
}

/* ---------------- the check ---------------- */

/* The work on data for which the update of a release pauses; NULL: none. It can have begun only while the release had
 * let the lock go, or by force. */
static const struct lock_claim *find_work_on_data(struct sched *s, const struct job *j)
{
    if (!j->record || j->record->release_watch == API_RELEASE_WATCH_NO_RELEASE) return NULL;
    return lock_obstacle_to_update(s, &j->key);
}

/* The release that has a database down, without which a restarted service would not start; NULL: none. */
static const struct lock_claim *find_release_of_data(struct sched *s, const struct job *j)
{
    const struct lock_claim *c = lock_claims(s, LOCK_RELEASE, &j->key);
    while (c && (c->state != LOCK_HELD || !c->stops_data)) c = c->next;
    return c;
}

static const struct lock_claim *find_obstacle(struct sched *s, const struct wish *w)
{
    const struct task *t = w->task;
    const struct job *j = store_job_of(t);
    if (party_of(w) == PARTY_UPDATE) return find_work_on_data(s, j);
    if (!t->config->api->is_service) return NULL;
    if (lock_instance_is_down(s, t)) return NULL;
    if (!is_data_service(t->config->api)) return find_release_of_data(s, j);

    struct lock_claim *claim = claim_of(s, &j->key, party_of(w) == PARTY_DRAIN ? t->slave_host : (struct str){ 0 });
    return gate_is_in_outage(s, j) ? lock_take(s, claim) : lock_queue(s, claim);
}

enum gate_verdict outage_check(struct sched *s, const struct wish *w, struct str *ret_why)
{
    const struct lock_claim *obstacle = gate_checks(w, CHECK_LOCK) ? find_obstacle(s, w) : NULL;
    if (!obstacle) return GATE_ALLOWS;
    *ret_why = lock_explain(s, obstacle);
    return GATE_WAITS_FOR_LOCK;
}

struct str gate_lock_forecast(struct sched *s, const struct task *t)
{
    if (!is_data_service(t->config->api) || lock_instance_is_down(s, t)) return (struct str){ 0 };
    return lock_forecast(s, LOCK_DATA, task_job(t));
}

/* ---------------- the feature ---------------- */

/* Every stop counts, also one that has not asked for the lock. A new leader finds the outages here too. */
static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    bool is_inherited = c->from < 0 && t->ancestor_id.p;
    if (c->deleted || (!status_in(t->status, PLANNED_OUTAGES) && !is_inherited)) return;
    if (!is_data_service(t->config->api) || !is_returning(s, t)) return;

    struct str drained = t->status == API_SCHEDULE_STATUS_DRAINING ? t->slave_host : (struct str){ 0 };
    lock_seize(s, claim_of(s, task_job(t), drained));
}

/* A restart has its place from its beginning. One that a new leader finds half done goes before all that wait. */
static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    const struct api_job_restart *restart = restart_running(j);
    const struct task *t = restart ? store_job_previous(j, NULL) : NULL;
    if (!t || !is_data_service(t->config->api) || gate_holdup(s, j->text)) return;

    struct lock_claim *claim = claim_of(s, key, (struct str){ 0 });
    if (claim->state != LOCK_ABSENT) return;
    claim->since_ms = restart->turns ? 0 : restart->changed_ms;
    (void)lock_queue(s, claim);
}

const struct sched_feature outage_feature = { .on_task_changed = on_task_changed, .on_job_changed = on_job_changed };
