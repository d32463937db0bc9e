/* The checks of fit/fit.h that Aurora's SchedulingFilterImpl has too, with its rules and texts: the vetoes. */
#ifndef AURORA_CORE_PLACEMENT_FIT_FILTER_H
#define AURORA_CORE_PLACEMENT_FIT_FILTER_H

#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/placement/agents/attributes.h"
#include "core/placement/offers/resources.h"

/* In the order in which they are checked. Only vetoes of the first type that applies are reported. */
enum veto_type {
    VETO_DEDICATED_CONSTRAINT_MISMATCH,
    VETO_MAINTENANCE,
    VETO_CONSTRAINT_MISMATCH,
    VETO_LIMIT_NOT_SATISFIED,
    VETO_INSUFFICIENT_RESOURCES,
    VETO_TYPES
};

struct veto {
    enum veto_type type;
    struct str what; /* name of the constraint or resource, "draining" or "drained"; borrowed from the task's config */
    int32_t score;   /* how far the host is from fitting */
};

struct vetoes {
    struct veto v[RES_KINDS];
    uint32_t n; /* 0: it fits */
};

/* How far a host is from fitting. A task shows the reason with the lowest score. */
enum { SCORE_STORAGE_CHECK = 0, SCORE_CONSTRAINT = 10000, SCORE_MAINTENANCE = 100000, SCORE_DEDICATED = 1000000 };
/* 0 if nothing is missing. */
int64_t resource_score(enum resource_kind kind, milli missing);

/* Limit constraints count the tasks of a job per value of an attribute of their hosts. */
struct aggregate {
    struct map counts;
};
/* So many more tasks of the job are on the host, or fewer if n is below 0. */
void aggregate_add(struct aggregate *a, const struct api_host_attributes *host, int32_t n);
int32_t aggregate_get(const struct aggregate *a, struct str attribute, struct str value);
void aggregate_release(struct aggregate *a);

struct filter_agent {
    const struct api_host_attributes *host; /* NULL: not stored */
    int64_t unavailable_from_ms;            /* -1: never */
};

/* Whether the agent admits the task, apart from resources. Sets *ret_vetoes in any case. `aggregate` may be NULL. */
bool filter_agent(const struct filter_agent *agent, const struct api_task_config *config,
                  const struct aggregate *aggregate, const struct sched_config *sc, int64_t now_ms,
                  struct vetoes *ret_vetoes);
/* Adds a veto for each resource that is missing. */
void filter_resources(const milli available[RES_KINDS], const struct request *request, struct vetoes *out);
/* How many of `most` further tasks the limit constraints allow on the host. */
int32_t filter_limits_allow(const struct api_host_attributes *host, const struct api_task_config *config,
                            const struct aggregate *aggregate, int32_t most);

void vetoes_add_shortage(struct vetoes *v, enum resource_kind kind, milli missing);
/* Adds that a fixed port is missing. It takes the place of a veto on the number of
 * ports, and adds nothing to vetoes of an earlier type. `label` is that of struct fixed_port. */
void vetoes_add_port(struct vetoes *v, struct str label);
bool veto_is_port(const struct veto *v);

/* Whether the host's attributes admit a task that has no limit constraints. */
bool filter_host(const struct api_host_attributes *host, const struct api_task_config *config);
/* Whether the host fails that test only because it is dedicated. */
bool filter_only_dedicated(const struct api_host_attributes *host, const struct api_task_config *config);

int64_t vetoes_score(const struct vetoes *v);
/* The resource that is missing; the first kind for a veto of another type. */
enum resource_kind veto_resource(const struct veto *v);
/* Appends the text that users see, such as "Insufficient: CPU". */
void veto_text(const struct veto *v, struct buf *out);
const char *veto_type_name(enum veto_type t); /* as in the names of statistics */

bool config_same_constraints(const struct api_task_config *x, const struct api_task_config *y);
bool config_has_limit_constraint(const struct api_task_config *config);
/* What one filter_agent() counts in the budget of a step: 1, or more for a config with very many constraints. */
uint32_t filter_cost(const struct api_task_config *config);

#endif
