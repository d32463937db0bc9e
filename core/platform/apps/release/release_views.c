/* getRelease, and a release in words. */
#include "core/platform/apps/release/release_impl.h"

#include "core/jobspec/bindings.h"
#include "core/jobspec/jobspec.h"
#include "core/json/write.h"
#include "core/platform/network/routes/routes.h"
#include "core/sched/read.h"
#include "core/thrift/task_routes.h"
#include "core/thrift/update_watch.h"
#include "core/update/canary.h"

/* ---------------- words ---------------- */

static void add_state(struct buf *out, const struct api_release *r)
{
    if (r->failure)
        buf_addf(out, "%s at job %.*s. %.*s", r->failure->is_abort ? "was aborted" : "failed",
                 STR_ARG(r->failure->job->name), STR_ARG(r->failure->reason));
    else if (r->state == API_RELEASE_STATE_QUEUED)
        buf_adds(out, "has not begun.");
    else if (r->state == API_RELEASE_STATE_SUCCEEDED)
        buf_adds(out, "has succeeded.");
    else if (r->state == API_RELEASE_STATE_REPLACED)
        buf_addf(out, "was replaced by release %d before it began.", r->replaced_by);
    else if (r->state == API_RELEASE_STATE_ABORTED)
        buf_adds(out, "was aborted before it began.");
    else
        buf_adds(out, "is in progress.");
}

/* Names the services and cron jobs that the release has changed, and that are in this state. */
static void add_jobs(struct buf *out, const struct api_release *r, enum api_release_job_state state, const char *label)
{
    uint32_t n = 0;
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (j->state != state || !release_job_is_change(j)) continue;

        /* A revert does not restore the jobs that it stops. */
        if (r->reverts_to && state == API_RELEASE_JOB_STATE_DONE && j->action == API_RELEASE_ACTION_STOP) continue;
        buf_addf(out, "%s%.*s", n++ ? ", " : label, STR_ARG(j->key->name));
    }
    if (n) buf_addc(out, '.');
}

struct str release_summary(const struct api_release *r, struct arena *a)
{
    struct buf out = { 0 };
    buf_addf(&out, "Release %d of %s ", r->number, job_key_text(r->application, a).p);
    add_state(&out, r);
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        struct str remark = j->remark.n || r->failure ? j->remark : j->image_remark;
        if (remark.n) buf_addf(&out, " Job %.*s %.*s.", STR_ARG(j->key->name), STR_ARG(remark));
    }

    if (r->state == API_RELEASE_STATE_ROLLING_BACK) {
        buf_adds(&out, " It is being rolled back.");
    } else if (r->failure && r->failure->is_deployed && !r->failure->is_abort) {
        buf_adds(&out, " The other jobs were deployed, and none is rolled back.");
    } else if (r->failure) {
        add_jobs(&out, r, API_RELEASE_JOB_STATE_ROLLED_BACK, " Rolled back: ");
        add_jobs(&out, r, API_RELEASE_JOB_STATE_DONE, r->reverts_to ? " Restored: " : " It had changed: ");
    }

    return buf_take(&out, a);
}

/* ---------------- responses ---------------- */

struct str *request_addresses(const struct sched *s, const struct api_release_request *request, uint32_t *ret_n,
                              struct arena *a)
{
    enum { MAX_ADDRESSES = 20 };
    struct str *all = ARENA_ARRAY(a, struct str, MAX_ADDRESSES);
    uint32_t n = 0;
    for (uint32_t i = 0; request && i < request->n_jobs && n < MAX_ADDRESSES; i++) {
        struct str_list urls = routes_urls(s, request->jobs[i].description->task_config, a);
        for (uint32_t k = 0; k < urls.n && n < MAX_ADDRESSES; k++) all[n++] = urls.v[k];
    }
    *ret_n = n;
    return all;
}

static struct str describe_queue(const struct execution *x, const struct api_release *queued, struct arena *a)
{
    const struct api_release *active = x->release;
    if (queued->reverts_to)
        return arena_strf(a, "It ends release %d when its secrets and images have been found.", active->number);

    const char *remedy = execution_remedy(x, a), *advice = "";
    if (remedy)
        advice = arena_textf(a, " 'aurora %s %s' ends both releases.", remedy, job_key_text(queued->application, a).p);
    return arena_strf(a, "Release %d%s%.*s has not ended.%s%.*s%s", active->number, active->user.n ? " by " : "",
                      STR_ARG(active->user), x->op.message.len ? " " : "", STR_ARG(buf_view(&x->op.message)), advice);
}

static void add_watches(struct sched *s, const struct execution *x, struct api_release *r)
{
    for (uint32_t i = 0; x->progress && i < r->n_jobs && i < x->release->n_jobs; i++) {
        struct api_release_job *j = &r->jobs[i];
        int64_t left_ms = x->progress[i].watch_ends_ms - s->mono_ms;
        if (!x->progress[i].watch_ends_ms || left_ms <= 0 || !j->started_ms || !release_job_is_change(j)) continue;
        THRIFT_SET(j, watch_left_ms, left_ms);
        THRIFT_SET(j, has_visitors, task_has_routes(job_config(s, j->key)));
    }
}

/* The job whose canaries wait. A client exits with 0 then, so the other services must work by then. */
static struct api_job_key *find_paused_canaries(struct sched *s, const struct execution *x, const struct api_release *r)
{
    if (r->failure || !x->services_are_judged) return NULL;

    struct api_job_key *paused = NULL;
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (!release_job_is_changing(j)) continue;
        const struct api_job_update_details *d = job_update_of(s, j);
        if (!d || !canary_awaits_promotion(d)) return NULL;
        paused = j->key;
    }
    return paused;
}

static void add_progress(struct sched *s, struct api_release *r, struct arena *a)
{
    struct execution *x = execution_find(s, r->application);
    if (!x || release_has_ended(r)) return;
    if (r->state == API_RELEASE_STATE_QUEUED) {
        r->waiting_for = describe_queue(x, r, a);
        return;
    }

    if (x->op.message.len) r->waiting_for = arena_str(a, str_c(buf_cstr(&x->op.message)));
    r->remedy = str_c(execution_remedy(x, a));
    r->awaits_promotion = find_paused_canaries(s, x, r);
    add_watches(s, x, r);
}

struct api_release *release_show(struct sched *s, const struct api_release *stored, bool with_jobs, struct arena *a)
{
    struct api_release shown = *stored;
    if (!with_jobs) shown.n_jobs = 0;
    struct api_release *r = thrift_clone(&api_release_desc, &shown, a);
    r->summary = release_summary(stored, a);
    add_progress(s, r, a);
    const struct api_release_request *request = with_jobs ? request_find(s, r->application, r->number) : NULL;
    if (request) r->addresses = request_addresses(s, request, &r->n_addresses, a);

    /* Clear the presence flag of an unknown exit status, which the store keeps as 0. */
    struct api_task_exit *e = r->failure ? r->failure->task_exit : NULL;
    if (e && !e->exit_status) e->has_exit_status = e->status == API_SCHEDULE_STATUS_FINISHED;
    return r;
}

void release_respond(struct command *c, const struct api_release *r)
{
    struct api_release_result *result = ARENA_NEW(c->a, struct api_release_result);
    result->release = release_show(c->s, r, true, c->a);
    command_result(c)->release_result = result;
}

void release_respond_as(struct command *c, const struct api_release *r, enum api_release_origin origin)
{
    release_respond(c, r);
    THRIFT_SET(c->response->result->release_result, origin, origin);
}

const struct api_stored_release *release_of_call(struct command *c, const struct api_stored_application *app,
                                                 int32_t number)
{
    const struct api_stored_release *r = release_find(c->s, app->key, number ? number : application_newest(app));
    if (!r)
        REJECT(c, "Application %s has no release %d. Its newest is %d, and %d are kept.",
               job_key_text(app->key, c->a).p, number, application_newest(app), LIMIT_RELEASES);
    return r;
}

/* ---------------- the job file, from which the next release can start ---------------- */

struct file_export {
    struct batched_read read; /* first member; its arena has the rest */
    struct api_release *release;
    struct str *jobs; /* each as an element of "jobs" */
    uint32_t n_jobs;
    bool may_be_incomplete;
};

static bool export_next_job(struct sched *s, struct batched_read *read)
{
    enum { JOB_DEPTH = 2 };
    struct file_export *k = (struct file_export *)read;
    const struct api_release_request *request = request_find(s, k->release->application, k->release->number);
    if (!request || k->n_jobs >= request->n_jobs || k->n_jobs == LIMIT_APPLICATION_JOBS) return false;

    const struct api_deploy_request *job = &request->jobs[k->n_jobs];
    struct jobspec spec = { .job = job->description,
                            .settings = job->settings ? job->settings : jobspec_default_settings(&s->step.scratch),
                            .update_metadata = job->metadata,
                            .n_update_metadata = job->n_metadata };
    enum jobspec_format format = jobspec_best_format(spec.job);
    k->may_be_incomplete |= format == JOBSPEC_LONG && update_has_options(job->metadata, job->n_metadata);

    struct buf file = { 0 }, indented = { 0 };
    if (spec.job->task_config->is_service)
        jobspec_write_with_update(&file, &spec, format);
    else
        jobspec_write(&file, spec.job, format);
    json_layout(&indented, str_trim(str_c(buf_cstr(&file))), LAYOUT_PRETTY, JOB_DEPTH);
    k->jobs[k->n_jobs++] = bindings_escape(str_c(buf_cstr(&indented)), &read->arena);
    buf_release(&file);
    buf_release(&indented);
    return true;
}

static void finish_export(struct command *c, struct batched_read *read)
{
    const struct file_export *k = (struct file_export *)read;
    const struct api_release_request *request = request_find(c->s, k->release->application, k->release->number);
    if (!request || request->n_jobs != k->n_jobs) {
        REJECT(c, "The jobs of release %d are no longer stored.", k->release->number);
        return;
    }

    struct buf file = { 0 };
    buf_addf(&file, "{\n  \"application\": \"%s\",\n  \"jobs\": [", job_key_text(k->release->application, c->a).p);
    for (uint32_t i = 0; i < k->n_jobs; i++) buf_addf(&file, "%s\n    %s", i ? "," : "", k->jobs[i].p);
    buf_adds(&file, "\n  ]\n}\n");

    if (k->may_be_incomplete) command_warn(c, STR("the long format has no canary, surge or progress_deadline"));
    release_respond(c, k->release);
    struct api_release_result *result = c->response->result->release_result;
    result->exported_file = buf_take(&file, c->a);
    if (request->file_text.n) result->file_text = arena_str(c->a, request->file_text);
}

static const struct batched_read_kind export_kind = { export_next_job, finish_export };

static void respond_with_file(struct command *c, const struct api_release *r)
{
    struct file_export *k = xcalloc(1, sizeof(*k));
    k->release = thrift_clone(&api_release_desc, r, &k->read.arena);
    k->jobs = ARENA_ARRAY(&k->read.arena, struct str, LIMIT_APPLICATION_JOBS);
    batched_read_start(c, &k->read, &export_kind);
}

/* ---------------- differences ---------------- */

bool release_compare_job(struct sched *s, struct api_release *r, uint32_t at, struct arena *a)
{
    const struct api_release_request *before = request_find(s, r->application, r->replaces);

    /* Stop after the last job. Compare nothing if the replaced release has left the history. */
    if (at == r->n_jobs || (r->replaces && !before)) return false;

    struct api_release_job *j = &r->jobs[at];
    const struct api_deploy_request *after = request_job(request_find(s, r->application, r->number), j->key);
    j->n_changes = 0;
    if (!after) return true;
    requests_compare(j, request_job(before, j->key), after, a);

    /* The same name may stand for another image. */
    const struct api_stored_release *replaced = release_find(s, r->application, r->replaces);
    const struct api_release_job *old = replaced ? release_job(replaced->info, j->key) : NULL;
    if (!old || !old->image_id.n || !j->image_id.n || j->n_changes || str_eq(old->image_id, j->image_id)) return true;

    struct str id = arena_str(a, old->image_id);
    j->changes[j->n_changes++] = (struct api_field_diff){ .field = STR("image"), .before = id, .after = j->image_id };
    return true;
}

struct comparison {
    struct batched_read read; /* first member */
    struct api_release *release;
    uint32_t at;
};

static bool compare_next_job(struct sched *s, struct batched_read *read)
{
    struct comparison *k = (struct comparison *)read;
    return release_compare_job(s, k->release, k->at++, &read->arena);
}

static void finish_comparison(struct command *c, struct batched_read *read)
{
    release_respond(c, ((struct comparison *)read)->release);
}

static const struct batched_read_kind comparison_kind = { compare_next_job, finish_comparison };

void cmd_get_release(struct command *c)
{
    const struct api_get_release_args *args = c->args;
    const struct api_stored_application *app = application_of_call(c, args->application);
    const struct api_stored_release *r = app ? release_of_call(c, app, args->number) : NULL;
    if (!r) return;
    if (args->with_file && args->with_changes) {
        REJECT(c, "withFile cannot be combined with withChanges.");
        return;
    }
    if (args->with_file) {
        respond_with_file(c, r->info);
        return;
    }
    if (!args->with_changes) {
        release_respond(c, r->info);
        return;
    }

    struct comparison *k = xcalloc(1, sizeof(*k));
    k->release = thrift_clone(&api_release_desc, r->info, &k->read.arena);
    batched_read_start(c, &k->read, &comparison_kind);
}
