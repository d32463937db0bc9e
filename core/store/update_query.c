/* Queries for job updates, the most recently modified first. An update moves to the end of one list with each of its
 * events, so that the latest of many are found without looking at the others. */
#include "core/store/image.h"
#include "core/store/store_impl.h"
#include "core/thrift/job_key.h"

#include <utlist.h>

/* ---------------- the order ---------------- */

/* How far an update may move back because its event is older than others. Beyond that, the next query sorts. */
#define STEPS_BACK 64

void update_sort_in(struct store *s, struct update_entry *u)
{
    u->modified_ms = u->pub.update->summary->state->last_modified_timestamp_ms;
    DL_DELETE2(s->updates_by_time, u, time_prev, time_next);
    struct update_entry *first = s->updates_by_time, *before = first ? first->time_prev : NULL;
    for (int i = 0; before && before->modified_ms > u->modified_ms; i++) {
        if (i == STEPS_BACK) {
            s->updates_unsorted = true;
            break;
        }
        before = before == first ? NULL : before->time_prev;
    }
    DL_APPEND_ELEM2(s->updates_by_time, before, u, time_prev, time_next);
}

struct dated_update {
    int64_t modified_ms;
    uint32_t at; /* in the list, so that updates of the same time keep their order */
    struct update_entry *entry;
};

static int oldest_first(const void *a, const void *b)
{
    const struct dated_update *x = a, *y = b;
    if (x->modified_ms != y->modified_ms) return x->modified_ms < y->modified_ms ? -1 : 1;
    return (x->at > y->at) - (x->at < y->at);
}

/* Java Aurora writes updates into snapshots in no particular order. */
void store_sort_updates(struct store *s)
{
    if (!s->updates_unsorted) return;
    uint32_t n = 0;
    struct dated_update *v = xmalloc(map_count(&s->updates) * sizeof(*v));
    for (struct update_entry *u = s->updates_by_time; u; u = u->time_next, n++)
        v[n] = (struct dated_update){ u->modified_ms, n, u };
    qsort(v, n, sizeof(*v), oldest_first);
    s->updates_by_time = NULL;
    for (uint32_t i = 0; i < n; i++) DL_APPEND2(s->updates_by_time, v[i].entry, time_prev, time_next);
    s->updates_unsorted = false;
    free(v);
}

/* ---------------- criteria ---------------- */

static uint32_t status_set(const struct api_job_update_query *q)
{
    uint32_t set = q->n_update_statuses ? 0 : UINT32_MAX;
    for (uint32_t i = 0; i < q->n_update_statuses; i++)
        if ((unsigned)q->update_statuses[i] < UPDATE_STATES) set |= STATUS_BIT(q->update_statuses[i]);
    return set;
}

static bool matches(const struct api_job_update_details *d, const struct api_job_update_query *q, uint32_t statuses)
{
    const struct api_job_update_summary *s = d->update->summary;
    if (q->n_update_statuses && !(d->n_update_events && statuses & STATUS_BIT(s->state->status))) return false;
    if (q->role.p && !str_eq(q->role, s->key->job->role)) return false;
    if (q->job_key && !job_key_eq(q->job_key, s->key->job)) return false;
    if (q->key && !(str_eq(q->key->id, s->key->id) && job_key_eq(q->key->job, s->key->job))) return false;
    return !q->user.p || str_eq(q->user, s->user);
}

bool update_matches(const struct api_job_update_details *d, const struct api_job_update_query *q)
{
    return matches(d, q, status_set(q));
}

static uint32_t page_end(const struct api_job_update_query *q)
{
    return q->limit > 0 ? (uint32_t)q->limit + (q->offset > 0 ? (uint32_t)q->offset : 0) : UINT32_MAX;
}

/* Whether the query is served by the list of all updates. It decides the order of those with the same time. */
static bool uses_time_list(const struct api_job_update_query *q)
{
    return !q->key && !q->job_key && !q->role.p && status_set(q) & ~UPDATES_ACTIVE;
}

struct found_updates {
    const struct api_job_update_query *q;
    uint32_t statuses;
    const struct update_entry **v;
    uint32_t n, cap;
    uint32_t most;      /* of them are wanted */
    int64_t looks_left; /* negative: the search was given up */
    struct arena *arena;
};

static void look_at(struct found_updates *f, const struct update_entry *u)
{
    if (--f->looks_left < 0 || !matches(&u->pub, f->q, f->statuses)) return;
    if (f->n == f->cap) {
        f->cap = f->cap ? 2 * f->cap : 16;
        f->v = arena_extend(f->arena, f->v, f->n * sizeof(void *), f->cap * sizeof(void *));
    }
    f->v[f->n++] = u;
}

/* ---------------- ways to search ---------------- */

static void look_at_job(struct found_updates *f, const struct job_entry *j)
{
    for (const struct update_entry *u = j ? j->updates : NULL; u && f->looks_left >= 0; u = u->job_next) look_at(f, u);
}

static void look_at_role(struct found_updates *f, const struct role_entry *r)
{
    for (const struct job_entry *j = r ? r->head : NULL; j && --f->looks_left >= 0; j = j->next) look_at_job(f, j);
}

static void look_at_statuses(struct found_updates *f, const struct store *s)
{
    for (unsigned i = 0; i < UPDATE_STATES; i++)
        for (const struct update_entry *u = s->updates_by_status[i];
             u && f->statuses & STATUS_BIT(i) && f->looks_left >= 0; u = u->status_next)
            look_at(f, u);
}

/* Finds them in their order, until there are enough. */
static void look_at_latest(struct found_updates *f, const struct store *s)
{
    if (s->updates_unsorted) f->looks_left -= map_count(&s->updates);
    if (f->looks_left < 0) return;
    store_sort_updates((struct store *)s); /* the content stays the same */
    const struct update_entry *first = s->updates_by_time, *u = first;
    while (u && f->n < f->most && f->looks_left >= 0) {
        u = u->time_prev; /* that of the first one is the last one */
        look_at(f, u);
        if (u == first) break;
    }
}

static int latest_first(const void *a, const void *b)
{
    const struct update_entry *x = *(const struct update_entry *const *)a, *y = *(const struct update_entry *const *)b;
    if (x->modified_ms != y->modified_ms) return x->modified_ms < y->modified_ms ? 1 : -1;
    return str_cmp(x->key, y->key);
}

static struct update_list page(const struct found_updates *f)
{
    uint32_t skip = f->q->offset > 0 ? (uint32_t)f->q->offset : 0, end = f->n < f->most ? f->n : f->most;
    struct update_list l = { ARENA_ARRAY(f->arena, const struct api_job_update_details *, f->n), 0 };
    for (uint32_t i = skip; i < end; i++) l.v[l.n++] = &f->v[i]->pub;
    return l;
}

bool store_updates_within(const struct store *s, const struct api_job_update_query *q, uint32_t max_looks,
                          struct update_list *ret, struct arena *a)
{
    struct found_updates f = {
        .q = q, .statuses = status_set(q), .most = page_end(q), .looks_left = max_looks, .arena = a
    };
    if (uses_time_list(q))
        look_at_latest(&f, s);
    else if (q->key || q->job_key)
        look_at_job(&f, store_job_entry(s, q->key ? q->key->job : q->job_key));
    else if (!(f.statuses & ~UPDATES_ACTIVE)) /* few updates are active */
        look_at_statuses(&f, s);
    else
        look_at_role(&f, store_role_entry(s, q->role));
    if (f.looks_left < 0) return false;

    if (f.n && !uses_time_list(q)) qsort(f.v, f.n, sizeof(struct update_entry *), latest_first);
    *ret = page(&f);
    return true;
}

struct update_list store_updates(const struct store *s, const struct api_job_update_query *q, struct arena *a)
{
    struct update_list l = { 0 };
    (void)store_updates_within(s, q, UINT32_MAX, &l, a);
    return l;
}

/* ---------------- on an image ---------------- */

static int compare_rows_by_key(const void *a, const void *b)
{
    const struct update_row *x = *(const struct update_row *const *)a, *y = *(const struct update_row *const *)b;
    if (x->modified_ms != y->modified_ms) return x->modified_ms < y->modified_ms ? 1 : -1;
    return str_cmp(x->key, y->key);
}

static int compare_rows_by_change(const void *a, const void *b)
{
    const struct update_row *x = *(const struct update_row *const *)a, *y = *(const struct update_row *const *)b;
    if (x->modified_ms != y->modified_ms) return x->modified_ms < y->modified_ms ? 1 : -1;
    return (x->change < y->change) - (x->change > y->change);
}

struct update_list image_updates(const struct image *image, const struct api_job_update_query *q, struct arena *a)
{
    const struct update_row **rows = xmalloc(image_count(image, IMAGE_UPDATES) * sizeof(struct update_row *));
    uint32_t n = 0, at = 0, statuses = status_set(q);
    for (const struct update_row *row; (row = image_next_row(image, IMAGE_UPDATES, &at));)
        if (matches(&row->details, q, statuses)) rows[n++] = row;
    if (n)
        qsort(rows, n, sizeof(struct update_row *), uses_time_list(q) ? compare_rows_by_change : compare_rows_by_key);

    if (n > page_end(q)) n = page_end(q);
    struct update_list l = { ARENA_ARRAY(a, const struct api_job_update_details *, n), 0 };
    for (uint32_t i = q->offset > 0 ? (uint32_t)q->offset : 0; i < n; i++) l.v[l.n++] = &rows[i]->details;
    free(rows);
    return l;
}
