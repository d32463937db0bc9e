/* Work whose duration a job can influence. Each chore gets a thread of its own, so it delays no other task's. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_CHORE_H
#define AURORA_MESOS_AGENT_OUTPUT_CHORE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

/* A zeroed one is idle. */
struct chore {
    bool is_running; /* until chore_collect(); meanwhile the chore's data belongs to its thread */
    int64_t cpu_us;  /* of its last run */
    pthread_t thread;
    void (*run)(void *arg);
    void *arg;
};

/* The chore stays idle if the system has no thread for it. */
void chore_start(struct chore *c, void (*run)(void *arg), void *arg);
/* Returns true once, when the chore has completed. Does not wait. */
bool chore_collect(struct chore *c);
/* The pause after its last run with which the chore uses one part in `parts` of a core. */
int64_t chore_pause_ms(const struct chore *c, int64_t parts);

#endif
