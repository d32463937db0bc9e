/* What the handlers of RPC methods (core/methods.h) share. A handler reads its arguments, may change tasks through
 * core/tasks/tasks.h, and fills in the response, which is OK unless the handler calls command_fail(). */
#ifndef AURORA_CORE_SCHED_COMMAND_H
#define AURORA_CORE_SCHED_COMMAND_H

#include "core/sched/method.h"
#include "core/sched/sched_impl.h"

/* A call that may be repeated: core/sched/repeat.h. */
struct call_id {
    struct str key; /* unset: it may not */
    int64_t hash;
};

struct command {
    struct sched *s;
    const struct method *method;   /* NULL: a feature has given the command, and no caller waits for it */
    const char *name;              /* of the method, for metrics */
    struct str user;               /* the principal, or "UNSECURE"; may be unset */
    bool is_dry;                   /* it must check everything, and change nothing */
    bool explains_arguments;       /* see struct call_options */
    bool deploys_whole_role;       /* likewise */
    uint64_t cookie;               /* of the caller */
    const struct sched_event *ev;  /* NULL without a method, and in a later step; so are args */
    const void *args;              /* the method's struct of arguments, as the client sent it */
    struct arena *a;               /* memory that lives as long as the answer */
    struct api_response *response; /* with serverInfo and an empty list of details */
    bool deferred;                 /* answered by a later step: core/sched/long_command.h */
    bool awaits_agent;             /* core/sched/parked_calls.h */
    int64_t arrived_ms;            /* when the call first ran, on the monotonic clock; only with `ev` */
    struct call_id call;
    const struct api_job_key *revised; /* the job whose revision is in the answer; NULL: none */
    bool is_import;                    /* it checks a job only in order to fill a volume for it */
    struct usage quota_taken;          /* in a plan: how the jobs before it change what the role uses */
};

/* A command with which a feature changes a job in the name of a user. It has no request, so it may be passed only to
 * functions that read neither `ev` nor `args`, such as those of core/deploy/deployment.h. `name` is for metrics. */
struct command command_of_feature(struct sched *s, const char *name, struct str user);
/* A dry run with the user and the options of `c`, and a response of its own. */
struct command command_rehearsal(const struct command *c);
/* The command's user; unset without authentication. */
struct str command_author(const struct command *c);

/* Returns false unless this is a dry run. Then the answer says what the command would do. To be called after the last
 * check, before the first change. */
bool command_is_dry(struct command *c, const char *would, ...) __attribute__((format(printf, 2, 3)));
/* "1 task", "2 tasks". */
const char *command_count(struct command *c, uint32_t n, const char *noun);

/* Sets the response code and adds a message. Always returns false, so that a check can end with it. */
bool command_fail(struct command *c, enum api_response_code code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The usual failure: the request is not valid. */
#define REJECT(c, ...) command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST, __VA_ARGS__)
/* The code for an invalid argument to which Aurora responds with ERROR. On /api/v1 it is INVALID_REQUEST. */
enum api_response_code command_argument_error(const struct command *c);
/* Fails with that code. /api/v1 gets `why`, and other encodings get Aurora's message, which may be unset. Neither is
 * copied. */
bool command_fail_argument(struct command *c, const char *why, struct str in_aurora);
/* The same for a missing argument, which makes Aurora throw a NullPointerException without a message. */
bool command_fail_blank(struct command *c);
void command_note(struct command *c, const char *text);
/* Adds a warning to the response, unless it already has it. */
void command_warn(struct command *c, struct str text);
#define WARN(c, ...) command_warn(c, arena_strf((c)->a, __VA_ARGS__))
/* The response gets the job's present revision, even if it is sent in a later step. */
void command_fix_revision(struct command *c);
/* Returns false and answers ERROR_TRANSIENT while this process does not lead, unless the client accepts a stale answer.
 */
bool command_ready(struct command *c);
/* Returns false and answers ERROR if the job key is not valid. */
bool command_key_ok(struct command *c, const struct api_job_key *key);
/* Returns false and answers ERROR if the argument is unset or consists of blanks. */
bool command_not_blank(struct command *c, struct str arg);
/* A normalized copy of a struct that the client sent; NULL for NULL. */
void *command_normal(struct command *c, const struct tdesc *d, const void *obj);
/* Counts the items in an answer, or the tasks that a command changed. */
void command_workload(struct command *c, const char *prefix, int64_t n);
struct api_result *command_result(struct command *c);
/* The page of l that offset and limit of the query select; values that are not positive are ignored. */
struct task_list command_page(struct task_list l, const struct api_task_query *q);

/* For core/sched/long_command.c: a command that began in an earlier step, with an answer of its own. */
void command_resume(struct command *c, struct sched *s, const struct method *method, uint64_t cookie);
/* Sends the answer. */
void command_answer(struct command *c);

#endif
