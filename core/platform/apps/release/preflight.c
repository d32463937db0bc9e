/* The checks before a release's first change: nothing is changed before all secrets and images are there. */
#include "core/platform/apps/release/release_impl.h"

#include "core/platform/network/routes/routes.h"
#include "core/replace/replace.h"

#include <assert.h>

struct preflight *preflight_new(struct sched *s, struct execution *host, struct api_release *r)
{
    struct preflight *f = ARENA_NEW(&host->op.arena, struct preflight);
    *f = (struct preflight){ .host = host, .release = r, .since_ms = host->op.began_ms };

    /* A revert has exact images, so a pull counts from when it was asked for. A release looks at tags in its turn. */
    if (r->reverts_to && r->created_ms <= s->wall_ms) f->since_ms = s->mono_ms - (s->wall_ms - r->created_ms) - 1;
    return f;
}

const struct api_release_request *preflight_request(struct sched *s, const struct preflight *f)
{
    const struct api_release_request *request = request_find(s, f->release->application, f->release->number);
    assert(request);
    return request;
}

enum step_result preflight_refuse(struct sched *s, struct preflight *f, const struct api_release_job *j,
                                  const char *reason, struct str details)
{
    struct str text = arena_strf(&s->step.scratch, "%s No job was changed.", reason);
    f->failure = (struct api_release_failure){ .job = j->key, .reason = text, .details = details };
    return STEP_ENDED;
}

static enum step_result check_secrets(struct sched *s, struct preflight *f, const struct api_release_job *j)
{
    const struct api_deploy_request *wanted = request_job(preflight_request(s, f), j->key);
    if (!wanted || wanted->even_if_blocked || j->state != API_RELEASE_JOB_STATE_WAITING) return STEP_DONE;
    if (!execution_has_capacity(s, f->host)) return STEP_WAITING;

    /* A secret that an unchanged service has lost is a problem of its own, and must not block a fix. */
    if (job_is_unchanged(s, wanted) && j->action != API_RELEASE_ACTION_UPDATE) return STEP_DONE;

    struct str missing = routes_missing_secret(s, wanted->description->task_config, &s->step.scratch);
    struct config *config = missing.p ? NULL : store_intern_config(s->store, wanted->description->task_config);
    enum gate_verdict v = config ? gate_check_secrets(s, config, &f->ticket, &missing) : GATE_ALLOWS;
    config_unref(config);
    if (v == GATE_WAITS_FOR_ANSWER) {
        operation_tick_within(&f->host->op, GATE_ANSWER_MS);
        (void)operation_wait(&f->host->op, "Its secrets are being read.");
        return STEP_WAITING;
    }
    if (!missing.p) return STEP_DONE;
    return preflight_refuse(s, f, j, arena_textf(&s->step.scratch, "%.*s.", STR_ARG(missing)), (struct str){ 0 });
}

enum step_result preflight_run(struct sched *s, struct preflight *f)
{
    struct api_release *r = f->release;
    for (; f->n_with_secrets < r->n_jobs; f->n_with_secrets++) {
        enum step_result result = check_secrets(s, f, &r->jobs[f->n_with_secrets]);
        if (result != STEP_DONE) return result;
    }
    for (; f->n_with_images < r->n_jobs; f->n_with_images++) {
        enum step_result result = images_check(s, f, &r->jobs[f->n_with_images]);
        if (result != STEP_DONE) return result;
    }
    return STEP_DONE;
}

/* ---------------- a revert behind an active release ---------------- */

static void fail_queued(struct sched *s, const struct api_release *revert, struct api_release_failure failure)
{
    struct api_stored_application *app = application_load(s, revert->application);
    struct api_stored_release *failed =
        thrift_clone(&api_stored_release_desc, release_find(s, app->key, revert->number), &s->step.scratch);
    assert(app->queued == revert->number);
    release_note_failure(failed->info, failure, &s->step.scratch);
    failed->info->state = API_RELEASE_STATE_FAILED;
    failed->info->finished_ms = s->wall_ms;
    release_save(s, failed);

    app->failed = app->queued;
    app->queued = 0;
    application_save(s, app);
    release_log_state(s, failed->info);
}

enum step_result preflight_of_revert(struct sched *s, struct execution *x, const struct api_release *revert)
{
    assert(revert->reverts_to && revert->state == API_RELEASE_STATE_QUEUED);
    if (!x->revert || x->revert->release->number != revert->number)
        x->revert = preflight_new(s, x, thrift_clone(&api_release_desc, revert, &x->op.arena));

    enum step_result result = preflight_run(s, x->revert);
    if (result == STEP_ENDED) fail_queued(s, x->revert->release, x->revert->failure);
    return result;
}
