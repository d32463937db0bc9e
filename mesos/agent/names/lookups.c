#include "mesos/agent/names/lookups.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include <utlist.h>

enum {
    MAX_SOCKETS = 768, /* with the clients' connections, below the usual limit of descriptors */
    TIMEOUT_MS = 2000,
    SILENCE_MS = 3000, /* for how long a timeout suggests that the servers are down */
    READ_BYTES = 8192,
};

/* The part of a lookup that concerns one server. */
struct attempt {
    uv_poll_t poll; /* first member */
    int fd;         /* -1: it has ended */
    bool is_sent;
    struct buf received;
};

struct lookup {
    struct lookups *all;
    struct dns_query query; /* owns its message */
    lookup_cb *cb;          /* NULL: no client waits */
    void *arg;
    uv_timer_t timer;
    uint32_t n_attempts;   /* that have not ended */
    uint32_t open_handles; /* the lookup is freed with the last */
    struct lookup *prev, *next;
    struct attempt attempts[];
};

/* ---------------- the end of a lookup ---------------- */

static void replace_for_containers(struct in_addr *address, void *addresses)
{
    *address = job_addresses_for_containers(addresses, *address);
}

static void respond(struct lookup *l, struct str response)
{
    lookup_cb *cb = l->cb;
    l->cb = NULL;
    if (!cb) return;

    struct buf out = { 0 };
    buf_add_str(&out, response);
    if (l->all->serves_containers) dns_visit_addresses(out.data, out.len, replace_for_containers, &l->all->addresses);
    cb(buf_view(&out), l->arg);
    buf_release(&out);
}

static void respond_if_known(struct lookup *l)
{
    struct buf out = { 0 };
    if (job_addresses_write(&l->all->addresses, l->query.message, &out) ||
        last_answers_write(&l->all->answers, &l->query, &out))
        respond(l, buf_view(&out));
    buf_release(&out);
}

static void on_closed(uv_handle_t *handle)
{
    struct lookup *l = handle->data;
    if (--l->open_handles) return;
    free((char *)l->query.message.p);
    free(l);
}

static void end_attempt(struct lookup *l, struct attempt *a)
{
    if (a->fd < 0) return;
    uv_close((uv_handle_t *)&a->poll, on_closed);
    close(a->fd);
    a->fd = -1;
    buf_release(&a->received);
    l->n_attempts--;
}

static void end_lookup(struct lookup *l)
{
    struct lookups *all = l->all;
    assert(all->running);
    assert(l != all->running || l->prev == l || l->next);
    DL_DELETE(all->running, l);
    all->n_running--;
    for (uint32_t i = 0; i < all->n_servers; i++) end_attempt(l, &l->attempts[i]);
    uv_close((uv_handle_t *)&l->timer, on_closed);

    if (l->cb) respond_if_known(l);
    if (!l->cb) return;

    struct buf out = { 0 };
    dns_write_empty(&out, l->query.message, DNS_FAILURE);
    respond(l, buf_view(&out));
    buf_release(&out);
}

static void on_timeout(uv_timer_t *timer)
{
    struct lookup *l = timer->data;
    l->all->silent_until_ms = uv_now(timer->loop) + SILENCE_MS;
    end_lookup(l);
}

/* The lookup continues after its client has been served, so that a slow response is kept for the next one. */
static void on_patience_ended(uv_timer_t *timer)
{
    (void)uv_timer_start(timer, on_timeout, TIMEOUT_MS - LOOKUP_PATIENCE_MS, 0);
    respond_if_known(timer->data);
}

void lookups_release(struct lookups *all)
{
    while (all->running) end_lookup(all->running);
    last_answers_release(&all->answers);
    job_addresses_release(&all->addresses);
}

/* ---------------- one server ---------------- */

static void on_socket_event(uv_poll_t *poll, int status, int events);

/* This and the next function return false if the attempt has failed. */
static bool send_query(const struct lookup *l, struct attempt *a)
{
    struct buf out = { 0 };
    if (l->query.transport == DNS_TCP)
        dns_write_framed(&out, l->query.message);
    else
        buf_add_str(&out, l->query.message);
    if (l->all->addresses.base) dns_ask_for_job_address(out.data + out.len - l->query.message.n);

    a->is_sent = send(a->fd, out.data, out.len, MSG_NOSIGNAL) == (ssize_t)out.len;
    buf_release(&out);
    (void)uv_poll_start(&a->poll, UV_READABLE, on_socket_event);
    return a->is_sent;
}

static bool receive_response(struct lookup *l, struct attempt *a)
{
    ssize_t n = recv(a->fd, buf_reserve(&a->received, READ_BYTES), READ_BYTES, 0);
    if (n <= 0) return n < 0 && errno == EAGAIN;
    buf_commit(&a->received, (size_t)n);

    struct str response = l->query.transport == DNS_TCP ? dns_first_framed(&a->received) : buf_view(&a->received);
    if (!response.p) return true;
    if (!dns_responds_to(response, l->query.message) || !dns_is_conclusive(response)) return false;

    l->all->silent_until_ms = 0;
    last_answers_put(&l->all->answers, &l->query, response, uv_now(l->all->loop));
    respond(l, response);
    end_lookup(l);
    return true;
}

static void on_socket_event(uv_poll_t *poll, int status, int events)
{
    struct lookup *l = poll->data;
    struct attempt *a = (struct attempt *)poll;
    (void)events;
    if (status == 0 && (a->is_sent ? receive_response(l, a) : send_query(l, a))) return;

    end_attempt(l, a);
    if (!l->n_attempts) end_lookup(l);
}

static void start_attempt(struct lookup *l, struct attempt *a, const struct sockaddr_storage *server)
{
    int type = l->query.transport == DNS_TCP ? SOCK_STREAM : SOCK_DGRAM;
    a->fd = socket(server->ss_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (a->fd < 0) return;

    int err = uv_poll_init(l->all->loop, &a->poll, a->fd);
    assert(!err);
    a->poll.data = l;
    l->open_handles++;
    l->n_attempts++;
    if (connect(a->fd, (const struct sockaddr *)server, sizeof(*server)) == 0 || errno == EINPROGRESS)
        (void)uv_poll_start(&a->poll, UV_WRITABLE, on_socket_event);
    else
        end_attempt(l, a);
}

void lookup_start(struct lookups *all, const struct dns_query *query, lookup_cb *cb, void *arg)
{
    assert(dns_is_query(query->message));
    struct lookup *l = xcalloc(1, sizeof(*l) + all->n_servers * sizeof(*l->attempts));
    *l = (struct lookup){ .all = all, .query = *query, .cb = cb, .arg = arg, .timer.data = l, .open_handles = 1 };
    l->query.message.p = memcpy(xmalloc(query->message.n), query->message.p, query->message.n);
    (void)uv_timer_init(all->loop, &l->timer);
    (void)uv_timer_start(&l->timer, on_patience_ended, LOOKUP_PATIENCE_MS, 0);
    DL_APPEND(all->running, l);
    all->n_running++;

    for (uint32_t i = 0; i < all->n_servers; i++) {
        l->attempts[i].fd = -1;
        if (all->n_running * all->n_servers <= MAX_SOCKETS) start_attempt(l, &l->attempts[i], &all->servers[i]);
    }

    if (!l->n_attempts)
        end_lookup(l);
    else if (uv_now(all->loop) < all->silent_until_ms)
        respond_if_known(l);
}
