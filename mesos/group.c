#include "mesos/group.h"

#include "mesos/container.h"
#include "mesos/process.h"
#include "mesos/proto.h"
#include "mesos/task_names.h"

#include "core/launch/check_headers.h"
#include "core/launch/script.h"
#include "core/launch/task_members.h"
#include "core/launch/task_group.h"

#include <assert.h>
#include <math.h>

/* ---------------- resources ---------------- */

struct resource_list {
    Mesos__Resource **v;
    size_t n;
};

/* An amount may come from several entries of the offer, such as a reserved and an unreserved one. */
static void move_resource(Mesos__TaskInfo *from, const char *name, milli amount, struct resource_list *to,
                          struct arena *a)
{
    size_t kept = 0;
    for (size_t i = 0; i < from->n_resources; i++) {
        Mesos__Resource *r = from->resources[i];
        bool is_volume = r->disk && r->disk->persistence;
        if (amount > 0 && strcmp(r->name, name) == 0 && !is_volume) {
            milli has = llround(r->scalar->value * 1000), taken = has < amount ? has : amount;
            Mesos__Resource *part = to->v[to->n++] = ARENA_NEW(a, Mesos__Resource);
            *part = *r;
            part->scalar = proto_new(&mesos__value__scalar__descriptor, a);
            part->scalar->value = (double)taken / 1000;
            r->scalar->value = (double)(has - taken) / 1000;
            amount -= taken;
            if (has == taken) continue;
        }
        from->resources[kept++] = r;
    }
    from->n_resources = kept;
}

static struct resource_list take_share(Mesos__TaskInfo *from, struct group_share share, struct arena *a)
{
    struct resource_list taken = { ARENA_ARRAY(a, Mesos__Resource *, from->n_resources), 0 };
    move_resource(from, "cpus", share.milli_cpus, &taken, a);
    move_resource(from, "mem", share.ram_mb * 1000, &taken, a);
    move_resource(from, "disk", share.disk_mb * 1000, &taken, a);
    return taken;
}

/* ---------------- the members ---------------- */

static Mesos__TaskInfo *sidecar_new(Mesos__TaskInfo *main_task, const struct process *instance, uint32_t index,
                                    struct arena *a)
{
    const struct api_sidecar *sidecar = &launch_command(instance->plan)->sidecars[index];
    Mesos__TaskInfo *info = proto_new(&mesos__task_info__descriptor, a);
    info->name = proto_str(arena_strf(a, "%s/%.*s", main_task->name, STR_ARG(sidecar->name)), a);
    info->task_id = proto_new(&mesos__task_id__descriptor, a);
    info->task_id->value = proto_str(member_task_id(instance->task->id, sidecar->name, a), a);
    info->slave_id = main_task->slave_id;
    info->labels = main_task->labels;
    info->container = container_with_image(sidecar->image, a);

    struct resource_list resources = take_share(main_task, group_sidecar_share(sidecar), a);
    info->resources = resources.v;
    info->n_resources = resources.n;

    struct process p = *instance;
    p.planned = &instance->plan->processes[index + 1];
    process_describe(info, &p, a);
    return info;
}

/* With cgroups of its own, a member has its own limits, and is the only one to run out of its memory. On cgroups
 * v2, the fork clusterd cannot even start a member without them. */
static void separate_cgroups(Mesos__TaskInfo *member, struct arena *a)
{
    Mesos__LinuxInfo *info = container_of_task(member, a)->linux_info = proto_new(&mesos__linux_info__descriptor, a);
    info->has_share_cgroups = true;
    info->share_cgroups = false;
}

/* ---------------- the executor ---------------- */

static Mesos__ExecutorInfo *executor_new(Mesos__TaskInfo *main_task, const struct process *instance, struct arena *a)
{
    Mesos__ExecutorInfo *m = proto_new(&mesos__executor_info__descriptor, a);
    m->executor_id = proto_new(&mesos__executor_id__descriptor, a);
    m->executor_id->value = main_task->task_id->value;
    m->name = main_task->name;
    struct resource_list resources = take_share(main_task, GROUP_EXECUTOR_SHARE, a);
    m->resources = resources.v;
    m->n_resources = resources.n;

    m->has_type = true;
    m->type = MESOS__EXECUTOR_INFO__TYPE__DEFAULT;

    /* Only our script gives the executor another user, or the curl that sends headers. */
    if (instance->policy->as_executor_user && !launch_checks_with_headers(instance->plan)) return m;

    m->type = MESOS__EXECUTOR_INFO__TYPE__CUSTOM;
    m->command = proto_new(&mesos__command_info__descriptor, a);
    m->command->value = proto_str(script_of_group_executor(), a);
    m->command->user = main_task->command->user;
    return m;
}

Mesos__Offer__Operation__LaunchGroup *group_build(Mesos__TaskInfo *main_task, const struct launch_task *lt,
                                                  const Mesos__Offer *offer, const struct task_info_config *c,
                                                  struct arena *a)
{
    const struct launch_plan *plan = config_plan(lt->task->config);
    if (plan->kind != LAUNCH_GROUP) return NULL;
    const struct executor *x = executors_find(c->executors, plan->task->executor_config->name);
    assert(x != NULL);
    const struct api_command_task *command = launch_command(plan);
    struct process instance = { lt->task, plan, &plan->processes[0], &x->policy, lt->secrets, c->scripts };

    Mesos__TaskGroupInfo *members = proto_new(&mesos__task_group_info__descriptor, a);
    members->tasks = ARENA_ARRAY(a, Mesos__TaskInfo *, plan->n_processes);
    members->tasks[members->n_tasks++] = main_task;
    for (uint32_t i = 0; i < command->n_sidecars; i++) {
        Mesos__TaskInfo *sidecar = sidecar_new(main_task, &instance, i, a);
        task_names_add(sidecar, plan, offer, c->dns_domain, a);
        members->tasks[members->n_tasks++] = sidecar;
    }
    for (size_t i = 0; i < members->n_tasks; i++) {
        if (launch_has_sidecars(plan)) container_share_directory(members->tasks[i]->container, a);
        separate_cgroups(members->tasks[i], a);
    }

    Mesos__Offer__Operation__LaunchGroup *group = proto_new(&mesos__offer__operation__launch_group__descriptor, a);
    group->task_group = members;
    group->executor = executor_new(main_task, &instance, a);
    group->executor->framework_id = offer->framework_id;
    if (command_task_maps_ports(command)) {
        group->executor->container = container_with_image((struct str){ 0 }, a);
        container_map_ports(group->executor->container, lt->task, command, c->cni_network, a);
    }
    return group;
}
