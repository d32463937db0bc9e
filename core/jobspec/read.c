/* Reads a job file: what applies to both formats. */
#include "core/base/map.h"
#include "core/base/textfile.h"
#include "core/jobspec/bindings.h"
#include "core/jobspec/field.h"
#include "core/json/yaml.h"
#include "core/thrift/command_task.h"
#include "core/thrift/update_watch.h"

/* ---- defaults ---- */

struct api_job_update_settings *jobspec_default_settings(struct arena *a)
{
    struct jobspec_report report = { .arena = a };
    struct draft d = { .settings = ARENA_NEW(a, struct api_job_update_settings), .arena = a, .report = &report };
    d.settings->has_update_only_these_instances = true;
    THRIFT_SET(d.settings, min_wait_in_instance_running_ms, AURORA_WATCH_MS);
    fields_read(&d, field_named("update"), NULL);
    return d.settings;
}

void jobspec_set_key(struct api_job_configuration *job, const struct api_job_key *key, struct arena *a)
{
    job->key = job->task_config->job = thrift_clone(&api_job_key_desc, key, a);
    if (!job->owner) {
        job->owner = ARENA_NEW(a, struct api_identity);
        job->owner->user = job->key->role;
    }
    if (!job->task_config->owner) job->task_config->owner = job->owner;
}

void jobspec_default_links(struct api_task_config *task, struct arena *a)
{
    if (task->n_task_links) return;
    task->has_task_links = true;
    task->task_links_keys = ARENA_ARRAY(a, struct str, 2);
    task->task_links = ARENA_ARRAY(a, struct str, 2);

    const struct str names[] = { STR("health"), STR("http") };
    for (int i = 0; i < 2; i++) {
        if (!task_config_has_port(task, names[i])) continue;
        task->task_links_keys[task->n_task_links] = names[i];
        task->task_links[task->n_task_links++] = arena_strf(a, "http://%%host%%:%%port:%s%%", names[i].p);
    }
}

/* ---- mistakes that any value can have ---- */

/* Whether all entries of the object count even if they have the same name: constraints, metadata, executor data. */
static bool keeps_repeated_keys(const struct node *object)
{
    for (; object; object = object->parent)
        if (str_eq(object->name, STR("where")) || str_eq(object->name, STR("metadata")) ||
            str_eq(object->name, STR("data")))
            return true;
    return false;
}

/* A repeated key is an error if one of two different values would be lost. */
static void check_repeated_keys(const struct node *object, struct jobspec_report *report)
{
    const struct node *n = object->first;
    while (n && !n->is_repeated) n = n->next;
    if (!n) return;

    struct first_value {
        struct map_link link; /* first member */
        struct str source;
    };
    struct map seen = { 0 };
    for (n = object->first; n; n = n->next) {
        struct first_value *first = (struct first_value *)map_find(&seen, n->name);
        if (!first) {
            first = ARENA_NEW(report->arena, struct first_value);
            first->source = n->source;
            map_add(&seen, &first->link, n->name);
        } else if (str_eq(first->source, n->source)) {
            report_warning(report, n, "field %s is repeated", report_quote(report, n->name));
        } else if (keeps_repeated_keys(object)) {
            report_warning(report, n, "field %s is repeated; both values are kept", report_quote(report, n->name));
        } else {
            report_error(report, n, "field %s is repeated with a different value", report_quote(report, n->name));
        }
    }
    map_clear(&seen);
}

bool jobspec_next_unbound(struct str *text, struct str *ret)
{
    if (!text->n) return false;
    const char *end = text->p + text->n, *brace = memchr(text->p, '{', text->n); /* much faster than memmem() */
    const char *from = brace ? memmem(brace, (size_t)(end - brace), "{{", 2) : NULL;
    const char *to = from ? memmem(from, (size_t)(end - from), "}}", 2) : NULL;
    if (!to) return false;

    *ret = (struct str){ from, (uint32_t)(to + 2 - from) };
    *text = (struct str){ to + 2, (uint32_t)(end - to - 2) };
    return true;
}

/* Only a warning, since commands contain other programs' templates: docker inspect -f '{{.State}}'. Thermos binds its
 * own names on the agent. */
static void check_unbound_names(const struct node *n, struct str text, bool runs_thermos, struct jobspec_report *report)
{
    for (struct str whole; jobspec_next_unbound(&text, &whole);) {
        struct str name = whole;
        if (!runs_thermos || !(strip_prefix(&name, "{{thermos.") || strip_prefix(&name, "{{mesos.")))
            report_warning(report, n, "%s is not bound, and is kept as it is; --bind NAME=VALUE replaces {{NAME}}",
                           report_quote(report, whole));
    }
}

/* ---- jobs and files ---- */

bool jobspec_read(const struct node *object, struct jobspec *ret, struct jobspec_report *report)
{
    return jobspec_read_with_files(object, NULL, ret, report);
}

bool jobspec_read_with_files(const struct node *object, const struct jobspec_files *files, struct jobspec *ret,
                             struct jobspec_report *report)
{
    if (object->kind != NODE_OBJECT)
        return report_error(report, object, "a job must be an object such as {\"job\": ..., \"command\": ...}");
    for (const struct node *n = object; n; n = node_walk(object, n)) check_repeated_keys(n, report);

    struct arena *a = report->arena;
    struct draft d = {
        .job = ARENA_NEW(a, struct api_job_configuration), .files = files, .arena = a, .report = report
    };
    d.settings = jobspec_default_settings(a);
    if (is_long_format(object))
        long_format_read(&d, object);
    else
        short_format_read(&d, object);

    const struct api_executor_config *executor = d.job->task_config ? d.job->task_config->executor_config : NULL;
    bool runs_thermos = executor && !executor_runs_command(executor);
    for (const struct node *n = object; n && !report->braces_are_text; n = node_walk(object, n)) {
        check_unbound_names(n, n->name, runs_thermos, report);
        check_unbound_names(n, n->string, runs_thermos, report);
    }
    if (report->error.text.p || !d.job->task_config) return false;

    jobspec_name_executor(d.job->task_config, a);
    if (d.job->key) jobspec_set_key(d.job, d.job->key, a);
    *ret = (struct jobspec){ d.cluster, d.job, d.settings, d.update.metadata, d.update.n_metadata };
    return true;
}

/* `b` may be NULL. */
static bool make_json(struct str written, struct bindings *b, struct json_text *ret, struct jobspec_report *report)
{
    struct yaml_reader r = { .arena = report->arena,
                             .max_bytes = LIMIT_JOB_TEXT_BYTES,
                             .rewrite = b ? bindings_apply_yaml : NULL,
                             .rewrite_arg = b,
                             .keeps_text = jobspec_yaml_keeps_text };
    if (yaml_is_likely(written))
        (void)yaml_to_json(&r, written, ret);
    else
        ret->json = b ? bindings_apply_json(b, written) : json_strip_comments(written, report->arena);

    if (b && !r.error.p) r.error = bindings_error(b, written, &r.error_at);
    return !r.error.p ||
           report_error(report, NULL, "line %u, column %u: %s", r.error_at.line, r.error_at.column, r.error.p);
}

/* Returns NULL after an error. */
static const struct node *parse_file(struct str bytes, struct bindings *b, struct json_text *text,
                                     struct jobspec_report *report)
{
    if (bytes.n > LIMIT_JOB_TEXT_BYTES) {
        report_error(report, NULL, "a job file must have at most %u bytes (got %u)", LIMIT_JOB_TEXT_BYTES, bytes.n);
        return NULL;
    }

    struct buf content = { 0 };
    uint32_t line = 0;
    buf_add_str(&content, bytes);
    const char *at, *why = textfile_decode(&content, &line);
    bool ok =
        why ? report_error(report, NULL, "line %u: %s", line, why) : make_json(buf_str(&content), b, text, report);
    buf_release(&content);
    if (!ok) return NULL;

    struct arena tree = { .max_bytes = LIMIT_JOB_TREE_BYTES };
    const struct node *root = node_parse(text->json, &tree, &at, &why);
    arena_join(report->arena, &tree);
    if (!root) report->error = (struct jobspec_message){ at, str_c(why) };
    return root;
}

static void add_location(struct jobspec_message *message, const struct json_text *text, struct arena *a)
{
    if (!message->at) return;
    struct text_location where = json_text_locate(text, &(struct text_cursor){ 0 }, message->at);
    message->text = arena_strf(a, "line %u, column %u: %s", where.line, where.column, message->text.p);
}

static void add_locations(struct jobspec_report *report, const struct json_text *text)
{
    add_location(&report->error, text, report->arena);
    for (uint32_t i = 0; i < report->n_warnings; i++) add_location(&report->warnings[i], text, report->arena);
}

static bool read_sent_job(const struct node *job, struct jobspec *ret, struct jobspec_report *report)
{
    if (node_member(node_member(job, "task"), "processes"))
        return report_error(report, job, "this is the JSON format of Aurora's client; submit it with `aurora`");
    return jobspec_read(job, ret, report);
}

static bool read_only_job(const struct node *root, const struct json_text *text, struct jobspec *ret,
                          struct jobspec_report *report)
{
    const struct node *application = jobspec_application(root);
    if (application) report_warning(report, application, "field \"application\" is ignored; startRelease reads it");

    root = jobspec_jobs_of_file(root, text, report);
    if (!root) return false;
    if (root->kind == NODE_ARRAY && node_count(root) != 1)
        return report_error(report, root, "the file must have exactly one job (got %u)", node_count(root));
    return read_sent_job(first_item(root), ret, report);
}

bool jobspec_read_file(struct str bytes, struct jobspec *ret, struct jobspec_report *report)
{
    struct json_text text = { 0 };
    const struct node *root = parse_file(bytes, NULL, &text, report);
    bool ok = root && read_only_job(root, &text, ret, report);
    add_locations(report, &text);
    return ok;
}

static bool read_release(struct api_release_request *request, struct jobspec *jobs, struct json_text *text,
                         struct jobspec_report *report)
{
    struct bindings b = { .arena = report->arena,
                          .names = request->values_keys,
                          .values = request->values,
                          .n = request->n_values,
                          .is_strict = true,
                          .bytes_left = LIMIT_RELEASE_BYTES,
                          .is_used = ARENA_ARRAY(report->arena, bool, request->n_values) };
    const struct node *root = parse_file(request->file, &b, text, report), *application = jobspec_application(root);
    if (!root) return false;
    if (!application) return report_error(report, root, "the file needs \"application\": ROLE/ENV/NAME, and \"jobs\"");

    const struct api_release_request *head = jobspec_begin_release(application, &b, report);
    const struct node *list = jobspec_jobs_of_file(root, text, report);
    if (!head || !list) return false;
    if (node_count(list) > LIMIT_RELEASE_JOBS)
        return report_error(report, list, "a release must have at most %d jobs (got %u)", LIMIT_RELEASE_JOBS,
                            node_count(list));

    request->application = head->application;
    request->n_values = head->n_values;
    request->values_keys = head->values_keys;
    request->values = head->values;
    report->braces_are_text = true;
    for (const struct node *n = list->first; n; n = n->next)
        if (!read_sent_job(n, &jobs[request->n_jobs++], report)) return false;
    return true;
}

struct jobspec *jobspec_read_release(struct api_release_request *request, struct jobspec_report *report)
{
    struct json_text text = { 0 };
    struct jobspec *jobs = ARENA_ARRAY(report->arena, struct jobspec, LIMIT_RELEASE_JOBS);
    request->n_jobs = 0;
    bool ok = read_release(request, jobs, &text, report);
    add_locations(report, &text);
    return ok ? jobs : NULL;
}
