/* stopJob and startJob. A stopped job has neither tasks nor a cron template, so no older leader runs it either. */
#include "core/cron/cron.h"
#include "core/deploy/deploy.h"
#include "core/deploy/deployment.h"
#include "core/jobs/checks.h"
#include "core/jobs/commands.h"
#include "core/record/facts.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/sched/plan.h"
#include "core/thrift/job_key.h"

static bool reject(struct command *c, const struct api_job_key *key, const char *obstacle)
{
    return REJECT(c, "Job %s %s.", job_key_text(key, c->a).p, obstacle);
}

/* ---------------- stop ---------------- */

static bool may_stop(struct command *c, const struct api_job_record *r)
{
    struct api_job_configuration job = record_job(c->s, r);
    if (!job.task_config) return reject(c, r->key, "has nothing left that could be started again");

    /* In a full state a job can still be stopped if its record and its version are stored: they stand in for a copy. */
    const struct job *j = store_job(c->s->store, r->key);
    bool is_stored = j && j->record && store_job_version(c->s->store, r->key, r->release);
    if (!is_stored && !long_command_fits(c, 3 * tbinary_size(&api_job_configuration_desc, &job))) return false;
    return store_job_counts(c->s->store)->stopped < LIMIT_STOPPED_JOBS ||
           REJECT(c, "The cluster has %d stopped jobs, which is the limit. Forget one, or kill this job instead.",
                  LIMIT_STOPPED_JOBS);
}

static void warn_of_several_versions(struct command *c, const struct api_job_record *r)
{
    struct task_list present = job_instance_tasks(c->s, r->key);
    for (uint32_t i = 1; i < present.n && r->kind == API_JOB_KIND_SERVICE; i++) {
        if (present.v[i]->config == present.v[0]->config) continue;
        command_warn(c, STR("the instances have several versions; all will start as the job's current one"));
        return;
    }
}

void job_stop(struct command *c, const struct api_job_key *key, struct str message)
{
    const struct api_job_record *r = record_load(c->s, key, c->a);
    if (!job_may_change(c, key) || !job_is_settled(c, key)) return;
    if (r->goal == API_JOB_GOAL_STOPPED) {
        command_note(c, "The job is already stopped.");
        return;
    }
    if (!may_stop(c, r)) return;
    warn_of_several_versions(c, r);
    if (command_is_dry(c, "stop the job.")) return;

    /* Copied now: tasks that are killed while pending take their config with them. */
    (void)version_ensure(c->s, key);
    struct api_job_configuration as_it_is = record_job(c->s, record_load(c->s, key, c->a));
    const struct api_job_configuration *job = command_normal(c, &api_job_configuration_desc, &as_it_is);

    /* The kill goes first, since it may be rejected. Its first batch and the record are one transaction. */
    if (job_size(c->s, store_job(c->s->store, key))) job_kill_instances(c, key, NULL, 0, message, KILL_FOR_FEATURE);
    if (c->response->response_code != API_RESPONSE_CODE_OK) return;

    bool has_room = state_has_room(c->s, tbinary_size(&api_job_configuration_desc, job));
    cron_unschedule(c->s, key);
    record_stopped(c->s, key, has_room ? job : NULL);
}

static bool stop_has_consent(struct command *c, const struct api_job_key *key)
{
    struct call_plan plan = plan_begin(c, c->a);
    if (!plan_is_needed(&plan)) return true;

    const struct api_job_record *r = record_load(c->s, key, c->a);
    if (r->goal == API_JOB_GOAL_STOPPED) {
        plan_add(&plan, API_PLAN_STEP_KIND_KEEP, "The job is already stopped.");
        return plan_settle(c, &plan);
    }
    plan_add_tasks(&plan, API_PLAN_STEP_KIND_STOP, "kills", job_instance_tasks(c->s, key));
    plan_add(&plan, API_PLAN_STEP_KIND_STOP, "No further %s starts.",
             r->kind == API_JOB_KIND_CRON ? "run" : "instance");
    plan_add(&plan, API_PLAN_STEP_KIND_KEEP, "The job stays listed, and can be started as it was.");
    return plan_settle(c, &plan);
}

void cmd_stop_job(struct command *c)
{
    const struct api_job_key *key = ((const struct api_stop_job_args *)c->args)->job;
    if (job_is_known(c, key) && stop_has_consent(c, key)) job_stop(c, key, STR("Stopped"));
}

static void complete_stop(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (j && job_is_stopped(j) && j->record_is_checked && job_size(s, j) && !long_command_of(s, key))
        job_kill(s, key, STR("Stopped"), "stop-job", 0);
}

const struct sched_feature stop_feature = { .on_job_changed = complete_stop };

/* ---------------- start ---------------- */

/* The newest version whose update and release have not failed, or NULL. */
static const struct api_stored_job_version *last_good_version(const struct api_job_record *r,
                                                              const struct job_versions *all)
{
    for (uint32_t i = 0; i < all->n; i++)
        if (!version_is_bad(r, all->v[i])) return all->v[i];
    return NULL;
}

void job_resume(struct command *c, const struct api_job_record *r, int32_t instances)
{
    const struct api_stored_job_version *version = store_job_version(c->s->store, r->key, r->release);
    struct api_job_configuration job = record_job(c->s, r);

    /* Do not fall back to an earlier version of a batch job, which would run an old migration. */
    bool release_has_failed = version_release_has_failed(r, r->release);
    if (release_has_failed && r->kind == API_JOB_KIND_BATCH) {
        reject(c, r->key,
               "has the version of a release that has failed. Run its file, or revert to a version by number");
        return;
    }

    /* Skip the version of a failed release. A user who kills a job after a failed update does not want that back
     * either. */
    if (release_has_failed || (r->goal == API_JOB_GOAL_ENDED && version && version->info->has_failure)) {
        struct job_versions all = store_job_versions(c->s->store, r->key);
        version = last_good_version(r, &all);
        job = version ? *version->job : (struct api_job_configuration){ 0 };
    }
    if (!job.task_config) {
        reject(c, r->key, "has no active instances and no good version. Deploy it, or revert to a version by number");
        return;
    }
    THRIFT_SET(&job, instance_count, instances);
    deployment_of_version(
        c, (struct redeployment){
               .job = job, .version = version, .like = instances ? NULL : r, .message = STR("Started") });
}

/* `j` may be NULL. */
static bool is_started(const struct sched *s, const struct job *j, const struct api_job_record *r)
{
    if (!j) return false;

    /* These are started even while they have no instance. */
    if (j->cron || job_follows_agents(j)) return true;

    return r->goal == API_JOB_GOAL_RUNNING && job_size(s, j) > 0;
}

void cmd_start_job(struct command *c)
{
    const struct api_job_key *key = ((const struct api_start_job_args *)c->args)->job;
    if (!job_is_known(c, key) || !deployment_may_begin(c, key)) return;

    const struct api_job_record *r = record_load(c->s, key, c->a);
    if (is_started(c->s, store_job(c->s->store, key), r)) {
        struct api_apply_job_result *result = ARENA_NEW(c->a, struct api_apply_job_result);
        result->key = r->key;
        THRIFT_SET(result, action, API_DEPLOY_ACTION_NONE);
        command_result(c)->apply_job_result = result;
    } else if (job_exists(c->s, key)) {
        reject(c, key, "has instances that are still active. Retry when they have terminated");
    } else {
        job_resume(c, r, 0);
    }
}
