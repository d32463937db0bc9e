/* The agents with their offers: held, due, or about to be used. */
#ifndef AURORA_CORE_PLACEMENT_OFFERS_OFFERS_H
#define AURORA_CORE_PLACEMENT_OFFERS_OFFERS_H

#include "core/base/map.h"
#include "core/placement/fit/holds.h"
#include "core/placement/offers/offer_index.h"
#include "core/placement/offers/resources.h"
#include "core/placement/volumes/data.h"
#include "core/sched/sched_impl.h"

/* Where an offer stands among those that tasks may use. */
enum offer_rank {
    OFFER_RESTING,  /* not among them: the agent is quarantined, or stuck at its launch limit */
    OFFER_PLAIN,    /* tried first, in order of arrival */
    OFFER_POSTPONED /* tried last, since maintenance is announced for the host, or the agent is doubted */
};

enum { SLOT_SIZES = 4 };
enum { OFFER_LEAD_MS = 2000 }; /* by so much an offer may precede the status update that explains it */

/* An agent with its offer. It outlives the offer while the next one is due (outlook.c). */
struct held_offer {
    bool is_held;       /* false: the bag is empty, and `offer` has only agent, host and unavailability */
    struct offer offer; /* a copy, in `arena`; agent_id and hostname are in `names` */
    struct arena arena;
    struct bag bag;
    int64_t slots[2][SLOT_SIZES]; /* tasks that fit: not revocable, revocable */
    bool is_empty;                /* no cpus or no memory are left, so no task can use it */
    struct sched_timer hold;
    enum offer_rank rank;
    enum api_maintenance_mode mode;         /* of the host */
    bool doubted;                           /* core/placement/agents/black_holes.h */
    const struct api_host_attributes *host; /* use offer_host() */
    uint64_t host_version;
    uint64_t key;               /* agent_key() */
    uint64_t seq;               /* grows with each offer that becomes usable */
    uint32_t at;                /* index among the plain ones */
    struct offer_traits traits; /* .free is the outlook: bag + incoming - booked */
    uint32_t room;              /* how many more tasks may start on the agent now */
    struct map_link by_id;
    struct map_link by_agent; /* by its id */
    /* What will be launched on it; in `arena`, with a reference to each task. */
    struct launch_task *launches;
    uint32_t n_launches, cap_launches;
    struct held_offer *prev_used, *next_used;
    struct usage free;               /* when it came */
    milli incoming[2][RES_KINDS];    /* free on the agent, but not offered yet; indexed like traits.free */
    milli unconfirmed[2][RES_KINDS]; /* the part of that which terminated tasks had; an offer may have had it already */
    milli booked[2][RES_KINDS];
    milli surplus_cpus;     /* what the last offer had beyond `incoming` */
    int64_t offered_ms;     /* when that came, on the wall clock */
    struct sched_timer due; /* set while an offer, or the end of a launch, is worth waiting for */
    struct hold *bookings;  /* the oldest first */
    uint32_t n_bookings;
    struct sched_timer serve; /* places the booked tasks */
    struct agent_cleanup cleanup;
    struct agent_disks disks;
    char names[];
};

/* The offers of one rank in the order in which they are tried. */
struct offer_list {
    struct held_offer **v; /* NULL where one was removed, but only among the plain ones */
    uint32_t first, n, cap;
    uint32_t removed; /* how many NULLs there are in [first, n) */
};

struct offers {
    struct map by_id;            /* held offers */
    struct cursor *cursors;      /* in by_id */
    struct map by_agent;         /* also agents whose offer is due */
    struct offer_list plain;     /* by seq */
    struct offer_index index;    /* of the plain ones, by their position */
    struct offer_list postponed; /* doubted last, by maintenance mode, later unavailability first, then by seq */
    struct held_offer *used;     /* those with launches, in order of first use */
    struct sched_timer close;    /* when they must leave; set while some stay open after a step */
    uint64_t seq;
    struct offer_traits fresh; /* of those that have become usable since pending_wake() */
    struct usage free;         /* on all offers, as they came */
};

/* Whether maintenance is announced for the host of a usable offer. */
static inline bool offer_is_leaving(const struct held_offer *o)
{
    return o->offer.unavailable_from_ms >= 0 || o->mode != API_MAINTENANCE_MODE_NONE;
}

/* Usable offers have positions in the order in which they are tried. They are valid until an offer is added or removed,
 * which does not happen while a group is evaluated. */
static inline uint32_t offers_end(const struct offers *o)
{
    return o->plain.n + o->postponed.n;
}
/* NULL: there is none at this position. */
static inline struct held_offer *offers_at(const struct offers *o, uint32_t position)
{
    return position < o->plain.n ? o->plain.v[position] : o->postponed.v[position - o->plain.n];
}
/* The first position whose offer became usable after seq. Postponed offers always count as new. */
uint32_t offers_after(const struct offers *o, uint64_t seq);

/* slots.c */
void slots_init(struct sched *s);
/* The offer has just been added, or is about to be removed. */
void slots_add(struct sched *s, struct held_offer *o);
void slots_remove(struct sched *s, const struct held_offer *o);

/* offers.c */
void offers_add(struct sched *s, const struct offer *v, uint32_t n);
void offers_rescind(struct sched *s, struct str offer_id);
/* The maintenance mode of the host has changed, and with it the order in which its offers are tried. */
void offers_reorder(struct sched *s, struct str host);
/* A hold on the agent has ended, or it is trusted more or less than before: its offer gets its new place.
 * Not while a group is evaluated. */
void offers_renew(struct sched *s, struct str agent_id);
/* NULL: there is none, here and below. */
struct held_offer *offer_of_agent(const struct sched *s, struct str agent_id);
/* Also finds an agent whose offer is due. */
struct held_offer *offers_find_agent(const struct sched *s, struct str agent_id);
/* Adds an unknown agent without an offer. The caller must make one due. */
struct held_offer *offers_add_agent(struct sched *s, struct str agent_id, struct str hostname);
/* A task is no longer on its way to the agent, so that another one may start there. */
void offers_on_started(struct sched *s, struct str agent_id);
/* Drops all offers without declining them: the master that made them is gone. */
void offers_clear(struct sched *s);
/* Forgets the agent, with its offer and its bookings. */
void offer_remove(struct sched *s, struct held_offer *o);
/* The offer has gone back to Mesos, which will offer the rest again. The agent keeps its position. */
void offer_on_returned(struct sched *s, struct held_offer *o);
/* Declines an offer that lacks resources which have become free since, so that the next allocation has all of them. */
void offer_exchange(struct sched *s, struct held_offer *o);
/* A task has taken its part of the offer. */
void offer_on_used(struct sched *s, struct held_offer *o);
/* The attributes of the offer's host; NULL if none are stored. Remembers them until some host changes, since every look
 * at an offer needs them. */
const struct api_host_attributes *offer_host(const struct sched *s, struct held_offer *o);
struct fit_agent offer_agent(const struct sched *s, struct held_offer *o);

/* outlook.c */
/* Adds the resources of a task to amounts that are indexed like offer_traits.free, or subtracts them (sign -1). */
void outlook_add(const struct sched *s, milli sum[2][RES_KINDS], const struct request *r, int sign);
/* What the agent, which may be NULL, has free now or soon for a task like this. */
void outlook_free(const struct held_offer *o, const struct request *r, milli ret[RES_KINDS]);
/* Brings o->traits up to date; outlook_update() also tells the indexes. */
void outlook_measure(const struct sched *s, struct held_offer *o);
void outlook_update(struct sched *s, struct held_offer *o);
/* The next offer of the agent is due, and will have the contents of the bag in addition. */
void outlook_expect(struct sched *s, struct held_offer *o, const struct bag *bag);
/* The contents of the bag have been offered, so they are no longer incoming. */
void outlook_deduct(const struct sched *s, struct held_offer *o, const struct bag *bag);
/* o->bag has just been offered. */
void outlook_on_offer(struct sched *s, struct held_offer *o);
void outlook_on_task_gone(struct sched *s, const struct task *t);

/* launches.c */
/* Adds a task to what will be launched on the offer. What *t points to is in the offer's arena. */
void offer_use(struct sched *s, struct held_offer *o, const struct launch_task *t);
/* Launches what has been put on the offer, and removes it. */
void offer_launch(struct sched *s, struct held_offer *o);
/* The same with operations on volumes, which are in the arena of the step's update. It needs no launches then. */
void offer_accept(struct sched *s, struct held_offer *o, const struct volume_operation *ops, uint32_t n_ops);
void offers_launch_all(struct sched *s);
/* At the end of a step: launches what need not wait for more tasks. */
void offers_launch_used(struct sched *s);
/* Launches nothing any more: this process ends. */
void launches_drop(struct sched *s);

#endif
