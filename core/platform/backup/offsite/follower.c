/* The files are never older than the rows that name them. So after each scheduled backup of a volume, the shared
 * directories of its environment follow, unless they have a schedule of their own. Those copies have their own lane,
 * give way to other work, and take at most a quarter of the time. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/base/order.h"
#include "core/volumes/directories.h"

enum { REST_PER_WORK = 3 };

/* After a copy that has given way. The other work seldom ends sooner. */
#define YIELDED_REST_MS MINUTE_MS
/* No copy lasts long enough for a longer one, so that comes from a wrong clock. */
#define LONGEST_REST_MS (2 * DAY_MS)

void offsite_note_rows_copied(struct sched *s, const struct api_job_key *job)
{
    for (const struct api_shared_directory *d = NULL; (d = directory_next(s->store, d));) {
        if (!job_keys_share_environment(d->key, job)) continue;
        struct item it = offsite_item(s, d->key, SHARED_DIRECTORY);
        if (!it.series.p || it.n_own_schedules) continue;
        THRIFT_SET(&it.stored, rows_copied_ms, s->wall_ms);
        offsite_save_item(s, &it);
    }
}

int64_t offsite_follow_due_ms(struct sched *s, struct item *it)
{
    if (!it->stored.rows_copied_ms || it->n_own_schedules) return NEVER;

    /* A requested copy serves the same purpose. */
    if (it->stored.has_request) return NEVER;

    int64_t rested_ms = offsite_repository(s)->follower_rests_until_ms;
    if (rested_ms > s->wall_ms + LONGEST_REST_MS) rested_ms = 0;
    int64_t due_ms = max_i64(rested_ms, offsite_retry_ms(it));
    if (due_ms > s->wall_ms) return due_ms;

    if (offsite_obstacle_to_schedule(s, it).p) return s->wall_ms + OBSTACLE_POLL_MS;
    return min_i64(it->api->copied_ms, s->wall_ms);
}

void offsite_rest_follower(struct sched *s)
{
    const struct lane *lane = &s->offsite->lanes[LANE_FOLLOWER];
    int64_t rest_ms = REST_PER_WORK * (s->mono_ms - lane->opened_ms);
    if (lane->has_given_way) rest_ms = max_i64(rest_ms, YIELDED_REST_MS);

    struct api_stored_repository *r = offsite_repository(s);
    THRIFT_SET(r, follower_rests_until_ms, s->wall_ms + rest_ms);
    offsite_save_repository(s, r);
}
