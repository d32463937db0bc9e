/* scheduleCronJob, replaceCronTemplate, descheduleCronJob, startCronJob. */
#include "core/cron/cron_impl.h"
#include "core/replace/replace.h"
#include "core/jobs/checks.h"
#include "core/quota/quota.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"

static bool no_cron_job(struct command *c, const struct api_job_key *key, const char *prefix)
{
    struct str text = job_key_text(key, c->a);
    const struct job *j = store_job(c->s->store, key);
    return REJECT(c, "%sNo cron job found for %.*s.%s", prefix, STR_ARG(text),
                  j && job_is_stopped(j) ? " The job is stopped; 'aurora job start' starts it." : "");
}

/* A schedule that never comes is refused as well. */
static bool schedule_ok(struct command *c, const struct api_job_configuration *job)
{
    struct schedule schedule;
    struct str text = job->cron_schedule;
    if (!text.n) return REJECT(c, "Job has an empty cron schedule.");
    if (schedule_parse(text, &schedule) != 0) {
        REJECT(c, "Invalid cron schedule: %.*s", STR_ARG(text));
        command_note(c, schedule_problem(text));
        return false;
    }
    if (!cron_zone_of(c->s, job))
        return REJECT(c,
                      "time_zone must be a name from the scheduler's time zone database, such as Europe/Berlin "
                      "(got \"%s\").",
                      task_option(job->task_config, OPTION_TIME_ZONE).p);
    if (!schedule_has_days(&schedule)) return REJECT(c, "The cron schedule will never fire: %.*s", STR_ARG(text));
    return job->cron_collision_policy != API_CRON_COLLISION_POLICY_RUN_OVERLAP ||
           REJECT(c, "The RUN_OVERLAP collision policy has been removed (AURORA-38).");
}

static struct api_job_configuration *accept_cron_job(struct command *c, const struct api_job_configuration *sent)
{
    if (!command_key_ok(c, sent ? sent->key : NULL)) return NULL;
    struct api_job_configuration *job = job_accept(c, sent, "");
    if (job) job->cron_schedule = schedule_portable(job->cron_schedule, c->a);
    if (!job || job->cron_schedule.p) return job;
    struct str text = job_key_text(job->key, c->a);
    REJECT(c, "Job %.*s has no cron schedule", STR_ARG(text));
    return NULL;
}

/* What can be stored, and for what there is room. */
static bool fits(struct command *c, const struct api_job_configuration *job)
{
    struct config *config = config_accept(c, job->task_config);
    bool ok = config && long_command_fits(c, config->n_bytes);
    config_unref(config);
    return ok;
}

/* The log has the operations that Aurora writes. */
static void save(struct sched *s, struct api_job_configuration *job)
{
    if (store_cron_job(s->store, job->key))
        step_record(&s->step, &(struct api_op){ .remove_job = &(struct api_remove_job){ .job_key = job->key } });
    struct api_save_cron_job op = { .job_config = job, .has_saved_ms = true, .saved_ms = s->wall_ms };
    step_record(&s->step, &(struct api_op){ .save_cron_job = &op });
    cron_job_put(s, job->key);
}

static void put_template(struct command *c, struct api_job_configuration *job, const struct change_terms *terms,
                         bool must_exist)
{
    if (!job_not_updating(c, job->key) || !job_size_ok(c, job->instance_count) || !quota_allows_cron(c, job)) return;
    bool exists = store_cron_job(c->s->store, job->key);
    if ((!exists && !must_exist && !job_is_new(c, job->key)) || !schedule_ok(c, job)) return;
    if (!exists && must_exist) {
        no_cron_job(c, job->key, "");
        return;
    }
    struct str zone_problem = cron_zone_problem(c->s, job, c->a);
    if (zone_problem.p) command_warn(c, zone_problem);
    if (!fits(c, job) || command_is_dry(c, "%s the cron job.", exists ? "replace" : "create")) return;
    struct deployed_version version = version_begin(c->s, version_draft(c, *job, terms), terms);
    save(c->s, job);
    record_scheduled(c->s, job, version);
    stat_add(stats_int(c->s->stats, "thrift_workload_createOrUpdateCronTemplate"), job->instance_count);
}

void cron_schedule(struct command *c, struct api_job_configuration *job, const struct change_terms *terms)
{
    put_template(c, job, terms, false);
}

void cmd_schedule_cron_job(struct command *c)
{
    const struct api_schedule_cron_job_args *args = c->args;
    struct api_job_configuration *job = accept_cron_job(c, args->description);
    if (job) cron_schedule(c, job, &(struct change_terms){ 0 });
}

void cmd_replace_cron_template(struct command *c)
{
    const struct api_replace_cron_template_args *args = c->args;
    struct api_job_configuration *job = accept_cron_job(c, args->config);
    if (job) put_template(c, job, &(struct change_terms){ 0 }, true);
}

void cron_unschedule(struct sched *s, const struct api_job_key *key)
{
    struct cron_job *j = cron_job_find(s, job_key_text(key, &s->step.scratch));
    if (!j) return;
    cron_leave_gate(s, j);
    cron_job_remove(s, j);
    struct api_remove_job op = { .job_key = (struct api_job_key *)key };
    step_record(&s->step, &(struct api_op){ .remove_job = &op });
}

void cmd_deschedule_cron_job(struct command *c)
{
    struct api_job_key *key = ((const struct api_deschedule_cron_job_args *)c->args)->job;
    if (!command_key_ok(c, key) || !job_not_updating(c, key)) return;
    struct str text = job_key_text(key, c->a);
    struct cron_job *j = cron_job_find(c->s, text);
    const struct api_job_record *record = record_load(c->s, key, c->a);
    bool is_suspended = record->goal == API_JOB_GOAL_STOPPED && record->kind == API_JOB_KIND_CRON;
    if (!j && !is_suspended) {
        command_note(c, arena_textf(c->a, "Job %.*s is not scheduled with cron", STR_ARG(text)));
        return;
    }
    if (command_is_dry(c, "remove the cron job.")) return;
    record_check(c->s, key);
    cron_unschedule(c->s, key);
    record_descheduled(c->s, key);
}

static void start_run(struct command *c, struct cron_job *j)
{
    struct call_plan plan = plan_begin(c, c->a);
    cron_plan_start(c, &plan, j);
    if (!plan_settle(c, &plan)) return;
    if (!command_is_dry(c, "start the cron job.")) cron_trigger(c->s, j, true);

    struct config *config = store_intern_config(c->s->store, j->job->cron->task_config);
    gate_warn(c, store_job_current_tasks(c->s->store, &j->job->key, c->a), config, 0);
    config_unref(config);
}

void cmd_start_cron_job(struct command *c)
{
    const struct api_job_key *key = ((const struct api_start_cron_job_args *)c->args)->job;
    if (!command_key_ok(c, key) || !command_ready(c)) return;
    struct cron_job *j = cron_job_find(c->s, job_key_text(key, c->a));
    if (!j)
        no_cron_job(c, key, "Failed to start cron job - ");
    else if (!cron_keys_agree(j))
        REJECT(c, "taskConfig.job of the stored template must equal its key %s. Schedule the job again.",
               j->by_text.key.p);
    else
        start_run(c, j);
}
