#include "core/sched/step.h"

#include "core/store/image.h"
#include "core/base/limits.h"
#include "core/store/config_references.h"
#include "core/store/task.h"

#include <assert.h>

void step_begin(struct step *st, struct store *store, struct sched_update *u)
{
    assert(!st->update && !st->saved);
    *u = (struct sched_update){ 0 };
    st->update = u;
    st->store = store;
    st->placed = st->n_changes = st->sla_looks = 0;
    st->bytes = 0;
}

const struct task *step_pin(struct step *st, const struct task *t)
{
    struct sched_update *u = st->update;
    ARRAY_GROW(u->pins, u->n_pins + 1, u->cap_pins);
    u->pins[u->n_pins++] = task_ref(t);
    return t;
}

struct image *step_image(struct step *st, unsigned parts)
{
    struct sched_update *u = st->update;
    if (!u->image) u->image = image_open(st->store, 0);
    image_add_parts(u->image, parts);
    return u->image;
}

static struct api_op *add_op(struct sched_update *u)
{
    ARRAY_GROW(u->ops, u->n_ops + 1, u->cap_ops);
    u->ops[u->n_ops] = (struct api_op){ 0 };
    return &u->ops[u->n_ops++];
}

/* SaveTasks holds a set: a task must not occur twice in it, so only its last version is written. */
static void flush_saves(struct step *st)
{
    uint32_t n = HASH_COUNT(st->saved);
    if (!n) return;
    struct arena *a = &st->update->arena;
    struct api_save_tasks *op = ARENA_NEW(a, struct api_save_tasks);
    *op = (struct api_save_tasks){ .has_tasks = true, .tasks = ARENA_ARRAY(a, struct api_scheduled_task, n) };
    for (struct saved_task *t = st->saved; t; t = t->hh.next) {
        struct api_scheduled_task *api = &op->tasks[op->n_tasks++];
        task_to_stored(t->task, api, a);
        api->assigned_task->config_of = t->config_of;
    }
    assert(op->n_tasks == n);
    HASH_CLEAR(hh, st->saved);
    add_op(st->update)->save_tasks = op;
}

static void flush_removals(struct step *st)
{
    if (!st->n_removed) return;
    struct arena *a = &st->update->arena;
    struct api_remove_tasks *op = ARENA_NEW(a, struct api_remove_tasks);
    *op = (struct api_remove_tasks){ .has_task_ids = true, .n_task_ids = st->n_removed };
    op->task_ids = ARENA_EXTEND(a, st->removed, st->n_removed, 0);
    st->n_removed = 0;
    add_op(st->update)->remove_tasks = op;
}

static void apply(struct step *st, const struct api_op *op)
{
    int err = store_apply(st->store, op);
    assert(err == 0);
}

/* ---------------- size ---------------- */

bool step_full(const struct step *st)
{
    return st->bytes >= LIMIT_STEP_BYTES;
}

bool step_has_capacity(const struct step *st)
{
    return !step_full(st) && st->n_changes < LIMIT_STEP_CHANGED_TASKS && st->sla_looks < LIMIT_STEP_SLA_LOOKS;
}

/* A reference makes only the executor's data free, because a change of a task may read its constraints, resources and
 * metadata. */
size_t step_task_bytes(const struct step *st, const struct config *config)
{
    size_t bytes = TASK_BYTES_WITHOUT_CONFIG + config->n_bytes;
    return st->refers_to_configs ? bytes - executor_data_bytes(config->api->executor_config) : bytes;
}

static size_t change_bytes(const struct task *t, bool has_reference)
{
    if (!has_reference) return task_bytes(t);

    /* A launch sends the config to Mesos in any case. */
    if (t->status == API_SCHEDULE_STATUS_ASSIGNED)
        return task_bytes(t) - t->config->n_bytes + config_launch_bytes(t->config);
    return task_bytes(t) - executor_data_bytes(t->config->api->executor_config);
}

uint32_t step_room(const struct step *st, size_t task_bytes)
{
    if (step_full(st)) return 0;
    size_t n = (LIMIT_STEP_BYTES - st->bytes) / task_bytes;
    return n || st->bytes ? (uint32_t)n : 1;
}

/* ---------------- changes ---------------- */

/* For a task that is about to be saved. Unset if no task with its config is found. */
static struct str choose_reference(struct step *st, const struct api_assigned_task *api)
{
    const struct task *old = store_task(st->store, api->task_id);
    if (old && old->config->api == api->task) return CONFIG_OF_SAME_TASK;

    /* A task that gets another config must not replace its version in the open op: others may refer to that one. */
    struct saved_task *known;
    HASH_FIND(hh, st->saved, api->task_id.p, api->task_id.n, known);
    if (known) flush_saves(st);

    const struct task *source = store_task_with_config(st->store, api->task);
    return source ? step_pin(st, source)->id : (struct str){ 0 };
}

const struct task *step_save_task(struct step *st, const struct api_scheduled_task *api)
{
    flush_removals(st);
    struct str config_of = { 0 };
    if (st->refers_to_configs) config_of = choose_reference(st, api->assigned_task);

    struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = (struct api_scheduled_task *)api };
    apply(st, &(struct api_op){ .save_tasks = &save });
    const struct task *t = step_pin(st, store_task(st->store, api->assigned_task->task_id));
    st->n_changes++;
    st->bytes += change_bytes(t, config_of.p != NULL);
    struct saved_task *known;
    HASH_FIND(hh, st->saved, t->id.p, t->id.n, known);
    if (known) {
        known->task = t;
        return t;
    }
    known = ARENA_NEW(&st->scratch, struct saved_task);
    known->task = t;
    known->config_of = config_of;
    /* The key is the id in the first version, which is pinned. */
    HASH_ADD_KEYPTR(hh, st->saved, t->id.p, t->id.n, known);
    return t;
}

void step_remove_tasks(struct step *st, const struct str *ids, uint32_t n)
{
    if (!n) return;
    flush_saves(st);
    st->n_changes += n;
    struct api_remove_tasks op = { .has_task_ids = true, .n_task_ids = n, .task_ids = (struct str *)ids };
    for (uint32_t i = 0; i < n; i++) {
        ARRAY_GROW(st->removed, st->n_removed + 1, st->cap_removed);
        st->removed[st->n_removed++] = arena_str(&st->update->arena, ids[i]);
    }
    apply(st, &(struct api_op){ .remove_tasks = &op });
}

void step_save_record(struct step *st, const struct api_feature_record *r)
{
    struct api_feature_record record = *r;
    record.has_kind = true;
    struct api_remove_tasks carrier = { .has_task_ids = true, .feature_record = &record };
    step_record(st, &(struct api_op){ .remove_tasks = &carrier });
}

void step_remove_record(struct step *st, enum api_record_kind kind, struct str key)
{
    step_save_record(st,
                     &(struct api_feature_record){ .kind = kind, .key = key, .has_removed = true, .removed = true });
}

void step_record(struct step *st, const struct api_op *op)
{
    flush_saves(st);
    flush_removals(st);
    struct api_op *added = add_op(st->update);
    *added = *(struct api_op *)thrift_clone(&api_op_desc, op, &st->update->arena);
    thrift_normalize(&api_op_desc, added, &st->update->arena);
    apply(st, added);
}

void step_prepare(struct step *st, const struct api_op *op, bool last)
{
    assert(!st->update->prepare);
    st->update->prepare = ARENA_COPY(&st->update->arena, op);
    st->update->prepares_last = last;
}

void step_commit(struct step *st)
{
    assert(!st->update->commits);
    assert(!st->saved && !st->n_removed && !st->update->n_ops); /* those would come after it in the log */
    st->update->commits = true;
}

struct effect *step_effect(struct step *st, enum effect_type type)
{
    struct sched_update *u = st->update;
    ARRAY_GROW(u->effects, u->n_effects + 1, u->cap_effects);
    struct effect *e = &u->effects[u->n_effects++];
    *e = (struct effect){ .type = type };
    return e;
}

/* A stable sort: effects of one type keep their order. */
static void sort_effects(struct sched_update *u)
{
    if (u->n_effects < 2) return;
    struct effect *sorted = xmalloc(u->cap_effects * sizeof *sorted);
    uint32_t n = 0;
    for (int type = 0; type < EFFECT_TYPES; type++)
        for (uint32_t i = 0; i < u->n_effects; i++)
            if ((int)u->effects[i].type == type) sorted[n++] = u->effects[i];
    assert(n == u->n_effects);
    free(u->effects);
    u->effects = sorted;
}

void step_end(struct step *st)
{
    flush_saves(st);
    flush_removals(st);
    sort_effects(st->update);
    arena_release(&st->scratch);
    free(st->removed);
    st->removed = NULL;
    st->cap_removed = 0;
    st->update = NULL;
}

size_t sched_update_bytes(const struct sched_update *u)
{
    return u->arena.used + u->cap_pins * sizeof(const struct task *) + image_bytes(u->image) + u->answer.work.bytes;
}

void sched_update_release(struct sched_update *u)
{
    for (uint32_t i = 0; i < u->n_pins; i++) {
        task_fetch_ahead(u->pins, i, u->n_pins);
        task_unref(u->pins[i]);
    }
    if (u->answer.work.workload) stat_add(u->answer.work.workload, *u->answer.work.n_items);
    image_unref(u->image);
    free(u->pins);
    free(u->ops);
    free(u->effects);
    arena_release(&u->arena);
    *u = (struct sched_update){ 0 };
}
