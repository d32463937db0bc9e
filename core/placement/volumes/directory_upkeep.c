#include "core/placement/volumes/directory_upkeep.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/uuid.h"
#include "core/launch/transfer_task.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/tasks/status.h"
#include "core/thrift/job_key.h"
#include "core/volumes/copies.h"

enum { TASKS_PER_STEP = 32, FIRST_RETRY_MS = 1000, LONGEST_RETRY_MS = 60 * 1000, EXPIRY_CHECK_MS = 10 * 60 * 1000 };
enum { RESULT_TIMEOUT_MS = (STORAGE_DISCARD_SECONDS + 30) * 1000 };

struct directory_upkeep {
    struct store_walk walk; /* through the inherited tasks */
    uint32_t walked_states;
    struct sched_timer infer;

    /* One copy is removed at a time. */
    struct sched_timer discard;
    struct directory_change change;
    struct str task_id; /* unset: no task is running */
    struct arena arena; /* of these two */
    uint32_t agent_cursor;
    int64_t backoff_ms;
};

/* ---------------- directories without a record ---------------- */

static void on_infer(struct sched *s, struct sched_timer *timer)
{
    struct directory_upkeep *u = s->directory_upkeep;
    struct task_list l =
        store_walk_next(s->store, &u->walk, u->walked_states, LIMIT_READ_ROWS, TASKS_PER_STEP, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) {
        const struct config *config = l.v[i]->config;
        if (!task_has_run(l.v[i]) || !config_has_storage(config)) continue;
        directories_note_inherited(s, config);
    }
    if (store_walk_is_over(&u->walk))
        store_walk_end(s->store, &u->walk);
    else
        sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, 1, on_infer);
}

/* Leaders up to 0.6.0 keep no records. Terminated tasks count only if there is none, because the operator may have
 * removed their directories since. */
static void begin_inference(struct sched *s)
{
    struct directory_upkeep *u = s->directory_upkeep;
    u->walked_states = TASKS_SLAVE_ASSIGNED;
    if (!directory_next(s->store, NULL)) u->walked_states |= TASKS_TERMINAL;
    store_walk_begin(s->store, &u->walk);
    sched_timer_set(s, &u->infer, TIMER_NEEDS_NOTHING, 0, on_infer);
}

/* ---------------- deleted copies ---------------- */

/* The choice is random, so that a copy which cannot be removed holds up no other. `key` is NULL if there is none. */
static struct directory_change choose_deleted_copy(struct sched *s)
{
    struct directory_change chosen = { .action = DIRECTORY_DISCARD };
    uint32_t n = 0;
    for (const struct api_shared_directory *d = NULL; (d = directory_next(s->store, d));)
        for (uint32_t i = 0; i < d->n_copies; i++) {
            bool is_deleting = d->copies[i].state == API_VOLUME_STATE_DELETING;
            bool takes_directory = str_eq(d->copies[i].id, d->deletion_id);
            if ((!is_deleting && !takes_directory) || rng_below(&s->rng, ++n) != 0) continue;

            chosen.action = DIRECTORY_DISCARD;
            if (takes_directory) chosen.action = is_deleting ? DIRECTORY_REMOVE : DIRECTORY_MARK;
            if (chosen.action == DIRECTORY_REMOVE && d->spare_id.p) chosen.action = DIRECTORY_RETIRE;
            chosen.spare_id = chosen.action == DIRECTORY_RETIRE ? d->spare_id : (struct str){ 0 };
            chosen.key = d->key;
            chosen.copy_id = d->copies[i].id;
        }
    return chosen;
}

/* Deletes one spare whose time is over. Returns whether any has such a time. */
static bool expire_spare(struct sched *s)
{
    bool has_expiry = false;
    for (const struct api_shared_directory *d = NULL; (d = directory_next(s->store, d));)
        for (uint32_t i = 0; i < d->n_copies; i++) {
            if (!d->copies[i].expires_ms) continue;
            has_expiry = true;
            if (d->copies[i].expires_ms > s->wall_ms || d->deletion_id.p) continue;
            if (transfer_of_instance(s, d->key, SHARED_DIRECTORY)) continue;

            directory_set_copy(s, d->key, d->copies[i].id, API_VOLUME_STATE_DELETING);
            return true;
        }
    return has_expiry;
}

static void on_discard(struct sched *s, struct sched_timer *timer);

static void discard_later(struct sched *s)
{
    struct directory_upkeep *u = s->directory_upkeep;
    u->backoff_ms = truncated_backoff(s, u->backoff_ms, FIRST_RETRY_MS, LONGEST_RETRY_MS);
    sched_timer_set(s, &u->discard, TIMER_NEEDS_FRAMEWORK, u->backoff_ms, on_discard);
}

static void on_discard(struct sched *s, struct sched_timer *timer)
{
    struct directory_upkeep *u = s->directory_upkeep;
    arena_release(&u->arena);
    u->task_id = (struct str){ 0 };
    if (expire_spare(s)) sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, EXPIRY_CHECK_MS, on_discard);
    u->change = choose_deleted_copy(s);
    if (!u->change.key || !s->config.shared_storage.n) return;

    struct held_offer *o = storage_next_agent(s, &u->agent_cursor);
    if (!o) {
        discard_later(s);
        return;
    }

    u->task_id = arena_strf(&u->arena, DISCARD_TASK_PREFIX "%s", uuid_new(&s->rng, &u->arena).p);
    u->change.key = thrift_clone(&api_job_key_desc, u->change.key, &u->arena);
    u->change.copy_id = arena_str(&u->arena, u->change.copy_id);
    u->change.spare_id = arena_str(&u->arena, u->change.spare_id);

    struct storage_site site = storage_site_of(s->config.shared_storage);
    site.must_exist = true;
    storage_script_launch(s, o, u->task_id, script_of_directory_change(site, &u->change, &s->step.scratch));
    sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, RESULT_TIMEOUT_MS, on_discard);
}

static void on_status(struct sched *s, const struct status_update *update)
{
    struct directory_upkeep *u = s->directory_upkeep;
    if (!str_eq(update->task_id, u->task_id) || !status_update_is_final(update)) return;
    u->task_id = (struct str){ 0 };

    enum storage_outcome outcome = storage_script_outcome(update);
    if (outcome == OUTCOME_DONE && u->change.action == DIRECTORY_MARK) {
        directory_set_copy(s, u->change.key, u->change.copy_id, API_VOLUME_STATE_DELETING);
        u->backoff_ms = 0;
        u->agent_cursor = 0;
    } else if (outcome == OUTCOME_UNCHANGED) {
        /* Give up on a directory that cannot be renamed, such as a mount point, or its tasks would wait forever. */
        logline(LOG_WARN, "directory-not-deleted", "directory=%s why=\"it cannot be renamed\"",
                job_key_text(u->change.key, &s->step.scratch).p);
        directory_set_copy(s, u->change.key, u->change.copy_id, API_VOLUME_STATE_DELETED);
        if (u->change.spare_id.p) directory_set_copy(s, u->change.key, u->change.spare_id, API_VOLUME_STATE_DELETED);
        directory_note_present(s, u->change.key);
    } else if (outcome == OUTCOME_DONE || outcome == OUTCOME_WIPED) {
        directory_set_copy(s, u->change.key, u->change.copy_id, API_VOLUME_STATE_DELETED);
        u->backoff_ms = 0;
        u->agent_cursor = 0;
    } else {
        logline(LOG_WARN, "directory-copy-not-removed", "directory=%s id=%s why=%s",
                job_key_text(u->change.key, &s->step.scratch).p, u->change.copy_id.p, log_value(update->message).text);
    }
    discard_later(s);
}

static void discard_soon(struct sched *s)
{
    s->directory_upkeep->backoff_ms = 0;
    if (!s->directory_upkeep->task_id.p) discard_later(s);
}

void directory_delete_copy(struct sched *s, const struct api_job_key *key, struct str id)
{
    directory_set_copy(s, key, id, API_VOLUME_STATE_DELETING);
    discard_soon(s);
}

void directory_delete(struct sched *s, const struct api_job_key *key)
{
    directory_begin_deletion(s, key, uuid_new(&s->rng, &s->step.scratch), (struct str){ 0 });
    discard_soon(s);
}

struct str directory_retire(struct sched *s, const struct api_job_key *key)
{
    struct str id = uuid_new(&s->rng, &s->step.scratch), spare_id = uuid_new(&s->rng, &s->step.scratch);
    directory_begin_deletion(s, key, id, spare_id);
    discard_soon(s);
    return spare_id;
}

/* ---------------- the feature ---------------- */

static void release(struct sched *s)
{
    struct directory_upkeep *u = s->directory_upkeep;
    store_walk_end(s->store, &u->walk);
    arena_release(&u->arena);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_LEADING && s->config.shared_storage.n) {
        begin_inference(s);
        discard_later(s);
    }
    if (ev->type != EV_STATUS) return;
    for (uint32_t i = 0; i < ev->status.n && s->directory_upkeep->task_id.p; i++) on_status(s, &ev->status.v[i]);
}

const struct sched_feature directory_upkeep_feature = {
    .state = FEATURE_STATE(directory_upkeep),
    .release = release,
    .on_event = on_event,
};
