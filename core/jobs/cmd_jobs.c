/* createJob, addInstances, killTasks, restartShards, populateJobConfig. */
#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/replace/replace.h"
#include "core/jobs/checks.h"
#include "core/jobs/commands.h"
#include "core/jobs/per_agent_jobs.h"
#include "core/quota/quota.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/sched/plan.h"
#include "core/tasks/creation.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_options.h"

#include <assert.h>

/* In the step's scratch memory. */
static const int32_t *list_ids(struct sched *s, const struct instance_set *set)
{
    int32_t *ids = ARENA_ARRAY(&s->step.scratch, int32_t, (size_t)set->count), n = 0;
    for (uint32_t i = 0; i < set->n; i++)
        for (int64_t id = set->v[i].first; id <= set->v[i].last; id++) ids[n++] = (int32_t)id;
    assert(n == set->count);
    return ids;
}

static void insert_instances(struct command *c, const struct api_job_configuration *job,
                             const struct change_terms *terms)
{
    struct config *config = config_accept(c, job->task_config);
    if (!config) return;
    struct new_instances wanted = { .config = config, .n = (uint32_t)job->instance_count };
    if (terms->kept && instance_set_end(terms->kept) != terms->kept->count) wanted.ids = list_ids(c->s, terms->kept);
    if (creation_may_start(c, wanted.n)) {
        struct deployed_version version =
            version_begin(c->s, version_draft(c, job_of_tasks(config->api, job->instance_count), terms), terms);
        wanted.version_number = version.number;
        wanted.version = version.to_store;
        creation_start(c, &wanted);
    }
    config_unref(config);
}

void job_create(struct command *c, const struct api_job_configuration *job, const struct change_terms *terms)
{
    assert(!job->cron_schedule.p);
    if (!job_may_change(c, job->key)) return;
    if (task_is_per_agent(job->task_config)) {
        if (job_is_new(c, job->key)) per_agent_deploy(c, job->task_config, terms);
        return;
    }
    if (!job_is_new(c, job->key) || !job_size_ok(c, job->instance_count)) return;

    struct instance_set all = { &(struct api_range){ .last = job->instance_count - 1 }, 1, job->instance_count };
    const struct instance_set *ids = terms->kept ? terms->kept : &all;
    assert(ids->count == job->instance_count);
    if (quota_allows_instances(c, job->task_config, ids->count, ids->v, ids->n)) insert_instances(c, job, terms);
}

void cmd_create_job(struct command *c)
{
    const struct api_create_job_args *args = c->args;
    struct api_job_configuration *job = job_accept(c, args->description, "");
    if (!job) return;
    if (job->cron_schedule.p) {
        REJECT(c, "Cron jobs may only be created/updated by calling scheduleCronJob.");
        return;
    }
    if (!job_can_be_placed(c, job)) return;
    struct deployed_job deployed = { .task = job->task_config, .claim = ROUTES_ASK };
    if (!features_admit_deployment(c, DEPLOY_ADMIT, deployed)) return;
    if (!features_admit_deployment(c, DEPLOY_ADMIT_FILE, deployed)) return;
    job_create(c, job, &(struct change_terms){ 0 });
    features_note_deployment(c, DEPLOY_BEGIN_FILE, deployed);
}

/* ---------------- addInstances ---------------- */

static bool job_may_grow(struct command *c, const struct job *job, const struct config *config, int32_t count,
                         struct api_range ids)
{
    /* The cluster's rules may have changed. A job that is too small for its SLA policy must be allowed to grow. */
    if (!task_accept(c, command_normal(c, &api_task_config_desc, config->api), INT32_MAX)) return false;
    int64_t active = job->n_tasks - job->n_terminal;
    return job_size_ok(c, active + count) && quota_allows_instances(c, config->api, count, &ids, 1);
}

static void grow_job(struct command *c, const struct new_instances *wanted)
{
    if (!creation_may_start(c, wanted->n)) return;
    record_check(c->s, wanted->config->api->job);
    creation_start(c, wanted);
}

void job_fill_instances(struct command *c, struct config *config, int32_t total)
{
    const struct job *job = store_job(c->s->store, config->api->job);
    if (!job_may_change(c, &job->key) || !job_size_ok(c, total)) return;

    int32_t *ids = ARENA_ARRAY(&c->s->step.scratch, int32_t, (size_t)total);
    struct new_instances wanted = { .config = config, .ids = ids };
    for (int32_t id = 0; id < total; id++)
        if (!store_job_instance(job, id)) ids[wanted.n++] = id;
    assert(wanted.n > 0);
    if (job_may_grow(c, job, config, (int32_t)wanted.n, (struct api_range){ .last = total - 1 })) grow_job(c, &wanted);
}

/* More instances of the same configuration as one that is active. The ids follow the highest one in use. */
void cmd_add_instances(struct command *c)
{
    const struct api_add_instances_args *args = c->args;
    const struct api_job_key *key = args->key ? args->key->job_key : NULL;
    if (!command_key_ok(c, key)) return;
    if (args->count <= 0) {
        REJECT(c, "Instance count must be positive.");
        return;
    }
    if (!command_ready(c)) return;
    if (store_cron_job(c->s->store, key)) {
        REJECT(c, "Instances may not be added to cron jobs.");
        return;
    }
    if (!job_may_change(c, key) || !job_is_counted(c, key)) return;
    const struct job *job = store_job(c->s->store, key);
    const struct task *like = job ? store_job_instance(job, args->key->instance_id) : NULL;
    if (!like || !status_in(like->status, TASKS_ACTIVE)) {
        REJECT(c, "No active task found for a given instance ID.");
        return;
    }
    if (job->n_extra) {
        REJECT(c, "The next instance IDs are in use by extra instances (update.surge). Scale the job instead.");
        return;
    }
    int32_t last = store_job_last_instance(job);
    struct api_range ids = { .first = last, .last = last > INT32_MAX - args->count ? last : last + args->count };
    if (!job_may_grow(c, job, like->config, args->count, ids)) return;
    if (last > INT32_MAX - args->count)
        REJECT(c, "The job has no more instance IDs.");
    else
        grow_job(c, &(struct new_instances){ .config = like->config, .n = (uint32_t)args->count, .first = last + 1 });
}

/* ---------------- killTasks ---------------- */

struct kill {
    struct long_command l;
    int32_t *ids; /* of the instances, in arena; none: all */
    uint32_t n_ids;
    struct str message;
    const char *cause;            /* for log lines */
    struct api_planned_stop stop; /* stored if it has a cause */
    const struct task **tasks;    /* to be killed, as of collect_tasks(); counted references */
    uint32_t n, at;
    uint32_t killed, killed_before; /* so far; at the last collect_tasks() */
    enum kill_scope scope;
};

static void drop_tasks(struct kill *k)
{
    for (uint32_t i = 0; i < k->n; i++) task_unref(k->tasks[i]);
    free(k->tasks);
    k->tasks = NULL;
    k->n = k->at = 0;
}

/* Collects the tasks to be killed. Those without an agent come first, so that they are not launched meanwhile. Returns
 * false if there are none. */
static bool collect_tasks(struct sched *s, struct kill *k)
{
    struct task_list l = job_active_tasks(s, k->l.job, k->ids, k->n_ids);
    drop_tasks(k);
    k->tasks = xmalloc(l.n * sizeof(struct task *));
    for (uint32_t i = 0; i < l.n; i++)
        if (!l.v[i]->slave_id.p && !task_is_leaving(l.v[i])) k->tasks[k->n++] = task_ref(l.v[i]);
    for (uint32_t i = 0; i < l.n; i++)
        if (l.v[i]->slave_id.p && !task_is_leaving(l.v[i])) k->tasks[k->n++] = task_ref(l.v[i]);
    k->killed_before = k->killed;
    return k->n;
}

static void kill_one(struct sched *s, struct kill *k, const struct task *t)
{
    k->killed +=
        task_change(s, t->id,
                    &(struct task_order){ .to = API_SCHEDULE_STATUS_KILLING,
                                          .only_from = -1,
                                          .message = k->message,
                                          .cause = k->cause,
                                          .stop = k->stop.has_cause ? &k->stop : NULL }) == TASK_RESULT_SUCCESS;
}

/* Tasks that end while the command is in progress may be replaced by new ones. The command therefore collects the job's
 * tasks again, until a pass has killed none. */
static enum slice kill_slice(struct sched *s, struct long_command *l)
{
    struct kill *k = (struct kill *)l;
    do {
        for (; k->at < k->n; k->at++) {
            const struct task *t = k->tasks[k->at];
            bool is_deleted = task_is_present(t) && status_in(t->status, ST(PENDING) | ST(THROTTLED));
            if (long_command_slice_full(s, is_deleted ? t->id.n + 1 : task_bytes(t) + k->message.n)) return SLICE_MORE;
            kill_one(s, k, t);
        }
    } while ((!k->tasks || k->killed > k->killed_before) && collect_tasks(s, k));

    record_killed(s, k->l.job, k->killed > 0, k->scope);
    return SLICE_LAST;
}

static void kill_finish(struct command *c, struct long_command *l)
{
    const struct kill *k = (struct kill *)l;
    command_workload(c, "thrift_workload", k->killed);
    if (!k->killed) command_note(c, "No tasks to kill.");
}

static void kill_release(struct sched *s, struct long_command *l)
{
    (void)s;
    drop_tasks((struct kill *)l);
}

static const struct long_command_kind kill_kind = { kill_slice, kill_finish, kill_release };

static struct kill *kill_new(const struct api_job_key *key, const char *cause)
{
    struct kill *k = xcalloc(1, sizeof(*k));
    k->l.job = thrift_clone(&api_job_key_desc, key, &k->l.arena);
    k->cause = cause;
    return k;
}

void job_kill(struct sched *s, const struct api_job_key *key, struct str message, const char *cause,
              enum api_stop_cause planned)
{
    struct kill *k = kill_new(key, cause);
    k->message = arena_str(&k->l.arena, message);
    if (planned) THRIFT_SET(&k->stop, cause, planned);
    long_command_queue(s, &k->l, &kill_kind);
}

/* The tasks are counted only if the answer needs their number. */
static bool is_dry_kill(struct command *c, const struct api_job_key *key, const int32_t *ids, uint32_t n_ids)
{
    if (!c->is_dry) return false;
    struct task_list l = job_active_tasks(c->s, key, ids, n_ids);
    uint32_t n = 0;
    for (uint32_t i = 0; i < l.n; i++) n += !task_is_leaving(l.v[i]);
    return command_is_dry(c, "kill %s.", command_count(c, n, "task"));
}

void job_kill_instances(struct command *c, const struct api_job_key *key, const int32_t *ids, uint32_t n,
                        struct str message, enum kill_scope scope)
{
    if (!job_may_change(c, key)) return;
    const struct job *job = store_job(c->s->store, key);
    if (n && job && job_follows_agents(job) && !per_agent_kill_ok(c, key, ids, n)) return;
    size_t n_tasks = job ? job->n_tasks - job->n_terminal : 0;
    if (n && n < n_tasks) n_tasks = n;
    if (message.n > LIMIT_AUDIT_MESSAGE && n_tasks * message.n > LIMIT_KILL_MESSAGES_BYTES) {
        REJECT(c, "message: must have at most %u bytes for all tasks together (got %u for each of %zu)",
               LIMIT_KILL_MESSAGES_BYTES, message.n, n_tasks);
        return;
    }
    if (!long_command_fits(c, n_tasks * message.n)) return; /* each task stores the message */
    if (is_dry_kill(c, key, ids, n)) return;

    struct kill *k = kill_new(key, "kill-tasks");
    k->scope = scope;
    k->ids = ARENA_EXTEND(&k->l.arena, ids, n, 0);
    k->n_ids = n;
    struct str user = command_user(c);
    k->message =
        arena_strf(&k->l.arena, "Killed by %.*s%s%.*s", STR_ARG(user), message.p ? ".\n" : "", STR_ARG(message));
    version_settle(c->s, k->l.job);
    record_kill_begins(c->s, k->l.job, scope);
    long_command_start(c, &k->l, &kill_kind);
}

static bool kill_has_consent(struct command *c, const struct api_kill_tasks_args *args)
{
    struct call_plan plan = plan_begin(c, c->a);
    if (!plan_is_needed(&plan)) return true;
    if (!command_ready(c)) return false;

    struct task_list named = job_active_tasks(c->s, args->job, args->instances, args->n_instances);
    struct task_list killed = { ARENA_ARRAY(c->a, const struct task *, named.n), 0 };
    for (uint32_t i = 0; i < named.n; i++)
        if (!task_is_leaving(named.v[i])) killed.v[killed.n++] = named.v[i];
    if (!killed.n) {
        plan_add(&plan, API_PLAN_STEP_KIND_KEEP, "No task is left to kill.");
        return plan_settle(c, &plan);
    }
    plan_add_tasks(&plan, API_PLAN_STEP_KIND_STOP, "kills", killed);

    const struct job *job = store_job(c->s->store, args->job);
    if (killed.n < job_present(job))
        plan_add(&plan, API_PLAN_STEP_KIND_KEEP, "Other instances of the job keep running.");
    else if (killed.v[0]->config->api->is_service)
        plan_add(&plan, API_PLAN_STEP_KIND_STOP, "%.*s no longer serves requests.", STR_ARG(job->text));

    if (job->cron)
        plan_add(&plan, API_PLAN_STEP_KIND_KEEP, "The next run of the schedule starts the job again.");
    else
        plan_add(&plan, API_PLAN_STEP_KIND_KEEP,
                 "Killed instances are not replaced until you deploy or scale the job.");
    return plan_settle(c, &plan);
}

void cmd_kill_tasks(struct command *c)
{
    const struct api_kill_tasks_args *args = command_normal(c, &api_kill_tasks_args_desc, c->args);
    enum kill_scope scope = args->n_instances ? KILL_OF_INSTANCES : KILL_OF_JOB;
    if (command_key_ok(c, args->job) && kill_has_consent(c, args))
        job_kill_instances(c, args->job, args->instances, args->n_instances, args->message, scope);
}

/* ---------------- restartShards ---------------- */

struct restart {
    struct long_command l;
    struct str message;
    struct str *ids; /* of the tasks, in arena */
    uint32_t n, at;
};

static enum slice restart_slice(struct sched *s, struct long_command *l)
{
    struct restart *r = (struct restart *)l;
    for (; r->at < r->n; r->at++) {
        const struct task *t = store_task(s->store, r->ids[r->at]);
        if (!t) continue; /* it has been deleted meanwhile */
        if (long_command_slice_full(s, task_bytes(t))) return SLICE_MORE;
        task_restart(s, t, r->message);
    }
    return SLICE_LAST;
}

static void restart_finish(struct command *c, struct long_command *l)
{
    const struct restart *r = (const struct restart *)l;
    command_workload(c, "thrift_workload", r->n);

    struct task_list tasks = { ARENA_ARRAY(c->a, const struct task *, r->n), 0 };
    for (uint32_t i = 0; i < r->n && i < LIMIT_STEP_RESTART_LOOKS; i++) {
        const struct task *t = store_task(c->s->store, r->ids[i]);
        if (t) tasks.v[tasks.n++] = t;
    }
    gate_warn(c, tasks, NULL, INT32_MAX);
}

static const struct long_command_kind restart_kind = { restart_slice, restart_finish, NULL };

void cmd_restart_shards(struct command *c)
{
    struct api_restart_shards_args *args = command_normal(c, &api_restart_shards_args_desc, c->args);
    if (!command_key_ok(c, args->job)) return;
    if (!args->n_shard_ids) {
        command_fail_argument(c, "shardIds: must not be empty", STR("Argument cannot be blank"));
        return;
    }
    if (!job_may_change(c, args->job)) return;
    struct task_list l = job_active_tasks(c->s, args->job, args->shard_ids, args->n_shard_ids);
    if (l.n != args->n_shard_ids) {
        REJECT(c, "Not all requested shards are active.");
        return;
    }

    struct call_plan plan = plan_begin(c, c->a);
    plan_add_tasks(&plan, API_PLAN_STEP_KIND_STOP, "stops", l);
    plan_add(&plan, API_PLAN_STEP_KIND_START, "All stop now, and start again as soon as there is capacity.");
    if (!plan_settle(c, &plan)) return;
    if (command_is_dry(c, "restart %s.", command_count(c, l.n, "task"))) {
        gate_warn(c, l, NULL, INT32_MAX);
        return;
    }
    struct str user = command_user(c);
    struct restart *r = xcalloc(1, sizeof(*r));
    r->l.job = thrift_clone(&api_job_key_desc, args->job, &r->l.arena);
    r->message = arena_strf(&r->l.arena, "Restarted by %.*s", STR_ARG(user));
    r->n = l.n;
    r->ids = ARENA_ARRAY(&r->l.arena, struct str, l.n);
    for (uint32_t i = 0; i < l.n; i++) r->ids[i] = arena_str(&r->l.arena, l.v[i]->id);
    long_command_start(c, &r->l, &restart_kind);
}

void cmd_populate_job_config(struct command *c)
{
    const struct api_populate_job_config_args *args = c->args;
    struct api_job_configuration *job = job_accept(c, args->description, "Invalid configuration: ");
    if (!job) return;
    struct api_populate_job_result *r = ARENA_NEW(c->a, struct api_populate_job_result);
    r->task_config = job->task_config;
    command_result(c)->populate_job_result = r;
}
