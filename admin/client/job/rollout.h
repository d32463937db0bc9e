/* What `job run`, `revert`, `scale`, `stop` and `start` do after the scheduler has accepted their change. */
#ifndef AURORA_ADMIN_CLIENT_JOB_ROLLOUT_H
#define AURORA_ADMIN_CLIENT_JOB_ROLLOUT_H

#include "admin/client/lib/keys.h"

/* --detach and --timeout */
extern const struct option rollout_options[];
/* --full-watch */
extern const struct option full_watch_options[];

/* For a caller that follows several rollouts. */
struct rollout_result {
    struct buf json;       /* with --json, the outcome goes here instead of to standard output */
    bool awaits_promotion; /* only the canaries have been updated */
    bool is_service;       /* false with --detach */
    int32_t n_instances;   /* that are active, at the outcome */
};

/* Warns of --detach if there are several jobs. */
void rollout_warn_of_lost_order(uint32_t n_jobs);

struct rollout {
    struct cluster *cluster;
    const struct job_key *key;
    const struct api_apply_job_result *applied;     /* NULL after scaling or stopping */
    bool stops_job;                                 /* no instance is the goal */
    bool is_scaling;                                /* instances may have crashed before it */
    bool is_start;                                  /* the job exists already */
    const char *action;                             /* without `applied`, for --json */
    const struct api_job_status_result *before_run; /* of a cron job whose next run is the goal */
    int32_t deadline_ms;                            /* for progress; 0: that of the job's version */
    struct rollout_result *result;                  /* may be NULL */
};

/* Waits for the outcome and prints it. STATUS_FAILED if the job or its update fails. */
enum status rollout_follow(const struct rollout *r);
/* Replaces the outcome of a rollout that had succeeded. Returns STATUS_FAILED. */
enum status rollout_report_late_failure(const struct rollout *r, const struct api_job_status_result *status);

/* Calls a method that changes the stored job, and follows the rollout. Fills in `applied`. */
enum status rollout_call(struct rollout *r, enum api_method method, const void *args);
/* The status for a call on a stored job that has failed with `st`: STATUS_PARAMETER if there is no such job. */
enum status status_of_rejection(struct cluster *c, const struct job_key *key, enum status st);

/* Prints the fields that differ, one per line. */
void print_field_changes(const struct api_field_diff *fields, uint32_t n);

#endif
