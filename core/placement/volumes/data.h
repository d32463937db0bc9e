/* Placement of tasks that have a persistent volume (core/volumes/volumes.h). Each is a group of its own.
 *
 * Without a volume, the task chooses an agent like any other, with the volume's size added to its disk. Instead of a
 * launch, the volume is created there, and the task books the agent. From then on it is *pinned*: it fits only an offer
 * that has its volume, and preempts only on that agent.
 *
 * If the volume is smaller than `data.size`, the difference is added to the task's disk in the same way. The first
 * offer that fits grows the volume, and the next one launches the task. */
#ifndef AURORA_CORE_PLACEMENT_VOLUMES_DATA_H
#define AURORA_CORE_PLACEMENT_VOLUMES_DATA_H

#include "core/placement/fit/filter.h"
#include "core/sched/sched_impl.h"

struct group;
struct held_offer;

struct group_data {
    milli size; /* 0: the group's tasks have no volume, and nothing else here is used */
    int32_t instance;
    const struct sched *s;   /* for readers that have only the group */
    bool is_pinned;          /* when the group's request was last computed */
    struct buf obstacle;     /* volume_creation_obstacle() or volume_check_obstacle(); empty: none */
    int32_t n_attempts;      /* to create the volume */
    int32_t n_growths;       /* attempts to grow it */
    int64_t retry_ms;        /* the earliest time of the next creation, on the monotonic clock */
    milli growth;            /* the part of the group's request that its volume gets */
    uint64_t volume_version; /* of the store, when the vetoes that the group caches were found */
};

/* Where the job that was evaluated last has its volumes. See volume_spread.c. */
struct sibling_volumes {
    struct config *config; /* a counted reference; NULL: nothing is cached */
    uint64_t version, host_version;
    bool has_limits;
    bool counts_idle; /* also the volumes of instances that the job does not have now */
    struct aggregate hosts;
};

/* How the unwanted reservations of an agent are given back. */
struct agent_cleanup {
    struct sched_timer timer;
    int64_t backoff_ms; /* Mesos may drop the operations each time, and other tasks need the agent's offers */
    int64_t after_ms;
};

/* The disk in an agent's last offer. A volume is made from one unreserved entry, which the outlook does not tell. */
enum { AGENT_DISKS = 4 };
struct agent_disks {
    bool is_split;                 /* some of it is reserved, or it has several entries */
    milli unreserved[AGENT_DISKS]; /* the largest entries */
};
void data_note_disks(struct held_offer *o);
/* The entry from which a volume of this size can be made; NULL: none. */
struct bag_entry *disk_for_volume(const struct bag *bag, milli size);
/* Takes the disk for a new volume from the offer, and returns the operation that creates it. */
struct volume_operation *data_take_disk(struct sched *s, const struct api_persistent_volume *v, struct held_offer *o);
/* At most so many new volumes of this size fit on the agent, which may be NULL, whatever its outlook says. */
int64_t data_volume_capacity(const struct held_offer *o, milli size);

/* request_init(), plus the disk for creating or growing the instance's volume. Returns the size of that. */
milli data_request_init(const struct sched *s, struct request *r, const struct config *config, int32_t instance);
/* Computes g->request and g->need. */
void group_request_init(struct sched *s, struct group *g);
/* Whether the group may be evaluated now. If not, its timer is set. */
bool data_ready(struct sched *s, struct group *g);
/* The volume of the group's instance; NULL: none. */
const struct api_persistent_volume *data_volume(const struct sched *s, const struct group *g);
/* NULL: it has nothing free, or is down. */
struct held_offer *data_agent(const struct sched *s, const struct api_persistent_volume *v);
/* For a task that has passed the filter: whether the offer has its volume, or the disk to create one. */
bool data_fits_offer(struct sched *s, struct group *g, struct held_offer *o, struct vetoes *ret);
/* Of an offer that fits: the volume for the launch, in the offer's arena. NULL: its creation, growth or check has been
 * requested, and the offer is gone. */
const struct carve *data_take(struct sched *s, struct group *g, struct held_offer *o);
/* Declines an offer that lacks the volume because it was on its way when the check ended. Returns whether it was. */
bool data_exchanges_offer(struct sched *s, const struct group *g, struct held_offer *o);
/* Whether preempting tasks on the agent of a pinned group can help it. */
bool data_may_preempt(const struct sched *s, const struct group *g);
/* Appends why the group waits, if that has to do with its volume. Returns whether vetoes should follow. */
bool data_reason(const struct group *g, struct buf *out);

/* Whether all instances of the group's job could still run if it got its volume on this agent. */
bool sibling_volumes_allow(struct sched *s, struct group *g, struct held_offer *o, struct vetoes *ret);
/* volume_begin() for the group's instance. */
const struct api_persistent_volume *sibling_volumes_add(struct sched *s, struct group *g, struct held_offer *o);
void sibling_volumes_on_step_end(struct sched *s);
void sibling_volumes_forget(struct sched *s);

/* Asks for a new offer when a task that has opened or checked a volume has ended. Ignores other updates. */
void data_on_status(struct sched *s, const struct status_update *u);
/* The offer has just arrived, or one of its volumes has been deleted. */
void data_clean_offer(struct sched *s, struct held_offer *o);

#endif
