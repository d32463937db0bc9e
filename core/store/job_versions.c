/* Each job has a ring of records, so a new version replaces the oldest one. */
#include "core/store/job_versions.h"

#include "core/base/err.h"
#include "core/store/store_impl.h"
#include "core/thrift/job_key.h"

#include <assert.h>

/* "role/environment/name/07". The slot is always the last two characters. */
static void set_slot(struct str ring_key, int32_t number)
{
    static_assert(LIMIT_JOB_VERSIONS <= 100, "a slot has two digits");
    char *digits = (char *)ring_key.p + ring_key.n - 2;
    digits[0] = (char)('0' + number % LIMIT_JOB_VERSIONS / 10);
    digits[1] = (char)('0' + number % LIMIT_JOB_VERSIONS % 10);
}

static struct str ring_key(const struct api_job_key *key, int32_t number, struct arena *a)
{
    struct str job = job_key_text(key, a);
    char *bytes = arena_alloc(a, job.n + sizeof("/00"));
    if (job.n) memcpy(bytes, job.p, job.n);
    bytes[job.n] = '/';
    struct str text = { bytes, job.n + (uint32_t)strlen("/00") };
    set_slot(text, number);
    return text;
}

static const struct record *find_record(const struct store *s, const struct api_job_key *key, int32_t number)
{
    struct arena a = { 0 };
    const struct record *r = record_of(map_find(&s->job_versions, ring_key(key, number, &a)));
    arena_release(&a);
    return r;
}

int store_apply_job_version(struct store *s, const struct api_stored_job_version *v)
{
    if (!v->info || v->info->number < 1 || !v->job || !job_key_valid(v->job->key)) return ERR_INVALID;

    struct arena a = { 0 };
    struct str key = ring_key(v->job->key, v->info->number, &a);
    int err = 0;
    if (v->job->task_config)
        err = record_put(s, &s->job_versions, key, &api_stored_job_version_desc, v);
    else
        record_remove(s, &s->job_versions, key);
    arena_release(&a);
    return err;
}

void store_fetch_job_versions(const struct store *s, const struct api_job_key *key)
{
    struct arena a = { 0 };
    struct str text = ring_key(key, 0, &a), keys[LIMIT_JOB_VERSIONS];
    for (int32_t slot = 0; slot < LIMIT_JOB_VERSIONS; slot++) {
        keys[slot] = arena_str(&a, text);
        set_slot(keys[slot], slot);
    }
    map_fetch(&s->job_versions, keys, LIMIT_JOB_VERSIONS);
    arena_release(&a);
}

struct job_versions store_job_versions(const struct store *s, const struct api_job_key *key)
{
    struct job_versions all = { 0 };
    struct arena a = { 0 };
    struct str text = ring_key(key, 0, &a);
    for (int32_t slot = 0; slot < LIMIT_JOB_VERSIONS; slot++) {
        set_slot(text, slot);
        const struct record *r = record_of(map_find(&s->job_versions, text));
        if (!r) continue;
        all.v[all.n++] = r->obj;
        __builtin_prefetch(r->obj);
    }
    arena_release(&a);

    /* Sort only now, so that the processor waits for the memory of all versions at once. */
    for (uint32_t i = 0; i < all.n; i++) __builtin_prefetch(all.v[i]->info);
    for (uint32_t i = 1; i < all.n; i++) {
        const struct api_stored_job_version *v = all.v[i];
        uint32_t at = i;
        for (; at && all.v[at - 1]->info->number < v->info->number; at--) all.v[at] = all.v[at - 1];
        all.v[at] = v;
    }
    return all;
}

const struct api_stored_job_version *store_job_version(const struct store *s, const struct api_job_key *key,
                                                       int32_t number)
{
    const struct record *r = number > 0 ? find_record(s, key, number) : NULL;
    const struct api_stored_job_version *v = r ? r->obj : NULL;
    return v && v->info->number == number ? v : NULL;
}

size_t store_job_version_bytes(const struct store *s, const struct api_stored_job_version *v)
{
    const struct record *r = find_record(s, v->job->key, v->info->number);
    return r ? r->bytes : 0;
}

const struct api_stored_job_version *store_next_job_version(const struct store *s, const struct api_job_key *key,
                                                            int32_t number)
{
    const struct record *known = key ? find_record(s, key, number) : NULL;
    const struct record *next = record_of(known ? known->by_key.next : s->job_versions.first);
    return next ? next->obj : NULL;
}
