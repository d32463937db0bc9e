/* What routes and their passwords do in each phase of a command that deploys or retires a job. */
#include "core/deploy/deployment.h"
#include "core/platform/network/routes/passwords.h"
#include "core/record/facts.h"

static void warn_of_kept_password(struct command *c, const struct api_task_config *earlier)
{
    const struct routed_job *job = routes_of_job(c->s, earlier->job);
    if (!job) return;

    struct route_list served = routes_as_served(c->s, job, c->a), routes = task_routes(earlier, c->a);
    for (const struct api_route *r = served.v; r < served.v + served.n; r++) {
        const struct api_route *own = route_find(job->routes, r->host, r->path);
        const struct api_route *same = route_serving(routes, r->host, r->path);
        if (!own || !route_password_in(own, job->key->environment).p) continue;
        if (same && str_eq(route_password_in(same, job->key->environment), r->password_secret)) continue;
        if (!same && !routes.n) continue;

        WARN(c, "the revert keeps the password of %s, in job %.*s; only a file changes it", route_text(r, c->a),
             STR_ARG(job->key->name));
        return;
    }
}

static bool secrets_exist(struct command *c, const struct api_task_config *task)
{
    struct str missing = routes_missing_secret(c->s, task, c->a);
    return !missing.p || REJECT(c, "%s.", missing.p);
}

bool routes_on_deployment(struct command *c, enum deploy_phase phase, const struct deployed_job *job)
{
    switch (phase) {
    case DEPLOY_CHECK_UPDATE:
        break;
    case DEPLOY_WARN:
        routes_warn(c, job->task, job->claim);
        break;
    case DEPLOY_WARN_OF_REVERT:
        warn_of_kept_password(c, job->task);
        break;
    case DEPLOY_ADMIT:
        return routes_admit(c, job->task, job->claim);
    case DEPLOY_ADMIT_FILE:
        return passwords_admit_job(c, job->task);
    case DEPLOY_ADMIT_SECRETS:
        return secrets_exist(c, job->task);
    case DEPLOY_BEGIN_FILE:
        passwords_begin_job(c, job->task, job->update);
        break;
    case DEPLOY_BEGIN_REVERT:
        if (!c->is_dry && c->response->response_code == API_RESPONSE_CODE_OK) passwords_keep(c->s, job->task);
        break;
    case DEPLOY_BEGIN:
        if (job->claim == ROUTES_TAKE) routes_take(c, job->task);
        break;
    }
    return true;
}

void job_retire(struct command *c, const struct api_job_key *key, struct str message)
{
    job_stop(c, key, message);
    if (c->response->response_code != API_RESPONSE_CODE_OK) return;
    routes_pass_on(c->s, job_config(c->s, key));
}
