/* What a cause asks of the engine, and what becomes of it: see README.md. */
#ifndef AURORA_CORE_REPLACE_REPLACEMENT_H
#define AURORA_CORE_REPLACE_REPLACEMENT_H

#include "core/base/map.h"
#include "core/placement/fit/room_wait.h"

enum gate_cause {
#define CHECK(...)
#define RIVAL(...)
#define CAUSE(name, ...) GATE_##name,
#include "core/replace/causes.def"
};

/* The causes of one party are variants of each other. An instance has at most one replacement of each party. */
enum replacement_party {
    PARTY_UPDATE,
    PARTY_CATCH_UP,
    PARTY_RESTART,
    PARTY_TRANSFER,
    PARTY_UNHEALTHY,
    PARTY_DRAIN,
    PARTY_CRON,
    PARTIES
};

/* The extra instances that must stand in for the task: core/replace/surge.h. */
struct surge_terms {
    int32_t n;             /* how many extras the job gets; 0: it needs none */
    struct config *config; /* the config of the extras that are started */
    int64_t watch_ms;      /* for how long an extra must have been available */
    bool ends_with_check;  /* as in struct watch */
    /* If not 0, only an extra with `config` lets the task stop, and this is the limit for extras of all configs. Extras
     * with other configs still stand in for instances that are down. */
    int32_t limit_with_others;
    /* Whether an unavailable instance needs no extra in its place. NULL stands for surge_gave_up_on(). */
    bool (*is_excused)(struct sched *s, const struct task *t, const void *arg);
    const void *arg;
};

/* What the instance's next task must show. */
struct watch {
    bool is_wanted;     /* false: the replacement ends with the stop */
    int64_t ms;         /* for how long it must be available */
    bool needs_contact; /* Mesos must have been connected for that long too, since a failure may have gone unreported */
    int64_t since_ms;   /* on the wall clock; earlier failures do not count */
    int64_t max_failures;
    bool ends_with_check;     /* task_has_lasted() decides, and not the time alone */
    bool counts_each_failure; /* as in Aurora; false: a single failure that may be the agent's fault is ignored */
    bool judges_requests;     /* update.max_error_rate applies */
    bool needs_edge;          /* with routes, an edge must reach it, unless none is current */
    int64_t patience_ms;      /* the task must be available within this time after since_ms; 0: no limit */
};

/* Whether it is the instance's turn. */
enum replacement_turn {
    REPLACE_NOW,
    REPLACE_COLLECTS, /* its successor waits for room, while the cause turns to other instances */
    REPLACE_DELAYED,  /* nothing happens until the next review */
    REPLACE_DROPPED,
};

struct replacement;

/* The engine calls these when it goes on by itself, and never from replacement_start() or replacement_follow(). Any may
 * be NULL. */
struct replacement_hooks {
    /* Before each attempt: brings r->request up to date. It must not make or withdraw a replacement. */
    void (*review)(struct sched *s, struct replacement *r);
    /* The engine has stopped the task, in this step. */
    void (*on_stop)(struct sched *s, struct replacement *r);
    /* After any other attempt, at a new stage, and now and then while the next task is pending or unhealthy. */
    void (*on_news)(struct sched *s, struct replacement *r);
};

/* A cause's request to stop one task. It does not contain the job's limits, which the engine reads itself. */
struct replacement_request {
    enum gate_cause cause;
    enum replacement_turn turn;
    const struct task *task;  /* the task to stop */
    struct str message;       /* for the task's event */
    struct config *successor; /* set by a cause that kills the task; NULL: none. Other causes keep the config. */
    struct str target;        /* with ROOM_FIRST: the successor's host. It must last as long as the replacement. */
    bool even_if_blocked;     /* the user accepts a successor or an extra that cannot start */
    int32_t batch;            /* how many instances the cause replaces at a time */
    int64_t due_ms;           /* when the terms change, on the monotonic clock; 0: never. A drain then stops anyway. */

    const struct api_task_config *limits_from;   /* the version whose limits hold; NULL: the task's own */
    bool ignores_policy;                         /* the SLA policy of that version does not apply */
    const struct api_sla_policy *default_policy; /* for a job without limits; may be NULL */
    bool has_own_surge;                          /* `surge`, which may be none, replaces the job's setting */
    struct surge_terms surge;

    fit_leaves_fn leaves; /* tasks of the job that will make room for the successor; may be NULL */
    void *leaves_arg;
    struct watch watch;
    const struct replacement_hooks *hooks; /* may be NULL */
    void *arg;                             /* for the hooks */
};

enum replacement_stage {
    STAGE_WAITING,
    STAGE_ROOM_HELD, /* the successor's hold is complete, but another check has not passed */
    STAGE_STOPPING,
    STAGE_STARTING, /* the next task is not available */
    STAGE_WATCHED,
    /* The outcomes. */
    STAGE_PASSED,
    STAGE_FAILED,
    STAGE_MOOT, /* the task has stopped for another reason, the instance is gone, or the replacement was dropped */
};

enum gate_verdict {
    GATE_ALLOWS,
    GATE_WAITS_FOR_MESOS,       /* to confirm which tasks of the job are running */
    GATE_WAITS_FOR_BUDGET,      /* of max_unavailable */
    GATE_WAITS_FOR_REPLACEMENT, /* no policy applies to the service, so it moves one instance at a time */
    GATE_WAITS_FOR_POLICY,      /* a count or a percentage */
    GATE_WAITS_FOR_COORDINATOR,
    GATE_WAITS_FOR_EXTRA, /* to become available */
    GATE_WAITS_FOR_SURGE_QUOTA,
    GATE_WAITS_FOR_WATCH,
    GATE_WAITS_FOR_BATCH,
    GATE_WAITS_FOR_RIVAL, /* a cause to which this one yields */
    GATE_WAITS_FOR_LOCK,  /* core/operation/lock.h */
    /* From here on they concern the successor. */
    GATE_WAITS_FOR_ANSWER, /* secrets are being read, or its turn in the queue has yet to come */
    GATE_WAITS_FOR_OFFERS,
    GATE_WAITS_FOR_CLEARING, /* tasks that are stopping, or will be preempted, have its room */
    GATE_WAITS_FOR_IMAGE,    /* its agent is pulling it */
    /* From here on they need attention. */
    GATE_WAITS_FOR_QUOTA,
    GATE_WAITS_FOR_EDGE, /* which would send requests to it */
    GATE_WAITS_FOR_LAUNCH,
    GATE_WAITS_FOR_CERTIFICATE, /* for its downloads */
    GATE_WAITS_FOR_ROOM,
};

/* What a coordinator has been asked for one replacement, and what it has said. Zeroed: nothing has been asked. */
struct consent {
    const struct config *successor; /* the config that the coordinator was asked about; only compared */
    uint64_t question;              /* the open question; 0: none */
    int64_t until_ms;               /* when its agreement expires, on the monotonic clock; 0: it has not agreed */
    struct question *behind; /* another replacement's question to the same coordinator, which goes first; or NULL */
    struct replacement *prev, *next;
};

/* A replacement in the engine. Causes read the fields down to `room`. */
struct replacement {
    struct map_link by_instance; /* first member */
    struct replacement_request
        request; /* .task is the latest version that was not stopped; NULL after replacement_follow() */
    int32_t instance;
    enum replacement_stage stage;
    enum gate_verdict verdict; /* of the last attempt; GATE_ALLOWS: there was none, or it has passed */
    struct buf obstacle;       /* details of the verdict */
    bool is_retry;             /* during a review: only time has passed since the last attempt */
    int64_t policy_delay_ms;   /* the latest interval between two checks of an SLA policy */
    int64_t stable_ms;         /* for watch_judge() */
    bool pull_has_failed;      /* that is the reason for GATE_WAITS_FOR_LAUNCH */
    struct room_wait room;

    struct gated_job *job;
    const struct task *task;  /* the counted reference behind request.task */
    struct config *successor; /* the counted reference behind request.successor */
    struct buf message, why, pull_failure;
    uint64_t ticket;   /* of gate_check_launch() */
    int64_t pulls_ms;  /* earlier pulls do not count, on the monotonic clock; 0: it has asked for none */
    int64_t policy_ms; /* when the policy is checked or the coordinator asked next, on the monotonic clock */
    struct consent consent;
    struct sched_timer timer;
    bool is_due, is_in_line, is_stuck, wants_extras;
    struct replacement *prev_due, *next_due, *prev_in_line, *next_in_line, *prev_stuck, *next_stuck;
};

/* Whether the task has yet to be stopped. `r` may be NULL. */
static inline bool replacement_waits(const struct replacement *r)
{
    return r && r->stage <= STAGE_ROOM_HELD;
}

static inline bool replacement_has_ended(const struct replacement *r)
{
    return r->stage >= STAGE_PASSED;
}

#endif
