/* aurora_admin check --rollback-to: what the cluster would lose under the previous release or Java Aurora, and which
 * jobs would no longer start. */
#include "admin/client/job/job_reports.h"
#include "admin/client/job/transfer_watch.h"
#include "admin/client/lib/keys.h"
#include "admin/client/operator/check.h"
#include "admin/client/update/updates.h"
#include "core/base/group_features.h"
#include "core/jobspec/jobspec.h"
#include "core/launch/plan.h"
#include "core/thrift/command_task.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/platform/backup/transfer/transfer.h"
#include "core/thrift/task_backup.h"
#include "core/thrift/task_routes.h"

#include <ctype.h>

static const char *chosen;
static bool has_failed_call;

const struct option rollback_options[] = {
    CHOICE("rollback-to", 0, "java," PREVIOUS_RELEASE, &chosen,
           "instead, show what would be lost or no longer start under Java Aurora or that release; go back one "
           "release at a time"),
    OPTIONS_END,
};

bool rollback_is_asked(void)
{
    return chosen != NULL;
}

/* The result is empty once a call has failed. Only getConfigSummary gets varying arguments, so any other method is
 * called once. */
static struct api_result ask(struct check *c, enum api_method method, const void *args)
{
    static const struct api_result *known[API_METHODS];
    struct api_response *r = NULL;
    if (has_failed_call) return (struct api_result){ 0 };
    if (known[method] && method != API_METHOD_GET_CONFIG_SUMMARY) return *known[method];
    has_failed_call = rpc_ask(c->cluster, method, args, RPC_REPEAT, &client.arena, &r) != STATUS_OK;
    if (has_failed_call)
        check_unknown(c, "The scheduler's state could not be read.");
    else
        return *(known[method] = r->result);
    return (struct api_result){ 0 };
}

/* ---- records ---- */

static bool may_list(struct check *c, enum api_method method, const char *things)
{
    const struct api_login *login = ask(c, API_METHOD_GET_LOGIN, &(struct api_get_login_args){ 0 }).login;
    if (!login) return false;
    if (strs_contain(login->methods, login->n_methods, str_c(api_methods[method].name))) return true;
    check_unknown(c, "%s would be lost, if there are any. You may not list them.", things);
    return false;
}

static void find_in_tokens(struct check *c)
{
    if (!may_list(c, API_METHOD_LIST_TOKENS, "Tokens")) return;
    const struct api_tokens_result *all =
        ask(c, API_METHOD_LIST_TOKENS, &(struct api_list_tokens_args){ 0 }).tokens_result;
    for (uint32_t i = 0; all && i < all->n_tokens; i++) {
        const struct api_token *t = &all->tokens[i];
        if (t->state == API_TOKEN_STATE_VALID) check_warning(c, "The token %s would stop working.", t->name.p);
    }
}

static void find_in_applications(struct check *c)
{
    const struct api_applications_result *all =
        ask(c, API_METHOD_LIST_APPLICATIONS, &(struct api_list_applications_args){ 0 }).applications_result;
    for (uint32_t i = 0; all && i < all->n_applications; i++) {
        const struct api_application *app = &all->applications[i];
        const char *name = job_text(c->cluster->name, app->key);
        if (app->destroying) check_warning(c, "The destruction of %s would stop halfway. Let it end first.", name);
        if (app->active_release)
            check_warning(c, "Release %d of %s would stop halfway. Let it end first.", app->active_release, name);
        else
            check_note(c, "The releases of %s would be lost; its jobs stay.", name);
    }
}

static void find_in_secrets(struct check *c)
{
    const struct api_secrets_result *all =
        ask(c, API_METHOD_LIST_SECRETS, &(struct api_list_secrets_args){ 0 }).secrets_result;
    for (uint32_t i = 0; all && i < all->n_secrets; i++) {
        const struct api_secret_summary *s = &all->secrets[i];
        check_warning(c, "The stored secret %s would be lost. Keep a backup and its key.",
                      secret_path(s->role, s->environment, s->name, &client.arena));
    }
}

static void find_in_volumes(struct check *c, const struct api_volumes_result *all)
{
    for (uint32_t i = 0; all && i < all->n_volumes; i++) {
        const struct api_persistent_volume *v = &all->volumes[i];
        const char *job = job_text(c->cluster->name, v->job);

        /* Java Aurora takes a volume for reserved disk. One that is in use is offered when its task terminates. */
        if (!v->other_role)
            check_warning(c,
                          "Java Aurora would give the volume of %s/%d to any job. Change -mesos_role first, or "
                          "delete the volume.",
                          job, v->instance);
        else
            check_note(c, "The record of the volume of %s/%d would be lost; its data stays.", job, v->instance);
    }
}

static void find_in_transfers(struct check *c, const struct api_volumes_result *all)
{
    for (uint32_t i = 0; all && i < all->n_transfers; i++)
        if (!transfer_has_ended(&all->transfers[i]))
            check_warning(c, "The transfer of the volume of %s would fail.",
                          data_name(c->cluster, all->transfers[i].job, all->transfers[i].instance));
    for (uint32_t i = 0; all && i < all->n_directories; i++) {
        const struct api_shared_directory *d = &all->directories[i];
        const char *name = job_text(c->cluster->name, d->key);
        if (d->deletion_id.p) check_warning(c, "The deleted shared directory %s would keep its files.", name);
        if (d->lost) check_warning(c, "Jobs would start without the lost shared directory %s.", name);
        if (d->n_copies) check_note(c, "The spares of the shared directory %s would stay, unlisted.", name);
    }
}

static void find_in_copies(struct check *c, const struct api_volumes_result *all)
{
    for (uint32_t i = 0; all && all->offsite && i < all->offsite->n_items; i++) {
        const struct api_offsite_item *item = &all->offsite->items[i];
        if (item->job && item->dump)
            check_warning(c,
                          "The newest copy of %s is a dump, which could not be restored. Copy its files first, "
                          "with 'aurora volume backup --stop'.",
                          data_name(c->cluster, item->job, item->instance));
        else if (item->job && item->rehearsed)
            check_note(c, "The dumps of %s would no longer be rehearsed.",
                       data_name(c->cluster, item->job, item->instance));
    }

    for (uint32_t i = 0; all && i < all->n_directories; i++)
        if (all->directories[i].spare_id.p)
            check_warning(c, "The deleted shared directory %s would not become a spare. Let its deletion end first.",
                          job_text(c->cluster->name, all->directories[i].key));
}

static void find_in_deleted_secrets(struct check *c)
{
    if (!may_list(c, API_METHOD_LIST_SECRETS, "Deleted secrets")) return;
    const struct api_secrets_result *all =
        ask(c, API_METHOD_LIST_SECRETS, &(struct api_list_secrets_args){ 0 }).secrets_result;
    for (uint32_t i = 0; all && i < all->n_deleted; i++)
        check_warning(
            c, "The deleted secret %s could no longer be restored.",
            secret_path(all->deleted[i].role, all->deleted[i].environment, all->deleted[i].name, &client.arena));
}

/* ---- jobs ---- */

static void find_ignored_fields(struct check *c, const char *job, const struct api_task_config *task)
{
    static const char *const fields[][2] = { { OPTION_PROCESS_GROUP, "process_group" },
                                             { OPTION_STOP_SIGNAL, "stop_signal" },
                                             { OPTION_RESTART_AFTER, "health.restart_after" } };
    for (size_t i = 0; i < sizeof(fields) / sizeof(*fields); i++)
        if (task_option(task, fields[i][0]).p)
            check_warning(c, "%s would start without its \"%s\".", job, fields[i][1]);

    if (task_option(task, OPTION_HEALTH_UNLIMITED).p)
        check_warning(c, "%s has unlimited \"health.failures\", so its updates would wait for an unhealthy instance.",
                      job);
}

static bool goes_to_java(void)
{
    return strcmp(chosen, "java") == 0;
}

static void find_in_config(struct check *c, const struct api_task_config *task)
{
    if (!task || !task->job) return;

    const char *job = job_text(c->cluster->name, task->job);
    if (!goes_to_java()) {
        const char *field = jobspec_field_beyond_previous(task, &client.arena);
        if (field) check_warning(c, "%s has the field \"%s\", which %s lacks. Remove it first.", job, field, chosen);
        return;
    }

    if (executor_runs_command(task->executor_config))
        check_warning(c, "%s would no longer start. A job without \"executor\" is not supported there.", job);
    else if (launch_plan_make(task, &client.arena)->secrets.n)
        check_warning(c, "%s would start without its secrets.", job);
    else
        find_ignored_fields(c, job, task);

    if (task_option(task, OPTION_DATA_BACKUP).p)
        check_warning(c, "The volumes of %s would no longer be copied off-site.", job);
    if (task_has_routes(task))
        check_warning(c, "Edges would no longer follow the instances of %s, and its certificates would be lost.", job);
}

/* The instances of a job may have several configs. */
static void find_in_instances(struct check *c, struct api_job_key *job)
{
    const struct api_config_summary_result *r =
        ask(c, API_METHOD_GET_CONFIG_SUMMARY, &(struct api_get_config_summary_args){ .job = job })
            .config_summary_result;
    for (uint32_t i = 0; r && r->summary && i < r->summary->n_groups; i++)
        find_in_config(c, r->summary->groups[i].config);
}

/* Whether all active tasks have the config that the job's summary shows. The report may be NULL. */
static bool runs_one_config(const struct api_job_report *report)
{
    const struct api_job_status_result *s = report ? report->status : NULL;
    if (!s || s->cron_schedule.p || s->reason_code == API_JOB_REASON_STOPPED) return false;
    for (uint32_t i = 0; i < s->n_instances; i++)
        if (!s->instances[i].version || s->instances[i].version != s->instances->version) return false;
    return true;
}

static void find_in_jobs(struct check *c)
{
    const struct api_job_summary_result *all =
        ask(c, API_METHOD_GET_JOB_SUMMARY, &(struct api_get_job_summary_args){ 0 }).job_summary_result;
    if (!all) return;

    struct job_reports reports = { .jobs.v = ARENA_ARRAY(&client.arena, struct found_job, all->n_summaries) };
    for (const struct api_job_summary *s = all->summaries; s < all->summaries + all->n_summaries; s++)
        if (s->job && s->job->key && s->stats)
            reports.jobs.v[reports.jobs.n++] = (struct found_job){ .cluster = c->cluster, .key = *s->job->key };

    for (uint32_t i = 0, at = 0; i < all->n_summaries; i++) {
        const struct api_job_summary *s = &all->summaries[i];
        if (!s->job || !s->job->key || !s->stats) continue;
        bool is_uniform = runs_one_config(job_reports_at(&reports, at++));
        bool has_tasks = s->stats->active_task_count || s->stats->pending_task_count;
        if (has_tasks && is_uniform) find_in_config(c, s->job->task_config);
        if (has_tasks && !is_uniform) find_in_instances(c, s->job->key);

        bool is_stopped = s->has_reason_code && s->reason_code == API_JOB_REASON_STOPPED;
        if (is_stopped && goes_to_java())
            check_warning(c, "The stopped job %s would be lost. Save it with 'aurora job export'.",
                          job_text(c->cluster->name, s->job->key));
        else if (is_stopped || s->job->cron_schedule.n)
            find_in_config(c, s->job->task_config);
    }
    job_reports_release(&reports);
}

/* Whether a setting of the config has the host: as HOST:PORT, after the @ of a URL, or as its whole value. */
static bool mentions(const struct api_task_config *task, const char *host, int32_t port)
{
    struct str text = executor_data(task->executor_config, &client.arena);
    const char *port_text = textf(":%d", port);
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
            check_warning(c, "%s calls %s by name, which needs its address. Give that job the host port %d.",
                          job_text(c->cluster->name, caller->job), job_text(c->cluster->name, task->job),
                          port->container);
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
static void find_in_updates(struct check *c)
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
            check_unknown(c, "An active update could not be read.");
            return;
        }

        const struct api_job_update_instructions *in = d->update->instructions;
        if (in->desired_state) find_in_config(c, in->desired_state->task);
        for (uint32_t k = 0; k < in->n_initial_state; k++) find_in_config(c, in->initial_state[k].task);
    }
}

/* ---- the whole ---- */

static void find_in_access(struct check *c)
{
    for (const struct check_agent *a = c->agents; a < c->agents + c->n_agents; a++)
        if (strcmp(a->access, "closed") == 0)
            check_add_finding(c, LEVEL_WARNING, a->host,
                              "Agents need a login. If bundles lock this cluster, unlock it first: Java Aurora "
                              "ignores them.");
}

static void find_in_log(struct check *c)
{
    for (const struct check_scheduler *s = c->schedulers; s < c->schedulers + c->n_schedulers; s++) {
        if (strcmp(s->config_references, "on") == 0)
            check_warning(c,
                          "The replicated log would be unreadable. Restart scheduler %s without "
                          "-dlog_config_references, then run 'aurora_admin scheduler_snapshot'.",
                          s->address);
        else if (strcmp(s->config_references, "until-snapshot") == 0)
            check_warning(c,
                          "The replica of scheduler %s would be unreadable: it still refers to configs. Run "
                          "'aurora_admin scheduler_snapshot'.",
                          s->address);
        else if (!*s->release)
            check_unknown(
                c, "The flags of scheduler %s cannot be read from here. It must not have -dlog_config_references.",
                s->address);
    }
}

static void find_losses_under_java(struct check *c)
{
    find_in_log(c);
    find_in_access(c);
    const struct api_volumes_result *volumes =
        ask(c, API_METHOD_LIST_VOLUMES, &(struct api_list_volumes_args){ 0 }).volumes_result;
    find_in_volumes(c, volumes);
    find_in_transfers(c, volumes);
    find_in_secrets(c);
    find_in_tokens(c);
    find_in_applications(c);
    find_in_jobs(c);
    find_in_updates(c);
    find_in_copies(c, volumes);
    find_in_deleted_secrets(c);
    find_callers_by_name(c);
    check_note(c, "The outcomes of pruned runs would be lost.");
    check_note(c, "The job history would be lost.");
    check_note(c, "Some job fields would be ignored; see docs/migrating.md.");
}

/* The previous release keeps all records, and lacks only some job fields. */
static void find_losses_under_previous(struct check *c)
{
    find_in_jobs(c);
    find_in_updates(c);
}

void check_rollback(struct check *c)
{
    if (check_finds_leader(c)) (goes_to_java() ? find_losses_under_java : find_losses_under_previous)(c);

    check_print_answer(c, textf("A rollback to %s would keep all jobs, secrets and data.", chosen),
                       textf("The cluster is not ready for a rollback to %s.", chosen));
}
