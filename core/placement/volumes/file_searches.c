#include "core/placement/volumes/file_searches.h"

#include "core/base/limits.h"
#include "core/base/uuid.h"
#include "core/launch/task_members.h"
#include "core/placement/offers/offers.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/sched/parked_calls.h"
#include "core/tasks/status.h"
#include "core/thrift/job_key.h"

#include <assert.h>

#define TASK_PREFIX VOLUME_OPENER_PREFIX "search."

enum {
    MOST_SEARCHES = 256,
    OFFER_POLL_MS = 50,
    OFFER_MS = 3000,   /* for an offer of the agent */
    RESULT_MS = 10000, /* from the question; it is shorter than LIMIT_PARKED_CALL_MS */
};

struct file_search {
    struct map_link by_place; /* first member */
    struct sched_timer timer;
    struct arena arena;
    struct str script;
    struct str agent_id; /* unset: any with the shared storage */
    struct str task_id;  /* unset: it has not been launched */
    enum file_search_result result;
    int64_t changed_ms; /* of the question or the result */
};

struct file_searches {
    struct map by_place;
};

static struct str key_of(struct searched_place place, struct arena *a)
{
    if (place.shared) return job_key_text(place.shared, a);
    return arena_strf(a, "%.*s %.*s", STR_ARG(place.volume->id), STR_ARG(place.directory));
}

static struct file_search *find_search(struct sched *s, struct searched_place place)
{
    return (struct file_search *)map_find(&s->file_searches->by_place, key_of(place, &s->step.scratch));
}

static void forget(struct sched *s, struct file_search *f)
{
    struct arena arena = f->arena; /* it has the key */
    sched_timer_cancel(s, &f->timer);
    map_delete(&s->file_searches->by_place, f);
    arena_release(&arena);
}

static void on_expired(struct sched *s, struct sched_timer *t)
{
    forget(s, container_of(t, struct file_search, timer));
}

static void conclude(struct sched *s, struct file_search *f, enum file_search_result result)
{
    assert(f->result == FILES_AWAITED && result != FILES_AWAITED);
    f->result = result;
    f->changed_ms = s->mono_ms;
    sched_timer_set(s, &f->timer, TIMER_NEEDS_NOTHING, FILE_SEARCH_KEPT_MS, on_expired);
    parked_calls_wake(s);
}

/* A dry run may ask, so the launch takes a step of its own. */
static void on_due(struct sched *s, struct sched_timer *t)
{
    struct file_search *f = container_of(t, struct file_search, timer);
    int64_t waited_ms = s->mono_ms - f->changed_ms;
    if (f->task_id.p || waited_ms >= OFFER_MS) {
        conclude(s, f, FILES_POSSIBLE);
        return;
    }

    struct held_offer *o = f->agent_id.p ? offer_of_agent(s, f->agent_id) : storage_next_agent(s, &(uint32_t){ 0 });
    if (!s->connected || !storage_script_fits(o)) {
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, OFFER_POLL_MS, on_due);
        return;
    }

    f->task_id = arena_strf(&f->arena, TASK_PREFIX "%s", uuid_new(&s->rng, &s->step.scratch).p);
    storage_script_launch(s, o, f->task_id, f->script);
    sched_timer_set(s, t, TIMER_NEEDS_NOTHING, RESULT_MS - waited_ms, on_due);
}

static void begin(struct sched *s, struct searched_place place)
{
    struct file_search *f = xcalloc(1, sizeof(*f));
    if (place.shared) {
        struct storage_site site = storage_site_of(s->config.shared_storage);
        site.must_exist = true;
        f->script = script_of_search_in_storage(site, place.shared, &f->arena);
    } else {
        f->script = script_of_search_in_volume(place.volume->id, place.directory, &f->arena);
        f->agent_id = arena_str(&f->arena, place.volume->agent_id);
    }
    f->changed_ms = s->mono_ms;
    map_add(&s->file_searches->by_place, &f->by_place, key_of(place, &f->arena));
    sched_timer_set(s, &f->timer, TIMER_NEEDS_NOTHING, 0, on_due);
}

enum file_search_result file_search_ask(struct sched *s, struct searched_place place, int64_t since_ms)
{
    /* The path may be that of a request which has not been validated yet. */
    if (place.directory.n > LIMIT_TASK_FILE_PATH_BYTES) return FILES_POSSIBLE;

    struct file_search *f = find_search(s, place);
    if (f && (f->result == FILES_AWAITED || f->changed_ms >= since_ms)) return f->result;
    if (f) forget(s, f);

    bool has_agent = place.shared ? s->config.shared_storage.n : place.volume->agent_id.n;
    if (!has_agent || map_count(&s->file_searches->by_place) >= MOST_SEARCHES) return FILES_POSSIBLE;
    begin(s, place);
    return FILES_AWAITED;
}

bool file_search_found_none(struct sched *s, struct searched_place place)
{
    const struct file_search *f = find_search(s, place);
    return f && f->result == FILES_NONE;
}

static void on_status(struct sched *s, const struct status_update *u)
{
    if (!str_has_prefix(u->task_id, TASK_PREFIX) || !status_update_is_final(u)) return;
    for (struct map_link *l = s->file_searches->by_place.first; l; l = l->next) {
        struct file_search *f = (struct file_search *)l;
        if (f->result == FILES_AWAITED && str_eq(f->task_id, u->task_id))
            conclude(s, f, storage_script_outcome(u) == OUTCOME_NO_FILES ? FILES_NONE : FILES_POSSIBLE);
    }
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_STATUS || !s->file_searches->by_place.first) return;
    for (uint32_t i = 0; i < s->step.update->statuses_taken; i++) on_status(s, &ev->status.v[i]);
}

static void release(struct sched *s)
{
    while (s->file_searches->by_place.first) forget(s, (struct file_search *)s->file_searches->by_place.first);
}

const struct sched_feature file_searches_feature = {
    .state = FEATURE_STATE(file_searches),
    .release = release,
    .on_event = on_event,
};
