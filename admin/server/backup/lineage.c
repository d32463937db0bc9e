#include "admin/server/backup/lineage.h"

#include "core/base/text.h"
#include "core/store/feature_records.h"

#include <sys/param.h>

#define KEY_WORD "generation"

/* 0 if the record begins no generation. */
static int64_t number_of(const struct api_feature_record *r)
{
    struct str rest = r->key;
    int64_t number;
    if (!r->restore || !str_eq(str_cut(&rest, '/'), STR(KEY_WORD)) || !text_parse_i64(rest, &number)) return 0;
    return number;
}

/* The record of the newest generation before that one. NULL: it is generation 0. */
static const struct api_feature_record *find_before(const struct store *s, int64_t number)
{
    const struct api_feature_record *found = NULL;
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s, API_RECORD_KIND_RESTORE, r));)
        if (number_of(r) < number && number_of(r) > (found ? number_of(found) : 0)) found = r;
    return found;
}

struct lineage lineage_of(const struct store *s)
{
    struct lineage l = { 0 };
    int64_t number = INT64_MAX, until_ms = INT64_MAX;
    while (number && l.n < LINEAGE_MAX_GENERATIONS) {
        const struct api_feature_record *r = find_before(s, number);
        number = r ? number_of(r) : 0;
        l.generations[l.n++] = (struct generation){ number, until_ms };

        /* The generation before it ends at the restore, or at the time that the restore has chosen. */
        until_ms = MIN(until_ms, number);
        if (r && r->restore->until_ms > 0) until_ms = MIN(until_ms, r->restore->until_ms);
    }
    return l;
}

bool lineage_has(const struct lineage *l, int64_t generation, int64_t time_ms)
{
    for (uint32_t i = 0; i < l->n; i++)
        if (l->generations[i].number == generation) return time_ms <= l->generations[i].until_ms;
    return false;
}

struct str lineage_next_key(const struct store *s, int64_t now_ms, struct arena *a)
{
    /* The number grows even if the new machine's clock is behind. */
    int64_t last = lineage_of(s).generations[0].number;
    return arena_strf(a, KEY_WORD "/%lld", (long long)MAX(now_ms, last + 1));
}
