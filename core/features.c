/* All parts of the scheduler, in the order in which they hear of changes. core/platform/features.c adds its own. */
#include "core/cron/cron.h"
#include "core/deploy/deploy.h"
#include "core/replace/replace.h"
#include "core/replace/pulls.h"
#include "core/replace/surge.h"
#include "core/maintenance/maintenance.h"
#include "core/operation/operation.h"
#include "core/per_agent/per_agent.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/agents/black_holes.h"
#include "core/placement/agents/host_check.h"
#include "core/placement/fit/kept_ports.h"
#include "core/placement/placement.h"
#include "core/placement/volumes/directory_upkeep.h"
#include "core/placement/volumes/file_searches.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/quota/quota.h"
#include "core/record/record.h"
#include "core/restart/restart.h"
#include "core/sched/sched_impl.h"
#include "core/secrets/deleted.h"
#include "core/status/problems.h"
#include "core/status/secret_watch.h"
#include "core/status/status.h"
#include "core/tasks/creation.h"
#include "core/tasks/failed_checks.h"
#include "core/tasks/flapping.h"
#include "core/tasks/group_status.h"
#include "core/tasks/kills.h"
#include "core/tasks/passed_checks.h"
#include "core/tasks/reconcile.h"
#include "core/tasks/status.h"
#include "core/tasks/time_limit.h"
#include "core/update/update.h"
#include "core/usage/rows.h"
#include "core/volumes/volumes.h"

/* clang-format off */
const struct sched_feature *const sched_features[] = {
    &status_update_feature,
    &creation_feature,
    &volumes_feature,
    &kept_ports_feature,
    &placement_feature,
    &roster_feature,
    &absent_hosts_feature,
    &preemption_feature,
    &black_holes_feature,
    &host_check_feature,
    &storage_checks_feature,
    &directory_upkeep_feature,
    &file_searches_feature,
    &task_timers_feature,
    &kills_feature,
    &members_feature,
    &failed_checks_feature,
    &passed_checks_feature,
    &downloads_feature,
    &brake_feature,
    &full_disks_feature,
    &history_feature,
    &reconcile_feature,
    &task_stats_feature,
    &usage_stats_feature,
    &usage_feature,
    &surge_feature,
    &replace_feature,
    &outage_feature,
    &operation_feature,
    &pull_feature,
    &cron_feature,
    &update_feature,
    &update_history_feature,
    &handover_feature,
    &restart_feature,
    &unhealthy_feature,
    &per_agent_feature,
    &maintenance_feature,
    &maintenance_calendar_feature,
    &time_limit_feature,
    &record_feature,
    &stop_feature,
    &verdict_feature,
    &secret_watch_feature,
    &notices_feature,
    &deleted_secrets_feature,
    &problems_feature,
    &agent_problems_feature,
    &memory_kills_feature,
    NULL,
};
/* clang-format on */
