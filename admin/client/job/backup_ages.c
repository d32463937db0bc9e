#include "admin/client/job/backup_ages.h"

#include "admin/client/job/transfer_watch.h"
#include "admin/client/lib/output.h"
#include "core/thrift/task_data.h"

enum { MOST_NAMED = 10 };

static const char *item_name(const struct cluster *c, const struct api_offsite_item *item)
{
    if (!item->job) return "The scheduler's state";
    return data_name(c, item->job, item->kind == API_OFFSITE_KIND_DIRECTORY ? SHARED_DIRECTORY : item->instance);
}

static const char *remark_on(const struct api_offsite_status *status, const struct api_offsite_item *item)
{
    if (status->read_only) return "; the scheduler has -offsite_read_only";
    if (item->error.p) return arena_strf(&client.arena, "; the last attempt has failed: %s", one_line(item->error)).p;
    if (item->verify_error.p)
        return arena_strf(&client.arena, "; it could not be read back: %s", one_line(item->verify_error)).p;
    if (item->pending) return "; a backup is in progress";
    return item->scheduled ? "" : "; its job has no \"data.backup\"";
}

static const char *describe_item(const struct cluster *c, const struct api_offsite_status *status,
                                 const struct api_offsite_item *item)
{
    const char *name = item_name(c, item), *remark = remark_on(status, item);
    if (!item->has_copied_ms) return arena_strf(&client.arena, "%s has no backup%s.", name, remark).p;
    return arena_strf(&client.arena, "%s was backed up %s ago%s.", name, age_text(item->copied_ms), remark).p;
}

/* NULL if there is no data. */
static const char *describe_unprotected(const struct cluster *c, const struct api_volumes_result *r)
{
    struct buf names = { 0 };
    uint32_t n = 0;
    for (uint32_t i = 0; i < r->n_volumes; i++) {
        const struct api_persistent_volume *v = &r->volumes[i];
        if (v->spare || v->lost || v->state != API_VOLUME_STATE_READY) continue;
        if (n++ < MOST_NAMED) buf_addf(&names, ", %s", data_name(c, v->job, v->instance));
    }
    for (uint32_t i = 0; i < r->n_directories; i++) {
        const struct api_shared_directory *d = &r->directories[i];
        if (d->lost || d->absent) continue;
        if (n++ < MOST_NAMED) buf_addf(&names, ", %s", data_name(c, d->key, SHARED_DIRECTORY));
    }
    if (!n) return NULL;

    if (n > MOST_NAMED) buf_addf(&names, " and %u more", n - MOST_NAMED);
    struct str text =
        arena_strf(&client.arena, "Without -offsite_file, there is no backup of %s.", buf_cstr(&names) + 2);
    buf_release(&names);
    return text.p;
}

struct texts backup_ages(const struct cluster *c, const struct api_volumes_result *r)
{
    uint32_t n_items = r->offsite ? r->offsite->n_items : 0;
    struct texts lines = { .v = ARENA_ARRAY(&client.arena, const char *, (size_t)n_items + 1) };
    for (uint32_t i = 0; i < n_items; i++) lines.v[lines.n++] = describe_item(c, r->offsite, &r->offsite->items[i]);

    const char *unprotected = r->offsite ? NULL : describe_unprotected(c, r);
    if (unprotected) lines.v[lines.n++] = unprotected;
    return lines;
}
