#include "log/entry/state.h"

#include "core/base/err.h"
#include "core/base/limits.h"

#include <stdlib.h>

/* The fields of Snapshot. */
enum {
    TIMESTAMP = 1,
    HOST_ATTRIBUTES = 3,
    TASKS = 4,
    CRON_JOBS = 5,
    SCHEDULER_METADATA = 6,
    QUOTA_CONFIGURATIONS = 8,
    JOB_UPDATE_DETAILS = 10,
    HOST_MAINTENANCE_REQUESTS = 13,
    ANSWERS = 20,
    JOB_VERSIONS = 21,
    JOB_RECORDS = 22,
    VOLUMES = 23,
    SECRETS = 24,
    OPERATIONS = 25,
    FEATURE_RECORDS = 26,
};
/* The fields of DeduplicatedSnapshot. */
enum { PARTIAL_SNAPSHOT = 1, PARTIAL_TASKS = 2, TASK_CONFIGS = 3 };

/* ---------------- the parts of a snapshot as operations ---------------- */

static int apply_host(struct store *s, void *obj)
{
    struct api_save_host_attributes save = { .host_attributes = obj };
    return store_apply(s, &(struct api_op){ .save_host_attributes = &save });
}

static int apply_task(struct store *s, void *obj)
{
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = obj };
    return store_apply(s, &(struct api_op){ .save_tasks = &save });
}

static int apply_cron_job(struct store *s, void *obj)
{
    struct api_save_cron_job save = store_cron_job_op(obj);
    return store_apply(s, &(struct api_op){ .save_cron_job = &save });
}

static int apply_metadata(struct store *s, void *obj)
{
    const struct api_scheduler_metadata *m = obj;
    struct api_remove_tasks carrier = { .notified = m->notified };
    if (m->notified) (void)store_apply(s, &(struct api_op){ .remove_tasks = &carrier });

    struct api_save_framework_id save = { .id = m->framework_id, .files_key = m->files_key };
    return m->framework_id.p ? store_apply(s, &(struct api_op){ .save_framework_id = &save }) : 0;
}

static int apply_quota(struct store *s, void *obj)
{
    const struct api_quota_configuration *q = obj;
    struct api_save_quota save = { .role = q->role, .quota = q->quota };
    return store_apply(s, &(struct api_op){ .save_quota = &save });
}

static int apply_maintenance(struct store *s, void *obj)
{
    struct api_save_host_maintenance_request save = { .host_maintenance_request = obj };
    return store_apply(s, &(struct api_op){ .save_host_maintenance_request = &save });
}

static int apply_answer(struct store *s, void *obj)
{
    return store_apply(s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .answer = obj } });
}

static int apply_job_version(struct store *s, void *obj)
{
    return store_apply(s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .job_version = obj } });
}

static int apply_job_record(struct store *s, void *obj)
{
    struct api_save_job_record save = { .record = obj };
    return store_apply(s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .job_record = &save } });
}

static int apply_volume(struct store *s, void *obj)
{
    return store_apply(s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .volume = obj } });
}

static int apply_secret(struct store *s, void *obj)
{
    return store_apply(s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .secret = obj } });
}

static int apply_operation(struct store *s, void *obj)
{
    return store_apply(s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .operation = obj } });
}

static int apply_feature_record(struct store *s, void *obj)
{
    return store_apply(s, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .feature_record = obj } });
}

static int apply_update_events(struct store *s, struct api_job_update_details *d)
{
    struct api_job_update_key *key = d->update->summary->key;
    int err = 0;
    for (uint32_t i = 0; i < d->n_update_events && !err; i++) {
        struct api_save_job_update_event save = { .event = &d->update_events[i], .key = key };
        err = store_apply(s, &(struct api_op){ .save_job_update_event = &save });
    }
    for (uint32_t i = 0; i < d->n_instance_events && !err; i++) {
        struct api_save_job_instance_update_event save = { .event = &d->instance_events[i], .key = key };
        err = store_apply(s, &(struct api_op){ .save_job_instance_update_event = &save });
    }
    return err;
}

static int apply_update(struct store *s, void *obj)
{
    struct api_job_update_details *d = ((struct api_stored_job_update_details *)obj)->details;
    if (!d || !d->update) return ERR_INVALID;
    struct api_save_job_update save = { .job_update = d->update };
    int err = store_apply(s, &(struct api_op){ .save_job_update = &save });
    return err ? err : apply_update_events(s, d);
}

static const struct part {
    uint16_t id;
    enum ttype type; /* TT_SET, TT_LIST: of structs */
    const struct tdesc *d;
    int (*apply)(struct store *s, void *obj);
} parts[] = {
    { HOST_ATTRIBUTES, TT_SET, &api_host_attributes_desc, apply_host },
    { TASKS, TT_SET, &api_scheduled_task_desc, apply_task },
    { CRON_JOBS, TT_SET, &api_stored_cron_job_desc, apply_cron_job },
    { SCHEDULER_METADATA, TT_STRUCT, &api_scheduler_metadata_desc, apply_metadata },
    { QUOTA_CONFIGURATIONS, TT_SET, &api_quota_configuration_desc, apply_quota },
    { JOB_UPDATE_DETAILS, TT_SET, &api_stored_job_update_details_desc, apply_update },
    { HOST_MAINTENANCE_REQUESTS, TT_SET, &api_host_maintenance_request_desc, apply_maintenance },
    { ANSWERS, TT_LIST, &api_kept_answer_desc, apply_answer },
    { JOB_VERSIONS, TT_LIST, &api_stored_job_version_desc, apply_job_version },
    { JOB_RECORDS, TT_LIST, &api_job_record_desc, apply_job_record },
    { VOLUMES, TT_LIST, &api_persistent_volume_desc, apply_volume },
    { SECRETS, TT_LIST, &api_stored_secret_desc, apply_secret },
    { OPERATIONS, TT_LIST, &api_operation_desc, apply_operation },
    { FEATURE_RECORDS, TT_LIST, &api_feature_record_desc, apply_feature_record },
};

static const struct part *part_of(uint16_t id)
{
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
        if (parts[i].id == id) return &parts[i];
    return NULL;
}

static int read_one(struct values *v, const struct part *p, struct store *s)
{
    struct arena a = { .max_bytes = LIMIT_STORED_VALUE_MEMORY };
    void *obj;
    int err = values_struct(v, p->d, &obj, &a);
    if (!err) err = p->apply(s, obj);
    arena_release(&a);
    return err;
}

static int read_part(struct values *v, const struct part *p, struct store *s)
{
    uint32_t n = 1;
    int err = p->type == TT_STRUCT ? 0 : values_list(v, &n);
    for (; n && !err; n--) err = read_one(v, p, s);
    if (p->id == TASKS && !err) store_sort_jobs(s);
    return err;
}

/* Thrift skips a field whose type differs from the declared one. Here that would lose a part of the state, so it is an
 * error. */
static int read_field(struct values *v, unsigned type, uint16_t id, struct store *s, int64_t *ret_timestamp_ms)
{
    const struct part *p = part_of(id);
    if (id == TIMESTAMP) return type == TT_I64 ? values_i64(v, ret_timestamp_ms) : ERR_MALFORMED;
    if (!p) return values_skip(v, type, NULL); /* of another release */
    return type == p->type ? read_part(v, p, s) : ERR_MALFORMED;
}

int state_read(struct values *v, struct store *s, int64_t *ret_timestamp_ms)
{
    for (;;) {
        unsigned type;
        uint16_t id;
        int err = values_field(v, &type, &id);
        if (err || type == TT_STOP) return err;
        err = read_field(v, type, id, s, ret_timestamp_ms);
        if (err) return err;
    }
}

/* ---------------- deduplicated snapshots ---------------- */

enum { KEPT_BYTES = 1 << 20, TASKS_AT_ONCE = 64 };

/* Encoded tasks. */
struct kept {
    struct kept *next;
    struct buf bytes;
    uint32_t n;
};

/* The tasks come before the configs that they refer to, so their encoding is kept until the configs have been read.
 * Each piece is freed as soon as its tasks are in the store, which uses the memory again: a new leader needs hardly
 * more than its state. */
struct deduplicated {
    struct store *store;
    struct kept *first, **end;
    struct config **configs; /* counted references */
    uint32_t n_configs, cap_configs;
    int64_t timestamp_ms;
};

static int keep_task(struct deduplicated *d, struct values *v)
{
    struct str bytes;
    int err = values_skip(v, TT_STRUCT, &bytes);
    if (err) return err;
    struct kept *k = *d->end;
    if (k && k->bytes.len + bytes.n > KEPT_BYTES) {
        d->end = &k->next;
        k = NULL;
    }
    if (!k) {
        k = *d->end = xcalloc(1, sizeof(*k));
        (void)buf_reserve(&k->bytes, bytes.n > KEPT_BYTES ? bytes.n : KEPT_BYTES);
    }
    buf_add_str(&k->bytes, bytes);
    k->n++;
    return 0;
}

static void drop_first(struct deduplicated *d)
{
    struct kept *k = d->first;
    d->first = k->next;
    buf_release(&k->bytes);
    free(k);
}

static int read_config(struct deduplicated *d, struct values *v)
{
    struct arena a = { .max_bytes = LIMIT_STORED_VALUE_MEMORY };
    void *api;
    int err = values_struct(v, &api_task_config_desc, &api, &a);
    struct config *config = err ? NULL : store_intern_config(d->store, api);
    arena_release(&a);
    if (err) return err;
    if (!config) return ERR_INVALID;
    ARRAY_GROW(d->configs, d->n_configs + 1, d->cap_configs);
    d->configs[d->n_configs++] = config;
    return 0;
}

static int read_list(struct deduplicated *d, struct values *v,
                     int (*read_element)(struct deduplicated *d, struct values *v))
{
    uint32_t n;
    int err = values_list(v, &n);
    for (; n && !err; n--) err = read_element(d, v);
    return err;
}

/* Gives the task its config. */
static int complete(const struct deduplicated *d, const struct api_deduplicated_scheduled_task *p)
{
    struct api_scheduled_task *t = p->partial_scheduled_task;
    if (!t || !t->assigned_task) return ERR_INVALID;
    if (!p->has_task_config_id || p->task_config_id < 0 || (uint32_t)p->task_config_id >= d->n_configs)
        return ERR_INVALID;
    t->assigned_task->task = (struct api_task_config *)d->configs[p->task_config_id]->api;
    return 0;
}

/* Applies the next tasks of a piece. Several at once wait for memory only once. */
static int apply_some(struct deduplicated *d, struct values *v, uint32_t n)
{
    struct arena a = { .max_bytes = TASKS_AT_ONCE * LIMIT_STORED_VALUE_MEMORY };
    struct api_scheduled_task tasks[TASKS_AT_ONCE];
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = n, .tasks = tasks };
    int err = 0;
    for (uint32_t i = 0; i < n && !err; i++) {
        void *task;
        err = values_struct(v, &api_deduplicated_scheduled_task_desc, &task, &a);
        if (!err) err = complete(d, task);
        if (!err) tasks[i] = *((struct api_deduplicated_scheduled_task *)task)->partial_scheduled_task;
    }
    if (!err) err = store_apply(d->store, &(struct api_op){ .save_tasks = &save });
    arena_release(&a);
    return err;
}

static int apply_kept_tasks(struct deduplicated *d)
{
    int err = 0;
    for (; d->first && !err; drop_first(d)) {
        struct values v;
        values_from_memory(&v, d->first->bytes.data, d->first->bytes.len);
        for (uint32_t left = d->first->n; left && !err;) {
            uint32_t n = left < TASKS_AT_ONCE ? left : TASKS_AT_ONCE;
            err = apply_some(d, &v, n);
            left -= n;
        }
    }
    return err;
}

static int read_deduplicated_field(struct deduplicated *d, struct values *v, unsigned type, uint16_t id)
{
    if (id == PARTIAL_SNAPSHOT) return type == TT_STRUCT ? state_read(v, d->store, &d->timestamp_ms) : ERR_MALFORMED;
    if (id == PARTIAL_TASKS) return type == TT_LIST ? read_list(d, v, keep_task) : ERR_MALFORMED;
    if (id == TASK_CONFIGS) return type == TT_LIST ? read_list(d, v, read_config) : ERR_MALFORMED;
    return values_skip(v, type, NULL);
}

int state_read_deduplicated(struct values *v, struct store *s, int64_t *ret_timestamp_ms)
{
    struct deduplicated d = { .store = s };
    d.end = &d.first;
    bool has_rest = false;
    int err;
    for (;;) {
        unsigned type;
        uint16_t id;
        err = values_field(v, &type, &id);
        if (err || type == TT_STOP) break;
        has_rest = has_rest || id == PARTIAL_SNAPSHOT;
        err = read_deduplicated_field(&d, v, type, id);
        if (err) break;
    }
    if (!err) err = has_rest ? apply_kept_tasks(&d) : ERR_INVALID;
    if (!err) store_sort_jobs(s);
    while (d.first) drop_first(&d);
    for (uint32_t i = 0; i < d.n_configs; i++) config_unref(d.configs[i]);
    free(d.configs);
    *ret_timestamp_ms = d.timestamp_ms;
    return err;
}
