#include "core/platform/methods.h"

#include "core/platform/apps/destruction/destruction.h"
#include "core/platform/apps/release/release.h"
#include "core/platform/backup/offsite/offsite.h"
#include "core/platform/backup/transfer/transfer.h"
#include "core/platform/network/addresses/addresses.h"
#include "core/platform/network/certificates/certificates.h"
#include "core/platform/network/edges/edges.h"
#include "core/platform/network/traffic/traffic.h"

/* clang-format off */
const struct method platform_methods[API_METHODS] = {
    /* The scheduler's methods. The platform adds off-site copies to one, and shared directories to the other. */
    [API_METHOD_LIST_VOLUMES] = { .run = cmd_list_volumes_with_copies },
    [API_METHOD_DELETE_VOLUME] = { .run = cmd_delete_data },
    /* ReadOnlyScheduler */
    READS(GET_ROUTE_CA, .for_all_users = true, .needs_leader = true, .run = cmd_get_route_ca),
    READS(LIST_ROUTES, .for_all_users = true, .needs_leader = true, .job = "job", .role = "role",
          .checks_arguments = true, .run = cmd_list_routes),
    READS(LIST_APPLICATIONS, .for_all_users = true, .needs_leader = true, .role = "role", .optional = "role job",
          .run = cmd_list_applications),
    READS(GET_APPLICATION, .needs_leader = true, .job = "application", .is_for_application = true,
          .optional = "withChanges", .run = cmd_get_application),
    READS(GET_RELEASE, .needs_leader = true, .job = "application", .is_for_application = true,
          .optional = "number withChanges withFile", .run = cmd_get_release),
    READS(PLAN_RELEASE, .needs_leader = true, .job = "request.application", .is_for_application = true,
          .checks_arguments = true, .excludes_java = true, .run = cmd_plan_release),
    READS(GET_TASK_RELEASES, .for_all_users = true, .needs_leader = true, .job = "job", .run = cmd_get_task_releases),
    READS(GET_JOB_TRAFFIC, .for_all_users = true, .needs_leader = true, .job = "job", .run = cmd_get_job_traffic),
    /* AuroraSchedulerManager. A deployment may back data up, but not download, replace or delete it. */
    WRITES(START_RELEASE, .grant = BY_DEPLOY, .job = "request.application", .is_for_application = true,
           .also_for = "applyJob", .checks_arguments = true, .checks_in_steps = true, .excludes_java = true,
           .has_plan = true, .run = cmd_start_release),
    REMOVES(ABORT_RELEASE, .grant = BY_DEPLOY, .urgent = true, .job = "application", .is_for_application = true,
            .also_for = "applyJob", .optional = "number", .has_plan = true, .run = cmd_abort_release),
    REMOVES(REVERT_APPLICATION, .grant = BY_DEPLOY, .urgent = true, .job = "application", .is_for_application = true,
            .also_for = "applyJob", .optional = "number evenIfBlocked keepDataJobs fullWatch", .excludes_java = true,
            .has_plan = true, .run = cmd_revert_application),
    REMOVES(DESTROY_APPLICATION, .grant = BY_DEPLOY, .job = "application", .is_for_application = true,
            .also_for = "applyJob", .optional = "withData ifExists", .excludes_java = true,
            .run = cmd_destroy_application),
    WRITES(BACKUP_VOLUME, .grant = BY_DEPLOY, .job = "job", .optional = "instance shared stop live",
           .excludes_java = true, .run = cmd_backup_volume),
    READS(LIST_VOLUME_BACKUPS, .grant = BY_DEPLOY, .needs_leader = true, .job = "job", .optional = "instance shared",
          .run = cmd_list_volume_backups),
    WRITES(DELETE_VOLUME_BACKUPS, .job = "job", .optional = "shared", .excludes_java = true,
           .run = cmd_delete_volume_backups),
    WRITES(RESTORE_VOLUME, .job = "job",
           .optional = "instance shared source sourceInstance stop description rehearse copiedMs prefersNewDump",
           .excludes_java = true, .has_plan = true, .run = cmd_restore_volume),
    WRITES(EXPORT_VOLUME, .job = "job", .optional = "volumeId stop live shared copyId", .excludes_java = true,
           .run = cmd_export_data),
    WRITES(IMPORT_VOLUME, .job = "job", .optional = "stop description shared foreignDump preset", .excludes_java = true,
           .run = cmd_import_volume),
    WRITES(MOVE_VOLUME, .job = "job", .optional = "host", .excludes_java = true, .run = cmd_move_volume),
    WRITES(USE_VOLUME, .job = "job", .optional = "stop force shared", .excludes_java = true, .run = cmd_use_volume),
    WRITES(ABORT_VOLUME_TRANSFER, .job = "job", .optional = "shared rehearsal", .run = cmd_abort_volume_transfer),
    WRITES(RENEW_CERTIFICATE, .grant = BY_DEPLOY, .job = "job", .run = cmd_renew_certificate),
    /* AuroraAdmin */
    WRITES(BACKUP_OFFSITE, .excludes_java = true, .run = cmd_backup_offsite),
    READS(GET_EDGE_STATE, .grant = BY_EDGE, .is_for_machines = true, .needs_leader = true, .run = cmd_get_edge_state),
    READS(GET_ADDRESS_STATE, .is_for_machines = true, .needs_leader = true, .run = cmd_get_address_state),
    /* It stores nothing, and each edge calls it every second, so it is not audited as a write is. */
    READS(REPORT_TRAFFIC, .grant = BY_EDGE, .is_for_machines = true, .needs_leader = true, .also_for = "getEdgeState",
          .run = cmd_report_traffic),
    READS(GET_EDGE_CERTIFICATES, .grant = BY_EDGE, .is_for_machines = true, .needs_leader = true,
          .checks_arguments = true, .also_for = "getEdgeState", .run = cmd_get_edge_certificates),
};
/* clang-format on */
