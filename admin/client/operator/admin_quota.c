/* aurora_admin set_quota and increase_quota */
#include "admin/client/lib/tasks.h"
#include "admin/client/operator/admin.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"
#include "core/base/quantity.h"

static struct {
    const char *role;
    double cpus;
    int64_t ram_mb, disk_mb;
} o;

/* "512MB", "1.5g". Without a unit, Aurora's client takes bytes, and so sets a quota of 0. */
static bool parse_size(const char *text, void *to, struct buf *why)
{
    double mb;
    if (quantity_size(str_c(text), QUANTITY_MB, QUANTITY_UNIT_REQUIRED, &mb) && mb < 1e15) {
        *(int64_t *)to = (int64_t)mb;
        return true;
    }
    return buf_fail(why, "'%s' is not a size with a unit, such as 512MB or 4GB", text);
}

static bool parse_cpus(const char *text, void *to, struct buf *why)
{
    return quantity_cpus(str_c(text), to) || parse_number(text, to, why);
}

static const struct option options[] = {
    GROUP(admin_options),
    ARGUMENT("ROLE", parse_text, &o.role, "the role"),
    ARGUMENT("CPU", parse_cpus, &o.cpus, "CPUs, such as 2.5"),
    ARGUMENT("RAM", parse_size, &o.ram_mb, "memory, such as 4GB"),
    ARGUMENT("DISK", parse_size, &o.disk_mb, "disk, such as 100GB"),
    OPTIONS_END,
};

static enum status store(struct cluster *c)
{
    struct api_resource resources[] = { { .has_num_cpus = true, .num_cpus = o.cpus },
                                        { .has_ram_mb = true, .ram_mb = o.ram_mb },
                                        { .has_disk_mb = true, .disk_mb = o.disk_mb } };
    struct api_resource_aggregate quota = { .has_resources = true, .n_resources = 3, .resources = resources };
    struct api_set_quota_args args = { str_c(o.role), &quota };
    enum status st = rpc_do(c, API_METHOD_SET_QUOTA, &args, RPC_ONCE);
    if (st) return st;
    return output_result(&api_resource_aggregate_desc, &quota, "The quota of %s is now %.10g CPU, %s RAM and %s disk.",
                         o.role, o.cpus, size_text(o.ram_mb), size_text(o.disk_mb));
}

const struct verb admin_set_quota = {
    .name = "set_quota",
    .summary = "Set the quota of a role",
    .description = "The quota limits the resources of the role's production tasks on shared agents.",
    .options = options,
    .run_in = store,
};

static enum status increase(struct cluster *c)
{
    struct api_get_quota_args args = { str_c(o.role) };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_GET_QUOTA, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;
    const struct api_get_quota_result *found = r->result->get_quota_result;
    struct api_resource old = resources_sum(found ? found->quota : NULL);
    o.cpus += old.num_cpus;
    o.ram_mb += old.ram_mb;
    o.disk_mb += old.disk_mb;
    return store(c);
}

const struct verb admin_increase_quota = {
    .name = "increase_quota",
    .summary = "Increase the quota of a role",
    .options = options,
    .run_in = increase,
};
