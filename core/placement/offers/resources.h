/* Resource arithmetic in integer thousandths: what a task asks for, what remains of an offer, and which entries of the
 * offer a task takes. */
#ifndef AURORA_CORE_PLACEMENT_OFFERS_RESOURCES_H
#define AURORA_CORE_PLACEMENT_OFFERS_RESOURCES_H

#include "core/base/arena.h"
#include "core/sched/offer.h"
#include "core/base/rng.h"
#include "core/sched/sched.h"

/* One unit of any resource; a port counts as one. */
#define MILLI 1000

struct request {
    milli task[RES_KINDS];
    milli executor[RES_KINDS]; /* overhead; an offer must have room for it, too */
    milli total[RES_KINDS];
    struct str tier;
    bool revocable, preemptible;
};

/* config must be valid. An unset or unknown tier counts as the default tier, an unknown executor as none. */
void request_init(struct request *r, const struct api_task_config *config, const struct sched_config *sc);

static inline struct request request_of(const struct api_task_config *config, const struct sched_config *sc)
{
    struct request r;
    request_init(&r, config, sc);
    return r;
}

/* Whether tasks of revocable tiers get this resource as a revocable one. */
bool resource_is_revocable(enum resource_kind kind, const struct sched_config *sc);

/* What remains of an offer while tasks are placed on it. Its memory is in the arena that bag_init() gets. */
struct bag_entry {
    struct offer_resource res; /* with the remaining amount and ranges */
    uint32_t cap_ranges;
};
struct bag {
    struct bag_entry *v;
    uint32_t n;
    struct arena *arena;
};
void bag_init(struct bag *b, const struct offer *o, struct arena *a);
/* What a task may take, depending on whether its tier is revocable. */
milli bag_available(const struct bag *b, enum resource_kind kind, bool revocable_task, const struct sched_config *sc);
bool bag_covers(const struct bag *b, const struct request *r, const struct sched_config *sc);
/* Adds bag_available() of each kind to `sum`. */
void bag_list_available(const struct bag *b, bool revocable_task, const struct sched_config *sc, milli sum[RES_KINDS]);
/* Adds bag_available() of each kind to sum[revocable_task], or subtracts it (sign -1). */
void bag_add_available(const struct bag *b, const struct sched_config *sc, int sign, milli sum[2][RES_KINDS]);
/* The sum of all entries, revocable or not. */
milli bag_total(const struct bag *b, enum resource_kind kind);

/* Agents offer lower ports for jobs that fix them, so those are picked only if the others do not suffice. */
enum { LOWEST_PREFERRED_PORT = 10000 };
/* Picks n different ports at random. The caller has checked with bag_available() that there are as many. bag_take()
 * removes them. */
void bag_pick_ports(const struct bag *b, bool revocable_task, const struct sched_config *sc, uint32_t n,
                    uint32_t *ret_ports, struct rng *rng);

/* Removes the requested resources and the given ports from the bag, which must have them all. Lists in `a` how much was
 * taken from which entry. */
struct carves {
    struct carve *v;
    uint32_t n;
};
void bag_take(struct bag *b, const struct request *r, const uint32_t *ports, uint32_t n_ports,
              const struct sched_config *sc, struct arena *a, struct carves *ret_task, struct carves *ret_executor);

#endif
