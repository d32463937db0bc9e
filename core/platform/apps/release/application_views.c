/* listApplications, getApplication and getTaskReleases. */
#include "core/platform/apps/release/release_impl.h"

#include "core/jobs/checks.h"
#include "core/sched/read.h"
#include "core/status/status.h"
#include "core/thrift/release_marks.h"

enum {
    JOBS_PER_BATCH = 100, /* listApplications reads only their last announced states */
    TRACED_TASKS = 500,   /* the limit for active tasks, and again for terminal ones */
    TRACED_CONFIGS = 32,
};

/* ---------------- an application in brief ---------------- */

static void judge_jobs(struct sched *s, const struct api_stored_application *app, struct api_application *out,
                       struct arena *a)
{
    out->state = API_APPLICATION_STATE_STOPPED;
    out->summary = STR("No service runs, and no cron job is scheduled.");
    const struct api_release_request *current = request_find(s, app->key, app->current);
    const struct str *troubled = NULL, *stopped = NULL, *down = NULL;
    bool has_live_job = false;
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key key = application_job(app, i);
        const struct api_job_record *r = record_load(s, &key, &s->step.scratch);
        if (!r->has_goal || r->kind == API_JOB_KIND_BATCH || record_is_at_zero(r)) continue;

        has_live_job |= r->goal == API_JOB_GOAL_RUNNING;
        bool is_wanted = r->goal == API_JOB_GOAL_RUNNING || request_job(current, &key);
        if (is_wanted && r->goal != API_JOB_GOAL_RUNNING) stopped = &app->job_names[i];
        if (is_wanted && r->kind == API_JOB_KIND_SERVICE && r->state != API_JOB_STATE_RUNNING && !troubled)
            troubled = &app->job_names[i];
        if (!down && job_is_down(store_job(s->store, &key), r)) down = &app->job_names[i];
    }
    if (!has_live_job) return;

    out->state = API_APPLICATION_STATE_DEGRADED;
    if (down) {
        THRIFT_SET(out, is_down, true);
        out->summary = arena_strf(a, "Job %.*s is down: no instance is available.", STR_ARG(*down));
    } else if (stopped) {
        out->summary = arena_strf(a, "Job %.*s is stopped.", STR_ARG(*stopped));
    } else if (troubled) {
        out->summary = arena_strf(a, "Job %.*s is not fully available.", STR_ARG(*troubled));
    } else if (!app->current) {
        out->summary = STR("No release has succeeded.");
    } else if (app->is_mixed) {
        out->summary = arena_strf(a, "Some jobs have not returned to release %d.", app->current);
    } else {
        out->state = API_APPLICATION_STATE_RUNNING;
        out->summary = arena_strf(a, "Release %d is running.", app->current);
    }
}

static struct api_application *describe_application(struct sched *s, const struct api_stored_application *app,
                                                    struct arena *a)
{
    struct arena *scratch = &s->step.scratch;
    struct api_application out = { .key = app->key, .has_state = true, .has_addresses = true };
    THRIFT_SET(&out, job_names, app->job_names);
    out.n_job_names = app->n_job_names;

    const char *why_none;
    int32_t target = application_revert_target(s, app, &why_none);
    if (target) THRIFT_SET(&out, reverts_to, target);
    if (app->is_mixed) THRIFT_SET(&out, is_mixed, true);
    if (app->active) THRIFT_SET(&out, active_release, app->active);
    if (app->queued) THRIFT_SET(&out, queued_release, app->queued);

    /* Users revert to this number to clear a failure, so it must be that of the release which runs. */
    int32_t present = application_present(s, app);
    if (present) THRIFT_SET(&out, release, present);
    out.addresses = request_addresses(s, request_find(s, app->key, present), &out.n_addresses, scratch);

    const struct api_stored_release *news = release_find(s, app->key, app->active ? app->active : app->failed);
    struct operation *destroyer = application_destroyer(s, app->key);
    out.destruction_error = app->destruction_error;
    if (destroyer) {
        THRIFT_SET(&out, destroying, true);
        out.has_reverts_to = false;
        out.state = API_APPLICATION_STATE_STOPPED;
        out.summary = str_trim(arena_strf(scratch, "It is being destroyed. %s", buf_cstr(&destroyer->message)));
    } else if (news) {
        out.state = app->active ? API_APPLICATION_STATE_RELEASING : API_APPLICATION_STATE_RELEASE_FAILED;
        out.summary = release_summary(news->info, scratch);
    } else {
        judge_jobs(s, app, &out, scratch);
    }
    return thrift_clone(&api_application_desc, &out, a);
}

/* ---------------- listApplications ---------------- */

struct listing {
    struct batched_read read; /* first member */
    struct str *keys;
    uint32_t n_keys, at;
    struct api_applications_result *result;
};

static bool list_next_batch(struct sched *s, struct batched_read *read)
{
    enum { APPLICATION_COST = 5 }; /* in jobs */
    struct listing *l = (struct listing *)read;
    for (uint32_t cost = 0; l->at < l->n_keys && cost < JOBS_PER_BATCH; l->at++) {
        const struct api_stored_application *app =
            application_of_record(store_record(s->store, API_RECORD_KIND_APPLICATION, l->keys[l->at]));
        if (!app) continue;
        l->result->applications[l->result->n_applications++] = *describe_application(s, app, &read->arena);
        cost += APPLICATION_COST + app->n_job_names;
    }
    return l->at < l->n_keys;
}

static void finish_listing(struct command *c, struct batched_read *read)
{
    command_result(c)->applications_result = ((struct listing *)read)->result;
}

static const struct batched_read_kind listing_kind = { list_next_batch, finish_listing };

void cmd_list_applications(struct command *c)
{
    const struct api_list_applications_args *args = c->args;
    if ((args->job && !command_key_ok(c, args->job)) || !command_ready(c)) return;
    const struct api_application_member *member = args->job ? member_find(c->s, args->job) : NULL;

    const struct store *store = c->s->store;
    struct listing *l = xcalloc(1, sizeof(*l));
    struct arena *a = &l->read.arena;
    l->keys = ARENA_ARRAY(a, struct str, store_record_count(store, API_RECORD_KIND_APPLICATION));
    for (const struct api_feature_record *r = NULL; (r = store_next_record(store, API_RECORD_KIND_APPLICATION, r));) {
        struct str key = r->key;
        const struct api_stored_application *app = member ? application_of_record(r) : NULL;
        if (args->job && !(app && job_key_eq(app->key, member->application))) continue;
        if (!args->role.n || str_eq(args->role, str_cut(&key, '/'))) l->keys[l->n_keys++] = arena_str(a, r->key);
    }

    l->result = ARENA_NEW(a, struct api_applications_result);
    THRIFT_SET(l->result, applications, ARENA_ARRAY(a, struct api_application, l->n_keys));
    batched_read_start(c, &l->read, &listing_kind);
}

/* ---------------- the releases of a job ---------------- */

/* The stored releases that have deployed a job, oldest first. */
struct timeline {
    struct {
        int32_t number;
        int64_t since_ms;
        const struct api_deploy_request *request;
        struct str image_id;
    } v[LIMIT_RELEASES];
    uint32_t n;
};

static void read_timeline(struct sched *s, const struct api_stored_application *app, const struct api_job_key *job,
                          struct timeline *ret)
{
    ret->n = 0;
    for (uint32_t i = 0; i < app->n_releases && ret->n < LIMIT_RELEASES; i++) {
        const struct api_stored_release *r = release_find(s, app->key, app->releases[i]);
        const struct api_release_job *j = r ? release_job(r->info, job) : NULL;
        const struct api_deploy_request *request = request_job(request_find(s, app->key, app->releases[i]), job);
        if (!j || !request || !j->started_ms) continue;

        /* Skip a release that has left the job unchanged, unless that release has succeeded. */
        bool has_succeeded = r->info->state == API_RELEASE_STATE_SUCCEEDED;
        if (j->action == API_RELEASE_ACTION_NONE && !has_succeeded) continue;

        ret->v[ret->n].number = app->releases[i];
        ret->v[ret->n].since_ms = j->started_ms;
        ret->v[ret->n].image_id = j->image_id;
        ret->v[ret->n++].request = request;
    }
}

/* Whether a release has given the job this image. A config or a release without one fits any. */
static bool has_image(struct str id, const struct api_task_config *task)
{
    struct str own = task_marks(task).image_id;
    return !id.n || !own.n || str_eq(id, own);
}

/* The newest release with the job's configuration; 0: none. The application's current release is preferred to later,
 * failed ones. */
static int32_t release_of_job(struct sched *s, const struct timeline *line, const struct api_job_configuration *job,
                              int32_t current)
{
    int32_t found = 0;
    for (uint32_t i = 0; i < line->n; i++) {
        if (!job_matches_request(s, job, line->v[i].request) || !has_image(line->v[i].image_id, job->task_config))
            continue;
        found = line->v[i].number;
        if (found == current && !job_is_batch(job)) break;
    }
    return found;
}

/* ---------------- getApplication ---------------- */

static struct str job_note(struct sched *s, const struct api_stored_application *app, const struct api_job_record *r,
                           int32_t release, struct arena *a)
{
    if (r->kind == API_JOB_KIND_BATCH || (release && release == app->active)) return (struct str){ 0 };

    bool is_wanted = request_job(request_find(s, app->key, app->current), r->key) != NULL;
    bool is_live = job_is_live(s, r->key);
    if (record_is_at_zero(r)) return STR("It was scaled to 0.");
    if (job_runs_other_version(s, r->key)) return STR("A run of another version is still in progress.");
    if (is_wanted && !is_live) return STR("It was stopped outside a release.");
    if (is_live && !release) return STR("It was changed outside a release.");

    const struct api_stored_job_version *v = store_job_version(s->store, r->key, r->release);
    if (is_live && v && v->info->has_failure) return STR("Its update has not completed, so its instances may differ.");

    const struct api_stored_release *own = release_find(s, app->key, release);
    if (is_live && own && own->info->state != API_RELEASE_STATE_SUCCEEDED)
        return arena_strf(a, "It has stayed on release %d, which has not succeeded.", release);

    if (!is_wanted && app->current) return arena_strf(a, "It is not in release %d.", app->current);

    const struct api_stored_release *current = release_find(s, app->key, app->current);
    const struct api_release_job *j = current ? release_job(current->info, r->key) : NULL;
    if (is_live && release != app->current && j && j->state == API_RELEASE_JOB_STATE_KEPT)
        return arena_strf(a, "Release %d, a revert, has left it as it was.", app->current);
    if (is_live && release != app->current) return STR("It was reverted outside a release.");
    return (struct str){ 0 };
}

static void describe_job(struct sched *s, const struct api_stored_application *app, struct api_application_job *out,
                         struct arena *a)
{
    const struct job *j = store_job(s->store, out->key);
    const struct api_job_record *r = record_load(s, out->key, &s->step.scratch);
    struct verdict v;
    job_verdict(s, j, r, &v);
    THRIFT_SET(out, state, v.state);
    out->reason = verdict_text(s, j, r, &v, a);
    if (r->release) THRIFT_SET(out, version, r->release);

    struct timeline line;
    struct api_job_configuration job = record_job(s, r);
    read_timeline(s, app, out->key, &line);
    int32_t release = release_of_job(s, &line, &job, app->current);
    if (release) THRIFT_SET(out, release, release);
    out->note = job_note(s, app, r, release, a);
}

struct inspection {
    struct batched_read read; /* first member */
    struct api_application *result;
    bool with_changes;
    uint32_t n_compared, n_compared_jobs; /* releases, and jobs of the next one */
};

static void describe_next_job(struct sched *s, struct api_application *out, struct arena *a)
{
    struct api_application_job *j = &out->jobs[out->n_jobs];
    j->key = ARENA_NEW(a, struct api_job_key);
    *j->key = (struct api_job_key){ out->key->role, out->key->environment, out->job_names[out->n_jobs++] };
    describe_job(s, application_load(s, out->key), j, a);
}

static void list_releases(struct sched *s, struct api_application *out, bool with_jobs, struct arena *a)
{
    const struct api_stored_application *app = application_load(s, out->key);
    THRIFT_SET(out, releases, ARENA_ARRAY(a, struct api_release, app->n_releases));
    for (uint32_t i = app->n_releases; i-- > 0;) {
        const struct api_stored_release *r = release_find(s, app->key, app->releases[i]);
        if (r) out->releases[out->n_releases++] = *release_show(s, r->info, with_jobs, a);
    }
}

/* Each step describes one job, or compares one job of one release. */
static bool inspect_further(struct sched *s, struct batched_read *read)
{
    struct inspection *k = (struct inspection *)read;
    struct api_application *out = k->result;
    if (out->n_jobs < out->n_job_names) {
        describe_next_job(s, out, &read->arena);
        return true;
    }

    if (!out->has_releases) list_releases(s, out, k->with_changes, &read->arena);
    if (!k->with_changes || k->n_compared == out->n_releases) return false;
    if (release_compare_job(s, &out->releases[k->n_compared], k->n_compared_jobs++, &read->arena)) return true;
    k->n_compared++;
    k->n_compared_jobs = 0;
    return true;
}

static void finish_inspection(struct command *c, struct batched_read *read)
{
    command_result(c)->application = ((struct inspection *)read)->result;
}

static const struct batched_read_kind inspection_kind = { inspect_further, finish_inspection };

void cmd_get_application(struct command *c)
{
    const struct api_get_application_args *args = c->args;
    const struct api_stored_application *app = application_of_call(c, args->application);
    if (!app) return;

    struct inspection *k = xcalloc(1, sizeof(*k));
    k->with_changes = args->with_changes;
    k->result = describe_application(c->s, app, &k->read.arena);
    THRIFT_SET(k->result, jobs, ARENA_ARRAY(&k->read.arena, struct api_application_job, app->n_job_names));
    batched_read_start(c, &k->read, &inspection_kind);
}

/* ---------------- getTaskReleases ---------------- */

struct tracing {
    struct timeline line;
    struct {
        const struct config *config;
        bool is_in[LIMIT_RELEASES]; /* by the index in the timeline */
    } configs[TRACED_CONFIGS];
    uint32_t n_configs;
    struct arena *arena;
};

/* Returns which releases of the timeline have this config, and caches the result. NULL: the cache is full. */
static const bool *releases_of_config(struct tracing *k, const struct config *config)
{
    for (uint32_t i = 0; i < k->n_configs; i++)
        if (k->configs[i].config == config) return k->configs[i].is_in;
    if (k->n_configs == TRACED_CONFIGS) return NULL;

    k->configs[k->n_configs].config = config;
    bool *is_in = k->configs[k->n_configs++].is_in;
    struct api_task_config unmarked = *config->api;
    task_set_marks(&unmarked, (struct release_marks){ 0 }, k->arena);
    for (uint32_t i = 0; i < k->line.n; i++)
        is_in[i] =
            has_image(k->line.v[i].image_id, config->api) &&
            thrift_compare(&api_task_config_desc, k->line.v[i].request->description->task_config, &unmarked) == 0;
    return is_in;
}

/* The last release that had given the job this config when the task was created. A task that is older than all of
 * them belongs to the first. */
static int32_t release_of_task(struct tracing *k, const struct task *t)
{
    const bool *is_in = releases_of_config(k, t->config);
    int32_t found = 0;
    for (uint32_t i = 0; is_in && i < k->line.n; i++)
        if (is_in[i] && (!found || k->line.v[i].since_ms <= task_created_ms(t))) found = k->line.v[i].number;
    return found;
}

static void trace_tasks(struct command *c, struct tracing *k, const struct job *j, const struct task *last)
{
    struct api_task_releases_result *out = c->response->result->task_releases_result;
    int left = TRACED_TASKS;
    for (const struct task *t = last; t && left--; t = store_job_previous(j, t)) {
        int32_t release = release_of_task(k, t);
        if (!release) continue;
        out->releases_keys[out->n_releases] = step_pin(&c->s->step, t)->id;
        out->releases[out->n_releases++] = release;
    }
}

void cmd_get_task_releases(struct command *c)
{
    const struct api_job_key *key = ((const struct api_get_task_releases_args *)c->args)->job;
    if (!job_is_known(c, key)) return;

    struct api_task_releases_result *out = ARENA_NEW(c->a, struct api_task_releases_result);
    out->has_releases = true;
    command_result(c)->task_releases_result = out;
    const struct api_application_member *member = member_find(c->s, key);
    const struct job *j = store_job(c->s->store, key);
    if (!member || !j) return;

    out->application = thrift_clone(&api_job_key_desc, member->application, c->a);
    out->releases_keys = ARENA_ARRAY(c->a, struct str, (size_t)2 * TRACED_TASKS);
    out->releases = ARENA_ARRAY(c->a, int32_t, (size_t)2 * TRACED_TASKS);
    struct tracing k = { .arena = c->a };
    read_timeline(c->s, application_load(c->s, member->application), key, &k.line);
    trace_tasks(c, &k, j, store_job_previous(j, NULL));
    trace_tasks(c, &k, j, store_job_last_terminal(j));
}
