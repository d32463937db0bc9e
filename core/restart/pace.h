/* What pace.c shares with rebalance.c. */
#ifndef AURORA_CORE_RESTART_PACE_H
#define AURORA_CORE_RESTART_PACE_H

#include "core/restart/restart.h"

/* A job with a running restart. */
struct pacer {
    struct map_link by_text; /* first member */
    struct sched_timer timer;
    int64_t locked_ms; /* when it last waited for the lock, on the monotonic clock; 0: never */
    bool has_looked;
    struct api_job_key *key;
    struct arena arena;

    /* Of a rebalance. */
    struct balance *balance; /* NULL unless it has chosen the next move, or is doing so */
    struct api_instance_move move;
};

void pacer_look_within(struct sched *s, struct pacer *p, int64_t ms);
/* A replacement_hooks.on_news. */
void pacer_on_news(struct sched *s, struct replacement *replacement);
/* For how much longer the engine may hold back the next instance. Time without Mesos does not count. */
int64_t restart_time_left_ms(const struct sched *s, const struct job *j, const struct api_job_restart *r);
/* The task that the running restart stops next; NULL: there is none, or it has not been chosen. */
const struct task *restart_next_task(const struct sched *s, const struct job *j, const struct api_job_restart *r);

/* For a rebalance that watches no instance: goes on with the next move. Returns whether `r` has changed. */
bool rebalance_next(struct sched *s, struct pacer *p, const struct job *j, struct api_job_restart *r);

#endif
