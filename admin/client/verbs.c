#include "admin/client/verbs.h"

#include <string.h>

#define HEADING(title) (&(const struct verb){ .name = "", .summary = (title) })

const struct verb from_aurora = { .name = "", .summary = FROM_AURORA };

/* The order is that of the help: what is needed every day comes first. */
/* clang-format off */
const struct noun nouns[] = {
    { "Deploy", "job", "Deploy, inspect and change jobs", {
        HEADING("Deploy"), &job_run, &job_plan, &job_revert,
        HEADING("Look"), &job_status, &job_list, &job_history, &job_usage, &job_endpoints, &job_open,
        HEADING("Operate"), &job_scale, &job_restart, &job_stop, &job_start, &job_forget, &job_rebalance,
        HEADING("Job files"), &job_inspect, &job_export, &job_import,
        &from_aurora, &job_create, &job_diff, &job_add, &job_kill, &job_killall } },
    { "Deploy", "app", "Applications and their releases", {
        HEADING("Look"), &app_list, &app_status, &app_logs, &app_history,
        HEADING("Operate"), &app_restart,
        HEADING("Undo"), &app_revert, &app_abort, &app_destroy } },
    { "Deploy", "update", "Rolling updates", {
        HEADING("Look"), &update_info, &update_list, &update_wait,
        HEADING("Control"), &update_promote, &update_rollback, &update_pause, &update_resume, &update_abort,
        &from_aurora, &update_start } },
    { "Deploy", "cron", "Cron jobs", {
        &cron_list, &cron_show, &cron_start,
        &from_aurora, &cron_schedule, &cron_deschedule } },
    { "Deploy", "run", "Run a one-off command in a temporary job", { &one_off_run } },

    { "Look and debug", "status", "The cluster and its problems", { &cluster_status } },
    { "Look and debug", "task", "Output and sandboxes of instances", {
        &task_logs, &task_exec, &task_top, &task_files, &task_download,
        &from_aurora, &task_ssh, &task_run, &task_scp } },
    { "Look and debug", "events", "Event stream", { &events } },

    { "What jobs use", "secret", "Stored secrets", { &secret_set, &secret_list, &secret_copy, &secret_delete,
        &secret_restore } },
    { "What jobs use", "route", "Host names of services", { &route_list, &route_renew, &route_ca } },
    { "What jobs use", "volume", "Persistent volumes", {
        HEADING("Manage"), &volume_list, &volume_move, &volume_use, &volume_abort, &volume_delete,
        HEADING("Off-site copies"), &volume_backup, &volume_backups, &volume_restore,
        HEADING("Archives"), &volume_export, &volume_verify, &volume_import } },
    { "What jobs use", "agent", "Machines", { &agent_list, &agent_drain, &agent_activate } },
    { "What jobs use", "quota", "Quotas", { &quota_get } },

    { "Set up", "login", "Store a token for a cluster", { &token_login } },
    { "Set up", "logout", "Remove the stored token", { &token_logout } },
    { "Set up", "token", "Logins for people and programs", { &token_create, &token_list, &token_revoke } },
    { "Set up", "completion", "Completion for a shell", { &completion_script } },

    { FROM_AURORA, "sla", "Uptime of instances", { &sla_get_task_up_count, &sla_get_job_uptime } },
    { FROM_AURORA, "config", "Job files", { &config_list } },
    { 0 },
};

const struct verb *const admin_commands[] = {
    HEADING("Look"), &admin_check, &admin_query, &admin_get_scheduler,
    HEADING("Back up"), &admin_offsite_backup_now, &admin_backup_now, &admin_list_backups, &admin_download_backup,
    HEADING("Restore"), &admin_stage_recovery, &admin_print_recovery_tasks, &admin_delete_recovery_tasks,
        &admin_commit_recovery, &admin_unload_recovery,
    HEADING("Quotas"), &admin_set_quota, &admin_increase_quota,
    HEADING("Upkeep"), &admin_snapshot, &admin_reconcile_tasks, &admin_prune_tasks,
    &from_aurora, &admin_host_deactivate, &admin_host_drain, &admin_sla_host_drain, &admin_host_status,
        &admin_host_activate, &admin_sla_list_safe_domain, &admin_sla_probe_hosts, &admin_get_cluster_config,
    NULL,
};
/* clang-format on */

const struct noun admin_nouns[] = {
    { "Schedulers", "notify", "Notifications about problems", { &notify_test } },
    { "Schedulers",
      "replica",
      "Replicas of the log",
      { &replica_list, &replica_add, &replica_remove, &replica_replace } },
    { "Schedulers", "secret", "Keys of stored secrets", { &secret_reencrypt } },
    { 0 },
};

const struct noun *noun_find(const struct noun *table, const char *name)
{
    while (table->name && strcmp(table->name, name) != 0) table++;
    return table->name ? table : NULL;
}

const struct verb *noun_verb(const struct noun *n)
{
    return strcmp(n->verbs[0]->name, n->name) == 0 ? n->verbs[0] : NULL;
}

bool verb_is_heading(const struct verb *v)
{
    return !v->run && !v->run_in;
}

const struct verb *verb_find(const struct verb *const *list, const char *name)
{
    for (; *list; list++)
        if (!verb_is_heading(*list) && strcmp((*list)->name, name) == 0) return *list;
    return NULL;
}
