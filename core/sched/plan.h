/* The plan of a call: what it would do now, in sentences that the client and the pages show as they are.
 *
 *     dry run ─► steps and their digest ─► the user agrees ─► the call, with ?consent=DIGEST ─► the same steps again
 *
 * The handler that decides adds the steps, before its first change. The digest covers what stops, ends or is harmed, so
 * the texts of those steps must not depend on the time. A call without a consent is not compared with any plan. */
#ifndef AURORA_CORE_SCHED_PLAN_H
#define AURORA_CORE_SCHED_PLAN_H

#include "core/sched/command.h"

enum { PLAN_STEPS = 1000 }; /* that are shown; harms have as many again */

struct call_plan {
    struct arena *arena;
    bool is_shown;      /* in the response, in place of any change */
    struct str consent; /* of the call; unset: it has none */
    struct api_plan_step *steps;
    uint32_t n_steps, capacity, n_omitted;
    uint64_t digest;
};

/* An empty plan for the command. `a` must last until plan_settle(). */
struct call_plan plan_begin(const struct command *c, struct arena *a);

/* Whether anybody will look at the steps. If not, plan_add() does nothing. */
static inline bool plan_is_needed(const struct call_plan *p)
{
    return p->is_shown || p->consent.p;
}

void plan_add(struct call_plan *p, enum api_plan_step_kind kind, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds a step that is also a message of the response, for callers who have asked for no plan. */
void plan_note(struct command *c, struct call_plan *p, enum api_plan_step_kind kind, struct str text);
/* "instance 3" or "4 instances (0-2, 7)", for ascending ids. */
const char *plan_instances(struct call_plan *p, const int32_t *ids, uint32_t n);
/* Adds "This VERB INSTANCES." for the tasks, which are sorted by instance, unless there are none. */
void plan_add_tasks(struct call_plan *p, enum api_plan_step_kind kind, const char *verb, struct task_list tasks);

/* Follows the last step. A dry run gets the plan into its response. Returns false, with an error in the response, if
 * the call's consent is for another plan. */
bool plan_settle(struct command *c, const struct call_plan *p);

#endif
