/* The pending tasks, in groups of equal ones. */
#ifndef AURORA_CORE_PLACEMENT_QUEUE_GROUPS_H
#define AURORA_CORE_PLACEMENT_QUEUE_GROUPS_H

#include "core/base/map.h"
#include "core/placement/assign/policy.h"
#include "core/placement/fit/filter.h"
#include "core/placement/preemption/preemption.h"
#include "core/placement/queue/secrets.h"
#include "core/placement/queue/turns.h"
#include "core/placement/volumes/data.h"

struct pending_task {
    struct group *group;
    struct pending_task *prev, *next;
    struct hold *booking, *hold; /* NULL: none */
    bool has_waited;             /* a booking has failed: the task takes the best offer that is held */
    int32_t instance;
    struct table_link by_id;
    struct str id;
    char bytes[];
};

/* How far FIRST_FIT has come with a group (spread.c). It lasts over steps and allocation rounds. */
enum spread_pass { SPREAD_NEW, SPREAD_HELD, SPREAD_ALL, SPREAD_DONE };
struct spread {
    enum spread_pass pass;
    uint64_t after_seq;            /* the pass is through with the agents up to this one */
    uint32_t level;                /* agents are filled up to so many tasks of the job */
    uint32_t extra;                /* so many agents get one more */
    uint32_t n_level, least, most; /* eligible agents that have reached the level, and the range of their counts */
    uint32_t n_agents;             /* that were known when the level was set */
    bool may_book;                 /* of the tasks that the level was set for */
    bool is_idle;                  /* the group has been waiting for offers, not just for its next step */
    int64_t used_ms;
    uint32_t stride;       /* between the instance numbers that one agent gets: the agents that share the level */
    uint64_t last_seq;     /* of the agent that got the last task in this pass; 0: none */
    int32_t last_instance; /* of that task */
};

/* The vetoes of the host that came nearest to fitting: why the group waits. */
struct nearest_fit {
    struct vetoes vetoes; /* none: nothing recorded */
    int64_t score;
    int64_t since_ms;
    uint64_t upto; /* plain offers up to this seq have been compared */
};

enum group_state {
    GROUP_DELAYED, /* until its timer fires for the first time */
    GROUP_READY,   /* to be evaluated when it is its turn */
    GROUP_WAITING, /* for offers that may suit, or for its timer */
    GROUP_STATES
};

/* Some agents are used only when a group has found no other for max_offer_wait: those that a less important instance
 * has claimed, and for a new volume those with an idle volume of the job. */
struct last_resort {
    bool would_help;  /* such an agent has been passed over */
    bool is_on;       /* the present evaluation may use them */
    int64_t begin_ms; /* of the next such evaluation, on the monotonic clock; 0: none is planned */
};

/* Pending tasks of one config. A task with `data`, or of a job with one instance per agent, has a group of its own. */
struct group {
    struct map_link by_key;
    const void *key;       /* the config, or the group itself */
    struct config *config; /* counted */
    struct str name;       /* job key; in `arena` */
    struct request request;
    uint32_t filter_cost;
    struct policy policy;
    bool counts_hosts;             /* limit constraints or the policy need group_aggregate() */
    struct pending_task *head;     /* those with a booking come first */
    struct pending_task *unbooked; /* the first one without; NULL: none */
    uint32_t n_tasks, n_booked;
    struct spread spread;
    enum group_state state;
    struct group *prev, *next; /* in the list of its state */
    struct turn turn;
    struct sched_timer timer; /* the first attempt, or the next one without new offers */
    int64_t penalty_ms;
    bool has_waited; /* for offers */
    bool evaluating; /* its evaluation frees it if it becomes empty */
    struct offer_need need;
    /* Vetoes are remembered. Plain offers up to vetoed_upto need no second look, and no offers up to known_upto do,
     * except those on hosts that have any of the values `revived`: there, a limit constraint had been reached. */
    uint64_t vetoed_upto, known_upto;
    struct attribute_set revived;
    struct job_hosts *job_hosts; /* NULL: not needed so far */
    struct group *prev_of_job, *next_of_job;
    struct nearest_fit nearest;
    struct str pinned_host;    /* of an instance of a job with one per agent; else unset */
    struct hold *holds;        /* of its tasks, which may use each other's */
    struct hold *preemption;   /* the one among them for which it has preempted; NULL: none */
    struct pending_wait *wait; /* collects room for one of its tasks; NULL: none */
    bool has_met_lack;         /* a cached veto is an OBSTACLE_LACKS, which ends without an event */
    bool is_parked;            /* in pending.parked */
    struct last_resort last_resort;
    struct group_search search;
    struct fit_search room_search; /* of hold_make_room() */
    struct group_secrets secrets;
    struct group_data data;
    struct arena arena;
};

/* NULL for NULL, the end of the map. */
static inline struct group *group_of(struct map_link *by_key)
{
    return (struct group *)by_key;
}

/* A token bucket. A token pays for one look at one offer. A group that has placed a task pays nothing: only attempts
 * that achieve nothing are slowed down. */
struct limiter {
    double tokens; /* below 0 after an expensive evaluation */
    int64_t refilled_ms;
};

struct pending {
    struct map groups;
    struct cursor *cursors; /* in `groups` */
    struct table by_id;     /* struct pending_task */
    struct group *lists[GROUP_STATES];
    struct group *parked;     /* waiting groups that only their own host's offers wake; they are not in `lists` */
    struct sched_timer round; /* evaluates the next group; set while there is one */
    struct limiter limiter;
    struct secret_reads secrets;
    uint32_t looks_in_step;
    uint32_t n_waits[2];  /* of groups: those that go by age, and by share */
    struct map handovers; /* by job: the waits of cron runs that have just been replaced */
};

/* fit/pending_wait.c */
/* The group has found no agent: begins or ends its wait. */
void pending_wait_review(struct sched *s, struct group *g);
/* It need not have one. */
void pending_wait_end(struct sched *s, struct group *g);
void pending_wait_on_added(struct sched *s, struct pending_task *p);
void pending_wait_on_removed(struct sched *s, struct pending_task *p);
/* There are no more groups. */
void pending_waits_release(struct sched *s);

/* pending.c */
void pending_add(struct sched *s, const struct task *t, int64_t delay_ms);
void pending_remove(struct sched *s, struct str task_id);
/* NULL: the task is not pending. */
struct pending_task *pending_find(const struct sched *s, struct str id);
/* Offers have become usable: makes those groups ready that one of them may suit. */
void pending_wake(struct sched *s);
void pending_wake_group(struct sched *s, struct group *g);
/* An entry of the queue is ready. */
void pending_start_round(struct sched *s, int64_t delay_ms);
/* The tiers have other settings: all groups look at all offers again. */
void pending_new_tiers(struct sched *s);
/* Hosts with the values in g->revived may suit now. */
void group_look_again(struct sched *s, struct group *g);
void pending_try_after(struct sched *s, struct group *g, int64_t delay_ms);
void pending_clear(struct sched *s);
/* The task, which has no booking, is the next one of its group to be placed. */
void pending_put_first(struct pending_task *p);
/* "a, b" or "a,b": the reasons of the nearest fit. */
void group_reason(const struct group *g, const char *separator, struct buf *out);
const struct group *pending_group_of(const struct sched *s, struct str task_id);

/* pinned.c */
void pinned_init(struct sched *s, struct group *g, const struct task *t);

#endif
