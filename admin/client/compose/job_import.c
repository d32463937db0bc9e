/* aurora job import */
#include "admin/client/compose/routes.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/options.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"
#include "core/base/quantity.h"
#include "core/jobspec/jobspec.h"
#include "core/json/write.h"
#include "core/json/yaml.h"
#include "core/thrift/job_key.h"

#include <ctype.h>
#include <stdio.h>

#define DEFAULT_ENVIRONMENT "devel"

static struct {
    const char *key, *application, *file, *secret, *data_size;
    struct texts files, hosts;
    bool no_storage, hide_passwords, set_secrets;
} o;

/* Whether the text has this many identifiers, with or without a cluster before them. */
static bool is_key(struct str text, uint32_t wanted)
{
    uint32_t parts = 0;
    bool is_valid = text.n && text.p[text.n - 1] != '/';
    for (; text.n; parts++) is_valid &= identifier_valid(str_cut(&text, '/'));
    return is_valid && (parts == wanted || parts == wanted + 1);
}

static bool parse_application(const char *text, void *to, struct buf *why)
{
    if (is_key(with_sample_values(str_c(text)), 3)) return parse_text(text, to, why);
    return buf_fail(why, "'%s' must be ROLE/ENV/NAME or CLUSTER/ROLE/ENV/NAME", text);
}

static bool parse_host(const char *text, void *to, struct buf *why)
{
    const char *problem = host_option_parse(text, &(struct host_option){ 0 });
    if (!problem) return parse_texts(text, to, why);
    return buf_fail(why, "'%s': %s", text, problem);
}

static bool parse_key(const char *text, void *to, struct buf *why)
{
    if (is_key(with_sample_values(str_c(text)), 2)) return parse_text(text, to, why);
    return buf_fail(why, "'%s' must be ROLE/ENV or CLUSTER/ROLE/ENV", text);
}

static bool parse_size(const char *text, void *to, struct buf *why)
{
    double bytes;
    if (quantity_size(str_c(text), QUANTITY_BYTES, QUANTITY_UNIT_REQUIRED, &bytes) && bytes >= QUANTITY_MB)
        return parse_text(text, to, why);
    return buf_fail(why, "'%s' must be a size of at least 1 MB, such as 20GB", text);
}

static const struct option import_options[] = {
    VALUE("application", 0, "[CLUSTER/]ROLE/ENV/NAME", parse_application, &o.application,
          "the key of the application; it may have {{name}}"),
    VALUE("host", 0, "[SERVICE[:PORT]=]NAME", parse_host, &o.hosts,
          "publish this service, or the only one that Compose published, under the name; it may be repeated, and have "
          "a path or {{name}}"),
    FLAG("set-secrets", 0, &o.set_secrets,
         "set the secrets that the application's environment lacks, instead of printing the commands; fail if a "
         "stored one has another value"),
    GROUP(bind_options),
    VALUE("key", 0, "[CLUSTER/]ROLE/ENV", parse_key, &o.key,
          "as --application, with the name of the file's directory (default: the project's name as the "
          "role, and " DEFAULT_ENVIRONMENT ")"),
    VALUE("print-secret", 0, "NAME", parse_text, &o.secret,
          "print only the value of this secret, which comes from a variable, for 'aurora secret set'"),
    FLAG("hide-passwords", 0, &o.hide_passwords,
         "also make secrets of the passwords in the Compose file and in mounted files; fail where none can stand"),
    VALUE("data-size", 0, "SIZE", parse_size, &o.data_size, "of each job's volume (default: 1 GB)"),
    FLAG("no-storage", 0, &o.no_storage,
         "for a cluster without -shared_storage: give each job its own volume, and report what is no longer shared"),
    VALUE("file", 'f', "FILE", parse_texts, &o.files, "one of several Compose files, which are merged in their order"),
    OPTIONAL_ARGUMENT("FILE", parse_text, &o.file, "the only Compose file; '-' is standard input"),
    OPTIONS_END,
};

/* As Compose normalizes it. */
static struct str project_name(struct str text)
{
    struct buf name = { 0 };
    for (uint32_t i = 0; i < text.n; i++) {
        char c = (char)tolower((unsigned char)text.p[i]);
        if (isalnum((unsigned char)c) || (name.len && (c == '-' || c == '_'))) buf_addc(&name, c);
    }
    if (!name.len) buf_adds(&name, "compose");
    return keep_text(&name);
}

static struct str name_of_directory(const char *file)
{
    return project_name(path_last_name(path_resolved(arena_str(&client.arena, directory_of(file)).p)));
}

static struct str bound(struct str text)
{
    struct bindings bindings = binds_for_file(false);
    return bindings_apply_yaml(text, &bindings);
}

/* COMPOSE_PROJECT_NAME wins over the field `name`, and that over the directory. */
static void choose_names(struct project *p)
{
    const struct item *own = item_take(p->root, "name");
    if (own) p->name = text_of(p, own);
    p->name = project_name(variable_at(p->root, STR("COMPOSE_PROJECT_NAME")));
    p->key = o.key ? str_c(o.key) : strf("%s/" DEFAULT_ENVIRONMENT, p->name.p);
    p->bound_key = bound(p->key);
}

static enum status print_secret(const struct project *p)
{
    const struct compose_secret *secret = secret_named(p, str_c(o.secret));
    if (!secret || !secret->value.p)
        return fail(STATUS_PARAMETER, "%s has no secret %s that comes from a variable.", o.file, o.secret);

    /* `secret set` removes one line ending. */
    printf("%s\n", secret->value.p);
    return STATUS_OK;
}

static enum status print_jobs(const struct project *p)
{
    struct buf out = { 0 };
    project_write(p, &out);
    if (client.json) {
        struct json_text json;
        struct yaml_reader reader = { .arena = &client.arena, .max_bytes = UINT32_MAX };
        if (!yaml_to_json(&reader, keep_text(&out), &json))
            return fail(STATUS_CONFIG, "%s: %s", o.file, reader.error.p);
        json_layout(&out, json.json, LAYOUT_PRETTY, 0);
        buf_addc(&out, '\n');
    }
    print_buf(&out);

    /* On a terminal, the comments have said the same. */
    if (client.json || !output_is_terminal()) project_report(p);
    project_report_secrets(p);
    return STATUS_OK;
}

/* Sets o.key to the start of --application. */
static enum status check_application(void)
{
    if (o.set_secrets && o.secret) return usage_error(&job_import, "--set-secrets excludes --print-secret");
    if (!o.application) return STATUS_OK;

    const char *key = arena_str(&client.arena, (struct str){ o.application, directory_of(o.application).n - 1 }).p;
    if (o.key && strcmp(o.key, key) != 0)
        return usage_error(&job_import, "--application names the role and the environment; remove --key");
    o.key = key;
    return STATUS_OK;
}

/* Each environment has its own secrets, so --set-secrets must know which one is meant. */
static enum status check_bound_key(void)
{
    if (!o.key) return STATUS_OK;
    struct str key = bound(str_c(o.key)), rest = key, name;
    if (!is_key(with_sample_values(key), 2)) return usage_error(&job_import, "with --bind, '%s' is no ROLE/ENV", key.p);
    if (!o.set_secrets || !jobspec_next_unbound(&rest, &name)) return STATUS_OK;
    return usage_error(&job_import,
                       "add --bind %.*s=VALUE, to say where --set-secrets stores them; the file keeps %.*s",
                       (int)name.n - 4, name.p + 2, STR_ARG(name));
}

static enum status run_import(void)
{
    if (!o.file == !o.files.n) return usage_error(&job_import, "name either one FILE, or each file with -f");
    if (o.file) texts_add(&o.files, o.file);
    o.file = o.files.v[0];
    const struct texts *binds = NULL;
    enum status st = check_application();
    if (!st) st = binds_read(&binds);
    if (!st) st = check_bound_key();
    if (st) return st;

    static struct project p; /* like client.arena, its map lasts until the exit */
    p = (struct project){ .paths = o.files,
                          .path = o.file,
                          .data_size = o.data_size,
                          .lacks_storage = o.no_storage,
                          .hides_passwords = o.hide_passwords,
                          .hosts = o.hosts,
                          .binds = *binds,
                          .left_out.kind = ITEM_MAP,
                          .shared.kind = ITEM_MAP,
                          .name = name_of_directory(o.file),
                          .environment = STR(DEFAULT_ENVIRONMENT) };
    if (o.key) p.environment = path_last_name(str_c(o.key));

    /* Secrets get the application's name while the files are read, so the project's own name comes too late. */
    p.application = o.application ? path_last_name(str_c(o.application)).p : p.name.p;

    project_load(&p);
    if (p.status) return p.status;
    choose_names(&p);
    project_translate(&p);
    if (!p.status && o.set_secrets) p.status = project_set_secrets(&p);
    if (p.status) return p.status;
    return o.secret ? print_secret(&p) : print_jobs(&p);
}

const struct verb job_import = {
    .name = "import",
    .summary = "Print a Docker Compose file as a job file",
    .description =
        "Each service becomes a job of one application, with backups. Only --host publishes one. What has no "
        "equivalent "
        "is listed with its line and an alternative, in comments and on standard error. Passwords from .env, env_file "
        "and the shell become secrets. Only --set-secrets contacts the scheduler. Import once, and then edit the job "
        "file. The file keeps each {{name}}; --bind only says where its secrets belong.",
    .options = import_options,
    .run = run_import,
};
