/* aurora app list, status, history, revert and abort */
#include "admin/client/job/release.h"
#include "admin/client/job/rollout.h"
#include "admin/client/lib/consent.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_key.h"

#include <stdio.h>
#include <stdlib.h>

static struct {
    struct job_key key;
    struct job_pattern pattern;
    const char *message;
    struct revert_options revert;
} o;

static const struct option key_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/APP", parse_job_key, &o.key, "the application"),
    OPTIONS_END,
};

enum status application_fetch(struct cluster *c, struct api_job_key key, bool with_changes,
                              const struct api_application **ret)
{
    struct api_application *app = ARENA_NEW(&client.arena, struct api_application);
    *ret = app;
    struct api_get_application_args args = { .application = &key };
    if (with_changes) THRIFT_SET(&args, with_changes, true);
    return rpc_fetch_existing(c, API_METHOD_GET_APPLICATION, &args, &api_application_desc, app);
}

const struct api_application *application_among(const struct api_applications_result *all,
                                                const struct api_job_key *key)
{
    for (uint32_t i = 0; all && i < all->n_applications; i++)
        if (all->applications[i].key && job_key_eq(all->applications[i].key, key)) return &all->applications[i];
    return NULL;
}

/* ---- list ---- */

static const struct option list_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/APP]]]", parse_job_pattern, &o.pattern, "by default, all applications"),
    OPTIONS_END,
};

static int compare_keys(const void *a, const void *b)
{
    return thrift_compare(&api_job_key_desc, ((const struct api_application *)a)->key,
                          ((const struct api_application *)b)->key);
}

static const char *state_text(const struct api_application *app)
{
    if (app->destroying) return "destroying";
    if (app->is_down) return "down";
    return enum_words(&api_application_state_enum, app->state);
}

static void print_list(const struct api_applications_result *all)
{
    struct table_out table = { 0 };
    table_row(&table, "APPLICATION", "RELEASE", "STATE", "ADDRESSES", NULL);
    for (const struct api_application *app = all->applications; app < all->applications + all->n_applications; app++)
        table_row(&table, job_key_text(app->key, &client.arena).p, count_text(app->release, app->release),
                  state_text(app), addresses_text(app->addresses, app->n_addresses), NULL);
    table_print(&table);
}

static enum status list(struct cluster *c)
{
    struct api_applications_result all;
    enum status st = rpc_fetch_existing(c, API_METHOD_LIST_APPLICATIONS, &(struct api_list_applications_args){ 0 },
                                        &api_applications_result_desc, &all);
    if (st) return st;

    uint32_t n = 0;
    for (uint32_t i = 0; i < all.n_applications; i++)
        if (job_pattern_fits(&o.pattern, all.applications[i].key)) all.applications[n++] = all.applications[i];
    all.n_applications = n;
    if (n) qsort(all.applications, n, sizeof(*all.applications), compare_keys);

    if (client.json)
        print_json(&api_applications_result_desc, &all);
    else if (n)
        print_list(&all);
    else
        say("There is no application. 'aurora job run' of a file with \"application\" makes one.");
    return STATUS_OK;
}

const struct verb app_list = {
    .name = "list",
    .summary = "List the applications, with their releases and addresses",
    .options = list_options,
    .run_in = list,
};

/* ---- status ---- */

static void print_heading(const struct api_release *r, const struct api_application *app)
{
    printf("Release %d%s, %s", r->number, r->number == app->release ? " (current)" : "", time_text(r->created_ms));
    if (r->user.n) printf(", by %s", one_line(r->user));
    if (r->reverts_to) printf(", a revert to release %d", r->reverts_to);
    printf(", %s%s%s\n", enum_words(&api_release_state_enum, r->state), r->message.n ? ": " : "", one_line(r->message));

    for (uint32_t i = 0; i < r->n_values; i++)
        printf("%s%s=%s", i ? " " : "  Values: ", one_line(r->values_keys[i]), one_line(r->values[i]));
    if (r->n_values) printf("\n");
    if (r->waiting_for.n) printf("  Waiting. %s\n", one_line(r->waiting_for));
}

static void print_jobs(const struct api_application *app)
{
    struct table_out table = { 0 };
    printf("\n");
    table_row(&table, "JOB", "RELEASE", "STATE", "REASON", NULL);
    for (const struct api_application_job *j = app->jobs; j < app->jobs + app->n_jobs; j++)
        table_row(&table, job_key_text(j->key, &client.arena).p, count_text(j->release, j->release),
                  enum_words(&api_job_state_enum, j->state), one_line(j->reason), NULL);
    table_print(&table);

    for (const struct api_application_job *j = app->jobs; j < app->jobs + app->n_jobs; j++)
        if (j->note.n) printf("%s: %s\n", job_key_text(j->key, &client.arena).p, one_line(j->note));
}

enum status app_show_status(struct cluster *c, struct api_job_key key)
{
    const struct api_application *app;
    enum status st = application_fetch(c, key, false, &app);
    if (st) return st;
    if (client.json) return print_json(&api_application_desc, app);

    printf("%s\n", one_line(app->summary));
    if (app->state == API_APPLICATION_STATE_RELEASE_FAILED) release_print_last_failure(c, app, "");
    if (app->n_addresses) printf("Addresses: %s\n", addresses_text(app->addresses, app->n_addresses));
    printf("\n");
    for (const struct api_release *r = app->releases; r < app->releases + app->n_releases; r++)
        if (r == app->releases || r->number == app->release || r->number == app->active_release) print_heading(r, app);
    if (app->n_jobs) print_jobs(app);
    return STATUS_OK;
}

static enum status show_status(struct cluster *c)
{
    return app_show_status(c, o.key.job);
}

const struct verb app_status = {
    .name = "status",
    .summary = "Show which release an application and each of its jobs run",
    .options = key_options,
    .run_in = show_status,
};

/* ---- history ---- */

static void print_changes(const struct api_release *r)
{
    if (r->failure || r->replaced_by) printf("  %s\n", one_line(r->summary));

    /* The first release would list its whole file. */
    for (const struct api_release_job *j = r->jobs; r->replaces && j < r->jobs + r->n_jobs; j++) {
        bool is_removed = j->action == API_RELEASE_ACTION_STOP;
        if (is_removed || j->n_changes)
            printf("  Job %s%s\n", one_line(j->key->name), is_removed ? " is removed." : ":");
        print_field_changes(j->changes, j->n_changes);
    }
}

static enum status history(struct cluster *c)
{
    const struct api_application *app;
    enum status st = application_fetch(c, o.key.job, true, &app);
    if (st) return st;

    if (client.json) return print_json(&api_application_desc, app);
    for (uint32_t i = 0; i < app->n_releases; i++) {
        print_heading(&app->releases[i], app);
        print_changes(&app->releases[i]);
    }
    return STATUS_OK;
}

const struct verb app_history = {
    .name = "history",
    .summary = "List the last 20 releases of an application, with their values and changes",
    .options = key_options,
    .run_in = history,
};

/* ---- revert and abort ---- */

static const struct option abort_options[] = {
    GROUP(key_options),
    VALUE("message", 'm', "TEXT", parse_text, &o.message, "the reason, which is kept with the release"),
    GROUP(consent_options),
    GROUP(plan_options),
    GROUP(rollout_options),
    OPTIONS_END,
};

static const struct option revert_options[] = {
    GROUP(abort_options),
    VALUE("to", 0, "RELEASE", parse_count, &o.revert.number,
          "default: the one before the newest, if that has succeeded"),
    FLAG("keep-data-jobs", 0, &o.revert.keep_data_jobs, "leave jobs with \"data\" on their present version"),
    GROUP(full_watch_options),
    GROUP(blocked_options),
    OPTIONS_END,
};

/* The status for a call that has ended with `st`: STATUS_PARAMETER if there is no such application. */
static enum status status_of_call(struct cluster *c, enum status st)
{
    struct api_response *r;
    struct api_get_release_args args = { .application = &o.key.job };
    if (st != STATUS_REFUSED) return st;
    if (rpc_call(c, API_METHOD_GET_RELEASE, &args, RPC_REPEAT, &client.arena, &r)) return st;
    return r->response_code == API_RESPONSE_CODE_INVALID_REQUEST ? STATUS_PARAMETER : st;
}

static enum status revert(struct cluster *c)
{
    o.revert.message = o.message;
    return status_of_call(c, release_revert(c, o.key.job, o.revert));
}

const struct verb app_revert = {
    .name = "revert",
    .summary = "Return all services and cron jobs to an earlier release",
    .description =
        "It needs no file, and runs no batch job. Without --to, it undoes the newest release, and only if that "
        "has succeeded, is no revert, has changed a config or an image, and none is in progress. Otherwise it lists "
        "the numbers, and exits with 10.",
    .options = revert_options,
    .run_in = revert,
};

static enum status abort_release(struct cluster *c)
{
    const struct api_release_result *result;
    struct api_abort_release_args args = { .application = &o.key.job, .message = str_c(o.message) };
    enum status st = rpc_wait_ready(c);
    if (!st && client.dry_run) return status_of_call(c, plan_show(c, API_METHOD_ABORT_RELEASE, &args));

    struct api_response *dry = NULL;
    if (!st) st = rpc_dry_run(c, API_METHOD_ABORT_RELEASE, &args, &dry);
    if (!st) st = consent_obtain(dry->plan, API_METHOD_ABORT_RELEASE, "The release goes on.");
    if (!st) st = release_call(c, API_METHOD_ABORT_RELEASE, &args, RPC_ONCE, &result);
    return st ? status_of_call(c, st) : release_follow(c, result, GOAL_ROLLBACK);
}

const struct verb app_abort = {
    .name = "abort",
    .summary = "Roll the release in progress back, and drop the one that waits",
    .description = "It asks before it kills a batch job that is running. A revert cannot be aborted.",
    .options = abort_options,
    .run_in = abort_release,
};
