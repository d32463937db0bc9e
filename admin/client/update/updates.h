/* Job updates: what several verbs of `aurora update` ask and print. */
#ifndef AURORA_ADMIN_CLIENT_UPDATE_UPDATES_H
#define AURORA_ADMIN_CLIENT_UPDATE_UPDATES_H

#include "admin/client/lib/keys.h"
#include "admin/client/lib/rpc.h"

/* Those that fit the query, and are in this set of core/store/update_status.h; 0: in any state. */
enum status update_summaries(struct cluster *c, struct api_job_update_query q, uint32_t states,
                             struct api_get_job_update_summaries_result *ret);
/* The update of the job that has not ended. NULL if there is none. */
enum status update_find_active(struct cluster *c, const struct api_job_key *job, struct api_job_update_key **ret);
/* The whole update. NULL if there is none with this key. */
enum status update_details(struct cluster *c, struct api_job_update_key *key, struct arena *a,
                           const struct api_job_update_details **ret);
/* Whether the update goes on, or can. */
bool update_is_active(enum api_job_update_status s);
/* "ROLLING_FORWARD" */
const char *update_status_text(enum api_job_update_status s);
/* "2026-12-19T21:30:05", in UTC: how Aurora's client writes times of updates in JSON. */
const char *utc_text(int64_t ms);
/* Appends "0-3,7-7", after a comma if there is text before. */
void add_ranges(struct buf *out, const struct api_range *v, uint32_t n);
/* The instances of such a text, in order. Releases it. */
struct job_key ranges_read(struct buf *text);
/* `"job":"cluster/role/environment/name","id":"..."`, in client.arena. */
const char *update_key_fields(const char *cluster, const struct api_job_update_key *key);

/* ---- update_wait.c ---- */

struct update_progress {
    bool backwards;               /* it rolls back; only the instances that it has touched count */
    uint32_t total, done, failed; /* instances */
};
struct update_progress update_progress_of(const struct api_job_update_details *d);

/* Waits for the end of the update and shows how it goes. STATUS_OK if it ends with `wanted`, ROLLED_FORWARD or
 * ROLLED_BACK; STATUS_FAILED if it ends with the other one, otherwise STATUS_UNKNOWN. */
enum status update_wait_for(struct cluster *c, struct api_job_update_key *key, enum api_job_update_status wanted);

#endif
