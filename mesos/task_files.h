/* The files that the scheduler gives a task: tar archives, which the agent's fetcher downloads and unpacks. Their URLs
 * have a token that only a scheduler of this cluster can compute. An archive is made for each request, and is never
 * stored. core/launch/README.md explains why there are two. */
#ifndef AURORA_MESOS_TASK_FILES_H
#define AURORA_MESOS_TASK_FILES_H

#include "core/launch/placeholders.h"
#include "core/launch/sandbox.h"
#include "core/store/store.h"

#include "mesos/mesos.pb-c.h"

/* The task's id, a slash and the token follow. */
#define TASK_FILES_ROUTE "/taskfiles/"

struct task_files_source {
    struct str origin; /* of the scheduler, as agents reach it */
    struct str key;    /* store_files_key() */
};

enum task_archive {
    ARCHIVE_OF_SECRETS, /* fetched first, if task_downloads_secrets(): all content with secrets, under hidden names */
    ARCHIVE_OF_FILES,   /* fetched last, if plan->n_files: the other files, and hard links to those with secrets */
};

/* The token for a text, in hexadecimal. */
struct str task_files_sign(struct str key, struct str text, struct arena *a);
Mesos__CommandInfo__URI *task_files_uri(struct task_files_source from, const struct task *t, enum task_archive which,
                                        struct arena *a);
/* Finds the archive that a token is for. False if there is none. */
bool task_files_of_token(struct str key, const struct task *t, struct str token, enum task_archive *ret);

/* The values of an assigned task's placeholders, without secrets. */
struct placeholder_values task_placeholder_values(const struct task *t, struct arena *a);
/* Appends the archive. `secrets` is plan->secrets with values, for ARCHIVE_OF_SECRETS. ERR_TOO_BIG above
 * LIMIT_TASK_ARCHIVE_BYTES. */
int task_files_write(struct buf *out, const struct task *t, enum task_archive which, struct secret_list secrets);

#endif
