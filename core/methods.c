#include "core/methods.h"

#include "core/cron/cron.h"
#include "core/deploy/deploy.h"
#include "core/jobs/commands.h"
#include "core/jobs/volume_commands.h"
#include "core/maintenance/maintenance.h"
#include "core/placement/placement.h"
#include "core/quota/quota.h"
#include "core/restart/restart.h"
#include "core/sched/command.h"
#include "core/secrets/commands.h"
#include "core/status/status.h"
#include "core/thrift/value.h"
#include "core/tokens/commands.h"
#include "core/update/update.h"
#include "core/volumes/restore.h"

#include <assert.h>

/* clang-format off */
static const struct method own_methods[API_METHODS] = {
    /* ReadOnlyScheduler */
    READS(GET_ROLE_SUMMARY, .for_all_users = true, .run = cmd_get_role_summary),
    READS(GET_JOB_SUMMARY, .for_all_users = true, .role = "role", .optional = "role job", .run = cmd_get_job_summary),
    READS(GET_TASKS_STATUS, .for_all_users = true, .query = "query", .run = cmd_get_tasks_status),
    READS(GET_TASKS_WITHOUT_CONFIGS, .for_all_users = true, .query = "query", .run = cmd_get_tasks_without_configs),
    READS(GET_PENDING_REASON, .for_all_users = true, .needs_leader = true, .query = "query",
          .run = cmd_get_pending_reason),
    READS(GET_CONFIG_SUMMARY, .for_all_users = true, .job = "job", .run = cmd_get_config_summary),
    READS(GET_JOBS, .for_all_users = true, .role = "ownerRole", .optional = "ownerRole job withoutConfigs",
          .run = cmd_get_jobs),
    READS(GET_QUOTA, .for_all_users = true, .role = "ownerRole", .run = cmd_get_quota),
    READS(POPULATE_JOB_CONFIG, .for_all_users = true, .job = "description.key", .run = cmd_populate_job_config),
    READS(GET_JOB_UPDATE_SUMMARIES, .for_all_users = true, .job = "jobUpdateQuery.jobKey",
          .role = "jobUpdateQuery.role", .run = cmd_get_job_update_summaries),
    READS(GET_JOB_UPDATE_DETAILS, .for_all_users = true, .job = "key.job", .run = cmd_get_job_update_details),
    READS(GET_JOB_UPDATE_DIFF, .job = "request.taskConfig.job", .run = cmd_get_job_update_diff),
    READS(GET_TIER_CONFIGS, .for_all_users = true, .run = cmd_get_tier_configs),
    READS(EXPLAIN, .for_all_users = true, .needs_leader = true, .job = "job", .checks_arguments = true,
          .run = cmd_explain),
    READS(GET_JOB_ENDPOINTS, .for_all_users = true, .needs_leader = true, .job = "job", .run = cmd_get_job_endpoints),
    READS(PLAN_JOB, .needs_leader = true, .job = "request.description.key", .checks_arguments = true,
          .run = cmd_plan_job),
    READS(EXPORT_JOB, .job = "job", .run = cmd_export_job),
    READS(EXPORT_JOB_VERSION, .job = "job", .optional = "version", .run = cmd_export_job_version),
    READS(GET_JOB_SETTINGS, .job = "job", .optional = "instances updateId", .run = cmd_get_job_settings),
    READS(GET_TASK_HISTORY, .for_all_users = true, .needs_leader = true, .job = "job", .run = cmd_get_task_history),
    READS(GET_JOB_STATUS, .for_all_users = true, .needs_leader = true, .job = "job", .optional = "instances wait",
          .run = cmd_get_job_status),
    READS(GET_JOB_REPORTS, .for_all_users = true, .needs_leader = true, .optional = "tasks",
          .run = cmd_get_job_reports),
    READS(GET_JOB_HISTORY, .job = "job", .run = cmd_get_job_history),
    READS(GET_CLUSTER_STATUS, .for_all_users = true, .needs_leader = true, .role = "role", .optional = "role",
          .run = cmd_get_cluster_status),
    READS(LIST_VOLUMES, .for_all_users = true, .job = "job", .role = "role", .checks_arguments = true,
          .run = cmd_list_volumes),
    READS(GET_PINNED_INSTANCES, .for_all_users = true, .needs_leader = true, .run = cmd_get_pinned_instances),
    READS(GET_JOB_USAGE_HISTORY, .for_all_users = true, .needs_leader = true, .checks_arguments = true),
    READS(PLAN_REBALANCE, .for_all_users = true, .needs_leader = true, .job = "job", .run = cmd_plan_rebalance),
    READS(GET_LOGIN, .for_all_users = true, .checks_arguments = true),
    READS(LIST_SECRETS, .needs_leader = true, .role = "role", .environment = "environment",
          .optional = "role environment", .run = cmd_list_secrets),
    /* AuroraSchedulerManager */
    WRITES(APPLY_JOB, .grant = BY_DEPLOY, .job = "request.description.key", .checks_arguments = true,
           .checks_in_steps = true, .has_plan = true, .run = cmd_apply_job),
    REMOVES(REVERT_JOB, .grant = BY_DEPLOY, .job = "job", .optional = "version evenIfBlocked", .checks_in_steps = true,
            .run = cmd_revert_job),
    REMOVES(SCALE_JOB, .grant = BY_DEPLOY, .job = "job", .has_plan = true, .run = cmd_scale_job),
    REMOVES(RESTART_JOB, .grant = BY_DEPLOY, .job = "job", .optional = "instances settings restartId",
            .also_for = "restartShards", .checks_in_steps = true, .has_plan = true, .run = cmd_restart_job),
    REMOVES(REBALANCE_JOB, .grant = BY_DEPLOY, .job = "job", .optional = "restartId", .also_for = "restartShards",
            .run = cmd_rebalance_job),
    WRITES(ABORT_JOB_RESTART, .grant = BY_DEPLOY, .urgent = true, .job = "job", .optional = "restartId",
           .also_for = "restartShards", .run = cmd_abort_job_restart),
    REMOVES(STOP_JOB, .grant = BY_DEPLOY, .urgent = true, .job = "job", .has_plan = true, .run = cmd_stop_job),
    WRITES(START_JOB, .grant = BY_DEPLOY, .job = "job", .run = cmd_start_job),
    REMOVES(FORGET_JOB, .grant = BY_DEPLOY, .job = "job", .run = cmd_forget_job),
    REMOVES(DELETE_VOLUME, .grant = BY_DESTROY, .job = "job", .optional = "shared", .excludes_java = true,
            .run = cmd_delete_volume),
    WRITES(SET_SECRET, .grant = BY_DEPLOY, .role = "role", .environment = "environment", .checks_arguments = true,
           .excludes_java = true, .checks_in_steps = true, .has_plan = true, .run = cmd_set_secret),
    REMOVES(DELETE_SECRET, .grant = BY_DEPLOY, .role = "role", .environment = "environment",
            .optional = "force environment", .checks_in_steps = true, .has_plan = true, .run = cmd_delete_secret),
    WRITES(RESTORE_SECRET, .grant = BY_DEPLOY, .role = "role", .environment = "environment", .also_for = "setSecret",
           .excludes_java = true, .run = cmd_restore_secret),
    WRITES(COPY_SECRETS, .grant = BY_DEPLOY, .role = "role", .environment = "environment", .also_for = "setSecret",
           .optional = "replace after", .excludes_java = true, .run = cmd_copy_secrets),
    WRITES(PROMOTE_JOB_UPDATE, .grant = BY_DEPLOY, .job = "key.job", .run = cmd_promote_job_update),
    WRITES(CREATE_JOB, .grant = BY_DEPLOY, .job = "description.key", .run = cmd_create_job),
    WRITES(SCHEDULE_CRON_JOB, .grant = BY_DEPLOY, .job = "description.key", .run = cmd_schedule_cron_job),
    REMOVES(DESCHEDULE_CRON_JOB, .grant = BY_DEPLOY, .job = "job", .run = cmd_deschedule_cron_job),
    WRITES(START_CRON_JOB, .grant = BY_DEPLOY, .job = "job", .checks_in_steps = true, .has_plan = true,
           .run = cmd_start_cron_job),
    REMOVES(RESTART_SHARDS, .grant = BY_DEPLOY, .job = "job", .checks_in_steps = true, .has_plan = true,
            .run = cmd_restart_shards),
    REMOVES(KILL_TASKS, .grant = BY_DEPLOY, .urgent = true, .job = "job", .optional = "instances",
            .has_plan = true, .run = cmd_kill_tasks),
    WRITES(ADD_INSTANCES, .grant = BY_DEPLOY, .job = "key.jobKey", .run = cmd_add_instances),
    WRITES(REPLACE_CRON_TEMPLATE, .grant = BY_DEPLOY, .job = "config.key", .run = cmd_replace_cron_template),
    WRITES(START_JOB_UPDATE, .grant = BY_DEPLOY, .job = "request.taskConfig.job", .checks_in_steps = true,
           .run = cmd_start_job_update),
    WRITES(PAUSE_JOB_UPDATE, .grant = BY_DEPLOY, .urgent = true, .job = "key.job", .run = cmd_pause_job_update),
    WRITES(RESUME_JOB_UPDATE, .grant = BY_DEPLOY, .job = "key.job", .optional = "evenIfBlocked",
           .run = cmd_resume_job_update),
    WRITES(ABORT_JOB_UPDATE, .grant = BY_DEPLOY, .urgent = true, .job = "key.job", .run = cmd_abort_job_update),
    WRITES(ROLLBACK_JOB_UPDATE, .grant = BY_DEPLOY, .job = "key.job", .optional = "evenIfBlocked",
           .run = cmd_rollback_job_update),
    WRITES(PULSE_JOB_UPDATE, .grant = BY_DEPLOY, .job = "key.job", .run = cmd_pulse_job_update),
    /* AuroraAdmin */
    WRITES(SET_QUOTA, .role = "ownerRole", .run = cmd_set_quota),
    WRITES(FORCE_TASK_STATE, .run = cmd_force_task_state),
    WRITES(PERFORM_BACKUP),
    /* It hands out the whole state, so it is audited and closed to other origins, as a change is. */
    WRITES(DOWNLOAD_BACKUP),
    READS(LIST_BACKUPS),
    WRITES(STAGE_RECOVERY),
    READS(QUERY_RECOVERY, .query = "query"),
    READS(COMPARE_RECOVERY, .also_for = "queryRecovery"),
    REMOVES(DELETE_RECOVERY_TASKS, .query = "query"),
    WRITES(RELOCATE_RECOVERY),
    READS(GET_RESTORE, .needs_leader = true, .run = cmd_get_restore),
    WRITES(MARK_DATA_LOST, .optional = "volumeId shared", .excludes_java = true, .run = cmd_mark_data_lost),
    WRITES(COMMIT_RECOVERY),
    WRITES(UNLOAD_RECOVERY),
    WRITES(START_MAINTENANCE, .urgent = true, .run = cmd_start_maintenance),
    REMOVES(DRAIN_HOSTS, .urgent = true, .checks_in_steps = true, .run = cmd_drain_hosts),
    READS(MAINTENANCE_STATUS, .needs_leader = true, .run = cmd_maintenance_status),
    WRITES(END_MAINTENANCE, .run = cmd_end_maintenance),
    REMOVES(SLA_DRAIN_HOSTS, .urgent = true, .optional = "evenIfBlocked", .checks_in_steps = true,
            .has_plan = true, .run = cmd_sla_drain_hosts),
    WRITES(SNAPSHOT),
    WRITES(REENCRYPT_SECRETS, .run = cmd_reencrypt_secrets),
    WRITES(CREATE_TOKEN, .optional = "lifetimeSecs", .excludes_java = true, .run = cmd_create_token),
    READS(LIST_TOKENS, .needs_leader = true, .run = cmd_list_tokens),
    REMOVES(REVOKE_TOKEN, .urgent = true, .run = cmd_revoke_token),
    WRITES(TEST_NOTIFICATIONS),
    READS(LIST_REPLICAS),
    WRITES(ADD_REPLICA),
    REMOVES(REMOVE_REPLICA),
    REMOVES(REPLACE_REPLICA),
    WRITES(TRIGGER_EXPLICIT_TASK_RECONCILIATION, .run = cmd_trigger_explicit_task_reconciliation),
    WRITES(TRIGGER_IMPLICIT_TASK_RECONCILIATION, .run = cmd_trigger_implicit_task_reconciliation),
    REMOVES(PRUNE_TASKS, .query = "query", .run = cmd_prune_tasks),
};
/* clang-format on */

const struct method *method_by_id(enum api_method id)
{
    assert(id < API_METHODS);
    if (own_methods[id].idl) return &own_methods[id];
    return sched_extension.methods ? &sched_extension.methods[id] : NULL;
}

const struct method *method_next(const struct method *previous)
{
    for (int id = previous ? (int)method_id(previous) + 1 : 0; id < API_METHODS; id++)
        if (method_by_id(id)) return method_by_id(id);
    return NULL;
}

const struct method *method_find(struct str name)
{
    for (int id = 0; id < API_METHODS; id++)
        if (str_eq(str_c(api_methods[id].name), name)) return method_by_id(id);
    return NULL;
}

bool method_may_be_stale(const struct method *m)
{
    return m->run && !m->writes && !m->needs_leader;
}

void method_permission(const struct method *m, struct buf *out)
{
    if (strcmp(m->idl->service, "ReadOnlyScheduler") != 0) buf_addf(out, "thrift.%s:%s", m->idl->service, m->idl->name);
}

/* ---------------- what a call is about ---------------- */

/* The member of obj at the end of the path. NULL: there is no path, or a struct on the way is unset. */
static const void *member_at(const struct tdesc *d, const void *obj, const char *path)
{
    if (!path) return NULL;
    const struct tfield *f;
    for (;;) {
        const char *end = strchrnul(path, '.');
        f = tdesc_field_by_name(d, (struct str){ path, (uint32_t)(end - path) }, &(uint32_t){ 0 });
        assert(f);
        obj = tfield_value(f, obj);
        if (!*end || !obj) return obj;
        d = f->type.st;
        path = end + 1;
    }
}

const struct api_job_key *method_job(const struct method *m, const void *args)
{
    return member_at(m->idl->args, args, m->job);
}

const struct api_job_key *method_subject(const struct method *m, const void *args, struct api_job_key *space)
{
    const struct api_job_key *job = method_job(m, args);
    const struct api_task_query *q = method_query(m, args);
    if (job || !q) return job;
    if (q->n_job_keys) return q->n_job_keys == 1 ? q->job_keys : NULL;
    *space = (struct api_job_key){ q->role, q->environment, q->job_name };
    return q->role.p && q->environment.p && q->job_name.p ? space : NULL;
}

struct str method_role(const struct method *m, const void *args)
{
    const struct api_job_key *job = method_job(m, args);
    const struct str *role = member_at(m->idl->args, args, m->role);
    return job ? job->role : role ? *role : (struct str){ 0 };
}

bool method_is_for_directory(const struct method *m, const void *args)
{
    const struct tdesc *d = m->idl->args;
    for (const struct tfield *f = d->fields; f < d->fields + d->n_fields; f++)
        if (f->type.type == TT_BOOL && strcmp(f->name, "shared") == 0) return *(const bool *)tfield_value(f, args);
    return false;
}

struct api_job_key method_scope(const struct method *m, const void *args)
{
    const struct api_job_key *job = method_job(m, args);

    /* Any job of its environment may use a shared directory. */
    if (job && method_is_for_directory(m, args))
        return (struct api_job_key){ .role = job->role, .environment = job->environment };
    if (job) return *job;

    struct api_job_key scope = { .role = method_role(m, args) };
    const struct str *environment = member_at(m->idl->args, args, m->environment);
    if (environment) scope.environment = *environment;
    return scope;
}

const struct api_task_query *method_query(const struct method *m, const void *args)
{
    return member_at(m->idl->args, args, m->query);
}

struct api_job_configuration *method_job_configuration(const struct method *m, void *args)
{
    const struct tdesc *d = m->idl->args;
    for (const struct tfield *f = d->fields; f < d->fields + d->n_fields; f++)
        if (f->type.st == &api_job_configuration_desc) return *(struct api_job_configuration **)tfield_at(f, args);
    return NULL;
}
