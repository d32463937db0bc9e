/* getJobUpdateSummaries, getJobUpdateDetails. */
#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/sched/read.h"
#include "core/thrift/job_key.h"
#include "core/update/canary.h"
#include "core/update/engine.h"
#include "core/update/update.h"

/* NULL after an answer with the reason. */
static struct api_job_update_query *accept(struct command *c, const struct api_job_update_query *sent)
{
    struct api_job_update_query *q = command_normal(c, &api_job_update_query_desc, sent);
    if (!q)
        command_fail_blank(c);
    else if (command_ready(c) && (q->offset >= 0 || command_fail_argument(c, "offset: must not be negative",
                                                                          arena_strf(c->a, "%d", q->offset))))
        return q;
    return NULL;
}

/* ---------------- finding ---------------- */

/* What an active update waits for. */
struct update_wait {
    struct map_link by_id;
    struct str text;
    struct update_wait *next;
};

struct update_answer {
    const struct api_job_update_query *query;
    const struct image *image; /* set: it must still be searched */
    struct update_list found;
    struct update_wait *waits;
    struct api_get_job_update_summaries_result summaries;
    struct api_get_job_update_details_result details;
};

/* Only the struct of an update changes in place. An image keeps what it points to. */
static struct update_list copy_updates(struct update_list l, struct arena *a)
{
    struct update_list kept = { ARENA_ARRAY(a, const struct api_job_update_details *, l.n), l.n };
    struct api_job_update_details *copies = ARENA_ARRAY(a, struct api_job_update_details, l.n);
    for (uint32_t i = 0; i < l.n; i++) {
        copies[i] = *l.v[i];
        kept.v[i] = &copies[i];
    }
    return kept;
}

/* `q` is in c->a. */
static struct update_answer *find_updates(struct command *c, const struct api_job_update_query *q, size_t update_bytes)
{
    struct update_answer *answer = ARENA_NEW(c->a, struct update_answer);
    struct update_list l;
    answer->query = q;
    if (store_updates_within(c->s->store, q, LIMIT_READ_ROWS, &l, &c->s->step.scratch)) {
        step_image(&c->s->step, 0);
        answer->found = copy_updates(l, c->a);
        return answer;
    }
    answer->image =
        read_image(c, IMAGE_UPDATES, q->limit > 0 ? (uint32_t)q->limit : UINT32_MAX, update_bytes + sizeof(void *));
    return answer;
}

static struct update_list found_updates(const struct update_answer *answer, struct arena *a)
{
    return answer->image ? image_updates(answer->image, answer->query, a) : answer->found;
}

/* ---------------- summaries ---------------- */

static uint32_t fill_summaries(void *arg, struct answer_tasks *tasks, struct arena *a)
{
    (void)tasks;
    struct update_answer *answer = arg;
    struct update_list l = found_updates(answer, a);
    struct api_get_job_update_summaries_result *r = &answer->summaries;
    THRIFT_SET(r, update_summaries, ARENA_ARRAY(a, struct api_job_update_summary, l.n));
    for (uint32_t i = 0; i < l.n; i++) r->update_summaries[i] = *l.v[i]->update->summary;
    return r->n_update_summaries = l.n;
}

void cmd_get_job_update_summaries(struct command *c)
{
    const struct api_get_job_update_summaries_args *args = c->args;
    const struct api_job_update_query *q = accept(c, args->job_update_query);
    if (!q) return;
    struct update_answer *answer = find_updates(c, q, sizeof(struct api_job_update_summary));
    command_result(c)->get_job_update_summaries_result = &answer->summaries;
    read_complete(c, fill_summaries, answer, true);
}

/* ---------------- details ---------------- */

/* Gathers what the active ones among the updates wait for. Only the leader knows that. */
struct details_read {
    struct batched_read read;
    struct api_job_update_query *query;
    struct update_list few; /* all that match, unless the image has them */
    bool has_rows;
    uint32_t at;
    struct update_wait *waits;
};

/* Two jobs may have an update with the same id. */
static struct str update_identity(const struct api_job_update_details *d, struct arena *a)
{
    const struct api_job_update_key *key = d->update->summary->key;
    return arena_strf(a, "%s/%.*s", job_key_text(key->job, a).p, STR_ARG(key->id));
}

static const struct api_job_update_details *next_candidate(struct details_read *read)
{
    if (!read->has_rows) return read->at < read->few.n ? read->few.v[read->at++] : NULL;
    const struct update_row *row = image_next_row(read->read.image, IMAGE_UPDATES, &read->at);
    return row ? &row->details : NULL;
}

static bool gather_waits(struct sched *s, struct batched_read *r)
{
    struct details_read *read = (struct details_read *)r;
    for (uint32_t cost = 0; cost < LIMIT_READ_ROWS; cost++) {
        const struct api_job_update_details *d = next_candidate(read);
        if (!d) return false;
        if (!update_is_active(d) || !update_matches(d, read->query)) continue;
        const struct api_job_update_details *now = store_update(s->store, d->update->summary->key);
        if (!now) continue;

        struct update_wait *wait = ARENA_NEW(&r->arena, struct update_wait);
        *wait = (struct update_wait){ .by_id.key = update_identity(d, &r->arena),
                                      .text = update_waiting_for(s, now, &r->arena),
                                      .next = read->waits };
        read->waits = wait;
        cost += 2;
        if (canary_awaits_promotion(now)) /* its report examines the job's tasks */
            cost +=
                store_job(s->store, d->update->summary->key->job)->n_tasks / (LIMIT_READ_TASK_LOOKS / LIMIT_READ_ROWS);
    }
    return true;
}

/* Responses have only Aurora's fields of an instance's event. Copies the events if one of them has a note. */
static void omit_notes(struct api_job_update_details *d, struct arena *a)
{
    const struct api_job_instance_update_event *stored = d->instance_events;
    uint32_t n = d->n_instance_events, first = 0;
    while (first < n && !stored[first].has_note) first++;
    if (first == n) return;

    d->instance_events = memcpy(ARENA_ARRAY(a, struct api_job_instance_update_event, n), stored, n * sizeof(*stored));
    for (uint32_t i = first; i < n; i++) {
        d->instance_events[i].has_note = false;
        d->instance_events[i].note = 0;
    }
}

static uint32_t fill_details(void *arg, struct answer_tasks *tasks, struct arena *a)
{
    (void)tasks;
    struct update_answer *answer = arg;
    struct map waits = { 0 };
    for (struct update_wait *w = answer->waits; w; w = w->next) map_add(&waits, &w->by_id, w->by_id.key);

    struct update_list l = found_updates(answer, a);
    struct api_get_job_update_details_result *r = &answer->details;
    THRIFT_SET(r, details_list, ARENA_ARRAY(a, struct api_job_update_details, l.n));
    for (uint32_t i = 0; i < l.n; i++) {
        r->details_list[i] = *l.v[i];
        omit_notes(&r->details_list[i], a);
        if (!update_is_active(l.v[i])) continue;
        struct arena scratch = { 0 };
        const struct update_wait *w = (struct update_wait *)map_find(&waits, update_identity(l.v[i], &scratch));
        if (w) r->details_list[i].waiting_for = w->text;
        arena_release(&scratch);
    }
    map_clear(&waits);
    return r->n_details_list = l.n;
}

static void answer_details(struct command *c, const struct api_job_update_query *q, struct update_wait *waits)
{
    struct update_answer *answer = find_updates(c, q, sizeof(struct api_job_update_details));
    answer->waits = waits;
    command_result(c)->get_job_update_details_result = &answer->details;
    read_complete(c, fill_details, answer, true);
}

static void finish_details(struct command *c, struct batched_read *r)
{
    answer_details(c, ((struct details_read *)r)->query, ((struct details_read *)r)->waits);
}

static const struct batched_read_kind details_read_kind = { gather_waits, finish_details };

static void details_by_query(struct command *c, const struct api_job_update_query *sent)
{
    const struct api_job_update_query *q = accept(c, sent);
    if (!q) return;
    if (!c->s->leading) {
        answer_details(c, q, NULL);
        return;
    }

    struct details_read *read = xcalloc(1, sizeof(*read));
    struct arena *a = &read->read.arena;
    read->query = thrift_clone(&api_job_update_query_desc, q, a);
    read->has_rows = !store_updates_within(c->s->store, q, LIMIT_READ_ROWS, &read->few, a);
    read->read.image = image_open(c->s->store, read->has_rows ? IMAGE_UPDATES : 0);
    read->few = copy_updates(read->few, a);
    batched_read_start(c, &read->read, &details_read_kind);
}

/* The way of older clients. */
static void details_by_key(struct command *c, const struct api_job_update_key *key)
{
    if (!command_ready(c)) return;
    const struct api_job_update_details *d = store_update(c->s->store, key);
    if (!d) {
        struct str job = job_key_java(key->job, c->a);
        REJECT(c, "Invalid update: IJobUpdateKey{job=%.*s, id=%s}", STR_ARG(job), key->id.p ? key->id.p : "null");
        return;
    }
    struct api_get_job_update_details_result *r = ARENA_NEW(c->a, struct api_get_job_update_details_result);
    step_image(&c->s->step, 0);
    r->details = ARENA_COPY(c->a, d);
    omit_notes(r->details, c->a);
    r->details->waiting_for = update_waiting_for(c->s, d, c->a);
    command_result(c)->get_job_update_details_result = r;
    command_note(c, "The key argument is deprecated, use the query argument instead");
}

void cmd_get_job_update_details(struct command *c)
{
    const struct api_get_job_update_details_args *args = c->args;
    if (args->query)
        details_by_query(c, args->query);
    else if (args->key)
        details_by_key(c, args->key);
    else
        command_fail(c, command_argument_error(c), "Either key or query must be set.");
}
