/* Inside core/gate. */
#ifndef AURORA_CORE_GATE_GATE_IMPL_H
#define AURORA_CORE_GATE_GATE_IMPL_H

#include "core/base/map.h"
#include "core/gate/gate.h"

enum { GATE_IDLE_MS = 2 * 60 * 1000 }; /* after which the gate forgets what it is not asked about */
#define GATE_NEVER INT64_MIN

enum gate_check {
#define CHECK(name, ...) CHECK_##name,
#define CAUSE(...)
#include "core/gate/causes.def"
};

extern const struct gate_cause_row {
    const char *log_name, *noun;
    enum api_schedule_status to;
    unsigned checks; /* as bits */
} gate_causes[];

static inline bool gate_checks(const struct gate_request *q, enum gate_check check)
{
    return gate_causes[q->cause].checks >> check & 1;
}

struct gate {
    struct map jobs;
    struct map waits[TASK_STATES]; /* by the state that they lead to: a task may wait for an update and for a drain */
    struct map secrets;            /* successor.c */
    struct map surging;            /* jobs with extra instances: surge.c */
    struct coordinators *coordinators;
    sla_goal_fn goal_of;
    uint64_t n_reads; /* of secrets */
    bool is_closing;
};

/* Times are on the monotonic clock, or GATE_NEVER. */
struct gated_job {
    struct map_link by_text; /* first member */
    int64_t reconciled_ms;   /* when Mesos was asked about its tasks */
    int64_t waiting_ms;      /* since when it has been waiting for a replacement */
    struct gate_wait *stuck;
    struct sched_timer idle;
    char text[];
};

/* What a coordinator has been asked for one request, and what it has said. A zeroed one has neither. */
struct consent {
    const struct config *successor; /* of the request; only compared */
    uint64_t question;              /* the open one; 0: none */
    int64_t until_ms;               /* when its agreement expires, on the monotonic clock; 0: it has not agreed */
    struct sched_timer retry;       /* so that the other checks end before that */
    enum gate_cause cause;          /* of the request */
    bool owes_question;             /* the coordinator is asked once the other checks pass */
};

struct gate_wait {
    struct map_link by_task; /* first member */
    const struct task *task; /* a counted reference */
    enum gate_cause cause;
    enum gate_verdict verdict;
    struct buf why;
    struct room_wait room;
    fit_leaves_fn leaves; /* these two are those of the last request for room */
    void *arg;
    gate_ask_fn ask_again;
    struct sched_timer news;     /* calls ask_again */
    struct sched_timer recovery; /* the same, when a failed health check has become a sustained failure */
    bool is_deferred;            /* gate_defer() */
    uint64_t ticket;             /* of gate_check_launch() */
    struct consent consent;
    struct sched_timer idle;
    struct gated_job *stuck_in; /* NULL: it needs no attention */
    struct gate_wait *prev, *next;
};

/* waits.c */
struct gated_job *gated_job_of(struct sched *s, const struct job *j);
struct gate_wait *wait_find(const struct sched *s, const struct task *t, enum gate_cause cause);
/* Finds or adds one. wait_note() or gate_withdraw() must follow. */
struct gate_wait *wait_open(struct sched *s, const struct gate_request *q);
void wait_note(struct sched *s, struct gate_wait *w, enum gate_verdict v, struct str why);
void wait_set_stuck(struct sched *s, struct gate_wait *w, bool is_stuck);
/* A room_request.on_turn. */
void wait_on_turn(struct sched *s, struct room_wait *room, bool has_new_status);
void waits_on_task_changed(struct sched *s, const struct task_changed *c);
void waits_release(struct sched *s);

/* successor.c */
/* "With 2 CPUs, ..., it MISFIT or elsewhere" */
struct str successor_describe(struct sched *s, const struct config *config, const char *misfit);
void successor_release(struct sched *s);

/* budget.c */
/* Whether the job can do without the task. Starts the extras that this needs, but asks no coordinator. */
enum gate_verdict budget_check(struct sched *s, const struct gate_request *q);
/* Whether the job's limits and its coordinator have a say: the task is available, or may recover. */
bool budget_covers(const struct sched *s, const struct gate_request *q);
/* A preemption_budget_fn. */
int32_t budget_left(struct sched *s, const struct task *t);
/* Whether the states of the job's tasks are current. If not, Mesos is asked about them. */
bool gate_knows_what_runs(struct sched *s, const struct job *j);
/* Since when the instance of a task that does not run healthy has been in that condition. */
int64_t sla_outage_began_ms(struct sched *s, const struct task *t);

/* coordinator.c */
void coordinators_init(struct sched *s);
void coordinators_release(struct sched *s);
/* The last check, because a coordinator may act on its consent, as by handing over a primary. */
enum gate_verdict coordinator_check(struct sched *s, const struct gate_request *q, struct consent *consent);
/* Ends the agreement, if there is one. */
void consent_drop(struct sched *s, struct consent *consent);
/* Handles EV_COORDINATOR. */
void coordinator_answered(struct sched *s, const struct sched_event *ev);

/* coordinator_wire.c */
/* cluster/role/environment/name/instance */
struct str coordinator_task_key(const struct sched *s, const struct task *t, struct arena *a);
struct str coordinator_url(struct str url, struct str task_key, struct arena *a);
struct str coordinator_request(const struct task *t, struct str task_key, int64_t countdown_ms, struct arena *a);
/* Whether the answer is a JSON object in which the member `key` is true. */
bool coordinator_agrees(struct str answer, struct str key, struct arena *a);

#endif
