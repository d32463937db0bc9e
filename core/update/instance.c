#include "core/update/instance.h"

#include "core/placement/black_holes.h"
#include "core/placement/filter.h"
#include "core/placement/placement.h"
#include "core/store/task.h"
#include "core/tasks/availability.h"
#include "core/tasks/stop_cause.h"
#include "core/thrift/thrift.h"

enum instance_verdict instance_judge(const struct instance_facts *f)
{
    const struct task *t = f->task;
    if (!t) return f->target ? INSTANCE_ADD : INSTANCE_DONE;
    if (t->config != f->target) return t->status == API_SCHEDULE_STATUS_KILLING ? INSTANCE_WAIT : INSTANCE_KILL;
    if (f->failures > f->max_failures) return INSTANCE_FAILED;
    if (!task_runs_healthy(t)) return INSTANCE_WAIT;
    return f->stable ? INSTANCE_DONE : INSTANCE_WATCH;
}

int64_t instance_failures(const struct store *s, const struct task *t, int64_t since_ms, int64_t most)
{
    int64_t n = 0;
    const struct config *config = t->config;
    while (t->ancestor_id.p && t->events[0].timestamp_ms >= since_ms && n <= most) {
        const struct task *ancestor = store_task(s, t->ancestor_id);
        /* Old tasks may have been pruned. Each task knows how often those before it have FAILED. */
        if (!ancestor) return n + t->failure_count;
        if (ancestor->config != config) break;
        n += task_stop_cause(ancestor) == STOP_OWN_FAILURE;
        t = ancestor;
    }
    return n;
}

const struct task *instance_last_failure(const struct store *s, const struct task *t)
{
    do {
        t = store_task(s, t->ancestor_id);
    } while (t && task_stop_cause(t) != STOP_OWN_FAILURE);
    return t;
}

int64_t instance_own_failures(const struct sched *s, const struct task *t, int64_t since_ms, int64_t most)
{
    int64_t n = instance_failures(s->store, t, since_ms, most + 1);

    /* An instance that is bound to its agent cannot try another. */
    if (n != 1 || config_is_pinned(t->config)) return n;

    /* One broken agent must fail no update and no restart. A broken version fails again on the next one. */
    const struct task *failed = instance_last_failure(s->store, t);
    if (!failed || !task_failed_on_untried_host(s, failed)) return n;

    /* The instance was there before, or was crashing already, so it is no move that has broken it. */
    const struct task *before = store_task(s->store, failed->ancestor_id);
    if (!before) return 0;
    if (str_eq(before->slave_host, failed->slave_host) || task_stop_cause(before) == STOP_OWN_FAILURE) return n;
    return 0;
}

/* ---------------- agents ---------------- */

struct amounts {
    double cpus, ram_mb, disk_mb, gpus;
    uint32_t ports;
};

static struct amounts amounts_of(const struct api_task_config *c)
{
    struct amounts a = { 0 };
    for (uint32_t i = 0; i < c->n_resources; i++) {
        const struct api_resource *r = &c->resources[i];
        a.cpus += r->num_cpus;
        a.ram_mb += (double)r->ram_mb;
        a.disk_mb += (double)r->disk_mb;
        a.gpus += (double)r->num_gpus;
        a.ports += r->named_port.p != NULL;
    }
    return a;
}

bool instance_fits_in_place(const struct api_task_config *old, const struct api_task_config *new)
{
    struct amounts a = amounts_of(old), b = amounts_of(new);
    return a.cpus >= b.cpus && a.ram_mb >= b.ram_mb && a.disk_mb >= b.disk_mb && a.gpus >= b.gpus &&
           a.ports >= b.ports && config_same_constraints(old, new) && placement_same_preferences(old, new);
}
