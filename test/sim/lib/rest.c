/* What must hold in the cluster of lib/workload.h whenever it is at rest:
 *
 *   agree    explain finds no agent for a task that stays pending
 *   holds    room stays unused only for an instance that could use it; every wait has a true reason, and ends with it
 *   consent  with even_if_blocked, nothing waits for a successor or an extra
 *   waiting  after any number of faults, the status of its job reports each pending instance, and no agent has room
 *            for it */
#include "core/store/config_ports.h"
#include "test/sim/lib/seeds.h"
#include "test/sim/lib/workload.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define VIOLATE(r, ...) seeds_violate((r)->m->why, __VA_ARGS__)

static void check_reasons(struct run *r, int job, const struct api_job_status_result *status)
{
    const struct judged_job *j = &r->judge.jobs[job];
    const char *said = TEXT(r, "%s %.*s", status->summary.p, STR_ARG(status->update_waiting_for));
    if (is_changing(status) && !status->update_id.p) said = TEXT(r, "%s %.*s", said, STR_ARG(status->restart_summary));
    model_trace(r->m, "%s: %s", j->name, said);
    if (strstr(said, "is missing") && !j->secret_gone_ms)
        VIOLATE(r, "holds", "%s has its secret, but: %s", j->name, said);
    if (status->update_id.p && !status->update_waiting_for.n)
        VIOLATE(r, "holds", "the update of %s waits without a reason", j->name);

    if (!status->pending_task_id.p || j->secret_gone_ms) return;
    assert_true(model_call(r->m, "explain", "{'taskId':'%s'}", status->pending_task_id.p));
    const struct api_explain_result *e = r->m->rig.reply->result->explain_result;
    model_trace(r->m, "%s: %s", j->name, e->summary.p);
    if (!e->fitting) return;

    /* A cron run may have begun this very moment. */
    const char *summary = TEXT(r, "%s", e->summary.p);
    if (j->is_cron) pass_time(r, 3 * SECOND);
    if (status_of(r, job)->pending_task_id.p) VIOLATE(r, "agree", "%s stays pending, but: %s", j->name, summary);
}

/* ---------------- consent ---------------- */

/* Consent does not lift the budget (reference/updates.md, "Blocked successors"). */
static bool has_budget(struct run *r, const struct judged_job *j)
{
    return stops_count_serving(&r->judge, j, 0, 0) >= j->instances && runs_completely(r, (int)(j - r->judge.jobs));
}

static void check_forced_change(struct run *r, int job, const struct api_job_status_result *status)
{
    const struct judged_job *j = &r->judge.jobs[job];
    if (!r->is_forced[job] || !is_changing(status) || j->is_rolling_back || !has_budget(r, j)) return;

    /* The consent of an update does not extend to a restart that outlasts it. */
    if (!status->update_id.p && !j->consents[BY_RESTART]) return;
    VIOLATE(r, "consent", "%s waits despite even_if_blocked: %.*s", j->name,
            STR_ARG(status->update_id.p ? status->update_waiting_for : status->restart_summary));
}

static void check_forced_drain(struct run *r)
{
    EACH_PRESENT(r->m, p)
    {
        const struct judged_job *j = stops_seen(&r->judge, p)->job;
        if (!j || !j->consents[BY_DRAIN] || stops_is_bound(j) || !p->is_alive || !r->judge.is_closed[p->agent])
            continue;
        if (has_budget(r, j)) VIOLATE(r, "consent", "%s stays on host%d despite even_if_blocked", p->name.p, p->agent);
    }
}

/* ---------------- unused room ---------------- */

/* The free CPUs of the agent that may be kept for the instance. */
static int count_kept_cpus(struct run *r, int job, int instance, int agent)
{
    const struct judged_job *j = &r->judge.jobs[job];
    const struct model_process *now = stops_process(&r->judge, j, instance), *last = j->latest[instance];
    const struct model_process *before = r->before_update[job][instance];

    /* placement.md, "In a full cluster": an update holds the resources that its old tasks had, and
     * its new ones do not. */
    int for_rollback = 0;
    if (j->is_updating && before && before->agent == agent)
        for_rollback = before->cpus - (now && now->agent == agent ? now->cpus : 0);

    /* The same page, "Claims": resources that become free are kept for an instance that is between two tasks, until it
     * fits, unless it lacks a secret. So one CPU may wait for a second one. */
    bool claims = !now && !j->secret_gone_ms && j->is_mixed;
    if (stops_is_bound(j) && last) claims &= agent == stops_home(&r->judge, last);
    return for_rollback > claims ? for_rollback : claims;
}

/* The same page, "Successors in a full cluster": a wait collects what batch tasks free. */
static bool may_collect(struct run *r, int agent)
{
    const struct model_process *run = stops_process(&r->judge, &r->judge.jobs[CRON], 0);
    if (!run || run->agent != agent) return false;

    for (int job = 0; job <= CRON; job++)
        if (r->judge.jobs[job].is_mixed) return true;
    return call_on_job(r, "getJobStatus", URGENT) && status_of(r, URGENT)->pending_task_id.p;
}

static void check_unused_room(struct run *r)
{
    int n_queued = r->queue_instances;
    EACH_PRESENT(r->m, p) n_queued -= p->is_alive && stops_seen(&r->judge, p)->job == &r->judge.jobs[QUEUE];
    if (n_queued <= 0) return;

    for (int agent = 0; agent < AGENTS; agent++) {
        int free_cpus = AGENT_CPUS - model_used_cpus(r->m, agent);
        if (r->judge.is_closed[agent] || free_cpus < r->queue_cpus) continue;

        int kept = may_collect(r, agent);
        for (int job = 0; job <= CRON; job++)
            for (int i = 0; i < r->judge.jobs[job].instances; i++) kept += count_kept_cpus(r, job, i, agent);
        if (free_cpus - kept >= r->queue_cpus)
            VIOLATE(r, "holds", "at %lld, %d CPUs of a%d are free, and at most %d are kept for someone",
                    (long long)r->m->rig.now_ms, free_cpus, agent, kept);
    }
}

/* ---------------- pending instances ---------------- */

/* Whether the agent has the CPUs and the port for the pending task, beside what is kept for other instances. */
static bool has_room_for(struct run *r, int job, const struct task *pending, int agent)
{
    const struct judged_job *j = &r->judge.jobs[job];
    const struct model_process *last = j->latest[pending->instance_id];
    if (r->judge.is_closed[agent] || (stops_is_bound(j) && agent != stops_home(&r->judge, last))) return false;
    EACH_PRESENT(r->m, p)
    {
        if (p->agent == agent && p->is_alive && p->resources.has_port && config_fixed_ports(pending->config))
            return false;
    }

    int cpus = AGENT_CPUS - model_used_cpus(r->m, agent);

    /* Beside a cron run, an older wait may have collected all but one of the CPUs that it needs. */
    const struct model_process *run = stops_process(&r->judge, &r->judge.jobs[CRON], 0);
    if (run && run->agent == agent) cpus -= r->queue_cpus > 2 ? r->queue_cpus - 1 : 1;

    for (int other = 0; other <= CRON; other++)
        for (int i = 0; i < r->judge.jobs[other].instances; i++)
            if (other != job || i != pending->instance_id) cpus -= count_kept_cpus(r, other, i, agent);
    return cpus * INT64_C(1000) >= pending->config->usage.cpus;
}

static void check_pending_instances(struct run *r, int job, const struct api_job_status_result *status)
{
    const struct judged_job *j = &r->judge.jobs[job];
    for (uint32_t i = 0; i < status->n_instances; i++) {
        const struct api_instance_status *shown = &status->instances[i];
        if (shown->status != API_SCHEDULE_STATUS_PENDING || shown->instance_id >= j->instances) continue;
        if (!shown->problem.n && !status->pending_task_id.p)
            VIOLATE(r, "waiting", "the status of %s/%d gives no reason", j->name, shown->instance_id);

        /* placement.md, "Claims": an instance whose extra serves leaves the drain's other places alone. */
        if (has_drain(r) && stops_count_serving(&r->judge, j, j->instances, 0)) continue;

        /* The only constraint in this cluster matches no agent. */
        const struct task *t = store_task(sched_store(r->m->rig.s), shown->task_id);
        if (!t || t->slave_id.p || j->secret_gone_ms || t->config->api->n_constraints) continue;
        for (int agent = 0; agent < AGENTS; agent++)
            if (has_room_for(r, job, t, agent))
                VIOLATE(r, "waiting", "at %lld, %s/%d is pending although a%d has room", (long long)r->m->rig.now_ms,
                        j->name, shown->instance_id, agent);
    }

    /* No instance is simply absent, except a per-agent one of a drained agent. */
    if (!j->is_per_agent && status->active < j->instances)
        VIOLATE(r, "waiting", "%s has tasks for only %d instances", j->name, status->active);
}

/* ---------------- all of it ---------------- */

/* A job whose instances all have the first size again needs no allowance for others. */
static void note_uniform_job(struct run *r, int job)
{
    struct judged_job *j = &r->judge.jobs[job];
    if (j->is_updating || !runs_completely(r, job)) return;

    /* The next run, and the instance of an agent that returns, get the job's version. */
    if ((j->is_cron || j->is_per_agent) && r->variants[job] >= LARGER) return;

    for (int i = 0; i < j->instances; i++)
        if (j->latest[i]->cpus != 1) return;
    j->is_mixed = false;
}

void check_cluster_at_rest(struct run *r)
{
    stops_at_rest(&r->judge);
    for (int job = 0; job <= SPARE; job++) {
        const struct api_job_status_result *status = status_of(r, job);
        if (job < SERVICES) check_pending_instances(r, job, status);
        check_reasons(r, job, status);
        check_forced_change(r, job, status);
        note_uniform_job(r, job);
        r->judge.jobs[job].is_restarting &= is_changing(status);
    }
    check_forced_drain(r);
    check_unused_room(r);
}

/* An instance that is bound to a full agent stays pending (placement.md, "One instance per agent";
 * data.md). */
static bool is_shut_out(struct run *r, const struct judged_job *j)
{
    for (int i = 0; stops_is_bound(j) && i < j->instances; i++) {
        int home = stops_home(&r->judge, j->latest[i]);
        if (!stops_process(&r->judge, j, i) && model_used_cpus(r->m, home) == AGENT_CPUS) return true;
    }
    return false;
}

/* Every obstacle goes. What has only waited for that must complete by itself. */
void check_that_waits_end(struct run *r)
{
    r->coordinator_refuses = false;
    if (has_drain(r)) end_drain(r);
    for (int job = QUEUE; job <= URGENT; job++) (void)call_on_job(r, "killTasks", job);
    for (int job = 0; job <= CRON; job++) {
        if (r->judge.jobs[job].secret_gone_ms) toggle_secret(r, job);
        if (!r->judge.jobs[job].is_mixed) continue;
        steer_update(r, "abortJobUpdate", job);
        assert_true(deploy(r, job, SAME_SIZE));
    }
    come_to_rest(r);

    for (int job = 0; job < SERVICES; job++) {
        const struct api_job_status_result *status = status_of(r, job);
        if ((is_changing(status) || !runs_completely(r, job)) && !is_shut_out(r, &r->judge.jobs[job]))
            VIOLATE(r, "holds", "%s still waits: %s %.*s", r->judge.jobs[job].name, status->summary.p,
                    STR_ARG(status->update_waiting_for));
    }
}
