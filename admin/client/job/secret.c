/* aurora secret set, list, copy and delete */
#include "admin/client/job/secret_value.h"
#include "admin/client/lib/consent.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/verbs.h"
#include "core/launch/task_secrets.h"
#include "core/thrift/job_key.h"
#include "core/thrift/route_login.h"

#include <stdio.h>

enum { JOBS_SHOWN = 5 };

static struct {
    struct secret_path secret;
    struct job_pattern pattern;
    const char *file, *environment, *source;
    bool force, replace;
} o;

static const char *secret_text(void)
{
    return secret_path(str_c(o.secret.role), str_c(o.environment), str_c(o.secret.name), &client.arena);
}

static const char *path_of(const struct api_secret_summary *s)
{
    return one_line(str_c(secret_path(s->role, s->environment, s->name, &client.arena)));
}

/* The environment is a part of the path, or the value of --environment. */
static enum status settle_environment(const struct verb *verb)
{
    if (!o.secret.environment) return STATUS_OK;
    if (o.environment && strcmp(o.environment, o.secret.environment) != 0)
        return usage_error(verb, "the secret's name and --environment have different environments");
    o.environment = o.secret.environment;
    return STATUS_OK;
}

static const char *jobs_text(const struct api_secret_summary *s)
{
    const char *text = "";
    for (uint32_t i = 0; i < s->n_jobs && i < JOBS_SHOWN; i++)
        text = textf("%s%s%s/%s", text, i ? ", " : "", one_line(s->jobs[i].environment), one_line(s->jobs[i].name));
    if (s->n_jobs <= JOBS_SHOWN) return text;
    return textf("%s and %s%u more", text, s->more_jobs ? "over " : "", s->n_jobs - JOBS_SHOWN);
}

/* ---- set ---- */

/* The secret may be set before its route exists, so this does not ask who uses it. */
static void warn_of_hashes(struct str value)
{
    for (unsigned number = 1; value.n; number++) {
        if (route_login_read(str_cut(&value, '\n')).kind != ROUTE_LOGIN_HASHED) continue;
        warn("Line %u has a hash, as htpasswd writes them. A route's \"password\" ignores such lines: it needs "
             "user:password.",
             number);
        return;
    }
}

static enum status set(struct cluster *c)
{
    struct api_set_secret_args args = { .role = str_c(o.secret.role), .name = str_c(o.secret.name) };
    struct api_response *r;
    enum status st = settle_environment(&secret_set);
    args.environment = str_c(o.environment);
    if (!st) st = secret_value_read(o.file, secret_text(), &args.bytes);
    if (!st && client.dry_run) return plan_show(c, API_METHOD_SET_SECRET, &args);
    if (!st) st = rpc_ask(c, API_METHOD_SET_SECRET, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;

    warn_of_hashes(args.bytes);
    if (r->n_details) say("%s", one_line(rpc_messages(r, &client.arena)));
    return output_done("{}", "Set the secret %s. Tasks get it when they start.", secret_text());
}

static const struct option set_options[] = {
    ARGUMENT("CLUSTER/ROLE[/ENV]/NAME", parse_secret_path, &o.secret,
             "the secret of one environment, or without ENV that of the whole role"),
    VALUE("environment", 0, "ENV", parse_text, &o.environment,
          "only for the jobs of this environment, where it hides the role's secret of that name"),
    VALUE("file", 'f', "FILE", parse_text, &o.file, "read the value from this file"),
    GROUP(plan_options),
    OPTIONS_END,
};

const struct verb secret_set = {
    .name = "set",
    .summary = "Store a secret, or give it a new value",
    .description = "It asks for the value without echo, or reads standard input or --file. A byte order mark and one "
                   "final line ending are removed. No command shows the value again. Running tasks keep the old one "
                   "until they restart; \"aurora job restart --if-outdated 'ROLE/*'\" restarts them.",
    .options = set_options,
    .run_in = set,
    .hint_for_unknown = "The value is no argument: type it at the prompt, or use standard input or --file.",
};

/* ---- list ---- */

static bool parse_cluster_or_role(const char *text, void *to, struct buf *why)
{
    const struct job_pattern *p = to;
    if (parse_job_pattern(text, to, why) && strcmp(p->environment, "*") == 0 && strcmp(p->name, "*") == 0) return true;
    buf_reset(why);
    return buf_fail(why, "'%s' is not a cluster or a role, such as devcluster/www-data", text);
}

static bool parse_scope(const char *text, void *to, struct buf *why)
{
    const struct job_pattern *p = to;
    bool is_valid = parse_job_pattern(text, to, why) && strcmp(p->name, "*") == 0;
    if (is_valid && (strcmp(p->environment, "*") == 0 || identifier_valid(str_c(p->environment)))) return true;
    buf_reset(why);
    return buf_fail(why, "'%s' is not a cluster, a role or an environment, such as devcluster/www-data/prod", text);
}

static void print_secrets(const struct api_secrets_result *all)
{
    uint32_t n_unreadable = 0;
    struct table_out table = { 0 };
    table_row(&table, "SECRET", "SET", "BY", "KEY", "USED BY", NULL);
    for (const struct api_secret_summary *s = all->secrets; s < all->secrets + all->n_secrets; s++) {
        const char *key = textf("%s%s", one_line(s->key_id), s->readable ? "" : " (missing)");
        table_row(&table, path_of(s), time_text(s->changed_ms), user_text(s->user), key, s->n_jobs ? jobs_text(s) : "-",
                  NULL);
        n_unreadable += !s->readable;
    }
    table_print(&table);

    if (n_unreadable)
        warn("The leading scheduler cannot decrypt %s: %s.", plural(n_unreadable, "secret"),
             all->key_id.p ? "its -secrets_key_file lacks the key" : "it has no -secrets_key_file");
}

static void select_deleted(struct api_secrets_result *all)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < all->n_deleted; i++) {
        struct api_job_key any_job = { all->deleted[i].role, all->deleted[i].environment, STR("") };
        if (!any_job.environment.p) any_job.environment = str_c(o.pattern.environment);
        if (any_job.role.p && job_pattern_fits(&o.pattern, &any_job)) all->deleted[n++] = all->deleted[i];
    }
    all->n_deleted = n;
}

static bool has_secret(const struct api_secrets_result *all, const struct api_secret_summary *wanted)
{
    for (const struct api_secret_summary *s = all->secrets; s < all->secrets + all->n_secrets; s++)
        if (str_eq(s->name, wanted->name) && str_eq(s->environment, wanted->environment) &&
            str_eq(s->role, wanted->role))
            return true;
    return false;
}

/* Scripts read the table, so these go to standard error. */
static void print_deleted(const struct api_secrets_result *all)
{
    (void)fflush(stdout);
    for (const struct api_secret_summary *s = all->deleted; s < all->deleted + all->n_deleted; s++)
        say("%s %s. 'aurora secret restore' brings it back until %s.", path_of(s),
            has_secret(all, s) ? "has had another value" : "is deleted", time_text(s->expires_ms));
}

static enum status list(struct cluster *c)
{
    struct api_secrets_result all = { 0 };
    if (strcmp(o.pattern.environment, "*") != 0) o.secret.environment = o.pattern.environment;
    enum status st = settle_environment(&secret_list);
    struct api_list_secrets_args args = { .role = job_pattern_role(&o.pattern), .environment = str_c(o.environment) };
    if (!st) st = rpc_fetch(c, API_METHOD_LIST_SECRETS, &args, &api_secrets_result_desc, &all);
    if (st) return st;

    uint32_t n = 0;
    for (uint32_t i = 0; i < all.n_secrets; i++) {
        struct api_job_key any_job = { all.secrets[i].role, str_c(o.pattern.environment), STR("") };
        if (any_job.role.p && job_pattern_fits(&o.pattern, &any_job)) all.secrets[n++] = all.secrets[i];
    }
    all.n_secrets = n;
    select_deleted(&all);

    if (client.json)
        print_json(&api_secrets_result_desc, &all);
    else if (n)
        print_secrets(&all);
    else
        say("No stored secrets.%s", all.key_id.p ? "" : " The leading scheduler has no -secrets_key_file.");
    if (!client.json) print_deleted(&all);
    return STATUS_OK;
}

static const struct option list_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV]]", parse_scope, &o.pattern, "the role or environment; by default, all"),
    VALUE("environment", 0, "ENV", parse_text, &o.environment, "only the secrets that were set for this environment"),
    OPTIONS_END,
};

const struct verb secret_list = {
    .name = "list",
    .summary = "List stored secrets, with the jobs that use them",
    .description = "It shows no values, and no files of -secrets_dir.",
    .options = list_options,
    .run_in = list,
};

/* ---- copy ---- */

static void append_names(struct str **all, uint32_t *n_all, const struct str *names, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        *all = client_grow(*all, *n_all, sizeof(**all));
        (*all)[(*n_all)++] = names[i];
    }
}

static void print_names(const struct str *names, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) printf("%s %s", i ? "," : ":", one_line(names[i]));
    printf(".\n");
}

static enum status copy(struct cluster *c)
{
    if (!o.source || !o.environment) return usage_error(&secret_copy, "--from and --to are required");
    if (strpbrk(o.pattern.role, "*?[")) return usage_error(&secret_copy, "name one role");

    struct api_copy_secrets_args args = { .role = str_c(o.pattern.role),
                                          .source = str_c(o.source),
                                          .environment = str_c(o.environment) };
    THRIFT_SET(&args, replace, o.replace);
    struct api_copy_secrets_result all = { .has_copied = true, .has_kept = true };
    do {
        struct api_copy_secrets_result batch;
        enum status st = rpc_fetch(c, API_METHOD_COPY_SECRETS, &args, &api_copy_secrets_result_desc, &batch);
        if (st) return st;
        append_names(&all.copied, &all.n_copied, batch.copied, batch.n_copied);
        append_names(&all.kept, &all.n_kept, batch.kept, batch.n_kept);
        args.after = batch.resume_after;
    } while (args.after.p);

    if (client.json) return print_json(&api_copy_secrets_result_desc, &all);
    printf("Copied %s from %s to %s", plural(all.n_copied, "secret"), o.source, o.environment);
    print_names(all.copied, all.n_copied);
    if (!all.n_kept) return STATUS_OK;
    printf("Without --replace, %s keeps its own", o.environment);
    print_names(all.kept, all.n_kept);
    return STATUS_OK;
}

static const struct option copy_options[] = {
    ARGUMENT("CLUSTER/ROLE", parse_cluster_or_role, &o.pattern, "the role"),
    VALUE("from", 0, "ENV", parse_text, &o.source, "the environment that has the secrets"),
    VALUE("to", 0, "ENV", parse_text, &o.environment, "the environment that gets them"),
    FLAG("replace", 0, &o.replace, "also overwrite the secrets that it already has"),
    OPTIONS_END,
};

const struct verb secret_copy = {
    .name = "copy",
    .summary = "Copy the secrets of one environment to another",
    .description = "The values do not leave the scheduler. You need the right to set secrets in both environments.",
    .options = copy_options,
    .run_in = copy,
};

/* ---- restore ---- */

static enum status restore(struct cluster *c)
{
    enum status st = settle_environment(&secret_restore);
    if (st) return st;

    struct api_restore_secret_args args = { .role = str_c(o.secret.role),
                                            .name = str_c(o.secret.name),
                                            .environment = str_c(o.environment) };
    st = rpc_do(c, API_METHOD_RESTORE_SECRET, &args, RPC_ONCE);
    return st ? st : output_done("{}", "Restored the secret %s. Tasks get it when they start.", secret_text());
}

static const struct option restore_options[] = {
    ARGUMENT("CLUSTER/ROLE[/ENV]/NAME", parse_secret_path, &o.secret, "the secret"),
    VALUE("environment", 0, "ENV", parse_text, &o.environment, "the environment that it was set for"),
    OPTIONS_END,
};

const struct verb secret_restore = {
    .name = "restore",
    .summary = "Bring back a secret's replaced or deleted value",
    .description =
        "A value can be restored for 30 days, and 'aurora secret list' shows until when. The present value is "
        "kept too: each further restore goes one value further back, and in the end returns to that one.",
    .options = restore_options,
    .run_in = restore,
};

/* ---- delete ---- */

static enum status delete_secret(struct cluster *c)
{
    struct api_delete_secret_args args = {
        .role = str_c(o.secret.role), .name = str_c(o.secret.name), .has_force = true, .force = o.force
    };
    enum status st = settle_environment(&secret_delete);
    args.environment = str_c(o.environment);
    if (!st && client.dry_run) return plan_show(c, API_METHOD_DELETE_SECRET, &args);
    if (!st) st = rpc_do(c, API_METHOD_DELETE_SECRET, &args, RPC_ONCE);
    return st ? st : output_done("{}", "Deleted the secret %s.", secret_text());
}

static const struct option delete_options[] = {
    ARGUMENT("CLUSTER/ROLE[/ENV]/NAME", parse_secret_path, &o.secret,
             "the secret of one environment, or without ENV that of the whole role"),
    VALUE("environment", 0, "ENV", parse_text, &o.environment, "the secret that was set for this environment"),
    FLAG("force", 0, &o.force, "also if a job uses it"),
    GROUP(plan_options),
    OPTIONS_END,
};

const struct verb secret_delete = {
    .name = "delete",
    .summary = "Delete a stored secret",
    .description = "Running tasks keep their value. New tasks that need it stay pending.",
    .options = delete_options,
    .run_in = delete_secret,
};
