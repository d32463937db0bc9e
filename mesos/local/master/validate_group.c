/* The checks of a LAUNCH_GROUP, and those of the limits of a task. */
#include "mesos/local/master/validate.h"

/* What an executor needs at least, in thousandths. */
enum { EXECUTOR_MIN_CPUS = 10, EXECUTOR_MIN_MEM = 32000 };

bool task_info_shares_cgroups(const Mesos__TaskInfo *t)
{
    return !t->container || !t->container->linux_info || t->container->linux_info->share_cgroups;
}

static bool validate_limit(const Mesos__TaskInfo__Limit *limit, const struct res *requested, struct buf *err_text)
{
    const char *name = limit->key ? limit->key : "";
    bool is_cpus = strcmp(name, "cpus") == 0;
    if (!is_cpus && strcmp(name, "mem") != 0)
        return buf_fail(err_text, "Only cpus and mem may be included in a task's resource limits");

    int64_t request = res_scalar(requested, name);
    const char *title = is_cpus ? "CPU" : "memory", *word = is_cpus ? "cpu" : "memory";
    if (!request)
        return buf_fail(err_text, "When a %s limit is specified, a %s request must also be specified", title, title);
    if (!limit->value || !(limit->value->value >= (double)request / 1000))
        return buf_fail(err_text, "The %s limit must be greater than or equal to the %s request", word, word);
    return true;
}

bool validate_limits(const struct launch_context *c, const Mesos__TaskInfo *t, struct buf *err_text)
{
    if (!t->n_limits) return true;
    struct res requested = { 0 };
    bool ok = true;
    res_add_proto(c->table, &requested, t->resources, t->n_resources);
    for (size_t i = 0; ok && i < t->n_limits; i++) ok = validate_limit(t->limits[i], &requested, err_text);
    res_release(&requested);
    return ok;
}

static bool is_docker(const Mesos__ContainerInfo *c)
{
    return c && c->type == MESOS__CONTAINER_INFO__TYPE__DOCKER;
}

static bool validate_member(const struct launch_context *c, const Mesos__TaskGroupInfo *group, size_t index,
                            struct buf *err_text)
{
    const Mesos__TaskInfo *t = group->tasks[index];
    if (!validate_task_info(c, t, err_text)) return false;
    for (size_t i = 0; i < index; i++)
        if (strcmp(group->tasks[i]->task_id->value, t->task_id->value) == 0)
            return buf_fail(err_text, "Task has duplicate ID: %s", t->task_id->value);

    if (t->container && t->container->n_network_infos && t->health_check &&
        (t->health_check->http || t->health_check->tcp))
        return buf_fail(err_text, "HTTP and TCP health checks are not supported for nested containers not "
                                  "joining parent's network");
    if (is_docker(t->container)) return buf_fail(err_text, "Docker ContainerInfo is not supported on the task");
    if (t->n_limits && task_info_shares_cgroups(t))
        return buf_fail(err_text, "Resource limits may only be set for tasks within a task group when the "
                                  "'share_cgroups' field is set to 'false'.");
    return true;
}

static bool validate_members(const struct launch_context *c, const Mesos__TaskGroupInfo *group, struct buf *err_text)
{
    for (size_t i = 0; i < group->n_tasks; i++) {
        struct buf why = { 0 };
        if (validate_member(c, group, i, &why)) continue;
        buf_addf(err_text, "Task '%s' is invalid: %s", group->tasks[i]->task_id->value, buf_cstr(&why));
        buf_release(&why);
        return false;
    }
    return true;
}

static bool same_executor(const Mesos__ExecutorInfo *a, const Mesos__ExecutorInfo *b, const char *framework_id)
{
    struct buf x = { 0 }, y = { 0 };
    executor_identity(a, framework_id, &x);
    executor_identity(b, framework_id, &y);
    bool same = x.len == y.len && memcmp(x.data, y.data, x.len) == 0;
    buf_release(&x);
    buf_release(&y);
    return same;
}

static bool validate_group_executor(const struct launch_context *c, const Mesos__Offer__Operation__LaunchGroup *op,
                                    struct buf *err_text)
{
    const Mesos__ExecutorInfo *e = op->executor;
    /* Only for a LAUNCH does the master fill it in. */
    if (!e->framework_id) return buf_fail(err_text, "'ExecutorInfo.framework_id' must be set");
    if (!validate_executor(c, e, err_text)) return false;
    if (!e->has_type) return buf_fail(err_text, "'ExecutorInfo.type' must be set");
    if (e->type == MESOS__EXECUTOR_INFO__TYPE__UNKNOWN) return buf_fail(err_text, "Unknown executor type");
    if (is_docker(e->container)) return buf_fail(err_text, "Docker ContainerInfo is not supported on the executor");
    if (e->type == MESOS__EXECUTOR_INFO__TYPE__DEFAULT && e->container && e->container->mesos &&
        e->container->mesos->image)
        return buf_fail(err_text, "'ExecutorInfo.container.mesos.image' must not be set for 'DEFAULT' executor");

    for (size_t i = 0; i < op->task_group->n_tasks; i++) {
        const Mesos__TaskInfo *t = op->task_group->tasks[i];
        if (t->executor && !same_executor(t->executor, e, c->framework_id))
            return buf_fail(err_text, "The `ExecutorInfo` of task '%s' is different from executor '%s'",
                            t->task_id->value, e->executor_id->value);
    }
    return true;
}

static bool validate_minimum(const char *id, const struct res *own, struct buf *err_text)
{
    int64_t cpus = res_scalar(own, "cpus"), mem = res_scalar(own, "mem");
    if (cpus < EXECUTOR_MIN_CPUS) {
        buf_addf(err_text, "Executor '%s' uses less CPUs (", id);
        if (cpus) buf_addf(err_text, "%g", (double)cpus / 1000);
        return buf_fail(err_text, "%s) than the minimum required (0.01)", cpus ? "" : "None");
    }
    if (mem < EXECUTOR_MIN_MEM) {
        buf_addf(err_text, "Executor '%s' uses less memory (", id);
        if (mem) buf_addf(err_text, "%lldMB", (long long)(mem / 1000));
        return buf_fail(err_text, "%s) than the minimum required (32MB)", mem ? "" : "None");
    }
    return res_scalar(own, "disk") > 0 || buf_fail(err_text, "Executor '%s' uses no disk", id);
}

static bool mixes_revocable(const struct res *r, struct buf *err_text)
{
    for (uint32_t i = 0; i < r->n; i++) {
        for (uint32_t j = 0; j < i; j++) {
            const struct res_kind *a = r->v[i].kind, *b = r->v[j].kind;
            if (a->revocable == b->revocable || strcmp(a->name, b->name) != 0) continue;
            buf_addf(err_text,
                     "Task group and executor mix revocable and non-revocable resources: Cannot use both revocable "
                     "and non-revocable '%s' at the same time",
                     a->name);
            return true;
        }
    }
    return false;
}

/* Adds the resources of the tasks to those of the executor. No port may be named twice. */
static bool add_members(const struct launch_context *c, const Mesos__TaskGroupInfo *group, struct res *total,
                        struct buf *err_text)
{
    bool overlap = false;
    for (size_t i = 0; i < group->n_tasks; i++) {
        struct res own = { 0 };
        res_add_proto(c->table, &own, group->tasks[i]->resources, group->tasks[i]->n_resources);
        overlap = overlap || res_overlap(total, &own);
        res_add(total, &own);
        res_release(&own);
    }
    if (mixes_revocable(total, err_text)) return false;
    return !overlap || buf_fail(err_text, "There are overlapping resources in the task group's task resources "
                                          "and/or executor resources");
}

static bool validate_cgroups(const Mesos__Offer__Operation__LaunchGroup *op, struct buf *err_text)
{
    const Mesos__LinuxInfo *own = op->executor->container ? op->executor->container->linux_info : NULL;
    if (own && own->has_share_cgroups && own->share_cgroups)
        return buf_fail(err_text, "The 'share_cgroups' field cannot be set to 'true' on executor containers");
    for (size_t i = 1; i < op->task_group->n_tasks; i++)
        if (task_info_shares_cgroups(op->task_group->tasks[i]) != task_info_shares_cgroups(op->task_group->tasks[0]))
            return buf_fail(err_text, "If set, the value of 'share_cgroups' must be the same for all tasks in "
                                      "each task group and under a single executor");
    return true;
}

static bool validate_offered(const struct launch_context *c, const struct res *total, struct buf *err_text)
{
    if (res_contains(c->available, total)) return true;
    buf_adds(err_text, "Total resources ");
    res_text(total, c->role, err_text);
    buf_adds(err_text, " required by task group and its executor are more than available ");
    res_text(c->available, c->role, err_text);
    return false;
}

bool validate_group(const struct launch_context *c, const Mesos__Offer__Operation__LaunchGroup *op,
                    struct res *ret_total, struct buf *err_text)
{
    if (!validate_members(c, op->task_group, err_text) || !validate_group_executor(c, op, err_text)) return false;

    const char *id = op->executor->executor_id->value;
    struct res own = { 0 };
    res_add_proto(c->table, &own, op->executor->resources, op->executor->n_resources);
    struct res total = res_copy(&own);
    bool ok = validate_minimum(id, &own, err_text) && add_members(c, op->task_group, &total, err_text);
    /* A running executor already has its resources. */
    if (c->executor(id, c->arg).p) res_sub(&total, &own);
    ok = ok && validate_offered(c, &total, err_text) && validate_cgroups(op, err_text);

    res_release(&own);
    if (ok)
        *ret_total = total;
    else
        res_release(&total);
    return ok;
}
