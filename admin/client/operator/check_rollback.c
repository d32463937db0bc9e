#include "admin/client/operator/check_rollback.h"

#include "admin/client/job/transfer_watch.h"
#include "admin/client/lib/keys.h"
#include "admin/client/lib/output.h"
#include "admin/client/update/updates.h"
#include "core/jobspec/jobspec.h"
#include "core/launch/plan.h"
#include "core/thrift/command_task.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/transfer/transfer.h"
#include "core/thrift/task_backup.h"
#include "core/thrift/task_data.h"
#include "core/thrift/task_routes.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>

/* Each lacks all that the next one lacks. */
enum target {
    TARGET_JAVA,
    TARGET_0_1,
    TARGET_0_2,
    TARGET_0_3,
    TARGET_0_4,
    TARGET_0_5,
    TARGET_0_6,
    TARGET_0_7,
    TARGET_0_8,
    TARGET_0_9,
    N_TARGETS
};
static const char *const target_names[N_TARGETS] = { "java",  "0.1.0", "0.2.0", "0.3.0", "0.4.0",
                                                     "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0" };

static const char *chosen;

const struct option rollback_options[] = {
    CHOICE("rollback-to", 0, "java,0.1.0,0.2.0,0.3.0,0.4.0,0.5.0,0.6.0,0.7.0,0.8.0,0.9.0", &chosen,
           "instead, show what would be lost or no longer start under that release, or under Java Aurora"),
    OPTIONS_END,
};

bool rollback_is_asked(void)
{
    return chosen != NULL;
}

/* The result is empty after a finding, and if the leader lacks the method. */
static struct api_result ask(struct check *c, enum api_method method, const void *args)
{
    struct api_response *r = NULL;
    if (check_level(c) >= LEVEL_UNKNOWN) return (struct api_result){ 0 };
    if (rpc_ask(c->cluster, method, args, RPC_IF_KNOWN, &client.arena, &r))
        check_add_finding(c, LEVEL_UNKNOWN, NULL, "The scheduler's state could not be read.");
    else if (r->result)
        return *r->result;
    return (struct api_result){ 0 };
}

/* ---- records ---- */

/* A login that may not list these things gets a note instead, so that the rest of the check still works. */
static bool may_list(struct check *c, enum api_method method, const char *things)
{
    const struct api_login *login = ask(c, API_METHOD_GET_LOGIN, &(struct api_get_login_args){ 0 }).login;
    if (!login) return false;
    for (uint32_t i = 0; i < login->n_methods; i++)
        if (str_eq(login->methods[i], str_c(api_methods[method].name))) return true;
    check_add_finding(c, LEVEL_NOTE, NULL, "%s would be lost, if there are any. You may not list them.", things);
    return false;
}

static bool has_destroy_grant(const struct api_token *t)
{
    for (uint32_t i = 0; i < t->n_grants; i++)
        if (t->grants[i].kind == API_GRANT_KIND_DESTROY) return true;
    return false;
}

/* Earlier releases do not tell for which agent a call is, so they deny a permission that names one. */
static bool is_bound_to_agent(const struct api_token *t)
{
    for (uint32_t i = 0; i < t->n_grants; i++)
        if (str_has_prefix(t->grants[i].value, "thrift.AuroraAdmin:getAddressState:")) return true;
    return false;
}

static void find_in_tokens(struct check *c, enum target target)
{
    const char *things = target == TARGET_0_8 ? "The tokens of agents" : "Grants of --destroy";
    if (!may_list(c, API_METHOD_LIST_TOKENS, target < TARGET_0_7 ? "Tokens" : things)) return;
    const struct api_tokens_result *all =
        ask(c, API_METHOD_LIST_TOKENS, &(struct api_list_tokens_args){ 0 }).tokens_result;
    for (uint32_t i = 0; all && i < all->n_tokens; i++) {
        const struct api_token *t = &all->tokens[i];
        if (t->state != API_TOKEN_STATE_VALID) continue;
        if (target < TARGET_0_7)
            check_add_finding(c, LEVEL_WARNING, NULL, "The token %s would stop working.", t->name.p);
        else if (target == TARGET_0_8 && is_bound_to_agent(t))
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "The token %s would stop working. After the rollback, revoke it, and run 'aurora-setup "
                              "init --mesos --job-addresses'.",
                              t->name.p);
        else if (target == TARGET_0_7 && has_destroy_grant(t))
            check_add_finding(c, LEVEL_WARNING, NULL, "The token %s would lose its grant --destroy.", t->name.p);
    }
}

static void find_in_applications(struct check *c, enum target target)
{
    const struct api_applications_result *all =
        ask(c, API_METHOD_LIST_APPLICATIONS, &(struct api_list_applications_args){ 0 }).applications_result;
    for (uint32_t i = 0; all && i < all->n_applications; i++) {
        const struct api_application *app = &all->applications[i];
        const char *name = job_text(c->cluster->name, app->key);
        if (app->destroying)
            check_add_finding(c, LEVEL_WARNING, NULL, "The destruction of %s would stop halfway. Let it end first.",
                              name);
        if (target >= TARGET_0_7) continue;

        if (app->active_release)
            check_add_finding(c, LEVEL_WARNING, NULL, "Release %d of %s would stop halfway. Let it end first.",
                              app->active_release, name);
        else
            check_add_finding(c, LEVEL_NOTE, NULL, "The releases of %s would be lost; its jobs stay.", name);
    }
}

/* 0 stands for the newest one. */
static const struct api_release *ask_release(struct check *c, struct api_job_key *application, int32_t number)
{
    struct api_get_release_args args = { .application = application };
    THRIFT_SET(&args, number, number);
    THRIFT_SET(&args, with_changes, true);
    const struct api_release_result *result = ask(c, API_METHOD_GET_RELEASE, &args).release_result;
    return result ? result->release : NULL;
}

/* Whether the job has another image than in the earlier release, under the same name. */
static bool tag_has_moved(const struct api_release_job *j, const struct api_release *earlier)
{
    for (uint32_t i = 0; i < j->n_changes; i++)
        if (str_eq(j->changes[i].field, STR("docker")) || str_eq(j->changes[i].field, STR("docker.image")))
            return false;

    for (const struct api_release_job *before = earlier->jobs; before < earlier->jobs + earlier->n_jobs; before++)
        if (job_key_eq(before->key, j->key))
            return before->image_id.p && j->image_id.p && !str_eq(before->image_id, j->image_id);
    return false;
}

static void find_in_newest_release(struct check *c, struct api_job_key *application)
{
    const struct api_release *r = ask_release(c, application, 0);
    if (!r || (!r->failure && !r->reverts_to)) return;

    if (r->failure && r->failure->is_deployed) {
        check_add_finding(c, LEVEL_WARNING, NULL,
                          "Release %d of %s would count as undone, although its jobs run. Repair %s, and run its file "
                          "again.",
                          r->number, job_text(c->cluster->name, application),
                          job_text(c->cluster->name, r->failure->job));
        return;
    }

    /* Earlier versions launch the tag. A failed release has moved that on, and a revert has not moved it back. */
    const struct api_release *earlier = r->replaces ? ask_release(c, application, r->replaces) : NULL;
    for (const struct api_release_job *j = r->jobs; earlier && j < r->jobs + r->n_jobs; j++)
        if (tag_has_moved(j, earlier))
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "%s could start with the image that its tag names, which it does not run since release "
                              "%d. Release it with a tag of its own first.",
                              job_text(c->cluster->name, j->key), r->number);
}

static void find_in_releases(struct check *c)
{
    const struct api_applications_result *all =
        ask(c, API_METHOD_LIST_APPLICATIONS, &(struct api_list_applications_args){ 0 }).applications_result;
    for (uint32_t i = 0; all && i < all->n_applications; i++) find_in_newest_release(c, all->applications[i].key);
    if (all && all->n_applications)
        check_add_finding(c, LEVEL_NOTE, NULL, "New tasks would run their tag, and not the image of their release.");
}

static void find_in_secrets(struct check *c, enum target target)
{
    if (target >= TARGET_0_4 && !may_list(c, API_METHOD_LIST_SECRETS, "Secrets of environments")) return;
    const struct api_secrets_result *all =
        ask(c, API_METHOD_LIST_SECRETS, &(struct api_list_secrets_args){ 0 }).secrets_result;
    for (uint32_t i = 0; all && i < all->n_secrets; i++) {
        const struct api_secret_summary *s = &all->secrets[i];
        if (s->environment.p)
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "The secret %s would be lost. Its jobs would get the role's secret, or no longer start.",
                              secret_path(s->role, s->environment, s->name, &client.arena));
        if (s->environment.p || target >= TARGET_0_4) continue;

        check_add_finding(c, LEVEL_WARNING, NULL, "The stored secret %s/%s would be lost. Keep a backup and its key.",
                          s->role.p, s->name.p);

        /* The others have no -secrets_dir either, which find_in_config() reports. */
        if (target < TARGET_0_2) continue;
        for (uint32_t k = 0; k < s->n_jobs; k++)
            check_add_finding(c, LEVEL_WARNING, NULL, "%s would no longer start, unless -secrets_dir has %s/%s.",
                              job_text(c->cluster->name, &s->jobs[k]), s->role.p, s->name.p);
        if (s->more_jobs) check_add_finding(c, LEVEL_WARNING, NULL, "Further jobs use %s/%s.", s->role.p, s->name.p);
    }
}

static void find_in_volumes(struct check *c, enum target target)
{
    const struct api_volumes_result *all =
        ask(c, API_METHOD_LIST_VOLUMES, &(struct api_list_volumes_args){ 0 }).volumes_result;
    for (uint32_t i = 0; all && i < all->n_volumes; i++) {
        const struct api_persistent_volume *v = &all->volumes[i];
        const char *job = job_text(c->cluster->name, v->job);

        /* Java Aurora takes a volume for reserved disk. One that is in use is offered when its task terminates. */
        if (target == TARGET_JAVA && !v->other_role)
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "Java Aurora would give the volume of %s/%d to any job. Change -mesos_role first, or "
                              "delete the volume.",
                              job, v->instance);
        else
            check_add_finding(c, LEVEL_NOTE, NULL, "The record of the volume of %s/%d would be lost; its data stays.",
                              job, v->instance);
    }
}

static void find_in_transfers(struct check *c, enum target target)
{
    const struct api_volumes_result *all =
        ask(c, API_METHOD_LIST_VOLUMES, &(struct api_list_volumes_args){ 0 }).volumes_result;
    for (uint32_t i = 0; all && i < all->n_transfers; i++)
        if (!transfer_has_ended(&all->transfers[i]))
            check_add_finding(c, LEVEL_WARNING, NULL, "The transfer of the volume of %s would fail.",
                              data_name(c->cluster, all->transfers[i].job, all->transfers[i].instance));
    for (uint32_t i = 0; all && i < all->n_directories; i++) {
        const struct api_shared_directory *d = &all->directories[i];
        const char *name = job_text(c->cluster->name, d->key);
        if (d->deletion_id.p)
            check_add_finding(c, LEVEL_WARNING, NULL, "The deleted shared directory %s would keep its files.", name);
        if (target >= TARGET_0_7) continue;

        if (d->lost)
            check_add_finding(c, LEVEL_WARNING, NULL, "Jobs would start without the lost shared directory %s.", name);
        if (d->n_copies)
            check_add_finding(c, LEVEL_NOTE, NULL, "The spares of the shared directory %s would stay, unlisted.", name);
    }
    if (target >= TARGET_0_6) return;

    /* Earlier releases take every copy for a whole spare, which an instance gets when it has no other volume. */
    for (uint32_t i = 0; all && i < all->n_volumes; i++) {
        const struct api_persistent_volume *v = &all->volumes[i];
        if ((v->incomplete || v->undecided) && v->state != API_VOLUME_STATE_DELETING)
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "%s/%d could start on the volume %s, which may be incomplete. Delete it, or choose it "
                              "with 'aurora volume use'.",
                              job_text(c->cluster->name, v->job), v->instance, v->id.p);
    }
}

static void find_in_copies(struct check *c, enum target target)
{
    const struct api_volumes_result *all =
        ask(c, API_METHOD_LIST_VOLUMES, &(struct api_list_volumes_args){ 0 }).volumes_result;
    for (uint32_t i = 0; all && all->offsite && i < all->offsite->n_items; i++) {
        const struct api_offsite_item *item = &all->offsite->items[i];
        if (item->job && item->dump && target <= TARGET_0_7)
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "The newest copy of %s is a dump, which could not be restored. Copy its files first, "
                              "with 'aurora volume backup --stop'.",
                              data_name(c->cluster, item->job, item->instance));
        else if (item->job && item->rehearsed)
            check_add_finding(c, LEVEL_NOTE, NULL, "The dumps of %s would no longer be rehearsed.",
                              data_name(c->cluster, item->job, item->instance));
    }

    for (uint32_t i = 0; all && i < all->n_directories; i++)
        if (all->directories[i].spare_id.p)
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "The deleted shared directory %s would not become a spare. Let its deletion end first.",
                              job_text(c->cluster->name, all->directories[i].key));
}

static void find_in_deleted_secrets(struct check *c)
{
    if (!may_list(c, API_METHOD_LIST_SECRETS, "Deleted secrets")) return;
    const struct api_secrets_result *all =
        ask(c, API_METHOD_LIST_SECRETS, &(struct api_list_secrets_args){ 0 }).secrets_result;
    for (uint32_t i = 0; all && i < all->n_deleted; i++)
        check_add_finding(
            c, LEVEL_WARNING, NULL, "The deleted secret %s could no longer be restored.",
            secret_path(all->deleted[i].role, all->deleted[i].environment, all->deleted[i].name, &client.arena));
}

/* ---- jobs ---- */

/* What keeps the target from launching this config; NULL: nothing. */
static const char *unsupported_part(enum target target, const struct api_task_config *task)
{
    const struct api_command_task *command = launch_command(launch_plan_make(task, &client.arena));
    if (command_task_has_check_headers(command)) return "Field \"health.headers\"";
    if (target >= TARGET_0_6) return NULL;
    if (command->has_docker_init) return "Field \"docker.init\"";
    if (command->has_storage) return "Field \"storage\"";
    if (target >= TARGET_0_4) return NULL;
    if (target == TARGET_0_3) return jobspec_field_of_0_4(task, &client.arena);
    if (target == TARGET_JAVA && executor_runs_command(task->executor_config)) return "A job without \"executor\"";
    if (task_is_extended(task)) return jobspec_newer_field(task, &client.arena);
    return NULL;
}

/* Earlier releases grow no volume, and reject a job whose `data.size` is not that of its volumes. */
static void find_in_sizes(struct check *c, const struct api_task_config *task)
{
    const struct api_volumes_result *all =
        ask(c, API_METHOD_LIST_VOLUMES, &(struct api_list_volumes_args){ .job = task->job }).volumes_result;
    const struct api_persistent_volume *other = NULL;
    for (uint32_t i = 0; all && i < all->n_volumes; i++) {
        const struct api_persistent_volume *v = &all->volumes[i];
        if (v->spare || v->state == API_VOLUME_STATE_DELETING) continue;
        if (v->size_mb == task_data_mb(task)) return;
        other = v;
    }
    if (other)
        check_add_finding(
            c, LEVEL_WARNING, NULL,
            "%s could not be deployed: its \"data.size\" is %d MB, and its volume has %lld MB. Make them equal first.",
            job_text(c->cluster->name, task->job), task_data_mb(task), (long long)other->size_mb);
}

static void find_ignored_fields(struct check *c, const char *job, const struct api_task_config *task)
{
    static const char *const fields[][2] = { { OPTION_PROCESS_GROUP, "process_group" },
                                             { OPTION_STOP_SIGNAL, "stop_signal" },
                                             { OPTION_RESTART_AFTER, "health.restart_after" } };
    for (size_t i = 0; i < sizeof(fields) / sizeof(*fields); i++)
        if (task_option(task, fields[i][0]).p)
            check_add_finding(c, LEVEL_WARNING, NULL, "%s would start without its \"%s\".", job, fields[i][1]);

    if (task_option(task, OPTION_HEALTH_UNLIMITED).p)
        check_add_finding(c, LEVEL_WARNING, NULL,
                          "%s has unlimited \"health.failures\", so its updates would wait for an unhealthy instance.",
                          job);
}

static void find_fields_of_0_8(struct check *c, const struct api_task_config *task)
{
    const char *job = job_text(c->cluster->name, task->job);
    if (task_dump_method(task, &client.arena))
        check_add_finding(c, LEVEL_WARNING, NULL,
                          "The volumes of %s would no longer be copied off-site. Replace its \"dump\" with \"while\".",
                          job);
    if (task_option(task, OPTION_ROUTE_HOLDS).p)
        check_add_finding(c, LEVEL_NOTE, NULL, "The routes of %s would lose their \"hold\".", job);
}

static void find_fields_of_0_9(struct check *c, const struct api_task_config *task)
{
    struct route_list routes = task_routes(task, &client.arena);
    bool has_guard = false;
    for (uint32_t i = 0; i < routes.n; i++) has_guard |= route_has_guard(&routes.v[i]);
    if (has_guard)
        check_add_finding(c, LEVEL_WARNING, NULL, "%s would lose all its routes, because of \"password\" or \"rate\".",
                          job_text(c->cluster->name, task->job));
}

static void find_fields_of_0_10(struct check *c, const struct api_task_config *task)
{
    const char *field = jobspec_field_of_0_10(task, &client.arena);
    if (field)
        check_add_finding(c, LEVEL_WARNING, NULL, "%s would no longer start. %s is not supported there.",
                          job_text(c->cluster->name, task->job), field);

    /* Only the agent knows the VOLUMEs of an image. */
    const struct launch_plan *plan = launch_plan_make(task, &client.arena);
    if (plan->in_docker && (plan->has_data || launch_command(plan)->has_storage))
        check_add_finding(
            c, LEVEL_NOTE, NULL,
            "If the image of %s has a VOLUME below a mount of \"data\" or \"storage\", do not go back: the "
            "job would start without its files. This check cannot see that; 'docker image inspect' can.",
            job_text(c->cluster->name, task->job));
}

static void find_in_config(struct check *c, enum target target, const struct api_task_config *task)
{
    if (!task || !task->job) return;
    find_fields_of_0_10(c, task);
    if (target == TARGET_0_9) return;

    const struct api_backup_policy *policy = task_backup_policy(task, &client.arena);
    if (policy && policy->has_rehearse)
        check_add_finding(c, LEVEL_WARNING, NULL,
                          "The volumes of %s would no longer be copied off-site. Remove its \"data.backup.rehearse\".",
                          job_text(c->cluster->name, task->job));

    if (target >= TARGET_0_7) {
        find_fields_of_0_9(c, task);
        if (target == TARGET_0_7) find_fields_of_0_8(c, task);
        return;
    }

    if (target >= TARGET_0_3 && target < TARGET_0_6 && task_data_mb(task)) find_in_sizes(c, task);
    const char *job = job_text(c->cluster->name, task->job), *part = unsupported_part(target, task);
    if (part)
        check_add_finding(c, LEVEL_WARNING, NULL, "%s would no longer start. %s is not supported there.", job, part);
    else if (target < TARGET_0_2 && launch_plan_make(task, &client.arena)->secrets.n)
        check_add_finding(c, LEVEL_WARNING, NULL, "%s would start without its secrets.", job);
    else if (target < TARGET_0_6)
        find_ignored_fields(c, job, task);

    if (task_option(task, OPTION_DATA_BACKUP).p)
        check_add_finding(c, LEVEL_WARNING, NULL, "The volumes of %s would no longer be copied off-site.", job);
    if (task_has_routes(task))
        check_add_finding(c, LEVEL_WARNING, NULL,
                          "Edges would no longer follow the instances of %s, and its certificates would be lost.", job);
}

/* The instances of a job may have several configs. */
static void find_in_instances(struct check *c, enum target target, struct api_job_key *job)
{
    const struct api_config_summary_result *r =
        ask(c, API_METHOD_GET_CONFIG_SUMMARY, &(struct api_get_config_summary_args){ .job = job })
            .config_summary_result;
    for (uint32_t i = 0; r && r->summary && i < r->summary->n_groups; i++)
        find_in_config(c, target, r->summary->groups[i].config);
}

static void find_in_jobs(struct check *c, enum target target)
{
    const struct api_job_summary_result *all =
        ask(c, API_METHOD_GET_JOB_SUMMARY, &(struct api_get_job_summary_args){ 0 }).job_summary_result;
    for (uint32_t i = 0; all && i < all->n_summaries; i++) {
        const struct api_job_summary *s = &all->summaries[i];
        if (!s->job || !s->job->key || !s->stats) continue;
        if (s->stats->active_task_count || s->stats->pending_task_count) find_in_instances(c, target, s->job->key);

        bool is_stopped = s->has_reason_code && s->reason_code == API_JOB_REASON_STOPPED;
        if (is_stopped && target < TARGET_0_3)
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "The stopped job %s would be lost. Save it with 'aurora job export'.",
                              job_text(c->cluster->name, s->job->key));
        else if (is_stopped || s->job->cron_schedule.n)
            find_in_config(c, target, s->job->task_config);
    }
}

/* Whether a setting of the config has the host: as HOST:PORT, after the @ of a URL, or as its whole value. */
static bool mentions(const struct api_task_config *task, const char *host, int32_t port)
{
    struct str text = task->executor_config ? arena_str(&client.arena, task->executor_config->data) : STR("");
    const char *port_text = arena_strf(&client.arena, ":%d", port).p;
    for (const char *at = text.p; at && (at = strstr(at, host)); at++) {
        const char *rest = at + strlen(host);
        if (at < text.p + 2 || isalnum((unsigned char)*rest) || *rest == '-' || isalnum((unsigned char)at[-1]) ||
            strchr("_-.", at[-1]))
            continue;
        if (str_has_prefix(str_c(rest), port_text) || at[-1] == '@' || (at[-1] == '"' && at[-2] == ':' && *rest == '"'))
            return true;
    }
    return false;
}

/* Without addresses, a name and a container's port lead to their job only if that is its host port too. */
static void find_callers_of(struct check *c, const struct api_job_summary_result *all,
                            const struct api_task_config *task)
{
    const struct api_command_task *command = launch_command(launch_plan_make(task, &client.arena));
    for (const struct api_resource *r = task->resources; r < task->resources + task->n_resources; r++) {
        const struct api_port_details *port =
            r->named_port.p ? command_task_port_details(command, r->named_port) : NULL;
        if (!port || !port->container || port->host == port->container) continue;

        for (uint32_t i = 0; i < all->n_summaries; i++) {
            const struct api_task_config *caller = all->summaries[i].job ? all->summaries[i].job->task_config : NULL;
            if (!caller || !caller->job || caller == task || !str_eq(caller->job->role, task->job->role)) continue;
            if (!str_eq(caller->job->environment, task->job->environment) ||
                !mentions(caller, task->job->name.p, port->container))
                continue;
            check_add_finding(
                c, LEVEL_WARNING, NULL, "%s calls %s by name, which needs its address. Give that job the host port %d.",
                job_text(c->cluster->name, caller->job), job_text(c->cluster->name, task->job), port->container);
            break;
        }
    }
}

static void find_callers_by_name(struct check *c)
{
    const struct api_job_summary_result *all =
        ask(c, API_METHOD_GET_JOB_SUMMARY, &(struct api_get_job_summary_args){ 0 }).job_summary_result;
    for (uint32_t i = 0; all && i < all->n_summaries; i++) {
        const struct api_task_config *task = all->summaries[i].job ? all->summaries[i].job->task_config : NULL;
        if (task && task->job) find_callers_of(c, all, task);
    }
}

/* An update may start configs that no task has now: its own, or the earlier ones in a rollback. */
static void find_in_updates(struct check *c, enum target target)
{
    struct api_job_update_query any = { 0 };
    struct api_get_job_update_summaries_args args = { &any };
    const struct api_get_job_update_summaries_result *all =
        ask(c, API_METHOD_GET_JOB_UPDATE_SUMMARIES, &args).get_job_update_summaries_result;
    for (uint32_t i = 0; all && i < all->n_update_summaries; i++) {
        const struct api_job_update_summary *s = &all->update_summaries[i];
        const struct api_job_update_details *d = NULL;
        if (!s->state || !update_is_active(s->state->status)) continue;
        if (update_details(c->cluster, s->key, &client.arena, &d) || !d || !d->update->instructions) {
            check_add_finding(c, LEVEL_UNKNOWN, NULL, "An active update could not be read.");
            return;
        }

        const struct api_job_update_instructions *in = d->update->instructions;
        if (in->desired_state) find_in_config(c, target, in->desired_state->task);
        for (uint32_t k = 0; k < in->n_initial_state; k++) find_in_config(c, target, in->initial_state[k].task);
    }
}

/* ---- the whole ---- */

static void find_in_access(struct check *c)
{
    for (const struct check_agent *a = c->agents; a < c->agents + c->n_agents; a++)
        if (strcmp(a->access, "closed") == 0)
            check_add_finding(c, LEVEL_WARNING, a->host,
                              "Agents need a login. If bundles lock this cluster, unlock it first: earlier releases "
                              "ignore them. See docs/upgrading.md.");
}

/* Earlier releases do not know the credentials that a locked agent now gives its executors. */
static void find_in_executors(struct check *c)
{
    for (const struct check_agent *a = c->agents; a < c->agents + c->n_agents; a++)
        if (strcmp(a->access, "closed") == 0 && strcmp(a->program, "mesos-local") != 0)
            check_add_finding(c, LEVEL_NOTE, a->host,
                              "Drain the agent before you restart it with that release, which would kill its tasks.");
}

static void find_in_log(struct check *c)
{
    for (const struct check_scheduler *s = c->schedulers; s < c->schedulers + c->n_schedulers; s++) {
        if (strcmp(s->config_references, "on") == 0)
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "The replicated log would be unreadable. Restart scheduler %s without "
                              "-dlog_config_references, then run 'aurora_admin scheduler_snapshot'.",
                              s->address);
        else if (strcmp(s->config_references, "until-snapshot") == 0)
            check_add_finding(c, LEVEL_WARNING, NULL,
                              "The replica of scheduler %s would be unreadable: it still refers to configs. Run "
                              "'aurora_admin scheduler_snapshot'.",
                              s->address);
        else if (!*s->release)
            check_add_finding(
                c, LEVEL_NOTE, NULL,
                "The flags of scheduler %s cannot be read from here. It must not have -dlog_config_references.",
                s->address);
    }
}

static void report_setting(struct check *c, enum target target, const char *scheduler, struct str name)
{
    if (str_eq(name, STR("closed_environments")) || str_eq(name, STR("allowed_host_ports"))) {
        check_add_finding(c, LEVEL_WARNING, NULL,
                          "Scheduler %s would not start with -%s. Open the environments, and then remove that flag.",
                          scheduler, one_line(name));
        return;
    }
    if (target == TARGET_0_8) return;

    if (str_eq(name, STR("heartbeat"))) {
        check_add_finding(c, LEVEL_WARNING, NULL, "Scheduler %s would not start with the heartbeat in -notify_config.",
                          scheduler);
        return;
    }
    if (str_eq(name, STR("job_addresses"))) {
        check_add_finding(c, LEVEL_WARNING, NULL,
                          "Scheduler %s would not start with -job_addresses. Without it, jobs that are called by name "
                          "need fixed ports.",
                          scheduler);
        return;
    }

    /* The other flags get only a note: they usually come from the package's start script, which a rollback replaces. */
    check_add_finding(c, LEVEL_NOTE, NULL, "If you have given -%s to scheduler %s yourself, remove it first.",
                      one_line(name), scheduler);
}

static void find_in_settings(struct check *c, enum target target)
{
    for (const struct check_scheduler *s = c->schedulers; s < c->schedulers + c->n_schedulers; s++) {
        if (!*s->release)
            check_add_finding(c, LEVEL_NOTE, NULL, "The flags of scheduler %s cannot be read from here.", s->address);
        for (const struct node *n = s->settings_of_0_8; n; n = n->next)
            report_setting(c, target, s->address, n->string);
    }
}

static void find_losses(struct check *c, enum target target)
{
    if (target >= TARGET_0_7) find_in_releases(c);
    if (target == TARGET_0_9) {
        find_in_jobs(c, target);
        find_in_updates(c, target);
        return;
    }

    if (target >= TARGET_0_7) find_in_settings(c, target);
    if (target < TARGET_0_7) find_in_log(c);
    if (target < TARGET_0_5) find_in_access(c);
    if (target >= TARGET_0_5) find_in_executors(c);
    if (target < TARGET_0_3) find_in_volumes(c, target);
    if (target < TARGET_0_8) find_in_transfers(c, target);
    if (target < TARGET_0_7) find_in_secrets(c, target);
    find_in_tokens(c, target);
    if (target < TARGET_0_8) find_in_applications(c, target);
    find_in_jobs(c, target);
    find_in_updates(c, target);
    find_in_copies(c, target);
    find_in_deleted_secrets(c);
    if (target <= TARGET_0_7) find_callers_by_name(c);
    if (target < TARGET_0_3) check_add_finding(c, LEVEL_NOTE, NULL, "The outcomes of pruned runs would be lost.");
    if (target < TARGET_0_2) check_add_finding(c, LEVEL_NOTE, NULL, "The job history would be lost.");
    if (target < TARGET_0_7)
        check_add_finding(c, LEVEL_NOTE, NULL,
                          "Some job fields would be ignored; see docs/reference/older-releases.md.");
}

void check_rollback(struct check *c)
{
    enum target target = TARGET_JAVA;
    while (target < N_TARGETS && strcmp(target_names[target], chosen) != 0) target++;
    assert(target < N_TARGETS);

    if (check_finds_leader(c)) find_losses(c, target);

    check_print_answer(c,
                       arena_strf(&client.arena, "A rollback to %s would keep all jobs, secrets and data.", chosen).p,
                       arena_strf(&client.arena, "The cluster is not ready for a rollback to %s.", chosen).p);
}
