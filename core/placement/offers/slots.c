/* The statistics empty_slots_*: how many tasks of a certain size would fit into the offers that are held. Each offer is
 * counted when it comes and when it goes. */
#include "core/base/order.h"
#include "core/placement/placement_impl.h"

#include "core/base/stats.h"

static const struct {
    const char *name;
    milli cpus, ram_mb, disk_mb;
} sizes[SLOT_SIZES] = {
    { "small", 1 * MILLI, 1024 * MILLI, 4096 * MILLI },
    { "medium", 4 * MILLI, 8192 * MILLI, 16384 * MILLI },
    { "large", 8 * MILLI, 16384 * MILLI, 32768 * MILLI },
    { "xlarge", 16 * MILLI, 32768 * MILLI, 65536 * MILLI },
};

void slots_init(struct sched *s)
{
    for (int d = 0; d < 2; d++)
        for (int r = 0; r < 2; r++)
            for (int i = 0; i < SLOT_SIZES; i++)
                s->placement->slots[d][r][i] = stats_intf(s->stats, "empty_slots_%s%s%s", d ? "dedicated_" : "",
                                                          r ? "revocable_" : "", sizes[i].name);
}

static bool is_dedicated(const struct offer *o)
{
    for (uint32_t i = 0; i < o->n_attributes; i++)
        if (str_eq(o->attributes[i].name, STR("dedicated"))) return true;
    return false;
}

/* Revocable slots are those with revocable cpus. */
static void count_slots(const struct sched *s, const struct bag *b, bool revocable, int64_t ret[SLOT_SIZES])
{
    const struct sched_config *c = &s->config;
    milli cpus = bag_available(b, RES_CPUS, revocable, c), ram_mb = bag_available(b, RES_RAM_MB, revocable, c);
    milli disk_mb = bag_available(b, RES_DISK_MB, revocable, c);
    if (revocable && !c->enable_revocable_cpus) cpus = 0;
    for (int i = 0; i < SLOT_SIZES; i++)
        ret[i] = min_i64(cpus / sizes[i].cpus, min_i64(ram_mb / sizes[i].ram_mb, disk_mb / sizes[i].disk_mb));
}

static void add_to_stats(struct sched *s, const struct held_offer *o, int sign)
{
    bool dedicated = is_dedicated(&o->offer);
    for (int r = 0; r < 2; r++)
        for (int i = 0; i < SLOT_SIZES; i++) stat_add(s->placement->slots[dedicated][r][i], sign * o->slots[r][i]);
}

void slots_add(struct sched *s, struct held_offer *o)
{
    for (int r = 0; r < 2; r++) count_slots(s, &o->bag, r, o->slots[r]);
    add_to_stats(s, o, 1);
}

void slots_remove(struct sched *s, const struct held_offer *o)
{
    add_to_stats(s, o, -1);
}
