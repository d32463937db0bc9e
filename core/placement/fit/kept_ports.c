#include "core/placement/fit/kept_ports.h"

#include "core/placement/fit/fixed_ports.h"
#include "core/placement/placement_impl.h"
#include "core/record/record.h"
#include "core/store/config_ports.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"

#define KIND API_RECORD_KIND_KEPT_PORT

enum { RECORDS_PER_STEP = 20, SWEEP_DELAY_MS = 500, ANCESTOR_LOOKS = 100 };

/* A pass that removes the records which no longer count. */
struct kept_ports {
    struct sched_timer timer;
    struct buf last_key; /* empty: it begins */
    bool is_outdated;    /* a job has changed during the pass */
};

static struct str key_of(struct str host, uint32_t port, struct arena *a)
{
    return arena_strf(a, "%.*s:%u", STR_ARG(host), port);
}

static bool is_idle_service(const struct job *j)
{
    return j && j->record && j->record->kind == API_JOB_KIND_SERVICE && j->record->goal != API_JOB_GOAL_RUNNING;
}

static bool fixes_port(const struct api_task_config *task, int32_t port)
{
    struct arena a = { 0 };
    bool is_fixed = task && config_ports_fix(config_ports_decode(task, &a), port);
    arena_release(&a);
    return is_fixed;
}

static bool still_counts(const struct sched *s, const struct api_kept_port *kept)
{
    const struct job *j = kept && job_key_valid(kept->job) ? store_job(s->store, kept->job) : NULL;
    if (!j || !j->record || j->record->kind != API_JOB_KIND_SERVICE) return false;

    /* After a start, the instance needs the port until it has been placed. An update creates its tasks one by one. */
    if (!is_idle_service(j)) {
        const struct task *t = store_job_instance(j, kept->instance);
        bool is_awaited = t ? !t->slave_host.n : j->active_update != NULL;
        if (!is_awaited) return false;
    }
    return fixes_port(record_job(s, j->record).task_config, kept->port);
}

/* NULL: the job belongs to none. */
static const struct api_job_key *application_of(const struct sched *s, const struct job *j)
{
    const struct api_feature_record *r = j ? store_record(s->store, API_RECORD_KIND_APPLICATION_MEMBER, j->text) : NULL;
    return r && r->member ? r->member->application : NULL;
}

/* As with routes, a killed job yields to its own environment. And a release may move a port between its jobs. */
static bool yields_to(const struct sched *s, const struct job *keeper, const struct api_job_key *asker)
{
    if (job_key_eq(&keeper->key, asker)) return true;
    if (!job_keys_share_environment(&keeper->key, asker)) return false;
    if (keeper->record->goal == API_JOB_GOAL_ENDED) return true;

    const struct api_job_key *own = application_of(s, keeper), *other = application_of(s, store_job(s->store, asker));
    return own && other && job_key_eq(own, other);
}

const struct api_job_key *port_keeper(const struct sched *s, struct str host, uint32_t port,
                                      const struct api_job_key *asker)
{
    if (!store_record_count(s->store, KIND)) return NULL;
    struct arena a = { 0 };
    const struct api_feature_record *r = store_record(s->store, KIND, key_of(host, port, &a));
    arena_release(&a);
    if (!r || !still_counts(s, r->kept_port)) return NULL;

    const struct job *keeper = store_job(s->store, r->kept_port->job);
    return yields_to(s, keeper, asker) ? NULL : &keeper->key;
}

/* ---------------- the end ---------------- */

static void free_port(struct sched *s, const struct api_feature_record *r)
{
    const struct api_host_attributes *host = r->kept_port ? store_host(s->store, r->kept_port->host) : NULL;
    step_remove_record(&s->step, KIND, arena_str(&s->step.scratch, r->key));
    if (!host) return;
    offers_renew(s, host->slave_id);
    wakeups_on_host(s, host->host);
    holds_wake(s, host->host, HOST_CHANGED);
}

static void sweep_records(struct sched *s, struct sched_timer *timer)
{
    struct kept_ports *all = s->kept_ports;
    const struct api_feature_record *r = store_record(s->store, KIND, str_c(buf_cstr(&all->last_key)));
    r = store_next_record(s->store, KIND, r);
    for (int n = 0; r && n < RECORDS_PER_STEP; n++) {
        const struct api_feature_record *next = store_next_record(s->store, KIND, r);
        if (still_counts(s, r->kept_port))
            buf_set(&all->last_key, r->key);
        else
            free_port(s, r);
        r = next;
    }

    if (r) {
        sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, 1, sweep_records);
        return;
    }
    if (all->is_outdated) sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, SWEEP_DELAY_MS, sweep_records);
    all->is_outdated = false;
    buf_reset(&all->last_key);
}

static void request_sweep(struct sched *s)
{
    struct kept_ports *all = s->kept_ports;
    if (!store_record_count(s->store, KIND)) return;
    all->is_outdated |= all->last_key.len > 0;
    if (!sched_timer_is_set(&all->timer))
        sched_timer_set(s, &all->timer, TIMER_NEEDS_NOTHING, SWEEP_DELAY_MS, sweep_records);
}

/* ---------------- the beginning ---------------- */

static void keep_port(struct sched *s, const struct task *t, uint32_t port)
{
    struct api_kept_port kept = { .job = (struct api_job_key *)task_job(t), .host = t->slave_host };
    THRIFT_SET(&kept, instance, t->instance_id);
    THRIFT_SET(&kept, port, (int32_t)port);
    struct api_feature_record r = { .kind = KIND,
                                    .key = key_of(kept.host, port, &s->step.scratch),
                                    .kept_port = &kept };

    const struct api_feature_record *old = store_record(s->store, KIND, r.key);
    if (old && old->kept_port && thrift_compare(&api_kept_port_desc, old->kept_port, &kept) == 0) return;

    /* An instance that was waiting for the port takes it from no other job. */
    const struct task *holder = fixed_port_holder(s, port, t->slave_host, t->slave_id);
    if ((holder && !job_key_eq(task_job(holder), kept.job)) || port_keeper(s, kept.host, port, kept.job)) return;
    step_save_record(&s->step, &r);
}

/* An instance that is stopped between two tasks keeps the ports of the last. NULL: it has had none lately. */
static const struct task *placed_task(const struct job *j, const struct task *t)
{
    if (t->slave_host.n) return t;
    const struct task *last = store_job_last_terminal(j);
    for (int n = 0; last && n < ANCESTOR_LOOKS; last = store_job_previous(j, last), n++)
        if (last->instance_id == t->instance_id && last->slave_host.n) return last;
    return NULL;
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (!config_fixed_ports(c->task->config)) return;
    request_sweep(s);

    /* Only the stop itself counts, and not the pruning of a task that ended long ago. */
    const struct job *j = store_job(s->store, task_job(c->task));
    bool was_active = task_was_in(c, TASKS_ACTIVE);
    const struct task *t = was_active && is_idle_service(j) ? placed_task(j, c->task) : NULL;
    for (uint32_t i = 0; t && i < config_fixed_ports(t->config); i++)
        keep_port(s, t, t->config->ports->fixed[i].number);
}

static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    (void)key;
    request_sweep(s);
}

static void release(struct sched *s)
{
    buf_release(&s->kept_ports->last_key);
}

const struct sched_feature kept_ports_feature = {
    .state = FEATURE_STATE(kept_ports),
    .release = release,
    .on_task_changed = on_task_changed,
    .on_job_changed = on_job_changed,
};
