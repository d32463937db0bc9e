#include "core/sched/read.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/order.h"

#include <stdlib.h>

#define WORKLOAD "scheduler_thrift_workload"

static struct answer_work *work_of(struct command *c)
{
    return &c->s->step.update->answer.work;
}

void read_is_large(struct command *c, size_t bytes)
{
    work_of(c)->bytes += bytes ? bytes : 1;
}

const struct image *read_image(struct command *c, enum image_part part, uint32_t max_shown, size_t row_bytes)
{
    const struct image *image = step_image(&c->s->step, part);
    uint32_t n = image_count(image, part);
    if (n > LIMIT_READ_ROWS) read_is_large(c, (n < max_shown ? n : max_shown) * row_bytes);
    return image;
}

void read_complete(struct command *c, answer_fill *fill, void *arg, bool is_counted)
{
    struct answer_work *work = work_of(c);
    if (!work->bytes) {
        uint32_t n = fill(arg, &c->s->step.update->answer, c->a);
        if (is_counted) command_workload(c, WORKLOAD, n);
        return;
    }
    work->fill = fill;
    work->arg = arg;
    work->n_items = ARENA_NEW(c->a, uint32_t);
    if (is_counted) work->workload = stats_intf(c->s->stats, WORKLOAD "_%s", c->method->idl->name);
}

/* ---------------- tasks ---------------- */

struct task_search {
    struct api_task_query *q;
    struct task_list found;
    const struct image *image; /* set: it must still be searched */
    uint32_t max;              /* results up to the end of the page */
};

static uint32_t most_results(const struct store *store, const struct api_task_query *q)
{
    uint64_t offset = q->offset > 0 ? (uint64_t)q->offset : 0;
    uint64_t limit = q->limit > 0 ? (uint64_t)q->limit : INT32_MAX;
    uint64_t n = store_query_bound(store, q);
    return (uint32_t)(n < offset + limit ? n : offset + limit);
}

struct task_search *read_tasks(struct command *c, struct api_task_query *q, size_t large_bytes)
{
    struct step *st = &c->s->step;
    struct task_search *search = ARENA_NEW(c->a, struct task_search);
    search->q = q;
    uint32_t n_elements = store_query_elements(q);
    bool is_short = n_elements <= LIMIT_READ_QUERY_ELEMENTS;
    if (is_short) thrift_normalize(&api_task_query_desc, q, c->a);

    if (is_short && store_query_within(c->s->store, q, LIMIT_READ_TASK_LOOKS, &search->found, c->a)) {
        struct task_list page = search->found = command_page(search->found, q);
        if (page.n > LIMIT_STEP_PINS) step_image(st, 0);
        for (uint32_t i = 0; i < page.n && page.n <= LIMIT_STEP_PINS; i++) step_pin(st, page.v[i]);
        return search;
    }

    search->image = step_image(st, IMAGE_TASKS);
    search->max = most_results(c->s->store, q);
    read_is_large(c, search->max * sizeof(struct task *) + n_elements * sizeof(struct map_link) + large_bytes);
    return search;
}

struct task_search *read_job_tasks(struct command *c, const struct api_job_key *job, uint32_t statuses,
                                   size_t task_bytes)
{
    struct api_task_query *q = ARENA_NEW(c->a, struct api_task_query);
    q->n_job_keys = 1;
    q->job_keys = thrift_clone(&api_job_key_desc, job, c->a);
    q->statuses = ARENA_ARRAY(c->a, enum api_schedule_status, TASK_STATES);
    for (unsigned i = 0; i < TASK_STATES; i++)
        if (statuses & STATUS_BIT(i)) q->statuses[q->n_statuses++] = (enum api_schedule_status)i;

    const struct job *j = store_job(c->s->store, job);
    return read_tasks(c, q, j ? j->n_tasks * task_bytes : 0);
}

struct task_list task_search_result(const struct task_search *search, struct arena *a)
{
    if (!search->image) return search->found;
    thrift_normalize(&api_task_query_desc, search->q, a);
    return command_page(image_query(search->image, search->q, search->max, a), search->q);
}

struct keyed_task {
    uint32_t key;
    const struct task *task;
};

const int32_t *instance_ids_find(const int32_t *ids, uint32_t n, int32_t id)
{
    return n ? bsearch(&id, ids, n, sizeof(*ids), compare_i32) : NULL;
}

/* A radix sort, least significant byte first. It reads each task once, where a comparison would read two each time. */
void tasks_sort_by_instance(struct task_list l)
{
    if (l.n < 2) return;
    struct keyed_task *both = xmalloc(2 * (size_t)l.n * sizeof(*both)), *from = both, *to = both + l.n;
    uint32_t differing_bits = 0;
    for (uint32_t i = 0; i < l.n; i++) {
        from[i] = (struct keyed_task){ (uint32_t)l.v[i]->instance_id ^ UINT32_C(1) << 31, l.v[i] };
        differing_bits |= from[i].key ^ from[0].key;
    }

    for (unsigned shift = 0; shift < 32 && differing_bits >> shift; shift += 8) {
        uint32_t starts[UINT8_MAX + 2] = { 0 };
        for (uint32_t i = 0; i < l.n; i++) starts[(from[i].key >> shift & UINT8_MAX) + 1]++;
        for (unsigned digit = 0; digit < UINT8_MAX; digit++) starts[digit + 1] += starts[digit];
        for (uint32_t i = 0; i < l.n; i++) to[starts[from[i].key >> shift & UINT8_MAX]++] = from[i];
        struct keyed_task *sorted = to;
        to = from;
        from = sorted;
    }
    for (uint32_t i = 0; i < l.n; i++) l.v[i] = from[i].task;
    free(both);
}

/* ---------------- batched reads ---------------- */

static const struct long_command_kind batched_read_command;

struct queued_reads {
    uint32_t n;
    bool one_proceeds;
    struct long_command *first;
};

/* A command is not in the queue during its own slice. */
static struct queued_reads find_queued_reads(const struct sched *s)
{
    struct queued_reads reads = { 0 };
    for (struct long_command *l = s->long_commands; l; l = l->next) {
        if (l->kind != &batched_read_command) continue;
        if (!reads.n++) reads.first = l;
        reads.one_proceeds |= !l->waits;
    }
    return reads;
}

static enum slice run_batch(struct sched *s, struct long_command *l)
{
    struct batched_read *r = (struct batched_read *)l;
    if (!r->kind->next_batch(s, r)) return SLICE_LAST;
    struct queued_reads others = find_queued_reads(s);
    r->is_rejected = others.n >= LIMIT_BATCHED_READS;
    if (r->is_rejected) return SLICE_LAST;

    /* Only one read proceeds at a time. */
    if (others.one_proceeds) return SLICE_WAITS;
    return SLICE_MORE;
}

static void finish_read(struct command *c, struct long_command *l)
{
    struct batched_read *r = (struct batched_read *)l;
    if (r->is_rejected) {
        command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "Too many large reads are in progress (at most %d)",
                     LIMIT_BATCHED_READS);
        return;
    }
    c->response->revision = r->revision;
    r->kind->finish(c, r);
    arena_join(c->a, &r->arena);
}

static void release_read(struct sched *s, struct long_command *l)
{
    struct batched_read *r = (struct batched_read *)l;
    cursor_end(&r->cursor);
    image_unref(r->image);
    arena_release(&r->arena);

    struct queued_reads others = find_queued_reads(s);
    if (others.n && !others.one_proceeds) long_command_wake(others.first);
}

static const struct long_command_kind batched_read_command = { run_batch, finish_read, release_read };

void batched_read_start(struct command *c, struct batched_read *r, const struct batched_read_kind *kind)
{
    r->kind = kind;
    command_fix_revision(c);
    r->revision = arena_str(&r->arena, c->response->revision);
    long_command_start(c, &r->command, &batched_read_command);
}
