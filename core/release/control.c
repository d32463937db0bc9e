/* abortRelease and revertApplication. */
#include "core/release/release_impl.h"

#include "core/jobs/checks.h"
#include "core/jobs/data_warnings.h"
#include "core/record/record.h"

#include <assert.h>

static struct str abort_reason(struct command *c)
{
    struct str user = command_author(c);
    if (!user.p) return STR("A user has asked for that.");
    return arena_strf(c->a, "User %.*s has asked for that.", STR_ARG(user));
}

void cmd_abort_release(struct command *c)
{
    const struct api_abort_release_args *args = c->args;
    struct api_stored_application *app = application_of_call(c, args->application);
    if (!app || !audit_message_ok(c, args->message)) return;

    int32_t number = args->number ? args->number : app->active;
    const struct api_stored_release *r = release_of_call(c, app, number);
    if (!r) return;
    if (release_has_ended(r->info)) {
        command_note(c, "The release has already ended, so there is nothing to abort.");
        release_respond(c, r->info);
        return;
    }
    if (command_is_dry(c, "abort release %d.", number)) return;

    if (!args->number || number == app->queued) {
        release_drop_queued(c->s, app, 0);
        application_save(c->s, app);
    }

    struct execution *x = execution_find(c->s, app->key);
    if (x && number == app->active) {
        execution_fail(
            x, (struct api_release_failure){ .reason = abort_reason(c), .details = args->message, .is_abort = true });
        release_save(c->s, x->stored);
        operation_wake(c->s, &x->op);
    }
    release_respond(c, release_of_call(c, app, number)->info);
}

/* The release that a revert may restore under this number. Returns NULL, with an error in the response, if there is
 * none. */
static const struct api_stored_release *choose_target(struct command *c, const struct api_stored_application *app,
                                                      int32_t number)
{
    if (!number) {
        command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST, "Application %s has no earlier release to revert to.%s",
                     job_key_text(app->key, c->a).p, app->active ? " Abort the one in progress instead." : "");
        return NULL;
    }

    const struct api_stored_release *target = release_of_call(c, app, number);
    if (!target) return NULL;
    if (target->info->state == API_RELEASE_STATE_SUCCEEDED && request_find(c->s, app->key, number)) return target;

    command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST,
                 "Release %d has not succeeded, so its migration may not have run. Run its file instead.", number);
    return NULL;
}

/* Copies the request of the target release, without options such as --prune, which its author gave for that release
 * only. */
static struct api_release_request revert_request(struct command *c, const struct api_release *target)
{
    const struct api_revert_application_args *args = c->args;
    const struct api_release_request *original = request_find(c->s, target->application, target->number);
    struct api_release_request request = *original;
    request.message = args->message;
    request.prune = request.adopt = request.full_watch = false;
    request.jobs = ARENA_ARRAY(c->a, struct api_deploy_request, request.n_jobs);
    for (uint32_t i = 0; i < request.n_jobs; i++) {
        request.jobs[i] = original->jobs[i];
        request.jobs[i].take_routes = false;
        THRIFT_SET(&request.jobs[i], start_empty, true); /* it returns to the files that it had */
        THRIFT_SET(&request.jobs[i], even_if_blocked, args->even_if_blocked);
    }
    return request;
}

/* Returns the number of the new release. */
static int32_t enqueue_revert(struct command *c, const struct api_stored_application *app,
                              const struct api_stored_release *target)
{
    struct api_release_request request = revert_request(c, target->info);
    struct api_stored_release *draft = release_draft(c->s, app, &request, command_author(c));
    struct api_release *r = draft->info;
    r->reverts_to = target->info->number;
    THRIFT_SET(draft, deploys_whole_role, c->ev->command.options.deploys_whole_role);

    /* Inherit the target's predecessor, so that a second revert goes further back instead of undoing this one. */
    draft->predecessor = target->predecessor;

    for (uint32_t i = 0; i < request.n_jobs; i++) {
        const struct api_job_configuration *job = request.jobs[i].description;
        if (job_is_batch(job)) continue;
        const struct api_release_job *original = release_job(target->info, job->key);
        release_add_job(r, job->key, job->cron_schedule.p ? API_RELEASE_ACTION_SCHEDULE : API_RELEASE_ACTION_UPDATE);
        if (original) r->jobs[r->n_jobs - 1].version = original->version;
    }
    release_enqueue(c->s, draft, &request);
    return r->number;
}

static void warn_of_data(struct command *c, const struct api_release *target)
{
    const struct api_release_request *request = request_find(c->s, target->application, target->number);
    for (uint32_t i = 0; i < request->n_jobs; i++) {
        const struct api_stored_job_version wanted = version_of_request(&request->jobs[i]);
        const struct api_job_key *key = wanted.job->key;
        if (job_is_batch(wanted.job) || !job_has_data(c->s, key)) continue;

        struct api_job_configuration present = record_job(c->s, record_load(c->s, key, c->a));
        if (version_matches(&wanted, &present) || job_keeps_data(c->s, target->application, key)) continue;
        command_warn(c, arena_strf(c->a, "job %.*s has data, which its version in release %d must be able to read",
                                   STR_ARG(key->name), target->number));
        data_warn_of_retention(c, wanted.job->task_config);
    }
}

/* Whether the active release is the requested revert. With evenIfBlocked it never is, so that the request can replace a
 * blocked revert. */
static bool is_same_revert(const struct execution *x, int32_t target, bool even_if_blocked)
{
    return x && target && x->release->reverts_to == target && !x->release->failure && !even_if_blocked;
}

void cmd_revert_application(struct command *c)
{
    const struct api_revert_application_args *args = c->args;
    const struct api_stored_application *app = application_of_call(c, args->application);
    if (!app || !audit_message_ok(c, args->message)) return;

    int32_t wanted = args->number ? args->number : application_revert_target(c->s, app);
    struct execution *x = execution_find(c->s, app->key);
    if (is_same_revert(x, wanted, args->even_if_blocked)) {
        release_respond_as(c, x->release, API_RELEASE_ORIGIN_UNDER_WAY);
        return;
    }

    const struct api_stored_release *target = choose_target(c, app, wanted);
    if (!target) return;
    warn_of_data(c, target->info);
    if (command_is_dry(c, "revert to release %d.", wanted)) return;

    int32_t number = enqueue_revert(c, app, target);
    struct str reason = arena_strf(c->a, "Release %d, a revert, has gone ahead of it.", number);
    if (x) execution_abandon(c->s, x, (struct api_release_failure){ .reason = reason, .is_abort = true });
    execution_begin_next(c->s, app->key);

    x = execution_find(c->s, app->key);
    assert(x && x->release->number == number);
    release_respond_as(c, x->release, API_RELEASE_ORIGIN_NEW);
}
