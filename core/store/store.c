/* Durable state changes only here: by ops and by snapshots. */
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/store/job_versions.h"
#include "core/thrift/job_key.h"
#include "core/store/store_impl.h"

#include <assert.h>

struct store *store_new(void)
{
    return xcalloc(1, sizeof(struct store));
}

/* ---------------- cron templates ---------------- */

/* The sums of the role include the template: they are corrected before record_put() frees the old one. */
static int save_cron_job(struct store *s, const struct api_save_cron_job *op)
{
    const struct api_job_configuration *c = op->job_config;
    if (!c || !job_key_valid(c->key)) return ERR_INVALID;
    struct job_entry *j = store_get_job(s, c->key);
    job_set_cron(j, NULL);
    int err = record_put(s, &s->cron_jobs, j->pub.text, &api_job_configuration_desc, c);
    job_set_cron(j, record_get(&s->cron_jobs, j->pub.text));
    if (!err) {
        struct record_row *row = rows_edit(&s->cron_rows, record_of(map_find(&s->cron_jobs, j->pub.text))->row);
        row->saved_ms = j->pub.cron_saved_ms = op->saved_ms;
    }
    store_drop_job_if_empty(s, j);
    return err;
}

struct api_save_cron_job store_cron_job_op(const struct api_stored_cron_job *stored)
{
    return (struct api_save_cron_job){ stored->job_configuration, stored->has_saved_ms, stored->saved_ms };
}

static void remove_cron_job(struct store *s, const struct api_job_key *key)
{
    struct job_entry *j = store_job_entry(s, key);
    if (!j || !j->pub.cron) return;
    job_set_cron(j, NULL);
    record_remove(s, &s->cron_jobs, j->pub.text);
    store_drop_job_if_empty(s, j);
}

static int save_notified(struct store *s, const struct api_notified_problems *notified)
{
    store_retire_arena(s, s->notified_arena);
    s->notified_arena = (struct arena){ 0 };
    s->notified = NULL;
    if (notified->n_problems) s->notified = thrift_clone(&api_notified_problems_desc, notified, &s->notified_arena);
    s->other_changes++;
    return 0;
}

/* ---------------- the whole store ---------------- */

void store_reset(struct store *s)
{
    store_clear_volumes(s); /* first, so that they are not counted again for each task */
    store_clear_tasks(s);
    store_clear_updates(s);
    while (s->cron_jobs.first)
        remove_cron_job(s, ((struct api_job_configuration *)record_of(s->cron_jobs.first)->obj)->key);
    while (s->job_records.first) {
        const struct api_job_record *r = record_of(s->job_records.first)->obj;
        (void)store_apply_job_record(s, &(struct api_job_record){ .key = r->key });
    }
    record_clear(s, &s->hosts);
    store_clear_agent_numbers(s);
    record_clear(s, &s->quotas);
    record_clear(s, &s->maintenance);
    record_clear(s, &s->answers);
    record_clear(s, &s->job_versions);
    store_clear_secrets(s);
    record_clear(s, &s->operations);
    store_clear_records(s);
    (void)save_notified(s, &(struct api_notified_problems){ 0 });
    assert(!s->jobs.first && !s->roles);
}

void store_free(struct store *s)
{
    if (!s) return;
    store_reset(s);
    s->freed = true;
    if (s->images) return; /* the last image calls this again */
    while (store_has_garbage(s)) store_collect_garbage(s);
    assert(!s->strings.table.n);
    assert(!s->configs.by_value.n && !s->configs.texts.table.n);
    free((char *)s->framework_id.p);
    free((char *)s->files_key.p);
    free(s);
}

bool store_is_shown(const struct store *s)
{
    return s->images;
}

/* ---------------- ops ---------------- */

static int save_framework_id(struct store *s, const struct api_save_framework_id *op)
{
    if (!op->id.p) return ERR_INVALID;
    char *copy = xstrndup(op->id.p, op->id.n);
    s->other_changes++;
    free((char *)s->framework_id.p);
    s->framework_id = (struct str){ copy, op->id.n };
    if (op->files_key.n) {
        free((char *)s->files_key.p);
        s->files_key = (struct str){ xstrndup(op->files_key.p, op->files_key.n), op->files_key.n };
    }
    return 0;
}

void store_inherit(struct store *s, const struct store *from)
{
    if (!s->framework_id.p && from->framework_id.p)
        (void)save_framework_id(
            s, &(struct api_save_framework_id){ .id = from->framework_id, .files_key = from->files_key });
}

/* Most of the time of a large operation goes into waiting for memory. */
static void fetch_tasks(const struct store *s, const struct api_save_tasks *op, uint32_t from, uint32_t *hashes)
{
    struct str ids[STORE_FETCHED_AT_ONCE], places[2 * STORE_FETCHED_AT_ONCE];
    uint32_t n = 0, n_places = 0;
    for (; n < STORE_FETCHED_AT_ONCE && from + n < op->n_tasks; n++) {
        const struct api_assigned_task *t = op->tasks[from + n].assigned_task;
        ids[n] = t->task_id;
        if (t->slave_id.p) places[n_places++] = t->slave_id;
        if (t->slave_host.p) places[n_places++] = t->slave_host;
    }
    store_fetch_hashed(s, ids, n, hashes);
    intern_fetch(&s->strings, places, n_places);
}

/* Checks all tasks before it stores the first one, so that a bad op changes nothing. */
static int save_tasks(struct store *s, const struct api_save_tasks *op)
{
    struct config **configs = xmalloc(op->n_tasks * sizeof(struct config *));
    uint32_t n = 0, hashes[STORE_FETCHED_AT_ONCE];
    int err = 0;
    for (; n < op->n_tasks && !err; n++) {
        configs[n] = NULL;
        if (!task_api_valid(&op->tasks[n]))
            err = ERR_INVALID;
        else if (!(configs[n] = config_intern(&s->configs, op->tasks[n].assigned_task->task)))
            err = ERR_INVALID;
    }
    for (uint32_t i = 0; i < op->n_tasks && !err; i++) {
        uint32_t k = i % STORE_FETCHED_AT_ONCE;
        if (!k && op->n_tasks > 1) fetch_tasks(s, op, i, hashes);
        store_put_task(s, &op->tasks[i], op->n_tasks > 1 ? &hashes[k] : NULL, configs[i]);
    }
    for (uint32_t i = 0; i < n; i++) config_unref(configs[i]);
    config_pool_end(&s->configs);
    free(configs);
    return err;
}

static bool has_expired_answer(const struct store *s, int64_t now_ms)
{
    if (!s->answers.first) return false;
    const struct api_kept_answer *oldest = record_of(s->answers.first)->obj;
    return map_count(&s->answers) > LIMIT_KEPT_ANSWERS || s->answer_bytes > LIMIT_KEPT_ANSWERS_BYTES ||
           oldest->timestamp_ms < now_ms - STORE_ANSWER_MS;
}

/* Drops the oldest ones here, so that every process that applies the op has the same answers. */
static int keep_answer(struct store *s, const struct api_kept_answer *a)
{
    if (!a->key.p || !a->response.p) return ERR_INVALID;
    record_remove(s, &s->answers, a->key);
    int err = record_put(s, &s->answers, a->key, &api_kept_answer_desc, a);
    while (!err && has_expired_answer(s, a->timestamp_ms)) record_remove(s, &s->answers, s->answers.first->key);
    return err;
}

static int forget_host(struct store *s, struct str name)
{
    const struct api_host_attributes *host = store_host(s, name);
    if (host) store_remove_agent_number(s, host);
    record_remove(s, &s->hosts, name);
    return 0;
}

static int remove_tasks(struct store *s, const struct api_remove_tasks *op)
{
    if (op->answer) return keep_answer(s, op->answer);
    if (op->job_version) return store_apply_job_version(s, op->job_version);
    if (op->job_record) return store_apply_job_record(s, op->job_record->record);
    if (op->volume) return store_apply_volume(s, op->volume);
    if (op->secret) return store_apply_secret(s, op->secret);
    if (op->operation) return store_apply_operation(s, op->operation);
    if (op->feature_record) return store_apply_record(s, op->feature_record);
    if (op->notified) return save_notified(s, op->notified);
    if (op->forgotten_host.p) return forget_host(s, op->forgotten_host);
    store_remove_tasks(s, op->task_ids, op->n_task_ids);
    return 0;
}

/* Exactly one value each of cpus, ram and disk. */
static bool quota_valid(const struct api_resource_aggregate *q)
{
    int cpus = 0, ram = 0, disk = 0;
    for (uint32_t i = 0; i < q->n_resources; i++) {
        cpus += q->resources[i].has_num_cpus;
        ram += q->resources[i].has_ram_mb;
        disk += q->resources[i].has_disk_mb;
    }
    return q->n_resources == 3 && cpus == 1 && ram == 1 && disk == 1;
}

static int save_quota(struct store *s, struct str role, const struct api_resource_aggregate *quota)
{
    if (!role.p || !quota || !quota_valid(quota)) return ERR_INVALID;
    return record_put(s, &s->quotas, role, &api_resource_aggregate_desc, quota);
}

static bool attributes_valid(const struct api_host_attributes *h)
{
    if (!h->host.p || !h->has_mode || !tenum_name(&api_maintenance_mode_enum, h->mode)) return false;
    for (uint32_t i = 0; i < h->n_attributes; i++)
        if (!h->attributes[i].name.p || h->attributes[i].n_values == 0) return false;
    return true;
}

static int save_host_attributes(struct store *s, const struct api_host_attributes *h)
{
    if (!h) return ERR_INVALID;
    if (!h->slave_id.p) return 0; /* written before agents had ids; Aurora ignores them, too */
    if (!attributes_valid(h)) return ERR_INVALID;
    store_index_agent_number(s, h);
    return record_put(s, &s->hosts, h->host, &api_host_attributes_desc, h);
}

static int remove_updates(struct store *s, const struct api_remove_job_updates *op)
{
    for (uint32_t i = 0; i < op->n_keys; i++) store_remove_update(s, &op->keys[i]);
    return 0;
}

static int save_maintenance(struct store *s, const struct api_host_maintenance_request *r)
{
    if (!r || !r->host.p) return ERR_INVALID;
    return record_put(s, &s->maintenance, r->host, &api_host_maintenance_request_desc, r);
}

int store_apply(struct store *s, const struct api_op *op)
{
    if (op->save_tasks) return save_tasks(s, op->save_tasks);
    if (op->remove_tasks) return remove_tasks(s, op->remove_tasks);
    const struct api_save_host_attributes *host = op->save_host_attributes;
    if (host) return host->has_trust ? 0 : save_host_attributes(s, host->host_attributes);
    if (op->save_framework_id) return save_framework_id(s, op->save_framework_id);
    if (op->save_cron_job) return save_cron_job(s, op->save_cron_job);
    if (op->remove_job) return remove_cron_job(s, op->remove_job->job_key), 0;
    if (op->save_quota) return save_quota(s, op->save_quota->role, op->save_quota->quota);
    if (op->remove_quota) return record_remove(s, &s->quotas, op->remove_quota->role), 0;
    if (op->save_job_update)
        return op->save_job_update->job_update ? store_put_update(s, op->save_job_update->job_update) : ERR_INVALID;
    if (op->save_job_update_event) {
        const struct api_save_job_update_event *e = op->save_job_update_event;
        return e->event ? store_add_update_event(s, e->key, e->event) : ERR_INVALID;
    }
    if (op->save_job_instance_update_event) {
        const struct api_save_job_instance_update_event *e = op->save_job_instance_update_event;
        return e->event ? store_add_instance_event(s, e->key, e->event) : ERR_INVALID;
    }
    if (op->remove_job_update) return remove_updates(s, op->remove_job_update);
    if (op->save_host_maintenance_request)
        return save_maintenance(s, op->save_host_maintenance_request->host_maintenance_request);
    if (op->remove_host_maintenance_request)
        return record_remove(s, &s->maintenance, op->remove_host_maintenance_request->host), 0;
    /* Older versions of Aurora wrote these. Nobody uses them now. */
    if (op->save_lock || op->remove_lock || op->prune_job_update_history) return 0;
    return ERR_INVALID;
}

/* ---------------- reading ---------------- */

struct str store_files_key(const struct store *s)
{
    return s->files_key;
}

const struct api_notified_problems *store_notified(const struct store *s)
{
    return s->notified;
}

struct str store_framework_id(const struct store *s)
{
    return s->framework_id;
}

const struct api_job_configuration *store_cron_job(const struct store *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s, key);
    return j ? j->cron : NULL;
}

void store_each_cron_job(const struct store *s, bool (*fn)(const struct api_job_configuration *j, void *arg), void *arg)
{
    for (struct record *r = record_of(s->cron_jobs.first); r; r = record_of(r->by_key.next))
        if (!fn(r->obj, arg)) return;
}

const struct api_resource_aggregate *store_quota(const struct store *s, struct str role)
{
    return record_get(&s->quotas, role);
}

void store_each_quota(const struct store *s,
                      bool (*fn)(struct str role, const struct api_resource_aggregate *quota, void *arg), void *arg)
{
    for (const struct record *r = record_of(s->quotas.first); r; r = record_of(r->by_key.next))
        if (!fn(r->key, r->obj, arg)) return;
}

uint32_t store_table_size(const struct store *s, enum store_table t)
{
    const struct map *const records[] = { [STORE_HOSTS] = &s->hosts,
                                          [STORE_CRON_JOBS] = &s->cron_jobs,
                                          [STORE_MAINTENANCE] = &s->maintenance,
                                          [STORE_QUOTAS] = &s->quotas };
    return t == STORE_UPDATES ? map_count(&s->updates) : map_count(records[t]);
}

const struct api_host_attributes *store_host(const struct store *s, struct str hostname)
{
    return record_get(&s->hosts, hostname);
}

uint64_t store_host_version(const struct store *s)
{
    return s->host_versions;
}

uint32_t store_next_hosts(const struct store *s, struct str hostname, const struct api_host_attributes **ret,
                          uint32_t max)
{
    const struct map_link *known = map_find(&s->hosts, hostname);
    struct map_link *l = known ? known->next : s->hosts.first;
    uint32_t n = 0;
    for (; l && n < max; l = l->next) __builtin_prefetch(ret[n++] = record_of(l)->obj);
    return n;
}

const struct api_host_attributes *store_next_host(const struct store *s, struct str hostname)
{
    const struct api_host_attributes *host;
    return store_next_hosts(s, hostname, &host, 1) ? host : NULL;
}

void store_each_host(const struct store *s, bool (*fn)(const struct api_host_attributes *h, void *arg), void *arg)
{
    for (struct record *r = record_of(s->hosts.first); r; r = record_of(r->by_key.next))
        if (!fn(r->obj, arg)) return;
}

const struct api_host_maintenance_request *store_maintenance(const struct store *s, struct str hostname)
{
    return record_get(&s->maintenance, hostname);
}

const struct api_kept_answer *store_answer(const struct store *s, struct str key)
{
    return record_get(&s->answers, key);
}

/* ---------------- comparing ---------------- */

static uint64_t hash_struct(uint64_t kind, struct str key, const struct tdesc *d, const void *obj)
{
    struct buf b = { 0 };
    int err = tbinary_write(&b, d, obj);
    assert(!err);
    uint64_t h = hash_bytes(b.data, b.len, hash_bytes(key.p, key.n, kind));
    buf_release(&b);
    return h;
}

static uint64_t hash_records(uint64_t kind, const struct map *table, const struct tdesc *d)
{
    uint64_t sum = 0;
    for (struct record *r = record_of(table->first); r; r = record_of(r->by_key.next))
        sum += hash_struct(kind, r->key, d, r->obj);
    return sum;
}

/* Adds up the hashes of all parts, so that their order does not matter. */
uint64_t store_hash(const struct store *s)
{
    enum { TASK = 1, HOST, CRON, QUOTA, MAINTENANCE, UPDATE, FRAMEWORK, ANSWER };
    uint64_t sum = hash_bytes(s->framework_id.p, s->framework_id.n, FRAMEWORK);
    if (s->files_key.p) sum += hash_bytes(s->files_key.p, s->files_key.n, FRAMEWORK);
    struct arena a = { 0 };
    for (uint32_t i = 0; i < s->versions.n; i++) {
        const struct task *t = version_at(&s->versions.tasks, i);
        struct api_scheduled_task api;
        if (!t) continue;
        task_to_stored(t, &api, &a);
        sum += hash_struct(TASK, t->id, &api_scheduled_task_desc, &api);
        arena_release(&a);
    }
    for (struct update_entry *u = update_of(s->updates.first); u; u = update_of(u->by_key.next))
        sum += hash_struct(UPDATE, u->key, &api_job_update_details_desc, &u->pub);
    sum += hash_records(ANSWER, &s->answers, &api_kept_answer_desc);
    sum += hash_records(HOST, &s->hosts, &api_host_attributes_desc);
    sum += hash_records(CRON, &s->cron_jobs, &api_job_configuration_desc);
    sum += hash_records(QUOTA, &s->quotas, &api_resource_aggregate_desc);
    return sum + hash_records(MAINTENANCE, &s->maintenance, &api_host_maintenance_request_desc);
}
