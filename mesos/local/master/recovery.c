/* Tasks that an earlier mesos-local has stored. They return as those of a restarted agent do at a new master: the agent
 * keeps its id, and their framework is known before its scheduler is back. */
#include "mesos/local/master/state.h"

#include <stdio.h>
#include <stdlib.h>

void task_identify(const struct task *t, struct task_identity *ret)
{
    *ret = (struct task_identity){ MESOS__STORED__IDENTITY__INIT, MESOS__STORED__MEMBERSHIP__INIT };
    Mesos__Stored__Identity *id = &ret->identity;
    id->agent_number = t->agent->number;
    id->agent_id = t->agent->id;
    id->framework_id = t->fw->id;
    id->framework_user = t->fw->user;
    id->framework_principal = t->fw->principal;
    id->framework_checkpoints = true;
    id->framework_capabilities = t->fw->capabilities;
    id->role = (char *)t->role;
    if (!t->member) return;

    id->membership = &ret->membership;
    id->membership->container_id = t->member->container_id;
    id->membership->parent_id = t->member->parent_id;
    id->membership->group_mem = t->member->group_mem;
}

static struct agent *agent_with_number(struct master *m, uint32_t number)
{
    struct agent *a = m->agents;
    while (a && a->number != number) a = a->hh.next;
    return a;
}

bool master_has_room_for(struct master *m, const Mesos__Stored__Launch *launch)
{
    struct agent *a = agent_with_number(m, launch->identity->agent_number);
    if (!a) return false;

    const Mesos__ExecutorInfo *executor = launch->info->executor;
    const struct framework *f = framework_find(m, launch->identity->framework_id);
    struct res needed = { 0 };
    res_add_proto(m->table, &needed, launch->info->resources, launch->info->n_resources);
    if (executor && !executor_find(a, f, executor->executor_id->value))
        res_add_proto(m->table, &needed, executor->resources, executor->n_resources);
    bool fits = res_contains(&a->free, &needed);
    res_release(&needed);
    return fits;
}

static int by_number(const struct agent *a, const struct agent *b)
{
    return (a->number > b->number) - (a->number < b->number);
}

/* False if the agent has tasks under another id, or another agent has this one. */
static bool restore_agent_id(struct master *m, struct agent *a, const char *id)
{
    if (strcmp(a->id, id) == 0) return true;
    if (a->tasks || a->offers || strlen(id) >= sizeof(a->id) || !strchr(id, '-') || agent_find(m, id)) return false;

    HASH_DEL(m->agents, a);
    (void)snprintf(a->id, sizeof(a->id), "%s", id);
    HASH_ADD_STR(m->agents, id, a);
    HASH_SORT(m->agents, by_number);
    return true;
}

static void restore_membership(struct master *m, struct task *t, const Mesos__Stored__Membership *stored)
{
    struct membership *member = xmalloc(sizeof(*member));
    *member = (struct membership){ .group = m->next_group++, .group_mem = stored->group_mem };
    (void)snprintf(member->container_id, UUID_SIZE, "%s", stored->container_id);
    (void)snprintf(member->parent_id, UUID_SIZE, "%s", stored->parent_id);
    for (const struct task *other = t->agent->tasks; other; other = other->next)
        if (other->member && strcmp(other->member->parent_id, member->parent_id) == 0)
            member->group = other->member->group;
    t->member = member;
}

static void take_resources(struct master *m, struct task *t, const Mesos__TaskInfo *info)
{
    res_add_proto(m->table, &t->res, info->resources, info->n_resources);
    res_sub(&t->agent->free, &t->res);
    if (!t->member) return;

    t->executor = executor_find(t->agent, t->fw, t->executor_id);
    if (!t->executor) {
        t->executor = executor_new(t->agent, t->fw, info->executor, m->table);
        memcpy(t->executor->container_id, t->member->parent_id, UUID_SIZE);
        res_sub(&t->agent->free, &t->executor->res);
    }
    t->executor->n_tasks++;
}

struct task *master_recover_task(struct master *m, const Mesos__Stored__Launch *launch,
                                 const Mesos__Stored__Progress *progress, bool is_adopted, void *run)
{
    const Mesos__Stored__Identity *id = launch->identity;
    struct agent *a = agent_with_number(m, id->agent_number);
    if (!a || !id->membership != !launch->info->executor || !restore_agent_id(m, a, id->agent_id)) return NULL;

    struct framework *f = framework_recover(m, id);
    struct task *t = master_add_task(m, f, a, launch->info, &(struct res){ 0 }, f->role);
    m->totals.launched--;
    if (id->membership) restore_membership(m, t, id->membership);
    if (is_adopted) take_resources(m, t, launch->info);

    t->run = run;
    t->run_state = t->state = progress->has_run ? MESOS__TASK_STATE__TASK_RUNNING : MESOS__TASK_STATE__TASK_STARTING;
    t->killing = progress->has_kill_at_ms;
    t->unhealthy = progress->failed_checks;
    return t;
}
