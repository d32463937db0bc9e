/* aurora app destroy */
#include "admin/client/job/release.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_key.h"

#include <stdio.h>

enum { POLL_MS = 200, FILES_MS = 60 * 1000 };

static struct {
    struct job_key key;
    bool with_data, if_exists, yes, dry_run, detach;
} o;

static const char *name_text(void)
{
    return job_key_text(&o.key.job, &client.arena).p;
}

/* *ret is NULL if the application does not exist. */
static enum status find_application(struct cluster *c, struct arena *a, const struct api_application **ret)
{
    struct api_response *r;
    struct api_list_applications_args args = { .role = o.key.job.role };
    enum status st = rpc_ask(c, API_METHOD_LIST_APPLICATIONS, &args, RPC_REPEAT, a, &r);
    if (!st) *ret = application_among(r->result->applications_result, &o.key.job);
    return st;
}

/* ---- the plan ---- */

static bool is_complete(const struct api_destruction *plan)
{
    return plan && plan->deleted && plan->kept;
}

static void print_names(FILE *out, const char *label, const struct str *names, uint32_t n)
{
    if (!n) return;
    (void)fprintf(out, "  %s:", label);
    for (uint32_t i = 0; i < n; i++) (void)fprintf(out, "%s %s", i ? "," : "", one_line(names[i]));
    (void)fprintf(out, "\n");
}

static void print_data(FILE *out, const char *heading, const struct api_environment_data *d)
{
    if (d->n_volumes || d->n_directories || d->n_secrets) (void)fprintf(out, "%s\n", heading);
    print_names(out, "volumes of", d->volumes, d->n_volumes);
    print_names(out, "shared directories", d->directories, d->n_directories);
    print_names(out, "secrets", d->secrets, d->n_secrets);
}

static void print_plan(FILE *out, const struct api_destruction *plan)
{
    if (plan->n_job_names || plan->n_hosts) (void)fprintf(out, "To be stopped and forgotten, with all releases:\n");
    print_names(out, "jobs", plan->job_names, plan->n_job_names);
    print_names(out, "their routes on", plan->hosts, plan->n_hosts);
    print_data(out, "To be deleted, except for off-site copies:", plan->deleted);
    print_data(out, o.with_data ? "To be kept, since other jobs may need them:" : "To be kept, without --with-data:",
               plan->kept);
    (void)fflush(out);
}

/* Shows the plan, and asks unless this is a dry run. */
static enum status preview(struct cluster *c, const struct api_destroy_application_args *args)
{
    const struct api_destruction *plan =
        diagnosis_try_dry_run(c, API_METHOD_DESTROY_APPLICATION, args, &client.arena).destruction;
    if (!is_complete(plan)) {
        /* Repeat the dry run, this time to print why it fails. */
        enum status st = rpc_try(c, API_METHOD_DESTROY_APPLICATION, args);
        return st ? st : fail(STATUS_NETWORK, "The scheduler cannot do a dry run at the moment.");
    }

    if (o.dry_run && client.json)
        print_json(&api_destruction_desc, plan);
    else
        print_plan(o.dry_run ? stdout : stderr, plan);
    if (o.dry_run) return STATUS_OK;

    if (!user_can_be_asked()) return fail(STATUS_USAGE, "Nothing was changed. Without a terminal, give --yes.");
    const char *question = textf("Destroy %s%s?", name_text(), o.with_data ? ", with its data" : "");
    return user_agrees(question) ? STATUS_OK : fail(STATUS_FAILED, "Nothing was changed.");
}

/* ---- waiting ---- */

/* Whether the application of this name is a new one, whose first release has waited for the destruction. */
static bool was_created_again(struct cluster *c, const struct api_destruction *plan)
{
    struct api_get_release_args args = { .application = &o.key.job };
    THRIFT_SET(&args, number, 1);
    const struct api_release_result *first =
        diagnosis_try(c, API_METHOD_GET_RELEASE, &args, &client.arena).release_result;
    return first && first->release && first->release->created_ms > plan->started_ms;
}

static enum status await_end(struct cluster *c, const struct api_destruction *plan)
{
    const char *error = NULL;
    bool exists = true, is_at_work = true, has_reported = false;
    for (struct wait w = { .pause_ms = POLL_MS }; is_at_work && wait_round(&w);) {
        struct arena a = { 0 };
        const struct api_application *app = NULL;
        enum status st = find_application(c, &a, &app);
        exists = app != NULL;
        is_at_work = app && app->destroying;
        if (app && app->destruction_error.p) error = one_line(app->destruction_error);
        if (is_at_work && !has_reported && wait_elapsed_ms(&w) > QUIET_DEPLOYMENT_MS) {
            say("%s", one_line(app->summary));
            has_reported = true;
        }
        arena_release(&a);
        if (st) return st;
    }
    if (!exists || was_created_again(c, plan)) return STATUS_OK;
    if (error) return fail(STATUS_FAILED, "The destruction of %s has failed: %s.", name_text(), error);
    return fail(STATUS_FAILED, "The destruction of %s was interrupted. Run the command again.", name_text());
}

static bool is_among(const struct api_job_key *key, const struct str *names, uint32_t n)
{
    return str_eq(key->environment, o.key.job.environment) && strs_contain(names, n, key->name);
}

static bool has_files_left(const struct api_volumes_result *all, const struct api_environment_data *deleted)
{
    for (uint32_t i = 0; i < all->n_volumes; i++) {
        const struct api_persistent_volume *v = &all->volumes[i];
        if (v->state == API_VOLUME_STATE_DELETING && is_among(v->job, deleted->volumes, deleted->n_volumes))
            return true;
    }
    for (uint32_t i = 0; i < all->n_directories; i++)
        if (is_among(all->directories[i].key, deleted->directories, deleted->n_directories)) return true;
    return false;
}

/* An agent may be down for long, so the end of this wait is only a warning. */
static void await_files(struct cluster *c, const struct api_environment_data *deleted)
{
    if (!deleted->n_volumes && !deleted->n_directories) return;

    struct api_list_volumes_args args = { .role = o.key.job.role };
    for (struct wait w = { .pause_ms = POLL_MS, .limit_ms = FILES_MS, .ends_at_timeout = true }; wait_round(&w);) {
        struct arena a = { 0 };
        const struct api_volumes_result *all = diagnosis_try(c, API_METHOD_LIST_VOLUMES, &args, &a).volumes_result;
        bool are_gone = all && !has_files_left(all, deleted);
        arena_release(&a);
        if (are_gone) return;
    }
    warn("The agents have not removed all files yet. See 'aurora volume list', also with --shared.");
}

/* ---- the command ---- */

static enum status destroy(struct cluster *c)
{
    const struct api_application *app = NULL;
    enum status st = find_application(c, &client.arena, &app);
    if (st) return st;
    if (!app && !o.if_exists)
        return fail(STATUS_PARAMETER, "Application %s does not exist. See 'aurora app list'.", name_text());

    /* ifExists lets a retry succeed after a lost response. */
    struct api_destroy_application_args args = { .application = &o.key.job };
    THRIFT_SET(&args, with_data, o.with_data);
    THRIFT_SET(&args, if_exists, true);
    if (o.dry_run || !o.yes) st = preview(c, &args);
    if (st || o.dry_run) return st;

    struct api_response *r;
    st = rpc_ask(c, API_METHOD_DESTROY_APPLICATION, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;
    const struct api_destruction *plan = r->result->destruction;
    if (!is_complete(plan)) return fail_without_result();
    if (client.json) print_json(&api_destruction_desc, plan);
    if (!client.json && o.yes) print_plan(stdout, plan);
    if (o.detach) return STATUS_OK;

    timeout_set_consequence("The scheduler continues.");
    st = await_end(c, plan);
    if (st) return st;
    await_files(c, plan->deleted);
    if (!client.json) printf(app ? "Destroyed %s.\n" : "Application %s does not exist.\n", name_text());
    return STATUS_OK;
}

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/APP", parse_job_key, &o.key, "the application"),
    FLAG("with-data", 0, &o.with_data,
         "also delete its volumes, and the shared directories and secrets that only it names"),
    FLAG("if-exists", 0, &o.if_exists, "succeed even if there is no such application"),
    FLAG("dry-run", 0, &o.dry_run, "only list what would be removed"),
    FLAG("yes", 'y', &o.yes, "do not ask"),
    FLAG("detach", 'd', &o.detach, "exit as soon as the scheduler has begun"),
    GROUP(timeout_options),
    OPTIONS_END,
};

const struct verb app_destroy = {
    .name = "destroy",
    .summary = "Stop and forget all jobs of an application, and free their routes",
    .description = "It lists what it will do, and asks. Off-site copies and the secrets of the whole role stay. "
                   "--with-data first makes a last copy of data that has backups. It keeps the secrets "
                   "for 30 days. For --with-data, a token needs --destroy besides --deploy.",
    .options = options,
    .run_in = destroy,
};
