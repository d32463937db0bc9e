/* What has happened lately, for pages that show a cluster at a glance: the latest changes that somebody may want to
 * know of, and how many tasks there were in each minute of the last day. It is made from
 * events, so every scheduler has it. */
#ifndef AURORA_ADMIN_API_EVENTS_DIGEST_H
#define AURORA_ADMIN_API_EVENTS_DIGEST_H

#include "admin/api/events/events.h"

/* States of tasks that mean the same to an observer. */
enum task_family { FAMILY_RUNNING, FAMILY_STARTING, FAMILY_WAITING, FAMILY_STOPPING, TASK_FAMILIES };

struct digest *digest_new(void);
void digest_free(struct digest *d);
/* Copies what it needs of the event. */
void digest_add(struct digest *d, const struct event *e);
/* The number of tasks now. The last one of each minute counts. */
void digest_sample(struct digest *d, int64_t now_ms, const uint32_t tasks[TASK_FAMILIES]);

/* Each appends a JSON value. */

/* An array: like changes of one job, or of hosts, within a minute are one. The newest first. */
void digest_write_changes(const struct digest *d, struct buf *out);
/* An object with time series of at most `points` values, from since_ms on. */
void digest_write_history(const struct digest *d, int64_t now_ms, int64_t since_ms, int64_t points, struct buf *out);

#endif
