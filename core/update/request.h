/* A wanted job, checked and compared with the job as it is. startJobUpdate, getJobUpdateDiff and core/deploy begin with
 * it. */
#ifndef AURORA_CORE_UPDATE_REQUEST_H
#define AURORA_CORE_UPDATE_REQUEST_H

#include "core/record/record.h"
#include "core/update/diff.h"

/* The agents that an update of a job with one instance per agent makes eligible. Their instances are additions of the
 * update, and so are watched, count as canaries, and are removed by a rollback.
 *
 * One update takes as many as the quota and -max_tasks_per_job allow, and at most LIMIT_STEP_CHANGED_TASKS. The others
 * are left to core/per_agent, like agents that join during the update. */
struct new_agents {
    struct str *hosts;
    int32_t *numbers; /* that the hosts have or will get, in ascending order; the two arrays are not parallel */
    uint32_t n;
};

/* `d` compares the present instances with the config. Changes nothing. The result is in `a`. */
struct new_agents new_agents_find(const struct sched *s, const struct config *config, const struct diff *d,
                                  struct arena *a);
/* Gives the hosts their numbers, in the step that has found them. */
void new_agents_number(struct sched *s, const struct new_agents *agents);

struct update_request {
    struct api_job_update_request *api; /* in storage form */
    struct config *config;              /* the task that it asks for; a counted reference */
    struct change_terms terms;
    int when_blocked; /* enum api_when_blocked; 0: the update follows Aurora's rules */
    struct new_agents new_agents;
    struct diff diff; /* what has to change */
};

/* These checks answer the command and return false if the request is not valid. */
/* A copy of what the client sent, which has a task. */
bool update_request_init(struct update_request *r, struct command *c, const struct api_job_update_request *sent);
/* What only matters if the update is carried out. Sets the strategy if the client has not. */
bool update_settings_ok(struct command *c, const struct update_request *r);
/* The ranges of updateOnlyTheseInstances in normalized settings. */
bool update_scope_ok(struct command *c, const struct api_task_config *task, const struct api_job_update_settings *s);
/* Validates the task and compares it. `why_no_cron` is the message for a cron job. */
bool update_request_accept(struct update_request *r, struct command *c, const char *why_no_cron);

/* Computes the diff of a valid request. It may replace the config by an equivalent one that instances have. */
void update_request_compare(struct update_request *r, struct sched *s, struct arena *a);
void update_request_release(struct update_request *r);
/* What to compare for a request whose config is known. */
struct diff_request update_request_diff(struct sched *s, const struct update_request *r);

/* cmd_update_start.c: carries out a request that has passed all of the above. Returns the update, in c->a; NULL after
 * an error, in a dry run, and if no instance has to change. */
struct api_job_update_summary *update_start(struct command *c, struct update_request r, struct str message);

/* Whether the job has one instance per agent, and would have none after the change. */
bool update_leaves_no_agent(const struct sched *s, const struct config *config, const struct diff *d);

/* carryover.c */
/* Adds the instances to carry to the request's diff, and removes its canaries if only the count changes. */
void carryover_adjust_request(struct command *c, struct update_request *r);
/* The part of the initial state that was carried; NULL: none. */
const struct api_instance_task_config *carryover_of(const struct api_job_update_instructions *in);

#endif
