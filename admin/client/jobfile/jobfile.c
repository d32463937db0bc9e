#include "admin/client/lib/clusters.h"
#include "admin/client/jobfile/jobfile_impl.h"
#include "core/base/text.h"
#include "core/thrift/job_key.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define LIMIT_JOB_FILE_BYTES (16u << 20)

static struct texts binds;
static bool ignored;

static bool parse_bind(const char *text, void *to, struct buf *why)
{
    const char *equals = strchr(text, '=');
    if (!equals || equals == text || strcspn(text, " \t{}") < (size_t)(equals - text)) {
        buf_addf(why, "'%s' does not look like name=value", text);
        return false;
    }
    return parse_texts(text, to, why);
}

const struct option jobfile_options[] = {
    VALUE("bind", 0, "NAME=VALUE", parse_bind, &binds, "replace {{NAME}} in the job file; may be repeated"),
    FLAG("read-json", 0, &ignored, NULL), /* all job files are JSON */
    OPTIONS_END,
};

void source_error(struct source *s, const char *at, const char *fmt, ...)
{
    if (s->status) return;
    s->status = STATUS_CONFIG;
    if (s->is_quiet) return;
    struct buf text = { 0 };
    buf_addf(&text, "%s:", s->path);
    text_position(&text, s->text, at);
    buf_adds(&text, ": ");
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&text, fmt, ap);
    va_end(ap);
    fail(STATUS_CONFIG, "%s", buf_cstr(&text));
    buf_release(&text);
}

/* ---- the text ---- */

static enum status read_text(struct source *s, struct buf *out)
{
    bool is_stdin = strcmp(s->path, "-") == 0;
    FILE *f = is_stdin ? stdin : fopen(s->path, "r");
    size_t n = 0;
    if (is_stdin) s->path = "standard input";
    do {
        if (f) n = fread(buf_reserve(out, 65536), 1, 65536, f);
        buf_commit(out, n);
    } while (n && out->len < LIMIT_JOB_FILE_BYTES);
    bool failed = !f || ferror(f);
    if (failed) fail(STATUS_CONFIG, "%s: %s", s->path, strerror(errno));
    if (f && !is_stdin) fclose(f);
    if (out->len >= LIMIT_JOB_FILE_BYTES) return fail(STATUS_CONFIG, "%s is too large for a job file", s->path);
    return failed ? STATUS_CONFIG : STATUS_OK;
}

/* The value for "{{name}}" at p, or NULL. */
static const char *bound_value(const char *p, size_t *ret_n)
{
    for (uint32_t i = 0; i < binds.n; i++) {
        size_t n = (size_t)(strchr(binds.v[i], '=') - binds.v[i]);
        if (strncmp(p + 2, binds.v[i], n) != 0 || strncmp(p + 2 + n, "}}", 2) != 0) continue;
        *ret_n = n + 4;
        return binds.v[i] + n + 1;
    }
    return NULL;
}

/* Values are escaped, as they stand inside JSON strings. */
static void replace_binds(struct buf *text)
{
    struct buf out = { 0 };
    for (const char *p = buf_cstr(text), *end = p + text->len; p < end; p++) {
        size_t n = 0;
        const char *value = p[0] == '{' && p[1] == '{' ? bound_value(p, &n) : NULL;
        if (!value) {
            buf_addc(&out, *p);
            continue;
        }
        struct buf quoted = { 0 };
        text_json_string(&quoted, str_c(value), false);
        buf_add(&out, quoted.data + 1, quoted.len - 2);
        buf_release(&quoted);
        p += n - 1;
    }
    buf_release(text);
    *text = out;
}

/* ---- jobs ---- */

void source_read_struct(struct source *s, const struct node *n, struct str json, const struct tdesc *d, void *obj)
{
    struct buf why = { 0 };
    if (json_read(json.p, json.n, d, obj, &client.arena, JSON_STRICT, &why) < 0) {
        const char *text = buf_cstr(&why), *colon = strstr(text, ": ");
        const struct node *at = colon ? node_at(n, (struct str){ text, (uint32_t)(colon - text) }) : n;
        source_error(s, at->source.p, "%s", text);
    }
    buf_release(&why);
}

/* ExecutorConfig.data may be written as an object. Executors get the text that Aurora's client would send. */
static struct str with_data_as_text(struct str job, struct str data, bool is_command)
{
    struct buf plain = { 0 }, text = { 0 };
    json_layout(&plain, data, is_command ? LAYOUT_COMPACT : LAYOUT_PYTHON, 0);
    buf_add(&text, job.p, (size_t)(data.p - job.p));
    text_json_string(&text, (struct str){ buf_cstr(&plain), (uint32_t)plain.len }, false);
    buf_add(&text, data.p + data.n, (size_t)(job.p + job.n - data.p - data.n));
    struct str copy = arena_str(&client.arena, (struct str){ buf_cstr(&text), (uint32_t)text.len });
    buf_release(&plain);
    buf_release(&text);
    return copy;
}

static void long_job_read(struct source *s, const struct node *n, struct job *ret)
{
    const struct node *executor = node_member(node_member(n, "taskConfig"), "executorConfig");
    const struct node *data = node_member(executor, "data"), *name = node_member(executor, "name");
    struct str json = n->source;
    if (data && data->kind == NODE_OBJECT)
        json = with_data_as_text(json, data->source, name && str_eq(name->string, STR("CommandExecutor")));
    ret->description = ARENA_NEW(&client.arena, struct api_job_configuration);
    source_read_struct(s, n, json, &api_job_configuration_desc, ret->description);
    if (!s->status && !ret->description->task_config) source_error(s, n->source.p, "\"taskConfig\" is missing");
    if (!s->status && ret->description->key) set_job_key(ret->description, ret->description->key);
}

/* What the file leaves out keeps its default. */
static void read_settings(struct source *s, const struct node *n, struct api_job_update_settings *to)
{
    struct api_job_update_settings checked = { 0 };
    source_read_struct(s, n, n->source, &api_job_update_settings_desc, &checked);
    if (!s->status) json_read(n->source.p, n->source.n, &api_job_update_settings_desc, to, &client.arena, 0, NULL);
}

static void read_job(struct source *s, const struct node *n, struct job *ret)
{
    const struct node *description = node_member(n, "description"), *settings = node_member(n, "settings");
    ret->settings = default_settings();
    if (n->kind != NODE_OBJECT)
        source_error(s, n->source.p, "a job is an object: {\"job\": .., \"command\": ..}");
    else if (description || node_member(n, "taskConfig"))
        long_job_read(s, description ? description : n, ret);
    else if (is_aurora_job(n))
        aurora_job_read(s, n, ret);
    else
        short_job_read(s, n, ret);
    if (description && settings) read_settings(s, settings, ret->settings);
}

enum status jobfile_read(const char *path, struct jobs *ret)
{
    struct source s = { .path = path };
    struct buf text = { 0 };
    const char *at, *why;
    if (read_text(&s, &text)) return STATUS_CONFIG;
    replace_binds(&text);
    s.text = arena_str(&client.arena, (struct str){ buf_cstr(&text), (uint32_t)text.len });
    buf_release(&text);
    struct node *root = node_parse(s.text, &client.arena, &at, &why);
    if (!root) {
        source_error(&s, at, "%s", why);
        return s.status;
    }
    struct node *first = root->kind == NODE_ARRAY ? root->first : root;
    ret->n = 0;
    for (struct node *n = first; n; n = n->next) ret->n++;
    ret->v = ARENA_ARRAY(&client.arena, struct job, ret->n);
    uint32_t i = 0;
    for (struct node *n = first; n && !s.status; n = n->next) read_job(&s, n, &ret->v[i++]);
    return s.status;
}

static bool fits(const struct job *j, const struct job_key *key)
{
    return job_key_eq(j->description->key, &key->job) && (!j->cluster || strcmp(j->cluster, key->cluster) == 0);
}

static const char *describe(const struct job *j, const char *cluster)
{
    return j->description->key ? job_text(j->cluster ? j->cluster : cluster, j->description->key)
                               : "(a job without a key)";
}

/* The file says which job is meant, and perhaps where. */
static enum status take_key(const char *path, const struct jobs *all, struct job_key *key, struct job *ret)
{
    *ret = all->v[0];
    const struct api_job_key *job = ret->description->key;
    if (all->n > 1) return fail(STATUS_CONFIG, "%s has several jobs. Say which one: CLUSTER/ROLE/ENV/NAME", path);
    if (!job)
        return fail(STATUS_CONFIG, "%s does not say which job it is. Add \"job\": \"role/environment/name\"", path);
    if (!ret->cluster && !cluster_has_default())
        return fail(STATUS_CONFIG, "In which cluster? Say CLUSTER/%s", job_text("", job) + 1);
    key->cluster = ret->cluster ? ret->cluster : DEFAULT_CLUSTER;
    key->job = *job;
    key->text = job_text(key->cluster, job);
    return STATUS_OK;
}

/* Whether somebody gave the job, but forgot the file. */
static bool is_job_instead(const char *path)
{
    struct job_key key = { 0 };
    struct buf why = { 0 };
    bool is_key = parse_instances_key(path, &key, &why) && access(path, F_OK) != 0;
    buf_release(&why);
    return is_key;
}

enum status jobfile_find(const char *path, struct job_key *key, struct job *ret)
{
    struct jobs all;
    if (!key->cluster && is_job_instead(path)) return fail(STATUS_USAGE, "The job file is missing after %s.", path);
    enum status st = jobfile_read(path, &all);
    if (!st && !all.n) st = fail(STATUS_CONFIG, "%s: there is no job in this file", path);
    if (st) return st;
    if (!key->cluster) return take_key(path, &all, key, ret);
    if (all.n == 1 && !all.v[0].description->key) {
        set_job_key(all.v[0].description, &key->job);
        *ret = all.v[0];
        return STATUS_OK;
    }
    struct buf candidates = { 0 };
    uint32_t found = 0;
    for (uint32_t i = 0; i < all.n; i++) {
        buf_addf(&candidates, "\n  %s", describe(&all.v[i], key->cluster));
        if (!fits(&all.v[i], key)) continue;
        *ret = all.v[i];
        found++;
    }
    if (found != 1)
        st = fail(STATUS_CONFIG, "%s has %s %s. Its jobs are:%s", path, found ? "more than one job" : "no job",
                  key->text, buf_cstr(&candidates));
    buf_release(&candidates);
    return st;
}
