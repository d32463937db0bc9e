/* Whether a task has failed because the disk of its machine was full. That earns its job no penalty for flapping.
 *
 * The leader keeps the hosts that EV_FULL_DISK has named in memory. A report counts for a minute, since tasks also fail
 * while the services that they need come back. */
#include "core/tasks/flapping.h"

#include "core/base/map.h"
#include "core/tasks/launch_failures.h"

enum { REPORT_VALID_MS = 60 * 1000 };

struct full_disk {
    struct map_link by_host; /* first member */
    struct sched_timer expiry;
};

bool task_failed_on_full_disk(const struct sched *s, const struct task *t)
{
    /* The report is about the agent's work directory, and Docker may keep its containers on another disk. */
    if (launch_lacked_space(t)) return true;
    return t->slave_host.n && map_find(&s->full_disks, t->slave_host);
}

static void forget(struct sched *s, struct sched_timer *t)
{
    map_delete(&s->full_disks, container_of(t, struct full_disk, expiry));
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_FULL_DISK || !store_host(s->store, ev->full_disk)) return;

    struct full_disk *d = (struct full_disk *)map_find(&s->full_disks, ev->full_disk);
    if (!d) d = map_add_new(&s->full_disks, ev->full_disk, sizeof(*d));
    sched_timer_set(s, &d->expiry, TIMER_NEEDS_NOTHING, REPORT_VALID_MS, forget);
}

static void release(struct sched *s)
{
    map_delete_all(&s->full_disks);
}

const struct sched_feature full_disks_feature = { .release = release, .on_event = on_event };
