/* Virtual time and one seed. What happens next, and when, follows from these two alone. */
#ifndef AURORA_SIM_WORLD_H
#define AURORA_SIM_WORLD_H

#include "core/base/rng.h"

#include <stdbool.h>
#include <stddef.h>

/* The first member of a malloc'ed block, which is freed after run().
 * run() may postpone the event by raising at_us. */
struct sim_event {
    uint64_t at_us, order; /* order: events of the same time run in the order in which they were made */
    void (*run)(struct sim_event *e);
};

struct world {
    uint64_t now_us;
    struct rng rng;
    struct sim_event **heap;
    size_t n, cap;
    uint64_t made, ran;
};

void world_init(struct world *w, uint64_t seed);
static inline uint64_t world_ms(const struct world *w)
{
    return w->now_us / 1000;
}
/* Returns a zeroed block of `size` bytes that begins with an event, which runs after `delay_us`. */
void *world_after(struct world *w, uint64_t delay_us, size_t size, void (*run)(struct sim_event *e));
/* Runs the next event. Returns false if there is none before `until_us`, and sets the time to that. */
bool world_step(struct world *w, uint64_t until_us);
/* True in per_mille of 1000 cases. */
static inline bool world_chance(struct world *w, unsigned per_mille)
{
    return per_mille && rng_below(&w->rng, 1000) < per_mille;
}
/* Uniform in [lo, hi]. */
static inline uint64_t world_between(struct world *w, uint64_t lo, uint64_t hi)
{
    return lo + rng_below(&w->rng, hi - lo + 1);
}

#endif
