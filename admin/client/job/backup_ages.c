#include "admin/client/job/backup_ages.h"

#include "admin/client/job/transfer_watch.h"
#include "admin/client/lib/output.h"
#include "core/thrift/job_key.h"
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
    if (item->error.p) return textf("; the last attempt has failed: %s", one_line(item->error));
    if (item->verify_error.p) return textf("; it could not be read back: %s", one_line(item->verify_error));
    if (item->pending) return "; a backup is in progress";
    return item->scheduled ? "" : "; its job has no \"data.backup\"";
}

static const char *load_text(const struct api_offsite_item *item)
{
    if (!item->dump) return "";

    const char *text = ", and no restore of it has been rehearsed";
    long long secs = (item->load_duration_ms + 999) / 1000;
    if (item->has_loaded_ms)
        text = textf(", loaded %s ago in %lld%s", age_text(item->loaded_ms), secs < 120 ? secs : (secs + 30) / 60,
                     secs < 120 ? "s" : "m");
    if (item->load_error.p) return textf("%s; its dump does not load: %s", text, one_line(item->load_error));
    if (item->load_skipped.p)
        return textf("%s; the last rehearsal was skipped: %s", text, one_line(item->load_skipped));
    return text;
}

static const char *describe_item(const struct cluster *c, const struct api_offsite_status *status,
                                 const struct api_offsite_item *item)
{
    const char *name = item_name(c, item), *remark = remark_on(status, item);
    if (!item->has_copied_ms) return textf("%s has no backup%s.", name, remark);
    return textf("%s was backed up %s ago%s%s.", name, age_text(item->copied_ms), load_text(item), remark);
}

/* A list of data, of which the first few are named. */
struct names {
    struct buf text;
    uint32_t n;
    bool wants_only_production;
};

static void add_name(struct names *names, const struct cluster *c, const struct api_job_key *job, int32_t instance)
{
    if (names->wants_only_production && !job_is_production(job)) return;
    if (names->n++ < MOST_NAMED) buf_addf(&names->text, ", %s", data_name(c, job, instance));
}

/* Releases the names. Returns NULL if there are none. */
static const char *sentence_of(struct names *names, const char *beginning)
{
    if (!names->n) return NULL;
    if (names->n > MOST_NAMED) buf_addf(&names->text, " and %u more", names->n - MOST_NAMED);
    return textf("%s, there is no backup of %s.", beginning, buf_take(&names->text, &client.arena).p + 2);
}

/* For a cluster without off-site copies. NULL if there is no data. */
static const char *describe_all_data(struct names *names, const struct cluster *c, const struct api_volumes_result *r)
{
    for (const struct api_persistent_volume *v = r->volumes; v < r->volumes + r->n_volumes; v++)
        if (!v->spare && !v->lost && v->state == API_VOLUME_STATE_READY) add_name(names, c, v->job, v->instance);
    for (const struct api_shared_directory *d = r->directories; d < r->directories + r->n_directories; d++)
        if (!d->lost && !d->absent) add_name(names, c, d->key, SHARED_DIRECTORY);
    return sentence_of(names, "Without -offsite_file");
}

const char *backup_lacking_in_production(const struct cluster *c, const struct api_volumes_result *r)
{
    struct names names = { .wants_only_production = true };
    if (!r->offsite) return describe_all_data(&names, c, r);

    /* A cluster that only reads copies keeps no records of them. */
    if (r->offsite->read_only) return NULL;

    /* Data with a schedule is left out, because it becomes a problem if its first copy is overdue. */
    for (const struct api_offsite_item *it = r->offsite->items; it < r->offsite->items + r->offsite->n_items; it++)
        if (it->job && !it->scheduled && !it->has_copied_ms) add_name(&names, c, it->job, it->instance);
    return sentence_of(&names, "Without \"data.backup\"");
}

struct texts backup_ages(const struct cluster *c, const struct api_volumes_result *r)
{
    struct texts lines = { 0 };
    for (uint32_t i = 0; r->offsite && i < r->offsite->n_items; i++)
        texts_add(&lines, describe_item(c, r->offsite, &r->offsite->items[i]));
    const char *unprotected = r->offsite ? NULL : describe_all_data(&(struct names){ 0 }, c, r);
    if (unprotected) texts_add(&lines, unprotected);
    return lines;
}
