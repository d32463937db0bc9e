#include "admin/server/backup/relocation.h"

#include "admin/server/backup/lineage.h"
#include "core/base/map.h"
#include "core/base/uuid.h"
#include "core/record/record.h"
#include "core/store/feature_records.h"
#include "core/store/volume_records.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"
#include "core/thrift/task_messages.h"
#include "core/tokens/tokens.h"
#include "core/volumes/directories.h"
#include "core/volumes/restore.h"

#include <assert.h>

#define MESSAGE_RESTORED "Restored onto new machines"

/* Each op is made of values that a store has accepted. */
static void apply(struct store *backup, struct api_op op)
{
    int err = store_apply(backup, &op);
    assert(!err);
}

static void apply_carried(struct store *backup, struct api_remove_tasks carrier)
{
    apply(backup, (struct api_op){ .remove_tasks = &carrier });
}

static void save_record(struct store *backup, enum api_record_kind kind, struct api_feature_record r)
{
    THRIFT_SET(&r, kind, kind);
    apply_carried(backup, (struct api_remove_tasks){ .feature_record = &r });
}

static void remove_record(struct store *backup, const struct api_feature_record *r)
{
    save_record(backup, r->kind, (struct api_feature_record){ .key = r->key, .has_removed = true, .removed = true });
}

/* ---------------- data ---------------- */

/* The instance is SHARED_DIRECTORY for a name without one. */
static bool parse_name(struct str name, struct api_job_key *key, int32_t *instance)
{
    if (!name.n || name.p[name.n - 1] == '/') return false;
    key->role = str_cut(&name, '/');
    key->environment = str_cut(&name, '/');
    key->name = str_cut(&name, '/');

    int64_t number = 0;
    for (uint32_t i = 0; i < name.n; i++) {
        number = number * 10 + (name.p[i] - '0');
        if (name.p[i] < '0' || name.p[i] > '9' || number > INT32_MAX) return false;
    }
    *instance = name.n ? (int32_t)number : SHARED_DIRECTORY;
    return job_key_valid(key);
}

bool relocation_name_valid(struct str name)
{
    return parse_name(name, &(struct api_job_key){ 0 }, &(int32_t){ 0 });
}

/* An instance gets one lost record, whatever spares and partial copies it had. */
static void await_volume(struct store *backup, const struct api_persistent_volume *v)
{
    if (store_instance_volume(backup, v->job, v->instance)) return;
    struct api_persistent_volume lost = volume_as_lost(v);
    apply_carried(backup, (struct api_remove_tasks){ .volume = &lost });
}

static void await_directory(struct store *backup, const struct api_shared_directory *d)
{
    struct arena a = { 0 };
    struct api_shared_directory lost = { .key = d->key };
    THRIFT_SET(&lost, for_docker, d->for_docker);
    THRIFT_SET(&lost, lost, true);
    save_record(backup, API_RECORD_KIND_SHARED_DIRECTORY,
                (struct api_feature_record){ .key = job_key_text(d->key, &a), .shared_directory = &lost });
    arena_release(&a);
}

void relocation_await_data(struct store *backup, const struct api_restore *restore)
{
    /* The image keeps alive what is removed. */
    struct image *old = image_open_all(backup, 0);
    const struct record_row *row;
    for (uint32_t at = 0; (row = image_next_row(old, IMAGE_VOLUMES, &at));)
        apply_carried(backup, (struct api_remove_tasks){ .volume = &(struct api_persistent_volume){ .id = row->key } });
    for (uint32_t at = 0; (row = image_next_row(old, IMAGE_VOLUMES, &at));) {
        struct api_persistent_volume v = *(const struct api_persistent_volume *)row->value;
        if (restore_has_survivor(restore, v.host))
            apply_carried(backup, (struct api_remove_tasks){ .volume = &v });
        else if (volume_is_kept(&v))
            await_volume(backup, &v);
    }

    for (uint32_t at = 0; !restore->keeps_directories && (row = image_next_row(old, IMAGE_FEATURE_RECORDS, &at));) {
        const struct api_feature_record *r = row->value;
        const struct api_shared_directory *d = r->shared_directory;
        if (!d) continue;
        remove_record(backup, r);
        if (job_key_valid(d->key) && (d->lost || directory_has_files(d))) await_directory(backup, d);
    }
    image_unref(old);
}

static void await_named(struct store *backup, struct str name, struct rng *rng)
{
    struct api_job_key key = { 0 };
    int32_t instance = 0;
    bool is_valid = parse_name(name, &key, &instance);
    assert(is_valid);

    if (instance == SHARED_DIRECTORY) {
        if (!directory_find(backup, &key)) await_directory(backup, &(struct api_shared_directory){ .key = &key });
        return;
    }
    char id[UUID_SIZE];
    uuid_random(id, rng);
    await_volume(backup, &(struct api_persistent_volume){ .id = str_c(id), .job = &key, .instance = instance });
}

/* ---------------- tasks and updates ---------------- */

static bool needs_successor(const struct task *t)
{
    if (status_in(t->status, TASKS_TERMINAL) || task_is_leaving(t)) return false;

    /* These follow the new agents by themselves. */
    if (t->config->is_per_agent) return false;

    /* No run of a batch job, a cron job or a one-off command is repeated: it may have sent its mail already. Even a
     * pending one may have run after the backup. */
    return t->config->api->is_service;
}

static void add_successor(struct store *backup, const struct task *t, int64_t now_ms, struct rng *rng)
{
    struct api_task_event_facts extra = { .has_is_extra = true, .is_extra = true };
    struct api_task_event event = { .message = STR(MESSAGE_RESTORED) };
    THRIFT_SET(&event, timestamp, now_ms);
    THRIFT_SET(&event, status, API_SCHEDULE_STATUS_PENDING);
    if (t->is_extra) {
        event.message = STR(MESSAGE_EXTRA " " MESSAGE_RESTORED);
        event.facts = &extra;
    }

    struct arena a = { 0 };
    char uuid[UUID_SIZE];
    uuid_random(uuid, rng);
    struct api_assigned_task assigned = { .task = (struct api_task_config *)t->config->api };
    assigned.task_id = arena_strf(&a, "%s%s", task_id_prefix(task_job(t), t->instance_id, &a).p, uuid);
    THRIFT_SET(&assigned, instance_id, t->instance_id);

    struct api_scheduled_task next = { .assigned_task = &assigned, .ancestor_id = t->id, .n_task_events = 1 };
    THRIFT_SET(&next, status, API_SCHEDULE_STATUS_PENDING);
    THRIFT_SET(&next, failure_count, t->failure_count);
    THRIFT_SET(&next, task_events, &event);
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = &next };
    apply(backup, (struct api_op){ .save_tasks = &save });
    arena_release(&a);
}

/* A task stays only if Mesos has it. Mesos would report any other as lost, and a batch job would run again. */
static void replace_tasks(struct store *backup, const struct image *old, const struct api_restore *restore,
                          int64_t now_ms, struct rng *rng)
{
    struct map surviving = { 0 };
    struct map_link *links = xcalloc(restore->n_surviving_tasks + 1, sizeof(*links));
    for (uint32_t i = 0; i < restore->n_surviving_tasks; i++)
        if (!map_find(&surviving, restore->surviving_tasks[i]))
            map_add(&surviving, &links[i], restore->surviving_tasks[i]);

    for (uint32_t i = 0; i < old->n; i++) {
        const struct task *t = old->tasks[i];
        struct str id = t->id;
        if (map_find(&surviving, id) && restore_has_survivor(restore, t->slave_host)) continue;

        apply_carried(backup, (struct api_remove_tasks){ .has_task_ids = true, .n_task_ids = 1, .task_ids = &id });
        if (needs_successor(t)) add_successor(backup, t, now_ms, rng);
    }

    while (surviving.first) map_remove(&surviving, surviving.first);
    free(links);
}

/* Saves each schedule again. -cron_catch_up would otherwise repeat a run, since the tasks that prove it are gone. */
static void restart_schedules(struct store *backup, const struct image *old, int64_t now_ms)
{
    const struct record_row *row;
    for (uint32_t at = 0; (row = image_next_row(old, IMAGE_CRON_JOBS, &at));) {
        struct api_save_cron_job save = { .job_config = (struct api_job_configuration *)row->value };
        THRIFT_SET(&save, saved_ms, now_ms);
        apply(backup, (struct api_op){ .save_cron_job = &save });
    }
}

/* Pause each rolling update: it would take the wait for data as a failure of its version. */
static void pause_updates(struct store *backup, int64_t now_ms)
{
    for (const struct api_job_update_details *d = NULL; (d = store_next_update(backup, d));) {
        if (!update_is_active(d)) continue;
        const struct api_job_update_summary *summary = d->update->summary;
        struct api_job_update_event event = { .message = STR(MESSAGE_RESTORED) };
        if (summary->state->status == API_JOB_UPDATE_STATUS_ROLLING_FORWARD)
            THRIFT_SET(&event, status, API_JOB_UPDATE_STATUS_ROLL_FORWARD_PAUSED);
        else if (summary->state->status == API_JOB_UPDATE_STATUS_ROLLING_BACK)
            THRIFT_SET(&event, status, API_JOB_UPDATE_STATUS_ROLL_BACK_PAUSED);
        else
            continue;

        /* Events are sorted by time, and the old clock may have been ahead. */
        int64_t last_ms = summary->state->last_modified_timestamp_ms;
        THRIFT_SET(&event, timestamp_ms, now_ms > last_ms ? now_ms : last_ms);
        struct api_save_job_update_event save = { .key = summary->key, .event = &event };
        apply(backup, (struct api_op){ .save_job_update_event = &save });
        d = store_update(backup, save.key);
    }
}

/* ---------------- runs ---------------- */

/* Whether the backup's last copy of some lost volume in the job's environment is from before then. */
static bool has_older_copy(const struct store *backup, const struct api_job_key *job, int64_t time_ms)
{
    for (const struct api_feature_record *r = NULL; (r = store_next_record(backup, API_RECORD_KIND_OFFSITE, r));) {
        const struct api_offsite_item *item = r->offsite_item ? r->offsite_item->item : NULL;
        if (!item || !item->job || item->kind != API_OFFSITE_KIND_VOLUME || item->copied_ms >= time_ms) continue;

        const struct api_persistent_volume *v = store_instance_volume(backup, item->job, item->instance);
        if (v && !v->lost) continue;
        if (str_eq(item->job->role, job->role) && str_eq(item->job->environment, job->environment)) return true;
    }
    return false;
}

/* Whether it is an application's batch job, and the restored data may lack the work of its last run. */
static bool is_doubtful_migration(const struct store *backup, const struct api_job_record *r, struct arena *a)
{
    if (r->kind != API_JOB_KIND_BATCH || !r->n_runs || r->runs[0].outcome != API_JOB_REASON_RUN_SUCCEEDED) return false;
    if (!store_record(backup, API_RECORD_KIND_APPLICATION_MEMBER, job_key_text(r->key, a))) return false;
    return has_older_copy(backup, r->key, r->runs[0].finished_ms);
}

static bool has_lost_run(const struct store *backup, const struct api_job_record *r)
{
    const struct job *j = store_job(backup, r->key);
    return run_in_progress(r) && (!j || j->n_tasks == j->n_terminal);
}

/* Gives two kinds of run an unknown outcome. One whose tasks are gone is closed, or a new leader would start the cron
 * run that may have waited for it. After a doubtful migration, the application's file makes a release even without
 * changes. */
static void doubt_runs(struct store *backup, const struct image *old)
{
    const struct record_row *row;
    for (uint32_t at = 0; (row = image_next_row(old, IMAGE_JOB_RECORDS, &at));) {
        struct arena a = { 0 };
        if (has_lost_run(backup, row->value) || is_doubtful_migration(backup, row->value, &a)) {
            struct api_job_record *r = thrift_clone(&api_job_record_desc, row->value, &a);
            struct api_stored_run *run = run_in_progress(r) ? run_in_progress(r) : r->runs;
            if (run->is_open) run->finished_ms = run->started_ms;
            run->is_open = run->successor_waits = false;
            run->outcome = API_JOB_REASON_RUN_UNKNOWN;
            run->last_exit = NULL;
            struct api_save_job_record save = { .record = r };
            apply_carried(backup, (struct api_remove_tasks){ .job_record = &save });
        }
        arena_release(&a);
    }
}

/* ---------------- machines ---------------- */

static bool is_for_machine(const struct api_token *t)
{
    for (uint32_t i = 0; i < t->n_grants; i++)
        if (t->grants[i].kind == API_GRANT_KIND_EDGE) return true;
    return t->n_grants == 1 && str_eq(t->grants[0].value, STR("thrift.AuroraAdmin:getAddressState"));
}

/* The tokens of edges and agents are on the disks of lost machines. An edge's could read the keys of all routes. */
static void revoke_machine_token(struct store *backup, const struct api_stored_token *stored, int64_t now_ms)
{
    if (!stored || stored->token->revoked_ms || !is_for_machine(stored->token)) return;
    struct api_token token = *stored->token;
    THRIFT_SET(&token, revoked_ms, now_ms);
    token.revoked_by = STR("restore");

    struct api_stored_token revoked = *stored;
    revoked.token = &token;
    save_record(backup, API_RECORD_KIND_TOKEN, token_record(&revoked));
}

static void forget_machines(struct store *backup, const struct image *old, const struct api_restore *restore,
                            int64_t now_ms)
{
    const struct record_row *row;
    for (uint32_t at = 0; (row = image_next_row(old, IMAGE_OPERATIONS, &at));)
        apply_carried(backup, (struct api_remove_tasks){ .operation = &(struct api_operation){ .id = row->key } });
    for (uint32_t at = 0; (row = image_next_row(old, IMAGE_MAINTENANCE, &at));) {
        struct api_remove_host_maintenance_request removal = { .host = row->key };
        if (!restore_has_survivor(restore, row->key))
            apply(backup, (struct api_op){ .remove_host_maintenance_request = &removal });
    }
    for (uint32_t at = 0; (row = image_next_row(old, IMAGE_HOSTS, &at));)
        if (!restore_has_survivor(restore, row->key))
            apply_carried(backup, (struct api_remove_tasks){ .forgotten_host = row->key });
    for (uint32_t at = 0; (row = image_next_row(old, IMAGE_FEATURE_RECORDS, &at));) {
        const struct api_feature_record *r = row->value;
        if (r->kind == API_RECORD_KIND_EDGE) remove_record(backup, r);
        revoke_machine_token(backup, token_of_record(r), now_ms);
    }
}

static void adopt_machines(struct store *backup, const struct image *present, const struct api_restore *restore)
{
    /* Mesos knows the tasks of old agents by the old id. */
    const struct api_scheduler_metadata *own = present->rest.scheduler_metadata;
    struct api_save_framework_id framework = { .id = own->framework_id, .files_key = own->files_key };
    if (!restore->has_survivors) apply(backup, (struct api_op){ .save_framework_id = &framework });

    const struct record_row *row;
    for (uint32_t at = 0; (row = image_next_row(present, IMAGE_HOSTS, &at));) {
        /* The record of a survivor stays, since it has the agent's drain. */
        if (store_host(backup, row->key)) continue;
        struct api_save_host_attributes save = { .host_attributes = (struct api_host_attributes *)row->value };
        apply(backup, (struct api_op){ .save_host_attributes = &save });
    }
}

static void begin_generation(struct store *backup, struct api_restore *restore, int64_t now_ms)
{
    struct arena a = { 0 };
    save_record(backup, API_RECORD_KIND_RESTORE,
                (struct api_feature_record){ .key = lineage_next_key(backup, now_ms, &a), .restore = restore });
    arena_release(&a);
}

void relocate(struct store *backup, const struct image *present, const struct api_restore *restore)
{
    int64_t now_ms = present->rest.timestamp;
    struct rng rng = { (uint64_t)now_ms };
    relocation_await_data(backup, restore);
    for (uint32_t i = 0; i < restore->n_awaited; i++) await_named(backup, restore->awaited[i], &rng);

    struct api_restore stored = *restore;
    stored.has_awaited = stored.has_surviving_tasks = false;
    stored.n_awaited = stored.n_surviving_tasks = 0;
    save_record(backup, API_RECORD_KIND_RESTORE,
                (struct api_feature_record){ .key = STR(RESTORE_KEY), .restore = &stored });
    if (!restore->rehearsal) begin_generation(backup, &stored, now_ms);

    struct image *old = image_take(backup, 0);
    replace_tasks(backup, old, restore, now_ms, &rng);
    restart_schedules(backup, old, now_ms);
    pause_updates(backup, now_ms);
    doubt_runs(backup, old);
    forget_machines(backup, old, restore, now_ms);
    image_unref(old);
    adopt_machines(backup, present, restore);
}
