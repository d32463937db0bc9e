#include "core/secrets/deleted.h"

#include "core/base/limits.h"
#include "core/store/feature_records.h"
#include "core/store/secret_records.h"

#define KIND API_RECORD_KIND_DELETED_SECRET
#define KEPT_MS (INT64_C(30) * 24 * 3600 * 1000)

enum { EXPIRY_CHECK_MS = 10 * 60 * 1000, EXPIRED_PER_STEP = 100 };

static void remove_record(struct sched *s, const struct api_feature_record *r)
{
    step_remove_record(&s->step, KIND, arena_str(&s->step.scratch, r->key));
}

static void expire(struct sched *s, struct sched_timer *timer)
{
    int n_expired = 0;
    const struct api_feature_record *r = store_next_record(s->store, KIND, NULL), *next;
    for (; r && n_expired < EXPIRED_PER_STEP; r = next) {
        next = store_next_record(s->store, KIND, r);
        if (r->expires_ms > s->wall_ms) continue;
        remove_record(s, r);
        n_expired++;
    }
    if (store_record_count(s->store, KIND))
        sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, r ? 1 : EXPIRY_CHECK_MS, expire);
}

static void watch_expiry(struct sched *s)
{
    if (store_record_count(s->store, KIND) && !sched_timer_is_set(s->secret_expiry))
        sched_timer_set(s, s->secret_expiry, TIMER_NEEDS_NOTHING, EXPIRY_CHECK_MS, expire);
}

static bool can_be_restored(const struct sched *s, const struct api_feature_record *r)
{
    return r && r->sealed && r->sealed->ciphertext.p && r->sealed->key_id.p && r->expires_ms > s->wall_ms;
}

static bool is_same_secret(const struct api_stored_secret *a, const struct api_stored_secret *b)
{
    return str_eq(a->name, b->name) && str_eq(a->environment, b->environment) && str_eq(a->role, b->role);
}

/* The kept values of one secret. */
struct kept_values {
    const struct api_feature_record *first, *last; /* those with the highest and the lowest rank; NULL: none */
    struct str free_key;
};

/* The keys are that of the secret, and that key with #1, #2 and so on. Some of those may be free. */
static struct kept_values find_values(struct sched *s, const struct api_stored_secret *secret)
{
    struct kept_values all = { 0 };
    struct str path = stored_secret_key(secret, &s->step.scratch);
    uint32_t n_left = store_kept_value_count(s->store, path);
    for (int slot = 0; !all.free_key.p || (n_left && slot < 2 * LIMIT_KEPT_VALUES); slot++) {
        struct str key = slot ? arena_strf(&s->step.scratch, "%s#%d", path.p, slot) : path;
        const struct api_feature_record *r = store_record(s->store, KIND, key);
        if (r) n_left--;
        if (!can_be_restored(s, r)) {
            if (!all.free_key.p) all.free_key = key;
            continue;
        }
        if (!all.first || r->rank > all.first->rank) all.first = r;
        if (!all.last || r->rank < all.last->rank) all.last = r;
    }
    return all;
}

void deleted_secret_keep(struct sched *s, const struct api_stored_secret *secret, enum kept_place place)
{
    struct kept_values all = find_values(s, secret);
    struct api_feature_record r = { .kind = KIND,
                                    .key = all.free_key,
                                    .sealed = thrift_clone(&api_stored_secret_desc, secret, &s->step.scratch) };
    THRIFT_SET(&r, expires_ms, s->wall_ms + KEPT_MS);
    if (all.first) THRIFT_SET(&r, rank, place == RESTORED_FIRST ? all.first->rank + 1 : all.last->rank - 1);
    step_save_record(&s->step, &r);
    watch_expiry(s);
}

const struct api_feature_record *deleted_secret_find(struct sched *s, const struct api_stored_secret *secret)
{
    return find_values(s, secret).first;
}

/* By secret, and then the highest rank first. */
static int compare_values(const void *left, const void *right)
{
    const struct api_feature_record *a = *(const struct api_feature_record *const *)left;
    const struct api_feature_record *b = *(const struct api_feature_record *const *)right;
    int order = str_cmp(a->sealed->role, b->sealed->role);
    if (!order) order = str_cmp(a->sealed->environment, b->sealed->environment);
    if (!order) order = str_cmp(a->sealed->name, b->sealed->name);
    return order ? order : (a->rank < b->rank) - (a->rank > b->rank);
}

void deleted_secrets_list(const struct sched *s, struct str role, struct str environment,
                          struct api_secrets_result *result, struct arena *a)
{
    const struct api_feature_record **values = arena_alloc(a, store_record_count(s->store, KIND) * sizeof(void *));
    uint32_t n = 0;
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, KIND, r));) {
        if (!can_be_restored(s, r) || (role.p && !str_eq(role, r->sealed->role))) continue;
        if (!environment.p || str_eq(environment, r->sealed->environment)) values[n++] = r;
    }
    if (!n) return;

    qsort((void *)values, n, sizeof(void *), compare_values);
    THRIFT_SET(result, deleted, ARENA_ARRAY(a, struct api_secret_summary, n));
    for (uint32_t i = 0; i < n; i++) {
        const struct api_stored_secret *secret = values[i]->sealed;
        if (i && is_same_secret(secret, values[i - 1]->sealed)) continue;

        struct api_secret_summary *summary = &result->deleted[result->n_deleted++];
        *summary = (struct api_secret_summary){ .role = arena_str(a, secret->role),
                                                .name = arena_str(a, secret->name),
                                                .environment = arena_str(a, secret->environment),
                                                .user = arena_str(a, secret->user),
                                                .key_id = arena_str(a, secret->key_id) };
        THRIFT_SET(summary, changed_ms, secret->changed_ms);
        THRIFT_SET(summary, expires_ms, values[i]->expires_ms);
    }
}

const struct sched_feature deleted_secrets_feature = { .state = FEATURE_STATE(secret_expiry),
                                                       .on_leading = watch_expiry };
