/* Turns what the agents' machines report in the survey (core/launch/output_status.h) into problems. */
#ifndef AURORA_ADMIN_SERVER_MACHINE_PROBLEMS_H
#define AURORA_ADMIN_SERVER_MACHINE_PROBLEMS_H

#include "admin/api/agents/survey.h"
#include "core/base/map.h"
#include "core/sched/sched.h"

struct machine_problems {
    struct map hosts; /* that have a problem; the one that the survey has listed least recently comes first */
    uint32_t next_agent;
    uint64_t round;
    /* Set by the owner. It is called for an agent that has no space left, each time that agent is examined. */
    void (*on_full_disk)(struct str host, void *arg);
    void *arg;
};

/* A leader calls it every second. It examines the next batch of agents. */
void machine_problems_update(struct machine_problems *m, struct sched *s, const struct survey_results *survey,
                             int64_t now_ms);
void machine_problems_release(struct machine_problems *m);

#endif
