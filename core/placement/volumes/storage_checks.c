#include "core/placement/volumes/storage_checks.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/uuid.h"
#include "core/launch/task_members.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/placement_impl.h"
#include "core/tasks/status.h"
#include "core/thrift/job_key.h"
#include "core/volumes/copies.h"

#include <assert.h>
#include <stdio.h>

/* The key of the check, a dot and the id of the attempt follow. With this prefix, leaders of all releases acknowledge
 * the task's updates and leave it alone. */
#define TASK_PREFIX VOLUME_OPENER_PREFIX "storage."

enum {
    PATIENCE_MS = 10000,       /* for so long, tasks keep the agent booked */
    RESULT_TIMEOUT_MS = 60000, /* the script ends itself earlier */
    PASS_MS = 30000,
    FIRST_RETRY_MS = 2000,
    LONGEST_RETRY_MS = 30000,
    IDLE_MS = 300000, /* a failure that has not been retried for so long is forgotten */
    KEY_BYTES = 16,
    DISK_AMOUNT = SCRIPT_DISK_MB * MILLI,
    OBSTACLE_POLL_MS = 500,
};

enum storage_state {
    STORAGE_UNKNOWN, /* no offer has come in time */
    STORAGE_CHECKING,
    STORAGE_PRESENT,
    STORAGE_FAILED,
};

/* Of one config on one agent. */
struct storage_check {
    struct map_link by_key; /* first member */
    struct config *config;  /* a counted reference */
    struct sched_timer timer;
    struct str failure;  /* a constant */
    int64_t launched_ms; /* of the last attempt, on the monotonic clock */
    int64_t passed_wall_ms;
    int64_t backoff_ms;
    enum storage_state state;
    int32_t missing_index;   /* of the directory that the last attempt did not find; -1: none */
    bool is_wanted;          /* the failure has been an obstacle since the last attempt */
    char attempt[UUID_SIZE]; /* empty: none is running */
    char key[KEY_BYTES + 1];
    char agent_id[];
};

struct storage_checks {
    struct map by_key;
    struct buf passed_agent; /* the id of the last one */
};

/* ---------------- the table ---------------- */

static struct str write_key(char key[KEY_BYTES + 1], const struct config *config, struct str agent_id)
{
    (void)snprintf(key, KEY_BYTES + 1, "%016llx", (unsigned long long)hash_bytes(agent_id.p, agent_id.n, config->hash));
    return (struct str){ key, KEY_BYTES };
}

static struct storage_check *find_check(const struct sched *s, const struct config *config, struct str agent_id)
{
    char key[KEY_BYTES + 1];
    if (!agent_id.p || !s->storage_checks->by_key.first) return NULL;
    return (struct storage_check *)map_find(&s->storage_checks->by_key, write_key(key, config, agent_id));
}

static struct storage_check *add_check(struct sched *s, struct config *config, struct str agent_id)
{
    struct storage_check *check = xcalloc(1, sizeof(*check) + agent_id.n + 1);
    memcpy(check->agent_id, agent_id.p, agent_id.n);
    check->config = config_ref(config);
    check->missing_index = -1;
    map_add(&s->storage_checks->by_key, &check->by_key, write_key(check->key, config, agent_id));
    return check;
}

static void remove_check(struct sched *s, struct storage_check *check)
{
    sched_timer_cancel(s, &check->timer);
    config_unref(check->config);
    map_delete(&s->storage_checks->by_key, check);
}

/* ---------------- scripts ---------------- */

/* NULL unless the agent's offer is held, and has the disk for a check. */
static const struct bag_entry *find_disk(const struct held_offer *o)
{
    for (uint32_t i = 0; o && o->is_held && i < o->bag.n; i++)
        if (o->bag.v[i].res.kind == RES_DISK_MB && o->bag.v[i].res.amount >= DISK_AMOUNT) return &o->bag.v[i];
    return NULL;
}

bool storage_script_fits(const struct held_offer *o)
{
    return find_disk(o) != NULL;
}

void storage_script_launch(struct sched *s, struct held_offer *o, struct str task_id, struct str script)
{
    const struct bag_entry *disk = find_disk(o);
    assert(disk);
    struct arena *a = &s->step.update->arena;
    struct volume_operation *op = ARENA_NEW(a, struct volume_operation);
    op->volume.index = disk->res.index;
    op->check.disk = DISK_AMOUNT;
    op->check.task_id = arena_str(a, task_id);
    op->check.script = arena_str(a, script);
    offer_accept(s, o, op, 1);
}

enum storage_outcome storage_script_outcome(const struct status_update *u)
{
    return u->state == MESOS_FINISHED ? OUTCOME_DONE : storage_outcome_of(u->message);
}

static bool is_candidate(const struct sched *s, const struct held_offer *o)
{
    const struct api_host_attributes *host = find_disk(o) ? store_host(s->store, o->offer.hostname) : NULL;
    return host && host_is_in_service(host);
}

struct held_offer *storage_next_agent(const struct sched *s, uint32_t *cursor)
{
    /* A local storage has only one agent, which is used even if it is drained. */
    struct storage_site site = storage_site_of(s->config.shared_storage);
    if (site.host.p) {
        const struct api_host_attributes *host = store_host(s->store, site.host);
        struct held_offer *own = host ? offer_of_agent(s, host->slave_id) : NULL;
        return find_disk(own) ? own : NULL;
    }

    /* Perhaps only a few agents have mounted it, so one that has passed a check comes first. */
    if (*cursor == 0) {
        (*cursor)++;
        struct held_offer *proven = offer_of_agent(s, str_c(buf_cstr(&s->storage_checks->passed_agent)));
        if (is_candidate(s, proven)) return proven;
    }

    const struct offers *all = &s->placement->offers;
    for (uint32_t i = 0, n = offers_end(all); i < n && i < LIMIT_READ_ROWS; i++) {
        struct held_offer *o = offers_at(all, (*cursor)++ % n);
        if (is_candidate(s, o)) return o;
    }
    return NULL;
}

/* ---------------- attempts ---------------- */

static struct str script_of_attempt(const struct sched *s, const struct launch_plan *plan, struct arena *a)
{
    bool *must_exist = ARENA_ARRAY(a, bool, storage_count(plan));
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct api_job_key key = directory_key_at(plan, i);
        const struct api_shared_directory *d = directory_find(s->store, &key);
        must_exist[i] = d && !d->absent;
    }
    return script_of_storage_check(directories_site(s), plan, must_exist, a);
}

/* Uses the offer up, if there is one with disk. */
static void launch_attempt(struct sched *s, struct storage_check *check, struct held_offer *o)
{
    if (!find_disk(o)) return;

    uuid_random(check->attempt, &s->rng);
    check->launched_ms = s->mono_ms;
    check->is_wanted = false;

    struct arena *a = &s->step.scratch;
    storage_script_launch(s, o, arena_strf(a, TASK_PREFIX "%s.%s", check->key, check->attempt),
                          script_of_attempt(s, config_plan(check->config), a));
}

static void on_expired(struct sched *s, struct sched_timer *t)
{
    struct storage_check *check = container_of(t, struct storage_check, timer);
    if (check->state == STORAGE_FAILED) offers_renew(s, str_c(check->agent_id));
    remove_check(s, check);
}

static void on_retry(struct sched *s, struct sched_timer *t)
{
    struct storage_check *check = container_of(t, struct storage_check, timer);
    assert(check->state == STORAGE_FAILED);

    /* A full agent cannot be checked, and must not stay closed to preemption forever. */
    int64_t age_ms = s->mono_ms - check->launched_ms;
    if (age_ms >= IDLE_MS) {
        on_expired(s, t);
        return;
    }

    struct held_offer *o = offer_of_agent(s, str_c(check->agent_id));
    bool is_running = check->attempt[0] && age_ms < RESULT_TIMEOUT_MS;
    if (check->is_wanted && !is_running) launch_attempt(s, check, o);
    check->backoff_ms = truncated_backoff(s, check->backoff_ms, FIRST_RETRY_MS, LONGEST_RETRY_MS);
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, check->backoff_ms, on_retry);
}

static void record_failure(struct sched *s, struct storage_check *check, struct str failure, struct str detail)
{
    bool has_failed_before = check->state == STORAGE_FAILED;
    if (!has_failed_before || !str_eq(check->failure, failure))
        logline(LOG_WARN, "storage-check-failed", "job=%s agent=%s why=%s detail=%s",
                log_value(job_key_text(check->config->api->job, &s->step.scratch)).text,
                log_value(str_c(check->agent_id)).text, log_value(failure).text, log_value(detail).text);

    check->state = STORAGE_FAILED;
    check->failure = failure;
    if (!has_failed_before) sched_timer_set(s, &check->timer, TIMER_NEEDS_FRAMEWORK, FIRST_RETRY_MS, on_retry);
}

static void on_overdue(struct sched *s, struct sched_timer *t)
{
    /* The result still counts if it comes later. */
    struct storage_check *check = container_of(t, struct storage_check, timer);
    if (check->attempt[0]) {
        record_failure(s, check, STR("shared storage does not respond"), STR(""));
        return;
    }

    check->state = STORAGE_UNKNOWN;
    sched_timer_set(s, t, TIMER_NEEDS_NOTHING, PASS_MS, on_expired);
}

/* Sees to it that a check is under way. `o` may be NULL. */
static void pursue_check(struct sched *s, struct config *config, struct str agent_id, struct held_offer *o)
{
    struct storage_check *check = find_check(s, config, agent_id);
    if (!check) check = add_check(s, config, agent_id);
    if (check->state == STORAGE_UNKNOWN || check->state == STORAGE_PRESENT) {
        check->state = STORAGE_CHECKING;
        sched_timer_set(s, &check->timer, TIMER_NEEDS_FRAMEWORK, PATIENCE_MS, on_overdue);
    }
    if (check->state == STORAGE_CHECKING && !check->attempt[0]) launch_attempt(s, check, o);
}

/* data_on_status() asks for the agent's next offer, which wakes the tasks that wait. */
static void on_status(struct sched *s, const struct status_update *u)
{
    if (!str_has_prefix(u->task_id, TASK_PREFIX) || !status_update_is_final(u)) return;
    struct str attempt = { u->task_id.p + STR(TASK_PREFIX).n, u->task_id.n - STR(TASK_PREFIX).n };
    struct storage_check *check = (struct storage_check *)map_find(&s->storage_checks->by_key, str_cut(&attempt, '.'));
    if (!check || !str_eq(attempt, str_c(check->attempt))) return;

    check->attempt[0] = '\0';
    check->missing_index = storage_missing_index(config_plan(check->config), u->message);
    enum storage_outcome outcome = storage_script_outcome(u);
    if (outcome == OUTCOME_DONE) {
        directories_note_mounted(s, check->config);
        buf_set(&s->storage_checks->passed_agent, str_c(check->agent_id));
        check->state = STORAGE_PRESENT;
        check->passed_wall_ms = s->wall_ms;
        sched_timer_set(s, &check->timer, TIMER_NEEDS_NOTHING, PASS_MS, on_expired);
    } else if (check->missing_index >= 0) {
        record_failure(s, check, STR("a shared directory has vanished"), u->message);
    } else if (outcome == OUTCOME_WIPED) {
        record_failure(s, check, STR("shared storage is gone from its agent"), u->message);
    } else if (outcome == OUTCOME_NOT_MOUNTED) {
        record_failure(s, check, STR("shared storage is not mounted"), u->message);
    } else {
        record_failure(s, check, STR("shared storage has failed its check"), u->message);
    }
}

bool storage_misses_directory(const struct sched *s, const struct api_job_key *key)
{
    for (const struct map_link *l = s->storage_checks->by_key.first; l; l = l->next) {
        const struct storage_check *check = (const struct storage_check *)l;
        if (check->missing_index < 0) continue;
        struct api_job_key missing = directory_key_at(config_plan(check->config), (uint32_t)check->missing_index);
        if (job_key_eq(&missing, key)) return true;
    }
    return false;
}

/* ---------------- placement ---------------- */

bool storage_ready(struct sched *s, struct group *g)
{
    buf_set(&g->data.obstacle, directories_obstacle(s, g->config));
    if (g->data.obstacle.len) pending_try_after(s, g, OBSTACLE_POLL_MS);
    return !g->data.obstacle.len;
}

static struct vetoes veto_of(struct str what, int32_t score)
{
    return (struct vetoes){ { { VETO_CONSTRAINT_MISMATCH, what, score } }, 1 };
}

enum obstacle_type storage_obstacle(const struct sched *s, const struct config *config, struct fit_answer *a)
{
    /* The job may have been stored under other flags. */
    struct storage_site site = storage_site_of(s->config.shared_storage);
    if (!site.directory.n || (site.host.p && !str_eq(site.host, a->agent.host->host))) {
        a->vetoes = veto_of(STR("the agent of -shared_storage"), SCORE_CONSTRAINT);
        return OBSTACLE_STORAGE_ELSEWHERE;
    }

    struct storage_check *check = find_check(s, config, a->agent.id);
    if (!check || check->state != STORAGE_FAILED) return OBSTACLE_NONE;

    check->is_wanted = true;
    a->vetoes = veto_of(check->failure, SCORE_STORAGE_CHECK);
    return OBSTACLE_STORAGE_MISSING;
}

/* The task may replace one that the loss of the mount has ended, so a result from before it says nothing. */
static bool has_passed_for(const struct sched *s, const struct storage_check *check, const struct task *t)
{
    if (check->state != STORAGE_PRESENT) return false;
    int64_t pending_since_ms = t->events[t->n_events - 1].timestamp_ms;
    bool clock_was_set_back = pending_since_ms > s->wall_ms;
    return pending_since_ms <= check->passed_wall_ms || clock_was_set_back;
}

bool storage_delays_launch(struct sched *s, const struct task *t, struct held_offer *o)
{
    assert(o->is_held);
    struct storage_check *check = find_check(s, t->config, o->offer.agent_id);
    if (check && has_passed_for(s, check, t)) return false;

    pursue_check(s, t->config, o->offer.agent_id, o);

    /* An offer that stayed open would be given to the booking again in the same step. */
    if (o->n_launches) offer_launch(s, o);
    offer_exchange(s, o);
    return true;
}

bool storage_delays_stop(struct sched *s, const struct room_wait *w)
{
    assert(w->status == ROOM_READY);
    if (directories_obstacle(s, w->request.config).p) return true;

    struct str agent_id = w->hold->agent_id;
    const struct storage_check *check = find_check(s, w->request.config, agent_id);
    if (check && check->state == STORAGE_PRESENT && check->launched_ms >= w->began_ms) return false;

    /* A full agent makes its next offer only after the stop. */
    struct held_offer *o = offers_find_agent(s, agent_id);
    bool expects_offer = (o && !o->is_held) || wakeups_awaits_offer(s, agent_id);
    if (check && check->state == STORAGE_UNKNOWN) expects_offer = false;
    bool is_running = check && check->attempt[0];
    if (!is_running && !expects_offer && !find_disk(o)) return false;

    pursue_check(s, w->request.config, agent_id, o);
    return true;
}

/* ---------------- the feature ---------------- */

static void release(struct sched *s)
{
    while (s->storage_checks->by_key.first) remove_check(s, (struct storage_check *)s->storage_checks->by_key.first);
    buf_release(&s->storage_checks->passed_agent);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_STATUS || !s->storage_checks->by_key.first) return;
    for (uint32_t i = 0; i < ev->status.n; i++) on_status(s, &ev->status.v[i]);
}

const struct sched_feature storage_checks_feature = {
    .state = FEATURE_STATE(storage_checks),
    .release = release,
    .on_event = on_event,
};
