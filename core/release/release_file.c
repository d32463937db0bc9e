/* The job file of a release, from which the next one can start: getRelease with withFile. */
#include "core/release/release_impl.h"

#include "core/jobspec/bindings.h"
#include "core/jobspec/jobspec.h"
#include "core/json/write.h"
#include "core/sched/read.h"

void request_keep_text(struct api_release_request *request, struct str text, struct arena *a)
{
    /* Drop a text that does not fit, instead of rejecting the release: an export can take its place. */
    if (!text.n || text.n > LIMIT_RELEASE_TEXT_BYTES) return;
    if (tbinary_size(&api_release_request_desc, request) + text.n > LIMIT_RELEASE_BYTES) return;
    request->file_text = arena_str(a, text);
}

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
    k->may_be_incomplete |= format == JOBSPEC_LONG && job->n_metadata;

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
    result->exported_file = arena_str(c->a, str_c(buf_cstr(&file)));
    if (request->file_text.n) result->file_text = arena_str(c->a, request->file_text);
    buf_release(&file);
}

static const struct batched_read_kind export_kind = { export_next_job, finish_export };

void release_respond_with_file(struct command *c, const struct api_release *r)
{
    struct file_export *k = xcalloc(1, sizeof(*k));
    k->release = thrift_clone(&api_release_desc, r, &k->read.arena);
    k->jobs = ARENA_ARRAY(&k->read.arena, struct str, LIMIT_APPLICATION_JOBS);
    batched_read_start(c, &k->read, &export_kind);
}
