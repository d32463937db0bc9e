/* What the files of this directory share. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_ADDRESSES_ADDRESSES_IMPL_H
#define AURORA_CORE_PLATFORM_NETWORK_ADDRESSES_ADDRESSES_IMPL_H

#include "core/platform/network/addresses/addresses.h"
#include "core/platform/network/addresses/range.h"
#include "core/base/limits.h"
#include "core/sched/feed.h"

enum subject_kind { ADDRESSED_JOB, ADDRESSED_MACHINE };

/* What machines are told about. It is the first member of a job or a machine. */
struct subject {
    struct feed_entry entry; /* first member; by the job's key, KEY/INSTANCE, or the machine's name, which has no '/' */
    enum subject_kind kind;
};

enum address_state {
    ADDRESS_NEW,     /* it has not been reviewed, and has no address */
    ADDRESS_WAITING, /* the range is full */
    ADDRESS_IN_USE,
    ADDRESS_FREED, /* it is kept for the job, so that clients that remember it reach no other one */
};

enum { WHOLE_JOB = -1 };

/* A job, or one of its instances. */
struct addressed_job {
    struct subject subject; /* first member */
    struct api_job_key *key;
    int32_t instance; /* or WHOLE_JOB */
    enum address_state state;
    uint32_t address; /* 0 while it is new or waits */
    int64_t freed_ms; /* wall clock */

    struct buf refused_caller; /* of the last call that the wall has refused; empty: none */
    int64_t refused_ms;        /* on the monotonic clock */

    struct map_link in_state; /* in `waiting` or `freed` */
    struct map_link in_queue;
    bool is_queued;
    bool is_surveyed; /* this leader has looked at the tasks that the job already had */
    struct arena arena;
};

/* The leader's memory. sched.addresses is NULL without the flag. */
struct addresses {
    struct address_range range;
    bool is_taken[RANGE_MAX_SIZE]; /* by offset in the range */
    uint32_t n_taken;
    struct map queue;          /* jobs whose address must be reviewed */
    struct map waiting, freed; /* the oldest first */
    struct map waiting_instances;
    struct sched_timer work, upkeep;
    bool is_ready; /* a new leader has reviewed all jobs */

    struct feed feed;   /* of subjects */
    uint32_t n_doubted; /* tasks that the brake held at the last upkeep */

    struct map machines;
    struct machine_sweep *sweep;
};

/* ---- state.c ---- */

/* Makes all machines fetch everything again if the brake's view has changed, which no change of a task announces. */
void addresses_follow_brake(struct sched *s);

/* ---- wall.c ---- */

/* Whether its processes run as the Unix user of its role. `task` may be NULL. */
bool config_has_role_user(const struct api_task_config *task);
bool wall_accepts_config(struct command *c, const struct api_task_config *task);
/* Adds who may call the job, and how its tasks are recognized. */
void wall_describe_job(struct command *c, const struct job *j, struct api_addressed_job *out);
/* Whether the task's container belongs behind the wall, where Docker binds its host ports. */
bool wall_confines(const struct sched *s, const struct task *t);
/* Of these tasks, one on each line, a live one that a restart would put behind the wall; or NULL. */
const struct task *wall_find_unconfined(const struct sched *s, struct str task_ids);
void wall_note_refusals(struct sched *s, const struct api_address_request *request);

/* ---- machines.c ---- */

/* Returns false with an error in the response. */
bool machines_note_call(struct command *c, const struct api_address_request *request);
struct api_addressed_machine machine_describe(const struct subject *machine, struct arena *a);
void machines_start(struct sched *s);
void machines_release(struct sched *s);

#endif
