/* An image is the store at one moment. Snapshots, backups and long answers read it while the store changes. An image
 * and what it shows never change, so other threads may read them while a reference is held; only the loop may take and
 * return references.
 *
 * Opening an image copies one pointer per page of the parts that it has (core/base/shared_array.h). No task is counted:
 * what leaves the store (a replaced version, a removed record) is kept by the newest image, and passed to the next
 * older one when that image is freed. An image without parts thus keeps everything alive that is stored now. */
#ifndef AURORA_CORE_STORE_IMAGE_H
#define AURORA_CORE_STORE_IMAGE_H

#include "core/store/rows.h"

enum image_part {
    IMAGE_JOBS = 1,    /* struct job_row */
    IMAGE_ROLES = 2,   /* struct role_row */
    IMAGE_UPDATES = 4, /* struct update_row */
    /* struct record_row */
    IMAGE_HOSTS = 8,
    IMAGE_QUOTAS = 16,
    IMAGE_CRON_JOBS = 32,
    IMAGE_MAINTENANCE = 64,
    IMAGE_ANSWERS = 128,
    IMAGE_JOB_VERSIONS = 256,
    IMAGE_JOB_RECORDS = 512,
    IMAGE_VOLUMES = 1024,
    IMAGE_SECRETS = 2048,
    IMAGE_OPERATIONS = 4096,
    IMAGE_FEATURE_RECORDS = 8192,
    IMAGE_TASKS = 16384,
};

/* image_list() sets all of this, and image_list_tasks() the tasks. */
struct image {
    /* Everything except the tasks, as a Snapshot with its timestamp, framework id and build properties. */
    struct api_snapshot rest;
    /* The tasks, in the order in which they were first stored. */
    const struct task *const *tasks;
    uint32_t n;
    /* Changes of hosts, and of what is neither host nor task, so far. Equal numbers in two images of a store mean that
     * the respective part of `rest` is the same. */
    uint64_t host_changes, other_changes;
};

/* `parts` is a set of enum image_part. The image has one reference. */
struct image *image_open(const struct store *s, unsigned parts);
/* The store must not have changed since the image was opened. */
void image_add_parts(struct image *i, unsigned parts);
/* An image for a snapshot or a backup. Only the timestamp and the metadata in `rest` are set until image_list(). */
struct image *image_open_all(const struct store *s, int64_t timestamp_ms);
/* Visits every task and record, unless that has been done. For the image's only reader, on any thread. */
void image_list(struct image *i);
/* Both, for callers without an event loop. */
struct image *image_take(const struct store *s, int64_t timestamp_ms);

/* Its rows or tasks. */
uint32_t image_count(const struct image *i, enum image_part part);
/* The first row or task at or after *at, which starts at 0 and is advanced. NULL: there are no more. */
const void *image_next_row(const struct image *i, enum image_part part, uint32_t *at);
const struct task *image_next_task(const struct image *i, uint32_t *at);
/* Sets `tasks` and `n`, unless they are set. For the image's only reader, on any thread. */
void image_list_tasks(struct image *i);
/* As store_query(), but only the first `max` results, always in the order in which they were first stored. */
struct task_list image_query(const struct image *image, const struct api_task_query *q, uint32_t max, struct arena *a);
/* As store_updates(). */
struct update_list image_updates(const struct image *image, const struct api_job_update_query *q, struct arena *a);

/* The jobs of one role, or of all. */
struct job_rows {
    uint32_t n;
    const struct job_row *copies; /* of a small role; NULL: the image has the rows */
    const struct image *image;
    struct str role;
    uint32_t at;
};
/* As image_add_parts(), but costs little for a role with few jobs. An unset role means all. */
struct job_rows job_rows_of_role(struct image *i, struct str role, struct arena *a);
/* Only that job, if it exists. */
struct job_rows job_rows_of_job(const struct store *s, const struct api_job_key *key, struct arena *a);
/* The next row; NULL: there are no more. It may be of another role. */
const struct job_row *job_rows_next_any(struct job_rows *jobs);
static inline bool job_rows_has(const struct job_rows *jobs, const struct job_row *row)
{
    return !jobs->role.p || str_eq(row->job.key.role, jobs->role);
}
/* The next row of the role. */
const struct job_row *job_rows_next(struct job_rows *jobs);

/* The memory of the image's parts, which become its own as the store changes. i may be NULL. */
size_t image_bytes(const struct image *i);
/* Takes one more reference and returns i. */
struct image *image_ref(struct image *i);
/* Returns a reference. i may be NULL. */
void image_unref(struct image *i);

#endif
