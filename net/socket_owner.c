#include "net/socket_owner.h"

#include "core/base/err.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct question {
    struct nlmsghdr header;
    struct inet_diag_req_v2 request;
};

struct response {
    struct nlmsghdr header;
    union {
        struct inet_diag_msg socket;
        struct nlmsgerr error;
    };
};

union end {
    struct sockaddr_in6 v6; /* first, so that an initializer clears all */
    struct sockaddr_in v4;
    struct sockaddr any;
};

static void copy_end(const union end *from, __be32 address[4], __be16 *port)
{
    if (from->any.sa_family == AF_INET) {
        address[0] = from->v4.sin_addr.s_addr;
        *port = from->v4.sin_port;
        return;
    }
    memcpy(address, &from->v6.sin6_addr, sizeof(from->v6.sin6_addr));
    *port = from->v6.sin6_port;
}

static int ask_kernel(const struct question *q, struct response *ret)
{
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
    if (fd < 0) return ERR_IO;

    /* The attributes after the response are cut off. */
    ssize_t n = send(fd, q, sizeof(*q), 0) < 0 ? -1 : recv(fd, ret, sizeof(*ret), 0);
    close(fd);
    if (n < (ssize_t)(sizeof(ret->header) + sizeof(ret->error))) return ERR_IO;
    if (ret->header.nlmsg_type == NLMSG_ERROR) return ret->error.error == -ENOENT ? ERR_CLOSED : ERR_IO;
    return n == (ssize_t)sizeof(*ret) ? 0 : ERR_IO;
}

int socket_peer_owner(int fd, uint32_t *ret_uid)
{
    union end own = { 0 }, peer = { 0 };
    socklen_t own_size = sizeof(own), peer_size = sizeof(peer);
    if (getsockname(fd, &own.any, &own_size) != 0) return ERR_CLOSED;
    if (getpeername(fd, &peer.any, &peer_size) != 0) return ERR_CLOSED;

    struct question q = {
        .header = { .nlmsg_len = sizeof(q), .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST },
        .request = { .sdiag_family = (uint8_t)own.any.sa_family,
                     .sdiag_protocol = IPPROTO_TCP,
                     .id.idiag_cookie = { INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE } },
    };
    struct inet_diag_sockid *id = &q.request.id;
    copy_end(&peer, id->idiag_src, &id->idiag_sport);
    copy_end(&own, id->idiag_dst, &id->idiag_dport);

    struct response r;
    int err = ask_kernel(&q, &r);
    if (err) return err;

    /* A closed socket has no inode, and would pass for root's. Without a match, the kernel may name a listener. */
    if (!r.socket.idiag_inode || r.socket.id.idiag_dport != id->idiag_dport) return ERR_CLOSED;
    *ret_uid = r.socket.idiag_uid;
    return 0;
}
