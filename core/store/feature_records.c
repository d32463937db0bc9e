#include "core/store/feature_records.h"

#include "core/base/err.h"
#include "core/store/secret_records.h"
#include "core/store/store_impl.h"

#include <assert.h>

static const struct map *table_of(const struct store *s, enum api_record_kind kind)
{
    assert((unsigned)kind < RECORD_KINDS);
    return &s->records[kind];
}

const struct api_feature_record *store_record(const struct store *s, enum api_record_kind kind, struct str key)
{
    return record_get(table_of(s, kind), key);
}

const struct api_feature_record *store_next_record(const struct store *s, enum api_record_kind kind,
                                                   const struct api_feature_record *after)
{
    const struct map *table = table_of(s, kind);
    struct map_link *next = after ? map_find(table, after->key)->next : table->first;
    return next ? record_of(next)->obj : NULL;
}

uint32_t store_record_count(const struct store *s, enum api_record_kind kind)
{
    return map_count(table_of(s, kind));
}

struct kept_count {
    struct map_link by_owner; /* first member */
    uint32_t n;
};

uint32_t store_kept_value_count(const struct store *s, struct str owner)
{
    const struct kept_count *c = (const struct kept_count *)map_find(&s->kept_counts, owner);
    return c ? c->n : 0;
}

/* The owner is the part of the key before the separator. */
static void count_kept_value(struct store *s, struct str key, char separator, int32_t change)
{
    struct str owner = str_cut(&key, separator);
    struct kept_count *c = (struct kept_count *)map_find(&s->kept_counts, owner);
    if (!c) c = map_add_new(&s->kept_counts, owner, sizeof(*c));
    c->n += (uint32_t)change;
    if (!c->n) map_delete(&s->kept_counts, c);
}

int store_apply_record(struct store *s, const struct api_feature_record *r)
{
    /* A kind of a later release is dropped, like an unknown field. */
    if (!r->has_kind || !tenum_name(&api_record_kind_enum, r->kind)) return 0;
    if (!r->key.n) return ERR_INVALID;
    if (r->kind == API_RECORD_KIND_ENVIRONMENT_SECRET) return store_apply_environment_secret(s, r);

    assert((unsigned)r->kind < RECORD_KINDS);
    struct map *table = &s->records[r->kind];
    uint32_t n_before = map_count(table);
    int err = r->removed ? 0 : record_put(s, table, r->key, &api_feature_record_desc, r);
    if (r->removed) record_remove(s, table, r->key);
    if (table == &s->records[API_RECORD_KIND_DELETED_SECRET]) {
        count_kept_value(s, r->key, '/', (int32_t)(map_count(table) - n_before));
        count_kept_value(s, r->key, '#', (int32_t)(map_count(table) - n_before));
    }
    return err;
}

void store_clear_records(struct store *s)
{
    for (unsigned kind = 0; kind < RECORD_KINDS; kind++) record_clear(s, &s->records[kind]);
    map_delete_all(&s->kept_counts);
}
