/* Shows why a job waits or fails, from the scheduler's getJobStatus and explain. A Java scheduler
 * lacks these methods, so nothing here makes a subcommand fail. */
#ifndef AURORA_ADMIN_CLIENT_LIB_DIAGNOSIS_H
#define AURORA_ADMIN_CLIENT_LIB_DIAGNOSIS_H

#include "admin/client/lib/keys.h"
#include "admin/client/lib/rpc.h"

/* One attempt, without a message. The result is empty after any error. */
struct api_result diagnosis_try(struct cluster *c, enum api_method method, const void *args, struct arena *a);
/* The same for the dry run of a method that changes something. */
struct api_result diagnosis_try_dry_run(struct cluster *c, enum api_method method, const void *args, struct arena *a);
/* Of the job, or of the instances in the key. NULL if the scheduler does not provide it. */
const struct api_job_status_result *diagnosis_fetch(struct cluster *c, const struct job_key *key, struct arena *a);

/* These append lines, or nothing if there is nothing to say. */
void diagnosis_add_pending(struct buf *out, struct cluster *c, const struct api_job_status_result *status);
/* Why the checks of the first few unavailable instances fail. It asks their agents. `status` may be NULL. */
void diagnosis_add_checks(struct buf *out, struct cluster *c, const struct api_job_status_result *status);
/* The tail of the task's output. */
void diagnosis_add_output(struct buf *out, struct cluster *c, const struct api_task_exit *e);
/* The exit, and the tail of the task's output. */
void diagnosis_add_exit(struct buf *out, struct cluster *c, const struct api_task_exit *e);
/* Appends the JSON fields "status", "explanation" and "output", each after a comma. `e` may be NULL. */
void diagnosis_add_json(struct buf *out, struct cluster *c, const struct api_job_status_result *status,
                        const struct api_task_exit *e);
/* Prints the last and the next runs. */
void diagnosis_print_runs(const struct api_job_status_result *status);
/* Appends the label and the text as one line, or wrapped on a terminal. */
void diagnosis_add_line(struct buf *out, const char *label, struct str text);

/* A deployment that goes well mentions a wait only once it has lasted so long, in real time. */
enum { QUIET_DEPLOYMENT_MS = 20 * 1000 };

/* For each round of a wait: says "Waiting for GOAL" and the cause on standard error, unless that is what it said
 * last. */
void diagnosis_report_wait(struct cluster *c, const struct job_key *key, const char *goal);
/* Shows the job's last failure on standard error, if the job is failing or has failed. Only once per process. */
void diagnosis_report_failure(struct cluster *c, const struct job_key *key);
/* The summary of the job if that call has found it failing, failed or stopped; otherwise NULL. */
const char *diagnosis_trouble(void);
/* The last failure if it happened during this update, or NULL. `status` may be NULL. */
const struct api_task_exit *diagnosis_update_failure(const struct api_job_status_result *status,
                                                     const struct api_job_update_details *update);
/* diagnosis_add_exit() on standard error. */
void diagnosis_report_exit(struct cluster *c, const struct api_task_exit *e);
/* A progress bar is on the terminal's current line, so the next report must start a new one. */
void diagnosis_note_open_line(void);

/* Whether the instance fails its health check. */
bool diagnosis_is_unhealthy(const struct api_instance_status *i);

#endif
