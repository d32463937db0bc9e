/* getJobStatus. */
#include "core/cron/cron.h"
#include "core/base/order.h"
#include "core/replace/success.h"
#include "core/jobs/checks.h"
#include "core/launch/names.h"
#include "core/launch/plan.h"
#include "core/per_agent/per_agent.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/queue/pending_groups.h"
#include "core/record/images.h"
#include "core/record/record.h"
#include "core/restart/restart.h"
#include "core/sched/read.h"
#include "core/status/older_secrets.h"
#include "core/status/problems.h"
#include "core/status/secret_watch.h"
#include "core/status/status.h"
#include "core/store/secret_records.h"
#include "core/tasks/availability.h"
#include "core/tasks/group_status.h"
#include "core/tasks/health.h"
#include "core/tasks/tasks.h"
#include "core/tasks/unconfirmed.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/thrift/update_watch.h"
#include "core/update/canary.h"
#include "core/update/engine.h"

enum {
    NEXT_RUNS = 3,
    MAX_CONFIGS = 32, /* instances with further configs are shown without version and health */
};

struct config_facts {
    const struct config *config;
    int32_t version; /* 0: unknown */
    bool has_health_check;
    const struct api_stored_secret **secrets; /* those of its launch plan that are stored, each once */
    uint32_t n_secrets;
};

struct inquiry {
    struct batched_read read; /* has an image if the job is large */
    uint32_t at;              /* in the image */
    const struct api_get_job_status_args *args;
    /* Of the active tasks so far: those with the lowest instances, the first of the worst, the first pending one. */
    const struct task *shown[2 * LIMIT_STATUS_ROWS], *worst, *pending;
    uint32_t n_shown, n_serving_extras;
    int32_t n_recovering; /* instances that fail their check, for no longer than an update tolerates */
    struct task_verdict of_worst;
    struct sched *s;
    struct arena *a;
    struct api_job_status_result *result;
    int32_t newest_version;
    struct config_facts configs[MAX_CONFIGS];
    uint32_t n_configs;
    size_t config_bytes;     /* examined so far */
    int64_t ancestor_budget; /* lookups that are left for counting restarts */
    int64_t quiet_ms;        /* the least task_quiet_ms() so far, if the call has `wait` */
    int64_t quiet_budget;    /* lookups that are left for it */
};

/* ---------------- instances ---------------- */

static void find_stored_secrets(struct inquiry *q, struct config_facts *facts)
{
    struct secret_list named = config_plan(facts->config)->secrets;
    facts->secrets = ARENA_ARRAY(q->a, const struct api_stored_secret *, named.n);
    for (uint32_t i = 0; i < named.n; i++) {
        const struct secret *s = &named.v[i];
        const struct api_stored_secret *stored = store_job_secret(q->s->store, q->args->job, s->name);
        if (stored && secret_list_find(named, s->name) == s) facts->secrets[facts->n_secrets++] = stored;
    }
}

static struct config_facts facts_of_config(struct inquiry *q, const struct config *config)
{
    for (uint32_t i = 0; i < q->n_configs; i++)
        if (q->configs[i].config == config) return q->configs[i];
    struct config_facts facts = { .config = config };
    if (q->n_configs == MAX_CONFIGS || q->config_bytes > LIMIT_JOB_COMPARED_BYTES) return facts;

    for (int32_t number = q->newest_version; number > q->newest_version - LIMIT_JOB_VERSIONS; number--) {
        const struct api_stored_job_version *v = store_job_version(q->s->store, q->args->job, number);
        if (!v || thrift_compare(&api_task_config_desc, v->job->task_config, config->api) != 0) continue;
        facts.version = v->info->number;
        if (v->info->failure != API_JOB_UPDATE_STATUS_ROLLED_BACK) break;
    }
    facts.has_health_check = launch_command(config_plan(config))->health_check != NULL;
    find_stored_secrets(q, &facts);
    q->config_bytes += config->n_bytes;
    return q->configs[q->n_configs++] = facts;
}

/* Of pruned ancestors only the failures are known. */
static int32_t count_restarts(struct inquiry *q, const struct task *t)
{
    int32_t n = 0;
    for (const struct task *at = t; at && at->ancestor_id.p; n++)
        at = q->ancestor_budget-- > 0 ? store_task(q->s->store, at->ancestor_id) : NULL;
    return n > t->failure_count ? n : t->failure_count;
}

static void list_older_secrets(struct inquiry *q, const struct task *t, const struct config_facts *facts,
                               struct api_instance_status *out)
{
    for (uint32_t i = 0; i < facts->n_secrets; i++) {
        if (!task_has_older_secret(t, facts->secrets[i])) continue;
        if (!out->has_older_secrets) THRIFT_SET(out, older_secrets, ARENA_ARRAY(q->a, struct str, facts->n_secrets));
        out->older_secrets[out->n_older_secrets++] = arena_str(q->a, facts->secrets[i]->name);
    }
}

static const char *why_not_shown_available(const struct inquiry *q, const struct task *t)
{
    if (task_is_unconfirmed(q->s, t)) return "may have ended: Mesos cannot be reached";
    return task_why_unavailable(q->s, t);
}

static bool is_shown_available(const struct inquiry *q, const struct task *t)
{
    return task_is_available(q->s, t) && !task_is_unconfirmed(q->s, t);
}

static void describe_instance(struct inquiry *q, const struct task *t, struct api_instance_status *out)
{
    THRIFT_SET(out, instance_id, t->instance_id);
    THRIFT_SET(out, status, t->status);
    THRIFT_SET(out, since_ms, task_last_event_ms(t));
    THRIFT_SET(out, restarts, count_restarts(q, t));
    out->task_id = step_pin(&q->s->step, t)->id;
    out->host = t->slave_host;
    if (t->is_extra) THRIFT_SET(out, extra, true);
    out->problem = str_c(why_not_shown_available(q, t));
    struct task_verdict verdict = task_verdict(q->s, t);
    THRIFT_SET(out, state, verdict.state);
    THRIFT_SET(out, reason_code, verdict.reason);
    if (t->status == API_SCHEDULE_STATUS_PENDING)
        THRIFT_SET(out, vetoes, pending_vetoes(q->s, t->id, &out->n_vetoes, q->a));

    THRIFT_SET(out, ports, ARENA_ARRAY(q->a, int32_t, t->n_ports));
    out->ports_keys = ARENA_ARRAY(q->a, struct str, t->n_ports);
    for (; out->n_ports < t->n_ports; out->n_ports++) {
        out->ports_keys[out->n_ports] = t->ports[out->n_ports].name;
        out->ports[out->n_ports] = t->ports[out->n_ports].port;
    }

    struct config_facts facts = facts_of_config(q, t->config);
    if (facts.version) THRIFT_SET(out, version, facts.version);
    list_older_secrets(q, t, &facts, out);
    members_describe_sidecars(q->s, t, out, q->a);
    if (t->status == API_SCHEDULE_STATUS_RUNNING && (facts.has_health_check || t->unhealthy))
        THRIFT_SET(out, healthy, !t->unhealthy);
    if (t->status == API_SCHEDULE_STATUS_STARTING && facts.has_health_check) THRIFT_SET(out, awaits_check, true);
    const struct task *ancestor = store_task(q->s->store, t->ancestor_id);
    if (ancestor) out->last_exit = task_exit(ancestor, q->a);
}

/* ---------------- the verdict ---------------- */

static void keep_lowest_instances(struct inquiry *q)
{
    tasks_sort_by_instance((struct task_list){ q->shown, q->n_shown });
    if (q->n_shown > LIMIT_STATUS_ROWS) q->n_shown = LIMIT_STATUS_ROWS;
}

/* The reasons are numbered from the mildest to the worst. Among equals, the lowest instance is named. */
static bool is_worst_so_far(const struct inquiry *q, const struct task *t, enum api_job_reason reason)
{
    if (!q->worst) return true;
    if (reason != q->of_worst.reason) return reason > q->of_worst.reason;
    return t->instance_id < q->worst->instance_id;
}

/* The order of the tasks does not matter. */
static void count_active(struct inquiry *q, const struct task *t)
{
    struct api_job_status_result *r = q->result;
    if (q->n_shown == 2 * LIMIT_STATUS_ROWS) keep_lowest_instances(q);
    q->shown[q->n_shown++] = t;
    if (t->is_extra && !q->args->n_instances) {
        q->n_serving_extras += is_shown_available(q, t);
        return;
    }

    r->active++;
    int64_t quiet_ms = q->args->wait ? task_quiet_ms(q->s, t, &q->quiet_budget) : 0;
    if (quiet_ms < q->quiet_ms) q->quiet_ms = quiet_ms;
    if (is_shown_available(q, t)) {
        /* The job has been steady for as long as its youngest available instance. */
        if (!r->available || task_age_ms(q->s, t) < r->steady_ms) r->steady_ms = task_age_ms(q->s, t);
        r->available++;
    }
    if (t->status == API_SCHEDULE_STATUS_PENDING && (!q->pending || t->instance_id < q->pending->instance_id))
        q->pending = t;

    struct task_verdict v = task_verdict(q->s, t);
    r->failing += v.state == API_JOB_STATE_FAILING;
    q->n_recovering += v.reason == API_JOB_REASON_UNHEALTHY && !task_stays_unhealthy(q->s, t);
    if (is_worst_so_far(q, t, v.reason)) {
        q->of_worst = v;
        q->worst = t;
    }
}

/* What the instances that run do not tell. */
static void add_remarks(struct inquiry *q, const struct api_job_record *record)
{
    struct api_job_status_result *r = q->result;
    if (q->args->n_instances) return;

    const struct api_task_exit *final = run_final_failure(record);
    if (final) r->summary = arena_strf(q->a, "%s %s", r->summary.p, final_failure_text(final, q->a).p);

    const struct job *j = store_job(q->s->store, q->args->job);

    /* A pending task names the secret itself. */
    struct str problem = j && !q->pending ? secret_watch_problem(q->s, j->text) : (struct str){ 0 };
    if (problem.p) r->summary = arena_strf(q->a, "%s %s", r->summary.p, problem.p);

    for (enum problem_kind kind = PROBLEM_JOB_OUT_OF_MEMORY; j && kind <= PROBLEM_VOLUME_NOT_GROWN; kind++) {
        const struct problem *of_room = problem_of(q->s, kind, j->text);
        if (!of_room) continue;

        /* A summary may end with Mesos's message, which has no period. */
        const char *period = r->summary.n && r->summary.p[r->summary.n - 1] != '.' ? "." : "";
        r->summary = arena_strf(q->a, "%s%s %.*s", r->summary.p, period, STR_ARG(of_room->reason));
    }

    const struct api_task_config *task = j && job_follows_agents(j) ? record_job(q->s, record).task_config : NULL;
    uint32_t dedicated = task ? roster_count_dedicated(q->s, task) : 0;
    if (dedicated)
        r->summary = arena_strf(q->a, "%s The job skips %u dedicated agent%s.", r->summary.p, dedicated,
                                dedicated == 1 ? "" : "s");
}

static void summarize_active(struct inquiry *q)
{
    struct api_job_status_result *r = q->result;
    const struct task *worst = q->worst;
    if (q->pending) r->pending_task_id = arena_str(q->a, q->pending->id);
    r->summary = arena_strf(q->a, "%d of %d instance%s %s.", r->available, r->active, r->active == 1 ? "" : "s",
                            r->is_service ? "available" : "running");
    if (r->reason_code == API_JOB_REASON_RUN_OVERDUE) r->summary = arena_strf(q->a, "%s %s", r->summary.p, r->reason.p);
    struct str shortfall = per_agent_shortfall(q->s, store_job(q->s->store, q->args->job), q->a);
    if (shortfall.p) r->summary = arena_strf(q->a, "%s %s", r->summary.p, shortfall.p);
    if (q->n_serving_extras)
        r->summary = arena_strf(q->a, "%s %u extra instance%s available.", r->summary.p, q->n_serving_extras,
                                q->n_serving_extras == 1 ? " is" : "s are");
    if (!worst || q->of_worst.state == API_JOB_STATE_RUNNING) return;

    const char *problem = why_not_shown_available(q, worst);
    if (!problem) problem = q->of_worst.reason == API_JOB_REASON_CRASH_LOOP ? "keeps crashing" : "has just restarted";
    r->summary = arena_strf(q->a, "%s Instance %d %s.", r->summary.p, worst->instance_id, problem);
    if (q->n_serving_extras && worst->status == API_SCHEDULE_STATUS_PENDING)
        r->summary = arena_strf(q->a, "%s An extra instance serves in its place until it runs.", r->summary.p);
    const struct task *ancestor = store_task(q->s->store, worst->ancestor_id);
    if (ancestor && task_has_failed(ancestor))
        r->summary = arena_strf(q->a, "%s Last exit: %s", r->summary.p, task_exit(ancestor, q->a)->message.p);
}

/* Completes "The last run ...". */
static const char *outcome_words(enum api_job_reason outcome)
{
    if (outcome == API_JOB_REASON_RUN_SUCCEEDED) return "succeeded";
    if (outcome == API_JOB_REASON_RUN_FAILED) return "failed";
    return "was stopped";
}

/* The outcome of the last run comes with the exit that decided it. */
static void summarize_inactive(struct inquiry *q, const struct api_job_record *record)
{
    struct api_job_status_result *r = q->result;
    r->summary = r->reason;

    /* No exit has decided a run that could not be created, or whose outcome is unknown. */
    const struct api_stored_run *run = run_last_completed(record);
    if (!run || !run->last_exit || !run->last_exit->task_id.n) return;
    if (run->outcome == API_JOB_REASON_RUN_UNKNOWN) return;

    /* The verdict may be about something later, such as a stop. */
    bool ended_with_run = r->reason_code == API_JOB_REASON_ENDED && record->kind == API_JOB_KIND_BATCH;
    if (r->reason_code != run->outcome && !ended_with_run) return;

    r->summary = arena_strf(q->a, "The last run %s. Instance %d: %.*s", outcome_words(run->outcome),
                            run->last_exit->instance_id, STR_ARG(run->last_exit->message));
}

/* A question about some instances is answered for the worst of them. */
static void judge_job(struct inquiry *q, const struct api_job_record *record)
{
    struct api_job_status_result *r = q->result;
    const struct job *j = store_job(q->s->store, q->args->job);
    struct verdict v = { .state = q->of_worst.state, .reason = q->of_worst.reason, .n_instances = 1 };
    v.culprit = q->of_worst.last_crash;
    if (!q->args->n_instances)
        job_verdict(q->s, j, record, &v);
    else if (!q->worst)
        job_verdict(q->s, NULL, record, &v);

    /* A client that waits for its instances must not wait for a drain or a restart that is blocked. */
    bool is_complete = r->is_service && r->available == r->active && !r->update_id.p;
    if (q->args->wait && v.holdup == HOLDUP_GATE && is_complete) v.state = API_JOB_STATE_RUNNING;

    THRIFT_SET(r, more_failing, ARENA_ARRAY(q->a, struct api_instance_status, v.n_failing));
    for (uint32_t i = 0; i < v.n_failing; i++)
        if (r->n_instances == LIMIT_STATUS_ROWS && v.failing[i] > r->instances[r->n_instances - 1].instance_id)
            describe_instance(q, store_job_instance(j, v.failing[i]), &r->more_failing[r->n_more_failing++]);

    THRIFT_SET(r, state, v.state);
    THRIFT_SET(r, reason_code, v.reason);
    if (v.reason == API_JOB_REASON_UNHEALTHY && q->n_recovering == r->failing) THRIFT_SET(r, may_recover, true);
    THRIFT_SET(r, needs_attention, verdict_needs_attention(&v));
    r->reason = verdict_text(q->s, j, record, &v, q->a);
    if (r->active)
        summarize_active(q);
    else
        summarize_inactive(q, record);
    if (r->active && v.holdup != HOLDUP_NONE && v.reason == API_JOB_REASON_PENDING)
        r->summary = arena_strf(q->a, "%s %s", r->summary.p, r->reason.p);
    add_remarks(q, record);
}

/* ---------------- the job ---------------- */

static bool is_asked_for(const struct api_get_job_status_args *args, const struct task *t)
{
    return !args->n_instances || instance_ids_find(args->instances, args->n_instances, t->instance_id);
}

static struct api_task_exit *find_last_failure(const struct job *j, const struct api_get_job_status_args *args,
                                               struct arena *a)
{
    const struct task *t = store_job_last_terminal(j);
    for (int i = 0; t && i < LIMIT_STATUS_LOOKS; i++, t = store_job_previous(j, t))
        if (task_has_failed(t) && is_asked_for(args, t)) return task_exit(t, a);
    return NULL;
}

static void describe_record(struct inquiry *q, const struct api_job_record *record)
{
    struct api_job_status_result *r = q->result;
    THRIFT_SET(r, is_service, record->kind == API_JOB_KIND_SERVICE);
    if (record->kind == API_JOB_KIND_CRON) THRIFT_SET(r, is_cron, true);
    THRIFT_SET(r, wanted, record->per_agent ? job_size(q->s, store_job(q->s->store, record->key)) : record->instances);
    if (record->per_agent) THRIFT_SET(r, per_agent, true);
    const struct api_stored_job_version *v = store_job_version(q->s->store, record->key, record->release);
    THRIFT_SET(r, watch_ms, version_watch_ms(v));
    struct str deadline = metadata_value(v ? v->metadata : NULL, v ? v->n_metadata : 0, STR(OPTION_PROGRESS_DEADLINE));
    if (deadline.p) THRIFT_SET(r, progress_deadline_ms, option_positive(deadline));
    if (record->release) THRIFT_SET(r, version, version_shown(q->s, record));
    if (v && v->image) {
        bool is_one_server = job_is_on_one_server(q->s, record->key);
        struct launch_image image = image_locate(image_name(v->job->task_config), v->image, is_one_server, q->a);

        /* An image in use needs no registry. Any other may have been pruned. */
        r->resolved_image = is_one_server && r->available ? image.id : image.reference;
    }
    THRIFT_SET(r, runs, ARENA_ARRAY(q->a, struct api_job_run, record->n_runs));
    for (; r->n_runs < record->n_runs; r->n_runs++) r->runs[r->n_runs] = run_describe(&record->runs[r->n_runs], q->a);
}

static void describe_job(struct inquiry *q, const struct job *j)
{
    struct api_job_status_result *r = q->result;
    if (j->active_update) {
        r->update_id = arena_str(q->a, j->active_update->update->summary->key->id);
        r->update_waiting_for = update_waiting_for(q->s, j->active_update, q->a);
        r->awaits_promotion = canary_awaits_promotion(j->active_update);
    }
    if (j->cron) {
        r->cron_schedule = arena_str(q->a, j->cron->cron_schedule);
        r->time_zone = arena_str(q->a, task_option(j->cron->task_config, OPTION_TIME_ZONE));
        r->next_runs_ms = ARENA_ARRAY(q->a, int64_t, NEXT_RUNS);
        r->n_next_runs_ms = cron_next_runs(q->s, j->text, r->next_runs_ms, NEXT_RUNS);
    }
}

/* Goes through the image of a large job, or through all tasks of a small one. */
static bool count_next_batch(struct sched *s, struct batched_read *r)
{
    struct inquiry *q = (struct inquiry *)r;
    if (!r->image) {
        struct task_list active = job_active_tasks(s, q->args->job, q->args->instances, q->args->n_instances);
        for (uint32_t i = 0; i < active.n; i++) count_active(q, active.v[i]);
        return false;
    }

    const struct config *other = NULL; /* of the last task of another job */
    for (uint32_t looks = 0, counted = 0; looks < LIMIT_READ_TASK_LOOKS / 4 && counted < LIMIT_READ_ROWS; looks++) {
        const struct task *t = image_next_task(r->image, &q->at);
        if (!t) return false;
        if (t->config == other || !status_in(t->status, TASKS_ACTIVE)) continue;
        if (!job_key_eq(task_job(t), q->args->job)) {
            other = t->config;
        } else if (is_asked_for(q->args, t)) {
            count_active(q, t);
            counted++;
        }
    }
    return true;
}

static int64_t watch_of_wait(struct sched *s, const struct inquiry *q)
{
    const struct api_job_wait *wait = q->args->wait;
    int64_t whole_ms = q->result->watch_ms;
    if (wait->most_watch_ms > 0) return min_i64(wait->most_watch_ms, whole_ms);
    if (wait->full_watch || wait->cause == API_WAIT_CAUSE_REPLACEMENT) return whole_ms;
    if (wait->cause != API_WAIT_CAUSE_START) return min_i64(STARTUP_WATCH_MS, whole_ms);

    int32_t version = record_load(s, q->args->job, &s->step.scratch)->release;
    return version_start_watch_ms(store_job_version(s->store, q->args->job, version));
}

static void describe_wait(struct sched *s, struct inquiry *q)
{
    const struct api_job_wait *wait = q->args->wait;
    q->result->overdue = job_overdue(s, store_job(s->store, q->args->job), wait, q->result, q->quiet_ms, q->a);
    if (!wait->asks_outcome) return;

    int64_t waited_ms = wait->waited_ms < 0 || wait->waited_ms > s->wall_ms ? 0 : wait->waited_ms;
    struct service_question question = { .job = q->args->job,
                                         .instances = q->args->instances,
                                         .n_instances = q->args->n_instances,
                                         .since_ms = s->wall_ms - waited_ms,
                                         .waited_ms = waited_ms };
    int64_t watch_ms = watch_of_wait(s, q);
    question.watch_ms = &watch_ms;
    question.skips_check = wait->most_watch_ms > 0;
    question.is_start = wait->cause == API_WAIT_CAUSE_START;
    struct service_verdict v = service_judge(s, question);
    THRIFT_SET(q->result, outcome, v.outcome);
    q->result->outcome_reason = arena_str(q->a, v.why);
}

/* After the active tasks have been counted. */
static void complete_inquiry(struct sched *s, struct inquiry *q)
{
    struct api_job_status_result *r = q->result;
    const struct api_job_record *record = record_load(s, q->args->job, &s->step.scratch);
    q->newest_version = record->newest_release;
    keep_lowest_instances(q);
    r->n_instances = q->n_shown;
    THRIFT_SET(r, instances, ARENA_ARRAY(q->a, struct api_instance_status, r->n_instances));
    for (uint32_t i = 0; i < r->n_instances; i++) describe_instance(q, q->shown[i], &r->instances[i]);

    describe_record(q, record);
    r->dns_name = launch_valid_dns_name(q->args->job, s->config.dns_domain, q->a);
    restart_describe(s, record, r, q->a);
    judge_job(q, record);
    const struct api_job_configuration *cron = store_cron_job(s->store, q->args->job);
    struct str zone_problem = cron ? cron_zone_problem(s, cron, q->a) : (struct str){ 0 };
    if (zone_problem.p)
        r->summary =
            r->n_next_runs_ms ? arena_strf(q->a, "%.*s %s", STR_ARG(r->summary), zone_problem.p) : zone_problem;
    if (q->args->wait) describe_wait(s, q);
}

/* `q` has only its arena and its arguments, which are in storage form. */
static void begin_inquiry(struct sched *s, struct inquiry *q)
{
    q->s = s;
    q->ancestor_budget = q->quiet_budget = LIMIT_STATUS_LOOKS;
    q->quiet_ms = INT64_MAX;

    struct api_job_status_result *r = q->result = ARENA_NEW(q->a, struct api_job_status_result);
    r->has_available = r->has_active = r->has_failing = r->has_steady_ms = true;
    r->has_awaits_promotion = r->has_next_runs_ms = true;
    r->refused_call = features_job_fact(s, q->args->job, FACT_REFUSED_CALL, q->a);
    const struct job *j = store_job(s->store, q->args->job);
    if (!j) return;

    describe_job(q, j);
    r->last_failure = find_last_failure(j, q->args, q->a);
    const struct task *forced = forced_kill_latest(j);
    if (!forced) return;
    r->forced_kill = task_exit(forced, q->a);
    THRIFT_SET(r, forced_kill_age_ms, task_age_ms(s, forced));
}

static void finish_inquiry(struct command *c, struct batched_read *read)
{
    struct inquiry *q = (struct inquiry *)read;
    complete_inquiry(c->s, q);
    command_result(c)->job_status_result = q->result;
}

static const struct batched_read_kind inquiry_kind = { count_next_batch, finish_inquiry };

void cmd_get_job_status(struct command *c)
{
    const struct api_get_job_status_args *sent = c->args;
    if (!job_is_known(c, sent->job)) return;

    struct inquiry *q = xcalloc(1, sizeof(*q));
    q->a = &q->read.arena;
    struct api_get_job_status_args *args = thrift_clone(&api_get_job_status_args_desc, sent, q->a);
    thrift_normalize(&api_get_job_status_args_desc, args, q->a);
    q->args = args;
    begin_inquiry(c->s, q);

    const struct job *j = store_job(c->s->store, args->job);
    if (j && j->n_tasks - j->n_terminal > LIMIT_STEP_PINS) q->read.image = image_open(c->s->store, IMAGE_TASKS);
    batched_read_start(c, &q->read, &inquiry_kind);
}

struct api_job_status_result *job_status_in_one_step(struct sched *s, struct api_job_key *key, struct arena *a)
{
    struct inquiry q = { .args = &(struct api_get_job_status_args){ .job = key }, .a = a };
    begin_inquiry(s, &q);
    (void)count_next_batch(s, &q.read);
    complete_inquiry(s, &q);
    return q.result;
}

const struct api_job_status_result *job_status_now(struct sched *s, struct api_job_key *key, struct api_job_wait *wait,
                                                   struct arena *a)
{
    struct api_job_status_result *r = ARENA_NEW(a, struct api_job_status_result);
    struct inquiry q = { .args = &(struct api_get_job_status_args){ .job = key, .wait = wait },
                         .s = s,
                         .a = a,
                         .result = r,
                         .quiet_ms = INT64_MAX,
                         .quiet_budget = LIMIT_STATUS_LOOKS };
    const struct job *j = store_job(s->store, key);
    if (j) describe_job(&q, j);
    for (const struct task *t = NULL; j && (t = store_job_previous(j, t)); q.n_shown = 0) count_active(&q, t);

    const struct api_job_record *record = record_load(s, key, a);
    describe_record(&q, record);
    judge_job(&q, record);
    r->overdue = job_overdue(s, j, wait, r, q.quiet_ms, a);
    return r;
}
