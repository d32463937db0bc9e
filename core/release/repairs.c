/* Which services are down before a release, and whether the release repairs them. A repair waits for less than other
 * releases do, and a service that was down before is no reason for a rollback. */
#include "core/release/release_impl.h"

#include "core/record/record.h"
#include "core/status/status.h"
#include "core/tasks/availability.h"

/* The job, if it is a service that should run; otherwise NULL. */
static const struct job *find_service(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (!j || !j->record || j->n_tasks == j->n_terminal) return NULL;
    return j->record->kind == API_JOB_KIND_SERVICE && j->record->goal == API_JOB_GOAL_RUNNING ? j : NULL;
}

/* Whether the request gives the service new tasks. */
static bool replaces_tasks(struct sched *s, const struct api_release_request *request, const struct api_job_key *key)
{
    const struct api_deploy_request *wanted = request_job(request, key);
    if (!wanted) return false;
    return (request->force && job_is_restarted_by_force(s, wanted->description)) || !job_is_unchanged(s, wanted);
}

bool release_note_services(struct sched *s, struct api_release *r, const struct api_release_request *request)
{
    bool has_changed = false;
    for (struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        const struct job *job = find_service(s, j->key);
        bool is_down = job_was_down_lately(s, j->key), is_failing = job && job->record->state == API_JOB_STATE_FAILING;
        has_changed |= is_down != j->was_down || is_failing != j->was_failing;
        j->was_down = j->has_was_down = is_down;
        j->was_failing = j->has_was_failing = is_failing;

        /* Correct the predicted action where the lock depends on it. An earlier release may have outdated it. */
        bool may_be_replaced = j->action == API_RELEASE_ACTION_NONE || j->action == API_RELEASE_ACTION_UPDATE;
        if (!job || j->state != API_RELEASE_JOB_STATE_WAITING || !may_be_replaced) continue;
        if (is_down || job_has_data(s, j->key))
            j->action = replaces_tasks(s, request, j->key) || job_gets_other_image(s, j) ? API_RELEASE_ACTION_UPDATE
                                                                                         : API_RELEASE_ACTION_NONE;
    }
    return has_changed;
}

bool job_is_repaired(const struct api_release_job *j)
{
    return j->was_down && j->action == API_RELEASE_ACTION_UPDATE;
}

bool release_is_repair(const struct api_release *r)
{
    if (r->reverts_to || r->state == API_RELEASE_STATE_ROLLING_BACK) return true;
    for (uint32_t i = 0; i < r->n_jobs; i++)
        if (job_is_repaired(&r->jobs[i])) return true;
    return false;
}

bool rollback_would_change(struct sched *s, const struct api_release *r, const struct api_release_job *j)
{
    if (r->reverts_to || j->state != API_RELEASE_JOB_STATE_DONE || j->action == API_RELEASE_ACTION_NONE) return false;
    return !job_is_database(s, j->key) && !j->was_down;
}

const struct api_release_job *execution_find_delayed_repair(struct sched *s, const struct execution *x,
                                                            const struct api_release *queued)
{
    const struct api_release *r = x->release;
    const struct api_release_job *batch = NULL, *end = r->jobs + r->n_jobs;
    for (const struct api_release_job *j = r->jobs; j < end; j++) {
        if (!release_job_is_changing(j)) continue;
        if (j->action != API_RELEASE_ACTION_RUN) return NULL;
        batch = j;
    }

    const struct api_release_request *request = request_find(s, r->application, queued->number);
    for (const struct api_release_job *j = r->jobs; j < (batch ? batch : end); j++) {
        /* A running batch job is never stopped for a repair, and the services after it wait for it in any release. */
        if (batch && rollback_would_change(s, r, j)) continue;

        bool is_yet_to_change = j->state == API_RELEASE_JOB_STATE_WAITING && j->action != API_RELEASE_ACTION_NONE;
        if (is_yet_to_change || !job_was_down_lately(s, j->key)) continue;
        const struct task *t = store_job_previous(store_job(s->store, j->key), NULL);
        if (lock_instance_is_down(s, t) && replaces_tasks(s, request, j->key)) return j;
    }
    return NULL;
}
