/* The table of all verbs. To add one, define a `const struct verb` in a file of its group, declare it here, and enter
 * it in verbs.c. */
#ifndef AURORA_ADMIN_CLIENT_VERBS_H
#define AURORA_ADMIN_CLIENT_VERBS_H

#include "admin/client/lib/options.h"

#define FROM_AURORA "For scripts and habits from Apache Aurora"

/* A list of verbs also has the headings of its help, which have only a summary. */
bool verb_is_heading(const struct verb *v);
/* The last heading of a list, if it has such verbs. */
extern const struct verb from_aurora;
/* NULL if the list lacks it. */
const struct verb *verb_find(const struct verb *const *list, const char *name);

struct noun {
    const char *heading; /* in the help; nouns with the same one are adjacent */
    const char *name;
    const char *summary;
    const struct verb *verbs[32]; /* ends with NULL */
};

/* `aurora NOUN VERB`, or only `aurora NOUN` if its only verb has the same name. Ends with a noun without a name. */
extern const struct noun nouns[];
/* The verb that is its own noun, or NULL. */
const struct verb *noun_verb(const struct noun *n);
/* `aurora_admin COMMAND`. Ends with NULL. */
extern const struct verb app_list, app_logs, app_status, app_history, app_restart, app_revert, app_abort, app_destroy;
extern const struct verb *const admin_commands[];
/* `aurora_admin NOUN VERB`. Ends with a noun without a name. */
extern const struct noun admin_nouns[];
/* The noun of that name in one of the two tables, or NULL. */
const struct noun *noun_find(const struct noun *table, const char *name);

extern const struct verb job_add, job_create, job_diff, job_endpoints, job_export, job_inspect, job_kill, job_killall,
    job_list, job_open, job_restart, job_status;
extern const struct verb update_abort, update_info, update_list, update_pause, update_resume, update_rollback,
    update_start, update_wait;
extern const struct verb job_history, job_plan, job_revert, job_run, job_scale, update_promote;
extern const struct verb job_forget, job_import, job_rebalance, job_start, job_stop, job_usage;
extern const struct verb agent_activate, agent_drain, agent_list, cluster_status, completion_script;
extern const struct verb volume_abort, volume_delete, volume_export, volume_import, volume_list, volume_move,
    volume_use, volume_verify;
extern const struct verb route_list, route_renew, route_ca;
extern const struct verb secret_copy, secret_delete, secret_list, secret_reencrypt, secret_restore, secret_set;
extern const struct verb token_create, token_list, token_login, token_logout, token_revoke;
extern const struct verb notify_test;
extern const struct verb replica_add, replica_list, replica_remove, replica_replace;
extern const struct verb cron_deschedule, cron_list, cron_schedule, cron_show, cron_start;
extern const struct verb config_list, events, quota_get, sla_get_job_uptime, sla_get_task_up_count;
extern const struct verb one_off_run, task_download, task_exec, task_files, task_logs, task_run, task_scp, task_ssh,
    task_top;
extern const struct verb admin_offsite_backup_now, volume_backup, volume_backups, volume_restore;
extern const struct verb admin_download_backup;
extern const struct verb admin_backup_now, admin_check, admin_commit_recovery, admin_delete_recovery_tasks,
    admin_get_cluster_config, admin_get_scheduler, admin_host_activate, admin_host_deactivate, admin_host_drain,
    admin_host_status, admin_increase_quota, admin_list_backups, admin_print_recovery_tasks, admin_prune_tasks,
    admin_query, admin_reconcile_tasks, admin_set_quota, admin_sla_host_drain, admin_sla_list_safe_domain,
    admin_sla_probe_hosts, admin_snapshot, admin_stage_recovery, admin_unload_recovery;

#endif
