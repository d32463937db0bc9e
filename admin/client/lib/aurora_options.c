#include "admin/client/lib/aurora_options.h"

#include "admin/client/lib/client.h"

#include <string.h>

/* Names stand between spaces. */
static const char OF_ALL_COMMANDS[] = "verbose skip-hooks bypass-leader-redirect";
static const struct {
    const char *command, *names;
} COMMANDS[] = {
    { "aurora job create", "bind open-browser read-json wait-until" },
    { "aurora job diff", "bind from read-json" },
    { "aurora job inspect", "bind raw read-json write-json" },
    { "aurora job kill",
      "batch-size bind config max-total-failures message no-batching open-browser read-json strict" },
    { "aurora job killall", "batch-size bind config max-total-failures message no-batching open-browser read-json" },
    { "aurora job list", "" },
    { "aurora job open", "" },
    { "aurora job restart", "batch-size bind config force healthcheck-interval-seconds max-per-instance-failures "
                            "max-total-failures open-browser read-json strict watch-secs" },
    { "aurora job status", "write-json" },
    { "aurora job add", "bind config open-browser read-json wait-until" },
    { "aurora update start", "bind healthcheck-interval-seconds message open-browser read-json strict wait" },
    { "aurora update pause", "message" },
    { "aurora update resume", "message" },
    { "aurora update abort", "message" },
    { "aurora update rollback", "message wait" },
    { "aurora update list", "status user write-json" },
    { "aurora update info", "write-json" },
    { "aurora update wait", "" },
    { "aurora cron schedule", "bind read-json" },
    { "aurora cron deschedule", "" },
    { "aurora cron start", "bind config open-browser read-json" },
    { "aurora cron show", "" },
    { "aurora quota get", "write-json" },
    { "aurora sla get-task-up-count", "durations" },
    { "aurora sla get-job-uptime", "percentiles" },
    { "aurora task run", "executor-sandbox ssh-options ssh-user threads" },
    { "aurora task ssh", "command executor-sandbox pid-file ssh-options ssh-user tunnels" },
    { "aurora task scp", "executor-sandbox scp-options" },
    { "aurora config list", "bind read-json" },
    { "aurora_admin get_cluster_config", "export sh" },
    { "aurora_admin get_scheduler", "" },
    { "aurora_admin host_activate", "filename hosts" },
    { "aurora_admin host_deactivate", "filename hosts" },
    { "aurora_admin host_drain", "filename grouping hosts override_duration override_percentage override_reason "
                                 "post_drain_script unsafe_hosts_file" },
    { "aurora_admin host_status", "filename hosts" },
    { "aurora_admin increase_quota", "" },
    { "aurora_admin prune_tasks", "env limit role states" },
    { "aurora_admin query", "force listformat shards states" },
    { "aurora_admin reconcile_tasks", "batch_size type" },
    { "aurora_admin scheduler_backup_now", "" },
    { "aurora_admin scheduler_commit_recovery", "" },
    { "aurora_admin scheduler_delete_recovery_tasks", "" },
    { "aurora_admin scheduler_list_backups", "" },
    { "aurora_admin scheduler_print_recovery_tasks", "" },
    { "aurora_admin scheduler_snapshot", "" },
    { "aurora_admin scheduler_stage_recovery", "" },
    { "aurora_admin scheduler_unload_recovery", "" },
    { "aurora_admin set_quota", "" },
    { "aurora_admin sla_host_drain", "default_duration default_percentage filename force_drain_timeout hosts" },
    { "aurora_admin sla_list_safe_domain",
      "exclude_file exclude_hosts grouping include_file include_hosts list_jobs min_job_instance_count override_file" },
    { "aurora_admin sla_probe_hosts", "filename grouping hosts min_job_instance_count" },
};

bool aurora_has_option(const char *command, const char *name)
{
    for (size_t i = 0; i < sizeof(COMMANDS) / sizeof(*COMMANDS); i++)
        if (strcmp(COMMANDS[i].command, command) == 0)
            return is_listed(str_c(name), OF_ALL_COMMANDS) || is_listed(str_c(name), COMMANDS[i].names);
    return false;
}
