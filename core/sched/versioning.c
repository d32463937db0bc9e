#include "core/sched/versioning.h"

#include "core/sched/long_command.h"
#include "core/thrift/field_limits.h"
#include "core/thrift/job_key.h"

/* ---------------- comparing ---------------- */

struct api_job_configuration job_of_tasks(const struct api_task_config *task, int32_t n)
{
    return (struct api_job_configuration){ .key = task->job,
                                           .owner = task->owner,
                                           .task_config = (struct api_task_config *)task,
                                           .has_instance_count = true,
                                           .instance_count = n };
}

struct deployed_job job_as_deployed(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (j && j->cron) return (struct deployed_job){ .job = *j->cron };

    struct deployed_job d = { 0 };
    for (const struct task *t = j ? store_job_previous(j, NULL) : NULL; t; t = store_job_previous(j, t)) {
        if (task_is_leaving(t)) continue;
        d.is_mixed |= d.job.task_config && d.job.task_config != t->config->api;
        d.job = job_of_tasks(t->config->api, d.job.instance_count + 1);
    }
    return d;
}

const struct api_stored_job_version *version_current(const struct job_versions *all)
{
    for (uint32_t i = 0; i < all->n; i++)
        if (all->v[i]->info->failure != API_JOB_UPDATE_STATUS_ROLLED_BACK) return all->v[i];
    return NULL;
}

bool version_matches(const struct api_stored_job_version *v, const struct api_job_configuration *job)
{
    return job->task_config && v->job->instance_count == job->instance_count &&
           v->job->cron_schedule.n == job->cron_schedule.n &&
           (!job->cron_schedule.n || str_eq(v->job->cron_schedule, job->cron_schedule)) &&
           v->job->cron_collision_policy == job->cron_collision_policy &&
           thrift_compare(&api_task_config_desc, v->job->task_config, job->task_config) == 0;
}

/* ---------------- recording ---------------- */

static void save_version(struct sched *s, struct api_stored_job_version *v)
{
    step_record(&s->step, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .job_version = v } });
}

struct api_stored_job_version *version_draft(struct command *c, struct api_job_configuration job)
{
    struct api_stored_job_version *v = ARENA_NEW(c->a, struct api_stored_job_version);
    v->job = ARENA_NEW(c->a, struct api_job_configuration);
    *v->job = job;
    v->info = ARENA_NEW(c->a, struct api_job_version);
    THRIFT_SET(v->info, timestamp_ms, c->s->wall_ms);
    if (!str_eq(c->ev->command.user, STR("UNSECURE"))) v->info->user = c->ev->command.user;
    if (!c->deployment) return v;

    v->info->message = c->deployment->message;

    /* Only an update validates its settings, and a strategy without a member cannot be stored. */
    struct api_job_update_settings *settings = c->deployment->settings;
    const struct api_job_update_strategy *how = settings ? settings->update_strategy : NULL;
    if (!how || !!how->queue_strategy + !!how->batch_strategy + !!how->var_batch_strategy == 1) v->settings = settings;
    return v;
}

/* Returns false if the draft is not to be stored. */
static bool complete_draft(const struct sched *s, struct api_stored_job_version *draft)
{
    if (!job_key_valid(draft->job->key) || draft->job->instance_count < 1) return false;
    /* Scaling down is allowed in a full state, and must not enlarge it. */
    if (!state_has_room(s, thrift_estimate_size(&api_stored_job_version_desc, draft, LIMIT_STEP_BYTES))) return false;
    struct job_versions all = store_job_versions(s->store, draft->job->key);
    if (all.n && draft->job->cron_schedule.p && version_matches(all.v[0], draft->job)) return false;

    THRIFT_SET(draft->info, number, all.n ? all.v[0]->info->number % INT32_MAX + 1 : 1);
    if (all.n && !draft->settings) draft->settings = all.v[0]->settings;
    return true;
}

void version_record(struct sched *s, struct api_stored_job_version *draft)
{
    if (complete_draft(s, draft)) save_version(s, draft);
}

struct api_op *version_op(const struct sched *s, struct api_stored_job_version *draft, struct arena *a)
{
    if (!complete_draft(s, draft)) return NULL;
    struct api_remove_tasks carrier = { .job_version = draft };
    struct api_op *op = thrift_clone(&api_op_desc, &(struct api_op){ .remove_tasks = &carrier }, a);
    thrift_normalize(&api_op_desc, op, a);
    return op;
}

void version_record_baseline(struct sched *s, const struct api_job_key *key)
{
    struct deployed_job now = job_as_deployed(s, key);
    if (!now.job.task_config) return;
    struct job_versions all = store_job_versions(s->store, key);
    const struct api_stored_job_version *current = version_current(&all);
    if (current && (now.is_mixed || version_matches(current, &now.job))) return;

    struct api_job_version info = { .message = STR("State of the job before the next version") };
    THRIFT_SET(&info, timestamp_ms, s->wall_ms);
    version_record(s, &(struct api_stored_job_version){ .info = &info, .job = &now.job });
}

void version_record_failure(struct sched *s, const struct api_job_update_key *update, enum api_job_update_status how)
{
    struct job_versions all = store_job_versions(s->store, update->job);
    if (!all.n || !str_eq(all.v[0]->info->update_id, update->id)) return;

    struct api_stored_job_version failed = *all.v[0];
    struct api_job_version info = *failed.info;
    THRIFT_SET(&info, failure, how);
    failed.info = &info;
    s->step.bytes += store_job_version_bytes(s->store, &failed);
    save_version(s, &failed);
}

/* ---------------- pruning ---------------- */

struct versioning {
    struct sched_timer timer;
    struct api_job_key *kept_job; /* with kept_number, the last version that this round has kept; NULL: none */
    int32_t kept_number;
    struct arena arena; /* of kept_job */
};

static void prune_batch(struct sched *s, struct sched_timer *t)
{
    struct versioning *p = s->versioning;
    for (int i = 0; i < LIMIT_STEP_UPDATES_SEEN; i++) {
        const struct api_stored_job_version *v = store_next_job_version(s->store, p->kept_job, p->kept_number);
        if (!v) {
            p->kept_job = NULL;
            sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, s->config.job_update_history_pruning_interval, prune_batch);
            return;
        }

        if (store_job(s->store, v->job->key)) {
            arena_release(&p->arena);
            p->kept_job = thrift_clone(&api_job_key_desc, v->job->key, &p->arena);
            p->kept_number = v->info->number;
        } else {
            struct api_job_configuration only_key = { .key = v->job->key };
            save_version(s, &(struct api_stored_job_version){ .info = v->info, .job = &only_key });
        }
    }
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, prune_batch);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_LEADING) return;
    sched_timer_set(s, &s->versioning->timer, TIMER_NEEDS_FRAMEWORK, s->config.job_update_history_pruning_interval,
                    prune_batch);
}

static void init(struct sched *s)
{
    s->versioning = xcalloc(1, sizeof(*s->versioning));
}

static void release(struct sched *s)
{
    sched_timer_cancel(s, &s->versioning->timer);
    arena_release(&s->versioning->arena);
    free(s->versioning);
}

const struct sched_feature versioning_feature = { .init = init, .release = release, .on_event = on_event };
