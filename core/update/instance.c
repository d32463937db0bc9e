#include "core/update/instance.h"

#include "core/placement/fit/filter.h"
#include "core/placement/placement.h"
#include "core/tasks/availability.h"

enum instance_verdict instance_judge(const struct task *t, const struct config *target, enum replacement_stage stage)
{
    if (!t) return target ? INSTANCE_ADD : INSTANCE_DONE;
    if (t->config != target) return t->status == API_SCHEDULE_STATUS_KILLING ? INSTANCE_WAIT : INSTANCE_KILL;
    if (stage == STAGE_FAILED) return INSTANCE_FAILED;
    if (!task_runs_healthy(t)) return INSTANCE_WAIT;
    return stage == STAGE_PASSED ? INSTANCE_DONE : INSTANCE_WATCH;
}

/* ---------------- agents ---------------- */

struct amounts {
    double cpus, ram_mb, disk_mb, gpus;
    uint32_t ports;
};

static struct amounts amounts_of(const struct api_task_config *c)
{
    struct amounts a = { 0 };
    for (uint32_t i = 0; i < c->n_resources; i++) {
        const struct api_resource *r = &c->resources[i];
        a.cpus += r->num_cpus;
        a.ram_mb += (double)r->ram_mb;
        a.disk_mb += (double)r->disk_mb;
        a.gpus += (double)r->num_gpus;
        a.ports += r->named_port.p != NULL;
    }
    return a;
}

bool instance_fits_in_place(const struct api_task_config *old, const struct api_task_config *new)
{
    struct amounts a = amounts_of(old), b = amounts_of(new);
    return a.cpus >= b.cpus && a.ram_mb >= b.ram_mb && a.disk_mb >= b.disk_mb && a.gpus >= b.gpus &&
           a.ports >= b.ports && config_same_constraints(old, new) && placement_same_preferences(old, new);
}
