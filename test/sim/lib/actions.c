/* What users and faults do to the cluster of lib/workload.h. */
#include "test/sim/lib/workload.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* ---------------- jobs ---------------- */

static void note_prospects(struct run *r, int job)
{
    r->judge.jobs[job].cannot_start = r->judge.jobs[job].secret_gone_ms || r->variants[job] >= TOO_LARGE;
}

static const char *consent_field(const struct run *r)
{
    return r->even_if_blocked ? "'evenIfBlocked':true" : "'evenIfBlocked':false";
}

static bool plan_lacks_surge(struct run *r, int job, enum variant variant)
{
    if (!send_version(r, "planJob", job, variant)) return false;
    return r->m->rig.reply->result->plan_job_result->extras_obstacle.p || warns_of(r, "surge");
}

bool deploy(struct run *r, int job, enum variant variant)
{
    struct judged_job *j = &r->judge.jobs[job];

    /* An update that is active rejects the request. Otherwise the first stop may come in the call itself. */
    if (j->is_updating) return send_version(r, "applyJob", job, variant);
    j->lacks_surge[BY_UPDATE] = j->has_surge && plan_lacks_surge(r, job, variant);
    j->consents[BY_UPDATE] = r->even_if_blocked && !j->is_cron;
    j->version = r->n_versions + 1;
    if (variant == OVERLOADING) r->overloading_version = j->version;
    memcpy(r->before_update[job], j->latest, sizeof(j->latest));

    j->is_mixed |= variant >= LARGER;
    if (variant >= LARGER) stops_before_growth(&r->judge, j, variant == LARGER ? 2 : INT32_MAX);
    if (r->variants[job] == LARGER && j->is_production) stops_excuse_victims(&r->judge);
    if (!send_version(r, "applyJob", job, variant)) return false;
    r->variants[job] = variant;
    r->is_forced[job] = j->consents[BY_UPDATE];
    note_prospects(r, job);
    return true;
}

void steer_update(struct run *r, const char *method, int job)
{
    struct str id = status_of(r, job)->update_id;
    if (!id.p) return;
    r->is_forced[job] = false;
    (void)model_call(r->m, method, "{'key':{%s,'id':'%s'}}", job_argument(r, job), id.p);
}

void restart(struct run *r, int job)
{
    struct judged_job *j = &r->judge.jobs[job];
    bool is_first = !is_changing(status_of(r, job));
    if (is_first) j->consents[BY_RESTART] = false;
    j->consents[BY_RESTART] |= r->even_if_blocked;
    j->n_restarts_asked++;

    bool is_accepted = model_call(r->m, "restartJob", "{%s,'settings':{%s}}", job_argument(r, job), consent_field(r));
    if (!is_accepted) j->n_restarts_asked--;
    j->is_restarting |= is_accepted;

    /* The restart of a cron job has the default watch, which outlasts a rest. */
    if (is_accepted) r->is_forced[job] = is_first && r->even_if_blocked && !j->is_cron;
}

void toggle_secret(struct run *r, int job)
{
    struct judged_job *j = &r->judge.jobs[job];
    model_trace(r->m, "the secret of %s %s", j->name, j->secret_gone_ms ? "returns" : "goes");
    if (j->secret_gone_ms)
        j->secret_gone_ms = 0;
    else
        stops_before_secret_goes(&r->judge, j);
    note_prospects(r, job);
}

/* Production tasks come and go. Only beside services of their own tier are they enough to fill the cluster. */
static void toggle_urgent_tasks(struct run *r)
{
    if (call_on_job(r, "getJobStatus", URGENT) && status_of(r, URGENT)->active) {
        stops_excuse_victims(&r->judge);
        assert_true(call_on_job(r, "killTasks", URGENT));
        return;
    }
    int instances = 1 + draw(r, r->judge.jobs[WEB].is_production ? 8 : 2);
    (void)send_job(r, "applyJob", URGENT, 2, TEXT(r, "'instances':%d,'max_unavailable':'100%%'", instances));
}

/* ---------------- drains ---------------- */

static const char *host_list(struct run *r, unsigned agents)
{
    const char *hosts = "";
    for (int agent = 0; agent < AGENTS; agent++)
        if (agents >> agent & 1) hosts = TEXT(r, "%s%s'host%d'", hosts, *hosts ? "," : "", agent);
    return hosts;
}

static void request_drain(struct run *r, unsigned agents)
{
    assert_true(model_call(r->m, "slaDrainHosts",
                           "{'hosts':{'hostNames':[%s]},'timeoutSecs':86400,%s,"
                           "'defaultSlaPolicy':{'percentageSlaPolicy':{'percentage':95,'durationSecs':1}}}",
                           host_list(r, agents), consent_field(r)));
}

bool preview_drain(struct run *r, unsigned agents)
{
    r->m->rig.options.dry_run = true;
    request_drain(r, agents);
    r->m->rig.options.dry_run = false;
    bool lacks_surge = warns_of(r, "surge");
    bool is_approved = !warns_of(r, "no agent can take") && !warns_of(r, "is missing");

    assert_true(model_call(r->m, "getPinnedInstances", "{'hosts':[%s]}", host_list(r, agents)));
    const struct api_pinned_instances_result *pinned = r->m->rig.reply->result->pinned_instances_result;
    for (uint32_t i = 0; i < pinned->n_instances; i++) {
        is_approved &= !pinned->instances[i].blocks_drain;
        lacks_surge |= strstr(pinned->instances[i].reason.p, "surge") != NULL;
    }
    r->judge.jobs[API].lacks_surge[BY_DRAIN] = lacks_surge;
    return is_approved;
}

void start_drain(struct run *r, unsigned agents)
{
    EACH_JUDGED_JOB(&r->judge, j) j->consents[BY_DRAIN] = r->even_if_blocked;
    for (int agent = 0; agent < AGENTS; agent++)
        if (agents >> agent & 1) stops_before_drain(&r->judge, agent);
    request_drain(r, agents);
}

void end_drain(struct run *r)
{
    stops_excuse_victims(&r->judge);
    assert_true(model_call(r->m, "endMaintenance", "{'hosts':{'hostNames':[%s]}}", host_list(r, (1U << AGENTS) - 1)));
    memset(r->judge.is_closed, 0, sizeof(r->judge.is_closed));
}

static void toggle_drain(struct run *r, int agent)
{
    if (has_drain(r)) {
        end_drain(r);
        return;
    }
    unsigned agents = 1U << agent;
    if (!draw(r, 3)) agents |= 1U << draw(r, AGENTS);
    (void)preview_drain(r, agents);
    start_drain(r, agents);
}

/* ---------------- transfers ---------------- */

/* NULL: none is in progress. */
static struct model_transfer *newest_transfer(struct run *r)
{
    struct model_transfer *t = r->m->n_transfers ? &r->m->transfers[r->m->n_transfers - 1] : NULL;
    return t && t->ended_ms == NOT_YET ? t : NULL;
}

static void begin_transfer(struct run *r)
{
    static const struct {
        const char *method, *more;
    } requests[] = { { "moveVolume", "" },
                     { "moveVolume", "" },
                     { "moveVolume", "" },
                     { "exportVolume", ",'stop':true" },
                     { "exportVolume", ",'live':true" },
                     { "importVolume", ",'stop':true" } };
    int kind = draw(r, sizeof(requests) / sizeof(*requests)), instance = draw(r, STOPS_INSTANCES);

    /* Nothing enforces the size of some volumes. */
    struct model_reservation *volume = model_volume(r->m, arena_strf(&r->m->arena, "web/prod/database/%d", instance));
    if (volume) volume->used_mb = draw(r, 6) ? 1 + draw(r, DATA_MB) : DATA_MB + 20;
    if (volume && volume->used_mb > DATA_MB) pass_time(r, 6 * SECOND);

    if (!model_call(r->m, requests[kind].method, "{%s,'instance':%d%s}", job_argument(r, DATABASE), instance,
                    requests[kind].more))
        return;
    struct model_transfer *t = model_transfer(r->m, r->m->rig.reply->result->volumes_result->transfers[0].id);
    t->is_corrupt = !draw(r, 8);
}

bool abort_transfers(struct run *r)
{
    bool has_any = false;
    for (const struct model_transfer *t = r->m->transfers; t < r->m->transfers + r->m->n_transfers; t++) {
        if (t->ended_ms != NOT_YET) continue;
        has_any = true;
        assert_true(model_call(r->m, "abortVolumeTransfer", "{%s,'instance':%c}", job_argument(r, DATABASE),
                               t->instance.p[t->instance.n - 1]));
    }
    return has_any;
}

/* ---------------- faults ---------------- */

static void crash(struct run *r, int job)
{
    const struct model_transfer *t = newest_transfer(r);
    struct model_process *p = stops_process(&r->judge, &r->judge.jobs[job], draw(r, STOPS_INSTANCES));
    if (t && draw(r, 2)) p = t->tasks[draw(r, TRANSFER_SIDES)];
    if (!p || !p->is_alive) return;
    stops_before_fault(&r->judge);
    model_exit(r->m, p, RIG_FAILED);
}

static void reboot(struct run *r, int agent)
{
    if (r->m->agents[agent].is_down) return;
    stops_before_fault(&r->judge);
    stops_before_reboot(&r->judge, agent);
    if (draw(r, 2)) {
        model_cut_power(r->m, agent);
        return;
    }
    model_lose_agent(r->m, agent);
    pass_time(r, draw(r, 10 * SECOND));
    model_return_agent(r->m, agent, draw(r, 2));
}

/* It restarts, or stays away for long enough to be given up. */
static void stop_agent(struct run *r, int agent)
{
    if (r->m->agents[agent].is_down) return;
    stops_before_fault(&r->judge);
    model_stop_agent(r->m, agent);
    r->m->agents[agent].back_ms = r->m->rig.now_ms + (draw(r, 3) ? 11 + draw(r, 20) : 100) * SECOND;
}

static void take_dependency_away(struct run *r)
{
    stops_before_fault(&r->judge);
    r->m->dependency_back_ms = r->m->rig.now_ms + (1 + draw(r, 40)) * SECOND;
    model_trace(r->m, "the dependency is away until %lld", (long long)r->m->dependency_back_ms);
}

/* ---------------- choosing ---------------- */

/* Drains and faults prefer the agents of a transfer. */
static int draw_agent(struct run *r)
{
    const struct model_transfer *t = newest_transfer(r);
    const struct model_reservation *volume = NULL;
    if (t) volume = draw(r, 3) ? t->target : t->source;
    return volume ? volume->agent : draw(r, AGENTS);
}

static void act_as_user(struct run *r, int job)
{
    static const enum variant variants[] = { SAME_SIZE, SAME_SIZE, SAME_SIZE, LARGER, LARGER, TOO_LARGE, NOWHERE };
    int dice = draw(r, 100);
    if (dice < 30)
        (void)deploy(r, job, variants[draw(r, sizeof(variants) / sizeof(*variants))]);
    else if (dice < 41)
        steer_update(r, draw(r, 3) ? "rollbackJobUpdate" : "abortJobUpdate", job);
    else if (dice < 59)
        restart(r, job);
    else if (dice < 74)
        toggle_drain(r, draw_agent(r));
    else if (dice < 82)
        toggle_urgent_tasks(r);
    else if (dice < 98)
        begin_transfer(r);
    else
        (void)abort_transfers(r);
}

static void act_as_fate(struct run *r, int job)
{
    int dice = draw(r, 100);
    if (dice < 19) {
        stops_before_fault(&r->judge);
        toggle_secret(r, job);
    } else if (dice < 31) {
        crash(r, job);
    } else if (dice < 40) {
        stops_before_fault(&r->judge);
        r->broken = draw(r, AGENTS);
        model_trace(r->m, "a%d breaks", r->broken);
    } else if (dice < 55) {
        reboot(r, draw_agent(r));
    } else if (dice < 66) {
        stop_agent(r, draw_agent(r));
    } else if (dice < 77) {
        take_dependency_away(r);
    } else if (dice < 82) {
        r->coordinator_refuses = !r->coordinator_refuses;
        model_trace(r->m, "the coordinator %s", r->coordinator_refuses ? "refuses" : "agrees");
    } else {
        model_fail_over(r->m);
    }
}

void act_at_random(struct run *r, int job)
{
    if (r->m->has_crashed) model_fail_over(r->m);
    if (draw(r, 3) == 0) {
        act_as_fate(r, job);
        return;
    }
    r->even_if_blocked = draw(r, 8) == 0;
    act_as_user(r, job);
    r->even_if_blocked = false;
}
