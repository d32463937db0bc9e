/* Removes the record of a host that has had no agent for 30 days, so that replaced machines do not pile up. A host that
 * returns later is a new one. A record stays while anything depends on it: a maintenance mode, a volume, a task, a
 * hold.
 *
 * The start of the absence is stored (HostAttributes.absence), since no leader may last that long. Older releases
 * skip the mark and the removal, and so keep the host. */
#include "core/placement/placement.h"

#include "core/base/logline.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/fit/holds.h"
#include "core/store/volume_records.h"

#define SWEEP_MS (INT64_C(60) * 60 * 1000)
#define KEPT_MS (SWEEP_MS * 24 * 30)

struct absent_hosts {
    struct sched_timer timer;
    struct buf last; /* the last host that the sweep has kept; unset: it is at the start */
};

static bool is_needed(const struct sched *s, const struct api_host_attributes *host)
{
    if (roster_presence(s, host) == AGENT_PRESENT || fit_agent_is_known(s, fit_agent_of(s, host, host->slave_id)))
        return true;

    /* A drained host must not take tasks when it returns. */
    if (host->mode != API_MAINTENANCE_MODE_NONE || store_maintenance(s->store, host->host)) return true;

    if (store_first_volume(s->store, VOLUMES_OF_HOST, host->host) || holds_on(s, host->host)) return true;

    if (host_number(host) < 0) return false;

    /* Jobs may rely on a host's number never changing. */
    if (!s->config.forget_numbered_hosts) return true;

    /* The next number follows from the highest one, and must not be given twice. */
    return host_number(host) == store_next_agent_number(s->store) - 1;
}

static void set_absent(struct sched *s, const struct api_host_attributes *host, bool is_absent)
{
    struct api_host_attributes *copy = thrift_clone(&api_host_attributes_desc, host, &s->step.scratch);
    struct api_host_absence absence = { .has_since_ms = true, .since_ms = s->wall_ms };
    copy->absence = is_absent ? &absence : NULL;
    host_save(s, copy);
}

/* Returns whether the host is still stored. `name` is a copy of its name. */
static bool examine_host(struct sched *s, const struct api_host_attributes *host, struct str name)
{
    bool is_absent = !is_needed(s, host), was_absent = host->absence != NULL;
    if (is_absent != was_absent) {
        set_absent(s, host, is_absent);
        return true;
    }
    if (!is_absent || s->wall_ms - host->absence->since_ms < KEPT_MS) return true;

    /* Terminal tasks are pruned first. */
    if (store_host_tasks(s->store, name, &s->step.scratch).n) return true;

    logline(LOG_INFO, "host-forgotten", "host=%s", log_value(name).text);
    struct api_remove_tasks carrier = { .has_task_ids = true, .forgotten_host = name };
    step_record(&s->step, &(struct api_op){ .remove_tasks = &carrier });
    roster_forget(s, name);
    return false;
}

static void on_sweep(struct sched *s, struct sched_timer *t)
{
    struct absent_hosts *all = s->absent_hosts;
    for (int i = 0; i < LIMIT_STEP_HOSTS && step_has_capacity(&s->step); i++) {
        const struct api_host_attributes *host = store_next_host(s->store, buf_str_or_unset(&all->last));
        if (!host) {
            buf_reset(&all->last);
            sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, SWEEP_MS, on_sweep);
            return;
        }

        struct str name = arena_str(&s->step.scratch, host->host);
        if (examine_host(s, host, name)) buf_set(&all->last, name);
    }
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, on_sweep);
}

/* Silence tells something only while there is a master, and when its agents have had the time to make offers. */
static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_REGISTERED)
        sched_timer_set(s, &s->absent_hosts->timer, TIMER_NEEDS_FRAMEWORK, SWEEP_MS, on_sweep);
    if (ev->type == EV_DISCONNECTED) sched_timer_cancel(s, &s->absent_hosts->timer);
}

static void release(struct sched *s)
{
    buf_release(&s->absent_hosts->last);
}

const struct sched_feature absent_hosts_feature = {
    .state = FEATURE_STATE(absent_hosts),
    .release = release,
    .on_event = on_event,
};
