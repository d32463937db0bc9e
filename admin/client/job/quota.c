/* aurora quota get */
#include "admin/client/lib/keys.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/rpc.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/verbs.h"

static struct role_key role;

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE", parse_role_key, &role, "the role"),
    OPTIONS_END,
};

static void add_row(struct table_out *t, const char *what, const struct api_resource_aggregate *a)
{
    struct api_resource sum = resources_sum(a);
    table_row(t, what, textf("%.10g", sum.num_cpus), size_text(sum.ram_mb), size_text(sum.disk_mb),
              textf("%.10g", (double)sum.num_gpus), NULL);
}

static enum status run(struct cluster *c)
{
    struct api_response *r;
    struct api_get_quota_args args = { str_c(role.role) };
    enum status st = rpc_ask(c, API_METHOD_GET_QUOTA, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;
    static const struct api_get_quota_result none;
    const struct api_get_quota_result *q = r->result->get_quota_result ? r->result->get_quota_result : &none;
    if (client.json) return print_json(&api_get_quota_result_desc, q);
    struct table_out t = { 0 };
    table_row(&t, "", "CPU", "RAM", "DISK", "GPU", NULL);
    add_row(&t, "quota", q->quota);
    add_row(&t, "production, shared agents", q->prod_shared_consumption);
    add_row(&t, "production, dedicated agents", q->prod_dedicated_consumption);
    add_row(&t, "other, shared agents", q->non_prod_shared_consumption);
    add_row(&t, "other, dedicated agents", q->non_prod_dedicated_consumption);
    table_print(&t);
    return STATUS_OK;
}

const struct verb quota_get = {
    .name = "get",
    .summary = "Show the quota and resource usage of a role",
    .description = "Only production tasks on shared agents count against the quota.",
    .options = options,
    .run_in = run,
};
