#include "core/placement/fit/fit.h"

#include "core/base/limits.h"
#include "core/launch/agent_features.h"
#include "core/operation/operation.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/agents/black_holes.h"
#include "core/placement/placement_impl.h"
#include "core/placement/preemption/victims.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/store/volume_records.h"
#include "core/thrift/job_key.h"

#include <assert.h>

/* Free resources are assumed to be offered within -max_offer_wait plus this margin. */
enum { OFFER_MARGIN_MS = 3000 };

static bool offer_has_come(const struct sched *s, int64_t free_since_ms)
{
    return s->mono_ms - free_since_ms >= s->config.max_offer_wait + OFFER_MARGIN_MS;
}

bool fit_offers_are_in(const struct sched *s)
{
    return offer_has_come(s, sched_connected_since(s));
}

struct fit_question fit_question_for(struct sched *s, const struct config *config, int32_t instance)
{
    const struct job *j = instance < 0 ? NULL : store_job(s->store, config->api->job);
    struct request *request = ARENA_NEW(&s->step.scratch, struct request);
    return (struct fit_question){ .config = config,
                                  .instance = instance,
                                  .horizon = FIT_SETTLED,
                                  .force = TAKES_CLAIMS,
                                  .may_preempt = s->config.enable_preemptor,
                                  .present = j ? store_job_instance(j, instance) : NULL,
                                  .request = request,
                                  .new_volume = data_request_init(s, request, config, instance) };
}

struct fit_agent fit_agent_of(const struct sched *s, const struct api_host_attributes *host, struct str id)
{
    if (host && !id.p) id = host->slave_id;
    return (struct fit_agent){ host, id, offers_find_agent(s, id) };
}

bool fit_agent_is_known(const struct sched *s, struct fit_agent agent)
{
    return agent.offer || store_host_active(s->store, agent.host->host) || operations_usage(s, agent.id).ram_mb;
}

bool fit_agent_counts_in_plans(const struct sched *s, struct fit_agent agent)
{
    return fit_agent_is_known(s, agent) || wakeups_awaits_offer(s, agent.id);
}

/* ---------------- the agent, whatever runs there ---------------- */

/* Returns the missing agent settings without which Mesos certainly rejects the task. Others only cause a warning. */
static uint32_t lacking_settings(const struct sched *s, const struct config *config, struct str agent_id)
{
    const struct placement *p = s->placement;
    uint32_t essential = NEED_DOCKER_CONTAINERIZER | NEED_DOCKER_PROVIDER | NEED_APPC_PROVIDER;
    const struct api_container *c = config->api->container;
    if (!p->agent_lacks || !c || !(c->docker || (c->mesos && c->mesos->image))) return 0;

    const struct launch_plan *plan = config_plan(config);
    struct agent_facts facts = { .lacks = p->agent_lacks(agent_id, p->agent_lacks_arg) & essential };
    uint32_t features = launch_features(plan), lacking = 0;
    for (enum agent_feature_id id = 0; features >> id; id++)
        if (features & feature_bit(id)) lacking |= feature_gap(id, plan->in_docker, &facts, 0).settings;
    return lacking;
}

/* What the agent's just declined offer had, for a preview, which cannot wait for its return. Otherwise NULL. */
static const milli *declined_amounts(const struct sched *s, const struct fit_question *q, const struct fit_agent *agent)
{
    if (agent->offer || q->wait || (!q->is_plan && !q->target.p)) return NULL;
    return wakeups_declined_amounts(s, agent->id, q->request->revocable);
}

static enum obstacle_type check_agent(const struct sched *s, const struct fit_question *q, struct fit_answer *a)
{
    const struct held_offer *o = a->agent.offer;
    if (!a->agent.host) return OBSTACLE_ABSENT;

    struct filter_agent agent = { a->agent.host, o ? o->offer.unavailable_from_ms : -1 };
    if (!o || (!o->is_held && q->horizon == FIT_SETTLED && agent.unavailable_from_ms < 0))
        agent.unavailable_from_ms = roster_unavailable_from(s, agent.host->host);
    if (!filter_agent(&agent, q->config->api, q->siblings, &s->config, s->wall_ms, &a->vetoes)) return OBSTACLE_VETO;

    uint32_t lacking = lacking_settings(s, q->config, a->agent.id);
    if (lacking) {
        struct str what = lacking & NEED_DOCKER_CONTAINERIZER ? STR("Docker containerizer") : STR("image provider");
        a->vetoes = (struct vetoes){ { { VETO_CONSTRAINT_MISMATCH, what, SCORE_CONSTRAINT } }, 1 };
        return OBSTACLE_LACKS;
    }

    enum obstacle_type of_storage = config_has_storage(q->config) ? storage_obstacle(s, q->config, a) : OBSTACLE_NONE;
    if (of_storage) return of_storage;

    if (o && o->rank != OFFER_RESTING) return OBSTACLE_NONE;
    if (agent_trust(s, a->agent.id) == AGENT_RESTS) return OBSTACLE_RESTS;
    if (o || q->horizon != FIT_SETTLED) return OBSTACLE_NONE;
    if (roster_presence(s, a->agent.host) == AGENT_GONE) return OBSTACLE_ABSENT;
    return fit_agent_is_known(s, a->agent) || declined_amounts(s, q, &a->agent) ? OBSTACLE_NONE : OBSTACLE_ABSENT;
}

/* ---------------- its room ---------------- */

struct room {
    struct sched *s;
    const struct fit_question *q;
    struct fit_answer *answer;
    struct held held;
    milli own[RES_KINDS];     /* of the tasks that are stopped for this one */
    milli victims[RES_KINDS]; /* of the tasks that it may preempt */
    milli stopping[RES_KINDS];
    milli batch[RES_KINDS]; /* of the tasks that stay for now, but terminate by themselves */
};

/* What becomes of a task on the agent. */
enum fate { STAYS, GIVES_WAY, STOPS_ANYWAY, CAN_BE_PREEMPTED };

static enum fate fate_of(const struct room *r, const struct task *t, struct request *ret_used)
{
    const struct fit_question *q = r->q;
    request_init(ret_used, t->config->api, &r->s->config);
    bool may_leave = q->leaves && (q->has_victims || job_key_eq(task_job(t), q->config->api->job));

    /* The room of a victim belongs to the task that has preempted it, and not to its own successor. */
    bool is_replaced = t == q->present && t->status != API_SCHEDULE_STATUS_PREEMPTING;
    if (is_replaced || (may_leave && q->leaves(t, q->arg))) return GIVES_WAY;
    if (q->horizon == FIT_SETTLED && status_in(t->status, TASKS_STOPPING)) return STOPS_ANYWAY;
    if (!q->may_preempt || !can_be_preempted(r->s, t)) return STAYS;
    return may_displace(r->s, q, t, ret_used) ? CAN_BE_PREEMPTED : STAYS;
}

static bool frees_its_ports(const struct task *t, void *room)
{
    const struct room *r = room;
    struct request used;
    enum fate fate = fate_of(r, t, &used);
    r->answer->needs_preemption |= fate == CAN_BE_PREEMPTED;
    r->answer->needs_stops |= fate == STOPS_ANYWAY;
    return fate != STAYS || (r->q->frees_ports && r->q->frees_ports(t, r->q->arg));
}

/* Whether a wait can count on getting the room of a running task some day. A service is assumed to stay. */
static bool will_leave(const struct fit_question *q, const struct task *t)
{
    if (!q->wait) return false;
    const struct room_request *asked = &q->wait->request;
    if (asked->leaves && job_key_eq(task_job(t), q->config->api->job) && asked->leaves(t, asked->arg)) return true;
    if (t->config->api->is_service) return false;

    /* Assume that a cron run stays if the job's last task was killed: such runs last until the next replaces them. */
    const struct job *j = store_job_of(t);
    const struct task *last = j->cron ? store_job_last_terminal(j) : NULL;
    return !last || last->status != API_SCHEDULE_STATUS_KILLED;
}

/* Whether a wait would move to another agent, where a limit constraint may admit only one instance of its job. */
static bool moves_under_limit(const struct room *r)
{
    const struct fit_question *q = r->q;
    if (!q->wait || (q->present && str_eq(q->present->slave_id, r->answer->agent.id))) return false;
    return config_has_limit_constraint(q->config->api);
}

/* Returns the sum to which the task's resources belong; NULL: they count only for the agent's size. */
static milli *sum_for(struct room *r, const struct task *t, enum fate fate)
{
    if (fate == STAYS) return will_leave(r->q, t) ? r->batch : NULL;
    if (fate == STOPS_ANYWAY) return r->stopping;
    return fate == GIVES_WAY ? r->answer->free : r->victims;
}

static void count_task(struct room *r, const struct task *t)
{
    if (!str_eq(t->slave_id, r->answer->agent.id)) return;
    struct request used;
    enum fate fate = fate_of(r, t, &used);
    milli *sum = sum_for(r, t, fate);
    for (int k = 0; k < RES_KINDS; k++) {
        if (!used.total[k]) continue;
        milli amount = victim_frees(r->s, &used, k, r->q->request->revocable);
        r->answer->size[k] += amount;
        if (!sum) continue;
        sum[k] += amount;
        if (fate == GIVES_WAY) r->own[k] += amount;
    }
    if (fate == STOPS_ANYWAY && job_key_eq(task_job(t), r->q->config->api->job))
        r->answer->needs_stops |= moves_under_limit(r);
}

/* Deducts the holds of others from what is free. Returns whether the rest is enough for the task. */
static bool compute_spare(const struct room *r)
{
    bool is_enough = true;
    for (int k = 0; k < RES_KINDS; k++) {
        if (!r->q->request->total[k]) continue;
        milli unpromised = r->answer->free[k] - r->held.promised[k], spare = unpromised - r->held.awaited[k];

        /* The room of the tasks that are stopped for this one goes to it, before instances that merely wait here. */
        if (r->own[k] && spare < r->own[k]) spare = unpromised < r->own[k] ? unpromised : r->own[k];
        if (r->q->planned) spare -= r->q->planned[k];
        r->answer->spare[k] = spare;
        if (spare < r->q->request->total[k]) is_enough = false;
    }
    return is_enough;
}

/* Counts the instance's own task, whose room may be part of what is free already. */
static void count_present(struct room *r, const struct task *t)
{
    const struct hold *h = hold_of(r->s, task_job(t), t->instance_id);

    /* Skip an ASSIGNED task whose instance has a hold: its launch may have been lost. */
    if (h && t->status == API_SCHEDULE_STATUS_ASSIGNED) return;
    count_task(r, t);

    /* If the instance grows, do not add the room of a task in doubt to what is free: the offer may include it. */
    if (!h || h->doubt_until_ms <= r->s->mono_ms) return;
    for (int k = 0; k < RES_KINDS; k++)
        if (r->q->request->total[k] > r->own[k]) r->answer->free[k] -= r->own[k];
}

/* The tasks of operations are part of the agent's size. */
static void count_operations(const struct sched *s, struct fit_answer *a)
{
    struct usage used = operations_usage(s, a->agent.id);
    a->size[RES_CPUS] += used.cpus;
    a->size[RES_RAM_MB] += used.ram_mb * MILLI;
    a->size[RES_DISK_MB] += used.disk_mb * MILLI;
}

/* A rehearsal gives its tasks and its volume up as soon as anything waits for them. Returns whether there is one. */
static bool free_rehearsals(const struct sched *s, struct fit_answer *a)
{
    bool found = false;
    for (const struct operation *op = NULL; (op = operation_next(s, op));) {
        const struct api_volume_transfer *t = op->record.transfer;
        const struct api_persistent_volume *v = t && t->rehearsal ? store_volume(s->store, t->id) : NULL;
        if (!v || !str_eq(v->agent_id, a->agent.id) || (!operation_is_active(op) && !op->record.n_tasks)) continue;

        found = true;
        a->free[RES_DISK_MB] += v->size_mb * MILLI;
        for (const struct api_operation_task *task = op->record.tasks; task < op->record.tasks + op->record.n_tasks;
             task++) {
            a->free[RES_CPUS] += task->milli_cpus;
            a->free[RES_RAM_MB] += task->ram_mb * MILLI;
            a->free[RES_DISK_MB] += task->disk_mb * MILLI;
        }
    }
    return found;
}

/* Visits the agent's other tasks only if the answer depends on them. Returns whether there are enough resources. */
static bool measure_room(struct room *r)
{
    const struct fit_question *q = r->q;
    struct fit_answer *a = r->answer;
    memcpy(a->size, a->free, sizeof(a->size));
    if (q->present) count_present(r, q->present);
    bool is_enough = compute_spare(r);
    if (q->horizon != FIT_SETTLED && !q->leaves) return is_enough;
    a->fits_in_place = is_enough;
    for (int k = 0; k < RES_KINDS; k++) a->fits_in_place &= r->own[k] >= q->request->total[k];
    if (is_enough && !config_fixed_ports(q->config) && !moves_under_limit(r)) return true;

    struct task_list tasks =
        store_host_current_tasks(r->s->store, a->agent.host->host, LIMIT_HOST_VICTIMS, &r->s->step.scratch);
    a->looks += tasks.n;
    for (uint32_t i = 0; i < tasks.n; i++)
        if (tasks.v[i] != q->present) count_task(r, tasks.v[i]);
    count_operations(r->s, a);
    for (int k = 0; q->horizon == FIT_SETTLED && k < RES_KINDS; k++) {
        a->free[k] += r->stopping[k];
        r->held.promised[k] += r->held.occupied[k];
    }
    a->needs_stops |= !is_enough;
    if (compute_spare(r)) return true;
    a->needs_rehearsals_room = q->horizon == FIT_SETTLED && free_rehearsals(r->s, a);
    a->needs_stops |= a->needs_rehearsals_room;
    if (a->needs_rehearsals_room && compute_spare(r)) return true;
    if (a->port.is_unseen) return false;

    for (int k = 0; k < RES_KINDS; k++) a->free[k] += r->victims[k];
    a->needs_preemption = true;
    return compute_spare(r);
}

/* Decides whether a wait that does not fit should keep what becomes free on the agent. It must fit there together with
 * all waits that collect already, so that no two of them block each other. */
static void judge_collecting(const struct room *r)
{
    const struct fit_question *q = r->q;
    struct fit_answer *a = r->answer;
    const struct hold *own = q->wait->hold;
    if (own->state == HOLD_EXPIRED && str_eq(own->agent_id, a->agent.id)) return;
    if (r->held.port || (a->port.port && !(a->port.holder && will_leave(q, a->port.holder)))) return;

    a->collected = 1000;
    for (int k = 0; k < RES_KINDS; k++) {
        milli needed = q->request->total[k];
        if (needed <= r->own[k] || fit_is_hidden(a, k)) continue;
        milli left = a->free[k] - r->held.promised[k] - r->held.awaited[k];
        if (left + r->batch[k] < needed) return;

        int64_t share = left > r->own[k] ? 1000 * (left - r->own[k]) / (needed - r->own[k]) : 0;
        if (share < a->collected) a->collected = (int32_t)share;
    }
    a->can_collect = a->port.port || r->batch[RES_RAM_MB];
}

/* Whether the fit needs unconfirmed room. Room counts twice if Mesos offers it before it reports its task's end. */
static bool needs_offer(const struct room *r)
{
    const struct held_offer *o = r->answer->agent.offer;
    const struct request *needed = r->q->request;

    /* An offer that host_check.c withholds confirms nothing: it may have the places of tasks that have died. */
    if (o && o->is_held && o->room && o->rank == OFFER_RESTING) return true;

    for (int k = 0; o && k < RES_KINDS; k++) {
        milli confirmed = r->answer->spare[k] - o->unconfirmed[needed->revocable][k];
        if (needed->total[k] > r->own[k] && needed->total[k] > confirmed) return true;
    }
    return false;
}

/* Blames a hidden resource only if nothing else is short. */
static void add_shortages(const struct fit_question *q, const milli available[RES_KINDS], struct fit_answer *a)
{
    milli known[RES_KINDS];
    for (int k = 0; k < RES_KINDS; k++) known[k] = fit_is_hidden(a, k) ? q->request->total[k] : available[k];
    filter_resources(known, q->request, &a->vetoes);
    if (!a->vetoes.n) filter_resources(available, q->request, &a->vetoes);
}

static enum obstacle_type check_room(struct sched *s, const struct fit_question *q, struct fit_answer *a)
{
    const struct held_offer *o = a->agent.offer;
    struct room r = { .s = s, .q = q, .answer = a };
    if (q->horizon == FIT_OFFERED) {
        bag_list_available(&o->bag, q->request->revocable, &s->config, a->free);
        a->port.port = fixed_port_lacking(s, q->config, o);
    } else {
        const milli *declined = declined_amounts(s, q, &a->agent);
        outlook_free(o, q->request, a->free);
        if (!o) a->free[RES_DISK_MB] = roster_hidden_disk(s, a->agent.host->host);
        if (declined) memcpy(a->free, declined, sizeof(a->free));
        a->port =
            fixed_port_obstacle(s, q->config, o, a->agent.host->host, a->agent.id, frees_its_ports, &r, &a->looks);
    }

    /* Leave out the ports to which an agent with old rules may still send the calls of another job. */
    if (!a->port.port && config_fixed_ports(q->config)) {
        struct port_obstacle withheld = fixed_port_withheld(s, q->config, a->agent.host->host);
        if (withheld.port) a->port = withheld;
    }
    if (q->request->total[RES_PORTS] && q->horizon != FIT_SETTLED) {
        struct port_obstacle awaited = random_ports_withheld(s, q->config, o, q->request);
        if (!a->port.port && awaited.port) a->port = awaited;
        milli withheld = (milli)ports_withheld(s, o, q->config->api->job) * MILLI;
        a->free[RES_PORTS] -= withheld < a->free[RES_PORTS] ? withheld : a->free[RES_PORTS];
    }

    holds_sum(s, q, a, &r.held);

    /* Mesos does not offer the ports and disk of an agent that has run out of CPUs and memory. Those that the task was
     * promised are still there. */
    if (r.held.has_seen_ports && !(o && o->is_held)) {
        a->port.is_unseen = false;
        if (!a->free[RES_PORTS]) a->free[RES_PORTS] = q->request->total[RES_PORTS];
        if (!o)
            a->free[RES_DISK_MB] =
                q->request->total[RES_DISK_MB] + r.held.promised[RES_DISK_MB] + r.held.awaited[RES_DISK_MB];
    }

    bool is_enough = measure_room(&r);
    a->needs_offer = q->wait && is_enough && !a->fits_in_place && needs_offer(&r);
    bool is_rejected = !is_enough || r.held.port || a->port.port;
    bool must_wait = q->wait && (is_rejected || a->needs_stops || a->needs_preemption);
    if (must_wait || (q->group && is_rejected)) holds_note_rejection(s, a);

    /* Do not collect or preempt where a sibling's wait has a hold: under a limit, the sibling would get the place. */
    if (must_wait && r.held.sibling && moves_under_limit(&r) && !str_eq(q->wait->hold->agent_id, a->agent.id)) {
        a->hold = r.held.sibling;
        if (!is_rejected) return OBSTACLE_AWAITED;
    } else if (must_wait && is_rejected) {
        judge_collecting(&r);
    }

    if (!is_enough) add_shortages(q, a->hold ? a->free : a->spare, a);
    if (a->port.port) vetoes_add_port(&a->vetoes, a->port.port->label);
    if (a->vetoes.n) return OBSTACLE_VETO;
    if (q->new_volume && !data_volume_capacity(o, q->new_volume)) return OBSTACLE_NO_VOLUME_DISK;
    if (is_enough && !r.held.port) return OBSTACLE_NONE;

    /* The task would fit if there were no holds. */
    assert(a->hold);
    filter_resources(a->spare, q->request, &a->vetoes);
    if (r.held.port) vetoes_add_port(&a->vetoes, r.held.port->label);
    a->force_would_help = r.held.yields_to_force;
    if (a->hold->wait && !a->hold->wait->request.pending_since) return OBSTACLE_AWAITED;
    if (a->hold->state == HOLD_RETAINED) return OBSTACLE_RETAINED;
    if (a->hold->state == HOLD_PLANNED) return OBSTACLE_AWAITED;
    return a->hold->state == HOLD_PREEMPTING ? OBSTACLE_RESERVED : OBSTACLE_CLAIMED;
}

/* ---------------- the verdict ---------------- */

/* Whether the agent still runs a task of a transfer that has ended. Like a stopping task, it frees its room soon. */
static bool operation_is_leaving(const struct sched *s, struct str agent_id)
{
    for (const struct operation *op = NULL; (op = operation_next(s, op));)
        for (uint32_t i = 0; i < op->record.n_tasks && !operation_is_active(op); i++)
            if (str_eq(op->record.tasks[i].agent_id, agent_id)) return true;
    return false;
}

static enum fit_verdict judge_obstacle(const struct sched *s, const struct fit_question *q, const struct fit_answer *a)
{
    if (q->horizon != FIT_SETTLED) return FIT_NOT_NOW;
    if (!a->agent.host) return fit_offers_are_in(s) ? FIT_NEVER : FIT_UNKNOWN;
    if (a->obstacle == OBSTACLE_LACKS || !filter_host(a->agent.host, q->config->api)) return FIT_NEVER;
    if (a->obstacle == OBSTACLE_STORAGE_ELSEWHERE) return FIT_NEVER;
    if (!fit_is_shortage(a) && a->obstacle != OBSTACLE_ABSENT) return FIT_NOT_NOW;

    /* Mesos offers only what is free, so an agent is unknown until it has had the time to make an offer. */
    if (!a->agent.offer && !fit_offers_are_in(s)) return FIT_UNKNOWN;
    int64_t freed_ms = holds_unoffered_since(s, a->agent.host->host);
    if (freed_ms && !offer_has_come(s, freed_ms)) return FIT_UNKNOWN;
    if (a->obstacle == OBSTACLE_ABSENT) return FIT_NOT_NOW;

    if (port_is_not_offered(&a->port)) return FIT_NEVER;
    for (int k = 0; k < RES_KINDS; k++) {
        if (k == RES_PORTS && !(a->agent.offer && a->agent.offer->is_held)) continue;
        milli booked = a->agent.offer ? a->agent.offer->booked[q->request->revocable][k] : 0;
        if (q->request->total[k] > a->size[k] + booked) return FIT_NEVER;
    }
    return !q->wait && operation_is_leaving(s, a->agent.id) ? FIT_UNKNOWN : FIT_NOT_NOW;
}

/* Whether the obstacle ends without an event: settings, storage, or a full agent's quarantine or announced downtime. */
static bool is_silent_obstacle(const struct fit_answer *a)
{
    if (a->obstacle == OBSTACLE_LACKS || a->obstacle == OBSTACLE_STORAGE_MISSING) return true;
    if (a->agent.offer) return false;
    if (a->obstacle == OBSTACLE_RESTS) return true;
    return a->vetoes.n && a->vetoes.v[0].type == VETO_MAINTENANCE && host_is_in_service(a->agent.host);
}

enum fit_verdict fit_on_agent(struct sched *s, const struct fit_question *q, struct fit_agent agent,
                              struct fit_answer *ret)
{
    assert(agent.offer || q->horizon != FIT_OFFERED);
    *ret = (struct fit_answer){ .agent = agent };
    ret->obstacle = check_agent(s, q, ret);
    if (!ret->obstacle) ret->obstacle = check_room(s, q, ret);
    if (ret->obstacle) ret->verdict = judge_obstacle(s, q, ret);
    if (ret->obstacle && q->wait) ret->has_silent_obstacle = is_silent_obstacle(ret);
    return ret->verdict;
}

int32_t fit_fill(struct sched *s, struct fit_question q, struct fit_agent agent, int32_t most,
                 struct aggregate *siblings, struct fit_answer *ret)
{
    milli planned[RES_KINDS] = { 0 };
    if (q.planned) memcpy(planned, q.planned, sizeof(planned));
    q.planned = planned;
    q.siblings = siblings;

    int32_t placed = 0;
    int64_t max_volumes = data_volume_capacity(agent.offer, q.new_volume);
    if (config_fixed_ports(q.config) && most) most = 1;
    while (fit_on_agent(s, &q, agent, ret) == FIT_YES && placed < most) {
        if (placed == max_volumes) {
            ret->obstacle = OBSTACLE_NO_VOLUME_DISK;
            break;
        }
        int64_t n = filter_limits_allow(agent.host, q.config->api, siblings, most - placed);
        if (n > max_volumes - placed) n = max_volumes - placed;
        for (int k = 0; k < RES_KINDS; k++)
            if (q.request->total[k] && n > ret->spare[k] / q.request->total[k]) n = ret->spare[k] / q.request->total[k];

        assert(n > 0);
        for (int k = 0; k < RES_KINDS; k++) planned[k] += n * q.request->total[k];
        if (config_has_limit_constraint(q.config->api)) aggregate_add(siblings, agent.host, (int32_t)n);
        placed += (int32_t)n;
    }
    return placed;
}

const char *fit_hold_reason(enum obstacle_type obstacle)
{
    if (obstacle == OBSTACLE_RESERVED) return "Reserved for another task";
    if (obstacle == OBSTACLE_AWAITED) return "Held for the next task of a running instance";
    if (obstacle == OBSTACLE_RETAINED) return "Held for the rollback of an update";
    assert(obstacle == OBSTACLE_CLAIMED);
    return "Claimed by an instance that belongs there";
}

bool fit_is_silence(const struct sched *s, const struct fit_answer *a)
{
    if (a->obstacle != OBSTACLE_VETO || !fit_is_shortage(a) || a->agent.offer || a->port.holder) return false;
    return !roster_seems_full(s, a->agent.host->host);
}

void fit_write_obstacle(struct sched *s, const struct fit_answer *a, struct buf *out)
{
    if (a->obstacle == OBSTACLE_ABSENT || fit_is_silence(s, a)) {
        buf_adds(out, "the agent is down, or offers nothing");
        return;
    }
    if (fit_is_withheld(a)) {
        buf_adds(out, fit_hold_reason(a->obstacle));
        return;
    }
    if (a->obstacle == OBSTACLE_LACKS) {
        buf_addf(out, "Agent lacks the %.*s", STR_ARG(a->vetoes.v[0].what));
        return;
    }
    if (a->obstacle == OBSTACLE_RESTS) buf_adds(out, "Agent is quarantined");
    if (a->obstacle == OBSTACLE_NO_VOLUME_DISK) buf_adds(out, "Insufficient: unreserved disk for a volume");

    /* A search of present offers does not take the time to find who has a port. */
    struct port_obstacle port = a->port;
    if (port.port && !port.holder)
        port.holder = fixed_port_holder(s, port.port->number, a->agent.host->host, a->agent.id);
    for (uint32_t i = 0; i < a->vetoes.n; i++) {
        if (i) buf_adds(out, ", ");
        if (veto_is_port(&a->vetoes.v[i]))
            buf_add_str(out, port_obstacle_text(&port, &s->step.scratch));
        else
            veto_text(&a->vetoes.v[i], out);
    }
}

struct str fit_describe_misfit(struct sched *s, const struct fit_answer *a)
{
    struct arena *scratch = &s->step.scratch;
    struct buf obstacle = { 0 };
    if (a->obstacle == OBSTACLE_VETO && fit_is_shortage(a) && !a->port.port && !fit_is_silence(s, a) &&
        fit_is_hidden(a, veto_resource(&a->vetoes.v[0])))
        buf_adds(&obstacle, "its CPUs and memory are in use, so Mesos offers nothing else of it");
    else
        fit_write_obstacle(s, a, &obstacle);
    if (fit_is_withheld(a))
        buf_addf(&obstacle, ": %s/%d", job_key_text(a->hold->config->api->job, scratch).p, a->hold->instance);

    struct str host = a->agent.host ? a->agent.host->host : STR("any agent");
    struct str text = arena_strf(scratch, "does not fit on %.*s (%s)", STR_ARG(host), buf_cstr(&obstacle));
    buf_release(&obstacle);
    return text;
}
