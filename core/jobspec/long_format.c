/* The long format: the RPC's JobConfiguration, in which the executor's data may be an object instead of a string. */
#include "core/jobspec/field.h"
#include "core/thrift/job_key.h"

/* Thermos gets the layout that Aurora's client sends. */
struct str executor_data_from_json(struct str executor, struct str json, struct arena *a)
{
    struct buf data = { 0 };
    bool is_command = str_eq(executor_configured_name(executor), COMMAND_EXECUTOR);
    json_layout(&data, json, is_command ? LAYOUT_COMPACT : LAYOUT_PYTHON, 0);
    return buf_take(&data, a);
}

const struct node *executor_data_tree(struct str data, struct arena *a)
{
    const struct node *root = data.n <= LIMIT_JOB_COMPARED_BYTES ? node_read(data, a) : NULL;
    return root && root->kind == NODE_OBJECT && !node_next_repeated(root, NULL) ? root : NULL;
}

static const struct node *executor_field(const struct node *job, const char *name)
{
    return node_member(node_member(node_member(job, "taskConfig"), "executorConfig"), name);
}

/* A copy of `text` in which its substring `part` is replaced. */
static struct str replace_part(struct str text, struct str part, struct str replacement, struct arena *a)
{
    struct buf out = { 0 };
    size_t before = (size_t)(part.p - text.p);
    buf_add(&out, text.p, before);
    buf_add_str(&out, replacement);
    buf_add(&out, part.p + part.n, text.n - before - part.n);
    return buf_take(&out, a);
}

/* ---- reading ---- */

bool is_long_format(const struct node *object)
{
    const struct node *description = node_member(object, "description");
    return (description && description->kind == NODE_OBJECT) || node_member(object, "taskConfig");
}

/* Decodes with the RPC's codec, whose messages start with the path of the value. `n` is the value in the file. */
static bool decode_struct(struct draft *d, const struct node *n, struct str json, const struct tdesc *desc, void *ret)
{
    struct buf why = { 0 };
    int err = json_read(json.p, json.n, desc, ret, d->arena, JSON_STRICT | JSON_QUOTED, &why);
    struct str message = buf_take(&why, d->arena), rest = message;
    return !err || report_error(d->report, node_at(n, str_cut(&rest, ':')), "%s", message.p);
}

static void read_configuration(struct draft *d, const struct node *n)
{
    const struct node *data = executor_field(n, "data");
    bool data_is_object = data && data->kind == NODE_OBJECT;
    struct str json = data_is_object ? replace_part(n->source, data->source, STR("\"\""), d->arena) : n->source;
    if (!decode_struct(d, n, json, &api_job_configuration_desc, d->job)) return;

    struct api_task_config *task = d->job->task_config;
    if (!task) {
        report_error(d->report, n, "field \"taskConfig\" is required");
        return;
    }
    if (data_is_object)
        task->executor_config->data =
            long_str(executor_data_from_json(task->executor_config->name, data->source, d->arena));
    if (d->job->key && task->job && !job_key_eq(d->job->key, task->job))
        report_warning(d->report, node_at(n, STR("taskConfig.job")),
                       "field \"taskConfig.job\" differs from \"key\", and is ignored");
}

void long_format_read(struct draft *d, const struct node *object)
{
    const struct node *description = node_member(object, "description"), *settings = node_member(object, "settings");
    read_configuration(d, description ? description : object);
    if (!description) return;

    for (const struct node *n = object->first; n; n = n->next)
        if (n != description && n != settings)
            report_warning(d->report, n, "field %s is ignored beside \"description\"",
                           report_quote(d->report, n->name));

    /* The strict pass finds typos. The second one keeps the defaults of the fields that the file leaves out. */
    struct api_job_update_settings checked = { 0 };
    if (settings && decode_struct(d, settings, settings->source, &api_job_update_settings_desc, &checked))
        json_read(settings->source.p, settings->source.n, &api_job_update_settings_desc, d->settings, d->arena,
                  JSON_QUOTED, NULL);
}

/* ---- writing ---- */

void long_format_write(struct buf *out, const struct api_job_configuration *job, struct arena *a)
{
    struct api_job_configuration shown = *job;
    struct api_task_config task = *job->task_config;
    task.has_production = false; /* follows from the tier */
    shown.task_config = &task;
    if (task_is_extended(&task)) { /* the name follows from the fields */
        task_set_executor(&task, COMMAND_EXECUTOR, task.executor_config->data, a);
    }
    struct buf json = { 0 };
    json_write(&json, &api_job_configuration_desc, &shown, JSON_PLAIN);
    struct str text = buf_take(&json, a);

    /* JSON data is easier to edit as an object, provided that reading it gives the same bytes. */
    const struct api_executor_config *e = task.executor_config;
    struct str given = executor_data(e, a);
    if (e && executor_data_tree(given, a) && str_eq(given, executor_data_from_json(e->name, given, a))) {
        const struct node *data = executor_field(node_read(text, a), "data");
        struct str inlined = data ? replace_part(text, data->source, given, a) : text;
        if (node_read(inlined, a)) text = inlined; /* it may now be nested too deeply */
    }
    buf_add_str(out, text);
}
