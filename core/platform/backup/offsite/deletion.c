/* deleteVolumeBackups: removes the copies of a job or a shared directory that is gone. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/base/logline.h"
#include "core/jobs/checks.h"
#include "core/store/volume_records.h"
#include "core/volumes/directories.h"

#define RUN_LIMIT_MS (5 * MINUTE_MS)

enum { COPIES_PER_CALL = 200 };

static bool is_gone(struct command *c, const struct api_job_key *key, bool is_shared)
{
    const char *name = job_key_text(key, c->a).p;
    if (is_shared) {
        const struct api_shared_directory *d = directory_find(c->s->store, key);
        return !d || (d->absent && !d->lost) || REJECT(c, "The shared directory %s exists, so its copies stay.", name);
    }

    /* A stopped job has no tasks, but can be started again. */
    const struct job *j = store_job(c->s->store, key);
    if (job_exists(c->s, key) || (j && (j->active_update || (j->record && j->record->stopped))))
        return REJECT(c, "The job %s exists, so its copies stay.", name);

    for (const struct api_persistent_volume *v = store_first_job_volume(c->s->store, key); v;
         v = store_next_volume(c->s->store, VOLUMES_OF_JOB, v))
        if (v->lost && volume_is_kept(v))
            return REJECT(c, "A volume of %s is lost, and waits for its restore. So its copies stay.", name);
    return true;
}

static struct command resume(struct sched *s)
{
    struct command c;
    command_resume(&c, s, s->offsite->deletion.method, s->offsite->deletion.cookie);
    return c;
}

static void respond(struct command *c, struct str error)
{
    struct deletion *d = &c->s->offsite->deletion;
    if (error.p) command_fail(c, API_RESPONSE_CODE_ERROR, "Cannot remove the off-site copies: %s.", error.p);
    if (c->response->response_code == API_RESPONSE_CODE_OK)
        command_result(c)->offsite_copies = thrift_clone(&api_offsite_copies_desc, &d->removed, c->a);
    command_answer(c);
    arena_release(&d->arena);
}

static void on_removed(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    const struct deletion *d = &s->offsite->deletion;
    logline(result->error.p ? LOG_WARN : LOG_INFO, "offsite-copies-deleted", "key=%s copies=%u why=%s",
            job_key_text(d->key, &s->step.scratch).p, lane->work->n_names,
            log_value(result->error.p ? result->error : STR("")).text);

    struct command c = resume(s);
    respond(&c, result->error);
}

/* A volume that has outlived its job must no longer count as backed up. */
static void forget_items(struct sched *s, const struct api_job_key *job)
{
    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, job); v;
         v = store_next_volume(s->store, VOLUMES_OF_JOB, v)) {
        struct str key = offsite_key(job, v->instance, &s->step.scratch);
        if (store_record(s->store, API_RECORD_KIND_OFFSITE, key))
            step_remove_record(&s->step, API_RECORD_KIND_OFFSITE, key);
    }
}

/* Chooses only this cluster's copies. One of another generation has another id in the list, and stays. */
static struct offsite_work choose_copies(struct deletion *d, const struct api_offsite_copies *list, struct str cluster)
{
    struct api_offsite_copies *removed = &d->removed;
    THRIFT_SET(removed, copies, ARENA_ARRAY(&d->arena, struct api_offsite_copy, COPIES_PER_CALL));
    removed->cluster_id = arena_str(&d->arena, cluster);

    for (uint32_t i = 0; i < list->n_copies && removed->n_copies < COPIES_PER_CALL; i++) {
        if (!str_eq(list->copies[i].cluster_id, cluster)) continue;
        const struct api_offsite_copy *copy = thrift_clone(&api_offsite_copy_desc, &list->copies[i], &d->arena);
        removed->copies[removed->n_copies++] = *copy;
    }
    THRIFT_SET(removed, truncated, removed->n_copies == COPIES_PER_CALL);
    return offsite_work_of_removal(removed->copies, removed->n_copies, &d->arena);
}

static void on_listed(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    struct deletion *d = &s->offsite->deletion;
    struct str error = result->error.p ? result->error : lane->why_cancelled;
    struct offsite_work work = choose_copies(d, &result->list, lane->work->cluster);

    /* The job may have been created again meanwhile. */
    struct command c = resume(s);
    if (error.p || !work.n_names || !is_gone(&c, d->key, d->is_shared)) {
        respond(&c, error);
        return;
    }

    if (!d->is_shared) forget_items(s, d->key);
    lane_start(s, lane, work, RUN_LIMIT_MS, on_removed);
}

static bool may_delete(struct command *c, const struct api_delete_volume_backups_args *args)
{
    if (!job_key_valid(args->job)) return REJECT(c, "job (role/environment/name) is required.");
    if (!offsite_mode_ok(c, OFFSITE_ON) || !is_gone(c, args->job, args->shared)) return false;
    if (c->s->offsite->traits.is_append_only)
        return REJECT(c, "With AURORA_APPEND_ONLY, the scheduler removes nothing. Run 'restic forget' elsewhere.");
    if (command_is_dry(c, "remove the off-site copies.")) return false;

    /* restic needs an exclusive lock. */
    for (int i = LANE_STATE; i <= LANE_UPKEEP; i++)
        if (c->s->offsite->lanes[i].work)
            return command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "A backup or a cleanup is using the repository.");

    /* Without an id, the list would have the copies of all clusters. */
    return offsite_repository(c->s)->cluster_id.n || REJECT(c, "This cluster has made no off-site copy yet.");
}

void cmd_delete_volume_backups(struct command *c)
{
    const struct api_delete_volume_backups_args *args = c->args;
    if (!may_delete(c, args)) return;

    struct deletion *d = &c->s->offsite->deletion;
    *d = (struct deletion){ .method = c->method, .cookie = c->cookie, .is_shared = args->shared };
    d->key = thrift_clone(&api_job_key_desc, args->job, &d->arena);

    struct offsite_work work = { .task = OFFSITE_LIST, .cluster = offsite_repository(c->s)->cluster_id };
    if (args->shared)
        work.item = offsite_key(args->job, SHARED_DIRECTORY, c->a);
    else
        work.job = job_key_text(args->job, c->a);
    c->deferred = true;
    lane_start(c->s, &c->s->offsite->lanes[LANE_UPKEEP], work, RUN_LIMIT_MS, on_listed);
}
