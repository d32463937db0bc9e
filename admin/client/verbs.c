#include "admin/client/verbs.h"

#include <string.h>

const struct noun nouns[] = {
    { "job",
      "Create, watch and change jobs",
      { &job_create,  &job_status, &job_list,      &job_kill,   &job_killall, &job_restart,  &job_add,     &job_diff,
        &job_inspect, &job_export, &job_endpoints, &job_open,   &job_plan,    &job_run,      &job_history, &job_revert,
        &job_scale,   &job_stop,   &job_start,     &job_forget, &job_import,  &job_rebalance } },
    { "app",
      "Applications and their releases",
      { &app_list, &app_status, &app_history, &app_logs, &app_revert, &app_abort } },
    { "update",
      "Rolling updates",
      { &update_start, &update_pause, &update_resume, &update_abort, &update_rollback, &update_list, &update_info,
        &update_wait, &update_promote } },
    { "cron", "Cron jobs", { &cron_schedule, &cron_deschedule, &cron_start, &cron_show, &cron_list } },
    { "quota", "Quotas", { &quota_get } },
    { "sla", "Uptime of instances", { &sla_get_task_up_count, &sla_get_job_uptime } },
    { "task",
      "Output and sandboxes of instances",
      { &task_logs, &task_exec, &task_top, &task_files, &task_download, &task_run, &task_ssh, &task_scp } },
    { "run", "Run a one-off command", { &one_off_run } },
    { "config", "Job files", { &config_list } },
    { "route", "Host names of services", { &route_list, &route_renew, &route_ca } },
    { "volume",
      "Persistent volumes",
      { &volume_list, &volume_export, &volume_verify, &volume_import, &volume_backup, &volume_backups, &volume_restore,
        &volume_move, &volume_use, &volume_abort, &volume_delete } },
    { "secret", "Stored secrets", { &secret_set, &secret_list, &secret_delete } },
    { "token", "Logins for people and programs", { &token_create, &token_list, &token_revoke } },
    { "login", "Store a token for a cluster", { &token_login } },
    { "logout", "Remove the stored token", { &token_logout } },
    { "events", "Event stream", { &events } },
    { "status", "The cluster at a glance", { &cluster_status } },
    { "agent", "Agents", { &agent_list, &agent_drain, &agent_activate } },
    { "completion", "Completion for a shell", { &completion_script } },
    { NULL, NULL, { NULL } },
};

const struct noun admin_nouns[] = {
    { "notify", "Notifications about problems", { &notify_test } },
    { "replica", "Replicas of the log", { &replica_list, &replica_add, &replica_remove, &replica_replace } },
    { "secret", "Keys of stored secrets", { &secret_reencrypt } },
    { NULL, NULL, { NULL } },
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

const struct verb *const admin_commands[] = { &admin_check,
                                              &admin_query,
                                              &admin_prune_tasks,
                                              &admin_set_quota,
                                              &admin_increase_quota,
                                              &admin_host_deactivate,
                                              &admin_host_drain,
                                              &admin_sla_host_drain,
                                              &admin_host_status,
                                              &admin_host_activate,
                                              &admin_sla_list_safe_domain,
                                              &admin_sla_probe_hosts,
                                              &admin_offsite_backup_now,
                                              &admin_backup_now,
                                              &admin_list_backups,
                                              &admin_download_backup,
                                              &admin_stage_recovery,
                                              &admin_print_recovery_tasks,
                                              &admin_delete_recovery_tasks,
                                              &admin_commit_recovery,
                                              &admin_unload_recovery,
                                              &admin_snapshot,
                                              &admin_reconcile_tasks,
                                              &admin_get_cluster_config,
                                              &admin_get_scheduler,
                                              NULL };
