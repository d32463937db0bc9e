#include "test/sim/lib/master.h"

#include "net/http.h"
#include "net/libprocess.h"
#include "test/lib/mesos_offers.h"
#include "test/sim/lib/thread.h"

#include <assert.h>
#include <stdlib.h>

#include "mesos/messages.pb-c.h"
#include "mesos/scheduler.pb-c.h"

/* A driver that has subscribed. */
struct subscriber {
    struct subscriber *next;
    struct upid pid;
    struct mesos_link *link; /* NULL: its connection has broken */
    char framework_id[32];
};

static struct {
    struct sched_cluster *s;
    uv_loop_t loop;
    struct lp_process *process;
    struct subscriber *subscribers, *latest;
    struct http_server *coordinator;
} master;

/* ---- to schedulers ---- */

static void send_message(const struct upid *to, const ProtobufCMessage *m)
{
    struct buf body = { 0 };
    proto_pack(m, &body);
    uv_update_time(&master.loop); /* the model calls from outside the loop */
    (void)lp_send(master.process, to, m->descriptor->name, body.data, body.len);
    buf_release(&body);
}

static void send_error(const struct upid *to, const char *text)
{
    Mesos__Internal__FrameworkErrorMessage m = MESOS__INTERNAL__FRAMEWORK_ERROR_MESSAGE__INIT;
    m.message = (char *)text;
    send_message(to, &m.base);
}

/* All of Mesos's id messages have the same single field. NULL for an unset value. */
static void *id_message(const ProtobufCMessageDescriptor *type, struct str value, struct arena *a)
{
    if (!value.p) return NULL;
    Mesos__TaskID *id = proto_new(type, a);
    id->value = proto_str(value, a);
    return id;
}

static void send_registered(struct subscriber *to, const struct sched_event *ev, struct arena *a)
{
    snprintf(to->framework_id, sizeof(to->framework_id), "%.*s", STR_ARG(ev->registered.framework_id));
    Mesos__Internal__FrameworkRegisteredMessage *m =
        proto_new(ev->registered.first ? &mesos__internal__framework_registered_message__descriptor
                                       : &mesos__internal__framework_reregistered_message__descriptor,
                  a);
    m->framework_id = id_message(&mesos__framework_id__descriptor, ev->registered.framework_id, a);
    m->master_info = proto_new(&mesos__master_info__descriptor, a);
    m->master_info->id = "master";
    m->master_info->version = "1.11.0";
    send_message(&to->pid, &m->base);
}

static void send_offer(const struct subscriber *to, const struct offer *o, struct arena *a)
{
    static const char *const names[RES_KINDS] = { [RES_CPUS] = "cpus", [RES_RAM_MB] = "mem", [RES_DISK_MB] = "disk" };
    Mesos__Offer *offer = test_offer(o->id.p, o->agent_id.p, a);
    offer->hostname = proto_str(o->hostname, a);
    for (uint32_t i = 0; i < o->n_resources; i++)
        test_offer_add(offer, test_scalar(names[o->resources[i].kind], (double)o->resources[i].amount / 1000, "*", a));

    for (uint32_t i = 0; i < o->n_attributes; i++) {
        Mesos__Attribute *attribute = proto_new(&mesos__attribute__descriptor, a);
        attribute->name = proto_str(o->attributes[i].name, a);
        attribute->type = MESOS__VALUE__TYPE__TEXT;
        attribute->text = proto_new(&mesos__value__text__descriptor, a);
        attribute->text->value = proto_str(o->attributes[i].value, a);
        offer->attributes[offer->n_attributes++] = attribute;
    }

    Mesos__Internal__ResourceOffersMessage m = MESOS__INTERNAL__RESOURCE_OFFERS_MESSAGE__INIT;
    m.offers = &offer;
    m.n_offers = 1;
    send_message(&to->pid, &m.base);
}

static void send_status(const struct subscriber *to, const struct status_update *u, struct arena *a)
{
    Mesos__TaskStatus status = MESOS__TASK_STATUS__INIT;
    status.task_id = id_message(&mesos__task_id__descriptor, u->task_id, a);
    status.slave_id = id_message(&mesos__slave_id__descriptor, u->agent_id, a);
    status.state = (Mesos__TaskState)u->state;
    status.message = proto_str(u->message, a);
    status.has_source = u->source >= 0;
    status.source = (Mesos__TaskStatus__Source)u->source;
    status.has_reason = u->reason >= 0;
    status.reason = (Mesos__TaskStatus__Reason)u->reason;
    status.has_healthy = u->health != HEALTH_UNKNOWN;
    status.healthy = u->health == HEALTH_GOOD;

    Mesos__Internal__StatusUpdate update = MESOS__INTERNAL__STATUS_UPDATE__INIT;
    update.framework_id = id_message(&mesos__framework_id__descriptor, str_c(to->framework_id), a);
    update.status = &status;
    update.timestamp = (double)u->timestamp_ms / 1000;
    update.has_uuid = u->has_uuid;
    update.uuid = (ProtobufCBinaryData){ sizeof(u->uuid), (uint8_t *)u->uuid };

    Mesos__Internal__StatusUpdateMessage m = MESOS__INTERNAL__STATUS_UPDATE_MESSAGE__INIT;
    m.update = &update;
    m.pid = u->has_uuid ? "slave(1)@" MESOS_ADDRESS : NULL;
    send_message(&to->pid, &m.base);
}

static void on_event(struct sched_event *ev, void *subscriber)
{
    struct subscriber *to = subscriber;
    struct arena a = { 0 };
    Mesos__Internal__RescindResourceOfferMessage rescind = MESOS__INTERNAL__RESCIND_RESOURCE_OFFER_MESSAGE__INIT;
    Mesos__Internal__LostSlaveMessage lost = MESOS__INTERNAL__LOST_SLAVE_MESSAGE__INIT;

    switch (ev->type) {
    case EV_REGISTERED:
        send_registered(to, ev, &a);
        break;
    case EV_DISCONNECTED:
        send_error(&to->pid, "Framework disconnected");
        break;
    case EV_OFFERS:
        for (uint32_t i = 0; i < ev->offers.n; i++) send_offer(to, &ev->offers.v[i], &a);
        break;
    case EV_STATUS:
        for (uint32_t i = 0; i < ev->status.n; i++) send_status(to, &ev->status.v[i], &a);
        break;
    case EV_RESCIND:
        rescind.offer_id = id_message(&mesos__offer_id__descriptor, ev->rescind.offer_id, &a);
        send_message(&to->pid, &rescind.base);
        break;
    case EV_AGENT_LOST:
        lost.slave_id = id_message(&mesos__slave_id__descriptor, ev->agent_lost.agent_id, &a);
        send_message(&to->pid, &lost.base);
        break;
    default:
        checker_fail(&master.s->c.check, "the master cannot send event %d", ev->type);
    }
    arena_release(&a);
}

static void on_failed_over(void *subscriber)
{
    send_error(&((struct subscriber *)subscriber)->pid, "Framework failed over");
}

/* ---- from schedulers ---- */

static struct subscriber *find_subscriber(const struct upid *pid)
{
    struct subscriber *s = master.subscribers;
    while (s && !upid_eq(&s->pid, pid)) s = s->next;
    return s;
}

static void subscribe(const struct upid *from, const Mesos__Scheduler__Call__Subscribe *call)
{
    const Mesos__FrameworkID *id = call->framework_info->id;
    struct subscriber *s = find_subscriber(from);
    if (id && !call->force && s != master.latest) {
        send_error(from, "Framework failed over");
        return;
    }

    if (!s) {
        s = xcalloc(1, sizeof(*s));
        *s = (struct subscriber){ .next = master.subscribers, .pid = *from };
        master.subscribers = s;
    }
    if (!s->link) s->link = mesos_connect(master.s->mesos, on_event, on_failed_over, s);
    master.latest = s;
    lp_link(master.process, from);
    mesos_register(s->link, str_c(id ? id->value : NULL));
}

static struct str agent_of(const Mesos__SlaveID *id)
{
    return str_c(id ? id->value : NULL);
}

/* The model wants to know how each task will behave, which its configuration in the log says. */
static struct effect decode_accept(const Mesos__Scheduler__Call__Accept *call, struct arena *a)
{
    assert(call->n_offer_ids == 1 && call->n_operations == 1);
    const Mesos__Offer__Operation__Launch *launch = call->operations[0]->launch;
    struct launch_task *tasks = ARENA_ARRAY(a, struct launch_task, launch->n_task_infos);
    struct effect e = { .type = EFFECT_LAUNCH,
                        .launch = { .offer_id = str_c(call->offer_ids[0]->value),
                                    .agent_id = agent_of(launch->task_infos[0]->slave_id),
                                    .tasks = tasks,
                                    .refuse_ms = (int64_t)(call->filters->refuse_seconds * 1000) } };

    for (size_t i = 0; i < launch->n_task_infos; i++) {
        const struct task *t = store_task(master.s->truth.store, str_c(launch->task_infos[i]->task_id->value));
        if (t) tasks[e.launch.n_tasks++].task = t; /* else it was pruned while the call was delayed */
    }
    return e;
}

static struct effect decode_call(const Mesos__Scheduler__Call *call, struct arena *a)
{
    if (call->accept) return decode_accept(call->accept, a);
    if (call->kill)
        return (struct effect){ .type = EFFECT_KILL,
                                .kill = { str_c(call->kill->task_id->value), agent_of(call->kill->slave_id) } };

    if (call->decline) {
        uint32_t n = (uint32_t)call->decline->n_offer_ids;
        struct str *ids = ARENA_ARRAY(a, struct str, n);
        for (uint32_t i = 0; i < n; i++) ids[i] = str_c(call->decline->offer_ids[i]->value);
        return (struct effect){ .type = EFFECT_DECLINE,
                                .decline = { ids, n, (int64_t)(call->decline->filters->refuse_seconds * 1000) } };
    }

    if (call->reconcile) {
        uint32_t n = (uint32_t)call->reconcile->n_tasks;
        struct task_on_agent *tasks = ARENA_ARRAY(a, struct task_on_agent, n);
        for (uint32_t i = 0; i < n; i++)
            tasks[i] = (struct task_on_agent){ str_c(call->reconcile->tasks[i]->task_id->value),
                                               agent_of(call->reconcile->tasks[i]->slave_id) };
        return (struct effect){ .type = EFFECT_RECONCILE, .reconcile = { tasks, n } };
    }

    assert(call->acknowledge);
    struct effect e = { .type = EFFECT_ACK,
                        .ack = { .task_id = str_c(call->acknowledge->task_id->value),
                                 .agent_id = agent_of(call->acknowledge->slave_id) } };
    memcpy(e.ack.uuid, call->acknowledge->uuid.data, sizeof(e.ack.uuid));
    return e;
}

static void on_message(struct lp_process *p, const struct upid *from, struct str name, const void *body, size_t n,
                       void *arg)
{
    (void)p, (void)arg;
    if (str_eq(name, STR("mesos.internal.ReregisterFrameworkMessage")))
        send_error(from, "Framework reregistering without a framework id");
    if (!str_eq(name, STR("mesos.scheduler.Call"))) return;

    struct arena a = { 0 };
    const Mesos__Scheduler__Call *call = proto_unpack(&mesos__scheduler__call__descriptor, body, n, &a);
    const struct subscriber *s = find_subscriber(from);
    if (call->subscribe) {
        subscribe(from, call->subscribe);
    } else if (s && s->link && call->type == MESOS__SCHEDULER__CALL__TYPE__REVIVE) {
        /* This master offers at its own pace, which a scheduler must cope with. */
    } else if (s && s->link) {
        struct effect e = decode_call(call, &a);
        mesos_effect(s->link, &e);
    } else if (s == master.latest) {
        send_error(from, "Framework disconnected");
    }
    arena_release(&a);
}

static void on_exited(struct lp_process *p, const struct upid *peer, void *arg)
{
    (void)p, (void)arg;
    struct subscriber *s = find_subscriber(peer);
    mesos_vanish(s->link);
    s->link = NULL;
    if (s == master.latest) send_error(peer, "Framework disconnected");
}

void master_disconnect(void)
{
    if (master.latest && master.latest->link) mesos_cut(master.latest->link);
}

/* ---- the SLA coordinator ---- */

struct decision {
    uv_timer_t timer;             /* first, so that the handle's address is the block's */
    struct http_request *request; /* NULL: abandoned */
    int status;
    bool agrees;
};

static void free_decision(uv_handle_t *h)
{
    free(h);
}

static void send_decision(uv_timer_t *t)
{
    const struct decision *d = (struct decision *)t;
    struct http_request *r = d->request;
    const char *body = d->agrees ? "{\"drain\":true}" : "{\"drain\":false}";
    if (r) http_respond(r, d->status, "application/json", NULL, 0, body, strlen(body));
    uv_close((uv_handle_t *)t, free_decision);
}

static void on_coordinator_request(struct http_request *r, void *arg)
{
    (void)arg;
    struct world *w = &master.s->c.w;
    struct decision *d = xcalloc(1, sizeof(*d));
    truth_advance(&master.s->truth);
    d->request = r;
    r->user = d;
    d->status = world_chance(w, 100) ? 503 : 200;
    d->agrees = d->status == 200 && coordinator_decides(&master.s->consents, r->target, &w->rng);

    uv_timer_init(&master.loop, &d->timer);
    uv_timer_start(&d->timer, send_decision, world_between(w, 1, 2000), 0);
}

/* The timer still frees the decision. */
static void on_coordinator_abandoned(struct http_request *r, void *arg)
{
    (void)arg;
    ((struct decision *)r->user)->request = NULL;
}

/* ---- the process ---- */

static void run_master(struct sim_node *n)
{
    struct libprocess *lp;
    struct lp_handlers handlers = { .on_message = on_message, .on_exited = on_exited };
    struct http_server_config http = { .on_request = on_coordinator_request, .on_abandoned = on_coordinator_abandoned };
    uv_loop_init(&master.loop);

    int err = libprocess_new(&(struct libprocess_config){ .loop = &master.loop, .ip = n->ip, .port = 5050 }, &lp);
    if (!err) err = lp_spawn(lp, "master", &handlers, &master.process);
    if (!err) err = http_server_open(&master.loop, &http, n->ip, 80, &master.coordinator);
    assert(!err);
    uv_run(&master.loop, UV_RUN_DEFAULT);
}

void master_start(struct sched_cluster *s)
{
    master.s = s;
    s->c.nodes[NODE_MESOS].main = run_master;
    node_start(&s->c.nodes[NODE_MESOS]);
}
