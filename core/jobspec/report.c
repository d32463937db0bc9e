/* Errors and warnings about a job. */
#include "core/jobspec/field.h"

#include <ctype.h>

enum { QUOTED_BYTES = 60, SUGGESTED_BYTES = 32 };

static __attribute__((format(printf, 3, 0))) struct jobspec_message
format_message(struct jobspec_report *r, const struct node *at, const char *fmt, va_list args)
{
    struct buf text = { 0 };
    buf_vaddf(&text, fmt, args);
    return (struct jobspec_message){ at ? at->source.p : NULL, buf_take(&text, r->arena) };
}

bool report_error(struct jobspec_report *r, const struct node *at, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    if (!r->error.text.p) r->error = format_message(r, at, fmt, args);
    va_end(args);
    return false;
}

void report_warning(struct jobspec_report *r, const struct node *at, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    if (r->n_warnings < LIMIT_JOB_WARNINGS) r->warnings[r->n_warnings++] = format_message(r, at, fmt, args);
    va_end(args);
}

const char *report_quote(struct jobspec_report *r, struct str text)
{
    struct buf out = { 0 };
    text_json_string(&out, text.p ? utf8_cut(text, QUOTED_BYTES) : STR(""), false);
    if (text.n > QUOTED_BYTES) buf_adds(&out, "...");
    return buf_take(&out, r->arena).p;
}

bool report_mismatch(struct draft *d, const struct field *f, const struct node *n, const char *expected)
{
    struct buf got = { 0 };
    json_layout(&got, utf8_cut(n->source, QUOTED_BYTES), LAYOUT_PYTHON, 0);
    const char *advice = "";
    if (strcmp(f->name, "command") == 0 && n->kind == NODE_ARRAY)
        advice = "; a shell reads it. For a list of words, use \"args\" or \"entrypoint\" with an image";
    report_error(d->report, n, "field \"%s\" must be %s (got %s%s)%s", f->name, expected, buf_cstr(&got),
                 n->source.n > QUOTED_BYTES ? "..." : "", advice);
    buf_release(&got);
    return false;
}

unsigned edit_distance(struct str typed, const char *known)
{
    unsigned row[SUGGESTED_BYTES + 1] = { 0 };
    for (unsigned i = 0; i <= typed.n; i++) row[i] = i;
    for (; *known; known++) {
        unsigned diagonal = row[0]++;
        for (unsigned i = 1; i <= typed.n; i++) {
            unsigned best = diagonal + (tolower((unsigned char)typed.p[i - 1]) != *known);
            if (row[i] + 1 < best) best = row[i] + 1;
            if (row[i - 1] + 1 < best) best = row[i - 1] + 1;
            diagonal = row[i];
            row[i] = best;
        }
    }
    return row[typed.n];
}

/* The known name that was probably meant: a near miss, or our name for a field of another scheduler. */
static const char *suggest_name(struct str typed, const char *const *known)
{
    static const char *const synonyms[][2] = {
        { "memory", "ram" },      { "mem", "ram" },           { "cmd", "command" },   { "replicas", "instances" },
        { "count", "instances" }, { "constraints", "where" }, { "schedule", "cron" }, { "environment", "env" },
        { "interval", "every" },  { "labels", "metadata" },   { "uris", "fetch" },    { "name", "job" },
        { "static", "host" },     { "hostPort", "host" },     { "to", "container" },  { "containerPort", "container" },
        { "perms", "mode" },      { "source", "from" },       { "content", "text" },  { "checksum", "sha256" },
    };
    for (size_t i = 0; i < sizeof(synonyms) / sizeof(*synonyms); i++)
        if (str_eq(typed, str_c(synonyms[i][0]))) typed = str_c(synonyms[i][1]);

    const char *best = NULL;
    for (unsigned least = 3; *known && typed.n <= SUGGESTED_BYTES; known++) {
        unsigned distance = edit_distance(typed, *known);
        if (distance >= least) continue;
        least = distance;
        best = *known;
    }
    return best;
}

/* What takes the place of a job's field that other tools have, or NULL. */
static const char *advice_for_field(struct str typed)
{
    static const char *const advice[][2] = {
        { "user", "a command runs as the job's role, and with \"docker\" as the image's user" },
        { "healthcheck", "write \"health\", with \"path\" or \"command\"" },
        { "depends_on", "the jobs of a file are deployed in their order, each when the one before is available" },
    };
    for (size_t i = 0; i < sizeof(advice) / sizeof(*advice); i++)
        if (str_eq(typed, str_c(advice[i][0]))) return advice[i][1];
    return NULL;
}

void report_unknown_fields(struct draft *d, const struct field *f, const struct node *object, const char *const *known)
{
    for (const struct node *n = object->first; n; n = n->next) {
        const char *const *match = known;
        while (*match && !str_eq(n->name, str_c(*match))) match++;
        if (*match) continue;

        const char *advice = f ? NULL : advice_for_field(n->name);
        if (advice) {
            report_error(d->report, n, "unknown field %s; %s", report_quote(d->report, n->name), advice);
            return;
        }

        const char *meant = suggest_name(n->name, known);
        report_error(d->report, n, "unknown field %s%s%s", report_quote(d->report, n->name),
                     f ? arena_textf(d->arena, " in \"%s\"", f->name) : "",
                     meant ? arena_textf(d->arena, "; did you mean \"%s\"?", meant) : "");
        return;
    }
}
