/* planJob: what applyJob would do, and whether the cluster has the quota and the capacity for it. */
#include "core/deploy/deploy.h"
#include "core/deploy/deployment.h"
#include "core/deploy/harms.h"
#include "core/replace/replace.h"
#include "core/jobs/kept_paths.h"
#include "core/jobs/surge_preview.h"
#include "core/jobspec/jobspec.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/explain/capacity.h"
#include "core/placement/explain/earlier_plans.h"
#include "core/quota/quota.h"
#include "core/record/facts.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/store/volume_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_data.h"

struct str deployment_error(const struct api_response *r, struct arena *a)
{
    if (r->response_code == API_RESPONSE_CODE_OK) return (struct str){ 0 };

    struct str reason = r->details[0].message.p ? r->details[0].message : STR("The request is not valid.");
    for (uint32_t i = 1; i < r->n_details; i++)
        reason = arena_strf(a, "%s\n%.*s", reason.p, STR_ARG(r->details[i].message));
    return reason;
}

/* Executes the deployment as a dry run, so that plan and apply cannot disagree. Unset if it would be accepted. */
static struct str find_rejection(const struct deployment *d, const struct command *c)
{
    struct command dry = command_rehearsal(c);
    (void)deployment_execute(d, &dry);
    return deployment_error(dry.response, c->a);
}

static void add_field(struct api_job_diff *diff, struct api_field_diff field, struct arena *a)
{
    diff->fields = ARENA_EXTEND(a, diff->fields, diff->n_fields, 1);
    diff->fields[diff->n_fields++] = field;
}

/* One diff for each config that is replaced, within the limits. If none is, one for the job as a whole. */
static void add_diffs(const struct deployment *d, struct command *c, struct api_plan_job_result *plan)
{
    THRIFT_SET(plan, diffs, ARENA_ARRAY(c->a, struct api_job_diff, LIMIT_PLAN_DIFFS));
    struct config_groups groups = config_groups(d->update.diff.changed, c->a);
    struct api_job_configuration before = *d->job;
    if (d->action != API_DEPLOY_ACTION_NONE) before.instance_count = plan->updated + plan->removed + plan->unchanged;
    if (d->config->is_per_agent && before.instance_count) before.instance_count = 1;

    size_t bytes = 0;
    const struct node *short_file = NULL;
    for (uint32_t i = 0; i < groups.n && i < LIMIT_PLAN_DIFFS; i++) {
        bytes += d->config->n_bytes + groups.first[i]->config->n_bytes;
        if (bytes > jobspec_diff_budget(d->config->api)) break;
        if (i == 0) short_file = jobspec_short_tree(d->job, &c->s->step.scratch);

        before.task_config = groups.v[i].config;
        before.owner = before.task_config->owner;
        struct api_job_diff *diff = &plan->diffs[plan->n_diffs++];
        *diff = jobspec_diff_with(&before, d->job, short_file, c->a);
        diff->n_instances = groups.v[i].n_instances;
        diff->instances = groups.v[i].instances;
    }

    if (!groups.n && d->config->n_bytes <= jobspec_diff_budget(d->config->api)) {
        const struct api_job_configuration *present = store_cron_job(c->s->store, d->job->key);
        const struct job *j = store_job(c->s->store, d->job->key);
        if (d->stays_at_zero) before.task_config = record_job(c->s, record_load(c->s, d->job->key, c->a)).task_config;
        if (j && job_follows_agents(j)) {
            before = record_job(c->s, j->record);
            before.instance_count = 1;
        }
        if (!present && before.instance_count && before.task_config) present = &before;
        plan->diffs[plan->n_diffs++] = jobspec_diff(present, d->job, c->a);
    }
    if (d->new_settings.field.p && plan->n_diffs) add_field(plan->diffs, d->new_settings, c->a);
    if (!plan->n_diffs || plan->n_diffs < groups.n)
        command_warn(c, STR("the diff is incomplete, because the job's configurations are too large or too many"));
}

static struct api_quota_plan *plan_quota(const struct deployment *d, struct command *c, int32_t added)
{
    if (d->config->quota_class != QUOTA_PROD_SHARED || d->stays_at_zero) return NULL;

    struct str role = d->job->key->role;
    struct usage used = quota_used(c->s, role, QUOTA_PROD_SHARED);
    usage_add(&used, c->quota_taken, 1);
    struct usage after = used;
    const struct api_job_configuration *template = store_cron_job(c->s->store, d->job->key);
    if (template && config_quota_class(template->task_config) == QUOTA_PROD_SHARED)
        usage_add(&after, config_usage_of(template->task_config, template->instance_count), -1);

    const struct task_list stopped[] = { d->update.diff.changed, d->update.diff.removed };
    for (int list = 0; list < 2 && !template; list++)
        for (uint32_t i = 0; i < stopped[list].n; i++) {
            const struct config *config = stopped[list].v[i]->config;
            if (config->quota_class != QUOTA_PROD_SHARED) continue;
            usage_add(&after, config->usage, -1);
            if (list || !task_data_mb(d->config->api)) after.disk_mb += task_data_mb(config->api); /* it stays, idle */
        }
    int64_t started = d->job->cron_schedule.p ? d->job->instance_count : (int64_t)added + d->update.diff.changed.n;
    usage_add(&after, config_usage_of(d->job->task_config, started), 1);
    struct api_range all = { .last = d->job->instance_count - 1 };
    usage_add(&after, idle_volumes_reused(c->s, d->config->api, &all, 1), -1);

    struct api_quota_plan *plan = ARENA_NEW(c->a, struct api_quota_plan);
    plan->quota = quota_aggregate(c, quota_amount(store_quota(c->s->store, role)));
    plan->before = quota_aggregate(c, used);
    plan->after = quota_aggregate(c, after);
    return plan;
}

/* `plan` may be NULL. */
static struct usage quota_change(const struct api_quota_plan *plan)
{
    if (!plan) return (struct usage){ 0 };
    struct usage change = quota_amount(plan->after);
    usage_add(&change, quota_amount(plan->before), -1);
    return change;
}

static int32_t count_added(const struct deployment *d, struct command *c)
{
    if (d->config->is_per_agent) return (int32_t)roster_count_missing(c->s, d->config->api);
    return (int32_t)ranges_count(&d->update.diff.added);
}

struct usage deployment_quota_change(const struct deployment *d, struct command *c)
{
    return quota_change(plan_quota(d, c, count_added(d, c)));
}

/* Sets c->quota_taken. Returns false, with an error in the response, for amounts that no plan can have returned. */
static bool accept_quota_claim(struct command *c, const struct api_quota_claim *claim)
{
    static const int64_t most = INT64_C(1) << 50;
    if (!claim) return true;

    const int64_t amounts[] = { claim->milli_cpus, claim->ram_mb, claim->disk_mb };
    for (size_t i = 0; i < sizeof(amounts) / sizeof(*amounts); i++)
        if (amounts[i] <= -most || amounts[i] >= most)
            return REJECT(c, "quotaTaken: must be that of a plan (got %lld).", (long long)amounts[i]);
    c->quota_taken = (struct usage){ claim->milli_cpus, claim->ram_mb, claim->disk_mb };
    return true;
}

/* For the plan of the role's next job. */
static struct api_quota_claim *extend_quota_claim(struct command *c, const struct api_quota_claim *claim,
                                                  const struct api_plan_job_result *plan)
{
    /* A job that is rejected still counts, so that one attempt shows all that the file lacks. */
    struct usage change = quota_change(plan->quota), sum = c->quota_taken;

    /* Otherwise the next job begins before this one has freed anything. */
    if (!claim->is_sequential) change = usage_max(change, (struct usage){ 0 });
    usage_add(&sum, change, 1);

    struct api_quota_claim *next = ARENA_NEW(c->a, struct api_quota_claim);
    THRIFT_SET(next, milli_cpus, sum.cpus);
    THRIFT_SET(next, ram_mb, sum.ram_mb);
    THRIFT_SET(next, disk_mb, sum.disk_mb);
    THRIFT_SET(next, is_sequential, claim->is_sequential);
    return next;
}

/* The extras come on top of the larger of the job's two states. */
static void check_quota_for_extras(const struct deployment *d, struct api_plan_job_result *plan)
{
    if (!plan->quota) return;
    struct usage wanted = usage_max(quota_amount(plan->quota->before), quota_amount(plan->quota->after));
    usage_add(&wanted, config_usage_of(d->job->task_config, plan->extra), 1);
    usage_add(&wanted, quota_amount(plan->quota->quota), -1);
    if (wanted.cpus > 0 || wanted.ram_mb > 0 || wanted.disk_mb > 0)
        plan->extras_obstacle = STR("The role's quota does not cover the extra instances.");
}

/* Applying an unchanged file does nothing to any other kind of job. */
static void warn_of_another_run(const struct deployment *d, struct command *c)
{
    if (d->action != API_DEPLOY_ACTION_CREATE || d->job->task_config->is_service) return;
    const struct api_job_record *r = record_load(c->s, d->job->key, c->a);
    if (!r->has_goal || r->kind != API_JOB_KIND_BATCH || r->instances != d->job->instance_count) return;

    /* The file of an application runs it only along with a change. */
    if (job_membership(c->s, job_key_text(d->job->key, c->a))) return;

    const struct api_task_config *last = record_job(c->s, r).task_config;
    if (last && jobspec_task_equivalent(last, d->config->api))
        command_warn(c, STR("the batch job is unchanged and has run before; applying the file will run it again"));
}

static void warn_of_volume_limit(const struct deployment *d, struct command *c)
{
    if (!task_data_mb(d->config->api)) return;
    uint32_t stored = store_volume_count(c->s->store), needed = 0;
    for (int32_t instance = 0; instance < d->job->instance_count; instance++)
        needed += !store_first_instance_volume(c->s->store, d->job->key, instance);
    if (!needed || stored + needed <= LIMIT_VOLUMES) return;
    WARN(c, "the job needs %s, but the cluster has %u of at most %d; instances without one will wait",
         command_count(c, needed, "new volume"), stored, LIMIT_VOLUMES);
}

/* The plan of applyJob, with the digest to which that call can be bound. */
static void show_harms(const struct deployment *d, struct command *c)
{
    struct call_plan harms = { .arena = c->a, .is_shown = true };
    plan_harms_of_file(c, &harms, d);
    (void)plan_settle(c, &harms);
}

static void preview_extras(struct command *c, const struct api_plan_job_result *plan, bool is_default)
{
    /* The job may have changed since the diff, so look its tasks up again. */
    const struct api_job_configuration *job = plan->description;
    struct surge_change change = { .config = store_intern_config(c->s->store, job->task_config),
                                   .extras = plan->extra,
                                   .is_default = is_default,
                                   .added = plan->added,
                                   .size = job->instance_count };
    struct task_list present = job_instance_tasks(c->s, job->key);
    change.replaced.v = present.v;
    for (uint32_t i = 0; i < present.n; i++)
        if (present.v[i]->config != change.config && present.v[i]->instance_id < change.size)
            change.replaced.v[change.replaced.n++] = present.v[i];
    surge_preview(c, change);
    config_unref(change.config);
}

static void finish_plan_of_extras(struct command *c, struct api_placement_plan *placement)
{
    struct api_plan_job_result *plan = c->response->result->plan_job_result;
    plan->placement = placement;
    if (placement->placeable < placement->needed && !plan->extras_obstacle.p)
        plan->extras_obstacle = STR("The extra instances do not fit next to the present ones.");
    preview_extras(c, plan, false);
}

static void finish_plan_of_default_surge(struct command *c, struct api_placement_plan *placement)
{
    struct api_plan_job_result *plan = c->response->result->plan_job_result;
    plan->placement = placement;
    if (placement->placeable >= placement->needed) preview_extras(c, plan, true);
}

static void finish_plan(struct command *c, struct api_placement_plan *placement)
{
    struct api_plan_job_result *plan = c->response->result->plan_job_result;
    plan->placement = placement;
    if (!plan->updated || plan->in_place || placement->placeable < placement->needed) return;

    /* The final state fits, but the gate may not allow the first step: canaries get no room from removals. */
    const struct api_job_configuration *job = plan->description;
    struct config *config = store_intern_config(c->s->store, job->task_config);
    gate_warn(c, job_instance_tasks(c->s, job->key), config, plan->canaries ? INT32_MAX : job->instance_count);
    config_unref(config);
}

void cmd_plan_job(struct command *c)
{
    struct deployment d;
    const struct api_plan_job_args *args = c->args;
    if (!long_command_room(c) || !claims_ok(c, args->taken) || !accept_quota_claim(c, args->quota_taken)) return;
    if (!kept_paths_are_known(c, args->request)) return;
    if (!deployment_init(&d, c, args->request, (struct change_terms){ 0 })) return;

    struct api_plan_job_result *plan = ARENA_NEW(c->a, struct api_plan_job_result);
    command_result(c)->plan_job_result = plan;
    plan->description = d.job;
    plan->has_action = plan->has_added = plan->has_updated = plan->has_removed = plan->has_unchanged = true;
    plan->action = d.action;
    plan->added = count_added(&d, c);
    plan->updated = (int32_t)(d.update.diff.changed.n + d.update.diff.n_left_pending);
    plan->removed = (int32_t)d.update.diff.removed.n;
    plan->unchanged = (int32_t)d.update.diff.unchanged.n;
    if (d.action == API_DEPLOY_ACTION_UPDATE) plan->settings = d.update.api->settings;
    int32_t canaries = option_positive(metadata_value(d.request->metadata, d.request->n_metadata, STR(OPTION_CANARY)));
    if (canaries > plan->added + plan->updated) canaries = plan->added + plan->updated;
    if (d.is_in_place)
        THRIFT_SET(plan, in_place, true);
    else if (canaries && plan->updated && canaries < plan->added + plan->updated + plan->removed)
        THRIFT_SET(plan, canaries, canaries);

    struct str_list urls = features_urls(c->s, d.job->task_config, c->a);
    if (urls.n) THRIFT_SET(plan, urls, urls.v);
    plan->n_urls = urls.n;

    plan->rejection = find_rejection(&d, c);
    plan->quota = plan_quota(&d, c, plan->added);
    if (args->quota_taken) plan->quota_taken = extend_quota_claim(c, args->quota_taken, plan);
    add_diffs(&d, c, plan);
    warn_of_another_run(&d, c);
    if (!plan->rejection.p) warn_of_volume_limit(&d, c);
    show_harms(&d, c);

    /* The job may change while the agents are examined. The revision must be that of the diff. */
    command_fix_revision(c);
    uint32_t starting = (uint32_t)(d.job->cron_schedule.p ? d.job->instance_count : plan->added + plan->updated);
    if (d.is_in_place) starting = (uint32_t)plan->added;
    struct capacity_chain chain = { args->taken, deployment_count_extras(&d), d.job->instance_count };
    if (chain.extras && deployment_surge(&d).is_default) {
        /* The update does not depend on its extra, so only the final state must fit. */
        THRIFT_SET(plan, extra, chain.extras);
        chain.extras = 0;
        capacity_start(c, d.config, starting, d.staying, d.pinned, chain, finish_plan_of_default_surge);
    } else if (chain.extras) {
        /* The most that runs at a time: the added instances and the extras, while every present one still does. */
        THRIFT_SET(plan, extra, chain.extras);
        check_quota_for_extras(&d, plan);
        capacity_start(c, d.config, (uint32_t)(plan->added + plan->extra), job_instance_tasks(c->s, d.job->key),
                       d.pinned, chain, finish_plan_of_extras);
    } else {
        capacity_start(c, d.config, starting, d.staying, d.pinned, chain, finish_plan);
    }
    deployment_release(&d);
}
