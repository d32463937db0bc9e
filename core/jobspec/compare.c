/* Decides whether two configs describe the same task. */
#include "core/jobspec/field.h"

#include <float.h>
#include <stdlib.h>

/* The elements of a list in their order, or the fields of an object by name. */
static const struct node **ordered_children(const struct node *n, uint32_t count, struct arena *a)
{
    const struct node **children = ARENA_ARRAY(a, const struct node *, count), **next = children;
    for (const struct node *child = n->first; child; child = child->next) *next++ = child;
    if (n->kind == NODE_OBJECT) qsort(children, count, sizeof(struct node *), compare_node_names);
    return children;
}

static bool same_json_value(const struct node *x, const struct node *y, struct arena *a)
{
    if (x->kind != y->kind) return false;
    if (str_eq(x->source, y->source)) return true;
    if (x->kind == NODE_STRING) return str_eq(x->string, y->string);
    /* Longer numbers, such as 64-bit ids, can differ although their doubles are equal. */
    if (x->kind != NODE_ARRAY && x->kind != NODE_OBJECT)
        return x->number == y->number && x->source.n <= DBL_DIG && y->source.n <= DBL_DIG;

    uint32_t count = node_count(x);
    if (count != node_count(y)) return false;
    const struct node **left = ordered_children(x, count, a), **right = ordered_children(y, count, a);
    for (uint32_t i = 0; i < count; i++)
        if (!str_eq(left[i]->name, right[i]->name) || !same_json_value(left[i], right[i], a)) return false;
    return true;
}

static bool same_executor(const struct api_executor_config *x, const struct api_executor_config *y)
{
    if (!x || !y) return x == y;
    if (!str_eq(x->name, y->name)) return false;
    if (long_str_cmp(x->data, y->data) == 0) return true;

    struct arena a = { 0 };
    const struct node *left = executor_data_tree(executor_data(x, &a), &a);
    const struct node *right = left ? executor_data_tree(executor_data(y, &a), &a) : NULL;
    bool same = right && same_json_value(left, right, &a);
    arena_release(&a);
    return same;
}

bool jobspec_may_differ_in_form(const struct api_task_config *running, const struct api_task_config *wanted)
{
    struct str data = wanted->executor_config ? str_trim(long_str_head(wanted->executor_config->data)) : STR("");
    return (!running->owner && wanted->owner) || (data.n && data.p[0] == '{');
}

bool jobspec_task_equivalent(const struct api_task_config *running, const struct api_task_config *wanted)
{
    struct api_task_config x = *running, y = *wanted;
    x.executor_config = y.executor_config = NULL;
    /* The RPC accepts a task without an owner, but a job file always has one. */
    if (!x.owner && y.owner && y.job && str_eq(y.owner->user, y.job->role)) y.owner = NULL;
    return thrift_compare(&api_task_config_desc, &x, &y) == 0 &&
           same_executor(running->executor_config, wanted->executor_config);
}

/* A normalized copy with the defaults of a job file, and without what the scheduler derives. */
static struct api_job_configuration *comparable_copy(const struct api_job_configuration *job, struct arena *a)
{
    struct api_job_configuration *copy = thrift_clone(&api_job_configuration_desc, job, a);
    if (copy->key) jobspec_set_key(copy, copy->key, a);
    jobspec_default_links(copy->task_config, a);
    jobspec_extend_bare_docker(copy->task_config, a);
    jobspec_extend_image_check(copy->task_config, a);
    copy->task_config->production = false;
    copy->has_cron_collision_policy = true;
    if (!copy->cron_schedule.p) copy->cron_collision_policy = API_CRON_COLLISION_POLICY_KILL_EXISTING;
    thrift_normalize(&api_job_configuration_desc, copy, a);
    return copy;
}

bool jobspec_job_equivalent(const struct api_job_configuration *running, const struct api_job_configuration *wanted)
{
    struct arena a = { 0 };
    struct api_job_configuration *x = comparable_copy(running, &a), *y = comparable_copy(wanted, &a);
    bool same = jobspec_task_equivalent(x->task_config, y->task_config);
    x->task_config = y->task_config = NULL;
    same = same && thrift_compare(&api_job_configuration_desc, x, y) == 0;
    arena_release(&a);
    return same;
}
