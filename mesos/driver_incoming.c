#include "mesos/driver_internal.h"
#include "mesos/offer_convert.h"
#include "mesos/proto.h"
#include "mesos/status_convert.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"

#include <assert.h>
#include <stdlib.h>

#include "mesos/messages.pb-c.h"

/* ---------------- registration ---------------- */

static void registered(struct driver *d, const Mesos__FrameworkID *id, const Mesos__MasterInfo *master, bool first)
{
    if (d->state != REG_SUBSCRIBING) return; /* a repeated or late answer */
    if (!master->version) {
        driver_fatal(d,
                     "the master reports no version, so it is older than Mesos 0.23 and does not understand our calls");
        return;
    }
    if (strlen(id->value) > LIMIT_FRAMEWORK_ID_BYTES) {
        logline(LOG_WARN, "mesos-framework-id-too-long", "framework=%s", log_value(str_c(id->value)).text);
        return;
    }
    driver_registered(d, str_c(id->value), first);
}

static void on_registered(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__FrameworkRegisteredMessage *m = message;
    (void)a;

    /* The master has taken a repeated SUBSCRIBE for another failover, and has discarded its offers without rescinding
     * them. A subscription without force makes both sides begin anew. */
    if (d->state == REG_CONNECTED && d->has_taken_over && (d->offers.offers.first || d->waiting.bytes.len)) {
        driver_broken(d, "the master has discarded its offers");
        return;
    }
    registered(d, m->framework_id, m->master_info, true);
}

static void on_reregistered(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__FrameworkReregisteredMessage *m = message;
    (void)a;
    registered(d, m->framework_id, m->master_info, false);
}

/* The failover timeout has passed, or an operator has torn the framework down. Its tasks are gone, and no attempt with
 * its id would ever succeed. The next one registers a new framework. */
static void forget_framework(struct driver *d)
{
    logline(LOG_WARN, "mesos-framework-removed", "framework=%.*s", STR_ARG(d->framework_id));
    free((char *)d->framework_id.p);
    d->framework_id = (struct str){ 0 };
    d->take_over = false;
    driver_broken(d, "the framework has been removed");
}

/* Two errors are not fatal, and a new attempt helps. "Framework disconnected": the master has lost our connection. "is
 * not authenticated", while we subscribe again: it has forgotten our authentication with the connection. */
static void on_framework_error(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__FrameworkErrorMessage *m = message;
    (void)a;
    if (d->state == REG_SUBSCRIBING && d->framework_id.p && strcmp(m->message, "Framework has been removed") == 0) {
        forget_framework(d);
        return;
    }
    bool disconnected = strcmp(m->message, "Framework disconnected") == 0;
    bool forgotten = d->c.principal.p && d->state == REG_SUBSCRIBING && strstr(m->message, "is not authenticated");
    if (!disconnected && !forgotten) {
        driver_fatal(d, m->message);
        return;
    }
    if (d->state == REG_WAITING) return;
    lp_relink(d->self, &d->master);
    driver_broken(d, m->message);
}

/* ---------------- offers ---------------- */

/* Keeps the packed offer. Returns false if the core must not see it. */
static bool keep_offer(struct driver *d, const Mesos__Offer *m)
{
    struct str id = str_c(m->id->value);
    ProtobufCBinaryData packed = packer_pack(&d->packer, m);
    int err = offer_table_add(&d->offers, id, packed.data, packed.len);
    if (err == ERR_FULL) {
        logline(LOG_WARN, "mesos-offers-full", "limit=%d declined=%s", LIMIT_DRIVER_OFFERS, m->id->value);
        driver_decline_surplus(d, id);
    }
    return err == 0;
}

static void on_offers(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__ResourceOffersMessage *m = message;
    struct offer *offers = ARENA_ARRAY(a, struct offer, m->n_offers);
    uint32_t n = 0;
    for (size_t i = 0; i < m->n_offers; i++)
        if (keep_offer(d, m->offers[i])) offer_convert(m->offers[i], &offers[n++], a);
    if (n == 0) return;
    uint64_t begin = uv_hrtime();
    struct sched_event ev = { .type = EV_OFFERS };
    ev.offers.v = offers;
    ev.offers.n = n;
    driver_emit(d, &ev);
    stat_timer_add(d->stats.offers_time, (int64_t)(uv_hrtime() - begin));
}

/* ---------------- many offers at once ---------------- */

/* After a registration the master offers all agents in one message. */
enum { OFFERS_AT_ONCE = 200, OFFERS_TAG = 1 << 3 | 2 };

/* The size of the first field of a message; 0 if it is not a string or a message, or not complete. */
static size_t field_size(const uint8_t *p, size_t n)
{
    size_t head = 1, length = 0;
    if (n < 2 || (p[0] & 7) != 2 || p[0] >= 0x80) return 0;
    for (unsigned shift = 0; head < n && shift < 32; shift += 7) {
        length |= (size_t)(p[head] & 0x7f) << shift;
        if (p[head++] < 0x80) return length <= n - head ? head + length : 0;
    }
    return 0;
}

/* The size of the first part of a ResourceOffersMessage, which is a message itself. */
static size_t first_offers(const uint8_t *p, size_t n)
{
    size_t at = 0;
    unsigned offers = 0;
    while (at < n && offers < OFFERS_AT_ONCE) {
        size_t field = field_size(p + at, n - at);
        if (!field) return n; /* proto_unpack() will say what it is */
        offers += p[at] == OFFERS_TAG;
        at += field;
    }
    return at;
}

void driver_drop_waiting_offers(struct driver *d)
{
    uv_idle_stop(&d->waiting.idle);
    buf_release(&d->waiting.bytes);
    d->waiting.at = 0;
}

static void decode_offers(uv_idle_t *h)
{
    struct driver *d = h->data;
    struct arena a = { 0 };
    const uint8_t *p = d->waiting.bytes.data + d->waiting.at;
    size_t n = first_offers(p, d->waiting.bytes.len - d->waiting.at);
    const void *m = proto_unpack(&mesos__internal__resource_offers_message__descriptor, p, n, &a);
    d->waiting.at += n;
    if (d->waiting.at == d->waiting.bytes.len) driver_drop_waiting_offers(d);
    if (m)
        on_offers(d, m, &a);
    else
        logline(LOG_WARN, "mesos-malformed-message", "name=mesos.internal.ResourceOffersMessage bytes=%zu", n);
    arena_release(&a);
}

/* Returns false if the message has few offers and none are waiting, or too many are. */
static bool offers_wait(struct driver *d, const void *body, size_t n)
{
    if (d->waiting.bytes.len ? d->waiting.bytes.len > LIMIT_LIBPROCESS_BODY_BYTES : first_offers(body, n) == n)
        return false;
    buf_add(&d->waiting.bytes, body, n);
    uv_idle_start(&d->waiting.idle, decode_offers);
    return true;
}

static void on_rescind(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__RescindResourceOfferMessage *m = message;
    (void)a;
    struct str id = str_c(m->offer_id->value);
    logline(LOG_DEBUG, "mesos-rescind", "offer=%s", m->offer_id->value);
    offer_table_rescind(&d->offers, id);
    struct sched_event ev = { .type = EV_RESCIND };
    ev.rescind.offer_id = id;
    driver_emit(d, &ev);
}

/* All are accepted, so that the master repeats them, and the tasks can be moved when it is time. */
static void on_inverse_offers(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__InverseOffersMessage *m = message;
    struct inverse_offer *v = ARENA_ARRAY(a, struct inverse_offer, m->n_inverse_offers);
    struct str *ids = ARENA_ARRAY(a, struct str, m->n_inverse_offers);
    struct sched_event ev = { .type = EV_INVERSE_OFFERS, .inverse_offers = { v, (uint32_t)m->n_inverse_offers } };
    for (size_t i = 0; i < m->n_inverse_offers; i++) {
        ids[i] = str_c(m->inverse_offers[i]->id->value);
        inverse_offer_convert(m->inverse_offers[i], &v[i]);
    }
    stat_add(d->stats.inverse_offers, (int64_t)m->n_inverse_offers);
    driver_accept_inverse_offers(d, ids, (uint32_t)m->n_inverse_offers);
    driver_emit(d, &ev);
}

static void on_rescind_inverse_offer(struct driver *d, const void *message, struct arena *a)
{
    (void)d;
    (void)message;
    (void)a;
}

/* ---------------- tasks, agents, executors ---------------- */

/* For debugging only. The core logs what an update changes. */
static void log_update(const struct status_update *u)
{
    if (logline_level() > LOG_DEBUG) return;
    struct str state = proto_enum_name(&mesos__task_state__descriptor, u->state);
    struct str source = proto_enum_name(&mesos__task_status__source__descriptor, u->source);
    logline(LOG_DEBUG, "mesos-update", "task=%s state=%.*s source=%.*s reason=%.*s ack=%d message=%s",
            log_value(u->task_id).text, STR_ARG(state), STR_ARG(source), STR_ARG(u->reason_name), u->has_uuid,
            log_value(u->message).text);
}

static void on_status(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__StatusUpdateMessage *m = message;
    if (!str_eq(str_c(m->update->framework_id->value), d->framework_id)) {
        logline(LOG_WARN, "mesos-foreign-update", "framework=%s",
                log_value(str_c(m->update->framework_id->value)).text);
        return;
    }
    struct status_update u;
    status_convert(m, &u, a);
    log_update(&u);
    uint64_t begin = uv_hrtime();
    struct sched_event ev = { .type = EV_STATUS };
    ev.status.v = &u;
    ev.status.n = 1;
    driver_emit(d, &ev);
    stat_timer_add(d->stats.updates_time, (int64_t)(uv_hrtime() - begin));
}

static void on_lost_agent(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__LostSlaveMessage *m = message;
    (void)a;
    logline(LOG_INFO, "mesos-agent-lost", "agent=%s", m->slave_id->value);
    struct sched_event ev = { .type = EV_AGENT_LOST };
    ev.agent_lost.agent_id = str_c(m->slave_id->value);
    driver_emit(d, &ev);
}

static void on_exited_executor(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__ExitedExecutorMessage *m = message;
    (void)a;
    struct sched_event ev = { .type = EV_EXECUTOR_LOST };
    ev.executor_lost.agent_id = str_c(m->slave_id->value);
    ev.executor_lost.executor_id = str_c(m->executor_id->value);
    ev.executor_lost.status = m->status;
    driver_emit(d, &ev);
}

static void on_framework_message(struct driver *d, const void *message, struct arena *a)
{
    const Mesos__Internal__ExecutorToFrameworkMessage *m = message;
    (void)a;
    stat_add(d->stats.framework_messages, 1);
    logline(LOG_WARN, "mesos-framework-message-ignored", "executor=%s agent=%s bytes=%zu",
            log_value(str_c(m->executor_id->value)).text, log_value(str_c(m->slave_id->value)).text, m->data.len);
}

/* ---------------- dispatch ---------------- */

enum who { FROM_MASTER_CONNECTED, FROM_MASTER, FROM_ANYBODY };

static const struct handler {
    const ProtobufCMessageDescriptor *d;
    enum who who; /* others are ignored */
    enum driver_event event;
    void (*handle)(struct driver *d, const void *message, struct arena *a);
} handlers[] = {
    { &mesos__internal__status_update_message__descriptor, FROM_MASTER_CONNECTED, EVENT_UPDATE, on_status },
    { &mesos__internal__resource_offers_message__descriptor, FROM_MASTER_CONNECTED, EVENT_OFFERS, on_offers },
    { &mesos__internal__rescind_resource_offer_message__descriptor, FROM_MASTER_CONNECTED, EVENT_RESCIND, on_rescind },
    { &mesos__internal__framework_registered_message__descriptor, FROM_MASTER, EVENT_SUBSCRIBED, on_registered },
    { &mesos__internal__framework_reregistered_message__descriptor, FROM_MASTER, EVENT_SUBSCRIBED, on_reregistered },
    { &mesos__internal__framework_error_message__descriptor, FROM_MASTER, EVENT_ERROR, on_framework_error },
    { &mesos__internal__lost_slave_message__descriptor, FROM_MASTER_CONNECTED, EVENT_FAILURE, on_lost_agent },
    { &mesos__internal__exited_executor_message__descriptor, FROM_MASTER_CONNECTED, EVENT_FAILURE, on_exited_executor },
    { &mesos__internal__executor_to_framework_message__descriptor, FROM_ANYBODY, EVENT_MESSAGE, on_framework_message },
    { &mesos__internal__inverse_offers_message__descriptor, FROM_MASTER_CONNECTED, EVENT_INVERSE_OFFERS,
      on_inverse_offers },
    { &mesos__internal__rescind_inverse_offer_message__descriptor, FROM_MASTER_CONNECTED, EVENT_RESCIND_INVERSE_OFFER,
      on_rescind_inverse_offer },
};

static const struct handler *find_handler(struct str name)
{
    for (size_t i = 0; i < sizeof(handlers) / sizeof(handlers[0]); i++)
        if (str_eq(name, str_c(handlers[i].d->name))) return &handlers[i];
    return NULL;
}

static bool admitted(const struct driver *d, const struct handler *h, const struct upid *from)
{
    if (h->who == FROM_ANYBODY) return true;
    if (h->who == FROM_MASTER_CONNECTED && d->state != REG_CONNECTED) return false;
    return driver_is_master(d, from);
}

static bool is_probe_response(const struct handler *h, const void *message)
{
    const Mesos__Internal__StatusUpdateMessage *m = message;
    return h->event == EVENT_UPDATE && strcmp(m->update->status->task_id->value, DRIVER_PROBE_ID) == 0;
}

void driver_on_message(struct lp_process *p, const struct upid *from, struct str name, const void *body, size_t n,
                       void *arg)
{
    struct driver *d = arg;
    assert(p == d->self);
    if (d->state == REG_ENDED) return;
    const struct handler *h = find_handler(name);
    if (!h) {
        stat_add(d->stats.events[EVENT_UNKNOWN], 1);
        logline(LOG_WARN, "mesos-unknown-message", "name=%s", log_value(name).text);
        return;
    }
    char pid[UPID_TEXT_MAX];
    if (!admitted(d, h, from)) {
        logline(LOG_INFO, "mesos-message-dropped", "name=%s from=%s state=%s", h->d->name, upid_text(from, pid),
                registration_name(d->state));
        return;
    }
    if (h->who != FROM_ANYBODY) driver_heard_master(d);
    if (h->event == EVENT_OFFERS && offers_wait(d, body, n)) {
        stat_add(d->stats.events[h->event], 1);
        return;
    }
    struct arena a = { 0 };
    const void *m = proto_unpack(h->d, body, n, &a);
    if (m && is_probe_response(h, m)) {
        logline(LOG_DEBUG, "mesos-probed", "master=%s", upid_text(from, pid));
    } else if (m) {
        stat_add(d->stats.events[h->event], 1);
        h->handle(d, m, &a);
    } else {
        logline(LOG_WARN, "mesos-malformed-message", "name=%s from=%s bytes=%zu", h->d->name, upid_text(from, pid), n);
    }
    arena_release(&a);
}
