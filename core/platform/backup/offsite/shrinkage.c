/* Copies that have suddenly lost most of their size. While that lasts, a second record keeps the item as it was with
 * its last large copy. Releases up to 0.7.0 remove such a record. */
#include "core/platform/backup/offsite/offsite_impl.h"

#define PREFIX "shrunk/"

/* Smaller data can lose half of its size with one log file. */
enum { LARGE_BYTES = 1 << 20 };

static struct str key_of(const struct item *it, struct arena *a)
{
    return arena_strf(a, PREFIX "%s", it->key.p);
}

static bool has_shrunk(const struct api_offsite_item *large, int64_t bytes)
{
    return large->bytes >= LARGE_BYTES && bytes < large->bytes / 2;
}

const struct api_offsite_item *offsite_before_shrinkage(const struct sched *s, const struct item *it, struct arena *a)
{
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_OFFSITE, key_of(it, a));
    if (!r || !r->offsite_item || !r->offsite_item->item) return NULL;

    /* A new series ends the shrinkage, since somebody has replaced the data. */
    return str_eq(r->offsite_item->series, it->series) ? r->offsite_item->item : NULL;
}

void offsite_forget_shrinkage(struct sched *s, const struct item *it)
{
    step_remove_record(&s->step, API_RECORD_KIND_OFFSITE, key_of(it, &s->step.scratch));
}

void offsite_compare_sizes(struct sched *s, const struct item *it, int64_t bytes)
{
    const struct api_offsite_item *large = offsite_before_shrinkage(s, it, &s->step.scratch);
    if (large && !has_shrunk(large, bytes)) offsite_forget_shrinkage(s, it);
    if (large || !has_shrunk(it->api, bytes)) return;

    struct item before = *it;
    before.key = key_of(it, &s->step.scratch);
    offsite_save_item(s, &before);
}

bool offsite_is_shrinkage(struct sched *s, struct str key)
{
    struct item it;
    if (!str_has_prefix(key, PREFIX)) return false;
    if (!offsite_find_item(s, (struct str){ key.p + strlen(PREFIX), key.n - (uint32_t)strlen(PREFIX) }, &it))
        return false;
    return offsite_before_shrinkage(s, &it, &s->step.scratch) != NULL;
}
