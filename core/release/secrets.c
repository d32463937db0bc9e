/* A missing secret refuses a release before its first change. */
#include "core/release/release_impl.h"

#include "core/gate/gate.h"
#include "core/store/secret_records.h"
#include "core/thrift/task_routes.h"

/* A sentence on the first secret of a route that is known to be missing; unset: there is none. */
static struct str find_missing_of_routes(struct sched *s, const struct api_task_config *task)
{
    struct arena *a = &s->step.scratch;
    struct route_list routes = task_routes(task, a);
    for (const struct api_route *r = routes.v; r < routes.v + routes.n; r++) {
        struct str missing = route_password_in(r, task->job->environment);
        if (missing.p && store_job_secret(s->store, task->job, missing)) missing = (struct str){ 0 };

        /* The key of a certificate never enters the core, which therefore cannot look for it in -secrets_dir. */
        bool needs_stored = r->certificate == API_ROUTE_CERTIFICATE_SECRET && !s->config.has_secrets_dir;
        if (needs_stored && !store_job_secret(s->store, task->job, r->secret)) missing = r->secret;
        if (!missing.p) continue;

        return arena_strf(a, "Route %s needs the secret %.*s; run 'aurora secret set %.*s/%.*s/%.*s'", route_text(r, a),
                          STR_ARG(missing), STR_ARG(task->job->role), STR_ARG(task->job->environment),
                          STR_ARG(missing));
    }
    return (struct str){ 0 };
}

bool secrets_check(struct sched *s, struct execution *x)
{
    const struct api_release *r = x->release;
    for (; x->secrets.n_checked < r->n_jobs; x->secrets.n_checked++) {
        const struct api_release_job *j = &r->jobs[x->secrets.n_checked];
        const struct api_deploy_request *wanted = request_job(execution_request(s, x), j->key);
        if (!wanted || wanted->even_if_blocked || j->state != API_RELEASE_JOB_STATE_WAITING) continue;
        if (!execution_has_capacity(s, x)) return false;

        /* A secret that an unchanged service has lost is a problem of its own, and must not block a fix. */
        if (job_is_unchanged(s, wanted) && j->action != API_RELEASE_ACTION_UPDATE) continue;

        struct str missing = find_missing_of_routes(s, wanted->description->task_config);
        struct config *config = missing.p ? NULL : store_intern_config(s->store, wanted->description->task_config);
        enum gate_verdict v = config ? gate_check_secrets(s, config, &x->secrets.ticket, &missing) : GATE_ALLOWS;
        config_unref(config);
        if (v == GATE_WAITS_FOR_ANSWER) {
            operation_tick_within(&x->op, GATE_ANSWER_MS);
            return operation_wait(&x->op, "Its secrets are being read.");
        }
        if (!missing.p) continue;

        struct str reason = arena_strf(&s->step.scratch, "%.*s. No job was changed.", STR_ARG(missing));
        execution_abandon(s, x, (struct api_release_failure){ .job = j->key, .reason = reason });
        return false;
    }
    return true;
}
