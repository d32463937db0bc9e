#include "test/sim/lib/updates.h"

#include "core/store/update_status.h"
#include "test/sim/lib/truth.h"

/* ---------------- the log ---------------- */

/* How many instances have failed in this direction, each counted once. */
static int32_t count_failed(const struct api_job_update_details *d, enum api_job_update_action failed)
{
    int32_t n = 0;
    for (uint32_t i = 0; i < d->n_instance_events; i++) n += d->instance_events[i].action == failed;
    return n;
}

static bool has_new_config(const struct store *s, const struct api_job_key *job, const struct api_job_update *u)
{
    const struct api_instance_task_config *desired = u->instructions->desired_state;
    const struct job *j = store_job(s, job);
    for (uint32_t i = 0; desired && i < desired->n_instances; i++)
        for (int32_t id = desired->instances[i].first; id <= desired->instances[i].last; id++) {
            const struct task *t = j ? store_job_instance(j, id) : NULL;
            if (!t || t->config->api->priority != desired->task->priority) return false;
        }
    return true;
}

static bool has_instance(const struct api_instance_task_config *state, int32_t id)
{
    for (uint32_t i = 0; state && i < state->n_instances; i++)
        if (state->instances[i].first <= id && id <= state->instances[i].last) return true;
    return false;
}

/* Whether an instance that exists both before and after the update has no task. */
static bool misses_instance(const struct job *j, const struct api_job_update_instructions *in)
{
    for (int32_t id = 0; id < TRUTH_IDS_MAX; id++)
        for (uint32_t i = 0; i < in->n_initial_state; i++)
            if (has_instance(&in->initial_state[i], id) && has_instance(in->desired_state, id) &&
                !store_job_instance(j, id))
                return true;
    return false;
}

/* Forward, back, ended: the only order. */
static int phase(enum api_job_update_status s)
{
    if (!update_in(s, UPDATES_ACTIVE)) return 2;
    return update_in(s, UPDATE_BIT(ROLLING_BACK) | UPDATE_BIT(ROLL_BACK_PAUSED) | UPDATE_BIT(ROLL_BACK_AWAITING_PULSE));
}

static unsigned count_active(const struct store *s, struct api_job_key *job)
{
    struct arena a = { 0 };
    unsigned n = 0;
    struct update_list l = store_updates(s, &(struct api_job_update_query){ .job_key = job }, &a);
    for (uint32_t i = 0; i < l.n; i++) n += update_is_active(l.v[i]);
    arena_release(&a);
    return n;
}

/* What is wrong after the update's state has changed, or NULL. */
static const char *wrong_state(const struct store *s, const struct api_job_update_details *d)
{
    struct api_job_key *job = d->update->summary->key->job;
    const struct api_job_update_event *e = d->update_events;
    uint32_t n = d->n_update_events;
    if (n > 1 && (phase(e[n - 1].status) < phase(e[n - 2].status) || phase(e[n - 2].status) == 2))
        return "goes on after its end, or forward again";
    if (e[n - 1].status == API_JOB_UPDATE_STATUS_ROLLED_FORWARD && !has_new_config(s, job, d->update))
        return "has ended before all instances were changed";
    /* A request is a step of its own, so no replacement is still to come in it. */
    if (e[n - 1].user.p && misses_instance(store_job(s, job), d->update->instructions)) return "has lost an instance";
    return count_active(s, job) > 1 ? "is not the only active one" : NULL;
}

/* The same after an event of one instance. A new leader looks at all instances again, so it may work on others than its
 * predecessor, and on more than a group. */
static const char *wrong_instances(const struct api_job_update_details *d, enum api_job_update_action action)
{
    int32_t failed;
    if (action == API_JOB_UPDATE_ACTION_INSTANCE_UPDATING)
        failed = count_failed(d, API_JOB_UPDATE_ACTION_INSTANCE_UPDATE_FAILED);
    else if (action == API_JOB_UPDATE_ACTION_INSTANCE_ROLLING_BACK)
        failed = count_failed(d, API_JOB_UPDATE_ACTION_INSTANCE_ROLLBACK_FAILED);
    else
        return NULL;
    return failed > d->update->instructions->settings->max_failed_instances ? "goes on after too many failures" : NULL;
}

void update_check(struct checker *c, const struct store *s, const struct api_op *op)
{
    const struct api_save_job_update_event *state = op->save_job_update_event;
    const struct api_save_job_instance_update_event *instance = op->save_job_instance_update_event;
    if (!state && !instance) return;
    const struct api_job_update_key *key = state ? state->key : instance->key;
    const struct api_job_update_details *d = store_update(s, key);
    const char *what = state ? wrong_state(s, d) : wrong_instances(d, instance->event->action);
    if (what) checker_fail(c, "update %.*s of %.*s %s", STR_ARG(key->id), STR_ARG(key->job->name), what);
}

/* ---------------- requests ---------------- */

void version_json(struct version v, struct buf *b)
{
    buf_addf(b, ",\"priority\":%u%s", v.number,
             v.bad ? ",\"metadata\":[{\"key\":\"behaviour\",\"value\":\"fail\"}]" : "");
}

bool version_is_bad(const struct api_task_config *c)
{
    return c->n_metadata > 0;
}

static void strategy_json(struct rng *g, struct buf *b)
{
    const char *pause = rng_below(g, 3) ? "false" : "true";
    unsigned n = 1 + (unsigned)rng_below(g, 3);
    switch (rng_below(g, 3)) {
    case 0:
        buf_addf(b, "\"queueStrategy\":{\"groupSize\":%u}", n);
        return;
    case 1:
        buf_addf(b, "\"batchStrategy\":{\"groupSize\":%u,\"autopauseAfterBatch\":%s}", n, pause);
        return;
    default:
        buf_addf(b, "\"varBatchStrategy\":{\"groupSizes\":[1,%u],\"autopauseAfterBatch\":%s}", n, pause);
    }
}

void update_settings_json(struct rng *g, unsigned instances, bool has_sla, struct buf *b)
{
    if (!g) {
        buf_addf(b, "{\"updateGroupSize\":%u,\"minWaitInInstanceRunningMs\":500}", instances);
        return;
    }
    buf_adds(b, "{\"updateStrategy\":{");
    strategy_json(g, b);
    buf_addf(b,
             "},\"maxPerInstanceFailures\":%u,\"maxFailedInstances\":%u,\"minWaitInInstanceRunningMs\":%u,"
             "\"rollbackOnFailure\":%s",
             (unsigned)rng_below(g, 2), (unsigned)rng_below(g, 2), (unsigned)rng_below(g, 3000),
             rng_below(g, 4) ? "true" : "false");
    if (!rng_below(g, 5)) buf_addf(b, ",\"blockIfNoPulsesAfterMs\":%u", 1000 + (unsigned)rng_below(g, 20000));
    if (has_sla && rng_below(g, 2)) buf_adds(b, ",\"slaAware\":true");
    unsigned only = (unsigned)rng_below(g, 4 * instances);
    if (only < instances) buf_addf(b, ",\"updateOnlyTheseInstances\":[{\"first\":%u,\"last\":%u}]", only, only);
    buf_addc(b, '}');
}

const char *const steering_methods[STEERINGS] = { "pauseJobUpdate", "resumeJobUpdate", "abortJobUpdate",
                                                  "rollbackJobUpdate", "pulseJobUpdate" };

/* Only a user's request ends a pause. Whatever else was asked for, the update may have gone on since. */
bool steering_explains(enum steering s, enum api_job_update_status status)
{
    if (s == STEER_PAUSE) return update_in(status, UPDATES_PAUSED);
    if (s == STEER_ABORT) return status == API_JOB_UPDATE_STATUS_ABORTED;
    if (s == STEER_ROLLBACK)
        return !update_in(status, UPDATE_BIT(ROLLING_FORWARD) | UPDATE_BIT(ROLL_FORWARD_PAUSED) |
                                      UPDATE_BIT(ROLL_FORWARD_AWAITING_PULSE) | UPDATE_BIT(ROLLED_FORWARD));
    return true;
}

/* ---------------- the operator ---------------- */

static bool has_bad_tasks(const struct job *j)
{
    bool bad = false;
    for (int32_t i = 0; i < TRUTH_IDS_MAX; i++) {
        const struct task *t = store_job_instance(j, i);
        bad |= t && version_is_bad(t->config->api);
    }
    return bad;
}

/* Users change the number of instances, and an update that failed or was aborted leaves any of them. */
static enum duty duty_of_instances(const struct job *j, unsigned n)
{
    for (unsigned i = 0; i < TRUTH_IDS_MAX; i++) {
        const struct task *t = store_job_instance(j, (int32_t)i);
        if (t && t->status == API_SCHEDULE_STATUS_KILLING) return DUTY_WAIT;
        if (i < n ? !t && j->n_ended_updates : t != NULL) return DUTY_UPDATE;
    }
    return has_bad_tasks(j) ? DUTY_UPDATE : DUTY_NONE;
}

/* As long as tasks of a bad version fail, a job may never have enough running ones for its SLA policy. */
static bool is_stuck(const struct job *j)
{
    return j->active_update->update->instructions->settings->sla_aware && has_bad_tasks(j);
}

enum duty update_duty(const struct store *s, const struct api_job_key *job, unsigned instances,
                      enum steering *ret_steering)
{
    const struct job *j = store_job(s, job);
    const struct api_job_update_details *d = j ? j->active_update : NULL;
    if (!d) return j ? duty_of_instances(j, instances) : DUTY_NONE;
    if (is_stuck(j)) {
        *ret_steering = STEER_ABORT;
        return DUTY_STEER;
    }
    bool paused = update_in(d->update->summary->state->status, UPDATES_PAUSED);
    *ret_steering = paused ? STEER_RESUME : STEER_PULSE;
    return paused || d->update->instructions->settings->block_if_no_pulses_after_ms ? DUTY_STEER : DUTY_WAIT;
}
