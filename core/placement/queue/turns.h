/* The queue of all that needs room: groups of pending tasks, and successors that wait (fit/room_wait.h). */
#ifndef AURORA_CORE_PLACEMENT_QUEUE_TURNS_H
#define AURORA_CORE_PLACEMENT_QUEUE_TURNS_H

#include "core/base/map.h"
#include "core/sched/sched_impl.h"

/* An entry's place in the queue. */
struct turn {
    struct waiting_role *role; /* NULL: it has not joined */
    struct timer ready;        /* among the ready entries of the role */
    int64_t order;             /* the least is first */
    uint64_t arrival;          /* grows with each entry that arrives, or has been served */
    bool is_preemptible;
    bool is_wait;     /* it is part of a struct room_wait, and not of a struct group */
    bool goes_by_age; /* while it is ready, its role does not go by share */
};

/* A role with pending tasks or waits. */
struct waiting_role {
    struct map_link by_name; /* first member */
    struct usage pending;    /* of these tasks */
    uint32_t n_entries, n_ready_waits, served;
    struct timers ready; /* its ready entries, by their order */
    struct timer turn;   /* among the roles that have any */
};

struct turns {
    struct map roles;
    struct timers by_share; /* roles with ready entries */
    struct usage capacity;  /* of the cluster, at capacity_ms */
    int64_t capacity_ms;
    uint32_t n_ready_waits;
};

/* `name` is that of the role. turns_go_last() must follow. */
void turns_join(struct sched *s, struct turn *t, struct str name);
void turns_leave(struct sched *s, struct turn *t);
/* The entry is new, or has placed a task: the others of its priority come first. */
void turns_go_last(struct sched *s, struct turn *t, int32_t priority, bool is_preemptible);
/* The entry is ready to be evaluated, or no longer. */
void turns_begin(struct sched *s, struct turn *t);
void turns_end(struct sched *s, struct turn *t);
/* The one to be evaluated next; NULL: none is ready. */
struct turn *turns_next(struct sched *s);
/* The dominant share of the role with this name, in billionths. */
int64_t turns_share(const struct sched *s, struct str name);
/* The task is no longer on its agent. */
void turns_on_gone(struct sched *s, const struct task *t);
void turns_release(struct sched *s);

#endif
