#include "core/base/logline.h"
#include "zk/session_internal.h"

#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

enum {
    RETRY_MS = 100,     /* after a call of the client that failed */
    RENEW_MS = 250,     /* from a lost session to the next one */
    SHARE_MIN_MS = 250, /* for a server to accept a connection */
    DOUBLINGS_MAX = 4,  /* of that minimum */
    PROBES = 4,         /* per session timeout; the client would ping after a third of it */
    DRAIN_MS = 1000,    /* for the server to close a connection */
};

struct zk_listener {
    struct zk_listener *next;
    struct zk_session *z;
    void (*fn)(enum zk_event ev, void *arg); /* NULL: ended; freed when no event is being told */
    void *arg;
};

static void pump(struct zk_session *z);
static void on_disconnected(struct zk_session *z);
static void init_handle(struct zk_session *z, const char *address);

/* ---- states and listeners ---- */

static void count_state(struct zk_session *z, int state)
{
    for (int i = 0; i < 5; i++)
        if (z->gauge[i]) stat_set(z->gauge[i], i == state);
    if (z->count[state]) stat_add(z->count[state], 1);
}

static void sweep_listeners(struct zk_session *z)
{
    for (struct zk_listener **p = &z->listeners; *p;) {
        struct zk_listener *l = *p;
        if (l->fn) {
            p = &l->next;
        } else {
            *p = l->next;
            free(l);
        }
    }
}

static uint32_t zk_session_timeout_ms(const struct zk_session *z)
{
    return z->negotiated_ms ? z->negotiated_ms : z->timeout_ms;
}

static void tell(struct zk_session *z, enum zk_event ev)
{
    static const int state_of[] = {
        [ZK_CONNECTED] = 0, [ZK_SUSPENDED] = 1, [ZK_RECONNECTED] = 2, [ZK_LOST] = 3, [ZK_AUTH_FAILED] = 3
    };
    static const char *const names[] = { "connected", "suspended", "reconnected", "lost", "auth-failed" };
    count_state(z, state_of[ev]);
    logline(ev == ZK_CONNECTED || ev == ZK_RECONNECTED ? LOG_INFO : LOG_WARN, "zookeeper-session",
            "state=%s session=0x%llx timeout_ms=%u", names[ev], (unsigned long long)z->id, zk_session_timeout_ms(z));
    z->telling++;
    for (struct zk_listener *l = z->listeners; l; l = l->next)
        if (l->fn && z->state != ZK_STATE_CLOSING) l->fn(ev, l->arg);
    if (--z->telling == 0) sweep_listeners(z);
}

struct zk_listener *zk_listen(struct zk_session *z, void (*fn)(enum zk_event ev, void *arg), void *arg)
{
    struct zk_listener *l = xcalloc(1, sizeof(*l));
    *l = (struct zk_listener){ .z = z, .fn = fn, .arg = arg };
    LL_APPEND(z->listeners, l);
    return l;
}

void zk_unlisten(struct zk_listener *l)
{
    if (!l) return;
    struct zk_session *z = l->z;
    l->fn = NULL;
    if (!z->telling) sweep_listeners(z);
}

bool zk_connected(const struct zk_session *z)
{
    return z->state == ZK_STATE_CONNECTED;
}

uv_loop_t *zk_loop(const struct zk_session *z)
{
    return z->loop;
}

int64_t zk_session_id(const struct zk_session *z)
{
    return z->id;
}

/* ---- signs of life ---- */

uint64_t zk_session_left_ms(const struct zk_session *z)
{
    uint64_t now = uv_now(z->loop);
    return z->alive_until_ms > now ? z->alive_until_ms - now : 0;
}

/* A server counts the timeout from the last request that it has received. When the response arrives says nothing about
 * that, and neither does a notification or the end of a connection. */
void zk_note_response(struct zk_session *z, uint64_t sent_ms)
{
    if (!zk_connected(z)) return;
    assert(z->negotiated_ms > 0);
    uint64_t until_ms = sent_ms + z->negotiated_ms;
    if (until_ms > z->alive_until_ms) z->alive_until_ms = until_ms;
    uv_timer_stop(&z->silence);
}

/* The client reads the end of the connection, or that it has failed to connect. */
static void leave_server(struct zk_session *z)
{
    if (z->poll) (void)shutdown(z->poll_fd, SHUT_RD);
}

static void on_server_silent(uv_timer_t *t)
{
    struct zk_session *z = t->data;
    z->timeouts += !zk_connected(z);
    leave_server(z);
}

/* An earlier deadline stays. The only server is left to the client, which waits for two thirds of the timeout. */
static void limit_silence(struct zk_session *z, uint64_t ms)
{
    uint64_t at_ms = uv_now(z->loop) + ms;
    if (zk_resolver_count(&z->resolver) == 1) return;
    if (uv_is_active((uv_handle_t *)&z->silence) && z->silent_at_ms <= at_ms) return;
    z->silent_at_ms = at_ms;
    uv_timer_start(&z->silence, on_server_silent, ms, 0);
}

void zk_expect_response(struct zk_session *z, uint64_t ms)
{
    if (zk_connected(z)) limit_silence(z, ms);
}

/* Takes the place of the client's pings, whose responses it keeps to itself. Any result from a server will do. */
static void on_probe(uv_timer_t *t)
{
    struct zk_session *z = t->data;
    if (zk_get(z, "/", NULL, NULL) == 0) zk_expect_response(z, z->negotiated_ms / 3);
}

/* How long the attempt to connect that begins now may take: so long that every address can be tried in time. */
static uint64_t share_of_timeout_ms(const struct zk_session *z)
{
    unsigned n = zk_resolver_count(&z->resolver);
    uint64_t ms = zk_session_timeout_ms(z) / n;

    /* The addresses other than the one that has just failed share what is left of the session. */
    if (z->state == ZK_STATE_DISCONNECTED && z->attempts + 1 < n) {
        uint64_t rest_ms = zk_session_left_ms(z) / (n - 1 - z->attempts);
        if (rest_ms < ms) ms = rest_ms;
    }

    /* If all seem silent, they may only be slow: each such round doubles the minimum. */
    unsigned rounds = z->timeouts / n;
    uint64_t least_ms = (uint64_t)SHARE_MIN_MS << (rounds < DOUBLINGS_MAX ? rounds : DOUBLINGS_MAX);
    return ms > least_ms ? ms : least_ms;
}

/* ---- the client on the loop ---- */

static void free_poll(uv_handle_t *h)
{
    free(h);
}

static void drop_poll(struct zk_session *z)
{
    if (!z->poll) return;
    uv_poll_stop(z->poll);
    uv_close((uv_handle_t *)z->poll, free_poll);
    z->poll = NULL;
    z->poll_fd = -1;
}

/* The call may close the client's socket. Polling ends before, since epoll can only forget a descriptor that is
 * open. */
void zk_enter_client(struct zk_session *z)
{
    if (z->in_client++ == 0 && z->poll) uv_poll_stop(z->poll);
}

static void on_pump_timer(uv_timer_t *t)
{
    pump(t->data);
}

static void pump_soon(struct zk_session *z, uint64_t ms)
{
    if (z->state != ZK_STATE_CLOSING) uv_timer_start(&z->timer, on_pump_timer, ms, 0);
}

void zk_leave_client(struct zk_session *z)
{
    if (--z->in_client == 0) pump_soon(z, 0);
}

static void process(struct zk_session *z, int events)
{
    if (z->state == ZK_STATE_CLOSING || !z->zh) return;
    zk_enter_client(z);
    zookeeper_process(z->zh, events);
    z->in_client--;
    pump(z);
}

static void on_poll(uv_poll_t *p, int status, int events)
{
    struct zk_session *z = p->data;
    /* After a refused or reset connection the client has to use the socket to learn why. */
    if (status < 0) events = UV_READABLE | UV_WRITABLE;
    process(z, (events & UV_READABLE ? ZOOKEEPER_READ : 0) | (events & UV_WRITABLE ? ZOOKEEPER_WRITE : 0));
}

static void watch_fd(struct zk_session *z, int fd, int interest)
{
    if (z->poll && z->poll_fd != fd) drop_poll(z);
    if (fd < 0) return;
    if (!z->poll) {
        z->poll = xmalloc(sizeof(*z->poll));
        if (uv_poll_init(z->loop, z->poll, fd)) {
            free(z->poll);
            z->poll = NULL;
            return;
        }
        z->poll->data = z;
        z->poll_fd = fd;
    }
    int events = (interest & ZOOKEEPER_READ ? UV_READABLE : 0) | (interest & ZOOKEEPER_WRITE ? UV_WRITABLE : 0);
    if (events) uv_poll_start(z->poll, events, on_poll);
}

static void close_handle(struct zk_session *z)
{
    zhandle_t *zh = z->zh;
    drop_poll(z);
    z->zh = NULL; /* its last events are ignored */
    z->in_client++;
    zookeeper_close(zh); /* returns at once, since the handle is disconnected */
    z->in_client--;
    zk_free_watches(z);
}

static void stop_timers(struct zk_session *z)
{
    uv_timer_stop(&z->timer);
    uv_timer_stop(&z->expiry);
    uv_timer_stop(&z->probe);
    uv_timer_stop(&z->silence);
}

/* Replaces a handle whose session is over, or that never got one. */
static void renew(struct zk_session *z)
{
    bool lost = z->state != ZK_STATE_CONNECTING;
    if (z->state != ZK_STATE_REFUSED) z->state = ZK_STATE_CONNECTING;
    z->negotiated_ms = 0;
    z->alive_until_ms = 0;
    stop_timers(z);
    close_handle(z);
    if (lost && z->state != ZK_STATE_CLOSING) tell(z, ZK_LOST);
    if (z->state == ZK_STATE_CONNECTING) pump_soon(z, RENEW_MS);
}

static bool is_over(const struct zk_session *z)
{
    return z->state == ZK_STATE_EXPIRED || z->state == ZK_STATE_REFUSED || is_unrecoverable(z->zh);
}

static bool has_socket(const struct zk_session *z)
{
    int state = z->zh ? zoo_state(z->zh) : 0;
    return state == ZOO_CONNECTING_STATE || state == ZOO_ASSOCIATING_STATE || state == ZOO_CONNECTED_STATE;
}

/* The client ignores a new list that differs from its own only in ports, so one of another length goes first. */
static bool set_server(struct zk_session *z, const char *address)
{
    char twice[2 * ZK_ADDRESS_BYTES];
    (void)snprintf(twice, sizeof(twice), "%s,%s", address, address);
    return zoo_set_servers(z->zh, twice) == ZOK && zoo_set_servers(z->zh, address) == ZOK;
}

/* Gives the client the one address to which it will connect next. With a list, it would skip every second address
 * (ZOOKEEPER-2466). False: it is too early, and the timer is set. */
static bool begin_attempt(struct zk_session *z)
{
    assert(!zk_connected(z));
    drop_poll(z);
    uv_timer_stop(&z->silence);
    uint64_t wait_ms = RETRY_MS;
    const char *address = zk_resolver_next(&z->resolver, &wait_ms);
    if (address && !z->zh) init_handle(z, address);
    if (!address || !z->zh || !set_server(z, address)) {
        pump_soon(z, wait_ms);
        return false;
    }

    strcpy(z->server, address);
    z->attempt_ms = uv_now(z->loop);
    limit_silence(z, share_of_timeout_ms(z));
    z->attempts++;
    return true;
}

static void pump(struct zk_session *z)
{
    if (z->state == ZK_STATE_CLOSING || z->in_client || (z->state == ZK_STATE_REFUSED && !z->zh)) return;
    if (z->zh && is_over(z)) {
        renew(z);
        return;
    }
    /* If a request cannot be sent, the client closes its socket without an event. */
    if (zk_connected(z) && !has_socket(z)) on_disconnected(z);
    if (z->state == ZK_STATE_CLOSING || (!has_socket(z) && !begin_attempt(z))) return;

    if (z->poll) uv_poll_stop(z->poll);
    int fd = -1, interest = 0;
    struct timeval tv = { 0 };
    z->in_client++;
    int rc = zookeeper_interest(z->zh, &fd, &interest, &tv);
    /* After an error the client first asks for a pause. The resolver has seen to that. */
    if (rc == ZOK && fd < 0) rc = zookeeper_interest(z->zh, &fd, &interest, &tv);
    z->in_client--;
    if (z->state == ZK_STATE_CLOSING) return;
    if (rc != ZOK || !has_socket(z)) {
        drop_poll(z);
        pump_soon(z, has_socket(z) ? RETRY_MS : 0);
        return;
    }
    watch_fd(z, fd, interest);
    pump_soon(z, (uint64_t)tv.tv_sec * 1000 + ((uint64_t)tv.tv_usec + 999) / 1000);
}

static void give_up(struct zk_session *z)
{
    if (z->state != ZK_STATE_CONNECTING) z->state = ZK_STATE_EXPIRED;
}

/* While disconnected the client never reports that the session has expired. After this time the server may have ended
 * it. */
static void on_expiry(uv_timer_t *t)
{
    struct zk_session *z = t->data;
    give_up(z);
    pump(z);
}

static void on_auth(int rc, const void *data)
{
    (void)rc;
    (void)data;
}

static void on_connected(struct zk_session *z)
{
    bool again = z->state == ZK_STATE_DISCONNECTED;
    z->state = ZK_STATE_CONNECTED;
    z->id = zoo_client_id(z->zh)->client_id;
    z->negotiated_ms = (uint32_t)zoo_recv_timeout(z->zh);
    z->alive_until_ms = z->attempt_ms + z->negotiated_ms; /* the handshake is a request, too */
    z->attempts = z->timeouts = 0;
    uv_timer_stop(&z->expiry);
    uv_timer_stop(&z->silence);
    uv_timer_start(&z->probe, on_probe, 0, z->negotiated_ms / PROBES);
    if (!again && z->digest) zoo_add_auth(z->zh, "digest", z->digest, (int)strlen(z->digest), on_auth, NULL);
    tell(z, again ? ZK_RECONNECTED : ZK_CONNECTED);
}

static void on_disconnected(struct zk_session *z)
{
    z->state = ZK_STATE_DISCONNECTED;
    uv_timer_stop(&z->probe);
    uv_timer_start(&z->expiry, on_expiry, zk_session_left_ms(z), 0);
    tell(z, ZK_SUSPENDED);
}

static void on_session_event(zhandle_t *zh, int type, int state, const char *path, void *ctx)
{
    struct zk_session *z = ctx;
    (void)path;
    if (type != ZOO_SESSION_EVENT || z->state == ZK_STATE_CLOSING || zh != z->zh) return;
    if (state == ZOO_CONNECTED_STATE) {
        on_connected(z);
    } else if (state == ZOO_CONNECTING_STATE && z->state == ZK_STATE_CONNECTED) {
        on_disconnected(z);
    } else if (state == ZOO_EXPIRED_SESSION_STATE) {
        give_up(z);
    } else if (state == ZOO_AUTH_FAILED_STATE) {
        z->state = ZK_STATE_REFUSED;
        tell(z, ZK_AUTH_FAILED);
    }
}

static void on_client_log(const char *message)
{
    logline(LOG_DEBUG, "zookeeper-client", "message=%s", log_value(str_c(message)).text);
}

static void init_handle(struct zk_session *z, const char *address)
{
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    z->zh = zookeeper_init2(address, on_session_event, (int)z->timeout_ms, NULL, z, 0, on_client_log);
    if (z->zh) zoo_set_servers_resolution_delay(z->zh, -1); /* it gets no names */
}

/* ---- beginning and end ---- */

static void dispose(struct zk_session *z);

static void on_resolved(void *arg)
{
    struct zk_session *z = arg;
    if (z->state == ZK_STATE_CLOSING)
        dispose(z);
    else if (!has_socket(z))
        pump_soon(z, 0);
    else if (!zk_connected(z) && !zk_resolver_knows(&z->resolver, z->server))
        leave_server(z); /* it has moved, and its old address may stay silent */
}

static void stats_init(struct zk_session *z, struct stats *s)
{
    static const char *const states[] = { "CONNECTED", "SUSPENDED", "RECONNECTED", "LOST", "READ_ONLY" };
    for (int i = 0; i < 5 && s; i++) {
        z->gauge[i] = stats_intf(s, "zk_connection_state_%s", states[i]);
        z->count[i] = stats_intf(s, "zk_connection_state_%s_counter", states[i]);
    }
}

int zk_session_new(const struct zk_session_config *c, struct zk_session **ret)
{
    struct zk_session *z = xcalloc(1, sizeof(*z));
    int err = zk_resolver_init(&z->resolver, c->loop, c->endpoints, on_resolved, z);
    if (err) {
        free(z);
        return err;
    }
    z->loop = c->loop;
    z->chroot = xstrdup(c->chroot && strcmp(c->chroot, "/") != 0 ? c->chroot : "");
    z->digest = c->digest ? xstrdup(c->digest) : NULL;
    z->timeout_ms = c->session_timeout_ms;
    z->poll_fd = -1;
    stats_init(z, c->stats);
    uv_timer_init(z->loop, &z->timer);
    uv_timer_init(z->loop, &z->expiry);
    uv_timer_init(z->loop, &z->probe);
    uv_timer_init(z->loop, &z->silence);
    z->timer.data = z->expiry.data = z->probe.data = z->silence.data = z;
    pump_soon(z, 0);
    *ret = z;
    return 0;
}

static void on_handle_closed(uv_handle_t *h)
{
    struct zk_session *z = h->data;
    if (--z->open_handles) return;
    void (*cb)(void *) = z->close_cb;
    void *arg = z->close_arg;
    for (struct zk_listener *l = z->listeners; l; l = l->next) l->fn = NULL;
    sweep_listeners(z);
    zk_free_watches(z);
    free(z->chroot);
    free(z->digest);
    free(z);
    if (cb) cb(arg);
}

/* Runs when neither the pool nor the client uses the session any more. */
static void dispose(struct zk_session *z)
{
    if (z->resolver.running || !z->client_closed) return;
    z->open_handles = 4;
    uv_close((uv_handle_t *)&z->probe, on_handle_closed);
    uv_close((uv_handle_t *)&z->silence, on_handle_closed);
    uv_close((uv_handle_t *)&z->timer, on_handle_closed);
    uv_close((uv_handle_t *)&z->expiry, on_handle_closed);
}

/* Reads until the server has closed the connection. A socket that is closed with unread answers resets the connection,
 * and the server may then miss that the session has ended. */
static void drain(int fd)
{
    char ignored[4096];
    struct pollfd p = { .fd = fd, .events = POLLIN };
    (void)shutdown(fd, SHUT_WR);
    while (poll(&p, 1, DRAIN_MS) == 1 && read(fd, ignored, sizeof(ignored)) > 0) continue;
    (void)close(fd);
}

static void close_in_pool(uv_work_t *w)
{
    struct zk_session *z = w->data;
    zookeeper_close(z->zh);
    if (z->close_fd >= 0) drain(z->close_fd);
}

static void after_close(uv_work_t *w, int status)
{
    struct zk_session *z = w->data;
    (void)status;
    z->zh = NULL;
    z->client_closed = true;
    dispose(z);
}

static void on_deferred_close(uv_timer_t *t)
{
    struct zk_session *z = t->data;
    bool connected = z->zh && z->poll && zoo_state(z->zh) == ZOO_CONNECTED_STATE;
    z->close_fd = connected ? fcntl(z->poll_fd, F_DUPFD_CLOEXEC, 0) : -1;
    drop_poll(z);
    if (!z->zh) {
        z->client_closed = true;
        dispose(z);
        return;
    }
    /* zookeeper_close() waits for the server, for seconds at worst. Nobody else uses the handle from here on. */
    z->close_work.data = z;
    int rc = uv_queue_work(z->loop, &z->close_work, close_in_pool, after_close);
    assert(rc == 0);
}

void zk_session_close(struct zk_session *z, void (*cb)(void *arg), void *arg)
{
    assert(z->state != ZK_STATE_CLOSING);
    z->state = ZK_STATE_CLOSING;
    z->close_cb = cb;
    z->close_arg = arg;
    zk_abandon_requests(z);
    stop_timers(z);
    zk_resolver_cancel(&z->resolver);
    /* The caller may be one of the client's callbacks, in which its handle cannot be closed. */
    uv_timer_start(&z->timer, on_deferred_close, 0, 0);
}
