/* The queue of changes that the step in progress has made, and who hears of them. */
#include "core/base/buf.h"
#include "core/sched/sched_impl.h"

/* Either a task or a host has changed. */
struct change {
    struct task_changed task; /* .task is NULL for a host */
    struct host_changed host; /* .host is in the step's scratch memory */
};

static struct change *add(struct sched *s)
{
    ARRAY_GROW(s->changes.v, s->changes.n + 1, s->changes.cap);
    s->changes.v[s->changes.n] = (struct change){ 0 };
    return &s->changes.v[s->changes.n++];
}

void task_changed(struct sched *s, const struct task *t, int from, bool deleted)
{
    add(s)->task = (struct task_changed){ task_ref(t), from, deleted, false };
}

void task_rewritten(struct sched *s, const struct task *t)
{
    add(s)->task = (struct task_changed){ .task = task_ref(t), .from = (int)t->status, .is_rewrite = true };
}

void instances_created(struct sched *s, const struct config *config, uint32_t n, int32_t version)
{
    for (const struct sched_feature *const *m = s->features; *m; m++)
        if ((*m)->on_instances_created) (*m)->on_instances_created(s, config, n, version);
}

void job_changed(struct sched *s, const struct api_job_key *key)
{
    for (const struct sched_feature *const *m = s->features; *m; m++)
        if ((*m)->on_job_changed) (*m)->on_job_changed(s, key);
}

void host_save(struct sched *s, struct api_host_attributes *h)
{
    const struct api_host_attributes *known = store_host(s->store, h->host);
    thrift_normalize(&api_host_attributes_desc, h, &s->step.scratch);
    if (known && thrift_compare(&api_host_attributes_desc, known, h) == 0) return;
    struct host_changed c = { .host = arena_str(&s->step.scratch, h->host),
                              .is_new = !known,
                              .mode_changed = known && known->mode != h->mode };
    struct api_save_host_attributes op = { .host_attributes = h };
    step_record(&s->step, &(struct api_op){ .save_host_attributes = &op });
    add(s)->host = c;
}

static void announce_task(struct sched *s, const struct task_changed *c)
{
    for (const struct sched_feature *const *m = s->changes.listeners; *m; m++)
        if (!c->is_rewrite || (*m)->hears_rewrites) (*m)->on_task_changed(s, c);
    task_unref(c->task);
}

static void announce_host(struct sched *s, const struct host_changed *c)
{
    for (const struct sched_feature *const *m = s->features; *m; m++)
        if ((*m)->on_host_changed) (*m)->on_host_changed(s, c);
}

void changes_announce(struct sched *s)
{
    while (s->changes.at < s->changes.n) {
        struct change c = s->changes.v[s->changes.at++]; /* a copy: the array may move */
        if (c.task.task)
            announce_task(s, &c.task);
        else
            announce_host(s, &c.host);
    }
    s->changes.at = s->changes.n = 0;
}
