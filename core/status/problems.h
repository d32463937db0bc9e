/* The one list of problems, of jobs and of the cluster. `aurora status`, `aurora_admin check`, the web interface, the
 * metrics and notifications read it, and look for none themselves.
 *
 * Only a leader has problems. The list is not stored: a new leader begins with an empty one and finds them again, under
 * the same ids. A problem is listed within seconds; a reader that wakes a person waits until it has lasted.
 *
 * A reason never quotes an executor's message or the value of a secret, so every user who may see that a job exists may
 * read it. It does contain names that users and agents have chosen. */
#ifndef AURORA_CORE_STATUS_PROBLEMS_H
#define AURORA_CORE_STATUS_PROBLEMS_H

#include "core/base/cursor.h"
#include "core/sched/sched.h"

enum problem_kind {
#define PROBLEM(constant, ...) PROBLEM_##constant,
#include "core/status/problem_kinds.def"
    PROBLEM_KINDS
};

/* What problem.subject names. */
enum problem_subject {
    SUBJECT_CLUSTER,   /* nothing: it is "" */
    SUBJECT_SCHEDULER, /* HOST:PORT */
    SUBJECT_AGENT,     /* its host */
    SUBJECT_JOB,       /* ROLE/ENVIRONMENT/NAME */
};

struct problem_kind_info {
    const char *name;  /* "job_crashing" */
    const char *title; /* "Service keeps crashing" */
    enum problem_subject subject;
    enum api_problem_level level;
    int warm_up_secs;
};
extern const struct problem_kind_info problem_kinds[PROBLEM_KINDS];

/* Only the reason changes while a problem lasts. */
struct problem {
    struct str id; /* "NAME/SUBJECT", or the kind's name alone for the cluster */
    enum problem_kind kind;
    struct str subject;
    int64_t since_ms;  /* wall clock. From the stored state if that tells, or else when this leader found it. */
    struct str reason; /* sentences; at most LIMIT_PROBLEM_REASON_BYTES */
    struct str path;   /* of its page in the web interface, such as /scheduler/shop/prod/web */
};

extern const struct sched_feature problems_feature;

/* ---- reading. A pointer is valid until the caller returns to the event loop. ---- */

/* Whether this leader has had the time to find all problems of the kind. Until then, the absence of one that its
 * predecessor had does not mean that it has ended. mono_ms is the clock of events. */
bool problems_are_complete(const struct sched *s, enum problem_kind kind, int64_t mono_ms);

/* NULL: there is none. */
const struct problem *problem_find(const struct sched *s, struct str id);
const struct problem *problem_of(const struct sched *s, enum problem_kind kind, struct str subject);
uint32_t problems_count(const struct sched *s, enum problem_kind kind);

/* A walk in the order in which they were found; NULL is the end. There may be several for each job and agent, so take
 * LIMIT_READ_ROWS in one event-loop iteration. A walk that is abandoned needs cursor_end(). */
void problems_walk(const struct sched *s, struct cursor *c);
const struct problem *problems_next(struct cursor *c);

/* ---- reporting. It changes no stored state and no decision, so the server may report between steps. ---- */

/* Begins the problem, or replaces its reason. An unset reason ends it, if there is one. Strings are copied. */
void problem_set(struct sched *s, enum problem_kind kind, struct str subject, int64_t since_ms, struct str reason);
void problem_end(struct sched *s, enum problem_kind kind, struct str subject);
/* This leader has examined every job, or every agent, once. */
void problems_note_examined(struct sched *s, enum problem_subject subject);

#endif
