/* getQuota, setQuota. */
#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/quota/quota.h"
#include "core/sched/long_command.h"
#include "core/thrift/job_key.h"

#include <math.h>

struct api_resource_aggregate *quota_aggregate(struct command *c, struct usage u)
{
    struct api_resource_aggregate *a = ARENA_NEW(c->a, struct api_resource_aggregate);
    *a = (struct api_resource_aggregate){ .has_resources = true, .n_resources = 3 };
    a->resources = ARENA_ARRAY(c->a, struct api_resource, 3);
    a->resources[0] = (struct api_resource){ .has_num_cpus = true, .num_cpus = (double)u.cpus / 1000 };
    a->resources[1] = (struct api_resource){ .has_ram_mb = true, .ram_mb = u.ram_mb };
    a->resources[2] = (struct api_resource){ .has_disk_mb = true, .disk_mb = u.disk_mb };
    return a;
}

void cmd_get_quota(struct command *c)
{
    struct str role = ((const struct api_get_quota_args *)c->args)->owner_role;
    if (!command_not_blank(c, role) || !command_ready(c)) return;
    const struct api_resource_aggregate *quota = store_quota(c->s->store, role);
    struct api_get_quota_result *r = ARENA_NEW(c->a, struct api_get_quota_result);
    r->quota =
        quota ? thrift_clone(&api_resource_aggregate_desc, quota, c->a) : quota_aggregate(c, (struct usage){ 0 });
    r->prod_shared_consumption = quota_aggregate(c, quota_used(c->s, role, QUOTA_PROD_SHARED));
    r->non_prod_shared_consumption = quota_aggregate(c, quota_used(c->s, role, QUOTA_NON_PROD_SHARED));
    r->prod_dedicated_consumption = quota_aggregate(c, quota_used(c->s, role, QUOTA_PROD_DEDICATED));
    r->non_prod_dedicated_consumption = quota_aggregate(c, quota_used(c->s, role, QUOTA_NON_PROD_DEDICATED));
    command_result(c)->get_quota_result = r;
}

/* ---------------- setQuota ---------------- */

/* "IResourceAggregate{resources=[IResource{setField=NUM_CPUS, value=1.0}, ...]}" */
static struct str aggregate_text(const struct api_resource_aggregate *a, struct arena *arena)
{
    struct buf b = { 0 };
    buf_adds(&b, "IResourceAggregate{resources=[");
    for (uint32_t i = 0; i < a->n_resources; i++) {
        const struct api_resource *r = &a->resources[i];
        buf_addf(&b, "%sIResource{setField=%s, value=", i ? ", " : "",
                 r->has_num_cpus ? "NUM_CPUS"
                 : r->has_ram_mb ? "RAM_MB"
                                 : "DISK_MB");
        if (r->has_num_cpus)
            java_double(&b, r->num_cpus);
        else
            text_i64(&b, r->has_ram_mb ? r->ram_mb : r->disk_mb);
        buf_addc(&b, '}');
    }
    buf_adds(&b, "]}");
    return buf_take(&b, arena);
}

/* No job can have another role. */
static bool role_ok(struct command *c, struct str role)
{
    if (role.n > LIMIT_IDENTIFIER_BYTES)
        return REJECT(c, "ownerRole: must have at most %d bytes (got %u)", LIMIT_IDENTIFIER_BYTES, role.n);
    return identifier_valid(role) || REJECT(c, "Invalid role name: %.*s", STR_ARG(role));
}

static bool kinds_ok(struct command *c, const struct api_resource_aggregate *quota)
{
    if (quota->n_resources > 3) return command_fail(c, command_argument_error(c), "Too many resource values in quota.");
    bool cpus = false, ram = false, disk = false;
    for (uint32_t i = 0; i < quota->n_resources; i++) {
        cpus |= quota->resources[i].has_num_cpus;
        ram |= quota->resources[i].has_ram_mb;
        disk |= quota->resources[i].has_disk_mb;
    }
    return (cpus && ram && disk) ||
           command_fail(c, command_argument_error(c), "Quota resources must be exactly: [CPUS, RAM_MB, DISK_MB]");
}

static bool values_ok(struct command *c, const struct api_resource_aggregate *quota)
{
    bool finite = true, negative = false;
    for (uint32_t i = 0; i < quota->n_resources; i++) {
        const struct api_resource *r = &quota->resources[i];
        finite &= isfinite(r->num_cpus);
        negative |= r->num_cpus < 0 || r->ram_mb < 0 || r->disk_mb < 0;
    }
    if (finite && !negative) return true;
    struct str text = aggregate_text(quota, c->a);
    return REJECT(c, "%s values in: %.*s", negative ? "Negative" : "Invalid", STR_ARG(text));
}

static bool covers_usage(struct command *c, struct str role, const struct api_resource_aggregate *quota)
{
    struct usage used = quota_used(c->s, role, QUOTA_PROD_SHARED), amount = quota_amount(quota);
    if (amount.cpus >= used.cpus && amount.ram_mb >= used.ram_mb && amount.disk_mb >= used.disk_mb) return true;
    struct str text = aggregate_text(quota, c->a);
    struct buf cpus = { 0 };
    java_double(&cpus, (double)used.cpus / 1000);
    REJECT(c,
           "Quota: %.*s is less then current prod reservation: "
           "ResourceBag{resourceVectors={RAM_MB=%lld.0, CPUS=%s, DISK_MB=%lld.0}}",
           STR_ARG(text), (long long)used.ram_mb, buf_cstr(&cpus), (long long)used.disk_mb);
    buf_release(&cpus);
    return false;
}

enum { QUOTA_BYTES = 64 + LIMIT_IDENTIFIER_BYTES }; /* in a snapshot, at most */

void cmd_set_quota(struct command *c)
{
    const struct api_set_quota_args *args = c->args;
    if (!command_not_blank(c, args->owner_role)) return;
    struct api_resource_aggregate *quota = command_normal(c, &api_resource_aggregate_desc, args->quota);
    if (!quota) {
        command_fail_blank(c);
        return;
    }
    size_t new_bytes = store_quota(c->s->store, args->owner_role) ? 0 : QUOTA_BYTES;
    if (!command_ready(c) || !role_ok(c, args->owner_role) || !kinds_ok(c, quota) || !values_ok(c, quota) ||
        !covers_usage(c, args->owner_role, quota) || !long_command_fits(c, new_bytes) ||
        command_is_dry(c, "set the quota."))
        return;
    struct api_save_quota save = { .role = args->owner_role, .quota = quota };
    step_record(&c->s->step, &(struct api_op){ .save_quota = &save });
    usage_stats_role_changed(c->s, args->owner_role);
}
