/* The statistics in the text format of Prometheus: the body of /metrics. admin/server/process/metrics.def says how each
 * one is named there. Its rates are left out, since Prometheus computes them. */
#ifndef AURORA_ADMIN_SERVER_PROCESS_METRICS_H
#define AURORA_ADMIN_SERVER_PROCESS_METRICS_H

#include "core/base/stats.h"

#define TYPE_METRICS "text/plain; version=0.0.4; charset=utf-8"

/* Shows at most max_job_series series of single jobs and roles. A statistic without a row in the table becomes a
 * comment, "# unlisted: name". */
void metrics_write(struct stats *s, int64_t max_job_series, struct buf *out);

#endif
