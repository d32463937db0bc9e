/* libuv's TCP handles on the simulated network. */
#include "test/sim/lib/loop.h"
#include "test/sim/lib/network.h"

enum { READ_BYTES = 64 << 10 };

static struct socket *socket_behind(const void *tcp)
{
    return socket_of(((const uv_tcp_t *)tcp)->io_watcher.fd);
}

static struct socket *open_socket(uv_tcp_t *tcp)
{
    struct socket *s = socket_new(loop_node(tcp->loop));
    tcp->io_watcher.fd = s->fd;
    return s;
}

static int update_activity(uv_stream_t *stream)
{
    return handle_set_active(stream, stream->connect_req || stream->connection_cb || stream->read_cb);
}

bool tcp_is_ready(const uv_tcp_t *tcp)
{
    return tcp->connect_req ? socket_is_writable(socket_behind(tcp)) : socket_is_readable(socket_behind(tcp));
}

void tcp_dispatch(uv_tcp_t *tcp)
{
    uv_stream_t *stream = (uv_stream_t *)tcp;
    struct socket *s = socket_behind(tcp);
    uv_connect_t *connecting = tcp->connect_req;
    if (connecting) {
        tcp->connect_req = NULL;
        update_activity(stream);
        connecting->cb(connecting, -s->error);
        return;
    }
    if (s->listening) {
        tcp->connection_cb(stream, 0);
        return;
    }

    uv_buf_t space;
    uv_read_cb on_read = tcp->read_cb;
    tcp->alloc_cb((uv_handle_t *)tcp, READ_BYTES, &space);
    ssize_t n = space.len ? socket_receive(s, space.base, space.len) : UV_ENOBUFS;
    if (n <= 0 && space.len) uv_read_stop(stream);
    on_read(stream, n ? n : UV_EOF, &space);
}

void tcp_close(uv_tcp_t *tcp)
{
    if (socket_behind(tcp)) socket_close(socket_behind(tcp));
    tcp->connect_req = NULL;
    tcp->connection_cb = NULL;
}

int uv_tcp_init(uv_loop_t *loop, uv_tcp_t *tcp)
{
    return handle_init(loop, tcp, UV_TCP);
}

int uv_tcp_bind(uv_tcp_t *tcp, const struct sockaddr *address, unsigned flags)
{
    if (address->sa_family != AF_INET || flags) return UV_EINVAL;
    open_socket(tcp)->port = ntohs(((const struct sockaddr_in *)address)->sin_port);
    return 0;
}

int uv_listen(uv_stream_t *stream, int backlog, uv_connection_cb cb)
{
    (void)backlog;
    socket_behind(stream)->listening = true;
    stream->connection_cb = cb;
    return update_activity(stream);
}

int uv_accept(uv_stream_t *listener, uv_stream_t *connection)
{
    connection->io_watcher.fd = socket_accept(socket_behind(listener))->fd;
    return 0;
}

int uv_tcp_connect(uv_connect_t *request, uv_tcp_t *tcp, const struct sockaddr *address, uv_connect_cb cb)
{
    request->cb = cb;
    request->handle = (uv_stream_t *)tcp;
    tcp->connect_req = request;
    socket_connect(open_socket(tcp), (const struct sockaddr_in *)address);
    return update_activity(request->handle);
}

int uv_read_start(uv_stream_t *stream, uv_alloc_cb on_alloc, uv_read_cb on_read)
{
    if (uv_is_closing((uv_handle_t *)stream)) return UV_EINVAL;
    stream->alloc_cb = on_alloc;
    stream->read_cb = on_read;
    return update_activity(stream);
}

int uv_read_stop(uv_stream_t *stream)
{
    stream->read_cb = NULL;
    return update_activity(stream);
}

int uv_try_write(uv_stream_t *stream, const uv_buf_t parts[], unsigned n)
{
    struct socket *s = socket_behind(stream);
    size_t written = 0;
    if (s->error) return UV_EPIPE;

    for (unsigned i = 0; i < n; i++) {
        socket_write(s, parts[i].base, parts[i].len);
        written += parts[i].len;
    }
    return (int)written;
}

/* uv_try_write() takes everything, so only TLS would get here. */
int uv_write(uv_write_t *request, uv_stream_t *stream, const uv_buf_t parts[], unsigned n, uv_write_cb cb)
{
    (void)request, (void)parts, (void)n, (void)cb;
    checker_fail(&loop_node(stream->loop)->c->check, "uv_write() is not modelled");
    return UV_ENOSYS;
}

int uv_shutdown(uv_shutdown_t *request, uv_stream_t *stream, uv_shutdown_cb cb)
{
    socket_shutdown(socket_behind(stream));
    cb(request, 0);
    return 0;
}

int uv_tcp_getsockname(const uv_tcp_t *tcp, struct sockaddr *ret, int *size)
{
    *(struct sockaddr_in *)ret = node_address(socket_behind(tcp)->node, socket_behind(tcp)->port);
    *size = sizeof(struct sockaddr_in);
    return 0;
}

int uv_tcp_getpeername(const uv_tcp_t *tcp, struct sockaddr *ret, int *size)
{
    *(struct sockaddr_in *)ret = node_address(socket_behind(tcp)->remote, socket_behind(tcp)->remote_port);
    *size = sizeof(struct sockaddr_in);
    return 0;
}

int uv_fileno(const uv_handle_t *h, uv_os_fd_t *ret)
{
    if (!socket_behind(h)) return UV_EBADF;
    *ret = socket_behind(h)->fd;
    return 0;
}

int uv_tcp_nodelay(uv_tcp_t *tcp, int enable)
{
    (void)tcp, (void)enable;
    return 0;
}

int uv_tcp_simultaneous_accepts(uv_tcp_t *tcp, int enable)
{
    (void)tcp, (void)enable;
    return 0;
}
