/* What the files of this directory share. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_EDGES_EDGES_IMPL_H
#define AURORA_CORE_PLATFORM_NETWORK_EDGES_EDGES_IMPL_H

#include "core/base/limits.h"
#include "core/platform/network/edges/edges.h"
#include "core/platform/network/routes/passwords.h"

struct edges {
    struct map contacts; /* by name */
    struct sched_timer review;
    uint32_t last_serial;   /* each new contact gets the next */
    int64_t complete_ms;    /* from then on, on the monotonic clock, no edge outside `contacts` has requests open */
    struct map departures;  /* by task id */
    struct map unreachable; /* jobs, by key */
    uint32_t reviews_with_idle_token; /* in a row */
};

/* roster.c. Returns false with an error in the response. */
bool edges_note_call(struct command *c, const struct api_edge_request *request);
void edges_describe(const struct sched *s, struct api_routes_result *result, struct arena *a);

/* departures.c */
void departures_note_change(struct sched *s, const struct task_changed *change);
void departures_note_idle(struct sched *s, uint32_t edge_serial, const struct api_edge_request *request);
/* Whether edges should report when the task is idle. */
bool departure_awaits_edges(const struct sched *s, const struct task *t);

/* unreachable_ports.c */
void unreachable_ports_note(struct sched *s, const struct api_edge_request *request);
void unreachable_ports_expire(struct sched *s);

/* state.c */
void edges_wake_calls(struct sched *s);
/* Returns false with an error in the response. An incomplete table would make edges drop routes. */
bool edges_table_is_ready(struct command *c);

#endif
