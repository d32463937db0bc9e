#include "core/placement/explain/bound_fit.h"

#include "core/base/limits.h"
#include "core/placement/fixed_ports.h"
#include "core/placement/placement_impl.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/volumes/volumes.h"

enum {
    OFFER_MARGIN_MS = 3000, /* free resources are offered within -max_offer_wait and this time */
    FILTER_LOOKS = 20,      /* one run of the filter, in tasks examined */
};

struct place {
    struct sched *s;
    const struct bound_question *q;
    const struct api_host_attributes *host;
    struct str agent_id;
    const struct task *present; /* of the instance; NULL: none */
    struct request request;
};

/* Sets the host and the agent. Returns false if the instance is not bound to one. */
static bool find_agent(struct place *p)
{
    const struct store *store = p->s->store;
    const struct config *config = p->q->config;
    if (config->is_per_agent) {
        p->host = store_numbered_host(store, p->q->instance);
    } else if (task_data_mb(config->api)) {
        const struct api_persistent_volume *v = store_instance_volume(store, config->api->job, p->q->instance);
        p->host = v ? store_host(store, v->host) : NULL;
    }
    if (!p->host) return false;

    /* Test clusters have several agents on a host. */
    bool is_there = p->present && p->present->slave_host.p && str_eq(p->present->slave_host, p->host->host);
    p->agent_id = is_there ? p->present->slave_id : p->host->slave_id;
    return true;
}

static bool is_stopping_sibling(const struct place *p, const struct task *t)
{
    if (!job_key_eq(task_job(t), p->q->config->api->job)) return false;
    return t == p->present || (p->q->will_stop && p->q->will_stop(t, p->q->arg));
}

/* A blocker_fn. */
static bool gives_way(const struct task *t, void *place)
{
    const struct place *p = place;
    if (is_stopping_sibling(p, t)) return true;
    if (!p->s->config.enable_preemptor || !status_in(t->status, PREEMPTIBLE_STATES)) return false;

    struct victim v = { .task = t };
    request_init(&v.request, t->config->api, &p->s->config);
    return victim_may_go(&v, p->q->config->api, &p->request);
}

static void add_resources(const struct place *p, const struct api_task_config *config, int sign, milli sum[RES_KINDS])
{
    struct request r;
    request_init(&r, config, &p->s->config);
    for (int k = 0; k < RES_KINDS; k++) {
        bool is_same_kind = r.revocable == p->request.revocable;
        sum[k] += sign * (is_same_kind ? r.total[k] : victim_frees(p->s, &r, k, p->request.revocable));
    }
}

/* The place of a neighbour that is between two tasks is not free. */
static void deduct_claims(const struct place *p, const struct held_offer *o, milli free[RES_KINDS])
{
    const struct claim *own = p->present ? claim_of(p->s, p->present) : NULL;
    struct contender who = { p->q->config, &p->request, own, .overrides = true, .skips_stopping = true };
    struct claimed claimed = claims_beyond_bookings(p->s, &who, p->host->host, p->agent_id, o);
    for (int k = 0; k < RES_KINDS; k++) free[k] -= claimed.amount[k] < free[k] ? claimed.amount[k] : free[k];
}

static void sum_available(struct place *p, const struct held_offer *o, milli ret[RES_KINDS])
{
    struct sched *s = p->s;
    outlook_free(o, &p->request, ret);
    deduct_claims(p, o, ret);
    struct task_list tasks = store_host_current_tasks(s->store, p->host->host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->step.sla_looks += tasks.n;
    if (p->present && p->present->slave_id.p && str_eq(p->present->slave_id, p->agent_id))
        add_resources(p, p->present->config->api, 1, ret);

    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct task *t = tasks.v[i];
        if (t == p->present || !str_eq(t->slave_id, p->agent_id)) continue;

        /* An update has stopped this one first, and its successor needs the same agent. */
        const struct api_task_config *next = t->status == API_SCHEDULE_STATUS_KILLING ? replacement_config(s, t) : NULL;
        bool is_followed = next && (task_data_mb(next) || t->config->is_per_agent);
        if (is_followed) add_resources(p, next, -1, ret);
        if (is_followed || gives_way(t, p)) add_resources(p, t->config->api, 1, ret);
    }
    for (int k = 0; k < RES_KINDS; k++)
        if (ret[k] < 0) ret[k] = 0;
}

static void count_siblings(const struct place *p, struct aggregate *ret)
{
    struct sched *s = p->s;
    if (!config_has_limit_constraint(p->q->config->api)) return;

    struct task_list all = store_job_current_tasks(s->store, p->q->config->api->job, &s->step.scratch);
    s->step.sla_looks += all.n;
    for (uint32_t i = 0; i < all.n; i++) {
        const struct task *t = all.v[i];
        const struct api_host_attributes *host = t->slave_host.p ? store_host(s->store, t->slave_host) : NULL;
        if (host && !is_stopping_sibling(p, t)) aggregate_add(ret, host, 1);
    }
}

static void explain(const struct place *p, const struct vetoes *vetoes, const struct port_obstacle *taken)
{
    struct buf *out = p->q->why;
    buf_addf(out, "on %.*s (", STR_ARG(p->host->host));
    for (uint32_t i = 0; i < vetoes->n; i++) {
        if (i) buf_adds(out, ", ");
        veto_text(&vetoes->v[i], out);
    }
    if (!vetoes->n) buf_add_str(out, port_obstacle_text(taken, &p->s->step.scratch));
    buf_addc(out, ')');
}

bool bound_lacks_room(struct sched *s, const struct bound_question *q)
{
    const struct api_task_config *config = q->config->api;
    const struct job *j = store_job(s->store, config->job);
    struct place p = { .s = s, .q = q, .present = j ? store_job_instance(j, q->instance) : NULL };
    if (!find_agent(&p)) return false;
    request_init(&p.request, config, &s->config);

    const struct held_offer *o = offers_find_agent(s, p.agent_id);
    milli available[RES_KINDS];
    struct aggregate siblings = { 0 };
    sum_available(&p, o, available);
    count_siblings(&p, &siblings);

    struct bag_entry entries[RES_KINDS];
    struct bag bag = bag_of_amounts(available, p.request.revocable, entries);
    struct filter_offer offer = { &bag, p.host, o ? o->offer.unavailable_from_ms : -1 };
    struct vetoes vetoes;
    (void)filter_offer(&offer, config, &p.request, &siblings, &s->config, s->wall_ms, &vetoes);
    aggregate_release(&siblings);

    uint32_t looks = FILTER_LOOKS * filter_cost(config);
    struct port_obstacle taken = fixed_port_obstacle(s, q->config, o, p.host->host, p.agent_id, gives_way, &p, &looks);
    s->step.sla_looks += looks;
    if (!vetoes.n && !taken.port) return false;

    if (q->why) explain(&p, &vetoes, &taken);
    return true;
}

bool bound_offers_are_in(const struct sched *s)
{
    return s->connected && s->mono_ms - sched_connected_since(s) >= s->config.max_offer_wait + OFFER_MARGIN_MS;
}

bool bound_is_crowded_out(struct sched *s, const struct task *t)
{
    if (!t->config->is_per_agent || t->status != API_SCHEDULE_STATUS_PENDING) return false;

    /* The resources of its predecessor may be on their way. */
    if (!bound_offers_are_in(s) || task_age_ms(s, t) < s->config.max_offer_wait + OFFER_MARGIN_MS) return false;

    if (!blockers_hold_back(s, t)) return false;
    return bound_lacks_room(s, &(struct bound_question){ .config = t->config, .instance = t->instance_id });
}
