/* Writes job files. The short format is used only after reading it back has shown that nothing is lost. */
#include "core/jobspec/field.h"
#include "core/thrift/release_marks.h"

static struct str write_compact(const struct api_job_configuration *job, enum jobspec_format format, struct arena *a)
{
    struct buf json = { 0 };
    struct api_job_configuration shown = job_without_marks(job, a);
    if (format == JOBSPEC_SHORT)
        short_format_write(&json, &shown, a);
    else
        long_format_write(&json, &shown, a);
    return buf_take(&json, a);
}

const struct node *jobspec_tree(const struct api_job_configuration *job, enum jobspec_format format, struct arena *a)
{
    return node_read(write_compact(job, format, a), a);
}

static bool reads_back(const struct node *root, const struct api_job_configuration *job, enum jobspec_format format)
{
    struct arena a = { 0 };
    struct jobspec_report report = { .arena = &a };
    struct jobspec again;

    struct api_job_configuration expected = job_without_marks(job, &a);
    struct api_task_config task = *expected.task_config;
    expected.task_config = &task;
    if (format == JOBSPEC_SHORT) jobspec_omit_chosen_owner(&task, &a);

    bool same = root && !node_next_repeated(root, NULL) && jobspec_read(root, &again, &report) &&
                jobspec_job_equivalent(&expected, again.job);
    arena_release(&a);
    return same;
}

bool jobspec_is_lossless(const struct api_job_configuration *job, enum jobspec_format format)
{
    struct arena a = { 0 };
    bool same = reads_back(jobspec_tree(job, format, &a), job, format);
    arena_release(&a);
    return same;
}

const struct node *jobspec_short_tree(const struct api_job_configuration *job, struct arena *a)
{
    const struct api_executor_config *executor = job->task_config->executor_config;
    if (executor && !executor_runs_command(executor)) return NULL;

    const struct node *root = jobspec_tree(job, JOBSPEC_SHORT, a);
    return reads_back(root, job, JOBSPEC_SHORT) ? root : NULL;
}

enum jobspec_format jobspec_best_format(const struct api_job_configuration *job)
{
    struct arena a = { 0 };
    enum jobspec_format format = jobspec_short_tree(job, &a) ? JOBSPEC_SHORT : JOBSPEC_LONG;
    arena_release(&a);
    return format;
}

void jobspec_write(struct buf *out, const struct api_job_configuration *job, enum jobspec_format format)
{
    struct arena a = { 0 };
    json_layout(out, write_compact(job, format, &a), LAYOUT_PRETTY, 0);
    buf_addc(out, '\n');
    arena_release(&a);
}

/* Appends the field to an open object, unless it has only defaults. */
static void write_update_field(struct buf *json, const struct jobspec *spec, struct api_job_update_settings *settings,
                               struct arena *a)
{
    struct draft d = { .settings = settings,
                       .update = { .metadata = spec->update_metadata, .n_metadata = spec->n_update_metadata },
                       .arena = a };
    field_write(&d, field_named("update"), "update", json);
}

bool jobspec_has_own_update(const struct jobspec *spec)
{
    struct arena a = { 0 };
    struct buf json = { 0 };
    buf_addc(&json, '{');
    write_update_field(&json, spec, spec->settings, &a);
    bool has_field = json.len > 1;
    buf_release(&json);
    arena_release(&a);
    return has_field;
}

static struct api_job_update_settings settings_of_file(const struct jobspec *spec)
{
    /* The scope belongs to one update, stored settings have zeros for what was unset, and a client may have chosen
     * whole batches by the strategy alone. */
    struct api_job_update_settings settings = *spec->settings;
    const struct api_job_update_strategy *strategy = settings.update_strategy;
    settings.has_update_only_these_instances = false;
    settings.n_update_only_these_instances = 0;
    settings.has_sla_aware = settings.sla_aware;
    settings.has_block_if_no_pulses_after_ms = settings.block_if_no_pulses_after_ms > 0;
    if (strategy && strategy->queue_strategy) settings.wait_for_batch_completion = false;
    if (strategy && strategy->batch_strategy && !strategy->batch_strategy->autopause_after_batch)
        THRIFT_SET(&settings, wait_for_batch_completion, true);
    return settings;
}

struct str jobspec_update_text(const struct jobspec *spec, struct arena *a)
{
    struct api_job_update_settings settings = settings_of_file(spec);
    struct buf json = { 0 };
    buf_addc(&json, '{');
    write_update_field(&json, spec, &settings, a);
    struct str text = buf_take(&json, a);
    return strip_prefix(&text, "{\"update\":") ? text : STR("{}");
}

void jobspec_write_with_update(struct buf *out, const struct jobspec *spec, enum jobspec_format format)
{
    struct arena a = { 0 };
    struct str job = write_compact(spec->job, format, &a);
    struct api_job_update_settings settings = settings_of_file(spec);

    struct buf json = { 0 };
    if (format == JOBSPEC_SHORT) {
        buf_add(&json, job.p, job.n - 1); /* continue the object */
        write_update_field(&json, spec, &settings, &a);
    } else {
        buf_addf(&json, "{\"description\":%.*s,\"settings\":", STR_ARG(job));
        json_write(&json, &api_job_update_settings_desc, &settings, JSON_PLAIN);
    }
    buf_addc(&json, '}');

    json_layout(out, buf_take(&json, &a), LAYOUT_PRETTY, 0);
    buf_addc(out, '\n');
    arena_release(&a);
}
