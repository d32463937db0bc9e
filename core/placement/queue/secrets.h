/* Obtains the values of secrets before a group's tasks are placed. While one is missing or unusable, the tasks stay
 * PENDING and preempt nothing. Values live only in the pending group and in its launches, never in the store.
 *
 * One read is in flight at a time, so a directory that hangs occupies one thread at most. */
#ifndef AURORA_CORE_PLACEMENT_QUEUE_SECRETS_H
#define AURORA_CORE_PLACEMENT_QUEUE_SECRETS_H

#include "core/launch/plan.h"
#include "core/sched/sched_impl.h"

struct group;

/* A read of the secrets that a config names, or of a single one. The caller owns it, and must cancel it before freeing
 * it. */
struct secret_request {
    const struct api_task_config *task;
    struct str role, name; /* of the single one, if `task` is NULL */
    uint64_t stamp;        /* of the stored secrets when the read began */
    /* The last result for the same config, which spares parsing the same values again. May be NULL. */
    const struct secret_list *earlier;
    /* Called once, in a later step. The result is valid during the call. */
    void (*done)(struct sched *s, struct secret_request *r, const struct secret_read *result);
    struct secret_request *prev, *next; /* in the queue; prev is NULL outside it */
};

struct group_secrets {
    struct secret_list list;
    struct str error; /* of the last read; unset: it succeeded */
    struct arena arena;
    int64_t fresh_until_ms;
    uint64_t stamp; /* of the read that gave the values */
    bool unused;    /* no attempt has used the last read */
    struct secret_request request;
};

struct secret_reads {
    struct secret_request *queue;
    struct secret_request *reading; /* the head of the queue while it is read; NULL if it was cancelled */
    uint64_t id;
    struct sched_timer timeout; /* set while a read is in flight */
};

/* The interval between reads while a secret is missing. */
enum { SECRETS_RETRY_MS = 2000 };

/* Each does nothing if the request already is in the queue, or outside it. */
void secrets_request(struct sched *s, struct secret_request *r);
void secrets_cancel(struct sched *s, struct secret_request *r);
/* Changes whenever one of these secrets is set or deleted in the store. */
uint64_t secrets_stamp(const struct sched *s, const struct api_job_key *job, struct secret_list list);
/* Cancels all requests. */
void secrets_release(struct sched *s);

/* Whether the group may be placed now. If not, a read is queued, whose success wakes the group. */
bool secrets_ready(struct sched *s, struct group *g);
/* Whether a stored secret has been set or deleted since the group's values were read. */
bool secrets_are_outdated(const struct sched *s, const struct group *g);
void secrets_on_read(struct sched *s, const struct secret_read *result);
void secrets_forget_group(struct sched *s, struct group *g);

/* ---- secret_warnings.c: each function must be the handler's last call ---- */

/* Warns if a task of this config would wait for a secret. */
void secrets_warn_of_missing(struct command *c, const struct api_task_config *task);
/* Warns if tasks would not get the stored value of this secret. */
void secrets_warn_of_file(struct command *c, struct str role, struct str name);

#endif
