/* What `job run`, `job plan` and `aurora app` share. The scheduler executes a release; the client only shows it. */
#ifndef AURORA_ADMIN_CLIENT_JOB_RELEASE_H
#define AURORA_ADMIN_CLIENT_JOB_RELEASE_H

#include "admin/client/lib/rpc.h"

/* Calls a method that returns a release, and prints its remarks. */
enum status release_call(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat,
                         const struct api_release_result **ret);

enum release_goal { GOAL_SUCCESS, GOAL_ROLLBACK };

/* Prints a line for each job, and the outcome. STATUS_FAILED or STATUS_REPLACED if that is not the goal. */
enum status release_follow(struct cluster *c, const struct api_release_result *started, enum release_goal goal);

struct revert_options {
    int number; /* 0 lets the scheduler choose the release */
    const char *message;
    bool keep_data_jobs;
};
/* `app revert`. It follows the options of consent.h. */
enum status release_revert(struct cluster *c, struct api_job_key key, struct revert_options options);

/* NULL: none. */
const struct api_release *release_last_failed(const struct api_application *app);
/* Prints what the job of the last failed release, or its update, has said, and the tail of the output. */
void release_print_last_failure(struct cluster *c, const struct api_application *app, const char *heading);
/* Separated by spaces, in client.arena. */
const char *addresses_text(const struct str *addresses, uint32_t n);
/* "rolling back" for ROLLING_BACK. */
const char *enum_words(const struct tenum *e, int32_t value);

/* app.c. Returns STATUS_PARAMETER if there is no such application. */
enum status application_fetch(struct cluster *c, struct api_job_key key, bool with_changes,
                              const struct api_application **ret);

/* The application with this key in the list, which may be NULL; or NULL. */
const struct api_application *application_among(const struct api_applications_result *all,
                                                const struct api_job_key *key);

/* Does what `aurora app status` does. */
enum status app_show_status(struct cluster *c, struct api_job_key key);

#endif
