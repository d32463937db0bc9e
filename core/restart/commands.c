/* restartJob, rebalanceJob, abortJobRestart. */
#include "core/restart/restart.h"

#include "core/base/uuid.h"
#include "core/replace/replace.h"
#include "core/replace/surge.h"
#include "core/jobs/checks.h"
#include "core/jobs/ranges.h"
#include "core/jobs/surge_preview.h"
#include "core/operation/migrations.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/sched/plan.h"

static void show_restart(struct command *c, const struct api_job_restart *r)
{
    command_result(c)->job_restart = thrift_clone(&api_job_restart_desc, r, c->a);
}

/* If the client has lost the response to this call, responds with its restart again, and returns true. */
static bool is_repeated_call(struct command *c, const struct api_job_key *key, struct str id)
{
    const struct job *j = store_job(c->s->store, key);
    for (uint32_t i = 0; j && j->record && id.n && i < j->record->n_restarts; i++) {
        if (!str_eq(j->record->restarts[i].id, id)) continue;
        show_restart(c, &j->record->restarts[i]);
        return true;
    }
    return false;
}

static bool setting_ok(struct command *c, const char *name, int64_t value, int least)
{
    return value >= least || REJECT(c, "settings.%s must be at least %d (got %lld).", name, least, (long long)value);
}

/* With the defaults. NULL after an error. */
static struct api_restart_settings *accept_settings(struct command *c, const struct api_restart_job_args *args)
{
    struct api_restart_settings *s = ARENA_NEW(c->a, struct api_restart_settings);
    if (args->settings) *s = *args->settings;
    if (!s->has_batch_size) THRIFT_SET(s, batch_size, 1);
    if (!s->has_watch_ms) {
        if (!s->has_watches_once) THRIFT_SET(s, watches_once, true);
        int32_t version = record_load(c->s, args->job, c->a)->release;
        THRIFT_SET(s, watch_ms, version_watch_ms(store_job_version(c->s->store, args->job, version)));
    }

    bool ok = setting_ok(c, "batchSize", s->batch_size, 1) && setting_ok(c, "watchMs", s->watch_ms, 0) &&
              setting_ok(c, "maxFailures", s->max_failures, 0) && setting_ok(c, "maxRetries", s->max_retries, 0) &&
              setting_ok(c, "timeoutMs", s->timeout_ms, 0);
    return ok ? s : NULL;
}

/* The instances that the call names, or else all. Returns false after an error. */
static bool select_instances(struct command *c, const struct api_restart_job_args *args, struct ranges *ret)
{
    struct task_list l = job_active_tasks(c->s, args->job, args->instances, args->n_instances);
    for (uint32_t i = 0; i < l.n; i++) {
        /* An extra is about to go, and its number may pass to the extra of this restart. */
        if (l.v[i]->is_extra && !args->n_instances) continue;

        int32_t id = l.v[i]->instance_id;
        bool is_repeated = i > 0 && id == l.v[i - 1]->instance_id;
        if (id >= 0 && !is_repeated) ranges_add(ret, id, id, c->a);
    }

    if (ranges_count(ret) < args->n_instances) return REJECT(c, "Not all requested instances are active.");
    return ret->n || REJECT(c, "The job has no active instances.");
}

/* Two restarts together would stop more instances at a time than either allows. */
static bool no_running_restart(struct command *c, const struct api_job_key *key)
{
    const struct api_job_restart *running = restart_running(store_job(c->s->store, key));
    if (!running) return true;
    show_restart(c, running);
    return REJECT(c, "The job is already being restarted by %.*s. Wait for that restart, or abort it.",
                  STR_ARG(running->user));
}

static void warn_of_obstacles(struct command *c, const struct api_job_restart *r, struct task_list tasks)
{
    struct config *config = tasks.v[0]->config;
    if (r->uses_surge && surge_applies(config->api))
        surge_preview(c, (struct surge_change){ config, tasks, .extras = 1, .size = INT32_MAX, .is_restart = true });
    else
        gate_warn(c, tasks, NULL, INT32_MAX);
}

/* `id` may be unset. */
static struct api_job_restart new_restart(struct command *c, struct str id, struct api_restart_settings *settings)
{
    struct str uuid = uuid_new(&c->s->rng, c->a);
    struct api_job_restart r = { .id = id.n ? id : uuid, .user = command_user(c), .settings = settings };
    THRIFT_SET(&r, state, API_RESTART_STATE_RUNNING);
    r.has_waiting = r.has_current = r.has_failed = true;
    return r;
}

static bool restart_may_begin(struct command *c, const struct api_job_key *key, const struct api_job_restart *r)
{
    /* The job may have no record yet. */
    size_t bytes =
        tbinary_size(&api_job_restart_desc, r) + tbinary_size(&api_job_record_desc, record_load(c->s, key, c->a));
    return no_running_restart(c, key) && long_command_fits(c, bytes);
}

static void begin_restart(struct command *c, const struct api_job_key *key, struct api_job_restart *r)
{
    record_check(c->s, key);
    restart_save(c->s, key, r);
    thrift_normalize(&api_job_restart_desc, r, c->a);
    show_restart(c, r);
}

static bool restart_has_consent(struct command *c, const struct api_restart_job_args *args,
                                const struct api_job_restart *r)
{
    /* A feature that restarts a job has no caller to ask. */
    if (!c->ev) return true;
    struct call_plan plan = plan_begin(c, c->a);
    if (!plan_is_needed(&plan)) return true;

    struct task_list active = job_active_tasks(c->s, args->job, args->instances, args->n_instances);
    struct task_list restarted = { ARENA_ARRAY(c->a, const struct task *, active.n), 0 };
    for (uint32_t i = 0; i < active.n; i++)
        if (!active.v[i]->is_extra || args->n_instances) restarted.v[restarted.n++] = active.v[i];
    plan_add_tasks(&plan, API_PLAN_STEP_KIND_STOP, "restarts", restarted);
    plan_add(&plan, API_PLAN_STEP_KIND_CHANGE, "They restart %d at a time.%s", r->settings->batch_size,
             r->settings->max_failures ? "" : " The first failure ends the restart.");
    if (r->uses_surge) plan_add(&plan, API_PLAN_STEP_KIND_START, "An extra instance stands in meanwhile.");
    return plan_settle(c, &plan);
}

void cmd_restart_job(struct command *c)
{
    struct api_restart_job_args *args = thrift_clone(&api_restart_job_args_desc, c->args, c->a);
    struct api_restart_settings *sent = args->settings;
    args->settings = NULL; /* only the instances are normalized: the settings must keep what is unset */
    thrift_normalize(&api_restart_job_args_desc, args, c->a);
    args->settings = sent;
    if (!job_is_known(c, args->job) || is_repeated_call(c, args->job, args->restart_id)) return;

    struct ranges ids = { 0 };
    struct api_restart_settings *settings = accept_settings(c, args);
    if (!settings) return;

    /* A restart that waits for its turn anyway also waits for an update. */
    const struct job *j = store_job(c->s->store, args->job);
    const struct task *t = j ? store_job_previous(j, NULL) : NULL;
    struct str release = t ? gate_lock_forecast(c->s, t, GATE_RESTART) : (struct str){ 0 };
    if ((!release.p && !job_not_updating(c, args->job)) || !select_instances(c, args, &ids)) return;

    struct api_job_restart r = new_restart(c, args->restart_id, settings);
    r.waiting = ids.v;
    r.n_waiting = ids.n;
    THRIFT_SET(&r, total, (int32_t)ranges_count(&ids));
    THRIFT_SET(&r, keeps_budget, !sent || !sent->has_batch_size);
    restart_choose_surge(c, j, &r);

    if (!restart_may_begin(c, args->job, &r)) return;
    if (release.p && migration_awaits_itself(c, args->job)) return;
    if (release.p) WARN(c, "the restart waits for the end of %s", release.p);

    if (!restart_has_consent(c, args, &r)) return;
    if (command_is_dry(c, "restart %s, %d at a time.", command_count(c, (uint32_t)r.total, "instance"),
                       settings->batch_size)) {
        warn_of_obstacles(c, &r, job_active_tasks(c->s, args->job, args->instances, args->n_instances));
        return;
    }
    begin_restart(c, args->job, &r);
}

void cmd_rebalance_job(struct command *c)
{
    const struct api_rebalance_job_args *args = command_normal(c, &api_rebalance_job_args_desc, c->args);
    if (!job_is_known(c, args->job) || is_repeated_call(c, args->job, args->restart_id)) return;
    if (!job_not_updating(c, args->job)) return;

    const struct job *j = store_job(c->s->store, args->job);
    if (!j || !job_present(j)) {
        REJECT(c, "The job has no active instances.");
        return;
    }

    struct api_restart_settings *defaults = accept_settings(c, &(struct api_restart_job_args){ .job = args->job });
    if (!defaults) return;
    defaults->watches_once = false;
    struct api_job_restart r = new_restart(c, args->restart_id, defaults);
    THRIFT_SET(&r, is_rebalance, true);
    THRIFT_SET(&r, total, (int32_t)job_present(j));
    THRIFT_SET(&r, keeps_budget, true);
    THRIFT_SET(&r, uses_surge, surge_of_job(c->s, j) > 0);
    if (restart_may_begin(c, args->job, &r) && !command_is_dry(c, "rebalance the job."))
        begin_restart(c, args->job, &r);
}

const struct api_job_restart *restart_abort(struct sched *s, const struct api_job_key *key, struct str cause)
{
    struct api_job_restart *r =
        thrift_clone(&api_job_restart_desc, restart_running(store_job(s->store, key)), &s->step.scratch);
    r->state = API_RESTART_STATE_ABORTED;
    r->cause = cause;
    record_check(s, key);
    restart_save(s, key, r);
    return r;
}

void cmd_abort_job_restart(struct command *c)
{
    const struct api_abort_job_restart_args *args = c->args;
    if (!job_is_known(c, args->job)) return;

    const struct api_job_restart *running = restart_running(store_job(c->s->store, args->job));

    /* A transfer and `health.restart_after` restart an instance too, and a release may be waiting for its return. */
    if (!running && !args->restart_id.n && !c->ev->command.options.dry_run && gate_end_outage(c->s, args->job)) {
        command_warn(c, STR("an instance has yet to return from its stop, and releases no longer wait for it"));
        return;
    }
    if (!running || (args->restart_id.n && !str_eq(args->restart_id, running->id))) {
        command_note(c, "No such restart is running.");
        return;
    }
    if (command_is_dry(c, "abort the restart after %d of %s.", running->restarted,
                       command_count(c, (uint32_t)running->total, "instance")))
        return;

    show_restart(c, restart_abort(c->s, args->job, arena_strf(c->a, "by %.*s", STR_ARG(command_user(c)))));
}
