#include "net/channel_impl.h"

#include "core/base/err.h"
#include "core/base/logline.h"
#include "net/addr.h"

#include <assert.h>
#include <errno.h>
#include <linux/sockios.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/un.h>

enum { LISTEN_BACKLOG = 4096, READ_BUFFER_BYTES = 64 << 10 };

/* One for all channels: libuv fills it and calls on_read before it fills it again. */
static _Thread_local char read_buffer[READ_BUFFER_BYTES];

/* Keeps the cause for log lines and returns the error as one of ours. */
static int failed(struct channel *ch, int uv_error)
{
    if (!uv_error) return 0;
    ch->error = uv_err_name(uv_error);
    switch (uv_error) {
    case UV_ECONNREFUSED:
        return ERR_REFUSED;
    case UV_ETIMEDOUT:
        return ERR_TIMEOUT;
    case UV_ECONNRESET:
    case UV_EPIPE:
        return ERR_CLOSED;
    default:
        return ERR_IO;
    }
}

/* Writing to a connection that the peer has reset must be an error, not the end of the process. */
static void ignore_sigpipe(void)
{
    signal(SIGPIPE, SIG_IGN);
}

/* It cannot fail, since it opens no socket. */
static void channel_init(struct channel *ch, uv_loop_t *loop, bool is_unix, const struct channel_handlers *handlers)
{
    *ch = (struct channel){ .data = ch->data, .tls = ch->tls, .host = ch->host, .handlers = handlers };
    if (is_unix)
        uv_pipe_init(loop, &ch->pipe, 0);
    else
        uv_tcp_init(loop, &ch->tcp);
    ch->tcp.data = ch->connect.data = ch->write.data = ch;
}

/* ---- connecting ---- */

static void on_connect(uv_connect_t *req, int status)
{
    struct channel *ch = req->data;
    if (ch->is_closing) return;
    if (!status && ch->peer.ss_family != AF_UNIX) uv_tcp_nodelay(&ch->tcp, 1);
    if (!status && ch->tls)
        secure_start(ch, false);
    else
        ch->handlers->on_connected(ch, failed(ch, status));
}

int channel_connect(struct channel *ch, uv_loop_t *loop, const struct sockaddr_storage *peer,
                    const struct channel_handlers *handlers)
{
    assert(handlers->on_connected);
    ignore_sigpipe();
    channel_init(ch, loop, peer->ss_family == AF_UNIX, handlers);
    ch->peer = *peer;
    if (peer->ss_family == AF_UNIX) {
        uv_pipe_connect(&ch->connect, &ch->pipe, ((const struct sockaddr_un *)peer)->sun_path, on_connect);
        return 0;
    }
    return failed(ch, uv_tcp_connect(&ch->connect, &ch->tcp, (const struct sockaddr *)&ch->peer, on_connect));
}

/* ---- reading ---- */

/* A record of TLS that begins a connection has the type 22; no text begins with it. The byte stays in the socket, since
 * the caller may not want to read yet. */
static void decide(struct channel *ch)
{
    uv_os_fd_t fd;
    char first = 0;
    if (uv_fileno((const uv_handle_t *)&ch->tcp, &fd)) return;
    ssize_t n = recv(fd, &first, 1, MSG_PEEK);
    if (n < 0 && errno == EAGAIN) return;
    ch->is_undecided = false;
    if (first == 22)
        secure_start(ch, true);
    else if (n > 0 && !tls_allows_plain(ch->tls))
        secure_report(ch, LOG_INFO, "not encrypted");
}

static bool wants_input(const struct channel *ch)
{
    if (ch->secure && ch->secure->lookup) return false;
    return !ch->has_ended && (ch->is_reading || secure_is_shaking(ch));
}

/* Without a buffer libuv reads nothing, and asks again in the next pass of the loop. */
static void on_alloc(uv_handle_t *h, size_t hint, uv_buf_t *ret)
{
    struct channel *ch = h->data;
    bool wait = secure_must_wait(ch);
    (void)hint;
    if (ch->is_undecided && !wait) decide(ch);
    *ret = uv_buf_init(read_buffer, wants_input(ch) && !wait ? sizeof(read_buffer) : 0);
}

static void on_read(uv_stream_t *h, ssize_t n, const uv_buf_t *b);

void socket_read(struct channel *ch)
{
    if (wants_input(ch))
        uv_read_start((uv_stream_t *)&ch->tcp, on_alloc, on_read);
    else
        uv_read_stop((uv_stream_t *)&ch->tcp);
}

void channel_ended(struct channel *ch, int err, void (*tell)(struct channel *ch, int err))
{
    ch->is_reading = false;
    ch->has_ended = true;
    socket_read(ch);
    tell(ch, err);
}

static void receive(struct channel *ch, const char *data, size_t n)
{
    if (ch->secure)
        secure_receive(ch, data, n);
    else
        ch->handlers->on_read(ch, data, n);
}

static void on_read(uv_stream_t *h, ssize_t n, const uv_buf_t *b)
{
    struct channel *ch = h->data;
    if (!n || ch->is_closing) return;
    if (n == UV_ENOBUFS) {
        socket_read(ch);
        return;
    }
    ch->more_to_read = n > 0 && (size_t)n == b->len;
    if (n > 0) {
        receive(ch, b->base, (size_t)n);
        return;
    }
    int err = n == UV_EOF ? 0 : failed(ch, (int)n);
    if (ch->secure)
        secure_lost(ch, err);
    else
        channel_ended(ch, err, ch->handlers->on_end);
}

void channel_read(struct channel *ch, bool on)
{
    if (on == ch->is_reading || ch->has_ended || ch->is_closing) return;
    ch->is_reading = on;
    socket_read(ch);
    if (on && ch->secure) secure_wake(ch);
}

/* ---- writing ---- */

static void on_sent(uv_write_t *w, int status)
{
    struct channel *ch = w->data;
    ch->is_sending = false;
    buf_release(&ch->writing[0]);
    buf_release(&ch->writing[1]);
    if (ch->is_closing) return;
    if (ch->secure) {
        secure_sent(ch, failed(ch, status));
        return;
    }
    ch->is_writing = false;
    ch->handlers->on_written(ch, failed(ch, status));
}

/* Takes over both buffers and leaves what follows the first `skip` bytes to libuv. */
static int write_rest(struct channel *ch, struct buf *const parts[2], size_t skip)
{
    uv_buf_t v[2];
    unsigned n = 0;
    for (int i = 0; i < 2; i++) {
        if (!parts[i]) continue;
        struct buf *w = &ch->writing[i];
        *w = *parts[i];
        *parts[i] = (struct buf){ 0 };
        size_t done = skip < w->len ? skip : w->len;
        skip -= done;
        if (done < w->len) v[n++] = uv_buf_init((char *)w->data + done, (unsigned)(w->len - done));
    }
    int rv = uv_write(&ch->write, (uv_stream_t *)&ch->tcp, v, n, on_sent);
    ch->is_sending = !rv;
    if (!rv) return 0;
    buf_release(&ch->writing[0]);
    buf_release(&ch->writing[1]);
    return rv;
}

int socket_send(struct channel *ch, struct buf *a, struct buf *b, bool later)
{
    struct buf *const parts[2] = { a, b };
    uv_buf_t v[2];
    unsigned n = 0;
    size_t bytes = 0;
    for (int i = 0; i < 2; i++) {
        if (!parts[i] || !parts[i]->len) continue;
        v[n++] = uv_buf_init((char *)parts[i]->data, (unsigned)parts[i]->len);
        bytes += parts[i]->len;
    }
    if (!n) return 0;
    ch->written_bytes += bytes;
    int done = later ? 0 : uv_try_write((uv_stream_t *)&ch->tcp, v, n);
    if (done == UV_EAGAIN) done = 0;
    if (done >= 0 && (size_t)done < bytes) return failed(ch, write_rest(ch, parts, (size_t)done));
    buf_reset(a);
    if (b) buf_reset(b);
    return done < 0 ? failed(ch, done) : 0;
}

int channel_write(struct channel *ch, struct buf *a, struct buf *b)
{
    assert(!ch->is_writing && !ch->is_closing && !ch->is_undecided);
    if (ch->secure) return secure_write(ch, a, b);
    int err = socket_send(ch, a, b, false);
    ch->is_writing = ch->is_sending;
    return err;
}

static size_t socket_waiting(const struct channel *ch)
{
    return uv_stream_get_write_queue_size((const uv_stream_t *)&ch->tcp);
}

size_t channel_waiting(const struct channel *ch)
{
    return socket_waiting(ch) + secure_waiting(ch);
}

uint64_t channel_acknowledged(const struct channel *ch)
{
    uv_os_fd_t fd;
    int in_kernel = 0;
    if (uv_fileno((const uv_handle_t *)&ch->tcp, &fd) || ioctl(fd, SIOCOUTQ, &in_kernel)) in_kernel = 0;
    return ch->written_bytes - socket_waiting(ch) - (size_t)in_kernel;
}

uint32_t channel_descriptor(const struct channel *ch)
{
    uv_os_fd_t fd;
    return uv_fileno((const uv_handle_t *)&ch->tcp, &fd) ? 0 : (uint32_t)fd;
}

/* ---- ending ---- */

/* If the connection is broken, reading tells so. */
static void on_shutdown(uv_shutdown_t *req, int status)
{
    (void)req;
    (void)status;
}

void socket_end(struct channel *ch)
{
    uv_shutdown(&ch->shutdown, (uv_stream_t *)&ch->tcp, on_shutdown);
}

void channel_end(struct channel *ch)
{
    if (ch->is_closing) return;
    if (ch->secure)
        secure_end(ch);
    else
        socket_end(ch);
}

static void on_channel_closed(uv_handle_t *h)
{
    struct channel *ch = h->data;
    if (ch->secure)
        secure_free(ch);
    else
        ch->handlers->on_closed(ch);
}

void channel_close(struct channel *ch)
{
    if (ch->is_closing) return;
    if (ch->secure) secure_close(ch);
    ch->is_closing = true;
    ch->is_reading = false;
    uv_close((uv_handle_t *)&ch->tcp, on_channel_closed);
}

/* ---- listening ---- */

static void on_pending(uv_stream_t *h, int status)
{
    struct listener *l = h->data;
    if (status)
        logline(LOG_WARN, "accept-failed", "port=%u error=%s", l->port, uv_err_name(status));
    else
        l->on_connection(l);
}

static int listen_err(int uv_error)
{
    if (uv_error == UV_EADDRINUSE) return ERR_BUSY;
    return uv_error == UV_EADDRNOTAVAIL || uv_error == UV_EINVAL ? ERR_INVALID : ERR_IO;
}

int listener_open(struct listener *l, uv_loop_t *loop, const char *ip, uint16_t port,
                  void (*on_connection)(struct listener *l))
{
    struct sockaddr_storage a, got = { 0 };
    int len = sizeof(got);
    ignore_sigpipe();
    uv_tcp_init(loop, &l->tcp);
    l->tcp.data = l;
    l->on_connection = on_connection;
    int rv = addr_parse(ip, port, &a);
    if (rv) return rv;
    rv = uv_tcp_bind(&l->tcp, (const struct sockaddr *)&a, 0);
    if (rv) return listen_err(rv);
    /* Otherwise libuv sleeps after each accept, so that several processes could share a listener. */
    uv_tcp_simultaneous_accepts(&l->tcp, 1);
    rv = uv_listen((uv_stream_t *)&l->tcp, LISTEN_BACKLOG, on_pending);
    if (!rv) rv = uv_tcp_getsockname(&l->tcp, (struct sockaddr *)&got, &len);
    if (rv) return listen_err(rv);
    l->port = addr_port(&got);
    return 0;
}

static void on_listener_closed(uv_handle_t *h)
{
    struct listener *l = h->data;
    l->on_closed(l);
}

void listener_close(struct listener *l, void (*on_closed)(struct listener *l))
{
    l->on_closed = on_closed;
    uv_close((uv_handle_t *)&l->tcp, on_listener_closed);
}

int channel_accept(struct channel *ch, struct listener *l, const struct channel_handlers *handlers)
{
    int len = sizeof(ch->peer);
    channel_init(ch, l->tcp.loop, false, handlers);
    int rv = uv_accept((uv_stream_t *)&l->tcp, (uv_stream_t *)&ch->tcp);
    if (rv) return failed(ch, rv);
    ch->is_undecided = ch->tls != NULL;
    uv_tcp_getpeername(&ch->tcp, (struct sockaddr *)&ch->peer, &len);
    uv_tcp_nodelay(&ch->tcp, 1);
    socket_read(ch);
    return 0;
}
