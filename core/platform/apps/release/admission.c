/* planRelease and startRelease. Both check one job in each step, and change nothing before the last. */
#include "core/platform/apps/release/release_impl.h"

#include "core/base/hash.h"
#include "core/deploy/harms.h"
#include "core/platform/apps/release/passwords.h"
#include "core/jobs/checks.h"
#include "core/jobs/kept_paths.h"
#include "core/jobspec/jobspec.h"
#include "core/operation/migrations.h"
#include "core/record/undone_runs.h"
#include "core/platform/network/routes/routes.h"
#include "core/sched/read.h"
#include "core/status/problems.h"
#include "core/status/status.h"
#include "core/thrift/job_options.h"
#include "core/thrift/release_marks.h"

struct admission {
    struct batched_read read;            /* first member; its arena has the rest */
    struct api_release_request *request; /* each job is replaced by its validated form */
    struct str user;
    int64_t digest;
    struct call_plan plan;
    bool lists_jobs, deploys_whole_role;
    int32_t compared;         /* the application's release when the call began */
    struct api_release found; /* the jobs that have been checked */
    bool is_failing[LIMIT_RELEASE_JOBS];
    bool has_changes;
    struct usage quota_taken;
    struct route_list routes[LIMIT_RELEASE_JOBS];
    struct str rejections[LIMIT_RELEASE_JOBS], warnings[LIMIT_RELEASE_JOBS];
    uint32_t n_rejections, n_warnings;
    struct force_notes force;
};

/* ---------------- the form of the request ---------------- */

static bool job_form_ok(struct command *c, const struct api_release_request *request, uint32_t i)
{
    const struct api_deploy_request *job = &request->jobs[i];
    if (job->file.p || job->message.p || job->source)
        return REJECT(c, "jobs[%u] must not have a file, a message or a source.", i);
    if (!job->description || !job->description->task_config || !job_key_valid(job->description->key))
        return REJECT(c, "jobs[%u] needs a description with a job key and a taskConfig.", i);

    const struct api_job_key *key = job->description->key, *app = request->application;
    if (!job_keys_share_environment(key, app))
        return REJECT(c, "Job %s must have the role and the environment of its application, %s.",
                      job_key_text(key, c->a).p, job_key_text(app, c->a).p);
    if (request_job(request, key) != job) return REJECT(c, "The release has job %s twice.", job_key_text(key, c->a).p);
    return true;
}

static bool form_ok(struct command *c, const struct api_release_request *request)
{
    if (!request || !job_key_valid(request->application))
        return REJECT(c, "The request needs a job file with \"application\": role/environment/name.");
    if (!request->n_jobs || request->n_jobs > LIMIT_RELEASE_JOBS)
        return REJECT(c, "A release must have 1 to %d jobs (got %u).", LIMIT_RELEASE_JOBS, request->n_jobs);
    for (uint32_t i = 0; i < request->n_jobs; i++)
        if (!job_form_ok(c, request, i)) return false;

    size_t bytes = 0;
    for (uint32_t i = 0; i < request->n_values; i++) bytes += request->values_keys[i].n + request->values[i].n;
    if (bytes > LIMIT_RELEASE_VALUES_BYTES)
        return REJECT(c, "The values of a release must have at most %u bytes (got %zu).", LIMIT_RELEASE_VALUES_BYTES,
                      bytes);

    bytes = tbinary_size(&api_release_request_desc, request);
    if (!bytes) return REJECT(c, "The request contains a union without a value.");
    if (bytes > LIMIT_RELEASE_BYTES)
        return REJECT(c, "The jobs of a release must have at most %u bytes together (got %zu).", LIMIT_RELEASE_BYTES,
                      bytes);
    return audit_message_ok(c, request->message);
}

/* A hash by which a repeated request is recognized. It omits the message, in which a pipeline may number its
 * attempts. */
static int64_t digest_of(const struct api_release_request *request)
{
    struct api_release_request essence = *request;
    essence.message = (struct str){ 0 };

    struct buf bytes = { 0 };
    (void)tbinary_write(&bytes, &api_release_request_desc, &essence);
    uint64_t digest = hash_bytes(bytes.data, bytes.len, 0);
    buf_release(&bytes);
    return (int64_t)digest;
}

/* ---------------- one job ---------------- */

/* Whether the batch job follows the last service of the file. Any other batch job is a migration. */
static bool is_smoke_test(const struct api_release_request *request, uint32_t at)
{
    for (uint32_t i = request->n_jobs; i-- > 0;)
        if (request->jobs[i].description->task_config->is_service) return i < at;
    return false;
}

/* Makes a batch job `one_off`, so that no leader repeats it. A smoke test with retries keeps them, and a migration with
 * retries is rejected. */
static bool limit_to_one_run(struct command *c, struct admission *m, uint32_t at)
{
    struct api_task_config *task = m->request->jobs[at].description->task_config;
    if (task->max_task_failures > 1 || task->max_task_failures == -1)
        return is_smoke_test(m->request, at) ||
               REJECT(c, "A migration runs at most once for each release, so it cannot have \"retries\".");

    task_set_option(task, OPTION_ONE_OFF, STR("1"), &m->read.arena);
    return true;
}

/* Checks the job's routes against those of the earlier jobs in the file. routes_admit() knows only the jobs that exist
 * already. */
static bool routes_fit_file(struct command *c, struct admission *m, uint32_t at)
{
    const struct api_deploy_request *job = &m->request->jobs[at];
    struct route_list own = m->routes[at] = task_routes(job->description->task_config, &m->read.arena);
    for (const struct api_route *r = own.v; r < own.v + own.n; r++) {
        if (job->take_routes && route_rival(c->s, r, job->description->key)) m->has_changes = true;

        for (uint32_t i = 0; i < at; i++) {
            const char *error = route_conflict(r, m->routes[i]);
            if (error)
                return REJECT(c, "Route %s conflicts with job %.*s: %s", route_text(r, c->a),
                              STR_ARG(m->found.jobs[i].key->name), error);
        }
    }
    return true;
}

static bool fits_release(struct command *c, struct admission *m, uint32_t at)
{
    const struct api_deploy_request *job = &m->request->jobs[at];
    const struct api_job_key *owner = member_of_other(c->s, m->request->application, job->description->key);
    if (owner && !m->request->adopt)
        return REJECT(c, "It belongs to the application %s; --adopt takes it over.", job_key_text(owner, c->a).p);
    if (job->settings && job->settings->n_update_only_these_instances)
        return REJECT(c, "A release updates all instances, so it cannot have updateOnlyTheseInstances.");
    if (!routes_fit_file(c, m, at)) return false;
    return !job_is_batch(job->description) || limit_to_one_run(c, m, at);
}

static void add_warning(struct admission *m, struct str job, const char *text)
{
    if (m->n_warnings < LIMIT_RELEASE_JOBS)
        m->warnings[m->n_warnings++] = arena_strf(&m->read.arena, "%s: %s", job.p, text);
}

static bool last_outcome_is_unknown(struct sched *s, const struct api_job_key *job)
{
    const struct api_stored_run *run = run_last_effective(record_load(s, job, &s->step.scratch));
    return run && run->outcome == API_JOB_REASON_RUN_UNKNOWN;
}

/* What the active release has yet to give the job; NULL: nothing. */
static const struct api_deploy_request *request_ahead(struct sched *s, const struct api_job_key *application,
                                                      const struct api_job_key *job)
{
    const struct execution *x = execution_find(s, application);
    const struct api_release_job *j = x && !x->release->failure ? release_job(x->release, job) : NULL;
    return j && j->state == API_RELEASE_JOB_STATE_WAITING ? request_job(execution_request(s, x), job) : NULL;
}

static void note_deployment(struct command *c, struct admission *m, struct api_deploy_request *job,
                            const struct deployment *d)
{
    /* Store the config as the tasks will have it, apart from its marks, so that getTaskReleases can match each task to
     * its release. */
    struct api_job_configuration valid = *d->job;
    valid.task_config = (struct api_task_config *)d->update.config->api;
    valid = job_without_marks(&valid, c->a);
    job->description = thrift_clone(&api_job_configuration_desc, &valid, &m->read.arena);

    struct api_release_job *j = &m->found.jobs[m->found.n_jobs - 1];
    const struct api_job_key *app = m->request->application;
    const struct api_deploy_request *released = request_job(request_find(c->s, app, m->compared), j->key);
    j->action = release_action_of(d->job, d->action, d->settings_version != NULL);
    if (m->plan.is_shown) plan_compare_job(c->s, j, request_ahead(c->s, app, j->key), job, &m->read.arena);
    if (!job_is_as_released(released, job->description) || member_of_other(c->s, app, j->key)) m->has_changes = true;

    if (j->action == API_RELEASE_ACTION_NONE || j->action == API_RELEASE_ACTION_RUN)
        force_notes_add(&m->force, j->key, m->request->force && job_is_restarted_by_force(c->s, job->description),
                        m->request->force ? NULL : job_why_stale(c->s, job->description), &m->read.arena);
    if (d->action == API_DEPLOY_ACTION_UPDATE && !d->is_in_place && job_is_as_released(released, job->description) &&
        job_is_database(c->s, j->key))
        command_warn(c, STR("the database has another version than its release, and this file takes it back"));

    /* Repeat a batch job whose outcome is unknown, such as a migration that is newer than the restored data. */
    if (j->action == API_RELEASE_ACTION_RUN && last_outcome_is_unknown(c->s, j->key)) m->has_changes = true;

    /* The release takes the tag's image for a service whose own is gone. */
    if (job->even_if_blocked && problem_of(c->s, PROBLEM_IMAGE_GONE, job_key_text(j->key, c->a))) m->has_changes = true;

    /* No other batch job counts as a change. None takes quota from later jobs, since it ends before they begin. */
    if (j->action == API_RELEASE_ACTION_RUN) return;
    if (j->action != API_RELEASE_ACTION_NONE || job_why_busy(c->s, j->key)) m->has_changes = true;
    if (j->action == API_RELEASE_ACTION_NONE && m->request->force && job_is_restarted_by_force(c->s, job->description))
        j->action = API_RELEASE_ACTION_UPDATE;
    usage_add(&m->quota_taken, deployment_quota_change(d, c), 1);
}

/* Checks one job by a dry run of its deployment, which `c` must be. */
static void try_job(struct command *c, struct admission *m, uint32_t at)
{
    struct api_deploy_request *job = &m->request->jobs[at];
    struct deployment d;

    /* Normalize the settings as the store will. Otherwise an unset field would count as a change every time. */
    if (job->settings) thrift_normalize(&api_job_update_settings_desc, job->settings, &m->read.arena);
    if (m->request->keep_instances) request_keep_size(c->s, job);
    if (!fits_release(c, m, at) || !deployment_init(&d, c, job, (struct change_terms){ 0 })) return;

    /* Check only the settings of a job that is busy or must be stopped first. The release makes the other checks
     * then. */
    if (!job_why_busy(c->s, d.job->key) && !job_changes_kind(c->s, d.job))
        (void)deployment_execute(&d, c);
    else if (d.job->task_config->is_service)
        (void)update_settings_ok(c, &d.update);

    note_deployment(c, m, job, &d);
    plan_harms_of_file(c, &m->plan, &d);
    deployment_release(&d);
}

static void keep_warnings(struct admission *m, struct str job, const struct api_response *r)
{
    for (uint32_t i = 0; i < r->n_details; i++) {
        struct str text = r->details[i].message;
        if (str_has_prefix(text, JOBSPEC_WARNING)) add_warning(m, job, text.p + strlen(JOBSPEC_WARNING));
    }
}

/* The state in the job's record is up to a second old. */
static bool is_failing_now(struct sched *s, const struct api_job_key *key)
{
    const struct job *job = store_job(s->store, key);
    if (!job || !job->record) return false;

    struct verdict v;
    job_verdict(s, job, record_load(s, key, &s->step.scratch), &v);
    return v.state == API_JOB_STATE_FAILING;
}

/* Checks one job of the request. A rejection does not end the checks, so that one attempt shows all mistakes. */
static bool check_next_job(struct sched *s, struct batched_read *read)
{
    struct admission *m = (struct admission *)read;
    uint32_t at = m->found.n_jobs;
    const struct api_job_key *key = m->request->jobs[at].description->key;
    release_add_job(&m->found, key, API_RELEASE_ACTION_NONE);

    struct command c = release_command(s, m->user);
    c.is_dry = true;
    c.deploys_whole_role = m->deploys_whole_role;
    c.quota_taken = m->quota_taken;
    try_job(&c, m, at);
    m->is_failing[at] = is_failing_now(s, key);

    struct str job = job_key_text(key, c.a), error = deployment_error(c.response, c.a);
    if (error.p)
        m->rejections[m->n_rejections++] = arena_strf(&read->arena, "%s: %.*s", job.p, STR_ARG(error));
    else
        keep_warnings(m, job, c.response);
    return m->found.n_jobs < m->request->n_jobs;
}

/* ---------------- the decision ---------------- */

/* Whether the request, which equals that of the release, asks for nothing that the release will not do. */
static bool is_served_by(const struct api_stored_application *app, const struct api_release_request *request,
                         const struct api_release *r)
{
    /* A call with an id finds its own release even after that has ended. */
    if (request->call_id.n) return true;

    /* The last caller's file must run in the end, so follow no release behind which another one waits. */
    if (app->queued && app->queued != r->number) return false;
    if (release_has_ended(r) || (r->failure && r->failure->is_abort)) return false;

    /* A forced release that has begun may have pulled a tag, or read a secret, before the caller changed it. */
    return !request->force || r->state == API_RELEASE_STATE_QUEUED;
}

/* The release that an equal request has made, and that this one only repeats; NULL: there is none. */
static const struct api_release *find_repeated(struct sched *s, const struct api_stored_application *app,
                                               const struct admission *m)
{
    for (uint32_t i = app->n_releases; i-- > 0;) {
        const struct api_stored_release *r = release_find(s, app->key, app->releases[i]);
        if (r && r->digest == m->digest && !r->info->reverts_to && is_served_by(app, m->request, r->info))
            return r->info;
    }
    return NULL;
}

static bool leaves_no_data_behind(struct command *c, const struct api_stored_application *app,
                                  const struct api_release_request *request)
{
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key left = application_job(app, i);
        if (request_job(request, &left)) continue;
        for (const struct api_deploy_request *job = request->jobs; job < request->jobs + request->n_jobs; job++)
            if (!job->start_empty && !kept_paths_admit_successor(c, job->description->task_config, &left)) return false;
    }
    return true;
}

/* Returns whether --prune would stop a job. Without it, the response names each. */
static bool check_left_jobs(struct command *c, const struct api_stored_application *app,
                            const struct api_release_request *request)
{
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key key = application_job(app, i);
        if (request_job(request, &key) || !job_is_live(c->s, &key)) continue;
        if (request->prune) return true;
        command_note(c, arena_textf(c->a, "%s is not in the file, and keeps running; --prune stops it.",
                                    job_key_text(&key, c->a).p));
    }
    return false;
}

/* Adds a note for each failing service that the file leaves unchanged. */
static void note_failing_services(struct command *c, const struct admission *m)
{
    for (uint32_t i = 0; i < m->found.n_jobs; i++) {
        if (!m->is_failing[i] || m->found.jobs[i].action != API_RELEASE_ACTION_NONE) continue;
        struct str job = job_key_text(m->found.jobs[i].key, c->a);
        command_note(c, arena_textf(c->a, "%s is failing, and the file does not change it.", job.p));
    }
}

static void list_down_services(struct command *c, const struct admission *m)
{
    struct api_release_result *result = c->response->result->release_result;
    result->down_jobs = ARENA_ARRAY(c->a, struct api_job_key, m->found.n_jobs);
    result->starting_jobs = ARENA_ARRAY(c->a, struct api_job_key, m->found.n_jobs);
    for (uint32_t i = 0; i < m->found.n_jobs; i++) {
        const struct api_job_key *key = m->found.jobs[i].key;
        struct service_question q = { .job = key, .since_ms = c->s->wall_ms, .tolerated = INT32_MAX };
        q.scope = service_scope_of_version(c->s, m->request->application, key, record_load(c->s, key, c->a)->release);
        if (service_judge(c->s, q).outcome == API_SERVICE_OUTCOME_WORKS) continue;

        /* A client that does not wait takes each of downJobs for a failure. */
        struct api_job_key copy = *(struct api_job_key *)thrift_clone(&api_job_key_desc, key, c->a);
        if (job_is_broken(c->s, key) && (m->is_failing[i] || job_is_blocked(c->s, key)))
            result->down_jobs[result->n_down_jobs++] = copy;
        else
            result->starting_jobs[result->n_starting_jobs++] = copy;
    }
    result->has_down_jobs = result->n_down_jobs > 0;
    result->has_starting_jobs = result->n_starting_jobs > 0;
}

/* An application that has no job and no active release, so that its record can be reused; NULL: there is none. */
static const struct api_stored_application *find_empty_application(const struct sched *s)
{
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, API_RECORD_KIND_APPLICATION, r));)
        if (r->application && !r->application->n_job_names && !r->application->active && !r->application->destruction)
            return application_of_record(r);
    return NULL;
}

static bool needs_place(const struct sched *s, const struct api_stored_application *app)
{
    return !app->n_releases && store_record_count(s->store, API_RECORD_KIND_APPLICATION) >= LIMIT_APPLICATIONS;
}

static bool is_within_limits(struct command *c, const struct api_stored_application *app,
                             const struct api_release_request *request)
{
    if (needs_place(c->s, app) && !find_empty_application(c->s))
        return REJECT(c, "The cluster has %d applications, which is the limit. Forget all jobs of one.",
                      LIMIT_APPLICATIONS);
    if (!app->active && executions_count(c->s) >= LIMIT_ACTIVE_RELEASES)
        return command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "%d releases are in progress, which is the limit.",
                            LIMIT_ACTIVE_RELEASES);

    uint32_t n_jobs = request->n_jobs;
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key key = application_job(app, i);
        n_jobs += !request_job(request, &key);
    }
    if (n_jobs > LIMIT_APPLICATION_JOBS)
        return REJECT(c, "An application must have at most %d jobs (got %u). Forget some that its file no longer has.",
                      LIMIT_APPLICATION_JOBS, n_jobs);
    return long_command_fits(c, LIMIT_RELEASE_BYTES);
}

static void make_release(struct command *c, struct admission *m, const struct api_stored_application *app)
{
    struct api_stored_release *draft = release_draft(c->s, app, m->request, m->user);
    struct api_release *r = draft->info;
    draft->digest = m->digest;
    THRIFT_SET(draft, deploys_whole_role, m->deploys_whole_role);
    r->jobs = m->found.jobs;
    r->n_jobs = m->found.n_jobs;
    plan_force(c, &m->plan, &m->force);
    if (!release_has_consent(c, &m->plan, *r, m->request)) return;
    if (m->plan.is_shown) {
        struct api_release_result *result = c->response->result->release_result;
        result->release->addresses = request_addresses(c->s, m->request, &result->release->n_addresses, c->a);
        if (m->lists_jobs) plan_list_changed_jobs(result, m->request, c->a);
        return;
    }

    members_note_file(c->s, app, m->request);
    if (needs_place(c->s, app)) application_remove(c->s, find_empty_application(c->s)->key);
    release_enqueue(c->s, draft, m->request);
    execution_begin_next(c->s, app->key);
    release_respond_as(c, release_find(c->s, app->key, r->number)->info, API_RELEASE_ORIGIN_NEW);
}

static void decide(struct command *c, struct batched_read *read)
{
    struct admission *m = (struct admission *)read;
    struct api_stored_application *app = application_load(c->s, m->request->application);
    if (!application_is_settled(c, app->key)) return;

    const struct api_release *repeated = find_repeated(c->s, app, m);
    if (repeated) {
        release_respond_as(c, repeated, API_RELEASE_ORIGIN_UNDER_WAY);
        return;
    }

    for (uint32_t i = 0; i < m->n_rejections; i++) REJECT(c, "%s", m->rejections[i].p);
    if (m->n_rejections || !leaves_no_data_behind(c, app, m->request)) return;
    enum password_verdict passwords = release_admit_passwords(c, m->request, m->deploys_whole_role);
    if (passwords == PASSWORDS_REJECTED) return;
    if (passwords == PASSWORDS_CHANGE) m->has_changes = true;
    for (uint32_t i = 0; i < m->n_warnings; i++) command_warn(c, m->warnings[i]);
    note_failing_services(c, m);

    /* Make a release even without changes while another one is active: that may replace what matches the file now. */
    const struct api_stored_release *current = release_find(c->s, app->key, app->current);
    bool is_settled = current && !app->active && app->current == m->compared;
    bool needs_release = check_left_jobs(c, app, m->request) || m->has_changes || m->request->force || !is_settled;
    if (needs_release && !is_within_limits(c, app, m->request)) return;

    if (needs_release) {
        make_release(c, m, app);
        return;
    }

    /* A destruction must know that a job has left the file, even if the file makes no release, or one that fails. */
    if (!m->plan.is_shown) members_note_file(c->s, app, m->request);

    /* Running the file of the present release again ends the problem of a later, failed release. */
    if (!m->plan.is_shown && (app->failed || app->is_mixed)) {
        app->failed = 0;
        app->is_mixed = false;
        application_save(c->s, app);
    }
    if (m->force.stale.p) command_note(c, m->force.stale.p);
    release_respond_as(c, current->info, API_RELEASE_ORIGIN_UNCHANGED);
    list_down_services(c, m);
}

static const struct batched_read_kind admission_kind = { check_next_job, decide };

static void admit(struct command *c, const struct api_release_request *given, bool is_plan)
{
    /* The text of the file counts neither for the size of a request nor for whether it is a repeated one. */
    struct api_release_request *request = ARENA_NEW(c->a, struct api_release_request);
    if (given) *request = *given;
    struct str text = request->file_text;
    request->file_text = (struct str){ 0 };
    if (!request->force) request->call_id = (struct str){ 0 };

    if (!form_ok(c, request) || !command_ready(c) || !long_command_room(c)) return;
    if (!application_is_settled(c, request->application)) return;
    if (!is_plan && execution_find(c->s, request->application) && migration_awaits_itself(c, request->application))
        return;
    for (uint32_t i = 0; i < request->n_jobs; i++)
        if (!kept_paths_are_known(c, &request->jobs[i])) return;

    struct admission *m = xcalloc(1, sizeof(*m));
    struct arena *a = &m->read.arena;
    m->request = thrift_clone(&api_release_request_desc, request, a);

    /* Drop a text that does not fit, instead of rejecting the release: an export can take its place. */
    if (text.n && text.n <= LIMIT_RELEASE_TEXT_BYTES &&
        tbinary_size(&api_release_request_desc, m->request) + text.n <= LIMIT_RELEASE_BYTES)
        m->request->file_text = arena_str(a, text);

    m->user = arena_str(a, command_author(c));
    m->digest = digest_of(request);
    m->deploys_whole_role = c->deploys_whole_role;
    m->plan = plan_begin(c, a);
    m->lists_jobs = is_plan && c->explains_arguments;
    m->plan.is_shown = is_plan || command_is_dry(c, "make a release if the file changes something.");
    m->compared = application_load(c->s, request->application)->current;
    m->found.jobs = ARENA_ARRAY(a, struct api_release_job, request->n_jobs);
    batched_read_start(c, &m->read, &admission_kind);
}

void cmd_plan_release(struct command *c)
{
    admit(c, ((const struct api_plan_release_args *)c->args)->request, true);
}

void cmd_start_release(struct command *c)
{
    admit(c, ((const struct api_start_release_args *)c->args)->request, false);
}
