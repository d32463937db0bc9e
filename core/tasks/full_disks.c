#include "core/tasks/full_disks.h"

#include "core/base/map.h"
#include "core/tasks/launch_failures.h"

enum { REPORT_VALID_MS = 60 * 1000 };

struct full_disk {
    struct map_link by_host; /* first member */
    struct sched_timer expiry;
    char host[];
};

bool task_failed_on_full_disk(const struct sched *s, const struct task *t)
{
    /* The report is about the agent's work directory, and Docker may keep its containers on another disk. */
    if (launch_lacked_space(t)) return true;
    return t->slave_host.n && map_find(&s->full_disks, t->slave_host);
}

static void forget(struct sched *s, struct sched_timer *t)
{
    struct full_disk *d = container_of(t, struct full_disk, expiry);
    sched_timer_cancel(s, t);
    map_remove(&s->full_disks, &d->by_host);
    free(d);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_FULL_DISK || !store_host(s->store, ev->full_disk)) return;

    struct full_disk *d = (struct full_disk *)map_find(&s->full_disks, ev->full_disk);
    if (!d) {
        d = xcalloc(1, sizeof(*d) + ev->full_disk.n + 1);
        memcpy(d->host, ev->full_disk.p, ev->full_disk.n);
        map_add(&s->full_disks, &d->by_host, (struct str){ d->host, ev->full_disk.n });
    }
    sched_timer_set(s, &d->expiry, TIMER_NEEDS_NOTHING, REPORT_VALID_MS, forget);
}

static void release(struct sched *s)
{
    while (s->full_disks.first) forget(s, &((struct full_disk *)s->full_disks.first)->expiry);
}

const struct sched_feature full_disks_feature = { .release = release, .on_event = on_event };
