#include "core/placement/agents/host_check.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/placement/placement_impl.h"
#include "core/tasks/brake.h"
#include "core/tasks/reconcile.h"
#include "core/tasks/status.h"

enum {
    SAMPLE_TASKS = 16,     /* of a host, that an offer is compared with */
    BRAKE_POLL_MS = 30000, /* between two looks at the tasks that the brake holds */
    RETURN_MS = 3000,      /* for which the witness's agent is awaited, once another one offers its host */
    TASK_LOOKS = 20,       /* the cost of a hold */
};

enum check_stage {
    CHECK_OVER,
    CHECK_AWAITS_AGENT,
    CHECK_ASKS_WITNESS,
    CHECK_FOUND_LOSS, /* its timer is about to ask about all tasks */
    CHECK_HOLDS_PLACES,
};

struct host_check {
    struct map_link by_host; /* first member */
    enum check_stage stage;
    const struct task *witness; /* a counted reference, or NULL */
    struct buf agent_id;        /* whose offer is withheld */
    struct sched_timer timer;
};

struct host_checks {
    struct map hosts;     /* that had tasks in doubt, and have made an offer since the registration */
    uint32_t last_change; /* store_task_changes() at the registration */
    bool had_tasks;
    uint32_t n_withheld;
};

static bool is_withheld(const struct host_check *c)
{
    return c->stage == CHECK_AWAITS_AGENT || c->stage == CHECK_ASKS_WITNESS || c->stage == CHECK_FOUND_LOSS;
}

static void set_stage(struct sched *s, struct host_check *c, enum check_stage stage)
{
    bool was_withheld = is_withheld(c);
    c->stage = stage;
    s->host_checks->n_withheld += (uint32_t)is_withheld(c) - (uint32_t)was_withheld;
    if (was_withheld != is_withheld(c)) offers_renew(s, str_c(buf_cstr(&c->agent_id)));
}

bool host_check_withholds(const struct sched *s, const struct offer *o)
{
    if (!s->host_checks->n_withheld) return false;
    struct host_check *c = (struct host_check *)map_find(&s->host_checks->hosts, o->hostname);
    return c && is_withheld(c) && str_eq(o->agent_id, str_c(buf_cstr(&c->agent_id)));
}

/* ---------------- after the question ---------------- */

static void on_time(struct sched *s, struct sched_timer *t)
{
    struct host_check *c = container_of(t, struct host_check, timer);
    if (!step_has_capacity(&s->step)) {
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, on_time);
        return;
    }

    if (c->stage == CHECK_AWAITS_AGENT) {
        reconcile_tasks(s, (struct task_list){ &c->witness, 1 });
        set_stage(s, c, CHECK_ASKS_WITNESS);
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, RECONCILE_RESPONSE_MS, on_time);
        return;
    }

    /* A master that does not respond must not keep the agent idle. */
    if (c->stage == CHECK_ASKS_WITNESS) {
        set_stage(s, c, CHECK_OVER);
        return;
    }

    bool is_first = c->stage == CHECK_FOUND_LOSS, holds_any = false;
    int64_t next_ms = is_first ? RECONCILE_RESPONSE_MS : BRAKE_POLL_MS;
    if (is_first) {
        logline(LOG_INFO, "reconcile", "kind=agent host=%s", log_value(c->by_host.key).text);
        reconcile_host(s, c->by_host.key);
    }

    struct task_list tasks = store_host_current_tasks(s->store, c->by_host.key, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = 0; i < tasks.n; i++) {
        if (!is_first && !brake_doubts(s, tasks.v[i]->id)) continue;
        hold_in_doubt(s, tasks.v[i], next_ms + RECONCILE_RESPONSE_MS);
        holds_any = true;
    }
    s->step.sla_looks += tasks.n * TASK_LOOKS;
    set_stage(s, c, holds_any ? CHECK_HOLDS_PLACES : CHECK_OVER);
    if (holds_any) sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, next_ms, on_time);
}

static void note_loss(struct sched *s, struct host_check *c)
{
    set_stage(s, c, CHECK_FOUND_LOSS);
    sched_timer_set(s, &c->timer, TIMER_NEEDS_FRAMEWORK, 0, on_time);
}

static void on_status(struct sched *s, const struct status_update *u)
{
    const struct task *t = store_task(s->store, u->task_id);
    struct host_check *c =
        t && t->slave_host.p ? (struct host_check *)map_find(&s->host_checks->hosts, t->slave_host) : NULL;
    if (!c || (c->stage != CHECK_AWAITS_AGENT && c->stage != CHECK_ASKS_WITNESS)) return;
    if (!str_eq(c->witness->id, t->id)) return;

    /* An executor that reports the end of its task has not died with the host. */
    if (status_update_is_final(u) && u->source != SOURCE_EXECUTOR) {
        note_loss(s, c);
        return;
    }
    sched_timer_cancel(s, &c->timer);
    set_stage(s, c, CHECK_OVER);
}

/* ---------------- offers ---------------- */

/* Mesos does not know a task that is ASSIGNED until its launch arrives. core/tasks/reconcile.c asks about those. */
static bool may_have_died_unreported(const struct sched *s, const struct task *t)
{
    if (status_in(t->status, ST(ASSIGNED) | ST(PARTITIONED))) return false;
    return (int32_t)(t->change - s->host_checks->last_change) <= 0;
}

static bool could_contain(const struct offer *o, struct task_list tasks)
{
    milli ram = 0;
    for (uint32_t i = 0; i < o->n_resources; i++)
        if (o->resources[i].kind == RES_RAM_MB) ram += o->resources[i].amount;
    for (uint32_t i = 0; i < tasks.n; i++)
        if (str_eq(tasks.v[i]->slave_id, o->agent_id)) ram -= tasks.v[i]->config->usage.ram_mb * MILLI;
    return ram >= 0;
}

/* Returns the witness to ask about, or NULL. */
static const struct task *examine_offer(struct sched *s, const struct offer *o, bool brake_holds)
{
    struct host_checks *all = s->host_checks;
    if (!o->agent_id.p || !o->hostname.p) return NULL;
    struct host_check *c = (struct host_check *)map_find(&all->hosts, o->hostname);
    if (c && (c->stage != CHECK_OVER || !brake_holds)) return NULL;

    const struct task *witness = NULL;
    bool is_reported_lost = false;
    struct task_list sample = store_host_current_tasks(s->store, o->hostname, SAMPLE_TASKS, &s->step.scratch);
    for (uint32_t i = 0; i < sample.n; i++) {
        if (!c && !witness && may_have_died_unreported(s, sample.v[i])) witness = sample.v[i];
        is_reported_lost |= brake_doubts(s, sample.v[i]->id);
    }
    if (!witness && !is_reported_lost) return NULL;

    if (!c) c = map_add_new(&all->hosts, o->hostname, sizeof(*c));
    buf_set(&c->agent_id, o->agent_id);
    if (is_reported_lost) {
        note_loss(s, c);
        return NULL;
    }
    if (!could_contain(o, sample)) return NULL;

    c->witness = task_ref(witness);

    /* A host may have several agents, and a master without memory calls a task lost until its own has registered. */
    if (!str_eq(witness->slave_id, o->agent_id) && !offers_find_agent(s, witness->slave_id)) {
        set_stage(s, c, CHECK_AWAITS_AGENT);
        sched_timer_set(s, &c->timer, TIMER_NEEDS_FRAMEWORK, RETURN_MS, on_time);
        return NULL;
    }

    set_stage(s, c, CHECK_ASKS_WITNESS);
    sched_timer_set(s, &c->timer, TIMER_NEEDS_FRAMEWORK, RECONCILE_RESPONSE_MS, on_time);
    return witness;
}

static void on_offers(struct sched *s, const struct offer *offers, uint32_t n)
{
    if (!s->host_checks->had_tasks && !brake_waiting(s)) return;

    struct task_list witnesses = { ARENA_ARRAY(&s->step.scratch, const struct task *, n), 0 };
    for (uint32_t i = 0; i < n; i++) {
        const struct task *witness = examine_offer(s, &offers[i], brake_waiting(s) > 0);
        if (witness) witnesses.v[witnesses.n++] = witness;
    }
    reconcile_tasks(s, witnesses);
}

/* ---------------- the feature ---------------- */

static void forget_hosts(struct sched *s)
{
    struct host_checks *all = s->host_checks;
    while (all->hosts.first) {
        struct host_check *c = (struct host_check *)all->hosts.first;
        sched_timer_cancel(s, &c->timer);
        if (c->witness) task_unref(c->witness);
        buf_release(&c->agent_id);
        map_delete(&all->hosts, c);
    }
    all->n_withheld = 0;
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    struct host_checks *all = s->host_checks;
    if (ev->type == EV_OFFERS) on_offers(s, ev->offers.v, ev->offers.n);
    for (uint32_t i = 0; ev->type == EV_STATUS && all->n_withheld && i < s->step.update->statuses_taken; i++)
        on_status(s, &ev->status.v[i]);
    if (ev->type != EV_REGISTERED) return;

    for (struct map_link *l = all->hosts.first; l && all->n_withheld; l = l->next)
        set_stage(s, (struct host_check *)l, CHECK_OVER);
    forget_hosts(s);
    all->last_change = store_task_changes(s->store);
    all->had_tasks = store_busy_agents(s->store) > 0;
}

const struct sched_feature host_check_feature = {
    .state = FEATURE_STATE(host_checks),
    .release = forget_hosts,
    .on_event = on_event,
};
