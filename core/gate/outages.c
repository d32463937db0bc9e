/* The engine's side of the lock (core/operation/lock.h). An *outage* lasts while an instance of a service with
 * data is down because something has stopped it on purpose. The job holds the lock until that instance is back. */
#include "core/gate/gate_impl.h"

#include "core/gate/surge.h"
#include "core/operation/lock.h"
#include "core/placement/agents/agent_roster.h"
#include "core/record/record.h"
#include "core/tasks/availability.h"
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

static bool follows_planned_outage(const struct sched *s, const struct task *t)
{
    const struct task *ancestor = t->ancestor_id.p ? store_task(s->store, t->ancestor_id) : NULL;
    for (uint32_t i = 0; ancestor && i < ancestor->n_events; i++)
        if (status_in(ancestor->events[i].status, PLANNED_OUTAGES)) return true;
    return false;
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
    if (status_in(t->status, PLANNED_OUTAGES)) return true;
    if (!status_in(t->status, ST(PENDING) | ST(ASSIGNED) | ST(STARTING) | ST(RUNNING))) return false;
    if (task_runs_healthy(t) && task_age_ms(s, t) >= surge_startup_ms(t->config)) return false;
    if (!follows_planned_outage(s, t)) return false;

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

/* Whether the job has a running restart that is no part of a release. */
static bool has_own_restart(struct sched *s, const struct job *j)
{
    const struct api_job_restart *restart = restart_running(j);
    if (!restart) return false;
    for (const struct lock_claim *c = lock_claims(s, LOCK_RELEASE, &j->key); c; c = c->next)
        if (str_eq(c->own_restart, restart->id)) return false;
    return true;
}

static enum lock_state review_claim(struct sched *s, const struct job_claim *c)
{
    const struct job *j = store_job(s->store, c->claim.key);
    if (!j) return LOCK_ABSENT;
    if (gate_is_in_outage(s, j)) return LOCK_HELD;

    /* A wish that only waits for room, a secret or a coordinator lets the releases go first. */
    if (gate_holdup(s, j->text)) return LOCK_ABSENT;

    /* A restart keeps its place from one instance to the next, and through its last watch. */
    if (has_own_restart(s, j)) return LOCK_QUEUED;

    bool is_asking = c->claim.state == LOCK_QUEUED && s->mono_ms - c->wanted_ms < RENEWAL_MS;
    return is_asking ? LOCK_QUEUED : LOCK_ABSENT;
}

static struct lock_claim *claim_of(struct sched *s, const struct api_job_key *job, const char *noun)
{
    static const struct job_claim_kind kind = { LOCK_DATA, REVIEW_MS, review_claim };
    struct lock_claim *claim = &job_claim_of(s, &kind, job)->claim;
    if (claim->state != LOCK_HELD) claim->noun = noun;
    return claim;
}

/* ---------------- the check ---------------- */

/* The work on data for which the update of a release pauses; NULL: none. It can have begun only while the release had
 * let the lock go, or by force. */
static const struct lock_claim *find_work_on_data(struct sched *s, const struct job *j)
{
    if (!j->record || j->record->release_watch == API_RELEASE_WATCH_NO_RELEASE) return NULL;
    const struct lock_claim *c = lock_claims(s, LOCK_DATA, &j->key);
    while (c && c->state != LOCK_HELD) c = c->next;
    return c;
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

    /* No release can use an instance that is down, and its restart may be what the release needs. */
    if (!t->slave_id.p || (t->unhealthy && !task_may_recover(s, t))) return NULL;
    if (!is_data_service(t->config->api)) return find_release_of_data(s, j);
    if (party_of(w) == PARTY_RESTART && !has_own_restart(s, j)) return NULL;

    struct lock_claim *claim = claim_of(s, &j->key, party_of(w) == PARTY_DRAIN ? "the drain" : "the restart");
    return gate_is_in_outage(s, j) ? lock_take(s, claim) : lock_queue(s, claim);
}

enum gate_verdict outage_check(struct sched *s, const struct wish *w, struct str *ret_why)
{
    const struct lock_claim *obstacle = gate_checks(w, CHECK_LOCK) ? find_obstacle(s, w) : NULL;
    if (!obstacle) return GATE_ALLOWS;
    *ret_why = lock_describe(s, obstacle);
    return GATE_WAITS_FOR_LOCK;
}

struct str gate_lock_forecast(struct sched *s, const struct task *t)
{
    if (!t->slave_id.p || !is_data_service(t->config->api)) return (struct str){ 0 };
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

    const char *noun = t->status == API_SCHEDULE_STATUS_DRAINING ? "the drain" : "the restart";
    lock_seize(s, claim_of(s, task_job(t), noun));
}

/* A restart has its place from its beginning. One that a new leader finds half done goes before all that wait. */
static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    const struct api_job_restart *restart = restart_running(j);
    const struct task *t = restart ? store_job_previous(j, NULL) : NULL;
    if (!t || !is_data_service(t->config->api) || gate_holdup(s, j->text)) return;

    struct lock_claim *claim = claim_of(s, key, "the restart");
    if (claim->state != LOCK_ABSENT) return;
    claim->since_ms = restart->turns ? 0 : restart->changed_ms;
    (void)lock_queue(s, claim);
}

const struct sched_feature outage_feature = { .on_task_changed = on_task_changed, .on_job_changed = on_job_changed };
