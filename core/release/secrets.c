/* A missing secret refuses a release before its first change. */
#include "core/release/release_impl.h"

#include "core/gate/gate.h"
#include "core/routes/routes.h"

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

        struct str missing = routes_missing_secret(s, wanted->description->task_config, &s->step.scratch);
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
