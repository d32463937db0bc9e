/* One backup: when it is due, the check of the repository, the copy, and its outcome. */
#include "core/base/order.h"
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/base/logline.h"
#include "core/base/uuid.h"
#include "core/placement/agents/agent_roster.h"
#include "core/record/record.h"
#include "core/store/volume_records.h"

#include <assert.h>

#define OPEN_LIMIT_MS (2 * MINUTE_MS)
#define REQUEST_PATIENCE_MS (10 * MINUTE_MS)
#define STOP_WINDOW_MS (4 * HOUR_MS)
/* Changes within this time share one copy of the state. */
#define STATE_DELAY_MS (MINUTE_MS / 2)

struct lane *offsite_lane_of(struct sched *s, const struct item *it)
{
    if (!it->api->job) return &s->offsite->lanes[LANE_STATE];
    return &s->offsite->lanes[it->instance == SHARED_DIRECTORY ? LANE_DIRECTORY : LANE_DATA];
}

static bool is_follower(const struct sched *s, const struct lane *lane)
{
    return lane == &s->offsite->lanes[LANE_FOLLOWER];
}

/* The lane in which a backup of the item is running, or NULL. */
static struct lane *find_backup(struct sched *s, struct str key)
{
    for (struct lane *lane = &s->offsite->lanes[LANE_STATE]; lane <= &s->offsite->lanes[LANE_FOLLOWER]; lane++)
        if (lane->work && str_eq(lane->work->item, key)) return lane;
    return NULL;
}

static void give_way(struct sched *s, struct lane *lane)
{
    if (lane->has_given_way) return;
    lane->has_given_way = true;
    lane_cancel(s, lane, "the backup has given way");
}

struct transfer_request offsite_export_of(const struct item *it, enum api_backup_mode mode)
{
    struct transfer_request r = { .kind = API_TRANSFER_KIND_EXPORT,
                                  .job = it->api->job,
                                  .instance = it->instance,
                                  .access = ACCESS_IDLE,
                                  .user = STR("the scheduler"),
                                  .is_offsite = true };
    if (mode == API_BACKUP_MODE_STOPPED) r.access = ACCESS_STOP;
    if (mode == API_BACKUP_MODE_RUNNING) r.access = ACCESS_LIVE;
    if (mode == API_BACKUP_MODE_IDLE && it->policy.dump) r.access = ACCESS_DUMP;
    return r;
}

void offsite_request(struct sched *s, struct item *it, enum api_backup_mode mode)
{
    THRIFT_SET(&it->stored, request, mode);
    THRIFT_SET(&it->stored, requested_ms, s->wall_ms);
}

static void note_failure(struct sched *s, struct item *it, struct str why)
{
    struct api_stored_offsite_item *r = &it->stored;
    if (!it->api->error.p) THRIFT_SET(r, failing_since_ms, s->wall_ms);
    if (r->failures < INT32_MAX) THRIFT_SET(r, failures, r->failures + 1);
    THRIFT_SET(r, failed_ms, s->wall_ms);
    r->is_running = false;
    r->put_off_ms = r->aborts = 0;

    if (why.n && why.p[why.n - 1] == '.') why.n--;
    it->api->error = arena_str(&s->step.scratch, utf8_cut(why, LIMIT_OFFSITE_ERROR_BYTES));
    stat_add(s->offsite->failures, 1);
    logline(LOG_WARN, "offsite-backup-failed", "item=%s why=%s", it->key.p, log_value(why).text);
}

/* ---------------- when it is due ---------------- */

/* When to copy the volume of a batch or cron job. Only the last run counts, and only if it has succeeded: a failed run
 * may have overwritten a part of an earlier result. */
static int64_t due_after_run_ms(const struct sched *s, struct item *it)
{
    const struct api_stored_run *run = run_last_completed(it->runs);
    if (!run || state_after_run(run->outcome) != API_JOB_STATE_SUCCEEDED) return NEVER;
    if (run->finished_ms <= it->stored.served_ms) return NEVER;

    if (!it->stored.uncopied_run_ms) THRIFT_SET(&it->stored, uncopied_run_ms, s->wall_ms);
    return run_in_progress(it->runs) ? NEVER : run->finished_ms;
}

static int64_t scheduled_ms(const struct sched *s, struct item *it)
{
    bool is_running = it->runs && run_in_progress(it->runs);
    if (!it->api->job && !it->api->copy_id.p) return 0; /* it shows at once whether the repository works */
    if (it->stored.extra_due_ms && it->api->scheduled && !is_running && !offsite_last_run_has_failed(it))
        return it->stored.extra_due_ms;
    if (it->runs) return due_after_run_ms(s, it);
    return offsite_next_time(it, it->stored.served_ms);
}

int64_t offsite_retry_ms(const struct item *it)
{
    enum { DOUBLINGS = 5 };
    if (it->stored.failures <= 0) return 0;
    int doublings = it->stored.failures > DOUBLINGS ? DOUBLINGS : it->stored.failures - 1;
    return it->stored.failed_ms + (MINUTE_MS << doublings);
}

void offsite_note_state_change(struct sched *s)
{
    /* The mark outlasts a copy that has begun already, and may lack this change: see note_served(). */
    struct item state = offsite_item(s, NULL, 0);
    THRIFT_SET(&state.stored, replaced_ms, s->wall_ms + 1);
    if (!state.stored.extra_due_ms) THRIFT_SET(&state.stored, extra_due_ms, s->wall_ms + STATE_DELAY_MS);
    offsite_save_item(s, &state);
    offsite_sweep_soon(s);
}

int64_t offsite_state_change_due_ms(const struct item *state)
{
    return state->stored.extra_due_ms ? max_i64(state->stored.extra_due_ms, offsite_retry_ms(state)) : NEVER;
}

/* Returns why the item's backup cannot begin now, or an unset string if it can. */
static struct str find_obstacle(struct sched *s, struct item *it, enum api_backup_mode mode, bool is_requested)
{
    if (!it->api->job) return (struct str){ 0 };
    if (!it->series.p) return STR("its data is gone");
    if (!s->connected) return STR("the scheduler is not connected to Mesos");

    struct transfer_request request = offsite_export_of(it, mode);
    struct transfer_refusal refusal;
    if (!transfer_is_possible(s, &request, &refusal)) return refusal.why;
    return offsite_await_lock(s, it, request.access, is_requested);
}

/* find_obstacle() for a scheduled backup, which also skips drained hosts: a transfer would make the host DRAINING again
 * while an operator may be shutting it down. */
struct str offsite_obstacle_to_schedule(struct sched *s, struct item *it)
{
    const struct api_persistent_volume *v = store_volume(s->store, it->series);
    const struct api_host_attributes *host = v ? store_host(s->store, v->host) : NULL;
    if (host && !host_is_in_service(host)) return STR("its agent is being drained, or is drained");
    return find_obstacle(s, it, it->policy.mode, false);
}

bool offsite_last_run_has_failed(const struct item *it)
{
    const struct api_stored_run *run = it->runs && !run_in_progress(it->runs) ? run_last_completed(it->runs) : NULL;
    return run && state_after_run(run->outcome) != API_JOB_STATE_SUCCEEDED;
}

static int64_t review_request(struct sched *s, struct item *it)
{
    /* Reject the request after a failed run. Its incomplete files would become the newest copy, which a restore
     * takes. */
    if (it->stored.request == it->policy.mode && offsite_last_run_has_failed(it)) {
        it->stored.has_request = false;
        note_failure(s, it, STR("its last run did not succeed; 'aurora volume backup --live' copies its files anyway"));
        return NEVER;
    }

    /* A requested backup is due at time 0, ahead of all scheduled ones, because a user is waiting for it. */
    struct str obstacle = find_obstacle(s, it, it->stored.request, true);
    if (!obstacle.p) return 0;

    if (s->wall_ms - it->stored.requested_ms > REQUEST_PATIENCE_MS) {
        it->stored.has_request = false;
        note_failure(s, it, obstacle);
    }
    return s->wall_ms + OBSTACLE_POLL_MS;
}

/* Skips a scheduled backup that would stop the instance long after its time: the user has chosen the hour of that
 * outage. */
static void skip_late_stop(struct sched *s, struct item *it)
{
    int64_t due_ms = scheduled_ms(s, it);
    if (it->policy.mode != API_BACKUP_MODE_STOPPED || due_ms > s->wall_ms - STOP_WINDOW_MS) return;
    it->stored.served_ms = s->wall_ms - STOP_WINDOW_MS;
    it->stored.extra_due_ms = 0;

    /* If an attempt for this scheduled time has failed, keep its error instead of the general one below. */
    if (it->api->error.p && it->stored.failed_ms >= due_ms) return;

    struct str why = offsite_obstacle_to_schedule(s, it);
    if (!why.p) why = STR("other backups were in progress, or no scheduler was leading");
    note_failure(s, it, arena_strf(&s->step.scratch, "it could not begin within 4 hours: %.*s", STR_ARG(why)));
}

int64_t offsite_review_backup(struct sched *s, struct item *it)
{
    /* A copy that only follows a volume does not keep a user waiting. */
    struct lane *lane = find_backup(s, it->key);
    if (is_follower(s, lane) && it->stored.has_request && lane_runs(lane, OFFSITE_COPY_DATA)) give_way(s, lane);
    if (lane) return NEVER;

    /* Repeat an interrupted backup of the state without counting a failure: every restored state shows the backup that
     * made it as running. */
    if (it->stored.is_running && !it->api->job) {
        it->stored.is_running = false;
        offsite_request(s, it, it->policy.mode);
    }
    if (it->stored.is_running && it->policy.mode == API_BACKUP_MODE_STOPPED) it->stored.extra_due_ms = 0;
    if (it->stored.is_running) note_failure(s, it, STR("the scheduler has restarted, or another one has taken over"));
    if (it->stored.has_request) return review_request(s, it);

    skip_late_stop(s, it);
    int64_t due_ms = scheduled_ms(s, it);
    if (due_ms < offsite_retry_ms(it)) due_ms = offsite_retry_ms(it);
    if (due_ms <= s->wall_ms && offsite_obstacle_to_schedule(s, it).p) return s->wall_ms + OBSTACLE_POLL_MS;
    return due_ms;
}

/* ---------------- the outcome ---------------- */

/* Data can be restored only with a state that is as new. Its copy follows the last data that is due, unless that takes
 * long. */
static void copy_state_soon(struct sched *s)
{
    struct item state = offsite_item(s, NULL, 0);
    offsite_request(s, &state, state.policy.mode);
    offsite_save_item(s, &state);
    offsite_note_state_change(s);
}

/* Whatever was due when the lane's backup began needs no further attempt. */
static void note_served(const struct sched *s, struct item *it, const struct lane *lane)
{
    struct api_stored_offsite_item *r = &it->stored;
    if (lane->began_ms >= r->replaced_ms) r->extra_due_ms = 0;
    if (r->extra_due_ms && !it->api->job) r->extra_due_ms = lane->began_ms + STATE_DELAY_MS;
    if (lane->began_ms >= r->rows_copied_ms) r->rows_copied_ms = 0;
    THRIFT_SET(r, served_ms, lane->began_ms);

    /* Skip the scheduled times that passed while the instance was stopped, or a slow backup would keep it down for
     * ever. */
    if (lane->mode == API_BACKUP_MODE_STOPPED) r->served_ms = s->wall_ms;
}

/* The item's newest copy has the data as it was when the lane's backup began. */
static void note_up_to_date(const struct sched *s, struct item *it, const struct lane *lane)
{
    struct api_stored_offsite_item *r = &it->stored;
    note_served(s, it, lane);
    r->is_running = false;
    r->failures = 0;
    r->uncopied_run_ms = r->put_off_ms = r->aborts = 0;
    it->api->error = (struct str){ 0 };
    THRIFT_SET(it->api, copied_ms, lane->began_ms);
}

/* The sender has sent nothing. That is a success only if it has found the listing of the newest copy. */
static void note_unchanged(struct sched *s, struct item *it, const struct lane *lane)
{
    int64_t listing = transfer_listing(s, lane->work->transfer_id);
    if (!listing || listing != it->stored.listing) {
        it->stored.listing = 0;
        note_failure(s, it, STR("the agent has sent no files"));
        return;
    }
    note_up_to_date(s, it, lane);
    logline(LOG_INFO, "offsite-unchanged", "item=%s copy=%s", it->key.p, log_value(it->api->copy_id).text);
}

static void note_success(struct sched *s, struct item *it, const struct lane *lane, const struct offsite_result *result)
{
    struct api_stored_offsite_item *r = &it->stored;
    bool begins_series = !str_eq(r->series, lane->work->series);
    if (it->api->job) copy_state_soon(s);
    offsite_plan_rehearsal(s, it, begins_series);

    /* Compare only copies of the same kind: a dump is much smaller than the files of its database. */
    if (!begins_series && it->api->job && it->api->dump == result->is_dump) offsite_compare_sizes(s, it, result->bytes);
    it->api->dump = it->api->has_dump = result->is_dump;

    note_up_to_date(s, it, lane);
    THRIFT_SET(r, listing, transfer_listing(s, lane->work->transfer_id));
    r->incomplete_copy_id = r->incomplete_series = (struct str){ 0 };
    r->series = lane->work->series;
    r->repository_id = offsite_repository(s)->id;
    THRIFT_SET(r, needs_retention, !begins_series);

    it->api->copy_id = result->copy_id;
    THRIFT_SET(it->api, bytes, result->bytes);
    stat_add(s->offsite->successes, 1);
    stat_add(s->offsite->copied_bytes, result->bytes);
    logline(LOG_INFO, "offsite-backup", "item=%s copy=%s bytes=%lld", it->key.p, log_value(result->copy_id).text,
            (long long)result->bytes);
}

/* The backup has saved all that it could, and fails. The item keeps its newest whole copy. */
static void note_incomplete(struct sched *s, struct item *it, const struct lane *lane,
                            const struct offsite_result *result)
{
    enum { MOST_RETRIES = 3 };
    struct api_stored_offsite_item *r = &it->stored;
    copy_state_soon(s);
    r->incomplete_copy_id = result->copy_id;
    r->incomplete_series = lane->work->series;
    r->listing = 0;
    THRIFT_SET(r, needs_retention, true);

    /* A cause that outlasts a few retries waits for the next scheduled time, since each attempt adds a copy. One
     * scheduled time causes only one outage. */
    if (r->failures >= MOST_RETRIES || lane->mode == API_BACKUP_MODE_STOPPED) note_served(s, it, lane);

    struct str id = utf8_cut(result->copy_id, SHORT_ID_DIGITS);
    note_failure(
        s, it,
        arena_strf(&s->step.scratch, "the copy %.*s has all files but %.*s", STR_ARG(id), STR_ARG(result->lacks)));
}

/* A dump that has given way is due again, and has not failed. */
static void repeat_dump(struct sched *s, struct item *it, const struct lane *lane)
{
    it->stored.is_running = false;
    offsite_note_abort(s, it);
    if (lane->is_requested) offsite_request(s, it, lane->mode);
    logline(LOG_INFO, "offsite-dump-gave-way", "item=%s", it->key.p);
}

static void on_copied(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    struct item it;
    if (is_follower(s, lane)) offsite_rest_follower(s);
    if (!offsite_find_item(s, lane->work->item, &it)) return;

    const struct api_volume_transfer *t = transfer_find(s, lane->work->transfer_id);
    if (result->error.p && lane->has_given_way) {
        repeat_dump(s, &it, lane);
    } else if (result->error.p) {
        /* Make the failed backup due again only if it has not stopped the instance, so that one scheduled time causes
         * one outage. */
        it.stored.served_ms = t && t->has_stopped ? s->wall_ms : lane->served_before_ms;
        if (t && t->has_stopped) it.stored.extra_due_ms = 0;
        note_failure(s, &it, result->error);
        if (lane->has_timed_out && it.api->job) offsite_keep_uploads(s, &it);
    } else if (!result->copy_id.p) {
        note_unchanged(s, &it, lane);
    } else if (result->lacks.p) {
        note_incomplete(s, &it, lane, result);
    } else {
        if (t) it.api->warning = t->warning;
        it.stored.dumped_directories = transfer_dumped_directories(s, lane->work->transfer_id);
        note_success(s, &it, lane, result);
    }
    offsite_save_item(s, &it);

    bool has_saved_rows = !result->error.p && it.api->kind == API_OFFSITE_KIND_VOLUME;
    if (has_saved_rows && lane->is_scheduled) offsite_note_rows_copied(s, it.api->job);
}

/* ---------------- the copy ---------------- */

/* Ends restic at once if the dump has given way. It might otherwise be busy with a slow upload. */
static void on_transfer_end(struct sched *s, const struct api_volume_transfer *t)
{
    struct lane *lane = find_backup(s, offsite_key(t->job, t->instance, &s->step.scratch));
    if (lane && str_eq(lane->work->transfer_id, t->id) && transfer_has_given_way(s, t->id)) give_way(s, lane);
}

/* The digest with which the sender may prove that no copy is needed, or 0. */
static int64_t trusted_listing(const struct lane *lane, const struct item *it)
{
    /* A user gets a new copy in any case, and so does data whose copy cannot be read back. */
    if (lane->is_requested || it->api->verify_error.p) return 0;
    return it->api->copy_id.p && str_eq(it->stored.series, it->series) ? it->stored.listing : 0;
}

static struct backup_terms terms_of(struct sched *s, const struct lane *lane, const struct item *it)
{
    /* They travel in one variable. A path that does not fit there is copied. */
    enum { MOST_BYTES = 64 << 10 };
    struct buf lines = { 0 };
    for (uint32_t i = 0; i < it->policy.n_exclude; i++) {
        struct str path = it->policy.exclude[i];
        if (path.n && !memchr(path.p, '\n', path.n) && lines.len + path.n < MOST_BYTES)
            buf_addf(&lines, "%.*s\n", STR_ARG(path));
    }

    return (struct backup_terms){ .is_backup = true,
                                  .excluded = buf_take(&lines, &s->step.scratch),
                                  .takes_listing = it->instance == SHARED_DIRECTORY,
                                  .known_listing = trusted_listing(lane, it) };
}

static void begin_copy(struct sched *s, struct lane *lane, struct item *it)
{
    struct offsite_work work = {
        .task = OFFSITE_COPY_STATE, .item = it->key, .cluster = offsite_repository(s)->cluster_id, .series = it->series
    };
    if (it->api->job) {
        struct transfer_refusal refusal;
        struct transfer_request request = offsite_export_of(it, lane->mode);
        request.gives_way = offsite_gives_way(s, it, lane->is_requested);
        request.queued_ms = it->stored.put_off_ms;
        request.on_end = on_transfer_end;
        request.backup = terms_of(s, lane, it);
        request.yields_room = is_follower(s, lane);

        /* The user who has replaced the data may be about to undo that. */
        request.is_expendable = (it->stored.extra_due_ms && !lane->is_requested) || is_follower(s, lane);
        const struct api_volume_transfer *t = transfer_start(s, &request, &refusal);
        assert(t); /* find_obstacle() has checked that the transfer is possible */
        offsite_leave_queue(s, it);
        work.task = OFFSITE_COPY_DATA;
        work.transfer_id = t->id;
        work.may_be_empty = request.backup.known_listing != 0;
    }
    if (it->api->kind == API_OFFSITE_KIND_VOLUME) work.job = job_key_text(it->api->job, &s->step.scratch);

    /* Mark the scheduled time as served before the instance stops, so that a series of leaders that crash cannot stop
     * it repeatedly. */
    lane->began_ms = s->wall_ms;
    lane->is_scheduled = scheduled_ms(s, it) <= s->wall_ms;
    lane->served_before_ms = it->stored.served_ms;
    if (lane->mode == API_BACKUP_MODE_STOPPED) THRIFT_SET(&it->stored, served_ms, s->wall_ms);
    lane_start(s, lane, work, it->policy.time_limit_secs * INT64_C(1000), on_copied);
}

static void remember_repository(struct sched *s, const struct offsite_result *result)
{
    struct api_stored_repository *r = offsite_repository(s);
    char id[UUID_SIZE];
    if (!identifier_valid(r->cluster_id)) {
        uuid_random(id, &s->rng);
        r->cluster_id = arena_str(&s->step.scratch, str_c(id));
    }
    if (!str_eq(r->id, result->repository_id)) THRIFT_SET(r, pruned_ms, s->wall_ms);
    r->id = result->repository_id;

    struct str *locations = ARENA_ARRAY(&s->step.scratch, struct str, r->n_locations + 1);
    uint32_t n = 0;
    for (uint32_t i = 0; i < r->n_locations; i++)
        if (!str_eq(r->locations[i], result->location)) locations[n++] = r->locations[i];
    locations[n++] = result->location;
    r->n_locations = n < LIMIT_OFFSITE_LOCATIONS ? n : LIMIT_OFFSITE_LOCATIONS;
    THRIFT_SET(r, locations, locations + (n - r->n_locations));
    offsite_save_repository(s, r);
}

static bool may_go_on(struct sched *s, const struct lane *lane, struct item *it)
{
    if (is_follower(s, lane)) return offsite_follow_due_ms(s, it) <= s->wall_ms;
    if (lane->is_requested) return !find_obstacle(s, it, lane->mode, true).p;
    return it->policy.mode == lane->mode && scheduled_ms(s, it) <= s->wall_ms && !offsite_obstacle_to_schedule(s, it).p;
}

static void on_opened(struct sched *s, struct lane *lane, const struct offsite_result *result)
{
    struct item it;
    if (!result->error.p) remember_repository(s, result);
    if (!offsite_find_item(s, lane->work->item, &it)) return;

    /* Let this backup serve a request that arrived during the check of the repository. A request for the state is kept:
     * that copy must follow the requested data, and marks the end of backupOffsite. */
    bool may_serve = it.api->job && !is_follower(s, lane) && !result->error.p;
    if (may_serve && it.stored.has_request && it.stored.request == lane->mode) {
        it.stored.has_request = false;
        lane->is_requested = true;
    }

    if (result->error.p) {
        if (is_follower(s, lane)) offsite_rest_follower(s);
        note_failure(s, &it, result->error);
    } else if (may_go_on(s, lane, &it)) {
        begin_copy(s, lane, &it);
    } else {
        /* The job has changed during the check of the repository, so put the backup back into the queue. */
        it.stored.is_running = false;
        if (lane->is_requested && !it.stored.has_request) THRIFT_SET(&it.stored, request, lane->mode);
    }
    offsite_save_item(s, &it);
}

void offsite_start_backup(struct sched *s, struct lane *lane, struct item *it)
{
    assert(!lane->work);
    assert(!find_backup(s, it->key));
    lane->opened_ms = s->mono_ms;
    lane->is_requested = it->stored.has_request;
    lane->mode = lane->is_requested ? it->stored.request : it->policy.mode;
    it->stored.has_request = false;
    THRIFT_SET(&it->stored, is_running, true);

    const struct api_stored_repository *r = offsite_repository(s);
    struct offsite_work work = {
        .task = OFFSITE_OPEN, .item = it->key, .names = r->locations, .n_names = r->n_locations
    };
    lane_start(s, lane, work, OPEN_LIMIT_MS, on_opened);
}
