/* What an update of a job has to change: its present instances compared with the requested ones. Pure; takes time in
 * proportion to the present instances and the ranges, whatever count is requested. */
#ifndef AURORA_CORE_UPDATE_DIFF_H
#define AURORA_CORE_UPDATE_DIFF_H

#include "core/jobs/ranges.h"
#include "core/record/instances.h"

/* The instances 0 to count - 1 must have this config, and there must be no others. */
struct diff_request {
    struct task_list present; /* the active tasks of the job, in ascending order of instances */
    const struct config *config;
    int32_t count;
    /* For a config with one instance per agent: the present instances whose hosts it admits are requested, and so are
     * the additions (new_agents.c). Other missing ones, and pending ones, are left to core/per_agent. */
    const struct store *store;
    /* Only these instances may change; none: all. In ascending order and disjoint. */
    const struct api_range *scope;
    uint32_t n_scope;
    const int32_t *additions; /* in ascending order */
    uint32_t n_additions;
};

struct diff {
    struct ranges added;        /* requested, but not present */
    struct task_list changed;   /* present with another config, or being killed */
    struct task_list removed;   /* present, but not requested */
    struct task_list unchanged; /* present and right, or out of scope */
    struct ranges replacements; /* the instances that get the config: added and changed */
    struct ranges out_of_reach; /* in the scope, but neither present nor requested */
    uint32_t n_left_pending;    /* in none of these lists: see diff_request.store */
    struct config *equivalent;  /* a present config that differs from the requested one only in form, or NULL */
};

/* Requests these instances in place of 0 to count - 1. `kept` may be NULL. */
void diff_request_keep(struct diff_request *r, const struct instance_set *kept);
void diff_compute(const struct diff_request *r, struct arena *a, struct diff *ret);
/* The same, but tasks that have the config count as changed if is_carried() says so: core/update/carryover.c. */
typedef bool (*diff_carry_fn)(const struct task *t, void *arg);
void diff_compute_carrying(const struct diff_request *r, diff_carry_fn is_carried, void *arg, struct arena *a,
                           struct diff *ret);

#endif
