#include "admin/server/pipeline.h"

#include "core/base/limits.h"
#include "core/launch/variables.h"
#include "core/store/store.h"

#include <assert.h>
#include <stdlib.h>

struct held {
    struct sched_update update;
    uint64_t after;      /* effects wait for this index to be durable */
    uint32_t n_released; /* effects that have been carried out */
    bool is_command;
    void (*then)(void *arg); /* set by pipeline_after(); there is no update then */
    void *arg;
    unsigned pins;
    struct held *next;
};

struct pipeline {
    struct pipeline_config c;
    struct held *first, **last;
    size_t n_held, n_commands, launch_bytes;
    uint64_t durable;
    int64_t allowance; /* the weight that may still be carried out; negative if the last effect exceeded it */
    bool releasing, stepping;
    struct stat *held_stat, *commands_stat;
};

struct pipeline *pipeline_new(const struct pipeline_config *c)
{
    struct pipeline *p = xcalloc(1, sizeof(*p));
    p->c = *c;
    p->last = &p->first;
    p->held_stat = stats_int(c->stats, "pipeline_held_steps");
    p->commands_stat = stats_int(c->stats, "pipeline_held_commands");
    return p;
}

void pipeline_free(struct pipeline *p)
{
    for (struct held *h = p->first, *next; h; h = next) {
        next = h->next;
        if (h->then) h->then(h->arg);
        held_unpin(h);
    }
    free(p);
}

void held_pin(struct held *h)
{
    assert(h->pins > 0);
    h->pins++;
}

void held_unpin(struct held *h)
{
    assert(h->pins > 0);
    if (--h->pins > 0) return;
    sched_update_release(&h->update);
    free(h);
}

struct arena *held_arena(struct held *h)
{
    return &h->update.arena;
}

const struct sched_update *held_update(const struct held *h)
{
    return &h->update;
}

static void count(struct pipeline *p, const struct held *h, int sign)
{
    p->n_held += (size_t)sign;
    p->n_commands += h->is_command ? (size_t)sign : 0;
    stat_set(p->held_stat, (int64_t)p->n_held);
    stat_set(p->commands_stat, (int64_t)p->n_commands);
}

static size_t launch_bytes(const struct effect *e)
{
    size_t bytes = 0;
    for (uint32_t i = 0; e->type == EFFECT_LAUNCH && i < e->launch.n_tasks; i++)
        bytes += config_launch_bytes(e->launch.tasks[i].task->config);
    return bytes;
}

/* The approximate cost of carrying out an effect. A launch builds a message for each task. */
static uint32_t weight(const struct effect *e)
{
    if (e->type != EFFECT_LAUNCH) return 1;

    enum { BYTES_PER_WORK = LIMIT_STEP_BYTES / LIMIT_RELEASE_WORK };
    uint32_t work = e->launch.n_tasks + (uint32_t)(launch_bytes(e) / BYTES_PER_WORK);
    for (uint32_t i = 0; i < e->launch.n_tasks; i++) work += variables_extra_work(e->launch.tasks[i].secrets);
    return work;
}

/* The end of a step costs 1. */
static uint32_t step_weight(const struct sched_update *u)
{
    uint32_t work = 1;
    for (uint32_t i = 0; i < u->n_effects; i++) work += weight(&u->effects[i]);
    return work;
}

static void carry_out(struct pipeline *p, struct held *h, const struct effect *e)
{
    p->allowance -= weight(e);
    p->launch_bytes -= launch_bytes(e);
    if (e->type == EFFECT_REPLY)
        p->c.reply(e->reply.cookie, e->reply.response, h, p->c.arg);
    else
        p->c.carry_out[e->type](e, p->c.arg);
}

/* Carries out the next effect of the oldest step. */
static void release_one(struct pipeline *p)
{
    struct held *h = p->first;
    const struct sched_update *u = &h->update;
    if (h->n_released + 1 < u->n_effects) {
        carry_out(p, h, &u->effects[h->n_released++]);
        return;
    }

    /* The last effect may be a reply that lets the next call in, so the step must no longer count as held. */
    p->first = h->next;
    if (!p->first) p->last = &p->first;
    count(p, h, -1);
    p->allowance--;
    if (h->then) h->then(h->arg);
    if (u->n_effects) carry_out(p, h, &u->effects[h->n_released]);
    held_unpin(h);
}

bool pipeline_releasable(const struct pipeline *p)
{
    return p->first && p->first->after <= p->durable && (!p->c.may_release || p->c.may_release(p->c.arg));
}

/* Carries out effects until the allowance is used up. */
static void release(struct pipeline *p, uint64_t durable)
{
    assert(durable >= p->durable);
    p->durable = durable;
    if (p->releasing) return; /* called by an effect: the outer call continues */
    p->releasing = true;
    while (pipeline_releasable(p) && p->allowance > 0) release_one(p);
    p->releasing = false;

    /* Neither an allowance nor a debt outlasts the backlog. */
    if (!pipeline_releasable(p)) p->allowance = 0;
}

void pipeline_durable(struct pipeline *p, uint64_t durable)
{
    if (!p->releasing) p->allowance = LIMIT_RELEASE_WORK;
    release(p, durable);
}

static void enqueue(struct pipeline *p, struct held *h)
{
    *p->last = h;
    p->last = &h->next;
    count(p, h, 1);
}

void pipeline_after(struct pipeline *p, void (*then)(void *arg), void *arg)
{
    struct held *h = xcalloc(1, sizeof(*h));
    h->pins = 1;
    h->then = then;
    h->arg = arg;
    h->after = p->c.append(NULL, 0, p->c.arg);
    enqueue(p, h);
    pipeline_durable(p, p->c.durable(p->c.arg));
}

uint64_t pipeline_step(struct pipeline *p, struct sched_event *ev)
{
    assert(!p->stepping);
    p->stepping = true;
    struct held *h = xcalloc(1, sizeof(*h));
    h->pins = 1;
    h->is_command = ev->type == EV_COMMAND;
    p->c.stamp(ev, p->c.arg);
    sched_step(p->c.sched, ev, &h->update);
    if (h->update.commits) p->c.commit(p->c.arg);
    uint64_t after = h->after = p->c.append(h->update.ops, h->update.n_ops, p->c.arg);
    if (h->update.prepare) p->c.prepare(h->update.prepare, h->update.prepares_last, p->c.arg);
    if (ev->type == EV_STATUS) {
        ev->status.v += h->update.statuses_taken;
        ev->status.n -= h->update.statuses_taken;
    }
    for (uint32_t i = 0; p->c.charge && i < h->update.n_effects; i++)
        if (h->update.effects[i].type == EFFECT_REPLY)
            p->c.charge(h->update.effects[i].reply.cookie, sched_update_bytes(&h->update));
    for (uint32_t i = 0; i < h->update.n_effects; i++) p->launch_bytes += launch_bytes(&h->update.effects[i]);
    enqueue(p, h);
    p->stepping = false;

    /* A pass of the loop has many steps. Each carries out only as much as it has added, which keeps a backlog from
     * growing. The rest of a large step leaves in the next passes. */
    uint32_t added = step_weight(&h->update);
    if (!p->releasing) p->allowance += added < LIMIT_RELEASE_WORK ? added : LIMIT_RELEASE_WORK;
    release(p, p->c.durable(p->c.arg));
    p->c.stepped(p->c.arg);
    return after;
}

bool pipeline_has_room(const struct pipeline *p, bool urgent)
{
    return p->n_commands < LIMIT_PENDING_COMMANDS + (urgent ? LIMIT_URGENT_COMMANDS : 0);
}

size_t pipeline_held(const struct pipeline *p)
{
    return p->n_held;
}

size_t pipeline_launch_bytes(const struct pipeline *p)
{
    return p->launch_bytes;
}

size_t pipeline_held_commands(const struct pipeline *p)
{
    return p->n_commands;
}
