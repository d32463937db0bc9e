/* The work between backups: reading copies back, forgetting old ones, and freeing their space. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/base/logline.h"
#include "core/platform/backup/offsite/retention.h"

#include <assert.h>

#define VERIFY_EVERY_MS (7 * DAY_MS)
#define VERIFY_RETRY_MS (6 * HOUR_MS)
#define VERIFY_LIMIT_MS DAY_MS
#define PRUNE_EVERY_MS DAY_MS
#define KEEP_UPLOADS_MS (14 * DAY_MS)
#define CLEANUP_LIMIT_MS HOUR_MS
#define CLEANUP_RETRY_MS (35 * MINUTE_MS) /* restic calls a lock stale after 30 */

/* ---------------- verification ---------------- */

int64_t offsite_verify_due_ms(const struct item *it)
{
    int64_t attempt_ms = it->stored.verify_attempt_ms;
    if (!it->api->copy_id.p) return NEVER;

    /* Do not verify a copy from before the data was lost: the former cluster may have replaced it with a newer one. */
    if (!it->stored.series.p) return NEVER;

    if (!attempt_ms) return it->api->copied_ms;
    if (!it->api->verify_error.p) return attempt_ms + VERIFY_EVERY_MS;

    /* After a failure, verify again even if there is a newer copy, since that may share the corrupt parts. */
    return it->api->copied_ms > attempt_ms ? it->api->copied_ms : attempt_ms + VERIFY_RETRY_MS;
}

static void on_verified(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    struct item it;
    if (!offsite_find_item(s, lane->work->item, &it) || !it.api->copy_id.p) return;

    struct str error = result->error;
    if (!error.p && str_eq(it.api->copy_id, lane->work->copy_id) && result->bytes != it.api->bytes)
        error = STR("its size has changed");

    it.api->verify_error = error;
    THRIFT_SET(&it.stored, verify_attempt_ms, lane->began_ms);
    if (!error.p) THRIFT_SET(it.api, verified_ms, s->wall_ms);
    offsite_save_item(s, &it);
    if (error.p) logline(LOG_WARN, "offsite-verify-failed", "item=%s why=%s", it.key.p, log_value(error).text);
}

/* ---------------- cleanup ---------------- */

bool offsite_needs_retention(const struct item *it)
{
    /* Remove old copies only if the item has a schedule, whose policy says which to keep. Remove none after a failed
     * verification or load, when an old copy may be the only good one. */
    if (it->api->verify_error.p || it->api->load_error.p) return false;
    return it->stored.needs_retention && offsite_newest_copy(it).id.p && it->api->scheduled;
}

static void note_cleanup(struct sched *s, const struct lane *lane, struct str error)
{
    struct api_stored_repository *r = offsite_repository(s);
    if (error.p) {
        if (!r->cleanup_error.p) THRIFT_SET(r, cleanup_failing_since_ms, s->wall_ms);
        THRIFT_SET(r, cleanup_failed_ms, s->wall_ms);
        logline(LOG_WARN, "offsite-cleanup-failed", "why=%s", log_value(error).text);
    } else if (lane_runs(lane, OFFSITE_PRUNE)) {
        THRIFT_SET(r, pruned_ms, s->wall_ms);
        logline(LOG_INFO, "offsite-pruned", "ms=%lld", (long long)(s->wall_ms - lane->began_ms));
    }
    r->cleanup_error = error;
    offsite_save_repository(s, r);
}

static void end_retention(struct sched *s, struct item *it)
{
    it->stored.needs_retention = false;
    offsite_save_item(s, it);
}

static void on_cleaned(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    struct item it;
    note_cleanup(s, lane, result->error);
    if (!result->error.p && offsite_find_item(s, lane->work->item, &it)) end_retention(s, &it);
}

static void on_listed(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    if (!result->error.p && str_eq(lane->work->item, STATE_KEY)) s->offsite->rival = result->rival;
    if (s->offsite->traits.is_append_only) return;

    struct item it;
    struct str error = result->error.p ? result->error : lane->why_cancelled;
    if (error.p) note_cleanup(s, lane, error);
    if (error.p || !offsite_find_item(s, lane->work->item, &it) || !offsite_needs_retention(&it)) return;

    /* Consider only the copy that has just been made, and those after it in the list. If it is missing, remove nothing.
     * Copies before it come from a clock that was ahead, and stay. */
    struct api_offsite_copy *own = ARENA_ARRAY(&s->step.scratch, struct api_offsite_copy, result->list.n_copies);
    struct newest_copy newest = offsite_newest_copy(&it);
    uint32_t n = 0;
    for (uint32_t i = 0; i < result->list.n_copies; i++) {
        const struct api_offsite_copy *copy = &result->list.copies[i];
        if (!str_eq(copy->cluster_id, lane->work->cluster) || !str_eq(copy->series, newest.series)) continue;
        if (n || str_has_prefix(copy->id, newest.id.p)) own[n++] = *copy;
    }

    struct str *ids = ARENA_ARRAY(&s->step.scratch, struct str, n);
    uint32_t n_ids = retention_select(own, n, &it.policy, it.zone, ids), n_old = 0;
    for (uint32_t i = 0, k = 0; k < n_ids; i++) {
        if (!str_eq(own[i].id, ids[k])) continue;
        k++;

        /* Keep the last dump that is known to load. */
        if (!it.api->loaded_copy_id.n || !str_has_prefix(own[i].id, it.api->loaded_copy_id.p)) own[n_old++] = own[i];
    }

    struct offsite_work work = offsite_work_of_removal(own, n_old, &s->step.scratch);
    work.item = it.key;
    if (work.n_names)
        lane_start(s, lane, work, CLEANUP_LIMIT_MS, on_cleaned);
    else
        end_retention(s, &it);
}

/* ---------------- unfinished uploads ---------------- */

void offsite_keep_uploads(struct sched *s, const struct item *it)
{
    s->offsite->needs_index = true;

    /* Postpone the daily prune beyond the next night's attempt. That ends after KEEP_UPLOADS_MS, so that a backup that
     * never succeeds cannot fill the repository. */
    if (s->wall_ms - it->stored.failing_since_ms > KEEP_UPLOADS_MS) return;
    struct api_stored_repository *r = offsite_repository(s);
    THRIFT_SET(r, pruned_ms, s->wall_ms);
    offsite_save_repository(s, r);
}

/* Only logs a failure, which costs no more than a repeated upload. */
static void on_reindexed(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    (void)s, (void)lane;
    if (result->error.p) logline(LOG_WARN, "offsite-reindex-failed", "why=%s", log_value(result->error).text);
}

/* ---------------- choosing ---------------- */

/* Whether the time lies within the last span_ms. A time in the future comes from a wrong clock, and does not. */
static bool is_within(const struct sched *s, int64_t time_ms, int64_t span_ms)
{
    return time_ms <= s->wall_ms && time_ms > s->wall_ms - span_ms;
}

static bool may_clean_up(const struct sched *s, const struct api_stored_repository *r)
{
    /* Start no cleanup during a restore, which takes no lock that would protect the data that it reads. */
    for (int i = LANE_REHEARSAL; i < LANES; i++)
        if (s->offsite->lanes[i].work) return false;
    return r->id.p && !(r->cleanup_error.p && is_within(s, r->cleanup_failed_ms, CLEANUP_RETRY_MS));
}

/* Lists the item's copies, and then removes those that are too old. */
static void start_listing(struct sched *s, struct lane *lane, const struct item *it)
{
    struct offsite_work work = { .task = OFFSITE_LIST, .item = it->key, .cluster = offsite_repository(s)->cluster_id };

    /* List all series of the state, because a rival has its own. */
    if (it->api->job)
        work.series = offsite_newest_copy(it).series;
    else
        s->offsite->listed_state_ms = it->api->copied_ms;
    lane_start(s, lane, work, CLEANUP_LIMIT_MS, on_listed);
}

void offsite_start_upkeep(struct sched *s)
{
    struct offsite *all = s->offsite;
    struct lane *lane = &all->lanes[LANE_UPKEEP];
    assert(!lane->work && !all->lanes[LANE_STATE].work && !all->lanes[LANE_DATA].work);
    lane->began_ms = s->wall_ms;

    struct item it;
    if (offsite_find_item(s, str_c(buf_cstr(&all->to_verify.key)), &it) && offsite_verify_due_ms(&it) <= s->wall_ms) {
        struct offsite_work work = { .task = OFFSITE_VERIFY, .item = it.key, .copy_id = it.api->copy_id };
        lane_start(s, lane, work, VERIFY_LIMIT_MS, on_verified);
        return;
    }

    const struct api_stored_repository *r = offsite_repository(s);
    if (!may_clean_up(s, r)) return;

    /* Look for a rival after each copy of the state, and under a new leader. */
    if (offsite_find_item(s, STATE_KEY, &it) && it.api->copied_ms != all->listed_state_ms) {
        start_listing(s, lane, &it);
        return;
    }
    if (all->traits.is_append_only) return;

    if (all->needs_index) {
        all->needs_index = false;
        lane_start(s, lane, (struct offsite_work){ .task = OFFSITE_REINDEX }, CLEANUP_LIMIT_MS, on_reindexed);
        return;
    }

    /* Prune even while backups fail: it removes no copy, and the remains of failed backups may have filled the
     * repository. */
    if (!is_within(s, r->pruned_ms, PRUNE_EVERY_MS)) {
        lane_start(s, lane, (struct offsite_work){ .task = OFFSITE_PRUNE }, CLEANUP_LIMIT_MS, on_cleaned);
        return;
    }

    if (offsite_find_item(s, str_c(buf_cstr(&all->to_retain.key)), &it) && offsite_needs_retention(&it))
        start_listing(s, lane, &it);
}
