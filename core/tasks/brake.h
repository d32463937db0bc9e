/* A brake on mass failure. A master without its memory, a cut network or a restored backup can make it seem that most
 * tasks are gone, or that most of those that run are unknown. Whoever believes it restarts or kills the whole cluster.
 *
 * Therefore only mass_failure_max_tasks tasks are given up or killed within a minute, on mass_failure_max_agents
 * percent of the agents, unless somebody has asked for it. After that the brake holds: such news changes nothing and is
 * not acknowledged. Only the names of the tasks are kept. Mesos is asked about them again and again, and its latest
 * answer counts, so that a task that has returned stays. mass_failure_tasks_per_min tasks are let through.
 *
 * The brake is released when no task waits any more. An operator can confirm the failure; then everything passes for
 * ten minutes. A new leader begins from the start: it hears the same news, since Mesos repeats what is not acknowledged
 * and answers the reconciliation. */
#ifndef AURORA_CORE_TASKS_BRAKE_H
#define AURORA_CORE_TASKS_BRAKE_H

#include "core/base/cursor.h"
#include "core/sched/sched.h"

/* Whether a task may be given up or killed now, although nobody has asked for it. If not, try again when Mesos repeats
 * the news, or some time later. */
bool brake_allows(struct sched *s, struct str task_id, struct str agent_id);
/* The task is alive, has ended, or somebody has asked for its end: it need not wait. */
void brake_forget(struct sched *s, struct str task_id);

/* How many tasks wait; 0: the brake does not hold. */
uint32_t brake_waiting(const struct sched *s);
/* Whether the task waits: it may not be there any more. */
bool brake_doubts(const struct sched *s, struct str task_id);

/* A walk through the ids of the waiting tasks. An id is valid until the next event; an unset one is the end. */
void brake_walk(const struct sched *s, struct cursor *c);
struct str brake_next_task(struct cursor *c);

struct brake_state {
    uint32_t waiting;       /* tasks; 0: the brake does not hold */
    int64_t since_ms;       /* wall clock, while it holds */
    int64_t confirmed_ms;   /* for how much longer everything passes; 0: no operator has confirmed */
    uint32_t tasks, agents; /* given up or killed in the present minute */
};
void brake_look(const struct sched *s, struct brake_state *ret);

#endif
