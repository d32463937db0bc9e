/* Prints and follows the output of jobs, for `task logs` and `app logs`. Those only select the jobs. */
#ifndef AURORA_ADMIN_CLIENT_TASK_LOGS_H
#define AURORA_ADMIN_CLIENT_TASK_LOGS_H

#include "admin/client/lib/clusters.h"
#include "admin/client/lib/keys.h"

struct log_options {
    const char *file, *sidecar;
    int tail;         /* -1: not given */
    int64_t since_ms; /* 0: not given */
    int64_t until_ms; /* the last one that counts; likewise */
    bool follow, all, previous, by_time;
};
extern struct log_options log_options;
/* Those of both subcommands. */
extern const struct option log_range_options[];

/* How a job was selected, which decides how its lines begin and whether it may lack tasks. */
enum log_source {
    LOG_ONLY_KEY,
    LOG_ONE_OF_KEYS,
    LOG_SET,         /* by a file or a pattern */
    LOG_PAST_OF_SET, /* by a pattern, but without an active task: only --since and --follow read it */
    LOG_APPLICATION,
};
/* Copies the key, except for its instances. Ignores a job that it has. */
void logs_add_job(const struct job_key *key, struct cluster *cluster, enum log_source source);

struct log_selector {
    const struct verb *verb;
    /* These call logs_add_job(): the first at the start, the second repeatedly with --follow. */
    enum status (*select)(void);
    enum status (*select_new)(void);
    bool outlasts_tasks; /* --follow goes on while no task is active */
};
enum status logs_run(const struct log_selector *selector);

#endif
