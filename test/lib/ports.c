#include "test/lib/ports.h"

#include <arpa/inet.h>
#include <err.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { FIRST_PORT = 15000, PORTS = 16000 };

/* Takes a port for this process, as free_port() in test/lib/cluster.py does: the name of an abstract socket is the
 * lock. */
static bool claim(uint16_t port)
{
    struct sockaddr_un a = { .sun_family = AF_UNIX };
    int n = snprintf(a.sun_path + 1, sizeof(a.sun_path) - 1, "aurora-test-port-%u", port);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) err(1, "socket");
    if (!bind(fd, (struct sockaddr *)&a, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n)))
        return true;
    close(fd);
    return false;
}

static bool is_free(uint16_t port)
{
    struct sockaddr_in a = { .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = { htonl(INADDR_LOOPBACK) } };
    int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on))) err(1, "socket");
    bool ok = bind(fd, (struct sockaddr *)&a, sizeof(a)) == 0;
    close(fd);
    return ok;
}

uint16_t free_port(void)
{
    for (;;) {
        uint16_t random;
        if (getrandom(&random, sizeof(random), 0) != sizeof(random)) err(1, "getrandom");
        uint16_t port = (uint16_t)(FIRST_PORT + random % PORTS);
        if (is_free(port) && claim(port)) return port;
    }
}
