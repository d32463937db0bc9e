#include "mesos/driver_internal.h"

#include "mesos/proto.h"
#include "mesos/proto_json.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/uuid.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesos/messages.pb-c.h"

enum {
    REGISTRATION_BACKOFF_MS = 2000,
    REGISTRATION_BACKOFF_MAX_MS = 60000,
    RETRY_BACKOFF_MS = 1000,
    RETRY_BACKOFF_MAX_MS = 10000, /* short: a master at a fixed address may come back at any moment */
    AUTHENTICATION_TIMEOUT_MIN_MS = 5000,
    AUTHENTICATION_TIMEOUT_MAX_MS = 60000,
    ANSWER_TIMEOUT_MS = 60000,
    ANSWER_STEPS = 3,       /* the timeout passes in steps, so that a pause of this process uses up only one */
    HELD_MS = 10,           /* until may_call() is asked again */
    SILENCE_SUBSCRIBES = 3, /* unanswered: worth a warning. A master that has just been elected ignores the first. */
};

static void on_deadline(uv_timer_t *t);

/* ---------------- the registration table ---------------- */

static void enter(struct driver *d, enum registration_move move)
{
    int next = registration_next(d->state, move);
    assert(next >= 0);
    bool was_connected = d->state == REG_CONNECTED;
    if (next != (int)d->state)
        logline(d->same_failure && next != REG_CONNECTED ? LOG_DEBUG : LOG_INFO, "mesos-registration", "from=%s to=%s",
                registration_name(d->state), registration_name((enum registration_state)next));
    if (next != (int)d->state) d->unanswered = 0;
    d->state = (enum registration_state)next;
    if (d->state == REG_CONNECTED) {
        d->failure[0] = 0;
        d->same_failure = false;
    }
    uv_timer_stop(&d->timer);
    auth_end(d);
    if (!was_connected || d->state == REG_CONNECTED) return;
    offer_table_release(&d->offers);
    driver_drop_waiting_offers(d);
    if (d->closing) return;
    struct sched_event ev = { .type = EV_DISCONNECTED };
    driver_emit(d, &ev);
}

static bool may_call(const struct driver *d)
{
    return !d->c.may_call || d->c.may_call(d->c.arg);
}

void driver_set_deadline(struct driver *d, int64_t delay_ms)
{
    uv_timer_start(&d->timer, on_deadline, (uint64_t)delay_ms, 0);
}

void driver_expect_answer(struct driver *d)
{
    assert(d->state == REG_CONNECTED);
    if (d->silent_steps) return;
    d->silent_steps = 1;
    driver_set_deadline(d, d->c.timing.answer_timeout / ANSWER_STEPS);
}

void driver_heard_master(struct driver *d)
{
    if (d->state != REG_CONNECTED) return;
    d->silent_steps = 0;
    if (d->c.timing.probe_interval)
        driver_set_deadline(d, d->c.timing.probe_interval);
    else
        uv_timer_stop(&d->timer);
}

/* Probes a silent master, and registers again over a new connection if it stays silent. */
static void on_master_silent(struct driver *d)
{
    if (!may_call(d)) {
        driver_set_deadline(d, HELD_MS);
        return;
    }
    if (d->silent_steps++ == ANSWER_STEPS) {
        lp_relink(d->self, &d->master);
        driver_broken(d, "the master does not respond");
        return;
    }
    driver_set_deadline(d, d->c.timing.answer_timeout / ANSWER_STEPS);
    if (d->c.timing.probe_interval) driver_send_probe(d);
}

static void authenticate(struct driver *d)
{
    enter(d, MOVE_AUTHENTICATE);
    if (d->state != REG_AUTHENTICATING) return;
    lp_link(d->self, &d->master);
    auth_start(d);
}

static void subscribe(struct driver *d)
{
    enter(d, MOVE_SUBSCRIBE);
    if (d->state != REG_SUBSCRIBING) return;
    if (!may_call(d)) {
        d->unanswered = 0;
        driver_set_deadline(d, HELD_MS);
        return;
    }
    lp_link(d->self, &d->master);
    driver_send_subscribe(d);
    driver_set_deadline(d, backoff_next(&d->subscribe_backoff, &d->rng));
}

static void begin_attempt(struct driver *d)
{
    if (d->c.principal.p)
        authenticate(d);
    else
        subscribe(d);
}

/* The master answers over a connection of its own. If that fails, only its log has the reason. */
static void report_silence(struct driver *d)
{
    char self[UPID_TEXT_MAX];
    if (++d->unanswered != SILENCE_SUBSCRIBES) return;
    logline(LOG_WARN, "mesos-silent", "why=\"the master does not respond; its log says if it cannot connect to %s\"",
            strchr(upid_text(lp_self(d->self), self), '@') + 1);
}

static void on_deadline(uv_timer_t *t)
{
    struct driver *d = t->data;
    switch (d->state) {
    case REG_WAITING:
        begin_attempt(d);
        break;
    case REG_AUTHENTICATING:
        logline(LOG_WARN, "mesos-authentication-timeout", "principal=%.*s", STR_ARG(d->c.principal));
        patience_failed(&d->auth.patience);
        authenticate(d);
        break;
    case REG_SUBSCRIBING:
        report_silence(d);
        subscribe(d);
        break;
    case REG_CONNECTED:
        on_master_silent(d);
        break;
    default:
        assert(0);
    }
}

void driver_authenticated(struct driver *d)
{
    logline(LOG_INFO, "mesos-authenticated", "principal=%.*s", STR_ARG(d->c.principal));
    patience_reset(&d->auth.patience);
    subscribe(d);
}

void driver_registered(struct driver *d, struct str framework_id, bool first)
{
    if (!d->framework_id.p || !str_eq(d->framework_id, framework_id)) {
        free((char *)d->framework_id.p);
        d->framework_id = (struct str){ xstrndup(framework_id.p, framework_id.n), framework_id.n };
    }
    enter(d, MOVE_REGISTERED);
    driver_heard_master(d);
    d->has_taken_over = d->take_over;
    d->take_over = false;
    backoff_reset(&d->subscribe_backoff);
    backoff_reset(&d->retry_backoff);
    logline(LOG_INFO, "mesos-registered", "framework=%.*s first=%d", STR_ARG(framework_id), first);
    struct sched_event ev = { .type = EV_REGISTERED };
    ev.registered.framework_id = d->framework_id;
    ev.registered.first = first;
    driver_emit(d, &ev);
}

void driver_broken(struct driver *d, const char *why)
{
    assert(d->state != REG_ENDED);
    bool at_once = d->state == REG_CONNECTED;
    /* A loss is worth one line. Further attempts that fail for the same reason are not. */
    d->same_failure = strncmp(why, d->failure, sizeof(d->failure) - 1) == 0;
    (void)snprintf(d->failure, sizeof(d->failure), "%s", why);
    logline(d->same_failure ? LOG_DEBUG : LOG_WARN, "mesos-broken", "state=%s why=%s", registration_name(d->state),
            log_value(str_c(why)).text);
    enter(d, MOVE_BROKEN);
    if (d->state != REG_WAITING) return;
    driver_set_deadline(d, at_once ? 0 : backoff_next(&d->retry_backoff, &d->rng));
}

void driver_fatal(struct driver *d, const char *why)
{
    logline(LOG_ERROR, "mesos-refused", "why=%s", log_value(str_c(why)).text);
    if (d->state == REG_CONNECTED) {
        Mesos__Internal__DeactivateFrameworkMessage m = MESOS__INTERNAL__DEACTIVATE_FRAMEWORK_MESSAGE__INIT;
        Mesos__FrameworkID id = MESOS__FRAMEWORK_ID__INIT;
        id.value = (char *)d->framework_id.p;
        m.framework_id = &id;
        driver_send(d, &m);
    }
    enter(d, MOVE_END);
    if (!d->closing) d->c.on_fatal(why, d->c.arg);
}

/* ---------------- sending, events ---------------- */

bool driver_is_master(const struct driver *d, const struct upid *from)
{
    return d->state != REG_DETACHED && upid_eq(&d->master, from);
}

void driver_send(struct driver *d, const void *message)
{
    const char *name = proto_name(message);
    ProtobufCBinaryData b = packer_pack(&d->packer, message);
    int err = lp_send(d->self, &d->master, name, b.data, b.len);
    if (err) logline(LOG_ERROR, "mesos-send", "message=%s bytes=%zu error=\"%s\"", name, b.len, err_str(err));
    if (d->packer.cap > 2 * (size_t)LIMIT_STEP_BYTES) packer_release(&d->packer);
}

void driver_emit(struct driver *d, struct sched_event *ev)
{
    assert(!d->closing);
    d->c.on_event(ev, d->c.arg);
}

/* ---------------- life ---------------- */

static void finish_close(uv_handle_t *h)
{
    struct driver *d = h->data;
    if (--d->open_handles > 0) return;
    void (*cb)(void *) = d->on_closed;
    void *arg = d->on_closed_arg;
    offer_table_release(&d->offers);
    local_updates_release(&d->local);
    packer_release(&d->packer);
    script_cache_release(&d->scripts);
    free((char *)d->framework_id.p);
    arena_release(&d->strings);
    free(d);
    cb(arg);
}

static void on_exited(struct lp_process *p, const struct upid *peer, void *arg)
{
    struct driver *d = arg;
    (void)p;
    if (!upid_eq(peer, &d->master)) return;
    if (d->state == REG_DETACHED || d->state == REG_ENDED) return;
    driver_broken(d, "the connection to the master closed");
}

static int spawn(struct driver *d)
{
    char id[64] = "scheduler-";
    uuid_random(id + strlen(id), &d->rng);
    struct lp_handlers h = { .on_message = driver_on_message, .on_exited = on_exited, .arg = d };
    return lp_spawn(d->c.lp, id, &h, &d->self);
}

static void copy_strings(struct driver *d)
{
    struct str *all[] = {
        &d->c.framework.user, &d->c.framework.name,      &d->c.framework.id, &d->c.framework.hostname,
        &d->c.framework.role, &d->c.framework.webui_url, &d->c.principal,    &d->c.secret,
        &d->c.cluster_name,   &d->c.cni_network,         &d->c.files_origin, &d->c.dns_domain,
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) *all[i] = arena_str(&d->strings, *all[i]);
}

static void make_stats(struct driver *d)
{
    struct stats *s = d->c.stats;
    d->stats = (struct driver_stats){
        .framework_messages = stats_int(s, "scheduler_framework_message"),
        .inverse_offers = stats_int(s, "scheduler_inverse_offers"),
        .kill_failures = stats_int(s, "scheduler_driver_kill_failures"),
        .launch_failures = stats_int(s, "assigner_launch_failures"),
        .subscriptions = stats_int(s, "mesos_scheduler_subscription_attempts"),
        .offers_time = stats_timer(s, "scheduler_resource_offers", "nanos"),
        .updates_time = stats_timer(s, "scheduler_status_update", "nanos"),
    };
}

static void make_event_stats(struct driver *d)
{
    static const char *const names[DRIVER_EVENTS] = {
        "SUBSCRIBED", "OFFERS",  "INVERSE_OFFERS", "RESCIND", "RESCIND_INVERSE_OFFER",
        "UPDATE",     "MESSAGE", "FAILURE",        "ERROR",   "UNKNOWN"
    };
    for (int i = 0; i < DRIVER_EVENTS; i++)
        d->stats.events[i] = stats_intf(d->c.stats, "mesos_scheduler_event_%s", names[i]);
}

static int64_t or_default(int64_t v, int64_t otherwise)
{
    return v > 0 ? v : otherwise;
}

static void make_schedules(struct driver *d)
{
    struct driver_timing *t = &d->c.timing;
    int64_t max = REGISTRATION_BACKOFF_MAX_MS;
    int64_t tenth = (int64_t)(d->c.framework.failover_timeout_secs * 100);
    if (tenth > 0 && tenth < max) max = tenth;
    backoff_init(&d->subscribe_backoff, or_default(t->registration_backoff, REGISTRATION_BACKOFF_MS), max);
    backoff_init(&d->retry_backoff, or_default(t->retry_backoff, RETRY_BACKOFF_MS), RETRY_BACKOFF_MAX_MS);
    int64_t least = or_default(t->authentication_timeout_min, AUTHENTICATION_TIMEOUT_MIN_MS);
    int64_t most = or_default(t->authentication_timeout_max, AUTHENTICATION_TIMEOUT_MAX_MS);
    patience_init(&d->auth.patience, least, most < least ? least : most);
    t->answer_timeout = or_default(t->answer_timeout, ANSWER_TIMEOUT_MS);
}

int driver_new(const struct driver_config *c, struct driver **ret)
{
    assert(c->on_event != NULL);
    assert(c->on_fatal != NULL);
    struct driver *d = xcalloc(1, sizeof(*d));
    d->c = *c;
    d->rng.state = c->seed;
    int err = spawn(d);
    if (err) {
        free(d);
        return err;
    }
    copy_strings(d);
    make_stats(d);
    make_event_stats(d);
    make_schedules(d);
    if (c->framework.id.n > 0) {
        d->framework_id = (struct str){ xstrndup(c->framework.id.p, c->framework.id.n), c->framework.id.n };
        d->take_over = true;
    }
    uv_timer_init(c->loop, &d->timer);
    uv_timer_init(c->loop, &d->local_timer);
    uv_idle_init(c->loop, &d->waiting.idle);
    d->timer.data = d->local_timer.data = d->waiting.idle.data = d;
    d->open_handles = 3;
    *ret = d;
    return 0;
}

int driver_set_master(struct driver *d, const char *pid)
{
    assert(!d->closing);
    struct upid master;
    if (pid) {
        struct buf text = { 0 };
        buf_addf(&text, "%s%s", strchr(pid, '@') ? "" : "master@", pid);
        int err = upid_parse((struct str){ (char *)text.data, (uint32_t)text.len }, &master);
        buf_release(&text);
        if (err || !upid_valid(&master)) return ERR_MALFORMED;
    }
    if (d->state == REG_ENDED) return 0;
    if (d->state != REG_DETACHED) enter(d, MOVE_NO_MASTER);
    if (!pid || d->state != REG_DETACHED) return 0;
    d->master = master;
    backoff_reset(&d->subscribe_backoff);
    backoff_reset(&d->retry_backoff);
    patience_reset(&d->auth.patience);
    begin_attempt(d);
    return 0;
}

size_t driver_unsent_bytes(const struct driver *d)
{
    return driver_connected(d) ? lp_unsent_bytes(d->self, &d->master) : 0;
}

bool driver_connected(const struct driver *d)
{
    return d->state == REG_CONNECTED;
}

void driver_close(struct driver *d, void (*cb)(void *arg), void *arg)
{
    assert(!d->closing);
    d->closing = true;
    d->on_closed = cb;
    d->on_closed_arg = arg;
    enter(d, MOVE_END);
    lp_terminate(d->self);
    uv_close((uv_handle_t *)&d->timer, finish_close);
    uv_close((uv_handle_t *)&d->local_timer, finish_close);
    uv_close((uv_handle_t *)&d->waiting.idle, finish_close);
}

const void *driver_offer(struct driver *d, struct str offer_id, size_t *ret_n)
{
    return offer_table_find(&d->offers, offer_id, ret_n);
}

void driver_write_offer(const void *offer, size_t n, struct buf *out)
{
    struct arena a = { 0 };
    const Mesos__Offer *m = proto_unpack(&mesos__offer__descriptor, offer, n, &a);
    if (m) proto_write_json(m, out);
    arena_release(&a);
}
