/* Which user of this machine has the other end of a TCP connection. Linux tells that for TCP only through sock_diag. */
#ifndef AURORA_NET_SOCKET_OWNER_H
#define AURORA_NET_SOCKET_OWNER_H

#include <stdint.h>

/* `fd` is a connected socket. The kernel responds within the call, from a hash table. Returns ERR_CLOSED if the other
 * end is on another machine or has been closed, and ERR_IO if the kernel does not tell. */
int socket_peer_owner(int fd, uint32_t *ret_uid);

#endif
