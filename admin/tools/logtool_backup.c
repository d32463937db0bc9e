/* `log verify-backup`: reads a backup as a restore does, and prints what it holds. */
#include "admin/server/backup/backup_file.h"
#include "admin/server/backup/backup_secrets.h"
#include "admin/server/backup/inventory.h"
#include "admin/server/backup/relocation.h"
#include "admin/tools/logtool_impl.h"
#include "core/base/err.h"
#include "core/json/write.h"
#include "core/launch/plan.h"
#include "core/store/feature_records.h"
#include "core/store/volume_records.h"
#include "core/store/secret_records.h"
#include "core/store/task_status.h"
#include "core/thrift/job_key.h"
#include "core/volumes/restore.h"

#include <time.h>

static void add_time(struct buf *out, int64_t timestamp_ms)
{
    time_t secs = timestamp_ms / 1000;
    struct tm tm;
    char text[40];
    if (gmtime_r(&secs, &tm) && strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &tm))
        json_add_string_field(out, "time", str_c(text));
}

static void add_contents(struct buf *out, const struct store *state)
{
    struct image *image = image_take(state, 0);
    uint32_t active = 0;
    for (uint32_t i = 0; i < image->n; i++) active += status_in(image->tasks[i]->status, TASKS_ACTIVE);
    if (store_framework_id(state).p) json_add_string_field(out, "framework_id", store_framework_id(state));
    json_add_int_field(out, "tasks", image->n);
    json_add_int_field(out, "active_tasks", active);
    inventory_add_counts(image, out);
    image_unref(image);

    struct str keys[LIMIT_SECRET_KEYS];
    uint32_t n_keys = backup_secrets_keys(state, keys);
    json_begin_array_field(out, "keys");
    for (uint32_t i = 0; i < n_keys; i++) json_add_string_element(out, keys[i]);
    json_end_array(out);
}

/* ---------------- for `aurora-setup restore` ---------------- */

static bool add_if_service(const struct job *j, void *out)
{
    const struct task *t = store_job_previous(j, NULL);
    if (t && t->config->api->is_service) json_add_string_element(out, j->text);
    return true;
}

static bool add_if_run(const struct job *j, void *out)
{
    const struct task *t = store_job_previous(j, NULL);
    if (t && !t->config->api->is_service) json_add_string_element(out, j->text);
    return true;
}

static bool add_role(const struct role *role, void *out)
{
    json_add_string_element(out, role->name);
    return true;
}

/* NULL if the job would start no task. */
static const struct api_task_config *config_of(const struct job *j)
{
    const struct task *t = store_job_previous(j, NULL);
    if (t) return t->config->api;
    if (j->cron) return j->cron->task_config;
    if (j->record && j->record->stopped) return j->record->stopped->task_config;
    return NULL;
}

/* Adds the job's role if its tasks need that account on their agents. A role may appear several times. */
static bool add_unix_role(const struct job *j, void *out)
{
    struct arena a = { 0 };
    const struct api_task_config *task = config_of(j);
    if (task && launch_plan_make(task, &a)->owner == OWNER_ROLE) json_add_string_element(out, j->key.role);
    arena_release(&a);
    return true;
}

static void add_jobs(struct buf *out, const struct store *state)
{
    json_begin_array_field(out, "roles");
    store_each_role(state, add_role, out);
    json_end_array(out);
    json_begin_array_field(out, "unix_roles");
    store_each_job(state, (struct str){ 0 }, add_unix_role, out);
    json_end_array(out);
    json_begin_array_field(out, "services");
    store_each_job(state, (struct str){ 0 }, add_if_service, out);
    json_end_array(out);
    json_begin_array_field(out, "active_runs");
    store_each_job(state, (struct str){ 0 }, add_if_run, out);
    json_end_array(out);
}

/* `scope` is the role or the environment whose data the change may concern. */
static void add_change(struct buf *out, struct str scope, int64_t began_ms, int64_t ended_ms, struct str what)
{
    json_begin_object_element(out);
    json_add_string_field(out, "scope", scope);
    json_add_int_field(out, "began_ms", began_ms);
    json_add_int_field(out, "ended_ms", ended_ms);
    json_add_string_field(out, "what", what);
    json_end_object(out);
}

static void add_migrations(struct buf *out, const struct api_release *r, struct arena *a)
{
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (j->action != API_RELEASE_ACTION_RUN || !j->started_ms || !job_key_valid(j->key)) continue;
        struct str scope = arena_strf(a, "%.*s/%.*s", STR_ARG(j->key->role), STR_ARG(j->key->environment));
        add_change(out, scope, r->created_ms, j->finished_ms ? j->finished_ms : j->started_ms,
                   arena_strf(a, "release %d of %s has run %.*s", r->number, job_key_text(r->application, a).p,
                              STR_ARG(j->key->name)));
    }
}

/* What may have changed data, or what data may depend on: the batch jobs of releases, and secrets. */
static void add_changes(struct buf *out, const struct store *state)
{
    struct arena a = { 0 };
    json_begin_array_field(out, "changes");
    for (const struct api_feature_record *r = NULL; (r = store_next_record(state, API_RECORD_KIND_RELEASE, r));) {
        const struct api_release *release = r->release ? r->release->info : NULL;
        if (release && job_key_valid(release->application)) add_migrations(out, release, &a);
    }

    struct stored_secrets secrets = store_secrets(state, (struct str){ 0 });
    for (uint32_t i = 0; i < secrets.n; i++) {
        const struct api_stored_secret *s = secrets.v[i];
        struct str scope = s->role;
        if (s->environment.n) scope = arena_strf(&a, "%.*s/%.*s", STR_ARG(s->role), STR_ARG(s->environment));
        add_change(out, scope, s->changed_ms, s->changed_ms,
                   arena_strf(&a, "the secret %s was set", stored_secret_key(s, &a).p));
    }
    json_end_array(out);
    arena_release(&a);
}

/* The volumes whose dumps have failed their last rehearsal. `loaded` is the last copy that has passed one, if any. */
static void add_unloadable(struct buf *out, const struct store *state)
{
    struct arena a = { 0 };
    json_begin_array_field(out, "unloadable");
    for (const struct api_feature_record *r = NULL; (r = store_next_record(state, API_RECORD_KIND_OFFSITE, r));) {
        const struct api_offsite_item *item = r->offsite_item ? r->offsite_item->item : NULL;
        if (!item || !item->load_error.p || !job_key_valid(item->job)) continue;
        json_begin_object_element(out);
        json_add_string_field(out, "name", arena_strf(&a, "%s/%d", job_key_text(item->job, &a).p, item->instance));
        if (item->loaded_copy_id.p) json_add_string_field(out, "loaded", item->loaded_copy_id);
        json_end_object(out);
    }
    json_end_array(out);
    arena_release(&a);
}

/* The agents, each with the instances that have their volumes there. */
static void add_agents(struct buf *out, const struct store *state)
{
    struct arena a = { 0 };
    json_begin_array_field(out, "agents");
    for (const struct api_host_attributes *h = store_next_host(state, (struct str){ 0 }); h;
         h = store_next_host(state, h->host)) {
        json_begin_object_element(out);
        json_add_string_field(out, "host", h->host);
        json_add_string_field(out, "id", h->slave_id.p ? h->slave_id : STR(""));
        json_begin_array_field(out, "data");
        for (const struct api_persistent_volume *v = store_first_volume(state, VOLUMES_OF_HOST, h->host); v;
             v = store_next_volume(state, VOLUMES_OF_HOST, v))
            if (v == store_instance_volume(state, v->job, v->instance))
                json_add_string_element(out, arena_strf(&a, "%s/%d", job_key_text(v->job, &a).p, v->instance));
        json_end_array(out);
        json_end_object(out);
    }
    json_end_array(out);
    arena_release(&a);
}

/* What a restore onto new machines would wait for. It changes the state. */
static void add_data(struct buf *out, struct store *state)
{
    struct arena a = { 0 };
    uint32_t n;
    relocation_await_data(state, &(struct api_restore){ 0 });
    const struct str *names = restore_awaited(state, UINT32_MAX, &n, &a);
    json_begin_array_field(out, "data");
    for (uint32_t i = 0; i < n; i++) json_add_string_element(out, names[i]);
    json_end_array(out);
    arena_release(&a);
}

enum logtool_status logtool_verify_backup(struct logtool *t)
{
    struct buf why = { 0 };
    struct store *state = NULL;
    struct backup_head head;
    int err = backup_read(t->backup, &state, &head, &why);
    if (err) logtool_complain(t, "backup %s: %s", t->backup, buf_cstr(&why));
    buf_release(&why);
    if (err == ERR_NOT_FOUND || err == ERR_IO) return LOGTOOL_FAILED;
    if (err) return LOGTOOL_DAMAGED;

    if (!head.is_sealed) logtool_complain(t, "backup %s has no checksum, so only its structure was checked", t->backup);
    json_begin_object(&t->line);
    json_add_string_field(&t->line, "checksum", str_c(head.is_sealed ? "correct" : "none"));
    add_time(&t->line, head.timestamp_ms);
    add_contents(&t->line, state);
    add_jobs(&t->line, state);
    add_changes(&t->line, state);
    add_unloadable(&t->line, state);
    add_agents(&t->line, state);
    add_data(&t->line, state);
    json_end_object(&t->line);
    logtool_print(t);
    store_free(state);
    return t->status;
}
