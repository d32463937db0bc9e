/* Why a task does not start: compares one config with all agents, some per step, and puts into words what it finds.
 *
 * Only agents with free resources or with tasks count. Others may be gone, or belong to another framework. */
#ifndef AURORA_CORE_PLACEMENT_EXPLAIN_EXPLAIN_H
#define AURORA_CORE_PLACEMENT_EXPLAIN_EXPLAIN_H

#include "core/placement/fit/fit.h"
#include "core/sched/command.h"

enum { MAX_VALUES = 5, MAX_NEAREST = 5 };

/* What keeps the task from some agents. */
struct obstacle {
    enum obstacle_type type;
    struct veto veto;
    uint32_t agents;
    struct str values[MAX_VALUES]; /* of the attribute that a constraint names; or who has what the task needs */
    uint32_t n_values;
    uint32_t not_offering; /* of these agents, those that do not have the fixed port at all */
    struct str withheld;   /* why one of them keeps that port back; unset: none does */
    struct obstacle *next;
};

struct near_miss {
    struct str host, missing;
    int64_t score;
};

struct explanation {
    struct arena arena;
    struct config *config; /* counted */
    struct request request;
    struct str task_id;     /* that waits; unset: the config has not been submitted */
    struct str volume_host; /* the only one that counts; unset: the task has no volume yet */
    uint32_t agents, fitting;
    struct obstacle *obstacles;
    struct near_miss nearest[MAX_NEAREST];
    uint32_t n_nearest;
    /* Of the agents that lack resources only: how many have them in use, and the most that any of them has in all. */
    uint32_t large_enough, too_small;
    uint32_t yielding; /* of the large ones: where the task may preempt others until it fits */
    milli largest[RES_KINDS];
    /* Of the agents that lack only this resource: the one that has most of it free. */
    struct {
        milli free;
        struct str host;
    } best[RES_KINDS];
};

/* Answers the command with an explanation. Takes over the reference to the config. `task_id` may be unset. */
void explain_start(struct command *c, struct config *config, struct str task_id);

/* explain_text.c */
/* " It has a claim on HOST.", in `a`; empty if the task's instance has none. */
struct str explain_claim(struct sched *s, const struct task *t, struct arena *a);
/* What the host lacks, in `a`: "CPU: 4 needed, 2.5 free". */
struct str explain_missing(const struct explanation *e, const struct fit_answer *c, struct arena *a);
struct api_explain_result *explain_result(struct sched *s, const struct explanation *e, struct arena *a);

#endif
