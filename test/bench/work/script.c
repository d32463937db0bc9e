#include "test/bench/work/script.h"

#include "core/store/store.h"
#include "mesos/driver_internal.h"
#include "test/lib/mesos_offers.h"
#include "test/sim/lib/network.h"
#include "test/sim/lib/thread.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesos/messages.pb-c.h"

enum { TICK_US = 50000, TICKS_PER_ALLOCATION = 20, RACKS = 10, OFFERS_MAX = 100000, MASTER_PORT = 5050 };
/* As long as the ids of a real master. Those of agents and offers end with a letter and a number. */
#define ID_PREFIX "8f1c2a9e-5b7d-4c3e-9a60-2d4f6b8e0c17-"

static struct {
    struct socket *from_scheduler, *to_scheduler;
    char driver[128]; /* the id of its libprocess process */
    struct buf outbox, body;
    unsigned unoffered[SCRIPT_AGENTS]; /* slots */
    struct {
        unsigned agent, slots; /* no slots: the offer has ended */
    } offers[OFFERS_MAX];
    uint64_t n_updates;
    struct script_counts counts;
} script;

static Mesos__FrameworkID framework_id = MESOS__FRAMEWORK_ID__INIT;

static unsigned number_of(struct str id)
{
    unsigned n = 0;
    for (size_t i = sizeof(ID_PREFIX); i < id.n; i++) n = 10 * n + (unsigned)(id.p[i] - '0');
    return n;
}

/* ---- to the scheduler ---- */

static void queue_message(const ProtobufCMessage *m)
{
    buf_reset(&script.body);
    proto_pack(m, &script.body);
    buf_addf(&script.outbox,
             "POST /%s/%s HTTP/1.1\r\nUser-Agent: libprocess/master@" MESOS_ADDRESS "\r\nContent-Length: %zu\r\n\r\n",
             script.driver, m->descriptor->name, script.body.len);
    buf_add(&script.outbox, script.body.data, script.body.len);
}

/* The uuid begins with the state, so that an acknowledgment says what it is for. */
static void queue_status(struct str task, struct str agent, Mesos__TaskState state)
{
    struct arena a = { 0 };
    uint8_t uuid[16] = { (uint8_t)state };
    script.n_updates++;
    memcpy(uuid + 1, &script.n_updates, sizeof(script.n_updates));

    Mesos__TaskID task_id = MESOS__TASK_ID__INIT;
    Mesos__SlaveID agent_id = MESOS__SLAVE_ID__INIT;
    task_id.value = proto_str(task, &a);
    agent_id.value = proto_str(agent, &a);

    Mesos__TaskStatus status = MESOS__TASK_STATUS__INIT;
    status.task_id = &task_id;
    status.slave_id = &agent_id;
    status.state = state;
    status.has_source = true;
    status.source = MESOS__TASK_STATUS__SOURCE__SOURCE_EXECUTOR;

    Mesos__Internal__StatusUpdate update = MESOS__INTERNAL__STATUS_UPDATE__INIT;
    update.framework_id = &framework_id;
    update.status = &status;
    update.has_uuid = true;
    update.uuid = (ProtobufCBinaryData){ sizeof(uuid), uuid };

    Mesos__Internal__StatusUpdateMessage m = MESOS__INTERNAL__STATUS_UPDATE_MESSAGE__INIT;
    m.update = &update;
    m.pid = "slave(1)@" MESOS_ADDRESS;
    queue_message(&m.base);
    arena_release(&a);
}

static Mesos__Offer *make_offer(unsigned agent, struct arena *a)
{
    unsigned number = script.counts.offers++, slots = script.unoffered[agent];
    assert(number < OFFERS_MAX);
    script.offers[number].agent = agent;
    script.offers[number].slots = slots;
    script.unoffered[agent] = 0;

    Mesos__Offer *o = test_offer(arena_strf(a, ID_PREFIX "O%u", number).p, arena_strf(a, ID_PREFIX "S%u", agent).p, a);
    o->framework_id = &framework_id;
    o->hostname = (char *)arena_strf(a, "agent%u", agent).p;
    test_offer_add(o, test_scalar("cpus", slots * SLOT_CPUS, "*", a));
    test_offer_add(o, test_scalar("mem", slots * SLOT_MB, "*", a));
    test_offer_add(o, test_scalar("disk", slots * SLOT_MB, "*", a));

    Mesos__Attribute *rack = proto_new(&mesos__attribute__descriptor, a);
    rack->name = "rack";
    rack->type = MESOS__VALUE__TYPE__TEXT;
    rack->text = proto_new(&mesos__value__text__descriptor, a);
    rack->text->value = (char *)arena_strf(a, "rack%u", agent % RACKS).p;
    o->attributes[o->n_attributes++] = rack;
    return o;
}

static void allocate(void)
{
    struct arena a = { 0 };
    Mesos__Offer *offers[SCRIPT_AGENTS];
    Mesos__Internal__ResourceOffersMessage m = MESOS__INTERNAL__RESOURCE_OFFERS_MESSAGE__INIT;
    m.offers = offers;
    for (unsigned agent = 0; agent < SCRIPT_AGENTS; agent++)
        if (script.unoffered[agent]) offers[m.n_offers++] = make_offer(agent, &a);

    if (m.n_offers) queue_message(&m.base);
    arena_release(&a);
}

static void end_offer(unsigned number, unsigned used_slots)
{
    assert(used_slots <= script.offers[number].slots);
    script.unoffered[script.offers[number].agent] += script.offers[number].slots - used_slots;
    script.offers[number].slots = 0;
}

void script_rescind_offers(void)
{
    char text[64];
    Mesos__OfferID id = MESOS__OFFER_ID__INIT;
    Mesos__Internal__RescindResourceOfferMessage m = MESOS__INTERNAL__RESCIND_RESOURCE_OFFER_MESSAGE__INIT;
    id.value = text;
    m.offer_id = &id;

    for (unsigned number = 0; number < script.counts.offers; number++) {
        if (!script.offers[number].slots) continue;
        snprintf(text, sizeof(text), ID_PREFIX "O%u", number);
        queue_message(&m.base);
        end_offer(number, 0);
    }
}

/* ---- from the scheduler ---- */

WRAP(driver_effect);
void __wrap_driver_effect(struct driver *d, const struct effect *e)
{
    switch (e->type) {
    case EFFECT_LAUNCH:
        script.counts.launched += e->launch.n_tasks;
        end_offer(number_of(e->launch.offer_id), e->launch.n_tasks);
        for (uint32_t i = 0; i < e->launch.n_tasks; i++)
            queue_status(e->launch.tasks[i].task->id, e->launch.agent_id, MESOS__TASK_STATE__TASK_STARTING);
        break;
    case EFFECT_DECLINE:
        for (uint32_t i = 0; i < e->decline.n; i++) end_offer(number_of(e->decline.offer_ids[i]), 0);
        break;
    case EFFECT_KILL:
        script.unoffered[number_of(e->kill.agent_id)]++;
        queue_status(e->kill.task_id, e->kill.agent_id, MESOS__TASK_STATE__TASK_KILLED);
        break;
    case EFFECT_ACK:
        if (e->ack.uuid[0] == MESOS__TASK_STATE__TASK_STARTING)
            queue_status(e->ack.task_id, e->ack.agent_id, MESOS__TASK_STATE__TASK_RUNNING);
        if (e->ack.uuid[0] == MESOS__TASK_STATE__TASK_RUNNING) script.counts.running++;
        break;
    default:
        break;
    }
    __real_driver_effect(d, e);
}

/* Without a response, the driver would give up its connection, and lose the updates that are under way. */
WRAP(driver_send_probe);
void __wrap_driver_send_probe(struct driver *d)
{
    queue_status(STR(DRIVER_PROBE_ID), STR(DRIVER_PROBE_ID), MESOS__TASK_STATE__TASK_LOST);
    __real_driver_send_probe(d);
}

static void discard_data(struct socket *s)
{
    buf_reset(&s->received);
}

/* The first message of the driver's connection is SUBSCRIBE. Other connections get no response. */
static void register_framework(struct socket *s)
{
    const char *header = strstr(buf_cstr(&s->received), "Libprocess-From: ");
    if (!header || sscanf(header, "%*s %127[^@]", script.driver) != 1) return;

    script.counts.registrations++;
    script.from_scheduler = s;
    struct sim_node *scheduler = script.from_scheduler->remote;
    script.to_scheduler = socket_attach(scheduler, scheduler->port, discard_data, NULL);
    assert(script.to_scheduler);

    Mesos__MasterInfo info = MESOS__MASTER_INFO__INIT;
    info.id = "master";
    info.version = "1.11.0";
    Mesos__Internal__FrameworkRegisteredMessage m = MESOS__INTERNAL__FRAMEWORK_REGISTERED_MESSAGE__INIT;
    m.framework_id = &framework_id;
    m.master_info = &info;
    queue_message(&m.base);
}

static void run_master(struct sim_node *n)
{
    struct socket *listener = socket_new(n);
    listener->port = MASTER_PORT;
    listener->listening = true;

    for (unsigned tick = 0;; tick++) {
        thread_sleep(TICK_US);
        struct socket *accepted = socket_accept(listener);
        if (accepted) register_framework(accepted);
        if (!script.to_scheduler) continue;

        discard_data(script.from_scheduler);
        if (tick % TICKS_PER_ALLOCATION == 0) allocate();
        if (script.outbox.len) socket_write(script.to_scheduler, script.outbox.data, script.outbox.len);
        buf_reset(&script.outbox);
    }
}

void script_start(struct cluster *c)
{
    framework_id.value = ID_PREFIX "0000";
    for (unsigned agent = 0; agent < SCRIPT_AGENTS; agent++) script.unoffered[agent] = SCRIPT_SLOTS;
    c->nodes[NODE_MESOS].main = run_master;
    node_start(&c->nodes[NODE_MESOS]);
}

struct script_counts script_counts(void)
{
    return script.counts;
}
