/* What `job run`, `job revert` and `job scale` do after the scheduler has accepted their change. */
#ifndef AURORA_ADMIN_CLIENT_JOB_ROLLOUT_H
#define AURORA_ADMIN_CLIENT_JOB_ROLLOUT_H

#include "admin/client/lib/keys.h"
#include "admin/client/lib/rpc.h"

/* --detach */
extern const struct option rollout_options[];

struct rollout {
    struct cluster *cluster;
    const struct job_key *key;
    const struct api_apply_job_result *applied; /* NULL after scaling */
    int64_t watch_ms;                           /* for how long the instances of a service must stay available */
    bool stops_job;                             /* no instance is the goal */
};

/* Waits for the outcome and prints it. STATUS_FAILED if the job or its update fails. */
enum status rollout_follow(const struct rollout *r);

/* Prints the fields that differ, one per line. */
void print_field_changes(const struct api_field_diff *fields, uint32_t n);

#endif
