/* applyJob, and the decision that it shares with planJob. */
#include "core/cron/cron.h"
#include "core/cron/schedule.h"
#include "core/deploy/deploy.h"
#include "core/deploy/deployment.h"
#include "core/deploy/harms.h"
#include "core/replace/surge.h"
#include "core/jobs/checks.h"
#include "core/jobs/commands.h"
#include "core/jobs/image_volumes.h"
#include "core/jobs/kept_paths.h"
#include "core/jobs/per_agent_jobs.h"
#include "core/jobs/surge_preview.h"
#include "core/jobspec/jobspec.h"
#include "core/launch/names.h"
#include "core/placement/queue/secrets.h"
#include "core/record/instances.h"
#include "core/record/record.h"
#include "core/sched/group_support.h"
#include "core/sched/read.h"
#include "core/store/job_names.h"
#include "core/tasks/kills.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/update/in_place.h"
#include "core/update/request.h"
#include "core/update/update.h"

#include <assert.h>

static bool stays_at_zero(const struct deployment *d, struct command *c)
{
    if (!d->request->stays_at_zero || !d->job->task_config->is_service || d->config->is_per_agent) return false;
    return !d->job->cron_schedule.p && record_is_at_zero(record_load(c->s, d->job->key, c->a));
}

static enum api_deploy_action choose_action(struct deployment *d, struct command *c)
{
    if (d->stays_at_zero) return API_DEPLOY_ACTION_NONE;

    const struct api_job_configuration *template = store_cron_job(c->s->store, d->job->key);
    if (d->job->cron_schedule.p)
        return template && jobspec_job_equivalent(template, d->job) ? API_DEPLOY_ACTION_NONE
                                                                    : API_DEPLOY_ACTION_SCHEDULE;

    /* A new job gets all its instances, whatever the scope of its updates. */
    bool is_new = !job_exists(c->s, d->job->key);
    if (is_new) d->update.api->settings->n_update_only_these_instances = 0;
    update_request_compare(&d->update, c->s, c->a);
    if (is_new) return API_DEPLOY_ACTION_CREATE;

    struct diff *diff = &d->update.diff;
    if (template || diff->changed.n || diff->removed.n) return API_DEPLOY_ACTION_UPDATE;
    if (d->config->is_per_agent)
        return per_agent_has_release(c->s, d->config->api) ? API_DEPLOY_ACTION_NONE : API_DEPLOY_ACTION_UPDATE;

    /* The completed instances of a batch job are not missing. */
    if (!d->job->task_config->is_service && diff->unchanged.n &&
        record_load(c->s, d->job->key, c->a)->instances == d->job->instance_count)
        diff->added = diff->replacements = (struct ranges){ 0 };
    return diff->added.n ? API_DEPLOY_ACTION_UPDATE : API_DEPLOY_ACTION_NONE;
}

static void find_staying(struct deployment *d, struct arena *a)
{
    struct task_list same = d->update.diff.unchanged, changed = d->update.diff.changed;
    d->staying = same;
    d->is_in_place = d->config->api->is_service && diff_is_in_place(&d->update.diff, d->config, a);
    if (!d->is_in_place) return;

    d->staying.v = arena_extend(a, same.v, same.n * sizeof(void *), (same.n + changed.n) * sizeof(void *));
    for (uint32_t i = 0; i < changed.n; i++) d->staying.v[d->staying.n++] = changed.v[i];
    tasks_sort_by_instance(d->staying);
}

/* The config of the job's schedule, or else of an instance. NULL if it has neither. */
static const struct api_task_config *present_config(struct command *c, const struct api_job_key *key)
{
    if (!key || !job_key_valid(key)) return NULL;
    const struct api_job_configuration *template = store_cron_job(c->s->store, key);
    if (template) return template->task_config;

    struct task_list tasks = job_instance_tasks(c->s, key);
    return tasks.n ? tasks.v[0]->config->api : NULL;
}

/* Two kinds of job have two stored forms (jobspec.h). A file means the extended one, which runs with the default
 * flags. The other remains for a job that has it, so that nothing restarts, and for a group that cannot run more. */
static void choose_stored_form(struct command *c, struct api_task_config *task)
{
    struct api_task_config extended = *task;
    jobspec_extend_bare_docker(&extended, c->a);
    jobspec_extend_image_check(&extended, c->a);
    if (extended.executor_config == task->executor_config) return;

    const struct launch_plan *plain = launch_plan_make(task, c->a);
    const struct api_task_config *present = present_config(c, task->job);
    const struct launch_plan *now = present ? launch_plan_make(present, c->a) : NULL;
    bool has_plain_form = now && now->kind == plain->kind && now->check_is_root == plain->check_is_root;
    if (plain->kind == LAUNCH_IMAGE && !plain->check_is_root) {
        if (has_plain_form)
            command_warn(c,
                         STR("the job keeps its launch, in which the health check cannot send the host of \"routes\"; "
                             "if it must, set \"health.headers\""));
        else
            *task = extended;
        return;
    }

    bool is_admitted = plain->check_is_root ? c->s->config.allow_root_jobs : !c->s->config.require_docker_use_executor;
    if (is_admitted && (has_plain_form || sched_group_is_mixed(c->s))) return;
    *task = extended;
}

static const struct api_deploy_request *in_stored_form(struct command *c, const struct api_deploy_request *sent)
{
    if (!sent || !sent->description || !sent->description->task_config) return sent;
    struct api_deploy_request *request = ARENA_COPY(c->a, sent);
    request->description = ARENA_COPY(c->a, sent->description);
    struct api_task_config *task = ARENA_COPY(c->a, sent->description->task_config);
    request->description->task_config = task;

    choose_stored_form(c, task);
    docker_owner_choose(c, task);
    return request;
}

/* A new version has only the options of its own file. */
static void warn_of_lost_surge(const struct deployment *d, struct command *c)
{
    const struct job *j = store_job(c->s->store, d->job->key);
    int32_t surge = j ? surge_given_to_job(c->s, j) : 0;
    if (deployment_surge(d).is_default) return;
    if (!surge || metadata_value(d->request->metadata, d->request->n_metadata, STR(OPTION_SURGE)).p) return;
    WARN(c,
         "the job has update.surge %d, but this file has none, so instances stop before their "
         "replacements start; add \"update\": {\"surge\": %d} to keep it",
         surge, surge);
}

/* Completes "the running tasks get it, but ...": core/tasks/kills.h. NULL if they get it in any case. */
static const char *limit_of_raised_stop(const struct launch_plan *running, struct arena *a)
{
    const char *of_agent = NULL, *of_shell = NULL;
    if (running->kind == LAUNCH_HOST || running->kind == LAUNCH_IMAGE)
        of_agent = "only on agents with --http_command_executor";
    if (running->kind == LAUNCH_DOCKER) of_agent = "possibly not with a Mesos before 1.11";

    /* The launch script has the old time built in. */
    if (launch_command(running)->command.p && running->processes[0].place != SHELL_IS_PROCESS_1)
        of_shell = "not for processes that outlive the command's shell";

    if (of_agent && of_shell) return arena_textf(a, "%s, and %s", of_agent, of_shell);
    return of_agent ? of_agent : of_shell;
}

static void warn_of_raised_stop(const struct deployment *d, struct command *c)
{
    const struct diff *diff = &d->update.diff;
    int64_t new_ms = kill_stop_ms(config_plan(d->config));
    struct config_groups groups = config_groups(diff->changed.n ? diff->changed : diff->removed, c->a);
    for (uint32_t i = 0; i < groups.n && i < LIMIT_PLAN_DIFFS; i++) {
        int64_t old_ms = kill_stop_ms(config_plan(groups.first[i]->config));
        if (old_ms < 0 || old_ms >= new_ms) continue;

        const char *limit = limit_of_raised_stop(config_plan(groups.first[i]->config), c->a);
        if (!diff->replacements.n) limit = "not in an update that only removes instances";
        if (!limit) continue;
        WARN(c, "\"stop\" rises from %g s to %g s; the running tasks get the longer time too, but %s",
             (double)old_ms / 1000, (double)new_ms / 1000, limit);
    }
}

static const char *fate_of_name(bool other_is_owner, bool job_is_owner)
{
    if (other_is_owner) return "which keeps it";
    if (job_is_owner) return "so it takes the name over";
    return "so the name will not resolve while both run";
}

/* The owner of a name is the job that is spelled like it, or else the only active one: admin/api/dns/zone.h. */
static void warn_of_namesake(const struct deployment *d, struct command *c)
{
    enum { MAX_LOOKS = 16 };
    struct str key = job_key_text(d->job->key, c->a), name = job_key_folded(d->job->key, c->a);
    const struct job *other = store_job_named(c->s->store, name);
    for (int looks = 0; other && looks < MAX_LOOKS; other = store_next_namesake(other), looks++) {
        bool is_owner = str_eq(other->text, name);
        if (str_eq(other->text, key) || (!is_owner && other->n_tasks == other->n_terminal)) continue;
        const char *result = fate_of_name(is_owner, str_eq(key, name));
        WARN(c, "the job has the same DNS name as %.*s, %s", STR_ARG(other->text), result);
        return;
    }
}

static void warn_of_names(const struct deployment *d, struct command *c)
{
    struct str warning =
        launch_names_warning(config_plan(d->config), d->job->instance_count, c->s->config.dns_domain, c->a);
    if (warning.p) command_warn(c, warning);
    warn_of_namesake(d, c);
}

static enum route_claim claim_of_routes(const struct deployment *d)
{
    if (d->request->take_routes) return ROUTES_TAKE;
    if (d->update.terms.kept_version || d->update.terms.reverts_to) return ROUTES_RESUME;
    return ROUTES_ASK;
}

static struct deployed_job as_deployed(const struct deployment *d)
{
    return (struct deployed_job){ .task = d->job->task_config,
                                  .claim = claim_of_routes(d),
                                  .update_request = d->update.api };
}

static bool source_ok(struct command *c, const struct api_job_source *source)
{
    if (!source) return true;
    if (source->file.n > LIMIT_SOURCE_NAME_BYTES || source->n_jobs > LIMIT_SOURCE_JOBS)
        return REJECT(c, "source may have a name of %d bytes and %d jobs (got %u and %u).", LIMIT_SOURCE_NAME_BYTES,
                      LIMIT_SOURCE_JOBS, source->file.n, source->n_jobs);
    for (uint32_t i = 0; i < source->n_jobs; i++)
        if (!job_key_valid(&source->jobs[i])) return REJECT(c, "source.jobs[%u] is not a job key.", i);
    return true;
}

/* Aurora's message has only the pattern. */
static void explain_environment(struct command *c, const struct api_job_key *key)
{
    const struct sched_config *config = &c->s->config;
    if (key && job_key_valid(key) && !config->environment_ok(key->environment, config->environment_arg))
        command_note(c, "The scheduler's flag -allowed_job_environments can allow other environments.");
}

/* What an update to the job would be, without its config. */
static struct update_request describe_update(struct command *c, const struct deployment *d, struct change_terms terms)
{
    const struct api_deploy_request *request = d->request;
    terms.message = request->message;
    terms.source = request->source;
    terms.file_digest = request->file_digest;
    terms.settings = request->settings;
    terms.metadata = request->metadata;
    terms.n_metadata = request->n_metadata;

    struct api_job_update_request api = { .settings = request->settings, .n_metadata = request->n_metadata };
    THRIFT_SET(&api, instance_count, d->job->instance_count);
    THRIFT_SET(&api, metadata, request->metadata);
    if (!api.settings) api.settings = jobspec_default_settings(c->a);

    struct update_request r = { .api = command_normal(c, &api_job_update_request_desc, &api), .terms = terms };
    r.api->task_config = d->job->task_config;
    r.when_blocked = request->even_if_blocked ? API_WHEN_BLOCKED_PROCEED : API_WHEN_BLOCKED_WAIT;
    update_backfill_strategy(r.api->settings, c->a);
    return r;
}

static enum path_terms path_terms_of(const struct deployment *d)
{
    /* An unchanged job may have the later paths that a revert has left it. */
    bool is_unchanged = d->action == API_DEPLOY_ACTION_NONE && !d->request->start_empty;
    if (d->update.terms.kept_version || d->update.terms.reverts_to || is_unchanged) return PATHS_REVERT;
    return d->request->start_empty ? PATHS_START_EMPTY : PATHS_NEW_CONFIG;
}

bool deployment_init(struct deployment *d, struct command *c, const struct api_deploy_request *request,
                     struct change_terms terms)
{
    request = in_stored_form(c, request);
    *d = (struct deployment){ .request = request };
    if (!request || !request->description) return REJECT(c, "The request has no job file.");
    if (!source_ok(c, request->source)) return false;
    d->job = job_accept(c, request->description, "");
    if (!d->job) explain_environment(c, request->description->key);
    if (!d->job || !command_ready(c) || !job_size_ok(c, d->job->instance_count)) return false;
    if (d->job->cron_schedule.n) d->job->cron_schedule = schedule_portable(d->job->cron_schedule, c->a);

    deployment_mark(c, d->job->task_config, &terms);
    d->update = describe_update(c, d, terms);
    const struct api_job_update_request *api = d->update.api;
    if (!update_scope_ok(c, api->task_config, api->settings) || !per_agent_mode_ok(c, api->task_config)) return false;
    if (!surge_request_ok(c, api->task_config, api->metadata, api->n_metadata)) return false;
    if (!features_admit_deployment(c, DEPLOY_CHECK_UPDATE, as_deployed(d))) return false;

    d->config = config_accept(c, d->job->task_config);
    if (!d->config) return false;
    d->update.config = config_ref(d->config);
    d->stays_at_zero = stays_at_zero(d, c);
    d->action = choose_action(d, c);
    if (request->follows_update) d->under_way = deployment_find_own_update(d, c);
    if (d->under_way) {
        d->action = API_DEPLOY_ACTION_UPDATE;
        command_warn(c, STR("the same update is already under way, so no other is started"));
    }

    find_staying(d, c->a);
    int32_t end = terms.kept ? instance_set_end(terms.kept) : d->job->instance_count;
    d->pinned = stranded_check(c, d->config, end, d->staying);
    if (!d->update.diff.removed.n && update_leaves_no_agent(c->s, d->config, &d->update.diff))
        command_warn(c, STR("no agent in service satisfies \"where\", so the job has no instance until one does"));
    if (c->s->config.dns_domain.n) warn_of_names(d, c);
    if (path_terms_of(d) == PATHS_START_EMPTY) (void)kept_paths_admit(c, d->job->task_config, PATHS_START_EMPTY);
    features_note_deployment(c, DEPLOY_WARN, as_deployed(d));
    if (d->action == API_DEPLOY_ACTION_UPDATE && !d->under_way) warn_of_raised_stop(d, c);
    if (d->action == API_DEPLOY_ACTION_NONE)
        update_settings_compare(d, c);
    else if (surge_applies(d->job->task_config))
        warn_of_lost_surge(d, c);
    return true;
}

void deployment_release(struct deployment *d)
{
    config_unref(d->config);
    update_request_release(&d->update);
}

/* A release, whose commands have no method, checks and begins the passwords of all its jobs together. */
static bool is_file_of_one_job(const struct deployment *d, const struct command *c)
{
    return c->method && !d->update.terms.is_without_file;
}

static bool features_admit_file(const struct deployment *d, struct command *c)
{
    if (!features_admit_deployment(c, DEPLOY_ADMIT_FILE, as_deployed(d))) return false;

    /* As in a release, a secret that an unchanged job has lost is a problem of its own. */
    if (d->request->even_if_blocked || d->action == API_DEPLOY_ACTION_NONE) return true;
    return features_admit_deployment(c, DEPLOY_ADMIT_SECRETS, as_deployed(d));
}

/* Says what to do in the cases for which the operations have only Aurora's messages. */
static bool deployment_is_possible(const struct deployment *d, struct command *c)
{
    bool updates = d->action == API_DEPLOY_ACTION_UPDATE, was_cron = store_cron_job(c->s->store, d->job->key);
    const char *obstacle = NULL;
    if (d->action == API_DEPLOY_ACTION_CREATE && c->s->config.creation_disabled)
        obstacle = "cannot be created: this scheduler has -enable_job_creation=false";
    else if (updates && c->s->config.updates_disabled)
        obstacle = "cannot be updated: this scheduler has -enable_job_updates=false";
    else if (updates && was_cron)
        obstacle = "is a cron job, but the file has no schedule. Deschedule the job first";
    else if (updates && !d->job->task_config->is_service)
        obstacle = "has active tasks, and only services can be updated. Wait for the tasks, or kill them";
    else if (d->action == API_DEPLOY_ACTION_SCHEDULE && !was_cron && job_exists(c->s, d->job->key))
        obstacle = "has active tasks and is not a cron job. Kill them before you schedule it";

    if (obstacle) return REJECT(c, "Job %s %s.", job_key_text(d->job->key, c->a).p, obstacle);

    /* A rollback must not fail here. The commands for reverts make the check themselves. */
    bool is_known_version = d->update.terms.kept_version || d->update.terms.reverts_to;
    if (path_terms_of(d) == PATHS_NEW_CONFIG && !kept_paths_admit(c, d->job->task_config, PATHS_NEW_CONFIG))
        return false;
    if (!is_known_version && !job_can_be_placed(c, d->job)) return false;

    if (!features_admit_deployment(c, DEPLOY_ADMIT, as_deployed(d))) return false;
    if (!audit_message_ok(c, d->request->message) || !deployment_may_begin(c, d->job->key)) return false;
    if (is_file_of_one_job(d, c) && !features_admit_file(d, c)) return false;

    /* This comes last, since it waits for a pull. */
    return is_known_version || image_volumes_admit(c, d->job->task_config);
}

/* During an update or a kill, instances that match the file now may be replaced in a moment. */
bool deployment_may_begin(struct command *c, const struct api_job_key *key)
{
    return job_not_updating(c, key) && (store_cron_job(c->s->store, key) || job_is_settled(c, key));
}

static struct surge_change surge_change_of(const struct deployment *d)
{
    return (struct surge_change){ .config = d->update.config,
                                  .replaced = d->update.diff.changed,
                                  .extras = deployment_count_extras(d),
                                  .is_default = deployment_surge(d).is_default,
                                  .added = (int32_t)ranges_count(&d->update.diff.added),
                                  .size =
                                      d->update.diff.removed.n ? d->update.diff.removed.v[0]->instance_id : INT32_MAX };
}

/* The update must keep what its plan has promised: core/replace/surge.h. */
static void note_promised_size(struct sched *s, const struct deployment *d)
{
    struct surge_change change = surge_change_of(d);
    if (change.extras && !change.is_default && surge_keeps_size(s, change)) record_update_keeps_size(s, d->job->key);
}

struct api_job_update_key *deployment_execute(const struct deployment *d, struct command *c)
{
    if (d->under_way && d->request->even_if_blocked) update_unblock(c, d->under_way);
    if (d->under_way || !deployment_is_possible(d, c)) return d->under_way;

    const struct change_terms *terms = &d->update.terms;
    const struct api_job_update_summary *started = NULL;
    switch (d->action) {
    case API_DEPLOY_ACTION_CREATE:
        job_create(c, d->job, terms);
        break;
    case API_DEPLOY_ACTION_SCHEDULE:
        cron_schedule(c, d->job, terms);
        break;
    case API_DEPLOY_ACTION_UPDATE:
        if (update_settings_ok(c, &d->update)) started = update_start(c, d->update, terms->message);
        if (started && !c->is_dry) note_promised_size(c->s, d);
        break;
    case API_DEPLOY_ACTION_NONE:
        if (d->settings_version && !command_is_dry(c, "change the update settings."))
            record_settings_changed(c->s, d->job->key, version_begin(c->s, d->settings_version, terms));
        break;
    }
    if (!c->is_dry && !terms->kept_version && c->response->response_code == API_RESPONSE_CODE_OK)
        kept_paths_commit(c->s, d->job->task_config, path_terms_of(d));

    struct deployed_job deployed = as_deployed(d);
    deployed.update = started ? started->key : NULL;
    if (is_file_of_one_job(d, c)) features_note_deployment(c, DEPLOY_BEGIN_FILE, deployed);
    if (c->method && terms->reverts_to) features_note_deployment(c, DEPLOY_BEGIN_REVERT, deployed);
    features_note_deployment(c, DEPLOY_BEGIN, deployed);
    return started ? started->key : NULL;
}

struct surge_option deployment_surge(const struct deployment *d)
{
    return surge_option(d->job->task_config, d->request->metadata, d->request->n_metadata);
}

int32_t deployment_count_extras(const struct deployment *d)
{
    int32_t surge = deployment_surge(d).n;
    if (d->action != API_DEPLOY_ACTION_UPDATE || d->is_in_place) return 0;
    return (uint32_t)surge < d->update.diff.changed.n ? surge : (int32_t)d->update.diff.changed.n;
}

static void preview_surge(const struct deployment *d, struct command *c)
{
    struct surge_change change = surge_change_of(d);
    if (change.extras && !d->under_way) surge_preview(c, change);
}

/* Executes it, and responds as applyJob does. */
static void apply(struct command *c, const struct deployment *d)
{
    assert(d->job);

    /* The result is set first, because a large creation responds in a later step. */
    struct api_apply_job_result *result = ARENA_NEW(c->a, struct api_apply_job_result);
    *result = (struct api_apply_job_result){ .key = d->job->key, .has_action = true, .action = d->action };
    if (d->is_in_place) THRIFT_SET(result, in_place, true);
    struct str_list urls = features_urls(c->s, d->job->task_config, c->a);
    if (urls.n) THRIFT_SET(result, urls, urls.v);
    result->n_urls = urls.n;
    command_result(c)->apply_job_result = result;
    result->update = deployment_execute(d, c);

    if (c->response->response_code != API_RESPONSE_CODE_OK) {
        c->response->result = NULL;
    } else {
        if (d->update.terms.reverts_to) command_note(c, d->request->message.p);
        if (c->is_dry)
            preview_surge(d, c);
        else if (d->action == API_DEPLOY_ACTION_NONE && d->request->source)
            version_set_source(c->s, d->job->key, d->request->source);
    }
}

void deployment_apply(struct command *c, const struct api_deploy_request *request, struct change_terms terms)
{
    struct deployment d;
    if (!deployment_init(&d, c, request, terms)) return;
    apply(c, &d);
    deployment_release(&d);
}

void cmd_apply_job(struct command *c)
{
    struct deployment d;
    const struct api_apply_job_args *args = c->args;
    if (!kept_paths_are_known(c, args->request)) return;
    if (!deployment_init(&d, c, args->request, (struct change_terms){ 0 })) return;

    struct call_plan plan = plan_begin(c, c->a);
    plan_harms_of_file(c, &plan, &d);
    if (plan_settle(c, &plan)) apply(c, &d);
    deployment_release(&d);
    if (c->response->response_code != API_RESPONSE_CODE_OK || c->deferred || c->is_dry) return;

    /* Other jobs show a missing secret as soon as their tasks wait for it. A cron job would only at its next run. */
    const struct api_job_configuration *cron = store_cron_job(c->s->store, c->response->result->apply_job_result->key);
    if (cron) secrets_warn_of_missing(c, cron->task_config);
}
