#include "net/datagram.h"

#include "core/base/alloc.h"
#include "core/base/err.h"
#include "net/addr.h"
#include "net/handles.h"

#include <errno.h>
#include <stdalign.h>
#include <stdlib.h>
#include <unistd.h>

enum { BATCH = 16 }; /* datagrams per system call */

struct datagram_slot {
    struct sockaddr_storage peer;
    alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct in6_pktinfo))];
    struct iovec data;
};

struct datagram_server {
    struct datagram_config c;
    int fd;
    uv_poll_t poll;
    uv_idle_t *rest; /* active while part of the batch waits for the next event-loop iteration */
    struct mmsghdr batch[BATCH];
    int n_received, n_served; /* of the batch */
    struct datagram_slot slots[BATCH];
    uint8_t buffers[]; /* for each slot a request and a response */
};

static uint8_t *request_buffer(struct datagram_server *s, int slot)
{
    return s->buffers + 2 * (size_t)slot * s->c.max_bytes;
}

static void receive_batch(struct datagram_server *s)
{
    for (int i = 0; i < BATCH; i++) {
        struct datagram_slot *slot = &s->slots[i];
        slot->data = (struct iovec){ request_buffer(s, i), s->c.max_bytes };
        s->batch[i].msg_hdr = (struct msghdr){ .msg_name = &slot->peer,
                                               .msg_namelen = sizeof(slot->peer),
                                               .msg_iov = &slot->data,
                                               .msg_iovlen = 1,
                                               .msg_control = slot->control,
                                               .msg_controllen = sizeof(slot->control) };
    }
    int n = recvmmsg(s->fd, s->batch, BATCH, 0, NULL);
    s->n_received = n > 0 ? n : 0;
    s->n_served = 0;
}

/* The destination of the request becomes the source of the response. The routing table chooses the interface. */
static void forget_interface(struct msghdr *m)
{
    struct cmsghdr *c = CMSG_FIRSTHDR(m);
    if (c && c->cmsg_level == IPPROTO_IP) ((struct in_pktinfo *)CMSG_DATA(c))->ipi_ifindex = 0;
    if (c && c->cmsg_level == IPPROTO_IPV6) ((struct in6_pktinfo *)CMSG_DATA(c))->ipi6_ifindex = 0;
}

/* Returns false if the time is up. */
static bool serve_batch(struct datagram_server *s, uint64_t end_ns)
{
    struct mmsghdr responses[BATCH];
    int n = 0;
    bool has_time = true;
    for (; has_time && s->n_served < s->n_received; has_time = uv_hrtime() < end_ns) {
        int i = s->n_served++;
        uint8_t *request = request_buffer(s, i), *response = request + s->c.max_bytes;
        size_t size = s->c.respond(request, s->batch[i].msg_len, response, s->c.arg);
        if (!size) continue;
        s->slots[i].data = (struct iovec){ response, size };
        forget_interface(&s->batch[i].msg_hdr);
        responses[n++] = s->batch[i];
    }

    /* A response that cannot be sent, for example to a forged address, must not take the later ones with it. */
    for (int at = 0; at < n;) {
        int sent = sendmmsg(s->fd, responses + at, (unsigned)(n - at), 0);
        at += sent > 0 ? sent : 1;
    }
    return has_time;
}

static void serve_requests(uv_idle_t *rest)
{
    struct datagram_server *s = rest->data;
    uint64_t end_ns = uv_hrtime() + s->c.budget_ns;
    do {
        if (s->n_served == s->n_received) receive_batch(s);
    } while (serve_batch(s, end_ns) && s->n_received == BATCH);

    if (s->n_served < s->n_received)
        (void)uv_idle_start(rest, serve_requests);
    else
        (void)uv_idle_stop(rest);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    (void)events;
    struct datagram_server *s = poll->data;
    /* libuv stops the handle after an error of the socket, which the next read clears. */
    if (status < 0) (void)uv_poll_start(poll, UV_READABLE, on_readable);
    if (s->n_served == s->n_received) serve_requests(s->rest);
}

static int bind_socket(int fd, const struct sockaddr_storage *a)
{
    int on = 1, off = 0, rv;
    if (a->ss_family == AF_INET6) {
        rv = setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
        if (!rv) rv = setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof(on));
    } else {
        rv = setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof(on));
    }
    socklen_t size = a->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
    if (!rv) rv = bind(fd, (const struct sockaddr *)a, size);
    if (!rv) return 0;
    if (errno == EADDRINUSE) return ERR_BUSY;
    return errno == EADDRNOTAVAIL ? ERR_INVALID : ERR_IO;
}

int datagram_open(const struct datagram_config *c, const char *ip, uint16_t port, struct datagram_server **ret)
{
    struct sockaddr_storage a;
    int err = addr_parse(ip, port, &a);
    if (err) return err;
    int fd = socket(a.ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return ERR_IO;

    struct datagram_server *s = xcalloc(1, sizeof(*s) + 2 * BATCH * c->max_bytes);
    err = bind_socket(fd, &a);
    if (!err && uv_poll_init(c->loop, &s->poll, fd) != 0) err = ERR_IO;
    if (err) {
        (void)close(fd);
        free(s);
        return err;
    }
    s->c = *c;
    s->fd = fd;
    s->poll.data = s;
    s->rest = loop_idle_new(c->loop, s);
    (void)uv_poll_start(&s->poll, UV_READABLE, on_readable);
    *ret = s;
    return 0;
}

static void on_poll_closed(uv_handle_t *h)
{
    struct datagram_server *s = h->data;
    (void)close(s->fd);
    free(s);
}

void datagram_close(struct datagram_server *s)
{
    loop_handle_free(s->rest);
    uv_close((uv_handle_t *)&s->poll, on_poll_closed);
}
