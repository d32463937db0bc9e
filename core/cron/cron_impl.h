/* Inside core/cron: the table of cron jobs, and their runs. */
#ifndef AURORA_CORE_CRON_CRON_IMPL_H
#define AURORA_CORE_CRON_CRON_IMPL_H

#include "core/base/map.h"
#include "core/cron/cron.h"
#include "core/sched/plan.h"

/* There is one for each stored template while this process leads. */
struct cron_job {
    struct map_link by_text; /* first member; role/environment/name */
    const struct job *job;   /* in the store, as long as the template is */
    struct schedule schedule;
    const struct zone *zone;
    struct timer next; /* in cron.times; not set if the schedule never comes */
    /* Set while a run waits for the tasks of an earlier one to end, or must choose which of them decides. */
    struct sched_timer waiting;
    bool is_at_gate; /* it may not kill them yet */
    int64_t backoff_ms;
};

enum cron_counter {
    CRON_TRIGGERS,
    CRON_MISFIRES,
    CRON_PARSE_FAILURES,
    CRON_COLLISIONS,
    CRON_CONCURRENT_RUNS,
    CRON_LAUNCH_FAILURES,
    CRON_COUNTERS
};

struct cron {
    struct map jobs;
    struct timers times;     /* on the wall clock */
    struct sched_timer tick; /* when to look at them */
    int64_t looked_ms;       /* the wall clock at the last look */
    bool loaded;
    int64_t newest_event_ms; /* of the tasks that were announced to a new leader */
    struct stat *counters[CRON_COUNTERS];
    struct zone *zones; /* by index in the zone database; n is 0 until a zone is parsed */
    struct arena zone_arena;
};

/* cron.c */
/* Adds the job, or changes its schedule, after its template has been stored. */
void cron_job_put(struct sched *s, const struct api_job_key *key);
/* A run that waits for the end of an earlier one is given up. */
void cron_job_remove(struct sched *s, struct cron_job *j);
struct cron_job *cron_job_find(const struct sched *s, struct str job);
void cron_count(struct sched *s, enum cron_counter c);

/* run.c */
/* False if the template's tasks belong to another job. Aurora and earlier releases stored such templates. They do not
 * run, because their author's permission for that job was never checked. */
bool cron_keys_agree(const struct cron_job *j);
/* Starts a run, unless the collision policy forbids it or an earlier run is still being started. Unless
 * `even_if_blocked` is set, it kills the earlier run only when it could start. */
void cron_trigger(struct sched *s, struct cron_job *j, bool even_if_blocked);
/* What that would do for a user who starts the job. */
void cron_plan_start(struct command *c, struct call_plan *plan, const struct cron_job *j);
/* Something has changed for the run that is waiting at the gate, if there is one. */
void cron_review_wish(struct sched *s, struct cron_job *j);
/* Gives up a run that is waiting at the gate. */
void cron_leave_gate(struct sched *s, struct cron_job *j);
/* For a new leader: goes on with a run that was waiting at the gate, or for the old tasks to terminate. */
void cron_resume(struct sched *s, struct cron_job *j);

#endif
