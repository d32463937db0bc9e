/* aurora volume backup, backups and restore */
#include "admin/client/job/volume_backup.h"

#include "admin/client/job/volume_target.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/times.h"
#include "admin/client/lib/wait.h"
#include "core/base/text.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <stdio.h>

#define TARGET_ARGUMENT ARGUMENT("CLUSTER/ROLE/ENV/NAME/INSTANCE", parse_instances_key, &o.key, "the instance")

enum { SHORT_ID_DIGITS = 8 };

static const struct wait polling = { .pause_ms = 200, .growth_percent = 1, .max_pause_ms = 3000 };

static struct {
    struct job_key key, from;
    const char *job_file;
    struct copy_choice choice;
    int64_t copied_ms; /* of the copy that was chosen; 0 if another cluster has made it */
    bool stop, live, yes, delete;
} o;
static struct transfer_watch watch = { .key = &o.key };

static const char *short_id(struct str id)
{
    return one_line(utf8_cut(id, SHORT_ID_DIGITS));
}

/* ---- backup ---- */

/* Replaces the content of the arena. The result has `offsite`. */
static enum status look(struct cluster *c, struct api_job_key *job, struct arena *a, struct api_volumes_result **ret)
{
    struct api_response *r;
    arena_release(a);
    enum status st =
        rpc_ask(c, API_METHOD_LIST_VOLUMES, &(struct api_list_volumes_args){ .job = job }, RPC_REPEAT, a, &r);
    if (st) return st;

    *ret = r->result->volumes_result;
    if (*ret && (*ret)->offsite && !(*ret)->offsite->read_only) return STATUS_OK;
    (void)fail(STATUS_FAILED, "The scheduler that leads now makes no off-site backups.");
    return STATUS_FAILED;
}

static enum status print_outcome(const struct cluster *c, const struct api_offsite_item *item)
{
    const char *name = "the scheduler's state";
    if (item->job && item->kind == API_OFFSITE_KIND_VOLUME)
        name = textf("%s/%d", job_text(c->name, item->job), item->instance);
    else if (item->job)
        name = textf("the shared directory %s", job_text(c->name, item->job));

    if (item->error.p) return fail(STATUS_FAILED, "The backup of %s has failed: %s.", name, one_line(item->error));
    if (!item->copy_id.p) return fail(STATUS_FAILED, "There is no copy of %s.", name);
    if (item->warning.n) warn("%s: %s.", name, one_line(item->warning));
    if (!client.json)
        printf("Copied %s of %s off-site, as %s.\n", transfer_bytes_text(item->bytes), name, short_id(item->copy_id));
    return STATUS_OK;
}

enum status backups_await_all(struct cluster *c)
{
    struct arena a = { 0 };
    struct api_volumes_result *r = NULL;
    enum status st = STATUS_OK;
    for (struct wait w = polling; !st && (!r || r->offsite->pending) && wait_round(&w);) st = look(c, NULL, &a, &r);
    arena_join(&client.arena, &a);
    if (st || !r) return st;

    if (client.json) print_json(&api_offsite_status_desc, r->offsite);
    for (uint32_t i = 0; i < r->offsite->n_items; i++) {
        const struct api_offsite_item *item = &r->offsite->items[i];
        if (!item->scheduled && item->job)
            warn("%s/%d has no data.backup, and was not copied.", job_text(c->name, item->job), item->instance);
        else if (print_outcome(c, item) != STATUS_OK)
            st = STATUS_FAILED;
    }
    return st;
}

static const struct api_offsite_item *find_target(const struct api_offsite_status *all)
{
    for (uint32_t i = 0; i < all->n_items; i++) {
        const struct api_offsite_item *item = &all->items[i];
        if (!item->job || !job_key_eq(item->job, &o.key.job)) continue;
        if (watch.is_shared != (item->kind == API_OFFSITE_KIND_DIRECTORY)) continue;
        if (watch.is_shared || item->instance == o.key.instances[0]) return item;
    }
    return NULL;
}

static enum status await_backup(void)
{
    struct arena a = { 0 };
    struct api_volumes_result *r = NULL;
    const struct api_offsite_item *item = NULL;
    enum status st = STATUS_OK;
    for (struct wait w = polling; wait_round(&w);) {
        st = look(watch.cluster, &o.key.job, &a, &r);
        item = st ? NULL : find_target(r->offsite);
        if (!item || !item->pending) break;
    }
    arena_join(&client.arena, &a);
    if (st) return st;
    if (!item) return fail(STATUS_FAILED, "The data has been deleted, so it was not copied.");

    if (client.json) print_json(&api_offsite_item_desc, item);
    st = print_outcome(watch.cluster, item);
    (void)fflush(stdout);
    for (uint32_t i = 0; i < r->n_transfers; i++)
        if (r->transfers[i].instance == item->instance) watch.transfer = r->transfers[i];
    if (!st && !target_runs_again(&watch)) warn("The instance is not running yet. See 'aurora job status'.");
    return st;
}

static enum status back_up(void)
{
    enum status st = target_find(&volume_backup, &watch);
    if (st) return st;
    if (o.stop && o.live) return usage_error(&volume_backup, "--stop and --live exclude each other");

    struct api_backup_volume_args args = { .job = &o.key.job };
    TARGET_SET(&args, &watch);
    THRIFT_SET(&args, stop, o.stop);
    THRIFT_SET(&args, live, o.live);
    st = rpc_do(watch.cluster, API_METHOD_BACKUP_VOLUME, &args, RPC_REPEAT);
    if (st) return st;
    say("Waiting for the backup. 'aurora volume list' shows its progress.");
    return await_backup();
}

static const struct option backup_options[] = {
    TARGET_ARGUMENT,
    SHARED_OPTION(watch),
    FLAG("stop", 0, &o.stop, "stop the instance during the copy, whatever data.backup says"),
    FLAG("live", 0, &o.live, "let the instance run; files that it changes may be inconsistent"),
    OPTIONS_END,
};

const struct verb volume_backup = {
    .name = "backup",
    .summary = "Copy the volume of an instance off-site now",
    .description = "Waits until the copy is whole in the repository. Without data.backup, a volume in use needs --stop "
                   "or --live. The backup goes on if this command is ended.",
    .options = backup_options,
    .run = back_up,
};

/* ---- backups ---- */

static enum status ask_copies(const struct transfer_watch *w, struct api_offsite_copies *ret)
{
    struct api_job_key job = w->key->job;
    struct api_list_volume_backups_args args = { .job = &job };
    THRIFT_SET(&args, shared, w->is_shared);
    if (w->key->has_instances) THRIFT_SET(&args, instance, w->key->instances[0]);
    enum status st = rpc_fetch(w->cluster, API_METHOD_LIST_VOLUME_BACKUPS, &args, &api_offsite_copies_desc, ret);
    if (!st && ret->truncated) warn("Only the newest %u copies are listed.", ret->n_copies);
    return st;
}

static const char *rehearsal_text(const struct api_offsite_copy *copy)
{
    if (!copy->has_loads) return "-";
    return copy->loads ? "loaded" : "failing";
}

static void print_copies(const struct api_offsite_copies *all)
{
    struct table_out t = { 0 };
    bool has_marks = false;
    for (uint32_t i = 0; i < all->n_copies; i++) has_marks |= all->copies[i].has_loads;

    /* A NULL ends a row, so the last column exists only if it has a mark. */
    table_row(&t, "ID", "INSTANCE", "TIME", "AGE", "SIZE", "CLUSTER", "VOLUME", has_marks ? "REHEARSAL" : NULL, NULL);
    for (const struct api_offsite_copy *c = all->copies; c < all->copies + all->n_copies; c++) {
        const char *cluster = str_eq(c->cluster_id, all->cluster_id) ? "this" : short_id(c->cluster_id);
        table_row(&t, short_id(c->id), count_text(c->has_instance, c->instance), time_text(c->time_ms),
                  age_text(c->time_ms), transfer_bytes_text(c->bytes), cluster,
                  c->has_instance ? short_id(c->series) : "-", has_marks ? rehearsal_text(c) : NULL, NULL);
    }
    table_print(&t);

    for (const struct api_offsite_copy *c = all->copies; c < all->copies + all->n_copies; c++)
        if (c->lacks.p) printf("%s is incomplete. It lacks %s.\n", short_id(c->id), one_line(c->lacks));
}

/* Adds to *n_removed. */
static enum status delete_listed(const struct api_delete_volume_backups_args *args, uint32_t *n_removed)
{
    for (struct api_offsite_copies removed = { .truncated = true }; removed.truncated; *n_removed += removed.n_copies) {
        enum status st =
            rpc_fetch(watch.cluster, API_METHOD_DELETE_VOLUME_BACKUPS, args, &api_offsite_copies_desc, &removed);
        if (st) return st;
    }
    return STATUS_OK;
}

static enum status delete_copies(void)
{
    if (o.key.has_instances) return usage_error(&volume_backups, "--delete takes a job, without an instance");
    struct api_offsite_copies all = { 0 };
    struct api_delete_volume_backups_args args = { .job = &o.key.job };
    THRIFT_SET(&args, shared, watch.is_shared);
    enum status st = cluster_find(o.key.cluster, &watch.cluster);
    if (!st) st = rpc_try(watch.cluster, API_METHOD_DELETE_VOLUME_BACKUPS, &args);
    if (!st) st = ask_copies(&watch, &all);
    if (st) return st;

    uint32_t n_own = 0, n_removed = 0;
    for (uint32_t i = 0; i < all.n_copies; i++) n_own += str_eq(all.copies[i].cluster_id, all.cluster_id);
    if (n_own < all.n_copies) say("Copies of another cluster or generation stay: %u.", all.n_copies - n_own);

    if (n_own) {
        if (!o.yes && !client.json) print_copies(&all);
        const char *question = textf("Remove %u off-site %s for good, of", n_own, n_own == 1 ? "copy" : "copies");
        st = target_confirm(&volume_backups, &watch, o.yes, question);
        if (!st) st = delete_listed(&args, &n_removed);
        if (st) return st;
    }

    if (client.json)
        printf("{\"removed\":%u}\n", n_removed);
    else if (n_own)
        printf("Removed %u %s. The daily cleanup frees the space.\n", n_removed, n_removed == 1 ? "copy" : "copies");
    else
        say("This cluster has no off-site copy of %s.%s", target_name(&watch),
            watch.is_shared ? "" : " For a shared directory, add --shared.");
    return STATUS_OK;
}

static enum status list_copies(void)
{
    if (o.delete) return delete_copies();
    if (o.yes) return usage_error(&volume_backups, "--yes needs --delete");

    struct api_offsite_copies all = { 0 };
    enum status st =
        o.key.has_instances ? target_find(&volume_backups, &watch) : cluster_find(o.key.cluster, &watch.cluster);
    if (!st) st = ask_copies(&watch, &all);
    if (st) return st;

    if (client.json)
        print_json(&api_offsite_copies_desc, &all);
    else if (all.n_copies)
        print_copies(&all);
    else
        say("There is no off-site copy.%s", watch.is_shared ? "" : " For a shared directory, add --shared.");
    return STATUS_OK;
}

static const struct option list_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCE]", parse_instances_key, &o.key, "the job, which need not exist"),
    SHARED_OPTION(watch),
    FLAG("delete", 0, &o.delete, "remove all copies of a job or a directory that is gone"),
    FLAG("yes", 'y', &o.yes, "do not ask"),
    OPTIONS_END,
};

const struct verb volume_backups = {
    .name = "backups",
    .summary = "List the off-site copies of a job's volumes",
    .options = list_options,
    .run = list_copies,
};

/* ---- choosing a copy ---- */

/* Yields the end of the day, minute or second. */
bool parse_copy_time(const char *text, void *to, struct buf *why)
{
    struct time_span span;
    if (!time_read(text, time_now_ms(), TIME_AGO, &span, why)) return false;
    *(int64_t *)to = span.last_ms + 1;
    return true;
}

/* The copies that may be chosen without --id. */
enum candidates { WHOLE_COPIES, ALL_COPIES };

/* Another cluster may have a job of the same name, so its copies count only if this one has made none. */
static const struct api_offsite_copy *choose_copy(const struct api_offsite_copies *all, struct copy_choice choice,
                                                  enum candidates candidates)
{
    bool has_own = false;
    for (uint32_t i = 0; i < all->n_copies; i++) has_own |= str_eq(all->copies[i].cluster_id, all->cluster_id);

    for (uint32_t i = 0; i < all->n_copies; i++) {
        const struct api_offsite_copy *c = &all->copies[i];
        if (choice.id && str_has_prefix(c->id, choice.id)) return c;
        if (choice.id || (has_own && !str_eq(c->cluster_id, all->cluster_id))) continue;
        if (c->lacks.p && candidates == WHOLE_COPIES) continue;
        if (!choice.before_ms || c->time_ms < choice.before_ms) return c;
    }
    return NULL;
}

static void name_passed_over(const struct api_offsite_copies *all, const struct api_offsite_copy *chosen,
                             struct copy_choice choice)
{
    assert(all->copies);
    for (const struct api_offsite_copy *c = all->copies; c < chosen && !choice.id; c++) {
        if (choice.before_ms && c->time_ms >= choice.before_ms) continue;
        if (c->lacks.p) continue;
        say("The newer copy %s from %s is passed over: it is of another cluster or generation. --id chooses it.",
            short_id(c->id), zoned_time_text(c->time_ms));
        return;
    }
}

/* A job that was deployed anew has an empty volume or directory, whose copy is then the newest. Returns the last copy
 * of the series before, if that is much larger than each one since. */
static const struct api_offsite_copy *find_larger_predecessor(const struct api_offsite_copies *all,
                                                              const struct api_offsite_copy *chosen)
{
    int64_t most_bytes = 0;
    for (const struct api_offsite_copy *c = chosen; c < all->copies + all->n_copies; c++) {
        if (!str_eq(c->cluster_id, chosen->cluster_id)) continue;
        if (!str_eq(c->series, chosen->series)) return c->bytes / 2 > most_bytes ? c : NULL;
        if (c->bytes > most_bytes) most_bytes = c->bytes;
    }
    return NULL;
}

static void warn_of_failed_rehearsal(const struct api_offsite_copies *all, const struct api_offsite_copy *chosen)
{
    if (!chosen->has_loads || chosen->loads) return;
    warn("The last rehearsal has failed, so this dump may not load.");
    for (const struct api_offsite_copy *c = all->copies; c < all->copies + all->n_copies; c++)
        if (c->loads)
            say("The last dump that has loaded is from %s: --id %s.", zoned_time_text(c->time_ms), short_id(c->id));
}

enum status backups_choose(const struct verb *v, const struct transfer_watch *source, struct copy_choice choice,
                           struct str *ret_id)
{
    if (choice.id && choice.before_ms) return usage_error(v, "--id and --at exclude each other");
    if (choice.id && strlen(choice.id) < SHORT_ID_DIGITS) return usage_error(v, "--id needs at least 8 digits");
    struct api_offsite_copies all = { 0 };
    enum status st = ask_copies(source, &all);
    if (st) return st;

    /* A restore takes an incomplete copy only by its id. A download replaces no data. */
    const struct api_offsite_copy *newest = choose_copy(&all, choice, ALL_COPIES);
    const struct api_offsite_copy *copy = v == &volume_restore ? choose_copy(&all, choice, WHOLE_COPIES) : newest;
    if (!copy && choice.may_be_new) return STATUS_OK;
    if (!copy && newest)
        return fail(STATUS_FAILED, "There is no whole copy of %s. The newest lacks %s. --id %s chooses it.",
                    target_name(source), one_line(newest->lacks), short_id(newest->id));
    if (!copy)
        return fail(STATUS_FAILED, "There is no such copy of %s. See 'aurora volume backups%s'.", target_name(source),
                    source->is_shared ? " --shared" : "");

    bool is_unnamed = v == &volume_restore && !choice.id && !choice.before_ms && !choice.may_be_new;
    const struct api_offsite_copy *larger = is_unnamed ? find_larger_predecessor(&all, copy) : NULL;
    if (larger)
        return fail(STATUS_FAILED,
                    "The newest copy, %s, has %s. The %s before had %s in its last one, %s. Choose with --id.",
                    short_id(copy->id), transfer_bytes_text(copy->bytes), source->is_shared ? "directory" : "volume",
                    transfer_bytes_text(larger->bytes), short_id(larger->id));

    say("The copy %s of %s is from %s, and has about %s.", short_id(copy->id), target_name(source),
        zoned_time_text(copy->time_ms), transfer_bytes_text(copy->bytes));
    bool is_own = str_eq(copy->cluster_id, all.cluster_id);
    if (!is_own) say("Another cluster has made it.");
    name_passed_over(&all, copy, choice);
    if (copy != newest)
        warn("The newer copy from %s is passed over: it lacks %s. --id %s chooses it.",
             zoned_time_text(newest->time_ms), one_line(newest->lacks), short_id(newest->id));
    if (copy->lacks.p) warn("It is incomplete, and lacks %s.", one_line(copy->lacks));
    warn_of_failed_rehearsal(&all, copy);
    *ret_id = copy->id;
    o.copied_ms = is_own ? copy->time_ms : 0;
    return STATUS_OK;
}

/* ---- restore ---- */

static enum status check_restore_options(struct transfer_watch *source)
{
    enum status st = target_find(&volume_restore, &watch);
    if (!st) st = target_find(&volume_restore, source);
    if (st || strcmp(source->cluster->name, watch.cluster->name) == 0) return st;
    return usage_error(&volume_restore, "--from must name the same cluster; choose another one's copy with --id");
}

static enum status rehearse(struct api_restore_volume_args *args)
{
    THRIFT_SET(args, rehearse, true);
    int64_t began_ms = client_now_ms();
    enum status st = transfer_watch_begin(&watch, API_METHOD_RESTORE_VOLUME, args);
    if (!st) st = transfer_watch_end(&watch);
    if (st) return st;

    return output_result(&api_volume_transfer_desc, &watch.transfer,
                         "Loaded the copy %s in %lld seconds. %s is unchanged.", short_id(args->copy_id),
                         (long long)(client_now_ms() - began_ms + 999) / 1000, target_name(&watch));
}

/* restoreVolume deploys a job without the file's `update`, which the verdict and later restarts go by. */
static enum status store_update_settings(const struct job *job)
{
    struct api_deploy_request request = { .description = job->description,
                                          .settings = job->settings,
                                          .n_metadata = job->n_update_metadata,
                                          .message = STR("Restored from a dump") };
    THRIFT_SET(&request, metadata, job->update_metadata);

    /* The warnings are those of the restore, which has printed them. */
    rpc_skip_warnings();
    struct api_plan_job_result plan = { 0 };
    enum status st = rpc_fetch(watch.cluster, API_METHOD_PLAN_JOB, &(struct api_plan_job_args){ .request = &request },
                               &api_plan_job_result_desc, &plan);

    /* Store only the settings of the job that runs. Any other action would be a deployment that nobody wants. */
    if (!st && plan.action == API_DEPLOY_ACTION_NONE)
        st = rpc_do(watch.cluster, API_METHOD_APPLY_JOB, &(struct api_apply_job_args){ &request }, RPC_REPEAT);
    if (st) say("The data is restored, but the file's \"update\" is not stored. Run the file.");
    return st;
}

static enum status restore(void)
{
    bool names_no_copy = !o.choice.id && !o.choice.before_ms && !o.from.text && !watch.is_rehearsal;
    if (!o.from.text) o.from = o.key;
    struct transfer_watch source = { .key = &o.from, .is_shared = watch.is_shared };
    struct job job = { 0 };
    struct job_key key = o.key;
    struct str copy_id = { 0 };
    enum status st = check_restore_options(&source);
    if (!st && o.job_file) st = jobfile_find(o.job_file, &key, &job);
    o.choice.may_be_new = o.job_file && names_no_copy;
    if (!st) st = backups_choose(&volume_restore, &source, o.choice, &copy_id);
    if (st) return st;
    if (o.choice.may_be_new && copy_id.p) say("If the file has another image, a new dump is loaded in its place.");

    struct api_restore_volume_args args = {
        .job = &o.key.job, .copy_id = copy_id, .source = &o.from.job, .description = job.description
    };
    TARGET_SET(&args, &watch);
    if (!watch.is_shared) THRIFT_SET(&args, source_instance, o.from.instances[0]);
    THRIFT_SET(&args, stop, o.stop);
    if (watch.is_rehearsal) return rehearse(&args);
    THRIFT_SET(&args, copied_ms, o.copied_ms);
    THRIFT_SET(&args, prefers_new_dump, o.choice.may_be_new);

    const struct api_plan *plan = rpc_preview(watch.cluster, API_METHOD_RESTORE_VOLUME, &args);
    for (uint32_t i = 0; plan && i < plan->n_steps; i++) say("%s", one_line(plan->steps[i].text));
    if (plan) rpc_bind_to_plan(API_METHOD_RESTORE_VOLUME, plan->consent);

    st = target_confirm(&volume_restore, &watch, o.yes, "Use it in place of the present data of");
    if (!st) st = transfer_watch_begin(&watch, API_METHOD_RESTORE_VOLUME, &args);
    if (!st) st = target_await_switch(&watch);
    if (!st && o.job_file && watch.transfer.dump) st = store_update_settings(&job);
    return st ? st : target_await_services(&watch);
}

static const struct option restore_options[] = {
    TARGET_ARGUMENT,
    SHARED_OPTION(watch),
    VALUE("at", 0, "TIME", parse_copy_time, &o.choice.before_ms,
          "the newest copy up to this time, such as 2027-01-05 or 3h"),
    VALUE("id", 0, "ID", parse_text, &o.choice.id, "this copy"),
    VALUE("from", 0, "INSTANCE", parse_instances_key, &o.from, "take a copy of another instance or directory"),
    FLAG("stop", 0, &o.stop, "restart the instance when the new volume is complete"),
    FLAG("rehearse", 0, &watch.is_rehearsal, "only load the dump into a scratch volume, and delete that"),
    FLAG("yes", 'y', &o.yes, "do not ask"),
    VALUE("job-file", 0, "FILE", parse_text, &o.job_file, "the job, if it is not deployed yet, or is to load a dump"),
    DETACH_OPTION(watch),
    GROUP(jobfile_options),
    OPTIONS_END,
};

const struct verb volume_restore = {
    .name = "restore",
    .summary = "Give an instance a new volume with the files of an off-site copy",
    .description = "The present volume stays as a spare; if it is in use, --stop is required. A damaged copy changes "
                   "nothing. Without room for both, the instance is down while a dump is loaded. The job of "
                   "--job-file is deployed when it has loaded the dump. If it has another image and no copy is named, "
                   "the instance stops, and is first dumped without its clients.",
    .options = restore_options,
    .run = restore,
};
