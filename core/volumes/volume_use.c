#include "core/volumes/volume_use.h"

#include "core/thrift/job_key.h"
#include "core/volumes/volumes_impl.h"

#include <stdio.h>

enum { EXPIRED_PER_STEP = 200 };

#define METRIC_USED "volume_used_bytes_%s"
#define METRIC_SIZE "volume_size_mb_%s"

struct measured_volume {
    struct map_link by_id; /* first member */
    int64_t reported_ms;   /* on the monotonic clock */
    struct stat *used_bytes, *size_mb;
    bool keeps_image_files;
    char empty[OUTPUT_EMPTY_BYTES + 1];   /* volume_line.empty */
    char unnamed[OUTPUT_EMPTY_BYTES + 1]; /* volume_line.unnamed */
    char name[];                          /* ID/ROLE/ENVIRONMENT/NAME/INSTANCE */
};

static struct measured_volume *find_measured(const struct sched *s, struct str id)
{
    return (struct measured_volume *)map_find(&s->volumes->measured, id);
}

int64_t volume_used_bytes(const struct sched *s, const struct api_persistent_volume *v)
{
    const struct measured_volume *m = find_measured(s, v->id);
    return m ? stat_get(m->used_bytes) : -1;
}

int64_t volume_used_percent(const struct sched *s, const struct api_persistent_volume *v)
{
    int64_t bytes = volume_used_bytes(s, v);
    return bytes > 0 && v->size_mb > 0 ? data_percent(bytes, v->size_mb) : 0;
}

bool volume_lacks_files(const struct sched *s, const struct api_persistent_volume *v, struct str directory)
{
    const struct measured_volume *m = find_measured(s, v->id);
    return m && (str_is_one_of(STR("/"), m->empty) || str_is_one_of(directory, m->empty));
}

struct str volume_unnamed_paths(const struct sched *s, const struct api_persistent_volume *v)
{
    const struct measured_volume *m = find_measured(s, v->id);
    return m ? str_c(m->unnamed) : STR("");
}

bool volume_keeps_image_files(const struct sched *s, const struct api_persistent_volume *v)
{
    const struct measured_volume *m = find_measured(s, v->id);
    return m && m->keeps_image_files;
}

static struct measured_volume *new_measured(struct sched *s, const struct api_persistent_volume *v)
{
    struct arena *a = &s->step.scratch;
    struct str name = arena_strf(a, "%.*s/%s/%d", STR_ARG(v->id), job_key_text(v->job, a).p, v->instance);
    struct measured_volume *m = xcalloc(1, sizeof(*m) + name.n + 1);
    memcpy(m->name, name.p, name.n);
    m->used_bytes = stats_int_untracked(s->stats, arena_textf(a, METRIC_USED, m->name));
    m->size_mb = stats_int_untracked(s->stats, arena_textf(a, METRIC_SIZE, m->name));
    stat_set(m->size_mb, v->size_mb);
    return m;
}

static void forget_measured(struct sched *s, struct measured_volume *m)
{
    stats_remove(s->stats, arena_textf(&s->step.scratch, METRIC_USED, m->name));
    stats_remove(s->stats, arena_textf(&s->step.scratch, METRIC_SIZE, m->name));
    map_delete(&s->volumes->measured, m);
}

static void expire_reports(struct sched *s, struct sched_timer *t)
{
    for (int n = 0; s->volumes->measured.first; n++) {
        struct measured_volume *m = (struct measured_volume *)s->volumes->measured.first;
        int64_t left_ms = m->reported_ms + VOLUME_REPORT_KEPT_MS - s->mono_ms;
        if (left_ms > 0 || n == EXPIRED_PER_STEP) {
            sched_timer_set(s, t, TIMER_NEEDS_NOTHING, left_ms > 0 ? left_ms : 1, expire_reports);
            return;
        }

        const struct api_persistent_volume *v = store_volume(s->store, m->by_id.key);
        forget_measured(s, m);
        if (v) job_changed(s, v->job);
    }
}

/* A list that is too long is left out, since its last entry would be cut. */
static void keep_list(char kept[OUTPUT_EMPTY_BYTES + 1], struct str list)
{
    (void)snprintf(kept, OUTPUT_EMPTY_BYTES + 1, "%.*s", list.n <= OUTPUT_EMPTY_BYTES ? (int)list.n : 0, list.p);
}

static void note_use(struct sched *s, const struct api_persistent_volume *v, struct volume_line line)
{
    int64_t before = volume_used_percent(s, v);
    struct measured_volume *m = find_measured(s, v->id);
    if (m)
        map_remove(&s->volumes->measured, &m->by_id);
    else
        m = new_measured(s, v);
    map_add(&s->volumes->measured, &m->by_id, (struct str){ m->name, v->id.n });
    m->reported_ms = s->mono_ms;
    keep_list(m->empty, line.empty);
    keep_list(m->unnamed, line.unnamed);
    m->keeps_image_files = line.keeps_image_files;
    stat_set(m->used_bytes, line.used_bytes);

    /* The job's problem may begin, change or end. */
    int64_t now = volume_used_percent(s, v);
    if (now != before && (now >= VOLUME_RECOVERED_PERCENT || before >= VOLUME_RECOVERED_PERCENT))
        job_changed(s, v->job);
}

/* ---------------- events ---------------- */

void volume_use_on_report(struct sched *s, struct str lines)
{
    struct volume_line line;
    for (int n = 0; n < OUTPUT_MAX_VOLUMES && volume_line_next(&lines, &line); n++) {
        const struct api_persistent_volume *v = store_volume(s->store, line.id);
        if (!v || !volume_is_kept(v) || v->incomplete) continue;
        note_use(s, v, line);
    }
    expire_reports(s, &s->volumes->expiry);
}

void volume_use_on_record(struct sched *s, const struct api_persistent_volume *v)
{
    struct measured_volume *m = find_measured(s, v->id);
    if (!m) return;
    if (volume_is_kept(v))
        stat_set(m->size_mb, v->size_mb);
    else
        forget_measured(s, m);
    job_changed(s, v->job);
}
