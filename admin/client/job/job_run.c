/* aurora job plan and run */
#include "admin/client/job/file_history.h"
#include "admin/client/job/job_reports.h"
#include "admin/client/job/job_set.h"
#include "admin/client/job/last_look.h"
#include "admin/client/job/release.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/consent.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"
#include "core/json/write.h"
#include "core/thrift/availability_options.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_data.h"

#include <stdio.h>

static struct {
    struct job_key key;
    const char *file, *message;
    bool exit_code, keep_instances, take_routes, start_empty, prune, adopt, force;
} o;

static const struct option file_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "one job of the file; by default, all"),
    ARGUMENT("FILE", parse_text, &o.file, "the job file; '-' is standard input"),
    FLAG("keep-instances", 0, &o.keep_instances, "services and cron jobs that exist keep their number of instances"),
    FLAG("take-routes", 0, &o.take_routes, "move routes here from other jobs of the role"),
    FLAG("start-empty", 0, &o.start_empty, "accept a change of \"data\" or \"storage\" that hides the job's files"),
    GROUP(jobfile_options),
    FLAG("prune", 0, &o.prune, "at the end, stop the application's jobs that the file lacks"),
    FLAG("adopt", 0, &o.adopt, "take jobs over from other applications"),
    FLAG("force", 0, &o.force, "release an unchanged file, for a reused image tag or a changed secret"),
    OPTIONS_END,
};

static const struct option plan_verb_options[] = {
    GROUP(file_options),
    FLAG("exit-code", 0, &o.exit_code, "exit with 1 if something would change, and with 4 if an instance would wait"),
    OPTIONS_END,
};

static const struct option run_options[] = {
    GROUP(file_options),
    VALUE("message", 'm', "TEXT", parse_text, &o.message, "the reason; 'aurora job history' shows it"),
    GROUP(consent_options),
    GROUP(blocked_options),
    GROUP(full_watch_options),
    GROUP(rollout_options),
    OPTIONS_END,
};

/* ---- the file ---- */

/* The number of instances that `job scale` or the last deployment has left; 0 if the file alone decides. */
static int32_t present_size(const struct set_job *j, const struct api_job_status_result *status)
{
    if (!status || status->per_agent || task_is_per_agent(j->request.description->task_config)) return 0;
    if (!job_is_lasting(j->request.description)) return 0;

    bool exists = status->active || status->cron_schedule.p || status->update_id.p ||
                  status->reason_code == API_JOB_REASON_STOPPED;
    return exists ? status->wanted : 0;
}

static void keep_size_of(struct set_job *j, const struct api_job_status_result *status)
{
    int32_t size = present_size(j, status);
    if (!status || !size) return;
    j->request.description->instance_count = size;
    if (status->reason_code == API_JOB_REASON_STOPPED) THRIFT_SET(&j->request, stays_at_zero, true);
}

static enum status keep_size(struct set_job *j)
{
    const struct api_job_status_result *status;
    enum status st = job_status_find(j->cluster, j->key.job, &client.arena, &status);
    keep_size_of(j, status);
    return st;
}

static void warn_of_new_size(const struct set_job *j, const struct api_job_status_result *status)
{
    int32_t size = present_size(j, status);
    int32_t wanted = j->request.description->instance_count;
    if (size && wanted > 0 && size != wanted)
        warn("%s: %d -> %s; --keep-instances keeps %d", j->key.text, size, plural((uint64_t)wanted, "instance"), size);
}

static enum status compare_sizes(const struct job_set *set)
{
    struct job_reports reports = { .jobs = { .v = ARENA_ARRAY(&client.arena, struct found_job, set->n), .n = set->n } };
    for (uint32_t i = 0; i < set->n; i++)
        reports.jobs.v[i] = (struct found_job){ .cluster = set->v[i].cluster, .key = set->v[i].key.job };

    enum status st = STATUS_OK;
    for (uint32_t i = 0; i < set->n && !st; i++) {
        const struct api_job_report *report = job_reports_at(&reports, i);
        struct set_job *j = &set->v[i];
        if (!o.keep_instances)
            warn_of_new_size(j, report ? report->status : diagnosis_fetch(j->cluster, &j->key, &client.arena));
        else if (report)
            keep_size_of(j, report->status);
        else
            st = keep_size(j);
    }
    job_reports_release(&reports);
    return st;
}

/* The jobs are copied as the file has them, so that the same command always makes the same request. */
static void complete_release(const struct job_set *set)
{
    struct api_release_request *r = set->release;
    r->message = str_c(o.message);
    THRIFT_SET(r, prune, o.prune);
    THRIFT_SET(r, adopt, o.adopt);
    if (o.force) THRIFT_SET(r, force, true);
    THRIFT_SET(r, keep_instances, o.keep_instances);
    THRIFT_SET(r, full_watch, client.full_watch);
    THRIFT_SET(r, jobs, ARENA_ARRAY(&client.arena, struct api_deploy_request, set->n));
    for (; r->n_jobs < set->n; r->n_jobs++) {
        struct api_deploy_request *job = &r->jobs[r->n_jobs];
        *job = set->v[r->n_jobs].request;
        job->description = thrift_clone(&api_job_configuration_desc, job->description, &client.arena);
        job->message = (struct str){ 0 };
        job->follows_update = false;
        THRIFT_SET(job, even_if_blocked, client.even_if_blocked);
    }
}

static enum status read_jobs(struct job_set *set)
{
    enum status st = job_set_read(o.file, &o.key, o.message, set);
    if (st) return st;
    for (uint32_t i = 0; i < set->n && o.take_routes; i++) THRIFT_SET(&set->v[i].request, take_routes, true);
    for (uint32_t i = 0; i < set->n && o.start_empty; i++) THRIFT_SET(&set->v[i].request, start_empty, true);
    if (set->release)
        complete_release(set);
    else if (o.prune || o.adopt)
        return fail(STATUS_USAGE, "--prune and --adopt need a whole file with \"application\".");
    else if (o.force)
        return fail(STATUS_USAGE,
                    "--force needs a whole file with \"application\". For one job, use 'aurora job restart'.");

    file_set_digest(set);
    if (!o.key.cluster && !set->release) file_track_jobs(o.file, set);
    return compare_sizes(set);
}

/* ---- plan ---- */

static const char *capacity_text(const struct api_placement_plan *place)
{
    const char *needed = plural((uint64_t)place->needed, "instance");
    if (!place->has_placeable_with_secrets) return textf("capacity for %d of %s", place->placeable, needed);
    return textf("capacity for %d of %s, but none can start without its secrets", place->placeable_with_secrets,
                 needed);
}

static void print_amount(const char *label, const struct api_resource_aggregate *amount)
{
    struct api_resource sum = resources_sum(amount);
    printf("%s: %g CPU, %s RAM, %s disk\n", label, sum.num_cpus, size_text(sum.ram_mb), size_text(sum.disk_mb));
}

static void print_urls(const struct str *urls, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) printf("Address: %s\n", one_line(urls[i]));
}

static void print_placement(const struct api_plan_job_result *p)
{
    const struct api_placement_plan *place = p->placement;
    if (!place || !place->needed) return;

    /* With update.surge the scheduler counts only the added and the extra instances. */
    bool omits_updated = p->extra && place->needed != p->added + p->updated;
    printf("Placement: %s.%s\n", capacity_text(place),
           omits_updated ? " That is in addition to those that run now." : "");
    for (uint32_t i = 0; i < place->n_obstacles; i++)
        printf("  %s (%s)\n", one_line(place->obstacles[i].reason),
               plural((uint64_t)place->obstacles[i].agents, "agent"));
}

static void print_plan(const struct set_job *j)
{
    const struct api_plan_job_result *p = j->plan;
    if (!p->has_action) {
        printf("%s is not valid.\n", j->key.text);
        return;
    }
    if (p->action == API_DEPLOY_ACTION_NONE && p->in_place && j->request.stays_at_zero)
        printf("Would change %s, which stays at 0 instances.\n", j->key.text);
    else if (p->action == API_DEPLOY_ACTION_NONE && p->in_place)
        printf("Would change the update settings of %s.\n", j->key.text);
    else if (p->action == API_DEPLOY_ACTION_NONE)
        printf("No changes to %s.\n", j->key.text);
    else if (p->action == API_DEPLOY_ACTION_SCHEDULE)
        printf("Would schedule %s.\n", j->key.text);
    else
        printf("Would %s %s. Instances: %d added, %d updated, %d removed, %d unchanged.\n",
               p->action == API_DEPLOY_ACTION_CREATE ? "create" : "update", j->key.text, p->added, p->updated,
               p->removed, p->unchanged);
    if (p->in_place) printf("The change applies in place: it makes a version, and restarts nothing.\n");

    for (uint32_t i = 0; i < p->n_diffs; i++) {
        const struct api_job_diff *diff = &p->diffs[i];
        for (uint32_t k = 0; p->n_diffs > 1 && k < diff->n_instances; k++)
            printf("%s%d-%d%s", k ? ", " : "Instances ", diff->instances[k].first, diff->instances[k].last,
                   k + 1 == diff->n_instances ? ":\n" : "");
        print_field_changes(diff->fields, diff->n_fields);
    }

    plan_print_steps(j->harms);
    print_urls(p->urls, p->n_urls);
    print_placement(p);
    if (p->extra)
        printf("Surge: %s would start first.%s%s%s\n", plural((uint64_t)p->extra, "extra instance"),
               p->extras_obstacle.p ? " " : "", p->extras_obstacle.p ? one_line(p->extras_obstacle) : "",
               p->extras_obstacle.p ? " The update would wait, and stop no instance." : "");

    if (!p->quota) {
        printf("Quota: the job needs none.\n");
        return;
    }
    print_amount("Quota", p->quota->quota);
    print_amount("  used now", p->quota->before);
    print_amount("  used afterwards", p->quota->after);
}

static enum status print_plans_as_json(const struct job_set *set)
{
    if (set->n == 1) return print_json(&api_plan_job_result_desc, set->v->plan);

    struct buf out = { 0 };
    buf_addc(&out, '[');
    for (uint32_t i = 0; i < set->n; i++) add_json_field(&out, NULL, &api_plan_job_result_desc, set->v[i].plan);
    buf_addc(&out, ']');
    return print_buf(&out);
}

static void print_plans(const struct job_set *set)
{
    if (client.json) print_plans_as_json(set);
    for (uint32_t i = 0; i < set->n && !client.json; i++) {
        if (i) printf("\n");
        print_plan(&set->v[i]);
    }
    (void)fflush(stdout);
}

/* `has_changes` is that of the whole set. */
static enum status status_of_plans(const struct job_set *set, bool has_changes)
{
    for (const struct set_job *j = set->v; j < set->v + set->n; j++) {
        const struct api_placement_plan *place = j->plan->placement;
        if (place && place->placeable < place->needed) return STATUS_FAILED;
        has_changes |= j->plan->action != API_DEPLOY_ACTION_NONE;
    }
    return has_changes ? STATUS_DIFFERS : STATUS_OK;
}

static void print_release_plan(const struct job_set *set, const struct api_release_result *planned)
{
    const struct api_release *r = planned->release;
    const char *name = job_key_text(r->application, &client.arena).p;
    if (planned->origin == API_RELEASE_ORIGIN_UNCHANGED) {
        printf("No changes to release %d of %s. No batch job would run.\n", r->number, name);
        return;
    }

    printf("Would %s release %d of %s.%s%s\n", planned->origin == API_RELEASE_ORIGIN_NEW ? "make" : "follow", r->number,
           name, r->waiting_for.n ? " " : "", one_line(r->waiting_for));
    for (uint32_t i = 0; i < r->n_jobs; i++) {
        const struct api_release_job *j = &r->jobs[i];
        printf("\n");
        if (i >= set->n) {
            printf("Would stop %s, after all else has succeeded.\n", job_text(set->v->key.cluster, j->key));
        } else if (j->action == API_RELEASE_ACTION_RUN) {
            printf("Would run %s.\n", set->v[i].key.text);
            print_field_changes(j->changes, j->n_changes);
            print_placement(set->v[i].plan);
        } else {
            print_plan(&set->v[i]);
        }
    }
}

/* The plans of the jobs give the details. Only planRelease decides, since a release waits for a job that is busy. */
static enum status plan_release(const struct job_set *set)
{
    const struct api_release_result *planned;
    struct api_plan_release_args args = { set->release };
    rpc_skip_warnings();
    enum status st = release_call(set->v->cluster, API_METHOD_PLAN_RELEASE, &args, RPC_REPEAT, &planned);
    if (!st && client.json) print_json(&api_release_result_desc, planned);
    if (!st && !client.json) print_release_plan(set, planned);
    (void)fflush(stdout);
    rpc_print_held_warnings();
    if (st || !o.exit_code || planned->origin == API_RELEASE_ORIGIN_UNCHANGED) return st;
    return status_of_plans(set, true);
}

static enum status plan(void)
{
    struct job_set set;
    enum status st = read_jobs(&set);
    if (st) return st;

    /* Above the plans, the warnings would scroll away. */
    rpc_hold_warnings();
    st = job_set_plan(&set, true);
    if (!st && set.release) return plan_release(&set);
    if (!st) print_plans(&set);
    rpc_print_held_warnings();
    if (st) return st;

    for (uint32_t i = 0; i < set.n; i++)
        for (struct str rest = set.v[i].warnings; rest.n;) warn("%s", one_line(str_cut(&rest, '\n')));
    st = job_set_report_rejections(&set);
    return st || !o.exit_code ? st : status_of_plans(&set, false);
}

const struct verb job_plan = {
    .name = "plan",
    .summary = "Show the diff, placement and quota of a job file",
    .description = "Nothing changes. The exit status is 10 if the scheduler would reject a job. If the file has "
                   "several jobs, each plan assumes that the earlier jobs have been deployed.",
    .options = plan_verb_options,
    .run = plan,
};

/* ---- consent ---- */

/* Only such a job can have a harm (core/deploy/harms.h), so no other waits for a plan or is bound to one. */
static bool may_have_harm(const struct set_job *j)
{
    const struct api_job_configuration *job = j->request.description;
    return job->instance_count > 1 && task_data_mb(job->task_config) && task_has_routes(job->task_config);
}

/* Asks about all jobs before the first is deployed. They must have their plans. */
static enum status obtain_consent_for_jobs(const struct job_set *set)
{
    for (struct set_job *j = set->v; j < set->v + set->n; j++) {
        if (!may_have_harm(j) || !j->harms || j->plan->rejection.p) continue;
        enum status st = consent_obtain(j->harms, API_METHOD_APPLY_JOB, "No job was deployed.");
        if (st) return st;
        j->consent = j->harms->consent;
    }
    return STATUS_OK;
}

/* A release without a harm is not bound to its plan, which changes whenever another release begins or ends. */
static enum status obtain_consent_for_release(const struct job_set *set)
{
    bool has_harm = false;
    for (const struct set_job *j = set->v; j < set->v + set->n; j++) has_harm |= j->harms && j->harms->n_steps;
    if (!has_harm) return STATUS_OK;

    struct api_response *r;
    struct api_plan_release_args args = { set->release };
    enum status st = rpc_ask(set->v->cluster, API_METHOD_PLAN_RELEASE, &args, RPC_REPEAT, &client.arena, &r);

    /* A request that only finds its own release has no plan. */
    if (st || !r->plan) return st;
    return consent_obtain(r->plan, API_METHOD_START_RELEASE, "No job was deployed.");
}

/* ---- run ---- */

static enum status deploy(struct set_job *j, struct deployed_job *ret)
{
    struct api_response *r;
    struct api_apply_job_args args = { &j->request };
    if (client.even_if_blocked) THRIFT_SET(&j->request, even_if_blocked, true);
    rpc_bind_to_plan(API_METHOD_APPLY_JOB, j->consent);

    /* The job may have been scaled while those before it were deployed. */
    enum status st = o.keep_instances ? keep_size(j) : STATUS_OK;
    if (!st) st = rpc_ask(j->cluster, API_METHOD_APPLY_JOB, &args, RPC_ONCE, &client.arena, &r);
    if (st) return st;

    /* Without a change to follow, a remark of the scheduler may be all that has happened. */
    const struct api_apply_job_result *applied = r->result->apply_job_result;
    if (applied && applied->action == API_DEPLOY_ACTION_NONE) rpc_say_messages(r);

    struct str deadline = metadata_value(j->request.metadata, j->request.n_metadata, STR(OPTION_PROGRESS_DEADLINE));
    ret->rollout =
        (struct rollout){ .cluster = j->cluster,
                          .key = &j->key,
                          .applied = applied,
                          .stops_job = j->request.stays_at_zero && applied && applied->action == API_DEPLOY_ACTION_NONE,
                          .deadline_ms = option_positive(deadline),
                          .result = &ret->result };
    st = rollout_follow(&ret->rollout);
    if (!st && applied && !client.json) print_urls(applied->urls, applied->n_urls);
    return st;
}

static enum status deploy_alone(struct job_set *set)
{
    if (may_have_harm(set->v)) {
        enum status st = job_set_plan(set, !client.detaches);
        if (!st) st = obtain_consent_for_jobs(set);
        if (st) return st;
        rpc_skip_warnings(); /* applyJob would repeat them */
    }

    struct deployed_job deployed = { 0 };
    enum status st = deploy(set->v, &deployed);
    if (!st) st = last_look(&deployed, 1, true);
    if (deployed.result.json.len) print_buf(&deployed.result.json);
    return st;
}

/* What has become of one of several jobs, in the order of the summary. */
enum fate { DEPLOYED, SUBMITTED, AWAITING_PROMOTION, REJECTED, FAILED, UNKNOWN, NOT_DEPLOYED };

static enum fate fate_of(enum status st, const struct rollout_result *result)
{
    if (st == STATUS_REFUSED) return REJECTED;
    if (st == STATUS_FAILED) return FAILED;
    if (st) return UNKNOWN;
    if (result->awaits_promotion) return AWAITING_PROMOTION;
    return client.detaches ? SUBMITTED : DEPLOYED;
}

static void print_summary(const struct job_set *set, const enum fate *fates, enum status st)
{
    static const char *const labels[] = { "Deployed", "Submitted",       "Awaiting promotion", "Rejected",
                                          "Failed",   "Outcome unknown", "Not deployed" };
    struct buf summary = { 0 }, keys = { 0 };
    for (enum fate fate = DEPLOYED; fate <= NOT_DEPLOYED; fate++) {
        for (uint32_t i = 0; i < set->n; i++)
            if (fates[i] == fate) buf_addf(&keys, "%s%s", keys.len ? ", " : "", set->v[i].key.text);
        if (keys.len) buf_addf(&summary, "%s%s: %s.", summary.len ? "\n" : "", labels[fate], buf_cstr(&keys));
        buf_release(&keys);
    }

    if (st || client.json)
        say("%s", buf_cstr(&summary));
    else
        print_buf(&summary);
    buf_release(&summary);
}

static void add_outcome(struct buf *json, const struct set_job *j, enum fate fate, const struct buf *of_rollout)
{
    json_add_separator(json);
    buf_add(json, of_rollout->data, of_rollout->len);
    if (of_rollout->len) return;

    const char *message = fate == REJECTED ? "Rejected." : "The outcome is unknown.";
    json_begin_object(json);
    json_add_string_field(json, "job", str_c(j->key.text));
    json_add_string_field(json, "message", str_c(fate == NOT_DEPLOYED ? "Not deployed." : message));
    json_add_raw_field(json, "action", "null");
    json_add_bool_field(json, "failed", fate != NOT_DEPLOYED);
    json_end_object(json);
}

/* A later job may depend on an earlier one, so none begins until those before it are complete. */
static enum status deploy_in_order(const struct job_set *set, struct buf *json)
{
    struct deployed_job *jobs = ARENA_ARRAY(&client.arena, struct deployed_job, set->n);
    enum fate *fates = ARENA_ARRAY(&client.arena, enum fate, set->n);
    enum status st = STATUS_OK;
    uint32_t n_complete = 0;
    for (; n_complete < set->n; n_complete++) {
        st = deploy(&set->v[n_complete], &jobs[n_complete]);
        fates[n_complete] = fate_of(st, &jobs[n_complete].result);
        if (st || fates[n_complete] == AWAITING_PROMOTION) break;
    }
    if (!st && n_complete + 1 < set->n) st = STATUS_FAILED;

    /* After any other error, the scheduler is unlikely to respond. */
    if (!st)
        st = last_look(jobs, n_complete, true);
    else if (st == STATUS_FAILED || st == STATUS_REFUSED)
        (void)last_look(jobs, n_complete, false);

    for (uint32_t i = 0; i < set->n; i++) {
        if (jobs[i].has_failed) fates[i] = FAILED;
        if (i > n_complete) fates[i] = NOT_DEPLOYED;
        if (client.json) add_outcome(json, &set->v[i], fates[i], &jobs[i].result.json);
        buf_release(&jobs[i].result.json);
    }
    print_summary(set, fates, st);
    return st;
}

/* As for a single job, this is no reason to reject it: capacity may appear, or be preempted. */
static void warn_of_shortages(const struct job_set *set)
{
    for (const struct set_job *j = set->v; j < set->v + set->n; j++) {
        const struct api_placement_plan *place = j->plan->placement;
        if (place && place->placeable < place->needed)
            warn("%s: there is %s%s%s", j->key.text, capacity_text(place), place->n_obstacles ? ". " : "",
                 place->n_obstacles ? one_line(place->obstacles[0].reason) : "");
    }
}

/* The call may be retried, because an equal request finds the release that it has made. A forced one has an id, so that
 * it does not find that of another pipeline. */
static enum status run_release(struct job_set *set)
{
    enum status st = job_set_plan(set, true);
    if (st) return st;
    warn_of_shortages(set);
    rpc_skip_warnings();

    const struct api_release_result *started;
    struct api_start_release_args args = { set->release };
    if (o.force) set->release->call_id = client_random_id();
    st = obtain_consent_for_release(set);
    if (!st) st = release_call(set->v->cluster, API_METHOD_START_RELEASE, &args, RPC_REPEAT, &started);
    if (st == STATUS_REFUSED) return fail(st, "No job was deployed.");
    return st ? st : release_follow(set->v->cluster, started, GOAL_SUCCESS);
}

static enum status run(void)
{
    struct job_set set;
    enum status st = read_jobs(&set);
    if (st) return st;
    if (set.release) return run_release(&set);
    if (set.n == 1) return deploy_alone(&set);

    st = job_set_plan(&set, !client.detaches);
    if (!st) st = job_set_report_rejections(&set);
    if (st) return fail(st, "No job was deployed.");
    warn_of_shortages(&set);
    rollout_warn_of_lost_order(set.n);
    st = obtain_consent_for_jobs(&set);
    if (st) return st;

    struct buf json = { 0 };
    buf_addc(&json, '[');
    st = deploy_in_order(&set, &json);
    buf_addc(&json, ']');
    if (client.json) print_buf(&json);
    buf_release(&json);
    return st;
}

const struct verb job_run = {
    .name = "run",
    .summary = "Create, update or schedule a job, and wait for the result",
    .description = "Waits until a service is available, its canaries are running, or a batch job has completed. If the "
                   "job or its update fails, prints the reason and the tail of the output, and exits with status 4. "
                   "Several jobs are all checked first, and then deployed in the order of the file, up to the first "
                   "that fails or awaits promotion. At the end, all services are checked again. If the same update is "
                   "already under way, it is followed. A file with \"application\" becomes one release, which the "
                   "scheduler executes, and rolls back as a whole.",
    .options = run_options,
    .run = run,
};
