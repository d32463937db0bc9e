/* scaleJob. Afterwards the instances are 0 to N-1. It adds or kills them directly, because an update would lock the
 * job for as long as one of them is pending. Scaling makes no version.
 *
 * Scaling down keeps the lowest instance numbers, so that a job has no gaps. Placement spreads every prefix of them
 * (core/placement/assign/spread.c), but cannot know which of them will be available. */
#include "core/deploy/deploy.h"
#include "core/deploy/deployment.h"
#include "core/deploy/harms.h"
#include "core/jobs/checks.h"
#include "core/jobs/commands.h"
#include "core/jobs/per_agent_jobs.h"
#include "core/record/record.h"
#include "core/sched/plan.h"
#include "core/store/volume_records.h"
#include "core/tasks/availability.h"
#include "core/thrift/job_key.h"

#include <assert.h>

/* How the instances of a service become 0 to N-1. */
struct resizing {
    struct task_list removed;
    uint32_t n_added;
    bool needs_update;
};

static struct resizing resizing_of(struct sched *s, struct task_list present, int32_t count)
{
    uint32_t kept = 0;
    while (kept < present.n && present.v[kept]->instance_id < count) kept++;
    struct resizing r = { .n_added = (uint32_t)count - kept };
    if (!present.n) return r;
    r.removed = (struct task_list){ present.v + kept, present.n - kept };

    /* To close a gap, an instance must change its number. An update starts the new one before it stops the old. It also
     * takes over the extra instances that have the new numbers. */
    r.needs_update = r.n_added && (r.removed.n || store_job(s->store, task_job(present.v[0]))->n_extra);
    return r;
}

static void plan_resizing(struct command *c, struct call_plan *plan, const struct api_job_record *record,
                          struct task_list present, int32_t count)
{
    /* The command will reject a larger number, which must not cost memory here. */
    if (!plan_is_needed(plan) || !job_size_ok(c, count ? count : 1)) return;

    struct resizing r = resizing_of(c->s, present, count);
    int32_t *added = ARENA_ARRAY(c->a, int32_t, (size_t)count);
    uint32_t n = 0, at = 0;
    for (int32_t id = 0; id < count; id++) {
        while (at < present.n && present.v[at]->instance_id < id) at++;
        if (at == present.n || present.v[at]->instance_id != id) added[n++] = id;
    }
    if (n) plan_add(plan, API_PLAN_STEP_KIND_START, "This starts %s.", plan_instances(plan, added, n));
    if (n) plan_empty_volumes(c, plan, record_job(c->s, record).task_config, added, n, count);
    plan_add_tasks(plan, API_PLAN_STEP_KIND_STOP, "stops", r.removed);

    if (r.needs_update)
        plan_add(
            plan, API_PLAN_STEP_KIND_CHANGE,
            "An update gives the instances the numbers from 0 on. The job cannot be changed until that has ended.");
    if (!count)
        plan_add(plan, API_PLAN_STEP_KIND_KEEP, "The job is then stopped. It can be started again as it was.");
    else
        plan_add(plan, API_PLAN_STEP_KIND_KEEP, "No instance is restarted.");
}

/* Returns false, with an error in the response, if the service has available instances, and none of them is among the
 * first `count` of `present`, which is in the order of instances. Scaling to 0 is always allowed. */
static bool scale_keeps_available(struct command *c, struct task_list present, int32_t count)
{
    assert(count >= 0);
    uint32_t first = 0;
    while (first < present.n && !task_is_available(c->s, present.v[first])) first++;
    if (!count || first == present.n || first < (uint32_t)count) return true;

    const struct task *lowest = present.v[0];
    return REJECT(c,
                  "Job %s would have no available instance with instances=%d: scaling keeps the lowest numbers, "
                  "and instance %d %s. Repair it first, or keep at least %u instances.",
                  job_key_text(task_job(lowest), c->a).p, count, lowest->instance_id,
                  task_why_unavailable(c->s, lowest), first + 1);
}

/* Kills the instances from `count` on. */
static void remove_instances(struct command *c, struct task_list present, int32_t count, struct str message)
{
    struct api_job_configuration job = job_of_tasks(present.v[0]->config->api, count);
    if (!job_accept(c, &job, "")) return; /* its SLA policy may need more instances */
    if (!scale_keeps_available(c, present, count)) return;

    int32_t *ids = ARENA_ARRAY(c->a, int32_t, present.n);
    uint32_t n = 0;
    for (uint32_t i = 0; i < present.n; i++)
        if (present.v[i]->instance_id >= count) ids[n++] = present.v[i]->instance_id;
    if (n) job_kill_instances(c, job.key, ids, n, message, KILL_FOR_FEATURE); /* an empty set would mean all */
}

/* Deploys the job's own version with another size. */
static void deploy_size(struct command *c, struct api_job_configuration job, int32_t count, struct str message)
{
    job = *(struct api_job_configuration *)thrift_clone(&api_job_configuration_desc, &job, c->a);
    job.instance_count = count;
    int32_t number = record_load(c->s, job.key, c->a)->release;
    const struct api_stored_job_version *version = store_job_version(c->s->store, job.key, number);
    deployment_of_version(c, (struct redeployment){ .job = job, .version = version, .message = message });
}

static void scale_running_service(struct command *c, struct task_list present, int32_t count, struct str message)
{
    struct resizing r = resizing_of(c->s, present, count);
    if (r.needs_update)
        deploy_size(c, job_of_tasks(present.v[0]->config->api, count), count, message);
    else if (r.n_added)
        job_fill_instances(c, present.v[0]->config, count);
    else
        remove_instances(c, present, count, message);
}

static void scale_to_zero(struct command *c, const struct api_job_key *key, struct str message)
{
    job_stop(c, key, message);
    if (c->response->response_code == API_RESPONSE_CODE_OK && !c->is_dry) record_scaled_to_zero(c->s, key);
}

/* Completes "Job ... ", or returns NULL. */
static const char *find_obstacle(const struct job *stored, const struct api_job_record *r, struct task_list present,
                                 int32_t count)
{
    if (r->kind == API_JOB_KIND_CRON && r->goal == API_JOB_GOAL_STOPPED) return "is stopped. Start it first";
    if (r->kind == API_JOB_KIND_CRON) return r->goal == API_JOB_GOAL_ENDED ? "is no longer scheduled" : NULL;
    if (r->kind == API_JOB_KIND_BATCH) return "is a batch job; only services and cron jobs can be scaled";
    for (uint32_t i = 1; i < present.n; i++)
        if (present.v[i]->config != present.v[0]->config)
            return "has instances of several versions. Deploy or revert it first";

    const struct task *t = stored && stored->n_leaving ? store_job_previous(stored, NULL) : NULL;
    bool grows = (uint32_t)count > present.n;
    for (; t; t = store_job_previous(stored, t))
        if (task_is_leaving(t) && (grows || t->instance_id < count))
            return "has instances that are still stopping. Retry when they have terminated";
    return NULL;
}

/* Closing a gap replaces an instance by one with a lower number, but a volume keeps its number. */
static void warn_of_renumbering(struct command *c, const struct api_job_record *r, int32_t count)
{
    /* Without a gap below `count`, instances are only removed. */
    struct instance_set ids = record_instances(r, c->a);
    if (!ids.n) return;
    int32_t gap = ids.v[0].first ? 0 : ids.v[0].last + 1;
    if (gap >= count) return;

    const struct api_persistent_volume *v = store_first_job_volume(c->s->store, r->key);
    for (; v; v = store_next_volume(c->s->store, VOLUMES_OF_JOB, v)) {
        if (v->instance < count || !volume_is_kept(v) || !record_has_instance(r, v->instance)) continue;
        WARN(c,
             "scaling renumbers instances, but not their volumes: instance %d starts without the "
             "data of instance %d, which it replaces; scale to %d to use all volumes again",
             gap, v->instance, instance_set_end(&ids));
        return;
    }
}

void cmd_scale_job(struct command *c)
{
    const struct api_scale_job_args *args = c->args;
    if (!job_is_known(c, args->job) || !job_is_counted(c, args->job) || !deployment_may_begin(c, args->job)) return;
    if (!args->has_instances || args->instances < 0) {
        REJECT(c, "instances must be at least 0 (got %s).",
               args->has_instances ? arena_textf(c->a, "%d", args->instances) : "none");
        return;
    }

    const struct api_job_record *r = record_load(c->s, args->job, c->a);
    struct task_list present = job_instance_tasks(c->s, args->job);
    const char *obstacle = find_obstacle(store_job(c->s->store, args->job), r, present, args->instances);
    if (obstacle) {
        REJECT(c, "Job %s %s.", job_key_text(args->job, c->a).p, obstacle);
        return;
    }

    bool is_cron = r->kind == API_JOB_KIND_CRON;
    int32_t before = is_cron ? r->instances : (int32_t)present.n;
    bool has_gaps = !is_cron && present.n && present.v[present.n - 1]->instance_id >= before;
    struct call_plan plan = plan_begin(c, c->a);
    if (args->instances == before && !has_gaps) {
        plan_note(c, &plan, API_PLAN_STEP_KIND_KEEP,
                  arena_strf(c->a, "The job already has %s.", command_count(c, (uint32_t)before, "instance")));
        if (!plan_settle(c, &plan)) return;
        if (!before && !c->is_dry) record_scaled_to_zero(c->s, args->job);
        return;
    }

    if (is_cron)
        plan_add(&plan, API_PLAN_STEP_KIND_CHANGE, "Future runs have %s.",
                 command_count(c, (uint32_t)args->instances, "instance"));
    else
        plan_resizing(c, &plan, r, present, args->instances);
    if (c->response->response_code != API_RESPONSE_CODE_OK || !plan_settle(c, &plan)) return;

    warn_of_renumbering(c, r, args->instances);
    struct str message = arena_strf(c->a, "Scaled from %d to %d", before, args->instances);
    if (is_cron)
        deploy_size(c, record_job(c->s, r), args->instances, message);
    else if (!before)
        job_resume(c, r, args->instances);
    else if (!args->instances)
        scale_to_zero(c, args->job, message);
    else
        scale_running_service(c, present, args->instances, message);

    if (args->instances && c->response->response_code == API_RESPONSE_CODE_OK && !c->is_dry)
        record_size_chosen(c->s, args->job, args->instances);

    /* Only an update is worth a result: the caller may want to follow it. */
    const struct api_result *result = c->response->result;
    if (result && !(result->apply_job_result && result->apply_job_result->update)) c->response->result = NULL;
}
