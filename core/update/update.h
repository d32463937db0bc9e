/* Job updates: the instances of a job are replaced in groups, and put back if too many of the new ones fail. */
#ifndef AURORA_CORE_UPDATE_UPDATE_H
#define AURORA_CORE_UPDATE_UPDATE_H

#include "core/sched/command.h"

extern const struct sched_feature update_feature, update_history_feature;
extern const struct sched_feature handover_feature;

/* Stores an update and begins it. It must be complete and in storage form, apart from summary.state. No other update of
 * the job may be active. The first event gets its status and its time here. */
void update_begin(struct sched *s, const struct api_job_update *update, struct api_job_update_event first);

/* Lets the job's rolling update, if any, judge the task again. */
void update_review_task(struct sched *s, const struct task *t);

/* update_history.c: before an update of the job begins. Removes the oldest ones above LIMIT_JOB_UPDATES. */
void update_history_make_room(struct sched *s, const struct api_job_key *job);

/* cmd_update_start.c */
void cmd_start_job_update(struct command *c);
void cmd_get_job_update_diff(struct command *c);
/* cmd_update_control.c */
void cmd_pause_job_update(struct command *c);
void cmd_resume_job_update(struct command *c);
/* Gives an active update the user's consent to go on even if it is blocked. Its state stays as it is. */
void update_unblock(struct command *c, const struct api_job_update_key *key);
void cmd_promote_job_update(struct command *c);
void cmd_abort_job_update(struct command *c);
void cmd_rollback_job_update(struct command *c);
void cmd_pulse_job_update(struct command *c);
/* cmd_update_queries.c */
void cmd_get_job_update_summaries(struct command *c);
void cmd_get_job_update_details(struct command *c);

#endif
