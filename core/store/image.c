#include "core/store/image.h"

#include "core/base/limits.h"
#include "core/store/store_impl.h"

#include <assert.h>
#include <stdlib.h>

#include "build_info.h"

/* Something that has left the store. */
struct retired {
    enum { RETIRED_TASK, RETIRED_ARENA, RETIRED_COPY, RETIRED_BLOCK } kind;
    union {
        const struct task *task;
        struct arena_chunk *chunks;
        struct stored_copy *copy;
        void *block;
    };
};

enum { RETIRED_PER_BATCH = 250, ROW_PARTS = 14 };

struct retired_batch {
    struct retired_batch *next;
    uint32_t n;
    struct retired v[RETIRED_PER_BATCH];
};

struct image_entry {
    struct image pub;
    uint32_t refs;
    struct store *store;
    struct image_entry *older, *newer;
    struct arena arena; /* of pub.rest */
    const struct task **tasks;
    unsigned parts;
    struct rows rows[ROW_PARTS]; /* in the order of enum image_part */
    struct shared_array versions;
    uint32_t n_versions, n_tasks;
    struct retired_list retired; /* what has left the store while this was the newest image */
};

/* ---------------- what leaves the store ---------------- */

static void free_retired(struct retired r)
{
    if (r.kind == RETIRED_TASK)
        task_unref(r.task);
    else if (r.kind == RETIRED_ARENA)
        arena_release(&(struct arena){ .chunks = r.chunks });
    else if (r.kind == RETIRED_COPY)
        stored_copy_free(r.copy);
    else
        free(r.block);
}

static void append_retired(struct retired_list *to, struct retired_list from)
{
    if (!from.first) return;
    *(to->first ? &to->last->next : &to->first) = from.first;
    to->last = from.last;
}

static void free_garbage(struct store *s, uint32_t max)
{
    for (struct retired_batch *batch; max && (batch = s->garbage.first); max--) {
        free_retired(batch->v[--batch->n]);
        if (batch->n) continue;
        s->garbage.first = batch->next;
        free(batch);
    }
}

static void retire(struct store *s, struct retired r)
{
    free_garbage(s, 2); /* a standby has no timer that would do it */
    if (!s->images) {
        free_retired(r);
        return;
    }
    struct retired_list *list = &s->images->retired;
    if (!list->first || list->last->n == RETIRED_PER_BATCH) {
        struct retired_batch *batch = xcalloc(1, sizeof(*batch));
        append_retired(list, (struct retired_list){ batch, batch });
    }
    list->last->v[list->last->n++] = r;
}

void store_retire_task(struct store *s, const struct task *t)
{
    retire(s, (struct retired){ RETIRED_TASK, .task = t });
}

void store_retire_arena(struct store *s, struct arena a)
{
    if (a.chunks) retire(s, (struct retired){ RETIRED_ARENA, .chunks = a.chunks });
}

void store_retire_copy(struct store *s, struct stored_copy *copy)
{
    if (copy) retire(s, (struct retired){ RETIRED_COPY, .copy = copy });
}

void store_retire_block(struct store *s, void *malloced)
{
    retire(s, (struct retired){ RETIRED_BLOCK, .block = malloced });
}

bool store_has_garbage(const struct store *s)
{
    return s->garbage.first;
}

void store_collect_garbage(struct store *s)
{
    free_garbage(s, LIMIT_RELEASED_VERSIONS);
}

/* ---------------- taking ---------------- */

/* Aurora stores the build properties of the program that made the snapshot. */
static void put_build(struct api_scheduler_metadata *m, struct arena *a)
{
    static const struct {
        struct str key, value;
    } build[] = {
        { STR("build.date"), STR(BUILD_DATE) },
        { STR("build.git.revision"), STR(BUILD_REVISION) },
        { STR("build.git.tag"), STR(BUILD_TAG) },
        { STR("build.time"), STR(BUILD_TIME) },
    };
    m->has_details = true;
    m->n_details = sizeof(build) / sizeof(build[0]);
    m->details_keys = ARENA_ARRAY(a, struct str, m->n_details);
    m->details = ARENA_ARRAY(a, struct str, m->n_details);
    for (uint32_t i = 0; i < m->n_details; i++) {
        m->details_keys[i] = build[i].key;
        m->details[i] = build[i].value;
    }
}

void image_add_parts(struct image *i, unsigned parts)
{
    struct image_entry *e = (struct image_entry *)i;
    struct store *s = e->store;
    parts &= ~e->parts;
    e->parts |= parts;

    if (parts & (IMAGE_JOBS | IMAGE_ROLES)) job_rows_refresh(s);
    const struct rows *tables[ROW_PARTS] = { &s->job_rows,         &s->role_rows,   &s->update_rows,
                                             &s->host_rows,        &s->quota_rows,  &s->cron_rows,
                                             &s->maintenance_rows, &s->answer_rows, &s->job_version_rows,
                                             &s->job_record_rows,  &s->volume_rows, &s->secret_rows,
                                             &s->operation_rows,   &s->feature_rows };
    for (unsigned k = 0; k < ROW_PARTS; k++)
        if (parts & 1U << k) e->rows[k] = rows_copy(tables[k]);

    if (!(parts & IMAGE_TASKS)) return;
    e->versions = shared_array_copy(&s->versions.tasks, sizeof(struct task *), s->versions.n);
    e->n_versions = s->versions.n;
    e->n_tasks = s->versions.n_tasks;
}

struct image *image_open(const struct store *s, unsigned parts)
{
    struct image_entry *e = xcalloc(1, sizeof(*e));
    e->refs = 1;
    e->store = (struct store *)s; /* its content stays the same */
    e->older = s->images;
    if (e->older) e->older->newer = e;
    e->store->images = e;
    image_add_parts(&e->pub, parts);
    return &e->pub;
}

struct image *image_open_all(const struct store *s, int64_t timestamp_ms)
{
    struct image *i = image_open(s, (2 * IMAGE_TASKS - 1) & ~(IMAGE_JOBS | IMAGE_ROLES));
    struct arena *a = &((struct image_entry *)i)->arena;
    i->host_changes = s->host_changes;
    i->other_changes = s->other_changes;
    THRIFT_SET(&i->rest, timestamp, timestamp_ms);
    i->rest.scheduler_metadata = ARENA_NEW(a, struct api_scheduler_metadata);
    i->rest.scheduler_metadata->framework_id = arena_str(a, s->framework_id);
    i->rest.scheduler_metadata->files_key = arena_str(a, s->files_key);
    i->rest.scheduler_metadata->notified = s->notified;
    put_build(i->rest.scheduler_metadata, a);
    return i;
}

/* Shallow copies of a table's values, as an array in a. */
static void *list_records(const struct image *i, enum image_part part, size_t size, uint32_t *ret_n, struct arena *a)
{
    char *v = arena_alloc(a, size * image_count(i, part));
    uint32_t at = 0;
    for (const struct record_row *row; (row = image_next_row(i, part, &at)); ++*ret_n)
        memcpy(v + size * *ret_n, row->value, size);
    return v;
}

void image_list(struct image *i)
{
    struct api_snapshot *out = &i->rest;
    struct arena *a = &((struct image_entry *)i)->arena;
    if (out->has_tasks) return;
    out->has_tasks = true;
    image_list_tasks(i);

    THRIFT_SET(out, host_attributes,
               list_records(i, IMAGE_HOSTS, sizeof(*out->host_attributes), &out->n_host_attributes, a));
    THRIFT_SET(out, host_maintenance_requests,
               list_records(i, IMAGE_MAINTENANCE, sizeof(*out->host_maintenance_requests),
                            &out->n_host_maintenance_requests, a));
    out->answers = list_records(i, IMAGE_ANSWERS, sizeof(*out->answers), &out->n_answers, a);
    out->has_answers = out->n_answers > 0;
    out->job_versions = list_records(i, IMAGE_JOB_VERSIONS, sizeof(*out->job_versions), &out->n_job_versions, a);
    out->has_job_versions = out->n_job_versions > 0;
    out->job_records = list_records(i, IMAGE_JOB_RECORDS, sizeof(*out->job_records), &out->n_job_records, a);
    out->has_job_records = out->n_job_records > 0;
    out->persistent_volumes =
        list_records(i, IMAGE_VOLUMES, sizeof(*out->persistent_volumes), &out->n_persistent_volumes, a);
    out->has_persistent_volumes = out->n_persistent_volumes > 0;
    out->secrets = list_records(i, IMAGE_SECRETS, sizeof(*out->secrets), &out->n_secrets, a);
    out->has_secrets = out->n_secrets > 0;
    out->operations = list_records(i, IMAGE_OPERATIONS, sizeof(*out->operations), &out->n_operations, a);
    out->has_operations = out->n_operations > 0;
    out->feature_records =
        list_records(i, IMAGE_FEATURE_RECORDS, sizeof(*out->feature_records), &out->n_feature_records, a);
    out->has_feature_records = out->n_feature_records > 0;

    uint32_t at = 0;
    THRIFT_SET(out, cron_jobs, ARENA_ARRAY(a, struct api_stored_cron_job, image_count(i, IMAGE_CRON_JOBS)));
    for (const struct record_row *row; (row = image_next_row(i, IMAGE_CRON_JOBS, &at));)
        out->cron_jobs[out->n_cron_jobs++] = (struct api_stored_cron_job){ (struct api_job_configuration *)row->value,
                                                                           row->saved_ms != 0, row->saved_ms };

    at = 0;
    THRIFT_SET(out, quota_configurations, ARENA_ARRAY(a, struct api_quota_configuration, image_count(i, IMAGE_QUOTAS)));
    for (const struct record_row *row; (row = image_next_row(i, IMAGE_QUOTAS, &at));)
        out->quota_configurations[out->n_quota_configurations++] =
            (struct api_quota_configuration){ .role = row->key, .quota = (struct api_resource_aggregate *)row->value };

    at = 0;
    THRIFT_SET(out, job_update_details,
               ARENA_ARRAY(a, struct api_stored_job_update_details, image_count(i, IMAGE_UPDATES)));
    for (const struct update_row *row; (row = image_next_row(i, IMAGE_UPDATES, &at));)
        out->job_update_details[out->n_job_update_details++].details = (struct api_job_update_details *)&row->details;
}

struct image *image_take(const struct store *s, int64_t timestamp_ms)
{
    struct image *i = image_open_all(s, timestamp_ms);
    image_list(i);
    return i;
}

/* ---------------- reading ---------------- */

static const struct rows *rows_of_part(const struct image_entry *e, enum image_part part)
{
    assert(e->parts & part && part != IMAGE_TASKS);
    return &e->rows[__builtin_ctz(part)];
}

uint32_t image_count(const struct image *i, enum image_part part)
{
    const struct image_entry *e = (const struct image_entry *)i;
    return part == IMAGE_TASKS ? e->n_tasks : rows_of_part(e, part)->n_rows;
}

const void *image_next_row(const struct image *i, enum image_part part, uint32_t *at)
{
    return rows_next(rows_of_part((const struct image_entry *)i, part), at);
}

const struct task *image_next_task(const struct image *i, uint32_t *at)
{
    const struct image_entry *e = (const struct image_entry *)i;
    const struct task *t = NULL;
    while (!t && *at < e->n_versions) t = version_at(&e->versions, (*at)++);
    return t;
}

void image_list_tasks(struct image *i)
{
    struct image_entry *e = (struct image_entry *)i;
    if (e->tasks) return;
    i->tasks = e->tasks = xmalloc(e->n_tasks * sizeof(struct task *));
    for (uint32_t at = 0; i->n < e->n_tasks; i->n++) e->tasks[i->n] = image_next_task(i, &at);
}

struct job_rows job_rows_of_role(struct image *i, struct str role, struct arena *a)
{
    struct job_rows jobs = { .image = i, .role = arena_str(a, role) };
    if (role.p) jobs.copies = store_copy_job_rows(((struct image_entry *)i)->store, role, LIMIT_READ_ROWS, &jobs.n, a);
    if (!jobs.copies) image_add_parts(i, IMAGE_JOBS);
    if (!role.p) jobs.n = image_count(i, IMAGE_JOBS);
    return jobs;
}

const struct job_row *job_rows_next_any(struct job_rows *jobs)
{
    if (!jobs->copies) return image_next_row(jobs->image, IMAGE_JOBS, &jobs->at);
    return jobs->at < jobs->n ? &jobs->copies[jobs->at++] : NULL;
}

const struct job_row *job_rows_next(struct job_rows *jobs)
{
    const struct job_row *row = job_rows_next_any(jobs);
    while (row && !job_rows_has(jobs, row)) row = job_rows_next_any(jobs);
    return row;
}

size_t image_bytes(const struct image *i)
{
    const struct image_entry *e = (const struct image_entry *)i;
    if (!e) return 0;
    size_t bytes = shared_array_bytes(&e->versions);
    for (unsigned k = 0; k < ROW_PARTS; k++) bytes += shared_array_bytes(&e->rows[k].array);
    return bytes < LIMIT_IMAGE_CHARGE_BYTES ? bytes : LIMIT_IMAGE_CHARGE_BYTES;
}

/* ---------------- returning ---------------- */

struct image *image_ref(struct image *i)
{
    ((struct image_entry *)i)->refs++;
    return i;
}

static void leave_list(struct image_entry *e)
{
    if (e->older) e->older->newer = e->newer;
    if (e->newer)
        e->newer->older = e->older;
    else
        e->store->images = e->older;
}

void image_unref(struct image *i)
{
    if (!i) return;
    struct image_entry *e = (struct image_entry *)i;
    assert(e->refs > 0);
    if (--e->refs) return;
    leave_list(e);
    /* What left the store while e was the newest image may be older than the next image, which may show it then. */
    append_retired(e->older ? &e->older->retired : &e->store->garbage, e->retired);
    store_collect_garbage(e->store);
    for (unsigned k = 0; k < ROW_PARTS; k++) rows_release(&e->rows[k]);
    shared_array_release(&e->versions);
    free(e->tasks);
    arena_release(&e->arena);
    if (e->store->freed && !e->store->images) store_free(e->store);
    free(e);
}
