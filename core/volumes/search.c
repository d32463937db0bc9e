/* The search for volumes that have no record and are not offered, which comes before any volume is created. */
#include "core/base/limits.h"
#include "core/base/uuid.h"
#include "core/launch/task_members.h"
#include "core/tasks/kills.h"
#include "core/tasks/reconcile.h"
#include "core/tasks/status.h"
#include "core/tasks/tasks.h"
#include "core/volumes/directories.h"
#include "core/volumes/volumes_impl.h"

enum {
    SEARCH_MS = RECONCILE_RESPONSE_MS + 1000, /* Mesos allocates once a second */
    RETURN_MS = 5000,                         /* from the end of a task until its volume is offered */
    POLL_MS = 500,                            /* while a full agent is waited for */
};

/* ---------------- stored tasks ---------------- */

/* A task with `data` that has started on an agent proves that its instance has a volume there. Tasks are visited in the
 * order of their creation, so the latest one decides. An older leader assigns such a task to any agent, but cannot
 * launch it. */
static void infer_volume(struct sched *s, const struct task *t)
{
    if (!t->slave_id.p || !t->slave_host.p || !task_data_mb(t->config->api) ||
        !task_has_been_in(t, ST(STARTING) | ST(RUNNING)))
        return;
    const struct api_persistent_volume *known = store_first_instance_volume(s->store, task_job(t), t->instance_id);
    if (known) {
        /* A record of any other kind means that none was lost. */
        if (!known->inferred || !volume_is_kept(known)) return;
        if (str_eq(known->agent_id, t->slave_id)) return;
    }

    struct api_persistent_volume v = volume_draft(s, t->config, t->instance_id);
    if (known) v.id = known->id;
    v.state = API_VOLUME_STATE_READY;
    v.host = t->slave_host;
    v.agent_id = t->slave_id;
    THRIFT_SET(&v, inferred, true);
    volume_save(s, v);
}

static void on_infer(struct sched *s, struct sched_timer *timer)
{
    struct volumes *all = s->volumes;
    struct task_list l = store_walk_next(s->store, &all->walk, TASKS_SLAVE_ASSIGNED | TASKS_TERMINAL, LIMIT_READ_ROWS,
                                         LIMIT_READ_ROWS, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) infer_volume(s, l.v[i]);
    if (store_walk_is_over(&all->walk))
        store_walk_end(s->store, &all->walk);
    else
        sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, 1, on_infer);
}

/* ---------------- full agents ---------------- */

static void prolong_search(struct sched *s, int64_t ms)
{
    struct volumes *all = s->volumes;
    if (all->searched_ms && all->searched_ms < s->mono_ms + ms) all->searched_ms = s->mono_ms + ms;
}

/* An agent without free CPUs and memory makes no offer. It shows that it exists by its tasks; the store also has hosts
 * that are gone for good. */
static bool may_hide_volumes(const struct sched *s, const struct api_host_attributes *host)
{
    return !host->volumes_known && store_host_active(s->store, host->host);
}

/* Walks through the hosts, and stays at each one that may hide volumes. */
static void on_next_hosts(struct sched *s, struct sched_timer *timer)
{
    struct volumes *all = s->volumes;
    buf_reset(&all->hosts.silent);
    for (int i = 0; i < LIMIT_STEP_EXPLAIN_LOOKS; i++) {
        const struct api_host_attributes *host = store_next_host(s->store, buf_str_or_unset(&all->hosts.passed));
        if (!host) {
            /* A host that was passed may have lost its last task just before, and its offer is still to come. */
            prolong_search(s, SEARCH_MS);
            return;
        }
        if (may_hide_volumes(s, host)) {
            buf_add_str(&all->hosts.silent, host->host);
            break;
        }
        buf_set(&all->hosts.passed, host->host);
    }
    sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, all->hosts.silent.len ? POLL_MS : 1, on_next_hosts);
}

/* ---------------- unknown tasks ---------------- */

/* An instance of which Mesos has reported a task that is not stored as launched. It may hold a volume. */
struct unknown_task {
    struct map_link by_prefix; /* first member */
    int64_t returned_ms;       /* when its resources will have been offered; INT64_MAX while it runs */
    bool is_awaited;           /* the search found it; it may fill an agent that has volumes of other instances */
};

static void forget_unknown(struct volumes *all, struct map_link *l)
{
    all->n_awaited -= ((struct unknown_task *)l)->is_awaited;
    map_delete(&all->unknown_tasks, l);
}

/* The master reports STAGING for a launch that no agent has seen. */
static bool proves_start(const struct status_update *u)
{
    return u->state == MESOS_STARTING || u->state == MESOS_RUNNING || u->source == SOURCE_EXECUTOR;
}

static void note_status(struct sched *s, const struct status_update *u)
{
    struct volumes *all = s->volumes;

    volume_check_on_status(s, u);

    /* A sidecar is not stored, and has no volume. Its main process is reported too. */
    struct str sidecar;
    (void)member_id_split(u->task_id, &sidecar);
    if (sidecar.p) return;

    const struct task *stored = store_task(s->store, u->task_id);
    if (stored && stored->slave_id.p && task_data_mb(stored->config->api) && proves_start(u))
        volume_on_task_started(s, stored);

    /* A task that is stored as pending may have been launched after the restored backup was taken. Nothing else kills
     * it, and it would wait for the volume that it holds. */
    bool was_launched_unseen = stored && !stored->slave_id.p && task_data_mb(stored->config->api);
    if (was_launched_unseen && !status_update_is_final(u)) kill_send(s, u->task_id, u->agent_id);
    if ((stored && !was_launched_unseen) || u->task_id.n < UUID_SIZE) return;

    struct str prefix = { u->task_id.p, u->task_id.n - (UUID_SIZE - 1) };
    struct unknown_task *t = (struct unknown_task *)map_find(&all->unknown_tasks, prefix);
    if (status_update_is_final(u)) {
        if (!t) return;
        t->returned_ms = s->mono_ms + RETURN_MS;
        if (t->is_awaited) prolong_search(s, RETURN_MS);
        all->n_awaited -= t->is_awaited;
        t->is_awaited = false;
        return;
    }
    if (!t) {
        if (map_count(&all->unknown_tasks) >= LIMIT_VOLUMES) forget_unknown(all, all->unknown_tasks.first);
        t = map_add_new(&all->unknown_tasks, prefix, sizeof(*t));
    }
    t->returned_ms = INT64_MAX;
    if (t->is_awaited || (all->searched_ms && s->mono_ms >= all->searched_ms)) return;
    t->is_awaited = true;
    all->n_awaited++;
}

/* ---------------- the decision ---------------- */

void volumes_find_holders(struct sched *s)
{
    if (s->volumes->searched_ms || !s->connected) return;
    reconcile_implicit(s);
    s->volumes->searched_ms = s->mono_ms + SEARCH_MS;
    on_next_hosts(s, &s->volumes->hosts.timer);
}

/* Requests are checked against the volumes that exist, so several of them may together exceed the quota. */
bool volumes_exceed_quota(const struct sched *s, const struct config *config, int64_t more_mb)
{
    if (!volume_needs_quota(s, config->quota_class)) return false;
    struct str role = config->api->job->role;
    const struct api_resource_aggregate *quota = store_quota(s->store, role);
    if (!quota) return true;

    struct api_task_config amounts = { .n_resources = quota->n_resources, .resources = quota->resources };
    int64_t used_mb = store_role(s->store, role)->used[QUOTA_PROD_SHARED].disk_mb;
    return used_mb + volumes_quota_mb(s, role, QUOTA_PROD_SHARED) + more_mb > config_usage(&amounts).disk_mb;
}

struct str volume_creation_obstacle(struct sched *s, const struct config *config, int32_t instance)
{
    struct volumes *all = s->volumes;
    const struct api_job_key *job = config->api->job;
    if (!s->config.has_mesos_role) return STR("Cannot create a volume: the scheduler runs without -mesos_role");
    if (store_volume_count(s->store) >= LIMIT_VOLUMES) return STR("Cannot create a volume: the cluster has too many");
    if (!store_instance_volume(s->store, job, instance) && volumes_exceed_quota(s, config, task_data_mb(config->api)))
        return STR("Cannot create a volume: the role's disk quota is used up (-volumes_need_quota)");

    volumes_find_holders(s);
    const struct unknown_task *t =
        (struct unknown_task *)map_find(&all->unknown_tasks, task_id_prefix(job, instance, &s->step.scratch));
    if (t && s->mono_ms < t->returned_ms)
        return STR("Waiting for an unknown task of the instance, which may hold its volume");
    if (all->n_awaited)
        return STR("Waiting for unknown tasks to terminate: their agents may have the instance's volume");
    if (all->hosts.silent.len)
        return arena_strf(&s->step.scratch,
                          "The instance may have a volume on %s, which is full and has made no offer since the upgrade "
                          "or restore. Stop a task there, or drain the agent",
                          buf_cstr(&all->hosts.silent));

    bool is_searching = sched_timer_is_set(&all->infer) || sched_timer_is_set(&all->hosts.timer);
    if (!s->connected || s->mono_ms < all->searched_ms || is_searching)
        return STR("Checking that the instance has no volume yet");
    return (struct str){ 0 };
}

/* ---------------- the feature ---------------- */

static void release(struct sched *s)
{
    struct volumes *all = s->volumes;
    map_delete_all(&all->unknown_tasks);
    store_walk_end(s->store, &all->walk);
    buf_release(&all->hosts.passed);
    buf_release(&all->hosts.silent);
    map_delete_all(&all->measured);
    volumes_forget_offers(s);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    struct volumes *all = s->volumes;
    if (ev->type == EV_LEADING && store_volume_count(s->store))
        sched_timer_set(s, &all->sweep, TIMER_NEEDS_NOTHING, 0, volumes_sweep);
    if (ev->type == EV_VOLUME_USE) volume_use_on_report(s, ev->volume_use);
    if (!s->config.has_mesos_role) return;

    if (ev->type == EV_LEADING) {
        store_walk_begin(s->store, &all->walk);
        on_infer(s, &all->infer);
    }
    /* The end of an unknown task may have been missed. Those that still run are reported again in the next search. */
    if (ev->type == EV_REGISTERED) {
        all->searched_ms = 0;
        sched_timer_cancel(s, &all->hosts.timer);
        while (all->unknown_tasks.first) forget_unknown(all, all->unknown_tasks.first);
    }
    for (uint32_t i = 0; ev->type == EV_STATUS && i < ev->status.n; i++) note_status(s, &ev->status.v[i]);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->task->status == API_SCHEDULE_STATUS_RUNNING && config_has_storage(c->task->config))
        directories_note_paths(s, c->task->config);

    if (c->task->status != API_SCHEDULE_STATUS_PARTITIONED) return;
    const struct api_persistent_volume *v = store_instance_volume(s->store, task_job(c->task), c->task->instance_id);
    if (v) volume_dismiss_user(s, v);
}

const struct sched_feature volumes_feature = {
    .state = FEATURE_STATE(volumes),
    .release = release,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
};
