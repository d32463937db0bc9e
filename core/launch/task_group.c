#include "core/launch/task_group.h"

#include "core/launch/plan.h"

#include <math.h>

/* No agent has this much, and sums of it cannot overflow. */
static int64_t bounded(double amount)
{
    return amount > 0 ? llround(fmin(amount, 1e15)) : 0;
}

struct group_share group_sidecar_share(const struct api_sidecar *sidecar)
{
    return (struct group_share){ .milli_cpus = bounded(sidecar->cpus * 1000),
                                 .ram_mb = bounded((double)sidecar->ram_mb) };
}

struct group_share group_overhead(const struct api_task_config *task, const struct api_command_task *command)
{
    if (launch_kind_of(task, command) != LAUNCH_GROUP) return (struct group_share){ 0 };
    struct group_share sum = GROUP_EXECUTOR_SHARE;
    for (uint32_t i = 0; i < command->n_sidecars; i++) {
        struct group_share share = group_sidecar_share(&command->sidecars[i]);
        sum.milli_cpus = bounded((double)(sum.milli_cpus + share.milli_cpus));
        sum.ram_mb = bounded((double)(sum.ram_mb + share.ram_mb));
    }
    return sum;
}

struct group_share group_main_share(const struct api_task_config *task, const struct api_command_task *command)
{
    struct group_share others = group_overhead(task, command);
    struct group_share rest = { -others.milli_cpus, -others.ram_mb, -others.disk_mb };
    for (uint32_t i = 0; i < task->n_resources; i++) {
        const struct api_resource *r = &task->resources[i];
        rest.milli_cpus += bounded(r->num_cpus * 1000);
        rest.ram_mb += bounded((double)r->ram_mb);
        rest.disk_mb += bounded((double)r->disk_mb);
    }
    return rest;
}

void group_add_overhead(struct api_task_config *task, const struct api_command_task *command, int sign, struct arena *a)
{
    if (launch_kind_of(task, command) != LAUNCH_GROUP) return;
    struct group_share others = group_overhead(task, command);
    struct api_resource *resources = ARENA_ARRAY(a, struct api_resource, task->n_resources);
    for (uint32_t i = 0; i < task->n_resources; i++) {
        struct api_resource *r = &resources[i];
        *r = task->resources[i];
        if (r->has_num_cpus) r->num_cpus = (double)(bounded(r->num_cpus * 1000) + sign * others.milli_cpus) / 1000;
        if (r->has_ram_mb) r->ram_mb = bounded((double)r->ram_mb) + sign * others.ram_mb;
        if (r->has_disk_mb) r->disk_mb = bounded((double)r->disk_mb) + sign * others.disk_mb;
    }
    task->resources = resources;
}
