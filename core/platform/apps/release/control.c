/* abortRelease and revertApplication. */
#include "core/platform/apps/release/release_impl.h"

#include "core/deploy/openings.h"
#include "core/jobs/checks.h"
#include "core/jobs/kept_paths.h"
#include "core/record/images.h"

bool release_has_consent(struct command *c, struct call_plan *plan, struct api_release draft,
                         const struct api_release_request *request)
{
    const struct execution *x = execution_find(c->s, draft.application);
    struct release_outlook o = { &draft, request, x ? x->release : NULL,
                                 application_load(c->s, draft.application)->queued,
                                 release_scope(c->s, &draft, request) };
    release_add_stops(c->s, &draft, request, c->a);
    for (struct api_release_job *j = draft.jobs; draft.reverts_to && j < draft.jobs + draft.n_jobs; j++)
        if (!job_will_change(c->s, j, request)) j->action = API_RELEASE_ACTION_NONE;

    plan_release(c, plan, &o);
    if (plan->is_shown) release_respond_as(c, &draft, API_RELEASE_ORIGIN_NEW);
    return plan_settle(c, plan);
}

static struct str abort_reason(struct command *c)
{
    struct str user = command_author(c);
    if (!user.p) return STR("A user has asked for that.");
    return arena_strf(c->a, "User %.*s has asked for that.", STR_ARG(user));
}

static bool abort_has_consent(struct command *c, const struct api_stored_application *app, int32_t number)
{
    struct call_plan plan = plan_begin(c, c->a);
    const struct api_abort_release_args *args = c->args;
    const struct execution *x = number == app->active ? execution_find(c->s, app->key) : NULL;
    plan_abort(&plan, x ? number : 0, app->queued, !args->number || number == app->queued);

    /* An abort changes nothing in a rollback that has begun. */
    for (uint32_t i = 0; x && !x->release->failure && i < x->release->n_jobs; i++) {
        const struct api_release_job *j = &x->release->jobs[i];
        plan_rollback_of_job(c->s, &plan, j, backward_why_kept(c->s, x, j, job_update_of(c->s, j)));
    }
    return plan_settle(c, &plan);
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

    /* The release that a revert is leaving is known to be bad. */
    if (r->info->reverts_to) {
        REJECT(c, "Release %d is a revert, which cannot be aborted. 'aurora app revert --to NUMBER' replaces it.",
               number);
        return;
    }
    if (!abort_has_consent(c, app, number) || command_is_dry(c, "abort release %d.", number)) return;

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

static void refuse_to_guess(struct command *c, const struct api_stored_application *app, const char *why)
{
    const char *key = job_key_text(app->key, c->a).p, *numbers = "";
    int32_t present = application_present(c->s, app);
    for (uint32_t i = app->n_releases; i-- > 0;) {
        const struct api_stored_release *r = release_find(c->s, app->key, app->releases[i]);
        if (!r || !release_is_deployed(r->info)) continue;
        const char *remark = r->info->number == present ? " (the present one)" : "";
        numbers = arena_textf(c->a, "%s%s%d%s", numbers, *numbers ? ", " : "", r->info->number, remark);
    }

    if (!*numbers || (app->n_releases == 1 && !app->active))
        REJECT(c, "Application %s has no earlier release to revert to.%s", key,
               app->active ? " Abort the one in progress instead." : "");
    else
        REJECT(c, "Nothing was changed, because %s. Run 'aurora app revert --to NUMBER %s' with one of: %s.%s", why,
               key, numbers, app->active ? " 'aurora app abort' rolls a release back." : "");
}

/* The release that a revert may restore under this number. Returns NULL, with an error in the response, if there is
 * none. */
static const struct api_stored_release *choose_target(struct command *c, const struct api_stored_application *app,
                                                      int32_t number)
{
    const struct api_stored_release *target = release_of_call(c, app, number);
    if (!target) return NULL;
    if (release_is_deployed(target->info) && request_find(c->s, app->key, number)) return target;

    REJECT(c, "Release %d has not succeeded, so its migration may not have run. Run its file instead.", number);
    return NULL;
}

/* Appends the jobs that ran beside the target although its file lacked them, and that a later release has stopped. */
static void add_pruned_jobs(struct command *c, const struct api_stored_application *app, int32_t target,
                            struct api_release_request *request)
{
    const struct api_release_request *original = request_find(c->s, app->key, target);
    size_t bytes = tbinary_size(&api_release_request_desc, original);
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key key = application_job(app, i);
        if (request_job(original, &key) || job_is_live(c->s, &key)) continue;
        const struct api_stored_job_version *v =
            store_job_version(c->s->store, &key, version_beside_release(c->s, app, target, &key));
        if (!v || job_is_batch(v->job)) continue;

        bytes += store_job_version_bytes(c->s->store, v);
        if (bytes > (size_t)2 * LIMIT_RELEASE_BYTES) {
            WARN(c, "job %.*s stays stopped, because the revert would be too large", STR_ARG(key.name));
            continue;
        }
        request->jobs[request->n_jobs++] = request_of_version(v, c->a);
    }
}

/* Copies the request of the target release, without options such as --prune, which its author gave for that release
 * only. */
static struct api_release_request revert_request(struct command *c, const struct api_stored_application *app,
                                                 int32_t target)
{
    const struct api_revert_application_args *args = c->args;
    const struct api_release_request *original = request_find(c->s, app->key, target);
    struct api_release_request request = *original;
    request.message = args->message;
    request.prune = request.adopt = request.force = false;
    request.call_id = (struct str){ 0 };
    THRIFT_SET(&request, full_watch, args->full_watch);
    request.jobs = ARENA_EXTEND(c->a, original->jobs, original->n_jobs, app->n_job_names);
    add_pruned_jobs(c, app, target, &request);

    for (struct api_deploy_request *job = request.jobs; job < request.jobs + request.n_jobs; job++) {
        struct api_job_configuration *restored = ARENA_NEW(c->a, struct api_job_configuration);
        warn_of_kept_access(c, job->description->task_config);
        *restored = job_as_reverted(c->s, job->description, c->a);
        job->description = restored;
        job->take_routes = false;
        THRIFT_SET(job, start_empty, true); /* the revert checks its paths before its first change */
        THRIFT_SET(job, even_if_blocked, args->even_if_blocked);
    }
    return request;
}

/* Puts the job's present version into the revert, so that a later revert to this release restores what really ran. */
static void record_present_version(struct command *c, struct api_release_job *j, struct api_release_request *request)
{
    int32_t number = record_load(c->s, j->key, c->a)->release;
    const struct api_stored_job_version *v = store_job_version(c->s->store, j->key, number);
    if (!v) return;

    struct api_resolved_image image = job_present_image(c->s, j->key, c->a);
    j->version = number;
    j->image_id = image.id;
    j->image_digest = image.digest;
    request->jobs[request_job(request, j->key) - request->jobs] = request_of_version(v, c->a);
}

/* Marks the jobs with data that stay, and warns of the others. ret->dataJobs gets those whose program changes. */
static void settle_data_jobs(struct command *c, struct call_plan *plan, struct api_release *r,
                             struct api_release_request *request, struct api_release_result *ret)
{
    const struct api_revert_application_args *args = c->args;
    THRIFT_SET(ret, data_jobs, ARENA_ARRAY(c->a, struct api_job_key, r->n_jobs));
    for (struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (!job_has_data(c->s, j->key) || !job_will_change(c->s, j, request)) continue;

        if (args->keep_data_jobs && job_is_live(c->s, j->key)) {
            j->state = API_RELEASE_JOB_STATE_KEPT;
            j->remark = STR("stays as it is, because of --keep-data-jobs");
            j->finished_ms = c->s->wall_ms;
            record_present_version(c, j, request);
            continue;
        }
        const struct api_task_config *restored = request_job(request, j->key)->description->task_config;
        if (plan_data_job(c, plan, restored, r->reverts_to, job_gets_other_image(c->s, j)))
            ret->data_jobs[ret->n_data_jobs++] = *(struct api_job_key *)thrift_clone(&api_job_key_desc, j->key, c->a);
    }
}

static struct api_stored_release *draft_revert(struct command *c, const struct api_stored_application *app,
                                               const struct api_stored_release *target,
                                               const struct api_release_request *request)
{
    struct api_stored_release *draft = release_draft(c->s, app, request, command_author(c));
    struct api_release *r = draft->info;
    r->reverts_to = target->info->number;
    THRIFT_SET(draft, deploys_whole_role, c->deploys_whole_role);

    for (uint32_t i = 0; i < request->n_jobs; i++) {
        const struct api_job_configuration *job = request->jobs[i].description;
        if (job_is_batch(job)) continue;
        const struct api_release_job *original = release_job(target->info, job->key);
        release_add_job(r, job->key, job->cron_schedule.p ? API_RELEASE_ACTION_SCHEDULE : API_RELEASE_ACTION_UPDATE);
        struct api_release_job *j = &r->jobs[r->n_jobs - 1];
        j->version = original ? original->version : version_beside_release(c->s, app, r->reverts_to, job->key);
        j->image_id = original ? original->image_id : (struct str){ 0 };
        j->image_digest = original ? original->image_digest : (struct str){ 0 };
    }
    return draft;
}

/* The revert that the call only repeats; NULL: there is none. A call with an option replaces that revert. */
static const struct api_release *find_same_revert(struct command *c, const struct api_stored_application *app,
                                                  int32_t target)
{
    const struct api_revert_application_args *args = c->args;
    if (args->even_if_blocked || args->keep_data_jobs) return NULL;

    /* A queued revert is about to end the active release. */
    const struct api_stored_release *r = release_find(c->s, app->key, app->queued);
    if (!r || !r->info->reverts_to) r = release_find(c->s, app->key, app->active);
    return r && r->info->reverts_to == target ? r->info : NULL;
}

void cmd_revert_application(struct command *c)
{
    const struct api_revert_application_args *args = c->args;
    const struct api_stored_application *app = application_of_call(c, args->application);
    if (!app || !audit_message_ok(c, args->message) || !application_is_settled(c, app->key)) return;

    const char *why_none = NULL;
    int32_t wanted = args->number ? args->number : application_revert_target(c->s, app, &why_none);
    if (!wanted) {
        refuse_to_guess(c, app, why_none);
        return;
    }

    const struct api_release *same = find_same_revert(c, app, wanted);
    if (same) {
        release_respond_as(c, same, API_RELEASE_ORIGIN_UNDER_WAY);
        return;
    }

    const struct api_stored_release *target = choose_target(c, app, wanted);
    if (!target) return;

    struct api_release_request request = revert_request(c, app, wanted);
    struct api_stored_release *draft = draft_revert(c, app, target, &request);
    struct api_release_result preview = { 0 };
    struct call_plan plan = plan_begin(c, c->a);
    settle_data_jobs(c, &plan, draft->info, &request, &preview);
    for (const struct api_release_job *j = draft->info->jobs; j < draft->info->jobs + draft->info->n_jobs; j++) {
        const struct api_task_config *restored = request_job(&request, j->key)->description->task_config;
        if (j->state != API_RELEASE_JOB_STATE_KEPT && !kept_paths_admit(c, restored, PATHS_REVERT)) return;
    }
    if (!release_has_consent(c, &plan, *draft->info, &request)) return;
    if (command_is_dry(c, "revert to release %d.", wanted)) {
        THRIFT_SET(c->response->result->release_result, data_jobs, preview.data_jobs);
        c->response->result->release_result->n_data_jobs = preview.n_data_jobs;
        return;
    }

    int32_t number = draft->info->number;
    release_enqueue(c->s, draft, &request);
    struct execution *x = execution_find(c->s, app->key);

    /* It ends the active release as soon as its own checks have passed. */
    const char *reason = x ? execution_end_for_revert(c->s, x) : NULL;
    if (reason)
        (void)operation_fail(c->s, &x->op, "%s", reason);
    else if (x)
        operation_wake(c->s, &x->op);
    execution_begin_next(c->s, app->key);
    release_respond_as(c, release_find(c->s, app->key, number)->info, API_RELEASE_ORIGIN_NEW);
}
