/* The calls for off-site copies, and the check of data.backup in a deployment. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/cron/cron.h"
#include "core/jobs/volume_commands.h"
#include "core/operation/lock.h"
#include "core/operation/migrations.h"
#include "core/record/record.h"
#include "core/store/volume_records.h"
#include "core/volumes/directories.h"

#include <assert.h>

enum { LIST_LIMIT_MS = 50000 };

/* ---------------- checks ---------------- */

bool offsite_mode_ok(struct command *c, enum offsite_mode needed)
{
    if (!command_ready(c)) return false;
    if (offsite_mode(c->s) == OFFSITE_OFF) return REJECT(c, "The leading scheduler has no -offsite_file.");
    if (offsite_mode(c->s) < needed)
        return REJECT(c, "This cluster only reads off-site copies: it has -offsite_read_only, or is a rehearsal.");
    return true;
}

static bool target_ok(struct command *c, const struct api_job_key *job, int32_t instance, bool shared)
{
    if (job_key_valid(job) && transfer_instance_of(instance, shared) >= SHARED_DIRECTORY) return true;
    return REJECT(c, "job (role/environment/name) is required, with instance (from 0) or shared.");
}

/* `cron` may be unset. */
static bool schedule_ok(struct command *c, const struct api_task_config *task, const char *field, struct str cron)
{
    struct schedule schedule;
    struct api_job_configuration job = job_of_tasks(task, 1);
    if (cron.p && schedule_parse(cron, &schedule) != 0)
        return REJECT(c, "Field \"%s\" is invalid (got \"%s\"). %s", field, cron.p, schedule_problem(cron));
    if (cron.p && !schedule_has_days(&schedule))
        return REJECT(c, "Field \"%s\" selects no day (got \"%s\").", field, cron.p);
    if (!cron_zone_of(c->s, &job))
        return REJECT(c, "Field \"time_zone\" must be a zone such as Europe/Berlin (got \"%s\").",
                      task_option(task, OPTION_TIME_ZONE).p);
    return true;
}

static bool schedules_of_directories_ok(struct command *c, const struct api_task_config *task)
{
    for (uint32_t i = 0; i < task->n_metadata; i++) {
        if (!metadata_is_directory_policy(&task->metadata[i])) continue;
        struct str key = task->metadata[i].key;
        struct str name = { key.p + strlen(OPTION_DIRECTORY_BACKUP),
                            key.n - (uint32_t)strlen(OPTION_DIRECTORY_BACKUP) };
        const struct api_directory_policy *p = task_directory_policy(task, name, c->a);
        if (p && !schedule_ok(c, task, arena_textf(c->a, "storage.%.*s.backup.cron", STR_ARG(name)), p->cron))
            return false;
    }
    return true;
}

bool offsite_accepts_config(struct command *c, const struct api_task_config *task)
{
    if (!schedules_of_directories_ok(c, task)) return false;
    const struct api_backup_policy *p = task_backup_policy(task, c->a);
    if (!p) return true;
    if (!schedule_ok(c, task, "data.backup.cron", p->cron)) return false;
    if (c->is_import) return true;

    /* Only warn if nothing would be copied, so that one job file serves a trial, a rehearsal and the real cluster. */
    if (offsite_mode(c->s) == OFFSITE_OFF)
        command_warn(c, STR("\"data.backup\" copies nothing, because the scheduler has no -offsite_file"));
    if (offsite_mode(c->s) == OFFSITE_READ_ONLY)
        command_warn(c, STR("\"data.backup\" copies nothing, because this cluster only reads off-site copies"));
    if (offsite_mode(c->s) == OFFSITE_ON && p->mode == API_BACKUP_MODE_STOPPED)
        WARN(c,
             "with \"while: stopped\", each backup (%s) stops the instance for as long as the "
             "upload takes, up to %d min",
             p->cron.p, (p->time_limit_secs + 59) / 60);
    return true;
}

/* ---------------- backups ---------------- */

static bool could_export(struct command *c, const struct item *it, enum api_backup_mode mode)
{
    struct transfer_refusal refusal;
    struct transfer_request request = offsite_export_of(it, mode);
    if (!transfer_is_possible(c->s, &request, &refusal)) {
        if (refusal.kind == REFUSED_INVALID) return REJECT(c, "%.*s", STR_ARG(refusal.why));
        WARN(c, "the backup waits for up to 10 minutes: %.*s", STR_ARG(refusal.why));
    } else if (request.access == ACCESS_DUMP || request.access == ACCESS_STOP) {
        struct lock_claim dump = { .rank = LOCK_PLANNED, .scope = LOCK_DUMP, .key = it->api->job };
        struct str release = lock_forecast(c->s, dump);
        if (release.p && migration_awaits_itself(c, it->api->job)) return false;
        if (release.p) WARN(c, "the backup waits for up to 10 minutes: %s is in progress", release.p);
    }
    return it->series.p || REJECT(c, "There is no such data. See 'aurora volume list'.");
}

void cmd_backup_volume(struct command *c)
{
    const struct api_backup_volume_args *args = c->args;
    if (!target_ok(c, args->job, args->instance, args->shared) || !offsite_mode_ok(c, OFFSITE_ON)) return;
    if (args->stop && args->live) {
        REJECT(c, "stop and live exclude each other.");
        return;
    }

    struct item it = offsite_item(c->s, args->job, args->shared ? SHARED_DIRECTORY : args->instance);
    enum api_backup_mode mode = it.policy.mode;
    if (args->stop) mode = API_BACKUP_MODE_STOPPED;
    if (args->live) mode = API_BACKUP_MODE_RUNNING;
    if (!could_export(c, &it, mode) || command_is_dry(c, "copy the data off-site.")) return;

    const struct api_offsite_item *large = offsite_before_shrinkage(c->s, &it, c->a);
    if (large) {
        WARN(c, "this confirms that the data has shrunk since the copy %.*s", STR_ARG(large->copy_id));
        offsite_forget_shrinkage(c->s, &it);
    }

    if (it.policy.dump && mode == API_BACKUP_MODE_IDLE && !it.api->rehearsed && !it.policy.has_rehearse)
        command_warn(c, STR("nothing checks that this job's dumps load, unless \"data.backup.rehearse\" is true"));

    offsite_request(c->s, &it, mode);
    offsite_save_item(c->s, &it);
    offsite_sweep_soon(c->s);
}

void cmd_backup_offsite(struct command *c)
{
    if (!offsite_mode_ok(c, OFFSITE_ON) || command_is_dry(c, "copy the state and all scheduled data off-site.")) return;
    struct api_stored_repository *r = offsite_repository(c->s);
    THRIFT_SET(r, requested, true);
    offsite_save_repository(c->s, r);
    offsite_sweep_soon(c->s);
}

/* ---------------- lists of copies ---------------- */

/* Adds what rehearsals have found. The record of lost data still has that. */
static void mark_rehearsed(struct command *c, const struct offsite_work *work, struct api_offsite_copies *list)
{
    for (struct api_offsite_copy *copy = list->copies; copy < list->copies + list->n_copies; copy++) {
        struct str key = work->item.p ? work->item : arena_strf(c->a, "volume/%s/%d", work->job.p, copy->instance);
        const struct api_feature_record *r = store_record(c->s->store, API_RECORD_KIND_OFFSITE, key);
        const struct api_offsite_item *item = r && r->offsite_item ? r->offsite_item->item : NULL;
        if (!item) continue;

        if (item->loaded_copy_id.n && str_has_prefix(copy->id, item->loaded_copy_id.p)) THRIFT_SET(copy, loads, true);
        if (item->load_error.p && item->copy_id.n && str_has_prefix(copy->id, item->copy_id.p))
            THRIFT_SET(copy, loads, false);
    }
}

static void answer_first_listing(struct sched *s, const struct offsite_result *result)
{
    struct offsite *all = s->offsite;
    struct command c;
    assert(all->n_listings > 0);
    command_resume(&c, s, all->listings[0].method, all->listings[0].cookie);
    if (result->error.p) {
        command_fail(&c, API_RESPONSE_CODE_ERROR, "Cannot list the off-site copies: %s.", result->error.p);
    } else {
        struct api_offsite_copies list = result->list;
        list.cluster_id = offsite_repository(s)->cluster_id;
        command_result(&c)->offsite_copies = thrift_clone(&api_offsite_copies_desc, &list, c.a);
        mark_rehearsed(&c, all->listings[0].work, c.response->result->offsite_copies);
    }
    command_answer(&c);

    arena_release(&all->listings[0].arena);
    memmove(all->listings, all->listings + 1, --all->n_listings * sizeof(*all->listings));
}

static void on_listed(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    /* After a failure, give the same error to all waiting calls. Otherwise each might wait for the whole time limit. */
    do answer_first_listing(s, result);
    while (result->error.p && s->offsite->n_listings);
    if (s->offsite->n_listings) lane_start(s, lane, *s->offsite->listings[0].work, LIST_LIMIT_MS, on_listed);
}

void cmd_list_volume_backups(struct command *c)
{
    const struct api_list_volume_backups_args *args = c->args;
    struct offsite *all = c->s->offsite;
    if (!target_ok(c, args->job, args->instance, args->shared) || !offsite_mode_ok(c, OFFSITE_READ_ONLY)) return;
    if (all->n_listings == LIMIT_OFFSITE_LISTINGS) {
        command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "Too many calls are waiting for the off-site repository.");
        return;
    }

    struct offsite_work work = { .task = OFFSITE_LIST };
    if (args->shared || args->has_instance)
        work.item = offsite_key(args->job, args->shared ? SHARED_DIRECTORY : args->instance, c->a);
    else
        work.job = job_key_text(args->job, c->a);

    struct listing *l = &all->listings[all->n_listings++];
    *l = (struct listing){ .method = c->method, .cookie = c->cookie };
    l->work = offsite_work_copy(&work, &l->arena);
    c->deferred = true;
    if (all->n_listings == 1) lane_start(c->s, &all->lanes[LANE_LIST], work, LIST_LIMIT_MS, on_listed);
}

/* ---------------- restores ---------------- */

static bool copy_id_ok(struct command *c, struct str id)
{
    id = arena_str(c->a, id);
    if (id.n >= SHORT_ID_DIGITS && id.n <= COPY_ID_DIGITS && strspn(id.p, "0123456789abcdef") == id.n) return true;
    return REJECT(c, "copyId must be the id of a copy, with at least 8 digits. See 'aurora volume backups'.");
}

static struct lane *find_restore_lane(struct command *c)
{
    for (int i = LANE_RESTORE; i < LANES; i++)
        if (!c->s->offsite->lanes[i].work && !*c->s->offsite->lanes[i].upgrade_id) return &c->s->offsite->lanes[i];
    REJECT(c, "%d restores are in progress, which is the limit. Retry later.", LIMIT_OFFSITE_RESTORES);
    return NULL;
}

static struct lane *find_rehearsal_lane(struct command *c, const struct api_restore_volume_args *args)
{
    struct lane *lane = &c->s->offsite->lanes[LANE_REQUESTED_REHEARSAL];
    if (args->shared || args->stop)
        REJECT(c, "rehearse excludes shared and stop.");
    else if (lane->work)
        REJECT(c, "Another rehearsal is in progress. Retry later.");
    else
        return lane;
    return NULL;
}

/* After a failed restore, makes the verification of the item's newest copy due, because that copy may be corrupt. */
static void on_restored(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    struct item it;
    if (!result->error.p || !offsite_find_item(s, lane->work->item, &it) || it.api->verify_error.p) return;
    it.stored.verify_attempt_ms = 0;
    offsite_save_item(s, &it);
}

/* A cleanup could remove the data that a restore reads. */
static void cancel_cleanup(struct sched *s)
{
    struct lane *upkeep = &s->offsite->lanes[LANE_UPKEEP];
    if (upkeep->work && !lane_runs(upkeep, OFFSITE_VERIFY)) lane_cancel(s, upkeep, "a restore has begun");
}

void offsite_start_restore(struct sched *s, struct lane *lane, struct offsite_work work)
{
    cancel_cleanup(s);
    lane_start(s, lane, work, 0, on_restored);
}

void cmd_restore_volume(struct command *c)
{
    const struct api_restore_volume_args *args = c->args;
    const struct api_job_key *source = args->source ? args->source : args->job;
    int32_t source_instance = args->has_source_instance ? args->source_instance : args->instance;
    if (!target_ok(c, args->job, args->instance, args->shared) || !target_ok(c, source, source_instance, args->shared))
        return;
    if (!offsite_mode_ok(c, OFFSITE_READ_ONLY)) return;
    struct lane *lane = args->rehearse ? find_rehearsal_lane(c, args) : find_restore_lane(c);
    if (!lane) return;

    struct transfer_request request = { .kind = API_TRANSFER_KIND_IMPORT,
                                        .job = args->job,
                                        .instance = args->shared ? SHARED_DIRECTORY : args->instance,
                                        .access = args->stop ? ACCESS_STOP : ACCESS_IDLE,
                                        .is_offsite = true,
                                        .is_rehearsal = args->rehearse };
    bool deploys = args->description && task_dump_method(args->description->task_config, c->a);
    if (args->rehearse && args->description && !deploys) {
        REJECT(c, "A rehearsal needs a job with \"data.backup.dump\".");
        return;
    }
    if (deploys && !offsite_take_new_version(c, args->description, &request)) return;

    /* An older dump would lack the rows that the running version has got since. */
    bool is_own = job_key_eq(source, args->job) && source_instance == args->instance;
    bool may_dump = deploys && is_own && args->prefers_new_dump && !args->rehearse;
    if (may_dump && transfer_changes_image(c->s, request.task, args->instance)) {
        offsite_start_upgrade(c, lane, request);
        return;
    }

    if (!copy_id_ok(c, args->copy_id)) return;
    const struct api_volume_transfer *t = transfer_start_for(c, &request, deploys ? NULL : args->description);
    if (!t) return;

    struct item newest = offsite_item(c->s, source, args->shared ? SHARED_DIRECTORY : source_instance);
    bool is_newest = newest.api->copy_id.n && str_has_prefix(args->copy_id, newest.api->copy_id.p);

    /* The time of another job's copy does not tell which of this job's migrations it has. */
    if (job_key_eq(source, args->job))
        transfer_set_copy_time(c->s, t->id, is_newest ? newest.api->copied_ms : args->copied_ms);

    /* Name the source item, for which the caller's permissions were checked. The file in a copy is named after its
     * item, so the id of another item's copy restores nothing. */
    struct offsite_work work = { .task = OFFSITE_RESTORE, .transfer_id = t->id, .copy_id = args->copy_id };
    work.item = offsite_key(source, args->shared ? SHARED_DIRECTORY : source_instance, c->a);
    if (!args->rehearse) {
        offsite_start_restore(c->s, lane, work);
        return;
    }

    cancel_cleanup(c->s);
    struct lane *scheduled = &c->s->offsite->lanes[LANE_REHEARSAL];
    if (scheduled->work) {
        scheduled->has_given_way = true;
        lane_cancel(c->s, scheduled, "a user has requested another rehearsal");
    }
    offsite_feed_rehearsal(c->s, lane, work, is_own && !deploys);
}

void cmd_export_data(struct command *c)
{
    const struct api_export_volume_args *args = c->args;
    if (!args->copy_id.n) {
        cmd_export_volume(c);
        return;
    }
    if (args->stop || args->live || args->volume_id.n) {
        REJECT(c, "copyId excludes stop, live and volumeId.");
        return;
    }
    if (!target_ok(c, args->job, args->instance, args->shared)) return;
    if (!offsite_mode_ok(c, OFFSITE_READ_ONLY) || !copy_id_ok(c, args->copy_id)) return;
    struct lane *lane = find_restore_lane(c);
    if (!lane) return;

    struct transfer_request request = { .kind = API_TRANSFER_KIND_EXPORT,
                                        .job = args->job,
                                        .instance = args->shared ? SHARED_DIRECTORY : args->instance,
                                        .copy_id = args->copy_id };
    const struct api_volume_transfer *t = transfer_start_for(c, &request, NULL);
    if (!t) return;

    struct offsite_work work = { .task = OFFSITE_DOWNLOAD, .transfer_id = t->id, .copy_id = args->copy_id };
    work.item = offsite_key(request.job, request.instance, c->a);
    offsite_start_restore(c->s, lane, work);
}

/* ---------------- listVolumes ---------------- */

static struct api_offsite_item show_item(struct command *c, const struct api_job_key *job, int32_t instance)
{
    struct str key = offsite_key(job, instance, &c->s->step.scratch);
    const struct api_feature_record *r = store_record(c->s->store, API_RECORD_KIND_OFFSITE, key);
    if (!r || !r->offsite_item || !r->offsite_item->item) return offsite_blank_item(job, instance, c->a);

    /* Clear the presence flags of numbers that do not apply, since the store keeps an unset number as 0. */
    struct api_offsite_item item = *r->offsite_item->item;
    item.has_instance = item.kind == API_OFFSITE_KIND_VOLUME;
    item.has_copied_ms = item.has_bytes = item.copy_id.p != NULL;
    item.has_dump = item.dump;
    item.has_rehearsed = item.rehearsed;
    item.has_loaded_ms = item.has_load_duration_ms = item.loaded_copy_id.p != NULL;
    item.has_verified_ms = item.verified_ms != 0;
    return item;
}

void cmd_list_volumes_with_copies(struct command *c)
{
    cmd_list_volumes(c);
    if (c->response->response_code != API_RESPONSE_CODE_OK || offsite_mode(c->s) == OFFSITE_OFF) return;

    struct api_volumes_result *r = c->response->result->volumes_result;
    struct api_offsite_status *status = r->offsite = ARENA_NEW(c->a, struct api_offsite_status);
    const struct api_stored_repository *repository = offsite_repository(c->s);
    status->cluster_id = arena_str(c->a, repository->cluster_id);
    THRIFT_SET(status, read_only, offsite_mode(c->s) == OFFSITE_READ_ONLY);
    THRIFT_SET(status, items, ARENA_ARRAY(c->a, struct api_offsite_item, 1 + r->n_volumes + r->n_directories));

    /* The response points into the stored records, so take an image of the store to keep them alive. */
    (void)step_image(&c->s->step, 0);

    /* backupOffsite copies the state last, so its request is pending for as long as the state's is. */
    status->items[status->n_items++] = show_item(c, NULL, 0);
    THRIFT_SET(status, pending, repository->requested || status->items[0].pending);

    for (uint32_t i = 0; i < r->n_volumes; i++) {
        const struct api_persistent_volume *v = &r->volumes[i];
        if (volume_is_kept(v) && !v->spare && !v->lost && v->state != API_VOLUME_STATE_CREATING)
            status->items[status->n_items++] = show_item(c, v->job, v->instance);
    }
    for (uint32_t i = 0; i < r->n_directories; i++)
        if (directory_has_files(&r->directories[i]))
            status->items[status->n_items++] = show_item(c, r->directories[i].key, SHARED_DIRECTORY);
}
