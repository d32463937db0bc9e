/* aurora_admin query and prune_tasks */
#include "admin/client/operator/admin.h"
#include "core/json/tree.h"
#include "admin/client/lib/keys.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/verbs.h"
#include "core/store/task_status.h"

#include <stdlib.h>

static bool parse_statuses(const char *text, void *to, struct buf *why)
{
    uint32_t *set = to;
    *set = 0;
    for (const char *p = text; p; p = strchr(p, ',') ? strchr(p, ',') + 1 : NULL) {
        struct str name = { p, (uint32_t)strcspn(p, ",") };
        int32_t value;
        if (tenum_value(&api_schedule_status_enum, name, &value) < 0) {
            buf_addf(why, "unknown state '%.*s'. The states are:", STR_ARG(name));
            for (uint32_t i = 0; i < api_schedule_status_enum.n; i++)
                buf_addf(why, " %s", api_schedule_status_enum.names[i]);
            return false;
        }
        *set |= STATUS_BIT(value);
    }
    return true;
}

static bool parse_instances(const char *text, void *to, struct buf *why)
{
    return parse_instance_list(text, to, why);
}

/* ---- query ---- */

static struct {
    const char *role, *job, *format;
    uint32_t statuses;
    struct job_key shards;
    bool force;
} q = { .format = "%role%/%name%/%instanceId% %status%", .statuses = ST(RUNNING) };

static const struct option query_options[] = {
    GROUP(admin_options),
    OPTIONAL_ARGUMENT("ROLE", parse_text, &q.role, "only tasks of this role; required without --force"),
    OPTIONAL_ARGUMENT("JOB", parse_text, &q.job, "only tasks of jobs with this name; required without --force"),
    VALUE("states", 0, "STATE,..", parse_statuses, &q.statuses, "only tasks in these states (default: RUNNING)"),
    VALUE("shards", 0, "0-3,7", parse_instances, &q.shards, "only these instances"),
    VALUE("listformat", 'l', "FORMAT", parse_text, &q.format,
          "what to print for each task, with field names between percent signs (default: "
          "%role%/%name%/%instanceId% %status%)"),
    FLAG("force", 0, &q.force, "allow queries that may have many results"),
    OPTIONS_END,
};

/* Without a cluster, the first argument is the role. */
static void shift_arguments(void)
{
    if (!admin.cluster || cluster_exists(admin.cluster) || !cluster_has_default() || q.job) return;
    q.job = q.role;
    q.role = admin.cluster;
    admin.cluster = NULL;
}

static enum status check_cost(void)
{
    const char *why = !q.role ? "it names no role" : !q.job ? "it names no job" : NULL;
    if (q.statuses & TASKS_TERMINAL) why = "it includes terminal tasks";
    return !why || q.force ? STATUS_OK : fail(STATUS_CRASH, "This query requires --force, because %s.", why);
}

/* The member with this name at any depth. */
static const struct node *find(const struct node *n, struct str name)
{
    const struct node *found = NULL;
    for (const struct node *m = n && n->kind == NODE_OBJECT ? n->first : NULL; m && !found; m = m->next)
        found = str_eq(m->name, name) ? m : find(m, name);
    return found;
}

/* Whether a task can have such a member. */
static bool is_member(const struct tdesc *d, struct str name)
{
    for (uint32_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        if (str_eq(name, str_c(f->name)) || (f->type.type == TT_STRUCT && is_member(f->type.st, name))) return true;
    }
    return false;
}

/* Several members are called "name" or "role"; those of the job are meant. */
static bool add_value(struct buf *out, const struct node *task, struct str name)
{
    const struct node *job = find(task, STR("job")), *n = find(job, name);
    if (!n) n = find(task, name);
    if (n) buf_add_str(out, n->kind == NODE_STRING ? n->string : n->source);
    return n || is_member(&api_scheduled_task_desc, name);
}

static enum status print_task(const struct api_scheduled_task *t)
{
    struct arena a = { 0 };
    struct buf json = { 0 }, out = { 0 };
    enum status st = STATUS_OK;
    json_write(&json, &api_scheduled_task_desc, t, JSON_PLAIN);
    const struct node *task = node_read(buf_str(&json), &a);
    for (const char *p = q.format; *p && !st; p++) {
        const char *end = *p == '%' ? strchr(p + 1, '%') : NULL;
        struct str name = { p + 1, end ? (uint32_t)(end - p) - 1 : 0 };
        if (!name.n || memchr(name.p, ' ', name.n)) {
            buf_addc(&out, *p);
            continue;
        }
        if (!add_value(&out, task, name)) st = fail(STATUS_CRASH, "Tasks have no field '%.*s'.", STR_ARG(name));
        p = end;
    }
    if (!st) print_buf(&out);
    buf_release(&out);
    buf_release(&json);
    arena_release(&a);
    return st;
}

static const struct api_job_key *job_of(const struct api_scheduled_task *t)
{
    static const struct api_job_key none;
    const struct api_assigned_task *a = t->assigned_task;
    return a && a->task && a->task->job ? a->task->job : &none;
}

static int by_job_and_instance(const void *a, const void *b)
{
    const struct api_scheduled_task *x = a, *y = b;
    int d = thrift_compare(&api_job_key_desc, job_of(x), job_of(y));
    if (d || !x->assigned_task || !y->assigned_task) return d;
    int32_t i = x->assigned_task->instance_id, k = y->assigned_task->instance_id;
    return (i > k) - (i < k);
}

static enum status print_tasks(const struct api_schedule_status_result *all)
{
    if (client.json)
        return print_json(&api_schedule_status_result_desc, all ? all : &(struct api_schedule_status_result){ 0 });
    if (!all || !all->n_tasks) say("No tasks match.");
    enum status st = STATUS_OK;
    for (uint32_t i = 0; all && i < all->n_tasks && !st; i++) st = print_task(&all->tasks[i]);
    return st;
}

static enum status query(void)
{
    struct cluster *c;
    shift_arguments();
    struct api_task_query t = tasks_in_states(q.statuses);
    t.role = str_c(q.role);
    t.job_name = str_c(q.job);
    if (q.shards.has_instances) THRIFT_SET(&t, instance_ids, q.shards.instances);
    t.n_instance_ids = q.shards.n_instances;
    struct api_get_tasks_status_args args = { &t };
    struct api_response *r;
    enum status st = admin_cluster(&c);
    if (!st) st = check_cost();
    if (!st) st = rpc_ask(c, API_METHOD_GET_TASKS_STATUS, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;
    struct api_schedule_status_result *all = r->result->schedule_status_result;
    if (all && all->n_tasks) qsort(all->tasks, all->n_tasks, sizeof(*all->tasks), by_job_and_instance);
    return print_tasks(all);
}

const struct verb admin_query = {
    .name = "query",
    .summary = "List tasks",
    .options = query_options,
    .run = query,
};

/* ---- prune_tasks ---- */

static struct {
    const char *role, *environment;
    uint32_t statuses;
    int limit;
} p;

static const struct option prune_options[] = {
    GROUP(admin_options),
    VALUE("role", 0, "ROLE", parse_text, &p.role, "only tasks of this role"),
    VALUE("env", 0, "ENV", parse_text, &p.environment, "only tasks of this environment"),
    VALUE("states", 0, "STATE,..", parse_statuses, &p.statuses, "only tasks in these states"),
    VALUE("limit", 0, "N", parse_count, &p.limit, "the maximum number of tasks"),
    OPTIONS_END,
};

static enum status prune(struct cluster *c)
{
    struct api_task_query t = tasks_in_states(p.statuses);
    t.has_statuses = p.statuses != 0;
    t.role = str_c(p.role);
    t.environment = str_c(p.environment);
    if (p.limit > 0) THRIFT_SET(&t, limit, p.limit);
    struct api_prune_tasks_args args = { &t };
    enum status st = rpc_do(c, API_METHOD_PRUNE_TASKS, &args, RPC_ONCE);
    return st ? st : output_done("{}", "Tasks pruned.");
}

const struct verb admin_prune_tasks = {
    .name = "prune_tasks",
    .summary = "Delete terminal tasks from the history",
    .options = prune_options,
    .run_in = prune,
};
