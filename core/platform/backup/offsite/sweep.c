/* Visits all data in batches, keeps a record for each item, and then starts the work that has waited longest. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/operation/operation.h"
#include "core/sched/group_support.h"
#include "core/store/volume_records.h"

#include <assert.h>

#define UPKEEP_PATIENCE_MS (12 * HOUR_MS)

enum { SOON_MS = 10, AFTER_CHANGE_MS = 1000, REGISTRATION_MS = 10000 };

static void continue_sweep(struct sched *s, struct sched_timer *t);

static void continue_in(struct sched *s, int64_t ms)
{
    sched_timer_set(s, &s->offsite->timer, TIMER_NEEDS_NOTHING, ms > 0 ? ms : 1, continue_sweep);
}

static void sweep_within(struct sched *s, int64_t ms)
{
    struct offsite *all = s->offsite;
    if (!all->is_configured || !s->leading || ms >= all->next_sweep_ms - s->mono_ms) return;
    all->next_sweep_ms = s->mono_ms + ms;
    if (all->stage == SWEEP_RESTS) continue_in(s, ms);
}

void offsite_sweep_soon(struct sched *s)
{
    sweep_within(s, SOON_MS);
}

/* ---------------- visits. Each returns false at the end of its stage. ---------------- */

static struct str place(struct offsite *all)
{
    return str_c(buf_cstr(&all->after));
}

static void discover(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    if (store_record(s->store, API_RECORD_KIND_OFFSITE, offsite_key(job, instance, &s->step.scratch))) return;
    struct item it = offsite_item(s, job, instance);
    if (it.series.p && it.api->scheduled) offsite_save_item(s, &it);
}

static bool visit_next_volume(struct sched *s)
{
    const struct api_persistent_volume *v = store_volume(s->store, place(s->offsite));
    v = v ? store_next_volume(s->store, VOLUMES_OF_CLUSTER, v)
          : store_first_volume(s->store, VOLUMES_OF_CLUSTER, STR(""));
    if (!v) return false;
    buf_set(&s->offsite->after, v->id);
    discover(s, v->job, v->instance);
    return true;
}

static bool visit_next_directory(struct sched *s)
{
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_SHARED_DIRECTORY, place(s->offsite));
    r = store_next_record(s->store, API_RECORD_KIND_SHARED_DIRECTORY, r);
    if (!r || offsite_mode(s) == OFFSITE_OFF) return false;
    buf_set(&s->offsite->after, r->key);
    if (r->shared_directory && job_key_valid(r->shared_directory->key))
        discover(s, r->shared_directory->key, SHARED_DIRECTORY);
    return true;
}

static void propose(struct sched *s, struct candidate *c, const struct item *it, int64_t due_ms)
{
    if (due_ms > s->wall_ms) {
        sweep_within(s, due_ms - s->wall_ms);
    } else if (!c->key.len || due_ms < c->due_ms) {
        buf_set(&c->key, it->key);
        c->due_ms = due_ms;
    }
}

static void find_work(struct sched *s, struct item *it)
{
    struct offsite *all = s->offsite;
    if (all->requests_all && it->api->scheduled) offsite_request(s, it, it->policy.mode);
    if (it->api->job) {
        struct candidate *queue = it->instance == SHARED_DIRECTORY ? &all->to_copy_directory : &all->to_copy;
        propose(s, queue, it, offsite_review_backup(s, it));
        if (!it->stored.is_running) propose(s, &all->to_follow, it, offsite_follow_due_ms(s, it));
        propose(s, &all->to_rehearse, it, offsite_rehearsal_due_ms(s, it));
        all->has_data_requests |= it->stored.has_request;
    }
    propose(s, &all->to_verify, it, offsite_verify_due_ms(it));
    if (offsite_needs_retention(it)) propose(s, &all->to_retain, it, it->api->copied_ms);
}

/* Resets the record of an item whose data is lost, except for its newest copy. The schedule and the series begin again
 * after the restore. */
static void suspend_item(struct sched *s, struct item *it)
{
    it->api->error = (struct str){ 0 };
    it->stored = (struct api_stored_offsite_item){ .item = it->api, .repository_id = it->stored.repository_id };
    offsite_save_item(s, it);
}

static bool visit_next_item(struct sched *s)
{
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_OFFSITE, place(s->offsite));
    r = store_next_record(s->store, API_RECORD_KIND_OFFSITE, r);
    if (!r) return false;

    struct item it;
    struct str key = arena_str(&s->step.scratch, r->key);
    bool is_item = offsite_find_item(s, key, &it);
    if (str_eq(key, REPOSITORY_KEY)) {
        if (offsite_mode(s) == OFFSITE_ON) offsite_note_repository_problems(s);
    } else if (offsite_is_shrinkage(s, key)) {
        /* The record stays, and its item reports it. */
    } else if (is_item && it.is_lost && it.api->copy_id.p && !it.api->verify_error.p) {
        suspend_item(s, &it);
    } else if (is_item && it.series.p) {
        if (offsite_mode(s) == OFFSITE_ON) find_work(s, &it);
        offsite_save_item(s, &it);
        offsite_note_problems(s, &it);
    } else {
        /* Remove the record of data that no longer exists. Its copies stay in the repository. */
        step_remove_record(&s->step, API_RECORD_KIND_OFFSITE, key);
        return true;
    }
    buf_set(&s->offsite->after, key);
    return true;
}

static bool visit_next(struct sched *s)
{
    enum sweep_stage stage = s->offsite->stage;
    if (stage == SWEEP_VOLUMES) return visit_next_volume(s);
    if (stage == SWEEP_DIRECTORIES) return visit_next_directory(s);
    if (stage == SWEEP_ITEMS) return visit_next_item(s);

    assert(stage == SWEEP_PROBLEMS);
    return offsite_end_next_problem(s);
}

/* ---------------- starting work ---------------- */

/* No backup starts while another one checks the repository, because both checks might create it. */
static bool is_opening(const struct offsite *all)
{
    for (int i = LANE_STATE; i <= LANE_FOLLOWER; i++)
        if (lane_runs(&all->lanes[i], OFFSITE_OPEN)) return true;
    return false;
}

static void start_if_due(struct sched *s, struct str key)
{
    struct item it;
    if (is_opening(s->offsite) || !offsite_find_item(s, key, &it)) return;
    int64_t due_ms = offsite_review_backup(s, &it);
    if (due_ms <= s->wall_ms)
        offsite_start_backup(s, offsite_lane_of(s, &it), &it);
    else
        sweep_within(s, due_ms - s->wall_ms);
    offsite_save_item(s, &it);
}

/* Whether a requested copy of the state must wait for copies of data. It comes last, so that one copy of the state
 * records them all. */
static bool state_awaits_data(struct sched *s)
{
    const struct offsite *all = s->offsite;
    const struct lane *data = &all->lanes[LANE_DATA], *directory = &all->lanes[LANE_DIRECTORY];
    struct item state = offsite_item(s, NULL, 0);
    if (!state.stored.has_request) return false;
    if (all->has_data_requests || (data->work && data->is_requested)) return true;
    if (directory->work && directory->is_requested) return true;

    /* Wait for scheduled copies of data too, but only until the state's own hourly copy is due. */
    bool has_work = data->work || directory->work || all->to_copy.key.len || all->to_copy_directory.key.len;
    return has_work && offsite_next_time(&state, state.stored.served_ms) > s->wall_ms;
}

static void start_state_if_due(struct sched *s)
{
    if (!state_awaits_data(s)) {
        start_if_due(s, STATE_KEY);
        return;
    }

    struct item state = offsite_item(s, NULL, 0);
    int64_t due_ms = offsite_state_change_due_ms(&state);
    if (due_ms > s->wall_ms) {
        sweep_within(s, due_ms - s->wall_ms);
        return;
    }

    /* A change does not wait for the data. Its copy does not serve the request, which must follow that. */
    start_if_due(s, STATE_KEY);
    state = offsite_item(s, NULL, 0);
    offsite_request(s, &state, state.policy.mode);
    offsite_save_item(s, &state);
}

static void start_backups(struct sched *s, bool with_directories)
{
    struct offsite *all = s->offsite;
    start_state_if_due(s);
    if (all->lanes[LANE_DATA].work) return;

    /* A directory follows the volumes that were due before it, so that it has the files that their rows name. */
    struct candidate *volume = &all->to_copy, *directory = &all->to_copy_directory;
    if (with_directories && !all->lanes[LANE_DIRECTORY].work &&
        (!volume->key.len || directory->due_ms < volume->due_ms))
        start_if_due(s, str_c(buf_cstr(&directory->key)));
    start_if_due(s, str_c(buf_cstr(&volume->key)));
}

static void start_follower(struct sched *s)
{
    struct item it;
    struct lane *lane = &s->offsite->lanes[LANE_FOLLOWER];
    if (lane->work || is_opening(s->offsite)) return;
    if (!offsite_find_item(s, str_c(buf_cstr(&s->offsite->to_follow.key)), &it)) return;
    if (it.stored.is_running || offsite_follow_due_ms(s, &it) > s->wall_ms) return;

    offsite_start_backup(s, lane, &it);
    offsite_save_item(s, &it);
}

static bool uploads_directory(const struct offsite *all)
{
    return all->lanes[LANE_DIRECTORY].work || all->lanes[LANE_FOLLOWER].work;
}

static void start_work(struct sched *s)
{
    struct offsite *all = s->offsite;
    const struct lane *upkeep = &all->lanes[LANE_UPKEEP];

    /* Start nothing during a cleanup, which needs an exclusive lock on the repository. */
    if (upkeep->work && !lane_runs(upkeep, OFFSITE_VERIFY)) return;

    /* Start backups before upkeep, unless they have kept upkeep from running for UPKEEP_PATIENCE_MS. */
    bool is_starved = !upkeep->work && s->mono_ms - all->upkeep_ms > UPKEEP_PATIENCE_MS;
    if (!is_starved || uploads_directory(all)) start_backups(s, !is_starved);
    if (!is_starved) start_follower(s);
    if (!is_starved) offsite_start_rehearsal(s);
    if (uploads_directory(all)) return;
    if (upkeep->work || all->lanes[LANE_STATE].work || all->lanes[LANE_DATA].work) return;

    offsite_start_upkeep(s);
    if (upkeep->work) return;
    all->upkeep_ms = s->mono_ms;
    if (is_starved) start_backups(s, true);
    if (is_starved) start_follower(s);
}

/* ---------------- the sweep ---------------- */

static bool has_replaced_data(const struct operation *op)
{
    const struct api_volume_transfer *t = op->record.transfer;
    if (!t || t->phase != API_TRANSFER_PHASE_SUCCEEDED || t->rehearsal || !job_key_valid(t->job)) return false;
    return t->kind == API_TRANSFER_KIND_IMPORT || t->kind == API_TRANSFER_KIND_USE;
}

static void begin_sweep(struct sched *s)
{
    struct offsite *all = s->offsite;
    all->next_sweep_ms = s->mono_ms + MINUTE_MS;
    if (offsite_mode(s) == OFFSITE_READ_ONLY) return;

    all->stage = SWEEP_VOLUMES;
    all->sweeps++;
    all->has_data_requests = false;
    all->requests_all = offsite_mode(s) == OFFSITE_ON && offsite_repository(s)->requested;
    buf_reset(&all->to_copy.key);
    buf_reset(&all->to_retain.key);
    buf_reset(&all->to_verify.key);
    buf_reset(&all->to_copy_directory.key);
    buf_reset(&all->to_follow.key);
    buf_reset(&all->to_rehearse.key);
    if (offsite_mode(s) != OFFSITE_ON) return;

    discover(s, NULL, 0);
    for (const struct operation *op = s->operations->ended; op; op = op->next)
        if (has_replaced_data(op)) offsite_note_replacement(s, op->record.transfer);
}

static void end_stage(struct sched *s)
{
    struct offsite *all = s->offsite;
    buf_reset(&all->after);
    if (all->stage != SWEEP_PROBLEMS) {
        all->stage++;
        return;
    }

    if (all->requests_all) {
        struct api_stored_repository *r = offsite_repository(s);
        r->requested = false;
        offsite_save_repository(s, r);
    }

    /* Start no work while Java Aurora could lead: it would drop the record that says that the repository exists. */
    if (offsite_mode(s) == OFFSITE_ON && !sched_group_is_mixed(s)) start_work(s);
    all->stage = SWEEP_RESTS;
}

static void continue_sweep(struct sched *s, struct sched_timer *t)
{
    struct offsite *all = s->offsite;
    (void)t;
    if (all->stage == SWEEP_RESTS) begin_sweep(s);
    for (int i = 0; i < LIMIT_STEP_OFFSITE_ITEMS && all->stage != SWEEP_RESTS; i++)
        if (!visit_next(s)) end_stage(s);
    continue_in(s, all->stage == SWEEP_RESTS ? all->next_sweep_ms - s->mono_ms : 1);
}

/* ---------------- the feature ---------------- */

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_OFFSITE) lanes_take_result(s, ev->offsite);
    if (ev->type == EV_REGISTERED) offsite_sweep_soon(s);
    if (ev->type == EV_LEADING) {
        s->offsite->upkeep_ms = s->mono_ms;
        sweep_within(s, REGISTRATION_MS);
    }
}

static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    if (offsite_mode(s) != OFFSITE_ON) return;
    offsite_note_deployment(s, key);
    if (store_first_job_volume(s->store, key)) sweep_within(s, AFTER_CHANGE_MS);
}

/* Whether it belongs to a release, changes a secret, or revokes a token. */
static bool must_survive_loss(const struct api_op *op)
{
    if (!op->remove_tasks) return false;
    if (op->remove_tasks->secret) return true;

    const struct api_feature_record *r = op->remove_tasks->feature_record;
    if (!r) return false;
    if (r->kind == API_RECORD_KIND_TOKEN) return r->token && r->token->token && r->token->token->revoked_ms;
    return r->kind == API_RECORD_KIND_APPLICATION || r->kind == API_RECORD_KIND_ENVIRONMENT_SECRET;
}

/* Removes the item of a directory in the step that deletes it. A job may create the directory again before the next
 * sweep, and the copies of that empty one must not continue the series of the full one. */
static void forget_deleted_directories(struct sched *s)
{
    for (uint32_t i = 0; i < s->step.update->n_ops; i++) {
        const struct api_op *op = &s->step.update->ops[i];
        const struct api_feature_record *r = op->remove_tasks ? op->remove_tasks->feature_record : NULL;
        if (!r || !r->shared_directory || !r->shared_directory->absent) continue;

        struct str key = offsite_key(r->shared_directory->key, SHARED_DIRECTORY, &s->step.scratch);
        if (store_record(s->store, API_RECORD_KIND_OFFSITE, key))
            step_remove_record(&s->step, API_RECORD_KIND_OFFSITE, key);
    }
}

static void on_step_end(struct sched *s)
{
    struct offsite *all = s->offsite;
    if (offsite_mode(s) != OFFSITE_ON) return;
    forget_deleted_directories(s);

    bool has_changed = false;
    for (uint32_t i = 0; i < s->step.update->n_ops; i++) has_changed |= must_survive_loss(&s->step.update->ops[i]);
    if (has_changed && !sched_group_is_mixed(s)) offsite_note_state_change(s);

    const struct operation *last = s->operations->ended ? s->operations->ended->prev : NULL;
    if (last && last->ended_ms > all->replaced_ms && has_replaced_data(last)) {
        all->replaced_ms = last->ended_ms;
        offsite_sweep_soon(s);
    }

    if (all->volume_version == store_volume_version(s->store)) return;
    all->volume_version = store_volume_version(s->store);
    sweep_within(s, AFTER_CHANGE_MS);
}

static int64_t state_copied_secs(void *sched)
{
    const struct api_feature_record *r = store_record(sched_store(sched), API_RECORD_KIND_OFFSITE, STATE_KEY);
    return r && r->offsite_item && r->offsite_item->item ? r->offsite_item->item->copied_ms / 1000 : 0;
}

void offsite_configure(struct sched *s, enum offsite_mode mode)
{
    struct offsite *all = s->offsite;
    assert(!s->leading);
    all->is_configured = true;
    all->mode = mode;
    all->successes = stats_int(s->stats, "offsite_backup_success");
    all->failures = stats_int(s->stats, "offsite_backup_failed");
    all->copied_bytes = stats_int(s->stats, "offsite_backup_bytes");
    stats_gauge(s->stats, "offsite_state_copied_secs", state_copied_secs, s);
}

void offsite_set_traits(struct sched *s, struct offsite_traits traits)
{
    s->offsite->traits = traits;
}

static void init(struct sched *s)
{
    s->offsite->next_sweep_ms = NEVER;
}

static void release(struct sched *s)
{
    struct offsite *all = s->offsite;
    for (int i = 0; i < LANES; i++) arena_release(&all->lanes[i].arena);
    for (uint32_t i = 0; i < all->n_listings; i++) arena_release(&all->listings[i].arena);
    arena_release(&all->deletion.arena);
    map_delete_all(&all->troubles);
    buf_release(&all->after);
    buf_release(&all->to_copy.key);
    buf_release(&all->to_copy_directory.key);
    buf_release(&all->to_follow.key);
    buf_release(&all->to_rehearse.key);
    buf_release(&all->to_retain.key);
    buf_release(&all->to_verify.key);
}

const struct sched_feature offsite_feature = {
    .state = FEATURE_STATE(offsite),
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_job_changed = on_job_changed,
    .accepts_config = offsite_accepts_config,
    .on_step_end = on_step_end,
};
