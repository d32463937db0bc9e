#include "mesos/offer_table.h"

#include "core/base/err.h"
#include "core/base/limits.h"

/* An offer, or the id of a rescinded one. */
struct entry {
    struct map_link by_id; /* first member */
    size_t n;
    char bytes[]; /* the message, and then the id */
};

static void add_entry(struct map *m, struct str id, const void *packed, size_t n)
{
    struct entry *e = map_add_new(m, id, sizeof(*e) + n);
    e->n = n;
    memcpy(e->bytes, packed, n);
}

/* Returns false for NULL. */
static bool remove_entry(struct map *m, struct map_link *l)
{
    if (!l) return false;
    map_delete(m, l);
    return true;
}

void offer_table_release(struct offer_table *t)
{
    map_delete_all(&t->offers);
    map_delete_all(&t->bans);
}

int offer_table_add(struct offer_table *t, struct str id, const void *packed, size_t n)
{
    if (remove_entry(&t->bans, map_find(&t->bans, id))) return ERR_REFUSED;
    if (map_find(&t->offers, id)) return ERR_EXISTS;
    if (map_count(&t->offers) >= LIMIT_DRIVER_OFFERS) return ERR_FULL;
    add_entry(&t->offers, id, packed, n);
    return 0;
}

const void *offer_table_find(const struct offer_table *t, struct str id, size_t *ret_n)
{
    const struct entry *e = (struct entry *)map_find(&t->offers, id);
    if (!e) return NULL;
    *ret_n = e->n;
    return e->bytes;
}

bool offer_table_remove(struct offer_table *t, struct str id)
{
    return remove_entry(&t->offers, map_find(&t->offers, id));
}

void offer_table_rescind(struct offer_table *t, struct str id)
{
    if (offer_table_remove(t, id) || map_find(&t->bans, id)) return;
    add_entry(&t->bans, id, "", 0);
    if (map_count(&t->bans) > LIMIT_DRIVER_RESCINDS) remove_entry(&t->bans, t->bans.first);
}
