/* Promises that hold "if nothing else changes". Each is tried on the cluster of lib/workload.h at rest, in whatever
 * state the run has left it:
 *
 *   agree    plans, explain and placement agree
 *   dry-run  a drain that its dry run has approved moves all tasks that can move
 *   revert   a rollback or a revert gets rid of a release that has taken the whole service down
 *   stop     a longer `stop` protects the update that brings it, or the plan warns
 *   away     an instance with a volume is not restarted because its agent's process was away
 *   name     it stays among the job's endpoints meanwhile
 *   absent   that agent is not called full */
#include "core/thrift/reported_lost.h"
#include "test/sim/lib/seeds.h"
#include "test/sim/lib/workload.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define VIOLATE(r, ...) seeds_violate((r)->m->why, __VA_ARGS__)

/* It runs completely with the first size, and nothing is about to stop it. */
static bool is_undisturbed(struct run *r, int job)
{
    const struct judged_job *j = &r->judge.jobs[job];
    return !has_drain(r) && !j->is_mixed && !j->secret_gone_ms && runs_completely(r, job) &&
           !is_changing(status_of(r, job));
}

/* ---------------- plans ---------------- */

static void probe_plan_of_new_job(struct run *r)
{
    assert_true(send_job(r, "planJob", PROBE, 1, "'instances':1"));
    bool planned = r->m->rig.reply->result->plan_job_result->placement->placeable > 0;
    assert_true(send_job(r, "explain", PROBE, 1, "'instances':1"));
    bool explained = r->m->rig.reply->result->explain_result->fitting > 0;

    int n_before = r->m->n_processes;
    const struct model_process *cron_run = stops_process(&r->judge, &r->judge.jobs[CRON], 0);
    assert_true(send_job(r, "applyJob", PROBE, 1, "'instances':1"));
    pass_time(r, 8 * SECOND);
    bool placed = stops_process(&r->judge, &r->judge.jobs[PROBE], 0) != NULL;

    /* A cron run may have begun meanwhile, or have been killed for a smaller one. */
    bool was_alone = r->m->n_processes == n_before + placed && (!cron_run || model_serves(cron_run));
    if (planned != explained || (was_alone && planned != placed))
        VIOLATE(r, "agree", "room for a new job: plan %d, explain %d, placement %d", planned, explained, placed);
    assert_true(call_on_job(r, "killTasks", PROBE));
    pass_time(r, 5 * SECOND);
}

static bool plan_sees_no_obstacle(struct run *r, int job, enum variant variant)
{
    if (!send_version(r, "planJob", job, variant)) return false;
    const struct api_plan_job_result *plan = r->m->rig.reply->result->plan_job_result;
    if (plan->rejection.p || plan->extras_obstacle.p || r->m->rig.reply->n_details) return false;
    return plan->placement->placeable >= plan->placement->needed;
}

static void probe_plan_of_update(struct run *r, int job, enum variant variant)
{
    if (is_changing(status_of(r, job)) || !plan_sees_no_obstacle(r, job, variant)) return;
    assert_true(deploy(r, job, variant));
    come_to_rest(r);
    const struct api_job_status_result *status = status_of(r, job);
    if (status->update_id.p)
        VIOLATE(r, "agree", "the plan had room for %s, but: %.*s", r->judge.jobs[job].name,
                STR_ARG(status->update_waiting_for));
}

/* A dry run looks for room, so no job may be short of budget or about to change. Returns whether it has drained. */
static bool probe_dry_run(struct run *r, int agent)
{
    if (has_drain(r)) return false;
    for (int job = 0; job < SERVICES; job++)
        if (!runs_completely(r, job) || r->judge.jobs[job].is_updating) return false;
    if (!preview_drain(r, 1U << agent)) return false;

    start_drain(r, 1U << agent);
    come_to_rest(r);
    EACH_PRESENT(r->m, p)
    {
        const struct judged_job *j = stops_seen(&r->judge, p)->job;
        if (j && !stops_is_bound(j) && p->is_alive && p->agent == agent)
            VIOLATE(r, "dry-run", "at %lld the approved drain of host%d has not moved %s", (long long)r->m->rig.now_ms,
                    agent, p->name.p);
    }
    end_drain(r);
    pass_time(r, 10 * SECOND);
    return true;
}

/* ---------------- releases ---------------- */

/* The update of the release may complete before the dependency breaks down, and then its user reverts it. */
static void probe_bad_release(struct run *r, int job)
{
    struct judged_job *j = &r->judge.jobs[job];
    if (!is_undisturbed(r, job) || !plan_sees_no_obstacle(r, job, SAME_SIZE)) return;
    int good_version = status_of(r, job)->instances[0].version;
    assert_true(deploy(r, job, OVERLOADING));
    come_to_rest(r);

    if (r->m->is_overloaded && !j->is_updating) {
        j->version = 0;
        assert_true(model_call(r->m, "revertJob", "{%s,'version':%d}", job_argument(r, job), good_version));
        come_to_rest(r);
    }
    if (r->m->is_overloaded)
        VIOLATE(r, "revert", "%s keeps the bad release: %s", j->name, status_of(r, job)->summary.p);

    /* The dependency is repaired. */
    r->overloading_version = 0;
    EACH_PRESENT(r->m, p) p->behavior = WORKS;
    pass_time(r, SECOND);
}

/* The processes need more than the default of five seconds, which is why their user raises it. */
static void probe_longer_stop(struct run *r)
{
    struct judged_job *j = &r->judge.jobs[DATABASE];
    if (!is_undisturbed(r, DATABASE) || !send_version(r, "planJob", DATABASE, SLOW_TO_STOP)) return;
    if (warns_of(r, "stop")) return;

    struct model_process *old[STOPS_INSTANCES];
    for (int i = 0; i < STOPS_INSTANCES; i++) {
        old[i] = stops_process(&r->judge, j, i);
        old[i]->shutdown_ms = 8 * SECOND;
    }
    assert_true(deploy(r, DATABASE, SLOW_TO_STOP));
    come_to_rest(r);
    for (int i = 0; i < STOPS_INSTANCES; i++)
        if (old[i]->was_cut_short) VIOLATE(r, "stop", "%s gets SIGKILL, and the plan has not warned", old[i]->name.p);
}

/* ---------------- an agent whose process is away ---------------- */

static bool is_listed(const struct api_job_endpoint *endpoints, uint32_t n, const struct model_process *p)
{
    for (uint32_t i = 0; i < n; i++)
        if (str_eq(endpoints[i].task_id, p->task_id)) return true;
    return false;
}

static bool has_name(struct run *r, const struct model_process *p)
{
    assert_true(call_on_job(r, "getJobEndpoints", DATABASE));
    const struct api_job_endpoints_result *e = r->m->rig.reply->result->job_endpoints_result;
    if (is_listed(e->endpoints, e->n_endpoints, p)) return true;
    return reported_lost_still_serve(e->n_reported_lost, e->n_endpoints) &&
           is_listed(e->reported_lost, e->n_reported_lost, p);
}

/* Only agents without a free CPU may be called full, and one that the master has given up may not. */
static void check_explanation(struct run *r, int absent)
{
    int n_full = 0;
    for (int agent = 0; agent < AGENTS; agent++)
        n_full += model_used_cpus(r->m, agent) == AGENT_CPUS && !r->m->agents[agent].is_lost;

    assert_true(send_job(r, "explain", PROBE, AGENT_CPUS, "'instances':1"));
    const struct api_explain_result *e = r->m->rig.reply->result->explain_result;
    for (uint32_t i = 0; i < e->n_obstacles; i++)
        if (str_eq(e->obstacles[i].reason, STR("No free resources")) && e->obstacles[i].agents > n_full)
            VIOLATE(r, "absent", "%d agents are full and host%d is away, but: %s", n_full, absent, e->summary.p);
}

static void probe_absent_agent(struct run *r)
{
    if (!is_undisturbed(r, DATABASE)) return;
    const struct model_process *p = stops_process(&r->judge, &r->judge.jobs[DATABASE], draw(r, STOPS_INSTANCES));
    stops_before_fault(&r->judge);
    model_stop_agent(r->m, p->agent);
    pass_time(r, 60 * SECOND);
    check_explanation(r, p->agent);

    pass_time(r, 40 * SECOND);
    if (!draw(r, 3)) model_fail_over(r->m);
    pass_time(r, 20 * SECOND);
    check_explanation(r, p->agent);
    if (!has_name(r, p)) VIOLATE(r, "name", "%s serves, but has no endpoint", p->name.p);

    model_return_agent(r->m, p->agent, false);
    come_to_rest(r);
    stops_at_rest(&r->judge);
    if (!model_serves(p) && !p->was_preempted) VIOLATE(r, "away", "%s is killed when its agent returns", p->name.p);
}

void probe_at_random(struct run *r, int job)
{
    /* Few dry runs approve, so each agent is tried. */
    int first = draw(r, AGENTS), n_tries = draw(r, 2) * AGENTS;
    for (int i = 0; i < n_tries; i++)
        if (probe_dry_run(r, (first + i) % AGENTS)) return;

    int dice = draw(r, 100);
    if (dice < 42)
        probe_plan_of_new_job(r);
    else if (dice < 84)
        probe_plan_of_update(r, job % SERVICES, draw(r, 3) ? SAME_SIZE : LARGER);
    else if (dice < 92)
        probe_bad_release(r, draw(r, 3) ? WEB : API);
    else if (dice < 95)
        probe_longer_stop(r);
    else
        probe_absent_agent(r);
}
