#include "test/sim/lib/stops.h"

#include "core/store/task.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

/* Enough for a shutdown, a preemption, and the delay with which a new leader places preemptible tasks. */
enum { DEBT_MS = 38000 };

void stops_violate(struct stops *x, const char *rule, const char *fmt, ...)
{
    const char *only = getenv("RULE");
    if (only && strcmp(only, rule) != 0) return;

    char text[256];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    volume_agents_require(x->m, false, "%s: %s", rule, text);
}

struct model_process *stops_process(struct stops *x, const struct judged_job *j, int instance)
{
    return volume_agents_process(x->m, arena_strf(&x->m->arena, "web/prod/%s/%d", j->name, instance));
}

static struct judged_job *job_of(struct stops *x, const struct model_process *p)
{
    struct judged_job *j = x->jobs;
    while (strncmp(p->instance.p + strlen("web/prod/"), j->name, strlen(j->name)) != 0) {
        j++;
        assert(j < x->jobs + STOPS_JOBS);
    }
    return j;
}

static int instance_of(const struct model_process *p)
{
    return (int)strtol(strrchr(p->instance.p, '/') + 1, NULL, 10);
}

/* ---------------- debts ---------------- */

static void open_debt(struct stops *x, const struct model_process *p, enum api_schedule_status cause)
{
    struct judged_job *j = job_of(x, p);
    if (instance_of(p) >= j->instances || x->m->rig.now_ms < j->excused_ms) return;
    j->debts[instance_of(p)] = (struct stop_debt){ .stopped = p, .cause = cause, .since_ms = x->m->rig.now_ms };
}

static void excuse_debt(struct stops *x, struct stop_debt *d)
{
    x->n_excused += d->stopped != NULL;
    d->stopped = NULL;
}

void stops_excuse(struct stops *x, struct judged_job *j, int64_t ms)
{
    for (int i = 0; i < j->instances; i++) excuse_debt(x, &j->debts[i]);
    if (j->excused_ms < x->m->rig.now_ms + ms) j->excused_ms = x->m->rig.now_ms + ms;
    x->victims_are_excused |= j->is_production;
}

void stops_before_reboot(struct stops *x, int agent)
{
    for (int i = 0; i < x->m->n_processes; i++) {
        const struct model_process *p = &x->m->processes[i];
        if (p->agent == agent && p->is_alive && !x->was_killed[i]) open_debt(x, p, API_SCHEDULE_STATUS_LOST);
    }
}

void stops_check_debts(struct stops *x)
{
    int64_t due_ms = x->m->rig.now_ms - DEBT_MS;
    if (x->m->failover_ms > due_ms) return;

    for (struct judged_job *j = x->jobs; j < x->jobs + STOPS_JOBS; j++)
        for (struct stop_debt *d = j->debts; d < j->debts + j->instances; d++) {
            if (!d->stopped || d->since_ms > due_ms) continue;
            if (d->taker && !j->cannot_start)
                stops_violate(x, "room", "%s was %s at %lld, and %s took its place", d->stopped->instance.p,
                              status_name(d->cause), (long long)d->since_ms, d->taker->instance.p);
            else
                stops_violate(x, "successor", "%s was %s at %lld, and has not started since", d->stopped->instance.p,
                              status_name(d->cause), (long long)d->since_ms);
            d->stopped = NULL;
        }
}

/* Each victim frees at least one CPU. */
void stops_check_victims_at_rest(struct stops *x)
{
    if (!x->victims_are_excused && x->n_victims > x->production_cpus_launched)
        stops_violate(x, "room", "%d tasks were preempted for %d CPUs", x->n_victims, x->production_cpus_launched);
    x->n_victims = x->production_cpus_launched = 0;
    x->victims_are_excused = false;
}

/* ---------------- launches and kills ---------------- */

static void judge_launch(struct stops *x, const struct model_process *p)
{
    const struct judged_job *own = job_of(x, p);
    x->changed_ms = x->m->rig.now_ms;
    if (own->is_production) x->production_cpus_launched += p->cpus;

    for (struct judged_job *j = x->jobs; j < x->jobs + STOPS_JOBS; j++)
        for (struct stop_debt *d = j->debts; d < j->debts + j->instances; d++) {
            if (!d->stopped) continue;
            if (str_eq(d->stopped->instance, p->instance)) {
                d->stopped = NULL;
                x->n_paid++;
            } else if (own->is_production && !j->is_production) {
                excuse_debt(x, d);
            } else if (own != j && p->agent == d->stopped->agent && !d->taker) {
                d->taker = p;
            }
        }
}

/* A process whose exit is still on its way to the scheduler counts. */
static int count_available(struct stops *x, const struct judged_job *j)
{
    int n = 0;
    for (int i = 0; i < x->m->n_processes; i++) {
        const struct model_process *p = &x->m->processes[i];
        if (!x->was_killed[i] && (p->is_alive || !p->is_acknowledged)) n += job_of(x, p) == j;
    }
    return n;
}

static void check_budget(struct stops *x, const struct model_process *p, enum api_schedule_status cause)
{
    const struct judged_job *j = job_of(x, p);
    if (j->has_limit && count_available(x, j) < j->instances - 1)
        stops_violate(x, "budget", "%s is %s, which leaves %d of %d", p->instance.p, status_name(cause),
                      count_available(x, j), j->instances);

    /* The batch of an update includes what a restart has stopped. */
    if (cause != API_SCHEDULE_STATUS_KILLING || j->has_grown) return;
    for (const struct stop_debt *d = j->debts; d < j->debts + j->instances; d++)
        if (d->stopped && status_in(d->cause, ST(KILLING) | ST(RESTARTING)))
            stops_violate(x, "budget", "an update stops %s while %s is down after %s", p->instance.p,
                          d->stopped->instance.p, status_name(d->cause));
}

static void judge_kill(struct stops *x, const struct model_process *p, const struct task *logged)
{
    struct judged_job *j = job_of(x, p);
    enum api_schedule_status cause = logged->status;
    if (getenv("TRACE"))
        printf("%lld kill %s on a%d: %s\n", (long long)x->m->rig.now_ms, p->instance.p, p->agent, status_name(cause));
    x->changed_ms = x->m->rig.now_ms;
    x->n_victims += cause == API_SCHEDULE_STATUS_PREEMPTING;

    /* Victims and extra instances have no successor to wait for. */
    if (!status_in(cause, ST(KILLING) | ST(RESTARTING) | ST(DRAINING)) || instance_of(p) >= j->instances) return;

    /* It was never available. */
    if (!p->is_acknowledged) return;

    if (cause == API_SCHEDULE_STATUS_RESTARTING && ++j->n_restarts[instance_of(p)] > j->n_restarts_asked)
        stops_violate(x, "room", "%s is stopped twice for one restart", p->instance.p);
    check_budget(x, p, cause);
    if (cause != API_SCHEDULE_STATUS_DRAINING || !j->is_bound) open_debt(x, p, cause);
}

void stops_observe(struct stops *x, const struct effect *e)
{
    struct volume_agents *m = x->m;
    while (x->n_seen < m->n_processes) judge_launch(x, &m->processes[x->n_seen++]);
    if (e->type != EFFECT_KILL) return;

    const struct task *logged = store_task(m->rig.mirror, e->kill.task_id);
    for (int i = 0; i < m->n_processes; i++) {
        if (x->was_killed[i] || !str_eq(m->processes[i].task_id, e->kill.task_id)) continue;
        x->was_killed[i] = true;
        if (logged && m->processes[i].is_alive) judge_kill(x, &m->processes[i], logged);
    }
}
