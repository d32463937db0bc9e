/* Without -job_addresses a name gives agents, and only the port chooses the job. So a call to a job's container port
 * reaches whichever job has that number as its host port. This file warns of such pairs. */
#include "core/platform/network/addresses/addresses.h"

#include "core/status/problems.h"
#include "core/store/config_ports.h"
#include "core/thrift/job_key.h"

enum {
    JOBS_SEARCHED = 500, /* for the other job of a pair; it bounds a step */
    SWEEP_DELAY_MS = 5 * 1000,
};

#define CURE                                                                                                           \
    "To give each job an address of its own, start a trial with --job-addresses. "                                     \
    "On a server or a cluster, run: sudo aurora-setup init --job-addresses"

/* A pass through the jobs, some time after one with ports has changed. */
struct misleading_names {
    struct sched_timer timer;
    struct arena arena;
    struct api_job_key *last_job; /* NULL: it begins */
    bool is_outdated;             /* a job has changed during the pass */
};

static bool applies(const struct sched *s)
{
    return s->config.dns_domain.n && !s->config.job_addresses.n;
}

/* Those of its newest active task; NULL: it has none with details. */
static const struct config_ports *ports_of(const struct job *j)
{
    const struct task *t = store_job_previous(j, NULL);
    return t ? t->config->ports : NULL;
}

/* A container port of `called` at which its name leads to `reached`; 0: there is none. */
static int32_t misleading_port(const struct config_ports *called, const struct config_ports *reached)
{
    for (uint32_t i = 0; i < called->command.n_ports; i++) {
        int32_t number = called->command.ports[i].container;
        if (number && config_ports_fix(reached, number) && !config_ports_fix(called, number)) return number;
    }
    return 0;
}

static struct str describe_pair(const struct api_job_key *called, int32_t port, const struct api_job_key *reached,
                                struct arena *a)
{
    return arena_strf(a, "a call to %.*s:%d, meant for %s, can reach %s, which has the host port %d",
                      STR_ARG(called->name), port, job_key_text(called, a).p, job_key_text(reached, a).p, port);
}

/* Unset if the job is in no such pair. */
static struct str find_pair(const struct sched *s, const struct api_job_key *key, const struct config_ports *own,
                            struct arena *a)
{
    const struct job *j = store_next_job(s->store, NULL);
    for (int n = 0; j && n < JOBS_SEARCHED; j = store_next_job(s->store, &j->key), n++) {
        const struct config_ports *other = ports_of(j);
        if (!other || job_key_eq(&j->key, key)) continue;
        int32_t port = misleading_port(own, other);
        if (port) return describe_pair(key, port, &j->key, a);
        port = misleading_port(other, own);
        if (port) return describe_pair(&j->key, port, key, a);
    }
    return (struct str){ 0 };
}

static bool warn(struct command *c, const struct api_task_config *task)
{
    const struct config_ports *own = applies(c->s) ? config_ports_decode(task, c->a) : NULL;
    struct str pair = own ? find_pair(c->s, task->job, own, c->a) : (struct str){ 0 };
    if (pair.p) WARN(c, "%s. " CURE, pair.p);
    return true;
}

/* ---------------- the problem ---------------- */

static bool may_mislead(const struct sched *s, const struct config_ports *ports)
{
    for (uint32_t i = 0; ports && i < ports->command.n_ports; i++) {
        int32_t number = ports->command.ports[i].container;
        if (number && store_port_is_fixed(s->store, (uint32_t)number) && !config_ports_fix(ports, number)) return true;
    }
    return false;
}

static void sweep_jobs(struct sched *s, struct sched_timer *t)
{
    struct misleading_names *m = s->misleading_names;
    const struct job *j = store_next_job(s->store, m->last_job);
    for (int n = 0; j && n < JOBS_SEARCHED && !may_mislead(s, ports_of(j)); n++) j = store_next_job(s->store, &j->key);
    struct str pair = j && ports_of(j) ? find_pair(s, &j->key, ports_of(j), &s->step.scratch) : (struct str){ 0 };

    arena_release(&m->arena);
    m->last_job = j && !pair.p ? thrift_clone(&api_job_key_desc, &j->key, &m->arena) : NULL;
    if (m->last_job) {
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, 1, sweep_jobs);
        return;
    }

    struct str reason = pair.p ? arena_strf(&s->step.scratch, "Jobs share addresses, so %s. " CURE, pair.p) : pair;
    problem_set(s, PROBLEM_NAME_MISLEADS, STR(""), s->wall_ms, reason);
    if (m->is_outdated) sched_timer_set(s, t, TIMER_NEEDS_NOTHING, SWEEP_DELAY_MS, sweep_jobs);
    m->is_outdated = false;
}

static void request_sweep(struct sched *s)
{
    if (!applies(s)) return;
    struct misleading_names *m = s->misleading_names;
    m->is_outdated = m->last_job != NULL;
    if (!sched_timer_is_set(&m->timer)) sched_timer_set(s, &m->timer, TIMER_NEEDS_NOTHING, SWEEP_DELAY_MS, sweep_jobs);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->task->config->ports) request_sweep(s);
}

static void on_leading(struct sched *s)
{
    if (store_has_fixed_ports(s->store)) request_sweep(s);
}

static void release(struct sched *s)
{
    arena_release(&s->misleading_names->arena);
}

const struct sched_feature misleading_names_feature = {
    .state = FEATURE_STATE(misleading_names),
    .release = release,
    .on_leading = on_leading,
    .on_task_changed = on_task_changed,
    .accepts_config = warn,
};
