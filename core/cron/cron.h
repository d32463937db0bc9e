/* Cron jobs: templates whose instances are created at the times of a schedule. */
#ifndef AURORA_CORE_CRON_CRON_H
#define AURORA_CORE_CRON_CRON_H

#include "core/cron/schedule.h"
#include "core/sched/command.h"

struct change_terms; /* core/record/record.h */

extern const struct sched_feature cron_feature;

/* Fills in the times of the next runs, in ms since the epoch, and returns their number. */
uint32_t cron_next_runs(const struct sched *s, struct str job, int64_t *times, uint32_t max);

/* The zone of the job's schedule; NULL if the job names one that this scheduler does not have. */
const struct zone *cron_zone_of(struct sched *s, const struct api_job_configuration *job);
/* Why the job does not run at the times of its schedule; unset if it does. */
struct str cron_zone_problem(struct sched *s, const struct api_job_configuration *job, struct arena *a);

/* Stores the template of a job that job_accept() has returned, and whose schedule is portable. */
void cron_schedule(struct command *c, struct api_job_configuration *job, const struct change_terms *terms);
/* Removes the job's template, if it has one. The caller reports that to the job's record. */
void cron_unschedule(struct sched *s, const struct api_job_key *key);

void cmd_schedule_cron_job(struct command *c);
void cmd_deschedule_cron_job(struct command *c);
void cmd_replace_cron_template(struct command *c);
void cmd_start_cron_job(struct command *c);

#endif
