/* The master as a whole: its life, its clock, and its replacement by a new one. */
#include "mesos/local/master/state.h"

#include "core/base/logline.h"
#include "core/base/uuid.h"

#include <assert.h>
#include <stdlib.h>

static void new_id(struct master *m)
{
    static_assert(sizeof(m->id) >= UUID_SIZE, "a master's id is a UUID");
    uuid_random(m->id, &m->rng);
    m->next_framework = m->next_offer = 0;
}

void master_failover(struct master *m, int64_t after_ms, int64_t spread_ms, int64_t now_ms)
{
    struct framework *f, *next;
    uint32_t i = 0;
    m->now_ms = now_ms;
    while (m->authentications) authentication_forget(m, &m->authentications->pid);
    DL_FOREACH_SAFE(m->frameworks, f, next)
    {
        framework_forget(m, f);
    }
    completed_clear(m);
    new_id(m);
    m->n_recovered = 0;
    for (struct agent *a = m->agents; a; a = a->hh.next, i++)
        agent_recover(m, a, after_ms < 0 ? -1 : now_ms + after_ms + spread_ms * i / m->n_agents);
    logline(LOG_INFO, "master-failover", "id=%s agents=%u", m->id, m->n_agents);
}

struct master *master_new(const struct master_config *c, int64_t now_ms)
{
    struct master *m = xcalloc(1, sizeof(*m));
    assert(c->allocation_interval_ms > 0);
    m->config = *c;
    m->hostname = xstrdup(c->hostname);
    m->now_ms = now_ms;
    m->rng.state = c->seed;
    m->table = res_table_new();
    new_id(m);
    offers_start(m);
    return m;
}

void master_free(struct master *m)
{
    struct framework *f, *next;
    struct agent *a, *after;
    if (!m) return;
    /* Nobody is informed, since the connections are gone. */
    while (m->authentications) authentication_forget(m, &m->authentications->pid);
    DL_FOREACH_SAFE(m->frameworks, f, next)
    {
        framework_forget(m, f);
    }
    HASH_ITER(hh, m->agents, a, after)
    {
        agent_free(m, a);
    }
    while (m->frameworks) framework_free(m, m->frameworks);
    completed_clear(m);
    res_table_free(m->table);
    timers_release(&m->timers);
    free(m->hostname);
    free(m);
}

const char *master_id(const struct master *m)
{
    return m->id;
}

void master_set_self(struct master *m, const struct upid *self)
{
    m->config.self = *self;
}

int64_t master_next(const struct master *m)
{
    return timers_next(&m->timers);
}

void master_run(struct master *m, int64_t now_ms)
{
    m->now_ms = now_ms;
    /* With very many tasks, the loop must serve its sockets in between. */
    alarms_run(&m->timers, now_ms, 2000);
}

void master_totals(const struct master *m, struct master_totals *ret)
{
    const struct framework *f;
    *ret = m->totals;
    ret->agents = m->n_agents;
    ret->agents_registered = ret->frameworks = 0;
    for (const struct agent *a = m->agents; a; a = a->hh.next) ret->agents_registered += a->state == AGENT_REGISTERED;
    DL_FOREACH(m->frameworks, f)
    {
        ret->frameworks += f->state != FRAMEWORK_ABSENT;
    }
}
