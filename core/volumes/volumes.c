/* The life of a volume's record, and how offers change it. */
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/uuid.h"
#include "core/launch/sandbox.h"
#include "core/tasks/unreachable.h"
#include "core/thrift/job_key.h"
#include "core/volumes/layout.h"
#include "core/volumes/restore.h"
#include "core/volumes/volumes_impl.h"

#include <assert.h>

enum { HOUR_MS = 3600 * 1000, HOLDERS_EXAMINED = 32 };
/* A deleted volume is destroyed whenever it is offered, for as long as its record stays. */
#define DELETED_KEPT_MS (INT64_C(24) * HOUR_MS)
#define DELETING_KEPT_MS (90 * DELETED_KEPT_MS)

/* ---------------- volumes that no task uses ---------------- */

/* A volume that has been offered since its last launch. */
struct idle_volume {
    struct map_link by_id; /* first member */
    int64_t usable_ms;     /* on the monotonic clock */
    struct volume_check check;
};

void volume_note_idle(struct sched *s, struct str id, int64_t busy_ms)
{
    if (map_find(&s->volumes->idle, id)) return;
    struct idle_volume *idle = map_add_new(&s->volumes->idle, id, sizeof(*idle));
    idle->usable_ms = s->mono_ms + busy_ms;
}

static void forget_idle(struct sched *s, struct str id)
{
    struct map_link *idle = map_find(&s->volumes->idle, id);
    if (!idle) return;
    volume_check_release(&((struct idle_volume *)idle)->check);
    map_delete(&s->volumes->idle, idle);
}

void volumes_forget_offers(struct sched *s)
{
    while (s->volumes->idle.first) forget_idle(s, s->volumes->idle.first->key);
}

struct volume_check *volume_check_of(const struct sched *s, struct str id)
{
    struct idle_volume *idle = (struct idle_volume *)map_find(&s->volumes->idle, id);
    return idle ? &idle->check : NULL;
}

bool volume_was_offered(const struct sched *s, const struct api_persistent_volume *v)
{
    return map_find(&s->volumes->idle, v->id) != NULL;
}

int64_t volume_busy_ms(const struct sched *s, const struct api_persistent_volume *v)
{
    const struct idle_volume *idle = (struct idle_volume *)map_find(&s->volumes->idle, v->id);
    return idle && idle->usable_ms > s->mono_ms ? idle->usable_ms - s->mono_ms : 0;
}

void volume_note_unused(struct sched *s, const struct api_persistent_volume *v)
{
    struct idle_volume *idle = (struct idle_volume *)map_find(&s->volumes->idle, v->id);
    if (idle) idle->usable_ms = s->mono_ms;
}

/* ---------------- records ---------------- */

static void sweep_later(struct sched *s)
{
    if (!sched_timer_is_set(&s->volumes->sweep))
        sched_timer_set(s, &s->volumes->sweep, TIMER_NEEDS_NOTHING, HOUR_MS, volumes_sweep);
}

void volume_record(struct sched *s, struct api_persistent_volume *v)
{
    struct api_remove_tasks carrier = { .has_task_ids = true, .volume = v };
    step_record(&s->step, &(struct api_op){ .remove_tasks = &carrier });
}

const struct api_persistent_volume *volume_save(struct sched *s, struct api_persistent_volume v)
{
    struct api_persistent_volume *copy = thrift_clone(&api_persistent_volume_desc, &v, &s->step.scratch);
    copy->has_state = copy->has_instance = copy->has_size_mb = true;
    THRIFT_SET(copy, changed_ms, s->wall_ms);
    volume_record(s, copy);
    volume_use_on_record(s, copy);
    logline(LOG_INFO, "volume", "id=%s instance=%s/%d state=%s host=%s inferred=%d size_mb=%lld",
            log_value(copy->id).text, job_key_text(copy->job, &s->step.scratch).p, copy->instance,
            tenum_name(&api_volume_state_enum, copy->state), log_value(copy->host).text, copy->inferred,
            (long long)copy->size_mb);
    return store_volume(s->store, copy->id);
}

void volume_forget(struct sched *s, const struct api_persistent_volume *v)
{
    forget_idle(s, v->id);
    volume_record(s, &(struct api_persistent_volume){ .id = arena_str(&s->step.scratch, v->id) });
}

void volume_set_quota_class(struct api_persistent_volume *v, enum quota_class class)
{
    THRIFT_SET(v, production, class == QUOTA_PROD_SHARED || class == QUOTA_PROD_DEDICATED);
    THRIFT_SET(v, dedicated, class == QUOTA_PROD_DEDICATED || class == QUOTA_NON_PROD_DEDICATED);
}

int64_t volumes_quota_mb(const struct sched *s, struct str role, enum quota_class class)
{
    int64_t mb = store_volume_usage(s->store, role, class).uncovered_mb;
    if (class == QUOTA_PROD_SHARED && volume_needs_quota(s, QUOTA_NON_PROD_SHARED))
        mb += store_volume_usage(s->store, role, QUOTA_NON_PROD_SHARED).kept_mb;
    return mb;
}

int64_t volume_shortfall_mb(const struct api_persistent_volume *v, const struct api_task_config *task)
{
    int64_t wanted_mb = task_data_mb(task);
    return wanted_mb > v->size_mb ? wanted_mb - v->size_mb : 0;
}

bool volume_has_other_role(const struct sched *s, const struct api_persistent_volume *v)
{
    return v->mesos_role.p && !str_eq(v->mesos_role, s->config.mesos_role);
}

struct api_persistent_volume volume_draft(struct sched *s, const struct config *config, int32_t instance)
{
    char id[UUID_SIZE];
    do uuid_random(id, &s->rng);
    while (store_volume(s->store, str_c(id)));

    struct api_persistent_volume v = { .id = arena_str(&s->step.scratch, str_c(id)),
                                       .job = config->api->job,
                                       .instance = instance,
                                       .size_mb = task_data_mb(config->api),
                                       .mesos_role = s->config.mesos_role };
    volume_set_quota_class(&v, config->quota_class);
    volume_draft_layout(&v, layout_of_plan(config_plan(config), &s->step.scratch));
    return v;
}

const struct api_persistent_volume *volume_begin(struct sched *s, const struct config *config, int32_t instance,
                                                 const struct offer *o)
{
    assert(!store_instance_volume(s->store, config->api->job, instance));
    struct api_persistent_volume v = volume_draft(s, config, instance);
    v.state = API_VOLUME_STATE_CREATING;
    v.host = o->hostname;
    v.agent_id = o->agent_id;
    if (launch_needs_volume_group(config_plan(config))) THRIFT_SET(&v, for_docker, true);
    volume_note_idle(s, v.id, 0);
    return volume_save(s, v);
}

void volume_on_launch(struct sched *s, const struct api_persistent_volume *v, const struct config *config)
{
    assert(volume_is_kept(v) && !volume_busy_ms(s, v));
    forget_idle(s, v->id);
    struct str id = arena_str(&s->step.scratch, v->id);
    if (volume_note_layout(s, v, volume_layout_for(v, config_plan(config), &s->step.scratch)))
        v = store_volume(s->store, id);
    if (volume_quota_class(v) == config->quota_class) return;
    struct api_persistent_volume changed = *v;
    volume_set_quota_class(&changed, config->quota_class);
    volume_save(s, changed);
}

static void set_state(struct sched *s, const struct api_persistent_volume *v, enum api_volume_state state)
{
    struct api_persistent_volume changed = *v;
    changed.state = state;
    volume_save(s, changed);
}

void volume_on_task_started(struct sched *s, const struct task *t)
{
    const struct api_persistent_volume *v = store_instance_volume(s->store, task_job(t), t->instance_id);
    if (v && v->state == API_VOLUME_STATE_CREATING && str_eq(v->agent_id, t->slave_id))
        set_state(s, v, API_VOLUME_STATE_READY);
}

/* Mesos knows an inferred volume by another id. If it is ever offered, it is adopted, and can be deleted then. */
void volume_mark_deleted(struct sched *s, const struct api_persistent_volume *v)
{
    set_state(s, v, v->inferred || v->lost ? API_VOLUME_STATE_DELETED : API_VOLUME_STATE_DELETING);
    sweep_later(s);
}

/* A spare is only forgotten, so that it is adopted if its agent returns after all. */
void volume_mark_lost(struct sched *s, const struct api_persistent_volume *v)
{
    assert(volume_is_kept(v));
    if (store_instance_volume(s->store, v->job, v->instance) != v) {
        volume_forget(s, v);
        return;
    }
    forget_idle(s, v->id);
    job_changed(s, volume_save(s, volume_as_lost(v))->job);
}

const struct task *volume_user(const struct store *s, const struct api_persistent_volume *v)
{
    const struct task *t = store_instance(s, v->job, v->instance);
    if (!t || !t->slave_id.p || !task_data_mb(t->config->api)) return NULL;
    return store_instance_volume(s, v->job, v->instance) == v ? t : NULL;
}

bool volume_is_wanted(const struct store *s, const struct api_persistent_volume *v)
{
    if (store_instance_volume(s, v->job, v->instance) != v) return false;
    if (!store_volume_is_idle(s, v)) return true;

    const struct job *j = store_job(s, v->job);
    if (!j || !j->record || v->instance >= j->record->instances) return false;
    return task_data_mb(volumes_last_config(s, v->job)) > 0;
}

const struct api_task_config *volumes_last_config(const struct store *s, const struct api_job_key *job)
{
    const struct job *j = store_job(s, job);
    if (!j) return NULL;
    if (j->cron) return j->cron->task_config;
    if (j->record && j->record->stopped) return j->record->stopped->task_config;
    return j->n_tasks ? store_job_latest_task(j)->config->api : NULL;
}

bool volume_may_be_taken(const struct sched *s, const struct api_persistent_volume *v)
{
    if (v->state != API_VOLUME_STATE_READY || v->lost || volume_has_other_role(s, v) || volume_user(s->store, v))
        return false;
    if (volume_was_offered(s, v)) return false;

    /* Java Aurora launches no commands. A host with too many tasks to examine is suspect too. */
    struct arena a = { 0 };
    struct task_list tasks = store_host_current_tasks(s->store, v->host, HOLDERS_EXAMINED, &a);
    bool found = tasks.n == HOLDERS_EXAMINED;
    for (uint32_t i = 0; i < tasks.n && !found; i++)
        found = !executor_runs_command(tasks.v[i]->config->api->executor_config);
    arena_release(&a);
    return found;
}

/* ---------------- offers ---------------- */

const struct offer_volume *volume_in_offer(const struct api_persistent_volume *v, const struct offer *o)
{
    for (uint32_t i = 0; i < o->n_volumes; i++)
        if (o->volumes[i].is_created && str_eq(o->volumes[i].id, v->id)) return &o->volumes[i];
    return NULL;
}

/* Clusters may share a role in Mesos. A known id counts even if the cluster has been renamed. */
static bool is_ours(const struct sched *s, const struct offer_volume *offered)
{
    return store_volume(s->store, offered->id) || str_eq(offered->cluster, s->config.cluster_name);
}

bool volume_is_unwanted(const struct sched *s, const struct offer_volume *offered)
{
    if (!offered->is_created) return is_ours(s, offered);
    const struct api_persistent_volume *v = store_volume(s->store, offered->id);
    return v && !volume_is_kept(v);
}

/* "role/environment/name/number" */
static bool parse_instance(struct str text, struct api_job_key *job, int32_t *ret_instance)
{
    job->role = str_cut(&text, '/');
    job->environment = str_cut(&text, '/');
    job->name = str_cut(&text, '/');
    *ret_instance = option_positive(text);
    return job_key_valid(job) && (*ret_instance || str_eq(text, STR("0")));
}

/* Gives a record to a volume that has none. It replaces the record that was inferred for this agent, or the intent to
 * create another one. Beside any other volume of the instance it is a spare, and a user chooses by deleting one. */
static void adopt(struct sched *s, const struct offer_volume *offered, const struct offer *o)
{
    struct api_job_key job = { 0 };
    struct api_persistent_volume v = { .id = offered->id,
                                       .job = &job,
                                       .state = API_VOLUME_STATE_READY,
                                       .host = o->hostname,
                                       .agent_id = o->agent_id,
                                       .size_mb = offered->size / 1000,
                                       .mesos_role = s->config.mesos_role };
    if (!offered->instance.p || !parse_instance(offered->instance, &job, &v.instance)) return;
    if (store_volume_count(s->store) >= 2 * LIMIT_VOLUMES) return;

    /* It may be newer than the instance's other volumes, or hold only a part of their files. */
    if (offered->is_copy) THRIFT_SET(&v, undecided, true);

    const struct job *j = store_job(s->store, &job);
    const struct task *latest = j && j->n_tasks ? store_job_latest_task(j) : NULL;
    volume_set_quota_class(&v, latest ? latest->config->quota_class : QUOTA_NON_PROD_SHARED);

    const struct api_persistent_volume *present = store_instance_volume(s->store, &job, v.instance);
    bool is_here = present && (str_eq(present->host, o->hostname) || str_eq(present->agent_id, o->agent_id));
    bool is_intent = present && present->state == API_VOLUME_STATE_CREATING && !volume_user(s->store, present);
    if (is_intent || (is_here && present->inferred)) {
        volume_forget(s, present);
        volume_save(s, v);

        /* Spares that were offered earlier must not move ahead of it. */
        while (!str_eq((present = store_instance_volume(s->store, &job, v.instance))->id, v.id)) {
            struct api_persistent_volume *spare = thrift_clone(&api_persistent_volume_desc, present, &s->step.scratch);
            volume_forget(s, present);
            volume_save(s, *spare);
        }
        return;
    }
    volume_save(s, v);
}

/* The volume is found by its id, because an agent keeps its volumes when it returns with a new id or name. */
static void confirm(struct sched *s, const struct api_persistent_volume *v, const struct offer_volume *offered,
                    const struct offer *o)
{
    struct api_persistent_volume seen = *v;
    if (!volume_is_kept(v)) seen.state = API_VOLUME_STATE_DELETING;
    seen.size_mb = offered->size / 1000;
    seen.lost = seen.has_lost = false;
    seen.host = o->hostname;
    seen.agent_id = o->agent_id;
    seen.mesos_role = s->config.mesos_role;
    if (seen.state != v->state || !str_eq(seen.host, v->host) || !str_eq(seen.agent_id, v->agent_id) ||
        seen.size_mb != v->size_mb || v->lost || volume_has_other_role(s, v))
        volume_save(s, seen);
}

static bool has_entry(const struct offer *o, struct str id)
{
    for (uint32_t i = 0; i < o->n_volumes; i++)
        if (str_eq(o->volumes[i].id, id)) return true;
    return false;
}

void volume_dismiss_user(struct sched *s, const struct api_persistent_volume *v)
{
    const struct task *t = volume_user(s->store, v);
    if (t && task_awaits_agent(s, t) && volume_was_offered(s, v))
        task_give_up(s, t, STR("Mesos offers its volume, so the task has terminated."));
}

void volumes_on_offer(struct sched *s, const struct offer *o)
{
    for (uint32_t i = 0; i < o->n_volumes; i++) {
        const struct offer_volume *offered = &o->volumes[i];
        if (!offered->is_created || !is_ours(s, offered)) continue;
        const struct api_persistent_volume *v = store_volume(s->store, offered->id);
        if (v)
            confirm(s, v, offered, o);
        else
            adopt(s, offered, o);

        v = store_volume(s->store, offered->id);
        if (!v) continue;
        volume_note_idle(s, v->id, s->config.volume_reuse_delay);
        volume_dismiss_user(s, v);
    }
    if (!store_volume_count(s->store)) return;

    /* The offer may have only a part of the agent. If the volume appears later, confirm() resumes its deletion. */
    const struct api_persistent_volume *v = store_first_volume(s->store, VOLUMES_OF_HOST, o->hostname), *next;
    for (; v; v = next) {
        next = store_next_volume(s->store, VOLUMES_OF_HOST, v);
        if (v->state == API_VOLUME_STATE_DELETING && !has_entry(o, v->id) && !volume_has_other_role(s, v))
            set_state(s, v, API_VOLUME_STATE_DELETED);
    }
}

/* ---------------- old records ---------------- */

/* The last record of an instance stays while its job has tasks, from which the volume would be inferred again. */
static bool has_expired(const struct sched *s, const struct api_persistent_volume *v)
{
    if (v->state == API_VOLUME_STATE_DELETING && volume_has_other_role(s, v)) return false;
    if (s->wall_ms - v->changed_ms < (v->state == API_VOLUME_STATE_DELETED ? DELETED_KEPT_MS : DELETING_KEPT_MS))
        return false;
    return !store_job_has_tasks(s->store, v->job) || store_next_volume(s->store, VOLUMES_OF_INSTANCE, v) ||
           store_first_instance_volume(s->store, v->job, v->instance) != v;
}

/* A record of release 0.3.0 has no role. A volume in use may not be offered before the role changes, so the present
 * one is assumed; an offer corrects it. */
static void add_role(struct sched *s, const struct api_persistent_volume *v)
{
    struct api_persistent_volume changed = *v;
    changed.mesos_role = s->config.mesos_role;
    volume_save(s, changed);
}

/* Releases up to 0.10.0 store no layouts. So a volume gets that of the task that uses it, or if it has none, that of
 * its job's last config. Returns whether it has changed. */
static bool migrate_layout(struct sched *s, const struct api_persistent_volume *v)
{
    if (v->n_layout || v->n_former_layout || store_instance_volume(s->store, v->job, v->instance) != v) return false;
    struct arena *a = &s->step.scratch;
    const struct task *user = volume_user(s->store, v);
    const struct api_task_config *last = user ? user->config->api : volumes_last_config(s->store, v->job);
    return task_data_mb(last) && volume_note_layout(s, v, layout_of_plan(launch_plan_make(last, a), a));
}

void volumes_sweep(struct sched *s, struct sched_timer *t)
{
    const struct api_persistent_volume *v = store_first_volume(s->store, VOLUMES_OF_CLUSTER, STR("")), *next;
    for (uint32_t n_changed = 0; v; v = next) {
        if (n_changed == LIMIT_STEP_CHANGED_TASKS || step_full(&s->step)) {
            sched_timer_set(s, t, TIMER_NEEDS_NOTHING, 1, volumes_sweep);
            return;
        }
        next = store_next_volume(s->store, VOLUMES_OF_CLUSTER, v);
        if (volume_is_kept(v)) {
            struct str id = arena_str(&s->step.scratch, v->id);
            bool lacks_role = !v->mesos_role.p && s->config.mesos_role.p;
            if (lacks_role) add_role(s, v);
            if (migrate_layout(s, store_volume(s->store, id)) || lacks_role) n_changed++;
        } else if (has_expired(s, v)) {
            volume_forget(s, v);
            n_changed++;
        } else {
            sweep_later(s);
        }
    }
}
