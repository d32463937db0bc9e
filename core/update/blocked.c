#include "core/update/blocked.h"

#include "core/replace/replace.h"
#include "core/replace/surge.h"
#include "core/placement/fit/filter.h"
#include "core/placement/fit/fit.h"
#include "core/quota/quota.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/update/engine.h"

enum {
    EXAMINED_TASKS = 16,  /* of one job */
    EXAMINED_PLACES = 64, /* for one job in one step */
    FIT_LOOKS = 25,       /* what each of these counts in step.sla_looks */
};

/* ---------------- blocked jobs ---------------- */

bool job_is_blocked(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (!j || !s->connected) return false;

    /* A task that starts or stops is progress, and may change what fits. */
    if (j->n_in[API_SCHEDULE_STATUS_ASSIGNED] || j->n_in[API_SCHEDULE_STATUS_STARTING] ||
        j->n_in[API_SCHEDULE_STATUS_KILLING])
        return false;

    const struct replacement *holdup = gate_holdup(s, j->text);
    if (update_is_stuck(s, j) || (holdup && holdup->request.cause != GATE_DRAIN)) return true;

    uint32_t n_pending = j->n_in[API_SCHEDULE_STATUS_PENDING];
    const struct task *t = NULL;
    for (int i = 0; n_pending && i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++) {
        /* The instances of a batch job may queue while others run. */
        if (!t->config->api->is_service && j->n_in[API_SCHEDULE_STATUS_RUNNING]) return false;
        if (!t->is_extra && gate_task_is_blocked(s, t)) return true;
    }
    return false;
}

/* ---------------- what fits ---------------- */

/* The config that the job's active update gives the instance; NULL: the update removes it, or does not concern it. */
static const struct api_task_config *next_config(const struct api_job_update_details *d, int32_t instance)
{
    return update_turned_back(d) ? update_config_before(d, instance) : update_config_after(d, instance);
}

/* The tasks that a question assumes gone. */
struct departures {
    const struct api_job_key *job; /* that asks */
    struct leavers leavers;
};

/* A fit_leaves_fn. It includes the instances that the asking job's own update removes. */
static bool departs(const struct task *t, void *departures)
{
    const struct departures *all = departures;
    if (job_key_eq(task_job(t), all->job)) {
        const struct api_job_update_details *d = store_job_of(t)->active_update;
        if (!d || next_config(d, t->instance_id)) return false;
        return update_config_before(d, t->instance_id) || update_config_after(d, t->instance_id);
    }
    for (uint32_t i = 0; i < all->leavers.n; i++)
        if (job_key_eq(task_job(t), all->leavers.v[i])) return true;
    return false;
}

static enum fit_verdict fit_without(struct sched *s, const struct config *config, int32_t instance,
                                    struct fit_agent agent, struct leavers leavers)
{
    struct departures departures = { config->api->job, leavers };
    struct fit_question q = fit_question_for(s, config, instance);
    q.leaves = departs;
    q.arg = &departures;
    q.has_victims = true;

    /* Ignore the holds of other jobs that wait: they would make the leavers' room seem taken. */
    if (leavers.n) q.force = TAKES_ALL;

    struct aggregate siblings = { 0 };
    struct fit_answer answer;
    if (config_has_limit_constraint(config->api)) (void)fit_count_siblings(s, &q, &siblings);
    enum fit_verdict verdict = fit_on_agent(s, &q, agent, &answer);
    aggregate_release(&siblings);
    s->step.sla_looks += FIT_LOOKS;
    return verdict;
}

static const struct api_job_key *find_blocker_of(struct sched *s, const struct config *config, int32_t instance,
                                                 struct leavers leavers, int *budget)
{
    struct fit_agent home = { 0 };
    bool has_home = fit_home(s, config, instance, &home);
    for (uint32_t k = 0; k < leavers.n; k++) {
        const struct job *j = store_job(s->store, leavers.v[k]);
        const struct task *t = NULL;
        for (int i = 0; j && i < EXAMINED_TASKS && *budget && (t = store_job_previous(j, t)); i++) {
            if (!t->slave_id.p || (has_home && !str_eq(t->slave_id, home.id))) continue;
            (*budget)--;

            struct fit_agent agent = fit_agent_of_task(s, t);
            if (fit_without(s, config, instance, agent, (struct leavers){ 0 }) <= FIT_UNKNOWN) return NULL;
            if (fit_without(s, config, instance, agent, leavers) == FIT_YES) return leavers.v[k];
        }
    }
    return NULL;
}

/* The config for which the task's instance may be waiting for room, as a counted reference; NULL: it is not waiting. */
static struct config *awaited_config(struct sched *s, const struct job *j, const struct task *t)
{
    /* An extra needs room only if the update cannot go on without it. */
    if (t->status == API_SCHEDULE_STATUS_PENDING && (!t->is_extra || gate_holdup(s, j->text)))
        return config_ref(t->config);

    const struct api_task_config *next = j->active_update ? next_config(j->active_update, t->instance_id) : NULL;
    struct config *config = next ? store_intern_config(s->store, next) : NULL;
    if (config != t->config) return config;
    config_unref(config);
    return NULL;
}

const struct api_job_key *job_find_blocker(struct sched *s, const struct api_job_key *key, struct leavers leavers)
{
    const struct job *j = store_job(s->store, key);
    const struct api_job_key *found = NULL;
    int budget = EXAMINED_PLACES;

    /* A job may have many tasks that need nothing, so begin at a random one. */
    struct task_list tasks = store_job_current_tasks(s->store, &j->key, &s->step.scratch);
    uint64_t first = tasks.n > EXAMINED_TASKS ? rng_below(&s->rng, tasks.n) : 0;
    for (uint32_t i = 0; i < tasks.n && i < EXAMINED_TASKS && !found; i++) {
        const struct task *t = tasks.v[(first + i) % tasks.n];
        struct config *config = awaited_config(s, j, t);
        if (config) found = find_blocker_of(s, config, t->instance_id, leavers, &budget);
        config_unref(config);
    }
    return found;
}

bool job_has_room_now(struct sched *s, const struct api_deploy_request *request)
{
    const struct api_job_configuration *job = request->description;
    int32_t surge = surge_option(job->task_config, request->metadata, request->n_metadata).n;
    struct config *config = store_intern_config(s->store, job->task_config);
    struct fit_question q = fit_question_for(s, config, -1);
    struct fit_answer answer = { .verdict = FIT_YES };
    if (surge) (void)fit_search(s, &q, NULL, &answer);

    bool has_room = answer.verdict == FIT_YES && quota_has_room(s, config, (int64_t)job->instance_count + surge);
    config_unref(config);
    return has_room;
}

bool job_has_lingering_task(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (!j || !j->n_extra || j->active_update) return false;
    struct task_list extras = surge_extras(s, j);
    for (uint32_t i = 0; i < extras.n; i++)
        if (task_has_handed_over(extras.v[i])) return true;
    return false;
}
