#include "log/entry/snapshot.h"

#include "core/base/err.h"
#include "core/store/task.h"
#include "core/thrift/thrift.h"
#include "log/entry/deflate.h"
#include "log/entry/entry.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

enum { ENTRY_DEDUPLICATED = 6, PARTIAL_SNAPSHOT = 1, PARTIAL_TASKS = 2, TASK_CONFIGS = 3 };
enum { CONFIG_PART_BYTES = 1 << 20, SCRATCH_BYTES = 24 << 10 };

struct config_number {
    const struct config *config;
    int32_t number;
    UT_hash_handle hh;
};

struct task_part {
    struct part part;
    uint32_t from, n; /* index in the last image, and number of tasks */
};

struct snapshot_writer {
    struct deflater deflater;
    struct buf plain; /* of the part that is being encoded */
    struct arena scratch;
    const struct image *image; /* the last one that was encoded */
    struct part hosts, rest;
    struct task_part *tasks;
    uint32_t n_tasks, cap_tasks;
    struct config_number *numbers; /* by config; in order of first appearance */
    int err;
};

/* ---------------- encoding ---------------- */

static void put_struct(struct snapshot_writer *w, const struct tdesc *d, const void *obj)
{
    if (!w->err) w->err = tbinary_write(&w->plain, d, obj);
}

/* Writes fields without the stop byte at the end, so that more fields can follow. */
static void put_fields(struct snapshot_writer *w, const struct tdesc *d, const void *obj)
{
    put_struct(w, d, obj);
    if (!w->err) w->plain.len--;
}

static void make_part(struct snapshot_writer *w, struct part *p)
{
    deflater_make(&w->deflater, &w->plain, p, false);
}

/* ---------------- tasks ---------------- */

static int32_t number_of(struct snapshot_writer *w, const struct config *c)
{
    struct config_number *n = NULL;
    HASH_FIND_PTR(w->numbers, &c, n);
    if (n) return n->number;
    n = xcalloc(1, sizeof(*n));
    n->config = c;
    n->number = (int32_t)HASH_COUNT(w->numbers);
    HASH_ADD_PTR(w->numbers, config, n);
    return n->number;
}

static void put_task(struct snapshot_writer *w, const struct task *t)
{
    struct api_scheduled_task partial = { 0 };
    task_to_stored(t, &partial, &w->scratch);
    struct api_assigned_task assigned = *partial.assigned_task;
    assigned.task = NULL;
    partial.assigned_task = &assigned;
    struct api_deduplicated_scheduled_task d = { .partial_scheduled_task = &partial,
                                                 .has_task_config_id = true,
                                                 .task_config_id = number_of(w, t->config) };
    put_struct(w, &api_deduplicated_scheduled_task_desc, &d);
    if (w->scratch.used > SCRATCH_BYTES) arena_release(&w->scratch);
}

static void make_task_part(struct snapshot_writer *w, const struct image *i, struct task_part *p)
{
    for (uint32_t k = p->from; k < p->from + p->n; k++) {
        task_fetch_ahead(i->tasks, k, p->from + p->n);
        put_task(w, i->tasks[k]);
    }
    make_part(w, &p->part);
}

static struct task_part *add_task_part(struct snapshot_writer *w)
{
    ARRAY_GROW(w->tasks, w->n_tasks + 1, w->cap_tasks);
    struct task_part *p = &w->tasks[w->n_tasks++];
    *p = (struct task_part){ 0 };
    return p;
}

/* Finds the part's tasks in the new image, from the index `at` on; both images list tasks in the same order. Returns
 * true if none has changed. Comparing addresses is enough: the last image is still held, so no address is reused. */
static bool find_in_image(const struct snapshot_writer *w, const struct image *i, struct task_part *p, uint32_t at)
{
    bool same = true;
    uint32_t to = at;
    for (uint32_t k = p->from; k < p->from + p->n; k++) {
        const struct task *t = w->image->tasks[k];
        bool there = to < i->n && i->tasks[to] == t;
        same = same && there;
        if (there || (to < i->n && str_eq(i->tasks[to]->id, t->id))) to++; /* otherwise the task has been deleted */
    }
    p->from = at;
    p->n = to - at;
    return same;
}

/* Encodes the changed parts of tasks that the last image has, too. Returns the index of the first new task. */
static uint32_t encode_old_tasks(struct snapshot_writer *w, const struct image *i, uint32_t *encoded)
{
    uint32_t at = 0, kept = 0;
    for (uint32_t k = 0; k < w->n_tasks && !w->err; k++) {
        struct task_part *p = &w->tasks[k];
        if (!find_in_image(w, i, p, at) && p->n) {
            make_task_part(w, i, p);
            *encoded += p->n;
        }
        at += p->n;
        if (p->n)
            w->tasks[kept++] = *p;
        else
            part_release(&p->part);
    }
    if (!w->err) w->n_tasks = kept;
    return at;
}

static void encode_new_tasks(struct snapshot_writer *w, const struct image *i, uint32_t at, uint32_t *encoded)
{
    while (at < i->n && !w->err) {
        struct task_part *p = add_task_part(w);
        p->from = at;
        p->n = i->n - at < SNAPSHOT_PART_TASKS ? i->n - at : SNAPSHOT_PART_TASKS;
        make_task_part(w, i, p);
        *encoded += p->n;
        at += p->n;
    }
}

/* ---------------- the rest ---------------- */

/* The fields of a Snapshot are written in ascending order, so the hosts come right after the timestamp. */
static void encode_hosts(struct snapshot_writer *w, const struct image *i)
{
    if (w->image && w->image->host_changes == i->host_changes) return;
    struct api_snapshot hosts = { .has_timestamp = true,
                                  .timestamp = i->rest.timestamp,
                                  .has_host_attributes = true,
                                  .n_host_attributes = i->rest.n_host_attributes,
                                  .host_attributes = i->rest.host_attributes };
    entry_put_field(&w->plain, TT_STRUCT, ENTRY_DEDUPLICATED);
    entry_put_field(&w->plain, TT_STRUCT, PARTIAL_SNAPSHOT);
    put_fields(w, &api_snapshot_desc, &hosts);
    make_part(w, &w->hosts);
}

static void encode_rest(struct snapshot_writer *w, const struct image *i)
{
    if (w->image && w->image->other_changes == i->other_changes) return;
    struct api_snapshot rest = i->rest;
    rest.has_timestamp = rest.has_host_attributes = rest.has_tasks = false;
    put_struct(w, &api_snapshot_desc, &rest);
    make_part(w, &w->rest);
}

int snapshot_encode(struct snapshot_writer *w, const struct image *i, uint32_t *ret_tasks)
{
    uint32_t encoded = 0;
    assert(i->rest.n_tasks == 0);
    assert(!w->image || w->image->rest.timestamp == i->rest.timestamp);
    encode_hosts(w, i);
    encode_rest(w, i);
    encode_new_tasks(w, i, encode_old_tasks(w, i, &encoded), &encoded);
    w->image = i;
    if (!w->err && ret_tasks) *ret_tasks = encoded;
    return w->err;
}

/* ---------------- the whole ---------------- */

/* Compresses w->plain and adds it to the entry. */
static void add_plain(struct snapshot_writer *w, struct deflated_entry *e, bool last)
{
    struct part p = { 0 };
    deflater_make(&w->deflater, &w->plain, &p, last);
    deflated_entry_add(e, &p);
    part_release(&p);
}

static void add_tasks(struct snapshot_writer *w, struct deflated_entry *e)
{
    entry_put_list(&w->plain, PARTIAL_TASKS, w->image->n);
    add_plain(w, e, false);
    for (uint32_t i = 0; i < w->n_tasks; i++) deflated_entry_add(e, &w->tasks[i].part);
}

static void add_configs(struct snapshot_writer *w, struct deflated_entry *e)
{
    entry_put_list(&w->plain, TASK_CONFIGS, HASH_COUNT(w->numbers));
    for (struct config_number *n = w->numbers; n; n = n->hh.next) {
        put_struct(w, &api_task_config_desc, n->config->api);
        if (w->plain.len > CONFIG_PART_BYTES) add_plain(w, e, false);
    }
}

int snapshot_finish(struct snapshot_writer *w, struct buf *out)
{
    struct deflated_entry e;
    assert(w->image);
    if (w->err) return w->err;
    size_t before = out->len;
    deflated_entry_begin(&e, out);
    deflated_entry_add(&e, &w->hosts);
    deflated_entry_add(&e, &w->rest);
    if (w->image->n) add_tasks(w, &e);
    if (w->image->n) add_configs(w, &e);
    buf_addc(&w->plain, TT_STOP); /* ends the DeduplicatedSnapshot */
    buf_addc(&w->plain, TT_STOP); /* ends the LogEntry */
    add_plain(w, &e, true);
    if (!w->err) w->err = deflated_entry_end(&e);
    if (w->err) out->len = before;
    return w->err;
}

struct snapshot_writer *snapshot_writer_new(void)
{
    struct snapshot_writer *w = xcalloc(1, sizeof(*w));
    deflater_init(&w->deflater);
    return w;
}

void snapshot_writer_free(struct snapshot_writer *w)
{
    if (!w) return;
    for (struct config_number *n = w->numbers, *next; n; n = next) {
        next = n->hh.next;
        HASH_DEL(w->numbers, n);
        free(n);
    }
    for (uint32_t i = 0; i < w->n_tasks; i++) part_release(&w->tasks[i].part);
    free(w->tasks);
    part_release(&w->hosts);
    part_release(&w->rest);
    buf_release(&w->plain);
    arena_release(&w->scratch);
    deflater_release(&w->deflater);
    free(w);
}
