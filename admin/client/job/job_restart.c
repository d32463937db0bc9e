/* aurora job restart. The scheduler paces the restart, unless it is Java Aurora. */
#include "admin/client/job/each_job.h"
#include "admin/client/job/job_restart.h"
#include "admin/client/job/rolling_restart.h"
#include "admin/client/job/rollout.h"
#include "admin/client/lib/consent.h"
#include "admin/client/lib/browser.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/typos.h"
#include "admin/client/lib/uptimes.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/verbs.h"
#include "core/jobspec/jobspec.h"
#include "core/store/task_status.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_messages.h"

#include <stdio.h>

/* An instance that does not run by then has failed. */
#define PATIENCE_MS (10 * 60 * 1000)
#define DEFAULT_WATCH_SECS 30

static struct {
    struct job_key key;
    struct job_pattern pattern; /* its cluster is NULL unless the argument has a wildcard */
    int batch_size, max_total_failures, max_per_instance_failures, watch_secs, interval_secs;
    const char *config;
    bool strict, fail_on_give_up, force, open_browser, dry_run, abort, if_outdated;
    bool has_batch_size, has_watch, has_interval;
} o = { .batch_size = 1, .watch_secs = DEFAULT_WATCH_SECS, .interval_secs = 3 };

/* "90" or "1m30s" */
static const char *as_seconds(const char *text)
{
    int64_t seconds;
    return duration_read(str_c(text), &seconds) ? textf("%lld", (long long)seconds) : text;
}

static bool parse_batch_size(const char *text, void *to, struct buf *why)
{
    o.has_batch_size = true;
    return parse_count(text, to, why);
}

static bool parse_watch(const char *text, void *to, struct buf *why)
{
    o.has_watch = true;
    return parse_int(as_seconds(text), to, why);
}

static bool parse_interval(const char *text, void *to, struct buf *why)
{
    o.has_interval = true;
    return parse_count(as_seconds(text), to, why);
}

/* Without a wildcard, a key that lacks its name must not restart a whole environment. */
static bool parse_jobs(const char *text, void *to, struct buf *why)
{
    if (parse_instances_or_file(text, to, why)) return true;
    if (!strpbrk(text, "*?")) return false;
    buf_reset(why);
    return parse_job_pattern(text, &o.pattern, why);
}

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_jobs, &o.key,
             "the job, or some of its instances; or a job file or a pattern with '*', for its services"),
    FLAG("if-outdated", 0, &o.if_outdated, "restart only the instances that have an older value of a secret"),
    VALUE("batch-size", 0, "N", parse_batch_size, &o.batch_size,
          "restart N instances at a time, even beyond max_unavailable (default: 1)"),
    VALUE("watch-secs", 0, "SECONDS", parse_watch, &o.watch_secs,
          "an instance must run this long before the next ones are restarted (default: the job's watch; 30 instead of "
          "45 if --timeout is less than 90 s for each batch)"),
    VALUE("max-total-failures", 0, "N", parse_int, &o.max_total_failures,
          "stop after more than N failures (default: 0)"),
    VALUE("max-per-instance-failures", 0, "N", parse_int, &o.max_per_instance_failures,
          "retry a failing instance up to N times (default: 0)"),
    VALUE("healthcheck-interval-seconds", 0, "SECONDS", parse_interval, &o.interval_secs,
          "seconds between status checks (default: 0.5, and with Java Aurora 3)"),
    FLAG("strict", 0, &o.strict, "restart nothing if one of the instances is not active"),
    FLAG("fail-on-give-up", 0, &o.fail_on_give_up, "exit with 4 if the restart gives up, as is the default"),
    GROUP(blocked_options),
    FLAG("abort", 0, &o.abort, "restart nothing, but end the restart of the job that is running"),
    FLAG("dry-run", 0, &o.dry_run, "only print what would be restarted"),
    FLAG("open-browser", 0, &o.open_browser, "open the page of the job"),
    FLAG("force", 0, &o.force, NULL),                        /* there are no health checks by the client */
    VALUE("config", 0, "FILE", parse_text, &o.config, NULL), /* had hooks */
    GROUP(jobfile_options),
    GROUP(timeout_options),
    OPTIONS_END,
};

/* ---- the pace, for a scheduler without restartJob ---- */

/* An instance that is being restarted. */
struct watched {
    int32_t id;
    int failures;
    enum { WAITING, RUNNING, HEALTHY, FAILED } state;
    int64_t running_since;
    struct str old_task; /* the active one before the restart */
    bool is_replaced;    /* old_task had an agent; otherwise the restart only starts it */
    bool is_batch;
    struct str task; /* the one that runs since */
};

/* The instances of this round. Those that fail are tried again in the next one. */
struct queue {
    struct watched *v;
    uint32_t n;
    struct restart_outcome *outcome;
};

/* NULL if the instance has no active task. */
static const struct api_scheduled_task *task_of(const struct tasks *active, int32_t id)
{
    for (uint32_t i = 0; i < active->n; i++)
        if (active->v[i].assigned_task->instance_id == id) return &active->v[i];
    return NULL;
}

/* The last message of a task that has exited by itself, or unset. */
static struct str exit_message(struct cluster *c, struct str task_id, struct arena *a)
{
    struct api_task_query query = { .has_task_ids = true, .n_task_ids = 1, .task_ids = &task_id };
    struct api_get_tasks_without_configs_args args = { &query };
    const struct api_schedule_status_result *found =
        rpc_peek(c, API_METHOD_GET_TASKS_WITHOUT_CONFIGS, &args, RPC_REPEAT, a).schedule_status_result;
    if (!found || !found->n_tasks) return (struct str){ 0 };

    const struct api_scheduled_task *t = found->tasks;
    if (t->status != API_SCHEDULE_STATUS_FAILED && t->status != API_SCHEDULE_STATUS_FINISHED) return (struct str){ 0 };
    struct str message = task_last_event(t)->message;
    return message.n ? message : STR("The task has exited");
}

/* Whether the new task of a batch instance has done its work. */
static bool has_finished(struct cluster *c, const struct watched *w, struct arena *a)
{
    struct tasks all;
    if (tasks_of_job(c, &o.key, false, false, a, &all)) return false;
    for (const struct api_scheduled_task *t = all.v; t < all.v + all.n; t++) {
        struct str restarted = w->is_replaced ? t->ancestor_id : t->assigned_task->task_id;
        if (str_eq(restarted, w->old_task)) return t->status == API_SCHEDULE_STATUS_FINISHED;
    }
    return false;
}

/* `why` may be unset. */
static void give_up(struct watched *w, struct str why)
{
    w->state = FAILED;
    warn("Instance %d did not stay up%s%s", w->id, why.n ? ": " : "", one_line(why));
}

/* `t` is the instance's active task, or NULL. */
static void look_at_waiting(struct cluster *c, struct watched *w, const struct api_scheduled_task *t, struct arena *a)
{
    /* A batch instance has ended between two looks, and gets no successor. */
    if (!t && w->is_batch) give_up(w, STR("The task has ended"));
    if (!t) return;

    bool is_old = str_eq(t->assigned_task->task_id, w->old_task);
    if (is_old && w->is_replaced) return;

    /* A task that crashes before its first health check is never RUNNING. Only its successor tells of it. */
    bool follows_restart = w->is_replaced && str_eq(t->ancestor_id, w->old_task);
    if (!is_old && !follows_restart && t->ancestor_id.p) {
        struct str why = exit_message(c, t->ancestor_id, a);
        if (why.p) {
            give_up(w, why);
            return;
        }
    }

    if (t->status != API_SCHEDULE_STATUS_RUNNING) return;
    w->state = RUNNING;
    w->running_since = client_now_ms();
    w->task = arena_str(&client.arena, t->assigned_task->task_id);
    note("Instance %d is running", w->id);
}

static void look(struct cluster *c, struct watched *w, const struct tasks *active, int64_t start, struct arena *a)
{
    const struct api_scheduled_task *t = task_of(active, w->id);
    if (!t && w->is_batch && has_finished(c, w, a)) {
        w->state = HEALTHY;
        return;
    }

    if (w->state == WAITING) look_at_waiting(c, w, t, a);
    if (w->state == FAILED) return;

    int64_t now = client_now_ms();
    bool is_overdue = now - start > PATIENCE_MS;
    if (w->state == WAITING) {
        if (is_overdue) give_up(w, STR("It does not run yet"));
        return;
    }

    if (!t || t->status != API_SCHEDULE_STATUS_RUNNING || !str_eq(t->assigned_task->task_id, w->task)) {
        give_up(w, exit_message(c, w->task, a));
        return;
    }

    /* It must be healthy for the whole watch. */
    if (task_api_unhealthy(t)) w->running_since = now;
    if (task_api_unhealthy(t) && is_overdue)
        give_up(w, STR("Its health check fails"));
    else if (now - w->running_since >= o.watch_secs * 1000)
        w->state = HEALTHY;
}

/* Waits until each instance of the batch has run for long enough, or has failed. */
static enum status watch(struct cluster *c, struct watched *batch, uint32_t n)
{
    uint32_t done = 0;
    for (struct wait w = { .pause_ms = (int64_t)o.interval_secs * 1000 }; done < n && wait_round(&w);) {
        struct arena a = { 0 };
        struct tasks active;
        enum status st = tasks_of_job(c, &o.key, true, false, &a, &active);
        done = 0;
        for (uint32_t i = 0; i < n && !st; i++) {
            if (batch[i].state < HEALTHY) look(c, &batch[i], &active, w.began_ms, &a);
            done += batch[i].state >= HEALTHY;
        }
        arena_release(&a);
        if (st) return st;
        if (done < n) diagnosis_report_wait(c, &o.key, "the restarted instances to stay up");
    }
    for (uint32_t i = 0; i < n; i++)
        if (batch[i].state == FAILED) diagnosis_report_failure(c, &o.key);
    return STATUS_OK;
}

static enum status restart(struct cluster *c, struct watched *batch, uint32_t n)
{
    struct tasks active;
    enum status st = tasks_of_job(c, &o.key, true, false, &client.arena, &active);
    struct api_restart_shards_args args = { .job = &o.key.job, .has_shard_ids = true, .n_shard_ids = n };
    args.shard_ids = ARENA_ARRAY(&client.arena, int32_t, n);
    for (uint32_t i = 0; i < n && !st; i++) {
        const struct api_scheduled_task *t = task_of(&active, batch[i].id);
        batch[i].state = WAITING;
        batch[i].old_task = t ? t->assigned_task->task_id : (struct str){ 0 };
        batch[i].is_replaced = t && status_in(t->status, TASKS_SLAVE_ASSIGNED);
        batch[i].is_batch = t && t->assigned_task->task && !t->assigned_task->task->is_service;
        args.shard_ids[i] = batch[i].id;
    }
    if (!st) st = rpc_do(c, API_METHOD_RESTART_SHARDS, &args, RPC_REPEAT);
    return st ? st : watch(c, batch, n);
}

static void count_failures(struct queue *q, struct watched *batch, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        if (batch[i].state != FAILED) continue;
        q->outcome->failures++;
        batch[i].failures++;
        if (q->outcome->failures > o.max_total_failures || batch[i].failures > o.max_per_instance_failures)
            q->outcome->gave_up = true;
    }
}

/* Restarts each instance once. */
static enum status restart_round(struct cluster *c, struct queue *q)
{
    for (uint32_t at = 0; at < q->n && !q->outcome->gave_up; at += (uint32_t)o.batch_size) {
        uint32_t left = q->n - at, n = left < (uint32_t)o.batch_size ? left : (uint32_t)o.batch_size;
        print_restart_batch(n, left - n);
        enum status st = restart(c, q->v + at, n);
        if (st) return st;
        count_failures(q, q->v + at, n);
    }
    return STATUS_OK;
}

static enum status pace_restart(struct cluster *c, const struct job_key *chosen, struct restart_outcome *outcome)
{
    struct queue q = { ARENA_ARRAY(&client.arena, struct watched, chosen->n_instances), chosen->n_instances, outcome };
    for (uint32_t i = 0; i < q.n; i++) q.v[i].id = chosen->instances[i];

    while (q.n && !outcome->gave_up) {
        enum status st = restart_round(c, &q);
        if (st) return st;

        uint32_t failed = 0;
        for (uint32_t i = 0; i < q.n; i++)
            if (q.v[i].state == FAILED) q.v[failed++] = q.v[i];
        q.n = failed;
    }
    return STATUS_OK;
}

/* ---- the verb ---- */

/* Aurora's client accepts negative numbers, and treats them as 0. */
static int not_negative(int n)
{
    return n > 0 ? n : 0;
}

/* Whether --timeout leaves each batch this watch, and as much again to stop and start. */
static bool timeout_has_room(int32_t watch_ms, uint32_t n_instances)
{
    int64_t batches = ((int64_t)n_instances + o.batch_size - 1) / o.batch_size;
    return timeout_left_us() / 1000 >= 2 * batches * client_real_time(watch_ms);
}

/* Java Aurora knows no watch of a job. */
static void adopt_watch_of_job(struct cluster *c, uint32_t n_instances)
{
    o.watch_secs = DEFAULT_WATCH_SECS;
    const struct api_job_status_result *status = diagnosis_fetch(c, &o.key, &client.arena);
    if (!status || !status->has_watch_ms) return;

    /* A script may have a timeout that is made for the shorter default of Aurora. */
    bool is_default = status->watch_ms == jobspec_default_settings(&client.arena)->min_wait_in_instance_running_ms;
    if (is_default && !timeout_has_room(status->watch_ms, n_instances)) {
        warn("--timeout is short, so each instance is watched for %d s instead of %d s; --watch-secs sets the time",
             o.watch_secs, status->watch_ms / 1000);
        return;
    }
    o.watch_secs = (int)(((int64_t)status->watch_ms + 999) / 1000);
}

static struct api_restart_settings chosen_settings(void)
{
    struct api_restart_settings settings = { 0 };
    if (client.even_if_blocked) THRIFT_SET(&settings, even_if_blocked, true);
    if (o.has_batch_size) THRIFT_SET(&settings, batch_size, o.batch_size);
    THRIFT_SET(&settings, watch_ms, client_real_time((int64_t)not_negative(o.watch_secs) * 1000));
    if (!o.has_watch) THRIFT_SET(&settings, watches_once, true);
    THRIFT_SET(&settings, max_failures, o.max_total_failures);
    THRIFT_SET(&settings, max_retries, not_negative(o.max_per_instance_failures));
    return settings;
}

static enum status restart_all(struct cluster *c, const struct job_key *chosen, struct restart_outcome *ret)
{
    if (!o.has_watch) adopt_watch_of_job(c, chosen->n_instances);
    struct api_restart_settings settings = chosen_settings();
    enum { POLL_MS = 500 };
    int64_t poll_ms = o.has_interval ? (int64_t)o.interval_secs * 1000 : POLL_MS;
    enum status st = rolling_restart_run(c, &o.key, &settings, poll_ms, ret);
    return !st && ret->is_unsupported ? pace_restart(c, chosen, ret) : st;
}

static enum status print_plan(struct cluster *c, struct job_key k)
{
    struct api_restart_shards_args args = {
        .job = &k.job, .has_shard_ids = true, .n_shard_ids = k.n_instances, .shard_ids = k.instances
    };
    enum status st = rpc_try(c, API_METHOD_RESTART_SHARDS, &args);
    if (st) return st;

    struct api_restart_settings settings = chosen_settings();
    struct api_restart_job_args rolling = { .job = &k.job,
                                            .has_instances = true,
                                            .n_instances = k.n_instances,
                                            .instances = k.instances,
                                            .settings = &settings };
    const struct api_plan *plan = rpc_preview(c, API_METHOD_RESTART_JOB, &rolling);
    print_instances_plan("restart", &k);
    plan_print_steps(plan);
    return STATUS_OK;
}

/* Narrows the key to the instances with an older value of a secret, which may be none. */
static enum status select_outdated(struct cluster *c)
{
    struct api_job_status_result status;
    struct api_get_job_status_args args = { &o.key.job, o.key.has_instances, o.key.n_instances, o.key.instances, NULL };
    enum status st = rpc_fetch(c, API_METHOD_GET_JOB_STATUS, &args, &api_job_status_result_desc, &status);
    if (st) return status_of_rejection(c, &o.key, st);
    if ((int32_t)status.n_instances < status.active)
        warn("only the first %u instances are examined; name the others after the key", status.n_instances);

    key_clear_instances(&o.key);
    for (uint32_t i = 0; i < status.n_instances; i++) {
        const struct api_instance_status *instance = &status.instances[i];
        if (instance->n_older_secrets && !instance->extra && instance->status != API_SCHEDULE_STATUS_KILLING)
            key_add_instance(&o.key, instance->instance_id);
    }
    return STATUS_OK;
}

static bool is_used_by_job(const struct api_secret_summary *secret)
{
    for (uint32_t i = 0; i < secret->n_jobs; i++)
        if (job_key_eq(&secret->jobs[i], &o.key.job)) return true;
    return false;
}

/* Names each new value of a role's secret that the job does not get. A login that may not list those gets no hint. */
static void warn_of_hidden_secrets(struct cluster *c)
{
    struct api_list_secrets_args args = { .role = o.key.job.role };
    const struct api_secrets_result *all =
        rpc_peek(c, API_METHOD_LIST_SECRETS, &args, RPC_IF_KNOWN, &client.arena).secrets_result;

    /* The role's secret precedes those of its environments. */
    const struct api_secret_summary *of_role = NULL;
    for (uint32_t i = 0; all && i < all->n_secrets; i++) {
        const struct api_secret_summary *s = &all->secrets[i];
        if (!s->environment.p) of_role = s;
        if (!of_role || !str_eq(s->name, of_role->name) || s->changed_ms >= of_role->changed_ms) continue;
        if (!is_used_by_job(s)) continue;
        const char *role = one_line(s->role), *name = one_line(s->name);
        warn("%s does not get the newer value of %s/%s: the secret of its environment hides it. Change that one with "
             "'aurora secret set %s/%s/%s'.",
             o.key.text, role, name, role, one_line(s->environment), name);
    }
}

static bool has_given_up;

static enum status restart_job(struct cluster *c)
{
    /* What has broken one job, such as a wrong secret, would break the next. */
    if (has_given_up) {
        warn("%s was not restarted.", o.key.text);
        return STATUS_OK;
    }

    struct job job;
    struct tasks active = { 0 };
    if (o.abort) return rolling_restart_abort(c, &o.key, o.dry_run);
    enum status st = o.config ? jobfile_find(o.config, &o.key, &job) : STATUS_OK;
    if (!st && o.if_outdated) st = select_outdated(c);
    if (!st && o.if_outdated) warn_of_hidden_secrets(c);
    if (!st && o.if_outdated && !o.key.n_instances) {
        printf(client.json ? "{\"job\":\"%s\",\"failures\":0}\n" : "No instance of %s is outdated\n", o.key.text);
        return STATUS_OK;
    }
    if (!st) st = tasks_of_job(c, &o.key, true, false, &client.arena, &active);
    if (!st && o.strict) st = check_instances(&o.key, &active);
    if (st) return st;
    /* Those that were named, also if they do not exist: the scheduler refuses them. */
    struct job_key chosen = o.key.has_instances ? o.key : tasks_instances(&o.key, &active);
    struct restart_outcome result = { 0 };
    if (!chosen.n_instances) warn("%s has no active instances.", o.key.text);
    if (!active.n) warn_if_job_is_unknown(c, &o.key.job);
    if (o.dry_run && chosen.n_instances) return print_plan(c, chosen);
    if (chosen.n_instances) st = restart_all(c, &chosen, &result);
    if (st) return st;
    if (result.job_has_stopped) warn("The job was stopped or killed. The remaining instances were not restarted.");
    if (client.json)
        printf("{\"job\":\"%s\",\"failures\":%d}\n", o.key.text, result.failures);
    else if (!result.gave_up && result.failures)
        printf("Job %s was restarted, but %s failed\n", o.key.text, plural((uint64_t)result.failures, "instance"));
    else if (!result.gave_up && !active.n)
        printf("Nothing was restarted\n");
    else if (!result.gave_up)
        printf("Job %s restarted successfully\n", o.key.text);
    else if (!result.job_has_stopped)
        warn("Restart failures threshold reached. The remaining instances were not restarted.");
    if (o.open_browser) open_job_page(c, &o.key.job);

    has_given_up = result.gave_up && !result.job_has_stopped;
    return has_given_up ? STATUS_FAILED : STATUS_OK;
}

static bool is_service(const struct api_job_configuration *job)
{
    return job->task_config->is_service;
}

/* Of several jobs only services are restarted: a migration or a backup would begin again. */
static enum status run(void)
{
    if (o.max_total_failures < 0) return fail(STATUS_PARAMETER, "--max-total-failures must not be negative");
    struct each_job how = { .act = restart_job, .wants = is_service };
    if (!o.pattern.cluster) return for_key_or_file(&o.key, how);

    struct key_list keys;
    enum status st = services_of_pattern(&o.pattern, &keys);
    return st ? st : for_each_key(keys, &o.key, how);
}

enum status jobs_restart(struct key_list keys, bool if_outdated)
{
    o.if_outdated = if_outdated;
    return for_each_key(keys, &o.key, (struct each_job){ .act = restart_job });
}

const struct verb job_restart = {
    .name = "restart",
    .summary = "Restart the instances of a job in batches",
    .description = "The scheduler paces the restart, and continues it after a failover; Ctrl-C and --timeout abort it. "
                   "The exit status is 4 if it gives up, or if the service does not work afterwards.",
    .options = options,
    .run = run,
};
