/* The statistics in the text format of Prometheus: the body of /metrics. admin/server/process/metrics.def says how each
 * one is named there. Its rates are left out, since Prometheus computes them. */
#ifndef AURORA_ADMIN_SERVER_PROCESS_METRICS_H
#define AURORA_ADMIN_SERVER_PROCESS_METRICS_H

#include "core/base/stats.h"

#define TYPE_METRICS "text/plain; version=0.0.4; charset=utf-8"

struct metrics_writer;

/* Shows at most max_job_series series of single jobs and roles, and never more than LIMIT_METRICS_JOB_SERIES. A
 * statistic without a row in the table becomes a comment, "# unlisted: name". */
struct metrics_writer *metrics_writer_new(int64_t max_job_series);
void metrics_writer_free(struct metrics_writer *w);
/* Writes the next batch, as stats_each() does. Returns whether another call must follow. */
bool metrics_write(struct metrics_writer *w, struct stats *s, struct stats_cursor *c);
/* The text so far. After the last batch, the body is the concatenation of these buffers. */
const struct buf *metrics_pieces(const struct metrics_writer *w, size_t *ret_n);
/* An estimate of the part of the body that grows with the number of metrics. */
size_t metrics_expected_bytes(const struct stats *s, int64_t max_job_series);

#endif
