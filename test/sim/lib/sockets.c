/* The socket functions of libc on the simulated network, for ZooKeeper's client library and zk/session.c. All sockets
 * are non-blocking. No real socket is ever opened, and no name server is asked. */
#include "test/sim/lib/disk.h"
#include "test/sim/lib/network.h"
#include "test/sim/lib/thread.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <unistd.h>

static ssize_t with_errno(ssize_t result)
{
    if (result >= 0) return result;
    errno = (int)-result;
    return -1;
}

/* Every host name belongs to the machine of Mesos, where the SLA coordinator also runs. */
WRAP(getaddrinfo);
int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **ret)
{
    (void)hints;
    const struct addrinfo numeric = { .ai_flags = AI_NUMERICHOST, .ai_family = AF_INET, .ai_socktype = SOCK_STREAM };
    if (inet_addr(host) == INADDR_NONE) host = this_node()->c->nodes[NODE_MESOS].ip;
    return __real_getaddrinfo(host, port, &numeric, ret);
}

WRAP(socket);
int __wrap_socket(int family, int type, int protocol)
{
    (void)family, (void)type, (void)protocol;
    return socket_new(this_node())->fd;
}

WRAP(connect);
int __wrap_connect(int fd, __CONST_SOCKADDR_ARG to, socklen_t size)
{
    (void)size;
    socket_connect(socket_of(fd), to.__sockaddr_in__);
    return (int)with_errno(-EINPROGRESS);
}

WRAP(setsockopt);
int __wrap_setsockopt(int fd, int level, int option, const void *value, socklen_t size)
{
    (void)fd, (void)level, (void)option, (void)value, (void)size;
    return 0;
}

WRAP(getsockopt);
int __wrap_getsockopt(int fd, int level, int option, void *value, socklen_t *size)
{
    assert(level == SOL_SOCKET && option == SO_ERROR && *size == sizeof(int));
    *(int *)value = socket_of(fd)->error;
    return 0;
}

WRAP(send);
ssize_t __wrap_send(int fd, const void *data, size_t n, int flags)
{
    (void)flags;
    struct socket *s = socket_of(fd);
    if (!s) return with_errno(-EBADF);
    if (s->error || !s->connected) return with_errno(s->error ? -EPIPE : -EAGAIN);
    socket_write(s, data, n);
    return (ssize_t)n;
}

WRAP(recv);
ssize_t __wrap_recv(int fd, void *out, size_t n, int flags)
{
    assert(!(flags & MSG_PEEK));
    return with_errno(socket_of(fd) ? socket_receive(socket_of(fd), out, n) : -EBADF);
}

WRAP(read);
ssize_t __wrap_read(int fd, void *out, size_t n)
{
    return socket_of(fd) ? __wrap_recv(fd, out, n, 0) : __real_read(fd, out, n);
}

WRAP(poll);
int __wrap_poll(struct pollfd *p, nfds_t n, int timeout_ms)
{
    assert(n == 1 && timeout_ms >= 0);
    struct sim_node *node = this_node();
    const struct socket *s = socket_of(p->fd);
    uint64_t until_us = node->c->w.now_us + (uint64_t)timeout_ms * 1000;

    for (;;) {
        int ready = (s && socket_is_readable(s) ? POLLIN : 0) | (s && socket_is_writable(s) ? POLLOUT : 0);
        p->revents = (short)(p->events & ready);
        if (p->revents || node->c->w.now_us >= until_us) return p->revents != 0;
        thread_wait(node, until_us);
    }
}

/* A duplicate has the same number, and counts as one more reference. */
WRAP(fcntl);
int __wrap_fcntl(int fd, int command, ...)
{
    va_list ap;
    va_start(ap, command);
    void *argument = va_arg(ap, void *);
    va_end(ap);

    struct socket *s = socket_of(fd);
    if (!s) return __real_fcntl(fd, command, argument);
    if (command != F_DUPFD_CLOEXEC) return 0;
    s->references++;
    return fd;
}

WRAP(shutdown);
int __wrap_shutdown(int fd, int how)
{
    assert(how == SHUT_WR);
    socket_shutdown(socket_of(fd));
    return 0;
}

WRAP(close);
int __wrap_close(int fd)
{
    struct socket *s = socket_of(fd);
    if (!s) {
        disk_forget_descriptor(fd);
        return __real_close(fd);
    }
    if (--s->references == 0) socket_close(s);
    return 0;
}
