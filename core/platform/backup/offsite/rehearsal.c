/* A dump counts when it has been loaded. This file decides when that is tried, and records the outcome. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/base/logline.h"

#define EVERY_MS (7 * DAY_MS)
#define AFTER_ERROR_MS (6 * HOUR_MS)
#define AFTER_SKIP_MS HOUR_MS
#define AFTER_FAILOVER_MS (5 * MINUTE_MS)
#define AFTER_GIVING_WAY_MS (MINUTE_MS / 4)

/* ---------------- when it is due ---------------- */

int64_t offsite_rehearsal_due_ms(const struct sched *s, const struct item *it)
{
    /* A copy from before the data was lost has no series, and may have been removed since. */
    if (!it->api->rehearsed || !it->api->dump || !it->api->copy_id.p || !it->stored.series.p) return NEVER;

    /* A later time comes from a wrong clock. */
    return it->stored.rehearsal_due_ms > s->wall_ms + EVERY_MS ? 0 : it->stored.rehearsal_due_ms;
}

static bool has_migrated_since(const struct sched *s, const struct api_job_key *job, int64_t since_ms)
{
    const struct api_feature_record *r = NULL;
    while ((r = store_next_record(s->store, API_RECORD_KIND_RELEASE, r))) {
        const struct api_release *release = r->release ? r->release->info : NULL;
        const struct api_job_key *key = release ? release->application : NULL;
        if (!key || !job_keys_share_environment(key, job)) continue;

        for (uint32_t i = 0; i < release->n_jobs; i++) {
            const struct api_release_job *j = &release->jobs[i];
            if (j->action == API_RELEASE_ACTION_RUN && j->started_ms && j->finished_ms >= since_ms) return true;
        }
    }
    return false;
}

void offsite_plan_rehearsal(struct sched *s, struct item *it, bool begins_series)
{
    if (!it->api->rehearsed) return;
    if (begins_series || it->api->load_error.p || has_migrated_since(s, it->api->job, it->api->copied_ms))
        it->stored.rehearsal_due_ms = 0;
}

/* ---------------- the outcome ---------------- */

/* Returns the time until the next attempt. */
static int64_t note_outcome(struct sched *s, struct item *it, const struct lane *lane, struct str error)
{
    struct str id = lane->work->transfer_id;
    const struct api_volume_transfer *t = transfer_find(s, id);
    if (!error.p) {
        it->api->load_error = it->api->load_skipped = (struct str){ 0 };
        it->api->loaded_copy_id = lane->work->copy_id;
        THRIFT_SET(it->api, loaded_ms, s->wall_ms);
        THRIFT_SET(it->api, load_duration_ms, s->wall_ms - lane->began_ms);
        return EVERY_MS;
    }
    if (transfer_has_given_way(s, id) || lane->has_given_way) return AFTER_GIVING_WAY_MS;

    if (t && transfer_blames_dump(s, id)) {
        it->api->load_error = error;
        it->api->load_skipped = (struct str){ 0 };
        return AFTER_ERROR_MS;
    }
    it->api->load_skipped = error;
    return AFTER_SKIP_MS;
}

static void on_rehearsed(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    logline(result->error.p ? LOG_WARN : LOG_INFO, "offsite-rehearsal", "item=%s copy=%s why=%s", lane->work->item.p,
            log_value(lane->work->copy_id).text, log_value(result->error.p ? result->error : STR("")).text);

    /* The outcome says nothing about data that has been replaced meanwhile. */
    struct item it;
    if (!lane->is_own_rehearsal || !offsite_find_item(s, lane->work->item, &it)) return;
    if (!str_eq(it.stored.series, lane->work->series)) return;

    /* A newer copy may have made the next one due already. */
    int64_t pause_ms = note_outcome(s, &it, lane, result->error);
    if (it.stored.rehearsal_due_ms) THRIFT_SET(&it.stored, rehearsal_due_ms, s->wall_ms + pause_ms);
    offsite_save_item(s, &it);
}

/* ---------------- starting one ---------------- */

void offsite_feed_rehearsal(struct sched *s, struct lane *lane, struct offsite_work work, bool is_own)
{
    struct item it;
    lane->is_own_rehearsal = is_own && offsite_mode(s) == OFFSITE_ON && offsite_find_item(s, work.item, &it) &&
                             it.api->dump && it.api->copy_id.p && str_has_prefix(work.copy_id, it.api->copy_id.p);
    if (lane->is_own_rehearsal) {
        work.series = it.stored.series;
        transfer_expect_directories(s, work.transfer_id, it.stored.dumped_directories);
        THRIFT_SET(&it.stored, rehearsal_due_ms, s->wall_ms + AFTER_FAILOVER_MS);
        offsite_save_item(s, &it);
    }
    lane->began_ms = s->wall_ms;
    lane_start(s, lane, work, DAY_MS, on_rehearsed);
}

void offsite_start_rehearsal(struct sched *s)
{
    struct offsite *all = s->offsite;
    struct item it;
    if (all->lanes[LANE_REHEARSAL].work || all->lanes[LANE_REQUESTED_REHEARSAL].work || !s->connected) return;
    if (!offsite_find_item(s, str_c(buf_cstr(&all->to_rehearse.key)), &it)) return;
    if (offsite_rehearsal_due_ms(s, &it) > s->wall_ms) return;

    struct transfer_refusal refusal;
    struct transfer_request request = { .kind = API_TRANSFER_KIND_IMPORT,
                                        .job = it.api->job,
                                        .instance = it.instance,
                                        .user = STR("the scheduler"),
                                        .is_offsite = true,
                                        .is_rehearsal = true };
    const struct api_volume_transfer *t = transfer_start(s, &request, &refusal);
    if (t) {
        struct offsite_work work = {
            .task = OFFSITE_RESTORE, .item = it.key, .transfer_id = t->id, .copy_id = it.api->copy_id
        };
        offsite_feed_rehearsal(s, &all->lanes[LANE_REHEARSAL], work, true);
        return;
    }

    /* Postpone it, so that the other items get their turn. */
    bool will_pass = refusal.kind != REFUSED_INVALID;
    if (!will_pass) it.api->load_skipped = (struct str){ refusal.why.p, refusal.why.n - 1 };
    THRIFT_SET(&it.stored, rehearsal_due_ms, s->wall_ms + (will_pass ? AFTER_GIVING_WAY_MS : AFTER_SKIP_MS));
    offsite_save_item(s, &it);
    offsite_sweep_soon(s);
}
