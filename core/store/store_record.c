/* The small tables of the store: hosts, cron templates, quotas and maintenance requests. Each holds deep copies. */
#include "core/base/err.h"
#include "core/store/store_impl.h"

#include <assert.h>

void *record_get(const struct map *table, struct str key)
{
    struct record *r = record_of(map_find(table, key));
    return r ? r->obj : NULL;
}

static void count_change(struct store *s, const struct map *table, size_t old_bytes, size_t bytes)
{
    if (table == &s->hosts) {
        s->host_changes++;
        s->host_versions += old_bytes > 0;
        return;
    }
    s->other_changes++;
    s->record_bytes += bytes - old_bytes;
    if (table == &s->answers) s->answer_bytes += bytes - old_bytes;
}

static struct rows *rows_of(struct store *s, const struct map *table)
{
    if (table == &s->hosts) return &s->host_rows;
    if (table == &s->quotas) return &s->quota_rows;
    if (table == &s->cron_jobs) return &s->cron_rows;
    if (table == &s->maintenance) return &s->maintenance_rows;
    if (table == &s->answers) return &s->answer_rows;
    if (table == &s->job_records) return &s->job_record_rows;
    if (table == &s->volumes) return &s->volume_rows;
    if (table == &s->secrets) return &s->secret_rows;
    if (table == &s->operations) return &s->operation_rows;
    if (table >= s->records && table < s->records + RECORD_KINDS) return &s->feature_rows;
    assert(table == &s->job_versions);
    return &s->job_version_rows;
}

int record_put(struct store *s, struct map *table, struct str key, const struct tdesc *d, const void *obj)
{
    assert(key.p);
    struct stored_copy *copy = stored_copy_new(&s->configs, d, obj, key);
    size_t bytes = copy ? tbinary_size(d, copy->obj) : 0;
    if (bytes && table == &s->quotas) bytes += key.n; /* the role is not part of the value */
    if (!bytes) {
        stored_copy_free(copy);
        return ERR_INVALID;
    }
    struct record *r = record_of(map_find(table, key));
    bool is_new = !r;
    if (is_new) r = xcalloc(1, sizeof(*r));
    struct stored_copy *old = r->copy;
    r->copy = copy;
    r->obj = copy->obj;
    r->key = copy->key;
    if (is_new)
        map_add(table, &r->by_key, r->key);
    else
        r->by_key.key = r->key;
    struct rows *rows = rows_of(s, table);
    if (is_new) rows_add(rows, sizeof(struct record_row), &r->row);
    *(struct record_row *)rows_edit(rows, r->row) = (struct record_row){ { &r->row }, r->key, r->obj, 0 };
    store_retire_copy(s, old);
    count_change(s, table, r->bytes, bytes);
    r->bytes = bytes;
    return 0;
}

void record_remove(struct store *s, struct map *table, struct str key)
{
    struct record *r = record_of(map_find(table, key));
    if (!r) return;
    map_remove(table, &r->by_key);
    rows_remove(rows_of(s, table), r->row);
    count_change(s, table, r->bytes, 0);
    store_retire_copy(s, r->copy);
    free(r);
}

void record_clear(struct store *s, struct map *table)
{
    while (table->first) record_remove(s, table, table->first->key);
}
