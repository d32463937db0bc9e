/* What surrounds the jobs of a file: the list `jobs`, and the places where YAML's null is text. */
#include "core/jobspec/field.h"
#include "core/json/yaml.h"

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

    for (const struct node *n = root->first; n; n = n->next) {
        if (n == list) continue;
        if (!str_eq(n->name, list->name))
            check_beside_jobs(n, text, report);
        else if (!str_eq(n->source, list->source))
            report_error(report, n, "field \"jobs\" is repeated with a different value");
    }
    if (report->error.text.p) return NULL;
    return list;
}
