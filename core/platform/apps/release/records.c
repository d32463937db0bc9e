/* The stored applications, their releases and their members. */
#include "core/platform/apps/release/release_impl.h"

#include "core/status/problems.h"

#include <assert.h>

static struct str key_text(struct sched *s, const struct api_job_key *key)
{
    return job_key_text(key, &s->step.scratch);
}

static struct str release_key(struct sched *s, const struct api_job_key *application, int32_t number)
{
    return arena_strf(&s->step.scratch, "%s/%d", key_text(s, application).p, number);
}

/* ---------------- reading ---------------- */

const struct api_stored_application *application_of_record(const struct api_feature_record *r)
{
    const struct api_stored_application *app = r ? r->application : NULL;
    return app && job_key_valid(app->key) ? app : NULL;
}

const struct api_stored_application *application_find(struct sched *s, const struct api_job_key *key)
{
    return application_of_record(store_record(s->store, API_RECORD_KIND_APPLICATION, key_text(s, key)));
}

static bool is_complete(const struct api_job_key *key)
{
    return key && key->role.n && key->environment.n && key->name.n;
}

const struct api_stored_release *release_find(struct sched *s, const struct api_job_key *application, int32_t number)
{
    const struct api_feature_record *r =
        store_record(s->store, API_RECORD_KIND_RELEASE, release_key(s, application, number));
    const struct api_release *info = r && r->release ? r->release->info : NULL;
    if (!info || !is_complete(info->application) || !job_key_eq(info->application, application)) return NULL;
    if (info->number != number || (info->failure && !is_complete(info->failure->job))) return NULL;

    for (uint32_t i = 0; i < info->n_jobs; i++)
        if (!is_complete(info->jobs[i].key) || (unsigned)info->jobs[i].state >= RELEASE_JOB_STATES) return NULL;
    return r->release;
}

const struct api_release_request *request_find(struct sched *s, const struct api_job_key *application, int32_t number)
{
    const struct api_feature_record *r =
        store_record(s->store, API_RECORD_KIND_RELEASE_REQUEST, release_key(s, application, number));
    const struct api_release_request *request = r ? r->release_request : NULL;
    for (uint32_t i = 0; request && i < request->n_jobs; i++) {
        const struct api_job_configuration *job = request->jobs[i].description;
        if (!job || !is_complete(job->key) || !job->task_config) return NULL;
    }
    return request;
}

const struct api_application_member *member_find(struct sched *s, const struct api_job_key *job)
{
    return job_membership(s, key_text(s, job));
}

const struct api_deploy_request *request_job(const struct api_release_request *request, const struct api_job_key *job)
{
    for (uint32_t i = 0; request && i < request->n_jobs; i++)
        if (str_eq(request->jobs[i].description->key->name, job->name)) return &request->jobs[i];
    return NULL;
}

const struct api_release_job *release_job(const struct api_release *r, const struct api_job_key *job)
{
    for (uint32_t i = 0; i < r->n_jobs; i++)
        if (str_eq(r->jobs[i].key->name, job->name)) return &r->jobs[i];
    return NULL;
}

/* ---------------- applications ---------------- */

struct api_stored_application *application_load(struct sched *s, const struct api_job_key *key)
{
    const struct api_stored_application *stored = application_find(s, key);
    struct api_stored_application blank = { .key = (struct api_job_key *)key };
    return thrift_clone(&api_stored_application_desc, stored ? stored : &blank, &s->step.scratch);
}

struct api_stored_application *application_of_call(struct command *c, const struct api_job_key *key)
{
    if (!job_key_valid(key)) {
        REJECT(c, "application must be a key: role/environment/name.");
        return NULL;
    }
    if (!command_ready(c)) return NULL;
    if (application_find(c->s, key)) return application_load(c->s, key);

    const struct api_application_member *member = member_find(c->s, key);
    const char *advice = "See 'aurora app list'.";
    if (member)
        advice = arena_textf(c->a, "That is a job; its application is %s.", key_text(c->s, member->application).p);
    else if (store_job(c->s->store, key))
        advice = "That is a job without an application; see 'aurora job status'.";
    REJECT(c, "Application %s does not exist. %s", key_text(c->s, key).p, advice);
    return NULL;
}

void application_report(struct sched *s, const struct api_stored_application *app)
{
    const struct api_stored_release *failed = release_find(s, app->key, app->failed);
    if (failed)
        problem_set(s, PROBLEM_RELEASE_FAILED, key_text(s, app->key), failed->info->finished_ms,
                    release_summary(failed->info, &s->step.scratch));
    else
        problem_end(s, PROBLEM_RELEASE_FAILED, key_text(s, app->key));

    struct str why = app->destruction_error;
    if (why.p) why = arena_strf(&s->step.scratch, "The destruction has failed: %.*s. Run it again.", STR_ARG(why));
    problem_set(s, PROBLEM_DESTRUCTION_FAILED, key_text(s, app->key), app->destruction_failed_ms, why);
}

void application_save(struct sched *s, struct api_stored_application *app)
{
    app->has_releases = app->has_current = app->has_active = app->has_queued = true;
    app->has_failed = app->has_is_mixed = app->has_job_names = true;
    step_save_record(&s->step, &(struct api_feature_record){ .kind = API_RECORD_KIND_APPLICATION,
                                                             .key = key_text(s, app->key),
                                                             .application = app });
    application_report(s, app);
}

static void remove_release(struct sched *s, const struct api_job_key *application, int32_t number)
{
    step_remove_record(&s->step, API_RECORD_KIND_RELEASE, release_key(s, application, number));
    step_remove_record(&s->step, API_RECORD_KIND_RELEASE_REQUEST, release_key(s, application, number));
}

void application_remove(struct sched *s, const struct api_job_key *key)
{
    const struct api_stored_application *app = application_load(s, key);
    assert(!app->active && !app->n_job_names);
    for (uint32_t i = 0; i < app->n_releases; i++) remove_release(s, app->key, app->releases[i]);
    step_remove_record(&s->step, API_RECORD_KIND_APPLICATION, key_text(s, app->key));
    problem_end(s, PROBLEM_RELEASE_FAILED, key_text(s, app->key));
    problem_end(s, PROBLEM_DESTRUCTION_FAILED, key_text(s, app->key));
}

struct operation *application_destroyer(const struct sched *s, const struct api_job_key *key)
{
    for (struct operation *op = s->operations->active; op; op = op->next)
        if (op->record.destroyed && job_key_eq(op->record.destroyed, key)) return op;
    return NULL;
}

bool application_is_settled(struct command *c, const struct api_job_key *key)
{
    if (!application_destroyer(c->s, key)) return true;
    return command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "Application %s is being destroyed.",
                        key_text(c->s, key).p);
}

bool environment_is_settled(struct command *c, struct str role, struct str environment)
{
    for (const struct operation *op = c->s->operations->active; op; op = op->next) {
        const struct api_job_key *key = op->record.destroyed;
        if (key && str_eq(key->role, role) && str_eq(key->environment, environment))
            return application_is_settled(c, key);
    }
    return true;
}

int32_t application_newest(const struct api_stored_application *app)
{
    return app->n_releases ? app->releases[app->n_releases - 1] : 0;
}

int32_t application_present(struct sched *s, const struct api_stored_application *app)
{
    for (uint32_t i = app->n_releases; i-- > 0 && app->releases[i] > app->current;) {
        const struct api_stored_release *r = release_find(s, app->key, app->releases[i]);
        if (r && release_is_deployed(r->info)) return r->info->number;
    }
    return app->current;
}

int32_t application_revert_target(struct sched *s, const struct api_stored_application *app, const char **ret_why)
{
    const struct api_stored_release *newest = release_find(s, app->key, application_newest(app));
    if (app->active || app->queued)
        *ret_why = "a release is in progress";
    else if (!newest || newest->info->state != API_RELEASE_STATE_SUCCEEDED)
        *ret_why = "the newest release has not succeeded";
    else if (newest->info->reverts_to)
        *ret_why = "the newest release is a revert";
    else if (newest->equals_predecessor)
        *ret_why = "the newest release has the configs and the images of the one before it";
    else if (!release_find(s, app->key, newest->predecessor))
        *ret_why = "no single release ran before the newest";
    else
        return newest->predecessor;
    return 0;
}

struct api_job_key application_job(const struct api_stored_application *app, uint32_t i)
{
    assert(i < app->n_job_names);
    return (struct api_job_key){ app->key->role, app->key->environment, app->job_names[i] };
}

/* ---------------- releases ---------------- */

int32_t version_beside_release(struct sched *s, const struct api_stored_application *app, int32_t number,
                               const struct api_job_key *job)
{
    /* The first later release that came to the job has recorded what was running. */
    for (uint32_t i = 0; i < app->n_releases; i++) {
        const struct api_stored_release *r =
            app->releases[i] > number ? release_find(s, app->key, app->releases[i]) : NULL;
        const struct api_release_job *j = r ? release_job(r->info, job) : NULL;
        if (j && j->started_ms) return j->previous_instances ? j->previous_version : 0;
    }
    return 0;
}

struct api_stored_release *release_draft(struct sched *s, const struct api_stored_application *app,
                                         const struct api_release_request *request, struct str user)
{
    struct arena *a = &s->step.scratch;
    struct api_stored_release *draft = ARENA_NEW(a, struct api_stored_release);
    struct api_release *r = draft->info = ARENA_NEW(a, struct api_release);
    thrift_normalize(&api_stored_release_desc, draft, a); /* sets the presence flags */

    r->application = app->key;
    r->number = application_newest(app) % INT32_MAX + 1;
    THRIFT_SET(r, state, API_RELEASE_STATE_QUEUED);
    r->user = user;
    r->message = request->message;
    r->n_values = request->n_values;
    r->values_keys = request->values_keys;
    r->values = request->values;
    r->created_ms = s->wall_ms;
    r->replaces = app->current;
    r->jobs = ARENA_ARRAY(a, struct api_release_job, request->n_jobs);
    return draft;
}

void release_add_job(struct api_release *draft, const struct api_job_key *key, enum api_release_action action)
{
    struct api_release_job *j = &draft->jobs[draft->n_jobs++];
    *j = (struct api_release_job){ .key = (struct api_job_key *)key };
    THRIFT_SET(j, action, action);
    THRIFT_SET(j, state, API_RELEASE_JOB_STATE_WAITING);
    j->has_version = j->has_previous_version = j->has_previous_instances = j->has_newest_version = true;
    j->has_started_ms = j->has_finished_ms = true;
}

void release_save(struct sched *s, struct api_stored_release *r)
{
    struct str key = release_key(s, r->info->application, r->info->number);
    step_save_record(&s->step,
                     &(struct api_feature_record){ .kind = API_RECORD_KIND_RELEASE, .key = key, .release = r });
}

void release_drop_queued(struct sched *s, struct api_stored_application *app, int32_t replaced_by)
{
    const struct api_stored_release *stored = release_find(s, app->key, app->queued);
    app->queued = 0;
    if (!stored) return;

    struct api_stored_release *r = thrift_clone(&api_stored_release_desc, stored, &s->step.scratch);
    r->info->state = replaced_by ? API_RELEASE_STATE_REPLACED : API_RELEASE_STATE_ABORTED;
    r->info->replaced_by = replaced_by;
    r->info->finished_ms = s->wall_ms;
    release_save(s, r);
}

/* Whether the history must keep the release, so that a series of failures displaces neither the current release nor the
 * one that a revert would restore. */
static bool must_stay(struct sched *s, const struct api_stored_application *app, int32_t number)
{
    if (number == app->current || number == app->active || number == app->failed) return true;
    const struct api_stored_release *current = release_find(s, app->key, app->current);
    return current && number == current->predecessor;
}

static void append_to_history(struct sched *s, struct api_stored_application *app, int32_t number)
{
    int32_t *kept = ARENA_ARRAY(&s->step.scratch, int32_t, app->n_releases + 1);
    uint32_t n = 0;
    bool is_full = app->n_releases >= LIMIT_RELEASES;
    for (uint32_t i = 0; i < app->n_releases; i++) {
        if (is_full && !must_stay(s, app, app->releases[i])) {
            remove_release(s, app->key, app->releases[i]);
            is_full = false;
        } else {
            kept[n++] = app->releases[i];
        }
    }
    kept[n++] = number;
    app->releases = kept;
    app->n_releases = n;
}

void release_enqueue(struct sched *s, struct api_stored_release *draft, const struct api_release_request *request)
{
    struct api_stored_application *app = application_load(s, draft->info->application);
    int32_t number = draft->info->number;

    /* Store the new records before trimming the history: those of a revert point into its target, which may be removed
     * below. */
    release_save(s, draft);
    step_save_record(&s->step,
                     &(struct api_feature_record){ .kind = API_RECORD_KIND_RELEASE_REQUEST,
                                                   .key = release_key(s, app->key, number),
                                                   .release_request = (struct api_release_request *)request });

    release_drop_queued(s, app, number);
    append_to_history(s, app, number);
    app->queued = number;
    app->destruction_error = (struct str){ 0 };
    application_save(s, app);
}

/* ---------------- members ---------------- */

const struct api_job_key *member_of_other(struct sched *s, const struct api_job_key *application,
                                          const struct api_job_key *job)
{
    const struct api_application_member *member = member_find(s, job);
    return member && !job_key_eq(member->application, application) ? member->application : NULL;
}

void member_leave(struct sched *s, const struct api_job_key *job)
{
    const struct api_application_member *member = member_find(s, job);
    if (!member) return;

    struct api_stored_application *app = application_load(s, member->application);
    uint32_t n = 0;
    for (uint32_t i = 0; i < app->n_job_names; i++)
        if (!str_eq(app->job_names[i], job->name)) app->job_names[n++] = app->job_names[i];
    app->n_job_names = n;

    step_remove_record(&s->step, API_RECORD_KIND_APPLICATION_MEMBER, key_text(s, job));
    application_save(s, app);
    if (!n && !app->active && !app->destruction) application_remove(s, app->key);
}

static void member_save(struct sched *s, const struct api_job_key *job, struct api_application_member *member)
{
    step_save_record(&s->step, &(struct api_feature_record){ .kind = API_RECORD_KIND_APPLICATION_MEMBER,
                                                             .key = key_text(s, job),
                                                             .member = member });
}

void members_note_file(struct sched *s, const struct api_stored_application *app,
                       const struct api_release_request *file)
{
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key job = application_job(app, i);
        const struct api_application_member *stored = member_find(s, &job);
        int32_t left_after = request_job(file, &job) ? 0 : application_newest(app);
        if (!stored || stored->left_after == left_after) continue;

        struct api_application_member *member = thrift_clone(&api_application_member_desc, stored, &s->step.scratch);
        THRIFT_SET(member, left_after, left_after);
        member_save(s, &job, member);
    }
}

void member_join(struct sched *s, const struct api_job_key *application, const struct api_job_key *job,
                 int32_t started_by)
{
    if (member_of_other(s, application, job)) member_leave(s, job);
    bool is_member = member_find(s, job) != NULL;
    if (is_member && !started_by) return;

    struct api_application_member member = { .application = (struct api_job_key *)application };
    THRIFT_SET(&member, started_by, started_by);
    member_save(s, job, &member);
    if (is_member) return;

    struct api_stored_application *app = application_load(s, application);
    app->job_names = ARENA_EXTEND(&s->step.scratch, app->job_names, app->n_job_names, 1);
    app->job_names[app->n_job_names++] = job->name;
    application_save(s, app);
}
