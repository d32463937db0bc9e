/* Messages from schedulers, and all calls except SUBSCRIBE (frameworks.c) and ACCEPT (launch.c). */
#include "mesos/local/master/state.h"
#include "mesos/local/master/validate.h"

#include "core/base/logline.h"
#include "core/base/text.h"

static void drop(const struct upid *from, const char *what, const char *why)
{
    logline(LOG_INFO, "dropped", "from=%s message=%s why=%s", from->id, what, why);
}

/* ---------------- reconciliation ---------------- */

static void reconcile_known(struct master *m, struct framework *f, const struct task *t)
{
    struct master_update u = { .task_id = t->id,
                               .agent_id = t->agent->id,
                               .state = t->has_status ? t->status_state : t->state,
                               .reason = MESOS__TASK_STATUS__REASON__REASON_RECONCILIATION,
                               .message = "Reconciliation: Latest task state",
                               .health = t->health,
                               .container_of = t->has_status ? t : NULL };
    if (t->custom) u.executor_id = t->executor_id;
    master_update(m, f, &u);
}

static void reconcile_unknown(struct master *m, struct framework *f, const char *id, const char *agent_id)
{
    const struct agent *a = agent_id ? agent_find(m, agent_id) : NULL;
    struct master_update u = { .task_id = id,
                               .agent_id = agent_id,
                               .reason = MESOS__TASK_STATUS__REASON__REASON_RECONCILIATION };
    /* Do not answer yet: the task may be on an agent that has not come back to this master. */
    if (agent_id ? a && a->state == AGENT_RECOVERED : m->n_recovered > 0) return;
    if (a && (a->state == AGENT_REGISTERED || a->state == AGENT_DISCONNECTED)) {
        u.state = MESOS__TASK_STATE__TASK_GONE;
        u.message = "Reconciliation: Task is unknown to the agent";
    } else if (a && a->state == AGENT_UNREACHABLE) {
        u.state = MESOS__TASK_STATE__TASK_UNREACHABLE;
        u.message = "Reconciliation: Task is unreachable";
        u.unreachable_ms = a->unreachable_ms;
    } else if (a) {
        u.state = MESOS__TASK_STATE__TASK_GONE_BY_OPERATOR;
        u.message = "Reconciliation: Task is gone";
    } else {
        u.state = MESOS__TASK_STATE__TASK_UNKNOWN;
        u.message = "Reconciliation: Task is unknown";
    }
    if (!(f->capabilities & CAN_PARTITION)) u.state = MESOS__TASK_STATE__TASK_LOST;
    master_update(m, f, &u);
}

static void call_reconcile(struct master *m, struct framework *f, const Mesos__Scheduler__Call__Reconcile *r)
{
    struct task *t, *next;
    for (size_t i = 0; i < r->n_tasks; i++) {
        const char *id = r->tasks[i]->task_id->value;
        t = task_known(f, id);
        if (t) {
            reconcile_known(m, f, t);
        } else {
            reconcile_unknown(m, f, id, r->tasks[i]->slave_id ? r->tasks[i]->slave_id->value : NULL);
        }
    }
    if (r->n_tasks) return;
    HASH_ITER(hh, f->tasks, t, next)
    {
        if (t->at_master) reconcile_known(m, f, t);
    }
}

/* ---------------- calls ---------------- */

static void call_decline(struct master *m, const Mesos__Scheduler__Call__Decline *d)
{
    static const Mesos__Filters defaults = MESOS__FILTERS__INIT;
    for (size_t i = 0; i < d->n_offer_ids; i++) {
        struct offered *o = offer_find(m, d->offer_ids[i]->value);
        if (o) offer_discard(m, o, d->filters ? d->filters : &defaults);
    }
}

static void call_kill(struct master *m, struct framework *f, const Mesos__Scheduler__Call__Kill *k)
{
    struct task *t = task_known(f, k->task_id->value);
    if (!t) {
        reconcile_unknown(m, f, k->task_id->value, k->slave_id ? k->slave_id->value : NULL);
        return;
    }
    if (k->slave_id && strcmp(k->slave_id->value, t->agent->id) != 0) return;
    /* An agent that is away gets the order when it comes back. */
    t->kill_wanted = true;
    bool has_grace = k->kill_policy && k->kill_policy->grace_period;
    if (t->agent->state == AGENT_REGISTERED)
        task_kill(m, t, has_grace ? k->kill_policy->grace_period->nanoseconds / 1000000 : -1);
}

/* See mesos/check_requests.h. */
static void call_message(struct master *m, struct framework *f, const Mesos__Scheduler__Call__Message *message)
{
    int64_t request;
    struct task *t = task_known(f, message->executor_id->value);
    struct str data = { (const char *)message->data.data, (uint32_t)message->data.len };
    if (t && t->agent->state == AGENT_REGISTERED && text_parse_i64(data, &request) && request > 0)
        task_check(m, t, request);
}

static void acknowledge(struct master *m, struct framework *f, const char *agent_id, const char *id,
                        const uint8_t uuid[16])
{
    struct agent *a = agent_find(m, agent_id);
    if (!a || a->state != AGENT_REGISTERED) return;
    struct task *t = task_known(f, id);
    if (t && t->agent == a) {
        if (!t->has_status) return;
        m->totals.acknowledged++;
        bool last = task_state_terminal(t->status_state) && memcmp(t->status_uuid, uuid, 16) == 0;
        /* Inform the agent first: the task exists at least as long as the master knows it. */
        task_acknowledge(m, t, uuid);
        if (last) task_drop_master_half(m, t);
        return;
    }
    /* The master forwards the acknowledgement even if it no longer knows the task. */
    struct task *next;
    DL_FOREACH_SAFE(a->tasks, t, next)
    {
        if (t->fw == f && strcmp(t->id, id) == 0) {
            task_acknowledge(m, t, uuid);
            return;
        }
    }
}

/* ---------------- dispatch ---------------- */

static void call_framework(struct master *m, struct framework *f, const Mesos__Scheduler__Call *c)
{
    switch (c->type) {
    case MESOS__SCHEDULER__CALL__TYPE__TEARDOWN:
        framework_teardown(m, f);
        break;
    case MESOS__SCHEDULER__CALL__TYPE__ACCEPT:
        call_accept(m, f, c->accept);
        break;
    case MESOS__SCHEDULER__CALL__TYPE__DECLINE:
        call_decline(m, c->decline);
        break;
    case MESOS__SCHEDULER__CALL__TYPE__REVIVE:
        f->is_suppressed = false;
        f->refusal_epoch++;
        offers_prompt_all(m);
        break;
    case MESOS__SCHEDULER__CALL__TYPE__SUPPRESS:
        f->is_suppressed = true;
        break;
    case MESOS__SCHEDULER__CALL__TYPE__KILL:
        call_kill(m, f, c->kill);
        break;
    case MESOS__SCHEDULER__CALL__TYPE__ACKNOWLEDGE:
        acknowledge(m, f, c->acknowledge->slave_id->value, c->acknowledge->task_id->value, c->acknowledge->uuid.data);
        break;
    case MESOS__SCHEDULER__CALL__TYPE__RECONCILE:
        call_reconcile(m, f, c->reconcile);
        break;
    case MESOS__SCHEDULER__CALL__TYPE__MESSAGE:
        call_message(m, f, c->message);
        break;
    default: /* there are no inverse offers, and Aurora makes no other call */
        break;
    }
}

static void call_dispatch(struct master *m, const struct upid *from, const Mesos__Scheduler__Call *c)
{
    struct buf err_text = { 0 };
    if (!validate_call(c, &err_text)) {
        drop(from, "Call", buf_cstr(&err_text));
        buf_release(&err_text);
        return;
    }
    if (c->type == MESOS__SCHEDULER__CALL__TYPE__SUBSCRIBE) {
        framework_subscribe(m, from, c->subscribe->framework_info, c->subscribe->force);
        return;
    }
    struct framework *f = framework_find(m, c->framework_id->value);
    if (!f || f->state == FRAMEWORK_ABSENT) {
        drop(from, "Call", "Framework cannot be found");
    } else if (f->state == FRAMEWORK_RECOVERED || !upid_eq(&f->pid, from)) {
        drop(from, "Call", "Call is not from registered framework");
    } else if (!framework_connected(f)) {
        framework_error(m, from, "Framework disconnected");
    } else {
        call_framework(m, f, c);
    }
}

/* ---------------- messages ---------------- */

/* Only mesos/master_probe.h sends this. It has no id, and waits for the error. */
static void receive_probe(struct master *m, const struct upid *from, const void *body, size_t n)
{
    Mesos__Internal__ReregisterFrameworkMessage *msg =
        mesos__internal__reregister_framework_message__unpack(NULL, n, body);
    if (msg && !msg->framework->id) framework_error(m, from, "Re-registering without an 'id'");
    mesos__internal__reregister_framework_message__free_unpacked(msg, NULL);
}

static void receive_deactivate(struct master *m, const struct upid *from, const void *body, size_t n)
{
    Mesos__Internal__DeactivateFrameworkMessage *msg =
        mesos__internal__deactivate_framework_message__unpack(NULL, n, body);
    struct framework *f = msg ? framework_find(m, msg->framework_id->value) : NULL;
    if (f && framework_connected(f) && upid_eq(&f->pid, from)) framework_deactivate(m, f, true);
    mesos__internal__deactivate_framework_message__free_unpacked(msg, NULL);
}

static void receive_call(struct master *m, const struct upid *from, const void *body, size_t n)
{
    Mesos__Scheduler__Call *c = mesos__scheduler__call__unpack(NULL, n, body);
    if (c) {
        call_dispatch(m, from, c);
    } else {
        drop(from, "Call", "does not parse");
    }
    mesos__scheduler__call__free_unpacked(c, NULL);
}

void master_receive(struct master *m, const struct upid *from, struct str name, const void *body, size_t n,
                    int64_t now_ms)
{
    m->now_ms = now_ms;
    if (str_eq(name, STR("mesos.scheduler.Call")))
        receive_call(m, from, body, n);
    else if (str_eq(name, STR("mesos.internal.ReregisterFrameworkMessage")))
        receive_probe(m, from, body, n);
    else if (str_eq(name, STR("mesos.internal.DeactivateFrameworkMessage")))
        receive_deactivate(m, from, body, n);
    else
        drop(from, "unknown", "no such message");
}
