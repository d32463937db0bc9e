#include "core/volumes/directories.h"

#include "core/base/limits.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"

#include <stdio.h>

#define KIND API_RECORD_KIND_SHARED_DIRECTORY

#define SPARE_KEPT_MS (INT64_C(7) * 24 * 3600 * 1000)

enum { KEY_SIZE = 3 * (LIMIT_IDENTIFIER_BYTES + 1), PATHS_KEPT = 64, MARKED_PER_STEP = 50 };

bool config_mounts(const struct config *config, const struct api_job_key *directory)
{
    /* The role is compared first, because a plan is costly to make. */
    if (!str_eq(config->api->job->role, directory->role)) return false;
    return config_has_storage(config) && storage_is_mounted(config_plan(config), directory);
}

struct api_job_key directory_key_at(const struct launch_plan *plan, uint32_t index)
{
    const struct api_job_key *job = plan->task->job;
    return (struct api_job_key){ job->role, job->environment, storage_mount_at(plan, index).name };
}

/* ---------------- reading ---------------- */

static struct str write_key(char text[KEY_SIZE], const struct api_job_key *key)
{
    (void)snprintf(text, KEY_SIZE, "%.*s/%.*s/%.*s", STR_ARG(key->role), STR_ARG(key->environment), STR_ARG(key->name));
    return str_c(text);
}

/* A record of an edited backup is ignored unless its names are safe in paths. */
static bool is_valid(const struct api_feature_record *r)
{
    char text[KEY_SIZE];
    const struct api_shared_directory *d = r->shared_directory;
    if (!d || !storage_key_valid(d->key) || !str_eq(r->key, write_key(text, d->key))) return false;
    for (uint32_t i = 0; i < d->n_copies; i++)
        if (!identifier_valid(d->copies[i].id)) return false;
    return !d->spare_id.p || identifier_valid(d->spare_id);
}

const struct api_shared_directory *directory_find(const struct store *s, const struct api_job_key *key)
{
    char text[KEY_SIZE];
    const struct api_feature_record *r = store_record(s, KIND, write_key(text, key));
    return r && is_valid(r) ? r->shared_directory : NULL;
}

const struct api_shared_directory *directory_next(const struct store *s, const struct api_shared_directory *after)
{
    char text[KEY_SIZE];
    const struct api_feature_record *r = after ? store_record(s, KIND, write_key(text, after->key)) : NULL;
    do r = store_next_record(s, KIND, r);
    while (r && !is_valid(r));
    return r ? r->shared_directory : NULL;
}

const struct api_directory_copy *directory_find_copy(const struct api_shared_directory *d, struct str id)
{
    for (uint32_t i = 0; d && i < d->n_copies; i++)
        if (str_eq(d->copies[i].id, id)) return &d->copies[i];
    return NULL;
}

struct str directory_path_of_job(const struct api_shared_directory *d, const struct api_job_key *job)
{
    if (!job_keys_share_environment(d->key, job)) return (struct str){ 0 };
    for (uint32_t i = 0; i < d->n_paths; i++)
        if (str_eq(d->paths_keys[i], job->name)) return d->paths[i];
    return (struct str){ 0 };
}

const struct api_shared_directory *directory_next_of_job(const struct store *s, const struct api_job_key *job,
                                                         const struct api_shared_directory *after)
{
    char text[KEY_SIZE];
    const struct api_feature_record *r = after ? store_record(s, KIND, write_key(text, after->key)) : NULL;
    while ((r = store_next_record(s, KIND, r))) {
        const struct api_shared_directory *d = r->shared_directory;
        if (d && d->key && directory_path_of_job(d, job).p && is_valid(r)) return d;
    }
    return NULL;
}

bool directory_fits(const struct store *s, const struct api_job_key *key)
{
    return store_record_count(s, KIND) < LIMIT_SHARED_DIRECTORIES || directory_find(s, key);
}

struct storage_site directories_site(const struct sched *s)
{
    struct storage_site site = storage_site_of(s->config.shared_storage);
    for (const struct api_feature_record *r = NULL; !site.must_exist && (r = store_next_record(s->store, KIND, r));) {
        const struct api_shared_directory *d = r->shared_directory;
        site.must_exist = d && directory_has_files(d) && str_eq(d->site, site.directory);
    }
    return site;
}

/* ---------------- changing ---------------- */

/* A copy of the record in the step's scratch memory, or else that of an absent directory. */
static struct api_shared_directory *edit(struct sched *s, const struct api_job_key *key)
{
    struct api_shared_directory blank = { .key = (struct api_job_key *)key, .has_absent = true, .absent = true };
    const struct api_shared_directory *d = directory_find(s->store, key);
    return thrift_clone(&api_shared_directory_desc, d ? d : &blank, &s->step.scratch);
}

static void save(struct sched *s, struct api_shared_directory *d)
{
    char text[KEY_SIZE];
    struct str key = write_key(text, d->key);
    d->has_lost = d->lost;
    d->has_absent = d->absent;
    d->has_for_docker = d->for_docker;
    d->has_copies = d->n_copies > 0;
    d->has_paths = d->n_paths > 0;
    if (d->absent && !d->n_copies)
        step_remove_record(&s->step, KIND, key);
    else
        step_save_record(&s->step, &(struct api_feature_record){ .kind = KIND, .key = key, .shared_directory = d });
}

static void save_present(struct sched *s, const struct api_job_key *key, bool for_docker)
{
    if (!storage_key_valid(key) || !directory_fits(s->store, key)) return;
    struct str site = storage_site_of(s->config.shared_storage).directory;
    struct api_shared_directory *d = edit(s, key);
    if (d->deletion_id.p) return;
    if (directory_has_files(d) && str_eq(d->site, site) && (d->for_docker || !for_docker)) return;

    d->lost = d->absent = false;
    d->for_docker |= for_docker;
    d->site = site;
    save(s, d);
}

void directories_note_mounted(struct sched *s, const struct config *config)
{
    const struct launch_plan *plan = config_plan(config);
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct api_job_key key = directory_key_at(plan, i);
        const struct api_shared_directory *d = directory_find(s->store, &key);
        if (!d || !d->lost) save_present(s, &key, plan->has_image);
    }
}

/* An unset path removes the job's entry. Jobs that run once would fill the record, so those that are gone give way. */
static void set_path(struct sched *s, const struct api_job_key *key, struct str job_name, struct str path)
{
    struct api_shared_directory *d = edit(s, key);
    struct str *names = ARENA_ARRAY(&s->step.scratch, struct str, (size_t)d->n_paths + 1);
    struct str *paths = ARENA_ARRAY(&s->step.scratch, struct str, (size_t)d->n_paths + 1);
    uint32_t n = 0;
    for (uint32_t i = 0; i < d->n_paths; i++) {
        struct api_job_key job = { key->role, key->environment, d->paths_keys[i] };
        if (str_eq(job.name, job_name) || (n >= PATHS_KEPT && !store_job(s->store, &job))) continue;
        names[n] = job.name;
        paths[n++] = d->paths[i];
    }
    if (path.p) {
        names[n] = job_name;
        paths[n++] = path;
    }
    d->paths_keys = names;
    d->paths = paths;
    d->n_paths = n;
    save(s, d);
}

void directories_note_paths(struct sched *s, const struct config *config)
{
    const struct launch_plan *plan = config_plan(config);
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct api_job_key key = directory_key_at(plan, i);
        const struct api_shared_directory *d = directory_find(s->store, &key);
        struct str path = storage_mount_at(plan, i).path;
        if (d && directory_has_files(d) && !str_eq(directory_path_of_job(d, config->api->job), path))
            set_path(s, &key, config->api->job->name, path);
    }
}

const struct api_shared_directory *directory_forget_path(struct sched *s, const struct api_shared_directory *d,
                                                         const struct api_job_key *job)
{
    const struct api_job_key *key = thrift_clone(&api_job_key_desc, d->key, &s->step.scratch);
    set_path(s, key, job->name, (struct str){ 0 });
    return directory_find(s->store, key);
}

void directories_note_inherited(struct sched *s, const struct config *config)
{
    const struct launch_plan *plan = config_plan(config);
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct api_job_key key = directory_key_at(plan, i);
        if (!directory_find(s->store, &key)) save_present(s, &key, plan->has_image);
    }
    directories_note_paths(s, config);
}

void directory_note_present(struct sched *s, const struct api_job_key *key)
{
    save_present(s, key, false);
}

void directory_note_absent(struct sched *s, const struct api_job_key *key)
{
    struct api_shared_directory *d = edit(s, key);
    d->lost = false;
    d->absent = true;
    save(s, d);
}

const struct api_shared_directory *directory_mark_lost(struct sched *s, const struct api_job_key *key)
{
    struct api_shared_directory *d = edit(s, key);
    d->lost = true;
    save(s, d);
    return d;
}

bool directories_mark_lost(struct sched *s)
{
    int n_marked = 0;
    for (const struct api_shared_directory *d = NULL; (d = directory_next(s->store, d));) {
        if (!directory_has_files(d)) continue;
        if (n_marked++ == MARKED_PER_STEP) return false;
        d = directory_mark_lost(s, d->key);
    }
    return true;
}

void directory_set_copy(struct sched *s, const struct api_job_key *key, struct str id, enum api_volume_state state)
{
    struct arena *a = &s->step.scratch;
    struct api_shared_directory *d = edit(s, key);
    struct api_directory_copy *copies = ARENA_ARRAY(a, struct api_directory_copy, (size_t)d->n_copies + 1);
    uint32_t n = 0;
    for (uint32_t i = 0; i < d->n_copies; i++)
        if (!str_eq(d->copies[i].id, id)) copies[n++] = d->copies[i];

    if (state != API_VOLUME_STATE_DELETED) {
        struct api_directory_copy *copy = &copies[n++];
        copy->id = arena_str(a, id);
        THRIFT_SET(copy, state, state);
        THRIFT_SET(copy, changed_ms, s->wall_ms);
    }
    d->copies = copies;
    d->n_copies = n;
    if (!directory_find_copy(d, d->deletion_id)) d->deletion_id = d->spare_id = (struct str){ 0 };
    save(s, d);
}

void directory_begin_deletion(struct sched *s, const struct api_job_key *key, struct str id, struct str spare_id)
{
    directory_set_copy(s, key, id, API_VOLUME_STATE_CREATING);
    if (spare_id.p) directory_set_copy(s, key, spare_id, API_VOLUME_STATE_READY);
    struct api_shared_directory *d = edit(s, key);
    if (spare_id.p) THRIFT_SET(&d->copies[d->n_copies - 1], expires_ms, s->wall_ms + SPARE_KEPT_MS);
    d->spare_id = spare_id;
    d->n_paths = 0;
    d->lost = false;
    d->absent = true;
    d->deletion_id = id;
    save(s, d);
}

void directory_cancel_deletion(struct api_shared_directory *d)
{
    for (uint32_t i = 0; i < d->n_copies; i++)
        if (str_eq(d->copies[i].id, d->deletion_id)) d->copies[i].state = API_VOLUME_STATE_DELETING;
    d->deletion_id = d->spare_id = (struct str){ 0 };
}
