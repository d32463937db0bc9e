/* Agents that fail every task at once. Such an agent is always free and would attract one task after the other.
 *
 * An agent is doubted when tasks of black_hole_jobs jobs have failed on it within black_hole_task_age of their
 * assignment, or as many of one job of which nearly all tasks run elsewhere. Its offers are then tried after all
 * others. If several jobs have failed there and the next task fails as quickly, the agent rests for
 * black_hole_initial_rest: it gets no tasks. After that it is doubted again, and each further failure doubles the rest,
 * up to black_hole_max_rest. It is trusted again when nothing has failed on it for ten minutes, or for twice its last
 * rest if that is longer.
 *
 * A job that fails on many agents and hardly runs anywhere does not count. No more than black_hole_max_agents percent
 * of the agents rest at a time. Nothing of this is stored: a new leader trusts all agents. The log only has the
 * changes, for those who follow the events. */
#ifndef AURORA_CORE_PLACEMENT_AGENTS_BLACK_HOLES_H
#define AURORA_CORE_PLACEMENT_AGENTS_BLACK_HOLES_H

#include "core/sched/sched_impl.h"

enum agent_trust {
    AGENT_TRUSTED = API_AGENT_TRUST_TRUSTED,
    AGENT_DOUBTED = API_AGENT_TRUST_DOUBTED, /* its offers are tried last */
    AGENT_RESTS = API_AGENT_TRUST_RESTS      /* its offers are not used */
};

struct doubtful_agent {
    struct str agent_id, host;
    enum agent_trust trust;
    uint32_t n_jobs; /* that have failed there */
    int64_t left_ms; /* until the end of the rest, or until it is trusted again */
};

extern const struct sched_feature black_holes_feature;

enum agent_trust agent_trust(const struct sched *s, struct str agent_id);
bool no_agent_is_trusted(const struct sched *s);
/* What has lately failed there at startup, even if that is too little to doubt the agent. */
enum agent_failures {
    FAILURES_NONE,
    FAILURES_ONE_CRASH, /* one task, and the agent is known to be able to run tasks */
    FAILURES_SUSPECT,
};
enum agent_failures agent_failures(const struct sched *s, struct str agent_id);
/* Whether the task has failed at startup on a host that had not been seen to work: no older task runs there, and its
 * job has not run there lately. */
bool task_failed_on_untried_host(const struct sched *s, const struct task *t);
/* Calls fn for each agent that is doubted or rests. */
void black_holes_each(const struct sched *s, void (*fn)(const struct doubtful_agent *a, void *arg), void *arg);

#endif
