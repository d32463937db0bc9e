/* What surrounds the jobs of a file: the list `jobs`, the application, and the places where YAML's null is text. */
#include "core/jobspec/bindings.h"
#include "core/jobspec/field.h"
#include "core/json/yaml.h"
#include "core/thrift/job_key.h"

/* ---- null in YAML ---- */

static bool is_named(const struct yaml_path *p, const char *name)
{
    return p && p->name.p && str_eq(p->name, str_c(name));
}

/* A sidecar, a file or a port may have the name of a field. */
static bool is_field(const struct yaml_path *p, const char *name)
{
    if (!is_named(p, name)) return false;
    return !is_named(p->parent, "sidecars") && !is_named(p->parent, "files") && !is_named(p->parent, "ports");
}

/* Whether the values below this field are the user's own strings. The last three are in the long formats. */
static bool holds_strings(const struct yaml_path *p)
{
    static const char *const names[] = { "env",        "metadata",  "links",      "args",
                                         "entrypoint", "taskLinks", "parameters", "task" };
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (is_field(p, names[i])) return true;
    return false;
}

static bool is_executor_data(const struct yaml_path *p)
{
    return is_named(p, "data") && (is_field(p->parent, "executor") || is_field(p->parent, "executorConfig"));
}

bool jobspec_yaml_keeps_text(const struct yaml_path *at)
{
    /* An empty file. */
    if (is_named(at, "text") && at->parent && is_field(at->parent->parent, "files")) return true;

    /* Excluding the empty value is harmless. Requiring it would leave the job pending. */
    struct str attribute = at->name;
    if (is_field(at->parent, "where") && strip_prefix(&attribute, "not ")) return true;

    for (const struct yaml_path *p = at; p; p = p->parent)
        if (is_executor_data(p) || holds_strings(p->parent)) return true;
    return false;
}

/* ---- the application ---- */

/* An anchor may have the form of a key, as the image ghcr.io/org/app does. The jobs then use its value, and none has
 * its role and environment. */
static bool is_only_anchor(const struct node *application, const struct node *jobs)
{
    struct str text = application->string;
    size_t prefix = text.n - job_key_split(text).name.n;
    for (const struct node *job = jobs->first; job; job = job->next) {
        const struct node *key = node_member(job, "job");
        if (key && key->string.n && memmem(key->string.p, key->string.n, text.p, prefix)) return false;
    }

    for (const struct node *n = jobs; n; n = node_walk(jobs, n))
        if (str_eq(n->string, text)) return true;
    return false;
}

const struct node *jobspec_application(const struct node *root)
{
    const struct node *n = node_member(root, "application"), *jobs = node_member(root, "jobs");
    if (!n || n->kind != NODE_STRING || !jobs || jobs->kind != NODE_ARRAY) return NULL;

    /* A name that is still unbound counts, so that it is reported. An image with a tag, or a path, does not. */
    struct api_job_key key = job_key_split(n->string);
    const struct str parts[] = { key.role, key.environment, key.name };
    for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++) {
        struct str rest = parts[i], name;
        if (!identifier_valid(parts[i]) && !jobspec_next_unbound(&rest, &name)) return NULL;
    }
    return strpbrk(key.name.p, "/:") || is_only_anchor(n, jobs) ? NULL : n;
}

struct api_release_request *jobspec_begin_release(const struct node *application, const struct bindings *b,
                                                  struct jobspec_report *report)
{
    struct api_job_key key = job_key_split(application->string);
    if (!job_key_valid(&key))
        report_error(report, application, "field \"application\" must be ROLE/ENV/NAME (got %s)",
                     report_quote(report, application->string));
    for (const struct node *n = application->next; n; n = n->next)
        if (str_eq(n->name, application->name)) report_error(report, n, "field \"application\" is repeated");
    if (report->error.text.p) return NULL;

    struct api_release_request *request = ARENA_NEW(report->arena, struct api_release_request);
    request->application = thrift_clone(&api_job_key_desc, &key, report->arena);

    /* A value that the file does not use may be a password from a shared file, and is not stored. */
    request->values_keys = ARENA_ARRAY(report->arena, struct str, b->n);
    THRIFT_SET(request, values, ARENA_ARRAY(report->arena, struct str, b->n));
    for (uint32_t i = 0; i < b->n; i++) {
        if (!b->is_used[i]) continue;
        request->values_keys[request->n_values] = b->names[i];
        request->values[request->n_values++] = b->values[i];
    }
    return request;
}

/* ---- the list of jobs ---- */

static bool is_job_field(struct str name)
{
    for (const struct field *f = job_fields; f->name; f++)
        if (str_eq(name, str_c(f->name))) return true;
    return false;
}

static void check_beside_jobs(const struct node *n, const struct json_text *text, struct jobspec_report *report)
{
    /* The jobs use it through an alias. */
    if (json_text_is_aliased(text, n->source)) return;

    /* These names say that the field is not meant for the scheduler. */
    struct str name = n->name;
    if (strip_prefix(&name, ".") || strip_prefix(&name, "x-") || strip_prefix(&name, "$")) return;

    if (is_job_field(n->name) && n->kind != NODE_NULL)
        report_error(report, n, "field %s is beside \"jobs\", where it applies to no job; move it into each job",
                     report_quote(report, n->name));
    else if (str_eq(n->name, STR("application")))
        report_warning(report, n, "field \"application\" is ignored beside \"jobs\", because it is not ROLE/ENV/NAME");
    else
        report_warning(report, n, "field %s is ignored beside \"jobs\"", report_quote(report, n->name));
}

const struct node *jobspec_jobs_of_file(const struct node *root, const struct json_text *text,
                                        struct jobspec_report *report)
{
    const struct node *list = node_member(root, "jobs");
    if (!list) return root;

    /* Of all formats of a job, only Aurora's ignores fields that it does not know. */
    if (list->kind != NODE_ARRAY && node_member(root, "task")) return root;
    if (list->kind != NODE_ARRAY) {
        report_error(report, list, "field \"jobs\" must be a list of jobs, each with its key in \"job\"");
        return NULL;
    }

    const struct node *application = jobspec_application(root);
    for (const struct node *n = root->first; n; n = n->next) {
        if (n == list || n == application) continue;
        if (!str_eq(n->name, list->name))
            check_beside_jobs(n, text, report);
        else if (!str_eq(n->source, list->source))
            report_error(report, n, "field \"jobs\" is repeated with a different value");
    }
    if (report->error.text.p) return NULL;
    return list;
}
