#include "admin/server/backup/inventory.h"

#include "core/base/order.h"
#include "core/json/write.h"
#include "core/thrift/job_key.h"

#include <stdlib.h>

struct item {
    struct str name;   /* first, for compare_str(); unique within its kind; unset: the row is not of this kind */
    const void *value; /* what is compared */
};

struct items {
    struct item *v; /* by name */
    uint32_t n;
};

/* ---------------- the kinds ---------------- */

static struct item whole_record(const void *row, struct arena *a)
{
    (void)a;
    const struct record_row *record = row;
    return (struct item){ record->key, record->value };
}

static struct item stopped_job(const void *row, struct arena *a)
{
    const struct record_row *record = row;
    const struct api_job_record *job = record->value;
    if (job->goal != API_JOB_GOAL_STOPPED) return (struct item){ 0 };

    /* Only what it would start as. */
    struct api_job_record *value = ARENA_NEW(a, struct api_job_record);
    value->stopped = job->stopped;
    THRIFT_SET(value, instances, job->instances);
    THRIFT_SET(value, release, job->release);
    return (struct item){ record->key, value };
}

static struct item secret(const void *row, struct arena *a)
{
    const struct api_stored_secret *s = ((const struct record_row *)row)->value;
    return (struct item){ arena_strf(a, "%.*s/%.*s", STR_ARG(s->role), STR_ARG(s->name)), s };
}

static struct item environment_secret(const void *row, struct arena *a)
{
    (void)a;
    const struct api_feature_record *r = ((const struct record_row *)row)->value;
    if (r->kind != API_RECORD_KIND_ENVIRONMENT_SECRET) return (struct item){ 0 };
    return (struct item){ r->key, r->environment_secret };
}

static struct item volume(const void *row, struct arena *a)
{
    const struct api_persistent_volume *v = ((const struct record_row *)row)->value;
    if (v->state == API_VOLUME_STATE_DELETED) return (struct item){ 0 };
    return (struct item){ arena_strf(a, "%s/%d (%.*s)", job_key_text(v->job, a).p, v->instance, STR_ARG(v->id)), v };
}

static struct item active_update(const void *row, struct arena *a)
{
    (void)a;
    const struct update_row *update = row;
    if (!update_is_active(&update->details)) return (struct item){ 0 };
    return (struct item){ update->key, &update->details };
}

static struct item host_in_maintenance(const void *row, struct arena *a)
{
    const struct api_host_attributes *host = ((const struct record_row *)row)->value;
    if (!host->has_mode || host->mode == API_MAINTENANCE_MODE_NONE) return (struct item){ 0 };

    /* Only the mode: the attributes come back with the agent's next offer. */
    struct api_host_status *value = ARENA_NEW(a, struct api_host_status);
    THRIFT_SET(value, mode, host->mode);
    return (struct item){ host->host, value };
}

static const struct kind {
    const char *name, *count_field;
    enum image_part part;
    struct item (*item_of)(const void *row, struct arena *a);
    const struct tdesc *desc; /* of item.value */
} kinds[] = {
    { "cron job", "cron_jobs", IMAGE_CRON_JOBS, whole_record, &api_job_configuration_desc },
    { "stopped job", "stopped_jobs", IMAGE_JOB_RECORDS, stopped_job, &api_job_record_desc },
    { "quota", "quotas", IMAGE_QUOTAS, whole_record, &api_resource_aggregate_desc },
    { "secret", "secrets", IMAGE_SECRETS, secret, &api_stored_secret_desc },
    { "environment secret", "environment_secrets", IMAGE_FEATURE_RECORDS, environment_secret, &api_stored_secret_desc },
    { "volume", "volumes", IMAGE_VOLUMES, volume, &api_persistent_volume_desc },
    { "active update", "active_updates", IMAGE_UPDATES, active_update, &api_job_update_details_desc },
    { "host in maintenance", "hosts_in_maintenance", IMAGE_HOSTS, host_in_maintenance, &api_host_status_desc },
};
enum { KINDS = sizeof(kinds) / sizeof(*kinds) };

static struct items list_items(const struct image *image, const struct kind *kind, struct arena *a)
{
    struct items all = { .v = ARENA_ARRAY(a, struct item, image_count(image, kind->part)) };
    uint32_t at = 0;
    for (const void *row; (row = image_next_row(image, kind->part, &at));) {
        struct item item = kind->item_of(row, a);
        if (item.name.p) all.v[all.n++] = item;
    }
    if (all.n) qsort(all.v, all.n, sizeof(*all.v), compare_str);
    return all;
}

void inventory_add_counts(const struct image *image, struct buf *out)
{
    struct arena a = { 0 };
    for (const struct kind *kind = kinds; kind < kinds + KINDS; kind++)
        json_add_int_field(out, kind->count_field, list_items(image, kind, &a).n);
    arena_release(&a);
}

/* ---------------- comparing ---------------- */

static void add_difference(struct api_recovery_plan *plan, const char *kind, struct str name,
                           enum api_recovery_effect effect, struct arena *a)
{
    struct api_recovery_difference *d = &plan->differences[plan->n_differences++];
    d->kind = str_c(kind);
    d->name = arena_str(a, name);
    THRIFT_SET(d, effect, effect);
}

static const struct item *find_item(struct items all, const struct item *wanted)
{
    if (!all.n) return NULL;
    return bsearch(wanted, all.v, all.n, sizeof(*all.v), compare_str);
}

static void compare_kind(struct api_recovery_plan *plan, const struct kind *kind, struct items present,
                         struct items backup, struct arena *a)
{
    for (uint32_t i = 0; i < present.n; i++) {
        const struct item *item = &present.v[i];
        const struct item *saved = find_item(backup, item);
        if (!saved)
            add_difference(plan, kind->name, item->name, API_RECOVERY_EFFECT_REMOVED, a);
        else if (thrift_compare(kind->desc, item->value, saved->value) != 0)
            add_difference(plan, kind->name, item->name, API_RECOVERY_EFFECT_CHANGED, a);
    }
    for (uint32_t i = 0; i < backup.n; i++) {
        const struct item *saved = &backup.v[i];
        if (!find_item(present, saved)) add_difference(plan, kind->name, saved->name, API_RECOVERY_EFFECT_ADDED, a);
    }
}

struct api_recovery_plan *inventory_compare(const struct image *present, const struct image *backup, struct arena *a)
{
    size_t most = 2; /* the framework ids */
    for (const struct kind *kind = kinds; kind < kinds + KINDS; kind++)
        most += image_count(present, kind->part) + image_count(backup, kind->part);
    struct api_recovery_plan *plan = ARENA_NEW(a, struct api_recovery_plan);
    THRIFT_SET(plan, differences, ARENA_ARRAY(a, struct api_recovery_difference, most));

    /* Another framework id usually means the backup of another cluster. */
    struct str present_id = present->rest.scheduler_metadata->framework_id;
    struct str backup_id = backup->rest.scheduler_metadata->framework_id;
    if (!str_eq(present_id, backup_id)) {
        if (present_id.p) add_difference(plan, "framework id", present_id, API_RECOVERY_EFFECT_REMOVED, a);
        if (backup_id.p) add_difference(plan, "framework id", backup_id, API_RECOVERY_EFFECT_ADDED, a);
    }

    for (const struct kind *kind = kinds; kind < kinds + KINDS; kind++)
        compare_kind(plan, kind, list_items(present, kind, a), list_items(backup, kind, a), a);
    return plan;
}
