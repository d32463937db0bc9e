/* What it costs to preempt a set of tasks. Costs are compared field by field, in this order. */
#ifndef AURORA_CORE_PLACEMENT_PREEMPTION_COST_H
#define AURORA_CORE_PLACEMENT_PREEMPTION_COST_H

#include <stdint.h>

enum {
    COST_PRODUCTION, /* victims whose tier is not preemptible */
    COST_BUDGET,     /* victims beyond what their jobs may have unavailable */
    COST_PINNED,     /* victims that cannot move to another agent */
    COST_AGENT,      /* 1: the agent is suspect or going into maintenance, so the new task may not last */
    COST_RANK,       /* of the most important victim, by tier and priority; 0: there is none */
    COST_TASKS,
    COST_CPUS,
    COST_RAM,
    COST_FIELDS
};

struct preemption_cost {
    int64_t v[COST_FIELDS];
};

static inline int cost_cmp(const struct preemption_cost *a, const struct preemption_cost *b)
{
    for (int i = 0; i < COST_FIELDS; i++)
        if (a->v[i] != b->v[i]) return a->v[i] < b->v[i] ? -1 : 1;
    return 0;
}

/* Adds n victims with the same cost. */
static inline void cost_add(struct preemption_cost *sum, const struct preemption_cost *one, int64_t n)
{
    for (int i = 0; i < COST_FIELDS; i++)
        if (i != COST_RANK) sum->v[i] += n * one->v[i];
    if (one->v[COST_RANK] > sum->v[COST_RANK]) sum->v[COST_RANK] = one->v[COST_RANK];
}

#endif
