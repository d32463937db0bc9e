/* Changes of the maintenance of hosts. */
#ifndef AURORA_ADMIN_CLIENT_OPERATOR_MAINTENANCE_H
#define AURORA_ADMIN_CLIENT_OPERATOR_MAINTENANCE_H

#include "admin/client/lib/tasks.h"
#include "admin/client/operator/admin.h"

struct host_statuses {
    struct api_host_status *v; /* in client.arena */
    uint32_t n;
};

/* Calls startMaintenance, drainHosts, maintenanceStatus or endMaintenance. The result has no unknown hosts. */
enum status maintenance_change(struct cluster *c, enum api_method method, struct hosts *hosts,
                               struct host_statuses *ret);
/* The default of --force_drain_timeout. */
#define DRAIN_TIMEOUT_SECS (INT64_C(7) * 86400)
/* Calls slaDrainHosts with a default policy. */
enum status maintenance_sla_drain(struct cluster *c, struct hosts *hosts, struct sla sla, int64_t timeout_secs,
                                  struct host_statuses *ret);
/* Makes a dry run of such a drain, with the defaults of `aurora agent drain`. */
enum status maintenance_plan_drain(struct cluster *c, struct hosts *hosts, struct api_response **ret);
/* For jobs without an SLA policy. */
#define DEFAULT_DRAIN_SLA ((struct sla){ 95, INT64_C(30) * 60 })
/* The active tasks on these hosts. */
enum status maintenance_find_tasks(struct cluster *c, const struct hosts *group, struct arena *a, struct tasks *ret);
enum status maintenance_count_tasks(struct cluster *c, const struct hosts *group, uint32_t *ret);
/* The instances that no other host can run; Java Aurora reports none. Later warnings about them are not printed. */
const struct api_pinned_instances_result *maintenance_find_pinned(struct cluster *c, const struct hosts *hosts);
/* Warns of these instances, for a drain without a plan. */
void maintenance_warn_pinned(struct cluster *c, const struct hosts *hosts);
/* NULL if the host is unknown. */
const struct api_host_status *maintenance_of(const struct host_statuses *l, struct str host);
/* Prints why drains are blocked to standard error, except for reasons that are in `before`, which may be NULL. */
void maintenance_say_blocked(const struct host_statuses *now, const struct host_statuses *before);
/* Warns of each host that is unknown. */
void maintenance_warn_unknown(const struct hosts *hosts, const struct host_statuses *l);

#endif
