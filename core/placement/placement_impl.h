/* The state of placement: for core/placement/ only. */
#ifndef AURORA_CORE_PLACEMENT_PLACEMENT_IMPL_H
#define AURORA_CORE_PLACEMENT_PLACEMENT_IMPL_H

#include "core/placement/fit/freed_ports.h"
#include "core/placement/fit/wakeups.h"
#include "core/placement/offers/offers.h"
#include "core/placement/offers/revive.h"
#include "core/placement/placement.h"
#include "core/placement/preemption/victim_index.h"
#include "core/placement/queue/groups.h"

/* Counters of something that Aurora keeps in a cache, whose name they begin with. */
struct cache_stats {
    struct stat *size, *removals, *expired, *removed;
};

enum { HOLDS_PER_EVALUATION = 10 };
/* What each of fit_answer.looks counts in step.sla_looks: measuring a task costs more than examining it. */
enum { ROOM_LOOKS = 4 };

struct holds {
    struct map by_instance, hosts;
    struct buf key;     /* of the last look-up */
    struct hold *found; /* by it, since a step asks about one instance several times; may be NULL */
    struct cache_stats preemptions, affinities;
};

struct placement_counters {
    struct stat *resource_offers, *offers_rescinded, *offer_cancel_failures;
    struct stat *attempts_fired, *attempts_no_match, *attempts_blocked;
    struct stat_timer *penalty;
    struct stat *veto_evaluated, *veto_static, *veto_dynamic, *veto_mixed, *veto_type[VETO_TYPES];
};

/* The waits with ROOM_MISSING. */
struct blocked_successors {
    struct usage sum;
    struct stat *tasks, *cpus, *ram, *disk;
};

struct placement {
    struct offers offers;
    struct pending pending;
    struct holds holds;
    struct turns turns;
    uint64_t seq; /* the last hold.seq or turn.arrival */
    struct wakeups wakeups;
    struct blocked_successors blocked;
    struct map retentions; /* by job: fit/retained.c */
    uint64_t n_retained;   /* holds of all these */
    struct map planned;    /* by job: fit/planned.c */
    struct freed_ports freed_ports;
    struct revive revive;
    struct map job_hosts;
    int32_t jobs_by_attribute; /* job_hosts that are not stale */
    struct victim_index victim_index;
    struct sibling_volumes sibling_volumes;
    struct spread sibling_spread; /* where the last new volume of that job has left off */
    preemption_budget_fn budget;  /* may be NULL, like the next one */
    agent_lacks_fn agent_lacks;
    void *agent_lacks_arg;
    struct placement_counters count;
    struct stat *slots[2][2][SLOT_SIZES]; /* dedicated, revocable */
};

/* placement.c */
void cache_stats_init(struct cache_stats *c, struct stats *stats, const char *name);
void cache_stats_removed(struct cache_stats *c, bool expired);
void placement_count_vetoes(struct sched *s, const struct vetoes *v);

#endif
