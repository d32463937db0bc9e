#include "core/secrets/deleted.h"

#include "core/base/limits.h"
#include "core/store/feature_records.h"
#include "core/store/secret_records.h"

#include <assert.h>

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

/* The kept values of one secret, the highest rank first. */
struct kept_values {
    const struct api_feature_record *v[LIMIT_KEPT_VALUES];
    uint32_t n;
    struct str free_key; /* unset: all are in use */
};

/* Their keys are that of the secret, and that key with #1, #2 and so on. */
static struct kept_values find_values(const struct sched *s, const struct api_stored_secret *secret, struct arena *a)
{
    struct kept_values all = { 0 };
    struct str first = stored_secret_key(secret, a);
    for (int slot = 0; slot < LIMIT_KEPT_VALUES; slot++) {
        struct str key = slot ? arena_strf(a, "%.*s#%d", STR_ARG(first), slot) : first;
        const struct api_feature_record *r = store_record(s->store, KIND, key);
        if (!can_be_restored(s, r)) {
            if (!all.free_key.p) all.free_key = key;
            continue;
        }

        uint32_t at = all.n++;
        for (; at && all.v[at - 1]->rank < r->rank; at--) all.v[at] = all.v[at - 1];
        all.v[at] = r;
    }
    return all;
}

/* In a full table, an environment first loses a value of its own, so that previews cannot push out production's. */
static void make_room(struct sched *s, const struct api_stored_secret *secret)
{
    const struct api_feature_record *oldest = store_next_record(s->store, KIND, NULL), *r = oldest;
    assert(oldest);
    for (; r; r = store_next_record(s->store, KIND, r))
        if (!r->sealed ||
            (str_eq(r->sealed->role, secret->role) && str_eq(r->sealed->environment, secret->environment)))
            break;
    remove_record(s, r ? r : oldest);
}

void deleted_secret_keep(struct sched *s, const struct api_stored_secret *secret, enum kept_place place)
{
    struct arena *a = &s->step.scratch;
    struct kept_values all = find_values(s, secret, a);
    struct api_feature_record r = { .kind = KIND,
                                    .key = all.free_key,
                                    .sealed = thrift_clone(&api_stored_secret_desc, secret, a) };
    THRIFT_SET(&r, expires_ms, s->wall_ms + KEPT_MS);
    if (all.n) THRIFT_SET(&r, rank, place == RESTORED_FIRST ? all.v[0]->rank + 1 : all.v[all.n - 1]->rank - 1);

    /* A script that runs again and again must not push out the first value, so the second one goes. */
    static_assert(LIMIT_KEPT_VALUES >= 2, "there is a second one");
    if (!r.key.p)
        r.key = arena_str(a, all.v[all.n - 2]->key);
    else if (store_record_count(s->store, KIND) >= LIMIT_STORED_SECRETS)
        make_room(s, secret);
    step_save_record(&s->step, &r);
    watch_expiry(s);
}

const struct api_feature_record *deleted_secret_find(const struct sched *s, const struct api_stored_secret *secret)
{
    struct arena a = { 0 };
    struct kept_values all = find_values(s, secret, &a);
    arena_release(&a);
    return all.n ? all.v[0] : NULL;
}

void deleted_secrets_list(const struct sched *s, struct str role, struct str environment,
                          struct api_secrets_result *result, struct arena *a)
{
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, KIND, r));) {
        const struct api_stored_secret *secret = r->sealed;
        if (!can_be_restored(s, r) || (role.p && !str_eq(role, secret->role))) continue;
        if (environment.p && !str_eq(environment, secret->environment)) continue;
        if (deleted_secret_find(s, secret) != r) continue;

        if (!result->has_deleted)
            THRIFT_SET(result, deleted, ARENA_ARRAY(a, struct api_secret_summary, store_record_count(s->store, KIND)));
        struct api_secret_summary *summary = &result->deleted[result->n_deleted++];
        *summary = (struct api_secret_summary){ .role = arena_str(a, secret->role),
                                                .name = arena_str(a, secret->name),
                                                .environment = arena_str(a, secret->environment),
                                                .user = arena_str(a, secret->user),
                                                .key_id = arena_str(a, secret->key_id) };
        THRIFT_SET(summary, changed_ms, secret->changed_ms);
        THRIFT_SET(summary, expires_ms, r->expires_ms);
    }
}

static void init(struct sched *s)
{
    s->secret_expiry = xcalloc(1, sizeof(*s->secret_expiry));
}

static void release(struct sched *s)
{
    sched_timer_cancel(s, s->secret_expiry);
    free(s->secret_expiry);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_LEADING) watch_expiry(s);
}

const struct sched_feature deleted_secrets_feature = { .init = init, .release = release, .on_event = on_event };
