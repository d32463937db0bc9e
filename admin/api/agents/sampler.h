/* Asks each agent what its tasks use, and adds the sums to the present rows (core/usage/rows.h). */
#ifndef AURORA_ADMIN_API_AGENTS_SAMPLER_H
#define AURORA_ADMIN_API_AGENTS_SAMPLER_H

#include "admin/api/agents/agents.h"

struct executors;

struct sampler_config {
    uv_loop_t *loop;
    struct sched *sched;
    const struct executors *executors;
    const struct agents *agents; /* only for its calls */
};

struct sampler *sampler_new(const struct sampler_config *c);
/* Before the agents are closed: the round in progress is dropped. The second call follows that. */
void sampler_stop(struct sampler *s);
void sampler_free(struct sampler *s);
/* Begins a round over these agents if one is due. The list may be NULL. Returns the time until the next call. */
int64_t sampler_tick(struct sampler *s, struct agent_list *list, int64_t wall_ms);

#endif
