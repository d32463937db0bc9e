/* The job of `aurora run`: its file, and the process that creates and removes it. */
#ifndef AURORA_ADMIN_CLIENT_TASK_ONE_OFF_JOB_H
#define AURORA_ADMIN_CLIENT_TASK_ONE_OFF_JOB_H

#include "admin/client/lib/tasks.h"

struct one_off {
    struct job_key key, like; /* like.cluster is NULL without --like */
    struct texts command, variables, secrets;
    const char *image, *cpus, *ram, *disk, *gpus;
    int64_t timeout_secs; /* 0: none */
    bool keep;
};

/* The job file, in client.arena. */
enum status one_off_write_file(struct cluster *c, const struct one_off *job, struct str *ret);

/* Starts the keeper, a process in a session of its own that creates the job. When this process exits, in whatever way,
 * the keeper kills the job and forgets it. Since it does both, they cannot overtake each other. keeper_await() has it
 * do so now. */
enum status one_off_create(struct cluster *c, const struct one_off *job, struct str file);

#endif
