/* The call ACCEPT: checks the offers, launches the tasks, and returns the rest. */
#include "mesos/local/master/state.h"
#include "mesos/local/master/validate.h"

#include <assert.h>

/* An ACCEPT in progress. `remaining` is what its tasks have not taken yet. */
struct launch {
    struct master *m;
    struct framework *fw;
    struct agent *agent;
    const char *role;
    struct res remaining;
};

static void refuse_task(struct master *m, struct framework *f, const Mesos__TaskInfo *t, Mesos__TaskState state,
                        int reason, const char *why)
{
    struct master_update u = { .task_id = t->task_id->value,
                               .agent_id = t->slave_id->value,
                               .state = state,
                               .reason = reason,
                               .message = why,
                               .with_pid = true };
    master_update(m, f, &u);
}

static void refuse_operation(struct master *m, struct framework *f, const Mesos__Offer__Operation *op,
                             Mesos__TaskState state, int reason, const char *why)
{
    if (op->has_type && op->type == MESOS__OFFER__OPERATION__TYPE__LAUNCH_GROUP && op->launch_group) {
        const Mesos__TaskGroupInfo *group = op->launch_group->task_group;
        if (reason == MESOS__TASK_STATUS__REASON__REASON_TASK_INVALID)
            reason = MESOS__TASK_STATUS__REASON__REASON_TASK_GROUP_INVALID;
        for (size_t i = 0; i < group->n_tasks; i++) refuse_task(m, f, group->tasks[i], state, reason, why);
    }
    if (!op->has_type || op->type != MESOS__OFFER__OPERATION__TYPE__LAUNCH || !op->launch) return;
    for (size_t i = 0; i < op->launch->n_task_infos; i++)
        refuse_task(m, f, op->launch->task_infos[i], state, reason, why);
}

/* ---------------- the offers ---------------- */

/* Mesos can also combine several offers of an agent, but Aurora accepts one at a time. */
static bool validate_offers(struct master *m, const struct framework *f, const Mesos__Scheduler__Call__Accept *accept,
                            struct buf *err_text)
{
    if (accept->n_offer_ids == 0) return buf_fail(err_text, "No offers specified");
    if (accept->n_offer_ids > 1) return buf_fail(err_text, "mesos-local takes one offer in each call");

    const struct offered *o = offer_find(m, accept->offer_ids[0]->value);
    if (!o) return buf_fail(err_text, "Offer %s is no longer valid", accept->offer_ids[0]->value);
    if (o->fw != f)
        return buf_fail(err_text, "Offer %s has invalid framework %s while framework %s is expected", o->id, o->fw->id,
                        f->id);
    return true;
}

static void refuse_offers(struct master *m, struct framework *f, const Mesos__Scheduler__Call__Accept *accept,
                          const char *why)
{
    struct buf text = { 0 };
    for (size_t i = 0; i < accept->n_offer_ids; i++) {
        struct offered *o = offer_find(m, accept->offer_ids[i]->value);
        if (o) offer_discard(m, o, NULL);
    }
    buf_addf(&text, "Task launched with invalid offers: %s", why);
    Mesos__TaskState state =
        f->capabilities & CAN_PARTITION ? MESOS__TASK_STATE__TASK_DROPPED : MESOS__TASK_STATE__TASK_LOST;
    for (size_t i = 0; i < accept->n_operations; i++)
        refuse_operation(m, f, accept->operations[i], state, MESOS__TASK_STATUS__REASON__REASON_INVALID_OFFERS,
                         buf_cstr(&text));
    buf_release(&text);
}

/* ---------------- the tasks ---------------- */

static enum task_known known(const char *id, void *arg)
{
    struct launch *l = arg;
    struct task *t;
    HASH_FIND_STR(l->fw->tasks, id, t);
    if (!t) return TASK_NOT_KNOWN;
    return t->at_master ? TASK_KNOWN : TASK_KNOWN_UNREACHABLE;
}

static struct str running_executor(const char *id, void *arg)
{
    struct launch *l = arg;
    const struct executor *e = executor_find(l->agent, l->fw, id);
    return e ? buf_view(&e->identity) : (struct str){ 0 };
}

static struct executor *join_executor(struct launch *l, const Mesos__ExecutorInfo *info)
{
    struct executor *e = executor_find(l->agent, l->fw, info->executor_id->value);
    if (!e) e = executor_new(l->agent, l->fw, info, l->m->table);
    alarm_stop(&l->m->timers, &e->exit);
    e->n_tasks++;
    return e;
}

static struct task *add_task(struct launch *l, const Mesos__TaskInfo *info)
{
    struct res own = { 0 };
    res_add_proto(l->m->table, &own, info->resources, info->n_resources);
    struct task *t = master_add_task(l->m, l->fw, l->agent, info, &own, l->role);
    if (info->executor) t->executor = join_executor(l, info->executor);
    return t;
}

static struct launch_context context_of(struct launch *l)
{
    return (struct launch_context){ .table = l->m->table,
                                    .framework_id = l->fw->id,
                                    .agent_id = l->agent->id,
                                    .role = l->role,
                                    .available = &l->remaining,
                                    .known = known,
                                    .executor = running_executor,
                                    .arg = l };
}

static void launch_task(struct launch *l, const Mesos__TaskInfo *info)
{
    struct launch_context c = context_of(l);
    struct buf err_text = { 0 };
    struct res total = { 0 };
    if (validate_launch(&c, info, &total, &err_text)) {
        res_sub(&l->remaining, &total);
        task_start(l->m, add_task(l, info), info);
    } else {
        refuse_task(l->m, l->fw, info, MESOS__TASK_STATE__TASK_ERROR, MESOS__TASK_STATUS__REASON__REASON_TASK_INVALID,
                    buf_cstr(&err_text));
    }
    res_release(&total);
    buf_release(&err_text);
}

/* Starts the tasks of a valid group. As in Mesos, each gets the executor of the group as its own. */
static void start_group(struct launch *l, const Mesos__Offer__Operation__LaunchGroup *op, const struct res *total)
{
    uint64_t group = l->m->next_group++;
    for (size_t i = 0; i < op->task_group->n_tasks; i++) {
        Mesos__TaskInfo info = *op->task_group->tasks[i];
        info.executor = op->executor;
        struct task *t = add_task(l, &info);
        if (!t->executor->container_id[0]) uuid_random(t->executor->container_id, &l->m->rng);

        t->member = xcalloc(1, sizeof(*t->member));
        t->member->group = group;
        t->member->group_mem = task_info_shares_cgroups(&info) ? res_scalar(total, "mem") : 0;
        uuid_random(t->member->container_id, &l->m->rng);
        memcpy(t->member->parent_id, t->executor->container_id, UUID_SIZE);
        task_start(l->m, t, &info);
    }
}

static void launch_group(struct launch *l, const Mesos__Offer__Operation *op)
{
    struct launch_context c = context_of(l);
    struct buf err_text = { 0 };
    struct res total = { 0 };
    if (!validate_group(&c, op->launch_group, &total, &err_text)) {
        refuse_operation(l->m, l->fw, op, MESOS__TASK_STATE__TASK_ERROR,
                         MESOS__TASK_STATUS__REASON__REASON_TASK_GROUP_INVALID, buf_cstr(&err_text));
    } else if (op->launch_group->task_group->n_tasks) {
        res_sub(&l->remaining, &total);
        start_group(l, op->launch_group, &total);
    }
    res_release(&total);
    buf_release(&err_text);
}

/* Runs one operation. */
static void run_operation(struct launch *l, const Mesos__Offer__Operation *op)
{
    struct buf err_text = { 0 };
    if (!op->has_type) return;
    bool ok = validate_operation(op, &err_text);
    if (ok && op->type == MESOS__OFFER__OPERATION__TYPE__LAUNCH && op->id) {
        buf_adds(&err_text, "The `id` field cannot be set on LAUNCH operations");
        ok = false;
    } else if (ok && op->type == MESOS__OFFER__OPERATION__TYPE__LAUNCH_GROUP && op->id) {
        buf_adds(&err_text, "The `id` field cannot be set on LAUNCH_GROUP operations");
        ok = false;
    } else if (ok && op->id && op->type != MESOS__OFFER__OPERATION__TYPE__UNKNOWN) {
        framework_error(l->m, &l->fw->pid,
                        "The 'id' field was set in an offer operation, but operation feedback is not supported for the "
                        "SchedulerDriver API; please use the HTTP scheduler API for this feature");
    }
    if (!ok)
        refuse_operation(l->m, l->fw, op, MESOS__TASK_STATE__TASK_ERROR,
                         MESOS__TASK_STATUS__REASON__REASON_TASK_INVALID, buf_cstr(&err_text));
    if (ok && op->type == MESOS__OFFER__OPERATION__TYPE__LAUNCH)
        for (size_t i = 0; i < op->launch->n_task_infos; i++) launch_task(l, op->launch->task_infos[i]);
    if (ok && op->type == MESOS__OFFER__OPERATION__TYPE__LAUNCH_GROUP) launch_group(l, op);
    buf_release(&err_text);
}

void call_accept(struct master *m, struct framework *f, const Mesos__Scheduler__Call__Accept *accept)
{
    static const Mesos__Filters defaults = MESOS__FILTERS__INIT;
    struct buf err_text = { 0 };
    if (!validate_offers(m, f, accept, &err_text)) {
        refuse_offers(m, f, accept, buf_cstr(&err_text));
        buf_release(&err_text);
        return;
    }
    struct offered *o = offer_find(m, accept->offer_ids[0]->value);
    struct launch l = { .m = m, .fw = f, .agent = o->agent, .role = o->role, .remaining = res_copy(&o->res) };
    assert(l.agent->state == AGENT_REGISTERED);
    offer_remove(m, o);
    struct res grown = { 0 };
    for (size_t i = 0; i < accept->n_operations; i++) {
        const Mesos__Offer__Operation *op = accept->operations[i];
        run_operation(&l, op);
        if (op->has_type && !op->id) reservation_operate(f, l.agent, l.role, op, &l.remaining, &grown);
    }
    res_add(&l.remaining, &grown);
    res_release(&grown);
    offer_recover(m, f, l.agent, l.role, &l.remaining, accept->filters ? accept->filters : &defaults);
    res_release(&l.remaining);
}
