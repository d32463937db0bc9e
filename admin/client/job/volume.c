/* aurora volume list and delete */
#include "admin/client/job/backup_ages.h"
#include "admin/client/job/transfer_watch.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"

#include <stdio.h>

static struct {
    struct job_pattern pattern;
    struct job_key key;
    const char *id;
    bool all, dry_run, ask, yes, shared, with_data;
} o;

static const char *instance_text(const struct cluster *c, const struct api_persistent_volume *v)
{
    return data_name(c, v->job, v->instance);
}

/* ---- list ---- */

static bool are_of_one_instance(const struct api_persistent_volume *a, const struct api_persistent_volume *b)
{
    return a->instance == b->instance && job_key_eq(a->job, b->job);
}

/* The list is sorted by instance. */
static bool has_spare(const struct api_volumes_result *all, const struct api_persistent_volume *v)
{
    const struct api_persistent_volume *other = v;
    while (other > all->volumes && are_of_one_instance(other - 1, v)) other--;
    for (; other < all->volumes + all->n_volumes && are_of_one_instance(other, v); other++)
        if (other->spare) return true;
    return false;
}

static const char *state_text(const struct api_volumes_result *all, const struct api_persistent_volume *v)
{
    if (v->lost) return "lost";
    if (v->incomplete && v->state != API_VOLUME_STATE_DELETING) return "incomplete";
    if (v->undecided && v->state != API_VOLUME_STATE_DELETING) return "undecided";
    if (v->state == API_VOLUME_STATE_CREATING) return "creating";
    if (v->state == API_VOLUME_STATE_DELETING) return "deleting";
    if (v->task_id.p) return "in use";
    if (v->other_role) return "other role";
    if (v->spare) return v->not_offered ? "spare, not offered" : "spare";
    if (v->not_offered) return "not offered";

    /* Beside a spare, "unused" would look like the one to delete. */
    return has_spare(all, v) ? "current" : "unused";
}

/* One word, so that the columns after it can be counted. */
static const char *use_text(const struct api_persistent_volume *v)
{
    if (!v->has_used_bytes || v->size_mb <= 0) return "-";
    return textf("%lld%%", (long long)data_percent(v->used_bytes, v->size_mb));
}

static void print_volumes(const struct cluster *c, const struct api_volumes_result *all)
{
    if (!all->n_volumes) {
        say("No volumes.");
        return;
    }

    struct table_out table = { 0 };
    table_row(&table, "INSTANCE", "STATE", "SIZE", "HOST", "USED", "ID", NULL);
    for (const struct api_persistent_volume *v = all->volumes; v < all->volumes + all->n_volumes; v++)
        table_row(&table, instance_text(c, v), state_text(all, v), size_text(v->size_mb), one_line(v->host),
                  use_text(v), one_line(v->id), NULL);
    table_print(&table);
}

static const char *copy_state_text(const struct api_shared_directory *d, const struct api_directory_copy *copy)
{
    if (str_eq(copy->id, d->deletion_id)) return "deleting";
    if (copy->state == API_VOLUME_STATE_READY) return "spare";
    return copy->state == API_VOLUME_STATE_CREATING ? "incomplete" : "deleting";
}

static void print_directories(const struct cluster *c, const struct api_volumes_result *all)
{
    if (!all->n_directories) {
        say("No shared directories.");
        return;
    }

    struct table_out table = { 0 };
    table_row(&table, "DIRECTORY", "STATE", "SINCE", "ID", NULL);
    for (const struct api_shared_directory *d = all->directories; d < all->directories + all->n_directories; d++) {
        const char *name = job_text(c->name, d->key);
        if (!d->absent) table_row(&table, name, d->lost ? "lost" : "current", "-", "-", NULL);
        for (uint32_t i = 0; i < d->n_copies; i++)
            table_row(&table, name, copy_state_text(d, &d->copies[i]), time_text(d->copies[i].changed_ms),
                      one_line(d->copies[i].id), NULL);
    }
    table_print(&table);
}

static void select_listed(struct api_volumes_result *all)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < all->n_volumes && !o.shared; i++)
        if (job_pattern_fits(&o.pattern, all->volumes[i].job)) all->volumes[n++] = all->volumes[i];
    all->n_volumes = n;

    n = 0;
    for (uint32_t i = 0; i < all->n_directories; i++)
        if (job_pattern_fits(&o.pattern, all->directories[i].key)) all->directories[n++] = all->directories[i];
    all->n_directories = n;
    transfers_select(&o.pattern, all);
    if (!all->offsite) return;

    n = 0;
    for (uint32_t i = 0; i < all->offsite->n_items; i++) {
        const struct api_offsite_item *item = &all->offsite->items[i];
        if (o.shared && item->kind != API_OFFSITE_KIND_DIRECTORY) continue;
        if (!item->job || job_pattern_fits(&o.pattern, item->job)) all->offsite->items[n++] = *item;
    }
    all->offsite->n_items = n;
}

static enum status list(struct cluster *c)
{
    struct api_volumes_result all = { 0 };
    struct api_list_volumes_args args = { .role = job_pattern_role(&o.pattern) };
    enum status st = rpc_fetch(c, API_METHOD_LIST_VOLUMES, &args, &api_volumes_result_desc, &all);
    if (st) return st;

    select_listed(&all);
    if (client.json) return print_json(&api_volumes_result_desc, &all);
    if (o.shared)
        print_directories(c, &all);
    else
        print_volumes(c, &all);

    /* Scripts read the table, so all else goes to standard error. */
    (void)fflush(stdout);
    struct texts ages = backup_ages(c, &all);
    for (uint32_t i = 0; i < ages.n; i++) say("%s", ages.v[i]);
    if (!o.shared && all.n_directories) say("Shared directories: %u. --shared lists them.", all.n_directories);
    transfers_print(c, &all);
    return STATUS_OK;
}

static const struct option list_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/NAME]]]", parse_job_pattern, &o.pattern, "the jobs; '*' is a wildcard"),
    FLAG("shared", 0, &o.shared, "list shared directories and their spares instead"),
    OPTIONS_END,
};

const struct verb volume_list = {
    .name = "list",
    .summary = "List the persistent volumes of jobs with \"data\"",
    .description = "It includes those of jobs that were stopped, scaled down or forgotten. The age of each off-site "
                   "backup follows on standard error.",
    .options = list_options,
    .run_in = list,
};

/* ---- delete ---- */

static bool is_selected(const struct api_persistent_volume *v)
{
    if (v->state == API_VOLUME_STATE_DELETING || (o.id && !str_eq(v->id, str_c(o.id)))) return false;
    for (uint32_t i = 0; i < o.key.n_instances; i++)
        if (o.key.instances[i] == v->instance) return true;
    return !o.key.has_instances;
}

/* Keeps only the selected volumes, which are sorted by instance. Nothing is deleted unless all of them can be. */
static enum status select_volumes(struct cluster *c, struct api_volumes_result *list)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < list->n_volumes; i++)
        if (is_selected(&list->volumes[i])) list->volumes[n++] = list->volumes[i];
    list->n_volumes = n;
    if (!n) return fail(STATUS_PARAMETER, "%s has no such volume. See 'aurora volume list'.", o.key.text);

    enum status st = STATUS_OK;
    for (uint32_t i = 0; i < n && !st; i++) {
        const struct api_persistent_volume *v = &list->volumes[i];
        if (i && !o.all && v[-1].instance == v->instance)
            return fail(STATUS_PARAMETER, "%s has several volumes. Choose one with --id.", instance_text(c, v));
        st = rpc_try(c, API_METHOD_DELETE_VOLUME,
                     &(struct api_delete_volume_args){ .job = &o.key.job, .volume_id = v->id });
    }
    return st;
}

/* The scheduler cannot destroy every volume. It then only detaches it from its instance, and warns. */
static const char *outcome_text(const struct api_persistent_volume *v)
{
    if (v->other_role || v->inferred) return o.dry_run ? "Would detach" : "Detached";
    return o.dry_run ? "Would delete" : "Deleted";
}

/* Only --ask asks: an existing script may be started from a terminal. */
static enum status confirm_deletion(struct cluster *c, const struct api_volumes_result *chosen)
{
    bool asks = o.ask && !o.yes && !o.dry_run;
    if (!asks && !o.dry_run) return STATUS_OK;
    if (asks && !user_can_be_asked()) return fail(STATUS_USAGE, "--ask needs a terminal, or else --yes.");

    for (const struct api_persistent_volume *v = chosen->volumes; v < chosen->volumes + chosen->n_volumes; v++) {
        rpc_resume_warnings(NULL);
        rpc_preview(c, API_METHOD_DELETE_VOLUME,
                    &(struct api_delete_volume_args){ .job = &o.key.job, .volume_id = v->id });
    }
    rpc_resume_warnings(NULL);
    const char *question =
        textf("Destroy %s of %s, with all data?", plural(chosen->n_volumes, "volume"), job_text(c->name, &o.key.job));
    if (asks && !user_agrees(question)) return fail(STATUS_FAILED, "Nothing was deleted.");
    return STATUS_OK;
}

static enum status delete_of_directory(struct cluster *c)
{
    if (o.all || o.key.has_instances) return usage_error(&volume_delete, "--shared excludes instances and --all");

    /* An unset variable after --id must not select the directory itself. */
    if (o.id && !*o.id) return usage_error(&volume_delete, "--id must not be empty");

    struct api_delete_volume_args args = { .job = &o.key.job, .volume_id = str_c(o.id ? o.id : "") };
    if (o.with_data && !o.id) args.volume_id = STR("current");
    THRIFT_SET(&args, shared, true);
    enum status st = rpc_try(c, API_METHOD_DELETE_VOLUME, &args);
    if (st) return st;

    const char *what = textf("the %s of %s", o.id ? "spare" : "files", o.key.text);
    if (o.ask && !o.yes && !o.dry_run) {
        if (!user_can_be_asked()) return fail(STATUS_USAGE, "--ask needs a terminal, or else --yes.");
        if (!user_agrees(textf("Delete %s?", what))) return fail(STATUS_FAILED, "Nothing was deleted.");
    }

    if (!o.dry_run) st = rpc_do(c, API_METHOD_DELETE_VOLUME, &args, RPC_ONCE);
    return st ? st
              : output_result(&api_delete_volume_args_desc, &args, "%s %s.", o.dry_run ? "Would delete" : "Deleted",
                              what);
}

static enum status delete_volumes(struct cluster *c)
{
    if (o.shared) return delete_of_directory(c);
    if (o.with_data) return usage_error(&volume_delete, "--with-data needs --shared");
    if (o.all == (o.key.has_instances || o.id))
        return usage_error(&volume_delete, "name the instances (JOB/0-2) or a volume (--id), or else give --all");

    struct api_volumes_result chosen = { 0 };
    enum status st = rpc_fetch(c, API_METHOD_LIST_VOLUMES, &(struct api_list_volumes_args){ .job = &o.key.job },
                               &api_volumes_result_desc, &chosen);
    if (!st) st = select_volumes(c, &chosen);
    if (!st) st = confirm_deletion(c, &chosen);

    for (uint32_t i = 0; i < chosen.n_volumes && !st; i++) {
        struct api_persistent_volume *v = &chosen.volumes[i];
        struct api_delete_volume_args args = { .job = &o.key.job, .volume_id = v->id };
        if (!o.dry_run) st = rpc_do(c, API_METHOD_DELETE_VOLUME, &args, RPC_REPEAT);
        if (!o.dry_run) v->state = API_VOLUME_STATE_DELETING;
        if (!st && !client.json)
            printf("%s the volume of %s on %s (%s)%s%s.\n", outcome_text(v), instance_text(c, v), one_line(v->host),
                   size_text(v->size_mb), v->spare ? ", the spare " : "", v->spare ? one_line(v->id) : "");
    }
    if (!st && client.json) print_json(&api_volumes_result_desc, &chosen);
    if (!st && !client.json && !o.dry_run)
        say("Its agent removes the files. Keep that running while 'aurora volume list' says \"deleting\".");
    return st;
}

static const struct option delete_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_instances_key, &o.key, "the instances, such as 0 or 2-4"),
    VALUE("id", 0, "ID", parse_text, &o.id, "only the volume with this id"),
    FLAG("all", 0, &o.all, "all volumes of the job"),
    FLAG("shared", 0, &o.shared,
         "delete the shared directory ROLE/ENV/NAME if it is unused or lost, or its spare --id"),
    FLAG("with-data", 0, &o.with_data,
         "with --shared: delete the files now, instead of keeping them as a spare for a week"),
    FLAG("dry-run", 0, &o.dry_run, "show what would be deleted"),
    FLAG("ask", 0, &o.ask, "ask at the terminal first"),
    FLAG("yes", 'y', &o.yes, "do not ask, even with --ask"),
    OPTIONS_END,
};

const struct verb volume_delete = {
    .name = "delete",
    .summary = "Destroy the volumes of instances, with their data",
    .description =
        "This cannot be undone. It is rejected while a task uses the volume. An instance that is pending, or "
        "starts later, gets a spare if it has one, or else an empty volume on any agent. The volume of an agent "
        "that is down is destroyed if the agent returns.",
    .options = delete_options,
    .run_in = delete_volumes,
};
