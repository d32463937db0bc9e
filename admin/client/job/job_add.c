/* aurora job add */
#include "admin/client/lib/browser.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/verbs.h"

#include <stdio.h>

static struct {
    struct job_key key;
    int count;
    const char *wait_until, *config;
    bool open_browser, dry_run;
} o = { .wait_until = "PENDING" };

static bool parse_instance(const char *text, void *to, struct buf *why)
{
    struct job_key *k = to;
    if (!parse_instances_key(text, to, why)) return false;
    if (k->n_instances == 1) return true;
    return buf_fail(why, "'%s' is not a single instance, such as devcluster/www-data/prod/hello/0", text);
}

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME/INSTANCE", parse_instance, &o.key,
             "the instance whose configuration the new ones get"),
    ARGUMENT("COUNT", parse_int, &o.count, "the number of instances to add"),
    CHOICE("wait-until", 0, WAIT_UNTIL, &o.wait_until, "wait until the new tasks are in this state"),
    FLAG("dry-run", 0, &o.dry_run, "only print what would be added"),
    FLAG("open-browser", 0, &o.open_browser, "open the page of the job"),
    VALUE("config", 0, "FILE", parse_text, &o.config, NULL), /* had hooks */
    GROUP(jobfile_options),
    GROUP(timeout_options),
    OPTIONS_END,
};

/* The scheduler numbers new instances from the highest active one. */
static struct job_key new_instances(const struct tasks *active)
{
    struct job_key k = o.key;
    int32_t last = active->v[active->n - 1].assigned_task->instance_id;
    uint32_t n = o.count > 0 ? (uint32_t)o.count : 0; /* the scheduler refuses other numbers */
    k.instances = ARENA_ARRAY(&client.arena, int32_t, n);
    for (k.n_instances = 0; k.n_instances < n; k.n_instances++)
        k.instances[k.n_instances] = last + 1 + (int32_t)k.n_instances;
    return k;
}

/* Apache Heron learns the new instances by parsing this line of --verbose. */
static void note_instances(const struct job_key *added)
{
    struct buf ids = { 0 };
    for (uint32_t i = 0; i < added->n_instances; i++) buf_addf(&ids, "%s%d", i ? ", " : "", added->instances[i]);
    note("Querying instance statuses: [%s]", buf_take(&ids, &client.arena).p);
}

static enum status run(struct cluster *c)
{
    struct tasks active = { 0 };
    struct job_key whole = { .job = o.key.job };
    enum status st = tasks_of_job(c, &whole, true, false, &client.arena, &active);
    if (!st) st = check_instances(&o.key, &active);
    if (st) return st;
    struct api_instance_key key = { .job_key = &o.key.job, .has_instance_id = true, .instance_id = o.key.instances[0] };
    struct api_add_instances_args args = { .key = &key, .has_count = true, .count = o.count };
    struct job_key added = new_instances(&active);
    if (o.dry_run) {
        st = rpc_try(c, API_METHOD_ADD_INSTANCES, &args);
        if (!st) print_instances_plan("add", &added);
        return st;
    }
    st = rpc_do(c, API_METHOD_ADD_INSTANCES, &args, RPC_ONCE);
    if (!st) note_instances(&added);
    if (!st) st = tasks_wait_until(c, &added, o.wait_until);
    if (st) return st;
    printf(client.json ? "{\"job\":\"%s\",\"added\":%d}\n" : "%s: added %d\n", o.key.text, o.count);
    if (o.open_browser) open_job_page(c, &o.key.job);
    return STATUS_OK;
}

const struct verb job_add = {
    .name = "add",
    .summary = "Add instances to a job; see 'job scale'",
    .options = options,
    .run_in = run,
};
