#include "admin/client/jobfile/aurora/evaluate.h"
#include "admin/client/lib/clusters.h"
#include "admin/client/jobfile/jobfile_impl.h"
#include "admin/client/jobfile/neighbours.h"
#include "admin/client/lib/input_file.h"
#include "core/base/map.h"
#include "core/base/textfile.h"
#include "core/thrift/job_key.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define LIMIT_JOB_FILE_BYTES (16u << 20)

static bool read_json, skips_warnings;

const struct option jobfile_options[] = {
    GROUP(bind_options),
    FLAG("read-json", 0, &read_json, "never evaluate the job file as Python"),
    OPTIONS_END,
};

void jobfile_skip_warnings(void)
{
    skips_warnings = true;
}

static struct json_text source_json(const struct source *s)
{
    return s->yaml.places ? s->yaml : (struct json_text){ .json = s->text };
}

/* Each job that uses a YAML anchor finds the same mistake at the same place. */
static void warn_once(struct str text)
{
    static struct map shown;
    if (map_find(&shown, text)) return;
    map_add(&shown, ARENA_NEW(&client.arena, struct map_link), arena_str(&client.arena, text));
    warn("%s", text.p);
}

__attribute__((format(printf, 4, 0))) static void report(const struct source *s, bool is_warning, const char *at,
                                                         const char *fmt, va_list ap)
{
    if (s->status || s->is_quiet || (is_warning && skips_warnings)) return;
    struct buf text = { 0 };
    buf_adds(&text, s->path);
    if (!s->is_generated) {
        static struct text_cursor cursor; /* each of thousands of jobs may have a warning */
        struct json_text written = source_json(s);
        struct text_location where = json_text_locate(&written, &cursor, at);
        buf_addf(&text, ":%u:%u", where.line, where.column);
    }
    buf_adds(&text, ": ");
    buf_vaddf(&text, fmt, ap);
    if (is_warning)
        warn_once(str_c(buf_cstr(&text)));
    else
        fail(STATUS_CONFIG, "%s", buf_cstr(&text));
    buf_release(&text);
}

void source_error(struct source *s, const char *at, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    report(s, s->is_generated && s->is_listing, at, fmt, ap);
    va_end(ap);
    if (!s->status) s->status = STATUS_CONFIG;
}

void source_warning(const struct source *s, const char *at, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    report(s, true, at, fmt, ap);
    va_end(ap);
}

/* ---- the text ---- */

static enum status read_bytes(struct source *s, struct buf *out)
{
    bool is_stdin = strcmp(s->path, "-") == 0;
    int err = input_read_bytes(is_stdin ? NULL : s->path, LIMIT_JOB_FILE_BYTES - 1, out);
    if (is_stdin) s->path = "standard input";
    if (err == EFBIG) return fail(STATUS_CONFIG, "%s is too large for a job file", s->path);
    return err ? fail(STATUS_CONFIG, "%s: %s", s->path, strerror(err)) : STATUS_OK;
}

/* Their names, in client.arena. */
static struct texts find_unused_binds(const struct bindings *b, struct str text)
{
    struct texts unused = { 0 };
    for (uint32_t i = 0; i < b->n; i++)
        if (!strstr(text.p, textf("{{%s}}", b->names[i].p))) texts_add(&unused, b->names[i].p);
    return unused;
}

/* ---- jobs ---- */

static void print_report(struct source *s, const struct jobspec_report *found)
{
    for (uint32_t i = 0; i < found->n_warnings; i++)
        source_warning(s, found->warnings[i].at, "%s", found->warnings[i].text.p);
    if (found->error.text.p) source_error(s, found->error.at, "%s", found->error.text.p);
}

static void read_job(struct source *s, const struct node *n, struct job *ret)
{
    if (is_aurora_job(n)) {
        ret->settings = jobspec_default_settings(&client.arena);
        aurora_job_read(s, n, ret);
        return;
    }

    struct jobspec spec = { 0 };
    struct jobspec_report found = { .arena = &client.arena, .braces_are_text = s->bindings.is_strict };
    struct jobspec_files files = files_beside(s->path);
    jobspec_read_with_files(n, &files, &spec, &found);
    print_report(s, &found);
    *ret = (struct job){ .cluster = spec.cluster.p,
                         .description = spec.job,
                         .settings = spec.settings,
                         .update_metadata = spec.update_metadata,
                         .n_update_metadata = spec.n_update_metadata };
}

/* Aurora's client takes Python under any file name, and a file named .aurora may hold JSON. */
static bool is_python(const struct source *s)
{
    const char *extension = strrchr(s->path, '.');
    if (read_json || (extension && strcasecmp(extension, ".json") == 0)) return false;
    struct str code = str_trim(json_strip_comments(s->text, &client.arena));
    return code.n ? !strchr("{[/", code.p[0]) : extension && strcmp(extension, ".aurora") == 0;
}

static bool is_yaml(const struct source *s)
{
    const char *extension = strrchr(s->path, '.');
    if (!extension) extension = "";
    if (strcasecmp(extension, ".yaml") == 0 || strcasecmp(extension, ".yml") == 0) return true;
    return strcasecmp(extension, ".json") != 0 && strcmp(extension, ".aurora") != 0 && yaml_is_likely(s->text);
}

/* A file has one job, a list of jobs, or {"jobs": [..]}. */
static const struct node *first_job(const struct node *root)
{
    const struct node *list = node_member(root, "jobs");
    if (list && list->kind == NODE_ARRAY) return list->first;
    return root && root->kind == NODE_ARRAY ? root->first : root;
}

/* A file with "jobs", or Aurora's JSON, may have further fields of any name. */
static bool is_compose_file(const struct node *root)
{
    const struct node *services = node_member(root, "services");
    return services && services->kind == NODE_OBJECT && first_job(root) == root && !is_aurora_job(root);
}

static const struct node *parse_yaml(struct source *s)
{
    struct yaml_reader r = { .arena = &client.arena,
                             .max_bytes = LIMIT_JOB_FILE_BYTES,
                             .rewrite = bindings_apply_yaml,
                             .rewrite_arg = &s->bindings,
                             .keeps_text = jobspec_yaml_keeps_text };
    if (!yaml_to_json(&r, s->text, &s->yaml)) {
        fail(STATUS_CONFIG, "%s:%u:%u: %s", s->path, r.error_at.line, r.error_at.column, r.error.p);
        return NULL;
    }

    const char *at, *why;
    s->text = s->yaml.json;
    const struct node *root = node_parse(s->text, &client.arena, &at, &why);
    if (!root) source_error(s, at, "%s", why);
    return root;
}

static const struct node *parse_json(struct source *s)
{
    /* By Aurora's rules the fields of a job take precedence over --bind, so its text must stay as it is. */
    const char *at, *why;
    struct str text = s->text;
    s->text = json_strip_comments(text, &client.arena);
    const struct node *root = read_json ? node_parse(s->text, &client.arena, &at, &why) : NULL;
    if (!root || !is_aurora_job(first_job(root))) {
        s->text = bindings_apply_json(&s->bindings, text);
        root = node_parse(s->text, &client.arena, &at, &why);
    }
    if (!root) source_error(s, at, "%s", why);
    return root;
}

static const struct node *parse(struct source *s, struct str written, bool is_application)
{
    s->text = written;
    s->bindings = binds_for_file(is_application);
    return is_yaml(s) ? parse_yaml(s) : parse_json(s);
}

/* Only the parsed file tells that it is that of an application. It is then read again, by the stricter rules. */
static const struct node *parse_application(struct source *s, struct str written, struct jobs *ret)
{
    const struct node *root = parse(s, written, true), *application = jobspec_application(root);
    if (!application) return root;

    /* A subcommand that needs only the keys of the jobs needs no other values. */
    struct text_location at;
    struct str error = bindings_error(&s->bindings, written, &at);
    if (error.p && ((!skips_warnings && !s->is_listing) || strchr(application->string.p, '{'))) {
        fail(STATUS_CONFIG, "%s:%u:%u: %s", s->path, at.line, at.column, error.p);
        return NULL;
    }

    struct jobspec_report found = { .arena = &client.arena };
    ret->release = jobspec_begin_release(application, &s->bindings, &found);
    if (ret->release && written.n <= LIMIT_RELEASE_TEXT_BYTES) ret->release->file_text = written;
    print_report(s, &found);
    return ret->release ? root : NULL;
}

static bool fits(const struct job *j, const struct job_key *key)
{
    return j->description->key && job_key_eq(j->description->key, &key->job) &&
           (!j->cluster || strcmp(j->cluster, key->cluster) == 0);
}

static enum status read_text(struct source *s)
{
    struct buf content = { 0 };
    uint32_t line = 0;
    enum status st = read_bytes(s, &content);
    const char *problem = st ? NULL : textfile_decode(&content, &line);
    s->text = buf_take(&content, &client.arena);
    if (!problem) return st;

    /* Aurora's job files may declare another encoding (PEP 263), so Python decodes them or names the line. */
    if (strlen(s->text.p) == s->text.n && !is_yaml(s) && is_python(s)) return STATUS_OK;
    return fail(STATUS_CONFIG, "%s:%u: %s", s->path, line, problem);
}

static enum status read_file(struct source *s, struct jobs *ret)
{
    enum status st = read_text(s);
    const struct texts *binds;
    if (!st) st = binds_read(&binds);
    if (st) return st;
    ret->release = NULL;
    if (!is_yaml(s) && is_python(s)) return aurora_file_read(s, binds, ret);

    s->is_strict = read_json;
    struct str text = s->text;
    const struct node *root = parse(s, text, false);
    if (jobspec_application(root)) root = parse_application(s, text, ret);
    struct texts unused = find_unused_binds(&s->bindings, text);
    if (!root) return STATUS_CONFIG;

    if (is_compose_file(root))
        return fail(STATUS_CONFIG,
                    "%s is a Docker Compose file. Convert it first:\n"
                    "  aurora job import --application ROLE/ENV/NAME --host HOST %s >app.yaml",
                    s->path, s->path);

    struct jobspec_report found = { .arena = &client.arena };
    struct json_text written = source_json(s);
    root = jobspec_jobs_of_file(root, &written, &found);
    print_report(s, &found);
    if (!root) return STATUS_CONFIG;

    ret->n = 0;
    for (const struct node *n = first_job(root); n; n = n->next) ret->n++;
    ret->v = ARENA_ARRAY(&client.arena, struct job, ret->n);
    uint32_t i = 0;
    for (const struct node *n = first_job(root); n && !s->status; n = n->next, i++) {
        read_job(s, n, &ret->v[i]);
        ret->v[i].node = n;
        ret->v[i].has_application = ret->release != NULL;
        ret->v[i].file_text = source_json(s);

        /* A job that is not wanted may need other names. Aurora's format rejects every unbound one. */
        if (s->status || is_aurora_job(n) || ret->release) continue;
        if (!s->wanted || ret->n == 1 || fits(&ret->v[i], s->wanted)) reject_mistyped_binds(s, n, &unused);
    }
    return s->status;
}

enum status jobfile_read(const char *path, struct jobs *ret)
{
    return read_file(&(struct source){ .path = path, .is_listing = true }, ret);
}

static const char *describe(const struct job *j, const char *cluster)
{
    return j->description->key ? job_text(j->cluster ? j->cluster : cluster, j->description->key)
                               : "(a job without a key)";
}

/* The file says which job is meant, and perhaps where. */
static enum status take_key(const char *path, const struct jobs *all, uint32_t i, struct job_key *key)
{
    const struct job *j = &all->v[i];
    const struct api_job_key *job = j->description->key;
    if (!job && all->n > 1)
        return fail(STATUS_CONFIG, "%s: job %u has no key. Add \"job\": \"role/environment/name\"", path, i + 1);
    if (!job) return fail(STATUS_CONFIG, "%s has no job key. Add \"job\": \"role/environment/name\"", path);
    if (!j->cluster && !cluster_has_default())
        return fail(STATUS_CONFIG, "The cluster is missing. Specify CLUSTER/%s", job_text("", job) + 1);
    key->cluster = j->cluster ? j->cluster : DEFAULT_CLUSTER;
    key->job = *job;
    key->text = job_text(key->cluster, job);
    return STATUS_OK;
}

static enum status read_some_jobs(const char *path, const struct job_key *key, struct jobs *ret)
{
    if (!key->cluster && is_instances_key(path, &(struct job_key){ 0 }) && access(path, F_OK) != 0)
        return fail(STATUS_USAGE, "The job file is missing after %s.", path);
    enum status st = read_file(&(struct source){ .path = path, .wanted = key->cluster ? key : NULL }, ret);
    return !st && !ret->n ? fail(STATUS_CONFIG, "%s: the file contains no job", path) : st;
}

enum status jobfile_find(const char *path, struct job_key *key, struct job *ret)
{
    struct jobs all = { 0 };
    enum status st = read_some_jobs(path, key, &all);
    if (st) return st;
    if (!key->cluster) {
        if (all.n > 1) return fail(STATUS_CONFIG, "%s has several jobs. Specify one as CLUSTER/ROLE/ENV/NAME", path);
        *ret = all.v[0];
        return take_key(path, &all, 0, key);
    }
    if (all.n == 1 && !all.v[0].description->key) {
        jobspec_set_key(all.v[0].description, &key->job, &client.arena);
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
    const char *jobs = buf_take(&candidates, &client.arena).p;
    if (found == 1) return STATUS_OK;
    return fail(STATUS_CONFIG, "%s has %s %s. Its jobs are:%s", path, found ? "more than one job" : "no job", key->text,
                jobs);
}

bool jobfile_is_meant(const char *text, bool is_valid_key)
{
    if (strcmp(text, "-") == 0) return true;

    /* A path with slashes can also be a key, and remains one unless its name says otherwise. */
    struct str extension = lower_case(str_c(strrchr(text, '.')));
    if (is_valid_key && !is_listed(extension, ".yaml .yml .json .aurora")) return false;

    struct stat st;
    return stat(text, &st) == 0 && !S_ISDIR(st.st_mode);
}

enum status jobfile_select(const char *path, const struct job_key *key, struct jobs *ret, struct job_key **ret_keys)
{
    if (key->cluster) {
        *ret = (struct jobs){ .v = ARENA_NEW(&client.arena, struct job), .n = 1 };
        *ret_keys = ARENA_NEW(&client.arena, struct job_key);
        **ret_keys = *key;
        return jobfile_find(path, *ret_keys, ret->v);
    }

    enum status st = read_some_jobs(path, key, ret);
    if (st) return st;
    *ret_keys = ARENA_ARRAY(&client.arena, struct job_key, ret->n);
    for (uint32_t i = 0; i < ret->n && !st; i++) {
        (*ret_keys)[i] = *key;
        st = take_key(path, ret, i, &(*ret_keys)[i]);
    }
    return st;
}
