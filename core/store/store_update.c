/* Job updates with their events: by key, by job and by status. */
#include "core/base/err.h"
#include "core/thrift/job_key.h"
#include "core/store/store_impl.h"

#include <utlist.h>

static struct str update_key_text(const struct api_job_update_key *key, struct arena *a)
{
    struct str job = key ? job_key_text(key->job, a) : (struct str){ 0 };
    if (!job.p || !key->id.p) return (struct str){ 0 };
    uint32_t n = job.n + 1 + key->id.n;
    char *p = arena_alloc(a, (size_t)n + 1);
    memcpy(p, job.p, job.n);
    p[job.n] = '/';
    memcpy(p + job.n + 1, key->id.p, key->id.n);
    return (struct str){ p, n };
}

static struct update_entry *update_find(const struct store *s, const struct api_job_update_key *key)
{
    struct arena a = { 0 };
    struct str text = update_key_text(key, &a);
    struct update_entry *u = update_of(map_find(&s->updates, text));
    arena_release(&a);
    return u;
}

/* ---------------- indexes ---------------- */

static const struct api_job_update_state *state_of(const struct update_entry *u)
{
    return u->pub.update->summary->state;
}

bool update_is_active(const struct api_job_update_details *d)
{
    return d->n_update_events && update_in(d->update->summary->state->status, UPDATES_ACTIVE);
}

bool update_has_ended(const struct api_job_update_details *d)
{
    return d->n_update_events && !update_is_active(d);
}

/* Only one update of a job should be active, but the log may say otherwise. */
static void count_updates(struct job_entry *j)
{
    const struct update_entry *active = NULL;
    j->pub.n_ended_updates = 0;
    for (const struct update_entry *u = j->updates; u; u = u->job_next) {
        if (update_is_active(&u->pub)) active = u;
        j->pub.n_ended_updates += update_has_ended(&u->pub);
    }
    job_set_update(j, active);
}

static void enter_status(struct store *s, struct update_entry *u)
{
    if (!u->pub.n_update_events) return;
    DL_APPEND2(s->updates_by_status[state_of(u)->status], u, status_prev, status_next);
}

static void leave_status(struct store *s, struct update_entry *u)
{
    if (!u->pub.n_update_events) return;
    DL_DELETE2(s->updates_by_status[state_of(u)->status], u, status_prev, status_next);
}

/* ---------------- updates ---------------- */

static bool has_ranges(const struct api_instance_task_config *c)
{
    if (!c->task || c->n_instances == 0) return false;
    for (uint32_t i = 0; i < c->n_instances; i++)
        if (c->instances[i].first > c->instances[i].last) return false;
    return true;
}

static bool update_valid(const struct api_job_update *u)
{
    if (!u->summary || !u->summary->key || !u->instructions || !u->instructions->settings) return false;
    const struct api_job_update_instructions *in = u->instructions;
    if (!in->desired_state && !in->n_initial_state) return false;
    if (in->desired_state && !has_ranges(in->desired_state)) return false;
    for (uint32_t i = 0; i < in->n_initial_state; i++)
        if (!has_ranges(&in->initial_state[i])) return false;
    return true;
}

void update_backfill_strategy(struct api_job_update_settings *s, struct arena *a)
{
    if (s->update_strategy) return;
    s->update_strategy = ARENA_NEW(a, struct api_job_update_strategy);
    if (s->wait_for_batch_completion) {
        struct api_batch_job_update_strategy *b = ARENA_NEW(a, struct api_batch_job_update_strategy);
        *b = (struct api_batch_job_update_strategy){ .has_group_size = true, .group_size = s->update_group_size };
        b->has_autopause_after_batch = true;
        s->update_strategy->batch_strategy = b;
    } else {
        struct api_queue_job_update_strategy *q = ARENA_NEW(a, struct api_queue_job_update_strategy);
        *q = (struct api_queue_job_update_strategy){ .has_group_size = true, .group_size = s->update_group_size };
        s->update_strategy->queue_strategy = q;
    }
}

static void add_bytes(struct store *s, struct update_entry *u, size_t n)
{
    u->bytes += n;
    s->update_bytes += n;
}

static void entry_free(struct store *s, struct update_entry *u)
{
    s->update_bytes -= u->bytes;
    store_retire_arena(s, u->arena);
    store_retire_copy(s, u->copy);
    free(u);
}

/* Counts a change of the update, and shows it to later images. */
static void publish_update(struct store *s, struct update_entry *u)
{
    *(struct update_row *)rows_edit(&s->update_rows, u->row) =
        (struct update_row){ { &u->row }, u->pub, u->key, u->modified_ms, ++s->other_changes };
}

int store_put_update(struct store *s, const struct api_job_update *update)
{
    if (!update_valid(update)) return ERR_INVALID;
    struct stored_copy *stored = stored_copy_new(&s->configs, &api_job_update_desc, update, (struct str){ 0 });
    if (!stored) return ERR_INVALID;

    struct update_entry *u = xcalloc(1, sizeof(*u));
    u->copy = stored;
    struct api_job_update *copy = u->pub.update = stored->obj;
    u->pub.has_update_events = u->pub.has_instance_events = true;
    u->key = update_key_text(copy->summary->key, &u->arena);
    update_backfill_strategy(copy->instructions->settings, &u->arena);
    thrift_normalize(&api_job_update_settings_desc, copy->instructions->settings, &u->arena);
    size_t bytes = u->key.p ? tbinary_size(&api_job_update_desc, copy) : 0;
    if (!bytes) {
        entry_free(s, u);
        return ERR_INVALID;
    }
    u->claim = update_claim(copy->instructions, &u->arena);
    add_bytes(s, u, bytes);
    store_remove_update(s, copy->summary->key);
    map_add(&s->updates, &u->by_key, u->key);
    DL_PREPEND2(s->updates_by_time, u, time_prev, time_next);
    u->job = store_get_job(s, copy->summary->key->job);
    DL_APPEND2(u->job->updates, u, job_prev, job_next);
    job_row_outdate(s, u->job);
    rows_add(&s->update_rows, sizeof(struct update_row), &u->row);
    publish_update(s, u);
    return 0;
}

void store_remove_update(struct store *s, const struct api_job_update_key *key)
{
    struct update_entry *u = update_find(s, key);
    if (!u) return;
    leave_status(s, u);
    DL_DELETE2(u->job->updates, u, job_prev, job_next);
    count_updates(u->job);
    store_drop_job_if_empty(s, u->job);
    map_remove(&s->updates, &u->by_key);
    rows_remove(&s->update_rows, u->row);
    DL_DELETE2(s->updates_by_time, u, time_prev, time_next);
    s->other_changes++;
    entry_free(s, u);
}

void store_clear_updates(struct store *s)
{
    while (s->updates.first) store_remove_update(s, update_of(s->updates.first)->pub.update->summary->key);
}

/* ---------------- events ---------------- */

/* The state that may be changed in place: an image may show the present one. */
static struct api_job_update_state *renew_state(const struct store *s, struct update_entry *u)
{
    struct api_job_update *update = u->pub.update;
    if (update->summary->state && !s->images) return update->summary->state;
    struct {
        struct api_job_update update;
        struct api_job_update_summary summary;
        struct api_job_update_state state;
    } *copy = arena_alloc(&u->arena, sizeof(*copy));
    copy->update = *update;
    copy->summary = *update->summary;
    if (update->summary->state) copy->state = *update->summary->state;
    copy->update.summary = &copy->summary;
    copy->summary.state = &copy->state;
    u->pub.update = &copy->update;
    return &copy->state;
}

/* The state is not stored: it is what the events say. */
static void derive_state(const struct store *s, struct update_entry *u)
{
    const struct api_job_update_details *d = &u->pub;
    struct api_job_update_state *st = renew_state(s, u);
    if (d->n_update_events) {
        THRIFT_SET(st, status, d->update_events[d->n_update_events - 1].status);
        st->created_timestamp_ms = d->update_events[0].timestamp_ms;
        st->last_modified_timestamp_ms = d->update_events[d->n_update_events - 1].timestamp_ms;
    }
    if (d->n_instance_events) {
        int64_t last = d->instance_events[d->n_instance_events - 1].timestamp_ms;
        if (last > st->last_modified_timestamp_ms) st->last_modified_timestamp_ms = last;
    }
    st->has_created_timestamp_ms = st->has_last_modified_timestamp_ms = true;
}

/* Makes room for one more element at index `at` of the array v of *n elements, counts it, and returns the array. What
 * an image may show stays as it is: the new element comes after it, or into another array. */
static void *make_room(const struct store *s, struct arena *a, void *v, uint32_t *n, uint32_t *cap, uint32_t at,
                       size_t size)
{
    char *old = v, *to = old;
    bool shown = s->images && at < *n;
    if (*n == *cap || shown) {
        if (*n == *cap) *cap = *cap ? 2 * *cap : 4;
        to = arena_alloc(a, *cap * size);
        if (at) memcpy(to, old, at * size);
    }
    if (at < *n) memmove(to + (at + 1) * size, old + at * size, (*n - at) * size);
    ++*n;
    return to;
}

int store_add_update_event(struct store *s, const struct api_job_update_key *key, const struct api_job_update_event *e)
{
    struct update_entry *u = update_find(s, key);
    if (!u || !e->has_status || !tenum_name(&api_job_update_status_enum, e->status)) return ERR_INVALID;
    struct api_job_update_details *d = &u->pub;
    struct api_job_update_event *copy = thrift_clone(&api_job_update_event_desc, e, &u->arena);
    thrift_normalize(&api_job_update_event_desc, copy, &u->arena);
    uint32_t at = d->n_update_events;
    while (at && d->update_events[at - 1].timestamp_ms > copy->timestamp_ms) at--;
    leave_status(s, u);
    d->update_events =
        make_room(s, &u->arena, d->update_events, &d->n_update_events, &u->cap_update_events, at, sizeof(*copy));
    d->update_events[at] = *copy;
    add_bytes(s, u, UPDATE_EVENT_BYTES + copy->message.n);
    derive_state(s, u);
    update_sort_in(s, u);
    enter_status(s, u);
    count_updates(u->job);
    job_row_outdate(s, u->job);
    publish_update(s, u);
    return 0;
}

int store_add_instance_event(struct store *s, const struct api_job_update_key *key,
                             const struct api_job_instance_update_event *e)
{
    struct update_entry *u = update_find(s, key);
    if (!u) return ERR_INVALID;
    struct api_job_update_details *d = &u->pub;
    struct api_job_instance_update_event *copy = thrift_clone(&api_job_instance_update_event_desc, e, &u->arena);
    thrift_normalize(&api_job_instance_update_event_desc, copy, &u->arena);
    uint32_t at = d->n_instance_events;
    while (at && d->instance_events[at - 1].timestamp_ms > copy->timestamp_ms) at--;
    d->instance_events =
        make_room(s, &u->arena, d->instance_events, &d->n_instance_events, &u->cap_instance_events, at, sizeof(*copy));
    d->instance_events[at] = *copy;
    add_bytes(s, u, UPDATE_EVENT_BYTES + copy->message.n);
    derive_state(s, u);
    update_sort_in(s, u);
    publish_update(s, u);
    return 0;
}

/* ---------------- reading ---------------- */

const struct api_job_update_details *store_update(const struct store *s, const struct api_job_update_key *key)
{
    struct update_entry *u = update_find(s, key);
    return u ? &u->pub : NULL;
}

const struct api_job_update_details *store_next_update(const struct store *s, const struct api_job_update_details *d)
{
    const struct update_entry *u =
        update_of(d ? container_of(d, struct update_entry, pub)->by_key.next : s->updates.first);
    return u ? &u->pub : NULL;
}

static int64_t created_ms(const struct update_entry *u)
{
    return state_of(u)->created_timestamp_ms;
}

uint32_t store_newer_updates(const struct api_job_update_details *d)
{
    const struct update_entry *than = container_of(d, struct update_entry, pub);
    uint32_t n = 0;
    bool after = false; /* of two that were created at the same time, the one that was stored last is newer */
    for (const struct update_entry *u = than->job->updates; u; u = u->job_next) {
        if (u == than)
            after = true;
        else if (update_has_ended(&u->pub))
            n += created_ms(u) > created_ms(than) || (after && created_ms(u) == created_ms(than));
    }
    return n;
}
